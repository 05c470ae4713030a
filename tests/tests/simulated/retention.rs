//! Data outlives a mistake (docs/reference/deletion.md#data-waits). Each scenario has its own Namespace.

pub(crate) mod app;
mod kubefleet;
mod returned;
mod rolled_back;
mod successors;
mod tools;

use std::time::Duration;

use serde_json::json;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, unchanged_for, within};

use self::app::{
    MEMBER, appears, bind, broken, claim, create_for, database, database_in, definition, finalizer,
    install_operator, is_ready, object, operate, place, placement, retained, running, select,
    sends_event, since, write,
};
use crate::deletions::app::{
    GROUP, delete, is_deleted, messages, namespace, owner, reports, uid, whole,
};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        a_database_outlives_a_broken_version_and_then_waits,
        a_claim_is_found_through_several_owners,
        the_owner_of_a_namespace_holds_its_data,
        a_mistyped_policy_removes_the_app_and_keeps_its_data,
        another_placement_takes_retained_data_over,
        an_override_of_type_delete_retains_a_claim,
        a_person_who_deletes_the_claim_or_its_namespace_gets_no_retention,
        deleting_the_placement_deletes_its_retained_data,
        a_retained_object_can_be_kept_or_deleted_now,
        what_stays_anyway_gets_no_deadline,
        a_resource_with_data_is_not_recreated_for_an_immutable_field,
        a_restored_placement_keeps_the_deadline,
        the_operator_stays_until_the_retention_ends_across_a_restart,
        no_retention_ends_while_the_cluster_is_paused,
        a_retention_of_zero_deletes_at_once,
    };
    let several = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("retention-pick", &[MEMBER, "member-2"]) };
        pick_n_returns_to_the_cluster_with_the_data,
    };
    vec![
        list.build(),
        several.build(),
        kubefleet::tests(),
        returned::tests(),
        rolled_back::tests(),
        tools::tests(),
        successors::tests(),
    ]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("retention", &[MEMBER]);
    install_operator(&fleet);
    fleet
}

const MAIN: &str = "databases.shop.example.com main";

/// Places an app with the bound claim `data` and the Deployment `web`. Returns the claim's UID.
fn place_with_claim(fleet: &Fleet, app: &str) -> String {
    place(fleet, app, &[claim(app, "data"), running(app, "web")]);
    let uid = bind(fleet, app, "data");
    is_ready(fleet, app);
    uid
}

fn a_database_outlives_a_broken_version_and_then_waits(fleet: &Fleet) {
    place(fleet, "db", &[database("shop", "db", "main")]);
    let data = operate(fleet, "shop", "db");
    let main = uid(fleet, MAIN, "db");
    let renamed = || database("shop", "db", "renamed");
    write(fleet, "db", &[renamed(), broken("db", "web")]);
    reports(
        fleet,
        "db",
        "Database db/main, which stays until the workloads",
    );
    assert_eq!(since(fleet, MAIN, "db"), "", "the time has not started");
    write(fleet, "db", &[renamed(), running("db", "web")]);
    retained(fleet, MAIN, "db");
    is_ready(fleet, "db");
    let named = "Database db/main, which holds data and is retained until";
    reports(fleet, "db", named);
    sends_event(fleet, "DataRetained", named);
    write(fleet, "db", &[database("shop", "db", "main")]);
    eventually("it is taken back", || since(fleet, MAIN, "db").is_empty());
    is_deleted(fleet, &database_in("shop", "renamed"), "db");
    assert_eq!(
        [uid(fleet, MAIN, "db"), uid(fleet, "pvc main-1", "db")],
        [main, data]
    );
}

fn a_claim_is_found_through_several_owners(fleet: &Fleet) {
    let [main, other] = ["main", "other"].map(|name| database("shop", "deep", name));
    place(fleet, "deep", &[main.clone(), other]);
    let between = object("v1", "ConfigMap", "deep", "between");
    create_for(fleet, between.clone(), &main, MAIN);
    create_for(fleet, claim("deep", "main-1"), &between, "cm between");
    let data = bind(fleet, "deep", "main-1");
    write(fleet, "deep", &[]);
    is_deleted(fleet, &database_in("shop", "other"), "deep");
    retained(fleet, MAIN, "deep");
    assert_eq!(uid(fleet, "pvc main-1", "deep"), data);
}

fn the_owner_of_a_namespace_holds_its_data(fleet: &Fleet) {
    let mut kind = definition("tenant", &[("v1", true)]);
    kind["spec"]["scope"] = json!("Cluster");
    let tenant = json!({"apiVersion": "tenant.example.com/v1", "kind": "Database", "metadata": {"name": "team"}});
    let named = database_in("tenant", "team");
    place(fleet, "tenants", &[kind.clone(), tenant.clone()]);
    let home = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team"}});
    create_for(fleet, home, &tenant, &named);
    fleet.apply(MEMBER, &claim("team", "data").to_string());
    let data = bind(fleet, "team", "data");
    write(fleet, "tenants", &[kind]);
    retained(fleet, &named, "team");
    assert_eq!(uid(fleet, "pvc data", "team"), data);
}

fn pick_n_returns_to_the_cluster_with_the_data(fleet: &Fleet) {
    let pick = |cluster: Option<&str>| {
        let mut one = placement("one", "one", cluster.unwrap_or_default());
        let policy = &mut one["spec"]["policy"];
        (policy["placementType"], policy["numberOfClusters"]) = (json!("PickN"), json!(1));
        if cluster.is_none() {
            policy["affinity"]["clusterAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] = json!({"clusterSelectorTerms": [{"labelSelector": {"matchExpressions": [
                    {"key": "kubernetes-fleet.io/member-name", "operator": "Exists"}]}}]});
        }
        fleet.apply("hub", &one.to_string());
    };
    write(fleet, "one", &[claim("one", "data"), running("one", "web")]);
    pick(Some(MEMBER));
    let data = bind(fleet, "one", "data");
    is_ready(fleet, "one");
    // Without its data, member-1 would lose the tie against member-2.
    pick(Some("membr-1"));
    fleet.confirm_empty_policy("one");
    retained(fleet, "ns one", "one");
    pick(None);
    appears(fleet, "deploy web", "one");
    is_ready(fleet, "one");
    assert_eq!(uid(fleet, "pvc data", "one"), data);
    assert_eq!(since(fleet, "pvc data", "one"), "");
}

fn a_mistyped_policy_removes_the_app_and_keeps_its_data(fleet: &Fleet) {
    let data = place_with_claim(fleet, "typo");
    let home = uid(fleet, "ns typo", "typo");
    select(fleet, "typo", "membr-1");
    is_deleted(fleet, "deploy web", "typo");
    retained(fleet, "ns typo", "typo");
    reports(
        fleet,
        "typo",
        "PersistentVolumeClaim typo/data, which holds data",
    );
    select(fleet, "typo", MEMBER);
    appears(fleet, "deploy web", "typo");
    is_ready(fleet, "typo");
    for (what, before) in [("pvc data", data), ("ns typo", home)] {
        assert_eq!(uid(fleet, what, "typo"), before);
        assert_eq!(since(fleet, what, "typo"), "");
    }
}

fn another_placement_takes_retained_data_over(fleet: &Fleet) {
    let data = place_with_claim(fleet, "first");
    select(fleet, "first", "none");
    retained(fleet, "ns first", "first");
    fleet.apply("hub", &placement("second", "first", MEMBER).to_string());
    is_ready(fleet, "second");
    assert_eq!(uid(fleet, "pvc data", "first"), data);
    assert_eq!(owner(fleet, "pvc data", "first"), "second-work");
    assert_eq!(since(fleet, "pvc data", "first"), "");
    eventually("the old binding is gone", || {
        messages(fleet, "first").trim().is_empty()
    });
}

/// Places a bound claim that is not in an envelope, and a ConfigMap.
fn place_directly(fleet: &Fleet, app: &str) -> String {
    let objects = [claim(app, "data"), object("v1", "ConfigMap", app, "c")];
    let objects = objects.map(|it| format!("---\n{it}\n")).concat();
    fleet.apply("hub", &(namespace(app) + &objects + &whole(app, app)));
    let uid = bind(fleet, app, "data");
    is_ready(fleet, app);
    uid
}

fn an_override_of_type_delete_retains_a_claim(fleet: &Fleet) {
    let data = place_directly(fleet, "over");
    let delete = json!({"apiVersion": GROUP, "kind": "ResourceOverride", "metadata": {"name": "o", "namespace": "over"},
        "spec": {"placement": {"name": "over"},
            "resourceSelectors": [{"group": "", "version": "v1", "kind": "PersistentVolumeClaim", "name": "data"}],
            "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": []}, "overrideType": "Delete"}]}}});
    fleet.apply("hub", &delete.to_string());
    retained(fleet, "pvc data", "over");
    assert_eq!(uid(fleet, "pvc data", "over"), data);
}

fn a_person_who_deletes_the_claim_or_its_namespace_gets_no_retention(fleet: &Fleet) {
    place_directly(fleet, "very");
    fleet.kubectl("hub", "delete pvc data -n very --wait=false");
    is_deleted(fleet, "pvc data", "very");

    place_with_claim(fleet, "whole");
    fleet.kubectl("hub", "delete ns whole --wait=false");
    is_deleted(fleet, "ns whole", "whole");

    // The same claim is retained if it only leaves the selectors.
    place_directly(fleet, "narrow");
    let only = whole("narrow", "narrow").replace("NamespaceWithResources", "NamespaceOnly");
    fleet.apply("hub", &only);
    is_deleted(fleet, "cm c", "narrow");
    retained(fleet, "pvc data", "narrow");
}

fn deleting_the_placement_deletes_its_retained_data(fleet: &Fleet) {
    place(fleet, "ended", &[database("shop", "ended", "main")]);
    operate(fleet, "shop", "ended");
    select(fleet, "ended", "none");
    retained(fleet, MAIN, "ended");
    delete(fleet, "ended");
    assert_eq!(uid(fleet, "ns ended", "ended"), "");
    let claim = "PersistentVolumeClaim ended/main-1 on cluster member-1: its placement was deleted";
    sends_event(fleet, "ClaimDeleted", claim);
}

fn a_retained_object_can_be_kept_or_deleted_now(fleet: &Fleet) {
    let claims = ["kept", "gone", "unbound"].map(|name| claim("ways", name));
    place(fleet, "ways", &claims);
    let kept = bind(fleet, "ways", "kept");
    bind(fleet, "ways", "gone");
    write(fleet, "ways", &[]);
    is_deleted(fleet, "pvc unbound", "ways");
    retained(fleet, "pvc kept", "ways");
    let advice = format!(
        "windlass.dev/delete-retained={}",
        retained(fleet, "pvc gone", "ways")
    );
    reports(fleet, "ways", &advice);
    fleet.kubectl(MEMBER, "annotate pvc kept -n ways windlass.dev/keep=true");
    eventually("the claim is released", || {
        owner(fleet, "pvc kept", "ways").is_empty()
    });
    fleet.kubectl("hub", &format!("annotate crp ways {advice}"));
    is_deleted(fleet, "pvc gone", "ways");
    assert_eq!(uid(fleet, "pvc kept", "ways"), kept);
    assert_eq!(since(fleet, "pvc kept", "ways"), "");
}

fn what_stays_anyway_gets_no_deadline(fleet: &Fleet) {
    place_with_claim(fleet, "set");
    fleet.apply(MEMBER, &claim("set", "data-db-0").to_string());
    bind(fleet, "set", "data-db-0");
    select(fleet, "set", "none");
    retained(fleet, "pvc data", "set");
    eventually("the Namespace is released", || {
        owner(fleet, "ns set", "set").is_empty()
    });
    assert_eq!(since(fleet, "ns set", "set"), "");
}

fn a_resource_with_data_is_not_recreated_for_an_immutable_field(fleet: &mut Fleet) {
    let version = |key: &str| {
        let mut config = object("v1", "ConfigMap", "fixed", "anchor");
        (config["immutable"], config["data"]) = (json!(true), json!({ key: "1" }));
        config
    };
    fleet.apply(
        "hub",
        &format!(
            "{}---\n{}\n{}",
            namespace("fixed"),
            version("a"),
            whole("fixed", "fixed")
        ),
    );
    create_for(fleet, claim("fixed", "data"), &version("a"), "cm anchor");
    let data = bind(fleet, "fixed", "data");
    is_ready(fleet, "fixed");
    fleet.kill_hub();
    fleet.kubectl("hub", "delete cm anchor -n fixed");
    fleet.apply("hub", &version("b").to_string());
    fleet.start_hub();
    reports(fleet, "fixed", "PersistentVolumeClaim fixed/data");
    assert_eq!(uid(fleet, "pvc data", "fixed"), data);
}

fn a_restored_placement_keeps_the_deadline(fleet: &mut Fleet) {
    let data = place_with_claim(fleet, "back");
    write(fleet, "back", &[running("back", "web")]);
    let advice = format!("delete-retained={}", retained(fleet, "pvc data", "back"));
    is_ready(fleet, "back");
    // A restore from objects has the placement with a new UID, and nothing that the hub has made from it.
    fleet.kill_hub();
    let label = "-l kubernetes-fleet.io/parent-CRP=back";
    let binding = fleet.get("hub", &format!("crb {label}"), "{.items[0].metadata.name}");
    for what in [&format!("crb {binding}"), "crp back"] {
        let patch = json!({"metadata": {"finalizers": null}});
        fleet.kubectl("hub", &format!("patch {what} --type=merge -p {patch}"));
        fleet.kubectl("hub", &format!("delete {what}"));
    }
    for kind in [
        "clusterresourcesnapshots",
        "clusterschedulingpolicysnapshots",
    ] {
        fleet.kubectl("hub", &format!("delete {kind} {label}"));
    }
    select(fleet, "back", MEMBER);
    fleet.start_hub();
    reports(fleet, "back", &advice);
    assert_eq!(uid(fleet, "pvc data", "back"), data);
    assert_eq!(owner(fleet, "pvc data", "back"), "back-work");
}

fn the_operator_stays_until_the_retention_ends_across_a_restart(fleet: &mut Fleet) {
    let main = database_in("late", "main");
    let kind = definition("late", &[("v1", true)]);
    place(
        fleet,
        "late",
        &[
            kind,
            running("late", "operator"),
            database("late", "late", "main"),
        ],
    );
    operate(fleet, "late", "late");
    finalizer(fleet, &main, "late", true);
    is_ready(fleet, "late");
    let operator = uid(fleet, "deploy operator", "late");
    select(fleet, "late", "none");
    let began = retained(fleet, &main, "late");
    reports(
        fleet,
        "late",
        "Deployment late/operator, which stays as long as retained data needs it",
    );
    fleet.kill_hub();
    fleet.start_hub_with(&["--data-retention=8s"]);
    reports(
        fleet,
        "late",
        "Database late/main to be gone (finalizers: example.com/cleanup)",
    );
    assert_eq!(since(fleet, &main, "late"), began);
    let path = "{.metadata.deletionTimestamp}";
    let deleted = fleet.get(MEMBER, &format!("{main} -n late"), path);
    let [began, deleted] = [began, deleted].map(|it| it.parse::<jiff::Timestamp>().unwrap());
    assert!(
        deleted.duration_since(began).as_secs() >= 8,
        "{began} {deleted}"
    );
    assert_eq!(uid(fleet, "deploy operator", "late"), operator);
    finalizer(fleet, &main, "late", false);
    // The garbage collector of a real cluster may need half a minute to notice a new kind.
    within(Duration::from_mins(2), "the Namespace is deleted", || {
        uid(fleet, "ns late", "late").is_empty()
    });
}

fn no_retention_ends_while_the_cluster_is_paused(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.start_hub();
    let data = place_with_claim(fleet, "still");
    write(fleet, "still", &[running("still", "web")]);
    retained(fleet, "pvc data", "still");
    let hub = format!("--kubeconfig={}", fleet.kubeconfig("hub").display());
    fleet
        .windlass(&["pause", "cluster/member-1", &hub])
        .unwrap();
    reports(fleet, "still", "until the end of the cluster's pause");
    fleet.kill_hub();
    fleet.start_hub_with(&["--data-retention=1s"]);
    let found = unchanged_for(Duration::from_secs(5), || uid(fleet, "pvc data", "still"));
    assert_eq!(found, data);
    fleet
        .windlass(&["resume", "cluster/member-1", &hub])
        .unwrap();
    is_deleted(fleet, "pvc data", "still");
}

fn a_retention_of_zero_deletes_at_once(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.start_hub_with(&["--data-retention=0"]);
    place_with_claim(fleet, "zero");
    select(fleet, "zero", "none");
    is_deleted(fleet, "ns zero", "zero");
}
