//! Rollouts that have gone back, wait, are under way or have failed over.

use windlass_tests::upgrades::{App, EXTERNAL, MEMBERS, ROLLING};
use windlass_tests::{Fleet, eventually};

use super::{Feature, LOST, Story};

/// The policy of the apps that are not on the lost member.
pub(super) const ON_MEMBERS: &str = "policy: {placementType: PickAll, affinity: {clusterAffinity:
    {requiredDuringSchedulingIgnoredDuringExecution: {clusterSelectorTerms:
      [{labelSelector: {matchExpressions: [{key: stage, operator: Exists}]}}]}}}}";
const AFFINITY_TO_FAILOVER: &str =
    "affinity: {clusterAffinity: {requiredDuringSchedulingIgnoredDuringExecution:
    {clusterSelectorTerms: [{labelSelector: {matchLabels: {group: failover}}}]}}}";
const POOL: &str = "{.spec.template.spec.nodeSelector.pool}";

/// Those that time out come last, so that the recording ends soon after them.
pub(super) const STORIES: [Story; 8] = [
    Story {
        needs: Feature::Placements,
        record: run_is_rolled_back,
        holds: rollback_by_a_run_holds,
        go_on: next_run_is_rolled_back,
    },
    Story {
        needs: Feature::Pauses,
        record: rolling_update_is_rolled_back,
        holds: |fleet| App::named(fleet, "paused").runs_versions("1 1 1"),
        go_on: |fleet| {
            let app = App::named(fleet, "paused");
            app.command("resume paused")
                .wait_for("Stalled", "VersionNotRolledOut");
            app.runs_versions("1 1 1");
            app.command("run retry paused").runs_versions("2 2 2");
        },
    },
    Story {
        needs: Feature::Placements,
        record: manual_run_reaches_its_approval,
        holds: |fleet| waits_for_approval(App::named(fleet, "manual"), "2b 1a 1a"),
        go_on: manual_run_ends_with_its_own_version,
    },
    Story {
        needs: Feature::Classes,
        record: automatic_run_reaches_its_approval,
        holds: |fleet| waits_for_approval(App::named(fleet, "auto"), "2 1 1"),
        go_on: automatic_run_ends_before_the_next_starts,
    },
    Story {
        needs: Feature::Classes,
        record: automatic_run_fails,
        holds: failed_version_stays_away,
        go_on: |fleet| {
            App::named(fleet, "failed")
                .tag("b")
                .runs_versions("2b 2b 2b");
        },
    },
    Story {
        needs: Feature::Classes,
        record: member_is_lost,
        holds: failovers_hold,
        go_on: apps_return,
    },
    Story {
        needs: Feature::Placements,
        record: rolling_update_is_blocked,
        holds: |fleet| App::named(fleet, "rolling").has_on_any(1, "deploy web", POOL),
        go_on: rolling_update_ends,
    },
    Story {
        needs: Feature::Placements,
        record: run_is_blocked_on_the_canary,
        holds: |fleet| App::named(fleet, "updating").runs_versions("1 - -"),
        go_on: run_passes_the_canary,
    },
];

fn external() -> String {
    format!("{ON_MEMBERS}, {EXTERNAL}")
}

fn run_is_rolled_back(fleet: &Fleet) {
    let app = App::new(fleet, "undone").place("", &external());
    app.start_run(0, "plain", "");
    app.has_runs("0/Succeeded");
    app.push("2").start_run(1, "plain", "");
    app.has_runs("0/Succeeded 1/Succeeded");
    app.command("rollback undone");
}

fn rollback_by_a_run_holds(fleet: &Fleet) {
    let app = App::named(fleet, "undone");
    app.has_runs("0/Succeeded 0/Succeeded 1/Succeeded");
    app.runs_versions("1 1 1");
}

fn next_run_is_rolled_back(fleet: &Fleet) {
    let app = App::named(fleet, "undone");
    app.push("3").start_run(2, "plain", "");
    app.has_runs("0/Succeeded 0/Succeeded 1/Succeeded 2/Succeeded");
    app.runs_versions("3 3 3");
    app.command("rollback undone").runs_versions("1 1 1");
    app.remove();
}

fn rolling_update_is_rolled_back(fleet: &Fleet) {
    let app = App::new(fleet, "paused").place("", &format!("{ON_MEMBERS}, {ROLLING}"));
    app.runs_versions("1 1 1");
    app.is_available();
    app.push("2").runs_versions("2 2 2");
    app.is_available();
    app.command("rollback paused");
}

fn waits_for_approval(app: App, versions: &str) {
    app.has_runs("0/Succeeded 1/Waiting");
    app.runs_versions(versions);
}

fn manual_run_reaches_its_approval(fleet: &Fleet) {
    let app = App::new(fleet, "manual").tag("a").place("", &external());
    app.start_run(0, "plain", "");
    app.has_runs("0/Succeeded");
    app.push("2").tag("b").start_run(1, "approved", "");
    app.has_runs("0/Succeeded 1/Waiting");
    app.push("3").tag("c");
}

fn manual_run_ends_with_its_own_version(fleet: &Fleet) {
    let app = App::named(fleet, "manual");
    app.approve();
    app.has_runs("0/Succeeded 1/Succeeded");
    app.runs_versions("2b 2b 2b");
}

fn automatic_run_reaches_its_approval(fleet: &Fleet) {
    let app = App::new(fleet, "auto").place("autoRun: {strategyName: approved}", &external());
    app.has_runs("0/Waiting");
    app.approve();
    app.has_runs("0/Succeeded");
    app.push("2").has_runs("0/Succeeded 1/Waiting");
    app.push("3").wait_for_snapshot(2);
}

fn automatic_run_ends_before_the_next_starts(fleet: &Fleet) {
    let app = App::named(fleet, "auto");
    app.approve();
    app.has_runs("0/Succeeded 1/Succeeded 2/Waiting");
    app.runs_versions("3 2 2");
}

fn automatic_run_fails(fleet: &Fleet) {
    let class =
        "autoRun: {strategyName: plain, failureThreshold: {maxFailures: 0, onExceeded: Rollback}}";
    let app = App::new(fleet, "failed").tag("a").place(class, &external());
    app.has_runs("0/Succeeded");
    app.wait_for("AutoRun", "UpToDate");
    app.tag("bad").has_runs("0/Failed 0/Succeeded");
    app.push("2");
}

fn failed_version_stays_away(fleet: &Fleet) {
    let app = App::named(fleet, "failed");
    app.has_runs("0/Failed 0/Succeeded 1/Failed");
    app.wait_for("AutoRun", "VersionNotRolledOut");
    app.runs_versions("1a 1a 1a");
}

fn failover_class(app: &str, return_after: &str) -> String {
    let replicas = if app == "divided" { "replicas: {}" } else { "" };
    format!("failover: {{after: 2s, returnAfter: {return_after}}}, {replicas}")
}

/// On a tie, PickN chooses the last name: first the member that is lost, and then member-2.
fn member_is_lost(fleet: &Fleet) {
    for member in ["member-1", "member-2", LOST] {
        fleet.kubectl("hub", &format!("label cluster {member} group=failover"));
    }
    for (name, type_) in [
        ("moved", "PickN, numberOfClusters: 1"),
        ("divided", "PickAll"),
    ] {
        let spec = format!("policy: {{placementType: {type_}, {AFFINITY_TO_FAILOVER}}}, {ROLLING}");
        let app = App::new(fleet, name).deploy("");
        app.place(&failover_class(name, "1h"), &spec)
            .wait_for("Ready", "ResourceAvailable");
    }
    App::named(fleet, "divided").runs_replicas("2 2 -");
    fleet.control("stop", LOST);
    let moved = App::named(fleet, "moved");
    moved.wait_for("Failover", "FailedOver");
    // The lost member misses this version.
    moved.push("2");
}

fn failovers_hold(fleet: &Fleet) {
    let [moved, divided] = ["moved", "divided"].map(|name| App::named(fleet, name));
    moved.wait_for("Failover", "FailedOver");
    moved.runs_versions("- 2 -");
    divided.wait_for("Failover", "FailedOver");
    divided.runs_replicas("3 3 -");
}

fn apps_return(fleet: &Fleet) {
    let [moved, divided] = ["moved", "divided"].map(|name| App::named(fleet, name));
    let uids = || [moved, divided].map(|it| it.read(&[LOST], "deploy web", "{.metadata.uid}"));
    fleet.control("start", LOST);
    let before = uids();
    moved.set_class(&failover_class("moved", "2s"));
    divided.set_class(&failover_class("divided", "2s"));
    moved.runs_versions("- - -");
    divided.runs_replicas("2 2 -");
    eventually("the member has the version that it has missed", || {
        moved.read(&[LOST], "configmap app", "{.data.version}") == "2"
    });
    assert_eq!(uids(), before);
}

/// No node has the new pool's label until after the upgrade.
fn rolling_update_is_blocked(fleet: &Fleet) {
    let app = App::new(fleet, "rolling").deploy("");
    app.place("", &format!("{ON_MEMBERS}, {ROLLING}"));
    app.runs_replicas("6 6 6");
    app.is_available();
    app.deploy("pool: new");
}

fn rolling_update_ends(fleet: &Fleet) {
    for member in MEMBERS {
        fleet.kubectl(member, "label node node-1 pool=new");
        fleet.control("reschedule", member);
    }
    let app = App::named(fleet, "rolling");
    app.has("deploy web", POOL, "new new new");
    app.wait_for("Ready", "ResourceAvailable");
}

fn run_is_blocked_on_the_canary(fleet: &Fleet) {
    let app = App::new(fleet, "updating").deploy("pool: new");
    app.place("", &external()).start_run(0, "plain", "");
}

/// The nodes have got their label for the rolling update.
fn run_passes_the_canary(fleet: &Fleet) {
    let app = App::named(fleet, "updating");
    app.has_runs("0/Succeeded");
    app.runs_versions("1 1 1");
}
