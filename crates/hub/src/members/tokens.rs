//! The tokens of the hub and of the agents: their renewal and their metrics.

use kube::ResourceExt;
use prometheus::{IntGaugeVec, Registry};
use windlass_api::member::MemberCluster;
use windlass_cluster::{ApiError, clock};
use windlass_member::credentials;
use windlass_member::lifetime::TokenLifetime;

use super::{Members, PushConnection};
use crate::observe::gauges::register_gauge;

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
        let [expiry, renewal] = [TokenLifetime::expiry, TokenLifetime::renewal_time]
            .map(|time| lifetime.and_then(time).map(jiff::Timestamp::as_second));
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
        self.token_series.set(&name, lifetime);
        let Some(secret) = secret.filter(|it| credentials::is_due(it, clock::now())) else {
            return Ok(());
        };
        let renewed = credentials::renew(&connection.client, &secret, clock::now()).await?;
        let live = self.writer.replace(&renewed).await?;
        self.world.secrets.observe(live);
        Ok(())
    }
}
