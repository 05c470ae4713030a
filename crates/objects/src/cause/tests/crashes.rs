use super::*;
use crate::cause::crash::{PodCrashes, WorkloadCrashes};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(NOW + second).unwrap()
}

/// A container that ran for `run` seconds, and has been ready again for `uptime`.
fn restarted(restarts: u32, run: i64, uptime: i64) -> Value {
    json!({"name": "app", "ready": true, "restartCount": restarts, "state": {"running": {"startedAt": ago(uptime)}},
        "lastState": {"terminated": {"exitCode": 1, "startedAt": ago(uptime + run), "finishedAt": ago(uptime)}}})
}

fn crashes(list: &str, container: &Value) -> PodCrashes {
    serde_json::from_value(json!({list: [container]})).unwrap()
}

/// For how many more seconds a workload is not available.
fn wait(replicas: u32, pods: &[&PodCrashes], second: i64) -> u64 {
    let live =
        serde_json::from_value(json!({"metadata": {}, "spec": {"replicas": replicas}})).unwrap();
    let found = WorkloadCrashes::of(&live, pods, None, at(second));
    found.map_or(0, |it| it.next_recovery.map_or(u64::MAX, |it| it.as_secs()))
}

#[test]
fn container_must_outlast_its_last_run() {
    let ended = |exit: Value| {
        with(
            restarted(3, 25, 0),
            &json!({"lastState": {"terminated": exit}}),
        )
    };
    let first_exit = json!({"state": {"terminated": {"exitCode": 1}}});
    for (what, container, alone, among_many) in [
        ("starting", waiting("ContainerCreating", ""), 0, 0),
        ("not restarted yet", first_exit, u64::MAX, 0),
        ("once at its start", restarted(1, 1, 0), 15, 0),
        ("once after 25 s", restarted(1, 25, 0), 50, 0),
        ("once after 5 minutes", restarted(1, 300, 0), 60, 0),
        ("twice at its start", restarted(2, 1, 0), 30, 30),
        ("often at its start", restarted(9, 1, 10), 50, 50),
        ("every 5 minutes", restarted(4, 300, 299), 61, 61),
        ("weeks ago", restarted(40, 1, 900_000), 0, 0),
        ("after a long run", restarted(40, 600, 0), 0, 0),
        (
            "with its node",
            ended(json!({"reason": "Unknown", "exitCode": 255})),
            0,
            0,
        ),
        (
            "out of memory",
            ended(json!({"reason": "OOMKilled", "exitCode": 137})),
            50,
            50,
        ),
        (
            "without an error",
            ended(json!({"reason": "Completed", "exitCode": 0})),
            50,
            50,
        ),
        ("without details", ended(Value::Null), 60, 60),
    ] {
        for list in ["containerStatuses", "initContainerStatuses"] {
            let pod = crashes(list, &container);
            assert_eq!(
                [wait(1, &[&pod], 0), wait(5, &[&pod], 0)],
                [alone, among_many],
                "{what}"
            );
            assert_eq!(wait(5, &[&pod, &pod], 0), alone, "two Pods: {what}");
        }
    }
}

fn with_exit(container: Value, code: i32, reason: &str) -> Value {
    with(
        container,
        &json!({"lastState": {"terminated": {"exitCode": code, "reason": reason}}}),
    )
}

#[test]
fn clean_exit_is_a_crash_only_if_it_is_early_or_forced() {
    let live = serde_json::from_value(json!({"metadata": {}, "spec": {"replicas": 1}})).unwrap();
    for (run, reason, cause, is_crash) in [
        (59, "Completed", None, true),
        (60, "Completed", None, false),
        (300, "Completed", Some(Cause::CrashLoop), false),
        (300, "Completed", Some(Cause::ProbeFailed), true),
        (600, "Completed", Some(Cause::ProbeFailed), false),
        (300, "OOMKilled", None, true),
    ] {
        let pod = crashes(
            "containerStatuses",
            &with_exit(restarted(40, run, 0), 0, reason),
        );
        let found = WorkloadCrashes::of(&live, &[&pod], cause, at(0));
        assert_eq!(found.is_some(), is_crash, "{run} {reason} {cause:?}");
    }
}

#[test]
fn only_crashes_in_a_row_are_a_loop() {
    for (earlier, expected) in [
        (restarted(40, 9000, 0), [0, 30]),
        (with_exit(restarted(40, 5, 0), 255, "Unknown"), [0, 30]),
        (with_exit(restarted(40, 300, 0), 0, "Completed"), [0, 30]),
        (restarted(39, 9000, 0), [30, 45]),
        (restarted(40, 1, 0), [60, 60]),
    ] {
        let mut pod = crashes("containerStatuses", &earlier).seen_at(None, at(0));
        let waits = [41, 42].map(|count| {
            pod = crashes("containerStatuses", &restarted(count, 1, 0)).seen_at(Some(&pod), at(0));
            wait(5, &[&pod], 0)
        });
        assert_eq!(waits, expected, "{earlier}");
    }
}

#[test]
fn restart_without_times_counts_only_if_it_was_watched() {
    for state in [json!({}), json!({"running": {}})] {
        let pod = |count: u32| {
            crashes(
                "containerStatuses",
                &json!({"ready": true, "restartCount": count, "state": state}),
            )
        };
        let listed = pod(3).seen_at(None, at(0));
        let [same, next] = [3, 4].map(|count| pod(count).seen_at(Some(&listed), at(0)));
        assert_eq!(
            [listed, same, next].map(|it| wait(1, &[&it], 0)),
            [0, 0, 60],
            "{state}"
        );
    }
}

#[test]
fn init_container_that_has_finished_has_recovered() {
    let done = with(
        restarted(3, 1, 0),
        &json!({"state": {"running": null, "terminated": {"exitCode": 0}}}),
    );
    assert!(crashes("initContainerStatuses", &done).is_empty());
    assert!(!crashes("containerStatuses", &done).is_empty());
}

#[test]
fn watched_restart_does_not_depend_on_the_clock_of_the_node() {
    for skew in [-3600, 0, 300] {
        let stated = crashes("containerStatuses", &restarted(3, 25, skew));
        let seen = stated.clone().seen_at(Some(&PodCrashes::default()), at(0));
        let again = stated.seen_at(Some(&seen), at(20));
        assert_eq!(
            [wait(1, &[&seen], 0), wait(1, &[&again], 20)],
            [50, 30],
            "{skew}"
        );
    }
    for (uptime, left) in [(-3600, 50), (-5, 55), (20, 30), (50, 0)] {
        let listed = crashes("containerStatuses", &restarted(3, 25, uptime)).seen_at(None, at(0));
        assert_eq!(wait(1, &[&listed], 0), left, "{uptime}");
    }
}

#[test]
fn crashing_surge_pod_leaves_the_earlier_pod_available() {
    let live = json!({"metadata": {}, "spec": {"replicas": 1}, "status": {"replicas": 2, "availableReplicas": 2}});
    let live = serde_json::from_value(live).unwrap();
    let pod = crashes("containerStatuses", &restarted(3, 25, 0));
    let found = WorkloadCrashes::of(&live, &[&pod], None, at(0)).unwrap();
    assert_eq!(
        found.subtract_from(&live).data["status"]["availableReplicas"],
        1
    );
}
