//! The folder `crds/` of a chart is a minimum.

use serde_json::{Value, json};
use windlass_tests::agents::Agents;
use windlass_tests::charts::Chart;
use windlass_tests::metrics::Requests;
use windlass_tests::pages::run;
use windlass_tests::{QUIET, eventually, unchanged_for};

use crate::addon_charts::bed::{Addon, Bed, MEMBERS};

const SETTINGS: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {version: '{{ .Chart.Version }}'}}";
/// Each release has its own kind, because all scenarios share the clusters.
const CHARTS: [&str; 9] = [
    "foreign", "lacking", "moving", "stored", "edited", "unserved", "shared", "rested", "pulled",
];
/// The versions of the CRD in each version of a chart, and their fields. The last one is stored.
const HISTORY: [(&[&str], &[&str]); 5] = [
    (&["v1"], &["size"]),
    (&["v1"], &["onlyFor", "size"]),
    (&["v1", "v2"], &["onlyFor", "size"]),
    (&["v2"], &["color", "size"]),
    (&[], &[]),
];

fn definition(chart: &str, versions: &[&str], fields: &[&str]) -> Value {
    let fields = fields
        .iter()
        .map(|it| ((*it).to_owned(), json!({"type": "string"})));
    let spec = json!({"type": "object", "properties": serde_json::Map::from_iter(fields)});
    let version = |name: &&str| {
        json!({"name": name, "served": true, "storage": Some(name) == versions.last(),
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}})
    };
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("widgets.{chart}.example.com"), "annotations": {"helm.sh/hook": "crd-install"}},
        "spec": {"group": format!("{chart}.example.com"), "scope": "Cluster",
            "names": {"kind": "Widget", "plural": "widgets"}, "versions": Vec::from_iter(versions.iter().map(version))}})
}

fn definition_in(chart: &str, version: usize) -> Value {
    let (versions, fields) = HISTORY[version - 1];
    definition(chart, versions, fields)
}

fn widget(chart: &str, version: &str, spec: &Value) -> String {
    json!({"apiVersion": format!("{chart}.example.com/{version}"), "kind": "Widget",
        "metadata": {"name": "main"}, "spec": spec})
    .to_string()
}

pub(super) fn up() -> Bed {
    Bed::with_charts("addon-crds", charts)
}

pub(super) fn up_without_our_agent() -> Bed {
    Bed::start("addon-crds-pulled", &[], charts)
}

fn charts(_: &str) -> Vec<Chart> {
    let chart = |name: &str, version: usize| {
        let mut chart =
            Chart::new(name, &format!("{version}.0.0")).file("templates/a.yaml", SETTINGS);
        if !HISTORY[version - 1].0.is_empty() {
            let text = format!(
                "# Source: {name}/templates/crd.yaml\n{}",
                definition_in(name, version)
            );
            chart = chart.file("crds/widgets.yaml", &text);
        }
        match name {
            "unserved" => chart.file("templates/b.yaml", &widget(name, "v2", &json!({}))),
            _ => chart,
        }
    };
    let versions = |name| (1..=HISTORY.len()).map(move |it| chart(name, it));
    CHARTS.into_iter().flat_map(versions).collect()
}

fn crd_of(chart: &str) -> String {
    format!("customresourcedefinition widgets.{chart}.example.com")
}

fn apply_on_members(bed: &Bed, object: &str) {
    for member in MEMBERS {
        let command = "apply --server-side --force-conflicts --field-manager=other -f -";
        // The kind may not be served yet.
        eventually("the member accepts the object", || {
            bed.fleet.try_kubectl(member, command, Some(object)).is_ok()
        });
    }
}

/// Whether a cluster's CRD has the versions and fields of this version of the chart, and no others.
fn has_crd_of(bed: &Bed, cluster: &str, chart: &str, version: usize) -> bool {
    let live = bed
        .fleet
        .kubectl(cluster, &format!("get {} -o json", crd_of(chart)));
    let live: Value = serde_json::from_str(&live).unwrap();
    live["spec"]["versions"] == definition_in(chart, version)["spec"]["versions"]
}

fn members_have_crd_of(bed: &Bed, chart: &str, version: usize) -> bool {
    MEMBERS.iter().all(|it| has_crd_of(bed, it, chart, version))
}

/// Installs a version, and waits until the members run it.
fn go_to(addon: Addon<'_>, version: usize) {
    let version = format!("{version}.0.0");
    addon.install(&version, &json!({}));
    assert_eq!(
        addon.on_members("configmap settings", "{.data.version}"),
        [version.as_str(); 2]
    );
}

fn wait_until_nothing_is_kept(addon: Addon<'_>) {
    eventually("the warning ends", || {
        let conditions = addon.get("{.status.conditions}");
        conditions.contains("Available") && !conditions.contains("CustomResourceDefinition")
    });
}

pub(super) fn newer_crd_of_somebody_else_stays_as_it_is(bed: &Bed) {
    let addon = bed.addon("foreign", "foreign");
    apply_on_members(bed, &definition_in("foreign", 2).to_string());
    apply_on_members(bed, &widget("foreign", "v1", &json!({"onlyFor": "test"})));
    let state = || addon.on_members(&crd_of("foreign"), "{.metadata.resourceVersion}");
    let before = state();
    go_to(addon, 1);
    wait_until_nothing_is_kept(addon);
    addon.delete();
    assert_eq!(state(), before);
    assert_eq!(
        addon.on_members("widgets.foreign.example.com main", "{.spec.onlyFor}"),
        ["test"; 2]
    );
}

pub(super) fn status_says_what_the_crd_of_somebody_else_lacks(bed: &Bed) {
    let addon = bed.addon("lacking", "lacking");
    apply_on_members(bed, &definition_in("lacking", 1).to_string());
    go_to(addon, 2);
    addon.says(
        "Available",
        "On member-1, member-2: CustomResourceDefinition widgets.lacking.example.com lacks the field spec.onlyFor in \
         v1, and stays because this Addon did not create it",
    );
    assert!(members_have_crd_of(bed, "lacking", 1));
    apply_on_members(bed, &definition_in("lacking", 3).to_string());
    wait_until_nothing_is_kept(addon);

    // Once it is missing, the Addon creates its own.
    for member in MEMBERS {
        bed.fleet.kubectl(
            member,
            &format!("delete {} --wait=false", crd_of("lacking")),
        );
    }
    addon.members_get(&crd_of("lacking"), "{.spec.versions[*].name}", ["v1"; 2]);
    assert!(members_have_crd_of(bed, "lacking", 2));
}

pub(super) fn own_crd_follows_the_chart_only_forward(bed: &Bed) {
    let addon = bed.addon("moving", "moving");
    let uids = || addon.on_members(&crd_of("moving"), "{.metadata.uid}");
    go_to(addon, 1);
    let created = uids();
    go_to(addon, 2);
    addon.roll_back();
    addon.members_get("configmap settings", "{.data.version}", ["1.0.0"; 2]);
    assert!(members_have_crd_of(bed, "moving", 2));
    drop(run(&bed.fleet, "windlass run retry addon/moving"));
    drop(run(&bed.fleet, "windlass resume addon/moving"));
    // Columns: the next version of the chart, and the one whose CRD the clusters have afterwards.
    for (version, expected) in [(5, 2), (1, 2), (3, 3), (2, 3)] {
        go_to(addon, version);
        assert!(members_have_crd_of(bed, "moving", expected), "{version}");
        assert!(
            !addon
                .get("{.status.conditions}")
                .contains("CustomResourceDefinition")
        );
    }
    assert_eq!(uids(), created);
    addon.delete();
    assert_eq!(uids(), ["", ""]);
}

pub(super) fn crd_that_drops_a_stored_version_waits_for_the_advised_steps(bed: &Bed) {
    let addon = bed.addon("stored", "stored");
    go_to(addon, 2);
    go_to(addon, 4);
    addon.says(
        "Available",
        "first go to a version of the chart that has v1 and stores another",
    );
    assert!(members_have_crd_of(bed, "stored", 2));
    go_to(addon, 3);
    go_to(addon, 4);
    addon.says("Available", "remove v1 from its status.storedVersions");
    assert!(members_have_crd_of(bed, "stored", 3));
    for member in MEMBERS {
        let patch = json!({"status": {"storedVersions": ["v2"]}});
        let command = format!(
            "patch {} --subresource=status --type=merge -p {patch}",
            crd_of("stored")
        );
        bed.fleet.kubectl(member, &command);
    }
    wait_until_nothing_is_kept(addon);
    assert!(members_have_crd_of(bed, "stored", 4));
}

pub(super) fn field_that_somebody_adds_to_an_own_crd_is_never_removed(bed: &Bed) {
    let addon = bed.addon("edited", "edited");
    go_to(addon, 1);
    apply_on_members(
        bed,
        &definition("edited", &["v1"], &["added", "size"]).to_string(),
    );
    go_to(addon, 2);
    addon.says(
        "Available",
        "the chart's would remove the field spec.added in v1",
    );
    let fields = addon.on_members(&crd_of("edited"), "{.spec.versions}");
    assert!(
        fields
            .iter()
            .all(|it| it.contains("added") && !it.contains("onlyFor"))
    );
    apply_on_members(bed, &definition_in("edited", 2).to_string());
    wait_until_nothing_is_kept(addon);
    go_to(addon, 3);
    assert!(members_have_crd_of(bed, "edited", 3));
}

pub(super) fn resource_in_a_version_that_the_kept_crd_lacks_names_the_cause(bed: &Bed) {
    let addon = bed.addon("unserved", "unserved");
    apply_on_members(bed, &definition_in("unserved", 1).to_string());
    addon.apply("3.0.0", &json!({}));
    addon.placement_says("has no kind Widget in unserved.example.com/v2: CustomResourceDefinition");
    addon.says("PlacementFailing", "lacks the version v2");
    apply_on_members(bed, &definition_in("unserved", 3).to_string());
    addon.says("Available", "");
}

pub(super) fn addons_with_different_forms_of_a_crd_both_become_ready(bed: &Bed) {
    let [first, second] = ["shared-a", "shared-b"].map(|name| bed.addon(name, "shared"));
    go_to(first, 2);
    go_to(second, 1);
    assert!(members_have_crd_of(bed, "shared", 2));
    first.delete();
    go_to(second, 1);
    assert!(members_have_crd_of(bed, "shared", 2));
    go_to(second, 3);
    assert!(members_have_crd_of(bed, "shared", 3));
}

pub(super) fn kept_crd_is_read_once(bed: &Bed) {
    let addon = bed.addon("rested", "rested");
    apply_on_members(bed, &definition_in("rested", 1).to_string());
    go_to(addon, 2);
    let reads = || {
        let metrics = bed.fleet.http("/metrics").unwrap();
        Requests::parse(&metrics).count("member-1 get customresourcedefinitions")
    };
    unchanged_for(QUIET, || bed.fleet.writes());
    let before = reads();
    assert!(before > 0);
    let patch =
        r#"patch configmap settings -n rested --type=merge -p {"data":{"version":"edited"}}"#;
    bed.fleet.kubectl(MEMBERS[0], patch);
    addon.members_get("configmap settings", "{.data.version}", ["2.0.0"; 2]);
    assert_eq!(reads(), before);
}

pub(super) fn kubefleets_agent_gets_no_older_crd_and_takes_over_only_equal_objects(bed: &Bed) {
    let (fleet, addon) = (&bed.fleet, bed.addon("pulled", "pulled"));
    let _agents = Agents::start(fleet);
    let cluster = json!({"apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster",
        "metadata": {"name": "agent-1"}, "spec": {"identity": {"kind": "User", "name": "agent-1"}}});
    fleet.apply("hub", &cluster.to_string());
    let policy = json!({"placementType": "PickFixed", "clusterNames": ["agent-1"]});
    let strategy = json!({"rollingUpdate": {"unavailablePeriodSeconds": 0}});
    let fields = json!({"placement": {"inline": {"policy": policy, "strategy": strategy}}});
    for version in ["2.0.0", "1.0.0"] {
        addon.install(version, &fields);
        let works = fleet.get("hub", "works -n fleet-member-agent-1", "{.items[*].spec}");
        for words in [&format!("\"{version}\""), "onlyFor", "IfNoDiff"] {
            assert!(works.contains(words), "{version}: {words}: {works}");
        }
    }
}
