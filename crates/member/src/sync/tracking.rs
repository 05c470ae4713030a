//! Keeps a cluster's own Argo CD or Flux from pruning placed objects.
//!
//! | placed object with a tracking mark | what happens |
//! |---|---|
//! | while a version is delivered, or at its takeover | the marks are removed, once |
//! | at other times, if KubeFleet's agent has applied the mark | nothing; no tool on the cluster has claimed the object |
//! | any other | it is reported. The tool would answer each removal with a sync |

use std::sync::Arc;

use futures::FutureExt;
use kube::core::DynamicObject;
use serde_json::json;
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_objects::manifest::ManifestId;
use windlass_status::digest::Digest;

use crate::client::connection::MemberApiConnection;
use crate::join::lock_client::OwnershipLockClient;
use crate::rules::marks::is_going;
use crate::rules::tracking::{has_tracking_mark, is_tracked_by_others, untracking_patch};
use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;
use crate::watch::watchers::Watchers;

/// Removes and reports the tracking marks in one sync.
pub(crate) struct Untracker<'a> {
    pub connection: &'a MemberApiConnection,
    pub watchers: &'a Watchers,
    pub lock_client: &'a OwnershipLockClient,
    pub facts: &'a SyncContext,
}

impl Untracker<'_> {
    /// Call it before the version is recorded as complete, so that a crash repeats it.
    pub(crate) async fn remove_marks(&self, items: &mut [SyncItem<'_>]) -> Result<(), ApiError> {
        let (memory, facts) = (&self.watchers.memory, self.facts);
        for item in items.iter_mut().filter(|it| it.problem.is_none()) {
            let Some((kind, live)) = self.marked_object(item) else {
                continue;
            };
            // A version with an object that fails is never complete.
            let occasion = Digest::of_json(&json!([live.metadata.uid, facts.digest]));
            let is_due = item.took_fields || !facts.is_delivered();
            if !is_due || memory.tracking(item.id()).removed_at == Some(occasion) {
                continue;
            }
            self.lock_client.check_write_allowed().await?;
            let (writer, patch) = (&self.connection.writer, untracking_patch(live));
            let answer = writer
                .json_patch_dyn(&kind.resource, item.id(), &patch)
                .await;
            match answer {
                Ok(live) => {
                    self.watchers.placed.observe(kind, live.clone());
                    item.live = Some(Arc::new(live));
                }
                // A policy of the cluster requires the marks. That is no reason to stop a rollout.
                Err(ApiError::Rejected(_)) => {}
                Err(ApiError::Conflict(_) | ApiError::NotFound(_)) => {
                    item.mark_waiting(
                        "it has changed on the cluster; the hub will retry".to_owned(),
                    );
                    continue;
                }
                Err(error) => {
                    let message = format!("can't remove its tracking marks: {}", error.message());
                    item.fail_write(memory, facts, error, message)?;
                    continue;
                }
            }
            memory.update_tracking(item.id(), |it| it.removed_at = Some(occasion));
        }
        Ok(())
    }

    /// The placed objects that a tool on the cluster tracks.
    pub(crate) async fn tracked_objects(&self, items: &[SyncItem<'_>]) -> Vec<ManifestId> {
        let marked = items.iter().filter(|it| self.marked_object(it).is_some());
        let requests: Vec<_> = marked.map(|it| self.id_if_tracked(it).boxed()).collect();
        let answers = self.connection.send_concurrently(requests).await;
        answers.into_iter().flatten().collect()
    }

    /// The cache has no managed fields, so this reads the object once. If that fails, the next sync tries again.
    async fn id_if_tracked(&self, item: &SyncItem<'_>) -> Option<ManifestId> {
        let (kind, live) = self.marked_object(item)?;
        let (id, memory, metadata) = (item.id(), &self.watchers.memory, &live.metadata);
        let inputs = json!([
            metadata.uid,
            metadata.labels,
            metadata.annotations,
            self.facts.digest
        ]);
        let inputs = Digest::of_json(&inputs);
        if memory.tracking(id).read_at != Some(inputs) {
            let read = self.connection.writer.get_dyn(&kind.resource, id).await;
            if let Ok(Some(read)) = read
                && has_tracking_mark(&read)
            {
                memory.update_tracking(id, |it| {
                    it.read_at = Some(inputs);
                    it.is_tracked_by_others = is_tracked_by_others(&read);
                });
            }
        }
        memory.tracking(id).is_tracked_by_others.then(|| id.clone())
    }

    fn marked_object<'i>(
        &self,
        item: &'i SyncItem<'_>,
    ) -> Option<(&'i KnownKind, &'i DynamicObject)> {
        let live = item
            .live
            .as_deref()
            .filter(|it| has_tracking_mark(it) && self.facts.owns(item.id(), it) && !is_going(it));
        item.kind.as_ref().zip(live)
    }
}
