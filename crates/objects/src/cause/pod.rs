//! Diagnoses one Pod: scheduling, volumes, the sandbox, and failure of the whole Pod.

use windlass_api::cause::Cause;
use windlass_api::text;

use super::context::{DiagnosisContext, SHORT_WAIT};
use super::objects::{Event, Pod};
use super::{Finding, container, wording};

/// Seconds that a Pod may wait for a volume or its network before it is reported.
const LONG_WAIT: i64 = 20;
/// Seconds allowed for provisioning a volume on the node that the scheduler has chosen.
const PROVISIONING: i64 = 60;
/// The kubelet repeats an event within this many seconds while its problem lasts.
const REPEATED: i64 = 600;

pub(super) fn diagnose_pod(pod: &Pod, context: &DiagnosisContext<'_>) -> Vec<Finding> {
    match pod.status.phase.as_str() {
        "Succeeded" => Vec::new(),
        "Failed" => diagnose_failed_pod(pod, context).into_iter().collect(),
        _ if !pod.is_scheduled() => diagnose_unscheduled_pod(pod, context).into_iter().collect(),
        _ => {
            let events = context.evidence.events_of(&pod.metadata.uid).iter();
            let of_node = events.filter_map(|event| diagnose_setup_event(pod, event, context));
            let statuses = pod.all_container_statuses();
            let of_containers =
                statuses.filter_map(|it| container::diagnose_container(pod, it, context));
            of_node.chain(of_containers).collect()
        }
    }
}

/// Reports a failed Pod. Failed Pods remain after they are replaced, so a replaced one is reported only for a Job.
fn diagnose_failed_pod(pod: &Pod, context: &DiagnosisContext<'_>) -> Option<Finding> {
    if !context.is_job && pod.metadata.creation_timestamp < context.newest {
        return None;
    }
    match pod.status.reason.as_str() {
        "" => container::diagnose_final_exit(pod),
        reason => {
            let text = format!("has a Pod that its node has rejected or stopped ({reason})");
            Some(Finding::new(Cause::StartFailed, text))
        }
    }
}

fn diagnose_unscheduled_pod(pod: &Pod, context: &DiagnosisContext<'_>) -> Option<Finding> {
    let verdict = pod.condition("PodScheduled");
    if !pod.spec.scheduling_gates.is_empty() {
        let gates = pod.spec.scheduling_gates.iter().map(|it| &it.name);
        let text = format!("waits for the scheduling gate {}", text::some_of(gates, 3));
        return context
            .has_waited(pod, LONG_WAIT)
            .then(|| scheduling_wait_finding(text));
    }
    let Some(verdict) = verdict.filter(|verdict| verdict.reason == "Unschedulable") else {
        let claim =
            diagnose_unbound_claim(pod, context).filter(|_| context.has_waited(pod, PROVISIONING));
        return claim.or_else(|| diagnose_custom_scheduler(pod, context));
    };
    let why = wording::trim_scheduler_message(&verdict.message);
    let text = format!("can't be scheduled: {why}");
    // A WaitForFirstConsumer claim also stays unbound if the Pod fits on no node, so blame the claim only if the
    // scheduler does.
    if !wording::is_about_volume_claim(&why) {
        let finding = Finding::new(Cause::Unschedulable, text);
        return context.has_waited(pod, SHORT_WAIT).then_some(finding);
    }
    let finding = diagnose_unbound_claim(pod, context)
        .unwrap_or_else(|| Finding::new(Cause::ClaimNotBound, text));
    context.has_waited(pod, LONG_WAIT).then_some(finding)
}

/// Reports a Pod that asks for another scheduler, which has not reported on it.
fn diagnose_custom_scheduler(pod: &Pod, context: &DiagnosisContext<'_>) -> Option<Finding> {
    let scheduler = &pod.spec.scheduler_name;
    let is_other = !["", "default-scheduler"].contains(&scheduler.as_str());
    let text = format!("has a Pod that no scheduler has looked at; check that {scheduler:?} runs");
    (is_other && pod.condition("PodScheduled").is_none() && context.has_waited(pod, LONG_WAIT))
        .then(|| scheduling_wait_finding(text))
}

/// A queue may hold a Pod on purpose, so this is not `Unschedulable`, which can start a failover.
fn scheduling_wait_finding(text: String) -> Finding {
    Finding::new(Cause::NotScheduled, text)
}

/// Reports the Pod's first claim that is missing or not bound.
fn diagnose_unbound_claim(pod: &Pod, context: &DiagnosisContext<'_>) -> Option<Finding> {
    let mut claims = context.evidence.claims_of(pod)?.into_iter();
    let (name, claim) = claims.find(|(_, it)| it.is_none_or(|it| it.status.phase != "Bound"))?;
    let state = match claim.map(|claim| claim.spec.storage_class_name.as_deref()) {
        None => "does not exist".to_owned(),
        Some(None | Some("")) => "is not bound (no storage class)".to_owned(),
        Some(Some(class)) => format!("is not bound (storage class {class:?})"),
    };
    let text = format!("needs PersistentVolumeClaim {name:?}, which {state}");
    Some(Finding::new(Cause::ClaimNotBound, text))
}

/// Reports an event about the Pod's volumes or sandbox. Messages from storage drivers and network plugins are not
/// copied, because they contain identifiers and command output.
fn diagnose_setup_event(
    pod: &Pod,
    event: &Event,
    context: &DiagnosisContext<'_>,
) -> Option<Finding> {
    let is_set_up = pod.is_condition_true("PodReadyToStartContainers")
        || pod
            .all_container_statuses()
            .any(container::has_volumes_and_sandbox);
    if is_set_up || context.seconds_since(event.last_seen()) > Some(REPEATED) {
        return None;
    }
    let reason = event.reason.as_str();
    let text = match reason {
        "FailedMount" | "FailedAttachVolume" | "FailedMapVolume" => {
            if let Some(missing) = wording::missing_config(&event.message) {
                let text = format!("can't mount a volume: {missing} ({reason})");
                let finding = Finding::new(Cause::ConfigMissing, text);
                return context.has_waited(pod, SHORT_WAIT).then_some(finding);
            }
            let volume = volume_named_in_message(pod, &event.message);
            format!("can't mount {volume} ({reason})")
        }
        "FailedCreatePodSandBox" | "NetworkNotReady" => {
            format!("can't get a sandbox for a Pod ({reason})")
        }
        _ => return None,
    };
    let finding = Finding::new(Cause::StartFailed, text);
    context.has_waited(pod, LONG_WAIT).then_some(finding)
}

/// Finds the Pod's volume that a message names. Skips the ServiceAccount token volume, whose name differs per Pod.
fn volume_named_in_message(pod: &Pod, message: &str) -> String {
    let volumes = pod.spec.volumes.iter();
    let stable = volumes.filter(|volume| !volume.name.starts_with("kube-api-access-"));
    let mut named = stable.map(|volume| format!("volume {:?}", volume.name));
    let found = named.find(|named| message.contains(named));
    found.unwrap_or_else(|| "a volume".to_owned())
}
