//! An app with data, and its placements.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, condition, eventually};

pub(crate) const GROUP: &str = "placement.kubernetes-fleet.io/v1beta1";
pub(crate) const CLUSTER: &str = "policy: {placementType: PickFixed, clusterNames: [member-1]}";

pub(crate) fn namespace(name: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n")
}

pub(crate) fn config(namespace: &str, name: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: {namespace}}}}}\n"
    )
}

pub(crate) fn claim(namespace: &str, name: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}, namespace: {namespace}}},
          spec: {{accessModes: [ReadWriteOnce], storageClassName: a, resources: {{requests: {{storage: 1Gi}}}}}}}}\n"
    )
}

/// A Deployment without Pods, which is available at once.
pub(crate) fn deployment(namespace: &str, name: &str) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}, namespace: {namespace}}},
          spec: {{replicas: 0, selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}},
          spec: {{containers: [{{name: c, image: i}}]}}}}}}}}\n"
    )
}

/// A Namespace with the ConfigMap `c`, the PVC `data` and the Deployment `web`.
pub(crate) fn app(name: &str) -> String {
    [
        namespace(name),
        config(name, "c"),
        claim(name, "data"),
        deployment(name, "web"),
    ]
    .concat()
}

/// A placement of a Namespace with a selection scope. `rest` is appended to its spec.
pub(crate) fn placement(name: &str, namespace: &str, scope: &str, rest: &str) -> String {
    let placement = Placement::new(name).select_scope(namespace, scope);
    format!("---{}", placement.fields(rest).yaml())
}

/// A placement of a whole Namespace on the one cluster.
pub(crate) fn whole(name: &str, namespace: &str) -> String {
    placement(name, namespace, "NamespaceWithResources", CLUSTER)
}

/// Places [`app`] with a placement of the same name. Returns its [`uids`].
pub(crate) fn place(fleet: &Fleet, name: &str) -> Vec<String> {
    fleet.apply("hub", &(app(name) + &whole(name, name)));
    applied(fleet, name);
    placed(fleet, name)
}

/// Waits until all objects of [`app`] are on the cluster, and returns their [`uids`].
pub(crate) fn placed(fleet: &Fleet, name: &str) -> Vec<String> {
    eventually(&format!("{name} is placed"), || {
        uids(fleet, name).iter().all(|uid| !uid.is_empty())
    });
    uids(fleet, name)
}

pub(crate) fn applied(fleet: &Fleet, placement: &str) {
    eventually(&format!("{placement} is applied"), || {
        condition(fleet, placement, "Applied", "status") == "True"
    });
}

/// The UID of an object on the cluster, with its deletion time if it has one.
pub(crate) fn uid(fleet: &Fleet, what: &str, namespace: &str) -> String {
    fleet.get(
        "member-1",
        &format!("{what} -n {namespace}"),
        "{.metadata.uid}{.metadata.deletionTimestamp}",
    )
}

/// The [`uid`] of each object of [`app`].
pub(crate) fn uids(fleet: &Fleet, name: &str) -> Vec<String> {
    [&format!("ns {name}"), "cm c", "pvc data", "deploy web"]
        .map(|what| uid(fleet, what, name))
        .to_vec()
}

/// The names of the owners of an object on the cluster.
pub(crate) fn owner(fleet: &Fleet, what: &str, namespace: &str) -> String {
    fleet.get(
        "member-1",
        &format!("{what} -n {namespace}"),
        "{.metadata.ownerReferences[*].name}",
    )
}

/// Deletes a placement, and waits until it is gone.
pub(crate) fn delete(fleet: &Fleet, placement: &str) {
    fleet.kubectl("hub", &format!("delete crp {placement} --timeout=90s"));
}

/// All messages in the statuses of a placement's bindings.
pub(crate) fn messages(fleet: &Fleet, placement: &str) -> String {
    let bindings = format!("clusterresourcebindings -l kubernetes-fleet.io/parent-CRP={placement}");
    fleet.get(
        "hub",
        &bindings,
        "{.items[*].status.conditions[*].message} {.items[*].status.leftoverPlacements[*].message}",
    )
}

pub(crate) fn reports(fleet: &Fleet, placement: &str, text: &str) {
    eventually(&format!("{placement} reports {text}"), || {
        messages(fleet, placement).contains(text)
    });
}

pub(crate) fn is_deleted(fleet: &Fleet, what: &str, namespace: &str) {
    eventually(&format!("{what} is deleted"), || {
        uid(fleet, what, namespace).is_empty()
    });
}
