//! Who applies a placement's objects on a cluster (docs/development/architecture.md#two-ways-to-a-cluster).

use kube::ResourceExt;
use windlass_api::member::{AgentStatus, MemberCluster};
use windlass_api::names;
use windlass_plan::cluster::is_push;
use windlass_plan::works::agent::{AgentKind, DeliveryKind, supports_packs, supports_restarts};
use windlass_plan::works::meta::WorkMeta;

use super::Members;

impl Members {
    /// How objects reach a cluster now. During a migration, that changes together with the cluster's annotation.
    pub(crate) fn delivery_kind(&self, cluster: &MemberCluster) -> DeliveryKind {
        if is_push(cluster) {
            return DeliveryKind::Push;
        }
        let is_ours =
            |agents: AgentStatuses<'_>| Some(AgentKind::of(agents)? == AgentKind::Windlass);
        let reads_desired_state =
            self.has_agent_capability(cluster, is_ours, |work| work.order().is_some());
        match reads_desired_state {
            true => DeliveryKind::WindlassAgent,
            false => DeliveryKind::KubeFleetAgent,
        }
    }

    /// Whether a cluster's agent can read packs.
    pub(crate) fn can_read_packs(&self, name: &str) -> bool {
        let cluster = self.world.cluster(name);
        cluster.is_some_and(|it| self.has_agent_capability(&it, supports_packs, WorkMeta::is_pack))
    }

    /// Whether our agent on a cluster restarts workloads for new values.
    pub(crate) fn can_restart_workloads(&self, name: &str) -> bool {
        let cluster = self.world.cluster(name);
        cluster.is_some_and(|it| self.has_agent_capability(&it, supports_restarts, |_| true))
    }

    /// What an agent's report says. While that is lost, for example with its namespace, the copy in the MemberCluster
    /// decides, and then whether any Work shows it.
    fn has_agent_capability(
        &self,
        cluster: &MemberCluster,
        in_report: impl Fn(AgentStatuses<'_>) -> Option<bool>,
        in_work: impl Fn(&WorkMeta) -> bool,
    ) -> bool {
        let (name, pull) = (cluster.name_any(), &self.world.pull);
        let reported = || in_report(pull.agent(&name)?.status.as_ref()?.agent_status.as_deref());
        let copied = || in_report(cluster.status.as_ref()?.agent_status.as_deref());
        reported().or_else(copied).unwrap_or_else(|| {
            let works = pull.works.in_namespace(&names::member_namespace(&name));
            works.iter().any(|work| in_work(work))
        })
    }
}

type AgentStatuses<'a> = Option<&'a [AgentStatus]>;
