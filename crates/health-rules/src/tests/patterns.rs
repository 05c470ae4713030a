//! Regular expressions have the syntax and the meaning of RE2.

use serde_json::json;

use super::{compile, why_not};

#[test]
fn patterns_match_as_in_re2_also_if_they_come_from_the_object() {
    for (pattern, matching, other) in [
        ("^.{1,255}$", "né", ""),
        (r#"{"ok":1}"#, r#"[{"ok":1}]"#, r#"{"ok":2}"#),
        ("^x{$", "x{", "x"),
        ("^x{,2}$", "x{,2}", "xx"),
        ("^x{02}$", "x{02}", "xx"),
        ("^x{2,3}?y{2,}z?$", "xxxyyy", "xxxxyy"),
        (r"^\Q1.2\E+$", "1.22", "1x2"),
        (r"\Q(*", "(*", "("),
        (r"^\<none\>$", "<none>", "none"),
        ("^[[]$", "[", "]"),
        (r"[^ -\x{D7FF}\x{E000}-\x{FFFD}]", "\t", "\u{d7fe}\u{e001}"),
        ("^[]x-]+$", "]-x", "y"),
        ("^[x&&y~~]$", "&", "z"),
        ("^[+--]$", ",", "."),
        (r"^[\d-x]+$", "1-x", "a"),
        (r"^[^\W_][[:^alpha:]]$", "a1", "_1"),
        (r"^\101\x42\x{43}\0\_$", "ABC\0_", "ABC0_"),
        (r"^\w\s\d$", "a 1", "é 1"),
        (r"^\S$", "\x0b", "\t"),
        (r"x\B", "xy", "xé"),
        (r"\bup\b", "éup", "setup"),
        (r"^[\p{L}\pN]{1,253}$", "Größe2", "a b"),
        (r"^\p{^Greek}\P{^Lu}$", "aΩ", "αΩ"),
        ("^(?i:ré)ady$", "RÉady", "réADY"),
        ("^(a(?i)b|c)d$", "Cd", "cD"),
        (r"(?i)^\W$", "-", "k"),
        ("(?i)^[ -ÿ]σ$", "\u{212a}ς", "Ωσ"),
        ("(?i)a(?-i)b", "Ab", "AB"),
        ("(?m)^up$", "is\nup\nnow", "is up"),
        ("up$", "up", "up\n"),
        (r"(?s)\Aa.b\z", "a\nb", "ab"),
        ("^(?P<n>a|)(?<n>b*)*$", "bb", "ba"),
    ] {
        let object = json!({"pattern": pattern, "matching": matching, "other": other});
        for source in [format!("r'{pattern}'"), "pattern".to_owned()] {
            let rule = format!("matching.matches({source}) && !other.matches({source})");
            assert_eq!(why_not(&rule, &object), "", "{pattern}");
        }
    }
}

#[test]
fn an_invalid_pattern_is_refused_with_its_cause() {
    for (pattern, cause) in [
        ("(x", "unclosed group"),
        ("x)", "unopened group"),
        ("[x", "unclosed character class"),
        ("[z-a]", "invalid character class range"),
        ("*x", "missing expression"),
        ("x{3,2}", "invalid repetition count range"),
        ("x{99999999999999999999}", "decimal literal invalid"),
        ("x(?=y)", "look-around"),
        (r"(x)\1", "backreferences"),
        ("[[:letter:]]", "not found"),
        (&"x".repeat(513), "too large"),
        (&format!("(?i){}", r"\pL".repeat(130)), "too large"),
    ] {
        let why = compile(json!([{"current": format!("kind.matches(r'{pattern}')")}])).unwrap_err();
        assert!(why.contains(cause), "{pattern}: {why}");
        let why = why_not("kind.matches(pattern)", &json!({"pattern": pattern}));
        assert!(why.contains("matches got"), "{pattern}: {why}");
    }
}

#[test]
fn a_long_repetition_fits_the_budget_and_keeps_its_bounds() {
    for (length, matches) in [(1000, true), (1001, false)] {
        let rule = format!(r"text.matches(r'^\pL{{1,1000}}$') == {matches}");
        assert_eq!(why_not(&rule, &json!({"text": "ü".repeat(length)})), "");
    }
}
