//! The objects that a placement has selected so far. Some objects stay selected only for that reason.

use std::borrow::Cow;
use std::collections::HashSet;

use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_plan::planner::status::selected_before;
use windlass_plan::selection::error::SelectError;
use windlass_status::omissions::omitted_entries;

/// The objects that the status lists. If that list was truncated, this awaits `stored`, the objects of the latest
/// snapshot, and adds those that are missing.
pub async fn previously_selected_objects<'a>(
    placement: &'a Placement,
    stored: impl Future<Output = Result<Vec<ResourceIdentifier>, ApiError>>,
) -> Result<Cow<'a, [ResourceIdentifier]>, SelectError> {
    let listed = selected_before(placement);
    let status = placement.status.as_ref();
    if status.is_none_or(|it| omitted_entries(it).resources == 0) {
        return Ok(Cow::Borrowed(listed));
    }
    let stored = stored.await.map_err(|error| SelectError::Api {
        message: format!("can't read the latest version: {}", error.message()),
        retry: true,
    })?;
    let mut seen = HashSet::new();
    let all = listed.iter().chain(&stored);
    Ok(all.filter(|id| seen.insert(*id)).cloned().collect())
}
