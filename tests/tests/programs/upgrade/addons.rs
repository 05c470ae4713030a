//! The earlier release has rendered with Helm 3, and has told charts about API versions that were removed.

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

pub fn addon_gets_the_new_helm_and_api_versions_with_its_next_change() {
    let mut fleet = earlier_fleet("addons");
    let (helm, web) = (Helm::new("upgrade"), Web::start());
    let chart = Chart::new("seen", "1.0.0").file("templates/a.yaml", TEMPLATE);
    helm.pack("charts", &chart);
    helm.index("charts");
    web.serve("/charts", &helm.path("charts"));
    let [old, new] =
        [built("helm3"), Helm::binary()].map(|it| format!("--helm-binary={}", it.display()));
    fleet.kill_hub();
    fleet.start_hub_with(&[&old]);
    let url = format!("{}/charts", web.url());
    apply(&fleet, "AddonRepository", &json!({"url": url}));
    let strategy = json!({"rollingUpdate": {"maxUnavailable": 3, "unavailablePeriodSeconds": 0}});
    let mut spec = json!({"chart": {"repository": "seen", "name": "seen"}, "namespace": "seen",
        "placement": {"inline": {"strategy": strategy}}});
    apply(&fleet, "Addon", &spec);
    app::wait_for(&fleet, "addon seen", "Ready", "Available");
    let seen = |fleet: &Fleet, key: &str| {
        MEMBERS.map(|it| fleet.get(it, "cm seen -n seen", &format!("{{.data.{key}}}")))
    };
    let ids = seen(&fleet, "id");

    upgrade_with(&mut fleet, &[], &[&new]);
    assert_eq!(seen(&fleet, "world"), ["v3 true"; 3]);

    spec["values"] = json!({"unrelated": 1});
    apply(&fleet, "Addon", &spec);
    eventually("the members get the new render", || {
        seen(&fleet, "world") == ["v4 false"; 3]
    });
    assert_eq!(seen(&fleet, "id"), ids);
}
