//! Reads the log of a placement.

use kube::Client;
use windlass_api::ObjectKey;
use windlass_api::scoped::PlacementLog;
use windlass_hub::caches::scoped::api_in;
use windlass_views::log::Log;

use crate::objects;

/// The log, or why it can't be read. That is no error, because a user's role may allow placements without logs.
pub(crate) async fn read(client: &Client, placement: &ObjectKey) -> Log {
    let api = api_in::<PlacementLog>(client.clone(), &placement.namespace);
    match objects::get(&api, &placement.name).await {
        Ok(log) => log.as_ref().map(Log::of).unwrap_or_default(),
        Err(error) => Log::unavailable(error.message()),
    }
}
