//! The kinds with their own rules. If a number is missing or is not a whole number, the given default applies.

use jiff::Timestamp;
use serde_json::Value;
use windlass_api::text::{count, count_are};

use super::field::{Conditions, FieldTypeError, integer_at, nested_list, text_at};
use super::{Reason, Verdict, created, group_kind_key};

/// The value of `progressDeadlineSeconds` if there is no deadline.
const NO_DEADLINE: i64 = 2_147_483_647;

/// Applies the rule of an object's kind; none if the kind has no rule.
pub(super) fn kind_specific_verdict(
    object: &Value,
    conditions: &Conditions<'_>,
    now: Timestamp,
) -> Option<Result<Verdict, FieldTypeError>> {
    let verdict = match group_kind_key(object).as_ref() {
        "Secret" | "ConfigMap" | "batch/CronJob" => Verdict::current("it needs no controller"),
        "policy/PodDisruptionBudget" => Verdict::current("its controller has seen it"),
        "Service" => service_verdict(object),
        "PersistentVolumeClaim" => pvc_verdict(object),
        "Pod" => return Some(pod_verdict(object, conditions, now)),
        "apps/Deployment" | "extensions/Deployment" => deployment_verdict(object, conditions),
        "apps/ReplicaSet" | "extensions/ReplicaSet" => replica_set_verdict(object, conditions),
        "apps/StatefulSet" => stateful_set_verdict(object),
        "apps/DaemonSet" | "extensions/DaemonSet" => daemon_set_verdict(object),
        "batch/Job" => job_verdict(object, conditions),
        "apiextensions.k8s.io/CustomResourceDefinition" => crd_verdict(conditions),
        _ => return None,
    };
    Some(Ok(verdict))
}

fn integer_or_zero(object: &Value, pointer: &str) -> i64 {
    integer_at(object, pointer).unwrap_or(0)
}

/// InProgress if there are fewer replicas or pods than desired.
fn in_progress_if_too_few(reason: Reason, what: &str, have: i64, want: i64) -> Option<Verdict> {
    (have < want).then(|| Verdict::in_progress(reason, format!("{have} of {want} {what}")))
}

/// InProgress if there are more replicas than desired.
fn in_progress_if_too_many(have: i64, want: i64) -> Option<Verdict> {
    (have > want).then(|| {
        let message = format!(
            "{have} replicas exist, but only {want} are desired; the others must terminate"
        );
        Verdict::in_progress(Reason::ExtraPods, message)
    })
}

/// A load balancer without an address is Current.
fn service_verdict(object: &Value) -> Verdict {
    let is_balancer = text_at(object, "/spec/type") == Some("LoadBalancer");
    if is_balancer
        && text_at(object, "/spec/clusterIP")
            .unwrap_or_default()
            .is_empty()
    {
        return Verdict::in_progress(Reason::NoIpAssigned, "it has no cluster IP yet");
    }
    Verdict::current("the service is there")
}

/// A claim that has lost its volume is InProgress, too.
fn pvc_verdict(object: &Value) -> Verdict {
    match text_at(object, "/status/phase") {
        Some("Bound") => Verdict::current("it is bound to a volume"),
        phase => Verdict::in_progress(
            Reason::NotBound,
            format!("it is not bound: {}", phase.unwrap_or("it has no phase")),
        ),
    }
}

/// | phase | condition | verdict |
/// |---|---|---|
/// | Succeeded, Failed | | Current |
/// | Running | Ready=True | Current |
/// | Running | a container waits in CrashLoopBackOff | Failed |
/// | Running | otherwise | InProgress |
/// | Pending | PodScheduled=False, Unschedulable, younger than 15 s | InProgress |
/// | Pending | PodScheduled=False, Unschedulable | Failed |
/// | Pending | otherwise | InProgress |
/// | none | | InProgress |
/// | any other | | an error |
fn pod_verdict(
    object: &Value,
    conditions: &Conditions<'_>,
    now: Timestamp,
) -> Result<Verdict, FieldTypeError> {
    match text_at(object, "/status/phase").unwrap_or_default() {
        "Succeeded" => Ok(Verdict::current("it has completed")),
        "Failed" => Ok(Verdict::current("it has ended with a failure")),
        "Running" => running_pod_verdict(object, conditions),
        "Pending" => Ok(pending_pod_verdict(object, conditions, now)),
        "" => Ok(Verdict::in_progress(
            Reason::PodNotObserved,
            "it has no phase yet",
        )),
        _ => Err(FieldTypeError::new("phase", "one of a pod's")),
    }
}

fn running_pod_verdict(
    object: &Value,
    conditions: &Conditions<'_>,
) -> Result<Verdict, FieldTypeError> {
    if conditions.find("Ready", "True").is_some() {
        return Ok(Verdict::current("it is running and ready"));
    }
    let containers = nested_list(object, ["status", "containerStatuses"])?;
    let crashing: Vec<&str> = containers
        .iter()
        .filter_map(crash_looping_container_name)
        .collect();
    if crashing.is_empty() {
        return Ok(Verdict::in_progress(
            Reason::PodRunningNotReady,
            "it is running but not ready",
        ));
    }
    Ok(Verdict::failed(
        Reason::ContainerCrashLooping,
        format!("containers keep crashing: {}", crashing.join(", ")),
    ))
}

/// The name of a container that keeps crashing. The library panics if a container has an unexpected form; here it is
/// ignored.
fn crash_looping_container_name(container: &Value) -> Option<&str> {
    let name = container.get("name")?.as_str()?;
    (text_at(container, "/state/waiting/reason") == Some("CrashLoopBackOff")).then_some(name)
}

fn pending_pod_verdict(object: &Value, conditions: &Conditions<'_>, now: Timestamp) -> Verdict {
    let unscheduled = conditions.find("PodScheduled", "False");
    match unscheduled.filter(|condition| condition.reason == "Unschedulable") {
        None => Verdict::in_progress(Reason::PodPending, "it has not started yet"),
        Some(_) if created::is_recently_created(object, now) => {
            Verdict::in_progress(Reason::PodNotScheduled, "it has not been scheduled yet")
        }
        Some(condition) => Verdict::failed(
            Reason::PodUnschedulable,
            format!("it can't be scheduled: {}", condition.message),
        ),
    }
}

/// An exceeded deadline is a failure, whatever the condition's status. A failure to create pods is ignored. A
/// Deployment with zero replicas needs its conditions, too.
fn deployment_verdict(object: &Value, conditions: &Conditions<'_>) -> Verdict {
    let progressing = || conditions.iter().filter(|c| c.kind == "Progressing");
    if let Some(late) = progressing().find(|c| c.reason == "ProgressDeadlineExceeded") {
        return Verdict::failed(Reason::ProgressDeadlineExceeded, late.message);
    }
    let want = integer_at(object, "/spec/replicas").unwrap_or(1);
    let have = integer_or_zero(object, "/status/replicas");
    let updated = integer_or_zero(object, "/status/updatedReplicas");
    let available = integer_or_zero(object, "/status/availableReplicas");
    let ready = integer_or_zero(object, "/status/readyReplicas");
    let deadline = integer_at(object, "/spec/progressDeadlineSeconds").unwrap_or(NO_DEADLINE);
    let through = deadline == NO_DEADLINE
        || progressing().any(|c| c.status == "True" && c.reason == "NewReplicaSetAvailable");
    let reports_available = conditions.find("Available", "True").is_some();
    let of_all = |reason, what, have| in_progress_if_too_few(reason, what, have, want);
    of_all(Reason::LessReplicas, "replicas exist", have)
        .or_else(|| of_all(Reason::LessUpdated, "replicas are up to date", updated))
        .or_else(|| in_progress_if_too_many(have, want))
        .or_else(|| {
            let what = "updated replicas are available";
            in_progress_if_too_few(Reason::LessAvailable, what, available, updated)
        })
        .or_else(|| of_all(Reason::LessReady, "replicas are ready", ready))
        .or_else(|| {
            let message = "its new ReplicaSet is not available";
            (!through).then(|| Verdict::in_progress(Reason::ReplicaSetNotAvailable, message))
        })
        .or_else(|| {
            let message = "it does not report that it is available";
            (!reports_available)
                .then(|| Verdict::in_progress(Reason::DeploymentNotAvailable, message))
        })
        .unwrap_or_else(|| {
            Verdict::current(format!("it is available, with {}", count(have, "replica")))
        })
}

fn replica_set_verdict(object: &Value, conditions: &Conditions<'_>) -> Verdict {
    if let Some(failure) = conditions.find("ReplicaFailure", "True") {
        let message = format!("it can't make or delete its pods: {}", failure.message);
        return Verdict::in_progress(Reason::ReplicaFailure, message);
    }
    let want = integer_at(object, "/spec/replicas").unwrap_or(1);
    let have = integer_or_zero(object, "/status/replicas");
    let labelled = integer_or_zero(object, "/status/fullyLabeledReplicas");
    let available = integer_or_zero(object, "/status/availableReplicas");
    let ready = integer_or_zero(object, "/status/readyReplicas");
    let of_all = |reason, what, have| in_progress_if_too_few(reason, what, have, want);
    of_all(Reason::LessLabelled, "replicas have all labels", labelled)
        .or_else(|| of_all(Reason::LessAvailable, "replicas are available", available))
        .or_else(|| of_all(Reason::LessReady, "replicas are ready", ready))
        .or_else(|| in_progress_if_too_many(have, want))
        .unwrap_or_else(|| {
            Verdict::current(format!("it is available, with {}", count(have, "replica")))
        })
}

/// The result is never Failed. A StatefulSet whose pods are updated manually is Current. With a partition, the
/// revisions need not match. 0 is a partition, but -1 is not.
fn stateful_set_verdict(object: &Value) -> Verdict {
    if text_at(object, "/spec/updateStrategy/type") == Some("OnDelete") {
        return Verdict::current("its pods are updated when they are deleted");
    }
    let want = integer_at(object, "/spec/replicas").unwrap_or(1);
    let have = integer_or_zero(object, "/status/replicas");
    let ready = integer_or_zero(object, "/status/readyReplicas");
    let current = integer_or_zero(object, "/status/currentReplicas");
    let updated = integer_or_zero(object, "/status/updatedReplicas");
    let partition = integer_at(object, "/spec/updateStrategy/rollingUpdate/partition");
    let scaling = in_progress_if_too_few(Reason::LessReplicas, "replicas exist", have, want)
        .or_else(|| in_progress_if_too_few(Reason::LessReady, "replicas are ready", ready, want))
        .or_else(|| in_progress_if_too_many(have, want));
    if let Some(verdict) = scaling {
        return verdict;
    }
    if let Some(partition) = partition.filter(|partition| *partition != -1) {
        let behind = want.wrapping_sub(partition);
        let what = "replicas behind the partition are up to date";
        return in_progress_if_too_few(Reason::PartitionRollout, what, updated, behind)
            .unwrap_or_else(|| Verdict::current("all behind the partition are up to date"));
    }
    let revision = |pointer| text_at(object, pointer).unwrap_or_default();
    let settled = revision("/status/currentRevision") == revision("/status/updateRevision");
    in_progress_if_too_few(Reason::LessCurrent, "replicas are current", current, want)
        .or_else(|| {
            let message = "its update is still in progress";
            (!settled).then(|| Verdict::in_progress(Reason::RevisionMismatch, message))
        })
        .unwrap_or_else(|| Verdict::current(format!("{} up to date", count_are(have, "replica"))))
}

/// All pods must be updated, even if they are updated manually. A desired number of -1 counts as missing.
fn daemon_set_verdict(object: &Value) -> Verdict {
    if integer_at(object, "/metadata/generation").is_none() {
        return Verdict::in_progress(Reason::NoGeneration, "it has no generation");
    }
    if integer_at(object, "/status/observedGeneration").is_none() {
        let message = "its controller has not seen it yet";
        return Verdict::in_progress(Reason::NoObservedGeneration, message);
    }
    let desired = integer_at(object, "/status/desiredNumberScheduled");
    let Some(want) = desired.filter(|desired| *desired != -1) else {
        let message = "its controller has not counted nodes yet";
        return Verdict::in_progress(Reason::NoDesiredNumber, message);
    };
    let count = |pointer| integer_or_zero(object, pointer);
    let current = count("/status/currentNumberScheduled");
    let updated = count("/status/updatedNumberScheduled");
    let available = count("/status/numberAvailable");
    let ready = count("/status/numberReady");
    in_progress_if_too_few(Reason::LessCurrent, "pods are scheduled", current, want)
        .or_else(|| {
            in_progress_if_too_few(Reason::LessUpdated, "pods are up to date", updated, want)
        })
        .or_else(|| {
            in_progress_if_too_few(Reason::LessAvailable, "pods are available", available, want)
        })
        .or_else(|| in_progress_if_too_few(Reason::LessReady, "pods are ready", ready, want))
        .unwrap_or_else(|| Verdict::current(format!("all {want} pods are ready")))
}

/// A running Job is Current.
fn job_verdict(object: &Value, conditions: &Conditions<'_>) -> Verdict {
    let ended = conditions
        .iter()
        .find(|c| c.status == "True" && ["Complete", "Failed"].contains(&c.kind));
    match ended {
        Some(c) if c.kind == "Complete" => Verdict::current("it is complete"),
        Some(c) => Verdict::failed(Reason::JobFailed, format!("it failed: {}", c.message)),
        None if text_at(object, "/status/startTime")
            .unwrap_or_default()
            .is_empty() =>
        {
            Verdict::in_progress(Reason::JobNotStarted, "it has not started")
        }
        None => Verdict::current("it runs"),
    }
}

/// The conditions are checked in their order, so rejected names after Established=True are ignored.
fn crd_verdict(conditions: &Conditions<'_>) -> Verdict {
    let decided = conditions.iter().find_map(|c| match (c.kind, c.status) {
        ("NamesAccepted", "False") => Some(Verdict::failed(c.verdict_reason(), c.message)),
        ("Established", "False") if c.reason != "Installing" => {
            Some(Verdict::failed(c.verdict_reason(), c.message))
        }
        ("Established", "True") => Some(Verdict::current("it is established")),
        _ => None,
    });
    let waiting = || Verdict::in_progress(Reason::Installing, "it is not established yet");
    decided.unwrap_or_else(waiting)
}
