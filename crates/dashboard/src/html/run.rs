//! The pages for update runs.

use maud::{Markup, html};
use windlass_api::{ObjectKey, Time, text};
use windlass_views::run::state::Phase;
use windlass_views::run::text::reported;
use windlass_views::run::view::{Stage, Task, View};
use windlass_views::tone::Tone;

use super::parts::{
    brief, filter, long, more, more_link, namespace_field, placement_link, table, time, version,
};
use super::{PageContent, checks};
use crate::model::notice::Problem;
use crate::model::run::{self, Run};
use crate::route::{Action, Page, Route, Tab};

fn placement(view: &View) -> ObjectKey {
    ObjectKey::namespaced(view.key().namespace, &view.placement)
}

fn index(view: &View) -> Markup {
    version(view.index.as_ref().and_then(|index| index.parse().ok()))
}

fn since(at: Option<&Time>) -> Markup {
    time(at.map(|at| at.0))
}

fn origin(view: &View) -> Markup {
    html! { @if let Some(origin) = view.auto_run { " " span.tag { (origin.text()) } } }
}

pub fn list(route: &Route, runs: &[View]) -> PageContent {
    let rows = html! {
        @for view in runs.iter().take(route.rows) {
            @let key = view.key();
            tr id={ "r-" (key) } {
                th scope="row" { a href=(Route::run(&key)) { (key) } (origin(view)) }
                td { (run::phase(view.state)) @if !run::approvals(view).is_empty() { @if view.state == Phase::Stuck { ", and waits" } " for approval" } }
                td { (placement_link(&placement(view))) }
                td { (index(view)) }
                td { (view.stage) " of " (view.stages_total) }
                td { (reported(view.counts)) }
                td { (since(view.since.as_ref())) }
            }
        }
    };
    let body = html! {
        h1 { "Update runs" }
        (filter(route, &namespace_field(route)))
        (table("Update runs", &["Run", "State", "Placement", "Version", "Stage", "Progress", "Last change"], &rows))
        (more(route, runs.len(), "No update runs found."))
    };
    PageContent::new("Update runs", body)
}

/// `hidden_checks` is why the metric checks are unknown.
pub fn page(route: &Route, shown: &Run, hidden_checks: Option<&Problem>) -> PageContent {
    let (view, key) = (&shown.view, shown.view.key());
    let placement = placement(view);
    let body = html! {
        h1 { (key) " " span role="status" { (run::phase(view.state)) } }
        p.muted {
            "Brings " (index(view)) " of " (placement_link(&placement)) " · strategy " (view.strategy) " · " (reported(view.counts))
            (origin(view))
        }
        p #message { (long(&view.message)) " " span.muted { (since(view.since.as_ref())) } }
        div #notes { @for note in view.notes() { p { (long(note)) } } }
        p.actions #actions {
            @for (action, label) in &shown.actions {
                // Give the link an id, so that a live update never turns the focused link into another action.
                @let target = Route::to(Page::Confirm(key.name.clone(), action.clone())).within(&key.namespace);
                a.button.primary[matches!(action, Action::Approve(_))] id=(target.page.path()) href=(target) { (label) }
            }
        }
        (stages("Stages", &view.stages, &placement))
        (checks::section(view, hidden_checks))
        @if !view.joined_clusters.is_empty() {
            p { "These clusters joined later, and wait for the next run: " (long(&text::list(&view.joined_clusters))) }
        }
        (stages("Rollback", &view.rollback, &placement))
        @if shown.is_truncated { (more_link(route, "Some clusters are not shown.")) }
    };
    PageContent::new(key.to_string(), body)
}

fn stages(title: &str, stages: &[Stage], placement: &ObjectKey) -> Markup {
    html! {
        @if !stages.is_empty() {
            section id=(title) {
                h2 { (title) }
                ol.stages tabindex="0" aria-label=(title) { @for one in stages { li.card { (stage(one, placement)) } } }
            }
        }
    }
}

fn stage(stage: &Stage, placement: &ObjectKey) -> Markup {
    let tasks = |when: &str| html! { @for one in stage.tasks.iter().filter(|one| one.when == when) { (task(one)) } };
    html! {
        h3 { (stage.name) " " (run::stage(stage.state)) }
        progress value=(stage.counts.done) max=(stage.counts.total.max(1)) aria-hidden="true" {}
        small { (reported(stage.counts)) }
        @if let Some(why) = stage.failed_check() { small { (brief(why)) } }
        (tasks("before"))
        ul {
            @for cluster in &stage.clusters {
                @let badge = run::cluster(cluster.state);
                li {
                    a href=(Route::placement(placement, Tab::Objects(cluster.name.clone()))) { (cluster.name) } " " (badge)
                    @if !matches!(badge.0, Tone::Good | Tone::Waiting) { small { (brief(&cluster.message)) } }
                }
            }
        }
        @if stage.counts.total > stage.clusters.len() { small { "and " (stage.counts.total - stage.clusters.len()) " more" } }
        @for check in &stage.checks { (checks::chip(&stage.name, check)) }
        (tasks("after"))
    }
}

fn task(task: &Task) -> Markup {
    html! {
        p.task {
            (run::task(task.type_, task.state))
            @if let Some(length) = &task.wait_time { " " (length) }
            @if task.until.is_some() { ", ends " (since(task.until.as_ref())) }
            @if !task.message.is_empty() { small { (brief(&task.message)) } }
        }
    }
}
