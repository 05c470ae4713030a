//! A sync for the strategy ReportDiff. It writes nothing: no object, no owner reference and no AppliedWork.

use std::sync::Arc;

use futures::FutureExt;
use windlass_api::conditions::ManifestReason;
use windlass_cluster::ApiError;
use windlass_objects::differences::DiffKind;
use windlass_objects::manifest::{Manifest, Problem};
use windlass_objects::sync::Report;

use crate::sync::facts::SyncContext;
use crate::sync::follow::watch_unlabelled_objects;
use crate::sync::inspect::{Inspector, rule_out_outage};
use crate::sync::item::{SyncItem, delivery_report};
use crate::sync::resolve::{crd_defines_kind, skip_with_backoff};
use crate::watch::memory::Memory;

const FAILED: ManifestReason = ManifestReason::FailedToReportDiff;

pub(crate) async fn report_diff(
    inspector: &Inspector<'_>,
    mut items: Vec<SyncItem<'_>>,
) -> Result<Report, ApiError> {
    let (watchers, comparer) = (inspector.watchers, inspector.comparer());
    watchers.unwatch_placed(inspector.facts.work_name()).await;
    read_all(inspector, &mut items).await?;
    let compared = comparer.compare_all(&mut items, |item| item.live.is_some());
    for (item, answer) in compared.await? {
        if let Err(error) = answer {
            comparer.record_comparison_failure(item, FAILED, &error);
        }
    }
    rule_out_outage(inspector.connection, &mut items).await?;
    for item in &mut items {
        let should_exist = item.deleted_job.is_none() && !item.is_transient_hook();
        item.listed_as = (item.problem.is_none() && should_exist).then_some(DiffKind::Diff);
    }
    let again = watch_unlabelled_objects(watchers, &items, &[], inspector.facts).await;
    Ok(delivery_report(&items, again))
}

/// Reads the objects of all items. Afterwards, an item without a problem and without an object is missing.
pub(crate) async fn read_all(
    inspector: &Inspector<'_>,
    items: &mut [SyncItem<'_>],
) -> Result<(), ApiError> {
    let (planner, comparer) = (inspector.planner(), inspector.comparer());
    inspector.resolve_kinds(items).await?;
    let known: Vec<_> = items
        .iter_mut()
        .filter(|item| item.kind.is_some() && !item.is_transient_hook())
        .collect();
    let requests = known.iter().map(|item| inspector.read(item).boxed());
    let answers = inspector
        .connection
        .send_concurrently(requests.collect())
        .await;
    for (item, answer) in known.into_iter().zip(answers) {
        item.is_unmarked = answer.is_ok();
        match answer {
            Ok(Some(live)) => item.live = Some(Arc::new(live)),
            Ok(None) => item.deleted_job = planner.deleted_job_state(item),
            Err(error @ ApiError::Unauthorized(_)) => return Err(error),
            Err(error) => comparer.record_comparison_failure(item, FAILED, &error),
        }
    }
    resolve_unserved_kinds(planner.memory, items, planner.facts);
    Ok(())
}

/// Resolves objects whose kind comes from a CRD in the placement. ReportDiff never applies that CRD.
fn resolve_unserved_kinds(memory: &Memory, items: &mut [SyncItem<'_>], facts: &SyncContext) {
    let missing = items
        .iter()
        .filter(|item| item.problem.is_none() && item.live.is_none());
    let crds = missing.filter(|item| item.id().kind == "CustomResourceDefinition");
    let crds: Vec<&Manifest> = crds.map(|item| item.manifest).collect();
    for item in items {
        if item
            .problem
            .take_if(|problem| problem.reason == ManifestReason::PreparingToProcess)
            .is_none()
        {
            continue;
        }
        item.retry = None;
        // If the cluster has the definition, the object may exist in another version.
        if !crds
            .iter()
            .any(|crd| crd_defines_kind(&crd.object, item.id()))
        {
            let (kind, version) = (&item.id().kind, item.id().api_version());
            let message = format!(
                "this cluster does not serve {kind} in {version}; update its CustomResourceDefinition there"
            );
            let reason = FAILED;
            skip_with_backoff(memory, item, facts, Problem { reason, message });
        }
    }
}
