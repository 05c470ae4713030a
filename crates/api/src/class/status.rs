//! The status of a class.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ClassSpec, PlacementClass};
use crate::{Condition, schema};

/// The hub writes it once any placement names a class.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClassStatus {
    /// Valid.
    #[schemars(with = "Vec<schema::Condition>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// The last spec without a mistake. While the class is invalid, failover, the division of replicas, health rules
    /// and notifications use it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::raw::any_object_schema")]
    pub last_valid_spec: Option<Value>,
}

impl PlacementClass {
    /// The class with the last valid spec that its status has.
    #[must_use]
    pub fn last_valid(&self) -> Option<Self> {
        let spec = self.status.as_ref()?.last_valid_spec.as_ref()?;
        Some(Self {
            metadata: self.metadata.clone(),
            spec: ClassSpec::deserialize(spec).ok()?,
            status: None,
        })
    }
}
