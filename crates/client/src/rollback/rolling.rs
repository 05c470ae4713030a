//! Chooses the version that a rolling update goes back to. Each binding records the last one that was available on its
//! cluster before the current one.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use windlass_api::ObjectKey;
use windlass_api::decisions::RollbackTarget;
use windlass_api::gitops::SYNC_PAUSE;
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::Writer;
use windlass_plan::mismatch::pause_of;
use windlass_plan::owner::{named_by, parent_of_named};
use windlass_plan::planner::rollback::{rollback_target_of, snapshot_sort_key};
use windlass_plan::record::LAST_AVAILABLE;
use windlass_plan::removal::is_selected;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::conditions::is_true;
use windlass_status::decisions::rollback_condition;

use super::departures::Departures;
use super::overrides::{self, SnapshotCreationTime};
use super::{
    NeedsIndex, Request, choose_target_index, complete_indexes, hashes_by_index,
    list_snapshot_metadata, running_indexes, unused_indexes,
};
use crate::member_clusters::Members;
use crate::{Failure, objects};

/// Overrides that have changed within this time are one change.
const ONE_APPLY: SignedDuration = SignedDuration::from_secs(3);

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

/// A version on one cluster.
struct IndexWithOverrides {
    index: u64,
    /// The override snapshots, by their override.
    overrides: BTreeMap<ObjectKey, ObjectKey>,
}

/// The version of a cluster, and the last available one before it.
struct VersionTransition {
    cluster: String,
    now: IndexWithOverrides,
    before: Option<IndexWithOverrides>,
}

impl IndexWithOverrides {
    fn new(
        placement: &str,
        snapshot: &str,
        keys: impl IntoIterator<Item = ObjectKey>,
    ) -> Option<Self> {
        let mut overrides = BTreeMap::new();
        overrides.extend(
            keys.into_iter()
                .filter_map(|key| Some((parent_of_named(&key)?, key))),
        );
        Some(Self {
            index: master_snapshot_index(placement, snapshot)?,
            overrides,
        })
    }
}

impl VersionTransition {
    fn of(placement: &str, binding: &Binding) -> Option<Self> {
        let before = LAST_AVAILABLE.get(binding);
        let before = before.and_then(|it| {
            IndexWithOverrides::new(
                placement,
                it.resource_snapshot_name.as_deref()?,
                OverrideSnapshots::from(&it).keys(),
            )
        });
        let now = IndexWithOverrides::new(
            placement,
            &binding.spec.resource_snapshot_name,
            named_by(&binding.spec),
        )?;
        let cluster = binding.spec.target_cluster.clone();
        Some(Self {
            cluster,
            now,
            before,
        })
    }
}

/// For each override that has changed: its snapshot before the change, and after it.
type OverrideTransitions = BTreeMap<ObjectKey, [Option<ObjectKey>; 2]>;

/// How the overrides have changed on the clusters that had this index before.
fn override_transitions(steps: &[VersionTransition], index: u64) -> OverrideTransitions {
    let pairs = || {
        steps
            .iter()
            .filter_map(|it| Some((it.before.as_ref().filter(|it| it.index == index)?, &it.now)))
    };
    let mut changes = OverrideTransitions::new();
    for (before, now) in pairs() {
        for parent in before.overrides.keys().chain(now.overrides.keys()) {
            let pair = [before, now].map(|it| it.overrides.get(parent).cloned());
            if pair[0] != pair[1] {
                let known = changes.entry(parent.clone()).or_default();
                for (known, key) in known.iter_mut().zip(pair) {
                    *known = known
                        .take()
                        .into_iter()
                        .chain(key)
                        .max_by_key(snapshot_sort_key);
                }
            }
        }
    }
    // If an override now selects fewer clusters, only the others have its new snapshot.
    for (parent, [before, now]) in changes.iter_mut().filter(|(_, [_, now])| now.is_none()) {
        let current = steps.iter().filter_map(|it| it.now.overrides.get(parent));
        let later = current
            .filter(|it| Some(snapshot_sort_key(it)) > before.as_ref().map(snapshot_sort_key));
        *now = later.max_by_key(|it| snapshot_sort_key(it)).cloned();
    }
    changes
}

/// The last of the changes that have affected only overrides. Each cluster remembers its own last change, and some of
/// those are older.
async fn last_change(
    hub: &Writer,
    mut changes: OverrideTransitions,
) -> Result<OverrideTransitions, Failure> {
    let mut times: BTreeMap<ObjectKey, Timestamp> = BTreeMap::new();
    for (parent, [before, now]) in &changes {
        // After a rollback, the earlier version is the newer one.
        if let Some(now) = now
            .as_ref()
            .filter(|now| before.as_ref().map(snapshot_sort_key) < Some(snapshot_sort_key(now)))
            && let SnapshotCreationTime::At(at) = overrides::read_creation_time(hub, now).await?
        {
            times.insert(parent.clone(), at);
        }
    }
    let last = times.values().max().copied().unwrap_or_default();
    let mut first = last;
    while let Some((parent, at)) = times
        .iter()
        .filter(|(_, at)| **at < first)
        .max_by_key(|(_, at)| **at)
    {
        // The waves of a sync can take longer than one apply.
        let is_same_change = at.duration_until(last) <= ONE_APPLY
            || at.duration_until(first).unsigned_abs() <= SYNC_PAUSE
                && overrides::is_managed_by_tool(hub, parent).await?;
        if !is_same_change {
            break;
        }
        first = *at;
    }
    changes.retain(|parent, _| times.get(parent).is_some_and(|at| *at >= first));
    Ok(changes)
}

/// The hub lets no ResourcePlacement decide about an administrator's overrides.
fn may_restore(placement: &ObjectKey, parent: &ObjectKey) -> bool {
    placement.namespace.is_empty() || placement.namespace == parent.namespace
}

/// Fails if the last change is one that the hub would not undo.
fn refuse_foreign_override(
    placement: &ObjectKey,
    changes: &OverrideTransitions,
) -> Result<(), Failure> {
    match changes.keys().find(|it| !may_restore(placement, it)) {
        None => Ok(()),
        Some(parent) => Err(NeedsIndex(format!(
            "the last change came from ClusterResourceOverride {parent}, which the rollback of a ResourcePlacement \
             can't undo; ask an administrator to revert it, or choose an earlier version with --to"
        )).into()),
    }
}

/// Fails if the last change has removed an override. An earlier index would not undo that.
fn refuse_removed_override(
    placement: &Placement,
    changes: &OverrideTransitions,
) -> Result<(), Failure> {
    let undone = rollback_target_of(placement).unwrap_or_default().without;
    let mut removed = changes.iter().filter(|(_, [_, now])| now.is_none());
    match removed.find(|(parent, _)| !undone.contains(&parent.to_string())) {
        None => Ok(()),
        Some((parent, _)) => Err(NeedsIndex(format!(
            "the last change has removed override {parent} from clusters, which a rollback can't undo; apply the \
             override as it was, or choose an earlier version with --to"
        ))
        .into()),
    }
}

/// The indexes to which the clusters may go back by default. If the newest one is itself a revert, the version before it
/// is the one that somebody has rejected.
fn candidate_indexes(
    steps: &[&VersionTransition],
    hashes: &BTreeMap<u64, &str>,
    unused: &BTreeSet<u64>,
    newest: u64,
) -> BTreeSet<u64> {
    let first = hashes
        .iter()
        .find(|(_, hash)| Some(*hash) == hashes.get(&newest));
    let first = first.map_or(newest, |(index, _)| *index);
    let earlier = hashes.range(..first).map(|(index, _)| *index);
    let earlier = BTreeSet::from_iter(earlier.filter(|it| !unused.contains(it)));
    let had = steps
        .iter()
        .flat_map(|it| it.before.iter().chain([&it.now]));
    let worked = BTreeSet::from_iter(had.map(|it| it.index).filter(|it| earlier.contains(it)));
    match worked.is_empty() {
        true => earlier,
        false => worked,
    }
}

/// The clusters that say which versions have worked. A paused one may have missed the rollback of its version.
async fn witnesses<'a>(
    hub: &Writer,
    placement: &Placement,
    steps: &'a [VersionTransition],
    newest: u64,
) -> Vec<&'a VersionTransition> {
    let updated = steps.iter().filter(|it| it.now.index == newest);
    let replaced = updated
        .filter_map(|it| Some(it.before.as_ref()?.index))
        .max();
    let is_between = |it: &VersionTransition| {
        it.now.index < newest && replaced.is_some_and(|index| index < it.now.index)
    };
    let mut paused = BTreeSet::new();
    // A tenant may not read the clusters.
    if steps.iter().any(is_between)
        && let Ok(members) = Members::of(hub.client()).await
    {
        let clusters = members
            .clusters
            .iter()
            .filter(|it| pause_of(placement, it).is_some());
        paused.extend(clusters.filter_map(|it| it.metadata.name.clone()));
    }
    steps
        .iter()
        .filter(|it| !paused.contains(&it.cluster))
        .collect()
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
    let (hashes, running) = (
        hashes_by_index(&snapshots),
        running_indexes(&key.name, &bindings),
    );
    let selected = bindings.iter().filter(|it| is_selected(it));
    let steps = Vec::from_iter(selected.filter_map(|it| VersionTransition::of(&key.name, it)));
    let rollback = |target: RollbackTarget, is_under_way| {
        let leaving = Departures::of(&key.name, &bindings, target.index, target.only_back);
        RollingUpdateRollback {
            target,
            from: leaving.versions,
            clusters: leaving.clusters,
            is_under_way,
        }
    };
    if let Some(target) = unfinished_rollback_target(placement, &steps, &hashes)
        .filter(|it| request.to.is_none_or(|to| to == it.index))
        .or_else(|| unavailable_rollback_target(placement).filter(|_| request.to.is_none()))
    {
        return Ok(rollback(target, true));
    }
    let newest = running.last().copied().unwrap_or_default();
    let mut undone = OverrideTransitions::new();
    if request.to.is_none() && !request.current_overrides {
        let mut all = override_transitions(&steps, newest);
        // A further rollback must not undo the last one.
        let restored = rollback_target_of(placement).unwrap_or_default().overrides;
        all.retain(|_, [_, now]| {
            now.as_ref()
                .is_none_or(|it| !restored.contains(&it.to_string()))
        });
        undone = last_change(hub, all.clone()).await?;
        undone.retain(|it, _| may_restore(key, it));
        if undone.is_empty() {
            refuse_foreign_override(key, &all)?;
            refuse_removed_override(placement, &all)?;
        }
    }
    let mut index = newest;
    if undone.is_empty() {
        index = choose_target_index(
            &key.name,
            request.to,
            &complete_indexes(&snapshots),
            &running,
            &candidate_indexes(
                &witnesses(hub, placement, &steps, newest).await,
                &hashes,
                &unused_indexes(&snapshots, &bindings, &[]),
                newest,
            ),
        )?;
        undone = override_transitions(&steps, index);
        undone.retain(|it, _| !request.current_overrides && may_restore(key, it));
    }
    if index > newest {
        return Err(format!(
            "version {index} is later than what the clusters of placement {key} run, so it is no rollback; to see the versions: \
             windlass history {key}"
        )
        .into());
    }
    let restored = BTreeSet::from_iter(undone.values().filter_map(|[before, _]| before.clone()));
    overrides::require_snapshots(hub, restored.clone(), index).await?;
    let dropped = undone.iter().filter(|(_, [before, _])| before.is_none());
    let target = RollbackTarget {
        index,
        hash: hashes.get(&index).copied().unwrap_or_default().to_owned(),
        overrides: restored.iter().map(ToString::to_string).collect(),
        without: dropped.map(|(parent, _)| parent.to_string()).collect(),
        only_back: request.to.is_none(),
    };
    Ok(rollback(target, false))
}

/// The target of an earlier rollback that is not complete, although all bindings may have it.
fn unavailable_rollback_target(placement: &Placement) -> Option<RollbackTarget> {
    let reason = &rollback_condition(placement)?.reason;
    let is_open = reason == reasons::ROLLING_BACK || reason == reasons::READY_WHERE_REACHABLE;
    rollback_target_of(placement).filter(|_| is_open)
}

/// The target of an earlier rollback, if a cluster lacks it. A repeated command must not go further back then.
fn unfinished_rollback_target(
    placement: &Placement,
    steps: &[VersionTransition],
    hashes: &BTreeMap<u64, &str>,
) -> Option<RollbackTarget> {
    // After a revert on the hub, the clusters have the target's content under the names of later snapshots.
    let is_reverted = is_true(placement.conditions(), condition_types::READY);
    let target = rollback_target_of(placement).filter(|_| !is_reverted)?;
    let must_change = |has: Ordering| has.is_gt() || has.is_lt() && !target.only_back;
    let is_undone = |(parent, key): (&ObjectKey, &ObjectKey)| {
        let restores = |text: &String| {
            text.rsplit_once('-')
                .is_some_and(|(of, _)| of == parent.to_string())
        };
        let replaces = |text: &String| {
            let name = text.rsplit('/').next().unwrap_or_default();
            let restored = ObjectKey::namespaced(&key.namespace, name);
            must_change(snapshot_sort_key(key).cmp(&snapshot_sort_key(&restored)))
        };
        target.without.contains(&parent.to_string())
            || target
                .overrides
                .iter()
                .any(|text| restores(text) && replaces(text))
    };
    let lacks = |step: &VersionTransition| match step.now.index >= target.index
        && hashes.get(&step.now.index) == Some(&target.hash.as_str())
    {
        true => step.now.overrides.iter().any(is_undone),
        false => must_change(step.now.index.cmp(&target.index)),
    };
    steps.iter().any(lacks).then_some(target)
}
