//! Finds out why workloads are not available (docs/reference/failure-causes.md). One task per cluster checks them in
//! rounds, and wakes the Works whose diagnoses have changed. So no delivery waits for it, and all Works share its
//! requests.
//! The task exists only while a workload is not available.

mod lists;
mod schedule;
mod stuck;

use std::sync::Arc;

use kube::Client;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use windlass_api::cause::Cause;
use windlass_cluster::clock::{self, Instant};
use windlass_objects::cause::Diagnoses;
use windlass_objects::cause::stuck::StuckPod;
use windlass_objects::manifest::ManifestId;

use self::schedule::DiagnosisSchedule;
pub(crate) use self::schedule::WorkloadState;
pub(crate) use self::stuck::PodDeletion;
use crate::watch::placed::{AT_ONCE, Wake};

pub(crate) struct WorkloadDiagnoser {
    client: Client,
    wake: Wake,
    state: Mutex<DiagnoserState>,
    changed: Notify,
}

#[derive(Default)]
struct DiagnoserState {
    schedule: DiagnosisSchedule,
    task: Option<JoinHandle<()>>,
    is_stopped: bool,
}

impl WorkloadDiagnoser {
    pub(crate) fn new(client: Client, wake: Wake) -> Arc<Self> {
        Arc::new(Self {
            client,
            wake,
            state: Mutex::default(),
            changed: Notify::new(),
        })
    }

    /// Records the workloads of a Work after a sync.
    pub(crate) fn record_workloads(self: &Arc<Self>, work: &str, seen: Vec<WorkloadState>) {
        let mut state = self.state.lock();
        let again = state
            .schedule
            .record_workloads(work, seen, clock::monotonic());
        if state.task.is_some() {
            self.changed.notify_one();
        } else if !state.is_stopped && state.schedule.next_round().is_some() {
            state.task = Some(clock::spawn("causes", Arc::clone(self).run()));
        }
        drop(state);
        if let Some(again) = again {
            (self.wake)(work, again);
        }
    }

    pub(crate) fn diagnoses(&self, work: &str) -> Diagnoses {
        let state = self.state.lock();
        state.schedule.diagnoses(work, clock::monotonic())
    }

    pub(crate) fn last_cause(&self, work: &str, id: &ManifestId) -> Option<Cause> {
        self.state.lock().schedule.last_cause(work, id)
    }

    pub(crate) fn is_between_crashes(&self, work: &str, id: &ManifestId) -> bool {
        let state = self.state.lock();
        state
            .schedule
            .is_between_crashes(work, id, clock::monotonic())
    }

    /// The Pod that a StatefulSet waits for. Each check offers it once.
    pub(crate) fn take_stuck_pod(&self, work: &str, id: &ManifestId) -> Option<StuckPod> {
        self.state.lock().schedule.take_stuck_pod(work, id)
    }

    pub(crate) fn record_pod_deletion(
        &self,
        work: &str,
        id: &ManifestId,
        pod: StuckPod,
        answer: PodDeletion<'_>,
    ) {
        let now = clock::monotonic();
        self.state
            .lock()
            .schedule
            .record_pod_deletion(work, id, pod, answer, now);
        self.changed.notify_one();
    }

    /// Forgets a Work that no longer applies anything.
    pub(crate) fn forget_work(&self, work: &str) {
        self.state.lock().schedule.forget_work(work);
        self.changed.notify_one();
    }

    pub(crate) fn stop(&self) {
        let mut state = self.state.lock();
        state.is_stopped = true;
        if let Some(task) = state.task.take() {
            task.abort();
        }
    }

    async fn run(self: Arc<Self>) {
        while let Some(at) = self.next_round() {
            if at > clock::monotonic() {
                drop(tokio::time::timeout_at(at, self.changed.notified()).await);
                continue;
            }
            let mut checks = self.state.lock().schedule.begin_round(clock::monotonic());
            let results = lists::diagnose_workloads(&self.client, &mut checks).await;
            let results = results.inspect_err(|error| tracing::debug!(%error, "can't list Pods"));
            let mut state = self.state.lock();
            let woken = state
                .schedule
                .finish_round(checks, results.ok(), clock::monotonic());
            drop(state);
            woken.iter().for_each(|work| (self.wake)(work, AT_ONCE));
        }
    }

    /// When the next round is due. If there is none, the task must end.
    fn next_round(&self) -> Option<Instant> {
        let mut state = self.state.lock();
        let next = state.schedule.next_round();
        if next.is_none() {
            state.task = None;
        }
        next
    }
}
