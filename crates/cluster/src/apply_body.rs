//! The body of a server-side apply. The API server parses it as YAML, even if it is JSON.

use std::fmt::Write;

/// Escapes characters that JSON allows in a text but that YAML treats as line breaks or rejects.
pub(crate) fn escaped(json: &str) -> String {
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
    use proptest::prelude::*;
    use serde_json::Value;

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
            assert_eq!(escaped(&Value::from(text).to_string()), expected);
        }
    }

    proptest! {
        #[test]
        fn escaping_preserves_the_json_value(text in any::<String>()) {
            let json = Value::from(text);
            let read: Value = serde_json::from_str(&escaped(&json.to_string())).unwrap();
            prop_assert_eq!(read, json);
        }
    }
}
