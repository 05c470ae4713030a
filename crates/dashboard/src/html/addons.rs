//! The page that lists Addons, repositories and charts.

use kube::ResourceExt;
use maud::{Markup, html};
use windlass_api::ObjectKey;
use windlass_views::addon::running_version;

use super::PageContent;
use super::parts::{
    filter_form, more_link, or_dash, placement_link, relative_time, status_badge, table,
    truncate_brief, truncate_long,
};
use crate::model::addons::{AddonChartRow, AddonRow, Addons, RepositoryRow};
use crate::route::PageRoute;

pub(crate) fn page(route: &PageRoute, all: &Addons<'_>) -> PageContent {
    let lengths = [
        all.installed.as_ref().map(Vec::len),
        all.repositories.as_ref().map(Vec::len),
        all.charts.as_ref().map(Vec::len),
    ];
    let body = html! {
        h1 { "Add-ons" }
        (filter_form(route, &html! {}))
        (list_section(
            route,
            "Addons",
            &["Addon", "State", "Chart", "Version", "Placement", "Details"],
            all.installed.as_deref(),
            addon_row
        ))
        (list_section(
            route,
            "Repositories",
            &["Repository", "State", "URL", "Charts", "Last sync", "Details"],
            all.repositories.as_deref(),
            repository_row
        ))
        (list_section(
            route,
            "Charts",
            &["Chart", "State", "Repository", "Latest", "Versions", "Description"],
            all.charts.as_deref(),
            chart_row
        ))
        @if lengths.into_iter().flatten().any(|length| length > route.rows) { (more_link(route, "Some rows are not shown.")) }
    };
    PageContent::new("Add-ons", body)
}

fn list_section<T>(
    route: &PageRoute,
    title: &str,
    headings: &[&str],
    rows: Option<&[T]>,
    row: fn(&T) -> Markup,
) -> Markup {
    html! {
        @if let Some(rows) = rows {
            section id=(title) {
                h2 { (title) " " span.tag { (rows.len()) } }
                @if !rows.is_empty() { (table(title, headings, &html! { @for one in rows.iter().take(route.rows) { (row(one)) } })) }
            }
        }
    }
}

fn addon_row(one: &AddonRow<'_>) -> Markup {
    let (spec, status) = (&one.addon.spec, one.addon.status.as_ref());
    html! {
        tr id={ "a-" (one.addon.name_any()) } {
            th scope="row" { (one.addon.name_any()) }
            td { (status_badge(one.state)) }
            td { (spec.chart.repository) "/" (spec.chart.name) }
            td {
                (or_dash(running_version(one.addon)))
                @if let Some(rendered) = status.and_then(|status| status.version.as_deref()).filter(|it| Some(*it) != running_version(one.addon)) {
                    small { (rendered) " is rendered" }
                }
                @if let Some(newer) = status.and_then(|status| status.available_version.as_ref()) { small { (newer) " is available" } }
            }
            td { (or_dash(status.and_then(|status| status.placement.as_ref()).map(|name| placement_link(&ObjectKey::cluster(name))))) }
            td {
                (truncate_long(one.message))
                @if let Some(clock) = &one.clock {
                    small {
                        "Started " (relative_time(Some(clock.since)))
                        @if let Some(at) = clock.ends.deadline() { ", timeout " (relative_time(Some(at))) }
                    }
                }
            }
        }
    }
}

fn repository_row(one: &RepositoryRow<'_>) -> Markup {
    let status = one.repository.status.as_ref();
    html! {
        tr id={ "r-" (one.repository.name_any()) } {
            th scope="row" { (one.repository.name_any()) }
            td { (status_badge(one.state)) }
            // Omit the URL's query, which can contain a signature that grants access.
            td { (truncate_brief(one.repository.spec.url.split('?').next().unwrap_or_default())) }
            td { (or_dash(status.and_then(|status| status.chart_count))) }
            td { (relative_time(status.and_then(|status| Some(status.last_successful_sync_time.as_ref()?.0)))) }
            td { (truncate_long(one.message)) }
        }
    }
}

fn chart_row(one: &AddonChartRow<'_>) -> Markup {
    let spec = &one.chart.spec;
    html! {
        tr id={ "c-" (one.chart.name_any()) } {
            th scope="row" { (truncate_brief(&spec.chart)) }
            td { (status_badge(one.state)) }
            td { (spec.repository) }
            td { (or_dash(spec.latest.as_ref())) }
            td { (one.versions) }
            td { (truncate_brief(spec.description.as_deref().unwrap_or_default())) }
        }
    }
}
