//! Who applies a placement's objects on a cluster (docs/development/architecture.md#two-ways-to-a-cluster).

use kube::ResourceExt;
use windlass_api::decisions::Pause;
use windlass_api::member::{AgentStatus, MemberCluster};
use windlass_api::names;
use windlass_plan::works::agent::{AgentKind, DeliveryKind};

use super::Members;

impl Members {
    /// How objects reach a cluster now. During a migration, that changes together with the cluster's annotation.
    pub(crate) fn delivery_kind(&self, cluster: &MemberCluster) -> DeliveryKind {
        if cluster.is_push() {
            return DeliveryKind::Push;
        }
        // Without any report, the Works show whom the hub has written them for.
        let has_orders = || {
            let namespace = names::member_namespace(&cluster.name_any());
            let works = self.world.pull.works.in_namespace(&namespace);
            works.iter().any(|work| work.order().is_some())
        };
        match self.read_agent_report(cluster, |agents| AgentKind::of(Some(agents))) {
            Some(AgentKind::Windlass) => DeliveryKind::WindlassAgent,
            None if has_orders() => DeliveryKind::WindlassAgent,
            Some(AgentKind::KubeFleet) | None => DeliveryKind::KubeFleetAgent,
        }
    }

    /// The pause of a cluster whose agent has reported another protocol. The hub then leaves its Works as they are.
    pub(crate) fn protocol_pause(&self, cluster: &str) -> Option<Pause> {
        let cluster = self.world.cluster(cluster).filter(|it| !it.is_push())?;
        let other = |agents: &[AgentStatus]| {
            AgentKind::of(Some(agents)).map(|_| AgentStatus::other_protocol(agents))
        };
        self.read_agent_report(&cluster, other)?
            .map(|it| Pause::for_protocol(&cluster, it))
    }

    /// What an agent's report says. While that is lost, for example with its namespace, the copy in the MemberCluster
    /// decides.
    fn read_agent_report<T>(
        &self,
        cluster: &MemberCluster,
        read: impl Fn(&[AgentStatus]) -> Option<T>,
    ) -> Option<T> {
        let internal = self.world.pull.agent(&cluster.name_any());
        let reported = || read(internal?.status.as_ref()?.agent_status.as_deref()?);
        reported().or_else(|| read(cluster.status.as_ref()?.agent_status.as_deref()?))
    }
}
