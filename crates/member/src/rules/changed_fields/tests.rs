use proptest::prelude::*;
use windlass_objects::differences::REDACTED;
use windlass_status::kubefleet::manifest_hash;

use super::*;

fn manifest(kind: &str, mut object: Value) -> Manifest {
    object["apiVersion"] = json!("v1");
    object["kind"] = json!(kind);
    object["metadata"]["name"] = json!("a");
    Manifest::of_snapshot(object)
}

fn full(kind: &str, hub: Value, member: &Value) -> FieldDiffs {
    let of = manifest(kind, hub);
    between(
        &of.id,
        &comparable(&of, &of.object),
        &comparable(&of, member),
    )
}

/// `path hub member`, with `-` for a missing value.
fn lines(found: &FieldDiffs) -> Vec<String> {
    let shown = |value: &Option<String>| value.clone().unwrap_or("-".to_owned());
    let each = found.listed.iter();
    each.map(|of| {
        format!(
            "{} {} {}",
            of.path,
            shown(&of.value_in_hub),
            shown(&of.value_in_member)
        )
    })
    .collect()
}

#[test]
fn differences_have_a_path_and_both_values() {
    let labels = |all: Value| json!({"metadata": {"labels": all}});
    #[rustfmt::skip]
    let rows: [(_, _, &[&str]); 10] = [
        (json!({"a": 1, "b": "x"}), json!({"a": 2, "c": true}), &["/a 1 2", "/b x -", "/c - true"]),
        (
            json!({}),
            json!({"spec": {"finalizers": ["kubernetes"], "a": 1}}),
            &["/spec - map[a:1 finalizers:[kubernetes]]"],
        ),
        (json!({"l": [1, 2, 3]}), json!({"l": [1]}), &["/l/1 2 -", "/l/2 3 -"]),
        (json!({"l": [1]}), json!({"l": [0, 2]}), &["/l/0 1 0", "/l/- - 2"]),
        (json!({"a": null}), json!({"status": {"n": 1}, "metadata": {"finalizers": ["f"]}}), &[]),
        (json!({"limits": {"cpu": 0.5}}), json!({"limits": {"cpu": "500m"}}), &[]),
        (json!({}), labels(json!({"a/b~": "1"})), &["/metadata/labels/a~1b~0 - 1"]),
        (json!({}), labels(json!({"kubernetes.io/x": "1", "windlass.dev/placed": "true"})), &[]),
        (labels(json!({"app.kubernetes.io/name": "a"})), json!({}), &["/metadata/labels/app.kubernetes.io~1name a -"]),
        (json!({"metadata": {"annotations": {"windlass.dev/ignore-fields": "/a"}}}), json!({}), &[]),
    ];
    for (hub, member, expected) in rows {
        assert_eq!(lines(&full("Pod", hub, &member)), expected, "{member}");
    }
}

#[test]
fn values_of_secrets_are_redacted() {
    let hub = json!({"stringData": {"same": "a", "other": "b"}, "type": "Opaque"});
    let member = json!({"data": {"same": "YQ==", "other": "Yw=="}, "type": "x", "metadata": {"annotations": {"copy": "c"}}});
    let expected = [
        format!("/data/other {REDACTED} {REDACTED}"),
        format!("/metadata/annotations/copy - {REDACTED}"),
        "/type Opaque x".to_owned(),
    ];
    assert_eq!(lines(&full("Secret", hub, &member)), expected);
    let whole = full("Secret", json!({}), &json!({"data": {"k": "Yw=="}}));
    assert_eq!(lines(&whole), [format!("/data - {REDACTED}")]);
}

#[test]
fn generated_values_are_redacted_in_any_kind() {
    let marks = json!({"annotations": {keys::GENERATED: r#"{"copies":["/env/1/value"]}"#}});
    let hub = json!({"metadata": marks, "image": "a", "env": [{"name": "A"}, {"name": "B", "value": "password"}]});
    #[rustfmt::skip]
    let rows = [
        (json!([{"name": "A"}, {"name": "C", "value": "x"}]), &["/env/1/name B C", "/env/1/value * *"][..]),
        (json!([{"name": "A", "value": "password"}]), &["/env/0/value - *", "/env/1 * -"]),
        (json!(null), &["/env * -"]),
    ];
    for (env, expected) in rows {
        let member = json!({"metadata": marks, "image": "b", "env": env});
        let found = lines(&full("Pod", hub.clone(), &member))
            .join(", ")
            .replace(REDACTED, "*");
        assert_eq!(found, format!("{}, /image a b", expected.join(", ")));
    }
}

#[test]
fn truncated_lists_and_values_report_the_omitted_amount() {
    let found = full(
        "Pod",
        json!({"l": vec!["é".repeat(150); 130]}),
        &json!({"l": []}),
    );
    assert_eq!((found.listed.len(), found.omitted), (100, 30));
    assert_eq!(
        lines(&found)[0],
        format!("/l/0 {}… (100 more bytes) -", "é".repeat(100))
    );
}

#[test]
fn apply_estimate_keeps_defaults_and_replaces_atomic_maps() {
    let of = manifest(
        "Service",
        json!({"spec": {"selector": {"a": "1"}, "type": "NodePort"}}),
    );
    let live = json!({"metadata": {}, "spec": {"selector": {"a": "1", "b": "2"}, "type": "ClusterIP", "clusterIP": "None"}});
    let hub = estimate_apply_result(&of, &serde_json::from_value(live.clone()).unwrap());
    let found = between(&of.id, &comparable(&of, &hub), &comparable(&of, &live));
    assert_eq!(
        lines(&found),
        ["/spec/selector/b - 2", "/spec/type NodePort ClusterIP"]
    );
}

/// The hash is from an object that KubeFleet's agent has applied.
#[test]
fn manifest_hash_matches_that_of_kubefleets_agent() {
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "spec": {"finalizers": ["kubernetes"]},
        "metadata": {"name": "bank", "labels": {"app": "bank", "kubernetes.io/metadata.name": "bank"}}});
    assert!(
        manifest_hash(&namespace)
            .is("ccc227dac8a8cb44d2dc85bb345dd939fc8b0fb22d9bd8b992ffea14d40e1160")
    );
}

fn tree() -> impl Strategy<Value = Value> {
    (0..2)
        .prop_map(Value::from)
        .prop_recursive(3, 12, 3, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
                prop::collection::btree_map("[a/~]", inner, 0..3).prop_map(|map| json!(map)),
            ]
        })
}

proptest! {
    #[test]
    fn paths_point_at_the_values_that_differ(hub in tree(), member in tree()) {
        let found = between(&ManifestId::default(), &hub, &member);
        prop_assert_eq!(found.is_empty(), hub == member);
        for field in found.listed.iter().filter(|field| !field.path.ends_with("/-")) {
            prop_assert_eq!(&field.value_in_hub, &hub.pointer(&field.path).map(format_like_go));
            prop_assert_eq!(&field.value_in_member, &member.pointer(&field.path).map(format_like_go));
        }
    }
}
