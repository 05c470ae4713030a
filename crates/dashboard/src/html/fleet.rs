//! The pages for the fleet and for one cluster.

use maud::{Markup, html};
use windlass_api::text::some_of;
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_views::left_data;

use super::names::{images_on_cluster, named, started, version_on_cluster};
use super::parts::{
    cluster_link, filter_form, hidden_namespace_field, or_dash, placement_link, relative_time,
    status_badge, status_text, table, table_footer, table_with_heading_markup, truncate_brief,
    truncate_long,
};
use super::{PageContent, news};
use crate::model::fleet::{Capacity, Cluster, ClusterPlacementSummary, Fleet, PlacementOnCluster};
use crate::model::news::Headline;
use crate::route::{DashboardPage, PageRoute, Sort, Tab};

/// How many labels and placements a row shows. The cluster's own page has all.
const MAX_PER_ROW: usize = 3;
/// How many images of a placement the cluster's own page shows.
const MAX_IMAGES: usize = 20;

pub(crate) fn fleet_page(
    route: &PageRoute,
    headlines: &[Headline],
    apps: &Markup,
    fleet: &Fleet,
) -> PageContent {
    let fields = html! {
        label { "Labels" input name="selector" value=(route.selector) placeholder="env=prod,region!=eu"; }
        @if route.sort != Sort::default() { input type="hidden" name="sort" value=(route.sort.as_str()); }
        (hidden_namespace_field(route))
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
        (news::line(route, headlines))
        (apps)
        div.heading #clusters {
            h2 { "Clusters" }
            p.legend {
                @for (badge, count) in fleet.health.iter().rev() {
                    (status_text(badge.0, format!("{count} {}", badge.1.to_lowercase()))) " "
                }
            }
        }
        (filter_form(route, &fields))
        @if let Some(error) = &fleet.error { p.notice.warning { (error) } }
        (table_with_heading_markup("Clusters", &headings(route), &rows))
        (table_footer(route, fleet.clusters.len(), empty))
    };
    PageContent::new("Fleet", body)
}

fn headings(route: &PageRoute) -> Markup {
    let sortable = [
        (Sort::Name, "Cluster", "ascending"),
        (Sort::Health, "Health", "other"),
        (Sort::Version, "Kubernetes", "ascending"),
        (Sort::Nodes, "Nodes", "descending"),
        (Sort::Cpu, "Free CPU", "descending"),
        (Sort::Memory, "Free memory", "descending"),
    ];
    let first_rows = PageRoute::to(DashboardPage::Fleet).rows;
    html! {
        @for (sort, heading, order) in sortable {
            th scope="col" aria-sort=[(route.sort == sort).then_some(order)] {
                a href=(PageRoute { sort, rows: first_rows, ..route.clone() }) { (heading) }
            }
            // Failures come early, so that a phone shows them.
            @if sort == Sort::Health { th scope="col" { "Placements" } }
        }
        th scope="col" { "Labels" }
    }
}

fn row(cluster: &Cluster) -> Markup {
    html! {
        tr id={ "c-" (cluster.name) } {
            th scope="row" { (cluster_link(&cluster.name)) }
            td {
                (status_badge(cluster.health))
                @if !cluster.taints.is_empty() { " tainted" }
                @if cluster.pause.is_some() { " paused" }
                @if let Some(problem) = &cluster.problem {
                    " " (relative_time(cluster.since)) small { (truncate_brief(problem)) }
                }
            }
            td {
                (or_dash(cluster.placements.as_ref().map(placements)))
                @if !cluster.left_data.is_empty() {
                    small { "data left by " (some_of(cluster.left_data.iter().map(|it| &it.data.placement), MAX_PER_ROW)) }
                }
            }
            td { (or_dash(cluster.version.as_deref().map(truncate_brief))) }
            td { (or_dash(cluster.nodes)) }
            td { (capacity(cluster.cpu, "")) }
            td { (capacity(cluster.memory, " GiB")) }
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

fn placements(all: &ClusterPlacementSummary) -> Markup {
    html! {
        (all.ready) " of " (all.total) " ready"
        @for here in all.listed.iter().take(MAX_PER_ROW) { div { (status_badge(here.state.badge())) " " (placement_link(&here.placement)) } }
        @if all.listed.len() > MAX_PER_ROW { small { "and " (all.listed.len() - MAX_PER_ROW) " more" } }
    }
}

fn labels(all: &[String], most: usize) -> Markup {
    html! {
        @for label in all.iter().take(most) {
            a.tag href=(PageRoute { selector: label.clone(), ..PageRoute::to(DashboardPage::Fleet) }) { (label) } " "
        }
        @if all.len() > most { "+" (all.len() - most) }
    }
}

pub(crate) fn cluster_page(route: &PageRoute, cluster: &Cluster) -> PageContent {
    let body = html! {
        h1 { (cluster.name) " " span role="status" { (status_badge(cluster.health)) } }
        @if let Some(problem) = &cluster.problem {
            p.notice.warning { (truncate_long(problem)) " (" (relative_time(cluster.since)) ")" }
        }
        @if let Some(pause) = &cluster.pause {
            p.notice {
                "The cluster is " (pause.to_string()) ", so it gets no new versions. To continue: "
                code { (pause.command(&cluster.name)) }
            }
        }
        dl.facts {
            div { dt { "Kubernetes" } dd { (or_dash(cluster.version.as_deref().map(truncate_brief))) } }
            div { dt { "Nodes" } dd { (or_dash(cluster.nodes)) } }
            div { dt { "Free CPU" } dd { (capacity(cluster.cpu, "")) } }
            div { dt { "Free memory" } dd { (capacity(cluster.memory, " GiB")) } }
            div { dt { "Delivery" } dd { (cluster.delivery) } }
            @if !cluster.taints.is_empty() { div { dt { "Taints" } dd { (cluster.taints.join(", ")) } } }
            @if !cluster.labels.is_empty() { div { dt { "Labels" } dd { (labels(&cluster.labels, usize::MAX)) } } }
        }
        @if let Some(placements) = &cluster.placements {
            (table("Placements", &["Placement", "State", "Version", "Target version", "Images", "Started", "Details"], &html! {
                @for here in placements.listed.iter().take(route.rows) { (placement_row(&cluster.name, here)) }
            }))
            (table_footer(route, placements.listed.len(), "No placement selects this cluster."))
        }
        (left_data_section(&cluster.left_data))
    };
    PageContent::new(&cluster.name, body)
}

/// The apps have no links, because they may be gone.
fn left_data_section(all: &[LeftOnCluster]) -> Markup {
    html! {
        @if let Some(first) = all.first() {
            section.card #retained {
                h2 { "Left data" }
                (table("Left data", &["Left by", "Data"], &html! {
                    @for left in all {
                        tr { th scope="row" { (left.data.placement) } td { (left_data::objects(&left.data).join(", ")) } }
                    }
                }))
                p.muted { (first.advice("")) }
            }
        }
    }
}

fn placement_row(cluster: &str, here: &PlacementOnCluster) -> Markup {
    let unknown = (Vec::new(), None);
    let (names, running) = here.details.as_ref().unwrap_or(&unknown);
    let running = running.as_ref();
    html! {
        tr id={ "p-" (here.placement) } {
            th scope="row" { (placement_link(&here.placement)) }
            td { (status_badge(here.state.badge())) }
            td { (version_on_cluster(running, here.version, names)) }
            td { (named(here.target, names)) }
            td.images { (images_on_cluster(running, MAX_IMAGES)) }
            td { (started(running)) }
            td { a href=(PageRoute::placement(&here.placement, Tab::Objects(cluster.to_owned()))) { "Objects" } }
        }
    }
}
