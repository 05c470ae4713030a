//! Parses a label selector in the syntax of `kubectl get --selector`.

use serde_json::{Value, json};
use windlass_api::LabelSelector;
use windlass_scheduler::selector::Selector;

/// The selector as the API has it.
pub fn selector(text: &str) -> Result<Value, String> {
    let (mut labels, mut expressions) = (serde_json::Map::new(), Vec::new());
    let mut depth = 0;
    let is_separator = |c| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        c == ',' && depth == 0
    };
    for term in text.split(is_separator).map(str::trim) {
        let (key, operator, values) = requirement(term).ok_or(USAGE)?;
        let is_word = |it: &str| {
            it.chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
        };
        if key.is_empty() || !is_word(key) || !values.iter().copied().all(is_word) {
            return Err(USAGE.to_owned());
        }
        match (operator, &values[..]) {
            ("In", [value]) if !labels.contains_key(key) => {
                labels.insert(key.to_owned(), json!(value));
            }
            (_, []) => expressions.push(json!({"key": key, "operator": operator})),
            _ => expressions.push(json!({"key": key, "operator": operator, "values": values})),
        }
    }
    let mut all = json!({});
    if !labels.is_empty() {
        all["matchLabels"] = labels.into();
    }
    if !expressions.is_empty() {
        all["matchExpressions"] = expressions.into();
    }
    let typed: LabelSelector = serde_json::from_value(all.clone()).map_err(|it| it.to_string())?;
    Selector::new(&typed).map_err(|it| it.to_string())?;
    Ok(all)
}

const USAGE: &str = "write labels such as env=prod, env!=dev, 'region in (eu,us)', gpu or '!gpu', separated by commas";

fn requirement(term: &str) -> Option<(&str, &'static str, Vec<&str>)> {
    for (sign, operator) in [("!=", "NotIn"), ("==", "In"), ("=", "In")] {
        if let Some((key, value)) = term.split_once(sign) {
            return Some((key.trim(), operator, vec![value.trim()]));
        }
    }
    if let Some((head, list)) = term.split_once('(') {
        let operator = match Vec::from_iter(head.split_whitespace())[..] {
            [key, "in"] => (key, "In"),
            [key, "notin"] => (key, "NotIn"),
            _ => return None,
        };
        return Some((
            operator.0,
            operator.1,
            list.strip_suffix(')')?.split(',').map(str::trim).collect(),
        ));
    }
    let (key, operator) = term
        .strip_prefix('!')
        .map_or((term, "Exists"), |key| (key.trim(), "DoesNotExist"));
    Some((key, operator, Vec::new()))
}
