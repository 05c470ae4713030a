//! Previews what a new, changed or deleted placement would do. It only reads.

mod changes;
pub mod deletions;
pub mod ending;
mod failures;
pub mod files;
pub mod gates;
pub mod input;
pub mod left_out;
mod markdown;
pub mod moves;
mod names;
mod objects;
mod outline;
pub mod proposal;
pub mod review;
pub(crate) mod summary;
mod switch;
mod takeovers;
pub mod text;
pub mod without;

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::Client;
use serde::Serialize;
use windlass_api::Time;
use windlass_api::class::class_of;
use windlass_api::scoped::Placement;
use windlass_cluster::clock;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::objects::existing;
use windlass_frontend::{Failure, fleeting_marks};
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::forecast::Forecast;
use windlass_plan::planner::observed_state::ClusterShortage;
use windlass_plan::selection::rules::ApiFilter;
use windlass_views::placement::mismatch;

use self::failures::Obstacles;
use self::files::Others;
use self::gates::Gates;
use self::input::Input;
use self::takeovers::{Additions, Takeovers};
use crate::forecast::deletions::Deletion;
use crate::forecast::gates::GateState;
use crate::forecast::hooks::HookGroup;
use crate::forecast::moves::Moves;
use crate::forecast::tenant::{self, Outline};
use crate::forecast::{self, HubState, Preview, Proposal};

/// The view model of a plan. The command prints it, and the dashboard draws it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct View {
    /// The decisions that the hub would make.
    #[serde(flatten)]
    pub preview: Preview,
    /// The reduced preview that replaces the decisions if the user can't read the clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    outline: Option<Outline>,
    /// What the class and the dependencies would do, if the placement has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gates: Option<Gates>,
    /// The failovers and other moves that would follow, and the replicas of each cluster.
    #[serde(flatten)]
    pub moves: Moves,
    /// What a switch from ReportDiff to an apply does on each cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    switch_to_apply: Vec<switch::ClusterSwitchEffect>,
    /// The objects that the clusters have already, and that the placement would add.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    takeovers: Vec<switch::ClusterSwitchEffect>,
    /// The hooks that each cluster would run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    hooks: Vec<HookGroup>,
    /// How the objects on each cluster change, if the files have objects of the app.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changes: Vec<changes::ClusterChangeGroup>,
    /// The overrides that apply to each cluster, if some clusters in `changes` are new.
    #[serde(skip)]
    override_names: BTreeMap<String, Vec<String>>,
    /// The objects that are deleted or recreated, and those that stay although the placement drops them.
    pub deletions: Vec<Deletion>,
    /// Warnings, such as unknown fields in the manifest and failed reads.
    pub warnings: Vec<String>,
    /// Objects that match the selectors, but are not placed.
    left_out: Vec<left_out::Row>,
    #[serde(skip)]
    scheduling: SchedulingProblems,
    #[serde(skip)]
    obstacles: Obstacles,
    /// The placement after the proposed change.
    #[serde(skip)]
    placement: Arc<Placement>,
}

/// What the condition Scheduled reports, apart from its count of clusters.
#[derive(Default)]
struct SchedulingProblems {
    /// Why the policy finds too few clusters.
    shortage: Option<String>,
    /// Waiting doesn't end that shortage.
    needs_change: bool,
    notes: Vec<String>,
}

impl SchedulingProblems {
    fn of(live: &HubState) -> Self {
        let goal = DesiredPlacement::of(&live.picture);
        let shortage = ClusterShortage::of(&live.picture, &goal.schedule);
        Self {
            needs_change: shortage.as_ref().is_some_and(|it| it.needs_change),
            shortage: shortage.map(|it| it.cause),
            notes: forecast::scheduling_notes(live, &goal),
        }
    }
}

impl View {
    /// Reads the hub's state and computes the plan. `set` lists changes as `PATH=VALUE`.
    /// `own` has the user's own credentials for member clusters.
    pub async fn read(
        client: &Client,
        input: Input,
        set: &[String],
        filter: ApiFilter,
        own: Credentials,
    ) -> Result<Self, Failure> {
        let (mut proposal, mut warnings) =
            build_proposal(client, input.subject, set, &filter).await?;
        let is_hypothetical =
            input.deletes && proposal.placement.metadata.deletion_timestamp.is_none();
        if input.deletes {
            let since = &mut proposal.placement.metadata.deletion_timestamp;
            since.get_or_insert(Time(clock::now()));
        }
        let mut others = Vec::new();
        for other in input.others {
            let key = other.key.clone();
            let other = build_proposal(client, other, &[], &filter).await;
            let (other, unknown) = other.map_err(|error| format!("placement {key}: {error}"))?;
            warnings.extend(
                unknown
                    .iter()
                    .map(|text| format!("placement {key}: {text}")),
            );
            others.push(other);
        }
        let visible = tenant::read(client, proposal).await;
        let mut visible = visible.context("reading the hub")?;
        let (gates, about_gates) =
            read_gates(client, &mut visible, input.for_gates, &others).await?;
        let live = visible.state;
        warnings.extend(about_gates);
        let selected = live
            .picture
            .manifests
            .iter()
            .map(|it| it.id.clone())
            .collect();
        warnings
            .extend(fleeting_marks::of_placement(client, &live.picture.placement, selected).await);
        let obstacles = Obstacles::of(&live);
        // A user who can't read the clusters learns that from the status.
        let reported = mismatch(&live.picture.placement).filter(|_| visible.refusal.is_some());
        let reported = reported.map(|it| it.message.clone());
        warnings.extend(obstacles.mismatch.clone().or(reported));
        let mut view = match visible.refusal {
            None => Self::compute_with_clusters(client, live, gates, others, own).await?,
            Some(refusal) => {
                Self::compute_without_clusters(client, live, gates, others, &refusal).await?
            }
        };
        view.warnings.splice(..0, warnings);
        view.obstacles = obstacles;
        if is_hypothetical {
            for deletion in &mut view.deletions {
                deletion.effect.suppose_deletion();
            }
        }
        Ok(view)
    }

    /// Also lists what the selectors leave out, which costs further requests. If that fails, the plan has a warning.
    pub async fn read_with_left_out(
        client: &Client,
        input: Input,
        set: &[String],
        filter: &ApiFilter,
        own: &Credentials,
    ) -> Result<Self, Failure> {
        let mut view = Self::read(client, input, set, filter.clone(), own.clone()).await?;
        if view.is_decided() {
            match left_out::read(client, &view.placement, filter.clone()).await {
                Ok(rows) => view.left_out = rows,
                Err(warning) => view.warnings.push(warning),
            }
        }
        Ok(view)
    }

    /// Computes the part of a plan that does not depend on the clusters.
    async fn compute_without_clusters(
        client: &Client,
        live: HubState,
        gates: GateState,
        others: Vec<Proposal>,
        refusal: &str,
    ) -> Result<Self, Failure> {
        let (mut preview, forecast, _) = forecast::preview(&live, &gates, clock::now());
        // The stages of a run depend on the labels of the clusters.
        let has_runs = |it: &Forecast| it.run.is_some() || it.no_run.is_some();
        let run_unknown = gates.hides_run() || forecast.as_ref().is_some_and(has_runs);
        let gates = Gates::of(forecast, run_unknown && gates.may_use_runs(&live));
        // Drop the scheduling decisions, because they are about placeholder clusters.
        let outline = preview.decided.take().and_then(|_| tenant::outline(&live));
        preview.scheduled.take_if(|_| outline.is_some());
        let is_removal = live.picture.placement.metadata.deletion_timestamp.is_some();
        let mut view = Self::with_deletions(client, Arc::new(live), others, preview).await?;
        view.changes = changes::with_takeovers(view.changes, std::iter::empty());
        view.deletions.retain(|one| one.effect.cause != "override");
        // A removal picks no cluster, and has no rollout.
        if !is_removal {
            view.warnings.insert(0, outline::warning(refusal));
        }
        Ok(Self {
            outline,
            gates,
            ..view
        })
    }

    async fn compute_with_clusters(
        client: &Client,
        live: HubState,
        gates: GateState,
        others: Vec<Proposal>,
        own: Credentials,
    ) -> Result<Self, Failure> {
        // Simulating a rollout over a large fleet takes seconds.
        let simulate = move || {
            let (preview, forecast, moves) = forecast::preview(&live, &gates, clock::now());
            let is_held = forecast.as_ref().is_some_and(|it| it.holds_back);
            let shown = Gates::of(forecast, gates.hides_run() && gates.may_use_runs(&live));
            let decided = preview.decided.as_ref().filter(|_| !is_held);
            let warning = decided
                .and_then(|decided| forecast::timing_warning(&live, &gates, &decided.rollout));
            (preview, shown, moves, warning, live)
        };
        let (preview, gates, moves, warning, live) =
            clock::spawn_blocking("plan", simulate).await?;
        let switch_to_apply = match preview.decided {
            Some(_) => switch::read(client, &live, own.clone()).await?,
            None => Vec::new(),
        };
        let hooks = forecast::hooks::preview_hooks(&live);
        let scheduling = match preview.decided {
            Some(_) => SchedulingProblems::of(&live),
            None => SchedulingProblems::default(),
        };
        let live = Arc::new(live);
        let mut view =
            Self::with_deletions(client, Arc::clone(&live), others.clone(), preview).await?;
        view.switch_to_apply = switch_to_apply;
        Box::pin(view.read_takeovers(client, &live, &others, own)).await?;
        view.hooks = hooks;
        view.scheduling = scheduling;
        view.warnings.splice(..0, warning);
        view.gates = gates;
        view.moves = moves;
        Ok(view)
    }

    /// Finds the added objects that exist already, unless a switch from ReportDiff has shown them.
    async fn read_takeovers(
        &mut self,
        client: &Client,
        live: &HubState,
        others: &[Proposal],
        own: Credentials,
    ) -> Result<(), Failure> {
        let mut found = Takeovers::default();
        if let Some(decided) = self
            .preview
            .decided
            .as_ref()
            .filter(|_| self.switch_to_apply.is_empty())
        {
            let additions = Additions::of(live, decided, &self.changes);
            found = additions.read(client, live, others, own).await?;
        }
        let effects = self.switch_to_apply.iter().chain(&found.effects);
        self.changes = changes::with_takeovers(std::mem::take(&mut self.changes), effects);
        found
            .effects
            .retain(switch::ClusterSwitchEffect::has_objects);
        self.takeovers = found.effects;
        self.warnings.extend(found.warnings);
        Ok(())
    }

    async fn with_deletions(
        client: &Client,
        live: Arc<HubState>,
        others: Vec<Proposal>,
        preview: Preview,
    ) -> Result<Self, Failure> {
        let placement = Arc::clone(&live.picture.placement);
        let changes = match live.filter.proposed().compares {
            true => changes::read(client, Arc::clone(&live)).await?,
            false => Vec::new(),
        };
        let override_names = match changes.iter().any(|it| it.is_new) {
            true => forecast::override_names(&live),
            false => BTreeMap::new(),
        };
        let deletions = forecast::deletions::read(client, live, others).await;
        let deletions = deletions.context("reading the hub")?;
        Ok(Self {
            preview,
            outline: None,
            gates: None,
            moves: Moves::default(),
            switch_to_apply: Vec::new(),
            takeovers: Vec::new(),
            hooks: Vec::new(),
            changes,
            override_names,
            deletions: deletions.objects,
            warnings: deletions.warnings,
            left_out: Vec::new(),
            scheduling: SchedulingProblems::default(),
            obstacles: Obstacles::default(),
            placement,
        })
    }

    /// Whether the plan has decisions, for the fleet or for one namespace.
    pub fn is_decided(&self) -> bool {
        self.preview.decided.is_some() || self.outline.is_some()
    }

    /// Formats the whole plan. `deletes` is set if it previews a deletion.
    pub fn text(&self, deletes: bool) -> Result<String, Failure> {
        let text = match deletes {
            true => text::format_deletion_preview(&self.preview, &self.warnings, &self.deletions),
            false => {
                let outline = self.outline.as_ref().map(outline::text).transpose()?;
                let gates = self.gates.as_ref();
                let after_outline = gates.filter(|_| outline.is_some()).map(|it| it.text(true));
                text::format_preview(&self.preview, gates, &self.moves, &self.warnings)
                    + &outline.unwrap_or_default()
                    + &after_outline.unwrap_or_default()
                    + &left_out::text(&self.left_out, true)
                    + &self.switch_text()
            }
        };
        let changes = changes::text(&self.changes);
        Ok(text + &changes + &text::format_hooks(&self.hooks) + &deletions::text(&self.deletions))
    }

    /// The whole manifests that each group of clusters gets. They have the values of Secrets.
    pub fn manifests_text(&self) -> Result<String, Failure> {
        match (&self.preview.decided, &self.outline) {
            (Some(decided), _) => Ok(text::manifests_section(decided)),
            (_, Some(outline)) => outline::manifests_section(outline),
            _ => Ok(String::new()),
        }
    }

    /// Removes the manifests, which contain the values of Secrets.
    pub fn leave_out_manifests(&mut self) {
        if let Some(decided) = &mut self.preview.decided {
            decided.leave_out_manifests();
        }
        if let Some(outline) = &mut self.outline {
            outline.manifests = None;
        }
    }

    /// A table of what happens to the objects that exist on the clusters, in a takeover or a switch from ReportDiff.
    pub fn switch_text(&self) -> String {
        switch::text(switch::SWITCH, &self.switch_to_apply)
            + &switch::text(switch::TAKEOVER, &self.takeovers)
    }
}

/// What the placement's gates refer to, and the warnings about them and about the other objects in the manifest.
async fn read_gates(
    client: &Client,
    visible: &mut tenant::Visible,
    Others {
        mut proposed,
        mut warnings,
    }: Others,
    placements: &[Proposal],
) -> Result<(GateState, Vec<String>), Failure> {
    let live = &mut visible.state;
    proposed.placements = placements.iter().map(|it| it.placement.clone()).collect();
    // If there are decisions, the gates report the placement's own class.
    let reported = class_of(&*live.picture.placement).filter(|_| live.selection.is_ok());
    let invalid = proposed.invalid_classes();
    let invalid = invalid.filter(|(name, _)| reported != Some(*name));
    warnings.extend(invalid.map(|(_, why)| why));
    let gates = forecast::gates::read(client, live, proposed).await;
    let gates = gates.context("reading the hub")?;
    warnings.extend_from_slice(gates.warnings());
    Ok((gates, warnings))
}

/// The placement as it would be stored, and the warnings about its manifest.
async fn build_proposal(
    client: &Client,
    wanted: proposal::RequestedPlacement,
    set: &[String],
    filter: &ApiFilter,
) -> Result<(Proposal, Vec<String>), Failure> {
    let existing = existing(client, &wanted.key).await?;
    let made = proposal::build_placement(wanted, existing.as_ref(), set)?;
    let proposal = Proposal {
        placement: made.placement,
        exists: existing.is_some(),
        filter: filter.clone(),
    };
    Ok((proposal, made.warnings))
}
