//! The metric checks on the page of an update run.

use maud::{Markup, html};
use windlass_api::class::{Measurement, Outcome};
use windlass_api::text;
use windlass_views::run::check::{Check, describe};
use windlass_views::run::view::View;

use super::parts::{or_dash, relative_time, status_badge, truncate_brief};
use crate::model::chart::{self, BOTTOM, HEIGHT, LEFT, Point, PointKind, STRIP, TOP, WIDTH};
use crate::model::notice::Problem;

/// How many results the top of a run's page lists.
const RESULTS: usize = 6;

/// How each outcome is drawn: its CSS class, its shape around the origin, and its name. The shapes differ, so that
/// colour is never the only sign.
const MARKS: [(Outcome, &str, &str, &str); 4] = [
    (
        Outcome::Pass,
        "pass",
        "M-2.5 0a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0-5 0",
        "passed",
    ),
    (Outcome::Fail, "fail", "M-4-4l8 8m0-8l-8 8", "failed"),
    (Outcome::NoData, "gap", "M-3-3h6v6h-6z", "no data"),
    (Outcome::Error, "error", "M0-4.5l4.5 8h-9z", "error"),
];

fn element_id(stage: &str, check: &Check) -> String {
    format!("check-{stage}-{}", check.name)
}

/// A check in the card of its stage.
pub(crate) fn chip(stage: &str, check: &Check) -> Markup {
    html! {
        p.task {
            (status_badge(check.state.badge())) " " a href={ "#" (element_id(stage, check)) } { "check " (check.name) }
        }
    }
}

/// A line for each check, the worst first.
pub(crate) fn results(view: &View) -> Markup {
    let mut all = Vec::from_iter(view.checks());
    all.sort_by_key(|(_, check)| check.state.badge().0);
    html! {
        @if !all.is_empty() {
            div #results {
                h2 { "Results of checks" }
                @for (stage, check) in all.iter().take(RESULTS) {
                    p {
                        (status_badge(check.state.badge())) " " a href={ "#" (element_id(stage, check)) } { (check.name) }
                        " in " (stage) @if check.dry_run { ", dry run" }
                        small { (truncate_brief(&check.message)) }
                    }
                }
                @if all.len() > RESULTS { p { a href="#Checks" { "and " (all.len() - RESULTS) " more" } } }
            }
        }
    }
}

/// A card for each check. `hidden` is why the checks are unknown.
pub(crate) fn section(view: &View, hidden: Option<&Problem>) -> Markup {
    html! {
        @if view.checks().next().is_some() {
            section #Checks {
                h2 { "Checks" }
                div.checks { @for (stage, check) in view.checks() { (card(view, stage, check)) } }
            }
        }
        // Not a warning: many classes have no checks, and many viewers need not see them.
        @match hidden {
            Some(Problem::Forbidden { resource, verbs, .. }) => p.muted #hidden-checks {
                "To see metric checks, you need permission to " (verbs) " " (resource) "."
            },
            Some(problem) => p.muted #hidden-checks { (problem) },
            None => {}
        }
    }
}

fn card(view: &View, stage: &str, check: &Check) -> Markup {
    let at = |measurement: Option<&Measurement>| relative_time(measurement.map(|it| it.time.0));
    let all = &check.measurements;
    html! {
        article.card id=(element_id(stage, check)) {
            h3 {
                span {
                    (check.name) " " span.muted { "in " (stage) @if check.dry_run { ", dry run" } }
                } " " (status_badge(check.state.badge()))
            }
            p { (truncate_brief(&check.message)) }
            @if let Some(query) = &check.query { p.muted { code { (truncate_brief(query)) } } }
            @if !all.is_empty() {
                (chart_svg(check))
                div.span[all.len() > 1].muted.times { (at(all.first())) " " (at(all.last().filter(|_| all.len() > 1))) }
                (legend(all))
            }
            @if let Some([passes, failures]) = check.counts() {
                dl.facts {
                    div { dt { "Limits" } dd { (check.bounds_text()) } }
                    div { dt { "Passes" } dd { (passes) } }
                    div { dt { "Failures" } dd { (failures) } }
                    @if let Some(next) = &check.next_measurement_time {
                        div { dt { "Next" } dd { (relative_time(Some(next.0))) } }
                    }
                }
            }
            @if view.is_stuck_on(check) {
                p { "To continue without it: " code { (format!("windlass run skip {} {} {stage}", view.key(), check.name)) } }
            }
            @if !all.is_empty() { (measurements_table(all)) }
        }
    }
}

fn chart_svg(check: &Check) -> Markup {
    let chart = chart::build_chart(check);
    let width = WIDTH - LEFT;
    html! {
        svg.chart viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } role="img" aria-label=(chart_alt_text(check)) {
            rect.plot x=(LEFT) y=(TOP) width=(width) height=(BOTTOM - TOP) {}
            @for limit in &chart.limits {
                rect.beyond x=(LEFT) y=(limit.beyond.0) width=(width) height=(limit.beyond.1) {}
                line.limit x1=(LEFT) x2=(WIDTH) y1=(limit.y) y2=(limit.y) { title { (limit.name) } }
            }
            @for (y, label) in &chart.ticks { text.tick x=(LEFT - 6.0) y=(y) { (label) } }
            @if chart.points.iter().any(|point| point.place == PointKind::Gap) {
                text.tick x=(LEFT - 6.0) y=(STRIP) { "no value" }
            }
            @for point in infinite_points(&chart.points) {
                text.tick x=(LEFT - 6.0) y=(point.y) { (or_dash(point.measurement.value.as_ref())) }
            }
            @if !chart.path.is_empty() { path.values d=(chart.path) {} }
            @for point in &chart.points { (point_marker(point)) }
        }
    }
}

/// One point for each edge that has infinite values.
fn infinite_points<'a>(points: &'a [Point<'a>]) -> impl Iterator<Item = &'a Point<'a>> {
    [true, false].into_iter().filter_map(|is_top| {
        let mut infinite = points
            .iter()
            .filter(|point| point.place == PointKind::Infinite);
        infinite.find(|point| (point.y < BOTTOM / 2.0) == is_top)
    })
}

fn point_marker(point: &Point<'_>) -> Markup {
    let measurement = point.measurement;
    let mark = MARKS
        .iter()
        .find(|(outcome, ..)| *outcome == measurement.outcome);
    html! {
        @if let Some((_, class, shape, _)) = mark {
            path class=(class) d=(shape) transform={ "translate(" (point.x) " " (point.y) ")" } {
                title {
                    (describe(measurement)) @if let Some(cluster) = &measurement.cluster { " on " (cluster) }
                    " at " (measurement.time.0)
                }
            }
        }
    }
}

fn count_with_outcome(all: &[Measurement], outcome: Outcome) -> usize {
    all.iter().filter(|it| it.outcome == outcome).count()
}

fn legend(all: &[Measurement]) -> Markup {
    html! {
        div.legend aria-hidden="true" {
            @for (outcome, class, shape, name) in MARKS {
                @if count_with_outcome(all, outcome) > 0 {
                    span { svg.key viewBox="-6 -6 12 12" { path class=(class) d=(shape) {} } (name) }
                }
            }
            span { svg.key viewBox="-6 -6 12 12" { line.limit x1="-6" x2="6" {} } "limit" }
        }
    }
}

/// The chart in words.
fn chart_alt_text(check: &Check) -> String {
    let all = &check.measurements;
    let counts = MARKS
        .iter()
        .map(|(outcome, .., name)| (name, count_with_outcome(all, *outcome)));
    let counts = counts.filter(|(_, count)| *count > 0);
    let counts = Vec::from_iter(counts.map(|(name, count)| format!("{name}: {count}")));
    format!(
        "{} against {}; {}; the last: {}",
        text::count(all.len(), "measurement"),
        check.bounds_text(),
        counts.join(", "),
        all.last().map(describe).unwrap_or_default()
    )
}

fn measurements_table(all: &[Measurement]) -> Markup {
    html! {
        details {
            summary { (text::count(all.len(), "measurement")) }
            table {
                thead { tr { @for heading in ["Time", "Value", "Cluster"] { th scope="col" { (heading) } } } }
                tbody {
                    @for one in all.iter().rev() {
                        tr {
                            td { (relative_time(Some(one.time.0))) }
                            td { (describe(one)) } td { (or_dash(one.cluster.as_ref())) }
                        }
                    }
                }
            }
        }
    }
}
