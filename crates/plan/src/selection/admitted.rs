//! Values that Kubernetes' default admission plugins take from the hub's own cluster. They have no field manager.
//!
//! | plugin | what stays on the hub |
//! |---|---|
//! | DefaultIngressClass | the class of an Ingress |
//! | DefaultStorageClass, StorageObjectInUseProtection | the class of a claim, and finalizers; see [`super::written`] |
//! | ServiceAccount | a Pod's token volume with its mounts, and the account's image pull secrets |
//! | Priority | a Pod's priority and preemption policy, and the default PriorityClass |
//! | DefaultTolerationSeconds | a Pod's two tolerations for a node that is not ready or unreachable |
//! | LimitRanger | a Pod's default requests and limits, and the annotation about them |
//! | RuntimeClass | a Pod's overhead, and the class's node selector and tolerations if the Pod has none of its own |
//! | PodTopologyLabels, and the scheduler | a Pod's node, and the labels of that node |
//!
//! The other default plugins only validate, or change Nodes. A template's account that an author has dropped stays on
//! the hub, too: the server restores it from its old name, `serviceAccount`.

use serde_json::{Value, json};

use super::written::{ObjectPathSegment, Written};

/// Fields of a Pod's spec that plugins set if the author has not.
const OF_A_POD: [&str; 8] = [
    "priority",
    "priorityClassName",
    "preemptionPolicy",
    "imagePullSecrets",
    "tolerations",
    "overhead",
    "nodeSelector",
    "nodeName",
];
const ACCOUNT: [&str; 2] = ["serviceAccountName", "serviceAccount"];
const TOKEN_VOLUME: &str = "kube-api-access-";

pub(super) fn may_have_admission_values(live: &Value) -> bool {
    live["kind"] == "Ingress"
        || live["kind"] == "Pod"
        || template_with_service_account(live).is_some()
}

/// The Pod template of a built-in workload, if it names an account.
fn template_with_service_account(live: &Value) -> Option<&'static str> {
    let is_built_in = ["apps/v1", "batch/v1"]
        .iter()
        .any(|it| live["apiVersion"] == *it);
    let mut specs = [
        "/spec/template/spec",
        "/spec/jobTemplate/spec/template/spec",
    ]
    .into_iter();
    specs.find(|it| {
        is_built_in
            && live
                .pointer(it)
                .is_some_and(|it| it[ACCOUNT[0]].is_string())
    })
}

/// Removes these values from the `placed` form of a `live` object.
pub(super) fn strip_admission_values(written: &Written, live: &Value, placed: &mut Value) {
    // Without managed fields, nothing tells an author's value from a plugin's.
    if !written.has_author() {
        return;
    }
    let is_added = |parent: &str, field: &str| {
        let names = parent.split('/').skip(1).chain([field]);
        let step =
            |name| str::parse(name).map_or(ObjectPathSegment::Field(name), ObjectPathSegment::Item);
        let path = Vec::from_iter(names.map(step));
        !match ACCOUNT.contains(&field) {
            true => written.is_still_set(live, &path),
            false => written.is_authored(live, &path),
        }
    };
    let mut drop_added = |parent: &str, field: &str| {
        if is_added(parent, field)
            && let Some(Value::Object(fields)) = placed.pointer_mut(parent)
        {
            fields.remove(field);
        }
    };
    if let Some(spec) = template_with_service_account(live)
        .filter(|spec| ACCOUNT.iter().all(|it| is_added(spec, it)))
    {
        ACCOUNT.iter().for_each(|it| drop_added(spec, it));
    }
    match (live["apiVersion"].as_str(), live["kind"].as_str()) {
        (Some("networking.k8s.io/v1"), Some("Ingress")) => drop_added("/spec", "ingressClassName"),
        (Some("v1"), Some("Pod")) => {
            OF_A_POD.iter().for_each(|it| drop_added("/spec", it));
            drop_added("/metadata/annotations", "kubernetes.io/limit-ranger");
            drop_added("/metadata/labels", "topology.kubernetes.io/zone");
            drop_added("/metadata/labels", "topology.kubernetes.io/region");
            for amounts in container_pointers(live)
                .flat_map(|it| ["limits", "requests"].map(|end| format!("{it}/resources/{end}")))
            {
                let names = live
                    .pointer(&amounts)
                    .and_then(Value::as_object)
                    .into_iter()
                    .flatten();
                names.for_each(|(name, _)| drop_added(&amounts, name));
            }
            strip_admission_list_items(live, placed);
        }
        _ => {}
    }
}

fn container_pointers(pod: &Value) -> impl Iterator<Item = String> {
    ["containers", "initContainers"]
        .into_iter()
        .flat_map(|list| {
            let count = pod["spec"][list].as_array().map_or(0, Vec::len);
            (0..count).map(move |at| format!("/spec/{list}/{at}"))
        })
}

/// The plugins' items are known by their form, because an author may own the list that they are in.
fn strip_admission_list_items(live: &Value, placed: &mut Value) {
    let is_token = |it: &Value| {
        it["name"]
            .as_str()
            .is_some_and(|it| it.starts_with(TOKEN_VOLUME))
    };
    let is_default_toleration = |it: &Value| {
        ["not-ready", "unreachable"].iter().any(|state| {
            let key = format!("node.kubernetes.io/{state}");
            *it == json!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300})
        })
    };
    let mut remove = |pointer: &str, is_added: &dyn Fn(&Value) -> bool| {
        if let Some(Value::Array(items)) = placed.pointer_mut(pointer) {
            items.retain(|it| !is_added(it));
        }
    };
    remove("/spec/volumes", &is_token);
    remove("/spec/tolerations", &is_default_toleration);
    container_pointers(live).for_each(|it| remove(&format!("{it}/volumeMounts"), &is_token));
}
