//! Builds the [`Version`] of what is on the hub, or on clusters.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::placement::ApplyStrategy;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::defaults::EffectiveApply;

use super::ObservedState;
use crate::overrides::version::Version as OverrideVersion;
use crate::owner::{may_choose_snapshot, parent_of_named};
use crate::planner::ledger::{Version, digest, short_hash};
use crate::snapshots::LatestSnapshot;

impl ObservedState {
    /// The version that is on the hub now.
    pub(crate) fn latest_version(&self, latest: &LatestSnapshot) -> Version {
        let current = self.overrides.current_versions();
        self.version(latest.index, &latest.hash, current, self.apply_strategy())
    }

    /// The version of some clusters, if its snapshots exist. They show nothing about the overrides for other clusters,
    /// so the current ones count there.
    pub(crate) fn version_on_clusters<'a>(
        &self,
        index: u64,
        apply: Option<&ApplyStrategy>,
        clusters: impl Iterator<Item = (&'a str, OverrideSnapshots<'a>)>,
    ) -> Option<Version> {
        let current = self.overrides.current_versions();
        let mut by_parent = BTreeMap::from_iter(current.iter().map(|it| (it.parent(), it.clone())));
        let mut named = BTreeSet::new();
        for (cluster, had) in clusters {
            named.extend(had.keys());
            for key in self.overrides.snapshot_lists_for(current, cluster).keys() {
                by_parent.remove(&parent_of_named(&key)?);
            }
        }
        let found = named.iter().filter_map(|key| self.override_snapshot(key));
        by_parent.extend(found.map(|it| (it.parent(), it)));
        let mut overrides = Vec::from_iter(by_parent.into_values());
        overrides.sort_by_cached_key(OverrideVersion::precedence);
        Some(self.version(index, self.groups.get(index)?.hash()?, &overrides, apply))
    }

    fn version(
        &self,
        index: u64,
        hash: &str,
        overrides: &[OverrideVersion],
        apply: Option<&ApplyStrategy>,
    ) -> Version {
        let content = |it: &OverrideVersion| json!([it.parent().to_string(), it.spec_json()]);
        let apply = EffectiveApply::of(apply);
        let all = json!([
            self.key().to_string(),
            hash,
            Vec::from_iter(overrides.iter().map(content)),
            apply.to_strategy(),
        ]);
        Version {
            digest: digest(&all),
            index,
            hash: short_hash(hash).to_owned(),
            overrides: overrides.iter().map(|it| it.key().to_string()).collect(),
            apply: (apply != EffectiveApply::of(None)).then(|| apply.to_strategy()),
        }
    }

    /// See [`may_choose_snapshot`].
    pub(crate) fn decides_about(&self, snapshot: &ObjectKey) -> bool {
        let namespace = self.placement.metadata.namespace.as_deref();
        may_choose_snapshot(namespace.unwrap_or_default(), snapshot)
    }

    pub(crate) fn has_override_snapshots(&self, named: OverrideSnapshots<'_>) -> bool {
        named
            .keys()
            .all(|key| self.override_snapshot(&key).is_some())
    }

    pub(crate) fn override_snapshot(&self, key: &ObjectKey) -> Option<OverrideVersion> {
        let known = self.overrides.version(key.clone()).ok();
        known.or_else(|| self.earlier_overrides.get(key).cloned())
    }

    /// Name of a version's resource snapshot, if that exists under its index.
    pub(crate) fn snapshot_of(&self, version: &Version) -> Option<String> {
        let group = self.groups.get(version.index)?;
        let is_it = group.is_complete() && version.has_resources(group.hash()?);
        group.name().filter(|_| is_it)
    }

    /// Whether the ledger rejects the version on the hub. While an override lacks its snapshot, the resources decide.
    pub(crate) fn has_rejected_version(&self) -> bool {
        let mut rejected = self.ledger.versions.iter().filter(|it| it.is_rejected());
        let latest = || match self.groups.newest() {
            Some(newest) if self.unselected.is_some() || self.snapshot_waits => newest,
            _ => LatestSnapshot {
                hash: self.hash.to_string(),
                ..LatestSnapshot::default()
            },
        };
        rejected.any(|it| {
            let latest = latest();
            it.version.has_resources(&latest.hash)
                && (!self.overrides.has_all_snapshots()
                    || it.version.digest == self.latest_version(&latest).digest)
        })
    }
}
