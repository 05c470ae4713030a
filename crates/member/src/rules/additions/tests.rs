use windlass_api::labels;

use super::*;

fn entry(manager: &str, fields: &Value) -> Value {
    let operation = if manager == FIELD_MANAGER {
        "Apply"
    } else {
        "Update"
    };
    json!({"manager": manager, "operation": operation, "fieldsV1": fields})
}

fn pod(mut object: Value) -> Value {
    (object["apiVersion"], object["kind"]) = (json!("v1"), json!("Pod"));
    object["metadata"]["name"] = json!("p");
    object
}

fn with_additions<T>(manifest: &Value, live: &Value, read: impl Fn(&AddedFields<'_>) -> T) -> T {
    let manifest = Manifest::of_snapshot(pod(manifest.clone()));
    let sent = serde_json::from_value(manifest.object.clone()).unwrap();
    let live = serde_json::from_value(pod(live.clone())).unwrap();
    read(&AddedFields::of(
        &manifest,
        &sent,
        &live,
        &["tuner".to_owned()].into(),
    ))
}

fn texts(paths: &[ManagedFieldPath]) -> Vec<String> {
    paths.iter().map(|path| path.join(" ")).collect()
}

#[test]
fn list_item_that_replaced_a_manifest_item_is_obsolete() {
    let item = r#"k:{"name":"old"}"#;
    let only_item = json!({"f:containers": {item: {".": {}, "f:name": {}}}});
    let more = json!({"f:hostname": {}, "f:containers": {item: {".": {}, "f:name": {}}}});
    // Columns: owner, its fields, the cluster has our item, the hub applied another manifest; obsolete, removable.
    let rows = [
        ("kubectl-edit", &only_item, false, false, (true, false)),
        ("helm", &more, false, false, (true, false)),
        ("injector", &only_item, false, false, (false, true)),
        ("kubectl-edit", &only_item, true, false, (false, true)),
        ("kubectl-edit", &only_item, false, true, (false, true)),
        (FIELD_MANAGER, &only_item, true, true, (true, false)),
        ("tuner", &more, false, false, (false, false)),
    ];
    for (manager, fields, has_ours, is_outdated, expected) in rows {
        let manifest = json!({"hostname": "h", "containers": [{"name": "new"}]});
        let mut containers = vec![json!({"name": "old"})];
        containers.extend(has_ours.then(|| json!({"name": "new"})));
        let mut live = json!({"hostname": "h", "containers": containers,
            "metadata": {"managedFields": [entry(manager, fields)]}});
        if is_outdated {
            live["metadata"]["annotations"] = json!({labels::SPEC_HASH: "other"});
        }
        let path = format!("f:containers {item}");
        let found = with_additions(&manifest, &live, |found| {
            (
                texts(&found.obsolete).contains(&path),
                texts(&found.removable).contains(&path),
            )
        });
        assert_eq!(found, expected, "{manager} {has_ours} {is_outdated}");
    }
}

#[test]
fn only_data_keys_applied_by_the_hub_are_removed() {
    let entries = [
        entry(
            FIELD_MANAGER,
            &json!({"f:data": {"f:shared": {}}, "f:stringData": {"f:text": {}}}),
        ),
        entry(
            "kubectl",
            &json!({"f:data": {"f:shared": {}, "f:theirs": {}}}),
        ),
    ];
    let live = json!({"metadata": {"managedFields": entries, "annotations": {labels::SPEC_HASH: "other"}},
        "data": {"shared": "1", "text": "1", "theirs": "1", "unowned": "1"}});
    with_additions(&json!({}), &live, |found| {
        assert_eq!(texts(&found.obsolete), ["f:data f:shared", "f:data f:text"]);
        assert!(found.removable.is_empty());
        let seized = found
            .managed_fields_after_takeover(&entries, &[], "v1")
            .unwrap();
        assert_eq!(seized[0]["fieldsV1"], json!({"f:data": {"f:theirs": {}}}));
        assert_eq!(
            seized[1]["fieldsV1"]["f:data"],
            json!({"f:shared": {}, "f:text": {}})
        );
        assert_eq!(
            found.managed_fields_after_takeover(&seized, &[], "v1"),
            None
        );
    });
}

#[test]
fn dropped_shared_key_is_removed_unless_a_controller_owns_it() {
    let key = json!({"f:data": {"f:key": {}}});
    for (other, is_outdated, is_obsolete) in [
        ("kubectl", true, true),
        ("kubectl", false, false),
        ("injector", true, false),
    ] {
        let entries = [entry(FIELD_MANAGER, &key), entry(other, &key)];
        let mut live = json!({"metadata": {"managedFields": entries}, "data": {"key": "1"}});
        if is_outdated {
            live["metadata"]["annotations"] = json!({labels::SPEC_HASH: "other"});
        }
        let found = with_additions(&json!({}), &live, |found| !found.obsolete.is_empty());
        assert_eq!(found, is_obsolete, "{other} {is_outdated}");
    }
}

#[test]
fn trial_patch_applies_the_manifest_and_keeps_other_additions() {
    let manifest = json!({"containers": [{"name": "c", "probe": {"tcpSocket": {}}}]});
    let live = json!({"metadata": {},
        "containers": [{"name": "c", "probe": {"httpGet": {}, "periodSeconds": 1}}, {"name": "sidecar"}]});
    let patch = with_additions(&manifest, &live, |found| {
        assert_eq!(found.removable.len(), 3);
        found.dry_run_patch(&found.removable[..1])
    });
    let mut tried = live.clone();
    json_patch::patch(&mut tried, &patch).unwrap();
    assert_eq!(
        tried["containers"],
        json!([{"name": "c", "probe": {"tcpSocket": {}, "periodSeconds": 1}}, {"name": "sidecar"}])
    );
}

#[test]
fn what_the_server_makes_of_a_key_without_a_value_stays() {
    let without_value = json!({"field": null});
    // Columns: the manifest, the live value, what the hub owns of it; what is obsolete.
    for (manifest, value, owned, expected) in [
        (&without_value, json!({}), json!({}), &[][..]),
        (&without_value, json!(""), json!({}), &[]),
        (&without_value, json!({"type": "Default"}), json!({}), &[]),
        (
            &without_value,
            json!({"a": 1}),
            json!({"f:a": {}}),
            &["f:field"],
        ),
        (&json!({}), json!(""), json!({}), &["f:field"]),
    ] {
        let managed = entry(FIELD_MANAGER, &json!({"f:field": owned}));
        let live = json!({"field": value, "metadata": {"managedFields": [managed]}});
        let obsolete = with_additions(manifest, &live, |it| texts(&it.obsolete));
        assert_eq!(obsolete, expected, "{manifest} {live}");
    }
}
