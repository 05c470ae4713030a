//! How the objects of two versions differ, for `windlass diff` and the dashboard. No value of a Secret is shown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kube::{Api, Client, ResourceExt};
use serde_json::Value;
use similar::TextDiff;
use windlass_api::ObjectKey;
use windlass_api::scoped::Snapshot;
use windlass_cluster::ApiError;
use windlass_hub::caches::scoped::api_in;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::content::{Content, hashes_of};
use windlass_plan::render;
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::{Group, Groups};
use windlass_views::manifest::versions;

use crate::objects;

/// The versions that the hub has of a placement, without their content.
pub async fn list_versions(client: &Client, placement: &ObjectKey) -> Result<Groups, ApiError> {
    let all = objects::snapshot_metadata(client, placement).await?;
    Ok(Groups::of(&Vec::from_iter(all.into_iter().map(Arc::new))))
}

/// The content of one version of a placement, with envelopes opened. It may have references to the values of
/// Secrets.
pub async fn read_content(
    client: &Client,
    placement: &ObjectKey,
    index: u64,
    group: &Group,
    filter: &ApiFilter,
) -> Result<Content, kube::Error> {
    let api: Api<Snapshot> = api_in(client.clone(), &placement.namespace);
    let mut objects = Vec::new();
    for part in group.objects() {
        let part = api.get(&part.name_any()).await?;
        objects.extend(part.spec.selected_resources.into_iter().map(|raw| raw.0));
    }
    let hashes = hashes_of(&objects);
    let opened = render::open_stored(group, objects, &[], filter);
    Ok(opened.into_content(placement.clone(), index, group, hashes))
}

/// An object that differs between two versions.
pub struct DifferingObject<'a> {
    pub id: &'a ManifestId,
    /// `added`, `changed` or `removed`.
    pub what: &'static str,
    sides: [Option<&'a Manifest>; 2],
}

impl DifferingObject<'_> {
    /// A unified diff without file names.
    #[must_use]
    pub fn diff(&self) -> String {
        // Each side has its own identifier, because the API version may have changed.
        let [old, new] = self
            .sides
            .map(|side| side.map_or((self.id, &Value::Null), |side| (&side.id, &side.object)));
        let ([before, _], [_, after]) =
            (versions(old.0, old.1, new.1), versions(new.0, old.1, new.1));
        unified_diff(&before, &after)
    }
}

#[must_use]
pub fn differing_objects<'a>(
    before: &'a [Arc<Manifest>],
    after: &'a [Arc<Manifest>],
) -> Vec<DifferingObject<'a>> {
    let mut pairs: BTreeMap<ManifestId, [Option<&Manifest>; 2]> = BTreeMap::new();
    for (side, manifests) in [before, after].into_iter().enumerate() {
        for manifest in manifests {
            pairs.entry(manifest.id.any_version()).or_default()[side] = Some(manifest);
        }
    }
    let differing = |sides: [Option<&'a Manifest>; 2]| {
        let (id, what) = match sides {
            [Some(old), Some(new)] if old.object != new.object => (&new.id, "changed"),
            [None, Some(new)] => (&new.id, "added"),
            [Some(old), None] => (&old.id, "removed"),
            _ => return None,
        };
        Some(DifferingObject { id, what, sides })
    };
    pairs.into_values().filter_map(differing).collect()
}

/// A unified diff without file names.
#[must_use]
pub fn unified_diff(before: &str, after: &str) -> String {
    // After this timeout, the diff is still correct, but longer than necessary.
    let diff = TextDiff::configure()
        .timeout(Duration::from_millis(200))
        .diff_lines(before, after);
    diff.unified_diff().to_string()
}
