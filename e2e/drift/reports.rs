//! Tests the apply strategy ReportDiff.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use windlass_cluster::clock;
use windlass_tests::{Fleet, eventually, within};

use super::app::{App, MEMBER, list, prints};

const REPORTED: &str = "DiffReported True";
const SECRET: &str =
    "diff s /data/k (redacted for security reasons) (redacted for security reasons)";

fn writes(fleet: &Fleet) -> Vec<String> {
    fleet.settled(|line| line.contains(MEMBER))
}

pub(super) fn report_diff_follows_the_cluster_and_writes_nothing(fleet: &Fleet) {
    let before = writes(fleet);
    let app = App::new(fleet, "report");
    app.config("hub", "c", &json!({"k": "1"}));
    app.put(
        "hub",
        "v1 Secret",
        "s",
        json!({"data": {"k": "aGlkZGVuMQ=="}}),
    );
    app.put(
        MEMBER,
        "v1 Secret",
        "s",
        json!({"data": {"k": "aGlkZGVuMg=="}}),
    );
    app.place("type: ReportDiff");
    let missing = [REPORTED, "diff c / (the whole object) -", SECRET];
    app.expect(&missing);
    let entry = || app.status()["diffedPlacements"][0].clone();
    let first = entry();
    assert!(first["targetClusterObservedGeneration"].is_null());
    let text = prints(
        fleet,
        "windlass diff report",
        1,
        &["+kind: ConfigMap", "- k: \"*** (before)\""],
    );
    let plan = "windlass plan report --set 'spec.strategy.applyStrategy={type: ServerSideApply, whenToTakeOver: Always}'";
    let plan = prints(
        fleet,
        plan,
        0,
        &[
            "report/c create",
            "report/s not applied",
            "serverSideApplyConfig.force",
        ],
    );
    let json = "windlass plan report --set 'spec.strategy.applyStrategy={type: ClientSideApply, whenToTakeOver: Always}' -o json";
    let json = prints(fleet, json, 0, &["redacted"]);
    assert!(
        ![text, plan, json, fleet.log()]
            .concat()
            .contains("aGlkZGVu")
    );

    assert_eq!(writes(fleet), before);
    app.config(MEMBER, "c", &json!({"k": "2"}));
    app.expect(&[REPORTED, "diff c /data/k 1 2", SECRET]);
    assert_eq!(
        entry()["firstDiffedObservedTime"],
        first["firstDiffedObservedTime"]
    );
    assert_ne!(entry()["observationTime"], first["observationTime"]);
    app.edit("c", &json!({"k": "1"}));
    app.expect(&[REPORTED, SECRET]);
    app.kubectl("delete cm c");
    app.expect(&missing);
    assert_ne!(
        entry()["firstDiffedObservedTime"],
        first["firstDiffedObservedTime"]
    );

    prints(
        fleet,
        "windlass diff nothing",
        2,
        &["there is no app nothing"],
    );
    prints(
        fleet,
        "windlass diff report --cluster member-2",
        2,
        &["does not select cluster member-2"],
    );
    fleet.kubectl("hub", "delete crp report --timeout=60s");
    assert_eq!(writes(fleet), before);
}

pub(super) fn long_lists_of_differences_are_truncated(fleet: &Fleet) {
    let app = App::new(fleet, "long");
    let data = |value: &str| (0..103).map(|key| (format!("k{key}"), value)).collect();
    app.config("hub", "a", &data("hub"));
    app.config(MEMBER, "a", &data("member"));
    for number in 0..101 {
        app.config("hub", &format!("b{number}"), &json!({}));
    }
    app.place("type: ReportDiff");
    let message = "102 objects differ; 2 objects and 3 differences omitted";
    eventually(message, || {
        app.last_condition().to_string().contains(message)
    });
    let objects = &app.status()["diffedPlacements"];
    assert_eq!(
        (
            list(objects).len(),
            list(&objects[0]["observedDiffs"]).len()
        ),
        (100, 100)
    );
}

/// The selector of a Deployment is immutable.
pub(super) fn differences_are_estimated_if_the_dry_run_is_rejected(fleet: &Fleet) {
    let app = App::new(fleet, "immutable");
    app.deployment("hub", "a", "app:1");
    app.deployment(MEMBER, "b", "app:1");
    app.place("type: ReportDiff");
    let differences = [
        "diff d /spec/selector/matchLabels/app a b",
        "diff d /spec/template/metadata/labels/app a b",
    ];
    app.expect(&[REPORTED, differences[0], differences[1]]);
    assert!(
        app.last_condition()
            .to_string()
            .contains("an estimate for 1 object")
    );
    prints(
        fleet,
        "windlass diff immutable",
        1,
        &["warning: Deployment immutable/d", "field is immutable"],
    );
    let plan = "windlass plan immutable --set 'spec.strategy.applyStrategy={type: ClientSideApply, whenToTakeOver: Always}'";
    prints(
        fleet,
        plan,
        0,
        &["immutable/d not applied", "field is immutable"],
    );

    let unknown = json!({"apiVersion": "example.com/v1", "kind": "Thing", "metadata": {"name": "t", "namespace": app.name}});
    app.put(
        "hub",
        "placement.kubernetes-fleet.io/v1beta1 ResourceEnvelope",
        "e",
        json!({"data": {"t": unknown}}),
    );
    app.expect(&["DiffReported False"]);
    assert!(
        app.last_condition()
            .to_string()
            .contains("has no kind Thing")
    );
    prints(
        fleet,
        "windlass diff immutable",
        2,
        &["+ app: a", "has no kind Thing"],
    );
    fleet.kubectl("hub", "delete crp immutable --timeout=60s");
}

pub(super) fn switching_to_report_diff_changes_nothing_on_the_member(fleet: &Fleet) {
    let app = App::new(fleet, "switch");
    app.config("hub", "c", &json!({"k": "1", "old": "1"}));
    app.config("hub", "dropped", &json!({"k": "1"}));
    app.place("");
    app.expect(&["Available True"]);
    app.place("type: ReportDiff");
    app.expect(&[REPORTED]);
    fleet.kubectl("hub", "delete cm dropped -n switch");
    app.config("hub", "c", &json!({"k": "1"}));
    app.expect(&[REPORTED, "diff c /data/old - 1"]);
    let plan = "windlass plan switch --set spec.strategy.applyStrategy.type=ClientSideApply";
    prints(
        fleet,
        plan,
        0,
        &["switch/c update /data/old", "switch/dropped delete"],
    );
    prints(
        fleet,
        &format!("{plan} -o json"),
        0,
        &["switchToApply", r#""action": "delete""#],
    );
    app.place("");
    app.expect(&["Available True"]);
    assert_eq!(
        app.get("cm dropped", "{.data.k}") + &app.get("cm c", "{.data.old}"),
        ""
    );
}

/// All requests for the kinds that this suite places.
fn requests(fleet: &Fleet) -> Vec<String> {
    let kinds = [
        "configmaps",
        "namespaces",
        "deployments",
        "jobs",
        "horizontalpodautoscalers",
    ];
    let metrics = fleet.metrics();
    let counts =
        |line: &&str| line.contains(MEMBER) && kinds.iter().any(|kind| line.contains(kind));
    metrics.lines().filter(counts).map(str::to_owned).collect()
}

/// Waits until the hub renews its Lease more than one polling interval after its last request. A hub that polls never
/// does that. A hub that gets no CPU time sends no requests either, but it doesn't renew its Lease.
fn assert_no_polling(fleet: &Fleet) {
    const LONGER_THAN_A_POLL: SignedDuration = SignedDuration::from_secs(32);
    let (mut seen, mut since) = (requests(fleet), clock::now());
    within(Duration::from_secs(180), "the hub does not poll", || {
        let renewed = fleet.get(
            "hub",
            "lease windlass-hub -n fleet-system",
            "{.spec.renewTime}",
        );
        let latest = requests(fleet);
        if latest != seen {
            (seen, since) = (latest, clock::now());
        }
        let renewed = renewed.parse::<Timestamp>();
        renewed.is_ok_and(|renewed| renewed.duration_since(since) >= LONGER_THAN_A_POLL)
    });
}

pub(super) fn hub_restart_keeps_drift_timestamps_and_does_not_poll(fleet: &mut Fleet) {
    let app = App::new(fleet, "refused");
    app.config("hub", "c", &json!({"k": "1"}));
    app.config(MEMBER, "c", &json!({"k": "2"}));
    app.place("whenToTakeOver: IfNoDiff");
    app.expect(&["Applied False", "FailedToTakeOver c", "diff c /data/k 1 2"]);
    let lists = |fleet: &Fleet| {
        [
            ("long", "diffedPlacements"),
            ("refused", "diffedPlacements"),
            ("undo", "driftedPlacements"),
        ]
        .map(|(name, list)| App { fleet, name }.status()[list].clone())
    };
    let before = lists(fleet);
    assert!(before.iter().all(|objects| !list(objects).is_empty()));
    fleet.kill_hub();
    fleet.restart_agents();
    fleet.start_hub();
    eventually("the hub compares again", || {
        requests(fleet).concat().contains("dryrun")
    });
    assert_no_polling(fleet);
    assert_eq!(lists(fleet), before);
    assert_eq!(writes(fleet), Vec::<String>::new());

    let app = App {
        fleet,
        name: "refused",
    };
    app.edit("c", &json!({"k": "1"}));
    app.expect(&["Available True"]);
}
