//! Chooses the credentials for a source, and connects with them. The first row that applies counts:
//!
//! | the source | credentials |
//! |---|---|
//! | is a ClusterProfile | the first credential provider that it names |
//! | names a program, and a provider allows its server | that provider |
//! | names Argo CD's program, with `--once` | the user's context for the same server, or else the cloud's program |
//! | names a program or a file | with `--once`, those; otherwise none |
//! | has credentials | those |

use std::collections::BTreeMap;
use std::time::Duration;

use kube::Client;
use kube::config::{AuthInfo, Kubeconfig};
use serde_json::{Value, json};
use tokio::time::timeout;
use windlass_api::registry::reasons;
use windlass_api::{ObjectKey, text};
use windlass_cluster::kubeconfig::{self, current_cluster};
use windlass_cluster::providers::{self, Providers, TokenSource, with_provider_auth};
use windlass_cluster::{ConnectError, clock, parse_stored_kubeconfig};
use windlass_frontend::Failure;

use super::cloud::CloudLogin;
use super::origin::with_current_context;
use super::outcome::{SourceOutcome, SourceState};
use super::settings::{DiscoverMode, Settings};
use super::source::{ClusterSource, OfferedAccess, SourceKind};
use crate::join::identity::ConnectedCluster;
use crate::join::unattended::ReachedCluster;

/// How long a cluster may take to tell its identity.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a credential plugin may take. It may ask the user to log in.
const PLUGIN_TIMEOUT: Duration = Duration::from_secs(120);
/// The extensions of a source that a provider's program may need.
const EXTENSIONS: [&str; 3] = [
    providers::CONFIG_EXTENSION,
    providers::ARGS_EXTENSION,
    providers::ENV_EXTENSION,
];

/// The credentials that this process has, besides those in the sources.
pub struct ProcessCredentials {
    pub providers: Providers,
    /// The provider in `--credential-provider`.
    pub chosen: Option<String>,
    /// With `--once`, the user's kubeconfig.
    pub own: Option<Kubeconfig>,
}

/// A way to a source's cluster that this process may use.
#[derive(Clone)]
pub(crate) struct SourceAccess {
    pub config: Kubeconfig,
    tokens: Option<TokenSource>,
}

impl ProcessCredentials {
    pub(crate) fn choose_access(
        &self,
        settings: &Settings,
        source: &ClusterSource,
        offer: OfferedAccess,
    ) -> Result<SourceAccess, SourceOutcome> {
        let (mut config, provider) = match offer {
            OfferedAccess::Providers(all) => self.resolve_profile_access(all)?,
            // The user has written these, so they may name anything.
            OfferedAccess::Kubeconfig(config) if settings.kind == SourceKind::Kubeconfig => {
                return Ok(SourceAccess::new(*config));
            }
            OfferedAccess::Kubeconfig(config) => {
                self.resolve_kubeconfig_access(*config, settings.mode)
            }
        };
        let member = source.name.as_deref().unwrap_or_default();
        let tokens = provider.map(|name| {
            self.providers
                .replace_credentials(&name, member, &mut config)
        });
        let tokens = tokens
            .transpose()
            .map_err(|why| SourceState::Refused.to_outcome(reasons::PROVIDER_REFUSED, why))?;
        if settings.kind == SourceKind::ClusterProfile {
            let text = serde_json::to_vec(&config).unwrap_or_default();
            let checked = parse_stored_kubeconfig(&text);
            checked.map_err(|why| {
                SourceState::Refused.to_outcome(reasons::INVALID_SOURCE, why.to_string())
            })?;
        } else if settings.mode != DiscoverMode::Once {
            check_kubeconfig_safe(settings, &source.key, &config)?;
        }
        Ok(SourceAccess { config, tokens })
    }

    fn resolve_profile_access(
        &self,
        mut all: BTreeMap<String, Kubeconfig>,
    ) -> Result<(Kubeconfig, Option<String>), SourceOutcome> {
        let mut known = self
            .chosen
            .as_deref()
            .into_iter()
            .chain(self.providers.names());
        let found = known.find_map(|name| Some((all.remove(name)?, Some(name.to_owned()))));
        found.ok_or_else(|| {
            let message = format!(
                "the profile names the access providers {}; add one of them to the chart's credentialProviders, or to \
                 the file in --credential-providers-file",
                text::some_of(all.keys(), 5)
            );
            SourceState::Refused.to_outcome(reasons::PROVIDER_REFUSED, message)
        })
    }

    fn resolve_kubeconfig_access(
        &self,
        mut config: Kubeconfig,
        mode: DiscoverMode,
    ) -> (Kubeconfig, Option<String>) {
        let Some(exec) = current_user(&mut config).and_then(|user| user.exec.clone()) else {
            return (config, None);
        };
        let server = kubeconfig::server(&config).unwrap_or_default();
        let login = CloudLogin::of(&exec, &server);
        if let Some(login) = &login {
            add_extensions(&mut config, login.extensions());
        }
        let provider = self.provider_for(&config, login.as_ref().map(|it| it.cloud));
        if let Some(login) = login.filter(|_| provider.is_none()) {
            let own = self
                .local_auth_info(&config)
                .filter(|_| mode == DiscoverMode::Once);
            if let Some(user) = current_user(&mut config) {
                match own {
                    Some(own) => *user = own,
                    None if mode == DiscoverMode::Once && is_installed(exec.command.as_deref()) => {
                    }
                    None => user.exec = Some(login.workstation_exec_config()),
                }
            }
        }
        (config, provider)
    }

    /// Of the providers that allow the server: the chosen one, or the one with the cloud's name, or else the first.
    fn provider_for(&self, config: &Kubeconfig, cloud: Option<&str>) -> Option<String> {
        let rank = |name: &&str| (Some(*name) != self.chosen.as_deref(), Some(*name) != cloud);
        let allowing = self.providers.names_allowed_for(current_cluster(config)?);
        allowing.min_by_key(rank).map(str::to_owned)
    }

    /// The user's credentials for a source's server. They go only where the user's own kubeconfig would send them.
    fn local_auth_info(&self, source: &Kubeconfig) -> Option<AuthInfo> {
        let route = |config: &Kubeconfig| {
            let cluster = current_cluster(config)?;
            let server = cluster
                .server
                .as_ref()?
                .trim_end_matches('/')
                .to_ascii_lowercase();
            let is_verified = cluster.insecure_skip_tls_verify != Some(true);
            Some((
                server,
                is_verified,
                cluster.proxy_url.clone().unwrap_or_default(),
            ))
        };
        let own = self.own.as_ref()?;
        let mut contexts = own
            .contexts
            .iter()
            .map(|context| with_current_context(own, &context.name));
        let mut found =
            contexts.find(|config| route(config).is_some() && route(config) == route(source))?;
        current_user(&mut found).cloned()
    }
}

fn is_installed(command: Option<&str>) -> bool {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    command.is_some_and(|name| std::env::split_paths(&folders).any(|it| it.join(name).is_file()))
}

fn current_user(config: &mut Kubeconfig) -> Option<&mut AuthInfo> {
    let current = config.current_context.as_ref()?;
    let context = config.contexts.iter().find(|it| it.name == *current)?;
    let name = context.context.as_ref()?.user.as_ref()?;
    let user = config.auth_infos.iter_mut().find(|it| it.name == *name)?;
    user.auth_info.as_mut()
}

/// The source's own extensions come first, and so take precedence.
fn add_extensions(config: &mut Kubeconfig, extensions: Vec<Value>) {
    let extensions = extensions
        .into_iter()
        .filter_map(|it| serde_json::from_value(it).ok());
    if let Some(cluster) = config
        .clusters
        .first_mut()
        .and_then(|it| it.cluster.as_mut())
    {
        cluster
            .extensions
            .get_or_insert_default()
            .extend(extensions);
    }
}

impl SourceAccess {
    /// A route with a kubeconfig's own credentials.
    pub(crate) const fn new(config: Kubeconfig) -> Self {
        Self {
            config,
            tokens: None,
        }
    }

    /// Asks the cluster for its identity.
    pub(crate) async fn connect(&self) -> Result<ReachedCluster, SourceOutcome> {
        let server = kubeconfig::server(&self.config).unwrap_or_default();
        // A URL may have a password.
        if server.split('/').nth(2).unwrap_or(&server).contains('@') {
            let message = "the URL of the server has a user; remove it";
            return Err(SourceState::Refused.to_outcome(reasons::INVALID_SOURCE, message));
        }
        let attempt = async {
            let identity = ConnectedCluster::identify(self.client().await?, &self.config);
            let answer = timeout(ANSWER_TIMEOUT, identity).await;
            answer.map_err(|_| format!("no answer within {} s", ANSWER_TIMEOUT.as_secs()))?
        };
        let connected = attempt.await.map_err(|why: Failure| {
            SourceState::Failed.to_outcome(
                reasons::CONNECTION_FAILED,
                format!("connecting to {server}: {why}"),
            )
        })?;
        let extensions = current_cluster(&self.config)
            .into_iter()
            .flat_map(|it| it.extensions.iter().flatten());
        let extensions = extensions.filter(|it| EXTENSIONS.contains(&it.name.as_str()));
        Ok(ReachedCluster {
            connected,
            provider: self.tokens.as_ref().map(|it| it.provider().to_owned()),
            extensions: extensions.map(|extension| json!(extension)).collect(),
        })
    }

    async fn client(&self) -> Result<Client, Failure> {
        // A credential plugin blocks its thread, and the other sources must not wait for it.
        let (runtime, copy) = (tokio::runtime::Handle::current(), self.config.clone());
        let connect = move || runtime.block_on(windlass_frontend::connect(copy));
        let client = timeout(PLUGIN_TIMEOUT, clock::spawn_blocking("connect", connect)).await;
        let client = client.map_err(|_| "the credential plugin does not finish")???;
        // The wait for a provider must not count against the cluster's time to answer.
        if let Some(tokens) = &self.tokens {
            tokens.header().await?;
        }
        Ok(with_provider_auth(client, self.tokens.clone()))
    }
}

/// Whoever can write a source must not be able to run programs in this process's Pod, or to read its token.
fn check_kubeconfig_safe(
    settings: &Settings,
    key: &ObjectKey,
    config: &Kubeconfig,
) -> Result<(), SourceOutcome> {
    let text = serde_json::to_vec(config).unwrap_or_default();
    let Err(ConnectError::Refused(why) | ConnectError::Unusable(why)) =
        parse_stored_kubeconfig(&text)
    else {
        return Ok(());
    };
    let mut users = config.auth_infos.iter();
    let command = |user: &AuthInfo| user.exec.as_ref()?.command.clone();
    let needs = match users.find_map(|user| command(user.auth_info.as_ref()?)) {
        Some(command) => format!("the credentials need the program {command:?}"),
        None => format!("the credentials need a file or a plugin ({why})"),
    };
    Err(match settings.mode {
        DiscoverMode::DryRun => SourceState::Waiting.to_outcome(
            reasons::NOT_CHECKED,
            format!("{needs}, which a dry run does not use"),
        ),
        _ => SourceState::Refused.to_outcome(
            reasons::NEEDS_PROGRAM_OR_FILE,
            format!(
                "{needs}, which this process never uses. For a program, add a credential provider that allows the \
                 server. Or, if you trust the source, import it from your machine. \
                 Add the flags of this process for new clusters, such as --rights, --label, --taint and --hub-server, \
                 to: {}",
                import_command(settings, key)
            ),
        ),
    })
}

fn import_command(settings: &Settings, key: &ObjectKey) -> String {
    let ObjectKey { namespace, name } = key;
    let mut words = vec![match settings.kind {
        SourceKind::ClusterApi => {
            format!("windlass discover --once --from cluster-api -n {namespace} {name}")
        }
        _ => format!("windlass discover --once --from argo-cd -n {namespace} {name}"),
    }];
    words.extend((settings.id != settings.kind.as_str()).then(|| format!("--id {}", settings.id)));
    words.extend(settings.has_agents.then(|| "--pull".to_owned()));
    words.extend(
        settings
            .labels
            .iter()
            .map(|key| format!("--copy-label {key}")),
    );
    words.extend(
        settings
            .values
            .iter()
            .map(|it| format!("--copy-value {}={}", it.key, it.annotation)),
    );
    words.join(" ")
}
