//! Reads and writes one YAML document.
//!
//! The library parses the text. Its events become a value here, by the rules of kubectl and Helm: aliases are
//! expanded, a merge key (`<<`) replaces what is before it, and the last of two equal keys counts.

use std::borrow::Cow;
use std::collections::HashMap;

use granit_parser::{Event, Marker, Parser, ScalarStyle, Span, StrInput, Tag};
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use crate::outline::{FieldLines, FieldStep};
use crate::scalar;
use crate::syntax::{self, DEEPEST, SyntaxError, too_deep};

/// The maximum size of a file, and about what aliases may add to it, in bytes.
pub const LARGEST: usize = 96 * 1024 * 1024;
/// The maximum number of keys and values in a file or a rendered chart. In small maps, they take up to 850 MiB.
const MOST_VALUES: usize = 2_000_000;
/// Estimated size of a value in addition to its text. A small map needs more, a large one less.
const EACH: usize = 64;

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

/// A value as YAML that kubectl reads as the same value.
///
/// # Errors
/// The serializer has failed.
pub fn write(value: &Value) -> Result<String, serde_saphyr::ser::Error> {
    write_typed(&ForKubectl(value))
}

/// As [`write`], for fields in their own order. No text of several lines may start with a tab.
///
/// # Errors
/// The value can't be serialized.
pub fn write_typed(value: &impl Serialize) -> Result<String, serde_saphyr::ser::Error> {
    let options = serde_saphyr::ser_options! { folded_wrap_chars: usize::MAX };
    serde_saphyr::to_string_with_options(value, options)
}

/// kubectl refuses a block scalar that starts with a tab, so such a text gets quotes.
struct ForKubectl<'a>(&'a Value);

impl Serialize for ForKubectl<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Array(items) => to.collect_seq(items.iter().map(ForKubectl)),
            Value::Object(fields) => {
                to.collect_map(fields.iter().map(|(key, it)| (key, ForKubectl(it))))
            }
            Value::String(text) if text.trim_start_matches([' ', '\n']).starts_with('\t') => {
                serde_saphyr::DoubleQuoted(text).serialize(to)
            }
            other => other.serialize(to),
        }
    }
}

/// What the documents of a file may take together.
pub struct Budget {
    values: usize,
    /// The bytes of the copies that anchors and aliases need.
    copied: usize,
    most_copied: usize,
}

impl Budget {
    pub(crate) const fn for_aliases(most_copied: usize) -> Self {
        Self {
            values: 0,
            copied: 0,
            most_copied,
        }
    }

    fn add_values(&mut self, count: usize) -> Result<(), String> {
        self.values += count;
        match self.values > MOST_VALUES {
            true => Err(format!(
                "there are more than {MOST_VALUES} keys and values up to here; split the input, or leave out a part"
            )),
            false => Ok(()),
        }
    }

    fn add_copy(&mut self, size: NodeSize) -> Result<(), String> {
        self.copied += size.bytes + size.values * EACH;
        match self.copied > self.most_copied {
            true => Err(format!(
                "too large after its aliases are expanded: they may add {} MiB; use fewer aliases",
                self.most_copied >> 20
            )),
            false => self.add_values(size.values),
        }
    }
}

impl Default for Budget {
    fn default() -> Self {
        Self::for_aliases(LARGEST)
    }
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
    parse_json(&text, first_line, budget)
}

/// As [`parse`], but all characters are allowed in a text.
pub(crate) fn parse_json(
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

#[derive(Clone, Copy, Default)]
struct NodeSize {
    values: usize,
    bytes: usize,
    /// The levels of maps and lists in the node.
    height: usize,
}

impl NodeSize {
    fn include(&mut self, part: Self) {
        self.values += part.values;
        self.bytes += part.bytes;
        self.height = self.height.max(part.height + 1);
    }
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

    /// The start of the next value; none at the end of a map, a list or the text.
    fn next_part(&mut self) -> Result<Option<(Event<'a>, Span)>, SyntaxError> {
        for event in self.events.by_ref() {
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
                        return Err(SyntaxError::new(
                            self.first_line + span.start.line() - 1,
                            why,
                        ));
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
        let line = self.first_line + span.start.line() - 1;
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
