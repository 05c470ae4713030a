//! What expressions mean.

use serde_json::{Value, json};

use super::{assert_true, compile, why_not};

fn object() -> Value {
    json!({"metadata": {"generation": 2, "labels": {"app.kubernetes.io/name": "web"}},
        "type": "Opaque", "data": {"state": "cmVhZHk="}, "spec": {"replicas": 3, "none": null},
        "status": {"phase": "Running", "ready": 3, "ratio": 0.5, "since": "2026-01-02T03:04:05Z", "empty": [],
            "conditions": [{"type": "Ready", "status": "True"}, {"type": "Synced", "status": "False", "reason": "Slow"}]}})
}

#[test]
fn expressions_follow_the_specification_of_cel() {
    let truths = [
        "apiVersion == 'v1' && kind == 'Thing' && metadata.name == 'a' && type == 'Opaque'",
        "metadata.labels['app.kubernetes.io/name'] == 'web' && metadata.generation == 2",
        "has(status.phase) && !has(status.other) && has(spec.none) && spec.none == null && !has(spec.none.x)",
        "status.conditions.filter(e, e.type == 'Ready').all(e, e.status == 'True')",
        "status.empty.all(e, false) && !status.empty.exists(e, true)",
        "status.conditions.exists(c, c.reason == 'Slow') && !status.conditions.all(c, c.reason == 'Fast')",
        "status.conditions.exists_one(c, c.status == 'True') && !status.conditions.exists_one(c, true)",
        "status.conditions.map(c, c.type) == ['Ready', 'Synced']",
        "status.conditions.map(c, has(c.reason), c.type) == ['Synced'] && [[1], [2]].map(x, x) == [[1], [2]]",
        "status.?ready.orValue(status.other) == 3 && status.?ready.or(status.other).hasValue()",
        "contains(status.phase, 'un') && status.ready.string() == '3' && !has(metadata.namespace)",
        "has(metadata.labels['app.kubernetes.io/name']) && !has(status['a/b']) && has(status.conditions[1])",
        r#"['if'].all(namespace, namespace == 'i' + 'f' && {"var": 1}.var == 1 && r'\' + 'as' == '\\a' + 's')"#,
        "[1, 2].all(x, [3].all(y, x < y) && [5].all(x, x == 5) && x < 3) && [1].all(status, status == 1)",
        "{'b': 1, 'c': 1, 'a': 2}.map(k, k) == ['a', 'b', 'c']",
        "status.?other.orValue('x') == 'x' && status.?phase.orValue('x') == 'Running'",
        "status.?a.b.c.orValue(1) == 1 && status.?a.?b.orValue(1) == 1 && !status.?a.hasValue()",
        "status.?conditions.orValue([]).size() == 2 && status.?phase.value() == 'Running'",
        "status.conditions[?5].type.orValue('') == '' && metadata.labels[?'x'].or(status.?ready).value() == 3",
        "status.?ready.optMap(n, n + 1) == optional.of(4) && status.?a.optFlatMap(n, n.?b) == optional.none()",
        "has(status.?conditions[0].type) && [?status.?a, ?status.?ready] == [3] && {?'a': status.?a} == {}",
        "status.conditions.first().value().type == 'Ready' && !status.empty.last().hasValue()",
        "!optional.ofNonZeroValue('').hasValue() && optional.ofNonZeroValue(1).hasValue()",
        "status.ready == spec.replicas && status.ready == 3.0 && status.ready > 2.5 && status.ratio < 1 && 3u >= 3",
        "double(status.ready) / 2.0 == 1.5 && int('7') % 4 == 3 && -status.ready * 2 - 1 == -7 && uint(1) == 1u",
        "status.ready <= 3 && status.ready != 4 && 'a' < 'b' && b'a' + b'b' == b'ab' && [1] + [2] == [1, 2]",
        "status.phase in ['Running', 'Done'] && 'phase' in status && !('x' in status)",
        "status.phase.startsWith('Run') && status.phase.endsWith('ing') && status.phase.contains('nn')",
        "status.phase.lowerAscii() == 'running' && 'a'.upperAscii() == 'A' && ' a '.trim() == 'a'",
        "'a,b'.split(',').join('-') == 'a-b' && 'aa'.replace('a', 'b', 1) == 'ba' && 'abc'.substring(1) == 'bc'",
        "'abca'.indexOf('a') == 0 && 'abca'.lastIndexOf('a') == 3 && 'abc'.charAt(1) == 'b' && 'ab'.reverse() == 'ba'",
        "'%s: %d'.format(['a', 1]) == 'a: 1' && strings.quote('a') == '\"a\"' && size('né') == 2",
        r"status.phase.matches('^R\\w{1,63}$') && 'v1.2'.matches(r'^v[\d.]+\b') && !'é'.matches(r'\w')",
        "matches('Running', '^' + status.phase + '$')",
        "string(base64.decode(data.state)) == 'ready' && base64.encode(bytes('ready')) == data.state",
        "sets.contains([1, 2], [1]) && sets.intersects([1], [1, 2]) && sets.equivalent([1, 1], [1])",
        "timestamp(status.since) + duration('1h') > timestamp('2026-01-02T04:00:00Z')",
        "int(timestamp('1970-01-01T00:01:00Z')) == 60 && string(true) == 'true'",
        "timestamp(status.since).getFullYear() == 2026 && duration('90s').getSeconds() == 90",
        "type(status.ready) == int && type(status) == map && bool('true') && dyn(1) == 1 && string(1) == '1'",
        "(status.other == 1 || true) && !(status.other == 1 && false) && (true ? true : status.other)",
        r"'\x41\101\u00e9\n' == 'AAé' + '\U0000000a' && b'\xff'.size() == 1 && r'\n'.size() == 2",
        "0x1F == 31 && 1e3 == 1000 && .5 == 5E-1 && 1 + 2 * 3 - 4 - 1 == 2 && [1,] == [1]",
        "(false ? 1 : false ? 2 : 3) == 3 && (true || false && false) && 1 < 2 == true",
        "!!true && !!!false && --1 == 1 && 1 - -1 == 2 && 1--1 == 2",
        "'(((' != \"\\\"//\" // a comment (\n && '''it's''' == \"it's\"",
    ];
    assert_true(&object(), &truths);
}

#[test]
fn a_name_means_a_type_unless_the_object_has_that_field() {
    assert_true(
        &json!({"map": {"a": 1}}),
        &[
            "type(int) == type && type(map.?a) == optional_type && map == {'a': 1}",
            "type(duration('1s')) == google.protobuf.Duration && type(timestamp(1)) == google.protobuf.Timestamp",
        ],
    );
    let why = why_not("type.startsWith('a')", &json!({}));
    assert!(why.ends_with("the object has no field type"), "{why}");
}

#[test]
fn backticks_quote_the_name_of_a_field() {
    assert_true(
        &object(),
        &[
            "metadata.labels.`app.kubernetes.io/name` == 'web'",
            "!has(metadata.labels.`a-b`) && metadata.?labels.?`a b`.orValue(1) == 1",
        ],
    );
}

#[test]
fn only_an_optional_step_gets_past_a_null() {
    assert_true(
        &object(),
        &["spec.?none.?x.orValue(1) == 1 && !has(spec.?none.x)"],
    );
    let why = why_not("spec.?none.x.orValue(1) == 1", &object());
    assert!(
        why.ends_with("the object has no field spec.none.x"),
        "{why}"
    );
}

#[test]
fn an_expression_can_have_the_32_brackets_that_cel_demands() {
    let nested = format!("{}true{}", "(".repeat(32), ")".repeat(32));
    assert_true(&object(), &[&nested]);
}

#[test]
fn an_evaluation_error_says_what_failed() {
    for (expression, end) in [
        ("status.other > 0", "the object has no field status.other"),
        ("package.x", "the object has no field package"),
        ("has(other.x)", "the object has no field other"),
        (
            "status.conditions.all(c, c.reason != '')",
            "has no field c.reason",
        ),
        (
            "status.phase",
            "a condition is not a boolean; correct the rule",
        ),
        ("status.phase > 1", "> got a value of the wrong type"),
        ("status.phase.x == false", "a field access got"),
        ("status.conditions[2].type == ''", "an index got"),
        ("status.ready.all(x, true)", "a macro got"),
        ("1 / (status.ready - 3) == 0", "/ got"),
        ("9223372036854775807 + status.ready > 0", "+ got"),
        ("-9223372036854775808 / -1 > 0", "/ got"),
        ("status.?other.value() == 1", "value got"),
        ("string([int]) == ''", "string got"),
    ] {
        let why = why_not(expression, &object());
        assert!(why.contains(end), "{expression}: {why}");
    }
}

#[test]
fn no_message_quotes_the_object() {
    let secret = json!({"data": {"key": "hunter2(", "hunter2": "x"}});
    for expression in [
        "data.key",
        "data.key == ''",
        "int(data.key) > 0",
        "data.key + 1 == 1",
        "data[data.key] == ''",
        "data.all(k, data[k + 's'] == '')",
        "'a'.matches(data.key)",
        "timestamp(data.key) > timestamp(data.key)",
        "base64.decode(data.key) == b''",
        "'%d'.format([data.key]) == ''",
    ] {
        let why = why_not(expression, &secret);
        assert!(
            !why.is_empty() && !why.contains("hunter"),
            "{expression}: {why}"
        );
    }
}

#[test]
fn mistakes_are_found_when_the_rule_is_compiled() {
    for (expression, part) in [
        ("status.ready ==", "line 1, column"),
        ("status.ready = 1", "line 1, column"),
        (" ", "line 1, column"),
        ("has(status)", "has()"),
        ("(true", "line 1, column 6: Syntax error: missing ')'"),
        ("true &&\n (true]", "line 2, column 7: Syntax error"),
        ("'a == 1", "column 1: Syntax error"),
        (r"'a'.matches('\d')", "column 13: Syntax error"),
        ("'a'.matches('(')", "regular expression is invalid"),
        ("status.isReady()", "function isReady"),
        ("lists.range(1000000).size() > 0", "function range"),
        ("9223372036854775808 > 0", "invalid int literal"),
        ("[1].all(1, true)", "must be a simple name"),
        ("[1].all(k, v, true)", "wrong number of arguments"),
        (".size(status) > 0", "is unknown"),
        ("status._f()", "is unknown"),
        ("size() > 0", "wrong number of arguments"),
        (
            "timestamp(0).getHours('Europe/Atlantis') > 0",
            "unknown time zone",
        ),
        ("status.`a:b`", "column 8: Syntax error"),
        ("`status`", "column 1: Syntax error"),
        (r"b'\u00e9' == b''", "invalid bytes literal"),
        ("Thing{a: 1} == 1", "use a map"),
    ] {
        let why = compile(json!([{"current": "true", "failed": expression}])).unwrap_err();
        assert!(why.starts_with("spec.healthRules[0].failed: "), "{why}");
        assert!(why.contains(part), "{expression}: {why}");
    }
}
