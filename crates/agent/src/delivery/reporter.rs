//! Writes the results of syncs into the statuses of Works. Only the newest result of a placement is sent, and only to
//! the Works whose status differs.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::json;
use windlass_api::ObjectKey;
use windlass_cluster::worker::{self, Next};
use windlass_cluster::{ApiError, Cache, Queue, Writer, clock};
use windlass_status::digest::Digest;

use super::status::status_of;
use super::sync::AgentSyncResult;
use super::work::{HubWork, HubWorkStatus};

/// Sends reports to the hub.
pub(super) struct Reporter {
    writer: Writer,
    namespace: String,
    queue: Queue<String>,
    /// The results that are not sent yet, by the name of the placement's first Work.
    pending: Mutex<BTreeMap<String, Arc<AgentSyncResult>>>,
    /// The digest of the last status that was sent, by Work.
    sent: Mutex<BTreeMap<String, Digest>>,
}

impl Reporter {
    pub(super) fn new(writer: Writer, namespace: String) -> Self {
        Self {
            writer,
            namespace,
            queue: Queue::new(),
            pending: Mutex::default(),
            sent: Mutex::default(),
        }
    }

    /// Replaces the result that waits to be sent.
    pub(crate) fn enqueue_result(&self, name: &str, synced: AgentSyncResult) {
        self.pending
            .lock()
            .insert(name.to_owned(), Arc::new(synced));
        self.queue.add(name.to_owned());
    }

    pub(super) fn forget(&self, name: &str) {
        self.pending.lock().remove(name);
        self.sent.lock().remove(name);
    }

    /// Whether a Work has the status that this process sent last.
    pub(crate) fn has_sent(&self, work: &HubWork) -> bool {
        let sent = self.sent.lock().get(work.name()).copied();
        sent.is_some_and(|sent| work.status.as_ref().map(digest) == Some(sent))
    }

    pub(super) fn close(&self) {
        self.queue.shutdown();
    }

    pub(super) async fn run_worker(self: Arc<Self>, works: Cache<HubWork>) {
        let span = |name: &String| tracing::error_span!("report", work = name);
        let (this, works) = (&self, &works);
        let process = |name: String| async move { this.send_pending_result(&name, works).await };
        worker::work(self.queue.clone(), span, |_, _| {}, process).await;
    }

    async fn send_pending_result(
        &self,
        name: &str,
        works: &Cache<HubWork>,
    ) -> Result<Next, ApiError> {
        // The watch reconnects with a backoff. Until then, a write would only add to the load on the hub.
        works.wait_failing(false).await;
        let Some(synced) = self.pending.lock().get(name).cloned() else {
            return Ok(Next::Event);
        };
        let now = clock::monotonic();
        if let Some(later) = synced.not_before.filter(|at| *at > now) {
            return Ok(Next::After(later - now));
        }
        let find = |name: &str| works.get(&ObjectKey::namespaced(&self.namespace, name));
        // A new desired state triggers a new sync.
        if let Some(head) = find(name).filter(|head| synced.loaded.matches_work(head)) {
            let parts = synced.loaded.version().map_or(&[][..], |it| &it.works);
            // The head comes last, so that all statuses are current when the hub reads the report.
            for (index, part) in parts.iter().enumerate().skip(1) {
                if let Some(work) = find(&part.name).filter(|work| work.matches_part(part)) {
                    self.write_status(&synced, index, &work, works).await?;
                }
            }
            self.write_status(&synced, 0, &head, works).await?;
        }
        let mut pending = self.pending.lock();
        if pending.get(name).is_some_and(|it| Arc::ptr_eq(it, &synced)) {
            pending.remove(name);
        }
        Ok(Next::Event)
    }

    async fn write_status(
        &self,
        synced: &AgentSyncResult,
        index: usize,
        work: &HubWork,
        works: &Cache<HubWork>,
    ) -> Result<(), ApiError> {
        let status = status_of(synced, index, work, clock::now());
        if *work.status.as_ref().unwrap_or(&HubWorkStatus::default()) == status {
            return Ok(());
        }
        self.sent
            .lock()
            .insert(work.name().to_owned(), digest(&status));
        let written = self.writer.replace_status(&work.with_status(status)).await;
        let live = written.inspect_err(|error| {
            if let ApiError::Rejected(why) = error {
                tracing::warn!(why, "the hub rejects the status of Work {}", work.name());
            }
        })?;
        if index == 0 && live.status.as_ref().is_none_or(|it| it.report.is_none()) {
            tracing::error!(
                "the hub's CustomResourceDefinition of Work lacks status.report, so the hub can't read the agent's \
                 reports; apply the CRDs of this release on the hub"
            );
        }
        // The server may have changed the form of the status, which must not trigger another write.
        if let Some(stored) = &live.status {
            self.sent
                .lock()
                .insert(work.name().to_owned(), digest(stored));
        }
        works.observe(live);
        Ok(())
    }
}

fn digest(status: &HubWorkStatus) -> Digest {
    Digest::of_json(&json!(status))
}
