//! The actor of an Addon: selects a version, renders it if necessary, and passes the render to a placement.
//!
//! The order ensures that the state is valid after each write: first an existing placement gets the Addon's class and
//! dependencies; then the status records the new render and the content of its envelopes; then the envelopes are
//! written; then the placement is created or changed; then old envelopes are deleted. Until the envelopes match the
//! list in the status, selection leaves everything unchanged (`select::renders`). The Addon owns all these objects, so
//! they are deleted with it. The namespace stays.

use std::sync::Arc;
use std::time::Duration;

use super::rendering::{is_render_in_status, render_matches_spec};
use super::status::update_conditions;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use windlass_addons::placed::{self, Outcome, Placed, Terms, Why};
use windlass_addons::release::fleet::FleetVariants;
use windlass_addons::release::{self, RenderScope};
use windlass_addons::render::{RenderFault, RenderRequest};
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, AddonStatus, RenderedEnvelope};
use windlass_api::registry::reasons;
use windlass_cluster::clock::Instant;
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, clock};
use windlass_migrate::addon::standing_refusal;
use windlass_plan::selection::renders::identity;
use windlass_status::conditions::time;

use super::addon::AddonActor;
use super::choice::{self, ChosenVersion};
use super::progress::render_progress;
use super::progress::running::update_running_charts;
use super::rendering::{AddonRenderJob, LoadedArchive, PackedRender};
use super::{envelopes, placement, rendering};
use crate::caches::addons::addon_placement_name;
use crate::worker::run_worker;

/// Delay before the hub rechecks something that it does not watch ([`poll_interval`]).
const POLL_INTERVAL: Duration = Duration::from_secs(20);
/// Delay before an expensive retry, used instead of [`POLL_INTERVAL`].
const LATER: Duration = Duration::from_mins(5);

impl AddonActor {
    /// Reconciles Addons until the queue is closed.
    pub(crate) async fn work(self) {
        let queue = self.world.queues.addons.clone();
        run_worker(queue, "addon", |name| {
            let this = self.clone();
            async move { this.process(&name).await }
        })
        .await;
    }

    async fn process(&self, name: &str) -> Result<Next, ApiError> {
        let began = clock::monotonic();
        let next = self.reconcile(name, began).await;
        // If the Addon didn't ask for a permit again, it has changed or can't be reconciled now. Let other Addons go
        // first.
        self.limiter.remove_stale_waiter(name, began);
        next
    }

    async fn reconcile(&self, name: &str, began: Instant) -> Result<Next, ApiError> {
        let found = self.world.addons.of_actors.get(&ObjectKey::cluster(name));
        let addon = match found {
            Some(addon) if addon.metadata.deletion_timestamp.is_none() => {
                self.ensure_finalizer(addon).await?
            }
            ended => {
                let next = match ended {
                    Some(addon) => self.reconcile_deletion(addon).await?,
                    None => {
                        // A deletion may render, too.
                        self.refused.lock().remove(name);
                        self.world.addons.last_renders.forget(name);
                        Next::Event
                    }
                };
                self.forget(name);
                return Ok(next);
            }
        };
        Box::pin(self.render_own_values(&addon)).await?;
        let mut known = addon.status.clone().unwrap_or_default();
        update_running_charts(&self.world, &addon, &mut known);
        let ungated = placement::ensure_gates(&self.world, &self.writer, &addon).await?;
        let now = clock::now();
        if let Some(left) = remaining_backoff(&addon, &known, now).filter(|_| ungated.is_none()) {
            self.ensure_running_envelopes(&addon, &known).await?;
            // The timeout may expire even if the reconcile failed.
            let generation = addon.metadata.generation.unwrap_or_default();
            let (status, ends) = placed::again(&known, generation, Terms::of(&addon, &known), now);
            self.write_status(&addon, &status).await?;
            let ends = ends.map(|ends| delay_past_deadline(ends.duration_since(now)));
            return Ok(Next::After(ends.into_iter().fold(left, Duration::min)));
        }
        known.placement = Some(addon_placement_name(&addon));
        // Use only what this reconcile has read and written. Later changes belong to the next reconcile.
        let mut live = addon;
        let (outcome, later) = match ungated {
            Some(outcome) => {
                self.ensure_running_envelopes(&live, &known).await?;
                (outcome, None)
            }
            None => self.reconcile_spec(&mut live, &mut known).await?,
        };
        if let Some(left) = self
            .limiter
            .remaining_grace_period(name, began, clock::monotonic())
        {
            return Ok(Next::After(left));
        }
        // A render takes time, and the conditions have read the placement after it.
        update_running_charts(&self.world, &live, &mut known);
        let poll = poll_interval(&outcome);
        let again = update_conditions(&mut known, &live, outcome).map(delay_past_deadline);
        self.write_status(&live, &known).await?;
        let again = again.into_iter().chain(later).chain(poll).min();
        Ok(again.map_or(Next::Event, Next::After))
    }

    /// Drops the state of a deleted Addon. Garbage collection and the placement remove its objects.
    fn forget(&self, name: &str) {
        self.tried.lock().remove(name);
        self.seen.forget(name);
        self.world.addons.wanted.forget_addon(name);
        // The content of these envelopes no longer belongs to a render, although the envelopes have not changed.
        for (namespaced, meta) in self.world.addons.envelopes_of(name) {
            let envelope = envelopes::status_entry_without_digest(namespaced, &meta);
            self.resources.relisted(name, &envelope);
        }
    }

    /// Updates everything to the Addon's spec as far as possible, and returns when to reconcile again if nothing
    /// changes. `known` is the status, which this updates.
    async fn reconcile_spec(
        &self,
        live: &mut Arc<Addon>,
        known: &mut AddonStatus,
    ) -> Result<(Outcome, Option<Duration>), ApiError> {
        let addon = Arc::clone(live);
        let addon = &*addon;
        if let Some(why) = rendering::check_target_namespace(addon, &self.filter) {
            return Ok((Outcome::Refused(why), None));
        }
        let fleet = match standing_refusal(addon) {
            Some(refusal) => Err(Why::new(refusal.reason, refusal.message)),
            None => self.group_clusters_by_values(addon),
        };
        let fleet = match fleet {
            Ok(fleet) => fleet,
            Err(why) => {
                self.ensure_running_envelopes(live, known).await?;
                return Ok((Outcome::Refused(why), None));
            }
        };
        fleet.update_cluster_counts(&mut known.details);
        let chosen = match choice::choose_version(&self.world.addons, addon, known) {
            Ok(chosen) => chosen,
            Err(outcome) => {
                self.ensure_running_envelopes(live, known).await?;
                return Ok((outcome, None));
            }
        };
        known.available_version.clone_from(&chosen.held_back);
        let Err(outcome) = self.ensure_rendered(live, known, &chosen, &fleet).await? else {
            return Ok((self.update_placement_and_prune(live, known).await?, None));
        };
        let holds = self.ensure_running_envelopes(live, known).await?;
        // The user has changed nothing: only the chart's version is new. The running version is still valid.
        if !holds || !render_matches_spec(live, known) || self.lacks_variant(live, known, &fleet) {
            return Ok((outcome, None));
        }
        tracing::warn!(
            ?outcome,
            "the Addon's resources stay as they are because the new version can't be rendered"
        );
        if !chosen.is_kept {
            known.available_version = Some(chosen.version.version.clone());
        }
        Ok((
            self.update_placement_and_prune(live, known).await?,
            Some(LATER),
        ))
    }

    /// Restores the envelopes of the running version if necessary, even if the rest of the reconcile fails. Returns
    /// whether all of them exist.
    async fn ensure_running_envelopes(
        &self,
        addon: &Addon,
        known: &AddonStatus,
    ) -> Result<bool, ApiError> {
        match &known.envelopes {
            Some(listed) if !listed.is_empty() => {
                self.verify_or_restore_envelopes(addon, known, listed).await
            }
            _ => Ok(false),
        }
    }

    /// Whether clusters need a variant that the hub has not tried to render with their values.
    fn lacks_variant(&self, addon: &Addon, known: &AddonStatus, fleet: &FleetVariants) -> bool {
        let missing = fleet.missing_variants_digest(&known.details);
        missing.is_some_and(|it| self.tried.lock().get(&addon.name_any()) != Some(&it))
    }

    /// Updates the envelopes to the Addon's spec if necessary.
    async fn ensure_rendered(
        &self,
        live: &mut Arc<Addon>,
        known: &mut AddonStatus,
        chosen: &ChosenVersion,
        fleet: &FleetVariants,
    ) -> Result<Result<(), Outcome>, ApiError> {
        let RenderInput { request, archive } = match self.render_input(live, known, chosen).await? {
            Ok(render_input) => render_input,
            Err(outcome) => return Ok(Err(outcome)),
        };
        // Another Helm causes no render. It applies at the Addon's next change.
        let recorded = known.helm_version.as_deref().unwrap_or_default();
        let recorded = release::digest(&request, &live.spec.options, recorded);
        let listed = known.envelopes.clone().unwrap_or_default();
        let is_current = is_render_in_status(known, recorded)
            && !self.is_assumed_scope_known(known).await?
            && self
                .verify_or_restore_envelopes(live, known, &listed)
                .await?;
        if is_current && !self.lacks_variant(live, known, fleet) {
            return Ok(Ok(()));
        }
        let helm = match self.renderer.version().await {
            Ok(version) => version,
            Err(error) => return Ok(Err(error.into())),
        };
        let (scope, digest) = match is_current {
            true => (RenderScope::MissingVariants, recorded),
            false => (
                RenderScope::All,
                release::digest(&request, &live.spec.options, &helm),
            ),
        };
        let job = AddonRenderJob {
            chosen,
            fleet,
            helm: &helm,
            digest,
            scope,
        };
        self.render_and_write(live, known, &job, archive).await
    }

    /// Whether the hub now knows the scope of a kind whose scope the last render had to assume.
    async fn is_assumed_scope_known(&self, known: &AddonStatus) -> Result<bool, ApiError> {
        let Some(assumed) = &known.assumed_kinds else {
            return Ok(false);
        };
        let kinds = self.discovery.preferred().await?;
        Ok(kinds.iter().any(|kind| {
            let (name, group) = (&kind.resource.kind, &kind.resource.group);
            assumed.contains(&format!("{name}.{group}"))
        }))
    }

    /// The input for a render. It includes the archive if the chart's digest is known only from the archive.
    async fn render_input(
        &self,
        addon: &Addon,
        known: &AddonStatus,
        chosen: &ChosenVersion,
    ) -> Result<Result<RenderInput, Outcome>, ApiError> {
        if let Some(request) = rendering::render_request_for_version(addon, known, chosen) {
            return Ok(Ok(RenderInput {
                request,
                archive: None,
            }));
        }
        Ok(self
            .fetch_archive(addon, chosen)
            .await?
            .map(|held| RenderInput {
                request: rendering::render_request(addon, held.archive.digest.to_string()),
                archive: Some(held),
            }))
    }

    /// Whether the envelopes have the content that the status lists. Tries to repair them first if they don't.
    async fn verify_or_restore_envelopes(
        &self,
        addon: &Addon,
        known: &AddonStatus,
        listed: &[RenderedEnvelope],
    ) -> Result<bool, ApiError> {
        Ok(envelopes::are_all_up_to_date(self, addon, listed).await?
            || self.restore_envelopes(addon, known, listed).await?)
    }

    /// Renders the chart, and writes the result.
    async fn render_and_write(
        &self,
        live: &mut Arc<Addon>,
        known: &mut AddonStatus,
        job: &AddonRenderJob<'_>,
        archive: Option<LoadedArchive>,
    ) -> Result<Result<(), Outcome>, ApiError> {
        let made = match self
            .render_unless_rejected(live, known, job, archive)
            .await?
        {
            Ok(made) => made,
            Err(outcome) => return Ok(Err(outcome)),
        };
        if let Some(outcome) = envelopes::find_name_conflict(self, live, &made.envelopes).await? {
            return Ok(Err(outcome));
        }
        self.publish_render(live, known, job, made).await
    }

    /// Restores the envelopes from the content that the placement has stored. This needs neither the repository nor
    /// Helm, and keeps random values. Returns false if the snapshots lack some content.
    async fn restore_envelopes(
        &self,
        addon: &Addon,
        known: &AddonStatus,
        listed: &[RenderedEnvelope],
    ) -> Result<bool, ApiError> {
        let placement = ObjectKey::cluster(known.placement.as_deref().unwrap_or_default());
        let groups = self.world.groups_of(&placement);
        let render = known.render_digest.as_deref().map(str::parse);
        let (Some((_, group)), Some(Ok(render))) = (groups.latest(), render) else {
            return Ok(false);
        };
        let objects = self.contents.objects(&placement, group).await?;
        let found = listed
            .iter()
            .map(|listed| envelopes::find_listed_envelope(&objects, listed));
        let Some(envelopes) = found.collect::<Option<Vec<_>>>() else {
            return Ok(false);
        };
        if envelopes::find_name_conflict(self, addon, &envelopes)
            .await?
            .is_some()
        {
            return Ok(false);
        }
        Ok(envelopes::write(self, addon, &envelopes, render, None)
            .await?
            .is_ok())
    }

    /// Records the new render in the status, then writes its envelopes.
    async fn publish_render(
        &self,
        live: &mut Arc<Addon>,
        known: &mut AddonStatus,
        job: &AddonRenderJob<'_>,
        made: PackedRender,
    ) -> Result<Result<(), Outcome>, ApiError> {
        known.version = Some(job.chosen.version.version.clone());
        known.chosen_for = Some(live.spec.chart.clone());
        known.chart_digest = Some(made.chart_digest);
        let (digest, listed) = (
            job.digest.to_string(),
            envelopes::status_entries(&made.envelopes),
        );
        // If the hub died before it had written all envelopes, the status has not changed.
        if known.render_digest.as_ref() != Some(&digest)
            || known.envelopes.as_ref() != Some(&listed)
        {
            known.rendered_at = Some(time(clock::now()));
        }
        known.render_digest = Some(digest);
        // The version must stay the one in the digest.
        if job.scope == RenderScope::All {
            known.helm_version = Some(job.helm.to_owned());
        }
        known.details = made.details;
        job.fleet.update_cluster_counts(&mut known.details);
        known.envelopes = Some(listed);
        known.objects = Some(made.objects);
        known.skipped_hooks = (!made.skipped_hooks.is_empty()).then_some(made.skipped_hooks);
        known.assumed_kinds = (!made.assumed.is_empty()).then_some(made.assumed);
        known.not_reproducible = (!made.is_reproducible).then_some(true);
        let writing = Outcome::Rendered(Placed::Progressing(
            "The hub is writing the rendered chart.".into(),
        ));
        update_conditions(known, live, writing);
        *live = self.write_status(live, known).await?;
        match job.fleet.missing_variants_digest(&known.details) {
            Some(missing) => self.tried.lock().insert(live.name_any(), missing),
            None => self.tried.lock().remove(&live.name_any()),
        };
        let own = made.namespace.as_ref();
        let written = envelopes::write(self, live, &made.envelopes, job.digest, own).await?;
        for envelope in known.envelopes.iter().flatten() {
            self.resources.relisted(&live.name_any(), envelope);
        }
        Ok(written)
    }

    /// Updates the placement, then deletes what earlier renders left over.
    async fn update_placement_and_prune(
        &self,
        addon: &Addon,
        known: &AddonStatus,
    ) -> Result<Outcome, ApiError> {
        let listed = known.envelopes.clone().unwrap_or_default();
        if let Err(placed) =
            placement::ensure_placement(&self.world, &self.writer, addon, &self.filter, &listed)
                .await?
        {
            return Ok(Outcome::Rendered(placed));
        }
        envelopes::prune(self, addon, &listed).await?;
        let render = identity(&listed).to_string();
        Ok(Outcome::Rendered(render_progress(
            &self.world,
            addon,
            &render,
        )))
    }
}

/// The input for Helm.
struct RenderInput {
    request: RenderRequest,
    archive: Option<LoadedArchive>,
}

/// How soon to recheck something that the hub does not watch: objects of other owners, Helm, a repository or an
/// admission policy.
fn poll_interval(outcome: &Outcome) -> Option<Duration> {
    match outcome {
        Outcome::Refused(why)
            if why.reason == reasons::ENVELOPE_CONFLICT || RenderFault::is_of_helm(why.reason) =>
        {
            Some(POLL_INTERVAL)
        }
        Outcome::Waits(why) if why.reason == reasons::VERSION_LOOKED_FOR => Some(POLL_INTERVAL),
        Outcome::Refused(_) | Outcome::Rendered(Placed::Refused(_) | Placed::Failed(_)) => {
            Some(LATER)
        }
        _ => None,
    }
}

/// Returns a delay slightly longer than `left`, so that the deadline has passed when it ends.
fn delay_past_deadline(left: SignedDuration) -> Duration {
    left.unsigned_abs() + Duration::from_millis(10)
}

/// How long to wait after a failed attempt, unless the spec has changed.
fn remaining_backoff(addon: &Addon, known: &AddonStatus, now: Timestamp) -> Option<Duration> {
    let Time(next) = known.next_attempt_time.as_ref()?;
    let same = known.observed_generation == addon.metadata.generation;
    let left = next.duration_since(now);
    let left = Duration::try_from(left).ok()?;
    // Ignore a retry time in the far future, because it comes from a different clock.
    (same && !left.is_zero() && left < Duration::from_mins(12)).then_some(left)
}
