//! Converts a kubeconfig to connection parameters: server, certificate authorities, credentials and proxy.
//!
//! kube also reads kubeconfigs, but has its own rules for proxies from the environment: it compares `NO_PROXY` with
//! the proxy instead of the server, and an unknown entry is an error.

use http::Uri;
use kube::Config;
use kube::config::{AuthInfo, Cluster, ExecAuthCluster, Kubeconfig};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::error::format_error_chain;
use crate::proxy::{self, Proxies};

/// Why a connection could not be prepared. It never contains a credential.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ConnectError {
    /// The kubeconfig is not accepted.
    #[error("the kubeconfig is not accepted: {0}")]
    Refused(String),
    /// The kubeconfig has no usable server.
    #[error("can't use the kubeconfig: {0}")]
    Unusable(String),
}

/// The parameters in the current context of a kubeconfig.
pub(crate) fn client_config(
    kubeconfig: &Kubeconfig,
    proxies: &Proxies,
) -> Result<Config, ConnectError> {
    let unusable = |why: &str| ConnectError::Unusable(why.to_owned());
    let name = kubeconfig.current_context.as_ref();
    let name = name.ok_or_else(|| unusable("it has no current context"))?;
    let mut contexts = kubeconfig.contexts.iter();
    let context = contexts
        .find(|context| context.name == *name)
        .and_then(|context| context.context.as_ref())
        .ok_or_else(|| unusable("its current context does not exist"))?;
    let mut clusters = kubeconfig.clusters.iter();
    let cluster = clusters
        .find(|cluster| cluster.name == context.cluster)
        .and_then(|cluster| cluster.cluster.as_ref())
        .ok_or_else(|| unusable("the cluster of its current context does not exist"))?;
    let mut users = kubeconfig.auth_infos.iter();
    let user = users.find(|user| Some(&user.name) == context.user.as_ref());
    let user = user.and_then(|user| user.auth_info.as_ref());
    let server: Uri = server_url(cluster, user)
        .parse()
        .map_err(|error| ConnectError::Unusable(format!("its server is not a URL: {error}")))?;

    let about = ExecAuthCluster::try_from(cluster)
        .map_err(|error| ConnectError::Unusable(format_error_chain(&error)))?;
    let mut config = Config::new(server);
    config.proxy_url = proxy_of(cluster, &config.cluster_url, proxies)?;
    config.root_cert = about
        .certificate_authority_data
        .as_deref()
        .map(parse_ca_certificates)
        .transpose()?;
    // kube rereads the CA file every minute, so the CA can be rotated.
    if cluster.certificate_authority_data.is_none() && config.root_cert.is_some() {
        config.root_cert_file = cluster.certificate_authority.as_ref().map(Into::into);
    }
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or(false);
    config.disable_compression = cluster.disable_compression.unwrap_or(false);
    config.tls_server_name.clone_from(&cluster.tls_server_name);
    if let Some(namespace) = &context.namespace {
        config.default_namespace.clone_from(namespace);
    }
    config.auth_info = user.cloned().unwrap_or_default();
    if let Some(exec) = &mut config.auth_info.exec
        && exec.provide_cluster_info
    {
        exec.cluster = Some(about);
    }
    Ok(config)
}

/// The server's URL. If it has no scheme, the kubeconfig's TLS settings decide between `https` and `http`, as in kubectl.
pub(crate) fn server_url(cluster: &Cluster, user: Option<&AuthInfo>) -> String {
    let server = cluster.server.as_deref().unwrap_or_default();
    if server.is_empty() || server.contains("://") {
        return server.to_owned();
    }
    let has_certificate = |user: &AuthInfo| {
        user.client_certificate.is_some() || user.client_certificate_data.is_some()
    };
    let is_secure = cluster.insecure_skip_tls_verify == Some(true)
        || cluster.certificate_authority.is_some()
        || cluster.certificate_authority_data.is_some()
        || user.is_some_and(has_certificate);
    format!("{}://{server}", if is_secure { "https" } else { "http" })
}

fn parse_ca_certificates(pem: &[u8]) -> Result<Vec<Vec<u8>>, ConnectError> {
    CertificateDer::pem_slice_iter(pem)
        .map(|certificate| certificate.map(|certificate| certificate.to_vec()))
        .collect::<Result<_, _>>()
        .map_err(|_| {
            ConnectError::Unusable("its certificate authority is not a PEM certificate".to_owned())
        })
}

/// As in kubectl, the kubeconfig's own proxy is used for any server.
fn proxy_of(
    cluster: &Cluster,
    server: &Uri,
    proxies: &Proxies,
) -> Result<Option<Uri>, ConnectError> {
    let own = cluster.proxy_url.as_deref().filter(|url| !url.is_empty());
    let chosen = match own {
        Some(url) => proxy::parse(url)
            .map(Some)
            .map_err(|why| format!("its proxy-url {why}")),
        None => proxies.of(
            server.scheme_str().unwrap_or_default(),
            server.host().unwrap_or_default(),
            server.port_u16(),
        ),
    };
    chosen.map_err(ConnectError::Unusable)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(cluster: &str, variables: &[(&str, &str)]) -> Result<Option<String>, String> {
        let kubeconfig = Kubeconfig::from_yaml(&format!(
            "current-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
             clusters: [{{name: c, cluster: {{{cluster}}}}}]\nusers: [{{name: u, user: {{token: word}}}}]\n"
        ));
        let proxies = Proxies::new(|name| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        });
        match client_config(&kubeconfig.unwrap(), &proxies) {
            Ok(config) => Ok(config.proxy_url.map(|url| url.to_string())),
            Err(error) => Err(error.to_string()),
        }
    }

    #[test]
    fn missing_url_scheme_is_inferred_from_the_tls_settings() {
        for (cluster, user, expected) in [
            ("{server: 'a:1'}", "{}", "http://a:1"),
            (
                "{server: 'a:1', insecure-skip-tls-verify: true}",
                "{}",
                "https://a:1",
            ),
            (
                "{server: 'a:1', certificate-authority: ca.crt}",
                "{}",
                "https://a:1",
            ),
            (
                "{server: 'a:1'}",
                "{client-certificate: me.crt}",
                "https://a:1",
            ),
            (
                "{server: 'http://a:1', certificate-authority-data: Y2E=}",
                "{}",
                "http://a:1",
            ),
            ("{}", "{}", ""),
        ] {
            let kubeconfig = Kubeconfig::from_yaml(&format!(
                "{{clusters: [{{name: c, cluster: {cluster}}}], users: [{{name: u, user: {user}}}]}}"
            ))
            .unwrap();
            let user = kubeconfig.auth_infos[0].auth_info.as_ref();
            let cluster = kubeconfig.clusters[0].cluster.as_ref().unwrap();
            assert_eq!(server_url(cluster, user), expected, "{cluster:?}");
        }
    }

    #[test]
    fn kubeconfig_proxy_overrides_the_environment() {
        let env = [
            ("HTTPS_PROXY", "http://env:1"),
            ("NO_PROXY", "10.0.0.1,b.example.com"),
        ];
        for (cluster, expected) in [
            ("server: 'https://10.0.0.1:6443'", None),
            ("server: 'https://10.0.0.2:6443'", Some("http://env:1/")),
            (
                "server: 'https://10.0.0.2', proxy-url: ''",
                Some("http://env:1/"),
            ),
            (
                "server: 'https://10.0.0.1', proxy-url: 'http://own:2'",
                Some("http://own:2/"),
            ),
            (
                "server: 'https://127.0.0.1', proxy-url: 'http://own:2'",
                Some("http://own:2/"),
            ),
        ] {
            assert_eq!(
                proxy(cluster, &env),
                Ok(expected.map(str::to_owned)),
                "{cluster}"
            );
        }
    }

    #[test]
    fn errors_never_contain_the_proxy_password() {
        let own = "server: 'https://a', proxy-url: 'gopher://u:hunter2@p'";
        let error = proxy(own, &[]).unwrap_err();
        assert!(
            error.contains("proxy-url") && !error.contains("hunter2"),
            "{error}"
        );
        let error = proxy("server: 'https://a'", &[("HTTPS_PROXY", "u:hunter2@")]).unwrap_err();
        assert!(
            error.contains("HTTPS_PROXY") && !error.contains("hunter2"),
            "{error}"
        );
    }
}
