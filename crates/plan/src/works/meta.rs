//! The cached form of a Work: its metadata, and the parts of its status that report problems. There is a Work for
//! each binding, so to save memory the hub's own labels and annotations are not stored as maps, and those that nobody
//! reads are not stored at all.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube_core::ResourceExt;
use kube_derive::Resource;
use serde::Deserialize;
use windlass_api::conditions::Status;
use windlass_api::pull::{ManifestCondition, Work, WorkResourceIdentifier, WorkStatus};
use windlass_api::registry::keys;
use windlass_api::{Condition, ObjectKey, labels};
use windlass_migrate::placed_object::HAS_RESTART_MARKS;
use windlass_objects::manifest::ManifestId;
use windlass_status::conditions::status;
use windlass_status::digest::Digest;

use super::agent::order::OrderId;
use super::agent::report::AgentReport;

/// A Work without its spec, as the hub caches it.
#[derive(Deserialize, Clone, Debug, Default, PartialEq, Resource)]
#[resource(inherit = Work, crates(kube_core = "::kube_core"))]
#[serde(from = "RawWork")]
pub struct WorkMeta {
    /// Standard metadata.
    pub metadata: ObjectMeta,
    /// The agent's report. [`trim`] removes objects without problems.
    pub status: Option<WorkStatus>,
    /// The hub's own labels and annotations that are in [`READ`], after [`trim`] has moved them here.
    ours: Box<[(&'static str, Box<str>)]>,
    /// Set for the head of a placement on a cluster with the Windlass agent.
    head: Option<Box<AgentExchange>>,
}

#[derive(Clone, Debug, PartialEq)]
struct AgentExchange {
    desired_state: Option<OrderId>,
    report: Option<Box<str>>,
}

/// A Work as the API server sends it.
#[derive(Deserialize)]
struct RawWork {
    #[serde(default)]
    metadata: ObjectMeta,
    #[serde(default)]
    status: Option<RawWorkStatus>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawWorkStatus {
    conditions: Vec<Condition>,
    manifest_conditions: Option<Vec<ManifestCondition>>,
    report: Option<Box<str>>,
}

impl From<RawWork> for WorkMeta {
    fn from(mut work: RawWork) -> Self {
        let report = work.status.as_mut().and_then(|status| status.report.take());
        let status = work.status.map(|status| WorkStatus {
            conditions: status.conditions,
            manifest_conditions: status.manifest_conditions,
        });
        Self::new(work.metadata, status, report)
    }
}

/// Labels and annotations by which the hub recognizes a Work.
const READ: [&str; 17] = [
    keys::SECRET_VALUES,
    HAS_RESTART_MARKS,
    keys::PACKED,
    keys::ANSWER,
    keys::PAUSED,
    labels::PARENT_SNAPSHOT_INDEX,
    labels::PARENT_BINDING,
    labels::PARENT_PLACEMENT,
    labels::PARENT_NAMESPACE,
    labels::ENVELOPE_KIND,
    labels::ENVELOPE_NAME,
    labels::ENVELOPE_NAMESPACE,
    keys::WRITTEN,
    keys::PLACEMENT_UID,
    keys::OBJECTS,
    keys::NAMESPACES,
    keys::IN_NAMESPACES,
];
/// Labels and annotations that only others read. The hub sets them with every write.
const UNREAD: [&str; 4] = [
    keys::ORDER,
    labels::PARENT_SNAPSHOT_NAME,
    labels::PARENT_OVERRIDES_HASH,
    labels::PARENT_CLUSTER_OVERRIDES_HASH,
];

impl WorkMeta {
    fn new(metadata: ObjectMeta, status: Option<WorkStatus>, report: Option<Box<str>>) -> Self {
        let desired_state = metadata.annotations.as_ref();
        let desired_state = desired_state.and_then(|all| OrderId::of(all.get(keys::ORDER)?));
        Self {
            metadata,
            status,
            ours: Box::default(),
            head: (desired_state.is_some() || report.is_some()).then(|| {
                Box::new(AgentExchange {
                    desired_state,
                    report,
                })
            }),
        }
    }

    /// The desired state for the Windlass agent, if the Work has one.
    #[must_use]
    pub fn order(&self) -> Option<OrderId> {
        self.head.as_ref()?.desired_state
    }

    /// The last report of the Windlass agent, which may be about an earlier desired state.
    #[must_use]
    pub fn report(&self) -> Option<Result<AgentReport, serde_json::Error>> {
        let text = self.head.as_ref()?.report.as_deref()?;
        Some(serde_json::from_str(text))
    }

    /// Whether the Work is a pack ([`super::packs`]).
    #[must_use]
    pub fn is_pack(&self) -> bool {
        self.mark(keys::PACKED).is_some()
    }

    /// Whether the desired states and the reports are equal.
    #[must_use]
    pub fn has_messages_of(&self, other: &Self) -> bool {
        self.head == other.head
    }

    /// Value of a label or an annotation in [`READ`].
    #[must_use]
    pub fn mark(&self, key: &str) -> Option<&str> {
        let kept = self.ours.iter().find(|(known, _)| *known == key);
        let value = || {
            self.labels()
                .get(key)
                .or_else(|| self.annotations().get(key))
        };
        kept.map(|(_, value)| &**value)
            .or_else(|| value().map(String::as_str))
    }

    /// Whether the labels and annotations are equal, except those that nobody reads.
    #[must_use]
    pub fn is_marked_as(&self, other: &Self) -> bool {
        self.ours == other.ours
            && self.metadata.labels == other.metadata.labels
            && self.metadata.annotations == other.metadata.annotations
    }
}

impl From<Work> for WorkMeta {
    fn from(work: Work) -> Self {
        Self::new(work.metadata, work.status, None)
    }
}

/// Removes the data that the hub never reads. In a healthy fleet, that is almost everything that agents report.
pub fn trim(work: &mut WorkMeta) {
    trim_labels_and_annotations(work);
    let Some(status) = &mut work.status else {
        return;
    };
    status.conditions.shrink_to_fit();
    if let Some(list) = &mut status.manifest_conditions {
        list.retain(needs_reporting);
        list.shrink_to_fit();
    }
    status.manifest_conditions.take_if(|list| list.is_empty());
}

fn trim_labels_and_annotations(work: &mut WorkMeta) {
    let marks = |key: &&'static str| Some((*key, Box::from(work.mark(key)?)));
    work.ours = READ.iter().filter_map(marks).collect();
    for map in [&mut work.metadata.labels, &mut work.metadata.annotations] {
        if let Some(map) = map {
            map.retain(|key, _| !READ.contains(&&**key) && !UNREAD.contains(&&**key));
        }
        map.take_if(|map| map.is_empty());
    }
}

/// Whether an entry says more than that its object is fine.
#[must_use]
pub fn needs_reporting(manifest: &ManifestCondition) -> bool {
    has_details(manifest)
        || manifest
            .conditions
            .iter()
            .any(|c| status(c) != Status::True)
}

/// Whether an entry reports anything besides its conditions.
#[must_use]
pub const fn has_details(manifest: &ManifestCondition) -> bool {
    manifest.drift_details.is_some()
        || manifest.diff_details.is_some()
        || manifest.back_reported_status.is_some()
}

/// The placement that a Work belongs to.
#[must_use]
pub fn parent_of(work: &WorkMeta) -> ObjectKey {
    let label = |key: &str| work.mark(key).unwrap_or_default();
    ObjectKey::namespaced(
        label(labels::PARENT_NAMESPACE),
        label(labels::PARENT_PLACEMENT),
    )
}

/// The value of [`keys::WRITTEN`], which records the generation and digest that the hub wrote.
#[must_use]
pub fn written(generation: i64, digest: Digest) -> String {
    format!("{generation}/{digest}")
}

/// Whether a Work's spec has that digest and is unchanged since the hub wrote it.
#[must_use]
pub fn is_current(work: &WorkMeta, digest: Digest) -> bool {
    let generation = work.metadata.generation.unwrap_or_default();
    work.mark(keys::WRITTEN)
        .is_some_and(|text| text == written(generation, digest))
}

/// Whether a Work's spec is unchanged since the hub wrote it, whatever its content.
#[must_use]
pub fn is_untouched(work: &WorkMeta) -> bool {
    let generation = work.mark(keys::WRITTEN).and_then(|text| {
        let (generation, _) = text.split_once('/')?;
        generation.parse::<i64>().ok()
    });
    generation.is_some() && generation == work.metadata.generation
}

/// Converts an agent's object identifier to a manifest ID that ignores the API version.
pub(crate) fn to_manifest_id(id: &WorkResourceIdentifier) -> ManifestId {
    let text = |field: &Option<String>| field.clone().unwrap_or_default();
    ManifestId {
        group: text(&id.group),
        version: String::new(),
        kind: text(&id.kind),
        namespace: id
            .namespace
            .clone()
            .filter(|namespace| !namespace.is_empty()),
        name: text(&id.name),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn trim_drops_the_spec_and_healthy_manifest_conditions() {
        let good = json!({"type": "Applied", "status": "True", "reason": "Applied", "message": "",
                          "lastTransitionTime": "2026-01-01T00:00:00Z"});
        let mut bad = good.clone();
        bad["status"] = json!("False");
        let object = |name: &str, condition: &serde_json::Value| {
            json!({
            "identifier": {"ordinal": 0, "name": name}, "conditions": [condition]})
        };
        let mut drifted = object("c", &good);
        drifted["driftDetails"] = json!({"observationTime": "2026-01-01T00:00:00Z",
            "firstDriftedObservedTime": "2026-01-01T00:00:00Z", "observedInMemberClusterGeneration": 1});
        let mut work: WorkMeta = serde_json::from_value(json!({
            "metadata": {"name": "w"},
            "spec": {"workload": {"manifests": [{"kind": "X"}]}},
            "status": {"conditions": [good],
                       "manifestConditions": [object("a", &good), object("b", &bad), drifted]},
        }))
        .unwrap();
        trim(&mut work);
        let kept: Vec<_> = work.status.unwrap().manifest_conditions.unwrap();
        let names: Vec<_> = kept
            .iter()
            .filter_map(|m| m.identifier.name.as_deref())
            .collect();
        assert_eq!(names, ["b", "c"]);
    }

    #[test]
    fn trim_keeps_hub_labels_readable_and_other_labels_unchanged() {
        let whole: WorkMeta = serde_json::from_value(json!({ "metadata": {
            "name": "w", "generation": 3,
            "labels": { labels::PARENT_BINDING: "b", labels::PARENT_PLACEMENT: "web",
                        labels::PARENT_NAMESPACE: "n", labels::PARENT_SNAPSHOT_INDEX: "7", "theirs": "x" },
            "annotations": { labels::PARENT_SNAPSHOT_NAME: "web-7-snapshot",
                             keys::WRITTEN: written(3, Digest::of_bytes(b"a")) },
        } }))
        .unwrap();
        let mut kept = whole.clone();
        trim(&mut kept);
        trim(&mut kept);
        assert_eq!(kept.labels().len(), 1, "{:?}", kept.labels());
        assert_eq!(kept.labels()["theirs"], "x");
        assert_eq!(kept.metadata.annotations, None);
        for work in [&whole, &kept] {
            assert_eq!(parent_of(work), ObjectKey::namespaced("n", "web"));
            assert_eq!(work.mark(labels::PARENT_BINDING), Some("b"));
            assert_eq!(work.mark(labels::ENVELOPE_NAME), None);
            assert!(is_current(work, Digest::of_bytes(b"a")) && is_untouched(work));
        }
        let mut another = whole.clone();
        let label = (labels::PARENT_BINDING.to_owned(), "c".to_owned());
        another.labels_mut().extend([label]);
        trim(&mut another);
        assert!(!another.is_marked_as(&kept) && kept.is_marked_as(&kept));
    }

    #[test]
    fn externally_edited_work_is_not_current() {
        let digest = Digest::of_bytes(b"a");
        let mut work = WorkMeta::default();
        work.metadata.generation = Some(2);
        assert!(!is_current(&work, digest) && !is_untouched(&work));
        work.annotations_mut()
            .insert(keys::WRITTEN.into(), written(2, digest));
        assert!(is_current(&work, digest) && is_untouched(&work));
        assert!(!is_current(&work, Digest::of_bytes(b"b")));
        work.metadata.generation = Some(3);
        assert!(!is_current(&work, digest) && !is_untouched(&work));
    }
}
