//! Which rule applies, and which of its expressions decides.

use serde_json::{Value, json};
use windlass_objects::availability::Availability;

use super::{assess, compile, verdict};

fn word(rule: &Value, fields: &Value) -> &'static str {
    match verdict(rule, fields) {
        Availability::Available => "available",
        Availability::Failed(_) => "failed",
        Availability::NotYet(why) if why.contains("can't be evaluated") => "error",
        _ => "not yet",
    }
}

#[test]
fn the_first_true_expression_decides_and_only_a_missing_field_is_skipped() {
    let (missing, wrong) = ("status.x > 0", "kind > 0");
    for (in_progress, failed, current, expected) in [
        ("true", "true", "true", "not yet"),
        ("false", "true", "true", "failed"),
        ("false", "false", "true", "available"),
        ("false", "false", "false", "not yet"),
        (missing, "true", "true", "failed"),
        (missing, missing, "true", "available"),
        (missing, missing, missing, "not yet"),
        (wrong, "true", "true", "error"),
        ("false", wrong, "true", "error"),
        ("false", "status.x > 0 || kind > 0", "true", "error"),
        ("false", "kind > 0 || status.x > 0", "true", "error"),
        ("false", "true", wrong, "failed"),
    ] {
        let rule = json!({"inProgress": in_progress, "failed": failed, "current": current});
        assert_eq!(word(&rule, &json!({"status": {}})), expected, "{rule}");
    }
}

#[test]
fn a_rule_for_jobs_works_although_counts_of_zero_are_omitted() {
    let rule = json!({"current": "status.succeeded > 0", "failed": "status.failed > 0"});
    for (job, expected) in [
        (json!({}), "not yet"),
        (json!({"status": {"active": 1}}), "not yet"),
        (json!({"status": {"succeeded": 1}}), "available"),
        (json!({"status": {"failed": 1}}), "failed"),
    ] {
        assert_eq!(word(&rule, &job), expected, "{job}");
    }
}

#[test]
fn rules_in_the_style_of_flux_follow_conditions() {
    let all = |type_: &str, status: &str| {
        format!(
            "status.conditions.filter(e, e.type == '{type_}')\
             .all(e, e.observedGeneration == metadata.generation && e.status == '{status}')"
        )
    };
    let rule = json!({"inProgress": all("Issuing", "True"), "failed": all("Ready", "False"),
        "current": all("Ready", "True")});
    for (issuing, ready, observed, expected) in [
        ("True", "False", 2, "not yet"),
        ("False", "False", 2, "failed"),
        ("False", "True", 2, "available"),
        ("False", "True", 1, "not yet"),
    ] {
        let conditions = [("Issuing", issuing), ("Ready", ready)]
            .map(|(type_, status)| json!({"type": type_, "status": status, "observedGeneration": observed}));
        let object = json!({"metadata": {"generation": 2}, "status": {"conditions": conditions}});
        assert_eq!(word(&rule, &object), expected, "{object}");
    }
}

#[test]
fn a_rule_waits_for_the_observed_generation_unless_it_opts_out() {
    for (opts_out, observed, expected) in [
        (false, json!(4), "not yet"),
        (false, json!("4"), "not yet"),
        (false, json!(5), "available"),
        (false, json!("a1"), "available"),
        (false, json!(null), "available"),
        (true, json!(4), "available"),
    ] {
        let rule = json!({"current": "status.phase == 'Up'", "ignoreObservedGeneration": opts_out});
        let status = json!({"observedGeneration": observed, "phase": "Up"});
        let object = json!({"metadata": {"generation": 5}, "status": status});
        assert_eq!(word(&rule, &object), expected, "{rule} {object}");
    }
}

#[test]
fn a_rule_waits_for_the_generation_of_the_ready_condition() {
    let rule = json!({"current": "status.conditions.all(e, e.status == 'True')"});
    for (observed, expected) in [(4, "not yet"), (5, "available")] {
        let ready = json!({"type": "Ready", "status": "True", "observedGeneration": observed});
        let object = json!({"metadata": {"generation": 5}, "status": {"conditions": [ready]}});
        assert_eq!(word(&rule, &object), expected, "{object}");
    }
}

#[test]
fn failure_of_an_earlier_generation_is_not_final() {
    let rule = json!({"current": "status.phase == 'Up'", "failed": "status.phase == 'Down'"});
    for (observed, is_failed) in [
        (json!(4), false),
        (json!(5), true),
        (json!("a1"), true),
        (json!(null), true),
    ] {
        let object = json!({"metadata": {"generation": 5}, "status": {"observedGeneration": observed, "phase": "Down"}});
        let word = word(&rule, &object);
        assert_eq!((word == "failed", word == "available"), (is_failed, false));
    }
}

#[test]
fn a_rule_for_a_kind_wins_over_the_rule_for_its_group() {
    let rules = compile(json!([
        {"group": "a.io", "current": "false"},
        {"apiVersion": "a.io/v1", "kind": "Own", "current": "true"},
        {"apiVersion": "v1", "kind": "ConfigMap", "current": "true"},
        {"kind": "Secret", "current": "false"},
    ]))
    .unwrap();
    for (type_, expected) in [
        (("a.io/v1", "Own"), Some(true)),
        (("a.io/v2", "Own"), Some(true)),
        (("a.io/v1", "Other"), Some(false)),
        (("b.io/v1", "Own"), None),
        (("v1", "ConfigMap"), Some(true)),
        (("v1", "Secret"), Some(false)),
        (("b.io/v1", "Secret"), None),
        (("v1", "Service"), None),
    ] {
        let (api_version, kind) = type_;
        let found = assess(&rules, api_version, kind, &json!({}));
        assert_eq!(
            found.map(|it| it == Availability::Available),
            expected,
            "{type_:?}"
        );
    }
}

#[test]
fn ambiguous_rules_are_refused() {
    for (mut rules, part) in [
        (
            json!([{"group": "batch", "kind": "Job"}, {"apiVersion": "batch/v1", "kind": "Job"}]),
            "[0] and [1] are both",
        ),
        (
            json!([{"apiVersion": "a.io/v1"}, {"apiVersion": "a.io/v2"}]),
            "all kinds of group \"a.io\"",
        ),
        (
            json!([{"group": "", "kind": "Pod"}, {"kind": "Pod"}]),
            "kind Pod",
        ),
        (
            json!([{"group": "a.io", "apiVersion": "b.io/v1"}]),
            "[0].group: \"a.io\" differs",
        ),
        (json!([{"group": "batch/v1"}]), "has a version"),
        (json!([{"apiVersion": "batch"}]), "has no version"),
    ] {
        for rule in rules.as_array_mut().unwrap() {
            rule["current"] = json!("true");
        }
        let why = compile(rules).unwrap_err();
        assert!(why.contains(part), "{why}");
    }
}
