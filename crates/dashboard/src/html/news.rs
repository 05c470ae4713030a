//! The line with the worst news.

use maud::{Markup, html};

use super::parts::status_text;
use crate::model::news::Headline;
use crate::route::PageRoute;

/// How many subjects a headline names.
const NAMED: usize = 3;

pub(crate) fn line(route: &PageRoute, headlines: &[Headline]) -> Markup {
    html! {
        ul #news aria-label="News" {
            @for headline in headlines {
                li {
                    (status_text(headline.tone, &headline.text))
                    @for (at, subject) in headline.subjects.iter().take(NAMED).enumerate() {
                        (if at == 0 { ": " } else { ", " }) a href=(subject.page) { (subject.text) }
                    }
                    @if headline.subjects.len() > NAMED {
                        " and " a href=(PageRoute::to(headline.list.clone()).with_namespace(&route.namespace)) {
                            (headline.subjects.len() - NAMED) " more"
                        }
                    }
                }
            }
        }
    }
}
