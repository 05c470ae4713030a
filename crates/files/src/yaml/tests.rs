use serde_json::json;

use super::budget::MOST_VALUES;
use super::*;

#[test]
fn plain_scalars_are_parsed_as_helm_parses_them() {
    for (text, value) in [
        ("0644", json!(420)),
        ("-0644", json!(-420)),
        ("'0644'", json!("0644")),
        ("\"0644\"", json!("0644")),
        ("!!str 0644", json!("0644")),
        ("0x1F", json!(31)),
        ("0o14", json!(12)),
        ("0b101", json!(5)),
        ("08", json!(8)),
        ("0129.5", json!(129.5)),
        ("1_000", json!(1000)),
        ("1e+06", json!(1_000_000)),
        ("1.5", json!(1.5)),
        ("9223372036854775807", json!(i64::MAX)),
        ("18446744073709551615", json!(1.844_674_407_370_955_2e19)),
        (
            "9.223372036854776e+18",
            json!(9_223_372_036_854_776_000_u64),
        ),
        ("1e16", json!(10_000_000_000_000_000_u64)),
        ("1e21", json!(1e21)),
        ("1e400", json!("1e400")),
        ("-0.0", json!(0)),
        ("tRUE", json!("tRUE")),
        ("a: |\n  last", json!({"a": "last\n"})),
        ("a: |+\n  last\n  ", json!({"a": "last\n\n"})),
        ("a: |-\n  last", json!({"a": "last"})),
        ("1.10: a", json!({"1.1": "a"})),
        ("{'<<': {a: 1}}", json!({"<<": {"a": 1}})),
        (
            "{a: 1, <<: [{a: 2, b: 2}, {a: 3}], b: 1}",
            json!({"a": 2, "b": 1}),
        ),
        ("9007199254740993", json!(9_007_199_254_740_993_i64)),
        ("yes", json!(true)),
        ("Off", json!(false)),
        ("'yes'", json!("yes")),
        ("y", json!(true)),
        ("yess", json!("yess")),
        ("~", json!(null)),
        ("", json!(null)),
        ("1.2.3", json!("1.2.3")),
        ("1-2", json!("1-2")),
        ("12e", json!("12e")),
        ("2026-01-02", json!("2026-01-02")),
        ("10:30", json!("10:30")),
        ("0xyz", json!("0xyz")),
        ("-", json!([null])),
        ("--", json!("--")),
        ("500m", json!("500m")),
        ("[0644, 'no', no]", json!([420, "no", false])),
        ("{\"a\":yes,'b':\"yes\"}", json!({"a": true, "b": "yes"})),
        ("a: |\n  yes\n", json!({"a": "yes\n"})),
        ("a: >-\n  0644\n", json!({"a": "0644"})),
        ("8080: x\non: y", json!({"8080": "x", "true": true})),
        ("a: 1\na: 2", json!({"a": 2})),
        (
            "a: &x yes\nb: *x\nc: &z 'yes'\nd: *z",
            json!({"a": true, "b": true, "c": "yes", "d": "yes"}),
        ),
        (
            "a: &x {p: 1, q: 2}\nb:\n  <<: *x\n  q: 3",
            json!({"a": {"p": 1, "q": 2}, "b": {"p": 1, "q": 3}}),
        ),
    ] {
        assert_eq!(read(text).unwrap(), value, "{text:?}");
    }
}

#[test]
fn what_kubectl_may_read_differently_is_refused() {
    for (text, cause) in [
        (".inf", "finite numbers"),
        ("!thing x", "tags are not supported"),
        ("!!binary YQ==", "tags are not supported"),
        ("{[a]: b}", "a key must be a string"),
        ("~: b", "a key must be a string"),
        ("a: 1\nb: {<<: 5}", "only maps"),
        ("&a [*a]", "inside its own anchor"),
        ("{a:, b: 1}", "put a space after it"),
        ("[?a]", "question mark"),
        ("1e6: a", "a key must be a string"),
        ("a: &sort?asc", "an anchor's name"),
        ("a: |\r\r\n  b\r\r\n", "CR twice"),
        ("a: 'x\u{85}y'", "invisible character"),
        ("a: 1\n...\nb: 2", "would ignore this document"),
    ] {
        let why = read(text).unwrap_err().why;
        assert!(why.contains(cause), "{text:?}: {why}");
    }
}

#[test]
fn written_texts_are_read_as_the_same_texts() {
    let long = "word ".repeat(50);
    for text in [
        "no",
        "y",
        "0644",
        "1_000",
        "<<",
        "~",
        "",
        " a\n",
        "a\n\n",
        "a\u{2028}b\n",
        "\u{85}",
        "\ta\n",
        &long,
    ] {
        let value = json!({text: [text]});
        assert_eq!(read(&write(&value).unwrap()).unwrap(), value);
    }
}

#[test]
fn text_without_aliases_takes_no_budget() {
    for text in [
        "",
        "a",
        "{a,b,c,d,e,f,g,h}",
        "[[[[[[[[]]]]]]]]",
        "[a: ,b: ,c: ,d: ]",
        "- - - - - -",
        r#""\L\L\L\L\L\L\L\L\L\L""#,
    ] {
        assert!(
            read_within(text, &mut Budget::for_aliases(0)).is_ok(),
            "{text:?}"
        );
    }
}

#[test]
fn refusal_names_the_limit_that_was_exceeded() {
    let levels = |first: String| {
        let level =
            |at: usize| format!("a{at}: &a{at} [{}]\n", format!("*a{},", at - 1).repeat(10));
        format!("a0: &a0 {first}\n{}", String::from_iter((1..9).map(level)))
    };
    let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
    for (text, expected) in [
        (levels("x".repeat(10_000)), "they may add 1 MiB"),
        (levels("x".to_owned()), "they may add 1 MiB"),
        (nested(DEEPEST + 1), "more than 128 levels"),
        (nested(40_000), "more than 128 levels"),
        (
            format!("a: &a {}\nb: [*a]", nested(DEEPEST - 1)),
            "more than 128 levels",
        ),
    ] {
        let why = read_within(&text, &mut Budget::for_aliases(1 << 20))
            .unwrap_err()
            .why;
        assert!(why.contains(expected), "{why}");
    }
    assert!(read(&nested(DEEPEST)).is_ok());
}

#[test]
fn documents_share_the_limit_of_keys_and_values() {
    let mut budget = Budget::default();
    budget.add_values(MOST_VALUES - 4).unwrap();
    assert!(read_within("a: 1", &mut budget).is_ok());
    let why = read_within("a: 1", &mut budget).unwrap_err().why;
    assert!(why.contains("more than 2000000 keys and values"), "{why}");
}
