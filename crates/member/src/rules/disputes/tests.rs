use serde_json::json;

use super::*;

fn pod(spec: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "namespace": "n"}, "spec": spec})
}

/// The message if the cluster has another spec. `owned` has the fields of the spec by manager.
fn message(wanted: &Value, found: &Value, owned: &Value) -> String {
    let (manifest, mut live) = (Manifest::of_snapshot(pod(wanted)), pod(found));
    let entries = owned.as_object().unwrap().iter();
    live["metadata"]["managedFields"] = entries
        .map(|(manager, fields)| json!({"manager": manager, "fieldsV1": {"f:spec": fields}}))
        .collect();
    let live = Arc::new(serde_json::from_value(live).unwrap());
    Dispute::of(&manifest, &live, None).message(&manifest.id)
}

#[test]
fn message_names_the_fields_their_writers_and_the_rule() {
    let app = |image: &str| json!({"name": "app", "image": image});
    let of_container = |name: &str| json!({"f:containers": {format!(r#"k:{{"name":"{name}"}}"#): {"f:image": {}}}});
    let four = |n: u8| json!({"a": n, "b": n, "c": n, "d": n});
    // Columns: the manifest, the cluster's object, its managers, and the parts of the message.
    #[rustfmt::skip]
    let rows = [
        (
            json!({"containers": [app("1")]}),
            json!({"containers": [{"name": "sidecar", "image": "s"}, app("2")]}),
            json!({"injector": of_container("sidecar"), "tuner": of_container("app")}),
            ["field manager tuner keeps changing /spec/containers/0/image on",
             "{kind: Pod, namespace: n, name: p, jsonPointers: [/spec/containers/0/image]}"],
        ),
        (
            json!({"args": ["a"]}), json!({"args": ["b"]}), json!({"tuner": {"f:args": {}}}),
            ["field manager tuner keeps changing /spec/args on", "[/spec/args]"],
        ),
        (
            json!({"a": 1, "b": 1}), json!({"a": 2, "b": 2}), json!({"one": {"f:a": {}}, "two": {"f:b": {}}}),
            ["field managers one, two keep changing /spec/a, /spec/b on", "[/spec/a, /spec/b]"],
        ),
        (
            four(1), four(2), json!({"tuner": {"f:a": {}, "f:b": {}, "f:c": {}, "f:d": {}}}),
            ["/spec/c and 1 more on", "managedFieldsManagers: [tuner]}"],
        ),
        (
            json!({"a": 1}), json!({"b": 1}), json!({"bystander": {"f:b": {}}}),
            ["somebody keeps changing /spec/a on", "[/spec/a]"],
        ),
        // A webhook changes `image` in the hub's own writes.
        (
            json!({"a": 1, "image": "i"}), json!({"image": "mirror/i"}), json!({FIELD_MANAGER: {"f:image": {}}}),
            ["somebody keeps changing /spec/a on", "[/spec/a]"],
        ),
        (
            json!({"a": 1}), json!({"a": 1}), json!({}),
            ["the hub's mark windlass.dev/placed on", "make that writer keep it"],
        ),
    ];
    for (wanted, found, owned, parts) in rows {
        let message = message(&wanted, &found, &owned);
        assert!(parts.iter().all(|it| message.contains(it)), "{message}");
    }
}
