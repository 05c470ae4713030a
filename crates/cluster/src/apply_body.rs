//! The body of a server-side apply. The API server parses it as YAML, even if it is JSON.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write;

use kube::core::{ApiResource, DynamicObject, ObjectMeta};
use serde::Serialize;
use serde_json::Value;

use crate::error::ApiError;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ApplyBody<'a> {
    api_version: &'a str,
    kind: &'a str,
    metadata: &'a ObjectMeta,
    #[serde(flatten)]
    rest: BTreeMap<&'a str, &'a Value>,
}

/// The text of an object, with the type of `kind`.
pub(crate) fn serialize_object(
    kind: &ApiResource,
    object: &DynamicObject,
) -> Result<String, ApiError> {
    let mut metadata = Cow::Borrowed(&object.metadata);
    // The server rejects an apply that contains managedFields.
    if metadata.managed_fields.is_some() {
        metadata.to_mut().managed_fields = None;
    }
    let fields = object.data.as_object().into_iter().flatten();
    let rest = fields
        .map(|(name, value)| (name.as_str(), value))
        .filter(|(name, _)| !["apiVersion", "kind", "metadata"].contains(name));
    let body = ApplyBody {
        api_version: &kind.api_version,
        kind: &kind.kind,
        metadata: &metadata,
        rest: rest.collect(),
    };
    let json =
        serde_json::to_string(&body).map_err(|error| ApiError::Rejected(error.to_string()))?;
    let is_plain = json.is_ascii() && !json.contains('\u{7f}');
    Ok(if is_plain {
        json
    } else {
        escape_for_yaml(&json)
    })
}

/// Escapes characters that JSON allows in a text but that YAML treats as line breaks or rejects.
fn escape_for_yaml(json: &str) -> String {
    let mut body = String::with_capacity(json.len());
    for character in json.chars() {
        match character {
            '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{fffe}' | '\u{ffff}' => {
                // Writing to a string can't fail.
                let _ = write!(body, "\\u{:04x}", u32::from(character));
            }
            other => body.push(other),
        }
    }
    body
}

#[cfg(test)]
mod tests {
    use kube::core::GroupVersionKind;
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_characters_that_break_yaml_are_escaped() {
        for (text, expected) in [
            ("plain ä 漢 🚢 \u{a0}", "\"plain ä 漢 🚢 \u{a0}\""),
            ("a\u{85}b", r#""a\u0085b""#),
            ("\u{7f}\u{80}\u{9f}", r#""\u007f\u0080\u009f""#),
            (
                "\u{2027}\u{2028}\u{2029}\u{202a}",
                "\"\u{2027}\\u2028\\u2029\u{202a}\"",
            ),
            ("\u{fffd}\u{fffe}\u{ffff}", "\"\u{fffd}\\ufffe\\uffff\""),
        ] {
            assert_eq!(escape_for_yaml(&Value::from(text).to_string()), expected);
        }
    }

    #[test]
    fn body_has_the_type_of_the_kind_and_no_managed_fields() {
        let object = json!({"apiVersion": "v2", "kind": "B", "data": {"a": "\u{7f}", "kind": "C"},
            "metadata": {"name": "a", "managedFields": [{"manager": "kubectl"}]}});
        let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", "A"));
        assert_eq!(
            serialize_object(&kind, &serde_json::from_value(object).unwrap()).unwrap(),
            r#"{"apiVersion":"v1","kind":"A","metadata":{"name":"a"},"data":{"a":"\u007f","kind":"C"}}"#
        );
    }

    proptest! {
        #[test]
        fn escaping_preserves_the_json_value(text in any::<String>()) {
            let json = Value::from(text);
            let read: Value = serde_json::from_str(&escape_for_yaml(&json.to_string())).unwrap();
            prop_assert_eq!(read, json);
        }
    }
}
