//! Keeps a pass from being woken by its own writes.
//!
//! A watch often reports a write before the answer to it is processed. Until then, the change can't be told from
//! somebody else's. So the changes during a pass wait for its end, and wake the Work only if the pass has not written
//! them. That delays nothing, because passes of one Work never overlap.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use kube::core::ObjectMeta;
use parking_lot::Mutex;

use crate::rules::marks::state_of_meta;

/// The changes during the passes on one cluster. Clones share them.
#[derive(Clone)]
pub(crate) struct OwnWriteFilter {
    wake: Arc<dyn Fn(&str) + Send + Sync>,
    passes: Arc<Mutex<HashMap<String, SyncObjectVersions>>>,
}

/// Versions of objects, each as its UID and resourceVersion.
#[derive(Default)]
struct SyncObjectVersions {
    reported: HashSet<(String, String)>,
    written: HashSet<(String, String)>,
}

/// A pass in progress. It ends when this is dropped, so a cancelled pass loses no change.
#[must_use]
pub(crate) struct SyncGuard<'a> {
    echoes: &'a OwnWriteFilter,
    work: &'a str,
}

impl OwnWriteFilter {
    pub fn new(wake: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self {
            wake: Arc::new(wake),
            passes: Arc::default(),
        }
    }

    /// Starts a pass. The caller has the Work's lock.
    pub fn begin_sync<'a>(&'a self, work: &'a str) -> SyncGuard<'a> {
        self.passes.lock().entry(work.to_owned()).or_default();
        SyncGuard { echoes: self, work }
    }

    /// Records the answer to a write of a Work's object.
    pub fn record_write(&self, work: &str, answer: &ObjectMeta) {
        if let Some(pass) = self.passes.lock().get_mut(work) {
            pass.written.insert(state_of_meta(answer));
        }
    }

    /// Wakes a Work for a change that a watch has reported. `new` is none after a deletion.
    pub fn handle_watch_event(&self, work: &str, new: Option<&ObjectMeta>) {
        if let Some(new) = new
            && let Some(pass) = self.passes.lock().get_mut(work)
        {
            pass.reported.insert(state_of_meta(new));
            return;
        }
        (self.wake)(work);
    }
}

impl Drop for SyncGuard<'_> {
    fn drop(&mut self) {
        let pass = self.echoes.passes.lock().remove(self.work);
        if pass.is_some_and(|pass| !pass.reported.is_subset(&pass.written)) {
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
    fn pass_is_repeated_only_for_changes_that_it_has_not_written() {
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
            let pass = echoes.begin_sync("web");
            for event in events {
                match event {
                    Reported(uid, version) => {
                        echoes.handle_watch_event("web", Some(&object(uid, version)))
                    }
                    Written(uid, version) => echoes.record_write("web", &object(uid, version)),
                    Deleted => echoes.handle_watch_event("web", None),
                }
            }
            echoes.handle_watch_event("other", Some(&object("a", "2")));
            drop(pass);
            let all = Vec::from_iter(woken.try_iter());
            let count = |work| all.iter().filter(|it| *it == work).count();
            assert_eq!((count("web"), count("other")), (expected, 1), "{about}");
            echoes.handle_watch_event("web", Some(&object("a", "2")));
            assert_eq!(woken.try_iter().count(), 1, "after {about}");
        }
    }
}
