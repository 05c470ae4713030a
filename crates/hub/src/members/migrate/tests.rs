use serde_json::json;
use windlass_api::registry::condition_types::MIGRATING;

use super::*;

#[test]
fn works_are_kept_until_the_hub_takes_over_their_objects() {
    let binding = |deleted: bool| {
        let mut binding = Binding::default();
        let now = windlass_api::Time(clock::now());
        binding.metadata.deletion_timestamp = deleted.then_some(now);
        binding
    };
    for (about, deleted, has_works, is_applied, expected) in [
        ("applied", false, true, true, true),
        ("not yet", false, true, false, false),
        ("being deleted, with its Works", true, true, false, false),
        ("being deleted, applied before", true, true, true, false),
        ("being deleted, without any", true, false, false, true),
    ] {
        let taken = is_taken_over(&binding(deleted), has_works, is_applied);
        assert_eq!(taken, expected, "{about}");
    }
}

#[test]
fn migration_message_lists_placements_and_the_first_known_problem() {
    let bad = Some("no such path");
    for (left, expected) in [
        (vec![], None),
        (vec![("b", None), ("a", None)], Some("2 placements, a, b")),
        (
            vec![("d", bad), ("c", None), ("b", None), ("a", None)],
            Some(
                "4 placements, a, b, c; d: no such path; fix that, or remove d from the cluster, which deletes its data there",
            ),
        ),
    ] {
        let owned = |(name, why): (&str, Option<&str>)| (name.to_owned(), why.map(str::to_owned));
        let said = describe_placements(left.into_iter().map(owned).collect());
        assert_eq!(said.as_deref(), expected);
    }
}

#[test]
fn cancelled_migration_removes_the_migrating_condition() {
    for (status, goes) in [(None, false), (Some("True"), true), (Some("False"), false)] {
        let mut list = vec![
            json!({ "type": "Joined", "status": "True", "reason": "R", "message": "",
                "lastTransitionTime": "2026-01-01T00:00:00Z" }),
        ];
        let migrating = status.map(|status| {
            json!({ "type": MIGRATING, "status": status, "reason": "R",
                "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z" })
        });
        list.extend(migrating);
        let cluster = MemberCluster {
            status: serde_json::from_value(json!({ "conditions": list })).unwrap(),
            ..MemberCluster::default()
        };
        let next = status_without_migrating(&cluster).map(|status| status.conditions.unwrap());
        assert_eq!(next.map(|list| list.len()), goes.then_some(1), "{status:?}");
    }
    assert_eq!(status_without_migrating(&MemberCluster::default()), None);
}

#[test]
fn hub_keeps_its_rights_until_the_agent_reports_all_placements() {
    let joins = Some("an agent to join");
    for (joined, left, problem, expected) in [
        (None, None, None, joins),
        (Some(false), None, None, joins),
        (None, Some("web"), Some("refused"), joins),
        (Some(true), Some("web"), None, Some("to report on web")),
        (
            Some(true),
            Some("web"),
            Some("refused"),
            Some("to reach the cluster, to take over web: refused"),
        ),
        (Some(true), None, Some("refused"), None),
        (Some(true), None, None, None),
    ] {
        let why = revocation_blocker(joined, left, problem);
        let fits = match (&why, expected) {
            (Some(why), Some(expected)) => why.contains(expected),
            (why, expected) => why.is_none() && expected.is_none(),
        };
        assert!(fits, "{joined:?} {left:?} {problem:?}: {why:?}");
    }
}
