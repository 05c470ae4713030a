//! The line of each field in a document.

use std::collections::BTreeSet;
use std::fmt;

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
#[derive(Clone, Debug, Default)]
pub(crate) struct FieldLines {
    pub line: usize,
    pub parts: Vec<(FieldStep, Self)>,
}

impl FieldLines {
    /// The line of a field, or else that of the nearest one around it.
    pub(crate) fn line_of(&self, path: &[FieldStep]) -> usize {
        let inner = path.split_first().and_then(|(step, rest)| {
            let (_, part) = self.parts.iter().rfind(|it| it.0 == *step)?;
            Some(part.line_of(rest))
        });
        inner.unwrap_or(self.line)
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
