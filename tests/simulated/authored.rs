//! Fields that an author wrote reach the members, or the status reports that they were left out.

use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

const APP: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: orders, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: '', volumeName: orders}
---
apiVersion: v1
kind: Service
metadata: {name: plain, namespace: shop}
spec: {type: NodePort, ports: [{name: a, port: 80, nodePort: 30061}, {name: b, port: 81}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata: {name: e, namespace: shop}
data:
  wrapped:
    apiVersion: v1
    kind: Service
    metadata: {name: wrapped, namespace: shop}
    spec: {type: NodePort, clusterIP: '', ports: [{port: 80, nodePort: 30062}]}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: shop}, imagePullSecrets: [{name: registry}]}
---
{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {ports: [{port: 5432}]}}
---
apiVersion: v1
kind: Endpoints
metadata: {name: db, namespace: shop}
subsets: [{addresses: [{ip: 192.0.2.7}], ports: [{port: 5432}]}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: db-1
  namespace: shop
  labels: {kubernetes.io/service-name: db, endpointslice.kubernetes.io/managed-by: staff}
addressType: IPv4
endpoints: [{addresses: [192.0.2.8]}]
---
apiVersion: v1
kind: Secret
metadata: {name: sh.helm.release.v1.web.v1, namespace: shop, labels: {owner: helm}}
type: helm.sh/release.v1
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: shop, finalizers: [example.com/f]}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: l, namespace: shop}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: shop}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: shop}]
  strategy: {rollingUpdate: {unavailablePeriodSeconds: 1}}
";
const PULL_SECRETS: &str = "{.imagePullSecrets[*].name}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        authored_fields_reach_the_member,
        omitted_objects_and_fields_are_listed_with_reasons after [authored_fields_reach_the_member],
        changes_to_authored_fields_reach_the_member after [authored_fields_reach_the_member],
    };
    let alone = scenarios! { service_account_stays_selected_when_the_status_is_truncated, };
    vec![list.build(), alone.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("authored", &["member-1"])
}

fn arrives(fleet: &Fleet, object: &str, path: &str, expected: &str) {
    eventually(&format!("{object} has {expected:?} at {path}"), || {
        fleet.get("member-1", &format!("{object} -n shop"), path) == expected
    });
}

fn authored_fields_reach_the_member(fleet: &Fleet) {
    fleet.apply("hub", APP);
    for (object, path, expected) in [
        ("pvc orders", "{.spec.volumeName}", "orders"),
        ("service plain", "{.spec.ports[0].nodePort}", "30061"),
        ("service wrapped", "{.spec.ports[0].nodePort}", "30062"),
        ("serviceaccount default", PULL_SECRETS, "registry"),
        ("endpoints db", "{.subsets[0].addresses[0].ip}", "192.0.2.7"),
        (
            "endpointslice db-1",
            "{.endpoints[0].addresses[0]}",
            "192.0.2.8",
        ),
    ] {
        arrives(fleet, object, path, expected);
    }
    let secrets = fleet.get("member-1", "secrets -n shop", "{.items[*].metadata.name}");
    assert_eq!(secrets, "");
    // The port and the addresses that the hub's API server has allocated stay on the hub.
    let manifests = command(fleet, &["plan", "shop", "--manifests"]);
    assert_eq!(manifests.matches("nodePort:").count(), 2, "{manifests}");
    assert!(!manifests.contains("clusterIP"), "{manifests}");
}

fn command(fleet: &Fleet, args: &[&str]) -> String {
    let hub = fleet.kubeconfig("hub");
    let all = [args, &["--kubeconfig", hub.to_str().unwrap()]].concat();
    fleet.windlass(&all).unwrap()
}

fn omitted_objects_and_fields_are_listed_with_reasons(fleet: &Fleet) {
    eventually("the status mentions what a person would miss", || {
        let message = condition(fleet, "shop", "Scheduled", "message");
        message.contains("left out: metadata.finalizers of ConfigMap shop/c (")
            && !message.contains("sh.helm")
    });
    for args in [
        &["plan", "shop", "-o", "wide"],
        &["status", "shop", "-o", "wide"],
    ] {
        let output = command(fleet, args);
        let (_, list) = output.split_once("LEFT OUT").expect(&output);
        for (object, why) in [
            (
                "ConfigMap shop/c ",
                "finalizers are for the hub's controllers",
            ),
            ("Secret shop/sh.helm.release.v1.web.v1 ", "Helm's record"),
            ("Lease shop/l ", "doesn't place this kind"),
        ] {
            let mut rows = list.lines();
            assert!(
                rows.any(|row| row.starts_with(object) && row.contains(why)),
                "{output}"
            );
        }
    }
    let json = command(fleet, &["plan", "shop", "-o", "json"]);
    assert!(json.contains(r#""reason": "helmRelease""#), "{json}");
}

fn changes_to_authored_fields_reach_the_member(fleet: &Fleet) {
    let changed = APP
        .replace("30061", "30063")
        .replace(", imagePullSecrets: [{name: registry}]", "");
    fleet.apply("hub", &changed);
    arrives(fleet, "service plain", "{.spec.ports[0].nodePort}", "30063");
    arrives(fleet, "serviceaccount default", PULL_SECRETS, "");
}

/// In a large fleet, the status has no space for all selected resources.
fn service_account_stays_selected_when_the_status_is_truncated() {
    let mut fleet = fleets::in_virtual_time::joined("authored-omitted", &["member-1"]);
    fleet.apply("hub", APP);
    let has_account = |fleet: &Fleet| {
        let kinds = fleet.get("hub", "crp shop", "{.status.selectedResources[*].kind}");
        kinds.contains("ServiceAccount")
    };
    eventually("the account is selected", || has_account(&fleet));
    fleet.kill_hub();
    let cut = r#"[{"op": "remove", "path": "/status/selectedResources"}, {"op": "add",
        "path": "/status/omitted", "value": {"clusters": 0, "resources": 9}}]"#;
    let patch = "patch crp shop --subresource status --type json --patch-file /dev/stdin";
    fleet.try_kubectl("hub", patch, Some(cut)).unwrap();
    let changed = APP.replace(", imagePullSecrets: [{name: registry}]", "");
    fleet.apply("hub", &changed);
    fleet.start_hub();
    eventually("the status has the new version", || {
        fleet.get("hub", "crp shop", "{.status.observedResourceIndex}") == "1"
    });
    assert!(has_account(&fleet));
}
