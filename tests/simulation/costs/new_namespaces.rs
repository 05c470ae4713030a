//! A first delivery saves the read of its Namespace. That must not harm a cluster that has the Namespace already.

use http::StatusCode;
use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_simulator::text;

use super::{DELAY, Fleet, delete, on_fleet};
use crate::apps::{path_of, placement};
use crate::fleet::{HUB, ask, merge};
use crate::scale::{start, write};

const APP: &str = "web";
const NAMESPACE: &str = "/api/v1/namespaces/web";
const CONFIG: &str = "/api/v1/namespaces/web/configmaps/app";

/// Places an app that the member has from another tool.
fn place_existing(fleet: &Fleet, app: &str, apply: &Value) {
    write(&fleet.members[0], app, 7);
    write(&fleet.hub, app, 0);
    let strategy = json!({ "applyStrategy": apply });
    placement(&fleet.hub, app, &json!({}), &strategy);
}

fn read(fleet: &Fleet, path: &str) -> Value {
    let member = &fleet.members[0];
    ask(member, "GET", path, "application/json", &Value::Null).1
}

/// The kind and origin of each entry in the app's inventory.
fn inventory(fleet: &Fleet) -> Vec<String> {
    let work = read(fleet, &path_of("appliedworks", "web-work"));
    let entries = work["status"]["appliedResources"].as_array();
    let told = |it| format!("{} {}", text(it, "/kind"), text(it, "/origin"));
    entries.into_iter().flatten().map(told).collect()
}

async fn has_refusal(fleet: &Fleet) -> bool {
    let all = fleet.requests_within(30).await;
    let mut to_member = all.iter().filter(|it| it.server != HUB);
    to_member.any(|it| it.status.get() == Some(&StatusCode::CONFLICT))
}

#[test]
fn existing_namespace_follows_the_apply_strategy() {
    let adopted = ["Namespace Adopted", "ConfigMap Adopted"];
    // Columns: the strategy, whether the hub tries to create, how many objects it adopts, and the resulting version.
    for (apply, tries, adopts, version) in [
        (json!({}), true, 1, "7"),
        (json!({ "whenToTakeOver": "Always" }), true, 2, "0"),
        (
            json!({ "whenToTakeOver": "Always", "whenToApply": "IfNotDrifted" }),
            true,
            2,
            "0",
        ),
        (
            json!({ "whenToTakeOver": "Always", "type": "ServerSideApply" }),
            true,
            2,
            "7",
        ),
        (json!({ "whenToTakeOver": "IfNoDiff" }), false, 1, "7"),
        (json!({ "whenToTakeOver": "Never" }), false, 0, "7"),
    ] {
        on_fleet(1, 0, async move |fleet| {
            place_existing(fleet, APP, &apply);
            let all = fleet.requests_within(30).await;
            let mut first = all.iter().filter(|it| it.server != HUB);
            let first = first.find(|it| it.path == NAMESPACE).unwrap();
            assert_eq!(first.method == "PATCH", tries, "{apply}");
            assert_eq!(inventory(fleet), adopted[..adopts], "{apply}");
            assert_eq!(read(fleet, CONFIG)["data"]["version"], version, "{apply}");
        });
    }
}

#[test]
fn cluster_that_had_one_namespace_is_asked_about_the_next() {
    on_fleet(1, 0, async |fleet| {
        place_existing(fleet, "first", &json!({}));
        assert!(has_refusal(fleet).await);
        place_existing(fleet, APP, &json!({ "whenToTakeOver": "Always" }));
        assert!(!has_refusal(fleet).await);
        assert_eq!(inventory(fleet).len(), 2);
    });
}

#[test]
fn object_of_another_owner_stays_unchanged_and_leaves_the_inventory() {
    on_fleet(1, 0, async |fleet| {
        place_existing(fleet, APP, &json!({}));
        let uid = &read(fleet, NAMESPACE)["metadata"]["uid"];
        let owner = json!({ "apiVersion": "v1", "kind": "Namespace", "name": APP, "uid": uid });
        let owned = json!({ "metadata": { "ownerReferences": [owner] } });
        assert!(merge(&fleet.members[0], CONFIG, &owned));
        let before = read(fleet, CONFIG);
        assert!(has_refusal(fleet).await);
        assert_eq!(read(fleet, CONFIG), before);
        assert_eq!(inventory(fleet), ["Namespace Adopted"]);
    });
}

#[test]
fn existing_objects_outlive_their_placement_wherever_the_hub_dies() {
    // The hub records the existing objects as created, and dies `requests` requests later. The placement is deleted
    // `seconds` after the restart.
    for (requests, seconds) in (0..12).flat_map(|it| [(it, 0), (it, 30)]) {
        on_fleet(1, 0, async move |fleet| {
            place_existing(fleet, APP, &json!({}));
            let uids = |fleet: &Fleet| {
                [NAMESPACE, CONFIG].map(|it| read(fleet, it)["metadata"]["uid"].clone())
            };
            let (before, begun) = (uids(fleet), clock::monotonic());
            while inventory(fleet) != ["Namespace Created", "ConfigMap Created"] {
                assert!((clock::monotonic() - begun).as_secs() < 30);
                clock::sleep(DELAY / 4).await;
            }
            clock::sleep(DELAY * requests).await;
            fleet.process.kill();
            fleet.process = start(&fleet.folder.join(HUB));
            fleet.requests_within(seconds).await;
            delete(&fleet.hub, &path_of("clusterresourceplacements", APP));
            fleet.requests_within(60).await;
            assert_eq!(inventory(fleet), [""; 0], "{requests} {seconds}");
            assert_eq!(uids(fleet), before, "{requests} {seconds}");
        });
    }
}
