//! Reads the data for each page, and chooses its template.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, AddonChart, AddonRepository};
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{
    Binding, MetricCheck, Placement, PolicySnapshot, SnapshotMeta, UpdateRun,
};
use windlass_client::objects::current;
use windlass_cluster::{Cache, clock};
use windlass_hub::ApiFilter;
use windlass_hub::caches::scoped::Scoped;
use windlass_plan::binding_status::extensions::BindingExtensions;
use windlass_plan::planner::picture::Picture;
use windlass_plan::snapshots::Groups;
use windlass_render::manifest::ManifestId;
use windlass_views::naming::placement_text;
use windlass_views::placement::is_external;
use windlass_views::run::may_have_checks;

use crate::delta::hash;
use crate::feed::{BY_PARENT, Watched};
use crate::fetch::{self, Delivery};
use crate::html::{self, PageContent};
use crate::model::notice::Problem;
use crate::model::placement::{ClusterContext, Placed, unhealthy};
use crate::model::{addons, events, fleet, object, run, scheduling, versions};
use crate::reader::Reader;
use crate::route::{Page, Route, Tab};

/// How to draw a page.
pub enum Draw {
    /// The page depends only on feeds, so viewers with the same feeds share it.
    Shared(Box<dyn FnOnce() -> PageContent + Send>),
    /// The page sends requests with the viewer's credentials. They are repeated only when this version number changes.
    Private(u64, BoxFuture<'static, Result<PageContent, Problem>>),
}

fn shared(draw: impl FnOnce() -> PageContent + Send + 'static) -> Result<Draw, Problem> {
    Ok(Draw::Shared(Box::new(draw)))
}

/// Reads the data for a live page.
pub async fn read(route: Route, reader: &mut Reader, filter: &ApiFilter) -> Result<Draw, Problem> {
    match route.page.clone() {
        Page::Fleet => of_fleet(route, None, reader).await,
        Page::Cluster(name) => of_fleet(route, Some(name), reader).await,
        Page::Placements => {
            let placed = all_placed(&route, reader).await?;
            let clusters = clusters(reader).await;
            shared(move || {
                html::placements::list(&route, &fleet::placements(&placed(), &clusters, &route))
            })
        }
        Page::Placement(name, tab) => {
            of_placement(route.key(&name), tab, route, reader, filter).await
        }
        Page::Runs => {
            let kinds = ["ClusterStagedUpdateRuns", "StagedUpdateRuns"];
            let runs = listed::<UpdateRun>(&route, reader, kinds).await?;
            shared(move || html::run::list(&route, &run::list(&runs, &route.search)))
        }
        Page::Run(name) => of_run(route.key(&name), route, reader).await,
        Page::Addons => of_addons(route, reader).await,
        Page::Confirm(..) | Page::Preview(_) => Err(Problem::no_page()),
    }
}

/// The objects of both scopes, or of the route's namespace. `kinds` are the plurals of the two kinds.
async fn listed<K: Watched + Scoped>(
    route: &Route,
    reader: &mut Reader,
    kinds: [&'static str; 2],
) -> Result<Vec<Arc<K>>, Problem> {
    if !route.namespace.is_empty() {
        return Ok(reader
            .scoped::<K>(&route.namespace)
            .await?
            .in_namespace(&route.namespace));
    }
    let own = reader.viewer.namespace.clone();
    let of_cluster = reader.scoped::<K>("").await;
    let mut namespaced = reader.namespaced::<K>(None).await;
    if let (Err(problem @ Problem::Forbidden { .. }), Some(own)) = (namespaced.clone(), own)
        && let Ok(cache) = reader.scoped::<K>(&own).await
    {
        reader.optional::<()>("Other namespaces", Err(problem));
        namespaced = Ok(cache);
    }
    if let (Err(problem), Err(_)) = (&of_cluster, &namespaced) {
        return Err(problem.clone());
    }
    let caches = [
        reader.optional(kinds[0], of_cluster),
        reader.optional(kinds[1], namespaced),
    ];
    Ok(caches.iter().flatten().flat_map(Cache::list).collect())
}

/// The object that a page is about, if it exists.
fn one<K: Watched>(cache: &Cache<K>, key: &ObjectKey) -> Result<Option<Arc<K>>, Problem> {
    current(cache, key).map_err(Problem::failed)
}

fn cluster(all: &Cache<MemberCluster>, name: &str) -> Result<Arc<MemberCluster>, Problem> {
    let found = one(all, &ObjectKey::cluster(name))?;
    found.ok_or_else(|| Problem::Absent(format!("There is no cluster {name}.")))
}

/// The placements of a list page. The returned closure does the expensive part, so call it while drawing.
async fn all_placed(
    route: &Route,
    reader: &mut Reader,
) -> Result<impl FnOnce() -> Vec<Placed> + use<>, Problem> {
    let kinds = ["ClusterResourcePlacements", "ResourcePlacements"];
    let placements = listed::<Placement>(route, reader, kinds).await?;
    let needing = |needs: fn(&Placement) -> bool| -> BTreeSet<String> {
        let found = placements.iter().filter(|placement| needs(placement));
        found
            .map(|placement| placement.namespace().unwrap_or_default())
            .collect()
    };
    // Only its binding shows that a cluster still has the objects after it is no longer selected.
    let (with_bindings, with_runs) = (needing(|_| true), needing(is_external));
    let bindings = caches::<Binding>(with_bindings, reader, "Clusters that a status omits").await;
    let runs = caches::<UpdateRun>(with_runs, reader, "Target versions").await;
    let placed = move |placement: Arc<Placement>| {
        let bindings = owned(&bindings, &placement);
        let runs = match is_external(&placement) {
            true => owned(&runs, &placement),
            false => Vec::new(),
        };
        Placed::new(placement, &bindings, &runs)
    };
    Ok(move || placements.into_iter().map(placed).collect())
}

/// The cache of a kind for each of these namespaces in which the viewer can read it.
async fn caches<K: Watched + Scoped>(
    namespaces: BTreeSet<String>,
    reader: &mut Reader,
    missing: &'static str,
) -> HashMap<String, Cache<K>> {
    let mut all = HashMap::new();
    for namespace in namespaces {
        let cache = reader.scoped_or_loading::<K>(&namespace).await;
        all.extend(
            reader
                .optional(missing, cache)
                .map(|cache| (namespace, cache)),
        );
    }
    all
}

/// The objects that belong to a placement.
fn owned<K: Watched>(caches: &HashMap<String, Cache<K>>, placement: &Placement) -> Vec<Arc<K>> {
    let key = ObjectKey::of(placement);
    let cache = caches.get(&key.namespace);
    cache
        .map(|cache| cache.by_index(BY_PARENT, &key.to_string()))
        .unwrap_or_default()
}

/// The clusters, for a page that only needs their health.
async fn clusters(reader: &mut Reader) -> Vec<Arc<MemberCluster>> {
    let clusters = reader.all::<MemberCluster>().await;
    reader
        .optional("Cluster health and timeouts", clusters)
        .as_ref()
        .map(Cache::list)
        .unwrap_or_default()
}

async fn of_fleet(
    route: Route,
    name: Option<String>,
    reader: &mut Reader,
) -> Result<Draw, Problem> {
    let clusters = reader.all::<MemberCluster>().await?;
    let placed = all_placed(&route, reader).await;
    let placed = reader.optional("Placements", placed);
    let Some(name) = name else {
        return shared(move || {
            let (clusters, placed) = (clusters.list(), placed.map(|placed| placed()));
            html::fleet::list(&route, &fleet::of(&clusters, placed.as_deref(), &route))
        });
    };
    let cluster = cluster(&clusters, &name)?;
    shared(move || {
        let placed = placed.map(|placed| placed());
        html::fleet::cluster(&route, &fleet::cluster(&cluster, placed.as_deref()))
    })
}

async fn of_placement(
    key: ObjectKey,
    tab: Tab,
    route: Route,
    reader: &mut Reader,
    filter: &ApiFilter,
) -> Result<Draw, Problem> {
    let placement = one(&reader.scoped::<Placement>(&key.namespace).await?, &key)?;
    let placement = placement.ok_or_else(|| Problem::no_placement(&key))?;
    match tab {
        Tab::Clusters | Tab::Scheduling | Tab::Versions | Tab::Events => {
            of_tab(placement, tab, route, reader).await
        }
        Tab::Diff { from, to } => of_diff(key, [from, to], reader, filter.clone()).await,
        Tab::Objects(cluster) => of_objects(placement, cluster, None, route, reader, filter).await,
        Tab::Object(cluster, id) => {
            of_objects(placement, cluster, Some(id), route, reader, filter).await
        }
    }
}

async fn of_tab(
    placement: Arc<Placement>,
    tab: Tab,
    route: Route,
    reader: &mut Reader,
) -> Result<Draw, Problem> {
    let key = ObjectKey::of(&*placement);
    let clusters = clusters(reader).await;
    let bindings = match tab {
        // Wait for the bindings, because the scheduler's result depends on them.
        Tab::Scheduling => reader.scoped::<Binding>(&key.namespace).await,
        _ => reader.scoped_or_loading(&key.namespace).await,
    };
    let (bindings, extensions) = reader
        .optional("Timeouts and clusters that the status omits", bindings)
        .map(|all| BindingExtensions::split(all.extended_by_index(BY_PARENT, &key.to_string())))
        .unwrap_or_default();
    let mut picture = Picture::of(placement, clock::now());
    let runs = match picture.is_external() {
        true => reader.owned::<UpdateRun>(&key).await,
        false => Ok(Vec::new()),
    };
    let runs = reader.optional("Update runs", runs).unwrap_or_default();
    let mut reported = Vec::new();
    match tab {
        Tab::Scheduling => picture.policies = reader.owned::<PolicySnapshot>(&key).await?,
        Tab::Versions => picture.groups = Groups::of(&reader.owned::<SnapshotMeta>(&key).await?),
        Tab::Events => reported = reader.events(&key).await?,
        _ => {}
    }
    (picture.clusters, picture.bindings) = (clusters, bindings);
    shared(move || {
        let placed = Placed::extended(
            Arc::clone(&picture.placement),
            &picture.bindings,
            &extensions,
            &runs,
        );
        let context = ClusterContext::of(&picture.placement, &picture.bindings, &picture.clusters);
        let overview = placed.overview(&context);
        let body = match tab {
            Tab::Scheduling => {
                html::placement::scheduling(&route, &scheduling::of(picture, &route.search))
            }
            Tab::Versions => html::placement::versions(
                &route,
                &key,
                &versions::history(&picture.groups, &overview),
            ),
            Tab::Events => html::placement::events(&route, &events::of(&reported, &picture.uid())),
            _ => html::placement::clusters(&route, &overview),
        };
        html::placement::page(&overview, &run::list(&runs, ""), &tab, &body)
    })
}

async fn of_diff(
    key: ObjectKey,
    indexes: [u64; 2],
    reader: &mut Reader,
    filter: ApiFilter,
) -> Result<Draw, Problem> {
    let groups = Groups::of(&reader.owned::<SnapshotMeta>(&key).await?);
    let group = |index: u64| {
        let found = groups
            .iter()
            .find(|(known, group)| **known == index && group.is_complete());
        let absent =
            || Problem::Absent(format!("{} has no version {index}.", placement_text(&key)));
        found.map(|(_, group)| group.clone()).ok_or_else(absent)
    };
    let (from, to) = (group(indexes[0])?, group(indexes[1])?);
    let version = hash((from.hash(), to.hash()));
    let client = reader.viewer.client.clone();
    let draw = async move {
        let before = fetch::content(&client, &key, indexes[0], &from, &filter).await?;
        let after = fetch::content(&client, &key, indexes[1], &to, &filter).await?;
        let draw = move || {
            let changes = versions::changes(&before.manifests, &after.manifests);
            html::object::changes(&key, indexes, &changes)
        };
        clock::spawn_blocking("dashboard diff", draw)
            .await
            .map_err(|_| Problem::bug())
    };
    Ok(Draw::Private(version, draw.boxed()))
}

async fn of_objects(
    placement: Arc<Placement>,
    name: String,
    id: Option<ManifestId>,
    route: Route,
    reader: &mut Reader,
    filter: &ApiFilter,
) -> Result<Draw, Problem> {
    let key = ObjectKey::of(&*placement);
    let bindings = reader.owned::<Binding>(&key).await?.into_iter();
    let bindings = bindings.filter(|binding| binding.spec.target_cluster == name);
    let binding = bindings.min_by_key(|binding| binding.metadata.deletion_timestamp.is_some());
    let absent = || {
        Problem::Absent(format!(
            "{} is not on cluster {name}.",
            placement_text(&key)
        ))
    };
    let clusters = reader.all::<MemberCluster>().await;
    let cluster = clusters.and_then(|all| cluster(&all, &name));
    let delivery = Delivery {
        binding: binding.ok_or_else(absent)?,
        groups: Groups::of(&reader.owned::<SnapshotMeta>(&key).await?),
        client: reader.viewer.client.clone(),
        filter: filter.clone(),
        placement,
        cluster,
    };
    let snapshot = &delivery.binding.spec.resource_snapshot_name;
    let cluster = delivery.cluster.as_deref();
    let version = hash((
        &delivery.binding.metadata.resource_version,
        delivery.groups.by_name(snapshot).is_some(),
        cluster.map(|cluster| unhealthy(cluster).is_some()),
    ));
    let draw = draw_objects(delivery, id, route);
    Ok(Draw::Private(version, draw.boxed()))
}

/// Renders the page of one object, or the list of all objects if no identifier is given.
async fn draw_objects(
    delivery: Delivery,
    id: Option<ManifestId>,
    route: Route,
) -> Result<PageContent, Problem> {
    let (index, manifests) = delivery.desired().await?;
    let (binding, cluster) = (&delivery.binding, delivery.cluster.as_deref().ok());
    let place = object::DeployedVersion::of(&delivery.placement, binding, cluster, index);
    let Some(id) = id else {
        let objects = object::list(&manifests, binding, &route.search);
        return Ok(html::object::list(&route, &place, &objects));
    };
    let manifest = manifests
        .iter()
        .find(|manifest| manifest.id.any_version() == id);
    let absent = || {
        Problem::Absent(format!(
            "Version {index} has no {id} for cluster {}.",
            place.cluster
        ))
    };
    let manifest = manifest.ok_or_else(absent)?;
    let (compared, lifetime) = delivery.compare(Arc::clone(manifest)).await?;
    let mut content = html::object::one(&place, &object::one(manifest, binding, compared));
    content.lifetime = lifetime;
    Ok(content)
}

async fn of_run(key: ObjectKey, route: Route, reader: &mut Reader) -> Result<Draw, Problem> {
    let found = one(&reader.scoped::<UpdateRun>(&key.namespace).await?, &key)?;
    let found = found.ok_or_else(|| Problem::Absent(format!("There is no update run {key}.")))?;
    let placements = reader.scoped::<Placement>(&key.namespace).await;
    let placements = reader.optional("Errors on clusters", placements);
    let placement = placements.and_then(|all| all.get(&route.key(&found.spec.placement_name)));
    let checks = match may_have_checks(&found, placement.as_deref()) {
        true => checks(&found, reader).await,
        false => Ok(Vec::new()),
    };
    shared(move || {
        let known = checks.as_deref().unwrap_or_default();
        let shown = run::of(&found, placement.as_deref(), known, route.rows);
        html::run::page(&route, &shown, checks.as_ref().err())
    })
}

/// The metric checks of a run. A hub without their kind has none.
async fn checks(run: &UpdateRun, reader: &mut Reader) -> Result<Vec<Arc<MetricCheck>>, Problem> {
    let namespace = run.namespace().unwrap_or_default();
    match reader.scoped::<MetricCheck>(&namespace).await {
        Ok(all) => Ok(all.by_index(BY_PARENT, &run.uid().unwrap_or_default())),
        Err(Problem::Absent(_)) => Ok(Vec::new()),
        Err(problem) => Err(problem),
    }
}

async fn of_addons(route: Route, reader: &mut Reader) -> Result<Draw, Problem> {
    let installed = reader.all::<Addon>().await;
    let repositories = reader.all::<AddonRepository>().await;
    if let (Err(problem), Err(_)) = (&installed, &repositories) {
        return Err(problem.clone());
    }
    let charts = reader.all::<AddonChart>().await;
    let installed = reader
        .optional("Addons", installed)
        .map(|cache| cache.list());
    let repositories = reader
        .optional("Repositories", repositories)
        .map(|cache| cache.list());
    let charts = reader.optional("Charts", charts).map(|cache| cache.list());
    shared(move || {
        let all = addons::Addons {
            installed: addons::rows(installed.as_deref(), &route.search, addons::installed),
            repositories: addons::rows(repositories.as_deref(), &route.search, addons::repository),
            charts: addons::rows(charts.as_deref(), &route.search, addons::chart),
        };
        html::addons::page(&route, &all)
    })
}
