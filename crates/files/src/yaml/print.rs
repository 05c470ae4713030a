//! Prints values as YAML.

use serde::{Serialize, Serializer};
use serde_json::Value;

/// A value as YAML that kubectl reads as the same value.
///
/// # Errors
/// The serializer has failed.
pub fn write(value: &Value) -> Result<String, serde_saphyr::ser::Error> {
    write_typed(&ForKubectl(value))
}

/// As [`write`], for fields in their own order. No text of several lines may start with a tab.
///
/// # Errors
/// The value can't be serialized.
pub fn write_typed(value: &impl Serialize) -> Result<String, serde_saphyr::ser::Error> {
    let options = serde_saphyr::ser_options! { folded_wrap_chars: usize::MAX };
    serde_saphyr::to_string_with_options(value, options)
}

/// kubectl refuses a block scalar that starts with a tab, so such a text gets quotes.
struct ForKubectl<'a>(&'a Value);

impl Serialize for ForKubectl<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Array(items) => to.collect_seq(items.iter().map(ForKubectl)),
            Value::Object(fields) => {
                to.collect_map(fields.iter().map(|(key, it)| (key, ForKubectl(it))))
            }
            Value::String(text) if text.trim_start_matches([' ', '\n']).starts_with('\t') => {
                serde_saphyr::DoubleQuoted(text).serialize(to)
            }
            other => other.serialize(to),
        }
    }
}
