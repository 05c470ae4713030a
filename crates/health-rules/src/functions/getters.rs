//! The parts of timestamps and durations.

use jiff::tz::TimeZone;

use crate::time::{self, HOUR, LocalDateTime, MILLISECOND, MINUTE, SECOND};
use crate::value::Value;

#[rustfmt::skip]
pub(crate) const NAMES: &[&str] = &[
    "getFullYear", "getMonth", "getDayOfYear", "getDayOfMonth", "getDate", "getDayOfWeek", "getHours", "getMinutes",
    "getSeconds", "getMilliseconds",
];

/// The price of reading the rules of a time zone.
pub(super) const ZONE_STEPS: usize = 500;

pub(super) fn call(name: &str, args: &[Value]) -> Option<Value> {
    let part = match args {
        [Value::Timestamp(at)] => date_time_part(name, &at.in_zone(&TimeZone::UTC)?),
        [Value::Timestamp(at), Value::String(zone)] => {
            date_time_part(name, &at.in_zone(&time::parse_time_zone(zone)?)?)
        }
        [Value::Duration(nanos)] => unit_in_nanos(name).map(|unit| nanos / unit),
        _ => None,
    };
    part.map(Value::Int)
}

/// Only years and `getDate` count from 1.
fn date_time_part(name: &str, LocalDateTime { year, rest }: &LocalDateTime) -> Option<i64> {
    Some(match name {
        "getFullYear" => *year,
        "getMonth" => i64::from(rest.month()) - 1,
        "getDayOfYear" => i64::from(rest.day_of_year()) - 1,
        "getDayOfMonth" => i64::from(rest.day()) - 1,
        "getDate" => rest.day().into(),
        "getDayOfWeek" => rest.weekday().to_sunday_zero_offset().into(),
        "getHours" => rest.hour().into(),
        "getMinutes" => rest.minute().into(),
        "getSeconds" => rest.second().into(),
        "getMilliseconds" => rest.millisecond().into(),
        _ => return None,
    })
}

fn unit_in_nanos(name: &str) -> Option<i64> {
    match name {
        "getHours" => Some(HOUR),
        "getMinutes" => Some(MINUTE),
        "getSeconds" => Some(SECOND),
        // As in Flux. The specification means only the part below a second.
        "getMilliseconds" => Some(MILLISECOND),
        _ => None,
    }
}
