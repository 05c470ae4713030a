//! Decides what one object needs, from its desired and live state. Pure.

use jiff::{SignedDuration, Timestamp};
use kube::core::DynamicObject;
use windlass_member::compare::{first_difference, metadata_difference};
use windlass_member::decision::{
    Action, Adoption, Content, DesiredState, Found, Ownership, Policy, Recreation, decide,
};
use windlass_member::object::{annotation, is_going};

use crate::dependent::Dependent;
use crate::digest::{self, ONCE};
use crate::owner::{OwnedBy, Owner};
use crate::policy::{AdoptionPolicy, Policies, UpdatePolicy};
use crate::status::InventoryItem;

/// What an object needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Need {
    /// Leave the object unchanged.
    Nothing,
    /// Create the object.
    Create,
    /// Update the object.
    Change {
        /// The update reverts somebody else's change or takeover.
        put_back: bool,
    },
    /// Apply the object again. It is up to date, but the reapply interval has passed.
    Again,
    /// Delete the object, then recreate it.
    Delete,
    /// The object is terminating. Recreate it when it is gone.
    Wait,
    /// Leave the object unchanged, because it has another owner. The message names the owner.
    Refused(String),
}

/// Further inputs to the decision.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// The component.
    pub owner: &'a Owner,
    /// Name of the reconciler, which is the prefix of its annotations.
    pub reconciler: &'a str,
    /// The live object is known to be unchanged since our last write.
    pub is_as_left: bool,
    /// The current time.
    pub now: Timestamp,
}

/// Decides what an object needs, using the table in [`windlass_member::decision`].
///
/// The digest annotation shows whether the desired state has changed. An up-to-date object is applied again after the
/// reapply interval. An object with the policy `Once` is never compared.
#[must_use]
pub fn need(
    wanted: &Dependent,
    item: &InventoryItem,
    live: Option<&DynamicObject>,
    facts: &Facts<'_>,
) -> Need {
    let Some(live) = live else {
        return Need::Create;
    };
    let policies = &wanted.treatment.policies;
    let owned_by = facts.owner.owned_by(&live.metadata);
    let found = Found::Object {
        ownership: ownership(&owned_by, has_applied_uid(item, live)),
        is_going: is_going(live),
    };
    let policy = DesiredState::Present(policy(policies));
    match decide(found, policy, || compare_content(wanted, item, live, facts)) {
        Action::Create => Need::Create,
        Action::Wait => Need::Wait,
        Action::Adopt | Action::Update => Need::Change { put_back: false },
        Action::Restore | Action::Reset => Need::Change { put_back: true },
        Action::Refresh => Need::Again,
        Action::Recreate => Need::Delete,
        Action::Refuse(_) => Need::Refused(match owned_by {
            OwnedBy::Others(owner) => format!("it belongs to {owner}"),
            OwnedBy::Ours | OwnedBy::Nobodys => {
                "it already exists, and the adoption policy doesn't allow taking it over".to_owned()
            }
        }),
        Action::Keep | Action::Inspect | Action::Delete | Action::Release | Action::Forget => {
            Need::Nothing
        }
    }
}

/// Whether the live object has the UID of the one that we applied.
fn has_applied_uid(item: &InventoryItem, live: &DynamicObject) -> bool {
    item.uid.is_some() && item.uid == live.metadata.uid
}

/// Converts an object's owner for the decision table. `is_known` means that we applied the object with this UID.
pub(crate) fn ownership(owned_by: &OwnedBy, is_known: bool) -> Ownership {
    match (owned_by, is_known) {
        (OwnedBy::Ours, _) => Ownership::Ours,
        (OwnedBy::Nobodys, true) => Ownership::Unmarked,
        (OwnedBy::Nobodys, false) => Ownership::Unowned,
        (OwnedBy::Others(_), true) => Ownership::Taken,
        (OwnedBy::Others(_), false) => Ownership::Rivals,
    }
}

/// Whether to recreate an object when the server rejects an update.
pub(crate) fn should_recreate(wanted: &Dependent, owned_by: &OwnedBy) -> bool {
    let found = Found::Object {
        ownership: ownership(owned_by, false),
        is_going: false,
    };
    let policy = DesiredState::Present(policy(&wanted.treatment.policies));
    decide(found, policy, || Content::Immutable) == Action::Recreate
}

/// Converts a component's policies for the decision table.
fn policy(policies: &Policies) -> Policy {
    Policy {
        adoption: match policies.adoption {
            AdoptionPolicy::Never => Adoption::Never,
            AdoptionPolicy::IfUnowned => Adoption::Unowned,
            AdoptionPolicy::Always => Adoption::Always,
        },
        recreation: match policies.update {
            UpdatePolicy::Recreate => Recreation::OnChange,
            _ => Recreation::Never,
        },
        ..Policy::default()
    }
}

fn compare_content(
    wanted: &Dependent,
    item: &InventoryItem,
    live: &DynamicObject,
    facts: &Facts<'_>,
) -> Content {
    let key = digest::key(facts.reconciler);
    if annotation(live, &key) != Some(&wanted.digest) {
        return Content::Outdated;
    }
    if wanted.digest == ONCE {
        return Content::Equal;
    }
    let differs = if facts.is_as_left {
        metadata_difference(&wanted.manifest, live).is_some()
    } else {
        first_difference(&wanted.manifest, live).is_some()
    };
    if differs {
        return Content::Changed;
    }
    let interval = wanted.treatment.policies.reapply;
    let interval = SignedDuration::try_from(interval).unwrap_or(SignedDuration::MAX);
    let is_due = item
        .last_applied_at
        .as_ref()
        .is_none_or(|at| facts.now.duration_since(at.0) >= interval);
    if is_due { Content::Due } else { Content::Equal }
}
