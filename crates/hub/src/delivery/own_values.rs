//! Puts a cluster's own generated values into its manifests ([`windlass_objects::generated::own`]). The Addon's actor
//! renders them.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_objects::generated::has_generated_fields;
use windlass_objects::generated::own::{OwnRenders, OwnValuesNeed, with_own_values};
use windlass_objects::manifest::Manifest;

use super::Delivery;
use crate::secret_values;

pub(super) enum OwnValuesState {
    Added(Arc<[Arc<Manifest>]>),
    /// The Addon's actor wakes the binding.
    Rendering,
    Failed(String),
}

impl Delivery {
    /// `manifests` are the `variant` with the cluster's overrides.
    pub(super) async fn add_own_values(
        &self,
        binding: &Binding,
        variant: &[Arc<Manifest>],
        mut manifests: Arc<[Arc<Manifest>]>,
    ) -> Result<OwnValuesState, ApiError> {
        if !has_generated_fields(variant) {
            return Ok(OwnValuesState::Added(manifests));
        }
        for need in OwnValuesNeed::all_of(variant) {
            let renders = self.own_renders(binding, &need.addon).await?;
            let Some(own) = renders.get(&need) else {
                return Ok(self.request_own_render(&ObjectKey::of(binding), &need));
            };
            let adapted = with_own_values(&manifests, variant, &need, own);
            if let Some(field) = adapted.lacking {
                return Ok(OwnValuesState::Failed(format!(
                    "the chart generates no value in {field} for this cluster; set it in spec.values"
                )));
            }
            manifests = adapted.manifests.into();
        }
        Ok(OwnValuesState::Added(manifests))
    }

    /// For a render that is in no version. The cluster gets no new values any more, so its last ones count. If
    /// the cluster has never had a value for a field, it gets the one from the hub's render.
    pub(super) async fn add_last_own_values(
        &self,
        binding: &Binding,
        variant: &[Arc<Manifest>],
        mut manifests: Arc<[Arc<Manifest>]>,
    ) -> Result<Arc<[Arc<Manifest>]>, ApiError> {
        for need in OwnValuesNeed::all_of(variant) {
            let renders = self.own_renders(binding, &need.addon).await?;
            let adapted = with_own_values(&manifests, variant, &need, renders.latest());
            manifests = adapted.manifests.into();
        }
        Ok(manifests)
    }

    async fn own_renders(
        &self,
        binding: &Binding,
        addon: &str,
    ) -> Result<Arc<OwnRenders>, ApiError> {
        let (cache, key) = (&self.world.addons.own_values, ObjectKey::of(binding));
        if let Some(known) = cache.get(&key, addon) {
            return Ok(known);
        }
        let stored =
            secret_values::read_own_renders(&self.writer, &binding.spec.target_cluster, addon);
        let stored = Arc::new(stored.await?);
        cache.put(&key, addon, Arc::clone(&stored));
        Ok(stored)
    }

    fn request_own_render(&self, binding: &ObjectKey, need: &OwnValuesNeed) -> OwnValuesState {
        let addons = &self.world.addons;
        let failure = match addons.of_actors.get(&ObjectKey::cluster(&need.addon)) {
            Some(_) => addons.own_values.request(binding, need),
            None => Some("it does not exist".to_owned()),
        };
        self.world.queues.addons.add(need.addon.clone());
        failure.map_or(OwnValuesState::Rendering, |why| {
            OwnValuesState::Failed(format!(
                "the hub can't generate this cluster's values for Addon {}: {why}",
                need.addon
            ))
        })
    }
}
