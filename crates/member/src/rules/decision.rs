//! What happens to an object on a cluster. The hub, components and the operator of Runtimes all use this table.
//!
//! An object that is desired. The first row that fits counts:
//!
//! | object on the cluster | policy | action |
//! |---|---|---|
//! | doesn't exist | | [`Create`](Action::Create) |
//! | matched the desired state until somebody deleted it | | [`Restore`](Action::Restore) |
//! | belongs to a deleted owner of the same name, so the cluster deletes it | | [`Wait`](Action::Wait) |
//! | is being deleted, and isn't ours | [`Policy::refuses_early`] | [`Refuse`](Action::Refuse) |
//! | is being deleted | | [`Wait`](Action::Wait) |
//! | was ours until another owner took it over | | [`Refuse`](Action::Refuse) |
//! | was ours until somebody removed our marks | | [`Restore`](Action::Restore) |
//! | isn't ours | [`Adoption`] excludes such owners | [`Refuse`](Action::Refuse) |
//! | isn't ours, and differs from the desired state | [`Policy::adopts_equal_only`] | [`Refuse`](Action::Refuse) |
//! | isn't ours | | [`Adopt`](Action::Adopt) |
//! | can't be changed to the desired state | [`Recreation::Never`] | [`Refuse`](Action::Refuse) |
//! | can't be changed to the desired state | | [`Recreate`](Action::Recreate) |
//! | has additions that only its owner may make | | [`Reset`](Action::Reset) |
//! | was applied before the desired state changed | [`Recreation::OnChange`] | [`Recreate`](Action::Recreate) |
//! | was applied before the desired state changed | | [`Update`](Action::Update) |
//! | was changed by somebody else | | [`Restore`](Action::Restore) |
//! | matches the desired state, but its last apply is too old | [`Recreation::OnChange`] | [`Keep`](Action::Keep) |
//! | matches the desired state, but its last apply is too old | | [`Refresh`](Action::Refresh) |
//! | matches the desired state | | [`Keep`](Action::Keep) |
//!
//! An object that a component or a Runtime no longer desires. For placed objects, [`windlass_objects::deletion`]
//! decides that, and whether one is recreated:
//!
//! | object on the cluster | policy | action |
//! |---|---|---|
//! | doesn't exist, or isn't ours | | [`Forget`](Action::Forget) |
//! | is ours | [`Removal::Release`] | [`Release`](Action::Release) |
//! | has another owner, too | [`Removal::DeleteUnshared`] | [`Refuse`](Action::Refuse) |
//! | has another owner, too | | [`Release`](Action::Release) |
//! | is being deleted | | [`Wait`](Action::Wait) |
//! | may contain objects of others | | [`Inspect`](Action::Inspect), and decide again |
//! | contains objects of others | | [`Refuse`](Action::Refuse) |
//! | is ours | | [`Delete`](Action::Delete) |
//!
//! Callers mark and compare their objects in their own ways, and word refusals themselves. With `whenToApply:
//! IfNotDrifted`, the hub reports drift instead of restoring an object that exists.

/// Who owns an object, according to its marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ownership {
    /// The object has our marks.
    Ours,
    /// The object has our marks, and those of another owner.
    Shared,
    /// We applied the object, and somebody removed our marks.
    Unmarked,
    /// The object belongs to a deleted owner that had our name.
    Predecessors,
    /// The object has no owner.
    Unowned,
    /// The object belongs to an owner that can share it with us.
    Others,
    /// The object belongs to another placement, component or controller.
    Rivals,
    /// The object was ours, and another placement, component or controller has taken it over.
    Taken,
}

/// Whether an object exists on the cluster, and who owns it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// The object does not exist.
    Nothing,
    /// The object matched the desired state until somebody deleted it.
    Deleted,
    /// The object exists.
    Object {
        /// Who owns the object.
        ownership: Ownership,
        /// Whether the object is being deleted.
        is_going: bool,
    },
}

/// How an object compares with the desired state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// The object matches the desired state.
    Equal,
    /// The object matches the desired state, and a periodic reapply is due.
    Due,
    /// The desired state has changed since the last apply.
    Outdated,
    /// Another client has changed the object.
    Changed,
    /// Another client has added fields that only the object's owner may add.
    Extended,
    /// The object differs from the desired state in an immutable field.
    Immutable,
}

/// Which existing objects may be taken over. Each value includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Adoption {
    /// Take over no objects.
    #[default]
    Never,
    /// Take over objects that have no owner.
    Unowned,
    /// Also take over objects whose owner can share them.
    Shared,
    /// Take over any object.
    Always,
}

/// When an object is deleted to create it again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recreation {
    /// Never recreate the object.
    #[default]
    Never,
    /// Recreate the object if an immutable field differs.
    IfImmutable,
    /// Recreate the object if an immutable field differs, and whenever the desired state changes.
    OnChange,
}

/// How a desired object is treated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Which existing objects may be taken over.
    pub adoption: Adoption,
    /// Take over only objects that match the desired state.
    pub adopts_equal_only: bool,
    /// Refuse another owner's object even while it is being deleted, instead of waiting.
    pub refuses_early: bool,
    /// When an object is deleted to create it again.
    pub recreation: Recreation,
}

/// What happens to an object that is no longer desired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// Delete the object, or orphan it if it has another owner, too.
    Delete,
    /// Delete the object, or refuse if it has another owner, too.
    DeleteUnshared,
    /// Keep the object, and remove our marks.
    Release,
}

/// Whether deleting an object would also delete objects of other owners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inside {
    /// The object's contents have not been checked.
    Unknown,
    /// The object contains no objects of other owners.
    Nothing,
    /// The object contains objects of other owners.
    Others,
}

/// The desired state of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesiredState {
    /// The object should exist.
    Present(Policy),
    /// The object is no longer desired.
    Absent(Removal, Inside),
}

/// What happens to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Create the object.
    Create,
    /// Take the object over, and change it to the desired state.
    Adopt,
    /// Update the object to the new desired state.
    Update,
    /// Revert another client's change or deletion of the object.
    Restore,
    /// Revert the object, and remove the fields that others have added.
    Reset,
    /// Apply the object again, although it is up to date.
    Refresh,
    /// Delete the object, to create it again.
    Recreate,
    /// Leave the object unchanged.
    Keep,
    /// Wait until the object is deleted.
    Wait,
    /// Leave the object unchanged, and report the reason.
    Refuse(Refusal),
    /// First check whether the object contains objects of other owners.
    Inspect,
    /// Delete the object.
    Delete,
    /// Keep the object, and remove our marks.
    Release,
    /// Stop tracking the object.
    Forget,
}

/// Why an object can't be changed or deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The adoption policy does not allow taking the object over.
    Owner,
    /// The object differs from the desired state, and the policy takes over only matching objects.
    Differs,
    /// The object differs from the desired state in an immutable field.
    Immutable,
    /// The object has another owner, too.
    Shared,
    /// The object contains objects of other owners.
    Contents,
}

/// Returns the action from the tables of [this module](self). Calls `content` only if the action depends on it.
#[must_use]
pub fn decide(found: Found, desired: DesiredState, content: impl FnOnce() -> Content) -> Action {
    match (desired, found) {
        (DesiredState::Absent(..), Found::Nothing | Found::Deleted) => Action::Forget,
        (DesiredState::Present(_), Found::Nothing) => Action::Create,
        (DesiredState::Present(_), Found::Deleted) => Action::Restore,
        (
            DesiredState::Present(policy),
            Found::Object {
                ownership,
                is_going,
            },
        ) => action_for_desired(ownership, is_going, policy, content),
        (
            DesiredState::Absent(removal, inside),
            Found::Object {
                ownership,
                is_going,
            },
        ) => action_for_undesired(ownership, is_going, removal, inside),
    }
}

fn action_for_desired(
    ownership: Ownership,
    is_going: bool,
    policy: Policy,
    content: impl FnOnce() -> Content,
) -> Action {
    let is_ours = matches!(
        ownership,
        Ownership::Ours | Ownership::Shared | Ownership::Unmarked
    );
    if ownership == Ownership::Predecessors || is_going && (is_ours || !policy.refuses_early) {
        return Action::Wait;
    }
    let needed = match ownership {
        Ownership::Ours | Ownership::Shared => {
            return action_for_owned(policy.recreation, content());
        }
        Ownership::Unmarked => return Action::Restore,
        Ownership::Taken | Ownership::Predecessors => return Action::Refuse(Refusal::Owner),
        Ownership::Unowned => Adoption::Unowned,
        Ownership::Others => Adoption::Shared,
        Ownership::Rivals => Adoption::Always,
    };
    if is_going || policy.adoption < needed {
        Action::Refuse(Refusal::Owner)
    } else if policy.adopts_equal_only && content() != Content::Equal {
        Action::Refuse(Refusal::Differs)
    } else {
        Action::Adopt
    }
}

/// The action for a desired object that we own.
fn action_for_owned(recreation: Recreation, content: Content) -> Action {
    match (content, recreation) {
        (Content::Immutable, Recreation::Never) => Action::Refuse(Refusal::Immutable),
        (Content::Immutable, _) | (Content::Outdated, Recreation::OnChange) => Action::Recreate,
        (Content::Extended, _) => Action::Reset,
        (Content::Outdated, _) => Action::Update,
        (Content::Changed, _) => Action::Restore,
        (Content::Due, Recreation::Never | Recreation::IfImmutable) => Action::Refresh,
        (Content::Due | Content::Equal, _) => Action::Keep,
    }
}

fn action_for_undesired(
    ownership: Ownership,
    is_going: bool,
    removal: Removal,
    inside: Inside,
) -> Action {
    let is_shared = match ownership {
        Ownership::Ours | Ownership::Unmarked => false,
        Ownership::Shared => true,
        _ => return Action::Forget,
    };
    match (removal, inside) {
        (Removal::Release, _) => Action::Release,
        (Removal::DeleteUnshared, _) if is_shared => Action::Refuse(Refusal::Shared),
        (Removal::Delete, _) if is_shared => Action::Release,
        _ if is_going => Action::Wait,
        (_, Inside::Unknown) => Action::Inspect,
        (_, Inside::Others) => Action::Refuse(Refusal::Contents),
        (_, Inside::Nothing) => Action::Delete,
    }
}

#[cfg(test)]
mod tests;
