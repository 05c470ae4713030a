//! The rules of the ledger (docs/reference/ledger.md).

use windlass_tests::checks::{FakePrometheus, Sample};
use windlass_tests::{Fleet, eventually};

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
            for (run, _) in app.runs() {
                fleet.kubectl("hub", &format!("delete csur {run}"));
            }
            roll_back(app, &[], expected);
        }
    }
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
