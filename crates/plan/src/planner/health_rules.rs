//! The condition of a placement that names the clusters whose agents ignore the health rules of its class.

use windlass_api::class::class_of;
use windlass_api::conditions::Status;
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::text;
use windlass_status::health_rules::condition;

use super::observed_state::ObservedState;

/// Maximum number of clusters that the message names.
const NAMED: usize = 3;

/// Sets or removes the condition. It blocks nothing.
pub(super) fn report_ignored_health_rules(observed: &ObservedState, status: &mut PlacementStatus) {
    let mut list = observed.conditions(status);
    let class = class_of(&*observed.placement);
    let bindings = class.iter().flat_map(|_| &observed.bindings);
    let ignoring = bindings.filter(|binding| {
        condition(binding, condition_types::HEALTH_RULES_APPLIED)
            .is_some_and(|it| it.reason == reasons::AGENT_CANNOT_EVALUATE_RULES)
    });
    let mut clusters: Vec<&str> = ignoring.map(|it| it.spec.target_cluster.as_str()).collect();
    clusters.sort_unstable();
    clusters.dedup();
    let Some(class) = class.filter(|_| !clusters.is_empty()) else {
        return list.remove(condition_types::HEALTH_RULES_APPLIED);
    };
    let message = format!(
        "The health rules of PlacementClass {class} don't apply on {}, because KubeFleet's agent can't evaluate \
         them; to use them there, switch to the Windlass agent, or run windlass migrate CLUSTER --to push \
         --member-context CONTEXT",
        text::some_of(clusters, NAMED)
    );
    list.put(
        condition_types::HEALTH_RULES_APPLIED,
        Status::False,
        reasons::AGENT_CANNOT_EVALUATE_RULES,
        &message,
    );
}
