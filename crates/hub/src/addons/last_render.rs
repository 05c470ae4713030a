//! The render whose `pre-delete` hooks run for a deleted Addon, on clusters whose version lacks them. It is not written
//! anywhere, so nothing else of it can roll out.

use std::sync::Arc;

use kube::ResourceExt;
use serde_json::Value;
use windlass_addons::pack::Envelope;
use windlass_addons::placed::{Outcome, skipped_delete_hooks};
use windlass_addons::release::{self, RenderScope};
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::addon::render::HookPolicy;
use windlass_cluster::ApiError;
use windlass_plan::content::{Content, hashes_of};
use windlass_plan::render;

use super::addon::AddonActor;
use super::choice::choose_running_version;
use super::rendering::{self, AddonRenderJob, outcome_message};
use crate::caches::addons::addon_placement_name;

impl AddonActor {
    /// Renders a deleted Addon if it runs `pre-delete` hooks, and wakes its removals if that changes anything.
    pub(super) async fn update_last_render(&self, addon: &Addon) -> Result<(), ApiError> {
        let renders = &self.world.addons.last_renders;
        let is_changed = match (addon.spec.options.hooks, renders.get(addon)) {
            (Some(HookPolicy::RunWithDelete), Some(Ok(_))) => false,
            (Some(HookPolicy::RunWithDelete), before) => {
                let objects = Box::pin(self.objects_with_delete_hooks(addon)).await?;
                let render = objects.map(|it| self.content_of(addon, it));
                let render = render.map_err(outcome_message);
                let is_changed = before.is_none_or(|it| it.as_ref().err() != render.as_ref().err());
                renders.put(addon, render);
                is_changed
            }
            _ => renders.forget(&addon.name_any()),
        };
        if is_changed {
            let placement = ObjectKey::cluster(addon_placement_name(addon));
            for binding in self.world.bindings_of(&placement) {
                self.world.queues.bindings.add(ObjectKey::of(&*binding));
            }
        }
        Ok(())
    }

    /// This needs Helm and the repository only if the current render has left such hooks out.
    async fn objects_with_delete_hooks(
        &self,
        addon: &Addon,
    ) -> Result<Result<Vec<Value>, Outcome>, ApiError> {
        let known = addon.status.clone().unwrap_or_default();
        if skipped_delete_hooks(&known).is_empty() {
            let listed = known.envelopes.as_deref().unwrap_or_default();
            return Ok(Ok(self.read_previous_render(addon, listed).await?.objects));
        }
        let inputs = async {
            let chosen = choose_running_version(&self.world.addons, addon, &known)?;
            let fleet = self.group_clusters_by_values(addon);
            let fleet = fleet.map_err(Outcome::Refused)?;
            Ok::<_, Outcome>((chosen, fleet, self.renderer.version().await?))
        };
        let (chosen, fleet, helm) = match inputs.await {
            Ok(inputs) => inputs,
            Err(outcome) => return Ok(Err(outcome)),
        };
        let chart = chosen.version.digest.as_ref();
        let request =
            rendering::render_request(addon, chart.unwrap_or(&chosen.version.version).clone());
        let job = AddonRenderJob {
            chosen: &chosen,
            fleet: &fleet,
            helm: &helm,
            digest: release::digest(&request, &addon.spec.options, &helm),
            scope: RenderScope::All,
        };
        let made = self.render_unless_rejected(addon, &known, &job, None);
        Ok(made.await?.map(|it| {
            let envelopes = it.envelopes.into_iter();
            envelopes.flat_map(|it| it.data.into_values()).collect()
        }))
    }

    /// The objects as a snapshot of the Addon's placement would have them.
    fn content_of(&self, addon: &Addon, objects: Vec<Value>) -> Arc<Content> {
        let numbered = objects.into_iter().enumerate();
        let envelope = Envelope {
            namespace: None,
            name: addon.name_any(),
            data: numbered.map(|(at, it)| (at.to_string(), it)).collect(),
        };
        let opened = render::open(vec![envelope.to_selected_object()], &[], &self.filter);
        Arc::new(Content {
            placement: ObjectKey::cluster(addon_placement_name(addon)),
            name: String::new(),
            index: 0,
            hash: String::new(),
            hashes: hashes_of(&[]),
            manifests: opened.manifests,
            selected: opened.selected,
            problems: opened.problems,
        })
    }
}
