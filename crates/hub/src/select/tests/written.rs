//! Objects that the hub's own controllers create stay on the hub.

use serde_json::{Value, json};

use super::server::Kind;
use super::{Fixture, namespace, term};

const CERTIFICATES: Kind = ("cert-manager.io", "v1", "Certificate", "certificates", true);

fn owned(by: &str, is_controller: bool, uid: &str) -> Value {
    json!({"uid": uid, "ownerReferences": [
        {"apiVersion": "v1", "kind": "Any", "name": "o", "uid": by, "controller": is_controller}]})
}

#[tokio::test]
async fn controller_created_objects_are_skipped_unless_already_placed() {
    let f = Fixture::new().await;
    f.put("namespaces", "", "web");
    f.put_with(
        "deployments",
        "web",
        "app",
        &json!({"uid": "app"}),
        &json!({}),
    );
    let data = json!({"manager": "kube-controller-manager", "operation": "Update", "fieldsV1": {"f:data": {}}});
    for (name, metadata) in [
        ("child", owned("app", true, "child")),
        ("grandchild", owned("child", true, "grandchild")),
        ("owned-and-not-controlled", owned("app", false, "x")),
        ("of-another-one", owned("elsewhere", true, "y")),
        ("by-kubernetes", json!({"managedFields": [data]})),
    ] {
        f.put_with("configmaps", "web", name, &metadata, &json!({}));
    }
    let always = [
        "Namespace web",
        "ConfigMap web/of-another-one",
        "ConfigMap web/owned-and-not-controlled",
        "Deployment web/app",
    ];
    assert_eq!(f.names("p", &namespace("web")).await, always);

    let before = |name: &str| json!({"version": "v1", "kind": "ConfigMap", "namespace": "web", "name": name});
    let before = json!([before("child"), before("by-kubernetes")]);
    let selection = f
        .select_after("p", &namespace("web"), &before)
        .await
        .unwrap();
    let names: Vec<String> = selection
        .manifests
        .iter()
        .map(|m| m.id.to_string())
        .collect();
    for name in ["ConfigMap web/child", "ConfigMap web/by-kubernetes"] {
        assert!(names.contains(&name.to_owned()), "{names:?}");
    }
    assert_eq!(names.len(), always.len() + 2);
}

#[tokio::test]
async fn objects_generated_by_cert_manager_and_istio_are_skipped() {
    let f = Fixture::new().await;
    f.server.add_kind(CERTIFICATES);
    f.put("namespaces", "", "web");
    f.server.put(
        "certificates",
        json!({"apiVersion": "cert-manager.io/v1", "kind": "Certificate", "metadata": {"name": "tls", "namespace": "web"}}),
    );
    let of = |certificate: &str| json!({"annotations": {"cert-manager.io/certificate-name": certificate}});
    for (name, metadata) in [("tls-secret", of("tls")), ("other", of("gone"))] {
        f.put_with("secrets", "web", name, &metadata, &json!({}));
    }
    f.put("configmaps", "web", "istio-ca-root-cert");
    f.put("configmaps", "web", "mine");
    let expected = [
        "Namespace web",
        "ConfigMap web/mine",
        "Secret web/other",
        "Certificate web/tls",
    ];
    let mut found = f.names("p", &namespace("web")).await;
    found.sort();
    let mut expected = expected.map(str::to_owned);
    expected.sort();
    assert_eq!(found, expected);
}

#[tokio::test]
async fn helm_release_record_is_skipped_unless_named_or_already_placed() {
    let f = Fixture::new().await;
    f.put("namespaces", "", "web");
    let name = "sh.helm.release.v1.web.v1";
    for plural in ["secrets", "configmaps"] {
        f.put_with(
            plural,
            "web",
            name,
            &json!({"labels": {"owner": "helm"}}),
            &json!({}),
        );
    }
    assert_eq!(f.names("p", &namespace("web")).await, ["Namespace web"]);
    let record = ["Namespace web".to_owned(), format!("Secret web/{name}")];
    let scope = json!({"name": "web", "selectionScope": "NamespaceWithResourceSelectors"});
    let named = json!([
        term("Namespace", &scope),
        term("Secret", &json!({"name": name}))
    ]);
    assert_eq!(f.names("q", &named).await, record);
    let before = json!([{"version": "v1", "kind": "Secret", "namespace": "web", "name": name}]);
    let kept = f
        .select_after("p", &namespace("web"), &before)
        .await
        .unwrap();
    let kept: Vec<String> = kept.manifests.iter().map(|m| m.id.to_string()).collect();
    assert_eq!(kept, record);
}

#[tokio::test]
async fn the_status_mentions_a_skipped_object_that_a_selector_names() {
    let f = Fixture::new().await;
    f.put("namespaces", "", "web");
    f.put("serviceaccounts", "web", "default");
    let whole = f.select("p", &namespace("web")).await.unwrap();
    assert_eq!(whole.idle, Vec::<String>::new());
    let scope = json!({"name": "web", "selectionScope": "NamespaceWithResourceSelectors"});
    let named = json!([
        term("Namespace", &scope),
        term("ServiceAccount", &json!({"name": "default"}))
    ]);
    assert_eq!(
        f.select("q", &named).await.unwrap().idle,
        ["left out: ServiceAccount web/default (each cluster has its own)"]
    );
}
