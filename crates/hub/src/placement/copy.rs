//! `statusReportingScope: NamespaceAccessible`: copies the placement's status into the namespace that it selects, for
//! users who can't read cluster-scoped objects.
//!
//! The copy is written when its content changes, before the placement's own status, whose condition StatusSynced
//! reports the result. The placement owns the copy, so both are deleted together. If somebody deletes the copy, the
//! hub recreates it.

use std::time::Duration;

use kube::ResourceExt;
use kube::core::ObjectMeta;
use windlass_api::conditions::{Reason, Status};
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::condition_types;
use windlass_api::scoped::Placement;
use windlass_api::status_copy::ClusterResourcePlacementStatus;
use windlass_api::{ObjectKey, Time};
use windlass_cluster::{ApiError, clock};
use windlass_plan::owner::owner_reference;
use windlass_plan::planner::status_copy::{Target, content, target};
use windlass_status::conditions::{NewCondition, set};

use super::actor::{Actor, REFUSED_RETRY};
use crate::caches::BY_NAME;

/// When to retry a copy that failed but was not rejected.
const FAILED_RETRY: Duration = Duration::from_secs(2);

/// The result of an attempt to copy, and when the next one is due.
fn copy_condition_and_retry(
    key: &ObjectKey,
    result: &Result<(), ApiError>,
    generation: Option<i64>,
) -> (NewCondition<'static>, Option<Duration>) {
    let (status, reason, message) = match result {
        Ok(()) => (
            Status::True,
            Reason::StatusSyncSucceeded,
            format!("The status is copied to ClusterResourcePlacementStatus {key}"),
        ),
        Err(error) => (
            Status::False,
            Reason::StatusSyncFailed,
            format!(
                "The status can't be copied to ClusterResourcePlacementStatus {key}: {}",
                error.message()
            ),
        ),
    };
    let again = match result {
        Ok(()) => None,
        Err(ApiError::Rejected(_)) => Some(REFUSED_RETRY),
        Err(error) => Some(error.retry_after().unwrap_or(FAILED_RETRY)),
    };
    let condition = NewCondition {
        type_: condition_types::CLUSTER_RESOURCE_PLACEMENT_STATUS_SYNCED,
        status,
        reason: reason.as_str(),
        message,
        observed_generation: generation,
    };
    (condition, again)
}

impl Actor {
    /// The namespace that has a copy of the placement's status.
    pub(super) fn status_copy_namespace(&self, placement: &Placement) -> Option<String> {
        let copies = self.world.copies.by_index(BY_NAME, &placement.name_any());
        let ours = copies.iter().find(|copy| {
            let mut owners = copy.owner_references().iter();
            owners.any(|owner| Some(&owner.uid) == placement.metadata.uid.as_ref())
        });
        ours.and_then(|copy| copy.namespace())
    }

    /// The key of the copy of a placement's status, whether it exists or not.
    fn status_copy_key(&self, placement: &Placement) -> Option<ObjectKey> {
        let wanted = match target(placement) {
            Target::None => return None,
            Target::Namespace(name) => Some(name.to_owned()),
            Target::Unclear => None,
        };
        let namespace = self.status_copy_namespace(placement).or(wanted)?;
        let reserved = self.filter.is_reserved(&namespace);
        (!reserved).then(|| ObjectKey::namespaced(namespace, placement.name_any()))
    }

    /// Whether the copy matches the status, if there should be a copy.
    pub(super) fn is_status_copy_current(
        &self,
        placement: &Placement,
        status: &PlacementStatus,
    ) -> bool {
        let Some(key) = self.status_copy_key(placement) else {
            return true;
        };
        let copy = self.world.copies.get(&key);
        copy.is_some_and(|copy| content(status) == copy.source_status)
    }

    /// Updates the copy, and reports the result in the status. A failure does not stop anything else. Returns when to
    /// try again.
    pub(super) async fn copy_status(
        &self,
        placement: &Placement,
        status: &mut PlacementStatus,
    ) -> Option<Duration> {
        let key = self.status_copy_key(placement)?;
        let result = if self.is_status_copy_current(placement, status) {
            Ok(())
        } else {
            self.write_copy(placement, &key, content(status)).await
        };
        if let Err(error) = &result {
            tracing::warn!(copy = %key, error = error.message(), "a status can't be copied");
        }
        let (new, again) = copy_condition_and_retry(&key, &result, placement.metadata.generation);
        set(status.conditions.get_or_insert_default(), new, clock::now());
        again
    }

    async fn write_copy(
        &self,
        placement: &Placement,
        key: &ObjectKey,
        content: PlacementStatus,
    ) -> Result<(), ApiError> {
        let now = Time(clock::now());
        let owner = owner_reference(
            &ObjectKey::of(placement),
            &placement.uid().unwrap_or_default(),
        );
        let known = self.world.copies.get(key);
        let mut copy =
            known
                .as_deref()
                .cloned()
                .unwrap_or_else(|| ClusterResourcePlacementStatus {
                    metadata: ObjectMeta {
                        name: Some(key.name.clone()),
                        namespace: Some(key.namespace.clone()),
                        ..ObjectMeta::default()
                    },
                    source_status: PlacementStatus::default(),
                    last_updated_time: now.clone(),
                });
        let _own = self.world.queues.own.begin_write(&copy, &content);
        copy.source_status = content;
        copy.last_updated_time = now;
        copy.metadata.owner_references = Some(vec![owner]);

        let live = if known.is_some() {
            self.writer.replace(&copy).await?
        } else {
            self.writer.create(&copy).await?
        };
        self.world.copies.observe(live);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_status_copy_is_reported_and_retried() {
        let key = ObjectKey::namespaced("web", "p");
        let asked = Duration::from_secs(7);
        let busy = ApiError::Transient {
            message: "why".to_owned(),
            retry_after: Some(asked),
        };
        for (result, status, again) in [
            (Ok(()), Status::True, None),
            (
                Err(ApiError::Rejected("why".to_owned())),
                Status::False,
                Some(REFUSED_RETRY),
            ),
            (Err(busy), Status::False, Some(asked)),
            (
                Err(ApiError::Conflict("why".to_owned())),
                Status::False,
                Some(FAILED_RETRY),
            ),
        ] {
            let (condition, when) = copy_condition_and_retry(&key, &result, Some(3));
            assert_eq!((condition.status, when), (status, again), "{result:?}");
            assert_eq!(condition.observed_generation, Some(3));
            assert_eq!(condition.message.contains("why"), result.is_err());
        }
    }
}
