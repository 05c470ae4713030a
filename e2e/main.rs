//! Suites that need real control planes. `hack/test` runs them with `WINDLASS_REAL=1`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that can't continue fails"
)]

mod addons;
mod admission;
mod agent_failures;
mod agent_rights;
mod agent_takeover;
mod attacks;
mod authors;
mod bad_week;
mod chart_discover;
mod cli;
mod components;
mod crash;
mod crash_pull;
mod crash_runs;
mod dashboard;
mod deploy;
mod drift;
mod gitops;
mod histories;
mod hub_controllers;
mod kubefleet;
mod member_tokens;
mod networks;
mod pod;
mod real_servers;
mod restored;
mod runtimes;
mod secret_values;
mod simulator;
mod team;
mod two_hubs;
mod updates;

fn main() -> std::process::ExitCode {
    windlass_tests::run_suites([
        addons::tests(),
        admission::tests(),
        agent_failures::tests(),
        agent_takeover::tests(),
        attacks::tests(),
        authors::tests(),
        bad_week::tests(),
        cli::tests(),
        components::tests(),
        crash::tests(),
        crash_pull::tests(),
        crash_runs::tests(),
        dashboard::tests(),
        deploy::tests(),
        chart_discover::tests(),
        drift::tests(),
        // The exceptions are about KubeFleet's agent.
        windlass_tests::pulled(
            drift::tests(),
            &[
                "drift_on_an_object_applied_by_an_agent_is_preserved",
                "every_apply_strategy_is_passed_to_the_agent",
            ],
        ),
        gitops::tests(),
        histories::tests(),
        hub_controllers::tests(),
        agent_rights::tests(),
        kubefleet::tests(),
        member_tokens::tests(),
        networks::tests(),
        pod::tests(),
        real_servers::tests(),
        restored::tests(),
        runtimes::tests(),
        secret_values::tests(),
        simulator::tests(),
        team::tests(),
        two_hubs::tests(),
        updates::tests(),
    ])
}
