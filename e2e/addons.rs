//! Addons on a hub and two members. The real Helm packs and renders the charts.
#![allow(
    clippy::disallowed_methods,
    reason = "the suite prints how long steps take"
)]

mod bed;
mod bounds;
mod capabilities;
mod deaths;
mod demo;
mod late;
mod outage;
mod pull;
mod restored;
mod trouble;
mod versions;

use windlass_tests::{Fleet, Group, scenarios};

use self::bed::Bed;

pub(crate) fn tests() -> Vec<Group> {
    let objects = scenarios! { || Bed::up(Fleet::up);
        demo::chart_generated_by_helm_create_is_placed,
        demo::envelope_gains_no_trust_by_imitating_an_addon,
        demo::value_changes_roll_out_within_max_unavailable after [chart_generated_by_helm_create_is_placed],
        capabilities::chart_sees_the_api_versions_that_helm_install_would,
        late::addon_reports_a_timeout_and_still_becomes_ready,
        bounds::addon_can_use_a_placement_created_by_the_user,
        bounds::two_addons_share_a_namespace,
        bounds::addon_leaves_foreign_namespaces_and_objects_alone,
        bounds::edited_envelopes_are_restored,
        bounds::losing_the_addon_status_deletes_nothing_on_members,
        restored::restoring_an_addon_changes_nothing_on_members,
        pull::addon_reaches_a_cluster_with_an_agent,
        demo::repository_sync_and_hub_restart_cause_no_rollout after [chart_generated_by_helm_create_is_placed],
        restored::deleting_the_addon_crd_leaves_objects_running,
    };
    // These depend on Helm, the repository and the hub, but not on the API servers.
    let renders = scenarios! { || Bed::up(Fleet::simulated);
        versions::update_policy_controls_upgrades_to_newer_chart_versions,
        versions::chart_with_random_values_causes_no_spurious_rollout,
        trouble::an_endless_render_is_reported_as_reconciling,
        trouble::invalid_values_leave_the_running_version_in_place,
        trouble::an_endless_render_ends_at_the_time_limit after [an_endless_render_is_reported_as_reconciling],
        outage::deleted_envelope_is_restored_during_a_repository_outage,
        outage::hanging_repository_blocks_only_its_own_addons,
        outage::repository_outage_does_not_affect_running_addons,
        outage::addon_can_be_deleted_after_its_repository after [repository_outage_does_not_affect_running_addons],
        trouble::missing_helm_error_names_the_flag,
        deaths::hub_crash_never_mixes_two_renders_in_a_snapshot,
    };
    vec![objects.build(), renders.build()]
}
