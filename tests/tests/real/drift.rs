//! Drift and differences: every apply strategy, ignored fields, Jobs that run once, and the commands that show them.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod agent;
mod app;
mod ignored;
mod jobs;
mod kept;
mod matrix;
mod page;
mod reports;

use windlass_tests::Fleet;

#[test]
fn drift_and_differences() {
    let mut fleet = Fleet::real("drift", 3);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    fleet.start_hub();
    for member in page::MEMBERS {
        fleet.join(member);
    }
    page::an_existing_app_is_taken_over(&fleet);
    page::drifted_clusters_are_updated_in_turn(&fleet);
    reports::report_diff_follows_the_cluster_and_writes_nothing(&fleet);
    reports::long_lists_are_cut(&fleet);
    reports::a_rejected_dry_run_still_reports(&fleet);
    reports::a_switch_to_report_diff_leaves_everything(&fleet);
    kept::drift_stays_until_it_is_undone_or_replaced(&fleet);
    kept::an_undone_rollout_is_drift(&fleet);
    kept::what_the_server_rewrites_is_no_drift(&fleet);
    kept::subtle_edits_are_noticed(&fleet);
    kept::drift_outlasts_a_failed_dry_run(&fleet);
    ignored::ignored_fields_are_left_to_the_cluster(&fleet);
    ignored::an_autoscaler_causes_no_drift(&fleet);
    jobs::a_job_runs_once(&mut fleet);
    reports::a_restart_keeps_the_times_and_then_rests(&mut fleet);
    agent::drift_from_the_time_of_an_agent_stays(&fleet);
    matrix::push(&fleet);
    agent::pull(&fleet);
}
