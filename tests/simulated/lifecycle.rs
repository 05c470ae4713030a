//! The lifecycle of a placement: floods of changes, deletion in every state, and statuses that are copied to the hub.
#![allow(
    clippy::disallowed_methods,
    reason = "the flood may make more snapshots if it takes longer"
)]

mod app;

use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use windlass_tests::agents::Agents;
use windlass_tests::manifests::placement;
use windlass_tests::{
    Fleet, Group, condition, eventually, fleets, is_available, root, scenarios, within,
};

use self::app::{content, value};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
/// The duration of the flood. `WINDLASS_TEST_FLOOD` overrides it.
const FLOOD_SECONDS: u64 = 10;
const EDIT_EVERY: Duration = Duration::from_millis(20);

fn place(fleet: &Fleet, name: &str, fields: &str) {
    fleet.apply("hub", &content(name, "1"));
    fleet.apply("hub", &placement(name, fields));
    eventually(&format!("{name} is placed"), || is_available(fleet, name));
}

/// Whether the placement, its bindings and its snapshots are gone from the hub.
fn is_gone(fleet: &Fleet, name: &str) -> bool {
    let left = |what: &str| {
        let label = format!("{what} -l kubernetes-fleet.io/parent-CRP={name}");
        fleet.get("hub", &label, "{.items[*].metadata.name}")
    };
    fleet
        .get("hub", &format!("crp {name}"), "{.metadata.name}")
        .is_empty()
        && left("crb,crs,csps").is_empty()
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        flood_of_edits_creates_few_snapshots_and_converges,
        revision_history_limit_bounds_the_snapshots,
        abandoned_objects_stay_without_an_owner,
        deselected_cluster_is_cleaned_up_despite_the_abandon_policy,
        placement_can_be_deleted_during_a_stuck_rollout,
        placement_can_be_recreated_right_after_its_deletion,
        placement_can_be_deleted_after_a_selected_crd_is_gone,
        missing_right_to_mirror_a_status_is_reported,
        member_status_is_mirrored_to_the_hub_object after [missing_right_to_mirror_a_status_is_reported],
        an_unreachable_member_is_cleaned_when_it_is_back,
        abandon_and_status_mirroring_work_with_an_agent after [member_status_is_mirrored_to_the_hub_object],
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::with_crds("lifecycle", MEMBERS.len());
    fleet.apply("hub", THINGS);
    fleet.apply("member-1", THINGS);
    fleet.start_hub();
    fleets::join(&fleet, &MEMBERS);
    fleet
}

/// A namespaced kind with a status subresource.
const THINGS: &str = r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.example.com}
spec:
  group: example.com
  names: {kind: Thing, plural: things}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
";

/// Fifty edits a second of one object create at most 7 snapshots, plus one for every ten seconds.
fn flood_of_edits_creates_few_snapshots_and_converges(fleet: &Fleet) {
    let seconds =
        std::env::var("WINDLASS_TEST_FLOOD").map_or(FLOOD_SECONDS, |s| s.parse().unwrap());
    place(fleet, "flood", "revisionHistoryLimit: 1000");
    let edits = 50 * seconds;
    let begin = Instant::now();
    flood(fleet, "flood", edits);
    eventually("the last state is everywhere", || {
        MEMBERS
            .iter()
            .all(|member| value(fleet, member, "flood") == edits.to_string())
    });
    eventually("the status says so", || {
        let latest = "crs -l kubernetes-fleet.io/parent-CRP=flood,kubernetes-fleet.io/is-latest-snapshot=true";
        let index = "{.items[*].metadata.labels.kubernetes-fleet\\.io/resource-index}";
        is_available(fleet, "flood")
            && fleet.get("hub", latest, index)
                == fleet.get("hub", "crp flood", "{.status.observedResourceIndex}")
    });
    let snapshots = fleet.get(
        "hub",
        "crs -l kubernetes-fleet.io/parent-CRP=flood",
        "{.items[*].metadata.name}",
    );
    let count = snapshots.split(' ').count() as u64;
    let took = begin.elapsed();
    eprintln!("{edits} edits, {took:?} to the last status, made {count} snapshots");
    // Allow one more snapshot: the first was created before the flood.
    assert!(
        count <= 8 + took.as_secs() / 10,
        "{count} in {took:?}: {snapshots}"
    );
    fleet.kubectl("hub", "delete crp flood --timeout=60s");
}

/// Edits a ConfigMap repeatedly over one connection. Its value is the number of the edit.
fn flood(fleet: &Fleet, namespace: &str, edits: u64) {
    drop(rustls::crypto::ring::default_provider().install_default());
    let kubeconfig = Kubeconfig::read_from(fleet.kubeconfig("hub")).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(async {
        let options = KubeConfigOptions::default();
        let config = Config::from_custom_kubeconfig(kubeconfig, &options)
            .await
            .unwrap();
        let maps = Api::<ConfigMap>::namespaced(Client::try_from(config).unwrap(), namespace);
        let mut turns = tokio::time::interval(EDIT_EVERY);
        for edit in 2..=edits {
            turns.tick().await;
            let patch = Patch::Merge(serde_json::json!({"data": {"a": edit.to_string()}}));
            maps.patch("c", &PatchParams::default(), &patch)
                .await
                .unwrap();
        }
    });
}

/// The limit applies to resource snapshots and to policy snapshots.
fn revision_history_limit_bounds_the_snapshots(fleet: &Fleet) {
    place(
        fleet,
        "history",
        "revisionHistoryLimit: 2\n  policy: {placementType: PickFixed, clusterNames: [member-1]}",
    );
    for (number, clusters) in ["member-2", "member-1", "member-2"].iter().enumerate() {
        let edited = number + 2;
        let fields = format!(
            "revisionHistoryLimit: 2\n  policy: {{placementType: PickFixed, clusterNames: [{clusters}]}}"
        );
        fleet.apply("hub", &content("history", &edited.to_string()));
        fleet.apply("hub", &placement("history", &fields));
        eventually("it has moved", || {
            value(fleet, clusters, "history") == edited.to_string()
                && fleet.get(
                    "hub",
                    "crp history",
                    "{.status.placementStatuses[*].clusterName}",
                ) == *clusters
                && is_available(fleet, "history")
        });
    }
    let label = "-l kubernetes-fleet.io/parent-CRP=history";
    let names = |kind: &str| {
        fleet.get(
            "hub",
            &format!("{kind} {label}"),
            "{.items[*].metadata.name}",
        )
    };
    eventually("two policies and two contents are kept", || {
        names("csps") == "history-2 history-3" && names("crs").split(' ').count() == 2
    });
    fleet.kubectl("hub", "delete crp history --timeout=60s");
    assert!(is_gone(fleet, "history"));
}

const ABANDON: &str = "strategy: {deleteStrategy: {propagationPolicy: Abandon}}";

/// Whether the objects are still on the member, without the hub's owner references, labels and annotations.
fn is_nobodys(fleet: &Fleet, member: &str, namespace: &str) -> bool {
    let marks = "{.metadata.ownerReferences}{.metadata.labels.windlass\\.dev/placed}{.metadata.annotations}";
    value(fleet, member, namespace) == "1"
        && fleet
            .get(member, &format!("cm c -n {namespace}"), marks)
            .is_empty()
        && fleet
            .get(
                member,
                &format!("ns {namespace}"),
                "{.metadata.ownerReferences}",
            )
            .is_empty()
        && !fleet
            .get(member, "appliedworks", "{.items[*].metadata.name}")
            .contains(&format!("{namespace}-work"))
}

fn abandoned_objects_stay_without_an_owner(fleet: &Fleet) {
    place(fleet, "kept", ABANDON);
    fleet.kubectl("hub", "delete crp kept --timeout=60s");
    assert!(is_gone(fleet, "kept"));
    for member in MEMBERS {
        assert!(is_nobodys(fleet, member, "kept"), "{member}");
    }
    // A new placement adopts the abandoned objects. When it is deleted, it releases them.
    place(fleet, "kept", "");
    fleet.apply("hub", &content("kept", "2"));
    eventually("it is managed again", || {
        value(fleet, "member-1", "kept") == "2"
    });
    fleet.kubectl("hub", "delete crp kept --timeout=60s");
    assert_eq!(
        value(fleet, "member-1", "kept"),
        "2",
        "adopted objects are released"
    );
}

fn deselected_cluster_is_cleaned_up_despite_the_abandon_policy(fleet: &Fleet) {
    let fixed = |clusters: &str| {
        format!("policy: {{placementType: PickFixed, clusterNames: [{clusters}]}}\n  {ABANDON}")
    };
    place(fleet, "moved", &fixed("member-1, member-2"));
    fleet.apply("hub", &placement("moved", &fixed("member-1")));
    eventually("the other cluster is cleaned up", || {
        fleet
            .get("member-2", "ns moved", "{.status.phase}")
            .is_empty()
    });
    fleet.kubectl("hub", "delete crp moved --timeout=60s");
    assert!(is_nobodys(fleet, "member-1", "moved"));
}

/// One cluster has the new version, and is not ready; the other one waits for its turn.
fn placement_can_be_deleted_during_a_stuck_rollout(fleet: &Fleet) {
    let deployment = |cpu: &str| {
        format!(
            "{}---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: d, namespace: rolls}}, spec: {{replicas: 1,
              selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}},
              spec: {{containers: [{{name: c, image: i, resources: {{requests: {{cpu: '{cpu}'}}}}}}]}}}}}}}}\n",
            content("rolls", "1")
        )
    };
    fleet.apply("hub", &deployment("1m"));
    let strategy = "strategy: {rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}";
    fleet.apply("hub", &placement("rolls", strategy));
    eventually("it is placed", || is_available(fleet, "rolls"));
    // No node has this many CPUs.
    fleet.apply("hub", &deployment("9999"));
    eventually("it rolls, and is stuck", || {
        condition(fleet, "rolls", "RolloutStarted", "status") == "False"
            && condition(fleet, "rolls", "Available", "status") != "True"
    });
    fleet.kubectl("hub", "delete crp rolls --timeout=60s");
    assert!(is_gone(fleet, "rolls"));
    for member in MEMBERS {
        assert_eq!(fleet.get(member, "ns rolls", "{.status.phase}"), "");
    }
}

fn placement_can_be_recreated_right_after_its_deletion(fleet: &Fleet) {
    place(fleet, "again", "");
    let uid = fleet.get("hub", "crp again", "{.metadata.uid}");
    fleet.kubectl("hub", "delete crp again --wait=false");
    eventually("it can be made again", || {
        let manifest = placement("again", "");
        fleet
            .try_kubectl("hub", "create -f -", Some(&manifest))
            .is_ok()
    });
    eventually("the new one is placed", || {
        fleet.get("hub", "crp again", "{.metadata.uid}") != uid
            && is_available(fleet, "again")
            && MEMBERS
                .iter()
                .all(|member| value(fleet, member, "again") == "1")
    });
    let owners = fleet.get(
        "hub",
        "crs,csps -l kubernetes-fleet.io/parent-CRP=again",
        "{.items[*].metadata.ownerReferences[*].uid}",
    );
    assert!(!owners.contains(&uid), "nothing is the old one's: {owners}");
    fleet.kubectl("hub", "delete crp again --timeout=60s");
    assert!(is_gone(fleet, "again"));
}

/// The CRD is deleted on the hub and on one member. The other member never had it.
fn placement_can_be_deleted_after_a_selected_crd_is_gone(fleet: &Fleet) {
    let gauge = THINGS.replace("things", "gauges").replace("Thing", "Gauge");
    for plane in ["hub", "member-1"] {
        fleet.apply(plane, &gauge);
    }
    fleet.apply("hub", &content("kindless", "1"));
    eventually("an object of the kind can be made", || {
        let object =
            "{apiVersion: example.com/v1, kind: Gauge, metadata: {name: g, namespace: kindless}}";
        fleet
            .try_kubectl("hub", "apply --server-side -f -", Some(object))
            .is_ok()
    });
    let strategy = "strategy: {rollingUpdate: {maxUnavailable: 100%}}";
    fleet.apply("hub", &placement("kindless", strategy));
    eventually("it is on the cluster that knows the kind", || {
        fleet.get("member-1", "gauge g -n kindless", "{.metadata.name}") == "g"
            && value(fleet, "member-2", "kindless") == "1"
    });
    for plane in ["hub", "member-1"] {
        fleet.kubectl(plane, "delete crd gauges.example.com --timeout=60s");
    }
    fleet.kubectl("hub", "delete crp kindless --timeout=60s");
    assert!(is_gone(fleet, "kindless"));
    for member in MEMBERS {
        assert_eq!(fleet.get(member, "ns kindless", "{.status.phase}"), "");
    }
}

const MIRROR: &str = "policy: {placementType: PickFixed, clusterNames: [member-1]}
  strategy: {reportBackStrategy: {type: Mirror, destination: OriginalResource}}";
const THING: &str = "{apiVersion: example.com/v1, kind: Thing, metadata: {name: t, namespace: mirror}, spec: {size: 3}}";

fn missing_right_to_mirror_a_status_is_reported(fleet: &Fleet) {
    fleet.apply("hub", &format!("{}---\n{THING}\n", content("mirror", "1")));
    fleet.apply("hub", &placement("mirror", MIRROR));
    eventually("it is placed", || {
        fleet.get("member-1", "thing t -n mirror", "{.spec.size}") == "3"
    });
    set_status(fleet, "one");
    eventually("the right that is missing is told", || {
        condition(fleet, "mirror", "StatusReportedBack", "status") == "False"
            && condition(fleet, "mirror", "StatusReportedBack", "message")
                .contains("deploy/report-back")
    });
}

fn set_status(fleet: &Fleet, phase: &str) {
    let patch = format!("{{\"status\":{{\"phase\":\"{phase}\"}}}}");
    fleet.kubectl(
        "member-1",
        &format!("patch thing t -n mirror --subresource=status --type=merge -p {patch}"),
    );
}

fn member_status_is_mirrored_to_the_hub_object(fleet: &Fleet) {
    let rights = root().join("deploy/report-back/rights.yaml");
    fleet.kubectl("hub", &format!("apply -f {}", rights.display()));
    let phase = || fleet.get("hub", "thing t -n mirror", "{.status.phase}");
    within(Duration::from_secs(90), "it comes once it may", || {
        phase() == "one"
    });
    set_status(fleet, "two");
    eventually("a change comes, too", || phase() == "two");
    eventually("that is said", || {
        condition(fleet, "mirror", "StatusReportedBack", "status") == "True"
    });
    assert_eq!(
        fleet.get("hub", "crp mirror", "{.status.observedResourceIndex}"),
        "0",
        "a status is no new content"
    );
    // With several clusters, there is no single status to copy.
    let several = MIRROR.replace("[member-1]", "[member-1, member-2]");
    fleet.apply("hub", &placement("mirror", &several));
    eventually("why not is told", || {
        condition(fleet, "mirror", "StatusReportedBack", "reason") == "NotOneCluster"
    });
    set_status(fleet, "three");
    let works = MIRROR.replace("OriginalResource", "WorkAPI");
    fleet.apply("hub", &placement("mirror", &works));
    if windlass_tests::is_pull() {
        eventually("the Work has the status", || {
            let path =
                "{.status.manifestConditions[*].backReportedStatus.observedStatus.status.phase}";
            let phases = fleet.get("hub", "work mirror-work -n fleet-member-member-1", path);
            phases.contains("three")
        });
    } else {
        eventually("a cluster in push mode has no Work", || {
            condition(fleet, "mirror", "StatusReportedBack", "reason") == "NoWork"
        });
    }
    assert_eq!(phase(), "two", "what was copied stays, and nothing more is");
    fleet.apply("hub", &placement("mirror", MIRROR));
    eventually("and goes on when it is asked for again", || {
        phase() == "three"
    });
    fleet.kubectl("hub", "delete crp mirror --timeout=60s");
}

fn an_unreachable_member_is_cleaned_when_it_is_back(fleet: &Fleet) {
    place(fleet, "down", "");
    fleet.control("stop", "member-2");
    eventually("the cluster is known to be down", || {
        fleet.get(
            "hub",
            "cluster member-2",
            "{.status.conditions[?(@.type==\"Healthy\")].status}",
        ) == "False"
    });
    fleet.kubectl("hub", "delete crp down --timeout=60s");
    assert_eq!(fleet.get("member-1", "ns down", "{.status.phase}"), "");
    let bindings = "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=down";
    assert_eq!(
        fleet.get("hub", bindings, "{.items[*].spec.targetCluster}"),
        "member-2"
    );
    fleet.control("start", "member-2");
    within(
        Duration::from_secs(120),
        "it ends when the cluster is back",
        || is_gone(fleet, "down"),
    );
    assert_eq!(fleet.get("member-2", "ns down", "{.status.phase}"), "");
}

const AGENT: &str = "
apiVersion: cluster.kubernetes-fleet.io/v1beta1
kind: MemberCluster
metadata: {name: agent-1}
spec: {identity: {kind: User, name: agent-1}, heartbeatPeriodSeconds: 600}
";

/// A cluster with an agent behaves like one in push mode.
fn abandon_and_status_mirroring_work_with_an_agent(fleet: &Fleet) {
    let agents = Agents::start(fleet);
    fleet.apply("hub", AGENT);
    eventually("it has joined", || {
        let path = "{.status.conditions[?(@.type==\"Joined\")].status}";
        fleet.get("hub", "cluster agent-1", path) == "True"
    });
    let to_agent = |fields: &str| {
        format!("policy: {{placementType: PickFixed, clusterNames: [agent-1]}}\n  {fields}")
    };
    place(fleet, "left", &to_agent(ABANDON));
    fleet.kubectl("hub", "delete crp left --timeout=60s");
    assert!(is_gone(fleet, "left"));
    let works = |fleet: &Fleet| {
        fleet.get(
            "hub",
            "works -n fleet-member-agent-1",
            "{.items[*].metadata.name}",
        )
    };
    assert_eq!(works(fleet), "");
    assert_eq!(agents.removed().len(), 0, "nothing was taken away");
    let mirror = |to: &str| {
        let mirror = MIRROR.replace("OriginalResource", to);
        placement("mirror", &mirror.replace("member-1", "agent-1"))
    };
    fleet.apply("hub", &mirror("OriginalResource"));
    eventually(
        "the status that the agent reports is on the hub's object",
        || {
            fleet.get("hub", "thing t -n mirror", "{.status.phase}") == "reported"
                && condition(fleet, "mirror", "StatusReportedBack", "status") == "True"
        },
    );
    fleet.apply("hub", &mirror("WorkAPI"));
    eventually("or in the Work alone", || {
        let path = "{.spec.reportBackStrategy.destination}";
        condition(fleet, "mirror", "StatusReportedBack", "reason") == "InWorks"
            && fleet.get("hub", "works mirror-work -n fleet-member-agent-1", path) == "WorkAPI"
    });
    fleet.kubectl(
        "hub",
        "annotate crp mirror windlass.dev/disposable-data=true",
    );
    fleet.kubectl("hub", "delete crp mirror --timeout=60s");
    assert_eq!(agents.removed().len(), 1);
}
