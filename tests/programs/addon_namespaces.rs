//! Charts with objects outside the release's namespace.

use serde_json::json;
use windlass_tests::charts::{Chart, Helm};
use windlass_tests::place::{App, config_map, has_all};
use windlass_tests::{Group, eventually, scenarios};

use crate::addon_charts::bed::{Addon, Bed, DEPLOYMENT, MEMBERS};

/// It renders the Namespaces in `own`, and a Role in each of those and in each of `watched`.
const SPREAD: &str = r#"
{{- range .Values.own }}
---
{apiVersion: v1, kind: Namespace, metadata: {name: {{ . }}, labels: {purpose: secrets}}}
{{- end }}
{{- range concat .Values.own .Values.watched }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: {{ . }}}
rules: [{apiGroups: [""], resources: [secrets], verbs: [get]}]
{{- end }}
"#;

pub(crate) fn tests() -> Vec<Group> {
    let scenarios = scenarios! { up;
        chart_in_kube_system_brings_a_second_namespace,
        reserved_namespaces_are_named_in_one_step,
        chart_brings_its_own_reserved_namespace,
        addon_in_a_namespace_of_the_hub_is_created_again,
        value_adds_and_removes_a_namespace_of_somebody_else,
        missing_namespace_is_named_and_not_created,
        namespace_of_another_placement_stays_apart,
        rendered_namespace_with_objects_of_others_stays,
        variant_has_its_own_namespaces,
        plan_shows_the_objects_of_another_namespace,
        users_placement_selects_only_namespaces_that_the_chart_lacks,
        addon_is_created_again_for_a_placement_with_its_name,
    };
    vec![scenarios.build()]
}

fn up() -> Bed {
    Bed::with_charts("addon-namespaces", |_| {
        let chart = Chart::new("spread", "1.0.0").file("values.yaml", "own: []\nwatched: []");
        let chart = chart.file("templates/a.yaml", DEPLOYMENT);
        vec![chart.file("templates/b.yaml", SPREAD)]
    })
}

fn on_members(bed: &Bed, what: &str, path: &str) -> [String; 2] {
    MEMBERS.map(|it| bed.fleet.get(it, what, path))
}

fn roles_are(bed: &Bed, namespace: &str, expected: [&str; 2]) {
    let what = format!("role reader -n {namespace}");
    eventually(&format!("{what} is {expected:?}"), || {
        on_members(bed, &what, "{.kind}") == expected
    });
}

fn create_namespace(bed: &Bed, name: &str) {
    for member in MEMBERS {
        bed.fleet
            .kubectl(member, &format!("create namespace {name}"));
    }
}

fn snapshots(bed: &Bed, addon: Addon<'_>) -> usize {
    let what = format!(
        "clusterresourcesnapshots -l kubernetes-fleet.io/parent-CRP=addon-{}",
        addon.name
    );
    let names = bed.fleet.get("hub", &what, "{.items[*].metadata.name}");
    names.split_whitespace().count()
}

fn chart_in_kube_system_brings_a_second_namespace(bed: &Bed) {
    let addon = bed.addon("net", "spread");
    let mut fields = json!({"namespace": "kube-system", "values": {"own": ["net-secrets"]}});
    addon.apply("1.0.0", &fields);
    addon.says("NamespaceReserved", "list it in spec.reservedNamespaces");
    fields["reservedNamespaces"] = json!(["kube-system"]);
    addon.install("1.0.0", &fields);
    let labels = || on_members(bed, "namespace net-secrets", "{.metadata.labels.purpose}");
    assert_eq!(labels(), ["secrets"; 2]);
    roles_are(bed, "net-secrets", ["Role"; 2]);
    assert_eq!(bed.fleet.get("hub", "namespace net-secrets", "{.kind}"), "");
    addon.delete();
    assert_eq!(labels(), ["", ""]);
}

fn reserved_namespaces_are_named_in_one_step(bed: &Bed) {
    let addon = bed.addon("reserved", "spread");
    let mut fields =
        json!({"values": {"own": ["kube-net"], "watched": ["default", "kube-public"]}});
    addon.apply("1.0.0", &fields);
    addon.says(
        "ObjectRejected",
        "allow default and kube-net and kube-public in spec.reservedNamespaces",
    );
    fields["reservedNamespaces"] = json!(["default", "kube-net", "kube-public"]);
    addon.install("1.0.0", &fields);
    for namespace in ["default", "kube-net", "kube-public"] {
        roles_are(bed, namespace, ["Role"; 2]);
    }
    fields["values"]["watched"] = json!(["fleet-system"]);
    addon.apply("1.0.0", &fields);
    addon.says("ObjectRejected", "fleet-system is reserved; choose another");
    addon.delete();
    assert_eq!(on_members(bed, "namespace kube-net", "{.kind}"), ["", ""]);
}

fn chart_brings_its_own_reserved_namespace(bed: &Bed) {
    let addon = bed.addon("overlay", "spread");
    let own = ["kube-overlay"];
    let fields = json!({"namespace": own[0], "reservedNamespaces": own, "values": {"own": own}});
    addon.install("1.0.0", &fields);
    roles_are(bed, own[0], ["Role"; 2]);
    addon.delete();
    assert_eq!(
        on_members(bed, "namespace kube-overlay", "{.kind}"),
        ["", ""]
    );
}

fn addon_in_a_namespace_of_the_hub_is_created_again(bed: &Bed) {
    let addon = bed.addon("misplaced", "spread");
    addon.apply("1.0.0", &json!({"namespace": "fleet-system"}));
    addon.says(
        "NamespaceReserved",
        "create the Addon again with another namespace",
    );
    addon.delete();
    addon.install("1.0.0", &json!({}));
}

fn value_adds_and_removes_a_namespace_of_somebody_else(bed: &Bed) {
    let addon = bed.addon("operator", "spread");
    create_namespace(bed, "team");
    let state = || {
        let versions = "{.metadata.uid} {.metadata.resourceVersion}";
        ["namespace team", "deployment operator -n operator"]
            .map(|it| on_members(bed, it, versions))
    };
    addon.install("1.0.0", &json!({}));
    let before = state();
    addon.install("1.0.0", &json!({"values": {"watched": ["team"]}}));
    roles_are(bed, "team", ["Role"; 2]);
    addon.install("1.0.0", &json!({"values": {"own": ["instead"]}}));
    roles_are(bed, "team", ["", ""]);
    assert_eq!((snapshots(bed, addon), state()), (3, before.clone()));
    addon.roll_back();
    roles_are(bed, "instead", ["", ""]);
    roles_are(bed, "team", ["Role"; 2]);
    addon.delete();
    roles_are(bed, "team", ["", ""]);
    assert_eq!(state()[0], before[0]);
}

fn missing_namespace_is_named_and_not_created(bed: &Bed) {
    let addon = bed.addon("early", "spread");
    addon.apply("1.0.0", &json!({"values": {"watched": ["late"]}}));
    addon.says("PlacementFailing", r#"namespaces "late" not found"#);
    create_namespace(bed, "late");
    addon.says("Available", "");
}

fn namespace_of_another_placement_stays_apart(bed: &Bed) {
    let (addon, shop) = (bed.addon("guest", "spread"), App::new(&bed.fleet, "shop"));
    shop.select(&[&config_map("own", "1")]);
    shop.wait();
    let index = shop.index();
    addon.install("1.0.0", &json!({"values": {"watched": ["shop"]}}));
    let selected = |name: &str| {
        let path = "{.status.selectedResources[*].name}";
        bed.fleet.get("hub", &format!("crp {name}"), path)
    };
    assert!(!selected("addon-guest").contains("shop") && !selected("addon-guest").contains("own"));
    // The chart now renders the Namespace that the other placement owns.
    addon.install("1.0.0", &json!({"values": {"own": ["shop"]}}));
    let labels = on_members(bed, "namespace shop", "{.metadata.labels.purpose}");
    assert_eq!(labels, ["secrets"; 2]);
    addon.delete();
    roles_are(bed, "shop", ["", ""]);
    assert_eq!(
        on_members(bed, "configmap own -n shop", "{.data.key}"),
        ["1"; 2]
    );
    assert_eq!(shop.index(), index);
}

fn rendered_namespace_with_objects_of_others_stays(bed: &Bed) {
    let addon = bed.addon("maker", "spread");
    addon.install("1.0.0", &json!({"values": {"own": ["made"]}}));
    bed.fleet.apply(
        MEMBERS[0],
        &config_map("theirs", "1").replace("$NS", "made"),
    );
    addon.install("1.0.0", &json!({}));
    eventually("only the empty Namespace is gone", || {
        on_members(bed, "namespace made", "{.status.phase}") == ["Active", ""]
    });
    addon.delete();
    assert_eq!(
        on_members(bed, "configmap theirs -n made", "{.data.key}"),
        ["1", ""]
    );
}

fn variant_has_its_own_namespaces(bed: &Bed) {
    let addon = bed.addon("varied", "spread");
    bed.fleet
        .kubectl("hub", &format!("label cluster {} varied=yes", MEMBERS[1]));
    let rule = json!({"name": "more", "labelSelector": {"matchLabels": {"varied": "yes"}}, "values": {"own": ["more"]}});
    addon.install("1.0.0", &json!({"clusterValues": [rule]}));
    roles_are(bed, "more", ["", "Role"]);
    // A cluster's label must not choose a reserved namespace.
    let rule = json!({"name": "all", "values": {"watched": ["${MEMBER-CLUSTER-NAME}"]}});
    addon.apply("1.0.0", &json!({"clusterValues": [rule]}));
    addon.says("VariableTransformed", "name or namespace");
}

fn plan_shows_the_objects_of_another_namespace(bed: &Bed) {
    let (addon, files) = (
        bed.addon("planned", "spread"),
        App::new(&bed.fleet, "planned"),
    );
    let plan = || {
        let fields = json!({"values": {"own": ["planned-own"]}});
        files.write(&[&addon.manifest("1.0.0", &fields).to_string()]);
        let helm = Helm::binary();
        let command = format!(
            "windlass plan -o wide -f $NS.yaml --helm-binary {}",
            helm.display()
        );
        files.run(&command).unwrap()
    };
    let added = ["Namespace planned-own", "Role planned-own/reader"];
    has_all(&plan(), &added);
    addon.install("1.0.0", &json!({}));
    has_all(&plan(), &added);
}

fn users_placement_selects_only_namespaces_that_the_chart_lacks(bed: &Bed) {
    let addon = bed.addon("by-ref", "spread");
    let place = |namespaces: &[&str]| {
        let selector =
            |name| json!({"group": "", "version": "v1", "kind": "Namespace", "name": name});
        let mut selectors = Vec::from_iter(namespaces.iter().map(selector));
        selectors.push(
            json!({"group": "placement.kubernetes-fleet.io", "version": "v1beta1",
            "kind": "ClusterResourceEnvelope",
            "labelSelector": {"matchLabels": {"addons.windlass.dev/addon": "by-ref"}}}),
        );
        let placement = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1",
            "kind": "ClusterResourcePlacement", "metadata": {"name": "mine"},
            "spec": {"resourceSelectors": selectors,
                "strategy": {"rollingUpdate": {"maxUnavailable": 2, "unavailablePeriodSeconds": 0}}}});
        bed.fleet.apply("hub", &placement.to_string());
    };
    let mut fields =
        json!({"placement": {"ref": {"name": "mine"}}, "values": {"own": ["ref-own"]}});
    place(&["by-ref"]);
    addon.install("1.0.0", &fields);
    roles_are(bed, "ref-own", ["Role"; 2]);
    fields["values"]["watched"] = json!(["ref-watched"]);
    addon.apply("1.0.0", &fields);
    addon.says("PlacementProgressing", "select the Namespace ref-watched");
    place(&["by-ref", "ref-own", "ref-watched"]);
    addon.says("Available", "");
    roles_are(bed, "ref-watched", ["Role"; 2]);
}

fn addon_is_created_again_for_a_placement_with_its_name(bed: &Bed) {
    let (addon, app) = (
        bed.addon("named", "spread"),
        App::new(&bed.fleet, "addon-named"),
    );
    app.select(&[]);
    addon.apply("1.0.0", &json!({"namespace": app.name}));
    addon.says("PlacementConflict", "create the Addon again");
    addon.delete();
    let fields = json!({"namespace": app.name, "placement": {"ref": {"name": app.name}}});
    addon.install("1.0.0", &fields);
}
