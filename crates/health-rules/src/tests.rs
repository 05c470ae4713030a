//! Tests of the crate's public interface.

mod functions;
mod language;
mod limits;
mod patterns;
mod rules;

use serde_json::{Value, json};
use windlass_objects::availability::{Availability, HealthRules};
use windlass_objects::manifest::Manifest;

use crate::Rules;

fn compile(rules: Value) -> Result<Rules, String> {
    Rules::compile(&serde_json::from_value::<Vec<_>>(rules).unwrap())
}

/// The result for an object of a type, with these other top-level fields.
fn assess(rules: &Rules, api_version: &str, kind: &str, fields: &Value) -> Option<Availability> {
    let mut object = fields.clone();
    object["metadata"]["name"] = json!("a");
    // As in a list, the live object has no type.
    let live = serde_json::from_value(object.clone()).unwrap();
    (object["apiVersion"], object["kind"]) = (json!(api_version), json!(kind));
    rules.assess(&Manifest::of_snapshot(object).id, &live)
}

/// The result of a rule for all kinds of the core group.
fn verdict(rule: &Value, fields: &Value) -> Availability {
    let rules = compile(json!([rule])).unwrap_or_else(|why| panic!("{rule}: {why}"));
    assess(&rules, "v1", "Thing", fields).unwrap()
}

/// Why an object is not available according to the expression; empty if it is available.
fn why_not(current: &str, fields: &Value) -> String {
    match verdict(&json!({"current": current}), fields) {
        Availability::NotYet(why) => why,
        Availability::Available => String::new(),
        other => panic!("{current}: {other:?}"),
    }
}

/// Each expression is true for the object, and its negation is false.
fn assert_true(fields: &Value, expressions: &[&str]) {
    for truth in expressions {
        assert_eq!(why_not(truth, fields), "", "{truth}");
        let opposite = why_not(&format!("!({truth})"), fields);
        assert!(opposite.ends_with('`'), "{truth}: {opposite}");
    }
}
