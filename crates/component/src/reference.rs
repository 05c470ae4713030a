//! References from a spec to ConfigMaps, Secrets, their keys, and custom sources.
//!
//! A reference is a field with one of these types. It can be anywhere in the spec, including lists, maps and options.
//! The library finds references by serializing the spec ([`walk`]) and loads them at the start of each reconcile
//! ([`load`]). Their content is part of the digest, so a change to it counts as a change of the component.
//!
//! The library can't find a reference where serde hides its type: directly under `#[serde(flatten)]`, or as the content
//! of a variant of an enum with `#[serde(tag = …)]` or `#[serde(untagged)]`. Wrap it in a struct there. Reading a
//! reference that was not found returns an error that explains this.

pub mod load;
pub mod walk;

use std::any::Any;
use std::borrow::Cow;

use futures::future::BoxFuture;
use kube::Client;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use windlass_api::registry::keys;
use windlass_status::Digest;

use crate::error::Error;

/// A custom reference type.
///
/// Put it into the spec as [`Ref<Self>`], and register it with [`crate::Controller::reference`].
pub trait Reference: Serialize + for<'de> Deserialize<'de> + Send + Sync + 'static {
    /// A name that identifies this type among the operator's references.
    const KIND: &'static str;
    /// The loaded content.
    type Content: Any + Send + Sync;

    /// Loads the content for a component.
    ///
    /// # Errors
    /// The message should explain what is missing and how to fix it. Prefer [`Error::retriable`].
    fn load_for<'a>(
        &'a self,
        client: &'a Client,
        referrer: Referrer<'a>,
    ) -> BoxFuture<'a, Result<Self::Content, Error>>;

    /// Digest of the content. A new digest counts as a change of the component.
    fn digest(content: &Self::Content) -> Digest;
}

/// The component whose reference is loaded.
#[derive(Clone, Copy)]
pub struct Referrer<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) component: &'a (dyn Any + Send + Sync),
}

impl<'a> Referrer<'a> {
    /// The component's namespace.
    #[must_use]
    pub const fn namespace(&self) -> &'a str {
        self.namespace
    }

    /// The component, or `None` if it is not a `C`.
    #[must_use]
    pub fn component<C: Any>(&self) -> Option<&'a C> {
        self.component.downcast_ref()
    }
}

/// Refers to all data of a ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct ConfigMapReference {
    /// Its name.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Refers to one key of a ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct ConfigMapKeyReference {
    /// Name of the ConfigMap.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Its key.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// Refers to all data of a Secret.
#[derive(Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct SecretReference {
    /// Its name.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Refers to one key of a Secret.
#[derive(Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct SecretKeyReference {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Its key.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// Wraps a custom [`Reference`] in a spec. It serializes as the inner value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Deserialize)]
#[serde(transparent)]
pub struct Ref<T>(pub T);

/// A reference that may be missing while the component is being deleted. It serializes as the inner value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Deserialize)]
#[serde(transparent)]
pub struct NotOnDeletion<T>(pub T);

/// The JSON form of a reference to a whole ConfigMap or Secret.
#[derive(Serialize, Deserialize)]
#[serde(rename = "object")]
pub(crate) struct ObjectReferenceJson<'a> {
    pub name: Cow<'a, str>,
}

/// The JSON form of a reference to one key.
#[derive(Serialize, Deserialize)]
#[serde(rename = "key")]
pub(crate) struct KeyReferenceJson<'a> {
    pub name: Cow<'a, str>,
    pub key: Cow<'a, str>,
}

pub(crate) const CONFIG_MAP: &str = "ConfigMap";
pub(crate) const CONFIG_MAP_KEY: &str = "ConfigMapKey";
pub(crate) const SECRET: &str = "Secret";
pub(crate) const SECRET_KEY: &str = "SecretKey";

/// A value tagged with its reference kind.
struct TaggedReference<'a, T>(&'static str, &'a T);

impl<T: Serialize> Serialize for TaggedReference<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(self.0, self.1)
    }
}

fn serialize_reference<S: Serializer, T: Serialize>(
    serializer: S,
    kind: &'static str,
    value: &T,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_newtype_struct(keys::REFERENCE, &TaggedReference(kind, value))
}

impl Serialize for ConfigMapReference {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let name = Cow::Borrowed(self.name.as_str());
        serialize_reference(serializer, CONFIG_MAP, &ObjectReferenceJson { name })
    }
}

impl Serialize for SecretReference {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let name = Cow::Borrowed(self.name.as_str());
        serialize_reference(serializer, SECRET, &ObjectReferenceJson { name })
    }
}

impl Serialize for ConfigMapKeyReference {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (name, key) = (Cow::Borrowed(&*self.name), Cow::Borrowed(&*self.key));
        serialize_reference(serializer, CONFIG_MAP_KEY, &KeyReferenceJson { name, key })
    }
}

impl Serialize for SecretKeyReference {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (name, key) = (Cow::Borrowed(&*self.name), Cow::Borrowed(&*self.key));
        serialize_reference(serializer, SECRET_KEY, &KeyReferenceJson { name, key })
    }
}

impl<T: Reference> Serialize for Ref<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize_reference(serializer, T::KIND, &self.0)
    }
}

impl<T: Serialize> Serialize for NotOnDeletion<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(keys::NOT_ON_DELETION, &self.0)
    }
}

impl<'de> Deserialize<'de> for ConfigMapReference {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = ObjectReferenceJson::deserialize(deserializer)?
            .name
            .into_owned();
        Ok(Self { name })
    }
}

impl<'de> Deserialize<'de> for SecretReference {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = ObjectReferenceJson::deserialize(deserializer)?
            .name
            .into_owned();
        Ok(Self { name })
    }
}

impl<'de> Deserialize<'de> for ConfigMapKeyReference {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let KeyReferenceJson { name, key } = KeyReferenceJson::deserialize(deserializer)?;
        let (name, key) = (name.into_owned(), key.into_owned());
        Ok(Self { name, key })
    }
}

impl<'de> Deserialize<'de> for SecretKeyReference {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let KeyReferenceJson { name, key } = KeyReferenceJson::deserialize(deserializer)?;
        let (name, key) = (name.into_owned(), key.into_owned());
        Ok(Self { name, key })
    }
}

impl<T: JsonSchema> JsonSchema for Ref<T> {
    fn inline_schema() -> bool {
        T::inline_schema()
    }
    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        T::json_schema(generator)
    }
}

impl<T: JsonSchema> JsonSchema for NotOnDeletion<T> {
    fn inline_schema() -> bool {
        T::inline_schema()
    }
    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        T::json_schema(generator)
    }
}
