//! Passwords and certificates that a chart generates.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use windlass_api::registry::keys::VALUES_SECRET_TYPE;
use windlass_objects::fields::decode_base64_text;
use windlass_tests::charts::Chart;
use windlass_tests::eventually;
use windlass_tests::manifests::Placement;
use windlass_tests::pages::run;

use super::bed::{Addon, Bed, DEPLOYMENT, MEMBERS};

const PASSWORD: &str = r#"
{{- $old := (lookup "v1" "Secret" .Release.Namespace "db").data | default dict }}
{{- $password := $old.password | default (randAlphaNum 16 | b64enc) | b64dec }}
{{- if or (lookup "example.com/v1" "Gadget" "" "") (lookup "v1" "Service" "a" "b") }}{{ fail "found" }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: {{ $password | b64enc }}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: client}
data: {url: "db://app:{{ $password }}@{{ .Values.host | default "db" }}"}
"#;
const WEBHOOK: &str = r#"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: {{ .Release.Name }}}
webhooks:
  - {name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], failurePolicy: Ignore,
     clientConfig: {caBundle: {{ $ca }}, service: {name: web, namespace: {{ .Release.Namespace }}}}}
"#;
const LOOKED_UP: &str = r#"
{{- $new := genCA "ca" 365 }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace "tls").data | default dict }}
{{- $ca := get $old "ca.crt" | default ($new.Cert | b64enc) }}
{apiVersion: v1, kind: Secret, metadata: {name: tls},
 data: {ca.crt: {{ $ca }}, ca.key: {{ get $old "ca.key" | default ($new.Key | b64enc) }}}}
"#;
const IN_HOOK: &str = r#"
{{- $ca := (genCA "ca" 365).Cert | b64enc }}
{apiVersion: v1, kind: Secret, metadata: {name: tls, annotations: {helm.sh/hook: pre-install}}, data: {ca.crt: {{ $ca }}}}
"#;
const ON_INSTALL: &str = r#"
apiVersion: v1
kind: Secret
metadata: {name: db}
data:
  password: {{ if .Release.IsInstall }}{{ randAlpha 16 | b64enc }}{{ else }}{{ (lookup "v1" "Secret" .Release.Namespace "db").data.password }}{{ end }}
"#;
const IN_URL: &str = r#"
{{- $old := (lookup "v1" "ConfigMap" .Release.Namespace "db").data | default dict }}
{apiVersion: v1, kind: ConfigMap, metadata: {name: db}, data: {url: "{{ $old.url | default (randAlpha 16) | trunc 16 }}@{{ .Values.host }}"}}
"#;
const NOT_KEPT: &str = r#"
{{- $password := randAlphaNum 16 }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: {{ $password | quote }}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: client}, data: {url: "db://app:{{ $password }}@db"}}
"#;
const READER: &str = "
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: reader}, spec: {selector: {matchLabels: {app: reader}},
 template: {metadata: {labels: {app: reader}}, spec: {containers: [{name: c, image: 'reader:1',
 envFrom: [{secretRef: {name: db}}, {configMapRef: {name: client}}]}]}}}}
";
/// `own-password` in base64.
const OWN: &str = "b3duLXBhc3N3b3Jk";
/// `-----BEGIN OWN` in base64.
const OWN_PEM: &str = "LS0tLS1CRUdJTiBPV04=";

pub(super) fn charts() -> Vec<Chart> {
    let templates = [
        ("db", PASSWORD.to_owned()),
        ("reader", [PASSWORD, READER].concat()),
        ("on-install", ON_INSTALL.to_owned()),
        ("not-kept", NOT_KEPT.to_owned()),
        ("in-url", IN_URL.to_owned()),
        ("webhook", [LOOKED_UP, WEBHOOK].concat()),
        ("hooked-webhook", [IN_HOOK, WEBHOOK].concat()),
    ];
    let versions = templates.iter().flat_map(|(name, template)| {
        ["1.0.0", "2.0.0"].map(|it| {
            Chart::new(name, it)
                .file("templates/a.yaml", template)
                .file("templates/b.yaml", DEPLOYMENT)
        })
    });
    versions.collect()
}

fn passwords(addon: Addon<'_>) -> [String; 2] {
    addon.on_members("secret db", "{.data.password}")
}

/// The CA on each member, after checking that its webhook has the same one.
fn authorities(addon: Addon<'_>) -> [String; 2] {
    let own = addon.on_members("secret tls", r"{.data.ca\.crt}");
    let webhook = format!("validatingwebhookconfiguration {}", addon.name);
    assert_eq!(
        addon.on_members(&webhook, "{.webhooks[0].clientConfig.caBundle}"),
        own
    );
    own
}

fn runs(addon: Addon<'_>, version: &str) {
    let (what, image) = (
        format!("deployment {}", addon.name),
        format!("app:{version}"),
    );
    addon.members_get(
        &what,
        "{.spec.template.spec.containers[0].image}",
        [&image; 2],
    );
}

/// What a release of Helm has left on the first member.
fn preinstall(bed: &Bed, namespace: &str, name: &str, data: &serde_json::Value) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": namespace}, "data": data});
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
    bed.fleet
        .apply(MEMBERS[0], &format!("{namespace}\n---\n{secret}"));
}

pub(super) fn password_survives_changes_versions_and_a_rollback(bed: &Bed) {
    let addon = bed.addon("stays", "db");
    addon.install("1.0.0", &json!({}));
    assert!(addon.status().contains("\nSecret/db\n"));
    let first = passwords(addon);
    assert!(!first[0].is_empty() && first[0] != first[1]);
    for member in MEMBERS {
        bed.fleet.kubectl(member, "delete secret db -n stays");
    }
    eventually("each cluster gets its own password again", || {
        passwords(addon) == first
    });
    addon.install("1.0.0", &json!({"values": {"replicas": 2}}));
    addon.install("2.0.0", &json!({"values": {"replicas": 2}}));
    assert_eq!(passwords(addon), first);
    let urls = first
        .clone()
        .map(|it| format!("db://app:{}@db", decode_base64_text(&it).unwrap()));
    assert_eq!(addon.on_members("configmap client", "{.data.url}"), urls);
    addon.roll_back();
    runs(addon, "1.0.0");
    assert_eq!(passwords(addon), first);
}

pub(super) fn chart_is_rendered_for_a_cluster_only_once(bed: &mut Bed) {
    let addon = bed.addon("rendered-once", "db");
    addon.install("1.0.0", &json!({}));
    let (first, runs) = (passwords(addon), bed.helm_runs());
    bed.restart_hub();
    let addon = bed.addon("rendered-once", "db");
    addon.install("2.0.0", &json!({}));
    assert_eq!(bed.helm_runs() - runs, 3, "only the hub's own render");
    assert_eq!(passwords(addon), first);
    let diff = run(
        &bed.fleet,
        "windlass diff addon/rendered-once --cluster member-1",
    );
    assert!(!diff.contains("@@"), "{diff}");
}

pub(super) fn clusters_keep_their_values_through_a_restore_of_the_hub(bed: &mut Bed) {
    let [first, _] = [("1.0.0", "backup"), ("2.0.0", "restore")].map(|(version, action)| {
        let addon = bed.addon("restored", "db");
        addon.install(version, &json!({}));
        let own = passwords(addon);
        bed.fleet.kill_hub();
        bed.fleet.control(action, "hub");
        bed.restart_hub();
        own
    });
    let addon = bed.addon("restored", "db");
    let recover = "windlass recover addon/restored --member-kubeconfig '{cluster}.kubeconfig'";
    eventually("both clusters keep their version", || {
        run(&bed.fleet, recover).contains("member-1, member-2:")
    });
    let changes = run(&bed.fleet, recover);
    assert!(
        changes.contains("Deployment restored/restored"),
        "{changes}"
    );
    assert!(
        !changes.contains("Secret") && !changes.contains("ConfigMap"),
        "{changes}"
    );
    drop(run(&bed.fleet, &format!("{recover} --accept hub")));
    runs(addon, "1.0.0");
    assert_eq!(passwords(addon), first);
}

pub(super) fn clusters_keep_their_values_if_the_hub_loses_its_copies(bed: &mut Bed) {
    let addon = bed.addon("copies", "db");
    addon.install("1.0.0", &json!({}));
    let first = passwords(addon);
    let copies = "secrets -n windlass-secrets -l windlass.dev/values-for=cluster,addons.windlass.dev/addon=copies";
    let owners = bed.fleet.get(
        "hub",
        copies,
        "{.items[*].type}{.items[*].metadata.ownerReferences}",
    );
    assert_eq!(
        owners,
        [VALUES_SECRET_TYPE; 2].join(" "),
        "a restore gives an owner another UID"
    );
    bed.fleet.kubectl("hub", &format!("delete {copies}"));
    bed.restart_hub();
    let addon = bed.addon("copies", "db");
    addon.install("2.0.0", &json!({}));
    assert_eq!(passwords(addon), first);
}

pub(super) fn new_value_restarts_its_reader_and_a_kept_password_does_not(bed: &Bed) {
    preinstall(bed, "restarts", "db", &json!({"password": OWN}));
    let addon = bed.addon("restarts", "reader");
    let templates = || addon.on_members("deployment reader", "{.spec.template}");
    addon.install("1.0.0", &json!({}));
    for (host, restarts) in [("db", false), ("other", true), ("db", true)] {
        let before = templates();
        let manifest = addon.manifest("2.0.0", &json!({"values": {"host": host}}));
        bed.fleet.apply("hub", &manifest.to_string());
        addon.says("Available", "");
        let after = templates();
        assert_eq!(
            [0, 1].map(|it| after[it] != before[it]),
            [restarts; 2],
            "{host}"
        );
    }
}

pub(super) fn takeover_keeps_the_clusters_own_values_together(bed: &Bed) {
    preinstall(bed, "own", "db", &json!({"password": OWN}));
    let addon = bed.addon("own", "db");
    for host in ["one", "two"] {
        addon.install("1.0.0", &json!({"values": {"host": host}}));
        assert_eq!(passwords(addon).map(|it| it == OWN), [true, false]);
        let urls = addon.on_members("configmap client", "{.data.url}");
        assert_eq!(
            urls.map(|it| it == format!("db://app:own-password@{host}")),
            [true, false]
        );
    }
    preinstall(
        bed,
        "own-ca",
        "tls",
        &json!({"ca.crt": OWN_PEM, "ca.key": OWN_PEM}),
    );
    let addon = bed.addon("own-ca", "webhook");
    for version in ["1.0.0", "2.0.0"] {
        addon.install(version, &json!({}));
        assert_eq!(authorities(addon).map(|it| it == OWN_PEM), [true, false]);
    }
}

pub(super) fn cluster_whose_certificates_would_not_match_is_held(bed: &Bed) {
    preinstall(bed, "half", "tls", &json!({"ca.crt": OWN_PEM}));
    let addon = bed.addon("half", "webhook");
    addon.apply("1.0.0", &json!({}));
    addon.placement_says("would not match");
    addon.members_get("deployment half", "{.metadata.name}", ["", "half"]);
    bed.fleet.kubectl(MEMBERS[0], "delete secret tls -n half");
    addon.says("Available", "");
    assert_ne!(authorities(addon)[0], OWN_PEM);
}

pub(super) fn value_that_only_an_install_generates_stays(bed: &Bed) {
    let addon = bed.addon("once", "on-install");
    let [first, second] = ["1.0.0", "2.0.0"].map(|version| {
        addon.install(version, &json!({}));
        passwords(addon)
    });
    assert!(first == second && !first[0].is_empty());
}

pub(super) fn value_that_the_chart_does_not_keep_differs_per_cluster_and_per_render(bed: &Bed) {
    let addon = bed.addon("volatile", "not-kept");
    let all = ["1.0.0", "2.0.0"].map(|version| {
        addon.install(version, &json!({}));
        let urls =
            passwords(addon).map(|it| format!("db://app:{}@db", decode_base64_text(&it).unwrap()));
        assert_eq!(addon.on_members("configmap client", "{.data.url}"), urls);
        passwords(addon)
    });
    assert_eq!(BTreeSet::from_iter(all.concat()).len(), 4);
    assert!(
        !run(
            &bed.fleet,
            "windlass diff addon/volatile --cluster member-1"
        )
        .contains("@@")
    );
    addon.roll_back();
    eventually("the earlier values are back", || passwords(addon) == all[0]);
}

pub(super) fn setting_beside_a_password_can_change(bed: &Bed) {
    let addon = bed.addon("url", "in-url");
    let [first, second] = ["one", "two"].map(|host| {
        addon.install("1.0.0", &json!({"values": {"host": host}}));
        addon.on_members("configmap db", "{.data.url}")
    });
    assert!(first[0].ends_with("@one"));
    assert_eq!(first.map(|it| it.replace("@one", "@two")), second);
}

pub(super) fn overridden_objects_get_each_clusters_password(bed: &Bed) {
    let labels = "{apiVersion: v1, kind: Namespace, metadata: {name: patched}}\n---
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {name: team, namespace: patched},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Secret, name: db}, {group: '', version: v1, kind: ConfigMap, name: client}],
 policy: {overrideRules: [{clusterSelector: {clusterSelectorTerms: []},
 jsonPatchOverrides: [{op: add, path: /metadata/labels, value: {team: blue}}]}]}}}";
    bed.fleet.apply("hub", labels);
    let addon = bed.addon("patched", "db");
    addon.install("1.0.0", &json!({}));
    addon.members_get("secret db", "{.metadata.labels.team}", ["blue"; 2]);
    let own = passwords(addon);
    assert_ne!(own[0], own[1]);
    let urls = own.map(|it| format!("db://app:{}@db", decode_base64_text(&it).unwrap()));
    assert_eq!(addon.on_members("configmap client", "{.data.url}"), urls);
}

pub(super) fn status_hides_a_copy_of_a_password(bed: &Bed) {
    let addon = bed.addon("drifted", "db");
    let strategy = json!({"applyStrategy": {"whenToApply": "IfNotDrifted"}});
    addon.install(
        "1.0.0",
        &json!({"placement": {"inline": {"strategy": strategy}}}),
    );
    let own = passwords(addon).map(|it| decode_base64_text(&it).unwrap());
    for member in MEMBERS {
        let edit = r#"patch configmap client -n drifted --type=merge -p {"data":{"url":"edited"}}"#;
        bed.fleet.kubectl(member, edit);
    }
    let status = || bed.fleet.get("hub", "crp addon-drifted", "{.status}");
    eventually("both clusters report the drift", || {
        status().matches(r#""path":"/data/url""#).count() == 2
    });
    let stored = bed.fleet.kubectl("hub", "get crp,crb,works -A -o json");
    assert!(own.iter().all(|it| !stored.contains(it)), "{}", status());
}

pub(super) fn rotation_replaces_a_value_once(bed: &Bed) {
    preinstall(bed, "rotated", "db", &json!({"password": OWN}));
    let addon = bed.addon("rotated", "db");
    addon.apply("1.0.0", &json!({"rotations": {"typo": 1}}));
    addon.says("Available", "has no effect on typo");
    let old = passwords(addon);
    addon.install("2.0.0", &json!({"rotations": {"db": 1}}));
    let new = passwords(addon);
    assert!(new[0] != new[1] && new.iter().all(|it| !old.contains(it)));
    addon.roll_back();
    runs(addon, "1.0.0");
    assert_eq!(passwords(addon), new);
}

pub(super) fn hub_that_has_lost_everything_keeps_the_clusters_values(bed: &Bed) {
    let (addon, hub) = (bed.addon("lost", "db"), |args: &str| {
        bed.fleet.kubectl("hub", args)
    });
    let abandons =
        json!({"inline": {"strategy": {"deleteStrategy": {"propagationPolicy": "Abandon"}}}});
    addon.install("1.0.0", &json!({"placement": abandons}));
    let first = passwords(addon);
    addon.delete();
    eventually("the hub has no render", || {
        !hub("get resourceenvelopes -n lost").contains("lost-0")
    });
    addon.install("2.0.0", &json!({}));
    assert_eq!(passwords(addon), first);
}

/// argo-cd#9830.
pub(super) fn secret_of_an_install_hook_matches_its_webhook(bed: &Bed) {
    let addon = bed.addon("in-hook", "hooked-webhook");
    addon.install("1.0.0", &json!({"hooks": "Run"}));
    let first = authorities(addon);
    assert!(!first[0].is_empty() && first[0] != first[1]);
    addon.install("2.0.0", &json!({"hooks": "Run"}));
    assert_eq!(authorities(addon), first);
    addon.roll_back();
    runs(addon, "1.0.0");
    assert_eq!(authorities(addon), first);
}

pub(super) fn password_stays_with_the_data_when_a_tool_deletes_the_addon(bed: &Bed) {
    prune_and_install_again(bed, "pruned", &json!({}));
    bed.fleet.apply("hub", &Placement::new("pruned-ref").yaml());
    let fields = json!({"placement": {"ref": {"name": "pruned-ref"}}});
    prune_and_install_again(bed, "pruned-ref", &fields);
}

fn prune_and_install_again(bed: &Bed, name: &'static str, fields: &Value) {
    let (addon, fleet) = (bed.addon(name, "db"), &bed.fleet);
    addon.install("1.0.0", fields);
    let claim = format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data-db-0, namespace: {name}}},
        spec: {{accessModes: [ReadWriteOnce], volumeName: db, resources: {{requests: {{storage: 1Gi}}}}}}}}");
    for member in MEMBERS {
        fleet.apply(member, &claim);
        let bound = r#"--type=merge --subresource=status -p {"status":{"phase":"Bound"}}"#;
        fleet.kubectl(member, &format!("patch pvc data-db-0 -n {name} {bound}"));
    }
    let state = || {
        [
            passwords(addon),
            addon.on_members("pvc data-db-0", "{.metadata.uid}"),
        ]
    };
    let before = state();
    for cascade in ["background", "foreground"] {
        fleet.kubectl(
            "hub",
            &format!("annotate addon {name} a=b --field-manager=argocd-controller"),
        );
        fleet.kubectl(
            "hub",
            &format!("delete addon {name} --cascade={cascade} --timeout=60s"),
        );
        addon.members_get(&format!("deployment {name}"), "{.metadata.name}", [""; 2]);
        addon.install("1.0.0", fields);
        assert_eq!(state(), before, "{name} {cascade}");
    }
}
