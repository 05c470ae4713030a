//! Windlass takes over the objects that a KubeFleet hub has stored, and hands them back. Neither causes a rollout.

mod rules;
pub(crate) mod stored;

use std::collections::BTreeMap;

use windlass_tests::{Fleet, Group, eventually, root, scenarios};

use self::rules::{is_latest_of, is_policy_of, latest};
use self::stored::{Objects, changes, load, now_stored};

/// The limit on the writes of the first start: one for each Work and each status, two for each of the seven logs and of
/// the three ledgers, and the agents' rights.
const MOST_WRITES: u64 = 90 + 2 * 7 + 2 * 3;
/// One of the stored ResourceEnvelopes contains a ResourceQuota.
const FLAGS: [&str; 1] = ["--allowed-in-namespaced-placements=quota"];

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { || Fleet::up("kubefleet", 0);
            crds_replace_those_of_another_field_manager,
            taking_over_from_kubefleet_causes_no_rollout after [crds_replace_those_of_another_field_manager],
            hub_restart_writes_nothing after [taking_over_from_kubefleet_causes_no_rollout],
            new_snapshots_have_the_hashes_that_kubefleet_expects after [taking_over_from_kubefleet_causes_no_rollout],
            new_snapshots_skip_names_that_bindings_still_use after [taking_over_from_kubefleet_causes_no_rollout],
        }
        .build(),
    ]
}

/// The CRDs replace those of another field manager, and applying them again changes nothing.
fn crds_replace_those_of_another_field_manager(fleet: &Fleet) {
    let crds = root().join("crds");
    let apply = |how: &str| fleet.kubectl("hub", &format!("apply {how} -k {}", crds.display()));
    let installed = fleet.windlass(&["crds"]).unwrap();
    // Simulate another version, whose CRDs have an extra short name.
    let other = installed.replace("    shortNames:\n", "    shortNames:\n    - other\n");
    assert_ne!(other, installed);
    let helm = "apply --server-side --field-manager=helm -f -";
    fleet.try_kubectl("hub", helm, Some(&other)).unwrap();
    apply("--server-side --force-conflicts");
    apply("");
    let again = apply("");
    let changed: Vec<&str> = again
        .lines()
        .filter(|line| !line.ends_with(" unchanged"))
        .collect();
    assert_eq!(changed, [""; 0]);
    apply("--server-side");
}

/// Sums the write counters by `verb resource`.
fn counts(lines: &[String]) -> BTreeMap<String, u64> {
    let label = |line: &str, key: &str| -> String {
        let value = line.split_once(&format!("{key}=\""));
        let value = value.and_then(|(_, rest)| rest.split_once('"'));
        value.map_or(String::new(), |(value, _)| value.to_owned())
    };
    let mut counts = BTreeMap::new();
    for line in lines {
        let number: f64 = line.rsplit(' ').next().unwrap().parse().unwrap();
        let what = format!("{} {}", label(line, "verb"), label(line, "resource"));
        *counts.entry(what).or_insert(0) += number as u64;
    }
    counts
}

fn taking_over_from_kubefleet_causes_no_rollout(fleet: &mut Fleet) {
    load(fleet);
    let before = now_stored(fleet);
    fleet.start_hub_with(&FLAGS);
    let writes = counts(&fleet.settled(|_| true));
    let total: u64 = writes.values().sum();
    println!("{total} writes: {writes:#?}");
    assert!(total <= MOST_WRITES, "{total} writes: {writes:#?}");
    let after = now_stored(fleet);
    for (name, old) in &before {
        let new = &after[name];
        assert_eq!(new["metadata"]["uid"], old["metadata"]["uid"], "{name}");
        assert_eq!(new["spec"], old["spec"], "{name}");
    }
    let unexpected: Vec<String> = changes(&before, &after)
        .into_iter()
        .filter(|change| !is_expected(change))
        .collect();
    assert_eq!(unexpected, [""; 0]);
}

/// Whether a change has a known reason. Windlass rewrites statuses. It annotates Works with their content and
/// placement, snapshots of the strategy External as rolled out, and bindings with what their overrides may do. Placements
/// with runs or several versions get a ledger. Agents get the rights that they need, including the bypass of the guard
/// rails.
fn is_expected(change: &str) -> bool {
    let (name, paths) = change.split_once(": ").unwrap();
    let kind = name.split(' ').next().unwrap();
    name.contains("fleet-system")
        || name.contains("windlass-secrets")
        || paths.split(", ").all(|path| match kind {
            "Work" => [
                "written",
                "placement-uid",
                "objects",
                "namespaces",
                "in-namespaces",
            ]
            .iter()
            .any(|mark| path == format!("/metadata/annotations/windlass.dev/{mark}")),
            "ClusterResourceSnapshot" | "ResourceSnapshot" => {
                path == "/metadata/annotations/windlass.dev/rolled-out"
            }
            "ClusterSchedulingPolicySnapshot" | "SchedulingPolicySnapshot" => {
                path == "/metadata/annotations/windlass.dev/ledger" || path.starts_with("/status/")
            }
            "ClusterResourcePlacement" | "ResourcePlacement" if path == "/metadata/annotations" => {
                ["bank", "shop", "team-staged"]
                    .iter()
                    .any(|it| name.ends_with(it))
            }
            "RoleBinding" if path == "new" => name.contains("/fleet-guard-rails-"),
            "Role" | "RoleBinding" => path == "/metadata/labels" || path == "/rules",
            "ClusterResourcePlacementStatus" => !path.ends_with("/uid"),
            "ClusterResourceBinding" if path == "/metadata/annotations" => name.contains(" shop-"),
            _ => path.starts_with("/status/"),
        })
}

fn hub_restart_writes_nothing(fleet: &mut Fleet) {
    let before = now_stored(fleet);
    fleet.kill_hub();
    fleet.start_hub_with(&FLAGS);
    let writes = counts(&fleet.settled(|_| true));
    assert_eq!(writes, BTreeMap::new());
    assert_eq!(changes(&before, &now_stored(fleet)), [""; 0]);
}

fn new_snapshots_have_the_hashes_that_kubefleet_expects(fleet: &Fleet) {
    let posts = ["namespace blog", "configmap posts -n blog"];
    assert!(is_latest_of(fleet, "blog", &posts), "as KubeFleet left it");
    let edit = r#"patch configmap posts -n blog --type=merge -p {"data":{"first":"2"}}"#;
    fleet.kubectl("hub", edit);
    eventually("the blog has a new version", || {
        !fleet
            .get("hub", "crs blog-1-snapshot", "{.metadata.uid}")
            .is_empty()
            && fleet.get("hub", "crp blog", "{.status.observedResourceIndex}") == "1"
    });
    assert!(is_latest_of(fleet, "blog", &posts), "as we left it");
    let names = r#"["kind-cluster-1","kind-cluster-2","kind-cluster-3"]"#;
    let edit = format!(
        r#"patch crp tools --type=merge -p {{"spec":{{"policy":{{"clusterNames":{names}}}}}}}"#
    );
    fleet.kubectl("hub", &edit);
    let policy = format!(r#"{{"placementType":"PickFixed","clusterNames":{names}}}"#);
    eventually("the tools have a new policy", || {
        !fleet
            .get("hub", "csps tools-1", "{.status.conditions}")
            .is_empty()
    });
    assert!(is_policy_of(fleet, "tools", &policy));
}

/// Simulates a restore into a new hub. The placement has a new UID, so the garbage collector deletes its snapshots, and
/// the bindings name snapshots that are gone.
fn new_snapshots_skip_names_that_bindings_still_use(fleet: &mut Fleet) {
    fleet.kill_hub();
    let of = "-l kubernetes-fleet.io/parent-CRP=bank";
    let bindings = |fleet: &Fleet| -> Objects {
        let mut all = now_stored(fleet);
        all.retain(|name, _| name.starts_with("ClusterResourceBinding bank-"));
        for binding in all.values_mut() {
            *binding = binding["spec"].clone();
        }
        all
    };
    let before = bindings(fleet);
    fleet.kubectl("hub", &format!("delete crs,csps {of}"));
    fleet.start_hub_with(&FLAGS);
    let exists = |what: &str| !fleet.get("hub", what, "{.metadata.uid}").is_empty();
    eventually("numbers go on above those that are named", || {
        exists("crs bank-2-snapshot") && exists("csps bank-1")
    });
    let edit = r#"patch configmap rates -n bank --type=merge -p {"data":{"rate":"3"}}"#;
    fleet.kubectl("hub", edit);
    eventually("there is a new version", || exists("crs bank-3-snapshot"));
    drop(fleet.settled(|_| true));
    for kind in ["crs", "csps"] {
        assert_eq!(
            latest(fleet, kind, "bank")["metadata"]["name"],
            match kind {
                "crs" => "bank-3-snapshot",
                _ => "bank-1",
            }
        );
    }
    let after = bindings(fleet);
    let moved: Vec<String> = changes(&before, &after)
        .into_iter()
        .filter(|change| change.contains("resourceSnapshotName"))
        .collect();
    assert_eq!(moved, [""; 0], "nothing goes out without a run");
}
