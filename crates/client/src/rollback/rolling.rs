//! Plans the rollback of a rolling update.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::ObjectKey;
use windlass_api::decisions::RollbackTarget;
use windlass_api::registry::reasons;
use windlass_api::scoped::Placement;
use windlass_cluster::Writer;
use windlass_plan::owner::parent_of_named;
use windlass_plan::planner::ledger::{Entry, Ledger, Version};
use windlass_plan::planner::rollback::rollback_in_force;
use windlass_status::decisions::rollback_condition;

use super::departures::Departures;
use super::target::StoredVersions;
use super::{NeedsIndex, Request, list_snapshot_metadata, overrides, running_indexes};
use crate::{Failure, objects};

/// The rollback of a rolling update.
pub struct RollingUpdateRollback {
    pub target: RollbackTarget,
    /// The snapshot indexes that clusters leave, in order. Only the target, if only overrides change.
    pub from: Vec<u64>,
    /// The clusters that leave these indexes.
    pub clusters: Vec<String>,
    /// The placement already has this target, and some clusters are not back yet.
    pub is_under_way: bool,
}

/// Chooses the target. Writes nothing.
pub async fn plan(
    hub: &Writer,
    placement: &Placement,
    request: &Request,
) -> Result<RollingUpdateRollback, Failure> {
    let key = &request.placement;
    if request.strategy.is_some() {
        return Err(format!(
            "placement {key} uses RollingUpdate, which has no stages; omit --strategy"
        )
        .into());
    }
    let (snapshots, bindings) = (
        list_snapshot_metadata(hub, key).await?,
        objects::bindings(hub.client(), key).await?,
    );
    let (versions, ledger) = (
        StoredVersions::of(&key.name, &snapshots),
        Ledger::of(placement),
    );
    let rollback = |target: RollbackTarget, is_under_way| {
        let leaving = Departures::of(&key.name, &bindings, target.index, target.only_back);
        RollingUpdateRollback {
            target,
            from: leaving.versions,
            clusters: leaving.clusters,
            is_under_way,
        }
    };
    let unfinished = unfinished_target(placement, &ledger);
    if let Some(target) = unfinished.filter(|it| request.to.is_none_or(|to| to == it.index)) {
        return Ok(rollback(target, true));
    }
    let running = running_indexes(&key.name, &bindings);
    let index = versions.choose(request, &running, &ledger)?;
    let hash = versions.hash(index).unwrap_or_default();
    let entry = match request.to {
        None if !request.current_overrides => ledger.previous(),
        _ => ledger.with_resources(hash),
    };
    if entry.is_none() && running.last() < Some(&index) {
        return Err(format!(
            "version {index} is later than what the clusters of placement {key} run, so it is no rollback; to see the versions: \
             windlass history {key}"
        )
        .into());
    }
    let mut changes = OverrideChanges::default();
    if let Some(entry) = entry.filter(|_| !request.current_overrides) {
        changes = OverrideChanges::back_to(&entry.version, &ledger);
        let has_same_resources = ledger
            .running()
            .is_some_and(|it| it.version.has_resources(hash));
        if has_same_resources && request.to.is_none() {
            changes.require_restorable(key)?;
        }
        changes.retain_restorable(key);
    }
    overrides::require_snapshots(hub, changes.restored.values().cloned().collect(), index).await?;
    let target = RollbackTarget {
        index,
        hash: hash.to_owned(),
        overrides: changes.restored.values().map(ToString::to_string).collect(),
        without: changes.dropped.iter().map(ToString::to_string).collect(),
        only_back: request.to.is_none(),
    };
    Ok(rollback(target, false))
}

/// The target of an earlier rollback, if a cluster lacks it. A repeated command must not go further back then.
fn unfinished_target(placement: &Placement, ledger: &Ledger) -> Option<RollbackTarget> {
    let target = rollback_in_force(placement)?;
    let is_open = rollback_condition(placement).is_some_and(|it| {
        it.reason == reasons::ROLLING_BACK || it.reason == reasons::READY_WHERE_REACHABLE
    });
    let is_unseen = ledger.rollback.as_ref() != Some(&target);
    (is_open || is_unseen || ledger.running().is_some_and(Entry::is_rejected)).then_some(target)
}

/// How the overrides of a version differ from those that the clusters may have.
#[derive(Default)]
struct OverrideChanges {
    /// The snapshots that come back, by their override.
    restored: BTreeMap<ObjectKey, ObjectKey>,
    /// The overrides that it did not have.
    dropped: BTreeSet<ObjectKey>,
    /// Its overrides that the running version lacks.
    removed: BTreeSet<ObjectKey>,
}

fn by_override(version: &Version) -> BTreeMap<ObjectKey, ObjectKey> {
    let all = version.override_keys();
    all.filter_map(|key| Some((parent_of_named(&key)?, key)))
        .collect()
}

/// The hub lets no ResourcePlacement decide about an administrator's overrides.
fn may_restore(placement: &ObjectKey, parent: &ObjectKey) -> bool {
    placement.namespace.is_empty() || placement.namespace == parent.namespace
}

impl OverrideChanges {
    fn back_to(target: &Version, ledger: &Ledger) -> Self {
        let (wanted, mut changes) = (by_override(target), Self::default());
        let all = ledger.versions.iter();
        let later = all.skip_while(|it| it.version.digest != target.digest);
        for has in later
            .chain(ledger.running())
            .map(|it| by_override(&it.version))
        {
            let differing = wanted
                .iter()
                .filter(|(parent, key)| has.get(parent) != Some(key));
            changes
                .restored
                .extend(differing.map(|(parent, key)| (parent.clone(), key.clone())));
            changes
                .dropped
                .extend(has.into_keys().filter(|it| !wanted.contains_key(it)));
        }
        let newest = ledger.versions.last().map(|it| by_override(&it.version));
        let is_gone = |it: &ObjectKey| newest.as_ref().is_some_and(|all| !all.contains_key(it));
        changes.removed = wanted.into_keys().filter(is_gone).collect();
        changes
    }

    fn retain_restorable(&mut self, placement: &ObjectKey) {
        self.restored
            .retain(|it, _| may_restore(placement, it) && !self.removed.contains(it));
        self.dropped.retain(|it| may_restore(placement, it));
    }

    /// Fails if the hub would undo none of them.
    fn require_restorable(&self, placement: &ObjectKey) -> Result<(), Failure> {
        let mut changed = self.restored.keys().chain(&self.dropped);
        let is_restorable = |it| may_restore(placement, it) && !self.removed.contains(it);
        let why = match changed.clone().next() {
            _ if changed.any(is_restorable) => return Ok(()),
            None => return Ok(()),
            Some(parent) if may_restore(placement, parent) => format!(
                "the last change has removed override {parent} from clusters, which a rollback can't undo; apply the \
                 override as it was"
            ),
            Some(parent) => format!(
                "the last change came from ClusterResourceOverride {parent}, which the rollback of a ResourcePlacement \
                 can't undo; ask an administrator to revert it"
            ),
        };
        Err(NeedsIndex(format!("{why}, or choose an earlier version with --to")).into())
    }
}
