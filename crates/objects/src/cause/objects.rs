//! The fields that a diagnosis reads. Decoding skips all others, so a container's termination message can't get into
//! a status.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Deserializer};

/// Declares structs that decode from objects with missing and unknown fields.
macro_rules! partial {
    ($($name:ident { $($(#[$meta:meta])* $field:ident: $type:ty,)* })*) => {$(
        #[derive(Debug, Default, Deserialize)]
        #[serde(default, rename_all = "camelCase")]
        pub(super) struct $name { $($(#[$meta])* pub $field: $type,)* }
    )*};
}

partial! {
    Metadata {
        name: String,
        namespace: String,
        uid: String,
        resource_version: String,
        #[serde(deserialize_with = "deserialize_timestamp")]
        creation_timestamp: Option<Timestamp>,
        #[serde(deserialize_with = "deserialize_timestamp")]
        deletion_timestamp: Option<Timestamp>,
        labels: Labels,
        annotations: Annotations,
        owner_references: Vec<Reference>,
    }
    Labels {
        #[serde(rename = "controller-revision-hash")]
        revision: String,
    }
    Annotations {
        #[serde(rename = "deployment.kubernetes.io/revision")]
        revision: String,
    }
    Reference {
        uid: String,
        controller: Option<bool>,
        field_path: String,
    }
    Revision {
        metadata: Metadata,
        revision: Option<i64>,
    }
    Pod {
        metadata: Metadata,
        spec: PodSpec,
        status: PodStatus,
    }
    PodSpec {
        node_name: String,
        init_containers: Vec<Container>,
        containers: Vec<Container>,
        volumes: Vec<Volume>,
        scheduler_name: String,
        scheduling_gates: Vec<Gate>,
    }
    Gate {
        name: String,
    }
    Volume {
        name: String,
        persistent_volume_claim: Option<ClaimSource>,
    }
    ClaimSource {
        claim_name: String,
    }
    Container {
        name: String,
        image: String,
        restart_policy: String,
        resources: Resources,
        startup_probe: Option<Probe>,
        readiness_probe: Option<Probe>,
        liveness_probe: Option<Probe>,
    }
    Resources {
        limits: BTreeMap<String, serde_json::Value>,
    }
    Probe {
        exec: Option<serde::de::IgnoredAny>,
        initial_delay_seconds: i32,
        period_seconds: Option<i32>,
        failure_threshold: Option<i32>,
    }
    PodStatus {
        phase: String,
        reason: String,
        conditions: Vec<Condition>,
        init_container_statuses: Vec<ContainerStatus>,
        container_statuses: Vec<ContainerStatus>,
    }
    ContainerStatuses {
        init_container_statuses: Vec<ContainerStatus>,
        container_statuses: Vec<ContainerStatus>,
    }
    Condition {
        #[serde(deserialize_with = "deserialize_timestamp")]
        last_transition_time: Option<Timestamp>,
        #[serde(rename = "type")]
        type_: String,
        status: String,
        reason: String,
        message: String,
    }
    ContainerStatus {
        name: String,
        ready: bool,
        started: Option<bool>,
        restart_count: i32,
        state: ContainerState,
        last_state: ContainerState,
    }
    ContainerState {
        waiting: Option<Waiting>,
        running: Option<Running>,
        terminated: Option<Terminated>,
    }
    Waiting {
        reason: String,
        message: String,
    }
    Running {
        #[serde(deserialize_with = "deserialize_timestamp")]
        started_at: Option<Timestamp>,
    }
    Terminated {
        reason: String,
        exit_code: i32,
        #[serde(deserialize_with = "deserialize_timestamp")]
        started_at: Option<Timestamp>,
        #[serde(deserialize_with = "deserialize_timestamp")]
        finished_at: Option<Timestamp>,
    }
    Claim {
        metadata: Metadata,
        spec: ClaimSpec,
        status: ClaimStatus,
    }
    ClaimSpec {
        storage_class_name: Option<String>,
    }
    ClaimStatus {
        phase: String,
    }
    Event {
        metadata: Metadata,
        involved_object: Reference,
        reason: String,
        message: String,
        count: Option<i32>,
        #[serde(deserialize_with = "deserialize_timestamp")]
        last_timestamp: Option<Timestamp>,
        #[serde(deserialize_with = "deserialize_timestamp")]
        event_time: Option<Timestamp>,
        series: Option<Series>,
    }
    Series {
        count: i32,
        #[serde(deserialize_with = "deserialize_timestamp")]
        last_observed_time: Option<Timestamp>,
    }
}

fn deserialize_timestamp<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<Timestamp>, D::Error> {
    let text = Option::<String>::deserialize(from)?;
    Ok(text.and_then(|text| text.parse().ok()))
}

impl Metadata {
    pub(crate) fn controller_uid(&self) -> Option<&str> {
        let mut owners = self.owner_references.iter();
        let owner = owners.find(|owner| owner.controller == Some(true))?;
        Some(&owner.uid)
    }
}

impl Revision {
    /// Returns the revision number. A rollback gives an old ControllerRevision or ReplicaSet the highest number.
    pub(super) fn number(&self) -> Option<i64> {
        let annotated = || self.metadata.annotations.revision.parse().ok();
        self.revision.or_else(annotated)
    }
}

impl Pod {
    pub(super) fn condition(&self, type_: &str) -> Option<&Condition> {
        let mut conditions = self.status.conditions.iter();
        conditions.find(|condition| condition.type_ == type_)
    }

    pub(crate) fn is_condition_true(&self, type_: &str) -> bool {
        self.condition(type_)
            .is_some_and(|condition| condition.status == "True")
    }

    pub(super) fn is_scheduled(&self) -> bool {
        !self.spec.node_name.is_empty()
            || self.is_condition_true("PodScheduled")
            || self.all_container_statuses().next().is_some()
    }

    pub(crate) fn all_container_statuses(&self) -> impl Iterator<Item = &ContainerStatus> {
        let init = self.status.init_container_statuses.iter();
        init.chain(&self.status.container_statuses)
    }

    pub(super) fn claims(&self) -> impl Iterator<Item = &str> {
        let volumes = self.spec.volumes.iter();
        let sources = volumes.filter_map(|volume| volume.persistent_volume_claim.as_ref());
        sources.map(|source| source.claim_name.as_str())
    }
}

impl Probe {
    /// The number of consecutive failures after which the kubelet considers the probe failed.
    pub(super) fn threshold(&self) -> i64 {
        self.failure_threshold.unwrap_or(3).into()
    }

    /// Seconds from the container's start until an always failing probe reaches its threshold.
    pub(crate) fn failure_window(&self) -> i64 {
        let period = i64::from(self.period_seconds.unwrap_or(10));
        i64::from(self.initial_delay_seconds) + period * self.threshold()
    }
}

impl Event {
    pub(super) fn last_seen(&self) -> Option<Timestamp> {
        let in_series = self.series.as_ref().and_then(|it| it.last_observed_time);
        let times = [in_series, self.last_timestamp, self.event_time];
        let latest = times.into_iter().flatten().max();
        latest.or(self.metadata.creation_timestamp)
    }

    pub(crate) fn occurrences(&self) -> i64 {
        let in_series = self.series.as_ref().map(|series| series.count);
        in_series.or(self.count).unwrap_or(1).max(1).into()
    }
}
