//! Small charts with the features of common add-ons, rendered by the real Helm.

pub(crate) mod bed;
mod generated;
mod helms;
mod installs;
mod variants;

use windlass_tests::{Group, scenarios};

use self::bed::Bed;

pub(crate) fn tests() -> Vec<Group> {
    let scenarios = scenarios! { Bed::up;
        generated::password_survives_changes_versions_and_a_rollback,
        generated::new_value_restarts_its_reader_and_a_kept_password_does_not,
        generated::takeover_keeps_the_clusters_own_values_together,
        generated::cluster_whose_certificates_would_not_match_is_held,
        generated::value_that_only_an_install_generates_stays,
        generated::value_that_the_chart_does_not_keep_differs_per_cluster_and_per_render,
        generated::setting_beside_a_password_can_change,
        generated::overridden_objects_get_each_clusters_password,
        generated::status_hides_a_copy_of_a_password,
        generated::password_stays_with_the_data_when_a_tool_deletes_the_addon,
        generated::rotation_replaces_a_value_once,
        generated::hub_that_has_lost_everything_keeps_the_clusters_values,
        generated::secret_of_an_install_hook_matches_its_webhook,
        installs::hooks_are_skipped_and_reported_until_the_addon_runs_them,
        installs::addon_is_not_ready_while_its_tool_syncs,
        installs::addon_can_live_in_kube_system,
        installs::addons_share_or_skip_a_crd,
        installs::schema_is_checked_without_leaving_the_chart,
        installs::deletion_returns_when_the_objects_are_gone,
        installs::deletion_waits_for_finalizers,
        installs::deletion_does_not_wait_for_a_protected_placement,
        installs::addon_names_its_bake_time,
        installs::change_of_an_addon_is_previewed,
        variants::rules_and_variables_give_each_cluster_its_values,
        variants::one_clusters_problem_stays_there,
        variants::value_that_the_chart_rejects_holds_only_its_cluster,
        variants::claim_stays_when_a_label_selects_a_variant_without_it,
        variants::setting_beside_a_password_follows_a_variable_and_a_variant,
        variants::rollback_restores_each_clusters_values,
    };
    let large = scenarios! { Bed::up_large; variants::helm_runs_per_variant_and_not_per_cluster, };
    let once = scenarios! { || Bed::with_charts("addon-charts-once", |_| generated::charts());
        generated::chart_is_rendered_for_a_cluster_only_once,
        generated::clusters_keep_their_values_through_a_restore_of_the_hub,
        generated::clusters_keep_their_values_if_the_hub_loses_its_copies,
    };
    let kubefleet = scenarios! { Bed::up_in_kubefleets_form;
        installs::addon_waits_for_the_first_status_of_a_custom_resource,
    };
    let helms = scenarios! { helms::bed;
        helms::value_that_the_chart_no_longer_looks_up_stays_until_it_is_rotated,
        helms::value_that_a_namespace_or_a_skipped_hook_would_keep_stays,
        helms::chart_whose_crds_the_hub_cannot_read_is_refused,
        helms::render_that_cannot_keep_a_value_is_refused,
        helms::another_helm_applies_only_at_the_next_change,
        helms::values_stay_in_any_kind_with_either_helm,
    };
    vec![
        scenarios.build(),
        helms.build(),
        large.build(),
        once.build(),
        kubefleet.build(),
    ]
}
