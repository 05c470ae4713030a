//! A user with rights in one namespace gets no more through an envelope than through an override or a selector.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const ADMINISTRATOR: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: shop}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: shop, selectionScope: NamespaceOnly}]
";
const RANGE: &str = "{apiVersion: v1, kind: LimitRange, metadata: {name: limits, namespace: shop}, \
    spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 1Ti}}]}}";
const ON_THE_NODE: &str = "{apiVersion: v1, kind: PodTemplate, metadata: {name: p, namespace: shop}, \
    template: {spec: {hostPID: true, containers: [{name: c, image: i}]}}}";
const QUOTA_FLAG: &str = "--allowed-in-namespaced-placements=quota";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        quotas_and_privileged_pods_require_a_hub_flag,
        placed_objects_stay_when_their_kind_is_no_longer_allowed,
    };
    vec![list.build()]
}

fn set_up(suite: &str, flags: &[&str]) -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds(suite, 1);
    fleet.start_hub_with(flags);
    fleets::join(&fleet, &["member-1"]);
    fleet.apply("hub", ADMINISTRATOR);
    eventually("the namespace is placed", || {
        fleet.get("member-1", "ns shop", "{.status.phase}") == "Active"
    });
    fleet
}

fn quota(pods: u32) -> String {
    format!(
        "{{apiVersion: v1, kind: ResourceQuota, metadata: {{name: limits, namespace: shop}}, \
         spec: {{hard: {{pods: '{pods}'}}}}}}"
    )
}

fn place(fleet: &Fleet, name: &str, selector: &str) {
    let placement = Placement::new(name).in_namespace("shop").select(selector);
    fleet.apply("hub", &placement.yaml());
}

fn place_in_envelope(fleet: &Fleet, name: &str, object: &str) {
    let envelope = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope, \
         metadata: {{name: {name}, namespace: shop}}, data: {{object: {object}}}}}"
    );
    fleet.apply("hub", &envelope);
    let selector = format!(
        "{{group: placement.kubernetes-fleet.io, version: v1beta1, kind: ResourceEnvelope, name: {name}}}"
    );
    place(fleet, name, &selector);
}

fn is_refused(fleet: &Fleet, name: &str, needs: &str) {
    let messages =
        "{.status.conditions[*].message}{.status.placementStatuses[*].conditions[*].message}";
    eventually(&format!("{name} names the permission {needs}"), || {
        let messages = fleet.get("hub", &format!("rp {name} -n shop"), messages);
        messages.contains(&format!("--allowed-in-namespaced-placements={needs}"))
    });
}

fn quotas_and_privileged_pods_require_a_hub_flag() {
    let fleet = set_up("tenants", &[]);
    fleet.apply("member-1", &quota(2));
    fleet.apply("hub", &quota(500));
    place_in_envelope(&fleet, "quota", &quota(1000));
    place_in_envelope(&fleet, "range", RANGE);
    place_in_envelope(&fleet, "pod", ON_THE_NODE);
    place(
        &fleet,
        "selected",
        "{group: '', version: v1, kind: ResourceQuota}",
    );
    for name in ["quota", "range", "selected"] {
        is_refused(&fleet, name, "quota");
    }
    is_refused(&fleet, "pod", "pod-security");
    let state = "{.spec.hard.pods}{.metadata.ownerReferences}";
    let state = fleet.get("member-1", "resourcequota limits -n shop", state);
    assert_eq!(state, "2");
    let range = fleet.get("member-1", "limitrange limits -n shop", "{.kind}");
    assert_eq!(range, "");
}

/// An earlier version of the hub placed these objects without the flag.
fn placed_objects_stay_when_their_kind_is_no_longer_allowed() {
    let mut fleet = set_up("tenants-upgrade", &[QUOTA_FLAG]);
    place_in_envelope(&fleet, "quota", &quota(100));
    fleet.apply("hub", RANGE);
    place(
        &fleet,
        "range",
        "{group: '', version: v1, kind: LimitRange}",
    );
    let uids = |fleet: &Fleet| {
        let kinds = ["resourcequota limits -n shop", "limitrange limits -n shop"];
        kinds.map(|what| fleet.get("member-1", what, "{.metadata.uid}"))
    };
    eventually("both are placed", || !uids(&fleet).contains(&String::new()));
    let before = uids(&fleet);
    fleet.kill_hub();
    fleet.start_hub();
    for name in ["quota", "range"] {
        is_refused(&fleet, name, "quota");
    }
    place_in_envelope(&fleet, "quota", &quota(200));
    drop(fleet.settled(|line| !line.contains("memberclusters")));
    let pods = |fleet: &Fleet| {
        fleet.get(
            "member-1",
            "resourcequota limits -n shop",
            "{.spec.hard.pods}",
        )
    };
    assert_eq!(
        (uids(&fleet), pods(&fleet)),
        (before.clone(), "100".to_owned())
    );
    fleet.kill_hub();
    fleet.start_hub_with(&[QUOTA_FLAG]);
    eventually("the change arrives with the flag", || pods(&fleet) == "200");
    assert_eq!(uids(&fleet), before);
}
