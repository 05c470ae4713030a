//! The commands for a bad day, and what the status and the dashboard show of them.

use windlass_tests::eventually;

use super::app::{AUTO_RUN, App};
use super::{Fixture, contains, dashboard};

const SLOW: &str = "autoRun: {strategyName: slow}";

/// One app in each scope, whose version 0 has succeeded.
pub(super) fn placed<'a>(fixture: &'a Fixture, name: &str) -> [App<'a>; 2] {
    let apps = App::both(fixture, name);
    for app in &apps {
        app.class(AUTO_RUN);
        app.place("");
    }
    for app in &apps {
        app.wait().unwrap();
    }
    apps
}

pub(super) fn runs(app: &App<'_>, versions: [&str; 2]) {
    eventually(&format!("{} runs {versions:?}", app.name), || {
        app.running() == versions
    });
}

/// Runs a command that names the app after these words.
pub(super) fn command(app: &App<'_>, words: &str) -> String {
    app.windlass(&format!("{words} {}", app.name)).unwrap()
}

pub(super) fn rollback_holds_until_a_person_resumes(fixture: &Fixture) {
    let dashboard = dashboard(&fixture.fleet.kubeconfig("hub"));
    for app in &placed(fixture, "hold") {
        app.write(1);
        app.wait().unwrap();
        app.class(SLOW);
        contains(
            &command(app, "rollback --strategy slow"),
            &["The placement is paused"],
        );
        runs(app, ["0", "1"]);
        contains(
            &command(app, "rollback --now"),
            &["already goes back", "skips all waiting times"],
        );
        runs(app, ["0", "0"]);

        app.class(AUTO_RUN);
        app.write(2);
        contains(
            &app.wait().unwrap_err(),
            &["is stalled", "paused by ", "(rollback to version 0)"],
        );
        app.place("");
        contains(&command(app, "status"), &["paused by "]);
        let page = dashboard
            .http
            .get(&app.page(&format!("/placements/{}", app.name)), &[]);
        contains(&page.1, &["paused by "]);
        let history = app.json(&format!("history {}", app.name));
        assert_eq!(
            history["versions"].as_array().unwrap().len(),
            3,
            "{history}"
        );
        contains(
            &command(app, "history"),
            &["member-1", "changed: ConfigMap", "rollback-0"],
        );
        assert_eq!(app.running(), ["0", "0"]);

        command(app, "resume");
        app.wait().unwrap();
        assert_eq!(app.running(), ["2", "2"]);
    }
}

pub(super) fn rollback_in_progress_keeps_its_target(fixture: &Fixture) {
    for app in &placed(fixture, "target") {
        for version in 1..=3 {
            app.write(version);
            app.wait().unwrap();
        }
        app.class(SLOW);
        contains(
            &command(app, "rollback --to 1 --strategy slow"),
            &[
                "It waits for the approval of stage prod, and for the waiting time of stage canary",
                &format!("To skip that: windlass rollback {} --now", app.name),
            ],
        );
        runs(app, ["1", "3"]);
        for words in ["rollback", "rollback --now --wait"] {
            contains(&command(app, words), &["already goes back to version 1"]);
        }
        assert_eq!(app.running(), ["1", "1"]);
        contains(
            &command(app, "status"),
            &["2 of 2 clusters have version 1", "(rollback to version 1)"],
        );

        // After its end, the next one goes further.
        command(app, "rollback --now --wait");
        assert_eq!(app.running(), ["0", "0"]);
        contains(
            &command(app, "status"),
            &["2 of 2 clusters have version 0", "(rollback to version 0)"],
        );
    }
}

pub(super) fn rollback_names_only_what_it_changes(fixture: &Fixture) {
    for app in &placed(fixture, "canary") {
        app.class(SLOW);
        app.write(1);
        runs(app, ["1", "0"]);
        contains(
            &command(app, "rollback --now --wait"),
            &[
                "from version 1 to 0 on member-1, with",
                "2 of 2 clusters have version 0",
            ],
        );
        app.until(
            &format!("history {}", app.name),
            "1 cluster updated, 1 unchanged",
        );
        let status = command(app, "status");
        assert!(!status.contains("to try again"), "{status}");
    }
}

pub(super) fn aborted_run_is_retried_with_all_gates(fixture: &Fixture) {
    for app in &placed(fixture, "abort") {
        app.class(SLOW);
        app.write(1);
        runs(app, ["1", "0"]);
        let run = app.run(1);
        command(app, "run abort");
        contains(&app.wait().unwrap_err(), &["The run was aborted by ", &run]);
        assert_eq!(app.running(), ["0", "0"]);
        assert_eq!(app.json(&format!("run show {run}"))["state"], "Aborted");

        let printed = app.windlass(&format!("run retry {run}")).unwrap();
        let retry = printed
            .split(' ')
            .find(|it| it.contains("-retry-"))
            .unwrap();
        let retry = retry.rsplit('/').next().unwrap();
        let shown = app.until(&format!("run show {retry}"), "Stage canary waits");
        contains(&shown, &["Requested by "]);
        assert_eq!(app.running(), ["1", "0"]);
        let again = app.windlass(&format!("run retry {}", app.name));
        contains(&again.unwrap_err(), &["has not ended"]);
    }
}

pub(super) fn skip_lets_one_version_pass_a_freeze(fixture: &Fixture) {
    for app in &placed(fixture, "hotfix") {
        app.class(&format!(
            "{AUTO_RUN}, windows: [{{kind: Deny, end: '2999-01-01'}}]"
        ));
        app.write(1);
        let printed = command(app, "run skip --windows");
        contains(&printed, &["Version 1 passes the windows, as decided by "]);
        app.wait().unwrap();
        app.write(2);
        app.until(
            &format!("run show {}", app.run(2)),
            "waits for the next window",
        );
        assert_eq!(app.running(), ["1", "1"]);
    }
}
