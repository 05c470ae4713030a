//! What the hub does for agents that lack this release's apply engine: KubeFleet's, and earlier releases of ours. They
//! get no version with hooks, and overwrite no generated value in a takeover. [`crate::pull`] keeps such values in the
//! Works of KubeFleet's agent. An earlier release of ours also gets no value that needs a restart.

use std::time::Duration;

use windlass_api::placement::{ApplyStrategy, WhenToTakeOver};
use windlass_api::registry::keys::RESTART_ON_CONFIG_CHANGE;
use windlass_cluster::ApiError;
use windlass_plan::binding_status::clock::About;
use windlass_plan::render::Refusal;
use windlass_plan::restarts::restarts_on_config_change;
use windlass_plan::works::agent::supports_hooks;
use windlass_render::config::{Reads, workloads_with_new_values};
use windlass_render::{chart_crds, generated, hooks};
use windlass_status::defaults::EffectiveApply;

use super::{Delivery, PreparedDelivery};
use crate::members::DeliveryKind;
use crate::worker::Next;

/// How often to check whether an agent was upgraded. Its heartbeats trigger no binding.
const RECHECK: Duration = Duration::from_secs(15);

impl Delivery {
    /// An agent that has not reported yet counts as capable: an earlier release can't read a desired state with hooks.
    fn can_run_hooks(&self, cluster: &str, kind: DeliveryKind) -> bool {
        match kind {
            DeliveryKind::Push => true,
            DeliveryKind::KubeFleetAgent => false,
            DeliveryKind::WindlassAgent => {
                let agent = self.world.pull.agent(cluster);
                let entries = agent
                    .as_ref()
                    .and_then(|it| it.status.as_ref()?.agent_status.as_deref());
                supports_hooks(entries).unwrap_or(true)
            }
        }
    }

    /// Keeps a version with hooks from an agent that would apply them as ordinary objects. None if it may be sent.
    pub(super) async fn withhold_if_hooks_unsupported(
        &self,
        sending: &PreparedDelivery<'_>,
        kind: DeliveryKind,
    ) -> Result<Option<Next>, ApiError> {
        let cluster = &sending.binding.spec.target_cluster;
        if self.can_run_hooks(cluster, kind) || !hooks::has_hooks(&sending.manifests) {
            return Ok(None);
        }
        let why = format!(
            "this version has hooks, which the agent of cluster {cluster} can't run; install the Windlass agent of the \
             hub's release there, or do without hooks"
        );
        self.report_withheld_version(sending, why).await.map(Some)
    }

    /// Keeps a new value from an earlier release of our agent, which would report it as available without the restart
    /// that the placement asks for. None if the version may be sent.
    pub(super) async fn withhold_if_restarts_unsupported(
        &self,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Option<Next>, ApiError> {
        let cluster = &sending.binding.spec.target_cluster;
        if !restarts_on_config_change(sending.placement)
            || self.members.can_restart_workloads(cluster)
        {
            return Ok(None);
        }
        let works = self
            .world
            .pull
            .works_of(cluster, &sending.content.placement);
        let placed = self.pull.manifests_in(&works).await?;
        let affected = workloads_with_new_values(&placed, &sending.manifests, Reads::All);
        let Some(workload) = affected.first() else {
            return Ok(None);
        };
        let why = format!(
            "this version changes a value of {}, which the agent of cluster {cluster} can't restart; install the \
             Windlass agent of the hub's release there, or set {RESTART_ON_CONFIG_CHANGE} to false",
            workload.id
        );
        self.report_withheld_version(sending, why).await.map(Some)
    }

    /// Reports why a cluster keeps what it runs.
    pub(super) async fn report_withheld_version(
        &self,
        sending: &PreparedDelivery<'_>,
        why: String,
    ) -> Result<Next, ApiError> {
        self.pause_outdated_desired_state(sending.binding, sending.placement)
            .await?;
        let (refusal, about) = (
            Refusal::Content(why),
            About::Refused(sending.digest, &sending.content),
        );
        self.write_status(sending.binding, about, |report| report.refused(&refusal))
            .await?;
        Ok(Next::After(RECHECK))
    }

    /// The apply strategy for an agent. One that can't keep generated values or CRDs takes over only equal objects, so
    /// that it overwrites neither the password of a Helm release nor somebody's newer CRD.
    pub(super) fn strategy_for(
        &self,
        sending: &PreparedDelivery<'_>,
        kind: DeliveryKind,
    ) -> Option<ApplyStrategy> {
        let spec = &sending.binding.spec;
        let mut apply = EffectiveApply::of(spec.apply_strategy.as_ref());
        let (cluster, manifests) = (&spec.target_cluster, &sending.manifests);
        let overwrites_values =
            || !self.can_run_hooks(cluster, kind) && generated::has_generated_fields(manifests);
        // Our agent has learned to keep CRDs in the same release as to restart workloads.
        let overwrites_crds = || {
            manifests
                .iter()
                .any(|it| chart_crds::is_minimum(&it.object))
                && (kind == DeliveryKind::KubeFleetAgent
                    || !self.members.can_restart_workloads(cluster))
        };
        if apply.when_to_take_over != WhenToTakeOver::Always
            || !overwrites_values() && !overwrites_crds()
        {
            return spec.apply_strategy.clone();
        }
        apply.when_to_take_over = WhenToTakeOver::IfNoDiff;
        Some(apply.written())
    }
}
