//! Addons and their renders, as releases up to `4e4f1c5a` stored them.

use serde_json::Value;
use windlass_api::addon::Addon;
use windlass_api::registry::{keys, reasons};

use crate::addon_status::TIMED_OUT;

/// A stored refusal that this hub would not make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StandingRefusal {
    /// The reason of the Addon's condition.
    pub reason: &'static str,
    /// The cause, and how to clear it.
    pub message: &'static str,
}

/// The refusal of an Addon's current spec. It stands until the spec changes, or an upgrade would install the chart.
#[must_use]
pub fn standing_refusal(addon: &Addon) -> Option<StandingRefusal> {
    let conditions = addon.status.as_ref()?.conditions.as_ref()?;
    // After the Addon's timeout, only the message has the reason.
    let timed_out = format!("{TIMED_OUT}{}:", reasons::OTHER_NAMESPACES);
    let is_refused = conditions.iter().any(|it| {
        (it.reason == reasons::OTHER_NAMESPACES || it.message.contains(&timed_out))
            && it.observed_generation == addon.metadata.generation
    });
    is_refused.then_some(StandingRefusal {
        reason: reasons::OTHER_NAMESPACES,
        message: "An earlier release of the hub has refused the chart, because it has objects in other namespaces. \
                  To place them, change any field of the Addon's spec, such as spec.timeout",
    })
}

/// Whether an object in an envelope that the hub vouches for is an Addon's CRD that doesn't name its folder in the
/// chart. Of those envelopes, only an Addon's have names that end in a hyphen and a number.
#[must_use]
pub fn is_crd_without_source(object: &Value, envelope: &str) -> bool {
    let number = envelope.rsplit_once('-');
    object["kind"] == "CustomResourceDefinition"
        && number.is_some_and(|(_, it)| it.parse::<u32>().is_ok())
        && !object["metadata"]["annotations"][keys::ADDON_CRD_SOURCE].is_string()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn refusal_for_other_namespaces_stands_until_the_spec_changes() {
        let timed_out = "Not ready within 1s (spec.timeout): OtherNamespaces: The chart has more";
        for (reason, message, generation, stands) in [
            ("OtherNamespaces", "", 1, true),
            ("Timeout", timed_out, 1, true),
            ("OtherNamespaces", "", 2, false),
            ("ChartRejected", "", 1, false),
        ] {
            let condition = json!({"type": "Ready", "status": "False", "reason": reason, "message": message,
                "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z"});
            let addon = json!({"metadata": {"name": "web", "generation": generation},
                "spec": {"chart": {"repository": "r", "name": "c"}, "namespace": "n", "placement": {}},
                "status": {"conditions": [condition]}});
            let found = standing_refusal(&serde_json::from_value(addon).unwrap());
            assert_eq!(found.is_some(), stands, "{reason} {generation}");
        }
    }

    #[test]
    fn only_an_addons_crd_can_lack_its_source() {
        let marked = json!({keys::ADDON_CRD_SOURCE: "templates"});
        for (kind, annotations, envelope, expected) in [
            ("CustomResourceDefinition", json!({}), "addon-web-0", true),
            ("CustomResourceDefinition", marked, "addon-web-0", false),
            ("CustomResourceDefinition", json!({}), "web-part0", false),
            ("ConfigMap", json!({}), "addon-web-0", false),
        ] {
            let object = json!({"kind": kind, "metadata": {"annotations": annotations}});
            assert_eq!(
                is_crd_without_source(&object, envelope),
                expected,
                "{object} {envelope}"
            );
        }
    }
}
