//! The last selection of each placement, for as long as nothing can have changed it.
//!
//! Most reconciles of a placement are triggered by a report from a cluster, which does not change the selection. The
//! last selection is valid unless:
//!
//! | change | how the hub detects it |
//! |---|---|
//! | a relevant object, namespace or CRD, or the state of a watch, has changed | the code that wakes the placement for it calls [`SelectionCache::invalidate`] first |
//! | the selectors have changed | comparison |
//! | the known kinds have changed | [`Discovery::generation`](windlass_cluster::Discovery::generation) has increased |
//! | a change that no watch reports, or the selection has failed | the selection expires |

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use windlass_api::placement::ResourceSelectorTerm;
use windlass_api::{ObjectKey, backoff};
use windlass_cluster::clock::{self, Instant};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::outcome::Selection;

use super::BLIND;

/// Time until the first retry after a failure. Each further retry doubles it.
const FIRST_RETRY: Duration = Duration::from_millis(50);
/// Maximum retry delay after a failure, and minimum retry delay after a rejection.
const REFUSED_RETRY: Duration = Duration::from_secs(30);

/// A placement's selection, or the error that prevented it.
#[derive(Clone, Debug)]
pub(crate) struct Known {
    /// The result of [`super::Resources::select`].
    pub outcome: Result<Arc<Selection>, SelectError>,
    /// When to select again even if nothing changes.
    pub again: Option<Instant>,
}

impl Known {
    /// How long until the placement must select again.
    #[must_use]
    pub(crate) fn wait(&self) -> Option<Duration> {
        let now = clock::monotonic();
        self.again.map(|at| at.saturating_duration_since(now))
    }
}

/// The inputs that a cached selection depends on, besides the changes that watches report.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct SelectionCacheInputs {
    pub(super) selectors: Vec<ResourceSelectorTerm>,
    pub(super) discovery_generation: u64,
}

#[derive(Default)]
pub(super) struct SelectionCache {
    entries: Mutex<HashMap<ObjectKey, SelectionCacheEntry>>,
}

#[derive(Default)]
struct SelectionCacheEntry {
    outdated: bool,
    /// Number of consecutive failures.
    failures: u32,
    last: Option<CachedSelection>,
}

struct CachedSelection {
    basis: SelectionCacheInputs,
    known: Known,
    /// The result is not valid after this time.
    until: Option<Instant>,
}

impl SelectionCache {
    /// The last selection, if it is still valid.
    pub(super) fn get(
        &self,
        placement: &ObjectKey,
        basis: &SelectionCacheInputs,
        now: Instant,
    ) -> Option<Known> {
        let entries = self.entries.lock();
        let entry = entries.get(placement).filter(|entry| !entry.outdated)?;
        let last = entry.last.as_ref()?;
        let counts = last.basis == *basis && last.until.is_none_or(|until| now < until);
        counts.then(|| last.known.clone())
    }

    /// Whether the last selection is still valid: no change was reported that can affect it.
    pub(super) fn is_valid(&self, placement: &ObjectKey) -> bool {
        let entries = self.entries.lock();
        entries.get(placement).is_some_and(|entry| !entry.outdated)
    }

    /// Whether the last attempt could determine what a placement selects, with the kinds that are currently known.
    pub(super) fn is_selection_known(
        &self,
        placement: &ObjectKey,
        discovery_generation: u64,
    ) -> bool {
        let entries = self.entries.lock();
        let last = entries.get(placement).and_then(|entry| entry.last.as_ref());
        last.is_some_and(|last| {
            last.known.outcome.is_ok() && last.basis.discovery_generation == discovery_generation
        })
    }

    /// Records that a selection starts. It may or may not see changes from now on.
    pub(super) fn begin_selection(&self, placement: &ObjectKey) {
        let mut entries = self.entries.lock();
        let entry = entries.entry(placement.clone()).or_default();
        entry.outdated = false;
        entry.last = None;
    }

    /// Stores the result of a selection.
    pub(super) fn store_result(
        &self,
        placement: &ObjectKey,
        basis: SelectionCacheInputs,
        outcome: Result<Arc<Selection>, SelectError>,
        now: Instant,
    ) -> Known {
        let mut entries = self.entries.lock();
        let entry = entries.entry(placement.clone()).or_default();
        let (again, until) = match &outcome {
            Ok(selection) => {
                let again = selection.again.map(|pause| now + pause);
                (again, again)
            }
            // No watch reports when a kind appears that another API server provides.
            Err(SelectError::User(_)) => (None, Some(now + BLIND)),
            // Don't cache these errors. A completed list wakes the placement without invalidating its selection.
            Err(SelectError::Pending(_) | SelectError::Unwritten(_)) => (None, Some(now)),
            Err(SelectError::Api { retry, .. }) => {
                let again = now + retry_delay(entry.failures, *retry);
                (Some(again), Some(again))
            }
        };
        entry.failures = match &outcome {
            Err(SelectError::Api { .. }) => entry.failures.saturating_add(1),
            _ => 0,
        };
        let known = Known { outcome, again };
        entry.last = Some(CachedSelection {
            basis,
            known: known.clone(),
            until,
        });
        known
    }

    /// Invalidates the last selection of these placements, because a change can affect it.
    pub(super) fn invalidate(&self, placements: &BTreeSet<ObjectKey>) {
        let mut entries = self.entries.lock();
        for placement in placements {
            if let Some(entry) = entries.get_mut(placement) {
                entry.outdated = true;
                // Free the outdated result.
                entry.last = None;
            }
        }
    }

    pub(super) fn forget(&self, placement: &ObjectKey) {
        self.entries.lock().remove(placement);
    }
}

fn retry_delay(failures: u32, retry: bool) -> Duration {
    if !retry {
        return REFUSED_RETRY;
    }
    clock::jitter(backoff::delay(FIRST_RETRY, failures, REFUSED_RETRY), 0.2)
}

#[cfg(test)]
mod tests {
    use windlass_status::digest::Digest;

    use super::*;

    fn basis(kind: &str, discovery_generation: u64) -> SelectionCacheInputs {
        let selector = ResourceSelectorTerm {
            kind: kind.to_owned(),
            ..Default::default()
        };
        SelectionCacheInputs {
            selectors: vec![selector],
            discovery_generation,
        }
    }

    fn selection(again: Option<Duration>) -> Result<Arc<Selection>, SelectError> {
        Ok(Arc::new(Selection {
            manifests: Vec::new(),
            hash: Digest::of_bytes(b""),
            idle: Vec::new(),
            again,
            former: Default::default(),
        }))
    }

    fn failed(retry: bool) -> Result<Arc<Selection>, SelectError> {
        let message = "no".to_owned();
        Err(SelectError::Api { message, retry })
    }

    /// Columns: description, outcome, milliseconds since then, current basis, whether the outcome is still valid.
    #[test]
    fn cached_selection_expires_by_outcome_age_and_basis() {
        let (p, own) = (ObjectKey::cluster("p"), basis("a", 1));
        let pending = Err(SelectError::Pending(String::new()));
        let user = Err(SelectError::User(String::new()));
        let day = 86_400_000;
        for (what, outcome, after, with, counts) in [
            ("for ever", selection(None), day, basis("a", 1), true),
            ("other selectors", selection(None), 0, basis("b", 1), false),
            ("other kinds", selection(None), 0, basis("a", 2), false),
            ("blind", selection(Some(BLIND)), 29_999, basis("a", 1), true),
            (
                "and over",
                selection(Some(BLIND)),
                30_000,
                basis("a", 1),
                false,
            ),
            ("a user's error", user.clone(), 29_999, basis("a", 1), true),
            ("is looked at again", user, 30_000, basis("a", 1), false),
            ("what is under way", pending, 0, basis("a", 1), false),
            ("a failure", failed(true), 39, basis("a", 1), true),
            (
                "is tried again soon",
                failed(true),
                60,
                basis("a", 1),
                false,
            ),
            ("a refusal", failed(false), 29_999, basis("a", 1), true),
            ("not so soon", failed(false), 30_000, basis("a", 1), false),
        ] {
            let (kept, now) = (SelectionCache::default(), clock::monotonic());
            kept.begin_selection(&p);
            kept.store_result(&p, own.clone(), outcome, now);
            let later = now + Duration::from_millis(after);
            assert_eq!(kept.get(&p, &with, later).is_some(), counts, "{what}");
        }
    }

    #[test]
    fn consecutive_failures_back_off_exponentially() {
        let (p, kept, now) = (
            ObjectKey::cluster("p"),
            SelectionCache::default(),
            clock::monotonic(),
        );
        let keep = |outcome| {
            kept.begin_selection(&p);
            let known = kept.store_result(&p, basis("a", 1), outcome, now);
            known.again.map(|at| at.saturating_duration_since(now))
        };
        for (at, most) in (0..14).zip([60, 120, 240, 480, 960, 1920, 3840, 7680, 15_360, 30_720]) {
            let pause = keep(failed(true)).unwrap().as_millis();
            assert!(pause <= most && pause * 10 >= most * 6, "{at}: {pause} ms");
        }
        for _ in 0..40 {
            assert!(keep(failed(true)).unwrap() <= Duration::from_secs(36));
        }
        assert_eq!(keep(selection(None)), None);
        assert!(keep(failed(true)).unwrap() <= Duration::from_millis(60));
    }

    /// The change may come during or after the selection. A cancelled selection leaves no result either.
    #[test]
    fn reported_change_always_invalidates_the_cached_selection() {
        let (p, now) = (ObjectKey::cluster("p"), clock::monotonic());
        let reported = BTreeSet::from([p.clone()]);
        let own = basis("a", 1);
        for at in 0..4 {
            let kept = SelectionCache::default();
            let counts = || {
                kept.begin_selection(&p);
                if at == 0 {
                    kept.invalidate(&reported);
                }
                kept.store_result(&p, own.clone(), selection(None), now);
                match at {
                    1 => kept.invalidate(&reported),
                    2 => kept.begin_selection(&p),
                    _ => {}
                }
                kept.get(&p, &own, now).is_some()
            };
            assert_eq!(counts(), at == 3, "{at}");
            kept.invalidate(&BTreeSet::from([ObjectKey::cluster("q")]));
            assert_eq!(kept.get(&p, &own, now).is_some(), at == 3, "{at}");
            kept.forget(&p);
            assert!(kept.get(&p, &own, now).is_none());
        }
    }
}
