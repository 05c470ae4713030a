//! The condition of a placement that names the clusters whose agents ignore the health rules of its class.

use windlass_api::class::class_of;
use windlass_api::conditions::Status;
use windlass_api::placement::PlacementStatus;
use windlass_api::scoped::Scope;
use windlass_api::text;
use windlass_status::conditions::{NewCondition, remove, set};
use windlass_status::health_rules::{AGENT_CANNOT_EVALUATE, APPLIED, condition};

use super::observed_state::ObservedState;

/// Maximum number of clusters that the message names.
const NAMED: usize = 3;

/// Sets or removes the condition. It blocks nothing.
pub(super) fn report_ignored_health_rules(observed: &ObservedState, status: &mut PlacementStatus) {
    let list = status.conditions.get_or_insert_default();
    let class = class_of(&*observed.placement);
    let bindings = class.iter().flat_map(|_| &observed.bindings);
    let ignoring = bindings.filter(|binding| {
        condition(binding, APPLIED).is_some_and(|it| it.reason == AGENT_CANNOT_EVALUATE)
    });
    let mut clusters: Vec<&str> = ignoring.map(|it| it.spec.target_cluster.as_str()).collect();
    clusters.sort_unstable();
    clusters.dedup();
    let Some(class) = class.filter(|_| !clusters.is_empty()) else {
        remove(list, APPLIED);
        return;
    };
    let new = NewCondition {
        type_: APPLIED,
        status: Status::False,
        reason: AGENT_CANNOT_EVALUATE,
        message: format!(
            "The health rules of PlacementClass {class} don't apply on {}, because KubeFleet's agent can't evaluate \
             them; to use them there, switch to the Windlass agent, or run windlass migrate CLUSTER --to push \
             --member-context CONTEXT",
            text::some_of(clusters, NAMED)
        ),
        observed_generation: observed.placement.metadata.generation,
    };
    // The next roll-up sorts the conditions, and another order would cause a write.
    if set(list, new, observed.now) {
        windlass_aggregator::order(Scope::of(&*observed.placement), list);
    }
}
