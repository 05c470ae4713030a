//! An upgrade while rollouts are at rest, wait, are under way or have failed.

use windlass_tests::Fleet;
use windlass_tests::checks::{FakePrometheus, Sample};
use windlass_tests::upgrades::{App, EXTERNAL, MEMBERS, ROLLING, apply, rest};

use super::{earlier_fleet, upgrade};

const ROLLBACK: &str = "failureThreshold: {maxFailures: 0, onExceeded: Rollback}";
/// No node has this label until after the upgrade.
const NEW_POOL: &str = "pool: new";

/// The part of an app's history before the upgrade, or after it.
type Half = fn(&Fleet, &FakePrometheus);

const APPS: [[Half; 2]; 7] = [
    [tenant_rests, tenant_changes],
    [rolling_update_is_blocked, rolling_update_ends],
    [manual_run_waits, manual_run_ends_with_its_own_version],
    [canary_is_being_updated, run_passes_the_canary],
    [
        automatic_run_waits,
        automatic_run_ends_before_the_next_starts,
    ],
    [automatic_run_has_failed, new_cluster_gets_the_last_success],
    [check_measures, failed_check_rolls_back],
];

pub(super) fn rollouts_continue_after_an_upgrade() {
    let (mut fleet, prometheus) = (earlier_fleet("runs"), FakePrometheus::start());
    let play = |fleet: &Fleet, half: usize| {
        std::thread::scope(|scope| {
            for halves in APPS {
                let prometheus = &prometheus;
                scope.spawn(move || halves[half](fleet, prometheus));
            }
        });
    };
    play(&fleet, 0);
    upgrade(&mut fleet, &[]);
    for member in MEMBERS {
        fleet.kubectl(member, "label node node-1 pool=new");
        fleet.control("reschedule", member);
    }
    play(&fleet, 1);
    rest(&fleet);
}

fn tenant_rests(fleet: &Fleet, _: &FakePrometheus) {
    for member in MEMBERS {
        fleet.apply(
            member,
            "{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}",
        );
    }
    let app = App::new(fleet, "tenant");
    let spec = format!(
        "resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}], {ROLLING}"
    );
    apply(
        fleet,
        "ResourcePlacement",
        "name: tenant, namespace: tenant",
        &spec,
    );
    app.runs_versions("1 1 1");
    fleet.wait_for_reason("rp tenant -n tenant", "Ready", "ResourceAvailable");
}

fn tenant_changes(fleet: &Fleet, _: &FakePrometheus) {
    App::named(fleet, "tenant").push("2").runs_versions("2 2 2");
}

fn rolling_update_is_blocked(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::new(fleet, "rolling")
        .deploy("")
        .tag("a")
        .place("", ROLLING);
    app.runs_versions("1a 1a 1a");
    app.wait_for("Ready", "ResourceAvailable");
    app.deploy(NEW_POOL).wait_for("Ready", "Unschedulable");
    let pools = app.read(
        &MEMBERS,
        "deploy web",
        "{.spec.template.spec.nodeSelector.pool}",
    );
    assert_eq!(pools.matches("new").count(), 1, "{pools}");
}

fn rolling_update_ends(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::named(fleet, "rolling");
    app.wait_for("Ready", "ResourceAvailable");
    let pools = app.read(
        &MEMBERS,
        "deploy web",
        "{.spec.template.spec.nodeSelector.pool}",
    );
    assert_eq!(pools, "new new new");
}

fn manual_run_waits(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::new(fleet, "manual").tag("a").place("", EXTERNAL);
    app.start_run(0, "plain", "");
    app.has_runs("0/Succeeded");
    app.push("2").tag("b").start_run(1, "approved", "");
    app.has_runs("0/Succeeded 1/Waiting");
    app.push("3").tag("c").wait_for_snapshot(2);
    app.runs_versions("2b 1a 1a");
}

fn manual_run_ends_with_its_own_version(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::named(fleet, "manual");
    app.approve();
    app.has_runs("0/Succeeded 1/Succeeded");
    app.runs_versions("2b 2b 2b");
    app.wait_for("Ready", "RolloutPending");
}

fn canary_is_being_updated(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::new(fleet, "updating")
        .deploy(NEW_POOL)
        .place("", EXTERNAL);
    app.start_run(0, "plain", "");
    app.wait_for("Ready", "Unschedulable");
    app.runs_versions("1 - -");
}

fn run_passes_the_canary(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::named(fleet, "updating");
    app.has_runs("0/Succeeded");
    app.runs_versions("1 1 1");
    app.wait_for("Ready", "ResourceAvailable");
}

fn automatic_run_waits(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::new(fleet, "auto").tag("a");
    app.place("autoRun: {strategyName: approved}", EXTERNAL)
        .has_runs("0/Waiting");
    app.approve();
    app.has_runs("0/Succeeded");
    app.push("2").has_runs("0/Succeeded 1/Waiting");
    app.push("3").wait_for_snapshot(2);
    app.runs_versions("2a 1a 1a");
}

fn automatic_run_ends_before_the_next_starts(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::named(fleet, "auto");
    app.approve();
    app.has_runs("0/Succeeded 1/Succeeded 2/Waiting");
    app.runs_versions("3a 2a 2a");
    app.approve();
    app.has_runs("0/Succeeded 1/Succeeded 2/Succeeded");
    app.runs_versions("3a 3a 3a");
    app.wait_for("AutoRun", "UpToDate");
}

fn place_failed(fleet: &Fleet, members: &[&str]) {
    let class = format!("autoRun: {{strategyName: plain, {ROLLBACK}}}");
    let spec =
        format!("{EXTERNAL}, policy: {{placementType: PickFixed, clusterNames: {members:?}}}");
    App::named(fleet, "failed").place(&class, &spec);
}

fn automatic_run_has_failed(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::new(fleet, "failed").tag("a");
    place_failed(fleet, &MEMBERS[..2]);
    app.has_runs("0/Succeeded");
    app.wait_for("AutoRun", "UpToDate");
    app.tag("bad").has_runs("0/Failed 0/Succeeded");
    app.push("2").has_runs("0/Failed 0/Succeeded 1/Failed");
    app.wait_for("AutoRun", "VersionNotRolledOut");
    app.runs_versions("1a 1a -");
}

fn new_cluster_gets_the_last_success(fleet: &Fleet, _: &FakePrometheus) {
    let app = App::named(fleet, "failed");
    let is_held_back = fleet.condition("crp failed", "VersionNotRolledOut", "status");
    assert_eq!(is_held_back, "True");
    place_failed(fleet, &MEMBERS);
    app.runs_versions("1a 1a 1a");
    app.has_runs("0/Failed 0/Succeeded 1/Failed");
    app.tag("b").runs_versions("2b 2b 2b");
    app.wait_for("AutoRun", "UpToDate");
    app.wait_for("VersionNotRolledOut", "");
}

fn check_measures(fleet: &Fleet, prometheus: &FakePrometheus) {
    prometheus.script("errors", &[Sample::Value("0")]);
    let class = format!(
        "autoRun: {{strategyName: plain, {ROLLBACK}}}, checks: [{{name: errors, stages: [canary], query: errors,
          prometheus: {{url: '{}'}}, max: '1', interval: 1s, passes: 1, maxFailures: 0}}]",
        prometheus.url()
    );
    let app = App::new(fleet, "checked").tag("a").place(&class, EXTERNAL);
    app.has_runs("0/Succeeded");
    app.wait_for("AutoRun", "UpToDate");
    prometheus.script("errors", &[Sample::Empty]);
    app.push("2").has_runs("0/Succeeded 1/Waiting");
    app.runs_versions("2a 1a 1a");
}

fn failed_check_rolls_back(fleet: &Fleet, prometheus: &FakePrometheus) {
    prometheus.script("errors", &[Sample::Value("2")]);
    let app = App::named(fleet, "checked");
    app.has_runs("0/Succeeded 1/Failed");
    app.runs_versions("1a 1a 1a");
    app.wait_for("AutoRun", "VersionNotRolledOut");
}
