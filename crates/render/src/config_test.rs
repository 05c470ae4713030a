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

fn is_affected(
    workload: &Arc<Manifest>,
    configs: [Option<Arc<Manifest>>; 2],
    reads: Reads,
) -> bool {
    let [before, after] =
        configs.map(|it| Vec::from_iter(it.into_iter().chain([Arc::clone(workload)])));
    !workloads_with_new_values(&before, &after, reads).is_empty()
}

#[test]
fn a_change_counts_only_for_used_keys_and_mounted_files_need_no_restart() {
    let env = |key: &str| json!({"containers": [{"env": [{"valueFrom": {"configMapKeyRef": {"name": "x", "key": key}}}]}]});
    let mounted = |list: &str, mut mount: Value, mut volume: Value| {
        (mount["name"], volume["name"]) = (json!("v"), json!("v"));
        json!({list: [{"volumeMounts": [mount]}], "volumes": [volume]})
    };
    let whole = || json!({"configMap": {"name": "x"}});
    let item =
        |key: &str| json!({"configMap": {"name": "x", "items": [{"key": key, "path": "etc/f"}]}});
    let mut sidecar = mounted("initContainers", json!({}), whole());
    sidecar["initContainers"][0]["restartPolicy"] = json!("Always");
    // Key `a` changes. Columns: the Pod, whether it uses that key, and whether it keeps the old value.
    #[rustfmt::skip]
    let rows = [
        (env("a"), [true, true]),
        (env("b"), [false, false]),
        (json!({"initContainers": [{"envFrom": [{"configMapRef": {"name": "x"}}]}]}), [true, true]),
        (json!({"containers": [{"envFrom": [{"secretRef": {"name": "x"}}]}]}), [false, false]),
        (json!({"volumes": [whole()]}), [false, false]),
        (mounted("containers", json!({}), whole()), [true, false]),
        (mounted("initContainers", json!({}), whole()), [true, true]),
        (sidecar, [true, false]),
        (mounted("containers", json!({}), item("b")), [false, false]),
        (mounted("containers", json!({"subPath": "./a"}), whole()), [true, true]),
        (mounted("containers", json!({"subPath": "b"}), whole()), [false, false]),
        (mounted("containers", json!({"subPathExpr": "$(F)"}), whole()), [true, true]),
        (mounted("containers", json!({"subPath": "etc"}), item("a")), [true, true]),
        (mounted("containers", json!({"subPath": "et"}), item("a")), [false, false]),
        (mounted("containers", json!({}), json!({"projected": {"sources": [item("b"), item("a")]}})), [true, false]),
    ];
    let configs =
        || ["1", "2"].map(|a| Some(manifest("ConfigMap", json!({"data": {"a": a, "b": "1"}}))));
    for (pod, expected) in rows {
        for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
            let found = [Reads::All, Reads::AtStart]
                .map(|it| is_affected(&workload(kind, &pod), configs(), it));
            assert_eq!(found, expected, "{kind} {pod}");
        }
        assert!(!is_affected(&workload("Job", &pod), configs(), Reads::All));
    }
}

#[test]
fn only_stored_values_count_and_only_optional_objects_appear_or_go() {
    let one = || Some(json!({"data": {"a": "MQ=="}}));
    #[rustfmt::skip]
    let rows = [
        (false, [one(), Some(json!({"stringData": {"a": "1"}}))], false),
        (false, [one(), Some(json!({"stringData": {"a": "2"}}))], true),
        (false, [one(), Some(json!({"data": {"a": "MQ==\n"}, "metadata": {"labels": {"l": "1"}}}))], false),
        (false, [one(), None], false),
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
            is_affected(&workload("Deployment", &pod), configs, Reads::All),
            expected,
            "{secrets:?}"
        );
    }
}
