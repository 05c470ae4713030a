//! Creates one failing Pod for each workload that can't run, so that the hub finds the cause as on a real cluster.
//! Other workloads have no Pods.

use serde_json::{Value, json};
use windlass_api::registry::keys;

use crate::conditions::condition;
use crate::kinds::{JsonObjectExt, text};
use crate::state::ServerState;
use crate::store::{StorageKey, key};

/// Why the Pods of a template can't run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PodFailureCause {
    NoNode,
    MissingImage,
}

impl ServerState {
    /// Deletes the workload's simulated Pod, and creates a failing one if there is an obstacle. `revision` identifies
    /// the workload's Pod template.
    pub(crate) fn reconcile_pod(
        &mut self,
        workload: &Value,
        revision: &str,
        why: Option<PodFailureCause>,
    ) {
        let kind = text(workload, "/kind");
        if kind == "ReplicaSet" {
            return;
        }
        for place in self.store.owned_by(text(workload, "/metadata/uid")) {
            let object = self.store.get_by_resource(&place.resource, &place.key);
            let is_ours =
                object.is_some_and(|it| it["metadata"]["annotations"][keys::SIMULATED] == "true");
            if is_ours {
                self.delete_at(&place);
            }
        }
        let Some(obstacle) = why else { return };
        let template = &workload["spec"]["template"];
        let mut pod = dependent_object(workload, template, revision);
        if kind == "Deployment" {
            let mut set = pod;
            set["metadata"]["annotations"]["deployment.kubernetes.io/revision"] = json!("1");
            set["spec"] = json!({ "replicas": 1, "selector": workload["spec"]["selector"], "template": template });
            let Some(set) = self.get_or_create("apps", "replicasets", set) else {
                return;
            };
            pod = dependent_object(&set, template, revision);
        } else if kind == "DaemonSet" {
            let mut history = pod.clone();
            (history["revision"], history["data"]) = (json!(1), json!({ "spec": {} }));
            self.get_or_create("apps", "controllerrevisions", history);
        }
        let name = format!("{revision}-0");
        let place = StorageKey::new("pods", key(text(workload, "/metadata/namespace"), &name));
        (pod["metadata"]["name"], pod["spec"]) = (json!(name), template["spec"].clone());
        self.get_or_create("", "pods", pod);
        let status = self.status_of_pod(&template["spec"], obstacle);
        self.update_as_controller(&place, "status", |pod| pod["status"] = status);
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
    }
    json!({ "metadata": metadata })
}
