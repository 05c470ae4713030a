//! The hub's credentials for a member: a token of its ServiceAccount there, in a kubeconfig that is stored in a
//! Secret on the hub (docs/development/design.md#cluster-credentials).
//!
//! A hub that was off or was restored from a backup must reach its members with the stored credentials. So the hub
//! requests tokens for [`lifetime::LONG`] and renews them after half of that. The stored token is then always valid for at
//! least a month. A cluster may grant less. For such a cluster, `join` creates a Secret with a token that does not
//! expire, unless the user has chosen a short-lived one. The hub replaces that on the same schedule
//! ([`crate::token_secrets`]).
//!
//! With a credential provider, the kubeconfig has no token, and the Secret has the provider's name.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::ByteString;
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec, TokenRequestStatus};
use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use kube::api::Api;
use kube::{Client, ResourceExt};
use serde_json::{Value, json};
use windlass_api::names;
use windlass_api::names::SERVICE_ACCOUNT;
use windlass_api::registry::keys;
use windlass_cluster::ApiError;

use super::lifetime::{self, NEVER, TokenLifetime};

/// Key of the kubeconfig in the Secret.
pub const KUBECONFIG_KEY: &str = "kubeconfig";
/// Key of the credential provider's name in the Secret.
const PROVIDER_KEY: &str = "credentialProvider";
/// Where the token is in the kubeconfig.
const TOKEN_POINTER: &str = "/users/0/user/token";
const DAY: i64 = 24 * 3600;
/// Minimum lifetime of a token, in seconds. A token that is renewed after half its lifetime is then always valid for
/// 30 days.
const LASTING: i64 = 60 * DAY;

/// A bound token.
pub struct Token {
    /// The token itself.
    pub secret: String,
    /// When it expires, by the hub's clock.
    pub expires: Timestamp,
}

/// Requests a token for a ServiceAccount. `now` is by the hub's clock.
///
/// # Errors
/// See [`ApiError`].
pub async fn request_token(
    server: &Client,
    namespace: &str,
    account: &str,
    life: Duration,
    now: Timestamp,
) -> Result<Token, ApiError> {
    let api: Api<ServiceAccount> = Api::namespaced(server.clone(), namespace);
    let request = TokenRequest {
        spec: TokenRequestSpec {
            expiration_seconds: Some(life.as_secs().cast_signed()),
            ..Default::default()
        },
        ..Default::default()
    };
    // This does not use the writer, because the server returns a token and stores nothing.
    let answer = api
        .create_token_request(account, &Default::default(), &request)
        .await
        .map_err(ApiError::from_kube)?;
    let status = answer
        .status
        .ok_or_else(|| ApiError::transient("the cluster returned no token"))?;
    let granted = answer.spec.expiration_seconds;
    Ok(Token {
        expires: expiry_by_hub_clock(&status, granted, now),
        secret: status.token,
    })
}

/// Whether a token that was issued at `now` lives long enough for a hub that is off for a month.
#[must_use]
pub fn is_lasting(token: &Token, now: Timestamp) -> bool {
    token.expires.duration_since(now).as_secs() >= LASTING - 60
}

/// When a token that was issued at `now` expires, by the hub's clock. The cluster reports the time by its own clock,
/// which may be wrong by hours. A token could then look expired at once, and be renewed again and again. So this uses
/// the lifetime in the token itself, or the granted one if the token can't be read.
fn expiry_by_hub_clock(
    status: &TokenRequestStatus,
    granted: Option<i64>,
    now: Timestamp,
) -> Timestamp {
    let life = token_lifetime_seconds(&status.token)
        .or(granted)
        .filter(|seconds| *seconds > 0);
    life.and_then(|seconds| now.checked_add(SignedDuration::from_secs(seconds)).ok())
        .unwrap_or(status.expiration_timestamp.0)
}

/// The lifetime of a token in seconds, from its issue and expiry times. Both come from the cluster's clock.
fn token_lifetime_seconds(token: &str) -> Option<i64> {
    let claims = claims(token)?;
    Some(claims.get("exp")?.as_i64()? - claims.get("iat")?.as_i64()?)
}

/// The claims of a JSON Web Token. This does not verify its signature.
#[must_use]
pub fn claims(token: &str) -> Option<Value> {
    let claims = token.split('.').nth(1)?;
    let mut base64 = claims.replace('-', "+").replace('_', "/");
    base64.push_str(&"=".repeat((4 - base64.len() % 4) % 4));
    let claims: ByteString = serde_json::from_value(base64.into()).ok()?;
    serde_json::from_slice(&claims.0).ok()
}

/// The address of a member's API server, and how to verify it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// URL.
    pub server: String,
    /// Certificates of its CA, in PEM and base64; none: the hub's system certificates.
    pub ca_data: Option<String>,
    /// Name in its certificate, if that is not the host in the URL.
    pub tls_server_name: Option<String>,
    /// The certificate is not verified.
    pub insecure_skip_tls_verify: bool,
    /// URL of the proxy through which the hub connects.
    pub proxy_url: Option<String>,
}

/// A kubeconfig that contains only an endpoint and a token.
#[must_use]
pub fn kubeconfig(cluster: &str, endpoint: &Endpoint, token: &str) -> Value {
    let mut target = json!({ "server": endpoint.server });
    for (key, value) in [
        ("certificate-authority-data", &endpoint.ca_data),
        ("tls-server-name", &endpoint.tls_server_name),
        ("proxy-url", &endpoint.proxy_url),
    ] {
        if let Some(value) = value {
            target[key] = json!(value);
        }
    }
    if endpoint.insecure_skip_tls_verify {
        target["insecure-skip-tls-verify"] = json!(true);
    }
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": cluster,
        "clusters": [{ "name": cluster, "cluster": target }],
        "users": [{ "name": "windlass-hub", "user": { "token": token } }],
        "contexts": [{ "name": cluster, "context": { "cluster": cluster, "user": "windlass-hub" } }],
    })
}

/// Builds the Secret on the hub that stores a member's kubeconfig.
#[must_use]
pub fn secret(cluster: &str, kubeconfig: &Value, token: &Token, now: Timestamp) -> Secret {
    let mut secret = kubeconfig_secret(cluster, kubeconfig);
    annotate_token_times(&mut secret, token, now);
    secret
}

/// Builds the Secret for a member whose tokens come from a credential provider. `extensions` are those of a cluster
/// in a kubeconfig.
#[must_use]
pub fn provider_secret(
    cluster: &str,
    endpoint: &Endpoint,
    provider: &str,
    extensions: &[Value],
) -> Secret {
    let mut config = kubeconfig(cluster, endpoint, "");
    config["users"][0]["user"] = json!({});
    if !extensions.is_empty() {
        config["clusters"][0]["cluster"]["extensions"] = json!(extensions);
    }
    let mut secret = kubeconfig_secret(cluster, &config);
    let data = secret.data.get_or_insert_default();
    data.insert(PROVIDER_KEY.to_owned(), ByteString(provider.into()));
    secret
}

/// The credential provider that a Secret names.
#[must_use]
pub fn provider_name(secret: &Secret) -> Option<String> {
    let name = String::from_utf8_lossy(&secret.data.as_ref()?.get(PROVIDER_KEY)?.0);
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}

/// Gives a stored Secret the credentials of a new one, and keeps its other labels and annotations.
pub fn replace_credentials(live: &mut Secret, new: &Secret) {
    live.data.clone_from(&new.data);
    live.labels_mut().extend(new.labels().clone());
    let annotations = live.annotations_mut();
    annotations.retain(|key, _| {
        ![
            keys::TOKEN_ISSUED,
            keys::TOKEN_EXPIRES,
            keys::TEST_REQUESTED,
            keys::TEST_FAILURE,
        ]
        .contains(&key.as_str())
    });
    annotations.extend(new.annotations().clone());
}

fn kubeconfig_secret(cluster: &str, kubeconfig: &Value) -> Secret {
    let mut secret = Secret {
        data: Some(BTreeMap::from([(
            KUBECONFIG_KEY.to_owned(),
            ByteString(kubeconfig.to_string().into_bytes()),
        )])),
        type_: Some("Opaque".to_owned()),
        ..Default::default()
    };
    secret.metadata.name = Some(names::credentials_secret(cluster));
    secret.metadata.namespace = Some(names::HUB_NAMESPACE.to_owned());
    secret
        .labels_mut()
        .insert(keys::CLUSTER.to_owned(), cluster.to_owned());
    secret
}

/// Records in a credentials Secret which cluster it is for, by the UID of the cluster's namespace `kube-system`.
pub fn note_cluster(secret: &mut Secret, uid: &str) {
    let key = keys::CLUSTER_UID.to_owned();
    secret.annotations_mut().insert(key, uid.to_owned());
}

/// Records on the Secret for a member that its token does not expire.
pub fn note_lasting(secret: &mut Secret) {
    let expires = keys::TOKEN_EXPIRES.to_owned();
    secret.annotations_mut().insert(expires, NEVER.to_owned());
}

fn annotate_token_times(secret: &mut Secret, token: &Token, now: Timestamp) {
    let annotations = secret.annotations_mut();
    annotations.insert(keys::TOKEN_ISSUED.to_owned(), now.to_string());
    annotations.insert(keys::TOKEN_EXPIRES.to_owned(), token.expires.to_string());
}

fn timestamp_annotation(secret: &Secret, key: &str) -> Option<Timestamp> {
    secret.annotations().get(key)?.parse().ok()
}

/// When the token in a Secret expires, if that is known.
#[must_use]
pub fn expiry(secret: &Secret) -> Option<Timestamp> {
    timestamp_annotation(secret, keys::TOKEN_EXPIRES)
}

/// The lifetime of the token in a Secret, if that is known.
#[must_use]
pub fn lifetime(secret: &Secret) -> Option<TokenLifetime> {
    if secret.annotations().get(keys::TOKEN_EXPIRES)? == NEVER {
        return Some(TokenLifetime::Unlimited);
    }
    let (issued, expires) = timestamp_annotation(secret, keys::TOKEN_ISSUED).zip(expiry(secret))?;
    Some(TokenLifetime::Limited { issued, expires })
}

/// When the token in a Secret is due for renewal, if that is known.
#[must_use]
pub fn renewal_time(secret: &Secret) -> Option<Timestamp> {
    match lifetime(secret)? {
        TokenLifetime::Unlimited => {
            timestamp_annotation(secret, keys::TOKEN_ISSUED).map(lifetime::unlimited_renewal_time)
        }
        limited @ TokenLifetime::Limited { .. } => limited.renewal_time(),
    }
}

/// Whether it is time to renew the token.
#[must_use]
pub fn is_due(secret: &Secret, now: Timestamp) -> bool {
    renewal_time(secret).is_some_and(|renewal| renewal <= now)
}

fn stored_kubeconfig(secret: &Secret) -> Option<Value> {
    serde_json::from_slice(&secret.data.as_ref()?.get(KUBECONFIG_KEY)?.0).ok()
}

/// The token in a Secret that `join` has created.
#[must_use]
pub fn stored_token(secret: &Secret) -> Option<String> {
    let config = stored_kubeconfig(secret)?;
    config.pointer(TOKEN_POINTER)?.as_str().map(str::to_owned)
}

fn with_token(old: &Secret, token: &str) -> Result<Secret, ApiError> {
    let unreadable = || {
        ApiError::Rejected(format!(
            "Secret {} does not contain a kubeconfig that the hub created",
            old.name_any()
        ))
    };
    let mut config = stored_kubeconfig(old).ok_or_else(unreadable)?;
    *config.pointer_mut(TOKEN_POINTER).ok_or_else(unreadable)? = json!(token);
    let mut renewed = old.clone();
    renewed.data.get_or_insert_default().insert(
        KUBECONFIG_KEY.to_owned(),
        ByteString(config.to_string().into_bytes()),
    );
    Ok(renewed)
}

/// The Secret with another token that does not expire. All other data stays.
///
/// # Errors
/// The Secret can't be read.
pub fn with_unlimited_token(
    old: &Secret,
    token: &str,
    issued: Timestamp,
) -> Result<Secret, ApiError> {
    let mut renewed = with_token(old, token)?;
    let annotations = renewed.annotations_mut();
    annotations.insert(keys::TOKEN_ISSUED.to_owned(), issued.to_string());
    Ok(renewed)
}

/// The Secret with a new token that expires. All other data stays.
///
/// # Errors
/// The member returned no token, or the Secret can't be read.
pub async fn renew(member: &Client, old: &Secret, now: Timestamp) -> Result<Secret, ApiError> {
    let life = lifetime::next_token_lifetime(lifetime(old).and_then(TokenLifetime::length));
    let token = request_token(member, names::HUB_NAMESPACE, SERVICE_ACCOUNT, life, now).await?;
    let mut renewed = with_token(old, &token.secret)?;
    annotate_token_times(&mut renewed, &token, now);
    Ok(renewed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint() -> Endpoint {
        Endpoint {
            server: "https://127.0.0.1:1".into(),
            ..Default::default()
        }
    }

    #[test]
    fn generated_kubeconfig_passes_the_hubs_parser() {
        let full = Endpoint {
            ca_data: Some("Y2E=".into()),
            tls_server_name: Some("kubernetes".into()),
            insecure_skip_tls_verify: true,
            proxy_url: Some("http://proxy:3128".into()),
            ..endpoint()
        };
        let text = kubeconfig("a", &full, "word").to_string();
        let parsed = windlass_cluster::parse_stored_kubeconfig(text.as_bytes()).unwrap();
        let cluster = parsed.clusters[0].cluster.as_ref().unwrap();
        assert_eq!(cluster.server.as_deref(), Some("https://127.0.0.1:1"));
        assert_eq!(cluster.certificate_authority_data.as_deref(), Some("Y2E="));
        assert_eq!(cluster.tls_server_name.as_deref(), Some("kubernetes"));
        assert_eq!(cluster.insecure_skip_tls_verify, Some(true));
        assert_eq!(cluster.proxy_url.as_deref(), Some("http://proxy:3128"));
        assert_eq!(parsed.auth_infos.len(), 1);

        let plain = kubeconfig("a", &endpoint(), "word");
        assert_eq!(
            plain["clusters"][0]["cluster"],
            json!({ "server": "https://127.0.0.1:1" })
        );
    }

    #[test]
    fn stored_token_must_last_sixty_days_or_never_expire() {
        let at = |days: i64| Timestamp::from_second(days * DAY).unwrap();
        let token = |days| Token {
            secret: "t".into(),
            expires: at(days),
        };
        for (days, lasting) in [(90, true), (60, true), (59, false), (1, false)] {
            assert_eq!(is_lasting(&token(days), at(0)), lasting, "{days}");
        }
        let mut secret = secret("a", &kubeconfig("a", &endpoint(), "t"), &token(1), at(0));
        note_lasting(&mut secret);
        assert_eq!(expiry(&secret), None);
        assert_eq!(renewal_time(&secret), Some(at(45)));
        let next = with_unlimited_token(&secret, "next", at(45)).unwrap();
        assert_eq!(stored_token(&next).as_deref(), Some("next"));
        assert_eq!(lifetime(&next), Some(TokenLifetime::Unlimited));
        assert_eq!(renewal_time(&next), Some(at(90)));
    }

    fn jwt(claims: &Value) -> String {
        let base64 = serde_json::to_value(ByteString(claims.to_string().into_bytes())).unwrap();
        let url_safe = base64.as_str().unwrap().replace('+', "-").replace('/', "_");
        format!("head.{}.signature", url_safe.trim_end_matches('='))
    }

    #[test]
    fn token_expiry_ignores_clock_skew() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let (day, now) = (86_400, 1_000_000);
        #[rustfmt::skip]
        let rows = [
            ("right", json!({ "iat": now, "exp": now + day }), Some(day), now + day, now + day),
            ("2 days behind", json!({ "iat": now - 2 * day, "exp": now - day }), Some(day), now - day, now + day),
            (
                "9 hours ahead",
                json!({ "iat": now + 32_400, "exp": now + 32_400 + day }),
                Some(day),
                now + 32_400 + day,
                now + day,
            ),
            ("less than asked for", json!({ "iat": now, "exp": now + 3600 }), Some(day), now + 3600, now + 3600),
            ("not a JWT that we can read", json!("x"), Some(600), now - 5, now + 600),
            ("nothing known", json!({ "iat": 5, "exp": 5 }), None, now + 7, now + 7),
        ];
        for (about, claims, granted, told, expected) in rows {
            let status = TokenRequestStatus {
                token: jwt(&claims),
                expiration_timestamp: windlass_api::Time(at(told)),
            };
            assert_eq!(
                expiry_by_hub_clock(&status, granted, at(now)),
                at(expected),
                "{about}"
            );
        }
        for token in ["", "a.b", "a.%.c", "é.é.é"] {
            assert_eq!(token_lifetime_seconds(token), None, "{token}");
        }
    }

    #[test]
    fn token_is_renewed_after_half_its_lifetime() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let token = Token {
            secret: "t".into(),
            expires: at(1100),
        };
        let secret = secret("a", &kubeconfig("a", &endpoint(), "t"), &token, at(100));
        assert!(!is_due(&secret, at(599)));
        assert!(is_due(&secret, at(600)));
        assert_eq!(expiry(&secret), Some(at(1100)));
        assert!(
            !is_due(&Secret::default(), at(600)),
            "a Secret made by hand is left alone"
        );
    }
}
