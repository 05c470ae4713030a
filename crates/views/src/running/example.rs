//! A placement in the middle of a rollout whose new image can't be pulled.

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_api::labels;
use windlass_api::scoped::{Binding, Placement};

pub(crate) fn now() -> Timestamp {
    "2026-01-01T00:05:00Z".parse().unwrap()
}

pub(crate) fn placement() -> Placement {
    let status = serde_json::from_value(json!({"versions": [
        {"index": 0, "revision": "v1.0", "clusters": 3, "started": 3, "remaining": 1, "imageSets": [
            {"id": "a", "images": ["db:1", "web:1"]},
            {"id": "b", "images": ["${MEMBER-CLUSTER-NAME}.example/web:1"]},
        ]},
        {"index": 1, "revision": "3f2a9c1".to_owned() + &"0".repeat(33), "author": "Author", "message": "Fix the cart",
            "link": "https://git.example/1", "clusters": 2, "started": 0, "unknownImages": 1,
            "imageSets": [{"id": "c", "images": ["db:1", "web:2"]}]},
    ]}));
    Placement {
        status: status.unwrap(),
        ..Placement::new("web", Default::default())
    }
}

fn binding(cluster: &str, index: u64, running: &Value) -> Binding {
    let mut binding = Binding::new(cluster, Default::default());
    binding.metadata.labels =
        Some([(labels::PARENT_PLACEMENT.to_owned(), "web".to_owned())].into());
    cluster.clone_into(&mut binding.spec.target_cluster);
    binding
        .status
        .get_or_insert_default()
        .observed_resource_snapshot_name = Some(format!("web-{index}-snapshot"));
    binding.status.get_or_insert_default().running =
        serde_json::from_value(running.clone()).unwrap();
    binding
}

pub(crate) fn bindings() -> Vec<Binding> {
    let since = "2026-01-01T00:00:00Z";
    let started = |set| json!({"index": 0, "imageSet": set, "since": since, "started": true});
    let failing = json!({"index": 1, "imageSet": "c", "since": since, "earlier": [{"index": 0, "imageSet": "a", "started": true}]});
    vec![
        binding("east", 0, &started("a")),
        binding("north", 0, &started("a")),
        binding("canary", 0, &started("b")),
        binding("west", 1, &failing),
        // KubeFleet's hub has written its status.
        binding("old", 1, &Value::Null),
    ]
}
