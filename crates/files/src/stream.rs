//! Splits a text into documents, and lists into their items.

use serde::de::IgnoredAny;
use serde_json::Value;

use crate::syntax::{SyntaxError, lines};
use crate::yaml::{self, Budget, YamlDocument};

/// The documents of a text, with its lines.
pub(crate) fn parse(text: &str, mut budget: Budget) -> Result<Vec<YamlDocument>, SyntaxError> {
    let (mut all, mut line, mut rest) = (Vec::new(), 1, text);
    while let Some((object, after)) = split_json_object(rest) {
        all.push(yaml::compose(object, line, &mut budget)?);
        (line, rest) = (line + count_line_breaks(object), after);
    }
    for part in split_at_separators(rest) {
        let document = yaml::parse(without_separator(part), line, &mut budget)?;
        all.extend(Some(document).filter(|it| !it.value.is_null()));
        line += count_line_breaks(part);
    }
    Ok(all)
}

fn count_line_breaks(text: &str) -> usize {
    lines(text).count() - 1
}

/// The JSON object at the start of a text, and the rest. Unlike other documents, these need no separator.
fn split_json_object(text: &str) -> Option<(&str, &str)> {
    text.trim_start().strip_prefix('{')?;
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    stream.next()?.ok()?;
    text.split_at_checked(stream.byte_offset())
}

/// A line that starts with `---` always separates documents, because YAML does not allow it elsewhere.
fn split_at_separators(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let mut starts = text.match_indices("\n---").map(|it| it.0 + 1);
        let end = starts.find(|at| without_separator(&text[*at..]).len() < text.len() - at);
        let (part, rest) = text.split_at(end.unwrap_or(text.len()));
        text = rest;
        Some(part).filter(|it| !it.is_empty())
    })
}

/// kubectl reads each document as a file of its own. So a comment may touch the `---`, and a byte-order mark may
/// follow it. The lines keep their numbers.
fn without_separator(part: &str) -> &str {
    let rest = part.strip_prefix("---");
    let rest = rest.filter(|it| it.is_empty() || it.starts_with(['#', ' ', '\t', '\r', '\n']));
    rest.unwrap_or(part)
}

/// The documents in a text, each with the comments before it.
pub fn documents(text: &str) -> impl Iterator<Item = &str> {
    split_at_separators(text).map(without_separator)
}

/// The items of a list. In a typed list, they get apiVersion and kind from the list. Any other value is returned
/// unchanged.
#[must_use]
pub fn items(mut value: Value) -> Vec<Value> {
    match take_items(&mut value) {
        Some(all) => all.into_iter().flat_map(items).collect(),
        None => vec![value],
    }
}

/// The direct items of a list; none for any other value.
pub(crate) fn take_items(list: &mut Value) -> Option<Vec<Value>> {
    let of = list.get("kind")?.as_str()?.strip_suffix("List")?.to_owned();
    let mut items = std::mem::take(list.get_mut("items")?.as_array_mut()?);
    let objects = items.iter_mut().filter_map(Value::as_object_mut);
    for item in objects.filter(|_| !of.is_empty()) {
        item.entry("kind").or_insert_with(|| of.as_str().into());
        item.entry("apiVersion")
            .or_insert_with(|| list["apiVersion"].clone());
    }
    Some(items)
}
