//! Drift and differences: every apply strategy, ignored fields, Jobs that run once, and the commands that show them.

mod agent;
pub(crate) mod app;
mod ignored;
mod jobs;
mod kept;
mod matrix;
mod page;
mod reports;
mod strategies;

use windlass_tests::{Fleet, Group, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            page::an_existing_app_is_taken_over,
            page::drifted_clusters_are_updated_in_turn after [an_existing_app_is_taken_over],
            reports::report_diff_follows_the_cluster_and_writes_nothing after [an_existing_app_is_taken_over],
            reports::long_lists_are_cut,
            reports::a_rejected_dry_run_still_reports,
            reports::a_switch_to_report_diff_leaves_everything,
            kept::drift_stays_until_it_is_undone_or_replaced,
            kept::an_undone_rollout_is_drift,
            kept::what_the_server_rewrites_is_no_drift,
            kept::subtle_edits_are_noticed,
            kept::drift_outlasts_a_failed_dry_run,
            ignored::ignored_fields_are_left_to_the_cluster,
            ignored::an_autoscaler_causes_no_drift,
            jobs::a_job_runs_once,
            strategies::a_workload_is_available_when_its_strategy_is_done,
            reports::a_restart_keeps_the_times_and_then_rests after [long_lists_are_cut, an_undone_rollout_is_drift],
            agent::drift_from_the_time_of_an_agent_stays,
            matrix::the_hub_follows_every_strategy,
            agent::every_strategy_reaches_the_agent,
        }.build(),
    ]
}

fn set_up() -> Fleet {
    let mut fleet = Fleet::real("drift", 3);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    fleet.start_hub();
    for member in page::MEMBERS {
        fleet.join(member);
    }
    fleet
}
