//! What happens to placed objects after their binding is deleted
//! (docs/development/design.md#created-and-adopted-objects).
//!
//! `deleteStrategy` applies to the deletion of the placement. If only a cluster or an object is no longer selected,
//! the hub cleans up even under Abandon. The placement's strategy is recorded on its bindings, so that it still
//! counts after somebody has removed the placement's finalizer.

pub mod causes;
pub mod deleted_placement;

use std::sync::Arc;

use kube_core::{ObjectMeta, ResourceExt};
use windlass_api::binding::{BindingState, Runs};
use windlass_api::member::MemberCluster;
use windlass_api::placement::{DeletePropagationPolicy, PlacementType, RolloutStrategy};
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_api::{finalizers, labels};
use windlass_objects::data::DataRecord;
use windlass_objects::deletion::{Cause, Protection};
use windlass_rollout::resolve;
use windlass_status::defaults::placement_type;
use windlass_status::ready::delivered;

pub use self::causes::cause;
use crate::cluster::{has_untolerated_taint, is_cordoned};
use crate::record::{
    DELETE_STRATEGY, EVICTED, EVICTING, EvictionTaintState, PREVIOUS_STATE, STOPPED_REMOVAL,
};

/// Whether a binding is neither unscheduled nor being deleted.
#[must_use]
pub fn is_selected(binding: &Binding) -> bool {
    binding.metadata.deletion_timestamp.is_none() && binding.spec.state != BindingState::Unscheduled
}

/// The bindings that are neither unscheduled nor being deleted.
pub fn selected(bindings: &[Arc<Binding>]) -> impl Iterator<Item = &Arc<Binding>> {
    bindings.iter().filter(|binding| is_selected(binding))
}

/// Whether a strategy keeps the placed objects when the placement is deleted.
#[must_use]
pub fn wants_abandon(strategy: Option<&RolloutStrategy>) -> bool {
    let policy = strategy
        .and_then(|strategy| strategy.delete_strategy.as_ref())
        .and_then(|strategy| strategy.propagation_policy);
    policy == Some(DeletePropagationPolicy::Abandon)
}

/// The finalizer that the API server sets on an object whose dependents must stay.
pub const ORPHAN: &str = "orphan";

/// Whether the objects of a deleted placement stay: its strategy says so, or it was deleted with `--cascade=orphan`.
#[must_use]
pub fn abandons(placement: &Placement) -> bool {
    let noted = placement.annotations().get(keys::DELETE_STRATEGY);
    wants_abandon(placement.spec.strategy.as_ref())
        || finalizers::has(placement, ORPHAN)
        || noted.is_some_and(|value| value == labels::ABANDON)
}

/// Records on a placement that it was deleted with `--cascade=orphan`.
pub fn note_orphaning(placement: &mut Placement) {
    let note = (keys::DELETE_STRATEGY.to_owned(), labels::ABANDON.to_owned());
    placement.annotations_mut().extend([note]);
}

/// Whether a person has named a placement's data for a removal with this cause. Protection wins over that.
#[must_use]
pub fn deletes_data(
    cause: Cause,
    placement: &Placement,
    binding: &Binding,
    cluster: Option<&MemberCluster>,
) -> bool {
    is_data_deletion_requested(cause, placement, binding, cluster)
        || Protection::of(placement) == Protection::Off && has_disposable_data(placement)
}

/// Whether the command for this very removal had `--delete-data`, and the placement is not protected.
#[must_use]
pub fn is_data_deletion_requested(
    cause: Cause,
    placement: &Placement,
    binding: &Binding,
    cluster: Option<&MemberCluster>,
) -> bool {
    let names = |request: &ObjectMeta, subject: &ObjectMeta| {
        let named = request
            .annotations
            .as_ref()
            .and_then(|it| it.get(keys::DELETE_DATA));
        named.is_some() && named == subject.uid.as_ref()
    };
    let is_requested = match cause {
        Cause::PlacementDeleted => {
            placement.metadata.deletion_timestamp.is_some()
                && names(&placement.metadata, &placement.metadata)
        }
        Cause::Evicted => names(&binding.metadata, &placement.metadata),
        Cause::Purged => cluster.is_some_and(|it| names(&it.metadata, &it.metadata)),
        _ => false,
    };
    Protection::of(placement) == Protection::Off && is_requested
}

/// Whether an app declares that its data goes with the objects that hold it.
#[must_use]
pub fn has_disposable_data(placement: &Placement) -> bool {
    let declared = placement.annotations().get(keys::DISPOSABLE_DATA);
    declared.is_some_and(|it| it == "true")
}

/// Records on an evicted binding whether its eviction asks to delete data. That of an earlier one must not count.
pub fn copy_data_request(binding: &mut Binding, eviction: &ObjectMeta) {
    let request = eviction
        .annotations
        .as_ref()
        .and_then(|it| it.get(keys::DELETE_DATA));
    if let Some(uid) = request {
        binding
            .annotations_mut()
            .insert(keys::DELETE_DATA.to_owned(), uid.clone());
    } else if let Some(annotations) = &mut binding.metadata.annotations {
        annotations.remove(keys::DELETE_DATA);
    }
}

/// Whether the placements that this one depends on must stay on a binding's cluster, because its own objects are about
/// to be deleted there. They don't wait for a removal that is held, or that waits for them.
#[must_use]
pub fn blocks_dependency_removal(
    placement: &Placement,
    binding: &Binding,
    cluster: &MemberCluster,
) -> bool {
    let is_deleted = placement.metadata.deletion_timestamp.is_some();
    let protection = Protection::of(placement);
    let is_rolling = !placement.uses_runs();
    let is_unscheduled = binding.spec.state == BindingState::Unscheduled;
    let leaves = if cluster.metadata.deletion_timestamp.is_some() {
        true
    } else if is_deleted {
        !protection.prevents_deletion(Cause::PlacementDeleted)
    } else if binding.metadata.deletion_timestamp.is_some() {
        is_unscheduled
    } else {
        is_unscheduled && is_rolling && !protection.prevents_deletion(Cause::Deselected)
    };
    leaves && !DataRecord::of(binding).waits_for_placement
}

/// Whether a binding is deselected, and the app is not yet available on any selected cluster. `all` are the bindings
/// of its placement.
#[must_use]
pub fn awaits_replacement(binding: &Binding, all: &[Arc<Binding>]) -> bool {
    binding.metadata.deletion_timestamp.is_none()
        && binding.spec.state == BindingState::Unscheduled
        && selected(all).next().is_some()
        && selected(all).all(|it| delivered(it) != Runs::Available)
}

/// Whether a new copy may start while the one that it replaces runs.
pub(crate) fn allows_surge(strategy: Option<&RolloutStrategy>) -> bool {
    let max_surge = strategy.and_then(|it| it.rolling_update.as_ref()?.max_surge.as_ref());
    resolve(max_surge, 1) > 0
}

/// Whether a placement may start on new clusters while one of its removals waits. An update run would have to end
/// first. In a rolling update, a removal that reports a wait no longer counts for `maxSurge`.
#[must_use]
pub fn adds_during_removal(placement: &Placement) -> bool {
    !placement.uses_runs() && allows_surge(placement.spec.strategy.as_ref())
}

/// Whether the drain of a cluster is going to evict a binding. Its eviction may not exist yet, because the command
/// creates one after the other.
#[must_use]
pub fn leaves_with_drain(
    placement: &Placement,
    binding: &Binding,
    cluster: &MemberCluster,
) -> bool {
    let policy = placement.spec.policy.as_ref();
    let is_evictable = placement.namespace().is_none()
        && placement.metadata.deletion_timestamp.is_none()
        && placement_type(policy) != PlacementType::PickFixed
        && binding.metadata.deletion_timestamp.is_none()
        && !binding.spec.resource_snapshot_name.is_empty();
    is_evictable
        && (EVICTING.is_set(binding)
            || is_cordoned(cluster) && has_untolerated_taint(cluster, policy))
}

/// What happens to the objects that a deleted binding placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The objects are removed or released.
    Removed(RemovalMode),
    /// Nobody requested a removal, so the objects stay unchanged for the placement's next binding.
    Kept(Unproven),
    /// The placement is being deleted, and the hub has not yet confirmed that a user requested the deletion.
    Undecided,
}

/// Why there is no proof that the objects should be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unproven {
    /// The placement still selects the cluster.
    Selected,
    /// The placement does not exist, and the hub has no record that somebody deleted it: somebody may be restoring
    /// the hub.
    NoPlacement,
    /// The objects belong to an earlier placement of the same name or to another hub, and this placement never replaced
    /// them.
    OtherPlacement,
}

/// What happens to the objects that a deleted binding placed. A missing binding proves nothing: somebody may have
/// deleted it, or its CustomResourceDefinition, by mistake. To remove the objects, a user deletes the placement or
/// lets the cluster leave, or the hub marks the binding ([`give_up`]).
///
/// | cluster | binding | placement | result |
/// |---|---|---|---|
/// | leaves, with purge | | | Purge |
/// | leaves | | | Leave |
/// | stays | | being deleted, confirmed | Placement or Abandon, according to its deleteStrategy and `--cascade` |
/// | stays | | being deleted | undecided |
/// | stays | Unscheduled, before its first update run, and has stopped no removal | exists | Abandon: what it has inherited changes only with a run |
/// | stays | Unscheduled | exists | Placement: the cluster is no longer selected |
/// | stays | Unscheduled | does not exist | Placement or Abandon, as recorded on the binding |
/// | stays | records Abandon | does not exist | Abandon |
/// | stays | | exists or not | kept |
#[must_use]
pub fn fate(cluster: &MemberCluster, placement: Option<&Placement>, binding: &Binding) -> Fate {
    if cluster.metadata.deletion_timestamp.is_some() {
        let purge = cluster
            .annotations()
            .get(keys::PURGE)
            .is_some_and(|value| value == "true");
        return Fate::Removed(if purge {
            RemovalMode::Purge
        } else {
            RemovalMode::Leave
        });
    }
    let removed = |abandon| {
        Fate::Removed(if abandon {
            RemovalMode::Abandon
        } else {
            RemovalMode::Placement
        })
    };
    let given_up = binding.spec.state == BindingState::Unscheduled;
    match placement {
        Some(placement) if placement.metadata.deletion_timestamp.is_some() => {
            if is_confirmed(placement) {
                removed(abandons(placement))
            } else {
                Fate::Undecided
            }
        }
        Some(placement) if given_up => removed(awaits_first_run(placement, binding)),
        Some(_) => Fate::Kept(Unproven::Selected),
        None => {
            let abandon = DELETE_STRATEGY.get(binding).is_some();
            if given_up || abandon {
                removed(abandon)
            } else {
                Fate::Kept(Unproven::NoPlacement)
            }
        }
    }
}

fn awaits_first_run(placement: &Placement, binding: &Binding) -> bool {
    placement.uses_runs()
        && binding.spec.resource_snapshot_name.is_empty()
        && !EVICTED.is_set(binding)
        && !STOPPED_REMOVAL.is_set(binding)
}

/// Whether the hub has deleted a binding in order to remove its objects.
pub(crate) fn removes_objects(placement: &Placement, deleted: &Binding) -> bool {
    deleted.spec.state == BindingState::Unscheduled && !awaits_first_run(placement, deleted)
}

/// Whether the hub has confirmed that a user requested the placement's deletion.
#[must_use]
pub fn is_confirmed(placement: &Placement) -> bool {
    let confirmed = placement.annotations().get(keys::DELETION_CONFIRMED);
    confirmed.is_some() && confirmed == placement.metadata.uid.as_ref()
}

/// Records on a placement that somebody has deleted it. The record contains the UID, so it does not count for a
/// placement that is restored from a backup.
pub fn confirm(placement: &mut Placement) {
    let uid = placement.uid().unwrap_or_default();
    let note = (keys::DELETION_CONFIRMED.to_owned(), uid);
    placement.annotations_mut().extend([note]);
}

/// Records on a binding that an eviction deletes it.
pub(crate) fn note_eviction(binding: &mut Binding, cluster: &MemberCluster) {
    let evicted = match cluster.spec.taints.iter().flatten().next() {
        Some(_) => EvictionTaintState::Tainted,
        None => EvictionTaintState::Untainted,
    };
    EVICTED.set(binding, Some(&evicted));
}

/// Whether the removal of a binding stops if the scheduler selects its cluster. With update runs, an eviction from a
/// cluster without taints continues: that cluster was selectable all along, and gets no version until the next run.
#[must_use]
pub(crate) fn can_be_called_off(binding: &Binding, waits_for_run: bool) -> bool {
    binding.metadata.deletion_timestamp.is_some()
        && binding.spec.state == BindingState::Unscheduled
        && (!waits_for_run || EVICTED.get(binding) != Some(EvictionTaintState::Untainted))
}

/// Marks a binding whose objects must be removed with it. The mark is written before the deletion, so that it
/// survives this process.
pub(crate) fn give_up(binding: &mut Binding) {
    if binding.spec.state != BindingState::Unscheduled {
        let previous = std::mem::replace(&mut binding.spec.state, BindingState::Unscheduled);
        PREVIOUS_STATE.set(binding, Some(&previous));
    }
}

/// As [`give_up`], and records whether an eviction is the cause. The mark of an eviction that was not executed would
/// let its request to delete data count.
pub fn mark_for_removal(binding: &mut Binding, cause: Cause, cluster: &MemberCluster) {
    give_up(binding);
    if cause == Cause::Evicted {
        note_eviction(binding, cluster);
    } else {
        EVICTED.set(binding, None);
    }
}

/// Whether a user has told a placement's removals to run no `pre-delete` hooks.
#[must_use]
pub fn skips_delete_hooks(placement: &Placement) -> bool {
    placement
        .annotations()
        .get(keys::SKIP_DELETE_HOOKS)
        .is_some_and(|it| it == "true")
}

/// Whether a placement lets its objects be recreated when an immutable field changes.
#[must_use]
pub fn allows_recreation(placement: &Placement) -> bool {
    let allows = placement.annotations().get(keys::ALLOW_RECREATE);
    allows.is_some_and(|it| it == "true")
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use windlass_api::binding::BindingSpec;
    use windlass_api::placement::{DeleteStrategy, PlacementSpec};

    use super::*;

    fn strategy(policy: DeletePropagationPolicy) -> RolloutStrategy {
        RolloutStrategy {
            delete_strategy: Some(DeleteStrategy {
                propagation_policy: Some(policy),
            }),
            ..Default::default()
        }
    }

    #[test]
    fn data_goes_only_if_it_is_disposable_or_named_for_this_removal() {
        use Cause::{Deselected, Evicted, PlacementDeleted, Purged, Removed};
        let (disposable, named) = (keys::DISPOSABLE_DATA, keys::DELETE_DATA);
        let protected = (keys::DELETION_PROTECTION, "true");
        let all = [Removed, Deselected, Evicted, PlacementDeleted, Purged];
        let metadata = |uid: &str, annotations: &[(&str, &str)]| ObjectMeta {
            uid: Some(uid.to_owned()),
            deletion_timestamp: Some(Time(jiff::Timestamp::UNIX_EPOCH)),
            annotations: Some(
                annotations
                    .iter()
                    .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
                    .collect(),
            ),
            ..ObjectMeta::default()
        };
        // The annotations of the placement, the eviction and the cluster, and the causes that delete data.
        #[rustfmt::skip]
        let rows = [
            (vec![], vec![], vec![], vec![]),
            (vec![(disposable, "true")], vec![], vec![], all.to_vec()),
            (vec![(disposable, "false")], vec![], vec![], vec![]),
            (vec![(disposable, "true"), protected], vec![], vec![], vec![]),
            (vec![(named, "app")], vec![], vec![], vec![PlacementDeleted]),
            (vec![(named, "restored")], vec![], vec![], vec![]),
            (vec![], vec![(named, "app")], vec![], vec![Evicted]),
            (vec![], vec![(named, "predecessor")], vec![], vec![]),
            (vec![], vec![], vec![(named, "east")], vec![Purged]),
            (vec![(named, "app"), protected], vec![(named, "app")], vec![(named, "east")], vec![]),
        ];
        for (of_placement, of_eviction, of_cluster, expected) in rows {
            let (mut placement, mut binding, mut cluster) =
                <(Placement, Binding, MemberCluster)>::default();
            placement.metadata = metadata("app", &of_placement);
            cluster.metadata = metadata("east", &of_cluster);
            copy_data_request(&mut binding, &metadata("earlier", &[(named, "app")]));
            copy_data_request(&mut binding, &metadata("eviction", &of_eviction));
            let mut found = all.to_vec();
            found.retain(|it| deletes_data(*it, &placement, &binding, Some(&cluster)));
            assert_eq!(
                found, expected,
                "{of_placement:?} {of_eviction:?} {of_cluster:?}"
            );
        }
    }

    #[test]
    fn object_removal_depends_on_cluster_placement_and_binding() {
        use DeletePropagationPolicy::{Abandon, Delete};
        let going = || Some(Time(jiff::Timestamp::UNIX_EPOCH));
        let stays = MemberCluster::default();
        let mut leaves = MemberCluster::default();
        leaves.metadata.deletion_timestamp = going();
        let mut purged = leaves.clone();
        purged
            .annotations_mut()
            .insert(keys::PURGE.to_owned(), "true".to_owned());
        let placement = |policy, deleted| {
            let mut placement = Placement::new(
                "p",
                PlacementSpec {
                    strategy: Some(strategy(policy)),
                    ..Default::default()
                },
            );
            if deleted {
                placement.metadata.deletion_timestamp = going();
                placement.metadata.uid = Some("u".to_owned());
                confirm(&mut placement);
            }
            Some(placement)
        };
        let plain = Binding::new("b", BindingSpec::default());
        let mut noted = plain.clone();
        DELETE_STRATEGY.set(&mut noted, Some(&crate::record::AbandonMarker));
        let mut given_up = plain.clone();
        give_up(&mut given_up);
        let mut given_up_noted = noted.clone();
        give_up(&mut given_up_noted);
        let mut unconfirmed = placement(Delete, true);
        if let Some(placement) = &mut unconfirmed {
            placement.annotations_mut().clear();
        }
        let removed = Fate::Removed;
        let kept = Fate::Kept;
        for (about, cluster, placement, binding, expected) in [
            (
                "purged",
                &purged,
                placement(Abandon, true),
                &noted,
                removed(RemovalMode::Purge),
            ),
            (
                "leaves",
                &leaves,
                placement(Delete, true),
                &plain,
                removed(RemovalMode::Leave),
            ),
            (
                "leaves, alone",
                &leaves,
                None,
                &plain,
                removed(RemovalMode::Leave),
            ),
            (
                "not selected any more",
                &stays,
                placement(Abandon, false),
                &given_up_noted,
                removed(RemovalMode::Placement),
            ),
            (
                "deleted by mistake",
                &stays,
                placement(Delete, false),
                &plain,
                kept(Unproven::Selected),
            ),
            (
                "the placement is deleted",
                &stays,
                placement(Delete, true),
                &noted,
                removed(RemovalMode::Placement),
            ),
            (
                "with its kind, or by somebody",
                &stays,
                unconfirmed,
                &plain,
                Fate::Undecided,
            ),
            (
                "and abandons",
                &stays,
                placement(Abandon, true),
                &plain,
                removed(RemovalMode::Abandon),
            ),
            (
                "no placement",
                &stays,
                None,
                &plain,
                kept(Unproven::NoPlacement),
            ),
            (
                "it abandoned",
                &stays,
                None,
                &noted,
                removed(RemovalMode::Abandon),
            ),
            (
                "it deselected",
                &stays,
                None,
                &given_up,
                removed(RemovalMode::Placement),
            ),
        ] {
            assert_eq!(
                fate(cluster, placement.as_ref(), binding),
                expected,
                "{about}"
            );
        }
    }

    #[test]
    fn a_deletion_is_confirmed_only_by_the_placements_own_uid() {
        for (noted, expected) in [
            ("own", Fate::Removed(RemovalMode::Placement)),
            ("before-the-restore", Fate::Undecided),
            ("", Fate::Undecided),
        ] {
            let mut placement = Placement::default();
            placement.metadata.uid = Some("own".to_owned());
            placement.metadata.deletion_timestamp = Some(Time(jiff::Timestamp::UNIX_EPOCH));
            let note = (keys::DELETION_CONFIRMED.to_owned(), noted.to_owned());
            placement.annotations_mut().extend([note]);
            let found = fate(
                &MemberCluster::default(),
                Some(&placement),
                &Binding::default(),
            );
            assert_eq!(found, expected, "{noted}");
        }
    }

    #[test]
    fn a_deselected_cluster_keeps_what_it_has_inherited_until_its_first_run() {
        use windlass_api::placement::RolloutStrategyType::{External, RollingUpdate};
        let cluster = MemberCluster::default();
        for (type_, snapshot, cause, expected) in [
            (External, "", Cause::Deselected, RemovalMode::Abandon),
            (External, "", Cause::Evicted, RemovalMode::Placement),
            (External, "p-0", Cause::Deselected, RemovalMode::Placement),
            (RollingUpdate, "", Cause::Deselected, RemovalMode::Placement),
        ] {
            let (mut placement, mut binding) = (Placement::default(), Binding::default());
            placement.spec.strategy.get_or_insert_default().type_ = Some(type_);
            binding.spec.resource_snapshot_name = snapshot.to_owned();
            mark_for_removal(&mut binding, cause, &cluster);
            let found = fate(&cluster, Some(&placement), &binding);
            assert_eq!(
                found,
                Fate::Removed(expected),
                "{type_:?} {snapshot} {cause:?}"
            );
        }
    }
}
