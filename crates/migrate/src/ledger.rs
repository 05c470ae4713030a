//! The record of automatic runs, which the ledger has replaced. It is converted where it is read: a client that wrote
//! back a converted placement would set the ledger, which only the hub may do.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// The annotation of a placement. The hub removes it when it writes the ledger.
pub const RECORD: &str = "windlass.dev/auto-run-record";

/// The ledger for a placement with these annotations; none without a record.
#[must_use]
pub fn convert(annotations: &BTreeMap<String, String>) -> Option<Value> {
    let record: Value = serde_json::from_str(annotations.get(RECORD)?).ok()?;
    let success = &record["success"];
    // The stages have not seen the overrides that were untried.
    let stages = match success["untried"].is_array() {
        true => &json!([]),
        false => &success["stages"],
    };
    let versions = [
        entry(&record["preceding"], &record["precedingStages"]),
        entry(&success["version"], stages),
    ];
    Some(json!({
        "versions": Vec::from_iter(versions.into_iter().flatten()),
        "started": record["started"],
        "run": record["run"],
        "catchUp": record["catchUp"],
    }))
}

fn entry(version: &Value, stages: &Value) -> Option<Value> {
    let mut entry = Value::from(version.as_object()?.clone());
    // A version that had never been the latest had no digest.
    if version["digest"] == "" {
        entry["digest"] = json!(format!(
            "{}-{}",
            version["hash"].as_str()?,
            version["index"]
        ));
    }
    entry["outcome"] = json!("Succeeded");
    if let Some(stages) = stages.as_array() {
        let passed = stages
            .iter()
            .filter_map(|it| Some((it.as_str()?, "Passed")));
        entry["stages"] = passed.collect();
    }
    Some(entry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_successes_become_entries_with_their_stages() {
        let version = |digest: &str| json!({"digest": digest, "index": 1, "hash": "h"});
        let entry = |digest: &str, stages: Value| {
            let mut entry = version(digest);
            entry["outcome"] = json!("Succeeded");
            if !stages.is_null() {
                entry["stages"] = stages;
            }
            entry
        };
        for (record, expected) in [
            (json!({"started": "b"}), vec![]),
            (json!({"success": {"time": "t"}}), vec![]),
            (
                json!({"success": {"version": version("")}}),
                vec![entry("h-1", Value::Null)],
            ),
            (
                json!({"success": {"version": version("b"), "stages": ["s"], "untried": ["o"]}}),
                vec![entry("b", json!({}))],
            ),
            (
                json!({"preceding": version("a"), "precedingStages": [], "success": {"version": version("b"), "stages": ["s"]}}),
                vec![entry("a", json!({})), entry("b", json!({"s": "Passed"}))],
            ),
        ] {
            let found = convert(&[(RECORD.to_owned(), record.to_string())].into()).unwrap();
            assert_eq!(found["versions"], json!(expected), "{record}");
            assert_eq!(found["started"], record["started"], "{record}");
        }
    }
}
