//! The ConfigMaps, Secrets and ServiceAccounts that placed workloads, Ingresses and custom resources use.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::gitops::objects::group_of;
use windlass_objects::config::is_config;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::pods::{items, pod_depends_on};
use windlass_objects::{ObjectId, manifests_or_self};

/// What some objects refer to.
pub struct WorkloadUses<'a> {
    /// A new Pod of each template, with its namespace.
    pods: Vec<(Option<&'a str>, Value)>,
    /// The namespaces and names of the Secrets that other fields refer to.
    secrets: Vec<(Option<&'a str>, &'a Value)>,
}

impl<'a> WorkloadUses<'a> {
    pub(super) fn new(placed: &[&'a Manifest], selected: &'a [Arc<Manifest>]) -> Self {
        let users = placed.iter().flat_map(|it| manifests_or_self(&it.object));
        let all = selected.iter().flat_map(|it| manifests_or_self(&it.object));
        Self::of(&Vec::from_iter(users), &Vec::from_iter(all))
    }

    /// The uses by `users`, also through the ServiceAccounts among `all`.
    #[must_use]
    pub fn of(users: &[&'a Value], all: &[&'a Value]) -> Self {
        let (mut pods, mut secrets) = (Vec::new(), Vec::new());
        for object in users.iter().copied() {
            let (namespace, spec) = (ObjectId::of(object).namespace, &object["spec"]);
            pods.extend(pods_in(spec).into_iter().map(|it| (namespace, it)));
            if !is_of_tool(object) {
                secrets.extend(secrets_in(spec).into_iter().map(|it| (namespace, it)));
            }
        }
        for account in all
            .iter()
            .copied()
            .filter(|it| it["kind"] == "ServiceAccount")
        {
            let id = ObjectId::of(account);
            let mut beside = pods.iter().filter(|(it, _)| *it == id.namespace);
            if beside.any(|(_, pod)| pod["spec"]["serviceAccountName"] == id.name) {
                let listed = items(&account["imagePullSecrets"]);
                secrets.extend(listed.map(|it| (id.namespace, &it["name"])));
            }
        }
        Self { pods, secrets }
    }

    #[must_use]
    pub fn contains(&self, id: &ManifestId) -> bool {
        if !is_config(id) && id.kind != "ServiceAccount" {
            return false;
        }
        let namespace = id.namespace.as_deref();
        let (mut pods, mut secrets) = (self.pods.iter(), self.secrets.iter());
        pods.any(|(it, pod)| *it == namespace && pod_depends_on(pod, id))
            || (id.kind == "Secret"
                && secrets.any(|(it, name)| *it == namespace && **name == id.name))
    }
}

/// Custom workloads have their Pod templates at any depth.
fn pods_in(value: &Value) -> Vec<Value> {
    match value {
        Value::Object(fields) if value["containers"].is_array() => {
            let mut spec = fields.clone();
            spec.entry("serviceAccountName")
                .or_insert_with(|| json!("default"));
            vec![json!({"spec": spec})]
        }
        Value::Object(fields) => fields.values().flat_map(pods_in).collect(),
        other => items(other).flat_map(pods_in).collect(),
    }
}

/// A tool's object that is placed must not take the hub's keys along.
fn is_of_tool(object: &Value) -> bool {
    let id = ObjectId::of(object);
    id.group.ends_with(".fluxcd.io") || group_of(id.kind) == Some(id.group)
}

/// The names in the fields by which most kinds refer to Secrets, at any depth.
fn secrets_in(value: &Value) -> Vec<&Value> {
    let Value::Object(fields) = value else {
        return items(value).flat_map(secrets_in).collect();
    };
    let mut names = Vec::new();
    for (key, field) in fields {
        let key = key.to_ascii_lowercase();
        if key.contains("secret") || key == "certificaterefs" {
            let references = std::iter::once(field).chain(items(field));
            names.extend(references.map(|it| it.get("name").unwrap_or(it)));
        }
        names.extend(secrets_in(field));
    }
    names
}
