//! Gives the hub credentials for a member in push mode. The earlier credentials work until the new ones are stored:
//!
//! 1. The hub's rights are bound to the earlier subjects and to the new ones.
//! 2. The caller stores the new credentials.
//! 3. The earlier subjects lose their rights.
//! 4. With a provider, the hub tests the credentials. If they fail, the earlier ones and their rights come back.
//! 5. Earlier tokens that never expire are revoked, and the ServiceAccount is deleted if it has no rights.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use k8s_openapi::api::rbac::v1::Subject;
use kube::ResourceExt;
use serde_json::Value;
use windlass_api::names::{self, HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_api::registry::{condition_types, keys};
use windlass_cluster::{Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, update, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, suggest};
use windlass_member::{credentials, install, lifetime};

use super::account::Account;
use super::address::MemberAddress;
use super::identity::{JoinCandidate, stored_secret};
use super::method::{HubAuthMethod, bound_subjects, is_service_account};
use super::ownership_lock::{JoinContext, Verbosity};
use super::permanent_token::{self, PermanentToken};
use super::{POLL_INTERVAL, apply, install_on_member, register, wait_until_joinable};
use crate::fleet;

/// What the hub gets on a member.
pub(crate) struct AccessGrant<'a> {
    pub hub: &'a Writer,
    pub name: &'a str,
    pub candidate: &'a JoinCandidate,
    pub address: MemberAddress,
    pub method: HubAuthMethod,
    pub rules: Value,
}

/// New credentials for a member, not yet stored on the hub.
pub(crate) struct IssuedCredentials<'a> {
    pub secret: Secret,
    grant: AccessGrant<'a>,
    account: Account,
    /// The UID of the hub's ClusterRole.
    role: String,
    earlier: PreviousAccess,
}

/// What the hub had before this command.
struct PreviousAccess {
    /// The credentials, if they have worked.
    secret: Option<Secret>,
    subjects: Vec<Subject>,
}

impl<'a> AccessGrant<'a> {
    /// Gives the hub rights on a member. If that fails, a new account is removed.
    pub(crate) async fn issue_credentials(
        self,
        joining: &mut JoinContext,
    ) -> Result<IssuedCredentials<'a>, Failure> {
        let member = &self.candidate.member;
        wait_until_joinable(member, joining).await?;
        self.address.warn_if_loopback(self.hub).await;
        let account = Account::find(member).await?;
        let earlier = PreviousAccess {
            secret: self.read_valid_secret().await?,
            subjects: bound_subjects(member).await?,
        };
        let made = async {
            let role = self.install_rbac(&earlier.subjects, joining).await?;
            let secret = self.build_secret(&role).await?;
            Ok((role, secret))
        };
        match made.await {
            Ok((role, secret)) => Ok(IssuedCredentials {
                secret,
                grant: self,
                account,
                role,
                earlier,
            }),
            Err(failure) => Err(account.remove_if_new(joining, failure).await),
        }
    }

    /// Returns the UID of the ClusterRole.
    async fn install_rbac(
        &self,
        earlier: &[Subject],
        joining: &mut JoinContext,
    ) -> Result<String, Failure> {
        let (name, member) = (self.name, &self.candidate.member);
        if joining.verbosity == Verbosity::Rights {
            let rules = windlass_files::yaml::write_typed(&self.rules)?;
            print_line(&format!(
                "{name}: rights of the hub on this cluster:\n{}",
                rules.trim_end()
            ));
        }
        let role = install_on_member(self.hub, member, &self.rules, joining).await?;
        let mut subjects = self.method.subjects();
        let account = match &self.method {
            HubAuthMethod::Provider { subjects, .. } => {
                let all = subjects.iter().map(|it| format!("{} {}", it.kind, it.name));
                format!("the rights of {}", all.collect::<String>())
            }
            _ => format!("ServiceAccount {HUB_NAMESPACE}/{SERVICE_ACCOUNT}"),
        };
        subjects.retain(|subject| !earlier.contains(subject));
        self.bind_role(&role, &[earlier, &subjects].concat())
            .await?;
        super::apply_guard_policy(member, install::guard(&role)).await;
        joining.print_line(&format!(
            "{name}: the CRD AppliedWork and {account} are in place"
        ));
        Ok(role)
    }

    /// Gives the hub's rights to exactly these subjects.
    async fn bind_role(&self, role: &str, subjects: &[Subject]) -> Result<(), Failure> {
        let member = &self.candidate.member;
        let has_account = subjects.iter().any(is_service_account);
        for mut object in install::dependents(role) {
            if object["kind"] == "ClusterRoleBinding" {
                object["subjects"] = serde_json::to_value(subjects)?;
            } else if !has_account {
                continue;
            }
            apply(member, object).await?;
        }
        Ok(())
    }

    async fn build_secret(&self, role: &str) -> Result<Secret, Failure> {
        let mut secret = match &self.method {
            HubAuthMethod::Provider {
                name, extensions, ..
            } => credentials::provider_secret(self.name, &self.address.endpoint, name, extensions),
            _ => self.build_token_secret(role).await?,
        };
        let is_short_lived = matches!(self.method, HubAuthMethod::ShortLivedToken);
        update::annotate(
            &mut secret,
            keys::SHORT_LIVED_TOKEN,
            &is_short_lived.to_string(),
        );
        credentials::note_cluster(&mut secret, &self.candidate.uid);
        self.address.record_override(&mut secret);
        Ok(secret)
    }

    async fn build_token_secret(&self, role: &str) -> Result<Secret, Failure> {
        let (name, member, now) = (self.name, &self.candidate.member, clock::now());
        let is_short_lived = matches!(self.method, HubAuthMethod::ShortLivedToken);
        let life = if is_short_lived {
            lifetime::SHORT
        } else {
            lifetime::LONG
        };
        let token =
            credentials::request_token(member.client(), HUB_NAMESPACE, SERVICE_ACCOUNT, life, now);
        let mut token = token.await.context("requesting a token from the member")?;
        let lasting = match is_short_lived || credentials::is_lasting(&token, now) {
            true => None,
            false => PermanentToken::create_or_warn(member, role).await,
        };
        if let Some(lasting) = &lasting {
            token.secret.clone_from(&lasting.token);
        }
        let kubeconfig = credentials::kubeconfig(name, &self.address.endpoint, &token.secret);
        let tested = self.address.test_credentials(&kubeconfig, self.candidate);
        if let Err(failure) = tested.await {
            if let Some(lasting) = &lasting {
                lasting.discard(member).await;
            }
            return Err(failure);
        }
        let mut secret = credentials::secret(name, &kubeconfig, &token, now);
        if lasting.is_some() {
            credentials::note_lasting(&mut secret);
        }
        Ok(secret)
    }

    async fn read_valid_secret(&self) -> Result<Option<Secret>, Failure> {
        let cluster = fleet::get_cluster(self.hub, self.name).await?;
        let validity = cluster
            .as_ref()
            .and_then(|it| fleet::condition(it, condition_types::CREDENTIALS_VALID));
        match validity.is_some_and(|it| it.status == "True") && self.candidate.replaces.is_none() {
            true => stored_secret(self.hub, self.name).await,
            false => Ok(None),
        }
    }
}

impl IssuedCredentials<'_> {
    /// Reports that the credentials are stored, and revokes the earlier ones. If storing failed, removes a newly
    /// created account. `patience` is how long the hub may take to test a provider; with zero, nothing is tested.
    pub(crate) async fn commit_or_roll_back(
        &self,
        joining: &JoinContext,
        stored: Result<(), Failure>,
        patience: Duration,
    ) -> Result<(), Failure> {
        let AccessGrant { hub, name, .. } = self.grant;
        if let Err(failure) = stored {
            let is_new_subject = |it: &Subject| !self.earlier.subjects.contains(it);
            if !self.earlier.subjects.is_empty()
                && self.grant.method.subjects().iter().any(is_new_subject)
                && let Err(why) = self.unbind_unless_stored().await
            {
                print_line(&format!(
                    "warning: the new subject may keep the hub's rights on {name}: {why}"
                ));
            }
            let undone =
                self.account
                    .remove_if_new_and_unused(hub, name, &self.secret, joining, failure);
            return Err(undone.await);
        }
        self.report(joining);
        let subjects = self.grant.method.subjects();
        let has_others = self
            .earlier
            .subjects
            .iter()
            .any(|it| !subjects.contains(it));
        let has_provider = matches!(self.grant.method, HubAuthMethod::Provider { .. });
        if has_provider && patience.is_zero() {
            if has_others {
                print_line(&format!(
                    "warning: the hub's earlier credentials for {name} stay valid; to test the provider and revoke \
                     them: windlass join {name} --credential-provider NAME --subject USER --member-context CONTEXT"
                ));
            }
            return Ok(());
        }
        // The test must not pass because of an earlier subject.
        if has_others {
            self.grant.bind_role(&self.role, &subjects).await?;
        }
        if has_provider {
            self.test_or_restore_previous(patience).await?;
        }
        self.revoke_earlier_tokens(joining).await?;
        if !subjects.iter().any(is_service_account) {
            self.revoke_account(joining).await?;
        }
        Ok(())
    }

    fn report(&self, joining: &JoinContext) {
        let name = self.grant.name;
        let place = format!("Secret {HUB_NAMESPACE}/{}", names::credentials_secret(name));
        match (&self.grant.method, credentials::expiry(&self.secret)) {
            (HubAuthMethod::Provider { name, .. }, _) => joining.print_line(&format!(
                "hub: its tokens come from credential provider {name}; the address is in {place}"
            )),
            (_, Some(expiry)) => {
                joining.print_line(&format!(
                    "hub: its credentials, valid until {expiry}, are in {place}"
                ));
            }
            (_, None) => {
                joining.print_line(&format!(
                    "hub: its credentials, which it replaces every 45 days, are in {place}"
                ));
                print_line(&format!(
                    "warning: {name} issues only short-lived tokens, so the hub has a token that never expires. To \
                     replace and revoke it, the hub may read, create and delete Secrets in {HUB_NAMESPACE} there; to \
                     avoid both, run this command again with --credential-provider or --short-lived-token"
                ));
            }
        }
    }

    /// Only the hub can run a provider, so this asks it for a test. Working credentials come back unless that passes.
    async fn test_or_restore_previous(&self, patience: Duration) -> Result<(), Failure> {
        let AccessGrant { hub, name, .. } = self.grant;
        let why = match self.request_test_from_hub(patience).await {
            Ok(()) => return Ok(()),
            Err(why) => why,
        };
        let mut outcome = format!(
            "The cluster stays in the fleet, and the hub keeps trying; to check: kubectl describe membercluster {name}{}",
            suggest::flags()
        );
        if let Some(secret) = &self.earlier.secret {
            self.grant
                .bind_role(&self.role, &self.earlier.subjects)
                .await?;
            register::update_credentials(hub, secret)
                .await
                .context("restoring the earlier credentials")?;
            "The hub has its earlier credentials again".clone_into(&mut outcome);
        }
        Err(format!("the credential provider does not work for {name}: {why}\n{outcome}").into())
    }

    async fn request_test_from_hub(&self, patience: Duration) -> Result<(), Failure> {
        let AccessGrant { hub, name, .. } = self.grant;
        let request = |secret: &mut Secret| update::annotate(secret, keys::TEST_REQUESTED, "true");
        let requested =
            update::edit_with_retry(hub, Some(HUB_NAMESPACE), &self.secret.name_any(), request)
                .await;
        requested.context("asking the hub for a test")?;
        let answer = wait::poll(
            clock::monotonic() + patience,
            POLL_INTERVAL / 5,
            async || {
                // The next read may succeed.
                let secret = stored_secret(hub, name)
                    .await
                    .ok()
                    .flatten()
                    .unwrap_or_default();
                let is_answered = !secret.annotations().contains_key(keys::TEST_REQUESTED);
                Ok(secret
                    .annotations()
                    .get(keys::TEST_FAILURE)
                    .filter(|_| is_answered)
                    .cloned())
            },
        );
        match answer.await? {
            Some(why) if why.is_empty() => Ok(()),
            Some(why) => Err(why.into()),
            None => Err(format!(
                "the hub has not tested it within {} s; is the hub running?",
                patience.as_secs()
            )
            .into()),
        }
    }

    /// Takes the rights from new subjects if their credentials have not reached the hub.
    async fn unbind_unless_stored(&self) -> Result<(), Failure> {
        let stored = stored_secret(self.grant.hub, self.grant.name).await?;
        if stored.is_some_and(|it| it.data == self.secret.data) {
            return Ok(());
        }
        self.grant
            .bind_role(&self.role, &self.earlier.subjects)
            .await
    }

    /// Revokes the tokens that never expire, except the stored one.
    async fn revoke_earlier_tokens(&self, joining: &JoinContext) -> Result<(), Failure> {
        let (name, member) = (self.grant.name, &self.grant.candidate.member);
        let stored = credentials::stored_token(&self.secret);
        let revoked = permanent_token::revoke_others(member, stored.as_deref()).await;
        if revoked.context("revoking the hub's earlier tokens on the member")? {
            joining.print_line(&format!(
                "{name}: each earlier token of the hub that never expires is revoked"
            ));
        }
        Ok(())
    }

    /// Deletes the ServiceAccount, which revokes all its tokens.
    async fn revoke_account(&self, joining: &JoinContext) -> Result<(), Failure> {
        let (name, member) = (self.grant.name, &self.grant.candidate.member);
        let doing = "deleting the hub's ServiceAccount on the member";
        let found = member.get::<ServiceAccount>(Some(HUB_NAMESPACE), SERVICE_ACCOUNT);
        if let Some(found) = found.await.context(doing)? {
            member.delete(&found).await.context(doing)?;
            joining.print_line(&format!("{name}: the hub's ServiceAccount is revoked"));
        }
        Ok(())
    }
}
