use windlass_api::addon::render::VariantStatus;

use super::*;

/// Each cluster is a list of `key=value`, and is named by its position.
fn fleet(rules: Value, clusters: &[&str]) -> Result<FleetVariants, Why> {
    let pairs = |all: &&str| {
        let pairs = all.split(' ').filter_map(|it| it.split_once('='));
        BTreeMap::from_iter(pairs.map(|(key, text)| (key.to_owned(), text.to_owned())))
    };
    let all = Vec::from_iter(
        clusters
            .iter()
            .map(pairs)
            .enumerate()
            .map(|(at, labels)| (at.to_string(), labels)),
    );
    let clusters = Vec::from_iter(all.iter().map(|(name, labels)| Cluster { name, labels }));
    FleetVariants::of(&serde_json::from_value::<Vec<_>>(rules).unwrap(), &clusters)
}

fn rules() -> Value {
    json!([
        {"name": "all", "values": {"a": {"region": "${MEMBER-CLUSTER-LABEL-KEY-region}", "text": "$${MEMBER-CLUSTER-NAME}"}}},
        {"name": "edge", "labelSelector": {"matchLabels": {"edge": "yes"}}, "values": {"a": {"region": "none"}}},
    ])
}

#[test]
fn samples_have_the_longest_and_the_shortest_values() {
    let fleet = fleet(
        rules(),
        &[
            "region=aa",
            "",
            "region=aaaa",
            "region=a",
            "region=aaa",
            "edge=yes",
        ],
    )
    .unwrap();
    let samples = Vec::from_iter(fleet.groups[0].samples.iter().map(|it| &it.cluster));
    assert_eq!(samples, ["2", "3", "0"]);
    let edge = &fleet.groups[1];
    assert!(
        edge.variables.is_empty() && edge.can_render(),
        "a later rule has replaced the variable"
    );
}

#[test]
fn only_a_variant_that_can_be_rendered_now_is_missing() {
    use VariantState::{Failed, Rendered, WaitingForValues};
    for (state, cluster, is_missing) in [
        (Rendered, "region=a", false),
        (Rendered, "edge=yes", true),
        (WaitingForValues, "", false),
        (WaitingForValues, "region=a", true),
        (Failed, "region=a", true),
    ] {
        let variant = VariantStatus {
            rules: vec!["all".to_owned()],
            clusters: 1,
            state,
            error: None,
        };
        let last = RenderDetails {
            variants: Some(vec![variant]),
            ..RenderDetails::default()
        };
        assert_eq!(
            fleet(rules(), &[cluster])
                .unwrap()
                .missing_variants_digest(&last)
                .is_some(),
            is_missing,
            "{state:?} {cluster}"
        );
    }
}

#[test]
fn invalid_rules_and_too_many_variants_are_refused() {
    let reason = |rules, clusters: &[&str]| fleet(rules, clusters).err().map(|it| it.reason);
    let unclosed = json!([{"name": "a", "values": {"a": "${MEMBER-CLUSTER-VALUE-a"}}]);
    assert_eq!(reason(unclosed, &[]), Some("InvalidClusterValues"));
    let rule = |at: usize| json!({"name": at.to_string(), "labelSelector": {"matchLabels": {"n": at.to_string()}}, "values": {}});
    let rules = || Value::from_iter((0..MOST_VARIANTS).map(rule));
    let labels = Vec::from_iter((0..=MOST_VARIANTS).map(|at| format!("n={at}")));
    let labels = Vec::from_iter(labels.iter().map(String::as_str));
    assert_eq!(reason(rules(), &labels[1..]), None);
    assert_eq!(reason(rules(), &labels), Some("TooManyVariants"));
}

#[test]
fn variant_inherits_only_from_the_one_that_its_clusters_had() {
    let rule = |name: &str, label: &str| json!({"name": name, "labelSelector": {"matchLabels": {label: "yes"}}, "values": {}});
    let earlier = fleet(json!([rule("a", "a")]), &["", "a=yes"]).unwrap();
    let rendered = |group: &VariantGroup| Variant {
        state: VariantState::Rendered,
        ..group.unrendered_variant()
    };
    let table = VariantTable {
        addon: "app".to_owned(),
        rules: earlier.rules.clone(),
        variants: earlier.groups.iter().map(rendered).collect(),
    };
    for (what, rules, matched, expected) in [
        ("the same", json!([rule("a", "a")]), "a", Some("a")),
        ("edited", json!([rule("a", "x")]), "a", Some("a")),
        ("renamed", json!([rule("b", "a")]), "b", Some("a")),
        (
            "added",
            json!([rule("a", "a"), rule("b", "b")]),
            "a b",
            Some("a"),
        ),
        (
            "added",
            json!([rule("a", "a"), rule("b", "b")]),
            "b",
            Some(""),
        ),
        ("replaced", json!([rule("b", "b")]), "b", None),
        ("removed", json!([]), "", None),
    ] {
        let matched = Vec::from_iter(matched.split_whitespace().map(str::to_owned));
        let found = fleet(rules, &[])
            .unwrap()
            .previous_variant(&table, &matched);
        assert_eq!(
            found.map(|it| it.rules.concat()).as_deref(),
            expected,
            "{what}"
        );
    }
}
