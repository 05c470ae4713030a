use std::collections::BTreeMap;

use windlass_api::binding::BindingSpec;

use super::*;

const DIGEST: &str = "5feceb66ffc86f38d952786c6d696c79c2dbc239dd4e91b46729d73a27fb57e9";

/// A value of each key, as releases have stored it.
const STORED: [(&str, &str); 31] = [
    ("windlass.dev/overrides-may", DIGEST),
    (
        "windlass.dev/cluster-labels",
        r#"{"before":{"env":"dev"},"labels":{"env":"prod"},"version":"0a1b2c3d"}"#,
    ),
    (
        "windlass.dev/override-copies",
        r#"[{"name":"eu-0","namespace":"web","spec":{"overrideHash":"aA==","overrideSpec":{"policy":{"overrideRules":[]},"resourceSelectors":[]}}}]"#,
    ),
    ("windlass.dev/update-run", "run-uid"),
    ("windlass.dev/paused-since", "2026-01-02T03:04:05Z"),
    (
        "windlass.dev/previous-version",
        r#"{"clusterResourceOverrideSnapshots":["big-1"],"resourceSnapshotName":"web-1-snapshot"}"#,
    ),
    (
        "windlass.dev/last-available",
        r#"{"resourceSnapshotName":"web-0-snapshot"}"#,
    ),
    (
        "windlass.dev/reporter",
        r#"{"clusterSince":"2026-01-02T03:04:05.6Z","resetAt":"2026-01-02T03:04:06Z"}"#,
    ),
    (
        "windlass.dev/available-digests",
        "0123456789abcdef,fedcba9876543210",
    ),
    ("windlass.dev/bake", "Canary/5feceb66ffc86f38"),
    ("windlass.dev/rolled-back", "true"),
    ("windlass.dev/config-checksums", "true"),
    ("windlass.dev/provisional", "Recover"),
    (
        "windlass.dev/snapshot-hash",
        "web-2-snapshot/5feceb66ffc86f38",
    ),
    ("windlass.dev/replace-version", "d/u/5/h"),
    ("windlass.dev/replaces-uid", "lost-uid"),
    (
        "windlass.dev/replaces-version",
        r#"{"resourceSnapshotName":"web-1-snapshot"}"#,
    ),
    ("windlass.dev/replaces", "east"),
    (
        "windlass.dev/replacement",
        r#"{"hasVolumes":true,"reason":"Rebalance","wasAvailable":true}"#,
    ),
    ("windlass.dev/tried-since", "2026-01-02T03:04:05Z"),
    (
        "windlass.dev/stage-of",
        r#"{"cluster":"east","labels":{"stage":"canary"}}"#,
    ),
    ("windlass.dev/failed-over", "2026-01-02T03:04:05Z"),
    ("windlass.dev/moves-to", "west"),
    ("windlass.dev/moving-replicas", "Return"),
    (
        "windlass.dev/replicas",
        r#"{"serial":3,"workloads":{"Deployment.apps/web/web":{"count":4,"from":2,"total":9}}}"#,
    ),
    ("windlass.dev/evicting", "drain-east"),
    (
        "windlass.dev/chosen-by",
        r#"{"hash":"5feceb66ffc86f38","number":2,"placement":"u","snapshot":"web-1","surplus":true}"#,
    ),
    ("windlass.dev/evicted", "Untainted"),
    ("windlass.dev/stopped-removal", "web-a-0a1b2c3d"),
    ("kubernetes-fleet.io/previous-binding-state", "Bound"),
    ("windlass.dev/delete-strategy", "Abandon"),
];

fn binding(annotations: &[(&str, &str)]) -> Binding {
    let mut binding = Binding::new("web-east", BindingSpec::default());
    let owned = annotations.iter();
    let owned = owned.map(|(key, text)| ((*key).to_owned(), (*text).to_owned()));
    binding.annotations_mut().extend(owned);
    binding
}

/// The annotations, with JSON in a form that ignores the order of fields.
fn parsed(binding: &Binding) -> BTreeMap<&String, serde_json::Value> {
    let parse = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| text.into());
    let all = binding.annotations().iter();
    all.map(|(key, text)| (key, parse(text))).collect()
}

#[test]
fn every_key_is_read_and_written_in_its_stored_form() {
    assert_eq!(STORED.map(|(key, _)| key), ANNOTATIONS);
    let (stored, mut written) = (binding(&STORED), binding(&[]));
    let record = BindingRecord::of(&stored);
    record.write_changes(&BindingRecord::default(), &mut written);
    assert_eq!(parsed(&written), parsed(&stored));
    BindingRecord::default().write_changes(&record, &mut written);
    assert_eq!(written.annotations().len(), 0);
}

#[test]
fn a_change_keeps_the_text_of_other_annotations_even_if_it_is_unreadable() {
    let mut stored = binding(&STORED.map(|(key, _)| (key, "{")));
    stored.annotations_mut().insert("team".into(), "web".into());
    let before = BindingRecord::of(&stored);
    let (mut after, mut written) = (before.clone(), stored.clone());
    after.moves_to = Some("north".to_owned());
    after.write_changes(&before, &mut written);
    MOVES_TO.set(&mut stored, after.moves_to.as_ref());
    assert_eq!(written, stored);
}

#[test]
fn an_unreadable_value_has_its_safest_meaning() {
    let record = BindingRecord::of(&binding(&STORED.map(|(key, _)| (key, "{"))));
    assert!(record.failed_over.is_some());
    assert!(record.replacement.unwrap().was_available);
    assert!(record.replicas.unwrap().is_err());
    assert_eq!(record.evicted, Some(EvictionTaintState::Tainted));
    assert_eq!(record.delete_strategy, None);
}
