//! Somebody removes or replaces the owners of placed objects.

use serde_json::{Value, json};
use windlass_tests::{Fleet, eventually, fleets};

use super::{App, MEMBER, VALIDATING, config, edit, get, rest, restart, webhooks};

const OWNERS: &str = "/metadata/ownerReferences";

/// A list with one reference to an object on the member.
fn only_owner(fleet: &Fleet, owner: &Value, is_controller: bool) -> Value {
    json!([{"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"],
        "uid": get(fleet, owner, "{.metadata.uid}"), "controller": is_controller}])
}

fn namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

/// Makes an object that outlives the app the only owner of another one. So the cluster deletes nothing by itself.
fn give_to_operator(fleet: &Fleet, object: &Value) {
    let operator = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": "operator"}});
    fleet.apply(MEMBER, &operator.to_string());
    edit(
        fleet,
        object,
        "operator",
        &json!({OWNERS: only_owner(fleet, &operator, true)}),
    );
}

fn exists(fleet: &Fleet, object: &Value) -> bool {
    !get(fleet, object, "{.metadata.name}").is_empty()
}

pub(super) fn replaced_owners_cause_no_write_and_the_objects_stay_ours(fleet: &mut Fleet) {
    let [bare, kept, dropped] = ["bare", "kept", "dropped"].map(|it| config("flows", it));
    let hooks = webhooks(VALIDATING, "flows", &json!({}));
    let all = [hooks.clone(), bare.clone(), kept.clone(), dropped.clone()];
    let mut app = App::new("flows", all.clone());
    app.place(fleet);
    let owner = only_owner(fleet, &namespace("default"), false);
    edit(fleet, &hooks, "operator", &json!({OWNERS: owner}));
    edit(fleet, &bare, "operator", &json!({OWNERS: null}));
    for object in [&kept, &dropped, &namespace("flows")] {
        give_to_operator(fleet, object);
    }
    let versions = app.resource_versions(fleet);
    app.assert_untouched(fleet, &versions);
    restart(fleet);
    app.assert_untouched(fleet, &versions);

    for object in [&bare, &kept] {
        edit(
            fleet,
            object,
            "kubectl-edit",
            &json!({"/data/key": "theirs"}),
        );
        eventually("the edit is reverted", || {
            get(fleet, object, "{.data.key}") == "ours"
        });
    }

    app.objects.pop();
    app.place(fleet);
    eventually("the dropped object is deleted", || !exists(fleet, &dropped));
    let owners =
        [&hooks, &bare, &kept].map(|it| get(fleet, it, "{.metadata.ownerReferences[*].kind}"));
    assert_eq!(owners, ["Namespace", "AppliedWork", "ClusterRole"]);

    app.remove(fleet);
    for object in all.iter().chain([&namespace("flows")]) {
        assert!(!exists(fleet, object), "{object}");
    }
}

pub(super) fn other_placement_gets_the_object_only_by_a_hand_over(fleet: &Fleet) {
    let object = webhooks(VALIDATING, "contested", &json!({}));
    let mut first = App::new("first", [object.clone()]);
    first.place(fleet);
    give_to_operator(fleet, &object);
    let (uid, versions) = (
        get(fleet, &object, "{.metadata.uid}"),
        first.resource_versions(fleet),
    );

    let mut second = App::new("second", [object.clone()]);
    second.strategy = json!({"applyStrategy": {"allowCoOwnership": true}});
    second.write(fleet);
    eventually("the second placement names the first", || {
        second.failure(fleet).contains("(AppliedWork first-work)")
    });
    first.assert_untouched(fleet, &versions);

    first.remove(fleet);
    second.place(fleet);
    assert_eq!(get(fleet, &object, "{.metadata.uid}"), uid);
    second.remove(fleet);
    assert!(!exists(fleet, &object));
}

pub(super) fn rejoined_cluster_takes_back_an_object_that_a_namespace_owns(fleet: &Fleet) {
    let object = webhooks(VALIDATING, "rejoined", &json!({}));
    let mut app = App::new("rejoined", [object.clone()]);
    app.place(fleet);
    // This Namespace outlives the app, so the cluster deletes nothing by itself.
    let owner = only_owner(fleet, &namespace("default"), false);
    edit(fleet, &object, "operator", &json!({OWNERS: owner}));
    let uid = get(fleet, &object, "{.metadata.uid}");

    fleet.leave(MEMBER, &[]).unwrap();
    let owners = get(fleet, &object, "{.metadata.ownerReferences[*].kind}");
    assert_eq!(owners, "Namespace");
    fleets::join(fleet, &[MEMBER]);
    app.place(fleet);
    assert_eq!(get(fleet, &object, "{.metadata.uid}"), uid);
    app.remove(fleet);
    assert!(!exists(fleet, &object));
}

/// The other owner has come later, so the new AppliedWork needs no allowCoOwnership.
pub(super) fn new_applied_work_takes_the_objects_back(fleet: &Fleet) {
    let object = config("again", "app");
    let mut app = App::new("again", [object.clone()]);
    app.place(fleet);
    give_to_operator(fleet, &object);
    fleet.kubectl(
        MEMBER,
        "delete appliedwork again-work --cascade=orphan --wait=false",
    );
    eventually("the new AppliedWork owns it", || {
        get(fleet, &object, "{.metadata.ownerReferences[*].kind}").contains("AppliedWork")
    });
    app.place(fleet);
}

pub(super) fn hook_with_replaced_owners_runs_once(fleet: &Fleet) {
    let hook = json!({"apiVersion": "batch/v1", "kind": "Job",
        "metadata": {"name": "migrate", "namespace": "hooked", "annotations": {"windlass.dev/hook": "pre-install"}},
        "spec": {"suspend": true, "template": {"spec": {"restartPolicy": "Never",
            "containers": [{"name": "c", "image": "app"}]}}}});
    let object = config("hooked", "app");
    let app = App::new("hooked", [hook.clone(), object.clone()]);
    app.write(fleet);
    eventually("the hook has started", || exists(fleet, &hook));
    give_to_operator(fleet, &hook);
    let uid = get(fleet, &hook, "{.metadata.uid}");
    rest(fleet);
    assert_eq!(get(fleet, &hook, "{.metadata.uid}"), uid);
    assert!(!exists(fleet, &object));
    edit(fleet, &hook, "operator", &json!({"/spec/suspend": false}));
    app.until_ready(fleet, "True");
    assert!(exists(fleet, &object));
}
