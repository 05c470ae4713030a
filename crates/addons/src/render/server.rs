//! The API server that Helm sees during one run. It serves the [`ChartCapabilities`] and the [`LookupStore`].
//!
//! Without a server, Helm adds every API version that it was built with to those that it is given, including removed
//! ones. This one is no proxy: a chart sees nothing of any cluster. It listens on 127.0.0.1, under a secret path that
//! only Helm's private directory has.
//!
//! Helm takes its capabilities from aggregated discovery, while `lookup` asks for each API version by itself. So the
//! kinds that `lookup` finds don't become capabilities.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use windlass_cluster::clock;
use windlass_status::Digest;

use super::capabilities::ChartCapabilities;
use super::lookup::LookupStore;

const JSON: &str = "application/json";
const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

struct ServedDocuments {
    prefix: String,
    capabilities: ChartCapabilities,
    lookups: LookupStore,
}

/// It stops on drop.
pub(super) struct RenderServer {
    served: Arc<ServedDocuments>,
    url: String,
    task: JoinHandle<io::Result<()>>,
}

impl Drop for RenderServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl RenderServer {
    pub(super) async fn start(
        capabilities: ChartCapabilities,
        lookups: LookupStore,
    ) -> io::Result<Self> {
        let secret =
            clock::secret().ok_or_else(|| io::Error::other("the system has no random numbers"))?;
        let served = Arc::new(ServedDocuments {
            prefix: format!("/{}/", Digest::of_bytes(&secret)),
            capabilities,
            lookups,
        });
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}{}", listener.local_addr()?, served.prefix);
        let router = Router::new()
            .fallback(handle_request)
            .with_state(Arc::clone(&served));
        let task = clock::spawn("answer Helm", axum::serve(listener, router).into_future());
        Ok(Self { served, url, task })
    }

    pub(super) fn kubeconfig(&self) -> Value {
        json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "render",
            "clusters": [{"name": "render", "cluster": {"server": self.url}}],
            "contexts": [{"name": "render", "context": {"cluster": "render"}}],
        })
    }

    pub(crate) fn lookups(&self) -> &LookupStore {
        &self.served.lookups
    }
}

async fn handle_request(
    State(served): State<Arc<ServedDocuments>>,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let accepted = headers.get(ACCEPT).and_then(|it| it.to_str().ok());
    // A `lookup` for all objects of an unknown kind also asks for `api`.
    let is_discovery = accepted.is_some_and(|it| it.contains(AGGREGATED));
    let answer = match uri.path().strip_prefix(&served.prefix) {
        Some("version") => Some((JSON, served.capabilities.version_document())),
        Some("api") if is_discovery => Some((AGGREGATED, served.capabilities.core_document())),
        Some("apis") if is_discovery => Some((AGGREGATED, served.capabilities.groups_document())),
        Some(path) => served.lookups.read(path).map(|it| (JSON, it)),
        None => None,
    };
    match answer {
        Some((form, document)) => ([(CONTENT_TYPE, form)], document.to_string()).into_response(),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}
