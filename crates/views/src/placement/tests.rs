use serde_json::json;

use super::*;
use crate::testing::placements::{condition, placement, rolling};
use crate::timeouts::{Ends, Running};

fn now() -> Timestamp {
    "2026-01-01T00:05:00Z".parse().unwrap()
}

#[test]
fn list_shows_one_row_per_placement() {
    let list = [placement("new", &json!({})), rolling()];
    let expected = "\
PLACEMENT   VERSION   AVAILABLE   STATE                  REASON                 AGE   POLICY    STRATEGY        MESSAGE
new         -         0/0         Pending                -                      -     PickAll   RollingUpdate
web         3         1/2         RolloutStarted=False   RolloutNotStartedYet   5m    PickAll   RollingUpdate   1 waits
";
    let rows = list.iter().map(|it| list_row(it, now()));
    let rows = Vec::from_iter([heading()].into_iter().chain(rows));
    assert_eq!(table(&rows), expected);
}

#[test]
fn clusters_that_the_status_omits_are_counted() {
    for (available, expected) in [("True", (5, 5)), ("False", (1, 5))] {
        let status = json!({
            "omitted": { "clusters": 4, "resources": 0 },
            "conditions": [
                condition("ClusterResourcePlacementScheduled", "True", "", ""),
                condition("ClusterResourcePlacementAvailable", available, "", ""),
            ],
            "placementStatuses": [{ "clusterName": "west", "conditions": [condition("Available", "True", "", "")] }],
        });
        assert_eq!(
            count_available_and_selected(&placement("web", &status)),
            expected
        );
    }
}

#[test]
fn cluster_table_keeps_unfinished_clusters_when_truncated() {
    let expected = "\
web: version 3, available on 1/2, RolloutStarted=False (RolloutNotStartedYet) for 5m
  1 waits

CLUSTER        VERSION   STATE             REASON                    AGE   MESSAGE
east           3         Available=False   ResourceNotAvailableYet   5m    Deployment web/app is not ready
west           2         Available         ResourceAvailable         5m
(none found)   -         Scheduled=False   ScheduleFailed            5m    no cluster [2J fits
";
    assert_eq!(
        of_clusters(&rolling(), now(), None, None, &Default::default()),
        expected
    );
    let short = of_clusters(&rolling(), now(), Some(2), None, &Default::default());
    assert!(
        short.contains("east") && short.ends_with("and 1 more\n") && !short.contains("west"),
        "what is done is left out first: {short}"
    );
    let text = of_clusters(
        &placement("new", &json!({})),
        now(),
        None,
        None,
        &Default::default(),
    );
    assert_eq!(
        text,
        "new: version -, available on 0/0, Pending (-) for -\nno cluster has been selected\n"
    );
}

#[test]
fn status_shows_scheduling_and_protection_notes() {
    let reported = |type_: &str, message: &str| condition(type_, "True", "R", message);
    let status = json!({ "conditions": [
            reported("ClusterResourcePlacementScheduled", "found 2; web-3 stays in use: no; one more"),
            reported("ClusterResourcePlacementAvailable", "all; is well"),
            reported("ClusterResourcePlacementDeletionHeld", "Namespace web stays"),
            condition("ClusterResourcePlacementOther", "True", "R", "somebody's"),
        ], "schedulingNotes": "web-3 stays in use: no; one more" });
    let text = of_clusters(
        &placement("web", &status),
        now(),
        None,
        None,
        &Default::default(),
    );
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(
        lines[1..4],
        [
            "  all; is well",
            "  web-3 stays in use: no; one more",
            "  Namespace web stays"
        ]
    );
}

#[test]
fn cluster_table_shows_waiting_time_and_timeout() {
    let running = |ends| Running {
        since: "2026-01-01T00:02:00Z".parse().unwrap(),
        digest: None,
        ends,
    };
    let ends = Ends::At("2026-01-01T00:12:00Z".parse().unwrap());
    let clocks = Clocks::from([("east".to_owned(), running(ends))]);
    let mut shown = rolling();
    let entries = shown.status.as_mut().unwrap().placement_statuses.as_mut();
    let west = &mut entries.unwrap()[1];
    west.scaled_to_zero = true;
    let available = &mut west.conditions.as_mut().unwrap()[2];
    available.message = "All objects are available; ScaledToZero: Runtime shop/web".into();
    let text = of_clusters(&shown, now(), None, Some(&clocks), &Default::default());
    let expected = "\
CLUSTER        VERSION   STATE             REASON                    AGE   WAITING   TIMES OUT   MESSAGE
east           3         Available=False   ResourceNotAvailableYet   5m    3m        in 7m       Deployment web/app is not ready
west           2         Available         ResourceAvailable         5m    -         -           All objects are available; ScaledToZero: Runtime shop/web
(none found)   -         Scheduled=False   ScheduleFailed            5m    -         -           no cluster [2J fits
";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn deleted_placement_shows_the_deleting_condition() {
    let deleting = condition(
        placement_deleting(Scope::Cluster),
        "True",
        "Waiting",
        "east can't be reached",
    );
    let mut leaving = placement("web", &json!({ "conditions": [deleting] }));
    assert_eq!(
        state_cell(of_placement(&leaving)),
        "Pending",
        "not while it is not being deleted"
    );
    leaving.metadata.deletion_timestamp =
        serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
    let text = of_clusters(&leaving, now(), None, None, &Default::default());
    assert!(
        text.contains("Deleting (Waiting) for 5m\n  east can't be reached\n"),
        "{text}"
    );
}

#[test]
fn age_unit_grows_with_the_duration() {
    let since = serde_json::from_value(condition("A", "True", "R", "")).unwrap();
    for (seconds, expected) in [
        (-1, "0s"),
        (119, "119s"),
        (120, "2m"),
        (7200, "2h"),
        (172_800, "2d"),
    ] {
        let now = Timestamp::from_second(1_767_225_600 + seconds).unwrap();
        assert_eq!(age_cell(Some(&since), now), expected);
    }
}
