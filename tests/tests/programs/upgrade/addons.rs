//! The earlier release has rendered with Helm 3, and has told charts about API versions that were removed.

use std::path::Path;

use serde_json::json;
use windlass_tests::charts::{Chart, Helm, Web};
use windlass_tests::programs::built;
use windlass_tests::{Fleet, eventually};

use super::{MEMBERS, app, earlier_fleet, upgrade_with};

const TEMPLATE: &str = r#"
{{- $old := (lookup "v1" "ConfigMap" .Release.Namespace "seen").data | default dict }}
apiVersion: v1
kind: ConfigMap
metadata: {name: seen}
data:
  id: {{ $old.id | default (randAlpha 22) }}
  world: {{ .Capabilities.HelmVersion.Version | trunc 2 }} {{ .Capabilities.APIVersions.Has "policy/v1beta1" }}
"#;

fn apply(fleet: &Fleet, kind: &str, spec: &serde_json::Value) {
    let object = json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": kind, "metadata": {"name": "seen"}, "spec": spec});
    fleet.apply("hub", &object.to_string());
}

fn helm_flag(binary: &Path) -> String {
    format!("--helm-binary={}", binary.display())
}

/// The earlier release with Helm 3, and a repository with the chart `seen`. That lasts as long as the results.
fn fleet_with_chart(name: &str, template: &str) -> (Fleet, Helm, Web) {
    let mut fleet = earlier_fleet(name);
    let (helm, web) = (Helm::new(&format!("upgrade-{name}")), Web::start());
    let chart = Chart::new("seen", "1.0.0").file("templates/a.yaml", template);
    helm.pack("charts", &chart);
    helm.index("charts");
    web.serve("/charts", &helm.path("charts"));
    fleet.kill_hub();
    fleet.start_hub_with(&[&helm_flag(&built("helm3"))]);
    let url = format!("{}/charts", web.url());
    apply(&fleet, "AddonRepository", &json!({"url": url}));
    (fleet, helm, web)
}

fn addon_spec() -> serde_json::Value {
    let strategy = json!({"rollingUpdate": {"maxUnavailable": 3, "unavailablePeriodSeconds": 0}});
    json!({"chart": {"repository": "seen", "name": "seen"}, "namespace": "seen",
        "placement": {"inline": {"strategy": strategy}}})
}

pub fn addon_gets_the_new_helm_and_api_versions_with_its_next_change() {
    let (mut fleet, _helm, _web) = fleet_with_chart("addons", TEMPLATE);
    let mut spec = addon_spec();
    apply(&fleet, "Addon", &spec);
    app::wait_for(&fleet, "addon seen", "Ready", "Available");
    let seen = |fleet: &Fleet, key: &str| {
        MEMBERS.map(|it| fleet.get(it, "cm seen -n seen", &format!("{{.data.{key}}}")))
    };
    let ids = seen(&fleet, "id");

    upgrade_with(&mut fleet, &[], &[&helm_flag(&Helm::binary())]);
    assert_eq!(seen(&fleet, "world"), ["v3 true"; 3]);

    spec["values"] = json!({"unrelated": 1});
    apply(&fleet, "Addon", &spec);
    eventually("the members get the new render", || {
        seen(&fleet, "world") == ["v4 false"; 3]
    });
    assert_eq!(seen(&fleet, "id"), ids);
}

pub fn addon_that_was_refused_for_its_namespaces_waits_for_its_next_change() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: seen, namespace: other}";
    let (mut fleet, _helm, _web) = fleet_with_chart("refused", template);
    for member in MEMBERS {
        fleet.kubectl(member, "create namespace other");
    }
    let mut spec = addon_spec();
    // The timeout replaces the reason.
    spec["timeout"] = json!("1s");
    apply(&fleet, "Addon", &spec);
    eventually("the refused Addon has timed out", || {
        let messages = fleet.get("hub", "addon seen", "{.status.conditions[*].message}");
        messages.contains("(spec.timeout): OtherNamespaces")
    });

    fleet.kill_hub();
    fleet.use_binary(windlass_tests::binary());
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub_with(&[&helm_flag(&Helm::binary())]);
    eventually("the status names the next step", || {
        let messages = fleet.get("hub", "addon seen", "{.status.conditions[*].message}");
        messages.contains("such as spec.timeout")
    });
    assert_eq!(fleet.get("hub", "crp", "{.items[*].metadata.name}"), "");

    spec["timeout"] = json!("20m");
    apply(&fleet, "Addon", &spec);
    app::wait_for(&fleet, "addon seen", "Ready", "Available");
    let placed = MEMBERS.map(|it| fleet.get(it, "cm seen -n other", "{.metadata.name}"));
    assert_eq!(placed, ["seen"; 3]);
}
