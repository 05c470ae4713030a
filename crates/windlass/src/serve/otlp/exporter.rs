//! The OTLP/HTTP exporter.

use std::time::Duration;

use opentelemetry_otlp::{SpanExporter, WithExportConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SdkTracerProvider;
use url::Url;
use windlass_frontend::Failure;

/// How long a collector that is down can delay the end of the process.
const FLUSH: Duration = Duration::from_secs(2);

/// Exports spans on a thread of its own, and sends the last ones when it is dropped.
pub(crate) struct Exporter(SdkTracerProvider);

impl Exporter {
    pub(crate) fn start(endpoint: &Url) -> Result<Self, Failure> {
        let exporter = SpanExporter::builder()
            .with_http()
            .with_endpoint(endpoint.as_str())
            .build();
        let exporter = exporter.map_err(|error| format!("--otlp-endpoint: {error}"))?;
        let provider = SdkTracerProvider::builder()
            .with_resource(resource())
            .with_batch_exporter(exporter)
            .build();
        opentelemetry::global::set_tracer_provider(provider.clone());
        Ok(Self(provider))
    }
}

/// Describes the service from the standard OpenTelemetry variables. Sets a name if they have none.
fn resource() -> Resource {
    let detected = Resource::builder().build();
    match detected.get(&"service.name".into()) {
        Some(name) if !name.as_str().starts_with("unknown_service") => detected,
        _ => Resource::builder()
            .with_service_name("windlass-hub")
            .build(),
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        if let Err(error) = self.0.shutdown_with_timeout(FLUSH) {
            tracing::warn!(%error, "can't send the last traces");
        }
    }
}
