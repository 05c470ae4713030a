//! Waits until a newly installed agent has joined, and says what it waits for.

use std::time::Duration;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use kube::core::ApiResource;
use serde_json::Value;
use windlass_api::decisions::Pause;
use windlass_api::member::MemberCluster;
use windlass_api::names::{self, AGENT, HUB_NAMESPACE};
use windlass_api::pull::{InternalMemberCluster, InternalMemberClusterStatus};
use windlass_api::registry::{condition_types, reasons};
use windlass_cluster::client::dynamic_api;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, wait};
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_plan::works::agent::AgentKind;

use super::AgentInstallRequest;
use super::manifests::NAME_LABEL;
use crate::fleet;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long the command waits before it reports anything, and how often it then looks at the Pod.
const PATIENCE: Duration = Duration::from_secs(2);

pub(crate) struct AgentJoinWaiter {
    /// The last report of an earlier agent. It says nothing about the new one. The heartbeat alone can't tell them
    /// apart, because it has only seconds.
    outdated: Option<InternalMemberClusterStatus>,
}

/// What the cluster's status lacks.
#[derive(Debug, PartialEq, Eq)]
enum PendingJoinStep {
    /// The hub's or the agent's own explanation.
    Explained(String),
    /// A report from the Windlass agent.
    Report,
    /// The end of KubeFleet's agent.
    Takeover,
}

impl AgentJoinWaiter {
    /// Call this after the account is in place, and before the agent is.
    pub(super) async fn prepare(hub: &Writer, name: &str, is_new: bool) -> Result<Self, Failure> {
        let outdated = match is_new {
            true => read_agent_report(hub, name).await,
            false => Ok(None),
        };
        let outdated = outdated.context("reading the agent's last report")?;
        Ok(Self { outdated })
    }

    /// `had_agent`: an earlier Pod may still report, so its successor must be ready, too.
    pub(super) async fn wait(
        &self,
        request: &AgentInstallRequest<'_>,
        member: &Writer,
        had_agent: bool,
        server: &str,
        timeout: Duration,
    ) -> Result<(), Failure> {
        let (name, start) = (request.name, clock::monotonic());
        let (mut last, mut next_look) = (String::new(), start + PATIENCE.min(timeout));
        let joined = wait::poll(start + timeout, POLL_INTERVAL, async || {
            let missing = match self.read_pending_step(request.hub, name).await {
                Err(error) if error.is_outage() => Some(PendingJoinStep::Explained(format!(
                    "the hub does not answer: {}",
                    error.message()
                ))),
                Err(error) => return Err(api_failure("waiting for the agent", &error)),
                Ok(missing) => missing,
            };
            if missing.is_none() && (!had_agent || is_rolled_out(member).await) {
                return Ok(Some(()));
            }
            if clock::monotonic() >= next_look {
                next_look = clock::monotonic() + PATIENCE;
                let why = explain_wait(missing, read_pod_problem(member).await, server);
                if why != last {
                    request.report_step(&format!("{name}: waiting for the agent: {why}"));
                    last = why;
                }
            }
            Ok(None)
        });
        if joined.await?.is_some() {
            request.report_step(&format!("{name} has joined; its agent delivers to it"));
            return Ok(());
        }
        Err(format!(
            "the agent of {name} is not ready after {} s: {last}\nIt is installed and keeps trying. To change its \
             settings, run this command again; to check: kubectl get membercluster {name}{}",
            timeout.as_secs(),
            suggest::flags()
        )
        .into())
    }

    async fn read_pending_step(
        &self,
        hub: &Writer,
        name: &str,
    ) -> Result<Option<PendingJoinStep>, ApiError> {
        let cluster = hub.get::<MemberCluster>(None, name).await?;
        let Some(cluster) = cluster.filter(|it| it.metadata.deletion_timestamp.is_none()) else {
            return Err(ApiError::Rejected(format!(
                "somebody has removed {name} from the fleet"
            )));
        };
        let missing = pending_step_of(&cluster);
        if missing.is_none()
            && self.outdated.is_some()
            && read_agent_report(hub, name).await? == self.outdated
        {
            return Ok(Some(PendingJoinStep::Report));
        }
        Ok(missing)
    }
}

async fn read_agent_report(
    hub: &Writer,
    name: &str,
) -> Result<Option<InternalMemberClusterStatus>, ApiError> {
    let namespace = names::member_namespace(name);
    let internal: Option<InternalMemberCluster> = hub.get(Some(&namespace), name).await?;
    Ok(internal.and_then(|it| it.status))
}

fn pending_step_of(cluster: &MemberCluster) -> Option<PendingJoinStep> {
    let condition = |type_| fleet::condition(cluster, type_);
    let Some(ready) = condition(condition_types::READY_TO_JOIN) else {
        let why = "the hub has not reported on the cluster yet; is the hub running?";
        return Some(PendingJoinStep::Explained(why.to_owned()));
    };
    if let Some(protocol) = cluster.other_agent_protocol() {
        let name = cluster.metadata.name.as_deref().unwrap_or_default();
        return Some(PendingJoinStep::Explained(
            Pause::for_protocol(cluster, protocol).explain(name),
        ));
    }
    let agents = cluster
        .status
        .as_ref()
        .and_then(|it| it.agent_status.as_deref());
    let is_joined = condition(condition_types::JOINED).is_some_and(|it| it.status == "True");
    match (AgentKind::of(agents), condition(condition_types::HEALTHY)) {
        _ if ready.status != "True" => Some(PendingJoinStep::Explained(ready.message.clone())),
        (Some(AgentKind::KubeFleet), _) => Some(PendingJoinStep::Takeover),
        (Some(_), Some(healthy)) if is_joined && healthy.status == "True" => None,
        (Some(_), Some(healthy)) if healthy.reason == reasons::MEMBER_CLUSTER_UNHEALTHY => {
            Some(PendingJoinStep::Explained(healthy.message.clone()))
        }
        _ => Some(PendingJoinStep::Report),
    }
}

fn explain_wait(missing: Option<PendingJoinStep>, pod: Option<String>, server: &str) -> String {
    let log =
        format!("see its log on the member: kubectl logs deployment/{AGENT} -n {HUB_NAMESPACE}");
    match (missing, pod) {
        (Some(PendingJoinStep::Explained(why)), _) | (_, Some(why)) => why,
        (Some(PendingJoinStep::Takeover), None) => {
            format!("it starts when the Lease of KubeFleet's agent has expired; {log}")
        }
        (Some(PendingJoinStep::Report), None) => format!(
            "it has not reported yet. If the member can't reach {server}, choose another address with --hub-server; \
             {log}"
        ),
        (None, None) => format!("its new Pod is not ready yet; {log}"),
    }
}

async fn read_agent_deployment(member: &Writer) -> Option<DynamicObject> {
    let kind = ApiResource::erase::<Deployment>(&());
    member
        .get_dyn(&kind, Some(HUB_NAMESPACE), AGENT)
        .await
        .ok()?
}

async fn is_rolled_out(member: &Writer) -> bool {
    read_agent_deployment(member)
        .await
        .is_some_and(|deployment| {
            let status = &deployment.data["status"];
            status["observedGeneration"].as_i64() >= deployment.metadata.generation
                && status["updatedReplicas"].as_i64() > Some(0)
                && status["updatedReplicas"] == status["replicas"]
                && status["updatedReplicas"] == status["availableReplicas"]
        })
}

/// Why the agent's newest Pod does not run, if that is known.
pub(crate) async fn read_pod_problem(member: &Writer) -> Option<String> {
    let deployment = read_agent_deployment(member).await?;
    if let Some(why) = condition_message(&deployment.data, "ReplicaFailure", "True") {
        return Some(format!("its Pod can't be created: {why}"));
    }
    let api = dynamic_api(
        member.client(),
        &ApiResource::erase::<Pod>(&()),
        HUB_NAMESPACE,
    );
    let own = ListParams::default().labels(&format!("{NAME_LABEL}={AGENT}"));
    let pods = api.list(&own).await.ok()?.items;
    let live = pods
        .iter()
        .filter(|pod| pod.metadata.deletion_timestamp.is_none());
    let pod = live.max_by_key(|pod| pod.creation_timestamp())?;
    let why = pod_problem(&pod.data)?;
    Some(format!("Pod {HUB_NAMESPACE}/{} {why}", pod.name_any()))
}

fn condition_message<'a>(object: &'a Value, type_: &str, status: &str) -> Option<&'a str> {
    let mut conditions = object["status"]["conditions"].as_array()?.iter();
    conditions.find(|it| it["type"] == type_ && it["status"] == status)?["message"].as_str()
}

fn pod_problem(pod: &Value) -> Option<String> {
    if let Some(why) = condition_message(pod, "PodScheduled", "False") {
        return Some(format!("has no node: {why}"));
    }
    let container = &pod["status"]["containerStatuses"][0];
    let waiting = &container["state"]["waiting"];
    Some(match waiting["reason"].as_str()? {
        "ErrImagePull" | "ImagePullBackOff" | "InvalidImageName" | "ErrImageNeverPull" => format!(
            "can't pull the image {}; choose another one with --image, or add --image-pull-secret",
            pod["spec"]["containers"][0]["image"]
                .as_str()
                .unwrap_or_default()
        ),
        "CrashLoopBackOff" => {
            let log = container["lastState"]["terminated"]["message"].as_str();
            let line = log.and_then(|log| log.trim().lines().next_back());
            format!("keeps exiting: {}", line.unwrap_or("see its log"))
        }
        reason => match waiting["message"].as_str() {
            Some(message) => format!("has not started: {reason}: {message}"),
            None => format!("has not started: {reason}"),
        },
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::member::AGENT_PROTOCOL;

    use super::*;

    #[test]
    fn pod_that_does_not_run_is_explained() {
        let waiting = |reason: &str| json!({ "containerStatuses": [{ "state": { "waiting": { "reason": reason } } }] });
        let mut crashed = waiting("CrashLoopBackOff");
        crashed["containerStatuses"][0]["lastState"] =
            json!({ "terminated": { "message": "first\nno such command\n" } });
        let unscheduled = json!({ "conditions": [{ "type": "PodScheduled", "status": "False", "message": "0/2 nodes" }] });
        for (status, expected) in [
            (
                waiting("ImagePullBackOff"),
                Some("can't pull the image w:1; choose another one with --image"),
            ),
            (
                waiting("ContainerCreating"),
                Some("has not started: ContainerCreating"),
            ),
            (
                waiting("CrashLoopBackOff"),
                Some("keeps exiting: see its log"),
            ),
            (crashed, Some("keeps exiting: no such command")),
            (unscheduled, Some("has no node: 0/2 nodes")),
            (
                json!({ "containerStatuses": [{ "state": { "running": {} } }] }),
                None,
            ),
            (Value::Null, None),
        ] {
            let why = pod_problem(
                &json!({ "spec": { "containers": [{ "image": "w:1" }] }, "status": status }),
            );
            let start = why
                .as_deref()
                .map(|why| &why[..expected.map_or(0, str::len)]);
            assert_eq!(start, expected, "{status}");
        }
    }

    #[test]
    fn cluster_has_arrived_only_with_a_healthy_report_of_the_windlass_agent() {
        let condition = |type_: &str, status: &str, reason: &str, message: &str| {
            json!({ "type": type_, "status": status, "reason": reason, "message": message,
                    "lastTransitionTime": "2026-01-01T00:00:00Z" })
        };
        let explained = || Some(PendingJoinStep::Explained("why".to_owned()));
        for (ready, agent, healthy, expected) in [
            (
                "True",
                Some(AGENT_PROTOCOL),
                ("True", "MemberClusterHealthy"),
                None,
            ),
            (
                "False",
                Some(AGENT_PROTOCOL),
                ("True", "MemberClusterHealthy"),
                explained(),
            ),
            (
                "True",
                Some(AGENT_PROTOCOL),
                ("False", "MemberClusterUnhealthy"),
                explained(),
            ),
            (
                "True",
                Some(AGENT_PROTOCOL),
                ("False", "MemberClusterUnreachable"),
                Some(PendingJoinStep::Report),
            ),
            (
                "True",
                None,
                ("True", "MemberClusterHealthy"),
                Some(PendingJoinStep::Takeover),
            ),
        ] {
            let status = json!({
                "conditions": [condition("ReadyToJoin", ready, "R", "why"), condition("Joined", "True", "R", ""),
                               condition("Healthy", healthy.0, healthy.1, "why")],
                "agentStatus": [{ "type": "MemberAgent", "conditions": [condition("Joined", "True", "R", "")],
                                  "protocol": agent }],
            });
            let cluster = MemberCluster {
                status: serde_json::from_value(status).unwrap(),
                ..MemberCluster::default()
            };
            assert_eq!(
                pending_step_of(&cluster),
                expected,
                "{ready} {agent:?} {healthy:?}"
            );
        }
    }
}
