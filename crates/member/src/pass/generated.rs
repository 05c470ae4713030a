//! Reads the generated values that a cluster keeps, and puts them into the manifests ([`windlass_render::generated`]).

use std::collections::HashMap;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_render::generated::{self, Generated, Live};
use windlass_render::manifest::{Manifest, ManifestId};

use crate::client::connection::Connection;
use crate::rules::marks::{as_json, is_owned_by};
use crate::watch::placed::Watches;

/// The manifests for this cluster, or why they can't be applied.
pub(crate) type Adapted = Result<Arc<[Arc<Manifest>]>, String>;

/// # Errors
/// An object can't be read. Its value must not be overwritten then.
pub(crate) async fn with_own_values(
    connection: &Connection,
    watches: &Watches,
    work: &AppliedWork,
    manifests: &Arc<[Arc<Manifest>]>,
) -> Result<Adapted, ApiError> {
    if !generated::any(manifests) {
        return Ok(Ok(Arc::clone(manifests)));
    }
    let mut found = HashMap::new();
    for manifest in manifests.iter().filter(|it| it.problem.is_none()) {
        if Generated::of(&manifest.object).is_some_and(|it| it.needs_live()) {
            let live = read(connection, watches, work, &manifest.id).await?;
            found.insert(&manifest.id, live);
        }
    }
    let live = |it: &Manifest| found.get(&it.id).cloned().flatten();
    Ok(generated::adapted(manifests, live).map(Arc::from))
}

async fn read(
    connection: &Connection,
    watches: &Watches,
    work: &AppliedWork,
    id: &ManifestId,
) -> Result<Option<Live>, ApiError> {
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
    Ok(live.map(|live| Live {
        object: as_json(&live),
        is_ours: work.uid().is_some_and(|uid| is_owned_by(&live, &uid)),
    }))
}
