//! Reads sources and their credentials, from an API server or from a kubeconfig.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ApiResource, DynamicObject, ListParams};
use kube::config::{AuthInfo, Kubeconfig};
use kube::{Client, ResourceExt};
use windlass_api::ObjectKey;
use windlass_cluster::cache::once;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, ConnectError, kubeconfig, parse_stored_kubeconfig};

use super::outcome::{SourceOutcome, SourceState};
use super::settings::{Mode, Settings};
use super::source::{Phase, Source, SourceKind, fingerprint};
use super::{argo_cd, cluster_api, name};
use crate::kubernetes::dynamic_api;

pub enum Origin {
    Server(Client),
    Contexts(Box<Kubeconfig>),
}

impl Origin {
    /// Lists all sources once.
    pub async fn list(&self, settings: &Settings) -> Result<Vec<Source>, String> {
        let client = match self {
            Self::Server(client) => client,
            Self::Contexts(config) => return Ok(contexts(config)),
        };
        let mut sources = Vec::new();
        for namespace in &settings.namespaces {
            sources.extend(list(client, settings, namespace).await?);
        }
        Ok(sources)
    }

    /// Reads a source's credentials. The caller uses them and drops them.
    pub async fn credentials(
        &self,
        settings: &Settings,
        key: &ObjectKey,
    ) -> Result<Kubeconfig, SourceOutcome> {
        let client = match self {
            Self::Server(client) => client,
            Self::Contexts(config) => return Ok(in_context(config, &key.name)),
        };
        let name = match settings.kind {
            SourceKind::ClusterApi => format!("{}{}", key.name, cluster_api::SECRET_SUFFIX),
            _ => key.name.clone(),
        };
        let secrets = dynamic_api(client, &secret_resource(), &key.namespace);
        let secret = secrets.get(&name).await.map_err(|error| {
            let why = ApiError::from_kube(error);
            let message = format!("reading Secret {}/{name} failed: {why}", key.namespace);
            SourceState::Failed.because("JoinFailed", message)
        })?;
        let config = match settings.kind {
            SourceKind::ClusterApi => stored_kubeconfig(&secret),
            _ => argo_cd::kubeconfig(&secret),
        };
        let config = config.map_err(|why| SourceState::Refused.because("InvalidSource", why))?;
        permit(settings, key, &config)?;
        Ok(config)
    }
}

/// Reads the kubeconfig that the sources come from.
pub fn read(files: &Files) -> Result<Kubeconfig, String> {
    let config = files.read()?;
    match config.contexts.is_empty() {
        true => Err(format!("the kubeconfig {files} has no context")),
        false => Ok(config),
    }
}

pub fn secret_resource() -> ApiResource {
    ApiResource::erase::<Secret>(&())
}

/// The label selector for the sources.
pub fn selector(settings: &Settings) -> String {
    let own = (settings.kind == SourceKind::ArgoCd).then_some(argo_cd::SELECTOR);
    let parts: Vec<&str> = own
        .into_iter()
        .chain(settings.selector.as_deref())
        .collect();
    parts.join(",")
}

/// The kind of the sources, in a version that the server has and that this account can list.
pub async fn served(
    client: &Client,
    settings: &Settings,
    namespace: &str,
) -> Result<ApiResource, String> {
    let resources = match settings.kind {
        SourceKind::ClusterApi => cluster_api::resources(),
        _ => vec![secret_resource()],
    };
    let one = ListParams::default().labels(&selector(settings)).limit(1);
    for resource in resources {
        let api = dynamic_api(client, &resource, namespace);
        match api.list_metadata(&one).await.map_err(ApiError::from_kube) {
            Ok(_) => return Ok(resource),
            Err(ApiError::NotFound(_)) => {}
            Err(error) => return Err(unlisted(&resource.plural, namespace, &error)),
        }
    }
    Err(
        "the source cluster has no CustomResourceDefinition clusters.cluster.x-k8s.io in version v1beta2 or v1beta1; \
         install Cluster API there, or choose the management cluster with --source-kubeconfig or --source-context"
            .to_owned(),
    )
}

pub fn unlisted(plural: &str, namespace: &str, error: &ApiError) -> String {
    let why = error.message();
    format!("listing {plural} in namespace {namespace} of the source cluster failed: {why}")
}

/// Removes the credentials from a source's object.
pub fn trim(kind: SourceKind) -> Option<fn(&mut DynamicObject)> {
    match kind {
        SourceKind::ArgoCd => Some(argo_cd::trim),
        _ => None,
    }
}

/// Reads an object after [`trim`]. The objects in a list of a built-in kind have no API version.
pub fn source(kind: SourceKind, api_version: &str, object: &DynamicObject) -> Option<Source> {
    let source = match kind {
        SourceKind::ClusterApi => cluster_api::source(object),
        _ => argo_cd::source(object),
    };
    Some(Source {
        api_version: Some(api_version.to_owned()),
        ..source?
    })
}

/// The Cluster that a Secret has credentials for, and the version of these.
pub fn secret_version(secret: &impl ResourceExt) -> Option<(ObjectKey, String)> {
    let name = secret.name_any();
    let cluster = name.strip_suffix(cluster_api::SECRET_SUFFIX)?;
    Some((
        ObjectKey::namespaced(secret.namespace()?, cluster),
        format!("{}/{}", secret.uid()?, secret.resource_version()?),
    ))
}

async fn list(
    client: &Client,
    settings: &Settings,
    namespace: &str,
) -> Result<Vec<Source>, String> {
    let resource = served(client, settings, namespace).await?;
    let api = dynamic_api(client, &resource, namespace);
    let found = once::list(&api, Some(&selector(settings))).await;
    let objects = found.and_then(once::Found::complete);
    let objects = objects.map_err(|error| unlisted(&resource.plural, namespace, &error))?;
    let mut versions = BTreeMap::new();
    if settings.kind == SourceKind::ClusterApi {
        let secrets: Api<Secret> = Api::namespaced(client.clone(), namespace);
        let found = secrets.list_metadata(&ListParams::default()).await;
        let found = found.map_err(|e| unlisted("secrets", namespace, &ApiError::from_kube(e)))?;
        versions.extend(found.items.iter().filter_map(secret_version));
    }
    let read = |mut object: DynamicObject| {
        if let Some(trim) = trim(settings.kind) {
            trim(&mut object);
        }
        let mut source = source(settings.kind, &resource.api_version, &object)?;
        source.version = source.version.or_else(|| versions.remove(&source.key));
        Some(source)
    };
    Ok(objects.into_iter().filter_map(read).collect())
}

fn contexts(config: &Kubeconfig) -> Vec<Source> {
    let source = |context: &String| {
        let server = kubeconfig::server(&in_context(config, context));
        Source {
            key: ObjectKey::cluster(context),
            uid: None,
            api_version: None,
            name: name::of(None, context),
            labels: BTreeMap::new(),
            annotations: BTreeMap::new(),
            phase: Phase::Ready,
            version: Some(fingerprint(&server.unwrap_or_default())),
        }
    };
    let names = config.contexts.iter().map(|context| &context.name);
    names.map(source).collect()
}

fn in_context(config: &Kubeconfig, context: &str) -> Kubeconfig {
    Kubeconfig {
        current_context: Some(context.to_owned()),
        ..config.clone()
    }
}

/// The kubeconfig in a Secret of Cluster API. The parser's message is dropped, because it may quote a credential.
fn stored_kubeconfig(secret: &DynamicObject) -> Result<Kubeconfig, String> {
    let text = argo_cd::entry(secret, cluster_api::SECRET_KEY);
    let config = Kubeconfig::from_yaml(&text).ok();
    let config = config.filter(|config| kubeconfig::server(config).is_some());
    config.ok_or_else(|| {
        format!(
            "the key {} of Secret {} must have a kubeconfig with a current context and a server",
            cluster_api::SECRET_KEY,
            ObjectKey::of(secret)
        )
    })
}

/// Whoever can write a source must not be able to run programs in this process's Pod, or to read its token.
fn permit(settings: &Settings, key: &ObjectKey, config: &Kubeconfig) -> Result<(), SourceOutcome> {
    if settings.mode == Mode::Once {
        return Ok(());
    }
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
        Mode::DryRun => SourceState::Waiting.because(
            "NotChecked",
            format!("{needs}, which a dry run does not use"),
        ),
        _ => SourceState::Refused.because(
            "NeedsProgramOrFile",
            format!(
                "{needs}, which this process never uses; if you trust the source, import it from your machine. \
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
