//! Whether one version replaces the running Pods of another (docs/reference/rolling-updates.md#bake-time).

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::division::Shares;
use windlass_render::availability::has_on_delete_strategy;
use windlass_render::config::{ConfigIndex, Fingerprint, Reads};
use windlass_render::hooks::Hook;
use windlass_render::manifest::Manifest;
use windlass_render::{ObjectId, manifests_or_self};
use windlass_status::health::is_custom;

use crate::images::images_in_objects;
use crate::shares::key_of;

/// The part of an object whose change replaces its Pods.
fn template_of(object: &Value) -> Option<&Value> {
    let (id, spec) = (ObjectId::of(object), &object["spec"]);
    match (id.group, id.kind) {
        ("apps", "Deployment" | "StatefulSet" | "DaemonSet") => spec
            .get("template")
            .filter(|_| !has_on_delete_strategy(object)),
        ("", "Pod") => Some(spec),
        // Only its operator knows which fields of a custom resource reach the Pods.
        (group, _) if is_custom(group) => [&spec["template"], spec]
            .into_iter()
            .find(|it| !images_in_objects([*it]).is_empty()),
        _ => None,
    }
}

/// Whether any of the selected objects, or of those in their envelopes, has Pods that an update can replace.
pub(crate) fn has_pod_template(selected: &[Arc<Manifest>]) -> bool {
    let mut objects = selected.iter().flat_map(|it| manifests_or_self(&it.object));
    objects.any(|it| template_of(it).is_some())
}

/// The templates of the workloads that run Pods on one cluster, by the workload's key.
pub(crate) struct PodTemplates<'a> {
    templates: HashMap<String, &'a Value>,
    /// The values that each uses, if new ones restart it.
    values: HashMap<String, Fingerprint>,
}

impl<'a> PodTemplates<'a> {
    pub(crate) fn of(manifests: &'a [Arc<Manifest>], shares: Option<&Shares>) -> Self {
        let running = manifests.iter().filter_map(|manifest| {
            let (template, key) = (template_of(&manifest.object)?, key_of(&manifest.id));
            let count = match shares.and_then(|it| it.workloads.get(&key)) {
                Some(share) => Some(u64::from(share.count)),
                None => manifest.object["spec"]["replicas"].as_u64(),
            };
            (count != Some(0) && Hook::from_manifest(manifest).is_none()).then_some((key, template))
        });
        Self {
            templates: running.collect(),
            values: HashMap::new(),
        }
    }

    /// Lets Pods also differ by the values that they use of these ConfigMaps and Secrets.
    pub(crate) fn with_values(mut self, manifests: &[Arc<Manifest>]) -> Self {
        let index = ConfigIndex::of(manifests);
        for manifest in manifests {
            let key = key_of(&manifest.id);
            if self.templates.contains_key(&key) {
                self.values
                    .insert(key, index.used_values(manifest, Reads::All));
            }
        }
        self
    }

    /// Whether all Pods of `other` run here, too.
    pub(crate) fn includes(&self, other: &Self) -> bool {
        let fields = |template: &'a Value| {
            let all = template.as_object().into_iter().flatten();
            let kept = all.filter(|(name, _)| *name != "replicas");
            kept.collect::<HashMap<_, _>>()
        };
        other.templates.iter().all(|(key, theirs)| {
            let ours = self.templates.get(key);
            ours.is_some_and(|ours| fields(ours) == fields(theirs))
                && self.values.get(key) == other.values.get(key)
        })
    }

    /// Whether some Pods go and others come. That includes a renamed workload.
    pub(crate) fn are_replaced_by(&self, next: &Self) -> bool {
        !self.includes(next) && !next.includes(self)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each object is `KIND NAME IMAGE REPLICAS`.
    fn manifests(objects: &str) -> Vec<Arc<Manifest>> {
        let manifest = |words: &str| {
            let words = Vec::from_iter(words.split(' '));
            let (kind, container) = (words[0], json!({"image": words[2]}));
            let templated = json!({"template": {"spec": {"containers": [container]}}});
            let (api, mut spec) = match kind {
                "Job" => ("batch/v1", templated),
                "Rollout" => ("example.com/v1", templated),
                "Database" => ("example.com/v1", container),
                "Note" => ("example.com/v1", json!({"text": words[2]})),
                _ => ("apps/v1", templated),
            };
            spec["replicas"] = words[3].parse().unwrap();
            spec["updateStrategy"] = json!({"type": words.get(4)});
            Arc::new(Manifest::of_snapshot(json!({
                "apiVersion": api, "kind": kind, "metadata": {"name": words[1], "namespace": "web"}, "spec": spec
            })))
        };
        objects.split(", ").map(manifest).collect()
    }

    #[test]
    #[rustfmt::skip]
    fn pods_are_replaced_only_if_some_go_and_others_come() {
        for (one, other, expected) in [
            ("Deployment a i:1 2", "Deployment a i:2 2", true),
            ("Deployment a i:1 2", "Deployment b i:1 2", true),
            ("Deployment a i:1 2", "Deployment a i:1 3", false),
            ("Deployment a i:1 0", "Deployment a i:2 0", false),
            ("Deployment a i:1 0", "Deployment a i:2 2", false),
            ("Deployment a i:1 2", "Deployment a i:1 2, Deployment b i:2 2", false),
            ("DaemonSet a i:1 null", "DaemonSet a i:2 null", true),
            ("StatefulSet a i:1 2", "StatefulSet a i:2 2", true),
            ("StatefulSet a i:1 2 OnDelete", "StatefulSet a i:2 2 OnDelete", false),
            ("Job a i:1 null", "Job a i:2 null", false),
            ("Rollout a i:1 2", "Rollout a i:2 2", true),
            ("Database a i:1 2", "Database a i:2 2", true),
            ("Database a i:1 2", "Database a i:1 3", false),
            ("Note a one null", "Note a two null", false),
        ] {
            let versions = [one, other].map(manifests);
            let [a, b] = versions.each_ref().map(|it| PodTemplates::of(it, None));
            assert_eq!([a.are_replaced_by(&b), b.are_replaced_by(&a)], [expected; 2], "{one} and {other}");
        }
    }
}
