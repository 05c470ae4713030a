//! Whether and when the agent renews its token. Pure.

use std::time::Duration;

use jiff::Timestamp;
use windlass_api::registry::{condition_types, reasons};
use windlass_member::credentials::claims;
use windlass_member::lifetime::{TokenLifetime, renewal_age};

/// A token with a shorter life may not outlast an outage of a month.
const LASTING: Duration = Duration::from_hours(60 * 24);

/// An expiring token of a ServiceAccount. Its times are by the hub's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RenewableToken {
    pub namespace: String,
    pub account: String,
    pub expires: Timestamp,
    issued: Timestamp,
}

impl RenewableToken {
    /// Reads a token. One that is bound to an object is not renewed, because the new one would outlive that object.
    pub(super) fn of(token: &str) -> Option<Self> {
        let claims = claims(token)?;
        let subject = claims["sub"].as_str()?;
        let (namespace, account) = subject
            .strip_prefix("system:serviceaccount:")?
            .split_once(':')?;
        let time = |claim: &str| Timestamp::from_second(claims[claim].as_i64()?).ok();
        let (issued, expires) = (time("iat")?, time("exp")?);
        let is_bound = ["pod", "secret", "node"]
            .iter()
            .any(|kind| !claims["kubernetes.io"][kind].is_null());
        (issued < expires && !is_bound).then(|| Self {
            namespace: namespace.to_owned(),
            account: account.to_owned(),
            expires,
            issued,
        })
    }

    /// The lifetime that the hub has granted.
    pub(crate) fn granted_lifetime(&self) -> Duration {
        self.expires.duration_since(self.issued).unsigned_abs()
    }

    /// Whether it is time to renew the token. `held` is the time for which this process has had the token, and
    /// `is_own` whether it has requested it.
    ///
    /// Only the hub's time shows the age of a token after a restart or a suspension. If a proxy reports a wrong time,
    /// `held` keeps the renewal from coming too late, or again and again.
    pub(crate) fn is_due(&self, hub_time: Timestamp, held: Duration, is_own: bool) -> bool {
        let due = renewal_age(self.granted_lifetime());
        let age = Duration::try_from(hub_time.duration_since(self.issued)).unwrap_or_default();
        held >= due || age >= due && (!is_own || held >= self.granted_lifetime() / 10)
    }
}

/// The lifetime of a ServiceAccount's token; none if somebody else replaces it.
pub(super) fn lifetime(token: &str) -> Option<TokenLifetime> {
    if let Some(RenewableToken {
        issued, expires, ..
    }) = RenewableToken::of(token)
    {
        return Some(TokenLifetime::Limited { issued, expires });
    }
    claims(token)?["exp"]
        .is_null()
        .then_some(TokenLifetime::Unlimited)
}

/// What the agent reports about credentials that the hub accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CredentialValidity {
    pub(super) token: Option<RenewableToken>,
    /// Why the last renewal failed, if somebody must act.
    pub(super) refusal: Option<String>,
    pub lifetime: Option<TokenLifetime>,
}

impl CredentialValidity {
    /// The reason and message of the condition `CredentialsValid`.
    pub(crate) fn reason_and_message(&self, cluster: &str) -> (&'static str, String) {
        let accepted = "The hub accepts the agent's credentials";
        let Some(token) = &self.token else {
            return (
                condition_types::CREDENTIALS_VALID,
                format!("{accepted}; the agent does not renew them"),
            );
        };
        let expiry = format!("{accepted}; the token expires at {}", token.expires);
        match &self.refusal {
            Some(why) => (
                reasons::RENEWAL_FAILED,
                format!(
                    "{expiry}, and the agent can't renew it: {why}; to restore its rights, run windlass join \
                     {cluster} --pull --member-context CONTEXT"
                ),
            ),
            None if token.granted_lifetime() < LASTING => (
                condition_types::CREDENTIALS_VALID,
                format!(
                    "{expiry}; if the agent can't reach the hub until then, the cluster must join again"
                ),
            ),
            None => (condition_types::CREDENTIALS_VALID, expiry),
        }
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;
    use serde_json::{Value, json};

    use super::*;

    const SUBJECT: &str = "system:serviceaccount:fleet-agents:east";

    fn read(claims: &Value) -> Option<RenewableToken> {
        let encoded = json!(ByteString(claims.to_string().into_bytes()));
        RenewableToken::of(&format!("head.{}.signature", encoded.as_str().unwrap()))
    }

    fn lasting(seconds: i64) -> RenewableToken {
        read(&json!({"sub": SUBJECT, "iat": 5000, "exp": 5000 + seconds})).unwrap()
    }

    #[test]
    fn only_unbound_expiring_tokens_of_service_accounts_are_renewed() {
        let with = |details| json!({"sub": SUBJECT, "iat": 1, "exp": 9, "kubernetes.io": details});
        for (claims, expected) in [
            (with(json!({"serviceaccount": {"name": "east"}})), true),
            (with(json!({"pod": {"name": "a"}})), false),
            (with(json!({"secret": {"name": "a"}})), false),
            (json!({"sub": SUBJECT, "iat": 1}), false),
            (json!({"sub": SUBJECT, "iat": 9, "exp": 9}), false),
            (json!({"sub": SUBJECT, "iat": 1, "exp": i64::MAX}), false),
            (
                json!({"sub": "somebody@example.com", "iat": 1, "exp": 9}),
                false,
            ),
            (json!("text"), false),
        ] {
            assert_eq!(read(&claims).is_some(), expected, "{claims}");
        }
        assert_eq!(RenewableToken::of("static-token"), None);
    }

    #[test]
    fn token_is_due_after_half_its_granted_life() {
        for (about, hub_time, held, is_own, expected) in [
            ("young", 5499, 499, true, false),
            ("half", 5500, 499, true, true),
            ("young at a restart", 5499, 0, false, false),
            ("old at a restart", 5500, 0, false, true),
            ("after a suspension", 5900, 100, true, true),
            ("reported time is ahead", 9000, 99, true, false),
            ("reported time is behind", 0, 499, true, false),
            ("reported time is behind, half", 0, 500, true, true),
        ] {
            let (time, held) = (
                Timestamp::from_second(hub_time).unwrap(),
                Duration::from_secs(held),
            );
            assert_eq!(
                lasting(1000).is_due(time, held, is_own),
                expected,
                "{about}"
            );
        }
    }

    #[test]
    fn condition_warns_of_a_short_life_and_of_a_failed_renewal() {
        let day = 86_400;
        for (life, refusal, reason, end) in [
            (None, None, "CredentialsValid", "does not renew them"),
            (
                Some(90 * day),
                None,
                "CredentialsValid",
                "expires at 1970-04-01T01:23:20Z",
            ),
            (Some(day), None, "CredentialsValid", "must join again"),
            (
                Some(90 * day),
                Some("forbidden"),
                "RenewalFailed",
                "--member-context CONTEXT",
            ),
        ] {
            let validity = CredentialValidity {
                token: life.map(lasting),
                refusal: refusal.map(str::to_owned),
                lifetime: None,
            };
            let found = validity.reason_and_message("east");
            assert!(found.0 == reason && found.1.ends_with(end), "{found:?}");
        }
    }
}
