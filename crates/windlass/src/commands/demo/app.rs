//! The apps that the demo places, and the labels of its clusters.

use kube::ResourceExt;
use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_cluster::Writer;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::{ApiErrorContext, resource_of};

const APP: &str = include_str!("../../../../../docs/examples/app.yaml");
const PLACEMENT: &str = include_str!("../../../../../docs/examples/placement.yaml");
const SHOP: &str = include_str!("shop.yaml");
/// The version of the app `shop` that becomes available, but answers with errors.
pub(crate) const FAULTY_IMAGE: &str = "example/shop:2";
const IMAGE: &str = "/spec/template/spec/containers/0/image";
const REGIONS: [&str; 3] = ["europe", "america", "asia"];

/// The made-up commit of each image, with its message.
const COMMITS: [(&str, &str, &str); 5] = [
    ("example/web:1", "a41c9e2", "Add the web app"),
    ("example/web:2", "7be03d5", "Cache the start page"),
    ("example/web:3", "3f2a9c1", "Change the base image"),
    ("example/shop:1", "c58d114", "Add the shop"),
    (FAULTY_IMAGE, "e907b6a", "Rewrite the checkout"),
];

/// The labels of the member cluster at this index. The first fifth of the clusters are canaries.
pub(crate) fn cluster_labels(position: usize, clusters: usize) -> [String; 2] {
    let is_canary = position < clusters.div_ceil(5);
    let stage = if is_canary { "canary" } else { "prod" };
    let region = REGIONS[position % REGIONS.len()];
    [format!("region={region}"), format!("stage={stage}")]
}

/// Applies the app `web` with an image, and the placement that brings it to every cluster.
pub(crate) async fn place_web(hub: &Writer, image: &str) -> Result<(), Failure> {
    let quick = json!({"maxUnavailable": "20%", "unavailablePeriodSeconds": 0});
    let rolling = "/spec/strategy/rollingUpdate";
    apply(hub, &[APP, PLACEMENT], image, rolling, quick).await
}

/// Applies the app `shop` with an image, its placement, and a class whose check asks the server at `prometheus`.
pub(crate) async fn place_shop(hub: &Writer, image: &str, prometheus: &str) -> Result<(), Failure> {
    let url = "/spec/checks/0/prometheus/url";
    apply(hub, &[SHOP], image, url, json!(prometheus)).await
}

/// The annotations that name the version with this image.
fn version_name(image: &str) -> impl Iterator<Item = (String, String)> {
    let commit = COMMITS
        .into_iter()
        .filter(move |(known, ..)| *known == image);
    let all = commit.flat_map(|(_, revision, message)| {
        [
            (keys::REVISION, revision),
            (keys::AUTHOR, "Demo"),
            (keys::MESSAGE, message),
        ]
    });
    all.map(|(key, value)| (key.to_owned(), value.to_owned()))
}

/// Applies manifests that end with a placement. Sets the image, and the value in the objects that have the field at
/// this JSON pointer.
async fn apply(
    hub: &Writer,
    texts: &[&str],
    image: &str,
    pointer: &str,
    value: Value,
) -> Result<(), Failure> {
    let changes = [(IMAGE, json!(image)), (pointer, value)];
    let mut objects = Vec::new();
    for text in texts {
        objects.extend(windlass_files::values(text)?);
    }
    // A name that comes before its content is in the first status. Only a new placement must wait for its objects.
    if !image.ends_with(":1") {
        objects.rotate_right(1);
    }
    for mut object in objects {
        for (pointer, value) in &changes {
            if let Some(field) = object.pointer_mut(pointer) {
                field.clone_from(value);
            }
        }
        let mut object: DynamicObject = serde_json::from_value(object)?;
        let resource = resource_of(&object)?;
        if resource.kind == "ClusterResourcePlacement" {
            object.annotations_mut().extend(version_name(image));
        }
        let applied = hub.apply_dyn(&resource, &object, true).await;
        applied.context(&format!("applying {}", resource.kind))?;
    }
    Ok(())
}
