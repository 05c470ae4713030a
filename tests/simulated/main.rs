//! Suites that need only Rust. They run on simulated clusters, or on real ones with `WINDLASS_REAL=1`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that can't continue fails"
)]

mod agent_process;
mod architecture;
mod authored;
mod availability;
mod bad_input;
mod bake;
mod brake;
mod causes;
mod checks;
mod choice;
mod classes;
mod cluster_status;
mod clusters;
mod commands;
mod config_changes;
mod credentials;
mod deletions;
mod discover;
mod division;
mod drain;
mod empty_policy;
mod empty_selection;
mod evictions;
mod failover;
mod first_status;
mod fleet;
mod forward_only;
mod gates_cli;
mod going_back;
mod health;
mod health_rules;
mod hooks;
mod images;
mod installed;
mod jobs;
mod join_pull;
mod last_copy;
mod lifecycle;
mod local_dashboard;
mod log;
mod matching;
mod member;
mod messages;
mod moving;
mod namespaced;
mod notifications;
mod observe;
mod operators;
mod override_admission;
mod overrides;
mod own_agent;
mod place;
mod pods;
mod protect;
mod pulled;
mod rebalance;
mod recover;
mod relabelled;
mod releases;
mod removal_order;
mod remove;
mod renamed;
mod replicas;
mod restore;
mod retention;
mod retention_views;
mod rollout;
mod running_copies;
mod runs;
mod safety_settings;
mod screens;
mod secret_values;
mod services;
mod serving;
mod stuck;
mod syncs;
mod takeovers;
mod tenants;
mod tool_marks;
mod tool_objects;
mod version_diff;
mod version_names;
mod versions;
mod waits;
mod webhooks;

fn main() -> std::process::ExitCode {
    windlass_tests::run_suites([
        agent_process::tests(),
        architecture::tests(),
        authored::tests(),
        availability::tests(),
        bad_input::tests(),
        bake::tests(),
        brake::tests(),
        causes::tests(),
        checks::tests(),
        choice::tests(),
        classes::tests(),
        cluster_status::tests(),
        clusters::tests(),
        commands::tests(),
        config_changes::tests(),
        config_changes::kubefleet_tests(),
        deletions::tests(),
        credentials::tests(),
        local_dashboard::tests(),
        discover::tests(),
        division::tests(),
        drain::tests(),
        empty_policy::tests(),
        empty_selection::tests(),
        evictions::tests(),
        failover::tests(),
        first_status::tests(),
        fleet::tests(),
        forward_only::tests(),
        gates_cli::tests(),
        going_back::tests(),
        health::tests(),
        health_rules::tests(),
        hooks::tests(),
        images::tests(),
        installed::tests(),
        jobs::tests(),
        join_pull::tests(),
        last_copy::tests(),
        lifecycle::tests(),
        log::tests(),
        matching::tests(),
        member::tests(),
        messages::tests(),
        namespaced::tests(),
        notifications::tests(),
        observe::tests(),
        operators::tests(),
        override_admission::tests(),
        overrides::tests(),
        own_agent::tests(),
        place::tests(),
        pods::tests(),
        protect::tests(),
        pulled::tests(),
        rebalance::tests(),
        recover::tests(),
        releases::tests(),
        renamed::tests(),
        replicas::tests(),
        removal_order::tests(),
        relabelled::tests(),
        remove::tests(),
        restore::tests(),
        retention::tests(),
        retention_views::tests(),
        rollout::tests(),
        running_copies::tests(),
        runs::tests(),
        safety_settings::tests(),
        screens::tests(),
        secret_values::tests(),
        services::tests(),
        serving::tests(),
        stuck::tests(),
        syncs::tests(),
        takeovers::tests(),
        tenants::tests(),
        tool_marks::tests(),
        tool_objects::tests(),
        version_diff::tests(),
        version_names::tests(),
        versions::tests(),
        waits::tests(),
        webhooks::tests(),
    ])
}
