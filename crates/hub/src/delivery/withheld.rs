//! What the hub keeps from an agent. KubeFleet's gets no version with hooks, and overwrites no generated value in a
//! takeover; [`crate::pull`] keeps such values in its Works. Ours gets nothing while it has another protocol.
//! In every mode, a cluster whose labels no longer match gets nothing that it has not applied yet.

use std::time::Duration;

use windlass_api::decisions::Pause;
use windlass_api::placement::{ApplyStrategy, WhenToTakeOver};
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_objects::{chart_crds, generated, hooks};
use windlass_plan::binding_status::clock::About;
use windlass_plan::planner::mismatched::withholding_pause;
use windlass_plan::render::Refusal;
use windlass_status::defaults::EffectiveApply;
use windlass_status::freshness::Freshness;

use super::{Delivery, PreparedDelivery};
use crate::members::DeliveryKind;

/// How often to check whether a version must still be withheld.
const RECHECK: Duration = Duration::from_secs(15);

impl Delivery {
    /// Keeps a version with hooks from an agent that would apply them as ordinary objects. None if it may be sent.
    pub(super) async fn withhold_if_hooks_unsupported(
        &self,
        sending: &PreparedDelivery<'_>,
        kind: DeliveryKind,
    ) -> Result<Option<Next>, ApiError> {
        if kind != DeliveryKind::KubeFleetAgent || !hooks::has_hooks(&sending.manifests) {
            return Ok(None);
        }
        let cluster = &sending.binding.spec.target_cluster;
        let why = format!(
            "this version has hooks, which the agent of cluster {cluster} can't run; install the Windlass agent of the \
             hub's release there, or do without hooks"
        );
        self.report_withheld_version(sending, why).await.map(Some)
    }

    /// Keeps the rest of a version from a cluster whose labels no longer match. None if it may be sent.
    pub(super) async fn withhold_if_labels_mismatch(
        &self,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Option<Next>, ApiError> {
        let (binding, name) = (sending.binding, &sending.binding.spec.target_cluster);
        let cluster = self.world.cluster(name);
        let pause = cluster
            .and_then(|it| withholding_pause(sending.placement, binding, &it, sending.digest));
        let Some(pause) = pause else {
            return Ok(None);
        };
        self.pause_desired_state(binding).await?;
        self.report_refusal(sending, pause.explain(name))
            .await
            .map(Some)
    }

    /// Reports why a cluster keeps what it runs.
    pub(super) async fn report_withheld_version(
        &self,
        sending: &PreparedDelivery<'_>,
        why: String,
    ) -> Result<Next, ApiError> {
        self.pause_outdated_desired_state(sending.binding, sending.placement)
            .await?;
        self.report_refusal(sending, why).await
    }

    async fn report_refusal(
        &self,
        sending: &PreparedDelivery<'_>,
        why: String,
    ) -> Result<Next, ApiError> {
        let (refusal, about) = (
            Refusal::Content(why),
            About::Refused(sending.digest, &sending.content),
        );
        self.write_status(sending.binding, about, |report| report.refused(&refusal))
            .await?;
        Ok(Next::After(RECHECK))
    }

    /// Runs in place of a delivery while the agent has another protocol. The hub can't trust its reports, so a binding
    /// that has reached its goal keeps its status, and any other says what it waits for.
    pub(super) async fn wait_for_agent_upgrade(
        &self,
        binding: &Binding,
        pause: &Pause,
    ) -> Result<(), ApiError> {
        let fresh = match self.desired_digest_of(binding).await? {
            // A restore may still bring the snapshot back, and nothing would restore the status.
            None => Freshness::AtGeneration(binding.metadata.generation.unwrap_or_default()),
            digest => Freshness::of(binding, digest),
        };
        if fresh.state(binding).progress.is_done() {
            // A new policy changes the binding's generation, but not its goal.
            let mut kept = binding.status.clone().unwrap_or_default();
            kept.state.observed_generation = binding.metadata.generation;
            for condition in kept.conditions.iter_mut().flatten() {
                condition.observed_generation = binding.metadata.generation;
            }
            return self.put_status(binding, kept, true).await;
        }
        let message = pause.explain(&binding.spec.target_cluster);
        self.report_undeliverable(binding, message).await
    }
}

/// The apply strategy for KubeFleet's agent. It can't keep generated values or CRDs, so with those it takes over only
/// equal objects. Otherwise it could overwrite the password of a Helm release, or somebody's newer CRD.
pub(super) fn strategy_for_kubefleet(sending: &PreparedDelivery<'_>) -> Option<ApplyStrategy> {
    let (strategy, manifests) = (&sending.binding.spec.apply_strategy, &sending.manifests);
    let mut apply = EffectiveApply::of(strategy.as_ref());
    let would_overwrite = || {
        generated::has_generated_fields(manifests)
            || manifests
                .iter()
                .any(|it| chart_crds::is_minimum(&it.object))
    };
    if apply.when_to_take_over != WhenToTakeOver::Always || !would_overwrite() {
        return strategy.clone();
    }
    apply.when_to_take_over = WhenToTakeOver::IfNoDiff;
    Some(apply.written())
}
