//! Bad input is reported where it occurs and affects nothing else. The error clears once the input is fixed.

use std::time::Duration;

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios, within};

const GOOD: &str = "good";
/// The timeout for rejected applies, which are retried with backoff.
const AGAIN: Duration = Duration::from_secs(120);

fn placement(name: &str, selectors: &str) -> String {
    Placement::new(name)
        .select(selectors)
        .strategy("rollingUpdate: {maxUnavailable: 100%, unavailablePeriodSeconds: 1}")
        .yaml()
}

fn of_namespace(name: &str) -> String {
    placement(
        name,
        &format!("{{group: '', version: v1, kind: Namespace, name: {name}}}"),
    )
}

fn namespace(name: &str) -> String {
    format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n---\n")
}

fn config(namespace: &str, name: &str, data: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: {namespace}}}, data: {{a: {data}}}}}\n---\n"
    )
}

fn is_available(fleet: &Fleet, name: &str) -> bool {
    condition(fleet, name, "Available", "status") == "True"
        && condition(fleet, name, "Scheduled", "status") == "True"
}

fn value(fleet: &Fleet, member: &str, namespace: &str, name: &str) -> String {
    fleet.get(member, &format!("cm {name} -n {namespace}"), "{.data.a}")
}

/// Checks that a change of another placement still reaches the members.
fn others_go_on(fleet: &Fleet, members: &[&str], change: &str) {
    fleet.apply("hub", &config(GOOD, "c", change));
    eventually(&format!("another placement goes on: {change}"), || {
        members
            .iter()
            .all(|member| value(fleet, member, GOOD, "c") == change)
    });
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        unknown_kind_is_reported_until_its_crd_is_installed,
        selector_without_matches_is_reported_until_it_matches,
        reserved_namespaces_are_rejected_by_name,
        oversized_object_is_reported_and_the_last_snapshot_stays,
        object_rejected_by_a_member_is_reported_and_retried,
        name_length_limit_applies_only_to_placements_and_clusters,
        hanging_member_does_not_block_other_members,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::joined("bad-input", &["member-1", "member-2"]);
    fleet.apply("hub", &(namespace(GOOD) + &config(GOOD, "c", "first")));
    fleet.apply("hub", &of_namespace(GOOD));
    eventually("the good one is placed", || is_available(&fleet, GOOD));
    fleet
}

fn unknown_kind_is_reported_until_its_crd_is_installed(fleet: &Fleet) {
    let selector = "{group: example.com, version: v1, kind: Gadget, name: g}";
    fleet.apply("hub", &placement("unknown", selector));
    eventually("the kind is named", || {
        let message = condition(fleet, "unknown", "Scheduled", "message");
        condition(fleet, "unknown", "Scheduled", "status") == "False"
            && message.contains("Gadget (example.com/v1)")
            && message.contains("install the CRD")
    });
    others_go_on(fleet, &["member-1", "member-2"], "unknown");
    fleet.apply("hub", GADGETS);
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd gadgets.example.com",
    );
    eventually("an object of the new kind can be made", || {
        let gadget = "{apiVersion: example.com/v1, kind: Gadget, metadata: {name: g}}";
        let args = "apply --server-side -f -";
        fleet.try_kubectl("hub", args, Some(gadget)).is_ok()
    });
    eventually("it is scheduled", || {
        condition(fleet, "unknown", "Scheduled", "status") == "True"
    });
    eventually("each member says that it lacks the kind", || {
        let failed = "{.status.placementStatuses[*].failedPlacements[*].condition.message}";
        fleet.get("hub", "crp unknown", failed).contains("Gadget")
    });
    for member in ["member-1", "member-2"] {
        fleet.apply(member, GADGETS);
    }
    within(AGAIN, "and places it when it has it", || {
        is_available(fleet, "unknown")
            && fleet.get("member-1", "gadget g", "{.metadata.name}") == "g"
    });
    fleet.kubectl("hub", "delete crp unknown --timeout=60s");
}

fn selector_without_matches_is_reported_until_it_matches(fleet: &Fleet) {
    fleet.apply("hub", &of_namespace("nothing"));
    eventually("that nothing is selected is said", || {
        condition(fleet, "nothing", "Scheduled", "status") == "True"
            && fleet.get("hub", "crp nothing", "{.status.observedResourceIndex}") == "0"
            && fleet
                .get("hub", "crp nothing", "{.status.selectedResources}")
                .is_empty()
            && condition(fleet, "nothing", "Scheduled", "message").contains("matches nothing")
    });
    fleet.apply("hub", &namespace("nothing"));
    eventually("what comes later is placed", || {
        fleet.get("member-1", "ns nothing", "{.status.phase}") == "Active"
            && is_available(fleet, "nothing")
            && !condition(fleet, "nothing", "Scheduled", "message").contains("matches nothing")
    });
}

fn reserved_namespaces_are_rejected_by_name(fleet: &Fleet) {
    for name in ["kube-system", "fleet-system", "default"] {
        let selector = format!("{{group: '', version: v1, kind: Namespace, name: {name}}}");
        fleet.apply("hub", &placement("reserved", &selector));
        eventually(&format!("{name} is refused by name"), || {
            condition(fleet, "reserved", "Scheduled", "message")
                .contains(&format!("namespace {name} is reserved"))
        });
    }
    fleet.apply("hub", &namespace("allowed"));
    let selector = "{group: '', version: v1, kind: Namespace, name: allowed}";
    fleet.apply("hub", &placement("reserved", selector));
    eventually("another one is placed", || is_available(fleet, "reserved"));
}

/// The data fits in a ConfigMap, but not in a snapshot. Snapshots are JSON, where each newline takes two characters.
fn oversized_object_is_reported_and_the_last_snapshot_stays(fleet: &Fleet) {
    fleet.apply(
        "hub",
        &(namespace("large") + &config("large", "c", "small")),
    );
    fleet.apply("hub", &of_namespace("large"));
    eventually("it is placed", || is_available(fleet, "large"));
    let large = format!("\"{}\"", "\\n".repeat(1_000_000));
    let manifest = format!(
        "{{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\", \"metadata\": {{\"name\": \"c\", \"namespace\": \"large\"}}, \"data\": {{\"a\": {large}}}}}"
    );
    fleet.apply("hub", &manifest);
    eventually("what is too large is named", || {
        let message = condition(fleet, "large", "Scheduled", "message");
        message.contains("too large") && message.contains("ConfigMap large/c")
    });
    others_go_on(fleet, &["member-1", "member-2"], "large");
    assert_eq!(
        value(fleet, "member-1", "large", "c"),
        "small",
        "what runs stays"
    );
    // A change of the policy still takes effect.
    fleet.kubectl("hub", "label cluster member-1 tier=large");
    let policy = r#"{"spec":{"policy":{"affinity":{"clusterAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"clusterSelectorTerms":[{"labelSelector":{"matchLabels":{"tier":"large"}}}]}}}}}}"#;
    fleet.kubectl("hub", &format!("patch crp large --type merge -p {policy}"));
    eventually("a cluster that is not selected any more is left", || {
        value(fleet, "member-2", "large", "c").is_empty()
            && condition(fleet, "large", "Scheduled", "status") == "True"
            && condition(fleet, "large", "Scheduled", "message")
                .contains("large-0-snapshot stays in use")
    });
    fleet.apply("hub", &config("large", "c", "mended"));
    eventually("it goes on once mended", || {
        value(fleet, "member-1", "large", "c") == "mended" && is_available(fleet, "large")
    });
}

fn object_rejected_by_a_member_is_reported_and_retried(fleet: &Fleet) {
    fleet.apply("member-1", POLICY);
    eventually("the member refuses", || {
        let probe = config("default", "probe", "forbidden");
        let args = "create --dry-run=server -f -";
        fleet.try_kubectl("member-1", args, Some(&probe)).is_err()
    });
    let content = namespace("refused")
        + &config("refused", "bad", "forbidden")
        + &config("refused", "fine", "x");
    fleet.apply("hub", &content);
    fleet.apply("hub", &of_namespace("refused"));
    eventually(
        "the object, the cluster and the member's words are shown",
        || {
            let failed = |field: &str| {
                let path = format!(
                    "{{.status.placementStatuses[?(@.clusterName==\"member-1\")].failedPlacements[*].{field}}}"
                );
                fleet.get("hub", "crp refused", &path)
            };
            failed("name") == "bad" && failed("condition.message").contains("not on this cluster")
        },
    );
    eventually("the other objects and the other cluster are served", || {
        value(fleet, "member-1", "refused", "fine") == "x"
            && value(fleet, "member-2", "refused", "bad") == "forbidden"
    });
    others_go_on(fleet, &["member-1", "member-2"], "refused");
    fleet.kubectl(
        "member-1",
        "delete validatingadmissionpolicybinding,validatingadmissionpolicy refuse",
    );
    within(AGAIN, "it is applied once the member takes it", || {
        is_available(fleet, "refused") && value(fleet, "member-1", "refused", "bad") == "forbidden"
    });
}

fn name_length_limit_applies_only_to_placements_and_clusters(fleet: &Fleet) {
    let name = format!("{}.{}", "n".repeat(200), "m".repeat(52));
    for (what, manifest) in [
        ("placement", of_namespace(&name)),
        (
            "cluster",
            format!(
                "{{apiVersion: cluster.kubernetes-fleet.io/v1, kind: MemberCluster, metadata: {{name: {name}}}, spec: {{identity: {{kind: User, name: u}}}}}}"
            ),
        ),
    ] {
        let args = "create -f -";
        let error = fleet.try_kubectl("hub", args, Some(&manifest)).unwrap_err();
        assert!(
            error.contains("metadata.name must be shorter than 64"),
            "{what}: {error}"
        );
    }
    let content = namespace("long") + &config("long", &name, "x");
    fleet.apply("hub", &content);
    fleet.apply("hub", &of_namespace("long"));
    eventually("an object with the longest name is placed", || {
        value(fleet, "member-1", "long", &name) == "x" && is_available(fleet, "long")
    });
}

fn hanging_member_does_not_block_other_members(fleet: &Fleet) {
    let healthy = "{.status.conditions[?(@.type==\"Healthy\")].status}";
    fleet.control("pause", "member-1");
    // Create more placements than a delivery lane holds. The hanging member must not block the others.
    let names: Vec<String> = (0..20).map(|n| format!("hang-{n}")).collect();
    for name in &names {
        fleet.apply("hub", &(namespace(name) + &config(name, "c", "x")));
        fleet.apply("hub", &of_namespace(name));
    }
    eventually("the other member is served", || {
        names
            .iter()
            .all(|name| value(fleet, "member-2", name, "c") == "x")
    });
    others_go_on(fleet, &["member-2"], "hangs");
    // An agent notices at its next heartbeat, which may be a minute away, and then waits for the probe to time out.
    within(AGAIN, "the member is unhealthy, and why is said", || {
        let message = "{.status.conditions[?(@.type==\"Healthy\")].message}";
        fleet.get("hub", "cluster member-1", healthy) == "False"
            && fleet
                .get("hub", "cluster member-1", message)
                .contains(" answer")
    });
    fleet.control("resume", "member-1");
    within(AGAIN, "the member catches up", || {
        fleet.get("hub", "cluster member-1", healthy) == "True"
            && names
                .iter()
                .all(|name| value(fleet, "member-1", name, "c") == "x" && is_available(fleet, name))
    });
}

const GADGETS: &str = r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  names: {kind: Gadget, plural: gadgets, singular: gadget}
  scope: Cluster
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
";

const POLICY: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: refuse}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps]}]
  validations: [{expression: "!has(object.data) || !('a' in object.data) || object.data.a != 'forbidden'", message: not on this cluster}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: refuse}
spec: {policyName: refuse, validationActions: [Deny]}
"#;
