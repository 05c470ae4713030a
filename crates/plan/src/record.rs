//! What the hub records on a binding besides its spec (docs/reference/records.md#placements).
//!
//! The table below is the schema: each row has a key, a type and an annotation. No other code reads or writes these
//! annotations. `values` has the stored form of each type, and says what a value means that can't be read.
//!
//! Delivery reports what holds data in another annotation, which belongs to [`windlass_objects::data::DataRecord`].

#[cfg(test)]
mod tests;
mod values;

use std::marker::PhantomData;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::moves::{MoveReason, Replacement};
use windlass_api::registry::keys;
use windlass_api::run::ClusterVersion;
use windlass_api::scoped::Binding;
use windlass_api::{division, labels};

pub use self::values::Choice;
pub use self::values::{AbandonMarker, ChecksumMarker, ParsedShares};
pub(crate) use self::values::{
    AnnotationValue, CopiedOverride, EvictionTaintState, Labels, PinnedLabels, ReportingCluster,
    UnreadableShares,
};
pub(crate) use self::values::{
    BakeRecord, BakeRole, ContentHistory, InheritedStage, Provisional, RollbackMarker, SnapshotHash,
};
use crate::effect::Effect;

/// Declares a [`RecordField`] for each row, and [`BindingRecord`] with a field for each.
macro_rules! schema {
    ($($(#[$doc:meta])* $key:ident, $field:ident: $type:ty = $annotation:expr;)*) => {
        $($(#[$doc])* pub const $key: RecordField<$type> = RecordField {
            annotation: $annotation, value: PhantomData
        };)*

        /// The annotations of all keys.
        #[cfg(test)]
        const ANNOTATIONS: &[&str] = &[$($key.annotation),*];

        /// The whole record of a binding.
        #[derive(Clone, Debug, Default, PartialEq)]
        pub(crate) struct BindingRecord {
            $($(#[$doc])* pub $field: Option<$type>,)*
        }

        impl BindingRecord {
            pub(crate) fn of(binding: &Binding) -> Self {
                let mut record = Self { $($field: $key.get(binding),)* };
                record.replacement = replacement_of(binding);
                record
            }

            /// Writes only the fields that differ from `stored`, so that the others keep their text.
            pub(crate) fn write_changes(&self, stored: &Self, binding: &mut Binding) {
                $(if self.$field != stored.$field {
                    $key.set(binding, self.$field.as_ref());
                })*
            }
        }
    };
}

schema! {
    /// In a rolling update: the effect that its overrides may have. Other labels on its cluster wait for their turn.
    OVERRIDES_MAY, overrides_may: Effect = keys::OVERRIDES_MAY;
    /// Under strategy External: the labels that its overrides see until the next run.
    CLUSTER_LABELS, cluster_labels: PinnedLabels = keys::CLUSTER_LABELS;
    /// Under protection: its ResourceOverride snapshots, which are deleted with their Namespace.
    OVERRIDE_COPIES, override_copies: Vec<CopiedOverride> = keys::OVERRIDE_COPIES;
    /// UID of the last update run that has changed it.
    UPDATE_RUN, update_run: String = keys::UPDATE_RUN;
    /// Since when runs may have passed over its cluster, because that was paused or has joined during one.
    PAUSED_SINCE, paused_since: Timestamp = keys::PAUSED_SINCE;
    /// The version that its cluster ran before its last run.
    PREVIOUS_VERSION, previous_version: ClusterVersion = keys::PREVIOUS_VERSION;
    /// The last version before the current one that was available on its cluster.
    LAST_AVAILABLE, last_available: ClusterVersion = keys::LAST_AVAILABLE;
    /// Which of the clusters that have had this name its status and its record describe.
    REPORTER, reporter: ReportingCluster = keys::REPORTER;
    /// The content of the earlier versions that were available on its cluster.
    AVAILABLE_DIGESTS, available_digests: ContentHistory = keys::AVAILABLE_DIGESTS;
    /// In a rolling update: its part in the bake time of a version.
    BAKE, bake: BakeRecord = keys::BAKE;
    /// A rollback has given it its version, so the cluster runs the hooks of rollbacks.
    ROLLED_BACK, rolled_back: RollbackMarker = keys::ROLLED_BACK;
    /// The workloads of its version have checksums of their ConfigMaps and Secrets.
    CONFIG_CHECKSUMS, config_checksums: ChecksumMarker = keys::CONFIG_CHECKSUMS;
    /// Its cluster has not had its turn, so its version must not change a copy that runs there.
    PROVISIONAL, provisional: Provisional = keys::PROVISIONAL;
    /// The content of its resource snapshot; see [`snapshot_hash_of`].
    SNAPSHOT_HASH, snapshot_hash: SnapshotHash = keys::SNAPSHOT_HASH;
    /// The kept version that the hub may replace, from `windlass recover --accept hub`.
    REPLACE_VERSION, replace_version: String = keys::REPLACE_VERSION;

    /// UID of the evicted or deleted binding that it follows, so that no other one follows that.
    LOST_UID, lost_uid: String = keys::REPLACES_UID;
    /// The version that served there, with the overrides for its own cluster.
    LOST_VERSION, lost_version: ClusterVersion = keys::REPLACES_VERSION;

    /// The original cluster of its scheduled copy, if a move has added it.
    REPLACES, replaces: String = keys::REPLACES;
    /// That move. In a [`BindingRecord`], it is set if and only if `replaces` is.
    REPLACEMENT, replacement: Replacement = keys::REPLACEMENT;
    /// Since when the move has waited for it. Only with this record does the move try another cluster.
    TRIED_SINCE, tried_since: Timestamp = keys::TRIED_SINCE;
    /// The cluster in whose stage it is, because it has replaced that one for good.
    STAGE_OF, stage_of: InheritedStage = keys::STAGE_OF;
    /// Since when other clusters do its work.
    FAILED_OVER, failed_over: Timestamp = keys::FAILED_OVER;
    /// A move removes it, and the copy on this cluster stays.
    MOVES_TO, moves_to: String = keys::MOVES_TO;
    /// Why its divided replicas are moving to the other clusters, or back.
    MOVING_REPLICAS, moving_replicas: MoveReason = keys::MOVING_REPLICAS;

    /// Its share of each divided workload.
    REPLICAS, replicas: ParsedShares = keys::REPLICAS;
    /// The eviction that waits until other clusters have its replicas, or its replacement is available.
    EVICTING, evicting: String = keys::EVICTING;

    /// Why its cluster was chosen. KubeFleet's scheduler writes none.
    CHOSEN_BY, chosen_by: Choice = keys::CHOSEN_BY;
    /// An eviction deletes it.
    EVICTED, evicted: EvictionTaintState = keys::EVICTED;
    /// With update runs: the name of the binding whose removal it has stopped.
    STOPPED_REMOVAL, stopped_removal: String = keys::STOPPED_REMOVAL;
    /// Its state before it was deselected. KubeFleet reads this.
    PREVIOUS_STATE, previous_state: BindingState = labels::PREVIOUS_BINDING_STATE;
    /// Its objects stay if it is deleted after its placement.
    DELETE_STRATEGY, delete_strategy: AbandonMarker = keys::DELETE_STRATEGY;
}

/// One field of the record, for code that doesn't need the others.
pub struct RecordField<T> {
    pub annotation: &'static str,
    value: PhantomData<T>,
}

impl<T: AnnotationValue> RecordField<T> {
    #[must_use]
    pub fn get(&self, binding: &Binding) -> Option<T> {
        T::parse(self.raw_value(binding)?)
    }

    /// The stored form of the value.
    #[must_use]
    pub fn raw_value<'a>(&self, binding: &'a Binding) -> Option<&'a str> {
        binding
            .annotations()
            .get(self.annotation)
            .map(String::as_str)
    }

    #[must_use]
    pub fn is_set(&self, binding: &Binding) -> bool {
        self.raw_value(binding).is_some()
    }

    /// Whether two states of a binding have different values.
    #[must_use]
    pub fn differs(&self, old: &Binding, new: &Binding) -> bool {
        self.raw_value(old) != self.raw_value(new)
    }

    /// Sets or removes the value.
    pub fn set(&self, binding: &mut Binding, value: Option<&T>) {
        if let Some(value) = value {
            let annotations = binding.annotations_mut();
            annotations.insert(self.annotation.to_owned(), value.text());
        } else if let Some(annotations) = &mut binding.metadata.annotations {
            annotations.remove(self.annotation);
        }
    }
}

/// The move that has added a binding. If that is unknown, the copy counts as one that has served.
pub(crate) fn replacement_of(binding: &Binding) -> Option<Replacement> {
    let served = || {
        let mut replacement = Replacement::new(MoveReason::Failover);
        replacement.was_available = true;
        replacement
    };
    let replacement = || REPLACEMENT.get(binding).unwrap_or_else(served);
    REPLACES.is_set(binding).then(replacement)
}

/// The content that a binding's snapshot must have; none if another tool has chosen it.
#[must_use]
pub fn snapshot_hash_of(binding: &Binding) -> Option<SnapshotHash> {
    SNAPSHOT_HASH
        .get(binding)
        .filter(|it| it.name == binding.spec.resource_snapshot_name)
}

/// A binding's shares. Those that can't be read count as missing, so that the hub writes them again.
#[must_use]
pub fn shares_of(binding: &Binding) -> Option<division::Shares> {
    REPLICAS.get(binding)?.ok()
}

impl BindingRecord {
    /// As [`shares_of`].
    pub(crate) fn shares(&self) -> Option<&division::Shares> {
        self.replicas.as_ref()?.as_ref().ok()
    }

    /// Whether the binding does the work of its scheduled copy, and no move or eviction is about to end that.
    pub(crate) const fn is_in_service(&self) -> bool {
        self.failed_over.is_none() && self.moves_to.is_none() && self.evicting.is_none()
    }

    /// Whether it is a replacement that has never been available.
    pub(crate) fn is_pending_replacement(&self) -> bool {
        self.replacement
            .as_ref()
            .is_some_and(|it| !it.was_available)
    }

    /// Whether a move or an eviction concerns the copy.
    pub(crate) const fn is_moving(&self) -> bool {
        self.replaces.is_some() || self.moving_replicas.is_some() || !self.is_in_service()
    }

    /// Makes it the original of its scheduled copy.
    pub(crate) fn promote_to_original(&mut self) {
        (self.replaces, self.replacement, self.tried_since) = (None, None, None);
    }

    pub(crate) fn clear_move_state(&mut self) {
        self.promote_to_original();
        self.stage_of = None;
        (self.failed_over, self.moves_to, self.moving_replicas) = (None, None, None);
    }
}
