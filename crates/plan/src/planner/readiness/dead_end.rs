//! The condition ChangeRequired: the placement can't become ready until a user changes something.
//!
//! Such a placement is not Stalled, because a GitOps tool would fail a sync whose next step brings what is missing.
//!
//! | the placement waits for | is a dead end |
//! |---|---|
//! | clusters that the fleet doesn't have | yes; see [`crate::planner::shortage`] |
//! | a class, or an automatic run that can't start | yes |
//! | a cluster whose labels no longer match | yes |
//! | objects on the hub | yes, unless an Addon renders them |
//! | room in a `maxUnavailable` of 0 | yes |
//! | a cluster for which the latest version can't be built | yes, unless an Addon may still render its variant |
//! | a cluster that finds an object of the latest version invalid | yes |
//! | a takeover that would overwrite a value | yes, unless `IfNoDiff` asks to wait for that |
//! | a dependency that doesn't exist | no: it may have a pipeline of its own |
//! | anything, while a change has no version yet | no: that may be the fix |

use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::cause::Cause;
use windlass_api::class::GateReason;
use windlass_api::conditions::{ManifestReason, Status};
use windlass_api::decisions::Pause;
use windlass_api::placement::{FailedResourcePlacement, PlacementStatus};
use windlass_api::registry::condition_types::CHANGE_REQUIRED;
use windlass_api::registry::reasons;
use windlass_api::scoped::Binding;
use windlass_objects::cluster_rules::ClusterRules;
use windlass_objects::{Cluster, is_cluster_scoped};
use windlass_status::freshness::lag;

use super::{addon_of, cluster_shortage};
use crate::binding_status::refused::is_refused;
use crate::planner::observed_state::ObservedState;
use crate::planner::output::PlacementPlan;
use crate::planner::summary::{outdated_clusters, summarize_selected_clusters};
use crate::removal::selected;

pub(super) fn is_reached(
    observed: &ObservedState,
    plan: &PlacementPlan,
    readiness: &Readiness,
) -> bool {
    let is_changing = observed.unselected.is_some()
        || observed.snapshot_waits
        || observed.overrides.has_pending_snapshot();
    if readiness.state != State::Reconciling || is_changing {
        return false;
    }
    if readiness.is_blocked() {
        let is_refusal = |it: &Binding| match Cause::parse(&readiness.reason) {
            Some(Cause::OverrideFailed | Cause::SyncFailed) => {
                is_refused(it) && !awaits_variant(observed, it)
            }
            Some(Cause::ApplyFailed) => {
                failed_objects(it).any(is_invalid) || would_overwrite(observed, it)
            }
            _ => false,
        };
        return is_on_latest_version(observed, plan, &is_refusal)
            || only_mismatched_clusters_remain(observed, plan);
    }
    match (GateReason::parse(&readiness.reason), &*readiness.reason) {
        (Some(GateReason::ClassNotFound), _) => true,
        (Some(GateReason::RunNotStarted), _) => observed.gate_write_error.is_none(),
        (Some(GateReason::ClusterPaused), _) => {
            let mut pauses = plan.report.held.by_cluster_pause.values();
            pauses.any(Pause::is_for_labels)
        }
        (_, reasons::NO_RESOURCE_SELECTED) => addon_of(&observed.placement).is_none(),
        (_, reasons::PROGRESSING) => plan.report.turn.as_ref().is_some_and(|it| it.is_endless),
        _ => cluster_shortage(&plan.report, readiness).is_some_and(|it| it.needs_change),
    }
}

/// Whether all clusters have the version, except those whose labels no longer match. If one of those is blocked, the
/// reason of `Ready` names its failure instead of its pause.
fn only_mismatched_clusters_remain(observed: &ObservedState, plan: &PlacementPlan) -> bool {
    let pauses = plan.report.held.by_cluster_pause.values();
    let mismatched = pauses.filter(|it| it.is_for_labels()).count();
    mismatched > 0 && {
        let outdated = outdated_clusters(observed, &plan.latest, &plan.bindings.held);
        let counts = summarize_selected_clusters(observed, &plan.latest, &outdated).counts();
        counts.updated + mismatched == counts.total
    }
}

fn awaits_variant(observed: &ObservedState, binding: &Binding) -> bool {
    let (overrides, name) = (&observed.overrides, binding.spec.target_cluster.as_str());
    let labels = overrides.labels(name);
    let rules = overrides.cluster_rules(&binding.spec.resource_snapshot_name);
    rules.iter().any(|it| match it {
        ClusterRules::Variants(table) => table.awaits_variant(Cluster { name, labels }),
        ClusterRules::Override(_) => false,
    })
}

/// Whether a cluster that answers has reported such a refusal of the latest version.
fn is_on_latest_version(
    observed: &ObservedState,
    plan: &PlacementPlan,
    is_refusal: &dyn Fn(&Binding) -> bool,
) -> bool {
    let mut refusing = selected(&observed.bindings)
        .filter(|it| lag(it) == 0 && is_refusal(it))
        .map(|it| it.spec.target_cluster.as_str())
        .peekable();
    refusing.peek().is_some() && {
        let outdated = outdated_clusters(observed, &plan.latest, &plan.bindings.held);
        refusing.any(|it| !outdated.contains(it) && !observed.is_unknown(it))
    }
}

fn failed_objects(binding: &Binding) -> impl Iterator<Item = &FailedResourcePlacement> {
    let status = binding.status.iter();
    status.flat_map(|it| it.failed_placements.iter().flatten())
}

/// Whether an object is not taken over because of its values, and nobody has set `whenToTakeOver`.
fn would_overwrite(observed: &ObservedState, binding: &Binding) -> bool {
    let strategy = observed.placement.spec.strategy.as_ref();
    let apply = strategy.and_then(|it| it.apply_strategy.as_ref());
    let differs = |object: &FailedResourcePlacement| {
        let status = binding.status.iter();
        let mut diffed = status.flat_map(|it| it.diffed_placements.iter().flatten());
        object.condition.reason == ManifestReason::FailedToTakeOver.as_str()
            && diffed.any(|it| it.identifier == object.identifier)
    };
    apply.is_none_or(|it| it.when_to_take_over.is_none()) && failed_objects(binding).any(differs)
}

/// Whether another attempt gets the same answer. Agents pass on only the text of the API server's answer.
fn is_invalid(object: &FailedResourcePlacement) -> bool {
    let (id, why) = (&object.identifier, &object.condition.message);
    match ManifestReason::parse(&object.condition.reason) {
        Some(ManifestReason::Duplicated | ManifestReason::FoundGenerateName) => true,
        Some(ManifestReason::ManifestApplyFailed) => {
            // Another app may bring a newer CRD, or give up a port or an address. A claim can grow once it is bound.
            let group = id.group.as_deref().unwrap_or_default();
            let may_pass = is_cluster_scoped(group, &id.kind).is_none()
                || why.contains("already allocated")
                || why.contains("failed to allocate")
                || id.kind == "PersistentVolumeClaim" && why.contains("for bound claims");
            !may_pass && (why.contains(" is invalid: ") || why.contains("field not declared"))
        }
        _ => false,
    }
}

/// Sets the condition for a dead end with this readiness, or removes it.
pub(super) fn report(
    observed: &ObservedState,
    dead_end: Option<&Readiness>,
    status: &mut PlacementStatus,
) {
    let mut list = observed.conditions(status);
    let message = "Waiting doesn't help; the condition Ready names the cause";
    match dead_end {
        Some(it) => list.put(CHANGE_REQUIRED, Status::True, &it.reason, message),
        None => list.remove(CHANGE_REQUIRED),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_mistake_in_a_built_in_object_is_rejected_for_good() {
        let failed = "ManifestApplyFailed";
        for (kind, reason, message, expected) in [
            (
                "Service",
                failed,
                r#"Service "a" is invalid: spec.ports: Required value"#,
                true,
            ),
            (
                "Service",
                failed,
                r#"Service "a" is invalid: spec.clusterIP: field is immutable"#,
                true,
            ),
            (
                "Service",
                failed,
                ".spek: field not declared in schema",
                true,
            ),
            (
                "Service",
                failed,
                r#"Service "allocate" is invalid: spec.ports: Required value"#,
                true,
            ),
            (
                "PersistentVolumeClaim",
                failed,
                "It is invalid: spec is immutable except requests for bound claims",
                false,
            ),
            ("Site", "Duplicated", "Site a is also in envelope b", true),
            (
                "Service",
                failed,
                r#"Service "a" is invalid: nodePort: provided port is already allocated"#,
                false,
            ),
            (
                "Site",
                failed,
                r#"Site "a" is invalid: spec.mode: Unsupported value"#,
                false,
            ),
            ("Service", failed, r#"namespaces "shop" not found"#, false),
            (
                "Service",
                failed,
                r#"services "a" is forbidden: exceeded quota"#,
                false,
            ),
            (
                "Service",
                failed,
                "failed calling webhook: connection refused",
                false,
            ),
            (
                "Site",
                "DecodingErred",
                "the cluster has no kind Site",
                false,
            ),
            (
                "Service",
                "FailedToTakeOver",
                "another placement also places it",
                false,
            ),
        ] {
            let group = (kind == "Site").then_some("example.com");
            let object = json!({"group": group, "version": "v1", "kind": kind, "name": "a", "condition": {"type": "Applied",
                "status": "False", "reason": reason, "message": message, "lastTransitionTime": "2026-01-01T00:00:00Z"}});
            let object = serde_json::from_value(object).unwrap();
            assert_eq!(is_invalid(&object), expected, "{message}");
        }
    }
}
