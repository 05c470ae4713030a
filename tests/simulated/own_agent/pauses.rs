//! While the hub can't write a new order, the agent must not enforce settings that a user has changed.

use windlass_tests::{Fleet, eventually};

use super::safety::{drift_is_repaired, managed};
use super::{MEMBER, WORKS, roll_out, set, value};
use crate::deletions::app::{GROUP, delete, place, reports};

/// Waits until the agent has dropped one of the placements that it managed `before`, and edits the app.
fn edit_stays(fleet: &Fleet, name: &str, before: u64) {
    eventually("the agent pauses", || managed(fleet) == Some(before - 1));
    set(fleet, MEMBER, name, "fixed");
    drop(fleet.settled(|_| true));
    assert_eq!(value(fleet, name), "fixed");
}

pub(super) fn changed_settings_pause_repairs_while_an_override_fails(fleet: &Fleet) {
    place(fleet, "refused");
    roll_out(fleet, "refused", "1");
    let before = managed(fleet).unwrap();
    let broken = format!(
        "{{apiVersion: {GROUP}, kind: ResourceOverride, metadata: {{name: broken, namespace: refused}}, spec: {{
          resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: c}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
            jsonPatchOverrides: [{{op: remove, path: /data/missing}}]}}]}}}}}}"
    );
    fleet.apply("hub", &broken);
    reports(fleet, "refused", "/data/missing");
    drift_is_repaired(fleet, "refused", "1");

    let ignore = |rules: &str| {
        let patch = format!(r#"{{"spec":{{"strategy":{{"ignoreDifferences":{rules}}}}}}}"#);
        fleet.kubectl("hub", &format!("patch crp refused --type=merge -p {patch}"));
    };
    let data = r#"[{"group":"","kind":"ConfigMap","jsonPointers":["/data/a"]}]"#;
    ignore(data);
    edit_stays(fleet, "refused", before);
    ignore("null");
    drift_is_repaired(fleet, "refused", "1");

    // A new order ends the pause, too.
    ignore(data);
    edit_stays(fleet, "refused", before);
    fleet.kubectl("hub", "delete resourceoverride broken -n refused");
    eventually("the agent continues", || managed(fleet) == Some(before));
    drop(fleet.settled(|_| true));
    assert_eq!(value(fleet, "refused"), "fixed");
    delete(fleet, "refused");
}

pub(super) fn protection_reaches_the_agent_and_a_deletion_ends_repairs(fleet: &Fleet) {
    place(fleet, "guarded");
    roll_out(fleet, "guarded", "1");
    let before = managed(fleet).unwrap();
    fleet.kubectl(
        "hub",
        "annotate crp guarded windlass.dev/deletion-protection=true",
    );
    eventually("the order has the protection", || {
        let work = format!("work guarded-work {WORKS}");
        fleet
            .get("hub", &work, r"{.metadata.annotations.windlass\.dev/order}")
            .contains(r#""protection":"On""#)
    });
    fleet.kubectl("hub", "delete crp guarded --timeout=60s");
    edit_stays(fleet, "guarded", before);
}
