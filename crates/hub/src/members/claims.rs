//! Reports in the MemberCluster's status and in a metric which hub manages a cluster ([`windlass_member::claim`]).
//!
//! A cluster that another hub took over stays with that hub even if the ownership lock on the cluster is deleted. The
//! condition records that, and only `windlass join` returns the cluster.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use windlass_api::conditions::Status;
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::text;
use windlass_cluster::lease::lead::Seat;
use windlass_cluster::{ApiError, Writer, clock, testing};
use windlass_member::claim::{Elsewhere, Hub, hub_name};
use windlass_member::release::Kept;
use windlass_status::conditions::{NewCondition, find, remove, set, status as status_of};

use super::status::conditions_of;
use super::{Members, PushConnection};

/// Time between two attempts to read this hub's identity.
const RETRY: Duration = Duration::from_secs(1);

/// The identity of this hub on its members: the UID of its namespace `kube-system`, which nobody can replace. A test
/// sets another one to simulate two copies of one hub.
///
/// # Errors
/// It can't be read.
pub async fn hub_uid(hub: &Writer) -> Result<String, ApiError> {
    if let Some(uid) = testing::setting("WINDLASS_HUB_UID") {
        return Ok(uid);
    }
    let namespace: Option<Namespace> = hub.get(None, "kube-system").await?;
    namespace
        .and_then(|namespace| namespace.metadata.uid)
        .ok_or_else(|| ApiError::transient("the hub has no namespace kube-system"))
}

impl Members {
    /// Reads this hub's identity, and retries until it succeeds. The hub can't lock a cluster without it.
    pub async fn identify(&self, seat: Seat) {
        let uid = loop {
            match hub_uid(&self.writer).await {
                Ok(uid) => break uid,
                Err(error) => {
                    let error = error.message();
                    tracing::warn!(
                        error,
                        "can't read the hub's namespace kube-system; will retry"
                    );
                }
            }
            clock::sleep(clock::jitter(RETRY, 0.2)).await;
        };
        // The identity is set only once per process.
        drop(self.identity.set((uid, seat)));
    }

    /// This hub's identity for one of its clusters.
    pub(super) fn hub_identity(&self, cluster: &str) -> Option<Hub> {
        let (uid, seat) = self.identity.get()?;
        let cluster = self.world.cluster(cluster)?;
        let copy = cluster.annotations().get(keys::HUB_COPY);
        Some(Hub {
            name: hub_name(uid, copy.map(String::as_str)),
            seat: seat.clone(),
            has_lost: is_taken_by_other_hub(&cluster),
        })
    }

    /// Reads which hub manages a cluster that answers. This is only for the cluster's status, because deliveries
    /// check it themselves.
    pub(super) async fn check_ownership_lock(&self, name: &str, connection: &PushConnection) {
        let Some(hub) = self.hub_identity(name) else {
            return;
        };
        connection.member.act_for(hub);
        let elsewhere = match connection.member.elsewhere().await {
            Ok(elsewhere) => elsewhere,
            Err(error) => {
                let error = error.message();
                tracing::debug!(error, "can't find out which hub manages the cluster");
                return;
            }
        };
        self.claimed
            .with_label_values(&[name])
            .set(i64::from(elsewhere.is_none()));
        let is_claimed_elsewhere = elsewhere.is_some();
        let before = self.elsewhere.insert(name.to_owned(), elsewhere.clone());
        if before.map_or(is_claimed_elsewhere, |before| before != elsewhere) {
            self.wake_dependents(name);
        }
    }

    /// The status to write, including which hub manages the cluster.
    pub(super) fn status_with_ownership_lock(
        &self,
        cluster: &MemberCluster,
        next: Option<MemberClusterStatus>,
    ) -> Option<MemberClusterStatus> {
        if self.is_marked_as_hub_cluster(cluster) {
            let own = Elsewhere::the_hub(&cluster.name_any());
            return status_with_lock_condition(cluster, next, Some(&own), clock::now());
        }
        match self.elsewhere.get(&cluster.name_any()) {
            Some(elsewhere) => {
                status_with_lock_condition(cluster, next, elsewhere.as_ref(), clock::now())
            }
            None => next,
        }
    }

    /// The status to write for a cluster with an agent. Such a cluster has no ownership lock, so it has the condition
    /// only while it is the hub's own.
    pub(super) fn status_with_own_cluster(
        &self,
        cluster: &MemberCluster,
        next: Option<MemberClusterStatus>,
    ) -> Option<MemberClusterStatus> {
        if self.is_marked_as_hub_cluster(cluster) {
            return self.status_with_ownership_lock(cluster, next);
        }
        if unmanaged_reason(cluster).is_none() {
            return next;
        }
        let mut next = next.or_else(|| cluster.status.clone())?;
        remove(next.conditions.as_mut()?, condition_types::CLAIMED);
        Some(next)
    }

    /// Runs before the hub's rights on a leaving cluster are removed: checks whether another hub manages it, and
    /// whether the placed objects still exist without an owner. Returns the updated cluster.
    pub(super) async fn inspect_leaving_cluster(
        &self,
        cluster: &MemberCluster,
    ) -> Result<(MemberCluster, Option<Elsewhere>), ApiError> {
        let name = cluster.name_any();
        let Some(member) = self.get(&name) else {
            return Ok((cluster.clone(), None));
        };
        let elsewhere = member.elsewhere().await?;
        let is_purged = cluster.annotations().contains_key(keys::PURGE);
        let kept = if elsewhere.is_none() && !is_purged {
            member.kept().await?
        } else {
            Kept::default()
        };
        let now = clock::now();
        let next = status_with_lock_condition(cluster, None, elsewhere.as_ref(), now);
        let live = match status_with_kept_condition(cluster, next, &kept, now) {
            Some(status) => self.put_status(cluster, status).await?,
            None => cluster.clone(),
        };
        Ok((live, elsewhere))
    }
}

/// Whether another hub has taken the cluster over.
fn is_taken_by_other_hub(cluster: &MemberCluster) -> bool {
    unmanaged_reason(cluster).is_some_and(|reason| reason != reasons::CLUSTER_IS_THE_HUB)
}

/// Whether the status of a member reports that it is the hub's own cluster.
#[must_use]
pub fn is_the_hub(cluster: &MemberCluster) -> bool {
    unmanaged_reason(cluster) == Some(reasons::CLUSTER_IS_THE_HUB)
}

/// Why this hub does not manage the cluster, according to the status.
fn unmanaged_reason(cluster: &MemberCluster) -> Option<&str> {
    find(conditions_of(cluster), condition_types::CLAIMED)
        .filter(|condition| status_of(condition) == Status::False)
        .map(|condition| condition.reason.as_str())
}

/// Sets the Claimed condition. It is added only when this hub does not manage the cluster, so most clusters lack it.
fn status_with_lock_condition(
    cluster: &MemberCluster,
    next: Option<MemberClusterStatus>,
    elsewhere: Option<&Elsewhere>,
    now: Timestamp,
) -> Option<MemberClusterStatus> {
    let (status, reason, message) = match elsewhere {
        Some(elsewhere) => (Status::False, elsewhere.reason, elsewhere.message.clone()),
        None if unmanaged_reason(cluster).is_none() => return next,
        None => (
            Status::True,
            reasons::MANAGED_BY_THIS_HUB,
            "This hub manages the cluster".to_owned(),
        ),
    };
    let condition = NewCondition {
        type_: condition_types::CLAIMED,
        status,
        reason,
        message,
        observed_generation: cluster.metadata.generation,
    };
    status_with_condition(cluster, next, condition, now)
}

fn status_with_kept_condition(
    cluster: &MemberCluster,
    next: Option<MemberClusterStatus>,
    kept: &Kept,
    now: Timestamp,
) -> Option<MemberClusterStatus> {
    let remain = format!(
        "{} {} on the cluster without an owner",
        text::count(kept.number, "placed object"),
        text::agree(kept.number, "remains", "remain")
    );
    let (status, reason, message) = match (kept.number, kept.broken.as_slice()) {
        (0, []) => return next,
        (_, []) => (Status::True, reasons::OBJECTS_KEPT, remain),
        (_, broken) => {
            let message = format!(
                "{remain}; {} {} not kept as promised: {}",
                broken.len(),
                text::agree(broken.len(), "was", "were"),
                text::some_of(broken, 20)
            );
            (Status::False, reasons::OBJECTS_NOT_KEPT, message)
        }
    };
    let condition = NewCondition {
        type_: condition_types::RELEASED,
        status,
        reason,
        message,
        observed_generation: cluster.metadata.generation,
    };
    status_with_condition(cluster, next, condition, now)
}

/// The status with a condition set, or `None` if that changes nothing.
fn status_with_condition(
    cluster: &MemberCluster,
    next: Option<MemberClusterStatus>,
    condition: NewCondition<'_>,
    now: Timestamp,
) -> Option<MemberClusterStatus> {
    let is_new = next.is_some();
    let mut next = next.or_else(|| cluster.status.clone()).unwrap_or_default();
    let changes = set(next.conditions.get_or_insert_default(), condition, now);
    (changes || is_new).then_some(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_claimed_by_another_hub_stays_lost_until_reclaimed() {
        let now = Timestamp::UNIX_EPOCH;
        let mut cluster = MemberCluster::default();
        let theirs = Elsewhere {
            reason: "ManagedByAnotherHub",
            message: "it is".into(),
        };
        assert_eq!(
            status_with_lock_condition(&cluster, None, None, now),
            None,
            "nothing to say"
        );
        assert!(!is_taken_by_other_hub(&cluster));
        cluster.status = status_with_lock_condition(&cluster, None, Some(&theirs), now);
        assert!(is_taken_by_other_hub(&cluster));
        assert_eq!(
            status_with_lock_condition(&cluster, None, Some(&theirs), now),
            None,
            "it is said"
        );
        cluster.status = status_with_lock_condition(&cluster, None, None, now);
        assert!(cluster.status.is_some() && !is_taken_by_other_hub(&cluster));
        assert_eq!(
            status_with_lock_condition(&cluster, None, None, now),
            None,
            "it is said"
        );
    }

    #[test]
    fn released_condition_names_objects_that_were_not_kept() {
        let reported = |number, broken: &[&str]| {
            let kept = Kept {
                number,
                broken: broken.iter().map(|text| (*text).to_owned()).collect(),
            };
            let status = status_with_kept_condition(
                &MemberCluster::default(),
                None,
                &kept,
                Timestamp::UNIX_EPOCH,
            )?;
            let list = status.conditions?;
            Some((list[0].status.clone(), list[0].message.clone()))
        };
        assert_eq!(reported(0, &[]), None);
        assert_eq!(reported(3, &[]).unwrap().0, "True");
        let (status, message) = reported(2, &["Namespace web is gone"]).unwrap();
        assert_eq!(status, "False");
        assert!(
            message.ends_with("promised: Namespace web is gone"),
            "{message}"
        );
    }
}
