//! The condition FailoverAllowed. Only an unhealthy cluster that a plan has named gets it.
//!
//! | the first that applies | status | reason |
//! |---|---|---|
//! | the cluster is healthy | removed | |
//! | an administrator has declared it lost | True | DeclaredLost |
//! | its credentials are invalid, and nobody has deleted them | False | CredentialsInvalid |
//! | the failover rate limit is engaged | False | FleetUnhealthy |
//! | it has a permission from this outage, and from since the failover rate limit was released | True, unchanged | FailoverAllowed |
//! | only an earlier process has seen that it is unhealthy | False | HealthNotConfirmed |
//! | it is not its turn | False | RateLimited |
//! | it is its turn | True, with a new time | FailoverAllowed |

use std::time::Duration;

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::conditions::Status;
use windlass_api::gitops::LASTING_FLAG;
use windlass_api::health::{has_only_credential_failure, is_declared_lost, unhealthy_state};
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::registry::condition_types::FAILOVER_ALLOWED;
use windlass_api::registry::keys::LOST;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{Condition, ObjectKey};
use windlass_cluster::{ApiError, clock};
use windlass_status::conditions::{find, remove, status};

use super::Members;
use super::status::{condition_setter, conditions_of};
use crate::failovers::{FailoverAdmission, INTERVAL};

/// A push cluster that has answered within this many seconds is not probed ahead of time.
const RECENT_SECONDS: i64 = 5;

/// What the condition must say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FailoverPermission {
    Absent,
    Unchanged,
    Lost,
    LockedOut,
    RateLimited,
    Unconfirmed,
    Limited,
    /// A new permission, from this time.
    Allowed(Timestamp),
}

impl Members {
    /// Asks for permission to fail over from an unhealthy cluster.
    pub(crate) fn request_failover(&self, cluster: &str) {
        let queues = &self.world.queues;
        if queues.failovers.request_permission(cluster) {
            queues.clusters.add(cluster.to_owned());
        }
    }

    /// Reconciles a placement after the next contact with a cluster. `seen` is the last contact that its plan knew.
    pub(crate) fn wake_on_contact(
        &self,
        placement: &ObjectKey,
        cluster: &str,
        seen: Option<Timestamp>,
    ) {
        let queues = &self.world.queues;
        queues.failovers.subscribe_to_contact(placement, cluster);
        let last = self.last_contact(cluster);
        let age = last.map(|last| clock::now().duration_since(last).as_secs());
        if seen.is_some() && seen < last {
            queues.placements.add(placement.clone());
        } else if self.connections.contains_key(cluster)
            && age.is_none_or(|age| age > RECENT_SECONDS)
        {
            // Reconciling the cluster probes it.
            queues.clusters.add(cluster.to_owned());
        }
    }

    /// Updates the condition. Returns when it is the cluster's turn, if it is first in line.
    pub(super) async fn update_failover_condition(
        &self,
        name: &str,
    ) -> Result<Option<Duration>, ApiError> {
        let queues = &self.world.queues;
        let since = queues.failovers.failover_limit().since;
        let Some(since) = since.filter(|_| self.writer.gate().is_open()) else {
            return Ok(None);
        };
        let first = queues.failovers.first_in_queue();
        let cluster = self.world.cluster(name);
        let cluster = cluster.filter(|cluster| cluster.metadata.deletion_timestamp.is_none());
        let (verdict, wait) = self.decide_failover_permission(name, cluster.as_deref(), since);
        if let Some(next) = queues
            .failovers
            .first_in_queue()
            .filter(|next| next != name)
            && first.as_deref() == Some(name)
        {
            queues.clusters.add(next);
        }
        if let Some(cluster) = cluster
            && let Some(status) = desired_status(&cluster, verdict, clock::now())
        {
            self.put_status(&cluster, status).await?;
        }
        Ok(wait)
    }

    fn decide_failover_permission(
        &self,
        name: &str,
        cluster: Option<&MemberCluster>,
        since: Timestamp,
    ) -> (FailoverPermission, Option<Duration>) {
        let failovers = &self.world.queues.failovers;
        let failover_limit = failovers.failover_limit();
        let Some((cluster, failed)) = cluster.zip(cluster.and_then(unhealthy_state)) else {
            failovers.withdraw_request(name);
            return (FailoverPermission::Absent, None);
        };
        let condition = find(conditions_of(cluster), FAILOVER_ALLOWED);
        // A cluster that waited under an earlier process must not keep that reason forever.
        if condition.is_some_and(|condition| condition.reason != condition_types::FAILOVER_ALLOWED)
        {
            failovers.request_permission(name);
        }
        let earliest = since.max(failed.since);
        let begun = failover_limit
            .released
            .unwrap_or(failed.since)
            .max(failed.since);
        let verdict = if !failovers.is_requested(name) {
            return (FailoverPermission::Unchanged, None);
        } else if is_declared_lost(cluster) {
            FailoverPermission::Lost
        } else if has_only_credential_failure(cluster) && !self.is_cut_off_on_purpose(cluster) {
            FailoverPermission::LockedOut
        } else if !failover_limit.is_engaged()
            && condition.is_some_and(|it| is_valid_permission(it, begun))
        {
            let is_inherited = !condition.is_some_and(|it| is_valid_permission(it, earliest));
            if is_inherited && self.has_seen_failure(cluster) && failovers.confirm_permission(name)
            {
                self.world.triggers.wake_movable_placements();
            }
            FailoverPermission::Unchanged
        } else if !failover_limit.is_engaged() && !self.has_seen_failure(cluster) {
            FailoverPermission::Unconfirmed
        } else {
            return match failovers.try_acquire_permission(name, clock::monotonic()) {
                FailoverAdmission::Now => (
                    FailoverPermission::Allowed(earliest.max(clock::now())),
                    None,
                ),
                FailoverAdmission::After(wait) => (FailoverPermission::Limited, Some(wait)),
                FailoverAdmission::Behind => (FailoverPermission::Limited, None),
                FailoverAdmission::RateLimited => (FailoverPermission::RateLimited, None),
            };
        };
        failovers.remove_from_queue(name);
        (verdict, None)
    }

    /// Credentials don't vanish by themselves. Deleting them is how an administrator rehearses a failover.
    fn is_cut_off_on_purpose(&self, cluster: &MemberCluster) -> bool {
        cluster.is_push() && self.secret_of(&cluster.name_any()).is_none()
    }

    /// Whether this process has found the cluster unhealthy. After a restart, the stored status may be outdated until
    /// the next heartbeat or the end of the threshold.
    fn has_seen_failure(&self, cluster: &MemberCluster) -> bool {
        let healthy = find(conditions_of(cluster), condition_types::HEALTHY);
        let name = cluster.name_any();
        let is_reported = match self.connections.get(&name) {
            // The stored status says what it has until its Nodes are listed.
            Some(connection) => {
                unreachable_since(cluster).is_none() && connection.collector.usage().is_some()
            }
            None => {
                !cluster.is_push()
                    && healthy.is_some_and(|healthy| {
                        healthy.reason != reasons::MEMBER_CLUSTER_UNREACHABLE
                    })
            }
        };
        is_reported && self.last_contact(&name).is_some() || self.is_cluster_unreachable(cluster)
    }
}

/// Whether a condition is a permission that plans accept, and that the cluster has got in its turn.
fn is_valid_permission(condition: &Condition, earliest: Timestamp) -> bool {
    status(condition) == Status::True
        && condition.reason == condition_types::FAILOVER_ALLOWED
        && condition.last_transition_time.0.as_second() >= earliest.as_second()
}

/// The status to write; none if the existing one is up to date.
fn desired_status(
    cluster: &MemberCluster,
    verdict: FailoverPermission,
    now: Timestamp,
) -> Option<MemberClusterStatus> {
    let existing = find(conditions_of(cluster), FAILOVER_ALLOWED);
    let generation = cluster.metadata.generation;
    let is_current = existing.is_none_or(|it| it.observed_generation == generation);
    if existing.is_none() && verdict == FailoverPermission::Absent
        || is_current && verdict == FailoverPermission::Unchanged
    {
        return None;
    }
    let mut next = cluster.status.clone()?;
    let list = next.conditions.get_or_insert_default();
    if matches!(
        verdict,
        FailoverPermission::Absent | FailoverPermission::Allowed(_)
    ) {
        remove(list, FAILOVER_ALLOWED);
    }
    let time = match verdict {
        FailoverPermission::Allowed(from) => from,
        _ => now,
    };
    if let Some((status, reason, message)) = condition_fields(verdict, &cluster.name_any()) {
        condition_setter(list, generation, time)(FAILOVER_ALLOWED, status, reason, &message);
    }
    for condition in list.iter_mut().filter(|it| it.type_ == FAILOVER_ALLOWED) {
        condition.observed_generation = generation;
    }
    (cluster.status.as_ref() != Some(&next)).then_some(next)
}

fn condition_fields(
    verdict: FailoverPermission,
    cluster: &str,
) -> Option<(Status, &'static str, String)> {
    let waits = |reason, why: &str| {
        let message = format!(
            "{why}. To fail over at once: kubectl annotate membercluster {cluster} {LOST}=true {LASTING_FLAG}"
        );
        (Status::False, reason, message)
    };
    Some(match verdict {
        FailoverPermission::Absent | FailoverPermission::Unchanged => return None,
        FailoverPermission::Lost => (
            Status::True,
            reasons::DECLARED_LOST,
            format!("The cluster has the annotation {LOST}, so its placements fail over at once"),
        ),
        FailoverPermission::Allowed(_) => (
            Status::True,
            condition_types::FAILOVER_ALLOWED,
            "Each placement fails over when this condition is as old as failover.after in its class".to_owned(),
        ),
        FailoverPermission::LockedOut => waits(
            reasons::CREDENTIALS_INVALID,
            "The credentials are invalid, so the cluster may be working; see the condition CredentialsValid",
        ),
        FailoverPermission::RateLimited => waits(
            reasons::FLEET_UNHEALTHY,
            "Most clusters are unhealthy, so the hub moves nothing; check the hub's network",
        ),
        FailoverPermission::Unconfirmed => waits(
            reasons::HEALTH_NOT_CONFIRMED,
            "The hub has restarted, and waits to see whether the cluster is still unhealthy",
        ),
        FailoverPermission::Limited => waits(
            reasons::RATE_LIMITED,
            &format!(
                "The cluster waits for its turn: the hub allows one failover every {} s",
                INTERVAL.as_secs()
            ),
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn the_condition_is_written_only_if_it_changes() {
        // Columns: the verdict, whether it causes a write, then the reason, its time, and whether it counts at 5 s.
        let rows = [
            (FailoverPermission::Absent, false, None),
            (FailoverPermission::Unchanged, false, None),
            (
                FailoverPermission::Limited,
                true,
                Some(("RateLimited", 2, false)),
            ),
            (
                FailoverPermission::Limited,
                false,
                Some(("RateLimited", 2, false)),
            ),
            (
                FailoverPermission::Allowed(at(4)),
                true,
                Some((condition_types::FAILOVER_ALLOWED, 4, false)),
            ),
            (
                FailoverPermission::Allowed(at(5)),
                true,
                Some((condition_types::FAILOVER_ALLOWED, 5, true)),
            ),
            (
                FailoverPermission::Unchanged,
                false,
                Some((condition_types::FAILOVER_ALLOWED, 5, true)),
            ),
            (
                FailoverPermission::RateLimited,
                true,
                Some(("FleetUnhealthy", 7, false)),
            ),
            (
                FailoverPermission::Lost,
                true,
                Some(("DeclaredLost", 8, false)),
            ),
            (FailoverPermission::Absent, true, None),
        ];
        let mut cluster = MemberCluster::new("c", Default::default());
        cluster.status = Some(MemberClusterStatus::default());
        for (second, (verdict, writes, expected)) in (0..).zip(rows) {
            let next = desired_status(&cluster, verdict, at(second));
            assert_eq!(next.is_some(), writes, "{second}");
            cluster.status = next.or(cluster.status);
            let found = find(conditions_of(&cluster), FAILOVER_ALLOWED).map(|it| {
                let since = it.last_transition_time.0.as_second();
                (&*it.reason, since, is_valid_permission(it, at(5)))
            });
            assert_eq!(found, expected, "{second}");
        }
    }
}
