//! Who applies a placement's objects on a cluster (docs/development/architecture.md#two-ways-to-a-cluster).

use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::names;
use windlass_plan::cluster::is_push;
use windlass_plan::works::agent::{AgentKind, reads_packs};

use super::Members;

/// How objects reach a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryKind {
    /// The hub applies them.
    Push,
    /// Our agent applies them, on the hub's orders.
    WindlassAgent,
    /// An agent that follows KubeFleet's contract applies the Works.
    KubeFleetAgent,
}

impl Members {
    /// How objects reach a cluster now. During a migration, that changes together with the cluster's annotation.
    ///
    /// While an agent's report is lost, for example with its namespace, the copy in the MemberCluster decides, and then
    /// the Works.
    pub(crate) fn delivery_kind(&self, cluster: &MemberCluster) -> DeliveryKind {
        if is_push(cluster) {
            return DeliveryKind::Push;
        }
        let (name, pull) = (cluster.name_any(), &self.world.pull);
        let reported =
            || AgentKind::of(pull.agent(&name)?.status.as_ref()?.agent_status.as_deref());
        let copied = || AgentKind::of(cluster.status.as_ref()?.agent_status.as_deref());
        let takes_orders = match reported().or_else(copied) {
            Some(kind) => kind == AgentKind::Windlass,
            None => {
                let works = pull.works.in_namespace(&names::member_namespace(&name));
                works.iter().any(|work| work.order().is_some())
            }
        };
        match takes_orders {
            true => DeliveryKind::WindlassAgent,
            false => DeliveryKind::KubeFleetAgent,
        }
    }

    /// Whether a cluster's agent can read packs. The same sources decide as for [`Self::delivery_kind`].
    pub(crate) fn reads_packs(&self, name: &str) -> bool {
        let pull = &self.world.pull;
        let reported = || reads_packs(pull.agent(name)?.status.as_ref()?.agent_status.as_deref());
        let copied = || {
            reads_packs(
                self.world
                    .cluster(name)?
                    .status
                    .as_ref()?
                    .agent_status
                    .as_deref(),
            )
        };
        reported().or_else(copied).unwrap_or_else(|| {
            let works = pull.works.in_namespace(&names::member_namespace(name));
            works.iter().any(|work| work.is_pack())
        })
    }
}
