//! The connection to one cluster.

use std::time::Duration;

use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use kube::Client;
use kube::core::ApiResource;
use parking_lot::Mutex;
use windlass_api::work::AppliedResourceMeta;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Discovery, Gate, Writer};

use crate::client::applier::Applier;
use crate::client::writer::MemberWriter;
use crate::rules::inventory::id_of;
use crate::rules::marks::FIELD_MANAGER;

/// How long the server may take to show that it is reachable.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// Sends requests to one cluster.
pub(crate) struct Connection {
    /// The cluster's name.
    pub cluster: String,
    pub writer: MemberWriter,
    pub applier: Applier,
    pub discovery: Discovery,
    concurrency: usize,
    contact: Mutex<Option<Instant>>,
}

impl Connection {
    pub fn new(cluster: String, client: Client, gate: Gate, concurrency: usize) -> Self {
        let writer = Writer::new(client.clone(), FIELD_MANAGER).with_gate(gate);
        Self {
            cluster,
            applier: Applier::new(writer.clone()),
            writer: MemberWriter::new(writer),
            discovery: Discovery::new(client),
            concurrency: concurrency.max(1),
            contact: Mutex::default(),
        }
    }

    pub fn last_contact(&self) -> Option<Instant> {
        *self.contact.lock()
    }

    pub fn note_contact(&self) {
        *self.contact.lock() = Some(clock::monotonic());
    }

    /// Sends requests in parallel up to the limit, and returns the answers in order. The requests are boxed because
    /// the compiler can't prove that a stream of borrowing futures can move between threads.
    pub async fn all<T>(&self, requests: Vec<BoxFuture<'_, T>>) -> Vec<T> {
        stream::iter(requests)
            .buffered(self.concurrency)
            .collect()
            .await
    }

    /// Checks that the API server responds.
    pub async fn answers(&self) -> Result<(), ApiError> {
        match tokio::time::timeout(PROBE_TIMEOUT, self.writer.client().apiserver_version()).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(ApiError::from_kube(error)),
            Err(_) => Err(ApiError::transient(format!(
                "cluster {} does not answer",
                self.cluster
            ))),
        }
    }

    /// The API resource of an entry's kind. An earlier answer of the server is enough, and safer than a new request:
    /// if the server of a kind is down for a while, the kind still exists.
    pub async fn kind_of(
        &self,
        entry: &AppliedResourceMeta,
    ) -> Result<Option<ApiResource>, ApiError> {
        let (gvk, plural) = (id_of(entry).gvk(), entry.resource.as_deref());
        match plural.filter(|plural| !plural.is_empty()) {
            Some(plural) => Ok(Some(ApiResource::from_gvk_with_plural(&gvk, plural))),
            None => Ok(self.discovery.kind(&gvk).await?.map(|known| known.resource)),
        }
    }
}
