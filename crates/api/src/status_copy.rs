//! ClusterResourcePlacementStatus: a copy of a placement's status in a namespace.

use std::borrow::Cow;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube_core::{NamespaceResourceScope, Resource};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::extension::{Extended, Extensible, MergedStatus};
use crate::placement::PlacementStatus;
use crate::{PLACEMENT_GROUP, STORAGE_VERSION};

/// A copy of a placement's status, for users who can read only one namespace.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ClusterResourcePlacementStatus {
    /// Standard metadata.
    #[serde(default)]
    pub metadata: ObjectMeta,
    /// The placement's status, without its StatusSynced condition.
    pub source_status: PlacementStatus,
    /// When the status was copied.
    pub last_updated_time: Time,
}

impl Resource for ClusterResourcePlacementStatus {
    type DynamicType = ();
    type Scope = NamespaceResourceScope;

    fn kind(_: &()) -> Cow<'_, str> {
        "ClusterResourcePlacementStatus".into()
    }

    fn group(_: &()) -> Cow<'_, str> {
        PLACEMENT_GROUP.into()
    }

    fn version(_: &()) -> Cow<'_, str> {
        STORAGE_VERSION.into()
    }

    fn plural(_: &()) -> Cow<'_, str> {
        "clusterresourceplacementstatuses".into()
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

impl Extensible for ClusterResourcePlacementStatus {
    type Extension = <PlacementStatus as Extensible>::Extension;
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct StatusCopyFields<M, S> {
    #[serde(default)]
    metadata: M,
    source_status: S,
    last_updated_time: Time,
}

impl Serialize for Extended<ClusterResourcePlacementStatus> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = StatusCopyFields {
            metadata: &self.released.metadata,
            source_status: MergedStatus {
                released: &self.released.source_status,
                extension: &self.extension,
            },
            last_updated_time: self.released.last_updated_time.clone(),
        };
        fields.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Extended<ClusterResourcePlacementStatus> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = StatusCopyFields::<_, Extended<PlacementStatus>>::deserialize(deserializer)?;
        let copy = |source_status| ClusterResourcePlacementStatus {
            metadata: fields.metadata,
            source_status,
            last_updated_time: fields.last_updated_time,
        };
        Ok(fields.source_status.map(copy))
    }
}
