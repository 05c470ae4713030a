//! The pages that show many placements: the fleet, the grid, the list of placements, and a cluster.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use kube::ResourceExt;
use maud::Markup;
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement, UpdateRun};
use windlass_cluster::Cache;
use windlass_hub::caches::scoped::Scoped;
use windlass_views::overview::{ClusterContext, PlacementWithEntries, has_unlisted_clusters};

use super::{
    DrawJob, caches_for_route, clusters_for_health, list_for_route, require_cluster,
    shared_draw_job,
};
use crate::feed::{BY_PARENT, FeedKind};
use crate::html::{self, PageContent};
use crate::model::app::App;
use crate::model::news::{self, Headline, Knowledge, Sources};
use crate::model::notice::{Notice, Problem};
use crate::model::{fleet, grid};
use crate::reader::FeedReader;
use crate::route::{DashboardPage, PageRoute};

/// How many apps the fleet's page shows above its clusters.
const FIRST_APPS: usize = 5;
/// What a page lacks without bindings. A status omits healthy clusters first, so this hides no bad news.
const OMITTED: &str = "Clusters that a status omits";

/// The placements of a page. Reading them is cheap, and `join` is not, so call that while drawing.
struct Placements {
    all: Vec<Arc<Placement>>,
    /// The caches, by namespace.
    bindings: HashMap<String, Cache<Binding>>,
    runs: HashMap<String, Cache<UpdateRun>>,
}

impl Placements {
    async fn read(route: &PageRoute, reader: &mut FeedReader) -> Result<Self, Problem> {
        let kinds = ["ClusterResourcePlacements", "ResourcePlacements"];
        let mut all = Vec::new();
        for cache in caches_for_route::<Placement>(route, reader, kinds).await? {
            all.extend(list_for_route(route, &cache));
        }
        let namespaces = |needs: &dyn Fn(&Arc<Placement>) -> bool| {
            let mut found = BTreeSet::new();
            found.extend(
                all.iter()
                    .filter(|it| needs(it))
                    .map(|it| it.namespace().unwrap_or_default()),
            );
            found
        };
        // Only its binding shows that a cluster still has the objects after it is no longer selected. The grid is
        // about versions, so it can tell from their counts whether there is such a cluster.
        let with_bindings =
            namespaces(&|it| route.page != DashboardPage::Grid || has_unlisted_clusters(it));
        let with_runs = namespaces(&|it| it.uses_runs());
        Ok(Self {
            runs: caches_by_namespace(with_runs, reader, "Target versions and approvals").await,
            bindings: caches_by_namespace(with_bindings, reader, OMITTED).await,
            all,
        })
    }

    /// Joins each placement with its runs and bindings.
    fn join(self) -> Vec<PlacementWithEntries> {
        let join = |placement: Arc<Placement>| {
            let key = ObjectKey::of(&*placement);
            let runs = self
                .runs
                .get(&key.namespace)
                .filter(|_| placement.uses_runs());
            let runs = runs
                .map(|it| it.by_index(BY_PARENT, &key.to_string()))
                .unwrap_or_default();
            let cache = self.bindings.get(&key.namespace);
            let bindings = cache
                .map(|it| it.by_index(BY_PARENT, &key.to_string()))
                .unwrap_or_default();
            PlacementWithEntries::new(placement, &bindings, &runs)
        };
        self.all.into_iter().map(join).collect()
    }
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

/// What the first line needs besides placements and clusters.
struct NewsReads {
    addons: Vec<Arc<Addon>>,
    knowledge: Knowledge,
}

impl NewsReads {
    /// Call this after all other reads, because it takes note of those that have failed.
    async fn read(route: &PageRoute, reader: &mut FeedReader) -> Self {
        let addons = match route.namespace.is_empty() {
            true => reader.read_all::<Addon>().await.map(|it| it.list()),
            false => Ok(Vec::new()),
        };
        let addons = match addons {
            // A hub without their kind has none.
            Err(Problem::Absent(_)) => None,
            addons => reader.ok_or_add_notice("Addons", addons),
        };
        let hides_news = |notice: &Notice| !matches!(notice, Notice::Missing(OMITTED, _));
        Self {
            addons: addons.unwrap_or_default(),
            knowledge: match reader.notices().iter().any(hides_news) {
                true => Knowledge::Partial,
                false => Knowledge::Complete,
            },
        }
    }

    fn draw(
        &self,
        placed: &[PlacementWithEntries],
        clusters: &[Arc<MemberCluster>],
        page: &dyn Fn(&[Headline], &[App<'_>]) -> PageContent,
    ) -> PageContent {
        let context = ClusterContext::of_clusters(clusters);
        let apps = App::all(placed, &context);
        let sources = Sources {
            apps: &apps,
            addons: &self.addons,
            clusters: &context,
            knowledge: self.knowledge,
        };
        page(&news::headlines(&sources), &apps)
    }
}

pub(crate) async fn prepare_fleet_page(
    route: PageRoute,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let clusters = reader.read_all::<MemberCluster>().await?;
    let placements = Placements::read(&route, reader).await;
    let placements = reader.ok_or_add_notice("Placements", placements);
    let news = NewsReads::read(&route, reader).await;
    shared_draw_job(move || {
        let (clusters, placed) = (clusters.list(), placements.map(Placements::join));
        let fleet = fleet::fleet_view(&clusters, placed.as_deref(), &route);
        news.draw(
            placed.as_deref().unwrap_or_default(),
            &clusters,
            &|headlines, apps| {
                html::fleet::fleet_page(
                    &route,
                    headlines,
                    &first_apps(&route, apps, &clusters),
                    &fleet,
                )
            },
        )
    })
}

fn first_apps(route: &PageRoute, apps: &[App<'_>], clusters: &[Arc<MemberCluster>]) -> Markup {
    if apps.is_empty() {
        return Markup::default();
    }
    let whole = PageRoute {
        by: route.by.clone(),
        ..PageRoute::to(DashboardPage::Grid)
    };
    let whole = whole.with_namespace(&route.namespace);
    let first = PageRoute {
        rows: FIRST_APPS,
        ..whole.clone()
    };
    html::grid::excerpt(&whole, &grid::grid(apps, Some(clusters), &first))
}

pub(crate) async fn prepare_grid_page(
    route: PageRoute,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let placements = Placements::read(&route, reader).await?;
    let clusters = reader.read_all::<MemberCluster>().await;
    let clusters = reader.ok_or_add_notice("Cluster health and labels", clusters);
    let news = NewsReads::read(&route, reader).await;
    shared_draw_job(move || {
        let clusters = clusters.as_ref().map(Cache::list);
        let clusters = clusters.as_deref();
        news.draw(
            &placements.join(),
            clusters.unwrap_or_default(),
            &|headlines, apps| {
                html::grid::page(&route, headlines, &grid::grid(apps, clusters, &route))
            },
        )
    })
}

pub(crate) async fn prepare_placements_page(
    route: PageRoute,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let placements = Placements::read(&route, reader).await?;
    let clusters = clusters_for_health(reader).await;
    let news = NewsReads::read(&route, reader).await;
    shared_draw_job(move || {
        news.draw(&placements.join(), &clusters, &|headlines, apps| {
            html::placements::list_page(&route, headlines, &fleet::placement_rows(apps, &route))
        })
    })
}

pub(crate) async fn prepare_cluster_page(
    route: PageRoute,
    name: &str,
    reader: &mut FeedReader,
) -> Result<DrawJob, Problem> {
    let clusters = reader.read_all::<MemberCluster>().await?;
    let placements = Placements::read(&route, reader).await;
    let placements = reader.ok_or_add_notice("Placements", placements);
    let cluster = require_cluster(&clusters, name)?;
    shared_draw_job(move || {
        let placed = placements.map(Placements::join);
        html::fleet::cluster_page(&route, &fleet::cluster_view(&cluster, placed.as_deref()))
    })
}
