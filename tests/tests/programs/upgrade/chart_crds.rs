//! The earlier release has not recorded which CRDs are from a folder `crds/`, or from which version.

use serde_json::{Value, json};
use windlass_tests::charts::{Chart, Helm, Web};
use windlass_tests::programs::built;
use windlass_tests::{Fleet, eventually};

use super::{app, earlier_fleet, upgrade_with};

const SETTINGS: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {version: '{{ .Chart.Version }}'}}";

/// A CRD with one field, whose name says where the CRD is from.
fn definition(kind: &str, field: &str) -> String {
    let plural = format!("{}s", kind.to_lowercase());
    let schema =
        json!({"openAPIV3Schema": {"type": "object", "properties": {field: {"type": "string"}}}});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.example.com")},
        "spec": {"group": "example.com", "scope": "Cluster", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}]}})
    .to_string()
}

fn apply(fleet: &Fleet, kind: &str, spec: &Value) {
    let object = json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": kind, "metadata": {"name": "widget"},
        "spec": spec});
    fleet.apply("hub", &object.to_string());
}

/// Waits until the clusters run a version of the chart.
fn install(fleet: &Fleet, version: &str, clusters: &[&str]) {
    let placement = json!({"policy": {"placementType": "PickFixed", "clusterNames": clusters},
        "strategy": {"rollingUpdate": {"maxUnavailable": 2, "unavailablePeriodSeconds": 0}}});
    let spec = json!({"chart": {"repository": "widget", "name": "widget", "version": version}, "namespace": "widget",
        "placement": {"inline": placement}});
    apply(fleet, "Addon", &spec);
    for cluster in clusters {
        eventually("the cluster has the version", || {
            fleet.get(cluster, "cm settings -n widget", "{.data.version}") == version
        });
    }
    app::wait_for(fleet, "addon widget", "Ready", "Available");
}

fn has_field(fleet: &Fleet, cluster: &str, plural: &str, field: &str) -> bool {
    let crd = format!("customresourcedefinition {plural}.example.com");
    fleet.get(cluster, &crd, "{.spec.versions}").contains(field)
}

pub fn crds_of_an_earlier_render_are_a_minimum() {
    let mut fleet = earlier_fleet("chart-crds");
    let (helm, web) = (Helm::new("upgrade-crds"), Web::start());
    for (version, field) in [("1.0.0", "first"), ("2.0.0", "second"), ("3.0.0", "third")] {
        let mut chart = Chart::new("widget", version)
            .file("templates/a.yaml", SETTINGS)
            .file("crds/widget.yaml", &definition("Widget", field));
        if field != "third" {
            chart = chart.file("crds/gadget.yaml", &definition("Gadget", field));
        }
        helm.pack("charts", &chart);
    }
    helm.index("charts");
    web.serve("/charts", &helm.path("charts"));
    let [old, new] =
        [built("helm3"), Helm::binary()].map(|it| format!("--helm-binary={}", it.display()));
    fleet.kill_hub();
    fleet.start_hub_with(&[&old]);
    apply(
        &fleet,
        "AddonRepository",
        &json!({"url": format!("{}/charts", web.url())}),
    );
    install(&fleet, "2.0.0", &["member-1"]);
    upgrade_with(&mut fleet, &[], &[&new]);

    let both = ["member-1", "member-3"];
    fleet.apply("member-3", &definition("Widget", "foreign"));
    install(&fleet, "2.0.0", &both);
    install(&fleet, "1.0.0", &both);
    assert!(has_field(&fleet, "member-1", "widgets", "second"));
    install(&fleet, "3.0.0", &both);
    assert!(has_field(&fleet, "member-1", "widgets", "third"));
    assert!(has_field(&fleet, "member-1", "gadgets", "second"));
    assert!(has_field(&fleet, "member-3", "widgets", "foreign"));
}
