//! Which clusters change while the current version of an override has no snapshot.

use std::slice::from_ref;
use std::sync::Arc;

use kube_core::ResourceExt;

use super::bindings::{Fleet, is_quiet, snapshot};
use super::overrides::{cro, named, resolved, rolling, rule, say_refused};
use crate::overrides::missing::{Pending, StoreFailure};
use crate::overrides::permission::must_wait;
use crate::overrides::resolved::Resolved;
use crate::overrides::version::Version;
use crate::render::Refusal;

/// The decisions while the current version of an override has no snapshot.
fn pending(version: Version, trouble: StoreFailure, named: &[Version]) -> Resolved {
    let resolved = resolved(&[], named);
    resolved.with_pending(vec![Pending { version, trouble }])
}

#[test]
fn affected_cluster_waits_until_the_override_has_a_snapshot() {
    let v0 = cro("o-0", &[rule(&["a"], "1"), rule(&["c"], "1")]);
    let v1 = cro("o-1", &[rule(&["a"], "2")]);
    for trouble in [
        StoreFailure::None,
        StoreFailure::ForNow("outage".to_owned()),
    ] {
        let mut fleet = rolling();
        fleet.overrides = resolved(from_ref(&v0), &[]);
        fleet.carry_out();
        fleet.report(&["a", "b", "c"]);
        // The override changed, and so did the content.
        fleet.latest = snapshot(1);
        fleet.overrides = pending(v1.clone(), trouble.clone(), from_ref(&v0));
        // Where the new version has no effect, clusters are updated one by one. This includes clusters where it no
        // longer has an effect.
        for next in ["b", "c"] {
            let plan = fleet.carry_out();
            assert_eq!(plan.replace.len(), 1, "{next} {trouble:?}");
            assert!(plan.held.contains(&fleet.live["a"].name_any()));
            fleet.report(&[next]);
        }
        let plan = fleet.plan();
        assert!(
            is_quiet(&plan),
            "neither old override with new content nor new content without"
        );
        assert_eq!(plan.held.len(), 1);
        assert_eq!(named(&fleet), ["a: o-0", "b: ", "c: "]);
        assert_eq!(notes(&fleet).len(), 1, "{trouble:?}");
        fleet.overrides = resolved(from_ref(&v1), from_ref(&v0));
        assert_eq!(fleet.carry_out().replace.len(), 1);
        assert_eq!(fleet.shown()[0], "a Bound p-1-snapshot");
        assert_eq!(named(&fleet)[0], "a: o-1");
        assert_eq!(notes(&fleet), [""; 0]);
    }
}

fn notes(fleet: &Fleet) -> Vec<String> {
    let bindings: Vec<_> = fleet.live.values().cloned().map(Arc::new).collect();
    fleet.overrides.notes(&bindings)
}

/// A user who can write overrides but no snapshots, or too large ones, can block only the clusters that the override
/// would change anyway.
#[test]
fn unstored_override_does_not_block_unaffected_clusters() {
    let v0 = cro("o-0", &[rule(&["a", "b"], "1"), rule(&["c"], "9")]);
    let nowhere = cro("p-0", &[rule(&["x"], "1")]);
    let elsewhere = cro("o-1", &[rule(&["a", "b"], "1"), rule(&["x"], "9")]);
    for (version, trouble, after) in [
        (&nowhere, StoreFailure::None, ["a: o-0", "b: o-0", "c: o-0"]),
        (&nowhere, refusal(), ["a: o-0", "b: o-0", "c: o-0"]),
        // Where the effect is the same as before, the earlier version is sufficient.
        (&elsewhere, StoreFailure::None, ["a: o-0", "b: o-0", "c: "]),
        (&elsewhere, refusal(), ["a: o-0", "b: o-0", "c: "]),
    ] {
        let mut fleet = rolling();
        fleet.overrides = resolved(from_ref(&v0), &[]);
        fleet.carry_out();
        fleet.report(&["a", "b", "c"]);
        fleet.latest = snapshot(1);
        let current: &[Version] = match version.parent() == v0.parent() {
            true => &[],
            false => from_ref(&v0),
        };
        let waits = Pending {
            version: version.clone(),
            trouble,
        };
        fleet.overrides = resolved(current, from_ref(&v0)).with_pending(vec![waits]);
        for next in ["a", "b", "c"] {
            assert_eq!(fleet.carry_out().replace.len(), 1, "{next} {version:?}");
            fleet.report(&[next]);
        }
        assert_eq!(named(&fleet), after);
        assert_eq!(notes(&fleet), [""; 0]);
        assert!(is_quiet(&fleet.plan()));
    }
}

fn refusal() -> StoreFailure {
    StoreFailure::Refused("exceeded quota".to_owned())
}

/// Simulates delivery to a cluster. Returns the errors about missing override snapshots.
fn deliver(fleet: &mut Fleet, cluster: &str) -> Vec<String> {
    let versions = fleet.overrides.versions(&fleet.live[cluster].spec);
    let missing: Vec<String> = versions
        .iter()
        .filter_map(|version| version.as_ref().err().map(ToString::to_string))
        .collect();
    if missing.is_empty() {
        fleet.report(&[cluster]);
    } else {
        say_refused(fleet, cluster, &Refusal::Override(missing.join("; ")));
    }
    missing
}

/// A version that the server rejects is treated like one that can't be applied.
#[test]
fn rejected_override_snapshot_stops_only_the_affected_clusters() {
    let v0 = cro("o-0", &[rule(&["a"], "1")]);
    let v1 = cro("o-1", &[rule(&["a"], "2")]);
    let mut fleet = rolling();
    fleet.overrides = resolved(from_ref(&v0), &[]);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.latest = snapshot(1);
    fleet.overrides = pending(v1.clone(), refusal(), from_ref(&v0));
    let mut said = Vec::new();
    for _ in 0..3 {
        let plan = fleet.carry_out();
        assert_eq!(plan.replace.len(), 1);
        let cluster = plan.replace[0].spec.target_cluster.clone();
        said.append(&mut deliver(&mut fleet, &cluster));
    }
    assert!(is_quiet(&fleet.plan()));
    assert_eq!(named(&fleet), ["a: o-1", "b: ", "c: "]);
    assert_eq!(said.len(), 1, "{said:?}");
    for part in ["ClusterResourceOverride o", "exceeded quota"] {
        assert!(said[0].contains(part), "{said:?}");
        assert!(notes(&fleet)[0].contains(part), "{:?}", notes(&fleet));
    }
    // After a crash, the rejection is not known yet. Nothing changes or is reverted.
    fleet.overrides = pending(v1.clone(), StoreFailure::None, &[]);
    assert!(is_quiet(&fleet.plan()));
    // The snapshot is finally stored. Delivery still waits until the rollout permits its effect.
    fleet.overrides = resolved(from_ref(&v1), &[]);
    let would = fleet.overrides.effect(&fleet.live["a"].spec).unwrap();
    assert!(must_wait(&fleet.live["a"], would));
    assert_eq!(fleet.carry_out().replace.len(), 1);
    assert!(!must_wait(&fleet.live["a"], would));
    assert_eq!(deliver(&mut fleet, "a"), [""; 0]);
    assert!(is_quiet(&fleet.plan()));
}

#[test]
fn unstored_override_does_not_block_first_delivery_to_other_clusters() {
    for (trouble, bound) in [(StoreFailure::None, 2), (refusal(), 3)] {
        let mut fleet = rolling();
        fleet.overrides = pending(cro("o-0", &[rule(&["a"], "1")]), trouble.clone(), &[]);
        fleet.carry_out();
        let shown = fleet.shown();
        let is_bound = |shown: &&String| shown.contains(" Bound ");
        assert_eq!(shown.iter().filter(is_bound).count(), bound, "{shown:?}");
        for cluster in ["b", "c"] {
            deliver(&mut fleet, cluster);
        }
        if trouble == StoreFailure::None {
            // A cluster without content is not available.
            continue;
        }
        deliver(&mut fleet, "a");
        // The next content is also rolled out, and the cluster that failed gets another chance.
        fleet.latest = snapshot(1);
        let mut moved = Vec::new();
        while let Some(next) = fleet.carry_out().replace.first() {
            moved.push(next.spec.target_cluster.clone());
            deliver(&mut fleet, &next.spec.target_cluster.clone());
        }
        for cluster in ["b", "c"] {
            assert!(moved.iter().any(|moved| moved == cluster), "{moved:?}");
        }
        assert!(moved.len() < 4, "{moved:?}");
    }
}
