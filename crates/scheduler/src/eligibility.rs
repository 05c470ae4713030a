//! Whether a cluster can get new placements.

use std::fmt;

use jiff::{SignedDuration, Timestamp};

use crate::view::ClusterView;

/// Maximum age of the last heartbeat.
pub const HEARTBEAT_TOLERANCE: SignedDuration = SignedDuration::from_mins(5);
/// How long a cluster can be unhealthy and still get new placements.
pub const UNHEALTHY_TOLERANCE: SignedDuration = SignedDuration::from_mins(5);

/// Why a cluster gets no new placements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ineligible {
    /// The cluster is being deleted. This is the only permanent problem.
    Leaving,
    /// The cluster's agent has never reported.
    AgentNotOnline,
    /// The cluster's last heartbeat is too old, or there was none.
    NoRecentHeartbeat,
    /// The cluster's agent does not report that it has joined.
    NotJoined,
    /// The agent does not report the cluster's health.
    HealthNotReported,
    /// The cluster has been unhealthy for too long.
    UnhealthyTooLong,
}

impl Ineligible {
    /// Whether the cluster may recover without a change of the fleet.
    #[must_use]
    pub(crate) const fn is_passing(self) -> bool {
        !matches!(self, Self::Leaving)
    }

    pub(crate) const fn predicate(self) -> &'static str {
        match self {
            Self::Leaving => "is leaving the fleet",
            Self::AgentNotOnline => "has not come online yet, or its first report is incomplete",
            Self::NoRecentHeartbeat => "has not sent a heartbeat within the last 5 minutes",
            Self::NotJoined => "has not joined the fleet",
            Self::HealthNotReported => "has not reported its health yet",
            Self::UnhealthyTooLong => "has been unhealthy for more than 5 minutes",
        }
    }
}

impl fmt::Display for Ineligible {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AgentNotOnline => write!(f, "cluster's member agent {}", self.predicate()),
            _ => write!(f, "cluster {}", self.predicate()),
        }
    }
}

/// Whether `cluster` can get new placements. If so, returns until when, if it does not report again. The order of the
/// checks is that of KubeFleet.
///
/// # Errors
///
/// The first check that fails.
pub fn check(cluster: &ClusterView<'_>, now: Timestamp) -> Result<Timestamp, Ineligible> {
    let membership = &cluster.membership;
    if cluster.deleting {
        return Err(Ineligible::Leaving);
    }
    if !membership.reported {
        return Err(Ineligible::AgentNotOnline);
    }
    let Some(heartbeat) = membership.last_heartbeat else {
        return Err(Ineligible::NoRecentHeartbeat);
    };
    let heartbeat_until = saturating_add_duration(heartbeat, HEARTBEAT_TOLERANCE);
    if now > heartbeat_until {
        return Err(Ineligible::NoRecentHeartbeat);
    }
    if !membership.joined {
        return Err(Ineligible::NotJoined);
    }
    let Some(health) = membership.health else {
        return Err(Ineligible::HealthNotReported);
    };
    if health.healthy {
        return Ok(heartbeat_until);
    }
    let unhealthy_until = saturating_add_duration(health.since, UNHEALTHY_TOLERANCE);
    if now > unhealthy_until {
        return Err(Ineligible::UnhealthyTooLong);
    }
    Ok(heartbeat_until.min(unhealthy_until))
}

/// Whether only a temporary problem keeps a cluster from getting new placements.
#[must_use]
pub fn may_become_eligible(cluster: &ClusterView<'_>, now: Timestamp) -> bool {
    check(cluster, now).is_err_and(Ineligible::is_passing)
}

/// `time + duration`, but at most the latest possible time.
pub(crate) fn saturating_add_duration(time: Timestamp, duration: SignedDuration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}
