//! Views that start from clusters, or from what is wrong: `status cluster/NAME`, `status clusters` and
//! `status --unhealthy`. The states are those of [`crate::overview`].

mod apps;
mod cluster;
mod copies;
mod problems;
#[cfg(test)]
mod tests;
mod text;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use serde::Serialize;
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::member::MemberCluster;
use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_api::scoped::{Binding, Placement, UpdateRun};
use windlass_api::text::natural;
use windlass_plan::planner::left_data::LeftOnCluster;

use self::cluster::ClusterSummary;
use self::copies::AppCopy;
use self::problems::UnhealthyApp;
pub use self::text::{TextStyle, held_clusters_note};
use crate::left_data;
use crate::naming::AppNames;
use crate::overview::ClusterContext;

/// What the user could read on the hub.
#[derive(Default)]
pub struct FleetObjects {
    pub clusters: Vec<Arc<MemberCluster>>,
    pub placements: Vec<Arc<Placement>>,
    /// Only the view of one cluster needs them.
    pub bindings: Vec<Arc<Binding>>,
    pub runs: Vec<Arc<UpdateRun>>,
    pub addons: Vec<Arc<Addon>>,
    pub evictions: Vec<Arc<Eviction>>,
    /// Why these objects may be incomplete or outdated, one sentence each.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FleetSubject {
    /// All apps and clusters.
    Everything,
    Clusters,
    Cluster(String),
    Addons,
    Addon(String),
    Placement(ObjectKey),
}

#[derive(Clone, Debug)]
pub struct FleetQuery {
    pub subject: FleetSubject,
    /// If set, the objects are those of this namespace.
    pub namespace: Option<String>,
    /// Apps are listed apart from a cluster only if they are unhealthy, whatever this says.
    pub only_unhealthy: bool,
}

impl FleetQuery {
    /// Whether the query is about a placement, which may no longer exist.
    fn covers(&self, placement: &ObjectKey, objects: &FleetObjects) -> bool {
        let own = placement.name.strip_prefix(ADDON_PLACEMENT_PREFIX);
        let addons = apps::addons_of(placement, objects).into_iter();
        let mut addons = addons
            .filter_map(|it| it.metadata.name.as_deref())
            .chain(own.filter(|_| placement.namespace.is_empty()));
        match &self.subject {
            FleetSubject::Placement(key) => key == placement,
            FleetSubject::Addon(name) => addons.any(|it| it == name),
            FleetSubject::Addons => addons.next().is_some(),
            _ => self
                .namespace
                .as_ref()
                .is_none_or(|it| *it == placement.namespace),
        }
    }
}

/// The answer to a query. `-o json` prints it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FleetReport {
    #[serde(skip)]
    query: FleetQuery,
    #[serde(skip)]
    app_names: AppNames,
    #[serde(flatten)]
    content: ReportContent,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    left_data: Vec<LeftOnCluster>,
    /// What the placements say about left data, if the user can't read the clusters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    data_retained: Vec<String>,
    pub warnings: Vec<String>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum ReportContent {
    Cluster {
        #[serde(flatten)]
        cluster: Box<ClusterSummary>,
        apps: Vec<AppCopy>,
    },
    Lists {
        clusters: Vec<ClusterSummary>,
        apps: Vec<UnhealthyApp>,
    },
}

impl FleetReport {
    #[must_use]
    pub fn new(query: &FleetQuery, objects: &FleetObjects, now: Timestamp) -> Self {
        let context = ClusterContext::of_clusters(&objects.clusters);
        let app_names = AppNames::among(objects.placements.iter().map(Arc::as_ref));
        let content = match &query.subject {
            FleetSubject::Cluster(name) => {
                let mut apps = copies::on_cluster(name, objects, &context, &app_names);
                let cluster = Box::new(ClusterSummary::named(name, objects, now));
                apps.retain(|it| it.is_unhealthy() || !query.only_unhealthy);
                ReportContent::Cluster { cluster, apps }
            }
            subject => {
                let apps = problems::find_unhealthy(subject, objects, &context);
                let clusters = listed_clusters(query, objects, &apps, now);
                ReportContent::Lists { clusters, apps }
            }
        };
        let mut left_data = left_data::reported(objects.clusters.iter().map(Arc::as_ref));
        left_data.retain(|it| {
            query.covers(&it.data.placement_key(), objects)
                && !matches!(&query.subject, FleetSubject::Cluster(name) if *name != it.cluster)
        });
        let placements = objects.placements.iter().map(Arc::as_ref);
        let data_retained = placements
            .filter(|it| objects.clusters.is_empty() && query.covers(&ObjectKey::of(*it), objects))
            .filter_map(|it| Some(left_data::condition(it)?.message.clone()));
        Self {
            left_data,
            data_retained: data_retained.collect(),
            query: query.clone(),
            app_names,
            content,
            warnings: objects.warnings.clone(),
        }
    }

    /// The names for `--output name`. A healthy cluster has none among what is unhealthy.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        match &self.content {
            ReportContent::Cluster { cluster, .. } if !self.query.only_unhealthy => {
                vec![cluster.object_name()]
            }
            ReportContent::Cluster { cluster, apps } => {
                let cluster = cluster.unhealthy.then(|| cluster.object_name());
                let apps = apps.iter().map(|it| it.app.object_name());
                cluster.into_iter().chain(apps).collect()
            }
            ReportContent::Lists { clusters, apps } => {
                let apps = apps.iter().map(|it| it.app.object_name());
                let clusters = clusters.iter().map(ClusterSummary::object_name);
                clusters.chain(apps).collect()
            }
        }
    }
}

/// A query about some apps lists only the clusters on which those are unhealthy.
fn listed_clusters(
    query: &FleetQuery,
    objects: &FleetObjects,
    apps: &[UnhealthyApp],
    now: Timestamp,
) -> Vec<ClusterSummary> {
    let is_about_all = match query.subject {
        FleetSubject::Clusters => true,
        FleetSubject::Everything => query.namespace.is_none(),
        _ => false,
    };
    let affected = BTreeSet::from_iter(apps.iter().flat_map(|it| &it.clusters));
    let all = objects.clusters.iter();
    let mut all = Vec::from_iter(all.map(|it| ClusterSummary::of(it, objects, now)));
    all.retain(|it| it.unhealthy || !query.only_unhealthy);
    all.retain(|it| is_about_all || affected.contains(&it.cluster));
    all.sort_by_cached_key(|it| (!it.unhealthy, !it.is_held(), natural(&it.cluster)));
    all
}
