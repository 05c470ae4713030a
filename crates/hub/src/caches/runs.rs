//! Caches of staged update runs and their approval requests. A change wakes the placement of the run, because its
//! actor decides about both.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::{Client, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::class::class_of;
use windlass_api::names::is_name;
use windlass_api::run::RunState;
use windlass_api::scoped::{ApprovalRequest, Binding, Placement, UpdateRun, UpdateStrategy};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{ApiError, CacheOptions, CacheSet, Index};
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::reader;
use windlass_rollout::run::holder;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{clusters, index_used, tasks};

use super::scoped::{ScopedCache, get_live};
use super::{BY_OVERRIDE, BY_PLACEMENT, indexed_options};

/// Index of approval requests: their run.
const BY_RUN: &str = "run";

/// Provides the change handlers for update runs and approval requests.
pub trait Triggers {
    /// Handles changes of update runs.
    fn run(&self, bindings: &ScopedCache<Binding>) -> OnChange<UpdateRun>;
    /// Handles changes of approval requests.
    fn approval_request(&self, runs: &ScopedCache<UpdateRun>) -> OnChange<ApprovalRequest>;
}

/// The caches of update runs and approval requests. Clones share their state.
#[derive(Clone)]
pub struct Runs {
    runs: ScopedCache<UpdateRun>,
    requests: ScopedCache<ApprovalRequest>,
}

impl Runs {
    /// Starts the watches.
    #[must_use]
    pub fn start(
        client: &Client,
        caches: &CacheSet,
        triggers: &impl Triggers,
        bindings: &ScopedCache<Binding>,
    ) -> Self {
        let runs = ScopedCache::start("update runs", client, caches, || CacheOptions {
            indexes: vec![
                Index {
                    name: BY_PLACEMENT,
                    values: |run| vec![placement_of_run(run).to_string()],
                },
                Index {
                    name: BY_OVERRIDE,
                    values: |run| overrides_of(run).iter().map(ObjectKey::to_string).collect(),
                },
            ],
            on_change: triggers.run(bindings),
            ..CacheOptions::default()
        });
        let requests = ScopedCache::start("approval requests", client, caches, || {
            indexed_options(triggers.approval_request(&runs), BY_RUN, |request| {
                vec![run_of(request).to_string()]
            })
        });
        Self { runs, requests }
    }

    /// The run with this key.
    pub(crate) fn get(&self, run: &ObjectKey) -> Option<Arc<UpdateRun>> {
        self.runs.get(run)
    }

    /// The runs of a placement.
    #[must_use]
    pub fn of(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>> {
        self.runs.under(BY_PLACEMENT, placement)
    }

    /// The runs of a placement that have not ended.
    #[must_use]
    pub fn open(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>> {
        reader::unfinished_runs(self.of(placement))
    }

    /// Whether no update run is about to roll out a resource snapshot other than the one with `index`.
    pub(crate) fn all_open_runs_use_snapshot(&self, placement: &ObjectKey, index: u64) -> bool {
        let runs = self.open(placement);
        let runs = Vec::from_iter(runs.iter().map(|run| &**run));
        // A run that is only prepared, or was stopped before it began, may never start.
        let started = runs
            .iter()
            .copied()
            .filter(|run| run.spec.state == Some(RunState::Run));
        // A new run has not yet recorded which snapshot it rolls out.
        started
            .chain(holder(&runs))
            .all(|run| index_used(run) == Some(index))
    }

    /// The approval requests that refer to a run.
    #[must_use]
    pub(crate) fn requests_of(&self, run: &ObjectKey) -> Vec<Arc<ApprovalRequest>> {
        self.requests.under(BY_RUN, run)
    }

    /// The approval requests that matter for a run: those that refer to it, and those with the names that it uses,
    /// whichever run they belong to.
    #[must_use]
    pub(crate) fn requests_for(&self, run: &UpdateRun) -> Vec<Arc<ApprovalRequest>> {
        let mut requests = self.requests_of(&ObjectKey::of(run));
        let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
        for name in approval_request_names(run) {
            let is_known = |known: &Arc<ApprovalRequest>| known.name_any() == *name;
            if !requests.iter().any(is_known) {
                requests.extend(self.requests.get(&ObjectKey::namespaced(namespace, name)));
            }
        }
        requests
    }

    /// Whether any update run refers to this override snapshot.
    #[must_use]
    pub(crate) fn name_override(&self, snapshot: &ObjectKey) -> bool {
        !self
            .runs
            .by_index(BY_OVERRIDE, &snapshot.to_string())
            .is_empty()
    }

    /// Puts a run that the hub has written into the cache, without waiting for the watch.
    pub fn observe(&self, run: UpdateRun) {
        self.runs.observe(run);
    }

    /// Removes a deleted run from the cache, without waiting for the watch.
    pub(crate) fn observe_deleted(&self, run: &UpdateRun) {
        self.runs.observe_deleted(run);
    }

    /// Like [`Self::observe`], for an approval request.
    pub(crate) fn observe_request(&self, request: ApprovalRequest) {
        self.requests.observe(request);
    }

    /// Removes a deleted approval request from the cache, without waiting for the watch.
    pub(crate) fn observe_request_deleted(&self, request: &ApprovalRequest) {
        self.requests.observe_deleted(request);
    }
}

/// Reads the strategy of a new run from the API server.
pub async fn fetch_strategy(
    client: &Client,
    placement: &Placement,
    run: &UpdateRun,
) -> Result<Option<UpdateStrategy>, ApiError> {
    let name = &run.spec.staged_rollout_strategy_name;
    if !is_name(name) {
        return Ok(None);
    }
    let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
    match get_live(client, namespace, name).await? {
        // The rollback of an automatic run needs its strategy even if the class is broken.
        None if !namespace.is_empty() && class_of(placement).is_some() => {
            get_live(client, "", name).await
        }
        found => Ok(found),
    }
}

/// The names that a run uses for its approval requests.
pub fn approval_request_names(run: &UpdateRun) -> impl Iterator<Item = &String> {
    let stages = run.status.iter().flat_map(|status| &status.stages_status);
    let tasks = stages.flatten().flat_map(tasks);
    tasks.filter_map(|task| task.approval_request_name.as_ref())
}

/// The run that a request belongs to.
pub fn run_of(request: &ApprovalRequest) -> ObjectKey {
    let namespace = request.metadata.namespace.as_deref().unwrap_or_default();
    ObjectKey::namespaced(namespace, &request.spec.parent_stage_rollout)
}

/// The override snapshots that a run names. They stay as long as the run exists, because a rollback may need them.
pub(crate) fn overrides_of(run: &UpdateRun) -> BTreeSet<ObjectKey> {
    let mut keys = BTreeSet::new();
    for cluster in clusters(run) {
        keys.extend(OverrideSnapshots::from(cluster).keys());
        keys.extend(
            cluster
                .previous
                .iter()
                .flat_map(|previous| OverrideSnapshots::from(previous).keys()),
        );
    }
    keys
}
