use super::*;

fn manifest(kind: &str, mut object: Value) -> Arc<Manifest> {
    object["apiVersion"] = json!(match kind {
        "ConfigMap" | "Secret" => "v1",
        "Job" => "batch/v1",
        _ => "apps/v1",
    });
    object["kind"] = json!(kind);
    object["metadata"]["name"] = json!("x");
    Arc::new(Manifest::of_snapshot(object))
}

fn workload(kind: &str, pod: &Value) -> Arc<Manifest> {
    manifest(kind, json!({"spec": {"template": {"spec": pod}}}))
}

fn is_affected(workload: &Arc<Manifest>, configs: [Option<Arc<Manifest>>; 2]) -> bool {
    let [before, after] = configs.map(|it| ConfigIndex::of(it.iter()).checksum(workload));
    before != after
}

#[test]
fn a_change_counts_only_for_used_keys() {
    let env = |key: &str| json!({"containers": [{"env": [{"valueFrom": {"configMapKeyRef": {"name": "x", "key": key}}}]}]});
    let mounted = |list: &str, mut mount: Value, mut volume: Value| {
        (mount["name"], volume["name"]) = (json!("v"), json!("v"));
        json!({list: [{"volumeMounts": [mount]}], "volumes": [volume]})
    };
    let whole = || json!({"configMap": {"name": "x"}});
    let item =
        |key: &str| json!({"configMap": {"name": "x", "items": [{"key": key, "path": "etc/f"}]}});
    // Key `a` changes. Columns: the Pod, and whether it uses that key.
    #[rustfmt::skip]
    let rows = [
        (env("a"), true),
        (env("b"), false),
        (json!({"initContainers": [{"envFrom": [{"configMapRef": {"name": "x"}}]}]}), true),
        (json!({"containers": [{"envFrom": [{"secretRef": {"name": "x"}}]}]}), false),
        (json!({"volumes": [whole()]}), false),
        (mounted("containers", json!({}), whole()), true),
        (mounted("initContainers", json!({}), whole()), true),
        (mounted("containers", json!({}), item("b")), false),
        (mounted("containers", json!({"subPath": "./a"}), whole()), true),
        (mounted("containers", json!({"subPath": "b"}), whole()), false),
        (mounted("containers", json!({"subPathExpr": "$(F)"}), whole()), true),
        (mounted("containers", json!({"subPath": "etc"}), item("a")), true),
        (mounted("containers", json!({"subPath": "et"}), item("a")), false),
        (mounted("containers", json!({}), json!({"projected": {"sources": [item("b"), item("a")]}})), true),
    ];
    let configs =
        || ["1", "2"].map(|a| Some(manifest("ConfigMap", json!({"data": {"a": a, "b": "1"}}))));
    for (pod, expected) in rows {
        for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
            let found = is_affected(&workload(kind, &pod), configs());
            assert_eq!(found, expected, "{kind} {pod}");
        }
        assert!(!is_affected(&workload("Job", &pod), configs()));
    }
}

#[test]
fn only_stored_values_count_and_a_missing_optional_object_is_empty() {
    let one = || Some(json!({"data": {"a": "MQ=="}}));
    #[rustfmt::skip]
    let rows = [
        (false, [one(), Some(json!({"stringData": {"a": "1"}}))], false),
        (false, [one(), Some(json!({"stringData": {"a": "2"}}))], true),
        (false, [one(), Some(json!({"data": {"a": "MQ==\n"}, "metadata": {"labels": {"l": "1"}}}))], false),
        (true, [one(), None], true),
        (true, [None, one()], true),
        (true, [None, Some(json!({}))], false),
    ];
    for (optional, secrets, expected) in rows {
        let pod = json!({"containers": [{"envFrom": [{"secretRef": {"name": "x", "optional": optional}}]}]});
        let configs = secrets
            .clone()
            .map(|it| it.map(|it| manifest("Secret", it)));
        assert_eq!(
            is_affected(&workload("Deployment", &pod), configs),
            expected,
            "{secrets:?}"
        );
    }
}

fn reader(annotations: &Value) -> Arc<Manifest> {
    let pod = json!({"containers": [{"envFrom": [{"configMapRef": {"name": "x"}}]}]});
    let template = json!({"metadata": {"labels": {}}, "spec": pod});
    manifest(
        "Deployment",
        json!({"metadata": {"annotations": annotations}, "spec": {"template": template}}),
    )
}

#[test]
fn a_workload_gets_a_checksum_for_a_placed_object_unless_either_turns_it_off() {
    let setting = |text: &str| json!({RESTART_ON_CONFIG_CHANGE: text});
    for (on_workload, on_config, expected) in [
        (json!({}), Some(json!({})), true),
        (setting("true"), Some(setting("true")), true),
        (setting("false"), Some(setting("true")), false),
        (setting("true"), Some(setting("false")), false),
        (json!({}), None, false),
    ] {
        let config = |it| manifest("ConfigMap", json!({"metadata": {"annotations": it}}));
        let version = [reader(&on_workload)]
            .into_iter()
            .chain(on_config.iter().map(config));
        let marked = with_checksums(version.collect());
        let has_checksum = checksum_in(&marked[0].object).is_some();
        assert_eq!(has_checksum, expected, "{on_workload} {on_config:?}");
    }
}

/// Another result would restart Pods at an upgrade.
#[test]
fn the_checksum_of_a_value_never_changes() {
    let config = [manifest("ConfigMap", json!({"data": {"a": "1"}}))];
    let checksum = ConfigIndex::of(config.iter()).checksum(&reader(&json!({})));
    assert_eq!(checksum.unwrap(), "22e3ad2b7295fba7");
}

#[test]
fn a_manifest_keeps_the_marks_that_it_lacks() {
    let marks = json!({CONFIG_CHECKSUM: "old", RESTART_MARK: "mark"});
    let running = json!({"spec": {"template": {"metadata": {"annotations": marks}}}});
    for (own, uses_config, expected) in [
        (None, true, Some("old")),
        (Some("new"), true, Some("new")),
        (None, false, None),
    ] {
        let mut object = reader(&json!({})).object.clone();
        set_checksum(&mut object, own);
        if !uses_config {
            object["spec"]["template"]["spec"].take();
        }
        let mut kept = Cow::Owned(Manifest::of_snapshot(object));
        keep_marks(&mut kept, &running);
        assert_eq!(checksum_in(&kept.object), expected);
        let template = &kept.object["spec"]["template"];
        assert_eq!(annotation(template, RESTART_MARK), Some("mark"));
    }
}
