//! Which version a cluster runs: what the status says about it, and how a rollback brings an earlier one back. Every
//! placement selects one cluster in push mode and one with an agent.

mod app;
mod index;
mod ready;
mod rollback;
mod slow_agent;

use windlass_tests::agents::Agents;
use windlass_tests::{Fleet, Group, eventually, scenarios};

use crate::fleets;

struct Fixture {
    agents: Agents,
    fleet: Fleet,
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        ready::every_kind_of_placement_becomes_ready,
        ready::bindings_of_earlier_releases_become_ready,
        index::a_version_that_is_not_sent_leaves_the_index,
        index::a_cluster_that_never_ran_a_version_shows_none,
        index::a_status_of_an_earlier_release_is_corrected,
        index::a_silent_agent_keeps_its_index,
        slow_agent::a_late_answer_costs_one_status_write,
        slow_agent::an_agent_that_never_answers_times_out,
        rollback::clusters_get_back_the_overrides_that_they_ran,
        rollback::a_tenants_rollback_keeps_the_administrators_override,
        rollback::each_rollback_goes_further_back,
        rollback::a_changed_label_goes_back,
        rollback::a_lost_override_is_reported_before_anything_changes,
        rollback::a_run_can_only_name_a_run_of_its_own_placement,
        rollback::a_failed_run_goes_back_past_a_version_that_never_ran,
    };
    vec![list.build()]
}

fn set_up() -> Fixture {
    let mut fleet = fleets::with_crds("versions", 2);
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
