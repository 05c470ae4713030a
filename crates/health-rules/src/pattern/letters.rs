//! Reads the parts of a pattern that stand for one character: letters, escapes and classes.

use std::sync::LazyLock;

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};

/// A result, or what is wrong with the pattern.
pub(super) type PatternResult<T> = Result<T, &'static str>;

const UNKNOWN_ESCAPE: &str = "has an escape that RE2 lacks";
const UNKNOWN_CLASS: &str = "names an unknown class";

/// The few thousand letters that have a case.
static CASED: LazyLock<ClassUnicode> =
    LazyLock::new(|| parse_with_regex_syntax(r"\p{Cased}").unwrap_or_else(ClassUnicode::empty));

/// The rest of a pattern.
pub(super) struct PatternReader<'a> {
    pub rest: &'a str,
    pub ignores_case: bool,
}

impl<'a> PatternReader<'a> {
    pub(crate) fn take_prefix(&mut self, start: &str) -> bool {
        let rest = self.rest.strip_prefix(start);
        rest.map(|rest| self.rest = rest).is_some()
    }

    pub(crate) fn take_char(&mut self) -> Option<char> {
        let letter = self.rest.chars().next()?;
        self.rest = &self.rest[letter.len_utf8()..];
        Some(letter)
    }

    /// Takes the text up to an end mark, and the mark.
    pub(super) fn take_until(&mut self, end: &str) -> Option<&'a str> {
        let (text, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(text)
    }

    /// Takes a letter, an escape or a class in brackets.
    pub(crate) fn parse_class(&mut self) -> PatternResult<ClassUnicode> {
        if self.take_prefix("[") {
            return self.parse_bracketed_class();
        }
        match self.parse_escaped_class()? {
            Some(class) => Ok(class),
            None => self
                .parse_char()
                .map(|letter| self.range_class(letter, letter)),
        }
    }

    pub(crate) fn range_class(&self, first: char, last: char) -> ClassUnicode {
        let class = ClassUnicode::new([ClassUnicodeRange::new(first, last)]);
        self.fold_case_and_negate(class, false)
    }

    /// The other cases join a class before it is negated: `(?i)\W` must not match `k` because of the Kelvin sign.
    fn fold_case_and_negate(&self, mut class: ClassUnicode, is_negated: bool) -> ClassUnicode {
        if self.ignores_case {
            // The library visits each member of a class, and a class can have a million.
            let mut cased = class.clone();
            cased.intersect(&CASED);
            cased.case_fold_simple();
            class.union(&cased);
        }
        if is_negated {
            class.negate();
        }
        class
    }

    fn parse_bracketed_class(&mut self) -> PatternResult<ClassUnicode> {
        let is_negated = self.take_prefix("^");
        // The first item may be `]`.
        let mut class = self.parse_class_item()?;
        while !self.take_prefix("]") {
            class.union(&self.parse_class_item()?);
        }
        if !is_negated {
            return Ok(class);
        }
        // `negate` finds a gap between two ranges that meet at the surrogates.
        let mut others = ClassUnicode::empty();
        others.negate();
        others.difference(&class);
        Ok(others)
    }

    fn parse_class_item(&mut self) -> PatternResult<ClassUnicode> {
        let posix = self.rest.strip_prefix("[:");
        if let Some((name, rest)) = posix.and_then(|it| it.split_once(":]")) {
            self.rest = rest;
            let (name, is_negated) = strip_negation(name);
            let class = posix_class(name).ok_or(UNKNOWN_CLASS)?;
            return Ok(self.fold_case_and_negate(class, is_negated));
        }
        if let Some(class) = self.parse_escaped_class()? {
            return Ok(class);
        }
        let first = self.parse_char()?;
        let is_range = !self.rest.starts_with("-]") && self.take_prefix("-");
        let last = if is_range { self.parse_char()? } else { first };
        (first <= last)
            .then(|| self.range_class(first, last))
            .ok_or("has a range that ends before it starts")
    }

    /// Takes a class such as `\d` or `\p{Greek}`, if one is next. The short ones contain only ASCII.
    fn parse_escaped_class(&mut self) -> PatternResult<Option<ClassUnicode>> {
        let [b'\\', kind, ..] = *self.rest.as_bytes() else {
            return Ok(None);
        };
        if !b"dDsSwWpP".contains(&kind) {
            return Ok(None);
        }
        self.rest = &self.rest[2..];
        let mut is_negated = kind.is_ascii_uppercase();
        let class = match kind.to_ascii_lowercase() {
            b'd' => posix_class("digit"),
            b'w' => posix_class("word"),
            b's' => parse_with_regex_syntax(r"[\t\n\f\r ]"),
            _ => {
                let name = match self.take_prefix("{") {
                    true => self.take_until("}").map(str::to_owned),
                    false => self.take_char().map(String::from),
                };
                let (name, has_caret) = strip_negation(name.as_deref().unwrap_or_default());
                is_negated ^= has_caret;
                unicode_class(name)
            }
        };
        Ok(Some(self.fold_case_and_negate(
            class.ok_or(UNKNOWN_CLASS)?,
            is_negated,
        )))
    }

    fn parse_char(&mut self) -> PatternResult<char> {
        match self.take_char().ok_or("has a [ without a ]")? {
            '\\' => self.parse_escaped_char().ok_or(UNKNOWN_ESCAPE),
            letter => Ok(letter),
        }
    }

    fn parse_escaped_char(&mut self) -> Option<char> {
        let octal = self.rest.chars().take(3).take_while(|it| it.is_digit(8));
        let digits = octal.count();
        // One digit other than 0 would refer to a group.
        if digits > 1 || self.rest.starts_with('0') {
            return self.parse_code_point(digits, 8);
        }
        Some(match self.take_char()? {
            'x' if self.take_prefix("{") => char_from_digits(self.take_until("}")?, 16)?,
            'x' => self.parse_code_point(2, 16)?,
            'a' => '\x07',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            sign if sign.is_ascii() && !sign.is_ascii_alphanumeric() => sign,
            _ => return None,
        })
    }

    fn parse_code_point(&mut self, length: usize, radix: u32) -> Option<char> {
        let (digits, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        char_from_digits(digits, radix)
    }
}

fn char_from_digits(digits: &str, radix: u32) -> Option<char> {
    let code = u32::from_str_radix(digits, radix).ok()?;
    char::from_u32(code).filter(|_| !digits.starts_with('+'))
}

fn strip_negation(name: &str) -> (&str, bool) {
    let bare = name.strip_prefix('^');
    (bare.unwrap_or(name), bare.is_some())
}

fn posix_class(name: &str) -> Option<ClassUnicode> {
    // The library would read an unknown name as a list of letters.
    regex_syntax::ast::ClassAsciiKind::from_name(name)?;
    parse_with_regex_syntax(&format!("[[:{name}:]]"))
}

/// A general category or a script. RE2 has no other properties.
fn unicode_class(name: &str) -> Option<ClassUnicode> {
    let is_plain = |it: char| it.is_ascii_alphabetic() || "_- ".contains(it);
    let of = |property| parse_with_regex_syntax(&format!(r"\p{{{property}={name}}}"));
    name.chars()
        .all(is_plain)
        .then(|| of("gc").or_else(|| of("sc")))?
}

fn parse_with_regex_syntax(class: &str) -> Option<ClassUnicode> {
    match regex_syntax::parse(class).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(class)) => Some(class),
        // A class with one member.
        HirKind::Literal(bytes) => {
            let letters = str::from_utf8(&bytes.0).ok()?.chars();
            let ranges = letters.map(|it| ClassUnicodeRange::new(it, it));
            Some(ClassUnicode::new(ranges))
        }
        _ => None,
    }
}
