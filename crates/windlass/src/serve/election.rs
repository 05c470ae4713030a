//! The flags for leader election, with KubeFleet's names. The defaults are shorter, so failover takes seconds.

use std::time::Duration;

use windlass_cluster::lease::step::Timing;
use windlass_frontend::Failure;

use crate::flags::values;

#[derive(clap::Args)]
pub(crate) struct LeaderElectionFlags {
    /// Elect a leader: one of several processes is active, and the others stand by. Use false only if there is never
    /// more than one process.
    #[arg(long, env = "WINDLASS_LEADER_ELECT", default_value = "true", action = clap::ArgAction::Set,
        num_args = 0..=1, require_equals = true, default_missing_value = "true", value_parser = values::parse_bool)]
    leader_elect: bool,
    /// How long a leader can be silent before another process takes over. Must be a whole number of seconds.
    #[arg(
        long,
        env = "WINDLASS_LEADER_LEASE_DURATION",
        default_value = "10s",
        value_parser = values::parse_positive_duration
    )]
    leader_lease_duration: Duration,
    /// How long a process stays leader without renewing its Lease; at most 0.9 of the lease duration.
    #[arg(
        long,
        env = "WINDLASS_LEADER_RENEW_DEADLINE",
        default_value = "7s",
        value_parser = values::parse_positive_duration
    )]
    leader_renew_deadline: Duration,
    /// Time between renewals of the Lease, and between attempts of standby processes to become leader.
    #[arg(
        long, env = "WINDLASS_LEADER_RETRY_PERIOD", default_value = "2s", value_parser = values::parse_positive_duration
    )]
    leader_retry_period: Duration,
}

impl LeaderElectionFlags {
    /// Returns `None` if leader election is off. Rejects inconsistent durations.
    pub(crate) fn timing(&self) -> Result<Option<Timing>, Failure> {
        if !self.leader_elect {
            return Ok(None);
        }
        let timing = Timing::new(
            self.leader_lease_duration,
            self.leader_renew_deadline,
            self.leader_retry_period,
        );
        Ok(Some(
            timing.map_err(|error| format!("leader election: {error}"))?,
        ))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        election: LeaderElectionFlags,
    }

    fn timing(flags: &[&str]) -> Result<Option<Timing>, String> {
        let flags = ["windlass"].iter().chain(flags);
        let cli = Cli::try_parse_from(flags).map_err(|error| error.to_string())?;
        cli.election.timing().map_err(|error| error.to_string())
    }

    #[test]
    fn leader_election_is_on_by_default_and_validates_durations() {
        let default = Ok(Some(Timing::default()));
        assert_eq!(timing(&[]), default);
        assert_eq!(timing(&["--leader-elect"]), default);
        assert_eq!(timing(&["--leader-elect=true"]), default);
        assert_eq!(timing(&["--leader-elect=false"]), Ok(None));
        let lease = timing(&["--leader-lease-duration=60s"]).unwrap().unwrap();
        assert_eq!(lease.lease(), Duration::from_secs(60));
        let refused = timing(&["--leader-lease-duration=5s"]).unwrap_err();
        assert!(refused.contains("nine tenths"), "{refused}");
    }
}
