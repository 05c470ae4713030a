//! Chooses, stores and renews the agent's credentials for the hub.
//!
//! | state | credentials |
//! |---|---|
//! | the kubeconfig has never been usable | none: requests fail as in an outage |
//! | it has become unusable | the last ones |
//! | the stored token derives from the kubeconfig's token | the stored token |
//! | it does, but the hub rejects one of the two | the other one |
//! | anything else | those of the kubeconfig |
//!
//! Every process follows the files. Only the leader renews, and it stores a token before it uses it.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject};
use parking_lot::Mutex;
use prometheus::{IntGaugeVec, Opts};
use serde_json::json;
use windlass_api::backoff;
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::process::Setup;
use windlass_cluster::signal::Signal;
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter, Writer, connect};
use windlass_member::credentials::request_token;
use windlass_member::lifetime::next_token_lifetime;

use super::link::HubLink;
use super::mounted::MountedKubeconfig;
use super::token::{CredentialValidity, RenewableToken, lifetime};

/// The Secret with the renewed token, and its keys: the token, and the digest of the one that it derives from.
const SECRET: &str = "windlass-agent-token";
const TOKEN: &str = "token";
const ORIGIN: &str = "origin";
/// How often the files and the token's age are checked. This sends no request.
const CHECK: Duration = Duration::from_secs(3);
/// Timeout for reading the Secret, which delays the start of the process.
const READ_LIMIT: Duration = Duration::from_secs(5);
/// The longest delay after a failed renewal, unless the token's life is short.
const LONGEST_RETRY: Duration = Duration::from_secs(600);

/// A token that the link uses.
struct ActiveToken {
    /// The token, if it is not the kubeconfig's.
    renewed: Option<String>,
    token: Option<RenewableToken>,
    since: Instant,
    /// Whether this process has requested it.
    is_own: bool,
}

/// Keeps the link supplied with credentials.
pub(crate) struct HubCredentialManager {
    path: PathBuf,
    link: HubLink,
    secrets: Api<Secret>,
    requests: RequestCounter,
    mounted: Option<MountedKubeconfig>,
    /// Why the kubeconfig is unusable, as last logged.
    problem: Option<String>,
    held: Option<ActiveToken>,
    /// Whether the Secret must be read, because another process may have written it.
    is_outdated: bool,
    /// The number of attempts to replace a token that is due, and the time of the next one.
    retry: Option<(u32, Instant)>,
    validity: Arc<Mutex<CredentialValidity>>,
    changed: Signal,
    expiry: IntGaugeVec,
}

impl HubCredentialManager {
    /// Reads the credentials for the first time. `changed` is notified when [`Self::validity`] changes.
    pub(crate) async fn load(
        path: PathBuf,
        link: HubLink,
        setup: &Setup,
        changed: Signal,
    ) -> prometheus::Result<Self> {
        let opts = Opts::new(
            "windlass_agent_token_expiry_timestamp_seconds",
            "When the token that the agent renews expires.",
        );
        let expiry = IntGaugeVec::new(opts, &[])?;
        setup.registry.register(Box::new(expiry.clone()))?;
        let mut this = Self {
            path,
            link,
            secrets: Api::namespaced(setup.client.clone(), HUB_NAMESPACE),
            requests: setup.requests.clone(),
            mounted: None,
            problem: None,
            held: None,
            is_outdated: false,
            retry: None,
            validity: Arc::default(),
            changed,
            expiry,
        };
        this.reload_if_files_changed().await;
        Ok(this)
    }

    pub(crate) fn validity(&self) -> Arc<Mutex<CredentialValidity>> {
        Arc::clone(&self.validity)
    }

    /// Runs for the life of the process. `member` writes only while the process leads.
    pub(crate) async fn run(mut self, member: Writer) {
        let mut has_led = false;
        loop {
            self.reload_if_files_changed().await;
            let leads = member.gate().is_open();
            self.is_outdated |= leads && !has_led;
            has_led |= leads;
            let is_rejected = self.link.take_rejection();
            if is_rejected || self.is_outdated {
                self.sync_with_stored_token(is_rejected).await;
            }
            match self.token_due_for_renewal().filter(|_| !self.is_outdated) {
                Some(token) if leads => self.try_to_renew(token, &member).await,
                Some(token) => {
                    // The leader has probably renewed it.
                    self.postpone_renewal(&token, None);
                    self.sync_with_stored_token(false).await;
                }
                None => {}
            }
            clock::sleep(clock::jitter(CHECK, 0.3)).await;
        }
    }

    async fn reload_if_files_changed(&mut self) {
        if self
            .mounted
            .as_ref()
            .is_some_and(|it| it.is_current(&self.path))
        {
            self.problem = None;
            return;
        }
        let Err(why) = self.reload().await else {
            return;
        };
        let problem = format!(
            "the agent waits for the hub's kubeconfig {}: {why}",
            self.path.display()
        );
        if self.problem.as_ref() != Some(&problem) {
            tracing::warn!("{problem}");
        }
        if self.mounted.is_none() {
            self.link.set_client(Err(problem.clone()));
        }
        self.problem = Some(problem);
    }

    async fn reload(&mut self) -> Result<(), String> {
        let mounted = MountedKubeconfig::read(&self.path)?;
        let old = self.mounted.as_ref();
        let renewed = match old.is_some_and(|old| old.token == mounted.token) {
            true => self.held.as_ref().and_then(|held| held.renewed.clone()),
            false => {
                let stored = self.read_stored_token(&mounted).await;
                self.is_outdated = stored.is_err();
                stored.unwrap_or_default()
            }
        };
        let client = self.connect(&mounted, renewed.as_deref()).await?;
        if let Some(old) = &self.mounted {
            tracing::info!("the hub's kubeconfig or one of its files has changed");
            if old.digest != mounted.digest {
                self.link.interrupt().await;
            }
        }
        self.mounted = Some(mounted);
        self.activate_client(client, renewed, false);
        Ok(())
    }

    /// Changes to the stored token, or back to the kubeconfig's if the hub rejects the stored one.
    async fn sync_with_stored_token(&mut self, is_rejected: bool) {
        let Some(mounted) = &self.mounted else { return };
        let stored = self.read_stored_token(mounted).await;
        self.is_outdated = stored.is_err();
        let Ok(stored) = stored else { return };
        let current = self.held.as_ref().and_then(|held| held.renewed.as_ref());
        let next = match stored {
            Some(stored) if Some(&stored) != current => Some(stored),
            _ if is_rejected && current.is_some() => None,
            _ => return,
        };
        if let Ok(client) = self.connect(mounted, next.as_deref()).await {
            self.activate_client(client, next, false);
        }
    }

    /// The stored token, if it derives from the token of this kubeconfig.
    async fn read_stored_token(
        &self,
        mounted: &MountedKubeconfig,
    ) -> Result<Option<String>, ApiError> {
        if mounted
            .token
            .as_deref()
            .and_then(RenewableToken::of)
            .is_none()
        {
            return Ok(None);
        }
        let only = ListParams::default().fields(&format!("metadata.name={SECRET}"));
        let answer = tokio::time::timeout(READ_LIMIT, self.secrets.list(&only)).await;
        let answer = answer.map_err(|_| ApiError::transient("the member does not answer"))?;
        let secret = match answer.map_err(ApiError::from_kube) {
            Ok(list) => list.items.into_iter().next(),
            Err(ApiError::Rejected(why)) => {
                tracing::warn!(why, "can't read Secret {HUB_NAMESPACE}/{SECRET}");
                None
            }
            Err(error) => return Err(error),
        };
        let mut data = secret.and_then(|secret| secret.data).unwrap_or_default();
        let mut text = |key| String::from_utf8(data.remove(key)?.0).ok();
        let is_derived = text(ORIGIN) == mounted.token_fingerprint();
        Ok(text(TOKEN).filter(|token| is_derived && RenewableToken::of(token).is_some()))
    }

    /// The token, if it is time to replace it.
    fn token_due_for_renewal(&self) -> Option<RenewableToken> {
        let (now, held) = (clock::monotonic(), self.held.as_ref()?);
        let (token, time) = (held.token.as_ref()?, self.link.hub_time()?);
        let is_due = token.is_due(time, now.saturating_duration_since(held.since), held.is_own);
        (is_due && self.retry.is_none_or(|(_, at)| now >= at)).then(|| token.clone())
    }

    fn postpone_renewal(&mut self, token: &RenewableToken, hint: Option<Duration>) {
        let attempts = self.retry.map_or(0, |(attempts, _)| attempts);
        let delay = backoff::delay(
            CHECK,
            attempts,
            LONGEST_RETRY.min(token.granted_lifetime() / 20),
        );
        let delay = clock::jitter(delay, 0.3) + hint.unwrap_or_default().min(LONGEST_RETRY);
        self.retry = Some((attempts.saturating_add(1), clock::monotonic() + delay));
    }

    async fn try_to_renew(&mut self, token: RenewableToken, member: &Writer) {
        let Err(error) = self.renew(&token, member).await else {
            return;
        };
        tracing::warn!(%error, expires = %token.expires, "can't renew the token for the hub; will retry");
        self.postpone_renewal(&token, error.retry_after());
        if !error.is_outage() {
            let lifetime = self.validity.lock().lifetime;
            self.publish_validity(CredentialValidity {
                lifetime,
                token: Some(token),
                refusal: Some(error.message().to_owned()),
            });
        }
    }

    async fn renew(&mut self, old: &RenewableToken, member: &Writer) -> Result<(), ApiError> {
        let Some(mounted) = &self.mounted else {
            return Ok(());
        };
        let new = request_token(
            &self.link.client(),
            &old.namespace,
            &old.account,
            next_token_lifetime(Some(old.granted_lifetime())),
            clock::now(),
        )
        .await?;
        let client = self
            .connect(mounted, Some(&new.secret))
            .await
            .map_err(ApiError::Rejected)?;
        let bytes = |text: &str| ByteString(text.as_bytes().to_vec());
        let data = json!({
            TOKEN: bytes(&new.secret), ORIGIN: bytes(&mounted.token_fingerprint().unwrap_or_default())
        });
        let kind = ApiResource::erase::<Secret>(&());
        let secret = DynamicObject::new(SECRET, &kind)
            .within(HUB_NAMESPACE)
            .data(json!({ "data": data }));
        member.apply_dyn(&kind, &secret, true).await?;
        tracing::info!("the agent has renewed its token for the hub");
        self.activate_client(client, Some(new.secret), true);
        Ok(())
    }

    async fn connect(
        &self,
        mounted: &MountedKubeconfig,
        token: Option<&str>,
    ) -> Result<kube::Client, String> {
        let client = connect(
            mounted.with_token(token),
            &ConnectOptions::new("hub"),
            &self.requests,
        )
        .await;
        client.map_err(|error| error.to_string())
    }

    /// Sends all further requests with this client.
    fn activate_client(&mut self, client: kube::Client, renewed: Option<String>, is_own: bool) {
        let mounted = self.mounted.as_ref().and_then(|it| it.token.as_deref());
        let text = renewed.as_deref().or(mounted);
        let (token, lifetime) = (text.and_then(RenewableToken::of), text.and_then(lifetime));
        self.link.set_client(Ok(client));
        match &token {
            Some(token) => self
                .expiry
                .with_label_values::<&str>(&[])
                .set(token.expires.as_second()),
            None => self.expiry.reset(),
        }
        self.publish_validity(CredentialValidity {
            token: token.clone(),
            refusal: None,
            lifetime,
        });
        self.retry = None;
        self.held = Some(ActiveToken {
            renewed,
            token,
            since: clock::monotonic(),
            is_own,
        });
    }

    fn publish_validity(&self, validity: CredentialValidity) {
        *self.validity.lock() = validity;
        self.changed.notify();
    }
}
