//! Sends the requests of Flux's kustomize-controller 1.9, which no package contains. It has no sources, Kustomize or
//! health checks, and doesn't wait until a new CRD is established.
//!
//! The keys are spelled here, and not taken from the product, so that a typo in the product fails a test.

use serde_json::{Value, json};
use windlass_simulator::text;

use crate::programs::documents;
use crate::{Fleet, eventually};

const MANAGER: &str = "kustomize-controller";
const GROUP: &str = "kustomize.toolkit.fluxcd.io";

/// The kinds that come first in a stage. Others follow by group and kind, and webhooks are last.
const EARLY_KINDS: &str = "CustomResourceDefinition Namespace ClusterRole ClusterClass RuntimeClass PriorityClass \
    StorageClass VolumeSnapshotClass IngressClass GatewayClass ClusterRoleBinding ResourceQuota ServiceAccount Role \
    RoleBinding ConfigMap Secret Service LimitRange Deployment StatefulSet CronJob PodDisruptionBudget";

/// A Kustomization with `prune: true`.
pub struct Kustomization {
    plane: String,
    name: String,
    /// Its own namespace, for the tracking label.
    pub namespace: String,
    /// `spec.force`: an object is deleted and created again if the API server calls its change invalid.
    pub force: bool,
    /// The objects of the last successful sync, in their order.
    inventory: Vec<Value>,
}

impl Kustomization {
    /// A Kustomization in `flux-system` of a control plane.
    #[must_use]
    pub fn new(plane: &str, name: &str) -> Self {
        Self {
            plane: plane.to_owned(),
            name: name.to_owned(),
            namespace: "flux-system".to_owned(),
            force: false,
            inventory: Vec::new(),
        }
    }

    /// Reconciles once: applies the manifests, and then prunes, without waiting for the deletions.
    ///
    /// # Errors
    /// The first refusal. After a refused apply, nothing is pruned.
    ///
    /// # Panics
    /// If a forced deletion doesn't finish. Flux would wait for ever.
    pub fn sync(&mut self, fleet: &Fleet, manifests: &str) -> Result<(), String> {
        let mut objects = documents(manifests);
        objects.sort_by_key(order);
        for object in &mut objects {
            for (key, value) in self.labels() {
                object["metadata"]["labels"][key] = json!(value);
            }
        }
        for current in [Stage::Definitions, Stage::Classes, Stage::Rest] {
            let mut changed = Vec::new();
            for object in objects.iter().filter(|it| Stage::of(it) == current) {
                if self.prepare(fleet, object)? {
                    changed.push(object);
                }
            }
            for object in changed {
                self.apply(fleet, object, "")?;
            }
        }
        for old in self.inventory.iter().rev() {
            if !objects.iter().any(|it| order(it) == order(old)) {
                self.prune(fleet, old)?;
            }
        }
        self.inventory = objects;
        Ok(())
    }

    /// Prunes everything, as the deletion of the Kustomization does.
    ///
    /// # Panics
    /// If a deletion is refused.
    pub fn delete(&mut self, fleet: &Fleet) {
        self.sync(fleet, "").expect("Flux can prune");
    }

    fn labels(&self) -> [(String, &str); 2] {
        [
            (format!("{GROUP}/name"), self.name.as_str()),
            (format!("{GROUP}/namespace"), self.namespace.as_str()),
        ]
    }

    /// Everything that precedes the applies of a stage. Returns whether the object needs one.
    fn prepare(&self, fleet: &Fleet, object: &Value) -> Result<bool, String> {
        let dry_run = || self.apply(fleet, object, "--dry-run=server");
        if is_ignored(object) {
            return Ok(false);
        }
        let Some(live) = self.read(fleet, object)? else {
            return dry_run().map(|_| true);
        };
        if is_ignored(&live) || has_mark(object, "ssa", "IfNotPresent") {
            return Ok(false);
        }
        let either_has = |key, value| has_mark(object, key, value) || has_mark(&live, key, value);
        let is_forced = self.force || either_has("force", "enabled");
        let result = match dry_run() {
            Err(error) if is_forced && calls_for_replacement(&error) => {
                self.remove(fleet, object)?;
                eventually(
                    &format!("the forced deletion of {} ends", target(object)),
                    || self.read(fleet, object) == Ok(None),
                );
                return dry_run().map(|_| true);
            }
            answer => answer?,
        };
        let patch = takeover_patch(&live);
        if patch.is_empty() || either_has("ssa", "Merge") {
            return Ok(content(result) != content(live));
        }
        let command = format!(
            "patch {} --type=json --field-manager={MANAGER}",
            target(object)
        );
        fleet.as_kubectl(&self.plane, &command, Some(&json!(patch).to_string()))?;
        Ok(true)
    }

    fn prune(&self, fleet: &Fleet, object: &Value) -> Result<(), String> {
        let Some(live) = self.read(fleet, object)? else {
            return Ok(());
        };
        let labels = &live["metadata"]["labels"];
        let is_tracked = self
            .labels()
            .iter()
            .all(|(key, value)| labels[key] == *value);
        if is_tracked && !is_ignored(&live) && !has_mark(&live, "prune", "disabled") {
            self.remove(fleet, object)?;
        }
        Ok(())
    }

    fn read(&self, fleet: &Fleet, object: &Value) -> Result<Option<Value>, String> {
        let command = format!(
            "get {} -o json --show-managed-fields --ignore-not-found",
            target(object)
        );
        Ok(fleet.as_kubectl(&self.plane, &command, None)?.parse().ok())
    }

    fn apply(&self, fleet: &Fleet, object: &Value, flags: &str) -> Result<Value, String> {
        let command = format!(
            "apply --server-side --force-conflicts --field-manager={MANAGER} -o json -f - {flags}"
        );
        let answer = fleet.as_kubectl(&self.plane, &command, Some(&object.to_string()))?;
        Ok(answer.parse().expect("it is JSON"))
    }

    fn remove(&self, fleet: &Fleet, object: &Value) -> Result<(), String> {
        let command = "delete --cascade=background --wait=false --ignore-not-found -f -";
        fleet
            .as_kubectl(&self.plane, command, Some(&object.to_string()))
            .map(drop)
    }
}

/// All dry runs of a stage come before its first apply.
#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Definitions,
    Classes,
    Rest,
}

impl Stage {
    fn of(object: &Value) -> Self {
        match text(object, "/kind") {
            "CustomResourceDefinition" | "Namespace" | "ClusterRole" => Self::Definitions,
            kind if kind.ends_with("Class") => Self::Classes,
            _ => Self::Rest,
        }
    }
}

fn group(object: &Value) -> &str {
    let parts = text(object, "/apiVersion").split_once('/');
    parts.map_or("", |(group, _)| group)
}

/// It also identifies an object, in any API version.
fn order(object: &Value) -> (bool, usize, [String; 4]) {
    let [kind, namespace, name] =
        ["/kind", "/metadata/namespace", "/metadata/name"].map(|it| text(object, it));
    (
        kind.ends_with("WebhookConfiguration"),
        EARLY_KINDS.split(' ').take_while(|it| *it != kind).count(),
        [group(object), kind, namespace, name].map(str::to_owned),
    )
}

/// The arguments by which kubectl finds an object, in the API version of its manifest.
fn target(object: &Value) -> String {
    let kind = text(object, "/kind").to_lowercase();
    let version = text(object, "/apiVersion")
        .rsplit('/')
        .next()
        .unwrap_or_default();
    let namespace = object["metadata"]["namespace"]
        .as_str()
        .unwrap_or("default");
    format!(
        "{kind}.{version}.{} {} -n {namespace}",
        group(object),
        text(object, "/metadata/name")
    )
}

fn has_mark(object: &Value, key: &str, value: &str) -> bool {
    ["labels", "annotations"].iter().any(|field| {
        let found = object["metadata"][field][format!("{GROUP}/{key}")].as_str();
        found.is_some_and(|it| it.eq_ignore_ascii_case(value))
    })
}

fn is_ignored(object: &Value) -> bool {
    has_mark(object, "reconcile", "disabled") || has_mark(object, "ssa", "Ignore")
}

fn calls_for_replacement(error: &str) -> bool {
    let signs = [
        "The request is invalid",
        "(Conflict)",
        "is immutable",
        "immutable field",
    ];
    signs.iter().any(|it| error.contains(it))
}

/// What Flux compares with the result of its dry run.
fn content(mut object: Value) -> Value {
    let metadata = object["metadata"].take();
    object["metadata"] = json!([metadata["labels"], metadata["annotations"]]);
    object["status"] = Value::Null;
    object
}

/// The JSON patch that makes Flux the owner of kubectl's fields. Its next apply removes those that Git doesn't have.
fn takeover_patch(live: &Value) -> Vec<Value> {
    let mut patch = Vec::new();
    let last_applied = "/metadata/annotations/kubectl.kubernetes.io~1last-applied-configuration";
    if live.pointer(last_applied).is_some() {
        patch.push(json!({"op": "remove", "path": last_applied}));
    }
    let entries = live["metadata"]["managedFields"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    let (mut taken, mut others): (Vec<Value>, Vec<Value>) =
        entries.into_iter().partition(|entry| {
            let prefixes = ["kubectl", "before-first-apply", MANAGER];
            entry["subresource"].is_null()
                && prefixes
                    .iter()
                    .any(|it| text(entry, "/manager").starts_with(it))
        });
    let is_foreign = |entry: &Value| entry["manager"] != MANAGER || entry["operation"] != "Apply";
    if taken.iter().any(is_foreign) {
        // Flux's own entry, if there is one, keeps its time and API version.
        taken.sort_by_key(is_foreign);
        let mut own = taken.remove(0);
        own["manager"] = json!(MANAGER);
        own["operation"] = json!("Apply");
        for entry in &taken {
            add_fields(&mut own["fieldsV1"], &entry["fieldsV1"]);
        }
        others.push(own);
        patch.push(json!({"op": "replace", "path": "/metadata/managedFields", "value": others}));
    }
    patch
}

fn add_fields(set: &mut Value, more: &Value) {
    for (key, below) in more.as_object().into_iter().flatten() {
        match set.get_mut(key) {
            Some(known) => add_fields(known, below),
            None => set[key] = below.clone(),
        }
    }
}
