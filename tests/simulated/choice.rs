//! A cordon, a new cluster or a restore changes no placement's clusters.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_tests::manifests::{Placement, namespace, placement};
use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, within};

const CLUSTERS: &str = "{.status.placementStatuses[*].clusterName}";
const PICK_ONE: &str = "placementType: PickN, numberOfClusters: 1";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        an_edit_leaves_the_app_on_a_cordoned_cluster_and_a_drain_removes_it,
        a_tenant_gets_a_new_cluster_only_with_its_namespace,
        two_copies_with_claims_stay_until_one_is_drained,
        a_placement_that_is_restored_without_bindings_picks_the_cluster_with_its_data,
        a_cluster_cannot_pass_its_taint_by_showing_an_orphan,
        a_restored_pick_all_placement_updates_the_cordoned_clusters_that_run_it,
        first_picks_wait_for_a_slow_cluster_and_say_so,
        an_agent_reports_the_app_that_a_restored_hub_has_lost,
    };
    vec![list.build()]
}

fn an_edit_leaves_the_app_on_a_cordoned_cluster_and_a_drain_removes_it() {
    let fleet = fleets::in_virtual_time::joined("choice-cordon", &["member-1"]);
    for (name, policy) in [("all", "placementType: PickAll"), ("one", PICK_ONE)] {
        let app = App::new(&fleet, name);
        let with = |more: &str| placement(name, &format!("policy: {{{policy}{more}}}"));
        fleet.apply(
            "hub",
            &app.text(&[NAMESPACE, &deployment("web", "", ""), &with("")]),
        );
        app.wait();
        let uid = || app.on("member-1", "deploy web", "{.metadata.uid}");
        let before = uid();
        app.run("windlass cordon member-1").unwrap();
        let edit = with(", tolerations: [{key: gpu, operator: Exists}]");
        app.write(&[&edit]);
        let plan = app.run("windlass plan -f $NS.yaml").unwrap();
        assert!(!plan.contains("dropped"), "{plan}");
        for edit in [edit, with(", tolerations: [{operator: Exists}]"), with("")] {
            fleet.apply("hub", &edit);
            app.wait();
        }
        assert_eq!(
            fleet.get("hub", &format!("crp {name}"), CLUSTERS),
            "member-1"
        );
        assert_eq!(uid(), before);
        app.run("windlass drain member-1").unwrap();
        drop(fleet.settled(|line| !line.contains("memberclusters")));
        assert_eq!(uid(), "");
        app.run("windlass uncordon member-1").unwrap();
    }
}

fn a_tenant_gets_a_new_cluster_only_with_its_namespace() {
    let mut fleet = fleets::in_virtual_time::with_crds("choice-tenant", 4);
    fleet.start_hub();
    fleets::join(&fleet, &["member-1"]);
    let home = Placement::new("team").select_scope("team", "NamespaceOnly");
    fleet.apply("hub", &namespace("team"));
    fleet.apply("hub", &home.on(&["member-1"]).yaml());
    let app = App::new(&fleet, "team");
    app.wait();
    app.write(&[&config_map("settings", "blue")]);
    app.run("windlass place app -n team -f team.yaml --timeout 60s")
        .unwrap();
    fleet.join("member-2");
    fleet.join_pull("member-3", &[]);
    fleet.kill_hub();
    fleet.join("member-4");
    fleet.start_hub();
    for member in ["member-2", "member-3", "member-4"] {
        eventually("it has reported its namespaces", || {
            fleet.condition(
                &format!("cluster {member}"),
                "NamespaceCollectionSucceeded",
                "status",
            ) == "True"
        });
    }
    App::new(&fleet, "team/app").wait();
    let clusters = || fleet.get("hub", "rp app -n team", CLUSTERS);
    assert_eq!(clusters(), "member-1");
    fleet.apply("member-3", &namespace("team"));
    eventually("it follows its namespace", || {
        clusters() == "member-1 member-3"
    });
}

fn apply_app_with_claim(fleet: &Fleet) -> App<'_> {
    let app = App::new(fleet, "db");
    let claim =
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: db},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let spec = placement("db", &format!("policy: {{{PICK_ONE}}}"));
    fleet.apply("hub", &app.text(&[NAMESPACE, claim, &spec]));
    app
}

/// Places an app with a claim, and binds that on the cluster that gets it.
fn place_with_claim(fleet: &Fleet, member: &str) {
    let app = apply_app_with_claim(fleet);
    eventually("the claim arrives", || {
        !app.on(member, "pvc data", "{.metadata.uid}").is_empty()
    });
    for patch in [
        r#"-p {"spec":{"volumeName":"v"}}"#,
        r#"--subresource=status -p {"status":{"phase":"Bound"}}"#,
    ] {
        app.kubectl(member, &format!("patch pvc data --type=merge {patch}"));
    }
    app.wait();
}

fn two_copies_with_claims_stay_until_one_is_drained() {
    let mut fleet = fleets::in_virtual_time::joined("choice-surplus", &["member-1", "member-2"]);
    fleet.control("backup", "hub");
    App::new(&fleet, "db")
        .run("windlass cordon member-2")
        .unwrap();
    place_with_claim(&fleet, "member-1");
    let mut saved: Value = fleet.kubectl("hub", "get crb -o json").parse().unwrap();
    let binding = &mut saved["items"][0];
    let old = binding["metadata"].take();
    binding["metadata"] =
        json!({"name": old["name"], "labels": old["labels"], "annotations": old["annotations"]});
    fleet.kill_hub();
    fleet.control("restore", "hub");
    fleet.control("stop", "member-1");
    fleet.start_hub();
    apply_app_with_claim(&fleet);
    within(
        Duration::from_secs(120),
        "the hub gives up on the silent cluster",
        || fleet.get("hub", "crp db", CLUSTERS) == "member-2",
    );
    place_with_claim(&fleet, "member-2");
    fleet.control("start", "member-1");
    eventually("the cluster is back", || {
        let healthy = r#"{.status.conditions[?(@.type=="Healthy")].status}"#;
        fleet.get("hub", "cluster member-1", healthy) == "True"
    });
    fleet
        .try_kubectl("hub", "create -f -", Some(&binding.to_string()))
        .unwrap();
    let app = App::new(&fleet, "db");
    app.says("each of member-1, member-2 has a bound claim");
    app.wait();
    has_all(
        &app.run("windlass status db").unwrap(),
        &["to remove a copy"],
    );
    app.run("windlass drain member-2").unwrap();
    app.wait();
    assert_eq!(fleet.get("hub", "crp db", CLUSTERS), "member-1");
    assert_eq!(app.on("member-1", "pvc data", "{.status.phase}"), "Bound");
}

fn a_placement_that_is_restored_without_bindings_picks_the_cluster_with_its_data() {
    let mut fleet = fleets::in_virtual_time::joined("choice-orphan", &["member-1", "member-2"]);
    lose_placement(&mut fleet);
    fleet.start_hub();
    assert_first_cluster_is_picked(&fleet);
}

fn a_cluster_cannot_pass_its_taint_by_showing_an_orphan() {
    let mut fleet = fleets::in_virtual_time::joined("choice-taint", &["member-1", "member-2"]);
    lose_placement(&mut fleet);
    let taint = json!({"spec": {"taints": [{"key": "untrusted", "effect": "NoSchedule"}]}});
    fleet.kubectl(
        "hub",
        &format!("patch cluster member-1 --type=merge -p {taint}"),
    );
    fleet.start_hub();
    place_with_claim(&fleet, "member-2");
    assert_eq!(fleet.get("hub", "crp db", CLUSTERS), "member-2");
    let app = App::new(&fleet, "db");
    assert_eq!(app.on("member-1", "pvc data", "{.status.phase}"), "Bound");
}

fn a_restored_pick_all_placement_updates_the_cordoned_clusters_that_run_it() {
    let mut fleet = fleets::in_virtual_time::with_crds("choice-all", 3);
    fleet.start_hub();
    fleets::join(&fleet, &["member-1", "member-3"]);
    fleet.join_pull("member-2", &[]);
    let app = App::new(&fleet, "web");
    for member in ["member-1", "member-2", "member-3"] {
        app.run(&format!("windlass cordon {member}")).unwrap();
    }
    fleet.control("backup", "hub");
    let running = ["member-1", "member-2"];
    for member in running {
        app.run(&format!("windlass uncordon {member}")).unwrap();
    }
    let roll_out = |app: App<'_>, version: &str| {
        app.select(&[&deployment("web", "", &format!("hostname: {version},"))]);
        eventually("the clusters with the app have the version", || {
            running.map(|it| app.on(it, "deploy web", "{.spec.template.spec.hostname}"))
                == [version; 2]
        });
    };
    roll_out(app, "old");
    app.wait();
    fleet.kill_hub();
    fleet.control("restore", "hub");
    roll_out(App::new(&fleet, "web"), "old");
    // The first plan must come before the hub knows what this cluster runs.
    fleet.control("pause", "member-1");
    fleet.start_hub_with(&["--leader-elect=false"]);
    eventually("the placement is scheduled", || {
        fleet.condition("crp web", "ClusterResourcePlacementScheduled", "status") == "True"
    });
    fleet.control("resume", "member-1");
    eventually("only the empty cluster is left out", || {
        fleet.get("hub", "crp web", CLUSTERS) == "member-1 member-2"
    });
    let app = App::new(&fleet, "web");
    app.wait();
    roll_out(app, "new");
    app.wait();
    app.run("windlass drain member-2").unwrap();
    drop(fleet.settled(|line| !line.contains("memberclusters")));
    assert_eq!(fleet.get("hub", "crp web", CLUSTERS), "member-1");
}

fn first_picks_wait_for_a_slow_cluster_and_say_so() {
    let mut fleet = fleets::in_virtual_time::joined("choice-slow", &["member-1", "member-2"]);
    lose_placement(&mut fleet);
    fleet.control("pause", "member-1");
    // The cluster would be unhealthy by the time that the old Lease expires.
    fleet.start_hub_with(&["--leader-elect=false"]);
    apply_app_with_claim(&fleet).says("waiting for cluster member-1, which may already run");
    fleet.control("resume", "member-1");
    assert_first_cluster_is_picked(&fleet);
}

fn an_agent_reports_the_app_that_a_restored_hub_has_lost() {
    let mut fleet = fleets::in_virtual_time::with_crds("choice-agent", 2);
    fleet.start_hub();
    fleet.join_pull("member-1", &[]);
    fleets::join(&fleet, &["member-2"]);
    lose_placement(&mut fleet);
    fleet.start_hub();
    let has_orphan = |object: &str| {
        fleet
            .get("hub", object, "{.status.properties}")
            .contains("db=")
    };
    let report = "-n fleet-member-member-1 internalmembercluster member-1";
    eventually("the agent reports the app", || has_orphan(report));
    assert_first_cluster_is_picked(&fleet);
    assert!(!has_orphan("cluster member-1"));
    fleet.kubectl("hub", "delete crp db --wait=false");
    eventually("the report drops the app", || !has_orphan(report));
}

/// Leaves the app on a cordoned cluster, and the hub stopped and without a record of it.
fn lose_placement(fleet: &mut Fleet) {
    let run = |command: &str| App::new(fleet, "db").run(command).unwrap();
    run("windlass cordon member-1");
    fleet.control("backup", "hub");
    run("windlass uncordon member-1");
    run("windlass cordon member-2");
    place_with_claim(fleet, "member-1");
    fleet.kill_hub();
    fleet.control("restore", "hub");
}

fn assert_first_cluster_is_picked(fleet: &Fleet) {
    place_with_claim(fleet, "member-1");
    assert_eq!(fleet.get("hub", "crp db", CLUSTERS), "member-1");
    assert_eq!(fleet.get("member-2", "ns db", "{.metadata.uid}"), "");
}
