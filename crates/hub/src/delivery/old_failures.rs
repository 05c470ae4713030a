//! Gathers what [`windlass_plan::binding_status::old_failures`] needs to know about a version.

use std::sync::Arc;

use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_plan::binding_status::clock::timeout_of;
use windlass_plan::binding_status::old_failures::{
    DeliveredVersion, has_failures_before, index_of_other_clusters,
};
use windlass_plan::binding_status::report::version_digest;
use windlass_render::manifest::Manifest;

use super::prepare::with_checksums_if_due;
use super::{Delivery, PreparedDelivery};

pub(super) fn delivered_version<'a>(
    sending: &'a PreparedDelivery<'_>,
    elsewhere: Option<&'a [Arc<Manifest>]>,
) -> DeliveredVersion<'a> {
    DeliveredVersion {
        version: version_digest(sending.binding, &sending.content.hash, sending.effect),
        desired: sending.digest,
        manifests: &sending.manifests,
        elsewhere,
        timeout: timeout_of(sending.placement),
    }
}

impl Delivery {
    /// The version that most other clusters run, if the next report needs it. It has this cluster's overrides, because
    /// theirs may differ on purpose.
    pub(super) async fn objects_of_other_clusters(
        &self,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Option<Arc<[Arc<Manifest>]>>, ApiError> {
        let (binding, placement) = (sending.binding, &sending.content.placement);
        if !has_failures_before(binding, delivered_version(sending, None).version) {
            return Ok(None);
        }
        let Some(index) = index_of_other_clusters(binding, sending.placement.versions()) else {
            return Ok(None);
        };
        let master = names::master_snapshot(&placement.name, index);
        let content = self
            .contents
            .get(&ObjectKey::namespaced(&placement.namespace, master))
            .await?;
        let manifests = content.and_then(|it| self.apply_overrides(binding, &it).manifests.ok());
        Ok(manifests.map(|it| with_checksums_if_due(binding, it)))
    }
}
