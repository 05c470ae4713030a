//! What serves is removed last, and controllers after what they finalize
//! (docs/reference/deletion.md#the-order-of-a-change). Each scenario has its own Namespace.

use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::deletions::app::{GROUP, delete, is_deleted, reports, uid};
use crate::retention::app::{
    MEMBER, appears, broken, create_for, database, database_in, definition, deployment, finalizer,
    is_ready, object, place, placement, running, write,
};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("removal-order", &[MEMBER]) };
        a_renamed_app_keeps_running_until_its_successor_works,
        configuration_stays_while_a_waiting_pod_refers_to_it,
        a_dependent_placement_leaves_before_the_operator,
        an_operator_stays_while_others_have_resources_of_its_kind,
        workloads_stay_until_their_own_finalized_objects_are_gone,
        a_resource_that_the_operator_owns_does_not_keep_it,
        what_clusters_add_does_not_keep_a_namespace,
        an_object_is_deleted_although_its_version_is_no_longer_served,
    };
    let real = scenarios! { with_host_ports;
        a_rename_finishes_if_the_old_pods_have_the_host_port,
        a_rename_finishes_if_the_old_pods_use_up_the_quota,
    };
    // Simulated clusters have neither host ports nor quotas.
    let real = std::env::var_os("WINDLASS_REAL").map(|_| real.build());
    std::iter::once(list.build()).chain(real).collect()
}

fn with_host_ports() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("removal-order-scheduler", 1);
    fleet.start_hub_with(&["--allowed-in-namespaced-placements=pod-security"]);
    fleets::join(&fleet, &[MEMBER]);
    fleet
}

fn uids(fleet: &Fleet, all: &[&str], namespace: &str) -> Vec<String> {
    all.iter().map(|what| uid(fleet, what, namespace)).collect()
}

fn start_deleting(fleet: &Fleet, placement: &str) {
    fleet.kubectl("hub", &format!("delete crp {placement} --wait=false"));
}

fn ends(fleet: &Fleet, placement: &str) {
    eventually(&format!("{placement} is gone"), || {
        let what = format!("crp {placement}");
        fleet.get("hub", &what, "{.metadata.uid}").is_empty()
    });
}

fn a_renamed_app_keeps_running_until_its_successor_works(fleet: &Fleet) {
    let plain = |api_version, kind| object(api_version, kind, "rename", "web");
    let mut service = plain("v1", "Service");
    service["spec"] = json!({"ports": [{"port": 80}]});
    let mut policy = plain("networking.k8s.io/v1", "NetworkPolicy");
    policy["spec"] = json!({"podSelector": {}});
    let account = plain("v1", "ServiceAccount");
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "web"}});
    place(
        fleet,
        "rename",
        &[running("rename", "web"), service, account, role, policy],
    );
    is_ready(fleet, "rename");
    let serving = [
        "deploy web",
        "service web",
        "serviceaccount web",
        "clusterrole web",
    ];
    let before = uids(fleet, &serving, "rename");
    write(fleet, "rename", &[broken("rename", "web-v2")]);
    is_deleted(fleet, "networkpolicy web", "rename");
    reports(fleet, "rename", "can't be scheduled");
    assert_eq!(uids(fleet, &serving, "rename"), before);
    write(fleet, "rename", &[running("rename", "web-v2")]);
    for what in serving {
        is_deleted(fleet, what, "rename");
    }
}

fn configuration_stays_while_a_waiting_pod_refers_to_it(fleet: &Fleet) {
    let config = |name| object("v1", "ConfigMap", "job", name);
    place(fleet, "job", &[config("settings-a"), config("unused")]);
    let before = appears(fleet, "cm settings-a", "job");
    appears(fleet, "serviceaccount default", "job");
    let mut pod = object("v1", "Pod", "job", "run");
    pod["spec"] = json!({"restartPolicy": "Never", "nodeSelector": {"pool": "batch"},
        "containers": [{"name": "c", "image": "i", "envFrom": [{"configMapRef": {"name": "settings-a"}}]}]});
    fleet.apply(MEMBER, &pod.to_string());
    write(fleet, "job", &[config("settings-b")]);
    is_deleted(fleet, "cm unused", "job");
    reports(
        fleet,
        "job",
        "ConfigMap job/settings-a, which stays while Pod run refers to it",
    );
    is_ready(fleet, "job");
    assert_eq!(uid(fleet, "cm settings-a", "job"), before);
    let ended = json!({"status": {"phase": "Succeeded"}});
    fleet.kubectl(
        MEMBER,
        &format!("patch pod run -n job --subresource=status --type=merge -p {ended}"),
    );
    is_deleted(fleet, "cm settings-a", "job");
}

/// What an operator needs in order to run.
const OPERATOR: [&str; 3] = ["deploy operator", "serviceaccount operator", "cm operator"];

/// Places an operator with a CRD in the group of its own name. Returns the UIDs of [`OPERATOR`].
fn place_operator(fleet: &Fleet, name: &str) -> Vec<String> {
    let plain = |kind| object("v1", kind, name, "operator");
    let kind = definition(name, &[("v1", true)]);
    place(
        fleet,
        name,
        &[
            kind,
            running(name, "operator"),
            plain("ServiceAccount"),
            plain("ConfigMap"),
        ],
    );
    is_ready(fleet, name);
    uids(fleet, &OPERATOR, name)
}

fn a_dependent_placement_leaves_before_the_operator(fleet: &Fleet) {
    let before = place_operator(fleet, "base");
    write(fleet, "user", &[database("base", "user", "main")]);
    let mut dependent = placement("user", "user", MEMBER);
    dependent["metadata"]["annotations"] = json!({"windlass.dev/depends-on": "base"});
    fleet.apply("hub", &dependent.to_string());
    is_ready(fleet, "user");
    let main = database_in("base", "main");
    finalizer(fleet, &main, "user", true);
    start_deleting(fleet, "user");
    start_deleting(fleet, "base");
    reports(
        fleet,
        "base",
        "waiting for placement user to leave the cluster first",
    );
    reports(fleet, "user", "Database user/main to be gone");
    assert_eq!(uids(fleet, &OPERATOR, "base"), before);
    finalizer(fleet, &main, "user", false);
    ends(fleet, "user");
    ends(fleet, "base");
}

fn an_operator_stays_while_others_have_resources_of_its_kind(fleet: &Fleet) {
    let before = place_operator(fleet, "backup");
    let unused = "crd databases.unused.example.com";
    let kinds = ["backup", "unused"]
        .map(|group| (format!("{group}.yaml"), definition(group, &[("v1", true)])));
    let envelope = json!({"apiVersion": GROUP, "kind": "ClusterResourceEnvelope", "metadata": {"name": "backup"},
        "data": serde_json::Map::from_iter(kinds)});
    fleet.apply("hub", &envelope.to_string());
    let kind = appears(fleet, unused, "backup");
    is_ready(fleet, "backup");
    fleet.apply(
        MEMBER,
        &database("backup", "default", "foreign").to_string(),
    );
    let foreign = database_in("backup", "foreign");
    finalizer(fleet, &foreign, "default", true);
    delete(fleet, "backup");
    assert_eq!(uids(fleet, &OPERATOR, "backup"), before);
    assert_eq!(
        uid(fleet, unused, "backup"),
        kind,
        "the operator may need it to start"
    );
}

fn workloads_stay_until_their_own_finalized_objects_are_gone(fleet: &Fleet) {
    let plain = |kind, name| object("v1", kind, "own", name);
    let webhook = json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "own"}});
    place(
        fleet,
        "own",
        &[
            running("own", "operator"),
            plain("Secret", "managed"),
            webhook,
        ],
    );
    is_ready(fleet, "own");
    let (secret, webhook) = ("secret managed", "validatingwebhookconfiguration own");
    let before = uid(fleet, "deploy operator", "own");
    for what in [secret, webhook] {
        finalizer(fleet, what, "own", true);
    }
    start_deleting(fleet, "own");
    for (what, named) in [
        (secret, "Secret own/managed"),
        (webhook, "ValidatingWebhookConfiguration own"),
    ] {
        reports(fleet, "own", &format!("{named} to be gone"));
        assert_eq!(uid(fleet, "deploy operator", "own"), before);
        finalizer(fleet, what, "own", false);
    }
    ends(fleet, "own");
}

fn a_resource_that_the_operator_owns_does_not_keep_it(fleet: &Fleet) {
    place_operator(fleet, "owner");
    let operator = running("owner", "operator");
    create_for(
        fleet,
        database("owner", "owner", "state"),
        &operator,
        "deploy operator",
    );
    start_deleting(fleet, "owner");
    is_deleted(fleet, "deploy operator", "owner");
    // The garbage collector of a real cluster may need half a minute to notice a new kind.
    let state = format!(
        "delete {} -n owner --ignore-not-found",
        database_in("owner", "state")
    );
    drop(fleet.try_kubectl(MEMBER, &state, None));
    ends(fleet, "owner");
}

fn what_clusters_add_does_not_keep_a_namespace(fleet: &Fleet) {
    place(
        fleet,
        "mesh",
        &[object("v1", "ConfigMap", "mesh", "settings")],
    );
    is_ready(fleet, "mesh");
    for (kind, name) in [
        ("ConfigMap", "istio-ca-root-cert"),
        ("ConfigMap", "openshift-service-ca.crt"),
        ("ServiceAccount", "builder"),
    ] {
        fleet.apply(MEMBER, &object("v1", kind, "mesh", name).to_string());
    }
    delete(fleet, "mesh");
    assert_eq!(uid(fleet, "ns mesh", "mesh"), "");
}

fn an_object_is_deleted_although_its_version_is_no_longer_served(fleet: &Fleet) {
    let kind = |is_served| definition("old", &[("v1beta1", is_served), ("v1", true)]);
    let beta = |name| object("old.example.com/v1beta1", "Database", "old", name);
    place(fleet, "old", &[kind(true), beta("a"), beta("b"), beta("c")]);
    is_ready(fleet, "old");
    let in_v1 = |name| format!("databases.v1.old.example.com {name}");
    let kept = appears(fleet, &in_v1("a"), "old");
    fleet.kubectl(
        MEMBER,
        &format!("annotate {} -n old windlass.dev/keep=true", in_v1("c")),
    );
    // The version that stops serving comes first, so that the objects can only be found in the other one.
    write(
        fleet,
        "old",
        &[
            kind(false),
            database("old", "old", "a"),
            broken("old", "web"),
        ],
    );
    reports(fleet, "old", "Database old/b, which stays until");
    write(fleet, "old", &[kind(false), database("old", "old", "a")]);
    is_deleted(fleet, &in_v1("b"), "old");
    assert_eq!(uid(fleet, &in_v1("a"), "old"), kept);
    eventually("the kept object is released", || {
        let what = format!("{} -n old", in_v1("c"));
        fleet.get(MEMBER, &what, "{.metadata.name}{.metadata.ownerReferences}") == "c"
    });
}

/// Renames a Deployment, although only one of the two can run.
fn renames(fleet: &Fleet, app: &str, pod: &Value) {
    write(fleet, app, &[deployment(app, "web-v2", pod)]);
    is_deleted(fleet, "deploy web", app);
    is_ready(fleet, app);
}

fn a_rename_finishes_if_the_old_pods_have_the_host_port(fleet: &Fleet) {
    let node = fleet.get(MEMBER, "nodes", "{.items[0].metadata.name}");
    fleet.kubectl(MEMBER, &format!("label node {node} edge=true"));
    let pod = json!({"nodeSelector": {"edge": "true"},
        "containers": [{"name": "c", "image": "i", "ports": [{"containerPort": 80, "hostPort": 8080}]}]});
    place(fleet, "port", &[deployment("port", "web", &pod)]);
    is_ready(fleet, "port");
    renames(fleet, "port", &pod);
}

fn a_rename_finishes_if_the_old_pods_use_up_the_quota(fleet: &Fleet) {
    place(fleet, "quota", &[running("quota", "web")]);
    is_ready(fleet, "quota");
    let mut quota = object("v1", "ResourceQuota", "quota", "q");
    quota["spec"] = json!({"hard": {"pods": "1"}});
    fleet.apply(MEMBER, &quota.to_string());
    eventually("the quota counts the Pod", || {
        fleet.get(MEMBER, "resourcequota q -n quota", "{.status.used.pods}") == "1"
    });
    renames(fleet, "quota", &json!({}));
}
