//! Restoring an Addon from a backup changes nothing on the members.

use serde_json::Value;
use windlass_tests::eventually;

use super::bed::{Bed, MEMBERS, addon};

const NAME: &str = "back";

/// The UIDs and resourceVersions of the chart's objects on the members.
fn running(bed: &Bed) -> Vec<String> {
    let state = "{.metadata.uid} {.metadata.resourceVersion}";
    let all = MEMBERS.iter().flat_map(|member| {
        let what = [format!("ns {NAME}"), format!("cm small -n {NAME}")];
        what.map(|what| bed.fleet.get(member, &what, state))
    });
    let all: Vec<String> = all.collect();
    assert!(all.iter().all(|object| object.len() > 30), "{all:?}");
    all
}

/// Returns an object as if restored from `kubectl get -o yaml`. Its owner references point to objects that are gone.
fn backup(bed: &Bed, what: &str) -> String {
    let text = bed.fleet.kubectl("hub", &format!("get {what} -o json"));
    let mut object: Value = serde_json::from_str(&text).unwrap();
    object.as_object_mut().unwrap().remove("status");
    let metadata = object["metadata"].as_object_mut().unwrap();
    let kept = [
        "name",
        "labels",
        "annotations",
        "finalizers",
        "ownerReferences",
    ];
    metadata.retain(|field, _| kept.contains(&&**field));
    object.to_string()
}

pub(super) fn restoring_an_addon_changes_nothing_on_members(bed: &mut Bed) {
    bed.apply(&addon(NAME, "small", "2.0.0", "  values: {value: one}"));
    bed.ready(NAME);
    let before = running(bed);
    let placement = format!("crp addon-{NAME}");
    let saved = [
        &placement,
        &format!("addon {NAME}"),
        "addonrepository charts",
    ]
    .map(|what| backup(bed, what));
    bed.fleet.kill_hub();
    let label = format!("-l kubernetes-fleet.io/parent-CRP=addon-{NAME}");
    let bindings = bed
        .fleet
        .kubectl("hub", &format!("get crb {label} -o name"));
    let gone = format!(
        "{} clusterresourceplacement/addon-{NAME} addon/{NAME} addonrepository/charts",
        bindings.replace('\n', " ")
    );
    let unhold = r#"--type=merge -p {"metadata":{"finalizers":null}}"#;
    for line in [
        format!("patch {gone} {unhold}"),
        format!("delete {gone}"),
        format!("delete crs,csps {label}"),
        "delete addoncharts --all".to_owned(),
        format!("delete ns {NAME} --timeout=60s"),
    ] {
        bed.fleet.kubectl("hub", &line);
    }
    bed.restart();
    for object in &saved {
        eventually("the object is restored", || {
            bed.fleet
                .try_kubectl("hub", "create -f -", Some(object))
                .is_ok()
        });
        // Let the hub finish its work before the next object is restored.
        drop(
            bed.fleet
                .settled(|line| !line.contains("memberclusters/status")),
        );
        assert_eq!(running(bed), before);
    }
    bed.ready(NAME);
    assert_eq!(running(bed), before);
    bed.delete(NAME);
}

/// Deleting the CRD deletes all Addons.
pub(super) fn deleting_the_addon_crd_leaves_objects_running(bed: &mut Bed) {
    bed.restart();
    let same = addon(NAME, "small", "2.0.0", "  values: {value: one}");
    bed.apply(&same);
    bed.ready(NAME);
    let before = running(bed);
    bed.fleet
        .kubectl("hub", "delete crd addons.addons.windlass.dev --timeout=60s");
    let quiet = |line: &str| !line.contains("memberclusters/status");
    drop(bed.fleet.settled(quiet));
    assert_eq!(running(bed), before);
    assert_eq!(
        bed.get(&format!("crp addon-{NAME}"), "{.metadata.ownerReferences}"),
        ""
    );
    let crds = bed.fleet.windlass(&["crds"]).unwrap();
    bed.apply(&crds);
    eventually("the Addon can be created again", || {
        bed.fleet
            .try_kubectl("hub", "create -f -", Some(&same))
            .is_ok()
    });
    bed.ready(NAME);
    assert_eq!(running(bed), before);
    bed.delete(NAME);
    eventually("whoever deletes the Addon wants it gone", || {
        bed.is_everywhere(&format!("cm small -n {NAME}"), "{.metadata.name}", "")
    });
}
