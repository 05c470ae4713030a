//! When a policy makes a new snapshot, and which snapshots are kept.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::ByteString;
use kube_core::ResourceExt;
use windlass_api::labels;
use windlass_api::placement::{PlacementPolicy, PlacementType};
use windlass_api::scoped::PolicySnapshot;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::snapshot::{PolicySnapshotSpec, PolicySnapshotStatus};

use crate::planner::observed_state::ObservedState;
use crate::planner::policy::{PolicyPlan, decided_generation, plan};

fn pick_n(number: i32) -> PlacementPolicy {
    PlacementPolicy {
        placement_type: Some(PlacementType::PickN),
        number_of_clusters: Some(number),
        ..Default::default()
    }
}

fn fixed(names: &[&str]) -> PlacementPolicy {
    PlacementPolicy {
        placement_type: Some(PlacementType::PickFixed),
        cluster_names: Some(names.iter().map(|name| (*name).to_owned()).collect()),
        ..Default::default()
    }
}

/// The observed state of a placement whose bindings refer to the policy snapshots in `named`.
fn observed_state(
    policy: Option<&PlacementPolicy>,
    generation: i64,
    policies: &[Arc<PolicySnapshot>],
    limit: usize,
    named: &[&str],
) -> ObservedState {
    let mut placement = Placement::new("p", Default::default());
    placement.metadata.uid = Some("u".to_owned());
    placement.metadata.generation = Some(generation);
    placement.spec.policy = policy.cloned();
    placement.spec.revision_history_limit = Some(i32::try_from(limit).unwrap());
    let binding = |name: &&str| {
        let mut binding = Binding::new("b", Default::default());
        (*name).clone_into(&mut binding.spec.scheduling_policy_snapshot_name);
        Arc::new(binding)
    };
    ObservedState {
        policies: policies.to_vec(),
        bindings: named.iter().map(binding).collect(),
        ..ObservedState::of(Arc::new(placement), Timestamp::UNIX_EPOCH)
    }
}

/// Plans each policy in turn. Carries out every plan except the last one, which it returns.
fn last_plan(
    policies: &[Option<PlacementPolicy>],
    limit: usize,
) -> (Vec<Arc<PolicySnapshot>>, PolicyPlan) {
    let mut store: Vec<Arc<PolicySnapshot>> = Vec::new();
    for (policy, generation) in policies.iter().zip(1..) {
        let plan = plan(&observed_state(
            policy.as_ref(),
            generation,
            &store,
            limit,
            &[],
        ));
        if generation == policies.len() as i64 {
            return (store, plan);
        }
        let replaced = |name: &str| plan.update.iter().find(|new| new.name_any() == name);
        store = store
            .into_iter()
            .filter(|old| {
                plan.expired
                    .iter()
                    .all(|gone| gone.name_any() != old.name_any())
            })
            .map(|old| replaced(&old.name_any()).cloned().map_or(old, Arc::new))
            .chain(plan.create.clone().map(Arc::new))
            .collect();
    }
    unreachable!("a table row has a policy")
}

#[test]
fn policy_changes_other_than_scaling_create_a_snapshot() {
    struct Row {
        what: &'static str,
        policies: Vec<Option<PlacementPolicy>>,
        latest: &'static str,
        created: bool,
    }
    let rows = [
        Row {
            what: "no policy is one, too",
            policies: vec![None],
            latest: "p-0",
            created: true,
        },
        Row {
            what: "scaling PickN changes it in place",
            policies: vec![Some(pick_n(1)), Some(pick_n(3))],
            latest: "p-0",
            created: false,
        },
        Row {
            what: "other clusters are a new one",
            policies: vec![Some(fixed(&["a"])), Some(fixed(&["b"]))],
            latest: "p-1",
            created: true,
        },
        Row {
            what: "going back is a new one",
            policies: vec![Some(fixed(&["a"])), None, Some(fixed(&["a"]))],
            latest: "p-2",
            created: true,
        },
    ];
    for row in rows {
        let (_, plan) = last_plan(&row.policies, 10);
        assert_eq!(plan.latest, row.latest, "{}", row.what);
        assert_eq!(plan.create.is_some(), row.created, "{}", row.what);
    }
}

#[test]
fn policy_snapshot_used_by_a_binding_does_not_expire() {
    let policies = [Some(fixed(&["a"])), Some(fixed(&["b"]))];
    let (store, _) = last_plan(&policies, 1);
    for (named, expired) in [(None, 1), (Some("p-0"), 0), (Some("p-1"), 1)] {
        let named: Vec<&str> = named.into_iter().collect();
        let observed = observed_state(policies[1].as_ref(), 2, &store, 1, &named);
        assert_eq!(plan(&observed).expired.len(), expired, "{named:?}");
    }
}

/// A snapshot from another hub or an earlier version stays the latest. After a restore, no name is used twice.
#[test]
fn policy_snapshot_from_kubefleet_or_an_earlier_release_is_reused() {
    let stored = |policy: Option<PlacementPolicy>, hash: &str| {
        let spec = PolicySnapshotSpec {
            policy,
            policy_hash: ByteString(hash.as_bytes().to_vec()),
        };
        let mut snapshot = PolicySnapshot::new("p-0", spec);
        let index = (labels::POLICY_INDEX.to_owned(), "0".to_owned());
        snapshot.labels_mut().extend([index]);
        vec![Arc::new(snapshot)]
    };
    // KubeFleet's hash for PickN, with any number.
    let kubefleet = "479f405eb7808cfc58366b2648680a3a815ef914fe6756ae8df0d6f74885416a";
    let rows = [
        (
            "KubeFleet's",
            stored(Some(pick_n(2)), kubefleet),
            &[][..],
            "p-0",
        ),
        ("by its hash", stored(None, kubefleet), &[], "p-0"),
        (
            "an earlier version's",
            stored(Some(pick_n(0)), "earlier"),
            &[],
            "p-0",
        ),
        (
            "another policy's",
            stored(Some(fixed(&["a"])), "x"),
            &[],
            "p-1",
        ),
        ("none, and none is named", vec![], &["q-7", ""], "p-0"),
        ("none, and one is named", vec![], &["p-7", "p-3"], "p-8"),
    ];
    for (what, snapshots, named, latest) in rows {
        let plan = plan(&observed_state(Some(&pick_n(3)), 1, &snapshots, 10, named));
        assert_eq!(plan.latest, latest, "{what}");
        assert_eq!(
            plan.create.is_none(),
            latest == "p-0" && !snapshots.is_empty(),
            "{what}"
        );
        if let Some(new) = plan.create {
            assert_eq!(new.spec.policy_hash.0, kubefleet.as_bytes(), "{what}");
        }
    }
}

#[test]
fn scaling_pick_n_updates_the_snapshot_annotations_once() {
    let (_, plan) = last_plan(&[Some(pick_n(1)), Some(pick_n(3))], 10);
    let changed = &plan.update[0];
    assert_eq!(changed.annotations()[labels::NUMBER_OF_CLUSTERS], "3");
    assert_eq!(changed.annotations()[labels::PLACEMENT_GENERATION], "2");
    let settled = [Arc::new(changed.clone())];
    let again =
        crate::planner::policy::plan(&observed_state(Some(&pick_n(3)), 2, &settled, 10, &[]));
    assert!(again.create.is_none() && again.update.is_empty() && again.expired.is_empty());
}

#[test]
fn one_policy_snapshot_is_latest_and_old_ones_expire() {
    let policies: Vec<_> = ["a", "b", "c", "d"]
        .iter()
        .map(|name| Some(fixed(&[name])))
        .collect();
    let (store, plan) = last_plan(&policies, 2);
    let latest: Vec<_> = store
        .iter()
        .filter(|snapshot| snapshot.labels()[labels::IS_LATEST_SNAPSHOT] == "true")
        .map(|snapshot| snapshot.name_any())
        .collect();
    assert_eq!(latest, ["p-2"]);
    assert_eq!(store.len(), 2);
    let expired: Vec<_> = plan
        .expired
        .iter()
        .map(|snapshot| snapshot.name_any())
        .collect();
    assert_eq!(expired, ["p-1"]);
    assert_eq!(plan.update[0].labels()[labels::IS_LATEST_SNAPSHOT], "false");
}

#[test]
fn decided_generation_comes_from_the_newest_snapshot_with_a_status() {
    let snapshot = |name: &str, index: &str, decided: Option<i64>| {
        let mut snapshot = PolicySnapshot::new(name, Default::default());
        snapshot
            .labels_mut()
            .insert(labels::POLICY_INDEX.to_owned(), index.to_owned());
        snapshot.status = decided.map(|generation| PolicySnapshotStatus {
            observed_crp_generation: generation,
            ..Default::default()
        });
        Arc::new(snapshot)
    };
    for (what, snapshots, expected) in [
        ("nothing was decided", vec![], None),
        ("nor written", vec![snapshot("p-0", "0", None)], None),
        (
            "the newest is not decided for yet",
            vec![snapshot("p-0", "0", Some(3)), snapshot("p-1", "1", None)],
            Some(3),
        ),
        (
            "by number, not by name",
            vec![
                snapshot("p-10", "10", Some(12)),
                snapshot("p-9", "9", Some(11)),
            ],
            Some(12),
        ),
    ] {
        assert_eq!(decided_generation(&snapshots), expected, "{what}");
    }
}
