//! Notifications: the events that a change causes, the bodies of their requests, and when a request is retried.

mod body;
mod moves;
pub mod retry;
mod runs;
#[cfg(test)]
mod tests;

use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;
use windlass_api::class::{Notification, NotificationEvent, NotificationFormat};
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};
use windlass_status::digest::Digest;

pub use self::body::Body;
pub use self::runs::{of_checked_run, of_run};
use crate::Class;

/// Maximum length of a message or a summary, in bytes. Chat services cut long texts, and a CloudEvent must stay under
/// 64 KiB, even if every byte needs an escape in JSON.
const LONGEST: usize = 1500;

/// Something that has happened to the rollout of a placement.
#[derive(Clone, Debug, PartialEq)]
pub struct Notice {
    event: NotificationEvent,
    id: String,
    time: Timestamp,
    data: Data,
}

/// The `data` of a CloudEvent. Receivers depend on the names of its fields.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
struct Data {
    placement: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    run: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    automatic: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource_index: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stage: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    check: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    approval_request: Option<String>,
    /// Why a placement moves, or why it can't.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<String>,
    /// One sentence that says what has happened.
    title: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// What blocks the rollout, or has made it fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    summary: Option<String>,
    /// The images that the run changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    changes: Option<String>,
    /// Says that a newer version waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    newer_version: Option<String>,
    /// The command for the next step.
    command: String,
}

impl Notice {
    /// The notice that a new cause blocks a rollout. `placement` is the object before the status that reports it.
    #[must_use]
    pub fn blocked(placement: &Placement, summary: &str, now: Timestamp) -> Self {
        let (key, event) = (ObjectKey::of(placement), NotificationEvent::RolloutBlocked);
        let (name, flags) = (&key.name, flags(&key));
        let version = placement.metadata.resource_version.as_deref();
        let episode = format!("{}/{summary}", version.unwrap_or_default());
        Self {
            event,
            id: id(placement.metadata.uid.as_deref(), event, &episode),
            time: now,
            data: Data {
                title: format!("The rollout of placement {key} is blocked"),
                summary: bounded(summary),
                command: format!("windlass status {name}{flags}"),
                placement: key.name,
                namespace: key.namespace,
                ..Data::default()
            },
        }
    }

    /// The name of the event, as in a class.
    #[must_use]
    pub fn event(&self) -> String {
        format!("{:?}", self.event)
    }

    /// One sentence that says what has happened. It contains only names of objects.
    #[must_use]
    pub fn title(&self) -> &str {
        &self.data.title
    }

    /// The requests for the receivers of a class that subscribe to the event, each with the name of its Secret.
    #[must_use]
    pub fn requests<'a>(&self, class: &'a Class) -> Vec<(&'a str, Body)> {
        let subscribes = |entry: &&Notification| {
            let events = entry.events.as_ref();
            events.is_none_or(|events| events.contains(&self.event))
        };
        let mut receivers: Vec<(&str, NotificationFormat)> = Vec::new();
        for entry in class.spec().notifications.iter().filter(subscribes) {
            let receiver = (&*entry.secret_ref.name, entry.format.unwrap_or_default());
            if !receivers.contains(&receiver) {
                receivers.push(receiver);
            }
        }
        let request = |(secret, format)| (secret, body::of(self, class.name(), format));
        receivers.into_iter().map(request).collect()
    }
}

/// The ID of an event. `episode` distinguishes events of the same kind about one object.
fn id(uid: Option<&str>, event: NotificationEvent, episode: &str) -> String {
    let digest = Digest::of_json(&json!([uid, event, episode])).to_string();
    text::start(&digest, 32).to_owned()
}

/// The flags that a command needs to find an object.
fn flags(key: &ObjectKey) -> String {
    match key.namespace.as_str() {
        "" => String::new(),
        namespace => format!(" -n {namespace}"),
    }
}

fn bounded(message: &str) -> Option<String> {
    (!message.is_empty()).then(|| text::shortened(message, LONGEST))
}
