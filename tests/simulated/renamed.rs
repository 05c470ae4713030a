//! The steps of docs/guides/rename-a-placement.md, for apps with stages and hooks.

use windlass_tests::manifests;
use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, time};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const ALL_CLUSTERS: &str = "--set spec.policy.placementType=PickAll";
const UID: &str = "{.metadata.uid}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        run_waits_for_the_hand_over_and_the_log_continues,
        what_the_new_app_lacks_stays_until_its_version_has_arrived,
        run_waits_for_an_object_that_moves_to_its_app,
        hooks_run_only_if_the_app_changes,
        app_that_only_shares_the_namespace_is_no_successor,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("renamed", &MEMBERS);
    for (member, stage) in MEMBERS.into_iter().zip(["staging", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    let strict = "failureThreshold: {maxFailures: 0, onExceeded: Rollback}";
    for (name, tasks, threshold) in [
        ("strict", "", strict),
        ("plain", "", ""),
        ("approved", "{type: Approval}", strict),
    ] {
        let strategy = format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy,
              metadata: {{name: {name}}}, spec: {{stages: [
              {{name: staging, labelSelector: {{matchLabels: {{stage: staging}}}}}},
              {{name: prod, labelSelector: {{matchLabels: {{stage: prod}}}}, beforeStageTasks: [{tasks}]}}]}}}}"
        );
        fleet.apply("hub", &strategy);
        let class = format!("autoRun: {{strategyName: {name}, {threshold}}}");
        fleet.apply("hub", &manifests::class(name, &class));
    }
    fleet
}

/// Places objects in the Namespace of `old` as another app, and waits until that finds them on a cluster.
fn place_as<'a>(old: App<'a>, name: &'a str, objects: &[&str], flags: &str) -> App<'a> {
    let new = App::new(old.fleet, name);
    let text = old.text(&[&[NAMESPACE], objects].concat());
    let text = text.trim_start_matches("---\n");
    new.try_place(&[text], &format!("--no-wait {ALL_CLUSTERS} {flags}"))
        .unwrap();
    new.says("another placement also places");
    new
}

fn delete(app: App<'_>) {
    let what = format!("crp {}", app.name);
    app.kubectl("hub", &format!("delete {what} --wait=false"));
    eventually(&format!("{what} is gone"), || {
        app.on("hub", &what, UID).is_empty()
    });
}

/// Lets the time pass after which a run would count a refusal.
fn linger() {
    let begun = time::now();
    eventually("20 s have passed", || {
        time::now().duration_since(begun).as_secs() >= 20
    });
}

fn uids(app: App<'_>, what: &str) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, what, UID))
}

fn history(app: App<'_>) -> String {
    app.run("windlass history $NS -o wide").unwrap()
}

fn run_waits_for_the_hand_over_and_the_log_continues(fleet: &Fleet) {
    for (name, renamed, class) in [("kiosk", "booth", "strict"), ("stall", "stand", "plain")] {
        let (old, settings) = (App::new(fleet, name), config_map("settings", "1"));
        old.place(&[&settings], &format!("--class {class} --revision first"));
        let before = uids(old, "cm settings");
        let new = place_as(old, renamed, &[&settings], &format!("--class {class}"));
        linger();
        delete(old);
        new.wait();
        assert_eq!(uids(old, "cm settings"), before);
        let log = history(new);
        has_all(&log, &[&format!("{name}: Placed version 0 (first)")]);
        let entry = format!("Took over from placement {name}");
        assert_eq!(log.matches(&entry).count(), 1, "{log}");
    }
}

fn what_the_new_app_lacks_stays_until_its_version_has_arrived(fleet: &Fleet) {
    let old = App::new(fleet, "hashed");
    let web = |map: &str| {
        deployment(
            "web",
            "",
            &format!("volumes: [{{name: a, configMap: {{name: {map}}}}}],"),
        )
    };
    let lacking = [
        ("cm settings-a", config_map("settings-a", "1")),
        ("deploy helper", deployment("helper", "", "")),
    ];
    old.place(
        &[&web("settings-a"), &lacking[0].1, &lacking[1].1],
        "--class plain",
    );
    let before = uids(old, "deploy web");
    let objects = [&*web("settings-b"), &config_map("settings-b", "2")];
    let new = place_as(old, "rehashed", &objects, "--class approved");
    linger();
    delete(old);
    let has = |what| uids(old, what).map(|it| !it.is_empty());
    eventually("only staging has changed", || {
        lacking.iter().all(|it| has(it.0) == [false, true]) && has("cm settings-b") == [true, false]
    });
    eventually("prod is approved", || {
        new.run("windlass run approve $NS").is_ok()
    });
    new.wait();
    eventually("prod has dropped them", || {
        lacking.iter().all(|it| has(it.0) == [false; 2])
    });
    assert_eq!(uids(old, "deploy web"), before);
}

fn run_waits_for_an_object_that_moves_to_its_app(fleet: &Fleet) {
    let (from, to) = (App::new(fleet, "giver"), App::new(fleet, "taker"));
    let (own, moved) = (
        config_map("own", "1"),
        config_map("moved", "1").replace("$NS", "giver"),
    );
    from.place(&[&own, &moved], "");
    to.place(&[&own], "--class strict");
    let before = uids(from, "cm moved");
    to.place(&[&own, &moved], "--no-wait");
    to.says("another placement also places");
    linger();
    from.place(&[&own], "--prune");
    to.wait();
    assert_eq!(uids(from, "cm moved"), before);
    assert!(!history(to).contains("Took over"));
}

fn hooks_run_only_if_the_app_changes(fleet: &Fleet) {
    let web = deployment("web", "", "");
    for (name, events, value, flags) in [
        ("pre", "pre-install,pre-upgrade", "1", ""),
        ("post", "post-install,post-upgrade", "1", ""),
        ("staged", "pre-install,pre-upgrade", "1", "--class strict"),
        ("changed", "pre-install,pre-upgrade", "2", "--class strict"),
    ] {
        let hook = format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: migrate, namespace: $NS, annotations: {{windlass.dev/hook: '{events}'}}}},
              spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: c, image: 'example/app:1'}}]}}}}}}}}"
        );
        let (old, renamed) = (App::new(fleet, name), format!("{name}-2"));
        old.place(&[&web, &hook, &config_map("settings", "1")], flags);
        let before = uids(old, "job migrate");
        let new = place_as(
            old,
            &renamed,
            &[&web, &hook, &config_map("settings", value)],
            flags,
        );
        delete(old);
        new.wait();
        for (before, after) in before.iter().zip(uids(old, "job migrate")) {
            assert!(!after.is_empty(), "{name}");
            assert_eq!(*before == after, value == "1", "{name}");
        }
    }
}

fn app_that_only_shares_the_namespace_is_no_successor(fleet: &Fleet) {
    let (old, other) = (App::new(fleet, "shared"), App::new(fleet, "neighbour"));
    old.place(&[&config_map("a", "1")], "");
    let objects = [NAMESPACE, &config_map("b", "1")].map(|it| it.replace("$NS", old.name));
    other.try_place(&[&objects[0], &objects[1]], "").unwrap();
    delete(old);
    assert_eq!(uids(old, "cm a"), [""; 2]);
    assert!(!history(other).contains("Took over"));
}
