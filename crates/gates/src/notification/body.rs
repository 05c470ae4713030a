//! The body of a notification, in each format.

use serde_json::{Value, json};
use windlass_api::PLACEMENT_GROUP;
use windlass_api::class::{NotificationEvent, NotificationFormat};

use super::{Data, Notice};

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Body {
    /// The value of the header Content-Type.
    pub content_type: &'static str,
    /// A JSON object.
    pub json: String,
}

pub(super) fn of(notice: &Notice, class: &str, format: NotificationFormat) -> Body {
    let (content_type, json) = match format {
        NotificationFormat::Slack => ("application/json", json!({ "text": text(notice) })),
        _ => ("application/cloudevents+json", cloud_event(notice, class)),
    };
    let json = json.to_string();
    Body { content_type, json }
}

/// A CloudEvent 1.0 in structured mode.
fn cloud_event(notice: &Notice, class: &str) -> Value {
    let data = &notice.data;
    let mut event = json!({
        "specversion": "1.0",
        "id": notice.id,
        "source": source(data),
        "type": format!("dev.windlass.{}", notice.event()),
        "subject": data.run.as_ref().unwrap_or(&data.placement),
        "time": notice.time.to_string(),
        "datacontenttype": "application/json",
        "data": data,
    });
    event["data"]["class"] = class.into();
    event
}

/// The path of the placement in the hub's API.
fn source(data: &Data) -> String {
    let collection = match data.namespace.as_str() {
        "" => "clusterresourceplacements".to_owned(),
        namespace => format!("namespaces/{namespace}/resourceplacements"),
    };
    let name = &data.placement;
    format!("/apis/{PLACEMENT_GROUP}/v1beta1/{collection}/{name}")
}

fn text(notice: &Notice) -> String {
    let data = &notice.data;
    let purpose = match notice.event {
        NotificationEvent::ApprovalNeeded => "To approve it",
        NotificationEvent::RunStarted | NotificationEvent::RollbackStarted => "To follow it",
        _ => "For details",
    };
    let (title, next) = (&data.title, format!("{purpose}: `{}`", data.command));
    let details = [
        &data.message,
        &data.summary,
        &data.changes,
        &data.newer_version,
    ];
    let details = details.into_iter().flatten();
    let lines = [title].into_iter().chain(details).chain([&next]);
    let lines: Vec<String> = lines.map(|line| escaped(line)).collect();
    lines.join("\n")
}

/// Makes a text one line of plain text. Messages quote what users and clusters have written.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut previous = ' ';
    for letter in text.chars() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            // Mattermost treats a plain @channel as a mention. A zero-width space prevents that.
            '@' if !previous.is_ascii_alphanumeric() => out.push_str("@\u{200b}"),
            _ if letter.is_control() => out.push(' '),
            _ => out.push(letter),
        }
        previous = letter;
    }
    out
}
