use serde_json::json;
use windlass_views::overview::{ClusterContext, PlacementWithEntries};

use super::*;
use crate::model::testing::{app, cluster, entry, placement, run};

/// The columns, and then a line for each app.
fn drawn(
    placed: &[PlacementWithEntries],
    clusters: Option<&[Arc<MemberCluster>]>,
    url: &str,
) -> Vec<String> {
    let context = ClusterContext::of_clusters(clusters.unwrap_or_default());
    let apps = App::all(placed, &context);
    let grid = grid(&apps, clusters, &PageRoute::parse(url).unwrap());
    let cell = |cell: &Cell<'_>| {
        let versions = cell.versions().into_iter();
        let versions = versions.map(|(index, states)| format!("v{} {states:?}", index.unwrap()));
        let approvals = cell.approvals.iter().map(|_| "approval".to_owned());
        Vec::from_iter(versions.chain(approvals)).join(" ")
    };
    let row = |row: &Row<'_>| {
        let cells = match &row.cells {
            Cells::Whole(all) => vec![format!("all {}", cell(all))],
            Cells::Split(all) => Vec::from_iter(
                grid.columns
                    .iter()
                    .map(|it| all.get(it).map_or("-".into(), cell)),
            ),
        };
        format!("{}: {}", row.app.overview.key, cells.join(" | "))
    };
    let column = |column: &Column<'_>| match column {
        Column::Value(value) => (*value).to_owned(),
        other => format!("{other:?}"),
    };
    let heading = Vec::from_iter(grid.columns.iter().map(column)).join(" | ");
    std::iter::once(heading)
        .chain(grid.rows.iter().map(row))
        .collect()
}

fn fleet() -> Vec<Arc<MemberCluster>> {
    let labelled = [("a", "canary"), ("b", "prod"), ("c", "prod")];
    let labelled = labelled.map(|(name, env)| cluster(name, &json!({ "env": env }), "Healthy"));
    labelled
        .into_iter()
        .chain([cluster("d", &json!({}), "Healthy")])
        .collect()
}

fn entries() -> [serde_json::Value; 4] {
    [
        entry("a", "2", "Available"),
        entry("b", "2", "Available"),
        entry("c", "1", "Available=False/Timeout"),
        entry("d", "1", "Available"),
    ]
}

#[test]
fn a_label_divides_the_clusters_of_every_app() {
    let placed = [
        app("db", "Ready", &entries()[..1], &[]),
        app("web", "", &entries(), &[]),
    ];
    assert_eq!(
        drawn(&placed, Some(&fleet()), "/grid?by=env"),
        [
            "canary | prod | Without",
            "web: v2 {Ready: 1} | v1 {Failed: 1} v2 {Ready: 1} | v1 {Behind: 1}",
            "db: v2 {Ready: 1} | - | -",
        ]
    );
    let only_db =
        |clusters, by: &str| drawn(&placed, clusters, &format!("/grid?search=db&by={by}"));
    let fleet = fleet();
    assert_eq!(
        only_db(Some(&fleet), "typo"),
        ["Without", "db: v2 {Ready: 1}"]
    );
    assert_eq!(
        only_db(None, "env"),
        ["", "db: all v2 {Ready: 1}"],
        "a tenant can't tell who lacks the label"
    );
}

#[test]
fn stages_of_different_apps_share_columns_in_their_order() {
    let short = [run(
        1,
        "Progressing",
        &[("canary", "a"), ("prod", "b")],
        "prod",
    )];
    let long = [run(
        1,
        "Progressing",
        &[("canary", "a"), ("staging", "b"), ("prod", "")],
        "",
    )];
    let placed = [
        app("long", "", &entries()[..2], &long),
        app("rolling", "", &entries()[..2], &[]),
        app("web", "", &entries()[..2], &short),
    ];
    assert_eq!(
        drawn(&placed, Some(&fleet()), "/grid"),
        [
            "canary | staging | prod",
            "web: v2 {Ready: 1} | - | v2 {Ready: 1} approval",
            "long: v2 {Ready: 1} | v2 {Ready: 1} | -",
            "rolling: all v2 {Ready: 2}",
        ]
    );
}

#[test]
fn clusters_that_a_catch_up_run_leaves_out_keep_their_stage() {
    let runs = [
        run(1, "Succeeded", &[("canary", "a"), ("prod", "b")], ""),
        run(2, "Progressing", &[("canary", ""), ("prod", "c")], ""),
    ];
    let (placed, fleet) = ([app("web", "", &entries(), &runs)], fleet());
    for clusters in [Some(&fleet[..]), None] {
        assert_eq!(
            drawn(&placed, clusters, "/grid"),
            [
                "canary | prod | Without",
                "web: v2 {Ready: 1} | v1 {Failed: 1} v2 {Ready: 1} | v1 {Behind: 1}"
            ]
        );
    }
}

#[test]
fn among_thousands_of_values_a_failing_one_gets_a_column_and_all_are_counted() {
    let names = || (0..2000).map(|it| format!("s{it}"));
    let clusters =
        Vec::from_iter(names().map(|it| cluster(&it, &json!({ "site": it }), "Healthy")));
    let words = |name: &str| {
        if name == "s1500" {
            "Overridden=False"
        } else {
            "Available"
        }
    };
    let entries = Vec::from_iter(names().map(|it| entry(&it, "2", words(&it))));
    let placed = [app("web", "", &entries, &[])];
    for (skip, columns, end) in [
        (
            0,
            "s0 | s1 | s2 | s3 | s4 | s1500 | Others",
            "v2 {Failed: 1} | v2 {Ready: 1994}",
        ),
        (
            6,
            "s5 | s6 | s7 | s8 | s9 | s10 | Others",
            "| v2 {Failed: 1, Ready: 1993}",
        ),
        (
            9999,
            "s0 | s1 | s2 | s3 | s4 | s1500 | Others",
            "| v2 {Ready: 1994}",
        ),
    ] {
        let lines = drawn(
            &placed,
            Some(&clusters),
            &format!("/grid?by=site&skip={skip}"),
        );
        assert!(lines[0] == columns && lines[1].ends_with(end), "{lines:?}");
    }
}

#[test]
fn clusters_that_the_status_omits_have_a_column_of_their_own() {
    let words = "ClusterResourcePlacementScheduled ClusterResourcePlacementAvailable";
    let mut large = Arc::unwrap_or_clone(placement("web", "2", words, &entries()[..1]));
    large
        .status
        .as_mut()
        .unwrap()
        .omitted
        .get_or_insert_default()
        .clusters = 70;
    let placed = [PlacementWithEntries::new(Arc::new(large), &[], &[])];
    assert_eq!(
        drawn(&placed, Some(&fleet()), "/grid?by=env"),
        ["canary | Unlisted", "web: v2 {Ready: 1} | v2 {Ready: 70}"]
    );
    assert_eq!(
        drawn(&placed, Some(&fleet()), "/grid"),
        ["", "web: all v2 {Ready: 71}"]
    );
}

#[test]
fn report_diff_is_only_compared_also_on_clusters_that_the_status_omits() {
    let words = "ClusterResourcePlacementScheduled ClusterResourcePlacementDiffReported";
    let mut large = Arc::unwrap_or_clone(placement(
        "web",
        "2",
        words,
        &[entry("a", "2", "DiffReported")],
    ));
    large.spec.strategy =
        serde_json::from_value(json!({ "applyStrategy": { "type": "ReportDiff" } })).unwrap();
    large
        .status
        .as_mut()
        .unwrap()
        .omitted
        .get_or_insert_default()
        .clusters = 70;
    let placed = [PlacementWithEntries::new(Arc::new(large), &[], &[])];
    assert_eq!(
        drawn(&placed, Some(&fleet()), "/grid"),
        ["", "web: all v2 {Compared: 71}"]
    );
}
