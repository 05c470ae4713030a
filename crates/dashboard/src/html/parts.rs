//! HTML fragments that several pages share.

use std::collections::BTreeMap;

use jiff::Timestamp;
use maud::{Markup, Render, html};
use windlass_api::{ObjectKey, text};
use windlass_views::overview::CopyState;
use windlass_views::tone::{Badge, Tone};

use crate::route::{DashboardPage, PageRoute, Tab};

/// The number of colours for versions in the stylesheet.
const COLOURS: u64 = 5;
/// The maximum size of a message in a list, in bytes.
const BRIEF: usize = 400;
/// The maximum size of any other message, in bytes.
const LONG: usize = 2000;

impl Render for PageRoute {
    fn render_to(&self, buffer: &mut String) {
        self.to_string().render_to(buffer);
    }
}

pub(crate) fn status_badge(badge: Badge) -> Markup {
    status_text(badge.0, badge.1)
}

/// Text with the colour and icon of a tone.
pub(crate) fn status_text(tone: Tone, text: impl Render) -> Markup {
    html! { span class={ "s " (tone.as_str()) } { (text) } }
}

pub(crate) fn truncate_brief(message: &str) -> String {
    text::shortened(message, BRIEF)
}

pub(crate) fn truncate_long(message: &str) -> String {
    text::shortened(message, LONG)
}

/// A timestamp that the script shows as a relative time, so that the HTML does not change as time passes.
pub(crate) fn relative_time(at: Option<Timestamp>) -> Markup {
    html! {
        @if let Some(at) = at.map(|at| format!("{at:.0}")) { time datetime=(at) { (at) } }
    }
}

pub(crate) fn or_dash(value: Option<impl Render>) -> Markup {
    html! { @match value { Some(value) => (value), None => "–" } }
}

pub(crate) fn version(index: Option<u64>) -> Markup {
    or_dash(
        index.map(|index| html! { span class={ "v v" (index % COLOURS) } { "version " (index) } }),
    )
}

pub(crate) fn placement_link(key: &ObjectKey) -> Markup {
    html! { a href=(PageRoute::placement(key, Tab::Clusters)) { (key) } }
}

pub(crate) fn cluster_link(name: &str) -> Markup {
    html! { a href=(PageRoute::to(DashboardPage::Cluster(name.to_owned()))) { (name) } }
}

/// A table that scrolls sideways on a narrow screen, also by keyboard.
pub(crate) fn table(label: &str, headings: &[&str], rows: &Markup) -> Markup {
    table_with_heading_markup(
        label,
        &html! { @for heading in headings { th scope="col" { (heading) } } },
        rows,
    )
}

pub(crate) fn table_with_heading_markup(label: &str, headings: &Markup, rows: &Markup) -> Markup {
    html! {
        div.table id={ "table-" (label.replace(' ', "-")) } role="region" aria-label=(label) tabindex="0" {
            table { thead { tr { (headings) } } tbody { (rows) } }
        }
    }
}

/// The footer of a table with `total` rows. The script follows its link when it scrolls into view.
pub(crate) fn table_footer(route: &PageRoute, total: usize, empty: &str) -> Markup {
    html! {
        @if total == 0 { p.empty { (empty) } }
        @if total > route.rows { (more_link(route, &format!("{} of {total} shown.", route.rows))) }
    }
}

pub(crate) fn more_link(route: &PageRoute, text: &str) -> Markup {
    html! {
        p.empty #rest { (text) @if let Some(next) = route.with_more_rows() { " " a #more href=(next) { "Show more" } } }
    }
}

/// A form that filters a list, with a search by name and the given extra fields.
pub(crate) fn filter_form(route: &PageRoute, fields: &Markup) -> Markup {
    html! {
        form.filter #filter role="search" action=(route.page.path()) {
            label { "Name" input type="search" name="search" value=(route.search); }
            (fields)
            button { "Filter" }
        }
    }
}

pub(crate) fn namespace_field(route: &PageRoute) -> Markup {
    html! {
        label { "Namespace" input name="namespace" value=(route.namespace) placeholder="all" maxlength="63" pattern=r"[a-z0-9]([a-z0-9\-]*[a-z0-9])?"; }
    }
}

/// Keeps the namespace of the page when a form is sent.
pub(crate) fn hidden_namespace_field(route: &PageRoute) -> Markup {
    html! { @if !route.namespace.is_empty() { input type="hidden" name="namespace" value=(route.namespace); } }
}

/// A stacked bar. Each segment has a CSS class and a size. The legend next to the bar repeats it as text.
pub(crate) fn stacked_bar(parts: &[(String, usize)]) -> Markup {
    let starts = parts
        .iter()
        .scan(0, |at, (_, size)| Some(std::mem::replace(at, *at + size)));
    let total: usize = parts.iter().map(|(_, size)| size).sum();
    html! {
        svg.bar viewBox={ "0 0 " (total.max(1)) " 1" } preserveAspectRatio="none" aria-hidden="true" {
            @for ((class, size), start) in parts.iter().zip(starts) {
                rect class=(class) x=(start) width=(size) height="1" {}
            }
        }
    }
}

pub(crate) fn state_bar(states: &BTreeMap<CopyState, usize>) -> Markup {
    let parts = states
        .iter()
        .rev()
        .map(|(state, count)| (state.badge().0.as_str().to_owned(), *count));
    html! {
        (stacked_bar(&parts.collect::<Vec<_>>()))
        div.legend {
            (state_counts(states))
            @if states.is_empty() { "no clusters" }
        }
    }
}

pub(crate) fn state_counts(states: &BTreeMap<CopyState, usize>) -> Markup {
    html! {
        @for (state, count) in states.iter().rev() {
            (status_text(state.badge().0, format!("{count} {}", state.badge().1.to_lowercase()))) " "
        }
    }
}

/// The CSS class with a version's colour.
pub(crate) fn colour_class(index: Option<u64>) -> String {
    index.map_or_else(
        || "none".to_owned(),
        |index| format!("v{}", index % COLOURS),
    )
}

/// A block of preformatted text. It scrolls sideways, also by keyboard.
pub(crate) fn code_block(text: impl Render) -> Markup {
    html! { pre tabindex="0" { (text) } }
}

pub(crate) fn diff(text: &str) -> Markup {
    code_block(html! {
        @for line in text.split_inclusive('\n') {
            @match line.as_bytes().first() {
                Some(b'+') => ins { (line) },
                Some(b'-') => del { (line) },
                _ => (line),
            }
        }
    })
}
