//! The key `headers` of a Secret: a YAML or JSON map, as in Flux. An error never quotes it.

use std::collections::BTreeMap;

use http::{HeaderMap, HeaderName, HeaderValue};
use serde_saphyr::options::DuplicateKeyPolicy;
use windlass_gates::check::is_reserved_header;

const FORM: &str = "headers must have one header per line, such as X-Scope-OrgID: team";

pub(super) fn parse(bytes: &[u8]) -> Result<HeaderMap, String> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::LastWins,
        null_as_string: true,
    };
    // Reading texts keeps values such as 0123 or 1.10 as they are.
    let entries: Option<BTreeMap<String, String>> =
        serde_saphyr::from_str_with_options(&windlass_files::text(bytes), options)
            .map_err(|_| FORM)?;
    let mut headers = HeaderMap::new();
    for (name, value) in entries.unwrap_or_default() {
        let name = HeaderName::try_from(name).map_err(|_| FORM)?;
        // A receiver may insist on another type for the same JSON.
        if is_reserved_header(name.as_str()) && name != http::header::CONTENT_TYPE {
            return Err(format!("headers can't set {name}; remove it"));
        }
        headers.insert(name, sensitive_header_value(value.trim()).ok_or(FORM)?);
    }
    Ok(headers)
}

/// A header's value that no log shows; none if the text can't be one.
pub(crate) fn sensitive_header_value(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_a_map_in_yaml_or_json_and_errors_do_not_quote_them() {
        for (text, expected) in [
            ("", ""),
            (
                "X-A: b\nAuthorization: Bearer c\n",
                "authorization=Bearer c,x-a=b",
            ),
            (
                "\u{feff}X-A: 0123\r\nX-B: 1.10\r\nX-C: true",
                "x-a=0123,x-b=1.10,x-c=true",
            ),
            ("{\n\t\"X-A\": \"a|b\",\n\t\"X-B\": 7\n}", "x-a=a|b,x-b=7"),
            ("X-A=private", FORM),
            ("X-A: [private]", FORM),
            ("private word: b", FORM),
            ("X-A: \"private\\nX-B: c\"", FORM),
            ("Host: private", "headers can't set host; remove it"),
        ] {
            let found = parse(text.as_bytes()).map(|headers| {
                let all = headers
                    .iter()
                    .map(|(name, value)| format!("{name}={}", value.to_str().unwrap()));
                all.collect::<Vec<_>>().join(",")
            });
            assert_eq!(found.unwrap_or_else(|why| why), expected, "{text}");
        }
    }
}
