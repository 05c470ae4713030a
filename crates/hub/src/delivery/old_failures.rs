//! Gathers what [`windlass_plan::binding_status::old_failures`] needs to know about a version.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::scoped::Binding;
use windlass_api::values::labels_and_values;
use windlass_cluster::ApiError;
use windlass_objects::Cluster;
use windlass_objects::manifest::Manifest;
use windlass_plan::binding_status::clock::timeout_of;
use windlass_plan::binding_status::old_failures::{
    DeliveredVersion, common_objects, has_failures_before, overrides_in_place_of,
};
use windlass_plan::binding_status::report::version_digest;
use windlass_plan::owner::named_by;

use super::prepare::with_checksums_if_due;
use super::{Delivery, PreparedDelivery};
use crate::caches::BY_PLACEMENT;

/// How many other clusters a version is compared with. Each costs a rendering.
const SAMPLE: usize = 32;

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
    /// The objects that most other clusters already have, if the next report needs them.
    pub(super) async fn objects_of_other_clusters(
        &self,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Option<Vec<Arc<Manifest>>>, ApiError> {
        let (binding, bindings) = (sending.binding, &self.world.bindings);
        if !has_failures_before(binding, delivered_version(sending, None).version) {
            return Ok(None);
        }
        let mut keys = bindings.keys_by_parent(BY_PLACEMENT, &sending.content.placement);
        keys.retain(|it| *it != ObjectKey::of(&**binding));
        // The hash at the end of a name spreads the sample over the batches.
        keys.sort_by_cached_key(|it| it.name.rsplit('-').next().map(str::to_owned));
        let mut versions = Vec::new();
        for key in keys.iter().take(SAMPLE) {
            if let Some(other) = bindings.get(key) {
                versions.extend(self.render_version_of(&other, binding).await?);
            }
        }
        Ok(common_objects(&sending.manifests, &versions))
    }

    /// What a binding's cluster would get with the version of another binding; none if that is unknown.
    async fn render_version_of(
        &self,
        other: &Binding,
        binding: &Binding,
    ) -> Result<Option<Arc<[Arc<Manifest>]>>, ApiError> {
        let (name, snapshot) = (
            &other.spec.target_cluster,
            &other.spec.resource_snapshot_name,
        );
        let Some(cluster) = self.world.cluster(name).filter(|_| !snapshot.is_empty()) else {
            return Ok(None);
        };
        let master = ObjectKey::namespaced(ObjectKey::of(other).namespace, snapshot);
        let Some(content) = self.contents.get(&master).await? else {
            return Ok(None);
        };
        let overrides = |of: &Binding| {
            let named = named_by(&of.spec).into_iter();
            Vec::from_iter(named.filter_map(|key| self.world.overrides.version_for(of, key).ok()))
        };
        let labels = &labels_and_values(&cluster);
        let mut swapped = binding.clone();
        overrides_in_place_of(
            Cluster { name, labels },
            &overrides(other),
            &overrides(binding),
        )
        .set(&mut swapped.spec);
        let manifests = self.apply_overrides(&swapped, &content).manifests.ok();
        Ok(manifests.map(|it| with_checksums_if_due(binding, it)))
    }
}
