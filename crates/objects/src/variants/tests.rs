use super::*;

fn filling(variable: ClusterVariable, text: &str) -> Result<PlaceholderValues, String> {
    let labels = [("k".to_owned(), text.to_owned())].into();
    PlaceholderValues::of(
        &[variable],
        Cluster {
            name: "east",
            labels: &labels,
        },
    )
}

#[test]
fn values_that_could_break_a_file_are_refused() {
    for (text, is_valid) in [
        ("https://a/b?c=d e", true),
        ("", false),
        ("a\nb", false),
        ("a\"", false),
        ("it's", false),
        ("a\\b", false),
    ] {
        assert_eq!(
            filling(ClusterVariable::Label("k".into()), text).is_ok(),
            is_valid,
            "{text}"
        );
    }
    let missing = filling(ClusterVariable::Value("k".into()), "a").unwrap_err();
    assert!(
        missing.contains("annotation values.windlass.dev/k"),
        "{missing}"
    );
}

#[test]
fn placeholders_are_filled_in_once_in_strings_keys_and_secrets() {
    let variable = ClusterVariable::Label("k".into());
    let mark = placeholder(&variable);
    let secret = |text: &str| {
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"labels": {text: format!("wlv-{text}{text}")}},
            "data": {"a": fields::encode_base64(&format!("x={text}")), "binary": "/w=="}})
    };
    let nested = format!("a{mark}");
    assert_eq!(
        filling(variable, &nested)
            .unwrap()
            .fill_placeholders(&secret(&mark)),
        secret(&nested)
    );
    assert!(may_have_placeholder(
        &json!({"apiVersion": "v1", "kind": "Secret", "data": {"a": fields::encode_base64(&mark)}})
    ));
    assert!(!may_have_placeholder(
        &json!({"kind": "ConfigMap", "data": {"a": "b"}})
    ));
}

#[test]
fn cluster_without_a_rendered_variant_gets_an_error() {
    let variant = |rules: &[&str], state, error: Option<&str>| Variant {
        rules: rules.iter().map(ToString::to_string).collect(),
        variables: Vec::new(),
        state,
        error: error.map(str::to_owned),
        rejected: BTreeMap::new(),
    };
    let rule = |name: &str| json!({"name": name, "labelSelector": {"matchLabels": {name: "yes"}}});
    let table = VariantTable {
        addon: "web".to_owned(),
        rules: serde_json::from_value(json!([rule("a"), rule("b")])).unwrap(),
        variants: vec![
            variant(&["a", "b"], VariantState::Rendered, None),
            variant(&["a"], VariantState::Failed, Some("why")),
        ],
    };
    let choose = |keys: &[&str]| {
        let labels = keys
            .iter()
            .map(|it| ((*it).to_owned(), "yes".to_owned()))
            .collect();
        table
            .choose_variant(Cluster {
                name: "east",
                labels: &labels,
            })
            .map(|it| it.variant)
    };
    assert_eq!(
        choose(&["b", "a"]),
        Ok(table.variant_id(&table.variants[0].rules))
    );
    assert_eq!(choose(&["a"]), Err("variant a has failed: why".to_owned()));
    assert!(choose(&[]).unwrap_err().contains("no variant (no rule)"));
}
