//! A gate is closed unless somebody opens it.

use std::time::Duration;

use windlass_tests::{Fleet, eventually, unchanged_for, within};

use super::{App, BAD, EXTERNAL, MEMBERS, ROLLING, class};

const APPROVED: &str = "autoRun: {strategyName: approved}";
const FREEZE: &str = "windows: [{kind: Deny, start: '2000-01-01', end: '2999-01-01'}]";

impl App<'_> {
    /// Places the app with a class of its own name.
    fn place_with_class(self, class_spec: &str, spec: &str) -> Self {
        class(self.fleet, self.name, class_spec);
        self.place(&format!("windlass.dev/class: {}", self.name), spec)
    }

    fn drop_class(self) {
        let command = format!("annotate crp {} windlass.dev/class-", self.name);
        self.fleet.kubectl("hub", &command);
    }

    fn deploy(self, container: &str) {
        let (name, labels) = (self.name, "{app: web}");
        let manifest = format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: {name}}},
              spec: {{selector: {{matchLabels: {labels}}}, template: {{metadata: {{labels: {labels}}},
                spec: {{containers: [{{name: web, {container}}}]}}}}}}}}"
        );
        self.fleet.apply("hub", &manifest);
    }

    fn images(self) -> [String; 3] {
        let object = format!("-n {} deployment web", self.name);
        MEMBERS.map(|it| {
            self.fleet
                .get(it, &object, "{.spec.template.spec.containers[0].image}")
        })
    }

    fn add_refused_object(self) {
        let name = self.name;
        let manifest = format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope,
              metadata: {{name: side, namespace: {name}}}, data: {{bad: {{apiVersion: v1, kind: ConfigMap,
                metadata: {{name: bad, namespace: {name}}}, data: {{'a b': c}}}}}}}}"
        );
        self.fleet.apply("hub", &manifest);
    }

    fn wait_until_canary_fails(self) {
        let run = format!("csur {}", self.run("1/Open"));
        let canary =
            "{.status.stagesStatus[0].clusters[0].conditions[?(@.type=='Succeeded')].status}";
        within(Duration::from_mins(2), "the canary has failed", || {
            self.fleet.get("hub", &run, canary) == "False"
        });
    }

    /// Makes another version with the same objects.
    fn change_apply_strategy(self) {
        let patch =
            r#"{"spec":{"strategy":{"applyStrategy":{"comparisonOption":"FullComparison"}}}}"#;
        let command = format!("patch crp {} --type=merge -p {patch}", self.name);
        self.fleet.kubectl("hub", &command);
    }

    /// Waits until the hub has planned with the present state, and checks that nothing has moved.
    fn stays_on(self, expected: &str) {
        drop(self.fleet.settled(|_| true));
        assert_eq!(self.versions(), expected, "{}", self.name);
        assert_eq!(self.condition("Ready", "status"), "False", "{}", self.name);
    }
}

pub(super) fn class_with_auto_run_needs_no_strategy(fleet: &Fleet) {
    for (name, spec) in [("unset", "strategy: {}"), ("rolling", ROLLING)] {
        let app = App::new(fleet, name).place("windlass.dev/class: approved", spec);
        app.wait_for_versions("1 - -");
        app.wait_for("Ready", "RolloutPending");
        app.stays_on("1 - -");
        app.approve("0");
        app.wait_until_ready("1 1 1");

        // The status has the form of a rolling update, also if only an override waits.
        app.override_with("1a");
        app.wait_for_versions("1a 1 1");
        app.wait_for(
            "ClusterResourcePlacementRolloutStarted",
            "RolloutNotStartedYet",
        );
        app.windlass(&["run", "abort", name]);
        app.wait_for_versions("1 1 1");
    }
}

pub(super) fn checks_without_auto_run_hold_a_rolling_update(fleet: &Fleet) {
    let checks = |dry_run| {
        format!(
            "checks: [{{name: up, prometheus: {{url: 'http://127.0.0.1:1'}}, query: up, min: '1', dryRun: {dry_run}}}]"
        )
    };
    let app = App::new(fleet, "unmeasured").place_with_class(&checks(true), ROLLING);
    app.wait_until_ready("1 1 1");
    class(fleet, app.name, &checks(false));
    app.wait_for("ClassReady", "ChecksNeedRuns");
    assert_eq!(app.condition("Ready", "status"), "True");

    app.push("2");
    let message = app.wait_for("Stalled", "ChecksNeedRuns");
    assert!(message.contains("add autoRun"), "{message}");
    app.drop_class();
    app.wait_for("Stalled", "ClassRemoved");
    app.change_apply_strategy();
    app.stays_on("1 1 1");
    app.push("3");
    app.wait_until_ready("3 3 3");
}

pub(super) fn removing_auto_run_releases_no_version(fleet: &Fleet) {
    type Removal = fn(App<'_>);
    let removals: [(&str, Removal); 3] = [
        ("reference", |app| app.drop_class()),
        ("field", |app| class(app.fleet, app.name, "windows: []")),
        ("object", |app| {
            let command = format!("delete pclass {}", app.name);
            app.fleet.kubectl("hub", &command);
            app.wait_for("ClassReady", "ClassNotFound");
            app.stays_on("2 1 1");
            app.drop_class();
        }),
    ];
    for (name, remove) in removals {
        let app = App::new(fleet, name).place_with_class(APPROVED, ROLLING);
        app.approve("0");
        app.wait_until_ready("1 1 1");
        app.push("2");
        app.wait_for_versions("2 1 1");
        remove(app);
        eventually("no run is automatic", || {
            app.condition("AutoRun", "reason").is_empty()
        });
        app.stays_on("2 1 1");

        fleet.kubectl("hub", &format!("delete csur {}", app.run("1/Open")));
        app.wait_for("Stalled", "VersionNotRolledOut");
        app.stays_on("2 1 1");
        app.change_apply_strategy();
        app.stays_on("2 1 1");
        app.push("3");
        app.wait_until_ready("3 3 3");
    }
}

pub(super) fn removing_a_freeze_with_its_class_releases_no_version(fleet: &Fleet) {
    let app = App::new(fleet, "thawed").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    app.place_with_class(FREEZE, ROLLING);
    app.wait_for("ClassReady", "ClassValid");
    app.push("2");
    app.wait_for("Ready", "WindowClosed");
    app.drop_class();
    let message = app.wait_for("Stalled", "ClassRemoved");
    assert!(message.contains("run skip thawed --windows"), "{message}");
    app.stays_on("1 1 1");
    app.windlass(&["run", "skip", "thawed", "--windows"]);
    app.wait_until_ready("2 2 2");
}

pub(super) fn run_waits_for_the_windows_of_a_removed_class(fleet: &Fleet) {
    let spec = format!("autoRun: {{strategyName: plain}}, {FREEZE}");
    let app = App::new(fleet, "frozen").place_with_class(&spec, EXTERNAL);
    app.wait_for("WindowOpen", "WindowClosed");
    app.drop_class();
    app.wait_for("ClassReady", "ClassRemoved");
    app.stays_on("- - -");
    app.windlass(&["run", "abort", "frozen"]);
    app.wait_for("ClassReady", "");
    app.stays_on("- - -");
    app.windlass(&["run", "retry", "frozen"]);
    app.wait_until_ready("1 1 1");
}

pub(super) fn automatic_run_goes_back_after_a_refusal_unless_a_threshold_says_stop(fleet: &Fleet) {
    for (name, threshold, has_gone_back) in [
        ("plain", "", true),
        ("counted", "failureThreshold: {maxFailures: 0}", true),
        (
            "stopped",
            "failureThreshold: {maxFailures: 0, onExceeded: Stop}",
            false,
        ),
    ] {
        let spec = format!("autoRun: {{strategyName: plain, {threshold}}}");
        let app = App::new(fleet, name).place_with_class(&spec, "strategy: {}");
        app.settle("1 1 1");
        app.override_with(BAD);
        let run = format!("csur {}", app.run("0/False"));
        let rolled_back = fleet.condition(&run, "RolledBack", "status");
        assert_eq!(rolled_back == "True", has_gone_back, "{name}");
        app.wait_for("Stalled", "VersionNotRolledOut");
        assert_eq!(app.versions(), "1 1 1", "{name}");
    }
}

pub(super) fn automatic_run_goes_back_after_a_crash_and_waits_for_a_slow_cluster(fleet: &Fleet) {
    let no_room = "image: 'web:2', resources: {requests: {cpu: '9999'}}";
    for (name, container, result) in [
        ("crashing", "image: 'crash-after-3:2'", "1/False"),
        ("slow", no_room, "1/Open"),
    ] {
        let app = App::new(fleet, name);
        app.deploy("image: 'web:1'");
        app.place("windlass.dev/class: approved", "strategy: {}");
        app.approve("0");
        app.wait_until_ready("1 1 1");
        app.deploy(container);
        let run = format!("csur {}", app.run("1/Open"));
        within(Duration::from_mins(6), "the run ends or is stuck", || {
            let reason = fleet.condition(&run, "Progressing", "reason");
            ["UpdateRunFailed", "UpdateRunStuck"].contains(&&*reason)
        });
        assert_eq!(app.results(), format!("0/True {result}"));
        let canary = if name == "slow" { "web:2" } else { "web:1" };
        assert_eq!(app.images(), [canary, "web:1", "web:1"]);
    }
}

pub(super) fn earlier_drift_hides_no_refusal_from_a_run(fleet: &Fleet) {
    let keeps_drift = "strategy: {applyStrategy: {whenToApply: IfNotDrifted}}";
    let app = App::new(fleet, "drifted").place("windlass.dev/class: approved", keeps_drift);
    app.approve("0");
    app.wait_until_ready("1 1 1");
    let edit = r#"{"data":{"version":"edited"}}"#;
    fleet.kubectl(
        MEMBERS[0],
        &format!("-n drifted patch configmap app --type=merge -p {edit}"),
    );
    eventually("the drift is reported", || {
        app.condition("Ready", "status") == "False"
    });
    // Conditions have whole seconds.
    unchanged_for(Duration::from_secs(5), || ());
    app.add_refused_object();
    app.wait_until_canary_fails();
}

pub(super) fn earlier_refusal_hides_no_crash_from_a_run(fleet: &Fleet) {
    let app = App::new(fleet, "twice");
    app.deploy("image: 'web:1'");
    app.add_refused_object();
    app.place("windlass.dev/class: approved", "strategy: {}");
    app.wait_for("Stalled", "VersionNotRolledOut");
    app.deploy("image: 'crash-after-3:2'");
    app.wait_until_canary_fails();
}

pub(super) fn first_version_that_fails_stalls_the_app(fleet: &Fleet) {
    let app = App::new(fleet, "first");
    app.override_with(BAD);
    app.place("windlass.dev/class: approved", "strategy: {}");
    let message = app.wait_for("Stalled", "VersionNotRolledOut");
    assert!(message.contains("windlass run retry"), "{message}");
    app.override_with("2");
    app.approve("0");
    app.wait_until_ready("2 2 2");
}

pub(super) fn rollback_of_a_rolling_update_outlasts_a_new_class(fleet: &Fleet) {
    let app = App::new(fleet, "undone").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    app.push("2");
    app.wait_until_ready("2 2 2");
    app.windlass(&["rollback", "undone", "--wait"]);
    fleet.kubectl("hub", "annotate crp undone windlass.dev/class=approved");
    app.wait_for("AutoRun", "VersionNotRolledOut");
    app.stays_on("1 1 1");
    assert_eq!(app.condition("RollbackComplete", "reason"), "RolledBack");
    assert_eq!(app.results(), "");
    app.windlass(&["resume", "undone"]);
    app.stays_on("1 1 1");
    app.windlass(&["run", "retry", "undone"]);
    app.wait_for("Ready", "RolloutPending");
    app.wait_for_versions("2 1 1");
}
