//! When objects on a cluster are deleted, and when they stay (docs/reference/deletion.md). Each scenario has its own
//! Namespace.

pub(crate) mod agent;
pub(crate) mod app;
mod hand_over;
mod staying;

use windlass_tests::{Fleet, Group, fleets, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    let push = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("deletions", &["member-1"]) };
        hand_over::a_renamed_placement_keeps_its_objects,
        hand_over::placement_renamed_while_the_hub_is_down_keeps_its_objects,
        hand_over::a_split_placement_keeps_its_objects,
        hand_over::objects_swapped_between_placements_are_not_recreated,
        hand_over::objects_survive_until_their_new_placement_rolls_out,
        hand_over::a_shared_namespace_is_deleted_with_the_last_placement,
        hand_over::policy_typo_fixed_during_a_cluster_outage_deletes_nothing,
        hand_over::deleting_an_orphan_hands_selected_objects_to_their_placement,
        staying::stateful_set_pvc_blocks_neither_eviction_nor_rescheduling,
        staying::pvc_and_deployment_recreated_on_the_hub_are_not_replaced,
        staying::override_expands_a_bound_pvc_in_place,
        staying::old_objects_stay_while_the_cluster_refuses_the_new_ones,
        staying::a_config_map_stays_until_the_new_workload_is_available,
        staying::cascade_orphan_leaves_the_app_running,
        staying::pvc_with_an_external_owner_blocks_namespace_deletion,
        staying::an_object_on_a_later_page_blocks_namespace_deletion,
        staying::a_kind_that_cannot_be_listed_blocks_namespace_deletion,
        staying::a_config_map_stays_while_a_workload_keeps_its_drift,
        staying::annotated_objects_outlive_their_placement,
        staying::full_protection_blocks_deletions_by_envelopes_and_overrides,
        staying::deletions_are_logged_and_pvc_deletion_emits_an_event,
    };
    vec![push.build(), agent::tests()]
}
