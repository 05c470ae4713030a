//! Reads when an object was created, with the rules of Go's `time.Parse(time.RFC3339, …)`.

use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::text_at;

/// How long to wait for a pod that can't be scheduled.
const WINDOW: SignedDuration = SignedDuration::from_secs(15);

/// Whether an object is younger than [`WINDOW`]. An object without a creation time counts as old.
pub(super) fn is_recently_created(object: &Value, now: Timestamp) -> bool {
    let created = text_at(object, "/metadata/creationTimestamp").and_then(parse);
    created.is_some_and(|created| now.duration_since(created) < WINDOW)
}

/// Go accepts an hour with one digit, and a comma before the fraction. It rejects leap seconds, lower-case letters,
/// and times without seconds. A time that is too late for a [`Timestamp`] becomes the latest possible one.
fn parse(text: &str) -> Option<Timestamp> {
    let (date, clock) = text.split_once('T')?;
    let (year, month, day) = match *date.as_bytes() {
        [.., b'-', _, _, b'-', _, _] if date.len() == 10 => (
            parse_digits(date.get(..4)?)?,
            parse_digits(date.get(5..7)?)?,
            parse_digits(date.get(8..)?)?,
        ),
        _ => return None,
    };
    let (hour, rest) = clock.split_once(':')?;
    let (minute, rest) = (
        parse_digits(rest.get(..2)?)?,
        rest.get(2..)?.strip_prefix(':')?,
    );
    let (second, rest) = (parse_digits(rest.get(..2)?)?, rest.get(2..)?);
    if !(1..=2).contains(&hour.len()) {
        return None;
    }
    let (nanosecond, zone) = parse_fractional_seconds(rest)?;
    let civil = DateTime::new(
        year,
        i8::try_from(month).ok()?,
        i8::try_from(day).ok()?,
        i8::try_from(parse_digits(hour)?).ok()?,
        i8::try_from(minute).ok()?,
        i8::try_from(second).ok()?,
        nanosecond,
    )
    .ok()?;
    let ahead = parse_utc_offset(zone)?;
    let instant = Offset::UTC.to_timestamp(civil).unwrap_or(Timestamp::MAX);
    Some(instant.checked_sub(ahead).unwrap_or(Timestamp::MAX))
}

fn parse_digits(text: &str) -> Option<i16> {
    let plain = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    plain.then(|| text.parse().ok())?
}

/// Nanoseconds, and the text after the fraction; zero if there is no fraction.
fn parse_fractional_seconds(text: &str) -> Option<(i32, &str)> {
    let Some(rest) = text.strip_prefix(['.', ',']) else {
        return Some((0, text));
    };
    let length = rest.bytes().take_while(u8::is_ascii_digit).count();
    let (fraction, zone) = rest.split_at_checked(length)?;
    let kept: String = fraction
        .chars()
        .chain("000000000".chars())
        .take(9)
        .collect();
    (length > 0).then(|| kept.parse().ok().map(|nanos| (nanos, zone)))?
}

/// The offset of a time zone from UTC.
fn parse_utc_offset(zone: &str) -> Option<SignedDuration> {
    if zone == "Z" {
        return Some(SignedDuration::ZERO);
    }
    let (sign, rest) = match zone.split_at_checked(1)? {
        ("+", rest) => (1, rest),
        ("-", rest) => (-1, rest),
        _ => return None,
    };
    let (hours, minutes) = rest.split_once(':')?;
    let long = hours.len() == 2 && minutes.len() == 2;
    let (hours, minutes) = (parse_digits(hours)?, parse_digits(minutes)?);
    let fits = long && hours <= 24 && minutes <= 60;
    fits.then(|| SignedDuration::from_mins(sign * (i64::from(hours) * 60 + i64::from(minutes))))
}
