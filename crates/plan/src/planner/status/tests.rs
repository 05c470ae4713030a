use windlass_api::binding::BindingState;
use windlass_api::placement::{RolloutStrategy, RolloutStrategyType};

use super::*;

fn binding(cluster: &str, snapshot: &str, state: BindingState) -> Arc<Binding> {
    let mut binding = Binding::default();
    binding.metadata.name = Some(format!("p-{cluster}"));
    binding.spec.target_cluster = cluster.to_owned();
    binding.spec.resource_snapshot_name = snapshot.to_owned();
    binding.spec.scheduling_policy_snapshot_name = "p-1".to_owned();
    binding.spec.state = state;
    Arc::new(binding)
}

#[test]
fn external_strategy_mentions_but_does_not_count_deselected_clusters() {
    let bindings = [
        binding("a", "p-1-snapshot", BindingState::Bound),
        binding("b", "p-0-snapshot", BindingState::Unscheduled),
    ];
    assert_eq!(
        snapshots_in_use(&bindings, Some("p-1")),
        BTreeSet::from(["p-1-snapshot"])
    );
    let mut placement = Placement::new("p", Default::default());
    let notes_of = |placement: &Placement| {
        let observed = ObservedState {
            bindings: bindings.to_vec(),
            ..ObservedState::of(Arc::new(placement.clone()), jiff::Timestamp::UNIX_EPOCH)
        };
        scheduling_notes(&observed).join("; ")
    };
    assert_eq!(notes_of(&placement), "");
    placement.spec.strategy = Some(RolloutStrategy {
        type_: Some(RolloutStrategyType::External),
        ..Default::default()
    });
    assert!(notes_of(&placement).contains("b (ClusterResourceBinding p-b)"));
}

#[test]
fn status_that_is_carried_over_keeps_its_fields() {
    let mut placement = Placement::new("web", Default::default());
    placement
        .status
        .get_or_insert_default()
        .failed_resource_index = Some(7);
    let placement = Arc::new(placement);
    for scheduling in [
        Scheduling::Undecided("x"),
        Scheduling::InvalidSelectors("x"),
    ] {
        let (form, now) = (StatusForm::KubeFleet, Timestamp::UNIX_EPOCH);
        let status = standing(&placement, scheduling, form, now);
        assert_eq!(status.failed_resource_index, Some(7));
    }
}
