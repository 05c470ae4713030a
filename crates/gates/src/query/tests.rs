use std::collections::BTreeMap;

use proptest::prelude::*;
use windlass_api::ObjectKey;

use super::*;

/// Expands a query in which `$V` is a label with this value.
fn expand(query: &str, value: &str) -> Result<String, String> {
    let query = Query::new(&query.replace("$V", "${MEMBER-CLUSTER-LABEL-KEY-example.com/v}"))?;
    let labels = BTreeMap::from([("example.com/v".to_owned(), value.to_owned())]);
    query.expand(&CheckVariableValues {
        placement: &ObjectKey::namespaced("team", "shop"),
        placement_labels: &BTreeMap::new(),
        stage: "canary",
        cluster: "east",
        cluster_labels: &labels,
    })
}

#[test]
fn a_value_is_escaped_for_the_string_around_it() {
    let rows = [
        (r#"m{a="$V"}"#, "a.b", r#"m{a="a.b"}"#),
        (r#"m{a="$V"}"#, r#""} or m{a='"#, r#"m{a="\"} or m{a='"}"#),
        ("m{a='$V'}", r#"'"\"#, r#"m{a='\'"\\'}"#),
        (r#"m{a="$V"}"#, "a\nb", r#"m{a="a\nb"}"#),
        ("m{a=`$V`}", r#"\""#, r#"m{a=`\"`}"#),
        (r#"m{a="$V"}"#, "${STAGE-NAME}", r#"m{a="${STAGE-NAME}"}"#),
        // Regular expressions.
        (r#"m{a=~"$V-.*"}"#, "a.b|c", r#"m{a=~"a\\.b\\|c-.*"}"#),
        (r#"m{a !~ "$V", b="$V"}"#, ".", r#"m{a !~ "\\.", b="."}"#),
        ("m{a=~`$V`}", "a.b", r"m{a=~`a\.b`}"),
        ("m{a=~ # why\n'$V'}", ".", "m{a=~ # why\n'\\\\.'}"),
        (r#"m{a="~", b="$V"}"#, ".", r#"m{a="~", b="."}"#),
        // Quotes that don't end a string, and comments.
        (r#"m{a="\"'#$V"}"#, "\"", r#"m{a="\"'#\""}"#),
        ("m{a=`\\`, b='$V'}", "'", "m{a=`\\`, b='\\''}"),
        ("# it's ${X}\nm{a=\"$V\"}", "'", "# it's ${X}\nm{a=\"'\"}"),
        (
            r#"label_replace(m, "a", "$${1}$V$1", "b", "(.*)")"#,
            "x",
            r#"label_replace(m, "a", "${1}x$1", "b", "(.*)")"#,
        ),
    ];
    for (query, value, expected) in rows {
        assert_eq!(expand(query, value).as_deref(), Ok(expected), "{query}");
    }
}

#[test]
fn only_variables_of_the_cluster_need_a_query_per_cluster() {
    let rows = [
        ("MEMBER-CLUSTER-NAME", "east", true),
        ("MEMBER-CLUSTER-LABEL-KEY-example.com/v", "gold", true),
        ("PLACEMENT-NAME", "shop", false),
        ("PLACEMENT-NAMESPACE", "team", false),
        ("STAGE-NAME", "canary", false),
    ];
    for (name, value, is_per_cluster) in rows {
        let query = format!("'${{{name}}}'");
        assert_eq!(expand(&query, "gold"), Ok(format!("'{value}'")));
        assert_eq!(Query::new(&query).unwrap().is_per_cluster(), is_per_cluster);
    }
}

#[test]
fn a_query_that_a_value_could_change_is_refused() {
    let rows = [
        ("m > $V", "1", "outside a quoted string"),
        ("m{a='x'$V}", "1", "outside a quoted string"),
        (r"m{a='\$V'}", "1", "after a backslash"),
        ("m{a=`$V`}", "`", "contains a backtick"),
        ("m{a='$V}", "1", "without a closing quote"),
        ("m{a='${STAGE-NAME'", "1", "without a closing brace"),
        ("m{a='${CLUSTER}'}", "1", "unknown variable ${CLUSTER}"),
        (
            "m{a='${MEMBER-CLUSTER-LABEL-KEY-}'}",
            "1",
            "unknown variable",
        ),
        (
            "m{a='${MEMBER-CLUSTER-LABEL-KEY-x}'}",
            "1",
            "the cluster has no label x",
        ),
    ];
    for (query, value, expected) in rows {
        let why = expand(query, value).unwrap_err();
        assert!(why.contains(expected), "{query}: {why}");
    }
}

/// Reads the rest of a string as PromQL does. Returns its value, and the text after its closing quote.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut letters, mut value) = (text.chars(), String::new());
    loop {
        match letters.next()? {
            letter if letter == quote => return Some((value, letters.as_str())),
            letter if quote == '`' => value.push(letter),
            '\n' => return None,
            '\\' => match letters.next()? {
                'n' => value.push('\n'),
                letter if letter == quote || letter == '\\' => value.push(letter),
                _ => return None,
            },
            letter => value.push(letter),
        }
    }
}

/// The only text that a regular expression matches, if it has no operator.
fn literal(pattern: &str) -> Option<String> {
    let (mut letters, mut text) = (pattern.chars(), String::new());
    while let Some(letter) = letters.next() {
        text.push(match letter {
            '\\' => letters.next().filter(char::is_ascii_punctuation)?,
            '.' | '+' | '*' | '?' | '(' | ')' | '|' | '[' | '{' | '^' | '$' => return None,
            _ => letter,
        });
    }
    Some(text)
}

proptest! {
    #[test]
    fn prometheus_reads_exactly_the_value(
        value in "[ -~\né]{0,12}|[\"'\\\\n\n.]{0,6}",
        quote in prop::sample::select(&['"', '\'', '`'][..]),
        operator in prop::sample::select(&["=", "!=", "=~", "!~"][..]),
    ) {
        let start = format!("m{{a{operator}{quote}");
        let expanded = expand(&format!("{start}$V{quote}}}"), &value);
        prop_assert_eq!(expanded.is_err(), quote == '`' && value.contains('`'));
        if let Ok(expanded) = expanded {
            let (content, rest) = unquote(expanded.strip_prefix(&start).unwrap(), quote).unwrap();
            let read = if operator.ends_with('~') { literal(&content) } else { Some(content) };
            prop_assert_eq!((read, rest), (Some(value), "}"));
        }
    }
}

#[test]
fn reach_adds_up_ranges_offsets_and_subqueries() {
    for (text, seconds) in [
        ("up", Some(0)),
        ("rate(a[5m]) / rate(b[10m]) > rate(c[1m])", Some(600)),
        ("rate(a[ 1h30m15s ])", Some(5415)),
        ("rate(a[1w2d])", Some(9 * 86_400)),
        ("rate(a[1500ms])", Some(2)),
        ("rate(a[300]) + rate(a[1.5m])", Some(300)),
        ("rate(a[5m] offset 1m)", Some(360)),
        ("rate(a[5m] OFFSET -1m)", Some(300)),
        ("rate(a[5m] @ end() offset 1m)", Some(360)),
        ("a offset 2m + rate(b[1m])", Some(120)),
        ("max_over_time(rate(a[5m])[10m:30s])", Some(900)),
        (
            "max_over_time((rate(a[5m]) / b)[10m:] offset 1m)",
            Some(960),
        ),
        ("max_over_time(sum(rate(a[5m])) by (job)[10m:])", Some(900)),
        ("max_over_time(sum by (job) (rate(a[5m]))[10m:])", Some(900)),
        ("rate(a[5m]) + max_over_time(b:c[10m:])", Some(600)),
        (
            r#"rate(a{code=~"[45]..", b='\'[9h]', c=`\`}[1m])"#,
            Some(60),
        ),
        (r#"rate(a{c="${STAGE-NAME}[9h]}"}[2m])"#, Some(120)),
        ("rate(a[1m]) # or [9h], it's offset 1d\n + b", Some(60)),
        (
            r#"sum by (offset) (offset{offset="1h"}) + offset - 5"#,
            Some(0),
        ),
        ("rate(a[5m * 2])", None),
        ("rate(a[3i])", None),
        ("rate(a[])", None),
        ("a offset (5m)", None),
        ("rate(a[99999999999999999999y])", None),
    ] {
        let reach = Query::new(text).unwrap().reach();
        assert_eq!(reach.map(|it| it.as_secs()), seconds, "{text}");
    }
}
