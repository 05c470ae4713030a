//! An upgrade in the middle of failovers. member-3 has the apps and fails, and member-2 replaces it.

use windlass_tests::upgrades::{App, EXTERNAL, ROLLING, rest};
use windlass_tests::{Fleet, eventually};

use super::{earlier_fleet, upgrade};

/// On a tie, PickN chooses the last name.
const HOME: &str = "member-3";
const PICK_ONE: &str = "policy: {placementType: PickN, numberOfClusters: 1}";
const APPS: [&str; 7] = [
    "back",
    "stay",
    "staged",
    "auto",
    "moving",
    "divided",
    "divided-staged",
];
/// The apps that are on HOME before and after the outage.
const RETURNING: [&str; 6] = [
    "back",
    "staged",
    "auto",
    "moving",
    "divided",
    "divided-staged",
];

fn class(name: &str, return_after: &str) -> String {
    let failover = format!("after: 2s, returnAfter: {return_after}");
    match name {
        "stay" => format!("failover: {{{failover}, onReturn: Stay}}"),
        "auto" => format!("failover: {{{failover}}}, autoRun: {{strategyName: plain}}"),
        "divided" | "divided-staged" => format!("failover: {{{failover}}}, replicas: {{}}"),
        _ => format!("failover: {{{failover}}}"),
    }
}

/// A fleet whose apps have failed over under the earlier hub. `moving` has tried both other members, and is
/// available on neither.
fn failed_over(name: &str) -> Fleet {
    let fleet = earlier_fleet(name);
    fleet.kubectl(HOME, "label node node-1 pool=new");
    for name in APPS {
        let app = App::new(&fleet, name).tag("a");
        let (app, spec) = match name {
            "staged" | "auto" => (app, format!("{PICK_ONE}, {EXTERNAL}")),
            "moving" => (app.deploy("pool: new"), format!("{PICK_ONE}, {ROLLING}")),
            "divided" => (app.deploy(""), ROLLING.to_owned()),
            "divided-staged" => (app.deploy(""), EXTERNAL.to_owned()),
            _ => (app, format!("{PICK_ONE}, {ROLLING}")),
        };
        app.place(&class(name, "1h"), &spec);
    }
    let app = |name| App::named(&fleet, name);
    for name in ["staged", "divided-staged"] {
        app(name).start_run(0, "plain", "");
        app(name).has_runs("0/Succeeded");
    }
    app("auto").has_runs("0/Succeeded");
    for name in APPS {
        app(name).wait_for("Ready", "ResourceAvailable");
    }
    app("back").runs_versions("- - 1a");
    app("divided").runs_replicas("2 2 2");
    // These versions wait for a run that never comes.
    for name in ["staged", "divided-staged"] {
        app(name).push("2").tag("b").wait_for_snapshot(1);
    }
    fleet.control("stop", HOME);
    for name in APPS {
        app(name).wait_for(
            "Failover",
            if name == "moving" {
                "NoCandidate"
            } else {
                "FailedOver"
            },
        );
    }
    for name in ["divided", "divided-staged"] {
        app(name).runs_replicas("3 3");
    }
    app("moving").runs_versions("1a 1a");
    app("moving").wait_for("Ready", "Unschedulable");
    // The lost cluster misses this version.
    app("back").push("2").runs_versions("- 2a");
    fleet
}

/// Lets the last failover finish.
fn add_pool(fleet: &Fleet) {
    fleet.kubectl("member-2", "label node node-1 pool=new");
    fleet.control("reschedule", "member-2");
    App::named(fleet, "moving").wait_for("Failover", "FailedOver");
}

/// Starts HOME, and returns the UIDs of the objects that must stay there.
fn recover(fleet: &Fleet) -> [String; 6] {
    fleet.control("start", HOME);
    let mut found = None;
    eventually("the member answers", || {
        !found.insert(uids(fleet)).contains(&"-".to_owned())
    });
    fleet.wait_for_reason(
        &format!("cluster {HOME}"),
        "Healthy",
        "MemberClusterHealthy",
    );
    found.unwrap()
}

fn uids(fleet: &Fleet) -> [String; 6] {
    RETURNING.map(|name| App::named(fleet, name).read(&[HOME], "configmap app", "{.metadata.uid}"))
}

fn finish_the_way_back(fleet: &Fleet, before: &[String; 6]) {
    let app = |name| App::named(fleet, name);
    for name in APPS {
        app(name).set_class(&class(name, "2s"));
    }
    for name in APPS {
        app(name).wait_for("Failover", "NotNeeded");
    }
    rest(fleet);
    for (name, versions) in [
        ("back", "- - 2a"),
        ("stay", "- 1a -"),
        ("staged", "- - 1a"),
        ("auto", "- - 1a"),
        ("moving", "- - 1a"),
        ("divided", "1a 1a 1a"),
        ("divided-staged", "1a 1a 1a"),
    ] {
        app(name).runs_versions(versions);
    }
    for name in ["divided", "divided-staged"] {
        app(name).runs_replicas("2 2 2");
    }
    for name in ["back", "stay", "auto", "moving", "divided"] {
        app(name).wait_for("Ready", "ResourceAvailable");
    }
    app("auto").has_runs("0/Succeeded");
    assert_eq!(&uids(fleet), before);
}

pub(super) fn failovers_continue_after_an_upgrade_during_the_outage() {
    let mut fleet = failed_over("outage");
    upgrade(&mut fleet, &[HOME]);
    add_pool(&fleet);
    let uids = recover(&fleet);
    finish_the_way_back(&fleet, &uids);
}

pub(super) fn apps_return_after_an_upgrade_during_the_recovery() {
    let mut fleet = failed_over("recovery");
    add_pool(&fleet);
    let uids = recover(&fleet);
    App::named(&fleet, "back").runs_versions("- 2a 2a");
    upgrade(&mut fleet, &[]);
    finish_the_way_back(&fleet, &uids);
}
