//! The clusters of a plan, as division sees them.

use std::collections::{BTreeSet, HashSet};

use jiff::Timestamp;
use windlass_api::binding::BindingState;
use windlass_api::division::Shares;
use windlass_api::health::{Cause, unhealthy_state};
use windlass_api::moves::Rebalance;
use windlass_render::replicas::ReplicaConflict;
use windlass_render::{Cluster, ObjectId};
use windlass_scheduler::division::{Quota, Rules};
use windlass_status::ready::Readiness;

use super::counts::{Count, Role, Supply};
use crate::binding_status::replicas::Observed;
use crate::overrides::resolved::{Lists, placement_key};
use crate::planner::cluster::{ClusterPlan, Clusters};
use crate::planner::context::Context;
use crate::planner::picture::Picture;
use crate::planner::stored::Served;

/// A cluster whose binding exists after the plan's writes, and is not being deleted.
pub struct Party<'a> {
    plan: &'a ClusterPlan<'a>,
    /// Its stored shares.
    pub stored: Option<&'a Shares>,
    pub role: Role,
    pub quota: Option<Quota>,
    /// What it serves, if the others may rely on its report.
    served: Option<Served<'a>>,
}

impl<'a> Party<'a> {
    pub fn cluster(&self) -> &'a str {
        &self.plan.name
    }

    pub const fn has_binding(&self) -> bool {
        self.plan.stored.is_some()
    }

    /// Name of its resource snapshot after the plan.
    pub fn snapshot(&self) -> Option<&'a str> {
        Some(&self.plan.given()?.snapshot)
    }

    /// Whether the plan gives it another resource snapshot.
    pub fn changes_version(&self) -> bool {
        self.plan.had().map(|it| &*it.snapshot) != self.snapshot()
    }

    pub fn reports_diff(&self) -> bool {
        self.plan.given().is_some_and(|it| it.apply.reports_diff())
    }

    /// Its stored count of a workload.
    pub fn count(&self, workload: &str) -> Option<Count> {
        let share = self.stored?.workloads.get(workload)?;
        Some(Count {
            all: share.count,
            settled: self.served.unwrap_or(Served::UNKNOWN).replicas(share),
        })
    }

    /// The last report about a workload.
    pub fn observed(&self, workload: &str) -> Option<Observed> {
        self.plan.stored?.observed(workload)
    }

    /// How many of its replicas were available at the last report; none if that is unknown.
    pub fn available(&self, context: &Context<'_>, workload: &str) -> Option<u32> {
        let stored = self
            .plan
            .stored
            .filter(|_| context.is_healthy(self.cluster()));
        stored?.available(context.picture, workload)
    }

    /// What its cluster says about a workload. The report of one that is unhealthy or silent counts only for `earlier`.
    pub fn supply(&self, context: &Context<'_>, workload: &str) -> Supply {
        let (observed, count) = (
            self.observed(workload).unwrap_or_default(),
            self.count(workload),
        );
        let (running, all) = (observed.running, count.map_or(0, |it| it.all));
        let stays = !matches!(self.role, Role::Outgoing { .. });
        let mut supply = Supply {
            earlier: (running.rival == Some(ReplicaConflict::Earlier) && stays)
                .then_some(running.replicas),
            // With failover, that decides when the others take over.
            room: (context.failover().is_none() && self.has_no_nodes(context)).then_some(0),
            ..Supply::default()
        };
        let Some(stored) = self
            .plan
            .stored
            .filter(|_| context.is_healthy(self.cluster()))
        else {
            return supply;
        };
        let is_late = self
            .deadline(context)
            .is_some_and(|at| at <= context.picture.now);
        supply.room = match running.rival {
            Some(ReplicaConflict::Autoscaler) => Some(running.replicas),
            _ => running
                .available
                .filter(|_| observed.is_short() && (observed.is_unschedulable || is_late)),
        };
        if !context.picture.is_unknown(self.cluster()) && self.role != Role::FailedOver {
            let is_ready = stored.served.readiness == Readiness::Ready;
            supply.least = observed.serving().unwrap_or(if is_ready { all } else { 0 });
            supply.most = running.available.filter(|_| running.replicas == all);
        }
        supply
    }

    fn has_no_nodes(&self, context: &Context<'_>) -> bool {
        let unhealthy = context.member(self.cluster()).and_then(unhealthy_state);
        unhealthy.is_some_and(|it| it.cause == Cause::NoNodes)
    }

    /// When the replicas that are not available count as lost. Only a class with `failover` has such a time.
    pub fn deadline(&self, context: &Context<'_>) -> Option<Timestamp> {
        let since = self.plan.stored?.reported.as_ref()?.short_since?;
        since.checked_add(context.failover()?.timeout()).ok()
    }

    /// When its replicas count as available, if that can't be tracked.
    pub fn available_at(&self) -> Option<Timestamp> {
        match self.served?.readiness {
            Readiness::ReadyAt(at) if self.stored.is_some() => Some(at),
            _ => None,
        }
    }

    pub fn has_overrides(&self) -> bool {
        self.plan
            .given()
            .is_some_and(|it| it.overrides != Lists::default())
    }

    /// Whether an override keeps an object off its cluster.
    pub fn leaves_out(&self, picture: &Picture, id: &ObjectId<'_>) -> bool {
        let (key, name, overrides) = (picture.key(), self.cluster(), &picture.overrides);
        let labels = self.plan.pinned_labels().unwrap_or(overrides.labels(name));
        let keys = self
            .plan
            .given()
            .into_iter()
            .flat_map(|it| it.overrides.keys());
        keys.filter_map(|key| overrides.version(key).ok())
            .any(|version| {
                let version = version.as_override();
                version.is_for(placement_key(&key)) && version.deletes(id, Cluster { name, labels })
            })
    }
}

/// The parties of a plan, in the order of its clusters.
pub fn of<'a>(
    context: &Context<'_>,
    clusters: &'a Clusters<'a>,
    rules: Option<&Rules<'_>>,
) -> Vec<Party<'a>> {
    let party = |plan: &'a ClusterPlan<'a>| {
        // A cluster that can't be read has unknown labels, so it keeps its count, too.
        let is_ill =
            context.picture.unreachable.contains(&plan.name) || !context.is_healthy(&plan.name);
        let (role, member) = (role(plan, is_ill), context.member(&plan.name));
        let trusted = plan
            .stored
            .filter(|it| it.record.failed_over.is_none() && !it.reports_diff());
        Party {
            plan,
            stored: plan.record.shares(),
            role,
            quota: member
                .and(rules)
                .and_then(|it| it.quota(context.labels(&plan.name))),
            served: trusted.filter(|_| role == Role::Active).map(|it| it.served),
        }
    };
    let mut parties: Vec<_> = clusters.iter().filter(|it| it.stays()).map(party).collect();
    if let Some(request) = &context.rebalance {
        drain_sources(context, request, &mut parties);
    }
    parties
}

/// A rebalance moves replicas straight to its new copy. Otherwise all clusters would first shrink to make room for one
/// more, and then grow again.
fn drain_sources(context: &Context<'_>, request: &Rebalance, parties: &mut [Party<'_>]) {
    let is_new_copy = |party: &&Party<'_>| {
        party.role == Role::Active
            && party.snapshot().is_some()
            && party.plan.record.replaces.is_some()
    };
    let copies: HashSet<&str> = parties
        .iter()
        .filter(is_new_copy)
        .map(Party::cluster)
        .collect();
    let started = request.moves.iter().filter(|it| copies.contains(&*it.to));
    // A copy that a dependent needs keeps its share.
    let started = started.filter(|it| !context.gates.dependents.contains_key(&it.from));
    let sources: HashSet<&str> = started.map(|route| &*route.from).collect();
    for party in parties {
        let is_ill = party.role == Role::Ill;
        if sources.contains(party.cluster()) && (is_ill || party.role == Role::Active) {
            party.role = Role::Outgoing { is_ill };
        }
    }
}

fn role(plan: &ClusterPlan<'_>, is_ill: bool) -> Role {
    let record = &plan.record;
    // An eviction counts once it is stored, because only then does a PickN placement get its replacement.
    let is_evicting =
        record.evicting.is_some() && plan.stored.is_some_and(|it| it.record.evicting.is_some());
    if plan.state() == BindingState::Unscheduled || record.moves_to.is_some() || is_evicting {
        Role::Outgoing { is_ill }
    } else if record.failed_over.is_some() {
        Role::FailedOver
    } else if is_ill {
        Role::Ill
    } else {
        Role::Active
    }
}

/// The workloads that a snapshot is known to divide, because a binding with that snapshot has a count for them.
pub fn recorded<'a>(parties: &[Party<'a>]) -> BTreeSet<(&'a str, &'a str)> {
    let mut known = BTreeSet::new();
    for party in parties {
        if let Some((had, stored)) = party.plan.had().zip(party.stored) {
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
