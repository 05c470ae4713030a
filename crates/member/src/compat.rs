//! Released items that the product no longer uses. They only keep existing programs compiling.

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_api::work::RemovalMode;
use windlass_cluster::clock::Instant;
use windlass_render::deletion::Cause;
use windlass_render::manifest::ManifestId;
use windlass_render::revision::{Kept, Known};

use crate::removal::demand::SinglePlacementReferences;
use crate::removal::remover::RemovalStep;
use crate::watch::memory::Memory;
use crate::{Desired, Member, Outcome, Removal};

impl Member {
    /// Brings the cluster to the desired state. This is level-triggered: call it whenever something may have changed.
    pub async fn deliver(&self, desired: &Desired) -> Outcome {
        let result = self.new_sync(desired, None, None).run().await;
        // No known versions are passed, so the delivery can't stop at an unknown version.
        result.unwrap_or_else(|Kept { record, .. }| {
            let why = format!("the cluster runs an unknown version: {record}");
            Outcome::unsupported(why, None)
        })
    }

    /// As [`Self::deliver`], unless the cluster runs a version of the placement that the caller does not know.
    ///
    /// # Errors
    /// The version that is kept, and why.
    pub async fn deliver_known(&self, desired: &Desired, known: &Known) -> Result<Outcome, Kept> {
        self.new_sync(desired, Some(known), None).run().await
    }

    /// Takes the next step of removing a Work. Every step is safe to repeat.
    pub async fn remove(&self, work: &str, placement: &ObjectKey, mode: RemovalMode) -> Removal {
        self.remove_own(work, placement, None, mode).await
    }

    /// As [`Self::remove`], for the placement with that UID, if it is known. Objects of another placement with the
    /// same name are not deleted.
    pub async fn remove_own(
        &self,
        work: &str,
        placement: &ObjectKey,
        uid: Option<&str>,
        mode: RemovalMode,
    ) -> Removal {
        let step = self.remove_step(work, placement, uid, mode);
        step.await.removal
    }

    /// As [`Self::remove_own`]. Also reports whether the removal makes progress.
    pub async fn remove_step(
        &self,
        work: &str,
        placement: &ObjectKey,
        uid: Option<&str>,
        mode: RemovalMode,
    ) -> RemovalStep {
        let cause = match mode {
            RemovalMode::Purge => Cause::Purged,
            _ => Cause::PlacementDeleted,
        };
        let references = SinglePlacementReferences::new_shared(placement, cause, false);
        self.remove_among(work, uid, mode, &*references).await
    }
}

impl Memory {
    /// The former name of [`Self::revert_backoff`].
    #[deprecated(note = "use `revert_backoff`")]
    pub fn quarrel(&self, id: &ManifestId, now: Instant) -> Option<(Duration, u32)> {
        self.revert_backoff(id, now)
    }
}

pub(crate) mod root {
    pub use windlass_api::quantity;
    pub use windlass_api::work::RemovalMode;
    pub use windlass_render::parent::unique;
    pub use windlass_render::report::ManifestOutcome;
    pub use windlass_render::{availability, revision};

    /// Converts the result of a delivery to the status of the binding.
    pub mod report {
        pub use windlass_render::report::{Failure, Summary};

        use crate::sync::outcome::Outcome;

        /// The former name of [`Summary`].
        #[deprecated(note = "use `Summary`")]
        pub type Told<'a> = Summary<'a>;

        /// Summarizes the result. Messages name the first object in order, so that they stay stable.
        #[must_use]
        pub fn binding_conditions(outcome: &Outcome) -> Summary<'_> {
            windlass_render::report::conditions(&outcome.manifests, &outcome.leftovers)
        }
    }
}

pub(crate) mod decision {
    use crate::rules::decision::DesiredState;

    /// The former name of [`DesiredState`].
    #[deprecated(note = "use `DesiredState`")]
    pub type Wish = DesiredState;
}

pub(crate) mod ownership {
    use std::collections::BTreeSet;

    use kube::api::DynamicObject;
    use serde_json::Value;

    use crate::rules::ownership::{force_replace, takeover_fields_except};

    /// As [`migration`](crate::ownership::migration), for an existing object that is taken over. Other managers lose
    /// the manifest's fields, so that a field is deleted when it is removed from the manifest. Fields that the manifest
    /// never had stay as they are.
    #[must_use]
    pub fn takeover_fields(
        live: &DynamicObject,
        field_manager: &str,
        dead_owners: &BTreeSet<String>,
        manifest: &Value,
    ) -> Option<json_patch::Patch> {
        takeover_fields_except(live, field_manager, dead_owners, manifest, &BTreeSet::new())
    }

    /// The former name of [`force_replace`].
    #[deprecated(note = "use `force_replace`")]
    #[must_use]
    pub fn anew(
        live: &DynamicObject,
        field_manager: &str,
        path: &str,
        value: &Value,
    ) -> Option<json_patch::Patch> {
        force_replace(live, field_manager, path, value)
    }
}
