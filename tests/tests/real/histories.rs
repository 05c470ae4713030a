//! A cluster ends up with the manifest, whatever it had before and whoever has edited it.

mod cases;
mod property;
mod variants;

use windlass_tests::programs::mutating_policies;
use windlass_tests::{Fleet, Group, scenarios};

use crate::drift::app::MEMBER;

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            cases::a_takeover_removes_only_what_is_in_the_way,
            cases::a_key_that_leaves_string_data_is_removed,
            cases::controllers_fill_in_placeholders,
            cases::aks_may_add_to_the_selectors_of_webhooks,
            cases::a_stamp_is_no_difference,
            cases::ignore_rules_work_or_are_reported,
            property::every_history_ends_with_the_manifest,
        }
        .build(),
    ]
}

fn set_up() -> Fleet {
    let mut fleet = Fleet::real_with("histories", 1, &[mutating_policies().variable]);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    fleet.start_hub();
    fleet.join(MEMBER);
    fleet
}
