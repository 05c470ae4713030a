//! Where gates come from: the hub's caches, or the lists of a preview.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::placement::ImageSet;
use windlass_api::scoped::{Binding, MetricCheck, UpdateRun, UpdateStrategy};
use windlass_gates::dependencies::Placements;
use windlass_gates::{Class, Problem};

use crate::brake::Brake;
use crate::overrides::version::Version;
use crate::planner::observed_state::{Due, ObservedState, RolloutLag};
use crate::workloads::Workloads;

/// All inputs of the gates of one placement. No method has a default, so that no source can forget one.
pub trait GateSource: Placements {
    /// The class with this name.
    ///
    /// # Errors
    /// It is missing or invalid, or can't be read.
    fn class(&self, name: &str) -> Result<Arc<Class>, Problem>;
    /// The bindings of a placement.
    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>>;

    /// The images that the hub has lately sent to the placement's clusters.
    fn image_sets(&self) -> Vec<Arc<ImageSet>>;
    /// All update runs of a placement, including those that have ended.
    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>>;
    /// The metric checks of an update run.
    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>>;
    /// The update strategy with this key.
    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>>;
    /// The override snapshot with this key.
    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version>;
    /// The value of [`ObservedState::workloads`].
    fn workloads(&self) -> Option<Arc<Workloads>>;
    /// The last valid form of a class that is invalid now.
    fn last_valid_class(&self, name: &str) -> Option<Arc<Class>>;
    /// Where a dependency lacks its latest version.
    fn lag(&self, dependency: &ObjectKey) -> Arc<RolloutLag>;
    /// The placements that depend directly on this one.
    fn dependents(&self) -> Vec<ObjectKey>;
    /// Whether another placement needs the [`RolloutLag`] of this one.
    fn has_dependents(&self) -> bool;
    /// The fleet's failover rate limit.
    fn failover_limit(&self, observed: &ObservedState) -> Brake;
    /// The value of [`ObservedState::confirmed_failovers`].
    fn confirmed_failovers(&self) -> BTreeSet<String>;
    /// The unfinished evictions, including those that the observed state leaves out.
    fn open_evictions(&self, observed: &ObservedState) -> Vec<Arc<Eviction>>;
    /// The clusters that are known to run the app of an earlier placement with this name, or to have the data of one
    /// that a tool has replaced with this one.
    fn clusters_with_orphan(&self) -> BTreeSet<String>;
    /// What the previous plan has left for this one.
    fn previous_plan(&self) -> PreviousPlan;
    /// The value of [`ObservedState::skips_delay`].
    fn skips_delay(&self) -> bool;
}

/// What the hub remembers of a placement's previous plan. By default, there was none.
#[derive(Default)]
pub struct PreviousPlan {
    /// The automatic run or the rolling update that it needed.
    pub due: Option<Due>,
    /// Why its writes have failed, if they have.
    pub write_error: Option<String>,
}
