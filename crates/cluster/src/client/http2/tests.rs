//! Tests the pool against a server in memory, in virtual time.

use std::convert::Infallible;

use futures::future::join_all;
use hyper_util::rt::TokioIo;
use tokio::io::{copy_bidirectional, duplex};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::*;

/// A server whose answers never end, like watches.
#[derive(Default)]
struct Server {
    connections: AtomicUsize,
    /// Makes the open connections drop all data without closing.
    silence: Notify,
    /// Closes the open connections.
    cut: Notify,
}

impl Server {
    fn with_streams(streams: u32) -> (Arc<Self>, Arc<Pool>) {
        let server = Arc::new(Self::default());
        let dialed = Arc::clone(&server);
        let dial = move || Arc::clone(&dialed).accept(streams).boxed();
        (server, Pool::new(Box::new(dial)))
    }

    async fn accept(self: Arc<Self>, streams: u32) -> DialResult {
        self.connections.fetch_add(1, Relaxed);
        clock::sleep(Duration::from_millis(10)).await;
        let ((client, mut near), (mut far, server)) = (duplex(1 << 16), duplex(1 << 16));
        clock::spawn("network", async move {
            tokio::select! {
                biased;
                () = self.silence.notified() => std::future::pending().await,
                () = self.cut.notified() => (),
                _ = copy_bidirectional(&mut near, &mut far) => (),
            }
        });
        let endless = hyper::service::service_fn(|_| async {
            let events = futures::stream::pending::<Result<String, Infallible>>();
            Ok::<_, Infallible>(Response::new(axum::body::Body::from_stream(events)))
        });
        let serve = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
            .max_concurrent_streams(streams)
            .serve_connection(TokioIo::new(server), endless);
        clock::spawn("server", serve.map(drop));
        Ok(Some(Box::new(TokioIo::new(client))))
    }

    fn connections(&self) -> usize {
        self.connections.load(Relaxed)
    }
}

fn request() -> Request<Body> {
    Request::get("https://127.0.0.1/api")
        .body(Body::empty())
        .unwrap()
}

async fn watch(pool: &Arc<Pool>) -> Box<DynBody> {
    match pool.send(request()).await.unwrap() {
        Http2SendOutcome::Answered(response) => response.into_body(),
        Http2SendOutcome::Unsupported(_) => panic!("the server speaks HTTP/2"),
    }
}

#[tokio::test(start_paused = true)]
async fn parallel_watches_share_a_connection_until_it_is_full() {
    for (watches, connections) in [(1, 1), (100, 1), (101, 2), (250, 3)] {
        let (server, pool) = Server::with_streams(100);
        let _open = join_all((0..watches).map(|_| watch(&pool))).await;
        assert_eq!(server.connections(), connections, "{watches} watches");
    }
}

#[tokio::test(start_paused = true)]
async fn pool_respects_the_servers_stream_limit() {
    let (server, pool) = Server::with_streams(5);
    let _open = timeout(SUSPECT, join_all((0..11).map(|_| watch(&pool))))
        .await
        .unwrap();
    assert_eq!(server.connections(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_finished_request_frees_its_stream() {
    let (server, pool) = Server::with_streams(100);
    for _ in 0..150 {
        drop(watch(&pool).await);
        clock::sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(server.connections(), 1);
}

#[tokio::test(start_paused = true)]
async fn idle_watch_stays_open_but_dead_connection_fails_within_45_seconds() {
    let (server, pool) = Server::with_streams(100);
    let mut events = watch(&pool).await;
    assert!(
        timeout(Duration::from_secs(201), events.frame())
            .await
            .is_err()
    );
    server.silence.notify_waiters();
    let end = timeout(Duration::from_secs(45), events.frame())
        .await
        .unwrap();
    assert!(end.unwrap().is_err());
    watch(&pool).await;
    assert_eq!(server.connections(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_request_after_a_timeout_uses_a_new_connection() {
    let (server, pool) = Server::with_streams(100);
    watch(&pool).await;
    server.silence.notify_waiters();
    assert!(timeout(2 * SUSPECT, watch(&pool)).await.is_err());
    timeout(SUSPECT, watch(&pool)).await.unwrap();
    assert_eq!(server.connections(), 2);
}

#[tokio::test(start_paused = true)]
async fn read_is_retried_if_its_connection_closes() {
    let (server, pool) = Server::with_streams(100);
    watch(&pool).await;
    server.cut.notify_waiters();
    watch(&pool).await;
    assert_eq!(server.connections(), 2);
}

#[tokio::test(start_paused = true)]
async fn waiting_requests_share_a_failed_attempt_to_connect() {
    let attempts = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&attempts);
    let pool = Pool::new(Box::new(move || {
        counted.fetch_add(1, Relaxed);
        clock::sleep(SUSPECT)
            .map(|()| Err("refused".into()))
            .boxed()
    }));
    for expected in [1, 2] {
        for result in join_all((0..5).map(|_| pool.send(request()))).await {
            assert_eq!(result.err().unwrap().to_string(), "can't connect: refused");
        }
        assert_eq!(attempts.load(Relaxed), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn missing_http2_support_is_remembered() {
    let attempts = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&attempts);
    let pool = Pool::new(Box::new(move || {
        counted.fetch_add(1, Relaxed);
        async { Ok(None) }.boxed()
    }));
    for _ in 0..2 {
        assert!(matches!(
            pool.send(request()).await,
            Ok(Http2SendOutcome::Unsupported(_))
        ));
    }
    assert_eq!(attempts.load(Relaxed), 1);
}
