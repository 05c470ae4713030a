//! The list of placements.

use maud::html;

use super::PageContent;
use super::parts::{
    filter, long, more, namespace_field, placement_link, state_bar, table, time, version_bar,
};
use crate::model::fleet::Line;
use crate::route::Route;

pub fn list(route: &Route, lines: &[Line]) -> PageContent {
    let rows = html! {
        @for line in lines.iter().take(route.rows) {
            tr id={ "p-" (line.key) } {
                th scope="row" { (placement_link(&line.key)) }
                td { (line.state) }
                td { (state_bar(&line.states)) }
                td { (version_bar(&line.versions)) }
                td { (time(line.since)) @if let Some(why) = &line.waits_for { small { (long(why)) } } }
            }
        }
    };
    let headings = [
        "Placement",
        "State",
        "Clusters by state",
        "Clusters by version",
        "Last change",
    ];
    let body = html! {
        h1 { "Placements" }
        (filter(route, &namespace_field(route)))
        (table("Placements", &headings, &rows))
        (more(route, lines.len(), "No placements found."))
    };
    PageContent::new("Placements", body)
}
