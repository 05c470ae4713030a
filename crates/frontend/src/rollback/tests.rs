use serde_json::json;

use super::*;

fn placement(name: &str, strategy: &serde_json::Value) -> Placement {
    serde_json::from_value(json!({
        "metadata": { "name": name, "uid": "p" },
        "spec": { "resourceSelectors": [], "strategy": strategy },
    }))
    .unwrap()
}

fn run_of(index: Option<&str>, state: &str, uid: &str) -> UpdateRun {
    serde_json::from_value(json!({
        "metadata": { "name": uid, "uid": uid },
        "spec": { "placementName": "web", "stagedRolloutStrategyName": "s",
                  "resourceSnapshotIndex": index, "state": state },
    }))
    .unwrap()
}

#[test]
fn failure_and_membership_settings_come_from_the_last_run() {
    let mut runs = [run_of(None, "Run", "a"), run_of(None, "Run", "b")];
    assert_eq!(inherited_spec(&[]), UpdateRunSpec::default());
    runs[1].spec.failure_threshold =
        serde_json::from_value(json!({ "maxFailures": 1, "onExceeded": "Stop" })).unwrap();
    runs[1].spec.membership_changes = serde_json::from_value(json!("Fail")).unwrap();
    let like = inherited_spec(&runs);
    assert_eq!(like.failure_threshold, runs[1].spec.failure_threshold);
    assert_eq!(like.membership_changes, runs[1].spec.membership_changes);
    assert_eq!(like.state, None, "nothing else");
}

#[test]
fn rolling_update_placement_is_rejected_with_advice() {
    for strategy in [json!(null), json!({}), json!({ "type": "RollingUpdate" })] {
        let error = require_runs(&placement("web", &strategy)).unwrap_err();
        assert!(
            error.to_string().contains("use windlass rollback web"),
            "{error}"
        );
    }
    require_runs(&placement("web", &json!({ "type": "External" }))).unwrap();
}

#[test]
fn misnamed_snapshots_have_no_index() {
    for (name, expected) in [
        ("web-3-snapshot", Some(3)),
        ("web-3-1", None),
        ("web-03-snapshot", None),
        ("other-3-snapshot", None),
        ("", None),
    ] {
        assert_eq!(master_snapshot_index("web", name), expected, "{name}");
    }
}

#[test]
fn run_name_is_deterministic_distinct_and_short_enough() {
    let web = placement("web", &json!({}));
    let runs = [run_of(None, "Run", "a"), run_of(None, "Run", "b")];
    let first = rollback_run_name(&web, 4, &runs);
    assert!(first.starts_with("web-rollback-4-"), "{first}");
    assert_eq!(first, rollback_run_name(&web, 4, &runs));
    assert_ne!(first, rollback_run_name(&web, 4, &runs[..1]));
    assert_ne!(first, rollback_run_name(&web, 3, &runs));
    let long = rollback_run_name(
        &placement(&format!("{}-x", "n".repeat(44)), &json!({})),
        1234,
        &[],
    );
    assert!(long.len() <= LONGEST_NAME && !long.contains("--"), "{long}");
}

#[test]
fn rollback_reuses_only_an_active_run_with_the_target_index() {
    for (index, state, expected) in [
        (Some("4"), "Run", true),
        (Some("4"), "Stop", false),
        (Some("3"), "Run", false),
        (None, "Run", false),
    ] {
        assert_eq!(is_rolling_out(&run_of(index, state, "a"), 4), expected);
    }
}
