//! The pages for update runs.

use maud::{Markup, html};
use windlass_api::placement::VersionStatus;
use windlass_api::{ObjectKey, Time, text};
use windlass_views::run::state::Phase;
use windlass_views::run::text::reported;
use windlass_views::run::view::{Stage, Task, View};
use windlass_views::tone::Tone;

use super::parts::{
    filter_form, more_link, namespace_field, placement_link, relative_time, status_badge, table,
    table_footer, truncate_brief, truncate_long,
};
use super::{PageContent, checks, names};
use crate::model::notice::Problem;
use crate::model::run::{self, RunPageView};
use crate::route::{DashboardPage, PageRoute, RunControlAction, Tab};

fn placement_key(view: &View) -> ObjectKey {
    ObjectKey::namespaced(view.key().namespace, &view.placement)
}

fn index_of(view: &View) -> Option<u64> {
    view.index.as_ref()?.parse().ok()
}

fn time_since(at: Option<&Time>) -> Markup {
    relative_time(at.map(|at| at.0))
}

fn origin(view: &View) -> Markup {
    html! { @if let Some(origin) = view.auto_run { " " span.tag { (origin.text()) } } }
}

/// A version leaves the placement's status when no cluster has it any more, but the run keeps a copy of its name.
fn version_cell(view: &View, names: &[VersionStatus]) -> Markup {
    let index = index_of(view);
    let is_gone = index.is_some_and(|it| VersionStatus::find(names, it).is_none());
    html! {
        (names::named(index, names))
        @if let Some(note) = view.version.as_deref().filter(|_| is_gone) {
            small { (truncate_brief(note)) }
        }
    }
}

pub(crate) fn list_page(
    route: &PageRoute,
    runs: &[View],
    names_of: &dyn Fn(&ObjectKey) -> Vec<VersionStatus>,
) -> PageContent {
    let rows = html! {
        @for view in runs.iter().take(route.rows) {
            @let key = view.key();
            tr id={ "r-" (key) } {
                th scope="row" { a href=(PageRoute::run(&key)) { (key) } (origin(view)) }
                td {
                    (status_badge(run::phase_badge(view.state)))
                    @if !run::grantable_approvals(view).is_empty() {
                        @if view.state == Phase::Stuck { ", and waits" } " for approval"
                    }
                }
                td { (placement_link(&placement_key(view))) }
                td { (version_cell(view, &names_of(&placement_key(view)))) }
                td { (view.stage) " of " (view.stages_total) }
                td { (reported(view.counts)) }
                td { (time_since(view.since.as_ref())) }
            }
        }
    };
    let body = html! {
        h1 { "Update runs" }
        (filter_form(route, &namespace_field(route)))
        (table("Update runs", &["Run", "State", "Placement", "Version", "Stage", "Progress", "Last change"], &rows))
        (table_footer(route, runs.len(), "No update runs found."))
    };
    PageContent::new("Update runs", body)
}

/// `hidden_checks` is why the metric checks are unknown.
pub(crate) fn page(
    route: &PageRoute,
    shown: &RunPageView,
    names: &[VersionStatus],
    hidden_checks: Option<&Problem>,
) -> PageContent {
    let (view, key) = (&shown.view, shown.view.key());
    let placement = placement_key(view);
    let body = html! {
        h1 { (key) " " span role="status" { (status_badge(run::phase_badge(view.state))) } }
        p.muted {
            "Brings " (names::named(index_of(view), names)) " of " (placement_link(&placement))
            " · strategy " (view.strategy) " · " (reported(view.counts))
            (origin(view))
        }
        p #message { (truncate_long(&view.message)) " " span.muted { (time_since(view.since.as_ref())) } }
        @if let Some(pause) = &shown.pause { p.notice #paused { (truncate_long(pause)) } }
        (stage_line(&view.stages))
        p.actions #actions {
            @for (action, label) in &shown.actions {
                // Give the link an id, so that a live update never turns the focused link into another action.
                @let target = PageRoute::to(DashboardPage::Confirm(key.name.clone(), action.clone()))
                    .with_namespace(&key.namespace);
                a.button.primary[matches!(action, RunControlAction::Approve(_))]
                    id=(target.page.path()) href=(target) { (label) }
            }
        }
        section.card.columns #change {
            div { h2 { "The change" } (change(shown, names)) }
            (checks::results(view))
        }
        (stages("Stages", &view.stages, &placement))
        (checks::section(view, hidden_checks))
        @if !view.joined_clusters.is_empty() {
            p {
                "These clusters wait for the next run: "
                (truncate_long(&text::list(&view.joined_clusters)))
            }
        }
        (stages("Rollback", &view.rollback, &placement))
        @if shown.is_truncated { (more_link(route, "Some clusters are not shown.")) }
    };
    PageContent::new(key.to_string(), body)
}

/// All stages in a line, because their cards are long and don't fit on a phone.
fn stage_line(stages: &[Stage]) -> Markup {
    html! {
        p.legend #stage-line { @for one in stages { span { (one.name) " " (status_badge(run::stage_badge(one.state))) } " " } }
    }
}

fn change(shown: &RunPageView, names: &[VersionStatus]) -> Markup {
    let (view, index) = (&shown.view, index_of(&shown.view));
    let version = index.and_then(|it| VersionStatus::find(names, it));
    // The run has a copy of the name, for viewers who can read neither the placement nor the snapshot.
    let mut notes = view.notes_for_approvers();
    notes.retain(|note| version.is_none() || Some(*note) != view.version.as_deref());
    html! {
        p { (names::named(index, names)) @if let Some(version) = version { " " (names::authorship(&version.name)) } }
        div #notes { @for note in notes { p { (truncate_long(note)) } } }
        @if let Some(to) = index {
            @for from in shown.replaced.iter().copied() {
                p {
                    a href=(PageRoute::placement(&placement_key(view), Tab::Diff { from, to })) {
                        "Compare with " @if let Some(label) = VersionStatus::find(names, from).and_then(|it| it.name.label()) { (label) ", " } "version " (from)
                    }
                }
            }
        }
    }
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
        h3 { (stage.name) " " (status_badge(run::stage_badge(stage.state))) }
        progress value=(stage.counts.done) max=(stage.counts.total.max(1)) aria-hidden="true" {}
        small { (reported(stage.counts)) }
        @if let Some(why) = stage.failed_check() { small { (truncate_brief(why)) } }
        (tasks("before"))
        ul {
            @for cluster in &stage.clusters {
                @let badge = run::cluster_badge(cluster.state);
                li {
                    a href=(PageRoute::placement(placement, Tab::Objects(cluster.name.clone()))) {
                        (cluster.name)
                    } " " (status_badge(badge))
                    @if !matches!(badge.0, Tone::Good | Tone::Waiting) { small { (truncate_brief(&cluster.message)) } }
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
            (status_badge(task.state.badge(task.type_)))
            @if let Some(length) = &task.wait_time { " " (length) }
            @if task.until.is_some() { ", ends " (time_since(task.until.as_ref())) }
            @if !task.message.is_empty() { small { (truncate_brief(&task.message)) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;
    use windlass_api::registry::condition_types;
    use windlass_views::run::view;

    use super::*;
    use crate::model::testing;

    #[test]
    fn a_run_names_a_version_that_has_left_the_placements_status() {
        let mut run = Arc::unwrap_or_clone(testing::run(1, condition_types::VERSION, &[], ""));
        run.status.as_mut().unwrap().conditions.as_mut().unwrap()[0].message =
            "Version 2: copied by Ann".into();
        for (index, shown, hidden) in [
            (2, "current", "copied"),
            (3, "<small>Version 2: copied by Ann<", "current"),
        ] {
            let version =
                json!({ "index": index, "revision": "current", "clusters": 1, "started": 1 });
            let names = [serde_json::from_value(version).unwrap()];
            let cell = version_cell(&view::of(&run), &names).0;
            assert!(cell.contains(shown) && !cell.contains(hidden), "{cell}");
        }
    }
}
