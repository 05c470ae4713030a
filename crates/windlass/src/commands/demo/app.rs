//! The apps that the demo places, and the labels of its clusters.

use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_client::Failure;
use windlass_client::kubernetes::{ApiErrorContext, resource_of};
use windlass_cluster::{Writer, files};

const APP: &str = include_str!("../../../../../docs/examples/app.yaml");
const PLACEMENT: &str = include_str!("../../../../../docs/examples/placement.yaml");
const SHOP: &str = include_str!("shop.yaml");
/// The version of the app `shop` that becomes available, but answers with errors.
pub const FAULTY_IMAGE: &str = "example/shop:2";
const IMAGE: &str = "/spec/template/spec/containers/0/image";
const REGIONS: [&str; 3] = ["europe", "america", "asia"];

/// The labels of the member cluster at this index. The first fifth of the clusters are canaries.
pub fn cluster_labels(position: usize, clusters: usize) -> [String; 2] {
    let is_canary = position < clusters.div_ceil(5);
    let stage = if is_canary { "canary" } else { "prod" };
    let region = REGIONS[position % REGIONS.len()];
    [format!("region={region}"), format!("stage={stage}")]
}

/// Applies the app `web` with an image, and the placement that brings it to every cluster.
pub async fn place_web(hub: &Writer, image: &str) -> Result<(), Failure> {
    let quick = json!({"maxUnavailable": "20%", "unavailablePeriodSeconds": 0});
    let rolling = ("/spec/strategy/rollingUpdate", quick);
    apply(hub, &[APP, PLACEMENT], &[(IMAGE, json!(image)), rolling]).await
}

/// Applies the app `shop` with an image, its placement, and a class whose check asks the server at `prometheus`.
pub async fn place_shop(hub: &Writer, image: &str, prometheus: &str) -> Result<(), Failure> {
    let url = ("/spec/checks/0/prometheus/url", json!(prometheus));
    apply(hub, &[SHOP], &[(IMAGE, json!(image)), url]).await
}

/// Applies manifests. Each change is a JSON pointer and a value, for the objects that have this field.
async fn apply(hub: &Writer, texts: &[&str], changes: &[(&str, Value)]) -> Result<(), Failure> {
    let mut objects = Vec::new();
    for text in texts {
        objects.extend(files::values(text)?);
    }
    for mut object in objects {
        for (pointer, value) in changes {
            if let Some(field) = object.pointer_mut(pointer) {
                field.clone_from(value);
            }
        }
        let object: DynamicObject = serde_json::from_value(object)?;
        let resource = resource_of(&object)?;
        let applied = hub.apply_dyn(&resource, &object, true).await;
        applied.context(&format!("applying {}", resource.kind))?;
    }
    Ok(())
}
