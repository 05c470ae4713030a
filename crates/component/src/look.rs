//! What one object of a component needs, given how it is wanted and how it is: a pure function.

use jiff::{SignedDuration, Timestamp};
use kube::core::DynamicObject;
use windlass_member::compare::{first_difference, metadata_difference};
use windlass_member::decision::{
    Action, Adoption, Content, DesiredState, Found, Ownership, Policy, Recreation, decide,
};
use windlass_member::object::{annotation, is_going};

use crate::dependent::Dependent;
use crate::digest::{self, ONCE};
use crate::owner::{Owner, Whose};
use crate::policy::{AdoptionPolicy, Policies, UpdatePolicy};
use crate::status::InventoryItem;

/// What an object needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Need {
    /// Nothing.
    Nothing,
    /// To be made.
    Create,
    /// To be changed; `put_back`: because somebody has changed or taken what is wanted.
    Change {
        /// Somebody else's change is undone.
        put_back: bool,
    },
    /// To be applied once more, though it is as wanted: it is time.
    Again,
    /// To be deleted first, and then made anew.
    Delete,
    /// It is going, and is made anew when it is gone.
    Wait,
    /// To be left alone, for it is somebody else's: whose.
    Refused(String),
}

/// What is known of an object besides.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// The component.
    pub owner: &'a Owner,
    /// The reconciler, which annotations of ours begin with.
    pub reconciler: &'a str,
    /// Its live object is as our last write left it, as far as we remember.
    pub is_as_left: bool,
    /// Now.
    pub now: Timestamp,
}

/// What an object needs, by the table of [`windlass_member::decision`].
///
/// The annotation with the digest tells whether something else is wanted than before. An object that is as wanted is
/// due once the reapply interval has passed. With the policy `Once`, nobody compares it.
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
    let whose = facts.owner.whose(&live.metadata);
    let found = Found::Object {
        ownership: ownership(&whose, is_known(item, live)),
        is_going: is_going(live),
    };
    let policy = DesiredState::Present(policy(policies));
    match decide(found, policy, || content(wanted, item, live, facts)) {
        Action::Create => Need::Create,
        Action::Wait => Need::Wait,
        Action::Adopt | Action::Update => Need::Change { put_back: false },
        Action::Restore | Action::Reset => Need::Change { put_back: true },
        Action::Refresh => Need::Again,
        Action::Recreate => Need::Delete,
        Action::Refuse(_) => Need::Refused(match whose {
            Whose::Others(whose) => format!("it belongs to {whose}"),
            Whose::Ours | Whose::Nobodys => {
                "it already exists, and the adoption policy doesn't allow taking it over".to_owned()
            }
        }),
        Action::Keep | Action::Inspect | Action::Delete | Action::Release | Action::Forget => {
            Need::Nothing
        }
    }
}

/// Whether it is the very object that we applied.
fn is_known(item: &InventoryItem, live: &DynamicObject) -> bool {
    item.uid.is_some() && item.uid == live.metadata.uid
}

/// An object's owner, as the table knows it; `is_known`: it is the very object that we applied.
pub(crate) fn ownership(whose: &Whose, is_known: bool) -> Ownership {
    match (whose, is_known) {
        (Whose::Ours, _) => Ownership::Ours,
        (Whose::Nobodys, true) => Ownership::Unmarked,
        (Whose::Nobodys, false) => Ownership::Unowned,
        (Whose::Others(_), true) => Ownership::Taken,
        (Whose::Others(_), false) => Ownership::Rivals,
    }
}

/// Whether an object that the server doesn't let us change is deleted, to create it again.
pub(crate) fn is_recreated(wanted: &Dependent, whose: &Whose) -> bool {
    let found = Found::Object {
        ownership: ownership(whose, false),
        is_going: false,
    };
    let policy = DesiredState::Present(policy(&wanted.treatment.policies));
    decide(found, policy, || Content::Immutable) == Action::Recreate
}

/// A component's policies, as the table knows them.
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

fn content(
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
        .applied_at()
        .is_none_or(|at| facts.now.duration_since(at.0) >= interval);
    if is_due { Content::Due } else { Content::Equal }
}
