//! The body of a notification, in each format.

use serde_json::{Value, json};
use windlass_api::PLACEMENT_GROUP;
use windlass_api::class::{GROUP, Notification, NotificationFormat, VERSION};

use super::{CloudEventData, Notice, chat};

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Body {
    /// The value of the header Content-Type.
    pub content_type: &'static str,
    /// A JSON object.
    pub json: String,
    pub format: NotificationFormat,
}

pub(super) fn build_body(notice: &Notice, class: &str, entry: &Notification) -> Body {
    const JSON: &str = "application/json";
    let format = entry.format.unwrap_or_default();
    let (content_type, json) = match format {
        NotificationFormat::Slack => (JSON, chat::slack_payload(notice, entry.channel.as_deref())),
        NotificationFormat::Teams => (JSON, chat::teams_payload(notice)),
        NotificationFormat::Discord => (JSON, chat::discord_payload(notice)),
        NotificationFormat::CloudEvents => {
            ("application/cloudevents+json", cloud_event(notice, class))
        }
    };
    let json = json.to_string();
    Body {
        content_type,
        json,
        format,
    }
}

/// A CloudEvent 1.0 in structured mode.
fn cloud_event(notice: &Notice, class: &str) -> Value {
    let data = &notice.data;
    let mut event = json!({
        "specversion": "1.0",
        "id": notice.id,
        "source": cloud_event_source(data),
        "type": format!("dev.windlass.{}", notice.event()),
        "subject": data.run.as_ref().unwrap_or(&data.placement),
        "time": notice.time.to_string(),
        "datacontenttype": "application/json",
        "data": data,
    });
    event["data"]["class"] = class.into();
    if data.is_test {
        event["source"] = format!("/apis/{GROUP}/{VERSION}/placementclasses/{class}").into();
        event["subject"] = class.into();
    }
    event
}

/// The path of the placement in the hub's API.
fn cloud_event_source(data: &CloudEventData) -> String {
    let collection = match data.namespace.as_str() {
        "" => "clusterresourceplacements".to_owned(),
        namespace => format!("namespaces/{namespace}/resourceplacements"),
    };
    let name = &data.placement;
    format!("/apis/{PLACEMENT_GROUP}/v1beta1/{collection}/{name}")
}
