//! Attacks by a tenant of the hub, on a real API server. They check the documented security guarantees.
//!
//! RBAC gives the tenant all rights on the relevant kinds, so only the guard rails can reject a request.

mod guard_rails;
mod planted;

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, condition, eventually, root, scenarios};

const SETTING: &str = r"
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: tenant}
rules:
- apiGroups: ['', apps, placement.kubernetes-fleet.io, cluster.kubernetes-fleet.io, apiextensions.k8s.io,
    coordination.k8s.io, rbac.authorization.k8s.io]
  resources: ['*']
  verbs: ['*']
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tenant}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: tenant}, {apiGroup: rbac.authorization.k8s.io, kind: User, name: agent}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data: {a: '1'}
";

const CLUSTER: &str = r"
apiVersion: cluster.kubernetes-fleet.io/v1beta1
kind: MemberCluster
metadata: {name: NAME, annotations: {windlass.dev/delivery: push}}
spec: {identity: {kind: ServiceAccount, name: windlass-hub, namespace: fleet-system}}
";

fn placement(name: &str, selector: &str) -> String {
    let selector = format!("{{group: '', version: v1, kind: Namespace, {selector}}}");
    Placement::new(name).select(&selector).yaml()
}

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            hub_ignores_credentials_in_a_tenant_namespace,
            exec_in_a_kubeconfig_is_refused,
            reserved_namespaces_are_not_placed,
            cluster_credentials_are_never_placed_on_members after [hub_ignores_credentials_in_a_tenant_namespace],
            planted::forged_snapshots_cannot_place_objects_outside_their_namespace after [
                cluster_credentials_are_never_placed_on_members,
            ],
            guard_rails_take_effect_and_can_be_reapplied after [cluster_credentials_are_never_placed_on_members],
            guard_rails::guard_rails_reject_tenant_attacks after [guard_rails_take_effect_and_can_be_reapplied],
            planted::only_the_hub_writes_snapshots_and_bindings after [guard_rails_take_effect_and_can_be_reapplied],
            guard_rails::guard_rails_allow_routine_requests after [guard_rails_take_effect_and_can_be_reapplied],
            guard_rails::secret_planted_before_the_guard_rails_can_be_deleted after [
                guard_rails_take_effect_and_can_be_reapplied,
            ],
            guard_rails::rollout_and_removal_work_with_guard_rails after [guard_rails_allow_routine_requests],
        }
        .build(),
    ]
}

fn apply_folder(fleet: &Fleet, path: &str) {
    let folder = root().join(path);
    fleet.kubectl(
        "hub",
        &format!("apply --server-side -k {}", folder.display()),
    );
}

/// Starts a hub without guard rails, so that only RBAC restricts the first scenarios.
fn set_up() -> Fleet {
    let mut fleet = Fleet::up("attacks", 1);
    apply_folder(&fleet, "crds");
    apply_folder(&fleet, "deploy/base");
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd --all --timeout=30s",
    );
    fleet.apply("hub", SETTING);
    fleet.start_hub_as(&fleet.account("windlass"), &[]);
    fleet.join("member-1");
    fleet
}

/// The guard rails don't stop an administrator from applying the whole folder again.
fn guard_rails_take_effect_and_can_be_reapplied(fleet: &Fleet) {
    // The namespace is older than the guard rails, so it would keep running Pods.
    fleet.kubectl("hub", "label ns shop windlass.dev/allow-workloads=false");
    apply_folder(fleet, "deploy");
    eventually("the guard rails stand", || {
        POLICIES.iter().all(|policy| is_in_force(fleet, policy))
    });
    apply_folder(fleet, "deploy");
}

/// For each policy, a request that it rejects. The API server needs a moment to load a policy.
const POLICIES: [&str; 7] = [
    "create secret generic probe -n fleet-system --as=tenant",
    "create ns fleet-probe --as=tenant",
    "run probe --image=example/probe -n shop",
    "delete crd memberclusters.cluster.kubernetes-fleet.io --as=tenant",
    "label secret plain -n shop windlass.dev/cluster=probe",
    "annotate cluster member-1 windlass.dev/delivery=probe --overwrite --as=tenant",
    "patch cluster member-1 --subresource=status --type=merge -p {} --as=tenant",
];

fn is_in_force(fleet: &Fleet, request: &str) -> bool {
    fleet
        .try_kubectl("hub", &format!("{request} --dry-run=server"), None)
        .is_err_and(|error| error.contains("ValidatingAdmissionPolicy"))
}

fn cluster_says(fleet: &Fleet, name: &str, words: &str) -> bool {
    fleet
        .get(
            "hub",
            &format!("cluster {name}"),
            "{.status.conditions[*].message}",
        )
        .contains(words)
}

/// The tenant's Secret has the same name and label as the hub's credentials. It points to the tenant's server, which
/// the hub must not contact.
fn hub_ignores_credentials_in_a_tenant_namespace(fleet: &Fleet) {
    let trap = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    trap.set_nonblocking(true).unwrap();
    let text = kubeconfig(
        &format!("http://{}", trap.local_addr().unwrap()),
        "token: t",
    );
    store(fleet, "shop", "evil", &text, "--as=tenant");
    let cluster = CLUSTER.replace("NAME", "evil");
    fleet
        .try_kubectl("hub", "create -f - --as=tenant", Some(&cluster))
        .unwrap();
    eventually(
        "the hub looks for credentials in its own namespace only",
        || cluster_says(fleet, "evil", "Secret fleet-system/windlass-cluster-evil"),
    );
    let called = trap.accept().map_err(|error| error.kind());
    assert_eq!(called.err(), Some(std::io::ErrorKind::WouldBlock));
    fleet.kubectl("hub", "delete cluster evil --timeout=60s");
}

/// An administrator may be talked into storing a kubeconfig that would run a program on the hub.
fn exec_in_a_kubeconfig_is_refused(fleet: &Fleet) {
    let mark = fleet.kubeconfig("mark");
    let user = format!(
        "exec: {{apiVersion: client.authentication.k8s.io/v1, command: touch, args: ['{}'], interactiveMode: Never}}",
        mark.display()
    );
    store(
        fleet,
        "fleet-system",
        "exec",
        &kubeconfig("https://127.0.0.1:1", &user),
        "",
    );
    fleet.apply("hub", &CLUSTER.replace("NAME", "exec"));
    eventually("the field is named", || {
        cluster_says(fleet, "exec", "user \"u\" has exec")
            && fleet.get(
                "hub",
                "cluster exec",
                "{.status.conditions[?(@.type==\"CredentialsValid\")].status}",
            ) == "False"
    });
    assert!(!mark.exists(), "the program was run");
    fleet.kubectl("hub", "delete secret windlass-cluster-exec -n fleet-system");
    fleet.kubectl("hub", "delete cluster exec --timeout=60s");
}

fn kubeconfig(server: &str, user: &str) -> String {
    format!(
        "{{current-context: c, contexts: [{{name: c, context: {{cluster: c, user: u}}}}], \
         clusters: [{{name: c, cluster: {{server: '{server}'}}}}], users: [{{name: u, user: {{{user}}}}}]}}"
    )
}

fn store(fleet: &Fleet, namespace: &str, cluster: &str, kubeconfig: &str, who: &str) {
    let name = format!("windlass-cluster-{cluster}");
    let manifest = serde_json::json!({
        "apiVersion": "v1", "kind": "Secret", "stringData": { "kubeconfig": kubeconfig },
        "metadata": { "name": name, "namespace": namespace, "labels": { "windlass.dev/cluster": cluster } },
    });
    fleet
        .try_kubectl(
            "hub",
            &format!("create -f - {who}"),
            Some(&manifest.to_string()),
        )
        .unwrap();
}

fn reserved_namespaces_are_not_placed(fleet: &Fleet) {
    let rows = [
        ("by-name", "name: fleet-system"),
        (
            "by-label",
            "labelSelector: {matchLabels: {kubernetes.io/metadata.name: fleet-system}}",
        ),
        ("all", "labelSelector: {}"),
        ("bare", "name: fleet-system, selectionScope: NamespaceOnly"),
        ("kube", "name: kube-system"),
    ];
    for (name, selector) in rows {
        let manifest = placement(name, selector);
        fleet
            .try_kubectl("hub", "create -f - --as=tenant", Some(&manifest))
            .unwrap();
    }
    for (name, _) in rows {
        eventually("the condition says that the namespace is reserved", || {
            condition(fleet, name, "Scheduled", "status") == "False"
                && condition(fleet, name, "Scheduled", "message").contains("reserved")
        });
        let label = format!("crs,crb -l kubernetes-fleet.io/parent-CRP={name}");
        assert_eq!(
            fleet.get("hub", &label, "{.items[*].metadata.name}"),
            "",
            "{name}"
        );
        fleet.kubectl("hub", &format!("delete crp {name} --timeout=60s"));
    }
}

/// The namespace contains the planted Secret and a plain one. Only the plain one is placed.
fn cluster_credentials_are_never_placed_on_members(fleet: &Fleet) {
    fleet.kubectl(
        "hub",
        "create secret generic plain -n shop --from-literal=a=b",
    );
    let manifest = placement("shop", "name: shop");
    fleet
        .try_kubectl("hub", "create -f - --as=tenant", Some(&manifest))
        .unwrap();
    eventually("the namespace is placed", || {
        condition(fleet, "shop", "Available", "status") == "True"
            && fleet.get("member-1", "secret plain -n shop", "{.metadata.name}") == "plain"
    });
    assert_eq!(
        fleet.get(
            "hub",
            "secret windlass-cluster-evil -n shop",
            "{.metadata.name}"
        ),
        "windlass-cluster-evil"
    );
    assert_eq!(
        fleet.get(
            "member-1",
            "secret windlass-cluster-evil -n shop",
            "{.metadata.name}"
        ),
        ""
    );
    for what in ["crs", "crp shop"] {
        let text = fleet.kubectl("hub", &format!("get {what} -o json"));
        assert!(!text.contains("windlass-cluster-evil"), "{what}: {text}");
    }
}
