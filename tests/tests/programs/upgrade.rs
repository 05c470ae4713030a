//! The hub and the agent of an earlier release set up a fleet, and this hub takes over. `hack/earlier-binary` names
//! that release. Each scenario has its own fleet, in which member-2 keeps the earlier agent.

mod addons;
mod agent;
mod app;
mod baseline;
mod chart_crds;
mod failovers;
mod marks;
mod runs;

use windlass_tests::{Fleet, Group, eventually, programs, scenarios};

use self::app::App;
use self::baseline::Baseline;

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
const PULLED: &str = "member-2";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        runs::rollouts_continue_after_an_upgrade,
        failovers::failovers_continue_after_an_upgrade_during_the_outage,
        failovers::apps_return_after_an_upgrade_during_the_recovery,
        marks::tracking_marks_leave_with_the_next_version,
        addons::addon_gets_the_new_helm_and_api_versions_with_its_next_change,
        addons::addon_that_was_refused_for_its_namespaces_waits_for_its_next_change,
        chart_crds::crds_of_an_earlier_render_are_a_minimum,
        agent::earlier_agent_places_changes_repairs_and_removes,
        agent::earlier_agent_keeps_its_version_while_the_next_has_hooks,
        agent::value_that_needs_a_restart_waits_for_the_upgrade_of_the_agent,
        agent::large_app_is_packed_only_if_hub_and_agent_are_of_this_release,
        agent::plain_works_of_an_earlier_agent_are_expected_at_their_full_size,
    };
    vec![list.build()]
}

/// A fleet that only the earlier release has touched. member-1 is the stage `canary`, and the others are `prod`.
fn earlier_fleet(name: &str) -> Fleet {
    let mut fleet = Fleet::up(&format!("upgrade-{name}"), MEMBERS.len());
    fleet.use_binary(programs::earlier_binary());
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    for (member, stage) in MEMBERS.into_iter().zip(["canary", "prod", "prod"]) {
        match member {
            PULLED => fleet.join_pull(member, &[]),
            _ => fleet.join(member),
        }
        let patch = format!(
            r#"{{"metadata":{{"labels":{{"stage":"{stage}"}}}},"spec":{{"heartbeatPeriodSeconds":1}}}}"#
        );
        fleet.kubectl(
            "hub",
            &format!("patch cluster {member} --type merge -p {patch}"),
        );
        app::wait_for(
            &fleet,
            &format!("cluster {member}"),
            "Healthy",
            "MemberClusterHealthy",
        );
    }
    let canary = "{name: canary, labelSelector: {matchLabels: {stage: canary}}}";
    let prod = "name: prod, labelSelector: {matchLabels: {stage: prod}}, maxConcurrency: 2";
    for (name, tasks) in [("plain", "[]"), ("approved", "[{type: Approval}]")] {
        let spec = format!("stages: [{canary}, {{{prod}, beforeStageTasks: {tasks}}}]");
        app::apply(
            &fleet,
            "ClusterStagedUpdateStrategy",
            &format!("name: {name}"),
            &spec,
        );
    }
    fleet
}

/// Replaces the hub, and checks that this alone changes nothing. The members in `stopped` don't answer.
fn upgrade(fleet: &mut Fleet, stopped: &[&str]) {
    upgrade_with(fleet, stopped, &[]);
}

fn upgrade_with(fleet: &mut Fleet, stopped: &[&str], flags: &[&str]) {
    let answering = Vec::from_iter(MEMBERS.into_iter().filter(|it| !stopped.contains(it)));
    rest(fleet);
    let before = Baseline::of(fleet, &answering);
    fleet.kill_hub();
    fleet.use_binary(windlass_tests::binary());
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub_with(flags);
    // The hub has queued everything that it found before it sees this app.
    let probe = App::new(fleet, baseline::PROBE).place(
        "",
        &format!("policy: {{placementType: PickFixed, clusterNames: {answering:?}}}"),
    );
    probe.wait_for("Ready", "ResourceAvailable");
    for member in stopped {
        let series = format!("windlass_member_healthy{{cluster=\"{member}\"}} 0");
        eventually("the hub has seen the outage", || {
            fleet.metrics().contains(&series)
        });
    }
    rest(fleet);
    before.assert_same(&Baseline::of(fleet, &answering));
}

/// Waits until only heartbeats and measurements are written.
fn rest(fleet: &Fleet) {
    drop(fleet.settled(|line| {
        !line.contains("memberclusters/status") && !line.contains("metricchecks/status")
    }));
}
