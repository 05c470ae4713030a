use std::sync::Arc;

use serde_json::json;
use windlass_api::scoped::{Binding, Placement};
use windlass_views::overview::CopyState::*;
use windlass_views::overview::{ClusterContext, PlacementWithEntries, placement_badge};

use crate::model::app::App;
use crate::model::testing::{cluster, conditions, entry, object, placement};

const SCHEDULED: &str = "ClusterResourcePlacementScheduled";

#[test]
fn cluster_state_follows_conditions_index_and_health() {
    for (index, words, health, expected) in [
        (
            "3",
            "Scheduled Applied Available",
            "Healthy",
            (Ready, Some(3)),
        ),
        (
            "3",
            "Scheduled DiffReported",
            "Healthy",
            (Compared, Some(3)),
        ),
        (
            "2",
            "Scheduled Applied Available",
            "Healthy",
            (Behind, Some(2)),
        ),
        (
            "3",
            "Scheduled Applied Available",
            "Healthy=False",
            (Unreachable, Some(3)),
        ),
        ("3", "Scheduled Applied", "Healthy", (Updating, Some(3))),
        (
            "3",
            "Scheduled Applied=Unknown",
            "Healthy",
            (Updating, Some(3)),
        ),
        (
            "3",
            "Applied=False/ApplyInProgress",
            "Healthy",
            (Updating, Some(3)),
        ),
        (
            "3",
            "Applied Available=False/NotAllWorkAreAvailable",
            "Healthy",
            (Updating, Some(3)),
        ),
        (
            "3",
            "Applied Available=False/Timeout",
            "Healthy",
            (Failed, Some(3)),
        ),
        (
            "2",
            "Applied=False/NotAllWorkHaveBeenApplied",
            "Healthy",
            (Failed, Some(2)),
        ),
        ("3", "Overridden=False", "Healthy", (Failed, Some(3))),
        (
            "",
            "Scheduled RolloutStarted=Unknown",
            "Healthy",
            (Waiting, None),
        ),
        (
            "3",
            "Scheduled RolloutStarted=False",
            "Healthy",
            (Waiting, None),
        ),
        (
            "2",
            "Scheduled RolloutStarted=False",
            "Healthy",
            (Waiting, Some(2)),
        ),
    ] {
        let placed = PlacementWithEntries::new(
            placement("web", "3", "", &[entry("east", index, words)]),
            &[],
            &[],
        );
        let context = ClusterContext::of_clusters(&[cluster("east", &json!({}), health)]);
        let on = &placed.overview(&context).clusters[0];
        assert_eq!((on.state, on.version), expected, "{index} {words} {health}");
    }
}

#[test]
fn placement_state_follows_conditions_generation_and_deletion() {
    let done = format!("{SCHEDULED} ClusterResourcePlacementAvailable");
    for (words, generation, is_deleted, expected) in [
        (format!("{done} Ready"), 1, false, "Ready"),
        (done.clone(), 1, false, "Ready"),
        (format!("{done} Ready"), 2, false, "Progressing"),
        (
            format!("{done} Ready=False Reconciling"),
            1,
            false,
            "Progressing",
        ),
        (
            format!("{SCHEDULED} Ready=False Stalled"),
            1,
            false,
            "Stalled",
        ),
        (String::new(), 1, false, "Progressing"),
        (format!("{done} Ready"), 1, true, "Deleting"),
    ] {
        let mut changed = Arc::unwrap_or_clone(placement(
            "web",
            "1",
            &words,
            &[entry("east", "1", "Available")],
        ));
        changed.metadata.generation = Some(generation);
        changed.metadata.deletion_timestamp =
            is_deleted.then_some(windlass_api::Time(jiff::Timestamp::UNIX_EPOCH));
        let (placed, context) = (
            PlacementWithEntries::new(Arc::new(changed), &[], &[]),
            ClusterContext::default(),
        );
        let overview = placed.overview(&context);
        assert_eq!(overview.cluster_count(), usize::from(!is_deleted));
        assert_eq!(App::of(overview).state.1, expected, "{words} {generation}");
    }
}

fn binding(cluster: &str, state: &str, generation: i64) -> Arc<Binding> {
    object(json!({
        "metadata": { "generation": generation },
        "status": { "conditions": conditions("Applied Available"), "state": { "progress": "Available", "observedGeneration": 1 },
            "observedResourceSnapshotName": "web-2-snapshot" },
        "spec": { "state": state, "resourceSnapshotName": "web-2-snapshot", "targetCluster": cluster,
            "schedulingPolicySnapshotName": "", "clusterDecision": { "clusterName": cluster, "selected": true, "reason": "" } },
    }))
}

#[test]
fn deselected_cluster_is_listed_until_its_objects_are_removed() {
    let bindings = [binding("a", "Bound", 1), binding("b", "Unscheduled", 2)];
    for (deleted, expected) in [
        (None, [("b", Leaving, Some(2)), ("a", Ready, Some(2))]),
        (
            Some(jiff::Timestamp::UNIX_EPOCH),
            [("a", Leaving, Some(2)), ("b", Leaving, Some(2))],
        ),
    ] {
        let mut web =
            Arc::unwrap_or_clone(placement("web", "2", "", &[entry("a", "2", "Available")]));
        web.metadata.deletion_timestamp = deleted.map(windlass_api::Time);
        let (placed, context) = (
            PlacementWithEntries::new(Arc::new(web), &bindings, &[]),
            ClusterContext::default(),
        );
        let clusters = placed.overview(&context).clusters;
        assert_eq!(
            Vec::from_iter(clusters.iter().map(|on| (on.name, on.state, on.version))),
            expected
        );
    }
}

#[test]
fn state_counts_include_omitted_clusters() {
    let binding = |cluster, generation| binding(cluster, "Bound", generation);
    let bindings = [binding("a", 1), binding("b", 1), binding("c", 2)];
    for (available, bindings, expected) in [
        (
            "False",
            &bindings[..],
            vec![(Unknown, 1), (Behind, 1), (Ready, 1)],
        ),
        ("False", &[], vec![(Unknown, 2), (Ready, 1)]),
        ("True", &[], vec![(Ready, 3)]),
    ] {
        let words = format!("{SCHEDULED} ClusterResourcePlacementAvailable={available}");
        let mut large = Arc::unwrap_or_clone(placement(
            "web",
            "3",
            &words,
            &[entry("a", "3", "Available")],
        ));
        large
            .status
            .as_mut()
            .unwrap()
            .omitted
            .get_or_insert_default()
            .clusters = 2;
        let (placed, context) = (
            PlacementWithEntries::new(Arc::new(large), bindings, &[]),
            ClusterContext::default(),
        );
        assert_eq!(Vec::from_iter(placed.overview(&context).states), expected);
    }
}

#[test]
fn cluster_with_outdated_overrides_is_shown_as_behind() {
    let held = entry("a", "2", "RolloutStarted ChangePending Available");
    let entries = [held, entry("b", "2", "RolloutStarted Available")];
    let mut web = Arc::unwrap_or_clone(placement("web", "2", SCHEDULED, &entries));
    web.status
        .as_mut()
        .unwrap()
        .omitted
        .get_or_insert_default()
        .clusters = 1;
    let placed = PlacementWithEntries::new(Arc::new(web), &[binding("c", "Bound", 1)], &[]);
    let context = ClusterContext::default();
    let clusters = placed.overview(&context).clusters;
    assert_eq!(
        Vec::from_iter(clusters.iter().map(|on| (on.name, on.state))),
        [("c", Unknown), ("a", Behind), ("b", Ready)]
    );
}

#[test]
fn ready_placement_shows_what_does_not_apply_of_its_class() {
    for (words, warns) in [
        ("Ready ClassReady", false),
        ("Ready ClassApplied=False", true),
        ("Ready HealthRulesApplied=False", true),
    ] {
        let status = serde_json::from_value(json!({"conditions": conditions(words)})).unwrap();
        let (badge, why) = placement_badge(&Placement {
            status,
            ..Placement::default()
        });
        assert_eq!((badge.1, why.is_some()), ("Ready", warns), "{words}");
    }
}

#[test]
fn an_app_has_the_state_that_the_status_command_names() {
    let context = ClusterContext::default();
    for (words, state, is_failing) in [
        (
            "Stalled RollbackComplete=True/RolledBack",
            "Rolled back",
            true,
        ),
        (
            "Reconciling RollbackComplete=False/RollingBack",
            "Rolling back",
            false,
        ),
        (
            "Stalled RollbackComplete=False/RollbackFailed",
            "Rollback failed",
            true,
        ),
        ("Reconciling ChangeRequired", "Blocked", true),
    ] {
        let own = placement("web", "1", &format!("{SCHEDULED} Ready=False {words}"), &[]);
        let placed = PlacementWithEntries::new(own, &[], &[]);
        let app = App::of(placed.overview(&context));
        assert_eq!((app.state.1, app.is_failing()), (state, is_failing));
    }
}
