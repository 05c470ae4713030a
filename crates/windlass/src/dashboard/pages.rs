//! What each page reads, and how it is drawn from that.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, AddonChart, AddonRepository};
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement, PolicySnapshot, SnapshotMeta, UpdateRun};
use windlass_cluster::{Cache, clock};
use windlass_hub::ApiFilter;
use windlass_hub::caches::scoped::Scoped;
use windlass_plan::placement::picture::Picture;
use windlass_plan::snapshots::Groups;
use windlass_render::manifest::ManifestId;

use super::delta::hash;
use super::feed::Watched;
use super::fetch::{self, Delivery};
use super::html::{self, Content};
use super::model::notice::Problem;
use super::model::placement::{Placed, Surroundings, omitted};
use super::model::{addons, events, fleet, object, run, scheduling, versions};
use super::reader::Reader;
use super::route::{Page, Route, Tab};
use crate::status;

/// How to draw a page.
pub enum Draw {
    /// From feeds alone, so all viewers with the same feeds get the same page.
    Shared(Box<dyn FnOnce() -> Content + Send>),
    /// With requests as the viewer. They are repeated only when the number changes.
    Private(u64, BoxFuture<'static, Result<Content, Problem>>),
}

fn shared(draw: impl FnOnce() -> Content + Send + 'static) -> Result<Draw, Problem> {
    Ok(Draw::Shared(Box::new(draw)))
}

/// Reads what a live page needs.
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
            let runs = listed::<UpdateRun>(
                &route,
                reader,
                ["ClusterStagedUpdateRuns", "StagedUpdateRuns"],
            )
            .await?;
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

/// The listed placements. The result does the expensive part, so call it while drawing.
async fn all_placed(
    route: &Route,
    reader: &mut Reader,
) -> Result<impl FnOnce() -> Vec<Placed> + use<>, Problem> {
    let placements = listed::<Placement>(
        route,
        reader,
        ["ClusterResourcePlacements", "ResourcePlacements"],
    )
    .await?;
    let mut all = Vec::new();
    for placement in placements {
        // Bindings are numerous, so lists watch them only if a status is incomplete.
        let bindings = match omitted(&placement) {
            0 => Vec::new(),
            _ => reader
                .owned(&ObjectKey::of(&*placement))
                .await
                .unwrap_or_default(),
        };
        all.push((placement, bindings));
    }
    Ok(move || {
        all.into_iter()
            .map(|(placement, bindings)| Placed::new(placement, &bindings))
            .collect()
    })
}

/// The clusters, for a page that only needs their health.
async fn clusters(reader: &mut Reader) -> Vec<Arc<MemberCluster>> {
    let clusters = reader.all::<MemberCluster>().await;
    reader
        .optional("Unreachable clusters", clusters)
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
    let cluster = clusters.get(&ObjectKey::cluster(&name));
    let cluster = cluster.ok_or_else(|| Problem::Absent(format!("There is no cluster {name}.")))?;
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
    let placement = reader.scoped::<Placement>(&key.namespace).await?.get(&key);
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
    let bindings = reader.owned::<Binding>(&key).await;
    let bindings = reader
        .optional("Timeouts and scores", bindings)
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
        let placed = Placed::new(Arc::clone(&picture.placement), &picture.bindings);
        let surroundings =
            Surroundings::of(&picture.placement, &picture.bindings, &picture.clusters);
        let overview = placed.overview(&surroundings);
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
        let absent = || Problem::Absent(format!("{} has no version {index}.", status::text(&key)));
        found.map(|(_, group)| group.clone()).ok_or_else(absent)
    };
    let (from, to) = (group(indexes[0])?, group(indexes[1])?);
    let version = hash((from.hash(), to.hash()));
    let client = reader.viewer.client.clone();
    let draw = async move {
        let before = fetch::content(&client, &key, (indexes[0], &from), &filter).await?;
        let after = fetch::content(&client, &key, (indexes[1], &to), &filter).await?;
        let changes = versions::changes(&before.manifests, &after.manifests);
        Ok(html::object::changes(&key, indexes, &changes))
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
    let absent = || Problem::Absent(format!("{} is not on cluster {name}.", status::text(&key)));
    let cluster = reader.all::<MemberCluster>().await.and_then(|all| {
        all.get(&ObjectKey::cluster(&name))
            .ok_or_else(|| Problem::Absent(format!("There is no cluster {name}.")))
    });
    let delivery = Delivery {
        binding: binding.ok_or_else(absent)?,
        groups: Groups::of(&reader.owned::<SnapshotMeta>(&key).await?),
        client: reader.viewer.client.clone(),
        filter: filter.clone(),
        placement,
        cluster,
    };
    let version = hash((
        &delivery.binding.metadata.resource_version,
        delivery
            .groups
            .by_name(&delivery.binding.spec.resource_snapshot_name)
            .is_some(),
        delivery.cluster.as_deref().map(fleet::is_unreachable),
    ));
    let draw = async move {
        let (index, manifests) = delivery.desired().await?;
        let Some(id) = id else {
            let objects = object::list(&manifests, &delivery.binding, &route.search);
            return Ok(html::object::list(&route, (&key, &name), index, &objects));
        };
        let manifest = manifests
            .iter()
            .find(|manifest| manifest.id.any_version() == id);
        let absent = || Problem::Absent(format!("Version {index} has no {id} for cluster {name}."));
        let manifest = manifest.ok_or_else(absent)?;
        let compared = delivery.compare(Arc::clone(manifest)).await?;
        Ok(html::object::one(
            (&key, &name),
            index,
            &object::one(manifest, &delivery.binding, compared),
        ))
    };
    Ok(Draw::Private(version, draw.boxed()))
}

async fn of_run(key: ObjectKey, route: Route, reader: &mut Reader) -> Result<Draw, Problem> {
    let found = reader.scoped::<UpdateRun>(&key.namespace).await?.get(&key);
    let found = found.ok_or_else(|| Problem::Absent(format!("There is no update run {key}.")))?;
    let placements = reader.scoped::<Placement>(&key.namespace).await;
    let placements = reader.optional("Errors on clusters", placements);
    shared(move || {
        let placement = placements.and_then(|all| all.get(&route.key(&found.spec.placement_name)));
        html::run::page(&route, &run::of(&found, placement.as_deref(), route.rows))
    })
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
        let objects = (
            installed.as_deref(),
            repositories.as_deref(),
            charts.as_deref(),
        );
        html::addons::page(&route, &addons::of(objects, &route.search, clock::now()))
    })
}
