//! The names and images of versions. Authors write these texts, so all of them are escaped and cut.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use windlass_api::placement::VersionStatus;
use windlass_api::text;
use windlass_api::version::{VersionName, is_link};
use windlass_views::running::{ClusterRunning, VersionOnCluster};
use windlass_views::tone::Tone;

use super::parts::{
    colour_class, relative_time, stacked_bar, status_text, truncate_brief, version,
};

/// How many images a row of a table shows.
pub(crate) const IMAGES_PER_ROW: usize = 4;
/// How many versions the summary of a placement describes, and how many earlier ones a cluster lists.
const VERSIONS: usize = 4;

/// A version's label, and its number, which commands take. Two versions can have the same label.
pub(crate) fn labelled(index: u64, name: &VersionName) -> Markup {
    html! {
        @match name.label() {
            Some(label) => span class={ "v " (colour_class(Some(index))) } title=[name.describe()] {
                span.label { (label) } " " span.muted { "version " (index) }
            },
            None => (version(Some(index))),
        }
    }
}

/// A version of a placement, with the name that its status has.
pub(crate) fn named(index: Option<u64>, names: &[VersionStatus]) -> Markup {
    match index.and_then(|it| VersionStatus::find(names, it)) {
        Some(found) => labelled(found.index, &found.name),
        None => version(index),
    }
}

/// `compared` says how many of the clusters of each version are only compared with it.
pub(crate) fn version_bar(
    versions: &BTreeMap<Option<u64>, usize>,
    compared: &BTreeMap<Option<u64>, usize>,
    names: &[VersionStatus],
) -> Markup {
    let parts = versions
        .iter()
        .rev()
        .map(|(index, count)| (colour_class(*index), *count));
    html! {
        (stacked_bar(&parts.collect::<Vec<_>>()))
        div.legend {
            @for (index, count) in versions.iter().rev() {
                @let only = index.and(compared.get(index)).copied().unwrap_or_default();
                span {
                    @if index.is_some() { (named(*index, names)) } @else { "none" }
                    @if only < *count { " on " (count - only) @if only > 0 { "," } }
                    @if only > 0 { " only compared on " (only) }
                } " "
            }
        }
    }
}

/// The message, the author and the link.
pub(crate) fn authorship(name: &VersionName) -> Markup {
    html! {
        @if let Some(message) = &name.message { (truncate_brief(message)) " " }
        @if let Some(author) = &name.author { span.muted { "by " (truncate_brief(author)) } " " }
        @if let Some(link) = name.link.as_deref().filter(|it| is_link(it)) {
            a href=(link) rel="noreferrer" { "Source" }
        }
    }
}

pub(crate) fn images(all: &[impl AsRef<str>], most: usize) -> Markup {
    html! {
        @for image in all.iter().take(most) { code.image { (image.as_ref()) } " " }
        @if all.len() > most { small { "and " (text::count(all.len() - most, "more image")) } }
    }
}

/// The images that a version has on any cluster, after overrides.
pub(crate) fn images_in_use(version: &VersionStatus) -> Vec<&str> {
    let mut all = BTreeSet::new();
    all.extend(
        version
            .image_sets
            .iter()
            .flat_map(|it| &it.images)
            .map(String::as_str),
    );
    all.into_iter().collect()
}

/// The versions that clusters run or are about to get, newest first.
pub(crate) fn versions_in_use(names: &[VersionStatus]) -> Markup {
    let all = names;
    html! {
        @if !all.is_empty() {
            ul #versions {
                @for one in all.iter().rev().take(VERSIONS) {
                    li {
                        div { (labelled(one.index, &one.name)) " " (authorship(&one.name)) }
                        div { (images(&images_in_use(one), IMAGES_PER_ROW)) }
                        div.muted { (spread(one)) }
                    }
                }
                @if all.len() > VERSIONS { li.muted { "and " (text::count(all.len() - VERSIONS, "earlier version")) } }
            }
        }
    }
}

fn spread(version: &VersionStatus) -> String {
    let on = text::count(version.clusters, "cluster");
    let now = match (version.clusters, version.started) {
        (0, _) => "on no cluster".to_owned(),
        (all, started) if all == started => format!("started on {on}"),
        (_, started) => format!("started on {started} of {on}"),
    };
    match version.remaining {
        0 => now,
        some if version.clusters == 0 => {
            format!("may still run on {}", text::count(some, "cluster"))
        }
        more => format!("{now}; may still run on {more} more"),
    }
}

/// The version that a cluster runs. `given` is the one in the placement's status, which the cluster may not have applied.
pub(crate) fn version_on_cluster(
    running: Option<&ClusterRunning>,
    given: Option<u64>,
    names: &[VersionStatus],
) -> Markup {
    let Some(running) = running else {
        return named(given, names);
    };
    html! {
        (labelled(running.version.index, &running.version.name))
        @if given.is_some_and(|it| it != running.version.index) { small { "gets " (named(given, names)) } }
    }
}

/// A cluster's images after overrides, and those of earlier versions whose Pods may still run.
pub(crate) fn images_on_cluster(running: Option<&ClusterRunning>, most: usize) -> Markup {
    let of = |version: &VersionOnCluster| {
        html! {
            @match version.images.as_deref() {
                Some([]) => span.muted { "none" },
                Some(all) => (images(all, most)),
                None => span.muted { "not known" },
            }
        }
    };
    html! {
        @if let Some(running) = running {
            (of(&running.version))
            @for earlier in running.earlier.iter().rev().take(VERSIONS).map(|it| &it.version) {
                small { (labelled(earlier.index, &earlier.name)) " may still run: " (of(earlier)) }
            }
            @if running.earlier.len() > VERSIONS {
                small { "and " (text::count(running.earlier.len() - VERSIONS, "earlier version")) }
            }
        } @else { "–" }
    }
}

/// Whether a cluster's version has started, and since when the cluster has it.
pub(crate) fn started(running: Option<&ClusterRunning>) -> Markup {
    html! {
        @if let Some(running) = running {
            @if running.started { (status_text(Tone::Good, "Started")) } @else { (status_text(Tone::Waiting, "Not started")) }
            @if let Some(since) = &running.since { small { "arrived " (relative_time(Some(since.0))) } }
        } @else { "–" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::testing::{app, entry};
    use windlass_views::overview::ClusterContext;

    #[test]
    fn a_version_is_not_on_the_clusters_that_are_only_compared() {
        for (a, b, expected) in [
            ("Available", "Available", "> on 2<"),
            (
                "DiffReported",
                "DiffReported=Unknown",
                "> only compared on 2<",
            ),
            (
                "DiffReported",
                "ChangePending Available",
                "> on 1, only compared on 1<",
            ),
        ] {
            let placed = app("web", "", &[entry("a", "2", a), entry("b", "2", b)], &[]);
            let context = ClusterContext::default();
            let overview = placed.overview(&context);
            let bar = version_bar(&overview.versions, &overview.compared, overview.names).0;
            assert!(bar.contains(expected), "{bar}");
        }
    }

    #[test]
    fn an_author_can_add_neither_markup_nor_a_script_link() {
        for (link, is_shown) in [
            ("https://example.com/a?b=\"c", true),
            ("javascript:alert(1)", false),
            (" https://example.com", false),
            ("//example.com", false),
        ] {
            let markup = Some("\"><img>".to_owned());
            let name = VersionName {
                revision: markup.clone(),
                author: markup.clone(),
                message: markup.clone(),
                chart_version: markup,
                link: Some(link.to_owned()),
            };
            let page = labelled(1, &name).0 + &authorship(&name).0;
            assert!(!page.contains("<img") && !page.contains("b=\"c"), "{page}");
            assert_eq!(page.contains("href"), is_shown, "{link}");
        }
    }
}
