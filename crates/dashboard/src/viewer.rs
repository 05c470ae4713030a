//! Determines whose credentials a request uses.

use std::sync::Arc;

use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderValue, Request};
use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use kube::Client;
use kube::client::Body;
use kube::config::Kubeconfig;
use windlass_cluster::kubeconfig::server;
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::Failure;

use crate::entry::EntryTokens;
use crate::guard::{cookie, form_token, header};

/// The cookie with a pasted token.
pub(crate) const TOKEN_COOKIE: &str = "windlass-token";
/// The header in which oauth2-proxy and others pass an access token.
const PROXY_HEADER: &str = "x-forwarded-access-token";
/// The dashboard's name in managedFields.
const FIELD_MANAGER: &str = "windlass-dashboard";

/// The user behind a request.
pub(crate) struct Viewer {
    pub client: Client,
    pub credentials: ViewerCredentialSource,
    /// The namespace to show if the user can't read all namespaces.
    pub namespace: Option<String>,
    /// The token that this user's forms must carry.
    pub form_token: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ViewerCredentialSource {
    Kubeconfig,
    /// A token from a proxy.
    Header,
    /// A token that the user has pasted.
    Cookie,
}

/// How requests get their credentials.
pub(crate) enum ViewerAuth {
    /// All requests that `entry` admits use the kubeconfig of the user who started the command.
    Own {
        viewer: Arc<Viewer>,
        name: Option<String>,
        entry: Arc<EntryTokens>,
    },
    /// Each request carries a token. This client has no credentials.
    Token(Client),
}

impl ViewerAuth {
    /// Uses the client's credentials. A non-empty `namespace` overrides the kubeconfig's namespace.
    pub(crate) async fn with_own_credentials(
        client: Client,
        namespace: &str,
        entry: Arc<EntryTokens>,
    ) -> Self {
        let namespace = match namespace {
            "" => client.default_namespace(),
            chosen => chosen,
        };
        let viewer = Viewer {
            namespace: Some(namespace.to_owned()),
            credentials: ViewerCredentialSource::Kubeconfig,
            form_token: form_token(entry.token.as_bytes()),
            client,
        };
        let name = viewer.name().await.ok();
        Self::Own {
            viewer: Arc::new(viewer),
            name,
            entry,
        }
    }

    /// Keeps only the server and its certificate authority from the hub's kubeconfig.
    pub(crate) async fn with_viewer_tokens(mut kubeconfig: Kubeconfig) -> Result<Self, Failure> {
        // Behind plain HTTP there is usually `kubectl proxy`, which would add its own credentials.
        if !server(&kubeconfig).is_some_and(|url| url.starts_with("https://")) {
            return Err("--dashboard sends users' tokens to the API server, so its URL must begin with https://".into());
        }
        kubeconfig.auth_infos.clear();
        Ok(Self::Token(windlass_frontend::connect(kubeconfig).await?))
    }

    /// Returns the user behind a request, or `None` if the request has no token.
    pub(crate) fn viewer(&self, headers: &HeaderMap) -> Option<Arc<Viewer>> {
        match self {
            Self::Own { viewer, .. } => Some(Arc::clone(viewer)),
            Self::Token(_) => {
                let (token, credentials) = token(headers)?;
                self.viewer_for_token(token, credentials).map(Arc::new)
            }
        }
    }

    /// The user with this token; none if the token is malformed.
    pub(crate) fn viewer_for_token(
        &self,
        token: &str,
        credentials: ViewerCredentialSource,
    ) -> Option<Viewer> {
        let Self::Token(anonymous) = self else {
            return None;
        };
        let is_allowed = |byte: u8| byte.is_ascii_graphic() && !b"\",;\\".contains(&byte);
        if token.is_empty() || !token.bytes().all(is_allowed) {
            return None;
        }
        let mut value = HeaderValue::from_str(&format!("Bearer {token}")).ok()?;
        value.set_sensitive(true);
        let anonymous = anonymous.clone();
        let service = tower::service_fn(move |mut request: Request<Body>| {
            request.headers_mut().insert(AUTHORIZATION, value.clone());
            let anonymous = anonymous.clone();
            async move { anonymous.send(request).await }
        });
        Some(Viewer {
            client: Client::new(service, "default"),
            credentials,
            namespace: None,
            form_token: form_token(token.as_bytes()),
        })
    }
}

fn token(headers: &HeaderMap) -> Option<(&str, ViewerCredentialSource)> {
    let authorization = header(headers, AUTHORIZATION).and_then(|value| value.split_once(' '));
    let bearer = authorization.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    let passed = bearer
        .map(|(_, token)| token)
        .or_else(|| header(headers, PROXY_HEADER));
    match passed {
        Some(token) => Some((token.trim(), ViewerCredentialSource::Header)),
        None => Some((
            cookie(headers, TOKEN_COOKIE)?,
            ViewerCredentialSource::Cookie,
        )),
    }
}

impl Viewer {
    pub(crate) fn writer(&self) -> Writer {
        Writer::new(self.client.clone(), FIELD_MANAGER)
    }

    /// Asks the API server for the viewer's user name.
    pub(crate) async fn name(&self) -> Result<String, ApiError> {
        let review = self.writer().create(&SelfSubjectReview::default()).await?;
        let name = review.status.and_then(|status| status.user_info?.username);
        Ok(name.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::ViewerCredentialSource::{Cookie, Header};
    use super::*;

    #[test]
    fn header_token_takes_precedence_over_cookie() {
        let pasted = ("cookie", "windlass-token=c");
        for (given, expected) in [
            (vec![], None),
            (vec![pasted], Some(("c", Cookie))),
            (
                vec![pasted, ("authorization", "bearer a")],
                Some(("a", Header)),
            ),
            (vec![pasted, (PROXY_HEADER, "p")], Some(("p", Header))),
            (
                vec![pasted, ("authorization", "Basic dTpw")],
                Some(("c", Cookie)),
            ),
        ] {
            let pairs = given
                .iter()
                .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
            assert_eq!(token(&pairs.collect()), expected, "{given:?}");
        }
    }
}
