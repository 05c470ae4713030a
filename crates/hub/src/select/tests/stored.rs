//! Tests whether a snapshot is recognized as containing the selection.

use std::sync::Arc;

use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::registry::keys::DIVIDE_REPLICAS;
use windlass_api::scoped::{Placement, SnapshotMeta};
use windlass_api::{ObjectKey, labels};
use windlass_migrate::snapshot::{Edition, RULES, ResourceHashes};
use windlass_objects::manifest::Manifest;
use windlass_plan::selection::outcome::{Selection, hash_of};
use windlass_plan::selection::{order, sanitise};
use windlass_plan::snapshots::{Groups, meta_of};
use windlass_plan::workloads::{Scale, Workloads};
use windlass_status::digest::Digest;

use super::super::content_awaiting_next_version;
use super::{Fixture, Kind, namespace};

const SNAPSHOTS: Kind = (
    "placement.kubernetes-fleet.io",
    "v1beta1",
    "ClusterResourceSnapshot",
    "clusterresourcesnapshots",
    false,
);

const AUTOSCALERS: Kind = (
    "autoscaling",
    "v2",
    "HorizontalPodAutoscaler",
    "horizontalpodautoscalers",
    true,
);

/// The file has objects from a KubeFleet hub, in a different order, and the hashes of their snapshots.
#[test]
fn selection_hash_matches_kubefleet() {
    let rows: Vec<Value> = serde_json::from_str(include_str!("kubefleet.json")).unwrap();
    for row in &rows {
        let objects = row["objects"].as_array().unwrap().iter().cloned();
        let manifests = objects.map(|mut object| {
            sanitise::selected(&mut object);
            Arc::new(Manifest::of_snapshot(object))
        });
        let mut manifests: Vec<_> = manifests.collect();
        manifests.sort_by_cached_key(|manifest| order::key(&manifest.id));
        let hash = hash_of(&manifests).to_string();
        assert_eq!(hash, row["hash"], "{}", row["snapshot"]);
    }
    assert_eq!(rows.len(), 3);
}

/// Creates the Namespace `web`, with the spec that an API server gives it.
fn put_namespace(f: &Fixture) {
    let spec = json!({"spec": {"finalizers": ["kubernetes"]}});
    f.put_with("namespaces", "", "web", &json!({}), &spec);
}

fn snapshot(hash: &str, uid: &str) -> Arc<SnapshotMeta> {
    let mut meta = meta_of(Default::default());
    meta.metadata.name = Some("p-0-snapshot".to_owned());
    meta.metadata.uid = Some(uid.to_owned());
    meta.labels_mut()
        .insert(labels::RESOURCE_INDEX.to_owned(), "0".to_owned());
    let annotations = [
        (labels::RESOURCE_HASH, hash),
        (labels::NUMBER_OF_RESOURCE_SNAPSHOTS, "1"),
    ];
    let owned = annotations.map(|(key, value)| (key.to_owned(), value.to_owned()));
    meta.annotations_mut().extend(owned);
    Arc::new(meta)
}

#[tokio::test]
async fn snapshot_with_the_same_content_is_reused_in_any_form() {
    let f = Fixture::new().await;
    f.server.add_kind(SNAPSHOTS);
    put_namespace(&f);
    f.put("configmaps", "web", "a");
    f.put("configmaps", "web", "b");
    let selection = f.select("p", &namespace("web")).await.unwrap();
    let objects: Vec<Value> = selection
        .manifests
        .iter()
        .map(|manifest| manifest.object.clone())
        .collect();
    let both = ResourceHashes::of(&objects);
    assert_eq!(both.kubefleet, selection.hash);
    let other = Digest::of_bytes(b"another order, or other rules");
    let mut backwards = objects.clone();
    backwards.reverse();
    backwards[0]["status"] = json!({"stored": "by other rules"});
    let fewer = objects[1..].to_vec();
    // Columns: description, the snapshot's hash, its content, whether it contains the selection, requests.
    let rows = [
        ("KubeFleet's form", both.kubefleet, &fewer, true, 0),
        ("our earlier form", both.all()[1], &fewer, true, 0),
        ("the same objects", other, &backwards, true, 1),
        ("fewer objects", other, &fewer, false, 1),
    ];
    for (what, hash, stored, holds, requests) in rows {
        let object = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1",
            "kind": "ClusterResourceSnapshot", "metadata": {"name": "p-0-snapshot"},
            "spec": {"selectedResources": stored}});
        f.server.put("clusterresourcesnapshots", object);
        let groups = Groups::of(&[snapshot(&hash.to_string(), what)]);
        let latest = groups.latest().map(|(_, group)| group);
        f.server.requests();
        for _ in 0..2 {
            let key = ObjectKey::cluster("p");
            let found = f.resources.hash_in(&key, latest, &selection).await.unwrap();
            assert_eq!(found, if holds { hash } else { selection.hash }, "{what}");
        }
        assert_eq!(f.server.requests().len(), requests, "{what}: asked once");
    }
    let key = ObjectKey::cluster("p");
    let new = f.resources.hash_in(&key, None, &selection).await;
    assert_eq!(new.unwrap(), selection.hash);
}

/// Earlier versions placed finalizers and the certificates that a controller injects, but no Secrets that request a
/// token.
#[tokio::test]
async fn hub_upgrade_creates_no_new_snapshot() {
    let f = Fixture::new().await;
    f.server.add_kind(SNAPSHOTS);
    put_namespace(&f);
    let asks = json!({"service.beta.openshift.io/inject-cabundle": "true"});
    let finalizer = json!({"finalizers": ["example.com/f"], "annotations": asks});
    let data = json!({"data": {"service-ca.crt": "of the hub", "mine": "1"}});
    f.put_with("configmaps", "web", "a", &finalizer, &data);
    let token = json!({"type": "kubernetes.io/service-account-token"});
    f.put_with("secrets", "web", "token", &json!({}), &token);
    let selection = f.select("p", &namespace("web")).await.unwrap();
    assert_eq!(selection.manifests.len(), 3);
    let config = |name: &str| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "data": data["data"],
        "metadata": {"name": name, "namespace": "web", "finalizers": ["example.com/f"], "annotations": asks}})
    };
    let bare = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "web"}});
    let mut web = bare.clone();
    web["spec"] = json!({"finalizers": ["kubernetes"]});
    let token = json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": {"name": "token", "namespace": "web"}});
    let mut second = config("a");
    second["metadata"]
        .as_object_mut()
        .unwrap()
        .remove("finalizers");
    let mut today = second.clone();
    today["data"]
        .as_object_mut()
        .unwrap()
        .remove("service-ca.crt");
    let reported = Digest::of_bytes(b"by earlier rules");
    for (what, stored, rules, holds) in [
        ("as before", json!([web, config("a")]), None, true),
        ("without a spec", json!([bare, config("a")]), None, true),
        ("another object", json!([web, config("b")]), None, false),
        (
            "one more",
            json!([web, config("a"), config("b")]),
            None,
            false,
        ),
        ("by rules 3", json!([web, today, token]), Some("3"), true),
        (
            "not by rules 3",
            json!([web, config("a"), token]),
            Some("3"),
            false,
        ),
        ("by today's", json!([web, today, token]), Some(RULES), true),
        (
            "not by today's",
            json!([web, second, token]),
            Some(RULES),
            false,
        ),
    ] {
        let object = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1",
            "kind": "ClusterResourceSnapshot", "metadata": {"name": "p-0-snapshot"},
            "spec": {"selectedResources": stored}});
        f.server.put("clusterresourcesnapshots", object);
        let mut master = SnapshotMeta::clone(&snapshot(&reported.to_string(), what));
        let rules = rules.map(|rules| (keys::SELECTION_RULES.to_owned(), rules.to_owned()));
        master.annotations_mut().extend(rules);
        let groups = Groups::of(&[Arc::new(master)]);
        let latest = groups.latest().map(|(_, group)| group);
        let key = ObjectKey::cluster("p");
        let found = f.resources.hash_in(&key, latest, &selection).await.unwrap();
        assert_eq!(found == reported, holds, "{what}");
    }
}

#[tokio::test]
async fn content_that_older_hubs_omitted_waits_for_the_next_snapshot() {
    let f = Fixture::new().await;
    f.server.add_kind(SNAPSHOTS);
    put_namespace(&f);
    f.put("services", "web", "s");
    let before = f.select("p", &namespace("web")).await.unwrap();
    let mut stored: Vec<Value> = before.manifests.iter().map(|m| m.object.clone()).collect();
    stored[1]["spec"] = json!({});
    let object = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourceSnapshot",
        "metadata": {"name": "p-0-snapshot"}, "spec": {"selectedResources": stored}});
    f.server.put("clusterresourcesnapshots", object);
    let by_hand = |fields: Value| json!({"managedFields": [{"manager": "kubectl", "operation": "Apply", "fieldsV1": fields}]});
    let pin = |port: u32| {
        let managers = by_hand(json!({"f:spec": {"f:healthCheckNodePort": {}}}));
        f.put_with(
            "services",
            "web",
            "s",
            &managers,
            &json!({"spec": {"healthCheckNodePort": port}}),
        );
    };
    pin(30001);
    let subsets = json!({"subsets": [{"addresses": [{"ip": "192.0.2.7"}]}]});
    f.put_with(
        "endpoints",
        "web",
        "s",
        &by_hand(json!({"f:subsets": {}})),
        &subsets,
    );
    let reported = Digest::of_bytes(b"by the third rules");
    let mut master = SnapshotMeta::clone(&snapshot(&reported.to_string(), "u"));
    master
        .annotations_mut()
        .insert(keys::SELECTION_RULES.to_owned(), "3".to_owned());
    let groups = Groups::of(&[Arc::new(master)]);
    let (key, latest) = (
        ObjectKey::cluster("p"),
        groups.latest().map(|(_, group)| group),
    );
    let select_until = async |port: u32| loop {
        let found = f.select("p", &namespace("web")).await.unwrap();
        if found.manifests.len() == 3
            && found.manifests[1].object["spec"]["healthCheckNodePort"] == port
        {
            return found;
        }
        f.until_woken("p").await;
    };

    let upgraded = select_until(30001).await;
    assert_eq!(
        f.resources.hash_in(&key, latest, &upgraded).await.unwrap(),
        reported
    );
    let waiting = content_awaiting_next_version(latest, &upgraded, reported);
    let waiting: Vec<String> = waiting.iter().map(ToString::to_string).collect();
    assert_eq!(waiting, ["Service web/s", "Endpoints web/s"]);

    pin(30002);
    let edited = select_until(30002).await;
    assert_eq!(
        f.resources.hash_in(&key, latest, &edited).await.unwrap(),
        edited.hash
    );
    assert_eq!(
        content_awaiting_next_version(latest, &edited, edited.hash),
        []
    );
}

#[tokio::test]
async fn envelope_in_a_snapshot_with_earlier_rules_is_divided_from_the_next_version() {
    let selection = |replicas: u32| {
        let web = json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": replicas},
            "metadata": {"namespace": "web", "name": "app", "annotations": {DIVIDE_REPLICAS: "true"}}});
        let envelope = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
            "metadata": {"namespace": "web", "name": "all"}, "data": {"app": web}});
        let manifests = vec![Arc::new(Manifest::of_snapshot(envelope))];
        Arc::new(Selection {
            hash: hash_of(&manifests),
            manifests,
            idle: Vec::new(),
            again: None,
            former: Default::default(),
        })
    };
    let first = selection(4);
    for (rules, replicas, is_divided, is_new) in [
        ("5", 4, false, false),
        ("5", 6, true, true),
        (RULES, 4, true, false),
        (RULES, 6, true, false),
    ] {
        let f = Fixture::new().await;
        f.server.add_kind(SNAPSHOTS);
        let stored = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourceSnapshot",
            "metadata": {"name": "p-0-snapshot"}, "spec": {"selectedResources": [first.manifests[0].object]}});
        f.server.put("clusterresourcesnapshots", stored);
        let mut master = SnapshotMeta::clone(&snapshot(&first.hash.to_string(), "u"));
        master
            .annotations_mut()
            .insert(keys::SELECTION_RULES.to_owned(), rules.to_owned());
        let groups = Groups::of(&[Arc::new(master)]);
        let (key, now) = (ObjectKey::cluster("p"), selection(replicas));
        let workloads = |edition: Edition| {
            Workloads::in_edition(edition, &Placement::default(), &now.manifests, &|_| {
                Scale::Absent
            })
        };
        let latest = groups.latest().map(|(_, group)| group);
        let found = f
            .resources
            .divide_selection(&key, latest, &now, &workloads)
            .await
            .unwrap();
        let found = (
            !found.workloads.divided.is_empty(),
            found.selection.hash != first.hash,
        );
        assert_eq!(found, (is_divided, is_new), "{rules} {replicas}");
    }
}

/// The hub's autoscaler also sets the replicas. Clusters have their own autoscalers.
#[tokio::test]
async fn autoscaled_replica_changes_create_no_new_snapshot() {
    let deployment = |replicas: u32, image: &str| {
        let spec = json!({"replicas": replicas, "image": image});
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "app", "namespace": "web"}, "spec": spec})
    };
    let autoscaler = |of: &str| {
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": of});
        json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "app", "namespace": "web"},
            "spec": {"scaleTargetRef": target}})
    };
    let key = ObjectKey::cluster("p");
    for (what, of, live, holds) in [
        ("scaled", "app", deployment(5, "a"), true),
        ("another image, too", "app", deployment(5, "b"), false),
        ("nobody scales it", "other", deployment(5, "a"), false),
    ] {
        // The hub remembers the snapshot either as a whole selection or, after a restart, as its objects.
        for is_known in [true, false] {
            let f = Fixture::new().await;
            f.server.add_kind(SNAPSHOTS);
            f.server.add_kind(AUTOSCALERS);
            put_namespace(&f);
            f.server.put("horizontalpodautoscalers", autoscaler(of));
            f.server.put("deployments", deployment(1, "a"));
            let first = f.select("p", &namespace("web")).await.unwrap();
            let objects: Vec<Value> = first.manifests.iter().map(|m| m.object.clone()).collect();
            let stored = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1",
                "kind": "ClusterResourceSnapshot", "metadata": {"name": "p-0-snapshot"},
                "spec": {"selectedResources": objects}});
            f.server.put("clusterresourcesnapshots", stored);
            let groups = Groups::of(&[snapshot(&first.hash.to_string(), "u")]);
            let latest = groups.latest().map(|(_, group)| group);
            if is_known {
                let hash = f.resources.hash_in(&key, latest, &first).await;
                assert_eq!(hash.unwrap(), first.hash);
            }
            f.server.put("deployments", live.clone());
            let second = loop {
                f.until_woken("p").await;
                let second = f.select("p", &namespace("web")).await.unwrap();
                if second.hash != first.hash {
                    break second;
                }
            };
            let found = f.resources.hash_in(&key, latest, &second).await.unwrap();
            assert_eq!(found == first.hash, holds, "{what}, {is_known}");
            // The placed manifest still matches the hub's object, so its status can be copied.
            let mut all = first.manifests.iter();
            let placed = all
                .find(|manifest| manifest.id.kind == "Deployment")
                .unwrap();
            let objects = f.resources.hub_objects(&key);
            assert_eq!(objects[&placed.id].is(placed), holds, "{what}, {is_known}");
        }
    }
}
