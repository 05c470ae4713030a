//! Decides whether an object on a member cluster is available.
//!
//! | object | available |
//! |---|---|
//! | a Deployment, StatefulSet or DaemonSet | when all Pods are available and updated, unless OnDelete or a partition keeps them |
//! | a ReplicaSet or ReplicationController | when all Pods are available |
//! | a Job | once a Pod is ready or has succeeded, unless the Job has failed |
//! | another kind with rules in KubeFleet's API, in version v1 | according to these rules |
//! | an APIService | when its condition Available is True |
//! | a kind of the Gateway API | see `gateway` |
//! | a DaemonSet that has lost all its Pods to a new choice of nodes | not yet |
//! | a tracked custom resource ([`health::is_tracked`]) that is Current | yes; marked if it is scaled to zero |
//! | a tracked custom resource that is InProgress or being deleted | not yet |
//! | a tracked custom resource that is Failed | no, it failed; not yet if that was an earlier generation |
//! | anything else, including an unreadable status | can't be tracked |
//!
//! # Pods that the cluster rejects
//!
//! PodSecurity, a quota, a LimitRange or a webhook may reject the Pods of a workload. If the workload's status
//! contains the reason, it is reported, in at most [`WHY_LIMIT`] bytes:
//!
//! | kind | reason in its status |
//! |---|---|
//! | Deployment, ReplicaSet | yes, in the condition ReplicaFailure |
//! | StatefulSet, DaemonSet | no: it is in events of the object, which the message mentions |
//! | Job | no, until it has failed |
//! | PersistentVolumeClaim that is Pending | no |
//!
//! [`crate::cause`] finds the reasons that are only in Pods and events.

mod gateway;

use jiff::Timestamp;
use kube_core::{DynamicObject, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys;
use windlass_api::registry::keys::ALLOW_NO_PODS;
use windlass_api::text;
use windlass_status::kstatus::Status;
use windlass_status::{health, own_cause};

use crate::manifest::ManifestId;

/// The availability of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Availability {
    /// The object is available.
    Available,
    /// The object counts as available because its spec scales it to zero.
    ScaledToZero,
    /// Availability can't be tracked. The object counts as available after a delay.
    NotTrackable,
    /// The object is not available yet, for this reason.
    NotYet(String),
    /// The object's status reports this failure.
    Failed(String),
}

/// Rules that replace [`gateway_api_availability`] for some kinds: the health rules of a placement's class.
pub trait HealthRules: Send + Sync {
    /// Whether a rule applies to the object's kind.
    fn cover(&self, id: &ManifestId) -> bool;

    /// The availability of a live object; none if no rule applies. The reason quotes nothing from the object.
    fn assess(&self, id: &ManifestId, live: &DynamicObject) -> Option<Availability>;

    /// Whether an object never recovers once its rule reports a failure.
    fn is_failure_final(&self, _id: &ManifestId) -> bool {
        false
    }
}

/// Why an object with a health rule is not available while its status is about an earlier generation.
pub const UNOBSERVED: &str = "its controller has not observed the new generation yet";

/// Kinds that are available as soon as they exist.
const DATA: [(&str, &str); 18] = [
    ("", "Namespace"),
    ("", "Secret"),
    ("", "ConfigMap"),
    ("", "ServiceAccount"),
    ("", "LimitRange"),
    ("", "ResourceQuota"),
    ("rbac.authorization.k8s.io", "Role"),
    ("rbac.authorization.k8s.io", "RoleBinding"),
    ("rbac.authorization.k8s.io", "ClusterRole"),
    ("rbac.authorization.k8s.io", "ClusterRoleBinding"),
    ("networking.k8s.io", "NetworkPolicy"),
    ("networking.k8s.io", "IngressClass"),
    ("storage.k8s.io", "StorageClass"),
    ("storage.k8s.io", "CSIDriver"),
    ("storage.k8s.io", "CSINode"),
    ("storage.k8s.io", "CSIStorageCapacity"),
    ("apps", "ControllerRevision"),
    ("scheduling.k8s.io", "PriorityClass"),
];

/// Determines the availability of a live object. Built-in kinds are tracked only in version v1, custom resources in any
/// version.
#[must_use]
pub fn assess(id: &ManifestId, live: &DynamicObject) -> Availability {
    if health::is_custom(&id.group) {
        return gateway::gateway_api_availability(id, live)
            .unwrap_or_else(|| custom_resource_availability(&health_fields(id, live)));
    }
    if id.version != "v1" {
        return Availability::NotTrackable;
    }
    match (id.group.as_str(), id.kind.as_str()) {
        ("apps", "Deployment") => deployment_availability(live),
        ("apps", "StatefulSet") => stateful_set_availability(live),
        ("apps", "DaemonSet") => daemon_set_availability(live),
        ("apps", "ReplicaSet") | ("", "ReplicationController") => replica_set_availability(live),
        ("", "Service") => service_availability(live),
        ("apiextensions.k8s.io", "CustomResourceDefinition") => crd_availability(live),
        ("apiregistration.k8s.io", "APIService") => api_service_availability(live),
        ("policy", "PodDisruptionBudget") => pdb_availability(live),
        ("batch", "Job") => job_availability(live),
        pair if DATA.contains(&pair) => Availability::Available,
        _ => Availability::NotTrackable,
    }
}

/// Why an object may not work, for the message of a health rule. A custom resource needs no standard condition here.
#[must_use]
pub fn known_cause(id: &ManifestId, live: &DynamicObject) -> Option<String> {
    match assess(id, live) {
        Availability::NotYet(cause) | Availability::Failed(cause) => Some(cause),
        _ if health::is_custom(&id.group) => {
            own_cause::reported_problem(&health_fields(id, live)).map(|it| truncate_message(&it))
        }
        _ => None,
    }
}

/// Whether an object is a custom resource whose status no controller has written. Some CRDs, such as those of Flux,
/// give it a default with a negative generation.
#[must_use]
pub fn lacks_status(id: &ManifestId, live: &DynamicObject) -> bool {
    let mut fields = live.data["status"].as_object().into_iter().flatten();
    health::is_custom(&id.group)
        && fields.all(|(name, value)| {
            name == "observedGeneration" && value.as_i64().is_some_and(|it| it < 1)
        })
}

/// Copies only the fields that determine a custom resource's health, because the whole object may be large.
fn health_fields(id: &ManifestId, live: &DynamicObject) -> Value {
    let metadata = &live.metadata;
    let mut summary = json!({
        "apiVersion": id.api_version(),
        "kind": id.kind,
        "metadata": {},
        "status": {},
    });
    if let Some(generation) = metadata.generation {
        summary["metadata"]["generation"] = json!(generation);
    }
    if let Some(time) = &metadata.deletion_timestamp {
        summary["metadata"]["deletionTimestamp"] = json!(time);
    }
    for field in ["observedGeneration", "conditions"] {
        if let Some(value) = live.data.pointer(&format!("/status/{field}")) {
            summary["status"][field] = value.clone();
        }
    }
    summary
}

fn custom_resource_availability(summary: &Value) -> Availability {
    if !health::is_tracked(summary) {
        return Availability::NotTrackable;
    }
    // The time matters only for pods.
    let health = health::assess(summary, Timestamp::UNIX_EPOCH);
    let why = || truncate_message(&own_cause::explain(summary, &health));
    match health.verdict.status {
        Status::Current if health::is_scaled_to_zero(summary) => Availability::ScaledToZero,
        Status::Current => Availability::Available,
        Status::Failed if !own_cause::has_stalled_earlier(summary) => Availability::Failed(why()),
        Status::Failed | Status::InProgress | Status::Terminating => Availability::NotYet(why()),
        // Waiting for an unreadable status would block the rollout forever.
        Status::Unknown => Availability::NotTrackable,
    }
}

/// The hint for kinds whose status does not say why Pods are missing. It is constant, so it causes no extra events.
const EVENTS: &str = "; if Pods are missing, check the object's events on the cluster";

pub(crate) const PAUSED: &str =
    "is paused; run kubectl rollout resume on the cluster, or remove spec.paused from its manifest";

/// Maximum length of a reported reason, in bytes. PodSecurity uses about 500 for one container.
pub(crate) const WHY_LIMIT: usize = 1024;

/// Returns why the cluster rejects the workload's Pods, from its ReplicaFailure condition.
pub(crate) fn replica_failure_message(live: &DynamicObject) -> Option<String> {
    let failure =
        find_condition(live, "ReplicaFailure").filter(|found| found["status"] == "True")?;
    let text = |field: &str| failure[field].as_str().filter(|text| !text.is_empty());
    let why = text("message").or_else(|| text("reason"))?;
    Some(truncate_message(why))
}

fn truncate_message(text: &str) -> String {
    text::shortened(text, WHY_LIMIT)
}

pub(crate) fn integer_or_zero(live: &DynamicObject, pointer: &str) -> i64 {
    live.data
        .pointer(pointer)
        .and_then(Value::as_i64)
        .unwrap_or(0)
}

/// Whether the object's status says that it describes an earlier generation.
#[must_use]
pub fn has_outdated_status(live: &DynamicObject) -> bool {
    let observed = live.data["status"]["observedGeneration"].as_i64();
    observed.is_some_and(|observed| Some(observed) < live.metadata.generation)
}

/// As [`has_outdated_status`], with the other forms that the built-in rules understand: a number as text, and the
/// generation in the condition Ready or Available.
#[must_use]
pub fn is_status_generation_stale(live: &DynamicObject) -> bool {
    let conditions = ["Ready", "Available"].map(|type_| find_condition(live, type_));
    let mut parts = conditions
        .into_iter()
        .flatten()
        .chain([&live.data["status"]]);
    parts.any(|part| {
        let observed = own_cause::observed_generation(part);
        observed.is_some_and(|observed| Some(observed) < live.metadata.generation)
    })
}

pub(crate) fn is_generation_observed(live: &DynamicObject) -> bool {
    integer_or_zero(live, "/status/observedGeneration") == live.metadata.generation.unwrap_or(0)
}

fn available_if(available: bool, why: impl FnOnce() -> String) -> Availability {
    if available {
        Availability::Available
    } else {
        Availability::NotYet(why())
    }
}

fn generation_not_observed() -> Availability {
    Availability::NotYet("its controller has not seen the change yet".to_owned())
}

pub(crate) fn is_held_by_pause(live: &DynamicObject) -> bool {
    let spec = &live.data["spec"];
    spec["paused"] == true
        && integer_or_zero(live, "/status/updatedReplicas") < spec["replicas"].as_i64().unwrap_or(1)
}

fn deployment_availability(live: &DynamicObject) -> Availability {
    if !is_generation_observed(live) {
        return generation_not_observed();
    }
    let wanted = live.data["spec"]["replicas"].as_i64().unwrap_or(1);
    let (available, updated) = (
        integer_or_zero(live, "/status/availableReplicas"),
        integer_or_zero(live, "/status/updatedReplicas"),
    );
    let ready = available == wanted
        && updated == wanted
        // An old Pod that is about to stop can stand in for a new one in the count of available ones.
        && integer_or_zero(live, "/status/replicas") <= updated
        && integer_or_zero(live, "/status/unavailableReplicas") == 0;
    available_if(ready, || {
        let paused = is_held_by_pause(live).then(|| format!("it {PAUSED}"));
        let why = replica_failure_message(live).or(paused);
        let why = why.map_or(String::new(), |why| format!(": {why}"));
        if let Some(rest) = unfinished_update(live, wanted).filter(|_| available >= wanted) {
            return rest + &why;
        }
        let replicas = text::part_are(available, wanted, "replica");
        let are = text::agree(updated, "is", "are");
        format!("{replicas} available, {updated} {are} up to date{why}")
    })
}

/// What a Deployment with enough available replicas still waits for. Its count of those includes the old ones.
fn unfinished_update(live: &DynamicObject, wanted: i64) -> Option<String> {
    let count = |name: &str| integer_or_zero(live, &format!("/status/{name}"));
    let (updated, starting) = (count("updatedReplicas"), count("unavailableReplicas"));
    let old = count("replicas").saturating_sub(updated);
    let some = |number: i64, what: &str, state: &str| {
        (number > 0).then(|| format!("{} {state}", text::count_are(number, what)))
    };
    let parts = [
        some(starting, "new replica", "not available yet"),
        some(old, "old replica", "still running"),
        (updated < wanted)
            .then(|| format!("{} up to date", text::part_are(updated, wanted, "replica"))),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten());
    (!parts.is_empty()).then(|| parts.join(", "))
}

/// As with OnDelete, its Pods may have an earlier template.
fn replica_set_availability(live: &DynamicObject) -> Availability {
    if !is_generation_observed(live) {
        return generation_not_observed();
    }
    let wanted = live.data["spec"]["replicas"].as_i64().unwrap_or(1);
    let available = integer_or_zero(live, "/status/availableReplicas");
    available_if(available == wanted, || {
        replica_failure_message(live).unwrap_or_else(|| {
            format!("{} available", text::part_are(available, wanted, "replica"))
        })
    })
}

/// Whether a workload updates its Pods only when somebody deletes them.
#[must_use]
pub fn has_on_delete_strategy(workload: &Value) -> bool {
    workload["spec"]["updateStrategy"]["type"] == "OnDelete"
}

/// Whether a StatefulSet or DaemonSet still has Pods of an earlier version. With OnDelete or a partition, this can be
/// true for an available workload.
#[must_use]
pub fn has_earlier_pods(id: &ManifestId, live: &DynamicObject) -> bool {
    pod_counts(id, live).is_some_and(|it| it.updated < it.all)
}

pub(crate) struct PodCounts {
    pub updated: i64,
    pub all: i64,
}

/// The Pods of a StatefulSet or DaemonSet.
pub(crate) fn pod_counts(id: &ManifestId, live: &DynamicObject) -> Option<PodCounts> {
    let (all, updated) = match (id.group.as_str(), id.kind.as_str()) {
        ("apps", "StatefulSet") => ("/status/replicas", "/status/updatedReplicas"),
        ("apps", "DaemonSet") => (
            "/status/currentNumberScheduled",
            "/status/updatedNumberScheduled",
        ),
        _ => return None,
    };
    Some(PodCounts {
        updated: integer_or_zero(live, updated),
        all: integer_or_zero(live, all),
    })
}

fn stateful_set_availability(live: &DynamicObject) -> Availability {
    if !is_generation_observed(live) {
        return generation_not_observed();
    }
    let wanted = live.data["spec"]["replicas"].as_i64().unwrap_or(1);
    let available = integer_or_zero(live, "/status/availableReplicas");
    let all = integer_or_zero(live, "/status/replicas").max(available);
    // A Pod that is stopping still counts as available, but no longer as updated.
    let is_settled = all <= wanted
        && integer_or_zero(live, "/status/updatedReplicas")
            >= replicas_to_update(live, wanted).min(all);
    pod_count_availability(available, wanted, "replica", is_settled)
}

/// How many Pods of a StatefulSet have its template once its controller is done.
fn replicas_to_update(live: &DynamicObject, wanted: i64) -> i64 {
    let partition = integer_or_zero(live, "/spec/updateStrategy/rollingUpdate/partition");
    let status = &live.data["status"];
    let current = status["currentRevision"].as_str();
    if has_on_delete_strategy(&live.data) || partition >= wanted {
        0
    } else if current.is_some() && current == status["updateRevision"].as_str() {
        // After going back, the Pods below the partition count as updated, too.
        wanted
    } else {
        wanted.saturating_sub(partition)
    }
}

fn daemon_set_availability(live: &DynamicObject) -> Availability {
    if !is_generation_observed(live) {
        return generation_not_observed();
    }
    let (available, wanted) = (
        integer_or_zero(live, "/status/numberAvailable"),
        integer_or_zero(live, "/status/desiredNumberScheduled"),
    );
    let mark = |key: &str| live.annotations().get(key).map(String::as_str);
    if let Some(had) =
        mark(keys::HAD_PODS).filter(|_| wanted == 0 && mark(ALLOW_NO_PODS) != Some("true"))
    {
        return Availability::NotYet(format!(
            "it had {}, and now matches no node; correct its nodeSelector, affinity or tolerations, or annotate it \
             with {ALLOW_NO_PODS}=true {LASTING_HINT}",
            text::count(had.parse::<u32>().unwrap_or(1), "pod")
        ));
    }
    let is_settled = has_on_delete_strategy(&live.data)
        || integer_or_zero(live, "/status/updatedNumberScheduled")
            >= integer_or_zero(live, "/status/currentNumberScheduled").max(available);
    pod_count_availability(available, wanted, "pod", is_settled)
}

/// `is_settled` means that the update strategy has no more Pods to update.
fn pod_count_availability(
    available: i64,
    wanted: i64,
    noun: &str,
    is_settled: bool,
) -> Availability {
    available_if(available == wanted && is_settled, || {
        let update = if is_settled {
            ""
        } else {
            ", and its update is in progress"
        };
        let part = text::part_are(available, wanted, noun);
        format!("{part} available{update}{EVENTS}")
    })
}

fn service_availability(live: &DynamicObject) -> Availability {
    let is_set = |pointer| {
        let text = live.data.pointer(pointer).and_then(Value::as_str);
        text.is_some_and(|text| !text.is_empty())
    };
    match live.data["spec"]["type"].as_str().unwrap_or("ClusterIP") {
        "ExternalName" => Availability::NotTrackable,
        "LoadBalancer" => {
            let known = is_set("/status/loadBalancer/ingress/0/ip")
                || is_set("/status/loadBalancer/ingress/0/hostname");
            available_if(known, || "its load balancer has no address yet".to_owned())
        }
        _ => available_if(is_set("/spec/clusterIPs/0"), || {
            "it has no cluster IP yet".to_owned()
        }),
    }
}

pub(crate) fn find_condition<'a>(live: &'a DynamicObject, type_: &str) -> Option<&'a Value> {
    let list = live.data.pointer("/status/conditions")?.as_array()?;
    list.iter().find(|condition| condition["type"] == type_)
}

/// Whether the object has a condition of this type with status True.
#[must_use]
pub fn holds(live: &DynamicObject, type_: &str) -> bool {
    find_condition(live, type_).is_some_and(|condition| condition["status"] == "True")
}

fn crd_availability(live: &DynamicObject) -> Availability {
    available_if(
        holds(live, "Established") && holds(live, "NamesAccepted"),
        || "it is not established yet".to_owned(),
    )
}

/// The message is left out, because it has the addresses of Pods.
fn api_service_availability(live: &DynamicObject) -> Availability {
    available_if(holds(live, "Available"), || {
        match find_condition(live, "Available").and_then(|it| it["reason"].as_str()) {
            Some(reason) => format!(
                "the API server can't use its Service ({})",
                truncate_message(reason)
            ),
            None => "the API server has not checked its Service yet".to_owned(),
        }
    })
}

fn pdb_availability(live: &DynamicObject) -> Availability {
    if !is_generation_observed(live) {
        return generation_not_observed();
    }
    let allowed = integer_or_zero(live, "/status/disruptionsAllowed") > 0;
    let (status, reason) = if allowed {
        ("True", "SufficientPods")
    } else {
        ("False", "InsufficientPods")
    };
    let consistent = find_condition(live, "DisruptionAllowed")
        .is_some_and(|condition| condition["status"] == status && condition["reason"] == reason);
    available_if(consistent, || "its status is not up to date yet".to_owned())
}

fn job_availability(live: &DynamicObject) -> Availability {
    // FailureTarget comes first, while the Job's Pods are still stopping.
    let failure = ["Failed", "FailureTarget"]
        .into_iter()
        .filter_map(|type_| find_condition(live, type_))
        .find(|condition| condition["status"] == "True");
    if let Some(failure) = failure {
        let why = failure["message"].as_str().unwrap_or("the Job failed");
        return Availability::Failed(truncate_message(why));
    }
    // `active` also counts pending Pods. A Pod that has just succeeded is in neither of the two counts.
    let has_started = holds(live, "Complete")
        || integer_or_zero(live, "/status/ready") > 0
        || integer_or_zero(live, "/status/succeeded") > 0
        || live.data["status"]["uncountedTerminatedPods"]["succeeded"][0].is_string();
    available_if(has_started, || match live.data["spec"]["suspend"] == true {
        true => "it is suspended; resume it, or add a health rule for Jobs".to_owned(),
        false => format!("none of its Pods is ready or has succeeded{EVENTS}"),
    })
}

#[cfg(test)]
mod tests;
