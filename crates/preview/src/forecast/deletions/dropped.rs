//! Finds the objects that a placement has on each cluster now, but not at the end of the rollout. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::ResourceExt;
use serde_json::json;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::Binding;
use windlass_api::values;
use windlass_api::work::RemovalMode;
use windlass_objects::app_overrides::without_overrides;
use windlass_objects::deletion::{Cause, is_job, is_kept};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::binding_status::kept::has_other_placement;
use windlass_plan::content::Content;
use windlass_plan::identifier::id_of;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::overrides::permission::{self, Effect};
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::bindings::apply_strategy;
use windlass_plan::removal::causes::{self, ObjectVersion};
use windlass_plan::removal::{self, Fate};
use windlass_plan::works::agent::DeliveryKind;
use windlass_status::defaults::EffectiveApply;

use super::super::simulate::places_resources;
use super::super::{HubState, Rendered, variants};
use super::data::ClusterDataState;
use super::{Manifests, VersionlessObjectId, versionless_id};

/// The inputs for finding dropped objects that [`HubState`] lacks.
#[derive(Default)]
pub(super) struct DropDetectionInputs {
    /// The snapshots that clusters have, by name. The latest one may be missing if it equals the selection. If there
    /// is no selection, as during a deletion, it is included even if no cluster has it.
    pub contents: BTreeMap<String, Content>,
    /// The objects that the selectors find, if protection adds others to the selection.
    pub found: Option<Manifests>,
}

/// The objects that one cluster loses.
pub(super) struct ClusterDrops {
    pub cluster: String,
    pub dropped: Vec<DroppedObject>,
    /// The cause, if the whole placement is removed from the cluster.
    pub removal: Option<Cause>,
    /// The objects that the placement still wants on the cluster.
    pub remaining: Manifests,
    pub data: ClusterDataState,
}

/// An object that a placement drops or replaces on a cluster.
pub(super) struct DroppedObject {
    /// The object as the cluster has it.
    pub manifest: Arc<Manifest>,
    pub cause: Cause,
    /// What the object's deletion waits for, if the hub has already tried it.
    pub waits: Option<String>,
}

/// The objects that each cluster loses, and the clusters whose version is unknown.
pub(super) fn find_dropped_objects(
    live: &HubState,
    earlier: &DropDetectionInputs,
) -> (Vec<ClusterDrops>, BTreeSet<String>) {
    let next = RolloutEndState::of(live);
    let members: BTreeMap<String, &MemberCluster> = live
        .picture
        .clusters
        .iter()
        .map(|member| (member.name_any(), &**member))
        .collect();
    let (mut losses, mut unknown) = (Vec::new(), BTreeSet::new());
    for binding in live.picture.bindings.iter().filter(|b| has_delivered(b)) {
        let cluster = &binding.spec.target_cluster;
        let Some(member) = members.get(cluster) else {
            continue;
        };
        let Some(change) = change_on_cluster(live, next.as_ref(), member, binding) else {
            continue;
        };
        let stored = |name: &String| {
            let latest = next.as_ref().map(|next| &next.content);
            let latest = latest.filter(|content| content.name == *name);
            earlier.contents.get(name).or(latest)
        };
        if stored(&binding.spec.resource_snapshot_name).is_none() {
            unknown.insert(cluster.clone());
        }
        let versions = snapshots_on_cluster(binding).filter_map(stored);
        let had: Vec<_> = versions
            .map(|content| (content, delivered_manifests(live, member, binding, content)))
            .collect();
        let delivery = DeliveryKind::of(member);
        let data = ClusterDataState::of(&live.picture.placement, binding, member);
        let mut loss = drops_on_cluster(binding, data, &had, change, earlier);
        // KubeFleet's agent never recreates a Job.
        let reruns = delivery != DeliveryKind::KubeFleetAgent;
        let is_rerun =
            |one: &DroppedObject| one.cause == Cause::Replaced && is_job(&one.manifest.id);
        loss.dropped.retain(|one| reruns || !is_rerun(one));
        losses.extend((!loss.dropped.is_empty()).then_some(loss));
    }
    add_keep_annotations(live, next.as_ref(), earlier, &mut losses);
    (losses, unknown)
}

/// The hub keeps an object as soon as it has the annotation on the hub, even if no rollout has delivered that version.
fn add_keep_annotations(
    live: &HubState,
    next: Option<&RolloutEndState>,
    earlier: &DropDetectionInputs,
    losses: &mut [ClusterDrops],
) {
    if losses.is_empty() {
        return;
    }
    let selected = if let Some(next) = next {
        Arc::clone(&next.content.manifests)
    } else {
        let latest = live.picture.groups.newest();
        let latest = latest.and_then(|latest| earlier.contents.get(&latest.name));
        latest.map_or_else(Manifests::default, |content| Arc::clone(&content.manifests))
    };
    let kept = selected.iter().filter(|m| is_kept(&m.object));
    let kept: BTreeMap<ManifestId, _> = kept.map(|m| (m.id.any_version(), m)).collect();
    for dropped in losses.iter_mut().flat_map(|loss| &mut loss.dropped) {
        if let Some(annotated) = kept.get(&dropped.manifest.id.any_version()) {
            dropped.manifest = Arc::clone(annotated);
        }
    }
}

/// Whether the binding's cluster has objects that the hub would delete with it.
pub(super) fn has_delivered(binding: &Binding) -> bool {
    places_resources(binding)
        && !has_other_placement(binding)
        && !EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff()
}

/// The snapshot that a binding asks for, and the earlier one that its cluster may still have.
pub(super) fn snapshots_on_cluster(binding: &Binding) -> impl Iterator<Item = &String> {
    let wanted = &binding.spec.resource_snapshot_name;
    let status = binding.status.as_ref();
    let reported = status.and_then(|status| status.observed_resource_snapshot_name.as_ref());
    let reported = reported.filter(|name| !name.is_empty() && *name != wanted);
    [wanted].into_iter().chain(reported)
}

/// Whether the placement only reports differences.
pub(super) fn reports_diff(live: &HubState) -> bool {
    EffectiveApply::of(Some(&apply_strategy(live.picture.strategy()))).reports_diff()
}

/// The desired state at the end of the rollout.
pub(super) struct RolloutEndState {
    pub content: Content,
    /// What each selected cluster gets.
    pub targets: BTreeMap<String, Rendered>,
}

impl RolloutEndState {
    /// Computes the end state. Returns `None` if the selection is unknown, or the placement is being deleted.
    pub(super) fn of(live: &HubState) -> Option<Self> {
        let is_deleted = live.picture.placement.metadata.deletion_timestamp.is_some();
        let selection = live.selection.as_ref().ok().filter(|_| !is_deleted)?;
        let goal = DesiredPlacement::of(&live.picture);
        let content = variants::snapshot_content(live, &goal.latest, selection).concealed();
        let records = crate::forecast::division::current_replica_counts(&live.picture.bindings);
        let targets = variants::render_per_cluster(live, &goal.schedule, &content, &records)
            .map(|(cluster, rendered)| (cluster.clone(), rendered))
            .collect();
        Some(Self { content, targets })
    }
}

/// What happens to a placement on a cluster.
#[derive(Clone, Copy)]
enum PlacementChangeOnCluster<'a> {
    /// The placement is removed from the cluster.
    Removal(Cause),
    /// The cluster is updated to these manifests, rendered from this content.
    Update(&'a Content, &'a Manifests),
}

/// The change on a binding's cluster, or `None` if its objects stay as they are.
fn change_on_cluster<'a>(
    live: &HubState,
    next: Option<&'a RolloutEndState>,
    member: &MemberCluster,
    binding: &Binding,
) -> Option<PlacementChangeOnCluster<'a>> {
    let placement = &*live.picture.placement;
    let fate = removal::fate(member, Some(placement), binding);
    let leaves = |mode| {
        PlacementChangeOnCluster::Removal(causes::planned_removal_cause(mode, placement, binding))
    };
    if member.metadata.deletion_timestamp.is_some() {
        let is_purged = fate == Fate::Removed(RemovalMode::Purge);
        return is_purged.then(|| leaves(RemovalMode::Purge));
    }
    if placement.metadata.deletion_timestamp.is_some() {
        let deletes = !removal::abandons(placement);
        return deletes.then(|| leaves(RemovalMode::Placement));
    }
    let target =
        next.and_then(|next| Some((next, next.targets.get(&binding.spec.target_cluster)?)));
    if let Some((next, target)) = target {
        let manifests = target.as_ref().ok().filter(|_| !reports_diff(live))?;
        return Some(PlacementChangeOnCluster::Update(&next.content, manifests));
    }
    let is_removed = match binding.metadata.deletion_timestamp {
        Some(_) => matches!(fate, Fate::Removed(_)),
        None => next.is_some(),
    };
    is_removed.then(|| leaves(RemovalMode::Placement))
}

/// The objects of a snapshot that a binding has delivered. The hub has no record of a cluster's earlier labels. So if
/// they have changed the effect of the overrides, every object counts: listing too many does less harm.
pub(super) fn delivered_manifests(
    live: &HubState,
    member: &MemberCluster,
    binding: &Binding,
    content: &Content,
) -> Manifests {
    let (spec, overrides) = (&binding.spec, &live.picture.overrides);
    let effect = overrides.effect(spec).unwrap_or(Effect::Nothing);
    let is_same = permission::granted(binding).is_none_or(|granted| granted == effect);
    let rendered = is_same.then(|| {
        LoadedAssignment::of(
            binding,
            content,
            &values::labels_and_values(member),
            &|key| overrides.version(key),
        )
        .manifests(live.filter.confinement())
    });
    let rendered = rendered.and_then(Result::ok);
    rendered.unwrap_or_else(|| without_overrides(&content.manifests))
}

fn drops_on_cluster(
    binding: &Binding,
    data: ClusterDataState,
    had: &[(&Content, Manifests)],
    change: PlacementChangeOnCluster<'_>,
    earlier: &DropDetectionInputs,
) -> ClusterDrops {
    let remaining = match change {
        PlacementChangeOnCluster::Removal(_) => Manifests::default(),
        PlacementChangeOnCluster::Update(_, manifests) => Arc::clone(manifests),
    };
    let judge = DropClassifier::of(change, earlier);
    let mut dropped: BTreeMap<ManifestId, DroppedObject> = BTreeMap::new();
    let mut add = |manifest: &Arc<Manifest>, cause, waits| {
        let entry = dropped.entry(manifest.id.any_version());
        entry.or_insert_with(|| DroppedObject {
            manifest: Arc::clone(manifest),
            cause,
            waits,
        });
    };
    for (content, manifests) in had {
        let stored = index_manifests(&content.manifests);
        for manifest in manifests.iter().filter(|m| m.problem.is_none()) {
            let cause = judge.drop_cause(&manifest.id).or_else(|| {
                let stored = stored.get(&versionless_id(&manifest.id))?;
                judge
                    .may_replace(stored, manifest)
                    .then_some(Cause::Replaced)
            });
            if let Some(cause) = cause {
                add(manifest, cause, None);
            }
        }
    }
    let status = binding.status.iter();
    for leftover in status.flat_map(|status| status.leftover_placements.iter().flatten()) {
        let manifest = placeholder_manifest(&id_of(&leftover.identifier));
        if let Some(cause) = judge.drop_cause(&manifest.id) {
            add(
                &manifest,
                cause,
                cause.is_pruning().then(|| leftover.message.clone()),
            );
        }
    }
    ClusterDrops {
        cluster: binding.spec.target_cluster.clone(),
        dropped: dropped.into_values().collect(),
        removal: judge.removal,
        remaining,
        data,
    }
}

/// Builds a placeholder manifest for a leftover object, because the status has only its identifier.
pub(super) fn placeholder_manifest(id: &ManifestId) -> Arc<Manifest> {
    let object = json!({"apiVersion": id.api_version(), "kind": id.kind,
        "metadata": {"name": id.name, "namespace": id.namespace}});
    Arc::new(Manifest::of_snapshot(object))
}

type ManifestsById<'a> = BTreeMap<VersionlessObjectId<'a>, &'a Manifest>;

fn index_manifests(manifests: &[Arc<Manifest>]) -> ManifestsById<'_> {
    let all = manifests.iter();
    all.map(|manifest| (versionless_id(&manifest.id), &**manifest))
        .collect()
}

/// Determines why the placement drops or replaces each object on one cluster.
#[derive(Default)]
struct DropClassifier<'a> {
    /// The cause for all objects, if the placement is removed from the cluster.
    removal: Option<Cause>,
    /// Index of [`DropDetectionInputs::found`].
    found: Option<ManifestsById<'a>>,
    /// The next version before overrides.
    selected: ManifestsById<'a>,
    /// The next version after overrides.
    target: ManifestsById<'a>,
}

impl<'a> DropClassifier<'a> {
    fn of(change: PlacementChangeOnCluster<'a>, earlier: &'a DropDetectionInputs) -> Self {
        match change {
            PlacementChangeOnCluster::Removal(cause) => Self {
                removal: Some(cause),
                ..Self::default()
            },
            PlacementChangeOnCluster::Update(content, target) => Self {
                removal: None,
                found: earlier.found.as_deref().map(index_manifests),
                selected: index_manifests(&content.manifests),
                target: index_manifests(target),
            },
        }
    }

    /// Why the placement drops an object, if it does.
    fn drop_cause(&self, id: &ManifestId) -> Option<Cause> {
        let id = versionless_id(id);
        let found = self.found.as_ref().unwrap_or(&self.selected);
        let selected = found.get(&id).copied();
        let is_dropped = selected.is_none() || !self.target.contains_key(&id);
        self.removal
            .or_else(|| is_dropped.then_some(causes::pruning_cause(selected)))
    }

    /// Whether the next version may replace an object. `stored` is its earlier version before overrides, and `had` is
    /// that version after them.
    fn may_replace(&self, stored: &Manifest, had: &Manifest) -> bool {
        let id = versionless_id(&stored.id);
        let (Some(selected), Some(target)) = (self.selected.get(&id), self.target.get(&id)) else {
            return false;
        };
        let old = ObjectVersion {
            selected: stored,
            rendered: had,
        };
        let new = ObjectVersion {
            selected,
            rendered: target,
        };
        causes::may_replace(old, new)
    }
}
