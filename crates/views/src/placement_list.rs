//! The table of placements, with the revisions that run.

use std::iter::once;

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::collections::StableSort;
use windlass_api::extension::placement::{PlacementExtension, VersionStatus};
use windlass_api::scoped::Placement;
use windlass_api::text;

use crate::app_summary::AppState;
use crate::groups::table_with_details;
use crate::naming::app_word;
use crate::placement::{self, available_cell, list_message, versions_cell};
use crate::table::{by_key, cells, line, table};

/// How many revisions a cell names.
const NAMED: usize = 2;

/// The revisions that clusters run; none if no such version has one.
fn revisions_cell(extension: &PlacementExtension) -> Option<String> {
    let runs = |it: &&VersionStatus| it.clusters + it.remaining > 0;
    let running = || extension.versions.iter().filter(runs);
    let label = |it: &VersionStatus| {
        it.name
            .label()
            .unwrap_or_else(|| format!("version {}", it.index))
    };
    let has_name = running().any(|it| it.name.label().is_some());
    has_name.then(|| line(&text::some_of(running().map(label), NAMED)))
}

/// The heading that matches [`row`].
#[must_use]
pub fn heading(wide: bool) -> Vec<String> {
    match wide {
        true => placement::heading(true),
        false => cells(["APP", "VERSION", "AVAILABLE", "STATE", "AGE", "MESSAGE"]),
    }
}

/// A placement's row. A wide one has its condition in place of its state.
#[must_use]
pub fn row(placement: &Placement, wide: bool, now: Timestamp) -> Vec<String> {
    if wide {
        return placement::list_row(placement, true, now);
    }
    let state = AppState::of(placement);
    cells([
        &app_word(placement),
        &versions_cell(placement),
        &available_cell(placement),
        state.badge.1,
        &state.since.cell(now),
        &list_message(placement, &state.message),
    ])
}

/// A row for each placement. Problems come first, unless the table is wide. If any version has a revision, the column
/// REVISION precedes the last one.
#[must_use]
pub fn text(
    placements: &[Placement],
    extensions: &[PlacementExtension],
    wide: bool,
    now: Timestamp,
) -> String {
    if placements.is_empty() {
        return "there are no placements\n".to_owned();
    }
    let mut all = Vec::from_iter(placements.iter().zip(extensions).map(|(it, extension)| {
        let urgency = (!wide).then(|| AppState::of(it).badge.0);
        (urgency, it, revisions_cell(extension))
    }));
    all.stable_sort_by_key(|(urgency, it, _)| (*urgency, by_key(&ObjectKey::of(*it))));
    let has_revisions = all.iter().any(|(_, _, cell)| cell.is_some());
    let with = |mut row: Vec<String>, cell: &str| {
        if has_revisions {
            row.insert(row.len() - 1, cell.to_owned());
        }
        row
    };
    let rows = all
        .iter()
        .map(|(_, it, cell)| with(row(it, wide, now), cell.as_deref().unwrap_or("-")));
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
    use crate::running::example::{extension, now};
    use crate::testing::placements::{condition, placement};

    #[test]
    fn the_list_names_the_revisions_that_run_but_not_one_that_waits() {
        let (placements, mut waiting) = ([Placement::new("web", Default::default())], extension());
        waiting.versions[1].clusters = 0;
        for (extension, expected) in [(extension(), "   3f2a9c1, v1.0"), (waiting, "   v1.0")] {
            let found = text(&placements, &[extension], false, now());
            assert!(
                found.contains("REVISION") && found.contains(expected),
                "{found}"
            );
        }
        assert!(!text(&placements, &[Default::default()], false, now()).contains("REVISION"));
    }

    #[test]
    fn an_addon_has_its_own_name_and_a_long_cause_is_below_its_row() {
        let why = "x".repeat(100);
        let ready = condition("Ready", "False", "ApplyFailed", &why);
        let status = json!({"observedResourceIndex": "2", "conditions": [ready]});
        let mut memo = placement("addon-memo", &status);
        memo.metadata.labels =
            Some([(windlass_api::labels::ADDON.to_owned(), "memo".to_owned())].into());
        let expected = format!(
            "\
APP          VERSION   AVAILABLE   STATE     AGE
addon/memo   2         0/0         Blocked   5m
  {why}
"
        );
        assert_eq!(text(&[memo], &[Default::default()], false, now()), expected);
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
        let extensions = [(); 3].map(|()| PlacementExtension::default());
        assert_eq!(text(&placements, &extensions, false, now()), expected);
    }
}
