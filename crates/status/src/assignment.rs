//! What one cluster gets from a placement: content, overrides and apply strategy.
//!
//! Bindings and update runs store these parts in several forms. Rollouts, update runs, the digest and rendering all
//! read them through [`Assignment`]. Its methods name every field, so a new one fails to compile until each handles it.

use std::collections::BTreeMap;

use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingSpec;
use windlass_api::placement::{ApplyStrategy, NamespacedName};
use windlass_api::run::{ClusterStatus, ClusterVersion};

use crate::defaults::EffectiveApply;
use crate::digest::Digest;

/// What one cluster gets. Two assignments are equal if they mean the same: omitted defaults and empty lists don't count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assignment<'a> {
    /// Name of the resource snapshot. It is empty until the first rollout.
    pub snapshot: &'a str,
    /// The overrides that change the snapshot's content.
    pub overrides: OverrideSnapshots<'a>,
    /// How the result is applied.
    pub apply: EffectiveApply,
}

impl<'a> Assignment<'a> {
    /// Fills in the defaults of the apply strategy.
    #[must_use]
    pub fn new(
        snapshot: &'a str,
        overrides: OverrideSnapshots<'a>,
        apply: Option<&ApplyStrategy>,
    ) -> Self {
        Self {
            snapshot,
            overrides,
            apply: EffectiveApply::of(apply),
        }
    }

    /// What a binding asks for.
    #[must_use]
    pub fn of(spec: &'a BindingSpec) -> Self {
        Self::new(
            &spec.resource_snapshot_name,
            spec.into(),
            spec.apply_strategy.as_ref(),
        )
    }

    /// Writes this assignment into a binding's spec.
    pub fn write_to(self, spec: &mut BindingSpec) {
        let Self {
            snapshot,
            overrides,
            apply,
        } = self;
        snapshot.clone_into(&mut spec.resource_snapshot_name);
        (
            spec.cluster_resource_override_snapshots,
            spec.resource_override_snapshots,
        ) = overrides.to_fields();
        spec.apply_strategy = Some(apply.written());
    }

    /// The record that an update run keeps for its rollback. It omits an apply strategy that equals the run's.
    #[must_use]
    pub fn to_record(self, apply_of_run: &ApplyStrategy) -> ClusterVersion {
        let Self {
            snapshot,
            overrides,
            apply,
        } = self;
        let (cluster, namespaced) = overrides.to_fields();
        ClusterVersion {
            resource_snapshot_name: (!snapshot.is_empty()).then(|| snapshot.to_owned()),
            cluster_resource_override_snapshots: cluster,
            resource_override_snapshots: namespaced,
            apply_strategy: (apply != EffectiveApply::of(Some(apply_of_run)))
                .then(|| apply.written()),
        }
    }

    /// The inverse of [`Self::to_record`]. Returns `None` if the cluster had no snapshot.
    #[must_use]
    pub fn from_record(record: &'a ClusterVersion, apply_of_run: &ApplyStrategy) -> Option<Self> {
        let apply = record.apply_strategy.as_ref().unwrap_or(apply_of_run);
        Some(Self::new(
            record.resource_snapshot_name.as_deref()?,
            record.into(),
            Some(apply),
        ))
    }

    /// The digest that statuses and AppliedWorks refer to. It uses the snapshot's hash and the overrides' effect on
    /// the cluster instead of their names, so a new version with the same result changes nothing there.
    #[must_use]
    pub fn digest(self, snapshot_hash: &str, effect: &BTreeMap<String, String>) -> Digest {
        let Self {
            snapshot: _,
            overrides: _,
            apply,
        } = self;
        // The first word lets the format change without a new digest ever being equal to an old one. The empty lists
        // are part of the stored format.
        Digest::of_json(&json!([
            "windlass-binding-1",
            snapshot_hash,
            [],
            [],
            apply.to_strategy(),
            effect
        ]))
    }
}

/// The names of one cluster's override snapshots, in order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverrideSnapshots<'a> {
    cluster: &'a [String],
    namespaced: &'a [NamespacedName],
}

impl<'a> OverrideSnapshots<'a> {
    /// `cluster` names snapshots of ClusterResourceOverrides, and `namespaced` names snapshots of ResourceOverrides.
    #[must_use]
    pub fn new(cluster: Option<&'a [String]>, namespaced: Option<&'a [NamespacedName]>) -> Self {
        Self {
            cluster: cluster.unwrap_or_default(),
            namespaced: namespaced.unwrap_or_default(),
        }
    }

    /// The snapshots' keys, in the order in which they are applied.
    pub fn keys(self) -> impl Iterator<Item = ObjectKey> {
        let namespaced = self.namespaced.iter();
        let namespaced = namespaced.map(|it| ObjectKey::namespaced(&it.namespace, &it.name));
        self.cluster
            .iter()
            .map(ObjectKey::cluster)
            .chain(namespaced)
    }

    /// Both lists as the API stores them: an empty list is omitted.
    #[must_use]
    pub fn to_fields(self) -> (Option<Vec<String>>, Option<Vec<NamespacedName>>) {
        (
            (!self.cluster.is_empty()).then(|| self.cluster.to_vec()),
            (!self.namespaced.is_empty()).then(|| self.namespaced.to_vec()),
        )
    }
}

macro_rules! from_fields_of {
    ($($type:ty),*) => {$(
        impl<'a> From<&'a $type> for OverrideSnapshots<'a> {
            fn from(it: &'a $type) -> Self {
                Self::new(
                    it.cluster_resource_override_snapshots.as_deref(),
                    it.resource_override_snapshots.as_deref(),
                )
            }
        }
    )*};
}
from_fields_of!(BindingSpec, ClusterStatus, ClusterVersion);

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::placement;

    use super::*;

    fn spec(fields: Value) -> BindingSpec {
        let mut spec = json!(BindingSpec::default());
        spec["resourceSnapshotName"] = json!("web-1-snapshot");
        let Value::Object(fields) = fields else {
            panic!()
        };
        spec.as_object_mut().unwrap().extend(fields);
        serde_json::from_value(spec).unwrap()
    }

    /// Specs that differ from `spec(json!({}))` in one part each.
    fn changes() -> [BindingSpec; 4] {
        [
            json!({"resourceSnapshotName": "web-2-snapshot"}),
            json!({"clusterResourceOverrideSnapshots": ["big-0"]}),
            json!({"resourceOverrideSnapshots": [{"namespace": "web", "name": "eu-0"}]}),
            json!({"applyStrategy": {"type": "ReportDiff"}}),
        ]
        .map(spec)
    }

    #[test]
    fn assignment_equality_compares_every_field_but_ignores_defaults() {
        let plain = spec(json!({}));
        let verbose = spec(
            json!({"clusterResourceOverrideSnapshots": [], "resourceOverrideSnapshots": [],
            "applyStrategy": {"type": "ClientSideApply"}}),
        );
        assert_eq!(Assignment::of(&plain), Assignment::of(&verbose));
        for changed in changes() {
            assert_ne!(Assignment::of(&plain), Assignment::of(&changed));
        }
    }

    #[test]
    fn assignment_round_trips_through_bindings_and_run_records() {
        let apply = ApplyStrategy::default();
        for changed in changes() {
            let assignment = Assignment::of(&changed);
            let mut written = BindingSpec::default();
            assignment.write_to(&mut written);
            assert_eq!(Assignment::of(&written), assignment);
            let record = assignment.to_record(&apply);
            assert_eq!(Assignment::from_record(&record, &apply), Some(assignment));
        }
    }

    #[test]
    fn digest_depends_on_the_strategy_and_not_on_snapshot_names() {
        let digest = |spec: &BindingSpec| Assignment::of(spec).digest("hash", &BTreeMap::new());
        let plain = digest(&spec(json!({})));
        assert_eq!(
            changes().map(|changed| digest(&changed) == plain),
            [true, true, true, false]
        );
    }

    fn digest(strategy: Option<&ApplyStrategy>, hash: &str) -> Digest {
        let assignment = Assignment::new("", OverrideSnapshots::new(None, None), strategy);
        assignment.digest(hash, &BTreeMap::new())
    }

    #[test]
    fn absent_strategy_is_the_default_strategy() {
        let base = digest(None, "h");
        let spelled_out = ApplyStrategy {
            type_: Some(placement::ApplyStrategyType::ClientSideApply),
            when_to_take_over: Some(placement::WhenToTakeOver::Always),
            allow_co_ownership: Some(false),
            ..ApplyStrategy::default()
        };
        assert_eq!(base, digest(Some(&ApplyStrategy::default()), "h"));
        assert_eq!(base, digest(Some(&spelled_out), "h"));
        let never = ApplyStrategy {
            when_to_take_over: Some(placement::WhenToTakeOver::Never),
            ..ApplyStrategy::default()
        };
        assert_ne!(base, digest(Some(&never), "h"));
    }

    #[test]
    fn snapshot_hash_changes_the_digest() {
        assert_ne!(digest(None, "h"), digest(None, "i"));
    }
}
