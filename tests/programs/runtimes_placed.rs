//! The hub places Runtimes and their operator on members, and rolls up the Runtimes' statuses.

use windlass_tests::{Fleet, Group, HubProcess, eventually, fleets, is_available, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

const OPERATOR: &str = include_str!("../../docs/examples/operator-placement.yaml");

const CHAT: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: ai}}
---
apiVersion: workloads.windlass.dev/v1alpha1
kind: Runtime
metadata: {name: chat, namespace: ai}
spec:
  image: {repository: registry.example.com/chat, tag: v1}
  replicas: 2
  provider: {type: openai, model: m, credentialsSecretRef: {name: openai, key: token}}
---
apiVersion: placement.kubernetes-fleet.io/v1
kind: ClusterResourcePlacement
metadata: {name: chat}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: ai}]
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1, unavailablePeriodSeconds: 0}}
";

/// The status and message of a cluster's Available condition in the placement.
fn on(fleet: &Fleet, member: &str) -> String {
    let cluster = format!("{{.status.placementStatuses[?(@.clusterName==\"{member}\")]");
    let condition = ".conditions[?(@.type==\"Available\")]";
    let of = |field: &str| {
        fleet.get(
            "hub",
            "crp chat",
            &format!("{cluster}{condition}.{field}}}"),
        )
    };
    format!("{} {}", of("status"), of("message"))
}

fn failed(fleet: &Fleet, member: &str) -> String {
    let path = format!(
        "{{.status.placementStatuses[?(@.clusterName==\"{member}\")].failedPlacements[*].condition.message}}"
    );
    fleet.get("hub", "crp chat", &path)
}

fn secret(fleet: &Fleet, member: &str) {
    fleet.kubectl(
        member,
        "create secret generic openai -n ai --from-literal=token=s3cr3t",
    );
}

/// Places the operator, and runs it on each member with its own account.
fn operators(fleet: &Fleet) -> Vec<HubProcess> {
    let folder = windlass_tests::root().join("deploy/operator");
    let apply = format!("apply --server-side -k {}", folder.display());
    fleet.kubectl("hub", &apply);
    fleet.apply("hub", OPERATOR);
    let there = |member: &str| {
        let account = "sa windlass-operator -n runtime-operator";
        fleet.get(member, account, "{.metadata.name}") == "windlass-operator"
            && fleet.get(
                member,
                "clusterrolebinding windlass-operator",
                "{.metadata.name}",
            ) == "windlass-operator"
    };
    eventually("the operator is placed", || {
        MEMBERS.iter().all(|m| there(m))
    });
    let spawn = |member: &str| fleet.spawn_operator(member, &[], &[]);
    let operators: Vec<HubProcess> = MEMBERS.iter().map(|m| spawn(m)).collect();
    eventually("the operators lead", || {
        operators.iter().all(HubProcess::leads)
    });
    operators
}

pub(crate) fn tests() -> Vec<Group> {
    vec![scenarios! { a_placement_is_available_where_its_runtime_is_ready }.build()]
}

fn a_placement_is_available_where_its_runtime_is_ready() {
    let mut fleet = fleets::with_crds("runtimes-placed", MEMBERS.len());
    fleet.start_hub();
    MEMBERS.iter().for_each(|member| fleet.join(member));
    let _operators = operators(&fleet);

    // Only one cluster has the Secret that the Runtime refers to.
    fleet.apply("hub", CHAT);
    for member in MEMBERS {
        eventually("the namespace is placed", || {
            fleet.get(member, "ns ai", "{.metadata.name}") == "ai"
        });
    }
    secret(&fleet, "member-1");
    eventually("it is available where the Secret is", || {
        on(&fleet, "member-1").starts_with("True")
    });
    let missing = "Secret openai is missing in namespace ai";
    eventually("it is said what is missing where", || {
        on(&fleet, "member-2").starts_with("False") && failed(&fleet, "member-2").contains(missing)
    });
    assert!(!is_available(&fleet, "chat"));
    assert_eq!(failed(&fleet, "member-1"), "");
    let hub = fleet.kubeconfig("hub");
    let status = [
        "status",
        "chat",
        "-owide",
        "--kubeconfig",
        hub.to_str().unwrap(),
    ];
    let shown = fleet.windlass(&status).unwrap();
    let line = shown
        .lines()
        .find(|line| line.starts_with("member-2"))
        .unwrap();
    assert!(
        line.contains("ConfigurationInvalid") && line.contains("Secret openai is missing"),
        "{shown}"
    );
    assert!(!shown.contains("s3cr3t"));

    secret(&fleet, "member-2");
    eventually("it is available everywhere", || {
        is_available(&fleet, "chat")
    });

    // A Runtime that is scaled to zero counts as available, and the message says so.
    fleet.kubectl(
        "hub",
        "patch rt chat -n ai --type=merge -p {\"spec\":{\"replicas\":0}}",
    );
    for member in MEMBERS {
        eventually("it is scaled to zero", || {
            let said = on(&fleet, member);
            said.starts_with("True") && said.contains("ScaledToZero: Runtime ai/chat")
        });
    }
    eventually("it is available at zero", || is_available(&fleet, "chat"));
}
