//! Checks kubeconfigs that others have stored: one that runs a program or refers to a file is rejected
//! (docs/development/design.md#cluster-credentials). Also builds the kubeconfig of a Pod.

use std::fmt;
use std::path::{Path, PathBuf};

use kube::config::{
    AuthInfo, Cluster, Context, Kubeconfig, KubeconfigError, NamedAuthInfo, NamedCluster,
    NamedContext,
};

use crate::target::{ConnectError, server_url};

/// Folder in a Pod with the token of its ServiceAccount and the API server's CA.
const ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// A kubeconfig for the cluster in which this process runs, with the Pod's ServiceAccount. None outside a Pod.
#[must_use]
pub fn in_cluster() -> Option<Kubeconfig> {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    let host = variable("KUBERNETES_SERVICE_HOST")?;
    let port = variable("KUBERNETES_SERVICE_PORT")?;
    Some(service_account_kubeconfig(
        &host,
        &port,
        Path::new(ACCOUNT_DIR),
    ))
}

/// The files of a kubeconfig, which are merged as by kubectl. None means the Pod's ServiceAccount.
#[derive(Clone, Debug)]
pub struct Files {
    paths: Vec<PathBuf>,
    /// Replaces the current context.
    context: Option<String>,
}

impl<P: AsRef<Path>> From<P> for Files {
    fn from(path: P) -> Self {
        Self {
            paths: vec![path.as_ref().to_owned()],
            context: None,
        }
    }
}

impl fmt::Display for Files {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(context) = &self.context {
            write!(f, "context {context} of ")?;
        }
        match self.paths.as_slice() {
            [] => f.write_str("the Pod's ServiceAccount"),
            files => {
                let files = files.iter().map(|file| file.display().to_string());
                f.write_str(&files.collect::<Vec<_>>().join(":"))
            }
        }
    }
}

impl Files {
    /// The files that kubectl uses: the list in `KUBECONFIG`, or `~/.kube/config`. In a Pod without these, its
    /// ServiceAccount.
    #[must_use]
    pub fn kubectls() -> Self {
        let listed = std::env::var_os("KUBECONFIG").unwrap_or_default();
        let mut files: Vec<PathBuf> = std::env::split_paths(&listed)
            .filter(|path| !path.as_os_str().is_empty())
            .collect();
        if files.is_empty() {
            let home = std::env::var_os("HOME").unwrap_or_default();
            files.push(Path::new(&home).join(".kube/config"));
        }
        if !files.iter().any(|file| file.exists()) && in_cluster().is_some() {
            files.clear();
        }
        Self {
            paths: files,
            context: None,
        }
    }

    /// The kubeconfig of a hub or operator. Without flags, a Pod's ServiceAccount comes before kubectl's files.
    #[must_use]
    pub fn of_process(path: Option<&Path>, context: Option<&str>) -> Self {
        let mut files = path.map_or_else(Self::kubectls, Self::from);
        if path.is_none() && context.is_none() && in_cluster().is_some() {
            files.paths.clear();
        }
        files.with_context(context)
    }

    /// Uses this context instead of the current one. An empty name means the current one, as in kubectl.
    #[must_use]
    pub fn with_context(mut self, context: Option<&str>) -> Self {
        self.context = context.filter(|name| !name.is_empty()).map(str::to_owned);
        self
    }

    /// Reads the files. If there are several, missing ones are skipped, and the first one that sets a value takes
    /// precedence.
    ///
    /// # Errors
    /// A file can't be read, or none exists, or none has the chosen context.
    pub fn read(&self) -> Result<Kubeconfig, String> {
        let mut config = self.read_and_merge()?;
        if let Some(chosen) = &self.context {
            if !config
                .contexts
                .iter()
                .any(|context| context.name == *chosen)
            {
                return Err(format!(
                    "{self} does not exist; to list contexts, run kubectl config get-contexts"
                ));
            }
            config.current_context = Some(chosen.clone());
        }
        Ok(config)
    }

    fn read_and_merge(&self) -> Result<Kubeconfig, String> {
        if self.paths.is_empty() {
            return in_cluster().ok_or_else(|| "not running in a Pod".to_owned());
        }
        let mut merged: Option<Kubeconfig> = None;
        for file in self.paths.iter().filter(|file| file.exists()) {
            let wrong = |error: KubeconfigError| match redact_parse_error(&error) {
                text if text.contains(&*file.to_string_lossy()) => text,
                text => format!("{}: {text}", file.display()),
            };
            let mut next = Kubeconfig::read_from(file).map_err(wrong)?;
            // `kubectl config unset` sets the current context to an empty string.
            next.current_context = next.current_context.filter(|context| !context.is_empty());
            merged = Some(match merged {
                Some(first) => first.merge(next).map_err(wrong)?,
                None => next,
            });
        }
        merged.ok_or_else(|| {
            format!(
                "the kubeconfig {} does not exist",
                self.clone().with_context(None)
            )
        })
    }
}

/// The parser's message quotes the lines around a mistake, which may have a token.
fn redact_parse_error(error: &KubeconfigError) -> String {
    let KubeconfigError::Parse(error) = error else {
        return error.to_string();
    };
    let place = error
        .location()
        .map(|at| format!("; see line {}, column {}", at.line(), at.column()));
    format!("it is not a valid kubeconfig{}", place.unwrap_or_default())
}

/// The kubeconfig in a file, that of a Pod, or that which kubectl would use.
///
/// # Errors
/// Why it can't be read.
pub fn find(path: Option<&Path>) -> Result<Kubeconfig, String> {
    Files::of_process(path, None).read()
}

/// Builds a Pod's kubeconfig. It refers to files, so that the client rereads the token after the kubelet rotates it.
fn service_account_kubeconfig(host: &str, port: &str, dir: &Path) -> Kubeconfig {
    const NAME: &str = "in-cluster";
    // An IPv6 address needs brackets.
    let host = if host.contains(':') {
        format!("[{host}]")
    } else {
        host.to_owned()
    };
    let file = |name| Some(dir.join(name).to_string_lossy().into_owned());
    let context = NamedContext {
        name: NAME.to_owned(),
        context: Some(Context {
            cluster: NAME.to_owned(),
            user: Some(NAME.to_owned()),
            ..Default::default()
        }),
        ..Default::default()
    };
    let cluster = NamedCluster {
        name: NAME.to_owned(),
        cluster: Some(Cluster {
            server: Some(format!("https://{host}:{port}")),
            certificate_authority: file("ca.crt"),
            ..Default::default()
        }),
        ..Default::default()
    };
    let user = NamedAuthInfo {
        name: NAME.to_owned(),
        auth_info: Some(AuthInfo {
            token_file: file("token"),
            ..Default::default()
        }),
        ..Default::default()
    };
    Kubeconfig {
        current_context: Some(NAME.to_owned()),
        contexts: vec![context],
        clusters: vec![cluster],
        auth_infos: vec![user],
        ..Default::default()
    }
}

/// Maximum size of a stored kubeconfig, in bytes.
const LIMIT: usize = 1024 * 1024;

/// Reads a stored kubeconfig. It can contain a server, CA data, and a token or client certificate data. Anything that
/// would run a program or read a file of the hub is rejected, for all users and clusters in it.
///
/// # Errors
/// It can't be read, is too large, has no server, or contains exec, an auth provider or files.
pub fn parse_stored_kubeconfig(bytes: &[u8]) -> Result<Kubeconfig, ConnectError> {
    if bytes.len() > LIMIT {
        return refuse(format!("it is larger than {LIMIT} bytes"));
    }
    let Ok(text) = std::str::from_utf8(bytes) else {
        return refuse("it is not UTF-8 text");
    };
    // The parser's message may quote the text, which contains a secret.
    let Ok(config) = Kubeconfig::from_yaml(text) else {
        return refuse("it is not a kubeconfig");
    };
    refuse_outside_references(&config)?;
    match current_cluster(&config) {
        Some(cluster) if !server_url(cluster, None).is_empty() => Ok(config),
        Some(_) => refuse("the cluster of its current context has no server"),
        None => refuse("it has no current context that refers to one of its clusters"),
    }
}

/// Whether a connection with this kubeconfig could be intercepted: it uses plain HTTP, or does not verify the
/// server's certificate. This is accepted, because the owner has chosen it, but the user is informed.
#[must_use]
pub fn is_insecure(config: &Kubeconfig) -> bool {
    current_cluster(config).is_some_and(|cluster| {
        cluster.insecure_skip_tls_verify == Some(true)
            || !server_url(cluster, None).starts_with("https://")
    })
}

/// The server of the current context.
#[must_use]
pub fn server(config: &Kubeconfig) -> Option<String> {
    current_cluster(config)?.server.clone()
}

fn refuse<T>(why: impl Into<String>) -> Result<T, ConnectError> {
    Err(ConnectError::Refused(why.into()))
}

fn refuse_outside_references(config: &Kubeconfig) -> Result<(), ConnectError> {
    for named in &config.auth_infos {
        let Some(user) = &named.auth_info else {
            continue;
        };
        let refused = [
            (user.exec.is_some(), "exec"),
            (user.auth_provider.is_some(), "auth-provider"),
            (user.token_file.is_some(), "tokenFile"),
            (user.client_certificate.is_some(), "client-certificate"),
            (user.client_key.is_some(), "client-key"),
        ];
        if let Some((_, field)) = refused.iter().find(|(present, _)| *present) {
            return refuse(format!(
                "user {:?} has {field}; only inline credentials are accepted",
                named.name
            ));
        }
    }
    for named in &config.clusters {
        if named
            .cluster
            .as_ref()
            .is_some_and(|cluster| cluster.certificate_authority.is_some())
        {
            return refuse(format!(
                "cluster {:?} has certificate-authority; only certificate-authority-data is accepted",
                named.name
            ));
        }
    }
    Ok(())
}

/// The cluster of the current context.
#[must_use]
pub fn current_cluster(config: &Kubeconfig) -> Option<&Cluster> {
    let current = config.current_context.as_ref()?;
    let context = config
        .contexts
        .iter()
        .find(|context| context.name == *current)?
        .context
        .as_ref()?;
    config
        .clusters
        .iter()
        .find(|cluster| cluster.name == context.cluster)?
        .cluster
        .as_ref()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(user: &str, cluster: &str) -> String {
        format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
             clusters: [{{name: c, cluster: {{server: 'https://127.0.0.1:1'{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
        )
    }

    fn files_at(paths: Vec<PathBuf>) -> Files {
        Files {
            paths,
            context: None,
        }
    }

    #[test]
    fn mistake_in_a_kubeconfig_is_located_but_not_quoted() {
        for text in [
            "users:\n- {name: u, user: {token: hunter2}\n",
            "kind: Config\nusers: hunter2\n",
        ] {
            let error = redact_parse_error(&Kubeconfig::from_yaml(text).unwrap_err());
            assert!(
                error.contains("line ") && !error.contains("hunter2"),
                "{error}"
            );
        }
    }

    #[test]
    fn in_cluster_kubeconfig_refers_to_the_token_file() {
        for (host, server) in [
            ("10.96.0.1", "https://10.96.0.1:443"),
            ("fd00::1", "https://[fd00::1]:443"),
        ] {
            let config = service_account_kubeconfig(host, "443", Path::new("/account"));
            let cluster = current_cluster(&config).unwrap();
            assert_eq!(cluster.server.as_deref(), Some(server));
            assert_eq!(
                cluster.certificate_authority.as_deref(),
                Some("/account/ca.crt")
            );
            let user = config.auth_infos[0].auth_info.as_ref().unwrap();
            assert_eq!(user.token_file.as_deref(), Some("/account/token"));
        }
    }

    #[test]
    fn several_kubeconfig_files_are_merged() {
        let folder = std::env::temp_dir().join(format!("windlass-merged-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let file = |name: &str, text: &str| {
            let file = folder.join(name);
            std::fs::write(&file, text).unwrap();
            file
        };
        let current =
            |name: &str| format!("apiVersion: v1\nkind: Config\ncurrent-context: {name:?}\n");
        let first = file("unset", &current(""));
        let second = file("context", &current("c"));
        let third = file(
            "rest",
            &config("token: abc", "").replace("current-context: c", "current-context: d"),
        );
        let missing = folder.join("missing");
        let merged = files_at(vec![first, missing.clone(), second, third])
            .read()
            .unwrap();
        let server = current_cluster(&merged).and_then(|cluster| cluster.server.clone());
        assert_eq!(server.as_deref(), Some("https://127.0.0.1:1"));

        let none = files_at(vec![missing.clone(), missing]);
        assert!(none.read().unwrap_err().ends_with("does not exist"));
        std::fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn inline_credentials_are_accepted() {
        let parsed = parse_stored_kubeconfig(config("token: abc", "").as_bytes()).unwrap();
        assert!(!is_insecure(&parsed));
    }

    #[test]
    fn insecure_kubeconfig_is_accepted_and_flagged() {
        let skip = config("token: abc", ", insecure-skip-tls-verify: true");
        assert!(is_insecure(
            &parse_stored_kubeconfig(skip.as_bytes()).unwrap()
        ));
        let plain = config("token: abc", "").replace("https", "http");
        assert!(is_insecure(
            &parse_stored_kubeconfig(plain.as_bytes()).unwrap()
        ));
    }

    #[test]
    fn stored_kubeconfig_with_plugins_or_file_paths_is_rejected() {
        for (user, cluster, field) in [
            (
                "exec: {command: sh, apiVersion: client.authentication.k8s.io/v1}",
                "",
                "exec",
            ),
            ("auth-provider: {name: x, config: {}}", "", "auth-provider"),
            ("tokenFile: /etc/passwd", "", "tokenFile"),
            ("client-certificate: /a", "", "client-certificate"),
            ("client-key: /a", "", "client-key"),
            (
                "token: secret-word",
                ", certificate-authority: /a",
                "certificate-authority",
            ),
        ] {
            let error = parse_stored_kubeconfig(config(user, cluster).as_bytes())
                .unwrap_err()
                .to_string();
            assert!(error.contains(field), "{error}");
            assert!(!error.contains("secret-word"), "{error}");
        }
    }

    #[test]
    fn file_paths_are_rejected_in_unused_users_too() {
        let text = format!(
            "{}- {{name: v, user: {{tokenFile: /etc/passwd}}}}\n",
            config("token: a", "")
        )
        .replace(
            "users: [{name: u, user: {token: a}}]\n",
            "users:\n- {name: u, user: {token: a}}\n",
        );
        let error = parse_stored_kubeconfig(text.as_bytes())
            .unwrap_err()
            .to_string();
        assert!(error.contains("tokenFile"), "{error}");
    }

    #[test]
    fn invalid_kubeconfig_is_rejected_without_quoting_it() {
        let nowhere =
            config("token: hunter2", "").replace("current-context: c", "current-context: d");
        let serverless = config("token: hunter2", "").replace("https://127.0.0.1:1", "");
        let large = vec![b' '; LIMIT + 1];
        for bytes in [
            b"token: hunter2".as_slice(),
            b"[hunter2",
            b"\xff",
            nowhere.as_bytes(),
            serverless.as_bytes(),
            &large,
        ] {
            let error = parse_stored_kubeconfig(bytes).unwrap_err().to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
