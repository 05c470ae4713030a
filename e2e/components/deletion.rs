//! Deleting a component.

use serde_json::json;

use super::Case;
use super::bed::{At, Bed, WORK, config_map, crd, message, thing};
use super::thing::asked;

pub(super) fn all() -> Vec<Case> {
    cases![
        crd_with_foreign_instances_blocks_deletion,
        children_of_own_instances_do_not_block_deletion,
        instances_of_an_orphaned_crd_do_not_block_deletion,
        instances_of_a_declared_managed_type_block_deletion,
        foreign_finalizer_blocks_deletion,
        missing_reference_blocks_deletion_only_if_it_is_required,
        failing_delete_hooks_pause_the_deletion,
        namespace_with_foreign_objects_is_not_deleted,
        deletion_skips_an_object_taken_over_by_another_owner,
        component_that_never_applied_anything_is_deleted_immediately,
    ]
}

fn novel(group: &'static str, name: &str) -> At {
    At(group, "Novel", WORK.into(), name.into())
}

fn definition(group: &str) -> At {
    At(
        "apiextensions.k8s.io/v1",
        "CustomResourceDefinition",
        String::new(),
        format!("novels.{group}"),
    )
}

async fn crd_with_foreign_instances_blocks_deletion(bed: &Bed) {
    let objects = json!([
        crd("used.example.com", "novels", "Novel"),
        config_map("used").with(json!({}))
    ]);
    bed.thing("used", json!({"objects": objects})).await;
    bed.ready("used").await;
    let foreign = novel("used.example.com/v1", "theirs");
    bed.put(foreign.with(json!({}))).await;
    bed.delete(&thing("used")).await;
    let status = bed.stands("used", "Deleting/DeletionBlocked").await;
    assert!(
        message(&status).contains("in use by Novel work/theirs"),
        "{}",
        message(&status)
    );
    assert!(
        bed.get(&config_map("used")).await.is_some(),
        "nothing goes yet"
    );
    bed.delete(&foreign).await;
    bed.gone(&thing("used")).await;
    assert_eq!(
        (
            bed.get(&config_map("used")).await,
            bed.get(&definition("used.example.com")).await
        ),
        (None, None)
    );
}

async fn children_of_own_instances_do_not_block_deletion(bed: &Bed) {
    let parent = novel("child.example.com/v1", "parent");
    let objects = json!([
        crd("child.example.com", "novels", "Novel"),
        parent.with(json!({}))
    ]);
    bed.thing("child", json!({"objects": objects})).await;
    bed.ready("child").await;
    let owner = json!({"apiVersion": parent.0, "kind": parent.1, "name": parent.3, "controller": true,
        "uid": bed.field(&parent, "/metadata/uid").await});
    let child = novel("child.example.com/v1", "child");
    bed.put(child.with(json!({"metadata": {"ownerReferences": [owner]}})))
        .await;
    bed.delete(&thing("child")).await;
    bed.gone(&thing("child")).await;
    let history = bed.history("child");
    assert!(
        !history.iter().any(|stand| stand.contains("Blocked")),
        "{history:?}"
    );
}

async fn instances_of_an_orphaned_crd_do_not_block_deletion(bed: &Bed) {
    let mut kind = crd("stays.example.com", "novels", "Novel");
    kind["metadata"]["annotations"] =
        json!({"things.parts.example.com/delete-policy": "orphan-on-delete"});
    bed.thing("stays", json!({"objects": [kind]})).await;
    bed.ready("stays").await;
    let foreign = novel("stays.example.com/v1", "theirs");
    bed.put(foreign.with(json!({}))).await;
    bed.delete(&thing("stays")).await;
    bed.gone(&thing("stays")).await;
    assert!(bed.get(&foreign).await.is_some());
}

async fn instances_of_a_declared_managed_type_block_deletion(bed: &Bed) {
    bed.put(crd("parts.example.com", "tools", "Tool")).await;
    let tool = At("parts.example.com/v1", "Tool", WORK.into(), "hammer".into());
    bed.until("tools are served", || async {
        bed.try_put(tool.with(json!({}))).await.is_ok()
    })
    .await;
    bed.listed("parts.example.com", "Tool").await;
    bed.thing("provides", json!({"provides": ["Tool"]})).await;
    bed.ready("provides").await;
    bed.delete(&thing("provides")).await;
    let status = bed.stands("provides", "Deleting/DeletionBlocked").await;
    assert!(
        message(&status).contains("Tool work/hammer"),
        "{}",
        message(&status)
    );
    bed.delete(&tool).await;
    bed.gone(&thing("provides")).await;
}

async fn foreign_finalizer_blocks_deletion(bed: &Bed) {
    bed.thing(
        "foreign",
        json!({"objects": [config_map("foreign").with(json!({}))]}),
    )
    .await;
    bed.ready("foreign").await;
    let own = bed.field(&thing("foreign"), "/metadata/finalizers/0").await;
    bed.patch(
        &thing("foreign"),
        json!({"metadata": {"finalizers": [own, "example.com/theirs"]}}),
    )
    .await;
    bed.delete(&thing("foreign")).await;
    let status = bed.stands("foreign", "Deleting/DeletionBlocked").await;
    assert!(
        message(&status)
            .contains("the controller that set the finalizer example.com/theirs must remove it"),
        "{}",
        message(&status)
    );
    assert!(bed.get(&config_map("foreign")).await.is_some());
    bed.patch(
        &thing("foreign"),
        json!({"metadata": {"finalizers": [own]}}),
    )
    .await;
    bed.gone(&thing("foreign")).await;
    assert_eq!(bed.get(&config_map("foreign")).await, None);
}

async fn missing_reference_blocks_deletion_only_if_it_is_required(bed: &Bed) {
    let (must, may) = (config_map("must"), config_map("may"));
    for at in [&must, &may] {
        bed.put(at.with(json!({"data": {"a": "1"}}))).await;
    }
    let made = |name: &str| json!([config_map(name).with(json!({}))]);
    bed.thing(
        "lacks",
        json!({"objects": made("lacks-made"), "config": {"name": "must", "key": "a"}}),
    )
    .await;
    bed.thing(
        "lacks-may",
        json!({"objects": made("lacks-may-made"), "whole": {"name": "may"}}),
    )
    .await;
    bed.ready("lacks").await;
    bed.ready("lacks-may").await;
    for at in [&must, &may] {
        bed.delete(at).await;
    }
    for name in ["lacks", "lacks-may"] {
        bed.stands(name, "Pending/Retrying").await;
        bed.delete(&thing(name)).await;
    }
    // `lacks-may` can be deleted without its referenced ConfigMap, but `lacks` still needs it.
    bed.gone(&thing("lacks-may")).await;
    let status = bed
        .stands("lacks", "DeletionPending/DeletionRetrying")
        .await;
    assert!(
        message(&status).contains("ConfigMap work/must does not exist"),
        "{}",
        message(&status)
    );
    assert!(bed.get(&config_map("lacks-made")).await.is_some());
    bed.put(must.with(json!({"data": {"a": "1"}}))).await;
    bed.gone(&thing("lacks")).await;
    assert_eq!(bed.get(&config_map("lacks-made")).await, None);
}

async fn failing_delete_hooks_pause_the_deletion(bed: &Bed) {
    let spec =
        |stops: &str| json!({"objects": [config_map("ends").with(json!({}))], "stopsAt": stops});
    bed.thing("ends", spec("PreDelete")).await;
    bed.ready("ends").await;
    bed.delete(&thing("ends")).await;
    assert_eq!(
        message(&bed.stands("ends", "DeletionPending/DeletionRetrying").await),
        "stopped at PreDelete"
    );
    assert!(bed.get(&config_map("ends")).await.is_some());
    bed.thing("ends", spec("PostDelete")).await;
    assert_eq!(
        message(&bed.stands("ends", "DeletionPending/DeletionRetrying").await),
        "stopped at PostDelete"
    );
    assert_eq!(bed.get(&config_map("ends")).await, None);
    bed.field_is(&thing("ends"), "/status/inventory", json!(null))
        .await;
    bed.thing("ends", spec("")).await;
    bed.gone(&thing("ends")).await;
    assert_eq!(asked("ends").last().map(String::as_str), Some("PostDelete"));
}

async fn namespace_with_foreign_objects_is_not_deleted(bed: &Bed) {
    let home = At("v1", "Namespace", String::new(), "home".into());
    let at = |name: &str| At("v1", "ConfigMap", "home".into(), name.into());
    bed.thing(
        "home",
        json!({"objects": [at("ours").with(json!({})), home.with(json!({}))]}),
    )
    .await;
    bed.ready("home").await;
    bed.put(at("theirs").with(json!({}))).await;
    bed.delete(&thing("home")).await;
    bed.until("home waits for who has something in it", || async {
        message(&bed.field(&thing("home"), "/status").await)
            .contains("contains ConfigMap theirs; delete that")
    })
    .await;
    assert_eq!(bed.get(&at("ours")).await, None);
    assert!(
        bed.field(&home, "/metadata/deletionTimestamp")
            .await
            .is_null()
    );
    bed.delete(&at("theirs")).await;
    bed.gone(&thing("home")).await;
    bed.gone(&home).await;
}

async fn deletion_skips_an_object_taken_over_by_another_owner(bed: &Bed) {
    let at = config_map("anew-theirs");
    bed.thing("lost", json!({"objects": [at.with(json!({}))]}))
        .await;
    bed.ready("lost").await;
    let owner = json!({"metadata": {"labels": {"things.parts.example.com/owner-id": "somebody"}}});
    bed.delete(&thing("lost")).await;
    // Give the object another owner. This may happen before or after the controller deletes it.
    let taken = bed.try_put(at.with(owner)).await.is_ok();
    bed.gone(&thing("lost")).await;
    if taken && bed.get(&at).await.is_some() {
        assert_eq!(
            bed.field(&at, "/metadata/labels/things.parts.example.com~1owner-id")
                .await,
            "somebody"
        );
    }
}

async fn component_that_never_applied_anything_is_deleted_immediately(bed: &Bed) {
    // The component has no finalizer yet, so its deletion doesn't wait.
    bed.thing("never", json!({"config": {"name": "nowhere", "key": "a"}}))
        .await;
    bed.stands("never", "Pending/Retrying").await;
    bed.delete(&thing("never")).await;
    bed.gone(&thing("never")).await;
}

/// The controller can't tell whether an unavailable API is in use. Such an API also blocks the deletion of namespaces,
/// so this case runs alone.
pub(super) async fn unavailable_api_service_blocks_deletion(bed: &Bed) {
    let served = At(
        "apiregistration.k8s.io/v1",
        "APIService",
        String::new(),
        "v1.silent.example.com".into(),
    );
    let spec = json!({"group": "silent.example.com", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 1,
        "insecureSkipTLSVerify": true, "service": {"namespace": WORK, "name": "nobody"}});
    let objects = json!([served.with(json!({"spec": spec}))]);
    bed.thing("silent", json!({"objects": objects})).await;
    bed.stands("silent", "Processing/Processing").await;
    bed.delete(&thing("silent")).await;
    let status = bed.stands("silent", "Deleting/DeletionBlocked").await;
    let text = message(&status);
    assert!(text.contains("whose server does not answer"), "{text}");
    assert!(
        text.contains("delete the APIService v1.silent.example.com"),
        "{text}"
    );
    bed.delete(&served).await;
    bed.gone(&thing("silent")).await;
}
