//! Tests the parsing of quantities.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use proptest::prelude::*;
use windlass_api::quantity::{Quantity, QuantityError, nanos};

#[test]
fn valid_quantities_parse_exactly_and_invalid_ones_fail() {
    const ONE: i128 = 1_000_000_000;
    let rows: [(&str, i128); 27] = [
        ("0", 0),
        ("0E9999", 0),
        ("1", ONE),
        ("+1", ONE),
        ("-1", -ONE),
        ("1.5", ONE * 3 / 2),
        (".5", ONE / 2),
        ("5.", 5 * ONE),
        ("007", 7 * ONE),
        ("1n", 1),
        ("1u", 1000),
        ("250m", ONE / 4),
        ("1k", 1000 * ONE),
        ("1M", 1_000_000 * ONE),
        ("1G", ONE * ONE),
        ("1E", ONE * ONE * ONE),
        ("1Ki", 1024 * ONE),
        ("1.5Gi", 1_610_612_736 * ONE),
        ("1Ei", (1 << 60) * ONE),
        ("1e3", 1000 * ONE),
        ("1E3", 1000 * ONE),
        ("1e+3", 1000 * ONE),
        ("25E-2", ONE / 4),
        // Finer than 10⁻⁹ rounds away from zero.
        ("0.1n", 1),
        ("-0.1n", -1),
        ("1e-99", 1),
        ("1.0000000001", ONE + 1),
    ];
    for (text, nanos) in rows {
        assert_eq!(
            Quantity::parse(text).map(Quantity::nanos),
            Ok(nanos),
            "{text}"
        );
    }
    for text in [
        "", "+", "-", ".", "1..2", "1.2.3", "abc", "1 ", " 1", "1K", "1ki", "1mi", "1e", "1e+",
        "1e1.5", "--1", "+-1", "1Kim", "0x10", "1µ", "v1.30.2", "1e--1", "٣",
    ] {
        assert_eq!(
            Quantity::parse(text),
            Err(QuantityError::Malformed),
            "{text}"
        );
    }
    for text in ["1e31", "1e99999999999", "999999999999999Ei"] {
        assert_eq!(
            Quantity::parse(text),
            Err(QuantityError::OutOfRange),
            "{text}"
        );
    }
    assert_eq!(Quantity::parse("1000m"), Quantity::parse("1"));
    assert!(Quantity::parse("1Gi").unwrap() > Quantity::parse("1G").unwrap());
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn parsing_never_panics(text in ".{0,24}") {
        let _ = Quantity::parse(&text);
    }

    #[test]
    fn milli_suffix_divides_by_a_thousand(value in -1_000_000_000_000_i64..1_000_000_000_000) {
        let milli = Quantity::parse(&format!("{value}m")).map(Quantity::nanos);
        prop_assert_eq!(milli, Ok(i128::from(value) * 1_000_000));
    }
}

#[test]
fn different_notations_of_one_amount_are_equal() {
    for (a, b) in [
        ("1000m", "1"),
        ("0.5", "500m"),
        (".5", "500m"),
        ("1Ki", "1024"),
        ("1.5Gi", "1536Mi"),
        ("2e3", "2k"),
        ("1E3", "1000"),
        ("1e-3", "1m"),
        ("-1", "-1000m"),
        ("+1", "1"),
        ("1E", "1000P"),
    ] {
        assert!(nanos(a).is_some(), "{a}");
        assert_eq!(nanos(a), nanos(b), "{a} {b}");
    }
    assert_ne!(nanos("1M"), nanos("1Mi"));
}

#[test]
fn nanos_rejects_malformed_and_inexact_quantities() {
    for text in [
        "",
        "m",
        "-",
        ".",
        "1 Gi",
        "1.2.3",
        "one",
        "1Zi",
        "0x1",
        "1e",
        "1e99",
        "0.0000000001",
    ] {
        assert_eq!(nanos(text), None, "{text}");
    }
}
