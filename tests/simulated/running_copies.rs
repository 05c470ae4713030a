//! A cluster that runs an app waits for its turn, even if the hub has lost its record.

use windlass_tests::manifests::placement;
use windlass_tests::place::{App, NAMESPACE, config_map, deployment};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const BROKEN: &str = "hostname: broken, nodeSelector: {pool: missing},";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        successor_of_a_deleted_binding_can_roll_back,
        binding_that_vanishes_gets_the_running_version_back,
        rejoined_cluster_is_repaired_while_it_waits,
        rejoined_cluster_loses_the_objects_of_a_deleted_snapshot,
        aborted_run_takes_a_rejoined_cluster_back,
        rollback_does_not_upgrade_a_rejoined_cluster,
        named_rollback_reaches_a_cluster_that_has_missed_the_first_one,
        catch_up_run_leaves_a_later_version_to_the_next_rollback,
        recreated_placement_updates_orphans_one_at_a_time,
        status_follows_a_copy_that_waits_without_a_version,
        restored_hub_keeps_the_later_version_of_a_cluster_that_had_left,
        released_unknown_version_stays_when_its_index_leaves_the_history,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("running_copies", &MEMBERS)
}

/// Applies a version, which the host name of its Pods identifies.
fn push(app: App<'_>, pod: &str) {
    app.select(&[&deployment("web", "", pod)]);
}

fn versions(app: App<'_>) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, "deployment web", "{.spec.template.spec.hostname}"))
}

fn roll_out(app: App<'_>, version: &str) {
    push(app, &format!("hostname: {version},"));
    eventually("both clusters have the version", || {
        versions(app) == [version; 2]
    });
    app.wait();
}

fn stuck_app<'a>(fleet: &'a Fleet, name: &'a str) -> App<'a> {
    let app = App::new(fleet, name);
    roll_out(app, "good");
    push(app, BROKEN);
    assert_second_cluster_waits(app, "1 0");
    app
}

fn assert_second_cluster_waits(app: App<'_>, indexes: &str) {
    let path = "{.status.placementStatuses[*].observedResourceIndex}";
    eventually("the status names what runs", || {
        app.on("hub", &format!("crp {}", app.name), path).trim() == indexes
    });
    drop(app.fleet.settled(|_| true));
    assert_eq!(versions(app), ["broken", "good"]);
}

fn bindings(app: App<'_>) -> String {
    format!("crb -l kubernetes-fleet.io/parent-CRP={}", app.name)
}

fn successor_of_a_deleted_binding_can_roll_back(fleet: &mut Fleet) {
    let app = stuck_app(fleet, "deleted");
    fleet.kubectl("hub", &format!("delete {}", bindings(app)));
    assert_second_cluster_waits(app, "1 0");
    app.run("windlass rollback $NS").unwrap();
    eventually("the first cluster goes back", || {
        versions(app) == ["good"; 2]
    });
}

fn binding_that_vanishes_gets_the_running_version_back(fleet: &mut Fleet) {
    let all = bindings(stuck_app(fleet, "forced"));
    fleet.kill_hub();
    for name in fleet
        .get("hub", &all, "{.items[*].metadata.name}")
        .split_whitespace()
    {
        let patch = r#"{"metadata":{"finalizers":null}}"#;
        fleet.kubectl("hub", &format!("patch crb {name} --type merge -p {patch}"));
    }
    fleet.kubectl("hub", &format!("delete {all}"));
    fleet.start_hub();
    eventually("the bindings ask for what runs", || {
        fleet.get("hub", &all, "{.items[*].spec.resourceSnapshotName}")
            == "forced-1-snapshot forced-0-snapshot"
    });
    let app = App::new(fleet, "forced");
    assert_second_cluster_waits(app, "1 0");
    roll_out(app, "fixed");
}

fn rejoined_cluster_is_repaired_while_it_waits(fleet: &mut Fleet) {
    let app = stuck_app(fleet, "rejoined");
    fleet.leave("member-2", &[]).unwrap();
    fleets::join(fleet, &["member-2"]);
    assert_second_cluster_waits(app, "1 0");
    app.kubectl("member-2", "delete deployment web");
    eventually("the version that ran is back", || {
        versions(app) == ["broken", "good"]
    });
    roll_out(app, "fixed");
}

fn rejoined_cluster_loses_the_objects_of_a_deleted_snapshot(fleet: &mut Fleet) {
    let app = App::new(fleet, "absent");
    app.select(&[&config_map("dropped", "blue")]);
    roll_out(app, "old");
    app.kubectl(
        "hub",
        r#"patch crp absent --type merge -p {"spec":{"revisionHistoryLimit":1}}"#,
    );
    fleet.leave("member-2", &[]).unwrap();
    app.kubectl("hub", "delete cm dropped");
    for version in ["a", "b", "c"] {
        push(app, &format!("hostname: {version},"));
        app.wait();
    }
    fleets::join(fleet, &["member-2"]);
    eventually("the cluster has exactly the last version", || {
        versions(app) == ["c"; 2] && app.on("member-2", "cm dropped", "{.kind}").is_empty()
    });
}

/// An app with strategy External, and a stage for each cluster.
fn staged_app<'a>(fleet: &'a Fleet, name: &'a str) -> App<'a> {
    let app = App::new(fleet, name);
    let stages = MEMBERS.map(|it| {
        let stage = it.replace('-', "");
        fleet.kubectl(
            "hub",
            &format!("label cluster {it} stage={stage} --overwrite"),
        );
        format!("{{name: {stage}, labelSelector: {{matchLabels: {{stage: {stage}}}}}}}")
    });
    let strategy = format!(
        "{{{API}, kind: ClusterStagedUpdateStrategy, metadata: {{name: $NS}}, spec: {{stages: [{}]}}}}",
        stages.join(", ")
    );
    let (first, spec) = (
        deployment("web", "", "hostname: a,"),
        placement(name, "strategy: {type: External}"),
    );
    fleet.apply("hub", &app.text(&[NAMESPACE, &first, &strategy, &spec]));
    app
}

fn publish(app: App<'_>, pod: &str) {
    app.fleet
        .apply("hub", &app.text(&[&deployment("web", "", pod)]));
}

fn start_run(app: App<'_>, suffix: &str) {
    let run = format!(
        "{{{API}, kind: ClusterStagedUpdateRun, metadata: {{name: $NS-{suffix}}},
        spec: {{placementName: $NS, stagedRolloutStrategyName: $NS, state: Run}}}}"
    );
    app.fleet.apply("hub", &app.text(&[&run]));
}

fn run_to(app: App<'_>, version: &str) {
    publish(app, &format!("hostname: {version},"));
    start_run(app, version);
    eventually("the run succeeds", || {
        app.fleet.condition(
            &format!("csur {}-{version}", app.name),
            "Succeeded",
            "status",
        ) == "True"
    });
}

fn rejoin(app: App<'_>) {
    fleets::join(app.fleet, &["member-2"]);
    app.fleet
        .kubectl("hub", "label cluster member-2 stage=member2 --overwrite");
    eventually("the cluster has a binding", || {
        app.fleet
            .get("hub", &bindings(app), "{.items[*].spec.targetCluster}")
            .contains("member-2")
    });
}

/// Waits until the bindings ask for these indexes, and checks what the clusters then run.
fn assert_settles(app: App<'_>, indexes: &[u64], expected: [&str; 2]) {
    let names = Vec::from_iter(
        indexes
            .iter()
            .map(|it| format!("{}-{it}-snapshot", app.name)),
    );
    eventually("the bindings ask for what the clusters run", || {
        app.fleet
            .get(
                "hub",
                &bindings(app),
                "{.items[*].spec.resourceSnapshotName}",
            )
            .trim()
            == names.join(" ")
            && versions(app) == expected
    });
    drop(app.fleet.settled(|_| true));
    assert_eq!(versions(app), expected);
}

fn aborted_run_takes_a_rejoined_cluster_back(fleet: &mut Fleet) {
    let app = staged_app(fleet, "aborted");
    run_to(app, "a");
    fleet.leave("member-2", &[]).unwrap();
    run_to(app, "b");
    rejoin(app);
    fleet.kubectl("hub", "label cluster member-2 stage=member1 --overwrite");
    fleet.kubectl("hub", "label cluster member-1 stage=member2 --overwrite");
    publish(app, BROKEN);
    start_run(app, "broken");
    assert_settles(app, &[1, 2], ["b", "broken"]);
    app.run("windlass run abort $NS").unwrap();
    assert_settles(app, &[1, 0], ["b", "a"]);
}

fn rollback_does_not_upgrade_a_rejoined_cluster(fleet: &mut Fleet) {
    let app = staged_app(fleet, "behind");
    run_to(app, "a");
    fleet.leave("member-2", &[]).unwrap();
    run_to(app, "b");
    run_to(app, "c");
    rejoin(app);
    app.run("windlass rollback $NS").unwrap();
    assert_settles(app, &[1, 0], ["b", "a"]);
}

/// Rolls version `b` back while the second cluster is away.
fn miss_rollback(app: App<'_>) {
    app.fleet.leave("member-2", &[]).unwrap();
    app.run("windlass rollback $NS").unwrap();
    assert_settles(app, &[0], ["a", "b"]);
    rejoin(app);
}

fn named_rollback_reaches_a_cluster_that_has_missed_the_first_one(fleet: &mut Fleet) {
    let app = staged_app(fleet, "missed");
    run_to(app, "a");
    run_to(app, "b");
    miss_rollback(app);
    app.run("windlass rollback $NS --to 0").unwrap();
    assert_settles(app, &[0, 0], ["a"; 2]);
}

fn catch_up_run_leaves_a_later_version_to_the_next_rollback(fleet: &mut Fleet) {
    let app = staged_app(fleet, "ahead");
    let class = "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: ahead},
        spec: {autoRun: {strategyName: ahead}}}";
    fleet.apply("hub", class);
    fleet.kubectl("hub", "annotate crp ahead windlass.dev/class=ahead");
    assert_settles(app, &[0, 0], ["a"; 2]);
    publish(app, "hostname: b,");
    assert_settles(app, &[1, 1], ["b"; 2]);
    miss_rollback(app);
    assert_settles(app, &[0, 1], ["a", "b"]);
    app.run("windlass rollback $NS").unwrap();
    assert_settles(app, &[0, 0], ["a"; 2]);
}

fn recreated_placement_updates_orphans_one_at_a_time(fleet: &mut Fleet) {
    let app = App::new(fleet, "orphaned");
    roll_out(app, "good");
    fleet.kubectl("hub", "delete crp orphaned --cascade=orphan --timeout=60s");
    push(app, BROKEN);
    assert_second_cluster_waits(app, "0");
    app.says("Cluster member-2 already runs the app in another version");
    roll_out(app, "fixed");
}

fn status_follows_a_copy_that_waits_without_a_version(fleet: &mut Fleet) {
    let app = App::new(fleet, "followed");
    roll_out(app, "good");
    fleet.kubectl("hub", "delete crp followed --cascade=orphan --timeout=60s");
    push(app, BROKEN);
    assert_second_cluster_waits(app, "0");
    fleet.kill_hub();
    fleet.start_hub();
    let app = App::new(fleet, "followed");
    let patch = |count: u32| {
        let status = format!(r#"{{"status":{{"availableReplicas":{count}}}}}"#);
        format!("patch deployment web --subresource=status --type=merge -p {status}")
    };
    for (command, reason) in [
        (patch(0), "CopyUnavailable"),
        (patch(1), "CopyAvailable"),
        ("delete deployment web".to_owned(), "CopyUnavailable"),
    ] {
        app.kubectl("member-2", &command);
        eventually(reason, || {
            let reasons = "{.items[*].status.conditions[*].reason}";
            fleet.get("hub", &bindings(app), reasons).contains(reason)
        });
    }
    drop(fleet.settled(|_| true));
    assert_eq!(versions(app), ["broken", ""]);
    roll_out(app, "fixed");
}

fn restored_hub_keeps_the_later_version_of_a_cluster_that_had_left(fleet: &mut Fleet) {
    roll_out(App::new(fleet, "restored"), "old");
    fleet.leave("member-2", &[]).unwrap();
    fleet.control("backup", "hub");
    fleets::join(fleet, &["member-2"]);
    roll_out(App::new(fleet, "restored"), "new");
    fleet.leave("member-2", &[]).unwrap();
    fleet.kill_hub();
    fleet.control("restore", "hub");
    fleet.start_hub();
    fleets::join(fleet, &["member-2"]);
    let app = App::new(fleet, "restored");
    app.says("cluster member-2 runs version 1");
    assert_eq!(versions(app), ["new"; 2]);
    app.run("windlass recover $NS --accept hub").unwrap();
    assert_eq!(versions(app), ["old"; 2]);
}

fn released_unknown_version_stays_when_its_index_leaves_the_history(fleet: &mut Fleet) {
    let app = App::new(fleet, "expired");
    roll_out(app, "old");
    app.kubectl(
        "hub",
        r#"patch crp expired --type merge -p {"spec":{"revisionHistoryLimit":1}}"#,
    );
    for member in MEMBERS {
        fleet.leave(member, &[]).unwrap();
    }
    fleet.control("backup", "hub");
    fleets::join(fleet, &["member-2"]);
    let app = App::new(fleet, "expired");
    app.select(&[&config_map("added", "blue")]);
    let has_added = |app: App<'_>| !app.on("member-2", "cm added", "{.kind}").is_empty();
    eventually("the later version arrives", || has_added(app));
    app.wait();
    fleet.leave("member-2", &[]).unwrap();
    fleet.kill_hub();
    fleet.control("restore", "hub");
    fleet.start_hub();
    fleets::join(fleet, &MEMBERS);
    let app = App::new(fleet, "expired");
    app.says("cluster member-2 runs version 1");
    if !windlass_tests::is_pull() {
        let refusal = app
            .run("windlass recover $NS --accept cluster")
            .unwrap_err();
        assert!(refusal.contains("apply it on the hub, then"), "{refusal}");
    }
    for version in ["a", "b", "c", "d"] {
        push(app, &format!("hostname: {version},"));
        drop(fleet.settled(|_| true));
        assert_eq!(versions(app)[1], "old");
    }
    app.run("windlass recover $NS --accept hub").unwrap();
    roll_out(app, "last");
    assert!(has_added(app));
}
