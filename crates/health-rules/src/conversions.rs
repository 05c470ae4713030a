//! The conversions to and from text in which the library differs from Flux. It would, for example, read the start of
//! `5m ago` as a duration.

use cel::common::types::{CelBool, CelDouble, CelDuration, CelString, CelTimestamp};
use cel::common::value::{CowVal, Val};
use chrono::{DateTime, FixedOffset, TimeDelta};

use crate::cost::EvalError;

/// The result of a function with one argument; none if it is the library's.
///
/// # Errors
/// The library would accept a text that Flux refuses.
pub(crate) fn convert<'b, 'v>(
    name: &'static str,
    value: &dyn Val,
) -> Result<Option<CowVal<'b, 'v>>, EvalError> {
    let invalid = EvalError::Arguments(name);
    let Some(text) = value.downcast_ref::<CelString>().map(CelString::inner) else {
        let number = value
            .downcast_ref::<CelDouble>()
            .map(|it| format_double(*it.inner()));
        let time = || {
            Some(format_timestamp(
                value.downcast_ref::<CelTimestamp>()?.inner(),
            ))
        };
        let text = number.or_else(time).filter(|_| name == "string");
        return Ok(text.map(|it| CowVal::owned(CelString::from(it))));
    };
    let is_valid = match (name, text) {
        ("bool", "T" | "F") => return Ok(Some(CowVal::owned(CelBool::from(text == "T")))),
        ("duration", _) => {
            let duration = TimeDelta::nanoseconds(parse_duration(text).ok_or(invalid)?);
            return Ok(Some(CowVal::owned(CelDuration::from(duration))));
        }
        ("uint", _) => !text.starts_with('+'),
        ("double", _) => {
            text.parse().is_ok_and(f64::is_finite) || !text.contains(|c: char| c.is_ascii_digit())
        }
        ("timestamp", _) => text.get(10..11) == Some("T") && text.get(17..19) != Some("60"),
        ("base64.decode", _) => {
            !text.contains('=') || text.replace(['\r', '\n'], "").len().is_multiple_of(4)
        }
        _ => true,
    };
    is_valid.then_some(None).ok_or(invalid)
}

/// A double as Go writes it.
fn format_double(number: f64) -> String {
    match format!("{number:e}").split_once('e') {
        _ if number.is_infinite() => if number > 0.0 { "+Inf" } else { "-Inf" }.to_owned(),
        Some((start, exponent)) if number != 0.0 && !(1e-4..1e6).contains(&number.abs()) => {
            format!("{start}e{:+03}", exponent.parse().unwrap_or(0))
        }
        _ => number.to_string(),
    }
}

/// A timestamp with its own offset, and without zeros at the end of its fraction.
fn format_timestamp(time: &DateTime<FixedOffset>) -> String {
    let local = time.format("%Y-%m-%dT%H:%M:%S%.9f").to_string();
    let offset = time.format("%:z").to_string().replace("+00:00", "Z");
    local.trim_end_matches('0').trim_end_matches('.').to_owned() + &offset
}

/// The nanoseconds of a duration in Go's form, such as `-1.5h30m`.
fn parse_duration(text: &str) -> Option<i64> {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let mut rest = text.strip_prefix(['+', '-']).unwrap_or(text);
    if rest == "0" {
        return Some(0);
    }
    let (mut sum, is_numeric) = (0_i128, |c: char| c == '.' || c.is_ascii_digit());
    loop {
        let (number, after) = rest.split_at(rest.find(|c| !is_numeric(c))?);
        let (unit, after) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
        sum = sum.checked_add(nanoseconds(number, unit)?)?;
        if after.is_empty() {
            return (sum * sign).try_into().ok();
        }
        rest = after;
    }
}

/// The nanoseconds in a number of units. One of the two sides of its point may be empty.
fn nanoseconds(number: &str, unit: &str) -> Option<i128> {
    let unit: i128 = match unit {
        "ns" => 1,
        // The micro sign, and the Greek letter.
        "us" | "\u{b5}s" | "\u{3bc}s" => 1000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let whole: u64 = match whole {
        "" if !fraction.is_empty() => 0,
        _ => whole.parse().ok()?,
    };
    let fraction: i128 = format!("{fraction:0<18.18}").parse().ok()?;
    Some(i128::from(whole) * unit + fraction * unit / 10_i128.pow(18))
}
