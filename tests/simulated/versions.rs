//! Which version a cluster runs: what the status says about it, and how a rollback brings an earlier one back. Every
//! placement selects one cluster in push mode and one with an agent.

mod app;
mod index;
mod ready;
mod rollback;
mod slow_agent;

use windlass_tests::agents::Agents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

struct Fixture {
    agents: Agents,
    fleet: Fleet,
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        ready::every_kind_of_placement_becomes_ready,
        ready::bindings_of_earlier_releases_become_ready,
        index::undelivered_version_does_not_change_the_cluster_index,
        index::cluster_that_never_ran_a_version_has_no_index,
        index::failure_without_a_common_index_shows_only_in_ready_and_the_entry,
        index::binding_status_from_an_earlier_release_is_corrected,
        index::cluster_keeps_its_index_until_its_agent_responds,
        slow_agent::late_agent_response_costs_only_one_status_write,
        slow_agent::an_agent_that_never_answers_times_out,
        rollback::rollback_restores_the_previous_overrides,
        rollback::a_tenants_rollback_keeps_the_administrators_override,
        rollback::each_rollback_restores_the_next_older_version,
        rollback::rollback_restores_the_previous_value_of_a_label_variable,
        rollback::rollback_fails_early_if_an_override_snapshot_is_missing,
        rollback::run_cannot_use_the_overrides_of_another_placement,
        rollback::automatic_rollback_skips_a_version_that_never_ran,
    };
    vec![list.build()]
}

fn set_up() -> Fixture {
    let mut fleet = fleets::in_virtual_time::with_crds("versions", 2);
    fleet.start_hub();
    fleets::join(&fleet, &["member-1"]);
    let applied_works = windlass_api::crd::applied_work().unwrap();
    fleet.apply("member-2", &applied_works.to_string());
    let agents = Agents::start(&fleet);
    agents.apply_on("member-2", &fleet.kubeconfig("member-2"));
    let agent = "{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {name: member-2},
        spec: {identity: {kind: User, name: member-2, apiGroup: rbac.authorization.k8s.io}, heartbeatPeriodSeconds: 600}}";
    fleet.apply("hub", agent);
    eventually("the cluster with the agent has joined", || {
        let joined = "{.status.conditions[?(@.type==\"Joined\")].status}";
        fleet.get("hub", "cluster member-2", joined) == "True"
    });
    Fixture { agents, fleet }
}
