//! The pages for a cluster's objects, for one object, and for the diff between two versions.

use maud::{Markup, html};
use windlass_api::{ObjectKey, text};

use super::PageContent;
use super::parts::{
    cluster_link, code_block, diff, filter_form, hidden_namespace_field, or_dash, placement_link,
    status_badge, table, table_footer, truncate_long, version,
};
use crate::model::object::{
    DeployedVersion, LEFT_OVER, LiveObjectView, ObjectDetailView, ObjectStatusRow,
};
use crate::model::versions::VersionObjectDiff;
use crate::route::{PageRoute, Tab};

pub(crate) fn list_page(
    route: &PageRoute,
    place: &DeployedVersion,
    objects: &[ObjectStatusRow],
) -> PageContent {
    let (key, cluster, index) = (&place.placement, place.cluster.as_str(), place.version);
    let rows = html! {
        @for object in objects.iter().take(route.rows) {
            tr {
                th scope="row" {
                    @if object.state == LEFT_OVER { (object.id) } @else {
                        a href=(PageRoute::placement(key, Tab::Object(cluster.to_owned(), object.id.any_version()))) {
                            (object.id)
                        }
                    }
                }
                td { (status_badge(object.state)) }
                td { (truncate_long(&object.message)) }
            }
        }
    };
    let title = format!("{key} on {cluster}");
    let body = html! {
        h1 { (title) }
        p.muted { "The last report of cluster " (cluster_link(cluster)) " about " (version(Some(index))) " of " (placement_link(key)) }
        @if let Some(note) = &place.note { p.notice { (truncate_long(note)) } }
        (filter_form(route, &hidden_namespace_field(route)))
        (table("Objects", &["Object", "State", "The cluster reports"], &rows))
        (table_footer(route, objects.len(), "No objects found."))
    };
    PageContent::new(title, body)
}

pub(crate) fn object_page(place: &DeployedVersion, object: &ObjectDetailView) -> PageContent {
    let (key, cluster, index) = (&place.placement, place.cluster.as_str(), place.version);
    let body = html! {
        h1 { (object.id) @if let Some(report) = &object.report { " " span role="status" { (status_badge(report.state)) } } }
        p.muted {
            (version(Some(index))) " of " (placement_link(key)) " on cluster " (cluster_link(cluster)) " · "
            a href=(PageRoute::placement(key, Tab::Objects(cluster.to_owned()))) { "All objects" }
        }
        @if let Some(report) = object.report.as_ref().filter(|report| !report.message.is_empty()) {
            p.notice.warning { (truncate_long(&report.message)) }
        }
        @for warning in &object.warnings { p.notice { "The comparison is incomplete: " (truncate_long(warning)) } }
        section #difference { h2 { "Difference" } (difference_section(&object.actual)) }
        div.columns {
            section #desired { h2 { "Desired" } (code_block(&object.desired)) }
            section #actual {
                h2 { "Actual" }
                @match &object.actual {
                    LiveObjectView::Read { yaml, .. } => (code_block(yaml)),
                    LiveObjectView::Missing => p { "The cluster does not have this object." },
                    LiveObjectView::Reported(_) => p { "The dashboard could not read the object from the cluster." },
                }
            }
        }
    };
    PageContent::new(format!("{} on {cluster}", object.id), body)
}

fn difference_section(actual: &LiveObjectView) -> Markup {
    html! {
        @match actual {
            LiveObjectView::Read { diff, .. } if diff.is_empty() => p {
                "The object on the cluster matches the desired one."
            },
            LiveObjectView::Read { diff: text, .. } => {
                p.muted { "Lines with - are on the cluster. Lines with + are desired." } (diff(text))
            },
            LiveObjectView::Missing => p { "The whole object is missing." },
            LiveObjectView::Reported(fields) if fields.is_empty() => p { "The cluster's status lists no difference." },
            LiveObjectView::Reported(fields) => (table("Reported differences", &["Field", "Desired", "Actual"], &html! {
                @for field in fields {
                    tr {
                        th scope="row" { code { (truncate_long(&field.path)) } }
                        td { (or_dash(field.value_in_hub.as_deref().map(truncate_long))) }
                        td { (or_dash(field.value_in_member.as_deref().map(truncate_long))) }
                    }
                }
            })),
        }
    }
}

pub(crate) fn version_diff_page(
    key: &ObjectKey,
    [from, to]: [u64; 2],
    changes: &[VersionObjectDiff],
) -> PageContent {
    let title = format!("{key}: from version {from} to {to}");
    let body = html! {
        h1 { (title) }
        p.muted {
            (text::count(changes.len(), "object")) " " (text::agree(changes.len(), "differs", "differ"))
            ", before overrides · "
            a href=(PageRoute::placement(key, Tab::Versions)) { "All versions" }
        }
        @for change in changes {
            section {
                h2 { (change.id) " " span.tag { (change.what) } }
                @match &change.diff {
                    Some(text) => (diff(text)),
                    None => p.muted { "The page has no room for this diff." },
                }
            }
        }
    };
    PageContent::new(title, body)
}
