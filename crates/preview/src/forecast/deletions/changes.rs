//! The objects that differ between what each cluster has got, and what it would get.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::gitops::has_tracking_marks;
use windlass_api::text;
use windlass_hub::members::sidecars::cut_off_sidecar_ports;
use windlass_objects::availability::has_on_delete_strategy;
use windlass_objects::config::ConfigIndex;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::services::{PodEvidence, RouteState, Topology, TopologyChange};
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::checksums::ChecksumForecast;
use windlass_plan::record::CONFIG_CHECKSUMS;
use windlass_plan::removal::selected;
use windlass_status::defaults::EffectiveApply;

use super::super::HubState;
use super::dropped::{
    DropDetectionInputs, RolloutEndState, delivered_manifests, has_delivered, reports_diff,
    snapshots_on_cluster,
};

/// How many workloads and clusters a warning names.
const NAMED: usize = 10;

/// Clusters on which the same objects change in the same way.
pub struct ObjectChangeGroup {
    pub clusters: Vec<String>,
    /// The clusters have nothing of the placement yet.
    pub is_new: bool,
    pub objects: Vec<PreviewedObjectChange>,
}

/// An object that is added, changed or no longer placed.
pub struct PreviewedObjectChange {
    pub id: ManifestId,
    pub before: Option<Arc<Manifest>>,
    pub after: Option<Arc<Manifest>>,
}

/// Calls `visit` with each selected cluster, what it has got, and what it would get.
fn visit_clusters(
    live: &HubState,
    earlier: &DropDetectionInputs,
    mut visit: impl FnMut(&str, &[Arc<Manifest>], &[Arc<Manifest>]),
) {
    let Some(next) = RolloutEndState::of(live).filter(|_| !reports_diff(live)) else {
        return;
    };
    let members: BTreeMap<_, _> = live
        .picture
        .clusters
        .iter()
        .map(|it| (it.name_any(), it))
        .collect();
    let bindings = live.picture.bindings.iter().filter(|it| has_delivered(it));
    let bindings: BTreeMap<_, _> = bindings.map(|it| (&it.spec.target_cluster, it)).collect();
    for (cluster, target) in &next.targets {
        let binding = bindings.get(cluster);
        let before = match binding.and_then(|it| Some((it, snapshots_on_cluster(it).last()?))) {
            None => Some(Arc::default()),
            Some((binding, name)) => {
                let content = earlier
                    .contents
                    .get(name)
                    .or(Some(&next.content).filter(|it| it.name == *name));
                content
                    .zip(members.get(cluster))
                    .map(|(content, member)| delivered_manifests(live, member, binding, content))
            }
        };
        if let (Some(before), Ok(after)) = (before, target) {
            visit(cluster, &before, after);
        }
    }
}

/// Names the workloads that restart for their first checksum, and the Services that would be cut off.
pub(super) fn change_warnings(live: &HubState, earlier: &DropDetectionInputs) -> Vec<String> {
    let unmarked = selected(&live.picture.bindings).filter(|it| !CONFIG_CHECKSUMS.is_set(it));
    let unmarked: BTreeMap<_, _> = unmarked.map(|it| (&*it.spec.target_cluster, it)).collect();
    let goal = DesiredPlacement::of(&live.picture);
    let forecast = ChecksumForecast::new(&live.picture, &goal.latest);
    let (mut workloads, mut clusters, mut cut_off) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
    visit_clusters(live, earlier, |cluster, before, after| {
        if let Some(binding) = unmarked
            .get(cluster)
            .filter(|it| forecast.has_checksums(Some(it)))
        {
            let is_takeover =
                EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff();
            let restarted = restarted_by_checksums(if is_takeover { after } else { before }, after);
            clusters.extend((!restarted.is_empty()).then(|| cluster.to_owned()));
            workloads.extend(restarted);
        }
        let app = &Topology::of(after);
        cut_off.extend(cut_off_warnings(&Topology::of(before), app));
        let mut clusters = live.picture.clusters.iter();
        let member = clusters.find(|it| it.metadata.name.as_deref() == Some(cluster));
        let ports = member
            .into_iter()
            .flat_map(|it| cut_off_sidecar_ports(it, app));
        cut_off.extend(ports.map(|it| format!("on some clusters, {}: {}", it.service, it.why)));
    });
    let restart = (!workloads.is_empty()).then(|| {
        format!(
            "the running Pods of {} restart once on {}, because their template gets a checksum of the ConfigMaps \
             and Secrets that they use",
            text::some_of(&workloads, NAMED),
            text::some_of(&clusters, NAMED)
        )
    });
    restart.into_iter().chain(cut_off).collect()
}

/// The running workloads that get a checksum in a version.
fn restarted_by_checksums(running: &[Arc<Manifest>], next: &[Arc<Manifest>]) -> Vec<ManifestId> {
    let index = ConfigIndex::of(next.iter());
    let restarts = |workload: &&Arc<Manifest>| {
        index.checksum(workload).is_some()
            && !has_on_delete_strategy(&workload.object)
            && running.iter().any(|it| it.id == workload.id)
    };
    next.iter()
        .filter(restarts)
        .map(|it| it.id.clone())
        .collect()
}

/// Names the ports of Services that would no longer lead to the app's Pods.
fn cut_off_warnings(before: &Topology<'_>, after: &Topology<'_>) -> Vec<String> {
    if before.digest() == after.digest() {
        return Vec::new();
    }
    let (mut warnings, nothing) = (Vec::new(), Topology::default());
    for route in (TopologyChange { before, after }).broken_routes() {
        if let RouteState::CutOff(why) = route.judge(after, PodEvidence::Templates(&nothing)) {
            warnings.push(format!("unless other Pods serve {}, {why}", route.service));
        }
    }
    warnings
}

pub(super) fn group_clusters_by_changes(
    live: &HubState,
    earlier: &DropDetectionInputs,
) -> Vec<ObjectChangeGroup> {
    let mut groups: BTreeMap<_, ObjectChangeGroup> = BTreeMap::new();
    visit_clusters(live, earlier, |cluster, before, after| {
        let objects = diff_manifests(before, after);
        let sides = |it: &PreviewedObjectChange| {
            [&it.before, &it.after].map(|it| it.as_ref().map(|it| it.digest))
        };
        let group = groups.entry((before.is_empty(), Vec::from_iter(objects.iter().map(sides))));
        let group = group.or_insert_with(|| ObjectChangeGroup {
            clusters: Vec::new(),
            is_new: before.is_empty(),
            objects,
        });
        group.clusters.push(cluster.to_owned());
    });
    let mut groups = Vec::from_iter(groups.into_values().filter(|it| !it.objects.is_empty()));
    for group in &mut groups {
        group.clusters.sort_by_cached_key(|it| text::natural(it));
    }
    groups.sort_by_cached_key(|it| (it.is_new, it.clusters.first().map(|it| text::natural(it))));
    groups
}

fn diff_manifests(before: &[Arc<Manifest>], after: &[Arc<Manifest>]) -> Vec<PreviewedObjectChange> {
    let mut all: BTreeMap<ManifestId, PreviewedObjectChange> = BTreeMap::new();
    let sides = before
        .iter()
        .map(|it| (it, false))
        .chain(after.iter().map(|it| (it, true)));
    for (manifest, is_after) in sides {
        let changed =
            all.entry(manifest.id.any_version())
                .or_insert_with(|| PreviewedObjectChange {
                    id: manifest.id.clone(),
                    before: None,
                    after: None,
                });
        let side = if is_after {
            &mut changed.after
        } else {
            &mut changed.before
        };
        side.get_or_insert_with(|| Arc::clone(manifest));
    }
    let digest = |it: &Option<Arc<Manifest>>| it.as_ref().map(|it| it.digest);
    let differs = |it: &PreviewedObjectChange| digest(&it.before) != digest(&it.after);
    let as_sent = |it: Arc<Manifest>| match has_tracking_marks(&it.object) {
        true => Arc::new(it.without_tracking_marks().into_owned()),
        false => it,
    };
    let changed = all.into_values().filter(differs);
    let sent = changed.map(|it| PreviewedObjectChange {
        id: it.id,
        before: it.before.map(as_sent),
        after: it.after.map(as_sent),
    });
    sent.filter(differs).collect()
}
