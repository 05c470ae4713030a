//! Puts a cluster's own generated values into its manifests ([`windlass_render::generated::own`]). The Addon's actor
//! renders them.

use std::sync::Arc;

use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, values};
use windlass_cluster::ApiError;
use windlass_plan::content::Content;
use windlass_plan::overrides::pinned::labels_for;
use windlass_plan::render::variant_manifests;
use windlass_render::generated::has_generated_fields;
use windlass_render::generated::own::{OwnRenders, OwnValuesNeed, with_own_values};
use windlass_render::manifest::Manifest;

use super::Delivery;
use crate::secret_values;

pub(super) enum OwnValuesState {
    Added(Arc<[Arc<Manifest>]>),
    /// The Addon's actor wakes the binding.
    Rendering,
    Failed(String),
}

impl Delivery {
    pub(super) async fn add_own_values(
        &self,
        binding: &Binding,
        content: &Content,
        mut manifests: Arc<[Arc<Manifest>]>,
    ) -> Result<OwnValuesState, ApiError> {
        if !has_generated_fields(&manifests) {
            return Ok(OwnValuesState::Added(manifests));
        }
        let (key, name) = (ObjectKey::of(binding), &binding.spec.target_cluster);
        let cluster = self.world.cluster(name);
        let labels = cluster
            .as_deref()
            .map(values::labels_and_values)
            .unwrap_or_default();
        // The labels may have changed since the manifests were rendered. That wakes the binding.
        let Ok(variant) = variant_manifests(content, name, &labels_for(binding, &labels)) else {
            return Ok(OwnValuesState::Rendering);
        };
        for need in OwnValuesNeed::all_of(&variant) {
            let renders = self.own_renders(binding, &need.addon).await?;
            let Some(own) = renders.get(&need) else {
                return Ok(self.request_own_render(&key, &need));
            };
            match with_own_values(&manifests, &variant, &need, own) {
                Ok(adapted) => manifests = adapted.into(),
                Err(why) => return Ok(OwnValuesState::Failed(why)),
            }
        }
        Ok(OwnValuesState::Added(manifests))
    }

    /// For a render that is in no version. The cluster gets no new values any more, so its last ones count.
    pub(super) async fn add_last_own_values(
        &self,
        binding: &Binding,
        mut manifests: Arc<[Arc<Manifest>]>,
    ) -> Result<Arc<[Arc<Manifest>]>, ApiError> {
        for need in OwnValuesNeed::all_of(&manifests) {
            let renders = self.own_renders(binding, &need.addon).await?;
            if let Ok(adapted) = with_own_values(&manifests, &manifests, &need, renders.latest()) {
                manifests = adapted.into();
            }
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
