//! Gives the removal of an Addon the `pre-delete` hooks that its cluster's version lacks
//! ([`windlass_objects::hooks::late`]). The Addon's actor renders them.

use std::sync::Arc;

use windlass_addons::placed::skipped_delete_hooks;
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::addon::render::HookPolicy;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_cluster::ApiError;
use windlass_objects::hooks::late::{LateHookChoice, LateHooks, required_objects};
use windlass_objects::hooks::{Hook, objects_created_on_delete};
use windlass_objects::manifest::Manifest;
use windlass_plan::render::Refusal;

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
        let is_chosen = addon.spec.options.hooks == Some(HookPolicy::RunWithDelete);
        let skipped = addon.status.as_ref().map(skipped_delete_hooks);
        let skipped = skipped.unwrap_or_default();
        if !is_chosen && skipped.is_empty() {
            return Ok(None);
        }
        let running = self.running_manifests(binding).await?;
        let running = running.as_deref();
        if running.is_some_and(|it| objects_created_on_delete(it).next().is_some()) {
            return Ok(None);
        }
        match is_chosen {
            true => {
                self.chosen_hooks(binding, &addon, running, !skipped.is_empty())
                    .await
            }
            false => Ok(Some(LateHooks {
                required: running.map(required_objects).unwrap_or_default(),
                choice: LateHookChoice::Skipped(skipped),
            })),
        }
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

    /// `is_new_choice`: the Addon's last version has skipped the hooks. Otherwise that version has them, and a gate may
    /// have kept it from this cluster. Its hooks then run only if they are all that the cluster lacks.
    async fn chosen_hooks(
        &self,
        binding: &Binding,
        addon: &Addon,
        running: Option<&[Arc<Manifest>]>,
        is_new_choice: bool,
    ) -> Result<Option<LateHooks>, ApiError> {
        let mut required = running.map(required_objects);
        let choice = match self.world.addons.last_renders.get(addon) {
            None => Some(LateHookChoice::Rendering),
            Some(Err(why)) => Some(LateHookChoice::Failed(why)),
            Some(Ok(content))
                if objects_created_on_delete(&content.manifests)
                    .next()
                    .is_none() =>
            {
                None
            }
            Some(Ok(content)) => {
                let overridden = self.apply_overrides(binding, &content);
                match overridden.manifests {
                    Ok(rendered)
                        if is_new_choice
                            || running.is_some_and(|it| differs_only_in_hooks(&rendered, it)) =>
                    {
                        required.get_or_insert_with(|| required_objects(&rendered));
                        let rendered = self
                            .add_last_own_values(binding, &overridden.variant, rendered)
                            .await?;
                        LateHookChoice::of(&rendered, running.unwrap_or_default())
                    }
                    Err(Refusal::Override(why) | Refusal::Content(why)) if is_new_choice => {
                        Some(LateHookChoice::Failed(why))
                    }
                    _ => None,
                }
            }
        };
        Ok(choice.map(|choice| LateHooks {
            required: required.unwrap_or_default(),
            choice,
        }))
    }
}

/// Whether a cluster runs the ordinary objects of a render, and no others. A render lacks the release's Namespace.
fn differs_only_in_hooks(rendered: &[Arc<Manifest>], running: &[Arc<Manifest>]) -> bool {
    let is_ordinary = |it: &&Arc<Manifest>| Hook::from_manifest(it).is_none();
    let mut new = rendered.iter().filter(is_ordinary);
    let mut old = running.iter().filter(is_ordinary);
    new.all(|new| running.iter().any(|old| old.object == new.object))
        && old.all(|old| old.envelope.is_none() || rendered.iter().any(|new| new.id == old.id))
}
