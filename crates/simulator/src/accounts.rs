//! Issues ServiceAccount tokens, and authenticates requests that use them.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::kinds::{JsonObjectExt, text};
use crate::refusal::StatusError;
use crate::state::{RequestTarget, ServerState, ServiceAccountToken, random_uid};
use crate::store::StorageKey;

/// The default lifetime of a token, in seconds.
const LIFE: i64 = 3600;

impl ServerState {
    /// Issues a token for the ServiceAccount whose UID is `account`. Without `seconds`, the token never expires.
    fn issue_token(
        &mut self,
        namespace: &str,
        name: &str,
        account: &str,
        seconds: Option<i64>,
    ) -> (String, Option<Timestamp>) {
        let now = clock::now();
        let expires =
            seconds.and_then(|seconds| now.checked_add(SignedDuration::from_secs(seconds)).ok());
        let mut claims = json!({
            "iss": "https://kubernetes.default.svc", "iat": now.as_second(), "jti": random_uid(),
            "sub": format!("system:serviceaccount:{namespace}:{name}"),
        });
        if let Some(expires) = expires {
            claims["exp"] = json!(expires.as_second());
        }
        let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
        let token = format!(
            "{}.{}.{:x}",
            part(&json!({ "alg": "none" })),
            part(&claims),
            clock::random()
        );
        self.tokens.insert(
            token.clone(),
            ServiceAccountToken {
                user: format!("system:serviceaccount:{namespace}:{name}"),
                account: account.to_owned(),
                expires,
            },
        );
        (token, expires)
    }

    /// Answers a TokenRequest.
    pub(crate) fn handle_token_request(
        &mut self,
        at: &RequestTarget<'_>,
        request: &Value,
    ) -> Result<Value, StatusError> {
        let account = text(self.read(at)?, "/metadata/uid").to_owned();
        let seconds = request["spec"]["expirationSeconds"]
            .as_i64()
            .unwrap_or(LIFE);
        let (token, expires) = self.issue_token(at.namespace, at.name, &account, Some(seconds));
        let mut answer = request.clone();
        answer["apiVersion"] = json!("authentication.k8s.io/v1");
        answer["kind"] = json!("TokenRequest");
        answer["metadata"] = json!({ "name": at.name, "namespace": at.namespace });
        answer["spec"]["expirationSeconds"] = json!(seconds);
        answer["spec"]["boundObjectRef"] = request["spec"]["boundObjectRef"].clone();
        answer["spec"]["audiences"] = json!(["https://kubernetes.default.svc"]);
        answer["status"] =
            json!({ "token": token, "expirationTimestamp": expires.map(|time| time.to_string()) });
        Ok(answer)
    }

    /// Writes a non-expiring token into a Secret of type `kubernetes.io/service-account-token`, unless it has one.
    pub(crate) fn reconcile_token(&mut self, place: &StorageKey) {
        let Some(secret) = self.store.at(place).map(Arc::clone) else {
            return;
        };
        if secret.field("/data/token").is_some() {
            return;
        }
        let namespace = text(&secret, "/metadata/namespace");
        let name = secret["metadata"]["annotations"]["kubernetes.io/service-account.name"]
            .as_str()
            .unwrap_or_default();
        let account = self
            .store
            .get_by_resource("serviceaccounts", &format!("{namespace}/{name}"));
        let Some(account) = account.map(|account| text(account, "/metadata/uid").to_owned()) else {
            return;
        };
        let (token, _) = self.issue_token(namespace, name, &account, None);
        let data = [
            ("token", token.as_str()),
            ("namespace", namespace),
            ("ca.crt", ""),
        ];

        self.update_as_controller(place, "", |secret| {
            for (key, value) in data {
                secret["data"][key] = json!(STANDARD.encode(value));
            }
        });
    }

    /// Returns the token's user. Returns `None` if the token is unknown or expired, or its ServiceAccount was deleted.
    pub(crate) fn authenticate_token(&self, token: &str) -> Option<String> {
        let found = self.tokens.get(token);
        let found = found.filter(|token| {
            token.expires.is_none_or(|expires| expires > clock::now())
                && self.store.exists(&token.account)
        });
        found.map(|token| token.user.clone())
    }
}
