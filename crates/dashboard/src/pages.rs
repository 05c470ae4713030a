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
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::snapshots::Groups;
use windlass_render::manifest::ManifestId;
use windlass_views::naming::placement_text;
use windlass_views::placement::is_external;
use windlass_views::run::may_have_checks;

use crate::delta::hash;
use crate::feed::{BY_PARENT, FeedKind};
use crate::fetch::{self, Delivery};
use crate::html::{self, PageContent};
use crate::model::notice::Problem;
use crate::model::placement::{ClusterContext, PlacementWithEntries, unhealthy_condition};
use crate::model::{addons, events, fleet, object, run, scheduling, versions};
use crate::reader::FeedReader;
use crate::route::{DashboardPage, PageRoute, Tab};

/// How to draw a page.
pub enum DrawJob {
    /// The page depends only on feeds, so viewers with the same feeds share it.
    Shared(Box<dyn FnOnce() -> PageContent + Send>),
    /// The page sends requests with the viewer's credentials. They are repeated only when this version number changes.
    Private(u64, BoxFuture<'static, Result<PageContent, Problem>>),
}

fn shared_draw_job(
    draw: impl FnOnce() -> PageContent + Send + 'static,
) -> Result<DrawJob, Problem> {
    Ok(DrawJob::Shared(Box::new(draw)))
}

/// Reads the data for a live page.
pub async fn prepare_page(
    route: PageRoute,
    reader: &mut FeedReader,
    filter: &ApiFilter,
) -> Result<DrawJob, Problem> {
    match route.page.clone() {
        DashboardPage::Fleet => prepare_fleet_page(route, None, reader).await,
        DashboardPage::Cluster(name) => prepare_fleet_page(route, Some(name), reader).await,
        DashboardPage::Placements => {
            let placed = read_all_placements(&route, reader).await?;
            let clusters = clusters_for_health(reader).await;
            shared_draw_job(move || {
                html::placements::list_page(
                    &route,
                    &fleet::placement_rows(&placed(), &clusters, &route),
                )
            })
        }
        DashboardPage::Placement(name, tab) => {
            prepare_placement_page(route.key(&name), tab, route, reader, filter).await
        }
        DashboardPage::Runs => {
            let kinds = ["ClusterStagedUpdateRuns", "StagedUpdateRuns"];
            let runs = list_for_route::<UpdateRun>(&route, reader, kinds).await?;
            shared_draw_job(move || html::run::list_page(&route, &run::list(&runs, &route.search)))
        }
        DashboardPage::Run(name) => prepare_run_page(route.key(&name), route, reader).await,
        DashboardPage::Addons => prepare_addons_page(route, reader).await,
        DashboardPage::Confirm(..) | DashboardPage::Preview(_) => Err(Problem::page_not_found()),
    }
}

/// The objects of both scopes, or of the route's namespace. `kinds` are the plurals of the two kinds.
async fn list_for_route<K: FeedKind + Scoped>(
    route: &PageRoute,
    reader: &mut FeedReader,
    kinds: [&'static str; 2],
) -> Result<Vec<Arc<K>>, Problem> {
    if !route.namespace.is_empty() {
        return Ok(reader
            .read_scoped::<K>(&route.namespace)
            .await?
            .in_namespace(&route.namespace));
    }
    let own = reader.viewer.namespace.clone();
    let of_cluster = reader.read_scoped::<K>("").await;
    let mut namespaced = reader.read_namespaced::<K>(None).await;
    if let (Err(problem @ Problem::Forbidden { .. }), Some(own)) = (namespaced.clone(), own)
        && let Ok(cache) = reader.read_scoped::<K>(&own).await
    {
        reader.ok_or_add_notice::<()>("Other namespaces", Err(problem));
        namespaced = Ok(cache);
    }
    if let (Err(problem), Err(_)) = (&of_cluster, &namespaced) {
        return Err(problem.clone());
    }
    let caches = [
        reader.ok_or_add_notice(kinds[0], of_cluster),
        reader.ok_or_add_notice(kinds[1], namespaced),
    ];
    Ok(caches.iter().flatten().flat_map(Cache::list).collect())
}

/// The object that a page is about, if it exists.
fn get_cached<K: FeedKind>(cache: &Cache<K>, key: &ObjectKey) -> Result<Option<Arc<K>>, Problem> {
    current(cache, key).map_err(Problem::failed)
}

fn require_cluster(all: &Cache<MemberCluster>, name: &str) -> Result<Arc<MemberCluster>, Problem> {
    let found = get_cached(all, &ObjectKey::cluster(name))?;
    found.ok_or_else(|| Problem::Absent(format!("There is no cluster {name}.")))
}

/// The placements of a list page. The returned closure does the expensive part, so call it while drawing.
async fn read_all_placements(
    route: &PageRoute,
    reader: &mut FeedReader,
) -> Result<impl FnOnce() -> Vec<PlacementWithEntries> + use<>, Problem> {
    let kinds = ["ClusterResourcePlacements", "ResourcePlacements"];
    let placements = list_for_route::<Placement>(route, reader, kinds).await?;
    let needing = |needs: fn(&Placement) -> bool| -> BTreeSet<String> {
        let found = placements.iter().filter(|placement| needs(placement));
        found
            .map(|placement| placement.namespace().unwrap_or_default())
            .collect()
    };
    // Only its binding shows that a cluster still has the objects after it is no longer selected.
    let (with_bindings, with_runs) = (needing(|_| true), needing(is_external));
    let bindings =
        caches_by_namespace::<Binding>(with_bindings, reader, "Clusters that a status omits").await;
    let runs = caches_by_namespace::<UpdateRun>(with_runs, reader, "Target versions").await;
    let placed = move |placement: Arc<Placement>| {
        let bindings = objects_of_placement(&bindings, &placement);
        let runs = match is_external(&placement) {
            true => objects_of_placement(&runs, &placement),
            false => Vec::new(),
        };
        PlacementWithEntries::new(placement, &bindings, &runs)
    };
    Ok(move || placements.into_iter().map(placed).collect())
}

/// The cache of a kind for each of these namespaces in which the viewer can read it.
async fn caches_by_namespace<K: FeedKind + Scoped>(
    namespaces: BTreeSet<String>,
    reader: &mut FeedReader,
    missing: &'static str,
) -> HashMap<String, Cache<K>> {
    let mut all = HashMap::new();
    for namespace in namespaces {
        let cache = reader.read_scoped_or_loading::<K>(&namespace).await;
        all.extend(
            reader
                .ok_or_add_notice(missing, cache)
                .map(|cache| (namespace, cache)),
        );
    }
    all
}

/// The objects that belong to a placement.
fn objects_of_placement<K: FeedKind>(
    caches: &HashMap<String, Cache<K>>,
    placement: &Placement,
) -> Vec<Arc<K>> {
    let key = ObjectKey::of(placement);
    let cache = caches.get(&key.namespace);
    cache
        .map(|cache| cache.by_index(BY_PARENT, &key.to_string()))
        .unwrap_or_default()
}

/// The clusters, for a page that only needs their health.
async fn clusters_for_health(reader: &mut FeedReader) -> Vec<Arc<MemberCluster>> {
    let clusters = reader.read_all::<MemberCluster>().await;
    reader
        .ok_or_add_notice("Cluster health and timeouts", clusters)
        .as_ref()
        .map(Cache::list)
        .unwrap_or_default()
}

async fn prepare_fleet_page(
    route: PageRoute,
    name: Option<String>,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let clusters = reader.read_all::<MemberCluster>().await?;
    let placed = read_all_placements(&route, reader).await;
    let placed = reader.ok_or_add_notice("Placements", placed);
    let Some(name) = name else {
        return shared_draw_job(move || {
            let (clusters, placed) = (clusters.list(), placed.map(|placed| placed()));
            html::fleet::fleet_page(
                &route,
                &fleet::fleet_view(&clusters, placed.as_deref(), &route),
            )
        });
    };
    let cluster = require_cluster(&clusters, &name)?;
    shared_draw_job(move || {
        let placed = placed.map(|placed| placed());
        html::fleet::cluster_page(&route, &fleet::cluster_view(&cluster, placed.as_deref()))
    })
}

async fn prepare_placement_page(
    key: ObjectKey,
    tab: Tab,
    route: PageRoute,
    reader: &mut FeedReader,
    filter: &ApiFilter,
) -> Result<DrawJob, Problem> {
    let placement = get_cached(
        &reader.read_scoped::<Placement>(&key.namespace).await?,
        &key,
    )?;
    let placement = placement.ok_or_else(|| Problem::placement_not_found(&key))?;
    match tab {
        Tab::Clusters | Tab::Scheduling | Tab::Versions | Tab::Events => {
            prepare_placement_tab(placement, tab, route, reader).await
        }
        Tab::Diff { from, to } => prepare_diff_page(key, [from, to], reader, filter.clone()).await,
        Tab::Objects(cluster) => {
            prepare_objects_page(placement, cluster, None, route, reader, filter).await
        }
        Tab::Object(cluster, id) => {
            prepare_objects_page(placement, cluster, Some(id), route, reader, filter).await
        }
    }
}

async fn prepare_placement_tab(
    placement: Arc<Placement>,
    tab: Tab,
    route: PageRoute,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let key = ObjectKey::of(&*placement);
    let clusters = clusters_for_health(reader).await;
    let bindings = match tab {
        // Wait for the bindings, because the scheduler's result depends on them.
        Tab::Scheduling => reader.read_scoped::<Binding>(&key.namespace).await,
        _ => reader.read_scoped_or_loading(&key.namespace).await,
    };
    let (bindings, extensions) = reader
        .ok_or_add_notice("Timeouts and clusters that the status omits", bindings)
        .map(|all| BindingExtensions::split(all.extended_by_index(BY_PARENT, &key.to_string())))
        .unwrap_or_default();
    let mut observed = ObservedState::of(placement, clock::now());
    let runs = match observed.is_external() {
        true => reader.read_owned_by::<UpdateRun>(&key).await,
        false => Ok(Vec::new()),
    };
    let runs = reader
        .ok_or_add_notice("Update runs", runs)
        .unwrap_or_default();
    let mut reported = Vec::new();
    match tab {
        Tab::Scheduling => observed.policies = reader.read_owned_by::<PolicySnapshot>(&key).await?,
        Tab::Versions => {
            observed.groups = Groups::of(&reader.read_owned_by::<SnapshotMeta>(&key).await?);
        }
        Tab::Events => reported = reader.read_events(&key).await?,
        _ => {}
    }
    (observed.clusters, observed.bindings) = (clusters, bindings);
    shared_draw_job(move || {
        let placed = PlacementWithEntries::extended(
            Arc::clone(&observed.placement),
            &observed.bindings,
            &extensions,
            &runs,
        );
        let context =
            ClusterContext::of(&observed.placement, &observed.bindings, &observed.clusters);
        let overview = placed.overview(&context);
        let body = match tab {
            Tab::Scheduling => html::placement::scheduling_tab(
                &route,
                &scheduling::explain_scheduling(observed, &route.search),
            ),
            Tab::Versions => html::placement::versions_tab(
                &route,
                &key,
                &versions::history(&observed.groups, &overview),
            ),
            Tab::Events => {
                html::placement::events_tab(&route, &events::event_rows(&reported, &observed.uid()))
            }
            _ => html::placement::clusters_tab(&route, &overview),
        };
        html::placement::page(&overview, &run::list(&runs, ""), &tab, &body)
    })
}

async fn prepare_diff_page(
    key: ObjectKey,
    indexes: [u64; 2],
    reader: &mut FeedReader,
    filter: ApiFilter,
) -> Result<DrawJob, Problem> {
    let groups = Groups::of(&reader.read_owned_by::<SnapshotMeta>(&key).await?);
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
        let before = fetch::version_content(&client, &key, indexes[0], &from, &filter).await?;
        let after = fetch::version_content(&client, &key, indexes[1], &to, &filter).await?;
        let draw = move || {
            let changes = versions::changes(&before.manifests, &after.manifests);
            html::object::version_diff_page(&key, indexes, &changes)
        };
        clock::spawn_blocking("dashboard diff", draw)
            .await
            .map_err(|_| Problem::internal_error())
    };
    Ok(DrawJob::Private(version, draw.boxed()))
}

async fn prepare_objects_page(
    placement: Arc<Placement>,
    name: String,
    id: Option<ManifestId>,
    route: PageRoute,
    reader: &mut FeedReader,
    filter: &ApiFilter,
) -> Result<DrawJob, Problem> {
    let key = ObjectKey::of(&*placement);
    let bindings = reader.read_owned_by::<Binding>(&key).await?.into_iter();
    let bindings = bindings.filter(|binding| binding.spec.target_cluster == name);
    let binding = bindings.min_by_key(|binding| binding.metadata.deletion_timestamp.is_some());
    let absent = || {
        Problem::Absent(format!(
            "{} is not on cluster {name}.",
            placement_text(&key)
        ))
    };
    let clusters = reader.read_all::<MemberCluster>().await;
    let cluster = clusters.and_then(|all| require_cluster(&all, &name));
    let delivery = Delivery {
        binding: binding.ok_or_else(absent)?,
        groups: Groups::of(&reader.read_owned_by::<SnapshotMeta>(&key).await?),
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
        cluster.map(|cluster| unhealthy_condition(cluster).is_some()),
    ));
    let draw = draw_objects(delivery, id, route);
    Ok(DrawJob::Private(version, draw.boxed()))
}

/// Renders the page of one object, or the list of all objects if no identifier is given.
async fn draw_objects(
    delivery: Delivery,
    id: Option<ManifestId>,
    route: PageRoute,
) -> Result<PageContent, Problem> {
    let (index, manifests) = delivery.desired_manifests().await?;
    let (binding, cluster) = (&delivery.binding, delivery.cluster.as_deref().ok());
    let place = object::DeployedVersion::of(&delivery.placement, binding, cluster, index);
    let Some(id) = id else {
        let objects = object::object_rows(&manifests, binding, &route.search);
        return Ok(html::object::list_page(&route, &place, &objects));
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
    let mut content =
        html::object::object_page(&place, &object::object_view(manifest, binding, compared));
    content.lifetime = lifetime;
    Ok(content)
}

async fn prepare_run_page(
    key: ObjectKey,
    route: PageRoute,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let found = get_cached(
        &reader.read_scoped::<UpdateRun>(&key.namespace).await?,
        &key,
    )?;
    let found = found.ok_or_else(|| Problem::Absent(format!("There is no update run {key}.")))?;
    let placements = reader.read_scoped::<Placement>(&key.namespace).await;
    let placements = reader.ok_or_add_notice("Errors on clusters", placements);
    let placement = placements.and_then(|all| all.get(&route.key(&found.spec.placement_name)));
    let checks = match may_have_checks(&found, placement.as_deref()) {
        true => read_metric_checks(&found, reader).await,
        false => Ok(Vec::new()),
    };
    shared_draw_job(move || {
        let known = checks.as_deref().unwrap_or_default();
        let shown = run::run_page_view(&found, placement.as_deref(), known, route.rows);
        html::run::page(&route, &shown, checks.as_ref().err())
    })
}

/// The metric checks of a run. A hub without their kind has none.
async fn read_metric_checks(
    run: &UpdateRun,
    reader: &mut FeedReader,
) -> Result<Vec<Arc<MetricCheck>>, Problem> {
    let namespace = run.namespace().unwrap_or_default();
    match reader.read_scoped::<MetricCheck>(&namespace).await {
        Ok(all) => Ok(all.by_index(BY_PARENT, &run.uid().unwrap_or_default())),
        Err(Problem::Absent(_)) => Ok(Vec::new()),
        Err(problem) => Err(problem),
    }
}

async fn prepare_addons_page(
    route: PageRoute,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let installed = reader.read_all::<Addon>().await;
    let repositories = reader.read_all::<AddonRepository>().await;
    if let (Err(problem), Err(_)) = (&installed, &repositories) {
        return Err(problem.clone());
    }
    let charts = reader.read_all::<AddonChart>().await;
    let installed = reader
        .ok_or_add_notice("Addons", installed)
        .map(|cache| cache.list());
    let repositories = reader
        .ok_or_add_notice("Repositories", repositories)
        .map(|cache| cache.list());
    let charts = reader
        .ok_or_add_notice("Charts", charts)
        .map(|cache| cache.list());
    shared_draw_job(move || {
        let all = addons::Addons {
            installed: addons::matching_rows(
                installed.as_deref(),
                &route.search,
                addons::addon_row,
            ),
            repositories: addons::matching_rows(
                repositories.as_deref(),
                &route.search,
                addons::repository_row,
            ),
            charts: addons::matching_rows(charts.as_deref(), &route.search, addons::chart_row),
        };
        html::addons::page(&route, &all)
    })
}
