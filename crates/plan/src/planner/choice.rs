//! Which policy has chosen the cluster of a binding.

use kube_core::ResourceExt;
use windlass_api::placement::{
    PlacementPolicy, PreferredClusterSelector, TopologySpreadConstraint,
};
use windlass_api::scoped::Binding;
use windlass_status::kubefleet::policy_hash;

use super::observed_state::ObservedState;
use super::scheduled_copies::is_pick_n;
use crate::record::{CHOSEN_BY, Choice};

/// How much of a policy's hash each binding stores.
const HASH_LENGTH: usize = 16;

/// Whether the hub has chosen or confirmed a binding's cluster under this policy, as far as the binding records that.
pub(super) fn is_chosen_by(binding: &Binding, policy: Option<&PlacementPolicy>) -> bool {
    let choice = CHOSEN_BY.get(binding);
    choice.is_none_or(|it| it.hash == policy_hash(policy).short(HASH_LENGTH))
}

/// The policy behind a binding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChosenUnder {
    Current,
    /// The hub has seen the edit that replaced it.
    Earlier,
    /// It differs from the current one, and a restore has lost its snapshot.
    Lost,
}

/// The placement's policy now.
pub(super) struct CurrentPolicy<'a> {
    observed: &'a ObservedState,
    /// The record for a cluster that it adds.
    pub choice: Choice,
}

impl<'a> CurrentPolicy<'a> {
    pub(super) fn of(observed: &'a ObservedState, snapshot: &str) -> Self {
        let policy = observed.policy();
        let number = observed
            .number_of_clusters()
            .filter(|_| is_pick_n(observed));
        let choice = Choice {
            snapshot: snapshot.to_owned(),
            hash: policy_hash(policy).short(HASH_LENGTH),
            placement: number.map(|_| observed.uid()),
            number,
            surplus: false,
        };
        Self { observed, choice }
    }

    /// After a restore, a binding may name a snapshot that doesn't exist, or that has another policy. Only its record
    /// can then show an edit. Without one, a missing snapshot is no reason to select another cluster.
    pub(crate) fn chosen_under(&self, binding: &Binding) -> ChosenUnder {
        let name = &binding.spec.scheduling_policy_snapshot_name;
        let mut known = self.observed.policies.iter();
        let is_earlier = *name != self.choice.snapshot
            && (name.is_empty() || known.any(|it| it.name_any() == *name));
        match CHOSEN_BY.get(binding).filter(|it| it.snapshot == *name) {
            Some(it) if it.hash == self.choice.hash => ChosenUnder::Current,
            _ if is_earlier => ChosenUnder::Earlier,
            Some(_) => ChosenUnder::Lost,
            None => ChosenUnder::Current,
        }
    }

    /// Whether an edit has replaced a binding's policy with one that ranks clusters in the same way.
    pub(crate) fn differs_only_in_filters(&self, binding: &Binding) -> bool {
        let name = &binding.spec.scheduling_policy_snapshot_name;
        let mut known = self.observed.policies.iter();
        let earlier = known.find(|it| it.metadata.name.as_ref() == Some(name));
        let both = earlier
            .and_then(|it| it.spec.policy.as_ref())
            .zip(self.observed.policy());
        self.chosen_under(binding) == ChosenUnder::Earlier
            && both.is_some_and(|(old, new)| {
                old.placement_type == new.placement_type
                    && preferences(old) == preferences(new)
                    && topology_spread(old) == topology_spread(new)
            })
    }

    /// The record for a cluster that it keeps.
    pub(super) fn confirm(&self, first: Option<Choice>, surplus: bool) -> Choice {
        Choice {
            snapshot: self.choice.snapshot.clone(),
            hash: self.choice.hash.clone(),
            surplus,
            ..first.unwrap_or_default()
        }
    }
}

fn preferences(policy: &PlacementPolicy) -> &[PreferredClusterSelector] {
    let affinity = policy
        .affinity
        .as_ref()
        .and_then(|it| it.cluster_affinity.as_ref());
    affinity
        .and_then(|it| {
            it.preferred_during_scheduling_ignored_during_execution
                .as_deref()
        })
        .unwrap_or_default()
}

fn topology_spread(policy: &PlacementPolicy) -> &[TopologySpreadConstraint] {
    policy
        .topology_spread_constraints
        .as_deref()
        .unwrap_or_default()
}
