//! Checks and feeds over virtual time, with an API server that has no objects.

use std::convert::Infallible;
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};

use http::Response;
use kube::client::Body;
use serde_json::json;
use windlass_api::member::MemberCluster;

use super::super::model::testing::cluster;
use super::*;

/// The API server's side of one user.
#[derive(Default)]
struct Account {
    /// The status code of a refusal; 0 if there is none.
    refusal: AtomicU16,
    requests: AtomicUsize,
}

impl Account {
    fn reader(self: &Arc<Self>, feeds: &Arc<Feeds>) -> Reader {
        let account = Arc::clone(self);
        let service = tower::service_fn(move |request: http::Request<Body>| {
            account.requests.fetch_add(1, Ordering::SeqCst);
            let refusal = account.refusal.load(Ordering::SeqCst);
            async move {
                let (code, body) = match refusal {
                    0 if request.uri().to_string().contains("watch=true") => {
                        std::future::pending().await
                    }
                    0 => (
                        200,
                        json!({ "metadata": { "resourceVersion": "1" }, "items": [] }),
                    ),
                    code => (
                        code,
                        json!({ "code": code, "message": "this names the user" }),
                    ),
                };
                let body = Body::from(body.to_string().into_bytes());
                Ok::<_, Infallible>(Response::builder().status(code).body(body).unwrap())
            }
        });
        let viewer = Viewer {
            client: Client::new(service, "default"),
            credentials: Credentials::Header,
            namespace: None,
            form_token: String::new(),
        };
        Reader::new(Arc::clone(feeds), Arc::new(viewer))
    }
}

/// Adds a cluster as a watch would, and waits until the reader learns of it.
async fn change(reader: &mut Reader, cache: &Cache<MemberCluster>, name: &str) {
    reader.begin().await;
    cache.observe(Arc::unwrap_or_clone(cluster(name, &json!({}), "")));
    reader.changed().await;
}

#[tokio::test(start_paused = true)]
async fn a_revoked_permission_ends_updates_within_a_minute() {
    for (code, is_signed_out) in [(403, false), (401, true)] {
        let account = Arc::new(Account::default());
        let mut reader = account.reader(&Feeds::new());
        let cache = reader.all::<MemberCluster>().await.unwrap();
        change(&mut reader, &cache, "a").await;
        clock::sleep(TICKS).await;
        assert_eq!(reader.all::<MemberCluster>().await.unwrap().len(), 1);

        account.refusal.store(code, Ordering::SeqCst);
        let before = account.requests.load(Ordering::SeqCst);
        clock::sleep(CONFIRMED_FOR).await;
        reader.begin().await;
        assert!(
            reader.all::<MemberCluster>().await.is_ok(),
            "nothing new is shown"
        );
        assert_eq!(
            account.requests.load(Ordering::SeqCst),
            before,
            "an idle page sends nothing"
        );

        change(&mut reader, &cache, "b").await;
        assert!(reader.all::<MemberCluster>().await.is_err());
        assert_eq!(reader.is_signed_out(), is_signed_out);
    }
}

/// Enough virtual time for feeds to report what has happened.
const TICKS: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn users_share_a_feed_until_it_is_abandoned() {
    let feeds = Feeds::new();
    let requests_of_a_new_user = async || {
        let account = Arc::new(Account::default());
        account.reader(&feeds).all::<MemberCluster>().await.unwrap();
        account.requests.load(Ordering::SeqCst)
    };
    assert!(
        requests_of_a_new_user().await >= 2,
        "the check, and the feed's list"
    );
    clock::sleep(Duration::from_secs(119)).await;
    assert_eq!(requests_of_a_new_user().await, 1, "only the check");

    let stranger = Arc::new(Account::default());
    stranger.refusal.store(403, Ordering::SeqCst);
    let refused = stranger.reader(&feeds).all::<MemberCluster>().await;
    assert!(matches!(refused, Err(Problem::Forbidden { .. })));

    clock::sleep(Duration::from_secs(121)).await;
    assert!(requests_of_a_new_user().await >= 2, "a new feed");
}
