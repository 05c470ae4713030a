//! Renders an Addon for single clusters, so that each has its own generated values
//! ([`windlass_objects::generated::own`]).

use futures::{FutureExt, StreamExt, stream};
use kube::ResourceExt;
use serde_json::Value;
use windlass_addons::manifests::Scopes;
use windlass_addons::placed::Outcome;
use windlass_addons::release::{ReleaseRenderRequest, RenderScope};
use windlass_api::addon::{Addon, AddonStatus};
use windlass_api::registry::reasons;
use windlass_api::values;
use windlass_cluster::ApiError;
use windlass_objects::Cluster;
use windlass_objects::generated::own::OwnRenders;
use windlass_plan::overrides::pinned::labels_for;

use super::addon::AddonActor;
use super::choice::choose_running_version;
use super::rendering::{self, LoadedArchive, outcome_message, render_matches_spec};
use crate::caches::addons::own_values::OwnRenderRequest;
use crate::secret_values;

/// The renders per download. The rest of the Addon's reconcile waits for them.
const BATCH: usize = 32;
const AT_ONCE: usize = 4;

/// What the renders of all clusters share.
struct OwnRenderInputs {
    held: LoadedArchive,
    helm: String,
}

impl AddonActor {
    /// Renders what delivery has asked for, and wakes those bindings.
    pub(super) async fn render_own_values(&self, addon: &Addon) -> Result<(), ApiError> {
        let (name, known) = (addon.name_any(), addon.status.clone().unwrap_or_default());
        let requests = self.world.addons.own_values.requests(&name, BATCH);
        if requests.is_empty() {
            return Ok(());
        }
        let inputs = match self.own_render_inputs(addon, &known).await? {
            // The limiter wakes the Addon.
            Err(Some(Outcome::Waits(why))) if why.reason == reasons::CHART_QUEUED => return Ok(()),
            Err(outcome) => {
                let why = outcome.map_or(
                    "its spec is not rendered yet; see its status".to_owned(),
                    outcome_message,
                );
                let all = self.world.addons.own_values.requests(&name, usize::MAX);
                all.iter().for_each(|it| self.fail_own_render(it, &why));
                return Ok(());
            }
            Ok(inputs) => inputs,
        };
        let scopes = Scopes::of(self.discovery.preferred().await?);
        let shared = self
            .read_previous_render(addon, known.envelopes.as_deref().unwrap_or_default())
            .await?;
        let release = ReleaseRenderRequest {
            renderer: &self.renderer,
            helm: &inputs.helm,
            addon: &name,
            request: &rendering::render_request(
                addon,
                known.chart_digest.clone().unwrap_or_default(),
            ),
            options: &addon.spec.options,
            archive: &inputs.held.archive.bytes,
            scope_of: &|group: &str, kind: &str| scopes.get(group, kind),
            fleet: &Default::default(),
            previous: &shared.objects,
            previous_version: rendering::rendered_version(addon, &known),
            scope: RenderScope::All,
        };
        let renders = Vec::from_iter(
            requests
                .iter()
                .map(|it| self.answer_request(&release, it).boxed()),
        );
        let results: Vec<_> = stream::iter(renders)
            .buffer_unordered(AT_ONCE)
            .collect()
            .await;
        results.into_iter().collect::<Result<(), _>>()?;
        if requests.len() == BATCH {
            self.world.queues.addons.add(name.clone());
        }
        Ok(())
    }

    /// The error is none if the spec is ahead of the last render, whose values the hub no longer knows.
    async fn own_render_inputs(
        &self,
        addon: &Addon,
        known: &AddonStatus,
    ) -> Result<Result<OwnRenderInputs, Option<Outcome>>, ApiError> {
        if !render_matches_spec(addon, known) {
            return Ok(Err(None));
        }
        let inputs = async {
            let chosen = choose_running_version(&self.world.addons, addon, known)?;
            Ok::<_, Outcome>((chosen, self.renderer.version().await?))
        };
        Ok(match inputs.await {
            Ok((chosen, helm)) => {
                let held = self.fetch_archive(addon, &chosen).await?;
                held.map(|held| OwnRenderInputs { held, helm })
                    .map_err(Some)
            }
            Err(outcome) => Err(Some(outcome)),
        })
    }

    /// The Secret is written first, so that no cluster gets a value that the hub can lose.
    async fn answer_request(
        &self,
        release: &ReleaseRenderRequest<'_>,
        request: &OwnRenderRequest,
    ) -> Result<(), ApiError> {
        let cache = &self.world.addons.own_values;
        let Some(binding) = self.world.bindings.get(&request.binding) else {
            cache.forget(&request.binding);
            return Ok(());
        };
        let name = &binding.spec.target_cluster;
        let member = self.world.cluster(name);
        let labels = member
            .as_deref()
            .map(values::labels_and_values)
            .unwrap_or_default();
        let cluster = Cluster {
            name,
            labels: &labels_for(&binding, &labels),
        };
        let objects = match render_for_cluster(release, request, cluster).await {
            Ok(objects) => objects,
            Err(why) => {
                self.fail_own_render(request, &why);
                return Ok(());
            }
        };
        let mut renders = OwnRenders::clone(&request.earlier);
        renders.add(&request.need, objects);
        match secret_values::write_own_renders(&self.writer, name, release.addon, &renders).await {
            Ok(()) => {
                cache.put(&request.binding, release.addon, renders.into());
                self.world.queues.bindings.add(request.binding.clone());
            }
            Err(ApiError::Rejected(why)) => self.fail_own_render(request, &why),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn fail_own_render(&self, request: &OwnRenderRequest, why: &str) {
        if self.world.addons.own_values.fail(request, why) {
            self.world.queues.bindings.add(request.binding.clone());
        }
    }
}

async fn render_for_cluster(
    release: &ReleaseRenderRequest<'_>,
    request: &OwnRenderRequest,
    cluster: Cluster<'_>,
) -> Result<Vec<Value>, String> {
    if !request.need.fits(release.previous) {
        return Err(
            "this version generates other fields than the latest one; roll that out".to_owned(),
        );
    }
    let rendered = release
        .render_for_cluster(cluster, request.earlier.latest())
        .await;
    rendered.map_err(outcome_message)
}
