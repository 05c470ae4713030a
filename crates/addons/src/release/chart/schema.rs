//! Removes everything from a JSON Schema that could make a validator load another document. Pure.

use serde_json::Value;

const REFERENCES: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];
/// A reference is relative to the nearest of these.
const BASES: [&str; 2] = ["$id", "id"];
/// Without a reference, a schema accepts more. Under these keywords, that would reject valid values.
const INVERTING: [&str; 3] = ["not", "oneOf", "if"];
/// These reject what no other part of the schema has described.
const UNEVALUATED: [&str; 2] = ["unevaluatedProperties", "unevaluatedItems"];
/// Validators have these built in.
const DRAFTS: [&str; 6] = [
    "schema",
    "draft-04/schema",
    "draft-06/schema",
    "draft-07/schema",
    "draft/2019-09/schema",
    "draft/2020-12/schema",
];

/// Returns the references that were removed.
pub(super) fn remove_external_refs(schema: &mut Value) -> Vec<String> {
    if let Value::Object(root) = schema {
        root.retain(|key, _| !BASES.contains(&key.as_str()));
    }
    let mut removed = Vec::new();
    // Try it on a copy first, because `remove_ref_sensitive_keywords` must still see the references.
    remove_refs_recursively(&mut schema.clone(), SchemaBaseUri::Root, &mut removed);
    if !removed.is_empty() {
        remove_ref_sensitive_keywords(schema);
    }
    remove_refs_recursively(schema, SchemaBaseUri::Root, &mut Vec::new());
    removed
}

/// Removes the keywords that may reject valid values once a reference is gone, from them or from another place.
fn remove_ref_sensitive_keywords(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_ref_sensitive_keywords),
        Value::Object(fields) => fields.retain(|key, field| {
            let may_invert = INVERTING.contains(&key.as_str()) && may_be_looser(field);
            match field.as_object_mut().filter(|_| key == "properties") {
                // These keys are property names, not keywords.
                Some(properties) => properties
                    .values_mut()
                    .for_each(remove_ref_sensitive_keywords),
                None => remove_ref_sensitive_keywords(field),
            }
            !may_invert && !UNEVALUATED.contains(&key.as_str())
        }),
        _ => {}
    }
}

fn may_be_looser(value: &Value) -> bool {
    let is_affected = |key: &str| REFERENCES.contains(&key) || UNEVALUATED.contains(&key);
    match value {
        Value::Array(items) => items.iter().any(may_be_looser),
        Value::Object(fields) => fields
            .iter()
            .any(|(key, it)| is_affected(key) || may_be_looser(it)),
        _ => false,
    }
}

#[derive(Clone, Copy, PartialEq)]
enum SchemaBaseUri {
    Root,
    Other,
}

/// Visits examples and defaults too, because a reference can point to them.
fn remove_refs_recursively(value: &mut Value, mut base: SchemaBaseUri, removed: &mut Vec<String>) {
    match value {
        Value::Array(items) => items
            .iter_mut()
            .for_each(|it| remove_refs_recursively(it, base, removed)),
        Value::Object(fields) => {
            if BASES
                .iter()
                .filter_map(|it| fields.get(*it)?.as_str())
                .any(|it| !it.starts_with('#'))
            {
                base = SchemaBaseUri::Other;
            }
            fields.retain(|key, field| match field.as_str() {
                Some(target) if REFERENCES.contains(&key.as_str()) => {
                    let stays = base == SchemaBaseUri::Root && target.starts_with('#');
                    removed.extend((!stays).then(|| target.to_owned()));
                    stays
                }
                Some(draft) if key == "$schema" => is_built_in_draft(draft),
                _ => {
                    remove_refs_recursively(field, base, removed);
                    true
                }
            });
        }
        _ => {}
    }
}

fn is_built_in_draft(draft: &str) -> bool {
    let draft = draft.strip_suffix('#').unwrap_or(draft);
    let mut sites = ["http://json-schema.org/", "https://json-schema.org/"].into_iter();
    sites.any(|site| {
        draft
            .strip_prefix(site)
            .is_some_and(|it| DRAFTS.contains(&it))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_references_into_the_same_document_stay() {
        let (away, local) = (
            json!({"$ref": "https://example.com/a"}),
            json!({"$ref": "#/$defs/a"}),
        );
        let draft = json!({"$schema": "http://json-schema.org/draft-07/schema#"});
        for (mut schema, expected, removed) in [
            (local.clone(), local.clone(), 0),
            (draft.clone(), draft, 0),
            (
                json!({"properties": {"$ref": {}}}),
                json!({"properties": {"$ref": {}}}),
                0,
            ),
            (
                json!({"$schema": "https://json-schema.org.example.com/schema"}),
                json!({}),
                0,
            ),
            (
                json!({"$id": "https://example.com/", "items": local}),
                json!({"items": local}),
                0,
            ),
            (
                json!({"items": away, "type": "array"}),
                json!({"items": {}, "type": "array"}),
                1,
            ),
            (
                json!({"$ref": "file:///a", "$dynamicRef": "b.json#c"}),
                json!({}),
                2,
            ),
            (
                json!({"properties": {"if": away}}),
                json!({"properties": {"if": {}}}),
                1,
            ),
            (json!({"enum": [away]}), json!({"enum": [{}]}), 1),
            (
                json!({"items": {"id": "http://example.com", "$ref": "#"}}),
                json!({"items": {"id": "http://example.com"}}),
                1,
            ),
            (
                json!({"oneOf": [away, {"type": "null"}], "not": away}),
                json!({}),
                2,
            ),
        ] {
            assert_eq!(
                remove_external_refs(&mut schema).len(),
                removed,
                "{expected}"
            );
            assert_eq!(schema, expected);
        }
    }

    #[test]
    fn removed_reference_makes_no_other_keyword_stricter() {
        let local = json!({"$ref": "#/$defs/a"});
        let schema = |target: Value| {
            json!({"$defs": {"a": target}, "oneOf": [{"oneOf": [local]}, {"type": "string"}], "not": {"type": "null"},
            "properties": {"not": local}, "unevaluatedProperties": false})
        };
        let mut whole = schema(json!({}));
        remove_external_refs(&mut whole);
        assert_eq!(whole, schema(json!({})));

        let mut open = schema(json!({"$ref": "https://example.com/a"}));
        remove_external_refs(&mut open);
        let expected =
            json!({"$defs": {"a": {}}, "not": {"type": "null"}, "properties": {"not": local}});
        assert_eq!(open, expected);
    }
}
