//! Runs the fake Prometheus with scripted answers, and records the queries.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use windlass_fakes::prometheus::{Asked, Sample, serve};

use crate::Endpoint;

#[derive(Default)]
struct Shared {
    scripts: Mutex<BTreeMap<String, VecDeque<Sample>>>,
    asked: Mutex<Vec<Asked>>,
    authorization: Mutex<Option<String>>,
    changed: Notify,
}

/// A running server. It stops when this is dropped.
pub struct FakePrometheus {
    endpoint: Endpoint,
    shared: Arc<Shared>,
}

impl FakePrometheus {
    /// Starts a server that answers each query with the value 0.
    ///
    /// # Panics
    /// If no port is free.
    #[must_use]
    pub fn start() -> Self {
        let shared = Arc::<Shared>::default();
        let server = Arc::clone(&shared);
        let endpoint = Endpoint::start(serve(move |asked| Arc::clone(&server).answer(asked)));
        Self { endpoint, shared }
    }

    /// From now on, answers 401 to queries without this bearer token.
    pub fn require_token(&self, token: &str) {
        *self.shared.authorization.lock() = Some(format!("Bearer {token}"));
    }

    /// The value for `prometheus.url` in a class.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.endpoint.origin
    }

    /// Sets the answers to the next queries that contain `text`. The last sample repeats. If several texts match a
    /// query, the longest applies. A held query waits until its script is replaced.
    pub fn script(&self, text: &str, samples: &[Sample]) {
        self.shared
            .scripts
            .lock()
            .insert(text.to_owned(), samples.to_vec().into());
        self.shared.changed.notify_waiters();
    }

    /// The queries that contain `text`, oldest first.
    #[must_use]
    pub fn asked(&self, text: &str) -> Vec<Asked> {
        let asked = self.shared.asked.lock();
        let matching = asked.iter().filter(|asked| asked.query.contains(text));
        matching.cloned().collect()
    }
}

impl Shared {
    fn next(&self, query: &str) -> Sample {
        let mut scripts = self.scripts.lock();
        let matching = scripts.iter_mut().filter(|(text, _)| query.contains(*text));
        let sample =
            matching
                .max_by_key(|(text, _)| text.len())
                .and_then(|(_, script)| match script.len() {
                    1 => script.front().cloned(),
                    _ => script.pop_front(),
                });
        sample.unwrap_or(Sample::Value("0"))
    }

    async fn answer(self: Arc<Self>, asked: Asked) -> Sample {
        self.asked.lock().push(asked.clone());
        if self
            .authorization
            .lock()
            .as_ref()
            .is_some_and(|it| *it != asked.authorization)
        {
            return Sample::Raw(401, String::new());
        }
        loop {
            let changed = self.changed.notified();
            match self.next(&asked.query) {
                Sample::Held => changed.await,
                sample => return sample,
            }
        }
    }
}
