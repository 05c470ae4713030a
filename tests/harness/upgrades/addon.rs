//! The Addon of the fixtures.

use serde_json::{Value, json};

use super::{App, MEMBERS};
use crate::charts::Chart;
use crate::{Fleet, eventually};

const SETTINGS: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: app}, data: {version: '{{ .Values.version }}'}}";
const GENERATED: &str = r#"
{{- $old := (lookup "v1" "Secret" .Release.Namespace "db").data | default dict }}
apiVersion: v1
kind: Secret
metadata: {name: db}
data:
  password: {{ $old.password | default (randAlpha 22 | b64enc) }}
"#;
const FIXED: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: Zml4ZWQ=}}";

/// The Addon `shop`, with the ConfigMap of an [`App`] and a password.
#[derive(Clone, Copy)]
pub struct Shop<'a>(pub &'a Fleet);

impl Shop<'_> {
    /// The chart, with a password that it generates.
    #[must_use]
    pub fn generating_chart() -> Chart {
        Self::chart(GENERATED)
    }

    /// The chart, with a fixed password.
    #[must_use]
    pub fn plain_chart() -> Chart {
        Self::chart(FIXED)
    }

    fn chart(secret: &str) -> Chart {
        let crd = crate::place::crd("Widget", "example.com", &["v1"]);
        Chart::new("shop", "1.0.0")
            .file("crds/widget.yaml", &crd)
            .file("templates/settings.yaml", SETTINGS)
            .file("templates/secret.yaml", secret)
    }

    /// Creates the AddonRepository.
    pub fn use_repository(self, url: &str) {
        self.apply("AddonRepository", &json!({"url": url}));
    }

    /// Changes the Addon's values, and waits until the members have that version.
    pub fn install(self, version: &str) {
        let placement = json!({"policy": {"placementType": "PickFixed", "clusterNames": MEMBERS},
            "strategy": {"rollingUpdate": {"maxUnavailable": 3, "unavailablePeriodSeconds": 1}}});
        let spec = json!({"chart": {"repository": "shop", "name": "shop"}, "namespace": "shop",
            "values": {"version": version}, "placement": {"inline": placement}});
        self.apply("Addon", &spec);
        App::named(self.0, "shop").runs_versions(&[version; 3].join(" "));
        self.is_ready();
    }

    /// Waits until the Addon is ready.
    pub fn is_ready(self) {
        eventually("the Addon is ready", || {
            self.0.condition("addon shop", "Ready", "status") == "True"
        });
    }

    /// The password on each member.
    #[must_use]
    pub fn passwords(self) -> String {
        App::named(self.0, "shop").read(&MEMBERS, "secret db", "{.data.password}")
    }

    fn apply(self, kind: &str, spec: &Value) {
        let object = json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": kind,
            "metadata": {"name": "shop"}, "spec": spec});
        self.0.apply("hub", &object.to_string());
    }
}
