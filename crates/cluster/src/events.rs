//! Kubernetes events (`events.k8s.io/v1`). They never delay or fail the work that they report.
//!
//! A reporter puts an event into a bounded queue and continues. One task sends the events. An event is dropped and
//! counted if the queue is full, if it is too frequent, or if the API server rejects it. If the same event repeats
//! within [`SERIES`], this increases the count in the series of the first one.

mod limits;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::{Event, EventSeries};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::core::{ApiResource, ObjectMeta};
use kube::{Resource, ResourceExt};
use prometheus::{IntCounterVec, Opts, Registry};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use windlass_api::text;

use self::limits::{EventAdmission, EventRateLimiter};
use crate::clock;
use crate::error::ApiError;
use crate::kind_of::KindOf;
use crate::writer::Writer;

/// Maximum number of events that wait to be sent.
const CAPACITY: usize = 1024;
/// Limit for one request, because later events wait for it.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// Maximum length of a note in the API, in bytes.
const NOTE_LIMIT: usize = 1024;
/// Maximum length of reason, action and instance in the API.
const WORD_LIMIT: usize = 128;
/// Maximum length of an object's name in the name of an event, so that there is room for a suffix.
const NAME_LIMIT: usize = 200;
/// Namespace of events about cluster-scoped objects, as required by the API server.
const CLUSTER_SCOPED: &str = "default";

/// The type of an event: Normal or Warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Severity {
    /// Everything is normal.
    Normal,
    /// There is a problem.
    Warning,
}

impl Severity {
    /// The string in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Normal => "Normal",
            Self::Warning => "Warning",
        }
    }
}

/// An event to report.
#[derive(Clone, Debug, PartialEq)]
pub struct NewEvent {
    /// The object of the event; see [`reference_to`].
    pub regarding: ObjectReference,
    /// A related object.
    pub related: Option<ObjectReference>,
    /// The event's type: Normal or Warning.
    pub severity: Severity,
    /// The reason, one CamelCase word.
    pub reason: String,
    /// The action that was taken or has failed, one CamelCase word.
    pub action: &'static str,
    /// The human-readable message.
    pub note: String,
    /// Distinguishes events with the same reason that are not repetitions, for example by the index of a snapshot.
    pub about: String,
    /// Annotations of the event.
    pub annotations: BTreeMap<String, String>,
}

/// The reporting instance of this process in events. It contains the host name, which is the Pod's name in a cluster.
#[must_use]
pub fn instance(program: &str) -> String {
    hostname().map_or_else(|| program.to_owned(), |host| format!("{program}-{host}"))
}

pub(crate) fn hostname() -> Option<String> {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?;
    Some(host.trim().to_owned()).filter(|host| !host.is_empty())
}

/// A reference to an object.
#[must_use]
pub fn reference_to<K: Resource<DynamicType: KindOf<K>>>(object: &K) -> ObjectReference {
    let kind = K::DynamicType::of(object);
    ObjectReference {
        api_version: Some(K::api_version(&kind).into_owned()),
        kind: Some(K::kind(&kind).into_owned()),
        name: Some(object.name_any()),
        namespace: object.namespace(),
        uid: object.uid(),
        resource_version: None,
        field_path: None,
    }
}

/// Accepts events. Clones share the queue.
#[derive(Clone)]
pub struct Events {
    queue: Option<mpsc::Sender<NewEvent>>,
    counts: Arc<EventCounters>,
}

struct EventCounters {
    sent: IntCounterVec,
    dropped: IntCounterVec,
}

impl EventCounters {
    fn new() -> Result<Self, prometheus::Error> {
        let counter = |name: &str, help: &str, label: &str, values: &[&str]| {
            let counter = IntCounterVec::new(Opts::new(name, help), &[label])?;
            for value in values {
                counter.with_label_values(&[value]);
            }
            Ok::<_, prometheus::Error>(counter)
        };
        Ok(Self {
            sent: counter(
                "windlass_events_sent_total",
                "Kubernetes events sent.",
                "type",
                &["Normal", "Warning"],
            )?,
            dropped: counter(
                "windlass_events_dropped_total",
                "Kubernetes events that were not sent because the queue was full, they were too frequent, or the \
                 API server rejected them.",
                "why",
                &["full", "rate", "error"],
            )?,
        })
    }
}

impl Events {
    /// Starts the sender. `controller` (with a domain as prefix) and `instance` appear in the events. The task ends
    /// when the last clone is dropped, or when it is aborted.
    ///
    /// # Errors
    /// Metrics of the same names are already registered.
    pub fn start(
        writer: Writer,
        controller: &'static str,
        instance: &str,
        registry: &Registry,
    ) -> Result<(Self, JoinHandle<()>), prometheus::Error> {
        let counts = Arc::new(EventCounters::new()?);
        registry.register(Box::new(counts.sent.clone()))?;
        registry.register(Box::new(counts.dropped.clone()))?;
        let (queue, receiver) = mpsc::channel(CAPACITY);
        let sender = EventSender {
            writer: writer.with_timeout(REQUEST_LIMIT),
            controller,
            instance: text::start(instance, WORD_LIMIT).to_owned(),
            counts: Arc::clone(&counts),
            limits: EventRateLimiter::default(),
        };
        let events = Self {
            queue: Some(queue),
            counts,
        };
        Ok((events, clock::spawn("events", sender.run(receiver))))
    }

    /// Drops all events, for tests and tools.
    ///
    /// # Errors
    /// None in practice, because the counters have fixed names.
    pub fn silent() -> Result<Self, prometheus::Error> {
        Ok(Self {
            queue: None,
            counts: Arc::new(EventCounters::new()?),
        })
    }

    /// Waits until pending events are processed, but at most for `limit`. Call this before the process ends.
    pub async fn drain(&self, limit: Duration) {
        let Some(queue) = &self.queue else { return };
        // Reserving the whole capacity succeeds only when the queue is empty. Events that are not sent in time are
        // lost.
        drop(tokio::time::timeout(limit, queue.reserve_many(CAPACITY)).await);
    }

    /// Queues an event. This never waits and never fails. Events that do not fit are counted.
    pub fn send(&self, event: NewEvent) {
        let Some(queue) = &self.queue else { return };
        if queue.try_send(event).is_err() {
            self.counts.dropped.with_label_values(&["full"]).inc();
        }
    }
}

struct EventSender {
    writer: Writer,
    controller: &'static str,
    instance: String,
    counts: Arc<EventCounters>,
    limits: EventRateLimiter,
}

impl EventSender {
    async fn run(mut self, mut receiver: mpsc::Receiver<NewEvent>) {
        while let Some(event) = receiver.recv().await {
            let key = limits::EventSeriesKey::of(&event);
            let result = match self.limits.admit(&key, clock::monotonic()) {
                EventAdmission::First => self.create_event(&key, &event).await,
                EventAdmission::Repeat { name, count } => {
                    self.patch_series(&event, &name, count).await
                }
                EventAdmission::Counted => continue,
                EventAdmission::Refused => {
                    self.counts.dropped.with_label_values(&["rate"]).inc();
                    continue;
                }
            };
            match result {
                Ok(()) => self
                    .counts
                    .sent
                    .with_label_values(&[event.severity.as_str()])
                    .inc(),
                Err(error) => {
                    tracing::debug!(%error, reason = event.reason, "can't send an event");
                    self.limits.forget(&key);
                    self.counts.dropped.with_label_values(&["error"]).inc();
                }
            }
        }
    }

    async fn create_event(
        &mut self,
        key: &limits::EventSeriesKey,
        event: &NewEvent,
    ) -> Result<(), ApiError> {
        let built = build(event, self.controller, &self.instance, clock::precise_now());
        let name = built.name_any();
        self.writer.create(&built).await?;
        self.limits.record_created(key, name, clock::monotonic());
        Ok(())
    }

    async fn patch_series(&self, event: &NewEvent, name: &str, count: i32) -> Result<(), ApiError> {
        let series = EventSeries {
            count,
            last_observed_time: MicroTime(clock::precise_now()),
        };
        let patch = serde_json::from_value(json!([
            { "op": "add", "path": "/series", "value": series }
        ]))
        .map_err(|error| ApiError::Rejected(error.to_string()))?;
        let kind = ApiResource::erase::<Event>(&());
        self.writer
            .json_patch_dyn(&kind, Some(namespace(event)), name, &patch)
            .await?;
        Ok(())
    }
}

fn namespace(event: &NewEvent) -> &str {
    event
        .regarding
        .namespace
        .as_deref()
        .filter(|namespace| !namespace.is_empty())
        .unwrap_or(CLUSTER_SCOPED)
}

fn build(event: &NewEvent, controller: &str, instance: &str, now: Timestamp) -> Event {
    let about = event.regarding.name.as_deref().unwrap_or("unknown");
    let prefix = text::start(about, NAME_LIMIT).trim_end_matches(['-', '.']);
    let mut note = event.note.clone();
    text::fit_middle(&mut note, NOTE_LIMIT);
    Event {
        metadata: ObjectMeta {
            name: Some(format!("{prefix}.{:x}", now.as_nanosecond())),
            namespace: Some(namespace(event).to_owned()),
            annotations: Some(event.annotations.clone()).filter(|all| !all.is_empty()),
            ..ObjectMeta::default()
        },
        action: Some(text::start(event.action, WORD_LIMIT).to_owned()),
        reason: Some(text::start(&event.reason, WORD_LIMIT).to_owned()),
        note: Some(note),
        type_: Some(event.severity.as_str().to_owned()),
        regarding: Some(event.regarding.clone()),
        related: event.related.clone(),
        reporting_controller: Some(controller.to_owned()),
        reporting_instance: Some(instance.to_owned()),
        event_time: Some(MicroTime(now)),
        ..Event::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(name: &str, note: &str) -> NewEvent {
        NewEvent {
            regarding: ObjectReference {
                kind: Some("Thing".into()),
                name: Some(name.into()),
                uid: Some("u".into()),
                ..ObjectReference::default()
            },
            related: None,
            severity: Severity::Warning,
            reason: "Broken".into(),
            action: "Break",
            note: note.into(),
            about: String::new(),
            annotations: BTreeMap::new(),
        }
    }

    #[test]
    fn event_stays_within_the_api_limits() {
        let now: Timestamp = "2026-01-01T00:00:00.123456Z".parse().unwrap();
        for (name, note) in [
            ("web".to_owned(), "short".to_owned()),
            ("w".repeat(253), "ü".repeat(2000)),
            (
                format!("{}.{}", "w".repeat(199), "w".repeat(20)),
                String::new(),
            ),
        ] {
            let built = build(&event(&name, &note), "windlass.dev/hub", "hub-0", now);
            let own = built.metadata.name.unwrap();
            assert!(own.len() <= 253 && !own.contains(".."), "{own}");
            let said = built.note.unwrap();
            assert!(said.len() <= NOTE_LIMIT, "{} bytes", said.len());
            assert_eq!(said == note, note.len() <= NOTE_LIMIT);
            assert_eq!(built.metadata.namespace.as_deref(), Some("default"));
            assert_eq!(built.event_time, Some(MicroTime(now)));
            assert_eq!(built.type_.as_deref(), Some("Warning"));
        }
        let mut inside = event("web", "");
        inside.regarding.namespace = Some("shop".into());
        assert_eq!(namespace(&inside), "shop");
    }

    #[tokio::test]
    async fn full_queue_drops_and_counts_events_without_blocking() {
        let (queue, _news) = mpsc::channel(1);
        let events = Events {
            queue: Some(queue),
            counts: Arc::new(EventCounters::new().unwrap()),
        };
        for _ in 0..3 {
            events.send(event("web", ""));
        }
        assert_eq!(events.counts.dropped.with_label_values(&["full"]).get(), 2);
    }
}
