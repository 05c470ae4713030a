//! Placement classes, and metric checks and logs in both scopes.

use kube_core::CustomResourceExt;
use serde_json::{Value, json, to_value};

use super::finish_with_storage_version;
use super::twin::NamespacedTwin;
use crate::class::status::ClassStatus;
use crate::class::{ClusterMetricCheck, PlacementClass, VERSION};
use crate::log::ClusterPlacementLog;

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
    let log = to_value(ClusterPlacementLog::crd())?;
    let twin = NamespacedTwin {
        kind: "PlacementLog",
        plural: "placementlogs",
        short: "plog",
        about: "PlacementLog records who has changed the ResourcePlacement of the same name, and what the hub has \
                decided. Only the hub writes it.",
    };
    let namespaced_log = twin.convert_crd(log.clone());
    [
        placement_class_crd()?,
        check,
        namespaced,
        log,
        namespaced_log,
    ]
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
