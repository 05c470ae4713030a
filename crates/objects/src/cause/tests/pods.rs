//! Tests the diagnosis for each state of a Pod.

use super::*;

const CRASH: &str =
    "CrashLoop: keeps crashing: container \"app\" exits with code 3 (CrashLoopBackOff)";

fn exit(code: i32, reason: &str) -> Value {
    json!({"terminated": {"exitCode": code, "reason": reason, "message": "password=hunter2"}})
}

fn backing_off(code: i32, reason: &str) -> Value {
    let status = waiting("CrashLoopBackOff", "back-off 20s restarting pod=app-x7k2p");
    with(
        status,
        &json!({"restartCount": 2, "lastState": exit(code, reason)}),
    )
}

fn running(seconds: i64) -> Value {
    json!({"started": true, "state": {"running": {"startedAt": ago(seconds)}}})
}

fn summary(pod: Value, events: &[Value]) -> String {
    let mut case = Case::of("Deployment", &[pod]);
    case.events = events.to_vec();
    case.summary()
}

#[test]
fn container_and_init_container_failures_are_diagnosed() {
    let config = |message| waiting("CreateContainerConfigError", message);
    let start = |cause, why| {
        format!("{cause}: can't start container \"app\": {why} (CreateContainerConfigError)")
    };
    let key = "couldn't find key url in ConfigMap web/settings";
    let root = "container has runAsNonRoot and image will run as root";
    let as_root = format!("{root} (pod: \"app-x7k2p_web(1)\", container: app)");
    let start_error = "StartFailed: can't start container \"app\" (StartError)";
    let memory =
        "OutOfMemory: runs out of memory: container \"app\" exceeds its limit of 64Mi (OOMKilled)";
    for (status, expected) in [
        (waiting("ContainerCreating", ""), ""),
        (waiting("ErrImagePull", "dial tcp 10.0.0.1"), PULL),
        (waiting("ImagePullBackOff", "Back-off"), PULL),
        (
            waiting("InvalidImageName", ""),
            &PULL.replace("ImagePullBackOff", "InvalidImageName"),
        ),
        (
            config("secret \"db\" not found"),
            &start("ConfigMissing", "secret \"db\" not found"),
        ),
        (config(key), &start("ConfigMissing", key)),
        (config(&as_root), &start("StartFailed", root)),
        (waiting("RunContainerError", "exec: hunter2"), start_error),
        (backing_off(128, "StartError"), start_error),
        (backing_off(3, "Error"), CRASH),
        (backing_off(137, "OOMKilled"), memory),
        (json!({"state": exit(3, "Error")}), ""),
    ] {
        let pod = pod("new", &status);
        assert_eq!(summary(pod.clone(), &[]), expected, "{status}");
        let init = json!({"spec": {"containers": null, "initContainers": pod["spec"]["containers"]},
            "status": {"containerStatuses": null, "initContainerStatuses": pod["status"]["containerStatuses"]}});
        assert_eq!(summary(with(pod, &init), &[]), expected, "init: {status}");
    }
}

#[test]
fn crash_loop_message_is_the_same_in_every_phase() {
    let restarted = |status, count: i32, ready: bool| {
        with(
            status,
            &json!({"restartCount": count, "ready": ready, "lastState": exit(3, "Error")}),
        )
    };
    for (status, at_first, later) in [
        (backing_off(3, "Error"), CRASH, CRASH),
        (
            restarted(json!({"state": exit(3, "Error")}), 1, false),
            CRASH,
            CRASH,
        ),
        (restarted(running(1), 7, false), CRASH, CRASH),
        (restarted(running(1), 1, false), "", CRASH),
        (restarted(running(1), 7, true), "", CRASH),
        (restarted(running(60), 7, true), "", ""),
    ] {
        let mut case = Case::of("Deployment", &[pod("new", &status)]);
        assert_eq!(case.summary(), at_first, "{status}");
        case.previous = Some(Finding::new(Cause::CrashLoop, ""));
        assert_eq!(case.summary(), later, "{status}");
    }
}

#[test]
fn probe_failures_are_reported_after_the_threshold_without_output() {
    let fails =
        |kind, result| format!("ProbeFailed: fails the {kind} probe of container \"app\"{result}");
    let status = "Readiness probe failed: HTTP probe failed with statuscode: 503, body: hunter2";
    let refused = "Liveness probe failed: Get \"http://10.0.0.7/\": connect: connection refused";
    let slow = "Startup probe failed: Get \"http://10.0.0.7/\": context deadline exceeded";
    let starting = with(running(200), &json!({"started": false}));
    for (container, message, expected) in [
        (running(29), status, String::new()),
        (
            running(30),
            status,
            fails("readiness", " (HTTP status 503)"),
        ),
        (running(30), "", fails("readiness", "")),
        (starting, slow, String::new()),
        (
            backing_off(137, "Error"),
            refused,
            fails("liveness", " (connection refused)"),
        ),
        (
            backing_off(0, "Completed"),
            slow,
            fails("startup", " (timeout)"),
        ),
        (backing_off(3, "Error"), refused, CRASH.to_owned()),
    ] {
        let events = [event("pod", "Unhealthy", message)];
        assert_eq!(
            summary(pod("new", &container), &events),
            expected,
            "{container}"
        );
    }
    let mut exec = pod("new", &running(30));
    exec["spec"]["containers"][0]["readinessProbe"] = json!({"exec": {"command": ["check"]}});
    let events = [event("pod", "Unhealthy", status)];
    assert_eq!(summary(exec, &events), fails("readiness", ""));
}

#[test]
fn mount_and_sandbox_failures_are_diagnosed_from_events() {
    let setup = "MountVolume.SetUp failed for volume \"data\" : ";
    let missing = |what| format!("ConfigMissing: can't mount a volume: {what} (FailedMount)");
    let (map, key) = (
        "configmap \"c\" not found",
        "references non-existent secret key: k",
    );
    let driver = "StartFailed: can't mount volume \"data\" (FailedMount)";
    let sandbox = "StartFailed: can't get a sandbox for a Pod (FailedCreatePodSandBox)";
    let volume = json!({"spec": {"volumes": [{"name": "data"}]}});
    let creating = with(pod("new", &waiting("ContainerCreating", "")), &volume);
    for (reason, why, expected) in [
        ("FailedMount", map, missing(map)),
        ("FailedMount", key, missing(key)),
        (
            "FailedMount",
            "mount -o password=hunter2",
            driver.to_owned(),
        ),
        ("FailedCreatePodSandBox", "sandbox 3f9a", sandbox.to_owned()),
    ] {
        let events = [event("pod", reason, &format!("{setup}{why}"))];
        assert_eq!(summary(creating.clone(), &events), expected);
        for patch in [
            json!({"metadata": {"creationTimestamp": ago(9)}}),
            json!({"metadata": {"uid": "its successor"}}),
            json!({"status": {"conditions": [{"type": "PodReadyToStartContainers", "status": "True"}]}}),
        ] {
            assert_eq!(
                summary(with(creating.clone(), &patch), &events),
                "",
                "{patch}"
            );
        }
    }
}

#[test]
fn unscheduled_pod_reports_missing_capacity_or_an_unbound_claim() {
    let cpu = "0/3 nodes are available: 3 Insufficient cpu. no new claims to deallocate, preemption: 0/3 nodes";
    let no_room = "Unschedulable: can't be scheduled: 0/3 nodes are available: 3 Insufficient cpu";
    let unbound = "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.";
    let claim = "ClaimNotBound: needs PersistentVolumeClaim \"data\", which";
    let pending = format!("{claim} is not bound (storage class \"fast\")");
    for (verdict, age, phase, expected) in [
        (Some(cpu), 9, Some("Bound"), ""),
        (Some(cpu), 10, Some("Bound"), no_room),
        (Some(cpu), 100, Some("Pending"), no_room),
        (Some(unbound), 19, Some("Pending"), ""),
        (Some(unbound), 20, Some("Pending"), &pending),
        (
            Some("persistentvolumeclaim \"data\" not found"),
            20,
            None,
            &format!("{claim} does not exist"),
        ),
        (None, 59, Some("Pending"), ""),
        (None, 60, Some("Pending"), &pending),
        (None, 60, Some("Bound"), ""),
    ] {
        let verdict = verdict.map(
            |it| [json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": it})],
        );
        let patch = json!({"metadata": {"creationTimestamp": ago(age)}, "status": {"conditions": verdict},
            "spec": {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}});
        let mut case = Case::of("Deployment", &[with(owned("pod", "new", ""), &patch)]);
        case.claims.extend(phase.map(|phase| {
            json!({"metadata": {"namespace": "web", "name": "data"}, "spec": {"storageClassName": "fast"},
                "status": {"phase": phase}})
        }));
        assert_eq!(case.summary(), expected, "{patch}");
    }
}

#[test]
fn replaced_failed_pod_is_reported_only_for_jobs() {
    let exited = "CrashLoop: has a failed Pod: container \"app\" exited with code 3";
    let evicted = "StartFailed: has a Pod that its node has rejected or stopped (Evicted)";
    for (kind, reason, is_replaced, expected) in [
        ("Job", "", true, exited),
        ("StatefulSet", "Evicted", false, evicted),
        ("StatefulSet", "Evicted", true, ""),
    ] {
        let failed = json!({"metadata": {"creationTimestamp": ago(200)},
            "status": {"phase": "Failed", "reason": reason}});
        let failed = with(
            pod("workload", &json!({"state": exit(3, "Error")})),
            &failed,
        );
        let mut case = Case::of(kind, &[failed]);
        case.pods
            .extend(is_replaced.then(|| pod("workload", &running(1))));
        assert_eq!(case.summary(), expected, "{kind}");
    }
}
