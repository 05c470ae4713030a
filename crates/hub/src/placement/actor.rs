//! The actor of a placement. The queue ensures that a placement is never reconciled twice at the same time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use serde::Serialize;
use windlass_aggregator::StatusForm;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_cluster::Writer;
use windlass_cluster::clock::Instant;
use windlass_plan::planner::observed_state::{Due, OtherClusters};
use windlass_plan::selection::rules::ApiFilter;

use super::debounce::{Debounce, SyncWait};
use super::deleted_overrides::DeletedOverrides;
use super::name_times::NameTimes;
use super::pacing::StatusPacing;
use super::secret_wait::SecretWait;
use super::sync_inputs::SyncInputs;
use crate::caches::scoped::{Scoped, get_live};
use crate::contents::Contents;
use crate::fleet_changes::FleetChangeCounts;
use crate::members::Members;
use crate::notifications::Notifier;
use crate::select::Resources;
use crate::world::World;

/// Minimum delay before the hub retries a request that the API server rejected. A change triggers a retry at once.
pub(super) const REFUSED_RETRY: Duration = Duration::from_secs(30);

/// The state that an actor keeps between two reconciles. It is safe to lose.
#[derive(Default)]
pub(super) struct PlacementMemory {
    /// When the next status may be written.
    pub(super) pacing: Option<StatusPacing>,
    /// The last whole-fleet plan's result for clusters without bindings, with the change counts at that time.
    pub(super) others: Option<(FleetChangeCounts, Arc<OtherClusters>)>,
    /// When the numbers in the messages of waiting evictions may be updated again.
    pub(super) numbers_from: Option<Instant>,
    /// Limits how often snapshots are created.
    pub(super) debounce: Option<Debounce>,
    /// The sync that a tool may not have finished.
    pub(super) sync_wait: Option<SyncWait>,
    pub(super) sync_inputs: SyncInputs,
    pub(super) naming: NameTimes,
    /// Since when an Addon's render has been incomplete.
    pub(super) unwritten_since: Option<Instant>,
    pub(super) secret_wait: Option<SecretWait>,
    /// Since when a snapshot that drops an object has waited for the watches.
    pub(super) lagging_since: Option<Instant>,
    /// Since when a new ResourcePlacement has waited for clusters to report its namespace.
    pub(super) unreported_since: Option<Instant>,
    /// Since when writes have failed while the API server answered.
    pub(super) failing_since: Option<Instant>,
    /// Why the selected resources could not be stored.
    pub(super) refused: Option<String>,
    /// Deleted overrides that bindings still name.
    pub(super) deleted_overrides: DeletedOverrides,
    /// Since when evictions wait for clusters to answer.
    pub(super) unanswered_since: Option<Instant>,
    /// UIDs of the bindings that were reported since the placement has been missing.
    pub(super) reported: BTreeSet<String>,
    /// The automatic run that waits for further changes.
    pub(super) due_run: Option<Due>,
    /// Why the API server rejects an automatic run, its record or a metric check.
    pub(super) gate_error: Option<String>,
    /// Generations of the selected objects, if statuses are copied to them.
    pub(super) generations: Vec<Option<i64>>,
}

/// Reconciles placements. Clones share their state.
#[derive(Clone)]
pub(crate) struct Actor {
    pub(super) world: World,
    pub(super) writer: Writer,
    pub(super) contents: Contents,
    pub(super) resources: Resources,
    pub(super) members: Members,
    pub(crate) notifier: Notifier,
    pub(super) status_form: StatusForm,
    pub(super) filter: Arc<ApiFilter>,
    pub(super) memory: Arc<DashMap<ObjectKey, PlacementMemory>>,
}

impl Actor {
    /// Creates the actor without starting it.
    #[must_use]
    pub(crate) fn new(
        world: World,
        writer: Writer,
        contents: Contents,
        resources: Resources,
        members: Members,
        status_form: StatusForm,
        filter: Arc<ApiFilter>,
    ) -> Self {
        Self {
            notifier: Notifier::new(world.clone(), writer.clone()),
            world,
            writer,
            contents,
            resources,
            members,
            status_form,
            filter,
            memory: Arc::default(),
        }
    }

    /// Writes a placement's spec and metadata, and puts the result into the cache.
    pub(super) async fn put_placement(&self, changed: &Placement) -> Result<Placement, ApiError> {
        let live = self.writer.replace(changed).await?;
        self.world.placements.observe(live.clone());
        Ok(live)
    }

    /// Creates an object, or reads it if it exists. That happens when the cache is behind an earlier attempt.
    pub(super) async fn create_or_get<K: Scoped + Serialize>(
        &self,
        new: &K,
    ) -> Result<K, ApiError> {
        match self.writer.create(new).await {
            Err(error @ ApiError::AlreadyExists(_)) => {
                let key = ObjectKey::of(new);
                let live = get_live(self.writer.client(), &key.namespace, &key.name);
                live.await?.ok_or(error)
            }
            created => created,
        }
    }
}

pub(super) fn duration_until(at: jiff::Timestamp, now: jiff::Timestamp) -> Duration {
    // Add one second, because API timestamps have whole seconds.
    Duration::try_from(at.duration_since(now)).unwrap_or_default() + Duration::from_secs(1)
}
