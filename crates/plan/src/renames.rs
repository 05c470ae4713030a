//! Recognizes a placement that is another one's new name (docs/reference/deletion.md#renames).
//!
//! With `PruneLast`, Argo CD deletes the old placement only after the new one is healthy
//! (docs/reference/readiness.md#renames-with-prunelast). So the new one can't wait for a hand-over, and takes the
//! objects itself. Nothing on the hub says what Argo CD will prune, so several signs must agree. A wrong guess deletes
//! nothing, and the older placement reports the conflict.

use jiff::{SignedDuration, Timestamp};
use kube_core::{ObjectMeta, ResourceExt};
use serde_json::Value;
use windlass_api::conditions::{ManifestReason, Stage};
use windlass_api::gitops::SyncUnit;
use windlass_api::placement::FailedResourcePlacement;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{Protection, holds_data, is_container, is_workload};
use windlass_objects::manifest::ManifestId;
use windlass_status::defaults::EffectiveApply;

use crate::binding_status::proven::last_available_snapshot;
use crate::catalog::Catalog;
use crate::demand::{Reach, reach};

/// An older conflict is not part of a sync. It keeps its winner, also when the hub is upgraded.
const LONGEST_CONFLICT: SignedDuration = SignedDuration::from_mins(10);

/// Whether a binding is bringing a placement of Argo CD to its cluster for the first time.
#[must_use]
pub fn may_have_predecessors(placement: &ObjectMeta, binding: &Binding, now: Timestamp) -> bool {
    let state = binding.state();
    let is_old = state
        .since
        .is_some_and(|it| now.duration_since(it) > LONGEST_CONFLICT);
    let is_settled =
        state.applied_since.is_some() || state.progress.stage() == Stage::Applied && is_old;
    !is_settled
        && SyncUnit::presumed_application(placement).is_some()
        && last_available_snapshot(binding).is_none()
}

/// Whether one Application has created `new` after `old`. Anybody can write a tracking mark, so it counts only within
/// a namespace. A placement that is being deleted decides by itself what it hands over.
#[must_use]
pub fn may_succeed(new: &ObjectMeta, old: &ObjectMeta) -> bool {
    new.namespace == old.namespace
        && new.creation_timestamp > old.creation_timestamp
        && old.deletion_timestamp.is_none()
        && SyncUnit::presumed_application(new)
            .is_some_and(|it| Some(it) == SyncUnit::presumed_application(old))
}

/// Whether `new` chooses clusters and rolls out as `old` does. One that is added beside `old`, such as a canary,
/// differs in these, and must not take the app past the gates of `old`.
#[must_use]
pub fn has_same_rules(new: &Placement, old: &Placement) -> bool {
    let gates = [
        keys::CLASS,
        keys::DEPENDS_ON,
        keys::PAUSE,
        keys::ROLLBACK_TO,
    ];
    new.spec.policy == old.spec.policy
        && new.spec.strategy == old.spec.strategy
        && gates
            .iter()
            .all(|key| new.annotations().get(*key) == old.annotations().get(*key))
}

/// Whether two versions are of one app, and not of two that have an object in common by mistake.
#[must_use]
pub fn is_same_app(new: &Catalog, old: &Catalog) -> bool {
    // Different apps share Namespaces and CRDs.
    let has_contents = old.ids().any(|id| !is_container(id));
    let counted = old.ids().filter(|id| !has_contents || !is_container(id));
    let (common, dropped): (Vec<_>, Vec<_>) = counted.partition(|id| new.places(id));
    let is_core = |id: &&ManifestId| {
        ["apps", "batch"].contains(&id.group.as_str()) || id.kind == "PersistentVolumeClaim"
    };
    match has_contents {
        true => common.iter().any(is_core) || common.len() >= dropped.len(),
        false => !common.is_empty() && new.ids().all(is_container),
    }
}

/// Whether the spec of a placement lets it continue an app that leaves a cluster; [`is_same_app`] then decides. Two
/// apps with only Namespaces and CRDs may just share them.
#[must_use]
pub fn may_continue(new: &Placement, old: &Catalog) -> bool {
    let strategy = new.spec.strategy.as_ref();
    let apply = EffectiveApply::of(strategy.and_then(|it| it.apply_strategy.as_ref()));
    new.metadata.deletion_timestamp.is_none()
        && !apply.reports_diff()
        && old
            .ids()
            .any(|id| !is_container(id) && reach(new, id) != Reach::No)
}

/// Whether a cluster lacks objects only because another owner still has them, and nothing else fails there.
pub(crate) fn awaits_hand_over(binding: &Binding) -> bool {
    let Some(report) = &binding.status else {
        return false;
    };
    // An object without an owner is refused for its values, which the status lists.
    let differs = |object: &FailedResourcePlacement| {
        let mut diffed = report.diffed_placements.iter().flatten();
        diffed.any(|it| it.identifier == object.identifier)
    };
    let mut waits = false;
    for object in report.failed_placements.iter().flatten() {
        match ManifestReason::parse(&object.condition.reason) {
            Some(ManifestReason::FailedToTakeOver) if !differs(object) => waits = true,
            Some(ManifestReason::PreparingToProcess | ManifestReason::ManifestNotAvailableYet) => {}
            _ => return false,
        }
    }
    waits && binding.state().failing.is_none()
}

/// Whether an app that leaves a cluster gives an object to its successor, which lacks it. The successor then drops it
/// like an object of an earlier version, so the workloads keep what they need until their update has arrived. That must
/// not undo a user's wish to keep the object, or to delete its data.
#[must_use]
pub fn goes_to_successor(id: &ManifestId, facts: &HubFacts, protection: Protection) -> bool {
    let may_have_data = holds_data(id, &Value::Null) || is_workload(id);
    let is_decided = facts.is_kept
        || protection.prevents_deletion(facts.cause)
        || facts.deletes_data && may_have_data;
    facts.wants.is_empty() && !facts.cause.is_pruning() && !is_decided
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;
    use windlass_api::ObjectKey;
    use windlass_api::gitops::ARGO_CD_TRACKING_ID;
    use windlass_objects::deletion::{Cause, Want};
    use windlass_objects::manifest::Manifest;

    use super::*;

    const NOON: &str = "2026-01-01T12:00:00Z";
    const EARLIER: &str = "2026-01-01T11:00:00Z";

    fn tracked(name: &str, created: &str) -> Value {
        let id = format!("shop:group/Kind:/{name}");
        json!({"name": name, "creationTimestamp": created, "annotations": {ARGO_CD_TRACKING_ID: id}})
    }

    fn decoded(metadata: Value) -> ObjectMeta {
        serde_json::from_value(metadata).unwrap()
    }

    #[test]
    fn label_names_the_application_of_a_placement_without_a_tracking_id() {
        for (application, expected) in [("shop", true), ("other", false)] {
            let old = json!({"creationTimestamp": EARLIER, "labels": {"app.kubernetes.io/instance": application}});
            assert_eq!(
                may_succeed(&decoded(tracked("new", NOON)), &decoded(old)),
                expected,
                "{application}"
            );
        }
    }

    #[test]
    fn only_an_older_placement_of_the_same_application_and_namespace_is_succeeded() {
        for (field, value, expected) in [
            ("name", json!("old"), true),
            ("name", json!("copy"), false),
            ("namespace", json!("team"), false),
            ("creationTimestamp", json!(NOON), false),
            ("deletionTimestamp", json!(NOON), false),
            ("annotations", json!({}), false),
            (
                "annotations",
                json!({ARGO_CD_TRACKING_ID: "other:group/Kind:/old"}),
                false,
            ),
        ] {
            let mut old = tracked("old", EARLIER);
            old[field] = value;
            let found = may_succeed(&decoded(tracked("new", NOON)), &decoded(old.clone()));
            assert_eq!(found, expected, "{old}");
        }
    }

    #[test]
    fn placement_with_other_clusters_or_gates_is_no_rename() {
        for (key, mut spec, expected) in [
            (keys::DELETION_PROTECTION, json!({}), true),
            (keys::CLASS, json!({}), false),
            (keys::DEPENDS_ON, json!({}), false),
            (keys::PAUSE, json!({}), false),
            ("note", json!({"strategy": {"type": "External"}}), false),
            ("note", json!({"policy": {"clusterNames": ["a"]}}), false),
        ] {
            spec["resourceSelectors"] = json!([]);
            let old = Placement {
                metadata: decoded(json!({"annotations": {key: "true"}})),
                spec: serde_json::from_value(spec.clone()).unwrap(),
                ..Placement::default()
            };
            assert_eq!(
                has_same_rules(&Placement::default(), &old),
                expected,
                "{key} {spec}"
            );
        }
    }

    #[test]
    fn applied_version_and_old_conflict_take_nothing() {
        for (applied, since, expected) in [
            ("Unknown", EARLIER, true),
            ("False", NOON, true),
            ("False", EARLIER, false),
            ("True", NOON, false),
        ] {
            let condition = json!({"type": "Applied", "status": applied, "lastTransitionTime": since, "reason": "", "message": ""});
            let mut binding = Binding {
                status: serde_json::from_value(json!({"conditions": [condition]})).unwrap(),
                ..Binding::default()
            };
            windlass_migrate::upgrade(&mut binding);
            let found = may_have_predecessors(
                &decoded(tracked("new", NOON)),
                &binding,
                NOON.parse().unwrap(),
            );
            assert_eq!(found, expected, "{applied} since {since}");
        }
    }

    #[test]
    fn cluster_awaits_a_hand_over_only_if_nothing_else_fails() {
        // the reasons of the failed objects; the first one differs; a workload fails; the cluster waits
        #[rustfmt::skip]
        let rows = [
            ("FailedToTakeOver", false, false, true),
            ("FailedToTakeOver PreparingToProcess ManifestNotAvailableYet", false, false, true),
            ("FailedToTakeOver", true, false, false),
            ("FailedToTakeOver ManifestNotAvailableYet", false, true, false),
            ("FailedToTakeOver ManifestApplyFailed", false, false, false),
            ("FailedToTakeOver Failed", false, false, false),
            ("NotTakenOver", false, false, false),
            ("PreparingToProcess", false, false, false),
            ("", false, false, false),
        ];
        let condition = |type_, reason| json!({"type": type_, "status": "True", "lastTransitionTime": NOON, "reason": reason, "message": ""});
        for (reasons, differs, fails, expected) in rows {
            let failed = reasons.split_whitespace().map(|reason| {
                json!({"version": "v1", "kind": "Secret", "name": reason, "condition": condition("Applied", reason)})
            });
            let diffed = json!({"version": "v1", "kind": "Secret", "name": "FailedToTakeOver",
                "observationTime": NOON, "firstDiffedObservedTime": NOON});
            let status = json!({"failedPlacements": Value::from_iter(failed),
                "diffedPlacements": Value::from_iter(differs.then_some(diffed)),
                "state": {"failing": fails.then(|| json!({"cause": "CrashLoop", "since": NOON}))}});
            let binding = Binding {
                status: serde_json::from_value(status).unwrap(),
                ..Binding::default()
            };
            assert_eq!(awaits_hand_over(&binding), expected, "{reasons}");
        }
    }

    #[test]
    fn successor_gets_what_nobody_wants_keeps_or_has_named_for_deletion() {
        use Cause::{Deselected, PlacementDeleted, Removed};
        use Protection::{Off, On};
        // kind, cause, protection, what else the hub knows; the successor gets it
        for (kind, cause, protection, fact, expected) in [
            ("ConfigMap", PlacementDeleted, Off, "", true),
            ("Pod", PlacementDeleted, Off, "", true),
            ("ConfigMap", Deselected, On, "", true),
            ("ConfigMap", PlacementDeleted, Off, "deletes data", true),
            (
                "PersistentVolumeClaim",
                PlacementDeleted,
                Off,
                "deletes data",
                false,
            ),
            ("ConfigMap", PlacementDeleted, On, "", false),
            ("ConfigMap", PlacementDeleted, Off, "kept", false),
            ("ConfigMap", PlacementDeleted, Off, "undecided", false),
            ("ConfigMap", Removed, Off, "", false),
        ] {
            let id = ManifestId {
                kind: kind.into(),
                ..ManifestId::default()
            };
            let other = Want::Undecided(ObjectKey::cluster("other"));
            let facts = HubFacts {
                cause,
                wants: Vec::from_iter((fact == "undecided").then_some(other)),
                is_kept: fact == "kept",
                keeps_inherited: false,
                deletes_data: fact == "deletes data",
            };
            assert_eq!(
                goes_to_successor(&id, &facts, protection),
                expected,
                "{kind} {cause:?} {fact}"
            );
        }
    }

    #[test]
    fn same_app_keeps_a_workload_a_claim_or_half_of_its_objects() {
        let manifest = |name: char| {
            let (version, kind, namespace) = match name {
                'n' => ("v1", "Namespace", None),
                'w' => ("apps/v1", "Deployment", Some("n")),
                'p' => ("v1", "PersistentVolumeClaim", Some("n")),
                _ => ("v1", "ConfigMap", Some("n")),
            };
            let metadata = json!({"name": name, "namespace": namespace});
            Arc::new(Manifest::of_snapshot(
                json!({"apiVersion": version, "kind": kind, "metadata": metadata}),
            ))
        };
        let catalog = |names: &str| {
            let manifests = Vec::from_iter(names.chars().map(manifest));
            Catalog::of(&ObjectKey::cluster("shop"), &manifests, &Default::default())
        };
        for (old, new, expected) in [
            ("nwab", "nwcd", true),
            ("npab", "np", true),
            ("nab", "nac", true),
            ("n", "n", true),
            ("nwab", "na", false),
            ("na", "nb", false),
            ("n", "nw", false),
            ("", "n", false),
        ] {
            assert_eq!(
                is_same_app(&catalog(new), &catalog(old)),
                expected,
                "{old} to {new}"
            );
        }
    }
}
