//! Writes the charts of a repository as AddonCharts: one by one, deleting old ones only after all others are written.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{StreamExt, stream};
use kube::ResourceExt;
use serde_json::json;
use windlass_addons::catalogue::{Catalogue, InUse, chart_spec, object_name};
use windlass_addons::oci::{Known, KnownTags};
use windlass_api::ObjectKey;
use windlass_api::addon::{AddonChart, AddonRepository, ChartSpec};
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, Writer};
use windlass_status::Digest;

use crate::caches::addons::{AddonCaches, BY_REPOSITORY};
use crate::owner::owner_reference;

/// Maximum number of AddonCharts written at the same time.
const AT_ONCE: usize = 8;
/// Maximum length of a label's value.
const LABEL_LIMIT: usize = 63;

/// Updates the AddonCharts of a repository to match the charts that it offers. Deletes the AddonCharts of withdrawn
/// charts, unless an Addon uses them.
///
/// # Errors
/// The first error. The other AddonCharts were still written, but none was deleted.
pub(super) async fn sync_charts(
    caches: &AddonCaches,
    writer: &Writer,
    repository: &AddonRepository,
    catalogue: &Catalogue,
    in_use: &InUse,
) -> Result<(), ApiError> {
    let name = repository.name_any();
    let mut before: BTreeMap<String, Arc<AddonChart>> = charts_of_repository(caches, &name)
        .into_iter()
        .map(|chart| (chart.name_any(), chart))
        .collect();
    let mut due = Vec::new();
    let gone = before.values().map(|chart| chart.spec.chart.clone());
    let gone: Vec<String> = gone
        .filter(|chart| !catalogue.charts.contains_key(chart) && in_use.contains_key(chart))
        .collect();
    for chart in catalogue.charts.keys().chain(&gone) {
        let object = object_name(&name, chart);
        // An AddonChart whose spec was edited to name another repository still occupies its name, so it still counts
        // for this repository.
        let known = before
            .remove(&object)
            .or_else(|| caches.charts.get(&ObjectKey::cluster(&object)));
        let used = in_use.get(chart).map_or(&[][..], Vec::as_slice);
        let offered = catalogue.charts.get(chart);
        let spec = chart_spec(
            &name,
            chart,
            offered,
            known.as_ref().map(|known| &known.spec),
            used,
        );
        // An Addon that only specifies a version needs nothing from a chart that is no longer offered.
        if offered.is_none() && spec.versions.is_empty() {
            before.extend(known.map(|known| (object, known)));
            continue;
        }
        let new = desired_chart(repository, &object, spec, known.as_deref());
        if known.as_deref() != Some(&new) {
            due.push((new, known.is_some()));
        }
    }
    let writes = stream::iter(due).map(|(new, exists)| async move {
        let written = if exists {
            writer.replace(&new).await
        } else {
            writer.create(&new).await
        };
        caches.charts.observe(written?);
        Ok::<(), ApiError>(())
    });
    let results: Vec<_> = writes.buffer_unordered(AT_ONCE).collect().await;
    results.into_iter().collect::<Result<(), _>>()?;
    for (_, chart) in before {
        caches.wanted.expect_chart_deletion(&chart.name_any());
        if let Err(error) = writer.delete(&*chart).await {
            caches.wanted.cancel_expected_deletion(&chart.name_any());
            return Err(error);
        }
        caches.charts.observe_deleted(&chart);
    }
    Ok(())
}

/// The AddonCharts of a repository.
pub(super) fn charts_of_repository(caches: &AddonCaches, repository: &str) -> Vec<Arc<AddonChart>> {
    caches.charts.by_index(BY_REPOSITORY, repository)
}

/// Returns the known tags, so that the next read of a registry fetches only changes.
pub(super) fn known_tags(caches: &AddonCaches, repository: &str) -> KnownTags {
    let all = charts_of_repository(caches, repository)
        .into_iter()
        .map(|chart| {
            let known = Known {
                description: chart.spec.description.clone(),
                versions: chart.spec.versions.clone(),
            };
            (chart.spec.chart.clone(), known)
        });
    all.collect()
}

/// Digest of the content and metadata of the AddonCharts. If it has changed since the last write, somebody has edited
/// them.
pub(super) fn charts_digest(caches: &AddonCaches, repository: &str) -> Digest {
    let all = charts_of_repository(caches, repository);
    let specs: Vec<_> = all
        .iter()
        .map(|chart| {
            let label = chart.labels().get(keys::ADDON_REPOSITORY);
            json!([
                chart.name_any(),
                chart.spec,
                label,
                chart.owner_references()
            ])
        })
        .collect();
    Digest::of_json(&json!(specs))
}

fn desired_chart(
    repository: &AddonRepository,
    object: &str,
    spec: ChartSpec,
    known: Option<&AddonChart>,
) -> AddonChart {
    let mut chart = AddonChart::new(object, spec);
    if let Some(known) = known {
        chart.metadata = known.metadata.clone();
    }
    let name = repository.name_any();
    if name.len() <= LABEL_LIMIT {
        chart
            .labels_mut()
            .insert(keys::ADDON_REPOSITORY.to_owned(), name);
    }
    chart.metadata.owner_references = Some(vec![owner_reference(repository)]);
    chart
}

/// The AddonChart of a chart, whichever repository it is assigned to.
pub(super) fn cached_chart(
    caches: &AddonCaches,
    repository: &str,
    chart: &str,
) -> Option<Arc<AddonChart>> {
    caches
        .charts
        .get(&ObjectKey::cluster(object_name(repository, chart)))
}
