//! Facts about objects that are remembered between two syncs. Losing them costs only a few more requests.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use kube::core::{DynamicObject, ObjectMeta};
use parking_lot::{Mutex, MutexGuard};
use windlass_api::backoff;
use windlass_cluster::clock::Instant;
use windlass_objects::deletion::is_container;
use windlass_objects::differences::FieldDiffs;
use windlass_objects::manifest::{ManifestId, Problem};
use windlass_status::digest::Digest;

use crate::rules::jobs::JobState;
use crate::rules::marks::state_of;
use crate::rules::removal_delay::{DependencyNeed, RemovalDelay};
use crate::watch::reverts::Reverts;

/// First pause after a failure.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// Longest pause between two retries.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// How long finalizers and Pods may take before an object counts as stuck.
pub(crate) const LINGERING: Duration = Duration::from_secs(30);

/// Remembers facts by object, regardless of its API version. Failures are also stored under the name of the
/// AppliedWork, because two placements with equal content have equal digests but may have different results.
#[derive(Default)]
pub struct Memory {
    state: Mutex<SyncMemoryState>,
    pub(crate) reverts: Reverts,
}

#[derive(Default)]
struct SyncMemoryState {
    /// The state of each object after its last apply. Every placed object has one, so both are digests.
    clean: HashMap<Digest, Digest>,
    failures: HashMap<ManifestId, HashMap<String, FailedApply>>,
    /// By UID: the Works whose inventories list an object that has lost its owner reference to them.
    placers: HashMap<String, BTreeSet<String>>,
    scaled: HashSet<ManifestId>,
    tracking: HashMap<ManifestId, TrackingState>,
    /// From when on an object that is being deleted counts as stuck.
    stuck_from: HashMap<ManifestId, Instant>,
    /// UID and last state of Jobs whose deletion a watch has reported.
    deleted_jobs: HashMap<ManifestId, (String, JobState)>,
    /// By Namespace or CRD: the Works that share it with its owner.
    sharers: HashMap<ManifestId, BTreeSet<String>>,
    /// By CRD and Work: the digest of a generation and a manifest for which the CRD was good enough to share.
    covered: HashMap<ManifestId, HashMap<String, Digest>>,
    /// The comparisons of each Work's last sync.
    comparisons: HashMap<String, HashMap<ManifestId, CachedComparison>>,
    /// The cluster has refused a Namespace that was presumed to be new.
    has_refused_namespace: bool,
}

/// The result of comparing an object with its manifest.
#[derive(Clone)]
pub(crate) struct CachedComparison {
    /// Digest of everything that the result depends on.
    pub inputs: Digest,
    pub fields: Arc<FieldDiffs>,
}

/// What is known about an object that has had tracking marks.
#[derive(Clone, Copy, Default)]
pub(crate) struct TrackingState {
    /// Identifies the object and the version for which the marks were removed.
    pub removed_at: Option<Digest>,
    /// Identifies the state in which its field managers were read.
    pub read_at: Option<Digest>,
    pub is_tracked_by_others: bool,
}

struct FailedApply {
    /// Digest of the desired state that failed. Another desired state is tried at once.
    about: Digest,
    count: u32,
    until: Instant,
    problem: Problem,
    /// Set if a removal has failed.
    delay: Option<RemovalDelay>,
}

/// A digest of an object's identifier that ignores the API version.
fn id_digest(id: &ManifestId) -> Digest {
    let namespace = id.namespace.as_deref().unwrap_or_default();
    Digest::of_bytes(
        [&id.group, &id.kind, namespace, &id.name]
            .join("/")
            .as_bytes(),
    )
}

fn state_digest(uid: &str, version: &str) -> Digest {
    Digest::of_bytes([uid, version].join("\n").as_bytes())
}

/// Identifies a state of an object together with its desired content.
pub struct ObjectFingerprint {
    pub uid: String,
    pub version: String,
}

impl ObjectFingerprint {
    /// For an object whose desired content doesn't matter.
    #[must_use]
    pub fn of(live: &DynamicObject) -> Self {
        let (uid, version) = state_of(live);
        Self { uid, version }
    }
}

impl Memory {
    /// Whether an object is unchanged since the last apply.
    pub fn is_clean(&self, id: &ManifestId, state: &ObjectFingerprint) -> bool {
        let ObjectFingerprint { uid, version } = state;
        self.lock().clean.get(&id_digest(id)) == Some(&state_digest(uid, version))
    }

    /// Records that an object matches its manifest, without an apply. Its failures stay.
    pub(crate) fn record_up_to_date(&self, id: &ManifestId, uid: &str, version: &str) {
        self.lock()
            .clean
            .insert(id_digest(id), state_digest(uid, version));
    }

    pub(crate) fn tracking(&self, id: &ManifestId) -> TrackingState {
        let known = self.lock().tracking.get(&id.any_version()).copied();
        known.unwrap_or_default()
    }

    pub(crate) fn update_tracking(&self, id: &ManifestId, change: impl FnOnce(&mut TrackingState)) {
        change(self.lock().tracking.entry(id.any_version()).or_default());
    }

    /// Records that the cluster has refused a Namespace that was presumed to be new.
    pub(crate) fn record_refused_namespace(&self) {
        self.lock().has_refused_namespace = true;
    }

    /// Whether [`Self::record_refused_namespace`] was called.
    pub(crate) fn has_refused_namespace(&self) -> bool {
        self.lock().has_refused_namespace
    }

    /// Records that a CRD defines all that a Work's manifest does. `inputs` is a digest of both.
    pub(crate) fn record_crd_coverage(&self, id: &ManifestId, work: &str, inputs: Digest) {
        let mut memory = self.lock();
        let works = memory.covered.entry(id.any_version()).or_default();
        works.insert(work.to_owned(), inputs);
    }

    /// Whether [`Self::record_crd_coverage`] has recorded these inputs.
    pub(crate) fn has_crd_coverage(&self, id: &ManifestId, work: &str, inputs: Digest) -> bool {
        let memory = self.lock();
        memory
            .covered
            .get(&id.any_version())
            .and_then(|it| it.get(work))
            == Some(&inputs)
    }

    /// The last comparison of an object for a Work, if it had the same inputs.
    pub(crate) fn comparison(
        &self,
        work: &str,
        id: &ManifestId,
        inputs: Digest,
    ) -> Option<CachedComparison> {
        let memory = self.lock();
        let last = memory.comparisons.get(work)?.get(id)?;
        (last.inputs == inputs).then(|| last.clone())
    }

    /// Replaces the comparisons of a Work.
    pub(crate) fn set_comparisons(&self, work: &str, all: HashMap<ManifestId, CachedComparison>) {
        let mut memory = self.lock();
        match all.is_empty() {
            true => memory.comparisons.remove(work),
            false => memory.comparisons.insert(work.to_owned(), all),
        };
    }

    /// Records that a Work shares an object, so that its changes wake that Work, too.
    pub(crate) fn record_sharing_work(&self, id: &ManifestId, work: &str) {
        let mut memory = self.lock();
        let works = memory.sharers.entry(id.clone()).or_default();
        works.insert(work.to_owned());
    }

    /// The Works that share an object with its owner.
    pub(crate) fn sharing_works(&self, id: &ManifestId) -> BTreeSet<String> {
        let works = is_container(id).then(|| self.lock().sharers.get(id).cloned());
        works.flatten().unwrap_or_default()
    }

    /// Records that the changes of an object must wake a Work that is not among its owners. Returns whether that is new.
    pub(crate) fn record_placer(&self, object: &ObjectMeta, work: &str) -> bool {
        let mut memory = self.lock();
        let uid = object.uid.clone().unwrap_or_default();
        memory
            .placers
            .entry(uid)
            .or_default()
            .insert(work.to_owned())
    }

    /// The Works that [`Self::record_placer`] has recorded.
    pub(crate) fn placers(&self, object: &ObjectMeta) -> Vec<String> {
        let memory = self.lock();
        let works = object.uid.as_ref().and_then(|it| memory.placers.get(it));
        works.into_iter().flatten().cloned().collect()
    }

    pub(crate) fn forget_placers(&self, object: &ObjectMeta) {
        if let Some(uid) = &object.uid {
            self.lock().placers.remove(uid);
        }
    }

    /// Records the state in which a Job was deleted.
    pub(crate) fn record_deleted_job(&self, id: &ManifestId, uid: String, state: JobState) {
        self.lock()
            .deleted_jobs
            .insert(id.any_version(), (uid, state));
    }

    /// The state in which the Job with that UID was deleted, if this process saw it.
    pub(crate) fn deleted_job_state(&self, id: &ManifestId, uid: &str) -> Option<JobState> {
        let memory = self.lock();
        let (known, state) = memory.deleted_jobs.get(&id.any_version())?;
        (known == uid).then_some(*state)
    }

    /// Whether an autoscaler on the cluster had changed an object's replicas at the last check.
    pub fn is_scaled(&self, id: &ManifestId) -> bool {
        self.lock().scaled.contains(&id.any_version())
    }

    /// Records whether an autoscaler on the cluster changes an object's replicas.
    pub(crate) fn note_scaled(&self, id: &ManifestId, is_scaled: bool) {
        let mut memory = self.lock();
        match is_scaled {
            true => memory.scaled.insert(id.any_version()),
            false => memory.scaled.remove(&id.any_version()),
        };
    }

    /// Records that an object still exists although it was to be deleted. Returns whether it is stuck: the cluster
    /// rejects the deletion, or has not finished it for a while.
    pub fn is_stuck(&self, id: &ManifestId, is_refused: bool, now: Instant) -> bool {
        let from = if is_refused { now } else { now + LINGERING };
        let mut memory = self.lock();
        let known = memory.stuck_from.entry(id.any_version()).or_insert(from);
        *known = from.min(*known);
        *known <= now
    }

    /// Records that an apply for a Work succeeded. `put_back`: it reverted a change by somebody else.
    pub fn applied(
        &self,
        work: &str,
        id: &ManifestId,
        state: ObjectFingerprint,
        put_back: bool,
        now: Instant,
    ) {
        if put_back {
            self.reverts.record_revert(id, now);
        }
        let id = id.any_version();
        let mut memory = self.lock();
        memory.clear_failure(work, &id);
        memory.stuck_from.remove(&id);
        // A Job that has lost its label looks deleted to the watch.
        if memory
            .deleted_jobs
            .get(&id)
            .is_some_and(|(_, last)| *last == JobState::Unfinished)
        {
            memory.deleted_jobs.remove(&id);
        }
        let ObjectFingerprint { uid, version } = state;
        memory
            .clean
            .insert(id_digest(&id), state_digest(&uid, &version));
    }

    /// Returns the delay before an external change is reverted, and the number of reverts in a row. `None` means that
    /// the change can be reverted now.
    pub fn revert_backoff(&self, id: &ManifestId, now: Instant) -> Option<(Duration, u32)> {
        self.reverts.pause(id, now)
    }

    /// Records a failure of a Work. Returns how long the Work must wait before it retries the object.
    pub fn failed(
        &self,
        work: &str,
        id: &ManifestId,
        about: Digest,
        problem: &Problem,
        hint: Option<Duration>,
        now: Instant,
    ) -> Duration {
        let mut memory = self.lock();
        let failures = memory.failures.entry(id.any_version()).or_default();
        let before = failures.get(work).filter(|failure| failure.about == about);
        let count = before.map_or(0, |failure| failure.count).saturating_add(1);
        let wait = backoff_delay(count).max(hint.unwrap_or_default());
        let failure = FailedApply {
            about,
            count,
            until: now + wait,
            problem: problem.clone(),
            delay: None,
        };
        failures.insert(work.to_owned(), failure);
        wait
    }

    /// How often in a row a Work has failed for an object with this desired state.
    pub(crate) fn failure_count(&self, work: &str, id: &ManifestId, about: Digest) -> u32 {
        let memory = self.lock();
        let failures = memory.failures.get(&id.any_version());
        let last = failures.and_then(|all| all.get(work));
        last.filter(|it| it.about == about).map_or(0, |it| it.count)
    }

    /// The last failure of a Work, while the Work must wait because of it, and the remaining time.
    pub fn held(
        &self,
        work: &str,
        id: &ManifestId,
        about: Digest,
        now: Instant,
    ) -> Option<(Problem, Duration)> {
        let memory = self.lock();
        let failure = memory.failures.get(&id.any_version())?.get(work)?;
        (failure.about == about && failure.until > now)
            .then(|| (failure.problem.clone(), failure.until - now))
    }

    /// Records what the last failure of a Work to remove an object means for its other objects.
    pub(crate) fn record_removal_delay(&self, work: &str, id: &ManifestId, delay: RemovalDelay) {
        let mut memory = self.lock();
        let failures = memory.failures.get_mut(&id.any_version());
        if let Some(failure) = failures.and_then(|all| all.get_mut(work)) {
            failure.delay = Some(delay);
        }
    }

    /// Returns what [`Self::record_removal_delay`] has recorded.
    pub(crate) fn removal_delay(&self, work: &str, id: &ManifestId) -> RemovalDelay {
        let memory = self.lock();
        let failures = memory.failures.get(&id.any_version());
        let delay = failures.and_then(|all| all.get(work)?.delay);
        delay.unwrap_or(RemovalDelay::of(DependencyNeed::Everything))
    }

    /// The Works that failed for an object and are waiting to retry.
    pub fn waiting(&self, id: &ManifestId) -> Vec<String> {
        let memory = self.lock();
        let failures = memory.failures.get(&id.any_version());
        failures
            .into_iter()
            .flat_map(|failures| failures.keys().cloned())
            .collect()
    }

    /// Forgets the failures of all Works for an object, because the object has changed.
    pub fn retry(&self, id: &ManifestId) {
        self.lock().failures.remove(&id.any_version());
    }

    /// Forgets an object that was deleted or no longer belongs to the hub. Conflicts are kept, because repeated
    /// deletion by somebody else is one, too.
    pub fn forget(&self, id: &ManifestId) {
        let id = id.any_version();
        let mut memory = self.lock();
        memory.failures.remove(&id);
        memory.clean.remove(&id_digest(&id));
        memory.covered.remove(&id);
        memory.tracking.remove(&id);
        memory.scaled.remove(&id);
        memory.stuck_from.remove(&id);
    }

    /// Forgets everything about an object.
    pub fn erase(&self, id: &ManifestId) {
        self.forget(id);
        self.reverts.forget(id);
        self.lock().deleted_jobs.remove(&id.any_version());
    }

    /// Forgets the failures and comparisons of a deleted Work.
    pub fn end(&self, work: &str) {
        let mut memory = self.lock();
        memory.comparisons.remove(work);
        memory.sharers.retain(|_, works| {
            works.remove(work);
            !works.is_empty()
        });
        memory.placers.retain(|_, works| {
            works.remove(work);
            !works.is_empty()
        });
        remove_work_entries(&mut memory.covered, work);
        remove_work_entries(&mut memory.failures, work);
    }

    fn lock(&self) -> MutexGuard<'_, SyncMemoryState> {
        self.state.lock()
    }
}

impl SyncMemoryState {
    fn clear_failure(&mut self, work: &str, id: &ManifestId) {
        let Some(failures) = self.failures.get_mut(id) else {
            return;
        };
        failures.remove(work);
        if failures.is_empty() {
            self.failures.remove(id);
        }
    }
}

fn remove_work_entries<T>(by_object: &mut HashMap<ManifestId, HashMap<String, T>>, work: &str) {
    by_object.retain(|_, works| {
        works.remove(work);
        !works.is_empty()
    });
}

fn backoff_delay(count: u32) -> Duration {
    backoff::delay(FIRST_PAUSE, count.saturating_sub(1), LONGEST_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::id_for;
    use windlass_api::conditions::ManifestReason;
    use windlass_cluster::clock;

    fn id() -> ManifestId {
        id_for("v1", "ConfigMap")
    }

    fn state(version: &str) -> ObjectFingerprint {
        ObjectFingerprint {
            uid: "u".into(),
            version: version.into(),
        }
    }

    #[test]
    fn applied_object_is_clean_until_its_resource_version_changes() {
        let memory = Memory::default();
        memory.applied("w", &id(), state("1"), false, clock::monotonic());
        assert!(memory.is_clean(&id(), &state("1")));
        assert!(memory.is_clean(&id_for("v2", "ConfigMap"), &state("1")));
        assert!(!memory.is_clean(&id(), &state("2")));
        memory.forget(&id());
        assert!(!memory.is_clean(&id(), &state("1")));
    }

    #[test]
    fn retry_delay_doubles_until_the_desired_state_changes() {
        let (memory, now) = (Memory::default(), clock::monotonic());
        let (one, other) = (Digest::of_bytes(b"1"), Digest::of_bytes(b"2"));
        let problem = Problem {
            reason: ManifestReason::ManifestApplyFailed,
            message: "m".into(),
        };
        let waits: Vec<u64> = (0..9)
            .map(|_| {
                memory
                    .failed("w", &id(), one, &problem, None, now)
                    .as_secs()
            })
            .collect();
        assert_eq!(waits, [1, 2, 4, 8, 16, 32, 60, 60, 60]);
        assert_eq!(
            memory.held("w", &id(), one, now),
            Some((problem.clone(), LONGEST_PAUSE))
        );
        assert_eq!(memory.held("w", &id(), one, now + LONGEST_PAUSE), None);
        assert_eq!(memory.held("w", &id(), other, now), None);
        assert_eq!(
            memory
                .failed("w", &id(), other, &problem, None, now)
                .as_secs(),
            1
        );
        let hint = Some(Duration::from_secs(99));
        assert_eq!(
            memory
                .failed("w", &id(), other, &problem, hint, now)
                .as_secs(),
            99
        );
        memory.retry(&id());
        assert_eq!(memory.held("w", &id(), other, now), None);
    }

    #[test]
    fn failures_are_tracked_per_work() {
        let (memory, now) = (Memory::default(), clock::monotonic());
        let same = Digest::of_bytes(b"1");
        let problem = Problem {
            reason: ManifestReason::FailedToTakeOver,
            message: "placed by another".into(),
        };
        memory.failed("loser", &id(), same, &problem, None, now);
        assert_eq!(memory.held("owner", &id(), same, now), None);
        memory.applied("owner", &id(), state("1"), false, now);
        assert_eq!(
            memory.held("loser", &id(), same, now),
            Some((problem.clone(), FIRST_PAUSE)),
            "the owner's apply says nothing about the loser"
        );
        let wait = memory.failed("loser", &id(), same, &problem, None, now);
        assert_eq!(wait, FIRST_PAUSE * 2);
        assert_eq!(memory.waiting(&id()), ["loser"]);
        memory.end("owner");
        assert!(memory.held("loser", &id(), same, now).is_some());
        memory.end("loser");
        assert_eq!(memory.held("loser", &id(), same, now), None);
        memory.failed("loser", &id(), same, &problem, None, now);
        memory.forget(&id());
        assert_eq!(
            memory.held("loser", &id(), same, now),
            None,
            "what is gone is in nobody's way"
        );
    }

    #[test]
    fn revert_backoff_doubles_and_resets_after_a_quiet_period() {
        let (memory, now) = (Memory::default(), clock::monotonic());
        assert_eq!(memory.revert_backoff(&id(), now), None);
        memory.applied("w", &id(), state("1"), true, now);
        assert_eq!(memory.revert_backoff(&id(), now), Some((FIRST_PAUSE, 1)));
        memory.applied("w", &id(), state("2"), true, now);
        assert_eq!(
            memory.revert_backoff(&id(), now),
            Some((FIRST_PAUSE * 2, 2))
        );
        memory.applied("w", &id(), state("3"), false, now);
        assert_eq!(
            memory.revert_backoff(&id(), now).map(|(_, count)| count),
            Some(2),
            "other applies don't count"
        );
        let later = now + LONGEST_PAUSE * 4;
        memory.applied("w", &id(), state("4"), true, later);
        assert_eq!(memory.revert_backoff(&id(), later), Some((FIRST_PAUSE, 1)));
    }
}
