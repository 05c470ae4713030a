//! The CRDs and custom resources of charts, in push mode and with our agent.

mod crds;
mod scopes;

use windlass_tests::{Group, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    let crds = scenarios! { crds::up;
        crds::newer_crd_of_somebody_else_stays_as_it_is,
        crds::status_says_what_the_crd_of_somebody_else_lacks,
        crds::own_crd_follows_the_chart_only_forward,
        crds::crd_that_drops_a_stored_version_waits_for_the_advised_steps,
        crds::field_that_somebody_adds_to_an_own_crd_is_never_removed,
        crds::resource_in_a_version_that_the_kept_crd_lacks_names_the_cause,
        crds::addons_with_different_forms_of_a_crd_both_become_ready,
        crds::kept_crd_is_read_once,
    };
    let pulled = scenarios! { crds::up_without_our_agent;
        crds::kubefleets_agent_gets_no_older_crd_and_takes_over_only_equal_objects,
    };
    let scopes = scenarios! { scopes::up;
        scopes::object_stays_when_the_chart_drops_its_crd,
        scopes::cluster_scoped_object_is_applied_handed_over_and_pruned,
        scopes::envelope_of_a_tenant_reaches_no_cluster_scoped_object,
    };
    vec![crds.build(), pulled.build(), scopes.build()]
}
