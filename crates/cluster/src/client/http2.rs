//! The HTTP/2 connections to one server.
//!
//! Requests share one connection. A second one opens only when the first has as many streams as the server allows:
//! watches never end, so a request that waited for a free stream would wait forever. hyper's own pool would wait, and
//! would open a connection for each request that arrives before the first handshake ends.

use std::error::Error;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared, WeakShared};
use h2::Reason;
use http::{Method, Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::rt::{Read, Write};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::client::{Body, DynBody};
use parking_lot::Mutex;
use tower::BoxError;

use crate::clock::{self, Instant};
use crate::error::format_error_chain;

/// A ping follows this much silence. That is less than the idle limit of common load balancers.
const PING_AFTER: Duration = Duration::from_secs(25);
/// The connection closes if the answer to a ping takes longer.
const PING_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest pause between two checks for the server's settings. hyper has no way to wait for them.
const SETTINGS_CHECK: Duration = Duration::from_millis(16);
/// The flow-control window of a connection. It is large so that an unread stream does not block the others.
const CONNECTION_WINDOW: u32 = 1 << 30;
/// If a request is cancelled after this long, and the connection was silent the whole time, it may be dead.
const SUSPECT: Duration = Duration::from_secs(1);
/// Maximum attempts for a request whose connection closes.
const ATTEMPTS: usize = 3;

pub(super) trait Stream: Read + Write + Send + Unpin {}
impl<T: Read + Write + Send + Unpin> Stream for T {}

/// A new stream to the server; none if the server has chosen HTTP/1.1.
pub(super) type DialResult = Result<Option<Box<dyn Stream>>, BoxError>;
type DialFn = Box<dyn Fn() -> BoxFuture<'static, DialResult> + Send + Sync>;
/// An attempt to connect. It returns whether the server speaks HTTP/2.
type ConnectFuture = BoxFuture<'static, Result<bool, String>>;

/// The result of [`Pool::send`].
pub(super) enum Http2SendOutcome {
    Answered(Response<Box<DynBody>>),
    /// The server speaks only HTTP/1.1, and did not get the request.
    Unsupported(Request<Body>),
}

pub(super) struct Pool {
    dial: DialFn,
    connections: Mutex<Vec<Arc<Http2Connection>>>,
    /// All requests that need a connection wait for the same attempt.
    opening: Mutex<Option<WeakShared<ConnectFuture>>>,
    is_unsupported: AtomicBool,
}

struct Http2Connection {
    sender: SendRequest<Body>,
    limit: Arc<AtomicUsize>,
    /// The reference count tracks the number of open streams.
    streams: Arc<()>,
    answers: AtomicUsize,
    /// A retired connection gets no new requests. Its streams continue.
    is_retired: AtomicBool,
}

impl Pool {
    pub(super) fn new(dial: DialFn) -> Arc<Self> {
        Arc::new(Self {
            dial,
            connections: Mutex::default(),
            opening: Mutex::default(),
            is_unsupported: AtomicBool::new(false),
        })
    }

    pub(super) async fn send(
        self: &Arc<Self>,
        mut request: Request<Body>,
    ) -> Result<Http2SendOutcome, BoxError> {
        let mut attempts = 0;
        loop {
            let Some((connection, stream)) = self.reserve_stream().await? else {
                return Ok(Http2SendOutcome::Unsupported(request));
            };
            let copy = try_clone_request(&request);
            let mut waiting = PendingResponseGuard::begin(&connection);
            let result = connection.sender.clone().try_send_request(request).await;
            waiting.since = None;
            let mut error = match result {
                Ok(response) => {
                    connection.answers.fetch_add(1, Relaxed);
                    return Ok(Http2SendOutcome::Answered(
                        response.map(|body| body_holding_stream(body, stream)),
                    ));
                }
                Err(error) => error,
            };
            // Servers and proxies close healthy connections from time to time. If a write may have been executed,
            // its caller decides.
            let is_harmless = |copy: &Request<Body>| {
                copy.method() == Method::GET || is_unprocessed(error.error())
            };
            let copy = copy.filter(is_harmless);
            attempts += 1;
            match error.take_message().or(copy) {
                Some(again) if attempts < ATTEMPTS => request = again,
                _ => return Err(error.into_error().into()),
            }
        }
    }

    /// Reserves a stream on a connection; none if the server speaks only HTTP/1.1.
    async fn reserve_stream(
        self: &Arc<Self>,
    ) -> Result<Option<(Arc<Http2Connection>, Arc<()>)>, BoxError> {
        let mut closed = 0;
        while !self.is_unsupported.load(Relaxed) {
            let opening = {
                let mut connections = self.connections.lock();
                let before = connections.len();
                connections.retain(|connection| connection.is_usable());
                if let Some(connection) = connections.iter().find(|found| found.has_free_stream()) {
                    return Ok(Some((
                        Arc::clone(connection),
                        Arc::clone(&connection.streams),
                    )));
                }
                closed += usize::from(connections.len() < before);
                if closed > ATTEMPTS {
                    return Err("the server closes each new connection".into());
                }
                self.shared_connect_attempt()
            };
            if !opening.await? {
                self.is_unsupported.store(true, Relaxed);
            }
        }
        Ok(None)
    }

    /// The attempt to connect that is under way, or a new one. It ends when no request waits for it.
    fn shared_connect_attempt(self: &Arc<Self>) -> Shared<ConnectFuture> {
        let mut current = self.opening.lock();
        if let Some(opening) = current.as_ref().and_then(WeakShared::upgrade) {
            return opening;
        }
        let pool = Arc::clone(self);
        let open = async move {
            let opened = pool
                .open_connection()
                .await
                .map_err(|error| format!("can't connect: {}", format_error_chain(&*error)));
            *pool.opening.lock() = None;
            opened
        };
        let opening = open.boxed().shared();
        *current = opening.downgrade();
        opening
    }

    async fn open_connection(&self) -> Result<bool, BoxError> {
        let Some(stream) = (self.dial)().await? else {
            return Ok(false);
        };
        let mut builder = Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_AFTER)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_max_send_streams(0)
            .initial_connection_window_size(CONNECTION_WINDOW);
        let (sender, mut task) = builder.handshake(stream).await?;
        let mut pause = Duration::from_millis(1);
        while task.current_max_send_streams() == 0 {
            if let Some(ended) = (&mut task).now_or_never() {
                ended?;
                return Err("the server has closed the connection".into());
            }
            clock::sleep(pause).await;
            pause = SETTINGS_CHECK.min(2 * pause);
        }
        let limit = Arc::new(AtomicUsize::new(task.current_max_send_streams()));
        let announced = Arc::clone(&limit);
        let task = poll_fn(move |context| {
            announced.store(task.current_max_send_streams().max(1), Relaxed);
            // Ignore the result: each request gets the connection's error itself.
            Pin::new(&mut task).poll(context).map(drop)
        });
        clock::spawn("connection", task);
        self.connections.lock().push(Arc::new(Http2Connection {
            sender,
            limit,
            streams: Arc::new(()),
            answers: AtomicUsize::new(0),
            is_retired: AtomicBool::new(false),
        }));
        Ok(true)
    }
}

impl Http2Connection {
    fn is_usable(&self) -> bool {
        !self.sender.is_closed() && !self.is_retired.load(Relaxed)
    }

    fn has_free_stream(&self) -> bool {
        Arc::strong_count(&self.streams) <= self.limit.load(Relaxed)
    }
}

/// Retires a silent connection if a request on it is cancelled. A lease renewal can't wait for the ping's timeout.
struct PendingResponseGuard<'a> {
    connection: &'a Http2Connection,
    answers: usize,
    /// When the request started to wait; none after it has ended.
    since: Option<Instant>,
}

impl<'a> PendingResponseGuard<'a> {
    fn begin(connection: &'a Http2Connection) -> Self {
        Self {
            connection,
            answers: connection.answers.load(Relaxed),
            since: Some(clock::monotonic()),
        }
    }
}

impl Drop for PendingResponseGuard<'_> {
    fn drop(&mut self) {
        let is_late = |since| clock::monotonic().saturating_duration_since(since) >= SUSPECT;
        if self.since.is_some_and(is_late) && self.connection.answers.load(Relaxed) == self.answers
        {
            self.connection.is_retired.store(true, Relaxed);
        }
    }
}

fn try_clone_request(request: &Request<Body>) -> Option<Request<Body>> {
    let mut copy = Request::new(request.body().try_clone()?);
    *copy.method_mut() = request.method().clone();
    *copy.uri_mut() = request.uri().clone();
    *copy.headers_mut() = request.headers().clone();
    Some(copy)
}

/// Whether the server has said that it did not start the request.
fn is_unprocessed(error: &hyper::Error) -> bool {
    let cause = error
        .source()
        .and_then(|cause| cause.downcast_ref::<h2::Error>());
    cause
        .filter(|cause| cause.is_remote())
        .is_some_and(|cause| {
            cause.reason() == Some(Reason::REFUSED_STREAM)
                || (cause.is_go_away() && cause.reason() == Some(Reason::NO_ERROR))
        })
}

/// A body that keeps its stream reserved until it is dropped.
fn body_holding_stream(body: Incoming, stream: Arc<()>) -> Box<DynBody> {
    Box::new(body.map_err(move |error| {
        let _held = &stream;
        BoxError::from(error)
    }))
}

#[cfg(test)]
mod tests;
