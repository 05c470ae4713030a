//! OpenTelemetry traces. One trace follows one change of a placement until its status reports the result.
//!
//! Reconciles don't call each other, so they find their trace by the placement's key. Without a tracer provider,
//! spans don't record, and nothing is stored here.

use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use jiff::Timestamp;
use opentelemetry::global::{self, BoxedSpan};
use opentelemetry::trace::{Span, SpanBuilder, Status, TraceContextExt, Tracer};
use opentelemetry::{Context, KeyValue};
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};

/// Maximum duration of a trace. A stuck rollout is retried forever, but its trace must end.
const LONGEST: Duration = Duration::from_secs(3600);

/// The open trace of each placement. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Traces(Arc<DashMap<ObjectKey, Trace>>);

struct Trace {
    root: Context,
    /// The placement's generation and the snapshot's index.
    version: (i64, u64),
    began: Instant,
}

/// A span in a placement's trace. It ends when it is dropped.
pub(crate) struct TraceSpan(Option<BoxedSpan>);

impl Traces {
    /// Starts the trace for a version of a placement, unless that version already has one.
    pub(crate) fn begin(&self, placement: &Placement, index: u64, since: Timestamp) {
        let key = ObjectKey::of(placement);
        let version = (placement.metadata.generation.unwrap_or_default(), index);
        if self.0.get(&key).is_some_and(|open| open.version == version) {
            return;
        }
        self.end(&key, "Superseded");
        let mut span = start_span_at("rollout", since, &Context::new());
        // A trace that is not sampled is stored, too. Otherwise, the next reconcile would sample it again, halfway.
        if span.span_context().is_valid() {
            span.set_attributes([
                KeyValue::new("windlass.placement", key.to_string()),
                KeyValue::new("windlass.generation", version.0),
                KeyValue::new("windlass.index", index.to_string()),
            ]);
            let root = Context::new().with_span(span);
            self.0.insert(
                key,
                Trace {
                    root,
                    version,
                    began: clock::monotonic(),
                },
            );
        }
    }

    /// Starts a span if the placement has an open trace.
    pub(crate) fn start_span(
        &self,
        placement: &ObjectKey,
        name: &'static str,
        since: Timestamp,
    ) -> TraceSpan {
        let open = self
            .0
            .get(placement)
            .map(|open| (open.root.clone(), open.began));
        TraceSpan(open.and_then(|(root, began)| {
            if clock::monotonic() - began < LONGEST {
                return Some(start_span_at(name, since, &root));
            }
            self.end(placement, "Unfinished");
            None
        }))
    }

    /// Ends the trace if the status that was just written has a result.
    pub(crate) fn end_if_finished(
        &self,
        placement: &ObjectKey,
        readiness: impl FnOnce() -> Readiness,
    ) {
        let Some(root) = self.0.get(placement).map(|open| open.root.clone()) else {
            return;
        };
        let readiness = readiness();
        match readiness.state {
            State::Reconciling => return,
            State::Stalled => root.span().set_status(Status::error(readiness.reason)),
            State::Ready => {}
        }
        self.end(placement, readiness.state.as_str());
    }

    /// Ends the placement's trace, if it has one.
    pub(crate) fn end(&self, placement: &ObjectKey, outcome: &'static str) {
        if let Some((_, open)) = self.0.remove(placement) {
            open.root
                .span()
                .set_attribute(KeyValue::new("windlass.outcome", outcome));
            open.root.span().end();
        }
    }
}

impl TraceSpan {
    /// Names the cluster that the step is about.
    pub(crate) fn with_cluster(mut self, cluster: &str) -> Self {
        if let Some(span) = &mut self.0 {
            span.set_attribute(KeyValue::new("windlass.cluster", cluster.to_owned()));
        }
        self
    }

    /// Ends the span with a result. It omits the error's text, because a server may quote the object in it.
    pub(crate) fn finish<T>(self, result: Result<T, ApiError>) -> Result<T, ApiError> {
        if let (Some(mut span), Err(_)) = (self.0, &result) {
            span.set_status(Status::error("a request failed"));
        }
        result
    }
}

fn start_span_at(name: &'static str, since: Timestamp, parent: &Context) -> BoxedSpan {
    let span = SpanBuilder::from_name(name).with_start_time(since);
    global::tracer("windlass").build_with_context(span, parent)
}

#[cfg(test)]
mod tests {
    use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};

    use super::*;

    #[test]
    fn trace_sampling_is_decided_once_per_rollout() {
        let (traces, placement) = (Traces::default(), Placement::default());
        for (sampler, index, is_recorded) in [
            (Sampler::AlwaysOff, 1, false),
            (Sampler::AlwaysOn, 1, false),
            (Sampler::AlwaysOn, 2, true),
            (Sampler::AlwaysOff, 2, true),
        ] {
            let provider =
                SdkTracerProvider::builder().with_sampler(Sampler::ParentBased(Box::new(sampler)));
            global::set_tracer_provider(provider.build());
            let now = Timestamp::UNIX_EPOCH;
            traces.begin(&placement, index, now);
            let step = traces.start_span(&ObjectKey::of(&placement), "reconcile", now);
            assert_eq!(
                step.0.is_some_and(|span| span.is_recording()),
                is_recorded,
                "{index}"
            );
        }
    }
}
