//! Which Works a binding needs, and what to write for that. Pure.
//!
//! | what exists under the name | what happens |
//! |---|---|
//! | nothing | created |
//! | a Work of this placement with the desired content, unchanged since the hub wrote it | kept |
//! | any other Work of this placement | replaced |
//! | a Work of this placement that is being deleted | the hub waits for it |
//! | a Work of another placement | the hub uses the hashed name ([`names::hashed`]) from then on |
//!
//! Works of this placement that are no longer needed are deleted after the others are written.
//!
//! A recreated placement has another UID than the one that its Works were written for, and is younger than they are.
//! The hub takes over such Works if they have exactly the desired content. If not, it writes nothing until somebody
//! accepts the change: the hub may be in the middle of a restore, and lack their content.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::gitops::remove_tracking_marks;
use windlass_api::placement::{
    ApplyStrategy, EnvelopeIdentifier, EnvelopeType, ReportBackStrategy,
};
use windlass_api::pull::{Work, WorkSpec, WorkloadTemplate};
use windlass_api::raw::RawObject;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, labels, names};
use windlass_objects::manifest::Manifest;
use windlass_objects::parent::unique;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use super::meta::{WorkMeta, is_current, is_untouched, parent_of, written};
use super::packs;

/// Digits of a hash in a name.
const HASH_DIGITS: usize = 16;

/// The manifests of one Work.
#[derive(Clone, Debug)]
pub struct Group {
    /// Part of the resource snapshot that contains them.
    pub part: usize,
    /// The envelope that contains them.
    pub envelope: Option<EnvelopeIdentifier>,
    /// The manifests, in order. Clusters that get them unchanged share the allocations.
    pub manifests: Vec<Arc<Manifest>>,
}

impl Group {
    /// Whether the Work is a pack.
    #[must_use]
    pub const fn is_pack(&self) -> bool {
        self.part >= packs::FIRST_PART
    }
}

/// The Works that a binding asks for.
#[derive(Clone, Debug)]
pub struct DesiredWorks {
    /// The member's namespace.
    pub namespace: String,
    /// Key of the placement.
    pub placement: ObjectKey,
    /// UID of the placement.
    pub placement_uid: String,
    /// When the placement was created.
    pub created: Option<Time>,
    /// The replacement that somebody has accepted, as in [`Plan::kept`].
    pub accepted: Option<String>,
    /// Name of the binding.
    pub binding: String,
    /// Name of the resource snapshot.
    pub snapshot: String,
    /// Index of the resource snapshot.
    pub index: u64,
    /// Hash of the ResourceOverride snapshots.
    pub overrides_hash: String,
    /// Hash of the ClusterResourceOverride snapshots.
    pub cluster_overrides_hash: String,
    /// How the manifests are applied.
    pub strategy: Option<ApplyStrategy>,
    /// Where the statuses of the applied objects are reported.
    pub report_back: Option<ReportBackStrategy>,
    /// Whether the usual names are known to belong to another placement, according to the cluster.
    pub is_hashed: bool,
    /// One group of manifests per Work.
    pub groups: Vec<Group>,
}

/// What happens to a Work.
#[derive(Clone, Debug)]
pub enum Act {
    /// The Work already has the desired content.
    Keep,
    /// The Work does not exist, and must be created.
    Create,
    /// The existing Work must be replaced.
    Replace(Arc<WorkMeta>),
    /// The Work belongs to an earlier binding, and is being deleted.
    Wait,
}

/// The plan for one Work.
#[derive(Clone, Debug)]
pub struct Item {
    /// Name of the Work.
    pub name: String,
    /// The index of the manifest group that the Work contains.
    pub group: usize,
    /// Digest of the Work's spec.
    pub digest: Digest,
    /// Whether to keep, create, replace or wait for the Work.
    pub act: Act,
}

impl Item {
    fn changes_content(&self) -> bool {
        match &self.act {
            Act::Create => true,
            Act::Replace(live) => !is_current(live, self.digest),
            Act::Keep | Act::Wait => false,
        }
    }
}

/// The writes that give a binding its Works.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// One item per group of manifests.
    pub items: Vec<Item>,
    /// Works that are no longer needed, and not being deleted yet.
    pub delete: Vec<Arc<WorkMeta>>,
    /// Works of earlier placements of this name whose content would change: a short hash of each one's name and
    /// content, separated by commas. Nothing is written until somebody accepts that.
    pub kept: Option<String>,
}

impl Plan {
    /// Whether the agent gets new content.
    fn changes_content(&self) -> bool {
        !self.delete.is_empty() || self.items.iter().any(Item::changes_content)
    }

    /// Whether all desired Works exist with their content.
    #[must_use]
    pub fn is_written(&self) -> bool {
        let is_due = |item: &Item| item.changes_content() || matches!(item.act, Act::Wait);
        !self.items.iter().any(is_due)
    }

    /// Whether there is nothing to write.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.delete.is_empty()
            && self
                .items
                .iter()
                .all(|item| matches!(item.act, Act::Keep | Act::Wait))
    }
}

/// Decides what to write. `existing` are the Works of the placement in the member's namespace; `find` looks up a Work
/// of any placement by name.
pub fn plan(
    desired: &DesiredWorks,
    existing: &[Arc<WorkMeta>],
    find: impl Fn(&str) -> Option<Arc<WorkMeta>>,
) -> Plan {
    let mut plan = Plan::default();
    let mut wanted = BTreeSet::new();
    for (at, group) in desired.groups.iter().enumerate() {
        let name = choose_work_name(desired, group, existing, &find);
        let digest = digest_of(group, desired);
        let act = match existing.iter().find(|work| work.name_any() == name) {
            None => Act::Create,
            Some(live) if live.metadata.deletion_timestamp.is_some() => Act::Wait,
            Some(live) if is_current(live, digest) && belongs_to_binding(live, desired) => {
                Act::Keep
            }
            Some(live) => Act::Replace(Arc::clone(live)),
        };
        wanted.insert(name.clone());
        plan.items.push(Item {
            name,
            group: at,
            digest,
            act,
        });
    }
    plan.delete = existing
        .iter()
        .filter(|work| {
            work.metadata.deletion_timestamp.is_none() && !wanted.contains(&work.name_any())
        })
        .cloned()
        .collect();
    let earlier = earlier_works(desired, existing);
    if !earlier.is_empty() && plan.changes_content() {
        plan.kept = Some(earlier.into_iter().collect::<Vec<_>>().join(","));
    }
    plan
}

fn belongs_to_binding(work: &WorkMeta, desired: &DesiredWorks) -> bool {
    work.mark(labels::PARENT_BINDING) == Some(&desired.binding)
        && !is_from_earlier_placement(work, desired)
}

/// Whether a Work was written for an earlier placement of this name.
fn is_from_earlier_placement(work: &WorkMeta, desired: &DesiredWorks) -> bool {
    match work.mark(keys::PLACEMENT_UID) {
        Some(uid) => uid != desired.placement_uid,
        // Both times come from the hub's clock.
        None => work.metadata.creation_timestamp < desired.created,
    }
}

/// Works of earlier placements of this name whose replacement nobody has accepted, as in [`Plan::kept`].
fn earlier_works(desired: &DesiredWorks, existing: &[Arc<WorkMeta>]) -> BTreeSet<String> {
    let accepted = desired.accepted.as_deref().unwrap_or_default();
    let stays = |work: &&Arc<WorkMeta>| work.metadata.deletion_timestamp.is_none();
    existing
        .iter()
        .filter(|work| stays(work) && is_from_earlier_placement(work, desired))
        .map(|work| work_content_hash(work))
        .filter(|content| !accepted.split(',').any(|accepted| accepted == content))
        .collect()
}

/// A short hash of a Work's name and content. It is equal on clusters with the same Works.
fn work_content_hash(work: &WorkMeta) -> String {
    let written = work
        .mark(keys::WRITTEN)
        .and_then(|text| text.split_once('/'));
    let content = match written.filter(|_| is_untouched(work)) {
        Some((_, digest)) => json!([work.name_any(), digest]),
        None => json!([work.name_any(), work.uid(), work.metadata.generation]),
    };
    short_hash(&content)
}

/// A Work keeps its name: under another name, all its objects would be recreated.
fn choose_work_name(
    desired: &DesiredWorks,
    group: &Group,
    existing: &[Arc<WorkMeta>],
    find: &impl Fn(&str) -> Option<Arc<WorkMeta>>,
) -> String {
    if let Some(envelope) = &group.envelope {
        let same = |work: &&Arc<WorkMeta>| envelope_of(work).as_ref() == Some(envelope);
        if let Some(live) = existing.iter().find(same) {
            return live.name_any();
        }
    }
    let placement = &desired.placement;
    let base = names::work_base(&placement.namespace, &placement.name);
    let part = names::part_work(&base, group.part);
    let name = match &group.envelope {
        None if group.is_pack() => packs::name(&base, group.part),
        None => part,
        Some(envelope) => names::envelope_work(&part, &envelope_hash(envelope)),
    };
    let other = names::hashed(&name, &unique(placement));
    let has = |name: &str| existing.iter().any(|work| work.name_any() == name);
    let is_taken = || find(&name).is_some_and(|work| parent_of(&work) != *placement);
    if !has(&name) && (desired.is_hashed || has(&other) || is_taken()) {
        other
    } else {
        name
    }
}

fn envelope_hash(envelope: &EnvelopeIdentifier) -> String {
    short_hash(&json!([
        envelope.type_,
        envelope.namespace.as_deref().unwrap_or_default(),
        envelope.name
    ]))
}

fn short_hash(value: &serde_json::Value) -> String {
    Digest::of_json(value).short(HASH_DIGITS)
}

/// The envelope that a Work contains, according to its labels.
#[must_use]
pub(crate) fn envelope_of(work: &WorkMeta) -> Option<EnvelopeIdentifier> {
    let kind: EnvelopeType =
        serde_json::from_value(json!(work.mark(labels::ENVELOPE_KIND)?)).ok()?;
    Some(EnvelopeIdentifier {
        name: work.mark(labels::ENVELOPE_NAME)?.to_owned(),
        namespace: work.mark(labels::ENVELOPE_NAMESPACE).map(str::to_owned),
        type_: Some(kind),
    })
}

fn digest_of(group: &Group, desired: &DesiredWorks) -> Digest {
    let manifests: Vec<&Digest> = group.manifests.iter().map(|m| &m.digest).collect();
    let mut inputs = json!({ "manifests": manifests, "strategy": desired.strategy });
    if let Some(report_back) = &desired.report_back {
        inputs["reportBack"] = json!(report_back);
    }
    Digest::of_json(&inputs)
}

/// The Work of an item in the form that is sent. This copies the manifests, so build only one at a time.
///
/// KubeFleet's agent applies all that a Work has, so the copies lose their tracking marks. The digest still covers
/// those, so that an upgrade rewrites no Work.
#[must_use]
pub fn build(desired: &DesiredWorks, item: &Item) -> Work {
    let mut work = build_work_with_packer(desired, item, packs::pack);
    // Nor does a move from KubeFleet's hub change the version that runs.
    let is_inherited = matches!(&item.act, Act::Replace(live)
        if live.mark(keys::WRITTEN).is_none() && live.mark(labels::PARENT_SNAPSHOT_NAME) == Some(&desired.snapshot));
    if let Some(workload) = work.spec.workload.as_mut().filter(|_| !is_inherited) {
        for RawObject(object) in workload.manifests.iter_mut().flatten() {
            remove_tracking_marks(object);
        }
    }
    work
}

/// As [`build`], for our agent, which drops tracking marks itself. `pack` returns what [`packs::pack`] does.
#[must_use]
pub fn build_work_with_packer(
    desired: &DesiredWorks,
    item: &Item,
    pack: impl FnOnce(&[Arc<Manifest>]) -> serde_json::Value,
) -> Work {
    let group = &desired.groups[item.group];
    let (live, generation) = match &item.act {
        Act::Replace(live) => {
            let now = live.metadata.generation.unwrap_or_default();
            // If the spec is unchanged since the hub wrote it and the content is the same, this write changes only
            // the metadata, so the generation stays. The same is most likely true for a Work that KubeFleet's hub has
            // written.
            let stays = live
                .mark(keys::WRITTEN)
                .is_none_or(|text| text.ends_with(&item.digest.to_string()) && is_untouched(live));
            (Some(live), if stays { now } else { now + 1 })
        }
        Act::Keep | Act::Create | Act::Wait => (None, 1),
    };
    let mut metadata = live.map_or_else(
        || ObjectMeta {
            name: Some(item.name.clone()),
            namespace: Some(desired.namespace.clone()),
            ..ObjectMeta::default()
        },
        |live| live.metadata.clone(),
    );
    metadata
        .labels
        .get_or_insert_default()
        .extend(labels_of(desired, group));
    metadata
        .annotations
        .get_or_insert_default()
        .extend(annotations_of(
            desired,
            group,
            written(generation, item.digest),
        ));
    if let Some(annotations) = &mut metadata.annotations {
        annotations.remove(keys::SECRET_VALUES);
    }
    let copy = |manifest: &Arc<Manifest>| RawObject(manifest.object.clone());
    let manifests = match group.is_pack() {
        true => vec![RawObject(pack(&group.manifests))],
        false => group.manifests.iter().map(copy).collect(),
    };
    Work {
        metadata,
        spec: WorkSpec {
            workload: Some(WorkloadTemplate {
                manifests: Some(manifests),
            }),
            apply_strategy: desired
                .strategy
                .as_ref()
                .map(|strategy| EffectiveApply::of(Some(strategy)).written()),
            report_back_strategy: desired.report_back.clone(),
        },
        status: None,
    }
}

fn labels_of(desired: &DesiredWorks, group: &Group) -> BTreeMap<String, String> {
    let mut pairs = vec![
        (labels::PARENT_BINDING, desired.binding.clone()),
        (labels::PARENT_PLACEMENT, desired.placement.name.clone()),
        (labels::PARENT_SNAPSHOT_INDEX, desired.index.to_string()),
    ];
    if !desired.placement.namespace.is_empty() {
        pairs.push((
            labels::PARENT_NAMESPACE,
            desired.placement.namespace.clone(),
        ));
    }
    if group.is_pack() {
        pairs.push((keys::PACKED, "true".to_owned()));
    }
    if let Some(envelope) = &group.envelope {
        let kind = json!(envelope.type_);
        pairs.push((
            labels::ENVELOPE_KIND,
            kind.as_str().unwrap_or_default().to_owned(),
        ));
        pairs.push((labels::ENVELOPE_NAME, envelope.name.clone()));
        if let Some(namespace) = &envelope.namespace {
            pairs.push((labels::ENVELOPE_NAMESPACE, namespace.clone()));
        }
    }
    pairs.into_iter().map(|(k, v)| (k.to_owned(), v)).collect()
}

/// The value of [`keys::OBJECTS`].
pub(super) fn work_objects_annotation(group: &Group) -> String {
    let ids = group.manifests.iter().map(|manifest| &manifest.id);
    let ids: Vec<_> = ids
        .map(|id| (&id.group, &id.kind, &id.namespace, &id.name))
        .collect();
    short_hash(&json!(ids))
}

fn annotations_of(
    desired: &DesiredWorks,
    group: &Group,
    written: String,
) -> BTreeMap<String, String> {
    // A Work that only compares creates nothing.
    let applies = !EffectiveApply::of(desired.strategy.as_ref()).reports_diff();
    let ids = || {
        group
            .manifests
            .iter()
            .filter(|_| applies)
            .map(|manifest| &manifest.id)
    };
    let namespaces = ids().filter(|id| id.kind == "Namespace" && id.group.is_empty());
    let namespaces: Vec<&str> = namespaces.map(|id| id.name.as_str()).collect();
    let within: BTreeSet<&str> = ids().filter_map(|id| id.namespace.as_deref()).collect();
    [
        (labels::PARENT_SNAPSHOT_NAME, desired.snapshot.clone()),
        (
            labels::PARENT_CLUSTER_OVERRIDES_HASH,
            desired.cluster_overrides_hash.clone(),
        ),
        (
            labels::PARENT_OVERRIDES_HASH,
            desired.overrides_hash.clone(),
        ),
        (keys::WRITTEN, written),
        (keys::OBJECTS, work_objects_annotation(group)),
        (keys::IN_NAMESPACES, Vec::from_iter(within).join(",")),
        (keys::NAMESPACES, namespaces.join(",")),
        (keys::PLACEMENT_UID, desired.placement_uid.clone()),
    ]
    .into_iter()
    .map(|(k, v)| (k.to_owned(), v))
    .collect()
}

#[cfg(test)]
mod tests;
