//! The manifests of `deploy/` on a real API server, and a hub with only the rights that they grant.

mod examples;
mod gates;
mod manifests;
mod own_rights;
mod platforms;

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use windlass_tests::agents::{Agents, may_bypass};
use windlass_tests::charts::Helm;
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, condition, eventually, root, scenarios};

/// The account that the hub runs as.
const ACCOUNT: &str = "system:serviceaccount:fleet-system:windlass";

const APP: &str = r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: menus.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: menus, singular: menu, kind: Menu}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: v1
kind: Namespace
metadata: {name: web}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: web}
data: {a: '1'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'example/web:1'}]}
---
apiVersion: v1
kind: Service
metadata: {name: app, namespace: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
";

const CUSTOM: &str = r"
apiVersion: example.com/v1
kind: Menu
metadata: {name: lunch, namespace: web}
dish: soup
";

fn placement(name: &str, selectors: &str, cluster: &str) -> String {
    Placement::new(name).select(selectors).on(&[cluster]).yaml()
}

fn namespace(name: &str) -> String {
    format!("{{group: '', version: v1, kind: Namespace, name: {name}}}")
}

/// Starts the hub with the token and the arguments of its Deployment.
fn start_hub_as_deployed(fleet: &mut Fleet) {
    let kubeconfig = fleet.account("windlass");
    let args = fleet.kubectl(
        "hub",
        "get deploy windlass-hub -n fleet-system -o jsonpath={.spec.template.spec.containers[0].args}",
    );
    let args: Vec<String> = serde_json::from_str(&args).unwrap();
    // The image has Helm in its search path.
    let helm = format!("--helm-binary={}", Helm::binary().display());
    // The harness sets the subcommand and the metrics address itself.
    let args: Vec<&str> = args
        .iter()
        .map(String::as_str)
        .filter(|arg| *arg != "hub" && !arg.starts_with("--metrics-bind-address"))
        .chain([helm.as_str()])
        .collect();
    fleet.start_hub_as(&kubeconfig, &args);
}

fn apply_folder(fleet: &Fleet, folder: &Path) {
    let args = format!("apply --server-side -k {}", folder.display());
    fleet.kubectl("hub", &args);
}

/// Requests that some API server has answered with 403.
fn forbidden(fleet: &Fleet) -> Vec<String> {
    let metrics = fleet.http("/metrics").unwrap();
    assert!(
        metrics.contains("windlass_api_requests_total{code=\"200\""),
        "requests are counted by their answer: {metrics}"
    );
    metrics
        .lines()
        .filter(|line| {
            line.starts_with("windlass_api_requests_total") && line.contains("code=\"403\"")
        })
        .map(str::to_owned)
        .collect()
}

pub(crate) fn tests() -> Vec<Group> {
    vec![
        manifests::tests(),
        platforms::tests(),
        gates::tests(),
        scenarios! { set_up;
            reapplying_the_manifests_changes_nothing,
            hub_pods_pass_pod_security_and_guard_rails,
            hub_account_has_only_the_rights_it_needs,
        hub_creates_only_secrets_with_placed_values,
            own_rights::guard_rail_confines_the_hub_account_to_member_namespaces,
            own_rights::hub_account_deletes_only_the_placements_of_addons,
            hub_starts_with_the_arguments_of_its_deployment,
            hub_grants_and_revokes_the_rights_of_an_agent after [hub_starts_with_the_arguments_of_its_deployment],
            member_joins_with_the_shipped_rights after [hub_starts_with_the_arguments_of_its_deployment],
            app_is_placed_updated_and_deleted_with_the_shipped_rights after [member_joins_with_the_shipped_rights],
            examples::an_addon_creates_its_namespace after [member_joins_with_the_shipped_rights],
            examples::sync_waves_example_creates_no_workload_on_the_hub after [member_joins_with_the_shipped_rights],
            member_with_narrow_rights_reports_forbidden_kinds after [hub_starts_with_the_arguments_of_its_deployment],
            forbidden_object_in_an_existing_namespace_does_not_block_the_removal after [
                member_with_narrow_rights_reports_forbidden_kinds,
            ],
            tokens_are_renewed after [
                member_joins_with_the_shipped_rights,
                member_with_narrow_rights_reports_forbidden_kinds,
            ],
            no_hub_request_was_unexpectedly_forbidden after [
                hub_grants_and_revokes_the_rights_of_an_agent,
                app_is_placed_updated_and_deleted_with_the_shipped_rights,
                an_addon_creates_its_namespace,
                tokens_are_renewed,
            ],
            members_leave_with_the_shipped_rights after [
                member_joins_with_the_shipped_rights,
                member_with_narrow_rights_reports_forbidden_kinds,
            ],
            deleting_the_kustomization_removes_everything after [members_leave_with_the_shipped_rights],
        }.build(),
        scenarios! { || Fleet::up("narrow", 1);
            hub_with_narrow_rights_places_only_the_allowed_kinds,
        }.build(),
    ]
}

/// With this admission plugin, setting an owner reference that blocks deletion needs an extra right.
const STRICT_OWNERS: [(&str, &str); 1] = [(
    "WINDLASS_FLAGS_KUBE_APISERVER",
    "--enable-admission-plugins=OwnerReferencesPermissionEnforcement",
)];

fn set_up() -> Fleet {
    let fleet = Fleet::real_with("deploy", 2, &STRICT_OWNERS);
    apply_folder(&fleet, &root().join("deploy"));
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd --all --timeout=30s",
    );
    fleet
}

fn reapplying_the_manifests_changes_nothing(fleet: &Fleet) {
    let versions = || {
        fleet.get(
            "hub",
            "deploy,svc,pdb,sa,role -n fleet-system",
            "{.items[*].metadata.resourceVersion}",
        )
    };
    let before = versions();
    assert!(!before.is_empty());
    apply_folder(fleet, &root().join("deploy"));
    assert_eq!(versions(), before);
}

/// Pod Security (the namespace is `restricted`) and the guard rails admit a Pod from the ReplicaSet controller.
fn hub_pods_pass_pod_security_and_guard_rails(fleet: &Fleet) {
    let deployment = fleet.kubectl("hub", "get deploy windlass-hub -n fleet-system -o json");
    let mut pod = serde_json::from_str::<Value>(&deployment).unwrap()["spec"]["template"].take();
    pod["apiVersion"] = json!("v1");
    pod["kind"] = json!("Pod");
    pod["metadata"]["name"] = json!("try");
    let create = |pod: &Value| {
        let args = "create --dry-run=server -n fleet-system -f - \
                    --as=system:serviceaccount:kube-system:replicaset-controller";
        fleet.try_kubectl("hub", args, Some(&pod.to_string()))
    };
    create(&pod).unwrap();
    pod["spec"]["containers"][0]["securityContext"]["allowPrivilegeEscalation"] = json!(true);
    let error = create(&pod).unwrap_err();
    assert!(error.contains("allowPrivilegeEscalation"), "{error}");
}

fn hub_account_has_only_the_rights_it_needs(fleet: &Fleet) {
    let rows = [
        ("create leases.coordination.k8s.io -n fleet-system", "yes"),
        (
            "update leases.coordination.k8s.io/windlass-hub -n fleet-system",
            "yes",
        ),
        (
            "update leases.coordination.k8s.io/other -n fleet-system",
            "no",
        ),
        ("create events.events.k8s.io -n default", "yes"),
        ("patch events.events.k8s.io -n default", "yes"),
        ("list secrets -n web", "yes"),
        ("delete secrets -n web", "no"),
        ("patch secrets -n web", "no"),
        ("update secrets -n fleet-system", "yes"),
        ("update configmaps -n web", "no"),
        ("create pods -n fleet-system", "no"),
        ("create clusterrolebindings.rbac.authorization.k8s.io", "no"),
        ("delete roles.rbac.authorization.k8s.io -n web", "no"),
        ("impersonate users", "no"),
        ("delete memberclusters.cluster.kubernetes-fleet.io", "no"),
        (
            "create clusterapprovalrequests.placement.kubernetes-fleet.io",
            "yes",
        ),
        (
            "update clusterstagedupdatestrategies.placement.kubernetes-fleet.io",
            "no",
        ),
        // These rights are for classes.
        (
            "create clusterstagedupdateruns.placement.kubernetes-fleet.io",
            "yes",
        ),
        (
            "delete stagedupdateruns.placement.kubernetes-fleet.io -n web",
            "yes",
        ),
        (
            "update metricchecks.placement.windlass.dev --subresource=status -n web",
            "yes",
        ),
        ("update metricchecks.placement.windlass.dev -n web", "no"),
        ("delete clustermetricchecks.placement.windlass.dev", "no"),
        ("update placementclasses.placement.windlass.dev", "no"),
        // These rights are for Addons.
        (
            "create clusterresourceplacements.placement.kubernetes-fleet.io",
            "yes",
        ),
        (
            "create resourceenvelopes.placement.kubernetes-fleet.io -n web",
            "yes",
        ),
        ("create addons.addons.windlass.dev", "no"),
        ("delete addonrepositories.addons.windlass.dev", "no"),
        // The hub deletes an Addon's placement itself, so that the Addon can wait for it. A guard rail limits this.
        (
            "delete clusterresourceplacements.placement.kubernetes-fleet.io",
            "yes",
        ),
        (
            "patch clusterresourceplacements.placement.kubernetes-fleet.io",
            "no",
        ),
        (
            "create resourceplacements.placement.kubernetes-fleet.io -n web",
            "no",
        ),
        ("bypass guardrails.windlass.dev", "no"),
        ("escalate roles.rbac.authorization.k8s.io", "no"),
        (
            "bind clusterroles.rbac.authorization.k8s.io/cluster-admin",
            "no",
        ),
        // The hub deletes member namespaces. RBAC can't limit the right to those, so a guard rail does.
        ("delete namespaces", "yes"),
    ];
    for (what, expected) in rows {
        let args = format!("auth can-i {what} --as={ACCOUNT}");
        let said = fleet.try_kubectl("hub", &args, None);
        // `kubectl auth can-i` fails if the answer is no.
        let said = said.unwrap_or_else(|no| no);
        assert!(
            said.lines().any(|line| line.trim() == expected),
            "{what}: {said}"
        );
    }
}

/// RBAC can't limit the right to the members' namespaces, so a guard rail does.
fn hub_creates_only_secrets_with_placed_values(fleet: &Fleet) {
    fleet.kubectl("hub", "create namespace fleet-member-values");
    for (namespace, type_, is_allowed) in [
        ("windlass-secrets", "windlass.dev/values", true),
        ("fleet-member-values", "windlass.dev/values", true),
        ("fleet-member-values", "Opaque", false),
        ("fleet-system", "windlass.dev/values", false),
        ("kube-system", "windlass.dev/values", false),
    ] {
        let args = format!(
            "create secret generic a -n {namespace} --type={type_} --dry-run=server --as={ACCOUNT}"
        );
        eventually(&format!("{args} is allowed: {is_allowed}"), || match fleet
            .try_kubectl("hub", &args, None)
        {
            Ok(_) => is_allowed,
            Err(why) => !is_allowed && why.contains("the hub may not CREATE this Secret"),
        });
    }
    fleet.kubectl("hub", "delete namespace fleet-member-values");
}

fn hub_starts_with_the_arguments_of_its_deployment(fleet: &mut Fleet) {
    start_hub_as_deployed(fleet);
}

/// The account's rights are enough to grant an agent its rights, and to revoke them.
fn hub_grants_and_revokes_the_rights_of_an_agent(fleet: &Fleet) {
    let agents = Agents::start(fleet);
    fleet.apply(
        "hub",
        "apiVersion: cluster.kubernetes-fleet.io/v1beta1\nkind: MemberCluster\nmetadata: {name: agent-1}\n\
         spec: {identity: {kind: User, name: user-agent-1}}\n",
    );
    eventually("the agent has joined", || {
        let path = "{.status.conditions[?(@.type==\"Joined\")].status}";
        fleet.get("hub", "cluster agent-1", path) == "True"
    });
    let may = |verb: &str, what: &str, namespace: &str| {
        let args = format!("auth can-i {verb} {what} -n {namespace} --as user-agent-1");
        fleet.try_kubectl("hub", &args, None).is_ok()
    };
    let own = "fleet-member-agent-1";
    let works = "works.placement.kubernetes-fleet.io";
    eventually("it may do what agents do", || {
        may("update", works, own) && may_bypass(fleet, "user-agent-1", own)
    });
    assert!(!may("update", works, "fleet-system"));
    assert!(!may("delete", works, own));
    assert!(!may(
        "create",
        "resourceplacements.placement.kubernetes-fleet.io",
        own
    ));
    fleet.kubectl("hub", "delete cluster agent-1 --timeout=60s");
    eventually("its namespace is gone", || {
        fleet
            .get("hub", "ns fleet-member-agent-1", "{.kind}")
            .is_empty()
    });
    drop(agents);
}

fn member_joins_with_the_shipped_rights(fleet: &Fleet) {
    fleet.join("member-1");
}

fn app_is_placed_updated_and_deleted_with_the_shipped_rights(fleet: &Fleet) {
    fleet.apply("hub", APP);
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd/menus.example.com",
    );
    fleet.apply("hub", CUSTOM);
    let crd = "{group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition, name: menus.example.com}";
    let selectors = format!("{}, {crd}", namespace("web"));
    fleet.apply("hub", &placement("web", &selectors, "member-1"));
    eventually("the app is available", || {
        condition(fleet, "web", "Available", "status") == "True"
            && fleet.get("member-1", "menu lunch -n web", "{.dish}") == "soup"
            && fleet.get("member-1", "svc app -n web", "{.metadata.name}") == "app"
            && fleet.get(
                "member-1",
                "deploy app -n web",
                "{.status.availableReplicas}",
            ) == "2"
    });
    fleet.apply("hub", &APP.replace("a: '1'", "a: '2'"));
    eventually("a change is rolled out", || {
        fleet.get("member-1", "cm settings -n web", "{.data.a}") == "2"
            && condition(fleet, "web", "Available", "status") == "True"
    });
    fleet.kubectl("hub", "delete crp web --timeout=60s");
    assert_eq!(fleet.get("member-1", "ns web", "{.metadata.name}"), "");
    assert_eq!(
        fleet.get("hub", "crb,crs,csps", "{.items[*].metadata.name}"),
        ""
    );
}

fn forbidden_object_in_an_existing_namespace_does_not_block_the_removal(fleet: &Fleet) {
    for cluster in ["hub", "member-2"] {
        fleet.kubectl(cluster, "create ns given");
    }
    fleet.kubectl("hub", "create sa robot -n given");
    fleet.apply("hub", &placement("given", &namespace("given"), "member-2"));
    eventually("the object is forbidden", || {
        let failed = fleet.get(
            "hub",
            "crp given",
            "{.status.placementStatuses[0].failedPlacements}",
        );
        failed.contains("forbidden")
    });
    fleet.kubectl("hub", "delete crp given --timeout=60s");
}

/// Uses the example file from the docs.
fn member_with_narrow_rights_reports_forbidden_kinds(fleet: &Fleet) {
    let (hub, member) = (fleet.kubeconfig("hub"), fleet.kubeconfig("member-2"));
    let rights = root().join("docs/examples/member-rights.yaml");
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let args = [
        "join",
        "member-2",
        "--hub-kubeconfig",
        &text(&hub),
        "--member-kubeconfig",
        &text(&member),
        "--rights",
        &text(&rights),
    ];
    fleet.windlass(&args).unwrap();
    let shop = APP
        .split_once("---")
        .unwrap()
        .1
        .replace(": web", ": shop")
        .replace("app: shop", "app: web");
    fleet.apply("hub", &shop);
    fleet.apply("hub", &placement("shop", &namespace("shop"), "member-2"));
    eventually("what is in the file can be placed", || {
        condition(fleet, "shop", "Available", "status") == "True"
            && fleet.get(
                "member-2",
                "deploy app -n shop",
                "{.status.availableReplicas}",
            ) == "2"
    });
    fleet.kubectl("hub", "create sa robot -n shop");
    let failed = |field: &str| {
        let path = format!("{{.status.placementStatuses[0].failedPlacements[0].{field}}}");
        fleet.get("hub", "crp shop", &path)
    };
    eventually(
        "another kind fails, and that it is forbidden is said",
        || failed("kind") == "ServiceAccount" && failed("condition.message").contains("forbidden"),
    );
    assert_eq!(
        fleet.get(
            "member-2",
            "deploy app -n shop",
            "{.status.availableReplicas}"
        ),
        "2"
    );
    fleet.kubectl("hub", "delete sa robot -n shop");
    eventually("without it, all is well again", || {
        condition(fleet, "shop", "Available", "status") == "True"
    });
    fleet.kubectl("hub", "delete crp shop --wait=false");
    eventually(
        "a namespace that can't be looked into stays, and that is said",
        || {
            let message = condition(fleet, "shop", "Deleting", "message");
            message.contains("Namespace shop") && message.contains("can't check whether it holds")
        },
    );
    fleet.kubectl(
        "member-2",
        "annotate ns shop windlass.dev/allow-cascade=true",
    );
    fleet.kubectl("hub", "wait --for=delete crp/shop --timeout=60s");
    assert_eq!(fleet.get("member-2", "ns shop", "{.metadata.name}"), "");
}

/// The hub renews a token after half its lifetime, with full or narrow rights on the member.
fn tokens_are_renewed(fleet: &Fleet) {
    for member in ["member-1", "member-2"] {
        let secret = format!("secret windlass-cluster-{member} -n fleet-system");
        let issued = r"{.metadata.annotations.windlass\.dev/token-issued}";
        let past = "2020-01-01T00:00:00Z";
        fleet.kubectl(
            "hub",
            &format!("annotate {secret} --overwrite windlass.dev/token-issued={past}"),
        );
        eventually("the token is renewed", || {
            let now = fleet.get("hub", &secret, issued);
            !now.is_empty() && now != past
        });
    }
}

/// Only member-2, which has narrow rights, may refuse requests.
fn no_hub_request_was_unexpectedly_forbidden(fleet: &Fleet) {
    let missing: Vec<String> = forbidden(fleet)
        .into_iter()
        .filter(|line| !line.contains("target=\"member-2\""))
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}

fn leave(fleet: &Fleet, member: &str) {
    let kubeconfig = fleet.kubeconfig("hub");
    let args = [
        "leave",
        member,
        "--hub-kubeconfig",
        &kubeconfig.to_string_lossy(),
    ];
    fleet.windlass(&args).unwrap();
}

fn members_leave_with_the_shipped_rights(fleet: &Fleet) {
    leave(fleet, "member-1");
    leave(fleet, "member-2");
    let label = "secret -n fleet-system -l windlass.dev/cluster";
    assert_eq!(fleet.get("hub", label, "{.items[*].metadata.name}"), "");
    let missing: Vec<String> = forbidden(fleet)
        .into_iter()
        .filter(|line| line.contains("target=\"hub\""))
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}

/// Follows the documented removal. The guard rails don't block an administrator.
fn deleting_the_kustomization_removes_everything(fleet: &mut Fleet) {
    fleet.kill_hub();
    let folder = root().join("deploy");
    fleet.kubectl(
        "hub",
        &format!(
            "delete -k {} --ignore-not-found --timeout=60s",
            folder.display()
        ),
    );
    let left = "ns,crd,validatingadmissionpolicy,clusterrole";
    let left = fleet.get("hub", left, "{.items[*].metadata.name}");
    for name in ["fleet-system", "kubernetes-fleet.io", "windlass"] {
        assert!(!left.contains(name), "{name} is in {left}");
    }
}

/// A temporary kustomization inside the repository, like those in the docs.
struct Overlay(PathBuf);

impl Overlay {
    fn new(name: &str, text: &str) -> Self {
        let dir = root().join(format!("target/overlay-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        std::fs::write(dir.join("kustomization.yaml"), text).unwrap();
        Self(dir)
    }
}

impl Drop for Overlay {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

fn install_with_narrow_rights(fleet: &Fleet, name: &str) {
    let overlay = Overlay::new(
        name,
        "resources: [../../crds, ../../deploy/base]\n\
         components: [../../deploy/guard-rails, ../../deploy/narrow]\n",
    );
    apply_folder(fleet, &overlay.0);
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd --all --timeout=30s",
    );
}

fn hub_with_narrow_rights_places_only_the_allowed_kinds(fleet: &mut Fleet) {
    install_with_narrow_rights(fleet, "narrow");
    let may = |what: &str| {
        let args = format!("auth can-i {what} --as={ACCOUNT}");
        fleet.try_kubectl("hub", &args, None).is_ok()
    };
    assert!(may("list configmaps -A"));
    assert!(!may("list secrets -A"));
    assert!(may("list secrets -n fleet-system"));
    start_hub_as_deployed(fleet);
    fleet.join("member-1");
    let app = APP.split_once("---").unwrap().1;
    fleet.apply("hub", app);
    fleet.kubectl(
        "hub",
        "create secret generic hidden -n web --from-literal=a=b",
    );
    fleet.apply("hub", &placement("web", &namespace("web"), "member-1"));
    eventually("the app is available", || {
        condition(fleet, "web", "Available", "status") == "True"
            && fleet.get(
                "member-1",
                "deploy app -n web",
                "{.status.availableReplicas}",
            ) == "2"
    });
    assert_eq!(
        fleet.get("member-1", "secret hidden -n web", "{.metadata.name}"),
        ""
    );
    fleet.kubectl("hub", "delete crp web --timeout=60s");
    assert_eq!(fleet.get("member-1", "ns web", "{.metadata.name}"), "");
    assert!(forbidden(fleet).is_empty(), "{:?}", forbidden(fleet));
}
