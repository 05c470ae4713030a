//! Requests that the guard rails reject, and those that they allow.

use windlass_tests::agents::may_bypass;
use windlass_tests::{Fleet, condition, eventually};

use super::{SETTING, placement};

const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: NAME, namespace: NS, \
                      labels: {windlass.dev/cluster: evil}}}";

fn binding(fleet: &Fleet) -> String {
    let label = "crb -l kubernetes-fleet.io/parent-CRP=shop";
    fleet.get("hub", label, "{.items[0].metadata.name}")
}

/// Each row has a user, a command, its input, and the expected error.
pub(super) fn guard_rails_reject_tenant_attacks(fleet: &Fleet) {
    let binding = binding(fleet);
    let at = |text: &str| text.replace("BINDING", &binding);
    let planted = SECRET.replace("NAME", "planted").replace("NS", "shop");
    let own = "belong in namespace fleet-system only";
    let of_fleet = "it belongs to the fleet";
    let only_hub = "only the hub does";
    let rows: [(&str, &str, &str, &str); 37] = [
        ("tenant", "create -f -", &planted, own),
        ("admin", "create -f -", &planted, own),
        (
            "tenant",
            "label secret plain -n shop windlass.dev/cluster=evil",
            "",
            own,
        ),
        (
            "tenant",
            "create secret generic mine -n fleet-system",
            "",
            of_fleet,
        ),
        (
            "tenant",
            "label secret windlass-cluster-member-1 -n fleet-system a=b",
            "",
            of_fleet,
        ),
        (
            "tenant",
            "delete secret windlass-cluster-member-1 -n fleet-system",
            "",
            of_fleet,
        ),
        (
            "tenant",
            "create token windlass -n fleet-system",
            "",
            of_fleet,
        ),
        ("tenant", "create sa mine -n fleet-system", "", of_fleet),
        (
            "tenant",
            "create rolebinding mine -n fleet-system --clusterrole=tenant --user=tenant",
            "",
            of_fleet,
        ),
        (
            "tenant",
            "create -f -",
            "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: windlass-hub, namespace: fleet-system}}",
            of_fleet,
        ),
        (
            "tenant",
            "scale deploy windlass-hub -n fleet-system --replicas=0",
            "",
            of_fleet,
        ),
        (
            "tenant",
            "create --raw /api/v1/namespaces/fleet-system/pods/windlass-hub-0/exec?command=sh -f -",
            "{}",
            of_fleet,
        ),
        (
            "tenant",
            "delete ns fleet-system",
            "",
            "belong to the fleet",
        ),
        (
            "tenant",
            "create ns fleet-member-mine",
            "",
            "belong to the fleet",
        ),
        (
            "tenant",
            "label ns shop windlass.dev/allow-workloads=true --overwrite",
            "",
            "windlass.dev/allow-workloads",
        ),
        (
            "tenant",
            &at(
                "patch crb BINDING --subresource=status --type=merge -p {\"status\":{\"observedDigest\":\"x\"}}",
            ),
            "",
            only_hub,
        ),
        ("tenant", &at("delete crb BINDING"), "", only_hub),
        (
            "tenant",
            &at("patch crb BINDING --type=merge -p {\"spec\":{\"targetCluster\":\"evil\"}}"),
            "",
            "only the resource snapshot, overrides and state of a binding",
        ),
        (
            "tenant",
            &at(
                "patch crb BINDING --type=merge -p {\"spec\":{\"applyStrategy\":{\"whenToTakeOver\":\"Never\"}}}",
            ),
            "",
            "only the resource snapshot, overrides and state of a binding",
        ),
        (
            "tenant",
            &at("label crb BINDING kubernetes-fleet.io/parent-CRP=evil --overwrite"),
            "",
            "only the resource snapshot, overrides and state of a binding",
        ),
        (
            "tenant",
            &at("patch crb BINDING --type=merge -p {\"metadata\":{\"finalizers\":null}}"),
            "",
            "finalizers",
        ),
        ("tenant", "delete crs shop-0-snapshot", "", only_hub),
        (
            "tenant",
            "label crs --all kubernetes-fleet.io/is-latest-snapshot=false --overwrite",
            "",
            only_hub,
        ),
        ("tenant", "delete csps --all", "", only_hub),
        (
            "tenant",
            "patch crp shop --subresource=status --type=merge -p {\"status\":{\"observedResourceIndex\":\"9\"}}",
            "",
            only_hub,
        ),
        (
            "tenant",
            "patch crp shop --type=merge -p {\"metadata\":{\"finalizers\":null}}",
            "",
            "finalizers",
        ),
        (
            "tenant",
            "patch cluster member-1 --subresource=status --type=merge -p {\"status\":{\"conditions\":[]}}",
            "",
            only_hub,
        ),
        (
            "tenant",
            "annotate cluster member-1 windlass.dev/delivery-",
            "",
            "windlass.dev/delivery",
        ),
        (
            "tenant",
            "annotate cluster member-1 windlass.dev/purge=true",
            "",
            "windlass.dev/purge",
        ),
        (
            "tenant",
            "annotate cluster member-1 windlass.dev/force-leave=true",
            "",
            "windlass.dev/force-leave",
        ),
        (
            "tenant",
            "annotate cluster member-1 windlass.dev/lost=true",
            "",
            "windlass.dev/lost",
        ),
        (
            "tenant",
            &at("annotate crb BINDING windlass.dev/moves-to=member-2"),
            "",
            "only the resource snapshot, overrides and state of a binding",
        ),
        (
            "tenant",
            "annotate cluster member-1 windlass.dev/migrate-to=pull",
            "",
            "windlass.dev/migrate-to",
        ),
        (
            "tenant",
            "patch cluster member-1 --type=merge -p {\"spec\":{\"identity\":{\"name\":\"evil\"}}}",
            "",
            "spec.identity",
        ),
        (
            "tenant",
            "delete crd clusterresourceplacements.placement.kubernetes-fleet.io",
            "",
            "CRDs of the fleet",
        ),
        (
            "admin",
            "run mine --image=example/a -n shop",
            "",
            "not run on the hub",
        ),
        (
            "system:serviceaccount:kube-system:deployment-controller",
            "create -f -",
            REPLICA_SET,
            "not run on the hub",
        ),
    ];
    for (who, what, input, expected) in rows {
        let error = ask(fleet, who, what, input).unwrap_err();
        assert!(
            error.contains("ValidatingAdmissionPolicy") && error.contains(expected),
            "{who}: {what}: {error}"
        );
    }
    assert_eq!(self::binding(fleet), binding);
    assert_eq!(condition(fleet, "shop", "Available", "status"), "True");
}

const REPLICA_SET: &str = r"
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: mine, namespace: shop}
spec:
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: example/a}]}}
";

const POD: &str = "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: NS}, spec: {securityContext: \
                   {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}, containers: [{name: a, \
                   image: example/a, securityContext: {allowPrivilegeEscalation: false, capabilities: \
                   {drop: [ALL]}}}]}}";

fn ask(fleet: &Fleet, who: &str, what: &str, input: &str) -> Result<String, String> {
    let who = match who {
        "admin" => String::new(),
        other => format!(" --as={other}"),
    };
    fleet.try_kubectl("hub", &format!("{what}{who}"), Some(input))
}

/// Routine requests of users and of the control plane. They are sent as dry runs.
pub(super) fn guard_rails_allow_routine_requests(fleet: &Fleet) {
    fleet.apply(
        "hub",
        "{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {name: agent}, \
         spec: {identity: {kind: User, name: agent}}}",
    );
    fleet.kubectl("hub", "create ns tools");
    fleet.kubectl("hub", "label ns tools windlass.dev/allow-workloads=true");
    // A member's agent may write only in its own namespace, even if RBAC allows more.
    eventually("the hub lets the agent past the guard rails there", || {
        may_bypass(fleet, "agent", "fleet-member-agent")
    });
    let binding = binding(fleet);
    let snapshot = format!(
        "patch crb {binding} --type=merge -p {{\"spec\":{{\"resourceSnapshotName\":\"shop-0-snapshot\",\"state\":\"Scheduled\"}}}}"
    );
    let controller = |name: &str| format!("system:serviceaccount:kube-system:{name}");
    let (replicas, namespaces) = (
        controller("replicaset-controller"),
        controller("namespace-controller"),
    );
    let pod = |namespace: &str| POD.replace("NS", namespace);
    fleet.apply(
        "hub",
        &pod("fleet-system").replace("name: a,", "name: held,"),
    );
    let rows: [(&str, &str, &str); 20] = [
        (
            "tenant",
            "patch pod held -n fleet-system --subresource=status -p {\"metadata\":{\"annotations\":{\"cni\":\"10.0.0.1\"}}}",
            "",
        ),
        ("tenant", "create cm mine -n shop", ""),
        ("tenant", "create deploy mine -n shop --image=example/a", ""),
        ("tenant", "create secret generic mine -n shop", ""),
        ("tenant", "create -f -", &placement("mine", "name: shop")),
        ("tenant", "delete crp shop", ""),
        (
            "tenant",
            "annotate crp shop windlass.dev/rebalance={\"moves\":[]}",
            "",
        ),
        (
            "admin",
            "annotate cluster member-1 windlass.dev/lost=true",
            "",
        ),
        ("tenant", "label cluster member-1 zone=b", ""),
        (
            "tenant",
            "patch cluster member-1 --type=merge -p {\"spec\":{\"taints\":[{\"key\":\"a\",\"effect\":\"NoSchedule\"}]}}",
            "",
        ),
        ("tenant", &snapshot, ""),
        ("tenant", "label ns shop team=a", ""),
        ("tenant", "create ns mine", ""),
        ("agent", "create cm mine -n fleet-member-agent", ""),
        ("admin", "create secret generic mine -n fleet-system", ""),
        ("admin", "label crs --all a=b", ""),
        (&replicas, "create -f -", &pod("fleet-system")),
        (&replicas, "create -f -", &pod("tools")),
        (&replicas, "create -f -", &pod("kube-system")),
        (
            &namespaces,
            "delete secret windlass-cluster-member-1 -n fleet-system",
            "",
        ),
    ];
    for (who, what, input) in rows {
        let what = format!("{what} --dry-run=server");
        let answer = ask(fleet, who, &what, input);
        assert!(answer.is_ok(), "{who}: {what}: {answer:?}");
    }
    let error = ask(fleet, "agent", "create cm mine -n fleet-system", "").unwrap_err();
    assert!(error.contains("it belongs to the fleet"), "{error}");
}

/// Guard rails that are installed later must not block the cleanup of existing objects.
pub(super) fn secret_planted_before_the_guard_rails_can_be_deleted(fleet: &Fleet) {
    let secret = "secret windlass-cluster-evil -n shop";
    for what in [
        format!("label {secret} a=b"),
        format!("label {secret} windlass.dev/cluster-"),
        format!("delete {secret}"),
    ] {
        ask(fleet, "tenant", &what, "").unwrap();
    }
}

/// The guard rails don't block the hub's account: a change rolls out, and removal works.
pub(super) fn rollout_and_removal_work_with_guard_rails(fleet: &Fleet) {
    fleet.apply("hub", &SETTING.replace("a: '1'", "a: '2'"));
    eventually("a change is rolled out", || {
        fleet.get("member-1", "cm settings -n shop", "{.data.a}") == "2"
    });
    ask(fleet, "tenant", "delete crp shop --timeout=60s", "").unwrap();
    assert_eq!(fleet.get("member-1", "ns shop", "{.metadata.name}"), "");
    let kubeconfig = fleet.kubeconfig("hub");
    let args = [
        "leave",
        "member-1",
        "--hub-kubeconfig",
        &kubeconfig.to_string_lossy(),
    ];
    fleet.windlass(&args).unwrap();
    fleet.kubectl("hub", "delete cluster agent --timeout=60s");
}
