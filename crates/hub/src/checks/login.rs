//! The credentials for the queries of a check.

use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use kube::config::Cluster;
use url::Url;
use windlass_api::class::Prometheus;
use windlass_cluster::providers::{Providers, TokenSource, TokenTarget};

use crate::endpoint::{EndpointClient, EndpointSecrets, SecretError};

/// A Secret must have one of these keys. Otherwise a misspelled key would silently send no credentials.
const KEYS: [&str; 6] = [
    "token", "username", "clientID", "headers", "ca.crt", "tls.crt",
];
/// The program goes on after this time, so a later measurement finds its token.
const PROVIDER_WAIT: Duration = Duration::from_secs(10);

/// The Secret of a check, and where the header `Authorization` comes from.
#[derive(Default)]
pub(super) struct CheckAuth {
    pub access: Arc<EndpointClient>,
    source: AuthorizationSource,
}

#[derive(Default)]
enum AuthorizationSource {
    #[default]
    Nothing,
    Fixed(HeaderValue),
    OAuth,
    Provider(Providers, String),
}

/// The header for one request.
pub(super) struct Credential {
    pub header: HeaderValue,
    tokens: Option<TokenSource>,
}

impl CheckAuth {
    /// `anonymous` has the connections of checks without a Secret.
    pub(super) async fn of(
        spec: &Prometheus,
        secrets: &EndpointSecrets,
        anonymous: &Arc<EndpointClient>,
        providers: &Providers,
    ) -> Result<Self, String> {
        let provider = spec.credential_provider.clone();
        let provider = provider.map(|name| AuthorizationSource::Provider(providers.clone(), name));
        let Some(secret) = &spec.secret_ref else {
            let (access, source) = (Arc::clone(anonymous), provider.unwrap_or_default());
            return Ok(Self { access, source });
        };
        let access = secrets
            .endpoint_client(&secret.name)
            .await
            .map_err(|error| error.to_string())?;
        let unusable = |why: String| SecretError::Unusable(secret.name.clone(), why).to_string();
        let fixed = access
            .authorization()
            .map_err(unusable)?
            .map(AuthorizationSource::Fixed);
        let oauth = access.has_oauth().then_some(AuthorizationSource::OAuth);
        if oauth.is_none() && KEYS.iter().all(|key| access.secret_value(key).is_none()) {
            return Err(unusable(format!(
                "it has none of the keys {}",
                KEYS.join(", ")
            )));
        }
        // Silently using the other tenant would give an empty result, which can pass.
        if let Some(header) = spec.headers.iter().find(|it| access.has_header(&it.key)) {
            return Err(unusable(format!(
                "the check also sets the header {}; keep only one",
                header.key
            )));
        }
        let header = access
            .has_header("authorization")
            .then_some(AuthorizationSource::Nothing);
        let mut sources = [provider, oauth, fixed, header].into_iter().flatten();
        match (sources.next(), sources.next()) {
            (source, None) => Ok(Self { access, source: source.unwrap_or_default() }),
            _ => Err(unusable(
                "a check can use only one of a token or password, OAuth's keys, the header Authorization, and credentialProvider".to_owned(),
            )),
        }
    }

    /// The credential for a server. `member` is the cluster that the question is about.
    pub(crate) async fn credential(
        &self,
        url: &Url,
        member: Option<&str>,
    ) -> Result<Option<Credential>, String> {
        let (header, tokens) = match &self.source {
            AuthorizationSource::Nothing => return Ok(None),
            AuthorizationSource::Fixed(header) => (header.clone(), None),
            AuthorizationSource::OAuth => (self.access.oauth_header().await?, None),
            AuthorizationSource::Provider(providers, name) => {
                let cluster = &Cluster {
                    server: Some(url.origin().ascii_serialization()),
                    ..Cluster::default()
                };
                let tokens = providers.tokens(name, TokenTarget { member, cluster })?;
                let header = tokio::time::timeout(PROVIDER_WAIT, tokens.header()).await;
                let header = header
                    .map_err(|_| format!("credential provider {name} has no token yet"))??;
                (header, Some(tokens))
            }
        };
        Ok(Some(Credential { header, tokens }))
    }

    /// Reports that a server has answered 401, so that the token is replaced.
    pub(crate) async fn on_unauthorized(&self, credential: &Credential) {
        match &credential.tokens {
            Some(tokens) => tokens.record_rejection(&credential.header),
            None => self.access.on_oauth_unauthorized(&credential.header).await,
        }
    }
}
