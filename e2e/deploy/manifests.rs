//! Checks of the manifests that need no cluster.

use serde_json::Value;
use windlass_tests::programs::kustomize;
use windlass_tests::{Group, scenarios};

use super::Overlay;

pub(super) fn tests() -> Group {
    scenarios! {
        no_write_right_has_a_wildcard,
        monitoring_approvers_and_guard_rails_are_optional,
    }
    .build()
}

fn no_write_right_has_a_wildcard() {
    const READS: [&str; 3] = ["get", "list", "watch"];
    let objects = kustomize("deploy");
    let roles: Vec<&Value> = objects
        .iter()
        .filter(|object| object["kind"] == "ClusterRole" || object["kind"] == "Role")
        .collect();
    assert_eq!(
        roles.len(),
        6,
        "write, read, what agents get, those of two namespaces, the bypass"
    );
    for rule in roles
        .iter()
        // The agents' role has wildcards for the networking kinds of another project. It is checked below.
        .filter(|role| role["metadata"]["name"] != "windlass-hub-agents")
        .flat_map(|role| role["rules"].as_array().unwrap())
    {
        let list = |field: &str| -> Vec<&str> {
            rule[field]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .collect()
        };
        let is_read = list("verbs").iter().all(|verb| READS.contains(verb));
        let is_wild = ["apiGroups", "resources", "verbs"]
            .iter()
            .any(|field| list(field).contains(&"*"));
        assert!(is_read || !is_wild, "{rule}");
    }
    let agents = roles
        .iter()
        .find(|role| role["metadata"]["name"] == "windlass-hub-agents");
    for rule in agents.unwrap()["rules"].as_array().unwrap() {
        let groups: Vec<&str> = rule["apiGroups"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .collect();
        assert!(!groups.contains(&"*"), "{rule}");
        let is_wild = ["resources", "verbs"].iter().any(|field| {
            let list = rule[field].as_array().into_iter().flatten();
            list.filter_map(Value::as_str).any(|one| one == "*")
        });
        assert!(
            !is_wild || groups == ["networking.fleet.azure.com"],
            "{rule}"
        );
        let is_core = groups.contains(&"");
        assert!(
            !is_core || rule["resources"] == serde_json::json!(["events"]),
            "{rule}"
        );
    }
}

fn monitoring_approvers_and_guard_rails_are_optional() {
    let kinds = |text: &str| -> Vec<String> {
        let overlay = Overlay::new("monitoring", text);
        kustomize(&overlay.0)
            .iter()
            .map(|object| object["kind"].as_str().unwrap().to_owned())
            .collect()
    };
    let has = |kinds: &[String], kind: &str| kinds.iter().any(|known| known == kind);
    let plain = kinds("resources: [../../deploy]\n");
    assert!(!has(&plain, "PodMonitor") && has(&plain, "ValidatingAdmissionPolicy"));
    // Not every API server serves MutatingAdmissionPolicy.
    assert!(!has(&plain, "MutatingAdmissionPolicy"));
    let recorded = kinds("resources: [../../deploy, ../../deploy/approvers]\n");
    assert!(has(&recorded, "MutatingAdmissionPolicy"));
    let monitored = kinds("resources: [../../deploy]\ncomponents: [../../deploy/monitoring]\n");
    assert!(has(&monitored, "PodMonitor"));
    let bare = kinds("resources: [../../crds, ../../deploy/base]\n");
    assert!(has(&bare, "Deployment") && !has(&bare, "ValidatingAdmissionPolicy"));
}
