//! Collects the facts for a cluster's status.

use std::time::Duration;

use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::registry::{condition_types, reasons};
use windlass_cluster::clock::{self};
use windlass_member::lifetime::TokenLifetime;
use windlass_status::conditions::find;

use super::probe::CredentialProbeState;
use super::status::{Collection, Credentials, Facts, MemberCredentialSource, conditions_of};
use super::{Members, PushConnection, pull};

/// With up to this many clusters, each heartbeat is written every 60 s; with more, less often.
const FLEET_SHARE: u64 = 500;

/// Minimum time until the hub checks again whether the Nodes and Pods of a cluster are listed.
const LIST_RECHECK: Duration = Duration::from_millis(500);

impl PushConnection {
    /// What the condition `CredentialsValid` says while nothing speaks against the credentials.
    pub(super) fn credential_source(&self, cluster: &MemberCluster) -> MemberCredentialSource<'_> {
        let Some(tokens) = &self.tokens else {
            return if self.lifetime == Some(TokenLifetime::Unlimited) {
                let refusal = self.refusal.lock().clone();
                MemberCredentialSource::UnlimitedToken(refusal.map(|it| it.why))
            } else {
                MemberCredentialSource::Token
            };
        };
        let state = self.state.lock();
        // After a restart, the stored condition stays until a probe contradicts it.
        let stored = find(conditions_of(cluster), condition_types::CREDENTIALS_VALID);
        let is_inherited = state.answered.is_none()
            && stored.is_some_and(|it| it.reason == reasons::PROVIDER_TOKEN_ACCEPTED);
        match state.credentials == CredentialProbeState::Accepted || is_inherited {
            true => MemberCredentialSource::Provider(tokens.provider()),
            false => MemberCredentialSource::UntestedProvider(tokens.provider()),
        }
    }

    /// When to check again for the first lists of Nodes and Pods. A list that is empty or fails triggers nothing. The
    /// wait doubles with each check.
    pub(super) fn first_list_recheck_delay(&self, facts: &Facts) -> Option<Duration> {
        let is_listing =
            facts.healthy == Some(true) && matches!(facts.collection, Collection::Pending);
        let since = self.state.lock().known_since.moment.instant;
        is_listing.then(|| {
            clock::monotonic()
                .saturating_duration_since(since)
                .max(LIST_RECHECK)
        })
    }
}

/// Minimum time between two writes of a cluster's heartbeat, in a fleet of that size
/// (docs/development/design.md#heartbeats).
#[must_use]
pub fn heartbeat_every(cluster: &MemberCluster, fleet: usize) -> Duration {
    let period = u64::from(pull::objects::period(cluster).unsigned_abs());
    Duration::from_secs(period.max(60 * fleet as u64 / FLEET_SHARE))
}

impl Members {
    /// Minimum time between two writes of a heartbeat.
    pub(super) fn heartbeat_write_interval(&self, cluster: &MemberCluster) -> Duration {
        heartbeat_every(cluster, self.world.clusters.len())
    }

    pub(super) fn collect_status_facts(
        &self,
        cluster: &MemberCluster,
        connection: Option<&PushConnection>,
        invalid: Option<String>,
    ) -> Facts {
        let heartbeat_every = self.heartbeat_write_interval(cluster);
        let Some(connection) = connection else {
            let problem = invalid.clone().unwrap_or_default();
            return Facts {
                healthy: Some(false),
                credentials: Credentials::Invalid(problem.clone()),
                problem,
                last_contact: None,
                endpoint: None,
                collection: Collection::Pending,
                version: None,
                usage: None,
                heartbeat_every,
                is_settled: false,
            };
        };
        let state = connection.state.lock().clone();
        let (problem, cluster_name) = (&state.problem, cluster.name_any());
        let problem = match state.credentials {
            CredentialProbeState::Invalid(_) => format!("The hub can't ask the cluster: {problem}"),
            _ => format!(
                "The cluster has stopped answering: {problem}{}",
                troubleshooting_hint(problem, &cluster_name)
            ),
        };
        let credentials = match (invalid, state.credentials) {
            (Some(why), _) | (None, CredentialProbeState::Invalid(why)) => {
                Credentials::Invalid(why)
            }
            (None, _) => Credentials::Valid(connection.lifetime.and_then(TokenLifetime::expiry)),
        };
        // The scheduler takes the usage for the first report of all properties.
        let is_complete = connection.collector.is_custom_listed();
        let usage = connection.collector.usage().filter(|_| is_complete);
        let collection = match state.healthy {
            Some(true) if usage.is_some() => Collection::Done,
            // While the cluster is silent, keep its last known properties. Another condition reports the silence.
            Some(true) => connection
                .collector
                .refusal()
                .map_or(Collection::Pending, Collection::Failed),
            _ => Collection::Pending,
        };
        Facts {
            healthy: state.healthy,
            problem,
            last_contact: state.answered.map(|(_, at)| at),
            credentials,
            endpoint: connection.endpoint.clone(),
            collection,
            version: state.version,
            usage,
            heartbeat_every,
            is_settled: state
                .known_since
                .is_settled(clock::monotonic(), heartbeat_every),
        }
    }
}

/// What a user can do if a cluster can't be reached, if anything is known.
fn troubleshooting_hint(problem: &str, cluster: &str) -> String {
    if problem.contains("invalid peer certificate") {
        return format!(
            "; if the cluster has a new certificate authority, run windlass join {cluster} --member-context CONTEXT"
        );
    }
    String::new()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::heartbeat::KnownSince;

    #[test]
    fn unknown_issuer_error_suggests_joining_again() {
        let reported = "client error (Connect): invalid peer certificate: UnknownIssuer";
        assert!(troubleshooting_hint(reported, "east").contains("windlass join east"));
        assert_eq!(troubleshooting_hint("connection refused", "east"), "");
    }

    #[test]
    fn heartbeat_writes_are_spread_out_after_a_restart() {
        let every = Duration::from_secs(60);
        for _ in 0..1000 {
            let known = KnownSince::now();
            let at = |seconds| {
                known.is_settled(known.moment.instant + Duration::from_secs(seconds), every)
            };
            assert!(!at(0) && !at(29) && at(61));
        }
        let settled = |known: &KnownSince| {
            known.is_settled(known.moment.instant + Duration::from_secs(45), every)
        };
        let known: Vec<_> = (0..1000).map(|_| KnownSince::now()).collect();
        let half = known.iter().filter(|known| settled(known)).count();
        assert!((300..700).contains(&half), "{half} of 1000");
    }
}
