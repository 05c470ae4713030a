//! Tests permission checks and feeds in virtual time, with an API server that has no objects.

use serde_json::json;
use windlass_api::member::MemberCluster;

use super::*;
use crate::model::testing::cluster;
use crate::testing::Account;

fn reader(account: &Arc<Account>, feeds: &Arc<Feeds>) -> FeedReader {
    FeedReader::new(Arc::clone(feeds), account.viewer())
}

/// Adds a cluster as a watch would, and waits until the reader learns of it.
async fn change(reader: &mut FeedReader, cache: &Cache<MemberCluster>, name: &str) {
    reader.begin_reads().await;
    cache.observe(Arc::unwrap_or_clone(cluster(name, &json!({}), "")));
    reader.wait_for_change().await;
}

#[tokio::test(start_paused = true)]
async fn a_revoked_permission_ends_updates_within_a_minute() {
    for (code, is_signed_out) in [(403, false), (401, true)] {
        let account = Arc::new(Account::default());
        let mut reader = reader(&account, &Feeds::new());
        let cache = reader.read_all::<MemberCluster>().await.unwrap();
        change(&mut reader, &cache, "a").await;
        clock::sleep(TICKS).await;
        assert_eq!(reader.read_all::<MemberCluster>().await.unwrap().len(), 1);

        account.refuse("", code);
        let before = account.requests();
        clock::sleep(CONFIRMED_FOR).await;
        reader.begin_reads().await;
        assert!(
            reader.read_all::<MemberCluster>().await.is_ok(),
            "nothing new is shown"
        );
        assert_eq!(account.requests(), before, "an idle page sends nothing");

        change(&mut reader, &cache, "b").await;
        assert!(reader.read_all::<MemberCluster>().await.is_err());
        assert_eq!(reader.is_signed_out(), is_signed_out);
    }
}

/// Enough virtual time for feeds to publish their changes.
const TICKS: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn viewers_share_a_watch_until_the_last_one_leaves() {
    let feeds = Feeds::new();
    let requests_of_a_new_user = async || {
        let account = Arc::new(Account::default());
        reader(&account, &feeds)
            .read_all::<MemberCluster>()
            .await
            .unwrap();
        account.requests()
    };
    assert!(
        requests_of_a_new_user().await >= 2,
        "the check, and the feed's list"
    );
    clock::sleep(Duration::from_secs(119)).await;
    assert_eq!(requests_of_a_new_user().await, 1, "only the check");

    let stranger = Arc::new(Account::default());
    stranger.refuse("", 403);
    let refused = reader(&stranger, &feeds).read_all::<MemberCluster>().await;
    assert!(matches!(refused, Err(Problem::Forbidden { .. })));

    clock::sleep(Duration::from_secs(121)).await;
    assert!(requests_of_a_new_user().await >= 2, "a new feed");
}

/// Reads as an open page does, until it shows clusters or this much time has passed.
async fn follow(reader: &mut FeedReader, limit: Duration) -> Option<Cache<MemberCluster>> {
    let page = async {
        loop {
            reader.begin_reads().await;
            match reader.read_all::<MemberCluster>().await {
                Ok(cache) => return cache,
                Err(_) => reader.wait_for_change().await,
            }
        }
    };
    tokio::time::timeout(limit, page).await.ok()
}

#[tokio::test(start_paused = true)]
async fn page_recovers_after_temporary_api_errors() {
    for (code, seconds) in [(403, 1), (403, 100), (404, 5), (503, 600)] {
        let account = Arc::new(Account::default());
        let mut reader = reader(&account, &Feeds::new());
        let cache = follow(&mut reader, TICKS).await.unwrap();
        clock::sleep(CONFIRMED_FOR).await;

        account.refuse("", code);
        change(&mut reader, &cache, "a").await;
        clock::sleep(TICKS).await;
        let refused = follow(&mut reader, Duration::from_secs(seconds)).await;
        assert!(refused.is_none(), "{code}");

        account.accept();
        let shown = follow(&mut reader, Duration::from_secs(seconds) + RETRY).await;
        assert!(shown.is_some(), "{code} for {seconds} s");
    }
}

#[tokio::test(start_paused = true)]
async fn denied_permission_check_has_limited_retries() {
    let account = Arc::new(Account::default());
    account.refuse("", 403);
    let mut reader = reader(&account, &Feeds::new());
    assert!(follow(&mut reader, Duration::from_hours(1)).await.is_none());
    assert_eq!(account.requests(), 14, "7 for the lease, 7 for clusters");
}

#[tokio::test(start_paused = true)]
async fn page_waits_only_briefly_for_optional_lists() {
    let mut account = Account::default();
    account.latency = Duration::from_millis(500);
    let mut reader = reader(&Arc::new(account), &Feeds::new());
    let early = reader.read_scoped_or_loading::<Placement>("").await;
    assert!(matches!(early, Err(Problem::Loading(_))));
    assert!(
        reader.read_all::<MemberCluster>().await.is_ok(),
        "the page still waits for other kinds"
    );
    assert!(reader.read_scoped_or_loading::<Placement>("").await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn every_unreadable_object_is_named_and_the_rest_is_listed() {
    let names: Vec<String> = (0..MAX_UNREADABLE_NOTICES + 2)
        .map(|at| format!("later-{at}"))
        .collect();
    let later = |name| json!({"metadata": {"name": name}, "spec": {"identity": 1}});
    let readable = json!(*cluster("east", &json!({}), ""));
    let objects = names.iter().map(later).chain([readable]);
    let objects = objects.map(|object| ("memberclusters", object));
    let account = Arc::new(Account::with(objects.collect()));
    let mut reader = reader(&account, &Feeds::new());
    assert_eq!(reader.read_all::<MemberCluster>().await.unwrap().len(), 1);
    let notices = format!("{:?}", reader.notices());
    assert!(names.iter().all(|name| notices.contains(name)), "{notices}");
}
