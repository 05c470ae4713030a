//! How far a query looks back. Ranges, offsets and the subqueries around them add up: `rate(x[5m])[1h:]` reads 65
//! minutes.
//!
//! This is no parser. Stores have their own dialects of PromQL, and only they judge whether a query is valid.

use jiff::SignedDuration;
use windlass_status::duration::parse_promql;

/// Prometheus has no longer duration.
const LONGEST: SignedDuration = SignedDuration::from_nanos(i64::MAX);

/// The reach of an expression that is read from left to right.
#[derive(Default)]
struct Level {
    longest: SignedDuration,
    /// That of the last operand, to which a range or an offset may still apply; none after an operator.
    operand: Option<SignedDuration>,
}

impl Level {
    fn set_operand(&mut self, reach: SignedDuration) {
        self.longest = self.longest.max(reach);
        self.operand = Some(reach);
    }

    fn extend_operand(&mut self, by: SignedDuration) {
        self.set_operand(self.operand.unwrap_or_default().saturating_add(by));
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
                level.extend_operand(parse_promql(range)?);
                rest = after;
            }
            "{" => {
                level.set_operand(SignedDuration::ZERO);
                rest = skip_past(rest, '}');
            }
            // These may stand between an operand and its range.
            "by" | "without" if rest.starts_with('(') => rest = skip_past(rest, ')'),
            "@" if rest.starts_with(['s', 'e']) => rest = skip_past(rest, ')'),
            "@" => rest = next_token(rest).1,
            "offset" if level.operand.is_some() && rest.starts_with(begins_offset) => {
                let (length, after) = next_token(rest.trim_start_matches(['+', '-', ' ']));
                let length = parse_promql(length)?;
                if !rest.starts_with('-') {
                    level.extend_operand(length);
                }
                rest = after;
            }
            _ if token.starts_with(is_in_word) => level.set_operand(SignedDuration::ZERO),
            _ => level.operand = None,
        }
        rest = rest.trim_start();
    }
    let longest = outer.iter().fold(level.longest, |a, b| a.max(b.longest));
    let rest = i64::from(longest.subsec_nanos() > 0);
    (longest <= LONGEST).then(|| SignedDuration::from_secs(longest.as_secs() + rest))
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
