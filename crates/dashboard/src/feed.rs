//! Watches that open pages share: one for each kind, however many users look at it.
//!
//! A feed has no credentials of its own. It sends each request with those of a user who is looking at it, and it ends
//! soon after the last one has left. This module does not check permissions; `reader` does that first.

use std::any::Any;
use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode};
use kube::client::Body;
use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tokio::sync::{Notify, watch};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Cache, CacheOptions, Index, Unreadable};

use crate::viewer::Viewer;

/// Feeds report changes at multiples of this interval, so that pages with the same URL are drawn once.
const TICK: Duration = Duration::from_millis(100);
/// How long a feed outlives its last page, so that the next page does not list everything again.
const LINGER: Duration = Duration::from_secs(120);
/// How often a feed checks which objects can't be read.
const UNREADABLE_CHECK: Duration = Duration::from_secs(2);
/// The name of the cache index on [`FeedKind::parent`].
pub(crate) const BY_PARENT: &str = "parent";

/// A kind that the dashboard watches for its pages.
pub(crate) trait FeedKind:
    Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static
{
    /// Removes the fields that no page shows.
    fn trim(&mut self) {}

    /// The key of the placement that the object belongs to, as text. For a metric check, the UID of its run.
    fn parent(&self) -> Option<String> {
        None
    }
}

/// A type-erased [`Cache`], so that feeds and checks are compiled once and not per kind.
pub(crate) trait AnyCache: Any + Send + Sync {
    fn is_synced(&self) -> bool;
    fn failure(&self) -> Option<ApiError>;
    fn unreadable(&self) -> Vec<Unreadable>;
    fn wait_synced(&self) -> BoxFuture<'_, ()>;
    fn wait_failing(&self, is_failing: bool) -> BoxFuture<'_, ()>;
    fn stop(&self);
}

impl<K: FeedKind> AnyCache for Cache<K> {
    fn is_synced(&self) -> bool {
        self.is_synced()
    }

    fn failure(&self) -> Option<ApiError> {
        self.failure()
    }

    fn unreadable(&self) -> Vec<Unreadable> {
        self.unreadable()
    }

    fn wait_synced(&self) -> BoxFuture<'_, ()> {
        self.wait_synced().boxed()
    }

    fn wait_failing(&self, is_failing: bool) -> BoxFuture<'_, ()> {
        self.wait_failing(is_failing).boxed()
    }

    fn stop(&self) {
        self.stop();
    }
}

/// The objects that a feed can watch.
pub(crate) trait Collection: Sync {
    fn url(&self, client: Client) -> String;
    fn watch(
        &self,
        client: Client,
        config: watcher::Config,
        changed: Arc<Notify>,
    ) -> Arc<dyn AnyCache>;
}

impl<K: FeedKind> Collection for &(dyn Fn(Client) -> Api<K> + Sync) {
    fn url(&self, client: Client) -> String {
        self(client).resource_url().to_owned()
    }

    fn watch(
        &self,
        client: Client,
        config: watcher::Config,
        changed: Arc<Notify>,
    ) -> Arc<dyn AnyCache> {
        let options = CacheOptions {
            indexes: vec![Index {
                name: BY_PARENT,
                values: |object: &K| object.parent().into_iter().collect(),
            }],
            trim: Some(K::trim),
            on_change: Arc::new(move |_| changed.notify_one()),
        };
        Arc::new(Cache::start("dashboard", self(client), config, options))
    }
}

/// The URL and selector of a feed. All users who can list it get the same answer from the API server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FeedSource {
    pub url: String,
    /// The watch's field selector, if any.
    pub fields: Option<String>,
}

impl FeedSource {
    /// The plural of the kind.
    pub(crate) fn resource(&self) -> String {
        self.url.rsplit('/').next().unwrap_or_default().to_owned()
    }
}

/// A page's subscription to a shared watch.
pub(crate) struct Subscription {
    pub cache: Arc<dyn AnyCache>,
    /// The feed's version. It changes with the content and the watch's state, and is unique within a process.
    pub version: watch::Receiver<u64>,
    /// The feed uses this viewer's credentials only while the subscription exists.
    _client: Arc<Client>,
}

struct Feed {
    cache: Arc<dyn AnyCache>,
    version: watch::Sender<u64>,
    clients: watch::Sender<Vec<Weak<Client>>>,
}

pub(crate) struct Feeds {
    running: Mutex<HashMap<FeedSource, Feed>>,
    versions: AtomicU64,
    began: Instant,
}

impl Feeds {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            running: Mutex::default(),
            // Start at a random version, so that a page that reconnects to another replica finds no match.
            versions: AtomicU64::new(clock::random()),
            began: clock::monotonic(),
        })
    }

    /// Whether a feed exists, and its watch works.
    pub(crate) fn is_healthy(&self, source: &FeedSource) -> bool {
        let running = self.running.lock();
        let cache = running.get(source).map(|feed| &feed.cache);
        cache.is_some_and(|cache| cache.is_synced() && cache.failure().is_none())
    }

    /// Subscribes to a feed, and starts the feed if necessary.
    pub(crate) fn subscribe(
        self: &Arc<Self>,
        source: &FeedSource,
        collection: &dyn Collection,
        viewer: &Viewer,
    ) -> Subscription {
        let mut running = self.running.lock();
        let feed = running
            .entry(source.clone())
            .or_insert_with(|| self.start(source, collection));
        let client = Arc::new(viewer.client.clone());
        feed.clients.send_modify(|clients| {
            clients.retain(|client| client.strong_count() > 0);
            clients.push(Arc::downgrade(&client));
        });
        Subscription {
            cache: Arc::clone(&feed.cache),
            version: feed.version.subscribe(),
            _client: client,
        }
    }

    fn start(self: &Arc<Self>, source: &FeedSource, collection: &dyn Collection) -> Feed {
        let (clients, subscribers) = watch::channel(Vec::new());
        let service =
            tower::service_fn(move |request| send_as_viewer(request, subscribers.clone()));
        let changed = Arc::new(Notify::new());
        let config = watcher::Config {
            field_selector: source.fields.clone(),
            ..watcher::Config::default()
        };
        let client = Client::new(service, "default");
        let cache = collection.watch(client, config, Arc::clone(&changed));
        let version = watch::Sender::new(self.next_version());
        let task =
            Arc::clone(self).run(source.clone(), Arc::clone(&cache), changed, version.clone());
        clock::spawn("dashboard feed", task);
        Feed {
            cache,
            version,
            clients,
        }
    }

    fn next_version(&self) -> u64 {
        self.versions.fetch_add(1, Ordering::Relaxed)
    }

    async fn run(
        self: Arc<Self>,
        source: FeedSource,
        cache: Arc<dyn AnyCache>,
        changed: Arc<Notify>,
        version: watch::Sender<u64>,
    ) {
        tokio::select! {
            biased;
            () = self.remove_when_unused(&source, &version) => cache.stop(),
            () = self.publish(&*cache, &changed, &version) => {}
        }
    }

    async fn publish(&self, cache: &dyn AnyCache, changed: &Notify, version: &watch::Sender<u64>) {
        let (mut is_synced, mut is_failing, mut unreadable) = (false, false, Vec::new());
        loop {
            tokio::select! {
                biased;
                () = cache.wait_synced(), if !is_synced => {}
                () = cache.wait_failing(!is_failing) => {}
                () = changed.notified() => {}
                () = wait_for_unreadable_change(cache, &unreadable) => {}
            }
            let age = clock::monotonic().saturating_duration_since(self.began);
            clock::sleep(TICK - Duration::from_nanos_u128(age.as_nanos() % TICK.as_nanos())).await;
            (is_synced, is_failing) = (cache.is_synced(), cache.failure().is_some());
            unreadable = unreadable_texts(cache);
            version.send_replace(self.next_version());
        }
    }

    /// Removes the feed once no page uses it.
    async fn remove_when_unused(&self, source: &FeedSource, version: &watch::Sender<u64>) {
        loop {
            version.closed().await;
            let clients = self
                .running
                .lock()
                .get(source)
                .map(|feed| feed.clients.subscribe());
            let Some(mut clients) = clients else { return };
            if tokio::time::timeout(LINGER, clients.changed())
                .await
                .is_ok()
            {
                continue;
            }
            let mut running = self.running.lock();
            if version.is_closed() {
                running.remove(source);
                return;
            }
        }
    }
}

fn unreadable_texts(cache: &dyn AnyCache) -> Vec<String> {
    cache.unreadable().iter().map(ToString::to_string).collect()
}

/// Polls the cache, because it does not report that an object has become unreadable. Sends no request.
async fn wait_for_unreadable_change(cache: &dyn AnyCache, known: &[String]) {
    while unreadable_texts(cache) == known {
        clock::sleep(UNREADABLE_CHECK).await;
    }
}

/// Sends a read with the credentials of the newest viewer that the API server accepts. Without a viewer, it waits for
/// one.
async fn send_as_viewer(
    request: Request<Body>,
    mut subscribers: watch::Receiver<Vec<Weak<Client>>>,
) -> Result<Response<Body>, tower::BoxError> {
    let (head, _) = request.into_parts();
    loop {
        let known = subscribers.borrow_and_update().clone();
        let mut refusal = None;
        for client in known.iter().rev().filter_map(Weak::upgrade) {
            let response = client
                .send(Request::from_parts(head.clone(), Body::empty()))
                .await?;
            if ![StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&response.status()) {
                return Ok(response);
            }
            // Keep only the status code: the server's message names the user, and other users would see it.
            refusal = Some(response.status());
        }
        if let Some(code) = refusal {
            let status = serde_json::json!({
                "status": "Failure", "code": code.as_u16(),
                "message": "the API server refuses the watch; it needs valid credentials and the verbs list and watch",
            });
            return Ok(Response::builder()
                .status(code)
                .body(status.to_string().into_bytes().into())?);
        }
        subscribers.changed().await?;
    }
}
