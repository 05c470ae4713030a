//! Reads everything that the decision about a placement depends on.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::class_of;
use windlass_api::scoped::Placement;
use windlass_cluster::{ApiError, clock};
use windlass_plan::packing::{Places, needs_places};
use windlass_plan::planner::empty_policy::held_policy_message;
use windlass_plan::planner::observed_state::{HeldEdit, ObservedState};
use windlass_plan::planner::output::{Missing, PlacementPlan};
use windlass_plan::planner::protection;
use windlass_plan::planner::reader;
use windlass_plan::planner::runs::wants_latest;
use windlass_plan::planner::status::contents_shown;
use windlass_plan::planner::status_copy::problem;
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::left_out;
use windlass_plan::selection::outcome::Selection;
use windlass_plan::snapshots::{Group, Groups};
use windlass_plan::workloads::Workloads;
use windlass_plan::{planner, related};
use windlass_rollout::run::is_initialized;

use super::actor::Actor;
use super::cached::CachedStateSource;
use super::secret_wait::SecretWait;
use super::state::{ClassLookup, PlacementReconcileState};
use crate::caches::scoped::get_live;
use crate::observe::rolled_up;
use crate::select::divided::DivisionScope;
use crate::select::{Known, content_awaiting_next_version, previously_selected_objects};

/// How often to check whether an unreadable object still exists, because no watch reports it.
const UNREADABLE_RETRY: Duration = Duration::from_secs(60);
/// How long a placement waits for an Addon's render, or for a cluster, before it reports that.
const WRITING: Duration = Duration::from_secs(3);
/// When to retry a failed read of a snapshot that the status shows.
const CONTENT_RETRY: Duration = Duration::from_secs(5);
/// When to ask again whether the watches have caught up. Each further delay is as long as the wait so far.
const LAG_RETRY: Duration = Duration::from_millis(200);
/// After this time, a snapshot no longer waits for the watches.
const LONGEST_LAG: Duration = Duration::from_secs(10);

impl Actor {
    /// Reads the observed state: all inputs for planning a placement.
    pub(super) async fn read_observed_state(
        &self,
        placement: &Arc<Placement>,
    ) -> PlacementReconcileState {
        let key = ObjectKey::of(&**placement);
        if class_of(&**placement).is_some() {
            self.world.classes.start().await;
        }
        if let Some(message) = self.world.unreadable(&key) {
            let mut state = self.state_from_caches(placement);
            // Some bindings may be missing, so the runs wait.
            hold_runs(&mut state.observed);
            state.timers.push(UNREADABLE_RETRY);
            self.keep_last_decision(&mut state, permanent_error(message))
                .await;
            return state;
        }
        if let Some(wait) = self.namespace_report_delay(&key) {
            let mut state = self.state_from_caches(placement);
            state.timers.push(wait);
            let why = SelectError::Pending("the namespaces of the clusters".to_owned());
            self.keep_last_decision(&mut state, why).await;
            return state;
        }
        if let Some(cluster) = self.members.awaited_cluster(placement) {
            return self.state_awaiting_cluster(placement, &cluster).await;
        }
        let read_at = clock::monotonic();
        self.select_again_after_sync(&key, read_at);
        // Selecting can take many requests. It comes first, so that the rest of the observed state is recent.
        let known = self.select_resources(placement).await;
        let mut state = self.state_from_caches(placement);
        self.read_new_runs(&mut state).await;
        if !matches!(known.outcome, Err(SelectError::Pending(_))) {
            state.timers.extend(known.wait());
        }
        let outcome = match known.outcome {
            Ok(found) => self.complete_selection(&mut state, found).await,
            failed => failed,
        };
        match outcome {
            Ok(found) => {
                if let Some(mut memory) = self.memory.get_mut(&key) {
                    memory.unwritten_since = None;
                }
                self.wake_on_generation_change(placement, &found);
                if let Err(error) = self.add_selection_unless_held(&mut state, found).await {
                    self.abort_decision(&mut state, error).await;
                }
            }
            Err(error) => {
                if matches!(error, SelectError::User(_)) {
                    state.observed.kept = self.resources.stuck_selection_message(placement);
                }
                self.keep_last_decision(&mut state, error).await;
            }
        }
        self.hold_during_sync(&mut state, read_at).await;
        if state.observed.unselected.is_none() {
            match self.clusters_of_predecessor(&state.observed).await {
                Ok(clusters) => state.clusters_of_predecessor = clusters,
                Err(error) => self.abort_decision(&mut state, error).await,
            }
        }
        let check = self
            .memory
            .get(&key)
            .map(|memory| memory.deleted_overrides.next_check_delay());
        state.timers.extend(check.flatten());
        let mut contents = contents_shown(&state.observed);
        contents.extend(planner::bake::contents_compared(&state.observed));
        for name in contents {
            self.fetch_missing_input(&mut state, &Missing::Content(name))
                .await;
        }
        state
    }

    async fn complete_selection(
        &self,
        state: &mut PlacementReconcileState,
        found: Arc<Selection>,
    ) -> Result<Arc<Selection>, SelectError> {
        let (placement, groups) = (&state.observed.placement, &state.observed.groups);
        let latest = groups.latest().map(|(_, group)| group);
        let settled = self
            .resources
            .complete_selection_cached(placement, latest, found)
            .await;
        let is_unread = matches!(settled, Err(SelectError::Api { .. }));
        state.timers.extend(is_unread.then_some(CONTENT_RETRY));
        let settled = settled?;
        state
            .timers
            .extend(settled.lacks_values.then_some(CONTENT_RETRY));
        let mut memory = self.memory.entry(state.observed.key()).or_default();
        let earlier = memory.secret_wait.take();
        let Some(why) = settled.secret_wait else {
            return Ok(settled.selection);
        };
        let now = clock::monotonic();
        let wait = SecretWait::after(earlier, placement, &why, now);
        let left = memory.secret_wait.insert(wait).time_left(placement, now);
        drop(memory);
        if let Some(left) = left {
            state.timers.push(left);
        } else if latest.is_some() {
            state.overdue_secret = Some(why);
            return Ok(settled.selection);
        }
        state.awaiting_secret = Some(settled.selection);
        Err(SelectError::Unwritten(why))
    }

    /// The state of a placement whose first picks wait for a cluster. A short wait is not worth a status.
    async fn state_awaiting_cluster(
        &self,
        placement: &Arc<Placement>,
        cluster: &str,
    ) -> PlacementReconcileState {
        let mut state = self.state_from_caches(placement);
        let grace = self.status_grace_period(&state.observed.key());
        state.timers.extend(grace);
        let why = match grace {
            Some(_) => SelectError::Pending("the apps on the clusters".to_owned()),
            None => SelectError::Unwritten(format!(
                "waiting for cluster {cluster}, which may already run the app; the hub picks clusters when it \
                 answers or counts as unhealthy"
            )),
        };
        self.keep_last_decision(&mut state, why).await;
        state
    }

    /// Starts the observed state with the data from the caches.
    pub(super) fn state_from_caches(&self, placement: &Arc<Placement>) -> PlacementReconcileState {
        let mut source = CachedStateSource::new(self, ObjectKey::of(&**placement));
        let observed = reader::read(Arc::clone(placement), &mut source, clock::now());
        PlacementReconcileState {
            fleet_changes: source.fleet_changes,
            observed,
            selected: None,
            awaiting_secret: None,
            overdue_secret: None,
            workloads: None,
            related: Vec::new(),
            clusters_of_predecessor: Default::default(),
            class: None,
            timers: source.timers,
            failure: None,
            aborted: None,
            annotation_error: None,
            content_error: None,
            is_rejected: false,
        }
    }

    /// Computes the plan. If the plan needs a fact that costs a request, reads that fact and plans again.
    pub(super) async fn plan(&self, state: &mut PlacementReconcileState) -> PlacementPlan {
        self.add_addon_names(&mut state.observed);
        loop {
            let class = state.class.clone();
            self.read_gates(state, class.as_ref());
            let mut plan = planner::plan(&state.observed);
            let Some(missing) = &plan.missing else {
                if plan.status.is_some() {
                    rolled_up();
                }
                if let Some(snapshots) = &mut plan.snapshots {
                    let key = state.observed.key();
                    self.resources
                        .record_crds_on_snapshots(&key, &mut snapshots.create);
                    related::record_related_objects(&mut snapshots.create, &state.related);
                }
                return plan;
            };
            self.fetch_missing_input(state, missing).await;
        }
    }

    async fn fetch_missing_input(&self, state: &mut PlacementReconcileState, missing: &Missing) {
        let key = state.observed.key();
        match missing {
            Missing::Content(name) => {
                let content = ObjectKey::namespaced(&key.namespace, name);
                let content = self.contents.get(&content).await;
                let content = content.unwrap_or_else(|error| {
                    tracing::debug!(%error, "can't read a version that the status shows");
                    state.timers.push(CONTENT_RETRY);
                    state.content_error = Some(error);
                    None
                });
                state.observed.contents.insert(name.clone(), content);
            }
            Missing::Current => {
                let found = state.selected.as_ref();
                // Protected objects no longer exist on the API server, so a run would wait for them.
                let found = found.map(|selected| &selected.found.manifests[..]);
                let is_current = self.resources.is_current(&key, found.unwrap_or_default());
                let is_current = is_current.await.unwrap_or_else(|error| {
                    state.record_failure("can't check whether the selection is up to date", error);
                    false
                });
                state.observed.is_current = Some(is_current);
            }
        }
    }

    /// Keeps the last decision in force when `why` prevents a new one. Adds the data that the status needs to report
    /// this.
    pub(super) async fn keep_last_decision(
        &self,
        state: &mut PlacementReconcileState,
        why: SelectError,
    ) {
        let observed = &mut state.observed;
        // A sync ends Ready at once, because its tool is about to read that.
        if matches!(why, SelectError::Unwritten(_))
            && !observed.snapshot_waits
            && let Some(pause) = self.status_grace_period(&observed.key())
        {
            state.timers.push(pause);
            observed.status_waits = true;
        }
        let has_no_status = observed.status_waits || matches!(why, SelectError::Pending(_));
        observed.unselected = Some(why);
        if has_no_status && observed.runs.is_empty() && observed.evictions.all.is_empty() {
            return;
        }
        let Some(latest) = observed.groups.newest() else {
            return;
        };
        match self
            .resolve_overrides(observed, None, Some(&latest.name))
            .await
        {
            Ok(overrides) => observed.overrides = overrides,
            Err(error) => {
                tracing::debug!(%error, "can't determine the current versions");
                observed.groups = Groups::default();
                observed.evictions = Default::default();
                hold_runs(observed);
                state.timers.push(CONTENT_RETRY);
            }
        }
    }

    /// A request that the decision needs has failed, so the last decision stays in force. The status reports a
    /// rejection. After any other error, only evictions and leaving clusters continue until the retry.
    pub(super) async fn abort_decision(
        &self,
        state: &mut PlacementReconcileState,
        error: ApiError,
    ) {
        let why = permanent_error(error.message().to_owned());
        if matches!(error, ApiError::Rejected(_)) {
            state.is_rejected = true;
        } else {
            state.observed.status_waits = true;
            state.observed.runs.clear();
            state.aborted = Some(error);
        }
        self.keep_last_decision(state, why).await;
    }

    /// Adds the selection to the observed state, unless an edit of the selectors or of the policy is held.
    async fn add_selection_unless_held(
        &self,
        state: &mut PlacementReconcileState,
        found: Arc<Selection>,
    ) -> Result<(), ApiError> {
        let observed = &mut state.observed;
        let latest = observed.groups.latest().map(|(_, group)| group);
        let held = self
            .resources
            .held_edit_message(&observed.placement, latest, &found);
        let held = held.await?.map(|it| (HeldEdit::Selectors, it));
        observed.heartbeats = self.members.heartbeats(&observed.clusters);
        let held = held.or_else(|| Some((HeldEdit::Policy, held_policy_message(observed)?)));
        let Some((edit, message)) = held else {
            return self.add_selection(state, found).await;
        };
        observed.kept = Some(message.clone());
        self.keep_last_decision(state, SelectError::User(message))
            .await;
        state.observed.hold(edit);
        Ok(())
    }

    /// Adds the placement's selection to the observed state, and whether its snapshots contain it.
    async fn add_selection(
        &self,
        state: &mut PlacementReconcileState,
        found: Arc<Selection>,
    ) -> Result<(), ApiError> {
        let observed = &mut state.observed;
        let key = observed.key();
        let latest = observed.groups.latest().map(|(_, group)| group);
        let selected =
            self.resources
                .selection_with_held_objects(&observed.placement, latest, found);
        let selected = selected.await?;
        self.memory
            .entry(key.clone())
            .or_default()
            .deleted_overrides
            .held = selected.held();
        state.class = class_of(&*observed.placement).map(|name| self.world.classes.get(name));
        let divided =
            self.split_divided_workloads(observed, state.class.as_ref(), &selected.selection);
        let (selection, mut workloads) = divided.await?;
        let overdue = state.overdue_secret.take();
        if overdue.is_some() {
            Arc::make_mut(&mut workloads).use_recorded_totals(&observed.bindings);
        }
        let stands = latest.and_then(Group::name);
        let hash = self.resources.hash_in(&key, latest, &selection).await?;
        let changed = overdue.is_none() && latest.and_then(Group::hash) != Some(&hash.to_string());
        let waiting =
            left_out::note(content_awaiting_next_version(latest, &selection, hash).iter());
        // If an update run needs the latest content, its snapshot waits only for the envelopes.
        let mut runs = observed.runs.iter();
        let is_due = runs.any(|open| !is_initialized(&open.run) && wants_latest(&open.run));
        let outdated = latest.filter(|_| changed && stands.is_some());
        let pause = outdated
            .and_then(|_| self.named_content_delay(observed, hash))
            .max(self.snapshot_debounce_delay(&key))
            .filter(|_| outdated.is_some() && !is_due);
        // Preparing a snapshot costs requests, which each event during a sync would repeat.
        let is_syncing = self.is_syncing(&key);
        let replaced = outdated.filter(|_| pause.is_none() && !is_syncing);
        let drops = match replaced {
            Some(latest) => {
                self.resources
                    .selection_drops_objects(&key, latest, &selected)
                    .await?
            }
            None => false,
        };
        // Watches of different kinds report in any order, so the API server must confirm the selected envelopes. If the
        // version drops an object, it must confirm all objects: a workload may still need the dropped one.
        let found = &selected.found.manifests;
        let is_confirmed = match replaced {
            Some(_) if drops && !is_due => self.resources.is_current(&key, found).await?,
            Some(_) => self.resources.has_current_envelopes(&key).await?,
            None => true,
        };
        let wait = self.watch_lag_delay(&key, is_confirmed).or(pause);
        if drops && wait.is_none() && self.was_edited(&observed.placement).await? {
            let why = SelectError::Pending("the last edit of the placement".to_owned());
            state.timers.push(LONGEST_LAG);
            self.keep_last_decision(state, why).await;
            return Ok(());
        }
        let is_new = changed && wait.is_none() && !is_syncing;
        if is_new {
            state.related = self
                .resources
                .find_related_objects(&key, &selection)
                .await?;
        }
        let places = match latest {
            Some(group) if is_new && needs_places(&selection.manifests, group.parts.len()) => {
                self.contents.places(group).await?
            }
            _ => Places::new(),
        };
        let snapshot_waits = wait.is_some() || overdue.is_some();
        let earlier = stands.as_deref().filter(|_| snapshot_waits);
        observed.overrides = self
            .resolve_overrides(observed, Some(&selection), earlier)
            .await?;
        observed.manifests.clone_from(&selection.manifests);
        observed.idle = selection.idle.iter().cloned().chain(waiting).collect();
        observed.kept.clone_from(&selected.kept);
        observed.snapshot_waits = snapshot_waits;
        observed.refused = self
            .update_refusal_reason(&key, None, wait.is_some())
            .or(overdue);
        observed.hash = hash;
        observed.places = places;
        state.timers.extend(wait);
        state.selected = Some(selected);
        state.workloads = Some(workloads);
        Ok(())
    }

    /// The selection as a snapshot stores it, and its divided workloads. A class that can't be used may still divide,
    /// so scaling makes no version until it is fixed.
    async fn split_divided_workloads(
        &self,
        observed: &ObservedState,
        class: Option<&ClassLookup>,
        selection: &Arc<Selection>,
    ) -> Result<(Arc<Selection>, Arc<Workloads>), ApiError> {
        let selection = Arc::clone(selection);
        let last_valid = || {
            self.world
                .classes
                .last_valid_class(class_of(&*observed.placement)?)
        };
        let may_have_rules = class.is_some_and(|class| {
            let class = class.clone().ok().or_else(last_valid);
            class.is_none_or(|class| class.spec().replicas.is_some())
        });
        let Some(which) = DivisionScope::of(observed, may_have_rules) else {
            return Ok((selection, Arc::default()));
        };
        let latest = observed.groups.latest().map(|(_, group)| group);
        let divided = self
            .resources
            .split_divided_workloads(observed, latest, selection, which)
            .await?;
        Ok((divided.selection, divided.workloads))
    }

    /// Reads the parts of the observed state that the writes of a reconcile change.
    pub(super) fn refresh_observed_state(&self, state: &mut PlacementReconcileState) {
        let source = CachedStateSource::new(self, state.observed.key());
        reader::refresh_observed_state(&mut state.observed, &source);
    }

    /// The resources that the placement selects, if its selectors are usable.
    async fn select_resources(&self, placement: &Placement) -> Known {
        if let Some(message) = problem(placement, self.status_copy_namespace(placement).as_deref())
        {
            return Known {
                outcome: Err(SelectError::User(message)),
                again: None,
            };
        }
        let selectors = &placement.spec.resource_selectors;
        let key = ObjectKey::of(placement);
        let groups = self.world.groups_of(&key);
        let stored = async {
            let Some(latest) = groups.newest() else {
                return Ok(Vec::new());
            };
            let master = ObjectKey::namespaced(&key.namespace, latest.name);
            let content = self.contents.get(&master).await?;
            Ok(content.map_or_else(Vec::new, |content| content.selected.clone()))
        };

        let before = match previously_selected_objects(placement, stored).await {
            Ok(before) => before,
            Err(error) => {
                return Known {
                    outcome: Err(error),
                    again: Some(clock::monotonic() + CONTENT_RETRY),
                };
            }
        };
        self.resources.set_tool_marks(&key, placement);
        self.resources
            .selected(&key, selectors, &before, groups.renders())
            .await
    }

    /// How long a render or a cluster may still take before the status reports the wait. Returns `None` once
    /// that time is over.
    fn status_grace_period(&self, placement: &ObjectKey) -> Option<Duration> {
        let now = clock::monotonic();
        let mut memory = self.memory.entry(placement.clone()).or_default();
        let since = *memory.unwritten_since.get_or_insert(now);
        drop(memory);
        let left = WRITING.saturating_sub(now.saturating_duration_since(since));
        (!left.is_zero()).then_some(left)
    }

    /// How long a snapshot must wait for the watches. The wait is limited, because objects that change all the time are
    /// never confirmed.
    fn watch_lag_delay(&self, placement: &ObjectKey, is_confirmed: bool) -> Option<Duration> {
        let now = clock::monotonic();
        let mut memory = self.memory.entry(placement.clone()).or_default();
        let since = memory.lagging_since.take().unwrap_or(now);
        let waited = now.saturating_duration_since(since);
        let left = LONGEST_LAG.saturating_sub(waited);
        if is_confirmed || left.is_zero() {
            return None;
        }
        memory.lagging_since = Some(since);
        // The watch wakes the placement, unless the change is in an object that it doesn't select.
        Some(waited.max(LAG_RETRY).min(left))
    }

    /// Whether the API server has another spec or protection for a placement. A user may protect an app and then delete
    /// a part of it, and the watches can report the deletion first. A newer placement enters the cache, which
    /// triggers the next reconcile.
    pub(super) async fn was_edited(&self, placement: &Placement) -> Result<bool, ApiError> {
        let key = ObjectKey::of(placement);
        let live = get_live::<Placement>(self.writer.client(), &key.namespace, &key.name);
        let Some(live) = live.await? else {
            return Ok(true);
        };
        let intent = |it: &Placement| (it.uid(), it.metadata.generation, protection::level(it));
        let differs = intent(&live) != intent(placement);
        if differs {
            self.world.placements.observe(live);
        }
        Ok(differs)
    }

    /// How long a new snapshot must wait. If changes are rare, it is made at once (see [`Debounce`]).
    pub(super) fn snapshot_debounce_delay(&self, placement: &ObjectKey) -> Option<Duration> {
        let debounce = self.memory.get(placement)?.debounce?;
        debounce.wait(clock::monotonic())
    }
}

/// An error that an immediate retry does not fix.
pub(super) const fn permanent_error(message: String) -> SelectError {
    SelectError::Api {
        message,
        retry: false,
    }
}

/// Prevents the update runs of a placement from taking a step in this reconcile.
fn hold_runs(observed: &mut ObservedState) {
    for open in &mut observed.runs {
        open.is_stuck = true;
    }
}
