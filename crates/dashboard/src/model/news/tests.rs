use serde_json::json;
use windlass_views::overview::PlacementWithEntries;

use super::*;
use crate::model::testing::{app, cluster, conditions, entry, object, run};

fn line(
    placed: &[PlacementWithEntries],
    health: &str,
    addons: &[Arc<Addon>],
    knowledge: Knowledge,
) -> String {
    let clusters = ClusterContext::of_clusters(&[cluster("idle", &json!({}), health)]);
    let apps = App::all(placed, &clusters);
    let all = headlines(&Sources {
        apps: &apps,
        addons,
        clusters: &clusters,
        knowledge,
    });
    let text = |it: &Headline| {
        let subjects = Vec::from_iter(it.subjects.iter().map(|it| &*it.text));
        format!("{} {} {subjects:?}", it.tone.as_str(), it.text).replace('"', "")
    };
    Vec::from_iter(all.iter().map(text)).join("; ")
}

const UNFINISHED: &str = "Ready=False Reconciling";

#[test]
fn the_first_line_is_green_only_without_any_news() {
    let stopped = "Progressing=False/UpdateRunStopped";
    for (words, on_cluster, run_words, waiting, expected) in [
        (
            "Ready",
            "Available",
            "Succeeded",
            "",
            "good 1 app is ready []",
        ),
        (
            "Ready",
            "Available",
            "Succeeded=False",
            "prod",
            "good 1 app is ready []",
        ),
        (
            UNFINISHED,
            "Applied",
            "Progressing",
            "",
            "busy 1 app is not ready yet [web]",
        ),
        (
            UNFINISHED,
            "Available=False/Timeout",
            "Progressing",
            "",
            "bad 1 app fails [web on 1 cluster]",
        ),
        (
            "Ready=False Stalled",
            "Available",
            "Succeeded",
            "",
            "bad 1 app fails [web]",
        ),
        (
            UNFINISHED,
            "Available",
            "Succeeded=False",
            "",
            "bad 1 app fails [web]",
        ),
        (
            "Ready",
            "Available",
            "Progressing=False/UpdateRunStuck",
            "",
            "bad 1 app fails [web]",
        ),
        (
            "Ready",
            "Available",
            "Progressing",
            "prod",
            "unknown 1 approval waits [web in prod]",
        ),
        (
            "Ready Paused",
            "Available",
            "Succeeded",
            "",
            "waiting 1 rollout is paused [web]",
        ),
        (
            "Ready=False/Paused Stalled=True/Paused Paused",
            "Available",
            "Succeeded",
            "",
            "waiting 1 rollout is paused [web]",
        ),
        (
            UNFINISHED,
            "Available",
            stopped,
            "",
            "waiting 1 rollout is paused [run r1]",
        ),
        (
            "Ready",
            "Available Reachable=False",
            "Succeeded",
            "",
            "bad 1 cluster is lost [a]",
        ),
    ] {
        let runs = [run(1, run_words, &[("prod", "a")], waiting)];
        let placed = [app("web", words, &[entry("a", "2", on_cluster)], &runs)];
        let found = line(&placed, "Healthy", &[], Knowledge::Complete);
        assert_eq!(found, expected, "{words}, {on_cluster}, {run_words}");
    }
}

#[test]
fn all_kinds_of_news_are_listed_the_worst_first() {
    let runs = [run(1, "Progressing", &[("prod", "a")], "prod")];
    let placed = [
        app("db", "Ready Paused", &[], &[]),
        app(
            "web",
            UNFINISHED,
            &[entry("a", "2", "Overridden=False")],
            &runs,
        ),
    ];
    assert_eq!(
        line(&placed, "Healthy=False", &[], Knowledge::Complete),
        "bad 1 app fails [web on 1 cluster]; unknown 1 approval waits [web in prod]; \
         waiting 1 rollout is paused [db]; bad 1 cluster is lost [idle]"
    );
}

#[test]
fn what_the_viewer_cannot_read_is_not_good_news() {
    let placed = [app("web", "Ready", &[], &[])];
    for placed in [&placed[..], &[]] {
        assert_eq!(
            line(placed, "Healthy", &[], Knowledge::Partial),
            "unknown Some states are not known []"
        );
    }
}

#[test]
fn a_failing_addon_counts_once_with_or_without_a_placement() {
    let addon = object(json!({ "metadata": { "name": "dns", "generation": 1 },
        "spec": { "chart": { "repository": "r", "name": "dns" }, "namespace": "dns", "placement": { "inline": {} } },
        "status": { "conditions": conditions("Ready=False Stalled") } }));
    for (words, expected) in [
        (None, "bad 1 app fails [Addon dns]"),
        (Some("Ready"), "bad 1 app fails [Addon dns]"),
        (Some("Ready=False Stalled"), "bad 1 app fails [addon-dns]"),
    ] {
        let placed = Vec::from_iter(words.map(|it| app("addon-dns", it, &[], &[])));
        assert_eq!(
            line(
                &placed,
                "Healthy",
                std::slice::from_ref(&addon),
                Knowledge::Complete
            ),
            expected
        );
    }
}
