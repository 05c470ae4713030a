//! A subset of kubectl's JSONPath templates: fields, indexes, wildcards, equality filters and `range`.

use serde_json::Value;

use crate::kinds::JsonObjectExt;

/// A top-level element of a parsed template.
#[derive(Debug, PartialEq)]
pub enum Piece {
    /// Literal text.
    Text(String),
    /// A path whose matches are printed.
    Path(Vec<Step>),
    /// `{range PATH}…{end}`: prints the inner pieces for each match of the path.
    Range(Vec<Step>, Vec<Piece>),
}

/// One segment of a path.
#[derive(Debug, PartialEq)]
pub enum Step {
    /// `.name`: a field of an object.
    Field(String),
    /// `[0]`: an item of a list.
    Index(usize),
    /// `[*]`: all items of a list, or all values of an object.
    All,
    /// `[?(@.a=="b")]`: the list items in which a field has the given value.
    Where(Vec<String>, String),
}

/// Parses a template. Returns `None` if its syntax is invalid or not supported.
#[must_use]
pub fn parse(template: &str) -> Option<Vec<Piece>> {
    let (pieces, rest) = parse_template(template)?;
    rest.is_none().then_some(pieces)
}

/// Parses up to the next unmatched `{end}`. Also returns the text after it, or `None` if the template ends first.
fn parse_template(template: &str) -> Option<(Vec<Piece>, Option<&str>)> {
    let mut pieces = Vec::new();
    let mut rest = template;
    while let Some((text, after)) = rest.split_once('{') {
        // This assumes that quoted strings contain no braces.
        let (path, after) = after.split_once('}')?;
        if !text.is_empty() {
            pieces.push(Piece::Text(text.to_owned()));
        }
        rest = after;
        if path == "end" {
            return Some((pieces, Some(rest)));
        }
        if let Some(path) = path.strip_prefix("range") {
            let (each, after) = self::parse_template(rest)?;
            pieces.push(Piece::Range(parse_path(path.trim_start())?, each));
            rest = after?;
        } else if let Some(text) = path.strip_prefix('"') {
            let text = text.strip_suffix('"')?;
            pieces.push(Piece::Text(text.replace("\\n", "\n").replace("\\t", "\t")));
        } else {
            pieces.push(Piece::Path(parse_path(path)?));
        }
    }
    if !rest.is_empty() {
        pieces.push(Piece::Text(rest.to_owned()));
    }
    Some((pieces, None))
}

/// Parses a path, given without the surrounding braces.
pub(crate) fn parse_path(path: &str) -> Option<Vec<Step>> {
    let mut steps = Vec::new();
    let mut rest = path;
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('[') {
            let (inside, after) = after.split_once(']')?;
            steps.push(match inside.strip_prefix("?(@") {
                Some(filter) => parse_filter(filter.strip_suffix(')')?)?,
                None if inside == "*" => Step::All,
                None => Step::Index(inside.parse().ok()?),
            });
            rest = after;
        } else {
            let (name, after) = parse_field(rest)?;
            steps.push(Step::Field(name));
            rest = after;
        }
    }
    Some(steps)
}

/// Parses an equality filter such as `.type=="Healthy"`.
fn parse_filter(filter: &str) -> Option<Step> {
    let (mut path, value) = filter.split_once("==")?;
    let value = value
        .strip_prefix('"')
        .and_then(|value| value.strip_suffix('"'))
        .or_else(|| value.strip_prefix('\'')?.strip_suffix('\''))?;
    let mut names = Vec::new();
    while !path.is_empty() {
        let (name, after) = parse_field(path)?;
        names.push(name);
        path = after;
    }
    Some(Step::Where(names, value.to_owned()))
}

/// Parses `.name`, and returns the name and the remaining text. A dot in the name is escaped as `\.`.
fn parse_field(text: &str) -> Option<(String, &str)> {
    let text = text.strip_prefix('.')?;
    let mut name = String::new();
    let mut characters = text.char_indices();
    let mut end = text.len();
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => name.push(characters.next()?.1),
            '.' | '[' => {
                end = at;
                break;
            }
            character if character.is_ascii_alphanumeric() || "-/_".contains(character) => {
                name.push(character);
            }
            _ => return None,
        }
    }
    (!name.is_empty()).then(|| (name, &text[end..]))
}

/// Renders a template like kubectl. A missing field gives an empty string.
#[must_use]
pub fn print(template: &[Piece], object: &Value) -> String {
    let print = |piece: &Piece| match piece {
        Piece::Text(text) => text.clone(),
        Piece::Path(steps) => {
            let words: Vec<String> = find(steps, object).into_iter().map(format_value).collect();
            words.join(" ")
        }
        Piece::Range(steps, each) => {
            let found = find(steps, object).into_iter();
            found.map(|item| print(each, item)).collect()
        }
    };
    template.iter().map(print).collect()
}

pub(crate) fn format_value(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns all values that a path matches.
pub(crate) fn find<'a>(steps: &[Step], object: &'a Value) -> Vec<&'a Value> {
    let mut found = vec![object];
    for step in steps {
        found = found
            .into_iter()
            .flat_map(|value| -> Vec<&Value> {
                match step {
                    Step::Field(name) => value.get(name).into_iter().collect(),
                    Step::Index(number) => value.get(number).into_iter().collect(),
                    Step::All => match value {
                        Value::Array(items) => items.iter().collect(),
                        Value::Object(fields) => fields.values().collect(),
                        _ => Vec::new(),
                    },
                    Step::Where(path, wanted) => {
                        let is_it = |item: &&Value| {
                            let at = path.iter().try_fold(*item, |at, name| at.get(name));
                            at.and_then(Value::as_str) == Some(wanted)
                        };
                        let items = value.items();
                        items.filter(is_it).collect()
                    }
                }
            })
            .collect();
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn templates_render_like_kubectl_and_unsupported_syntax_is_rejected() {
        let object = json!({
            "metadata": {"name": "a", "labels": {"x.y/z": "1"}, "generation": 2},
            "list": [{"type": "A", "in": {"k": "v"}, "note": "one"}, {"type": "B", "note": "two"}],
        });
        for (template, expected) in [
            ("{.metadata.name}", "a"),
            ("{.metadata.generation}", "2"),
            ("{.metadata.missing.more}", ""),
            (r"{.metadata.labels.x\.y/z}", "1"),
            ("{.metadata.labels}", r#"{"x.y/z":"1"}"#),
            ("{.list[*].note}", "one two"),
            ("{.list[1].note}", "two"),
            ("{.list[2].note}", ""),
            (r#"{.list[?(@.type=="B")].note}"#, "two"),
            ("{.list[?(@.in.k=='v')].note}", "one"),
            ("{.metadata.name}/{.list[*].type}", "a/A B"),
            (
                r#"{range .list[*]}{.type}{"\t"}{.note};{end}."#,
                "A\tone;B\ttwo;.",
            ),
        ] {
            assert_eq!(
                print(&parse(template).unwrap(), &object),
                expected,
                "{template}"
            );
        }
        for unknown in [
            "{..name}",
            "{.a",
            "{range .items[*]}{.a}",
            "{.a}{end}",
            "{.a[0:2]}",
            "{.a[-1:]}",
        ] {
            assert_eq!(parse(unknown), None, "{unknown}");
        }
    }
}
