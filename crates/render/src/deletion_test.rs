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
        Verdict::Retain { until, .. } => format!("Retain {}", until.as_second()),
        Verdict::Hold(Hold::Retained { until, .. }) => format!("Retained {}", until.as_second()),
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
    let first = ["NotApplied", "Delete", "Delete"];
    let last = ["NotApplied", "NotAvailable", "Delete"];
    let admission = "admissionregistration.k8s.io/v1";
    let rows = [
        ("apps/v1", "Deployment", last),
        ("batch/v1", "CronJob", last),
        ("example.com/v1", "Database", last),
        ("v1", "Service", last),
        ("v1", "ServiceAccount", last),
        ("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", last),
        ("networking.k8s.io/v1", "NetworkPolicy", first),
        ("v1", "ResourceQuota", first),
        ("v1", "LimitRange", first),
        ("policy/v1", "PodDisruptionBudget", first),
        (admission, "ValidatingWebhookConfiguration", first),
        (admission, "ValidatingAdmissionPolicyBinding", first),
        ("cilium.io/v2", "CiliumNetworkPolicy", first),
        ("constraints.gatekeeper.sh/v1", "K8sRequiredLabels", first),
        ("security.istio.io/v1", "PeerAuthentication", first),
        ("v1", "ConfigMap", last),
        ("v1", "Secret", last),
        ("v1", "PersistentVolumeClaim", last),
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

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// Makes a case one with a bound claim and a retention of 100 s, at second 1,000.
fn with_data(case: &mut Case<'_>) {
    (case.volumes, case.now) = (Volumes::Bound, at(1000));
    case.retention = Retention::Limited {
        seconds: 100,
        confirmed: None,
        wanted: None,
    };
}

#[test]
fn an_object_with_a_bound_claim_stays_until_its_retention_ends() {
    type Change = fn(&mut Case<'_>);
    fn confirm(case: &mut Case<'_>, second: i64) {
        case.retained_since = Some(at(950));
        case.retention = Retention::Limited {
            seconds: 100,
            confirmed: Some(at(second)),
            wanted: None,
        };
    }
    fn want(case: &mut Case<'_>, second: i64) {
        case.retained_since = Some(at(500));
        case.retention = Retention::Limited {
            seconds: 100,
            confirmed: None,
            wanted: Some(at(second)),
        };
    }
    #[rustfmt::skip]
    let rows: [(Change, &str); 18] = [
        (|_| (), "Retain 1100"),
        (|case| case.retained_since = Some(at(901)), "Retained 1001"),
        (|case| case.retained_since = Some(at(900)), "Delete"),
        (|case| case.volumes = Volumes::Unbound, "Delete"),
        (|case| case.retention = Retention::Off, "Delete"),
        (|case| confirm(case, 950), "Delete"),
        (|case| confirm(case, 9000), "Retained 1050"),
        (|case| confirm(case, 949), "Retained 1050"),
        (|case| case.is_deleted_on_hub = true, "Delete"),
        (|case| (case.is_deleted_on_hub, case.retained_since) = (true, Some(at(950))), "Retained 1050"),
        (|case| want(case, 501), "Retain 1100"),
        (|case| want(case, 500), "Delete"),
        (|case| (case.rollout, case.retained_since) = (Rollout::Applied, Some(at(950))), "Retained 1050"),
        // The time starts when the object could first be deleted.
        (|case| case.rollout = Rollout::Applied, "NotAvailable"),
        (|case| (case.rollout, case.may_go_first) = (Rollout::Applied, true), "NotAvailable"),
        (|case| case.has_dependents = true, "Dependents"),
        // What stays anyway gets no deadline.
        (|case| case.is_kept = true, "Release"),
        (|case| case.protection = Protection::All, "Protected"),
    ];
    let database = manifest("example.com/v1", "Database");
    for (row, (change, expected)) in rows.into_iter().enumerate() {
        let found = verdict(&database, Cause::Removed, &[], |case| {
            with_data(case);
            change(case);
        });
        assert_eq!(found, expected, "{row}");
    }
}

#[test]
fn a_namespace_gets_a_deadline_only_if_it_would_be_deleted() {
    let inside = || Contents::Retained("x".into());
    for (contents, has_data, serves_retained, expected) in [
        (Contents::Unknown, true, true, "Inspect"),
        (Contents::Nothing, true, true, "Retain 1100"),
        (Contents::Staying, true, true, "Release"),
        (
            Contents::Foreign("x".into()),
            true,
            false,
            "Contents(\"x\")",
        ),
        (inside(), true, false, "Retain 1100"),
        (inside(), false, false, "RetainedInside(\"x\")"),
        (Contents::Unknown, false, true, "ForRetained"),
        (Contents::Nothing, false, true, "ForRetained"),
    ] {
        let row = format!("{contents:?} {has_data} {serves_retained}");
        let found = verdict(
            &manifest("v1", "Namespace"),
            Cause::Deselected,
            &[],
            |case| {
                if has_data {
                    with_data(case);
                }
                (case.contents, case.serves_retained) = (contents, serves_retained);
            },
        );
        assert_eq!(found, expected, "{row}");
    }
}

#[test]
fn the_hub_never_deletes_a_claim_by_its_own_choice() {
    let database = manifest("example.com/v1", "Database");
    for (cause, volumes, expected) in [
        (Cause::Deselected, Volumes::Bound, "Release"),
        (Cause::Deselected, Volumes::Unbound, "Release"),
        (Cause::Deselected, Volumes::None, "Delete"),
        (Cause::Removed, Volumes::Bound, "RolledBack"),
        (Cause::Replaced, Volumes::Bound, "Immutable"),
    ] {
        let found = verdict(&database, cause, &[], |case| {
            (case.volumes, case.retention) = (volumes, Retention::Unlimited);
        });
        assert_eq!(found, expected, "{cause:?} {volumes:?}");
    }
}

#[test]
fn a_pod_holds_its_configuration_unless_the_placement_leaves() {
    let config = manifest("v1", "ConfigMap");
    let of = |cause| verdict(&config, cause, &[], |it| it.used_by = Some("p".into()));
    assert_eq!(of(Cause::Removed), "InUse(\"p\")");
    assert_eq!(of(Cause::PlacementDeleted), "Delete");
}
