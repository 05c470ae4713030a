//! Placed objects stay until a user asks for their removal. This covers protected placements, missing placements and
//! deleted CRDs. Each scenario compares the placed objects before and after.

mod held;
mod running;

use std::ops::{Deref, DerefMut};

use windlass_tests::agents::Agents;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, is_pull, manifests, scenarios};

use crate::deletions::app::uid;
use crate::retention::app::is_left;

const CLUSTERS: &str = "policy: {placementType: PickAll}
  strategy: {rollingUpdate: {maxUnavailable: '100%'}}";
const PROTECT: &str = "windlass.dev/deletion-protection";
const AGENT: &str = "
apiVersion: cluster.kubernetes-fleet.io/v1beta1
kind: MemberCluster
metadata: {name: agent-1}
spec: {identity: {kind: User, name: agent-1}, heartbeatPeriodSeconds: 600}
";

/// A protected ResourcePlacement, and a placement of its Namespace.
const INSIDE: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: inside}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: inside}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: inside, annotations: {windlass.dev/deletion-protection: 'true'}}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: inside, selectionScope: NamespaceOnly}]
  policy: {placementType: PickFixed, clusterNames: [member-1]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: p, namespace: inside, annotations: {windlass.dev/deletion-protection: 'true'}}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  policy: {placementType: PickFixed, clusterNames: [member-1]}
";
/// Makes the API server reject the deletion of ResourcePlacements.
const KEEPS_PLACEMENTS: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: keeps}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [placement.kubernetes-fleet.io], apiVersions: ['*'],
    operations: [DELETE], resources: [resourceplacements]}]}
  validations: [{expression: 'false'}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: keeps}
spec: {policyName: keeps, validationActions: [Deny]}
";

fn app(name: &str, value: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n---\n\
         {{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {name}}}, data: {{a: '{value}'}}}}\n---\n\
         {{apiVersion: apps/v1, kind: Deployment, metadata: {{name: d, namespace: {name}}}, spec: {{replicas: 0,
           selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}},
           spec: {{containers: [{{name: c, image: i}}]}}}}}}}}\n"
    )
}

fn placement(name: &str) -> String {
    manifests::placement(name, CLUSTERS)
}

fn place(fleet: &Fleet, name: &str) {
    fleet.apply("hub", &app(name, "1"));
    fleet.apply("hub", &placement(name));
    eventually(&format!("{name} is placed"), || {
        condition(fleet, name, "Available", "status") == "True" && value(fleet, name) == "1"
    });
}

fn value(fleet: &Fleet, name: &str) -> String {
    fleet.get("member-1", &format!("cm c -n {name}"), "{.data.a}")
}

/// The UID and generation of each placed object, or its resourceVersion if it has no generation. The last entry is the
/// Work of the cluster with an agent.
fn placed(fleet: &Fleet, name: &str) -> Vec<String> {
    let write = "{.metadata.uid} {.metadata.resourceVersion}";
    let generation = "{.metadata.uid} {.metadata.generation}";
    vec![
        fleet.get("member-1", &format!("ns {name}"), write),
        fleet.get("member-1", &format!("cm c -n {name}"), write),
        fleet.get("member-1", &format!("deploy d -n {name}"), generation),
        fleet.get(
            "hub",
            &format!("work {name}-work -n fleet-member-agent-1"),
            generation,
        ),
    ]
}

fn owned(fleet: &Fleet, what: &str, name: &str, path: &str) -> String {
    let label = format!("{what} -l kubernetes-fleet.io/parent-CRP={name}");
    fleet.get("hub", &label, &format!("{{.items[*]{path}}}"))
}

/// The notes of the events with this reason, about objects whose names start with `about`.
fn events(fleet: &Fleet, reason: &str, about: &str) -> Vec<String> {
    let path = format!(
        "{{range .items[?(@.reason==\"{reason}\")]}}{{.regarding.name}}\t{{.note}}\n{{end}}"
    );
    let text = fleet.get("hub", "events.events.k8s.io -n default", &path);
    let lines = text.lines().filter_map(|line| line.split_once('\t'));
    lines
        .filter(|(name, _)| name.starts_with(about))
        .map(|(_, note)| note.to_owned())
        .collect()
}

fn protect(fleet: &Fleet, name: &str, yes: bool) {
    let value = if yes { "=true" } else { "-" };
    fleet.kubectl("hub", &format!("annotate crp {name} {PROTECT}{value}"));
}

struct Fixture {
    agents: Agents,
    fleet: Fleet,
}

impl Deref for Fixture {
    type Target = Fleet;

    fn deref(&self) -> &Fleet {
        &self.fleet
    }
}

impl DerefMut for Fixture {
    fn deref_mut(&mut self) -> &mut Fleet {
        &mut self.fleet
    }
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        protected_namespace_stays_on_members_after_deletion_on_the_hub,
        deleting_a_protected_placement_leaves_everything_running,
        placement_deleted_without_its_finalizer_leaves_objects_running,
        a_protected_placement_outlives_its_namespace,
        recreated_placement_changes_nothing_until_recover_accepts_it,
        deleting_the_placement_crd_leaves_objects_running,
        deleting_the_member_cluster_crd_leaves_objects_running,
        agent_removes_nothing_when_placements_or_crds_are_lost after [
            protected_namespace_stays_on_members_after_deletion_on_the_hub,
            placement_deleted_without_its_finalizer_leaves_objects_running,
            deleting_a_protected_placement_leaves_everything_running,
            recreated_placement_changes_nothing_until_recover_accepts_it,
            deleting_the_placement_crd_leaves_objects_running,
            deleting_the_member_cluster_crd_leaves_objects_running,
        ],
    };
    vec![list.build(), held::tests(), running::tests()]
}

fn set_up() -> Fixture {
    let fleet = fleets::in_virtual_time::joined("protect", &["member-1"]);
    let agents = Agents::start(&fleet);
    fleet.apply("hub", AGENT);
    eventually("both clusters have joined", || {
        let path = "{.items[*].status.conditions[?(@.type==\"Joined\")].status}";
        fleet.get("hub", "memberclusters", path) == "True True"
    });
    for name in ["kept", "held", "lost", "kind"] {
        place(&fleet, name);
    }
    Fixture { agents, fleet }
}

fn agent_removes_nothing_when_placements_or_crds_are_lost(Fixture { agents, .. }: &Fixture) {
    assert_eq!(agents.removed().len(), 0);
}

fn protected_namespace_stays_on_members_after_deletion_on_the_hub(fleet: &mut Fleet) {
    let name = "kept";
    protect(fleet, name, true);
    let before = placed(fleet, name);
    fleet.kubectl("hub", "delete ns kept --timeout=60s");
    let held = |fleet: &Fleet| condition(fleet, name, "DeletionHeld", "message");
    eventually("it says what is kept, and the next step", || {
        let told = held(fleet);
        ["Namespace kept", "ConfigMap kept/c", PROTECT]
            .iter()
            .all(|part| told.contains(part))
    });
    eventually("an event says it, too", || {
        events(fleet, "DeletionProtected", name).len() == 1
    });
    assert_eq!(placed(fleet, name), before);
    assert_eq!(condition(fleet, name, "Available", "status"), "True");
    // After a restart, the hub still keeps the objects.
    fleet.kill_hub();
    fleet.start_hub();
    drop(fleet.settled(|_| true));
    assert_eq!(placed(fleet, name), before);
    assert_eq!(
        owned(fleet, "crs", name, ".metadata.name"),
        "kept-0-snapshot"
    );
    let kubeconfig = fleet.kubeconfig("hub");
    let plan = ["plan", name, "--kubeconfig", &kubeconfig.to_string_lossy()];
    let plan = fleet.windlass(&plan).unwrap();
    assert!(plan.contains("ConfigMap kept/c"), "{plan}");
    // One object is recreated, and follows the hub again. The others stay as they are.
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: kept}}\n---\n";
    let config =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: kept}, data: {a: '2'}}";
    fleet.apply("hub", &format!("{namespace}{config}"));
    eventually("it follows its changes again", || value(fleet, name) == "2");
    let uid = |line: &String| line.split(' ').next().unwrap().to_owned();
    let uids = |all: &[String]| all.iter().map(uid).collect::<Vec<_>>();
    assert_eq!(uids(&placed(fleet, name)), uids(&before));
    eventually("only the Deployment is still kept", || {
        let told = held(fleet);
        told.contains("Deployment kept/d") && !told.contains("ConfigMap")
    });
    protect(fleet, name, false);
    eventually("without the annotation it goes", || {
        fleet
            .get("member-1", "deploy d -n kept", "{.metadata.name}")
            .is_empty()
            && held(fleet).is_empty()
    });
    assert_eq!(value(fleet, name), "2");
}

fn deleting_a_protected_placement_leaves_everything_running(fleet: &Fleet) {
    let name = "held";
    protect(fleet, name, true);
    let uids = || ["ns held", "cm c", "deploy d"].map(|it| uid(fleet, it, name));
    let before = uids();
    fleet.kubectl("hub", "delete crp held --timeout=60s");
    assert_eq!(uids(), before);
    assert!(is_left(fleet, "deploy d", name));
}

/// The API server deletes a Namespace's objects in any order. Here it deletes the binding first.
fn a_protected_placement_outlives_its_namespace(fleet: &Fleet) {
    fleet.apply("hub", INSIDE);
    let object = || fleet.get("member-1", "cm c -n inside", "{.metadata.uid}");
    eventually("it is placed", || !object().is_empty());
    let before = object();
    fleet.apply("hub", KEEPS_PLACEMENTS);
    eventually("the placement can't be deleted yet", || {
        let probe = "delete rp p -n inside --dry-run=server";
        fleet.try_kubectl("hub", probe, None).is_err()
    });
    fleet.kubectl("hub", "delete ns inside --wait=false");
    eventually("the binding says that it waits", || {
        let messages = "{.items[*].status.conditions[*].message}";
        fleet
            .get("hub", "rb -n inside", messages)
            .contains("deleted with its Namespace")
    });
    let is_deleted = || fleet.get("hub", "rp p -n inside", "{.metadata.deletionTimestamp}");
    assert_eq!((is_deleted(), object()), (String::new(), before.clone()));
    let policy = "validatingadmissionpolicybinding,validatingadmissionpolicy keeps";
    fleet.kubectl("hub", &format!("delete {policy}"));
    eventually("the placement is deleted, too", || {
        is_left(fleet, "cm c", "inside")
    });
    assert_eq!(object(), before);
    fleet.kubectl("hub", "delete crp inside --timeout=60s");
}

/// Simulates a restore that has created the bindings before their placement.
fn placement_deleted_without_its_finalizer_leaves_objects_running(fleet: &mut Fleet) {
    let name = "lost";
    let before = placed(fleet, name);
    let bindings = owned(fleet, "crb", name, ".metadata.uid");
    fleet.kill_hub();
    fleet.kubectl(
        "hub",
        "patch crp lost --type merge -p {\"metadata\":{\"finalizers\":null}}",
    );
    fleet.kubectl("hub", "delete crp lost --timeout=60s");
    fleet.start_hub();
    eventually("each binding is reported", || {
        let told = events(fleet, "PlacementMissing", name);
        told.len() == 2
            && told.iter().any(|note| note.contains("cluster member-1"))
            && told.iter().all(|note| note.contains("windlass orphans"))
    });
    drop(fleet.settled(|_| true));
    assert_eq!(placed(fleet, name), before);
    assert_eq!(owned(fleet, "crb", name, ".metadata.uid"), bindings);
    let kubeconfig = fleet.kubeconfig("hub");
    let status = ["status", "--kubeconfig", &kubeconfig.to_string_lossy()];
    let status = fleet.windlass(&status).unwrap();
    assert!(
        status.contains("lost does not exist") && status.contains("on 2 clusters"),
        "{status}"
    );
    fleet.apply("hub", &placement(name));
    eventually("a new placement takes its bindings over", || {
        condition(fleet, name, "Available", "status") == "True"
    });
    assert_eq!(owned(fleet, "crb", name, ".metadata.uid"), bindings);
    // The Work now names another snapshot, but its objects haven't changed.
    assert_eq!(placed(fleet, name)[..3], before[..3]);
}

/// Simulates the restore of a placement with another version of its objects. In both delivery modes, the clusters keep
/// their version until a user decides.
fn recreated_placement_changes_nothing_until_recover_accepts_it(fleet: &mut Fleet) {
    let name = "lost";
    let before = placed(fleet, name);
    fleet.kill_hub();
    fleet.kubectl(
        "hub",
        "patch crp lost --type merge -p {\"metadata\":{\"finalizers\":null}}",
    );
    fleet.kubectl("hub", "delete crp lost --timeout=60s");
    fleet.apply("hub", &app(name, "2"));
    fleet.apply("hub", &placement(name));
    fleet.start_hub();
    let kept = ".status.conditions[?(@.type==\"VersionKept\")].reason";
    eventually("both clusters keep what they have", || {
        owned(fleet, "crb", name, kept) == "OtherPlacement OtherPlacement"
    });
    drop(fleet.settled(|_| true));
    assert_eq!(placed(fleet, name), before);
    let hub = fleet.kubeconfig("hub");
    let recover = ["recover", name, "--kubeconfig", &hub.to_string_lossy()];
    let member = fleet.kubeconfig("member-1").display().to_string();
    let credentials = ["--member-kubeconfig", &member];
    let credentials = &credentials[..if is_pull() { 2 } else { 0 }];
    let told = fleet.windlass(&[&recover, credentials].concat()).unwrap();
    assert!(
        told.contains("What the hub's version changes for lost on agent-1, member-1")
            && told.contains("changed   ConfigMap lost/c: /data/a"),
        "{told}"
    );
    // Deleting a placement doesn't delete objects that it never applied.
    fleet.kubectl("hub", "delete crp lost --timeout=60s");
    drop(fleet.settled(|_| true));
    assert_eq!(placed(fleet, name), before);
    fleet.apply("hub", &placement(name));
    eventually("both clusters keep what they have", || {
        owned(fleet, "crb", name, kept) == "OtherPlacement OtherPlacement"
    });
    let accept = [&recover[..], &["--accept", "hub"]].concat();
    fleet.windlass(&accept).unwrap();
    assert_eq!(value(fleet, name), "2");
    let uid = |line: &String| line.split(' ').next().unwrap().to_owned();
    let after = placed(fleet, name);
    assert!(after.iter().map(uid).eq(before.iter().map(uid)));
    assert_ne!(after[3], before[3], "the agent has the hub's version, too");
}

/// Nothing changes on the clusters. Recreating the MemberClusters resumes delivery.
fn deleting_the_member_cluster_crd_leaves_objects_running(fleet: &Fleet) {
    const PUSH: &str = "
apiVersion: cluster.kubernetes-fleet.io/v1beta1
kind: MemberCluster
metadata: {name: member-1, annotations: {windlass.dev/delivery: push}}
spec: {identity: {kind: ServiceAccount, name: windlass-hub, namespace: fleet-system}}
";
    let name = "kind";
    let before = placed(fleet, name);
    let crd = "memberclusters.cluster.kubernetes-fleet.io";
    fleet.kubectl("hub", &format!("delete crd {crd} --timeout=60s"));
    eventually("it is reported", || {
        is_pull() || events(fleet, "MemberClusterKindDeleted", "member-1").len() == 1
    });
    drop(fleet.settled(|_| true));
    assert_eq!(placed(fleet, name)[..3], before[..3]);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    let own = PUSH
        .replace(", annotations: {windlass.dev/delivery: push}", "")
        .replace(
            "windlass-hub, namespace: fleet-system",
            "member-1, namespace: fleet-agents",
        );
    for cluster in [if is_pull() { &own } else { PUSH }, AGENT] {
        eventually("the cluster can be created again", || {
            fleet
                .try_kubectl("hub", "create -f -", Some(cluster))
                .is_ok()
        });
    }
    eventually("its placements go on", || {
        condition(fleet, name, "Available", "status") == "True"
            && owned(fleet, "crb", name, ".spec.targetCluster").len() == "agent-1 member-1".len()
    });
    assert_eq!(placed(fleet, name)[..3], before[..3]);
}

fn deleting_the_placement_crd_leaves_objects_running(fleet: &Fleet) {
    let name = "kind";
    let before = placed(fleet, name);
    let bindings = owned(fleet, "crb", name, ".metadata.uid");
    let crd = "clusterresourceplacements.placement.kubernetes-fleet.io";
    let writes = fleet.writes_on_hub();
    fleet.kubectl("hub", &format!("delete crd {crd} --timeout=60s"));
    eventually("it is reported", || {
        let told = events(fleet, "PlacementKindDeleted", name);
        told.len() == 1 && told[0].contains("2 clusters")
    });
    drop(fleet.settled(|_| true));
    println!(
        "{} writes on the hub after the kind of 3 placements was deleted",
        fleet.writes_on_hub() - writes
    );
    assert_eq!(placed(fleet, name), before);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    eventually("the placement can be created again", || {
        let manifest = placement(name);
        fleet
            .try_kubectl("hub", "create -f -", Some(&manifest))
            .is_ok()
    });
    eventually("it takes its bindings over", || {
        condition(fleet, name, "Available", "status") == "True"
    });
    assert_eq!(owned(fleet, "crb", name, ".metadata.uid"), bindings);
    assert_eq!(placed(fleet, name)[..3], before[..3]);
}
