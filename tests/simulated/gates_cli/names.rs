//! The commands for update runs take the name of the app.

use super::app::{AUTO_RUN, App};
use super::decisions::{command, placed, runs};
use super::{Fixture, contains};

const APPROVED: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: approved}
spec:
  stages:
    - {name: canary, labelSelector: {matchLabels: {stage: canary}}}
    - {name: prod, labelSelector: {matchLabels: {stage: prod}}, beforeStageTasks: [{type: Approval}]}
";

/// Rolls out a version up to the approval before prod, and returns the name of its run.
fn ask_for_approval(app: &App<'_>, version: u8) -> String {
    app.fixture.fleet.apply("hub", APPROVED);
    app.class("autoRun: {strategyName: approved}");
    app.write(version);
    let run = app.run(version);
    app.until(&format!("run show {run}"), "to approve: ");
    run
}

fn refusal(app: &App<'_>, words: &str) -> String {
    app.windlass(&format!("{words} {}", app.name)).unwrap_err()
}

pub(super) fn run_commands_take_the_name_of_the_app(fixture: &Fixture) {
    for app in &placed(fixture, "named") {
        let (name, first) = (&app.name, app.run(0));
        assert_eq!(app.json(&format!("run show {name}"))["run"], first);
        for words in ["run approve", "run stop", "run start", "run abort"] {
            contains(
                &refusal(app, words),
                &["has no update run in progress", &first],
            );
        }

        let run = ask_for_approval(app, 1);
        let forms = match app.namespace() {
            "" => [name.clone(), format!("crp/{name}"), format!("csur/{run}")],
            _ => [name.clone(), format!("rp/{name}"), format!("{name}/{name}")],
        };
        for form in forms {
            assert_eq!(app.json(&format!("run show {form}"))["run"], run, "{form}");
        }
        contains(
            &command(app, "run stop"),
            &[&run, &format!("windlass run resume {name} ")],
        );
        app.until(&format!("run show {name}"), "Stopped");
        contains(&command(app, "run resume"), &[&run, "resumes"]);
        app.until(&format!("run show {name}"), "Stage prod waits");
        let other_stage = app.windlass(&format!("run approve {name} canary"));
        contains(
            &other_stage.unwrap_err(),
            &["stage canary needs no approval"],
        );
        assert_eq!(app.running(), ["1", "0"]);
        contains(
            &command(app, "run approve"),
            &[&run, "(stage prod)", "rolls out version 1"],
        );
        contains(
            &command(app, "run watch --timeout 90"),
            &[&run, "Succeeded"],
        );
        runs(app, ["1", "1"]);

        app.class(AUTO_RUN);
        app.write(2);
        app.until(&format!("history {name} -o name"), "-2-snapshot");
        contains(
            &command(app, "run watch --timeout 90"),
            &[&app.run(2), "Succeeded"],
        );

        ask_for_approval(app, 3);
        command(app, "run abort");
        app.until(&format!("run list {name}"), "0/2 (1 back)");
    }
}

pub(super) fn watch_names_what_the_next_run_waits_for(fixture: &Fixture) {
    for app in &placed(fixture, "later") {
        let status = format!("status {}", app.name);
        command(app, "pause");
        app.write(1);
        app.until(&status, "Paused");
        contains(&refusal(app, "run watch"), &[&app.run(0), "still waits"]);

        app.class("autoRun: {strategyName: staged, settleTime: 1h}");
        command(app, "resume");
        app.until(&status, "has not changed for");
        contains(
            &refusal(app, "run watch --timeout 2"),
            &["has not changed for"],
        );
    }
}

pub(super) fn the_name_of_an_app_never_guesses_among_its_runs(fixture: &Fixture) {
    let [app, _] = &placed(fixture, "several");
    let (name, run) = (&app.name, ask_for_approval(app, 1));
    let prepare = |run: &str| {
        let manifest = format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateRun, metadata: {{name: {run}}},
              spec: {{placementName: {name}, stagedRolloutStrategyName: staged, state: Initialize}}}}"
        );
        fixture.fleet.apply("hub", &manifest);
    };
    prepare("spare");
    contains(
        &refusal(app, "run start"),
        &["several update runs", &run, "spare"],
    );
    assert_eq!(app.json(&format!("run show {name}"))["run"], run);

    prepare(name);
    assert_eq!(app.json(&format!("run show {name}"))["run"], *name);
    contains(
        &refusal(app, "run approve"),
        &[
            "is not waiting for an approval",
            "is due: windlass run watch ",
        ],
    );
    assert_eq!(app.running(), ["1", "0"]);
    app.windlass(&format!("run approve crp/{name}")).unwrap();
    runs(app, ["1", "1"]);
}

pub(super) fn a_run_that_is_due_is_not_confused_with_the_last_one(fixture: &mut Fixture) {
    let first = placed(fixture, "due")[0].run(0);
    fixture.fleet.kill_hub();
    let [app, _] = &App::both(fixture, "due");
    app.write(1);
    // Like `windlass place`, this changes the placement's generation.
    let patch = r#"patch crp due-crp --type merge -p {"spec":{"revisionHistoryLimit":7}}"#;
    fixture.fleet.kubectl("hub", patch);
    for words in ["run skip due-crp errors", "run retry due-crp"] {
        let text = app.windlass(words).unwrap_err();
        contains(
            &text,
            &["has not started yet", "windlass run watch due-crp"],
        );
        assert!(!text.contains(&first), "{text}");
    }
    assert_eq!(app.json("run show due-crp")["run"], first);
    fixture.fleet.start_hub();
}
