//! The list of placements.

use maud::html;

use super::names::version_bar;
use super::parts::{
    filter_form, namespace_field, placement_link, relative_time, state_bar, table, table_footer,
    truncate_long,
};
use super::{PageContent, news};
use crate::model::fleet::PlacementRow;
use crate::model::news::Headline;
use crate::route::PageRoute;

pub(crate) fn list_page(
    route: &PageRoute,
    headlines: &[Headline],
    lines: &[PlacementRow<'_>],
) -> PageContent {
    let rows = html! {
        @for line in lines.iter().take(route.rows) {
            tr id={ "p-" (line.key) } {
                th scope="row" { (placement_link(&line.key)) }
                td { (line.state) }
                td { (state_bar(&line.states)) }
                td { (version_bar(&line.versions, &line.compared, line.names)) }
                td {
                    (relative_time(line.since)) @if let Some(why) = &line.waits_for { small { (truncate_long(why)) } }
                }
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
        (news::line(route, headlines))
        (filter_form(route, &namespace_field(route)))
        (table("Placements", &headings, &rows))
        (table_footer(route, lines.len(), "No placements found."))
    };
    PageContent::new("Placements", body)
}
