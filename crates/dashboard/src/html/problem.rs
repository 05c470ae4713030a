//! Error pages and warning banners.

use http::StatusCode;
use maud::{Markup, html};

use super::parts::{namespace_field, relative_time, truncate_long};
use super::{PageContent, PageLifetime};
use crate::model::notice::{Notice, Problem};
use crate::route::{DashboardPage, PageRoute};

pub(crate) fn page_without_advice(problem: &Problem) -> PageContent {
    page_with_advice(problem, &html! {})
}

/// The error page for a route, with advice on what to do next.
pub(crate) fn page(route: &PageRoute, problem: &Problem) -> PageContent {
    let list = match route.page {
        DashboardPage::Runs | DashboardPage::Grid => route.page.clone(),
        _ => DashboardPage::Placements,
    };
    let advice = html! {
        @if let Some(subject) = route.subject() {
            p { a href=(subject) { "Back to the " @if matches!(subject.page, DashboardPage::Run(_)) { "run" } @else { "placement" } } }
        } @else if matches!(problem, Problem::Forbidden { .. }) {
            p { "If your permissions are for one namespace, enter it here. After you get a permission, reload the page." }
            form.filter action=(list.path()) { (namespace_field(route)) button { "Show" } }
        }
    };
    page_with_advice(problem, &advice)
}

fn page_with_advice(problem: &Problem, advice: &Markup) -> PageContent {
    let body = html! { h1 { (problem.title()) } p #problem { (truncate_long(&problem.to_string())) } (advice) };
    PageContent {
        status: status(problem),
        lifetime: match problem {
            Problem::Outage(_) => PageLifetime::UntilRetried,
            _ => PageLifetime::UntilChanged,
        },
        ..PageContent::new(problem.title(), body)
    }
}

pub(crate) const fn status(problem: &Problem) -> StatusCode {
    match problem {
        Problem::Forbidden { .. } | Problem::ForeignForm => StatusCode::FORBIDDEN,
        Problem::Loading(_) => StatusCode::ACCEPTED,
        Problem::Outage(_) => StatusCode::SERVICE_UNAVAILABLE,
        Problem::Absent(_) => StatusCode::NOT_FOUND,
        Problem::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
        Problem::Failed(_) => StatusCode::UNPROCESSABLE_ENTITY,
    }
}

pub(crate) fn with_notices(notices: &[Notice], content: PageContent) -> PageContent {
    let body = html! {
        // Screen readers announce these warnings, but not the details, which change with each retry.
        div #warnings role="status" {
            @if notices.iter().any(|notice| matches!(notice, Notice::Stale(_))) {
                p.notice.warning { "This page is not up to date, because a watch on the API server fails. It catches up when the watch works again." }
            }
            @if notices.iter().any(|notice| matches!(notice, Notice::NoHub(_))) {
                p.notice.warning { "No hub is running. Statuses don't change until a hub runs again." }
            }
        }
        div #notices {
            @for notice in notices {
                @match notice {
                    Notice::Missing(what, problem) => details.notice {
                        summary { (what) " are not shown. " (problem.title()) "." }
                        (truncate_long(&problem.to_string()))
                    },
                    Notice::Stale(why) => p.muted { (truncate_long(why)) },
                    Notice::NoHub(since) => p.muted {
                        "The hub last renewed its lease " (relative_time(Some(*since))) "."
                    },
                    Notice::Unreadable(why) => p.notice {
                        "An object can't be read, so it is missing or outdated here: " (truncate_long(why))
                    },
                }
            }
        }
        (content.body)
    };
    PageContent { body, ..content }
}
