//! Parses a label selector in the syntax of `kubectl get --selector`.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use windlass_api::LabelSelector;
use windlass_scheduler::selector::syntax;

/// The selector as the API has it, with `matchLabels` where that is possible.
pub(crate) fn parse_selector(text: &str) -> Result<Value, String> {
    // An unset variable in a script must not select more clusters.
    if syntax::split_terms(text).any(str::is_empty) {
        return Err(USAGE.to_owned());
    }
    let parsed = syntax::parse(text).map_err(|_| USAGE)?;
    let (mut labels, mut expressions) = (BTreeMap::new(), Vec::new());
    for it in parsed.match_expressions.into_iter().flatten() {
        match it.values.as_deref() {
            Some([value]) if it.operator == "In" && !labels.contains_key(&it.key) => {
                labels.insert(it.key, value.clone());
            }
            _ => expressions.push(it),
        }
    }
    let selector = LabelSelector {
        match_labels: Some(labels).filter(|it| !it.is_empty()),
        match_expressions: Some(expressions).filter(|it| !it.is_empty()),
    };
    Ok(json!(selector))
}

const USAGE: &str = "write labels such as env=prod, env!=dev, 'region in (eu,us)', gpu or '!gpu', separated by commas";
