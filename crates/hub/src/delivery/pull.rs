//! Delivery to clusters with an agent. Only the transport differs from push mode; the binding's status has the same
//! form.

use std::collections::HashSet;
use std::sync::Arc;

use kube::ResourceExt;
use serde_json::json;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_objects::data::DataReport;
use windlass_objects::deletion::Hold;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::report::ManifestOutcome;
use windlass_objects::revision::{Kept, Unknown};
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::first_status::{AwaitedStatus, defines_status};
use windlass_plan::binding_status::report::{RemovalWait, Report};
use windlass_plan::content::Content;
use windlass_plan::works::plan::{DesiredWorks, Group};
use windlass_plan::works::withheld::is_refused;
use windlass_plan::{removal, report_back, shares};
use windlass_status::digest::Digest;
use windlass_status::health::is_custom;

use super::retain::{DeletionVerdicts, declared_data_report, report_deletions};
use super::withheld::strategy_for_kubefleet;
use super::{Delivery, PreparedDelivery, placement_key_of};
use crate::mirror;
use crate::pull::deliver::{Delivered, Removing};

impl Delivery {
    /// Writes the Works of a binding if necessary, and copies their agent's report to the binding.
    pub(super) async fn deliver_pull(
        self: &Arc<Self>,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Next, ApiError> {
        let (binding, placement, content) = (sending.binding, sending.placement, &sending.content);
        let (manifests, digest) = (&sending.manifests, sending.digest);
        let cluster = &binding.spec.target_cluster;
        if let Some(successor) = Box::pin(self.yield_to_successor(sending)).await? {
            let why = format!(
                "placement {successor} is taking the objects over, because Argo CD is renaming this one"
            );
            return self.report_withheld_version(sending, why).await;
        }
        let sent = self
            .pull
            .merge_with_placed_manifests(cluster, &content.placement, manifests)
            .await?;
        let sent = match sent {
            Ok(sent) => sent,
            Err(why) => return self.report_withheld_version(sending, why).await,
        };
        let mut desired = desired_works(
            binding,
            Some(placement),
            Some(content),
            group_manifests(&sent),
        );
        desired.strategy = strategy_for_kubefleet(sending);
        desired.accepted = self.replaceable_version(binding, placement, content);
        desired.report_back = self.report_back_strategy(&content.placement);
        let restarts = Box::pin(self.pull.stage_restarts(cluster, &mut desired)).await?;
        if let Some(copy) = self.find_copy_in_works(sending, &desired).await? {
            return self.report_found_copy(binding, &copy).await;
        }
        if !self.split_applied_work(binding, &mut desired).await? {
            return Ok(Next::Event);
        }
        let key = ObjectKey::of(&**binding);
        let wants = self.wants_for_version(sending);
        let (desired, verdicts) = self
            .add_undeletable_objects(cluster, desired, &wants)
            .await?;
        let services = Box::pin(self.check_services(sending, &desired)).await?;
        let binding = &*services.binding;
        let delivered = self
            .pull
            .write_works(&key, cluster, &desired, &restarts)
            .await;
        if let Ok(Delivered::Waits(_) | Delivered::Reported(_)) = delivered {
            report_deletions(&wants, &verdicts.permits);
        }
        match delivered {
            Ok(Delivered::NotPrepared) => Ok(Next::Event),
            Ok(Delivered::Kept(record)) => {
                let why = Unknown::Placement;
                self.report_kept_version(binding, content, digest, &Kept { why, record })
                    .await
            }
            Ok(Delivered::Waits(moment)) => Ok(Next::After(moment)),
            Ok(Delivered::Reported(reading)) => {
                let data = declared_data_report(&desired, binding);
                let binding = &*self.record_data(binding, Some(&data)).await?;
                let copied = if self.is_mirrored(&content.placement) {
                    let works = self.pull.current(cluster, &desired);
                    let statuses = report_back::of_works(&works, manifests);
                    let placed = shares::counted(binding, &content.manifests);
                    Some(
                        self.report_back
                            .copy(&key, &content.placement, &placed, statuses)
                            .await,
                    )
                } else {
                    None
                };
                let differing = match reading.diffed.is_empty() {
                    true => Vec::new(),
                    false => self.pull.current(cluster, &desired),
                };
                let (about, is_complete) = (About::Given(digest, content), reading.is_complete);
                let awaited = self.first_with_status_subresource(manifests).await?;
                let mut pending = None;
                let fill = |report: &mut Report<'_>| {
                    report.reading(
                        report.with_unavailable(reading, &services.cut_off),
                        &refused_outcomes(manifests),
                    );
                    report.check_against_works(differing.iter().map(|work| &**work));
                    report.leftovers(&verdicts.leftovers);
                    report.set_sent(self.record_images(sending));
                    pending =
                        report.await_status(awaited.map(AwaitedStatus::Unreported), placement);
                    sending.rules.add_pull_condition(report, manifests);
                    report.set_observed_replicas(
                        manifests,
                        &Default::default(),
                        &Default::default(),
                    );
                    report.reported_back(mirror::copy_result(copied.as_ref()));
                };
                let late = match is_complete {
                    true => self.write_status(binding, about, fill).await?,
                    false => {
                        self.set_awaiting_agent_status(binding, |terms, it| {
                            terms.status(it, about, fill)
                        })
                        .await?
                    }
                };
                let next = mirror::next_round(copied.as_ref());
                let retry = verdicts.retry.into_iter().chain(services.retry).min();
                Ok(next.sooner(late).sooner(pending).sooner(retry))
            }
            Err(error) => self.handle_work_write_error(binding, digest, error).await,
        }
    }

    /// The first custom resource whose kind has a status, according to a CRD among the manifests or on the hub.
    async fn first_with_status_subresource<'m>(
        &self,
        manifests: &'m [Arc<Manifest>],
    ) -> Result<Option<&'m ManifestId>, ApiError> {
        let mut seen = HashSet::new();
        for manifest in manifests {
            let id = &manifest.id;
            if is_custom(&id.group)
                && seen.insert(id.gvk())
                && (defines_status(manifests, id)
                    || Box::pin(self.discovery.has_status(&id.gvk())).await?)
            {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    /// Reports that the hub's API server has rejected a Work. Other errors are only retried.
    pub(super) async fn handle_work_write_error(
        &self,
        binding: &Binding,
        digest: Digest,
        error: ApiError,
    ) -> Result<Next, ApiError> {
        let ApiError::Rejected(why) = &error else {
            return Err(error);
        };
        let message = format!("writing the Works failed: {why}");
        let about = About::NotTaken(digest);
        self.write_status(binding, about, |report| report.sync_failed(message))
            .await?;
        Ok(Next::Backoff(error.retry_after()))
    }

    /// Deletes a binding's Works, with or without the objects in them, and then removes the binding's finalizer.
    pub(super) async fn remove_pull(
        self: &Arc<Self>,
        binding: &Binding,
        live: Option<&Placement>,
        mode: RemovalMode,
    ) -> Result<Next, ApiError> {
        let cluster = &binding.spec.target_cluster;
        let what = match mode {
            RemovalMode::Placement | RemovalMode::Purge => Removing::Content,
            RemovalMode::Leave | RemovalMode::Abandon => Removing::WorkOnly,
        };
        if mode == RemovalMode::Leave && !self.members.agent_is_gone(cluster) {
            let wait = self.agent_wait_reason(cluster, &[]);
            return self.report_removal_wait(binding, wait).await;
        }
        let placement = placement_key_of(binding);
        let key = ObjectKey::of(binding);
        let uid = live.and_then(ResourceExt::uid);
        let ending = || {
            self.pull
                .works_to_delete(cluster, &placement, uid.as_deref(), what)
        };
        self.pull.forget(&key);
        let works = ending();
        if what == Removing::WorkOnly {
            self.pull.abandon_all(&works).await?;
        // While the cluster is away, somebody may still create a placement that wants the objects.
        } else if mode == RemovalMode::Purge || !self.members.is_agent_silent(cluster) {
            let cause = removal::cause(mode, live, binding);
            let wants = self.wants_for_removal(binding, live, mode);
            let verdicts = self
                .remove_works(
                    binding,
                    cause,
                    &self.pull.read_work_manifests(&works).await?,
                    &wants,
                )
                .await?;
            if !verdicts.holds.is_empty() {
                return self.report_held_objects(binding, &verdicts).await;
            }
            if let Some(live) = live {
                self.report_left_objects(live, cluster, &verdicts.kept);
            }
            if !verdicts.staying.is_empty() {
                self.wake_other_bindings(cluster, &placement);
            }
        }
        let left = ending();
        if left.is_empty() {
            return self.remove_finalizers(binding).await;
        }
        let left: Vec<String> = left.iter().map(|work| work.name_any()).collect();
        let wait = self.agent_wait_reason(cluster, &left);
        self.report_removal_wait(binding, wait).await
    }
}

impl Delivery {
    /// Reports the objects that a removal must leave in its Works for now.
    async fn report_held_objects(
        &self,
        binding: &Binding,
        verdicts: &DeletionVerdicts,
    ) -> Result<Next, ApiError> {
        let holds = || verdicts.holds.iter();
        let data = DataReport {
            holdings: None,
            waits_for_placement: Some(holds().any(|(_, hold)| matches!(hold, Hold::Placed(_)))),
        };
        let binding = &*self.record_data(binding, Some(&data)).await?;
        let what = holds().next().map(|(id, hold)| hold.explain(id));
        let message = format!("removing; waiting for {}", what.unwrap_or_default());
        let next = self
            .report_removal_wait(binding, RemovalWait::Blocked(message))
            .await?;
        Ok(verdicts.retry.map_or(next, |_| Next::Backoff(None)))
    }

    pub(super) fn agent_wait_reason(&self, cluster: &str, works: &[String]) -> RemovalWait {
        match self.members.is_agent_silent(cluster) {
            true => RemovalWait::Blocked(format!(
                "waiting for cluster {cluster} to be reachable: its agent does not report"
            )),
            false => RemovalWait::Routine(pending_works_message(cluster, works)),
        }
    }
}

/// Describes the Works that a running agent still has to process.
fn pending_works_message(cluster: &str, works: &[String]) -> String {
    match works {
        [] => format!("waiting for the agent of cluster {cluster} to release the resources"),
        [work] => format!("removing; waiting for Work {work} of cluster {cluster} to be gone"),
        [first, rest @ ..] => format!(
            "removing; waiting for Work {first} and {} more of cluster {cluster} to be gone",
            rest.len()
        ),
    }
}

/// The Works of a binding. One that is being removed may have neither a placement nor content.
pub(super) fn desired_works(
    binding: &Binding,
    placement: Option<&Placement>,
    content: Option<&Content>,
    groups: Vec<Group>,
) -> DesiredWorks {
    let spec = &binding.spec;
    DesiredWorks {
        namespace: names::member_namespace(&spec.target_cluster),
        placement: placement_key_of(binding),
        placement_uid: placement.and_then(ResourceExt::uid).unwrap_or_default(),
        created: placement.and_then(ResourceExt::creation_timestamp),
        accepted: None,
        binding: binding.name_any(),
        snapshot: content.map(|it| it.name.clone()).unwrap_or_default(),
        index: content.map_or(0, |it| it.index),
        overrides_hash: hash(&json!(spec.resource_override_snapshots)),
        cluster_overrides_hash: hash(&json!(spec.cluster_resource_override_snapshots)),
        strategy: spec.apply_strategy.clone(),
        report_back: None,
        is_hashed: false,
        groups,
    }
}

/// Builds the outcomes for manifests that can't be delivered.
fn refused_outcomes(manifests: &[Arc<Manifest>]) -> Vec<ManifestOutcome> {
    let refused = manifests.iter().filter(|manifest| is_refused(manifest));
    let outcome = |manifest: &Arc<Manifest>| ManifestOutcome {
        id: manifest.id.clone(),
        envelope: manifest.envelope.clone(),
        problem: manifest.problem.clone(),
        available: None,
        generation: 0,
        live: None,
    };
    refused.map(outcome).collect()
}

/// One group per part of the snapshot and one per envelope. An agent must report even if it gets no objects.
fn group_manifests(manifests: &[Arc<Manifest>]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for manifest in manifests.iter().filter(|manifest| !is_refused(manifest)) {
        let envelope = manifest.envelope.as_deref();
        let same =
            |group: &&mut Group| group.part == manifest.part && group.envelope.as_ref() == envelope;
        if let Some(group) = groups.iter_mut().find(same) {
            group.manifests.push(Arc::clone(manifest));
        } else {
            groups.push(Group {
                part: manifest.part,
                envelope: envelope.cloned(),
                manifests: vec![Arc::clone(manifest)],
            });
        }
    }
    if groups.is_empty() {
        groups.push(Group {
            part: 0,
            envelope: None,
            manifests: Vec::new(),
        });
    }
    groups
}

fn hash(list: &serde_json::Value) -> String {
    Digest::of_json(list).to_string()
}
