//! Answers a chart's `lookup` calls with objects of an earlier render, for one run of Helm.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_objects::fields::{self, annotate, unannotate};
use windlass_objects::generated::SHORTEST_COPIED;
use windlass_objects::{ObjectId, is_cluster_scoped};

use super::{HelmRunOptions, RenderRequest};
use crate::manifests::RenderedObjectKey;

/// The groups and kinds that a chart always finds. It mostly looks up others to learn what a cluster has added to them,
/// or to leave out what somebody else has installed. A render can tell neither.
const ALWAYS_FOUND: [(&str, &str); 5] = [
    ("", "Secret"),
    ("", "ConfigMap"),
    (
        "admissionregistration.k8s.io",
        "MutatingWebhookConfiguration",
    ),
    (
        "admissionregistration.k8s.io",
        "ValidatingWebhookConfiguration",
    ),
    ("apiregistration.k8s.io", "APIService"),
];

const STAND_IN_UID: &str = "00000000-0000-4000-8000-000000000000";

/// The existing objects that a chart has asked for.
#[derive(Clone, Default)]
pub(crate) struct LookupRecord {
    pub found: BTreeSet<RenderedObjectKey>,
    /// Those of other kinds. See [`HelmRunOptions::also_found`].
    pub withheld: BTreeSet<RenderedObjectKey>,
}

impl LookupRecord {
    /// Whether the chart would find more with [`HelmRunOptions::is_probe`].
    pub(crate) fn misses_a_namespace(&self) -> bool {
        self.withheld.iter().any(|it| it.kind == "Namespace")
    }
}

pub(super) struct LookupStore {
    objects: Vec<Value>,
    /// The objects that the chart doesn't find, with only their identity.
    withheld: Vec<Value>,
    record: Mutex<LookupRecord>,
}

impl LookupStore {
    pub(super) fn of(run: HelmRunOptions<'_>, request: &RenderRequest) -> Self {
        let (found, withheld): (Vec<_>, Vec<_>) = run.existing.iter().partition(|it| {
            let id = ObjectId::of(it);
            ALWAYS_FOUND.contains(&(id.group, id.kind))
                || run.also_found.contains(&RenderedObjectKey::of(it))
        });
        let identity = |it: &Value| {
            let id = ObjectId::of(it);
            json!({"apiVersion": it["apiVersion"], "kind": id.kind, "metadata": {"name": id.name, "namespace": id.namespace}})
        };
        let mut store = Self {
            objects: Vec::from_iter(found.into_iter().map(|it| as_installed(it, request))),
            withheld: Vec::from_iter(withheld.into_iter().map(identity)),
            record: Mutex::default(),
        };
        let namespaces = ["kube-system", "default", &request.namespace].map(|name| {
            let metadata =
                json!({"name": name, "uid": STAND_IN_UID, "labels": {}, "annotations": {}});
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        });
        match run.is_probe {
            true => store.objects.extend(namespaces),
            false => store.withheld.extend(namespaces),
        }
        store
    }

    pub(super) fn record(&self) -> LookupRecord {
        self.record.lock().clone()
    }

    /// The answer to a request for this path.
    pub(super) fn read(&self, path: &str) -> Option<Value> {
        let words = Vec::from_iter(path.split('/'));
        let (group, api, rest) = match words.as_slice() {
            // For a kind that is not served, Helm asks for `api/NAME`.
            ["api", "v1", rest @ ..] => ("", "v1".to_owned(), rest),
            ["apis", group, version, rest @ ..] => (*group, format!("{group}/{version}"), rest),
            _ => return None,
        };
        let (namespace, resource, name) = match *rest {
            // Helm fails if a group is missing, but finds nothing if a kind is.
            [] => return Some(self.resource_list(group, &api)),
            ["namespaces", namespace, resource] => (Some(namespace), resource, None),
            ["namespaces", namespace, resource, name] => (Some(namespace), resource, Some(name)),
            [resource] => (None, resource, None),
            [resource, name] => (None, resource, Some(name)),
            _ => return None,
        };
        let is_asked = |object: &&Value| {
            let id = ObjectId::of(object);
            // The hub may have assumed that a custom kind is namespaced.
            let is_anywhere = name.is_none() || is_cluster_scoped(id.group, id.kind).is_none();
            id.group == group
                && plural(id.kind) == resource
                && name.is_none_or(|it| it == id.name)
                && (namespace == id.namespace || namespace.is_none() && is_anywhere)
        };
        let items = Vec::from_iter(self.objects.iter().filter(is_asked));
        let withheld = self.withheld.iter().filter(is_asked);
        let mut record = self.record.lock();
        record.withheld.extend(withheld.map(RenderedObjectKey::of));
        let found = items.iter().map(|it| RenderedObjectKey::of(it));
        record.found.extend(found);
        let first = items.first()?;
        Some(match name {
            Some(_) => (*first).clone(),
            None => {
                json!({"apiVersion": api, "kind": RenderedObjectKey::of(first).kind + "List", "items": items})
            }
        })
    }

    fn resource_list(&self, group: &str, api: &str) -> Value {
        let mut kinds = BTreeMap::new();
        for id in self.objects.iter().chain(&self.withheld).map(ObjectId::of) {
            if id.group == group {
                kinds.insert(id.kind, id.namespace.is_some());
            }
        }
        let resources = kinds.into_iter().map(|(kind, namespaced)| {
            json!({"name": plural(kind), "kind": kind, "namespaced": namespaced, "verbs": ["get", "list"]})
        });
        json!({"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": api, "resources": Vec::from_iter(resources)})
    }

    /// Removes the data of Secrets from Helm's error, which becomes a condition.
    pub(crate) fn redact(&self, mut error: String) -> String {
        let secrets = self.objects.iter().filter(|it| fields::is_secret(it));
        let data = secrets
            .filter_map(|it| it["data"].as_object())
            .flat_map(|it| it.values());
        for encoded in data.filter_map(Value::as_str) {
            let forms = [encoded.to_owned()]
                .into_iter()
                .chain(fields::decode_base64_text(encoded));
            for text in forms.filter(|it| it.len() >= SHORTEST_COPIED) {
                error = error.replace(&text, "(hidden)");
            }
        }
        error
    }
}

/// An object as Helm would have installed it. Charts check these marks before they trust an object.
fn as_installed(object: &Value, request: &RenderRequest) -> Value {
    let mut object = object.clone();
    fields::move_string_data_to_data(&mut object);
    unannotate(&mut object, keys::GENERATED);
    annotate(&mut object, "meta.helm.sh/release-name", &request.release);
    annotate(
        &mut object,
        "meta.helm.sh/release-namespace",
        &request.namespace,
    );
    let labels = &mut object["metadata"]["labels"];
    if labels.is_null() || labels.is_object() {
        labels["app.kubernetes.io/managed-by"] = "Helm".into();
    }
    object
}

fn plural(kind: &str) -> String {
    kind.to_lowercase() + "s"
}
