//! Hides from the library's parser what it would refuse: `has(map['key'])`, and names such as `namespace`, which CEL
//! reserves. They are written in upper case, so that each column stays where it is.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use crate::pattern::constant;

/// The escaped name of the macro `has`.
pub(crate) const HAS: &str = "HAS";

#[rustfmt::skip]
const HIDDEN: [&str; 18] = [
    "has", "as", "break", "const", "continue", "else", "for", "function", "if", "import", "let", "loop", "package",
    "namespace", "return", "var", "void", "while",
];

/// A raw string, another string, a comment, a field, or a name.
static WORD: LazyLock<Regex> = LazyLock::new(|| {
    constant(
        r#"(?sx) (?i:b?r)(?:""".*?""" | '''.*?''' | "[^"]*" | '[^']*')
        | """(?:\\.|[^\\])*?""" | '''(?:\\.|[^\\])*?''' | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*'
        | //[^\n]* | `[^`]*` | \.[\s?]*[0-9A-Za-z_]+ | [0-9A-Za-z_]+"#,
    )
});

pub(crate) fn escape(source: &str) -> Cow<'_, str> {
    WORD.replace_all(source, |word: &Captures<'_>| {
        match HIDDEN.contains(&&word[0]) {
            true => word[0].to_uppercase(),
            false => word[0].to_owned(),
        }
    })
}

/// A name as the expression has it.
pub(crate) fn unescaped(name: &str) -> &str {
    let is_escaped = !name.contains(char::is_lowercase);
    let hidden = HIDDEN
        .into_iter()
        .find(|it| is_escaped && it.eq_ignore_ascii_case(name));
    hidden.unwrap_or(name)
}
