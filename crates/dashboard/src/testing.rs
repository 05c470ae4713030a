//! An API server for tests over virtual time. Its objects never change.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use http::{Request, Response};
use kube::Client;
use kube::client::Body;
use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::viewer::{Viewer, ViewerCredentialSource};

/// The mock API server as one user sees it.
#[derive(Default)]
pub(crate) struct Account {
    /// Each object, with the plural of its kind.
    objects: Vec<(&'static str, Value)>,
    /// The path suffix for which requests fail, and the status code that they get.
    refusal: Mutex<Option<(&'static str, u16)>>,
    requests: AtomicUsize,
    /// How long each answer takes.
    pub latency: Duration,
}

impl Account {
    pub(crate) fn with(objects: Vec<(&'static str, Value)>) -> Self {
        Self {
            objects,
            ..Self::default()
        }
    }

    pub(crate) fn refuse(&self, path_end: &'static str, code: u16) {
        *self.refusal.lock() = Some((path_end, code));
    }

    pub(crate) fn accept(&self) {
        *self.refusal.lock() = None;
    }

    pub(crate) fn requests(&self) -> usize {
        self.requests.load(Ordering::SeqCst)
    }

    pub(crate) fn viewer(self: &Arc<Self>) -> Arc<Viewer> {
        let account = Arc::clone(self);
        let service = tower::service_fn(move |request: Request<Body>| {
            let (code, body) = account.answer(request.uri().path());
            let latency = account.latency;
            async move {
                clock::sleep(latency).await;
                if code == 200 && request.uri().to_string().contains("watch=true") {
                    std::future::pending::<()>().await;
                }
                let body = Body::from(body.to_string().into_bytes());
                Ok::<_, Infallible>(Response::builder().status(code).body(body).unwrap())
            }
        });
        Arc::new(Viewer {
            client: Client::new(service, "default"),
            credentials: ViewerCredentialSource::Header,
            namespace: None,
            form_token: String::new(),
        })
    }

    fn answer(&self, path: &str) -> (u16, Value) {
        self.requests.fetch_add(1, Ordering::SeqCst);
        if let Some((_, code)) = self.refusal.lock().filter(|(end, _)| path.ends_with(end)) {
            return (
                code,
                json!({ "code": code, "message": "this names the user" }),
            );
        }
        let last = path.rsplit('/').next().unwrap();
        let mut items = Vec::new();
        for (plural, object) in &self.objects {
            if object["metadata"]["name"] == last {
                return (200, object.clone());
            }
            items.extend((*plural == last).then_some(object));
        }
        (
            200,
            json!({ "metadata": { "resourceVersion": "1" }, "items": items }),
        )
    }
}
