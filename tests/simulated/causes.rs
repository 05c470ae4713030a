//! The rights that the hub needs to find out why a workload fails. The simulation `causes` tests times and costs.

use windlass_tests::{Fleet, Group, eventually, fleets, root, scenarios};

const APP: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: web}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: web}
spec:
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec: {nodeSelector: {disk: none}, containers: [{name: app, image: app}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: web}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: web}]
";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        limited_rights_suffice_to_report_why_a_workload_fails,
        status_names_the_missing_right_to_list_pods after [limited_rights_suffice_to_report_why_a_workload_fails],
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("causes", 1);
    fleet.start_hub();
    let rights = root().join("docs/examples/member-rights.yaml");
    fleet.join_with("member-1", &["--rights", &rights.to_string_lossy()]);
    fleet.apply("hub", APP);
    fleet
}

fn row(fleet: &Fleet) -> String {
    let path = "{.status.placementStatuses[*].conditions[?(@.type==\"Available\")].message}";
    fleet.get("hub", "crp web", path)
}

fn limited_rights_suffice_to_report_why_a_workload_fails(fleet: &Fleet) {
    eventually("the row has the scheduler's message", || {
        row(fleet).starts_with("Deployment web/app can't be scheduled: 0/")
    });
    let roll_up = fleet.get("hub", "crp web", "{.status.conditions}");
    assert!(!roll_up.contains("WorkloadFailing"), "{roll_up}");
    assert!(roll_up.contains("ResourceNotAvailableYet"), "{roll_up}");
}

fn status_names_the_missing_right_to_list_pods(fleet: &Fleet) {
    let role = match windlass_tests::is_pull() {
        true => "clusterrole windlass-agent",
        false => "clusterrole windlass-hub",
    };
    let rules = fleet.get("member-1", role, "{.rules}");
    let rules = rules.replace("\"pods\"", "\"endpoints\"");
    let patch = format!("{{\"rules\": {rules}}}");
    let args = format!("patch {role} --type=merge --patch-file=/dev/stdin");
    fleet.try_kubectl("member-1", &args, Some(&patch)).unwrap();
    eventually("the row names the right", || {
        row(fleet).ends_with("it has no right to list pods on the cluster")
    });
}
