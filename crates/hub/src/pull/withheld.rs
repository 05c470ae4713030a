//! Objects in envelopes that the hub refuses to place, for example because of a new flag. An agent deletes every object
//! that leaves its Works, so such an object stays there in its last version.

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::pull::Work;
use windlass_cluster::{ApiError, Writer};
use windlass_plan::works::withheld::{is_refused, keep_placed};
use windlass_render::manifest::Manifest;

use crate::caches::works::PullCaches;

/// The manifests for the Works of a placement on a cluster. The cache has no specs, so the Works are read if any
/// manifest is refused.
///
/// # Errors
/// The hub's API server did not answer.
pub(crate) async fn with_placed(
    (caches, writer): (&PullCaches, &Writer),
    (cluster, placement): (&str, &ObjectKey),
    manifests: &[Arc<Manifest>],
) -> Result<Vec<Arc<Manifest>>, ApiError> {
    let mut works = Vec::new();
    if manifests.iter().any(|manifest| is_refused(manifest)) {
        for known in caches.works_of(cluster, placement) {
            let (namespace, name) = (known.namespace(), known.name_any());
            works.extend(writer.get::<Work>(namespace.as_deref(), &name).await?);
        }
    }
    Ok(keep_placed(manifests, works))
}
