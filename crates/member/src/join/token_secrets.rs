//! The hub's tokens for a member that grants only short-lived ones. They don't expire: each is valid while its Secret
//! on the member exists. So the hub ends them itself, on the schedule of a token that does expire.
//!
//! When the stored token is due, the hub revokes the tokens before it, creates a successor, and stores that once it
//! works. So a replaced token lasts until the next renewal, for backups. No step touches the stored token, and the
//! renewal stays due until the last step, so a crash needs no record.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt};
use windlass_api::names::{HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, clock};

use super::lifetime::unlimited_renewal_time;

/// How the names of the Secrets begin.
const PREFIX: &str = "windlass-hub-token";
const TYPE: &str = "kubernetes.io/service-account-token";
const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

/// A Secret for which the member creates a token. The ServiceAccount owns it, so both are deleted together.
///
/// The name is random, because such a token depends only on the names and the account: a Secret with an earlier name
/// would bring a revoked token back.
#[must_use]
pub fn new(account_uid: &str, now: Timestamp) -> Secret {
    let mut secret = Secret {
        type_: Some(TYPE.to_owned()),
        ..Default::default()
    };
    secret.metadata.name = Some(format!("{PREFIX}-{:016x}", clock::random()));
    secret.metadata.namespace = Some(HUB_NAMESPACE.to_owned());
    secret.annotations_mut().extend([
        (ACCOUNT_NAME.to_owned(), SERVICE_ACCOUNT.to_owned()),
        (keys::TOKEN_ISSUED.to_owned(), now.to_string()),
    ]);
    secret.owner_references_mut().push(OwnerReference {
        api_version: "v1".to_owned(),
        kind: "ServiceAccount".to_owned(),
        name: SERVICE_ACCOUNT.to_owned(),
        uid: account_uid.to_owned(),
        ..Default::default()
    });
    secret
}

/// The token in a Secret; none until the cluster has filled it in.
#[must_use]
pub fn token(secret: &Secret) -> Option<String> {
    let token = secret.data.as_ref()?.get("token")?;
    String::from_utf8(token.0.clone()).ok()
}

/// When the token in a Secret was issued, by the hub's clock.
#[must_use]
pub fn issued(secret: &Secret) -> Option<Timestamp> {
    secret.annotations().get(keys::TOKEN_ISSUED)?.parse().ok()
}

/// The Secrets with the hub's tokens on a member.
///
/// # Errors
/// See [`ApiError`].
pub async fn list(member: &Client) -> Result<Vec<Secret>, ApiError> {
    let api: Api<Secret> = Api::namespaced(member.clone(), HUB_NAMESPACE);
    let only = ListParams::default().fields(&format!("type={TYPE}"));
    let all = api.list(&only).await.map_err(ApiError::from_kube)?;
    Ok(all.into_iter().filter(is_of_hub).collect())
}

fn is_of_hub(secret: &Secret) -> bool {
    let account = secret.annotations().get(ACCOUNT_NAME);
    secret.name_any().starts_with(PREFIX) && account.is_some_and(|it| it == SERVICE_ACCOUNT)
}

/// What the hub does about a token that is due.
pub struct Rotation<'a> {
    pub revoke: Vec<&'a Secret>,
    pub successor: Successor<'a>,
}

/// The token that replaces the stored one.
pub enum Successor<'a> {
    /// It must be created, for the ServiceAccount with this UID.
    Missing { account_uid: &'a str },
    /// An earlier attempt has created it, or the hub that this one is a backup of.
    Created {
        secret: &'a Secret,
        issued: Timestamp,
    },
}

/// Decides the next step for the token `stored`, which was issued at `since`. Returns none if no Secret has it.
#[must_use]
pub fn rotation<'a>(
    secrets: &'a [Secret],
    stored: &str,
    since: Timestamp,
    now: Timestamp,
) -> Option<Rotation<'a>> {
    let is_stored = |secret: &&Secret| token(secret).as_deref() == Some(stored);
    let current = secrets.iter().find(is_stored)?;
    let account_uid = current.annotations().get(ACCOUNT_UID)?;
    let others = || secrets.iter().filter(|it| !is_stored(it));
    // A later token stays, because a `join` may be about to store it.
    let revoke = others().filter(|it| issued(it) < Some(since)).collect();
    // An older leftover would be due too soon, and that renewal would revoke the token of recent backups.
    let is_fit =
        |at: Timestamp| unlimited_renewal_time(since) <= at && now < unlimited_renewal_time(at);
    let fit = others().filter_map(|it| Some((it, issued(it).filter(|at| is_fit(*at))?)));
    let successor = match fit.max_by_key(|(_, issued)| *issued) {
        Some((secret, issued)) => Successor::Created { secret, issued },
        None => Successor::Missing { account_uid },
    };
    Some(Rotation { revoke, successor })
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;

    use super::*;

    fn day(day: i64) -> Timestamp {
        Timestamp::from_second(day * 86_400).unwrap()
    }

    /// A filled Secret whose token is the day of its issue. If that is no number, the Secret has no such time.
    fn secret(word: &str) -> Secret {
        let mut secret = new("uid", day(word.parse().unwrap_or_default()));
        let annotations = secret.annotations_mut();
        annotations.insert(ACCOUNT_UID.to_owned(), "uid".to_owned());
        if word.parse::<i64>().is_err() {
            annotations.remove(keys::TOKEN_ISSUED);
        }
        secret.data = Some([("token".to_owned(), ByteString(word.into()))].into());
        secret
    }

    #[test]
    fn a_renewal_revokes_earlier_tokens_and_keeps_the_stored_one() {
        #[rustfmt::skip]
        let rows = [
            // case, on the member, stored, issued, today, revoked, successor
            ("the first renewal", "0", "0", 0, 45, "", "new"),
            ("the successor was created", "0 45", "0", 0, 45, "", "45"),
            ("the second renewal", "0 45", "45", 45, 90, "0", "new"),
            ("a crash after the revocation", "45", "45", 45, 90, "", "new"),
            ("a restored backup", "0 45", "0", 0, 80, "", "45"),
            ("a long outage", "0 45", "45", 45, 400, "0", "new"),
            ("a long outage before the store", "0 45", "0", 0, 90, "", "new"),
            ("a failed join has left one", "0 1", "0", 0, 45, "", "new"),
            ("and that ends, too", "0 1 45", "45", 45, 90, "0 1", "new"),
            ("a join is under way", "0 45 46", "0", 0, 46, "", "46"),
            ("an old token without a time", "old", "old", 0, 400, "", "new"),
            ("which backups had for 45 days more", "old 400", "400", 400, 445, "old", "new"),
            ("the two times of the stored token differ", "0", "0", 5, 50, "", "new"),
        ];
        for (about, there, stored, since, today, revoked, successor) in rows {
            let secrets = Vec::from_iter(there.split(' ').map(secret));
            let step = rotation(&secrets, stored, day(since), day(today)).unwrap();
            let tokens = Vec::from_iter(step.revoke.into_iter().filter_map(token));
            assert_eq!(tokens.join(" "), revoked, "{about}");
            let next = match step.successor {
                Successor::Missing { .. } => "new".to_owned(),
                Successor::Created { secret, .. } => token(secret).unwrap(),
            };
            assert_eq!(next, successor, "{about}");
        }
    }

    #[test]
    fn nothing_is_revoked_for_a_token_that_no_secret_has() {
        assert!(rotation(&[secret("0")], "another", day(45), day(90)).is_none());
    }

    #[test]
    fn only_the_hubs_own_secrets_count() {
        for (name, account, expected) in [
            ("windlass-hub-token", "windlass-hub", true),
            ("windlass-hub-token-1f", "windlass-hub", true),
            ("windlass-hub-token-1f", "another", false),
            ("made-by-hand", "windlass-hub", false),
        ] {
            let mut secret = secret("0");
            secret.metadata.name = Some(name.to_owned());
            let annotations = secret.annotations_mut();
            annotations.insert(ACCOUNT_NAME.to_owned(), account.to_owned());
            assert_eq!(is_of_hub(&secret), expected, "{name} {account}");
        }
    }
}
