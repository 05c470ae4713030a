//! The loop around every actor of the hub.

use std::fmt::Display;
use std::future::Future;
use std::hash::Hash;

use windlass_cluster::{ApiError, Queue, worker};

use crate::observe::actors;

use windlass_cluster::worker::Next;

/// Processes a queue until it is closed. `what` names the actor in metrics, and the key in log lines.
pub(crate) async fn run_worker<K, F>(queue: Queue<K>, what: &'static str, process: impl Fn(K) -> F)
where
    K: Clone + Eq + Hash + Display,
    F: Future<Output = Result<Next, ApiError>>,
{
    let span_of = |key: &K| {
        // The span has the level error, so that its fields are on every logged line.
        let span = tracing::error_span!(
            "work",
            placement = tracing::field::Empty,
            binding = tracing::field::Empty,
            "override" = tracing::field::Empty,
            cluster = tracing::field::Empty,
            repository = tracing::field::Empty,
            addon = tracing::field::Empty,
            check = tracing::field::Empty
        );
        span.record(what, tracing::field::display(key));
        span
    };
    let reconciled = |took, failed| actors::reconciled(what, took, failed);
    worker::work(queue, span_of, reconciled, process).await;
}
