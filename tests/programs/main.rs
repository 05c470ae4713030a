//! Suites on simulated clusters that need other programs, such as Helm or kubectl, from `hack/fleet`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that can't continue fails"
)]

mod addon_charts;
mod addon_crds;
mod addon_gates;
mod addon_namespaces;
mod addon_removals;
mod addon_repositories;
mod chart;
mod checks_prometheus;
mod components_helm;
mod kubectl_files;
mod pages;
mod plan;
mod pull;
mod runs_cli;
mod runtimes_placed;
mod site;
mod upgrade;

fn main() -> std::process::ExitCode {
    windlass_tests::run_suites([
        addon_charts::tests(),
        addon_crds::tests(),
        addon_gates::tests(),
        addon_namespaces::tests(),
        addon_removals::tests(),
        addon_repositories::tests(),
        chart::tests(),
        checks_prometheus::tests(),
        components_helm::tests(),
        kubectl_files::tests(),
        pages::tests(),
        plan::tests(),
        pull::tests(),
        runs_cli::tests(),
        runtimes_placed::tests(),
        site::tests(),
        upgrade::tests(),
    ])
}
