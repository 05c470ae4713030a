//! The default text of "what if these clusters fail?". Placements without a copy come first, and are all named.

use windlass_api::moves::MoveState;
use windlass_api::text::{count, list, some_of};
use windlass_views::groups::{self, Group, WIDE_HINT, counted};
use windlass_views::table::{cells, line};

use super::super::{moves, text::warning_lines};
use super::{WhatIf, effect_placement_key, started_moves};
use crate::forecast::without::Effect;

/// How many rows the placements with one result may have, and how many lines their replicas.
const ROWS: usize = 6;
const REPLICA_LINES: usize = 10;
/// How many moves a cell names.
const MOVES: usize = 2;

/// What the placements in a row have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct OutageNews {
    has_copy: bool,
    result: &'static str,
    copies: String,
    /// The moves, or why there are none.
    details: String,
}

impl OutageNews {
    fn of(effect: &Effect) -> Self {
        let moves = started_moves(effect);
        let is_complete = effect.reason == MoveState::FailedOver.as_str();
        let why = (!is_complete).then(|| line(&effect.message));
        let named = (!moves.is_empty()).then(|| some_of(&moves, MOVES));
        Self {
            has_copy: !effect.copies.is_empty(),
            result: match is_complete || !moves.is_empty() {
                true => "fails over",
                false => "stays",
            },
            copies: match effect.copies.is_empty() {
                true => "none".to_owned(),
                false => counted(&effect.copies),
            },
            details: Vec::from_iter(named.into_iter().chain(why)).join("; "),
        }
    }
}

impl WhatIf {
    /// The default text. [`Self::text`] has a row for each placement.
    #[must_use]
    pub fn summary(&self) -> String {
        let lost = &self.without_copy;
        let mut text = match lost.len() {
            0 => String::new(),
            number => format!(
                "warning: {} without any copy: {}\n",
                count(number, "placement"),
                list(lost)
            ),
        };
        text += &warning_lines(&self.warnings);
        text += &self.brake_line(&counted(&self.without));
        if self.placements.is_empty() {
            return text + "no placement is affected\n";
        }
        text += &format!("\n{}{}\n", self.result_table(), self.replica_section());
        if lost.is_empty() {
            text += "Every placement keeps a copy.\n";
        }
        text + WIDE_HINT
    }

    fn result_table(&self) -> String {
        let news = self.placements.iter();
        let news = news.map(|it| (effect_placement_key(it).to_string(), OutageNews::of(it)));
        let mut all = groups::limit(groups::group(news), ROWS, |it| OutageNews {
            copies: if it.has_copy { "some" } else { "none" }.to_owned(),
            details: "their details differ".to_owned(),
            ..*it
        });
        all.sort_by_key(|it| it.news.has_copy);
        let mut rows = vec![cells(["PLACEMENTS", "RESULT", "COPIES LEFT", "DETAILS"])];
        rows.extend(all.iter().map(|Group { news, clusters }| {
            cells([
                &groups::named(clusters),
                news.result,
                &news.copies,
                &news.details,
            ])
        }));
        groups::table_with_details(rows)
    }

    fn replica_section(&self) -> String {
        let all = self.placements.iter().flat_map(|it| &it.moves.replicas);
        moves::replica_summary(&Vec::from_iter(all), REPLICA_LINES)
    }
}
