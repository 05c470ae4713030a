//! Copies statuses from clusters to the hub's objects.
//!
//! A generation is valid only for its own object. So the generations in a member's status are replaced by those of
//! the hub's object ([`translate_generations`]). The latter change whenever somebody edits the hub's object, even if
//! the cluster is not affected.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_api::conditions::Status;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{CLUSTER_GROUP, ObjectKey, PLACEMENT_GROUP};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::binding_status::report;
use windlass_plan::report_back::{ReportBackStatus, Reported};
use windlass_status::digest::Digest;

use crate::select::Resources;

/// Minimum time between two rounds of writes for a placement.
const PAUSE: Duration = Duration::from_secs(1);
/// How long to wait before a rejected status is sent again.
const REFUSED: Duration = Duration::from_secs(10);

/// The result of a round of copying, unless it is too early for one, and when to try again.
pub(crate) type Round = Result<(Option<ReportBackStatus>, Option<Duration>), ApiError>;

/// The result of a round for the binding's status; none if nothing is copied.
#[must_use]
pub(crate) fn copy_result(round: Option<&Round>) -> report::Copied<'_> {
    match round {
        None => report::Copied::Off,
        Some(Ok((Some(stated), _))) => report::Copied::ReportBackStatus(stated),
        Some(Ok((None, _)) | Err(_)) => report::Copied::Unknown,
    }
}

/// When a round asks for the next one.
pub(crate) fn next_round(round: Option<&Round>) -> Next {
    match round {
        Some(Ok((_, again))) => Next::Event.sooner(*again),
        Some(Err(error)) => Next::Backoff(error.retry_after()),
        None => Next::Event,
    }
}

/// Copies statuses. Clones share the record of copied statuses.
#[derive(Clone)]
pub(crate) struct ReportBack {
    writer: Writer,
    pub(crate) discovery: Discovery,
    resources: Resources,
    copied: Arc<Mutex<HashMap<ObjectKey, MirroredStatuses>>>,
}

/// The copied statuses of a binding.
#[derive(Default)]
struct MirroredStatuses {
    /// For each object, a digest of the member's status and its context.
    of: HashMap<ManifestId, Digest>,
    /// When the next round can start.
    next: Option<Instant>,
}

/// The version of the hub's object that the cluster received.
#[derive(Clone, Copy, Debug)]
enum DeliveredGeneration {
    /// The cluster received the version with this generation.
    Generation(i64),
    /// The cluster received an earlier version than the hub's current one.
    Earlier,
    /// The hub has just started, and does not know the selected objects yet. Until it does, the cluster has the
    /// latest version if the status on the hub shows that.
    Unknown,
}

impl ReportBack {
    /// Creates an instance that has copied nothing yet. `discovery` is that of the hub.
    #[must_use]
    pub(crate) fn new(writer: Writer, discovery: Discovery, resources: Resources) -> Self {
        Self {
            writer,
            discovery,
            resources,
            copied: Arc::default(),
        }
    }

    /// Forgets a binding.
    pub(crate) fn forget(&self, binding: &ObjectKey) {
        self.copied.lock().remove(binding);
    }

    /// Copies the changed statuses of a cluster that received `placed`. Returns the result, unless it is too early
    /// for an attempt, and when to try again.
    ///
    /// # Errors
    /// The hub's API server did not answer. A permanent rejection is part of the result.
    pub(crate) async fn copy(
        &self,
        binding: &ObjectKey,
        placement: &ObjectKey,
        placed: &[Arc<Manifest>],
        statuses: Vec<Reported>,
    ) -> Round {
        // A namespaced placement never changes objects outside its namespace
        // (docs/development/design.md#one-namespace).
        let own = &placement.namespace;
        let mine = |reported: &Reported| {
            let id = &reported.id;
            !status_controls_hub(id) && (own.is_empty() || id.namespace.as_ref() == Some(own))
        };
        let statuses: Vec<Reported> = statuses.into_iter().filter(mine).collect();
        let count = statuses.len();
        let mut changed = self.with_generations(placement, placed, statuses);
        changed.retain(|(reported, _, digest)| !self.is_copied(binding, &reported.id, *digest));
        if !changed.is_empty()
            && let Some(wait) = self.throttle_copy(binding)
        {
            return Ok((None, Some(wait)));
        }
        let mut refused = Vec::new();
        for (reported, given, digest) in changed {
            let id = &reported.id;
            match self.write_status(&reported, given).await {
                Ok(()) => self.record_copied(binding, id, digest),
                Err(ApiError::Rejected(why)) => refused.push(format!("{id}: {why}")),
                Err(error) => return Err(error),
            }
        }
        refused.sort();
        Ok(match refused.first() {
            None => {
                let stated = ReportBackStatus {
                    status: Status::True,
                    reason: condition_types::STATUS_REPORTED_BACK,
                    message: copied_statuses_message(count),
                };
                (Some(stated), None)
            }
            Some(first) => {
                let more = match refused.len() - 1 {
                    0 => String::new(),
                    more => format!(" (and {more} more)"),
                };
                let message = format!(
                    "the hub's API server rejected a status; check that the hub has the rights in \
                     deploy/report-back: {first}{more}"
                );
                self.delay_next_copy(binding, REFUSED);
                (
                    Some(ReportBackStatus::no(reasons::STATUS_REPORT_FAILED, message)),
                    Some(REFUSED),
                )
            }
        })
    }

    /// The statuses, each with the version that the cluster received, and a digest of both.
    fn with_generations(
        &self,
        placement: &ObjectKey,
        placed: &[Arc<Manifest>],
        statuses: Vec<Reported>,
    ) -> Vec<(Reported, DeliveredGeneration, Digest)> {
        let objects = self.resources.hub_objects(placement);
        let placed: HashMap<&ManifestId, &Manifest> = placed
            .iter()
            .filter(|manifest| manifest.envelope.is_none())
            .map(|manifest| (&manifest.id, &**manifest))
            .collect();
        let all = statuses.into_iter().map(|reported| {
            let of_hub = objects.get(&reported.id);
            let manifest = placed.get(&reported.id);
            let given = match of_hub.zip(manifest) {
                _ if objects.is_empty() => DeliveredGeneration::Unknown,
                Some((object, manifest)) if object.is(manifest) => object.generation.map_or(
                    DeliveredGeneration::Earlier,
                    DeliveredGeneration::Generation,
                ),
                _ => DeliveredGeneration::Earlier,
            };
            let digest = Digest::of_json(&json!([
                reported.status,
                reported.generation,
                format!("{given:?}")
            ]));
            (reported, given, digest)
        });
        all.collect()
    }

    /// Writes a status to the hub's object, if the object exists and has another status.
    async fn write_status(
        &self,
        reported: &Reported,
        given: DeliveredGeneration,
    ) -> Result<(), ApiError> {
        let id = &reported.id;
        let kind = id.gvk();
        let Some(known) = self.discovery.kind(&kind).await? else {
            return Ok(());
        };
        let namespace = id.namespace.as_deref();
        let found = self
            .writer
            .get_dyn(&known.resource, namespace, &id.name)
            .await?;
        let Some(mut live) = found else { return Ok(()) };
        let mut status = reported.status.clone();
        if let Some(generation) = live.metadata.generation {
            let is_current = match given {
                DeliveredGeneration::Generation(given) => given == generation,
                DeliveredGeneration::Earlier => false,
                DeliveredGeneration::Unknown => {
                    live.data["status"]["observedGeneration"] == generation
                }
            };
            translate_generations(&mut status, reported.generation, generation, is_current);
        }
        if live.metadata.deletion_timestamp.is_some() || live.data.get("status") == Some(&status) {
            return Ok(());
        }
        live.data["status"] = status;
        match self.writer.replace_status_dyn(&known.resource, &live).await {
            // The kind has no status subresource.
            Ok(_) | Err(ApiError::NotFound(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn is_copied(&self, binding: &ObjectKey, id: &ManifestId, status: Digest) -> bool {
        self.copied
            .lock()
            .get(binding)
            .is_some_and(|copied| copied.of.get(id) == Some(&status))
    }

    fn record_copied(&self, binding: &ObjectKey, id: &ManifestId, status: Digest) {
        let mut all = self.copied.lock();
        let copied = all.entry(binding.clone()).or_default();
        copied.of.insert(id.clone(), status);
    }

    /// How long a binding's next round of copying must wait. If it can start now, records that and returns `None`.
    fn throttle_copy(&self, binding: &ObjectKey) -> Option<Duration> {
        let now = clock::monotonic();
        let mut all = self.copied.lock();
        let copied = all.entry(binding.clone()).or_default();
        if let Some(next) = copied.next.filter(|next| *next > now) {
            return Some(next - now);
        }
        copied.next = Some(now + PAUSE);
        None
    }

    fn delay_next_copy(&self, binding: &ObjectKey, time: Duration) {
        let mut all = self.copied.lock();
        let copied = all.entry(binding.clone()).or_default();
        copied.next = Some(clock::monotonic() + time);
    }
}

/// Changes the generations in a status from that of the member's object, `member`, to that of the hub's object,
/// `hub`. `is_current`: the member's object was made from that generation.
fn translate_generations(status: &mut Value, member: Option<i64>, hub: i64, is_current: bool) {
    match status {
        Value::Object(fields) => {
            for (name, value) in fields {
                let Some(observed) = value.as_i64().filter(|_| name == "observedGeneration") else {
                    translate_generations(value, member, hub, is_current);
                    continue;
                };
                let has_seen = is_current && member.is_none_or(|member| observed >= member);
                *value = if has_seen { hub } else { hub - 1 }.into();
            }
        }
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| translate_generations(item, member, hub, is_current)),
        _ => {}
    }
}

fn copied_statuses_message(count: usize) -> String {
    match count {
        1 => "The status of 1 object on the cluster is copied to the hub's object".to_owned(),
        _ => format!(
            "The statuses of {count} objects on the cluster are copied to the hub's objects"
        ),
    }
}

/// Kinds whose status controls something on the hub itself: its content, what can be created there, or the fleet.
fn status_controls_hub(id: &ManifestId) -> bool {
    matches!(
        (id.group.as_str(), id.kind.as_str()),
        (CLUSTER_GROUP | PLACEMENT_GROUP, _)
            | (
                "",
                "Namespace"
                    | "Node"
                    | "ResourceQuota"
                    | "PersistentVolume"
                    | "PersistentVolumeClaim"
            )
            | ("apiextensions.k8s.io", "CustomResourceDefinition")
            | ("apiregistration.k8s.io", "APIService")
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn status_of_kinds_that_control_the_hub_is_not_copied() {
        for (group, kind, expected) in [
            (CLUSTER_GROUP, "MemberCluster", true),
            (PLACEMENT_GROUP, "ClusterResourcePlacement", true),
            (PLACEMENT_GROUP, "Work", true),
            ("", "Namespace", true),
            ("", "Node", true),
            ("apiextensions.k8s.io", "CustomResourceDefinition", true),
            ("", "Service", false),
            ("apps", "Deployment", false),
        ] {
            let id = ManifestId {
                group: group.to_owned(),
                kind: kind.to_owned(),
                ..ManifestId::default()
            };
            assert_eq!(status_controls_hub(&id), expected, "{group} {kind}");
        }
    }

    #[test]
    fn observed_generations_are_translated_to_the_hub_object() {
        let status = |own: i64, condition: i64| {
            json!({"observedGeneration": own, "replicas": 2,
                   "conditions": [{"type": "Available", "observedGeneration": condition}],
                   "parents": [{"conditions": [{"observedGeneration": condition}]}]})
        };
        for (what, seen, member, current, expected) in [
            ("it has seen the latest", (3, 3), Some(3), true, (7, 7)),
            ("a condition is older", (3, 2), Some(3), true, (7, 6)),
            ("its controller is behind", (2, 2), Some(3), true, (6, 6)),
            (
                "the hub has a newer version",
                (3, 3),
                Some(3),
                false,
                (6, 6),
            ),
            (
                "the cluster's generation is unknown",
                (3, 3),
                None,
                true,
                (7, 7),
            ),
        ] {
            let mut found = status(seen.0, seen.1);
            translate_generations(&mut found, member, 7, current);
            assert_eq!(found, status(expected.0, expected.1), "{what}");
        }
    }
}
