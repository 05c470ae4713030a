//! The rules of the ledger (docs/reference/ledger.md).

use serde_json::{Value, json};
use windlass_tests::checks::{FakePrometheus, Sample};
use windlass_tests::{Fleet, eventually};

use super::windows::freeze;
use super::{App, BAD, EXTERNAL, class, strategy};

const ROLLING: &str = "strategy: {rollingUpdate: {maxUnavailable: 3, unavailablePeriodSeconds: 1}}";
const BOTH: [(&str, &str, &str); 2] = [
    ("rolling", "", ROLLING),
    ("runs", "windlass.dev/class: auto", EXTERNAL),
];

/// An app that has run these versions after version 1.
fn app_after<'a>(
    fleet: &'a Fleet,
    name: &'a str,
    settings: [&str; 2],
    versions: &[&str],
) -> App<'a> {
    let app = App::new(fleet, name).place(settings[0], settings[1]);
    app.wait_until_ready("1 1 1");
    for version in versions {
        roll_out(app, version);
    }
    app
}

fn roll_out(app: App<'_>, version: &str) {
    app.push(version);
    app.wait_until_ready(&[version; 3].join(" "));
}

fn roll_back(app: App<'_>, flags: &[&str], expected: &str) {
    app.windlass(&[&["rollback", app.name, "--wait"], flags].concat());
    assert_eq!(app.versions(), [expected; 3].join(" "), "{}", app.name);
}

fn assert_rejected(app: App<'_>, expected: &str) {
    let message = app.wait_for("Stalled", "VersionNotRolledOut");
    assert!(message.contains("windlass run retry"), "{message}");
    assert!(app.try_windlass(&["wait", app.name]).is_err());
    assert_eq!(app.versions(), expected, "{}", app.name);
}

/// Overrides the version on the clusters of a stage.
fn override_stage(app: App<'_>, stage: &str, version: &str) {
    let name = app.name;
    app.fleet.apply("hub", &format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
          metadata: {{name: {stage}, namespace: {name}}},
          spec: {{placement: {{name: {name}}}, resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}],
            policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{stage: {stage}}}}}}}]}},
              jsonPatchOverrides: [{{op: replace, path: /data/version, value: '{version}'}}]}}]}}}}}}"
    ));
}

pub(super) fn rolled_back_version_returns_only_with_a_retry(fleet: &Fleet) {
    for (name, annotations, spec) in BOTH {
        let name = &format!("resumed-{name}");
        let app = app_after(fleet, name, [annotations, spec], &["2"]);
        roll_back(app, &[], "1");
        // A GitOps tool replaces the placement.
        fleet.kubectl("hub", &format!("annotate crp {name} windlass.dev/ledger-"));
        app.windlass(&["resume", name]);
        assert_rejected(app, "1 1 1");
        roll_out(app, "3");
        app.push("2");
        assert_rejected(app, "3 3 3");
        app.windlass(&["run", "retry", name]);
        app.wait_until_ready("2 2 2");
        roll_back(app, &[], "3");
    }
}

pub(super) fn going_back_past_a_version_rejects_it_until_it_is_named(fleet: &Fleet) {
    for (name, annotations, spec) in BOTH {
        let name = &format!("past-{name}");
        let app = app_after(fleet, name, [annotations, spec], &["2", "3"]);
        roll_back(app, &["--to", "0"], "1");
        app.push("2");
        app.windlass(&["resume", name]);
        assert_rejected(app, "1 1 1");
        roll_out(app, "4");
        roll_back(app, &[], "1");
        app.windlass(&["resume", name]);
        roll_back(app, &["--to", "2"], "3");
    }
}

pub(super) fn new_cluster_gets_the_target_of_a_rollback_after_the_resume(fleet: &Fleet) {
    for (name, annotations, spec) in BOTH {
        let name = &format!("joined-{name}");
        let app = App::new(fleet, name).place_on(&[1, 2], annotations, spec);
        app.wait_until_ready("1 1 -");
        app.push("2");
        app.wait_until_ready("2 2 -");
        app.windlass(&["rollback", name, "--wait"]);
        app.windlass(&["resume", name]);
        app.place_on(&[1, 2, 3], annotations, spec);
        app.wait_for_versions("1 1 1");
        assert_rejected(app, "1 1 1");
    }
}

pub(super) fn rollback_restores_overrides_although_all_runs_are_deleted(fleet: &Fleet) {
    for (name, annotations, spec) in BOTH {
        let name = &format!("deleted-{name}");
        let app = app_after(fleet, name, [annotations, spec], &["2"]);
        for version in ["a", "b"] {
            app.override_with(version);
            app.wait_until_ready(&[version; 3].join(" "));
        }
        for expected in ["a", "2", "1"] {
            delete_runs(app);
            roll_back(app, &[], expected);
        }
    }
}

fn delete_runs(app: App<'_>) {
    for (run, _) in app.runs() {
        app.fleet.kubectl("hub", &format!("delete csur {run}"));
    }
}

fn ledger(app: App<'_>) -> Value {
    let path = r"{.metadata.annotations.windlass\.dev/ledger}";
    serde_json::from_str(&app.fleet.get("hub", &format!("crp {}", app.name), path)).unwrap()
}

/// Creates a run of the strategy `plain`, and returns its kind and name.
fn start_run(app: App<'_>, index: u64, annotations: &str) -> String {
    let name = app.name;
    app.fleet.apply("hub", &format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateRun,
          metadata: {{name: {name}-by-hand-{index}, annotations: {{{annotations}}}}},
          spec: {{placementName: {name}, stagedRolloutStrategyName: plain, resourceSnapshotIndex: '{index}', state: Run}}}}"
    ));
    format!("csur {name}-by-hand-{index}")
}

pub(super) fn deleted_override_returns_although_all_runs_are_deleted(fleet: &Fleet) {
    let app = app_after(
        fleet,
        "undeleted",
        ["windlass.dev/class: auto", EXTERNAL],
        &[],
    );
    app.override_with("a");
    app.wait_until_ready("a a a");
    app.push("2");
    app.run("1/True");
    fleet.kubectl("hub", "delete resourceoverride version -n undeleted");
    app.wait_until_ready("2 2 2");
    delete_runs(app);
    roll_back(app, &[], "a");
    // Without the ledger, nothing needs the snapshot.
    delete_runs(app);
    fleet.kubectl("hub", "delete crp undeleted");
    eventually("the snapshot is gone", || {
        let all = "resourceoverridesnapshots -n undeleted";
        fleet
            .get("hub", all, "{.items[*].metadata.name}")
            .is_empty()
    });
}

pub(super) fn rollback_restores_the_apply_strategy_during_a_freeze(fleet: &Fleet) {
    for (name, gates, kind) in [
        (
            "applied-rolling",
            "",
            "rollingUpdate: {maxUnavailable: 3, unavailablePeriodSeconds: 1}",
        ),
        (
            "applied-runs",
            "autoRun: {strategyName: plain},",
            "type: External",
        ),
    ] {
        let annotations = &format!("windlass.dev/class: {name}");
        class(fleet, name, &format!("{gates} {}", freeze("2001-01-01")));
        let app = app_after(
            fleet,
            name,
            [annotations, &format!("strategy: {{{kind}}}")],
            &[],
        );
        app.windlass(&["pause", name]);
        app.push("2");
        app.place(
            annotations,
            &format!("strategy: {{{kind}, applyStrategy: {{type: ServerSideApply}}}}"),
        );
        app.windlass(&["resume", name]);
        app.wait_until_ready("2 2 2");
        let strategies = || {
            let all = format!("clusterresourcebindings -l kubernetes-fleet.io/parent-CRP={name}");
            fleet.get("hub", &all, "{.items[*].spec.applyStrategy.type}")
        };
        assert_eq!(strategies(), ["ServerSideApply"; 3].join(" "));
        class(fleet, name, &format!("{gates} {}", freeze("2999-01-01")));
        roll_back(app, &[], "1");
        assert_eq!(strategies(), ["ClientSideApply"; 3].join(" "));
        // This version is later, but has run on all clusters.
        roll_back(app, &["--to", "1"], "2");
        assert_eq!(strategies(), ["ServerSideApply"; 3].join(" "));
    }
}

pub(super) fn hub_refuses_a_request_if_the_clusters_have_moved_on(fleet: &Fleet) {
    for (name, annotations, spec) in BOTH {
        let name = &format!("stale-{name}");
        let app = app_after(fleet, name, [annotations, spec], &["2"]);
        let (seen, path) = (
            ledger(app),
            r"{.metadata.annotations.kubernetes-fleet\.io/resource-hash}",
        );
        let hash = fleet.get(
            "hub",
            &format!("clusterresourcesnapshot {name}-0-snapshot"),
            path,
        );
        let request = json!({"index": 0, "hash": hash, "version": seen["previous"], "leaves": seen["running"]});
        roll_out(app, "3");
        let message = if annotations.is_empty() {
            fleet.kubectl(
                "hub",
                &format!(
                    "annotate crp {name} windlass.dev/pause=true windlass.dev/rollback-to={request}"
                ),
            );
            app.wait_for("RollbackComplete", "RollbackFailed")
        } else {
            let run = start_run(app, 0, &format!("windlass.dev/rollback-to: '{request}'"));
            app.wait_for("RollbackComplete", "RollbackFailed");
            fleet.condition(&run, "Initialized", "message")
        };
        assert!(message.contains("moved on to version 2"), "{message}");
        assert_eq!(app.versions(), "3 3 3");
        roll_back(app, &[], "2");
    }
}

pub(super) fn new_cluster_gets_what_has_passed_its_stage_and_goes_back_with_it(fleet: &Fleet) {
    let stages = "[{name: many, labelSelector: {matchLabels: {stage: prod}}},
        {name: prod, labelSelector: {matchLabels: {stage: canary}}, beforeStageTasks: [{type: Approval}]}]";
    strategy(fleet, "reversed", stages);
    class(fleet, "reversed", "autoRun: {strategyName: reversed}");
    for (name, decision, expected) in [
        ("early-good", "approve", "2 2 2"),
        ("early-bad", "abort", "1 1 1"),
    ] {
        let app = App::new(fleet, name);
        let select = |on| app.place_on(on, "windlass.dev/class: reversed", EXTERNAL);
        select(&[1, 2]).approve("0");
        app.settle("1 1 -");
        app.push("2");
        let run = app.run("1/Open");
        fleet.wait_for_reason(&format!("csur {run}"), "Progressing", "UpdateRunWaiting");
        select(&[1, 2, 3]).wait_for_versions("1 2 2");
        app.windlass(&["run", decision, &run]);
        app.wait_for_versions(expected);
    }
}

pub(super) fn new_cluster_gets_an_earlier_version_if_only_that_has_passed_its_stage(fleet: &Fleet) {
    let app = App::new(fleet, "returning");
    let select = |on| app.place_on(on, "windlass.dev/class: approved", EXTERNAL);
    select(&[1, 2]).approve("0");
    app.settle("1 1 -");
    fleet.kubectl("hub", "label cluster member-2 stage=canary --overwrite");
    app.push("2");
    app.settle("2 2 -");
    select(&[1, 2, 3]).wait_for_versions("2 2 1");
    app.approve("+1");
    app.wait_until_ready("2 2 2");
    fleet.kubectl("hub", "label cluster member-2 stage=prod --overwrite");
}

pub(super) fn resumed_cluster_catches_up_although_all_runs_are_deleted(fleet: &Fleet) {
    let app = App::new(fleet, "missed").place("", EXTERNAL);
    let roll_out = |index: u64| {
        eventually("the version is stored", || {
            let snapshot = format!("clusterresourcesnapshot missed-{index}-snapshot");
            !fleet.get("hub", &snapshot, "{.kind}").is_empty()
        });
        fleet.wait_for_reason(
            &start_run(app, index, ""),
            "Succeeded",
            "UpdateRunSucceeded",
        );
    };
    roll_out(0);
    app.windlass(&["pause", "cluster/member-2"]);
    app.push("2");
    roll_out(1);
    assert_eq!(app.versions(), "2 1 2");
    delete_runs(app);
    app.windlass(&["resume", "cluster/member-2"]);
    app.wait_until_ready("2 2 2");
}

pub(super) fn fix_replaces_a_rollback_that_waits_for_an_approval(fleet: &Fleet) {
    let app = App::new(fleet, "overtaken").place("windlass.dev/class: approved", EXTERNAL);
    for (index, version) in [("0", "1"), ("1", "2")] {
        app.push(version);
        app.approve(index);
        app.settle(&[version; 3].join(" "));
    }
    app.windlass(&["rollback", app.name]);
    let run = format!("csur {}", app.run("0/Open"));
    fleet.wait_for_reason(&run, "Progressing", "UpdateRunWaiting");
    app.push("3");
    app.wait_for("AutoRun", "RunInProgress");
    assert_eq!(app.versions(), "1 2 2");
    app.windlass(&["resume", app.name]);
    app.wait_for_versions("3 2 2");
    app.approve("2");
    app.wait_until_ready("3 3 3");
    // The version that the rollback has left stays rejected.
    app.windlass(&["rollback", app.name]);
    app.approve("0");
    app.wait_for_versions("1 1 1");
}

pub(super) fn rollback_to_an_unrecorded_version_warns_about_its_overrides(fleet: &Fleet) {
    let app = App::new(fleet, "unrecorded").place("", EXTERNAL);
    app.wait_for("Ready", "RolloutPending");
    app.push("2");
    app.override_with("a");
    eventually("the version and the override are stored", || {
        let all = [
            "clusterresourcesnapshot unrecorded-1-snapshot",
            "resourceoverridesnapshot version-0 -n unrecorded",
        ];
        all.iter()
            .all(|it| !fleet.get("hub", it, "{.kind}").is_empty())
    });
    fleet.wait_for_reason(&start_run(app, 1, ""), "Succeeded", "UpdateRunSucceeded");
    let output = app
        .try_windlass(&["rollback", app.name, "--to", "0"])
        .unwrap();
    assert!(
        output.starts_with("The hub has no record of the overrides of version 0"),
        "{output}"
    );
    app.run("0/True");
    assert_eq!(app.versions(), "a a a");
}

pub(super) fn retry_that_reaches_no_cluster_is_never_the_version_before(fleet: &Fleet) {
    for (name, annotations, spec) in BOTH {
        let name = &format!("untried-{name}");
        let app = app_after(fleet, name, [annotations, spec], &["2"]);
        roll_back(app, &[], "1");
        app.windlass(&["run", "retry", name]);
        eventually("the version is no longer rejected", || {
            ledger(app)["versions"][1]["outcome"] == "Open"
        });
        app.push("3");
        app.windlass(&["resume", name]);
        app.wait_until_ready("3 3 3");
        roll_back(app, &[], "1");
    }
}

pub(super) fn rollback_does_not_reject_a_fix_that_waits(fleet: &Fleet) {
    for (name, gates, spec) in [
        ("held-rolling", "", ROLLING),
        ("held-runs", "autoRun: {strategyName: plain},", EXTERNAL),
    ] {
        let freeze_until = |end| class(fleet, name, &format!("{gates} {}", freeze(end)));
        freeze_until("2001-01-01");
        let app = app_after(
            fleet,
            name,
            [&format!("windlass.dev/class: {name}"), spec],
            &["2"],
        );
        freeze_until("2999-01-01");
        app.push("3");
        app.wait_for("WindowOpen", "WindowClosed");
        roll_back(app, &[], "1");
        freeze_until("2001-01-01");
        app.windlass(&["resume", name]);
        app.wait_until_ready("3 3 3");
    }
}

pub(super) fn version_before_outlasts_those_that_no_cluster_has_had(fleet: &Fleet) {
    let app = app_after(
        fleet,
        "skipped",
        ["", &format!("{ROLLING}, revisionHistoryLimit: 2")],
        &[],
    );
    app.windlass(&["pause", app.name]);
    for (index, version) in [(1, "2"), (2, "3"), (3, "4")] {
        app.push(version);
        eventually("the version is stored", || {
            let snapshot = format!("clusterresourcesnapshot skipped-{index}-snapshot");
            !fleet.get("hub", &snapshot, "{.kind}").is_empty()
        });
    }
    app.windlass(&["resume", app.name]);
    app.wait_until_ready("4 4 4");
    roll_back(app, &[], "1");
}

pub(super) fn failed_run_does_not_finish_an_aborted_rollback(fleet: &Fleet) {
    let app = App::new(fleet, "called-off").place("windlass.dev/class: approved", EXTERNAL);
    for (index, version) in [("0", "1"), ("1", "2")] {
        app.push(version);
        app.approve(index);
        app.settle(&[version; 3].join(" "));
    }
    app.windlass(&["rollback", app.name]);
    let run = app.run("0/Open");
    fleet.wait_for_reason(&format!("csur {run}"), "Progressing", "UpdateRunWaiting");
    app.windlass(&["run", "abort", &run]);
    app.run("0/False");
    app.override_with(BAD);
    app.windlass(&["resume", app.name]);
    app.run("1/False");
    assert!(app.versions().ends_with(" 2 2"), "{}", app.versions());
}

pub(super) fn failed_version_gets_no_run_if_it_is_applied_again(fleet: &Fleet) {
    let app = app_after(
        fleet,
        "refailed",
        ["windlass.dev/class: auto", EXTERNAL],
        &[],
    );
    app.override_with(BAD);
    fleet.kubectl("hub", &format!("delete csur {}", app.run("0/False")));
    app.override_with("good");
    app.settle("good good good");
    app.override_with(BAD);
    assert_rejected(app, "good good good");
    assert_eq!(app.results(), "0/True 0/True");
}

pub(super) fn run_passes_over_a_stage_only_if_its_content_has_passed_there(fleet: &Fleet) {
    let prometheus = FakePrometheus::start();
    let stages = "[{name: canary, labelSelector: {matchLabels: {stage: canary}}, afterStageTasks: [{type: TimedWait, waitTime: 20s}]},
        {name: prod, labelSelector: {matchLabels: {stage: prod}}, beforeStageTasks: [{type: Approval}]}]";
    strategy(fleet, "soaking", stages);
    let check = format!(
        "{{name: errors, stages: [canary], prometheus: {{url: '{}'}}, query: over, max: '1', interval: 1s}}",
        prometheus.url()
    );
    class(
        fleet,
        "soaking",
        &format!("autoRun: {{strategyName: soaking, onNewVersion: Replace}}, checks: [{check}]"),
    );
    prometheus.script("over", &[Sample::Value("0")]);
    let app = App::new(fleet, "over").place("windlass.dev/class: soaking", EXTERNAL);
    let open = |index: &str| app.run(&format!("{index}/Open"));
    let of_canary = |run: &str, path: &str| {
        fleet.get(
            "hub",
            &format!("csur {run}"),
            &format!("{{.status.stagesStatus[0]{path}}}"),
        )
    };
    // Approves production, and returns the conditions of the canary's waiting time.
    let approve = |run: &str| {
        eventually("the canary has passed", || {
            of_canary(run, ".conditions[*].type").contains("Succeeded")
        });
        eventually("production is approved", || {
            app.try_windlass(&["run", "approve", run]).is_ok()
        });
        of_canary(run, ".afterStageTaskStatus[0].conditions[*].type")
    };
    approve(&open("0"));
    app.settle("1 1 1");

    override_stage(app, "prod", "p");
    assert_eq!(approve(&open("0")), "Skipped");
    app.settle("1 p p");

    // No cluster changes after the canary, so production asks for no approval.
    override_stage(app, "canary", "c");
    app.wait_until_ready("c p p");

    override_stage(app, "canary", "unchecked");
    app.wait_for_versions("unchecked p p");
    let first = open("0");
    override_stage(app, "prod", "q");
    app.run("0/False");
    let second = open("0");
    assert_ne!(first, second);
    assert_eq!(approve(&second), "WaitTimeElapsed");
    app.settle("unchecked q q");
}
