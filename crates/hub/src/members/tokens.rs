//! The tokens of the hub and of the agents: their renewal and their metrics.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use prometheus::{IntGaugeVec, Registry};
use tokio::time::timeout;
use windlass_api::member::MemberCluster;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, ConnectOptions, Writer, connect, parse_stored_kubeconfig};
use windlass_member::credentials;
use windlass_member::lifetime::TokenLifetime;
use windlass_member::token_secrets::{self, Successor};

use super::{Members, PushConnection};
use crate::observe::gauges::register_gauge;

/// Timeout of one attempt to replace a token that does not expire.
const ROTATION_LIMIT: Duration = Duration::from_secs(20);
/// The time until the next attempt after a refusal, which lasts until somebody acts.
const REFUSAL_PAUSE: Duration = Duration::from_secs(600);

/// Why the hub can't replace a token that does not expire.
#[derive(Clone)]
pub(super) struct RotationRefusal {
    pub why: String,
    retry: Instant,
}

/// A cluster has a series only in the metrics that apply to its token.
#[derive(Clone)]
pub(super) struct TokenSeries {
    expiry: IntGaugeVec,
    renewal: IntGaugeVec,
    unlimited: IntGaugeVec,
}

impl TokenSeries {
    pub(super) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let gauge = |name, help| register_gauge(registry, name, help, &["cluster"]);
        Ok(Self {
            expiry: gauge(
                "windlass_member_token_expiry_timestamp_seconds",
                "When the hub's token for a member, or the token of its agent, expires.",
            )?,
            renewal: gauge(
                "windlass_member_token_renewal_timestamp_seconds",
                "When that token is due for renewal.",
            )?,
            unlimited: gauge(
                "windlass_member_token_never_expires",
                "1 if the hub's token for a member, or the token of its agent, never expires.",
            )?,
        })
    }

    pub(super) fn set(&self, cluster: &str, lifetime: Option<TokenLifetime>) {
        let renewal = lifetime.and_then(TokenLifetime::renewal_time);
        self.set_with_renewal(cluster, lifetime, renewal);
    }

    fn set_with_renewal(
        &self,
        cluster: &str,
        lifetime: Option<TokenLifetime>,
        renewal: Option<Timestamp>,
    ) {
        let expiry = lifetime.and_then(TokenLifetime::expiry);
        let [expiry, renewal] = [expiry, renewal].map(|time| time.map(Timestamp::as_second));
        let unlimited = (lifetime == Some(TokenLifetime::Unlimited)).then_some(1);
        for (gauge, value) in [
            (&self.expiry, expiry),
            (&self.renewal, renewal),
            (&self.unlimited, unlimited),
        ] {
            match value {
                Some(value) => gauge.with_label_values(&[cluster]).set(value),
                // An error only means that there is no such series.
                None => drop(gauge.remove_label_values(&[cluster])),
            }
        }
    }
}

impl Members {
    /// Renews the hub's token for a cluster if it is due.
    pub(super) async fn renew_token_if_due(
        &self,
        cluster: &MemberCluster,
        connection: &PushConnection,
    ) -> Result<(), ApiError> {
        let name = cluster.name_any();
        let secret = self
            .secret_of(&name)
            .filter(|_| connection.tokens.is_none());
        let lifetime = secret.as_deref().and_then(credentials::lifetime);
        let renewal = secret.as_deref().and_then(credentials::renewal_time);
        self.token_series.set_with_renewal(&name, lifetime, renewal);
        let Some(secret) = secret.filter(|it| credentials::is_due(it, clock::now())) else {
            return Ok(());
        };
        let renewed = match lifetime {
            Some(TokenLifetime::Unlimited) => {
                self.try_to_rotate(&name, connection, &secret).await?
            }
            _ => Some(credentials::renew(&connection.client, &secret, clock::now()).await?),
        };
        if let Some(renewed) = renewed {
            let live = self.writer.replace(&renewed).await?;
            self.world.secrets.observe(live);
        }
        Ok(())
    }

    /// Like [`Self::rotate`], but remembers a refusal for the cluster's status, and pauses after it.
    async fn try_to_rotate(
        &self,
        name: &str,
        connection: &PushConnection,
        stored: &Secret,
    ) -> Result<Option<Secret>, ApiError> {
        let now = clock::monotonic();
        let retry = connection.refusal.lock().as_ref().map(|it| it.retry);
        if retry.is_some_and(|retry| now < retry) {
            return Ok(None);
        }
        let result = timeout(
            ROTATION_LIMIT,
            Box::pin(self.rotate(name, connection, stored)),
        )
        .await;
        let result = result.map_err(|_| ApiError::transient("the cluster does not answer"))?;
        match &result {
            Ok(_) => *connection.refusal.lock() = None,
            Err(ApiError::Rejected(why)) => {
                let why = format!("{why}; run windlass join {name} --member-context CONTEXT");
                let retry = now + REFUSAL_PAUSE;
                *connection.refusal.lock() = Some(RotationRefusal { why, retry });
            }
            Err(_) => {}
        }
        result
    }

    /// Takes the next step of [`token_secrets::rotation`]. Returns the Secret to store, once the successor works.
    async fn rotate(
        &self,
        name: &str,
        connection: &PushConnection,
        stored: &Secret,
    ) -> Result<Option<Secret>, ApiError> {
        let (secrets, now) = (token_secrets::list(&connection.client).await?, clock::now());
        let step = credentials::stored_token(stored)
            .zip(token_secrets::issued(stored))
            .and_then(|(token, since)| token_secrets::rotation(&secrets, &token, since, now))
            .ok_or_else(|| {
                ApiError::Rejected("no Secret of the hub on the cluster has it".to_owned())
            })?;
        connection.member.check_write_allowed().await?;
        let member = Writer::new(connection.client.clone(), self.writer.field_manager())
            .with_gate(self.writer.gate().clone());
        for old in step.revoke {
            member.delete(old).await?;
            tracing::info!(
                secret = old.name_any(),
                "revoked an earlier token of the hub"
            );
        }
        let (secret, issued) = match step.successor {
            Successor::Created { secret, issued } => (secret, issued),
            Successor::Missing { account_uid } => {
                // The cluster fills it in, and the next probe continues.
                member.create(&token_secrets::new(account_uid, now)).await?;
                return Ok(None);
            }
        };
        let token = token_secrets::token(secret).ok_or_else(|| {
            let secret = secret.name_any();
            ApiError::transient(format!(
                "the cluster has not yet added a token to Secret {secret}"
            ))
        })?;
        let renewed = credentials::with_unlimited_token(stored, &token, issued)?;
        self.test_credentials(name, &renewed).await?;
        Ok(Some(renewed))
    }

    /// The token comes from the cluster's controller manager, whose key the API server may not accept.
    async fn test_credentials(&self, name: &str, secret: &Secret) -> Result<(), ApiError> {
        let data = secret.data.as_ref();
        let bytes = data.and_then(|data| data.get(credentials::KUBECONFIG_KEY));
        let kubeconfig =
            parse_stored_kubeconfig(bytes.map(|it| it.0.as_slice()).unwrap_or_default())
                .map_err(|error| ApiError::Rejected(error.to_string()))?;
        let client = connect(kubeconfig, &ConnectOptions::new(name), &self.requests)
            .await
            .map_err(|error| ApiError::Rejected(error.to_string()))?;
        let answer = client.apiserver_version().await;
        answer.map(drop).map_err(ApiError::from_kube)
    }
}
