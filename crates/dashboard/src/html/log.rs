//! The log of a placement.

use maud::{Markup, html};
use windlass_api::ObjectKey;
use windlass_views::log::{Log, LogRow};

use super::parts::{more_link, relative_time, status_text, table, truncate_long};
use crate::route::{PageRoute, Tab};

/// How many entries a placement's first tab shows.
const LATEST: usize = 3;

pub(crate) fn tab(route: &PageRoute, log: &Log) -> Markup {
    let is_cut = log.entries.len() > route.rows;
    html! {
        (entries(log, route.rows))
        @if is_cut { (more_link(route, &format!("{} of {} shown.", route.rows, log.entries.len()))) }
        @if let Some(note) = log.note().filter(|_| !is_cut) { p.empty { (truncate_long(&note)) } }
    }
}

/// The latest entries. Only the log's own tab says why there are none.
pub(crate) fn latest(key: &ObjectKey, log: &Log) -> Markup {
    html! {
        @if !log.entries.is_empty() {
            section #latest {
                div.heading { h2 { "Latest in the log" } a href=(PageRoute::placement(key, Tab::Log)) { "Whole log" } }
                (entries(log, LATEST))
            }
        }
    }
}

fn entries(log: &Log, most: usize) -> Markup {
    let rows = html! { @for entry in log.entries.iter().rev().take(most) { (row(entry)) } };
    html! { @if !log.entries.is_empty() { (table("Log", &["When", "Who", "What"], &rows)) } }
}

fn row(entry: &LogRow) -> Markup {
    html! {
        tr {
            td { @if entry.0.late { "before " } (relative_time(Some(entry.time()))) }
            td { (truncate_long(&entry.who())) }
            td { (status_text(entry.tone(), "")) (truncate_long(&entry.sentence())) }
        }
    }
}
