//! Sends the hub's traces to an OpenTelemetry collector.

use std::time::Duration;

use opentelemetry_otlp::{SpanExporter, WithExportConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SdkTracerProvider;
use url::Url;

use crate::cli::Failure;

/// How long a collector that is down can delay the end of the process.
const FLUSH: Duration = Duration::from_secs(2);

/// Exports spans on a thread of its own, and sends the last ones when it is dropped.
pub struct Exporter(SdkTracerProvider);

impl Exporter {
    pub fn start(endpoint: &Url) -> Result<Self, Failure> {
        let exporter = SpanExporter::builder()
            .with_http()
            .with_endpoint(endpoint.as_str())
            .build();
        let exporter = exporter.map_err(|error| format!("--otlp-endpoint: {error}"))?;
        let name = std::env::var("OTEL_SERVICE_NAME").unwrap_or_else(|_| "windlass-hub".to_owned());
        let provider = SdkTracerProvider::builder()
            .with_resource(Resource::builder().with_service_name(name).build())
            .with_batch_exporter(exporter)
            .build();
        opentelemetry::global::set_tracer_provider(provider.clone());
        Ok(Self(provider))
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        if let Err(error) = self.0.shutdown_with_timeout(FLUSH) {
            tracing::warn!(%error, "can't send the last traces");
        }
    }
}

/// Reads the URL of a collector, and adds the path for traces if it is missing.
pub fn endpoint(text: &str) -> Result<Url, String> {
    const PATH: &str = "/v1/traces";
    let url = Url::parse(text)
        .ok()
        .filter(|url| ["http", "https"].contains(&url.scheme()));
    let mut url =
        url.ok_or("use the URL of an OTLP/HTTP receiver, such as http://collector:4318")?;
    let path = url
        .path()
        .trim_end_matches('/')
        .trim_end_matches(PATH)
        .to_owned()
        + PATH;
    url.set_path(&path);
    Ok(url)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_path_is_added_once() {
        for (given, expected) in [
            ("http://c:4318", Some("http://c:4318/v1/traces")),
            ("https://c/otlp/", Some("https://c/otlp/v1/traces")),
            ("http://c/v1/traces", Some("http://c/v1/traces")),
            ("c:4317", None),
        ] {
            assert_eq!(
                super::endpoint(given).ok().map(String::from).as_deref(),
                expected
            );
        }
    }
}
