//! The released source of gates. It has only some of their inputs.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::extension::placement::{ImageSet, PlacementExtension};
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun, UpdateStrategy};
use windlass_gates::dependencies::Placements;
use windlass_gates::{Class, Problem};

use crate::binding_status::extensions::BindingExtensions;
use crate::brake::Brake;
use crate::overrides::version::Version;
use crate::planner::forecast::{self, Settled};
use crate::planner::gates::lag::RolloutLag;
use crate::planner::gates::{GateSource, Gates, PreviousPlan};
use crate::planner::observed_state::ObservedState;
use crate::workloads::Workloads;

/// The objects that gates depend on.
pub trait Source: Placements {
    /// The class with this name.
    ///
    /// # Errors
    /// It is missing or invalid, or can't be read.
    fn class(&self, name: &str) -> Result<Arc<Class>, Problem>;
    /// The bindings of a placement.
    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>>;
    /// All update runs of a placement, including those that have ended.
    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>>;
    /// The metric checks of an update run.
    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>>;
    /// The update strategy with this key.
    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>>;
    /// The override snapshot with this key.
    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version>;

    /// The value of [`Gates::workloads`].
    fn workloads(&self) -> Option<Arc<Workloads>> {
        None
    }

    /// The placements that depend directly on this one.
    #[doc(hidden)]
    fn dependents(&self) -> Vec<ObjectKey> {
        Vec::new()
    }
}

// The source of previews was released as a `Source`.
impl<T: GateSource> Source for T {
    fn class(&self, name: &str) -> Result<Arc<Class>, Problem> {
        GateSource::class(self, name)
    }

    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>> {
        GateSource::bindings(self, placement)
    }

    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>> {
        GateSource::runs(self, placement)
    }

    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>> {
        GateSource::checks(self, run)
    }

    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>> {
        GateSource::strategy(self, key)
    }

    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version> {
        GateSource::override_snapshot(self, key)
    }

    fn workloads(&self) -> Option<Arc<Workloads>> {
        GateSource::workloads(self)
    }

    fn dependents(&self) -> Vec<ObjectKey> {
        GateSource::dependents(self)
    }
}

impl Gates {
    /// Reads what the annotations of a placement refer to. Without such annotations, it reads nothing.
    #[must_use]
    pub fn read(observed: &ObservedState, source: &dyn Source) -> Self {
        let mut gates = gates(observed, source);
        (gates.skips_delay, gates.brake) = (false, Brake::default());
        gates
    }
}

/// The gates for a preview. The observed state must have the whole fleet.
#[must_use]
pub fn gates(observed: &ObservedState, source: &dyn Source) -> Gates {
    Gates::from_source(observed, &GateSourceAdapter(source))
}

/// Takes the steps that come before the next step of an update run. The selection must be known.
#[must_use]
pub fn settle(observed: ObservedState, source: &dyn Source) -> Settled {
    forecast::settle(observed, &GateSourceAdapter(source))
}

/// A [`Source`] as the source of a preview.
struct GateSourceAdapter<'a>(&'a dyn Source);

impl Placements for GateSourceAdapter<'_> {
    fn placement(&self, key: &ObjectKey) -> Option<Arc<Placement>> {
        self.0.placement(key)
    }

    fn placement_of_addon(&self, addon: &str) -> Option<String> {
        self.0.placement_of_addon(addon)
    }
}

impl GateSource for GateSourceAdapter<'_> {
    fn class(&self, name: &str) -> Result<Arc<Class>, Problem> {
        self.0.class(name)
    }

    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>> {
        self.0.bindings(placement)
    }

    fn placement_extension(&self) -> PlacementExtension {
        PlacementExtension::default()
    }

    fn image_sets(&self) -> Vec<Arc<ImageSet>> {
        Vec::new()
    }

    fn binding_extensions(&self) -> BindingExtensions {
        BindingExtensions::default()
    }

    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>> {
        self.0.runs(placement)
    }

    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>> {
        self.0.checks(run)
    }

    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>> {
        self.0.strategy(key)
    }

    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version> {
        self.0.override_snapshot(key)
    }

    fn workloads(&self) -> Option<Arc<Workloads>> {
        self.0.workloads()
    }

    fn dependents(&self) -> Vec<ObjectKey> {
        self.0.dependents()
    }

    fn last_valid_class(&self, _: &str) -> Option<Arc<Class>> {
        None
    }

    fn lag(&self, _: &ObjectKey) -> Arc<RolloutLag> {
        Arc::default()
    }

    fn has_dependents(&self) -> bool {
        false
    }

    fn failover_limit(&self, observed: &ObservedState) -> Brake {
        Brake::of(&observed.clusters)
    }

    fn confirmed_failovers(&self) -> BTreeSet<String> {
        BTreeSet::new()
    }

    fn open_evictions(&self, _: &ObservedState) -> Vec<Arc<Eviction>> {
        Vec::new()
    }

    fn previous_plan(&self) -> PreviousPlan {
        PreviousPlan::default()
    }

    fn skips_delay(&self) -> bool {
        true
    }

    fn clusters_with_orphan(&self) -> BTreeSet<String> {
        BTreeSet::new()
    }

    fn is_edit_held(&self) -> bool {
        false
    }
}
