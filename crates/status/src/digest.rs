//! SHA-256 digests of content. Two versions are the same if their digests are (docs/development/design.md#digests).

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

/// A SHA-256 digest; written as 64 lower-case hexadecimal digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest([u8; 32]);

impl Digest {
    /// Digest of bytes.
    #[must_use]
    pub fn of_bytes(bytes: &[u8]) -> Self {
        Self(Sha256::digest(bytes).into())
    }

    /// Wraps a SHA-256 hash that was computed elsewhere, for content that does not fit into memory at once.
    #[must_use]
    pub const fn of_hash(hash: [u8; 32]) -> Self {
        Self(hash)
    }

    /// Digest of a JSON value, independent of the order of keys: the hash of the compact text with sorted keys.
    #[must_use]
    pub fn of_json(value: &Value) -> Self {
        let mut hasher = Sha256::new();
        hash_value(&mut hasher, value);
        Self(hasher.finalize().into())
    }

    /// The first hexadecimal digits.
    #[must_use]
    pub fn short(&self, digits: usize) -> String {
        format!("{:.digits$}", self.to_string())
    }

    /// Whether `text` is this digest in hexadecimal.
    #[must_use]
    pub fn is(&self, text: &str) -> bool {
        text.parse() == Ok(*self)
    }
}

fn hash_value(hasher: &mut Sha256, value: &Value) {
    match value {
        Value::Null => hasher.update("null"),
        Value::Bool(true) => hasher.update("true"),
        Value::Bool(false) => hasher.update("false"),
        Value::Number(number) => hasher.update(number.to_string()),
        Value::String(text) => hash_text(hasher, text),
        Value::Array(items) => hash_list(hasher, items),
        Value::Object(fields) => hash_object(hasher, fields),
    }
}

fn hash_text(hasher: &mut Sha256, text: &str) {
    // Neither step can fail: any text is valid JSON content, and a hasher accepts all bytes.
    let _ = serde_json::to_writer(hasher, text);
}

fn hash_list(hasher: &mut Sha256, items: &[Value]) {
    hasher.update("[");
    for (at, item) in items.iter().enumerate() {
        if at > 0 {
            hasher.update(",");
        }
        hash_value(hasher, item);
    }
    hasher.update("]");
}

fn hash_object(hasher: &mut Sha256, fields: &Map<String, Value>) {
    // The keys are sorted here, because whether the map itself is sorted depends on a feature that any crate can
    // enable.
    let mut sorted: Vec<_> = fields.iter().collect();
    sorted.sort_unstable_by_key(|(key, _)| *key);
    hasher.update("{");
    for (at, (key, value)) in sorted.into_iter().enumerate() {
        if at > 0 {
            hasher.update(",");
        }
        hash_text(hasher, key);
        hasher.update(":");
        hash_value(hasher, value);
    }
    hasher.update("}");
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (halves, _) = self.0.as_chunks();
        let mut numbers = halves.iter().map(|half| u128::from_be_bytes(*half));
        numbers.try_for_each(|number| write!(f, "{number:032x}"))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Digest({self})")
    }
}

/// A text that is not a digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidDigest;

impl fmt::Display for InvalidDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a digest has 64 hexadecimal digits")
    }
}

impl std::error::Error for InvalidDigest {}

impl FromStr for Digest {
    type Err = InvalidDigest;

    fn from_str(text: &str) -> Result<Self, InvalidDigest> {
        let digits = text.as_bytes();
        let mut bytes = [0; 32];
        if digits.len() != 2 * bytes.len() {
            return Err(InvalidDigest);
        }
        for (byte, pair) in bytes.iter_mut().zip(digits.chunks_exact(2)) {
            *byte = parse_hex_digit(pair[0])? << 4 | parse_hex_digit(pair[1])?;
        }
        Ok(Self(bytes))
    }
}

/// Only lower case is accepted, so that equal digests are equal texts.
const fn parse_hex_digit(digit: u8) -> Result<u8, InvalidDigest> {
    match digit {
        b'0'..=b'9' => Ok(digit - b'0'),
        b'a'..=b'f' => Ok(digit - b'a' + 10),
        _ => Err(InvalidDigest),
    }
}

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn digests_match_known_sha256_values() {
        let abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(Digest::of_bytes(b"abc").to_string(), abc);
        assert!(Digest::of_bytes(b"abc").is(abc));
        let value = json!({"b": [1, null, true], "a": "x\n\"é"});
        let text = r#"{"a":"x\n\"é","b":[1,null,true]}"#;
        assert_eq!(Digest::of_json(&value), Digest::of_bytes(text.as_bytes()));
    }

    #[test]
    fn digest_parser_requires_64_lower_case_hex_digits() {
        let good = Digest::of_bytes(b"").to_string();
        let long = format!("{good}0");
        for bad in ["", "abc", &good[1..], &long, &good.to_uppercase()] {
            assert_eq!(bad.parse::<Digest>(), Err(InvalidDigest), "{bad}");
        }
        assert_eq!(
            format!("{:?}", Digest::of_bytes(b"")),
            format!("Digest({good})")
        );
    }

    proptest! {
        #[test]
        fn digest_round_trips_through_text_and_json(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            let digest = Digest::of_bytes(&bytes);
            prop_assert_eq!(digest.to_string().parse(), Ok(digest));
            let json = serde_json::to_string(&digest).unwrap();
            prop_assert_eq!(serde_json::from_str::<Digest>(&json).unwrap(), digest);
        }

        #[test]
        fn json_digest_hashes_the_text_with_sorted_keys(
            fields in proptest::collection::btree_map(".{0,6}", ".{0,6}", 0..6),
        ) {
            let backwards: Map<String, Value> =
                fields.iter().rev().map(|(k, v)| (k.clone(), json!(v))).collect();
            let text = serde_json::to_string(&fields).unwrap();
            prop_assert_eq!(
                Digest::of_json(&Value::Object(backwards)),
                Digest::of_bytes(text.as_bytes())
            );
        }
    }
}
