//! The labels, values and taints that a cluster gets when it joins.

use std::collections::BTreeMap;

use kube::ResourceExt;
use windlass_api::member::{MemberCluster, Taint};
use windlass_api::registry::keys;
use windlass_frontend::kubernetes::update;
use windlass_hub::members::former::Former;

/// Changes to the labels, values and taints of a cluster.
pub struct ClusterMetadataEdits {
    pub labels: Vec<KeyEdit>,
    pub values: Vec<KeyEdit>,
    pub taints: Vec<KeyEdit>,
    /// The source in which `discover` has found the cluster.
    pub discovered_from: Option<String>,
}

fn set_or_remove(map: &mut BTreeMap<String, String>, key: String, text: Option<String>) {
    match text {
        Some(text) => map.insert(key, text),
        None => map.remove(&key),
    };
}

/// A key with its new value. `None` removes the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyEdit {
    pub key: String,
    pub value: Option<String>,
}

impl ClusterMetadataEdits {
    /// Adds what a source has, and an annotation.
    pub(crate) fn with_source_metadata(&self, copied: Self, source: String) -> Self {
        Self {
            labels: [self.labels.clone(), copied.labels].concat(),
            values: [self.values.clone(), copied.values].concat(),
            taints: self.taints.clone(),
            discovered_from: Some(source),
        }
    }

    pub fn apply(&self, cluster: &mut MemberCluster) {
        if let Some(source) = &self.discovered_from {
            update::annotate(cluster, keys::DISCOVERED_FROM, source);
        }
        for KeyEdit { key, value } in self.labels.clone() {
            set_or_remove(cluster.labels_mut(), key, value);
        }
        for KeyEdit { key, value } in self.values.clone() {
            let key = format!("{}{key}", keys::VALUE_PREFIX);
            set_or_remove(cluster.annotations_mut(), key, value);
        }
        for KeyEdit { key, value } in &self.taints {
            let wanted = value.as_ref().map(|value| Taint {
                key: key.clone(),
                value: (!value.is_empty()).then(|| value.clone()),
                ..Taint::default()
            });
            let mut taints = cluster.spec.taints.take().unwrap_or_default();
            taints.retain(|taint| taint.key != *key || Some(taint) == wanted.as_ref());
            let missing = wanted.filter(|wanted| !taints.contains(wanted));
            taints.extend(missing);
            cluster.spec.taints = (!taints.is_empty()).then_some(taints);
        }
    }
}

/// The message that a cluster which has come back has its labels and taints again.
pub(crate) fn restored_labels_message(name: &str, former: &Former) -> String {
    format!(
        "hub: {name} has its earlier labels and taints again, unless this command changed them: {}",
        flags_to_restore(former)
    )
}

/// The flags that give a cluster what it had before it left.
pub(crate) fn flags_to_restore(former: &Former) -> String {
    let values = former
        .values
        .iter()
        .map(|(key, text)| format!(" --value {key}={text:?}"));
    let all = as_flags(&former.labels, &former.taints) + &String::from_iter(values);
    all.trim_start().to_owned()
}

/// The flags that set these labels and taints.
pub fn as_flags<'a>(
    labels: impl IntoIterator<Item = (&'a String, &'a String)>,
    taints: &[Taint],
) -> String {
    let labels = labels.into_iter();
    let labels = labels.map(|(key, value)| format!("--label {key}={value}"));
    let taints = taints.iter().map(|taint| match &taint.value {
        Some(value) => format!("--taint {}={value}", taint.key),
        None => format!("--taint {}", taint.key),
    });
    labels.chain(taints).collect::<Vec<_>>().join(" ")
}
