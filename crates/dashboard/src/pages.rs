//! Reads the data for each page, and chooses its template.

mod fleet;

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, AddonChart, AddonRepository};
use windlass_api::member::MemberCluster;
use windlass_api::placement::VersionStatus;
use windlass_api::scoped::{
    Binding, MetricCheck, Placement, PlacementLog, PolicySnapshot, SnapshotMeta, UpdateRun,
};
use windlass_cluster::{Cache, clock};
use windlass_frontend::objects::current;
use windlass_hub::caches::scoped::Scoped;
use windlass_objects::manifest::ManifestId;
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::Groups;
use windlass_status::runs::index_used;
use windlass_views::log::Log;
use windlass_views::naming::placement_text;
use windlass_views::overview::{ClusterContext, PlacementWithEntries, unhealthy_condition};
use windlass_views::run::may_have_checks;

use crate::delta::hash;
use crate::feed::{BY_PARENT, FeedKind};
use crate::fetch::{self, PlacedCopy};
use crate::html::{self, PageContent};
use crate::model::app::App;
use crate::model::notice::Problem;
use crate::model::{addons, events, object, run, scheduling, versions};
use crate::reader::FeedReader;
use crate::route::{DashboardPage, PageRoute, Tab};

/// How to draw a page.
pub(crate) enum DrawJob {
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
pub(crate) async fn prepare_page(
    route: PageRoute,
    reader: &mut FeedReader,
    filter: &ApiFilter,
) -> Result<DrawJob, Problem> {
    match route.page.clone() {
        DashboardPage::Fleet => fleet::prepare_fleet_page(route, reader).await,
        DashboardPage::Grid => fleet::prepare_grid_page(route, reader).await,
        DashboardPage::Cluster(name) => fleet::prepare_cluster_page(route, &name, reader).await,
        DashboardPage::Placements => fleet::prepare_placements_page(route, reader).await,
        DashboardPage::Placement(name, tab) => {
            prepare_placement_page(route.key(&name), tab, route, reader, filter).await
        }
        DashboardPage::Runs => prepare_runs_page(route, reader).await,
        DashboardPage::Run(name) => prepare_run_page(route.key(&name), route, reader).await,
        DashboardPage::Addons => prepare_addons_page(route, reader).await,
        DashboardPage::Confirm(..) | DashboardPage::Decide(..) | DashboardPage::Preview(_) => {
            Err(Problem::page_not_found())
        }
    }
}

/// The objects in the route's namespace, or all.
fn list_for_route<K: FeedKind>(route: &PageRoute, cache: &Cache<K>) -> Vec<Arc<K>> {
    match route.namespace.as_str() {
        "" => cache.list(),
        namespace => cache.in_namespace(namespace),
    }
}

/// The caches of both scopes, or one with the route's namespace. `kinds` are the plurals of the two kinds.
async fn caches_for_route<K: FeedKind + Scoped>(
    route: &PageRoute,
    reader: &mut FeedReader,
    kinds: [&'static str; 2],
) -> Result<Vec<Cache<K>>, Problem> {
    if !route.namespace.is_empty() {
        return Ok(vec![reader.read_scoped::<K>(&route.namespace).await?]);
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
    Ok(caches.into_iter().flatten().collect())
}

/// The object that a page is about, if it exists.
fn get_cached<K: FeedKind>(cache: &Cache<K>, key: &ObjectKey) -> Result<Option<Arc<K>>, Problem> {
    current(cache, key).map_err(Problem::failed)
}

fn require_cluster(all: &Cache<MemberCluster>, name: &str) -> Result<Arc<MemberCluster>, Problem> {
    let found = get_cached(all, &ObjectKey::cluster(name))?;
    found.ok_or_else(|| Problem::Absent(format!("There is no cluster {name}.")))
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

async fn prepare_placement_page(
    key: ObjectKey,
    tab: Tab,
    route: PageRoute,
    reader: &mut FeedReader,
    filter: &ApiFilter,
) -> Result<DrawJob, Problem> {
    let placements = reader.read_scoped::<Placement>(&key.namespace).await?;
    let placement = get_cached(&placements, &key)?;
    let placement = placement.ok_or_else(|| Problem::placement_not_found(&key))?;
    match tab {
        Tab::Clusters | Tab::Scheduling | Tab::Versions | Tab::Log | Tab::Events => {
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
    let bindings = reader
        .ok_or_add_notice("Timeouts and clusters that the status omits", bindings)
        .map(|all| all.by_index(BY_PARENT, &key.to_string()))
        .unwrap_or_default();
    let mut observed = ObservedState::of(placement, clock::now());
    let runs = match observed.uses_runs() {
        true => reader.read_owned_by::<UpdateRun>(&key).await,
        false => Ok(Vec::new()),
    };
    let runs = reader
        .ok_or_add_notice("Update runs", runs)
        .unwrap_or_default();
    let (mut reported, mut log) = (Vec::new(), Log::default());
    match tab {
        Tab::Scheduling => observed.policies = reader.read_owned_by::<PolicySnapshot>(&key).await?,
        Tab::Versions => {
            observed.groups = Groups::of(&reader.read_owned_by::<SnapshotMeta>(&key).await?);
        }
        Tab::Events => reported = reader.read_events(&key).await?,
        _ => log = read_log(&key, reader).await,
    }
    (observed.clusters, observed.bindings) = (clusters, bindings);
    shared_draw_job(move || {
        let placed =
            PlacementWithEntries::new(Arc::clone(&observed.placement), &observed.bindings, &runs);
        let context =
            ClusterContext::of(&observed.placement, &observed.bindings, &observed.clusters);
        let app = App::of(placed.overview(&context));
        let overview = &app.overview;
        let body = match tab {
            Tab::Scheduling => html::placement::scheduling_tab(
                &route,
                &scheduling::explain_scheduling(observed, &route.search),
            ),
            Tab::Versions => html::placement::versions_tab(
                &route,
                overview,
                &versions::history(&observed.groups, overview),
            ),
            Tab::Events => {
                html::placement::events_tab(&route, &events::event_rows(&reported, &observed.uid()))
            }
            Tab::Log => html::log::tab(&route, &log),
            _ => html::placement::clusters_tab(&route, overview, &html::log::latest(&key, &log)),
        };
        html::placement::page(&app, &run::list(&runs, ""), &tab, &body)
    })
}

/// A missing right is no warning, because a viewer's role may allow placements without logs.
async fn read_log(key: &ObjectKey, reader: &mut FeedReader) -> Log {
    let logs = reader
        .read_scoped_or_loading::<PlacementLog>(&key.namespace)
        .await;
    match logs.and_then(|all| get_cached(&all, key)) {
        Ok(log) => log.as_deref().map(Log::of).unwrap_or_default(),
        Err(problem) => Log::unavailable(&problem.to_string()),
    }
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
        let before = fetch::version_content(&client, &key, indexes[0], &from, &filter)
            .await?
            .concealed();
        let after = fetch::version_content(&client, &key, indexes[1], &to, &filter)
            .await?
            .concealed();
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
    let delivery = PlacedCopy {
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
    delivery: PlacedCopy,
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
    let (compared, lifetime) = delivery.compare(manifest, &manifests).await?;
    let mut content =
        html::object::object_page(&place, &object::object_view(manifest, binding, compared));
    content.lifetime = lifetime;
    Ok(content)
}

async fn prepare_runs_page(route: PageRoute, reader: &mut FeedReader) -> Result<DrawJob, Problem> {
    let kinds = ["ClusterStagedUpdateRuns", "StagedUpdateRuns"];
    let caches = caches_for_route::<UpdateRun>(&route, reader, kinds).await?;
    let runs = Vec::from_iter(caches.iter().flat_map(|it| list_for_route(&route, it)));
    let mut placements = HashMap::new();
    for namespace in runs.iter().map(|run| run.namespace().unwrap_or_default()) {
        // Without the placements, the list has only the indexes of versions.
        if let Entry::Vacant(unread) = placements.entry(namespace) {
            let cache = reader
                .read_scoped_or_loading::<Placement>(unread.key())
                .await;
            unread.insert(cache.ok());
        }
    }
    shared_draw_job(move || {
        let names = |key: &ObjectKey| {
            let found = placements
                .get(&key.namespace)
                .and_then(|it| it.as_ref()?.get(key));
            found.map(|it| it.versions().to_vec()).unwrap_or_default()
        };
        html::run::list_page(&route, &run::list(&runs, &route.search), &names)
    })
}

/// Adds the name of a run's version, if no cluster has it any more and the viewer can read snapshots.
async fn add_name_from_snapshot(
    run: &UpdateRun,
    names: &mut Vec<VersionStatus>,
    reader: &mut FeedReader,
) {
    let Some(index) = index_used(run).filter(|it| VersionStatus::find(names, *it).is_none()) else {
        return;
    };
    let key = placement_of_run(run);
    let Ok(all) = reader
        .read_scoped_or_loading::<SnapshotMeta>(&key.namespace)
        .await
    else {
        return;
    };
    let groups = Groups::of(&all.by_index(BY_PARENT, &key.to_string()));
    let group = groups.iter().find(|(known, _)| **known == index);
    names.extend(group.map(|(_, group)| VersionStatus {
        index,
        name: versions::name_of(group),
        ..VersionStatus::default()
    }));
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
    let placement = placements.and_then(|all| all.get(&placement_of_run(&found)));
    let mut names = Vec::from_iter(placement.iter().flat_map(|it| it.versions()).cloned());
    add_name_from_snapshot(&found, &mut names, reader).await;
    let checks = match may_have_checks(&found, placement.as_deref()) {
        true => read_metric_checks(&found, reader).await,
        false => Ok(Vec::new()),
    };
    shared_draw_job(move || {
        let known = checks.as_deref().unwrap_or_default();
        let shown = run::run_page_view(&found, placement.as_deref(), known, route.rows);
        html::run::page(&route, &shown, &names, checks.as_ref().err())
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
