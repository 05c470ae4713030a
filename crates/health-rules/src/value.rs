//! The values of CEL, with their types, equality and order.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use crate::time::Timestamp;

pub(crate) const TIMESTAMP: &str = "google.protobuf.Timestamp";
pub(crate) const DURATION: &str = "google.protobuf.Duration";
#[rustfmt::skip]
const TYPES: [&str; 13] = [
    "bool", "int", "uint", "double", "string", "bytes", "list", "map", "null_type", "optional_type", "type",
    TIMESTAMP, DURATION,
];

/// A value. A copy takes constant time.
#[derive(Clone, Debug)]
pub(crate) enum Value {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(Arc<str>),
    Bytes(Arc<[u8]>),
    List(Arc<[Value]>),
    Map(Arc<CelMap>),
    Timestamp(Timestamp),
    /// In nanoseconds. CEL's range is that of an int.
    Duration(i64),
    Optional(Option<Arc<Value>>),
    Type(&'static str),
}

impl Value {
    pub(crate) fn optional(value: Option<Self>) -> Self {
        Self::Optional(value.map(Arc::new))
    }

    pub(crate) fn from_usize(number: usize) -> Self {
        Self::Int(i64::try_from(number).unwrap_or(i64::MAX))
    }

    pub(crate) fn type_named(name: &str) -> Option<Self> {
        TYPES.into_iter().find(|it| *it == name).map(Self::Type)
    }

    pub(crate) const fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null_type",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Uint(_) => "uint",
            Self::Double(_) => "double",
            Self::String(_) => "string",
            Self::Bytes(_) => "bytes",
            Self::List(_) => "list",
            Self::Map(_) => "map",
            Self::Timestamp(_) => TIMESTAMP,
            Self::Duration(_) => DURATION,
            Self::Optional(_) => "optional_type",
            Self::Type(_) => "type",
        }
    }

    /// The content of an optional; none if the value is not an optional.
    pub(crate) fn as_optional(&self) -> Option<Option<&Self>> {
        match self {
            Self::Optional(inner) => Some(inner.as_deref()),
            _ => None,
        }
    }

    /// A number of any type that has no fraction. CEL accepts each of them as an index or a key.
    pub(crate) fn as_integer(&self) -> Option<i128> {
        match *self {
            Self::Int(number) => Some(number.into()),
            Self::Uint(number) => Some(number.into()),
            Self::Double(number) if number.fract() == 0.0 => Some(number as i128),
            _ => None,
        }
    }

    /// A number of any type, rounded to a double.
    pub(crate) const fn as_double(&self) -> Option<f64> {
        match *self {
            Self::Int(number) => Some(number as f64),
            Self::Uint(number) => Some(number as f64),
            Self::Double(number) => Some(number),
            _ => None,
        }
    }

    /// Whether a value of this type can find an entry of a map.
    pub(crate) const fn is_lookup_key(&self) -> bool {
        matches!(self, Self::Bool(_) | Self::String(_)) || self.as_double().is_some()
    }

    /// The number of bytes in a string or in bytes; 0 for other values.
    pub(crate) fn byte_len(&self) -> usize {
        match self {
            Self::String(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
            _ => 0,
        }
    }

    pub(crate) fn is_zero(&self) -> bool {
        match self {
            Self::Null | Self::Bool(false) | Self::Duration(0) => true,
            Self::String(_) | Self::Bytes(_) => self.byte_len() == 0,
            Self::List(items) => items.is_empty(),
            Self::Map(map) => map.len() == 0,
            Self::Timestamp(time) => time.is_min(),
            _ => self.as_double() == Some(0.0),
        }
    }

    /// The order of two values; none if CEL defines none for them.
    pub(crate) fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Bool(a), Self::Bool(b)) => Some(a.cmp(b)),
            (Self::String(a), Self::String(b)) => Some(a.cmp(b)),
            (Self::Bytes(a), Self::Bytes(b)) => Some(a.cmp(b)),
            (Self::Timestamp(a), Self::Timestamp(b)) => Some(a.nanos().cmp(&b.nanos())),
            (Self::Duration(a), Self::Duration(b)) => Some(a.cmp(b)),
            (Self::Double(_), _) | (_, Self::Double(_)) => {
                self.as_double()?.partial_cmp(&other.as_double()?)
            }
            _ => Some(self.as_integer()?.cmp(&other.as_integer()?)),
        }
    }
}

/// CEL's `==`. It takes no longer than reading the left value.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::List(a), Self::List(b)) => a == b,
            (Self::Map(a), Self::Map(b)) => {
                a.len() == b.len()
                    && a.entries()
                        .all(|(key, it)| b.get(key).is_some_and(|b| it == b))
            }
            (Self::Optional(a), Self::Optional(b)) => a == b,
            (Self::Type(a), Self::Type(b)) => a == b,
            _ => self.compare(other) == Some(Ordering::Equal),
        }
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::String(text.into())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::String(text.into())
    }
}

/// What identifies an entry of a map. Equal numbers are the same key, whatever their types.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum CelMapKey {
    Number(i128),
    Bool(bool),
    String(Arc<str>),
}

impl CelMapKey {
    fn of(key: &Value) -> Option<Self> {
        match key {
            Value::Bool(value) => Some(Self::Bool(*value)),
            Value::String(text) => Some(Self::String(text.clone())),
            _ => key.as_integer().map(Self::Number),
        }
    }
}

/// A map. Each entry keeps its key as it was written.
#[derive(Debug, Default)]
pub(crate) struct CelMap(HashMap<CelMapKey, (Value, Value)>);

impl CelMap {
    /// Adds an entry. False if the map has that key already, or if its type can't be a key.
    pub(crate) fn insert(&mut self, key: Value, value: Value) -> bool {
        let identity = CelMapKey::of(&key).filter(|_| !matches!(key, Value::Double(_)));
        identity.is_some_and(|it| self.0.insert(it, (key, value)).is_none())
    }

    pub(crate) fn get(&self, key: &Value) -> Option<&Value> {
        self.0.get(&CelMapKey::of(key)?).map(|(_, value)| value)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// The keys and values, in any order.
    pub(crate) fn entries(&self) -> impl Iterator<Item = &(Value, Value)> {
        self.0.values()
    }

    /// The keys, in an order that depends only on them.
    pub(crate) fn sorted_keys(&self) -> impl Iterator<Item = &Value> {
        let mut entries: Vec<_> = self.0.iter().collect();
        entries.sort_unstable_by_key(|(identity, _)| *identity);
        entries.into_iter().map(|(_, (key, _))| key)
    }
}
