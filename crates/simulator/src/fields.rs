//! Field sets in the FieldsV1 format of managedFields. `f:name` is a field, `k:{…}` a list item with those keys, `v:…`
//! a list item with that value, and `.` the enclosing element.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

/// A set of field paths, stored as a tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ManagedFieldSet {
    /// Whether the path of this node is in the set.
    pub(crate) member: bool,
    pub(crate) below: BTreeMap<String, ManagedFieldSet>,
}

impl ManagedFieldSet {
    /// Creates a set that holds only the root if `member` is true, and is empty otherwise.
    pub(crate) fn leaf(member: bool) -> Self {
        Self {
            member,
            below: BTreeMap::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.member && self.below.is_empty()
    }

    /// Sets the children of `element`, unless `below` is empty.
    pub(crate) fn set_children(&mut self, element: String, below: Self) {
        if !below.is_empty() {
            self.below.insert(element, below);
        }
    }

    pub(crate) fn union_with(&mut self, other: &Self) {
        self.member |= other.member;
        for (element, below) in &other.below {
            self.below
                .entry(element.clone())
                .or_default()
                .union_with(below);
        }
    }

    /// Returns the set difference.
    #[must_use]
    pub(crate) fn difference(&self, other: &Self) -> Self {
        self.combine_with(other, |ours, theirs| ours && !theirs, true)
    }

    /// Returns the intersection.
    #[must_use]
    pub(crate) fn intersection(&self, other: &Self) -> Self {
        self.combine_with(other, |ours, theirs| ours && theirs, false)
    }

    fn combine_with(&self, other: &Self, member: fn(bool, bool) -> bool, keep_alone: bool) -> Self {
        let mut result = Self::leaf(member(self.member, other.member));
        for (element, below) in &self.below {
            match other.below.get(element) {
                Some(theirs) => {
                    result.set_children(
                        element.clone(),
                        below.combine_with(theirs, member, keep_alone),
                    );
                }
                None if keep_alone => result.set_children(element.clone(), below.clone()),
                None => {}
            }
        }
        result
    }

    pub(crate) fn from_json(value: &Value) -> Self {
        let Some(map) = value.as_object() else {
            return Self::default();
        };
        let below = map.iter().filter(|(element, _)| *element != ".");
        Self {
            member: map.is_empty() || map.contains_key("."),
            below: below
                .map(|(element, below)| (element.clone(), Self::from_json(below)))
                .collect(),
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

    /// Returns all paths in the set, formatted as in conflict messages.
    pub(crate) fn paths(&self) -> Vec<String> {
        let mut found = Vec::new();
        self.collect_paths("", &mut found);
        found
    }

    fn collect_paths(&self, path: &str, found: &mut Vec<String>) {
        if self.member {
            found.push(path.to_owned());
        }
        for (element, below) in &self.below {
            below.collect_paths(&format!("{path}{}", format_path_element(element)), found);
        }
    }
}

/// Formats one path element for messages, such as `.spec` or `[name="x"]`.
pub(crate) fn format_path_element(element: &str) -> String {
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
    fn field_sets_round_trip_through_json_and_support_set_operations() {
        let all =
            json!({"f:a": {}, "f:l": {".": {}, "k:{\"name\":\"x\"}": {".": {}, "f:name": {}}}});
        let fields = ManagedFieldSet::from_json(&all);
        assert_eq!(fields.to_json(), all);
        assert_eq!(
            fields.paths(),
            [".a", ".l", ".l[name=\"x\"]", ".l[name=\"x\"].name"]
        );
        let some =
            ManagedFieldSet::from_json(&json!({"f:l": {"k:{\"name\":\"x\"}": {"f:name": {}}}}));
        assert_eq!(fields.intersection(&some), some);
        let rest = json!({"f:a": {}, "f:l": {".": {}, "k:{\"name\":\"x\"}": {}}});
        assert_eq!(fields.difference(&some).to_json(), rest);
        let mut both = fields.difference(&some);
        both.union_with(&some);
        assert_eq!(both, fields);
    }
}
