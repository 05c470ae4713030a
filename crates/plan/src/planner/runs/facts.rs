//! The facts that the update runs of a placement need.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_api::conditions::{RunCondition, Stage, Status};
use windlass_api::member::MemberCluster;
use windlass_api::run::{MembershipChanges, UpdateRunStatus};
use windlass_api::scoped::{Binding, Placement, UpdateRun, UpdateStrategy};
use windlass_api::{Condition, ObjectKey, names};
use windlass_rollout::run::{Member, is_initialized};
use windlass_scheduler::Schedule;
use windlass_status::freshness::Freshness;
use windlass_status::{freshness, runs};

use crate::overrides::resolved::Resolved;
use crate::owner::placement_of_run;
use crate::planner::bindings::{on, staying};
use crate::planner::context::PlanContext;
use crate::planner::observed_state::ObservedState;
use crate::planner::policy;
use crate::removal::selected;
use crate::selection::error::SelectError;
use crate::snapshots::LatestSnapshot;

/// The facts for the runs of a placement.
pub(crate) struct RunFacts<'a> {
    /// Everything that is known about the placement.
    pub picture: &'a ObservedState,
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
    pub(crate) fn decided(context: &PlanContext<'a>, schedule: &'a Schedule) -> Self {
        let (observed, latest) = (context.observed, context.latest);
        let index = names::snapshot_index(&observed.key().name, context.policy_snapshot);
        let chosen = schedule.selected.iter();
        Self {
            picture: observed,
            is_settled: true,
            selected: chosen.map(|decision| &*decision.cluster_name).collect(),
            unfulfilled: (!schedule.fulfilled).then_some(schedule.message.as_str()),
            outdated: why_latest_is_unusable(observed),
            may_begin: true,
            policy_index: index.map(|index| index.to_string()).unwrap_or_default(),
            latest,
        }
    }

    /// For a placement whose selection is unknown: content and clusters of its runs are fixed, so stopping a run,
    /// approving it or rolling it back does not depend on a broken selector. None if nothing was decided before.
    #[must_use]
    pub(crate) fn undecided(
        observed: &'a ObservedState,
        why: &SelectError,
        latest: &'a LatestSnapshot,
    ) -> Option<Self> {
        let policy_index = policy::latest_index(&observed.policies)?;
        let members = staying(&observed.clusters);
        let chosen =
            selected(&observed.bindings).filter(|b| members.contains(&b.spec.target_cluster));
        (!latest.name.is_empty()).then(|| Self {
            picture: observed,
            is_settled: false,
            selected: chosen.map(|b| b.spec.target_cluster.as_str()).collect(),
            unfulfilled: None,
            outdated: Some(format!("can't determine what the placement selects: {why}")),
            may_begin: needs_user_action(why),
            policy_index: policy_index.to_string(),
            latest,
        })
    }

    /// Index of the snapshot that a run rolls out, if that exists.
    #[must_use]
    pub(crate) fn index_for(&self, run: &UpdateRun) -> Option<u64> {
        match named_index(run) {
            None => (!self.latest.name.is_empty()).then_some(self.latest.index),
            Some(text) => text
                .parse()
                .ok()
                .filter(|index| self.snapshot_indexes().contains(index)),
        }
    }

    /// Indexes of the snapshots that exist when the runs are written. The same plan may create the latest one.
    pub(super) fn snapshot_indexes(&self) -> Vec<u64> {
        let mut known = self.picture.groups.complete();
        if !self.latest.name.is_empty() && !known.contains(&self.latest.index) {
            known.push(self.latest.index);
        }
        known
    }
}

/// Why no run can start with the latest snapshot.
fn why_latest_is_unusable(observed: &ObservedState) -> Option<String> {
    if let Some(why) = &observed.refused {
        Some(format!("the selected resources can't be stored: {why}"))
    } else if observed.snapshot_waits {
        Some("Waiting until the selected resources are stored as a version".to_owned())
    } else if observed.is_current == Some(false) {
        let why = "Waiting for the hub to see the latest version of the selected resources";
        Some(why.to_owned())
    } else {
        None
    }
}

/// Whether the selection error needs a user's action. Otherwise the selection will be known soon.
pub(super) fn needs_user_action(why: &SelectError) -> bool {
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

/// How long after its creation a run waits for the objects that it refers to.
const GRACE: SignedDuration = SignedDuration::from_secs(10);

/// Why a placement can't have update runs.
pub(crate) fn unfit(observed: &ObservedState) -> Option<String> {
    (!observed.uses_runs()).then(|| {
        format!(
            "placement {} does not have strategy type External or a class with autoRun, so the hub rolls it out \
             itself",
            observed.placement.name_any()
        )
    })
}

/// What a run must wait for: versions of overrides that have no snapshot yet.
pub(crate) fn unresolved(
    overrides: &Resolved,
    selected: &BTreeSet<&str>,
    bindings: &[Arc<Binding>],
) -> Option<String> {
    let waits = selected.iter().any(|cluster| overrides.waits(&on(cluster)));
    waits.then(|| {
        let notes = overrides.notes(bindings).join("; ");
        format!("Waiting until the changed overrides are stored: {notes}")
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
pub(crate) fn is_initialized_by(status: &UpdateRunStatus) -> bool {
    runs::is(&status.conditions, RunCondition::Initialized)
}

/// Whether a run belongs to a placement, and not to an earlier one of the same name.
#[must_use]
pub fn is_run_of(placement: &Placement, run: &UpdateRun) -> bool {
    placement_of_run(run) == ObjectKey::of(placement)
        && grace(run) >= placement.creation_timestamp().map(|time| time.0)
}

/// Until when a run waits for the objects that it refers to, which the same `kubectl apply` may still create.
pub fn grace(run: &UpdateRun) -> Option<Timestamp> {
    let created = run.metadata.creation_timestamp.as_ref()?.0;
    created.checked_add(GRACE).ok()
}

/// Why a run waits for its strategy, if it may still be created.
#[must_use]
pub(crate) fn unknown_strategy(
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
pub(crate) fn unfulfilled(run: &UpdateRun, facts: &RunFacts<'_>) -> Option<String> {
    let why = facts.unfulfilled?;
    let is_strict = run.spec.membership_changes == Some(MembershipChanges::Fail);
    (!is_strict).then(|| format!("Waiting for the placement's policy to be fulfilled: {why}"))
}

/// The clusters that exist and are not leaving.
pub(crate) fn members(clusters: &[Arc<MemberCluster>]) -> Vec<Member<'_>> {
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
pub(crate) fn first_unmet_condition(binding: &Binding, fresh: Freshness) -> Option<&Condition> {
    let stages = Stage::APPLY.into_iter().chain([Stage::DiffReported]);
    stages
        .filter_map(|stage| freshness::condition(binding, fresh, stage))
        .find(|condition| condition.status != Status::True.as_str())
}
