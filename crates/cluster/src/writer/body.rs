//! The body of a create or a replace. It stays text, because a tree of JSON values costs more than the request.

use std::collections::BTreeMap;

use kube::Resource;
use kube::core::ObjectMeta;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use crate::error::ApiError;

/// An object with its type, which the API server requires and typed structs may omit.
pub(super) struct WriteBody<'a> {
    pub(super) metadata: &'a ObjectMeta,
    pub(super) text: String,
}

impl<'a> WriteBody<'a> {
    pub(super) fn of<K: Resource + Serialize>(
        object: &'a K,
        kind: &K::DynamicType,
    ) -> Result<Self, ApiError> {
        let text = serde_json::to_string(object)
            .and_then(|text| ensure_type_meta(text, &K::api_version(kind), &K::kind(kind)));
        Ok(Self {
            metadata: object.meta(),
            text: text.map_err(|error| ApiError::Rejected(error.to_string()))?,
        })
    }
}

fn ensure_type_meta(object: String, api_version: &str, kind: &str) -> serde_json::Result<String> {
    // Most types write these fields first.
    let start = [
        r#"{"apiVersion":""#,
        api_version,
        r#"","kind":""#,
        kind,
        r#"","#,
    ];
    if start
        .into_iter()
        .try_fold(&*object, str::strip_prefix)
        .is_some()
    {
        return Ok(object);
    }
    let (api_version, kind) = (to_raw_value(api_version)?, to_raw_value(kind)?);
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_str(&object)
        // The decoder's message could quote the content.
        .map_err(|_| serde::ser::Error::custom("it is not an object"))?;
    fields.insert("apiVersion".to_owned(), &api_version);
    fields.insert("kind".to_owned(), &kind);
    serde_json::to_string(&fields)
}

#[cfg(test)]
mod tests {
    use super::ensure_type_meta;

    #[test]
    fn api_version_and_kind_are_set_only_at_the_top_level() {
        let expected = r#"{"apiVersion":"v1","kind":"A","spec":{"kind":"B"}}"#;
        for object in [
            r#"{"spec":{"kind":"B"}}"#,
            r#"{"spec":{"kind":"B"},"kind":"C","apiVersion":"v2"}"#,
        ] {
            assert_eq!(
                ensure_type_meta(object.to_owned(), "v1", "A").unwrap(),
                expected
            );
        }
        let error = ensure_type_meta(r#""secret""#.to_owned(), "v1", "A").unwrap_err();
        assert_eq!(error.to_string(), "it is not an object");
    }
}
