//! Renders the manifests for each cluster by applying its overrides, as delivery does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::binding::BindingSpec;
use windlass_api::collections::CollectMap;
use windlass_api::scoped::Binding;
use windlass_plan::content::Content;
use windlass_plan::identifier::identifier;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::record::REPLICAS;
use windlass_plan::render;
use windlass_plan::render::{Origin, Refusal};
use windlass_plan::selection::outcome::Selection;
use windlass_plan::snapshots::LatestSnapshot;
use windlass_render::manifest::Manifest;
use windlass_scheduler::Schedule;
use windlass_status::digest::Digest;
use windlass_status::kubefleet::ResourceHashes;

use super::division::Records;
use super::{Fault, HubState, Resource, Variant};

/// The digests of a cluster's manifests, or its error. Clusters with equal forms share a variant.
type Form = Result<Vec<Digest>, Refusal>;

/// The manifests for one cluster, or why it can't be updated.
pub type Rendered = Result<Arc<[Arc<Manifest>]>, Refusal>;

/// Renders the manifests for each selected cluster.
pub(super) fn by_cluster<'a>(
    live: &'a HubState,
    schedule: &'a Schedule,
    content: &'a Content,
    records: &'a Records,
) -> impl Iterator<Item = (&'a String, Rendered)> {
    let labels: BTreeMap<String, &BTreeMap<String, String>> = live
        .picture
        .clusters
        .iter()
        .map(|cluster| (cluster.name_any(), cluster.labels()))
        .collect_map();
    let none = BTreeMap::new();
    schedule.selected.iter().map(move |decision| {
        let cluster = &decision.cluster_name;
        let mut spec = BindingSpec {
            target_cluster: cluster.clone(),
            ..BindingSpec::default()
        };
        live.picture.overrides.lists(&spec).set(&mut spec);
        let labels = labels.get(cluster).copied().unwrap_or(&none);
        let mut binding = Binding::new("", spec);
        REPLICAS.set(&mut binding, records.get(cluster));
        let find = |key| live.picture.overrides.version(key);
        let loaded = LoadedAssignment::of(&binding, content, labels, &find);
        (cluster, loaded.manifests(live.filter.confinement()))
    })
}

/// Groups the selected clusters by their rendered manifests. Groups are ordered by their first cluster.
pub(super) fn of(
    live: &HubState,
    schedule: &Schedule,
    content: &Content,
    records: &Records,
) -> Vec<Variant> {
    let mut variants: Vec<Variant> = Vec::new();
    let mut known: BTreeMap<Form, usize> = BTreeMap::new();
    let none = Records::new();
    let mut undivided =
        by_cluster(live, schedule, content, &none).take_while(|_| !records.is_empty());
    for (cluster, rendered) in by_cluster(live, schedule, content, records) {
        let overridden = undivided.next().and_then(|(_, manifests)| manifests.ok());
        let form = match &rendered {
            Ok(manifests) => Ok(manifests.iter().map(|manifest| manifest.digest).collect()),
            Err(refusal) => Err(refusal.clone()),
        };
        let at = *known.entry(form).or_insert(variants.len());
        match variants.get_mut(at) {
            Some(variant) => variant.clusters.push(cluster.clone()),
            None => variants.push(variant(cluster, content, rendered, overridden.as_deref())),
        }
    }
    variants
}

/// The content as the hub reads it from the snapshot, with envelopes opened.
pub(super) fn content(live: &HubState, latest: &LatestSnapshot, selection: &Selection) -> Content {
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
fn variant(
    cluster: &str,
    content: &Content,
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
    let as_they_are: BTreeSet<Digest> = content.manifests.iter().map(|m| m.digest).collect();
    for manifest in overridden.unwrap_or(&manifests) {
        variant.resources.push(Resource {
            id: identifier(manifest),
            changed: !as_they_are.contains(&manifest.digest),
        });
    }
    let kept: BTreeSet<_> = manifests.iter().map(|manifest| &manifest.id).collect();
    let left_out = content.manifests.iter();
    let left_out = left_out.filter(|manifest| !kept.contains(&manifest.id));
    variant.left_out = left_out.map(|manifest| identifier(manifest)).collect();
    let objects = manifests.iter().map(|manifest| manifest.object.clone());
    variant.manifests = Some(objects.collect());
    variant
}
