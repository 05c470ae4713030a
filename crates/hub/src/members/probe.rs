//! Probes of clusters in push mode.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::timeout;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::providers::TokenSource;
use windlass_member::claim;

use super::{Members, PushConnection};
use crate::heartbeat::KnownSince;

/// Timeout of one probe.
const PROBE_LIMIT: Duration = Duration::from_secs(10);
/// How often a probe also checks that a provider's user has the hub's rights.
const RIGHTS_PERIOD: Duration = Duration::from_secs(300);

/// The results of probes.
#[derive(Clone, Debug)]
pub(super) struct Liveness {
    pub known_since: KnownSince,
    pub answered: Option<(Instant, Timestamp)>,
    /// When a probe last waited in vain for a provider's first answer. That time is no silence of the cluster.
    excused: Option<Instant>,
    /// Whether the last probe did so.
    pub awaits_token: bool,
    pub has_failed: bool,
    pub problem: String,
    pub credentials: CredentialProbeState,
    /// When a provider's user last had the hub's rights.
    pub had_rights: Option<Instant>,
    /// The version of the Secret in which `join` has last requested a test.
    pub test: Option<String>,
    pub version: Option<String>,
    pub healthy: Option<bool>,
}

/// What probes have shown about the current credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CredentialProbeState {
    Untested,
    Accepted,
    /// The text says why, and what to do.
    Invalid(String),
}

/// Why a probe has no answer.
enum ProbeFailure {
    Silence(String),
    Credentials(String),
    /// The provider's program has not finished, or waits for its turn.
    NoTokenYet,
}

impl Liveness {
    pub(super) fn new() -> Self {
        Self {
            known_since: KnownSince::now(),
            answered: None,
            excused: None,
            awaits_token: false,
            has_failed: false,
            problem: "it has not answered yet".to_owned(),
            credentials: CredentialProbeState::Untested,
            had_rights: None,
            test: None,
            version: None,
            healthy: None,
        }
    }

    fn needs_rights_check(&self) -> bool {
        self.credentials != CredentialProbeState::Accepted
            || self
                .had_rights
                .is_none_or(|at| clock::monotonic() >= at + RIGHTS_PERIOD)
    }

    fn record(&mut self, answer: Result<String, ProbeFailure>, threshold: Duration) {
        let now = clock::monotonic();
        self.awaits_token = matches!(answer, Err(ProbeFailure::NoTokenYet));
        match answer {
            Ok(version) => {
                (self.answered, self.version) = (Some((now, clock::now())), Some(version));
                (self.credentials, self.healthy) = (CredentialProbeState::Accepted, Some(true));
                return;
            }
            Err(ProbeFailure::NoTokenYet) => {
                self.excused = Some(now);
                "the hub waits for its credential provider".clone_into(&mut self.problem);
            }
            Err(ProbeFailure::Credentials(why)) => {
                self.problem.clone_from(&why);
                self.credentials = CredentialProbeState::Invalid(why);
            }
            Err(ProbeFailure::Silence(why)) => {
                self.problem = why;
                // An earlier rejection must not keep a cluster that is now down from failing over.
                if self.credentials != CredentialProbeState::Accepted {
                    self.credentials = CredentialProbeState::Untested;
                }
            }
        }
        self.has_failed = true;
        let since = self.answered.map(|(moment, _)| moment).max(self.excused);
        if now.duration_since(since.unwrap_or(self.known_since.moment.instant)) >= threshold {
            self.healthy = Some(false);
        }
    }
}

impl Members {
    /// Checks whether the cluster answers. Returns the error if it does not.
    pub(super) async fn probe(&self, name: &str, connection: &PushConnection) -> Option<String> {
        let answer = connection.probe_version(name).await;
        let answers = answer.is_ok();
        let (was, state) = {
            let mut state = connection.state.lock();
            let was = state.healthy;
            state.record(answer, self.policy.unhealthy_threshold);
            (was, state.clone())
        };
        let gauge = self.healthy.with_label_values(&[name]);
        gauge.set(i64::from(state.healthy == Some(true)));
        // A new connection counts as reachable, so a first probe that succeeds changes nothing.
        if was != state.healthy && state.has_failed {
            tracing::debug!(healthy = state.healthy, "the cluster's health has changed");
            self.wake_dependents(name);
        }
        (!answers).then_some(state.problem)
    }
}

impl PushConnection {
    /// The cluster's version.
    async fn probe_version(&self, name: &str) -> Result<String, ProbeFailure> {
        self.await_token().await?;
        let asked = timeout(PROBE_LIMIT, self.fetch_version(name)).await;
        let late =
            |_| ProbeFailure::Silence(format!("no answer within {} s", PROBE_LIMIT.as_secs()));
        let answer = asked.map_err(late).flatten();
        if answer.is_err() {
            // The token may have expired in between.
            self.await_token().await?;
        }
        answer
    }

    async fn await_token(&self) -> Result<(), ProbeFailure> {
        let Some(tokens) = &self.tokens else {
            return Ok(());
        };
        let header = timeout(PROBE_LIMIT, tokens.header()).await;
        let header = header.map_err(|_| ProbeFailure::NoTokenYet)?;
        header.map(drop).map_err(ProbeFailure::Credentials)
    }

    async fn fetch_version(&self, name: &str) -> Result<String, ProbeFailure> {
        let provider = self.tokens.as_ref().map(TokenSource::provider);
        let join = || format!("run windlass join {name} --member-context CONTEXT");
        let miss = |error: kube::Error| match (ApiError::from_kube(error), provider) {
            (ApiError::Unauthorized(_), None) => ProbeFailure::Credentials(format!(
                "the cluster no longer accepts the hub's credentials; {}",
                join()
            )),
            (ApiError::Unauthorized(_), Some(provider)) => ProbeFailure::Credentials(format!(
                "the cluster does not accept the token of credential provider {provider}; give the hub's identity \
                 access to the cluster"
            )),
            (error, _) => ProbeFailure::Silence(error.message().to_owned()),
        };
        let version = self
            .client
            .apiserver_version()
            .await
            .map_err(miss)?
            .git_version;
        // Every user may read the version, so that does not show whether a provider's user is the one with the rights.
        let Some(provider) = provider.filter(|_| self.state.lock().needs_rights_check()) else {
            return Ok(version);
        };
        match kube::Api::<AppliedWork>::all(self.client.clone())
            .get_metadata_opt(claim::NAME)
            .await
        {
            Err(kube::Error::Api(status)) if status.code == 403 => {
                Err(ProbeFailure::Credentials(format!(
                    "the user of credential provider {provider} has no rights on the cluster: {}; {} \
                 --credential-provider {provider} --subject USER",
                    ApiError::from_status(&status).message(),
                    join()
                )))
            }
            answer => {
                answer.map_err(miss)?;
                self.state.lock().had_rights = Some(clock::monotonic());
                Ok(version)
            }
        }
    }
}
