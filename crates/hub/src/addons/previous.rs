//! Reads the last render of an Addon, whose generated values the next one keeps.

use kube::ResourceExt;
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, RenderedEnvelope};
use windlass_api::names::SECRETS_NAMESPACE;
use windlass_api::registry::keys;
use windlass_cluster::ApiError;
use windlass_objects::ObjectId;
use windlass_objects::generated::GeneratedFields;
use windlass_objects::secret_values::{first_with_references, has_references};

use super::addon::AddonActor;
use super::envelopes;
use crate::caches::addons::addon_placement_name;

pub(super) struct PreviousRender {
    /// Without those whose values are missing.
    pub objects: Vec<Value>,
    /// Whether it is the render that the status describes.
    pub is_listed: bool,
    /// A message, if generated values are missing and not being rotated. Another render would replace them.
    pub lost_values: Option<String>,
}

impl PreviousRender {
    pub(super) fn of(addon: &Addon, envelopes: Vec<Value>, is_listed: bool) -> Self {
        let data = envelopes
            .into_iter()
            .filter_map(|mut it| match it["data"].take() {
                Value::Object(data) => Some(data.into_values()),
                _ => None,
            });
        let (lacking, objects): (Vec<_>, Vec<_>) = data.flatten().partition(has_references);
        let must_stay = |object: &&Value| {
            let rotations = addon.spec.options.rotations.as_ref();
            let asked = rotations.and_then(|it| it.get(ObjectId::of(object).name));
            GeneratedFields::of(object).is_some_and(|it| {
                !it.kept.is_empty() && asked.is_none_or(|asked| *asked <= it.rotation)
            })
        };
        Self {
            objects,
            is_listed: is_listed && lacking.is_empty(),
            lost_values: first_with_references(lacking.iter().filter(must_stay)).map(|it| {
                format!("the generated values of {it} can't be read from the Secrets in namespace {SECRETS_NAMESPACE}")
            }),
        }
    }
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
            let live = envelopes::read(&self.writer, envelope).await?;
            envelopes.extend(
                live.filter(|it| it.digest.is(&envelope.digest))
                    .map(|it| it.object),
            );
        }
        let is_listed = !listed.is_empty() && envelopes.len() == listed.len();
        let previous = PreviousRender::of(addon, envelopes, is_listed);
        let placement = ObjectKey::cluster(addon_placement_name(addon));
        let groups = self.world.groups_of(&placement);
        let Some((_, group)) = groups.latest().filter(|_| !previous.is_listed) else {
            return Ok(previous);
        };
        let mut envelopes = self.contents.objects(&placement, group).await?;
        envelopes.retain(|it| {
            let metadata = &it["metadata"];
            metadata["labels"][keys::ADDON] == addon.name_any()
                && metadata["annotations"][keys::ADDON_VOUCHED].is_string()
        });
        Ok(PreviousRender::of(addon, envelopes, false))
    }
}
