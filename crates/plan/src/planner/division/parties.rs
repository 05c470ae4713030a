//! The clusters of a plan, as division sees them.

use std::collections::{BTreeSet, HashSet};

use jiff::Timestamp;
use windlass_api::binding::{BindingState, ObservedWorkload, ReplicaConflict};
use windlass_api::division::Shares;
use windlass_api::health::{Cause, unhealthy_state};
use windlass_api::moves::Rebalance;
use windlass_objects::cluster_rules::ClusterRules;
use windlass_objects::{Cluster, ObjectId};
use windlass_scheduler::division::{Quota, Rules};
use windlass_status::ready::Readiness;

use super::counts::{DivisionRole, ReplicaAvailability, ReplicaCount};
use crate::overrides::resolved::{Lists, placement_key};
use crate::planner::cluster::{ClusterPlan, ClusterPlans};
use crate::planner::context::PlanContext;
use crate::planner::observed_state::ObservedState;
use crate::planner::stored::ServingState;

/// A cluster whose binding exists after the plan's writes, and is not being deleted.
pub(crate) struct DivisionParticipant<'a> {
    plan: &'a ClusterPlan<'a>,
    /// Its stored shares.
    pub stored: Option<&'a Shares>,
    pub role: DivisionRole,
    pub quota: Option<Quota>,
    /// What it serves, if the others may rely on its report.
    served: Option<ServingState<'a>>,
}

impl<'a> DivisionParticipant<'a> {
    pub(super) fn cluster(&self) -> &'a str {
        &self.plan.name
    }

    pub(super) const fn has_binding(&self) -> bool {
        self.plan.stored.is_some()
    }

    /// Name of its resource snapshot after the plan.
    pub(super) fn snapshot(&self) -> Option<&'a str> {
        Some(&self.plan.version_after_plan()?.snapshot)
    }

    /// Whether the plan gives it another resource snapshot.
    pub(crate) fn changes_version(&self) -> bool {
        self.plan.version_before_plan().map(|it| &*it.snapshot) != self.snapshot()
    }

    pub(super) fn reports_diff(&self) -> bool {
        self.plan
            .version_after_plan()
            .is_some_and(|it| it.apply.reports_diff())
    }

    /// Its stored count of a workload.
    pub(crate) fn stored_replica_count(&self, workload: &str) -> Option<ReplicaCount> {
        let share = self.stored?.workloads.get(workload)?;
        Some(ReplicaCount {
            all: share.count,
            settled: self
                .served
                .unwrap_or(ServingState::UNKNOWN)
                .reliable_replicas(share),
        })
    }

    /// The last report about a workload.
    pub(crate) fn reported_replicas(&self, workload: &str) -> Option<&'a ObservedWorkload> {
        self.plan.stored?.reported_replicas(workload)
    }

    /// How many of its replicas were available at the last report; none if that is unknown.
    pub(super) fn available_replicas(
        &self,
        context: &PlanContext<'_>,
        workload: &str,
    ) -> Option<u32> {
        let stored = self
            .plan
            .stored
            .filter(|_| context.is_healthy(self.cluster()));
        stored?.available_replicas(context.observed, workload)
    }

    /// What its cluster says about a workload. The report of one that is unhealthy or silent counts only for `earlier`.
    pub(crate) fn replica_availability(
        &self,
        context: &PlanContext<'_>,
        workload: &str,
    ) -> ReplicaAvailability {
        let none = ObservedWorkload::default();
        let reported = self.reported_replicas(workload).unwrap_or(&none);
        let all = self.stored_replica_count(workload).map_or(0, |it| it.all);
        let is_counted = self.role != DivisionRole::Outgoing { is_ill: true };
        let mut supply = ReplicaAvailability {
            earlier: (reported.conflict == Some(ReplicaConflict::Earlier) && is_counted)
                .then_some(reported.replicas),
            // With failover, that decides when the others take over.
            room: (context.failover_settings().is_none() && self.has_no_nodes(context))
                .then_some(0),
            ..ReplicaAvailability::default()
        };
        let Some(stored) = self
            .plan
            .stored
            .filter(|_| context.is_healthy(self.cluster()))
        else {
            return supply;
        };
        let is_late = self
            .availability_deadline(context)
            .is_some_and(|at| at <= context.observed.now);
        supply.room = match reported.conflict {
            Some(ReplicaConflict::Autoscaler) => Some(reported.replicas),
            _ => reported.available.filter(|_| {
                reported.has_unavailable_replicas() && (reported.unschedulable || is_late)
            }),
        };
        if !context.observed.is_unknown(self.cluster()) && self.role != DivisionRole::FailedOver {
            let is_ready = stored.served.readiness == Readiness::Ready;
            supply.least = reported
                .serving_replicas()
                .unwrap_or(if is_ready { all } else { 0 });
            supply.most = reported.available.filter(|_| reported.replicas == all);
        }
        supply
    }

    fn has_no_nodes(&self, context: &PlanContext<'_>) -> bool {
        let unhealthy = context.member(self.cluster()).and_then(unhealthy_state);
        unhealthy.is_some_and(|it| it.cause == Cause::NoNodes)
    }

    /// When the replicas that are not available count as lost. Only a class with `failover` has such a time.
    pub(crate) fn availability_deadline(&self, context: &PlanContext<'_>) -> Option<Timestamp> {
        let since = self.plan.stored?.reported.as_ref()?.short_since?;
        since.checked_add(context.failover_settings()?.timeout).ok()
    }

    /// When its replicas count as available, if that can't be tracked.
    pub(crate) fn available_at(&self) -> Option<Timestamp> {
        match self.served?.readiness {
            Readiness::ReadyAt(at) if self.stored.is_some() => Some(at),
            _ => None,
        }
    }

    pub(super) fn has_overrides(&self, observed: &ObservedState) -> bool {
        self.plan.version_after_plan().is_some_and(|it| {
            it.overrides != Lists::default()
                || !observed.overrides.cluster_rules(&it.snapshot).is_empty()
        })
    }

    /// Whether an override keeps an object off its cluster.
    pub(crate) fn is_excluded_by_override(
        &self,
        observed: &ObservedState,
        id: &ObjectId<'_>,
    ) -> bool {
        let (key, name, overrides) = (observed.key(), self.cluster(), &observed.overrides);
        let labels = self.plan.pinned_labels().unwrap_or(overrides.labels(name));
        let own = self.snapshot().map(|it| overrides.cluster_rules(it));
        let own = own.unwrap_or_default().iter();
        let own = Vec::from_iter(own.filter_map(ClusterRules::outline));
        let cluster = Cluster { name, labels };
        if own.iter().any(|it| it.as_override().deletes(id, cluster)) {
            return true;
        }
        let keys = self
            .plan
            .version_after_plan()
            .into_iter()
            .flat_map(|it| it.overrides.keys());
        keys.filter_map(|key| overrides.version(key).ok())
            .filter(|version| own.iter().all(|it| it.key() != version.parent()))
            .any(|version| {
                let version = version.as_override();
                version.is_for(placement_key(&key)) && version.deletes(id, cluster)
            })
    }
}

/// The parties of a plan, in the order of its clusters.
pub(crate) fn of<'a>(
    context: &PlanContext<'_>,
    clusters: &'a ClusterPlans<'a>,
    rules: Option<&Rules<'_>>,
) -> Vec<DivisionParticipant<'a>> {
    let party = |plan: &'a ClusterPlan<'a>| {
        // A cluster that can't be read has unknown labels, so it keeps its count, too.
        let is_ill =
            context.observed.unreachable.contains(&plan.name) || !context.is_healthy(&plan.name);
        let (role, member) = (division_role(plan, is_ill), context.member(&plan.name));
        let trusted = plan
            .stored
            .filter(|it| it.record.failed_over.is_none() && !it.reports_diff());
        DivisionParticipant {
            plan,
            stored: plan.record.shares(),
            role,
            quota: member
                .and(rules)
                .and_then(|it| it.quota(context.labels(&plan.name))),
            served: trusted
                .filter(|_| role == DivisionRole::Active)
                .map(|it| it.served),
        }
    };
    let mut parties: Vec<_> = clusters
        .iter()
        .filter(|it| it.has_binding_after_plan())
        .map(party)
        .collect();
    if let Some(request) = &context.rebalance {
        drain_rebalance_sources(context, request, &mut parties);
    }
    parties
}

/// A rebalance moves replicas straight to its new copy. Otherwise all clusters would first shrink to make room for one
/// more, and then grow again.
fn drain_rebalance_sources(
    context: &PlanContext<'_>,
    request: &Rebalance,
    parties: &mut [DivisionParticipant<'_>],
) {
    let is_new_copy = |party: &&DivisionParticipant<'_>| {
        party.role == DivisionRole::Active
            && party.snapshot().is_some()
            && party.plan.record.replaces.is_some()
    };
    let copies: HashSet<&str> = parties
        .iter()
        .filter(is_new_copy)
        .map(DivisionParticipant::cluster)
        .collect();
    let started = request.moves.iter().filter(|it| copies.contains(&*it.to));
    // A copy that a dependent needs keeps its share.
    let started = started.filter(|it| !context.observed.dependents.contains_key(&it.from));
    let sources: HashSet<&str> = started.map(|route| &*route.from).collect();
    for party in parties {
        let is_ill = party.role == DivisionRole::Ill;
        if sources.contains(party.cluster()) && (is_ill || party.role == DivisionRole::Active) {
            party.role = DivisionRole::Outgoing { is_ill };
        }
    }
}

fn division_role(plan: &ClusterPlan<'_>, is_ill: bool) -> DivisionRole {
    let record = &plan.record;
    // An eviction counts once it is stored, because only then does a PickN placement get its replacement.
    let is_evicting =
        record.evicting.is_some() && plan.stored.is_some_and(|it| it.record.evicting.is_some());
    let is_evicted = is_evicting || record.evicted.is_some();
    let pause = match record.moves_to {
        Some(_) => plan.pause_against_removal(),
        None => plan.pause(),
    };
    if pause.is_some() && !is_evicted && record.failed_over.is_none() {
        DivisionRole::Paused
    } else if plan.state() == BindingState::Unscheduled || record.moves_to.is_some() || is_evicting
    {
        DivisionRole::Outgoing { is_ill }
    } else if record.failed_over.is_some() {
        DivisionRole::FailedOver
    } else if is_ill {
        DivisionRole::Ill
    } else {
        DivisionRole::Active
    }
}

/// The workloads that a snapshot is known to divide, because a binding with that snapshot has a count for them.
pub(crate) fn recorded_divided_workloads<'a>(
    parties: &[DivisionParticipant<'a>],
) -> BTreeSet<(&'a str, &'a str)> {
    let mut known = BTreeSet::new();
    for party in parties {
        if let Some((had, stored)) = party.plan.version_before_plan().zip(party.stored) {
            known.extend(
                stored
                    .workloads
                    .keys()
                    .map(|key| (&*had.snapshot, key.as_str())),
            );
        }
    }
    known
}
