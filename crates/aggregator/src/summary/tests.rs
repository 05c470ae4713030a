use serde_json::{Value, json};
use windlass_api::conditions::Stage;
use windlass_api::scoped::Binding;

use super::*;

const IMAGE: &str = r#"Deployment web/app can't pull image "example/web:3" (ImagePullBackOff)"#;

fn failing(cause: Cause, text: &str) -> Progress {
    Progress::Failing {
        cause,
        text: text.to_owned(),
        is_final: false,
    }
}

fn away(minute: i64, is_awaited: bool) -> Progress {
    let since = Timestamp::from_second(1_767_225_600 + 60 * minute).unwrap();
    Progress::Unreachable { since, is_awaited }
}

/// Numbers the clusters from member-1, and checks that their order does not matter.
fn summary_under(strategy: RolloutStrategyType, states: &[(usize, Progress)]) -> Summary {
    let states = states.iter();
    let states = states.flat_map(|(number, state)| vec![state.clone(); *number]);
    let names: Vec<String> = (1..=5000).map(|n| format!("member-{n}")).collect();
    let clusters: Vec<_> = names.iter().map(String::as_str).zip(states).collect();
    let reversed = summarize(Mode::Apply, strategy, clusters.iter().rev().cloned());
    assert_eq!(summarize(Mode::Apply, strategy, clusters), reversed);
    reversed
}

fn summary(states: &[(usize, Progress)]) -> Summary {
    summary_under(RolloutStrategyType::RollingUpdate, states)
}

#[test]
fn unreachable_cluster_blocks_only_if_others_wait_for_it() {
    use RolloutStrategyType::{External, RollingUpdate};
    for (strategy, is_awaited, updating, waiting, blocks) in [
        (RollingUpdate, false, 0, 5, true),
        (RollingUpdate, true, 0, 5, true),
        (RollingUpdate, true, 2, 5, false),
        (RollingUpdate, true, 0, 0, false),
        (External, false, 0, 5, false),
        (External, true, 0, 5, true),
    ] {
        let states = [
            (1, away(0, is_awaited)),
            (updating, Progress::Updating(String::new())),
            (waiting, Progress::Waiting),
        ];
        let summary = summary_under(strategy, &states);
        assert_eq!(
            summary.blocked().is_some(),
            blocks,
            "{strategy:?} {states:?}"
        );
        assert!(summary.blocked_by_any().is_some());
        assert!(summary.to_string().contains("unreachable since"));
    }
}

#[test]
fn summary_names_blocking_clusters_and_counts_the_rest() {
    use Progress::{Updated, Waiting};
    let image = || failing(Cause::ImagePull, IMAGE);
    let updating = |text: &str| Progress::Updating(text.to_owned());
    let rows = [
        (
            vec![(1, Updated), (1, image()), (3, Waiting)],
            format!("Blocked on member-2: {IMAGE}. 1 of 5 clusters updated, 3 waiting."),
        ),
        (
            vec![(1, image())],
            format!("Blocked on member-1: {IMAGE}. 0 of 1 cluster updated."),
        ),
        (
            vec![(8, Updated), (3, image()), (1, updating("slow"))],
            format!(
                "Blocked on member-9, member-10 and member-11: {IMAGE}. 8 of 12 clusters updated, 3 failing, 1 in progress."
            ),
        ),
        (
            vec![(1, failing(Cause::ApplyFailed, "denied.")), (37, image())],
            format!("Blocked on 37 clusters: {IMAGE}; on member-1: denied. 0 of 38 clusters updated, 38 failing."),
        ),
        (
            vec![(1, updating("Job a: runs")), (2, Waiting)],
            "In progress on member-1: Job a: runs. 0 of 3 clusters updated, 1 in progress, 2 waiting.".into(),
        ),
        (
            vec![(2, updating(""))],
            "In progress on member-1 and member-2. 0 of 2 clusters updated, 2 in progress.".into(),
        ),
        (
            vec![(1, away(0, false))],
            "member-1 has been unreachable since 2026-01-01T00:00:00Z. 0 of 1 cluster updated, 1 unreachable.".into(),
        ),
        (
            vec![(1, Updated), (2, away(5, false)), (2, away(1, false))],
            "4 clusters have been unreachable since 2026-01-01T00:01:00Z or later. 1 of 5 clusters updated, 4 unreachable."
                .into(),
        ),
        (
            vec![(1, away(0, true)), (2, Waiting)],
            "Blocked on member-1: unreachable since 2026-01-01T00:00:00Z. 0 of 3 clusters updated, 2 waiting, 1 unreachable."
                .into(),
        ),
        (vec![(2, Waiting)], "0 of 2 clusters updated, 2 waiting.".into()),
    ];
    for (states, expected) in rows {
        assert_eq!(summary(&states).to_string(), expected);
    }
}

#[test]
fn many_different_problems_are_grouped_by_cause() {
    let nodes = |n| (1, failing(Cause::Unschedulable, &format!("0/{n} nodes")));
    let mut states: Vec<_> = (1..=4).map(nodes).collect();
    for cause in [Cause::CrashLoop, Cause::OutOfMemory, Cause::ProbeFailed] {
        states.push((1, failing(cause, "x")));
    }
    states.extend([(1, away(0, true)), (1, Progress::Waiting)]);
    let summary = summary(&states);
    assert_eq!(
        summary.blocked().unwrap(),
        "Blocked on 4 clusters, such as member-1: 0/1 nodes; on member-5: x; on member-6: x; \
         on 2 more clusters: ProbeFailed, Unreachable."
    );
    assert_eq!(summary.blocking().next(), Some(Cause::Unschedulable));
    let counted: Vec<usize> = summary.causes().into_values().collect();
    assert_eq!(counted, [4, 1, 1, 1, 1]);
}

#[test]
fn messages_that_differ_only_in_the_cluster_are_one_problem() {
    let refused = |n| {
        (
            1,
            failing(Cause::SyncFailed, &format!("cluster member-{n} refuses")),
        )
    };
    assert_eq!(
        summary(&[refused(1), refused(2)]).blocked().unwrap(),
        "Blocked on 2 clusters, such as member-1: cluster member-1 refuses."
    );
}

#[test]
fn long_problems_fit_into_an_event_and_keep_their_advice() {
    let long = format!("Job a: {}; delete it", "é".repeat(2000));
    let causes = [Cause::ApplyFailed, Cause::SyncFailed, Cause::DiffFailed];
    let text = summary(&causes.map(|cause| (1500, failing(cause, &long)))).to_string();
    assert!(text.len() <= 1024, "{}", text.len());
    assert_eq!(text.matches("Job a: ").count(), 3);
    assert_eq!(text.matches("; delete it").count(), 3);
}

fn condition(word: &str) -> Value {
    let parts: Vec<&str> = word.split(['=', '/']).collect();
    json!({"type": parts[0], "status": parts[1], "reason": parts[2], "message": format!("about {}", parts[0]),
        "observedGeneration": 2, "lastTransitionTime": "2026-01-01T00:00:00Z"})
}

/// A binding whose conditions are True up to the first one of `conditions`.
fn binding(conditions: &str, objects: &str) -> Binding {
    let earlier = Stage::APPLY.into_iter();
    let earlier = earlier.take_while(|stage| !conditions.starts_with(stage.as_str()));
    let mut all: Vec<Value> = earlier
        .map(|stage| condition(&format!("{stage}=True/R")))
        .collect();
    all.extend(conditions.split_whitespace().map(condition));
    let object = |word| json!({"version": "v1", "kind": "Job", "namespace": "n", "name": "a", "condition": condition(word)});
    let objects: Vec<Value> = objects.split_whitespace().map(object).collect();
    let mut binding = Binding::default();
    binding.metadata.generation = Some(2);
    binding.spec.resource_snapshot_name = "web-1-snapshot".to_owned();
    let status = json!({"conditions": all, "failedPlacements": objects});
    binding.status = serde_json::from_value(status).unwrap();
    binding
}

#[test]
fn binding_status_decides_the_progress_of_its_cluster() {
    let updating = |text: &str| Progress::Updating(text.to_owned());
    let late = |cause, text: &str| Progress::Failing {
        cause,
        text: text.to_owned(),
        is_final: true,
    };
    let unavailable = "Available=False/NotAllWorkAreAvailable";
    let not_yet = "Available=False/ManifestNotAvailableYet";
    let rows = [
        ("Available=True/R", "", Progress::Updated),
        ("Applied=True/R", "", updating("")),
        (
            "Available=True/R WorkloadFailing=True/ImagePull",
            "",
            failing(Cause::ImagePull, "about WorkloadFailing"),
        ),
        (
            "Applied=False/ApplyInProgress",
            "",
            updating("about Applied"),
        ),
        (unavailable, not_yet, updating("Job n/a: about Available")),
        (
            "Available=False/NotAllWorkAreAvailable WorkloadFailing=True/CrashLoop",
            not_yet,
            failing(Cause::CrashLoop, "about WorkloadFailing"),
        ),
        (
            unavailable,
            "Available=False/Failed",
            failing(Cause::ObjectFailed, "Job n/a: about Available"),
        ),
        (
            "Overridden=False/OverriddenFailed",
            "",
            failing(Cause::OverrideFailed, "about Overridden"),
        ),
        (
            "WorkSynchronized=False/SyncWorkFailed",
            "",
            failing(Cause::SyncFailed, "about WorkSynchronized"),
        ),
        (
            "Applied=False/NotAllWorkHaveBeenApplied",
            "Applied=False/PreparingToProcess Applied=False/ManifestApplyFailed",
            failing(Cause::ApplyFailed, "Job n/a: about Applied"),
        ),
        (
            "Available=False/Timeout",
            not_yet,
            late(Cause::Timeout, "Job n/a: about Available"),
        ),
        (
            "Available=False/Timeout WorkloadFailing=True/ImagePull",
            not_yet,
            late(Cause::ImagePull, "about WorkloadFailing"),
        ),
    ];
    for (conditions, objects, expected) in rows {
        let mut binding = binding(conditions, objects);
        let report = Report::of(&binding, None);
        assert_eq!(report.progress(true, None), expected, "{conditions}");

        let since = Timestamp::UNIX_EPOCH;
        let is_awaited = expected != Progress::Updated;
        let silent = Progress::Unreachable { since, is_awaited };
        assert_eq!(report.progress(true, Some(since)), silent, "{conditions}");

        let earlier = match expected {
            Progress::Failing { cause, text, .. } => failing(cause, &text),
            Progress::Updating(text) if conditions == unavailable => Progress::Unavailable(text),
            _ => Progress::Waiting,
        };
        assert_eq!(report.progress(false, None), earlier, "{conditions}");

        binding.metadata.generation = Some(3);
        let outdated = Report::of(&binding, None).progress(true, None);
        assert_eq!(outdated, updating(""), "{conditions}");
    }
}

#[test]
fn counts_name_what_the_clusters_are_heading_for() {
    for (goal, expected) in [
        (Goal::Latest, "8 of 40 clusters updated, 32 waiting."),
        (
            Goal::Index(2),
            "8 of 40 clusters updated to version 2, 32 waiting.",
        ),
        (
            Goal::Rollback(Some(3)),
            "8 of 40 clusters have version 3, 32 waiting.",
        ),
        (
            Goal::Rollback(None),
            "8 of 40 clusters have an earlier version, 32 waiting.",
        ),
    ] {
        let summary = summary(&[(8, Progress::Updated), (32, Progress::Waiting)]).towards(goal);
        assert_eq!(summary.to_string(), expected);
    }
}
