//! `--otlp-endpoint`, with a receiver that decodes OTLP.

use std::collections::BTreeSet;
use std::sync::mpsc;

use axum::Router;
use axum::body::Bytes;
use axum::routing::post;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message;
use windlass_tests::{Fleet, eventually};

use super::waiting::{arrives, greet};

fn attribute<'a>(span: &'a Span, key: &str) -> &'a str {
    let found = span
        .attributes
        .iter()
        .find(|attribute| attribute.key == format!("windlass.{key}"));
    match found.and_then(|attribute| attribute.value.as_ref()?.value.as_ref()) {
        Some(Value::StringValue(text)) => text,
        _ => "",
    }
}

/// The OTLP receiver stops when this test returns, so the rest of the suite shows that the hub works without it.
pub(super) fn rollout_is_exported_as_an_otlp_trace(fleet: &mut Fleet) {
    let (sender, bodies) = mpsc::channel();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listener = runtime
        .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))
        .unwrap();
    let flag = format!("--otlp-endpoint=http://{}", listener.local_addr().unwrap());
    let receive = post(async move |body: Bytes| sender.send(body).unwrap());
    runtime.spawn(axum::serve(listener, Router::new().route("/v1/traces", receive)).into_future());

    fleet.kill_hub();
    fleet.start_hub_with(&[&flag]);
    greet(fleet, "traced");
    arrives(fleet, "traced");
    let index = fleet.get("hub", "crp web", "{.status.observedResourceIndex}");
    let is_root = |span: &Span| {
        ["placement", "index", "outcome"].map(|key| attribute(span, key))
            == ["web", &index, "Ready"]
    };
    let mut spans: Vec<Span> = Vec::new();
    eventually("the trace ends", || {
        let requests = bodies
            .try_iter()
            .map(|body| ExportTraceServiceRequest::decode(body).unwrap());
        let scopes = requests
            .flat_map(|request| request.resource_spans)
            .flat_map(|resource| resource.scope_spans);
        spans.extend(scopes.flat_map(|scope| scope.spans));
        spans.iter().any(is_root)
    });
    let root = spans.iter().find(|span| is_root(span)).unwrap();
    let children = spans
        .iter()
        .filter(|span| span.trace_id == root.trace_id && span.parent_span_id == root.span_id);
    let steps: BTreeSet<_> = children
        .map(|span| (&*span.name, attribute(span, "cluster")))
        .collect();
    let expected = [
        ("reconcile", ""),
        ("deliver", "member-1"),
        ("deliver", "member-2"),
        ("write status", ""),
    ];
    assert_eq!(steps, expected.into());
}
