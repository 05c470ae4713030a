//! The table of placements, with the revisions that run.

use std::collections::BTreeMap;
use std::iter::once;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::placement::VersionStatus;
use windlass_api::scoped::Placement;

use crate::app_summary::{AppState, addon_fault};
use crate::groups::table_with_details;
use crate::naming::{AppNames, owning_addon};
use crate::placement::{self, available_cell, list_message, versions_cell};
use crate::table::{by_key, cells, line, table};
use crate::tone::Tone;

/// How many versions a cell names.
const NAMED: usize = 3;
/// The position of the column VERSION, also in a wide table.
const VERSION_COLUMN: usize = 1;

/// The cells VERSION and REVISION for the versions that clusters run, which pair by position. None if no such version
/// has a revision.
fn paired_cells(versions: &[VersionStatus]) -> Option<[String; 2]> {
    let running = versions.iter().filter(|it| it.clusters + it.remaining > 0);
    let running: BTreeMap<_, _> = running.map(|it| (it.index, it.name.label())).collect();
    running.values().find(|it| it.is_some())?;
    let more = running.len().checked_sub(NAMED).filter(|it| *it > 0);
    let more = more.map(|it| format!(" and {it} more")).unwrap_or_default();
    let cell = |all: Vec<String>| line(&(all[..all.len().min(NAMED)].join(", ") + &more));
    let label = |it: &Option<String>| it.as_deref().unwrap_or("-").to_owned();
    Some([
        cell(running.keys().map(u64::to_string).collect()),
        cell(running.values().map(label).collect()),
    ])
}

/// The heading that matches [`row`].
#[must_use]
pub fn heading(wide: bool) -> Vec<String> {
    match wide {
        true => placement::heading(),
        false => cells(["APP", "VERSION", "AVAILABLE", "STATE", "AGE", "MESSAGE"]),
    }
}

/// A placement's row. It has the placement's own name even if an Addon owns it, because the Addon's state can be
/// worse. A wide row has the condition in place of the state.
#[must_use]
pub fn row(placement: &Placement, wide: bool, now: Timestamp) -> Vec<String> {
    match wide {
        true => placement::list_row(placement, now),
        false => row_in_state(
            placement,
            &ObjectKey::of(placement).to_string(),
            &AppState::of(placement),
            now,
        ),
    }
}

fn row_in_state(
    placement: &Placement,
    name: &str,
    state: &AppState,
    now: Timestamp,
) -> Vec<String> {
    cells([
        name,
        &versions_cell(placement),
        &available_cell(placement),
        state.badge.1,
        &state.since.cell(now),
        &list_message(placement, &state.message),
    ])
}

/// A row of the list, with its place in the order.
struct ListedApp {
    urgency: Option<Tone>,
    key: ObjectKey,
    cells: Vec<String>,
    revisions: Option<String>,
}

impl ListedApp {
    fn of_placement(
        placement: &Placement,
        addons: &[Addon],
        names: &AppNames,
        now: Timestamp,
    ) -> Self {
        let (mut key, mut state) = (ObjectKey::of(placement), AppState::of(placement));
        if let Some(addon) = addons.iter().find(|it| is_owner(it, placement)) {
            (key, state) = (
                ObjectKey::cluster(addon.name_any()),
                state.with_addon(addon, now),
            );
        }
        Self {
            urgency: Some(state.badge.0),
            key,
            cells: row_in_state(placement, &names.of_placement(placement), &state, now),
            revisions: None,
        }
    }

    fn with_revisions(mut self, placement: &Placement) -> Self {
        if let Some([versions, revisions]) = paired_cells(placement.versions()) {
            (self.cells[VERSION_COLUMN], self.revisions) = (versions, Some(revisions));
        }
        self
    }

    fn of_addon(addon: &Addon, names: &AppNames, now: Timestamp) -> Self {
        let (name, state) = (addon.name_any(), AppState::of_addon(addon, now));
        let (word, age) = (names.of_addon(&name), state.since.cell(now));
        Self {
            urgency: Some(state.badge.0),
            key: ObjectKey::cluster(name),
            cells: cells([&word, "-", "-", state.badge.1, &age, &state.message]),
            revisions: None,
        }
    }
}

fn is_owner(addon: &Addon, placement: &Placement) -> bool {
    owning_addon(placement).is_some_and(|it| Some(it) == addon.metadata.name.as_ref())
}

/// Whether no placement's row shows an Addon's state. A placement that the Addon only refers to can't show its faults.
fn needs_own_row(addon: &Addon, placements: &[Placement]) -> bool {
    let used = addon.status.as_ref().and_then(|it| it.placement.as_ref());
    let is_used = |it: &Placement| it.namespace().is_none() && it.metadata.name.as_ref() == used;
    let is_shown = |it| is_owner(addon, it) || is_used(it) && addon_fault(addon).is_none();
    !placements.iter().any(is_shown)
}

/// A row for each app, problems first. A wide table has only the placements, by name. If any version has a revision,
/// the column REVISION precedes the last one.
#[must_use]
pub fn text(placements: &[Placement], addons: &[Addon], wide: bool, now: Timestamp) -> String {
    let names = AppNames::among(placements);
    let mut all = Vec::from_iter(placements.iter().map(|it| {
        let listed = match wide {
            true => ListedApp {
                urgency: None,
                key: ObjectKey::of(it),
                cells: row(it, true, now),
                revisions: None,
            },
            false => ListedApp::of_placement(it, addons, &names, now),
        };
        listed.with_revisions(it)
    }));
    let apart = addons
        .iter()
        .filter(|it| !wide && needs_own_row(it, placements));
    all.extend(apart.map(|it| ListedApp::of_addon(it, &names, now)));
    if all.is_empty() {
        return "there are no placements\n".to_owned();
    }
    all.sort_by_cached_key(|it| (it.urgency, by_key(&it.key)));
    let has_revisions = all.iter().any(|it| it.revisions.is_some());
    let with = |mut row: Vec<String>, cell: &str| {
        if has_revisions {
            row.insert(row.len() - 1, cell.to_owned());
        }
        row
    };
    let rows = all
        .into_iter()
        .map(|it| with(it.cells, it.revisions.as_deref().unwrap_or("-")));
    let rows = Vec::from_iter(once(with(heading(wide), "REVISION")).chain(rows));
    match wide {
        true => table(&rows),
        false => table_with_details(rows),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::running::example::{self, now};
    use crate::testing::placements::{condition, placement};
    use windlass_api::registry::keys;

    #[test]
    fn the_list_names_the_revisions_that_run_but_not_one_that_waits() {
        let mut waiting = example::placement();
        waiting.status.as_mut().unwrap().versions[1].clusters = 0;
        for (placement, expected) in [
            (example::placement(), "   v1.0, 3f2a9c1"),
            (waiting, "   v1.0"),
        ] {
            let found = text(&[placement], &[], false, now());
            assert!(
                found.contains("REVISION") && found.contains(expected),
                "{found}"
            );
        }
        let unnamed = [Placement::new("web", Default::default())];
        assert!(!text(&unnamed, &[], false, now()).contains("REVISION"));
    }

    #[test]
    fn versions_and_revisions_pair_by_position() {
        // The index, revision and clusters of each version. The status names 11 as the latest.
        #[rustfmt::skip]
        let rows = [
            (json!([[0, "fff", 1], [1, "aaa", 1]]), "0, 1", "fff, aaa"),
            (json!([[10, "aaa", 1], [9, "fff", 1]]), "9, 10", "fff, aaa"),
            (json!([[0, null, 1], [1, "aaa", 1]]), "0, 1", "-, aaa"),
            (json!([[0, "aaa", 1], [1, "aaa", 1]]), "0, 1", "aaa, aaa"),
            (json!([[10, "fff", 2], [11, "aaa", 0]]), "10", "fff"),
            (json!([[0, "d", 1], [1, "c", 1], [2, "b", 1], [3, "a", 1]]), "0, 1, 2 and 1 more", "d, c, b and 1 more"),
        ];
        for (versions, numbers, revisions) in rows {
            let versions = versions.as_array().unwrap().iter().map(
                |it| json!({"index": it[0], "revision": it[1], "clusters": it[2], "started": it[2]}),
            );
            let status =
                json!({"observedResourceIndex": "11", "versions": Vec::from_iter(versions)});
            for wide in [false, true] {
                let found = text(&[placement("lamp", &status)], &[], wide, now());
                let (heading, row) = found.split_once('\n').unwrap();
                let cell = |name| {
                    row[heading.find(name).unwrap()..]
                        .split("  ")
                        .next()
                        .unwrap()
                        .trim()
                };
                assert_eq!(
                    [cell("VERSION"), cell("REVISION")],
                    [numbers, revisions],
                    "{found}"
                );
            }
        }
    }

    #[test]
    fn an_addon_has_its_own_name_and_a_long_cause_is_below_its_row() {
        let why = "x".repeat(100);
        let ready = condition("Ready", "False", "ApplyFailed", &why);
        let status = json!({"observedResourceIndex": "2", "conditions": [ready]});
        let mut memo = placement("addon-memo", &status);
        memo.metadata.labels = Some([(keys::ADDON.to_owned(), "memo".to_owned())].into());
        let expected = format!(
            "\
APP    VERSION   AVAILABLE   STATE     AGE
memo   2         0/0         Blocked   5m
  {why}
"
        );
        assert_eq!(text(&[memo], &[], false, now()), expected);
    }

    #[test]
    fn the_list_starts_with_problems_and_has_no_reasons() {
        let with = |name, status, reason, message| {
            let scheduled = condition("ClusterResourcePlacementScheduled", "True", "Found", "");
            let conditions = [scheduled, condition("Ready", status, reason, message)];
            placement(
                name,
                &json!({"observedResourceIndex": "2", "conditions": conditions}),
            )
        };
        let placements = [
            with("a", "True", "ResourceAvailable", "all is well"),
            with("b", "False", "RolloutPending", "1 waits."),
            with("c", "False", "ApplyFailed", "Blocked on east."),
        ];
        let expected = "\
APP   VERSION   AVAILABLE   STATE         AGE   MESSAGE
c     2         0/0         Blocked       5m    Blocked on east.
b     2         0/0         Progressing   5m    1 waits.
a     2         0/0         Ready         5m
";

        assert_eq!(text(&placements, &[], false, now()), expected);
    }

    fn ready(name: &str, addon: Option<&str>) -> Placement {
        let status = json!({"observedResourceIndex": "2", "conditions": [condition("Ready", "True", "Available", "")]});
        let mut ready = placement(name, &status);
        ready.metadata.labels = addon.map(|it| [(keys::ADDON.to_owned(), it.to_owned())].into());
        ready
    }

    fn unrendered(name: &str) -> Addon {
        let conditions = [
            ("Ready", "False"),
            ("Rendered", "False"),
            ("Stalled", "True"),
        ]
        .map(|(type_, status)| condition(type_, status, "ChartRejected", "Bad chart"));
        let spec =
            json!({"chart": {"repository": "r", "name": "c"}, "namespace": "n", "placement": {}});
        let addon = json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon",
            "metadata": {"name": name}, "spec": spec, "status": {"conditions": conditions}});
        serde_json::from_str(&addon.to_string()).unwrap()
    }

    #[test]
    fn an_addon_whose_chart_does_not_render_is_stalled_with_or_without_a_placement() {
        let (placements, addons) = (
            [ready("addon-memo", Some("memo"))],
            ["memo", "new"].map(unrendered),
        );
        let expected = "\
APP    VERSION   AVAILABLE   STATE     AGE   MESSAGE
memo   2         0/0         Stalled   5m    Bad chart
new    -         -           Stalled   5m    Bad chart
";
        assert_eq!(text(&placements, &addons, false, now()), expected);
    }

    #[test]
    fn an_addon_has_a_prefix_if_its_name_means_a_placement() {
        let placements = [ready("addon-memo", Some("memo")), ready("memo", None)];
        let names = AppNames::among(&placements);
        let found = placements.each_ref().map(|it| names.of_placement(it));
        assert_eq!(found, ["addon/memo", "memo"]);
    }

    #[test]
    fn a_row_that_does_not_know_the_addon_names_its_placement() {
        let placement = ready("addon-memo", Some("memo"));
        assert_eq!(row(&placement, false, now())[0], "addon-memo");
    }
}
