//! Creates one failing Pod for each workload that can't run, so that the hub finds the cause as on a real cluster.
//! A workload that crashes has one Pod per replica. Other workloads have no Pods.

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_cluster::clock;

use crate::conditions::condition;
use crate::crashes::CrashPhase;
use crate::kinds::{JsonObjectExt, text};
use crate::state::ServerState;
use crate::store::{StorageKey, key};

/// Why the Pods of a template can't run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PodFailureCause {
    NoNode,
    MissingImage,
    Crash { after_seconds: i64 },
}

/// Whether `pod` is a simulated Pod of a template that the StatefulSet `owner` no longer has.
pub(crate) fn has_earlier_template(pod: &Value, owner: &Value) -> bool {
    owner["kind"] == "StatefulSet"
        && pod["metadata"]["annotations"][keys::SIMULATED] == "true"
        && pod["metadata"]["labels"]["controller-revision-hash"]
            != owner["status"]["updateRevision"]
}

impl ServerState {
    /// Deletes the workload's simulated Pod, and creates a failing one if there is an obstacle. `revision` identifies
    /// the workload's Pod template. Returns the phase of Pods that crash.
    pub(crate) fn reconcile_pod(
        &mut self,
        workload: &Value,
        revision: &str,
        why: Option<PodFailureCause>,
    ) -> Option<CrashPhase> {
        let kind = text(workload, "/kind");
        if matches!(kind, "ReplicaSet" | "ReplicationController") {
            return None;
        }
        let crashes = matches!(why, Some(PodFailureCause::Crash { .. }));
        for place in self.store.owned_by(text(workload, "/metadata/uid")) {
            let object = self.store.at(&place);
            let is_ours =
                object.is_some_and(|it| it["metadata"]["annotations"][keys::SIMULATED] == "true");
            let is_current = object.is_some_and(|it| {
                let metadata = &it["metadata"];
                metadata["name"] == revision
                    || metadata["labels"]["controller-revision-hash"] == revision
            });
            if is_ours && !(crashes && is_current) {
                self.delete_at(&place);
            }
        }
        let obstacle = why?;
        let template = &workload["spec"]["template"];
        let mut pod = dependent_object(workload, template, revision);
        if kind == "Deployment" {
            let mut set = pod;
            set["metadata"]["annotations"]["deployment.kubernetes.io/revision"] = json!("1");
            set["spec"] = json!({ "replicas": 1, "selector": workload["spec"]["selector"], "template": template });
            let set = self.get_or_create("apps", "replicasets", set)?;
            pod = dependent_object(&set, template, revision);
        } else if kind == "DaemonSet" {
            let mut history = pod.clone();
            (history["revision"], history["data"]) = (json!(1), json!({ "spec": {} }));
            self.get_or_create("apps", "controllerrevisions", history);
        }
        pod["spec"] = template["spec"].clone();
        let prefix = match kind {
            "StatefulSet" => text(workload, "/metadata/name"),
            _ => revision,
        };
        let count = match kind {
            _ if !crashes => None,
            "DaemonSet" => u64::try_from(self.selected_node_count(&template["spec"])).ok(),
            _ => workload["spec"]["replicas"].as_u64(),
        };
        let mut phase = None;
        for ordinal in 0..count.unwrap_or(1) {
            pod["metadata"]["name"] = json!(format!("{prefix}-{ordinal}"));
            phase = self.run_pod(pod.clone(), obstacle, phase);
        }
        phase
    }

    /// Creates a Pod, and writes its status. The Pods of a workload crash together, in the `phase` of the first.
    fn run_pod(
        &mut self,
        mut pod: Value,
        obstacle: PodFailureCause,
        mut phase: Option<CrashPhase>,
    ) -> Option<CrashPhase> {
        if matches!(obstacle, PodFailureCause::Crash { .. }) {
            pod["spec"]["nodeName"] = json!("simulated");
        }
        let pod = self.get_or_create("", "pods", pod)?;
        let status = if let PodFailureCause::Crash { after_seconds } = obstacle {
            let created: Timestamp = text(&pod, "/metadata/creationTimestamp").parse().ok()?;
            let own =
                || CrashPhase::at(clock::now().as_second(), created.as_second(), after_seconds);
            phase.get_or_insert_with(own).pod_status(&pod["spec"])
        } else {
            self.status_of_pod(&pod["spec"], obstacle)
        };
        let place = StorageKey::new(
            "pods",
            key(
                text(&pod, "/metadata/namespace"),
                text(&pod, "/metadata/name"),
            ),
        );
        self.update_as_controller(&place, "status", |pod| pod["status"] = status);
        phase
    }

    /// Creates an object unless it exists, and returns it.
    fn get_or_create(&mut self, group: &str, plural: &str, object: Value) -> Option<Value> {
        let namespace = text(&object, "/metadata/namespace").to_owned();
        let name = text(&object, "/metadata/name").to_owned();
        self.ensure_object(group, plural, &namespace, &name, object);
        let kind = self.kinds.find(group, plural)?;
        let stored = self.store.get(kind, &key(&namespace, &name))?;
        Some(Value::clone(stored))
    }

    fn status_of_pod(&self, spec: &Value, obstacle: PodFailureCause) -> Value {
        if obstacle == PodFailureCause::NoNode {
            let nodes = self.store.list("nodes", "").count();
            let message = format!("0/{nodes} nodes are available: the Pod fits on none of them.");
            let verdict = condition("PodScheduled", false, "Unschedulable", &message);
            return json!({ "phase": "Pending", "conditions": [verdict] });
        }
        let containers = spec["containers"].items();
        let statuses = containers.map(|container| {
            let image = text(container, "/image");
            let reason = match self.workloads.missing_images.contains(image) {
                true => "ImagePullBackOff",
                false => "ContainerCreating",
            };
            json!({ "name": container["name"], "image": image, "imageID": "", "ready": false, "restartCount": 0,
                "state": { "waiting": { "reason": reason } } })
        });
        json!({ "phase": "Pending", "conditions": [condition("PodScheduled", true, "", "")],
            "containerStatuses": statuses.collect::<Vec<_>>() })
    }
}

/// Builds an object with only metadata: the template's labels, and a controller reference to `owner`.
fn dependent_object(owner: &Value, template: &Value, revision: &str) -> Value {
    let reference = json!({ "apiVersion": owner["apiVersion"], "kind": owner["kind"],
        "name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"], "controller": true });
    let mut metadata = json!({ "name": revision, "namespace": owner["metadata"]["namespace"],
        "labels": template["metadata"]["labels"], "annotations": { keys::SIMULATED: "true" }, "ownerReferences": [reference] });
    if matches!(text(owner, "/kind"), "StatefulSet" | "DaemonSet") {
        metadata["labels"]["controller-revision-hash"] = json!(revision);
    } else if matches!(text(owner, "/kind"), "Deployment" | "ReplicaSet") {
        metadata["labels"]["pod-template-hash"] = json!(revision.rsplit('-').next());
    }
    json!({ "metadata": metadata })
}
