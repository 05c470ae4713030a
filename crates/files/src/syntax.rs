//! Explains why a text can't be read, and on which line. No message quotes the text, because it may have Secrets.

use granit_parser::{ErrorKind, ScanError};

/// The maximum number of nested maps and lists.
pub(crate) const DEEPEST: usize = 128;

pub(crate) fn too_deep() -> String {
    format!(
        "maps and lists are nested more than {DEEPEST} levels deep; check the brackets and the indentation"
    )
}

/// Why a text can't be read.
#[derive(Debug, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct SyntaxError {
    pub line: usize,
    pub why: String,
}

impl SyntaxError {
    pub(crate) fn new(line: usize, why: impl Into<String>) -> Self {
        Self {
            line,
            why: why.into(),
        }
    }

    pub(crate) fn of_parser(error: &ScanError, text: &str, first_line: usize) -> Self {
        let mut before = error.marker().line() - 1;
        // The parser names the line on which the value before the tab starts.
        if *error.kind() == ErrorKind::TabInPlainScalar {
            before += lines(text)
                .skip(before)
                .position(is_indented_with_tab)
                .unwrap_or(0);
        }
        let why = match error.kind() {
            ErrorKind::UnknownAnchor => {
                "this alias has no anchor in its document; put a value that starts with * in quotes"
                    .to_owned()
            }
            ErrorKind::UnexpectedCharacter { character } if character.is_control() => {
                "this line has a control character; remove it, and save the file as UTF-8"
                    .to_owned()
            }
            ErrorKind::RecursionLimitExceeded => too_deep(),
            _ => error.info(),
        };
        Self::new(first_line + before, why)
    }

    /// Names a common mistake instead, for which the parser's message would not help. The parser may take a line that
    /// is no YAML for a text, and fail only later.
    pub(crate) fn with_likely_cause(self, text: &str, first_line: usize) -> Self {
        let is_json = text.trim_start().starts_with('{');
        let mut before = (first_line..=self.line).zip(lines(text));
        let found = before.find_map(|(line, text)| {
            let why = if text.starts_with("```") || text.starts_with("~~~") {
                "this is a Markdown fence; remove the fences, and any text around them"
            } else if text.starts_with("<<<<<<<") {
                "this is the mark of a merge conflict; resolve the conflict"
            } else if text.starts_with("//") || is_json && text.trim_start().starts_with("//") {
                "a comment can't start with //; remove it"
            } else if line + 1 >= self.line && text.contains(":\u{a0}") {
                "this line has a no-break space after a colon; use an ordinary space"
            } else if line < self.line || is_json {
                return None;
            } else if is_indented_with_tab(text) {
                "this line is indented with a tab; use spaces"
            } else if text
                .split_once("{{")
                .is_some_and(|it| !it.0.contains(['"', '\'']))
            {
                "this line looks like a template; render it first, or put the value in quotes"
            } else {
                return None;
            };
            Some(Self::new(line, why))
        });
        found.unwrap_or(self)
    }
}

fn is_indented_with_tab(line: &str) -> bool {
    line.trim_start_matches(' ').starts_with('\t')
}

/// The lines of a text, and what follows the last line break. As in an editor, they end at LF, CR LF, or CR alone.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.split("\r\n").flat_map(|it| it.split(['\n', '\r']))
}

/// kubectl ends a line at three more characters than editors and our parser do. It takes CR CR LF for one line break.
pub(crate) fn refuse_odd_line_breaks(text: &str, first_line: usize) -> Result<(), SyntaxError> {
    let (before, why) = if let Some((before, _)) =
        text.split_once(['\u{85}', '\u{2028}', '\u{2029}'])
    {
        (
            before,
            r"kubectl takes an invisible character here for a line break; remove it, or write it as \u0085, \u2028 or \u2029 in double quotes",
        )
    } else if let Some((before, _)) = text.split_once("\r\r\n") {
        (
            before,
            "this line ends with CR twice; save the file with LF or CR LF",
        )
    } else {
        return Ok(());
    };
    Err(SyntaxError::new(
        first_line + lines(before).count() - 1,
        why,
    ))
}
