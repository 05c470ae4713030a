//! Reads the cluster Secrets of Argo CD.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kube::ResourceExt;
use kube::api::DynamicObject;
use kube::config::Kubeconfig;
use serde_json::{Value, json};
use url::Url;
use windlass_api::labels;
use windlass_api::registry::reasons;
use windlass_cluster::providers::CONFIG_EXTENSION;

use super::cloud::{API_VERSION, ARGO_CD_PROGRAM};
use super::outcome::SourceState;
use super::source::{ClusterSource, SourcePhase, fingerprint};

pub(crate) const SELECTOR: &str = "argocd.argoproj.io/secret-type=cluster";

/// The text under a key of a Secret. Empty if there is none.
pub(crate) fn secret_value(secret: &DynamicObject, key: &str) -> String {
    let encoded = secret.data["data"][key].as_str().unwrap_or_default();
    let bytes = STANDARD.decode(encoded).unwrap_or_default();
    windlass_files::text(&bytes).trim().to_owned()
}

/// Replaces the credentials with their fingerprint, so that no cache has them.
pub(crate) fn redact_credentials(secret: &mut DynamicObject) {
    let whole = [
        secret_value(secret, "server"),
        secret_value(secret, "config"),
    ]
    .concat();
    let version = fingerprint(&(secret.uid().unwrap_or_default() + &whole));
    let data = &secret.data["data"];
    secret.data = json!({
        "version": version,
        "data": { "name": data["name"], "server": data["server"], "namespaces": data["namespaces"] },
    });
    secret
        .annotations_mut()
        .remove(labels::KUBECTL_LAST_APPLIED);
}

/// Reads a Secret after [`redact_credentials`]. One that is being deleted counts as gone: that says nothing about the
/// cluster.
pub(crate) fn parse_source(secret: &DynamicObject) -> Option<ClusterSource> {
    if secret.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let name = Some(secret_value(secret, "name")).filter(|name| !name.is_empty());
    let name = name.unwrap_or_else(|| secret.name_any());
    Some(ClusterSource {
        version: secret.data["version"].as_str().map(str::to_owned),
        ..ClusterSource::of(secret, &name, phase(secret))
    })
}

fn phase(secret: &DynamicObject) -> SourcePhase {
    let server = secret_value(secret, "server");
    let namespaces = secret_value(secret, "namespaces");
    SourcePhase::Excluded(if server.is_empty() {
        SourceState::Refused.to_outcome(
            reasons::INVALID_SOURCE,
            "the Secret has no server; add that key",
        )
    } else if is_in_cluster(&server) {
        SourceState::Skipped.to_outcome(
            reasons::IN_CLUSTER,
            "this is Argo CD's entry for its own cluster, whose address works only there",
        )
    } else if namespaces.split(',').any(|one| !one.trim().is_empty()) {
        SourceState::Refused.to_outcome(
            reasons::RESTRICTED_TO_NAMESPACES,
            "Argo CD may manage only some namespaces of this cluster, but the hub would get rights in all; to grant \
             those, run: windlass join NAME --member-context CONTEXT",
        )
    } else {
        return SourcePhase::Ready;
    })
}

fn host(server: &str) -> Option<String> {
    let address = server.split_once("://").map_or(server, |(_, rest)| rest);
    let url = Url::parse(&format!("https://{address}")).ok()?;
    Some(url.host_str()?.trim_end_matches('.').to_owned())
}

fn is_in_cluster(server: &str) -> bool {
    host(server).is_some_and(|host| {
        ["kubernetes", "kubernetes.default", "kubernetes.default.svc"].contains(&host.as_str())
            || host.starts_with("kubernetes.default.svc.")
    })
}

/// A field of a JSON object. Argo CD ignores the case of field names, and treats an empty text as unset.
fn field_ignoring_case<'a>(object: &'a Value, name: &str) -> &'a Value {
    let mut fields = object.as_object().into_iter().flatten();
    let found = fields.find(|(key, value)| key.eq_ignore_ascii_case(name) && **value != "");
    found.map_or(&Value::Null, |(_, value)| value)
}

/// The kubeconfig that is equivalent to a Secret. An error never quotes the Secret.
pub(crate) fn kubeconfig(secret: &DynamicObject) -> Result<Kubeconfig, String> {
    let (server, text) = (
        secret_value(secret, "server"),
        secret_value(secret, "config"),
    );
    if text.is_empty() {
        return Err("the Secret has no config".to_owned());
    }
    let config: Value = serde_json::from_str(&text).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        format!("the Secret's config is not JSON, at line {line}, column {column}")
    })?;
    if !config.is_object() {
        return Err("the Secret's config is not a JSON object".to_owned());
    }
    let tls = field_ignoring_case(&config, "tlsClientConfig");
    // The output of base64 has line breaks, which Argo CD ignores.
    let joined = |value: &Value| match value.as_str() {
        Some(text) => text.split_whitespace().collect::<String>().into(),
        None => value.clone(),
    };
    let settings =
        field_ignoring_case(field_ignoring_case(&config, "execProviderConfig"), "config");
    let settings = Some(settings).filter(|it| !it.is_null());
    let cluster = json!({
        "server": server.trim_end_matches('/'),
        "certificate-authority-data": joined(field_ignoring_case(tls, "caData")),
        "insecure-skip-tls-verify": field_ignoring_case(tls, "insecure"),
        "tls-server-name": field_ignoring_case(tls, "serverName"),
        "proxy-url": field_ignoring_case(&config, "proxyUrl"),
        "extensions": settings.map(|it| json!([{ "name": CONFIG_EXTENSION, "extension": it }])),
    });
    let user = json!({
        "username": field_ignoring_case(&config, "username"),
        "password": field_ignoring_case(&config, "password"),
        "token": joined(field_ignoring_case(&config, "bearerToken")),
        "client-certificate-data": joined(field_ignoring_case(tls, "certData")),
        "client-key-data": joined(field_ignoring_case(tls, "keyData")),
        "exec": exec_plugin(&config),
    });
    super::source::build_kubeconfig(&cluster, &user)
        .map_err(|_| "a field of the Secret's config has the wrong type".to_owned())
}

/// The credential plugin, if the entry needs one.
fn exec_plugin(config: &Value) -> Value {
    let (aws, exec) = (
        field_ignoring_case(config, "awsAuthConfig"),
        field_ignoring_case(config, "execProviderConfig"),
    );
    if !aws.is_null() {
        return aws_exec_plugin(aws);
    }
    if exec.is_null() {
        return Value::Null;
    }
    let variables = field_ignoring_case(exec, "env")
        .as_object()
        .into_iter()
        .flatten();
    let variables = variables.map(|(name, value)| json!({ "name": name, "value": value }));
    json!({
        "apiVersion": field_ignoring_case(exec, "apiVersion"),
        "command": field_ignoring_case(exec, "command"),
        "args": field_ignoring_case(exec, "args"),
        "env": variables.collect::<Vec<_>>(),
        "provideClusterInfo": *field_ignoring_case(exec, "provideClusterInfo") == true,
        "interactiveMode": "Never",
    })
}

/// Argo CD turns these fields into a command line of its own program.
fn aws_exec_plugin(aws: &Value) -> Value {
    let mut args = vec!["aws"];
    for (flag, value) in [
        (
            "--cluster-name",
            field_ignoring_case(aws, "clusterName").as_str(),
        ),
        ("--role-arn", field_ignoring_case(aws, "roleARN").as_str()),
        ("--profile", field_ignoring_case(aws, "profile").as_str()),
    ] {
        args.extend(value.into_iter().flat_map(|value| [flag, value]));
    }
    json!({
        "apiVersion": API_VERSION,
        "command": ARGO_CD_PROGRAM,
        "args": args,
        "interactiveMode": "Never",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(entries: &[(&str, &str)]) -> DynamicObject {
        let mut secret = json!({ "metadata": { "name": "cluster-1", "uid": "u" } });
        for (key, value) in entries {
            secret["data"][key] = STANDARD.encode(value).into();
        }
        serde_json::from_value(secret).unwrap()
    }

    fn read(entries: &[(&str, &str)]) -> ClusterSource {
        let mut secret = secret(entries);
        redact_credentials(&mut secret);
        assert!(secret.data["data"]["config"].is_null());
        parse_source(&secret).unwrap()
    }

    fn converted(server: &str, config: &str) -> Result<Value, String> {
        let secret = secret(&[("server", server), ("config", config)]);
        kubeconfig(&secret).map(|config| serde_json::to_value(config).unwrap())
    }

    #[test]
    fn own_and_restricted_entries_are_excluded() {
        for (server, namespaces, expected) in [
            ("https://a\n", "", None),
            ("https://a", " , \n", None),
            ("https://kubernetes.default.example.com", "", None),
            ("https://a", "shop", Some("RestrictedToNamespaces")),
            ("https://kubernetes.default.svc", "", Some("InCluster")),
            ("https://Kubernetes.default.svc:443/", "", Some("InCluster")),
            ("kubernetes.default.svc.a.local", "", Some("InCluster")),
            ("", "", Some("InvalidSource")),
        ] {
            let reason = match read(&[("server", server), ("namespaces", namespaces)]).phase {
                SourcePhase::Excluded(outcome) => Some(outcome.reason),
                _ => None,
            };
            assert_eq!(reason, expected, "{server} {namespaces}");
        }
    }

    #[test]
    fn version_changes_only_with_the_address_or_credentials() {
        let of =
            |name, server, config| read(&[("name", name), ("server", server), ("config", config)]);
        let first = of("", "a", "{}");
        assert_eq!(first.name.as_deref(), Ok("cluster-1"));
        assert_eq!(first.version, of("b", "a", "{}").version);
        assert_ne!(first.version, of("", "b", "{}").version);
        assert_ne!(first.version, of("", "a", "{ }").version);
    }

    #[test]
    fn config_is_read_as_leniently_as_argo_cd_reads_it() {
        for config in [
            r#"{"bearerToken": "t", "tlsClientConfig": {"insecure": false, "caData": "Y2E="}}"#,
            r#"{"BearerToken": "t\n", "tlsclientconfig": {"CAData": "Y2\r\nE=\n"}}"#,
            r#"{"bearerToken": "t", "username": "", "proxyUrl": "", "awsAuthConfig": null, "other": 1,
                "tlsClientConfig": {"caData": "Y2E=", "certData": null, "keyData": ""}}"#,
            "\u{feff}{\"bearerToken\": \"t\",\r\n\"tlsClientConfig\": {\"caData\": \"Y2E=\"}}\r\n",
        ] {
            let found = converted("https://a/\n", config).unwrap();
            assert_eq!(found["users"][0]["user"], json!({ "token": "t" }));
            let cluster = &found["clusters"][0]["cluster"];
            assert_eq!(cluster["server"], "https://a");
            assert_eq!(cluster["certificate-authority-data"], "Y2E=");
            assert_eq!(cluster["proxy-url"], Value::Null);
        }
    }

    #[test]
    fn invalid_config_is_not_quoted() {
        for config in [
            "",
            "bearerToken: hidden",
            r#"{"bearerToken": "hidden",}"#,
            r#""hidden""#,
            r#"{"tlsClientConfig": {"insecure": "hidden"}}"#,
        ] {
            let error = converted("https://a", config).unwrap_err();
            assert!(error.contains("config") && !error.contains("hidden"));
        }
    }

    #[test]
    fn aws_and_exec_entries_become_credential_plugins() {
        let exec =
            |server, config| converted(server, config).unwrap()["users"][0]["user"]["exec"].take();
        let aws = exec(
            "https://A1.gr7.eu-west-1.eks.amazonaws.com",
            r#"{"awsAuthConfig": {"clusterName": "shop", "roleARN": "r"}}"#,
        );
        let expected = "aws --cluster-name shop --role-arn r";
        assert_eq!(aws["args"], json!(Vec::from_iter(expected.split(' '))));
        let other = exec(
            "https://a",
            r#"{"execProviderConfig": {"command": "c", "args": ["x"], "env": {"A": "b"}}}"#,
        );
        assert_eq!(other["command"], "c");
        assert_eq!(other["env"], json!([{ "name": "A", "value": "b" }]));
    }
}
