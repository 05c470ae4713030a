//! The layout that all pages share.

use std::sync::LazyLock;

use jiff::Timestamp;
use maud::{DOCTYPE, Markup, html};

use super::PageContent;
use crate::delta::hash;
use crate::route::{DashboardPage, PageRoute};

/// A static file that is embedded in the binary.
pub(crate) struct Asset {
    /// The path contains a hash of the text, so browsers can cache the file forever.
    pub path: String,
    pub media_type: &'static str,
    pub text: &'static str,
}

pub(crate) static ASSETS: LazyLock<[Asset; 3]> = LazyLock::new(|| {
    [
        (
            "style.css",
            "text/css; charset=utf-8",
            include_str!("../assets/style.css"),
        ),
        (
            "live.js",
            "text/javascript; charset=utf-8",
            include_str!("../assets/live.js"),
        ),
        (
            "icon.svg",
            "image/svg+xml",
            include_str!("../assets/icon.svg"),
        ),
    ]
    .map(|(name, media_type, text)| Asset {
        path: format!("/assets/{:x}/{name}", hash(text)),
        media_type,
        text,
    })
});

#[derive(Default)]
pub(crate) struct PageLayout<'a> {
    pub route: Option<&'a PageRoute>,
    pub user: Option<User<'a>>,
    /// The version of a live page.
    pub version: Option<u64>,
}

pub(crate) struct User<'a> {
    pub name: Option<&'a str>,
    /// The form token, if the user can sign out.
    pub sign_out: Option<&'a str>,
}

impl PageLayout<'_> {
    /// Wraps the content in the layout. Relative times count from `now`, because the browser's clock may be wrong.
    pub(crate) fn wrap(&self, content: &PageContent, now: Timestamp) -> Markup {
        let [style, script, icon] = &*ASSETS;
        html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (content.full_title()) }
                    link rel="stylesheet" href=(style.path);
                    link rel="icon" href=(icon.path);
                    script type="module" src=(script.path) {}
                }
                body data-now=(now.as_millisecond()) {
                    (self.header())
                    main #content tabindex="-1" data-version=[self.version] { (content.body) }
                }
            }
        }
    }

    fn header(&self) -> Markup {
        let namespace = self.route.map_or("", |route| &route.namespace);
        let current = self.route.map(|route| navigation_section(&route.page));
        let sections = [
            (DashboardPage::Fleet, "Fleet", ""),
            (DashboardPage::Grid, "Grid", namespace),
            (DashboardPage::Placements, "Placements", namespace),
            (DashboardPage::Runs, "Update runs", namespace),
            (DashboardPage::Addons, "Add-ons", ""),
            (DashboardPage::Preview(None), "Preview", namespace),
        ];
        html! {
            header {
                a.skip href="#content" { "Skip to content" }
                b { "Windlass" }
                nav aria-label="Main" {
                    @for (page, name, namespace) in sections {
                        a aria-current=[(current.as_ref() == Some(&page)).then_some("page")]
                            href=(PageRoute::to(page).with_namespace(namespace)) { (name) }
                    }
                }
                span #connection role="status" {}
                @if let Some(user) = &self.user {
                    button #exact type="button" aria-pressed="false" hidden { "Exact times" }
                    @if let Some(name) = user.name { span.muted #user { (name) } }
                    @if let Some(token) = user.sign_out {
                        form method="post" action="/sign-out" {
                            input type="hidden" name="form-token" value=(token);
                            button { "Sign out" }
                        }
                    }
                }
            }
        }
    }
}

const fn navigation_section(page: &DashboardPage) -> DashboardPage {
    match page {
        DashboardPage::Fleet | DashboardPage::Cluster(_) => DashboardPage::Fleet,
        DashboardPage::Grid => DashboardPage::Grid,
        DashboardPage::Placements | DashboardPage::Placement(..) | DashboardPage::Decide(..) => {
            DashboardPage::Placements
        }
        DashboardPage::Runs | DashboardPage::Run(_) | DashboardPage::Confirm(..) => {
            DashboardPage::Runs
        }
        DashboardPage::Addons => DashboardPage::Addons,
        DashboardPage::Preview(_) => DashboardPage::Preview(None),
    }
}
