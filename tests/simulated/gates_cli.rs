//! Classes, dependencies and metric checks in the commands and the dashboard. Each scenario covers both scopes.

mod app;
mod decisions;
mod names;

use std::path::Path;

use windlass_tests::checks::{FakePrometheus, Sample};
use windlass_tests::dashboard::Dashboard;
use windlass_tests::{Fleet, Group, eventually, fleets, root, scenarios};

use self::app::{AUTO_RUN, App};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

struct Fixture {
    prometheus: FakePrometheus,
    fleet: Fleet,
}

pub(crate) fn tests() -> Vec<Group> {
    let timers = scenarios! { || set_up(fleets::in_virtual_time::joined("gates_cli", &MEMBERS));
        decisions::aborted_run_is_retried_with_all_gates,
        names::run_commands_take_the_name_of_the_app,
        names::watch_names_what_the_next_run_waits_for,
        names::the_name_of_an_app_never_guesses_among_its_runs,
        decisions::rollback_in_progress_keeps_its_target,
        decisions::rollback_names_only_what_it_changes,
        decisions::skip_lets_one_version_pass_a_freeze,
        names::a_run_that_is_due_is_not_confused_with_the_last_one,
    };
    let processes = scenarios! { || set_up(fleets::joined("gates_cli", &MEMBERS));
        a_check_is_shown_and_skipped,
        viewers_see_checks_only_with_the_right after [a_check_is_shown_and_skipped],
        rollback_passes_over_a_version_that_failed_its_check,
        closed_gates_are_shown_with_the_hubs_times,
        decisions::rollback_holds_until_a_person_resumes,
    };
    vec![timers.build(), processes.build()]
}

fn set_up(fleet: Fleet) -> Fixture {
    for (member, stage) in MEMBERS.iter().zip(["canary", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    fleet.apply(
        "hub",
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: staged}
spec:
  stages:
    - {name: canary, labelSelector: {matchLabels: {stage: canary}}}
    - {name: prod, labelSelector: {matchLabels: {stage: prod}}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: slow}
spec:
  stages:
    - {name: canary, labelSelector: {matchLabels: {stage: canary}}, afterStageTasks: [{type: TimedWait, waitTime: 1h}]}
    - {name: prod, labelSelector: {matchLabels: {stage: prod}}, beforeStageTasks: [{type: Approval}]}
",
    );
    let prometheus = FakePrometheus::start();
    Fixture { prometheus, fleet }
}

fn dashboard(kubeconfig: &Path) -> Dashboard {
    Dashboard::start(
        kubeconfig,
        &["--port", "0", "--no-browser"],
        Path::new("true"),
    )
}

#[track_caller]
fn contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in: {text}");
    }
}

fn a_check_is_shown_and_skipped(fixture: &Fixture) {
    let apps = App::both(fixture, "skip");
    let dashboard = dashboard(&fixture.fleet.kubeconfig("hub"));
    // Only the last values are shown, so an app must not measure while the other one is tested.
    for app in &apps {
        let values = [
            "0.002", "0.003", "0.02", "0.006", "NaN", "+Inf", "0.007", "0.004",
        ];
        let mut samples = Vec::from(values.map(Sample::Value));
        samples.insert(5, Sample::Raw(503, String::new()));
        fixture.prometheus.script(&app.query(), &samples);
        app.class(&format!(
            "{AUTO_RUN}, {}",
            app.check("prod", "passes: 1000, maxFailures: 2")
        ));
        app.place("");
        let (name, run) = (&app.name, app.run(0));
        let shown = app.until(&format!("run show {run}"), "0.007, 0.004");
        contains(
            &shown,
            &[
                "(automatic)",
                "Measuring   max 0.01",
                "2 (2 allowed)",
                "waits for check \"errors\" of stage prod",
            ],
        );
        let page = dashboard
            .http
            .get(&app.page(&format!("/runs/{run}")), &[])
            .1;
        contains(&page, &["<svg class=\"chart\"", "against max 0.01"]);
        contains(
            &page,
            &["failed: 2, no data: 1, error: 1", "<td>+Inf (failed)</td>"],
        );
        let error = app
            .windlass(&format!("wait {name} --timeout 2"))
            .unwrap_err();
        contains(&error, &["is not ready after 2 s", &run]);

        let skip = |words: &str| app.windlass(&format!("run skip {run} {words}"));
        contains(
            &skip("typo").unwrap_err(),
            &["has no check typo; its checks are: errors"],
        );
        contains(
            &skip("errors canary").unwrap_err(),
            &["does not apply to stage canary"],
        );
        let mut updates = app
            .namespace()
            .is_empty()
            .then(|| dashboard.http.follow(&format!("/runs/{run}"), &[]));
        let skipped = skip("errors").unwrap();
        let watched = app
            .windlass(&format!("run watch {run} --timeout 90 -o json"))
            .unwrap();
        contains(
            watched.lines().last().unwrap(),
            &["\"state\":\"Skipped\",\"active\":false"],
        );
        let view = app.json(&format!("run show {run}"));
        let by = format!(
            "skipped by {}",
            view["stages"][1]["checks"][0]["skippedBy"]
                .as_str()
                .unwrap()
        );
        contains(&skipped, &[&by]);
        contains(&app.windlass(&format!("run show {run}")).unwrap(), &[&by]);
        updates.as_mut().map(|updates| updates.until("Skipped"));
        app.wait().unwrap();
    }
}

fn viewers_see_checks_only_with_the_right(fixture: &Fixture) {
    let fleet = &fixture.fleet;
    let roles =
        std::fs::read_to_string(root().join("docs/examples/dashboard-rights.yaml")).unwrap();
    let run = fleet.get(
        "hub",
        "stagedupdateruns -n skip-rp",
        "{.items[0].metadata.name}",
    );
    for (user, group, sees) in [
        ("allowed", "placement.windlass.dev", true),
        ("refused", "example.com", false),
    ] {
        let roles = roles.replace("placement.windlass.dev", group);
        fleet.apply("hub", &roles.replace("windlass-dashboard", user));
        fleet.apply(
            "hub",
            &format!(
                "
{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {user}, namespace: skip-rp}}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: {user}, namespace: skip-rp}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {user}-view}}
subjects: [{{kind: ServiceAccount, name: {user}, namespace: skip-rp}}]
"
            ),
        );
        let kubeconfig = fleet.account_of("hub", "skip-rp", user);
        let file = kubeconfig.display().to_string();
        for command in ["show", "watch"] {
            let words = [
                "run",
                command,
                &run,
                "-n",
                "skip-rp",
                "-o",
                "json",
                "--kubeconfig",
                &file,
            ];
            eventually(&format!("{user} can {command} the run"), || {
                fleet
                    .windlass(&words)
                    .is_ok_and(|shown| shown.contains("skippedBy") == sees)
            });
        }
        let (code, page) = dashboard(&kubeconfig)
            .http
            .get(&format!("/runs/{run}?namespace=skip-rp"), &[]);
        let found = (
            code,
            page.contains("skipped by"),
            page.contains("To see metric checks"),
        );
        assert_eq!(found, (200, sees, !sees), "{page}");
        assert!(!page.contains("class=\"notice"), "{page}");
    }
}

fn rollback_passes_over_a_version_that_failed_its_check(fixture: &Fixture) {
    let apps = App::both(fixture, "back");
    for app in &apps {
        app.measures("0");
        app.class(&format!("{AUTO_RUN}, {}", app.check("canary", "")));
        app.place("");
    }
    for app in &apps {
        app.wait().unwrap();
        app.measures("+Inf");
        app.write(1);
    }
    for app in &apps {
        contains(
            &app.wait().unwrap_err(),
            &[
                "is stalled",
                "Version 1 was not rolled out; to try again: windlass run retry",
            ],
        );
        let run = app.run(1);
        let shown = app.windlass(&format!("run show {run}")).unwrap();
        contains(
            &shown,
            &[
                "check \"errors\" of stage canary failed",
                "measured: +Inf (failed)",
            ],
        );
        let error = app.windlass(&format!("run skip {run} errors")).unwrap_err();
        contains(&error, &["has failed"]);
        app.measures("0");
    }
    // The status still says that the last version has failed, which must not end the wait for this one.
    std::thread::scope(|threads| {
        for app in &apps {
            threads.spawn(|| {
                app.write(2);
                app.wait().unwrap();
            });
        }
    });
    for app in &apps {
        assert_eq!(app.running(), ["2"; 2]);
        app.measures("+Inf");
        let frozen = "windows: [{kind: Deny, end: '2999-01-01'}]";
        app.class(&format!(
            "{AUTO_RUN}, {frozen}, {}",
            app.check("canary", "")
        ));
        let rollback = |flags: &str| app.windlass(&format!("rollback {}{flags}", app.name));
        contains(
            &rollback(" --strategy typo").unwrap_err(),
            &["StagedUpdateStrategy typo"],
        );
        let output = rollback("").unwrap();
        contains(
            &output,
            &["from version 2 to 0 on member-1, member-2, with strategy staged"],
        );
        let run = output
            .split_whitespace()
            .find(|word| word.contains("-rollback-"));
        app.windlass(&format!("run watch {} --timeout 90", run.unwrap()))
            .unwrap();
        assert_eq!(app.running(), ["0"; 2]);
    }
}

fn closed_gates_are_shown_with_the_hubs_times(fixture: &Fixture) {
    let apps = App::both(fixture, "closed");
    let dashboard = dashboard(&fixture.fleet.kubeconfig("hub"));
    for app in &apps {
        let name = &app.name;
        app.place("windlass.dev/depends-on: absent");
        let status = app.until(
            &format!("status {name} -o wide"),
            "ClassReady=False (ClassNotFound)",
        );
        contains(
            &status,
            &[
                &format!("class {name}; depends on absent"),
                "(DependencyNotFound)",
            ],
        );
        app.class(&format!(
            "{AUTO_RUN}, windows: [{{kind: Deny, end: '2999-01-01', timeZone: Asia/Tokyo}}]"
        ));
        app.place("");
    }
    for app in &apps {
        let name = &app.name;
        let opens = "2998-12-31T15:00:00Z";
        let status = app.until(
            &format!("status {name} -o wide"),
            "WindowOpen=False (WindowClosed)",
        );
        contains(&status, &[opens]);
        let shown = app.until(&format!("run show {}", app.run(0)), opens);
        assert!(
            !shown.contains("approve") && !shown.contains("run skip"),
            "{shown}"
        );
        let page = dashboard
            .http
            .get(&app.page(&format!("/placements/{name}")), &[])
            .1;
        contains(&page, &[&format!("class {name}"), opens]);
        assert!(!page.contains("WindowClosed"), "{page}");
    }
}
