//! The fields of statuses that were added after their Rust types were released. Those types can't gain a field
//! (docs/development/design.md#facts-and-messages).
//!
//! In JSON and in the CRDs, these are ordinary fields of the status. The released types drop them, and [`Extended`] has
//! them beside the released value.

pub mod binding;
pub mod placement;
mod split;
#[cfg(test)]
mod tests;
pub mod work;

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

use kube_core::{ObjectMeta, Resource};
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// The fields whose facts are also in a reason, for earlier releases. The hub works with a CRD that lacks them, and
/// doesn't write a status only to add them. It refuses to start without any other field.
///
/// `observedReplicas` can have more workloads than the reason has room for. A settled binding that lacks the field
/// gains them at its next status change.
pub(crate) const WITH_LEGACY_FORM: [&str; 3] =
    ["observedReplicas", "omitted", "failedResourceIndex"];

/// A released type whose stored form has further fields: a status, or something that contains one.
pub trait Extensible {
    /// The further fields. Each must be optional.
    type Extension: Serialize
        + DeserializeOwned
        + Clone
        + Debug
        + Default
        + PartialEq
        + Send
        + Sync
        + 'static;
}

impl<T: Extensible> Extensible for Arc<T> {
    type Extension = T::Extension;
}

/// A status. Its further fields are stored next to its own.
pub trait ExtensibleStatus: Extensible + Serialize + DeserializeOwned + PartialEq {}

/// A released value with its further fields.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Extended<T: Extensible> {
    pub released: T,
    pub extension: T::Extension,
}

impl<T: Extensible> Extended<T> {
    pub const fn new(released: T, extension: T::Extension) -> Self {
        Self {
            released,
            extension,
        }
    }

    /// The same further fields with another released value.
    pub fn map<U: Extensible<Extension = T::Extension>>(
        self,
        convert: impl FnOnce(T) -> U,
    ) -> Extended<U> {
        Extended::new(convert(self.released), self.extension)
    }
}

impl<T: Extensible> From<T> for Extended<T> {
    fn from(released: T) -> Self {
        Self::new(released, T::Extension::default())
    }
}

impl<T: ExtensibleStatus> Extended<T> {
    /// Whether writing this status over the stored one would tell readers nothing new. An earlier release may have
    /// written that, or its CRD may drop fields.
    pub fn is_stored_as(&self, released: &T, extension: &T::Extension) -> bool {
        self.released == *released
            && (self.extension == *extension || adds_only_legacy_facts(&self.extension, extension))
    }
}

fn adds_only_legacy_facts<E: Serialize>(new: &E, stored: &E) -> bool {
    let [Ok(Value::Object(mut new)), Ok(Value::Object(stored))] =
        [new, stored].map(serde_json::to_value)
    else {
        return false;
    };
    new.retain(|name, _| stored.contains_key(name) || !WITH_LEGACY_FORM.contains(&name.as_str()));
    new == stored
}

/// Serializes a status with its further fields, without a copy of either.
#[derive(Serialize)]
pub(crate) struct MergedStatus<'a, T, E> {
    #[serde(flatten)]
    pub released: &'a T,
    #[serde(flatten)]
    pub extension: &'a E,
}

impl<T: ExtensibleStatus> Serialize for Extended<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self {
            released,
            extension,
        } = self;
        MergedStatus {
            released,
            extension,
        }
        .serialize(serializer)
    }
}

impl<'de, T: ExtensibleStatus> Deserialize<'de> for Extended<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (released, extension) = split::deserialize(deserializer)?;
        Ok(Self::new(released, extension))
    }
}

impl<K: Extensible + Resource> Resource for Extended<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(type_: &K::DynamicType) -> Cow<'_, str> {
        K::kind(type_)
    }

    fn group(type_: &K::DynamicType) -> Cow<'_, str> {
        K::group(type_)
    }

    fn version(type_: &K::DynamicType) -> Cow<'_, str> {
        K::version(type_)
    }

    fn plural(type_: &K::DynamicType) -> Cow<'_, str> {
        K::plural(type_)
    }

    fn meta(&self) -> &ObjectMeta {
        self.released.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.released.meta_mut()
    }
}

/// Adds the fields of `E` to the schema of a status.
pub(crate) fn add_to_schema<E: JsonSchema>(status: &mut Schema) {
    let settings = SchemaSettings::openapi3().with(|it| it.inline_subschemas = true);
    let added = E::json_schema(&mut settings.into_generator()).remove("properties");
    if let (Some(Value::Object(all)), Some(Value::Object(added))) =
        (status.get_mut("properties"), added)
    {
        all.extend(added);
    }
}
