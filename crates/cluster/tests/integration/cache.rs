//! Tests the cache with a server for lists and watches, in virtual time.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::core::{ApiResource, DynamicObject, PartialObjectMeta};
use kube::runtime::watcher;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_cluster::cache::Similar;
use windlass_cluster::{Cache, CacheOptions, clock};

use crate::common;
use crate::common::kind::{Fixture, Kind};

fn decode(object: Value) -> ConfigMap {
    serde_json::from_value(object).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_packed_cache_reports_each_object_of_a_paged_list_once() {
    let (kind, names) = (Kind::default(), ["a", "b", "c", "d", "e"]);
    for name in names {
        kind.put(name, name);
    }
    let mut f = Fixture::start_with(&kind, Some(Similar::ByKey));
    for name in names {
        assert_eq!(f.next().await, format!("add n/{name} initially"));
    }
    f.watching().await;
    assert!(f.quiet() && f.cache.is_synced());
    assert_eq!(f.cache.len(), names.len());
    kind.delete("a");
    assert_eq!(f.next().await, "delete n/a");
}

#[tokio::test(start_paused = true)]
async fn watch_starts_at_the_version_of_the_paged_list() {
    let kind = Kind::default();
    for name in ["a", "b", "c", "d", "e"] {
        kind.put(name, name);
    }
    let mut f = Fixture::start(&kind);
    // Several tasks can wait at the same time, and all are woken.
    let waiters: Vec<_> = (0..5)
        .map(|_| {
            let cache = f.cache.clone();
            clock::spawn("test", async move { cache.wait_synced().await })
        })
        .collect();
    for waiter in waiters {
        waiter.await.unwrap();
    }
    assert_eq!((f.cache.len(), f.kind.lists()), (5, 3));
    for name in ["a", "b", "c", "d", "e"] {
        assert_eq!(f.next().await, format!("add n/{name} initially"));
    }
    f.watching().await;
    kind.put("a", "a");
    assert_eq!(f.next().await, "change n/a");
    kind.put("f", "f");
    assert_eq!(f.next().await, "add n/f");
    kind.delete("b");
    assert_eq!(f.next().await, "delete n/b");
    assert_eq!(f.cache.in_namespace("n").len(), 5);
    let a = f.cache.get(&ObjectKey::namespaced("n", "a")).unwrap();
    assert!(a.metadata.managed_fields.is_none());
    assert_eq!(kind.state.lock().unwrap().watch_versions, ["5"]);
}

#[tokio::test(start_paused = true)]
async fn watch_event_for_our_own_write_is_not_reported_again() {
    let kind = Kind::default();
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    f.watching().await;
    let answer = kind.put("a", "a");
    f.cache.observe(decode(answer));
    assert_eq!(f.cache.len(), 1);
    kind.put("b", "b");
    assert_eq!(
        (f.next().await, f.next().await),
        ("add n/a".into(), "add n/b".into())
    );
    assert!(f.quiet());
}

/// Forces another list, and adds a write of ours after the list has started and before it is complete.
async fn write_during_a_list(f: &mut Fixture, ours: ConfigMap) {
    f.watching().await;
    let cache = f.cache.clone();
    *f.kind.during_list.lock().unwrap() = Some(Box::new(move || cache.observe(ours)));
    f.kind.expire();
    assert_eq!(f.next().await, "add n/ours");
    f.watching().await;
}

fn ours(version: &str) -> ConfigMap {
    decode(
        json!({"metadata": {"name": "ours", "namespace": "n", "uid": "ours", "resourceVersion": version}}),
    )
}

#[tokio::test(start_paused = true)]
async fn own_write_missing_from_list_and_watch_causes_a_relist() {
    let kind = Kind::default();
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    // Another client deletes the object before the list is made, and the watch starts after the deletion.
    write_during_a_list(&mut f, ours("9")).await;
    assert_eq!((f.cache.len(), f.kind.lists()), (1, 2));
    let began = clock::monotonic();
    assert_eq!(f.next().await, "delete n/ours");
    assert_eq!(f.kind.lists(), 3);
    let took = clock::monotonic() - began;
    assert!(
        took > Duration::from_secs(9) && took < Duration::from_secs(12),
        "{took:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn own_write_confirmed_by_the_watch_causes_no_relist() {
    let kind = Kind::default();
    let mut f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    write_during_a_list(&mut f, ours("1")).await;
    kind.put("ours", "ours");
    clock::sleep(Duration::from_secs(60)).await;
    assert_eq!((f.cache.len(), f.kind.lists()), (1, 2));
    assert!(f.quiet(), "the echo is no change");
}

#[tokio::test(start_paused = true)]
async fn cache_supports_metadata_only_and_dynamic_objects() {
    let kind = Kind::default();
    kind.put("a", "a");
    let of = kind.clone();
    let (client, log) = common::server(move |seen| of.answer(seen));
    let resource = ApiResource::erase::<ConfigMap>(&());

    let metadata = Cache::start_metadata(
        "metadata",
        &client,
        &resource,
        Some("n"),
        watcher::Config::default().labels("x=y"),
        CacheOptions::default(),
    );
    metadata.wait_synced().await;
    let seen = log.lock().unwrap()[0].clone();
    assert_eq!(seen.path, "/api/v1/namespaces/n/configmaps");
    assert!(
        seen.accept.contains("as=PartialObjectMetadataList"),
        "{}",
        seen.accept
    );
    assert!(seen.query.contains("labelSelector=x%3Dy"), "{}", seen.query);
    assert_eq!(metadata.list()[0].name_any(), "a");

    let dynamic: Cache<DynamicObject> = Cache::start(
        "dynamic",
        Api::all_with(client.clone(), &resource),
        watcher::Config::default(),
        CacheOptions::default(),
    );
    dynamic.wait_synced().await;
    assert_eq!(dynamic.list()[0].data["data"]["version"], "1");

    let typed: Cache<PartialObjectMeta<ConfigMap>> = Cache::start(
        "typed",
        Api::all(client),
        watcher::Config::default(),
        CacheOptions::default(),
    );
    typed.wait_synced().await;
    assert_eq!(typed.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn stopped_cache_sends_no_requests_and_keeps_its_objects() {
    let kind = Kind::default();
    kind.put("a", "a");
    let f = Fixture::start(&kind);
    f.cache.wait_synced().await;
    f.watching().await;
    f.cache.stop();
    kind.cut();
    clock::sleep(Duration::from_secs(3600)).await;
    assert_eq!((f.kind.lists(), f.cache.len()), (1, 1));
    assert_eq!(kind.state.lock().unwrap().watch_versions.len(), 1);
}
