//! Each cluster decides the scope of a kind that the hub doesn't know.

use serde_json::json;
use windlass_tests::charts::Chart;
use windlass_tests::place::crd;

use crate::addon_charts::bed::{Bed, MEMBERS};

const OBJECTS: &str = "
{apiVersion: {{ .Chart.Name }}.example.com/v1, kind: Gate, metadata: {name: main}, spec: {version: '{{ .Chart.Version }}'}}
---
{apiVersion: {{ .Chart.Name }}.example.com/v1, kind: Door, metadata: {name: front}}
";

/// Gates are cluster-scoped, and doors are not.
fn definitions(chart: &str) -> String {
    let [gate, door] =
        ["Gate", "Door"].map(|kind| crd(kind, &format!("{chart}.example.com"), &["v1"]));
    format!("{}\n---\n{door}", gate.replace("Namespaced", "Cluster"))
}

pub(super) fn up() -> Bed {
    Bed::with_charts("addon-scopes", |_| {
        let chart = |name, version| Chart::new(name, version).file("templates/a.yaml", OBJECTS);
        let other = "{apiVersion: v1, kind: ConfigMap, metadata: {name: other}}";
        vec![
            chart("dropped", "1.0.0").file("crds/all.yaml", &definitions("dropped")),
            chart("dropped", "2.0.0"),
            chart("unknown", "1.0.0"),
            chart("unknown", "2.0.0"),
            Chart::new("unknown", "3.0.0").file("templates/a.yaml", other),
        ]
    })
}

pub(super) fn object_stays_when_the_chart_drops_its_crd(bed: &Bed) {
    let addon = bed.addon("dropped", "dropped");
    let gate = |path| addon.on_members("gates.dropped.example.com main", path);
    addon.install("1.0.0", &json!({}));
    let created = gate("{.metadata.uid}");
    addon.install("2.0.0", &json!({}));
    assert_eq!(gate("{.spec.version}"), ["2.0.0"; 2]);
    assert_eq!(gate("{.metadata.uid}"), created);
}

pub(super) fn cluster_scoped_object_is_applied_handed_over_and_pruned(bed: &Bed) {
    let [first, second] = ["first", "second"].map(|name| bed.addon(name, "unknown"));
    let gate = |path| first.on_members("gates.unknown.example.com main", path);
    first.apply("1.0.0", &json!({}));
    first.placement_says("install it there");
    for member in MEMBERS {
        bed.fleet.apply(member, &definitions("unknown"));
    }
    first.says("Available", "");
    assert_eq!(gate("{.metadata.namespace}{.spec.version}"), ["1.0.0"; 2]);
    assert_eq!(
        first.on_members("doors.unknown.example.com front", "{.metadata.namespace}"),
        ["first"; 2]
    );
    let created = gate("{.metadata.uid}");

    second.apply("2.0.0", &json!({}));
    second.placement_says("another placement");
    first.delete();
    second.says("Available", "");
    assert_eq!(gate("{.spec.version}"), ["2.0.0"; 2]);
    assert_eq!(gate("{.metadata.uid}"), created);

    second.install("3.0.0", &json!({}));
    first.members_get("gates.unknown.example.com main", "{.kind}", ["", ""]);
}

pub(super) fn envelope_of_a_tenant_reaches_no_cluster_scoped_object(bed: &Bed) {
    for member in MEMBERS {
        bed.fleet.apply(member, &definitions("tenant"));
    }
    let api = "placement.kubernetes-fleet.io/v1beta1";
    let gate = json!({"apiVersion": "tenant.example.com/v1", "kind": "Gate",
        "metadata": {"name": "main", "namespace": "team"}});
    for object in [
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team"}}),
        json!({"apiVersion": api, "kind": "ResourceEnvelope", "metadata": {"name": "e", "namespace": "team"},
            "data": {"gate": gate}}),
        json!({"apiVersion": api, "kind": "ClusterResourcePlacement", "metadata": {"name": "addon-team"},
            "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": "team"}]}}),
    ] {
        bed.fleet.apply("hub", &object.to_string());
    }
    let team = bed.addon("team", "tenant");
    team.placement_says("Gate is cluster-scoped; remove the namespace");
    assert_eq!(
        team.on_members("gates.tenant.example.com main", "{.kind}"),
        ["", ""]
    );
}
