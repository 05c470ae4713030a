//! No data goes unless a person names it (docs/reference/deletion.md#what-stays). Each scenario has its own Namespace.

pub(crate) mod app;
mod kubefleet;
mod named;
mod removed;
mod returned;
mod rolled_back;
mod successors;

use serde_json::json;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use self::app::{
    MEMBER, appears, bind, broken, claim, create_for, database, database_in, definition,
    install_operator, is_left, is_ready, object, operate, place, placement, retained, running,
    select, sends_event, shows_left_data, stateful_set, write,
};
use crate::deletions::app::{
    GROUP, delete, is_deleted, messages, namespace, owner, reports, uid, whole,
};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        a_database_outlives_a_broken_version_and_is_then_left,
        a_claim_is_found_through_several_owners,
        the_owner_of_a_namespace_holds_its_data,
        a_deselected_cluster_loses_the_app_and_keeps_its_data,
        another_placement_takes_left_data_over,
        an_override_of_type_delete_leaves_a_claim,
        a_claim_stays_if_it_or_its_namespace_is_deleted_on_the_hub,
        the_claims_of_a_stateful_set_stay_with_their_volume_until_it_returns,
        the_status_and_the_log_name_left_data_until_it_is_gone,
        a_resource_with_data_is_not_recreated_for_an_immutable_field,
    };
    let several = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("retention-pick", &[MEMBER, "member-2"]) };
        pick_n_returns_to_the_cluster_with_the_data,
    };
    vec![
        list.build(),
        several.build(),
        kubefleet::tests(),
        named::tests(),
        returned::tests(),
        rolled_back::tests(),
        removed::tests(),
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

fn a_database_outlives_a_broken_version_and_is_then_left(fleet: &Fleet) {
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
    assert!(!is_left(fleet, MAIN, "db"));
    write(fleet, "db", &[renamed(), running("db", "web")]);
    retained(fleet, MAIN, "db");
    is_ready(fleet, "db");
    sends_event(
        fleet,
        "DataRetained",
        "PersistentVolumeClaim db/main-1 on member-1",
    );
    write(fleet, "db", &[database("shop", "db", "main")]);
    eventually("it is taken back", || owner(fleet, MAIN, "db") == "db-work");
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
    let mut none = placement("one", "one", MEMBER);
    none["spec"]["policy"] = json!({"placementType": "PickN", "numberOfClusters": 0});
    fleet.apply("hub", &none.to_string());
    shows_left_data(fleet, MEMBER, "one", "PersistentVolumeClaim one/data");
    pick(None);
    appears(fleet, "deploy web", "one");
    is_ready(fleet, "one");
    assert_eq!(uid(fleet, "pvc data", "one"), data);
    shows_left_data(fleet, MEMBER, "one", "");
}

fn a_deselected_cluster_loses_the_app_and_keeps_its_data(fleet: &Fleet) {
    let data = place_with_claim(fleet, "typo");
    let home = uid(fleet, "ns typo", "typo");
    select(fleet, "typo", "membr-1");
    is_deleted(fleet, "deploy web", "typo");
    retained(fleet, "ns typo", "typo");
    eventually("the removal has finished", || {
        messages(fleet, "typo").trim().is_empty()
    });
    select(fleet, "typo", MEMBER);
    appears(fleet, "deploy web", "typo");
    is_ready(fleet, "typo");
    for (what, before) in [("pvc data", data), ("ns typo", home)] {
        assert_eq!(uid(fleet, what, "typo"), before);
        assert!(!is_left(fleet, what, "typo"), "{what}");
    }
}

fn another_placement_takes_left_data_over(fleet: &Fleet) {
    let data = place_with_claim(fleet, "first");
    select(fleet, "first", "none");
    retained(fleet, "ns first", "first");
    fleet.apply("hub", &placement("second", "first", MEMBER).to_string());
    is_ready(fleet, "second");
    assert_eq!(uid(fleet, "pvc data", "first"), data);
    assert_eq!(owner(fleet, "pvc data", "first"), "second-work");
    shows_left_data(fleet, MEMBER, "first", "");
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

fn an_override_of_type_delete_leaves_a_claim(fleet: &Fleet) {
    let data = place_directly(fleet, "over");
    let delete = json!({"apiVersion": GROUP, "kind": "ResourceOverride", "metadata": {"name": "o", "namespace": "over"},
        "spec": {"placement": {"name": "over"},
            "resourceSelectors": [{"group": "", "version": "v1", "kind": "PersistentVolumeClaim", "name": "data"}],
            "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": []}, "overrideType": "Delete"}]}}});
    fleet.apply("hub", &delete.to_string());
    retained(fleet, "pvc data", "over");
    assert_eq!(uid(fleet, "pvc data", "over"), data);
}

fn a_claim_stays_if_it_or_its_namespace_is_deleted_on_the_hub(fleet: &Fleet) {
    let data = place_directly(fleet, "very");
    fleet.kubectl("hub", "delete pvc data -n very --wait=false");
    retained(fleet, "pvc data", "very");
    assert_eq!(uid(fleet, "pvc data", "very"), data);

    let data = place_with_claim(fleet, "whole");
    fleet.kubectl("hub", "delete ns whole --wait=false");
    retained(fleet, "ns whole", "whole");
    assert_eq!(uid(fleet, "deploy web", "whole"), "");
    assert_eq!(uid(fleet, "pvc data", "whole"), data);
}

/// Places a StatefulSet with the volume of its claim `data-db-0`. Returns the claim's UID.
fn place_with_stateful_set(fleet: &Fleet, app: &str) -> String {
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": format!("{app}-data-db-0")},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}}});
    place(fleet, app, &[volume, stateful_set(app)]);
    is_ready(fleet, app);
    fleet.apply(MEMBER, &claim(app, "data-db-0").to_string());
    bind(fleet, app, "data-db-0")
}

fn the_claims_of_a_stateful_set_stay_with_their_volume_until_it_returns(fleet: &Fleet) {
    let data = place_with_stateful_set(fleet, "set");
    let volume = uid(fleet, "pv set-data-db-0", "set");
    delete(fleet, "set");
    assert_eq!(uid(fleet, "statefulset db", "set"), "");
    let left = "PersistentVolume set-data-db-0 PersistentVolumeClaim set/data-db-0";
    shows_left_data(fleet, MEMBER, "set", left);
    fleet.apply("hub", &placement("next", "set", MEMBER).to_string());
    shows_left_data(fleet, MEMBER, "set", "");
    is_ready(fleet, "next");
    assert!(!is_left(fleet, "pvc data-db-0", "set"));
    assert_eq!(uid(fleet, "pvc data-db-0", "set"), data);
    assert_eq!(uid(fleet, "pv set-data-db-0", "set"), volume);
}

fn the_status_and_the_log_name_left_data_until_it_is_gone(fleet: &Fleet) {
    let condition = || {
        fleet.condition(
            "crp cost",
            "ClusterResourcePlacementDataRetained",
            "message",
        )
    };
    let named = "PersistentVolumeClaim cost/data on member-1";
    place_with_claim(fleet, "cost");
    write(fleet, "cost", &[running("cost", "web")]);
    eventually("the placement names the claim", || {
        condition().contains(named)
    });
    is_ready(fleet, "cost");
    delete(fleet, "cost");
    eventually("the log names the claim", || {
        fleet
            .get(
                "hub",
                "clusterplacementlog cost",
                "{.spec.entries[*].message}",
            )
            .contains(named)
    });
    fleet.kubectl(MEMBER, "delete pvc data -n cost");
    shows_left_data(fleet, MEMBER, "cost", "");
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
