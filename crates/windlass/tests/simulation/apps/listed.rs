//! What `windlass place` writes for an app: envelopes, and a selector that lists their content.

use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_plan::selection::listed::{AppEnvelopeList, digest};

use crate::script::Feature;
use crate::wish::Wish;

impl Wish {
    /// Two envelopes that change with each image. Each has a ConfigMap with its name.
    pub(super) fn listed(&self) -> Vec<Value> {
        let envelope = |name: &str| {
            let data = json!({ "data": { "version": self.image().tag.to_string() } });
            let mut envelope = self.scoped(
                "ResourceEnvelope",
                &format!("{}-{name}", self.name),
                &Value::Null,
            );
            envelope.as_object_mut().unwrap().remove("spec");
            envelope["data"] = json!({ "a": self.object("v1", "ConfigMap", name, data) });
            envelope["metadata"]["labels"] =
                json!({ keys::APP: self.name, keys::CONTENT: digest(&envelope) });
            envelope
        };
        let names = ["left", "right"].into_iter();
        names
            .filter(|_| self.has(Feature::Listed))
            .map(envelope)
            .collect()
    }

    pub(super) fn listing(&self) -> Option<Value> {
        let envelopes = self.listed();
        let list = AppEnvelopeList {
            app: self.name.to_owned(),
            digests: envelopes.iter().map(digest).collect(),
        };
        Some(list.selector(envelopes.first()?["kind"].as_str()?))
    }
}
