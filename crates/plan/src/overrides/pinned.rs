//! The cluster labels that overrides see under strategy External.
//!
//! The effect of an override depends on a cluster's labels, and labels change without an update run. So a binding
//! records the labels with which it got its version, and its overrides see those until the next run. A run records the
//! labels when it starts, as it does with everything else that it rolls out.

use std::borrow::Cow;
use std::collections::BTreeMap;

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_api::gzip;
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_status::assignment::Assignment;

use crate::record::{self, Labels, PinnedLabels};

/// Annotation on a binding or an update run, with the recorded labels.
pub(crate) const CLUSTER_LABELS: &str = record::CLUSTER_LABELS.annotation;
/// A larger record of a run is compressed.
const PLAIN: usize = 128 * 1024;
/// Maximum size of a compressed record. All annotations of an object may have 256 KiB together.
const LARGEST: usize = 224 * 1024;

/// The recorded labels, if they apply to the binding's current version.
pub(crate) fn binding_pinned_labels(binding: &Binding) -> Option<PinnedLabels> {
    let pinned = record::CLUSTER_LABELS.get(binding);
    pinned.filter(|it| it.is_for_version(Assignment::of(&binding.spec)))
}

/// The labels that the overrides of a binding see. `current` are those that its cluster has now.
#[must_use]
pub fn labels_for<'a>(
    binding: &Binding,
    current: &'a BTreeMap<String, String>,
) -> Cow<'a, BTreeMap<String, String>> {
    binding_pinned_labels(binding)
        .map_or(Cow::Borrowed(current), |pinned| Cow::Owned(pinned.labels))
}

/// A group of clusters with the same labels, as recorded on an update run.
#[derive(Serialize, Deserialize)]
struct ClustersWithSameLabels {
    labels: Labels,
    clusters: Vec<String>,
}

/// The labels that a run has recorded, by cluster. For any other cluster, the current labels count.
pub(crate) fn run_pinned_labels(run: &UpdateRun) -> BTreeMap<String, Labels> {
    let text = run.annotations().get(CLUSTER_LABELS);
    let groups: Option<Vec<ClustersWithSameLabels>> =
        text.and_then(|text| match text.starts_with('[') {
            true => serde_json::from_str(text).ok(),
            false => serde_json::from_slice(&gzip::decompress(text)?).ok(),
        });
    let each = |ClustersWithSameLabels { labels, clusters }| {
        let clusters = clusters.into_iter();
        clusters.map(move |cluster| (cluster, labels.clone()))
    };
    groups.into_iter().flatten().flat_map(each).collect()
}

/// A run's record of these labels; none without any cluster.
///
/// # Errors
/// The record doesn't fit.
pub(crate) fn encode_run_labels(clusters: Vec<(String, Labels)>) -> Result<Option<String>, String> {
    let mut groups: BTreeMap<Labels, Vec<String>> = BTreeMap::new();
    for (cluster, labels) in clusters {
        groups.entry(labels).or_default().push(cluster);
    }
    let groups: Vec<ClustersWithSameLabels> = groups
        .into_iter()
        .map(|(labels, clusters)| ClustersWithSameLabels { labels, clusters })
        .collect();
    let text = json!(groups).to_string();
    if text.len() <= PLAIN {
        return Ok((!groups.is_empty()).then_some(text));
    }
    match gzip::compress(text.as_bytes()).map_err(|error| error.to_string())? {
        compressed if compressed.len() <= LARGEST => Ok(Some(compressed)),
        compressed => Err(format!(
            "the run must record the labels and values that overrides and clusterValues use, but they have {} KiB \
             after compression, and at most {} KiB fit; use fewer or shorter ones, or split the placement",
            compressed.len() / 1024,
            LARGEST / 1024
        )),
    }
}

/// The run with this record; none if it already has it.
pub(crate) fn run_with_pinned_labels(run: &UpdateRun, text: Option<String>) -> Option<UpdateRun> {
    if run.annotations().get(CLUSTER_LABELS) == text.as_ref() {
        return None;
    }
    let mut changed = run.clone();
    let annotations = changed.annotations_mut();
    annotations.remove(CLUSTER_LABELS);
    annotations.extend(text.map(|text| (CLUSTER_LABELS.to_owned(), text)));
    Some(changed)
}
