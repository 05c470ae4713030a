//! Reads and watches what a view of the fleet needs, as far as the user may. What is missing becomes a warning.

use std::fmt::Debug;
use std::sync::Arc;

use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::Namespace;
use kube::api::ListParams;
use kube::runtime::watcher::Config;
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use windlass_api::addon::Addon;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement, Scope, UpdateRun};
use windlass_api::text;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, Cache};
use windlass_frontend::kubernetes::{ApiErrorContext, wait};
use windlass_frontend::{Failure, api_failure, objects};
use windlass_hub::caches::scoped::{Scoped, api_in};
use windlass_views::fleet::{FleetObjects, FleetQuery, FleetSubject};

/// How many namespaces are tried at the same time.
const AT_ONCE: usize = 16;
/// How many namespaces a warning names.
const NAMED: usize = 5;

/// The caches of one kind.
struct KindFeed<K> {
    /// The objects, as a warning names them.
    what: &'static str,
    caches: Vec<Cache<K>>,
}

impl<K> KindFeed<K>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    fn start(what: &'static str, apis: Vec<Api<K>>, changes: &watch::Sender<()>) -> Self {
        let start = |api| {
            let on_change = wait::notify_on_change(changes);
            wait::watch_all("status", api, Config::default(), on_change)
        };
        let caches = apis.into_iter().map(start).collect();
        Self { what, caches }
    }

    /// Waits for the first lists. A refusal is no error.
    async fn wait(&self) -> Result<(), Failure> {
        for cache in &self.caches {
            cache.wait_synced_or_failed().await;
            if let Some(error) = cache
                .failure()
                .filter(|it| it.is_outage() && !cache.is_synced())
            {
                return Err(api_failure(&format!("reading {}", self.what), &error));
            }
        }
        Ok(())
    }

    fn is_complete(&self) -> bool {
        self.caches.iter().all(Cache::is_synced)
    }

    fn read(&self, follows: bool, warnings: &mut Vec<String>) -> Vec<Arc<K>> {
        let what = self.what;
        for cache in &self.caches {
            warnings.extend(match (cache.is_synced(), cache.failure()) {
                // A hub without the kind has no such objects.
                (_, None | Some(ApiError::NotFound(_))) => None,
                (false, Some(ApiError::Rejected(_))) => Some(format!("you may not list {what}")),
                (true, Some(_)) if !follows => None,
                (_, Some(error)) => Some(format!("can't follow {what}: {}", error.message())),
            });
            warnings.extend(cache.unreadable().iter().map(ToString::to_string));
        }
        self.caches.iter().flat_map(Cache::list).collect()
    }
}

pub(crate) struct FleetFeeds {
    clusters: KindFeed<MemberCluster>,
    placements: KindFeed<Placement>,
    bindings: KindFeed<Binding>,
    runs: KindFeed<UpdateRun>,
    addons: KindFeed<Addon>,
    evictions: KindFeed<Eviction>,
    /// Which apps the user may not list.
    hidden: Vec<String>,
}

impl FleetFeeds {
    /// Starts to watch, and waits for the first lists. The watches end with the process.
    pub(super) async fn start(
        client: &Client,
        query: &FleetQuery,
        changes: &watch::Sender<()>,
    ) -> Result<Self, Failure> {
        let shows_drains = matches!(
            query.subject,
            FleetSubject::Cluster(_) | FleetSubject::Clusters
        );
        let scopes = AppScopes::find(client, query).await?;
        let bindings = match query.subject {
            FleetSubject::Cluster(_) => scopes.apis(client),
            FleetSubject::Clusters => vec![api_in(client.clone(), "")],
            _ => Vec::new(),
        };
        let addons = scopes
            .namespaces
            .contains(&String::new())
            .then(|| Api::all(client.clone()));
        let evictions = shows_drains.then(|| Api::all(client.clone()));
        let feeds = Self {
            clusters: KindFeed::start(
                "the clusters, so their health is not known",
                vec![Api::all(client.clone())],
                changes,
            ),
            placements: KindFeed::start("placements", scopes.apis(client), changes),
            bindings: KindFeed::start("bindings, which say what a cluster runs", bindings, changes),
            runs: KindFeed::start("update runs", scopes.apis(client), changes),
            addons: KindFeed::start("Addons", Vec::from_iter(addons), changes),
            evictions: KindFeed::start(
                "evictions, which show a drain",
                Vec::from_iter(evictions),
                changes,
            ),
            hidden: scopes.hidden,
        };
        let listed = tokio::time::timeout(wait::SYNC_TIMEOUT * 4, feeds.wait()).await;
        listed.map_err(|_| "reading the fleet failed: no answer in time")??;
        Ok(feeds)
    }

    async fn wait(&self) -> Result<(), Failure> {
        self.clusters.wait().await?;
        self.placements.wait().await?;
        self.bindings.wait().await?;
        self.runs.wait().await?;
        self.addons.wait().await?;
        self.evictions.wait().await
    }

    /// Whether a cluster that is not among the objects is not in the fleet.
    pub(crate) fn knows_all_clusters(&self) -> bool {
        let caches = &self.clusters.caches;
        self.clusters.is_complete() && caches.iter().all(|it| it.unreadable().is_empty())
    }

    /// Whether the user may list any cluster or app.
    pub(crate) fn sees_anything(&self) -> bool {
        self.clusters.is_complete() || self.placements.caches.iter().any(Cache::is_synced)
    }

    /// The objects as they are now. `follows` says whether it matters if they stop being updated.
    pub(super) fn read(&self, follows: bool) -> FleetObjects {
        let mut warnings = self.hidden.clone();
        let mut objects = FleetObjects {
            clusters: self.clusters.read(follows, &mut warnings),
            placements: self.placements.read(follows, &mut warnings),
            bindings: self.bindings.read(follows, &mut warnings),
            addons: self.addons.read(follows, &mut warnings),
            ..FleetObjects::default()
        };
        // Rights for these two matter only if there can be such objects.
        let mut placements = objects.placements.iter();
        if placements.any(|it| it.uses_runs()) {
            objects.runs = self.runs.read(follows, &mut warnings);
        }
        let is_cordoned = |it: &Arc<MemberCluster>| windlass_plan::cluster::is_cordoned(it);
        if self.evictions.is_complete() || objects.clusters.iter().any(is_cordoned) {
            objects.evictions = self.evictions.read(follows, &mut warnings);
        }
        warnings.dedup();
        FleetObjects {
            warnings,
            ..objects
        }
    }
}

/// Where apps are read.
#[derive(Default)]
struct AppScopes {
    /// An empty name stands for the cluster-scoped kinds.
    namespaces: Vec<String>,
    has_all_namespaces: bool,
    /// What the user may not list, one sentence each.
    hidden: Vec<String>,
}

impl AppScopes {
    async fn find(client: &Client, query: &FleetQuery) -> Result<Self, Failure> {
        let only = |namespace: &str| Self {
            namespaces: vec![namespace.to_owned()],
            ..Self::default()
        };
        match (&query.subject, &query.namespace) {
            (FleetSubject::Clusters, _) => Ok(Self::default()),
            (FleetSubject::Addons | FleetSubject::Addon(_), _) => Ok(only("")),
            (FleetSubject::Placement(key), _) => Ok(only(&key.namespace)),
            (_, Some(namespace)) => Ok(only(namespace)),
            (_, None) => Self::permitted(client)
                .await
                .context("reading the placements"),
        }
    }

    async fn permitted(client: &Client) -> Result<Self, ApiError> {
        let mut scopes = Self::default();
        match may_list(api_in(client.clone(), "")).await? {
            true => scopes.namespaces.push(String::new()),
            false => scopes.hidden.push(
                "you may not list ClusterResourcePlacements, so those apps are missing".to_owned(),
            ),
        }
        scopes.has_all_namespaces =
            may_list(Api::all_with(client.clone(), &Scope::Namespaced)).await?;
        if scopes.has_all_namespaces {
            return Ok(scopes);
        }
        let own = permitted_namespaces(client).await?;
        let seen = match own.is_empty() {
            true => "those apps are missing".to_owned(),
            false => format!("this has only those in {}", text::some_of(&own, NAMED)),
        };
        scopes.hidden.push(format!(
            "you may not list ResourcePlacements in all namespaces, so {seen}; to choose a namespace, add -n NAMESPACE"
        ));
        scopes.namespaces.extend(own);
        Ok(scopes)
    }

    fn apis<K: Scoped>(&self, client: &Client) -> Vec<Api<K>> {
        let all = self
            .has_all_namespaces
            .then(|| Api::all_with(client.clone(), &Scope::Namespaced));
        let named = self.namespaces.iter().map(|it| api_in(client.clone(), it));
        named.chain(all).collect()
    }
}

async fn may_list(api: Api<Placement>) -> Result<bool, ApiError> {
    let listed = api.list_metadata(&ListParams::default().limit(1)).await;
    match listed.map_err(ApiError::from_kube) {
        Ok(_) | Err(ApiError::NotFound(_)) => Ok(true),
        Err(ApiError::Rejected(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

/// The namespaces in which the user may list placements. A user who may not list namespaces gets the kubeconfig's.
async fn permitted_namespaces(client: &Client) -> Result<Vec<String>, ApiError> {
    let all = objects::list_metadata(&Api::<Namespace>::all(client.clone())).await;
    let names = match none_if_refused_or_missing(all)? {
        Some(all) => all.iter().map(ResourceExt::name_any).collect(),
        None => vec![client.default_namespace().to_owned()],
    };
    let tries = stream::iter(names).map(|name: String| {
        let allowed = may_list(api_in(client.clone(), &name));
        async move { Ok(allowed.await?.then_some(name)) }
    });
    let answers: Vec<Result<_, ApiError>> = tries.buffered(AT_ONCE).collect().await;
    answers.into_iter().filter_map(Result::transpose).collect()
}
