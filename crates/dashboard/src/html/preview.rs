//! The page that previews a placement's manifest.

use http::StatusCode;
use maud::{Markup, html};
use windlass_api::Condition;
use windlass_api::text::{count, list};
use windlass_plan::identifier::id_of;
use windlass_preview::forecast::deletions::{Action, Deletion};
use windlass_preview::forecast::{Cluster, Decided, Deleting, Fate};
use windlass_preview::plan::{View, deletions, ending, gates, moves, text};
use windlass_views::tone::{Badge, Tone};

use super::parts::{
    cluster_link, code_block, or_dash, status_badge, table, truncate_long, version,
};
use super::{PageContent, problem};
use crate::model::notice::Problem;
use crate::route::PageRoute;

pub(crate) fn page(
    route: &PageRoute,
    manifest: &str,
    form_token: &str,
    result: Option<&Result<View, Problem>>,
) -> PageContent {
    let body = html! {
        h1 { "Preview" }
        form method="post" action={ (route) "#plan" } {
            input type="hidden" name="form-token" value=(form_token);
            label {
                "Manifest of a ClusterResourcePlacement or ResourcePlacement"
                // Browsers drop the first line break of a text area.
                textarea name="manifest" rows="16" spellcheck="false" required { "\n" (manifest) }
            }
            p.actions {
                button.primary #preview { "Preview" }
                span.muted { "This changes nothing. It uses the resources that are on the hub, and the placements, classes, update strategies and Addons in the manifest." }
            }
        }
        @match result {
            None => {},
            Some(Err(problem)) => p.notice.warning #plan role="alert" { (truncate_long(&problem.to_string())) },
            Some(Ok(view)) => section #plan { (plan_section(view)) },
        }
    };
    PageContent {
        status: result
            .and_then(|result| result.as_ref().err())
            .map_or(StatusCode::OK, problem::status),
        ..PageContent::new("Preview", body)
    }
}

fn plan_section(view: &View) -> Markup {
    let preview = &view.preview;
    let (switches, moves) = (view.switch_text(), moves::text(&view.moves, false));
    html! {
        h2 { (preview.kind) " " (preview.name) " " span.tag { @if preview.exists { "exists" } @else { "would be new" } } }
        @for warning in &view.warnings { p.notice { (truncate_long(warning)) } }
        @if let Some(scheduled) = &preview.scheduled { (condition(scheduled)) }
        @if !view.deletions.is_empty() { (deletions_section(&view.deletions)) }
        @if let Some(deleting) = &preview.deleting { (deleting_section(deleting)) }
        @if !moves.is_empty() { (code_block(moves.trim())) }
        @if let Some(found) = &preview.decided {
            (decision_section(found, view.gates.as_ref()))
        } @else if let Some(found) = &view.gates { (gates_section(found)) }
        @if !switches.is_empty() { (code_block(switches.trim())) }
    }
}

fn deletions_section(all: &[Deletion]) -> Markup {
    let loses_data = all.iter().any(deletions::loses_data);
    html! {
        h3 { "Deletions" }
        p.notice.warning[loses_data] { (deletions::summary(all)) }
        (table("Deletions", &["Object", "Action", "Data", "Clusters", "Reason"], &html! {
            @for one in all { (deletion(one)) }
        }))
    }
}

fn deletion(deletion: &Deletion) -> Markup {
    let effect = &deletion.effect;
    let tone = match effect.action {
        Action::Delete | Action::Recreate => Tone::Bad,
        Action::Hold => Tone::Waiting,
        _ => Tone::Good,
    };
    html! {
        tr {
            th scope="row" { (truncate_long(&id_of(&deletion.id).to_string())) }
            td { (status_badge(Badge(tone, effect.action.as_str()))) }
            td { (or_dash(effect.holds_data.then_some(deletions::DATA))) }
            td { (text::names(&deletion.clusters)) }
            td { (truncate_long(&effect.message)) }
        }
    }
}

/// The message of a condition. Its type and its reason are for programs.
fn condition(of: &Condition) -> Markup {
    html! { p.notice[of.status == "False"] { (truncate_long(&of.message)) } }
}

fn deleting_section(deleting: &Deleting) -> Markup {
    let mut steps = deleting.clone();
    let waits = steps.condition.take();
    html! {
        @if let Some(waits) = &waits { (condition(waits)) }
        (code_block(ending::of(&steps)))
    }
}

fn gates_section(found: &gates::Gates) -> Markup {
    let lines = found.plain_lines();
    html! {
        @if !lines.is_empty() {
            h3 { "Gates" }
            @for line in &lines { p { (truncate_long(line)) } }
        }
        @if let Some(run) = &found.forecast.run {
            h3 { "New update run" }
            @for line in gates::of_run(run) { p { (truncate_long(&line)) } }
            ol {
                @for (title, details) in gates::steps(run, false) {
                    li {
                        (truncate_long(&title))
                        @if !details.is_empty() { ul { @for detail in &details { li { (truncate_long(detail)) } } } }
                    }
                }
            }
        }
    }
}

fn decision_section(decided: &Decided, gates: Option<&gates::Gates>) -> Markup {
    let rollout = &decided.rollout;
    let mut conditions = Vec::from_iter(&decided.conditions);
    conditions.dedup_by_key(|it| it.message.clone());
    html! {
        p {
            (count(decided.resources.len(), "resource")) " in " (version(Some(decided.snapshot.index)))
            @if decided.snapshot.new { ", a new version" } @else { ", unchanged" }
        }
        h3 { "Changes" }
        @for idle in &decided.idle_overrides { p.notice { (truncate_long(idle)) } }
        @for pending in &decided.pending { p.notice { "The hub has not processed " (pending) " yet. This preview includes it." } }
        @if !rollout.steps.is_empty() { ol { @for step in &rollout.steps { li { (text::describe_step(step, text::names)) } } } }
        @for line in text::end(rollout, gates).lines() { p { (line) } }
        @for run in &decided.update_runs {
            p {
                "Update run " (run.name) ": " (truncate_long(&run.message))
                @if !run.clusters.is_empty() { "; next: " (truncate_long(&list(&run.clusters))) }
            }
        }
        @if let Some(gates) = gates { (gates_section(gates)) }
        @if !decided.variants.is_empty() {
            h3 { "Objects" }
            (code_block(html! { @for variant in &decided.variants { (text::of_variant(variant, &decided.clusters)) } }))
        }
        h3 { "Status at the end" }
        @for one in conditions { (condition(one)) }
        h3 { "Clusters" }
        (table("Clusters", &["Cluster", "Decision", "Affinity score", "Spread score", "Reason"], &html! {
            @for one in &decided.clusters { (cluster_row(one)) }
        }))
    }
}

fn cluster_row(cluster: &Cluster) -> Markup {
    let badge = match cluster.fate {
        Fate::Picked => Badge(Tone::Busy, "Picked"),
        Fate::Kept => Badge(Tone::Good, "Kept"),
        Fate::Dropped => Badge(Tone::Bad, "Dropped"),
        Fate::Unpicked => Badge(Tone::Waiting, "Not picked"),
    };
    html! {
        tr id={ "c-" (cluster.name) } {
            th scope="row" { (cluster_link(&cluster.name)) }
            td { (status_badge(badge)) }
            td { (or_dash(cluster.affinity_score)) }
            td { (or_dash(cluster.topology_spread_score)) }
            td { (truncate_long(&cluster.reason)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::testing::conditions;

    #[test]
    fn a_condition_shows_only_its_message() {
        let mut all: Vec<Condition> =
            serde_json::from_value(conditions("WindowOpen=False/WindowClosed")).unwrap();
        all[0].message = "It waits".to_owned();
        assert_eq!(condition(&all[0]).0, "<p class=\"notice\">It waits</p>");
    }
}
