//! Renders the manifests for each cluster by applying its overrides, as delivery does.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::binding::BindingSpec;
use windlass_api::scoped::Binding;
use windlass_api::values;
use windlass_migrate::snapshot::ResourceHashes;
use windlass_objects::manifest::Manifest;
use windlass_plan::content::Content;
use windlass_plan::identifier::identifier;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::record::REPLICAS;
use windlass_plan::render;
use windlass_plan::render::{Origin, Refusal};
use windlass_plan::selection::outcome::Selection;
use windlass_plan::snapshots::LatestSnapshot;
use windlass_scheduler::Schedule;
use windlass_status::digest::Digest;

use super::division::ReplicaCountsByCluster;
use super::{Fault, HubState, Resource, Variant};

/// The digests of a cluster's manifests, or its error. Clusters with equal forms share a variant.
type VariantFingerprint = Result<Vec<Digest>, Refusal>;

/// The manifests for one cluster, or why it can't be updated.
pub(crate) type Rendered = Result<Arc<[Arc<Manifest>]>, Refusal>;

/// The labels and values of each cluster.
pub(super) type RenderInputsByCluster<'a> = BTreeMap<String, Cow<'a, BTreeMap<String, String>>>;

pub(super) fn render_inputs(live: &HubState) -> RenderInputsByCluster<'_> {
    let clusters = live.picture.clusters.iter();
    clusters
        .map(|cluster| (cluster.name_any(), values::labels_and_values(cluster)))
        .collect()
}

/// Renders the manifests for each selected cluster.
pub(super) fn render_per_cluster<'a>(
    live: &'a HubState,
    schedule: &'a Schedule,
    content: &'a Content,
    records: &'a ReplicaCountsByCluster,
) -> impl Iterator<Item = (&'a String, Rendered)> {
    let inputs = render_inputs(live);
    let clusters = schedule
        .selected
        .iter()
        .map(|decision| &decision.cluster_name);
    clusters.map(move |cluster| {
        (
            cluster,
            render_for_cluster(live, content, records, &inputs, cluster),
        )
    })
}

/// Renders the manifests for one cluster, with the current overrides.
pub(super) fn render_for_cluster(
    live: &HubState,
    content: &Content,
    records: &ReplicaCountsByCluster,
    inputs: &RenderInputsByCluster<'_>,
    cluster: &str,
) -> Rendered {
    let none = BTreeMap::new();
    let labels = inputs.get(cluster).map_or(&none, |it| it);
    let mut binding = binding_with_overrides(live, cluster);
    REPLICAS.set(&mut binding, records.get(cluster));
    let find = |key| live.picture.overrides.version(key);
    LoadedAssignment::of(&binding, content, labels, &find).manifests(live.filter.confinement())
}

fn binding_with_overrides(live: &HubState, cluster: &str) -> Binding {
    let mut spec = BindingSpec {
        target_cluster: cluster.to_owned(),
        ..BindingSpec::default()
    };
    live.picture.overrides.lists(&spec).set(&mut spec);
    Binding::new("", spec)
}

/// The names of the overrides that apply to each selected cluster.
#[must_use]
pub fn override_names(live: &HubState) -> BTreeMap<String, Vec<String>> {
    let Ok(selection) = &live.selection else {
        return BTreeMap::new();
    };
    let (goal, inputs) = (DesiredPlacement::of(&live.picture), render_inputs(live));
    let content = snapshot_content(live, &goal.latest, selection);
    let find = |key| live.picture.overrides.version(key);
    let names_for = |cluster: &String| {
        let (binding, labels) = (binding_with_overrides(live, cluster), inputs.get(cluster)?);
        let names = LoadedAssignment::of(&binding, &content, labels, &find).override_names();
        Some((cluster.clone(), names))
    };
    let clusters = goal.schedule.selected.iter().map(|it| &it.cluster_name);
    clusters.filter_map(names_for).collect()
}

/// Groups the selected clusters by their rendered manifests. Groups are ordered by their first cluster.
pub(super) fn group_into_variants(
    live: &HubState,
    schedule: &Schedule,
    content: &Content,
    records: &ReplicaCountsByCluster,
) -> Vec<Variant> {
    let mut variants: Vec<Variant> = Vec::new();
    let mut known: BTreeMap<VariantFingerprint, usize> = BTreeMap::new();
    let (none, inputs) = (ReplicaCountsByCluster::new(), render_inputs(live));
    let before_overrides = |cluster: &str| {
        let chosen = inputs
            .get(cluster)
            .and_then(|it| render::variant_manifests(content, cluster, it).ok());
        chosen.unwrap_or_else(|| Arc::clone(&content.manifests))
    };
    let mut undivided =
        render_per_cluster(live, schedule, content, &none).take_while(|_| !records.is_empty());
    for (cluster, rendered) in render_per_cluster(live, schedule, content, records) {
        let overridden = undivided.next().and_then(|(_, manifests)| manifests.ok());
        let form = match &rendered {
            Ok(manifests) => Ok(manifests.iter().map(|manifest| manifest.digest).collect()),
            Err(refusal) => Err(refusal.clone()),
        };
        let at = *known.entry(form).or_insert(variants.len());
        match variants.get_mut(at) {
            Some(variant) => variant.clusters.push(cluster.clone()),
            None => variants.push(build_variant(
                cluster,
                &before_overrides(cluster),
                rendered,
                overridden.as_deref(),
            )),
        }
    }
    variants
}

/// The content as the hub reads it from the snapshot, with envelopes opened.
pub(super) fn snapshot_content(
    live: &HubState,
    latest: &LatestSnapshot,
    selection: &Selection,
) -> Content {
    let objects = selection.manifests.iter();
    let objects: Vec<_> = objects.map(|manifest| manifest.object.clone()).collect();
    let hashes = ResourceHashes::of(&objects);
    let origin = |manifest: &Arc<Manifest>| Origin {
        part: 0,
        source: manifest.source.clone(),
    };
    let origins: Vec<Origin> = selection.manifests.iter().map(origin).collect();
    let stored = live.picture.groups.by_name(&latest.name);
    let opened = match stored {
        Some((_, group)) => render::open_stored(group, objects, &origins, &live.filter),
        None => render::open(objects, &origins, &live.filter),
    };
    Content {
        placement: live.picture.key(),
        name: latest.name.clone(),
        index: latest.index,
        hash: latest.hash.clone(),
        hashes,
        manifests: opened.manifests,
        selected: opened.selected,
        problems: opened.problems,
    }
}

/// `overridden`: the manifests without the cluster's share of replicas, if it may have one.
fn build_variant(
    cluster: &str,
    before_overrides: &[Arc<Manifest>],
    rendered: Rendered,
    overridden: Option<&[Arc<Manifest>]>,
) -> Variant {
    let mut variant = Variant {
        clusters: vec![cluster.to_owned()],
        resources: Vec::new(),
        left_out: Vec::new(),
        manifests: None,
        fault: None,
    };
    let manifests = match rendered {
        Ok(manifests) => manifests,
        Err(refusal) => {
            variant.fault = Some(Fault::of(refusal));
            return variant;
        }
    };
    let as_they_are: BTreeSet<Digest> = before_overrides.iter().map(|m| m.digest).collect();
    for manifest in overridden.unwrap_or(&manifests) {
        variant.resources.push(Resource {
            id: identifier(manifest),
            changed: !as_they_are.contains(&manifest.digest),
        });
    }
    let kept: BTreeSet<_> = manifests.iter().map(|manifest| &manifest.id).collect();
    let left_out = before_overrides.iter();
    let left_out = left_out.filter(|manifest| !kept.contains(&manifest.id));
    variant.left_out = left_out.map(|manifest| identifier(manifest)).collect();
    let objects = manifests.iter().map(|manifest| manifest.object.clone());
    variant.manifests = Some(objects.collect());
    variant
}
