//! Credential providers: programs that print a token (docs/reference/credential-providers.md).
//!
//! Only the administrator's file names programs. Objects name a provider and a server, and get a token only if the
//! provider allows that server.
//!
//! | module | purpose |
//! |---|---|
//! | `file` | reads the file |
//! | `invocation` | checks a server, and builds the command line for it; pure |
//! | `program` | runs a program within its limits, and reads its answer |
//! | `tokens` | caches the token of one command line, and decides when to replace it |

mod file;
mod invocation;
mod program;
#[cfg(test)]
mod tests;
mod tokens;

use std::collections::HashMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use http::header::AUTHORIZATION;
use http::{Request, StatusCode};
use kube::Client;
use kube::client::Body;
use kube::config::{Cluster, Kubeconfig};
use parking_lot::Mutex;
use prometheus::{IntCounterVec, Opts, Registry};
use serde_json::Value;
use tower::BoxError;

use self::file::Provider;
use self::invocation::Invocation;
pub use self::invocation::{ARGS_EXTENSION, CONFIG_EXTENSION, ENV_EXTENSION};
use self::program::Runner;
pub use self::tokens::TokenSource;
use crate::kubeconfig::current_cluster;

/// The number of cached tokens from which unused ones are dropped.
const FIRST_SWEEP: usize = 64;

/// The providers of a process. Clones share their tokens. By default there are none.
#[derive(Clone, Default)]
pub struct Providers(Option<Arc<ProviderRegistry>>);

struct ProviderRegistry {
    providers: Vec<(Provider, Arc<Runner>)>,
    runs: IntCounterVec,
    cache: Mutex<TokensByInvocation>,
}

/// Servers with the same command line share a token.
#[derive(Default)]
struct TokensByInvocation {
    tokens: HashMap<Invocation, TokenSource>,
    sweep_at: usize,
}

/// The server that a token is for.
#[derive(Clone, Copy)]
pub struct TokenTarget<'a> {
    /// The name of the member cluster, if the server belongs to one.
    pub member: Option<&'a str>,
    /// The address and TLS settings, and the extensions for the program.
    pub cluster: &'a Cluster,
}

impl fmt::Debug for Providers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.names()).finish()
    }
}

impl Providers {
    /// Reads a file, if there is one.
    pub fn read(path: Option<&Path>) -> Result<Self, String> {
        let Some(path) = path else {
            return Ok(Self::default());
        };
        let providers = Self::new(&windlass_files::read(path)?);
        providers.map_err(|why| format!("the credential providers in {}: {why}", path.display()))
    }

    /// Reads the documents of a file.
    pub fn new(documents: &[Value]) -> Result<Self, String> {
        let options = Opts::new(
            "windlass_credential_provider_runs_total",
            "Runs of the programs of credential providers, by result.",
        );
        let runs = IntCounterVec::new(options, &["provider", "result"]);
        let runs = runs.map_err(|error| error.to_string())?;
        let with_runner = |provider| {
            let runner = Arc::new(Runner::new(&provider, &runs));
            (provider, runner)
        };
        Ok(Self(Some(Arc::new(ProviderRegistry {
            providers: file::parse(documents)?
                .into_iter()
                .map(with_runner)
                .collect(),
            runs,
            cache: Mutex::default(),
        }))))
    }

    /// Adds the count of runs to the metrics of a process.
    pub fn register_metrics(&self, registry: &Registry) -> prometheus::Result<()> {
        let mut shared = self.0.iter();
        shared.try_for_each(|shared| registry.register(Box::new(shared.runs.clone())))
    }

    fn all(&self) -> impl Iterator<Item = &(Provider, Arc<Runner>)> {
        self.0.iter().flat_map(|shared| &shared.providers)
    }

    /// The names, in the order of the file.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.all().map(|(provider, _)| provider.name.as_str())
    }

    /// The providers whose tokens may go to a server, in the order of the file.
    pub fn names_allowed_for<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a str> {
        let all = self.all().map(|(provider, _)| provider);
        all.filter(|provider| invocation::check_hosts_allowed(provider, cluster).is_ok())
            .map(|provider| provider.name.as_str())
    }

    /// The tokens of a provider for a server. This runs no program yet.
    pub fn tokens(&self, name: &str, target: TokenTarget<'_>) -> Result<TokenSource, String> {
        let found = self.all().find(|(provider, _)| provider.name == name);
        let Some((shared, (provider, runner))) = self.0.as_ref().zip(found) else {
            return Err(format!(
                "credential provider {name} is not configured; add it to the chart's credentialProviders, or to the \
                 file in --credential-providers-file"
            ));
        };
        let invocation = Invocation::new(provider, target)
            .map_err(|why| format!("credential provider {name} {why}"))?;
        let mut cache = shared.cache.lock();
        if cache.tokens.len() >= cache.sweep_at {
            cache.tokens.retain(|_, tokens| !tokens.is_unused());
            cache.sweep_at = FIRST_SWEEP.max(cache.tokens.len() * 2);
        }
        let entry = cache.tokens.entry(invocation);
        let new =
            |invocation: &Invocation| TokenSource::new(invocation.clone(), Arc::clone(runner));
        Ok(entry.or_insert_with_key(new).clone())
    }

    /// As [`Self::tokens`], for the server of a kubeconfig. This removes the kubeconfig's own credentials.
    pub fn replace_credentials(
        &self,
        name: &str,
        member: &str,
        kubeconfig: &mut Kubeconfig,
    ) -> Result<TokenSource, String> {
        kubeconfig.auth_infos.clear();
        let cluster = current_cluster(kubeconfig).ok_or("the kubeconfig has no current context")?;
        let member = Some(member);
        self.tokens(name, TokenTarget { member, cluster })
    }
}

/// Adds a provider's token to each request of a client, if it has a provider.
#[must_use]
pub fn with_provider_auth(client: Client, tokens: Option<TokenSource>) -> Client {
    let Some(tokens) = tokens else { return client };
    let namespace = client.default_namespace().to_owned();
    let service = tower::service_fn(move |mut request: Request<Body>| {
        let (client, tokens) = (client.clone(), tokens.clone());
        async move {
            let header = tokens.header().await?;
            request.headers_mut().insert(AUTHORIZATION, header.clone());
            let response = client.send(request).await?;
            if response.status() == StatusCode::UNAUTHORIZED {
                tokens.record_rejection(&header);
            }
            Ok::<_, BoxError>(response)
        }
    });
    Client::new(service, namespace)
}
