//! Makes one version of one sync. While Argo CD or Flux is writing, a placement keeps its last decision. Holding only
//! the snapshot back would roll out the commit's overrides and policy with the old objects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Client;
use kube::ResourceExt;
use kube::core::ApiResource;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::addon::Addon;
use windlass_api::conditions::Reason;
use windlass_api::gitops::{GitOpsTool, SYNC_PAUSE};
use windlass_api::registry::condition_types::READY;
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{ObjectKey, overrides};
use windlass_cluster::ApiError;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::clock::{self, Instant};
use windlass_plan::owner::override_kind;
use windlass_plan::planner::bindings::behind;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::listed::AppEnvelopeList;
use windlass_status::conditions::is_true;
use windlass_status::kubefleet::is_namespace;

use super::actor::Actor;
use super::debounce::SyncWait;
use super::state::PlacementReconcileState;
use super::sync_inputs::{SeenObjects, SeenSpec, SpecKey, SyncInputs};
use crate::caches::overrides::cached::CachedOverrideKind;
use crate::select::tool_write::ToolWrite;

impl Actor {
    /// Keeps the last decision if a tool is writing. The state has the writes that the hub saw before `read_at`.
    pub(super) async fn hold_during_sync(
        &self,
        state: &mut PlacementReconcileState,
        read_at: Instant,
    ) {
        if let Some(SelectError::Pending(_) | SelectError::Api { .. }) = state.observed.unselected {
            return;
        }
        let key = state.observed.key();
        let (mut seen, mut wait) = {
            let mut memory = self.memory.entry(key.clone()).or_default();
            (std::mem::take(&mut memory.sync_inputs), memory.sync_wait)
        };
        // Some writes make no version, such as those of a count that an autoscaler sets.
        let of_objects = self.writer_of_objects(state, &mut seen);
        let of_objects = of_objects.filter(|_| wait.is_some() || has_new_content(&state.observed));
        let of_specs = self.writer_of_specs(&state.observed, &mut seen).await;
        let (observed, now) = (&mut state.observed, clock::monotonic());
        if let Some(tool) = of_objects.or(of_specs) {
            wait = Some(SyncWait::after_write(wait, tool, now));
        }
        // The rest of a commit must not overtake a snapshot that waits for another reason.
        let is_late = observed.snapshot_waits && observed.refused.is_none();
        let wait = wait.filter(|it| is_late || !it.has_paused(read_at));
        if let Some(mut memory) = self.memory.get_mut(&key) {
            (memory.sync_inputs, memory.sync_wait) = (seen, wait);
        }
        let Some(wait) = wait else {
            return;
        };
        let is_overdue = wait.is_overdue(read_at);
        if !wait.has_paused(read_at) {
            // After an overdue sync, the next one waits only if a reconcile has seen the pause.
            let next = if is_overdue {
                wait.pause_end()
            } else {
                wait.end()
            };
            state.timers.push(next.saturating_duration_since(now));
        }
        if is_overdue {
            return;
        }
        // What is wrong with half a commit is not worth a report.
        (observed.snapshot_waits, observed.kept) = (true, None);
        observed.held_edit = None;
        // The tool is about to read Ready, so neither the pacing nor an incomplete render may delay its end.
        observed.status_waits &= !is_true(observed.placement.conditions(), READY);
        let message = format!(
            "{} is syncing; the hub continues {} s after its last write",
            wait.tool,
            SYNC_PAUSE.as_secs()
        );
        self.keep_last_decision(state, SelectError::Unwritten(message))
            .await;
    }

    /// Whether [`Self::hold_during_sync`] will keep the last decision even without another write.
    pub(super) fn is_syncing(&self, placement: &ObjectKey) -> bool {
        let wait = self.memory.get(placement).and_then(|it| it.sync_wait);
        wait.is_some_and(|it| clock::monotonic() < it.end())
    }

    /// Flux writes a new key before the source that refers to it, and no watch may report that source.
    pub(super) fn select_again_after_sync(&self, placement: &ObjectKey, now: Instant) {
        let wait = self.memory.get(placement).and_then(|it| it.sync_wait);
        if wait.is_some_and(|it| it.has_paused(now)) {
            self.resources.discard_selection(placement);
        }
    }

    /// The tool that has changed the selected objects since they were last seen.
    fn writer_of_objects(
        &self,
        state: &PlacementReconcileState,
        seen: &mut SyncInputs,
    ) -> Option<GitOpsTool> {
        let (observed, found) = (&state.observed, &state.selected.as_ref()?.found);
        let generation = observed.placement.metadata.generation;
        if let Some(known) = &mut seen.objects
            && Arc::ptr_eq(&known.selection, found)
        {
            known.generation = generation;
            return None;
        }
        let objects = SeenObjects::new(
            found,
            generation,
            self.resources.tool_writes(&observed.key()),
        );
        let writer = match &seen.objects {
            Some(earlier) => objects.writer_since(earlier),
            None => objects
                .last_write()
                .and_then(|it| unfinished_writer(observed, it)),
        };
        seen.objects = Some(objects);
        writer
    }

    /// The same for the placement, its overrides and its Addons.
    async fn writer_of_specs(
        &self,
        observed: &ObservedState,
        seen: &mut SyncInputs,
    ) -> Option<GitOpsTool> {
        let is_first = seen.specs.is_none();
        let earlier = seen.specs.take().unwrap_or_default();
        let current = self.spec_keys(observed);
        let objects = seen.objects.as_ref();
        let app_tool = objects
            .filter(|_| is_first)
            .and_then(SeenObjects::last_write);
        let (mut specs, mut writer) = (BTreeMap::new(), None);
        let mut keys = current.clone();
        keys.extend(earlier.keys().cloned());
        for key in keys {
            let old = earlier.get(&key);
            let Some(mut spec) = self.cached_spec(observed, &key) else {
                writer = writer.or(old.and_then(|it| it.tool));
                continue;
            };
            let same = old.filter(|it| it.uid == spec.uid && it.generation == spec.generation);
            let known = old.and_then(|it| it.tool).or(app_tool.map(|it| it.tool));
            spec.tool = spec.tool.or(known);
            // Caches lack the field managers. A start of the hub must not read every placement for them.
            let may_be_synced = spec.tool.is_some()
                || observed.manifests.iter().all(|it| is_namespace(&it.object))
                || matches!(key, SpecKey::Addon(_));
            let is_changed = match is_first {
                true => may_be_synced && has_open_change(observed),
                false => same.is_none(),
            };
            if is_changed && let Some(write) = self.read_spec_write(observed, &key, &mut spec).await
            {
                writer = writer.or(unfinished_writer(observed, write));
            }
            // Without a selection, the overrides may be incomplete.
            if current.contains(&key) || observed.unselected.is_some() {
                specs.insert(key, spec);
            }
        }
        seen.specs = Some(specs);
        writer
    }

    fn spec_keys(&self, observed: &ObservedState) -> BTreeSet<SpecKey> {
        let (placement, mut keys) = (observed.key(), BTreeSet::new());
        keys.extend(observed.overrides.applicable().map(SpecKey::Override));
        let mut selectors = observed.placement.spec.resource_selectors.iter();
        if selectors.any(|it| AppEnvelopeList::of(it).is_none()) {
            keys.insert(SpecKey::Placement);
        }
        if placement.namespace.is_empty() {
            let addons = self.world.addons.of_placement(&placement.name);
            keys.extend(addons.iter().map(|it| SpecKey::Addon(it.name_any())));
        }
        keys
    }

    /// None if the object is deleted.
    fn cached_spec(&self, observed: &ObservedState, key: &SpecKey) -> Option<SeenSpec> {
        let of = |metadata: &ObjectMeta| {
            metadata.deletion_timestamp.is_none().then(|| SeenSpec {
                uid: metadata.uid.clone(),
                generation: metadata.generation,
                tool: GitOpsTool::of(metadata),
            })
        };
        let (all, addons) = (&self.world.overrides, &self.world.addons.addons);
        match key {
            SpecKey::Placement => of(&observed.placement.metadata),
            SpecKey::Addon(name) => of(&addons.get(&ObjectKey::cluster(name))?.metadata),
            SpecKey::Override(key) if key.namespace.is_empty() => {
                of(&overrides::ClusterResourceOverride::caches(all)
                    .0
                    .get(key)?
                    .metadata)
            }
            SpecKey::Override(key) => of(&overrides::ResourceOverride::caches(all)
                .0
                .get(key)?
                .metadata),
        }
    }

    /// Reads whether a tool has written a spec last. Without an answer, it is the tool that is known to manage it.
    async fn read_spec_write(
        &self,
        observed: &ObservedState,
        key: &SpecKey,
        spec: &mut SeenSpec,
    ) -> Option<ToolWrite> {
        let (kind, key) = match key {
            SpecKey::Placement => (
                ApiResource::erase::<Placement>(&Scope::of(&*observed.placement)),
                observed.key(),
            ),
            SpecKey::Addon(name) => (ApiResource::erase::<Addon>(&()), ObjectKey::cluster(name)),
            SpecKey::Override(key) => (override_kind(key), key.clone()),
        };
        match live_metadata(self.writer.client(), &kind, &key).await {
            Ok(live) => {
                spec.tool = GitOpsTool::of(&live);
                ToolWrite::of_spec(&live)
            }
            Err(error) => {
                tracing::debug!(error = error.message(), %key, "can't read the field managers");
                spec.tool.map(|tool| ToolWrite {
                    tool,
                    at: None,
                    is_overtaken: false,
                })
            }
        }
    }
}

/// The tool of a write, unless its sync had ended when somebody created the placement. After a restart, the times prove
/// nothing, because a prune leaves none.
fn unfinished_writer(observed: &ObservedState, write: ToolWrite) -> Option<GitOpsTool> {
    let created = observed.placement.metadata.creation_timestamp.as_ref();
    let created = created.filter(|_| observed.groups.latest().is_none());
    let since: Option<Timestamp> = created.and_then(|it| it.0.checked_sub(SYNC_PAUSE).ok());
    (!write.is_before(since)).then_some(write.tool)
}

fn has_new_content(observed: &ObservedState) -> bool {
    let stored = observed.groups.latest().and_then(|(_, group)| group.hash());
    observed.unselected.is_none() && stored != Some(&observed.hash.to_string())
}

/// Whether something has changed since the last decision, which an earlier process may have made.
fn has_open_change(observed: &ObservedState) -> bool {
    let (Some(status), Some(latest)) = (&observed.placement.status, observed.groups.newest())
    else {
        return true;
    };
    let reported = Readiness::of(&observed.placement, status);
    has_new_content(observed)
        || reported.reason == Reason::SchedulePending.as_str()
        || reported.state == State::Ready
            && !observed.uses_runs()
            && !behind(&observed.bindings, &latest, &observed.overrides, None).is_empty()
}

/// Empty if the object doesn't exist.
async fn live_metadata(
    client: &Client,
    kind: &ApiResource,
    key: &ObjectKey,
) -> Result<ObjectMeta, ApiError> {
    let api = dynamic_api(client, kind, &key.namespace);
    let live = api
        .get_metadata_opt(&key.name)
        .await
        .map_err(ApiError::from_kube)?;
    Ok(live.map(|it| it.metadata).unwrap_or_default())
}
