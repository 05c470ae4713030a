//! Reads sources and their credentials, from an API server or from a kubeconfig.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ApiResource, DynamicObject, ListParams};
use kube::config::Kubeconfig;
use kube::{Client, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::registry::reasons;
use windlass_cluster::cache::once;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, kubeconfig};

use super::outcome::{SourceOutcome, SourceState};
use super::settings::Settings;
use super::source::{ClusterSource, OfferedAccess, SourceKind, SourcePhase, fingerprint};
use super::{argo_cd, cluster_api, cluster_profile, name};

pub(crate) enum SourceReader {
    Server(Client),
    Contexts(Box<Kubeconfig>),
}

impl SourceReader {
    /// Lists all sources once.
    pub(super) async fn list(&self, settings: &Settings) -> Result<Vec<ClusterSource>, String> {
        let client = match self {
            Self::Server(client) => client,
            Self::Contexts(config) => return Ok(sources_from_contexts(config)),
        };
        let mut sources = Vec::new();
        for namespace in &settings.namespaces {
            sources.extend(list(client, settings, namespace).await?);
        }
        Ok(sources)
    }

    /// Reads a source's address and credentials. The caller uses them and drops them.
    pub(crate) async fn read_offered_access(
        &self,
        settings: &Settings,
        source: &ClusterSource,
    ) -> Result<OfferedAccess, SourceOutcome> {
        let key = &source.key;
        let client = match self {
            Self::Server(client) => client,
            Self::Contexts(config) => {
                return Ok(OfferedAccess::Kubeconfig(Box::new(with_current_context(
                    config, &key.name,
                ))));
            }
        };
        let (resource, name) = match settings.kind {
            SourceKind::ClusterApi => (None, format!("{}{}", key.name, cluster_api::SECRET_SUFFIX)),
            SourceKind::ClusterProfile => {
                let mut all = cluster_profile::resources().into_iter();
                (
                    all.find(|it| Some(&it.api_version) == source.api_version.as_ref()),
                    key.name.clone(),
                )
            }
            _ => (None, key.name.clone()),
        };
        let resource = resource.unwrap_or_else(secret_resource);
        let object = dynamic_api(client, &resource, &key.namespace)
            .get(&name)
            .await;
        let object = object.map_err(|error| {
            let why = ApiError::from_kube(error);
            let message = format!(
                "reading {} {}/{name} failed: {why}",
                resource.kind, key.namespace
            );
            SourceState::Failed.to_outcome(reasons::JOIN_FAILED, message)
        })?;
        let boxed = |config| OfferedAccess::Kubeconfig(Box::new(config));
        let offer = match settings.kind {
            SourceKind::ClusterApi => stored_kubeconfig(&object).map(boxed),
            SourceKind::ClusterProfile => cluster_profile::offered_access(&object),
            _ => argo_cd::kubeconfig(&object).map(boxed),
        };
        offer.map_err(|why| SourceState::Refused.to_outcome(reasons::INVALID_SOURCE, why))
    }
}

/// Reads the kubeconfig that the sources come from.
pub(crate) fn read_kubeconfig(files: &Files) -> Result<Kubeconfig, String> {
    let config = files.read()?;
    match config.contexts.is_empty() {
        true => Err(format!("the kubeconfig {files} has no context")),
        false => Ok(config),
    }
}

pub(crate) fn secret_resource() -> ApiResource {
    ApiResource::erase::<Secret>(&())
}

/// The label selector for the sources.
pub(crate) fn selector(settings: &Settings) -> String {
    let own = (settings.kind == SourceKind::ArgoCd).then_some(argo_cd::SELECTOR);
    let parts: Vec<&str> = own
        .into_iter()
        .chain(settings.selector.as_deref())
        .collect();
    parts.join(",")
}

/// The kind of the sources, in a version that the server has and that this account can list.
pub(crate) async fn find_served_resource(
    client: &Client,
    settings: &Settings,
    namespace: &str,
) -> Result<ApiResource, String> {
    let resources = match settings.kind {
        SourceKind::ClusterApi => cluster_api::resources(),
        SourceKind::ClusterProfile => cluster_profile::resources(),
        _ => vec![secret_resource()],
    };
    let one = ListParams::default().labels(&selector(settings)).limit(1);
    for resource in resources {
        let api = dynamic_api(client, &resource, namespace);
        match api.list_metadata(&one).await.map_err(ApiError::from_kube) {
            Ok(_) => return Ok(resource),
            Err(ApiError::NotFound(_)) => {}
            Err(error) => return Err(list_error_message(&resource.plural, namespace, &error)),
        }
    }
    let missing = match settings.kind {
        SourceKind::ClusterProfile => {
            "clusterprofiles.multicluster.x-k8s.io in version v1alpha1 or v1alpha2; install it there, or choose another"
        }
        _ => {
            "clusters.cluster.x-k8s.io in version v1beta2 or v1beta1; install Cluster API there, or choose the management"
        }
    };
    Err(format!(
        "the source cluster has no CustomResourceDefinition {missing} cluster with --source-kubeconfig or --source-context"
    ))
}

pub(crate) fn list_error_message(plural: &str, namespace: &str, error: &ApiError) -> String {
    let why = error.message();
    format!("listing {plural} in namespace {namespace} of the source cluster failed: {why}")
}

/// Removes the credentials from a source's object.
pub(crate) fn credential_redactor(kind: SourceKind) -> Option<fn(&mut DynamicObject)> {
    match kind {
        SourceKind::ArgoCd => Some(argo_cd::redact_credentials),
        _ => None,
    }
}

/// Reads an object after [`redact_credentials`]. The objects in a list of a built-in kind have no API version.
pub(crate) fn parse_source(
    kind: SourceKind,
    api_version: &str,
    object: &DynamicObject,
) -> Option<ClusterSource> {
    let source = match kind {
        SourceKind::ClusterApi => cluster_api::parse_source(object),
        SourceKind::ClusterProfile => cluster_profile::parse_source(object),
        _ => argo_cd::parse_source(object),
    };
    Some(ClusterSource {
        api_version: Some(api_version.to_owned()),
        ..source?
    })
}

/// The Cluster that a Secret has credentials for, and the version of these.
pub(crate) fn secret_version(secret: &impl ResourceExt) -> Option<(ObjectKey, String)> {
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
) -> Result<Vec<ClusterSource>, String> {
    let resource = find_served_resource(client, settings, namespace).await?;
    let api = dynamic_api(client, &resource, namespace);
    let found = once::list(&api, Some(&selector(settings))).await;
    let objects = found.and_then(once::Found::complete);
    let objects =
        objects.map_err(|error| list_error_message(&resource.plural, namespace, &error))?;
    let mut versions = BTreeMap::new();
    if settings.kind == SourceKind::ClusterApi {
        let secrets: Api<Secret> = Api::namespaced(client.clone(), namespace);
        let found = secrets.list_metadata(&ListParams::default()).await;
        let found =
            found.map_err(|e| list_error_message("secrets", namespace, &ApiError::from_kube(e)))?;
        versions.extend(found.items.iter().filter_map(secret_version));
    }
    let read = |mut object: DynamicObject| {
        if let Some(trim) = credential_redactor(settings.kind) {
            trim(&mut object);
        }
        let mut source = parse_source(settings.kind, &resource.api_version, &object)?;
        source.version = source.version.or_else(|| versions.remove(&source.key));
        Some(source)
    };
    Ok(objects.into_iter().filter_map(read).collect())
}

fn sources_from_contexts(config: &Kubeconfig) -> Vec<ClusterSource> {
    let source = |context: &String| {
        let server = kubeconfig::server(&with_current_context(config, context));
        ClusterSource {
            key: ObjectKey::cluster(context),
            uid: None,
            api_version: None,
            name: name::choose_name(None, context),
            labels: BTreeMap::new(),
            annotations: BTreeMap::new(),
            phase: SourcePhase::Ready,
            version: Some(fingerprint(&server.unwrap_or_default())),
        }
    };
    let names = config.contexts.iter().map(|context| &context.name);
    names.map(source).collect()
}

pub(crate) fn with_current_context(config: &Kubeconfig, context: &str) -> Kubeconfig {
    Kubeconfig {
        current_context: Some(context.to_owned()),
        ..config.clone()
    }
}

/// The kubeconfig in a Secret of Cluster API. The parser's message is dropped, because it may quote a credential.
fn stored_kubeconfig(secret: &DynamicObject) -> Result<Kubeconfig, String> {
    let text = argo_cd::secret_value(secret, cluster_api::SECRET_KEY);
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
