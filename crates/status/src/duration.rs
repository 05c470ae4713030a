//! Durations as text: `90s`, `1h30m`, `1.5h` (the fields `stages[].waitTime` and `spec.strategy.timeout`).

use jiff::{SignedDuration, Timestamp};

const NANOS_PER_SECOND: u128 = 1_000_000_000;
/// Duration units in nanoseconds. `ms` must come before `m`.
const UNITS: [(&str, u128); 7] = [
    ("ms", NANOS_PER_SECOND / 1000),
    ("s", NANOS_PER_SECOND),
    ("m", 60 * NANOS_PER_SECOND),
    ("h", 3600 * NANOS_PER_SECOND),
    ("d", 86_400 * NANOS_PER_SECOND),
    ("w", 7 * 86_400 * NANOS_PER_SECOND),
    ("y", 365 * 86_400 * NANOS_PER_SECOND),
];

/// Parses a duration: one or more numbers, each directly followed by the unit `s`, `m` or `h`, as in the pattern
/// `^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$` of the schema. None for any other text. Durations beyond
/// [`SignedDuration::MAX`] become that value. Fractions of a nanosecond are dropped.
#[must_use]
pub fn parse(text: &str) -> Option<SignedDuration> {
    parse_with_syntax(text, DurationSyntax::Api)
}

/// Reads a duration as Go does for a flag: also `500ms`, `05s` and `.5s`. Otherwise like [`parse`].
#[must_use]
pub fn parse_flag(text: &str) -> Option<SignedDuration> {
    parse_with_syntax(text, DurationSyntax::Flag)
}

/// Reads a duration of PromQL: also `1w2d`, `1y`, and `300` for seconds. Otherwise like [`parse_flag`].
#[must_use]
pub fn parse_promql(text: &str) -> Option<SignedDuration> {
    let is_number = text.chars().all(|it| it.is_ascii_digit() || it == '.');
    let unit = if is_number { "s" } else { "" };
    parse_with_syntax(&format!("{text}{unit}"), DurationSyntax::PromQl)
}

/// Where a duration was written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DurationSyntax {
    Api,
    Flag,
    PromQl,
}

impl DurationSyntax {
    fn has_unit(self, unit: &str) -> bool {
        match self {
            Self::Api => matches!(unit, "s" | "m" | "h"),
            Self::Flag => matches!(unit, "ms" | "s" | "m" | "h"),
            Self::PromQl => true,
        }
    }
}

fn parse_with_syntax(text: &str, form: DurationSyntax) -> Option<SignedDuration> {
    let mut rest = text;
    let mut nanos: u128 = 0;
    while !rest.is_empty() {
        let (part, behind) = parse_number_with_unit(rest, form)?;
        nanos = nanos.saturating_add(part);
        rest = behind;
    }
    (!text.is_empty()).then(|| duration_from_nanos(nanos))
}

/// Writes a duration in the usual form: `10m`, `1h30m`, `1.5s`; `0s` for zero and negative durations.
#[must_use]
pub fn show(duration: SignedDuration) -> String {
    let seconds = duration.as_secs();
    let nanos = duration.subsec_nanos();
    if seconds < 0 || nanos < 0 {
        return "0s".to_owned();
    }
    let (hours, minutes, seconds) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    let mut text = String::new();
    for (number, unit) in [(hours, 'h'), (minutes, 'm')] {
        if number > 0 {
            text.push_str(&format!("{number}{unit}"));
        }
    }
    if nanos > 0 {
        let fraction = format!("{nanos:09}");
        text.push_str(&format!("{seconds}.{}s", fraction.trim_end_matches('0')));
    } else if seconds > 0 || text.is_empty() {
        text.push_str(&format!("{seconds}s"));
    }
    text
}

/// The first number with its unit, in nanoseconds, and the remaining text.
fn parse_number_with_unit(text: &str, form: DurationSyntax) -> Option<(u128, &str)> {
    let (whole, rest) = split_leading_digits(text);
    let (fraction, rest) = match rest.strip_prefix('.').map(split_leading_digits) {
        Some((fraction, rest)) => (Some(fraction), rest),
        None => (None, rest),
    };
    let is_number = match form {
        DurationSyntax::Api => fraction != Some("") && (whole == "0" || !whole.starts_with('0')),
        DurationSyntax::Flag | DurationSyntax::PromQl => true,
    };
    let fraction = fraction.unwrap_or_default();
    if !is_number || (whole.is_empty() && (form == DurationSyntax::Api || fraction.is_empty())) {
        return None;
    }
    let mut units = UNITS.iter().filter(|(unit, _)| form.has_unit(unit));
    let (unit_nanos, rest) =
        units.find_map(|(unit, nanos)| Some((*nanos, rest.strip_prefix(unit)?)))?;
    // The text contains only digits, so if it does not fit, it is too large, not malformed.
    let whole = match whole {
        "" => 0,
        _ => whole.parse::<u128>().unwrap_or(u128::MAX),
    };
    let nanos = whole
        .saturating_mul(unit_nanos)
        .saturating_add(fraction_to_nanos(fraction, unit_nanos));
    Some((nanos, rest))
}

/// The digits at the start, possibly none, and the remaining text.
fn split_leading_digits(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| !c.is_ascii_digit());
    text.split_at(end.unwrap_or(text.len()))
}

fn fraction_to_nanos(digits: &str, unit_nanos: u128) -> u128 {
    // An hour has 3.6 × 10^12 nanoseconds, so further digits don't matter.
    let digits = digits.get(..digits.len().min(15)).unwrap_or_default();
    let Ok(number) = digits.parse::<u128>() else {
        return 0;
    };
    let length = u32::try_from(digits.len()).unwrap_or_default();
    number * unit_nanos / 10_u128.pow(length)
}

fn duration_from_nanos(nanos: u128) -> SignedDuration {
    let seconds = i64::try_from(nanos / NANOS_PER_SECOND);
    let rest = i32::try_from(nanos % NANOS_PER_SECOND).unwrap_or_default();
    seconds.map_or(SignedDuration::MAX, |seconds| {
        SignedDuration::new(seconds, rest)
    })
}

/// `time + duration`, but at most the latest possible time.
#[must_use]
pub fn saturating_add(time: Timestamp, duration: SignedDuration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn durations_that_match_the_schema_are_parsed() {
        let millis = SignedDuration::from_millis;
        for (text, expected) in [
            ("0s", millis(0)),
            ("0m", millis(0)),
            ("1s", millis(1_000)),
            ("10m", millis(600_000)),
            ("1h30m", millis(5_400_000)),
            ("1.5h", millis(5_400_000)),
            ("0.25s", millis(250)),
            ("2m0.5s", millis(120_500)),
            ("1h1h", millis(7_200_000)),
            ("1s1m", millis(61_000)),
            ("0.0000000001s", millis(0)),
            ("0.000000000001h", SignedDuration::from_nanos(3)),
            ("0.00000000000000000000000001h", millis(0)),
            ("9223372036854775807s", SignedDuration::from_secs(i64::MAX)),
            ("9223372036854775808s", SignedDuration::MAX),
            (
                "99999999999999999999999999999999999999999999h",
                SignedDuration::MAX,
            ),
        ] {
            assert_eq!(parse(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn durations_outside_the_schema_are_rejected() {
        for text in [
            "", "0", "5", "s", "5 s", " 5s", "5s ", "-5s", "+5s", "05s", "00s", ".5s", "5.s",
            "1..5s", "5ms", "5us", "5d", "5sx", "x5s", "5s5", "1e3s", "٣s", "5ſ", "5s\n",
        ] {
            assert_eq!(parse(text), None, "{text:?}");
        }
    }

    #[test]
    fn flag_durations_accept_go_syntax() {
        for (text, expected) in [
            ("500ms", Some(500)),
            ("1s500ms", Some(1_500)),
            ("1.5ms1m", Some(60_001)),
            ("05s", Some(5_000)),
            (".5s", Some(500)),
            ("5.s", Some(5_000)),
            (".s", None),
            ("5", None),
            ("5mss", None),
            ("5us", None),
            ("-5s", None),
            ("", None),
        ] {
            let millis = parse_flag(text).map(|read| read.as_millis());
            assert_eq!(millis, expected, "{text:?}");
        }
    }

    #[test]
    fn durations_are_formatted_as_hours_minutes_and_seconds() {
        for (millis, expected) in [
            (-5, "0s"),
            (0, "0s"),
            (1_500, "1.5s"),
            (60_000, "1m"),
            (600_000, "10m"),
            (5_400_000, "1h30m"),
            (3_600_001, "1h0.001s"),
            (86_400_000, "24h"),
        ] {
            assert_eq!(show(SignedDuration::from_millis(millis)), expected);
        }
    }

    proptest! {
        #[test]
        fn formatted_duration_parses_to_the_same_value(seconds in 0..i64::MAX, nanos in 0..1_000_000_000_i32) {
            let duration = SignedDuration::new(seconds, nanos);
            prop_assert_eq!(parse(&show(duration)), Some(duration));
        }

        #[test]
        fn parser_accepts_exactly_the_schema_pattern(text in "[0-9.smhx]{0,40}") {
            let known = regex_like(&text);
            prop_assert_eq!(parse(&text).is_some(), known, "{}", text);
        }
    }

    /// The schema's pattern, implemented in another way: split after each unit.
    fn regex_like(text: &str) -> bool {
        let parts: Vec<&str> = text.split_inclusive(['s', 'm', 'h']).collect();
        !parts.is_empty()
            && parts.iter().all(|part| {
                let Some(number) = part.strip_suffix(['s', 'm', 'h']) else {
                    return false;
                };
                let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
                let digits = |t: &str| !t.is_empty() && t.bytes().all(|b| b.is_ascii_digit());
                digits(whole) && digits(fraction) && (whole == "0" || !whole.starts_with('0'))
            })
    }
}
