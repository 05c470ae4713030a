//! Deletes a Work whose agent may be running, and keeps the objects that the agent has applied.

use kube::ResourceExt;
use windlass_api::pull::Work;
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer};
use windlass_plan::works::meta::WorkMeta;

use crate::caches::works::PullCaches;

/// Maximum number of attempts in a row if the agent does not release a Work.
const ATTEMPTS: usize = 8;

/// Deletes a Work without letting its agent remove the objects in it. An agent restores its finalizer as soon as it
/// sees that it is missing, so the delete must be faster.
///
/// # Errors
/// An error of the hub's API server, or one that can be retried if the agent was always faster.
pub(crate) async fn abandon(
    writer: &Writer,
    caches: &PullCaches,
    work: &WorkMeta,
) -> Result<(), ApiError> {
    let mut retry = ConflictRetry::immediate().with_max_attempts(ATTEMPTS);
    loop {
        match try_abandon_work(writer, caches, work).await {
            Err(ApiError::Conflict(_)) if retry.next_attempt().await => {}
            Err(ApiError::Conflict(_)) => break,
            Err(ApiError::NotFound(_)) => {
                caches.works.observe_deleted(work);
                return Ok(());
            }
            done => return done,
        }
    }
    Err(ApiError::transient(format!(
        "the agent does not release Work {}",
        work.name_any()
    )))
}

/// An agent removes the objects of a Work if it is deleted while it has the agent's finalizer. If the agent has
/// restored the finalizer, the Work has changed, so the delete fails and the Work stays.
async fn try_abandon_work(
    writer: &Writer,
    caches: &PullCaches,
    work: &WorkMeta,
) -> Result<(), ApiError> {
    let (namespace, name) = (work.namespace(), work.name_any());
    let live = writer.get::<Work>(namespace.as_deref(), &name).await?;
    let Some(mut live) = live.filter(|live| live.metadata.uid == work.metadata.uid) else {
        caches.works.observe_deleted(work);
        return Ok(());
    };
    if !live.finalizers().is_empty() {
        live.metadata.finalizers = None;
        live = writer.replace(&live).await?;
    }
    // A Work that was already being deleted disappears with its last finalizer.
    if live.metadata.deletion_timestamp.is_none() {
        writer.delete_unchanged(&live).await?;
    }
    caches.works.observe_deleted(&live.into());
    Ok(())
}
