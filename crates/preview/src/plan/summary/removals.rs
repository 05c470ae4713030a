//! What a plan deletes. Every object whose data is lost has its own line.

use windlass_api::text::count;
use windlass_views::groups::counted;
use windlass_views::table::{cells, line, table};

use super::super::View;
use super::{named_objects, titled};
use crate::forecast::deletions::Deletion;
use crate::plan::deletions::{self, loses_data};

/// How many causes are shown, apart from those that lose data.
const CAUSES: usize = 3;

/// Splits deletions into those with equal keys, in the order of their first ones.
fn split_by<'a, K: PartialEq>(
    all: impl IntoIterator<Item = &'a Deletion>,
    key: impl Fn(&'a Deletion) -> K,
) -> Vec<Vec<&'a Deletion>> {
    let mut parts = Vec::<Vec<&Deletion>>::new();
    for one in all {
        match parts.iter_mut().find(|it| key(it[0]) == key(one)) {
            Some(part) => part.push(one),
            None => parts.push(vec![one]),
        }
    }
    parts
}

pub(super) fn section(all: &[Deletion]) -> String {
    let mut causes = split_by(all, |it| (&it.effect.message, &it.clusters));
    let is_harmless = |part: &Vec<&Deletion>| !part.iter().any(|it| loses_data(it));
    causes.sort_by_cached_key(is_harmless);
    let harmful = causes.iter().filter(|it| !is_harmless(it)).count();
    let (shown, hidden) = causes.split_at(causes.len().min(harmful + CAUSES));
    let mut lines = Vec::from_iter(shown.iter().flat_map(|it| cause_lines(it)));
    if let more @ 1.. = hidden.iter().map(Vec::len).sum::<usize>() {
        lines.push(format!(
            "and {}; no data is lost with these",
            count(more, "more object")
        ));
    }
    titled("DELETIONS", &lines)
}

/// The lines for objects with the same cause and clusters.
fn cause_lines(all: &[&Deletion]) -> Vec<String> {
    let (data, others): (Vec<_>, Vec<_>) = all.iter().copied().partition(|it| loses_data(it));
    let row = |part: &[&Deletion]| {
        let holds_data = part.iter().all(|it| it.effect.holds_data);
        cells([
            part[0].effect.action.as_str(),
            &named_objects(part.iter().map(|it| &it.id)),
            if holds_data { deletions::DATA } else { "" },
        ])
    };
    let others = split_by(others, |it| (it.effect.action, it.effect.holds_data));
    let parts = data.chunks(1).chain(others.iter().map(Vec::as_slice));
    // A long list of other objects must not push the label of the data aside.
    let rows = parts
        .map(row)
        .map(|it| vec![it[0].clone(), it[1..].join("   ")]);
    let (clusters, why) = (counted(&all[0].clusters), line(&all[0].effect.message));
    let mut lines = vec![format!("on {clusters}: {why}")];
    lines.extend(
        table(&Vec::from_iter(rows))
            .lines()
            .map(|it| format!("  {it}")),
    );
    lines
}

/// The end of the preview of a deletion. A loss of data is among the warnings instead.
pub(super) fn outcome(view: &View) -> String {
    match &view.deletions[..] {
        [] if view.warnings.is_empty() => "no object would be deleted on any cluster\n".to_owned(),
        all if all.is_empty() || all.iter().any(loses_data) => String::new(),
        all => format!("{}\n", deletions::summary(all)),
    }
}
