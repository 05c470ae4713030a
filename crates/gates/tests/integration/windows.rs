//! When windows are open.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_gates::Class;
use windlass_gates::windows::{Closed, ClusterStageAndLabels};

use crate::class::class;

fn closed_state(class: &Class, now: Timestamp) -> Option<Closed> {
    let cluster = ClusterStageAndLabels {
        stage: None,
        labels: &BTreeMap::new(),
    };
    let windows = class.windows();
    windows.closed_state_for(&windows.applicable_to(cluster).unwrap(), now)
}

/// `open`, `never`, or the next opening. Times are in UTC, without seconds.
fn state(windows: &Value, now: &str) -> String {
    let class = class(&json!({"windows": windows})).unwrap();
    match closed_state(&class, format!("{now}Z").parse().unwrap()) {
        None => "open".to_owned(),
        Some(closed) => closed
            .opens_at
            .map_or("never".to_owned(), |at| at.strftime("%F %R").to_string()),
    }
}

#[track_caller]
fn check(windows: &Value, rows: &[(&str, &str)]) {
    for (now, expected) in rows {
        assert_eq!(state(windows, now), *expected, "at {now}: {windows}");
    }
}

fn daily(kind: &str, from: &str, duration: &str, zone: &str) -> Value {
    json!({"kind": kind, "from": from, "duration": duration, "timeZone": zone})
}

#[test]
fn window_includes_its_start_but_not_its_end() {
    check(&json!([]), &[("2027-01-04 03:00", "open")]);
    let days = json!([{"kind": "Allow", "days": ["Mon", "Thu"], "from": "9:00", "duration": "8h"}]);
    // 4 January 2027 is a Monday.
    check(
        &days,
        &[
            ("2027-01-04 08:59:59", "2027-01-04 09:00"),
            ("2027-01-04 09:00", "open"),
            ("2027-01-04 16:59:59", "open"),
            ("2027-01-04 17:00", "2027-01-07 09:00"),
            ("2027-01-08 10:00", "2027-01-11 09:00"),
        ],
    );
}

#[test]
fn window_continues_past_midnight_and_for_days() {
    let weekend = json!([{"kind": "Deny", "days": ["Fri"], "from": "16:00", "duration": "64h"}]);
    check(
        &weekend,
        &[
            ("2027-01-08 15:59", "open"),
            ("2027-01-10 23:00", "2027-01-11 08:00"),
        ],
    );
}

#[test]
fn windows_follow_their_time_zone_through_clock_changes() {
    let london = |from| json!([daily("Allow", from, "15m", "Europe/London")]);
    check(
        &london("09:00"),
        &[
            ("2027-03-26 00:00", "2027-03-26 09:00"),
            ("2027-03-29 00:00", "2027-03-29 08:00"),
        ],
    );
    check(
        &london("01:30"),
        &[
            // The clocks skip 01:30.
            ("2027-03-28 00:00", "2027-03-28 01:30"),
            // The clocks repeat 01:30.
            ("2027-10-31 00:00", "2027-10-31 00:30"),
            ("2027-10-31 01:00", "2027-11-01 01:30"),
        ],
    );
    let kolkata = json!([daily("Allow", "09:00", "1h", "Asia/Kolkata")]);
    check(&kolkata, &[("2027-01-04 00:00", "2027-01-04 03:30")]);
    let mut monday = daily("Allow", "09:00", "1h", "Pacific/Auckland");
    monday["days"] = json!(["Mon"]);
    check(&json!([monday]), &[("2027-01-03 20:30", "open")]);
}

#[test]
fn allow_windows_add_up_and_a_deny_window_wins() {
    let (morning, evening) = (
        daily("Allow", "06:00", "2h", "UTC"),
        daily("Allow", "18:00", "2h", "UTC"),
    );
    let freeze = json!({"kind": "Deny", "start": "2027-12-20", "end": "2028-01-03T07:00:00Z"});
    check(
        &json!([morning, evening, freeze]),
        &[
            ("2027-01-04 07:00", "open"),
            ("2027-01-04 12:00", "2027-01-04 18:00"),
            ("2027-01-04 19:00", "open"),
            ("2027-12-19 21:00", "2028-01-03 07:00"),
            ("2027-12-24 19:00", "2028-01-03 07:00"),
        ],
    );
}

#[test]
fn local_start_and_end_are_in_the_time_zone() {
    for (end, expected) in [
        ("2027-01-05", "2027-01-04 15:00"),
        ("2027-01-05T09:30", "2027-01-05 00:30"),
        ("2027-01-05 09:30:00", "2027-01-05 00:30"),
        ("2027-01-05T09:30:00-05:00", "2027-01-05 14:30"),
    ] {
        let freeze = json!([{"kind": "Deny", "end": end, "timeZone": "Asia/Tokyo"}]);
        check(&freeze, &[("2027-01-01 00:00", expected)]);
    }
}

#[test]
fn windows_that_never_open_have_no_opening() {
    for windows in [
        json!([{"kind": "Deny", "start": "2020-01-01"}]),
        json!([{"kind": "Allow", "start": "2020-01-01", "end": "2020-01-02"}]),
        json!([daily("Deny", "00:00", "24h", "UTC")]),
        json!([
            daily("Allow", "09:00", "1h", "UTC"),
            daily("Deny", "08:00", "4h", "UTC")
        ]),
    ] {
        check(&windows, &[("2027-01-04 09:30", "never")]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn next_opening_is_the_first_open_hour(
        windows in prop::collection::vec((any::<bool>(), 0..7_i64, 0..24_i64, 1..60_i64), 1..5),
        now in 0..168_i64,
    ) {
        let monday: Timestamp = "2027-01-04T00:00:00Z".parse().unwrap();
        let at = |hour| monday + SignedDuration::from_hours(hour);
        let is_open = |hour: &i64| {
            let of = |allows| windows.iter().filter(move |window| window.0 == allows);
            let is_active = |(_, day, from, length): &(bool, i64, i64, i64)| {
                (hour - 24 * day - from).rem_euclid(168) < *length
            };
            !of(false).any(is_active) && (of(true).count() == 0 || of(true).any(is_active))
        };
        let days = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
        let specs = Vec::from_iter(windows.iter().map(|(allows, day, from, length)| {
            json!({"kind": if *allows { "Allow" } else { "Deny" }, "days": [days[*day as usize]],
                "from": format!("{from}:00"), "duration": format!("{length}h")})
        }));
        let closed = closed_state(&class(&json!({"windows": specs})).unwrap(), at(now));
        let opening = closed.map_or(Some(at(now)), |closed| closed.opens_at);
        prop_assert_eq!(opening, (now..now + 168).find(is_open).map(at));
    }
}
