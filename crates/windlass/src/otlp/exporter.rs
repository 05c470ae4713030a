//! The OTLP/HTTP exporter.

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
