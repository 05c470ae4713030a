//! What people have decided about a placement, as it is stored (docs/reference/decisions.md).
//!
//! A tool that replaces the placement drops its annotations. So the latest policy snapshot has a copy of them, which
//! counts while the placement lacks a decision. To end a decision, a command sets another value.

use std::collections::BTreeMap;

use kube_core::ResourceExt;
use windlass_api::decisions::{
    OF_PLACEMENT, Pause, RollbackRequest, SkippableGate, is_pausing_value,
};
use windlass_api::registry::keys;

use super::ObservedState;
use crate::snapshots::policy_index;

/// The annotations that are in force.
#[derive(Clone, Debug, Default)]
pub struct Decided(pub BTreeMap<&'static str, String>);

impl Decided {
    pub fn of(observed: &ObservedState) -> Self {
        let mut decided = Self::default();
        for keys in OF_PLACEMENT {
            let has_it = |all: &BTreeMap<String, String>| all.contains_key(keys[0]);
            let copies = observed
                .policies
                .iter()
                .filter(|it| has_it(it.annotations()));
            let copy = copies.max_by_key(|it| policy_index(it));
            let own = Some(observed.placement.annotations()).filter(|it| has_it(it));
            let source = own.or(copy.map(|it| it.annotations()));
            let values = keys.iter().filter_map(|key| {
                // A reason that somebody has written meanwhile must not appear under the restored name.
                let is_there = observed.placement.annotations().contains_key(*key);
                let value = source?.get(*key).cloned();
                Some((*key, value.or_else(|| is_there.then(String::new))?))
            });
            decided.0.extend(values);
        }
        decided
    }

    /// Makes the annotations of a policy snapshot a copy of these.
    pub(crate) fn copy_to(&self, annotations: &mut BTreeMap<String, String>) {
        for key in OF_PLACEMENT.into_iter().flatten() {
            match self.0.get(key) {
                Some(value) => annotations.insert((*key).to_owned(), value.clone()),
                None => annotations.remove(*key),
            };
        }
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.0
            .get(key)
            .map(String::as_str)
            .filter(|it| !it.is_empty())
    }

    pub fn is_paused(&self) -> bool {
        self.get(keys::PAUSE).is_some_and(is_pausing_value)
    }

    /// Completes a sentence that ends with "is": `paused by alice (reason)`.
    pub(crate) fn pause_description(&self) -> String {
        Pause::new(self.get(keys::PAUSE_BY), self.get(keys::PAUSE_REASON)).to_string()
    }

    /// The version of the rollback that has paused the placement.
    pub(crate) fn paused_for(&self) -> Option<u64> {
        self.get(keys::PAUSED_FOR)
            .filter(|_| self.is_paused())?
            .parse()
            .ok()
    }

    /// The version that a person has asked a rolling update to go back to, while its pause lasts.
    pub(crate) fn requested_rollback(&self) -> Option<RollbackRequest> {
        serde_json::from_str(self.get(keys::ROLLBACK_TO).filter(|_| self.is_paused())?).ok()
    }

    /// Whether the version with this digest passes a gate.
    pub(crate) fn skips_gate(&self, gate: SkippableGate, digest: &str) -> bool {
        self.get(gate.skip_annotation()) == Some(digest)
    }
}

impl ObservedState {
    /// The version that a rolling update goes back to. That outlasts the pause while the hub has a rejected version.
    pub(crate) fn rollback_target(&self) -> Option<RollbackRequest> {
        let lasting = || {
            self.ledger
                .rollback
                .clone()
                .filter(|_| self.is_latest_rejected)
        };
        self.decided.requested_rollback().or_else(lasting)
    }
}

/// The name of the snapshot that a rollback names, if that exists.
pub(crate) fn rollback_snapshot_name(
    observed: &ObservedState,
    target: &RollbackRequest,
) -> Option<String> {
    let groups = observed
        .groups
        .iter()
        .filter(|(_, it)| it.is_complete() && it.hash() == Some(&target.hash));
    let (_, group) = groups.min_by_key(|(index, _)| **index != target.index)?;
    group.name()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use windlass_api::scoped::{Placement, PolicySnapshot};

    use super::*;

    #[test]
    fn a_restored_pause_does_not_adopt_a_reason_from_another_write() {
        let mut placement = Placement::new("web", Default::default());
        let mut copy = PolicySnapshot::new("web-0", Default::default());
        let own = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
        placement
            .annotations_mut()
            .extend([(keys::PAUSE_REASON, "all clear")].map(own));
        copy.annotations_mut()
            .extend([(keys::PAUSE, "true"), (keys::PAUSE_BY, "admin")].map(own));
        let mut observed = ObservedState::of(Arc::new(placement), jiff::Timestamp::UNIX_EPOCH);
        observed.policies.push(Arc::new(copy));
        assert_eq!(Decided::of(&observed).0[keys::PAUSE_REASON], "");
    }
}
