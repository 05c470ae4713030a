//! An app whose objects are in an envelope, and what operators and storage drivers do for it on the cluster.

use serde_json::{Map, Value, json};
use windlass_tests::{Fleet, eventually};

use crate::deletions::app::{GROUP, namespace, uid};

pub(crate) const MEMBER: &str = "member-1";

/// The CRD of a kind in the group `GROUP.example.com`, with versions and whether each is served. The last is stored.
pub(crate) fn definition(group: &str, versions: &[(&str, bool)]) -> Value {
    let version = |(at, (name, served)): (usize, &(&str, bool))| {
        json!({"name": name, "served": served, "storage": at + 1 == versions.len(),
            "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}})
    };
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("databases.{group}.example.com")},
        "spec": {"group": format!("{group}.example.com"), "scope": "Namespaced",
            "names": {"kind": "Database", "plural": "databases"},
            "versions": versions.iter().enumerate().map(version).collect::<Vec<_>>()}})
}

/// Installs the kind of [`database`] with the group `shop` on the cluster.
pub(crate) fn install_operator(fleet: &Fleet) {
    fleet.apply(MEMBER, &definition("shop", &[("v1", true)]).to_string());
    let probe = database("shop", "default", "probe").to_string();
    eventually("the kind is served", || {
        let created = fleet.try_kubectl(MEMBER, "create --dry-run=server -f -", Some(&probe));
        created.is_ok()
    });
}

pub(crate) fn object(api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": namespace}})
}

pub(crate) fn database(group: &str, namespace: &str, name: &str) -> Value {
    object(
        &format!("{group}.example.com/v1"),
        "Database",
        namespace,
        name,
    )
}

/// How kubectl names a [`database`].
pub(crate) fn database_in(group: &str, name: &str) -> String {
    format!("databases.{group}.example.com {name}")
}

pub(crate) fn claim(namespace: &str, name: &str) -> Value {
    let mut claim = object("v1", "PersistentVolumeClaim", namespace, name);
    claim["spec"] = json!({"accessModes": ["ReadWriteOnce"], "storageClassName": "",
        "resources": {"requests": {"storage": "1Gi"}}});
    claim
}

/// A Deployment with one Pod. `pod` is added to the Pod's spec.
pub(crate) fn deployment(namespace: &str, name: &str, pod: &Value) -> Value {
    let mut spec = json!({"containers": [{"name": "c", "image": "i"}]});
    for (field, value) in pod.as_object().into_iter().flatten() {
        spec[field] = value.clone();
    }
    let mut deployment = object("apps/v1", "Deployment", namespace, name);
    deployment["spec"] = json!({"replicas": 1, "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": spec}});
    deployment
}

pub(crate) fn running(namespace: &str, name: &str) -> Value {
    deployment(namespace, name, &json!({}))
}

/// A Deployment whose Pod fits on no node.
pub(crate) fn broken(namespace: &str, name: &str) -> Value {
    deployment(namespace, name, &json!({"nodeSelector": {"disk": "none"}}))
}

/// Writes a version of an app: its Namespace, an envelope in it, and one of the same name for cluster-scoped objects.
pub(crate) fn write(fleet: &Fleet, app: &str, objects: &[Value]) {
    fleet.apply("hub", &namespace(app));
    for (kind, namespace) in [
        ("ResourceEnvelope", Some(app)),
        ("ClusterResourceEnvelope", None),
    ] {
        let inside = objects.iter().enumerate();
        let inside = inside.filter(|(_, it)| it["metadata"]["namespace"].as_str() == namespace);
        let data: Map<_, _> = inside
            .map(|(at, it)| (format!("{at}.yaml"), it.clone()))
            .collect();
        if data.is_empty() {
            let plural = format!("{}s", kind.to_lowercase());
            fleet.kubectl(
                "hub",
                &format!("delete {plural} {app} -n {app} --ignore-not-found"),
            );
        } else {
            let metadata = json!({"name": app, "namespace": namespace});
            let envelope =
                json!({"apiVersion": GROUP, "kind": kind, "metadata": metadata, "data": data});
            fleet.apply("hub", &envelope.to_string());
        }
    }
}

/// A placement of what [`write`] writes, on one cluster.
pub(crate) fn placement(name: &str, app: &str, cluster: &str) -> Value {
    json!({"apiVersion": GROUP, "kind": "ClusterResourcePlacement", "metadata": {"name": name}, "spec": {
        "resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": app},
            {"group": "placement.kubernetes-fleet.io", "version": "v1beta1", "kind": "ClusterResourceEnvelope", "name": app}],
        "policy": {"placementType": "PickAll", "affinity": {"clusterAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"clusterSelectorTerms": [
                {"labelSelector": {"matchLabels": {"kubernetes-fleet.io/member-name": cluster}}}]}}}},
        "strategy": {"rollingUpdate": {"maxUnavailable": "100%", "unavailablePeriodSeconds": 1}}}})
}

/// Any other name than that of a fleet's cluster takes the app from all clusters.
pub(crate) fn select(fleet: &Fleet, app: &str, cluster: &str) {
    fleet.apply("hub", &placement(app, app, cluster).to_string());
    if ![MEMBER, "agent-1"].contains(&cluster) {
        fleet.confirm_empty_policy(app);
    }
}

pub(crate) fn place(fleet: &Fleet, app: &str, objects: &[Value]) {
    write(fleet, app, objects);
    select(fleet, app, MEMBER);
}

pub(crate) fn is_ready(fleet: &Fleet, app: &str) {
    let hub = format!("--kubeconfig={}", fleet.kubeconfig("hub").display());
    fleet
        .windlass(&["wait", app, "--timeout", "90s", &hub])
        .unwrap();
}

/// Waits until an object is on the cluster, and returns its UID.
pub(crate) fn appears(fleet: &Fleet, what: &str, namespace: &str) -> String {
    eventually(&format!("{what} exists"), || {
        !uid(fleet, what, namespace).is_empty()
    });
    uid(fleet, what, namespace)
}

/// Gives a claim a volume, and returns the claim's UID.
pub(crate) fn bind(fleet: &Fleet, namespace: &str, name: &str) -> String {
    let (what, volume) = (format!("pvc {name}"), format!("{namespace}-{name}"));
    let uid = appears(fleet, &what, namespace);
    let provisioned = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"},
            "claimRef": {"namespace": namespace, "name": name, "uid": uid}}});
    fleet.apply(MEMBER, &provisioned.to_string());
    let patch = |flags: &str, patch: Value| {
        let command = format!("patch {what} -n {namespace} {flags} --type=merge -p {patch}");
        fleet.kubectl(MEMBER, &command);
    };
    patch("", json!({"spec": {"volumeName": volume}}));
    patch(
        "--subresource=status",
        json!({"status": {"phase": "Bound"}}),
    );
    uid
}

/// Creates an object on the cluster that another one owns. `named` is how kubectl names the owner.
pub(crate) fn create_for(fleet: &Fleet, mut owned: Value, owner: &Value, named: &str) {
    let metadata = &owner["metadata"];
    let uid = appears(
        fleet,
        named,
        metadata["namespace"].as_str().unwrap_or("default"),
    );
    owned["metadata"]["ownerReferences"] = json!([{"apiVersion": owner["apiVersion"], "kind": owner["kind"],
        "name": metadata["name"], "uid": uid, "controller": true}]);
    fleet.apply(MEMBER, &owned.to_string());
}

/// Creates the bound claim `main-1` for the [`database`] `main`, and returns its UID.
pub(crate) fn operate(fleet: &Fleet, group: &str, namespace: &str) -> String {
    let (owner, named) = (
        database(group, namespace, "main"),
        database_in(group, "main"),
    );
    create_for(fleet, claim(namespace, "main-1"), &owner, &named);
    bind(fleet, namespace, "main-1")
}

/// Sets the finalizer of an operator on an object, or removes it.
pub(crate) fn finalizer(fleet: &Fleet, what: &str, namespace: &str, is_set: bool) {
    let patch = json!({"metadata": {"finalizers": is_set.then_some(["example.com/cleanup"])}});
    fleet.kubectl(
        MEMBER,
        &format!("patch {what} -n {namespace} --type=merge -p {patch}"),
    );
}

/// Whether an object is on a list of left objects, and has no placement.
pub(crate) fn is_left(fleet: &Fleet, what: &str, namespace: &str) -> bool {
    let lists = fleet.kubectl(MEMBER, "get appliedworks -o json");
    let (lists, uid) = (
        serde_json::from_str::<Value>(&lists).unwrap(),
        uid(fleet, what, namespace),
    );
    let names_it = |work: &&Value| !uid.is_empty() && work["status"].to_string().contains(&uid);
    let works = lists["items"].as_array().unwrap().iter().filter(names_it);
    let is_list =
        |work: &Value| work["metadata"]["annotations"]["windlass.dev/left-by"].is_string();
    Vec::from_iter(works.map(is_list)) == [true]
}

/// Waits until an object is left.
pub(crate) fn retained(fleet: &Fleet, what: &str, namespace: &str) {
    eventually(&format!("{what} is left"), || {
        is_left(fleet, what, namespace)
    });
}

/// Waits until a cluster's status names exactly this data for a placement.
pub(crate) fn shows_left_data(fleet: &Fleet, cluster: &str, placement: &str, objects: &str) {
    let path = format!("{{.status.leftData[?(@.placement==\"{placement}\")].objects[*]}}");
    eventually(&format!("{placement} has left {objects:?}"), || {
        fleet.get("hub", &format!("membercluster {cluster}"), &path) == objects
    });
}

/// A StatefulSet `db` with the template `data`, which runs no Pod.
pub(crate) fn stateful_set(namespace: &str) -> Value {
    let mut set = running(namespace, "db");
    set["kind"] = json!("StatefulSet");
    let template = json!({"metadata": {"name": "data"}, "spec": claim(namespace, "data")["spec"]});
    set["spec"]["volumeClaimTemplates"] = json!([template]);
    (set["spec"]["serviceName"], set["spec"]["replicas"]) = (json!("db"), json!(0));
    set
}

pub(crate) fn sends_event(fleet: &Fleet, reason: &str, text: &str) {
    let path = format!("{{.items[?(@.reason==\"{reason}\")].note}}");
    eventually(&format!("the event {reason} says {text}"), || {
        let notes = fleet.get("hub", "events.events.k8s.io -n default", &path);
        notes.contains(text)
    });
}
