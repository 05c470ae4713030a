//! The policies for adoption, reconciliation, updates and deletion.

use serde_json::{Value, json};

use super::Case;
use super::bed::{At, Bed, WORK, config_map, message, thing};

pub(super) fn all() -> Vec<Case> {
    cases![
        adoption_policy_controls_which_objects_are_taken_over,
        edited_or_deleted_objects_are_restored,
        reconcile_policy_controls_reapply_on_component_changes,
        reconcile_policy_once_never_updates_the_object,
        update_policy_controls_which_foreign_fields_survive,
        recreate_policy_replaces_only_on_manifest_changes,
        delete_policy_controls_which_objects_are_orphaned,
        missing_namespaces_are_created_unless_disabled,
        object_is_reapplied_after_the_reapply_interval,
        component_becomes_ready_despite_reapplying_in_every_reconcile,
        job_with_immutable_fields_is_reapplied_without_errors,
        reapplying_a_deployment_keeps_the_component_ready,
        updating_a_bound_pvc_keeps_its_volume_name,
        recreate_policy_never_deletes_an_unowned_object,
    ]
}

const OWNER: &str = "/metadata/annotations/things.parts.example.com~1owner-id";

async fn owner(bed: &Bed, at: &At) -> String {
    let id = bed.field(at, OWNER).await;
    let id = id.as_str().unwrap_or_default().to_owned();
    id.split_once('/')
        .map(|(_, rest)| rest.to_owned())
        .unwrap_or_default()
}

async fn adoption_policy_controls_which_objects_are_taken_over(bed: &Bed) {
    let at = |name: &str| config_map(name);
    let data = json!({"data": {"a": "user"}});
    // These objects belong to another component.
    let theirs = ["adopt-o1", "adopt-o2", "adopt-o3"].map(|name| at(name).with(data.clone()));
    bed.thing("adopt-other", json!({"objects": theirs})).await;
    bed.ready("adopt-other").await;
    // Each row has a policy, an existing object, its owner, and the expected error.
    let rows = [
        ("if-unowned", "adopt-u1", "nobody's", None),
        (
            "if-unowned",
            "adopt-o1",
            "another's",
            Some("it belongs to "),
        ),
        (
            "never",
            "adopt-u2",
            "nobody's",
            Some("it already exists, and the adoption policy doesn't allow taking it over"),
        ),
        ("never", "adopt-o2", "another's", Some("it belongs to ")),
        ("always", "adopt-u3", "nobody's", None),
        ("always", "adopt-o3", "another's", None),
    ];
    for (policy, object, whose, refused) in rows {
        if whose == "nobody's" {
            bed.put(at(object).with(data.clone())).await;
        }
        let name = format!("by-{object}");
        let wanted = at(object).treated(
            &[("adoption-policy", policy)],
            json!({"data": {"a": "ours"}}),
        );
        bed.thing(&name, json!({"objects": [wanted]})).await;
        match refused {
            None => {
                bed.ready(&name).await;
                assert_eq!(
                    bed.field(&at(object), "/data/a").await,
                    "ours",
                    "{policy} {whose}"
                );
                assert_eq!(owner(bed, &at(object)).await, format!("{WORK}/{name}"));
            }
            Some(words) => {
                let status = bed.stands(&name, "Error/Error").await;
                let text = message(&status);
                assert!(
                    text.contains(words) && text.contains(object),
                    "{policy} {whose}: {text}"
                );
                assert_eq!(
                    bed.field(&at(object), "/data/a").await,
                    "user",
                    "{policy} {whose}"
                );
                // Deleting the component doesn't delete an object that it failed to adopt.
                bed.delete(&thing(&name)).await;
                bed.gone(&thing(&name)).await;
                assert!(bed.get(&at(object)).await.is_some());
            }
        }
    }
    // An object with a controller reference is not adopted.
    let set = At("apps/v1", "ReplicaSet", WORK.into(), "nobody".into());
    let labels = json!({"app": "nobody"});
    let spec = json!({"replicas": 0, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
        "spec": {"containers": [{"name": "a", "image": "a"}]}}});
    bed.put(set.with(json!({"spec": spec}))).await;
    let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "nobody", "controller": true,
        "uid": bed.field(&set, "/metadata/uid").await});
    bed.put(at("adopt-c").with(json!({"metadata": {"ownerReferences": [owner]}})))
        .await;
    bed.thing("by-adopt-c", json!({"objects": [at("adopt-c").with(data)]}))
        .await;
    let status = bed.stands("by-adopt-c", "Error/Error").await;
    assert!(
        message(&status).contains("it belongs to ReplicaSet nobody"),
        "{}",
        message(&status)
    );
}

async fn edited_or_deleted_objects_are_restored(bed: &Bed) {
    let at = config_map("drift");
    bed.thing(
        "drift",
        json!({"objects": [at.with(json!({"data": {"a": "1"}}))]}),
    )
    .await;
    bed.ready("drift").await;
    bed.patch(&at, json!({"data": {"a": "2"}})).await;
    bed.field_is(&at, "/data/a", json!("1")).await;
    // Remove the owner label, and then delete the object.
    bed.patch(
        &at,
        json!({"metadata": {"labels": {"things.parts.example.com/owner-id": null}}}),
    )
    .await;
    bed.until("drift has its label", || async {
        bed.field(&at, "/metadata/labels/things.parts.example.com~1owner-id")
            .await
            .is_string()
    })
    .await;
    let uid = bed.field(&at, "/metadata/uid").await;
    bed.delete(&at).await;
    bed.until("drift is made anew", || async {
        let is = bed.field(&at, "/metadata/uid").await;
        is.is_string() && is != uid
    })
    .await;
    bed.ready("drift").await;
}

async fn reconcile_policy_controls_reapply_on_component_changes(bed: &Bed) {
    let (with, alone) = (config_map("with"), config_map("alone"));
    let objects = json!([
        with.treated(
            &[("reconcile-policy", "on-object-or-component-change")],
            json!({})
        ),
        alone.treated(&[("reconcile-policy", "OnObjectChange")], json!({})),
    ]);
    bed.thing("changes", json!({"objects": objects})).await;
    bed.ready("changes").await;
    let version = "/metadata/resourceVersion";
    let (was_with, was_alone) = (
        bed.field(&with, version).await,
        bed.field(&alone, version).await,
    );
    bed.patch(
        &thing("changes"),
        json!({"metadata": {"annotations": {"note": "x"}}}),
    )
    .await;
    bed.field_is(&thing("changes"), "/status/revision", json!(2))
        .await;
    let status = bed.ready("changes").await;
    let digest = bed
        .field(
            &with,
            "/metadata/annotations/things.parts.example.com~1digest",
        )
        .await;
    let digest = digest
        .as_str()
        .unwrap()
        .split_once('@')
        .unwrap()
        .1
        .to_owned();
    assert_eq!(json!(digest), status["processingDigest"]);
    assert_ne!(bed.field(&with, version).await, was_with);
    assert_eq!(bed.field(&alone, version).await, was_alone);
}

async fn reconcile_policy_once_never_updates_the_object(bed: &Bed) {
    let at = config_map("once");
    let spec = |value: &str| {
        json!({"objects": [at.treated(&[("reconcile-policy", "once")], json!({"data": {"a": value}}))],
        "reapplyMs": 100})
    };
    bed.thing("once", spec("1")).await;
    bed.ready("once").await;
    bed.patch(&at, json!({"data": {"a": "theirs"}})).await;
    bed.thing("once", spec("2")).await;
    bed.ready("once").await;
    assert_eq!(bed.field(&at, "/data/a").await, "theirs");
}

async fn update_policy_controls_which_foreign_fields_survive(bed: &Bed) {
    // Each row has a policy, and the label and data value that must remain of another client's edit.
    for (policy, label, value) in [
        ("replace", Value::Null, Value::Null),
        ("ssa-merge", json!("x"), json!("theirs")),
        ("ssa-override", Value::Null, Value::Null),
    ] {
        let at = config_map(&format!("update-{policy}"));
        let spec = |value: &str| json!({"objects": [at.treated(&[("update-policy", policy)], json!({"data": {"a": value}}))]});
        bed.thing(&at.3, spec("1")).await;
        bed.ready(&at.3).await;
        let foreign = json!({"metadata": {"labels": {"their": "x"}, "finalizers": ["example.com/theirs"]}, "data": {"b": "theirs"}});
        bed.patch(&at, foreign).await;
        bed.thing(&at.3, spec("2")).await;
        bed.field_is(&at, "/data/a", json!("2")).await;
        assert_eq!(
            bed.field(&at, "/metadata/labels/their").await,
            label,
            "{policy}"
        );
        assert_eq!(bed.field(&at, "/data/b").await, value, "{policy}");
        if policy != "ssa-override" {
            assert_eq!(
                bed.field(&at, "/metadata/finalizers").await,
                json!(["example.com/theirs"]),
                "{policy}"
            );
        }
        bed.patch(&at, json!({"metadata": {"finalizers": null}}))
            .await;
        bed.ready(&at.3).await;
    }
    // A Service keeps its allocated cluster IP.
    let service = At("v1", "Service", WORK.into(), "update-service".into());
    let spec = |port: u16| json!({"objects": [service.with(json!({"spec": {"ports": [{"port": port}]}}))]});
    bed.thing("update-service", spec(80)).await;
    bed.ready("update-service").await;
    let address = bed.field(&service, "/spec/clusterIP").await;
    bed.thing("update-service", spec(81)).await;
    bed.field_is(&service, "/spec/ports/0/port", json!(81))
        .await;
    assert_eq!(bed.field(&service, "/spec/clusterIP").await, address);
}

async fn recreate_policy_replaces_only_on_manifest_changes(bed: &Bed) {
    let at = config_map("recreate");
    let spec = |value: &str| {
        json!({"objects": [at.treated(&[("update-policy", "recreate")], json!({"data": {"a": value}, "immutable": true, "metadata": {"annotations": {"note": "ours"}}}))],
        "reapplyMs": 100, "requeueMs": 200, "timeoutMs": 60_000})
    };
    bed.thing("recreate", spec("1")).await;
    bed.ready("recreate").await;
    let uid = bed.field(&at, "/metadata/uid").await;
    // Drift is corrected without recreating the object.
    let note = "/metadata/annotations/note";
    bed.patch(
        &at,
        json!({"metadata": {"annotations": {"note": "theirs"}}}),
    )
    .await;
    bed.field_is(&at, note, json!("ours")).await;
    assert_eq!(bed.field(&at, "/metadata/uid").await, uid);
    // The reapply interval doesn't recreate the object either.
    bed.reconciled_again("recreate", 6).await;
    assert_eq!(bed.field(&at, "/metadata/uid").await, uid);
    bed.thing("recreate", spec("2")).await;
    bed.field_is(&at, "/data/a", json!("2")).await;
    assert_ne!(bed.field(&at, "/metadata/uid").await, uid);
    bed.ready("recreate").await;
}

async fn delete_policy_controls_which_objects_are_orphaned(bed: &Bed) {
    // Each row has a policy, whether the object stays when it is removed from the component, and whether it stays when
    // the component is deleted.
    let rows = [
        ("delete", false, false),
        ("orphan", true, true),
        ("orphan-on-apply", true, false),
        ("orphan-on-delete", false, true),
    ];
    let at = |policy: &str, when: &str| config_map(&format!("becomes-{policy}-{when}"));
    let object = |policy: &str, when: &str| {
        at(policy, when).treated(&[("delete-policy", policy)], json!({}))
    };
    let in_the_end: Vec<Value> = rows.iter().map(|row| object(row.0, "end")).collect();
    let mut all = in_the_end.clone();
    all.extend(rows.iter().map(|row| object(row.0, "apply")));
    bed.thing("becomes", json!({"objects": all})).await;
    bed.ready("becomes").await;
    bed.thing("becomes", json!({"objects": in_the_end})).await;
    let status = bed.ready("becomes").await;
    assert_eq!(status["inventory"].as_array().unwrap().len(), rows.len());
    let check = async |when: &str, stays: fn(&(&str, bool, bool)) -> bool| {
        for row in &rows {
            let object = at(row.0, when);
            assert_eq!(
                bed.get(&object).await.is_some(),
                stays(row),
                "{} {when}",
                row.0
            );
            assert_eq!(
                owner(bed, &object).await,
                "",
                "{} {when} is nobody's",
                row.0
            );
            assert_eq!(bed.field(&object, "/metadata/labels").await, Value::Null);
        }
    };
    check("apply", |row| row.1).await;
    bed.delete(&thing("becomes")).await;
    bed.gone(&thing("becomes")).await;
    check("end", |row| row.2).await;
}

async fn missing_namespaces_are_created_unless_disabled(bed: &Bed) {
    let namespace = |name: &str| At("v1", "Namespace", String::new(), name.into());
    let at = |name: &str| At("v1", "ConfigMap", name.into(), "a".into());
    bed.thing(
        "made",
        json!({"objects": [at("made-for-it").with(json!({}))]}),
    )
    .await;
    bed.ready("made").await;
    assert!(bed.get(&at("made-for-it")).await.is_some());
    assert_eq!(
        bed.history("made")
            .iter()
            .filter(|stand| stand.contains("Retrying"))
            .count(),
        0,
        "nothing is wrong"
    );
    // The namespace doesn't belong to the component, so it stays.
    bed.delete(&thing("made")).await;
    bed.gone(&thing("made")).await;
    assert!(bed.get(&at("made-for-it")).await.is_none());
    assert!(
        bed.field(&namespace("made-for-it"), "/metadata/deletionTimestamp")
            .await
            .is_null()
    );
    // An object without a namespace gets the one in the component's settings, or else the component's own.
    let bare = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
    bed.thing(
        "placed",
        json!({"namespace": "made-to-place", "objects": [bare]}),
    )
    .await;
    bed.ready("placed").await;
    assert!(bed.get(&at("made-to-place")).await.is_some());

    bed.thing(
        "unmade",
        json!({"objects": [at("not-made").with(json!({}))], "noNamespaces": true, "retryMs": 300}),
    )
    .await;
    let status = bed.stands("unmade", "Pending/Retrying").await;
    assert!(
        message(&status).contains("there is no namespace not-made; create it"),
        "{}",
        message(&status)
    );
    assert_eq!(bed.get(&namespace("not-made")).await, None);
    bed.namespace("not-made").await;
    bed.ready("unmade").await;
}

/// The first server-side apply after a create changes the field managers, and with them the resourceVersion.
async fn object_is_reapplied_after_the_reapply_interval(bed: &Bed) {
    const LONG_AGO: &str = "2020-01-01T00:00:00Z";
    let object = config_map("again").treated(
        &[("reapply-interval", "24h"), ("update-policy", "ssa-merge")],
        json!({"data": {"a": "1"}}),
    );
    bed.thing(
        "again",
        json!({"objects": [object], "requeueMs": 300, "timeoutMs": 60_000}),
    )
    .await;
    // Backdate the last apply, because a short reapply interval could pass before the component is ready.
    let mut inventory = bed.ready("again").await["inventory"].clone();
    inventory[0]["lastAppliedAt"] = json!(LONG_AGO);
    bed.status(&thing("again"), json!({"inventory": inventory}))
        .await;
    bed.until("again is applied again", || async {
        let is = bed
            .field(&thing("again"), "/status/inventory/0/lastAppliedAt")
            .await;
        is.is_string() && is != LONG_AGO
    })
    .await;
    bed.ready("again").await;
    was_processing_once(bed, "again").await;
}

/// Every reconcile reapplies the objects if reconciles are further apart than the reapply interval.
async fn component_becomes_ready_despite_reapplying_in_every_reconcile(bed: &Bed) {
    let object = config_map("always").treated(
        &[("update-policy", "ssa-merge")],
        json!({"data": {"a": "1"}}),
    );
    bed.thing(
        "always",
        json!({"objects": [object], "reapplyMs": 1, "timeoutMs": 60_000}),
    )
    .await;
    bed.ready("always").await;
    was_processing_once(bed, "always").await;
}

/// Deletes a Thing, and checks its recorded history. The history lags, and is complete once it shows the deletion.
async fn was_processing_once(bed: &Bed, name: &str) {
    bed.delete(&thing(name)).await;
    bed.gone(&thing(name)).await;
    bed.until(&format!("{name} has its deletion on record"), || async {
        let history = bed.history(name);
        history.iter().any(|stand| stand.starts_with("Deleting/"))
    })
    .await;
    let history = bed.history(name);
    let worked = history
        .iter()
        .filter(|stand| *stand == "Processing/Processing");
    assert_eq!(worked.count(), 1, "{name}: {history:?}");
}

async fn job_with_immutable_fields_is_reapplied_without_errors(bed: &Bed) {
    let at = At("batch/v1", "Job", WORK.into(), "task".into());
    let spec = json!({"suspend": true, "template": {"spec": {"restartPolicy": "Never",
        "containers": [{"name": "a", "image": "a"}]}}});
    let object = at.treated(&[("reapply-interval", "1s")], json!({"spec": spec}));
    bed.thing("task", json!({"objects": [object]})).await;
    let applied = "/status/inventory/0/lastAppliedAt";
    bed.until("task is applied", || async {
        bed.field(&thing("task"), applied).await.is_string()
    })
    .await;
    let first = bed.field(&thing("task"), applied).await;
    bed.until("task is applied again", || async {
        bed.field(&thing("task"), applied).await != first
    })
    .await;
    bed.stands("task", "Processing/Processing").await;
    assert!(
        !bed.history("task")
            .iter()
            .any(|stand| stand.contains("Error")),
        "{:?}",
        bed.history("task")
    );
    bed.delete(&thing("task")).await;
    bed.gone(&thing("task")).await;
}

/// The Deployment controller keeps a revision in an annotation. Removing it would make the Deployment progress again.
async fn reapplying_a_deployment_keeps_the_component_ready(bed: &Bed) {
    let at = At("apps/v1", "Deployment", WORK.into(), "served".into());
    let labels = json!({"app": "served"});
    let spec = json!({"replicas": 1, "selector": {"matchLabels": labels}, "template": {
        "metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}});
    let object = at.treated(&[("reapply-interval", "1s")], json!({"spec": spec}));
    bed.thing(
        "served",
        json!({"objects": [object], "requeueMs": 300, "timeoutMs": 60_000}),
    )
    .await;
    let applied = "/status/inventory/0/lastAppliedAt";
    let mut last = bed.ready("served").await["inventory"][0]["lastAppliedAt"].clone();
    for _ in 0..2 {
        bed.until("served is applied again", || async {
            bed.field(&thing("served"), applied).await != last
        })
        .await;
        last = bed.field(&thing("served"), applied).await;
    }
    let history = bed.history("served");
    let times_ready = history.iter().filter(|stand| *stand == "Ready/Ready");
    assert_eq!(times_ready.count(), 1, "{history:?}");
    bed.delete(&thing("served")).await;
    bed.gone(&thing("served")).await;
}

/// A bound claim has its volume's name in its spec, and that field is immutable.
async fn updating_a_bound_pvc_keeps_its_volume_name(bed: &Bed) {
    let volume = At("v1", "PersistentVolume", String::new(), "a-disk".to_owned());
    let size = json!({"storage": "1Gi"});
    bed.put(volume.with(
        json!({"spec": {"capacity": size, "accessModes": ["ReadWriteOnce"],
        "storageClassName": "by-hand", "hostPath": {"path": "/nowhere"}}}),
    ))
    .await;
    let claim = At("v1", "PersistentVolumeClaim", WORK.into(), "claims".into());
    let spec = |label: &str| {
        json!({"objects": [claim.with(json!({"metadata": {"labels": {"for": label}}, "spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": "by-hand", "resources": {"requests": size}}}))]})
    };
    bed.thing("claims", spec("one")).await;
    bed.ready("claims").await;
    assert_eq!(bed.field(&claim, "/spec/volumeName").await, "a-disk");
    bed.thing("claims", spec("another")).await;
    bed.field_is(&claim, "/metadata/labels/for", json!("another"))
        .await;
    bed.ready("claims").await;
    assert_eq!(bed.field(&claim, "/spec/volumeName").await, "a-disk");
}

/// The update policy `recreate` applies only to the component's own objects.
async fn recreate_policy_never_deletes_an_unowned_object(bed: &Bed) {
    let at = config_map("immutable");
    bed.put(at.with(json!({"data": {"a": "theirs"}, "immutable": true})))
        .await;
    let uid = bed.field(&at, "/metadata/uid").await;
    let wanted = at.treated(
        &[("update-policy", "recreate")],
        json!({"data": {"a": "ours"}}),
    );
    bed.thing("immutable", json!({"objects": [wanted]})).await;
    let status = bed.stands("immutable", "Error/Error").await;
    let text = message(&status);
    assert!(text.contains("immutable"), "{text}");
    bed.delete(&thing("immutable")).await;
    bed.gone(&thing("immutable")).await;
    assert_eq!(bed.field(&at, "/metadata/uid").await, uid);
    assert_eq!(bed.field(&at, "/data/a").await, "theirs");
}
