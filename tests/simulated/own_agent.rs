//! Our own agent: what a hub can't do to it by accident, what it costs, and that its statuses equal those of push mode.

mod costs;
mod parity;
mod pauses;
mod protocol;
mod safety;

use windlass_tests::{Fleet, Group, fleets, scenarios};

const MEMBER: &str = "member-1";
const WORKS: &str = "-n fleet-member-member-1";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        costs::change_costs_one_write_per_work_and_rest_costs_none,
        costs::restarts_of_hub_and_agent_write_nothing,
        costs::stored_bytes_follow_the_objects_on_the_hub,
        costs::expected_bytes_include_works_before_they_are_written,
        costs::held_deletion_causes_no_further_writes,
        pauses::changed_settings_pause_repairs_while_an_override_fails,
        pauses::protection_reaches_the_agent_and_a_deletion_ends_repairs,
        protocol::agent_with_another_protocol_pauses_its_cluster_until_it_is_replaced,
        protocol::new_policy_leaves_an_app_available_on_a_cluster_with_another_protocol,
        protocol::order_with_another_protocol_changes_nothing,
        safety::deleted_works_delete_nothing,
        safety::deleted_member_namespace_deletes_nothing,
        safety::colliding_placements_keep_their_objects_when_their_works_swap_names,
        safety::edited_work_is_not_applied,
        safety::lost_rights_delete_nothing_and_drift_is_still_repaired,
        safety::drift_is_repaired_without_the_hub_even_after_a_restart,
        safety::copy_does_not_bring_back_a_deleted_applied_work,
        safety::removal_waits_for_a_running_hub,
        safety::object_deleted_on_hub_and_member_at_once_stays_deleted,
        safety::restored_hub_does_not_downgrade_or_delete,
    };
    let alone = scenarios! {
        protocol::deleted_cluster_with_another_protocol_leaves_once_its_agent_is_replaced,
    };
    vec![list.build(), alone.build(), parity::tests()]
}

fn set_up() -> Fleet {
    fleet_with_agent("own-agent")
}

fn fleet_with_agent(name: &str) -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds(name, 1);
    fleet.start_hub();
    fleet.join_pull(MEMBER, &[]);
    fleet
}

/// Sets the key `a` of the ConfigMap `c`.
fn set(fleet: &Fleet, plane: &str, namespace: &str, value: &str) {
    let patch = format!(r#"{{"data":{{"a":"{value}"}}}}"#);
    fleet.kubectl(
        plane,
        &format!("patch cm c -n {namespace} --type=merge -p {patch}"),
    );
}

fn value(fleet: &Fleet, namespace: &str) -> String {
    fleet.get(MEMBER, &format!("cm c -n {namespace}"), "{.data.a}")
}

/// Changes the ConfigMap on the hub, and waits until the placement reports it as available.
fn roll_out(fleet: &Fleet, name: &str, new: &str) {
    set(fleet, "hub", name, new);
    windlass_tests::eventually(&format!("{name} has the value {new}"), || {
        value(fleet, name) == new
    });
    drop(fleet.settled(|_| true));
}
