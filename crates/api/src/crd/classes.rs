//! Placement classes, and metric checks and logs in both scopes.

use kube_core::CustomResourceExt;
use serde_json::{Value, to_value};

use super::finish_with_one_version;
use super::twin::NamespacedTwin;
use crate::class::{ClusterMetricCheck, PlacementClass, VERSION};
use crate::log::ClusterPlacementLog;

/// The CRDs of these kinds.
pub(crate) fn crds() -> Result<[Value; 5], serde_json::Error> {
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
    let class = to_value(PlacementClass::crd())?;
    let all = [class, check, namespaced, log, namespaced_log];
    Ok(all.map(|crd| finish_with_one_version(crd, VERSION)))
}
