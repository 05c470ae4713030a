//! The parts of a member's Nodes, Pods and Namespaces that its status and the watch for crashes need. Decoding skips
//! all other fields.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Namespace, Node, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube_derive::Resource;
use serde::{Deserialize, Deserializer};
use windlass_objects::cause::crash::PodCrashes;
use windlass_objects::manifest::ManifestId;

use super::usage::{ResourceQuantities, TrackedAmounts, Usage};
use crate::rules::pods::workload_of;

#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = Node)]
pub(super) struct NodeResources {
    metadata: ObjectMeta,
    status: Option<NodeStatus>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
struct NodeStatus {
    #[serde(deserialize_with = "deserialize_amounts")]
    capacity: TrackedAmounts,
    #[serde(deserialize_with = "deserialize_amounts")]
    allocatable: TrackedAmounts,
    #[serde(rename = "conditions", deserialize_with = "deserialize_node_down")]
    is_down: bool,
}

#[derive(Deserialize)]
struct NodeCondition {
    #[serde(rename = "type")]
    type_: String,
    status: String,
}

fn deserialize_node_down<'de, D: Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
    let all = Option::<Vec<NodeCondition>>::deserialize(from)?.unwrap_or_default();
    Ok(all
        .iter()
        .any(|it| it.type_ == "Ready" && it.status != "True"))
}

impl NodeResources {
    pub(super) fn trim(&mut self) {
        trim(&mut self.metadata);
    }

    pub(super) fn is_down(&self) -> bool {
        self.status.is_some_and(|it| it.is_down)
    }

    pub(super) fn has_same_resources(&self, other: &Self) -> bool {
        self.status == other.status
    }
}

#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = Pod)]
pub(crate) struct PodSummary {
    metadata: ObjectMeta,
    #[serde(rename = "spec", default, deserialize_with = "deserialize_request_sum")]
    requests: TrackedAmounts,
    #[serde(rename = "status", default)]
    crashes: PodCrashes,
    /// Only a Pod in which a container has exited keeps this.
    #[serde(skip)]
    workload: Option<Box<ManifestId>>,
}

#[derive(Deserialize)]
struct PodSpec {
    containers: Option<Vec<Container>>,
}

#[derive(Deserialize)]
struct Container {
    resources: Option<Resources>,
}

#[derive(Deserialize)]
struct Resources {
    #[serde(default, deserialize_with = "deserialize_amounts")]
    requests: TrackedAmounts,
}

impl PodSummary {
    pub(super) fn trim(&mut self) {
        if !self.crashes.is_empty() && self.metadata.deletion_timestamp.is_none() {
            self.workload = workload_of(&self.metadata).map(Box::new);
        }
        trim(&mut self.metadata);
    }

    /// The Pod's workload and crashes; none if no container has exited, or it is being deleted.
    pub(crate) fn crashes(&self) -> Option<(&ManifestId, &PodCrashes)> {
        Some((self.workload.as_deref()?, &self.crashes))
    }
}

#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = Namespace)]
pub(super) struct NamespaceName {
    metadata: ObjectMeta,
}

impl NamespaceName {
    pub(super) fn trim(&mut self) {
        trim(&mut self.metadata);
    }

    /// None while the namespace is being deleted, because nothing can be created in it.
    pub(super) fn name_if_active(&self) -> Option<&String> {
        self.metadata
            .name
            .as_ref()
            .filter(|_| self.metadata.deletion_timestamp.is_none())
    }
}

fn trim(metadata: &mut ObjectMeta) {
    metadata.annotations = None;
    metadata.labels = None;
    metadata.owner_references = None;
    metadata.generate_name = None;
}

fn deserialize_amounts<'de, D: Deserializer<'de>>(from: D) -> Result<TrackedAmounts, D::Error> {
    Ok(TrackedAmounts::of(
        Option::<ResourceQuantities>::deserialize(from)?.as_ref(),
    ))
}

/// The sum of the requests of a Pod's containers.
fn deserialize_request_sum<'de, D: Deserializer<'de>>(from: D) -> Result<TrackedAmounts, D::Error> {
    let containers = Option::<PodSpec>::deserialize(from)?.and_then(|spec| spec.containers);
    let resources = containers
        .into_iter()
        .flatten()
        .filter_map(|it| it.resources);
    Ok(resources.fold(TrackedAmounts::default(), |sum, it| sum.plus(it.requests)))
}

pub(super) fn total_usage(nodes: &[Arc<NodeResources>], pods: &[Arc<PodSummary>]) -> Usage {
    let mut usage = Usage::default();
    for node in nodes {
        let status = node.status.unwrap_or_default();
        usage.add_node(status.capacity, status.allocatable);
    }
    usage.add_requests(
        pods.iter()
            .fold(TrackedAmounts::default(), |sum, pod| sum.plus(pod.requests)),
    );
    usage
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;
    use serde_json::{Value, json};

    use super::*;

    fn read<T: DeserializeOwned>(objects: &Value) -> Vec<T> {
        serde_json::from_str(&objects.to_string()).unwrap()
    }

    fn usage_of_whole(nodes: &[Node], pods: &[Pod]) -> Usage {
        let mut usage = Usage::default();
        for node in nodes {
            let status = node.status.clone().unwrap_or_default();
            usage.add_node(
                TrackedAmounts::of(status.capacity.as_ref()),
                TrackedAmounts::of(status.allocatable.as_ref()),
            );
        }
        let specs = pods.iter().flat_map(|pod| &pod.spec);
        for container in specs.flat_map(|spec| &spec.containers) {
            let resources = container.resources.clone().unwrap_or_default();
            usage.add_requests(TrackedAmounts::of(resources.requests.as_ref()));
        }
        usage
    }

    #[test]
    fn partly_decoded_nodes_and_pods_give_the_same_usage() {
        let amounts = |cpu| json!({"cpu": cpu, "memory": "1Ki", "pods": "110"});
        let nodes = json!([
            {"metadata": {"name": "new"}, "spec": {"unschedulable": true}},
            {"metadata": {"name": "empty"}, "status": {"capacity": null}},
            {"metadata": {"name": "full"}, "status": {"capacity": amounts("8"), "allocatable": amounts("7")}},
        ]);
        let pods = json!([
            {"metadata": {"name": "none"}},
            {"metadata": {"name": "two"}, "status": {"phase": "Running"}, "spec": {"containers": [
                {"name": "a", "resources": {"requests": amounts("250m"), "limits": amounts("4")}},
                {"name": "b", "resources": {"limits": amounts("4")}},
                {"name": "c"},
                {"name": "d", "resources": {"requests": {"memory": "1"}}},
            ]}},
        ]);
        let shared_nodes: Vec<_> = read(&nodes).into_iter().map(Arc::new).collect();
        let shared_pods: Vec<_> = read(&pods).into_iter().map(Arc::new).collect();
        let found = total_usage(&shared_nodes, &shared_pods);
        assert_eq!((found.nodes, found.available()["cpu"]), (3, 6750));
        let (nodes, pods): (Vec<Node>, Vec<Pod>) = (read(&nodes), read(&pods));
        assert_eq!(found, usage_of_whole(&nodes, &pods));
    }
}
