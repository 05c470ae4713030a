use serde_json::{Value, json};
use windlass_api::labels;
use windlass_api::registry::keys;

use super::*;
use crate::placement_list;
use crate::testing::placements::{condition, placement};

fn now() -> Timestamp {
    "2026-01-01T00:10:00Z".parse().unwrap()
}

/// Conditions from words such as `Applied Available=False/Timeout`.
fn conditions(words: &str) -> Vec<Value> {
    let parse = |word: &str| {
        let (type_, rest) = word.split_once('=').unwrap_or((word, "True"));
        let (status, reason) = rest.split_once('/').unwrap_or((rest, "Reason"));
        condition(type_, status, reason, &format!("about {type_}"))
    };
    words.split_whitespace().map(parse).collect()
}

fn member(words: &str, mut metadata: Value, taints: &Value) -> Arc<MemberCluster> {
    metadata["name"] = json!("east");
    let spec = json!({ "identity": { "kind": "User", "name": "a" }, "taints": taints });
    let status = json!({ "conditions": conditions(words) });
    let all = json!({ "metadata": metadata, "spec": spec, "status": status });
    Arc::new(serde_json::from_value(all).unwrap())
}

/// A placement with version 2, of which the cluster east has `version`.
fn app(name: &str, own: &str, version: &str, on_east: &str) -> Arc<Placement> {
    let entry = json!({ "clusterName": "east", "observedResourceIndex": version, "conditions": conditions(on_east) });
    let status = json!({ "observedResourceIndex": "2", "conditions": conditions(own), "placementStatuses": [entry] });
    Arc::new(placement(name, &status))
}

fn report(subject: FleetSubject, only_unhealthy: bool, objects: &FleetObjects) -> FleetReport {
    let query = FleetQuery {
        subject,
        namespace: None,
        only_unhealthy,
    };
    FleetReport::new(&query, objects, now())
}

fn text(report: &FleetReport) -> String {
    report.text(TextStyle {
        wide: false,
        now: now(),
        flags: "",
    })
}

#[test]
fn an_app_is_unhealthy_only_if_waiting_does_not_help() {
    let waits = |reason: &str| format!("Ready=False/{reason} Reconciling");
    let stalls = |reason: &str| format!("Ready=False/{reason} Stalled");
    let unscheduled = waits("Few") + " ClusterResourcePlacementScheduled=False";
    for (own, on_east, health, expected) in [
        ("Ready".to_owned(), "Available", "Healthy", None),
        (waits("Progressing"), "Available=False", "Healthy", None),
        (waits("RunInProgress"), "Available", "Healthy", None),
        (waits("RolloutPending"), "Available", "Healthy", None),
        (waits("WindowClosed"), "Available", "Healthy", None),
        (waits("DependencyNotReady"), "", "Healthy", None),
        (waits("ClusterPaused"), "Available", "Healthy", None),
        (stalls("Paused"), "Available", "Healthy", None),
        (
            stalls("Paused"),
            "Available WorkloadFailing",
            "Healthy",
            Some("Paused"),
        ),
        (
            waits("ImagePull"),
            "Available=False WorkloadFailing",
            "Healthy",
            Some("Blocked"),
        ),
        (
            stalls("Timeout"),
            "Available=False/Timeout",
            "Healthy",
            Some("Stalled"),
        ),
        (
            stalls("VersionNotRolledOut"),
            "Available",
            "Healthy",
            Some("Stalled"),
        ),
        (stalls("DependencyCycle"), "", "Healthy", Some("Stalled")),
        (waits("NoClusterSelected"), "", "Healthy", Some("Blocked")),
        (waits("ClassNotFound"), "", "Healthy", Some("Blocked")),
        (
            waits("Progressing") + " ChangeRequired",
            "Available",
            "Healthy",
            Some("Blocked"),
        ),
        (unscheduled, "Available", "Healthy", Some("Blocked")),
        (
            "Ready".to_owned(),
            "Available",
            "Healthy=False",
            Some("Unreachable"),
        ),
    ] {
        let objects = FleetObjects {
            clusters: vec![member(health, json!({}), &json!([]))],
            placements: vec![app("web", &own, "2", on_east)],
            ..FleetObjects::default()
        };
        let found = json!(report(FleetSubject::Everything, true, &objects));
        assert_eq!(found["apps"][0]["state"].as_str(), expected, "{own}");
        if let Some(state) = expected.filter(|_| health == "Healthy") {
            let row = placement_list::row(&objects.placements[0], false, now());
            assert_eq!(row[3], state, "the list of all apps, {own}");
        }
    }
}

#[test]
fn an_addon_is_unhealthy_if_its_chart_gets_nowhere() {
    for (words, is_unhealthy) in [
        ("Rendered Ready", false),
        ("Rendered Ready=False/PlacementProgressing", false),
        ("Rendered Ready=False/Paused Stalled", false),
        ("Rendered=Unknown Ready=False/RepositoryNotFound", true),
        ("Rendered=False Ready=False", true),
        ("Rendered Ready=False/Timeout Stalled", true),
    ] {
        let spec = json!({ "chart": { "repository": "r", "name": "c" }, "namespace": "n", "placement": {} });
        let addon = json!({ "apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon",
            "metadata": { "name": "dns" }, "spec": spec, "status": { "conditions": conditions(words) } });
        let objects = FleetObjects {
            addons: vec![Arc::new(serde_json::from_str(&addon.to_string()).unwrap())],
            ..FleetObjects::default()
        };
        let found = text(&report(FleetSubject::Everything, true, &objects));
        assert_eq!(found.contains("\ndns "), is_unhealthy, "{words}: {found}");
    }
}

#[test]
fn a_cluster_is_unhealthy_if_it_cannot_run_apps() {
    let created = |time: &str| json!({ "creationTimestamp": format!("2026-01-01T{time}Z") });
    let annotated = |key: &str| json!({ "annotations": { key: "true" } });
    for (words, metadata, state, is_unhealthy) in [
        ("Healthy", json!({}), "Healthy", false),
        ("Healthy", annotated("windlass.dev/pause"), "Healthy", false),
        ("Healthy=False", json!({}), "Unreachable", true),
        ("Healthy=Unknown", json!({}), "Unreachable", true),
        ("Healthy Serving=False", json!({}), "NoNodes", true),
        ("Healthy", annotated(keys::LOST), "Lost", true),
        ("", created("00:09:00"), "Joining", false),
        ("", created("00:00:00"), "Joining", true),
    ] {
        let objects = FleetObjects {
            clusters: vec![member(words, metadata, &json!([]))],
            ..FleetObjects::default()
        };
        let all = json!(report(FleetSubject::Clusters, false, &objects));
        assert_eq!(all["clusters"][0]["state"], state, "{words}");
        let names = report(FleetSubject::Everything, true, &objects).names();
        assert_eq!(names.len(), usize::from(is_unhealthy), "{words}");
    }
}

#[test]
fn a_cluster_shows_its_holds_and_its_problems_first() {
    let metadata = json!({ "labels": { "env": "prod" }, "annotations": {
        "windlass.dev/pause": "true", "windlass.dev/pause-by": "ann", "windlass.dev/pause-reason": "new\ndisks" } });
    let taints = json!([
        { "key": labels::CORDON_KEY, "value": labels::CORDON_VALUE, "effect": "NoSchedule" },
        { "key": "gpu", "effect": "NoSchedule" },
    ]);
    let objects = FleetObjects {
        clusters: vec![member("Healthy", metadata, &taints)],
        placements: vec![
            app("api", "Ready", "2", "Available"),
            app("db", "Ready=False/ClusterPaused", "1", "Available"),
            app("web", "Ready=False/Timeout", "2", "Available=False/Timeout"),
        ],
        ..FleetObjects::default()
    };
    let expected = "\
Cluster east: Healthy since 2026-01-01T00:00:00Z (10m)
  It is paused by ann (new disks), so it gets no new versions. To end that: windlass resume cluster/east
  It is cordoned, so it gets no new apps. To end that: windlass uncordon east
  Delivery: agent
  Labels:   env=prod
  Taints:   gpu

APP   VERSION   REVISION   STATE    MESSAGE
web   2         -          Failed   about Available
db    1         -          Behind   Waits for version 2: the cluster is paused
api   2         -          Ready
";
    let east = || FleetSubject::Cluster("east".to_owned());
    assert_eq!(text(&report(east(), false, &objects)), expected);
    let unhealthy = report(east(), true, &objects).names();
    assert_eq!(
        unhealthy,
        ["clusterresourceplacement.placement.kubernetes-fleet.io/web"]
    );
}

#[test]
fn an_addon_appears_on_a_cluster_under_its_own_name() {
    let mut placed = Arc::unwrap_or_clone(app("addon-dns", "Ready", "2", "Available"));
    placed.metadata.labels = Some([(keys::ADDON.to_owned(), "dns".to_owned())].into());
    let versions = json!([{ "index": 2, "chartVersion": "1.1.0", "clusters": 1, "started": 1 }]);
    placed.status.get_or_insert_default().versions = serde_json::from_value(versions).unwrap();
    let objects = FleetObjects {
        placements: vec![Arc::new(placed)],
        ..FleetObjects::default()
    };
    let found = text(&report(
        FleetSubject::Cluster("east".to_owned()),
        false,
        &objects,
    ));
    assert!(
        found.ends_with("\ndns   2         chart 1.1.0   Ready\n"),
        "{found}"
    );
}

#[test]
fn nobody_is_told_that_all_is_healthy_without_seeing_all() {
    let mut objects = FleetObjects::default();
    let found = |objects: &FleetObjects| text(&report(FleetSubject::Everything, true, objects));
    assert_eq!(found(&objects), "All apps and clusters are healthy.\n");
    objects.warnings.push("you may not list Addons".to_owned());
    assert_eq!(
        found(&objects),
        "warning: you may not list Addons\n\nNothing unhealthy was found, but see the warnings.\n"
    );
}

#[test]
fn a_lagging_app_has_a_brief_cause_instead_of_its_whole_message() {
    for (own, expected) in [
        ("Ready=False/Progressing", ""),
        ("Ready=False/Paused Paused", ": the app is paused"),
        (
            "Ready=False/Paused Paused RollbackComplete=False/RollingBack",
            ": the app is rolling back",
        ),
        (
            "Ready=False DependenciesReady=False/DependencyNotReady",
            ": the rollout waits for a dependency",
        ),
        (
            "Ready=False WindowOpen=False/WindowClosed",
            ": about WindowOpen",
        ),
    ] {
        let objects = FleetObjects {
            placements: vec![app("web", own, "1", "Available")],
            ..FleetObjects::default()
        };
        let east = FleetSubject::Cluster("east".to_owned());
        let found = json!(report(east, false, &objects));
        assert_eq!(
            found["apps"][0]["message"],
            format!("Waits for version 2{expected}")
        );
    }
}
