//! The parts of a member's Nodes and Pods that [`Usage`] adds up. Decoding skips all other fields.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube_derive::Resource;
use serde::Deserialize;

use super::usage::{Amounts, Usage};

#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = Node)]
pub(super) struct NodeResources {
    metadata: ObjectMeta,
    status: Option<NodeStatus>,
}

#[derive(Clone, Debug, Deserialize)]
struct NodeStatus {
    capacity: Option<Amounts>,
    allocatable: Option<Amounts>,
}

impl NodeResources {
    pub(super) fn trim(&mut self) {
        self.metadata.annotations = None;
    }
}

#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = Pod)]
pub(super) struct PodRequests {
    metadata: ObjectMeta,
    spec: Option<PodSpec>,
}

#[derive(Clone, Debug, Deserialize)]
struct PodSpec {
    containers: Option<Vec<Container>>,
}

#[derive(Clone, Debug, Deserialize)]
struct Container {
    resources: Option<Resources>,
}

#[derive(Clone, Debug, Deserialize)]
struct Resources {
    requests: Option<Amounts>,
}

impl PodRequests {
    pub(super) fn trim(&mut self) {
        self.metadata.annotations = None;
        self.metadata.labels = None;
        self.metadata.owner_references = None;
    }
}

pub(super) fn usage(nodes: &[Arc<NodeResources>], pods: &[Arc<PodRequests>]) -> Usage {
    let mut usage = Usage::default();
    for node in nodes {
        let status = node.status.as_ref();
        usage.add_node(
            status.and_then(|status| status.capacity.as_ref()),
            status.and_then(|status| status.allocatable.as_ref()),
        );
    }
    for pod in pods {
        let containers = pod.spec.as_ref().and_then(|spec| spec.containers.as_ref());
        for container in containers.into_iter().flatten() {
            let resources = container.resources.as_ref();
            usage.add_requests(resources.and_then(|resources| resources.requests.as_ref()));
        }
    }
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
            ]}},
        ]);
        let shared_nodes: Vec<_> = read(&nodes).into_iter().map(Arc::new).collect();
        let shared_pods: Vec<_> = read(&pods).into_iter().map(Arc::new).collect();
        let found = usage(&shared_nodes, &shared_pods);
        assert_eq!((found.nodes, found.available()["cpu"]), (3, 6750));
        let (nodes, pods): (Vec<Node>, Vec<Pod>) = (read(&nodes), read(&pods));
        assert_eq!(found, Usage::of(nodes.iter(), pods.iter()));
    }
}
