//! The table of a run's clusters, with a row for each group. Problems come first.

use windlass_api::class::GateReason;

use super::view::Stage;
use crate::groups::{self, Group, SharedText};
use crate::table::{cells, line};

/// How many rows the clusters with one state may have in a stage.
const ROWS_PER_STATE: usize = 3;

/// What the clusters in a row have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct StageNews<'a> {
    rank: u8,
    state: &'static str,
    stage: &'a str,
    /// None for the row with the remaining clusters.
    message: Option<SharedText>,
}

fn groups_of(stages: &[Stage]) -> Vec<Group<StageNews<'_>>> {
    let news = stages.iter().flat_map(|stage| {
        stage.clusters.iter().map(move |it| {
            let message = if it.state.is_done() { "" } else { &it.message };
            let news = StageNews {
                rank: it.state.rank(),
                state: match it.reason == GateReason::ClusterPaused.as_str() {
                    true => "Paused",
                    false => it.state.text(),
                },
                stage: &stage.name,
                message: Some(SharedText::of(&line(message), &it.name)),
            };
            (&it.name, news)
        })
    });
    let mut all = groups::limit(groups::group(news), ROWS_PER_STATE, |it| StageNews {
        message: None,
        ..*it
    });
    all.sort_by_key(|it| it.news.rank);
    all
}

/// Whether the [`table`] leaves out the names or the messages of some clusters.
pub(super) fn is_abridged(stages: &[Stage]) -> bool {
    let all = groups_of(stages);
    all.iter()
        .any(|it| it.news.message.is_none() || groups::is_abridged(&it.clusters))
}

/// Empty if the stages have no clusters.
pub(super) fn table(stages: &[Stage]) -> String {
    let mut rows = vec![cells(["STATE", "STAGE", "COUNT", "CLUSTERS", "MESSAGE"])];
    for Group { news, clusters } in groups_of(stages) {
        let message = news.message.map(|it| it.on(&clusters));
        rows.push(cells([
            news.state,
            news.stage,
            &clusters.len().to_string(),
            &groups::named(&clusters),
            message.as_deref().unwrap_or("their messages differ"),
        ]));
    }
    match rows.len() {
        1 => String::new(),
        _ => format!("\n{}", groups::table_with_details(rows)),
    }
}
