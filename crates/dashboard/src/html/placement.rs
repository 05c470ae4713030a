//! The page for one placement, and its tabs.

use maud::{Markup, html};
use windlass_aggregator::{is_change_pending, unlisted_objects};
use windlass_api::placement::{ResourceIdentifier, VersionStatus};
use windlass_api::{ObjectKey, text};
use windlass_plan::identifier::id_of;
use windlass_status::decisions::rollback_condition;
use windlass_views::left_data;
use windlass_views::overview::{ClusterCopyView, CopyState, Overview};
use windlass_views::placement::pending_change;
use windlass_views::placement::{cluster_summary_condition, notes, policy_and_strategy};
use windlass_views::run::view::View;
use windlass_views::tone::{Badge, Tone};

use super::names::{self, IMAGES_PER_ROW, version_bar};
use super::parts::{
    cluster_link, filter_form, hidden_namespace_field, or_dash, relative_time, state_bar,
    status_badge, table, table_footer, truncate_brief, truncate_long,
};
use super::{PageContent, grid};
use crate::model::app::App;
use crate::model::scheduling::SchedulingTabView;
use crate::model::versions::VersionRow;
use crate::model::{decisions, events, object, run};
use crate::route::{DashboardPage, PageRoute, PlacementAction, Tab};

/// How many failed objects are listed. Each cluster's own page has all of its objects.
const FAILURES: usize = 5;
/// The maximum size of a failed object's message, in bytes. The object's own page shows more.
const FAILURE_LENGTH: usize = 600;
/// How many update runs are listed.
const RUNS: usize = 3;

pub(crate) fn page(app: &App<'_>, runs: &[View], current: &Tab, tab: &Markup) -> PageContent {
    let overview = &app.overview;
    let key = &overview.key;
    let [policy, strategy] = policy_and_strategy(overview.placement);
    let tabs = [
        (Tab::Clusters, "Clusters"),
        (Tab::Scheduling, "Scheduling"),
        (Tab::Versions, "Versions"),
        (Tab::Log, "Log"),
        (Tab::Events, "Events"),
    ];
    let body = html! {
        div.heading {
            h1 { (key) " " span role="status" { (status_badge(app.state)) } }
            (actions(app))
        }
        @if !app.approvals.is_empty() { p #approvals { @for one in &app.approvals { (grid::approval(one)) " " } } }
        p.muted {
            (overview.placement.kind_text()) " · " (policy) " · " (strategy) " · "
            @if let Some(class) = overview.gates.class { "class " (truncate_brief(class)) " · " }
            @if !overview.gates.depends_on.is_empty() {
                "depends on " (truncate_brief(&overview.gates.depends_on.join(", "))) " · "
            }
            a href=(PageRoute::to(DashboardPage::Preview(Some(key.name.clone()))).with_namespace(&key.namespace)) {
                "Preview a change"
            }
        }
        (left_data_section(overview))
        (summary(overview, runs))
        nav.tabs #tabs aria-label="Placement" {
            @for (tab, name) in tabs {
                a aria-current=[(*current == tab).then_some("page")] href=(PageRoute::placement(key, tab)) { (name) }
            }
        }
        (tab)
    };
    PageContent::new(key.to_string(), body)
}

fn actions(app: &App<'_>) -> Markup {
    let key = &app.overview.key;
    html! {
        p.actions #actions {
            @for action in decisions::offered(app) {
                // Give the link an id, so that a live update never turns the focused link into another action.
                @let target = PageRoute::to(DashboardPage::Decide(key.name.clone(), action)).with_namespace(&key.namespace);
                a.button.primary[action == PlacementAction::Rollback && app.failed_clusters() > 0]
                    id=(target.page.path()) href=(target) { (action.button()) }
            }
        }
    }
}

fn summary(overview: &Overview<'_>, runs: &[View]) -> Markup {
    let key = &overview.key;
    html! {
        section.card #summary {
            div.columns {
                div {
                    h2 { (text::count(overview.cluster_count(), "cluster")) " by state" } (state_bar(&overview.states))
                }
                div { h2 { "By version" } (version_bar(&overview.versions, &overview.compared, overview.names)) }
            }
            @if let Some(why) = &overview.waits_for {
                p #waits {
                    (truncate_long(why)) " " span.muted {
                        (relative_time(overview.summary.map(|it| it.last_transition_time.0)))
                    }
                }
            }
            @if let Some(back) = rollback_condition(overview.placement).filter(|it| !overview.waits_for.as_ref().is_some_and(|why| why.contains(&it.message))) {
                p #rollback { (truncate_long(&back.message)) }
            }
            @if let Some(on) = overview.blocking_cluster() {
                div #blocker {
                    (status_badge(on.state.badge())) " " a href=(PageRoute::placement(key, Tab::Objects(on.name.to_owned()))) {
                        (on.name)
                    } (wait_details(overview, on))
                }
            }
            (gate_lines(overview))
            @if !overview.replicas.is_empty() {
                div #replicas { @for sum in overview.replicas.sums() { p { (truncate_long(&sum)) } } }
            }
            @for note in notes(overview.placement, overview.summary) { p { (truncate_long(note)) } }
            @for view in runs.iter().take(RUNS) {
                p {
                    "Update run " a href=(PageRoute::run(&view.key())) { (view.run) } " " (status_badge(run::phase_badge(view.state)))
                    @if !view.ended { " " (truncate_brief(&view.message)) }
                }
            }
            (names::versions_in_use(overview.names))
        }
    }
}

/// The decisions, closed gates and moves that the summary doesn't name. Their reasons are for programs.
fn gate_lines(overview: &Overview<'_>) -> Markup {
    let (gates, said) = (
        &overview.gates,
        overview.waits_for.as_deref().unwrap_or_default(),
    );
    let all = gates
        .decisions
        .iter()
        .chain(&gates.closed)
        .chain(&gates.moves);
    html! {
        @for gate in all.filter(|it| !said.contains(&it.message)) {
            p id={ "gate-" (gate.type_) } {
                (truncate_long(&gate.message)) " "
                // A move stays True through its steps, so its time says nothing about the message.
                @if gate.status != "True" || !gates.moves.contains(gate) {
                    span.muted { (relative_time(Some(gate.last_transition_time.0))) }
                }
            }
        }
    }
}

/// The data that the placement has left on clusters.
fn left_data_section(overview: &Overview<'_>) -> Markup {
    html! {
        @if let Some(left) = left_data::condition(overview.placement) {
            section.card #retained {
                h2 { "Left data" }
                p.notice.warning { (truncate_long(&left.message)) }
            }
        }
    }
}

pub(crate) fn clusters_tab(route: &PageRoute, overview: &Overview<'_>, log: &Markup) -> Markup {
    let replicas = overview.replicas.heading("Replicas");
    let headings: Vec<&str> = ["Cluster", "State", "Version"]
        .into_iter()
        .chain((!overview.replicas.is_empty()).then_some(replicas.as_str()))
        .chain(["Images", "Started", "Details"])
        .collect();
    let matching: Vec<_> = overview
        .clusters
        .iter()
        .filter(|on| on.name.contains(&route.search))
        .collect();
    let rows =
        html! { @for on in matching.iter().take(route.rows) { (cluster_row(overview, on)) } };
    html! {
        (log)
        (failures_section(&overview.key, &matching))
        (filter_form(route, &hidden_namespace_field(route)))
        (table("Clusters", &headings, &rows))
        (table_footer(route, matching.len(), "No clusters found."))
    }
}

fn cluster_row(overview: &Overview<'_>, on: &ClusterCopyView<'_>) -> Markup {
    let running = overview.running(on.name);
    let running = running.as_ref();
    let (key, replicas) = (&overview.key, overview.replicas);
    html! {
        tr id={ "c-" (on.name) } {
            th scope="row" { a href=(PageRoute::placement(key, Tab::Objects(on.name.to_owned()))) { (on.name) } }
            td { (status_badge(on.state.badge())) }
            td { (names::version_on_cluster(running, on.version, overview.names)) }
            @if !replicas.is_empty() { td { (replicas.cell(on.name)) } }
            td.images { (names::images_on_cluster(running, IMAGES_PER_ROW)) }
            td { (names::started(running)) }
            td { (wait_details(overview, on)) }
        }
    }
}

/// What a cluster waits for, since when, and until when.
fn wait_details(overview: &Overview<'_>, on: &ClusterCopyView<'_>) -> Markup {
    let (entry, summary) = (on.entry, cluster_summary_condition(on.entry));
    let open = summary
        .filter(|summary| summary.status != "True")
        .map(|summary| summary.message.as_str());
    let since = on
        .clock
        .map(|clock| clock.since)
        .or(summary.map(|summary| summary.last_transition_time.0));
    let counts = [
        (entry.drifted_placements.as_ref().map(Vec::len), "drifted"),
        (entry.diffed_placements.as_ref().map(Vec::len), "different"),
        (
            entry.leftover_placements.as_ref().map(Vec::len),
            "not deleted yet",
        ),
    ];
    html! {
        @if let Some(message) = on.unreachable.or(open) { div { (truncate_brief(message)) } }
        @if is_change_pending(entry) { div { "Waits for " (pending_change(overview.placement)) } }
        @if let Some(text) = unlisted_objects(entry) { div { "Some " (text) } }
        @for (count, what) in counts { @if let Some(count) = count { div { (text::count(count, "object")) " " (what) } } }
        small {
            @if on.state == CopyState::Unreachable { "Last report " } @else if open.is_some() { "Began " }
            (relative_time(since))
            @if let Some(ends) = on.clock.map(|clock| clock.ends) {
                ", " (ends.label()) (relative_time(ends.deadline()))
            }
        }
    }
}

fn failures_section(key: &ObjectKey, clusters: &[&ClusterCopyView<'_>]) -> Markup {
    let of = |on: &&ClusterCopyView<'_>| on.entry.failed_placements.as_ref().map_or(0, Vec::len);
    let total: usize = clusters.iter().map(of).sum();
    let all = clusters.iter().flat_map(|on| {
        on.entry
            .failed_placements
            .iter()
            .flatten()
            .map(|failed| (on.name, failed))
    });
    let link = |cluster: &str, id: &ResourceIdentifier| {
        let id = id_of(id);
        html! { a href=(PageRoute::placement(key, Tab::Object(cluster.to_owned(), id.any_version()))) { (id) } }
    };
    html! {
        @if total > 0 {
            section #failures {
                h2 { "Objects that are not ready" }
                (table("Objects that are not ready", &["Object", "Cluster", "State", "The cluster reports"], &html! {
                    @for (cluster, failed) in all.take(FAILURES) {
                        tr {
                            th scope="row" { (link(cluster, &failed.identifier)) }
                            td { (cluster_link(cluster)) }
                            td { (status_badge(object::failure_badge(failed))) }
                            td { (text::shortened(&failed.condition.message, FAILURE_LENGTH)) }
                        }
                    }
                }))
                @if total > FAILURES { p.empty { (FAILURES) " of " (total) " shown. Open a cluster to see all of its objects." } }
            }
        }
    }
}

pub(crate) fn scheduling_tab(route: &PageRoute, scheduling: &SchedulingTabView) -> Markup {
    let rows = html! {
        @for decision in scheduling.decisions.iter().take(route.rows) {
            tr id={ "c-" (decision.cluster_name) } {
                th scope="row" { (cluster_link(&decision.cluster_name)) }
                td { @if decision.selected { (status_badge(Badge(Tone::Good, "Chosen"))) } @else { (status_badge(Badge(Tone::Waiting, "Not chosen"))) } }
                td { (or_dash(decision.cluster_score.and_then(|score| score.affinity_score))) }
                td { (or_dash(decision.cluster_score.and_then(|score| score.topology_spread_score))) }
                td { (truncate_long(&decision.reason)) }
            }
        }
    };
    html! {
        p { (truncate_long(scheduling.message.as_deref().unwrap_or("The hub has not scheduled this placement yet."))) }
        (filter_form(route, &hidden_namespace_field(route)))
        (table("Decisions", &["Cluster", "Decision", "Affinity score", "Spread score", "Reason"], &rows))
        (table_footer(route, scheduling.decisions.len(), "No clusters found."))
    }
}

pub(crate) fn versions_tab(
    route: &PageRoute,
    overview: &Overview<'_>,
    history: &[VersionRow],
) -> Markup {
    let key = &overview.key;
    let choice = |name: &str, chosen: usize| {
        html! {
            select name=(name) {
                @for (at, of) in history.iter().enumerate() { option id={ (name) (of.index) } value=(of.index) selected[at == chosen] {
                    "version " (of.index) @if let Some(label) = of.name.label() { ", " (label) }
                } }
            }
        }
    };
    let rows = html! {
        @for of in history.iter().take(route.rows) {
            tr id={ "v-" (of.index) } {
                th scope="row" { (names::labelled(of.index, &of.name)) }
                td { (names::authorship(&of.name)) }
                td.images { (version_images(of, overview)) }
                td { (relative_time(of.created)) }
                td { (of.clusters) }
                td {
                    (or_dash(of.previous.map(|from| html! {
                        a href=(PageRoute::placement(key, Tab::Diff { from, to: of.index })) { "Compare with version " (from) }
                    })))
                }
            }
        }
    };
    html! {
        @if history.len() > 1 {
            form.filter #compare
                action=(DashboardPage::Placement(key.name.clone(), Tab::Diff { from: 0, to: 0 }).path()) {
                (hidden_namespace_field(route))
                label { "From" (choice("from", 1)) }
                label { "To" (choice("to", 0)) }
                button { "Compare" }
            }
        }
        (table("Versions", &["Version", "Message", "Images", "Created", "Clusters", "Changes"], &rows))
        (table_footer(route, history.len(), "The placement has no version yet."))
    }
}

/// The images on the clusters, or else those in the manifests.
fn version_images(row: &VersionRow, overview: &Overview<'_>) -> Markup {
    let in_use = VersionStatus::find(overview.names, row.index).map(names::images_in_use);
    html! {
        @match in_use.filter(|it| !it.is_empty()) {
            Some(all) => (names::images(&all, IMAGES_PER_ROW)),
            None if row.images.is_empty() => "–",
            None => { (names::images(&row.images, IMAGES_PER_ROW)) small { "before overrides" } },
        }
    }
}

pub(crate) fn events_tab(route: &PageRoute, lines: &[events::EventRow]) -> Markup {
    let rows = html! {
        @for line in lines.iter().take(route.rows) {
            tr id={ "e-" (line.name) } {
                td { (relative_time(line.last_seen)) }
                td { (status_badge(line.severity)) }
                td { (truncate_brief(&line.reason)) @if line.count > 1 { " (" (line.count) " times)" } }
                td { (truncate_long(&line.message)) }
            }
        }
    };
    html! {
        (table("Events", &["Last seen", "Type", "Reason", "Message"], &rows))
        (table_footer(route, lines.len(), "No events. By default, the API server keeps them for an hour."))
    }
}
