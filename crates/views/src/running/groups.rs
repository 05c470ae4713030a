//! The clusters that run the same thing, and their table.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Serialize;
use windlass_api::collections::StableSort;
use windlass_api::extension::placement::VersionStatus;
use windlass_api::{Time, text};

use super::{PodState, RunningByCluster, VersionOnCluster};
use crate::table::{age_or_dash, cells, line, truncated_table};

/// How many clusters and images a row names, unless the output is wide.
const NAMED: usize = 3;
/// How many groups a table shows, unless it is wide.
const ROWS: usize = 20;

/// Clusters with the same version, images and state.
#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RunningGroup {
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
    all.stable_sort_by_key(|it| (it.version.index, it.state, text::natural(&it.clusters[0])));
    all
}

/// Groups the clusters, oldest version first.
#[must_use]
pub fn groups(running: &RunningByCluster) -> Vec<RunningGroup> {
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
    pub fn images_text(&self, most: usize) -> String {
        match self.version.images.as_deref() {
            None => "(unknown)".to_owned(),
            Some([]) => "-".to_owned(),
            Some(all) => line(&text::some_of(all, most)),
        }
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
    let (shown, most) = match wide {
        true => (entries(running), usize::MAX),
        false => (groups(running), NAMED),
    };
    let names = Vec::from_iter(versions.iter().filter_map(name_line));
    let has_images = |it: &RunningGroup| it.version.images.iter().flatten().next().is_some();
    if names.is_empty() && !shown.iter().any(has_images) {
        return String::new();
    }
    let row = |group: &RunningGroup| {
        cells([
            &group.version.index.to_string(),
            &line(group.version.name.label().as_deref().unwrap_or("-")),
            group.state.text(),
            &age_or_dash(group.since.as_ref(), now),
            &text::some_of(&group.clusters, most),
            &group.images_text(most),
        ])
    };
    let heading = cells(["INDEX", "VERSION", "PODS", "AGE", "CLUSTERS", "IMAGES"]);
    let table = (!shown.is_empty())
        .then(|| truncated_table(heading, shown.iter().map(row), (!wide).then_some(ROWS)));
    let names = (!names.is_empty()).then(|| names.concat());
    table
        .into_iter()
        .chain(names)
        .fold(String::new(), |all, part| all + "\n" + &part)
}

fn name_line(version: &VersionStatus) -> Option<String> {
    let name = super::describe_with_link(&version.name)?;
    Some(format!("index {}: {name}\n", version.index))
}
