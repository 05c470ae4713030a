//! The variables in a PromQL query.
//!
//! A variable must be inside a quoted string, and its value is escaped for that string. After `=~` and `!~`, it is
//! also escaped as a regular expression. So no value can change the structure of a query. `$${` is the text `${`.

mod reach;

use jiff::SignedDuration;

use crate::variables::{CheckVariable, CheckVariableValues};

/// A query with variables.
#[derive(Debug)]
pub(crate) struct Query {
    parts: Vec<QuerySegment>,
}

#[derive(Debug)]
enum QuerySegment {
    Text(String),
    Variable(CheckVariable, PromQlStringLiteral),
}

/// The quoted string around a variable.
#[derive(Clone, Copy, Debug)]
struct PromQlStringLiteral {
    quote: char,
    is_regex: bool,
}

/// Where a scan of PromQL is.
#[derive(Clone, Copy)]
enum PromQlScanState {
    /// Outside strings and comments. `after_tilde`: the last token ended with `~`.
    Code {
        after_tilde: bool,
    },
    Comment {
        after_tilde: bool,
    },
    Quoted(PromQlStringLiteral),
    /// After a backslash in a string.
    Escape(PromQlStringLiteral),
}

impl PromQlScanState {
    const fn next_state(self, letter: char) -> Self {
        match (self, letter) {
            (Self::Code { after_tilde }, '"' | '\'' | '`') => Self::Quoted(PromQlStringLiteral {
                quote: letter,
                is_regex: after_tilde,
            }),
            (Self::Code { after_tilde }, '#') => Self::Comment { after_tilde },
            (Self::Code { .. }, _) if !letter.is_whitespace() => Self::Code {
                after_tilde: letter == '~',
            },
            (Self::Comment { after_tilde }, '\n' | '\r') => Self::Code { after_tilde },
            (Self::Quoted(literal), _) if letter == literal.quote => {
                Self::Code { after_tilde: false }
            }
            (Self::Quoted(literal), '\\') if literal.quote != '`' => Self::Escape(literal),
            (Self::Escape(literal), _) => Self::Quoted(literal),
            _ => self,
        }
    }
}

impl Query {
    /// Finds the variables.
    ///
    /// # Errors
    /// The query is blank, or has an open string or a variable that is unknown or outside a string.
    pub(crate) fn new(text: &str) -> Result<Self, String> {
        Self::parse(text).map_err(|why| format!("query {why}"))
    }

    /// An error continues a sentence that begins with the name of the field.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.trim().is_empty() {
            return Err("is empty".to_owned());
        }
        let mut place = PromQlScanState::Code { after_tilde: false };
        let (mut parts, mut plain, mut rest) = (Vec::new(), String::new(), text);
        while let Some(letter) = rest.chars().next() {
            if let Some(after) = rest.strip_prefix("$${") {
                plain.push_str("${");
                rest = after;
            } else if rest.starts_with("${") && !matches!(place, PromQlScanState::Comment { .. }) {
                let (name, after) = rest[2..]
                    .split_once('}')
                    .ok_or("has a variable without a closing brace")?;
                if matches!(place, PromQlScanState::Escape(_)) {
                    return Err(format!(
                        "has ${{{name}}} after a backslash; remove the backslash"
                    ));
                }
                let PromQlScanState::Quoted(literal) = place else {
                    return Err(format!(
                        "has ${{{name}}} outside a quoted string; write \"${{{name}}}\""
                    ));
                };
                parts.push(QuerySegment::Text(std::mem::take(&mut plain)));
                parts.push(QuerySegment::Variable(CheckVariable::new(name)?, literal));
                rest = after;
                continue;
            } else {
                plain.push(letter);
                rest = &rest[letter.len_utf8()..];
            }
            place = place.next_state(letter);
        }
        if matches!(
            place,
            PromQlScanState::Quoted(_) | PromQlScanState::Escape(_)
        ) {
            return Err("has a string without a closing quote".to_owned());
        }
        parts.push(QuerySegment::Text(plain));
        Ok(Self { parts })
    }

    /// Whether the query has a variable of the cluster, so that it is asked for each one.
    #[must_use]
    pub(crate) fn is_per_cluster(&self) -> bool {
        let mut parts = self.parts.iter();
        parts.any(|part| matches!(part, QuerySegment::Variable(it, _) if it.is_per_cluster()))
    }

    /// How far it looks back, in whole seconds; none if it has a duration that can't be read.
    pub(crate) fn reach(&self) -> Option<SignedDuration> {
        let mut place = PromQlScanState::Code { after_tilde: false };
        let is_code = |it| matches!(it, PromQlScanState::Code { .. });
        let mut code = String::new();
        for part in &self.parts {
            let QuerySegment::Text(plain) = part else {
                continue;
            };
            for letter in plain.chars() {
                let next = place.next_state(letter);
                let counts = is_code(place) && is_code(next);
                code.push(if counts { letter } else { ' ' });
                place = next;
            }
        }
        reach::of_code(&code)
    }

    /// The query for one cluster of a stage.
    ///
    /// # Errors
    /// A label is missing, or a value can't be written in a string with backticks.
    pub(crate) fn expand(&self, values: &CheckVariableValues<'_>) -> Result<String, String> {
        let mut text = String::new();
        for part in &self.parts {
            match part {
                QuerySegment::Text(plain) => text.push_str(plain),
                QuerySegment::Variable(variable, literal) => {
                    text.push_str(&literal.escape(values.value_of(variable)?)?);
                }
            }
        }
        Ok(text)
    }
}

impl PromQlStringLiteral {
    fn escape(self, value: &str) -> Result<String, String> {
        let mut content = String::new();
        for letter in value.chars() {
            if self.is_regex && r"\.+*?()|[]{}^$".contains(letter) {
                content.push('\\');
            }
            content.push(letter);
        }
        if self.quote == '`' {
            return match content.contains('`') {
                true => Err("a value contains a backtick; use double quotes".to_owned()),
                false => Ok(content),
            };
        }
        let escaped = content.replace('\\', r"\\").replace('\n', r"\n");
        Ok(escaped.replace(self.quote, &format!("\\{}", self.quote)))
    }
}

#[cfg(test)]
mod tests;
