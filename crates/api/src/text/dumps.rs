//! Removes the parts of objects that API servers quote in their messages. One Pod template is longer than a message
//! may be, and the cause comes after it.

use super::MARK;

/// What comes before a quoted value, as in `spec.template: Invalid value: {…}: field is immutable`.
const LEADS: [&str; 3] = [
    "Invalid value: ",
    "Unsupported value: ",
    "Duplicate value: ",
];
/// Values of up to this many bytes are kept. That covers every valid name, with its quotes.
const LONGEST: usize = 255;

/// Replaces each long value that an API server has quoted with a "…".
pub fn drop_dumps(message: &mut String) {
    for lead in LEADS {
        let (mut kept, mut rest) = (String::new(), message.as_str());
        while let Some(at) = rest.find(lead) {
            let (before, after) = rest.split_at(at + lead.len());
            kept.push_str(before);
            // Without the end of this value, it is not known where a later one starts.
            let Some(length) = value_length(after) else {
                rest = after;
                break;
            };
            let (value, after) = after.split_at(length);
            if value.len() > LONGEST {
                kept.push(MARK);
            } else {
                kept.push_str(value);
            }
            rest = after;
        }
        *message = kept + rest;
    }
}

/// The length of the value at the start of a text, in JSON or in Go's syntax. None if the text ends inside it.
fn value_length(text: &str) -> Option<usize> {
    let (mut depth, mut is_quoted, mut is_escaped) = (0_usize, false, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' if is_quoted => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b':' | b',' | b';' | b']' | b')' | b'}' if depth == 0 => return Some(at),
            b'{' | b'[' | b'(' => depth += 1,
            b'}' | b']' | b')' => depth -= 1,
            _ => {}
        }
    }
    (depth == 0 && !is_quoted).then_some(text.len())
}

/// Removes the diff that follows the cause if somebody changes the spec of a Pod or a PersistentVolumeClaim. It is a
/// unified diff or, from older servers, a Go struct. Its last line ends with a line break.
pub(super) fn drop_diff(message: &mut String) {
    let Some((cause, rest)) = message.split_once('\n') else {
        return;
    };
    let first = rest.lines().next().unwrap_or_default();
    if let Some((_, after)) = rest.rsplit_once('\n')
        && (first.starts_with("@@ ") || first.ends_with("Spec{"))
    {
        *message = format!("{cause} {MARK}{after}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::shortened;

    #[test]
    fn long_quoted_values_are_removed_and_causes_are_kept() {
        let same = "";
        for (message, expected) in [
            (
                r#"spec.template: Invalid value: {"a":{"b":["LONG"]},"c":null}: field is immutable"#,
                "spec.template: Invalid value: …: field is immutable",
            ),
            (
                r#"x: Invalid value: core.Spec{A:(*int64)(nil), B:map[string]string{"k":"LONG"}}: immutable"#,
                "x: Invalid value: …: immutable",
            ),
            (
                r#"[a: Invalid value: []string{"LONG"}: too long, b: Invalid value: 3: odd, c: Duplicate value: "LONG"]"#,
                "[a: Invalid value: …: too long, b: Invalid value: 3: odd, c: Duplicate value: …]",
            ),
            (
                r#"a: Invalid value: {"run":"echo \"}: \\\" Invalid value: LONG\\"}: no"#,
                "a: Invalid value: …: no",
            ),
            (
                r#"a: Unsupported value: "LONG": supported values: "b""#,
                r#"a: Unsupported value: …: supported values: "b""#,
            ),
            (r#"a: Duplicate value: "LONG""#, "a: Duplicate value: …"),
            (r#"a: Invalid value: "short": must be LONG"#, same),
            (r#"a: Invalid value: {"cut":"LONG"#, same),
            ("a: Invalid value: …: field is immutable", same),
        ] {
            let long = |text: &str| text.replace("LONG", &"é".repeat(200));
            let expected = if expected == same { message } else { expected };
            let mut message = long(message);
            drop_dumps(&mut message);
            assert_eq!(message, long(expected));
        }
    }

    #[test]
    fn cause_between_two_long_values_survives_shortening() {
        let value = format!("{:?}", "v".repeat(300));
        let message = format!("[a: Invalid value: {value}: one, b: Invalid value: {value}: two]");
        assert_eq!(
            shortened(&message, 100),
            "[a: Invalid value: …: one, b: Invalid value: …: two]"
        );
    }

    #[test]
    fn diff_is_removed_only_if_the_message_is_too_long() {
        for start in ["@@ -1,9 +1,9 @@", "\u{a0} core.PersistentVolumeClaimSpec{"] {
            let message = format!("spec is immutable\n{start}\n- a\n+ b\n }}\n; undo it");
            assert_eq!(shortened(&message, 1024), message);
            assert_eq!(shortened(&message, 40), "spec is immutable …; undo it");
        }
    }
}
