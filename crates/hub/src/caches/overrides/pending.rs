//! Overrides whose current version has no snapshot yet, and the reason.
//!
//! If such a version would change a cluster, the cluster stays as it is until the version is stored. If the API
//! server rejects the version permanently, the override counts as one that can't be applied.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::text::shortened;
use windlass_cluster::ApiError;
use windlass_plan::overrides::kind::Kind;
use windlass_plan::overrides::missing::{Missing, StoreFailure};

use super::Overrides;

/// Maximum number of bytes copied from the API server's error message, which may quote user input.
const MESSAGE_LIMIT: usize = 300;

/// Why a version could not be stored.
fn classify(error: &ApiError) -> StoreFailure {
    let message = shortened(error.message(), MESSAGE_LIMIT);
    match error {
        ApiError::Rejected(_) => StoreFailure::Refused(message),
        _ => StoreFailure::ForNow(message),
    }
}

/// Errors from storing versions. Clones share them. Losing them does no harm, because the next attempt finds them
/// again.
#[derive(Clone, Default)]
pub(crate) struct StoreFailures(Arc<Mutex<HashMap<ObjectKey, RecordedStoreFailure>>>);

#[derive(PartialEq, Eq)]
struct RecordedStoreFailure {
    uid: Option<String>,
    generation: Option<i64>,
    failure: StoreFailure,
}

impl RecordedStoreFailure {
    fn of<K: Kind>(of: &K, failure: StoreFailure) -> Self {
        Self {
            uid: of.meta().uid.clone(),
            generation: of.meta().generation,
            failure,
        }
    }
}

impl Overrides {
    /// Forgets the failure of an override that was stored or deleted.
    pub(crate) fn clear_store_failure(&self, key: &ObjectKey) {
        self.store_failures.0.lock().remove(key);
    }

    /// Records that the snapshot of an override could not be stored. Returns whether the failure is new.
    pub(crate) fn record_store_failure<K: Kind>(&self, of: &K, error: &ApiError) -> bool {
        let noted = RecordedStoreFailure::of(of, classify(error));
        let mut known = self.store_failures.0.lock();
        let key = ObjectKey::of(of);
        let is_new = known.get(&key) != Some(&noted);
        known.insert(key, noted);
        is_new
    }

    /// Why the current version of an override has no snapshot. Errors of other versions don't count.
    pub(crate) fn store_failure<K: Kind>(&self, of: &K) -> StoreFailure {
        let known = self.store_failures.0.lock();
        let noted = known.get(&ObjectKey::of(of));
        let same =
            noted.filter(|noted| **noted == RecordedStoreFailure::of(of, noted.failure.clone()));
        same.map(|noted| noted.failure.clone()).unwrap_or_default()
    }

    /// Describes why a snapshot is missing.
    pub(crate) fn explain_missing_snapshot(&self, key: ObjectKey) -> Missing {
        let pending = self.find_pending_by_snapshot(&key);
        Missing {
            why: pending.map(|pending| pending.to_string()),
            key,
        }
    }
}
