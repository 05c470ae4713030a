//! `windlass drain`. Real servers take a while to remove an app, so the drain can report its progress. Simulated ones
//! finish before its first poll. The page's commands also need kubectl.

use std::path::{Path, PathBuf};

use windlass_tests::pages::{commands, run};
use windlass_tests::{Fleet, eventually, root};

use super::apps::{app, budget, is_whole, place};

/// A ConfigMap, and a namespaced placement that puts it on one cluster.
const OWN: &str = "
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: own}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: rp, namespace: own}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  policy: {placementType: PickFixed, clusterNames: [member-3]}
";

fn drain(fleet: &Fleet, more: &[&str]) -> Result<String, String> {
    drain_as(fleet, &fleet.kubeconfig("hub"), more)
}

fn drain_as(fleet: &Fleet, hub: &Path, more: &[&str]) -> Result<String, String> {
    let hub = hub.to_string_lossy();
    let mut args = vec!["drain", "member-3", "--hub-kubeconfig", &*hub];
    args.extend(more);
    fleet.windlass(&args)
}

/// An account with too few rights for a drain.
const DRAINER: &str = "
{apiVersion: v1, kind: ServiceAccount, metadata: {name: drainer, namespace: fleet-system}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: drainer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: fleet-drainer}
subjects: [{kind: ServiceAccount, name: drainer, namespace: fleet-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: fleet-drainer}
rules:
- {apiGroups: [cluster.kubernetes-fleet.io], resources: [memberclusters], verbs: [get, list, update]}
- {apiGroups: [placement.kubernetes-fleet.io], resources: [clusterresourceplacements], verbs: [get, list]}
";

/// Checks that a drain without the right to evict doesn't cordon the cluster either. Then grants the documented rights,
/// and returns the account's kubeconfig.
fn without_rights_nothing_is_done(fleet: &Fleet) -> PathBuf {
    fleet.apply("hub", DRAINER);
    let account = fleet.account("drainer");
    let taints = || fleet.get("hub", "cluster member-3", "{.spec.taints}");
    let error = drain_as(fleet, &account, &[]).unwrap_err();
    for words in [
        "nothing was changed",
        "list resourcebindings",
        "create clusterresourceplacementevictions",
    ] {
        assert!(error.contains(words), "{words}: {error}");
    }
    assert_eq!(taints(), "");
    let rights = root().join("docs/examples/drain-rights.yaml");
    fleet.apply("hub", &std::fs::read_to_string(rights).unwrap());
    account
}

/// A busy hub may not answer the evictions before the timeout, so this repeats the drain until it has.
fn a_blocked_drain_times_out(fleet: &Fleet, account: &Path) {
    let blocked = "web: waiting: Eviction is blocked by specified ClusterResourcePlacementDisruptionBudget, \
                   availablePlacements: 3, totalPlacements: 3";
    let mut said = String::new();
    eventually("the drain reports both evictions", || {
        let error = drain_as(fleet, account, &["--timeout", "3s"]).unwrap_err();
        assert!(error.contains("not drained within 3 s"), "{error}");
        println!("{error}");
        said.push_str(&error);
        said.contains("all: evicted") && said.contains(blocked)
    });
    assert!(said.contains("member-3 is cordoned"), "{said}");
}

pub(super) fn drain_lists_remaining_placements_and_can_be_resumed(fleet: &Fleet) {
    place(fleet);
    let tolerant = "{placementType: PickAll, tolerations: [{operator: Exists}]}";
    fleet.apply("hub", &app("tolerant", tolerant));
    let own = "{apiVersion: v1, kind: Namespace, metadata: {name: own}}";
    fleet.apply("member-3", own);
    fleet.apply("hub", own);
    fleet.apply("hub", OWN);
    eventually("both are placed", || {
        is_whole(fleet, "tolerant", 3)
            && fleet.get("member-3", "configmap c -n own", "{.metadata.name}") == "c"
    });
    fleet.apply("hub", &budget("web", "{maxUnavailable: 0}"));
    let account = without_rights_nothing_is_done(fleet);
    a_blocked_drain_times_out(fleet, &account);
    let made = || {
        fleet
            .get("hub", "crpe", "{.items[*].metadata.name}")
            .split(' ')
            .count()
    };
    let before = made();
    fleet.apply("hub", &budget("web", "{maxUnavailable: 1}"));
    let error = drain(fleet, &[]).unwrap_err();
    for words in [
        "web: gone",
        "still there",
        "ClusterResourcePlacement fixed: names its clusters (PickFixed); remove member-3 from",
        "ClusterResourcePlacement tolerant: runs on every cluster and tolerates the taint",
        "ResourcePlacement own/rp: can't be evicted",
    ] {
        assert!(error.contains(words), "{words}: {error}");
    }
    assert_eq!(
        made(),
        before,
        "it went on with the evictions that there were"
    );
    assert_eq!(fleet.get("member-3", "ns all", "{.metadata.name}"), "");
    assert_eq!(
        fleet.get("member-3", "ns fixed", "{.metadata.name}"),
        "fixed"
    );
    fleet.kubectl("hub", "delete crp tolerant");
    let external = app(
        "later",
        "{placementType: PickAll, tolerations: [{operator: Exists}]}\n  strategy: {type: External}",
    );
    fleet.apply("hub", &external);
    eventually("it is scheduled", || {
        let bindings = "crb -l kubernetes-fleet.io/parent-CRP=later";
        fleet
            .get("hub", bindings, "{.items[*].spec.targetCluster}")
            .contains("member-3")
    });
    let text = drain_as(fleet, &account, &["--ignore-fixed", "--ignore-namespaced"]).unwrap();
    for words in [
        "ResourcePlacement own/rp",
        "ClusterResourcePlacement later: is scheduled to member-3, but not deployed there",
    ] {
        assert!(text.contains(words), "{words}: {text}");
    }
    fleet.kubectl("hub", "delete crp later");
    let (hub, name) = (fleet.kubeconfig("hub"), "member-3");
    let hub = hub.to_string_lossy();
    fleet
        .windlass(&["uncordon", name, "--hub-kubeconfig", &hub])
        .unwrap();
    assert_eq!(fleet.get("hub", "cluster member-3", "{.spec.taints}"), "");
    for placement in ["web", "all"] {
        eventually("what wants the cluster comes back", || {
            is_whole(fleet, placement, 3)
        });
    }
    fleet.kubectl("hub", "delete crp fixed");
    fleet.kubectl("hub", "delete rp rp -n own");
}

pub(super) fn documented_commands_drain_a_cluster(fleet: &Fleet) {
    let mut said = String::new();
    for command in commands("operations/drain-a-cluster.md") {
        said.push_str(&run(fleet, &command));
    }
    for words in [
        "web: gone",
        "all: gone",
        "member-3 is drained: 2 placements evicted, nothing is left",
        "member-3 is not cordoned",
    ] {
        assert!(said.contains(words), "{words}: {said}");
    }
}
