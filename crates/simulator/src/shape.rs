//! Determines from its type how a value merges in server-side apply.

use std::sync::LazyLock;

use serde_json::Value;

use crate::builtin;
use crate::types::{ListItemIdentity, ListSchema, MapSchema, Type};

/// The type of an object without a schema.
static FREE: LazyLock<MapSchema> = LazyLock::new(|| MapSchema {
    others: Some(Type::Any),
    ..MapSchema::default()
});

/// Whether a value merges atomically, by list item, or by field.
pub(crate) enum MergeStrategy<'a> {
    /// The value is replaced as a whole.
    Leaf,
    List(&'a ListSchema),
    Map(&'a MapSchema),
}

impl Type {
    pub(crate) fn resolved(&self) -> &Self {
        match self {
            Self::Named(place) => builtin::type_at(*place),
            other => other,
        }
    }

    pub(crate) fn merge_strategy(&self, value: &Value) -> MergeStrategy<'_> {
        match (self.resolved(), value) {
            (Self::Map(map), Value::Object(_) | Value::Null) if !map.whole => {
                MergeStrategy::Map(map)
            }
            (Self::List(list), Value::Array(_) | Value::Null)
                if list.by != ListItemIdentity::Nothing =>
            {
                MergeStrategy::List(list)
            }
            (Self::Any, Value::Object(_)) => MergeStrategy::Map(&FREE),
            _ => MergeStrategy::Leaf,
        }
    }

    pub(crate) fn as_map(&self) -> Option<&MapSchema> {
        match self.resolved() {
            Self::Map(map) => Some(map),
            _ => None,
        }
    }
}

impl ListSchema {
    /// Returns the item's path element in a field set, such as `k:{"name":"x"}`. Returns `None` if the list is atomic
    /// or the item has none of its keys.
    pub(crate) fn path_element(&self, item: &Value) -> Option<String> {
        match &self.by {
            ListItemIdentity::Nothing => None,
            ListItemIdentity::Value => {
                (!item.is_object() && !item.is_array()).then(|| format!("v:{item}"))
            }
            ListItemIdentity::Keys(keys) => {
                let item = item.as_object()?;
                let default = |key: &String| self.items.as_map()?.fields.get(key)?.default.as_ref();
                let known = keys.iter().filter_map(|key| {
                    let value = item.get(key).or_else(|| default(key))?;
                    Some((key.clone(), value.clone()))
                });
                let known: serde_json::Map<String, Value> = known.collect();
                (!known.is_empty()).then(|| format!("k:{}", Value::Object(known)))
            }
        }
    }
}
