//! The grid of apps against stages or a cluster label.

use maud::{Markup, html};
use windlass_api::placement::VersionStatus;
use windlass_api::text;
use windlass_views::tone::Tone;

use super::names::{labelled, named};
use super::parts::{
    filter_form, hidden_namespace_field, namespace_field, placement_link, state_counts,
    status_badge, status_text, table_footer, table_with_heading_markup,
};
use super::{PageContent, news};
use crate::model::app::{App, Approval};
use crate::model::grid::{Cell, Cells, Column, Grid, MAX_COLUMNS, Row};
use crate::model::news::Headline;
use crate::route::{DashboardPage, PageRoute};

/// How many versions a cell names. It counts the clusters of the others.
const VERSIONS: usize = 3;

pub(crate) fn page(route: &PageRoute, headlines: &[Headline], grid: &Grid<'_>) -> PageContent {
    let body = html! {
        h1 { "Grid" }
        (news::line(route, headlines))
        (filter_form(route, &html! { (namespace_field(route)) (columns_field(route, grid)) }))
        (table(route, grid))
        (table_footer(route, grid.apps, "No placements found."))
    };
    PageContent::new("Grid", body)
}

/// The first rows, for the fleet's page. `route` is that of the whole grid.
pub(crate) fn excerpt(route: &PageRoute, grid: &Grid<'_>) -> Markup {
    html! {
        section #apps {
            div.heading {
                h2 { "Apps" }
                @if grid.apps > grid.rows.len() { a href=(route) { "Show all " (grid.apps) } }
                form #columns action=(DashboardPage::Grid.path()) {
                    (hidden_namespace_field(route)) (columns_field(route, grid)) button { "Show" }
                }
            }
            (table(route, grid))
        }
    }
}

fn columns_field(route: &PageRoute, grid: &Grid<'_>) -> Markup {
    let unlisted = Some(&*route.by).filter(|it| !it.is_empty() && !grid.keys.contains(it));
    html! {
        label {
            "Columns"
            select name="by" {
                option value="" { "stages" }
                @for key in grid.keys.iter().copied().chain(unlisted) {
                    option id={ "by-" (key) } value=(key) selected[key == route.by] { "label " (key) }
                }
            }
        }
    }
}

fn table(route: &PageRoute, grid: &Grid<'_>) -> Markup {
    let titles = Vec::from_iter(grid.columns.iter().map(|it| title(*it, route, grid)));
    let headings = html! {
        th scope="col" { "App" }
        @for title in &titles { th scope="col" { (title) } }
        @if titles.is_empty() { th scope="col" { "All clusters" } }
    };
    let rows = html! { @for one in &grid.rows { (row(one, grid, &titles, route)) } };
    let next = route.skip.saturating_add(MAX_COLUMNS);
    html! {
        (table_with_heading_markup("Grid", &headings, &rows))
        @if grid.values > MAX_COLUMNS {
            p.muted #more-columns {
                "These apps have " (text::count(grid.values, noun(route))) ". Those with bad news come first. "
                @if next < grid.values { a href=(PageRoute { skip: next, ..route.clone() }) { "Next columns" } " " }
                @if route.skip > 0 { a href=(PageRoute { skip: 0, ..route.clone() }) { "First columns" } }
            }
        }
    }
}

fn noun(route: &PageRoute) -> &'static str {
    if route.by.is_empty() {
        "stage"
    } else {
        "value"
    }
}

fn title(column: Column<'_>, route: &PageRoute, grid: &Grid<'_>) -> String {
    match column {
        Column::Value("") => "(empty)".to_owned(),
        Column::Value(value) => value.to_owned(),
        Column::Others => {
            let shown = grid
                .columns
                .iter()
                .filter(|it| matches!(it, Column::Value(_)));
            text::count(
                grid.values - shown.count(),
                &format!("other {}", noun(route)),
            )
        }
        Column::Without if route.by.is_empty() => "In no stage".to_owned(),
        Column::Without => "Without the label".to_owned(),
        Column::Unlisted => "Not listed".to_owned(),
    }
}

fn row(row: &Row<'_>, grid: &Grid<'_>, titles: &[String], route: &PageRoute) -> Markup {
    let overview = &row.app.overview;
    html! {
        tr id={ "g-" (overview.key) } {
            th scope="row" { (placement_link(&overview.key)) " " (app_state(row.app, &row.cells, route)) }
            @match &row.cells {
                Cells::Split(all) if !all.is_empty() => {
                    @for (column, title) in grid.columns.iter().zip(titles) {
                        @match all.get(column) {
                            Some(one) => td data-column=(title) { (cell(one, overview.names)) },
                            None => td.nothing { "–" },
                        }
                    }
                },
                Cells::Whole(all) if overview.cluster_count() > 0 => td colspan=(titles.len().max(1)) {
                    @if !titles.is_empty() { small { "All clusters, without stages" } }
                    (cell(all, overview.names))
                },
                _ => td.muted colspan=(titles.len().max(1)) { "no clusters" },
            }
        }
    }
}

/// What concerns the whole app.
fn app_state(app: &App<'_>, cells: &Cells<'_>, route: &PageRoute) -> Markup {
    let overview = &app.overview;
    let is_in_cells = route.by.is_empty() && matches!(cells, Cells::Split(_));
    let remaining = overview.names.iter().rev().filter(|it| it.remaining > 0);
    html! {
        small { (status_badge(app.state)) }
        @if app.is_paused() && app.state.1 != "Paused" { small { (status_text(Tone::Waiting, "Paused")) } }
        @if let Some(run) = &app.failed_run { small { a href=(PageRoute::run(run)) { "Its run fails" } } }
        @for run in app.stopped.iter().take(1) { small { a href=(PageRoute::run(run)) { "Its run is stopped" } } }
        @for one in app.approvals.iter().filter(|_| !is_in_cells) { small { (approval(one)) } }
        @for one in remaining.take(VERSIONS) {
            small { (labelled(one.index, &one.name)) " may still run on " (one.remaining) }
        }
    }
}

pub(super) fn approval(approval: &Approval) -> Markup {
    html! { a.s.unknown href=(PageRoute::run(&approval.run)) { (approval.stage) " waits for approval" } }
}

fn cell(cell: &Cell<'_>, names: &[VersionStatus]) -> Markup {
    let versions = cell.versions();
    let (shown, others) = versions.split_at(versions.len().min(VERSIONS));
    let mut rest = std::collections::BTreeMap::new();
    for (state, count) in others.iter().flat_map(|(_, states)| *states) {
        *rest.entry(*state).or_default() += count;
    }
    html! {
        @for (index, states) in shown {
            div {
                @if index.is_some() { (named(*index, names)) } @else { span.muted { "no known version" } }
                " " (state_counts(states))
            }
        }
        @if !others.is_empty() {
            div { span.muted { (text::count(others.len(), "more version")) } " " (state_counts(&rest)) }
        }
        @for one in &cell.approvals { p { (approval(one)) } }
    }
}
