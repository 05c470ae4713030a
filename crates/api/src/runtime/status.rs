//! The status of a Runtime.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// Only the operator writes the status of a Runtime.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RuntimeStatus {
    /// ConfigurationValid, Progressing, Available, Ready, Degraded, and at most one of Reconciling and Stalled. The
    /// last two are absent when they do not apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Generation that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Desired number of pods: spec.replicas, or 1 if that is unset.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub desired_replicas: Option<i32>,
    /// Number of ready pods of any version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_replicas: Option<i32>,
    /// Number of available pods of any version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub available_replicas: Option<i32>,
    /// Image that the Deployment specifies. Unset if there is no Deployment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_image: Option<String>,
    /// Address of the Runtime inside the cluster. Unset if there is no Service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
}
