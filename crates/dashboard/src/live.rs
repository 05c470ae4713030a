//! Draws a page, and draws it again when something that it shows changes.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use axum::response::sse::Event;
use futures::{FutureExt, Stream, stream};
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};
use windlass_api::backoff;
use windlass_cluster::clock::{self, Instant};
use windlass_plan::selection::rules::ApiFilter;

use crate::delta::{SentParts, hash};
use crate::feed::Feeds;
use crate::html::{PageContent, PageLifetime, problem};
use crate::model::notice::Problem;
use crate::pages::{self, DrawJob};
use crate::reader::FeedReader;
use crate::route::PageRoute;
use crate::viewer::Viewer;

/// How many rendered pages are cached for other viewers.
const CACHED_PAGES: usize = 16;
/// How many previews, diffs and object pages are read at the same time.
const JOBS: usize = 4;
/// The maximum number of open pages.
const STREAMS: usize = 500;
/// The maximum delay between two versions of an expensive page.
const MAX_DELAY: Duration = Duration::from_secs(1);
/// The delay before a page is retried after a failed request. It doubles with each failure.
const RETRY: Duration = Duration::from_secs(3);
/// The maximum number of retries. The dashboard may never reach a cluster, for example from a laptop.
const MAX_RETRIES: u32 = 5;
/// The version number of a page whose request has failed. It makes the page's stream render the page again.
const OUTDATED: u64 = 0;

type SharedRender = Arc<OnceCell<PageContent>>;

pub(crate) struct Renderer {
    pub filter: ApiFilter,
    feeds: Arc<Feeds>,
    recent: Mutex<VecDeque<(u64, SharedRender)>>,
    /// Allows only one render at a time, so that viewers can't take more than one core from a hub.
    drawing: Arc<Semaphore>,
    jobs: Arc<Semaphore>,
    streams: Arc<Semaphore>,
}

/// The data of a page that is not rendered yet.
struct PageData {
    /// The version of the data. Equal versions render to equal pages.
    version: u64,
    draw: Result<DrawJob, Problem>,
}

impl Renderer {
    pub(crate) fn new(filter: ApiFilter) -> Arc<Self> {
        Arc::new(Self {
            filter,
            feeds: Feeds::new(),
            recent: Mutex::default(),
            drawing: Arc::new(Semaphore::new(1)),
            jobs: Arc::new(Semaphore::new(JOBS)),
            streams: Arc::new(Semaphore::new(STREAMS)),
        })
    }

    /// Renders a page, and returns it with its version.
    pub(crate) async fn render_page(
        &self,
        route: &PageRoute,
        viewer: Arc<Viewer>,
    ) -> (PageContent, u64) {
        let mut reader = FeedReader::new(Arc::clone(&self.feeds), viewer);
        let read = self.read(route, &mut reader).await;
        let version = read.version;
        let content = self.draw(route, read, &reader).await;
        match content.lifetime {
            PageLifetime::UntilChanged => (content, version),
            PageLifetime::UntilRetried => (content, OUTDATED),
        }
    }

    /// Streams the changes of a page, starting from the browser's version. None if too many pages are open.
    pub(crate) fn stream_updates(
        self: &Arc<Self>,
        route: PageRoute,
        viewer: Arc<Viewer>,
        version: Option<u64>,
    ) -> Option<impl Stream<Item = Result<Event, Infallible>> + use<>> {
        let page = OpenPage {
            _permit: Arc::clone(&self.streams).try_acquire_owned().ok()?,
            reader: FeedReader::new(Arc::clone(&self.feeds), viewer),
            renderer: Arc::clone(self),
            route,
            version: version.unwrap_or(OUTDATED),
            sent: SentParts::default(),
            pause: None,
            failures: 0,
            retry_at: None,
        };
        Some(stream::unfold(Some(page), |page| async {
            let mut page = page?;
            Some(match page.next_event().await {
                Some(event) => (Ok(event), Some(page)),
                None => (Ok(signed_out_event()), None),
            })
        }))
    }

    /// Runs a job to completion even if the browser disconnects, because only the job can stop its watches.
    pub(crate) async fn run_detached<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Problem>> + Send + 'static,
    ) -> Result<T, Problem> {
        let permit = Arc::clone(&self.jobs).acquire_owned().await;
        let task = clock::spawn("dashboard job", async move {
            let _permit = permit;
            // A bug in a page must not end the hub.
            AssertUnwindSafe(work).catch_unwind().await.ok()
        });
        task.await
            .ok()
            .flatten()
            .unwrap_or_else(|| Err(Problem::internal_error()))
    }

    async fn read(&self, route: &PageRoute, reader: &mut FeedReader) -> PageData {
        reader.begin_reads().await;
        let draw = pages::prepare_page(route.clone(), reader, &self.filter).await;
        let content = match &draw {
            Ok(DrawJob::Shared(_)) => reader.version(),
            Ok(DrawJob::Private(version, _)) => *version,
            Err(problem) => hash(problem),
        };
        PageData {
            version: hash((route, content, reader.notices())),
            draw,
        }
    }

    async fn draw(&self, route: &PageRoute, read: PageData, reader: &FeedReader) -> PageContent {
        let content = match read.draw {
            Ok(DrawJob::Shared(draw)) => Ok(self.draw_once_per_version(read.version, draw).await),
            Ok(DrawJob::Private(_, draw)) => self.run_detached(draw).await,
            Err(problem) => Err(problem),
        };
        let content = content.unwrap_or_else(|problem| problem::page(route, &problem));
        problem::with_notices(reader.notices(), content)
    }

    async fn draw_once_per_version(
        &self,
        version: u64,
        draw: Box<dyn FnOnce() -> PageContent + Send>,
    ) -> PageContent {
        let drawing = {
            let mut recent = self.recent.lock();
            let known = recent.iter().find(|(known, _)| *known == version);
            known
                .map(|(_, drawing)| Arc::clone(drawing))
                .unwrap_or_else(|| {
                    let drawing = SharedRender::default();
                    recent.truncate(CACHED_PAGES - 1);
                    recent.push_front((version, Arc::clone(&drawing)));
                    drawing
                })
        };
        let drawn = drawing.get_or_init(|| async {
            let permit = Arc::clone(&self.drawing).acquire_owned().await;
            // Move the permit into the closure, which keeps running if the browser disconnects.
            let draw = move || {
                let _permit = permit;
                draw()
            };
            let drawn = clock::spawn_blocking("dashboard page", draw).await;
            drawn.unwrap_or_else(|_| problem::page_without_advice(&Problem::internal_error()))
        });
        drawn.await.clone()
    }
}

/// The event that makes the browser reload the page, which then asks for a token.
pub(crate) fn signed_out_event() -> Event {
    Event::default().event("signed-out").data("{}")
}

struct OpenPage {
    renderer: Arc<Renderer>,
    route: PageRoute,
    reader: FeedReader,
    version: u64,
    sent: SentParts,
    /// The delay before the page's next version. `None` before the first version.
    pause: Option<Duration>,
    /// How many attempts in a row to draw this version have failed.
    failures: u32,
    retry_at: Option<Instant>,
    _permit: OwnedSemaphorePermit,
}

impl OpenPage {
    /// Waits for the next change. Returns `None` if the viewer must sign in again. The first event is immediate.
    async fn next_event(&mut self) -> Option<Event> {
        loop {
            let is_first = self.pause.is_none();
            if let Some(pause) = self.pause.replace(Duration::ZERO) {
                clock::sleep(pause).await;
                self.wait_for_change().await;
            }
            let read = self.renderer.read(&self.route, &mut self.reader).await;
            if self.reader.is_signed_out() {
                return None;
            }
            let mut message = json!({});
            let is_due = self.retry_at.is_some_and(|at| at <= clock::monotonic());
            if is_due || self.version != read.version {
                let content = self.draw(read).await;
                if let Some(steps) = self.sent.update(&content.body.0) {
                    message = json!({ "title": content.full_title(), "steps": steps });
                }
            }
            if is_first || message.get("steps").is_some() {
                let version = if self.failures == 0 {
                    self.version
                } else {
                    OUTDATED
                };
                message["version"] = json!(version.to_string());
                return Some(Event::default().data(message.to_string()));
            }
        }
    }

    async fn wait_for_change(&mut self) {
        match self.retry_at {
            Some(at) => drop(tokio::time::timeout_at(at, self.reader.wait_for_change()).await),
            None => self.reader.wait_for_change().await,
        }
    }

    async fn draw(&mut self, read: PageData) -> PageContent {
        let (began, version) = (clock::monotonic(), read.version);
        let content = self.renderer.draw(&self.route, read, &self.reader).await;
        let now = clock::monotonic();
        // A page that takes longer to draw is drawn less often.
        self.pause = Some(now.saturating_duration_since(began).min(MAX_DELAY));
        self.failures = match content.lifetime {
            PageLifetime::UntilChanged => 0,
            PageLifetime::UntilRetried if version == self.version => self.failures + 1,
            PageLifetime::UntilRetried => 1,
        };
        self.version = version;
        let repeats = (1..=MAX_RETRIES).contains(&self.failures);
        self.retry_at =
            repeats.then(|| now + backoff::delay(RETRY, self.failures - 1, Duration::MAX));
        content
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use futures::StreamExt;
    use serde_json::Value;
    use windlass_api::{ObjectKey, labels};

    use super::*;
    use crate::route::{DashboardPage, Tab};
    use crate::testing::Account;

    fn snapshot(index: u64, greeting: &str) -> (&'static str, Value) {
        let settings = json!({ "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": { "name": "settings", "namespace": "web" }, "data": { "greeting": greeting } });
        let metadata = json!({
            "name": format!("web-{index}-snapshot"), "resourceVersion": "1",
            "labels": { labels::PARENT_PLACEMENT: "web", labels::RESOURCE_INDEX: index.to_string() },
            "annotations": { labels::RESOURCE_HASH: greeting, labels::NUMBER_OF_RESOURCE_SNAPSHOTS: "1" },
        });
        let object = json!({ "metadata": metadata, "spec": { "selectedResources": [settings] } });
        ("clusterresourcesnapshots", object)
    }

    fn account() -> Arc<Account> {
        let placement =
            json!({ "metadata": { "name": "web" }, "spec": { "resourceSelectors": [] } });
        Arc::new(Account::with(vec![
            ("clusterresourceplacements", placement),
            snapshot(0, "hello"),
            snapshot(1, "goodbye"),
        ]))
    }

    /// Opens a diff page whose first read fails.
    async fn failed_diff(account: &Arc<Account>) -> impl Stream<Item: Debug> + Unpin + use<> {
        account.refuse("web-1-snapshot", 503);
        let route = PageRoute::placement(&ObjectKey::cluster("web"), Tab::Diff { from: 0, to: 1 });
        let events =
            Renderer::new(ApiFilter::default()).stream_updates(route, account.viewer(), None);
        let mut events = Box::pin(events.unwrap());
        assert!(
            next(&mut events)
                .await
                .contains("No answer from the API server")
        );
        events
    }

    /// The next event within two minutes.
    async fn next(events: &mut (impl Stream<Item: Debug> + Unpin)) -> String {
        let event = tokio::time::timeout(Duration::from_secs(120), events.next()).await;
        format!("{:?}", event.ok())
    }

    #[tokio::test(start_paused = true)]
    async fn failed_read_is_retried_without_a_watch_event() {
        let account = account();
        let mut events = failed_diff(&account).await;
        account.accept();
        assert!(next(&mut events).await.contains("goodbye"));
        let before = account.requests();
        assert_eq!(next(&mut events).await, "None");
        assert_eq!(
            account.requests(),
            before,
            "a complete page is not read again"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn failing_read_stops_after_five_retries() {
        let account = account();
        let mut events = failed_diff(&account).await;
        let mut requests = Vec::new();
        for _ in 0..2 {
            let before = account.requests();
            assert_eq!(next(&mut events).await, "None");
            requests.push(account.requests() - before);
        }
        assert_eq!(requests, [10, 0], "five times both snapshots, then nothing");
    }

    #[tokio::test]
    async fn number_of_open_pages_is_limited() {
        let (renderer, viewer) = (Renderer::new(ApiFilter::default()), account().viewer());
        let open = || {
            renderer.stream_updates(
                PageRoute::to(DashboardPage::Fleet),
                Arc::clone(&viewer),
                None,
            )
        };
        let mut pages: Vec<_> = (0..=STREAMS).filter_map(|_| open()).collect();
        assert_eq!(pages.len(), STREAMS);
        pages.pop();
        assert!(open().is_some());
    }
}
