//! Tests how the tags of a registry are listed, and which of them count as versions.

use serde_json::json;
use windlass_addons::Fault;
use windlass_addons::catalogue::{Chart, InUse};
use windlass_addons::oci::{KnownTags, Limits};
use windlass_addons::source::Source;

use super::double::{self, Double, Reply, limits, right};
use super::{read, read_with, unavailable, versions, web};

fn keeping(source: Source, max_versions: usize) -> Source {
    Source {
        max_versions,
        ..source
    }
}

#[tokio::test]
async fn long_tag_list_is_read_page_by_page() {
    for absolute in [false, true] {
        let double = Double::start().await;
        {
            let mut held = double.held();
            held.absolute = absolute;
            held.tag_all("charts/web", (0..2300).map(|at| format!("1.{at}.0")));
        }
        let source = keeping(double.source("charts/web", None), 3);
        let reading = read(&source).await.unwrap();
        assert_eq!(versions(&reading), ["1.2299.0", "1.2298.0", "1.2297.0"]);
        assert_eq!(web(&reading).omitted, 2297);
        assert_eq!(double.count("GET", "/tags/list"), 3);
        assert_eq!(double.count("GET", "/manifests/"), 3);
    }
}

#[tokio::test]
async fn invalid_or_endless_tag_list_fails_the_read() {
    let elsewhere = Double::start().await;
    let double = Double::start().await;
    let link = |to: &str| {
        let to = format!("<{to}>; rel=\"next\"");
        move |_: &double::Seen| Some(Reply::of(200, "{\"tags\":[\"1.0.0\"]}").with("link", &to))
    };
    let source = double.source("web", Some(&right()));
    let few = Limits {
        pages: 3,
        ..limits()
    };
    let none = InUse::new();

    double.hook(link(&format!("http://{}/v2/web/tags/list", elsewhere.host)));
    let failure = read(&source).await.unwrap_err();
    assert_eq!(failure.fault(), Some(Fault::SourceRejectedRequest));
    assert!(
        failure.to_string().contains("leads to another server"),
        "{failure}"
    );
    assert!(elsewhere.asked().is_empty());

    double.hook(link("/v2/web/tags/list?n=1000"));
    let failure = read(&source).await.unwrap_err();
    assert_eq!(failure.fault(), None);
    assert!(failure.to_string().contains("form a loop"), "{failure}");

    let mut page = 0;
    double.hook(move |_| {
        page += 1;
        let next = format!("<?n=1000&last={page}>; rel=next");
        Some(Reply::of(200, "{\"tags\":[\"1.0.0\"]}").with("link", next))
    });
    let failure = read_with(&source, &none, &KnownTags::new(), &few)
        .await
        .unwrap_err();
    assert_eq!(failure.fault(), Some(Fault::IndexTooLarge), "{failure}");

    let tight = Limits {
        page_bytes: 10,
        ..limits()
    };
    let failure = read_with(&source, &none, &KnownTags::new(), &tight)
        .await
        .unwrap_err();
    assert_eq!(failure.fault(), None);
    assert!(
        failure.to_string().contains("more than 10 bytes"),
        "{failure}"
    );

    double.hook(|seen| {
        seen.path
            .ends_with("/list")
            .then(|| Reply::of(200, "<html>"))
    });
    let failure = read(&source).await.unwrap_err();
    assert_eq!(failure.fault(), None);
    assert!(
        failure
            .to_string()
            .contains("did not return a list of tags"),
        "{failure}"
    );
}

#[tokio::test]
async fn chart_without_tags_is_listed_with_no_versions() {
    let double = Double::start().await;
    double.hook(|seen| {
        seen.path
            .ends_with("/list")
            .then(|| Reply::of(200, r#"{"tags":null}"#))
    });
    let reading = read(&double.source("web", None)).await.unwrap();
    assert_eq!(web(&reading), &Chart::default());
}

#[tokio::test]
async fn only_semver_tags_are_listed_as_versions() {
    let double = Double::start().await;
    let tags = [
        "1.0.0",
        "v1.0.1",
        "1.2.3_build.5",
        "2024.01.15",
        "latest",
        "main",
        "sha256-9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08.sig",
        "1.0.0.att",
    ];
    double.held().tag_all("web", tags.map(str::to_owned));
    let reading = read(&double.source("web", None)).await.unwrap();
    assert_eq!(versions(&reading), ["1.2.3+build.5", "v1.0.1", "1.0.0"]);
    let skipped = &reading.catalogue.skipped;
    assert_eq!(skipped.number, 3);
    assert!(
        skipped.first.contains(&"web 2024.01.15".to_owned()),
        "{skipped:?}"
    );
    assert_eq!(double.count("GET", "/manifests/1.2.3_build.5"), 1);
    assert_eq!(double.count("GET", "/manifests/v1.0.1"), 1);
}

#[tokio::test]
async fn tag_deleted_after_listing_is_omitted() {
    let double = Double::start().await;
    double.held().push("web", "1.0.0", &json!({}));
    double.hook(|seen| {
        let list = seen.path.ends_with("/list");
        list.then(|| Reply::of(200, r#"{"tags":["1.0.0","1.1.0"]}"#))
    });
    let reading = read(&double.source("web", None)).await.unwrap();
    assert_eq!(unavailable(&reading), [("1.0.0", None)]);
}

#[tokio::test]
async fn versions_in_use_are_kept_beyond_max_versions() {
    let double = Double::start().await;
    double
        .held()
        .tag_all("web", (0..20).map(|at| format!("1.0.{at}")));
    let in_use = InUse::from([(
        "web".to_owned(),
        vec!["1.0.3".to_owned(), "1.0.19".to_owned()],
    )]);
    let source = keeping(double.source("web", None), 2);
    let reading = read_with(&source, &in_use, &KnownTags::new(), &limits())
        .await
        .unwrap();
    let none = |version| (version, None);
    let expected = ["1.0.19", "1.0.18", "1.0.17", "1.0.3"].map(none);
    assert_eq!(unavailable(&reading), expected);
    assert_eq!(web(&reading).omitted, 16);
}
