//! Which values of ConfigMaps and Secrets a workload uses, and the annotation that restarts it.
//!
//! | a container | uses | a running Pod |
//! |---|---|---|
//! | has `env` | that key | keeps the old value |
//! | has `envFrom` | all keys | keeps the old value |
//! | mounts a volume, also a projected one | its `items`, or all keys | gets the new file |
//! | mounts it with `subPath` | the keys at that path | keeps the old value |
//! | mounts it, and is an init container that ends | as above | keeps the old value |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use windlass_api::collections::CollectMap;
use windlass_api::registry::keys::{CONFIG_RESTART, RESTART_ON_CONFIG_CHANGE};
use windlass_status::digest::Digest;

use crate::fields::{annotate, annotation, encode_base64};
use crate::manifest::{Manifest, ManifestId};
use crate::pods::items;

/// Which uses count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    All,
    /// Those whose value a running Pod keeps.
    AtStart,
}

/// A digest that is short enough to store one for each workload in an annotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint(String);

impl Fingerprint {
    #[must_use]
    pub fn of(value: &Value) -> Self {
        Self(Digest::of_json(value).to_string()[..12].to_owned())
    }

    #[must_use]
    pub fn of_template(workload: &Value) -> Self {
        Self::of(&workload["spec"]["template"])
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// What a workload uses of one ConfigMap or Secret.
#[derive(Clone, Debug)]
pub struct ConfigUse {
    pub id: ManifestId,
    /// None stands for all keys.
    pub keys: Option<BTreeSet<String>>,
    /// Pods start without the object.
    pub is_optional: bool,
}

impl ConfigUse {
    /// The used values of a manifest or a live object, as the API server stores them. A missing object has none.
    #[must_use]
    pub fn values(&self, config: Option<&Value>) -> Value {
        let mut values = Map::new();
        for field in ["data", "binaryData", "stringData"] {
            let entries = config.and_then(|it| it[field].as_object());
            for (key, value) in entries.into_iter().flatten() {
                if self.keys.as_ref().is_none_or(|it| it.contains(key)) {
                    let text = value.as_str().unwrap_or_default();
                    let stored = match field {
                        "stringData" => encode_base64(text),
                        "data" if self.id.kind == "ConfigMap" => text.to_owned(),
                        _ => text.replace(['\r', '\n'], ""),
                    };
                    values.insert(key.clone(), stored.into());
                }
            }
        }
        Value::Object(values)
    }

    /// Whether running Pods would get other values. A required object that a version adds or drops comes from
    /// elsewhere in the other version, or else no Pod runs.
    #[must_use]
    pub fn differs(&self, before: Option<&Value>, after: Option<&Value>) -> bool {
        (self.is_optional || before.is_some() && after.is_some())
            && self.values(before) != self.values(after)
    }
}

#[must_use]
pub fn is_config(id: &ManifestId) -> bool {
    id.group.is_empty() && matches!(&*id.kind, "ConfigMap" | "Secret")
}

/// Whether a new Pod template restarts the object. A Job would run again instead.
#[must_use]
pub fn is_restartable(id: &ManifestId) -> bool {
    id.group == "apps" && matches!(&*id.kind, "Deployment" | "StatefulSet" | "DaemonSet")
}

/// The ConfigMaps and Secrets that a workload uses. Empty for any other object.
#[must_use]
pub fn uses(id: &ManifestId, workload: &Value, reads: Reads) -> Vec<ConfigUse> {
    if !is_restartable(id) {
        return Vec::new();
    }
    let spec = &workload["spec"]["template"]["spec"];
    let mut found = UseCollector {
        workload: id,
        all: Vec::new(),
    };
    for list in ["initContainers", "containers"] {
        for container in items(&spec[list]) {
            found.add_environment(container);
            let ends = list == "initContainers" && container["restartPolicy"] != "Always";
            for mount in items(&container["volumeMounts"]) {
                let text = |field: &str| mount[field].as_str().filter(|it| !it.is_empty());
                let is_fixed = ends || text("subPath").or(text("subPathExpr")).is_some();
                let volume = items(&spec["volumes"]).find(|it| it["name"] == mount["name"]);
                if let Some(volume) = volume.filter(|_| is_fixed || reads == Reads::All) {
                    found.add_volume(volume, text("subPath"));
                }
            }
        }
    }
    found.all
}

struct UseCollector<'a> {
    workload: &'a ManifestId,
    all: Vec<ConfigUse>,
}

impl UseCollector<'_> {
    fn add_environment(&mut self, container: &Value) {
        for source in items(&container["envFrom"]) {
            self.add("ConfigMap", &source["configMapRef"], None);
            self.add("Secret", &source["secretRef"], None);
        }
        for variable in items(&container["env"]) {
            for (kind, field) in [("ConfigMap", "configMapKeyRef"), ("Secret", "secretKeyRef")] {
                let reference = &variable["valueFrom"][field];
                let keys = reference["key"].as_str().map(|it| [it.to_owned()].into());
                self.add(kind, reference, keys);
            }
        }
    }

    fn add_volume(&mut self, volume: &Value, sub_path: Option<&str>) {
        for source in items(&volume["projected"]["sources"]).chain([volume]) {
            for (kind, field) in [("ConfigMap", "configMap"), ("Secret", "secret")] {
                self.add(kind, &source[field], mounted_keys(&source[field], sub_path));
            }
        }
    }

    fn add(&mut self, kind: &str, reference: &Value, keys: Option<BTreeSet<String>>) {
        let Some(name) = reference["name"]
            .as_str()
            .or(reference["secretName"].as_str())
        else {
            return;
        };
        let id = ManifestId {
            group: String::new(),
            version: "v1".to_owned(),
            kind: kind.to_owned(),
            namespace: self.workload.namespace.clone(),
            name: name.to_owned(),
        };
        let is_optional = reference["optional"] == true;
        match self.all.iter_mut().find(|it| it.id == id) {
            Some(known) => {
                known.is_optional &= is_optional;
                known.keys = known.keys.take().zip(keys).map(|(a, b)| &a | &b);
            }
            None => self.all.push(ConfigUse {
                id,
                keys,
                is_optional,
            }),
        }
    }
}

/// The keys that a mount shows of a volume's source; none stands for all.
fn mounted_keys(source: &Value, sub_path: Option<&str>) -> Option<BTreeSet<String>> {
    fn segments(path: &str) -> Vec<&str> {
        path.split('/')
            .filter(|it| !["", "."].contains(it))
            .collect()
    }
    let mounted = segments(sub_path.unwrap_or_default());
    if source["items"][0].is_null() {
        return mounted.first().map(|it| [(*it).to_owned()].into());
    }
    let shown = items(&source["items"])
        .filter(|it| segments(it["path"].as_str().unwrap_or_default()).starts_with(&mounted));
    Some(
        shown
            .filter_map(|it| it["key"].as_str().map(str::to_owned))
            .collect(),
    )
}

/// Whether a workload would go on without this ConfigMap or Secret, and with other values.
#[must_use]
pub fn is_optional_for(workload: &Manifest, config: &ManifestId) -> bool {
    let used = || uses(&workload.id, &workload.object, Reads::All);
    is_config(config) && used().iter().any(|it| it.is_optional && it.id == *config)
}

/// The ConfigMaps, Secrets and restartable workloads of a version.
pub struct ConfigIndex<'a>(BTreeMap<&'a ManifestId, &'a Value>);

impl<'a> ConfigIndex<'a> {
    #[must_use]
    pub fn of(manifests: &'a [Arc<Manifest>]) -> Self {
        // Of two manifests for one object, the first counts.
        let all = manifests.iter().rev();
        let all = all.filter(|it| is_config(&it.id) || is_restartable(&it.id));
        Self(all.map(|it| (&it.id, &it.object)).collect_map())
    }

    #[must_use]
    pub fn get(&self, id: &ManifestId) -> Option<&'a Value> {
        self.0.get(id).copied()
    }

    /// Identifies the values that a workload uses in this version.
    #[must_use]
    pub fn used_values(&self, workload: &Manifest, reads: Reads) -> Fingerprint {
        let used = uses(&workload.id, &workload.object, reads);
        let values = used.iter().map(|it| it.values(self.get(&it.id)));
        Fingerprint::of(&Value::from_iter(values.filter(|it| *it != json!({}))))
    }
}

/// The workloads that keep their Pod template from one version to the next, while a value that they use changes.
#[must_use]
pub fn workloads_with_new_values<'a>(
    before: &[Arc<Manifest>],
    after: &'a [Arc<Manifest>],
    reads: Reads,
) -> Vec<&'a Manifest> {
    let (old, new) = (ConfigIndex::of(before), ConfigIndex::of(after));
    let is_affected = |workload: &&Manifest| {
        let (id, spec) = (&workload.id, &workload.object["spec"]);
        let keeps_pods = old.get(id).is_some_and(|old| {
            let old = &old["spec"];
            old["template"] == spec["template"] && old["replicas"] != 0 && spec["replicas"] != 0
        });
        let differs = |it: &ConfigUse| it.differs(old.get(&it.id), new.get(&it.id));
        keeps_pods && uses(id, &workload.object, reads).iter().any(differs)
    };
    after.iter().map(|it| &**it).filter(is_affected).collect()
}

/// The mark of a workload's last restart.
#[must_use]
pub fn restart_mark(workload: &Value) -> Option<&str> {
    annotation(&workload["spec"]["template"], CONFIG_RESTART)
}

pub fn set_restart_mark(workload: &mut Value, mark: &str) {
    if let Some(template) = workload.pointer_mut("/spec/template") {
        annotate(template, CONFIG_RESTART, mark);
    }
}

/// Workloads by name, as the value of an annotation. All annotations of an object share 256 KiB, so this leaves out
/// the entries beyond a part of that.
#[must_use]
pub fn bounded_record<T: Serialize>(workloads: &BTreeMap<String, T>) -> Value {
    const MAX_BYTES: usize = 96 * 1024;
    let mut size = 0;
    let entries = workloads.iter().map(|(name, it)| (name.clone(), json!(it)));
    let fitting = entries.take_while(|(name, it)| {
        size += name.len() + it.to_string().len();
        size <= MAX_BYTES
    });
    Value::Object(fitting.collect_map())
}

/// Why a version must not be applied, if [`bounded_record`] would leave out workloads and so lose their restarts.
#[must_use]
pub fn overflow_message<T: Serialize>(workloads: &BTreeMap<String, T>) -> Option<String> {
    let (all, room) = (
        workloads.len(),
        bounded_record(workloads).as_object()?.len(),
    );
    (room < all).then(|| {
        format!(
            "an annotation has room for the restarts of only {room} of {all} workloads; split the placement, or set \
             {RESTART_ON_CONFIG_CHANGE} to false"
        )
    })
}

#[cfg(test)]
#[path = "config_test.rs"]
mod tests;
