//! The list of placements.

use maud::html;

use super::names::version_bar;
use super::parts::{
    filter_form, namespace_field, placement_link, relative_time, state_bar, status_badge, table,
    table_footer, truncate_long,
};
use super::{PageContent, news};
use crate::model::app::App;
use crate::model::news::Headline;
use crate::route::PageRoute;

pub(crate) fn list_page(
    route: &PageRoute,
    headlines: &[Headline],
    apps: &[&App<'_>],
) -> PageContent {
    let rows = html! {
        @for app in apps.iter().take(route.rows) {
            @let overview = &app.overview;
            tr id={ "p-" (overview.key) } {
                th scope="row" { (placement_link(&overview.key)) }
                td { (status_badge(app.state)) }
                td { (state_bar(&overview.states)) }
                td { (version_bar(&overview.versions, &overview.compared, overview.names)) }
                td {
                    (relative_time(overview.summary.map(|it| it.last_transition_time.0))) @if let Some(why) = &overview.waits_for { small { (truncate_long(why)) } }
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
        (table_footer(route, apps.len(), "No placements found."))
    };
    PageContent::new("Placements", body)
}
