//! What only its update runs say about a placement: that the run of its version has failed, and what a run waits for
//! after its last cluster.

use std::sync::Arc;

use kube::runtime::watcher;
use kube::{Client, ResourceExt};
use tokio::sync::watch;
use windlass_api::ObjectKey;
use windlass_api::class::GateCondition;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_cluster::{Cache, Change, clock};
use windlass_frontend::kubernetes::wait;
use windlass_hub::caches::scoped::api_in;
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::readiness::run_wait;
use windlass_plan::removal::selected;
use windlass_preview::forecast::HubState;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::conditions::find;
use windlass_status::runs::{clusters, has_succeeded, index_used};
use windlass_views::run::{has_ended, newest_first, view};

/// The watch starts when it is first needed. For a user who may not read the runs, it stays empty.
pub(super) struct RunWatch {
    hub: Client,
    notifier: watch::Sender<()>,
    cache: Option<Cache<UpdateRun>>,
}

impl RunWatch {
    pub(super) const fn new(hub: Client, notifier: watch::Sender<()>) -> Self {
        Self {
            hub,
            notifier,
            cache: None,
        }
    }

    fn cache_for(&mut self, placement: &Placement) -> &Cache<UpdateRun> {
        let key = ObjectKey::of(placement);
        self.cache.get_or_insert_with(|| {
            let (notifier, name) = (self.notifier.clone(), key.name.clone());
            let on_change = move |change: &Change<UpdateRun>| {
                let mut states = change.old.iter().chain(&change.new);
                if states.any(|it| it.spec.placement_name == name) {
                    notifier.send_replace(());
                }
            };
            let api = api_in(self.hub.clone(), &key.namespace);
            wait::watch_all("runs", api, watcher::Config::default(), on_change)
        })
    }

    fn runs_of(&mut self, placement: &Placement) -> Vec<Arc<UpdateRun>> {
        let name = placement.name_any();
        let mut all = self.cache_for(placement).list();
        all.retain(|it| it.spec.placement_name == name);
        all
    }

    /// Waits for the first list, for a caller that won't ask again.
    pub(super) async fn wait_listed(&mut self, placement: &Placement) {
        let (cache, until) = (
            self.cache_for(placement),
            clock::monotonic() + wait::SYNC_TIMEOUT,
        );
        drop(wait::for_cache_sync(cache, "listing the runs", until, Some("no answer")).await);
    }

    /// What the placement's run waits for.
    pub(crate) fn describe_wait(&mut self, placement: &Placement) -> Option<String> {
        let runs = self.runs_of(placement);
        let mut open = newest_first(&runs).into_iter().filter(|it| !has_ended(it));
        open.find_map(|it| run_wait::describe(placement, &it.name_any(), it.status.as_ref()?))
    }

    /// The last run, if it has failed and no other one is open. The hub itself reports on automatic runs.
    pub(crate) fn last_failure(&mut self, placement: &Placement) -> Option<UpdateRun> {
        let conditions = placement.status.as_ref()?.conditions.as_deref()?;
        if find(conditions, GateCondition::AutoRun.as_str()).is_some() {
            return None;
        }
        let runs = self.runs_of(placement);
        let last = *newest_first(&runs).first()?;
        (runs.iter().all(|it| has_ended(it)) && !has_succeeded(last)).then(|| last.clone())
    }
}

impl Drop for RunWatch {
    fn drop(&mut self) {
        self.cache.iter().for_each(Cache::stop);
    }
}

/// Describes a failed run if it was for the objects and overrides that are on the hub now.
pub(super) fn describe_failure(state: &HubState, run: &UpdateRun) -> Option<String> {
    let desired = DesiredPlacement::of(&state.picture);
    let is_stored = !desired.is_new && state.pending.is_empty() && state.selection.is_ok();
    (is_stored && is_for_version(&state.picture, desired.latest.index, run)).then(|| {
        let (key, why) = (ObjectKey::of(run), view::of(run).message);
        format!(
            "Update run {key} has not rolled out version {}: {}. Change the app, or start another run",
            desired.latest.index,
            why.trim_end_matches('.')
        )
    })
}

fn is_for_version(observed: &ObservedState, latest: u64, run: &UpdateRun) -> bool {
    let Some(index) = index_used(run) else {
        // The run could not be initialized, so only the times tell.
        let master = observed.groups.latest().and_then(|it| it.1.master.as_ref());
        return master.is_some_and(|it| it.creation_timestamp() <= run.creation_timestamp());
    };
    let has_current_overrides = selected(&observed.bindings).all(|binding| {
        let mut spec = binding.spec.clone();
        observed.overrides.lists(&binding.spec).set(&mut spec);
        let entry = clusters(run).find(|it| it.cluster_name == spec.target_cluster);
        entry.is_none_or(|it| OverrideSnapshots::from(it) == OverrideSnapshots::from(&spec))
    });
    index == latest && has_current_overrides
}
