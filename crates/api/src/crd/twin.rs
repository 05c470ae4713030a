//! Builds the CRD of a namespaced kind from that of its cluster-scoped twin. Only the names and the scope differ.

use serde_json::{Value, json};

/// The names and the description of a namespaced kind.
pub(super) struct NamespacedTwin {
    pub kind: &'static str,
    pub plural: &'static str,
    pub short: &'static str,
    /// A one-sentence description.
    pub about: &'static str,
}

impl NamespacedTwin {
    /// Converts a cluster-scoped CRD to its namespaced twin.
    pub(crate) fn convert_crd(&self, mut crd: Value) -> Value {
        let spec = &mut crd["spec"];
        let original = spec["names"]["kind"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        spec["scope"] = json!("Namespaced");
        spec["names"]["kind"] = json!(self.kind);
        spec["names"]["plural"] = json!(self.plural);
        spec["names"]["singular"] = json!(self.kind.to_lowercase());
        spec["names"]["shortNames"] = json!([self.short]);
        let version = &mut spec["versions"][0];
        // The spec's description later becomes that of the whole object.
        version["schema"]["openAPIV3Schema"]["properties"]["spec"]["description"] =
            json!(self.about);
        // Columns show conditions, whose types begin with the kind. Some kinds have no columns, and must not get a null
        // there: the server drops it, so the next apply of the CRD would show a difference.
        let columns = version.get_mut("additionalPrinterColumns");
        for column in columns.and_then(Value::as_array_mut).into_iter().flatten() {
            if let Some(path) = column["jsonPath"].as_str() {
                let quoted = path.replace(&format!("\"{original}"), &format!("\"{}", self.kind));
                column["jsonPath"] = json!(quoted);
            }
        }
        let group = crd["spec"]["group"].as_str().unwrap_or_default();
        crd["metadata"]["name"] = json!(format!("{}.{group}", self.plural));
        crd
    }
}
