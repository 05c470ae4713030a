//! Changes the health of clusters in a simulation, as the hub's member actor would.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_aggregator::reachable::unreachable;
use windlass_api::Condition;
use windlass_api::conditions::Status;
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types::FAILOVER_ALLOWED;
use windlass_api::registry::{condition_types, reasons};
use windlass_hub::members::status::{condition_setter, conditions_of, member_agent_status_mut};
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::scheduling::ineligible;
use windlass_status::conditions::{find, is_true};

/// Makes these clusters unhealthy from `now`. Those that already are keep their time and their reason.
pub(super) fn mark_unhealthy(
    fleet: &mut [Arc<MemberCluster>],
    names: &BTreeSet<String>,
    now: Timestamp,
) {
    for cluster in fleet.iter_mut().filter(|it| names.contains(&it.name_any())) {
        let status = Arc::make_mut(cluster).status.get_or_insert_default();
        let agent =
            member_agent_status_mut(status).map(|agent| agent.conditions.get_or_insert_default());
        let put = |list: &mut Vec<Condition>| {
            condition_setter(list, None, now)(
                condition_types::HEALTHY,
                Status::False,
                reasons::ASSUMED,
                "",
            );
        };
        agent.into_iter().for_each(put);
        let own = status.conditions.get_or_insert_default();
        if find(own, condition_types::HEALTHY).is_none_or(|it| it.status != "False") {
            put(own);
        }
    }
}

/// Lets no unhealthy cluster answer. The last report of a silent agent says that its cluster is healthy.
pub(super) fn mark_unhealthy_unreachable(observed: &mut ObservedState) {
    let unhealthy = unreachable(&observed.clusters).into_keys();
    observed.unreachable.extend(unhealthy.map(str::to_owned));
}

/// Allows failovers from these clusters, without a wait for their turn. Returns whether that changes anything.
pub(super) fn allow_failovers(observed: &mut ObservedState, names: &BTreeSet<String>) -> bool {
    let mut has_changed = false;
    for cluster in observed.clusters.iter_mut().filter(|_| !names.is_empty()) {
        if names.contains(&cluster.name_any()) && !is_true(conditions_of(cluster), FAILOVER_ALLOWED)
        {
            let status = Arc::make_mut(cluster).status.get_or_insert_default();
            let list = status.conditions.get_or_insert_default();
            condition_setter(list, None, observed.now)(
                FAILOVER_ALLOWED,
                Status::True,
                reasons::ASSUMED,
                "",
            );
            has_changed = true;
        }
    }
    has_changed
}

/// Lets time pass. The clusters that can get placements now keep sending heartbeats.
pub(super) fn advance_time_to(observed: &mut ObservedState, at: Timestamp) {
    let silent = ineligible(observed);
    let names = observed.clusters.iter().map(|cluster| cluster.name_any());
    let alive = names.filter(|name| !silent.contains(name) && !observed.unreachable.contains(name));
    observed.heartbeats.extend(alive.map(|name| (name, at)));
    observed.now = at;
}
