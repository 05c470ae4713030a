//! Chooses the version that a rollback goes to, with either strategy. The ledger says which one the clusters ran before.

use std::collections::{BTreeMap, BTreeSet};

use kube::ResourceExt;
use kube::api::PartialObjectMeta;
use windlass_api::decisions::RollbackRequest;
use windlass_api::labels;
use windlass_api::scoped::{Binding, Placement, Snapshot};
use windlass_api::version::{CHANGED, DIRTY, VersionName};
use windlass_cluster::Writer;
use windlass_plan::planner::ledger::Ledger;

use super::{
    NeedsIndex, Request, list_snapshot_metadata, may_run_any_version, overrides, running_indexes,
};
use crate::Failure;

/// The shortest part of a commit that Git accepts.
const SHORTEST_COMMIT: usize = 4;

/// The request for the hub. Fails if its target can't come back.
pub(super) async fn choose(
    hub: &Writer,
    placement: &Placement,
    request: &Request,
    bindings: &[Binding],
) -> Result<RollbackRequest, Failure> {
    let key = &request.placement;
    let snapshots = list_snapshot_metadata(hub, key).await?;
    let (versions, ledger) = (
        StoredVersions::of(&key.name, &snapshots),
        Ledger::of(placement),
    );
    let running = running_indexes(&key.name, bindings);
    let index = match request.to.filter(|it| running.contains(it)) {
        Some(index) if placement.uses_runs() && bindings.iter().any(may_run_any_version) => index,
        _ => versions.choose(request, &running, &ledger)?,
    };
    let hash = versions.all.get(&index).map_or("", |it| &it.hash);
    let entry = match request.to {
        _ if request.current_overrides => None,
        None => ledger.previous(),
        Some(_) => ledger.with_resources(hash),
    };
    let left = ledger.running().map(|it| &it.version);
    if let Some((entry, left)) = entry.zip(left) {
        overrides::require_restorable(hub, request, &entry.version, left).await?;
    }
    Ok(RollbackRequest {
        index,
        hash: hash.to_owned(),
        version: entry.map(|it| it.version.digest.clone()),
        leaves: left.map(|it| it.digest.clone()),
        current_overrides: entry.is_none(),
        only_back: request.to.is_none(),
    })
}

/// A version whose snapshots all exist.
struct StoredVersion {
    hash: String,
    revision: String,
}

/// The versions of a placement that the hub still has, by index.
pub(super) struct StoredVersions<'a> {
    placement: &'a str,
    all: BTreeMap<u64, StoredVersion>,
}

impl<'a> StoredVersions<'a> {
    pub(super) fn of(placement: &'a str, snapshots: &[PartialObjectMeta<Snapshot>]) -> Self {
        let index = |it: &PartialObjectMeta<Snapshot>| -> Option<u64> {
            it.labels().get(labels::RESOURCE_INDEX)?.parse().ok()
        };
        let complete = snapshots.iter().filter_map(|master| {
            let notes = master.annotations();
            let parts = notes.get(labels::NUMBER_OF_RESOURCE_SNAPSHOTS)?;
            let there = snapshots.iter().filter(|it| index(it) == index(master));
            let version = StoredVersion {
                hash: notes.get(labels::RESOURCE_HASH)?.clone(),
                revision: VersionName::from_annotations(notes)
                    .revision
                    .unwrap_or_default(),
            };
            (there.count() >= parts.parse().ok()?).then_some((index(master)?, version))
        });
        Self {
            placement,
            all: complete.collect(),
        }
    }

    /// The version with this number, or else with this revision. A part of a commit is enough.
    pub(super) fn find(&self, name: &str) -> Result<u64, Failure> {
        let number = name.strip_prefix('v').unwrap_or(name).parse().ok();
        if let Some(index) = number.filter(|it| self.all.contains_key(it)) {
            return Ok(index);
        }
        let is_commit =
            |it: &str| it.len() >= SHORTEST_COMMIT && it.bytes().all(|it| it.is_ascii_hexdigit());
        let abbreviates = |short: &str, long: &str| {
            is_commit(short)
                && long.starts_with(short)
                && ![CHANGED, DIRTY].iter().any(|it| long.ends_with(it))
        };
        let named = self.all.iter().filter(|(_, it)| {
            !name.is_empty() && it.revision == name
                || abbreviates(name, &it.revision)
                || abbreviates(&it.revision, name)
        });
        let by_content = BTreeMap::from_iter(named.map(|(index, it)| (&it.hash, *index)));
        let placement = self.placement;
        match Vec::from_iter(BTreeSet::from_iter(by_content.into_values()))[..] {
            [index] => Ok(index),
            [] => Err(format!(
                "placement {placement} has no version {name}; {}",
                self.list()
            )
            .into()),
            ref several => Err(format!(
                "revision {name} of placement {placement} has versions {}; name one by its number",
                windlass_api::text::list(several)
            )
            .into()),
        }
    }

    /// The index that the user has named, or else that of the version before. `running` are those of the clusters.
    fn choose(
        &self,
        request: &Request,
        running: &BTreeSet<u64>,
        ledger: &Ledger,
    ) -> Result<u64, Failure> {
        let placement = self.placement;
        let Some(newest) = running.last() else {
            return Err(format!(
                "placement {placement} has not been deployed to any cluster yet, so there is nothing to roll back"
            )
            .into());
        };
        let previous = || {
            let (previous, left) = (ledger.previous()?, &ledger.running()?.version);
            // With the current overrides, only other resources make a difference.
            let all = ledger
                .versions
                .iter()
                .rev()
                .skip_while(|it| *it != previous);
            let mut all = all
                .filter(|it| *it == previous || it.has_served())
                .map(|it| &it.version);
            let version = all.find(|it| !request.current_overrides || it.hash != left.hash)?;
            let mut earlier = self.all.range(..=newest);
            Some(*earlier.rfind(|(_, it)| version.has_resources(&it.hash))?.0)
        };
        match request.to {
            None => previous().ok_or_else(|| {
                NeedsIndex(format!(
                    "the clusters of placement {placement} run version {newest}, and no earlier version is known to \
                     have run on a cluster; choose one with --to; {}",
                    self.list()
                ))
                .into()
            }),
            Some(to) if running.iter().eq([&to]) => {
                Err(format!("the clusters of placement {placement} already run version {to}").into())
            }
            Some(to) => Ok(to),
        }
    }

    fn list(&self) -> String {
        match Vec::from_iter(self.all.keys().map(u64::to_string))[..] {
            [] => "it has no versions".to_owned(),
            ref all => format!(
                "available: {}; for their revisions: windlass history {}",
                all.join(", "),
                self.placement
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::registry::keys;

    use super::*;

    /// Versions 3 and 4 have the same resources. Version 6 lacks a part.
    fn versions() -> StoredVersions<'static> {
        let all = [
            (1, "a", "abc1234", 1),
            (2, "b", "abc1234-changed", 1),
            (3, "c", "1234567", 1),
            (4, "c", "1234567", 1),
            (5, "d", "abc1999", 1),
            (6, "e", "v2.0", 2),
            (7, "f", "v2.1", 1),
        ];
        let snapshots = all.map(|(index, hash, revision, parts)| {
            let meta = json!({
                "labels": { labels::RESOURCE_INDEX: index.to_string() },
                "annotations": { labels::RESOURCE_HASH: hash, keys::REVISION: revision,
                                 labels::NUMBER_OF_RESOURCE_SNAPSHOTS: parts.to_string() },
            });
            serde_json::from_value(json!({ "metadata": meta })).unwrap()
        });
        StoredVersions::of("web", &snapshots)
    }

    fn assert_is(found: Result<u64, Failure>, expected: Result<u64, &str>) {
        let found = found.map_err(|it| it.to_string());
        match expected {
            Ok(index) => assert_eq!(found, Ok(index)),
            Err(text) => assert!(
                found.as_ref().is_err_and(|it| it.contains(text)),
                "{found:?}"
            ),
        }
    }

    #[test]
    fn version_is_named_by_its_number_or_its_revision() {
        for (name, expected) in [
            ("2", Ok(2)),
            ("v2", Ok(2)),
            ("v2.1", Ok(7)),
            ("abc1234", Ok(1)),
            ("abc12", Ok(1)),
            ("abc1234ffffffffffffffffffffffffffffffff0", Ok(1)),
            ("abc1234-changed", Ok(2)),
            ("1234567", Ok(4)),
            ("abc1", Err("has versions 1, 5")),
            ("abc", Err("no version abc")),
            ("6", Err("no version 6; available: 1, 2, 3, 4, 5, 7")),
            ("v2.0", Err("no version v2.0")),
        ] {
            assert_is(versions().find(name), expected);
        }
    }

    #[test]
    fn default_target_is_the_ledgers_previous_version_under_an_earlier_index() {
        // Columns: the named index, the indexes of the clusters, the resources of the previous version, the result.
        for (to, running, previous, expected) in [
            (None, &[5][..], "a", Ok(1)),
            (None, &[1, 5], "c", Ok(4)),
            (None, &[3], "c", Ok(3)),
            (None, &[5], "gone", Err("choose one with --to")),
            (None, &[], "a", Err("has not been deployed")),
            (Some(1), &[5], "c", Ok(1)),
            (Some(5), &[5], "c", Err("already run version 5")),
            (Some(5), &[4, 5], "c", Ok(5)),
        ] {
            let ledger = json!({"versions": [{"digest": "d", "index": 9, "hash": previous, "outcome": "Succeeded"}], "previous": "d", "running": "d"});
            let ledger = serde_json::from_value(ledger).unwrap();
            let running = running.iter().copied().collect();
            let mut request = Request::new(windlass_api::ObjectKey::cluster("web"));
            request.to = to;
            assert_is(versions().choose(&request, &running, &ledger), expected);
        }
    }
}
