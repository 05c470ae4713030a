use serde_json::json;

use super::*;
use crate::running::example::{bindings, now, placement};

fn running() -> RunningByCluster {
    by_cluster(placement().versions(), &bindings())
}

#[test]
fn the_table_groups_clusters_by_version_images_and_state() {
    let expected = "
VERSION   REVISION   PODS             AGE   CLUSTERS      IMAGES
0         v1.0       started          5m    canary        canary.example/web:1
0         v1.0       started          5m    east, north   db:1, web:1
0         v1.0       being replaced   -     west          db:1, web:1
1         3f2a9c1    not started      -     old           (unknown)
1         3f2a9c1    not started      5m    west          db:1, web:2

version 0: v1.0
version 1: 3f2a9c1 by Author: Fix the cart (https://git.example/1)
";
    assert_eq!(
        groups::text(placement().versions(), &running(), false, now()),
        expected
    );
    let wide = groups::text(placement().versions(), &running(), true, now());
    assert_eq!(
        wide.lines().filter(|it| it.starts_with("0 ")).count(),
        4,
        "{wide}"
    );
}

#[test]
fn an_app_without_names_and_images_adds_nothing_to_its_status() {
    let unnamed = Vec::new();
    assert_eq!(
        groups::text(&[], &by_cluster(&unnamed, &bindings()), false, now()),
        ""
    );
}

#[test]
fn json_of_a_cluster_has_the_name_the_images_and_what_is_being_replaced() {
    let found = json!(running()["west"]);
    for (pointer, expected) in [
        ("/index", json!(1)),
        ("/author", json!("Author")),
        ("/images", json!(["db:1", "web:2"])),
        ("/since", json!("2026-01-01T00:00:00Z")),
        ("/started", json!(false)),
        (
            "/earlier",
            json!([{"index": 0, "revision": "v1.0", "images": ["db:1", "web:1"], "started": true}]),
        ),
    ] {
        assert_eq!(found.pointer(pointer), Some(&expected), "{pointer}");
    }
}
