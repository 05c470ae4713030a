//! Tests how a read uses the results of the previous read.

use serde_json::json;
use windlass_addons::Fault;
use windlass_addons::catalogue::InUse;
use windlass_addons::oci::{KnownTags, Limits};

use super::double::{Double, Reply, limits};
use super::{known, read, read_with, versions, web};

#[tokio::test]
async fn pending_versions_are_resolved_by_the_next_read() {
    let double = Double::start().await;
    double
        .held()
        .tag_all("web", (0..20).map(|at| format!("1.0.{at}")));
    let few = Limits {
        manifests: 15,
        ..limits()
    };
    let source = double.source("web", None);
    let first = read_with(&source, &InUse::new(), &KnownTags::new(), &few)
        .await
        .unwrap();
    assert_eq!(first.pending.number, 5);
    assert_eq!(versions(&first).len(), 20);
    // No request failed, so there is no cause.
    assert_eq!(first.pending.cause, None);
    let second = read_with(&source, &InUse::new(), &known(&first), &few)
        .await
        .unwrap();
    assert_eq!(second.pending.number, 0);
}

#[tokio::test]
async fn second_read_rechecks_only_newest_and_used_versions() {
    let double = Double::start().await;
    for at in 0..20 {
        double.held().push(
            "web",
            &format!("1.0.{at}"),
            &json!({"description": "before"}),
        );
    }
    let source = double.source("web", None);
    let first = read(&source).await.unwrap();
    let known = known(&first);
    let in_use = InUse::from([("web".to_owned(), vec!["1.0.3".to_owned()])]);
    let few = Limits {
        watched: 2,
        ..limits()
    };

    double.asked();
    let second = read_with(&source, &in_use, &known, &few).await.unwrap();
    assert_eq!(second, first);
    let mut asked = double.asked();
    asked.sort();
    assert_eq!(
        asked,
        [
            "GET /v2/",
            "GET /v2/web/tags/list",
            "HEAD /v2/web/manifests/1.0.18",
            "HEAD /v2/web/manifests/1.0.19",
            "HEAD /v2/web/manifests/1.0.3",
        ]
    );

    // Move two tags. The read detects only the move of the watched tag.
    let digest = double
        .held()
        .push("web", "1.0.3", &json!({"appVersion": "moved"}));
    double
        .held()
        .push("web", "1.0.4", &json!({"appVersion": "moved"}));
    let third = read_with(&source, &in_use, &known, &few).await.unwrap();
    let version = |at: usize| &web(&third).versions[at];
    assert_eq!(version(16).digest.as_ref(), Some(&digest));
    assert_eq!(version(16).app_version.as_deref(), Some("moved"));
    assert_eq!(version(15), &web(&first).versions[15]);
    assert_eq!(web(&third).description.as_deref(), Some("before"));

    // Without known tags, the read also detects the move of the unwatched tag.
    let forced = read_with(&source, &in_use, &KnownTags::new(), &few)
        .await
        .unwrap();
    assert_eq!(
        web(&forced).versions[15].app_version.as_deref(),
        Some("moved")
    );
}

#[tokio::test]
async fn known_version_survives_a_failed_digest_check() {
    let double = Double::start().await;
    double
        .held()
        .push("web", "1.0.0", &json!({"appVersion": "1"}));
    let source = double.source("web", None);
    let first = read(&source).await.unwrap();
    for status in [500, 405] {
        double.hook(move |seen| (seen.method == "HEAD").then(|| Reply::of(status, "")));
        let again = read_with(&source, &InUse::new(), &known(&first), &limits())
            .await
            .unwrap();
        assert_eq!(again, first, "{status}");
    }
    double.hook(|seen| (seen.method == "HEAD").then(|| Reply::of(403, "")));
    let failure = read_with(&source, &InUse::new(), &known(&first), &limits())
        .await
        .unwrap_err();
    assert_eq!(failure.fault(), Some(Fault::AuthenticationFailed));
}
