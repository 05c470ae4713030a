//! The instant query of Prometheus. The caller decides what each query returns.

use std::sync::Arc;

use http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION};
use http::{HeaderMap, Response, Uri};
use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::simulated::Wire;

/// Where a redirect leads. Each query gets the value 0 there.
const MOVED: &str = "/moved";

/// The answer to one query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sample {
    /// A vector with one series of this value.
    Value(&'static str),
    /// A vector without series.
    Empty,
    /// This status and body.
    Raw(u16, String),
    /// No answer.
    Held,
    /// The connection fails.
    Refused,
}

impl Sample {
    /// A vector of [`series`], with warnings.
    #[must_use]
    pub fn vector(series: &[Value], warnings: &[&str]) -> Self {
        Self::Raw(200, vector(series, warnings))
    }
}

/// A query that has arrived.
#[derive(Clone, Debug)]
pub struct Asked {
    /// The PromQL text.
    pub query: String,
    /// The `Authorization` header, or an empty text.
    pub authorization: String,
    /// The request's URL.
    pub uri: Uri,
    /// All headers.
    pub headers: HeaderMap,
}

/// A series with these labels and its current value.
#[must_use]
pub fn series(labels: &Value, value: &str) -> Value {
    json!({ "metric": labels, "value": [clock::now().as_second(), value] })
}

fn vector(series: &[Value], warnings: &[&str]) -> String {
    let mut answer =
        json!({ "status": "success", "data": { "resultType": "vector", "result": series } });
    if !warnings.is_empty() {
        answer["warnings"] = json!(warnings);
    }
    answer.to_string()
}

/// A server that asks `answer` about each query. Its URL may have any path.
pub fn serve<F>(answer: impl Fn(Asked) -> F + Clone + Send + Sync + 'static) -> Wire
where
    F: Future<Output = Sample> + Send,
{
    Arc::new(move |request| {
        let answer = answer.clone();
        Box::pin(async move {
            let (parts, body) = request.into_parts();
            let body = body.collect_bytes().await?;
            let sample = match parts.uri.path() {
                MOVED => Sample::Value("0"),
                path if path.ends_with("/api/v1/query") => answer(asked(parts, &body)).await,
                _ => Sample::Raw(404, String::new()),
            };
            let (status, text) = match sample {
                Sample::Value(value) => (200, vector(&[series(&json!({}), value)], &[])),
                Sample::Empty => (200, vector(&[], &[])),
                Sample::Raw(status, text) => (status, text),
                Sample::Held => std::future::pending().await,
                Sample::Refused => return Err("the connection was refused".into()),
            };
            let response = Response::builder().status(status).header(LOCATION, MOVED);
            Ok(response
                .header(CONTENT_TYPE, "application/json")
                .body(crate::body(text))?)
        })
    })
}

fn asked(parts: http::request::Parts, body: &[u8]) -> Asked {
    let forms = [parts.uri.query().unwrap_or_default().as_bytes(), body];
    let mut fields = forms.into_iter().flat_map(url::form_urlencoded::parse);
    let query = fields.find(|(name, _)| name == "query");
    let authorization = parts
        .headers
        .get(AUTHORIZATION)
        .and_then(|it| it.to_str().ok());
    Asked {
        query: query.map(|(_, text)| text.into_owned()).unwrap_or_default(),
        authorization: authorization.unwrap_or_default().to_owned(),
        uri: parts.uri.clone(),
        headers: parts.headers,
    }
}
