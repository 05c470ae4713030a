use super::*;

/// The text of a documented table row (object, policy, action), with example inputs.
type Row = (
    &'static str,
    &'static str,
    Found,
    DesiredState,
    Content,
    Action,
);

const fn object(ownership: Ownership) -> Found {
    Found::Object {
        ownership,
        is_going: false,
    }
}

const fn going(ownership: Ownership) -> Found {
    Found::Object {
        ownership,
        is_going: true,
    }
}

const POLICY: Policy = Policy {
    adoption: Adoption::Always,
    adopts_equal_only: false,
    refuses_early: false,
    recreation: Recreation::Never,
};
const PRESENT: DesiredState = DesiredState::Present(POLICY);
const EARLY: DesiredState = DesiredState::Present(Policy {
    refuses_early: true,
    ..POLICY
});
const EQUAL_ONLY: DesiredState = DesiredState::Present(Policy {
    adopts_equal_only: true,
    ..POLICY
});
const RECREATED: DesiredState = DesiredState::Present(Policy {
    recreation: Recreation::OnChange,
    ..POLICY
});

fn adopting(adoption: Adoption) -> DesiredState {
    DesiredState::Present(Policy { adoption, ..POLICY })
}

fn wanted_rows() -> Vec<Row> {
    use Action::{Adopt, Create, Keep, Recreate, Refresh, Refuse, Reset, Restore, Update, Wait};
    use Content::{Changed, Due, Equal, Extended, Immutable, Outdated};
    use Ownership::{Ours, Predecessors, Rivals, Taken, Unmarked, Unowned};
    #[rustfmt::skip]
    let rows = vec![
        ("doesn't exist", "", Found::Nothing, PRESENT, Equal, Create),
        ("matched the desired state until somebody deleted it", "", Found::Deleted, PRESENT, Equal, Restore),
        ("belongs to a deleted owner of the same name, so the cluster deletes it", "",
            object(Predecessors), EARLY, Equal, Wait),
        ("is being deleted, and isn't ours", "[`Policy::refuses_early`]",
            going(Rivals), EARLY, Equal, Refuse(Refusal::Owner)),
        ("is being deleted", "", going(Rivals), PRESENT, Equal, Wait),
        ("was ours until another owner took it over", "", object(Taken), PRESENT, Equal, Refuse(Refusal::Owner)),
        ("was ours until somebody removed our marks", "", object(Unmarked), PRESENT, Equal, Restore),
        ("isn't ours", "[`Adoption`] excludes such owners",
            object(Unowned), adopting(Adoption::Never), Equal, Refuse(Refusal::Owner)),
        ("isn't ours, and differs from the desired state", "[`Policy::adopts_equal_only`]",
            object(Unowned), EQUAL_ONLY, Changed, Refuse(Refusal::Differs)),
        ("isn't ours", "", object(Rivals), PRESENT, Changed, Adopt),
        ("can't be changed to the desired state", "[`Recreation::Never`]",
            object(Ours), PRESENT, Immutable, Refuse(Refusal::Immutable)),
        ("can't be changed to the desired state", "", object(Ours), RECREATED, Immutable, Recreate),
        ("has additions that only its owner may make", "", object(Ours), PRESENT, Extended, Reset),
        ("was applied before the desired state changed", "[`Recreation::OnChange`]",
            object(Ours), RECREATED, Outdated, Recreate),
        ("was applied before the desired state changed", "", object(Ours), PRESENT, Outdated, Update),
        ("was changed by somebody else", "", object(Ours), RECREATED, Changed, Restore),
        ("matches the desired state, but its last apply is too old", "[`Recreation::OnChange`]",
            object(Ours), RECREATED, Due, Keep),
        ("matches the desired state, but its last apply is too old", "", object(Ours), PRESENT, Due, Refresh),
        ("matches the desired state", "", object(Ours), PRESENT, Equal, Keep),
    ];
    rows
}

fn unwanted_rows() -> Vec<Row> {
    use Action::{Delete, Forget, Inspect, Refuse, Release, Wait};
    use Content::Equal;
    use Ownership::{Ours, Rivals, Shared};
    use Removal as R;
    const fn absent(removal: Removal) -> DesiredState {
        DesiredState::Absent(removal, Inside::Unknown)
    }
    #[rustfmt::skip]
    let rows = vec![
        ("doesn't exist, or isn't ours", "", object(Rivals), absent(R::Delete), Equal, Forget),
        ("is ours", "[`Removal::Release`]", going(Ours), absent(R::Release), Equal, Release),
        ("has another owner, too", "[`Removal::DeleteUnshared`]",
            object(Shared), absent(R::DeleteUnshared), Equal, Refuse(Refusal::Shared)),
        ("has another owner, too", "", object(Shared), absent(R::Delete), Equal, Release),
        ("is being deleted", "", going(Ours), absent(R::Delete), Equal, Wait),
        ("may contain objects of others", "", object(Ours), absent(R::Delete), Equal, Inspect),
        ("contains objects of others", "",
            object(Ours), DesiredState::Absent(R::Delete, Inside::Others), Equal, Refuse(Refusal::Contents)),
        ("is ours", "", object(Ours), DesiredState::Absent(R::Delete, Inside::Nothing), Equal, Delete),
    ];
    rows
}

/// The cells of the tables in the module's documentation.
fn documented() -> Vec<Vec<&'static str>> {
    let lines = include_str!("../decision.rs").lines();
    let rows = lines.filter_map(|line| line.strip_prefix("//! | "));
    let cells = rows.map(|row| {
        row.trim_end_matches('|')
            .split('|')
            .map(str::trim)
            .collect()
    });
    cells
        .filter(|cells: &Vec<&str>| cells[0] != "object on the cluster")
        .collect()
}

#[test]
fn decisions_match_the_table_in_the_module_docs() {
    let rows: Vec<Row> = wanted_rows().into_iter().chain(unwanted_rows()).collect();
    let documented = documented();
    assert_eq!(documented.len(), rows.len());
    for (cells, (what, policy, found, desired, content, action)) in documented.iter().zip(rows) {
        assert_eq!((cells[0], cells[1]), (what, policy));
        assert_eq!(
            decide(found, desired, || content),
            action,
            "{what}, {policy}"
        );
        let name = format!("{action:?}");
        let name = name.split('(').next().unwrap();
        assert!(
            cells[2].starts_with(&format!("[`{name}`]")),
            "{what}, {policy}: {name}"
        );
    }
}

/// Checks which owners each adoption policy excludes.
#[test]
fn adoption_policy_limits_which_objects_are_adopted() {
    use Adoption::{Always, Never, Shared, Unowned};
    for (ownership, least) in [
        (Ownership::Unowned, Unowned),
        (Ownership::Others, Shared),
        (Ownership::Rivals, Always),
    ] {
        for adoption in [Never, Unowned, Shared, Always] {
            let action = decide(object(ownership), adopting(adoption), || Content::Equal);
            assert_eq!(
                action == Action::Adopt,
                adoption >= least,
                "{ownership:?} {adoption:?}"
            );
        }
    }
}

/// Comparing an object costs much more than the rest of the decision.
#[test]
fn content_is_compared_only_if_the_decision_needs_it() {
    let unasked = || -> Content { panic!("nobody needs to know") };
    for ownership in [Ownership::Unmarked, Ownership::Taken, Ownership::Rivals] {
        let _ = decide(object(ownership), PRESENT, unasked);
    }
    let _ = decide(going(Ownership::Ours), PRESENT, unasked);
    let removal = DesiredState::Absent(Removal::Delete, Inside::Nothing);
    let _ = decide(object(Ownership::Ours), removal, unasked);
}
