//! The life of a Cluster of Cluster API.

use serde_json::{Value, json};
use windlass_tests::discover::secret;
use windlass_tests::{Fleet, Group, HubProcess, scenarios};

use super::{await_metric, empty_fleet, has_hub_account, label, members, start, writes_at_rest};

/// The shipped account may read only this namespace.
const FLAGS: &str = "--from cluster-api -n argocd,forbidden -l fleet=true --copy-label env,tier";
const EAST: &str = "clusters.cluster.x-k8s.io east -n argocd";

pub(super) fn tests() -> Vec<Group> {
    let life = scenarios! { set_up;
        cluster_joins_once_its_kind_control_plane_and_secret_exist,
        only_listed_labels_are_kept_in_sync after [cluster_joins_once_its_kind_control_plane_and_secret_exist],
        restart_writes_nothing_and_needs_no_credentials after [cluster_joins_once_its_kind_control_plane_and_secret_exist],
        credentials_of_another_cluster_are_reported after [cluster_joins_once_its_kind_control_plane_and_secret_exist],
        lost_source_only_sets_a_condition after [cluster_joins_once_its_kind_control_plane_and_secret_exist],
        deleted_cluster_leaves_without_a_purge after [cluster_joins_once_its_kind_control_plane_and_secret_exist],
    };
    let others = scenarios! { v1beta1_cluster_on_another_management_cluster_gets_an_agent };
    vec![life.build(), others.build()]
}

struct Bed {
    process: HubProcess,
    fleet: Fleet,
}

fn set_up() -> Bed {
    let fleet = empty_fleet("discover-capi", 2);
    let process = start(&fleet, FLAGS);
    Bed { process, fleet }
}

fn install_kind(fleet: &Fleet, plane: &str, version: &str) {
    let schema = json!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true });
    let version = json!({ "name": version, "served": true, "storage": true, "schema": { "openAPIV3Schema": schema } });
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": "clusters.cluster.x-k8s.io" },
        "spec": { "group": "cluster.x-k8s.io", "scope": "Namespaced", "versions": [version],
                  "names": { "kind": "Cluster", "plural": "clusters", "singular": "cluster" } },
    });
    fleet.apply(plane, &crd.to_string());
    fleet.kubectl(
        plane,
        "wait --for=condition=Established crd/clusters.cluster.x-k8s.io",
    );
}

fn cluster(version: &str, status: &Value) -> String {
    let labels = json!({ "fleet": "true", "env": "prod", "owner": "a" });
    let cluster = json!({
        "apiVersion": format!("cluster.x-k8s.io/{version}"), "kind": "Cluster", "status": status,
        "metadata": { "name": "east", "namespace": "argocd", "labels": labels, "finalizers": ["cluster.cluster.x-k8s.io"] },
    });
    cluster.to_string()
}

fn ready_cluster() -> String {
    cluster(
        "v1beta2",
        &json!({ "initialization": { "controlPlaneInitialized": true } }),
    )
}

fn kubeconfig_secret(config: &Value) -> String {
    let metadata = json!({ "name": "east-kubeconfig", "namespace": "argocd" });
    secret(
        &metadata,
        &[("value", &windlass_files::yaml::write(config).unwrap())],
    )
}

fn finish_deletion(fleet: &Fleet) {
    let patch = r#"--type=merge -p {"metadata":{"finalizers":null}}"#;
    fleet.kubectl("hub", &format!("patch {EAST} {patch}"));
}

fn cluster_joins_once_its_kind_control_plane_and_secret_exist(Bed { process, fleet }: &Bed) {
    // Only the namespace that this account may read can tell that the kind is missing.
    for words in [
        "no CustomResourceDefinition clusters.cluster.x-k8s.io",
        "forbidden",
    ] {
        fleet.await_discover(words, || fleet.discover_log().contains(words));
    }
    install_kind(fleet, "hub", "v1beta2");
    fleet.apply(
        "hub",
        &cluster("v1beta2", &json!({ "phase": "Provisioned" })),
    );
    fleet.await_source_event("hub", "east", "WaitingForControlPlane");
    fleet.apply("hub", &ready_cluster());
    fleet.await_source_event("hub", "east", "WaitingForSecret");

    let admin = fleet.admin_config("member-1");
    let mut with_file = admin.clone();
    with_file["users"][0]["user"] = json!({ "tokenFile": fleet.kubeconfig("hub") });
    fleet.apply("hub", &kubeconfig_secret(&with_file));
    let note = fleet.await_source_event("hub", "east", "NeedsProgramOrFile");
    assert!(
        note.contains("--once --from cluster-api -n argocd east"),
        "{note}"
    );
    assert_eq!(members(fleet), "");

    fleet.apply("hub", &kubeconfig_secret(&admin));
    fleet.await_source_event("hub", "east", "ClusterJoined");
    fleet.await_reason("east", "Healthy", "MemberClusterHealthy");
    fleet.await_reason("east", "Discovered", "SourceFound");
    for (namespace, value) in [("argocd", 1), ("forbidden", 0)] {
        let line = format!(
            "windlass_discover_namespace_readable{{source_namespace=\"{namespace}\"}} {value}"
        );
        await_metric(fleet, process, &line);
    }
    await_metric(
        fleet,
        process,
        "windlass_discover_sources{state=\"joined\"} 1",
    );
    await_metric(
        fleet,
        process,
        "windlass_discover_joins_total{result=\"joined\"} 1",
    );

    let stored = fleet.get(
        "hub",
        "secret windlass-cluster-east -n fleet-system",
        "{.data.kubeconfig}",
    );
    let stored: k8s_openapi::ByteString = serde_json::from_value(stored.into()).unwrap();
    let written = [
        String::from_utf8(stored.0).unwrap(),
        fleet.kubectl("hub", "get configmaps -n fleet-system -o json"),
        fleet.discover_log(),
    ];
    for credential in admin["users"][0]["user"].as_object().unwrap().values() {
        assert!(!written.concat().contains(credential.as_str().unwrap()));
    }
}

fn only_listed_labels_are_kept_in_sync(Bed { fleet, .. }: &Bed) {
    let labels = || ["env", "tier", "owner", "own"].map(|key| label(fleet, "east", key));
    assert_eq!(labels(), ["prod", "", "", ""]);
    fleet.kubectl(
        "hub",
        "label membercluster east own=1 env=edited --overwrite",
    );
    fleet.await_discover("the edit is undone", || labels() == ["prod", "", "", "1"]);
    fleet.kubectl("hub", &format!("label {EAST} env- tier=gold"));
    fleet.await_discover("the labels follow", || labels() == ["", "gold", "", "1"]);
    fleet.kubectl("hub", &format!("label {EAST} tier-"));
    fleet.apply("hub", &ready_cluster());
    fleet.await_discover("they follow again", || labels() == ["prod", "", "", "1"]);
}

fn restart_writes_nothing_and_needs_no_credentials(bed: &mut Bed) {
    bed.process.signal("KILL");
    bed.process = start(&bed.fleet, FLAGS);
    await_metric(
        &bed.fleet,
        &bed.process,
        "windlass_discover_sources{state=\"joined\"} 1",
    );
    assert_eq!(writes_at_rest(&bed.process), Vec::<String>::new());
    let metrics = bed.process.http("/metrics").unwrap();
    let reads_secret =
        |line: &str| line.contains("resource=\"secrets\"") && line.contains("verb=\"get\"");
    assert!(!metrics.lines().any(reads_secret), "{metrics}");
    assert!(metrics.contains("resource=\"secrets\""), "{metrics}");
}

fn credentials_of_another_cluster_are_reported(Bed { fleet, .. }: &Bed) {
    fleet.apply("hub", &kubeconfig_secret(&fleet.admin_config("member-2")));
    fleet.await_reason("east", "Discovered", "ClusterChanged");
    let note = fleet.await_source_event("hub", "east", "ClusterChanged");
    assert!(note.contains("windlass join east --replace"), "{note}");
    let annotations = fleet.get("hub", "membercluster east", "{.metadata.annotations}");
    let annotations: serde_json::Value = serde_json::from_str(&annotations).unwrap();
    let uid = fleet.get("member-1", "namespace kube-system", "{.metadata.uid}");
    assert_eq!(annotations["windlass.dev/source-changed-from"], uid);
    assert!(!has_hub_account(fleet, "member-2"));
    fleet.apply("hub", &kubeconfig_secret(&fleet.admin_config("member-1")));
    fleet.await_reason("east", "Discovered", "SourceFound");
}

fn lost_source_only_sets_a_condition(Bed { process, fleet }: &Bed) {
    let state = || {
        fleet.get(
            "hub",
            "membercluster east",
            "{.metadata.uid}{.metadata.labels}{.metadata.deletionTimestamp}",
        )
    };
    let before = state();
    let lose = |commands: &[String]| {
        commands
            .iter()
            .for_each(|command| drop(fleet.kubectl("hub", command)));
        fleet.await_reason("east", "Discovered", "SourceMissing");
        drop(writes_at_rest(process));
        assert_eq!(state(), before);
    };
    lose(&[format!("label {EAST} fleet- env-")]);
    fleet.apply("hub", &ready_cluster());
    fleet.await_reason("east", "Discovered", "SourceFound");
    // This is what clusterctl move does.
    lose(&[
        format!("annotate {EAST} clusterctl.cluster.x-k8s.io/delete-for-move="),
        format!("delete {EAST} --wait=false"),
    ]);
    finish_deletion(fleet);
    fleet.apply("hub", &ready_cluster());
    fleet.await_reason("east", "Discovered", "SourceFound");
    assert_eq!(state(), before);
}

fn deleted_cluster_leaves_without_a_purge(Bed { fleet, .. }: &Bed) {
    let app = "{apiVersion: v1, kind: Namespace, metadata: {name: app}}\n---\n\
        {apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement, metadata: {name: app}, \
        spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: app}]}}";
    fleet.apply("hub", app);
    let placed = || {
        fleet.get(
            "member-1",
            "ns app",
            "{.metadata.name}{.metadata.deletionTimestamp}",
        ) == "app"
    };
    fleet.await_discover("the app is placed", placed);

    fleet.kubectl("hub", "annotate membercluster east windlass.dev/purge=true");
    fleet.kubectl("hub", &format!("delete {EAST} --wait=false"));
    fleet.await_reason("east", "Discovered", "PurgeRequested");
    fleet.kubectl("hub", "annotate membercluster east windlass.dev/purge-");
    fleet.await_source_event("hub", "east", "ClusterLeaving");
    let records = "configmaps -n fleet-system -l windlass.dev/inventory";
    fleet.await_discover("it has left", || {
        members(fleet).is_empty()
            && fleet
                .get("hub", records, "{.items[*].metadata.name}")
                .is_empty()
    });
    assert!(placed());

    // A new cluster gets the name.
    finish_deletion(fleet);
    fleet.apply("hub", &kubeconfig_secret(&fleet.admin_config("member-2")));
    fleet.apply("hub", &ready_cluster());
    fleet.await_reason("east", "Healthy", "MemberClusterHealthy");
    assert!(has_hub_account(fleet, "member-2"));
}

fn v1beta1_cluster_on_another_management_cluster_gets_an_agent() {
    let fleet = empty_fleet("discover-agent", 2);
    install_kind(&fleet, "member-2", "v1beta1");
    fleet.apply(
        "member-2",
        "{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}",
    );
    let condition = json!({ "type": "ControlPlaneInitialized", "status": "True" });
    fleet.apply(
        "member-2",
        &cluster("v1beta1", &json!({ "conditions": [condition] })),
    );
    fleet.apply(
        "member-2",
        &kubeconfig_secret(&fleet.admin_config("member-1")),
    );
    // The harness finds an agent's cluster by its name in the fleet.
    fleet.kubectl(
        "member-2",
        &format!("annotate {EAST} windlass.dev/member-name=member-1"),
    );
    let rights = windlass_tests::root().join("docs/examples/member-rights.yaml");
    let flags = format!(
        "{FLAGS} --pull --image windlass:test --rights {} --source-kubeconfig {}",
        rights.display(),
        fleet.kubeconfig("member-2").display()
    );
    let process = start(&fleet, &flags);
    fleet.await_source_event("member-2", "east", "ClusterJoined");
    let resources = fleet.get(
        "member-1",
        "clusterrole windlass-agent",
        "{.rules[*].resources}",
    );
    assert!(
        resources.contains("deployments") && !resources.contains("\"*\""),
        "{resources}"
    );
    fleet.await_reason("member-1", "Discovered", "SourceFound");
    let before = writes_at_rest(&process);

    // The hub copies the agent's conditions, and must keep this one.
    fleet.start_agent("member-1");
    fleet.await_reason("member-1", "Healthy", "MemberClusterHealthy");
    assert_eq!(writes_at_rest(&process), before);
    assert_eq!(label(&fleet, "member-1", "env"), "prod");

    // An outage of the source cluster is no lost source.
    fleet.control("stop", "member-2");
    await_metric(
        &fleet,
        &process,
        "windlass_discover_namespace_readable{source_namespace=\"argocd\"} 0",
    );
    drop(process);
    let process = start(&fleet, &flags);
    assert_eq!(writes_at_rest(&process), Vec::<String>::new());
    fleet.control("start", "member-2");
    fleet.kubectl("member-2", &format!("delete {EAST} --wait=false"));
    fleet.await_discover("it has left", || members(&fleet).is_empty());
}
