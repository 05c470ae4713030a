//! Finds and stops KubeFleet's agent on a member. Its Deployment is only scaled down: uninstalling its chart would
//! delete the CRD AppliedWork, and with it all placed objects.

use k8s_openapi::api::apps::v1::Deployment;
use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use kube::core::ApiResource;
use serde_json::{Value, json};
use windlass_api::member::MemberCluster;
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_plan::works::agent::DeliveryKind;

use super::super::identity::second_name_error;
use super::AgentInstallRequest;
use crate::fleet;

const NEVER_UNINSTALL: &str = "Don't uninstall its Helm chart: that deletes the CRD AppliedWork, and with it all placed \
                               objects. If a GitOps tool manages it, remove it there without pruning";

/// A Deployment that has the variable `MEMBER_CLUSTER_NAME`.
#[derive(Debug, PartialEq, Eq)]
struct AgentDeployment {
    deployment: String,
    /// None if the value comes from another object.
    cluster: Option<String>,
    /// False for the networking agents, which have the same variable.
    is_member_agent: bool,
    is_running: bool,
}

impl AgentDeployment {
    fn of(deployment: &DynamicObject) -> Option<Self> {
        let spec = &deployment.data["spec"];
        let containers = spec["template"]["spec"]["containers"].as_array()?;
        containers.iter().find_map(|container| {
            let mut variables = container["env"].as_array()?.iter();
            let variable = variables.find(|it| it["name"] == "MEMBER_CLUSTER_NAME")?;
            let label = &spec["template"]["metadata"]["labels"]["app.kubernetes.io/name"];
            let words = [label, &container["name"], &container["image"]];
            let mut words = words.into_iter().filter_map(Value::as_str);
            Some(Self {
                deployment: deployment.name_any(),
                cluster: variable["value"].as_str().map(str::to_owned),
                is_member_agent: words.any(|word| word.contains("member-agent")),
                is_running: spec["replicas"] != 0,
            })
        })
    }
}

pub(super) struct KubeFleetAgents(Vec<AgentDeployment>);

impl KubeFleetAgents {
    /// Looks in the namespace that KubeFleet's chart uses.
    pub(super) async fn find(member: &Writer) -> Result<Self, Failure> {
        let api = dynamic_api(member.client(), &deployment_resource(), HUB_NAMESPACE);
        let list = api.list(&ListParams::default()).await;
        let list = list.map_err(ApiError::from_kube);
        let list = list.context("looking for KubeFleet's agent on the member")?;
        Ok(Self(list.iter().filter_map(AgentDeployment::of).collect()))
    }

    /// Whether the member has an agent for the cluster of this name.
    pub(crate) fn has_agent_for(&self, name: &str) -> bool {
        self.0.iter().any(|it| it.cluster.as_deref() == Some(name))
    }

    pub(crate) fn is_any_running(&self) -> bool {
        self.running().next().is_some()
    }

    fn running(&self) -> impl Iterator<Item = &AgentDeployment> {
        self.0
            .iter()
            .filter(|it| it.is_member_agent && it.is_running)
    }

    /// Fails if an agent runs for another MemberCluster than the one that joins.
    pub(crate) async fn refuse_other_owner(
        &self,
        request: &AgentInstallRequest<'_>,
    ) -> Result<(), Failure> {
        let name = request.name;
        for agent in self.running() {
            let other = agent.cluster.as_deref().unwrap_or(name);
            if other == name && request.known.is_some() || request.take_over {
                continue;
            }
            if other != name && fleet::get_cluster(request.hub, other).await?.is_some() {
                return Err(second_name_error(other));
            }
            return Err(format!(
                "{name} runs KubeFleet's agent (Deployment {HUB_NAMESPACE}/{}) for a cluster {other}, which this hub \
                 does not have; nothing was changed. To stop that agent and let this hub manage {name}, run this \
                 command again with --take-over",
                agent.deployment
            )
            .into());
        }
        Ok(())
    }

    pub(super) async fn stop(
        &self,
        request: &AgentInstallRequest<'_>,
        member: &Writer,
    ) -> Result<(), Failure> {
        let (name, kind) = (request.name, deployment_resource());
        for AgentDeployment { deployment, .. } in self.running() {
            let patch = json!([{ "op": "add", "path": "/spec/replicas", "value": 0 }]);
            let patch = serde_json::from_value(patch)?;
            let scaled = member.json_patch_dyn(&kind, Some(HUB_NAMESPACE), deployment, &patch);
            scaled.await.context("stopping KubeFleet's agent")?;
            request.print(&format!(
                "warning: KubeFleet's agent on {name} is stopped: Deployment {HUB_NAMESPACE}/{deployment} has no \
                 replicas now, and you can delete it. {NEVER_UNINSTALL}"
            ));
        }
        for other in self
            .0
            .iter()
            .filter(|it| !it.is_member_agent && it.is_running)
        {
            request.print(&format!(
                "warning: Deployment {HUB_NAMESPACE}/{} on {name} seems to connect to the hub, too. Only the \
                 identity in the MemberCluster has rights there, and that is now the Windlass agent's account",
                other.deployment
            ));
        }
        if !self.0.iter().any(|it| it.is_member_agent) {
            print_stop_instructions(request);
        }
        Ok(())
    }
}

/// Tells the user how to stop KubeFleet's agent, if the cluster has one.
pub(super) fn print_stop_instructions(request: &AgentInstallRequest<'_>) {
    if request.known.is_some_and(has_kubefleet_agent) && !request.replace {
        request.print(&format!(
            "warning: {} has KubeFleet's agent, and the Windlass agent waits until that has stopped. Stop it on the \
             member with: kubectl scale deployment member-agent -n {HUB_NAMESPACE} --replicas=0\n{NEVER_UNINSTALL}",
            request.name
        ));
    }
}

fn has_kubefleet_agent(cluster: &MemberCluster) -> bool {
    DeliveryKind::reported_by(cluster) == Some(DeliveryKind::KubeFleetAgent)
}

fn deployment_resource() -> ApiResource {
    ApiResource::erase::<Deployment>(&())
}
