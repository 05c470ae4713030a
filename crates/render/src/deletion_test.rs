use serde_json::json;

use super::*;
use crate::manifest::Manifest;

const CAUSES: [Cause; 7] = [
    Cause::Removed,
    Cause::Replaced,
    Cause::Override,
    Cause::PlacementDeleted,
    Cause::Deselected,
    Cause::Evicted,
    Cause::Purged,
];

fn manifest(api_version: &str, kind: &str) -> Manifest {
    let metadata = json!({"name": "x", "uid": "u"});
    Manifest::of_snapshot(json!({"apiVersion": api_version, "kind": kind, "metadata": metadata}))
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::cluster(name)
}

/// Returns the verdict for an object of placement `own`, as a string.
fn verdict(
    manifest: &Manifest,
    cause: Cause,
    wants: &[Want],
    change: impl FnOnce(&mut Case<'_>),
) -> String {
    let own = key("own");
    let mut case = Case::new((&manifest.id, &manifest.object), &own, Some(cause), wants);
    change(&mut case);
    match decide(&case) {
        Verdict::Delete(_) => "Delete".to_owned(),
        Verdict::HandOver(successor) => format!("HandOver {successor}"),
        Verdict::Hold(Hold::Undecided(placement)) => format!("Undecided {placement}"),
        Verdict::Hold(hold) => format!("{hold:?}"),
        other => format!("{other:?}"),
    }
}

#[test]
fn deletion_permit_records_the_object_and_the_cause() {
    let (claim, own) = (manifest("v1", "PersistentVolumeClaim"), key("own"));
    let case = |cause| Case::new((&claim.id, &claim.object), &own, cause, &[]);
    let Verdict::Delete(permit) = decide(&case(Some(Cause::Evicted))) else {
        panic!("no permit");
    };
    assert_eq!(
        (permit.id(), permit.uid(), permit.cause()),
        (&claim.id, Some("u"), Cause::Evicted)
    );
    assert!(permit.holds_data());
    assert_eq!(decide(&case(None)), Verdict::Release);
}

#[test]
fn object_wanted_by_any_placement_is_never_deleted() {
    let web = manifest("apps/v1", "Deployment");
    let (wanted, undecided) = (|n| Want::Wanted(key(n)), |n| Want::Undecided(key(n)));
    let rows = [
        (vec![], "Delete"),
        (vec![wanted("b"), wanted("a")], "HandOver a"),
        (vec![wanted("a"), wanted("own")], "Wanted"),
        (vec![undecided("a")], "Undecided a"),
        (vec![undecided("a"), wanted("b")], "HandOver b"),
    ];
    for cause in CAUSES.into_iter().filter(|cause| *cause != Cause::Replaced) {
        for (wants, expected) in &rows {
            assert_eq!(verdict(&web, cause, wants, |_| ()), *expected, "{cause:?}");
        }
    }
}

#[test]
fn handover_is_not_blocked_by_rollout_or_protection() {
    let namespace = manifest("v1", "Namespace");
    let found = verdict(
        &namespace,
        Cause::Removed,
        &[Want::Wanted(key("a"))],
        |case| {
            (case.rollout, case.protection) = (Rollout::Applying, Protection::All);
            (case.has_dependents, case.is_adopted, case.is_kept) = (true, true, true);
        },
    );
    assert_eq!(found, "HandOver a");
}

#[test]
fn pruning_waits_for_the_new_version_to_roll_out() {
    let rows = [
        ("apps/v1", "Deployment", ["NotApplied", "Delete", "Delete"]),
        ("v1", "Service", ["NotApplied", "Delete", "Delete"]),
        ("v1", "ConfigMap", ["NotApplied", "NotAvailable", "Delete"]),
        ("v1", "Secret", ["NotApplied", "NotAvailable", "Delete"]),
        (
            "v1",
            "PersistentVolumeClaim",
            ["NotApplied", "NotAvailable", "Delete"],
        ),
        (
            "example.com/v1",
            "Secret",
            ["NotApplied", "Delete", "Delete"],
        ),
    ];
    for (api_version, kind, expected) in rows {
        for cause in [Cause::Removed, Cause::Override] {
            let found = [Rollout::Applying, Rollout::Applied, Rollout::Available].map(|rollout| {
                verdict(&manifest(api_version, kind), cause, &[], |case| {
                    case.rollout = rollout;
                })
            });
            assert_eq!(found, expected, "{kind}");
        }
    }
}

#[test]
fn data_is_never_deleted_to_change_an_immutable_field() {
    let rows = [
        ("v1", "PersistentVolumeClaim", "Immutable"),
        ("v1", "PersistentVolume", "Immutable"),
        ("v1", "Namespace", "Immutable"),
        (
            "apiextensions.k8s.io/v1",
            "CustomResourceDefinition",
            "Immutable",
        ),
        ("apps/v1", "StatefulSet", "Delete"),
        ("batch/v1", "Job", "Delete"),
    ];
    for (api_version, kind, expected) in rows {
        let found = verdict(&manifest(api_version, kind), Cause::Replaced, &[], |_| ());
        assert_eq!(found, expected, "{kind}");
    }
    let mut set = manifest("apps/v1", "StatefulSet");
    set.object["spec"] = json!({"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"}});
    assert_eq!(verdict(&set, Cause::Replaced, &[], |_| ()), "Immutable");
}

#[test]
fn keep_annotation_always_prevents_deletion() {
    let rows = [
        ("windlass.dev/keep", "true", true),
        ("windlass.dev/keep", "yes", true),
        ("windlass.dev/keep", "false", false),
        ("helm.sh/resource-policy", "keep", true),
        ("helm.sh/resource-policy", " Keep ", true),
        ("helm.sh/resource-policy", "", false),
    ];
    for (name, value, stays) in rows {
        let mut config = manifest("v1", "ConfigMap");
        config.object["metadata"]["annotations"] = json!({ name: value });
        for cause in CAUSES {
            let found = verdict(&config, cause, &[], |_| ());
            assert_eq!(found != "Delete", stays, "{name}={value}, {cause:?}");
        }
    }
}

#[test]
fn each_protection_level_blocks_more_deletion_causes() {
    let web = manifest("apps/v1", "Deployment");
    let deleting = |protection| -> Vec<Cause> {
        let deletes = |cause: &Cause| {
            verdict(&web, *cause, &[], |case| case.protection = protection) == "Delete"
        };
        CAUSES.into_iter().filter(deletes).collect()
    };
    assert_eq!(deleting(Protection::Off), CAUSES);
    assert_eq!(
        deleting(Protection::On),
        [
            Cause::Removed,
            Cause::Override,
            Cause::Deselected,
            Cause::Evicted,
            Cause::Purged
        ]
    );
    assert_eq!(deleting(Protection::All), [Cause::Evicted, Cause::Purged]);
}

#[test]
fn namespace_with_kept_or_foreign_objects_is_not_deleted() {
    let namespace = manifest("v1", "Namespace");
    let rows = [
        (Contents::Unknown, "Inspect"),
        (Contents::Nothing, "Delete"),
        (Contents::Staying, "Release"),
        (
            Contents::Foreign("Secret s".into()),
            "Contents(\"Secret s\")",
        ),
    ];
    for (contents, expected) in rows {
        let found = verdict(&namespace, Cause::Evicted, &[], |case| {
            case.contents = contents;
        });
        assert_eq!(found, expected);
    }
}

#[test]
fn co_owned_and_adopted_objects_are_not_deleted() {
    let config = manifest("v1", "ConfigMap");
    let other = || CoOwner::Other("Thing t".into());
    let rows = [
        (Cause::Removed, other(), "CoOwned(\"Thing t\")"),
        (Cause::PlacementDeleted, other(), "Release"),
        (Cause::Removed, CoOwner::Work, "Release"),
    ];
    for (cause, owner, expected) in rows {
        assert_eq!(
            verdict(&config, cause, &[], |case| case.co_owner = owner),
            expected
        );
    }
    let adopted = verdict(&config, Cause::Removed, &[], |case| case.is_adopted = true);
    assert_eq!(adopted, "Release");
}

#[test]
fn running_protected_kept_or_adopted_jobs_are_not_replaced() {
    type Change = fn(&mut Case<'_>);
    let rows: [(Change, &str); 6] = [
        (|_| (), "Delete"),
        (|case| case.protection = Protection::On, "Delete"),
        (|case| case.has_dependents = true, "Dependents"),
        (|case| case.protection = Protection::All, "Immutable"),
        (|case| case.is_kept = true, "Immutable"),
        (|case| case.is_adopted = true, "Immutable"),
    ];
    let job = manifest("batch/v1", "Job");
    for (at, (change, expected)) in rows.into_iter().enumerate() {
        assert_eq!(
            verdict(&job, Cause::Replaced, &[], change),
            expected,
            "{at}"
        );
    }
}
