//! The file that maps names to programs. It has the format of SIG Multicluster's access providers, plus the hosts and
//! limits of each. An error never quotes a value, because `env` may have a secret.

use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;
use windlass_api::hosts::AllowedHosts;

const API_VERSIONS: [&str; 2] = [
    "client.authentication.k8s.io/v1",
    "client.authentication.k8s.io/v1beta1",
];
const MEMBER_NAME: &str = "MEMBER-CLUSTER-NAME";
const CONFIG_KEY: &str = "CONFIG-KEY-";

/// A valid entry of the file.
pub(super) struct Provider {
    pub name: String,
    pub api_version: String,
    pub command: String,
    pub args: Vec<String>,
    pub env: Vec<EnvVar>,
    pub provide_cluster_info: bool,
    pub args_policy: ArgsPolicy,
    pub env_policy: EnvPolicy,
    /// The flags and environment variables that a cluster may add.
    pub allowed_flags: Vec<String>,
    pub allowed_env: Vec<String>,
    pub hosts: AllowedHosts,
    pub allows_http: bool,
    pub timeout: Duration,
    pub max_concurrent: usize,
}

/// What happens to the arguments in a cluster's extension.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub(super) enum ArgsPolicy {
    #[default]
    #[serde(alias = "")]
    Ignore,
    Append,
}

/// What happens to the environment variables in a cluster's extension.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub(super) enum EnvPolicy {
    #[default]
    #[serde(alias = "")]
    Ignore,
    AppendIfNotExists,
    Replace,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EnvVar {
    pub name: String,
    pub value: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ProviderFileEntry {
    name: String,
    exec_config: ExecConfig,
    #[serde(rename = "profileSourcedCLIArgsPolicy")]
    args_policy: Option<ArgsPolicy>,
    #[serde(rename = "profileSourcedEnvVarsPolicy")]
    env_policy: Option<EnvPolicy>,
    allowed_flags: Option<Vec<String>>,
    allowed_env: Option<Vec<String>>,
    allowed_hosts: Option<Vec<String>>,
    #[serde(default, rename = "allowHTTP")]
    allow_http: bool,
    timeout_seconds: Option<u64>,
    max_concurrent: Option<usize>,
}

/// Go programs write further fields, such as `installHint`, that have no meaning here.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ExecConfig {
    api_version: Option<String>,
    command: String,
    args: Option<Vec<String>>,
    env: Option<Vec<EnvVar>>,
    provide_cluster_info: Option<bool>,
}

/// A variable in an argument or in the value of an environment variable.
pub(super) enum ProviderVariable<'a> {
    MemberName,
    /// A key of the cluster's settings for the program.
    Config(&'a str),
}

/// Replaces the variables in a text. Other text of the same form stays, because a shell script may need it.
pub(super) fn expand_variables(
    text: &str,
    value: impl Fn(ProviderVariable<'_>) -> Result<String, String>,
) -> Result<String, String> {
    let mut parts = text.split("${");
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('}').unwrap_or(("", part));
        expanded += &match (name, name.strip_prefix(CONFIG_KEY)) {
            (MEMBER_NAME, _) => value(ProviderVariable::MemberName)? + rest,
            (_, Some(key)) => value(ProviderVariable::Config(key))? + rest,
            _ => format!("${{{part}"),
        };
    }
    Ok(expanded)
}

pub(super) fn parse(documents: &[Value]) -> Result<Vec<Provider>, String> {
    let entries = match documents {
        [file] => file["providers"].as_array(),
        _ => None,
    };
    let entries =
        entries.ok_or("the file must be one document with a list under the key providers")?;
    let mut providers: Vec<Provider> = Vec::new();
    for (at, entry) in entries.iter().enumerate() {
        let provider =
            ProviderFileEntry::deserialize(entry).map_err(|error| redact_parse_error(&error));
        let provider = provider.and_then(Provider::new);
        let provider = provider.map_err(|why| format!("providers[{at}]: {why}"))?;
        if providers.iter().any(|other| other.name == provider.name) {
            return Err(format!("two providers have the name {}", provider.name));
        }
        providers.push(provider);
    }
    Ok(providers)
}

fn redact_parse_error(error: &serde_json::Error) -> String {
    let text = error.to_string();
    match text.rsplit_once(", expected ") {
        Some((_, expected)) if text.starts_with("invalid ") => {
            format!("a field has the wrong type; expected {expected}")
        }
        _ => text,
    }
}

impl Provider {
    fn new(entry: ProviderFileEntry) -> Result<Self, String> {
        let exec = entry.exec_config;
        let api_version = exec.api_version.filter(|version| !version.is_empty());
        let api_version = api_version.unwrap_or_else(|| API_VERSIONS[0].to_owned());
        let hosts = entry.allowed_hosts.unwrap_or_default();
        let seconds = entry.timeout_seconds.unwrap_or(30);
        let max_concurrent = entry.max_concurrent.unwrap_or(8);
        let mistakes = [
            (entry.name.is_empty(), "name is empty"),
            (exec.command.is_empty(), "execConfig.command is empty"),
            (
                !API_VERSIONS.contains(&api_version.as_str()),
                "execConfig.apiVersion must be client.authentication.k8s.io/v1 or v1beta1",
            ),
            (
                hosts.is_empty(),
                "allowedHosts must list the hosts that the provider's tokens may go to",
            ),
            (
                !(1..=300).contains(&seconds),
                "timeoutSeconds must be from 1 to 300",
            ),
            (
                !(1..=256).contains(&max_concurrent),
                "maxConcurrent must be from 1 to 256",
            ),
        ];
        if let Some((_, mistake)) = mistakes.iter().find(|(is_made, _)| *is_made) {
            return Err((*mistake).to_owned());
        }
        Ok(Self {
            name: entry.name,
            api_version,
            command: exec.command,
            args: exec.args.unwrap_or_default(),
            env: exec.env.unwrap_or_default(),
            provide_cluster_info: exec.provide_cluster_info.unwrap_or_default(),
            args_policy: entry.args_policy.unwrap_or_default(),
            env_policy: entry.env_policy.unwrap_or_default(),
            allowed_flags: entry.allowed_flags.unwrap_or_default(),
            allowed_env: entry.allowed_env.unwrap_or_default(),
            hosts: AllowedHosts::new(&hosts)?,
            allows_http: entry.allow_http,
            timeout: Duration::from_secs(seconds),
            max_concurrent,
        })
    }
}
