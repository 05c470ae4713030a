//! Tests sources that list several charts, and the entry point for both protocols.

use serde_json::json;
use windlass_addons::catalogue::InUse;
use windlass_addons::{Before, Fault};
use windlass_api::addon::RepositorySpec;

use super::double::Double;
use super::read;

#[tokio::test]
async fn all_charts_listed_in_the_spec_are_read_and_required() {
    let double = Double::start().await;
    double.held().push("team/charts/web", "1.0.0", &json!({}));
    double.held().push("team/charts/db", "2.0.0", &json!({}));
    let of = |charts: &[&str]| RepositorySpec {
        url: format!("oci://{}/team/charts", double.host),
        charts: Some(charts.iter().copied().map(str::to_owned).collect()),
        ..RepositorySpec::default()
    };
    let source = double.source_of(&of(&["web", "db"]), None);
    let reading = read(&source).await.unwrap();
    let names: Vec<_> = reading.catalogue.charts.keys().collect();
    assert_eq!(names, ["db", "web"]);

    let source = double.source_of(&of(&["web", "missing", "gone", "db"]), None);
    let failure = read(&source).await.unwrap_err();
    assert_eq!(failure.fault(), Some(Fault::SourceNotFound));
    assert!(
        failure.to_string().starts_with("chart missing: "),
        "{failure}"
    );

    for odd in ["UPPER", "a/b", "..", "a b", ".a"] {
        double.asked();
        let source = double.source_of(&of(&["web", odd]), None);
        let failure = read(&source).await.unwrap_err();
        assert_eq!(failure.fault(), Some(Fault::InvalidRepositoryUrl), "{odd}");
        assert!(double.asked().is_empty(), "{odd}");
    }
}

#[tokio::test]
async fn read_supports_classic_and_oci_repositories() {
    let double = Double::start().await;
    let index =
        "apiVersion: v1\nentries:\n  web:\n  - {name: web, version: 1.0.0, urls: [web.tgz]}\n";
    let files = [("/charts/index.yaml".to_owned(), index.as_bytes().to_vec())];
    double.held().files.extend(files);
    double.held().push("charts/web", "1.0.0", &json!({}));
    let classic = RepositorySpec {
        url: format!("http://{}/charts", double.host),
        ..RepositorySpec::default()
    };
    let sources = [
        double.source_of(&classic, None),
        double.source("charts/web", None),
    ];
    for source in sources {
        let read = windlass_addons::read(&source, &InUse::new(), &Before::default()).await;
        let windlass_addons::Reading::Read { catalogue, .. } = read.unwrap() else {
            panic!("nothing was known before");
        };
        let versions = &catalogue.charts["web"].versions;
        assert_eq!(versions[0].version, "1.0.0", "{:?}", source.protocol);
    }
}
