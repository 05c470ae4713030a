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
//! An object that a component or a Runtime no longer desires. For placed objects, [`windlass_render::deletion`]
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
    /// It has our marks.
    Ours,
    /// It has our marks, and those of another owner.
    Shared,
    /// We applied it, and somebody removed our marks.
    Unmarked,
    /// It belongs to a deleted owner that had our name.
    Predecessors,
    /// Nobody owns it.
    Unowned,
    /// It belongs to something that can share it with us.
    Others,
    /// It belongs to a rival: another placement, component or controller.
    Rivals,
    /// It was ours, and now belongs to a rival.
    Taken,
}

/// What is under an object's name on the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// Nothing.
    Nothing,
    /// Nothing, because somebody deleted an object that matched the desired state.
    Deleted,
    /// An object.
    Object {
        /// Its owner.
        ownership: Ownership,
        /// Whether it is being deleted.
        is_going: bool,
    },
}

/// How an object compares with the desired state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// It matches the desired state.
    Equal,
    /// It matches the desired state, and it is time to apply it again.
    Due,
    /// The desired state has changed since it was last applied.
    Outdated,
    /// Somebody else has changed it.
    Changed,
    /// Somebody else has added what only its owner may add.
    Extended,
    /// The server doesn't let it be changed to the desired state.
    Immutable,
}

/// Which existing objects may be taken over. Each value includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Adoption {
    /// None.
    #[default]
    Never,
    /// Those that nobody owns.
    Unowned,
    /// Those whose owner can share them.
    Shared,
    /// All.
    Always,
}

/// When an object is deleted to create it again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recreation {
    /// Never.
    #[default]
    Never,
    /// If the server doesn't let it be changed.
    IfImmutable,
    /// That, and whenever the desired state changes.
    OnChange,
}

/// How a desired object is treated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Which existing objects may be taken over.
    pub adoption: Adoption,
    /// Only those are taken over that match the desired state.
    pub adopts_equal_only: bool,
    /// An object of somebody else is refused even while it is being deleted.
    pub refuses_early: bool,
    /// When an object is deleted to create it again.
    pub recreation: Recreation,
}

/// What happens to an object that is no longer desired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// It is deleted; one that has another owner, too, is released.
    Delete,
    /// It is deleted; somebody must decide about one that has another owner, too.
    DeleteUnshared,
    /// It stays, without our marks.
    Release,
}

/// Whether objects of others would be deleted with an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inside {
    /// Nobody has checked.
    Unknown,
    /// None would.
    Nothing,
    /// Some would.
    Others,
}

/// The desired state of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesiredState {
    /// It should exist.
    Present(Policy),
    /// It is no longer desired.
    Absent(Removal, Inside),
}

/// The former name of [`DesiredState`].
#[deprecated(note = "use `DesiredState`")]
pub type Wish = DesiredState;

/// What happens to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// It is created.
    Create,
    /// It is taken over, and changed to the desired state.
    Adopt,
    /// It is changed to the new desired state.
    Update,
    /// It is changed back, or created again: somebody else has changed or deleted it.
    Restore,
    /// It is changed back, and loses what others have added.
    Reset,
    /// It is applied again, though nothing differs.
    Refresh,
    /// It is deleted, to create it again.
    Recreate,
    /// It stays as it is.
    Keep,
    /// Nothing happens until it is deleted.
    Wait,
    /// Nothing happens to it, and the caller reports why.
    Refuse(Refusal),
    /// Whether it contains objects of others must be checked first.
    Inspect,
    /// It is deleted.
    Delete,
    /// It stays, without our marks.
    Release,
    /// The caller stops tracking it.
    Forget,
}

/// Why nothing happens to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Its owner, or the lack of one, keeps us from taking it over.
    Owner,
    /// It differs from the desired state, and may only be taken over if it doesn't.
    Differs,
    /// It can't be changed to the desired state.
    Immutable,
    /// It has another owner, too.
    Shared,
    /// It contains objects of others.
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
        ) => wanted(ownership, is_going, policy, content),
        (
            DesiredState::Absent(removal, inside),
            Found::Object {
                ownership,
                is_going,
            },
        ) => unwanted(ownership, is_going, removal, inside),
    }
}

fn wanted(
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
        Ownership::Ours | Ownership::Shared => return settled(policy.recreation, content()),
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

/// What happens to an object that is desired and ours.
fn settled(recreation: Recreation, content: Content) -> Action {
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

fn unwanted(ownership: Ownership, is_going: bool, removal: Removal, inside: Inside) -> Action {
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
#[path = "decision_test.rs"]
mod tests;
