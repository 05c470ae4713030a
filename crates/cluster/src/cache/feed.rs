//! Fills a cache for as long as it exists: with a list, then with watches that continue from it.
//!
//! A watch continues from the last known version. That is safe only if the server has reached it. A server that was
//! restored to an earlier state would report nothing until its versions exceed the known one, and never what the
//! restore has reverted. So the next step depends on how a watch ends:
//!
//! | a watch | next |
//! |---|---|
//! | ends after its normal time | the next watch, at once: an idle fleet costs nothing else |
//! | ends early, or fails | the server is asked for its version; if that is lower than the known one, another list |
//! | ends early, and the server is then down or takes long to report its version | another list: it may have been restored, and its versions may have exceeded the known one |
//! | is refused with 429, or the request for the version is | a pause for `Retry-After`, then the same version check as after a failure |
//! | does not end after its normal time | another list: the connection was dead for an unknown time |
//! | continues from a version that the server no longer has (410) | another list |

use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, pin_mut};
use windlass_api::ObjectKey;

use super::content::SharedStore;
use super::outage::Outage;
use super::sizes::ObjectSizes;
use super::source::{ListWatchSource, ReceivedObject, SourceEvent, SourceFailure};
use super::store;
use crate::clock::{self, Instant};
use crate::error::ApiError;

/// How long the watch may take to report an object that this process has written during a list, and that the list
/// lacks.
const DOUBT: Duration = Duration::from_secs(10);
/// A watch may end this much before its timeout, which the server counts from when it receives the request.
const EARLY: Duration = Duration::from_secs(1);
/// A watch may end this much after its timeout.
const LATE: Duration = Duration::from_secs(5);
/// A watch that has lasted this long works, even if it has reported nothing.
const WORKS: Duration = Duration::from_secs(5);
/// A slower response suggests that a load balancer held the request during a restart. A busy server answers sooner.
const HELD: Duration = Duration::from_secs(5);

/// Objects that are uncertain after a list, and until when the watch may report them.
struct UnconfirmedObjects {
    keys: Vec<ObjectKey>,
    until: Instant,
}

/// How a watch ended.
enum WatchEnd {
    /// The watch reached its timeout.
    InTime,
    /// The watch ended early, with the reason if it is known.
    Early(Option<ApiError>),
    /// The server throttled the watch (429).
    Throttled(ApiError),
    /// The watch can't resume, so another list is necessary.
    Stale(Option<ApiError>),
}

/// Starts the task that watches until the cache is stopped.
pub(super) fn start(name: &'static str, cache: &Arc<SharedStore>, source: ListWatchSource) {
    cache.resource.get_or_init(|| source.resource().to_owned());
    let task = clock::spawn(name, run(Arc::clone(cache), source));
    *cache.task.lock() = Some(task);
}

async fn run(cache: Arc<SharedStore>, source: ListWatchSource) {
    let mut feed = Reflector {
        source,
        cache,
        outage: Outage::default(),
        overload: Outage::default(),
        doubt: None,
    };
    loop {
        match feed.list().await {
            Ok(version) => feed.watch_until_relist(version).await,
            Err(failure) => feed.back_off_after_error(Some(failure.error)).await,
        }
    }
}

struct Reflector {
    source: ListWatchSource,
    cache: Arc<SharedStore>,
    outage: Outage,
    /// The duration of throttling. A server that returns 429 is not down, so this is separate from the outage.
    overload: Outage,
    doubt: Option<UnconfirmedObjects>,
}

impl Reflector {
    /// Replaces the content with a new list. Returns its version.
    async fn list(&mut self) -> Result<String, SourceFailure> {
        self.cache.begin_list();
        let (mut rows, mut unreadable) = (Vec::new(), Vec::new());
        let (mut from, mut sizes) = (None, ObjectSizes::default());
        let version = loop {
            let page = match self.source.list_page(from.clone(), &*self.cache.kind).await {
                Err(failure) if failure.throttled => {
                    self.back_off_after_throttling(failure.error).await;
                    continue;
                }
                page => page?,
            };
            for object in page.objects {
                match object {
                    ReceivedObject::Object(object, bytes) => {
                        sizes.set(object.metadata(), bytes);
                        rows.push(match page.next {
                            Some(_) => self.cache.prepare_early_list_row(object),
                            None => self.cache.prepare_list_row(object),
                        });
                    }
                    ReceivedObject::Unreadable(object) => unreadable.push(object),
                }
            }
            match page.next {
                Some(next) => from = Some(next),
                None => break page.version,
            }
        };
        let Some(version) = version else {
            return Err(ApiError::Rejected("can't watch the kind".to_owned()).into());
        };
        *self.cache.sizes.lock() = sizes;
        let keys = self.cache.finish_list(rows, unreadable);
        self.doubt = (!keys.is_empty()).then(|| UnconfirmedObjects {
            keys,
            until: clock::monotonic() + DOUBT,
        });
        Ok(version)
    }

    /// Watches from a version on. Returns when another list is necessary.
    async fn watch_until_relist(&mut self, mut version: String) {
        loop {
            match self.watch(&mut version).await {
                WatchEnd::InTime => continue,
                WatchEnd::Stale(None) => return,
                WatchEnd::Stale(error) => return self.back_off_after_error(error).await,
                WatchEnd::Early(error) => self.back_off_after_error(error).await,
                WatchEnd::Throttled(error) => self.back_off_after_throttling(error).await,
            }
            if self.may_be_restored(&version).await {
                return;
            }
        }
    }

    async fn watch(&mut self, version: &mut String) -> WatchEnd {
        let began = clock::monotonic();
        let events = match self.source.watch(version, &self.cache.kind).await {
            Ok(events) => events,
            Err(failure) if !failure.throttled && clock::monotonic() >= began + HELD => {
                return WatchEnd::Stale(Some(failure.error));
            }
            Err(failure) => return classify_watch_failure(failure),
        };
        self.cache.clear_failure();
        pin_mut!(events);
        let overdue = began + self.source.watch_duration() + LATE;
        loop {
            let event = tokio::select! {
                biased;
                () = clock::sleep_until(overdue) => return WatchEnd::Stale(None),
                () = wait_for_confirm_deadline(self.doubt.as_ref()) => {
                    if self.doubt.take().is_some_and(|doubt| self.cache.has_unconfirmed_write(&doubt.keys)) {
                        return WatchEnd::Stale(None);
                    }
                    continue;
                }
                event = events.next() => event,
            };
            let lasted = clock::monotonic().saturating_duration_since(began);
            if lasted >= WORKS || matches!(event, Some(Ok(_))) {
                self.outage.reset();
                self.overload.reset();
            }
            match event {
                Some(Ok(event)) => self.handle_event(event, version),
                Some(Err(failure)) => return classify_watch_failure(failure),
                None if lasted + EARLY >= self.source.watch_duration() => return WatchEnd::InTime,
                None => return WatchEnd::Early(None),
            }
        }
    }

    fn handle_event(&self, event: SourceEvent, version: &mut String) {
        let at = match event {
            SourceEvent::Put(ReceivedObject::Object(object, bytes)) => {
                self.cache.sizes.lock().set(object.metadata(), bytes);
                let at = object.metadata().resource_version.clone();
                self.cache.put(object, store::ObjectOrigin::Watch);
                at
            }
            SourceEvent::Put(ReceivedObject::Unreadable(object)) => {
                let at = object.metadata.resource_version.clone();
                self.cache.put_unreadable(&object);
                at
            }
            SourceEvent::Gone(object) => {
                self.cache.sizes.lock().remove(&object.metadata);
                self.cache.remove(&object.metadata);
                object.metadata.resource_version
            }
            SourceEvent::Bookmark(at) => Some(at),
        };
        if let Some(at) = at.filter(|at| !at.is_empty()) {
            *version = at;
        }
    }

    /// Whether the server may have been restored. A restored server soon exceeds the known version, so its version
    /// counts only if it has not been down.
    async fn may_be_restored(&mut self, known: &str) -> bool {
        if self.outage.is_long() {
            return true;
        }
        loop {
            let held = clock::monotonic() + HELD;
            let answer = self.source.fetch_resource_version().await;
            match answer {
                // Priority and fairness may keep a request in its queue for long before it answers 429.
                Err(failure) if failure.throttled => {
                    self.back_off_after_throttling(failure.error).await;
                }
                _ if clock::monotonic() >= held => return true,
                Ok(version) => return is_older_version(version.as_deref(), known),
                Err(failure) => {
                    self.back_off_after_error(Some(failure.error)).await;
                    return true;
                }
            }
        }
    }

    /// Records a 429, and waits before another attempt.
    async fn back_off_after_throttling(&mut self, error: ApiError) {
        let hint = error.retry_after();
        self.cache.record_failure(error);
        self.outage.reset();
        self.overload.wait_before_retry(hint).await;
    }

    /// Records an error, and waits before another attempt.
    async fn back_off_after_error(&mut self, error: Option<ApiError>) {
        let hint = error.as_ref().and_then(ApiError::retry_after);
        let mut requests = self.cache.retry_requests.waiter();
        if let Some(error) = error {
            self.cache.record_failure(error);
        }
        tokio::select! {
            biased;
            () = self.outage.wait_before_retry(hint) => {}
            () = requests.changed() => {}
        }
    }
}

fn classify_watch_failure(failure: SourceFailure) -> WatchEnd {
    match failure.expired {
        true => WatchEnd::Stale(Some(failure.error)),
        false if failure.throttled => WatchEnd::Throttled(failure.error),
        false => WatchEnd::Early(Some(failure.error)),
    }
}

/// Whether a server has a lower version than the known one, or does not report it.
fn is_older_version(version: Option<&str>, known: &str) -> bool {
    let number = |version: &str| version.parse::<u64>().ok();
    match (version.and_then(number), number(known)) {
        (Some(version), Some(known)) => version < known,
        _ => true,
    }
}

async fn wait_for_confirm_deadline(doubt: Option<&UnconfirmedObjects>) {
    match doubt {
        Some(doubt) => clock::sleep_until(doubt.until).await,
        None => std::future::pending().await,
    }
}
