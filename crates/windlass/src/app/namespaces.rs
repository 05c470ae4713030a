//! The Namespaces that an app's objects are in, and that its files lack.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use windlass_api::text;

/// How many Namespaces a message names.
const NAMED: usize = 5;

/// The Namespace that `--create-namespace` adds.
pub(crate) fn bare_namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

pub(super) fn missing_namespaces_warning(missing: &BTreeSet<String>) -> Option<String> {
    (!missing.is_empty()).then(|| {
        format!(
            "the files lack the Namespace {}; unless the clusters have it, add --create-namespace",
            text::some_of(missing, NAMED)
        )
    })
}
