//! The suites that also run with our agent on every member.
//!
//! A suite is listed if its result depends on what the agent applies, deletes or reports. The planner sees only bindings,
//! which are the same in both modes (`own_agent::parity`), so suites about its decisions have no twin.

use windlass_tests::{Group, pulled};

pub(crate) fn tests() -> Vec<Group> {
    let suites = [
        pulled(crate::availability::tests(), &[]),
        pulled(crate::bad_input::tests(), &[]),
        pulled(crate::bake::tests(), &[]),
        pulled(crate::causes::tests(), &[]),
        pulled(crate::config_changes::tests(), &[]),
        // `agent` is about KubeFleet's agent.
        pulled(crate::deletions::tests(), &["agent"]),
        pulled(crate::failover::tests(), &[]),
        pulled(
            crate::first_status::tests(),
            &["kubefleets_agent_waits_for_the_period"],
        ),
        pulled(crate::fleet::tests(), &[]),
        pulled(crate::forward_only::tests(), &[]),
        pulled(crate::going_back::tests(), &[]),
        pulled(crate::health::tests(), &[]),
        pulled(crate::health_rules::tests(), &[]),
        pulled(
            crate::hooks::tests(),
            &["kubefleets_agent_gets_no_hooks_and_keeps_generated_values"],
        ),
        pulled(crate::images::tests(), &[]),
        pulled(crate::jobs::tests(), &[]),
        pulled(crate::lifecycle::tests(), &[]),
        pulled(crate::matching::tests(), &[]),
        pulled(crate::member::tests(), &[]),
        pulled(crate::namespaced::tests(), &[]),
        pulled(crate::operators::tests(), &[]),
        pulled(crate::overrides::tests(), &[]),
        pulled(crate::place::tests(), &[]),
        pulled(crate::pods::tests(), &[]),
        pulled(crate::protect::tests(), &[]),
        // An agent keeps repairing drift while no hub runs. `mixed` and `rebuilt` choose their own modes.
        pulled(
            crate::recover::tests(),
            &[
                "restarted_hub_does_not_reapply_a_terminating_placement",
                "mixed",
            ],
        ),
        pulled(crate::relabelled::tests(), &[]),
        pulled(crate::removal_order::tests(), &[]),
        pulled(crate::remove::tests(), &[]),
        pulled(crate::renamed::tests(), &[]),
        pulled(crate::restore::tests(), &["rebuilt"]),
        pulled(crate::retention::tests(), &["kubefleet"]),
        pulled(crate::retention_views::tests(), &[]),
        pulled(crate::rollout::tests(), &[]),
        pulled(crate::running_copies::tests(), &[]),
        pulled(
            crate::services::tests(),
            &["manifests_decide_with_kubefleets_agent"],
        ),
        pulled(crate::serving::tests(), &[]),
        pulled(crate::stuck::tests(), &[]),
        pulled(crate::takeovers::tests(), &[]),
        pulled(crate::tenants::tests(), &[]),
        pulled(
            crate::tool_marks::tests(),
            &["kubefleets_agent_gets_keep_marks_and_no_tracking_marks"],
        ),
        pulled(crate::versions::tests(), &[]),
        pulled(crate::webhooks::tests(), &[]),
    ];
    suites.into_iter().flatten().collect()
}
