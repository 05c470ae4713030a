//! The versions of a placement, and the differences between two of them.

use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_api::registry::keys;
use windlass_api::text;
use windlass_api::version::VersionName;
use windlass_frontend::version_diff::{DifferingObject, differing_objects, unified_diff};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::snapshots::{Group, Groups};

use windlass_views::overview::Overview;

/// The maximum size of one manifest or diff on a page, in bytes.
pub(crate) const LONGEST_TEXT: usize = 256 * 1024;
/// The maximum size of all diffs on a page, in bytes. Further objects are only named.
const LONGEST_PAGE: usize = 4 * LONGEST_TEXT;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct VersionRow {
    pub index: u64,
    pub name: VersionName,
    /// The images in the version's manifests, before overrides.
    pub images: Vec<String>,
    pub created: Option<Timestamp>,
    /// The number of clusters that have this version.
    pub clusters: usize,
    /// The latest earlier version that still exists.
    pub previous: Option<u64>,
}

/// Lists a placement's versions, newest first.
pub(crate) fn history(groups: &Groups, overview: &Overview<'_>) -> Vec<VersionRow> {
    let mut previous = None;
    let complete = groups.iter().filter(|(_, group)| group.is_complete());
    let mut all: Vec<VersionRow> = complete
        .map(|(index, group)| VersionRow {
            index: *index,
            name: name_of(group),
            images: images_of(group),
            created: group
                .master
                .as_ref()
                .and_then(|master| Some(master.metadata.creation_timestamp.as_ref()?.0)),
            clusters: overview
                .versions
                .get(&Some(*index))
                .copied()
                .unwrap_or_default(),
            previous: previous.replace(*index),
        })
        .collect();
    all.reverse();
    all
}

pub(crate) fn name_of(group: &Group) -> VersionName {
    let name = group
        .master
        .as_ref()
        .map(|it| VersionName::from_annotations(it.annotations()));
    name.unwrap_or_default()
}

fn images_of(group: &Group) -> Vec<String> {
    let listed = group
        .master
        .iter()
        .filter_map(|it| it.annotations().get(keys::IMAGES));
    listed
        .flat_map(|it| it.split_whitespace())
        .map(str::to_owned)
        .collect()
}

/// An object that differs between two versions.
pub(crate) struct VersionObjectDiff {
    pub id: ManifestId,
    pub what: &'static str,
    /// The object's diff. `None` if the page has reached its size limit.
    pub diff: Option<String>,
}

pub(crate) fn changes(before: &[Arc<Manifest>], after: &[Arc<Manifest>]) -> Vec<VersionObjectDiff> {
    let mut size = 0;
    let change = |object: DifferingObject<'_>| {
        let diff = (size < LONGEST_PAGE).then(|| cut(object.diff()));
        size += diff.as_ref().map_or(0, String::len);
        VersionObjectDiff {
            id: object.id.clone(),
            what: object.what,
            diff,
        }
    };
    let all = differing_objects(before, after);
    all.into_iter().map(change).collect()
}

/// A unified diff without file names.
pub(crate) fn format_unified_diff(before: &str, after: &str) -> String {
    cut(unified_diff(before, after))
}

fn cut(mut diff: String) -> String {
    text::cut_counted(&mut diff, LONGEST_TEXT);
    diff
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn manifest(kind: &str, name: &str, value: &str) -> Value {
        json!({ "apiVersion": "v1", "kind": kind, "metadata": { "name": name }, "data": { "key": value } })
    }

    #[test]
    fn diff_shows_changes_and_masks_secret_values() {
        let list = |value| json!({ "apiVersion": "v1", "kind": "List", "metadata": { "name": "l" }, "items": [manifest("Secret", "s", value)] });
        let map = |value| manifest("ConfigMap", "a", value);
        let secret = |value| manifest("Secret", "s", value);
        for (before, after, expected) in [
            (Some(map("x")), Some(map("x")), None),
            (
                Some(map("x")),
                Some(map("w")),
                Some(("changed", "-  key: x\n+  key: w\n")),
            ),
            (None, Some(map("x")), Some(("added", "+  key: x\n"))),
            (
                Some(secret("hunter2")),
                None,
                Some(("removed", "-  key: \"***\"\n")),
            ),
            (
                Some(secret("hunter2")),
                Some(secret("hunter3")),
                Some(("changed", "+  key: \"*** (after)\"\n")),
            ),
            (
                Some(list("hunter2")),
                Some(list("hunter3")),
                Some(("changed", "+- \"*** (after)\"\n")),
            ),
        ] {
            let [before, after] = [before, after]
                .map(|side| Vec::from_iter(side.map(Manifest::of_snapshot).map(Arc::new)));
            let found = changes(&before, &after)
                .pop()
                .map(|change| (change.what, change.diff.unwrap()));
            assert_eq!(
                found.as_ref().map(|found| found.0),
                expected.map(|expected| expected.0)
            );
            for ((_, diff), (_, lines)) in found.into_iter().zip(expected) {
                assert!(diff.contains(lines) && !diff.contains("hunter"), "{diff}");
            }
        }
    }
}
