//! The order in which objects are applied and deleted.

use serde_json::{Value, json};

use super::Case;
use super::bed::{At, Bed, WORK, config_map, crd, message, part, thing};

pub(super) fn all() -> Vec<Case> {
    cases![
        apply_wave_waits_until_the_previous_wave_is_ready,
        crd_is_applied_before_and_deleted_after_its_instance,
        roles_secrets_and_config_maps_are_applied_before_other_kinds,
        deletion_follows_the_delete_order,
        obsolete_object_is_pruned_after_new_objects_are_ready,
        orphaning_a_namespace_keeps_the_objects_in_it_managed,
    ]
}

async fn apply_wave_waits_until_the_previous_wave_is_ready(bed: &Bed) {
    let (first, second, third) = (config_map("wave-1"), part("wave-2"), config_map("wave-3"));
    let in_wave = |at: &At, wave: &str| at.treated(&[("apply-order", wave)], json!({}));
    let objects = [
        in_wave(&third, "3"),
        in_wave(&second, "0"),
        in_wave(&first, "-7"),
    ];
    bed.unready_part("wave-2").await;
    bed.thing("wave", json!({"objects": objects})).await;
    bed.until("wave waits for the second", || async {
        message(&bed.field(&thing("wave"), "/status").await) == "Part work/wave-2: not yet"
    })
    .await;
    assert!(bed.get(&first).await.is_some());
    assert_eq!(bed.get(&third).await, None);
    let status = bed.stands("wave", "Processing/Processing").await;
    let phases: Vec<&Value> = status["inventory"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| &item["phase"])
        .collect();
    assert_eq!(phases[0], "ScheduledForApplication", "{phases:?}");
    bed.part_is("wave-2", true).await;
    bed.ready("wave").await;
    assert!(bed.get(&third).await.is_some());
}

async fn crd_is_applied_before_and_deleted_after_its_instance(bed: &Bed) {
    let instance = At("new.example.com/v1", "Novel", WORK.into(), "novel".into());
    let kind = crd("new.example.com", "novels", "Novel");
    let objects = json!([instance.with(json!({})), kind]);
    bed.thing("kinds", json!({"objects": objects})).await;
    bed.ready("kinds").await;
    let first = bed.there(&instance).await;
    // The CRD can't be removed while its instance stays.
    bed.thing("kinds", json!({"objects": [instance.with(json!({}))]}))
        .await;
    let status = bed.stands("kinds", "Error/Error").await;
    assert!(
        message(&status).contains("can't be deleted while Novel work/novel needs it"),
        "{}",
        message(&status)
    );
    assert_eq!(
        bed.get(&instance).await.unwrap()["metadata"]["uid"],
        first["metadata"]["uid"]
    );
    bed.thing("kinds", json!({"objects": objects})).await;
    bed.ready("kinds").await;
    bed.delete(&thing("kinds")).await;
    bed.gone(&thing("kinds")).await;
    let name = At(
        "apiextensions.k8s.io/v1",
        "CustomResourceDefinition",
        String::new(),
        "novels.new.example.com".into(),
    );
    assert_eq!(bed.get(&name).await, None);
}

async fn roles_secrets_and_config_maps_are_applied_before_other_kinds(bed: &Bed) {
    let names = ["Part", "Secret", "ConfigMap", "Role", "ServiceAccount"];
    let at = |kind: &'static str| {
        let version = match kind {
            "Part" => "parts.example.com/v1",
            "Role" => "rbac.authorization.k8s.io/v1",
            _ => "v1",
        };
        At(version, kind, WORK.into(), "ordered".into())
    };
    bed.thing(
        "ordered",
        json!({"objects": names.map(|kind| at(kind).with(json!({})))}),
    )
    .await;
    bed.ready("ordered").await;
    let mut versions = std::collections::HashMap::new();
    for kind in names {
        // The objects are unchanged, so their resourceVersions show the order of creation.
        let version = bed.field(&at(kind), "/metadata/resourceVersion").await;
        versions.insert(kind, version.as_str().unwrap().parse::<u64>().unwrap());
    }
    for (before, after) in [
        ("Role", "Secret"),
        ("Role", "ConfigMap"),
        ("Secret", "Part"),
        ("ConfigMap", "Part"),
        ("ServiceAccount", "Part"),
    ] {
        assert!(
            versions[before] < versions[after],
            "{before} before {after}: {versions:?}"
        );
    }
}

async fn deletion_follows_the_delete_order(bed: &Bed) {
    let (first, second) = (config_map("goes-1"), config_map("goes-2"));
    let held = json!({"metadata": {"finalizers": ["example.com/hold"]}});
    let objects = [
        second.treated(&[("delete-order", "5")], json!({})),
        first.treated(&[("delete-order", "-5")], held),
    ];
    bed.thing("goes", json!({"objects": objects})).await;
    bed.ready("goes").await;
    bed.delete(&thing("goes")).await;
    let status = bed.stands("goes", "Deleting/DeletionProcessing").await;
    assert!(
        message(&status).contains("goes-1 is being deleted (finalizers: example.com/hold)"),
        "{}",
        message(&status)
    );
    assert!(
        bed.field(&second, "/metadata/deletionTimestamp")
            .await
            .is_null()
    );
    assert!(status.get("processingDigest").is_none() && status.get("processingSince").is_none());
    bed.patch(&first, json!({"metadata": {"finalizers": null}}))
        .await;
    bed.gone(&thing("goes")).await;
    assert_eq!(
        (bed.get(&first).await, bed.get(&second).await),
        (None, None)
    );
}

async fn obsolete_object_is_pruned_after_new_objects_are_ready(bed: &Bed) {
    let (old, new) = (config_map("old"), part("new"));
    bed.thing("moves", json!({"objects": [old.with(json!({}))]}))
        .await;
    bed.ready("moves").await;
    bed.unready_part("new").await;
    bed.thing("moves", json!({"objects": [new.with(json!({}))]}))
        .await;
    bed.until("moves waits for the new one", || async {
        message(&bed.field(&thing("moves"), "/status").await) == "Part work/new: not yet"
    })
    .await;
    assert!(
        bed.field(&old, "/metadata/deletionTimestamp")
            .await
            .is_null()
            && bed.get(&old).await.is_some()
    );
    let status = bed.stands("moves", "Processing/Processing").await;
    assert_eq!(status["inventory"][1]["phase"], "ScheduledForDeletion");
    bed.part_is("new", true).await;
    let status = bed.ready("moves").await;
    assert_eq!(bed.get(&old).await, None);
    assert_eq!(status["inventory"].as_array().unwrap().len(), 1);
}

async fn orphaning_a_namespace_keeps_the_objects_in_it_managed(bed: &Bed) {
    let home = At("v1", "Namespace", String::new(), "let-go".into());
    let at = At("v1", "ConfigMap", "let-go".into(), "a".into());
    let orphan = home.treated(&[("delete-policy", "orphan")], json!({}));
    bed.thing("lets", json!({"objects": [orphan, at.with(json!({}))]}))
        .await;
    bed.ready("lets").await;
    bed.thing("lets", json!({"objects": [at.with(json!({}))]}))
        .await;
    bed.until("lets has let go of its namespace", || async {
        let status = bed.ready("lets").await;
        status["inventory"].as_array().unwrap().len() == 1
    })
    .await;
    let owner = "/metadata/annotations/things.parts.example.com~1owner-id";
    assert!(bed.field(&home, owner).await.is_null());
    assert!(bed.field(&at, owner).await.is_string());
}
