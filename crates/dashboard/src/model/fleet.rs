//! The lists of clusters and of placements.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_api::decisions::Pause;
use windlass_api::member::MemberCluster;
use windlass_api::placement::VersionStatus;
use windlass_api::quantity::Quantity;
use windlass_api::{ObjectKey, labels, text};
use windlass_member::properties::{NODE_COUNT, VERSION};
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_scheduler::selector::{Selector, syntax};
use windlass_status::processing::reachable_since;
use windlass_views::left_data;
use windlass_views::overview::{
    ClusterContext, CopyState, PlacementWithEntries, unhealthy_condition,
};
use windlass_views::running::ClusterRunning;
use windlass_views::table::by_key;
use windlass_views::tone::{Badge, Tone};

use super::app::App;
use crate::route::{PageRoute, Sort};

pub(crate) struct Fleet {
    /// The number of clusters in each health state, before filtering.
    pub health: BTreeMap<Badge, usize>,
    /// The clusters that match the filters, sorted.
    pub clusters: Vec<Cluster>,
    /// Why the label selector is invalid.
    pub error: Option<String>,
}

pub(crate) struct Cluster {
    pub name: String,
    pub health: Badge,
    /// Why the cluster is not healthy.
    pub problem: Option<String>,
    pub since: Option<Timestamp>,
    pub version: Option<String>,
    pub nodes: Option<u64>,
    /// The CPU capacity, in cores.
    pub cpu: Option<Capacity>,
    /// The memory capacity, in GiB.
    pub memory: Option<Capacity>,
    pub delivery: &'static str,
    pub labels: Vec<String>,
    pub taints: Vec<String>,
    pub pause: Option<Pause>,
    pub left_data: Vec<LeftOnCluster>,
    /// The cluster's placements. `None` if the viewer can't read placements.
    pub placements: Option<ClusterPlacementSummary>,
}

/// The available and allocatable amounts of a resource, in tenths of a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Capacity {
    pub available: i128,
    pub allocatable: i128,
}

#[derive(Clone, Default)]
pub(crate) struct ClusterPlacementSummary {
    pub total: usize,
    pub ready: usize,
    /// The placements to show, sorted by state. The fleet page omits ready placements.
    pub listed: Vec<PlacementOnCluster>,
}

/// A placement on a cluster.
#[derive(Clone)]
pub(crate) struct PlacementOnCluster {
    pub placement: ObjectKey,
    pub state: CopyState,
    pub version: Option<u64>,
    pub target: Option<u64>,
    /// Only the page of one cluster has these.
    pub details: Option<(Vec<VersionStatus>, Option<ClusterRunning>)>,
}

pub(crate) fn fleet_view(
    clusters: &[Arc<MemberCluster>],
    placed: Option<&[PlacementWithEntries]>,
    route: &PageRoute,
) -> Fleet {
    let context = ClusterContext::of_clusters(clusters);
    let mut placements = placed.map(|placed| placements_by_cluster(placed, &context, None));
    let mut counts = BTreeMap::new();
    for cluster in clusters {
        *counts.entry(health(cluster)).or_default() += 1;
    }
    let parsed = syntax::parse(&route.selector).map_err(|term| {
        format!(
            "{term:?} is not a label selector. Use env=prod, env!=dev, env in (a,b), env or !env."
        )
    });
    let selector = parsed
        .as_ref()
        .ok()
        .and_then(|selector| Selector::new(selector).ok());
    let matching = clusters.iter().filter(|cluster| {
        cluster.name_any().contains(&route.search)
            && selector
                .as_ref()
                .is_some_and(|of| of.matches(cluster.labels()))
    });
    let mut rows: Vec<Cluster> = matching
        .map(|cluster| row(cluster, placements.as_mut()))
        .collect();
    sort(&mut rows, route.sort);
    Fleet {
        health: counts,
        clusters: rows,
        error: parsed.as_ref().err().cloned(),
    }
}

/// One cluster, with all its placements.
pub(crate) fn cluster_view(
    cluster: &Arc<MemberCluster>,
    placed: Option<&[PlacementWithEntries]>,
) -> Cluster {
    let own = cluster.name_any();
    let context = ClusterContext::of_clusters(std::slice::from_ref(cluster));
    let mut placements = placed.map(|placed| placements_by_cluster(placed, &context, Some(&own)));
    row(cluster, placements.as_mut())
}

/// Lists all placements of the cluster `only`, or else those that are not ready.
fn placements_by_cluster<'a>(
    placed: &'a [PlacementWithEntries],
    context: &'a ClusterContext,
    only: Option<&str>,
) -> HashMap<&'a str, ClusterPlacementSummary> {
    let is_listed = |name: &str, state| match only {
        Some(only) => name == only,
        // The cluster's row already says that it is unreachable, so don't repeat that for each placement.
        None => !matches!(
            state,
            CopyState::Ready | CopyState::Compared | CopyState::Unreachable
        ),
    };
    let mut all: HashMap<&str, ClusterPlacementSummary> = HashMap::new();
    for overview in placed.iter().map(|placed| placed.overview(context)) {
        for on in &overview.clusters {
            let placements = all.entry(on.name).or_default();
            placements.total += 1;
            placements.ready +=
                usize::from(matches!(on.state, CopyState::Ready | CopyState::Compared));
            placements
                .listed
                .extend(is_listed(on.name, on.state).then(|| {
                    PlacementOnCluster {
                        placement: overview.key.clone(),
                        state: on.state,
                        version: on.version,
                        target: overview.target,
                        details: (only == Some(on.name))
                            .then(|| (overview.names.to_vec(), overview.running(on.name))),
                    }
                }));
        }
    }
    for ClusterPlacementSummary { listed, .. } in all.values_mut() {
        listed.sort_by_cached_key(|here| (here.state, by_key(&here.placement)));
    }
    all
}

fn health(cluster: &MemberCluster) -> Badge {
    match (
        &cluster.metadata.deletion_timestamp,
        unhealthy_condition(cluster),
        reachable_since(cluster),
    ) {
        (Some(_), ..) => Badge(Tone::Busy, "Leaving"),
        (_, Some(_), _) => Badge(Tone::Bad, "Unhealthy"),
        (_, _, Some(_)) => Badge(Tone::Good, "Healthy"),
        (None, None, None) => Badge(Tone::Waiting, "Joining"),
    }
}

fn row(
    cluster: &MemberCluster,
    placements: Option<&mut HashMap<&str, ClusterPlacementSummary>>,
) -> Cluster {
    let status = cluster.status.as_ref();
    let property = |name: &str| Some(status?.properties.as_ref()?.get(name)?.value.clone());
    let capacity = |name: &str, unit: i128| {
        let usage = status?.resource_usage.as_ref()?;
        let [available, allocatable] = [&usage.available, &usage.allocatable].map(|amounts| {
            let amount = Quantity::parse(&amounts.as_ref()?.get(name)?.0).ok()?;
            Some(amount.nanos() / (unit * 100_000_000))
        });
        Some(Capacity {
            available: available?,
            allocatable: allocatable?,
        })
    };
    let own = cluster
        .labels()
        .iter()
        .filter(|(key, _)| *key != labels::MEMBER_NAME);
    let taints = cluster.spec.taints.iter().flatten();
    let name = cluster.name_any();
    Cluster {
        health: health(cluster),
        problem: unhealthy_condition(cluster).map(|condition| condition.message.clone()),
        since: unhealthy_condition(cluster).map(|condition| condition.last_transition_time.0),
        version: property(VERSION),
        nodes: property(NODE_COUNT).and_then(|count| count.parse().ok()),
        cpu: capacity("cpu", 1),
        memory: capacity("memory", 1 << 30),
        delivery: if cluster.is_push() { "push" } else { "pull" },
        labels: own.map(|(key, value)| format!("{key}={value}")).collect(),
        pause: Pause::of(cluster),
        left_data: left_data::reported([cluster]),
        taints: taints
            .map(|taint| {
                let value = taint.value.as_deref().unwrap_or_default();
                format!("{}={value}", taint.key)
            })
            .collect(),
        placements: placements.map(|all| all.remove(name.as_str()).unwrap_or_default()),
        name,
    }
}

/// Sorts the clusters, and breaks ties by name.
fn sort(clusters: &mut [Cluster], by: Sort) {
    clusters.sort_by_cached_key(|cluster| text::natural(&cluster.name));
    match by {
        Sort::Name => {}
        // Ignore updates in progress, because rows would jump during each rollout.
        Sort::Health => clusters.sort_by_cached_key(|cluster| {
            let mut listed = cluster
                .placements
                .iter()
                .flat_map(|placements| &placements.listed);
            (
                cluster.health.0,
                !listed.any(|here| here.state == CopyState::Failed),
            )
        }),
        Sort::Version => clusters.sort_by_cached_key(|cluster| {
            let parts = cluster
                .version
                .iter()
                .flat_map(|version| version.split(|c: char| !c.is_ascii_digit()));
            parts
                .filter_map(|part| part.parse().ok())
                .collect::<Vec<u64>>()
        }),
        Sort::Nodes => clusters.sort_by_cached_key(|cluster| Reverse(cluster.nodes)),
        Sort::Cpu => clusters.sort_by_cached_key(|cluster| Reverse(cluster.cpu)),
        Sort::Memory => clusters.sort_by_cached_key(|cluster| Reverse(cluster.memory)),
    }
}

/// Builds the list of placements. Placements with failures come first.
pub(crate) fn placement_rows<'a>(apps: &'a [App<'a>], route: &PageRoute) -> Vec<&'a App<'a>> {
    let matching = apps
        .iter()
        .filter(|app| app.overview.key.to_string().contains(&route.search));
    let mut rows = Vec::from_iter(matching);
    rows.sort_by_cached_key(|app| {
        let is_fine = app.state.0 != Tone::Bad && app.failed_clusters() == 0;
        (is_fine, by_key(&app.overview.key))
    });
    rows
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::model::testing::{self, entry, placement};

    fn member(name: &str, env: &str, health: &str, version: &str, cpu: &str) -> Arc<MemberCluster> {
        let mut all =
            serde_json::to_value(&*testing::cluster(name, &json!({ "env": env }), health)).unwrap();
        all["status"]["properties"] =
            json!({ VERSION: { "value": version, "observationTime": "2026-01-01T00:00:00Z" } });
        all["status"]["resourceUsage"] = json!({ "available": { "cpu": cpu, "memory": "1536Mi" }, "allocatable": { "cpu": "16", "memory": "64Gi" } });
        testing::object(all)
    }

    fn clusters() -> [Arc<MemberCluster>; 4] {
        [
            member("a", "dev", "Healthy", "v1.33.10", "500m"),
            member("b", "prod", "Healthy", "v1.33.9", "12"),
            member("c", "prod", "Healthy=False", "v1.34.0", "2"),
            member("d", "prod", "", "v1.9.0", "3"),
        ]
    }

    fn placed() -> [PlacementWithEntries; 2] {
        let web = [
            entry("a", "1", "Available"),
            entry("b", "2", "Available=False/Timeout"),
            entry("c", "2", "Available"),
        ];
        [
            placement("db", "0", "", &[entry("a", "0", "Available")]),
            placement("web", "2", "", &web),
        ]
        .map(|placement| PlacementWithEntries::new(placement, &[], &[]))
    }

    #[test]
    fn clusters_are_filtered_and_sorted() {
        for (url, expected) in [
            ("/", "cdba"),
            ("/?sort=name", "abcd"),
            ("/?sort=version", "dbac"),
            ("/?sort=cpu", "bdca"),
            ("/?selector=env%3Dprod&sort=name", "bcd"),
            ("/?search=b", "b"),
            ("/?selector=env+prod", ""),
        ] {
            let fleet = fleet_view(
                &clusters(),
                Some(&placed()),
                &PageRoute::parse(url).unwrap(),
            );
            assert_eq!(
                fleet
                    .clusters
                    .iter()
                    .map(|row| &*row.name)
                    .collect::<String>(),
                expected,
                "{url}"
            );
            assert_eq!(fleet.error.is_some(), expected.is_empty());
        }
    }

    #[test]
    fn cluster_row_shows_capacity_and_unready_placements() {
        let fleet = fleet_view(
            &clusters(),
            Some(&placed()),
            &PageRoute::parse("/?sort=name").unwrap(),
        );
        let rows = fleet.clusters.iter().map(|row| {
            let placements = row.placements.as_ref().unwrap();
            let listed: Vec<CopyState> = placements.listed.iter().map(|here| here.state).collect();
            (row.health.1, placements.ready, placements.total, listed)
        });
        assert_eq!(
            rows.collect::<Vec<_>>(),
            [
                ("Healthy", 1, 2, vec![CopyState::Behind]),
                ("Healthy", 0, 1, vec![CopyState::Failed]),
                ("Unhealthy", 0, 1, vec![]),
                ("Joining", 0, 0, vec![]),
            ]
        );
        let tenths = |available, allocatable| {
            Some(Capacity {
                available,
                allocatable,
            })
        };
        assert_eq!(
            (fleet.clusters[0].cpu, fleet.clusters[0].memory),
            (tenths(5, 160), tenths(15, 640))
        );
    }

    #[test]
    fn placements_with_failures_come_first() {
        let (placed, context) = (placed(), ClusterContext::of_clusters(&clusters()));
        let apps = App::all(&placed, &context);
        let rows = placement_rows(&apps, &PageRoute::parse("/placements").unwrap());
        let lines = Vec::from_iter(rows.iter().map(|app| &app.overview));
        assert_eq!([&lines[0].key.name, &lines[1].key.name], ["web", "db"]);
        assert_eq!(
            lines[0].versions,
            BTreeMap::from([(Some(1), 1), (Some(2), 2)])
        );
    }
}
