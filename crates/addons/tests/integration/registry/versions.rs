//! Tests how a tag is resolved to a version and its metadata.

use serde_json::{Value, json};
use windlass_addons::Fault;
use windlass_addons::catalogue::InUse;
use windlass_addons::oci::{KnownTags, Limits};
use windlass_api::addon::ChartVersion;
use windlass_api::addon::chart::Unavailable;

use super::double::{self, Double, Reply, limits};
use super::{known, read, read_with, unavailable, web};

#[tokio::test]
async fn version_metadata_comes_from_manifest_and_chart_yaml() {
    let double = Double::start().await;
    double
        .held()
        .push("web", "1.0.0", &json!({"description": "old"}));
    let digest = double.held().push(
        "web",
        "1.1.0",
        &json!({"description": "A web server", "appVersion": "1.27", "kubeVersion": ">=1.28",
            "deprecated": true, "type": "library"}),
    );
    let reading = read(&double.source("web", None)).await.unwrap();
    assert_eq!(web(&reading).description.as_deref(), Some("A web server"));
    let expected = ChartVersion {
        version: "1.1.0".to_owned(),
        digest: Some(digest),
        created: web(&reading).versions[0].created.clone(),
        app_version: Some("1.27".to_owned()),
        kube_version: Some(">=1.28".to_owned()),
        deprecated: Some(true),
        library: Some(true),
        ..ChartVersion::default()
    };
    assert_eq!(web(&reading).versions[0], expected);
    assert_eq!(
        expected.created.unwrap().0.to_string(),
        "2026-01-02T03:04:05Z"
    );
}

#[tokio::test]
async fn non_chart_artifacts_are_marked_as_unsupported() {
    let double = Double::start().await;
    {
        let mut held = double.held();
        let chart = held.chart(&json!({}), double::archive_of("x"));
        let with = |path: &str, value: Value| {
            let mut changed = chart.clone();
            *changed.pointer_mut(path).unwrap() = value;
            changed
        };
        held.manifest("web", "1.0.0", &chart);
        held.manifest("web", "2.0.0", &json!({"manifests": []}));
        let config = with(
            "/config/mediaType",
            json!("application/vnd.oci.image.config.v1+json"),
        );
        held.manifest("web", "3.0.0", &config);
        held.manifest("web", "4.0.0", &with("/layers", json!([])));
        held.manifest("web", "5.0.0", &json!("nonsense"));
        held.manifest(
            "web",
            "6.0.0",
            &with("/layers/0/mediaType", json!("application/tar+gzip")),
        );
    }
    let odd = Some(Unavailable::UnsupportedMediaType);
    let expected = [
        ("6.0.0", None),
        ("5.0.0", odd),
        ("4.0.0", odd),
        ("3.0.0", odd),
        ("2.0.0", odd),
        ("1.0.0", None),
    ];
    let source = double.source("web", None);
    let reading = read(&source).await.unwrap();
    assert_eq!(unavailable(&reading), expected);
    assert_eq!(reading.pending.number, 0);

    // The result is reused while the digest is unchanged.
    double.asked();
    let again = read_with(&source, &InUse::new(), &known(&reading), &limits())
        .await
        .unwrap();
    assert_eq!(unavailable(&again), expected);
    assert_eq!(
        (double.count("HEAD", ""), double.count("GET", "/manifests/")),
        (6, 0)
    );
}

#[tokio::test]
async fn error_for_one_tag_does_not_fail_the_read() {
    let pending = Some(Unavailable::ResolvePending);
    let cases: [(Reply, Option<Unavailable>); 5] = [
        (Reply::error(500, "UNKNOWN"), pending),
        (Reply::error(429, "TOOMANYREQUESTS"), pending),
        (Reply::error(400, "MANIFEST_INVALID"), pending),
        (
            Reply::of(200, "{}").with(
                "docker-content-digest",
                format!("sha256:{}", "0".repeat(64)),
            ),
            pending,
        ),
        (
            Reply::of(200, "{}"),
            Some(Unavailable::UnsupportedMediaType),
        ),
    ];
    for (reply, expected) in cases {
        let double = Double::start().await;
        double.held().push("web", "1.0.0", &json!({}));
        double.held().push("web", "0.9.0", &json!({}));
        let status = reply.status;
        double.hook(move |seen| seen.path.ends_with("/0.9.0").then(|| reply.clone()));
        let reading = read(&double.source("web", None)).await.unwrap();
        assert_eq!(unavailable(&reading)[1], ("0.9.0", expected), "{status}");
        assert_eq!(
            reading.pending.number,
            usize::from(expected == pending),
            "{status}"
        );
        assert_eq!(
            reading.pending.cause.is_some(),
            expected == pending,
            "{status}"
        );
    }
}

#[tokio::test]
async fn access_denied_for_one_tag_fails_the_read() {
    for status in [401, 403] {
        let double = Double::start().await;
        double.held().push("web", "1.0.0", &json!({}));
        double.held().push("web", "0.9.0", &json!({}));
        double.hook(move |seen| {
            seen.path
                .ends_with("/0.9.0")
                .then(|| Reply::error(status, "DENIED"))
        });
        let failure = read(&double.source("web", None)).await.unwrap_err();
        assert_eq!(
            failure.fault(),
            Some(Fault::AuthenticationFailed),
            "{status}"
        );
    }
}

#[tokio::test]
async fn image_index_is_resolved_and_mismatched_tag_is_skipped() {
    let double = Double::start().await;
    {
        let mut held = double.held();
        let own = json!({"version": "1.0.0"});
        let chart = held.chart(&own, double::archive_of("x"));
        let digest = held.blob(chart.to_string().into_bytes());
        let index = json!({"mediaType": "application/vnd.oci.image.index.v1+json",
            "manifests": [{"mediaType": double::CONFIG, "digest": digest, "size": 1}]});
        held.manifest("web", "1.0.0", &index);
        held.manifest("web", "v1.0.0", &chart);
        held.manifest("web", "2.0.0", &chart);
    }
    let reading = read(&double.source("web", None)).await.unwrap();
    assert_eq!(unavailable(&reading), [("v1.0.0", None), ("1.0.0", None)]);
    assert_eq!(reading.catalogue.skipped.first, ["web 2.0.0"]);
}

#[tokio::test]
async fn oversized_chart_yaml_or_manifest_does_not_fail_the_read() {
    let double = Double::start().await;
    let long = "x".repeat(70 << 10);
    double.held().push(
        "web",
        "1.0.0",
        &json!({"appVersion": "1", "description": long}),
    );
    let source = double.source("web", None);
    let reading = read(&source).await.unwrap();
    // Chart.yaml is too large to read, but the version is still usable.
    assert_eq!(unavailable(&reading), [("1.0.0", None)]);
    assert_eq!(web(&reading).versions[0].app_version, None);
    assert_eq!(double.count("GET", "/blobs/"), 0);

    let tight = Limits {
        manifest_bytes: 100,
        ..limits()
    };
    let reading = read_with(&source, &InUse::new(), &KnownTags::new(), &tight)
        .await
        .unwrap();
    assert_eq!(
        unavailable(&reading),
        [("1.0.0", Some(Unavailable::ResolvePending))]
    );
    let cause = reading.pending.cause.unwrap().to_string();
    assert!(cause.contains("more than 100 bytes"), "{cause}");
}
