//! Limits the number of events. Pure: time is a parameter.
//!
//! | event | result |
//! |---|---|
//! | a repetition within [`SERIES`], and object and process are within their rates | the count of the first event increases |
//! | a repetition, but too frequent | counted here, and added to the next one that is sent |
//! | new, and object and process are within their rates | a new event |
//! | new, but too frequent | dropped |

use std::collections::HashMap;
use std::time::Duration;

use super::{NewEvent, Severity};
use crate::clock::Instant;

/// The same event within this time of the last one is a repetition.
pub(crate) const SERIES: Duration = Duration::from_secs(6 * 60);

/// Burst size for events about one object.
const OBJECT_BURST: f64 = 20.0;
/// Events per second about one object.
const OBJECT_RATE: f64 = 0.1;
/// Burst size and events per second for the whole process.
const PROCESS_RATE: f64 = 50.0;
/// How often outdated data is removed, in number of events.
const SWEEP: u32 = 512;

/// Identifies equal events. The note is not included, because it may contain changing numbers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct EventSeriesKey {
    object: String,
    related: String,
    severity: Severity,
    reason: String,
    action: &'static str,
    about: String,
}

impl EventSeriesKey {
    pub(super) fn of(event: &NewEvent) -> Self {
        let id = |reference: &k8s_openapi::api::core::v1::ObjectReference| {
            let part = |part: &Option<String>| part.clone().unwrap_or_default();
            format!(
                "{}/{}/{}/{}",
                part(&reference.kind),
                part(&reference.namespace),
                part(&reference.name),
                part(&reference.uid)
            )
        };
        Self {
            object: id(&event.regarding),
            related: event.related.as_ref().map(id).unwrap_or_default(),
            severity: event.severity,
            reason: event.reason.clone(),
            action: event.action,
            about: event.about.clone(),
        }
    }
}

/// What happens to an event.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum EventAdmission {
    /// A new event is created.
    First,
    /// The count of the event with that name is updated.
    Repeat { name: String, count: i32 },
    /// The event is counted but not sent.
    Counted,
    /// The event is dropped.
    Refused,
}

/// An event that may be repeated.
struct EventSeriesState {
    name: String,
    count: i32,
    last: Instant,
}

/// A token bucket.
struct Bucket {
    tokens: f64,
    at: Instant,
}

impl Bucket {
    fn refill(&mut self, burst: f64, rate: f64, now: Instant) {
        let passed = now.saturating_duration_since(self.at).as_secs_f64();
        self.tokens = (self.tokens + passed * rate).min(burst);
        self.at = now;
    }
}

/// The state of the rate limits and series. Its size is bounded by the process's rate and by how long data is kept.
#[derive(Default)]
pub(super) struct EventRateLimiter {
    series: HashMap<EventSeriesKey, EventSeriesState>,
    objects: HashMap<String, Bucket>,
    process: Option<Bucket>,
    admissions: u32,
}

impl EventRateLimiter {
    /// Decides whether to create, repeat, count or drop an event.
    pub(super) fn admit(&mut self, key: &EventSeriesKey, now: Instant) -> EventAdmission {
        self.admissions += 1;
        if self.admissions.is_multiple_of(SWEEP) {
            self.remove_expired(now);
        }
        let has_token = self.try_take_token(&key.object, now);
        let known = self
            .series
            .get_mut(key)
            .filter(|series| now.saturating_duration_since(series.last) < SERIES);
        match (known, has_token) {
            (Some(series), has_token) => {
                series.count = series.count.saturating_add(1);
                series.last = now;
                if has_token {
                    EventAdmission::Repeat {
                        name: series.name.clone(),
                        count: series.count,
                    }
                } else {
                    EventAdmission::Counted
                }
            }
            (None, true) => EventAdmission::First,
            (None, false) => EventAdmission::Refused,
        }
    }

    /// Records a created event for later repetitions.
    pub(super) fn record_created(&mut self, key: &EventSeriesKey, name: String, now: Instant) {
        let series = EventSeriesState {
            name,
            count: 1,
            last: now,
        };
        self.series.insert(key.clone(), series);
    }

    /// Ends the series of an event that no longer exists, so that the next occurrence creates a new event.
    pub(super) fn forget(&mut self, key: &EventSeriesKey) {
        self.series.remove(key);
    }

    fn try_take_token(&mut self, object: &str, now: Instant) -> bool {
        let process = self.process.get_or_insert(Bucket {
            tokens: PROCESS_RATE,
            at: now,
        });
        process.refill(PROCESS_RATE, PROCESS_RATE, now);
        if process.tokens < 1.0 {
            return false;
        }
        let own = self.objects.entry(object.to_owned()).or_insert(Bucket {
            tokens: OBJECT_BURST,
            at: now,
        });
        own.refill(OBJECT_BURST, OBJECT_RATE, now);
        if own.tokens < 1.0 {
            return false;
        }
        own.tokens -= 1.0;
        process.tokens -= 1.0;
        true
    }

    fn remove_expired(&mut self, now: Instant) {
        self.series
            .retain(|_, series| now.saturating_duration_since(series.last) < SERIES);
        self.objects.retain(|_, bucket| {
            bucket.refill(OBJECT_BURST, OBJECT_RATE, now);
            bucket.tokens < OBJECT_BURST
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    fn key(object: &str, about: &str) -> EventSeriesKey {
        EventSeriesKey {
            object: object.into(),
            related: String::new(),
            severity: Severity::Warning,
            reason: "Unhealthy".into(),
            action: "Probe",
            about: about.into(),
        }
    }

    fn seconds(number: u64) -> Duration {
        Duration::from_secs(number)
    }

    #[test]
    fn repeated_events_form_a_series_until_it_expires() {
        let mut limits = EventRateLimiter::default();
        let start = clock::monotonic();
        let (a, other) = (key("a", "1"), key("a", "2"));
        assert_eq!(limits.admit(&a, start), EventAdmission::First);
        limits.record_created(&a, "a.1".into(), start);
        let again = |count| EventAdmission::Repeat {
            name: "a.1".into(),
            count,
        };
        assert_eq!(limits.admit(&a, start + seconds(10)), again(2));
        assert_eq!(limits.admit(&a, start + seconds(10 + 359)), again(3));
        assert_eq!(
            limits.admit(&other, start + seconds(369)),
            EventAdmission::First,
            "about something else"
        );
        assert_eq!(
            limits.admit(&a, start + seconds(369 + 360)),
            EventAdmission::First
        );
    }

    #[test]
    fn an_event_that_could_not_be_sent_begins_no_series() {
        let mut limits = EventRateLimiter::default();
        let now = clock::monotonic();
        assert_eq!(limits.admit(&key("a", ""), now), EventAdmission::First);
        assert_eq!(limits.admit(&key("a", ""), now), EventAdmission::First);
    }

    #[test]
    fn events_of_a_flapping_object_are_rate_limited() {
        let mut limits = EventRateLimiter::default();
        let start = clock::monotonic();
        let (mut sent, mut counted, mut last) = (0, 0, 0);
        // For ten minutes, the object becomes unhealthy and healthy again twice a second.
        for half in 0..1200u64 {
            let now = start + Duration::from_millis(500 * half);
            let key = key("a", if half % 2 == 0 { "down" } else { "up" });
            match limits.admit(&key, now) {
                EventAdmission::First => {
                    limits.record_created(&key, "n".into(), now);
                    sent += 1;
                }
                EventAdmission::Repeat { count, .. } => {
                    sent += 1;
                    last = count;
                }
                EventAdmission::Counted => counted += 1,
                EventAdmission::Refused => panic!("a repetition is counted, not lost"),
            }
        }
        assert!((78..=81).contains(&sent), "20 and one each 10 s: {sent}");
        assert_eq!(counted, 1200 - sent);
        assert!(last > 500, "the number is told all the same: {last}");
    }

    #[test]
    fn events_of_a_whole_fleet_use_bounded_memory() {
        let mut limits = EventRateLimiter::default();
        let start = clock::monotonic();
        let mut first = 0;
        for cluster in 0..5000 {
            let key = key(&format!("c{cluster}"), "");
            if limits.admit(&key, start) == EventAdmission::First {
                limits.record_created(&key, "n".into(), start);
                first += 1;
            }
        }
        assert_eq!(first, 50);
        assert_eq!(limits.objects.len(), 50, "what is refused costs no memory");
        limits.remove_expired(start + SERIES);
        assert!(limits.objects.is_empty() && limits.series.is_empty());
    }
}
