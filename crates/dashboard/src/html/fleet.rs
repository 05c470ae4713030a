//! The pages for the fleet and for one cluster.

use maud::{Markup, html};

use super::PageContent;
use super::parts::{
    brief, cluster_link, filter, long, more, or_dash, placement_link, same_namespace, table,
    table_with, time, toned, version,
};
use crate::model::fleet::{Capacity, Cluster, Fleet, Placements};
use crate::route::{Page, Route, Sort, Tab};

/// How many labels and placements a row shows. The cluster's own page has all.
const MAX_PER_ROW: usize = 3;

pub fn list(route: &Route, fleet: &Fleet) -> PageContent {
    let fields = html! {
        label { "Labels" input name="selector" value=(route.selector) placeholder="env=prod,region!=eu"; }
        @if route.sort != Sort::default() { input type="hidden" name="sort" value=(route.sort.as_str()); }
        (same_namespace(route))
    };
    let rows = html! { @for cluster in fleet.clusters.iter().take(route.rows) { (row(cluster)) } };
    let empty = match fleet.health.is_empty() {
        true => {
            "The fleet has no clusters. To add one: windlass join NAME --member-context CONTEXT"
        }
        false => "No cluster matches.",
    };
    let body = html! {
        h1 { "Fleet" }
        p.legend.large {
            @for (badge, count) in fleet.health.iter().rev() { (toned(badge.0, format!("{count} {}", badge.1.to_lowercase()))) " " }
        }
        (filter(route, &fields))
        @if let Some(error) = &fleet.error { p.notice.warning { (error) } }
        (table_with("Clusters", &headings(route), &rows))
        (more(route, fleet.clusters.len(), empty))
    };
    PageContent::new("Fleet", body)
}

fn headings(route: &Route) -> Markup {
    let sortable = [
        (Sort::Name, "Cluster", "ascending"),
        (Sort::Health, "Health", "other"),
        (Sort::Version, "Kubernetes", "ascending"),
        (Sort::Nodes, "Nodes", "descending"),
        (Sort::Cpu, "Free CPU", "descending"),
        (Sort::Memory, "Free memory", "descending"),
    ];
    let first_rows = Route::to(Page::Fleet).rows;
    html! {
        @for (sort, heading, order) in sortable {
            th scope="col" aria-sort=[(route.sort == sort).then_some(order)] {
                a href=(Route { sort, rows: first_rows, ..route.clone() }) { (heading) }
            }
        }
        th scope="col" { "Placements" }
        th scope="col" { "Labels" }
    }
}

fn row(cluster: &Cluster) -> Markup {
    html! {
        tr id={ "c-" (cluster.name) } {
            th scope="row" { (cluster_link(&cluster.name)) }
            td {
                (cluster.health)
                @if !cluster.taints.is_empty() { " tainted" }
                @if let Some(problem) = &cluster.problem { " " (time(cluster.since)) small { (brief(problem)) } }
            }
            td { (or_dash(cluster.version.as_deref().map(brief))) }
            td { (or_dash(cluster.nodes)) }
            td { (capacity(cluster.cpu, "")) }
            td { (capacity(cluster.memory, " GiB")) }
            td { (or_dash(cluster.placements.as_ref().map(placements))) }
            td { (labels(&cluster.labels, MAX_PER_ROW)) }
        }
    }
}

fn capacity(amounts: Option<Capacity>, unit: &str) -> Markup {
    let number = |tenths: i128| match tenths % 10 {
        0 => (tenths / 10).to_string(),
        rest => format!("{}.{}", tenths / 10, rest.abs()),
    };
    or_dash(amounts.map(|of| {
        format!(
            "{} of {}{unit}",
            number(of.available),
            number(of.allocatable)
        )
    }))
}

fn placements(all: &Placements) -> Markup {
    html! {
        (all.ready) " of " (all.total) " ready"
        @for here in all.listed.iter().take(MAX_PER_ROW) { div { (here.state.badge()) " " (placement_link(&here.placement)) } }
        @if all.listed.len() > MAX_PER_ROW { small { "and " (all.listed.len() - MAX_PER_ROW) " more" } }
    }
}

fn labels(all: &[String], most: usize) -> Markup {
    html! {
        @for label in all.iter().take(most) {
            a.tag href=(Route { selector: label.clone(), ..Route::to(Page::Fleet) }) { (label) } " "
        }
        @if all.len() > most { "+" (all.len() - most) }
    }
}

pub fn cluster(route: &Route, cluster: &Cluster) -> PageContent {
    let body = html! {
        h1 { (cluster.name) " " span role="status" { (cluster.health) } }
        @if let Some(problem) = &cluster.problem { p.notice.warning { (long(problem)) " (" (time(cluster.since)) ")" } }
        dl.facts {
            div { dt { "Kubernetes" } dd { (or_dash(cluster.version.as_deref().map(brief))) } }
            div { dt { "Nodes" } dd { (or_dash(cluster.nodes)) } }
            div { dt { "Free CPU" } dd { (capacity(cluster.cpu, "")) } }
            div { dt { "Free memory" } dd { (capacity(cluster.memory, " GiB")) } }
            div { dt { "Delivery" } dd { (cluster.delivery) } }
            @if !cluster.taints.is_empty() { div { dt { "Taints" } dd { (cluster.taints.join(", ")) } } }
            @if !cluster.labels.is_empty() { div { dt { "Labels" } dd { (labels(&cluster.labels, usize::MAX)) } } }
        }
        @if let Some(placements) = &cluster.placements {
            (table("Placements", &["Placement", "State", "Version", "Target version", "Details"], &html! {
                @for here in placements.listed.iter().take(route.rows) {
                    tr id={ "p-" (here.placement) } {
                        th scope="row" { (placement_link(&here.placement)) }
                        td { (here.state.badge()) }
                        td { (version(here.version)) }
                        td { (version(here.target)) }
                        td { a href=(Route::placement(&here.placement, Tab::Objects(cluster.name.clone()))) { "Objects" } }
                    }
                }
            }))
            (more(route, placements.listed.len(), "No placement selects this cluster."))
        }
    };
    PageContent::new(&cluster.name, body)
}
