//! Selection and rolling updates: large content, budgets, cluster labels and new kinds.

use windlass_tests::manifests::{namespace, placement};
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];

fn of_placement(fleet: &Fleet, name: &str, path: &str) -> String {
    fleet.get("hub", &format!("crp {name}"), path)
}

/// Whether a placement has this version, available, on exactly these clusters.
fn is_on(fleet: &Fleet, name: &str, index: &str, members: &[&str]) -> bool {
    let clusters = "{.status.placementStatuses[*].clusterName}";
    let indexes = "{.status.placementStatuses[*].observedResourceIndex}";
    of_placement(fleet, name, clusters) == members.join(" ")
        && of_placement(fleet, name, indexes) == vec![index; members.len()].join(" ")
        && of_placement(fleet, name, "{.status.observedResourceIndex}") == index
        && condition(fleet, name, "Available", "status") == "True"
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        kinds_installed_after_the_placement_are_placed,
        large_content_is_split_into_snapshots_and_fully_delivered,
        old_snapshots_are_deleted_with_all_their_parts after [
            large_content_is_split_into_snapshots_and_fully_delivered,
        ],
        new_member_receives_existing_pick_all_placements after [old_snapshots_are_deleted_with_all_their_parts],
        cluster_labels_decide_scheduling_but_do_not_evict,
        failing_rollout_stops_at_max_unavailable,
        cluster_that_is_not_ready_in_time_reports_a_timeout after [failing_rollout_stops_at_max_unavailable],
        placement_deleted_during_a_rollout_leaves_nothing_behind after [
            new_member_receives_existing_pick_all_placements,
            failing_rollout_stops_at_max_unavailable,
        ],
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("rollout", MEMBERS.len());
    fleet.start_hub();
    fleets::join(&fleet, &MEMBERS[..2]);
    fleet
}

/// Joins the last member, unless an earlier scenario did.
fn join_last_member(fleet: &Fleet) {
    if fleet.get("hub", "cluster member-3", "{.kind}").is_empty() {
        fleets::join(fleet, &MEMBERS[2..]);
    }
}

/// The manifest of a CRD with this scope.
fn kind(plural: &str, kind: &str, scope: &str) -> String {
    format!(
        "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.example.com}}
spec:
  group: example.com
  names: {{kind: {kind}, plural: {plural}}}
  scope: {scope}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {{openAPIV3Schema: {{type: object, properties: {{spec: {{type: object, properties: {{size: {{type: integer}}}}}}}}}}}}
"
    )
}

fn kinds_installed_after_the_placement_are_placed(fleet: &Fleet) {
    let crd = |plural: &str| {
        format!(
            "{{group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition, name: {plural}.example.com}}"
        )
    };
    let selectors = format!(
        "{}, {}, {{group: example.com, version: v1, kind: Gauge, name: g}}",
        crd("things"),
        crd("gauges")
    );
    // The hub can't track this resource's availability, so it counts as available after this period.
    let strategy = "strategy: {rollingUpdate: {unavailablePeriodSeconds: 1}}";
    let manifest = placement("custom", strategy)
        .replace("name: custom}]", &format!("name: custom}}, {selectors}]"));
    fleet.apply("hub", &namespace("custom"));
    fleet.apply("hub", &manifest);
    eventually("it is said that the kind is not known", || {
        condition(fleet, "custom", "Scheduled", "status") == "False"
            && condition(fleet, "custom", "Scheduled", "message").contains("Gauge")
    });
    fleet.apply("hub", &kind("things", "Thing", "Namespaced"));
    fleet.apply("hub", &kind("gauges", "Gauge", "Cluster"));
    fleet.kubectl("hub", "wait --for=condition=Established crd/things.example.com crd/gauges.example.com --timeout=30s");
    fleet.apply("hub", "{apiVersion: example.com/v1, kind: Thing, metadata: {name: t, namespace: custom}, spec: {size: 3}}");
    fleet.apply(
        "hub",
        "{apiVersion: example.com/v1, kind: Gauge, metadata: {name: g}, spec: {size: 4}}",
    );
    for member in &MEMBERS[..2] {
        eventually("both resources arrive", || {
            fleet.get(member, "things t -n custom", "{.spec.size}") == "3"
                && fleet.get(member, "gauges g", "{.spec.size}") == "4"
        });
    }
    eventually("the placement says so", || {
        condition(fleet, "custom", "Available", "status") == "True"
    });
    fleet.kubectl("hub", "delete crp custom --wait=false");
}

/// The number of 200 KiB ConfigMaps in the large app.
const PARTS_OF_BIG: usize = 7;

fn big(number: usize, letter: char) -> String {
    let text = letter.to_string().repeat(200 * 1024);
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: big-{number}, namespace: big}}, data: {{letter: {letter}, text: {text}}}}}"
    )
}

/// `NAME:VALUE` for each snapshot of an index, where the value is at `path`.
fn group(fleet: &Fleet, index: &str, path: &str) -> Vec<String> {
    let what = format!(
        "crs -l kubernetes-fleet.io/parent-CRP=big,kubernetes-fleet.io/resource-index={index}"
    );
    let path = format!("{{range.items[*]}}{{.metadata.name}}:{path},{{end}}");
    let text = fleet.get("hub", &what, &path);
    text.split_terminator(',').map(str::to_owned).collect()
}

fn large_content_is_split_into_snapshots_and_fully_delivered(fleet: &Fleet) {
    fleet.apply("hub", &namespace("big"));
    for number in 0..PARTS_OF_BIG {
        fleet.apply("hub", &big(number, 'a'));
    }
    fleet.apply("hub", &placement("big", "revisionHistoryLimit: 1"));
    eventually("it is available", || {
        is_on(fleet, "big", "0", &MEMBERS[..2])
    });
    is_a_complete_group(fleet, "0");
    for member in &MEMBERS[..2] {
        assert_eq!(letters(fleet, member), "a ".repeat(PARTS_OF_BIG).trim_end());
    }
}

fn letters(fleet: &Fleet, member: &str) -> String {
    fleet.get(member, "cm -n big", "{.items[*].data.letter}")
}

/// Asserts that an index has a master snapshot and its parts, with KubeFleet's labels and annotations.
fn is_a_complete_group(fleet: &Fleet, index: &str) {
    let annotation = |key: &str| format!("{{.metadata.annotations.kubernetes-fleet\\.io/{key}}}");
    let names = group(fleet, index, "");
    let count = names.len();
    assert!(count > 1, "{names:?}");
    let mut expected: Vec<String> = (0..count - 1)
        .map(|part| format!("big-{index}-{part}:"))
        .collect();
    expected.push(format!("big-{index}-snapshot:"));
    assert_eq!(names, expected);
    // Some labels and annotations are only on the master, and others only on the parts.
    let master = |value: &str| -> Vec<String> {
        let last = format!("big-{index}-snapshot:{value}");
        [&expected[..count - 1], &[last]].concat()
    };
    let latest = "{.metadata.labels.kubernetes-fleet\\.io/is-latest-snapshot}";
    assert_eq!(group(fleet, index, latest), master("true"));
    let counted = group(fleet, index, &annotation("number-of-resource-snapshots"));
    assert_eq!(counted, master(&count.to_string()));
    let enveloped = group(fleet, index, &annotation("number-of-enveloped-object"));
    assert_eq!(enveloped, master("0"));
    let hashes = group(fleet, index, &annotation("resource-hash"));
    assert_eq!(hashes[..count - 1], expected[..count - 1]);
    assert_ne!(hashes[count - 1], expected[count - 1]);
    let mut positions: Vec<String> = (0..count - 1)
        .map(|part| format!("big-{index}-{part}:{part}"))
        .collect();
    positions.push(expected[count - 1].clone());
    assert_eq!(
        group(fleet, index, &annotation("subindex-of-resource-snapshot")),
        positions
    );
    let owners = group(fleet, index, "{.metadata.ownerReferences[*].kind}");
    assert!(
        owners
            .iter()
            .all(|owner| owner.ends_with(":ClusterResourcePlacement")),
        "{owners:?}"
    );
    let kinds = group(fleet, index, "{.spec.selectedResources[*].kind}");
    let found = kinds.iter().map(|kinds| kinds.matches("ConfigMap").count());
    assert_eq!(found.sum::<usize>(), PARTS_OF_BIG, "{kinds:?}");
}

fn old_snapshots_are_deleted_with_all_their_parts(fleet: &Fleet) {
    fleet.apply("hub", &big(3, 'b'));
    eventually("it is available", || {
        is_on(fleet, "big", "1", &MEMBERS[..2])
    });
    is_a_complete_group(fleet, "1");
    for member in &MEMBERS[..2] {
        assert_eq!(letters(fleet, member), "a a a b a a a");
    }
    eventually("the old content is gone", || {
        group(fleet, "0", "").is_empty()
    });
}

fn new_member_receives_existing_pick_all_placements(fleet: &Fleet) {
    fleet.join("member-3");
    eventually("it is there, too", || is_on(fleet, "big", "1", &MEMBERS));
    assert_eq!(letters(fleet, "member-3"), "a a a b a a a");
    is_a_complete_group(fleet, "1");
    fleet.kubectl("hub", "delete crp big --wait=false");
}

fn cluster_labels_decide_scheduling_but_do_not_evict(fleet: &Fleet) {
    join_last_member(fleet);
    let policy = |stages: &str| {
        let term =
            "{labelSelector: {matchExpressions: [{key: stage, operator: In, values: [STAGES]}]}}";
        placement(
            "labels",
            "policy: {placementType: PickAll, affinity: {clusterAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {clusterSelectorTerms: [TERM]}}}}",
        )
        .replace("TERM", &term.replace("STAGES", stages))
    };
    fleet.apply("hub", &namespace("labels"));
    fleet.kubectl("hub", "label cluster member-2 stage=prod");
    fleet.apply("hub", &policy("prod"));
    eventually("it is where the label is", || {
        is_on(fleet, "labels", "0", &["member-2"])
    });
    let phase = |member: &str| fleet.get(member, "ns labels", "{.status.phase}");
    assert_eq!(MEMBERS.map(phase), ["", "Active", ""]);
    fleet.kubectl("hub", "label cluster member-3 stage=prod");
    eventually("a label brings it", || {
        is_on(fleet, "labels", "0", &["member-2", "member-3"])
    });
    assert_eq!(MEMBERS.map(phase), ["", "Active", "Active"]);
    // Labels matter only for scheduling. Placed objects stay (IgnoredDuringExecution).
    fleet.kubectl("hub", "label cluster member-2 stage-");
    fleet.kubectl("hub", "label cluster member-1 stage=prod");
    eventually("it stays without the label", || {
        is_on(fleet, "labels", "0", &MEMBERS)
    });
    assert_eq!(MEMBERS.map(phase), ["Active", "Active", "Active"]);
    fleet.apply("hub", &policy("prod, canary"));
    eventually("another policy looks at all of them", || {
        is_on(fleet, "labels", "0", &["member-1", "member-3"])
    });
    eventually("it is gone", || {
        MEMBERS.map(phase) == ["Active", "", "Active"]
    });
    fleet.kubectl("hub", "delete crp labels --wait=false");
}

/// A version of the app. With a node selector that matches no node, it never becomes available.
fn app(version: u32, node: &str) -> String {
    format!(
        "
apiVersion: apps/v1
kind: Deployment
metadata: {{name: app, namespace: roll}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'example/web:{version}'}}], nodeSelector: {{{node}}}}}
"
    )
}

const NOWHERE: &str = "no: where";

/// The members that run this version.
fn with_version(fleet: &Fleet, version: u32) -> Vec<&'static str> {
    let image = "{.spec.template.spec.containers[0].image}";
    let has = |member: &&str| {
        fleet.get(member, "deploy app -n roll", image) == format!("example/web:{version}")
    };
    MEMBERS.into_iter().filter(has).collect()
}

fn failing_rollout_stops_at_max_unavailable(fleet: &Fleet) {
    join_last_member(fleet);
    fleet.apply("hub", &namespace("roll"));
    fleet.apply("hub", &app(0, ""));
    let mut version = 0;
    // Percentages are rounded up: a quarter of three clusters is one, a half is two.
    for (budget, moved) in [("1", 1), ("25%", 1), ("50%", 2)] {
        let strategy = format!(
            "revisionHistoryLimit: 1\n  strategy: {{rollingUpdate: {{maxUnavailable: {budget}}}}}"
        );
        fleet.apply("hub", &placement("roll", &strategy));
        eventually("all have the version", || {
            is_on(fleet, "roll", &version.to_string(), &MEMBERS)
        });
        fleet.apply("hub", &app(version + 1, NOWHERE));
        is_stuck(fleet, version, version + 1, moved);
        fleet.apply("hub", &app(version + 2, ""));
        eventually("the next version rolls everywhere", || {
            is_on(fleet, "roll", &(version + 2).to_string(), &MEMBERS)
        });
        assert_eq!(with_version(fleet, version + 2), MEMBERS);
        version += 2;
    }
}

/// Asserts that `moved` clusters have the new, unavailable version, and that the others have the old, available one.
fn is_stuck(fleet: &Fleet, old: u32, new: u32, moved: usize) {
    let each = |type_: &str, field: &str| {
        let path = format!(
            "{{range.status.placementStatuses[*]}}{{.observedResourceIndex}}:{{.conditions[?(@.type==\"{type_}\")].{field}}},{{end}}"
        );
        let text = of_placement(fleet, "roll", &path);
        let mut all: Vec<String> = text.split_terminator(',').map(str::to_owned).collect();
        all.sort();
        all
    };
    let expected = |of_old: &str, of_new: &str| -> Vec<String> {
        let mut all = vec![format!("{old}:{of_old}"); MEMBERS.len() - moved];
        all.extend(vec![format!("{new}:{of_new}"); moved]);
        all.sort();
        all
    };
    eventually(
        "so many clusters have it, and it is not available there",
        || each("Available", "status") == expected("True", "False"),
    );
    eventually("the placement waits", || {
        condition(fleet, "roll", "RolloutStarted", "status") == "False"
    });
    for type_ in [
        "Scheduled",
        "RolloutStarted",
        "Overridden",
        "WorkSynchronized",
        "Applied",
    ] {
        assert_eq!(each(type_, "status"), expected("True", "True"), "{type_}");
    }
    assert_eq!(
        each("Available", "reason"),
        expected("AllWorkAreAvailable", "NotAllWorkAreAvailable")
    );
    let index = of_placement(fleet, "roll", "{.status.observedResourceIndex}");
    assert_eq!(index, new.to_string());
    let reason = condition(fleet, "roll", "RolloutStarted", "reason");
    assert_eq!(reason, "RolloutNotStartedYet");
    let types = of_placement(fleet, "roll", "{.status.conditions[*].type}");
    assert_eq!(
        types,
        "ClusterResourcePlacementScheduled ClusterResourcePlacementRolloutStarted Ready Reconciling"
    );
    assert_eq!(with_version(fleet, new).len(), moved);
    assert_eq!(with_version(fleet, old).len(), MEMBERS.len() - moved);
    // A snapshot that is in use stays, regardless of the history limit.
    let kept = fleet.get(
        "hub",
        "crs -l kubernetes-fleet.io/parent-CRP=roll",
        "{.items[*].metadata.name}",
    );
    assert_eq!(kept, format!("roll-{old}-snapshot roll-{new}-snapshot"));
}

/// The value at `path` in each binding, sorted by the bindings' names.
fn bindings(fleet: &Fleet, path: &str) -> Vec<String> {
    let path = format!("{{range.items[*]}}{path},{{end}}");
    let of_roll = "crb -l kubernetes-fleet.io/parent-CRP=roll";
    let text = fleet.get("hub", of_roll, &path);
    text.split_terminator(',').map(str::to_owned).collect()
}

fn available(fleet: &Fleet, field: &str) -> Vec<String> {
    let path = format!("{{.status.conditions[?(@.type==\"Available\")].{field}}}");
    bindings(fleet, &path)
}

const SOON: &str = "NotAllWorkAreAvailable";
const READY: &str = "AllWorkAreAvailable";

fn cluster_that_is_not_ready_in_time_reports_a_timeout(fleet: &mut Fleet) {
    let version: u32 = of_placement(fleet, "roll", "{.status.observedResourceIndex}")
        .parse()
        .unwrap();
    fleet.kill_hub();
    fleet.start_hub();
    let with_timeout = |fleet: &Fleet, timeout: &str| {
        let strategy = format!(
            "revisionHistoryLimit: 1\n  strategy: {{timeout: {timeout}, rollingUpdate: {{maxUnavailable: 2}}}}"
        );
        fleet.apply("hub", &placement("roll", &strategy));
    };
    let healthy = "{.status.conditions[?(@.type==\"Healthy\")].status}";
    // A timeout needs a sign of life after its deadline. The hub can probe a cluster, but must wait for an agent.
    for member in MEMBERS.iter().filter(|_| windlass_tests::is_pull()) {
        let period = r#"--type=merge -p {"spec":{"heartbeatPeriodSeconds":5}}"#;
        fleet.kubectl("hub", &format!("patch cluster {member} {period}"));
    }
    with_timeout(fleet, "1h");
    fleet.apply("hub", &app(version + 1, NOWHERE));
    eventually("two clusters are on their way", || {
        let mut reasons = available(fleet, "reason");
        reasons.sort_unstable();
        reasons == [READY, SOON, SOON]
    });
    // After a restart, the hub begins with the clusters that respond first. Sort those two first in the lists below.
    let mut order = [0, 1, 2];
    let reasons = available(fleet, "reason");
    order.sort_by_key(|member| reasons[*member] == READY);
    let in_order = |values: Vec<String>| order.map(|member| values[member].clone());
    let reasons = |fleet: &Fleet| in_order(available(fleet, "reason"));
    let since = |fleet: &Fleet| in_order(bindings(fleet, "{.status.processingSince}"));
    let [first, second, _] = order.map(|member| MEMBERS[member]);
    fleet.control("stop", first);
    eventually("one of them is gone", || {
        fleet.get("hub", &format!("cluster {first}"), healthy) == "False"
    });
    with_timeout(fleet, "3s");
    eventually("the other one took too long", || {
        reasons(fleet)[1] == "Timeout"
    });
    assert_eq!(reasons(fleet), [SOON, "Timeout", READY]);
    fleet.control("start", first);
    eventually("so does the one that is back", || {
        reasons(fleet) == ["Timeout", "Timeout", READY]
    });
    // The message states the problem, and how long the hub has waited.
    let of_cluster = format!(
        "{{.status.placementStatuses[?(@.clusterName==\"{second}\")].conditions[?(@.type==\"Available\")]"
    );
    eventually("the placement tells", || {
        let message = of_placement(fleet, "roll", &format!("{of_cluster}.message}}"));
        of_placement(fleet, "roll", &format!("{of_cluster}.reason}}")) == "Timeout"
            && message.starts_with("Not ready within 3s (")
            && message.contains("Deployment roll/app")
    });
    let events = "events.v1.events.k8s.io --field-selector reason=Timeout";
    eventually("so does an event", || {
        fleet
            .get("hub", events, "{.items[*].note}")
            .contains(&format!(
                "Available is False on cluster {second}: Not ready within 3s"
            ))
    });
    let started = since(fleet);
    assert_eq!(
        started.each_ref().map(String::is_empty),
        [false, false, true],
        "the clock stands where all is well"
    );
    fleet.kill_hub();
    fleet.start_hub();
    with_timeout(fleet, "0s");
    eventually("no limit any more", || {
        reasons(fleet) == [SOON, SOON, READY]
    });
    assert_eq!(since(fleet), started, "the clocks go on");
    with_timeout(fleet, "3s");
    eventually("a limit again, which is long over", || {
        reasons(fleet) == ["Timeout", "Timeout", READY]
    });
    assert_eq!(since(fleet), started);
    // Both clusters have failed, so updating them doesn't count against the budget.
    fleet.apply("hub", &app(version + 2, ""));
    eventually("the next version rolls everywhere", || {
        is_on(fleet, "roll", &(version + 2).to_string(), &MEMBERS)
    });
    assert_eq!(since(fleet), ["", "", ""]);
    with_timeout(fleet, "1h");
}

fn placement_deleted_during_a_rollout_leaves_nothing_behind(fleet: &Fleet) {
    let version = of_placement(fleet, "roll", "{.status.observedResourceIndex}")
        .parse::<u32>()
        .unwrap();
    fleet.apply("hub", &app(version + 1, NOWHERE));
    is_stuck(fleet, version, version + 1, 2);
    fleet.kubectl("hub", "delete crp roll --timeout=60s");
    // The check also covers the placements that other scenarios have deleted.
    let names = "{.items[*].metadata.name}";
    eventually("no placement is left", || {
        fleet.get("hub", "crp", names).is_empty()
    });
    for member in MEMBERS {
        assert_eq!(fleet.get(member, "ns roll", "{.metadata.name}"), "");
        assert_eq!(fleet.get(member, "appliedworks", names), "");
    }
    assert_eq!(fleet.get("hub", "crb,crs,csps", names), "");
    assert_eq!(fleet.get("hub", "ns roll", "{.status.phase}"), "Active");
}
