//! Handles watch requests, which stream one line per change.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::signal::Waiter;

use crate::call::{Query, ResponseFormat};
use crate::kinds::{Kind, ServedVersion};
use crate::read;
use crate::refusal::StatusError;
use crate::selector::Selector;
use crate::shared::ServerInner;
use crate::state::{RequestTarget, ServerState};
use crate::store::{StoreEvent, StoredValue};

/// The interval between bookmarks on an idle watch.
const BOOKMARK: Duration = Duration::from_secs(60);
/// The default timeout of a watch, in seconds.
const LONGEST: u64 = 1800;

struct ServerWatch {
    server: Arc<ServerInner>,
    kind: Arc<Kind>,
    version: ServedVersion,
    namespace: String,
    selector: Selector,
    form: ResponseFormat,
    /// The revision up to which changes have been sent.
    revision: u64,
    /// The server's epoch when the watch started. The watch ends if it changes.
    epoch: u64,
    signal: Waiter,
    ends: Instant,
    /// When the next bookmark is due. `None` if the client did not ask for bookmarks.
    bookmark: Option<Instant>,
    /// The initial events or the error to send before any changes.
    first: Option<String>,
    has_ended: bool,
}

/// Starts a watch, and returns its stream of lines. `state` is the locked state of `server`.
pub(crate) fn watch(
    server: &Arc<ServerInner>,
    state: &mut ServerState,
    at: &RequestTarget<'_>,
    kind: &Arc<Kind>,
    query: &Query,
    form: ResponseFormat,
) -> Result<impl Stream<Item = Bytes> + Send + use<>, StatusError> {
    let resource = at.kind.storage_name();
    let now = clock::monotonic();
    let from = query.number("resourceVersion").unwrap_or_default();
    let mut watch = ServerWatch {
        server: Arc::clone(server),
        kind: Arc::clone(kind),
        version: at.version.clone(),
        namespace: at.namespace.to_owned(),
        selector: read::parse_selector(at, query)?,
        form,
        revision: from,
        epoch: state.epoch,
        signal: state.signals.subscribe(&resource),
        ends: now + Duration::from_secs(query.number("timeoutSeconds").unwrap_or(LONGEST)),
        bookmark: query
            .is_true("allowWatchBookmarks")
            .then_some(now + BOOKMARK),
        first: None,
        has_ended: false,
    };
    if from == 0 {
        watch.revision = state.store.revision();
        let objects = state
            .store
            .list(&resource, at.namespace)
            .filter(|(_, object)| watch.selector.matches(object));
        let lines = objects.map(|(_, object)| watch.object_line("ADDED", object));
        let mut lines: String = lines.collect();
        if query.is_true("sendInitialEvents") {
            lines += &watch.bookmark_line(true);
        }
        watch.first = Some(lines);
    } else if from < state.store.compacted_revision(&resource) {
        let message = format!(
            "too old resource version: {from} ({})",
            state.store.compacted_revision(&resource)
        );
        let status = StatusError::expired(message).to_status();
        watch.first = Some(event_line("ERROR", &status.to_string()));
        watch.has_ended = true;
    }
    Ok(futures::stream::unfold(watch, |mut watch| async move {
        let text = watch.next_lines().await?;
        Some((Bytes::from(text), watch))
    }))
}

fn event_line(type_: &str, object: &str) -> String {
    format!("{{\"type\":\"{type_}\",\"object\":{object}}}\n")
}

impl ServerWatch {
    fn request_target(&self) -> RequestTarget<'_> {
        RequestTarget {
            kind: &self.kind,
            version: &self.version,
            namespace: &self.namespace,
            name: "",
            subresource: "",
        }
    }

    fn object_line(&self, type_: &str, object: &StoredValue) -> String {
        let at = self.request_target();
        event_line(
            type_,
            &read::serialize_object(
                &at,
                &ServerState::convert_to_request_version(&at, object),
                self.form,
                true,
            ),
        )
    }

    fn bookmark_line(&self, is_initial: bool) -> String {
        let mut metadata = json!({ "resourceVersion": self.revision.to_string() });
        if is_initial {
            metadata["annotations"] = json!({ "k8s.io/initial-events-end": "true" });
        }
        let object = json!({
            "kind": self.kind.kind, "apiVersion": self.request_target().api_version(), "metadata": metadata
        });
        event_line("BOOKMARK", &object.to_string())
    }

    /// Waits for the next lines. Returns `None` when the watch ends.
    async fn next_lines(&mut self) -> Option<String> {
        loop {
            if let Some(first) = self.first.take().filter(|first| !first.is_empty()) {
                return Some(first);
            }
            if self.has_ended {
                return None;
            }
            self.server.wait_until_unfrozen().await;
            if let Some(lines) = self.new_lines()? {
                return Some(lines);
            }
            let until = self
                .bookmark
                .map_or(self.ends, |bookmark| bookmark.min(self.ends));
            let changed = tokio::time::timeout_at(until, self.signal.changed()).await;
            if changed.is_ok() {
                continue;
            }
            let now = clock::monotonic();
            self.has_ended = now >= self.ends;
            if let Some(bookmark) = &mut self.bookmark {
                *bookmark = now + BOOKMARK;
                return Some(self.bookmark_line(false));
            }
        }
    }

    /// Returns the lines for new changes, or `Some(None)` if there are none. Returns `None` if the watch must end.
    fn new_lines(&mut self) -> Option<Option<String>> {
        self.signal.mark_seen();
        let server = Arc::clone(&self.server);
        let state = server.state();
        if !state.is_up || state.epoch != self.epoch {
            return None;
        }
        let events = state
            .store
            .events_since(&self.kind.storage_name(), self.revision)?;
        self.revision = self.revision.max(state.store.revision());
        drop(state);
        let lines: String = events
            .iter()
            .filter_map(|event| self.line_for(event))
            .collect();
        Some((!lines.is_empty()).then_some(lines))
    }

    /// Formats a change for this watch. An object that starts or stops matching the selector is ADDED or DELETED.
    fn line_for(&self, event: &StoreEvent) -> Option<String> {
        let fits = |object: &StoredValue| {
            let namespace = crate::kinds::text(object, "/metadata/namespace");
            (self.namespace.is_empty() || namespace == self.namespace)
                && self.selector.matches(object)
        };
        let old = event.old.as_ref().filter(|object| fits(object));
        match (old, event.new.as_ref().filter(|object| fits(object))) {
            (None, Some(new)) => Some(self.object_line("ADDED", new)),
            (Some(_), Some(new)) => Some(self.object_line("MODIFIED", new)),
            (Some(old), None) => {
                let mut gone = Value::clone(old);
                gone["metadata"]["resourceVersion"] = json!(event.revision.to_string());
                Some(self.object_line("DELETED", &Arc::new(gone)))
            }
            (None, None) => None,
        }
    }
}
