//! The app that the demo places, and the labels of its clusters.

use kube::core::DynamicObject;
use serde_json::json;
use windlass_client::Failure;
use windlass_cluster::{Writer, files};

use crate::kubernetes::{Context, resource_of};

const APP: &str = include_str!("../../../../../docs/examples/app.yaml");
const PLACEMENT: &str = include_str!("../../../../../docs/examples/placement.yaml");
const REGIONS: [&str; 3] = ["europe", "america", "asia"];

/// The labels of the member cluster at this index. The first fifth of the clusters are canaries.
pub fn labels(position: usize, clusters: usize) -> [String; 2] {
    let is_canary = position < clusters.div_ceil(5);
    let stage = if is_canary { "canary" } else { "prod" };
    let region = REGIONS[position % REGIONS.len()];
    [format!("region={region}"), format!("stage={stage}")]
}

/// Applies the app with an image, and the placement that brings it to every cluster.
pub async fn place(hub: &Writer, image: &str) -> Result<(), Failure> {
    let mut objects = Vec::new();
    for text in [APP, PLACEMENT] {
        objects.extend(files::values(text)?);
    }
    for mut object in objects {
        if let Some(update) = object.pointer_mut("/spec/strategy/rollingUpdate") {
            update["maxUnavailable"] = json!("20%");
        }
        if let Some(container) = object.pointer_mut("/spec/template/spec/containers/0") {
            container["image"] = json!(image);
        }
        let object: DynamicObject = serde_json::from_value(object)?;
        let resource = resource_of(&object)?;
        let applied = hub.apply_dyn(&resource, &object, true).await;
        applied.context(&format!("applying {}", resource.kind))?;
    }
    Ok(())
}
