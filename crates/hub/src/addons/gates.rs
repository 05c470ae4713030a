//! The class and the dependencies of an Addon. Its placement enforces them, so it must have them before it sees a new
//! render.

use std::collections::BTreeSet;

use kube::ResourceExt;
use windlass_addons::placed::{Message, Outcome, Placed, Why};
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::addon::Addon;
use windlass_api::class::{GateCondition, GateReason, class_of, dependencies_of};
use windlass_api::conditions::Status;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::moves::MoveCondition;
use windlass_api::placement::RolloutStrategyType;
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;
use windlass_api::registry::keys::{CLASS, DEPENDS_ON};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::Placement;

use windlass_status::conditions::{find, status};
use windlass_status::defaults::rollout_type;

use super::wording::PlacementSubject;
use crate::caches::addons::{COPIED, addon_placement_name};

/// Messages tell people to put these on the placement, so they stay there if the Addon lacks them.
const ADVISED: [&str; 3] = [
    keys::SKIP_DELETE_HOOKS,
    keys::ALLOW_RECREATE,
    keys::RESTART_ON_CONFIG_CHANGE,
];

/// Gives a placement the annotations of its Addon, and removes those that the Addon lacks.
pub fn copy_gate_annotations(addon: &Addon, placement: &mut Placement) {
    for key in COPIED {
        match addon.annotations().get(key) {
            Some(value) => placement.annotations_mut().insert(key.into(), value.into()),
            None if ADVISED.contains(&key) => None,
            None => placement.annotations_mut().remove(key),
        };
    }
}

/// The inline placement of an Addon with the Addon's gates; none if it has them already.
pub(super) fn placement_with_updated_gates(addon: &Addon, live: &Placement) -> Option<Placement> {
    let strategy = &addon.spec.placement.inline.as_ref()?.strategy;
    // One change can bring a class, strategy External and new values. A rolling update must not get those values.
    let becomes_external = class_of(addon).is_some()
        && rollout_type(strategy.as_ref()) == RolloutStrategyType::External
        && rollout_type(live.spec.strategy.as_ref()) != RolloutStrategyType::External;
    let differs = |key: &str| {
        let wanted = addon.annotations().get(key);
        wanted != live.annotations().get(key) && (wanted.is_some() || !ADVISED.contains(&key))
    };
    if !becomes_external && !COPIED.into_iter().any(differs) {
        return None;
    }
    let mut changed = live.clone();
    copy_gate_annotations(addon, &mut changed);
    if becomes_external {
        changed.spec.strategy.clone_from(strategy);
    }
    Some(changed)
}

/// Why an Addon with `spec.placement.ref` must not render: the user's placement would not enforce its gates.
pub(super) fn check_gates_enforced(
    addon: &Addon,
    referenced: Option<&Placement>,
) -> Option<Outcome> {
    let class = class_of(addon).filter(|class| referenced.and_then(class_of) != Some(class));
    let wanted: BTreeSet<&str> = dependencies_of(addon).collect();
    let has: BTreeSet<&str> = referenced.into_iter().flat_map(dependencies_of).collect();
    let mut missing = Vec::from_iter(class.map(|class| format!("{CLASS}={class}")));
    if !wanted.is_empty() && wanted != has {
        missing.push(format!("{DEPENDS_ON}={}", Vec::from_iter(wanted).join(",")));
    }
    if missing.is_empty() {
        return None;
    }
    let (name, missing) = (addon_placement_name(addon), missing.join(" and "));
    let missing = windlass_api::text::cut_chars(&missing, 1024);
    Some(match referenced {
        None => Outcome::Waits(Why::new(
            reasons::PLACEMENT_NOT_FOUND,
            format!(
                "ClusterResourcePlacement {name} does not exist; create it, and annotate it with {missing}"
            ),
        )),
        Some(_) => Outcome::Refused(Why::new(
            reasons::PLACEMENT_GATES_DIFFER,
            format!(
                "ClusterResourcePlacement {name} does not have the Addon's class and dependencies, so the hub \
                 renders nothing new; annotate the placement with {missing} {LASTING_HINT}, \
                 or remove that from the Addon"
            ),
        )),
    })
}

/// The gate that holds back the snapshot with this index, with the placement's reason and message.
pub(super) fn blocking_gate_state(placement: &Placement, index: u64) -> Option<Placed> {
    let status = placement.status.as_ref()?;
    let conditions = status.conditions.as_deref()?;
    let readiness = match find(conditions, State::Ready.as_str()) {
        Some(_) => Readiness::reported(placement)?,
        None => first_closed_gate(placement, conditions)?,
    };
    let reason = GateReason::parse(&readiness.reason)?;
    // A snapshot is written before the status. The failure of an earlier render must not stall this one.
    let is_earlier = status
        .failed_resource_index
        .is_some_and(|failed| failed != index);
    if reason == GateReason::VersionNotRolledOut && is_earlier {
        return None;
    }
    let message = PlacementSubject::of(placement).quote(&readiness.message);
    let why = Why::new(reason.as_str(), message);
    Some(match readiness.state {
        State::Stalled => Placed::Refused(why),
        _ => Placed::Waits(why),
    })
}

/// The state of a render that is available on all clusters. Its checks may still measure, or have failed. A gate that
/// would block the next render appears in the message.
pub(super) fn available_render_state(
    placement: &Placement,
    index: u64,
    mut message: Message,
) -> Placed {
    let unverified = [GateReason::RunInProgress, GateReason::VersionNotRolledOut];
    let blocker = blocking_gate_state(placement, index).filter(|placed| match placed {
        Placed::Waits(why) | Placed::Refused(why) => {
            unverified.iter().any(|it| it.as_str() == why.reason)
        }
        _ => false,
    });
    blocker.unwrap_or_else(|| {
        if let Some(closed) = first_closed_gate(placement, placement.conditions()) {
            message.append(&closed.message);
        }
        Placed::Available(message)
    })
}

/// Whether a condition matters even if the render is available.
fn is_relevant_when_available(condition: &windlass_api::Condition) -> bool {
    match condition.type_.as_str() {
        condition_types::PAUSED | condition_types::GATES_SKIPPED => {
            status(condition) == Status::True
        }
        condition_types::CRDS_KEPT
        | condition_types::VALUES_KEPT
        | condition_types::PODS_OUTDATED
        | condition_types::LABELS_MISMATCHED => true,
        other => {
            let is_ours = MoveCondition::parse(other).is_some()
                || [REPLICAS_DIVIDED, GateCondition::ClassApplied.as_str()].contains(&other);
            is_ours && status(condition) == Status::False
        }
    }
}

/// Adds to the message why the placement can't move, divide replicas or use its class, what users have decided, and
/// which CRDs, values and outdated Pods the clusters keep.
pub(super) fn append_obstacle_messages(placement: &Placement, mut placed: Placed) -> Placed {
    let message = match &mut placed {
        Placed::Available(message) | Placed::Progressing(message) | Placed::Failing(message) => {
            message
        }
        Placed::Waits(why) | Placed::Refused(why) => &mut why.message,
        _ => return placed,
    };
    let conditions = placement.conditions().iter();
    for obstacle in conditions.filter(|it| is_relevant_when_available(it)) {
        if !message.full.contains(&obstacle.message) {
            message.append(&obstacle.message);
        }
    }
    placed
}

/// A status in KubeFleet's form has no condition Ready, but it has those of the gates.
fn first_closed_gate(placement: &Placement, all: &[windlass_api::Condition]) -> Option<Readiness> {
    let closed = all.iter().find(|condition| {
        GateCondition::parse(&condition.type_).is_some_and(|it| it != GateCondition::ClassApplied)
            && status(condition) == Status::False
            && condition.observed_generation >= placement.metadata.generation
    })?;
    Some(Readiness::new(
        State::Reconciling,
        &closed.reason,
        &closed.message,
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::registry::keys::LEDGER;

    use super::*;

    #[test]
    fn the_message_says_why_the_placement_cannot_move_or_divide() {
        let rows = [
            ("Failover", "False", "Available. Why"),
            ("Rebalance", "False", "Available. Why"),
            ("ReplicasDivided", "False", "Available. Why"),
            ("PodsOutdated", "True", "Available. Why"),
            ("Failover", "True", "Available."),
            ("Ready", "False", "Available."),
        ];
        for (type_, status, expected) in rows {
            let condition = json!({"type": type_, "status": status, "reason": "R", "message": "Why",
                "lastTransitionTime": "2027-01-01T00:00:00Z"});
            let mut placement = Placement::new("p", Default::default());
            placement.status = serde_json::from_value(json!({"conditions": [condition]})).unwrap();
            let placed =
                append_obstacle_messages(&placement, Placed::Available("Available.".into()));
            assert!(
                matches!(placed, Placed::Available(message) if message.full == expected),
                "{type_}"
            );
        }
    }

    fn addon(annotations: &Value, placement: &Value) -> Addon {
        let spec = json!({"chart": {"repository": "r", "name": "c"}, "namespace": "n", "placement": placement});
        let addon = json!({"metadata": {"name": "a", "annotations": annotations}, "spec": spec});
        serde_json::from_value(addon).unwrap()
    }

    fn placement(annotations: &Value) -> Placement {
        let metadata = json!({"name": "p", "generation": 2, "annotations": annotations});
        serde_json::from_value(json!({"metadata": metadata, "spec": {"resourceSelectors": []}}))
            .unwrap()
    }

    #[test]
    fn inline_placement_follows_the_annotations_of_its_addon() {
        let both = json!({CLASS: "a", DEPENDS_ON: "x"});
        // Columns: the Addon's annotations, the placement's, and the placement's after a write.
        for (of_addon, before, after) in [
            (json!({}), json!({"other": "o"}), None),
            (json!({"other": "o"}), json!({}), None),
            (both.clone(), both.clone(), None),
            (both.clone(), json!({}), Some(both.clone())),
            (both.clone(), json!({CLASS: "b"}), Some(both.clone())),
            (json!({CLASS: "a"}), both, Some(json!({CLASS: "a"}))),
            (
                json!({}),
                json!({CLASS: "a", LEDGER: "r"}),
                Some(json!({LEDGER: "r"})),
            ),
            (
                json!({CLASS: "b", LEDGER: "forged"}),
                json!({CLASS: "a", LEDGER: "r"}),
                Some(json!({CLASS: "b", LEDGER: "r"})),
            ),
        ] {
            let written = placement_with_updated_gates(
                &addon(&of_addon, &json!({"inline": {}})),
                &placement(&before),
            );
            assert_eq!(
                written.map(|it| json!(it.annotations())),
                after,
                "{of_addon} {before}"
            );
        }
    }

    #[test]
    fn strategy_external_is_written_with_the_class() {
        let (class, external) = (
            json!({CLASS: "a"}),
            json!({"inline": {"strategy": {"type": "External"}}}),
        );
        let written =
            placement_with_updated_gates(&addon(&class, &external), &placement(&class)).unwrap();
        assert_eq!(json!(written.spec.strategy), json!({"type": "External"}));
        assert!(placement_with_updated_gates(&addon(&class, &external), &written).is_none());
        assert!(
            placement_with_updated_gates(&addon(&json!({}), &external), &placement(&json!({})))
                .is_none()
        );
    }

    #[test]
    fn referenced_placement_needs_the_gates_of_its_addon() {
        let differs = "PlacementGatesDiffer";
        for (of_addon, of_placement, expected) in [
            (json!({}), None, ""),
            (json!({CLASS: " "}), None, ""),
            (json!({}), Some(json!({CLASS: "a", DEPENDS_ON: "x"})), ""),
            (
                json!({CLASS: "a"}),
                Some(json!({CLASS: "a", DEPENDS_ON: "x"})),
                "",
            ),
            (
                json!({DEPENDS_ON: "x,y"}),
                Some(json!({DEPENDS_ON: "y, x"})),
                "",
            ),
            (json!({CLASS: "a"}), None, "PlacementNotFound"),
            (json!({CLASS: "a"}), Some(json!({})), differs),
            (json!({CLASS: "a"}), Some(json!({CLASS: "b"})), differs),
            (
                json!({DEPENDS_ON: "x,y"}),
                Some(json!({DEPENDS_ON: "x"})),
                differs,
            ),
        ] {
            let addon = addon(&of_addon, &json!({"ref": {"name": "p"}}));
            let reason =
                match check_gates_enforced(&addon, of_placement.as_ref().map(placement).as_ref()) {
                    Some(Outcome::Waits(why) | Outcome::Refused(why)) => why.reason,
                    _ => "",
                };
            assert_eq!(reason, expected, "{of_addon} {of_placement:?}");
        }
    }

    #[test]
    fn available_render_is_not_ready_until_its_checks_have_passed() {
        let why = |reason| Why::new(reason, quoted("m"));
        // Columns: the conditions that are False, their reason, and the result.
        for (types, reason, expected) in [
            (
                "Ready",
                "RunInProgress",
                Placed::Waits(why("RunInProgress")),
            ),
            (
                "Ready Stalled AutoRun",
                "VersionNotRolledOut",
                Placed::Refused(why("VersionNotRolledOut")),
            ),
            (
                "ClassReady",
                "ClassNotFound",
                Placed::Available("up. m".into()),
            ),
            ("Other", "Other", Placed::Available("up".into())),
        ] {
            let placement = with_false(types, reason, "m");
            assert_eq!(available_render_state(&placement, 3, "up".into()), expected);
        }
    }

    fn quoted(text: &str) -> Message {
        PlacementSubject::of(&placement(&json!({}))).quote(text)
    }

    /// A placement whose conditions of these types are False. Only Stalled is True.
    fn with_false(types: &str, reason: &str, message: &str) -> Placement {
        let condition = |type_: &str| {
            let status = if type_ == "Stalled" { "True" } else { "False" };
            json!({"type": type_, "status": status, "reason": reason, "message": message,
                "observedGeneration": 2, "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        let mut placement = placement(&json!({}));
        let conditions: Vec<Value> = types.split(' ').map(condition).collect();
        placement.status = serde_json::from_value(json!({"conditions": conditions})).unwrap();
        placement
    }

    #[test]
    fn only_the_failure_of_its_own_render_stalls_an_addon() {
        let mut placement = with_false(
            "Ready Stalled AutoRun VersionNotRolledOut",
            "VersionNotRolledOut",
            "m",
        );
        placement.status.as_mut().unwrap().failed_resource_index = Some(2);
        assert!(matches!(
            blocking_gate_state(&placement, 2),
            Some(Placed::Refused(_))
        ));
        assert_eq!(blocking_gate_state(&placement, 3), None);
    }

    #[test]
    fn addon_reports_the_gate_that_holds_its_render_back() {
        // Columns: the conditions that are False, their reason and message, and the result for index 3.
        for (types, reason, message, expected) in [
            ("Ready", "WindowClosed", "m", "waits"),
            ("Ready", "DependencyNotReady", "m", "waits"),
            ("Ready Stalled", "ClassInvalid", "m", "stalled"),
            (
                "Ready Stalled AutoRun",
                "VersionNotRolledOut",
                "m",
                "stalled",
            ),
            ("Ready", "Progressing", "m", ""),
            ("WindowOpen", "WindowClosed", "m", "waits"),
        ] {
            let placement = with_false(types, reason, message);
            let why = Why::new(reason, quoted(message));
            let expected = match expected {
                "waits" => Some(Placed::Waits(why)),
                "stalled" => Some(Placed::Refused(why)),
                _ => None,
            };
            assert_eq!(
                blocking_gate_state(&placement, 3),
                expected,
                "{types} {message}"
            );
        }
    }
}
