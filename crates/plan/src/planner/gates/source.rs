//! Where gates come from. Other crates name this trait by its released path, because cargo-semver-checks takes a trait
//! with a hidden path for a sealed one.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::scoped::{Binding, MetricCheck, UpdateRun, UpdateStrategy};
use windlass_gates::dependencies::Placements;
use windlass_gates::{Class, Problem};

use super::lag::Lag;
use crate::overrides::version::Version;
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

    /// The value of [`super::Gates::workloads`].
    fn workloads(&self) -> Option<Arc<Workloads>> {
        None
    }

    /// The last valid form of a class that is invalid now.
    #[doc(hidden)]
    fn last_valid_class(&self, _name: &str) -> Option<Arc<Class>> {
        None
    }

    /// Where a dependency lacks its latest version. Only the hub knows that.
    #[doc(hidden)]
    fn lag(&self, _placement: &ObjectKey) -> Arc<Lag> {
        Arc::default()
    }

    /// The placements that depend directly on this one.
    #[doc(hidden)]
    fn dependents(&self) -> Vec<ObjectKey> {
        Vec::new()
    }

    /// Whether another placement needs the [`Lag`] of this one.
    #[doc(hidden)]
    fn has_dependents(&self) -> bool {
        false
    }
}
