//! When objects on a cluster are deleted, and when they stay (docs/end-a-placement.md). Each scenario has its own
//! Namespace.

mod agent;
mod app;
mod hand_over;
mod staying;

use windlass_tests::{Fleet, Group, scenarios};

use crate::fleets;

pub(crate) fn tests() -> Vec<Group> {
    let push = scenarios! { || -> Fleet { fleets::joined("deletions", &["member-1"]) };
        hand_over::a_renamed_placement_keeps_its_objects,
        hand_over::a_placement_that_is_renamed_while_the_hub_is_down_keeps_its_objects,
        hand_over::a_split_placement_keeps_its_objects,
        hand_over::two_placements_swap_objects,
        hand_over::objects_wait_for_the_first_run_of_their_new_placement,
        hand_over::a_shared_namespace_is_deleted_with_the_last_placement,
        hand_over::a_typo_that_is_corrected_while_the_cluster_is_away_deletes_nothing,
        hand_over::deleting_an_orphan_hands_over_what_a_placement_wants,
        staying::the_claim_of_a_stateful_set_blocks_neither_a_drain_nor_the_return,
        staying::a_new_uid_on_the_hub_recreates_nothing,
        staying::a_bound_claim_grows_through_an_override,
        staying::old_objects_stay_while_the_cluster_refuses_the_new_ones,
        staying::a_config_map_stays_until_the_new_workload_is_available,
        staying::cascade_orphan_leaves_the_app,
        staying::a_claim_with_an_owner_outside_keeps_its_namespace,
        staying::annotated_objects_outlive_their_placement,
        staying::full_protection_holds_envelopes_and_overrides,
        staying::a_deleted_claim_is_logged_and_gets_an_event,
    };
    vec![push.build(), agent::tests()]
}
