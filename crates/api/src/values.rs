//! A cluster's values: texts for variables, such as an ARN, that a label can't hold.

use std::borrow::Cow;
use std::collections::BTreeMap;

use kube_core::ResourceExt;

use crate::member::MemberCluster;
use crate::registry::keys;

/// Prefix of a value's key among labels. No label has a colon in its key, so no selector matches a value.
const AMONG_LABELS: &str = "value:";

/// The keys and texts of a cluster's values.
pub fn entries(cluster: &MemberCluster) -> impl Iterator<Item = (&str, &str)> {
    let annotations = cluster.annotations().iter();
    annotations
        .filter_map(|(key, text)| Some((key.strip_prefix(keys::VALUE_PREFIX)?, text.as_str())))
}

/// Everything about a cluster that its manifests can depend on, in one map. So values are compared, pinned and restored
/// wherever labels are.
#[must_use]
pub fn labels_and_values(cluster: &MemberCluster) -> Cow<'_, BTreeMap<String, String>> {
    let mut all = Cow::Borrowed(cluster.labels());
    for (key, text) in entries(cluster) {
        all.to_mut().insert(label_key(key), text.to_owned());
    }
    all
}

/// The key of a value in the result of [`labels_and_values`].
#[must_use]
pub fn label_key(key: &str) -> String {
    format!("{AMONG_LABELS}{key}")
}

/// Reverses [`label_key`]; none for the key of a label.
#[must_use]
pub fn value_key(key: &str) -> Option<&str> {
    key.strip_prefix(AMONG_LABELS)
}
