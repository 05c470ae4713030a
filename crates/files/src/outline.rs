//! The line of each field in a document.
//!
//! The parsers report no positions for values. But they lend a key as a part of the text, and its address gives its line.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::syntax::line_breaks;

/// One step from a value to a part of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FieldStep {
    Key(String),
    Item(usize),
}

/// The way to a field, such as `spec.containers[0].image`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldPath(pub Vec<FieldStep>);

impl fmt::Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_word = |key: &str| {
            !key.is_empty() && key.chars().all(|c| c.is_alphanumeric() || "-_".contains(c))
        };
        self.0.iter().enumerate().try_for_each(|step| match step {
            (_, FieldStep::Item(at)) => write!(f, "[{at}]"),
            (_, FieldStep::Key(key)) if !is_word(key) => write!(f, "[{key:?}]"),
            (0, FieldStep::Key(key)) => f.write_str(key),
            (_, FieldStep::Key(key)) => write!(f, ".{key}"),
        })
    }
}

/// A value's line, and the outlines of its parts in the order of the text.
#[derive(Debug, Default)]
pub(super) struct FieldLines {
    pub line: Option<usize>,
    parts: Vec<(FieldStep, Self)>,
}

impl FieldLines {
    /// The outline of each YAML document in a text that starts on `first_line`.
    pub(crate) fn of_yaml(text: &str, first_line: usize) -> Vec<Self> {
        let index = LineIndex::of(text, first_line);
        let documents = yaml_serde::Deserializer::from_str(text);
        let outlines = documents.map_while(|it| OutlineReader(&index).deserialize(it).ok());
        outlines.map(|it| it.outline).collect()
    }

    pub(super) fn of_json(text: &str, first_line: usize) -> Vec<Self> {
        let index = LineIndex::of(text, first_line);
        let read = OutlineReader(&index).deserialize(&mut serde_json::Deserializer::from_str(text));
        Vec::from_iter(read.map(|it| it.outline))
    }

    /// The line of a field, or else that of the nearest one around it.
    pub(crate) fn line_of(&self, path: &[FieldStep]) -> Option<usize> {
        let inner = path.split_first().and_then(|(step, rest)| {
            let (_, part) = self.parts.iter().rfind(|it| it.0 == *step)?;
            part.line_of(rest)
        });
        inner.or(self.line)
    }

    /// The outlines of the items of a list such as `kind: List`.
    pub(crate) fn into_items(self) -> Vec<Self> {
        let items = FieldStep::Key("items".to_owned());
        let list = self.parts.into_iter().rfind(|it| it.0 == items);
        list.into_iter()
            .flat_map(|it| it.1.parts)
            .map(|it| it.1)
            .collect()
    }

    /// The keys that a map has more than once.
    pub(super) fn repeated_keys(&self) -> Vec<FieldPath> {
        let (mut seen, mut repeated) = (BTreeSet::new(), Vec::new());
        // Only the last of equal keys counts, so the others' parts don't matter.
        for (step, part) in self.parts.iter().rev() {
            let is_merge = matches!(step, FieldStep::Key(key) if key == "<<");
            if seen.insert(step) || is_merge {
                repeated.extend(part.repeated_keys().into_iter().rev().map(|mut path| {
                    path.0.insert(0, step.clone());
                    path
                }));
            } else if !repeated
                .iter()
                .any(|it: &FieldPath| matches!(&it.0[..], [only] if only == step))
            {
                repeated.push(FieldPath(vec![step.clone()]));
            }
        }
        repeated.reverse();
        repeated
    }
}

struct LineIndex<'a> {
    text: &'a str,
    first_line: usize,
    breaks: Vec<usize>,
}

impl<'a> LineIndex<'a> {
    fn of(text: &'a str, first_line: usize) -> Self {
        Self {
            text,
            first_line,
            breaks: line_breaks(text).collect(),
        }
    }

    fn line_of(&self, part: &str) -> Option<usize> {
        let offset = (part.as_ptr() as usize).checked_sub(self.text.as_ptr() as usize)?;
        Some(self.first_line + self.breaks.partition_point(|it| *it < offset))
    }
}

/// A value's outline, and its text if it can be a key.
#[derive(Default)]
struct OutlinedValue {
    text: String,
    outline: FieldLines,
}

impl OutlinedValue {
    fn scalar(text: String) -> Self {
        Self {
            text,
            ..Self::default()
        }
    }

    fn of_parts(parts: Vec<(FieldStep, FieldLines)>) -> Self {
        let line = parts.iter().find_map(|it| it.1.line);
        Self {
            text: String::new(),
            outline: FieldLines { line, parts },
        }
    }
}

#[derive(Clone, Copy)]
struct OutlineReader<'a>(&'a LineIndex<'a>);

impl<'de> DeserializeSeed<'de> for OutlineReader<'_> {
    type Value = OutlinedValue;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<OutlinedValue, D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for OutlineReader<'_> {
    type Value = OutlinedValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E: Error>(self) -> Result<OutlinedValue, E> {
        Ok(OutlinedValue::default())
    }

    fn visit_none<E: Error>(self) -> Result<OutlinedValue, E> {
        self.visit_unit()
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<OutlinedValue, E> {
        Ok(OutlinedValue::scalar(value.to_string()))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<OutlinedValue, E> {
        self.visit_i128(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<OutlinedValue, E> {
        self.visit_u128(value.into())
    }

    fn visit_i128<E: Error>(self, value: i128) -> Result<OutlinedValue, E> {
        Ok(OutlinedValue::scalar(value.to_string()))
    }

    fn visit_u128<E: Error>(self, value: u128) -> Result<OutlinedValue, E> {
        Ok(OutlinedValue::scalar(value.to_string()))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<OutlinedValue, E> {
        Ok(OutlinedValue::scalar(value.to_string()))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<OutlinedValue, E> {
        Ok(OutlinedValue::scalar(text.to_owned()))
    }

    fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<OutlinedValue, E> {
        let mut value = OutlinedValue::scalar(text.to_owned());
        value.outline.line = self.0.line_of(text);
        Ok(value)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<OutlinedValue, A::Error> {
        let mut parts = Vec::new();
        while let Some(item) = items.next_element_seed(self)? {
            parts.push((FieldStep::Item(parts.len()), item.outline));
        }
        Ok(OutlinedValue::of_parts(parts))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<OutlinedValue, A::Error> {
        let mut parts = Vec::new();
        while let Some(key) = fields.next_key_seed(self)? {
            let mut part = fields.next_value_seed(self)?.outline;
            part.line = key.outline.line.or(part.line);
            parts.push((FieldStep::Key(key.text), part));
        }
        Ok(OutlinedValue::of_parts(parts))
    }
}
