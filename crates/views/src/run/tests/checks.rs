//! Tests of how metric checks are shown and chosen for a skip.

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::class::PlacementClass;
use windlass_api::registry::keys::AUTO_RUN;
use windlass_api::scoped::{MetricCheck, UpdateRun};

use super::super::skip::Request;
use super::super::view::{View, with_checks};
use super::super::{check, may_have_checks, text};
use crate::testing::runs::{condition, run};

/// A run in the stage canary (0), or in prod with its cluster updating (1) or unchanged and done (2).
fn at(step: u8, conditions: &[Value]) -> UpdateRun {
    let done = json!([condition("Succeeded", "True", "Done", "")]);
    let none = json!([]);
    let previous = json!({ "resourceSnapshotName": "web-2-snapshot" });
    let status = json!({ "conditions": conditions, "stagesStatus": [
        { "stageName": "canary", "conditions": if step > 0 { &done } else { &none },
          "clusters": [{ "clusterName": "a", "conditions": done, "previous": previous }] },
        { "stageName": "prod", "clusters": [{ "clusterName": "b", "previous": (step == 1).then_some(&previous),
          "conditions": if step == 2 { &done } else { &none } }] },
    ] });
    run("Run", &status)
}

fn waits(reason: &str, message: &str) -> [Value; 1] {
    [condition("Progressing", "False", reason, message)]
}

fn failed() -> [Value; 1] {
    [condition("Succeeded", "False", "UpdateRunFailed", "")]
}

/// The check `errors`. `state` is its phase, followed by ` by` if a user has skipped it.
fn errors(stage: &str, state: &str) -> MetricCheck {
    let measurement = |outcome: &str, value: Option<&str>| json!({ "time": "2026-01-01T00:04:30Z", "outcome": outcome, "value": value });
    serde_json::from_value(json!({
        "metadata": { "name": format!("web-3-{stage}-errors") },
        "spec": { "runName": "web-3", "runUID": "u", "stageName": stage, "checkName": "errors",
                  "skippedBy": state.ends_with(" by").then_some("ann") },
        "status": {
            "phase": state.trim_end_matches(" by"), "message": "the\nmessage", "passes": 1, "failures": 1,
            "limits": { "max": "0.01", "passes": 3, "maxFailures": 1 },
            "nextMeasurementTime": "2026-01-01T00:05:30Z",
            "measurements": [
                measurement("Fail", Some("+Inf")), measurement("NoData", None), measurement("Error", None),
                measurement("Pass", Some("0.0033333333333333335")),
            ],
        },
    }))
    .unwrap()
}

fn show(view: &View) -> String {
    text::show(
        view,
        " -n shop",
        "2026-01-01T00:05:00Z".parse().unwrap(),
        None,
    )
}

#[test]
fn a_check_shows_its_measurements_against_its_limits() {
    let view = with_checks(&at(0, &[]), [&errors("canary", "Measuring")]);
    let expected = "
CHECK    STAGE    STATE       LIMITS     PASSES   FAILURES        NEXT
errors   canary   Measuring   max 0.01   1/3      1 (1 allowed)   in 30s
  the message
  measured: +Inf (failed), no data, error, 0.003333; the last 30s ago
";
    assert!(show(&view).contains(expected), "{}", show(&view));
    assert!(text::progress(&view).ends_with("; check errors in canary Measuring: the message"));
    let value = json!(view)["stages"][0]["checks"][0]["measurements"][3]["value"].clone();
    assert_eq!(value, "0.0033333333333333335");
}

#[test]
fn a_check_is_active_only_while_its_run_depends_on_it() {
    let mut rolling_back = at(0, &[]);
    rolling_back.status.as_mut().unwrap().rollback_status = Some(Vec::new());
    for (run, stored, state, active) in [
        (at(0, &[]), "Measuring", "Measuring", true),
        (at(0, &[]), "Passed", "Passed", true),
        (at(0, &[]), "Measuring by", "Skipped", false),
        (at(0, &[]), "Failed by", "Failed", false),
        (at(1, &[]), "Passed", "Passed", false),
        (at(0, &failed()), "Measuring", "Unfinished", false),
        (at(0, &failed()), "Passed", "Passed", false),
        (rolling_back, "Measuring", "Unfinished", false),
    ] {
        let view = with_checks(&run, [&errors("canary", stored)]);
        let check = &json!(view)["stages"][0]["checks"][0];
        assert_eq!(
            (&check["state"], &check["active"]),
            (&json!(state), &json!(active)),
            "{stored}"
        );
        assert_eq!(
            check.get("nextMeasurementTime").is_some(),
            active,
            "{stored}"
        );
        assert_eq!(
            show(&view).contains("skipped by ann"),
            state == "Skipped",
            "{stored}"
        );
    }
}

#[test]
fn checks_of_an_earlier_run_with_the_same_name_are_ignored() {
    let mut earlier = errors("canary", "Failed");
    earlier.spec.run_uid = "earlier".into();
    assert_eq!(with_checks(&at(0, &[]), [&earlier]).checks().count(), 0);
}

#[test]
fn only_a_run_that_is_stuck_on_a_check_suggests_to_skip_it() {
    for (reason, is_inconclusive, expected) in [
        ("UpdateRunStuck", true, true),
        ("UpdateRunWaiting", true, false),
        ("UpdateRunStuck", false, false),
    ] {
        let mut check = errors("canary", "Measuring");
        let status = check.status.as_mut().unwrap();
        status.inconclusive_since = status
            .next_measurement_time
            .clone()
            .filter(|_| is_inconclusive);
        let view = with_checks(&at(0, &waits(reason, "It waits")), [&check]);
        assert!(view.waits_for_check());
        let text = show(&view);
        assert_eq!(
            text.contains("windlass run skip web-3 errors canary -n shop\n"),
            expected,
            "{text}"
        );
        assert!(
            text.contains("It waits") && !text.contains("approve"),
            "{text}"
        );
    }
}

#[test]
fn a_revoked_stage_names_its_check() {
    let why = "check errors of stage canary failed: 1 is above max 0.01";
    let mut run = at(0, &failed());
    let stages = run.status.as_mut().unwrap().stages_status.as_mut().unwrap();
    stages[0].conditions = serde_json::from_value(json!([condition(
        "Succeeded",
        "False",
        "StageUpdatingFailed",
        why
    )]))
    .unwrap();
    let text = show(&with_checks(&run, [&errors("canary", "Failed")]));
    assert!(
        text.contains(why) && text.contains("canary   Failed    1/1"),
        "{text}"
    );
}

#[test]
fn automatic_runs_are_marked() {
    for (label, word) in [("version", "automatic"), ("catch-up", "catch-up")] {
        let mut run = at(0, &[]);
        assert!(!may_have_checks(&run, None));
        run.labels_mut().insert(AUTO_RUN.into(), label.into());
        assert!(may_have_checks(&run, None));
        let view = with_checks(&run, []);
        assert_eq!(json!(view)["autoRun"], label);
        assert!(show(&view).starts_with(&format!("web-3 ({word}): placement web")));
        let row = text::list_row(&view, false, jiff::Timestamp::UNIX_EPOCH);
        assert_eq!(row[7], format!("Pending ({word})"));
    }
}

#[test]
fn numbers_are_rounded_for_display() {
    for (value, expected) in [
        (-0.0, "0"),
        (0.01, "0.01"),
        (-2.0 / 3.0, "-0.6667"),
        (123_456.7, "123457"),
        (1.234_56e-9, "1.235e-9"),
        (5e12, "5e12"),
        (f64::NEG_INFINITY, "-Inf"),
    ] {
        assert_eq!(check::number(value), expected);
    }
}

#[test]
fn skip_picks_the_check_or_explains_why_not() {
    let class = json!({ "metadata": { "name": "c" }, "spec": { "checks": [
        { "name": "errors", "prometheus": { "url": "" }, "query": "" },
        { "name": "late", "stages": ["prod"], "prometheus": { "url": "" }, "query": "" },
    ] } });
    let class: PlacementClass = serde_json::from_value(class).unwrap();
    // Columns: the run's step, the states of `errors` in canary and prod, the arguments, and the result.
    for (step, states, words, expected) in [
        (0, "Measuring", "errors", "=canary"),
        (0, "Passed", "errors canary", "=canary"),
        (0, "Skipped by", "errors", "=canary"),
        (1, "Skipped by", "errors canary", "=canary"),
        (2, "Skipped by,Measuring", "errors", "=prod"),
        (2, "Passed,Measuring", "errors prod", "=prod"),
        (
            2,
            "Passed,Measuring",
            "errors",
            "choose one:\n  windlass run skip web-3 errors canary\n",
        ),
        (
            0,
            "Failed",
            "errors",
            "has failed (the message), and that is final",
        ),
        (1, "Passed", "errors", "no longer applies to stage canary"),
        (
            1,
            "Skipped by",
            "errors",
            "no longer applies to stage canary",
        ),
        (
            0,
            "Passed",
            "errors prod",
            "check errors has not started in stage prod yet",
        ),
        (0, "Passed", "late", "check late has not started yet"),
        (
            0,
            "Passed",
            "late canary",
            "does not apply to stage canary; its stages are: prod",
        ),
        (
            0,
            "Passed",
            "errors dev",
            "web-3 has no stage dev; its stages are: canary, prod",
        ),
        (
            0,
            "Passed",
            "typo",
            "PlacementClass c has no check typo; its checks are: errors",
        ),
    ] {
        let checks = ["canary", "prod"].into_iter().zip(states.split(','));
        let checks = Vec::from_iter(checks.map(|(stage, state)| errors(stage, state)));
        let mut words = words.split(' ');
        let request = Request {
            check: words.next().unwrap(),
            stage: words.next(),
            class: Some(&class),
            flags: "",
        };
        let view = with_checks(&at(step, &[]), &checks);
        let found = request
            .find(&view)
            .map_or_else(|why| why, |(stage, _)| format!("={stage}"));
        assert!(found.contains(expected), "{expected}: {found}");
    }
    let error = |run: &UpdateRun, name| {
        let view = with_checks(run, [&errors("canary", "Measuring")]);
        let request = Request {
            check: name,
            stage: None,
            class: None,
            flags: "",
        };
        request.find(&view).err().unwrap()
    };
    assert!(error(&at(0, &failed()), "errors").ends_with("nothing to skip"));
    assert!(error(&at(0, &[]), "typo").ends_with("these have started: errors in canary"));
}
