//! Schemas that can't be derived from a Rust type: an object of any kind, and an integer of any size.

use std::borrow::Cow;
use std::io;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// An embedded object of any kind: kept byte for byte as JSON, never interpreted by the schema.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(transparent)]
pub struct RawObject(pub serde_json::Value);

impl JsonSchema for RawObject {
    fn schema_name() -> Cow<'static, str> {
        "RawObject".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "object",
            "x-kubernetes-preserve-unknown-fields": true,
            "x-kubernetes-embedded-resource": true,
        })
    }
}

/// A JSON value of any type.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(transparent)]
pub struct RawValue(pub serde_json::Value);

impl JsonSchema for RawValue {
    fn schema_name() -> Cow<'static, str> {
        "RawValue".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "x-kubernetes-preserve-unknown-fields": true })
    }
}

/// How many bytes an API server stores for a part of a custom resource as JSON. Go writes `<`, `>`, `&` and Unicode's two line
/// separators as `\u003c` and the like.
#[must_use]
pub fn stored_size(value: &impl Serialize) -> usize {
    let mut size = ByteCounter(0);
    match serde_json::to_writer(&mut size, value) {
        Ok(()) => size.0,
        // A value that can't be serialized never fits. Sums of a few thousand of these do not overflow.
        Err(_) => usize::MAX >> 16,
    }
}

struct ByteCounter(usize);

impl io::Write for ByteCounter {
    // Inline this, because this crate is optimised less than its callers.
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        let mut rest = bytes;
        while let [byte, after @ ..] = rest {
            match (byte, after) {
                (b'<' | b'>' | b'&', _) => self.0 += 5,
                (0xE2, [0x80, 0xA8 | 0xA9, ..]) => self.0 += 3,
                _ => {}
            }
            rest = after;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Schema of a JSON object with arbitrary fields.
pub(crate) fn any_object_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true })
}

/// Removes the format from an integer's schema, because Go's `int` has none.
pub(crate) fn remove_integer_format(schema: &mut Schema) {
    schema.remove("format");
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn stored_size_matches_the_json_encoding_of_go() {
        for (value, stored) in [
            (json!({"a": [1, true, null]}), r#"{"a":[1,true,null]}"#),
            (
                json!("a < b && c > é"),
                r#""a \u003c b \u0026\u0026 c \u003e é""#,
            ),
            (
                json!({"<": "\u{2028}\u{2029}\n"}),
                r#"{"\u003c":"\u2028\u2029\n"}"#,
            ),
        ] {
            assert_eq!(stored_size(&value), stored.len(), "{value}");
        }
    }
}
