//! Which values of ConfigMaps and Secrets a workload uses, and their checksum in its Pod template.
//!
//! | a container | uses |
//! |---|---|
//! | has `env` | that key |
//! | has `envFrom` | all keys |
//! | mounts a volume, also a projected one | its `items`, or all keys |
//! | mounts it with `subPath` | the keys at that path |

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Map, Value, json};
use windlass_api::registry::keys::{CONFIG_CHECKSUM, RESTART_ON_CONFIG_CHANGE};
use windlass_migrate::placed_object::RESTART_MARK;
use windlass_status::digest::Digest;

use crate::fields::{annotate, annotation, encode_base64, unannotate};
use crate::manifest::{Manifest, ManifestId};
use crate::pods::items;

/// What a workload uses of one ConfigMap or Secret.
struct ConfigUse {
    id: ManifestId,
    /// None stands for all keys.
    keys: Option<BTreeSet<String>>,
    /// Pods start without the object.
    is_optional: bool,
}

impl ConfigUse {
    /// The used values of a manifest or a live object, as the API server stores them.
    fn values(&self, config: &Value) -> Map<String, Value> {
        let mut values = Map::new();
        for field in ["data", "binaryData", "stringData"] {
            for (key, value) in config[field].as_object().into_iter().flatten() {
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
        values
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
fn uses(workload: &Manifest) -> Vec<ConfigUse> {
    if !is_restartable(&workload.id) {
        return Vec::new();
    }
    let spec = &workload.object["spec"]["template"]["spec"];
    let mut found = UseCollector {
        workload: &workload.id,
        all: Vec::new(),
    };
    for list in ["initContainers", "containers"] {
        for container in items(&spec[list]) {
            found.add_environment(container);
            for mount in items(&container["volumeMounts"]) {
                if let Some(volume) = items(&spec["volumes"]).find(|it| it["name"] == mount["name"])
                {
                    found.add_volume(volume, mount["subPath"].as_str());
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

/// Whether an object is a workload that uses any ConfigMap or Secret.
#[must_use]
pub fn uses_config(workload: &Manifest) -> bool {
    !uses(workload).is_empty()
}

/// The ConfigMaps and Secrets that a workload uses.
pub fn used_objects(workload: &Manifest) -> impl Iterator<Item = ManifestId> + use<> {
    uses(workload).into_iter().map(|it| it.id)
}

/// Those of them without which its Pods start, and then have other values.
pub fn optional_objects(workload: &Manifest) -> impl Iterator<Item = ManifestId> + use<> {
    let optional = uses(workload).into_iter().filter(|it| it.is_optional);
    optional.map(|it| it.id)
}

#[must_use]
pub fn is_optional_for(workload: &Manifest, config: &ManifestId) -> bool {
    is_config(config) && optional_objects(workload).any(|it| it == *config)
}

/// Whether a workload, a ConfigMap or a Secret takes no part in restarts.
fn is_turned_off(object: &Value) -> bool {
    annotation(object, RESTART_ON_CONFIG_CHANGE) == Some("false")
}

/// The ConfigMaps and Secrets among some manifests.
pub struct ConfigIndex<'a>(BTreeMap<&'a ManifestId, &'a Value>);

impl<'a> ConfigIndex<'a> {
    /// Of two manifests for one object, the first counts.
    pub fn of(manifests: impl DoubleEndedIterator<Item = &'a Arc<Manifest>>) -> Self {
        let configs = manifests.rev().filter(|it| is_config(&it.id));
        Self(configs.map(|it| (&it.id, &it.object)).collect())
    }

    #[must_use]
    pub fn contains(&self, id: &ManifestId) -> bool {
        self.0.contains_key(id)
    }

    /// The checksum of the values that a workload uses; none if nothing here can restart it. A missing optional object
    /// counts as empty. A missing required one comes from elsewhere, or else no Pod runs.
    ///
    /// Pod templates store the result, so a change of this function restarts Pods on all clusters at once.
    #[must_use]
    pub fn checksum(&self, workload: &Manifest) -> Option<String> {
        let values_of = |used: ConfigUse| match self.0.get(&used.id) {
            Some(config) if is_turned_off(config) => None,
            Some(config) => Some((used.id.to_string(), used.values(config))),
            None => used.is_optional.then(|| (used.id.to_string(), Map::new())),
        };
        let mut all: BTreeMap<_, _> = uses(workload).into_iter().filter_map(values_of).collect();
        if all.is_empty() || is_turned_off(&workload.object) {
            return None;
        }
        all.retain(|_, values| !values.is_empty());
        Some(Digest::of_json(&json!(all)).short(16))
    }

    /// The workload with its checksum, if it gets one.
    #[must_use]
    pub fn with_checksum(&self, workload: &Arc<Manifest>) -> Arc<Manifest> {
        match self.checksum(workload) {
            Some(sum) if checksum_in(&workload.object) != Some(&sum) => {
                let mut object = workload.object.clone();
                set_checksum(&mut object, Some(&sum));
                Arc::new(workload.with_object(object))
            }
            _ => Arc::clone(workload),
        }
    }
}

/// Gives the workloads of a version their checksums.
#[must_use]
pub fn with_checksums(manifests: Arc<[Arc<Manifest>]>) -> Arc<[Arc<Manifest>]> {
    if !manifests.iter().any(|it| uses_config(it)) {
        return manifests;
    }
    let index = ConfigIndex::of(manifests.iter());
    manifests.iter().map(|it| index.with_checksum(it)).collect()
}

#[must_use]
pub fn checksum_in(workload: &Value) -> Option<&str> {
    annotation(&workload["spec"]["template"], CONFIG_CHECKSUM)
}

/// Sets or removes the checksum.
pub fn set_checksum(workload: &mut Value, checksum: Option<&str>) {
    set_in_template(workload, CONFIG_CHECKSUM, checksum);
}

/// Removes what Windlass has added to a Pod template.
pub fn remove_marks(workload: &mut Value) {
    for key in [CONFIG_CHECKSUM, RESTART_MARK] {
        set_in_template(workload, key, None);
    }
}

/// Gives a manifest what it lacks of the marks in the running Pod template, because their removal would restart the
/// Pods. So turning restarts off restarts nothing.
pub fn keep_marks(manifest: &mut Cow<'_, Manifest>, running: &Value) {
    let template = &running["spec"]["template"];
    let checksum = checksum_in(running)
        .filter(|_| checksum_in(&manifest.object).is_none() && uses_config(manifest));
    for (key, mark) in [
        (CONFIG_CHECKSUM, checksum),
        (RESTART_MARK, annotation(template, RESTART_MARK)),
    ] {
        if mark.is_some() {
            set_in_template(&mut manifest.to_mut().object, key, mark);
        }
    }
}

fn set_in_template(workload: &mut Value, key: &str, text: Option<&str>) {
    let Some(template) = workload.pointer_mut("/spec/template") else {
        return;
    };
    match text {
        Some(text) => annotate(template, key, text),
        None if annotation(template, key).is_some() => unannotate(template, key),
        None => {}
    }
}

#[cfg(test)]
mod tests;
