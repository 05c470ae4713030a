//! Reads what `windlass history` shows.

use windlass_api::ObjectKey;
use windlass_api::scoped::Snapshot;
use windlass_cluster::Writer;
use windlass_plan::planner::history::is_run_of;
use windlass_views::history::History;
use windlass_views::placement::is_external;

use crate::{Failure, api_failure, objects, rollback};

/// The versions of a placement that the hub still has.
pub async fn read(hub: &Writer, key: &ObjectKey) -> Result<History, Failure> {
    let placement = rollback::read_placement(hub, key).await?;
    let (api, selector) = rollback::api_and_selector::<Snapshot>(hub, key);
    let snapshots = objects::list(&api, Some(&selector)).await;
    let snapshots =
        snapshots.map_err(|error| api_failure("reading the resource snapshots", &error))?;
    let bindings = rollback::list_bindings(hub, key).await?;
    let mut runs = match is_external(&placement) {
        true => rollback::list_runs(hub, key).await?,
        false => Vec::new(),
    };
    runs.retain(|run| is_run_of(&placement, run));
    Ok(History::of(&placement, snapshots, &bindings, &runs))
}
