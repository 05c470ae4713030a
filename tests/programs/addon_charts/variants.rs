//! Values that differ per cluster. Each scenario has its own label, which has the Addon's name.

use serde_json::{Value, json};
use windlass_tests::charts::Chart;
use windlass_tests::eventually;

use super::bed::{Addon, Bed, DEPLOYMENT, MEMBERS};

const OBJECTS: &str = r#"
{{- $old := (lookup "v1" "Secret" .Release.Namespace "s").data | default dict }}
apiVersion: v1
kind: Secret
metadata: {name: s}
data: {password: {{ $old.password | default (randAlphaNum 16 | b64enc) }}, text: {{ .Values.text | b64enc | quote }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: c}
data:
  text: {{ if .Values.loud }}{{ upper .Values.text }}{{ else }}{{ .Values.text }}{{ end }}
  random: {{ randAlpha 8 | quote }}
  {{- if eq .Values.text "TODO" }}{{ fail "text is not set" }}{{ end }}
  more: {{ toJson .Values.more | quote }}
{{- if .Values.extra }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}
{{- end }}
{{- if .Values.claim }}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
{{- end }}
"#;

pub(super) fn charts() -> Vec<Chart> {
    let chart = Chart::new("varied", "1.0.0").file("values.yaml", "text: none\nmore: {dropped: 1}");
    vec![
        chart
            .file("templates/a.yaml", OBJECTS)
            .file("templates/b.yaml", DEPLOYMENT),
    ]
}

/// The Addon's value as `text` for all clusters, and other values for those with its label.
fn rules(addon: Addon<'_>, labelled: &Value) -> Value {
    json!({"clusterValues": [
        {"name": "all", "values": {"text": format!("${{MEMBER-CLUSTER-VALUE-{}}}", addon.name)}},
        {"name": "prod", "labelSelector": {"matchLabels": {addon.name: "prod"}}, "values": labelled},
    ]})
}

fn set_value(bed: &Bed, addon: Addon<'_>, member: &str, text: &str) {
    let value = format!("values.windlass.dev/{}={text}", addon.name);
    bed.fleet.kubectl(
        "hub",
        &format!("annotate cluster {member} {value} --overwrite"),
    );
}

fn set_values(bed: &Bed, addon: Addon<'_>, texts: [&str; 2]) {
    MEMBERS
        .iter()
        .zip(texts)
        .for_each(|(member, text)| set_value(bed, addon, member, text));
}

fn label(bed: &Bed, addon: Addon<'_>, member: &str, text: &str) {
    bed.fleet.kubectl(
        "hub",
        &format!("label cluster {member} {}={text} --overwrite", addon.name),
    );
}

fn texts_are(addon: Addon<'_>, texts: [&str; 2]) {
    addon.members_get("configmap c", "{.data.text}", texts);
}

pub(super) fn rules_and_variables_give_each_cluster_its_values(bed: &Bed) {
    let addon = bed.addon("both", "varied");
    set_values(bed, addon, ["0999991", "2.4"]);
    let more = json!({"dropped": null, "hosts": [{"name": "app.${MEMBER-CLUSTER-NAME}.example.com"}], "run": "${HOME}"});
    addon.install("1.0.0", &rules(addon, &json!({"more": more})));
    texts_are(addon, ["0999991", "2.4"]);
    assert_eq!(
        addon.on_members("secret s", "{.data.text}"),
        ["MDk5OTk5MQ==", "Mi40"]
    );
    let versions = || addon.on_members("configmap c", "{.metadata.resourceVersion}");
    let (before, passwords) = (versions(), addon.on_members("secret s", "{.data.password}"));

    label(bed, addon, MEMBERS[1], "prod");
    let filled = r#"{"hosts":[{"name":"app.member-2.example.com"}],"run":"${HOME}"}"#;
    addon.members_get("configmap c", "{.data.more}", [r#"{"dropped":1}"#, filled]);
    assert!(
        addon
            .status()
            .lines()
            .any(|it| it.starts_with("all+prod") && it.contains("member-2"))
    );

    let checksums = || {
        addon.on_members(
            "deployment both",
            "{.spec.template.metadata.annotations.checksum}",
        )
    };
    let old = checksums();
    set_value(bed, addon, MEMBERS[1], "arn:aws:iam::1:role/a");
    texts_are(addon, ["0999991", "arn:aws:iam::1:role/a"]);
    eventually("the Pods restart", || checksums()[1] != old[1]);
    addon.says("Available", "");
    assert_eq!([&versions()[0], &checksums()[0]], [&before[0], &old[0]]);
    assert_eq!(addon.on_members("secret s", "{.data.password}"), passwords);
}

pub(super) fn one_clusters_problem_stays_there(bed: &Bed) {
    let addon = bed.addon("apart", "varied");
    addon.apply("1.0.0", &rules(addon, &json!({"loud": true})));
    addon.says("WaitingForValues", "values.windlass.dev/apart");
    set_value(bed, addon, MEMBERS[0], "one");
    texts_are(addon, ["one", ""]);
    addon.placement_says("has no annotation values.windlass.dev/apart");
    set_value(bed, addon, MEMBERS[1], "two");
    texts_are(addon, ["one", "two"]);

    label(bed, addon, MEMBERS[1], "prod");
    addon.placement_says(
        "VariableTransformed: The chart uses ${MEMBER-CLUSTER-VALUE-apart} to compute /data/text",
    );
    set_value(bed, addon, MEMBERS[0], "three");
    texts_are(addon, ["three", "two"]);
}

pub(super) fn value_that_the_chart_rejects_holds_only_its_cluster(bed: &Bed) {
    let addon = bed.addon("todo", "varied");
    set_values(bed, addon, ["TODO", "fine"]);
    addon.apply("1.0.0", &rules(addon, &json!({})));
    addon.placement_says("text is not set");
    texts_are(addon, ["", "fine"]);
    set_value(bed, addon, MEMBERS[0], "done");
    texts_are(addon, ["done", "fine"]);
}

pub(super) fn claim_stays_when_a_label_selects_a_variant_without_it(bed: &Bed) {
    let addon = bed.addon("claim", "varied");
    set_values(bed, addon, ["a", "b"]);
    MEMBERS
        .iter()
        .for_each(|member| label(bed, addon, member, "prod"));
    addon.apply(
        "1.0.0",
        &rules(addon, &json!({"claim": true, "text": "prod"})),
    );
    addon.members_get(
        "persistentvolumeclaim data",
        "{.metadata.name}",
        ["data"; 2],
    );
    let uids = addon.on_members("persistentvolumeclaim data", "{.metadata.uid}");
    for member in MEMBERS {
        let patch = "patch persistentvolumeclaim data -n claim --type=merge";
        bed.fleet.kubectl(
            member,
            &format!(r#"{patch} -p {{"spec":{{"volumeName":"data"}}}}"#),
        );
        bed.fleet.kubectl(
            member,
            &format!(r#"{patch} --subresource=status -p {{"status":{{"phase":"Bound"}}}}"#),
        );
    }
    MEMBERS
        .iter()
        .for_each(|member| label(bed, addon, member, "prdo"));
    texts_are(addon, ["a", "b"]);
    eventually("the placement names the claim", || {
        bed.fleet
            .get("hub", "crp addon-claim", "{.status.conditions}")
            .contains("PersistentVolumeClaim")
    });
    assert_eq!(
        addon.on_members(
            "persistentvolumeclaim data",
            "{.metadata.uid}{.metadata.deletionTimestamp}"
        ),
        uids
    );
}

pub(super) fn setting_beside_a_password_follows_a_variable_and_a_variant(bed: &Bed) {
    let addon = bed.addon("beside", "in-url");
    let rules = |name: &str| {
        json!({"clusterValues": [{"name": name, "values": {"host": "${MEMBER-CLUSTER-VALUE-beside}"}},
            {"name": "prod", "labelSelector": {"matchLabels": {"beside": "prod"}}, "values": {"host": "prod"}}]})
    };
    set_values(bed, addon, ["one", "one"]);
    addon.install("1.0.0", &rules("all"));
    let first = addon.on_members("configmap db", "{.data.url}");
    let have = |hosts: [&str; 2]| {
        let urls = [0, 1].map(|at| first[at].replace("@one", &format!("@{}", hosts[at])));
        addon.members_get("configmap db", "{.data.url}", [&urls[0], &urls[1]]);
    };
    set_value(bed, addon, MEMBERS[0], "two");
    have(["two", "one"]);

    addon.install("2.0.0", &rules("renamed"));
    set_value(bed, addon, MEMBERS[1], "two");
    have(["two", "two"]);

    label(bed, addon, MEMBERS[1], "prod");
    have(["two", "prod"]);
}

pub(super) fn rollback_restores_each_clusters_values(bed: &Bed) {
    let addon = bed.addon("back", "varied");
    set_values(bed, addon, ["a", "b"]);
    label(bed, addon, MEMBERS[1], "prod");
    for (text, extra) in [("old", false), ("new", true)] {
        let mut spec = rules(addon, &json!({"text": text, "extra": extra}));
        spec["clusterValues"][0]["values"]["extra"] = json!(true);
        addon.install("1.0.0", &spec);
    }
    texts_are(addon, ["a", "new"]);
    addon.members_get("configmap extra", "{.kind}", ["ConfigMap"; 2]);
    addon.roll_back();
    texts_are(addon, ["a", "old"]);
    addon.members_get("configmap extra", "{.kind}", ["ConfigMap", ""]);
}

pub(super) fn helm_runs_per_variant_and_not_per_cluster(bed: &Bed) {
    let cluster = |number: usize| {
        let name = format!("c-{number}");
        json!({"apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster",
            "metadata": {"name": name, "labels": {"group": (number % 3).to_string()}},
            "spec": {"identity": {"kind": "User", "name": name}}})
        .to_string()
    };
    bed.fleet.apply(
        "hub",
        &Vec::from_iter((1..500).map(cluster)).join("\n---\n"),
    );
    let of_group = |group: &str| json!({"name": group, "labelSelector": {"matchLabels": {"group": group}}, "values": {"more": {"group": group}}});
    let all = json!({"name": "all", "values": {"text": "${MEMBER-CLUSTER-NAME}"}});
    let addon = bed.addon("many", "varied");
    addon.install(
        "1.0.0",
        &json!({"clusterValues": [all, of_group("1"), of_group("2")]}),
    );
    let counts = |expected: &str| {
        eventually("all clusters count", || {
            addon.get("{.status.variants[*].clusters}") == expected
        });
    };
    counts("167 167 166");
    let runs = bed.helm_runs();
    println!("Helm ran {runs} times");
    // Three runs generate the password of the one cluster that gets the Addon.
    assert!(runs <= 15 + 3, "{runs}");
    bed.fleet.apply("hub", &cluster(500));
    counts("167 167 167");
    assert_eq!(bed.helm_runs(), runs);
}
