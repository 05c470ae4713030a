//! A hub doesn't start without the fields and rights that it needs, and says what to apply.

use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const WRITE_ROLE: &str = "windlass-hub-write";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        hub_names_the_field_that_a_crd_lacks,
        hub_names_the_rights_that_it_lacks,
        right_in_the_hubs_namespace_does_not_count_for_the_cluster,
        hub_starts_without_the_rights_of_optional_features,
        hub_waits_for_its_api_server,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::with_crds("installed", 0);
    // This also installs the roles.
    drop(fleet.hub_kubeconfig());
    fleet
}

fn assert_refuses(fleet: &Fleet, message: &str) {
    let mut hub = fleet.spawn_hub(&[]);
    eventually("the hub exits", || hub.ended().is_some());
    assert_eq!(hub.ended().and_then(|status| status.code()), Some(1));
    assert!(fleet.log().contains(message), "{}", fleet.log());
}

fn assert_starts(fleet: &Fleet) {
    let count = || fleet.log().matches("the hub is in sync").count();
    let before = count();
    let _hub = fleet.spawn_hub(&["--leader-elect=false"]);
    eventually("the hub starts", || count() > before);
}

/// Leaves only the verbs for reading in the rules that start with one of these resources.
fn only_read(resources: &'static [&str]) -> impl FnMut(&mut Value) {
    move |rule| {
        if resources.iter().any(|it| rule["resources"][0] == *it) {
            rule["verbs"] = json!(["get", "list", "watch"]);
        }
    }
}

fn hub_names_the_field_that_a_crd_lacks(fleet: &mut Fleet) {
    for (crd, field) in [
        (
            "stagedupdateruns.placement.kubernetes-fleet.io",
            "compressedClusters",
        ),
        ("placementclasses.placement.windlass.dev", "lastValidSpec"),
    ] {
        let set = |versions: &Value| {
            let mut live: Value =
                serde_json::from_str(&fleet.kubectl("hub", &format!("get crd {crd} -o json")))
                    .unwrap();
            let before = std::mem::replace(&mut live["spec"]["versions"], versions.clone());
            let replaced = fleet.try_kubectl("hub", "replace -f -", Some(&live.to_string()));
            replaced.map(|_| before).unwrap()
        };
        let versions = fleet.get("hub", &format!("crd {crd}"), "{.spec.versions}");
        let mut versions: Value = serde_json::from_str(&versions).unwrap();
        for version in versions.as_array_mut().unwrap() {
            let status = &mut version["schema"]["openAPIV3Schema"]["properties"]["status"];
            status["properties"].as_object_mut().unwrap().remove(field);
        }
        let before = set(&versions);
        assert_refuses(
            fleet,
            &format!(
                "the installed CRD {crd} lacks the field .status.{field}; update it with: windlass crds | \
                 kubectl apply --server-side --force-conflicts -f -"
            ),
        );
        set(&before);
    }
}

fn hub_names_the_rights_that_it_lacks(fleet: &mut Fleet) {
    let edit = only_read(&["memberclusters/status", "clusterresourceoverrides"]);
    fleet.with_rules("hub", WRITE_ROLE, edit, || {
        assert_refuses(
            fleet,
            "the hub lacks rights on its own cluster: update clusterresourceoverrides, update \
             memberclusters/status, update resourceoverrides; upgrade the chart, or grant them with: kubectl \
             apply --server-side -f deploy/base/rights.yaml",
        );
    });
}

fn right_in_the_hubs_namespace_does_not_count_for_the_cluster(fleet: &mut Fleet) {
    fleet.apply(
        "hub",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding,
          metadata: {name: local, namespace: fleet-system},
          roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin},
          subjects: [{kind: ServiceAccount, name: windlass, namespace: fleet-system}]}",
    );
    fleet.with_rules("hub", WRITE_ROLE, only_read(&["events"]), || {
        assert_refuses(fleet, "own cluster: create events, patch events;");
    });
    fleet.kubectl("hub", "delete rolebinding local -n fleet-system");
}

fn hub_starts_without_the_rights_of_optional_features(fleet: &mut Fleet) {
    let edit = only_read(&["roles", "works", "addoncharts", "placementclasses/status"]);
    fleet.with_rules("hub", WRITE_ROLE, edit, || assert_starts(fleet));
}

fn hub_waits_for_its_api_server(fleet: &mut Fleet) {
    fleet.control("stop", "hub");
    let mut hub = fleet.spawn_hub(&["--leader-elect=false"]);
    eventually("the hub says why it waits", || {
        fleet.log().contains("can't check the installation")
    });
    fleet.control("start", "hub");
    eventually("the hub is ready", || hub.is_ready());
    assert_eq!(hub.ended(), None);
}
