//! Lists the values of an existing object that a takeover would change or remove. Pure.
//!
//! | the object has | it is overwritten unless the result of the apply has |
//! |---|---|
//! | a map | each of its fields |
//! | a list of maps with merge keys | each of its items, in any order |
//! | another list of maps | each of its items, in their order |
//! | a list of plain values, such as `args` | the same list |
//! | a quantity | the same amount |
//! | anything else | the same value |
//!
//! An object that has our field manager is a placement's leftover. Only the values that others have set count then.

use kube::ResourceExt;
use kube::core::DynamicObject;
use serde_json::{Map, Value};
use windlass_objects::differences::FieldDiffs;
use windlass_objects::manifest::ManifestId;
use windlass_objects::pointer;
use windlass_status::managed_fields::{Fields, lookup, unite};

use crate::rules::changed_fields::FieldDiffer;
use crate::rules::marks::is_own_entry;
use crate::rules::ownership::owned_fields;
use crate::rules::schema::{Schema, identity};
use crate::rules::subset::same_scalar;

/// A value of the cluster's object, and what the apply makes of it.
#[derive(Clone, Copy)]
struct ValueChange<'a> {
    before: &'a Value,
    after: &'a Value,
    /// The parts of the value that others have set. None stands for all of them.
    theirs: Option<&'a Fields>,
    is_amount: bool,
}

struct Overwrite<'a> {
    path: String,
    change: ValueChange<'a>,
}

/// `hub` is the result of the apply, and `member` is `live`, both in comparable form. `live` has its managedFields.
/// The result has no values of Secrets.
pub(crate) fn overwritten(
    id: &ManifestId,
    hub: &Value,
    member: &Value,
    live: &DynamicObject,
) -> FieldDiffs {
    let is_leftover = live.managed_fields().iter().any(is_own_entry);
    let theirs = is_leftover.then(|| fields_of_others(live));
    let whole = ValueChange {
        before: member,
        after: hub,
        theirs: theirs.as_ref(),
        is_amount: false,
    };
    let mut differ = FieldDiffer::new(id, hub);
    for Overwrite { path, change } in whole.overwrites(Schema::of(id), "") {
        differ.record_difference(&path, change.after, change.before);
    }
    differ.found
}

fn fields_of_others(live: &DynamicObject) -> Fields {
    let mut fields = owned_fields(live, |entry| !is_own_entry(entry));
    // The server stores stringData as data, but records no owner for these keys.
    if let Some(keys) = fields.get("f:stringData").cloned() {
        unite(&mut fields, &Map::from_iter([("f:data".to_owned(), keys)]));
    }
    fields
}

impl<'a> ValueChange<'a> {
    fn overwrites(self, schema: Schema<'_>, path: &str) -> Vec<Overwrite<'a>> {
        match (self.before, self.after) {
            (Value::Null, _) => Vec::new(),
            (before, after) if same_scalar(after, before, self.is_amount) => Vec::new(),
            (Value::Object(fields), Value::Object(_)) => {
                let in_field = |(key, before): (&String, &'a Value)| {
                    let mut field = self.part(before, &self.after[key])?;
                    field.is_amount |= schema.is_quantity(key);
                    Some(field.overwrites(schema, &pointer::child(path, key)))
                };
                fields.iter().filter_map(in_field).flatten().collect()
            }
            (Value::Array(before), Value::Array(after)) if before.iter().all(Value::is_object) => {
                self.overwrites_in_items(schema, path, before, after)
            }
            _ => vec![Overwrite {
                path: path.to_owned(),
                change: self,
            }],
        }
    }

    fn overwrites_in_items(
        self,
        schema: Schema<'_>,
        path: &str,
        before: &'a [Value],
        after: &'a [Value],
    ) -> Vec<Overwrite<'a>> {
        let field = path.rsplit('/').next().unwrap_or_default();
        let keys = schema.keys(field, before);
        let (mut all, mut next) = (Vec::new(), 0);
        for (index, item) in before.iter().enumerate() {
            let compared_with = |other: Option<&'a Value>| {
                let part = self.part(item, other.unwrap_or(&Value::Null));
                part.map_or_else(Vec::new, |it| {
                    it.overwrites(schema, &format!("{path}/{index}"))
                })
            };
            let twin = if let Some(keys) = keys {
                let is_twin = |it: &&Value| identity(it, keys) == identity(item, keys);
                after
                    .iter()
                    .find(|it| *it == item)
                    .or_else(|| after.iter().find(is_twin))
            } else {
                let has_all = |at: &usize| compared_with(after.get(*at)).is_empty();
                let at = (next..after.len()).find(has_all).unwrap_or(next);
                next = at + 1;
                after.get(at)
            };
            all.extend(compared_with(twin));
        }
        all
    }

    /// The change of a field or an item of this value; none if nobody else has set any of it.
    fn part(self, before: &'a Value, after: &'a Value) -> Option<Self> {
        let is_it =
            |element: &str| lookup(element, self.before).is_some_and(|it| std::ptr::eq(it, before));
        let theirs = match self.theirs {
            None => None,
            Some(fields) => {
                let (_, below) = fields.iter().find(|(element, _)| is_it(element))?;
                // A value without parts is owned as a whole.
                below.as_object().filter(|it| !it.is_empty())
            }
        };
        Some(Self {
            before,
            after,
            theirs,
            ..self
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rules::marks::FIELD_MANAGER;
    use crate::testing::id_for;

    fn found(kind: &str, member: &Value, hub: &Value, managers: &Value) -> FieldDiffs {
        let live = serde_json::from_value(json!({"metadata": {"managedFields": managers}}));
        overwritten(&id_for("v1", kind), hub, member, &live.unwrap())
    }

    fn paths(found: FieldDiffs) -> String {
        Vec::from_iter(found.listed.into_iter().map(|it| it.path)).join(" ")
    }

    #[test]
    fn changed_and_removed_values_are_overwritten_and_additions_are_not() {
        let [a, b, a2] = [("a", "1"), ("b", "1"), ("a", "2")]
            .map(|(name, value)| json!({"name": name, "value": value}));
        #[rustfmt::skip]
        let rows = [
            ("an added field", json!({"a": 1}), json!({"a": 1, "b": {"c": 2}}), ""),
            ("a null", json!({"a": null}), json!({"a": 1}), ""),
            ("a changed value", json!({"a": {"b/c": 1}}), json!({"a": {"b/c": 2}}), "/a/b~1c"),
            ("a removed value", json!({"a": 1, "b": 2}), json!({"b": 2}), "/a"),
            ("an empty text", json!({"a": ""}), json!({"a": "x"}), "/a"),
            ("a removed empty map", json!({"emptyDir": {}}), json!({"secret": {}}), "/emptyDir"),
            ("the same amount", json!({"limits": {"cpu": "500m"}}), json!({"limits": {"cpu": 0.5}}), ""),
            ("another amount", json!({"limits": {"cpu": "500m"}}), json!({"limits": {"cpu": 1}}), "/limits/cpu"),
            ("an added item", json!({"env": [a]}), json!({"env": [b, a]}), ""),
            ("keyed items in another order", json!({"env": [a, b]}), json!({"env": [b, a]}), ""),
            ("a changed item", json!({"env": [b, a]}), json!({"env": [a2, b]}), "/env/1/value"),
            ("a removed item", json!({"env": [a, b]}), json!({"env": [b]}), "/env/0"),
            ("an item with a duplicate key", json!({"env": [a, a2]}), json!({"env": [a, a2, b]}), ""),
            ("an added rule", json!({"rules": [a]}), json!({"rules": [b, a]}), ""),
            ("a rule with an added field", json!({"rules": [{"name": "a"}]}), json!({"rules": [a]}), ""),
            ("a removed rule", json!({"rules": [a, b]}), json!({"rules": [a]}), "/rules/1"),
            ("rules in another order", json!({"rules": [a, b]}), json!({"rules": [b, a]}), "/rules/1"),
            ("a changed rule", json!({"rules": [a, b]}), json!({"rules": [a2, b]}), "/rules/0/value"),
            ("the first items of a list", json!({"args": []}), json!({"args": ["x"]}), ""),
            ("a longer command", json!({"args": ["x"]}), json!({"args": ["x", "y"]}), "/args"),
        ];
        for (what, member, hub, expected) in rows {
            let found = found("Pod", &member, &hub, &json!([]));
            assert_eq!(paths(found), expected, "{what}");
        }
    }

    #[test]
    fn only_what_others_have_set_counts_in_a_leftover() {
        let object =
            |it: &str| json!({"data": {"a": it, "b": it}, "env": [{"name": "a", "value": it}]});
        let variable = json!({"f:env": {r#"k:{"name":"a"}"#: {"f:value": {}}}});
        // Columns: the first manager, the fields of another one, and what is overwritten.
        #[rustfmt::skip]
        let rows = [
            ("helm", json!({}), "/data/a /data/b /env/0/value"),
            (FIELD_MANAGER, json!({}), ""),
            (FIELD_MANAGER, json!({"f:data": {".": {}, "f:b": {}}}), "/data/b"),
            (FIELD_MANAGER, json!({"f:stringData": {"f:a": {}}}), "/data/a"),
            (FIELD_MANAGER, json!({"f:data": {}}), "/data/a /data/b"),
            (FIELD_MANAGER, variable, "/env/0/value"),
        ];
        for (first, theirs, expected) in rows {
            let managers = json!([{"manager": first}, {"manager": "kubectl", "fieldsV1": theirs}]);
            let found = found("Pod", &object("old"), &object("new"), &managers);
            assert_eq!(paths(found), expected, "{managers}");
        }
    }

    #[test]
    fn values_of_a_secret_are_not_listed() {
        let [member, hub] = ["own", "changeme"].map(|it| json!({"data": {"password": it}}));
        let listed = json!(found("Secret", &member, &hub, &json!([]))).to_string();
        assert!(listed.contains("/data/password"), "{listed}");
        assert!(!listed.contains("own") && !listed.contains("changeme"));
    }
}
