//! Recognizes a path that fails because a key in it contains a slash, such as `/metadata/labels/example.com/team`.

use json_patch::jsonptr::{Pointer, PointerBuf};
use serde_json::Value;
use windlass_api::overrides::JsonPatchOperator;

/// Fields that are flat maps in every kind. The rest of a path after such a field is one key.
const FLAT: [&str; 4] = ["labels", "annotations", "matchLabels", "nodeSelector"];
/// Fields that are flat maps only in some kinds. The rest of a path is one key only if it starts with a domain.
const FLAT_WITH_DOMAIN: [&str; 7] = [
    "selector",
    "limits",
    "requests",
    "hard",
    "parameters",
    "capacity",
    "overhead",
];

/// Suggests the escaped path, and reports if that would fail, too. Returns `None` if no key seems to contain a slash.
pub(super) fn escaping_advice(
    path: &Pointer,
    op: JsonPatchOperator,
    object: &Value,
) -> Option<String> {
    let given = super::decoded_segments(path);
    let keys = intended_keys(&given, object);
    let key = keys.iter().find(|key| !given.contains(key))?;
    let meant = PointerBuf::from_tokens(keys.iter().map(String::as_str));
    let advice = format!("write the / in the key {key:?} as ~1: {meant}");
    let exists = |path: &Pointer| object.pointer(path.as_str()).is_some();
    let works = match op {
        JsonPatchOperator::Add => meant.parent().is_some_and(exists),
        JsonPatchOperator::Remove | JsonPatchOperator::Replace => exists(&meant),
    };
    Some(if works {
        advice
    } else {
        format!(
            "{advice}; also, {}",
            super::explain_patch_failure(&meant, op, object)
        )
    })
}

/// Returns the keys of a path, joining the segments that seem to form one key.
fn intended_keys(mut rest: &[String], object: &Value) -> Vec<String> {
    let (mut keys, mut here) = (Vec::<String>::new(), object);
    while !rest.is_empty() {
        let length = segments_in_next_key(keys.last().map_or("", String::as_str), here, rest);
        let (parts, later) = rest.split_at(length);
        let key = parts.join("/");
        here = match key.parse::<usize>() {
            Ok(position) if here.is_array() => &here[position],
            _ => &here[&key],
        };
        keys.push(key);
        rest = later;
    }
    keys
}

/// Returns how many segments of `rest` form the next key. `here` is the value of the parent field `field`.
fn segments_in_next_key(field: &str, here: &Value, rest: &[String]) -> usize {
    let has = |length: &usize| here.get(rest[..*length].join("/")).is_some();
    if let Some(length) = (2..=rest.len()).rfind(has) {
        return length;
    }
    let is_flat = match here {
        Value::Object(fields) => !fields
            .values()
            .any(|value| value.is_object() || value.is_array()),
        other => other.is_null(),
    };
    let has_domain = rest.first().is_some_and(|first| first.contains('.'));
    let is_one_key = FLAT.contains(&field) || (has_domain && FLAT_WITH_DOMAIN.contains(&field));
    if is_flat && is_one_key { rest.len() } else { 1 }
}

#[cfg(test)]
mod tests {
    use JsonPatchOperator::{Add, Remove, Replace};
    use serde_json::json;

    use super::*;

    fn advised(op: JsonPatchOperator, path: &str) -> Option<String> {
        let object = json!({
            "metadata": {"labels": {"a": "b", "example.com/team": "x"}},
            "data": {"app.yaml": "text"},
            "spec": {
                "nodeSelector": {},
                "selector": {"app": "web"},
                "containers": [{"resources": {"limits": {"cpu": "1"}}}],
                "routes": {"/v1": {}, "api/v1": {"timeout": 1}},
                "policy": {"labels": {"rule": {}}},
            },
        });
        escaping_advice(Pointer::parse(path).unwrap(), op, &object)
    }

    #[test]
    fn advice_suggests_the_path_with_escaped_slashes() {
        for (op, path, key, meant) in [
            (
                Add,
                "/metadata/labels/example.com/zone",
                "example.com/zone",
                "/metadata/labels/example.com~1zone",
            ),
            (
                Remove,
                "/metadata/labels/example.com/team",
                "example.com/team",
                "/metadata/labels/example.com~1team",
            ),
            (
                Replace,
                "/metadata/labels/example.com/team",
                "example.com/team",
                "/metadata/labels/example.com~1team",
            ),
            (Add, "/metadata/labels/a/b", "a/b", "/metadata/labels/a~1b"),
            (
                Add,
                "/metadata/labels/x/y/z",
                "x/y/z",
                "/metadata/labels/x~1y~1z",
            ),
            (
                Add,
                "/metadata/labels/x~1y/z~0",
                "x/y/z~",
                "/metadata/labels/x~1y~1z~0",
            ),
            (
                Add,
                "/spec/nodeSelector/kubernetes.io/os",
                "kubernetes.io/os",
                "/spec/nodeSelector/kubernetes.io~1os",
            ),
            (
                Add,
                "/spec/selector/example.com/app",
                "example.com/app",
                "/spec/selector/example.com~1app",
            ),
            (
                Add,
                "/spec/containers/0/resources/limits/a.io/gpu",
                "a.io/gpu",
                "/spec/containers/0/resources/limits/a.io~1gpu",
            ),
            (
                Replace,
                "/spec/routes/api/v1/timeout",
                "api/v1",
                "/spec/routes/api~1v1/timeout",
            ),
        ] {
            let expected = format!("write the / in the key {key:?} as ~1: {meant}");
            assert_eq!(advised(op, path), Some(expected));
        }
    }

    #[test]
    fn advice_reports_if_the_escaped_path_also_fails() {
        for (op, path, end) in [
            (
                Add,
                "/metadata/annotations/a.io/b",
                "a.io~1b; also, the object has no /metadata/annotations; add it first, with its content",
            ),
            (
                Replace,
                "/metadata/labels/a.io/b",
                "; also, the object has no /metadata/labels/a.io~1b; use op add",
            ),
            (
                Remove,
                "/metadata/labels/a.io/b",
                "; also, the object has no /metadata/labels/a.io~1b; there is nothing to remove",
            ),
        ] {
            let said = advised(op, path).unwrap();
            assert!(said.ends_with(end), "{said}");
        }
    }

    #[test]
    fn other_path_errors_get_no_advice_about_slashes() {
        for path in [
            "/metadata/annotations/a",
            "/metadata/annotations/a.io~1b",
            "/data/app.yaml/port",
            "/spec/template/spec/replicas",
            "/spec/selector/matchLabels/app",
            "/spec/containers/3/image",
            "/spec/policy/labels/other/name",
        ] {
            assert_eq!(advised(Add, path), None, "{path}");
        }
    }
}
