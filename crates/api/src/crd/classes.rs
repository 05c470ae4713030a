//! Placement classes, and metric checks in both scopes.

use kube_core::CustomResourceExt;
use serde_json::{Value, json, to_value};

use super::finish_with_storage_version;
use super::twin::NamespacedTwin;
use crate::class::status::ClassStatus;
use crate::class::{ClusterMetricCheck, PlacementClass, VERSION};

/// The CRDs of these kinds.
pub fn crds() -> Result<Vec<Value>, serde_json::Error> {
    let check = to_value(ClusterMetricCheck::crd())?;
    let twin = NamespacedTwin {
        kind: "MetricCheck",
        plural: "metricchecks",
        short: "mcheck",
        about: "MetricCheck records the measurements of one check of a PlacementClass, for one stage of a \
                StagedUpdateRun. The hub creates it, and it is deleted with the run.",
    };
    let namespaced = twin.convert_crd(check.clone());
    [placement_class_crd()?, check, namespaced]
        .into_iter()
        .map(|crd| finish_with_storage_version(crd, &[VERSION], VERSION))
        .collect()
}

/// The type [`PlacementClass`] has no field for the status.
fn placement_class_crd() -> Result<Value, serde_json::Error> {
    let mut crd = to_value(PlacementClass::crd())?;
    let mut settings = schemars::generate::SchemaSettings::openapi3();
    (settings.inline_subschemas, settings.meta_schema) = (true, None);
    let status = settings
        .into_generator()
        .into_root_schema_for::<ClassStatus>();
    let version = &mut crd["spec"]["versions"][0];
    version["schema"]["openAPIV3Schema"]["properties"]["status"] = to_value(status)?;
    version["subresources"] = json!({ "status": {} });
    Ok(crd)
}
