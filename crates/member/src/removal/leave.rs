//! The last step of a removal or a pruning that leaves objects: lists them on the cluster, and then releases them.

use kube::ResourceExt;
use windlass_api::work::AppliedResourceMeta;
use windlass_cluster::ApiError;
use windlass_objects::deletion::Verdict;

use crate::client::left_objects::LeftObjects;
use crate::client::survey::DeletionSurvey;
use crate::removal::examiner::{DeletionExaminer, RemovalCandidate};
use crate::removal::ownership_transfer::InventoryObject;
use crate::removal::remover::Remover;
use crate::removal::task::RemovalTask;
use crate::removal::wants::Wants;

/// Safe to repeat, because the placement's AppliedWork lists the objects until all are released.
pub(crate) async fn leave_for_successor(
    remover: Remover<'_>,
    task: RemovalTask<'_>,
    wants: &dyn Wants,
    left: &[AppliedResourceMeta],
) -> Result<(), ApiError> {
    let (connection, works) = (remover.connection, remover.works);
    let (mut found, mut entries) = (Vec::new(), Vec::new());
    for entry in left {
        if let Some((kind, live)) = connection.read_entry_object(entry).await?
            && remover.is_placed_object(entry, &live, task)
        {
            entries.push(AppliedResourceMeta {
                uid: live.uid(),
                ..entry.clone()
            });
            found.push(RemovalCandidate::after_earlier_stages(InventoryObject {
                entry,
                kind,
                live,
            }));
        }
    }
    if found.is_empty() {
        return Ok(());
    }
    let ids = Vec::from_iter(found.iter().map(|it| it.id.clone()));
    let assessments = wants.assess(&ids).await;
    let (writer, survey) = (&connection.writer, &DeletionSurvey::new(connection));
    let lists = LeftObjects { writer, works };
    lists.add(task.work, wants.placement(), entries).await?;
    let examiner = DeletionExaminer { survey, task };
    for (candidate, assessment) in found.iter().zip(&assessments) {
        let (id, object) = (&candidate.id, &candidate.object);
        let marks = examiner.release_marks(candidate, Some(assessment), &Verdict::Leave);
        let released = marks.released(&object.live, task.work_uid());
        if released != object.live {
            writer.replace_dyn(&object.kind, &released).await?;
            tracing::info!(object = %id, "left {id} for the next placement; to list what is left: windlass orphans");
        }
        remover.memory.erase(id);
    }
    Ok(())
}
