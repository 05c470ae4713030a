//! Where an image runs in the fleet.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;

use jiff::Timestamp;
use serde::Serialize;
use windlass_aggregator::reachable::mark_of;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::version::VersionName;
use windlass_api::{ObjectKey, Time, text};
use windlass_plan::binding_status::workloads::may_run_more;
use windlass_plan::images::{ImageQuery, depends_on_cluster};

use crate::naming::AppNames;
use crate::placement::entries;
use crate::placement::view::is_complete;
use crate::running::{PodState, VersionWithState, by_cluster};
use crate::table::{age_or_dash, by_key, cells, line, table};

/// How many clusters a line names, unless the output is wide.
const NAMED: usize = 3;

/// The clusters that run an image, and those that may.
#[derive(Serialize, Default)]
pub struct ImageSearch {
    matches: Vec<ImageMatch>,
    /// Clusters for which the hub doesn't know all images.
    unknown: Vec<AppOnCluster>,
    #[serde(skip)]
    names: AppNames,
}

#[derive(Serialize, Clone)]
struct AppOnCluster {
    /// What the text calls it.
    #[serde(skip)]
    app: String,
    placement: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
    cluster: String,
}

impl AppOnCluster {
    fn key(&self) -> ObjectKey {
        ObjectKey::namespaced(&self.namespace, &self.placement)
    }

    fn sort_key(&self) -> impl Ord + use<> {
        (by_key(&self.key()), text::natural(&self.cluster))
    }
}

#[derive(Serialize)]
struct ImageMatch {
    #[serde(flatten)]
    place: AppOnCluster,
    image: String,
    index: u64,
    #[serde(flatten)]
    name: VersionName,
    state: PodState,
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<Time>,
    /// If set, this is the cluster's last report.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unreachable: bool,
}

/// Whether only its bindings can tell that a placement doesn't run the image.
#[must_use]
pub fn may_run(placement: &Placement, query: &ImageQuery) -> bool {
    let versions = placement.versions();
    let mut images = versions
        .iter()
        .flat_map(|it| &it.image_sets)
        .flat_map(|it| &it.images);
    !is_complete(placement)
        || versions.is_empty()
        || versions
            .iter()
            .any(|it| it.unknown_images > 0 || it.started < it.clusters)
        || images.any(|it| query.matches(it) || depends_on_cluster(it))
}

impl ImageSearch {
    #[must_use]
    pub fn new(names: AppNames) -> Self {
        Self {
            names,
            ..Self::default()
        }
    }

    /// Searches the clusters of one placement.
    pub fn add(&mut self, query: &ImageQuery, placement: &Placement, bindings: &[Binding]) {
        let key = ObjectKey::of(placement);
        let app = self.names.of_placement(placement);
        let on = |cluster: &str| AppOnCluster {
            app: app.clone(),
            placement: key.name.clone(),
            namespace: key.namespace.clone(),
            cluster: cluster.to_owned(),
        };
        let silent = entries(placement).iter().filter(|it| mark_of(it).is_some());
        let silent = BTreeSet::from_iter(silent.filter_map(|it| it.cluster_name.as_ref()));
        let open = bindings.iter().filter(|it| may_run_more(it));
        let mut unknown = BTreeSet::from_iter(open.map(|it| it.spec.target_cluster.clone()));
        for (cluster, running) in by_cluster(placement.versions(), bindings) {
            let mut seen = BTreeSet::new();
            // An image that several versions have counts for one that has run it: the current version if that has
            // started, and otherwise the oldest.
            let mut versions = Vec::from_iter(running.versions());
            versions.rotate_right(usize::from(running.started));
            for VersionWithState {
                version,
                state,
                since,
            } in versions
            {
                unknown.extend(version.images.is_none().then(|| cluster.clone()));
                let images = version.images.iter().flatten();
                let found = images.filter(|it| query.matches(it) && seen.insert(*it));
                self.matches.extend(found.map(|image| ImageMatch {
                    place: on(&cluster),
                    image: image.clone(),
                    index: version.index,
                    name: version.name.clone(),
                    state,
                    since: since.cloned(),
                    unreachable: silent.contains(&cluster),
                }));
            }
        }
        self.unknown.extend(unknown.iter().map(|it| on(it)));
    }

    /// Sorts the results by placement and cluster.
    pub fn sort(&mut self) {
        self.matches.sort_by_key(|it| it.place.sort_key());
        self.unknown.sort_by_cached_key(AppOnCluster::sort_key);
    }

    /// The placements that run the image.
    #[must_use]
    pub fn placements(&self) -> BTreeSet<ObjectKey> {
        self.matches.iter().map(|it| it.place.key()).collect()
    }

    /// A row for all clusters of a placement that are alike, or for each cluster if it is wide.
    #[must_use]
    pub fn text(&self, query: &ImageQuery, wide: bool, now: Timestamp) -> String {
        let is_alike = |a: &ImageMatch, b: &ImageMatch| {
            (a.place.key(), &a.image, a.index, a.state, a.unreachable)
                == (b.place.key(), &b.image, b.index, b.state, b.unreachable)
        };
        let mut sorted = Vec::from_iter(&self.matches);
        sorted.sort_by_cached_key(|it| {
            (
                by_key(&it.place.key()),
                it.image.clone(),
                it.index,
                it.state,
                it.unreachable,
            )
        });
        let rows = sorted
            .chunk_by(|a, b| !wide && is_alike(a, b))
            .map(|it| row(it, now));
        let heading = cells([
            "APP", "IMAGE", "VERSION", "REVISION", "PODS", "AGE", "CLUSTERS",
        ]);
        let found = match (self.matches.is_empty(), self.unknown.is_empty()) {
            (true, true) => format!("no cluster runs {query}\n"),
            (true, false) => format!("no cluster is known to run {query}\n"),
            (false, _) => table(&Vec::from_iter(once(heading).chain(rows))),
        };
        found + &self.unknown_text(if wide { usize::MAX } else { NAMED })
    }

    fn unknown_text(&self, most: usize) -> String {
        let mut clusters: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for place in &self.unknown {
            clusters.entry(&place.app).or_default().push(&place.cluster);
        }
        let lines = clusters
            .iter()
            .map(|(app, all)| format!("  {app} on {}\n", text::some_of(all, most)));
        match clusters.is_empty() {
            true => String::new(),
            false => lines.fold(
                "\nThe hub doesn't know all images of:\n".to_owned(),
                |all, it| all + &it,
            ),
        }
    }
}

/// `alike` is not empty.
fn row(alike: &[&ImageMatch], now: Timestamp) -> Vec<String> {
    let first = alike[0];
    let silence = if first.unreachable {
        " (unreachable)"
    } else {
        ""
    };
    cells([
        &first.place.app,
        &line(&first.image),
        &first.index.to_string(),
        &line(first.name.label().as_deref().unwrap_or("-")),
        &format!("{}{silence}", first.state.text()),
        &age_or_dash(
            alike.iter().map(|it| it.since.as_ref()).min().flatten(),
            now,
        ),
        &text::some_of(alike.iter().map(|it| &it.place.cluster), NAMED),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::running::example::{bindings, now, placement};

    fn search(image: &str, clusters: usize) -> String {
        let (query, mut search) = (image.parse().unwrap(), ImageSearch::default());
        let placement = placement();
        search.add(&query, &placement, &bindings()[..clusters]);
        search.sort();
        search.text(&query, false, now())
    }

    #[test]
    fn an_image_still_runs_where_its_successor_has_not_started() {
        let expected = "\
APP   IMAGE                  VERSION   REVISION   PODS             AGE   CLUSTERS
web   canary.example/web:1   0         v1.0       started          5m    canary
web   web:1                  0         v1.0       started          5m    east, north
web   web:1                  0         v1.0       being replaced   -     west
";
        assert_eq!(search("web:1", 4), expected);
        let shared = search("db", 4);
        assert!(
            shared.ends_with("being replaced   -     west\n") && !shared.contains("not started"),
            "{shared}"
        );
    }

    #[test]
    fn a_search_denies_an_image_only_if_it_knows_all() {
        assert_eq!(search("cache", 4), "no cluster runs cache\n");
        let expected = "no cluster is known to run cache\n\nThe hub doesn't know all images of:\n  web on old\n";
        assert_eq!(search("cache", 5), expected);
    }
}
