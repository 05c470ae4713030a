//! Objects that must still exist after the cluster has left.

use parking_lot::{Mutex, MutexGuard};
use windlass_api::work::AppliedResourceMeta;

/// Released objects that must still exist afterwards.
#[derive(Default)]
pub(crate) struct Promised(Mutex<Vec<AppliedResourceMeta>>);

impl Promised {
    pub fn add(&self, entries: Vec<AppliedResourceMeta>) {
        self.lock().extend(entries);
    }

    pub fn lock(&self) -> MutexGuard<'_, Vec<AppliedResourceMeta>> {
        self.0.lock()
    }
}
