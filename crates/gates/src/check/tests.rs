use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_api::class::CheckPhase::{self, Failed, Measuring, Passed};
use windlass_api::class::{MetricCheckSpec, MetricCheckStatus, Outcome};
use windlass_api::scoped::MetricCheck;

use super::answer::{QueryResult, WARNINGS};
use super::{Answer, Check, Reading, StageCoverage, Standing, skipped};

/// A check with `max: 0.01`, `passes: 3` and `maxFailures: 1`, unless `changes` has other values.
fn try_check(changes: &Value) -> Result<Check, String> {
    let mut spec = json!({
        "name": "errors", "prometheus": {"url": "http://prometheus"}, "query": "errors",
        "max": "0.01", "passes": 3, "maxFailures": 1,
    });
    for (field, value) in changes.as_object().unwrap() {
        spec[field] = value.clone();
    }
    Check::new(&serde_json::from_value(spec).unwrap())
}

fn check(changes: &Value) -> Check {
    try_check(changes).unwrap()
}

/// Seconds since the stage became available.
fn at(seconds: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + seconds).unwrap()
}

/// `-` is an empty result, `503` an error, and commas separate series.
fn answer(text: &str) -> Answer {
    match text {
        "-" => Ok(Vec::new()),
        "503" => Err("HTTP 503".to_owned()),
        _ => Ok(text.split(',').map(|it| it.parse().unwrap()).collect()),
    }
}

/// The status after each sample, a minute apart. Like a new process, each step has only the stored status.
fn statuses(check: &Check, samples: &str) -> Vec<MetricCheckStatus> {
    let mut all = Vec::new();
    for (minute, sample) in (0..).zip(samples.split(' ')) {
        let mut status = check.prepared(all.last(), StageCoverage::Complete(at(0)));
        check.record(&mut status, &[(None, answer(sample))], at(minute * 60));
        all.push(status);
    }
    all
}

fn after(check: &Check, samples: &str) -> MetricCheckStatus {
    statuses(check, samples).pop().unwrap()
}

fn letter(phase: CheckPhase) -> char {
    match phase {
        Passed => 'P',
        Failed => 'F',
        _ => '.',
    }
}

fn object(status: MetricCheckStatus, skipped_by: Option<&str>) -> MetricCheck {
    let mut object = MetricCheck::new("check", MetricCheckSpec::default());
    object.spec.skipped_by = skipped_by.map(str::to_owned);
    object.status = Some(status);
    object
}

#[test]
fn samples_decide_the_phase() {
    let rows = [
        ("Wait", "0 0.01 0", "..P"),
        ("Wait", "0 0 NaN 0 0 0", ".....P"),
        ("Wait", "0.02 0 +Inf", "..F"),
        ("Wait", "-Inf -Inf -Inf", "..P"),
        // A pass can be revoked, and a failure is final.
        ("Wait", "0 0 0 0.02 0.02", "..P.F"),
        ("Wait", "0 0 0 0.02 0 0 0", "..P...P"),
        ("Wait", "0.02 0.02 0 0 0", ".FFFF"),
        // An outage neither promotes nor rolls back.
        ("Wait", "503 503 503 503 503 503", "......"),
        ("Pass", "503 503 503 503", "...."),
        ("Fail", "503 503 503 503", "...."),
        ("Wait", "0 0 503 0 503 0", "...P.P"),
        // No data is an outcome of its own.
        ("Wait", "- - - NaN NaN NaN", "......"),
        ("Wait", "0 0 0 - 0", "..P.."),
        ("Pass", "- NaN 0", "..P"),
        ("Fail", "- NaN", ".F"),
        // Every series counts.
        ("Wait", "0,0.02 0.02,NaN", ".F"),
        ("Wait", "0,NaN 0,NaN 0,NaN", "..P"),
        ("Fail", "NaN,0 NaN,0 NaN,NaN,0", "..P"),
        ("Wait", "NaN,NaN NaN,NaN NaN,NaN", "..."),
        ("Pass", "NaN,0.02 NaN,0.02", ".F"),
    ];
    for (on_no_data, samples, expected) in rows {
        let statuses = statuses(&check(&json!({"onNoData": on_no_data})), samples);
        let phases: String = statuses.iter().map(|it| letter(it.phase)).collect();
        assert_eq!(phases, expected, "{samples} with {on_no_data}");
    }
}

#[test]
fn the_worst_cluster_decides_a_measurement() {
    let check = check(&json!({"min": "-1"}));
    let failed = "1 measurement failed, and at most 1 may fail";
    let rows = [
        (
            "0 0.005",
            Outcome::Pass,
            "0.005 on cluster b is within the limits; 1 of 3 passed".into(),
        ),
        (
            "0 -",
            Outcome::NoData,
            "the query returns no data on cluster b".into(),
        ),
        (
            "- 503 503",
            Outcome::Error,
            "can't measure on cluster b: HTTP 503".into(),
        ),
        (
            "503 0.5 0.1",
            Outcome::Fail,
            format!("0.5 on cluster b is above max 0.01; {failed}"),
        ),
        (
            "0.5 -3",
            Outcome::Fail,
            format!("-3 on cluster b is below min -1; {failed}"),
        ),
        (
            "1e300 +Inf",
            Outcome::Fail,
            format!("+Inf on cluster b is above max 0.01; {failed}"),
        ),
        (
            "",
            Outcome::Error,
            "can't measure: no cluster of the stage is still selected and has the run's version; \
             skip the check with windlass run skip RUN CHECK, or start another run"
                .into(),
        ),
    ];
    for (answers, outcome, message) in rows {
        let clusters = ["a", "b", "c"].map(|name| Some(name.to_owned()));
        let answers = answers.split_whitespace().map(answer);
        let readings: Vec<Reading> = clusters.into_iter().zip(answers).collect();
        let mut status = check.prepared(None, StageCoverage::Complete(at(0)));
        check.record(&mut status, &readings, at(0));
        assert_eq!(
            (status.measurements[0].outcome, status.message),
            (outcome, message)
        );
    }
}

#[test]
fn a_check_that_could_not_judge_is_invalid() {
    let rows = [
        (json!({"max": null}), "set min, max or both"),
        (json!({"min": "1"}), "min is above max"),
        (json!({"max": "1%"}), "max \"1%\" is not a number"),
        (json!({"max": "NaN"}), "max \"NaN\" is not a number"),
        (json!({"min": "-inf"}), "min \"-inf\" is not a number"),
        (json!({"query": " "}), "query is empty"),
        (
            json!({"interval": "0s"}),
            "interval \"0s\" is not from 1s to 24h",
        ),
        (
            json!({"initialDelay": "169h"}),
            "initialDelay \"169h\" is not from 0s to 168h",
        ),
    ];
    for (changes, expected) in rows {
        let why = try_check(&changes).unwrap_err();
        assert!(why.starts_with(expected), "{changes}: {why}");
    }
}

#[test]
fn counts_restart_only_if_the_meaning_of_a_measurement_changes() {
    let stored = after(&check(&json!({})), "0.02 0 0");
    let rows = [
        (json!({"query": "other"}), (Measuring, 0, 0)),
        (json!({"max": "0.5"}), (Measuring, 0, 0)),
        (json!({"onNoData": "Pass"}), (Measuring, 0, 0)),
        (
            json!({"prometheus": {"url": "http://other"}}),
            (Measuring, 0, 0),
        ),
        (
            json!({"max": "1e-2", "interval": "5s", "stages": ["canary"]}),
            (Measuring, 2, 1),
        ),
        (json!({"passes": 2}), (Passed, 2, 1)),
        (json!({"maxFailures": 0}), (Failed, 2, 1)),
    ];
    for (changes, expected) in rows {
        let status = check(&changes).prepared(Some(&stored), StageCoverage::Complete(at(0)));
        assert_eq!(
            (status.phase, status.passes, status.failures),
            expected,
            "{changes}"
        );
    }
    let failed =
        check(&json!({"maxFailures": 0})).prepared(Some(&stored), StageCoverage::Complete(at(0)));
    assert_eq!(
        failed.message,
        "1 measurement failed, and at most 0 may fail"
    );
    let other = check(&json!({"query": "other"}));
    assert_eq!(
        other.prepared(Some(&failed), StageCoverage::Complete(at(0))),
        failed
    );
}

#[test]
fn waits_are_never_shorter_than_their_settings() {
    let millis = |millis| at(0) + SignedDuration::from_millis(millis);
    // The initial delay, the sample at 0.9 s, the end that the process remembers, and the next start.
    let rows = [
        ("0s", None, None, 0),
        ("5m", None, None, 301_000),
        ("0s", Some("0"), Some(900), 60_900),
        ("0s", Some("-"), Some(900), 60_900),
        ("0s", Some("503"), Some(900), 10_900),
        ("0s", Some("0"), None, 61_000),
        ("0s", Some("0"), Some(-59_100), 61_000),
    ];
    for (delay, sample, ended, expected) in rows {
        let check = check(&json!({"initialDelay": delay}));
        let mut status = check.prepared(None, StageCoverage::Complete(at(0)));
        if let Some(sample) = sample {
            check.record(&mut status, &[(None, answer(sample))], millis(900));
        }
        let start = check.next_start(&status, ended.map(millis));
        assert_eq!(start, millis(expected), "{delay} {sample:?} {ended:?}");
    }
}

#[test]
fn only_a_fresh_pass_or_a_skip_releases_a_stage() {
    let check = check(&json!({}));
    let rows = [
        ("0 0 0", None, 185, "released"),
        ("0 0 0", None, 186, "waits"),
        ("0 0 0", None, 480, "waits"),
        ("0 0 0 503", None, 180, "waits"),
        ("503 - 503", None, 299, "waits"),
        ("503 - 503", None, 300, "stuck"),
        ("503 503 0", None, 300, "waits"),
        ("503", Some("ann"), 9999, "released"),
        ("1 1", Some("ann"), 60, "failed"),
    ];
    for (samples, user, now, expected) in rows {
        let object = object(after(&check, samples), user);
        let found = match check.standing(Some(&object), StageCoverage::Complete(at(0)), at(now)) {
            Standing::Released => "released",
            Standing::Waits { stuck_at, .. } if stuck_at <= at(now) => "stuck",
            Standing::Waits { .. } => "waits",
            Standing::Failed(_) => "failed",
        };
        assert_eq!(found, expected, "{samples} at {now}");
    }
}

#[test]
fn passes_on_the_first_clusters_do_not_count_for_the_whole_stage_but_failures_do() {
    let check = check(&json!({}));
    let (early, complete) = (
        StageCoverage::Early(at(0)),
        StageCoverage::Complete(at(181)),
    );
    let mut status = MetricCheckStatus::default();
    for (minute, sample) in (0..).zip(["1", "0", "0", "0"]) {
        status = check.prepared(Some(&status), early);
        check.record(&mut status, &[(None, answer(sample))], at(minute * 60));
    }
    let whole = check.prepared(Some(&status), complete);
    assert_eq!(
        (whole.phase, whole.passes, whole.failures),
        (Measuring, 0, 1)
    );
    let object = object(status, None);
    let released = [early, complete]
        .map(|coverage| check.standing(Some(&object), coverage, at(182)) == Standing::Released);
    assert_eq!(released, [true, false]);
}

#[test]
fn passes_restart_with_the_initial_delay_when_another_cluster_finishes() {
    let check = check(&json!({"initialDelay": "30s"}));
    let status = after(&check, "1 0 0 0 503");
    // Columns: when the last cluster finished, the passes that count, and when the next measurement is due.
    for (finished, passes, due) in [(0, 3, 250), (170, 0, 250), (245, 0, 275)] {
        let next = check.prepared(Some(&status), StageCoverage::Complete(at(finished)));
        assert_eq!((next.passes, next.failures), (passes, 1), "{finished}");
        assert_eq!(next.next_measurement_time.unwrap().0, at(due));
    }
}

#[test]
fn a_skip_keeps_the_counts_and_can_be_withdrawn_but_hides_no_failure() {
    let check = check(&json!({}));
    let status = skipped(Some(&after(&check, "1 503")), "ann");
    assert_eq!(
        (status.phase, &*status.message),
        (CheckPhase::Skipped, "skipped by ann")
    );
    assert_eq!(
        (&status.next_measurement_time, &status.inconclusive_since),
        (&None, &None)
    );
    let resumed = check.prepared(Some(&status), StageCoverage::Complete(at(0)));
    assert_eq!((resumed.phase, resumed.failures), (Measuring, 1));
    assert_eq!(resumed.message, "the check is no longer skipped");
    let failed = after(&check, "1 1");
    assert_eq!(skipped(Some(&failed), "ann"), failed);
}

fn body(type_: &str, result: &Value) -> Value {
    json!({"status": "success", "data": {"resultType": type_, "result": result}})
}

fn vector(values: &[&str]) -> Value {
    let series = |value| json!({"metric": {"job": "SECRET"}, "value": [1.5, value]});
    body("vector", &values.iter().map(series).collect())
}

fn with(field: &str, value: Value) -> Value {
    let mut body = vector(&["1"]);
    body[field] = value;
    body
}

#[test]
fn vectors_and_scalars_give_their_extreme_values() {
    let rows = [
        (vector(&[]), "[]"),
        (body("vector", &Value::Null), "[]"),
        (vector(&["0.5"]), "[0.5]"),
        (
            vector(&["2", "NaN", "-1e-3", "1", "+Inf"]),
            "[-0.001, inf, NaN]",
        ),
        (vector(&["NaN", "NaN"]), "[NaN]"),
        (body("scalar", &json!([1, "-Inf"])), "[-inf]"),
        (with("warnings", json!([])), "[1.0]"),
        (with("infos", json!(["a hint"])), "[1.0]"),
        (with("warnings", json!(["PromQL info: a hint"])), "[1.0]"),
        (with("isPartial", json!(false)), "[1.0]"),
    ];
    for (body, expected) in rows {
        let values = values_of(body.to_string().as_bytes());
        assert_eq!(format!("{:?}", values.unwrap()), expected, "{body}");
    }
}

#[test]
fn other_answers_are_errors_that_do_not_quote_them() {
    let foreign = "not the result of a Prometheus query";
    let rows = [
        (
            body("matrix", &json!([{"values": [[1, "1"]]}])),
            "range vector",
        ),
        (body("string", &json!([1, "SECRET"])), "is a string"),
        (
            body("vector", &json!([{"histogram": [1, {}]}])),
            "is a histogram",
        ),
        (json!({"status": "error", "error": "SECRET"}), "has failed"),
        (with("warnings", json!(["SECRET"])), "may be incomplete"),
        (with("isPartial", json!(true)), "may be incomplete"),
        (body("SECRET", &json!([])), foreign),
        (body("vector", &json!([{"metric": {}}])), foreign),
        (vector(&["0", "SECRET"]), foreign),
        (json!({"status": "success"}), foreign),
        (
            json!({"status": "success", "data": {"resultType": "scalar"}}),
            foreign,
        ),
    ];
    let rows = rows.map(|(body, expected)| (body.to_string(), expected));
    let texts = ["<html>SECRET</html>", "", &"[".repeat(100_000)];
    for (body, expected) in rows
        .into_iter()
        .chain(texts.map(|it| (it.to_owned(), foreign)))
    {
        let why = values_of(body.as_bytes()).unwrap_err();
        assert!(
            why.contains(expected) && !why.contains("SECRET"),
            "{body}: {why}"
        );
    }
}

proptest! {
    #[test]
    fn a_check_passes_and_fails_only_as_its_limits_say(
        samples in prop::collection::vec(prop::sample::select(&["0", "0", "1", "-", "503"][..]), 1..100),
        passes in 1..5_usize,
        max_failures in 0..30_usize,
    ) {
        let check = check(&json!({"passes": passes, "maxFailures": max_failures}));
        let status = after(&check, &samples.join(" "));
        let failures = samples.iter().filter(|it| **it == "1").count();
        let answered = samples.iter().rev().filter(|it| **it != "503");
        let streak = answered.take_while(|it| **it == "0").count();
        let expected = match samples.last() {
            _ if failures > max_failures => Failed,
            Some(&"0") if streak >= passes => Passed,
            _ => Measuring,
        };
        prop_assert_eq!(status.phase, expected);
        prop_assert!(status.measurements.len() <= 60);
        // Otherwise the actor would write twice for one measurement.
        prop_assert_eq!(check.prepared(Some(&status), StageCoverage::Complete(at(0))), status);
    }
}

fn values_of(body: &[u8]) -> Result<Vec<f64>, &'static str> {
    let result = QueryResult::read(body)?;
    (!result.has_warnings)
        .then_some(result.values)
        .ok_or(WARNINGS)
}

#[test]
fn the_first_measurement_waits_for_the_longest_range_by_default() {
    for (fields, seconds) in [
        (json!({"query": "up"}), 0),
        (json!({"query": "rate(a[5m])"}), 300),
        (
            json!({"query": "rate(a[5m])", "requiredQuery": "last_over_time(up[6m])"}),
            360,
        ),
        (json!({"query": "rate(a[5m])", "initialDelay": "0s"}), 0),
        (json!({"query": "rate(a[3i])", "initialDelay": "1m"}), 60),
    ] {
        assert_eq!(
            check(&fields).initial_delay().as_secs(),
            seconds,
            "{fields}"
        );
    }
}
