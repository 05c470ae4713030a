//! The first line of a page: what needs a person, the worst first.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::addon::Addon;
use windlass_api::class::GateReason;
use windlass_api::registry::condition_types;
use windlass_api::{ObjectKey, text};
use windlass_hub::caches::addons::addon_placement_name;
use windlass_status::conditions::find;
use windlass_views::app_summary::{addon_badge, addon_conditions};
use windlass_views::overview::ClusterContext;
use windlass_views::tone::Tone;

use super::app::App;
use crate::route::{DashboardPage, PageRoute, Tab};

/// One kind of news, such as the apps that fail.
pub(crate) struct Headline {
    pub tone: Tone,
    pub text: String,
    pub subjects: Vec<Subject>,
    /// The page that lists all subjects.
    pub list: DashboardPage,
}

pub(crate) struct Subject {
    pub text: String,
    pub page: PageRoute,
}

/// Whether the viewer has current data about everything that can be bad news.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Knowledge {
    Complete,
    Partial,
}

/// What the first line is about.
pub(crate) struct Sources<'a> {
    pub apps: &'a [App<'a>],
    pub addons: &'a [Arc<Addon>],
    pub clusters: &'a ClusterContext,
    pub knowledge: Knowledge,
}

/// The headlines, in the order of their urgency. There is at least one, and a good one is the only one.
pub(crate) fn headlines(from: &Sources<'_>) -> Vec<Headline> {
    let headline = |tone, noun, [one, many]: [&str; 2], subjects: Vec<Subject>, list| {
        let count = subjects.len();
        let text = format!(
            "{} {}",
            text::count(count, noun),
            text::agree(count, one, many)
        );
        (count > 0).then_some(Headline {
            tone,
            text,
            subjects,
            list,
        })
    };
    let (grid, runs) = (|| DashboardPage::Grid, DashboardPage::Runs);
    let all = [
        headline(Tone::Bad, "app", ["fails", "fail"], failing(from), grid()),
        headline(
            Tone::Unknown,
            "approval",
            ["waits", "wait"],
            approvals(from.apps),
            runs,
        ),
        headline(
            Tone::Waiting,
            "rollout",
            ["is paused", "are paused"],
            pauses(from.apps),
            grid(),
        ),
        headline(
            Tone::Bad,
            "cluster",
            ["is lost", "are lost"],
            lost(from),
            DashboardPage::Fleet,
        ),
    ];
    let mut all = Vec::from_iter(all.into_iter().flatten());
    if all.is_empty() {
        let words = ["is not ready yet", "are not ready yet"];
        all.extend(headline(
            Tone::Busy,
            "app",
            words,
            unfinished(from),
            DashboardPage::Placements,
        ));
    }
    let (tone, text) = match (from.knowledge, all.is_empty(), from.apps.len()) {
        (Knowledge::Partial, ..) => (Tone::Unknown, "Some states are not known".to_owned()),
        (_, false, _) => return all,
        (_, true, 0) => (Tone::Waiting, "No app is placed".to_owned()),
        (_, true, apps) => (
            Tone::Good,
            format!("{} ready", text::count_are(apps, "app")),
        ),
    };
    all.push(Headline {
        tone,
        text,
        subjects: Vec::new(),
        list: grid(),
    });
    all
}

fn app_subject(app: &App<'_>) -> Subject {
    Subject {
        text: app.overview.key.to_string(),
        page: PageRoute::placement(&app.overview.key, Tab::Clusters),
    }
}

fn failing(from: &Sources<'_>) -> Vec<Subject> {
    let apps = Vec::from_iter(from.apps.iter().filter(|app| app.is_failing()));
    let subjects = apps.iter().map(|app| {
        let mut subject = app_subject(app);
        if let clusters @ 1.. = app.failed_clusters() {
            subject.text += &format!(" on {}", text::count(clusters, "cluster"));
        }
        subject
    });
    subjects
        .chain(addons_besides(&apps, from.addons, has_failed))
        .collect()
}

fn unfinished(from: &Sources<'_>) -> Vec<Subject> {
    let apps = from.apps.iter().filter(|app| app.state.0 != Tone::Good);
    let apps = Vec::from_iter(apps);
    let addons = addons_besides(&apps, from.addons, |it| addon_badge(it).0 != Tone::Good);
    apps.iter()
        .map(|app| app_subject(app))
        .chain(addons)
        .collect()
}

fn has_failed(addon: &Addon) -> bool {
    let ready = find(addon_conditions(addon), condition_types::READY);
    addon_badge(addon).0 == Tone::Bad
        && ready.is_some_and(|it| it.reason != GateReason::Paused.as_str())
}

/// The Addons whose placement is not among these apps. An Addon whose chart can't be rendered has a healthy
/// placement, or none.
fn addons_besides(
    apps: &[&App<'_>],
    addons: &[Arc<Addon>],
    is_news: fn(&Addon) -> bool,
) -> Vec<Subject> {
    let is_named = |addon: &Addon| {
        let key = ObjectKey::cluster(addon_placement_name(addon));
        apps.iter().any(|app| app.overview.key == key)
    };
    let found = addons.iter().filter(|it| is_news(it) && !is_named(it));
    let mut names = Vec::from_iter(found.map(|it| it.name_any()));
    names.sort_by_cached_key(|name| text::natural(name));
    let subject = |search: String| Subject {
        text: format!("Addon {search}"),
        page: PageRoute {
            search,
            ..PageRoute::to(DashboardPage::Addons)
        },
    };
    names.into_iter().map(subject).collect()
}

fn approvals(apps: &[App<'_>]) -> Vec<Subject> {
    let mut all = Vec::new();
    for app in apps {
        all.extend(app.approvals.iter().map(|it| Subject {
            text: format!("{} in {}", app.overview.key, it.stage),
            page: PageRoute::run(&it.run),
        }));
    }
    all
}

fn pauses(apps: &[App<'_>]) -> Vec<Subject> {
    let paused = apps.iter().filter(|app| app.is_paused()).map(app_subject);
    let stopped = apps.iter().flat_map(|app| &app.stopped).map(|run| Subject {
        text: format!("run {run}"),
        page: PageRoute::run(run),
    });
    paused.chain(stopped).collect()
}

/// The placements name lost clusters, too, so a tenant learns of those that have its apps.
fn lost(from: &Sources<'_>) -> Vec<Subject> {
    let copies = from.apps.iter().flat_map(|app| &app.overview.clusters);
    let mut names = BTreeSet::new();
    names.extend(
        copies
            .filter(|on| on.unreachable.is_some())
            .map(|on| on.name),
    );
    names.extend(from.clusters.unreachable());
    let mut names = Vec::from_iter(names);
    names.sort_by_cached_key(|name| text::natural(name));
    let subject = |name: &str| Subject {
        text: name.to_owned(),
        page: PageRoute::to(DashboardPage::Cluster(name.to_owned())),
    };
    names.into_iter().map(subject).collect()
}

#[cfg(test)]
mod tests;
