//! An Addon had no summary. Commands made one from the message of Ready.

use windlass_api::addon::Addon;
use windlass_api::registry::condition_types;
use windlass_status::conditions::find;

/// Precedes the earlier reason and message in the message of a timeout.
pub(crate) const TIMED_OUT: &str = "(spec.timeout): ";

pub(crate) fn upgrade(addon: &mut Addon) {
    if let Some(summary) = missing_summary(addon) {
        addon.status.get_or_insert_default().summary = Some(summary);
    }
}

fn missing_summary(addon: &Addon) -> Option<String> {
    let status = addon.status.as_ref().filter(|it| it.summary.is_none())?;
    let ready = find(status.conditions.as_deref()?, condition_types::READY)
        .filter(|it| it.status != "True")?;
    let (timeout, why) = match ready.message.split_once(TIMED_OUT) {
        Some((limit, rest)) => (
            format!("{limit}{TIMED_OUT}"),
            rest.split_once(": ").map_or(rest, |(_reason, why)| why),
        ),
        None => (String::new(), ready.message.as_str()),
    };
    let why = match &status.placement {
        Some(placement) => without_placement(addon, placement, why),
        None => why.to_owned(),
    };
    Some(timeout + &why)
}

fn without_placement(addon: &Addon, placement: &str, why: &str) -> String {
    let subject = format!("ClusterResourcePlacement {placement}");
    let why = why.strip_prefix(&format!("{subject}: ")).unwrap_or(why);
    if addon.spec.placement.reference.is_some() {
        return why.to_owned();
    }
    let why = why.replace(&format!("; see windlass status {placement}"), "");
    match why.strip_prefix(&subject) {
        Some(rest) => format!("Its placement{rest}"),
        None => why,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{condition, upgraded};

    #[test]
    fn summary_has_neither_a_reason_nor_the_name_of_the_placement() {
        for (status, message, expected) in [
            (
                "False",
                "Not ready within 3s (spec.timeout): PlacementProgressing: ClusterResourcePlacement addon-web: Slow; \
                 see windlass status addon-web",
                Some("Not ready within 3s (spec.timeout): Slow"),
            ),
            (
                "False",
                "ClusterResourcePlacement addon-web has not reported yet.",
                Some("Its placement has not reported yet."),
            ),
            ("False", "Error: a.yaml: bad", Some("Error: a.yaml: bad")),
            (
                "True",
                "ClusterResourcePlacement addon-web: Available",
                None,
            ),
        ] {
            let mut ready = condition("Ready", "R", message);
            ready["status"] = json!(status);
            let addon = json!({"metadata": {"name": "web"},
                "spec": {"chart": {"repository": "r", "name": "c"}, "namespace": "n", "placement": {}},
                "status": {"placement": "addon-web", "conditions": [ready]}});
            assert_eq!(
                upgraded::<Addon>(addon)["status"]["summary"].as_str(),
                expected
            );
        }
    }
}
