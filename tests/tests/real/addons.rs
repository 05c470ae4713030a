//! Addons on a hub and two members. The real Helm packs and renders the charts.
#![allow(
    clippy::disallowed_methods,
    reason = "the suite prints how long steps take"
)]

mod bed;
mod bounds;
mod deaths;
mod demo;
mod late;
mod outage;
mod pull;
mod restored;
mod trouble;
mod versions;

use windlass_tests::{Group, scenarios};

use self::bed::Bed;

pub(crate) fn tests() -> Vec<Group> {
    let scenarios = scenarios! { Bed::up;
        demo::a_chart_of_helm_create_is_placed,
        demo::a_tenant_may_place_no_roles,
        demo::changes_roll_within_the_strategy after [a_chart_of_helm_create_is_placed],
        versions::policies_decide_about_newer_versions,
        versions::random_values_roll_nothing_by_themselves,
        trouble::an_endless_render_is_reported_as_reconciling,
        trouble::bad_values_leave_what_runs,
        trouble::an_endless_render_ends_at_the_time_limit after [an_endless_render_is_reported_as_reconciling],
        late::what_takes_too_long_says_so_and_goes_on,
        bounds::a_placement_of_the_users_own,
        bounds::two_addons_share_a_namespace,
        bounds::what_is_not_its_own_is_left_alone,
        bounds::edited_envelopes_are_restored,
        bounds::a_lost_status_takes_nothing_away,
        restored::what_runs_is_recognised,
        pull::an_agent_gets_it_too,
        outage::what_runs_is_mended_meanwhile,
        outage::a_repository_that_hangs_holds_up_its_own_alone,
        outage::a_stale_catalogue_disturbs_nothing,
        demo::nothing_moves_without_a_reason after [a_chart_of_helm_create_is_placed],
        outage::deletion_needs_no_repository after [a_stale_catalogue_disturbs_nothing],
        trouble::without_helm_it_says_so,
        deaths::no_death_mixes_two_renders,
        restored::a_deleted_kind_takes_nothing_along,
    };
    vec![scenarios.build()]
}
