//! The deletion of a placement loses no data (docs/reference/deletion.md#what-stays).

use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::app::{
    MEMBER, appears, bind, claim, database, database_in, definition, finalizer, is_ready, object,
    operate, place, placement, retained, running, select, write,
};
use super::place_with_claim;
use crate::deletions::app::{GROUP, delete, namespace, owner, uid};
use crate::recover::command;

pub(super) fn tests() -> Group {
    let list = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("retention-removed", &[MEMBER]) };
        a_successor_of_any_name_takes_the_claim_back_and_owns_it,
        orphans_lists_and_deletes_what_no_successor_wants,
        a_protected_placement_goes_and_its_app_keeps_running,
        an_app_without_bound_claims_leaves_nothing,
        a_database_stays_with_its_definition_and_its_operator,
        a_database_without_a_finalizer_keeps_its_definition_and_no_workload,
        a_deleted_namespace_keeps_its_data_in_any_order,
        deletions_while_the_hub_is_down_keep_the_data,
        a_deleted_namespace_keeps_the_data_of_its_resource_placement,
    };
    list.build()
}

/// Creates a placement that takes nothing over by itself.
fn succeed(fleet: &Fleet, name: &str, app: &str) {
    let mut next = placement(name, app, MEMBER);
    next["spec"]["strategy"]["applyStrategy"] = json!({"whenToTakeOver": "Never"});
    fleet.apply("hub", &next.to_string());
    let work = format!("{name}-work");
    eventually(&format!("{name} has the Namespace"), || {
        owner(fleet, &format!("ns {app}"), app) == work
    });
    is_ready(fleet, name);
}

/// The number of objects that `windlass orphans` lists for a placement.
fn orphans(fleet: &Fleet, name: &str) -> Option<u64> {
    let listed: Value = serde_json::from_str(&command(fleet, "orphans -o json").unwrap()).unwrap();
    let mut all = listed["orphans"].as_array().unwrap().iter();
    all.find(|it| it["placement"] == name)?["objects"].as_u64()
}

/// The line of a preview that says what happens to the claim.
fn planned(fleet: &Fleet, args: &str) -> String {
    let plan = command(fleet, &format!("plan {args} -o wide")).unwrap();
    let mut deletions = plan.lines().skip_while(|it| *it != "DELETIONS");
    deletions
        .find(|it| it.contains("PersistentVolumeClaim"))
        .unwrap()
        .to_owned()
}

fn a_successor_of_any_name_takes_the_claim_back_and_owns_it(fleet: &Fleet) {
    let rows = [
        ("one", "background", "one"),
        ("two", "foreground", "two-prod"),
        ("three", "foreground", "three"),
        ("four", "background", "four-prod"),
    ];
    for (app, cascade, successor) in rows {
        let data = place_with_claim(fleet, app);
        let line = planned(fleet, &format!("{app} --delete"));
        assert!(line.contains("it holds data, so it stays"), "{line}");
        fleet.kubectl(
            "hub",
            &format!("delete crp {app} --cascade={cascade} --timeout=90s"),
        );
        assert_eq!(uid(fleet, "deploy web", app), "", "{app}");
        assert_eq!(orphans(fleet, app), Some(2), "{app}");
        write(fleet, app, &[claim(app, "data"), running(app, "next")]);
        succeed(fleet, successor, app);
        assert_eq!(uid(fleet, "pvc data", app), data, "{app}");
        assert_eq!(orphans(fleet, app), None, "{app}");
        fleet.kubectl(
            "hub",
            &format!("annotate crp {successor} windlass.dev/disposable-data=true"),
        );
        delete(fleet, successor);
        assert_eq!(uid(fleet, &format!("ns {app}"), app), "", "{app}");
    }
}

fn orphans_lists_and_deletes_what_no_successor_wants(fleet: &Fleet) {
    let delete_orphan = || {
        command(
            fleet,
            "orphans delete rest-work.left --cluster member-1 --yes",
        )
        .unwrap()
    };
    place_with_claim(fleet, "rest");
    delete(fleet, "rest");
    write(fleet, "rest", &[claim("rest", "other")]);
    select(fleet, "rest", MEMBER);
    let other = bind(fleet, "rest", "other");
    is_ready(fleet, "rest");
    assert_eq!(orphans(fleet, "rest"), Some(1));
    delete_orphan();
    assert_eq!(uid(fleet, "pvc data", "rest"), "");
    assert_eq!(uid(fleet, "pvc other", "rest"), other);
    delete(fleet, "rest");
    delete_orphan();
    assert_eq!(uid(fleet, "ns rest", "rest"), "");
    assert_eq!(orphans(fleet, "rest"), None);
}

fn a_protected_placement_goes_and_its_app_keeps_running(fleet: &Fleet) {
    for (app, successor) in [("safe", "safe"), ("sure", "sure-prod")] {
        let version = |key: &str| {
            let mut config = object("v1", "ConfigMap", app, "c");
            config["data"] = json!({ key: "1" });
            [config, claim(app, "data"), running(app, "web")]
        };
        place(fleet, app, &version("old"));
        bind(fleet, app, "data");
        fleet.kubectl(
            "hub",
            &format!("annotate crp {app} windlass.dev/deletion-protection=true"),
        );
        is_ready(fleet, app);
        let uids = || ["cm c", "pvc data", "deploy web"].map(|it| uid(fleet, it, app));
        let before = uids();
        delete(fleet, app);
        assert_eq!(orphans(fleet, app), Some(4), "{app}");
        write(fleet, app, &version("new"));
        succeed(fleet, successor, app);
        assert_eq!(uids(), before, "{app}");
        let of_config = |path| fleet.get(MEMBER, &format!("cm c -n {app}"), path);
        assert_eq!(of_config("{.data.old}/{.data.new}"), "/1", "{app}");
        assert!(
            !of_config("{.metadata.annotations}").contains("released"),
            "{app}"
        );
        assert_eq!(orphans(fleet, app), None, "{app}");
    }
}

fn an_app_without_bound_claims_leaves_nothing(fleet: &Fleet) {
    place(
        fleet,
        "bare",
        &[claim("bare", "unbound"), running("bare", "web")],
    );
    appears(fleet, "deploy web", "bare");
    delete(fleet, "bare");
    assert_eq!(uid(fleet, "ns bare", "bare"), "");
    assert_eq!(orphans(fleet, "bare"), None);
}

fn a_database_stays_with_its_definition_and_its_operator(fleet: &Fleet) {
    let (kind, main) = (
        definition("run", &[("v1", true)]),
        database_in("run", "main"),
    );
    place(
        fleet,
        "run",
        &[
            kind,
            running("run", "operator"),
            database("run", "run", "main"),
        ],
    );
    operate(fleet, "run", "run");
    finalizer(fleet, &main, "run", true);
    let uids = || [main.as_str(), "pvc main-1", "deploy operator"].map(|it| uid(fleet, it, "run"));
    let before = uids();
    delete(fleet, "run");
    assert_eq!(orphans(fleet, "run"), Some(4));
    succeed(fleet, "run-prod", "run");
    assert_eq!(uids(), before);
}

fn a_deleted_namespace_keeps_its_data_in_any_order(fleet: &Fleet) {
    let [early, late] = ["early", "late"].map(|app| place_with_claim(fleet, app));
    fleet.kubectl("hub", "delete ns early");
    retained(fleet, "pvc data", "early");
    delete(fleet, "early");
    delete(fleet, "late");
    fleet.kubectl("hub", "delete ns late");
    for (app, data) in [("early", early), ("late", late)] {
        assert_eq!(uid(fleet, "pvc data", app), data, "{app}");
        assert_eq!(orphans(fleet, app), Some(2), "{app}");
    }
}

fn deletions_while_the_hub_is_down_keep_the_data(fleet: &mut Fleet) {
    let data = ["part", "all"].map(|app| place_with_claim(fleet, app));
    fleet.kill_hub();
    fleet.kubectl("hub", "delete crp all --cascade=foreground --wait=false");
    fleet.kubectl("hub", "delete ns part all");
    let line = planned(fleet, "part");
    assert!(line.contains("it holds data, so it stays"), "{line}");
    fleet.start_hub();
    retained(fleet, "pvc data", "part");
    eventually("the placement is gone", || {
        fleet.get("hub", "crp all", "{.metadata.name}").is_empty()
    });
    assert_eq!(["part", "all"].map(|app| uid(fleet, "pvc data", app)), data);
}

fn a_deleted_namespace_keeps_the_data_of_its_resource_placement(fleet: &Fleet) {
    fleet.apply(MEMBER, &namespace("team"));
    let own = json!({"apiVersion": GROUP, "kind": "ResourcePlacement", "metadata": {"name": "db", "namespace": "team"},
        "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": "PersistentVolumeClaim", "name": "data"}],
            "policy": {"placementType": "PickFixed", "clusterNames": [MEMBER]}}});
    let all = format!(
        "{}---\n{}\n---\n{own}",
        namespace("team"),
        claim("team", "data")
    );
    fleet.apply("hub", &all);
    let data = bind(fleet, "team", "data");
    fleet.kubectl("hub", "delete ns team --timeout=90s");
    assert_eq!(orphans(fleet, "team/db"), Some(1));
    fleet.apply("hub", &all);
    eventually("it is taken back", || {
        owner(fleet, "pvc data", "team") == "team.db-work"
    });
    assert_eq!(uid(fleet, "pvc data", "team"), data);
}

fn a_database_without_a_finalizer_keeps_its_definition_and_no_workload(fleet: &Fleet) {
    let kind = definition("plain", &[("v1", true)]);
    place(
        fleet,
        "plain",
        &[
            kind,
            running("plain", "web"),
            database("plain", "plain", "main"),
        ],
    );
    let data = operate(fleet, "plain", "plain");
    delete(fleet, "plain");
    assert_eq!(uid(fleet, "pvc main-1", "plain"), data);
    assert_eq!(uid(fleet, "deploy web", "plain"), "");
    retained(fleet, "crd databases.plain.example.com", "plain");
}
