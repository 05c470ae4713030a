//! Keeps objects in their Works. An agent deletes an object as soon as its Work no longer contains it, and knows
//! nothing of other Works. So the hub drops a manifest from a Work only if the object may be deleted.
//!
//! | the object | its Work |
//! |---|---|
//! | moves to another part or envelope of the placement | keeps it, in its new form |
//! | is dropped, but may not be deleted | keeps it, in its last form |
//! | is the last one of a Work | is emptied first, and deleted after the agent has seen that: a deletion can't be undone |
//! | is a Namespace that the Work of another placement contains | does not get it, because the agent would refuse it |

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::conditions::{ManifestReason, Stage};
use windlass_api::pull::{ManifestCondition, Work};
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, labels, names};
use windlass_objects::data::{AffectedVolumes, VolumeHolder, VolumeInventory};
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{
    self, Cause, Contents, Rollout, holds_data, is_container, is_crd, is_workload,
    may_hold_data_without_claims,
};
use windlass_objects::generated::GeneratedFields;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::parent::unique;
use windlass_objects::succession::WorkloadSuccession;
use windlass_objects::volumes::{CLAIM, claim_prefixes, is_volume};
use windlass_status::conditions::find;
use windlass_status::health::is_custom;

use super::meta::{WorkMeta, parent_of, to_manifest_id};
use super::plan::{Act, DesiredWorks, Group, Plan, envelope_of, work_objects_annotation};

/// More parts than a snapshot can have.
const MAX_PARTS: usize = 10_000;

/// A Work with its manifests.
#[derive(Clone, Debug)]
pub struct Carried {
    /// The Work's metadata and status.
    pub work: Arc<WorkMeta>,
    /// Its manifests, in order.
    pub manifests: Vec<Arc<Manifest>>,
}

impl Carried {
    /// Converts a Work as stored by the API server.
    #[must_use]
    pub fn of(mut work: Work) -> Self {
        let objects = work
            .spec
            .workload
            .take()
            .and_then(|workload| workload.manifests);
        let objects = objects.into_iter().flatten();
        Self {
            manifests: objects
                .map(|raw| Arc::new(Manifest::of_snapshot(raw.0)))
                .collect(),
            work: Arc::new(work.into()),
        }
    }
}

/// The Works that a plan may take objects out of. Their manifests must be read first. A change of the same objects
/// needs no read.
#[must_use]
pub fn losing(desired: &DesiredWorks, plan: &Plan) -> Vec<Arc<WorkMeta>> {
    let changed = plan.items.iter().filter_map(|item| match &item.act {
        Act::Replace(live) => Some((
            live,
            work_objects_annotation(desired.groups.get(item.group)?),
        )),
        Act::Keep | Act::Create | Act::Wait => None,
    });
    let changed = changed.filter(|(live, objects)| live.mark(keys::OBJECTS) != Some(objects));
    changed
        .map(|(live, _)| live)
        // KubeFleet's agent can't have applied what is in a pack.
        .chain(plan.delete.iter().filter(|work| !work.is_pack()))
        .cloned()
        .collect()
}

/// The manifests of these Works that are no longer desired in any Work.
#[must_use]
pub fn dropped(desired: &DesiredWorks, carried: &[Carried]) -> Vec<Arc<Manifest>> {
    let manifests = desired.groups.iter().flat_map(|group| &group.manifests);
    let mut seen: HashSet<ManifestId> = manifests
        .map(|manifest| manifest.id.any_version())
        .collect();
    let all = carried.iter().flat_map(|work| &work.manifests);
    all.filter(|manifest| manifest.problem.is_none() && seen.insert(manifest.id.any_version()))
        .cloned()
        .collect()
}

/// The desired Works, in which each carried object stays where it is: the desired ones, and those in `staying`.
#[must_use]
pub fn with(
    desired: &DesiredWorks,
    plan: &Plan,
    carried: &[Carried],
    staying: &[Arc<Manifest>],
) -> DesiredWorks {
    let mut next = desired.clone();
    let mut staying: HashMap<ManifestId, &Arc<Manifest>> =
        staying.iter().map(|m| (m.id.any_version(), m)).collect();
    let mut homes: HashMap<ManifestId, Vec<usize>> = HashMap::new();
    for (at, group) in desired.groups.iter().enumerate() {
        for manifest in &group.manifests {
            homes.entry(manifest.id.any_version()).or_default().push(at);
        }
    }
    for Carried { work, manifests } in carried {
        let item = plan.items.iter().find(|item| item.name == work.name_any());
        let own = item.map(|item| item.group);
        let mut kept = Vec::new();
        for id in manifests.iter().map(|manifest| manifest.id.any_version()) {
            match homes.get(&id).map(Vec::as_slice) {
                Some([home]) if Some(*home) != own => {
                    kept.extend(take_manifest(&mut next.groups[*home], &id));
                }
                Some(_) => {}
                None => kept.extend(staying.remove(&id).cloned()),
            }
        }
        if kept.is_empty() && (own.is_some() || manifests.is_empty() && is_reported(work)) {
            continue;
        }
        let at = own.unwrap_or_else(|| {
            next.groups.push(empty_group_for(desired, work));
            next.groups.len() - 1
        });
        let group = &mut next.groups[at].manifests;
        group.extend(kept);
        // Keep the current order, so that a Work with unchanged objects needs no write.
        let places: HashMap<ManifestId, usize> = manifests
            .iter()
            .map(|m| m.id.any_version())
            .zip(0..)
            .collect();
        group.sort_by_cached_key(|manifest| {
            places
                .get(&manifest.id.any_version())
                .copied()
                .unwrap_or(usize::MAX)
        });
    }
    // No Work is created for objects that all stay where they are.
    for item in plan.items.iter().rev() {
        let is_emptied = next.groups[item.group].manifests.is_empty()
            && !desired.groups[item.group].manifests.is_empty();
        if is_emptied && matches!(item.act, Act::Create) {
            next.groups.remove(item.group);
        }
    }
    next
}

fn take_manifest(group: &mut Group, id: &ManifestId) -> Option<Arc<Manifest>> {
    let at = group
        .manifests
        .iter()
        .position(|manifest| manifest.id.any_version() == *id)?;
    Some(group.manifests.remove(at))
}

/// An empty group that gets the name of a Work.
fn empty_group_for(desired: &DesiredWorks, work: &WorkMeta) -> Group {
    let (placement, name, envelope) = (&desired.placement, work.name_any(), envelope_of(work));
    let base = names::work_base(&placement.namespace, &placement.name);
    let is_its = |part: &usize| {
        let usual = names::part_work(&base, *part);
        envelope.is_some() || usual == name || names::hashed(&usual, &unique(placement)) == name
    };
    Group {
        part: (0..MAX_PARTS).find(is_its).unwrap_or_default(),
        envelope,
        manifests: Vec::new(),
    }
}

/// Whether the agent has looked at the current generation of a Work.
#[must_use]
pub fn is_reported(work: &WorkMeta) -> bool {
    let mut conditions = work.status.iter().flat_map(|status| &status.conditions);
    conditions.any(|condition| condition.observed_generation == work.metadata.generation)
}

/// How far the agent has got with the desired objects. `works` are those with the desired content; none if one is
/// missing. The dropped objects don't count, because a new version may drop exactly the object that fails.
#[must_use]
pub fn rollout(works: Option<&[Arc<WorkMeta>]>, dropped: &[Arc<Manifest>]) -> Rollout {
    let of_work = |work: &Arc<WorkMeta>| {
        let conditions = work
            .status
            .as_ref()
            .map_or(&[][..], |status| &status.conditions);
        let reported = |stage: Stage| {
            find(conditions, stage.as_str())
                .filter(|found| found.observed_generation == work.metadata.generation)
        };
        let (Some(applied), available) = (reported(Stage::Applied), reported(Stage::Available))
        else {
            return Rollout::Applying;
        };
        let is_dropped = |id: &ManifestId| {
            dropped
                .iter()
                .any(|manifest| manifest.id.any_version() == *id)
        };
        let (refused, unavailable) = (
            failing_objects(work, Stage::Applied),
            failing_objects(work, Stage::Available),
        );
        let is_applied =
            applied.status == "True" || !refused.is_empty() && refused.iter().all(is_dropped);
        let is_known = available.is_some_and(|available| available.status == "True")
            || !(refused.is_empty() && unavailable.is_empty());
        match (
            is_applied,
            is_known
                && unavailable
                    .iter()
                    .all(|id| is_dropped(id) || !is_workload(id)),
        ) {
            (false, _) => Rollout::Applying,
            (true, false) => Rollout::Applied,
            (true, true) => Rollout::Available,
        }
    };
    works.map_or(Rollout::Applying, |works| {
        works.iter().map(of_work).min().unwrap_or_default()
    })
}

fn reported_manifests(work: &WorkMeta) -> impl Iterator<Item = &ManifestCondition> {
    work.status
        .iter()
        .flat_map(|status| status.manifest_conditions.iter().flatten())
}

/// The objects of a Work whose condition of a type is not True, in any version.
fn failing_objects(work: &WorkMeta, stage: Stage) -> Vec<ManifestId> {
    let fails = |report: &&ManifestCondition| {
        find(&report.conditions, stage.as_str()).is_some_and(|found| found.status != "True")
    };
    let failed = reported_manifests(work).filter(fails);
    failed
        .map(|report| to_manifest_id(&report.identifier))
        .collect()
}

/// The contents of a Namespace or CRD, as far as manifests show them: the objects that stay, and the claims of the
/// dropped StatefulSets.
#[must_use]
pub fn expected_contents<'a, 'b>(
    container: &Manifest,
    mut staying: impl Iterator<Item = &'a Manifest>,
    mut dropped: impl Iterator<Item = &'b Manifest>,
    hub: &HubFacts,
) -> Contents {
    let is_inside = |manifest: &Manifest| contains(container, &manifest.id);
    let leaves_claims = |it: &Manifest| claim_prefixes(&it.id, &it.object).next().is_some();
    match staying.any(is_inside)
        || !hub.deletes_data && dropped.any(|it| is_inside(it) && leaves_claims(it))
    {
        true => Contents::Staying,
        false => Contents::Nothing,
    }
}

/// Whether an object is in this Namespace, or is an instance of this CustomResourceDefinition.
#[must_use]
pub fn contains(container: &Manifest, id: &ManifestId) -> bool {
    deletion::contains(&container.id, &container.object, id)
}

/// What an agent would delete with an object, as far as manifests show it. A declared claim counts as bound. `others`
/// are the objects that go at the same time.
#[must_use]
pub fn volumes_deleted_with(manifest: &Manifest, others: &[Arc<Manifest>]) -> AffectedVolumes {
    let has_claims = |it: &Manifest| {
        is_volume(&it.id) || it.id.kind == "StatefulSet" && holds_data(&it.id, &it.object)
    };
    let is_inside = |it: &&Arc<Manifest>| is_container(&manifest.id) && contains(manifest, &it.id);
    match has_claims(manifest) || others.iter().filter(is_inside).any(|it| has_claims(it)) {
        true => AffectedVolumes::Bound,
        false => AffectedVolumes::None,
    }
}

/// Whether an object stays because it may take claims with it that no manifest shows. A CRD may have the databases of
/// others. A custom resource may be one, but most are not, so it stays only if its whole app is deleted.
#[must_use]
pub fn may_own_unseen_claims(id: &ManifestId, hub: &HubFacts) -> bool {
    let is_resource = hub.cause == Cause::PlacementDeleted && is_custom(&id.group);
    !hub.deletes_data && (is_crd(id) || is_resource)
}

/// Whether an object has generated values, and one of the `others` declares a claim in its namespace.
#[must_use]
pub fn is_generated_beside_data(manifest: &Manifest, others: &[Arc<Manifest>]) -> bool {
    let has_claims = |it: &Arc<Manifest>| {
        it.id.namespace == manifest.id.namespace && !declared_data(it).is_empty()
    };
    GeneratedFields::of(&manifest.object).is_some() && others.iter().any(has_claims)
}

/// The objects with data that a manifest declares. The claims of a StatefulSet have a name such as `data-db-*`.
#[must_use]
pub fn declared_data(manifest: &Manifest) -> Vec<ManifestId> {
    let id = &manifest.id;
    let claims = claim_prefixes(id, &manifest.object).map(|prefix| ManifestId {
        group: String::new(),
        kind: CLAIM.to_owned(),
        name: prefix + "*",
        ..id.clone()
    });
    let own = (is_volume(id) || may_hold_data_without_claims(id)).then(|| id.clone());
    claims.chain(own).collect()
}

/// What the objects in the Works declare about claims and volumes.
#[must_use]
pub fn holdings(works: &DesiredWorks) -> VolumeInventory {
    let mut all = VolumeInventory::default();
    for manifest in works.groups.iter().flat_map(|group| &group.manifests) {
        let volumes = volumes_deleted_with(manifest, &[]);
        if volumes != AffectedVolumes::None {
            let id = manifest.id.clone();
            all.holders.push(VolumeHolder { id, volumes });
        }
        all.claims
            .extend(declared_data(manifest).into_iter().filter(is_volume));
    }
    all.holders.sort_by(|a, b| a.id.cmp(&b.id));
    all.claims.sort_by(ManifestId::cmp);
    all
}

/// Whether a dropped workload may hold what a desired one needs. An agent does not report why a workload fails.
#[must_use]
pub fn may_block_desired_workload(old: &Manifest, desired: &[Arc<Manifest>]) -> bool {
    let version: Vec<_> = desired.iter().map(|it| (&it.id, &it.object)).collect();
    let workloads = version.iter().filter(|(id, _)| is_workload(id));
    let mut pairs =
        workloads.filter_map(|new| WorkloadSuccession::of((&old.id, &old.object), *new, &version));
    pairs.any(|pair| pair.may_conflict() || pair.has_shared_quota())
}

/// Adds the annotation that keeps a manifest, because the reason why it stays may be gone by the next reconcile.
#[must_use]
pub fn marked(manifest: &Manifest) -> Arc<Manifest> {
    let mut object = manifest.object.clone();
    if let Some(metadata) = object["metadata"].as_object_mut() {
        let annotations = metadata.entry("annotations").or_insert(json!(null));
        let mut all = annotations.as_object().cloned().unwrap_or_default();
        all.insert(keys::KEEP.to_owned(), json!("true"));
        *annotations = all.into();
    }
    Arc::new(Manifest::of_snapshot(object))
}

/// The Work of another placement that has objects in a namespace.
#[must_use]
pub fn inhabitant<'a>(
    works: &'a [Arc<WorkMeta>],
    placement: &ObjectKey,
    namespace: &str,
) -> Option<&'a Arc<WorkMeta>> {
    works.iter().find(|work| {
        // The Works of KubeFleet's hub don't record their namespaces.
        let within = work
            .mark(keys::IN_NAMESPACES)
            .or(work.mark(labels::PARENT_NAMESPACE));
        within
            .unwrap_or_default()
            .split(',')
            .any(|name| name == namespace)
            && parent_of(work) != *placement
    })
}

/// Removes the Namespaces that the Work of another placement contains, and returns them. `own` are the placement's
/// Works, and `all` lists those of the cluster. `selects` says whether a placement selects a Namespace, for Works of
/// KubeFleet's hub, which don't record theirs.
pub fn leave_shared(
    desired: &mut DesiredWorks,
    own: &[Arc<WorkMeta>],
    all: impl Fn() -> Vec<Arc<WorkMeta>>,
    selects: impl Fn(&ObjectKey, &str) -> bool,
) -> Vec<ManifestId> {
    let (mut shared, others) = (Vec::new(), std::cell::LazyCell::new(all));
    let placement = &desired.placement;
    let is_others = |work: &Arc<WorkMeta>, name: &str| {
        let parent = || parent_of(work);
        has_namespace(work, name, || selects(&parent(), name)) && parent() != *placement
    };
    for group in &mut desired.groups {
        group.manifests.retain(|manifest| {
            let id = &manifest.id;
            let is_shared = id.kind == "Namespace"
                && id.group.is_empty()
                && !own
                    .iter()
                    .any(|work| has_namespace(work, &id.name, || true))
                && others.iter().any(|work| is_others(work, &id.name));
            shared.extend(is_shared.then(|| id.any_version()));
            !is_shared
        });
    }
    shared
}

/// Whether a Work contains a Namespace, and its agent has not refused to take that over.
fn has_namespace(work: &WorkMeta, name: &str, if_unrecorded: impl FnOnce() -> bool) -> bool {
    let is_refused = |report: &ManifestCondition| {
        let applied = find(&report.conditions, Stage::Applied.as_str());
        report.identifier.kind.as_deref() == Some("Namespace")
            && report.identifier.name.as_deref() == Some(name)
            && applied
                .is_some_and(|applied| applied.reason == ManifestReason::FailedToTakeOver.as_str())
    };
    let listed = work.mark(keys::NAMESPACES);
    listed.map_or_else(if_unrecorded, |listed| {
        listed.split(',').any(|listed| listed == name)
    }) && work.metadata.deletion_timestamp.is_none()
        && !reported_manifests(work).any(is_refused)
}
