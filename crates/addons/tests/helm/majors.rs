//! What must be the same with Helm 3 and Helm 4.

use serde_json::{Value, json};
use windlass_addons::render::RenderRequest;

use super::common::{Bed, archive, archive_of};
use super::request;

const CHART: (&str, &str) = ("Chart.yaml", "apiVersion: v2\nname: c\nversion: 1.0.0\n");

/// What a chart sees in `.Capabilities`.
async fn capabilities(bed: &Bed, version: Option<&str>, added: &[&str]) -> Value {
    let template = "{apiVersion: a.io/v1, kind: Seen, metadata: {name: s}, apis: {{ toJson .Capabilities.APIVersions }},
        version: {{ .Capabilities.KubeVersion.GitVersion }} {{ .Capabilities.KubeVersion.Major }} {{ .Capabilities.KubeVersion.Minor }} }";
    let request = RenderRequest {
        kubernetes_version: version.map(str::to_owned),
        api_versions: added.iter().map(ToString::to_string).collect(),
        ..request(Value::Null)
    };
    let archive = archive_of(&[CHART, ("templates/a.yaml", template)]);
    let rendered = bed.render(&request, &archive).await;
    rendered.unwrap().content.objects.remove(0)
}

#[tokio::test]
async fn kubernetes_version_has_a_patch_number() {
    for bed in Bed::of_both_majors() {
        for (asked, expected) in [
            (None, "v1.37.0 1 37"),
            (Some("1.30"), "v1.30.0 1 30"),
            (Some("v1.33.4"), "v1.33.4 1 33"),
            (Some("v1.25+k3s1"), "v1.25.0+k3s1 1 25"),
            (Some("1.33.4-gke.12"), "v1.33.4-gke.12 1 33"),
        ] {
            assert_eq!(capabilities(&bed, asked, &[]).await["version"], expected);
        }
    }
}

#[tokio::test]
async fn chart_sees_only_the_api_versions_of_its_kubernetes_and_those_that_are_added() {
    for bed in Bed::of_both_majors() {
        for (version, added, present, absent) in [
            (
                None,
                "",
                "v1 v1/Pod policy/v1 policy/v1/PodDisruptionBudget apiregistration.k8s.io/v1 resource.k8s.io/v1",
                "policy/v1beta1 batch/v1beta1 extensions/v1beta1 autoscaling/v2beta2 apps/v1beta2 \
                 apiextensions.k8s.io/v1beta1 internal.apiserver.k8s.io/v1alpha1 a.io/v1",
            ),
            (
                Some("1.24"),
                "",
                "policy/v1beta1 policy/v1beta1/PodSecurityPolicy batch/v1beta1",
                "extensions/v1beta1 resource.k8s.io/v1 flowcontrol.apiserver.k8s.io/v1",
            ),
            (
                None,
                "policy/v1beta1 x.io/v1 x.io/v2/Thing v1/Extra Word",
                "policy/v1beta1 policy/v1 x.io/v1 x.io/v2 x.io/v2/Thing v1/Extra v1/Pod Word",
                "policy/v1beta1/PodSecurityPolicy x.io/v1/Thing",
            ),
        ] {
            let added = Vec::from_iter(added.split_whitespace());
            let seen = capabilities(&bed, version, &added).await;
            for (names, expected) in [(present, true), (absent, false)] {
                for name in names.split_whitespace() {
                    let has = seen["apis"].as_array().unwrap().contains(&json!(name));
                    assert_eq!(has, expected, "{version:?} {name}");
                }
            }
        }
    }
}

#[tokio::test]
async fn both_majors_render_the_same_objects_in_helms_order() {
    let object = |kind: &str, name: &str| {
        format!(
            "apiVersion: v1\nkind: {kind}\nmetadata: {{name: {name}}}\ndata:\n  text: |+\n    last  \n\n"
        )
    };
    let mixed = [object("Service", "s"), object("Secret", "a")].join("---\n");
    let chart = archive_of(&[
        CHART,
        ("templates/a.yaml", &mixed),
        ("templates/b.yaml", &object("ConfigMap", "c")),
    ]);
    let mut contents = Vec::new();
    for bed in Bed::of_both_majors() {
        let request = request(Value::Null);
        let objects = bed.render(&request, &chart).await.unwrap().content.objects;
        let kinds = Vec::from_iter(objects.iter().map(|it| &it["kind"]));
        assert_eq!(kinds, ["Secret", "ConfigMap", "Service"]);
        assert!(objects.iter().all(|it| it["data"]["text"] == "last\n"));
        contents.push(bed.render(&request, &archive()).await.unwrap().content);
    }
    assert_eq!(contents[0], contents[1]);
    assert_eq!(contents[0].objects[0]["kind"], "CustomResourceDefinition");
}
