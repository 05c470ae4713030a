//! Explains why a text can't be parsed, and on which line. No message quotes the text, because it may have Secrets.

use std::cell::Cell;
use std::fmt;

use crate::yaml;

pub(super) struct SyntaxError {
    pub line: usize,
    pub why: String,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.why)
    }
}

/// The offsets at which lines end. As in an editor, that is at LF, CR LF, or CR alone.
pub(super) fn line_breaks(text: &str) -> impl Iterator<Item = usize> {
    let all = text.match_indices(['\n', '\r']).map(|it| it.0);
    all.filter(|at| !text.get(*at..).is_some_and(|it| it.starts_with("\r\n")))
}

/// The lines between the [`line_breaks`].
pub(super) fn lines(text: &str) -> impl Iterator<Item = &str> {
    let text = text.strip_suffix('\r').unwrap_or(text);
    text.lines().flat_map(|it| it.split('\r'))
}

/// A YAML document that the parser has rejected.
pub(super) struct RejectedDocument<'a> {
    pub text: &'a str,
    pub first_line: usize,
    /// The line on which its content starts.
    pub content_line: usize,
}

impl RejectedDocument<'_> {
    /// `largest` is the limit for aliases.
    pub(super) fn explain(&self, error: &yaml_serde::Error, largest: usize) -> SyntaxError {
        let reported = error
            .location()
            .map(|it| self.line_in_editor(self.first_line + it.line() - 1));
        let reported = reported.unwrap_or_default().max(self.content_line);
        if let Some(why) = yaml::exceeded_limit(error, largest) {
            return SyntaxError {
                line: reported,
                why,
            };
        }
        let message = self.message_with_lines_of_file(error, largest);
        let line = self.corrected_line(&message).unwrap_or(reported);
        let line = line.min(self.lines().last().map_or(line, |it| it.0));
        self.foreign_line(line).unwrap_or_else(|| {
            let text = self.lines().find(|it| it.0 == line).unwrap_or_default().1;
            let why = plain_cause(text, &message).map_or(message, str::to_owned);
            SyntaxError { line, why }
        })
    }

    fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        (self.first_line..).zip(lines(self.text))
    }

    /// The parser also starts a new line after three Unicode characters.
    fn line_in_editor(&self, parsed: usize) -> usize {
        let mut extra = 0;
        for (line, text) in self.lines() {
            extra += text.matches(['\u{85}', '\u{2028}', '\u{2029}']).count();
            if line + extra >= parsed {
                return line.min(parsed);
            }
        }
        parsed - extra
    }

    /// The parser counts the lines of the document. After as many empty lines as precede it, it counts those of the file.
    fn message_with_lines_of_file(&self, error: &yaml_serde::Error, largest: usize) -> String {
        let padded = "\n".repeat(self.first_line - 1) + self.text;
        let again = yaml::read(&padded, &Cell::new(largest)).err();
        let message = again.as_ref().unwrap_or(error).to_string();
        let renumber = |part: &str| {
            let (number, rest) = part.split_once(" column ")?;
            let line = self.line_in_editor(number.parse().ok()?);
            Some(format!("{line} column {rest}"))
        };
        let parts = message.split(" at line ");
        Vec::from_iter(parts.map(|it| renumber(it).unwrap_or_else(|| it.to_owned())))
            .join(" at line ")
    }

    /// The parser notices a missing colon or quote only on a later line, and gives a control character no line.
    fn corrected_line(&self, message: &str) -> Option<usize> {
        if message.starts_with(CONTROL) {
            let is_refused = |c: char| c.is_control() && !"\t\r\u{85}".contains(c);
            return Some(self.lines().find(|it| it.1.contains(is_refused))?.0);
        }
        let starts = ["a simple key at line ", "a quoted scalar at line "];
        let (_, rest) = starts.iter().find_map(|it| message.split_once(it))?;
        rest.split(' ').next()?.parse().ok()
    }

    /// A line that is no YAML, up to the error. The parser may take it for a text, and fail only later.
    fn foreign_line(&self, last: usize) -> Option<SyntaxError> {
        let is_json = self.text.trim_start().starts_with('{');
        let mut lines = self.lines().take_while(|it| it.0 <= last);
        lines.find_map(|(line, text)| {
            let why = if text.starts_with("```") || text.starts_with("~~~") {
                "this is a Markdown fence; remove the fences, and any text around them"
            } else if text.starts_with("<<<<<<<") {
                "this is the mark of a merge conflict; resolve the conflict"
            } else if text.starts_with("//") || is_json && text.trim_start().starts_with("//") {
                "a comment can't start with //; remove it"
            } else if line + 1 >= last && text.contains(":\u{a0}") {
                "this line has a no-break space after a colon; use an ordinary space"
            } else {
                return None;
            };
            let why = why.to_owned();
            Some(SyntaxError { line, why })
        })
    }
}

/// The start of the parser's message about a control character.
const CONTROL: &str = "control characters";

/// The cause of a common mistake on a line, for which the parser's message would not help.
fn plain_cause(line: &str, message: &str) -> Option<&'static str> {
    let mut indentation = line.chars().take_while(|c| c.is_whitespace());
    if message.starts_with(CONTROL) {
        Some("this line has a control character; remove it, and save the file as UTF-8")
    } else if indentation.any(|c| c == '\t') {
        Some("this line is indented with a tab; use spaces")
    } else if line
        .split_once("{{")
        .is_some_and(|it| !it.0.contains(['"', '\'']))
    {
        Some("this line looks like a template; render it first, or put the value in quotes")
    } else if message.contains("invalid type: enum") {
        Some("YAML tags are not supported; put a value that starts with ! in quotes")
    } else if message.contains("invalid value: string") {
        Some("the value doesn't fit its YAML tag")
    } else if message.starts_with("unknown anchor") {
        Some("this alias has no anchor in its document; put a value that starts with * in quotes")
    } else {
        None
    }
}

/// Where a text had bytes of another encoding. Comments may have them, so these come last.
pub(super) fn encoding_error(text: &str) -> SyntaxError {
    let before_each = || {
        let lines = (1..).zip(lines(text));
        lines.filter_map(|(line, text)| {
            Some((line, text.split_once(char::REPLACEMENT_CHARACTER)?.0))
        })
    };
    let is_comment = |before: &str| before.starts_with('#') || before.contains(" #");
    let found = before_each().find(|it| !is_comment(it.1));
    SyntaxError {
        line: found.or_else(|| before_each().next()).map_or(1, |it| it.0),
        why: "this line is not UTF-8 or UTF-16 text; save the file as UTF-8".to_owned(),
    }
}
