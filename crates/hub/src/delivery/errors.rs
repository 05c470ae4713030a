//! Puts an error that lasts into the binding's status and the log, whichever request it comes from. After each
//! reconcile, the first matching row applies:
//!
//! | the reconcile | `DeliveryFailing` |
//! |---|---|
//! | met an error on a cluster that counts as unreachable | stays; the MemberCluster has the cause |
//! | met an error, as did all others for [`PATIENCE`] | has that error |
//! | met no error, and the cluster has confirmed the status | is removed |
//! | any other | stays |

use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use windlass_api::ObjectKey;
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_plan::binding_status::errors::{has_lasting_error, with_lasting_error};

use super::Delivery;

/// How long an error may last before it is reported.
const PATIENCE: Duration = Duration::from_secs(10);

/// The bindings whose last reconcile has met an error. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct DeliveryErrors(Arc<DashMap<ObjectKey, OngoingError>>);

#[derive(Clone)]
struct OngoingError {
    since: Instant,
    message: String,
    /// The reconcile that is running has met it, too.
    is_repeated: bool,
    is_logged: bool,
}

impl DeliveryErrors {
    /// Records an error of the reconcile that is running.
    pub(super) fn note(&self, binding: ObjectKey, message: &str) {
        let mut error = self.0.entry(binding).or_insert_with(|| OngoingError {
            since: clock::monotonic(),
            message: String::new(),
            is_repeated: true,
            is_logged: false,
        });
        message.clone_into(&mut error.message);
        error.is_repeated = true;
    }

    /// Keeps the last error, because the reconcile that is running has tried nothing.
    pub(super) fn keep(&self, binding: &ObjectKey) {
        if let Some(mut error) = self.0.get_mut(binding) {
            error.is_repeated = true;
        }
    }

    pub(super) fn forget(&self, binding: &ObjectKey) {
        self.0.remove(binding);
    }

    /// Ends a reconcile, and returns its error.
    fn finish(&self, binding: &ObjectKey) -> Option<OngoingError> {
        self.0.remove_if(binding, |_, error| !error.is_repeated);
        let mut error = self.0.get_mut(binding)?;
        error.is_repeated = false;
        Some(error.clone())
    }

    fn mark_logged(&self, binding: &ObjectKey) {
        if let Some(mut error) = self.0.get_mut(binding) {
            error.is_logged = true;
        }
    }
}

impl Delivery {
    /// Applies the module's table. Call it after each reconcile.
    pub(super) async fn report_lasting_error(
        &self,
        key: &ObjectKey,
        had_error: bool,
    ) -> Result<(), ApiError> {
        let error = self.errors.finish(key);
        // Most reconciles end here, without unpacking the binding again.
        if error.is_none() && !had_error {
            return Ok(());
        }
        let Some(binding) = self.world.bindings.get(key) else {
            return Ok(());
        };
        // A removal reports what it waits for, and without a version nothing is delivered.
        let is_delivering = binding.metadata.deletion_timestamp.is_none()
            && !binding.spec.resource_snapshot_name.is_empty();
        let message = match error.filter(|_| is_delivering) {
            Some(error) if self.is_due(&binding, &error) => Some(error.message),
            None if !is_delivering || self.world.confirmed.is_confirmed(&binding) => None,
            _ => return Ok(()),
        };
        match with_lasting_error(&binding, message.as_deref(), clock::now()) {
            Some(status) => self.send_status(&binding, status, false).await,
            None => Ok(()),
        }
    }

    /// Whether an error belongs into the status now. If so, this logs it first, because the write may fail, too.
    fn is_due(&self, binding: &Binding, error: &OngoingError) -> bool {
        let key = ObjectKey::of(binding);
        let cluster = self.world.cluster(&binding.spec.target_cluster);
        if cluster.is_none_or(|it| self.members.is_cluster_unreachable(&it)) {
            self.errors.forget(&key);
            return false;
        }
        let left = (error.since + PATIENCE).saturating_duration_since(clock::monotonic());
        if !left.is_zero() && !has_lasting_error(binding) {
            self.world.queues.bindings.add_after(key, left);
            return false;
        }
        let has_other_cause = has_lasting_error(binding)
            && with_lasting_error(binding, Some(&error.message), clock::now()).is_some();
        if !error.is_logged || has_other_cause {
            tracing::warn!(error = error.message, "the delivery keeps failing");
            self.errors.mark_logged(&key);
        }
        true
    }
}
