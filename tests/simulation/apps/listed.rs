//! What `windlass place` writes for an app: envelopes, and a selector that lists their content.

use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_plan::selection::app_secrets::source_label;
use windlass_plan::selection::listed::{AppEnvelopeList, digest};

use super::API;
use crate::script::Feature;
use crate::wish::Wish;

impl Wish {
    /// Two envelopes that change with each image. Each has a ConfigMap with its name. The right one also has an
    /// override of the left ConfigMap.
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
            if name == "right" {
                envelope["data"]["b"] = self.own_override();
                if self.has(Feature::Folder) {
                    envelope["data"]["c"] = self.deployment();
                }
            }
            label_envelope(envelope, self.name)
        };
        let names = ["left", "right"].into_iter();
        names
            .filter(|_| self.has(Feature::Listed))
            .map(envelope)
            .collect()
    }

    /// The label that the Secret gets from its source.
    pub(super) fn secret_source(&self) -> Option<String> {
        self.has(Feature::Folder)
            .then(|| source_label("app", &json!([self.image().tag, self.secret])))
    }

    fn own_override(&self) -> Value {
        let value = format!("{} ${{MEMBER-CLUSTER-NAME}}", self.image().tag);
        let rule = json!({ "clusterSelector": { "clusterSelectorTerms": [] },
            "jsonPatchOverrides": [{ "op": "add", "path": "/data/overridden", "value": value }] });
        let selector = json!({ "group": "", "version": "v1", "kind": "ConfigMap", "name": "left" });
        let spec = json!({ "spec": { "resourceSelectors": [selector], "policy": { "overrideRules": [rule] } } });
        self.object(API, "ResourceOverride", "own", spec)
    }
}

pub(super) fn label_envelope(mut envelope: Value, app: &str) -> Value {
    envelope["metadata"]["labels"] = json!({ keys::APP: app, keys::CONTENT: digest(&envelope) });
    envelope
}

/// The selector that lists an app's envelopes, if it has any.
pub(super) fn listing(
    envelopes: &[Value],
    app: &str,
    secret_source: Option<String>,
) -> Option<Value> {
    let list = AppEnvelopeList {
        app: app.to_owned(),
        digests: envelopes.iter().map(digest).collect(),
        secret_sources: secret_source.into_iter().collect(),
    };
    Some(list.selector(envelopes.first()?["kind"].as_str()?))
}
