//! Schemas of built-in and custom kinds: their fields, and how their lists and maps merge.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

#[derive(Clone, Debug)]
pub(crate) enum Type {
    Scalar(Scalar),
    List(Arc<ListSchema>),
    Map(Arc<MapSchema>),
    /// Any value. Maps merge by field, and lists are atomic.
    Any,
    /// Any value. It is atomic in merges.
    Whole,
    /// A built-in type, by its index in [`crate::builtin::types`].
    Named(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scalar {
    Text,
    Bytes,
    Time,
    Integer,
    Number,
    Bool,
    Quantity,
    /// An integer or a string (IntOrString).
    Either,
}

#[derive(Clone, Debug)]
pub(crate) struct ListSchema {
    pub(crate) items: Type,
    pub(crate) by: ListItemIdentity,
    /// The merge key for strategic merge patches. If it is empty, items merge by value. `None` replaces the list.
    pub(crate) patch: Option<String>,
}

/// How server-side apply identifies the items of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ListItemIdentity {
    /// Items have no identity, so the list is atomic.
    Nothing,
    Value,
    Keys(Vec<String>),
}

/// An object with named fields, or a map with arbitrary keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct MapSchema {
    pub(crate) fields: BTreeMap<String, FieldSchema>,
    /// The type of all keys that are not in `fields`. `None` if such keys are not allowed.
    pub(crate) others: Option<Type>,
    /// Whether the map is atomic in merges.
    pub(crate) whole: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct FieldSchema {
    pub(crate) of: Type,
    pub(crate) whole: bool,
    pub(crate) required: bool,
    pub(crate) default: Option<Value>,
    /// The protobuf field number. 0 for fields of custom resources.
    pub(crate) number: u64,
}

impl MapSchema {
    /// Returns the type of a field, or `None` if the field is not allowed.
    pub(crate) fn type_of(&self, name: &str) -> Option<&Type> {
        match self.fields.get(name) {
            Some(field) if field.whole => Some(&Type::Whole),
            Some(field) => Some(&field.of),
            None => self.others.as_ref(),
        }
    }
}
