//! The events of a placement.

use std::cmp::Reverse;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Event;
use windlass_views::tone::{Badge, Tone};

pub(crate) struct EventRow {
    pub name: String,
    pub severity: Badge,
    pub reason: String,
    pub message: String,
    pub count: i32,
    pub last_seen: Option<Timestamp>,
}

/// Lists a placement's events, newest first. Omits the events of an earlier placement with the same name.
pub(crate) fn event_rows(events: &[Arc<Event>], uid: &str) -> Vec<EventRow> {
    let own = events.iter().filter(|event| {
        event
            .involved_object
            .uid
            .as_deref()
            .is_none_or(|own| own == uid)
    });
    let mut lines: Vec<EventRow> = own.map(|event| event_row(event)).collect();
    lines.sort_by_cached_key(|line| Reverse(line.last_seen));
    lines
}

/// Events from the two APIs keep their count and time in different fields.
fn event_row(event: &Event) -> EventRow {
    let series = event.series.as_ref();
    let precise = series
        .and_then(|series| series.last_observed_time.as_ref())
        .or(event.event_time.as_ref());
    EventRow {
        name: event.metadata.name.clone().unwrap_or_default(),
        severity: match event.type_.as_deref() {
            Some("Warning") => Badge(Tone::Bad, "Warning"),
            _ => Badge(Tone::Good, "Normal"),
        },
        reason: event.reason.clone().unwrap_or_default(),
        message: event.message.clone().unwrap_or_default(),
        count: series
            .and_then(|series| series.count)
            .or(event.count)
            .unwrap_or(1),
        last_seen: precise
            .map(|time| time.0)
            .max(event.last_timestamp.as_ref().map(|time| time.0)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::model::testing::object;

    #[test]
    fn events_are_sorted_by_last_occurrence() {
        let events = [
            (
                "once",
                "u",
                json!({ "eventTime": "2026-01-01T00:02:00.000000Z" }),
            ),
            (
                "old-api",
                "u",
                json!({ "lastTimestamp": "2026-01-01T00:01:00Z", "count": 2 }),
            ),
            (
                "series",
                "u",
                json!({ "eventTime": "2026-01-01T00:00:00.000000Z",
                "series": { "count": 3, "lastObservedTime": "2026-01-01T00:03:00.000000Z" } }),
            ),
            ("earlier-placement", "other", json!({})),
        ]
        .map(|(name, uid, mut event)| {
            (event["metadata"], event["involvedObject"]) =
                (json!({ "name": name }), json!({ "uid": uid }));
            object(event)
        });
        let lines = super::event_rows(&events, "u");
        let found: Vec<_> = lines.iter().map(|line| (&*line.name, line.count)).collect();
        assert_eq!(found, [("series", 3), ("once", 1), ("old-api", 2)]);
    }
}
