//! Reads the fields of a workload that a diagnosis needs.

use kube_core::DynamicObject;
use serde_json::Value;

use crate::availability::{
    Availability, assess, find_condition, has_on_delete_strategy, holds, integer_or_zero,
    is_generation_observed, is_held_by_pause, replica_failure_message,
};
use crate::manifest::ManifestId;

/// The state of a workload. It determines whether the hub lists the workload's Pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The workload is available, complete or suspended.
    Healthy,
    /// A Job whose Pods are all ready.
    Running,
    /// Some Pods are missing or not ready.
    Waiting,
    /// A Job that has failed. Its Pods no longer change.
    Failed,
}

/// A Deployment, StatefulSet, DaemonSet or Job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    pub(super) kind: WorkloadKind,
    pub(super) namespace: String,
    pub(super) uid: String,
    generation: Option<i64>,
    labels: String,
    pub(super) state: State,
    pub(super) is_observed: bool,
    /// A Deployment that is paused before its Pods are up to date.
    pub(super) is_held_by_pause: bool,
    /// The controller has created fewer Pods than desired. Always false for a Deployment, which uses `rejection`.
    pub(super) lacks_pods: bool,
    pub(super) rejection: Option<String>,
    /// Why a Deployment's rollout has stopped progressing.
    pub(super) failure: Option<String>,
    /// How many Pods are not in a crash loop; none if no Pod is known to be in one.
    outside_loop: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WorkloadKind {
    Deployment,
    StatefulSet(StatefulSetUpdate),
    DaemonSet,
    Job,
}

/// How a StatefulSet replaces its Pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StatefulSetUpdate {
    /// The revision of its template.
    pub revision: String,
    pub current_revision: String,
    pub first_ordinal: i64,
    pub partition: Option<i64>,
    pub is_on_delete: bool,
    pub is_parallel: bool,
}

impl StatefulSetUpdate {
    fn of(live: &DynamicObject) -> Self {
        let spec = &live.data["spec"];
        let text = |field: &str| {
            live.data["status"][field]
                .as_str()
                .unwrap_or_default()
                .to_owned()
        };
        Self {
            revision: text("updateRevision"),
            current_revision: text("currentRevision"),
            first_ordinal: integer_or_zero(live, "/spec/ordinals/start"),
            partition: spec["updateStrategy"]["rollingUpdate"]["partition"].as_i64(),
            is_on_delete: has_on_delete_strategy(&live.data),
            is_parallel: spec["podManagementPolicy"] == "Parallel",
        }
    }
}

impl Workload {
    /// Reads a live object. Returns `None` if it is not a workload, or has no namespace or UID.
    #[must_use]
    pub fn of(id: &ManifestId, live: &DynamicObject) -> Option<Self> {
        let count = |pointer| integer_or_zero(live, pointer);
        let (kind, lacks_pods) = match (id.group.as_str(), id.kind.as_str()) {
            ("apps", "Deployment") => (WorkloadKind::Deployment, false),
            ("apps", "StatefulSet") => {
                let lacks_pods = count("/status/replicas") < count("/spec/replicas");
                (
                    WorkloadKind::StatefulSet(StatefulSetUpdate::of(live)),
                    lacks_pods,
                )
            }
            ("apps", "DaemonSet") => {
                let created = match has_on_delete_strategy(&live.data) {
                    true => count("/status/currentNumberScheduled"),
                    false => count("/status/updatedNumberScheduled"),
                };
                (
                    WorkloadKind::DaemonSet,
                    created < count("/status/desiredNumberScheduled"),
                )
            }
            ("batch", "Job") => (
                WorkloadKind::Job,
                count("/status/active") < desired_job_pods(live),
            ),
            _ => return None,
        };
        let state = match assess(id, live) {
            Availability::Failed(_) => State::Failed,
            _ if kind == WorkloadKind::Job => state_of_job(live, lacks_pods),
            Availability::NotYet(_) => State::Waiting,
            _ => State::Healthy,
        };
        let stalled =
            find_condition(live, "Progressing").filter(|found| found["status"] == "False");
        Some(Self {
            namespace: id.namespace.clone()?,
            uid: live.metadata.uid.clone()?,
            generation: live.metadata.generation,
            labels: format_label_selector(&live.data["spec"]["selector"]["matchLabels"]),
            state,
            is_observed: kind == WorkloadKind::Job || is_generation_observed(live),
            is_held_by_pause: is_held_by_pause(live),
            lacks_pods,
            rejection: replica_failure_message(live),
            failure: stalled.map(stalled_rollout_message),
            outside_loop: None,
            kind,
        })
    }

    /// The workload with crashes that its status doesn't show.
    #[must_use]
    pub const fn between_crashes(mut self, outside_loop: Option<u32>) -> Self {
        self.state = State::Waiting;
        self.outside_loop = outside_loop;
        self
    }

    /// Whether one of its Pods is known to be in a crash loop.
    #[must_use]
    pub const fn is_crash_looping(&self) -> bool {
        self.outside_loop.is_some()
    }

    /// Returns the state, which determines whether the hub lists the workload's Pods.
    #[must_use]
    pub const fn state(&self) -> State {
        self.state
    }

    /// Returns the namespace that contains the workload and its Pods.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns a label selector that matches the workload's Pods and revisions. It may match other objects, too.
    #[must_use]
    pub fn labels(&self) -> &str {
        &self.labels
    }

    /// Whether `other` is the same workload with the same spec.
    #[must_use]
    pub fn has_spec_of(&self, other: &Self) -> bool {
        self.uid == other.uid && self.generation == other.generation
    }

    pub(super) fn is_job(&self) -> bool {
        self.kind == WorkloadKind::Job
    }
}

/// How many Pods a Job wants to run now.
fn desired_job_pods(live: &DynamicObject) -> i64 {
    let spec = &live.data["spec"];
    let parallelism = spec["parallelism"].as_i64().unwrap_or(1);
    let succeeded = integer_or_zero(live, "/status/succeeded");
    match spec["completions"].as_i64() {
        Some(completions) => parallelism.min(completions - succeeded),
        // A Job without `completions` starts no more Pods after the first success.
        None if succeeded > 0 => 0,
        None => parallelism,
    }
}

fn state_of_job(live: &DynamicObject, lacks_pods: bool) -> State {
    if holds(live, "Complete") || live.data["spec"]["suspend"] == true {
        State::Healthy
    } else if lacks_pods
        || integer_or_zero(live, "/status/ready") < integer_or_zero(live, "/status/active")
    {
        State::Waiting
    } else {
        State::Running
    }
}

/// Describes a stalled rollout by the condition's reason. The message would only add the name of a ReplicaSet.
fn stalled_rollout_message(condition: &Value) -> String {
    let reason = condition["reason"].as_str().unwrap_or("unknown reason");
    format!("its rollout makes no progress ({reason})")
}

fn format_label_selector(labels: &Value) -> String {
    let pairs = labels.as_object().into_iter().flatten();
    let pairs = pairs.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));
    pairs.collect::<Vec<_>>().join(",")
}
