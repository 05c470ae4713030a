use serde_json::json;

use super::facts::SurveyedFact::{Known, Unknown};
use super::facts::{HubFacts, ObjectFacts, OwnerFacts, SurveyFacts};
use super::*;
use crate::data::AffectedVolumes;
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

/// The facts about an available object that only its placement owns.
fn facts_of<'a>(
    manifest: &'a Manifest,
    placement: &'a ObjectKey,
    cause: Cause,
    wants: &[Want],
) -> DeletionFacts<'a> {
    DeletionFacts {
        object: ObjectFacts {
            uid: Some("u".to_owned()),
            ..ObjectFacts::of(&manifest.id, &manifest.object)
        },
        placement,
        protection: Protection::Off,
        hub: HubFacts {
            cause,
            wants: wants.to_vec(),
            is_kept: false,
            keeps_inherited: false,
            deletes_data: false,
        },
        owners: OwnerFacts {
            is_adopted: false,
            is_inherited: false,
            co_owner: CoOwner::Nobody,
        },
        survey: SurveyFacts::without_survey(AffectedVolumes::None, Contents::Unknown),
        rollout: Rollout::Available,
        may_go_first: false,
        has_dependents: false,
        serves_left: false,
    }
}

/// Returns the verdict for an object of placement `own`, as a string.
fn verdict(
    manifest: &Manifest,
    cause: Cause,
    wants: &[Want],
    change: impl FnOnce(&mut DeletionFacts<'_>),
) -> String {
    let own = key("own");
    let mut facts = facts_of(manifest, &own, cause, wants);
    change(&mut facts);
    match super::decide_deletion(&facts) {
        Verdict::Delete(_) => "Delete".to_owned(),
        Verdict::HandOver(successor) => format!("HandOver {successor}"),
        Verdict::Hold(Hold::Undecided(placement)) => format!("Undecided {placement}"),
        Verdict::Hold(hold) => format!("{hold:?}"),
        other => format!("{other:?}"),
    }
}

#[test]
fn crd_from_a_charts_folder_is_deleted_only_when_its_placement_leaves() {
    let crd = manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition");
    for (cause, expected) in [
        (Cause::Removed, "Release"),
        (Cause::Override, "Release"),
        (Cause::PlacementDeleted, "Delete"),
        (Cause::Deselected, "Delete"),
    ] {
        let found = verdict(&crd, cause, &[], |facts| {
            facts.object.is_minimum = true;
            facts.survey.contents = Contents::Nothing;
        });
        assert_eq!(found, expected, "{cause:?}");
    }
}

#[test]
fn deletion_permit_records_the_object_and_the_cause() {
    let (claim, own) = (manifest("v1", "PersistentVolumeClaim"), key("own"));
    let Verdict::Delete(permit) = decide_deletion(&facts_of(&claim, &own, Cause::Evicted, &[]))
    else {
        panic!("no permit");
    };
    assert_eq!(
        (permit.id(), permit.uid(), permit.cause()),
        (&claim.id, Some("u"), Cause::Evicted)
    );
    assert_eq!(
        Vec::from_iter(permit.deleted_volume_claims()),
        [(&claim.id, "u")]
    );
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
fn ownership_transfer_is_not_blocked_by_rollout_or_protection() {
    let namespace = manifest("v1", "Namespace");
    let found = verdict(
        &namespace,
        Cause::Removed,
        &[Want::Wanted(key("a"))],
        |facts| {
            (facts.rollout, facts.protection) = (Rollout::Applying, Protection::All);
            (
                facts.has_dependents,
                facts.owners.is_adopted,
                facts.object.is_kept,
            ) = (true, true, true);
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
                verdict(&manifest(api_version, kind), cause, &[], |facts| {
                    facts.rollout = rollout;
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
            verdict(&web, *cause, &[], |facts| facts.protection = protection) == "Delete"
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
        (Contents::Staying, "Leave"),
        (
            Contents::Foreign("Secret s".into()),
            "Contents(\"Secret s\")",
        ),
    ];
    for (contents, expected) in rows {
        let found = verdict(&namespace, Cause::Evicted, &[], |facts| {
            facts.survey.contents = contents;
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
            verdict(&config, cause, &[], |facts| facts.owners.co_owner = owner),
            expected
        );
    }
    let adopted = verdict(&config, Cause::Removed, &[], |facts| {
        facts.owners.is_adopted = true;
    });
    assert_eq!(adopted, "Release");
}

#[test]
fn running_protected_kept_or_adopted_jobs_are_not_replaced() {
    type Change = fn(&mut DeletionFacts<'_>);
    let rows: [(Change, &str); 6] = [
        (|_| (), "Delete"),
        (|facts| facts.protection = Protection::On, "Delete"),
        (|facts| facts.has_dependents = true, "Dependents"),
        (|facts| facts.protection = Protection::All, "Immutable"),
        (|facts| facts.object.is_kept = true, "Immutable"),
        (|facts| facts.owners.is_adopted = true, "Immutable"),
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

fn with_data(facts: &mut DeletionFacts<'_>) {
    facts.survey.volumes = Known(AffectedVolumes::Bound);
}

#[test]
fn data_stays_for_every_cause_unless_a_person_has_named_it() {
    let bound = AffectedVolumes::Bound;
    #[rustfmt::skip]
    let rows = [
        ("v1", "PersistentVolumeClaim", bound, "Leave"),
        ("v1", "PersistentVolumeClaim", AffectedVolumes::Unbound, "Delete"),
        ("v1", "PersistentVolume", bound, "Leave"),
        ("v1", "Namespace", bound, "Leave"),
        ("v1", "Namespace", AffectedVolumes::None, "Delete"),
        ("apiextensions.k8s.io/v1", "CustomResourceDefinition", bound, "Leave"),
        ("apiextensions.k8s.io/v1", "CustomResourceDefinition", AffectedVolumes::None, "Delete"),
        ("example.com/v1", "Database", bound, "Leave"),
        ("example.com/v1", "Database", AffectedVolumes::None, "Delete"),
        ("snapshot.storage.k8s.io/v1", "VolumeSnapshot", AffectedVolumes::None, "Leave"),
        ("kustomize.toolkit.fluxcd.io/v1", "Kustomization", AffectedVolumes::None, "Leave"),
        ("helm.toolkit.fluxcd.io/v2", "HelmRelease", AffectedVolumes::None, "Leave"),
        ("argoproj.io/v1alpha1", "Application", AffectedVolumes::None, "Leave"),
        ("app.k8s.io/v1beta1", "Application", AffectedVolumes::None, "Delete"),
        ("source.toolkit.fluxcd.io/v1", "GitRepository", AffectedVolumes::None, "Delete"),
    ];
    for (api_version, kind, volumes, expected) in rows {
        for cause in CAUSES.into_iter().filter(|it| *it != Cause::Replaced) {
            let found = [false, true].map(|is_named| {
                verdict(&manifest(api_version, kind), cause, &[], |facts| {
                    facts.survey = SurveyFacts::without_survey(volumes, Contents::Nothing);
                    facts.hub.deletes_data = is_named;
                })
            });
            assert_eq!(found, [expected, "Delete"], "{kind} {volumes:?} {cause:?}");
        }
    }
}

#[test]
fn an_object_is_left_only_when_it_could_be_deleted() {
    type Change = fn(&mut DeletionFacts<'_>);
    #[rustfmt::skip]
    let rows: [(Change, &str); 5] = [
        (|facts| facts.rollout = Rollout::Applied, "NotAvailable"),
        (|facts| (facts.rollout, facts.may_go_first) = (Rollout::Applied, true), "NotAvailable"),
        (|facts| facts.has_dependents = true, "Dependents"),
        (|facts| facts.protection = Protection::All, "Protected"),
        (|facts| facts.hub.wants = vec![Want::Undecided(key("a"))], "Undecided a"),
    ];
    for (change, expected) in rows {
        let found = verdict(
            &manifest("example.com/v1", "Database"),
            Cause::Removed,
            &[],
            |facts| {
                with_data(facts);
                change(facts);
            },
        );
        assert_eq!(found, expected);
    }
}

#[test]
fn a_deleted_placement_leaves_what_a_successor_needs_and_waits_for_nobody() {
    type Edit = fn(&mut DeletionFacts<'_>);
    const CLAIM: &str = "PersistentVolumeClaim";
    #[rustfmt::skip]
    let rows: [(&str, Edit, &str); 14] = [
        (CLAIM, |it| it.survey.volumes = Unknown, "Inspect"),
        (CLAIM, |it| it.owners.is_adopted = true, "Leave"),
        (CLAIM, |it| it.hub.wants = vec![Want::Wanted(key("new"))], "HandOver new"),
        (CLAIM, |it| (it.hub.is_kept, it.hub.deletes_data) = (true, true), "Release"),
        ("Secret", |_| (), "Delete"),
        ("Secret", |it| it.protection = Protection::On, "Leave"),
        ("Secret", |it| it.hub.is_kept = true, "Leave"),
        ("Secret", |it| it.serves_left = true, "Leave"),
        ("Secret", |it| it.owners.is_adopted = true, "Release"),
        ("Secret", |it| it.owners.co_owner = CoOwner::Work, "Release"),
        ("Namespace", |it| it.survey.contents = Contents::Unknown, "Inspect"),
        ("Namespace", |it| it.survey.contents = Contents::Foreign("x".into()), "Leave"),
        ("Namespace", |it| it.survey.contents = Contents::Placed("x".into()), "Leave"),
        ("PersistentVolume", |it| (it.survey.contents, it.hub.deletes_data) = (Contents::Staying, true), "Release"),
    ];
    for (row, (kind, edit, expected)) in rows.into_iter().enumerate() {
        let found = verdict(&manifest("v1", kind), Cause::PlacementDeleted, &[], edit);
        assert_eq!(found, expected, "row {row}");
    }
}

#[test]
fn only_an_explicit_answer_of_the_hub_lets_an_agent_delete_data() {
    for (retention, expected) in [
        (Some(json!("Off")), true),
        (Some(json!("Unlimited")), false),
        (Some(json!({"Limited": {"seconds": 1}})), false),
        (None, false),
    ] {
        let mut answer =
            json!({"cause": "Evicted", "wants": [], "isKept": false, "keepsInherited": false});
        answer
            .as_object_mut()
            .unwrap()
            .extend(retention.map(|it| ("retention".to_owned(), it)));
        let facts: HubFacts = serde_json::from_value(answer).unwrap();
        assert_eq!(facts.deletes_data, expected);
        assert_eq!(
            json!(facts)["retention"],
            if expected { "Off" } else { "Unlimited" }
        );
    }
}

#[test]
fn a_pod_holds_its_configuration_unless_the_placement_leaves() {
    let config = manifest("v1", "ConfigMap");
    let of = |cause| {
        verdict(&config, cause, &[], |it| {
            it.survey.used_by = Known(Some("p".into()));
        })
    };
    assert_eq!(of(Cause::Removed), "InUse(\"p\")");
    assert_eq!(of(Cause::PlacementDeleted), "Delete");
}

#[test]
fn an_inherited_object_stays_if_its_placement_must_keep_it() {
    for (is_inherited, must_keep, expected) in [
        (true, true, "Wanted"),
        (true, false, "Delete"),
        (false, true, "Delete"),
    ] {
        let found = verdict(&manifest("v1", "ConfigMap"), Cause::Removed, &[], |it| {
            (it.owners.is_inherited, it.hub.keeps_inherited) = (is_inherited, must_keep);
        });
        assert_eq!(found, expected, "{is_inherited} {must_keep}");
    }
}

/// Every combination of the facts that can be unknown. Only a Namespace or CRD has contents.
fn surveys(id: &ManifestId) -> Vec<SurveyFacts> {
    let mut all = Vec::new();
    for volumes in [
        Unknown,
        Known(AffectedVolumes::None),
        Known(AffectedVolumes::Unbound),
        Known(AffectedVolumes::Bound),
    ] {
        for used_by in [Unknown, Known(None), Known(Some("p".to_owned()))] {
            let contents = [
                Contents::Unknown,
                Contents::Nothing,
                Contents::Staying,
                Contents::Foreign("x".into()),
                Contents::Placed("x".into()),
            ];
            all.extend(contents.map(|contents| SurveyFacts {
                volumes,
                claims: Vec::new(),
                used_by: used_by.clone(),
                contents,
            }));
        }
    }
    all.retain(|it| is_container(id) || it.contents == Contents::Unknown);
    all
}

/// Whether `partial` may turn into `full` when the cluster is asked.
fn may_become(partial: &SurveyFacts, full: &SurveyFacts) -> bool {
    [Unknown, full.volumes].contains(&partial.volumes)
        && [&Unknown, &full.used_by].contains(&&partial.used_by)
        && [&Contents::Unknown, &full.contents].contains(&&partial.contents)
}

#[test]
fn no_object_is_deleted_while_a_fact_that_could_save_it_is_unknown() {
    let situations: [fn(&mut DeletionFacts<'_>); 5] = [
        |_| (),
        with_data,
        |it| it.hub.deletes_data = true,
        |it| (it.rollout, it.may_go_first) = (Rollout::Applied, true),
        |it| it.serves_left = true,
    ];
    let objects = [
        manifest("v1", "ConfigMap"),
        manifest("v1", "PersistentVolumeClaim"),
        manifest("v1", "Namespace"),
        manifest("batch/v1", "Job"),
        manifest("example.com/v1", "Database"),
        manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition"),
    ];
    let mut deletions = 0;
    for cause in CAUSES.into_iter().chain([Cause::HookEnded]) {
        for (object, situation) in objects
            .iter()
            .flat_map(|it| situations.map(|one| (it, one)))
        {
            let deletes = |survey: &SurveyFacts| {
                let found = verdict(object, cause, &[], |facts| {
                    situation(facts);
                    facts.survey = survey.clone();
                });
                found == "Delete"
            };
            assert!(!deletes(&SurveyFacts::UNKNOWN), "{} {cause:?}", object.id);
            let (deleting, saving): (Vec<_>, Vec<_>) =
                surveys(&object.id).into_iter().partition(deletes);
            for partial in &deleting {
                let saved = saving.iter().find(|full| may_become(partial, full));
                assert!(
                    saved.is_none(),
                    "{} {cause:?}: {partial:?} may be {saved:?}",
                    object.id
                );
            }
            deletions += deleting.len();
        }
    }
    assert!(deletions > 0);
}
