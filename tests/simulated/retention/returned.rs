//! A placement gets released objects back (docs/reference/deletion.md#when-objects-come-back).

use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::app::{
    MEMBER, bind, claim, database, database_in, deployment, install_operator, is_ready, object,
    place, placement, retained, running, select, write,
};
use crate::deletions::app::{GROUP, delete, namespace, owner, uid};

pub(super) fn tests() -> Group {
    let list = scenarios! { set_up;
        a_rejoined_cluster_loses_dropped_fields_and_objects,
        fields_that_others_have_set_meanwhile_stay,
        objects_that_others_have_kept_or_taken_meanwhile_stay,
        a_claim_that_was_dropped_meanwhile_is_left,
        dropped_objects_go_even_if_all_were_renamed,
        kept_and_adopted_objects_lose_dropped_fields_when_selected_again,
        another_placement_removes_nothing,
        successor_removes_what_it_has_dropped_itself_except_data,
    };
    list.build()
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("returned", &[MEMBER])
}

fn while_away(fleet: &Fleet, change: impl FnOnce()) {
    fleet.leave(MEMBER, &[]).unwrap();
    change();
    fleets::join(fleet, &[MEMBER]);
}

fn config(app: &str, name: &str, keys: &[&str]) -> Value {
    let mut config = object("v1", "ConfigMap", app, name);
    config["data"] = keys.iter().map(|key| (*key, "1")).collect();
    config
}

fn shows(fleet: &Fleet, what: &str, path: &str, expected: &str) {
    eventually(&format!("{path} of {what} is {expected}"), || {
        fleet.get(MEMBER, what, path) == expected
    });
}

fn goes(fleet: &Fleet, what: &str, app: &str) {
    eventually(&format!("{what} is gone"), || {
        uid(fleet, what, app).is_empty()
    });
}

fn a_rejoined_cluster_loses_dropped_fields_and_objects(fleet: &Fleet) {
    fleet.apply("hub", include_str!("pay/v1.yaml"));
    is_ready(fleet, "pay");
    let before = uid(fleet, "deploy web", "pay");
    while_away(fleet, || {
        fleet.apply("hub", include_str!("pay/v2.yaml"));
        fleet.kubectl("hub", "delete rolebinding contractor -n pay");
    });
    is_ready(fleet, "pay");
    let containers =
        "{.spec.template.spec.containers[*].image}{.spec.template.spec.containers[*].env}";
    assert_eq!(
        fleet.get(MEMBER, "deploy web -n pay", containers),
        "registry.example/web:2"
    );
    assert_eq!(
        fleet.get(MEMBER, "cm settings -n pay", "{.data}"),
        r#"{"mode":"live"}"#
    );
    goes(fleet, "rolebinding contractor", "pay");
    assert_eq!(uid(fleet, "deploy web", "pay"), before);
    for what in ["ns pay", "deploy web -n pay", "cm settings -n pay"] {
        let marks = fleet.get(MEMBER, what, "{.metadata.labels}{.metadata.annotations}");
        assert!(!marks.contains("released"), "{marks}");
    }
    if !windlass_tests::is_pull() {
        let hub = format!("--kubeconfig={}", fleet.kubeconfig("hub").display());
        fleet.windlass(&["diff", "pay", &hub]).unwrap();
        let orphans = fleet.windlass(&["orphans", &hub]).unwrap();
        assert!(!orphans.contains("pay"), "{orphans}");
    }
    delete(fleet, "pay");
    goes(fleet, "ns pay", "pay");
}

fn fields_that_others_have_set_meanwhile_stay(fleet: &Fleet) {
    let web = |app: &str, variables: &[&str], value: &str| {
        let env = Vec::from_iter(
            variables
                .iter()
                .map(|name| json!({"name": name, "value": value})),
        );
        deployment(
            app,
            "web",
            &json!({"containers": [{"name": "c", "image": "i", "env": env}]}),
        )
    };
    for (app, strategy) in [
        ("forced", json!({})),
        ("unforced", json!({"type": "ServerSideApply"})),
    ] {
        let mut first = web(app, &["OLD", "TAKEN"], "1");
        first["spec"]["template"]["spec"]["serviceAccountName"] = json!("default");
        write(
            fleet,
            app,
            &[config(app, "c", &["a", "old", "taken"]), first],
        );
        let mut placement = placement(app, app, MEMBER);
        placement["spec"]["strategy"]["applyStrategy"] = strategy;
        fleet.apply("hub", &placement.to_string());
        is_ready(fleet, app);
        while_away(fleet, || {
            let patch = json!({"data": {"added": "2", "taken": "2"}});
            fleet.kubectl(
                MEMBER,
                &format!("patch cm c -n {app} --type=merge -p {patch}"),
            );
            // This apply isn't forced, so it fails if a released field has a manager.
            fleet.apply(MEMBER, &web(app, &["ADDED", "TAKEN"], "2").to_string());
            write(
                fleet,
                app,
                &[config(app, "c", &["a"]), web(app, &["NEW"], "1")],
            );
        });
        shows(
            fleet,
            &format!("cm c -n {app}"),
            "{.data}",
            r#"{"a":"1","added":"2","taken":"2"}"#,
        );
        is_ready(fleet, app);
        let pod = |path: &str| {
            fleet.get(
                MEMBER,
                &format!("deploy web -n {app}"),
                &format!("{{.spec.template.spec.{path}}}"),
            )
        };
        let names = pod("containers[0].env[*].name");
        let mut names = Vec::from_iter(names.split(' '));
        names.sort_unstable();
        assert_eq!(names, ["ADDED", "NEW", "TAKEN"]);
        assert_eq!(pod("serviceAccountName"), "");
        delete(fleet, app);
    }
}

fn objects_that_others_have_kept_or_taken_meanwhile_stay(fleet: &Fleet) {
    let app = "others";
    let one = |name: &str| config(app, name, &["a"]);
    let staying = ["adopted", "applied", "edited", "kept", "recreated"];
    fleet.apply(MEMBER, &namespace(app));
    fleet.apply(MEMBER, &one("adopted").to_string());
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": app}});
    place(
        fleet,
        app,
        &[
            &staying.map(one)[..],
            &[one("labelled"), role, running(app, "web")],
        ]
        .concat(),
    );
    is_ready(fleet, app);
    while_away(fleet, || {
        for command in [
            r#"patch cm edited --type=merge -p {"data":{"a":"2"}}"#,
            "annotate cm kept windlass.dev/keep=true",
            "label cm labelled team=a",
            "delete cm recreated",
        ] {
            fleet.kubectl(MEMBER, &format!("{command} -n {app}"));
        }
        for name in ["applied", "recreated"] {
            fleet.apply(MEMBER, &one(name).to_string());
        }
        write(fleet, app, &[running(app, "web")]);
    });
    goes(fleet, "cm labelled", app);
    goes(fleet, "clusterrole others", app);
    delete(fleet, app);
    for name in staying {
        assert_ne!(uid(fleet, &format!("cm {name}"), app), "", "{name}");
    }
}

fn a_claim_that_was_dropped_meanwhile_is_left(fleet: &Fleet) {
    let app = "stored";
    let all = [config(app, "c", &["a"]), claim(app, "data")];
    place(fleet, app, &all);
    let before = bind(fleet, app, "data");
    is_ready(fleet, app);
    while_away(fleet, || write(fleet, app, &all[..1]));
    retained(fleet, "pvc data", app);
    while_away(fleet, || assert_eq!(owner(fleet, "pvc data", app), ""));
    retained(fleet, "pvc data", app);
    delete(fleet, app);
    assert_eq!(uid(fleet, "pvc data", app), before);
}

fn dropped_objects_go_even_if_all_were_renamed(fleet: &Fleet) {
    let app = "renamed";
    fleet.apply(MEMBER, &namespace(app));
    write(
        fleet,
        app,
        &[
            config(app, "old", &["a"]),
            object("v1", "Secret", app, "old"),
        ],
    );
    let mut placement = object(GROUP, "ResourcePlacement", app, app);
    placement["spec"]["resourceSelectors"] = json!([{"group": "placement.kubernetes-fleet.io", "version": "v1beta1",
        "kind": "ResourceEnvelope", "name": app}]);
    fleet.apply("hub", &placement.to_string());
    shows(fleet, "secret old -n renamed", "{.kind}", "Secret");
    while_away(fleet, || write(fleet, app, &[config(app, "new", &["a"])]));
    goes(fleet, "cm old", app);
    goes(fleet, "secret old", app);
    fleet.kubectl("hub", "delete rp renamed -n renamed --timeout=60s");
}

fn kept_and_adopted_objects_lose_dropped_fields_when_selected_again(fleet: &Fleet) {
    let app = "again";
    let version = |keys: &[&str]| {
        let mut kept = config(app, "kept", keys);
        kept["metadata"]["annotations"] = json!({"windlass.dev/keep": "true"});
        [kept, config(app, "adopted", keys)]
    };
    fleet.apply(MEMBER, &namespace(app));
    fleet.apply(MEMBER, &config(app, "adopted", &["theirs"]).to_string());
    place(fleet, app, &version(&["a", "old"]));
    is_ready(fleet, app);
    select(fleet, app, "none");
    shows(fleet, "appliedwork again-work", "{.kind}", "");
    place(fleet, app, &version(&["a"]));
    shows(fleet, "cm kept -n again", "{.data}", r#"{"a":"1"}"#);
    shows(
        fleet,
        "cm adopted -n again",
        "{.data}",
        r#"{"a":"1","theirs":"1"}"#,
    );
    delete(fleet, app);
}

fn another_placement_removes_nothing(fleet: &Fleet) {
    let app = "successor";
    place(
        fleet,
        app,
        &[config(app, "c", &["old"]), config(app, "old", &["a"])],
    );
    is_ready(fleet, app);
    while_away(fleet, || {
        delete(fleet, app);
        place(fleet, app, &[config(app, "c", &["new"])]);
    });
    shows(
        fleet,
        "cm c -n successor",
        "{.data}",
        r#"{"new":"1","old":"1"}"#,
    );
    delete(fleet, app);
    assert_ne!(uid(fleet, "cm old", app), "");
}

fn successor_removes_what_it_has_dropped_itself_except_data(fleet: &Fleet) {
    let app = "heir";
    install_operator(fleet);
    let mut all = Vec::from(["c", "old", "kept", "edited"].map(|it| config(app, it, &["old"])));
    all.extend([claim(app, "data"), database("shop", app, "main")]);
    place(fleet, app, &all);
    bind(fleet, app, "data");
    is_ready(fleet, app);
    let has_snapshot = |index: u64| {
        let what = format!("clusterresourcesnapshot heir-{index}-snapshot");
        !fleet.get("hub", &what, "{.kind}").is_empty()
    };
    while_away(fleet, || {
        delete(fleet, app);
        eventually("the first placement's version is gone", || !has_snapshot(0));
        select(fleet, app, MEMBER);
        eventually("the successor has that version", || has_snapshot(0));
        write(fleet, app, &[config(app, "c", &["new"])]);
        eventually("it has the next one", || has_snapshot(1));
        fleet.kubectl(MEMBER, "annotate cm kept -n heir windlass.dev/keep=true");
        fleet.apply(MEMBER, &config(app, "edited", &["theirs"]).to_string());
    });
    shows(fleet, "cm c -n heir", "{.data}", r#"{"new":"1"}"#);
    goes(fleet, "cm old", app);
    delete(fleet, app);
    for what in [
        "cm kept",
        "cm edited",
        "pvc data",
        &database_in("shop", "main"),
    ] {
        assert_ne!(uid(fleet, what, app), "", "{what}");
    }
}
