//! Delivery in push mode: the hub runs the apply engine, and reports what it returns.

use std::sync::Arc;
use std::time::Duration;

use windlass_api::class::class_of;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_member::{Desired, Outcome};
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::first_status::AwaitedStatus;
use windlass_plan::binding_status::report::ignored;
use windlass_plan::planner::protection::is_protected;
use windlass_plan::{report_back, shares};
use windlass_render::cause::Diagnoses;
use windlass_render::chart_crds::KeptCrd;
use windlass_render::hooks::HookReport;
use windlass_render::manifest::ManifestId;
use windlass_render::outdated_pods::OutdatedPods;
use windlass_render::replicas::ReplicaReport;

use super::{Delivery, PreparedDelivery};
use crate::mirror;
use crate::worker::Next;

/// What a sync has found out besides its [`Outcome`].
pub(super) struct SyncObservations {
    pub diagnoses: Diagnoses,
    pub replicas: ReplicaReport,
    pub hooks: Option<HookReport>,
    pub missing: Vec<ManifestId>,
    pub old_values: Vec<ManifestId>,
    pub outdated_pods: Vec<OutdatedPods>,
    pub tracked: Vec<ManifestId>,
    pub kept_crds: Vec<KeptCrd>,
    pub without_status: Option<ManifestId>,
}

impl Delivery {
    /// Applies a version on the binding's cluster.
    pub(super) async fn deliver_push(
        self: &Arc<Self>,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Next, ApiError> {
        let (binding, content, digest) = (sending.binding, &sending.content, sending.digest);
        let cluster = &binding.spec.target_cluster;
        let Some(member) = self.members.get(cluster) else {
            return Ok(Next::Event);
        };
        let parent = self.parent_of(cluster, content.placement.clone());
        let named = match self.merge_applied_works(&member, binding, &parent).await {
            Ok(()) => member.work_name(&parent).await,
            Err(error) => Err(error),
        };
        let work_name = match named {
            Ok(work_name) => work_name,
            Err(error) => return self.report_error(binding, sending, &error).await,
        };
        member.set_health_rules(&work_name, sending.rules.engine_rules());
        let desired = Desired {
            work_name,
            parent,
            work_namespace: names::member_namespace(cluster),
            digest,
            strategy: binding.spec.apply_strategy.clone().unwrap_or_default(),
            mirror: self.is_mirrored(&content.placement),
            ignored: ignored(sending.placement),
            is_protected: is_protected(sending.placement),
            manifests: Arc::clone(&sending.manifests),
        };
        let known = self.known_versions(sending);
        let references = self.reference_lookup_for_version(sending);
        let outcome = match member
            .deliver_among(&desired, &known, &(Arc::clone(&references) as _))
            .await
        {
            Ok(outcome) => outcome,
            Err(kept) => {
                return self
                    .report_kept_version(binding, content, digest, &kept)
                    .await;
            }
        };
        if let Some(copy) = references.take_found_copy() {
            return self.report_found_copy(binding, &copy).await;
        }
        let observed = SyncObservations {
            diagnoses: member.diagnoses(&desired.work_name),
            replicas: references.take_replica_report(),
            hooks: references.take_hook_report(),
            missing: references.take_missing_objects(),
            old_values: references.take_old_values(),
            outdated_pods: references.take_outdated_pods(),
            tracked: references.take_tracked(),
            kept_crds: references.take_kept_crds(),
            without_status: references.take_without_status(),
        };
        let binding = self
            .record_data(binding, references.take_data_report().as_ref())
            .await?;
        self.report_outcome(&binding, sending, outcome, &observed)
            .await
    }

    /// Reports that a request to the cluster has failed.
    async fn report_error(
        &self,
        binding: &Binding,
        sending: &PreparedDelivery<'_>,
        error: &ApiError,
    ) -> Result<Next, ApiError> {
        if let ApiError::Rejected(why) = error {
            let cluster = &binding.spec.target_cluster;
            let message = format!("cluster {cluster} rejected the hub's request: {why}");
            let about = About::NotTaken(sending.digest);
            self.write_status(binding, about, |report| report.sync_failed(message))
                .await?;
            return Ok(Next::Backoff(error.retry_after()));
        }
        tracing::debug!(%error, "can't reach the cluster");
        self.report_transient_error(binding, sending.digest, error)
            .await?;
        Ok(Next::Backoff(
            error.retry_after().or(Some(Duration::from_secs(1))),
        ))
    }

    /// Reports what the apply engine has returned, here or in the Windlass agent. `binding` may be newer than that of
    /// `sending`.
    pub(super) async fn report_outcome(
        &self,
        binding: &Binding,
        sending: &PreparedDelivery<'_>,
        mut outcome: Outcome,
        observed: &SyncObservations,
    ) -> Result<Next, ApiError> {
        let SyncObservations {
            diagnoses,
            replicas,
            hooks,
            missing,
            old_values,
            outdated_pods,
            tracked,
            kept_crds,
            without_status,
        } = observed;
        if let Some(error) = &outcome.error {
            return self.report_error(binding, sending, error).await;
        }
        let (content, digest, rules) = (&sending.content, sending.digest, &sending.rules);
        rules.hold_if_rules_unknown(binding, digest, &mut outcome.manifests);
        let copied = match self.is_mirrored(&content.placement) {
            true if outcome.unsupported.is_none() => {
                let key = ObjectKey::of(binding);
                let statuses = report_back::of_outcome(&outcome.manifests);
                let placed = shares::counted(binding, &content.manifests);
                Some(
                    self.report_back
                        .copy(&key, &content.placement, &placed, statuses)
                        .await,
                )
            }
            _ => None,
        };
        let mut pending = None;
        let late = self
            .write_status(binding, About::Given(digest, content), |report| {
                match &outcome.unsupported {
                    Some(why) => report.sync_failed(why.clone()),
                    None => {
                        let Outcome {
                            manifests,
                            differences,
                            leftovers,
                            stuck,
                            ..
                        } = &outcome;
                        report.diagnosed(manifests, differences, leftovers, stuck, diagnoses);
                        rules.add_push_conditions(report, manifests);
                        hooks.iter().for_each(|it| report.set_hook_status(it));
                        report.set_resources_missing(missing);
                        report.set_serving(replicas);
                        report.set_restart_required(old_values);
                        report.set_outdated_pods(outdated_pods);
                        report.set_sent(self.record_images(sending));
                        report.set_tracked(tracked);
                        report.set_kept_crds(kept_crds);
                        let awaited = without_status.as_ref().map(AwaitedStatus::Missing);
                        pending = report.await_status(awaited, sending.placement);
                        if class_of(sending.placement).is_some() || !replicas.divided.is_empty() {
                            report.set_observed_replicas(&sending.manifests, replicas, diagnoses);
                        }
                    }
                }
                report.reported_back(mirror::copy_result(copied.as_ref()));
            })
            .await?;
        let again = match copied {
            Some(Err(error)) => return Ok(Next::Backoff(error.retry_after())),
            Some(Ok((_, again))) => again,
            None => None,
        };
        let moments = outcome.retry.into_iter().chain(again).chain(late);
        Ok(Next::Event.sooner(moments.min()).sooner(pending))
    }
}
