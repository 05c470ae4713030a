//! Splits an expression into tokens.

use crate::value::Value;

/// Longer symbols come first.
#[rustfmt::skip]
const SYMBOLS: [&str; 24] = [
    "&&", "||", "==", "!=", "<=", ">=", "<", ">", "+", "-", "*", "/", "%", "!", "?", ":", ".", ",",
    "(", ")", "[", "]", "{", "}",
];

#[derive(Clone, Copy, Debug)]
enum QuotedLiteralKind {
    String,
    Bytes,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum CelToken<'a> {
    /// An operator or a bracket.
    Symbol(&'static str),
    Name(&'a str),
    /// The name of a field, in backticks.
    Quoted(&'a str),
    /// An int without its sign. The smallest int has no positive counterpart.
    Int(u64),
    Literal(Value),
}

/// A token or a mistake, and the number of bytes that it takes.
type ScanResult<'a> = Result<(CelToken<'a>, usize), &'static str>;

/// The tokens of a text, with their offsets.
pub(crate) fn tokenize(source: &str) -> Result<Vec<(CelToken<'_>, usize)>, String> {
    let (mut tokens, mut rest) = (Vec::new(), source.trim_start());
    while !rest.is_empty() {
        let offset = source.len() - rest.len();
        let length = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else {
            let (token, length) =
                scan_token(rest).map_err(|why| message_with_position(source, offset, why))?;
            tokens.push((token, offset));
            length
        };
        rest = rest[length..].trim_start();
    }
    Ok(tokens)
}

/// A message that starts with a position in the text.
pub(crate) fn message_with_position(source: &str, offset: usize, why: &str) -> String {
    let lines = || source[..offset].split('\n');
    let column = lines().next_back().map_or(0, |line| line.chars().count()) + 1;
    format!("line {}, column {column}: {why}", lines().count())
}

/// The length of the start of a text whose characters all pass a test.
fn matching_prefix_len(text: &str, test: impl Fn(char) -> bool) -> usize {
    text.find(|letter| !test(letter)).unwrap_or(text.len())
}

fn scan_token(rest: &str) -> ScanResult<'_> {
    let digits = rest.strip_prefix('.').unwrap_or(rest);
    if digits.starts_with(|it: char| it.is_ascii_digit()) {
        return scan_number(rest);
    }
    if let Some(name) = rest.strip_prefix('`') {
        return scan_quoted_name(name);
    }
    let (word, after) = rest.split_at(matching_prefix_len(rest, |it| {
        it.is_ascii_alphanumeric() || it == '_'
    }));
    if after.starts_with(['\'', '"']) {
        let prefix = match word.to_ascii_lowercase().as_str() {
            "" => Some((QuotedLiteralKind::String, false)),
            "r" => Some((QuotedLiteralKind::String, true)),
            "b" => Some((QuotedLiteralKind::Bytes, false)),
            "br" | "rb" => Some((QuotedLiteralKind::Bytes, true)),
            _ => None,
        };
        if let Some((kind, is_raw)) = prefix {
            return scan_quoted_literal(after, kind, is_raw)
                .map(|(token, length)| (token, word.len() + length));
        }
    }
    let token = match word {
        "" => {
            let symbol = SYMBOLS.into_iter().find(|it| rest.starts_with(it));
            let symbol = symbol.ok_or("this character is not part of CEL")?;
            return Ok((CelToken::Symbol(symbol), symbol.len()));
        }
        "in" => CelToken::Symbol("in"),
        "true" | "false" => CelToken::Literal(Value::Bool(word == "true")),
        "null" => CelToken::Literal(Value::Null),
        name => CelToken::Name(name),
    };
    Ok((token, word.len()))
}

/// `rest` starts after the first backtick.
fn scan_quoted_name(rest: &str) -> ScanResult<'_> {
    let (name, after) = rest.split_at(matching_prefix_len(rest, |it| {
        it.is_ascii_alphanumeric() || "_.-/ ".contains(it)
    }));
    match !name.is_empty() && after.starts_with('`') {
        true => Ok((CelToken::Quoted(name), name.len() + 2)),
        false => Err("this name in backticks is invalid; write the field as ['name']"),
    }
}

fn scan_number(rest: &str) -> ScanResult<'_> {
    const INVALID: &str = "this number is invalid or too large";
    let (start, radix) = if rest.starts_with("0x") {
        (2, 16)
    } else {
        (0, 10)
    };
    let digits = |from: usize| from + matching_prefix_len(&rest[from..], |it| it.is_digit(radix));
    let whole = digits(start);
    let mut end = whole;
    for marks in [&["."][..], &["e+", "e-", "E+", "E-", "e", "E"]] {
        let mark = marks
            .iter()
            .find(|it| radix == 10 && rest[end..].starts_with(**it));
        let from = mark.map(|mark| end + mark.len());
        end = from
            .filter(|from| digits(*from) > *from)
            .map_or(end, digits);
    }
    if end > whole {
        let value = rest[..end].parse().ok().filter(|it: &f64| it.is_finite());
        return Ok((CelToken::Literal(Value::Double(value.ok_or(INVALID)?)), end));
    }
    let value = u64::from_str_radix(&rest[start..end], radix).map_err(|_| INVALID)?;
    Ok(match rest[end..].starts_with(['u', 'U']) {
        true => (CelToken::Literal(Value::Uint(value)), end + 1),
        false => (CelToken::Int(value), end),
    })
}

/// Reads a string or bytes. `text` starts with the quote.
fn scan_quoted_literal(text: &str, kind: QuotedLiteralKind, is_raw: bool) -> ScanResult<'_> {
    let is_long = text.starts_with("'''") || text.starts_with("\"\"\"");
    let (quotes, mut rest) = text.split_at(if is_long { 3 } else { 1 });
    let mut bytes = Vec::new();
    while !rest.starts_with(quotes) {
        let letter = rest
            .chars()
            .next()
            .filter(|it| is_long || !"\r\n".contains(*it));
        let letter = letter.ok_or("this string has no closing quote")?;
        let (plain, after) = rest.split_at(letter.len_utf8());
        rest = if letter == '\\' && !is_raw {
            let why =
                "this string has an unknown escape; write \\\\ for a backslash, or use r'...'";
            unescape(after, kind, &mut bytes).ok_or(why)?
        } else {
            bytes.extend(plain.as_bytes());
            after
        };
    }
    let value = match kind {
        QuotedLiteralKind::String => String::from_utf8_lossy(&bytes).into_owned().into(),
        QuotedLiteralKind::Bytes => Value::Bytes(bytes.into()),
    };
    Ok((
        CelToken::Literal(value),
        text.len() - rest.len() + quotes.len(),
    ))
}

/// Appends the meaning of the text after a backslash, and returns the rest of it.
fn unescape<'a>(text: &'a str, kind: QuotedLiteralKind, bytes: &mut Vec<u8>) -> Option<&'a str> {
    let first = text.chars().next()?;
    let (digits, radix) = match first {
        'x' | 'X' => (1..3, 16),
        'u' | 'U' if matches!(kind, QuotedLiteralKind::Bytes) => return None,
        'u' => (1..5, 16),
        'U' => (1..9, 16),
        '0'..='3' => (0..3, 8),
        _ => {
            let index = "abfnrtv\"'\\?`".find(first)?;
            bytes.push(b"\x07\x08\x0c\n\r\t\x0b\"'\\?`"[index]);
            return Some(&text[1..]);
        }
    };
    let number = text.get(digits.clone()).filter(|it| !it.starts_with('+'))?;
    let code = u32::from_str_radix(number, radix).ok()?;
    match kind {
        QuotedLiteralKind::String => bytes.extend(char::from_u32(code)?.to_string().as_bytes()),
        QuotedLiteralKind::Bytes => bytes.push(code.try_into().ok()?),
    }
    Some(&text[digits.end..])
}
