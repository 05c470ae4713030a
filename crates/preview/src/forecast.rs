//! Shows what a placement would do before anybody applies it.
//!
//! [`read`] reads the hub with a read-only client. [`preview`] calls the same function as the hub itself
//! ([`windlass_plan::planner::plan`]) and simulates the whole rollout ([`simulate`]). So the result differs from
//! reality only if something changes in the meantime.

mod change_forecast;
mod deleting;
pub mod deletions;
pub mod dependents;
mod division;
pub mod gates;
mod health;
mod heartbeats;
pub mod hooks;
mod listed;
mod live;
pub mod moves;
pub(crate) mod runs;
pub(crate) mod simulate;
mod stored;
pub mod tenant;
#[cfg(test)]
mod tests;
mod timing;
mod variants;
pub mod without;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use serde::Serialize;
use serde_json::Value;
use windlass_aggregator::{Scheduling, StatusForm};
use windlass_api::binding::BindingStatus;
use windlass_api::class::{class_of, dependencies_of};
use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::{Condition, text};
use windlass_hub::caches::overrides::without_effect::Meant;
use windlass_objects::config::with_checksums;
use windlass_objects::{ObjectId, Placed};
use windlass_plan::content::Content;
use windlass_plan::identifier::identifier;
use windlass_plan::overrides::resolved::placement_key;
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::checksums::ChecksumForecast;
use windlass_plan::planner::forecast::Forecast;
use windlass_plan::planner::observed_state::{HeldEdit, ObservedState};
use windlass_plan::planner::policy::verdict;
use windlass_plan::planner::status::standing;
use windlass_plan::removal::selected;
use windlass_plan::render::Refusal;
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::outcome::Selection;
use windlass_plan::selection::rules::ApiFilter;
use windlass_scheduler::{Obstacle, Schedule};
use windlass_status::freshness::lag;

use self::change_forecast::ChangeForecast;
pub use self::deleting::{Deleting, Leaving, Outcome};
use self::division::ReplicaCountsByCluster;
pub use self::division::ignore_scaling;
use self::gates::GateState;
pub use self::heartbeats::with_assumed_heartbeats;
pub use self::listed::UserReadScope;
pub use self::live::{Proposal, left_out, read};
use self::moves::Moves;
pub use self::runs::RunStep;
use self::simulate::Broken;
pub use self::simulate::{Change, End, Kind, Rollout};
pub use self::stored::latest_objects;
pub use self::timing::timing_warning;
pub(crate) use self::variants::Rendered;
pub use self::variants::override_names;

/// The state of the hub, with the desired placement in the place of the existing one.
pub struct HubState {
    /// The placement and all that belongs to it.
    pub picture: ObservedState,
    /// Whether a placement of that name already exists.
    pub exists: bool,
    /// The selected resources, or why they are unknown.
    pub selection: Result<Selection, SelectError>,
    /// Overrides that are included although the hub has not created their snapshot yet.
    pub pending: Vec<String>,
    /// Overrides that may be intended for this placement.
    pub meant: Vec<Meant>,
    /// The filter for placeable objects, from the hub's flags.
    pub filter: ApiFilter,
}

/// What would happen to a placement.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Preview {
    /// Kind of the placement.
    pub kind: String,
    /// The placement's namespace, if it is namespaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the placement.
    pub name: String,
    /// Whether the placement already exists.
    pub exists: bool,
    /// The effect of its deletion, if it is being deleted. Nothing else is decided then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleting: Option<Deleting>,
    /// The placement's Scheduled condition, as the hub would write it; `None` if the placement is being deleted.
    pub scheduled: Option<Condition>,
    /// Whether its message says more than how many clusters were found.
    #[serde(skip)]
    pub has_scheduling_notes: bool,
    /// The edit that the hub would hold, as that condition says.
    #[serde(skip)]
    pub held_edit: Option<HeldEdit>,
    /// The decisions; none if the condition says why there are none, or if the placement is being deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decided: Option<Decided>,
}

/// What the hub would decide.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Decided {
    /// The version of the resources that would be the latest.
    pub snapshot: Version,
    /// The selected resources, in the order in which they are applied.
    pub resources: Vec<ResourceIdentifier>,
    /// All clusters of the fleet, sorted by fate and name.
    pub clusters: Vec<Cluster>,
    /// The objects that each selected cluster gets. Clusters with equal objects are grouped.
    pub variants: Vec<Variant>,
    /// Overrides whose current version has no snapshot yet. They are included. Clusters that they change wait until
    /// the hub has created the snapshot.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<String>,
    /// Overrides that may be intended for this placement but change nothing, each with the reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub idle_overrides: Vec<String>,
    /// Which clusters change, and in which order.
    pub rollout: Rollout,
    /// The next step of each update run that is not over.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub update_runs: Vec<RunStep>,
    /// Conditions of the placement after the rollout.
    pub conditions: Vec<Condition>,
}

/// A group of clusters, and the objects that they all get.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Variant {
    /// Names of the clusters in the group.
    pub clusters: Vec<String>,
    /// The objects, in the order in which they are applied.
    pub resources: Vec<Resource>,
    /// Objects that overrides remove.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<ResourceIdentifier>,
    /// The complete objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifests: Option<Vec<Value>>,
    /// Why these clusters are not updated. They keep their current objects.
    #[serde(flatten)]
    pub fault: Option<Fault>,
}

/// An error that keeps clusters from being updated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Fault {
    /// The error message.
    pub error: String,
    /// Where the error is.
    pub error_in: Blame,
}

/// Whether an error is in the overrides or in the resources.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Blame {
    /// The overrides can't be applied.
    Overrides,
    /// The resources can't be placed, regardless of overrides.
    Resources,
}

impl Fault {
    fn of(refusal: Refusal) -> Self {
        let (error, error_in) = match refusal {
            Refusal::Override(why) => (why, Blame::Overrides),
            Refusal::Content(why) => (why, Blame::Resources),
        };
        Self { error, error_in }
    }

    /// Converts the fault to the type that delivery uses.
    fn to_refusal(&self) -> Refusal {
        match self.error_in {
            Blame::Overrides => Refusal::Override(self.error.clone()),
            Blame::Resources => Refusal::Content(self.error.clone()),
        }
    }
}

/// An object that a cluster gets.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Resource {
    /// The object's identifier.
    #[serde(flatten)]
    pub id: ResourceIdentifier,
    /// Whether overrides change the object.
    pub changed: bool,
}

impl Decided {
    /// Removes the manifests, for a short output.
    pub fn leave_out_manifests(&mut self) {
        for variant in &mut self.variants {
            variant.manifests = None;
        }
    }
}

/// A version of the resources.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Version {
    /// Name of the snapshot.
    pub name: String,
    /// Its index.
    pub index: u64,
    /// Whether the snapshot would be created, because the content differs from the latest snapshot.
    pub new: bool,
}

/// The scheduling decision for one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Cluster {
    /// Name of the cluster.
    pub name: String,
    /// Whether the cluster gets, keeps or loses the placement.
    pub fate: Fate,
    /// The cluster's score from the preferred affinity terms; `None` if nothing was scored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity_score: Option<i32>,
    /// The cluster's score for the topology spread.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topology_spread_score: Option<i32>,
    /// The reason, with the same text as in the placement's status.
    pub reason: String,
    /// Why the scheduler has not picked the cluster, in our words.
    #[serde(skip)]
    pub why_not: Option<String>,
}

/// Whether a cluster gets, keeps or loses the placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Fate {
    /// The cluster gets the placement.
    Picked,
    /// The cluster has the placement, and keeps it.
    Kept,
    /// The cluster has the placement, and loses it.
    Dropped,
    /// The cluster does not have the placement, and does not get it.
    Unpicked,
}

/// Computes what would happen to the placement. Also returns what its gates would do, if it has any and the hub would
/// decide anything, and its moves and divided replicas.
#[must_use]
pub fn preview(
    live: &HubState,
    gates: &GateState,
    now: Timestamp,
) -> (Preview, Option<Forecast>, Moves) {
    let placement = &*live.picture.placement;
    let mut preview = Preview {
        kind: placement.kind_text().to_owned(),
        namespace: placement.namespace(),
        name: placement.name_any(),
        exists: live.exists,
        deleting: deleting::preview_deletion(live, now),
        scheduled: None,
        has_scheduling_notes: false,
        held_edit: live.picture.held_edit,
        decided: None,
    };
    let scheduling = match &live.selection {
        _ if preview.deleting.is_some() => return (preview, None, Moves::default()),
        Ok(selection) => {
            let (forecast, moves) = fill_preview(live, selection, gates, &mut preview, now);
            let has_gates = class_of(placement).is_some()
                || dependencies_of(placement).next().is_some()
                || !forecast.problems.is_empty()
                || forecast.paused_clusters.is_some();
            return (preview, has_gates.then_some(forecast), moves);
        }
        Err(SelectError::User(message)) if live.picture.held_edit == Some(HeldEdit::Policy) => {
            Scheduling::HeldPolicy(message)
        }
        Err(SelectError::User(message)) => Scheduling::InvalidSelectors(message),
        Err(
            SelectError::Pending(message)
            | SelectError::Unwritten(message)
            | SelectError::Api { message, .. },
        ) => Scheduling::Undecided(message),
    };
    preview.scheduled = scheduled_condition(live, scheduling, now);
    (preview, None, Moves::default())
}

/// The state of a cluster when the rollout is complete.
pub struct Target {
    /// The cluster's rendered manifests.
    pub manifests: Rendered,
    /// The status of the cluster's binding, if it describes these manifests.
    pub status: Option<BindingStatus>,
}

/// The target of each selected cluster, by name. It has references for the values that the user may not read.
///
/// # Errors
/// Why the selected resources are unknown.
pub fn targets(live: &HubState) -> Result<BTreeMap<String, Target>, &SelectError> {
    let selection = live.selection.as_ref()?;
    let observed = &live.picture;
    let goal = DesiredPlacement::of(observed);
    let content = variants::snapshot_content(live, &goal.latest, selection);
    let current = observed.bindings.iter().filter(|binding| {
        let mut latest = binding.spec.clone();
        latest.resource_snapshot_name.clone_from(&goal.latest.name);
        observed.overrides.lists(&binding.spec).set(&mut latest);
        latest == binding.spec
            && lag(binding) == 0
            && !observed.unreachable.contains(&latest.target_cluster)
    });
    let current: BTreeMap<_, _> = current
        .map(|binding| (&binding.spec.target_cluster, binding))
        .collect();
    let records = division::current_replica_counts(&observed.bindings);
    let bindings: BTreeMap<_, _> = selected(&observed.bindings)
        .map(|binding| (&binding.spec.target_cluster, &**binding))
        .collect();
    let checksums = ChecksumForecast::new(observed, &goal.latest);
    let all = variants::render_per_cluster(live, &goal.schedule, &content, &records).map(
        |(cluster, mut manifests)| {
            if checksums.has_checksums(bindings.get(cluster).copied()) {
                manifests = manifests.map(with_checksums);
            }
            let status = current
                .get(cluster)
                .and_then(|binding| binding.status.clone());
            (cluster.clone(), Target { manifests, status })
        },
    );
    Ok(all.collect())
}

fn fill_preview(
    live: &HubState,
    selection: &Selection,
    gates: &GateState,
    preview: &mut Preview,
    now: Timestamp,
) -> (Forecast, Moves) {
    let goal = DesiredPlacement::of(&live.picture);
    let (_, reason) = verdict(&goal.schedule);
    let content = variants::snapshot_content(live, &goal.latest, selection);
    let notes = notes(live, selection, &content, &goal.schedule);
    let scheduling = Scheduling::Decided {
        fulfilled: goal.schedule.fulfilled,
        reason: reason.as_str(),
        message: &goal.schedule.message,
        advice: goal.schedule.advice.as_deref(),
        notes: &notes,
    };
    preview.has_scheduling_notes = !notes.is_empty() || goal.schedule.advice.is_some();
    preview.scheduled = scheduled_condition(live, scheduling, now);
    let (simulated, schedule, variants) = simulate_change(live, gates, &goal.schedule, &content);
    let manifests = selection.manifests.iter();
    preview.decided = Some(Decided {
        snapshot: Version {
            name: goal.latest.name,
            index: goal.latest.index,
            new: goal.is_new,
        },
        resources: manifests.map(|manifest| identifier(manifest)).collect(),
        idle_overrides: ineffective_overrides(live, &content, &schedule),
        clusters: cluster_previews(&schedule, &live.picture.bindings),
        variants,
        pending: live.pending.clone(),
        update_runs: simulated.update_runs,
        conditions: simulated.conditions,
        rollout: simulated.rollout,
    });
    (simulated.forecast, simulated.moves)
}

/// The problems that the message of the condition Scheduled has after its count of clusters.
#[must_use]
pub fn scheduling_notes(live: &HubState, goal: &DesiredPlacement) -> Vec<String> {
    let Ok(selection) = &live.selection else {
        return Vec::new();
    };
    let content = variants::snapshot_content(live, &goal.latest, selection);
    notes(live, selection, &content, &goal.schedule)
}

fn notes(
    live: &HubState,
    selection: &Selection,
    content: &Content,
    schedule: &Schedule,
) -> Vec<String> {
    let mut notes = Vec::from_iter(selection.idle.iter().cloned());
    notes.extend(live.picture.idle_ignore_rules());
    notes.extend(rejection_messages(content));
    notes.extend(schedule.trouble.iter().cloned());
    notes
}

/// Simulates the change. Returns its forecast, and the selected clusters and their manifests at the end.
fn simulate_change(
    live: &HubState,
    gates: &GateState,
    selected: &Schedule,
    content: &Content,
) -> (ChangeForecast, Schedule, Vec<Variant>) {
    let first =
        variants::group_into_variants(live, selected, content, &ReplicaCountsByCluster::new());
    let known = refusals_by_cluster(&first);
    let mut simulated = ChangeForecast::of(live, &known, gates);
    let Some((schedule, records)) = simulated.end.take() else {
        return (simulated, selected.clone(), first);
    };
    // The manifests for a replacement, or with a share of replicas, may have faults of their own.
    let last = variants::group_into_variants(live, &schedule, content, &records);
    let all = refusals_by_cluster(&last);
    if all != known {
        simulated = ChangeForecast::of(live, &all, gates);
    }
    (simulated, schedule, last)
}

fn refusals_by_cluster(variants: &[Variant]) -> Broken {
    let broken = variants.iter().flat_map(|variant| {
        let refusal = variant.fault.iter().map(Fault::to_refusal);
        refusal.flat_map(|refusal| {
            let clusters = variant.clusters.iter().cloned();
            clusters.map(move |cluster| (cluster, refusal.clone()))
        })
    });
    broken.collect()
}

/// Why no cluster can apply one of the selected objects.
#[must_use]
pub fn first_rejection(live: &HubState) -> Option<String> {
    let selection = live.selection.as_ref().ok()?;
    let latest = DesiredPlacement::of(&live.picture).latest;
    rejection_messages(&variants::snapshot_content(live, &latest, selection)).next()
}

/// A message for each object that no cluster can apply.
fn rejection_messages(content: &Content) -> impl Iterator<Item = String> {
    content.manifests.iter().filter_map(|manifest| {
        let problem = &manifest.problem.as_ref()?.message;
        Some(format!("clusters will reject {}: {problem}", manifest.id))
    })
}

/// The overrides that change nothing on the selected clusters.
fn ineffective_overrides(live: &HubState, content: &Content, schedule: &Schedule) -> Vec<String> {
    let key = live.picture.key();
    let objects = content
        .manifests
        .iter()
        .map(|manifest| ObjectId::of(&manifest.object));
    let chosen: BTreeSet<&str> = schedule
        .selected
        .iter()
        .map(|decision| decision.cluster_name.as_str())
        .collect();
    let chosen = live.picture.clusters.iter().filter_map(|cluster| {
        let name = cluster.metadata.name.as_deref()?;
        chosen.contains(name).then(|| windlass_objects::Cluster {
            name,
            labels: cluster.labels(),
        })
    });
    let placed = Placed {
        key: placement_key(&key),
        objects: Some(objects.collect()),
        clusters: chosen.collect(),
    };
    live.meant
        .iter()
        .filter_map(|meant| meant.idle(&placed))
        .collect()
}

/// The Scheduled condition as it would appear in the status.
fn scheduled_condition(
    live: &HubState,
    scheduling: Scheduling<'_>,
    now: Timestamp,
) -> Option<Condition> {
    let status = standing(
        &live.picture.placement,
        scheduling,
        StatusForm::default(),
        now,
    );
    status.conditions.into_iter().flatten().next()
}

fn cluster_previews(schedule: &Schedule, bindings: &[Arc<Binding>]) -> Vec<Cluster> {
    let held: BTreeSet<&str> = selected(bindings)
        .map(|binding| binding.spec.target_cluster.as_str())
        .collect();
    let mut known: BTreeMap<&str, Cluster> = BTreeMap::new();
    let picked = schedule.selected.iter().map(|it| (it, None));
    let others = schedule.unselected.iter();
    for (decision, obstacle) in picked.chain(others.map(|it| (&it.decision, Some(&it.obstacle)))) {
        let name = decision.cluster_name.as_str();
        let fate = match (decision.selected, held.contains(name)) {
            (true, true) => Fate::Kept,
            (true, false) => Fate::Picked,
            (false, true) => Fate::Dropped,
            (false, false) => Fate::Unpicked,
        };
        known
            .entry(name)
            .or_insert_with(|| cluster_from_decision(decision, obstacle, fate));
    }
    for name in held {
        known.entry(name).or_insert_with(|| Cluster {
            name: name.to_owned(),
            fate: Fate::Dropped,
            affinity_score: None,
            topology_spread_score: None,
            reason: "the policy no longer names it, or it has left the fleet".to_owned(),
            why_not: None,
        });
    }
    let mut all: Vec<Cluster> = known.into_values().collect();
    all.sort_by_cached_key(|cluster| (cluster.fate, text::natural(&cluster.name)));
    all
}

fn cluster_from_decision(
    decision: &ClusterDecision,
    obstacle: Option<&Obstacle>,
    fate: Fate,
) -> Cluster {
    Cluster {
        name: decision.cluster_name.clone(),
        fate,
        affinity_score: decision
            .cluster_score
            .and_then(|score| score.affinity_score),
        topology_spread_score: decision
            .cluster_score
            .and_then(|score| score.topology_spread_score),
        reason: decision.reason.clone(),
        why_not: obstacle.map(Obstacle::summary),
    }
}
