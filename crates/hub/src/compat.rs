//! Released items that the product no longer uses. They only keep existing programs compiling.

use std::collections::BTreeSet;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingSpec;
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_plan::overrides::missing::Missing;
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::named_by;
use windlass_plan::works::plan::DesiredWorks;

use crate::caches::overrides::Overrides;
use crate::pull::deliver::{Delivered, Pull, Removing};

impl Overrides {
    /// The versions that a binding refers to, in order. A missing one is reported in its place.
    #[must_use]
    pub fn versions_of(&self, spec: &BindingSpec) -> Vec<Result<Version, Missing>> {
        let version = |key: ObjectKey| self.version(&key).ok_or_else(|| self.missing(key));
        named_by(spec).into_iter().map(version).collect()
    }

    /// Like [`Self::versions_of`], but uses the binding's own copies of deleted snapshots.
    #[must_use]
    pub fn versions_for(&self, binding: &Binding) -> Vec<Result<Version, Missing>> {
        let keys = named_by(&binding.spec).into_iter();
        keys.map(|key| self.version_for(binding, key)).collect()
    }
}

impl Pull {
    /// Writes the missing or outdated Works, and returns the state of the delivery. `key` identifies the binding.
    ///
    /// # Errors
    /// Errors of the hub's API server.
    #[deprecated(
        note = "this deletes dropped objects without asking other placements; run a hub instead"
    )]
    pub async fn deliver(
        &self,
        key: &ObjectKey,
        cluster: &str,
        desired: &DesiredWorks,
        report_diff: bool,
    ) -> Result<Delivered, ApiError> {
        self.write(key, cluster, desired, report_diff).await
    }

    /// Deletes the Works of a placement for a cluster. If their objects are removed, too, it omits Works that were
    /// written for another placement of the same name, if the UID is known. Returns the names of those that the agent
    /// has not released yet.
    ///
    /// # Errors
    /// Errors of the hub's API server.
    #[deprecated(note = "this deletes objects without asking other placements; run a hub instead")]
    pub async fn remove(
        &self,
        key: &ObjectKey,
        cluster: &str,
        (placement, uid): (&ObjectKey, Option<&str>),
        what: Removing,
    ) -> Result<BTreeSet<String>, ApiError> {
        self.forget(key);
        let works = self.ending(cluster, (placement, uid), what);
        for work in works {
            match what {
                Removing::Content if work.metadata.deletion_timestamp.is_none() => {
                    self.delete(&work).await?;
                }
                Removing::Content => {}
                Removing::WorkOnly => self.abandon_all(&[work]).await?,
            }
        }
        let left = self.ending(cluster, (placement, uid), what);
        Ok(left.iter().map(|work| work.name_any()).collect())
    }
}

pub(crate) mod root {

    pub use crate::caches::{evictions, overrides, runs as update_runs, scoped};
    pub use windlass_plan::works::names as works;
    pub use windlass_plan::{cluster_change as matters, removal, render, report_back};
}

pub(crate) mod members {

    /// Sums of resources over nodes and pods, in thousandths of a unit.
    pub mod usage {
        pub use windlass_member::properties::usage::{Usage, moved, thousandths, written};
    }
}

pub(crate) mod pull {
    pub use crate::caches::works::PullCaches;
}
