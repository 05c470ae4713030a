//! The facts that the update runs of a placement need.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_api::binding::BindingSpec;
use windlass_api::conditions::{RunCondition, Stage, Status};
use windlass_api::member::MemberCluster;
use windlass_api::placement::{ApplyStrategy, RolloutStrategyType};
use windlass_api::run::{MembershipChanges, UpdateRunStatus};
use windlass_api::scoped::{ApprovalRequest, Binding, Placement, UpdateRun, UpdateStrategy};
use windlass_api::{Condition, labels, names};
use windlass_rollout::run::{
    Exceptions, Init, InitView, Member, RunBinding, RunPlan, RunView, Snapshot, advance_with, init,
    is_initialized,
};
use windlass_scheduler::Schedule;
use windlass_status::defaults::rollout_type;
use windlass_status::freshness::{Freshness, lag};
use windlass_status::processing::reachable_since;
use windlass_status::ready::{Facts, Readiness, classify};
use windlass_status::{freshness, health_rules, runs};

use super::bindings::{Digests, apply_strategy, staying};
use super::gates::holds::Holds;
use super::gates::record::is_catch_up;
use super::gates::succeeded::Succeeded;
use super::gates::superseded;
use super::picture::Picture;
use super::protection::would_hold;
use super::{policy, records, run_replacements, summary};
use crate::overrides::resolved::{Lists, Resolved};
use crate::removal::selected;
use crate::selection::error::SelectError;
use crate::snapshots::LatestSnapshot;

/// The facts for the runs of a placement.
pub struct RunFacts<'a> {
    /// Everything that is known about the placement.
    pub picture: &'a Picture,
    /// Whether the clusters that the placement selects are known.
    pub is_settled: bool,
    /// The selected clusters. While they are not known, the clusters that have a binding.
    pub selected: BTreeSet<&'a str>,
    /// Why the policy is not fulfilled, if it is not.
    pub unfulfilled: Option<&'a str>,
    /// Why the latest snapshot may be outdated. While this is set, no run starts with that snapshot.
    pub outdated: Option<String>,
    /// Whether runs can start. They can't if the selection will be known in a moment.
    pub may_begin: bool,
    /// Index of the latest policy snapshot.
    pub policy_index: String,
    /// The latest resource snapshot.
    pub latest: &'a LatestSnapshot,
}

impl<'a> RunFacts<'a> {
    /// The facts for a scheduled placement. `policy_snapshot` names the latest policy snapshot.
    #[must_use]
    pub fn decided(
        picture: &'a Picture,
        schedule: &'a Schedule,
        policy_snapshot: &str,
        latest: &'a LatestSnapshot,
    ) -> Self {
        let index = names::snapshot_index(&picture.key().name, policy_snapshot);
        let chosen = schedule.selected.iter();
        Self {
            picture,
            is_settled: true,
            selected: chosen.map(|decision| &*decision.cluster_name).collect(),
            unfulfilled: (!schedule.fulfilled).then_some(schedule.message.as_str()),
            outdated: outdated(picture),
            may_begin: true,
            policy_index: index.map(|index| index.to_string()).unwrap_or_default(),
            latest,
        }
    }

    /// For a placement whose selection is unknown: content and clusters of its runs are fixed, so stopping a run,
    /// approving it or rolling it back does not depend on a broken selector. None if nothing was decided before.
    #[must_use]
    pub fn undecided(
        picture: &'a Picture,
        why: &SelectError,
        latest: &'a LatestSnapshot,
    ) -> Option<Self> {
        let policy_index = policy::latest_index(&picture.policies)?;
        let members = staying(&picture.clusters);
        let chosen =
            selected(&picture.bindings).filter(|b| members.contains(&b.spec.target_cluster));
        (!latest.name.is_empty()).then(|| Self {
            picture,
            is_settled: false,
            selected: chosen.map(|b| b.spec.target_cluster.as_str()).collect(),
            unfulfilled: None,
            outdated: Some(format!("can't determine what the placement selects: {why}")),
            may_begin: is_final(why),
            policy_index: policy_index.to_string(),
            latest,
        })
    }

    /// Index of the snapshot that a run rolls out, if that exists.
    #[must_use]
    pub fn index_for(&self, run: &UpdateRun) -> Option<u64> {
        match named_index(run) {
            None => (!self.latest.name.is_empty()).then_some(self.latest.index),
            Some(text) => text
                .parse()
                .ok()
                .filter(|index| self.indexes().contains(index)),
        }
    }

    /// Indexes of the snapshots that exist when the runs are written. The same plan may create the latest one.
    fn indexes(&self) -> Vec<u64> {
        let mut known = self.picture.groups.complete();
        if !self.latest.name.is_empty() && !known.contains(&self.latest.index) {
            known.push(self.latest.index);
        }
        known
    }
}

/// Why no run can start with the latest snapshot.
fn outdated(picture: &Picture) -> Option<String> {
    if let Some(why) = &picture.refused {
        Some(format!("the selected resources can't be stored: {why}"))
    } else if picture.snapshot_waits {
        Some("Waiting for a snapshot of the selected resources".to_owned())
    } else if picture.is_current == Some(false) {
        let why = "Waiting for the hub to see the latest version of the selected resources";
        Some(why.to_owned())
    } else {
        None
    }
}

/// Whether the selection error needs a user's action. Otherwise the selection will be known soon.
pub fn is_final(why: &SelectError) -> bool {
    !matches!(why, SelectError::Pending(_) | SelectError::Unwritten(_))
}

/// The snapshot index in a run's spec; none: the run rolls out the latest snapshot.
#[must_use]
pub fn named_index(run: &UpdateRun) -> Option<&str> {
    let index = run.spec.resource_snapshot_index.as_deref();
    index.filter(|index| !index.is_empty())
}

/// Whether a run rolls out the latest snapshot.
#[must_use]
pub fn wants_latest(run: &UpdateRun) -> bool {
    named_index(run).is_none()
}

/// The bindings and clusters of a placement, in the form that its runs need.
pub struct Views<'a> {
    pub(super) facts: &'a RunFacts<'a>,
    bindings: Vec<RunBinding<'a>>,
    members: Vec<Member<'a>>,
    apply: ApplyStrategy,
    /// Deselected clusters that protection keeps.
    protected: BTreeSet<&'a str>,
    pub(super) holds: Option<&'a Holds<'a>>,
}

impl<'a> Views<'a> {
    /// Builds the views once for all runs.
    #[must_use]
    pub fn of(facts: &'a RunFacts<'a>) -> Self {
        let bindings = facts.picture.bindings.iter();
        let protected = bindings
            .filter(|binding| would_hold(&facts.picture.placement, binding))
            .map(|binding| binding.spec.target_cluster.as_str())
            .filter(|cluster| !facts.selected.contains(cluster));
        let mut members = members(&facts.picture.clusters);
        run_replacements::relabel(facts.picture, &mut members);
        Self {
            protected: protected.collect(),
            bindings: bindings_for_runs(facts),
            members,
            apply: apply_strategy(facts.picture.strategy()),
            facts,
            holds: None,
        }
    }

    /// As [`Self::of`], with the placement's gates.
    pub(super) fn gated(facts: &'a RunFacts<'a>, holds: &'a Holds<'a>) -> Self {
        Self {
            holds: Some(holds),
            ..Self::of(facts)
        }
    }

    /// The version of a catch-up run, and the clusters that it updates; none for any other run.
    fn catch_up(&self, run: &UpdateRun) -> Option<(Succeeded<'a>, BTreeSet<&'a str>)> {
        let holds = self.holds.filter(|_| is_catch_up(run))?;
        let succeeded = Succeeded::of(holds, self.facts.latest)
            .filter(|it| Some(it.version.index) == self.facts.index_for(run))?;
        let lagging = succeeded
            .lagging()
            .map(|it| it.spec.target_cluster.as_str());
        let lagging = lagging
            .filter(|it| self.facts.selected.contains(it))
            .collect();
        Some((succeeded, lagging))
    }

    /// Initializes a run, or says what it waits for. `overrides` apply to the snapshot that it rolls out.
    #[must_use]
    pub fn initialize(
        &self,
        run: &UpdateRun,
        strategy: Option<&UpdateStrategy>,
        overrides: &Resolved,
    ) -> Init {
        let (facts, picture) = (self.facts, self.facts.picture);
        let catch_up = self.catch_up(run);
        let is_outdated = is_catch_up(run) && catch_up.is_none();
        let outdated = is_outdated.then_some("this is no longer the last version that succeeded");
        let unfit =
            unfit(&picture.placement).or_else(|| overrides.lost().or(outdated).map(str::to_owned));
        let selected = catch_up.as_ref().map_or(&facts.selected, |(_, some)| some);
        let known = facts.indexes();
        let index = facts.index_for(run);
        let waits = facts
            .outdated
            .as_ref()
            .filter(|_| wants_latest(run) || !facts.is_settled)
            .cloned()
            .or_else(|| unresolved(overrides, &facts.selected, &picture.bindings))
            .or_else(|| unknown_strategy(run, strategy, picture.now))
            .or_else(|| unfulfilled(run, facts));
        // The run must not list protected clusters for removal, nor selected ones that it leaves out.
        let mut bindings = self.bindings.clone();
        bindings.retain(|binding| {
            let cluster = &*binding.spec.target_cluster;
            !self.protected.contains(cluster)
                && selected.contains(cluster) == facts.selected.contains(cluster)
        });
        let earlier_apply = catch_up.as_ref().map(|(succeeded, _)| succeeded.apply());
        let view = InitView {
            run,
            unfit: unfit.as_deref(),
            waits: waits.as_deref(),
            strategy: strategy.map(|strategy| &strategy.spec),
            apply_strategy: earlier_apply.as_ref().unwrap_or(&self.apply),
            policy_index: &facts.policy_index,
            unfulfilled: facts.unfulfilled,
            snapshot: index.map_or(Snapshot::Missing(&known), Snapshot::Found),
            members: &self.members,
            selected,
            bindings: &bindings,
            overrides: &|cluster| {
                let lists = match &catch_up {
                    Some((succeeded, _)) => succeeded.lists(&on(cluster)),
                    None => lists(overrides, cluster),
                };
                (lists.cluster, lists.namespaced)
            },
        };
        init(&view, picture.now)
    }

    /// The next step of a run.
    #[must_use]
    pub fn advance(
        &self,
        run: &UpdateRun,
        requests: &[Arc<ApprovalRequest>],
        superseded_by: Option<&str>,
    ) -> RunPlan {
        let requests: Vec<&ApprovalRequest> = requests.iter().map(|request| &**request).collect();
        let unfit = unfit(&self.facts.picture.placement);
        let view = RunView {
            run,
            bindings: &self.bindings,
            requests: &requests,
            members: &self.members,
            selected: &self.facts.selected,
            is_settled: self.facts.is_settled,
            policy_index: &self.facts.policy_index,
            apply_strategy: &self.apply,
            unfit: unfit.as_deref(),
            superseded_by,
        };
        let mut exceptions = Exceptions::default();
        exceptions.protected.clone_from(&self.protected);
        records::note_relabelled(self.facts.picture, run, &mut exceptions);
        records::note_ran(self.facts.picture, run, &mut exceptions);
        if let Some(holds) = self.holds {
            superseded::note_verified(holds, run, &mut exceptions);
            run_replacements::note(holds, run, &mut exceptions);
        }
        exceptions.blocked = summary::blocked_in(self.facts.picture, self.facts.latest, run);
        exceptions.is_partial = is_catch_up(run);
        let (gates, wake_at) = self
            .holds
            .map(|holds| holds.of_run(run))
            .unwrap_or_default();
        exceptions.gates = gates;
        let mut plan = advance_with(&view, &exceptions, self.facts.picture.now);
        plan.wake_at = plan.wake_at.into_iter().chain(wake_at).min();
        plan
    }
}

/// How long after its creation a run waits for the objects that it refers to.
const GRACE: SignedDuration = SignedDuration::from_secs(10);

/// Why a placement can't have update runs.
pub fn unfit(placement: &Placement) -> Option<String> {
    let name = placement.name_any();
    match rollout_type(placement.spec.strategy.as_ref()) {
        RolloutStrategyType::External => None,
        RolloutStrategyType::RollingUpdate => Some(format!(
            "placement {name} does not have strategy type External, so the hub rolls it out itself"
        )),
    }
}

/// What a run must wait for: versions of overrides that have no snapshot yet.
pub fn unresolved(
    overrides: &Resolved,
    selected: &BTreeSet<&str>,
    bindings: &[Arc<Binding>],
) -> Option<String> {
    let waits = selected.iter().any(|cluster| overrides.waits(&on(cluster)));
    waits.then(|| {
        let notes = overrides.notes(bindings).join("; ");
        format!("Waiting for the snapshots of overrides: {notes}")
    })
}

/// The status of a run that ends now, for that reason.
pub fn ended(run: &UpdateRun, why: &str, now: Timestamp) -> UpdateRunStatus {
    if is_initialized(run) {
        windlass_rollout::run::fail(run, why, now)
    } else {
        windlass_rollout::run::refuse(run, why, now)
    }
}

/// Whether a status says that the run is initialized.
#[must_use]
pub fn is_initialized_by(status: &UpdateRunStatus) -> bool {
    runs::is(&status.conditions, RunCondition::Initialized)
}

/// Until when a run waits for the objects that it refers to, which the same `kubectl apply` may still create.
pub fn grace(run: &UpdateRun) -> Option<Timestamp> {
    let created = run.metadata.creation_timestamp.as_ref()?.0;
    created.checked_add(GRACE).ok()
}

/// Why a run waits for its strategy, if it may still be created.
#[must_use]
pub fn unknown_strategy(
    run: &UpdateRun,
    strategy: Option<&UpdateStrategy>,
    now: Timestamp,
) -> Option<String> {
    let is_early = grace(run).is_some_and(|end| end > now);
    (strategy.is_none() && is_early).then(|| {
        let name = &run.spec.staged_rollout_strategy_name;
        format!("Waiting for strategy {name}, which does not exist yet")
    })
}

/// The policy may be fulfilled in a moment. Only a strict run ends because of it, as KubeFleet's runs do.
pub fn unfulfilled(run: &UpdateRun, facts: &RunFacts<'_>) -> Option<String> {
    let why = facts.unfulfilled?;
    let is_strict = run.spec.membership_changes == Some(MembershipChanges::Fail);
    (!is_strict).then(|| format!("Waiting for the placement's policy to be fulfilled: {why}"))
}

/// The override fields of the spec of a cluster's binding.
#[must_use]
pub fn on(cluster: &str) -> BindingSpec {
    BindingSpec {
        target_cluster: cluster.to_owned(),
        ..BindingSpec::default()
    }
}

/// The bindings in the form that runs need.
pub fn bindings_for_runs<'a>(facts: &RunFacts<'a>) -> Vec<RunBinding<'a>> {
    let picture = facts.picture;
    let (live, clusters) = (&picture.bindings, &picture.clusters);
    let mut digests = Digests::default();
    // A hub that has just started has no connections yet. The clusters' last written status still applies.
    let well: HashSet<&str> = clusters
        .iter()
        .filter(|cluster| reachable_since(cluster).is_some())
        .filter_map(|cluster| cluster.metadata.name.as_deref())
        .collect();
    let mut view = |binding: &'a Arc<Binding>| {
        let desired = digests.of(binding, &picture.groups, facts.latest, &picture.overrides);
        let facts = Facts {
            binding,
            desired_digest: desired,
            unreachable: picture.is_unknown(&binding.spec.target_cluster),
            unavailable_period: SignedDuration::ZERO,
        };
        let unheard = facts.unreachable && well.contains(binding.spec.target_cluster.as_str());
        let annotations = binding.metadata.annotations.as_ref();
        let fresh = Freshness::of(binding, desired);
        RunBinding {
            name: binding.metadata.name.as_deref().unwrap_or_default(),
            spec: &binding.spec,
            deleting: binding.metadata.deletion_timestamp.is_some(),
            moved_by: annotations
                .and_then(|all| all.get(labels::MOVED_BY_RUN))
                .map(String::as_str),
            unheard,
            readiness: match classify(&facts, picture.now) {
                Readiness::Unreachable if unheard => Readiness::InProgress,
                Readiness::Unreachable => Readiness::Unreachable,
                // If the spec goes A → B → A, an old report about A does not count.
                _ if lag(binding) != 0 => Readiness::InProgress,
                reported => reported,
            },
            why: first_unmet_condition(binding, fresh)
                .map(|it| health_rules::failure_behind(binding, it)),
        }
    };
    live.iter().map(&mut view).collect()
}

/// The override snapshots that a binding to a cluster refers to.
#[must_use]
pub fn lists(overrides: &Resolved, cluster: &str) -> Lists {
    overrides.lists(&on(cluster))
}

/// The clusters that exist and are not leaving.
pub fn members(clusters: &[Arc<MemberCluster>]) -> Vec<Member<'_>> {
    let staying = clusters
        .iter()
        .filter(|cluster| cluster.metadata.deletion_timestamp.is_none());
    staying
        .map(|cluster| Member {
            name: cluster.metadata.name.as_deref().unwrap_or_default(),
            labels: cluster.labels(),
        })
        .collect()
}

/// The first condition about the current version that is not True.
pub fn first_unmet_condition(binding: &Binding, fresh: Freshness) -> Option<&Condition> {
    let stages = Stage::APPLY.into_iter().chain([Stage::DiffReported]);
    stages
        .filter_map(|stage| freshness::condition(binding, fresh, stage))
        .find(|condition| condition.status != Status::True.as_str())
}
