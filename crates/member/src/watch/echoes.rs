//! Keeps a sync from being woken by its own writes.
//!
//! A watch often reports a write before the answer to it is processed. Until then, the change can't be told from
//! somebody else's. So the changes during a sync wait for its end, and wake the Work only if the sync has not written
//! them. That delays nothing, because syncs of one Work never overlap.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use kube::core::ObjectMeta;
use parking_lot::Mutex;

use crate::rules::marks::state_of_meta;

/// The changes during the syncs on one cluster. Clones share them.
#[derive(Clone)]
pub(crate) struct OwnWriteFilter {
    wake: Arc<dyn Fn(&str) + Send + Sync>,
    syncs: Arc<Mutex<HashMap<String, SyncObjectVersions>>>,
}

/// Versions of objects, each as its UID and resourceVersion.
#[derive(Default)]
struct SyncObjectVersions {
    reported: HashSet<(String, String)>,
    written: HashSet<(String, String)>,
}

/// A sync in progress. It ends when this is dropped, so a cancelled sync loses no change.
#[must_use]
pub(crate) struct SyncGuard<'a> {
    echoes: &'a OwnWriteFilter,
    work: &'a str,
}

impl OwnWriteFilter {
    pub(crate) fn new(wake: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self {
            wake: Arc::new(wake),
            syncs: Arc::default(),
        }
    }

    /// Starts a sync. The caller has the Work's lock.
    pub(crate) fn begin_sync<'a>(&'a self, work: &'a str) -> SyncGuard<'a> {
        self.syncs.lock().entry(work.to_owned()).or_default();
        SyncGuard { echoes: self, work }
    }

    /// Records the answer to a write of a Work's object.
    pub(crate) fn record_write(&self, work: &str, answer: &ObjectMeta) {
        if let Some(sync) = self.syncs.lock().get_mut(work) {
            sync.written.insert(state_of_meta(answer));
        }
    }

    /// Wakes a Work for a change that a watch has reported. `new` is none after a deletion.
    pub(crate) fn handle_watch_event(&self, work: &str, new: Option<&ObjectMeta>) {
        if let Some(new) = new
            && let Some(sync) = self.syncs.lock().get_mut(work)
        {
            sync.reported.insert(state_of_meta(new));
            return;
        }
        (self.wake)(work);
    }
}

impl Drop for SyncGuard<'_> {
    fn drop(&mut self) {
        let sync = self.echoes.syncs.lock().remove(self.work);
        if sync.is_some_and(|sync| !sync.reported.is_subset(&sync.written)) {
            (self.echoes.wake)(self.work);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    enum Event {
        Reported(&'static str, &'static str),
        Written(&'static str, &'static str),
        Deleted,
    }

    fn object(uid: &str, version: &str) -> ObjectMeta {
        ObjectMeta {
            uid: Some(uid.to_owned()),
            resource_version: Some(version.to_owned()),
            ..ObjectMeta::default()
        }
    }

    #[test]
    fn sync_is_repeated_only_for_changes_that_it_has_not_written() {
        use Event::{Deleted, Reported, Written};
        let table: [(&str, &[Event], usize); 6] = [
            ("an early echo", &[Reported("a", "2"), Written("a", "2")], 0),
            ("a lost answer", &[Reported("a", "2")], 1),
            (
                "an edit before the write",
                &[Reported("a", "1"), Reported("a", "2"), Written("a", "2")],
                1,
            ),
            (
                "an edit after the write",
                &[Written("a", "2"), Reported("a", "3")],
                1,
            ),
            (
                "another object",
                &[Reported("b", "2"), Written("a", "2")],
                1,
            ),
            ("a deletion", &[Written("a", "2"), Deleted], 1),
        ];
        for (about, events, expected) in table {
            let (told, woken) = std::sync::mpsc::channel();
            let echoes = OwnWriteFilter::new(move |work| told.send(work.to_owned()).unwrap());
            let sync = echoes.begin_sync("web");
            for event in events {
                match event {
                    Reported(uid, version) => {
                        echoes.handle_watch_event("web", Some(&object(uid, version)));
                    }
                    Written(uid, version) => echoes.record_write("web", &object(uid, version)),
                    Deleted => echoes.handle_watch_event("web", None),
                }
            }
            echoes.handle_watch_event("other", Some(&object("a", "2")));
            drop(sync);
            let all = Vec::from_iter(woken.try_iter());
            let count = |work| all.iter().filter(|it| *it == work).count();
            assert_eq!((count("web"), count("other")), (expected, 1), "{about}");
            echoes.handle_watch_event("web", Some(&object("a", "2")));
            assert_eq!(woken.try_iter().count(), 1, "after {about}");
        }
    }
}
