//! Sends the writer's requests, and settles those whose answer was lost. Answers stay text here, and the futures are
//! boxed, so this code is compiled once and not per kind and crate.

use futures::future::BoxFuture;
use http::{Method, Request};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;

use super::body::WriteBody;
use super::{JSON, Propagation, Writer, settle, url};
use crate::decode::decode_object;
use crate::error::ApiError;
use crate::exchange::{ExchangeFailure, decode, exchange};
use crate::failpoint;
use crate::managed_fields::strip_and_decode;

/// The part of a response that every object has.
#[derive(Deserialize)]
struct ResponseMetadata {
    #[serde(rename = "metadata")]
    _metadata: IgnoredAny,
}

impl Writer {
    /// Decodes the answer to a typed write.
    pub(super) fn decode_response<K: DeserializeOwned + 'static>(
        &self,
        answer: &str,
    ) -> Result<K, ApiError> {
        match self.skips_managed_fields {
            true => strip_and_decode(answer),
            false => decode_object(answer),
        }
        .map_err(|error| ApiError::from_decode_error(&error))
    }

    pub(super) async fn read_text(&self, url: &str) -> Result<String, ApiError> {
        let request = Request::get(url)
            .body(Vec::new())
            .map_err(|error| ApiError::Rejected(error.to_string()))?;
        let answer = exchange(&self.client, request, self.timeout).await;
        answer.map_err(ExchangeFailure::into_error)
    }

    /// Reads an object; none if it does not exist.
    pub(super) fn read<'a>(
        &'a self,
        url: &'a str,
    ) -> BoxFuture<'a, Result<Option<String>, ApiError>> {
        Box::pin(async move {
            match self.read_text(url).await {
                Ok(text) => Ok(Some(text)),
                Err(ApiError::NotFound(_)) => Ok(None),
                Err(error) => Err(error),
            }
        })
    }

    pub(super) fn send<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        content_type: &'a str,
        body: String,
    ) -> BoxFuture<'a, Result<String, ExchangeFailure>> {
        Box::pin(async move {
            let request = Request::builder()
                .method(method)
                .uri(path)
                .header(http::header::CONTENT_TYPE, content_type)
                .body(body.into_bytes())
                .map_err(|error| ExchangeFailure::Unsent(ApiError::Rejected(error.to_string())))?;
            let _place = match &self.in_flight {
                Some(places) => places.acquire().await.ok(),
                None => None,
            };
            let exchange = exchange(&self.client, request, self.timeout);
            self.gate
                .run_if_open(failpoint::intercept_write(path, exchange))
                .await
        })
    }

    /// Sends a write. A response that is not a `T`, such as a proxy's error page, leaves the result unknown.
    async fn send_checked<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: String,
    ) -> Result<String, ExchangeFailure> {
        let text = self.send(method, path, JSON, body).await?;
        decode::<T>(&text).map_err(ExchangeFailure::Lost)?;
        Ok(text)
    }

    async fn read_value(&self, url: &str) -> Result<Option<Value>, ApiError> {
        self.read(url).await?.as_deref().map(decode).transpose()
    }

    pub(super) fn post<'a>(
        &'a self,
        collection: &'a str,
        body: &'a WriteBody<'a>,
    ) -> BoxFuture<'a, Result<String, ApiError>> {
        Box::pin(async move {
            let path = format!(
                "{collection}?fieldManager={}&fieldValidation=Ignore",
                self.field_manager
            );
            let lost = match self
                .send_checked::<ResponseMetadata>(Method::POST, &path, body.text.clone())
                .await
            {
                Err(ExchangeFailure::Lost(error)) => error,
                other => return other.map_err(ExchangeFailure::into_error),
            };
            // If the server was to generate the name, the object can't be read.
            let Some(name) = &body.metadata.name else {
                return Err(lost);
            };
            let sent: Value = decode(&body.text)?;
            match self
                .read_value(&url::path_in_collection(collection, name)?)
                .await
            {
                Ok(Some(live)) if settle::reflects_sent_object(&live, &sent) => {
                    Ok(live.to_string())
                }
                _ => Err(lost),
            }
        })
    }

    pub(super) fn put<'a>(
        &'a self,
        url: &'a str,
        subresource: &'a str,
        body: &'a WriteBody<'a>,
    ) -> BoxFuture<'a, Result<String, ApiError>> {
        Box::pin(async move {
            // Without a resourceVersion, the server would overwrite any current state.
            let Some(version) = body.metadata.resource_version.as_deref() else {
                return Err(ApiError::Rejected(
                    "an object is replaced as it was read, with its resourceVersion".to_owned(),
                ));
            };
            let path = format!(
                "{url}{subresource}?fieldManager={}&fieldValidation=Ignore",
                self.field_manager
            );
            let lost = match self
                .send_checked::<ResponseMetadata>(Method::PUT, &path, body.text.clone())
                .await
            {
                Err(ExchangeFailure::Lost(error)) => error,
                other => return other.map_err(ExchangeFailure::into_error),
            };
            match self.read_value(url).await {
                Ok(None) => Err(ApiError::NotFound(format!(
                    "it no longer exists; earlier error: {}",
                    lost.message()
                ))),
                Ok(Some(live)) if settle::version(&live) != Some(version) => {
                    Err(ApiError::Conflict(format!(
                        "it has changed, perhaps because of this write: {}",
                        lost.message()
                    )))
                }
                _ => Err(lost),
            }
        })
    }

    pub(super) fn delete_with_preconditions<'a>(
        &'a self,
        url: &'a str,
        preconditions: &'a Value,
        uid: Option<&'a str>,
        propagation: Propagation,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let mut body = serde_json::json!({
                "apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": propagation.as_str(),
            });
            if !preconditions.is_null() {
                body["preconditions"] = preconditions.clone();
            }
            let error = match self
                .send_checked::<IgnoredAny>(Method::DELETE, url, body.to_string())
                .await
            {
                Ok(_) => return Ok(()),
                Err(ExchangeFailure::Lost(error)) => error,
                Err(failure) => match failure.into_error() {
                    ApiError::NotFound(_) => return Ok(()),
                    // Most likely another object has taken the name, so the original one no longer exists.
                    conflict @ ApiError::Conflict(_) => conflict,
                    other => return Err(other),
                },
            };
            match self.read_value(url).await {
                Ok(None) => Ok(()),
                Ok(Some(live)) if settle::has_different_uid(&live, uid) => Ok(()),
                Ok(Some(live)) if error.is_outage() && settle::is_terminating(&live) => Ok(()),
                _ => Err(error),
            }
        })
    }
}
