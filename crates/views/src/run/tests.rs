//! Tests of the text and JSON output of update runs.

mod checks;

use serde_json::json;

use super::{is_under_way, text, view};
use crate::testing::runs::{asks, condition, run};

fn at(time: &str) -> jiff::Timestamp {
    time.parse().unwrap()
}

#[test]
fn list_shows_one_row_per_run() {
    let mut other = run("Initialize", &json!({}));
    other.metadata.namespace = Some("shop".to_owned());
    let views = [view::of(&run("Run", &asks())), view::of(&other)];
    let expected = "\
RUN          PLACEMENT   VERSION   STAGE   DONE   FAILED   SKIPPED   STATE     SINCE
web-3        web         3         1/2     1/4    1        0         Waiting   5m
shop/web-3   web         3         0/0     0/0    0        0         Pending   -
";
    assert_eq!(
        text::list(&views, false, at("2026-01-01T00:05:00Z")),
        expected
    );
    assert_eq!(
        text::list(&[], false, at("2026-01-01T00:05:00Z")),
        "there are no update runs\n"
    );
}

#[test]
fn waiting_run_shows_stages_tasks_and_clusters() {
    let view = view::of(&run("Run", &asks()));
    let expected = "\
web-3: placement web, version 3, strategy careful
Waiting for 5m; 1 of 4 clusters done, 1 failed
  Stage canary waits

STAGE       STATE     DONE   FAILED   SKIPPED   SINCE
canary      Waiting   1/2    1        0         5m
prod        Pending   0/2    0        0         -
(removal)   Pending   0/1    0        0         -

TASK                         STATE     DETAILS
after canary: wait of 10m    Waiting   5m left
after canary: approval       Waiting   web-3-after-canary; to approve: windlass run approve web-3 canary -n shop
before prod: approval        Pending

CLUSTER   STAGE       STATE     SINCE   MESSAGE
east      canary      Updated   5m
west      canary      Failed    5m      apply failed
a         prod        Pending   -
b         prod        Pending   -
old       (removal)   Pending   -
";
    let found = text::show(&view, " -n shop", at("2026-01-01T00:05:00Z"), None);
    assert_eq!(squeezed(&found), squeezed(expected));
    let short = text::show(&view, "", at("2026-01-01T00:05:00Z"), Some(2));
    assert!(
        short.contains("west") && !short.contains("east") && short.ends_with("and 3 more\n"),
        "{short}"
    );
}

#[test]
fn the_default_text_groups_clusters_and_starts_with_those_that_failed() {
    let mut status = asks();
    let many = (1..=1000).map(|it| json!({"clusterName": format!("prod-{it}")}));
    status["stagesStatus"][1]["clusters"] = many.collect();
    let expected = "
STATE     STAGE       COUNT   CLUSTERS                              MESSAGE
Failed    canary      1       west                                  apply failed
Pending   prod        1000    prod-1, prod-2, prod-3 and 997 more
Pending   (removal)   1       old
Updated   canary      1       east

To see the rest, add -o wide.
";
    let view = view::of(&run("Run", &status));
    let found = text::summary(&view, "", at("2026-01-01T00:05:00Z"));
    assert!(found.ends_with(expected), "{found}");
}

#[test]
fn the_list_does_not_count_clusters_that_went_back_as_done() {
    let started = condition("Started", "True", "S", "");
    let done = condition("Succeeded", "True", "S", "");
    for (east, expected) in [
        (json!([]), "1/4"),
        (json!([started]), "1/4"),
        (json!([started, done]), "0/4 (1 back)"),
    ] {
        let mut status = asks();
        status["rollbackStatus"] = json!([{ "stageName": "canary", "clusters": [{ "clusterName": "east", "conditions": east }] }]);
        let view = view::of(&run("Run", &status));
        let row = text::list_row(&view, false, at("2026-01-01T00:05:00Z"));
        assert_eq!(row[4], expected);
    }
}

/// Collapses runs of spaces.
fn squeezed(text: &str) -> String {
    let line = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn run_shows_skipped_joined_and_rolled_back_clusters() {
    let status = json!({
        "stagesStatus": [{ "stageName": "all", "clusters": [
            { "clusterName": "gone", "conditions": [condition("Skipped", "True", "ClusterLeft", "The cluster has left the fleet")] },
            { "clusterName": "east", "conditions": [condition("Started", "True", "S", ""), condition("Succeeded", "False", "F", "broken")] },
        ], "conditions": [condition("Progressing", "False", "StageUpdatingFailed", ""), condition("Succeeded", "False", "StageUpdatingFailed", "too many")] }],
        "joinedClusters": ["new-1", "new-2"],
        "rollbackStatus": [{ "stageName": "all", "clusters": [
            { "clusterName": "east", "conditions": [condition("Started", "True", "S", "")] },
            { "clusterName": "west", "conditions": [condition("Started", "True", "S", ""), condition("Succeeded", "True", "S", "")] },
        ] }],
        "conditions": [
            condition("Initialized", "True", "UpdateRunInitializedSuccessfully", ""),
            condition("RolledBack", "Unknown", "UpdateRunRollingBack", "too many"),
            condition("Progressing", "True", "UpdateRunRollingBack", "Rolling back stage all"),
        ],
    });
    let view = view::of(&run("Run", &status));
    let text = text::show(&view, "", at("2026-01-01T00:00:05Z"), None);
    for line in [
        "Rolling back for 5s; 0 of 2 clusters done, 1 failed, 1 skipped",
        "gone all Skipped 5s The cluster has left the fleet",
        "Clusters that wait for the next run: new-1, new-2",
        "Rollback: 1 of 2 clusters is back",
        "east all Going back 5s",
        "west all Back 5s",
    ] {
        assert!(squeezed(&text).contains(line), "{line}\n{text}");
    }
}

#[test]
fn phase_follows_the_conditions_and_spec_state() {
    let initialized = || {
        condition(
            "Initialized",
            "True",
            "UpdateRunInitializedSuccessfully",
            "",
        )
    };
    let progressing = |status: &str, reason: &str| condition("Progressing", status, reason, "");
    let failed = || condition("Succeeded", "False", "UpdateRunFailed", "");
    let rows = [
        ("Run", vec![], "Pending"),
        (
            "Run",
            vec![condition(
                "Initialized",
                "Unknown",
                "UpdateRunInitializing",
                "",
            )],
            "Initializing",
        ),
        (
            "Run",
            vec![condition(
                "Initialized",
                "False",
                "UpdateRunInitializedFailed",
                "",
            )],
            "Initialization failed",
        ),
        (
            "Initialize",
            vec![initialized()],
            "Initialized, not started",
        ),
        ("Run", vec![initialized()], "Starting"),
        (
            "Run",
            vec![initialized(), progressing("True", "UpdateRunProgressing")],
            "Running",
        ),
        (
            "Run",
            vec![initialized(), progressing("False", "UpdateRunStuck")],
            "Stuck",
        ),
        (
            "Stop",
            vec![initialized(), progressing("Unknown", "UpdateRunStopping")],
            "Stopping",
        ),
        (
            "Stop",
            vec![initialized(), progressing("False", "UpdateRunStopped")],
            "Stopped",
        ),
        (
            "Run",
            vec![
                initialized(),
                condition("Succeeded", "True", "UpdateRunSucceeded", ""),
            ],
            "Succeeded",
        ),
        ("Run", vec![initialized(), failed()], "Failed"),
        (
            "Run",
            vec![
                condition("Superseded", "True", "UpdateRunSuperseded", ""),
                failed(),
            ],
            "Superseded",
        ),
        (
            "Run",
            vec![
                condition("RolledBack", "True", "UpdateRunRolledBack", ""),
                failed(),
            ],
            "Failed, rolled back",
        ),
        (
            "Run",
            vec![
                condition("RolledBack", "False", "UpdateRunRollbackFailed", ""),
                failed(),
            ],
            "Failed, rollback failed",
        ),
    ];
    for (state, conditions, expected) in rows {
        let run = run(state, &json!({ "conditions": conditions }));
        let view = view::of(&run);
        assert_eq!(view.state.text(), expected);
        let open = ["Starting", "Running", "Stuck", "Stopping", "Stopped"].contains(&expected);
        assert_eq!(is_under_way(&run), open, "{expected}");
    }
    // The hub has not observed the new `spec.state` yet.
    for (state, reason, expected) in [
        ("Stop", "UpdateRunWaiting", "Stopping"),
        ("Run", "UpdateRunStopped", "Starting"),
    ] {
        let mut run = run(
            state,
            &json!({ "conditions": [initialized(), progressing("False", reason)] }),
        );
        run.metadata.generation = Some(2);
        assert_eq!(view::of(&run).state.text(), expected);
    }
}

#[test]
fn run_json_has_state_counts_and_tasks() {
    let reported = serde_json::to_value(view::of(&run("Run", &asks()))).unwrap();
    for (pointer, expected) in [
        ("/run", json!("web-3")),
        ("/placement", json!("web")),
        ("/index", json!("3")),
        ("/state", json!("Waiting")),
        ("/ended", json!(false)),
        ("/doneClusters", json!(1)),
        ("/totalClusters", json!(4)),
        ("/stages/0/failedClusters", json!(1)),
        ("/stages/0/tasks/0/until", json!("2026-01-01T00:10:00Z")),
        (
            "/stages/0/tasks/1/approvalRequest",
            json!("web-3-after-canary"),
        ),
        ("/stages/0/clusters/1/state", json!("Failed")),
    ] {
        assert_eq!(reported.pointer(pointer), Some(&expected), "{pointer}");
    }
}
