//! The hub and the agent of the last release set up a fleet, and this hub takes over. `hack/lib/earlier-binary` names that
//! release. Each scenario has its own fleet, in which member-2 has an agent.

mod addons;
mod agent;
mod failovers;
mod runs;
mod way_back;

use windlass_tests::upgrades::{Baseline, MEMBERS, PULLED, probe, rest, set_up_stages};
use windlass_tests::{Fleet, Group, eventually, fleets, programs, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        runs::rollouts_continue_after_an_upgrade,
        failovers::failovers_continue_after_an_upgrade_during_the_outage,
        failovers::apps_return_after_an_upgrade_during_the_recovery,
        agent::earlier_agent_keeps_its_apps_until_it_is_upgraded,
        agent::new_agent_works_under_the_earlier_hub_and_through_its_upgrade,
        way_back::restored_etcd_snapshot_deletes_nothing,
        way_back::restored_objects_delete_nothing,
        addons::addon_of_each_release_keeps_its_password_through_a_change_and_a_rollback,
    };
    vec![list.build()]
}

/// A fleet that only the earlier release has touched. It has a backup of the hub from before the first join.
fn earlier_fleet(name: &str) -> Fleet {
    let mut fleet = Fleet::simulated(&format!("upgrade-{name}"), MEMBERS.len());
    fleet.use_binary(programs::earlier_binary());
    let mut fleet = fleets::install_crds(fleet);
    fleet.start_hub();
    fleet.control("backup", "hub");
    for member in MEMBERS {
        match member {
            PULLED => fleet.join_pull(member, &[]),
            _ => fleet.join(member),
        }
    }
    set_up_stages(&fleet);
    for member in MEMBERS {
        let cluster = format!("cluster {member}");
        fleet.wait_for_reason(&cluster, "Healthy", "MemberClusterHealthy");
    }
    fleet
}

fn upgrade_agent(fleet: &mut Fleet) {
    fleet.use_binary(windlass_tests::binary());
    fleet.join_pull(PULLED, &[]);
    fleet.start_agent(PULLED);
    eventually("the new agent has reported", || {
        let report = fleet.get("hub", &format!("cluster {PULLED}"), "{.status.agentStatus}");
        report.contains("follows references")
    });
}

fn replace_hub(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.use_binary(windlass_tests::binary());
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
}

/// Replaces the agent and then the hub, and checks that the new hub changes nothing. The members in `stopped` don't
/// answer.
fn upgrade(fleet: &mut Fleet, stopped: &[&str]) {
    upgrade_agent(fleet);
    let answering = Vec::from_iter(MEMBERS.into_iter().filter(|it| !stopped.contains(it)));
    let baseline = |fleet: &Fleet| Baseline::of_members(fleet, &answering).with_progress(fleet);
    rest(fleet);
    let before = baseline(fleet);
    replace_hub(fleet);
    probe(fleet, &answering);
    for member in stopped {
        let series = format!("windlass_member_healthy{{cluster=\"{member}\"}} 0");
        eventually("the hub has seen the outage", || {
            fleet.metrics().contains(&series)
        });
    }
    rest(fleet);
    before.assert_same(&baseline(fleet));
}
