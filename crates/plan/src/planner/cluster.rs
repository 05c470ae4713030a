//! The one value that a plan has for each cluster.

pub(super) mod admission;

use std::borrow::Cow;
use std::collections::HashMap;

use kube_core::ResourceExt;
use windlass_api::binding::{BindingSpec, BindingState};
use windlass_api::decisions::{Pause, SkippableGate};
use windlass_api::names;
use windlass_api::snapshot::ClusterDecision;
use windlass_status::digest::Digest;

use self::admission::Permit;
use super::bindings::on;
use super::context::PlanContext;
use super::gates::hold::{RolloutChange, RolloutHold};
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::record::{BindingRecord, Labels};
use crate::removal::{can_be_called_off, removes_objects};

/// Everything that a plan knows and decides about one cluster.
#[derive(Default)]
pub(super) struct ClusterPlan<'a> {
    pub name: String,
    /// Name of its binding.
    pub binding_name: String,
    /// Its binding before this plan, with the version and the replicas that it serves, and its last version that was
    /// available. None if this plan creates the binding.
    pub stored: Option<&'a StoredBinding<'a>>,
    pub role: RoleInPlacement,
    /// Why the latest policy has selected it, unless its binding already says so.
    pub decision: Option<ClusterDecision>,
    /// The version that it gets in this plan. See [`Self::version_after_plan`].
    pub update: Option<VersionUpdate>,
    /// The version of the copy that was found on it, if the hub has that.
    pub found_version: Option<ResolvedVersion>,
    /// The version that it runs, if its binding has lost that, and is to get it back.
    pub recovered_version: Option<ResolvedVersion>,
    /// Its part in moves and evictions, and its counts. What depends on its version follows from `update`.
    pub record: BindingRecord,
    /// What would hold back a change.
    pub holds: Vec<RolloutHold>,
    /// What does hold one back.
    pub waits_for: Vec<RolloutHold>,
}

/// The part that a cluster has in the placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) enum RoleInPlacement {
    /// Its binding is being deleted, or the selection is unknown.
    #[default]
    Undecided,
    /// An eviction was interrupted after it had marked this cluster's binding. The eviction checks its budget again,
    /// and then deletes the binding or gives it back. No rollout or move may do so first.
    Evicting,
    Selected,
    /// A further binding of a scheduled copy. A rolling update counts it in addition to those that the policy asks for.
    Extra,
    /// It is unhealthy, and another copy does its work. A rolling update neither changes nor counts it.
    SetAside,
    /// As `SetAside`, but other scheduled copies run its replicas, so that its whole scheduled copy doesn't count.
    Absent,
    /// It is no longer selected, but stays until other clusters have its replicas.
    Draining,
    /// It is no longer selected, and waits for the rollout to remove it.
    Deselected,
    /// This plan deletes its binding.
    Removed,
}

impl RoleInPlacement {
    pub(super) const fn is_selected(self) -> bool {
        matches!(self, Self::Selected | Self::Extra) || self.is_set_aside()
    }

    /// Whether this plan has selected or deselected the cluster.
    pub(super) const fn is_decided(self) -> bool {
        !matches!(self, Self::Undecided | Self::Evicting)
    }

    pub(crate) const fn is_set_aside(self) -> bool {
        matches!(self, Self::SetAside | Self::Absent)
    }
}

/// A version that a cluster gets now.
pub(super) struct VersionUpdate {
    pub permit: Permit,
    pub origin: VersionOrigin,
}

/// Where a cluster's next version comes from.
pub(super) enum VersionOrigin {
    RollingUpdate(RolloutChange),
    Run(RunOrigin),
    /// From another binding of its scheduled copy, or from the ledger.
    Inherited,
    /// The cluster has it from an earlier binding.
    Adopted,
}

/// Which way a run moves its clusters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RunDirection {
    Forward,
    /// The run was created to return to an earlier version.
    Back,
    /// The run has failed, and takes its own changes back.
    Undoing,
}

pub(super) struct RunOrigin {
    pub uid: String,
    pub direction: RunDirection,
    /// The cluster's labels when the run started.
    pub labels: Labels,
}

impl<'a> ClusterPlan<'a> {
    fn of(stored: &'a StoredBinding<'a>) -> Self {
        Self {
            name: stored.cluster.to_owned(),
            binding_name: stored.name.to_owned(),
            stored: Some(stored),
            record: stored.record.clone(),
            ..Self::default()
        }
    }

    /// A selected cluster that has no binding; none until the removal of its last one has finished.
    pub(super) fn new(context: &PlanContext<'_>, decision: ClusterDecision) -> Option<Self> {
        let (name, key) = (decision.cluster_name.clone(), context.observed.key());
        // After an eviction has finished, nothing would show that the next binding is a replacement and needs no window.
        let is_frozen = || {
            context.observed.auto_run_settings().is_some()
                && context
                    .windows
                    .hold_for_cluster(&name, context.labels(&name))
                    .is_some()
        };
        // A new binding stops such a removal, and takes over the remaining objects.
        let is_stopped = |it| {
            let waits_for_run = context.observed.uses_runs() && !is_frozen();
            can_be_called_off(it, waits_for_run)
        };
        let ending = context.deleting_bindings(&name);
        if !ending.iter().copied().all(is_stopped) && context.predecessor(&name).is_none() {
            return None;
        }
        let stopped_removal = ending
            .iter()
            .find(|it| {
                context.observed.uses_runs() && removes_objects(&context.observed.placement, it)
            })
            .map(|it| it.name_any());
        // Creating the same binding twice causes a conflict, and not a duplicate.
        let mut seed = format!("{key}/{name}");
        let binding_name = loop {
            seed = Digest::of_bytes(seed.as_bytes()).to_string();
            let candidate = names::binding(&key.name, &name, &seed[..8]);
            if ending.iter().all(|it| it.name_any() != candidate) {
                break candidate;
            }
        };
        Some(Self {
            name,
            binding_name,
            role: RoleInPlacement::Selected,
            decision: Some(decision),
            record: BindingRecord {
                chosen_by: Some(context.policy.choice.clone()),
                stopped_removal,
                ..BindingRecord::default()
            },
            ..Self::default()
        })
    }

    /// The version that it has been given before this plan.
    pub(crate) fn version_before_plan(&self) -> Option<&'a ResolvedVersion> {
        self.stored?.version.as_ref()
    }

    /// The version that it has been given after this plan.
    pub(crate) fn version_after_plan(&self) -> Option<&ResolvedVersion> {
        let update = self.update.as_ref();
        update
            .map(|update| update.permit.version())
            .or(self.version_before_plan())
    }

    pub(crate) fn has_app(&self) -> bool {
        self.version_after_plan().is_some() || self.has_found_copy()
    }

    /// Whether it runs a copy for which its binding has no version.
    pub(crate) fn has_found_copy(&self) -> bool {
        self.stored.is_some_and(|it| it.found.is_some())
    }

    /// The pause of the cluster itself.
    pub(super) fn pause(&self) -> Option<&Pause> {
        self.holds.iter().find_map(|hold| match hold {
            RolloutHold::ClusterPaused(pause) => Some(pause),
            _ => None,
        })
    }

    /// The pause that also keeps the app on the cluster.
    pub(super) fn pause_against_removal(&self) -> Option<&Pause> {
        self.pause().filter(|it| !it.is_for_labels())
    }

    /// Whether nothing holds back a change that needs no permit. If something does, the cluster now waits for it.
    pub(crate) fn request_change(&mut self, change: RolloutChange) -> bool {
        self.request_change_skipping_gates(change, &[])
    }

    /// As [`Self::request_change`], for a version that passes these gates.
    pub(crate) fn request_change_skipping_gates(
        &mut self,
        change: RolloutChange,
        skipped: &[SkippableGate],
    ) -> bool {
        let mut is_free = true;
        let stopping = self.holds.iter().filter(|hold| hold.blocks_change(change));
        for hold in stopping.filter(|hold| !hold.is_skipped(skipped)) {
            is_free = false;
            if !self.waits_for.contains(hold) {
                self.waits_for.push(hold.clone());
            }
        }
        is_free
    }

    /// Whether it has a binding after this plan that is not being deleted.
    pub(crate) fn has_binding_after_plan(&self) -> bool {
        self.role != RoleInPlacement::Removed
            && !self.stored.is_some_and(StoredBinding::is_deleting)
    }

    /// The state of its binding after this plan.
    pub(super) fn state(&self) -> BindingState {
        let stored = self.stored.map(|it| &it.binding.spec.state);
        match (self.role, stored) {
            (RoleInPlacement::Draining | RoleInPlacement::Deselected, _) => {
                BindingState::Unscheduled
            }
            _ if self.update.is_some() => BindingState::Bound,
            (_, Some(BindingState::Bound)) if self.has_found_copy() => BindingState::Scheduled,
            (role, Some(state)) if !role.is_decided() || *state != BindingState::Unscheduled => {
                state.clone()
            }
            _ if self.version_before_plan().is_some() => BindingState::Bound,
            _ => BindingState::Scheduled,
        }
    }

    /// The spec from which its current overrides are resolved.
    pub(super) fn spec(&self) -> Cow<'a, BindingSpec> {
        let stored = self.stored.map(|it| Cow::Borrowed(&it.binding.spec));
        stored.unwrap_or_else(|| Cow::Owned(on(&self.name)))
    }

    /// The labels that the overrides of its given version see, unless those are the current ones.
    pub(crate) fn pinned_labels(&self) -> Option<&Labels> {
        match self.update.as_ref().map(|update| &update.origin) {
            Some(VersionOrigin::Run(run)) => Some(self.labels_for_run(run)),
            Some(_) => None,
            None => Some(&self.stored?.pinned_labels()?.labels),
        }
    }

    /// The labels that a run gives it. A rollback restores those from before the run.
    pub(crate) fn labels_for_run<'b>(&'b self, run: &'b RunOrigin) -> &'b Labels {
        let pinned = self.stored.and_then(StoredBinding::pinned_labels);
        let Some(pinned) = pinned.filter(|_| run.direction == RunDirection::Undoing) else {
            return &run.labels;
        };
        let is_moved = self.record.update_run.as_ref() == Some(&run.uid);
        let before = pinned.before.as_ref().filter(|_| is_moved);
        before.unwrap_or(&pinned.labels)
    }
}

/// The clusters of a plan. Besides its binding, a cluster may have earlier ones that are being deleted, or a duplicate.
/// Each of those has a value, too, so that it counts until it is gone.
pub(crate) struct ClusterPlans<'a> {
    all: Vec<ClusterPlan<'a>>,
    /// The position of each cluster's own value.
    positions: HashMap<String, usize>,
}

impl<'a> ClusterPlans<'a> {
    /// If the answer to a create is lost while a cluster's last binding disappears, the next attempt uses another name.
    /// The binding that has the cluster's objects, or else the older one, is then the cluster's own.
    pub(crate) fn of(context: &'a PlanContext<'a>) -> Self {
        let stored = &context.stored;
        let rank = |at: usize| {
            let it = &stored[at];
            (it.version.is_none(), it.binding.creation_timestamp())
        };
        let mut positions = HashMap::with_capacity(stored.len());
        for (at, it) in stored.iter().enumerate().filter(|it| !it.1.is_deleting()) {
            let own = positions.entry(it.cluster.to_owned()).or_insert(at);
            if *own != at && rank(at) < rank(*own) {
                *own = at;
            }
        }
        let all = stored.iter().map(ClusterPlan::of).collect();
        Self { all, positions }
    }

    pub(super) fn add(&mut self, cluster: ClusterPlan<'a>) {
        self.positions.insert(cluster.name.clone(), self.all.len());
        self.all.push(cluster);
    }

    pub(super) fn get_mut(&mut self, cluster: &str) -> Option<&mut ClusterPlan<'a>> {
        self.all.get_mut(*self.positions.get(cluster)?)
    }

    /// The values of the stored bindings, in the order of the context, and then those that the plan adds.
    pub(super) fn iter(&self) -> impl Iterator<Item = &ClusterPlan<'a>> + Clone {
        self.all.iter()
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut ClusterPlan<'a>> {
        self.all.iter_mut()
    }

    /// The values of the bindings that are not being deleted: first each cluster's own, and then the duplicates.
    pub(super) fn partition_duplicates(
        &mut self,
    ) -> (Vec<&mut ClusterPlan<'a>>, Vec<&mut ClusterPlan<'a>>) {
        let (mut own, mut duplicates) = (Vec::new(), Vec::new());
        for (at, cluster) in self.all.iter_mut().enumerate() {
            if self.positions.get(&cluster.name) == Some(&at) {
                own.push(cluster);
            } else if cluster.has_binding_after_plan() {
                duplicates.push(cluster);
            }
        }
        (own, duplicates)
    }
}
