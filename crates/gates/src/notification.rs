//! Notifications: the events that a change causes, the bodies of their requests, and when a request is retried.

mod body;
mod chat;
mod moves;
pub mod retry;
mod runs;
#[cfg(test)]
mod tests;

use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;
use windlass_api::class::{Notification, NotificationEvent};
use windlass_api::scoped::Placement;
use windlass_api::version::VersionName;
use windlass_api::{ObjectKey, text};
use windlass_status::digest::Digest;

pub use self::body::Body;
pub use self::runs::of_run;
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
    data: CloudEventData,
}

/// The `data` of a CloudEvent. Receivers depend on the names of its fields.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
struct CloudEventData {
    #[serde(skip_serializing_if = "String::is_empty")]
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
    /// The version of a run, or the latest one of a blocked placement.
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<NoticeVersion>,
    /// The images that the run changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    changes: Option<String>,
    /// Says that a newer version waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    newer_version: Option<String>,
    /// The command for the next step.
    command: String,
    /// Whether a user has asked for this notice, to test the receivers of a class.
    #[serde(skip)]
    is_test: bool,
}

/// The version that a notice is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NoticeVersion {
    pub index: u64,
    #[serde(flatten)]
    pub name: VersionName,
    /// Empty for a run, which reports the images that it changes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
}

impl Notice {
    /// Names the version that the notice is about.
    #[must_use]
    pub fn with_version(mut self, mut version: Option<NoticeVersion>) -> Self {
        if let Some(version) = &mut version {
            let mut bytes = 0;
            version.images.retain(|it| {
                bytes += it.len() + 1;
                bytes <= LONGEST
            });
        }
        self.data.version = version;
        self
    }

    /// The notice that a new cause blocks a rollout. `placement` is the object before the status that reports it.
    #[must_use]
    pub fn blocked(placement: &Placement, summary: &str, now: Timestamp) -> Self {
        let (key, event) = (ObjectKey::of(placement), NotificationEvent::RolloutBlocked);
        let (name, flags) = (&key.name, cli_flags_for(&key));
        let version = placement.metadata.resource_version.as_deref();
        let episode = format!("{}/{summary}", version.unwrap_or_default());
        Self {
            event,
            id: event_id(placement.metadata.uid.as_deref(), event, &episode),
            time: now,
            data: CloudEventData {
                title: format!("The rollout of placement {key} is blocked"),
                summary: truncate_message(summary),
                command: format!("windlass status {name}{flags}"),
                placement: key.name,
                namespace: key.namespace,
                ..CloudEventData::default()
            },
        }
    }

    /// The notice that tests all receivers of a class. `nonce` tells two tests apart.
    #[must_use]
    pub fn test_notice(class: &str, nonce: u64, now: Timestamp) -> Self {
        let event = NotificationEvent::RolloutBlocked;
        Self {
            event,
            id: event_id(None, event, &format!("test/{nonce}")),
            time: now,
            data: CloudEventData {
                title: format!("This is a test of the notifications of PlacementClass {class}"),
                command: format!("kubectl describe pclass {class}"),
                is_test: true,
                ..CloudEventData::default()
            },
        }
    }

    /// The name of the event, as in a class.
    #[must_use]
    pub fn event(&self) -> String {
        match self.data.is_test {
            true => "Test".to_owned(),
            false => format!("{:?}", self.event),
        }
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
            self.data.is_test || events.is_none_or(|events| events.contains(&self.event))
        };
        let mut requests = Vec::new();
        for entry in class.spec().notifications.iter().filter(subscribes) {
            let request = (
                &*entry.secret_ref.name,
                body::build_body(self, class.name(), entry),
            );
            if !requests.contains(&request) {
                requests.push(request);
            }
        }
        requests
    }
}

/// The ID of an event. `episode` distinguishes events of the same kind about one object.
fn event_id(uid: Option<&str>, event: NotificationEvent, episode: &str) -> String {
    let digest = Digest::of_json(&json!([uid, event, episode])).to_string();
    text::start(&digest, 32).to_owned()
}

/// The flags that a command needs to find an object.
fn cli_flags_for(key: &ObjectKey) -> String {
    match key.namespace.as_str() {
        "" => String::new(),
        namespace => format!(" -n {namespace}"),
    }
}

fn truncate_message(message: &str) -> Option<String> {
    (!message.is_empty()).then(|| text::shortened(message, LONGEST))
}
