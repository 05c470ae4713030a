//! Gives the removal of an Addon the `pre-delete` hooks that its cluster's version lacks
//! ([`windlass_render::hooks::late`]). The Addon's actor renders them.

use std::sync::Arc;

use windlass_addons::placed::skipped_delete_hooks;
use windlass_api::ObjectKey;
use windlass_api::addon::extended::{ExtendedAddon, HookPolicy};
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_cluster::ApiError;
use windlass_plan::render::Refusal;
use windlass_render::hooks::late::{LateHookChoice, LateHooks, required_objects};
use windlass_render::hooks::objects_created_on_delete;
use windlass_render::manifest::Manifest;

use super::{Delivery, placement_key_of};

impl Delivery {
    /// None if the removal has no such hooks to run or to advise.
    pub(super) async fn late_hooks(
        &self,
        binding: &Binding,
        placement: Option<&Placement>,
        mode: RemovalMode,
    ) -> Result<Option<LateHooks>, ApiError> {
        let placement = placement.filter(|_| mode == RemovalMode::Placement);
        let Some(addon) = placement.and_then(|it| self.world.addons.deleted_owner_of(it)) else {
            return Ok(None);
        };
        let is_chosen = addon.options.hooks == Some(HookPolicy::RunWithDelete);
        let skipped = addon.status.as_ref().map(skipped_delete_hooks);
        let skipped = skipped.unwrap_or_default();
        if !is_chosen && skipped.is_empty() {
            return Ok(None);
        }
        Ok(match self.running_manifests(binding).await? {
            Some(running) if objects_created_on_delete(&running).next().is_some() => None,
            running if is_chosen => self.chosen_hooks(binding, &addon, running.as_deref()),
            running => running.map(|it| LateHooks {
                required: required_objects(&it),
                choice: LateHookChoice::Skipped(skipped),
            }),
        })
    }

    /// The version that a cluster has; none if its snapshot is gone, as in a foreground deletion.
    async fn running_manifests(
        &self,
        binding: &Binding,
    ) -> Result<Option<Arc<[Arc<Manifest>]>>, ApiError> {
        let status = binding.status.as_ref();
        let observed = status.and_then(|it| it.observed_resource_snapshot_name.as_ref());
        let name = observed.unwrap_or(&binding.spec.resource_snapshot_name);
        if name.is_empty() {
            return Ok(None);
        }
        let content = self.contents.get(&ObjectKey::cluster(name)).await?;
        let content = content.filter(|it| it.placement == placement_key_of(binding));
        Ok(content.map(|it| {
            let own = self.apply_overrides(binding, &it).manifests;
            own.unwrap_or_else(|_| Arc::clone(&it.manifests))
        }))
    }

    fn chosen_hooks(
        &self,
        binding: &Binding,
        addon: &ExtendedAddon,
        running: Option<&[Arc<Manifest>]>,
    ) -> Option<LateHooks> {
        let mut required = running.map(required_objects);
        let choice = match self.world.addons.last_renders.get(addon) {
            None => LateHookChoice::Rendering,
            Some(Err(why)) => LateHookChoice::Failed(why),
            Some(Ok(content)) => {
                objects_created_on_delete(&content.manifests).next()?;
                match self.apply_overrides(binding, &content).manifests {
                    Ok(rendered) => {
                        required.get_or_insert_with(|| required_objects(&rendered));
                        LateHookChoice::of(&rendered, running.unwrap_or_default())?
                    }
                    Err(Refusal::Override(why) | Refusal::Content(why)) => {
                        LateHookChoice::Failed(why)
                    }
                }
            }
        };
        Some(LateHooks {
            required: required.unwrap_or_default(),
            choice,
        })
    }
}
