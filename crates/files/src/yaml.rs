//! Reads one YAML document. `print` writes one, and `budget` has the limits.
//!
//! The library parses the text. Its events become a value here, by the rules of kubectl and Helm: aliases are
//! expanded, a merge key (`<<`) replaces what is before it, and the last of two equal keys counts.

mod budget;
mod print;

use std::borrow::Cow;
use std::collections::HashMap;

use granit_parser::{Event, Marker, Parser, ScalarStyle, Span, StrInput, Tag};
use serde_json::{Map, Value};

use self::budget::NodeSize;
pub use self::budget::{Budget, LARGEST};
pub use self::print::{write, write_typed};
use crate::outline::{FieldLines, FieldStep};
use crate::scalar;
use crate::syntax::{self, DEEPEST, SyntaxError, too_deep};

/// Reads a text with one document.
///
/// # Errors
/// The text is not valid YAML, kubectl may read it differently, or it is too large.
pub fn read(text: &str) -> Result<Value, SyntaxError> {
    read_within(text, &mut Budget::default())
}

/// As [`read`], for one of several documents that share a budget.
///
/// # Errors
/// As for [`read`].
pub fn read_within(text: &str, budget: &mut Budget) -> Result<Value, SyntaxError> {
    parse(text, 1, budget).map(|it| it.value)
}

pub(crate) struct YamlDocument {
    pub value: Value,
    pub lines: FieldLines,
    /// The first line on which a key or a value has the replacement character.
    pub replaced_at: Option<usize>,
}

/// Parses a document that starts on `first_line` of its file.
pub(crate) fn parse(
    text: &str,
    first_line: usize,
    budget: &mut Budget,
) -> Result<YamlDocument, SyntaxError> {
    syntax::refuse_odd_line_breaks(text, first_line)?;
    // kubectl ends the last line, which matters in a block scalar.
    let text = match text.ends_with('\n') {
        true => Cow::from(text),
        false => Cow::from(format!("{text}\n")),
    };
    compose(&text, first_line, budget)
}

/// As [`parse`], without the checks for YAML's line breaks, which are plain characters in JSON.
pub(crate) fn compose(
    text: &str,
    first_line: usize,
    budget: &mut Budget,
) -> Result<YamlDocument, SyntaxError> {
    let options = granit_parser::options! { emit_comments: false, emit_anchor_events: true };
    let composer = Composer {
        text,
        events: Parser::new_from_str_with_options(text, options),
        first_line,
        budget,
        anchors: HashMap::new(),
        replaced_at: None,
    };
    composer
        .document()
        .map_err(|error| error.with_likely_cause(text, first_line))
}

/// A value with its lines.
#[derive(Clone, Default)]
struct YamlNode {
    value: Value,
    lines: FieldLines,
    size: NodeSize,
}

/// Builds a value from the parser's events.
struct Composer<'a> {
    text: &'a str,
    events: Parser<'a, StrInput<'a>>,
    first_line: usize,
    budget: &'a mut Budget,
    anchors: HashMap<usize, YamlNode>,
    replaced_at: Option<usize>,
}

impl<'a> Composer<'a> {
    fn document(mut self) -> Result<YamlDocument, SyntaxError> {
        let mut root = YamlNode::default();
        while let Some((event, span)) = self.next_part()? {
            let node = self.node(event, span, 0)?;
            if root.value.is_null() {
                root = node;
            } else if !node.value.is_null() {
                let why = "kubectl would ignore this document; put a line with only --- before it, and end lines with LF or CR LF";
                return Err(SyntaxError::new(node.lines.line, why));
            }
        }
        Ok(YamlDocument {
            value: root.value,
            lines: root.lines,
            replaced_at: self.replaced_at,
        })
    }

    fn line_of(&self, span: Span) -> usize {
        self.first_line + span.start.line() - 1
    }

    /// The start of the next value; none at the end of a map, a list or the text.
    fn next_part(&mut self) -> Result<Option<(Event<'a>, Span)>, SyntaxError> {
        while let Some(event) = self.events.next() {
            match event
                .map_err(|error| SyntaxError::of_parser(&error, self.text, self.first_line))?
            {
                (Event::StreamStart | Event::DocumentStart(..) | Event::DocumentEnd, _) => {}
                (Event::StreamEnd | Event::SequenceEnd | Event::MappingEnd, _) => break,
                (Event::Anchor(_, name), span) => {
                    if !name
                        .chars()
                        .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
                    {
                        let why = "an anchor's name can have only letters, digits, - and _; put a value that starts with & in quotes";
                        return Err(SyntaxError::new(self.line_of(span), why));
                    }
                }
                part => return Ok(Some(part)),
            }
        }
        Ok(None)
    }

    fn node(
        &mut self,
        event: Event<'a>,
        span: Span,
        depth: usize,
    ) -> Result<YamlNode, SyntaxError> {
        let line = self.line_of(span);
        let refusal = |why: String| SyntaxError::new(line, why);
        self.budget.add_values(1).map_err(refusal)?;
        let mut node = YamlNode::default();
        (node.lines.line, node.size.values) = (line, 1);
        let anchor = match event {
            Event::SequenceStart(..) | Event::MappingStart(..) if depth == DEEPEST => {
                return Err(refusal(too_deep()));
            }
            Event::SequenceStart(_, anchor, tag) if is_core_tag(tag.as_deref(), "seq") => {
                node.value = self.list(&mut node, depth + 1)?;
                anchor
            }
            Event::MappingStart(_, anchor, tag) if is_core_tag(tag.as_deref(), "map") => {
                node.value = self.map(&mut node, depth + 1)?;
                anchor
            }
            Event::Scalar(text, style, anchor, tag) => {
                if text.contains(char::REPLACEMENT_CHARACTER) {
                    self.replaced_at.get_or_insert(line);
                }
                node.size.bytes = text.len();
                if style == ScalarStyle::Plain {
                    self.check_punctuation(span)
                        .map_err(|why| refusal(why.to_owned()))?;
                }
                node.value = scalar_value(&text, style, tag.as_deref())
                    .map_err(|why| refusal(why.to_owned()))?;
                anchor
            }
            Event::Alias(anchor) => return self.copy_of(anchor, depth).map_err(refusal),
            _ => return Err(refusal(UNKNOWN_TAG.to_owned())),
        };
        node.lines.parts.shrink_to_fit();
        if anchor != 0 {
            self.budget.add_copy(node.size).map_err(refusal)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn copy_of(&mut self, anchor: usize, depth: usize) -> Result<YamlNode, String> {
        let node = self.anchors.get(&anchor);
        let node = node.ok_or("this alias is inside its own anchor; remove it")?;
        if depth + node.size.height > DEEPEST {
            return Err(too_deep());
        }
        self.budget.add_copy(node.size)?;
        Ok(node.clone())
    }

    fn list(&mut self, list: &mut YamlNode, depth: usize) -> Result<Value, SyntaxError> {
        let mut items = Vec::new();
        list.size.height = 1;
        while let Some((event, span)) = self.next_part()? {
            let item = self.node(event, span, depth)?;
            list.size.include(item.size);
            list.lines
                .parts
                .push((FieldStep::Item(items.len()), item.lines));
            items.push(item.value);
        }
        Ok(Value::Array(items))
    }

    fn map(&mut self, map: &mut YamlNode, depth: usize) -> Result<Value, SyntaxError> {
        let mut fields = Map::new();
        map.size.height = 1;
        while let Some((event, span)) = self.next_part()? {
            let is_merge =
                matches!(&event, Event::Scalar(key, ScalarStyle::Plain, _, None) if key == "<<");
            let (name, key) = self.key(event, span, depth)?;
            let line = key.lines.line;
            let Some((event, span)) = self.next_part()? else {
                break;
            };
            let mut field = self.node(event, span, depth)?;
            map.size.include(key.size);
            map.size.include(field.size);
            field.lines.line = line;
            map.lines
                .parts
                .push((FieldStep::Key(name.clone()), field.lines));
            if is_merge {
                merge(&mut fields, field.value).map_err(|why| SyntaxError::new(line, why))?;
            } else {
                fields.insert(name, field.value);
            }
        }
        Ok(Value::Object(fields))
    }

    fn key(
        &mut self,
        event: Event<'a>,
        span: Span,
        depth: usize,
    ) -> Result<(String, YamlNode), SyntaxError> {
        let is_wrapped = matches!(&event, Event::Scalar(_, ScalarStyle::Plain, ..))
            && span.end.line() > span.start.line();
        let is_integer =
            matches!(&event, Event::Scalar(text, ..) if scalar::parse_integer(text).is_some());
        let mut key = self.node(event, span, depth)?;
        let why = match scalar::key_text(key.value.take(), is_integer) {
            Some(name) if !is_wrapped => return Ok((name, key)),
            Some(_) => "this key continues on the next line; check the commas and colons",
            None => "a key must be a string; put it in quotes",
        };
        Err(SyntaxError::new(key.lines.line, why))
    }

    /// Between brackets, YAML 1.1 has other rules for a colon and a question mark that touch a plain scalar.
    fn check_punctuation(&self, span: Span) -> Result<(), &'static str> {
        let split = |at: Marker| self.text.split_at_checked(at.byte_offset()?);
        let ((before, start), (_, after)) =
            split(span.start).zip(split(span.end)).unwrap_or_default();
        if [":,", ":}", ":]"].iter().any(|it| after.starts_with(it)) {
            Err("kubectl takes this colon for a part of the key; put a space after it")
        } else if start.starts_with('?') && before.trim_end().ends_with(['[', '{', ',']) {
            Err("kubectl takes this question mark for the start of a key; put the text in quotes")
        } else {
            Ok(())
        }
    }
}

const UNKNOWN_TAG: &str = "YAML tags are not supported; put a value that starts with ! in quotes";

/// Whether a node has this tag of YAML's own, or none.
fn is_core_tag(tag: Option<&Tag>, name: &str) -> bool {
    tag.is_none_or(|it| it.is_yaml_core_schema_tag(name))
}

fn scalar_value(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Result<Value, &'static str> {
    let fits: fn(&Value) -> bool = match tag.map(Tag::core_suffix) {
        None if style == ScalarStyle::Plain => |_| true,
        Some(_) if text.is_empty() && style == ScalarStyle::Plain => return Err(UNKNOWN_TAG),
        None | Some(Some("str")) => return Ok(text.into()),
        Some(Some("null")) => Value::is_null,
        Some(Some("bool")) => Value::is_boolean,
        Some(Some("int")) => Value::is_i64,
        Some(Some("float")) => Value::is_number,
        Some(_) => return Err(UNKNOWN_TAG),
    };
    let value = scalar::resolve(text)?.unwrap_or_else(|| text.into());
    Some(value)
        .filter(fits)
        .ok_or("the value doesn't fit its YAML tag")
}

/// In a list of maps, the earlier ones take precedence.
fn merge(into: &mut Map<String, Value>, from: Value) -> Result<(), &'static str> {
    match from {
        Value::Object(fields) => into.extend(fields),
        Value::Array(maps) => maps
            .into_iter()
            .rev()
            .try_for_each(|map| merge(into, map))?,
        _ => return Err("<< can merge only maps"),
    }
    Ok(())
}

#[cfg(test)]
mod tests;
