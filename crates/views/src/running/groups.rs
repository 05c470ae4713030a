//! The clusters that run the same thing, and their table.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Serialize;
use windlass_api::placement::VersionStatus;
use windlass_api::{Time, text};

use super::{PodState, RunningByCluster, VersionOnCluster};
use crate::groups::{Group, SharedText, group, limit, named};
use crate::table::{age_or_dash, cells, line, table};

/// How many images a row names, unless the output is wide.
const NAMED: usize = 3;
/// How many rows the clusters with one version and state may have, unless the table is wide.
const ROWS_PER_VERSION: usize = 3;

/// Clusters with the same version, images and state.
#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RunningGroup {
    #[serde(flatten)]
    pub version: VersionOnCluster,
    pub state: PodState,
    /// When the first of them got it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    pub clusters: Vec<String>,
}

/// One entry for each cluster and version, by index, state and cluster.
fn entries(running: &RunningByCluster) -> Vec<RunningGroup> {
    let mut all = Vec::new();
    for (cluster, own) in running {
        all.extend(own.versions().map(|it| RunningGroup {
            version: it.version.clone(),
            state: it.state,
            since: it.since.cloned(),
            clusters: vec![cluster.clone()],
        }));
    }
    all.sort_by_cached_key(|it| (it.version.index, it.state, text::natural(&it.clusters[0])));
    all
}

/// Groups the clusters, oldest version first.
#[must_use]
pub(crate) fn groups(running: &RunningByCluster) -> Vec<RunningGroup> {
    let (mut all, mut positions) = (Vec::<RunningGroup>::new(), BTreeMap::new());
    for entry in entries(running) {
        let key = (
            entry.version.index,
            entry.state,
            entry.version.images.clone(),
        );
        let at = *positions.entry(key).or_insert(all.len());
        match all.get_mut(at) {
            Some(group) => {
                group.since = group.since.take().min(entry.since);
                group.clusters.extend(entry.clusters);
            }
            None => all.push(entry),
        }
    }
    all
}

impl RunningGroup {
    /// Names up to `most` images.
    #[must_use]
    pub(crate) fn images_text(&self, most: usize) -> String {
        match self.version.images.as_deref() {
            None => "(unknown)".to_owned(),
            Some([]) => "-".to_owned(),
            Some(all) => line(&text::some_of(all, most)),
        }
    }

    fn row(&self, images: &str, now: Timestamp) -> Vec<String> {
        cells([
            &self.version.index.to_string(),
            &line(self.version.name.label().as_deref().unwrap_or("-")),
            self.state.text(),
            &age_or_dash(self.since.as_ref(), now),
            &named(&self.clusters),
            images,
        ])
    }
}

/// What runs where, for the end of a placement's status. A wide table has a row for each cluster. The text is empty if
/// the versions have neither names nor images.
#[must_use]
pub fn text(
    versions: &[VersionStatus],
    running: &RunningByCluster,
    wide: bool,
    now: Timestamp,
) -> String {
    let all = entries(running);
    let names = Vec::from_iter(versions.iter().filter_map(name_line));
    let has_images = |it: &RunningGroup| it.version.images.iter().flatten().next().is_some();
    if names.is_empty() && !all.iter().any(has_images) {
        return String::new();
    }
    let mut rows = vec![cells([
        "VERSION", "REVISION", "PODS", "AGE", "CLUSTERS", "IMAGES",
    ])];
    match wide {
        true => rows.extend(
            all.iter()
                .map(|it| it.row(&it.images_text(usize::MAX), now)),
        ),
        false => rows.extend(grouped_rows(&all, now)),
    }
    let table = (!all.is_empty()).then(|| table(&rows));
    let names = (!names.is_empty()).then(|| names.concat());
    table
        .into_iter()
        .chain(names)
        .fold(String::new(), |all, part| all + "\n" + &part)
}

/// What the clusters in a row have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct RunningNews {
    version: u64,
    state: PodState,
    images: SharedText,
}

/// The rows of the default table, from the [`entries`].
fn grouped_rows(all: &[RunningGroup], now: Timestamp) -> Vec<Vec<String>> {
    let mut entries = BTreeMap::new();
    let news = all.iter().map(|it| {
        let (cluster, version, state) = (&*it.clusters[0], it.version.index, it.state);
        entries.insert((cluster, version, state), it);
        let images = SharedText::of(&it.images_text(usize::MAX), cluster);
        (
            cluster,
            RunningNews {
                version,
                state,
                images,
            },
        )
    });
    let various = SharedText::plain("(various)");
    let groups = limit(group(news), ROWS_PER_VERSION, |it| RunningNews {
        images: various.clone(),
        ..*it
    });
    let row = |Group { news, clusters }: &Group<RunningNews>| {
        let entry = |name: &String| entries.get(&(&**name, news.version, news.state)).copied();
        let first = entry(clusters.first()?)?;
        let images = match news.images == various {
            true => various.clone(),
            false => SharedText::of(&first.images_text(NAMED), &first.clusters[0]),
        };
        let merged = RunningGroup {
            since: clusters
                .iter()
                .filter_map(|it| entry(it)?.since.clone())
                .min(),
            clusters: clusters.clone(),
            ..first.clone()
        };
        Some(merged.row(&images.on(clusters), now))
    };
    groups.iter().filter_map(row).collect()
}

fn name_line(version: &VersionStatus) -> Option<String> {
    let name = super::describe_with_link(&version.name)?;
    Some(format!("version {}: {name}\n", version.index))
}
