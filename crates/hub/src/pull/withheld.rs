//! Objects in envelopes that the hub refuses to place, for example because of a new flag. An agent deletes every object
//! that leaves its Works, so such an object stays there in its last version. Generated values and a
//! chart's newer CRDs stay there, too.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_objects::manifest::Manifest;
use windlass_objects::{chart_crds, generated};
use windlass_plan::works::withheld::{is_refused, keep_placed, preserve_generated_values};

use super::deliver::Pull;

impl Pull {
    /// The manifests for the Works of a placement on a cluster. The cache has no specs, so the Works are read if any
    /// manifest is refused, is from a folder `crds/`, or has generated values.
    /// The inner error says why those can't be kept.
    pub(crate) async fn merge_with_placed_manifests(
        &self,
        cluster: &str,
        placement: &ObjectKey,
        manifests: &[Arc<Manifest>],
    ) -> Result<Result<Vec<Arc<Manifest>>, String>, ApiError> {
        let mut works = Vec::new();
        let may_stay = |it: &Arc<Manifest>| is_refused(it) || chart_crds::may_be_minimum(it);
        if manifests.iter().any(may_stay) || generated::has_generated_fields(manifests) {
            for known in self.caches.works_of(cluster, placement) {
                works.extend(self.read_work(&known).await?);
            }
        }
        Ok(preserve_generated_values(manifests, &works).map(|all| keep_placed(&all, works)))
    }
}
