//! Reads the generated values that a cluster keeps, and puts them into the manifests ([`windlass_render::generated`]).

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_render::generated::{Generated, Live, Marked, adapt};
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
    let (mut positions, mut marked) = (Vec::new(), Vec::new());
    for (at, manifest) in manifests.iter().enumerate() {
        let Some(generated) = Generated::of(&manifest.object) else {
            continue;
        };
        let live = match generated.needs_live() && manifest.problem.is_none() {
            true => read(connection, watches, work, &manifest.id).await?,
            false => None,
        };
        positions.push(at);
        marked.push(Marked {
            object: manifest.object.clone(),
            generated,
            live,
        });
    }
    if marked.is_empty() {
        return Ok(Ok(Arc::clone(manifests)));
    }
    Ok(adapt(&mut marked).map(|()| {
        let mut adapted = manifests.to_vec();
        for (at, Marked { object, .. }) in positions.into_iter().zip(marked) {
            adapted[at] = Arc::new(manifests[at].with_object(object));
        }
        adapted.into()
    }))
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
