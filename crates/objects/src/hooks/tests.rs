use serde_json::json;
use windlass_api::registry::keys;
use windlass_api::registry::keys::DIVIDED_FIELD;

use super::record::{HookRecord, PriorInstallState, RolloutDirection, manifests_digest};
use super::*;

fn manifest(kind: &str, annotations: &Value) -> Arc<Manifest> {
    let version = if kind == "Job" { "batch/v1" } else { "v1" };
    let metadata = json!({"name": "a", "namespace": "n", "annotations": annotations});
    Arc::new(Manifest::of_snapshot(
        json!({"apiVersion": version, "kind": kind, "metadata": metadata}),
    ))
}

#[test]
fn kind_and_policy_decide_how_long_a_hook_exists() {
    use HookLifetime::{Permanent, Temporary, UntilNextRun};
    for (kind, events, policy, expected) in [
        ("Job", "pre-install", "", UntilNextRun),
        ("Job", "pre-install", "hook-failed", UntilNextRun),
        (
            "Pod",
            " Post-Upgrade ,",
            "before-hook-creation, HOOK-SUCCEEDED",
            Temporary,
        ),
        (
            "ServiceAccount",
            "pre-install",
            "before-hook-creation",
            Permanent,
        ),
        ("ServiceAccount", "pre-install", "hook-succeeded", Temporary),
        ("ServiceAccount", "pre-delete", "", Temporary),
        (
            "PersistentVolumeClaim",
            "pre-install",
            "hook-succeeded",
            Permanent,
        ),
        ("Secret", "pre-delete", "hook-succeeded", Permanent),
    ] {
        let hook = Hook::from_manifest(&manifest(
            kind,
            &json!({keys::HOOK: events, keys::HOOK_DELETE_POLICY: policy}),
        ));
        assert_eq!(
            hook.map(|it| it.lifetime),
            Some(expected),
            "{kind} {events} {policy}"
        );
    }
}

#[test]
fn marks_against_pruning_keep_no_hook_that_has_ended() {
    for (key, value, expected) in [
        (keys::KEEP, "true", HookLifetime::Permanent),
        (
            "argocd.argoproj.io/sync-options",
            "Prune=false",
            HookLifetime::Temporary,
        ),
        (
            "kustomize.toolkit.fluxcd.io/prune",
            "disabled",
            HookLifetime::Temporary,
        ),
    ] {
        let account = manifest(
            "ServiceAccount",
            &json!({keys::HOOK: "pre-delete", key: value}),
        );
        assert_eq!(
            Hook::from_manifest(&account).unwrap().lifetime,
            expected,
            "{key}"
        );
    }
}

#[test]
fn hooks_sort_by_weight_and_jobs_come_last() {
    let hooks = [
        ("Namespace", "7"),
        ("Job", " -5"),
        ("Secret", "0"),
        ("Job", "heavy"),
        ("Secret", "2"),
        ("Secret", "10"),
    ];
    let positions = hooks.map(|(kind, weight)| {
        let manifest = manifest(
            kind,
            &json!({keys::HOOK: "pre-install", keys::HOOK_WEIGHT: weight}),
        );
        Hook::from_manifest(&manifest)
            .unwrap()
            .sort_key(&manifest.id)
    });
    assert!(positions.is_sorted_by(|a, b| a < b));
}

#[test]
fn version_with_an_unknown_event_or_too_many_hooks_is_refused() {
    for (events, count, is_valid) in [
        ("pre-install,post-rollback", MOST, true),
        ("pre-install", MOST + 1, false),
        ("pre-install,PreSync", 1, false),
        ("post-delete", 1, false),
        ("", 1, false),
    ] {
        let manifests = vec![manifest("Job", &json!({keys::HOOK: events})); count];
        assert_eq!(
            validate_hooks(&manifests).is_ok(),
            is_valid,
            "{events} {count}"
        );
    }
}

#[test]
fn each_cluster_decides_its_event() {
    let installing = HookRecord::start_event(None, "a".to_owned(), HookEvent::Install);
    let installed = HookRecord {
        phase: None,
        ..installing.clone()
    };
    for (last, before, direction, expected) in [
        (
            None,
            PriorInstallState::Nothing,
            RolloutDirection::Forward,
            HookEvent::Install,
        ),
        (
            None,
            PriorInstallState::Nothing,
            RolloutDirection::Back,
            HookEvent::Install,
        ),
        (
            None,
            PriorInstallState::Workload,
            RolloutDirection::Back,
            HookEvent::Upgrade,
        ),
        (
            None,
            PriorInstallState::Version,
            RolloutDirection::Forward,
            HookEvent::Upgrade,
        ),
        (
            Some(&installing),
            PriorInstallState::Version,
            RolloutDirection::Back,
            HookEvent::Install,
        ),
        (
            Some(&installed),
            PriorInstallState::Version,
            RolloutDirection::Forward,
            HookEvent::Upgrade,
        ),
        (
            Some(&installed),
            PriorInstallState::Version,
            RolloutDirection::Back,
            HookEvent::Rollback,
        ),
    ] {
        assert_eq!(
            HookRecord::next_event(last, before, direction),
            expected,
            "{before:?} {direction:?}"
        );
    }
}

#[test]
fn order_and_divided_replicas_are_no_new_content() {
    let scaled = |replicas: u32, annotations: &Value| {
        let mut object = manifest("Job", annotations).object.clone();
        object["spec"]["replicas"] = replicas.into();
        Arc::new(Manifest::of_snapshot(object))
    };
    let (divided, plain) = (json!({DIVIDED_FIELD: "/spec/replicas"}), json!({}));
    let other = manifest("Secret", &plain);
    assert_eq!(
        manifests_digest(&[scaled(1, &divided), Arc::clone(&other)]),
        manifests_digest(&[other, scaled(2, &divided)])
    );
    assert_ne!(
        manifests_digest(&[scaled(1, &plain)]),
        manifests_digest(&[scaled(2, &plain)])
    );
}

#[test]
fn cluster_that_has_missed_the_target_of_a_rollback_upgrades() {
    let at = |index| crate::revision::Revision {
        index,
        ..Default::default()
    };
    for (has, expected) in [
        (1, RolloutDirection::Forward),
        (2, RolloutDirection::Back),
        (3, RolloutDirection::Back),
    ] {
        assert_eq!(
            RolloutDirection::Back.for_revisions(Some((&at(has), &at(2)))),
            expected,
            "{has}"
        );
    }
}
