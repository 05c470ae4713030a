//! `windlass diff APP FROM [TO]`: how the objects of two versions differ.

use kube::Client;
use windlass_api::{ObjectKey, text};
use windlass_cluster::ApiError;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::version_diff::{differing_objects, list_versions, read_content};
use windlass_frontend::{Failure, api_failure};
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::{Group, Groups};

use super::text::version_header;

/// How many versions an error names.
const NAMED: usize = 10;

/// The diff of all objects; empty if none differs. `to` defaults to the latest version.
pub(crate) async fn read_diff(
    hub: &Client,
    placement: &ObjectKey,
    from: u64,
    to: Option<u64>,
    filter: &ApiFilter,
) -> Result<String, Failure> {
    let failure = |error| api_failure("reading the versions", &ApiError::from_kube(error));
    let groups = list_versions(hub, placement)
        .await
        .context("reading the versions")?;
    let to = to.or_else(|| Some(groups.latest()?.0)).unwrap_or(from);
    let (old, new) = (find(&groups, from)?, find(&groups, to)?);
    let before = read_content(hub, placement, from, old, filter)
        .await
        .map_err(failure)?;
    let after = read_content(hub, placement, to, new, filter)
        .await
        .map_err(failure)?;
    let (before, after) = (before.concealed(), after.concealed());
    let objects = differing_objects(&before.manifests, &after.manifests);
    let diffs = objects
        .iter()
        .map(|it| version_header([from, to], it.id) + &it.diff());
    Ok(diffs.collect())
}

fn find(groups: &Groups, version: u64) -> Result<&Group, String> {
    let complete = Vec::from_iter(groups.iter().filter(|(_, it)| it.is_complete()));
    if let Some((_, group)) = complete.iter().find(|(index, _)| **index == version) {
        return Ok(group);
    }
    let known = match complete.is_empty() {
        true => "none yet".to_owned(),
        false => text::some_of(complete.iter().rev().map(|(index, _)| index), NAMED),
    };
    Err(format!(
        "the app has no version {version}; the hub has {known}"
    ))
}
