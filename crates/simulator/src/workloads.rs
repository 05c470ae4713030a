//! Simulates the status of workloads, which become ready after a delay or never. Only a workload that can't run gets a
//! Pod ([`crate::pods`]).

use std::time::Duration;

use serde_json::{Value, json};
use windlass_api::quantity::nanos;
use windlass_api::registry::keys;
use windlass_cluster::clock;

use crate::conditions::{condition, keep_transition_times};
use crate::crashes::seconds_until_crash;
use crate::kinds::{JsonObjectExt, Kind, text};
use crate::pods::PodFailureCause;
use crate::state::{ControllerTask, ServerState};
use crate::store::{StorageKey, namespaced_name};

/// The fields of a status that count ready Pods.
const READY_COUNTS: [&str; 4] = [
    "readyReplicas",
    "availableReplicas",
    "numberReady",
    "numberAvailable",
];

pub(crate) fn is_workload(kind: &Kind) -> bool {
    let apps = ["deployments", "statefulsets", "daemonsets", "replicasets"];
    kind.group == "apps" && apps.contains(&&*kind.plural)
        || kind.is_resource("batch", "jobs")
        || kind.is_resource("", "replicationcontrollers")
}

fn selects_node(pod: &Value, node: &Value) -> bool {
    let mut labels = pod["nodeSelector"].entries();
    labels.all(|(key, value)| node["metadata"]["labels"].get(key) == Some(value))
}

impl ServerState {
    /// On how many nodes a DaemonSet wants a Pod. A cluster without nodes counts as having one.
    pub(crate) fn selected_node_count(&self, pod: &Value) -> usize {
        let mut nodes = self.store.list("nodes", "").peekable();
        match nodes.peek() {
            Some(_) => nodes.filter(|(_, node)| selects_node(pod, node)).count(),
            None => 1,
        }
    }

    /// Schedules a status update for every workload, after the workload settings have changed.
    pub(crate) fn requeue_workloads(&mut self) {
        let places = self.store.all_objects().map(|(place, _)| place);
        let is_one = |place: &StorageKey| {
            self.kinds
                .find_by_resource(&place.resource)
                .is_some_and(|kind| is_workload(kind))
        };
        let places: Vec<StorageKey> = places.filter(is_one).collect();
        for place in places {
            let after = self.workloads.ready_after.unwrap_or_default();
            self.schedule(ControllerTask::Workload(place), after);
        }
    }

    /// Returns why a Pod can't run: it fits on no node, an image is missing, or it crashes. A cluster without nodes
    /// fits every Pod.
    fn pod_failure_cause(&self, pod: &Value) -> Option<PodFailureCause> {
        let containers = || pod["containers"].items();
        let is_missing = |container: &Value| {
            self.workloads
                .missing_images
                .contains(text(container, "/image"))
        };
        let amount = |of: &Value, what: &str| of[what].as_str().and_then(nanos).unwrap_or_default();
        let wanted = |what: &str| -> i128 {
            containers()
                .map(|container| amount(&container["resources"]["requests"], what))
                .sum()
        };
        let fits = |node: &Value| {
            let room = &node["status"]["allocatable"];
            selects_node(pod, node)
                && ["cpu", "memory"]
                    .iter()
                    .all(|what| wanted(what) <= amount(room, what))
        };
        let mut nodes = self.store.list("nodes", "").peekable();
        let is_anywhere = nodes.peek().is_none();
        if !is_anywhere && !nodes.any(|(_, node)| fits(node)) {
            return Some(PodFailureCause::NoNode);
        }
        containers()
            .any(is_missing)
            .then_some(PodFailureCause::MissingImage)
            .or_else(|| {
                let after_seconds = containers().find_map(seconds_until_crash)?;
                Some(PodFailureCause::Crash { after_seconds })
            })
    }

    /// Whether a StatefulSet has a broken Pod of an earlier template. Like the real controller, it never replaces that.
    fn waits_for_earlier_pod(&self, set: &Value) -> bool {
        let spec = &set["spec"];
        if set["kind"] != "StatefulSet"
            || spec["podManagementPolicy"] == "Parallel"
            || spec["replicas"] == 0
        {
            return false;
        }
        let owned = self.store.owned_by(text(set, "/metadata/uid")).into_iter();
        let mut pods = owned.filter_map(|it| self.store.at(&it));
        pods.any(|pod| {
            let mut conditions = pod["status"]["conditions"].items();
            pod["metadata"]["annotations"][keys::SIMULATED] == "true"
                && pod["metadata"]["labels"]["controller-revision-hash"] != revision(set)
                && !conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
                && self.pod_failure_cause(&pod["spec"]).is_some()
        })
    }

    /// Creates a StatefulSet's PersistentVolumeClaims. They have no owner, so they outlive the StatefulSet.
    fn create_claims(&mut self, set: &Value) {
        let (namespace, name) = namespaced_name(set);
        let spec = &set["spec"];
        let first = spec["ordinals"]["start"].as_u64().unwrap_or_default();
        let replicas = spec["replicas"].as_u64().unwrap_or(1);
        for template in spec["volumeClaimTemplates"].items() {
            let labels = [
                &template["metadata"]["labels"],
                &spec["selector"]["matchLabels"],
            ];
            let mut claim = json!({ "metadata": {}, "spec": template["spec"] });
            for (key, value) in labels.into_iter().filter_map(Value::as_object).flatten() {
                claim["metadata"]["labels"][key] = value.clone();
            }
            for ordinal in first..first + replicas {
                let name = format!("{}-{name}-{ordinal}", text(template, "/metadata/name"));
                self.ensure_object(
                    "",
                    "persistentvolumeclaims",
                    namespace,
                    &name,
                    claim.clone(),
                );
            }
        }
    }

    /// Updates a workload's status, and schedules another update for when its Pods become ready.
    pub(crate) fn reconcile_workload(&mut self, place: &StorageKey) {
        let Some(object) = self.store.at(place).cloned() else {
            return;
        };
        if object.is_terminating() {
            return;
        }
        if object["kind"] == "StatefulSet" && self.workloads.ready_after.is_some() {
            self.create_claims(&object);
        }
        let generation = object["metadata"]["generation"]
            .as_i64()
            .unwrap_or_default();
        let is_new = match text(&object, "/kind") {
            // A Job has no `observedGeneration`.
            "Job" => object["status"]["startTime"].is_null(),
            _ => object["status"]["observedGeneration"].as_i64() != Some(generation),
        };
        let pod = &object["spec"]["template"]["spec"];
        let nodes = self.selected_node_count(pod);
        let obstacle = self
            .pod_failure_cause(pod)
            .filter(|_| nodes > 0 || object["kind"] != "DaemonSet");
        let is_stuck = self.waits_for_earlier_pod(&object);
        let runs = !is_stuck && matches!(obstacle, None | Some(PodFailureCause::Crash { .. }));
        let mut crash = None;
        if self.workloads.ready_after.is_some() && !is_stuck {
            let wants_pods = object["spec"]["replicas"] != 0 && object["spec"]["suspend"] != true;
            crash =
                self.reconcile_pod(&object, &revision(&object), obstacle.filter(|_| wants_pods));
        }
        let ready_after = self.workloads.ready_after.filter(|_| runs);
        let is_ready = ready_after.is_some_and(|after| after.is_zero() || !is_new);
        self.update_as_controller(place, "status", |object| {
            let mut status = status_of(object, nodes, is_ready);
            if let Some(fields) = status
                .as_object_mut()
                .filter(|_| is_stuck || crash.is_some_and(|it| !it.is_running))
            {
                fields.retain(|name, _| !READY_COUNTS.contains(&&**name));
            }
            let conditions = keep_transition_times(
                &object["status"]["conditions"],
                status["conditions"].clone(),
            );
            object["status"] = status;
            object["status"]["conditions"] = conditions;
        });
        if let Some(after) = ready_after.filter(|_| is_new && !is_ready) {
            self.schedule(ControllerTask::Workload(place.clone()), after);
        } else if let Some(phase) = crash {
            let left = Duration::from_secs(phase.ends.abs_diff(clock::now().as_second()));
            self.schedule(ControllerTask::Workload(place.clone()), left);
        }
    }
}

/// Builds a workload's status. Until the new Pods are ready, it keeps the previous counts of ready Pods.
fn status_of(object: &Value, nodes: usize, is_ready: bool) -> Value {
    let observed = object["metadata"]["generation"].clone();
    let wanted = match text(object, "/kind") {
        "DaemonSet" => json!(nodes),
        _ => object["spec"].get("replicas").cloned().unwrap_or(json!(1)),
    };
    let old = &object["status"];
    let kept = |field: &str| old.get(field).cloned().unwrap_or(json!(0));
    let ready = |field: &str| match is_ready {
        true => wanted.clone(),
        false => kept(field),
    };
    let mut status = match text(object, "/kind") {
        "Deployment" => {
            let available = ready("availableReplicas");
            let missing =
                wanted.as_i64().unwrap_or_default() - available.as_i64().unwrap_or_default();
            let (reason, message) = match is_ready {
                true => ("NewReplicaSetAvailable", "The new pods are available."),
                false => ("ReplicaSetUpdated", "The new pods are not ready yet."),
            };
            json!({
                "replicas": wanted, "updatedReplicas": if is_ready { wanted.clone() } else { json!(wanted.as_i64().unwrap_or_default().min(1)) },
                "readyReplicas": available, "availableReplicas": available, "unavailableReplicas": missing.max(i64::from(!is_ready)),
                "conditions": [
                    available_condition(missing <= 0),
                    condition("Progressing", true, reason, message),
                ],
            })
        }
        "StatefulSet" => stateful_set_status(object, &wanted, is_ready),
        "DaemonSet" => json!({
            "currentNumberScheduled": wanted, "desiredNumberScheduled": wanted, "numberMisscheduled": 0,
            "numberReady": ready("numberReady"), "numberAvailable": ready("numberAvailable"),
            "updatedNumberScheduled": if is_ready { nodes } else { 0 },
        }),
        "Job" if object["spec"]["suspend"] == true => {
            return json!({ "conditions": [condition("Suspended", true, "JobSuspended", "Job suspended")] });
        }
        "Job" if is_ready => {
            let now = clock::now().to_string();
            let completions = object["spec"]
                .get("completions")
                .cloned()
                .unwrap_or(json!(1));
            return json!({ "succeeded": completions, "startTime": now, "completionTime": now, "ready": 0,
                "conditions": [condition("Complete", true, "CompletionsReached", "Reached expected number of succeeded pods")] });
        }
        "Job" => return json!({ "active": 1, "ready": 0, "startTime": clock::now().to_string() }),
        _ => {
            json!({ "replicas": wanted, "fullyLabeledReplicas": wanted, "readyReplicas": ready("readyReplicas"),
            "availableReplicas": ready("availableReplicas") })
        }
    };
    status["observedGeneration"] = observed;
    // A real API server omits optional counts that are zero.
    if let Some(map) = status.as_object_mut() {
        let required = [
            "replicas",
            "currentNumberScheduled",
            "desiredNumberScheduled",
            "numberMisscheduled",
            "numberReady",
            "collisionCount",
        ];
        map.retain(|field, value| *value != 0 || required.contains(&&**field));
    }
    status
}

/// An update looks as if the first Pod were stopping: that still counts as available, and no Pod as updated.
fn stateful_set_status(object: &Value, wanted: &Value, is_ready: bool) -> Value {
    let (old, update) = (&object["status"], json!(revision(object)));
    let count = |field: &str| match is_ready {
        true => wanted.clone(),
        false => old.get(field).cloned().unwrap_or(json!(0)),
    };
    let updated = match is_ready || old["updateRevision"] == update {
        true => count("updatedReplicas"),
        false => json!(0),
    };
    let current = old
        .get("currentRevision")
        .filter(|_| !is_ready)
        .unwrap_or(&update);
    json!({
        "replicas": wanted, "readyReplicas": count("readyReplicas"), "availableReplicas": count("availableReplicas"),
        "currentReplicas": if *current == update { updated.clone() } else { count("currentReplicas") },
        "updatedReplicas": updated, "currentRevision": current, "updateRevision": update, "collisionCount": 0,
    })
}

fn available_condition(is_available: bool) -> Value {
    let (reason, verb) = match is_available {
        true => ("MinimumReplicasAvailable", "has"),
        false => ("MinimumReplicasUnavailable", "does not have"),
    };
    let message = format!("Deployment {verb} minimum availability.");
    condition("Available", is_available, reason, &message)
}

/// Returns a revision name: the workload's name and a hash of its Pod template.
fn revision(object: &Value) -> String {
    let template = object["spec"]["template"].to_string();
    let sum = template.bytes().fold(0u32, |sum, byte| {
        sum.wrapping_mul(31).wrapping_add(byte.into())
    });
    format!("{}-{sum:x}", text(object, "/metadata/name"))
}
