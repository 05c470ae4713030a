//! The commands of docs/operations/move-from-kubefleet.md, on the objects that a real KubeFleet hub has stored.
//!
//! KubeFleet's programs don't run here: its hub is a Pod that sleeps, and its agents are the suites' stand-ins.

use serde_json::json;
use windlass_tests::agents::Agents;
use windlass_tests::nodes::{BUSYBOX, NodeFleet, image};
use windlass_tests::programs::kustomize;
use windlass_tests::{Group, pages, scenarios};

use super::CHART;
use crate::kubefleet::stored::{Objects, changes, load, now_stored};

const HUB: &str = "deploy hub-agent -n fleet-system";

/// The webhook has no server, so it rejects every write to a placement until it is deleted.
const KUBEFLEET: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: hub-agent, namespace: fleet-system}
spec:
  replicas: 2
  selector: {matchLabels: {app: hub-agent}}
  template:
    metadata: {labels: {app: hub-agent}}
    spec:
      terminationGracePeriodSeconds: 2
      containers: [{name: hub-agent, image: 'IMAGE', command: [sh, -c, sleep infinity, sh], args: [--enable-workload=false]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: fleet-validating-webhook-configuration}
webhooks:
  - name: placements.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {service: {name: missing, namespace: fleet-system}}
    rules: [{apiGroups: [placement.kubernetes-fleet.io], apiVersions: ['*'], operations: [UPDATE], resources: ['*/*']}]
";

pub(super) fn tests() -> Group {
    scenarios! { || NodeFleet::up("takeover", 0);
        helm_install_replaces_kubefleet_and_uninstall_restores_it,
    }
    .build()
}

fn helm_install_replaces_kubefleet_and_uninstall_restores_it(fleet: &NodeFleet) {
    fleet.load_image("hub", &image());
    install_kubefleet(fleet);
    let before = delivered(fleet);
    let replicas = || fleet.get("hub", HUB, "{.spec.replicas}");
    let commands = pages::commands("operations/move-from-kubefleet.md");
    let documented = |start: &str| {
        commands
            .iter()
            .find(|line| line.starts_with(start))
            .unwrap()
    };
    let take_over = documented("helm upgrade").replace("windlass deploy/chart", CHART)
        + " --set image.registry= --set flags.allowed-in-namespaced-placements=quota";

    let refused = fleet.run(&format!(
        "! helm install {CHART} --set kubefleet.deployment=other 2>&1"
    ));
    assert!(refused.contains("set kubefleet.takeOver=true"), "{refused}");
    for (flag, expected) in [
        ("enable-workload", "flags.enable-workload"),
        ("typo", "would not start"),
    ] {
        fleet.run(&format!("! {take_over} --set flags.{flag}=true"));
        let why = fleet.get(
            "hub",
            "pods -n fleet-system",
            "{.items[*].status.containerStatuses[0].state.terminated.message}",
        );
        assert!(why.contains(expected), "{why}");
        assert_eq!(replicas(), "2");
    }

    fleet.run(&take_over);
    assert_eq!(replicas(), "0");
    fleet.run("kubectl wait --for=condition=Ready crp/shop crp/blog crp/tools --timeout 2m");
    let status = fleet.run(documented("windlass status"));
    let rows = Vec::from_iter(status.split_whitespace()).join(" ");
    for row in [
        "blog 0 2/2 Ready",
        "shop 1 3/3 Ready",
        "team-a/team-settings 0 2/2 Ready",
        "bank-2-before-prod",
    ] {
        assert!(rows.contains(row), "{status}");
    }
    assert_eq!(changes(&before, &delivered(fleet)), [""; 0]);

    let agents = Agents::start(fleet);
    fleet.run(r#"kubectl patch cm posts -n blog -p '{"data":{"first":"2"}}'; windlass wait blog --timeout 2m"#);
    drop(agents);
    let changed = delivered(fleet);
    assert_ne!(changed, before);

    // Later upgrades can change any flag, and a return to KubeFleet stays possible.
    fleet.run(&format!(
        "{take_over} --set flags.skipped-propagating-namespaces=unused; helm upgrade {CHART} --reset-values"
    ));
    fleet.run(documented("helm uninstall"));
    assert_eq!(replicas(), "2");
    fleet.run(super::ROLLED_OUT);
    assert_eq!(changes(&changed, &delivered(fleet)), [""; 0]);
    assert!(
        !fleet
            .get("hub", "crp", "{.items[*].status.conditions[*].type}")
            .contains("Ready")
    );
}

/// The CRDs belong to another release, and lack a field without which Windlass doesn't start.
fn install_kubefleet(fleet: &NodeFleet) {
    let mut crds = kustomize("crds");
    crds.retain(|crd| {
        crd["spec"]["group"]
            .as_str()
            .unwrap()
            .ends_with("kubernetes-fleet.io")
    });
    for crd in &mut crds {
        if crd["spec"]["names"]["kind"] == "ClusterResourcePlacement" {
            for version in crd["spec"]["versions"].as_array_mut().unwrap() {
                let status = &mut version["schema"]["openAPIV3Schema"]["properties"]["status"];
                status.as_object_mut().unwrap().remove("default").unwrap();
                status["properties"]
                    .as_object_mut()
                    .unwrap()
                    .remove("observedGeneration")
                    .unwrap();
            }
        }
    }
    fleet.run("mkdir -p kubefleet/templates");
    fleet.write(
        "kubefleet/Chart.yaml",
        "{apiVersion: v2, name: hub-agent, version: 0.1.0}",
    );
    fleet.write(
        "kubefleet/templates/crds.yaml",
        &json!({"apiVersion": "v1", "kind": "List", "items": crds}).to_string(),
    );
    fleet.run("helm install hub-agent kubefleet -n default --wait");
    load(fleet);
    fleet.apply(
        "hub",
        "{apiVersion: v1, kind: Namespace, metadata: {name: fleet-system}}",
    );
    fleet.apply("hub", &KUBEFLEET.replace("IMAGE", BUSYBOX));
    fleet.run(super::ROLLED_OUT);
}

/// The fields that agents and KubeFleet's hub act on. While they stay the same, nothing restarts on a member.
fn delivered(fleet: &NodeFleet) -> Objects {
    let mut all = now_stored(fleet);
    all.retain(|_, object| {
        object["apiVersion"]
            .as_str()
            .unwrap()
            .starts_with("placement.")
    });
    for object in all.values_mut() {
        let metadata = &object["metadata"];
        *object = json!({"uid": metadata["uid"], "finalizers": metadata["finalizers"], "spec": object["spec"]});
    }
    all
}
