//! The labels, values and taints that a cluster gets when it joins.

use std::collections::BTreeMap;

use kube::ResourceExt;
use windlass_api::member::{MemberCluster, Taint};
use windlass_api::registry::keys;
use windlass_hub::members::former::Former;

/// Changes to the labels, values and taints of a cluster.
pub struct ClusterMetadataEdits {
    pub labels: Vec<KeyEdit>,
    pub values: Vec<KeyEdit>,
    pub taints: Vec<KeyEdit>,
    pub annotation: Option<JoinedByAnnotation>,
}

/// An annotation that says who has joined a cluster.
pub struct JoinedByAnnotation {
    pub key: &'static str,
    pub value: String,
}

/// The labels and values that a cluster gets from its source. A key without a text is removed.
pub(crate) struct CopiedMetadata {
    pub labels: Vec<(String, Option<String>)>,
    pub values: Vec<(String, Option<String>)>,
}

impl CopiedMetadata {
    pub(crate) fn apply(self, cluster: &mut MemberCluster) {
        for (key, text) in self.labels {
            set_or_remove(cluster.labels_mut(), key, text);
        }
        for (key, text) in self.values {
            set_or_remove(
                cluster.annotations_mut(),
                format!("{}{key}", keys::VALUE_PREFIX),
                text,
            );
        }
    }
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
    pub(crate) fn with_source_metadata(
        &self,
        copied: CopiedMetadata,
        annotation: JoinedByAnnotation,
    ) -> Self {
        let both = |own: &[KeyEdit], added: Vec<_>| {
            let added = added.into_iter().map(|(key, value)| KeyEdit { key, value });
            own.iter().cloned().chain(added).collect()
        };
        Self {
            labels: both(&self.labels, copied.labels),
            values: both(&self.values, copied.values),
            taints: self.taints.clone(),
            annotation: Some(annotation),
        }
    }

    pub fn apply(&self, cluster: &mut MemberCluster) {
        if let Some(JoinedByAnnotation { key, value }) = &self.annotation {
            cluster
                .annotations_mut()
                .insert((*key).to_owned(), value.clone());
        }
        let pairs =
            |edits: &[KeyEdit]| edits.iter().cloned().map(|it| (it.key, it.value)).collect();
        let (labels, values) = (pairs(&self.labels), pairs(&self.values));
        CopiedMetadata { labels, values }.apply(cluster);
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
