//! Tests the cache with a server that expires versions, rejects requests, breaks down, is restored from a backup, or
//! has unreadable objects; in virtual time.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, clock};

use crate::common::kind::{Fixture, Kind};

#[tokio::test(start_paused = true)]
async fn expired_watch_relists_and_reports_only_changes() {
    let kind = Kind::default();
    for name in ["a", "b", "c"] {
        kind.put(name, name);
    }
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    f.watching().await;
    while !f.quiet() {}

    kind.expire();
    kind.put("b", "b");
    kind.delete("c");
    kind.put("c", "another");
    kind.delete("a");
    let mut told = vec![f.next().await, f.next().await, f.next().await];
    told.sort();
    assert_eq!(told, ["change n/b", "change n/c", "delete n/a"]);
    assert!(f.quiet());
    assert_eq!(f.cache.last_error(), None);
}

#[tokio::test(start_paused = true)]
async fn broken_watch_resumes_from_its_last_version() {
    let kind = Kind::default();
    kind.put("a", "a");
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    f.watching().await;
    f.next().await;
    kind.put("b", "b");
    assert_eq!(f.next().await, "add n/b");
    kind.cut();
    f.watching().await;
    kind.put("c", "c");
    assert_eq!(f.next().await, "add n/c");
    assert_eq!((f.kind.lists(), f.kind.probes()), (1, 1));
    assert_eq!(kind.state.lock().unwrap().watch_versions, ["1", "2"]);
}

#[tokio::test(start_paused = true)]
async fn normal_watch_timeout_restarts_the_watch_without_other_requests() {
    let kind = Kind::default();
    kind.put("a", "a");
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    for _ in 0..3 {
        f.watching().await;
        clock::sleep(Duration::from_secs(290)).await;
        kind.cut();
    }
    f.watching().await;
    assert_eq!((f.kind.lists(), f.kind.probes()), (1, 0));
    assert_eq!(kind.state.lock().unwrap().watch_versions, ["1"; 4]);
    f.next().await;
    assert!(f.quiet());
}

#[tokio::test(start_paused = true)]
async fn watch_that_outlives_its_timeout_causes_a_relist() {
    let kind = Kind::default();
    kind.put("a", "a");
    let mut f = Fixture::start(&kind);
    f.next().await;
    f.watching().await;
    // The connection is dead: nothing arrives, and it never closes.
    let dead = std::mem::take(&mut kind.state.lock().unwrap().watches);
    kind.put("b", "b");
    let began = clock::monotonic();
    assert_eq!(f.next().await, "add n/b");
    assert!(clock::monotonic() - began < Duration::from_secs(300));
    assert_eq!(f.kind.lists(), 2);
    drop(dead);
}

#[tokio::test(start_paused = true)]
async fn a_server_restored_from_a_backup_is_listed_again() {
    let kind = Kind::default();
    kind.put("a", "a");
    kind.put("b", "b");
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    f.watching().await;
    let backup = kind.back_up();
    kind.put("a", "a");
    kind.delete("b");
    kind.put("c", "c");
    for _ in 0..5 {
        f.next().await;
    }

    kind.restore(backup);
    let mut told = vec![f.next().await, f.next().await, f.next().await];
    told.sort();
    assert_eq!(told, ["add n/b", "change n/a", "delete n/c"]);
    f.watching().await;
    // This write reuses a version from before the restore.
    kind.put("d", "d");
    assert_eq!(f.next().await, "add n/d");
    assert_eq!((f.kind.lists(), f.kind.probes()), (2, 1));
}

#[tokio::test(start_paused = true)]
async fn outage_causes_a_relist_even_if_the_server_version_is_higher() {
    for seconds in [1, 2, 4] {
        let kind = Kind::default();
        kind.put("a", "a");
        let mut f = Fixture::start(&kind);
        f.next().await;
        f.watching().await;
        let backup = kind.back_up();
        kind.put("b", "b");
        assert_eq!(f.next().await, "add n/b");

        kind.break_down(503);
        clock::sleep(Duration::from_secs(seconds)).await;
        kind.restore(backup);
        for _ in 0..5 {
            kind.put("a", "a");
        }
        kind.recover();
        f.watching().await;
        assert_eq!(f.kind.lists(), 2, "after an outage of {seconds} s");
        let mut told = vec![f.next().await, f.next().await];
        told.sort();
        assert_eq!(told, ["change n/a", "delete n/b"]);
    }
}

#[tokio::test(start_paused = true)]
async fn cache_recovers_soon_after_an_outage_ends() {
    for (code, seconds) in [(500, 12), (503, 60), (429, 12)] {
        let kind = Kind::default();
        kind.put("a", "a");
        let mut f = Fixture::start(&kind);
        f.next().await;
        f.watching().await;
        let log = f.cache.clone();
        kind.break_down(code);
        clock::sleep(Duration::from_secs(seconds)).await;
        assert_eq!(log.last_error().as_deref(), Some("out of order"));
        assert_eq!(f.cache.len(), 1);
        kind.recover();
        let began = clock::monotonic();
        kind.put("b", "b");
        assert_eq!(f.next().await, "add n/b");
        let took = clock::monotonic() - began;
        assert!(
            took.as_secs_f64() < 0.33 * seconds as f64 + 1.0,
            "{code}: {took:?}"
        );
        f.watching().await;
        assert_eq!(log.last_error(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn unreadable_object_does_not_affect_other_objects() {
    let kind = Kind::default();
    kind.put("a", "a");
    kind.put_unreadable("b", "b");
    kind.put("c", "c");
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    assert_eq!(
        (f.next().await, f.next().await),
        ("add n/a initially".into(), "add n/c initially".into())
    );
    assert_eq!(f.cache.last_error(), None);
    let unreadable = |f: &Fixture| -> Vec<String> {
        let all = f.cache.unreadable();
        all.iter()
            .map(|found| format!("{} {}: {}", found.resource, found.key, found.error))
            .collect()
    };
    let error = |name: &str| {
        format!("configmaps n/{name}: data.later: invalid type: integer `1`, expected a string")
    };
    assert_eq!(unreadable(&f), [error("b")]);

    // An object that was readable before keeps that state, whether a watch or a list finds the problem.
    f.watching().await;
    kind.put_unreadable("a", "a");
    kind.put("c", "c");
    assert_eq!(f.next().await, "change n/c");
    kind.expire();
    kind.put("d", "d");
    assert_eq!(f.next().await, "add n/d");
    assert_eq!(unreadable(&f), [error("a"), error("b")]);
    let a = ObjectKey::namespaced("n", "a");
    assert_eq!(
        f.cache.get(&a).unwrap().data.as_ref().unwrap()["version"],
        "1"
    );
    assert!(f.cache.is_unreadable(&a));

    // Fixing or deleting an object clears its error.
    f.watching().await;
    kind.put("a", "a");
    assert_eq!(f.next().await, "change n/a");
    kind.put("b", "b");
    assert_eq!(f.next().await, "add n/b");
    assert_eq!(unreadable(&f), [""; 0]);
    kind.put_unreadable("b", "b");
    kind.delete("b");
    assert_eq!(f.next().await, "delete n/b");
    assert_eq!(unreadable(&f), [""; 0]);
    assert!(f.quiet());
}

#[tokio::test(start_paused = true)]
async fn watch_rejected_as_expired_causes_a_relist() {
    let kind = Kind::default();
    kind.put("a", "a");
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    f.watching().await;
    f.next().await;
    kind.state.lock().unwrap().refuse_watches = vec![(410, "Expired")];
    kind.cut();
    kind.put("b", "b");
    assert_eq!(f.next().await, "add n/b");
    assert_eq!(f.kind.lists(), 2);
}

#[tokio::test(start_paused = true)]
async fn failed_list_is_retried_and_its_error_is_reported() {
    let kind = Kind::default();
    kind.put("a", "a");
    kind.state.lock().unwrap().refuse_lists = vec![
        (404, "NotFound"),
        (403, "Forbidden"),
        (403, "Forbidden"),
        (401, "Unauthorized"),
        (500, ""),
    ];
    let mut f = Fixture::start(&kind);
    let mut failures = Vec::new();
    while !f.cache.is_synced() {
        if let Some(failure) = f.cache.failure()
            && failures.last() != Some(&failure)
        {
            failures.push(failure);
        }
        clock::sleep(Duration::from_millis(50)).await;
    }
    let now = || "not now".to_owned();
    let expected = [
        ApiError::NotFound(now()),
        ApiError::Rejected(now()),
        ApiError::Unauthorized(now()),
        ApiError::transient("not now"),
    ];
    assert_eq!(failures, expected);
    assert_eq!(f.next().await, "add n/a initially");
    assert_eq!(f.cache.last_error(), None);
}

#[tokio::test(start_paused = true)]
async fn failed_watch_keeps_objects_and_clears_its_error_on_recovery() {
    let kind = Kind::default();
    kind.put("a", "a");
    let f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    f.watching().await;
    kind.state.lock().unwrap().refuse_watches = vec![(403, "Forbidden"); 3];
    kind.cut();
    while f.cache.last_error().is_none() {
        clock::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(f.cache.last_error().unwrap(), "refused: not now");
    while f.cache.last_error().is_some() {
        clock::sleep(Duration::from_millis(10)).await;
    }
    f.watching().await;
    assert_eq!(f.cache.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_throttled_watch_resumes_without_a_list() {
    const THROTTLED: (u16, &str) = (429, "TooManyRequests");
    for (watches, probes) in [(3, 0), (0, 3), (2, 2)] {
        let kind = Kind::default();
        kind.put("a", "a");
        let mut f = Fixture::start(&kind);
        f.next().await;
        f.watching().await;
        kind.state.lock().unwrap().refuse_watches = vec![THROTTLED; watches];
        kind.state.lock().unwrap().refuse_lists = vec![THROTTLED; probes];
        kind.cut();
        kind.put("b", "b");
        assert_eq!(f.next().await, "add n/b");
        assert_eq!(f.kind.lists(), 1, "{watches} watches, {probes} probes");
        assert_eq!(f.cache.last_error(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_during_throttling_is_noticed() {
    let kind = Kind::default();
    let backup = kind.back_up();
    kind.put("a", "a");
    let mut f = Fixture::start(&kind);
    f.next().await;
    f.watching().await;
    kind.break_down(429);
    clock::sleep(Duration::from_secs(20)).await;
    kind.restore(backup);
    kind.recover();
    assert_eq!(f.next().await, "delete n/a");
}
