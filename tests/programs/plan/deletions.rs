//! Tests that the plan shows deletions before they happen, and while they are blocked.

use std::path::Path;

use serde_json::Value;
use windlass_tests::dashboard::Dashboard;
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, condition, eventually, scenarios};

use super::{file, fleet_of, json, plan};

const BOTH: &str = "member-1, member-2";

pub(super) fn tests() -> Group {
    scenarios! { set_up;
        plan_shows_handovers_when_a_placement_is_split,
        a_rename_deletes_nothing_once_the_new_placement_exists,
        claim_is_kept_as_planned_although_no_run_has_delivered_the_annotation,
        plan_lists_each_deletion_with_its_cause,
        dashboard_preview_flags_deletions_that_lose_data,
        removal_blocked_by_an_unreachable_cluster_is_reported after [
            plan_shows_handovers_when_a_placement_is_split,
            a_rename_deletes_nothing_once_the_new_placement_exists,
            plan_lists_each_deletion_with_its_cause,
            dashboard_preview_flags_deletions_that_lose_data
        ],
    }
    .build()
}

fn set_up() -> Fleet {
    fleet_of("plan-deletions", 2)
}

/// A placement of the Namespace `app`.
fn placement(name: &str, app: &str, scope: &str, clusters: &str) -> String {
    Placement::new(name)
        .select_scope(app, scope)
        .on(&[clusters])
        .strategy("rollingUpdate: {maxUnavailable: 2}")
        .yaml()
}

fn config(app: &str, name: &str, keep: bool, value: &str) -> String {
    format!(
        "
apiVersion: v1
kind: ConfigMap
metadata: {{name: {name}, namespace: {app}, annotations: {{windlass.dev/keep: '{keep}'}}}}
immutable: true
data: {{v: '{value}'}}
"
    )
}

/// Places a Namespace with the disposable PVC `data` and the ConfigMap `c` on both members.
fn place(fleet: &Fleet, app: &str, more: &str) {
    let objects = format!(
        "
apiVersion: v1
kind: Namespace
metadata: {{name: {app}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: data, namespace: {app}}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}
---{}{more}",
        config(app, "c", false, "1")
    );
    fleet.apply("hub", &objects);
    fleet.apply("hub", &placement(app, app, "NamespaceWithResources", BOTH));
    fleet.kubectl(
        "hub",
        &format!("annotate crp {app} windlass.dev/disposable-data=true"),
    );
    eventually("it is applied", || {
        condition(fleet, app, "Applied", "status") == "True"
    });
}

/// The plan's deletions as `ACTION NAME CLUSTERS CAUSE`, then the new owner, and `data` if the object holds data.
fn deletions(fleet: &Fleet, args: &[&str]) -> Vec<String> {
    let told = json(fleet, args);
    assert_eq!(told["warnings"], serde_json::json!([]));
    let line = |one: &Value| {
        let clusters = one["clusters"].as_array().unwrap().iter();
        let words = [&one["action"], &one["name"]].into_iter().chain(clusters);
        let words = words.chain([&one["cause"], &one["handedOverTo"]]);
        let data = one["holdsData"].as_bool().unwrap().then_some("data");
        let words: Vec<&str> = words.filter_map(Value::as_str).chain(data).collect();
        words.join(" ")
    };
    told["deletions"]
        .as_array()
        .unwrap()
        .iter()
        .map(line)
        .collect()
}

fn plan_shows_handovers_when_a_placement_is_split(fleet: &Fleet) {
    place(fleet, "shop", "");
    assert_eq!(deletions(fleet, &["shop"]), [""; 0]);
    let old = placement("shop", "shop", "NamespaceOnly", BOTH);
    let path = file(fleet, "narrow.yaml", &old);
    let text = plan(fleet, &["-f", path.to_str().unwrap()]).unwrap();
    let expected = "warning: This would delete objects that hold data.";
    assert!(text.starts_with(expected), "{text}");
    let expected = "
DELETIONS
on member-1, member-2: it was deleted on the hub, or is no longer selected
  delete   PersistentVolumeClaim shop/data   holds data
  delete   ConfigMap shop/c
";
    assert!(text.contains(expected), "{text}");
    let text = plan(fleet, &["-owide", "-f", path.to_str().unwrap()]).unwrap();
    let expected = "
DELETIONS
ACTION   OBJECT                            DATA         CLUSTERS             WHY
delete   PersistentVolumeClaim shop/data   holds data   member-1, member-2   it was deleted on the hub, or is no longer selected
delete   ConfigMap shop/c                  -            member-1, member-2   it was deleted on the hub, or is no longer selected
This would delete objects that hold data. The hub can't restore that data.";
    assert!(text.contains(expected), "{text}");

    let new = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: store, namespace: shop}
spec:
  resourceSelectors: [{group: '', version: v1, kind: PersistentVolumeClaim, name: data}]
  policy: {placementType: PickFixed, clusterNames: [member-1]}
";
    let path = file(fleet, "split.yaml", &format!("{new}---{old}"));
    let path = path.to_str().unwrap();
    let expected = [
        "delete data member-2 removed data",
        "delete c member-1 member-2 removed",
        "handOver data member-1 removed shop/store data",
    ];
    assert_eq!(deletions(fleet, &["-f", path]), expected);
    assert_eq!(deletions(fleet, &["shop", "-f", path]), expected);

    let unknown = placement("unknown", "shop", "NamespaceOnly", BOTH);
    for (manifests, error) in [
        (format!("{old}---{old}"), "contains placement shop twice"),
        (format!("{new}---{unknown}"), "name the one to preview"),
    ] {
        let path = file(fleet, "unclear.yaml", &manifests);
        let refused = plan(fleet, &["-f", path.to_str().unwrap()]).unwrap_err();
        assert!(refused.contains(error), "{refused}");
    }
}

fn a_rename_deletes_nothing_once_the_new_placement_exists(fleet: &mut Fleet) {
    place(fleet, "old", "");
    let results = |action: &str, heir: &str| {
        [("data", " data"), ("c", ""), ("old", "")].map(|(name, data)| {
            format!("{action} {name} member-1 member-2 placementDeleted{heir}{data}")
        })
    };
    let (deleted, handed_over) = (results("delete", ""), results("handOver", " new"));
    assert_eq!(deletions(fleet, &["old", "--delete"]), deleted);
    let new = placement("new", "old", "NamespaceWithResources", BOTH);
    let path = file(fleet, "new.yaml", &new);
    let with_file = ["old", "--delete", "-f", path.to_str().unwrap()];
    assert_eq!(deletions(fleet, &with_file), handed_over);

    fleet.kill_hub();
    let reports = new.replace(
        "strategy: {",
        "strategy: {applyStrategy: {type: ReportDiff}, ",
    );
    fleet.apply("hub", &reports);
    assert_eq!(deletions(fleet, &["old", "--delete"]), deleted);
    fleet.kubectl("hub", "delete crp new");
    fleet.apply("hub", &new);
    fleet.kubectl("hub", "delete crp old --wait=false");
    assert_eq!(deletions(fleet, &["old"]), handed_over);
    fleet.start_hub();
}

fn claim_is_kept_as_planned_although_no_run_has_delivered_the_annotation(fleet: &Fleet) {
    place(fleet, "staged", "");
    let external = r#"{"spec":{"strategy":{"type":"External","rollingUpdate":null}}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch crp staged --type merge -p {external}"),
    );
    // The hub watches each kind on its own, so it could see the annotation first and roll that out.
    let generation = fleet.get("hub", "crp staged", "{.metadata.generation}");
    eventually("the hub has seen the strategy", || {
        condition(fleet, "staged", "Scheduled", "observedGeneration") == generation
    });
    fleet.kubectl("hub", "annotate pvc data -n staged windlass.dev/keep=true");
    eventually("the new version waits for a run", || {
        fleet.get(
            "hub",
            "crp staged",
            r#"{.status.conditions[?(@.type=="Ready")].reason}"#,
        ) == "RolloutPending"
    });
    let expected = [
        "delete c member-1 member-2 placementDeleted",
        "keep data member-1 member-2 placementDeleted data",
        "keep staged member-1 member-2 placementDeleted",
    ];
    assert_eq!(deletions(fleet, &["staged", "--delete"]), expected);

    let uid = |what| fleet.get("member-2", &format!("{what} -n staged"), "{.metadata.uid}");
    let claim = uid("pvc data");
    fleet.kubectl("hub", "delete crp staged");
    assert_eq!(
        [uid("pvc data"), uid("configmap c")],
        [claim, String::new()]
    );
}

fn plan_lists_each_deletion_with_its_cause(fleet: &mut Fleet) {
    place(
        fleet,
        "app",
        &format!("---{}", config("app", "kept", true, "1")),
    );
    fleet.kill_hub();
    fleet.kubectl("hub", "delete configmap c -n app");
    fleet.kubectl("hub", "delete configmap kept -n app");
    fleet.apply("hub", &config("app", "c", false, "2"));
    fleet.kubectl("hub", "label membercluster member-2 disk=none");
    fleet.apply(
        "hub",
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceOverride
metadata: {name: no-disk, namespace: app}
spec:
  placement: {name: app}
  resourceSelectors: [{group: '', version: v1, kind: PersistentVolumeClaim, name: data}]
  policy:
    overrideRules:
    - clusterSelector: {clusterSelectorTerms: [{labelSelector: {matchLabels: {disk: none}}}]}
      overrideType: Delete
",
    );
    assert_eq!(
        deletions(fleet, &["app"]),
        [
            "delete data member-2 override data",
            "recreate c member-1 member-2 replaced",
            "keep kept member-1 member-2 removed",
        ]
    );
    let hub = fleet.kubeconfig("hub");
    let diff = fleet.windlass(&["diff", "app", "--kubeconfig", hub.to_str().unwrap()]);
    let diff = diff.unwrap_or_else(|differences| differences);
    assert!(diff.contains("PersistentVolumeClaim.app.data"), "{diff}");
    assert!(!diff.contains("app.kept"), "{diff}");

    fleet.kubectl(
        "hub",
        "annotate crp app windlass.dev/deletion-protection=all",
    );
    assert_eq!(
        deletions(fleet, &["app"]),
        [
            "hold c member-1 member-2 replaced",
            "hold kept member-1 member-2 removed",
            "hold data member-2 override",
        ]
    );
    fleet.start_hub();
}

fn dashboard_preview_flags_deletions_that_lose_data(fleet: &Fleet) {
    place(fleet, "shown", "");
    let dashboard = Dashboard::start(&fleet.kubeconfig("hub"), &["--port=0"], Path::new("true"));
    let (_, form) = dashboard.http.get("/preview", &[]);
    let (_, token) = form.rsplit_once("name=\"form-token\" value=\"").unwrap();
    let (token, _) = token.split_once('"').unwrap();
    let manifest = placement("shown", "shown", "NamespaceWithResources", "member-1");
    let manifest: String = manifest
        .bytes()
        .map(|byte| format!("%{byte:02X}"))
        .collect();
    let form = format!("form-token={token}&manifest={manifest}");
    let own = ("sec-fetch-site", "same-origin");
    let (_, page) = dashboard.http.post("/preview", &[own], &form);
    let mut rows = page.split("<tr");
    let row = rows.find(|row| row.contains("PersistentVolumeClaim shown/data</th>"));
    let row = row.unwrap_or_else(|| panic!("no row for the claim: {page}"));
    for part in [
        "delete",
        "holds data",
        "<td>member-2</td>",
        "no longer selects",
    ] {
        assert!(row.contains(part), "{part}: {row}");
    }
}

fn removal_blocked_by_an_unreachable_cluster_is_reported(fleet: &mut Fleet) {
    place(fleet, "away", "");
    let only = |clusters| placement("away", "away", "NamespaceWithResources", clusters);
    let scheduled = || condition(fleet, "away", "Scheduled", "message");
    assert!(!scheduled().contains("removed"), "{}", scheduled());
    let of_team = "
{apiVersion: v1, kind: Namespace, metadata: {name: team}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: own, namespace: team}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  policy: {placementType: PickFixed, clusterNames: [member-2]}
";
    fleet.apply(
        "member-2",
        "{apiVersion: v1, kind: Namespace, metadata: {name: team}}",
    );
    fleet.apply(
        "hub",
        &format!("{of_team}---{}", config("team", "c", false, "1")),
    );
    eventually("the team's object is placed", || {
        fleet.get("member-2", "configmap c -n team", "{.data.v}") == "1"
    });

    fleet.control("stop", "member-2");
    fleet.apply("hub", &only("member-1"));
    fleet.kubectl("hub", "delete resourceplacement own -n team --wait=false");
    let note = "the placement is being removed from member-2 (";
    let names_cluster = |text: &str, start: &str| {
        let rest = text
            .split_once(start)
            .and_then(|(_, rest)| rest.lines().next());
        rest.is_some_and(|wait| wait.contains("cluster member-2"))
    };
    eventually("the status says what the removal waits for", || {
        names_cluster(&scheduled(), note)
    });
    let hub = fleet.kubeconfig("hub");
    let hub = hub.to_str().unwrap();
    let status = fleet
        .windlass(&["status", "away", "--kubeconfig", hub])
        .unwrap();
    assert!(names_cluster(&status, note), "{status}");
    let pending = "delete data member-2 deselected data".to_owned();
    assert!(deletions(fleet, &["away"]).contains(&pending));
    eventually("the drain says what the removals wait for", || {
        let drain = [
            "drain",
            "member-2",
            "--hub-kubeconfig",
            hub,
            "--timeout",
            "2s",
        ];
        let said = fleet.windlass(&drain).unwrap_err();
        let waits = |name| names_cluster(&said, &format!("  {name}: is being removed; "));
        waits("away") && waits("team/own")
    });

    fleet.control("start", "member-2");
    eventually("the note ends with the removal", || {
        !scheduled().contains("removed")
    });
    assert_eq!(
        fleet.get("member-2", "configmap c -n away", "{.data.v}"),
        ""
    );
}
