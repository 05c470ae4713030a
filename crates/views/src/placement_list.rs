//! The table of placements, with the names of the versions that run.

use std::iter::once;

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::collections::StableSort;
use windlass_api::extension::placement::{PlacementExtension, VersionStatus};
use windlass_api::scoped::Placement;
use windlass_api::text;

use crate::placement::{heading, list_row, of_placements};
use crate::table::{by_key, line, table};

/// How many versions a cell names.
const NAMED: usize = 2;

/// The names of the versions that clusters run; none if no such version has a name.
fn versions_cell(extension: &PlacementExtension) -> Option<String> {
    let runs = |it: &&VersionStatus| it.clusters + it.remaining > 0;
    let running = || extension.versions.iter().filter(runs);
    let label = |it: &VersionStatus| {
        it.name
            .label()
            .unwrap_or_else(|| format!("index {}", it.index))
    };
    let has_name = running().any(|it| it.name.label().is_some());
    has_name.then(|| line(&text::some_of(running().map(label), NAMED)))
}

/// As [`of_placements`]. If any version has a name, the column VERSIONS precedes the last one.
#[must_use]
pub fn text(
    placements: &[Placement],
    extensions: &[PlacementExtension],
    wide: bool,
    now: Timestamp,
) -> String {
    let mut all = Vec::from_iter(placements.iter().zip(extensions.iter().map(versions_cell)));
    if all.iter().all(|(_, versions)| versions.is_none()) {
        return of_placements(placements, wide, now);
    }
    all.stable_sort_by_key(|(placement, _)| by_key(&ObjectKey::of(*placement)));
    let with = |mut row: Vec<String>, cell: &str| {
        row.insert(row.len() - 1, cell.to_owned());
        row
    };
    let rows = all
        .iter()
        .map(|(it, cell)| with(list_row(it, wide, now), cell.as_deref().unwrap_or("-")));
    table(&Vec::from_iter(
        once(with(heading(wide), "VERSIONS")).chain(rows),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::running::example::{extension, now};

    #[test]
    fn the_list_names_the_versions_that_run_but_not_one_that_waits() {
        let (placements, mut waiting) = ([Placement::new("web", Default::default())], extension());
        waiting.versions[1].clusters = 0;
        for (extension, expected) in [(extension(), "   3f2a9c1, v1.0\n"), (waiting, "   v1.0\n")] {
            let found = text(&placements, &[extension], false, now());
            assert!(
                found.contains("VERSIONS") && found.ends_with(expected),
                "{found}"
            );
        }
        assert!(!text(&placements, &[Default::default()], false, now()).contains("VERSIONS"));
    }
}
