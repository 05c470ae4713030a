//! The fields of statuses that were added after their Rust types were released. Those types can't gain a field
//! (docs/development/design.md#facts-and-messages).
//!
//! In JSON and in the CRDs, these are ordinary fields of the status. In memory, the status of a binding or a placement
//! carries them in one reserved entry of its conditions, so they pass through every released type and function. That
//! entry is never serialized with the status. An AppliedWork has no conditions, so `ExtendedAppliedWork` wraps it.

pub mod binding;
pub mod placement;
#[cfg(test)]
mod tests;
pub mod work;

use k8s_openapi::jiff::Timestamp;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use crate::{Condition, Time};

/// The type of the entry that carries the fields in memory, as JSON.
const CARRIER: &str = "windlass.dev/extension";

/// The fields whose facts are also in a reason, for earlier releases. The hub works with a CRD that lacks them, and
/// doesn't write a status only to add them. It refuses to start without any other field.
pub(crate) const WITH_LEGACY_FORM: [&str; 3] =
    ["observedReplicas", "omitted", "failedResourceIndex"];

/// A released status with further fields.
pub trait ExtendedStatus {
    /// The further fields. Each must be optional.
    type Extension: Serialize + DeserializeOwned + Default + PartialEq;

    /// The conditions, including the carrier.
    fn entries(&self) -> &[Condition];

    fn entries_mut(&mut self) -> &mut Option<Vec<Condition>>;

    /// Whether the released fields are equal.
    fn eq_without_extension(&self, other: &Self) -> bool;

    fn extension(&self) -> Self::Extension {
        unpack(self.entries())
    }

    fn update_extension(&mut self, update: impl FnOnce(&mut Self::Extension)) {
        let mut extension = self.extension();
        update(&mut extension);
        pack(&extension, self.entries_mut());
    }

    /// Whether writing this status over `stored` would tell readers nothing new. An earlier release may have written
    /// `stored`, or its CRD may drop fields.
    fn is_stored_as(&self, stored: &Self) -> bool {
        self.eq_without_extension(stored) && has_stored_fields(self.entries(), stored.entries())
    }
}

/// Whether an entry of a status's conditions is the carrier. Code that takes conditions of any type must skip it.
#[must_use]
pub fn is_carrier(entry: &Condition) -> bool {
    entry.type_ == CARRIER
}

/// The conditions as the API server has them.
#[must_use]
pub fn without_carrier(mut entries: Vec<Condition>) -> Vec<Condition> {
    entries.retain(|it| !is_carrier(it));
    entries
}

fn conditions(entries: &[Condition]) -> impl Iterator<Item = &Condition> {
    entries.iter().filter(|it| !is_carrier(it))
}

/// The position of the carrier is not stored, so it must not affect a comparison.
pub(crate) fn has_same_conditions(one: Option<&[Condition]>, other: Option<&[Condition]>) -> bool {
    match one.zip(other) {
        Some((one, other)) => conditions(one).eq(conditions(other)),
        None => one == other,
    }
}

fn has_stored_fields(new: &[Condition], stored: &[Condition]) -> bool {
    if packed(new) == packed(stored) {
        return true;
    }
    let [mut new, stored] = [new, stored].map(unpack::<Map<String, Value>>);
    new.retain(|name, _| stored.contains_key(name) || !WITH_LEGACY_FORM.contains(&name.as_str()));
    new == stored
}

pub(crate) fn packed(entries: &[Condition]) -> Option<&str> {
    Some(&entries.iter().rfind(|it| is_carrier(it))?.message)
}

fn unpack<E: DeserializeOwned + Default>(entries: &[Condition]) -> E {
    let extension = packed(entries).and_then(|text| serde_json::from_str(text).ok());
    extension.unwrap_or_default()
}

fn pack<E: Serialize + Default + PartialEq>(extension: &E, entries: &mut Option<Vec<Condition>>) {
    *entries = entries.take().map(without_carrier);
    if *extension != E::default()
        && let Ok(message) = serde_json::to_string(extension)
    {
        entries.get_or_insert_default().push(Condition {
            type_: CARRIER.to_owned(),
            status: "True".to_owned(),
            reason: "InMemory".to_owned(),
            message,
            observed_generation: None,
            last_transition_time: Time(Timestamp::UNIX_EPOCH),
        });
    }
}

/// The part of a stored status that its field `conditions` holds in memory.
#[derive(Serialize, Deserialize)]
struct StoredEntries<C, E> {
    #[serde(skip_serializing_if = "Option::is_none")]
    conditions: Option<Vec<C>>,
    #[serde(flatten)]
    extension: E,
}

pub(crate) fn serialize<T: ExtendedStatus, S: Serializer>(
    entries: &Option<Vec<Condition>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let entries = entries.as_deref();
    let stored = StoredEntries {
        conditions: entries.map(|all| Vec::from_iter(conditions(all))),
        extension: unpack::<T::Extension>(entries.unwrap_or_default()),
    };
    stored.serialize(serializer)
}

pub(crate) fn deserialize<'de, T: ExtendedStatus, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<Condition>>, D::Error> {
    let mut stored = StoredEntries::<Condition, T::Extension>::deserialize(deserializer)?;
    pack(&stored.extension, &mut stored.conditions);
    Ok(stored.conditions)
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
