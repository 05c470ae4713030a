//! Which clusters get, keep and lose a placement.

use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::scoped::Placement;
use windlass_views::groups::{self, Group, SharedText};
use windlass_views::overview::{ClusterContext, CopyState, PlacementWithEntries};
use windlass_views::table::{cells, line};

use super::super::ending;
use crate::forecast::{Decided, Deleting, End, Fate, Outcome};

/// How many rows the clusters with one result may have.
const ROWS_PER_RESULT: usize = 4;
const UNREACHABLE: &str = "unreachable";

/// What the clusters in a row have in common. The order of the fields puts problems first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ChoiceNews {
    is_fine: bool,
    /// The position of the result in the table, and its name.
    rank: u8,
    result: &'static str,
    details: SharedText,
}

/// The clusters that are in trouble now, or that the rollout can't update.
fn troubles(decided: &Decided, placement: &Arc<Placement>) -> BTreeMap<String, &'static str> {
    let mut all = BTreeMap::new();
    let placed = PlacementWithEntries::new(Arc::clone(placement), &[], &[]);
    for on in placed.overview(&ClusterContext::default()).clusters {
        match on.state {
            CopyState::Failed => all.insert(on.name.to_owned(), "its current version has failed"),
            CopyState::Unreachable => all.insert(on.name.to_owned(), UNREACHABLE),
            _ => None,
        };
    }
    if let End::Stuck { silent, .. } = &decided.rollout.end {
        all.extend(silent.iter().map(|it| (it.clone(), UNREACHABLE)));
    }
    let faulty = decided.variants.iter().filter(|it| it.fault.is_some());
    let faulty = faulty.flat_map(|it| &it.clusters);
    all.extend(faulty.map(|it| (it.clone(), "can't get this version")));
    all
}

pub(super) fn choices(decided: &Decided, placement: &Arc<Placement>) -> String {
    if decided.clusters.is_empty() {
        return "\nThere are no clusters.\n".to_owned();
    }
    let troubles = troubles(decided, placement);
    let news = decided.clusters.iter().map(|it| {
        let trouble = troubles.get(&it.name).copied();
        let why_not = || windlass_views::table::line(it.why_not.as_ref().unwrap_or(&it.reason));
        let (rank, result, details) = match it.fate {
            Fate::Dropped => (0, "dropped", why_not()),
            Fate::Picked => (1, "picked", trouble.unwrap_or_default().to_owned()),
            Fate::Kept => (2, "kept", trouble.unwrap_or_default().to_owned()),
            Fate::Unpicked => (3, "not picked", why_not()),
        };
        let news = ChoiceNews {
            is_fine: trouble.is_none(),
            rank,
            result,
            details: SharedText::of(&details, &it.name),
        };
        (&it.name, news)
    });
    table(["CHOICE", "COUNT", "CLUSTERS", "WHY"], groups::group(news))
}

/// The remaining steps of a placement that is being deleted.
pub(super) fn leaving(deleting: &Deleting) -> String {
    let news = deleting.clusters.iter().map(|it| {
        let (rank, result) = match it.outcome {
            Outcome::Removed => (0, "is deleted"),
            Outcome::Left => (1, "stays"),
            Outcome::Nothing => (2, "nothing"),
        };
        let news = ChoiceNews {
            is_fine: true,
            rank,
            result,
            details: SharedText::of(&line(&it.waits_for), &it.name),
        };
        (&it.name, news)
    });
    let heading = ["WHAT WAS PLACED", "COUNT", "CLUSTERS", "WAITS FOR"];
    let clusters = match deleting.clusters.is_empty() {
        true => "no cluster has any of its objects any more\n".to_owned(),
        false => table(heading, groups::group(news)),
    };
    let cause = deleting.condition.iter();
    let cause = String::from_iter(cause.map(|it| line(&it.message) + "\n"));
    format!(
        "\n{}{cause}{clusters}\n{}",
        ending::start(deleting),
        ending::end(deleting)
    )
}

fn table(heading: [&str; 4], groups: Vec<Group<ChoiceNews>>) -> String {
    let mut groups = groups::limit(groups, ROWS_PER_RESULT, |it| ChoiceNews {
        details: SharedText::plain("various reasons"),
        ..*it
    });
    groups.sort_by_key(|it| (it.news.is_fine, it.news.rank));
    let mut rows = vec![cells(heading)];
    rows.extend(groups.iter().map(|Group { news, clusters }| {
        cells([
            news.result,
            &clusters.len().to_string(),
            &groups::named(clusters),
            &news.details.on(clusters),
        ])
    }));
    format!("\n{}", groups::table_with_details(rows))
}
