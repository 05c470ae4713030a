//! Reads the generated values that a cluster keeps, and puts them into the manifests ([`windlass_objects::generated`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;
use serde_json::Value;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_objects::generated::{self, LiveCounterpart, ObjectWithGeneratedFields};
use windlass_objects::manifest::{Manifest, ManifestId};

use crate::client::connection::MemberApiConnection;
use crate::rules::inventory::inventory_of;
use crate::rules::marks::{as_json, is_owned_by, is_placed_by};
use crate::watch::placed::Watches;

/// The manifests for this cluster, or why they can't be applied.
pub(crate) type AdaptedManifests = Result<Arc<[Arc<Manifest>]>, String>;

/// # Errors
/// An object can't be read. Its value must not be overwritten then.
pub(crate) async fn fill_generated_values(
    connection: &MemberApiConnection,
    watches: &Watches,
    work: &AppliedWork,
    manifests: &Arc<[Arc<Manifest>]>,
) -> Result<AdaptedManifests, ApiError> {
    if !generated::has_generated_fields(manifests) {
        return Ok(Ok(Arc::clone(manifests)));
    }
    let mut all = BTreeMap::<usize, ObjectWithGeneratedFields>::new();
    for (at, manifest) in manifests.iter().enumerate() {
        let Some(mut marked) = ObjectWithGeneratedFields::of(manifest) else {
            continue;
        };
        if manifest.problem.is_some() {
            // A refused duplicate must not look like an object that the cluster lacks.
            let first = all.iter().find(|(it, _)| manifests[**it].id == manifest.id);
            marked.live = first.and_then(|(_, it)| it.live.clone());
        } else if marked.generated.needs_live_object() {
            marked.live = read(connection, watches, work, &manifest.id).await?;
        }
        all.insert(at, marked);
    }
    Ok(generated::manifests_with_live_values(manifests, all).map(Arc::from))
}

async fn read(
    connection: &MemberApiConnection,
    watches: &Watches,
    work: &AppliedWork,
    id: &ManifestId,
) -> Result<Option<LiveCounterpart>, ApiError> {
    let Some(kind) = connection.discovery.kind(&id.gvk()).await? else {
        return Ok(None);
    };
    let live = match watches.get(&kind, id) {
        Some(live) => Some(live),
        None => connection
            .writer
            .get_dyn(&kind.resource, id)
            .await?
            .map(Arc::new),
    };
    // An item of a list has no kind, and only that shows which fields are base64.
    let with_kind = |mut object: Value| {
        (object["apiVersion"], object["kind"]) = (id.api_version().into(), id.kind.as_str().into());
        object
    };
    Ok(live.map(|live| LiveCounterpart {
        object: with_kind(as_json(&live)),
        is_ours: work.uid().is_some_and(|uid| {
            is_owned_by(&live, &uid) || is_placed_by(&live, &uid, inventory_of(work).get(id))
        }),
    }))
}
