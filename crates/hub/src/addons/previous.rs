//! Reads the last render of an Addon, whose generated values the next one keeps.

use kube::ResourceExt;
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, RenderedEnvelope};
use windlass_api::registry::keys;
use windlass_cluster::ApiError;
use windlass_plan::selection::renders::content;

use super::addon::AddonActor;
use super::envelopes::envelope_api_resource;
use crate::caches::addons::addon_placement_name;

pub(super) struct PreviousRender {
    pub objects: Vec<Value>,
    /// Whether it is the render that the status describes.
    pub is_listed: bool,
}

impl AddonActor {
    /// After a crash or a restore, the envelopes may not match the status. The placement's last version counts then.
    pub(super) async fn read_previous_render(
        &self,
        addon: &Addon,
        listed: &[RenderedEnvelope],
    ) -> Result<PreviousRender, ApiError> {
        let mut envelopes = Vec::new();
        for envelope in listed {
            let (kind, namespace) = (
                envelope_api_resource(envelope),
                envelope.namespace.as_deref(),
            );
            let live = self
                .writer
                .get_dyn(&kind, namespace, &envelope.name)
                .await?;
            envelopes.extend(
                live.map(|it| it.data)
                    .filter(|it| content(it).is(&envelope.digest)),
            );
        }
        let is_listed = !listed.is_empty() && envelopes.len() == listed.len();
        let groups = self
            .world
            .groups_of(&ObjectKey::cluster(addon_placement_name(addon)));
        if !is_listed && let Some((_, group)) = groups.latest() {
            envelopes = self.contents.objects(group).await?;
            envelopes.retain(|it| {
                let metadata = &it["metadata"];
                metadata["labels"][keys::ADDON] == addon.name_any()
                    && metadata["annotations"][keys::ADDON_VOUCHED].is_string()
            });
        }
        let data = envelopes
            .into_iter()
            .filter_map(|mut it| match it["data"].take() {
                Value::Object(data) => Some(data.into_values()),
                _ => None,
            });
        Ok(PreviousRender {
            objects: data.flatten().collect(),
            is_listed,
        })
    }
}
