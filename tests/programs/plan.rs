//! `windlass plan` predicts what the hub does, and writes nothing.

mod deletions;
mod gates;

use std::path::PathBuf;

use serde_json::Value;
use windlass_tests::manifests::Placement;
use windlass_tests::pages::run;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: web}}";

fn config(version: u8) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: web}}, data: {{v: '{version}'}}}}"
    )
}

fn placement(number: u8) -> String {
    let policy = format!("policy: {{placementType: PickN, numberOfClusters: {number}}}");
    Placement::new("web")
        .spec(&policy)
        .strategy("rollingUpdate: {maxUnavailable: 1}")
        .yaml()
        .replace("/v1beta1", "/v1")
}

fn file(fleet: &Fleet, name: &str, text: &str) -> PathBuf {
    let path = fleet.kubeconfig(name);
    std::fs::write(&path, text).unwrap();
    path
}

fn plan(fleet: &Fleet, args: &[&str]) -> Result<String, String> {
    let hub = fleet.kubeconfig("hub");
    let mut all = vec!["plan", "--kubeconfig", hub.to_str().unwrap()];
    all.extend(args);
    fleet.windlass(&all)
}

fn json(fleet: &Fleet, args: &[&str]) -> Value {
    let mut all = args.to_vec();
    all.extend(["-o", "json"]);
    let told: Value = serde_json::from_str(&plan(fleet, &all).unwrap()).unwrap();
    let sent = told["requests"].as_object().unwrap();
    assert!(!sent.is_empty());
    for verb in sent.keys() {
        assert!(
            matches!(verb.as_str(), "get" | "list" | "watch"),
            "{sent:?}"
        );
    }
    told
}

/// `NAME FATE` for each cluster in the plan.
fn fates(told: &Value) -> Vec<String> {
    let clusters = told["decided"]["clusters"].as_array().unwrap();
    let of = |c: &Value| {
        format!(
            "{} {}",
            c["name"].as_str().unwrap(),
            c["fate"].as_str().unwrap()
        )
    };
    let mut fates: Vec<String> = clusters.iter().map(of).collect();
    fates.sort();
    fates
}

/// `KIND NAME, …` for each step of the rollout.
fn steps(told: &Value) -> Vec<String> {
    let steps = told["decided"]["rollout"]["steps"].as_array().unwrap();
    let step = |step: &Value| {
        let changes = step.as_array().unwrap().iter();
        let text = |c: &Value| {
            format!(
                "{} {}",
                c["kind"].as_str().unwrap(),
                c["cluster"].as_str().unwrap()
            )
        };
        changes.map(text).collect::<Vec<_>>().join(", ")
    };
    steps.iter().map(step).collect()
}

fn available(fleet: &Fleet, index: &str) -> bool {
    let path = "{.status.conditions[?(@.type==\"ClusterResourcePlacementAvailable\")].status}";
    let generation = fleet.get("hub", "crp web", "{.metadata.generation}");
    let observed =
        "{.status.conditions[?(@.type==\"ClusterResourcePlacementScheduled\")].observedGeneration}";
    fleet.get("hub", "crp web", observed) == generation
        && fleet.get("hub", "crp web", path) == "True"
        && fleet.get("hub", "crp web", "{.status.observedResourceIndex}") == index
}

/// The bindings' clusters, in the order of the bindings' last writes.
fn by_last_write(fleet: &Fleet) -> Vec<String> {
    let text = fleet.kubectl("hub", "get clusterresourcebindings -o json");
    let list: Value = serde_json::from_str(&text).unwrap();
    let mut all: Vec<(u64, String)> = list["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|binding| {
            let text = |path: &str| binding.pointer(path).unwrap().as_str().unwrap();
            let version = text("/metadata/resourceVersion").parse().unwrap();
            (version, text("/spec/targetCluster").to_owned())
        })
        .collect();
    all.sort();
    all.into_iter().map(|(_, cluster)| cluster).collect()
}

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            plan_predicts_the_clusters_and_status_of_a_new_placement,
            plan_predicts_the_rollout_order_of_a_change after [
                plan_predicts_the_clusters_and_status_of_a_new_placement,
            ],
            plan_reports_the_same_errors_as_the_hub after [plan_predicts_the_clusters_and_status_of_a_new_placement],
            plan_supports_namespaced_placements after [plan_predicts_the_clusters_and_status_of_a_new_placement],
            plan_shows_the_manifests_with_overrides_applied after [plan_predicts_the_rollout_order_of_a_change],
            plan_shows_what_a_terminating_placement_removes after [plan_predicts_the_rollout_order_of_a_change],
        }
        .build(),
        deletions::tests(),
        gates::tests(),
    ]
}

fn set_up() -> Fleet {
    fleet_of("plan", 3)
}

fn fleet_of(suite: &str, members: usize) -> Fleet {
    let mut fleet = fleets::with_crds(suite, members);
    fleet.start_hub();
    for number in 1..=members {
        fleet.join(&format!("member-{number}"));
    }
    eventually("every cluster is healthy", || {
        let healthy = "{.items[*].status.agentStatus[*].conditions[?(@.type==\"Healthy\")].status}";
        fleet.get("hub", "memberclusters", healthy) == vec!["True"; members].join(" ")
    });
    fleet
}

fn plan_shows_the_manifests_with_overrides_applied(fleet: &Fleet) {
    let manifest = "
apiVersion: placement.kubernetes-fleet.io/v1
kind: ResourceOverride
metadata: {name: data, namespace: web}
spec:
  placement: {name: web}
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  policy:
    overrideRules:
    - clusterSelector:
        clusterSelectorTerms: [{labelSelector: {matchLabels: {fleet.windlass.dev/tier: gold}}}]
      jsonPatchOverrides: [{op: replace, path: /data/v, value: gold}]
";
    fleet.kubectl(
        "hub",
        "label membercluster member-2 fleet.windlass.dev/tier=gold",
    );
    fleet.apply("hub", manifest);
    eventually("the change is everywhere", || {
        fleet.get("member-2", "configmap c -n web", "{.data.v}") == "gold"
    });
    let told = json(fleet, &["web", "--manifests"]);
    assert_eq!(steps(&told), Vec::<String>::new());
    let variants = told["decided"]["variants"].as_array().unwrap();
    for variant in variants {
        for cluster in variant["clusters"].as_array().unwrap() {
            let told = &variant["manifests"][1]["data"]["v"];
            let there = fleet.get(cluster.as_str().unwrap(), "configmap c -n web", "{.data.v}");
            assert_eq!(told, &Value::from(there), "{cluster}");
        }
    }
    assert_eq!(variants.len(), 2);
}

fn plan_predicts_the_clusters_and_status_of_a_new_placement(fleet: &Fleet) {
    fleet.apply("hub", NAMESPACE);
    fleet.apply("hub", &config(1));
    let two = fleet.kubeconfig("hub").with_file_name("placement.yaml");
    std::fs::write(&two, placement(2)).unwrap();
    let two = two.to_str().unwrap();
    let told = json(fleet, &["-f", two]);
    assert_eq!(
        fates(&told),
        ["member-1 unpicked", "member-2 picked", "member-3 picked"]
    );
    assert_eq!(steps(&told), ["add member-2, add member-3"]);

    let mut said = Vec::new();
    for command in [
        "windlass plan -f placement.yaml",
        "kubectl apply --server-side -f placement.yaml",
        "windlass plan -f placement.yaml",
        "windlass plan web --set spec.policy.numberOfClusters=3",
        "windlass plan web --manifests",
        "windlass plan web -o json",
    ] {
        if command == "windlass plan -f placement.yaml" && said.is_empty() {
            assert_eq!(fleet.get("hub", "crp", "{.items[*].metadata.name}"), "");
        }
        said.push(run(fleet, command));
        if command.starts_with("kubectl apply") {
            eventually("the placement is available", || available(fleet, "0"));
        }
    }
    let words = [
        "the policy prefers other clusters",
        "",
        "nothing changes on any cluster",
        "1. add member-1",
        "kind: ConfigMap",
        "\"requests\"",
    ];
    for (text, words) in said.iter().zip(words) {
        assert!(text.contains(words), "{words} is missing: {text}");
    }
    let clusters = fleet.get(
        "hub",
        "crp web",
        "{.status.placementStatuses[*].clusterName}",
    );
    assert_eq!(clusters, "member-2 member-3");
    // The last section is the status that the hub then writes.
    let status = fleet.get("hub", "crp web", "{.status.conditions}");
    let status: Vec<Value> = serde_json::from_str(&status).unwrap();
    let facts = |c: &Value| ["type", "status", "reason", "message"].map(|field| c[field].clone());
    let foretold: Vec<_> = told["decided"]["conditions"]
        .as_array()
        .unwrap()
        .iter()
        .map(facts)
        .collect();
    assert_eq!(foretold, status.iter().map(facts).collect::<Vec<_>>());
    let message = "{.status.conditions[?(@.type==\"ClusterResourcePlacementScheduled\")].message}";
    assert_eq!(
        told["scheduled"]["message"],
        fleet.get("hub", "crp web", message)
    );
}

fn plan_predicts_the_rollout_order_of_a_change(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.apply("hub", &config(2));
    let before = fleet.served_writes("hub");
    let told = json(fleet, &["web", "--set", "spec.policy.numberOfClusters=3"]);
    let three = file(fleet, "three.yaml", &placement(3));
    let by_file = json(fleet, &["web", "-f", three.to_str().unwrap()]);
    assert_eq!(fleet.served_writes("hub"), before, "a plan wrote something");
    assert_eq!(told["decided"], by_file["decided"]);
    assert_eq!(
        fates(&told),
        ["member-1 picked", "member-2 kept", "member-3 kept"]
    );
    assert_eq!(
        steps(&told),
        ["add member-1", "update member-2", "update member-3"]
    );
    assert_eq!(told["decided"]["snapshot"]["new"], true);

    fleet.apply("hub", &placement(3));
    fleet.start_hub();
    eventually("the change has rolled out", || available(fleet, "1"));
    assert_eq!(by_last_write(fleet), ["member-1", "member-2", "member-3"]);
    for member in ["member-1", "member-2", "member-3"] {
        assert_eq!(fleet.get(member, "configmap c -n web", "{.data.v}"), "2");
    }
}

fn plan_reports_the_same_errors_as_the_hub(fleet: &Fleet) {
    let refused = plan(
        fleet,
        &["web", "--set", "spec.policy.placementType=PickAll"],
    )
    .unwrap_err();
    assert!(refused.contains("placementType is immutable"), "{refused}");
    let odd = placement(1)
        .replace("name: web}\n", "name: odd}\n")
        .replace("kind: Namespace, name: web", "kind: Gadget, name: web");
    let path = file(fleet, "odd.yaml", &odd);
    let answer = plan(fleet, &["-owide", "-f", path.to_str().unwrap()]).unwrap_err();
    fleet.apply("hub", &odd);
    let condition = |field: &str| {
        let path = format!(
            "{{.status.conditions[?(@.type==\"ClusterResourcePlacementScheduled\")].{field}}}"
        );
        fleet.get("hub", "crp odd", &path)
    };
    eventually("the hub says so too", || condition("status") == "False");
    let said = format!(
        "ClusterResourcePlacementScheduled=False ({}): {}",
        condition("reason"),
        condition("message")
    );
    assert!(answer.contains(&said), "{said} is not in {answer}");
}

fn plan_supports_namespaced_placements(fleet: &Fleet) {
    let manifest = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: config, namespace: web}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  policy: {placementType: PickFixed, clusterNames: [member-2]}
";
    let path = file(fleet, "namespaced.yaml", manifest);
    let told = json(fleet, &["-f", path.to_str().unwrap()]);
    assert_eq!(
        (&told["kind"], &told["namespace"]),
        (&"ResourcePlacement".into(), &"web".into())
    );
    assert_eq!(fates(&told), ["member-2 picked"]);
    assert_eq!(told["decided"]["resources"].as_array().unwrap().len(), 1);
}

fn plan_shows_what_a_terminating_placement_removes(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.kubectl("hub", "delete crp web --wait=false");
    let told = json(fleet, &["web"]);
    assert_eq!(told["decided"], Value::Null);
    let of = |told: &Value, field: &str| -> Vec<String> {
        let clusters = told["deleting"]["clusters"].as_array().unwrap().iter();
        clusters
            .map(|c| c[field].as_str().unwrap().to_owned())
            .collect()
    };
    assert_eq!(of(&told, "name"), ["member-1", "member-2", "member-3"]);
    assert_eq!(of(&told, "outcome"), ["removed"; 3]);
    let abandon = "spec.strategy.deleteStrategy.propagationPolicy=Abandon";
    let left = json(fleet, &["web", "--set", abandon]);
    assert_eq!(of(&left, "outcome"), ["left"; 3]);
    let text = plan(fleet, &["web"]).unwrap();
    assert!(
        text.contains("ClusterResourcePlacement web: is being deleted"),
        "{text}"
    );
    fleet.start_hub();
    eventually("it is gone", || {
        fleet
            .kubectl("hub", "get crp web --ignore-not-found")
            .is_empty()
    });
    for member in ["member-1", "member-2", "member-3"] {
        let found = fleet.kubectl(member, "get configmap c -n web --ignore-not-found");
        assert!(found.is_empty(), "{member}: {found}");
    }
}
