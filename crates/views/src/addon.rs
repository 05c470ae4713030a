//! Formats the status of Addons.

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::addon::render::variant_name;
use windlass_api::addon::{Addon, AddonStatus};
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types;
use windlass_api::{Condition, text};
use windlass_objects::Cluster;
use windlass_objects::variants::{VariantRule, matching_rule_names};
use windlass_status::clock::deadline;
use windlass_status::conditions::find;
use windlass_status::duration;

use crate::object::Summary;
use crate::placement::{reason_cell, state_cell};
use crate::table::{cells, line, table};
use crate::timeouts::{Ends, Running};

/// Summarizes an Addon's status. The deadline comes from `spec.timeout`.
///
/// # Errors
/// The Addon can't be serialized.
pub fn summary(addon: &Addon, now: Timestamp) -> serde_json::Result<Summary> {
    let deadline = clock(addon).and_then(|clock| clock.ends.deadline());
    let mut summary = Summary::with_deadline(&serde_json::to_value(addon)?, deadline, now);
    summary.running_version = running_version(addon).map(str::to_owned);
    Ok(summary)
}

/// The chart versions that clusters run.
#[must_use]
pub fn running_version(addon: &Addon) -> Option<&str> {
    addon.status.as_ref()?.running_version.as_deref()
}

/// What default output says instead of the message of one of an Addon's conditions.
#[must_use]
pub fn printed_message<'a>(addon: &'a Addon, condition: &'a Condition) -> &'a str {
    let summary = addon.status.as_ref().and_then(|it| it.summary.as_deref());
    summary
        .filter(|_| condition.type_ == condition_types::READY)
        .unwrap_or(&condition.message)
}

/// The Addon's processing clock, if it is running.
pub fn clock(addon: &Addon) -> Option<Running> {
    let status = addon.status.as_ref()?;
    let since = status.processing_since.as_ref()?.0;
    let limit = addon.spec.timeout.as_deref().and_then(duration::parse);
    Some(Running {
        since,
        digest: status.processing_digest.clone(),
        ends: deadline(since, limit).map_or(Ends::Never, Ends::At),
    })
}

/// The status of one Addon as text, with the command that shows its clusters.
#[must_use]
pub fn text(addon: &Addon, summary: &Summary, now: Timestamp) -> String {
    let text = summary.text(now);
    let status = addon.status.as_ref();
    match status.and_then(|status| status.placement.as_deref()) {
        Some(placement) => {
            format!("{text}\nTo see its clusters: windlass status crp/{placement}\n")
        }
        None => text,
    }
}

/// What the hub has rendered and left out, for the end of [`text`].
#[must_use]
pub fn format_render_details(addon: &Addon, clusters: &[MemberCluster]) -> String {
    let Some(AddonStatus { details, .. }) = &addon.status else {
        return String::new();
    };
    let mut parts = Vec::new();
    let skipped = addon
        .status
        .as_ref()
        .and_then(|it| it.skipped_hooks.as_ref());
    for (title, entries) in [
        ("SKIPPED HOOKS (see spec.hooks)", skipped),
        (
            "GENERATED VALUES (each cluster keeps its own; new clusters all get the same)",
            details.generated_values.as_ref(),
        ),
        (
            "NOT CHECKED IN values.schema.json",
            details.unchecked_schema.clone().map(|it| vec![it]).as_ref(),
        ),
    ] {
        parts.extend(entries.map(|all| {
            all.iter()
                .fold(format!("\n{title}\n"), |text, it| text + &line(it) + "\n")
        }));
    }
    if let Some(variants) = &details.variants {
        let rules = addon
            .spec
            .options
            .values_rules()
            .iter()
            .map(|it| VariantRule {
                name: it.name.clone(),
                label_selector: it.label_selector.clone(),
            });
        let rules = Vec::from_iter(rules);
        let matched = Vec::from_iter(clusters.iter().map(|it| {
            matching_rule_names(
                &rules,
                Cluster {
                    name: "",
                    labels: it.labels(),
                },
            )
            .ok()
        }));
        let mut rows = vec![cells(["VARIANT", "STATE", "CLUSTERS", "ERROR"])];
        for variant in variants {
            let own = clusters
                .iter()
                .zip(&matched)
                .filter(|(_, rules)| rules.as_ref() == Some(&variant.rules));
            let names = text::some_of(own.map(|(it, _)| it.name_any()), 20);
            rows.push(cells([
                &line(&variant_name(&variant.rules)),
                &format!("{:?}", variant.state),
                &if names.is_empty() {
                    variant.clusters.to_string()
                } else {
                    names
                },
                &line(variant.error.as_deref().unwrap_or_default()),
            ]));
        }
        parts.push(format!("\n{}", table(&rows)));
    }
    parts.concat()
}

/// Formats a table with one row per Addon.
///
/// # Errors
/// An Addon can't be serialized.
pub fn texts(addons: &[Addon], now: Timestamp) -> serde_json::Result<String> {
    if addons.is_empty() {
        return Ok("there are no Addons\n".to_owned());
    }
    let mut rows = vec![cells([
        "ADDON",
        "CHART",
        "VERSION",
        "STATE",
        "REASON",
        "WAITING",
        "TIMES OUT",
        "MESSAGE",
    ])];
    for addon in addons {
        let [waiting, times_out] = summary(addon, now)?.clock_cells(now);
        let status = addon.status.as_ref();
        let conditions = status.and_then(|status| status.conditions.as_deref());
        let ready = conditions.and_then(|list| find(list, condition_types::READY));
        let problem = ready.filter(|ready| ready.status != "True");
        rows.push(cells([
            &addon.name_any(),
            &line(&addon.spec.chart.name),
            &line(running_version(addon).unwrap_or("-")),
            &state_cell(ready),
            reason_cell(ready),
            &waiting,
            &times_out,
            &problem.map_or_else(String::new, |ready| line(&ready.message)),
        ]));
    }
    Ok(table(&rows))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn addon(timeout: &str, status: &Value) -> Addon {
        serde_json::from_value(json!({
            "apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon",
            "metadata": {"name": "web", "generation": 1},
            "spec": {"chart": {"repository": "stable", "name": "web"}, "namespace": "web", "placement": {},
                     "timeout": timeout},
            "status": status,
        }))
        .unwrap()
    }

    fn ready(status: &str, reason: &str, message: &str) -> Value {
        json!([{"type": "Ready", "status": status, "reason": reason, "message": message,
                "lastTransitionTime": "2026-01-01T00:02:00Z"}])
    }

    fn progressing() -> Addon {
        addon(
            "30m",
            &json!({"version": "0.1.0", "placement": "addon-web", "processingSince": "2026-01-01T00:01:00Z",
                    "processingDigest": "ed14", "conditions": ready("False", "PlacementProgressing", "1 of 2")}),
        )
    }

    fn now() -> Timestamp {
        "2026-01-01T00:05:00Z".parse().unwrap()
    }

    #[test]
    fn addon_text_shows_timeout_and_placement_hint() {
        let expected = "\
Addon web: InProgress; Ready=False (PlacementProgressing) for 3m
  waits for:  PlacementProgressing: 1 of 2
  since:      2026-01-01T00:01:00Z, 4m ago
  times out:  2026-01-01T00:31:00Z, in 26m
  digest:     ed14

To see its clusters: windlass status crp/addon-web
";
        assert_eq!(
            text(
                &progressing(),
                &summary(&progressing(), now()).unwrap(),
                now()
            ),
            expected
        );
    }

    #[test]
    fn list_shows_one_row_per_addon() {
        let mut done = addon(
            "1h",
            &json!({"version": "2", "runningVersion": "2", "conditions": ready("True", "Available", "all")}),
        );
        done.metadata.name = Some("db".into());
        let expected = "\
ADDON   CHART   VERSION   STATE         REASON                 WAITING   TIMES OUT   MESSAGE
web     web     -         Ready=False   PlacementProgressing   4m        in 26m      1 of 2
db      web     2         Ready         Available              -         -
";
        assert_eq!(texts(&[progressing(), done], now()).unwrap(), expected);
        assert_eq!(texts(&[], now()).unwrap(), "there are no Addons\n");
    }
}
