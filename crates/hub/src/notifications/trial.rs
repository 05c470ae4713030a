//! Sends a test event to the receivers of a class, for `windlass notify test`.

use std::sync::Arc;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Secret;
use serde::Serialize;
use windlass_api::class::{NotificationFormat, PlacementClass};
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::{Writer, clock};
use windlass_gates::Class;
use windlass_gates::notification::{Body, Notice};

use super::webhook;
use crate::endpoint::{SecretError, client_from_secret};

/// The domains of Microsoft's workflows. They accept any body, and fail later if it is no card.
const WORKFLOWS: [&str; 2] = [".logic.azure.com", ".powerplatform.com"];

/// What became of the test event at one receiver.
#[derive(Serialize)]
pub struct ReceiverTestResult {
    /// The name of the receiver's Secret.
    pub secret: String,
    pub format: NotificationFormat,
    pub sent: bool,
    pub message: String,
}

/// Sends the event once to each receiver, as the hub would.
pub async fn test_receivers(
    hub: &Writer,
    mut class: PlacementClass,
) -> Result<Vec<ReceiverTestResult>, String> {
    // A mistake elsewhere in the class does not keep its receivers from being tested.
    class.spec.notifications = std::mem::take(&mut class.spec).notifications;
    let class = &Class::new(Arc::new(class)).map_err(|problem| problem.message)?;
    if class.spec().notifications.is_empty() {
        return Err(format!(
            "PlacementClass {} has no receivers; add one to spec.notifications",
            class.name()
        ));
    }
    let notice = Notice::test_notice(class.name(), clock::random(), clock::now());
    let trials = notice
        .requests(class)
        .into_iter()
        .map(|(secret, body)| async move {
            let result = send(hub, secret, &body).await;
            ReceiverTestResult {
                secret: secret.to_owned(),
                format: body.format,
                sent: result.is_ok(),
                message: result.map_or_else(|why| why, str::to_owned),
            }
        });
    Ok(join_all(trials).await)
}

async fn send(hub: &Writer, name: &str, body: &Body) -> Result<&'static str, String> {
    let secret = hub.get::<Secret>(Some(HUB_NAMESPACE), name).await;
    let secret =
        secret.map_err(|error| format!("reading the Secret failed: {}", error.message()))?;
    let secret = secret.ok_or_else(|| SecretError::Missing(name.to_owned()).to_string())?;
    let access = client_from_secret(secret)
        .map_err(|why| SecretError::Unusable(name.to_owned(), why).to_string())?;
    webhook::post(&access, body)
        .await
        .map_err(|failure| failure.why)?;
    let host = webhook::url_of(&access)
        .ok()
        .and_then(|url| url.host_str().map(str::to_owned));
    let is_workflow =
        host.is_some_and(|host| WORKFLOWS.iter().any(|domain| host.ends_with(domain)));
    Ok(match body.format {
        NotificationFormat::Teams => {
            "the workflow has accepted it; look in the channel, because it can fail later"
        }
        _ if is_workflow => {
            "the workflow has accepted it, but posts it to Teams only in the format Teams"
        }
        _ => "the receiver has accepted it",
    })
}
