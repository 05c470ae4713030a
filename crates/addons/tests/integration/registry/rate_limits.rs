//! Tests how reads respect the rate limits of a registry.

use serde_json::json;
use windlass_addons::catalogue::InUse;
use windlass_addons::oci::KnownTags;

use super::double::{Double, Reply, limits};
use super::{read, read_with, web};

#[tokio::test]
async fn rate_limit_response_stops_further_manifest_requests() {
    let double = Double::start().await;
    double
        .held()
        .tag_all("web", (0..60).map(|at| format!("1.0.{at}")));
    double.hook(|seen| {
        let manifest = seen.path.contains("/manifests/");
        manifest.then(|| Reply::error(429, "TOOMANYREQUESTS"))
    });
    let reading = read(&double.source("web", None)).await.unwrap();
    assert_eq!(reading.pending.number, 60);
    // Only requests that were in flight at the first 429 reach the registry.
    assert!(double.count("GET", "/manifests/") <= 16);
}

/// A rate limit applies to the whole registry, so it also blocks other sources.
#[tokio::test]
async fn retry_after_blocks_all_sources_of_the_registry() {
    let double = Double::start().await;
    double.held().push("web", "1.0.0", &json!({}));
    double.held().push("api", "1.0.0", &json!({}));
    double.hook(|seen| {
        let manifest = seen.path.contains("/manifests/");
        manifest.then(|| Reply::error(429, "TOOMANYREQUESTS").with("retry-after", "900"))
    });
    let reading = read(&double.source("web", None)).await.unwrap();
    let wait = reading.pending.cause.and_then(|cause| cause.retry_after());
    assert_eq!(
        (reading.pending.number, wait.map(|wait| wait.as_secs())),
        (1, Some(900))
    );
    double.asked();
    let refused = read(&double.source("api", None)).await.unwrap_err();
    let wait = refused.retry_after().unwrap().as_secs();
    assert!((800..=900).contains(&wait), "{refused}");
    assert_eq!(double.asked(), [""; 0]);
}

#[tokio::test]
async fn pull_limited_registry_is_asked_only_for_digests_of_old_versions() {
    let double = Double::start().await;
    for at in 0..60 {
        double
            .held()
            .push("web", &format!("1.0.{at}"), &json!({"appVersion": "1"}));
    }
    let digests = double.held().tags["web"].clone();
    let blobs = double.held().blobs.clone();
    double.hook(move |seen| {
        let (_, tag) = seen.path.split_once("/manifests/")?;
        let digest = &digests[tag];
        let body = if seen.method == "HEAD" {
            Vec::new()
        } else {
            blobs[digest].clone()
        };
        let reply = Reply::of(200, body).with("docker-content-digest", digest);
        Some(reply.with("ratelimit-limit", "100;w=21600"))
    });
    let in_use = InUse::from([("web".to_owned(), vec!["1.0.3".to_owned()])]);
    let reading = read_with(
        &double.source("web", None),
        &in_use,
        &KnownTags::new(),
        &limits(),
    )
    .await
    .unwrap();
    let versions = &web(&reading).versions;
    assert_eq!((versions.len(), reading.pending.number), (60, 0));
    assert!(versions.iter().all(|version| version.digest.is_some()));
    // Allow the ten newest versions, the one in use, and the requests in flight at the first response.
    assert!(double.count("GET", "/manifests/") <= 11 + 8);
    assert!(
        versions
            .iter()
            .any(|v| v.version == "1.0.3" && v.app_version.is_some())
    );
}
