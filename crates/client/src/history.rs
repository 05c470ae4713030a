//! Reads what `windlass history` shows.

use serde::Serialize;
use windlass_api::ObjectKey;
use windlass_api::scoped::{Binding, Snapshot};
use windlass_cluster::Writer;
use windlass_plan::planner::history::is_run_of;
use windlass_views::history::History;
use windlass_views::log::Log;
use windlass_views::placement::is_external;
use windlass_views::running;

use crate::{Failure, api_failure, log, objects, rollback};

#[derive(Serialize)]
pub struct HistoryWithLog {
    #[serde(flatten)]
    pub history: History,
    pub log: Log,
}

/// What is left of a deleted placement: its log. None if the placement exists, or has left no log that the user may read.
pub async fn read_deleted(
    hub: &Writer,
    key: &ObjectKey,
) -> Result<Option<HistoryWithLog>, Failure> {
    if objects::existing(hub.client(), key).await?.is_some() {
        return Ok(None);
    }
    let log = log::read(hub.client(), key).await;
    Ok((!log.entries.is_empty()).then(|| HistoryWithLog {
        history: History::default(),
        log,
    }))
}

/// The versions of a placement that the hub still has, and its log.
pub async fn read(hub: &Writer, key: &ObjectKey) -> Result<HistoryWithLog, Failure> {
    let placement = objects::placement(hub.client(), key).await;
    let placement = placement.map_err(|error| api_failure("reading the placement", &error))?;
    let placement = placement.ok_or_else(|| format!("placement {key} has just been deleted"))?;
    let (api, selector) = rollback::api_and_selector::<Snapshot>(hub, key);
    let snapshots = objects::list(&api, Some(&selector)).await;
    let snapshots = snapshots.map_err(|error| api_failure("reading the versions", &error))?;
    let (api, selector) = rollback::api_and_selector::<Binding>(hub, key);
    let bindings = objects::list(&api, Some(&selector)).await;
    let bindings = bindings.map_err(|error| api_failure("reading the bindings", &error))?;
    let running = running::by_cluster(placement.versions(), &bindings);

    let mut runs = match is_external(&placement) {
        true => rollback::list_runs(hub, key).await?,
        false => Vec::new(),
    };
    runs.retain(|run| is_run_of(&placement, run));
    let mut history = History::of(&placement, snapshots, &bindings, &runs);
    history.add_running(&running);
    let log = log::read(hub.client(), key).await;
    Ok(HistoryWithLog { history, log })
}
