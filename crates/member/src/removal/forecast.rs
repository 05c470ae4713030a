//! What a removal is about to do with a placement's workloads. A `pre-delete` hook may destroy what they serve, so it
//! runs only if all of them go.

use kube::ResourceExt;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::ApiError;
use windlass_objects::deletion::{Hold, Protection, Verdict, is_container, is_workload};
use windlass_objects::hooks::Hook;
use windlass_objects::manifest::ManifestId;

use crate::client::connection::MemberApiConnection;
use crate::client::survey::DeletionSurvey;
use crate::removal::examiner::{DeletionExaminer, RemovalCandidate};
use crate::removal::ownership_transfer::InventoryObject;
use crate::removal::task::{RemovalIntent, RemovalTask};
use crate::removal::wants::{Freshness, Wants};
use crate::rules::inventory::{id_of, inventory_of};
use crate::rules::marks::{as_json, is_placed_by, owning_works};

/// The variants are in the order of their precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WorkloadRemovalForecast {
    Deleted,
    /// A workload stays for now, because it is protected, or its placement wants it again.
    Held,
    /// A workload is handed over, orphaned or left, or data stays beside it.
    Stays,
    /// The hub has not decided yet.
    Unknown,
}

/// Asks the cluster and the placements about the workloads of an AppliedWork. Without any, its other objects count.
pub(crate) async fn forecast_workload_removal(
    connection: &MemberApiConnection,
    work: &AppliedWork,
    wants: &dyn Wants,
) -> Result<WorkloadRemovalForecast, ApiError> {
    let (inventory, uid) = (inventory_of(work), work.uid().unwrap_or_default());
    let has_workloads = inventory
        .entries()
        .iter()
        .any(|it| is_non_hook_entry(it) && is_workload(&id_of(it)));
    let counts = |id: &ManifestId| is_workload(id) || !has_workloads && !is_container(id);
    let (survey, mut found) = (DeletionSurvey::new(connection), Vec::new());
    let examiner = DeletionExaminer {
        survey: &survey,
        task: RemovalTask::for_all_objects(work, RemovalIntent::Removed(wants)),
    };
    for entry in inventory.entries().iter().filter(|it| counts(&id_of(it))) {
        let live = connection.read_entry_object(entry).await?;
        let is_hook =
            |live: &_| Hook::of(&id_of(entry), &as_json(live)).is_some_and(|it| it.is_transient());
        let Some((kind, live)) = live.filter(|(_, live)| !is_hook(live)) else {
            continue;
        };
        if is_placed_by(&live, &uid, Some(entry)) {
            let object =
                RemovalCandidate::after_earlier_stages(InventoryObject { entry, kind, live });
            let surveyed = examiner.survey(&object).await?;
            found.push((object, surveyed));
        } else if entry.uid.is_some() && owning_works(&live).next().is_some() {
            // The placement was renamed, and its successor has taken the workload.
            return Ok(WorkloadRemovalForecast::Stays);
        }
    }
    if found.is_empty() && wants.protection() != Protection::Off {
        return Ok(WorkloadRemovalForecast::Held);
    }
    let ids = Vec::from_iter(found.iter().map(|(object, _)| object.id.clone()));
    let assessments = wants.assess(&ids).await;
    if assessments
        .iter()
        .any(|it| it.freshness != Freshness::Current)
    {
        wants.ask_again();
        return Ok(WorkloadRemovalForecast::Unknown);
    }
    let mut forecast = WorkloadRemovalForecast::Deleted;
    for ((object, surveyed), assessment) in found.iter().zip(&assessments) {
        if !assessment.facts.deletes_data && survey.has_data_beside(&object.object.live).await? {
            return Ok(WorkloadRemovalForecast::Stays);
        }
        forecast = forecast.max(match examiner.verdict(object, Some(assessment), surveyed) {
            Verdict::Delete(_) | Verdict::Hold(Hold::Terminating) => {
                WorkloadRemovalForecast::Deleted
            }
            Verdict::Hold(Hold::Undecided(_)) => WorkloadRemovalForecast::Unknown,
            Verdict::Hold(Hold::Protected | Hold::Wanted) => WorkloadRemovalForecast::Held,
            _ => WorkloadRemovalForecast::Stays,
        });
    }
    Ok(forecast)
}

/// Whether an entry is about an object that a sync has applied. Jobs and Pods that run as hooks have no digest.
const fn is_non_hook_entry(entry: &AppliedResourceMeta) -> bool {
    entry.digest.is_some()
}
