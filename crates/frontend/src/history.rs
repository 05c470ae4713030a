//! Reads what `windlass history` shows.

use windlass_api::ObjectKey;
use windlass_api::scoped::Snapshot;
use windlass_cluster::Writer;
use windlass_plan::planner::runs::is_run_of;
use windlass_views::history::History;

use crate::kubernetes::ApiErrorContext;
use crate::{Failure, log, objects, rollback};

/// What is left of a deleted placement: its log. None if the placement exists, or has left no log that the user may read.
pub async fn read_deleted(hub: &Writer, key: &ObjectKey) -> Result<Option<History>, Failure> {
    if objects::existing(hub.client(), key).await?.is_some() {
        return Ok(None);
    }
    let log = log::read(hub.client(), key).await;
    Ok((!log.entries.is_empty()).then(|| History {
        log,
        ..History::default()
    }))
}

/// The versions of a placement that the hub still has, and its log.
pub async fn read(hub: &Writer, key: &ObjectKey) -> Result<History, Failure> {
    let placement = objects::existing(hub.client(), key).await?;
    let placement = placement.ok_or_else(|| format!("placement {key} has just been deleted"))?;
    let snapshots = objects::owned_by::<Snapshot>(hub.client(), key).await;
    let snapshots = snapshots.context("reading the versions")?;
    let bindings = objects::bindings(hub.client(), key).await?;

    let mut runs = match placement.uses_runs() {
        true => rollback::list_runs(hub, key).await?,
        false => Vec::new(),
    };
    runs.retain(|run| is_run_of(&placement, run));
    let log = log::read(hub.client(), key).await;
    Ok(History::of(&placement, snapshots, &bindings, &runs, log))
}
