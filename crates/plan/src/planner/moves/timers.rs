//! When a cluster counts as lost, and when as recovered.

use jiff::Timestamp;
use windlass_api::conditions::Status;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::health::{healthy_since, is_declared_lost};
use windlass_api::registry::condition_types::FAILOVER_ALLOWED;
use windlass_api::registry::keys::LOST;
use windlass_api::registry::reasons;
use windlass_gates::Failover;
use windlass_status::conditions::{find, status};
use windlass_status::duration::saturating_add;

use super::scheduled_copy::ClusterCopy;
use crate::planner::context::PlanContext;

/// Whether an unhealthy cluster fails over.
pub(super) enum FailoverTiming {
    Now,
    At(Timestamp),
    /// The cluster waits for its turn in the fleet.
    Queued,
    /// Only an earlier leader has seen the failure.
    Unconfirmed,
    /// Only credentials have failed.
    LockedOut,
    RateLimited,
}

/// The first matching row applies:
///
/// | the unhealthy cluster | result |
/// |---|---|
/// | is declared lost | now |
/// | is one of too many | braked |
/// | has already failed over | now |
/// | has no permission because of its credentials | locked out |
/// | has no permission from the current outage, and from since the failover rate limit was released | queued |
/// | has one from an earlier leader, and this one has not seen the failure yet | unconfirmed |
/// | otherwise | `after` from the permission |
pub(super) fn failover_timing(
    context: &PlanContext<'_>,
    settings: &Failover,
    copy: &ClusterCopy<'_, '_>,
) -> FailoverTiming {
    let failover_limit = &context.observed.brake;
    if is_declared_lost(copy.member) {
        return FailoverTiming::Now;
    } else if failover_limit.is_engaged() {
        return FailoverTiming::RateLimited;
    } else if copy.is_failed_over() {
        return FailoverTiming::Now;
    }
    let conditions = copy.member.status.as_ref();
    let conditions = conditions.and_then(|status| status.conditions.as_deref());
    let permission = find(conditions.unwrap_or_default(), FAILOVER_ALLOWED);
    if permission.is_some_and(|it| it.reason == reasons::CREDENTIALS_INVALID) {
        return FailoverTiming::LockedOut;
    }
    let allowed = permission
        .filter(|condition| status(condition) == Status::True)
        .map(|condition| condition.last_transition_time.0);
    let is_before = |at: Timestamp, other: Option<Timestamp>| {
        Some(at.as_second()) < other.map(Timestamp::as_second)
    };
    let earliest = failover_limit
        .released
        .max(copy.unhealthy.map(|it| it.since));
    match allowed.filter(|at| !is_before(*at, earliest)) {
        None => FailoverTiming::Queued,
        Some(at)
            if is_before(at, failover_limit.since)
                && !context.observed.confirmed_failovers.contains(copy.name) =>
        {
            FailoverTiming::Unconfirmed
        }
        Some(since) => match saturating_add(since, settings.after) {
            at if at <= context.observed.now => FailoverTiming::Now,
            at => FailoverTiming::At(at),
        },
    }
}

/// Whether a cluster has been healthy for long enough.
pub(super) enum ClusterRecoveryState {
    Done,
    At(Timestamp),
    Unhealthy,
    RateLimited,
}

/// Without failover settings, a healthy cluster has recovered at once.
pub(super) fn cluster_recovery_state(
    context: &PlanContext<'_>,
    copy: &ClusterCopy<'_, '_>,
) -> ClusterRecoveryState {
    let failover_limit = &context.observed.brake;
    let Some(since) = healthy_since(copy.member) else {
        return ClusterRecoveryState::Unhealthy;
    };
    let Some(settings) = context.failover_settings() else {
        return ClusterRecoveryState::Done;
    };
    let since = failover_limit
        .released
        .map_or(since, |released| released.max(since));
    match saturating_add(since, settings.return_after) {
        _ if failover_limit.is_engaged() => ClusterRecoveryState::RateLimited,
        at if at <= context.observed.now => ClusterRecoveryState::Done,
        at => ClusterRecoveryState::At(at),
    }
}

/// The sentence about an engaged failover rate limit.
pub(super) fn failover_limit_message(context: &PlanContext<'_>) -> String {
    let failover_limit = &context.observed.brake;
    format!(
        "{} unhealthy, so the hub may be the one that is cut off, and moves nothing. If a cluster is really lost, set \
         the annotation {LOST} of its MemberCluster to true {LASTING_HINT}",
        windlass_api::text::part_are(failover_limit.unhealthy, failover_limit.all, "cluster"),
    )
}
