//! Builds JSON pointers from keys, which may contain `/` and `~`.

use json_patch::jsonptr::Token;

/// Appends a key to a pointer.
pub fn push(pointer: &mut String, key: &str) {
    pointer.push('/');
    pointer.push_str(Token::new(key).encoded());
}

/// The pointer to a key of the object at `parent`.
#[must_use]
pub fn child(parent: &str, key: &str) -> String {
    format!("{parent}/{}", Token::new(key).encoded())
}

/// A key as one segment of a pointer.
#[must_use]
pub fn escape(key: &str) -> String {
    Token::new(key).encoded().to_owned()
}

/// The key that a segment names. Users write these, so a stray `~` stands for itself, as in
/// [`serde_json::Value::pointer`]. `jsonptr` would reject it.
#[must_use]
pub fn unescape(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pointer_finds_a_key_with_special_characters() {
        for key in ["a", "example.com/a", "~", "~1", "/~0/", ""] {
            let object = json!({"data": {key: true}});
            assert_eq!(
                object.pointer(&child("/data", key)),
                Some(&json!(true)),
                "{key}"
            );
            assert_eq!(unescape(&escape(key)), key);
        }
    }
}
