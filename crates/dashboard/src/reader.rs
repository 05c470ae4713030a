//! Gives one viewer access to the shared feeds.
//!
//! Before a page gets a feed, the API server must answer a list of the same objects with the viewer's own
//! credentials. An open page repeats that check before it shows a change, at most once a minute.

use std::any::Any;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::select_all;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Event;
use kube::api::ListParams;
use kube::core::Request;
use kube::{Api, Client};
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{ObjectKey, backoff};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Cache};
use windlass_frontend::lease;
use windlass_hub::FIELD_MANAGER;
use windlass_hub::caches::scoped::{Scoped, api_in};

use crate::delta::hash;
use crate::feed::{AnyCache, BY_PARENT, Collection, FeedKind, FeedSource, Feeds, Subscription};
use crate::model::notice::{Notice, Problem, root_cause_message};
use crate::viewer::{Viewer, ViewerCredentialSource};

/// How long a successful permission check is valid.
const CONFIRMED_FOR: Duration = Duration::from_secs(60);
/// How long a page waits for initial lists. After that, it shows that it is loading.
const LIST_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for a list that only adds details to a page.
const OPTIONAL_LIST_TIMEOUT: Duration = Duration::from_millis(300);
/// The delay before a failed check is retried. It doubles with each denial.
const RETRY: Duration = Duration::from_secs(2);
/// How often a denied check is retried. An API server that has just started denies all users until it has read its
/// roles. The limit keeps the pages of users with few permissions from polling.
const MAX_RETRIES: u32 = 6;
/// How many unreadable objects of a kind get a notice of their own. One more notice names the others.
const MAX_UNREADABLE_NOTICES: usize = 5;

type ApiFactory<'a, K> = &'a (dyn Fn(Client) -> Api<K> + Sync);

/// Reads the shared feeds for one request of a viewer.
pub(crate) struct FeedReader {
    pub viewer: Arc<Viewer>,
    feeds: Arc<Feeds>,
    checks: HashMap<FeedSource, PermissionCheck>,
    page_reads: PageReads,
}

struct PermissionCheck {
    at: Instant,
    result: Result<Subscription, ApiError>,
    /// The feed's version that the page has last read.
    shown: u64,
    /// The number of consecutive permission checks that the API server has denied.
    denials: u32,
}

/// The reads for one version of a page.
struct PageReads {
    until: Instant,
    /// The version of each feed.
    versions: Vec<u64>,
    notices: Vec<Notice>,
    wake_at: Option<Instant>,
}

impl PageReads {
    fn new() -> Self {
        Self {
            until: clock::monotonic() + LIST_TIMEOUT,
            versions: Vec::new(),
            notices: Vec::new(),
            wake_at: None,
        }
    }

    fn add_notice(&mut self, notice: Notice) {
        if !self.notices.contains(&notice) {
            self.notices.push(notice);
        }
    }

    fn wake_at(&mut self, at: Instant) {
        self.wake_at = Some(self.wake_at.map_or(at, |known| known.min(at)));
    }
}

impl FeedReader {
    pub(crate) fn new(feeds: Arc<Feeds>, viewer: Arc<Viewer>) -> Self {
        Self {
            viewer,
            feeds,
            checks: HashMap::new(),
            page_reads: PageReads::new(),
        }
    }

    /// Starts the reads for a new version of the page.
    pub(crate) async fn begin_reads(&mut self) {
        for subscription in self.checks.values_mut().flat_map(|check| &mut check.result) {
            subscription.version.mark_unchanged();
        }
        self.page_reads = PageReads::new();
        self.warn_if_hub_down().await;
        // Drop the lease's version, so that the hub's constant renewals don't cause redraws.
        self.page_reads.versions.clear();
    }

    /// Identifies the feeds that were read since [`Self::begin_reads`], and their content.
    pub(crate) fn version(&self) -> u64 {
        hash(&self.page_reads.versions)
    }

    pub(crate) fn notices(&self) -> &[Notice] {
        &self.page_reads.notices
    }

    /// Whether the API server no longer accepts the viewer's token.
    pub(crate) fn is_signed_out(&self) -> bool {
        let mut results = self.checks.values().map(|check| &check.result);
        self.viewer.credentials != ViewerCredentialSource::Kubeconfig
            && results.any(|result| matches!(result, Err(ApiError::Unauthorized(_))))
    }

    /// Waits until the page's data may have changed.
    pub(crate) async fn wait_for_change(&mut self) {
        let subscriptions = self.checks.values_mut().flat_map(|check| &mut check.result);
        let mut waits: Vec<_> = subscriptions
            .map(|of| of.version.changed().map(drop).boxed())
            .collect();
        waits.push(match self.page_reads.wake_at {
            Some(at) => clock::sleep_until(at).boxed(),
            None => std::future::pending().boxed(),
        });
        select_all(waits).await;
    }

    /// Unwraps an optional read. After an error, the page says that `missing` is not shown, and why.
    pub(crate) fn ok_or_add_notice<T>(
        &mut self,
        missing: &'static str,
        result: Result<T, Problem>,
    ) -> Option<T> {
        let notice = |problem| {
            self.page_reads
                .add_notice(Notice::Missing(missing, problem));
        };
        result.map_err(notice).ok()
    }

    /// Like [`Self::read_scoped`], with a short timeout. The page adds these objects when their list is complete.
    pub(crate) async fn read_scoped_or_loading<K: FeedKind + Scoped>(
        &mut self,
        namespace: &str,
    ) -> Result<Cache<K>, Problem> {
        let until = self.page_reads.until;
        self.page_reads.until = until.min(clock::monotonic() + OPTIONAL_LIST_TIMEOUT);
        let cache = self.read_scoped(namespace).await;
        self.page_reads.until = until;
        cache
    }

    /// All objects of a cluster-scoped kind.
    pub(crate) async fn read_all<K: FeedKind<DynamicType = ()>>(
        &mut self,
    ) -> Result<Cache<K>, Problem> {
        self.watch(&Api::all, None).await
    }

    /// Reads the cluster-scoped kind, or the namespaced kind for a namespace. The cache may span more namespaces.
    pub(crate) async fn read_scoped<K: FeedKind + Scoped>(
        &mut self,
        namespace: &str,
    ) -> Result<Cache<K>, Problem> {
        match namespace {
            "" => self.watch(&|client| api_in(client, ""), None).await,
            namespace => self.read_namespaced(Some(namespace)).await,
        }
    }

    /// Reads the namespaced kind in all namespaces, or only in the given one if the viewer lacks permission.
    pub(crate) async fn read_namespaced<K: FeedKind + Scoped>(
        &mut self,
        namespace: Option<&str>,
    ) -> Result<Cache<K>, Problem> {
        let everywhere = |client| Api::all_with(client, &Scope::Namespaced);
        match (self.watch(&everywhere, None).await, namespace) {
            (Err(Problem::Forbidden { .. }), Some(namespace)) => {
                self.watch(&|client| api_in(client, namespace), None).await
            }
            (result, _) => result,
        }
    }

    /// The objects of a kind that belong to a placement.
    pub(crate) async fn read_owned_by<K: FeedKind + Scoped>(
        &mut self,
        placement: &ObjectKey,
    ) -> Result<Vec<Arc<K>>, Problem> {
        let cache = self.read_scoped::<K>(&placement.namespace).await?;
        Ok(cache.by_index(BY_PARENT, &placement.to_string()))
    }

    /// The events about a placement.
    pub(crate) async fn read_events(
        &mut self,
        placement: &ObjectKey,
    ) -> Result<Vec<Arc<Event>>, Problem> {
        let kind = Placement::default()
            .within(&placement.namespace)
            .kind_text();
        let fields = || Some(format!("involvedObject.kind={kind}"));
        let cache = match self.watch(&Api::all, fields()).await {
            Err(Problem::Forbidden { .. }) => {
                let own =
                    Some(placement.namespace.as_str()).filter(|namespace| !namespace.is_empty());
                let api = |client| Api::namespaced(client, own.unwrap_or("default"));
                self.watch(&api, fields()).await?
            }
            result => result?,
        };
        Ok(cache.by_index(BY_PARENT, &placement.to_string()))
    }

    /// Adds a notice if no hub is running, because statuses are then outdated. Does nothing if the viewer can't read
    /// the lease.
    async fn warn_if_hub_down(&mut self) {
        let api: ApiFactory<Lease> = &|client| Api::namespaced(client, HUB_NAMESPACE);
        let fields = Some(format!("metadata.name={FIELD_MANAGER}"));
        let source = self.source(&api, fields.clone());
        if let Some(check) = self
            .checks
            .get_mut(&source)
            .filter(|check| check.result.is_ok())
        {
            // Skip the permission check on a renewal: idle pages would poll, and they only show when renewals stop.
            check.at = clock::monotonic();
        }
        let Ok(cache) = self.watch(api, fields).await else {
            return;
        };
        let lease = cache.get(&ObjectKey::namespaced(HUB_NAMESPACE, FIELD_MANAGER));
        let Some(lease) = lease.filter(|_| cache.failure().is_none()) else {
            return;
        };
        let now = clock::now();
        if let Some(since) = lease::stopped(&lease, now) {
            self.page_reads.notices.push(Notice::NoHub(since));
        } else if let Some(overdue) = lease::overdue(&lease) {
            let left = now.duration_until(overdue).unsigned_abs();
            let pause = left.min(CONFIRMED_FOR) + Duration::from_secs(1);
            self.page_reads.wake_at(clock::monotonic() + pause);
        }
    }

    fn source(&self, collection: &dyn Collection, fields: Option<String>) -> FeedSource {
        let url = collection.url(self.viewer.client.clone());
        FeedSource { url, fields }
    }

    async fn watch<K: FeedKind>(
        &mut self,
        api: ApiFactory<'_, K>,
        fields: Option<String>,
    ) -> Result<Cache<K>, Problem> {
        let source = self.source(&api, fields);
        let cache = self.watch_any(&source, &api).await?;
        // The downcast succeeds, because a URL always has the same object type.
        let cache = <dyn Any>::downcast_ref(&*cache).cloned();
        cache.ok_or_else(|| Problem::Loading(source.resource()))
    }

    async fn watch_any(
        &mut self,
        source: &FeedSource,
        collection: &dyn Collection,
    ) -> Result<Arc<dyn AnyCache>, Problem> {
        let resource = source.resource();
        let mut check = match self.checks.remove(source) {
            Some(check) if !check.is_due() => check,
            previous => self.check_permission(source, collection, previous).await,
        };
        let result = match &check.result {
            Ok(subscription) => {
                // Read the version first, so that the content is never older than its version.
                check.shown = *subscription.version.borrow();
                self.page_reads.versions.push(check.shown);
                let listed = self
                    .wait_for_cache_sync(&*subscription.cache, resource)
                    .await;
                listed.map(|()| Arc::clone(&subscription.cache))
            }
            Err(error) => {
                if let Some(at) = check.retry_at() {
                    self.page_reads.wake_at(at);
                }
                Err(Problem::of(resource, error))
            }
        };
        self.page_reads.versions.push(hash(result.as_ref().err()));
        self.checks.insert(source.clone(), check);
        result
    }

    async fn check_permission(
        &self,
        source: &FeedSource,
        collection: &dyn Collection,
        previous: Option<PermissionCheck>,
    ) -> PermissionCheck {
        let works = self.feeds.is_healthy(source);
        // With a kubeconfig there is only one user, so the watch itself proves the permission.
        let answer = match self.viewer.credentials {
            ViewerCredentialSource::Kubeconfig if works => Ok(()),
            _ => probe_list_permission(&self.viewer.client, source).await,
        };
        let denials = match &answer {
            Err(error) if !error.is_outage() => {
                previous.as_ref().map_or(0, |check| check.denials) + 1
            }
            _ => 0,
        };
        let mut at = clock::monotonic();
        let result = match (answer, previous.and_then(|check| check.result.ok())) {
            (Ok(()), Some(subscription)) => Ok(subscription),
            (Ok(()), None) => Ok(self.feeds.subscribe(source, collection, &self.viewer)),
            // During an outage, the page keeps its subscription. The check is due again with the next change.
            (Err(error), Some(subscription)) if error.is_transient() && !works => {
                at = at.checked_sub(CONFIRMED_FOR).unwrap_or(at);
                Ok(subscription)
            }
            (Err(error), _) => Err(error),
        };
        PermissionCheck {
            at,
            result,
            shown: 0,
            denials,
        }
    }

    /// Waits until the cache is complete. An incomplete one would show existing objects as missing.
    async fn wait_for_cache_sync(
        &mut self,
        cache: &dyn AnyCache,
        resource: String,
    ) -> Result<(), Problem> {
        tokio::select! {
            biased;
            () = cache.wait_synced() => {}
            () = cache.wait_failing(true) => {}
            () = clock::sleep_until(self.page_reads.until) => {}
        }
        let failure = cache.failure();
        if !cache.is_synced() {
            return Err(match failure {
                Some(error) => Problem::of(resource, &error),
                None => Problem::Loading(resource),
            });
        }
        let notices = &mut self.page_reads.notices;
        let is_reported = notices
            .iter()
            .any(|notice| matches!(notice, Notice::Stale(_)));
        if let Some(error) = failure.filter(|_| !is_reported) {
            notices.push(Notice::Stale(format!(
                "Watching {resource} failed: {}",
                root_cause_message(&error)
            )));
        }
        let unreadable = cache.unreadable();
        let (explained, others) = unreadable.split_at(unreadable.len().min(MAX_UNREADABLE_NOTICES));
        for object in explained {
            let why = format!("{resource} {}: {}", object.key, object.error);
            self.page_reads.add_notice(Notice::Unreadable(why));
        }
        if !others.is_empty() {
            let names: Vec<String> = others.iter().map(|object| object.key.to_string()).collect();
            self.page_reads.add_notice(Notice::Unreadable(format!(
                "{resource} {}",
                names.join(", ")
            )));
        }
        Ok(())
    }
}

impl PermissionCheck {
    fn is_due(&self) -> bool {
        let now = clock::monotonic();
        match &self.result {
            Ok(subscription) => {
                now >= self.at + CONFIRMED_FOR && *subscription.version.borrow() != self.shown
            }
            Err(_) => self.retry_at().is_some_and(|at| now >= at),
        }
    }

    /// When to retry this permission check, if it has failed.
    fn retry_at(&self) -> Option<Instant> {
        let pause = backoff::delay(RETRY, self.denials.saturating_sub(1), Duration::MAX);
        (self.denials <= MAX_RETRIES).then(|| self.at + pause)
    }
}

/// The cheapest request that needs the same permission as the feed's list.
async fn probe_list_permission(client: &Client, source: &FeedSource) -> Result<(), ApiError> {
    let params = ListParams {
        field_selector: source.fields.clone(),
        ..ListParams::default().limit(1)
    };
    let request = Request::new(&source.url).list_metadata(&params);
    let request = request.map_err(|error| ApiError::Rejected(error.to_string()))?;
    client
        .request_text(request)
        .await
        .map(drop)
        .map_err(ApiError::from_kube)
}

#[cfg(test)]
mod tests;
