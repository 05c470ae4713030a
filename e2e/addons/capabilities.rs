//! Compares the hub's table of built-in kinds with a real API server.

use std::collections::BTreeSet;

use serde_json::Value;
use windlass_tests::charts::Chart;
use windlass_tests::programs::documents;

use super::bed::{Bed, MEMBERS, addon};

const TEMPLATE: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: sees}
data:
  version: {{ .Capabilities.KubeVersion.Version }}
  apis: {{ .Capabilities.APIVersions | sortAlpha | join " " }}
"#;

pub(super) fn publish(bed: &Bed) {
    bed.pack(&Chart::new("sees", "1.0.0").file("templates/a.yaml", TEMPLATE));
}

pub(super) fn chart_sees_the_api_versions_that_helm_install_would(bed: &Bed) {
    let (fleet, member) = (&bed.fleet, MEMBERS[0]);
    let kubeconfig = format!("--kubeconfig={}", fleet.kubeconfig(member).display());
    let chart = "charts/sees-1.0.0.tgz";
    let direct = bed
        .helm
        .run(&["template", chart, "--dry-run=server", &kubeconfig]);
    let direct: &Value = &documents(&direct)[0]["data"];
    let fields = format!(
        "  capabilities: {{kubernetesVersion: {}}}",
        direct["version"]
    );
    bed.apply(&addon("sees", "sees", "1.0.0", &fields));
    bed.ready("sees");

    let custom = fleet.get(member, "crds", "{.items[*].spec.group}");
    let is_built_in = |api: &&str| {
        !custom
            .split(' ')
            .any(|it| api.split('/').next() == Some(it))
    };
    let expected = BTreeSet::from_iter(
        direct["apis"]
            .as_str()
            .unwrap()
            .split(' ')
            .filter(is_built_in),
    );
    let seen = fleet.get(member, "cm sees -n sees", "{.data.apis}");
    let seen = BTreeSet::from_iter(seen.split(' '));
    assert_eq!(
        Vec::from_iter(seen.symmetric_difference(&expected)),
        [&""; 0]
    );
    bed.delete("sees");
}
