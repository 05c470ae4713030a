//! No expression or object can take unbounded time, memory or stack.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::{assess, compile, why_not};

fn large() -> Value {
    let items: Vec<_> = (0..2000).map(|id| json!({"id": id, "ok": true})).collect();
    json!({"status": {"items": items, "text": "a".repeat(100_000), "short": "a".repeat(5000)}})
}

#[test]
fn linear_work_on_a_large_object_fits_the_budget() {
    for expression in [
        "status.items.filter(i, i.id >= 0).all(i, i.ok)",
        "status.items.map(i, i.id).size() == 2000",
        "[status.items.filter(i, i.id < 150)].all(l, l.all(a, l.exists(b, b.id == a.id)))",
        "status.items.all(i, timestamp(i.id).getHours('Europe/Oslo') < 24)",
        "status.items.all(i, i.id < status.items.size() && 'text' in status)",
        "status.text.contains('aa') && status.text.matches('^a+$')",
        "status.items.filter(i, i.id < 200).all(i, 'a-1'.matches('^' + metadata.name + '-[0-9]+$'))",
        "status.text.indexOf(status.short + 'b') < 0 && status.text.lastIndexOf('b' + status.short) < 0",
        "status.text.replace('a', status.short, 1).split('', 2).size() == 2",
    ] {
        assert_eq!(why_not(expression, &large()), "", "{expression}");
    }
}

#[test]
fn expensive_evaluations_end_at_the_budget() {
    let doubled = |how: &str| {
        format!(
            "[status.short]{}.all(x, x == x)",
            format!(".map(x, {how})").repeat(24)
        )
    };
    for expression in [
        "status.items.all(a, status.items.all(b, status.items.all(c, true)))",
        "status.items.all(a, status.items.all(b, true)) || true",
        "status.items.exists(a, status.items.exists(b, b.missing))",
        "status.items.all(i, status.items == status.items)",
        "status.items.all(i, i in status.items)",
        "status.items.all(i, !status.text.contains('b'))",
        "status.items.all(i, {status.text: 1}.size() == 1)",
        "status.text.replace('a', status.text) != ''",
        "status.text.replace('', status.text) != ''",
        "status.short.split('').join(status.text) != ''",
        "status.items.all(i, status.text.indexOf('b') < 0)",
        "status.items.all(i, '%s'.format([status.items]) != '')",
        "[status.items.map(i, i.?id)].all(l, l.all(i, l.unwrapOpt().size() > 0))",
        "sets.contains(status.items, status.items)",
        "status.items.all(i, status.?items.hasValue())",
        "status.items.all(i, status.items[0.5] == 1)",
        &format!("status.short.matches('(?:a{}){{100}}b')", "*".repeat(200)),
        "status.items.all(i, [1].map(x, status.items).list == 1 || true)",
        "status.text.matches('(a|b)*a[ab]{200}c')",
        "status.items.all(i, 'a'.matches('a{1}' + ''))",
        "status.items.all(i, !'a'.matches('^pod-' + string(i.id)))",
        &doubled("x + x"),
        &doubled("[x, x]"),
    ] {
        let why = why_not(expression, &large());
        assert!(
            why.ends_with("steps; simplify the rule"),
            "{expression}: {why}"
        );
    }
}

/// Each shape grows until it is refused, on a quarter of the stack that the hub's threads have.
#[test]
fn the_deepest_accepted_expressions_fit_a_small_stack() {
    #[rustfmt::skip]
    const SHAPES: [(&str, &str); 16] = [
        ("(", ")"), ("[", "]"), ("{1:", "}"), ("size(", ")"), ("a[", "]"), ("!(", ")"), ("!!(", ")"), ("a.all(x,", ")"),
        ("a?a:", ""), ("a&&a?a:", ""), ("", "+a"), ("", ".a"), ("", "[0]"), ("", " in a"), ("", "<a"),
        ("", ".map(x,[[[[x]]]])"),
    ];
    let grow = || {
        for (before, after) in SHAPES {
            let refusal = (1..200).find_map(|depth| {
                let current = format!("{}a{}", before.repeat(depth), after.repeat(depth));
                let rules = compile(json!([{"current": current}]));
                rules
                    .map(|it| assess(&it, "v1", "Thing", &json!({"a": [1]})))
                    .err()
            });
            let refusal = refusal.unwrap_or_default();
            assert!(
                refusal.contains("nested too deeply"),
                "{before}a{after}: {refusal}"
            );
        }
    };
    let thread = std::thread::Builder::new().stack_size(512 << 10);
    thread.spawn(grow).unwrap().join().unwrap();
}

#[test]
fn oversized_rules_are_refused() {
    let patterns = json!({"current": "'a'.matches('a') && ".repeat(65) + "true"});
    for (rules, part) in [
        (
            json!([{"current": "true || ".repeat(256) + "true"}]),
            "more than 2048 characters",
        ),
        (
            json!([{"current": "(".repeat(1000) + "1" + &")".repeat(1000)}]),
            "nested too deeply",
        ),
        (
            json!([{"current": format!(r"'\q{}'", "(".repeat(2000))}]),
            "Syntax error",
        ),
        (
            json!([{"current": format!("'{}", "(".repeat(2000))}]),
            "Syntax error",
        ),
        (
            json!([{"current": "'a'.matches('((a{1000}){1000}){1000}')"}]),
            "too large",
        ),
        (
            json!([{"current": patterns["current"], "failed": patterns["current"]}]),
            "more than 128 regular",
        ),
    ] {
        let why = compile(rules).unwrap_err();
        assert!(why.contains(part), "{why}");
    }
    let longest_chain = format!("1{} == 64", " + 1".repeat(63));
    assert_eq!(why_not(&longest_chain, &json!({})), "");
    assert_eq!(
        why_not(&("a.b == 1 || ".repeat(160) + "true"), &json!({})),
        ""
    );
}

#[rustfmt::skip]
const TOKENS: [&str; 36] = [
    "(", ")", "[", "]", "{", "}", ".", ".?", "?", ":", ",", "!", "-", "+", "==", "&&", "||", " in ", "a", "1", "1.5",
    "1u", "'é'", "b'a'", "'", "\"", "\\", "`", "//", "\n", "é", "null", "has(a.b)", ".map(x,", ".all(", "int",
];

proptest! {
    #[test]
    fn any_text_is_evaluated_or_refused_with_a_cause(
        tokens in prop::collection::vec(prop::sample::select(&TOKENS[..]), 1..8),
    ) {
        match compile(json!([{"current": tokens.concat()}])) {
            Ok(rules) => prop_assert_ne!(assess(&rules, "v1", "Thing", &json!({"a": [1]})), None),
            Err(why) => prop_assert!(why.contains("line ") || why.contains("function "), "{}", why),
        }
    }
}
