//! A set of fields of an object, as managedFields hold it: `f:name` is a field, `k:{…}` the item of a list with those
//! keys, `v:…` an item by its value, and `.` the thing itself.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use windlass_api::collections::CollectMap;

/// See the module.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fields {
    /// Whether the thing itself is in the set.
    pub(crate) member: bool,
    pub(crate) below: BTreeMap<String, Fields>,
}

impl Fields {
    /// A set with nothing but the thing itself.
    pub(crate) fn itself() -> Self {
        Self {
            member: true,
            below: BTreeMap::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.member && self.below.is_empty()
    }

    /// Adds what is below an element, unless that is nothing.
    pub(crate) fn put(&mut self, element: String, below: Self) {
        if !below.is_empty() {
            self.below.insert(element, below);
        }
    }

    pub(crate) fn unite(&mut self, other: &Self) {
        self.member |= other.member;
        for (element, below) in &other.below {
            self.below.entry(element.clone()).or_default().unite(below);
        }
    }

    /// What is in this set and not in the other.
    #[must_use]
    pub(crate) fn without(&self, other: &Self) -> Self {
        self.combined(other, |ours, theirs| ours && !theirs, true)
    }

    /// What is in both sets.
    #[must_use]
    pub(crate) fn within(&self, other: &Self) -> Self {
        self.combined(other, |ours, theirs| ours && theirs, false)
    }

    fn combined(&self, other: &Self, member: fn(bool, bool) -> bool, keep_alone: bool) -> Self {
        let mut result = Self {
            member: member(self.member, other.member),
            below: BTreeMap::new(),
        };
        for (element, below) in &self.below {
            match other.below.get(element) {
                Some(theirs) => {
                    result.put(element.clone(), below.combined(theirs, member, keep_alone));
                }
                None if keep_alone => result.put(element.clone(), below.clone()),
                None => {}
            }
        }
        result
    }

    pub(crate) fn of_json(value: &Value) -> Self {
        let Some(map) = value.as_object() else {
            return Self::default();
        };
        let below = map.iter().filter(|(element, _)| *element != ".");
        Self {
            member: map.is_empty() || map.contains_key("."),
            below: below
                .map(|(element, below)| (element.clone(), Self::of_json(below)))
                .collect_map(),
        }
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut map = Map::new();
        if self.member && !self.below.is_empty() {
            map.insert(".".to_owned(), Value::Object(Map::new()));
        }
        for (element, below) in &self.below {
            map.insert(element.clone(), below.to_json());
        }
        Value::Object(map)
    }

    /// The path of each thing in the set, as conflicts name it.
    pub(crate) fn paths(&self) -> Vec<String> {
        let mut found = Vec::new();
        self.collect("", &mut found);
        found
    }

    fn collect(&self, path: &str, found: &mut Vec<String>) {
        if self.member {
            found.push(path.to_owned());
        }
        for (element, below) in &self.below {
            below.collect(&format!("{path}{}", shown(element)), found);
        }
    }
}

/// An element as people read it.
pub(crate) fn shown(element: &str) -> String {
    match element.split_once(':') {
        Some(("f", name)) => format!(".{name}"),
        Some(("k", keys)) => {
            let keys: Map<String, Value> = serde_json::from_str(keys).unwrap_or_default();
            let keys: Vec<String> = keys
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect();
            format!("[{}]", keys.join(","))
        }
        Some(("v", value)) => format!("[={value}]"),
        _ => format!("[{element}]"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn sets_are_read_written_and_combined() {
        let all =
            json!({"f:a": {}, "f:l": {".": {}, "k:{\"name\":\"x\"}": {".": {}, "f:name": {}}}});
        let fields = Fields::of_json(&all);
        assert_eq!(fields.to_json(), all);
        assert_eq!(
            fields.paths(),
            [".a", ".l", ".l[name=\"x\"]", ".l[name=\"x\"].name"]
        );
        let some = Fields::of_json(&json!({"f:l": {"k:{\"name\":\"x\"}": {"f:name": {}}}}));
        assert_eq!(fields.within(&some), some);
        let rest = json!({"f:a": {}, "f:l": {".": {}, "k:{\"name\":\"x\"}": {}}});
        assert_eq!(fields.without(&some).to_json(), rest);
        let mut both = fields.without(&some);
        both.unite(&some);
        assert_eq!(both, fields);
    }
}
