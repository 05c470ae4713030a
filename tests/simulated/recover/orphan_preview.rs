//! The preview of `windlass orphans delete` says what the removal then does.

use serde_json::{Value, json};
use windlass_api::work::Origin;
use windlass_tests::{Fleet, Group, fleets, is_pull, scenarios};

use super::{command, lose_all};
use crate::deletions::app::{applied, uid};
use crate::retention::app::{
    MEMBER, claim, database, database_in, definition, install_operator, object, operate, place,
};

pub(super) fn tests() -> Group {
    let list = scenarios! { set_up;
        orphan_preview_warns_about_owned_claims_and_matches_the_removal,
        orphan_preview_skips_objects_that_are_gone_or_not_the_orphans,
        orphan_preview_judges_namespaces_and_crds_by_what_is_left_in_them,
    };
    list.build()
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("orphan-preview", &[MEMBER]);
    install_operator(&fleet);
    fleet
}

fn config(app: &str, name: &str) -> Value {
    object("v1", "ConfigMap", app, name)
}

/// Places an app, and lets the hub lose its placement.
fn make_orphan(fleet: &mut Fleet, app: &str, objects: &[Value]) {
    place(fleet, app, objects);
    applied(fleet, app);
    fleet.kill_hub();
    lose_all(fleet);
    fleet.start_hub();
}

fn assert_preview(fleet: &Fleet, app: &str, expected: &[&str]) {
    let args = format!("orphans delete {app}-work --cluster {MEMBER}");
    let text = command(fleet, &args).unwrap_err();
    for part in expected {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
}

/// Changes the inventory's entry for the object with this name.
fn edit_entry(fleet: &Fleet, app: &str, name: &str, edit: fn(&mut Value)) {
    let work = format!("appliedwork {app}-work");
    let text = fleet.kubectl(MEMBER, &format!("get {work} -o json"));
    let mut live: Value = serde_json::from_str(&text).unwrap();
    let entries = live["status"]["appliedResources"].as_array_mut().unwrap();
    edit(entries.iter_mut().find(|it| it["name"] == name).unwrap());
    let patch = json!({"status": {"appliedResources": entries}});
    fleet.kubectl(
        MEMBER,
        &format!("patch {work} --subresource=status --type=merge -p {patch}"),
    );
}

fn orphan_preview_warns_about_owned_claims_and_matches_the_removal(fleet: &mut Fleet) {
    let objects = [
        database("shop", "db", "main"),
        database("shop", "db", "empty"),
        config("db", "shared"),
        claim("db", "kept"),
        claim("db", "plain"),
    ];
    make_orphan(fleet, "db", &objects);
    operate(fleet, "shop", "db");
    fleet.kubectl(MEMBER, "annotate pvc kept -n db windlass.dev/keep=true");
    fleet.apply(MEMBER, &config("db", "owner").to_string());
    let patch = json!([{"op": "add", "path": "/metadata/ownerReferences/-", "value":
        {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid(fleet, "cm owner", "db")}}]);
    fleet.kubectl(
        MEMBER,
        &format!("patch cm shared -n db --type=json -p {patch}"),
    );
    let (main, empty) = (database_in("shop", "main"), database_in("shop", "empty"));
    #[rustfmt::skip]
    let rows = [
        (&*main, "delete   Database db/main: it holds data"),
        ("pvc main-1", "delete   PersistentVolumeClaim db/main-1: it holds data"),
        (&*empty, "delete   Database db/empty\n"),
        ("pvc plain", "delete   PersistentVolumeClaim db/plain: it holds data"),
        ("pvc kept", "release  PersistentVolumeClaim db/kept: an annotation keeps it"),
        ("cm shared", "release  ConfigMap db/shared: it has another owner"),
        ("ns db", "release  Namespace db: other objects may need it"),
    ];
    assert_preview(fleet, "db", &rows.map(|(_, line)| line));
    command(
        fleet,
        &format!("orphans delete db-work --cluster {MEMBER} --yes"),
    )
    .unwrap();
    for (what, line) in rows {
        let is_gone = uid(fleet, what, "db").is_empty();
        assert_eq!(is_gone, line.starts_with("delete"), "{what}");
    }
}

fn orphan_preview_skips_objects_that_are_gone_or_not_the_orphans(fleet: &mut Fleet) {
    let objects =
        ["gone", "replaced", "intended", "created", "adopted"].map(|it| config("odd", it));
    make_orphan(fleet, "odd", &objects);
    // An agent would repair the objects.
    if is_pull() {
        fleet.kill_agent(MEMBER);
    }
    edit_entry(fleet, "odd", "adopted", |it| {
        it["origin"] = json!(Origin::Adopted);
    });
    assert_preview(
        fleet,
        "odd",
        &[
            "release  ConfigMap odd/adopted: it existed before",
            "wait     Namespace odd, which holds ConfigMap adopted",
        ],
    );
    fleet.kubectl(MEMBER, "delete cm gone replaced intended -n odd");
    for name in ["replaced", "intended"] {
        fleet.apply(MEMBER, &config("odd", name).to_string());
    }
    for name in ["intended", "created"] {
        edit_entry(fleet, "odd", name, |it| {
            it.as_object_mut().unwrap().remove("uid");
        });
    }
    let expected = [
        "gone     ConfigMap odd/gone",
        "keep     ConfigMap odd/replaced: it was replaced",
        "keep     ConfigMap odd/intended: it was never placed",
        "delete   ConfigMap odd/created\n",
    ];
    assert_preview(fleet, "odd", &expected);
    if is_pull() {
        fleet.start_agent(MEMBER);
    }
}

fn orphan_preview_judges_namespaces_and_crds_by_what_is_left_in_them(fleet: &mut Fleet) {
    let objects = [
        definition("own", &[("v1", true)]),
        database("own", "box", "main"),
    ];
    make_orphan(fleet, "box", &objects);
    let expected = [
        "delete   Namespace box: it holds data",
        "delete   CustomResourceDefinition databases.own.example.com: it holds data",
    ];
    assert_preview(fleet, "box", &expected);
    for (added, expected) in [
        (
            database("own", "default", "theirs"),
            "wait     CustomResourceDefinition databases.own.example.com, which holds Database default/theirs",
        ),
        (
            config("box", "theirs"),
            "wait     Namespace box, which holds ConfigMap theirs",
        ),
    ] {
        fleet.apply(MEMBER, &added.to_string());
        assert_preview(fleet, "box", &[expected]);
    }
    fleet.kubectl(MEMBER, "annotate ns box windlass.dev/allow-cascade=true");
    assert_preview(fleet, "box", &expected[..1]);
}
