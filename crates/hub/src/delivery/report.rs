//! Turns the apply engine's report into a binding's status, whether the hub or its agent has run the engine.

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_api::class::class_of;
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_objects::sync::{Findings, Report, State, SyncedObjects};
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::first_status::AwaitedStatus;
use windlass_plan::binding_status::report::Report as StatusReport;
use windlass_plan::works::agent::report::unreadable_report_message;
use windlass_plan::{report_back, shares};

use super::old_failures::delivered_version;
use super::{Delivery, PreparedDelivery};
use crate::members::DeliveryKind;
use crate::mirror;

impl Delivery {
    /// Writes the report on a version. `kind` says who has made it.
    pub(super) async fn report_delivery(
        &self,
        sending: &PreparedDelivery<'_>,
        report: Report,
        kind: DeliveryKind,
    ) -> Result<Next, ApiError> {
        let (findings, retry) = (&report.findings, report.retry);
        let (content, digest) = (&sending.content, sending.digest);
        if let Some(copy) = &findings.found {
            return match kind {
                DeliveryKind::Push => self.report_found_copy(sending.binding, copy).await,
                _ => {
                    self.handle_declined_desired_state(sending.binding, copy)
                        .await
                }
            };
        }
        let binding = &*self
            .record_data(sending.binding, findings.data.as_ref())
            .await?;
        let cluster = &binding.spec.target_cluster;
        let next = match report.state {
            State::Delivered(objects) => {
                self.report_objects(binding, sending, objects, findings)
                    .await?
            }
            State::Kept(kept) => {
                self.report_kept_version(binding, content, digest, &kept)
                    .await?
            }
            State::Unsupported(why) => self.report_unsupported(binding, sending, why).await?,
            State::Rejected(why) => {
                // An agent retries by itself.
                let (whose, next) = match kind {
                    DeliveryKind::Push => ("the hub's", Next::Backoff(retry)),
                    _ => ("its agent's", Next::Event),
                };
                let message = format!("cluster {cluster} rejected {whose} request: {why}");
                let about = About::NotTaken(digest);
                self.write_status(binding, about, |status| status.sync_failed(message))
                    .await?;
                next
            }
            State::Unreachable(why) => {
                tracing::debug!(error = why, "can't reach the cluster");
                self.report_transient_error(binding, digest, &why).await?;
                Next::Backoff(retry.or(Some(Duration::from_secs(1))))
            }
            State::Removing(_) | State::Blocked(_) | State::Removed | State::OtherPlacement => {
                self.report_unsupported(binding, sending, unreadable_report_message(cluster))
                    .await?
            }
        };
        Ok(next.sooner(retry))
    }

    async fn report_unsupported(
        &self,
        binding: &Binding,
        sending: &PreparedDelivery<'_>,
        why: String,
    ) -> Result<Next, ApiError> {
        let about = About::Given(sending.digest, &sending.content);
        let late = self.write_status(binding, about, |status| {
            status.sync_failed(why);
            status.reported_back(mirror::copy_result(None));
        });
        Ok(Next::Event.sooner(late.await?))
    }

    /// `binding` may be newer than that of `sending`.
    async fn report_objects(
        &self,
        binding: &Binding,
        sending: &PreparedDelivery<'_>,
        mut objects: SyncedObjects,
        findings: &Findings,
    ) -> Result<Next, ApiError> {
        let (content, digest, rules) = (&sending.content, sending.digest, &sending.rules);
        rules.hold_if_rules_unknown(binding, digest, &mut objects.manifests);
        let mut copied = None;
        if self.is_mirrored(&content.placement) {
            let key = ObjectKey::of(binding);
            let statuses = report_back::of_outcome(&objects.manifests);
            let placed = shares::counted(binding, &content.manifests);
            let copy = self
                .report_back
                .copy(&key, &content.placement, &placed, statuses);
            copied = Some(copy.await);
        }
        if let Some(error) = &findings.error {
            self.errors.note(ObjectKey::of(binding), error);
        }
        let elsewhere = Box::pin(self.objects_of_other_clusters(sending)).await?;
        let mut pending = None;
        let late = self
            .write_status(binding, About::Given(digest, content), |status| {
                pending = self.fill_status(status, sending, &objects, findings);
                status.record_failures(
                    &delivered_version(sending, elsewhere.as_deref()),
                    &objects.manifests,
                );
                status.reported_back(mirror::copy_result(copied.as_ref()));
            })
            .await?;
        Ok(mirror::next_round(copied.as_ref())
            .sooner(late)
            .sooner(pending))
    }

    /// Returns when the wait for an object's first status ends.
    fn fill_status(
        &self,
        status: &mut StatusReport<'_>,
        sending: &PreparedDelivery<'_>,
        objects: &SyncedObjects,
        findings: &Findings,
    ) -> Option<Duration> {
        // Every field is named, so that a new one must be considered here.
        let Findings {
            data: _,
            replicas,
            hooks,
            missing,
            outdated_pods,
            tracked,
            kept_crds,
            kept_values,
            without_status,
            found: _,
            error: _,
        } = findings;
        let SyncedObjects {
            manifests,
            differences,
            leftovers,
            stuck,
            diagnoses,
        } = objects;
        status.diagnosed(manifests, differences, leftovers, stuck, diagnoses);
        sending.rules.add_push_conditions(status, manifests);
        hooks.iter().for_each(|it| status.set_hook_status(it));
        status.set_resources_missing(missing);
        status.set_serving(replicas);
        status.set_outdated_pods(outdated_pods);
        status.set_sent(self.record_images(sending));
        status.set_tracked(tracked);
        status.set_kept_crds(kept_crds);
        status.set_kept_values(kept_values);
        let awaited = without_status.as_ref().map(AwaitedStatus::Missing);
        let pending = status.await_status(awaited, sending.placement);
        if class_of(sending.placement).is_some() || !replicas.divided.is_empty() {
            status.set_observed_replicas(&sending.manifests, replicas, diagnoses);
        }
        pending
    }
}
