//! The status of a class. [`PlacementClass`] is public and has no field for it, so the hub reads it with this type.

use std::borrow::Cow;

use kube_core::{ClusterResourceScope, ObjectMeta, Resource};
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
    #[schemars(schema_with = "any_object_schema")]
    pub last_valid_spec: Option<Value>,
}

fn any_object_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true })
}

/// A class with its status.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
pub struct StoredClass {
    pub metadata: ObjectMeta,
    pub spec: ClassSpec,
    #[serde(default)]
    pub status: ClassStatus,
}

impl StoredClass {
    /// The class as its author wrote it.
    #[must_use]
    pub fn class(&self) -> PlacementClass {
        PlacementClass {
            metadata: self.metadata.clone(),
            spec: self.spec.clone(),
        }
    }

    /// The class with the last valid spec that its status has.
    #[must_use]
    pub fn last_valid(&self) -> Option<PlacementClass> {
        Some(PlacementClass {
            metadata: self.metadata.clone(),
            spec: ClassSpec::deserialize(self.status.last_valid_spec.as_ref()?).ok()?,
        })
    }
}

impl Resource for StoredClass {
    type DynamicType = ();
    type Scope = ClusterResourceScope;

    fn kind((): &()) -> Cow<'_, str> {
        PlacementClass::kind(&())
    }

    fn group((): &()) -> Cow<'_, str> {
        PlacementClass::group(&())
    }

    fn version((): &()) -> Cow<'_, str> {
        PlacementClass::version(&())
    }

    fn plural((): &()) -> Cow<'_, str> {
        PlacementClass::plural(&())
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
