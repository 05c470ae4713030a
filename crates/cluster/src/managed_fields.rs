//! Cuts `metadata.managedFields` out of an object's text. Skipping them is cheaper than decoding them.

use std::borrow::Cow;

use serde::de::{DeserializeOwned, IgnoredAny};

use crate::decode::decode_object;

/// Decodes an object whose managed fields the caller does not need. The result may still have them.
pub(crate) fn strip_and_decode<T: DeserializeOwned + 'static>(text: &str) -> serde_json::Result<T> {
    match strip_managed_fields(text) {
        Cow::Borrowed(_) => decode_object(text),
        // An error must have its position in the original text.
        Cow::Owned(short) => decode_object(&short).or_else(|_| decode_object(text)),
    }
}

/// The text with `null` as its managed fields. It stays as it is unless it has an API server's compact form.
fn strip_managed_fields(text: &str) -> Cow<'_, str> {
    let cut = || {
        let fields = seek_to_field(seek_to_field(text, "\"metadata\"")?, "\"managedFields\"")?;
        let before = text.strip_suffix(fields)?;
        Some([before, "null", skip_json_value(fields)?].concat())
    };
    // An object without managed fields needs no parsing here.
    let short = text.contains("\"managedFields\"").then(cut).flatten();
    short.map_or(Cow::Borrowed(text), Cow::Owned)
}

/// The rest of a text that starts with an object, from the value of one of its fields on.
fn seek_to_field<'a>(object: &'a str, quoted_name: &str) -> Option<&'a str> {
    let mut rest = object.strip_prefix('{')?;
    loop {
        let value = skip_json_value(rest)?.strip_prefix(':')?;
        if rest.starts_with(quoted_name) {
            return Some(value);
        }
        rest = skip_json_value(value)?.strip_prefix(',')?;
    }
}

/// The rest of a text after its first JSON value.
fn skip_json_value(text: &str) -> Option<&str> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    text.get(values.byte_offset()..)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn managed_fields_of_the_object_are_cut() {
        for (text, expected) in [
            (
                r#"{"metadata":{"managedFields":[{"fieldsV1":{"f:]}":{}}}]}}"#,
                r#"{"metadata":{"managedFields":null}}"#,
            ),
            (
                r#"{"data":{"metadata":{"managedFields":[1]}},"metadata":{"generation":2,"managedFields":[2],"name":"é"},"spec":1}"#,
                r#"{"data":{"metadata":{"managedFields":[1]}},"metadata":{"generation":2,"managedFields":null,"name":"é"},"spec":1}"#,
            ),
            (
                r#"{"metadata":{"labels":{"managedFields":"\"managedFields\":["},"managedFields":[]}}"#,
                r#"{"metadata":{"labels":{"managedFields":"\"managedFields\":["},"managedFields":null}}"#,
            ),
        ] {
            assert_eq!(strip_managed_fields(text), expected);
        }
    }

    #[test]
    fn other_texts_stay_as_they_are() {
        for text in [
            r#"{"metadata":{"name":"a"},"spec":{"metadata":{"managedFields":[1]}}}"#,
            r#"{"metadata":{"a\"managedFields":[1]},"managedFields":[2]}"#,
            r#"{"metadata2":{"managedFields":[1]}}"#,
            r#"{"metadata":{"managedFields":[1}}"#,
            r#"{"metadata":{"managedFields""#,
            r#"["metadata",{"managedFields":[1]}]"#,
            "",
        ] {
            assert_eq!(strip_managed_fields(text), text);
        }
    }

    #[test]
    fn error_has_its_position_in_the_whole_text() {
        let text = r#"{"metadata":{"managedFields":[{"manager":"kubectl"}]},"spec":tru}"#;
        let expected = serde_json::from_str::<Value>(text).unwrap_err().column();
        assert_eq!(
            strip_and_decode::<Value>(text).unwrap_err().column(),
            expected
        );
    }
}
