//! Each function gives CEL's value, or an error where CEL has none.

use serde_json::{Value, json};

use super::{assert_true, why_not};

fn object() -> Value {
    json!({"at": "2025-01-01T00:30:15.250+02:00", "epoch": 1_750_000_000, "wait": "2m30s", "zone": "America/Denver",
        "word": "größer", "ports": {"https": 443, "dns": [53, "udp"]}})
}

fn assert_errors(expressions: &[&str]) {
    for expression in expressions {
        let why = why_not(&format!("[{expression}].size() == 1"), &object());
        assert!(why.contains("can't be evaluated"), "{expression}: {why}");
    }
}

#[test]
fn getters_use_utc_unless_they_get_a_zone() {
    assert_true(
        &object(),
        &[
            "[timestamp(at)].all(t, [t.getFullYear(), t.getMonth(), t.getDate(), t.getHours()] == [2024, 11, 31, 22])",
            "[timestamp(at)].all(t, [t.getDayOfYear(), t.getDayOfMonth(), t.getDayOfWeek()] == [365, 30, 2])",
            "[timestamp(at)].all(t, [t.getMinutes(), t.getSeconds(), t.getMilliseconds()] == [30, 15, 250])",
            "timestamp(at).getHours(zone) == 15 && timestamp('2025-07-01T22:00:00Z').getHours(zone) == 16",
            "timestamp(at).getFullYear('+01:30') == 2025 && timestamp(at).getMinutes('-00:20') == 10",
            "timestamp('9999-12-31T20:00:00Z').getFullYear('Asia/Tokyo') == 10000",
            "timestamp('9999-12-31T20:00:00Z').getDayOfWeek() == 5",
            "timestamp('1969-12-31T23:59:59.75Z').getMilliseconds() == 750",
            "duration(wait).getMinutes() == 2 && duration('-1.5s').getMilliseconds() == -1500",
        ],
    );
    assert_errors(&[
        "timestamp(at).getHours(word)",
        "timestamp(at).getHours(zone.lowerAscii())",
        "timestamp(at).getHours('+24' + ':00')",
        "duration(wait).getHours('UTC')",
        "duration(wait).getDate()",
    ]);
}

#[test]
fn timestamps_are_rfc_3339_within_the_years_1_to_9999() {
    assert_true(
        &object(),
        &[
            "string(timestamp(epoch)) == '2025-06-15T15:06:40Z' && int(timestamp(timestamp(epoch))) == epoch",
            "string(timestamp(at)) == '2025-01-01T00:30:15.25+02:00'",
            "timestamp(at) == timestamp('2024-12-31T22:30:15.25Z')",
            "string(timestamp('0001-01-01T00:00:00.0000000019-00:00')) == '0001-01-01T00:00:00.000000001Z'",
            "string(timestamp(0) - duration('1ms')) == '1969-12-31T23:59:59.999Z'",
            "timestamp(epoch) - timestamp(epoch - 150) == duration(wait)",
        ],
    );
    assert_errors(&[
        "timestamp('2025-01-01 00:00:00Z')",
        "timestamp('2025-01-01T00:00:00')",
        "timestamp('2025-01-01T00:00:00.Z')",
        "timestamp('2025-02-29T00:00:00Z')",
        "timestamp('2016-12-31T23:59:60Z')",
        "timestamp('0001-01-01T00:30:00+01:00')",
        "timestamp(epoch * 1000)",
        "duration('24h') + timestamp('9999-12-31T12:00:00Z')",
        "timestamp(at) - timestamp('1700-01-01T00:00:00Z')",
    ]);
}

#[test]
fn durations_have_units_and_fit_64_bits_of_nanoseconds() {
    assert_true(
        &object(),
        &[
            "string(duration(wait)) == '150s' && duration(duration(wait)) == duration('+2.5m')",
            "string(duration('-.25s')) == '-0.25s' && string(duration('0')) == '0s'",
            "-duration(wait) == duration('-' + wait)",
            "duration('1µs') == duration('1000ns') && int(duration('1.ms1us')) == 1001000",
            "string(duration('2562047h47m16.854775807s')) == '9223372036.854775807s'",
        ],
    );
    assert_errors(&[
        "duration(wait + '5')",
        "duration(wait + ' ago')",
        "duration('')",
        "duration('.s')",
        "duration('1d')",
        "duration('1e2s')",
        "duration('1h-5m')",
        "duration('2562048h')",
        "duration('2000000h') + duration('2000000h')",
        "duration('-2000000h') - duration('2000000h')",
    ]);
}

#[test]
fn conversions_refuse_what_they_would_have_to_guess() {
    assert_true(
        &object(),
        &[
            "['1', 't', 'T', 'True', 'TRUE'].all(s, bool(s)) && !['0', 'f', 'F', 'False'].exists(s, bool(s))",
            "int(-2.9) == -2 && uint(2.9) == 2u && bytes(bytes(word)).size() == 8",
            "[250000.5, 2e6, 0.00002, 1.0 / 0.0].map(d, string(d)) == ['250000.5', '2e+06', '2e-05', '+Inf']",
            "double('-inf') < -1e308 && double('NaN') != double('NaN')",
            r"base64.decode('b2\ns=') == b'ok' && base64.decode('b2t') == b'ok'",
        ],
    );
    assert_errors(&[
        "bool('tRUE')",
        "int(0.0 / 0.0)",
        "int(double('-9223372036854775808'))",
        "uint(double('18446744073709551616'))",
        "uint(-0.5)",
        "uint('+1')",
        "double('1e400')",
        r"string(b'\xc3')",
        "base64.decode('bw=')",
    ]);
}

#[test]
fn string_functions_count_characters_and_check_their_arguments() {
    assert_true(
        &object(),
        &[
            "word.indexOf('r', 2) == 5 && word.indexOf('', 6) == 6 && word.indexOf('r', 6) == -1",
            "word.lastIndexOf('r', 4) == 1 && word.lastIndexOf('öß', 2) == 2 && word.lastIndexOf('g', 1) == 0",
            "word.substring(2, 4) == 'öß' && word.charAt(3) == 'ß' && word.charAt(6) == ''",
            "'añb'.split('') == ['a', 'ñ', 'b'] && word.split('', 2) == ['g', 'rößer'] && ''.split('') == []",
            "word.split('r', 0) == [] && word.split('r', -2) == ['g', 'öße', '']",
            "word.replace('r', 'R', -1) == 'gRößeR' && word.replace('', '.', 2) == '.g.rößer'",
            r#"strings.quote('\t"é') == r'"\t\"é"'"#,
            "[1, 2, 1].indexOf(2.0) == 1 && [1, 2, 1].lastIndexOf(1) == 2 && [1, 2].reverse() == [2, 1]",
        ],
    );
    assert_errors(&[
        "word.indexOf('r', 7)",
        "word.indexOf('r', -1)",
        "word.indexOf('r', '1')",
        "word.lastIndexOf('', 7)",
        "word.lastIndexOf('r', -3)",
        "word.replace('r', 'R', 1.0)",
        "word.split('r', true)",
        "word.substring(1, null)",
        "word.substring(3, 2)",
        "ports.dns.join(',')",
    ]);
}

#[test]
fn format_writes_each_type_as_the_specification_says() {
    assert_true(
        &object(),
        &[
            "'%s'.format([ports]) == '{dns: [53, udp], https: 443}'",
            "'%s'.format([{9: null, 10u: 2.0, false: int}]) == '{10: 2, 9: null, false: int}'",
            "'%s for %s'.format([timestamp(at), duration(wait)]) == '2024-12-31T22:30:15.25Z for 150s'",
            r"'%s'.format([b'a\xff\xfeb']) == 'a\ufffdb'",
            "'%d %f %.1e'.format([1.0 / 0.0, -1.0 / 0.0, 0.0 / 0.0]) == 'Infinity -Infinity NaN'",
            "'%d %.0f %.2f%% %.1e'.format([0.5, 2.5, 7, 0.00123]) == '0.5 2 7.00% 1.2e-03'",
            "'%x %X %o %b %b %x'.format([-255, 'ö', -8, -2, true, b'a']) == '-ff C3B6 -10 -10 1 61'",
        ],
    );
    assert_errors(&[
        "'%s'.format([optional.of(1)])",
        "'%s %s'.format([1])",
        "'%x'.format([1.0])",
        "'%5d'.format([1])",
        "'%.f'.format([1.0])",
        "'%.70000f'.format([1.0])",
        "'%.999999999f'.format([1.0])",
        "'50%'.format([1])",
    ]);
}

#[test]
fn equal_numbers_are_the_same_key_or_index() {
    assert_true(
        &object(),
        &[
            "{443: 'a'}[double(ports.https)] == 'a' && {443u: 'a'}[?443.0].hasValue() && !{4: 'a'}[?4.5].hasValue()",
            "443.0 in {443u: 1} && !(443.5 in {443: 1})",
            "{7: 1, 8u: [2]} == {7u: 1.0, 8: [2u]} && sets.contains([{7: 1}], [{7u: 1}])",
            "ports.dns[1u] == 'udp' && ports.dns[0.0] == 53",
            "{?'a': optional.none(), 'a': 1} == {'a': 1}",
        ],
    );
    assert_errors(&[
        "ports.dns[0.5]",
        "ports.dns[?1e19]",
        "ports[?ports.dns]",
        "{word: 1, 'größer': 2}",
        "{7: 1, 7u: 1}",
        "{7.0: 1}",
    ]);
}

#[test]
fn nan_is_neither_equal_to_a_number_nor_above_or_below_it() {
    assert_true(
        &object(),
        &["[0.0 / 0.0].all(n, [n] != [n] && !(n < 1) && !(n >= 1.0) && !(1u > n))"],
    );
    assert_errors(&["0.0 / 0.0 < word"]);
}

#[test]
fn unwrapping_a_list_drops_its_absent_values() {
    assert_true(
        &object(),
        &[
            "optional.unwrap([ports.?http, ports.?https]) == [443]",
            "[ports.?http].unwrapOpt() == [] && [].unwrapOpt() == []",
        ],
    );
    assert_errors(&["ports.dns.unwrapOpt()", "optional.unwrap(ports.?https)"]);
}
