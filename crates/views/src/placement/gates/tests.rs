//! Tests of the gates in the text and JSON output of placements.

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::registry::keys::{CLASS, DEPENDS_ON};
use windlass_api::scoped::Placement;

use crate::placement::progress::progress;
use crate::placement::{list_row, of_clusters, view};
use crate::testing::placements::{condition, placement};

/// A placement whose clusters all have index 0.
fn gated(more: &[Value]) -> Placement {
    let mut conditions = vec![
        condition("ClusterResourcePlacementScheduled", "True", "Scheduled", ""),
        condition("ClusterResourcePlacementAvailable", "True", "Available", ""),
    ];
    conditions.extend_from_slice(more);
    let mut placement = placement(
        "web",
        &json!({ "observedResourceIndex": "0", "conditions": conditions }),
    );
    let annotations = [(CLASS, "production"), (DEPENDS_ON, "db, team/cache")];
    placement
        .annotations_mut()
        .extend(annotations.map(|(key, value)| (key.into(), value.into())));
    placement
}

/// The status of the placement, its row in a list, and its line in a watch.
fn texts(placement: &Placement) -> [String; 3] {
    let now = "2026-01-01T00:05:00Z".parse().unwrap();
    [
        of_clusters(placement, now, None, None, &Default::default()),
        list_row(placement, now).join(" "),
        progress(placement),
    ]
}

#[test]
fn each_closed_gate_is_reported_once() {
    for (type_, reason) in [
        ("ClassReady", "ClassNotFound"),
        ("AutoRun", "VersionNotRolledOut"),
        ("WindowOpen", "WindowClosed"),
        ("DependenciesReady", "DependencyNotReady"),
    ] {
        let gate = condition(type_, "False", reason, "the cause");
        let ready = condition("Ready", "False", reason, "0 of 2 updated. the cause.");
        for placement in [gated(&[gate.clone(), ready]), gated(&[gate])] {
            let texts = texts(&placement);
            let expected = format!(
                "  class production; depends on db, team/cache\n  {type_}=False ({reason}) for 5m"
            );
            assert!(texts[0].contains(&expected), "{}", texts[0]);
            for text in texts {
                assert_eq!(text.matches("the cause").count(), 1, "{text}");
            }
            let json = json!(view::of(&placement, None));
            assert_eq!(json["class"], "production");
            assert_eq!(json["dependsOn"], json!(["db", "team/cache"]));
            assert_eq!(json["closedGates"][0]["reason"], reason);
        }
    }
}

#[test]
fn open_gates_and_outdated_advice_are_left_out() {
    let failed = condition("AutoRun", "False", "VersionNotRolledOut", "hidden");
    for conditions in [
        vec![condition("ClassReady", "True", "ClassValid", "hidden")],
        vec![
            failed.clone(),
            condition("Ready", "False", "RolloutPending", ""),
        ],
        vec![failed, condition("Ready", "False", "SnapshotPending", "")],
    ] {
        let texts = texts(&gated(&conditions)).concat();
        assert!(!texts.contains("hidden"), "{texts}");
    }
}

#[test]
fn a_rollout_is_incomplete_while_the_hub_will_continue_it() {
    for (type_, status, reason, expected) in [
        ("AutoRun", "True", "UpToDate", true),
        ("AutoRun", "True", "RunInProgress", false),
        ("WindowOpen", "False", "WindowClosed", false),
        ("Ready", "False", "DependencyNotReady", false),
        ("Ready", "False", "VersionNotRolledOut", true),
        ("ClassReady", "False", "ClassNotFound", true),
    ] {
        let placement = gated(&[condition(type_, status, reason, "")]);
        assert_eq!(view::is_complete(&placement), expected, "{type_} {reason}");
    }
}
