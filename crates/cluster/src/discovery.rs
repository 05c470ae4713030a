//! The kinds that a server knows.
//!
//! All kinds are fetched once, in two requests (aggregated discovery, Kubernetes 1.30 or newer). A missing kind is
//! looked up in its own group and version, at most once per second for each: its CRD may just have been installed,
//! and a request for one group is much cheaper than one for all.

mod aggregated;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use http::Request;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::APIResourceList;
use kube::Client;
use kube::core::discovery::v2::ACCEPT_AGGREGATED_DISCOVERY_V2;
use kube::core::{ApiResource, GroupVersion, GroupVersionKind};
use parking_lot::RwLock;
use tokio::sync::Mutex;

use crate::clock::{self, Instant};
use crate::error::ApiError;
use crate::exchange::{ExchangeFailure, decode, exchange};

/// Minimum time between two lookups of the same kind, whether it exists or not.
const PAUSE: Duration = Duration::from_secs(1);
/// Limit for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A kind that a server knows.
#[derive(Clone, Debug, PartialEq)]
pub struct KnownKind {
    /// The kind's API resource.
    pub resource: ApiResource,
    /// Whether the kind is namespaced.
    pub namespaced: bool,
    /// Whether the kind can be listed and watched.
    pub watchable: bool,
    /// Whether this is the version that the server prefers for the kind.
    pub preferred: bool,
    /// Whether the kind has a status subresource.
    pub has_status: bool,
}

/// All kinds of a server, from one answer.
#[derive(Clone, Debug, Default)]
pub struct AllKinds {
    /// Every kind in its preferred version, by group and kind.
    pub preferred: Vec<KnownKind>,
    /// Group versions whose kinds are unknown because their server does not answer. None of their kinds is in
    /// `preferred`.
    pub silent: Vec<GroupVersion>,
}

/// The kinds of one server. They are fetched when they are first needed, and again if an unknown one is requested.
/// Clones share them.
#[derive(Clone)]
pub struct Discovery {
    client: Client,
    kinds: Arc<RwLock<DiscoveredKinds>>,
    /// See [`Self::generation`].
    generation: Arc<AtomicU64>,
    /// Locked during a fetch. Others wait for it and use its result.
    fetch: Arc<Mutex<LastDiscoveryRequest>>,
}

type KnownKinds = HashMap<GroupVersionKind, KnownKind>;

#[derive(Clone, Default)]
struct DiscoveredKinds {
    known: Arc<KnownKinds>,
    /// Group versions whose aggregated API server does not respond to discovery.
    silent: Vec<GroupVersion>,
    /// Whether everything was fetched, and no other kind was found since.
    complete: bool,
    /// Whether everything was fetched.
    fetched: bool,
}

/// The last discovery request and its result. Callers that waited for the same request reuse the result.
#[derive(Default)]
struct LastDiscoveryRequest {
    all: Option<(Instant, Result<(), ApiError>)>,
    versions: HashMap<(String, String), (Instant, GroupVersionKinds)>,
}

/// The kinds of one group version.
type GroupVersionKinds = Result<Vec<KnownKind>, ApiError>;

impl DiscoveredKinds {
    fn get(&self, kind: &GroupVersionKind) -> Option<KnownKind> {
        self.known.get(kind).cloned()
    }

    fn all(&self) -> AllKinds {
        let known = self.known.values().filter(|kind| kind.preferred);
        let mut preferred: Vec<KnownKind> = known.cloned().collect();
        preferred.sort_by(|a, b| {
            (&a.resource.group, &a.resource.kind).cmp(&(&b.resource.group, &b.resource.kind))
        });
        AllKinds {
            preferred,
            silent: self.silent.clone(),
        }
    }
}

impl Discovery {
    /// Creates the discovery without sending a request.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client,
            kinds: Arc::default(),
            generation: Arc::default(),
            fetch: Arc::default(),
        }
    }

    /// Looks up a kind; none if the server does not know it.
    ///
    /// # Errors
    /// The server did not answer.
    pub async fn kind(&self, kind: &GroupVersionKind) -> Result<Option<KnownKind>, ApiError> {
        if let Some(found) = self.known(kind) {
            return Ok(Some(found));
        }
        let mut asked = self.fetch.lock().await;
        // The answer is used directly, because the stored kinds may be forgotten at any moment.
        let found = if self.read(|kinds| kinds.fetched) {
            self.known(kind)
        } else {
            self.fetch_all(&mut asked).await?.get(kind)
        };
        if found.is_some() {
            return Ok(found);
        }
        let kinds = self
            .fetch_version(&mut asked, &kind.group, &kind.version)
            .await?;
        let of_kind = |known: &KnownKind| known.resource.kind == kind.kind;
        Ok(self.known(kind).or_else(|| kinds.into_iter().find(of_kind)))
    }

    /// Whether a known kind has a status subresource. This sends no request once the kinds are fetched.
    ///
    /// # Errors
    /// The server did not answer.
    pub async fn has_status(&self, kind: &GroupVersionKind) -> Result<bool, ApiError> {
        let has_it =
            |kinds: &DiscoveredKinds| kinds.known.get(kind).is_some_and(|it| it.has_status);
        let mut asked = self.fetch.lock().await;
        match self.read(|kinds| kinds.fetched.then(|| has_it(kinds))) {
            Some(known) => Ok(known),
            None => Ok(has_it(&self.fetch_all(&mut asked).await?)),
        }
    }

    /// Every kind in its preferred version, by group and kind. Deleted kinds are included until [`Self::invalidate`].
    /// To detect them, watch the CRDs.
    ///
    /// # Errors
    /// The server did not answer.
    pub async fn preferred(&self) -> Result<Vec<KnownKind>, ApiError> {
        Ok(self.all().await?.preferred)
    }

    /// As [`Self::preferred`], with the group versions whose kinds are unknown.
    ///
    /// # Errors
    /// The server did not answer.
    pub async fn all(&self) -> Result<AllKinds, ApiError> {
        let complete = || self.read(|kinds| kinds.complete.then(|| kinds.all()));
        if let Some(all) = complete() {
            return Ok(all);
        }
        let mut asked = self.fetch.lock().await;
        match complete() {
            Some(all) => Ok(all),
            None => Ok(self.fetch_all(&mut asked).await?.all()),
        }
    }

    /// A number that changes whenever an answer may differ from an earlier one, because a kind was deleted or added.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Clears the cached kinds. The next lookup asks the server.
    pub fn invalidate(&self) {
        // Increment first, so that the response to an earlier request no longer counts as complete.
        self.generation.fetch_add(1, Ordering::AcqRel);
        self.write(|kinds| *kinds = DiscoveredKinds::default());
        // Increment again, so that a reader of this number also sees the change.
        self.generation.fetch_add(1, Ordering::AcqRel);
    }

    /// Asks the server again. If the answer differs from the known one, forgets everything like [`Self::invalidate`].
    /// Returns whether it did.
    pub async fn refresh(&self) -> bool {
        // The lock keeps others from fetching in the meantime.
        let _asked = self.fetch.lock().await;
        let answer = self.fetch_all_uncached().await;
        let is_same = answer.is_ok_and(|answer| {
            self.read(|kinds| {
                kinds.complete && kinds.known == answer.known && kinds.silent == answer.silent
            })
        });
        if !is_same {
            self.invalidate();
        }
        !is_same
    }

    /// Looks up a kind in the last answer, without a request.
    #[must_use]
    pub fn known(&self, kind: &GroupVersionKind) -> Option<KnownKind> {
        self.read(|kinds| kinds.get(kind))
    }

    fn read<T>(&self, f: impl FnOnce(&DiscoveredKinds) -> T) -> T {
        f(&self.kinds.read())
    }

    fn write(&self, f: impl FnOnce(&mut DiscoveredKinds)) {
        f(&mut self.kinds.write());
    }

    async fn fetch_all(
        &self,
        asked: &mut LastDiscoveryRequest,
    ) -> Result<DiscoveredKinds, ApiError> {
        // A recent failure is returned again, so that waiting callers share it. A recent success can't be reused,
        // because it has been invalidated.
        if let Some((at, Err(error))) = &asked.all
            && clock::monotonic().saturating_duration_since(*at) < PAUSE
        {
            return Err(error.clone());
        }
        let generation = self.generation();
        let fetched = self.fetch_all_uncached().await;
        asked.all = Some((
            clock::monotonic(),
            fetched.as_ref().map(|_| ()).map_err(Clone::clone),
        ));
        let mut fetched = fetched?;
        self.write(|kinds| {
            fetched.complete = generation == self.generation();
            *kinds = fetched.clone();
        });
        Ok(fetched)
    }

    /// Fetches all kinds without caching them.
    async fn fetch_all_uncached(&self) -> Result<DiscoveredKinds, ApiError> {
        let ask = |path| self.get(path, ACCEPT_AGGREGATED_DISCOVERY_V2);
        aggregated::decode_kinds_cached([ask("/apis").await?, ask("/api").await?])
    }

    async fn fetch_version(
        &self,
        asked: &mut LastDiscoveryRequest,
        group: &str,
        version: &str,
    ) -> GroupVersionKinds {
        let now = clock::monotonic();
        asked
            .versions
            .retain(|_, (at, _)| now.saturating_duration_since(*at) < PAUSE);
        let key = (group.to_owned(), version.to_owned());
        if let Some((_, outcome)) = asked.versions.get(&key) {
            return outcome.clone();
        }
        let gv = GroupVersion::gv(group, version);
        let root = if group.is_empty() { "/api" } else { "/apis" };
        let path = format!("{root}/{}", gv.api_version());
        let answer = match self.get(&path, "application/json").await {
            Ok(list) => decode(&list).map(|list| kinds_of_group_version(&gv, &list)),
            Err(ApiError::NotFound(_)) => Ok(Vec::new()),
            Err(error) => Err(error),
        };
        asked
            .versions
            .insert(key, (clock::monotonic(), answer.clone()));
        for served in answer.iter().flatten() {
            self.write(|kinds| {
                if !kinds.known.contains_key(&gvk(&served.resource)) {
                    // This answer does not show which of its versions is preferred.
                    kinds.complete = false;
                    insert(Arc::make_mut(&mut kinds.known), served.clone());
                    self.generation.fetch_add(1, Ordering::AcqRel);
                }
            });
        }
        answer
    }

    async fn get(&self, path: &str, accept: &str) -> Result<String, ApiError> {
        let request = Request::get(path)
            .header(http::header::ACCEPT, accept)
            .body(Vec::new())
            .map_err(|error| ApiError::Rejected(error.to_string()))?;
        let answer = exchange(&self.client, request, REQUEST_TIMEOUT).await;
        answer.map_err(ExchangeFailure::into_error)
    }
}

fn kinds_of_group_version(gv: &GroupVersion, list: &APIResourceList) -> Vec<KnownKind> {
    let resources = || list.resources.iter();
    resources()
        .filter(|resource| !resource.name.contains('/'))
        .map(|of| KnownKind {
            has_status: resources()
                .any(|it| it.name.strip_suffix("/status") == Some(of.name.as_str())),
            ..known_kind(gv, &of.kind, &of.name, of.namespaced, &of.verbs)
        })
        .collect()
}

fn known_kind(
    gv: &GroupVersion,
    kind: &str,
    plural: &str,
    namespaced: bool,
    verbs: &[String],
) -> KnownKind {
    let can = |verb: &str| verbs.iter().any(|known| known == verb);
    KnownKind {
        resource: ApiResource::from_gvk_with_plural(
            &GroupVersionKind::gvk(&gv.group, &gv.version, kind),
            plural,
        ),
        namespaced,
        watchable: can("list") && can("watch"),
        preferred: false,
        has_status: false,
    }
}

fn gvk(resource: &ApiResource) -> GroupVersionKind {
    GroupVersionKind::gvk(&resource.group, &resource.version, &resource.kind)
}

/// If there are two resources of one kind, the one that can be watched is the main one.
fn insert(known: &mut KnownKinds, served: KnownKind) {
    let key = gvk(&served.resource);
    if served.watchable || !known.contains_key(&key) {
        known.insert(key, served);
    }
}
