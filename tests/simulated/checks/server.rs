//! Which queries the hub sends, and what it keeps of the answers.

use serde_json::json;
use windlass_api::labels::MEMBER_NAME;
use windlass_tests::checks::{CheckedApp, Sample};
use windlass_tests::eventually;

use super::{BAD, Bed, GOOD, STAGES};

const PRIVATE: &str = "private-text";

pub(super) fn errors_never_quote_the_answer_or_the_url(bed: &Bed) {
    let error = format!(r#"{{"status": "error", "error": "{PRIVATE}"}}"#);
    let rows = [
        (
            "html",
            200,
            format!("<html>{PRIVATE}</html>"),
            "200, but the answer is not the result",
        ),
        ("error", 200, error.clone(), "200, but the query has failed"),
        (
            "large",
            200,
            PRIVATE.repeat(100_000),
            "200 with more than 1048576 bytes",
        ),
        (
            "moved",
            302,
            PRIVATE.to_owned(),
            "302; the hub follows no redirect",
        ),
        (
            "syntax",
            400,
            error.clone(),
            "400; try the query on the server",
        ),
        ("down", 500, error, "500"),
    ];
    let app = CheckedApp::new(&bed.fleet, "echo");
    app.set_checks(&rows.each_ref().map(|(name, status, body, _)| {
        let query = format!("echo_{name}");
        bed.prometheus
            .script(&query, &[Sample::Raw(*status, body.clone())]);
        bed.check(name, &query, "")
    }));
    app.place(STAGES);
    app.start_run("");
    for (name, _, _, expected) in rows {
        let message = format!("can't measure: the server answered HTTP {expected}");
        bed.wait_for(&app.check(name), "message", &message);
    }
    eventually("the run shows the errors", || {
        app.condition("Progressing", "message")
            .contains("the server answered HTTP")
    });
    let kinds = [
        "clustermetricchecks",
        "csur",
        "crp",
        "events.events.k8s.io -A",
    ];
    let objects = kinds.map(|kind| bed.fleet.get("hub", kind, "{.items}"));
    for text in objects
        .into_iter()
        .chain([bed.fleet.log(), bed.fleet.http("/metrics").unwrap()])
    {
        assert!(
            !text.contains(PRIVATE) && !text.contains(bed.prometheus.url()),
            "{text}"
        );
    }
    bed.fleet.kubectl("hub", "delete csur echo");
}

pub(super) fn credentials_come_from_the_current_secret(bed: &Bed) {
    let secret = |namespace: &str, data: &str| {
        let metadata = format!("{{name: login, namespace: {namespace}}}");
        let manifest =
            format!("{{apiVersion: v1, kind: Secret, metadata: {metadata}, data: {{{data}}}}}");
        bed.fleet.apply("hub", &manifest);
    };
    bed.prometheus.script("login", &[Sample::Empty]);
    let app = CheckedApp::new(&bed.fleet, "login");
    let check = bed.check("errors", "login", "");
    app.set_checks(&[check.replace("{url:", "{secretRef: {name: login}, url:")]);
    app.place(STAGES);
    secret("login", "token: YQ==");
    app.start_run("");
    let check = app.check("errors");
    bed.wait_for(
        &check,
        "message",
        "Secret login does not exist in namespace fleet-system",
    );
    let refused = [
        ("tokn: YQ==", "has none of the keys token, username"),
        ("username: YQ==", "has username but no password"),
        ("ca.crt: YQ==", "is not a list of PEM certificates"),
    ];
    for (data, message) in refused {
        secret("fleet-system", data);
        bed.wait_for(&check, "message", message);
    }
    assert_eq!(bed.prometheus.asked("login").len(), 0);
    for (data, header) in [
        ("token: YQo=", "Bearer a"),
        ("username: YQ==, password: Yg==", "Basic YTpi"),
    ] {
        secret("fleet-system", data);
        eventually(header, || {
            let asked = bed.prometheus.asked("login");
            asked
                .last()
                .is_some_and(|asked| asked.authorization == header)
        });
    }
    let reads = || {
        count(
            bed,
            "windlass_api_requests_total",
            &["verb=\"get\"", "resource=\"secrets\""],
        )
    };
    let before = reads();
    bed.let_intervals_pass(2);
    assert!(before > 0 && reads() == before, "{before}");
    assert!(
        bed.prometheus
            .asked("metronome")
            .iter()
            .all(|asked| asked.authorization.is_empty())
    );
}

/// The sum of the hub's series with this name and these labels.
fn count(bed: &Bed, name: &str, labels: &[&str]) -> u64 {
    let page = bed.fleet.http("/metrics").unwrap();
    let is_it =
        |line: &&str| line.starts_with(name) && labels.iter().all(|label| line.contains(label));
    let value = |line: &str| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
    page.lines().filter(is_it).map(value).sum()
}

pub(super) fn equal_queries_are_sent_once_and_deselected_clusters_are_left_out(bed: &Bed) {
    let app = CheckedApp::new(&bed.fleet, "fan");
    let shared = r#"fan_shared{stage="${MEMBER-CLUSTER-LABEL-KEY-stage}"}"#;
    let each = r#"fan_each{cluster="${MEMBER-CLUSTER-NAME}"}"#;
    let unlabelled = r#"fan_zone{zone="${MEMBER-CLUSTER-LABEL-KEY-zone}"}"#;
    bed.prometheus
        .script("fan_shared", &[GOOD, GOOD, Sample::Held]);
    bed.prometheus
        .script(r#"fan_each{cluster="member-1"}"#, &[Sample::Empty]);
    let checks = [("shared", shared), ("each", each), ("zone", unlabelled)];
    app.set_checks(&checks.map(|(name, query)| bed.check(name, query, "")));
    app.place(STAGES);
    app.start_run("");
    // Two answers suffice for two measurements of two clusters.
    bed.wait_for(&app.check("shared"), "measurements[*].outcome", "Pass Pass");
    let message = "can't measure on cluster member-1: the cluster has no label zone";
    bed.wait_for(&app.check("zone"), "message", message);
    let check = app.check("each");
    bed.wait_for(
        &check,
        "message",
        "the query returns no data on cluster member-1",
    );
    let expression = json!({"key": MEMBER_NAME, "operator": "NotIn", "values": ["member-1"]});
    let terms =
        json!({"clusterSelectorTerms": [{"labelSelector": {"matchExpressions": [expression]}}]});
    let affinity =
        json!({"clusterAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}});
    let others = json!({"spec": {"policy": {"placementType": "PickAll", "affinity": affinity}}});
    bed.fleet
        .kubectl("hub", &format!("patch crp fan --type merge -p {others}"));
    bed.wait_for(&check, "phase", "Passed");
    assert!(
        bed.prometheus
            .asked("fan_each")
            .iter()
            .all(|asked| !asked.query.contains("member-3"))
    );
    bed.fleet.kubectl("hub", "delete csur fan");
}

pub(super) fn objects_that_no_run_asks_for_cause_no_query(bed: &Bed) {
    let app = bed.start("copied", &[Sample::Empty], "", "");
    let (original, uid) = (app.check("errors"), app.of_run("{.metadata.uid}"));
    let copies = [
        ("same", uid.as_str(), ""),
        ("other", "1", ""),
        ("skip", &uid, "skippedBy: ann"),
    ];
    for (name, uid, more) in copies {
        let copy = format!(
            "{{apiVersion: placement.windlass.dev/v1alpha1, kind: ClusterMetricCheck, metadata: {{name: {name}}}, \
             spec: {{runName: copied, runUID: '{uid}', stageName: canary, checkName: errors, {more}}}}}"
        );
        bed.fleet.apply("hub", &copy);
    }
    bed.let_intervals_pass(2);
    for (name, ..) in copies {
        assert_eq!(
            bed.status(&format!("clustermetricchecks {name}"), "phase"),
            ""
        );
    }
    let asked = bed.prometheus.asked("copied").len();
    // One query can be in flight.
    assert!(asked <= bed.outcomes(&original).split(' ').count() + 1);
    assert_eq!(app.condition("Succeeded", "status"), "");
}

pub(super) fn a_failed_write_causes_no_second_query(bed: &Bed) {
    let app = bed.start("unwritten", &[Sample::Held], "", "");
    let check = app.check("errors");
    eventually("the query has arrived", || {
        bed.prometheus.asked("unwritten").len() == 1
    });
    let errors = || count(bed, "windlass_reconcile_errors_total", &["actor=\"check\""]);
    let before = errors();
    bed.fleet.control("stop", "hub");
    bed.prometheus.script("unwritten", &[BAD, GOOD]);
    eventually("writes fail", || errors() > before + 10);
    bed.fleet.control("start", "hub");
    app.wait_for("Succeeded", "False");
    assert_eq!(bed.outcomes(&check), "Fail");
    assert_eq!(bed.prometheus.asked("unwritten").len(), 1);
    let failures = ["class=\"unwritten\"", "outcome=\"fail\""];
    assert_eq!(
        count(bed, "windlass_check_measurements_total", &failures),
        1
    );
}

pub(super) fn a_restart_forgets_no_failure(bed: &mut Bed) {
    let every = |bed: &Bed, interval: &str| {
        let check = bed.check("errors", "restart", "maxFailures: 1");
        CheckedApp::new(&bed.fleet, "restart")
            .set_checks(&[check.replace("interval: 1s", interval)]);
    };
    bed.prometheus.script("restart", &[BAD]);
    every(bed, "interval: 1h");
    let app = CheckedApp::new(&bed.fleet, "restart");
    app.place(STAGES);
    app.start_run("");
    let check = app.check("errors");
    bed.wait_for(&check, "failures", "1");
    bed.fleet.kill_hub();
    bed.fleet.start_hub();
    bed.let_intervals_pass(2);
    assert_eq!(bed.prometheus.asked("restart").len(), 1);
    every(bed, "interval: 1s");
    CheckedApp::new(&bed.fleet, "restart").wait_for("Succeeded", "False");
    assert_eq!(bed.outcomes(&check), "Fail Fail");
    assert_eq!(bed.prometheus.asked("restart").len(), 2);
}
