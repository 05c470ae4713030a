//! Delivery in push mode: the hub runs the apply engine itself.

use std::sync::Arc;

use windlass_api::names;
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_member::{Desired, Member, Order, failure_report};

use super::{Delivery, PreparedDelivery};
use crate::members::DeliveryKind;

impl Delivery {
    /// Applies a version on the binding's cluster.
    pub(super) async fn deliver_push(
        self: &Arc<Self>,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Next, ApiError> {
        let Some(member) = self.members.get(&sending.binding.spec.target_cluster) else {
            return Ok(Next::Event);
        };
        let report = match self.push_order(&member, sending).await {
            Ok(order) => {
                let wants = self.wants_for_version(sending);
                member.sync(&order, wants).await
            }
            Err(error) => failure_report(&error),
        };
        self.report_delivery(sending, report, DeliveryKind::Push)
            .await
    }

    async fn push_order(
        self: &Arc<Self>,
        member: &Arc<Member>,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Order, ApiError> {
        let cluster = &sending.binding.spec.target_cluster;
        let parent = self.parent_of(cluster, sending.content.placement.clone());
        self.merge_applied_works(member, sending.binding, &parent)
            .await?;
        Ok(Order::Deliver(Box::new(Desired {
            work_name: member.work_name(&parent).await?,
            parent,
            work_namespace: names::member_namespace(cluster),
            digest: sending.digest,
            manifests: Arc::clone(&sending.manifests),
            known: self.known_versions(sending),
            health_rules: sending.rules.engine_rules(),
            terms: self.apply_terms(sending),
        })))
    }
}
