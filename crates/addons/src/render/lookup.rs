//! Answers a chart's `lookup` calls with objects of an earlier render, for one run of Helm.
//!
//! It is no proxy: a chart sees nothing of any cluster. The server listens on 127.0.0.1, under a secret path that only
//! Helm's private directory has.

use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::{Json, Router};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use windlass_api::registry::keys;
use windlass_cluster::clock;
use windlass_render::fields::{self, annotate, unannotate};
use windlass_render::generated::SHORTEST_COPIED;
use windlass_status::Digest;

use super::RenderRequest;
use crate::manifests::RenderedObjectKey;

/// The kinds that hold generated values, as API version and kind. Charts look up others to learn about a cluster.
const KINDS: [(&str, &str); 5] = [
    ("v1", "Secret"),
    ("v1", "ConfigMap"),
    (
        "admissionregistration.k8s.io/v1",
        "MutatingWebhookConfiguration",
    ),
    (
        "admissionregistration.k8s.io/v1",
        "ValidatingWebhookConfiguration",
    ),
    ("apiregistration.k8s.io/v1", "APIService"),
];

#[derive(Default)]
struct LookupStore {
    prefix: String,
    objects: Vec<Value>,
    found: Mutex<BTreeSet<RenderedObjectKey>>,
}

/// The server. It stops on drop.
#[derive(Default)]
pub(super) struct LookupServer {
    store: Arc<LookupStore>,
    server: Option<LookupServerTask>,
}

struct LookupServerTask {
    url: String,
    task: JoinHandle<io::Result<()>>,
}

impl Drop for LookupServerTask {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl LookupServer {
    /// Starts no server if there is nothing to find.
    pub async fn serve(existing: &[Value], request: &RenderRequest) -> io::Result<Self> {
        let is_served = |it: &&Value| {
            KINDS
                .iter()
                .any(|(api, kind)| it["apiVersion"] == *api && it["kind"] == *kind)
        };
        let objects = Vec::from_iter(
            existing
                .iter()
                .filter(is_served)
                .map(|it| as_installed(it, request)),
        );
        if objects.is_empty() {
            return Ok(Self::default());
        }
        let secret =
            clock::secret().ok_or_else(|| io::Error::other("the system has no random numbers"))?;
        let store = Arc::new(LookupStore {
            prefix: format!("/{}/", Digest::of_bytes(&secret)),
            objects,
            found: Mutex::default(),
        });
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}{}", listener.local_addr()?, store.prefix);
        let router = Router::new()
            .fallback(handle_request)
            .with_state(Arc::clone(&store));
        let task = clock::spawn(
            "answer lookups",
            axum::serve(listener, router).into_future(),
        );
        Ok(Self {
            store,
            server: Some(LookupServerTask { url, task }),
        })
    }

    pub fn kubeconfig(&self) -> Option<Value> {
        Some(json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "render",
            "clusters": [{"name": "render", "cluster": {"server": self.server.as_ref()?.url}}],
            "contexts": [{"name": "render", "context": {"cluster": "render"}}],
        }))
    }

    pub fn looked_up_keys(&self) -> BTreeSet<RenderedObjectKey> {
        self.store.found.lock().clone()
    }

    /// Removes the data of Secrets from Helm's error, which becomes a condition.
    pub fn redact(&self, mut error: String) -> String {
        let secrets = self.store.objects.iter().filter(|it| fields::is_secret(it));
        let data = secrets
            .filter_map(|it| it["data"].as_object())
            .flat_map(|it| it.values());
        for encoded in data.filter_map(Value::as_str) {
            let forms = [encoded.to_owned()]
                .into_iter()
                .chain(fields::decode_base64_text(encoded));
            for text in forms.filter(|it| it.len() >= SHORTEST_COPIED) {
                error = error.replace(&text, "(hidden)");
            }
        }
        error
    }
}

/// An object as Helm would have installed it. Charts check these marks before they trust an object.
fn as_installed(object: &Value, request: &RenderRequest) -> Value {
    let mut object = object.clone();
    fields::move_string_data_to_data(&mut object);
    unannotate(&mut object, keys::GENERATED);
    annotate(&mut object, "meta.helm.sh/release-name", &request.release);
    annotate(
        &mut object,
        "meta.helm.sh/release-namespace",
        &request.namespace,
    );
    let labels = &mut object["metadata"]["labels"];
    if labels.is_null() || labels.is_object() {
        labels["app.kubernetes.io/managed-by"] = "Helm".into();
    }
    object
}

async fn handle_request(
    State(store): State<Arc<LookupStore>>,
    uri: Uri,
) -> Result<Json<Value>, StatusCode> {
    let path = uri.path().strip_prefix(&store.prefix);
    path.and_then(|it| store.read(it))
        .map(Json)
        .ok_or(StatusCode::NOT_FOUND)
}

fn plural(kind: &str) -> String {
    kind.to_lowercase() + "s"
}

impl LookupStore {
    fn read(&self, path: &str) -> Option<Value> {
        let words = Vec::from_iter(path.split('/'));
        let (api, rest) = match words.as_slice() {
            // For a kind that is not served, Helm asks for `api/NAME`.
            ["api", "v1", rest @ ..] => ("v1".to_owned(), rest),
            ["apis", group, version, rest @ ..] => (format!("{group}/{version}"), rest),
            _ => return None,
        };
        let (namespace, resource, name) = match *rest {
            // Helm fails if a group is missing, but finds nothing if a kind is.
            [] => return Some(discovery_document(&api)),
            ["namespaces", namespace, resource] => (Some(namespace), resource, None),
            ["namespaces", namespace, resource, name] => (Some(namespace), resource, Some(name)),
            [resource] => (None, resource, None),
            [resource, name] => (None, resource, Some(name)),
            _ => return None,
        };
        let is_asked = |object: &&Value| {
            let key = RenderedObjectKey::of(object);
            object["apiVersion"] == api
                && plural(&key.kind) == resource
                && name.is_none_or(|it| it == key.name)
                && (namespace == key.namespace.as_deref() || namespace.or(name).is_none())
        };
        let items = Vec::from_iter(self.objects.iter().filter(is_asked));
        let first = items.first()?;
        self.found
            .lock()
            .extend(items.iter().map(|it| RenderedObjectKey::of(it)));
        Some(match name {
            Some(_) => (*first).clone(),
            None => {
                json!({"apiVersion": api, "kind": RenderedObjectKey::of(first).kind + "List", "items": items})
            }
        })
    }
}

fn discovery_document(api: &str) -> Value {
    let resources = KINDS.iter().filter(|(of, _)| *of == api).map(|(_, kind)| {
        json!({"name": plural(kind), "kind": kind, "namespaced": api == "v1", "verbs": ["get", "list"]})
    });
    json!({"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": api, "resources": Vec::from_iter(resources)})
}
