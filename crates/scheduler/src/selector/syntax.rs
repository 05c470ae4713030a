//! Reads label selectors in the form of `kubectl get -l`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};

/// The parts between the commas that are outside of parentheses.
pub fn split_terms(text: &str) -> impl Iterator<Item = &str> {
    let mut is_in_list = false;
    let is_separator = move |c: char| {
        is_in_list = c == '(' || (is_in_list && c != ')');
        c == ',' && !is_in_list
    };
    text.split(is_separator).map(str::trim)
}

/// A valid selector with one expression for each term that isn't empty.
///
/// # Errors
/// The first term that is malformed.
pub fn parse(text: &str) -> Result<LabelSelector, &str> {
    let terms = split_terms(text).filter(|term| !term.is_empty());
    let expressions = terms.map(|term| parse_requirement(term).ok_or(term));
    Ok(LabelSelector {
        match_expressions: Some(expressions.collect::<Result<_, _>>()?),
        match_labels: None,
    })
}

fn parse_requirement(term: &str) -> Option<LabelSelectorRequirement> {
    let (key, operator, values) = if let Some((head, list)) = term.split_once('(') {
        let (key, operator) = match head.split_whitespace().collect::<Vec<_>>()[..] {
            [key, "in"] => (key, "In"),
            [key, "notin"] => (key, "NotIn"),
            _ => return None,
        };
        (key, operator, Some(list.strip_suffix(')')?))
    } else if let Some((key, value)) = term.split_once("!=") {
        (key, "NotIn", Some(value))
    } else if let Some((key, value)) = term.split_once("==").or_else(|| term.split_once('=')) {
        (key, "In", Some(value))
    } else {
        term.strip_prefix('!')
            .map_or((term, "Exists", None), |key| (key, "DoesNotExist", None))
    };
    let word = |text: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_./".contains(c);
        text.trim()
            .chars()
            .all(is_allowed)
            .then(|| text.trim().to_owned())
    };
    Some(LabelSelectorRequirement {
        key: word(key).filter(|key| !key.is_empty())?,
        operator: operator.to_owned(),
        values: match values {
            Some(list) => Some(list.split(',').map(word).collect::<Option<_>>()?),
            None => None,
        },
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::selector::matches;

    #[test]
    fn label_selectors_match_as_in_kubectl() {
        let labels = BTreeMap::from(
            [("env", "prod"), ("example.com/zone", "a")].map(|(k, v)| (k.into(), v.into())),
        );
        for (text, expected) in [
            ("", Some(true)),
            ("env=prod", Some(true)),
            ("env == prod, example.com/zone=b", Some(false)),
            ("env!=prod", Some(false)),
            ("tier!=web", Some(true)),
            ("env in (dev, prod),example.com/zone", Some(true)),
            ("env notin (dev,prod)", Some(false)),
            ("!env", Some(false)),
            ("env prod", None),
            ("=prod", None),
            ("env in (prod", None),
            ("env=<b>", None),
        ] {
            let matched = super::parse(text)
                .ok()
                .map(|selector| matches(&selector, &labels).unwrap());
            assert_eq!(matched, expected, "{text}");
        }
    }
}
