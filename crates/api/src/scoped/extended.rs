//! Bindings and placements with the further fields of their statuses.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Binding, Placement};
use crate::binding::BindingStatus;
use crate::extension::{Extended, Extensible, MergedStatus};
use crate::placement::PlacementStatus;

#[derive(Serialize, Deserialize)]
struct ObjectFields<M, S, T> {
    #[serde(default)]
    metadata: M,
    spec: S,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<T>,
}

macro_rules! extensible {
    ($kind:ident, $status:ident) => {
        impl Extensible for $kind {
            type Extension = <$status as Extensible>::Extension;
        }

        impl Serialize for Extended<$kind> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let fields = ObjectFields {
                    metadata: &self.released.metadata,
                    spec: &self.released.spec,
                    status: self.released.status.as_ref().map(|released| MergedStatus {
                        released,
                        extension: &self.extension,
                    }),
                };
                fields.serialize(serializer)
            }
        }

        impl<'de> Deserialize<'de> for Extended<$kind> {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let fields = ObjectFields::<_, _, Extended<$status>>::deserialize(deserializer)?;
                let (status, extension) =
                    fields.status.map(|it| (it.released, it.extension)).unzip();
                let released = $kind {
                    metadata: fields.metadata,
                    spec: fields.spec,
                    status,
                };
                Ok(Self::new(released, extension.unwrap_or_default()))
            }
        }
    };
}

extensible!(Binding, BindingStatus);
extensible!(Placement, PlacementStatus);
