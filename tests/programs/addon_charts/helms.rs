//! Helm 3 and Helm 4, and the move from one to the other.

use serde_json::{Value, json};
use windlass_tests::charts::{Chart, Helm};
use windlass_tests::eventually;
use windlass_tests::programs::built;

use super::bed::{Addon, Bed, MEMBERS};

const IDENT: &str = r#"
{{- $old := (lookup "v1" "ConfigMap" .Release.Namespace "ident").data | default dict }}
apiVersion: v1
kind: ConfigMap
metadata: {name: ident}
data:
  id: {{ $old.id | default (randAlpha 22) }}
  helm: {{ .Capabilities.HelmVersion.Version | trunc 2 }}
  round: {{ .Values.round | default 0 | quote }}
---
apiVersion: rbac.authorization.k8s.io/{{ .Capabilities.APIVersions.Has "rbac.authorization.k8s.io/v1beta1" | ternary "v1beta1" "v1" }}
kind: Role
metadata: {name: web}
rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
"#;
/// The version after [`IDENT`], which has no `lookup`.
const FORGETFUL: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: ident}, data: {id: {{ randAlpha 22 }}}}";
const GADGETS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.helms.example.com}
spec:
  group: helms.example.com
  scope: Cluster
  names: {kind: Gadget, plural: gadgets}
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
";
const KINDS: &str = r#"
{{- $token := randAlpha 16 }}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace "app" }}
{{- $token = (first (first .spec.template.spec.containers).env).value }}
{{- end }}
{apiVersion: apps/v1, kind: Deployment, metadata: {name: app}, spec: {selector: {matchLabels: {app: a}},
 template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: 'app:1', env: [{name: T, value: {{ $token }}}]}]}}}}
---
{{- $gadget := lookup "helms.example.com/v1" "Gadget" "" "g" }}
{apiVersion: helms.example.com/v1, kind: Gadget, metadata: {name: g}, spec: {seed: {{ dig "spec" "seed" (randAlpha 16) $gadget }}}}
---
{{- $account := lookup "v1" "ServiceAccount" .Release.Namespace "marked" }}
{apiVersion: v1, kind: ServiceAccount, metadata: {name: marked, labels: {id: {{ dig "metadata" "labels" "id" (randAlpha 16) $account }}}}}
---
{{- if .Capabilities.APIVersions.Has "helms.example.com/v1/Gadget" }}{{ fail "a found kind is a capability" }}{{ end }}
{{- if not (lookup "v1" "ServiceAccount" .Release.Namespace "unless-installed") }}
{apiVersion: v1, kind: ServiceAccount, metadata: {name: unless-installed, labels: {round: {{ quote .Values.round }}}}}
{{- end }}
"#;
const FROM_CLUSTER: &str = r#"
{{- $id := dig "metadata" "uid" uuidv4 (lookup "v1" "Namespace" "" "kube-system") }}
{{- $token := dig "data" "token" (randAlpha 16) (lookup "v1" "ConfigMap" .Release.Namespace "hooked") }}
{{- $optional := lookup "v1" "Secret" .Release.Namespace "optional" }}
{apiVersion: v1, kind: ConfigMap, metadata: {name: hooked, annotations: {helm.sh/hook: pre-install}}, data: {token: {{ $token }}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ident}, data: {id: "{{ $id }}", round: "{{ .Values.round }}"}}
---
{apiVersion: v1, kind: Secret, metadata: {name: app}, stringData: {token: {{ $token }}}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: app, labels: {roll: {{ randAlpha 16 }}}}}
"#;
const NEEDS_STATUS: &str = r#"
{{- $name := .Values.name | default (randAlpha 16 | lower) }}
{{- with lookup "v1" "Service" .Release.Namespace "web" }}
{{- $name = printf "%s%s" .spec.externalName .status.loadBalancer.ingress }}
{{- end }}
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: ExternalName, externalName: {{ $name }}}}
"#;

pub(super) fn bed() -> Bed {
    Bed::with_charts("addon-charts-helms", |_| charts())
}

fn charts() -> Vec<Chart> {
    let chart = |name, version, text| Chart::new(name, version).file("templates/a.yaml", text);
    vec![
        chart("ident", "1.0.0", IDENT),
        chart("ident", "2.0.0", FORGETFUL),
        chart("kinds", "1.0.0", KINDS).file("crds/gadgets.yaml", GADGETS),
        chart("from-cluster", "1.0.0", FROM_CLUSTER),
        // The hub stops reading at a path with a backslash.
        chart("odd", "1.0.0", FORGETFUL)
            .file("crds/gadgets.yaml", GADGETS)
            .file("a\\b", ""),
        chart("needs-status", "1.0.0", NEEDS_STATUS),
    ]
}

fn ident(addon: Addon<'_>, key: &str) -> [String; 2] {
    addon.on_members("configmap ident", &format!("{{.data.{key}}}"))
}

fn with_rule(round: u8) -> Value {
    let rule = json!({"name": "late", "labelSelector": {"matchLabels": {"late": "yes"}}, "values": {"late": true}});
    json!({"values": {"round": round}, "clusterValues": [rule]})
}

pub(super) fn another_helm_applies_only_at_the_next_change(bed: &mut Bed) {
    bed.use_helm(&built("helm3"));
    bed.addon("moved", "ident").install("1.0.0", &with_rule(1));
    let versions = |addon: Addon<'_>| {
        ["configmap ident", "role web"]
            .map(|what| addon.on_members(what, "{.metadata.resourceVersion}"))
    };
    let (before, runs) = (versions(bed.addon("moved", "ident")), bed.helm_runs());
    bed.use_helm(&Helm::binary());
    bed.restart_hub();

    let (addon, hub) = (bed.addon("moved", "ident"), |it| {
        bed.fleet.kubectl("hub", it)
    });
    let ids = ident(addon, "id");
    hub("delete resourceenvelope moved-0 -n moved");
    eventually("the hub restores the envelope", || {
        hub("get resourceenvelopes -n moved").contains("moved-0")
    });
    addon.says("Available", "");
    assert_eq!((&versions(addon), bed.helm_runs()), (&before, runs));

    let label = format!("label cluster {} late=yes", MEMBERS[1]);
    bed.fleet.kubectl("hub", &label);
    addon.members_get("configmap ident", "{.data.helm}", ["v3", "v4"]);
    addon.says("Available", "");
    assert_eq!(versions(addon).map(|[it, _]| it), before.map(|[it, _]| it));

    addon.install("1.0.0", &with_rule(2));
    assert_eq!(ident(addon, "helm"), ["v4"; 2]);
    assert_eq!(ident(addon, "id"), ids);
}

pub(super) fn values_stay_in_any_kind_with_either_helm(bed: &Bed) {
    let (addon, [old, new]) = (
        bed.addon("kinds", "kinds"),
        [built("helm3"), Helm::binary()],
    );
    let mut first = None;
    for (round, helm) in [&old, &old, &new, &new].into_iter().enumerate() {
        bed.use_helm(helm);
        addon.install("1.0.0", &json!({"values": {"round": round}}));
        let values = [
            (
                "deployment app",
                "{.spec.template.spec.containers[0].env[0].value}",
            ),
            ("gadgets.helms.example.com g", "{.spec.seed}"),
            ("serviceaccount marked", "{.metadata.labels.id}"),
        ]
        .map(|(what, path)| addon.on_members(what, path));
        assert!(
            values.iter().flatten().all(|it| it.len() == 16),
            "{values:?}"
        );
        assert_eq!(
            *first.get_or_insert_with(|| values.clone()),
            values,
            "{round}"
        );
        // An object without a generated value is not found, so it follows the values.
        let rounds = addon.on_members(
            "serviceaccount unless-installed",
            "{.metadata.labels.round}",
        );
        assert_eq!(rounds, [round; 2].map(|it| it.to_string()));
    }
}

pub(super) fn value_that_the_chart_no_longer_looks_up_stays_until_it_is_rotated(bed: &Bed) {
    let addon = bed.addon("forgotten", "ident");
    let [installed, upgraded, changed, rotated] = [
        ("1.0.0", json!({})),
        ("2.0.0", json!({})),
        ("2.0.0", json!({"values": {"round": 2}})),
        ("2.0.0", json!({"rotations": {"ident": 1}})),
    ]
    .map(|(version, fields)| {
        addon.install(version, &fields);
        ident(addon, "id")
    });
    assert_eq!([&upgraded, &changed], [&installed; 2]);
    assert!(!installed.contains(&rotated[0]) && rotated[0] == rotated[1]);
}

pub(super) fn value_that_a_namespace_or_a_skipped_hook_would_keep_stays(bed: &Bed) {
    let addon = bed.addon("from-cluster", "from-cluster");
    let [first, second] = [1, 2].map(|round| {
        addon.install("1.0.0", &json!({"values": {"round": round}}));
        [
            ident(addon, "id"),
            addon.on_members("secret app", "{.data.token}"),
            addon.on_members("serviceaccount app", "{.metadata.labels.roll}"),
        ]
    });
    assert_eq!(
        [0, 1, 2].map(|it| first[it] == second[it]),
        [true, true, false]
    );
    assert!(first[0][0].len() == 36 && !first[0][0].starts_with("00000000-"));
}

pub(super) fn chart_whose_crds_the_hub_cannot_read_is_refused(bed: &Bed) {
    let addon = bed.addon("odd", "odd");
    addon.apply("1.0.0", &json!({}));
    addon.says("ChartRejected", "set spec.crds to Skip");
    addon.install("1.0.0", &json!({"crds": "Skip"}));
}

pub(super) fn render_that_cannot_keep_a_value_is_refused(bed: &Bed) {
    let addon = bed.addon("needs-status", "needs-status");
    addon.apply("1.0.0", &json!({}));
    addon.says(
        "GeneratedValuesConflict",
        "/spec/externalName of Service web",
    );
    addon.says("GeneratedValuesConflict", "set the value in spec.values");
    addon.install("1.0.0", &json!({"values": {"name": "db.example.com"}}));
}
