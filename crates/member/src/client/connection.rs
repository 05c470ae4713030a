//! The connection to one cluster.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client};
use parking_lot::Mutex;
use serde_json::Value;
use windlass_api::work::AppliedResourceMeta;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Discovery, Gate, Writer};
use windlass_objects::manifest::ManifestId;
use windlass_objects::services::resolves_sidecar_ports;
use windlass_objects::volumes::Owner;

use crate::client::applier::Applier;
use crate::client::writer::MemberWriter;
use crate::rules::inventory::id_of;
use crate::rules::marks::FIELD_MANAGER;

/// How long the server may take to show that it is reachable.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);
/// Owners are remembered beyond their deletion, up to this number.
const MAX_KNOWN_OWNERS: usize = 10_000;

/// An object, and its kind in the version in which it was read.
pub(crate) type ServedObject = (ApiResource, DynamicObject);
/// The direct owners of owners, by UID; none if the hub may not read the object.
pub(crate) type KnownOwners = Mutex<HashMap<String, Option<Vec<Owner>>>>;

/// Sends requests to one cluster.
pub(crate) struct MemberApiConnection {
    /// The cluster's name.
    pub cluster: String,
    pub writer: MemberWriter,
    pub applier: Applier,
    pub discovery: Discovery,
    concurrency: usize,

    owners: KnownOwners,
    /// Clusters are only upgraded, so once this is true it needs no more requests.
    resolves_sidecar_ports: AtomicBool,
}

impl MemberApiConnection {
    pub(crate) fn new(cluster: String, client: Client, gate: Gate, concurrency: usize) -> Self {
        let writer = Writer::new(client.clone(), FIELD_MANAGER)
            .with_gate(gate)
            .skipping_managed_fields();
        Self {
            cluster,
            applier: Applier::new(writer.clone()),
            writer: MemberWriter::new(writer),
            discovery: Discovery::new(client),
            concurrency: concurrency.max(1),

            owners: KnownOwners::default(),
            resolves_sidecar_ports: AtomicBool::new(false),
        }
    }

    /// Sends requests in parallel up to the limit, and returns the answers in order. The requests are boxed because
    /// the compiler can't prove that a stream of borrowing futures can move between threads.
    pub(crate) async fn send_concurrently<T>(&self, requests: Vec<BoxFuture<'_, T>>) -> Vec<T> {
        stream::iter(requests)
            .buffered(self.concurrency)
            .collect()
            .await
    }

    /// Checks that the API server responds.
    pub(crate) async fn check_reachable(&self) -> Result<(), ApiError> {
        self.kubernetes_version().await.map(drop)
    }

    /// Whether a named `targetPort` leads to a sidecar on this cluster.
    pub(crate) async fn resolves_sidecar_ports(&self) -> Result<bool, ApiError> {
        let resolves = self.resolves_sidecar_ports.load(Ordering::Relaxed)
            || resolves_sidecar_ports(&self.kubernetes_version().await?);
        self.resolves_sidecar_ports
            .store(resolves, Ordering::Relaxed);
        Ok(resolves)
    }

    async fn kubernetes_version(&self) -> Result<String, ApiError> {
        match tokio::time::timeout(PROBE_TIMEOUT, self.writer.client().apiserver_version()).await {
            Ok(Ok(version)) => Ok(version.git_version),
            Ok(Err(error)) => Err(ApiError::from_kube(error)),
            Err(_) => Err(ApiError::transient(format!(
                "cluster {} does not answer",
                self.cluster
            ))),
        }
    }

    /// What `extract` finds in the Pods with these labels. Only one page of Pods is in memory at a time.
    pub(crate) async fn list_pods<T>(
        &self,
        namespace: &str,
        labels: &str,
        extract: impl Fn(DynamicObject) -> Option<T>,
    ) -> Result<Vec<T>, ApiError> {
        let (client, kind) = (self.writer.client().clone(), ApiResource::erase::<Pod>(&()));
        let api: Api<DynamicObject> = Api::namespaced_with(client, namespace, &kind);
        let mut params = ListParams::default().labels(labels).limit(500);
        let mut found = Vec::new();
        loop {
            let page = api.list(&params).await.map_err(ApiError::from_kube)?;
            found.extend(page.items.into_iter().filter_map(&extract));
            params.continue_token = page.metadata.continue_.filter(|it| !it.is_empty());
            if params.continue_token.is_none() {
                return Ok(found);
            }
        }
    }

    /// The object of an entry, with its kind in a version that the cluster serves; none if it is gone.
    pub(crate) async fn read_entry_object(
        &self,
        entry: &AppliedResourceMeta,
    ) -> Result<Option<ServedObject>, ApiError> {
        let (id, plural) = (id_of(entry), entry.resource.as_deref());
        // An earlier answer of the server is enough, and safer than a new request: if the server of a kind is down for
        // a while, the kind still exists.
        let kind = match plural.filter(|plural| !plural.is_empty()) {
            Some(plural) => Some(ApiResource::from_gvk_with_plural(&id.gvk(), plural)),
            None => self
                .kind_in_any_version(&id)
                .await?
                .map(|known| known.resource),
        };
        match kind {
            Some(kind) => self.read_served(kind, &id).await,
            None => Ok(None),
        }
    }

    /// Reads an object. It counts as gone only if a served version of its kind says so, or if the kind is gone.
    pub(crate) async fn read_served(
        &self,
        kind: ApiResource,
        id: &ManifestId,
    ) -> Result<Option<ServedObject>, ApiError> {
        match self.writer.get_served_dyn(&kind, id).await {
            Err(ApiError::NotFound(_)) => {}
            answer => return Ok(answer?.map(|live| (kind, live))),
        }
        let Some(kind) = self.discover_served_version(&kind, id).await? else {
            return Ok(None);
        };
        match self.writer.get_served_dyn(&kind, id).await {
            Err(ApiError::NotFound(_)) => Err(ApiError::Conflict(format!(
                "the cluster does not serve {} in {} yet",
                kind.kind, kind.api_version
            ))),
            answer => Ok(answer?.map(|live| (kind, live))),
        }
    }

    /// Asks the cluster in which version it serves a kind; none if it no longer has the kind.
    async fn discover_served_version(
        &self,
        former: &ApiResource,
        id: &ManifestId,
    ) -> Result<Option<ApiResource>, ApiError> {
        let definition = ManifestId {
            group: "apiextensions.k8s.io".to_owned(),
            version: "v1".to_owned(),
            kind: "CustomResourceDefinition".to_owned(),
            namespace: None,
            name: format!("{}.{}", former.plural, former.group),
        };
        let definitions = ApiResource::from_gvk(&definition.gvk());
        // Discovery lags behind a definition, and omits one without a served version.
        if let Some(live) = self.writer.get_dyn(&definitions, &definition).await? {
            return served_kind(&live).map(Some).ok_or_else(|| {
                ApiError::Rejected(format!(
                    "{definition} serves no version, so the object can't be read; serve one, or delete the \
                     definition with all its objects"
                ))
            });
        }
        self.discovery.invalidate();
        Ok(self
            .kind_in_preferred_version(id)
            .await?
            .map(|known| known.resource))
    }

    /// The kind of an object in its own version, or else in the one that the cluster prefers.
    pub(crate) async fn kind_in_any_version(
        &self,
        id: &ManifestId,
    ) -> Result<Option<KnownKind>, ApiError> {
        match self.discovery.kind(&id.gvk()).await? {
            None => self.kind_in_preferred_version(id).await,
            known => Ok(known),
        }
    }

    async fn kind_in_preferred_version(
        &self,
        id: &ManifestId,
    ) -> Result<Option<KnownKind>, ApiError> {
        let all = self.discovery.all().await?;
        let is_it = |it: &KnownKind| it.resource.group == id.group && it.resource.kind == id.kind;
        let found = all.preferred.into_iter().find(is_it);
        match all.silent.iter().find(|version| version.group == id.group) {
            Some(version) if found.is_none() => Err(ApiError::Rejected(format!(
                "the server of API {} does not answer; check its APIService",
                version.api_version()
            ))),
            _ => Ok(found),
        }
    }

    /// The remembered owners of the owners of claims. If there are too many, they are read again.
    pub(crate) fn known_owners(&self) -> &KnownOwners {
        let mut known = self.owners.lock();
        if known.len() > MAX_KNOWN_OWNERS {
            known.clear();
        }
        &self.owners
    }
}

/// The kind that a CRD defines, in a served version.
pub(crate) fn served_kind(crd: &DynamicObject) -> Option<ApiResource> {
    let text = |pointer: &str| crd.data.pointer(pointer).and_then(Value::as_str);
    let versions = crd.data["spec"]["versions"].as_array()?;
    let version = versions.iter().find(|version| version["served"] == true)?["name"].as_str()?;
    let (group, kind) = (text("/spec/group")?, text("/spec/names/kind")?);
    let gvk = GroupVersionKind::gvk(group, version, kind);
    let plural = text("/spec/names/plural")?;
    Some(ApiResource::from_gvk_with_plural(&gvk, plural))
}
