//! The clusters of a plan as the bindings of scheduled copies.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::{Deref, DerefMut};

use kube_core::ResourceExt;
use windlass_api::health::{Cause, UnhealthyState, unhealthy_state};
use windlass_api::member::MemberCluster;
use windlass_api::moves::{MoveCondition, MoveReason};
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::is_initialized;
use windlass_status::ready::Readiness;

use crate::move_plan::{Phase, Step};
use crate::planner::cluster::{ClusterPlan, ClusterPlans};
use crate::planner::context::PlanContext;
use crate::planner::scheduled_copies;
use crate::planner::stored::StoredBinding;

/// How a user removes one copy. A ResourcePlacement can't be evicted.
pub(super) fn copy_removal_advice(context: &PlanContext<'_>) -> &'static str {
    match context.observed.placement.metadata.namespace {
        None => "evict it",
        Some(_) => "exclude its cluster in spec.policy",
    }
}

/// The update run that is under way. It relies on the copies and their versions.
pub(super) fn active_run_name(context: &PlanContext<'_>) -> Option<String> {
    let is_under_way = |run: &UpdateRun| {
        is_initialized(run) && run.spec.state.unwrap_or_default() != RunState::Initialize
    };
    let mut runs = context.observed.runs.iter();
    runs.find(|it| is_under_way(&it.run))
        .map(|it| it.run.name_any())
}

/// The value of a cluster that has a binding and is in the fleet.
pub(super) struct ClusterCopy<'a, 'b> {
    plan: &'b mut ClusterPlan<'a>,
    pub name: &'a str,
    pub stored: &'a StoredBinding<'a>,
    pub member: &'a MemberCluster,
    pub unhealthy: Option<UnhealthyState>,
    pub readiness: Readiness,
}

impl<'a> Deref for ClusterCopy<'a, '_> {
    type Target = ClusterPlan<'a>;

    fn deref(&self) -> &Self::Target {
        self.plan
    }
}

impl DerefMut for ClusterCopy<'_, '_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.plan
    }
}

impl<'a, 'b> ClusterCopy<'a, 'b> {
    fn of(context: &PlanContext<'a>, plan: &'b mut ClusterPlan<'a>) -> Option<Self> {
        let (stored, member) = (plan.stored?, context.member(&plan.name)?);
        Some(Self {
            plan,
            name: stored.cluster,
            stored,
            member,
            unhealthy: unhealthy_state(member),
            readiness: match stored.served.readiness {
                Readiness::Ready | Readiness::ReadyAt(_) if !stored.is_status_current() => {
                    Readiness::InProgress
                }
                other => other,
            },
        })
    }

    pub(super) const fn is_healthy(&self) -> bool {
        self.unhealthy.is_none()
    }

    /// Whether it is healthy, or only lacks nodes for a copy that has never run. That copy may be the very cause.
    pub(crate) fn can_be_tried(&self) -> bool {
        self.unhealthy.is_none_or(|it| {
            it.cause == Cause::NoNodes
                && self.is_pending_replacement()
                && self.record.tried_since.is_some()
        })
    }

    /// Whether the version and the replicas that it has been given are available.
    pub(super) fn is_available(&self) -> bool {
        self.is_healthy() && self.readiness == Readiness::Ready && self.update.is_none()
    }

    pub(super) fn is_failed_over(&self) -> bool {
        self.record.failed_over.is_some()
    }

    pub(crate) fn is_evicting(&self) -> bool {
        self.record.evicting.is_some()
    }

    pub(super) fn is_divided(&self) -> bool {
        self.record.replicas.is_some()
    }

    pub(super) const fn has_version(&self) -> bool {
        self.stored.version.is_some()
    }

    /// Why the copy was added; none for an original.
    pub(crate) fn move_reason(&self) -> Option<MoveReason> {
        self.record.replacement.as_ref().map(|it| it.reason)
    }

    pub(crate) fn is_pending_replacement(&self) -> bool {
        self.record.is_pending_replacement()
    }

    pub(crate) fn is_pending_failover_replacement(&self) -> bool {
        self.is_pending_replacement() && self.move_reason() == Some(MoveReason::Failover)
    }

    /// Whether it is a replacement that has never been available, and has a successor.
    pub(crate) fn is_abandoned_replacement(&self) -> bool {
        self.is_pending_replacement() && self.is_failed_over()
    }

    /// Whether it is a replacement for a copy that had volumes.
    pub(crate) fn has_recorded_volumes(&self) -> bool {
        self.record
            .replacement
            .as_ref()
            .is_some_and(|it| it.has_volumes)
    }

    /// A step of a move from this copy, which the write of its binding takes.
    pub(crate) fn new_move_step(
        &self,
        phase: Phase,
        reason: MoveReason,
        to: Option<&str>,
        message: String,
    ) -> Step {
        Step {
            phase,
            reason,
            from: self.name.to_owned(),
            to: to.map(str::to_owned),
            binding: self.binding_name.clone(),
            message,
        }
    }
}

/// The copies that count as one cluster of the placement.
pub(super) struct ScheduledCopy<'a, 'b> {
    /// The cluster that the replacements name.
    pub original: String,
    /// The original first, if it exists, and then the oldest replacement.
    pub copies: Vec<ClusterCopy<'a, 'b>>,
    /// The copy that this plan adds.
    pub added: Option<ClusterPlan<'static>>,
}

impl<'a, 'b> ScheduledCopy<'a, 'b> {
    /// All scheduled copies, without the bindings that are no longer selected.
    pub(super) fn all(context: &PlanContext<'a>, clusters: &'b mut ClusterPlans<'a>) -> Vec<Self> {
        let own = clusters.partition_duplicates().0.into_iter();
        let own = own.filter(|it| it.role.is_selected() || !it.role.is_decided());
        let own = own.filter_map(|it| ClusterCopy::of(context, it));
        let mut own: HashMap<&str, _> = own.map(|it| (it.name, it)).collect();
        let all = scheduled_copies::scheduled_copies(context.observed)
            .into_iter()
            .map(|(original, bindings)| Self {
                original,
                copies: bindings
                    .iter()
                    .filter_map(|it| own.remove(&*it.spec.target_cluster))
                    .collect(),
                added: None,
            });
        all.filter(|scheduled_copy| !scheduled_copy.copies.is_empty())
            .collect()
    }

    pub(super) fn find(&self, cluster: &str) -> Option<&ClusterCopy<'a, 'b>> {
        self.copies.iter().find(|copy| copy.name == cluster)
    }

    /// The binding of a cluster, and then the others, the one that has failed over last first.
    pub(crate) fn lineage(&self, cluster: &str) -> Vec<&'a StoredBinding<'a>> {
        let mut all = Vec::from_iter(self.copies.iter().map(|it| it.stored));
        all.sort_by_cached_key(|it| (it.cluster != cluster, Reverse(it.record.failed_over)));
        all
    }

    /// The condition that reports the scheduled copy's moves.
    pub(super) fn condition(&self) -> MoveCondition {
        let mut copies = self.copies.iter();
        match copies.any(|it| it.move_reason() == Some(MoveReason::Rebalance)) {
            true => MoveCondition::Rebalance,
            false => MoveCondition::Failover,
        }
    }
}
