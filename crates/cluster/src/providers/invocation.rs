//! Checks that a provider's tokens may go to a server, and builds the command line for it. Pure.
//!
//! An error continues a sentence that begins with the provider's name.

use std::collections::BTreeMap;

use http::Uri;
use kube::config::Cluster;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::hosts;

use super::TokenTarget;
use super::file::{ArgsPolicy, EnvPolicy, Provider, ProviderVariable, expand_variables};
use crate::proxy;

/// The extension of a cluster with its settings for the program.
pub const CONFIG_EXTENSION: &str = "client.authentication.k8s.io/exec";
/// The extension of a cluster with more arguments.
pub const ARGS_EXTENSION: &str = "clusterprofiles.multicluster.x-k8s.io/exec/additional-args";
/// The extension of a cluster with more environment variables.
pub const ENV_EXTENSION: &str = "clusterprofiles.multicluster.x-k8s.io/exec/additional-envs";
const EXEC_INFO: &str = "KUBERNETES_EXEC_INFO";

/// All that determines a token. It has no `Debug`, because the environment may have a secret.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Invocation {
    pub provider: String,
    pub command: String,
    pub args: Vec<String>,
    pub env: BTreeMap<String, String>,
}

impl Invocation {
    pub(super) fn new(provider: &Provider, target: TokenTarget<'_>) -> Result<Self, String> {
        let cluster = target.cluster;
        check_hosts_allowed(provider, cluster)?;
        let value = |variable: ProviderVariable<'_>| resolve_variable(&variable, target);
        let args = provider.args.iter().map(|arg| expand_variables(arg, value));
        let mut args = args.collect::<Result<Vec<_>, _>>()?;
        args.extend(added_args(provider, cluster)?);
        let mut env = BTreeMap::new();
        for variable in &provider.env {
            env.insert(
                variable.name.clone(),
                expand_variables(&variable.value, value)?,
            );
        }
        for (name, value) in added_variables(provider, cluster)? {
            if provider.env_policy == EnvPolicy::Replace || !env.contains_key(&name) {
                env.insert(name, value);
            }
        }
        env.insert(EXEC_INFO.to_owned(), exec_info(provider, cluster));
        Ok(Self {
            provider: provider.name.clone(),
            command: provider.command.clone(),
            args,
            env,
        })
    }
}

/// Whoever names the server also names its CA and its proxy. A proxy could then read the token, so it must be allowed,
/// too.
pub(super) fn check_hosts_allowed(provider: &Provider, cluster: &Cluster) -> Result<(), String> {
    let server = cluster.server.as_deref().unwrap_or_default();
    let server = server.parse::<Uri>().ok().filter(|uri| {
        let has_user = uri.authority().is_some_and(|it| it.as_str().contains('@'));
        matches!(uri.scheme_str(), Some("http" | "https")) && !has_user
    });
    let server = server.ok_or("needs a server whose URL begins with https:// and has no user")?;
    let has = |uri: &Uri| {
        let usual = if uri.scheme_str() == Some("http") {
            80
        } else {
            443
        };
        let port = uri.port_u16().unwrap_or(usual);
        provider.hosts.allows(uri.host().unwrap_or_default(), port)
    };
    if !has(&server) {
        return Err(
            "does not allow this server; add its host to the provider's allowedHosts".into(),
        );
    }
    let own_proxy = cluster.proxy_url.as_deref().filter(|url| !url.is_empty());
    if own_proxy.is_some_and(|url| !proxy::parse(url).is_ok_and(|uri| has(&uri))) {
        return Err(
            "does not allow this proxy; add its host to the provider's allowedHosts".into(),
        );
    }
    let address = server.host().and_then(hosts::parse_ip);
    let is_local = address.is_some_and(|it| it.is_loopback()) && own_proxy.is_none();
    if server.scheme_str() == Some("http") && !is_local && !provider.allows_http {
        return Err(
            "sends no token without TLS; use https://, or set the provider's allowHTTP".into(),
        );
    }
    match cluster.insecure_skip_tls_verify {
        Some(true) => Err("sends no token to a server whose certificate is not verified".into()),
        _ => Ok(()),
    }
}

fn extension<'a>(cluster: &'a Cluster, name: &str) -> Option<&'a Value> {
    let mut all = cluster.extensions.iter().flatten();
    all.find(|it| it.name == name).map(|it| &it.extension)
}

fn decode_extension<T: DeserializeOwned + Default>(
    cluster: &Cluster,
    name: &str,
) -> Result<T, String> {
    let found = extension(cluster, name).map(T::deserialize);
    let found = found.unwrap_or_else(|| Ok(T::default()));
    found.map_err(|_| format!("can't read the cluster's extension {name}; correct it"))
}

/// Many flags and variables of the clouds' programs choose where the Pod's own credentials go, or which code runs.
fn added_args(provider: &Provider, cluster: &Cluster) -> Result<Vec<String>, String> {
    if provider.args_policy == ArgsPolicy::Ignore {
        return Ok(Vec::new());
    }
    let added: Vec<String> = decode_extension(cluster, ARGS_EXTENSION)?;
    let flags = added.iter().filter(|arg| arg.starts_with('-'));
    let mut flags = flags.map(|flag| flag.split_once('=').map_or(flag.as_str(), |(name, _)| name));
    match flags.find(|name| !provider.allowed_flags.iter().any(|it| it == name)) {
        Some(name) => Err(format!(
            "does not let a cluster add the flag {name:?}; add it to the provider's allowedFlags"
        )),
        None => Ok(added),
    }
}

fn added_variables(
    provider: &Provider,
    cluster: &Cluster,
) -> Result<BTreeMap<String, String>, String> {
    if provider.env_policy == EnvPolicy::Ignore {
        return Ok(BTreeMap::new());
    }
    let added: BTreeMap<String, String> = decode_extension(cluster, ENV_EXTENSION)?;
    match added
        .keys()
        .find(|name| !provider.allowed_env.contains(name))
    {
        Some(name) => Err(format!(
            "does not let a cluster set the variable {name:?}; add it to the provider's allowedEnv"
        )),
        None => Ok(added),
    }
}

/// A value stays one word that is no flag, also if the program is a shell.
fn resolve_variable(
    variable: &ProviderVariable<'_>,
    target: TokenTarget<'_>,
) -> Result<String, String> {
    let (value, what) = match variable {
        ProviderVariable::MemberName => (target.member, "the name of a cluster".to_owned()),
        ProviderVariable::Config(key) => (
            extension(target.cluster, CONFIG_EXTENSION).and_then(|config| config[key].as_str()),
            format!("the cluster's setting {key}"),
        ),
    };
    let value = value.ok_or_else(|| format!("needs {what}, which is not set"))?;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/@+=,".contains(&byte);
    let starts_plainly = value.starts_with(|letter: char| letter.is_ascii_alphanumeric());
    match starts_plainly && value.bytes().all(is_plain) && !value.contains("..") {
        true => Ok(value.to_owned()),
        false => Err(format!(
            "can't use {what}: it must begin with a letter or digit, and have only those and -_.:/@+=,"
        )),
    }
}

fn exec_info(provider: &Provider, cluster: &Cluster) -> String {
    let mut spec = json!({ "interactive": false });
    if provider.provide_cluster_info {
        let mut about = json!({ "server": cluster.server });
        for (key, value) in [
            (
                "certificate-authority-data",
                json!(cluster.certificate_authority_data),
            ),
            ("tls-server-name", json!(cluster.tls_server_name)),
            ("proxy-url", json!(cluster.proxy_url)),
            ("config", json!(extension(cluster, CONFIG_EXTENSION))),
        ] {
            if !value.is_null() {
                about[key] = value;
            }
        }
        spec["cluster"] = about;
    }
    json!({ "apiVersion": provider.api_version, "kind": "ExecCredential", "spec": spec })
        .to_string()
}
