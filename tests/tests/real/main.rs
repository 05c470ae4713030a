//! Suites that need a real API server. `hack/test` runs them with `WINDLASS_REAL=1`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that can't continue fails"
)]

mod addons;
mod admission;
mod attacks;
mod cli;
mod components;
mod crash;
mod crash_pull;
mod crash_runs;
mod dashboard;
mod deploy;
mod drift;
mod histories;
mod hub_controllers;
mod kubefleet;
mod networks;
mod pod;
mod real_servers;
mod restored;
mod runtimes;
mod simulator;
mod two_hubs;

fn main() -> std::process::ExitCode {
    windlass_tests::run_suites([
        addons::tests(),
        admission::tests(),
        attacks::tests(),
        cli::tests(),
        components::tests(),
        crash::tests(),
        crash_pull::tests(),
        crash_runs::tests(),
        dashboard::tests(),
        deploy::tests(),
        drift::tests(),
        histories::tests(),
        hub_controllers::tests(),
        kubefleet::tests(),
        networks::tests(),
        pod::tests(),
        real_servers::tests(),
        restored::tests(),
        runtimes::tests(),
        simulator::tests(),
        two_hubs::tests(),
    ])
}
