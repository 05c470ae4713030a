use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_api::labels;
use windlass_api::scoped::{Binding, Placement};

use super::*;
use crate::images::image_set;

fn set(image: &str) -> ImageSet {
    image_set([image.to_owned()].into())
}

fn version(index: u64, image: &str) -> Value {
    json!({"index": index, "imageSet": set(image).id})
}

/// Counts clusters with these values of `running`. Delivery knows the images in `delivered`.
fn tally(
    clusters: Vec<Value>,
    delivered: &[String],
    previous: &[VersionStatus],
) -> Vec<VersionStatus> {
    let bindings = clusters.into_iter().enumerate().map(|(at, running)| {
        let mut binding = Binding::new(&format!("web-{at}"), Default::default());
        binding
            .labels_mut()
            .insert(labels::PARENT_PLACEMENT.to_owned(), "web".to_owned());
        let snapshot = master_snapshot("web", running["index"].as_u64().unwrap());
        binding
            .status
            .get_or_insert_default()
            .observed_resource_snapshot_name = Some(snapshot);
        binding.status.get_or_insert_default().running = serde_json::from_value(running).unwrap();
        Arc::new(binding)
    });
    let mut placement = Placement::new("web", Default::default());
    placement.status.get_or_insert_default().versions = previous.to_vec();
    let mut observed = ObservedState::of(Arc::new(placement), Timestamp::UNIX_EPOCH);
    observed.bindings = bindings.collect();
    observed.image_sets = delivered.iter().map(|it| Arc::new(set(it))).collect();

    let mut tally = VersionTally::default();
    tally.count_clusters(&observed);
    tally.add_image_sets(&observed);
    tally.versions.into_values().collect()
}

#[test]
fn each_set_of_images_is_stored_once_and_survives_a_restart() {
    let (mut old, mut failing) = (version(0, "web:1"), version(1, "web:2"));
    (old["started"], failing["earlier"]) = (json!(true), json!([version(0, "web:1")]));
    let clusters = vec![old.clone(), old, failing, version(1, "lost:1")];
    let first = tally(clusters.clone(), &["web:1".into(), "web:2".into()], &[]);
    let expected = json!([
        {"index": 0, "clusters": 2, "started": 2, "remaining": 1, "imageSets": [set("web:1")]},
        {"index": 1, "clusters": 2, "started": 0, "unknownImages": 1, "imageSets": [set("web:2")]},
    ]);
    assert_eq!(json!(first), expected);
    assert_eq!(tally(clusters, &[], &first), first);
}

#[test]
fn sets_without_room_are_counted_and_the_most_used_one_is_listed() {
    let mut images = Vec::from_iter((0..4000).map(|it| format!("mirror-{it}.example/web:1")));
    images.push(images[3999].clone());
    let found = tally(
        images.iter().map(|it| version(0, it)).collect(),
        &images,
        &[],
    );
    let listed = &found[0].image_sets;
    assert!(stored_size(&found) < ROOM + 2048 && listed.contains(&set(&images[3999])));
    assert_eq!(listed.len() + found[0].unknown_images as usize, 4000);
}
