//! What a chart adds to an app: hooks, and variants as the hub renders them. Helm can't run in a simulation.

use serde_json::{Value, json};
use windlass_api::addon::render::VariantState;
use windlass_api::registry::keys;
use windlass_objects::variables::ClusterVariable;
use windlass_objects::variants::{Variant, VariantRule, VariantTable, placeholder};
use windlass_status::Digest;

use super::{API, Manifest, when};
use crate::oracle::rules::STAGES;
use crate::script::Feature;
use crate::wish::Wish;

impl Wish {
    /// The Jobs `migrate` and `install` stay after they have run. Hooks use the app's image, so a missing one
    /// makes them hang.
    pub(super) fn hooks(&self) -> Option<Manifest> {
        let job = |name, phase: &str, policy| {
            let container = json!({ "name": "c", "image": self.image_name() });
            let spec = json!({ "spec": { "template": { "spec": { "restartPolicy": "Never", "containers": [container] } } } });
            let mut job = self.object("batch/v1", "Job", name, spec);
            let events = ["install", "upgrade", "rollback"].map(|it| format!("{phase}-{it}"));
            job["metadata"]["annotations"] = json!({ "windlass.dev/hook": events.join(","), "windlass.dev/hook-delete-policy": policy });
            job
        };
        let mut announce = job("announce", "post", "hook-succeeded");
        if self.has(Feature::Folder) {
            announce["metadata"]["annotations"]["argocd.argoproj.io/hook"] = json!("PostSync");
        }
        let mut install = job("install", "pre", "");
        install["metadata"]["annotations"]["windlass.dev/hook"] = json!("pre-install");
        let data =
            json!({ "data": { "a": job("migrate", "pre", ""), "b": announce, "c": install } });
        let envelope = self.object(API, "ResourceEnvelope", "hooks", data);
        self.has(Feature::Hooks).then(|| when(true, envelope))
    }

    /// An Addon with its status, and its envelope. The ConfigMap `variant` names its cluster and its rules.
    pub(crate) fn variants(&self) -> Vec<Manifest> {
        if !self.has(Feature::Variants) {
            return Vec::new();
        }
        let variant = |rules: &[&str]| Variant {
            rules: rules.iter().map(ToString::to_string).collect(),
            variables: vec![ClusterVariable::Name],
            state: VariantState::Rendered,
            error: None,
            rejected: [].into(),
        };
        let selector = json!({ "matchLabels": { "stage": STAGES[0] } });
        let table = VariantTable {
            addon: self.name.to_owned(),
            rules: vec![VariantRule {
                name: "canary".to_owned(),
                label_selector: serde_json::from_value(selector).ok(),
            }],
            variants: vec![variant(&[]), variant(&["canary"])],
        };
        let config = |variant: &Variant| -> Value {
            let data = json!({
                "data": { "cluster": placeholder(&ClusterVariable::Name), "rules": variant.rules.concat() }
            });
            let mut config = self.object("v1", "ConfigMap", "variant", data);
            config["metadata"]["annotations"] =
                json!({ keys::ADDON_VARIANTS: table.variant_id(&variant.rules) });
            config
        };
        let data = json!({ "table": table.to_object(), "a": config(&table.variants[0]), "b": config(&table.variants[1]) });
        let listed = json!({ "namespace": self.name, "name": "render", "digest": Digest::of_json(&data).to_string() });
        let addon = json!({ "apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon", "metadata": { "name": self.name },
            "spec": { "chart": { "repository": "none", "name": "none" }, "namespace": self.name, "placement": { "ref": { "name": self.name } } },
            "status": { "envelopes": [listed] } });
        let mut envelope = self.object(API, "ResourceEnvelope", "render", json!({ "data": data }));
        envelope["metadata"]["labels"]["addons.windlass.dev/addon"] = json!(self.name);
        vec![when(true, addon), when(true, envelope)]
    }
}
