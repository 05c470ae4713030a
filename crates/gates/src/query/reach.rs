//! How far a query looks back. Ranges, offsets and the subqueries around them add up: `rate(x[5m])[1h:]` reads 65
//! minutes.
//!
//! This is no parser. Stores have their own dialects of PromQL, and only they judge whether a query is valid.

use jiff::SignedDuration;

const DAY: i64 = 86_400_000;
/// The units of a duration, in milliseconds.
const UNITS: [(&str, i64); 8] = [
    ("", 1000),
    ("ms", 1),
    ("s", 1000),
    ("m", 60_000),
    ("h", 3_600_000),
    ("d", DAY),
    ("w", 7 * DAY),
    ("y", 365 * DAY),
];

/// The reach of an expression that is read from left to right, in milliseconds.
#[derive(Default)]
struct Level {
    longest: i64,
    /// That of the last operand, to which a range or an offset may still apply; none after an operator.
    operand: Option<i64>,
}

impl Level {
    fn set_operand(&mut self, reach: i64) {
        self.longest = self.longest.max(reach);
        self.operand = Some(reach);
    }

    fn extend_operand(&mut self, by: i64) {
        self.set_operand(self.operand.unwrap_or(0).saturating_add(by));
    }
}

/// `code` has no strings and no comments. The result is rounded up to whole seconds.
pub(super) fn of_code(code: &str) -> Option<SignedDuration> {
    let code = code.to_ascii_lowercase();
    let (mut level, mut outer, mut rest) = (Level::default(), Vec::new(), code.trim_start());
    while !rest.is_empty() {
        let (token, after) = next_token(rest);
        rest = after;
        match token {
            "(" => outer.push(std::mem::take(&mut level)),
            ")" => {
                let inner = std::mem::replace(&mut level, outer.pop().unwrap_or_default());
                level.set_operand(inner.longest);
            }
            "[" => {
                let (inside, after) = rest.split_once(']')?;
                let range = inside.split(':').next()?.trim();
                level.extend_operand(milliseconds(range)?);
                rest = after;
            }
            "{" => {
                level.set_operand(0);
                rest = skip_past(rest, '}');
            }
            // These may stand between an operand and its range.
            "by" | "without" if rest.starts_with('(') => rest = skip_past(rest, ')'),
            "@" if rest.starts_with(['s', 'e']) => rest = skip_past(rest, ')'),
            "@" => rest = next_token(rest).1,
            "offset" if level.operand.is_some() && rest.starts_with(begins_offset) => {
                let (length, after) = next_token(rest.trim_start_matches(['+', '-', ' ']));
                let length = milliseconds(length)?;
                level.extend_operand(if rest.starts_with('-') { 0 } else { length });
                rest = after;
            }
            _ if token.starts_with(is_in_word) => level.set_operand(0),
            _ => level.operand = None,
        }
        rest = rest.trim_start();
    }
    let longest = outer.iter().fold(level.longest, |a, b| a.max(b.longest));
    Some(SignedDuration::from_secs(
        longest.saturating_add(999) / 1000,
    ))
}

const fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | ':' | '.')
}

/// A metric may be called `offset`, too.
const fn begins_offset(letter: char) -> bool {
    letter.is_ascii_digit() || matches!(letter, '+' | '-' | '(' | '.')
}

/// A word or a single sign, and the text after it.
fn next_token(text: &str) -> (&str, &str) {
    let end = match text.find(|it| !is_in_word(it)) {
        Some(0) => text.chars().next().map_or(0, char::len_utf8),
        end => end.unwrap_or(text.len()),
    };
    let (token, rest) = text.split_at(end);
    (token, rest.trim_start())
}

fn skip_past(text: &str, end: char) -> &str {
    text.split_once(end).map_or("", |(_, rest)| rest)
}

/// Reads a duration such as `1h30m`, `1.5d`, or `300` for seconds.
fn milliseconds(text: &str) -> Option<i64> {
    let is_in_number = |it: char| it.is_ascii_digit() || it == '.';
    let (mut total, mut rest) = (None, text);
    while !rest.is_empty() {
        let (number, after) =
            rest.split_at(rest.find(|it| !is_in_number(it)).unwrap_or(rest.len()));
        let (unit, after) = after.split_at(after.find(is_in_number).unwrap_or(after.len()));
        let (_, factor) = UNITS.iter().find(|(name, _)| *name == unit)?;
        let as_seconds = SignedDuration::try_from_secs_f64(number.parse().ok()?).ok()?;
        let thousandths = i64::try_from(as_seconds.as_millis()).ok()?;
        let part = thousandths.checked_mul(*factor)? / 1000;
        total = Some(part.checked_add(total.unwrap_or(0))?);
        rest = after;
    }
    total
}
