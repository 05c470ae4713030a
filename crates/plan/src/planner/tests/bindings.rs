//! Tests the binding writes for the clusters that the scheduler selected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::{BindingState, BindingStatus};
use windlass_api::binding::{ForeignCopy, Progress};
use windlass_api::conditions::Stage;
use windlass_api::member::MemberCluster;
use windlass_api::placement::{
    ApplyStrategy, RollingUpdateConfig, RolloutStrategy, RolloutStrategyType, WhenToApply,
    WhenToTakeOver,
};
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::snapshot::ClusterDecision;
use windlass_api::{Condition, IntOrString, Time, labels};

use super::overrides::say_refused;
use crate::overrides::resolved::Resolved;
use crate::planner::bindings::{BindingPlan, Digests, of_leaving, staying};
use crate::planner::context::PlanContext;
use crate::planner::draft::PlanDraft;
use crate::planner::observed_state::ObservedState;
use crate::planner::{holds, rolling, scheduling, writes};
use crate::render::Refusal;
use crate::snapshots::{Groups, LatestSnapshot};

const NOW: Timestamp = Timestamp::UNIX_EPOCH;

/// A placement's bindings, and the facts that determine them.
pub(crate) struct Fleet {
    pub live: BTreeMap<String, Binding>,
    pub selected: Vec<&'static str>,
    pub members: BTreeSet<String>,
    pub unreachable: BTreeSet<String>,
    pub latest: LatestSnapshot,
    pub strategy: RolloutStrategy,
    pub overrides: Resolved,
}

impl Fleet {
    pub(super) fn new(strategy: RolloutStrategyType) -> Self {
        Self {
            live: BTreeMap::new(),
            selected: vec!["a", "b", "c"],
            members: ["a", "b", "c"].map(str::to_owned).into(),
            unreachable: BTreeSet::new(),
            latest: snapshot(0),
            strategy: RolloutStrategy {
                type_: Some(strategy),
                rolling_update: Some(RollingUpdateConfig {
                    max_unavailable: Some(IntOrString::Int(1)),
                    ..Default::default()
                }),
                ..Default::default()
            },
            overrides: Resolved::default(),
        }
    }

    pub(super) fn plan(&self) -> BindingPlan {
        let existing: Vec<_> = self.live.values().cloned().map(Arc::new).collect();
        let selected: Vec<_> = self
            .selected
            .iter()
            .map(|cluster| ClusterDecision {
                cluster_name: (*cluster).to_owned(),
                selected: true,
                ..Default::default()
            })
            .collect();
        let mut placement = Placement::new("p", Default::default());
        placement.spec.strategy = Some(self.strategy.clone());
        let member = |name: &String| Arc::new(MemberCluster::new(name, Default::default()));
        let observed = ObservedState {
            bindings: existing,
            clusters: self.members.iter().map(member).collect(),
            unreachable: self.unreachable.clone(),
            overrides: self.overrides.clone(),
            ..ObservedState::of(Arc::new(placement), NOW)
        };
        let context = &PlanContext::new(&observed, &self.latest, "p-0");
        let mut draft = PlanDraft::of(context);
        scheduling::set_roles_from_schedule(context, &selected, &mut draft.clusters);
        holds::add_cluster_holds(context, &mut draft);
        rolling::advance_rolling_update(context, &mut draft);
        writes::plan_binding_writes(context, &draft)
    }

    pub(crate) fn carry_out(&mut self) -> BindingPlan {
        let plan = self.plan();
        for new in plan.create.iter().chain(&plan.replace) {
            let mut new = new.clone();
            new.metadata.generation = Some(new.metadata.generation.unwrap_or_default() + 1);
            self.live.insert(new.spec.target_cluster.clone(), new);
        }
        for gone in &plan.delete {
            self.live.remove(&gone.spec.target_cluster);
        }
        plan
    }

    /// The clusters report their current content as available.
    pub(super) fn report(&mut self, clusters: &[&str]) {
        for cluster in clusters {
            let binding = self.live.get_mut(*cluster).unwrap();
            let digest =
                Digests::default().of(binding, &Groups::default(), &self.latest, &self.overrides);
            let generation = binding.metadata.generation;
            let condition = |stage: Stage| Condition {
                type_: stage.to_string(),
                status: "True".to_owned(),
                reason: "AllWorkAreAvailable".to_owned(),
                message: String::new(),
                observed_generation: generation,
                last_transition_time: Time(NOW),
            };
            binding.status = Some(BindingStatus {
                conditions: Some(vec![condition(Stage::Applied), condition(Stage::Available)]),
                observed_digest: digest.map(|digest| digest.to_string()),
                ..Default::default()
            });
            windlass_migrate::upgrade(binding);
        }
    }

    /// The desired content of each cluster, and the state of its binding.
    pub(super) fn shown(&self) -> Vec<String> {
        self.live
            .values()
            .map(|binding| {
                format!(
                    "{} {} {}",
                    binding.spec.target_cluster,
                    binding.spec.state.as_str(),
                    binding.spec.resource_snapshot_name
                )
            })
            .collect()
    }
}

pub(crate) fn snapshot(index: u64) -> LatestSnapshot {
    LatestSnapshot {
        name: format!("p-{index}-snapshot"),
        index,
        hash: format!("hash-{index}"),
    }
}

pub(crate) fn is_quiet(plan: &BindingPlan) -> bool {
    plan.create.is_empty() && plan.replace.is_empty() && plan.delete.is_empty()
}

#[test]
fn a_new_placement_costs_one_write_per_cluster() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    let first = fleet.carry_out();
    assert_eq!((first.create.len(), first.replace.len()), (3, 0));
    for binding in &first.create {
        assert_eq!(binding.finalizers(), [labels::WORK_FINALIZER]);
        assert!(binding.spec.apply_strategy.is_some());
        assert_eq!(binding.labels()[labels::PARENT_PLACEMENT], "p");
    }
    let all = [
        "a Bound p-0-snapshot",
        "b Bound p-0-snapshot",
        "c Bound p-0-snapshot",
    ];
    assert_eq!(fleet.shown(), all);
    assert!(is_quiet(&fleet.plan()), "a second look writes nothing");
}

/// KubeFleet's hub writes fewer defaults of the apply strategy.
#[test]
fn equivalent_apply_strategy_is_not_rewritten() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    for binding in fleet.live.values_mut() {
        binding.spec.apply_strategy = Some(ApplyStrategy {
            when_to_take_over: Some(WhenToTakeOver::Always),
            ..Default::default()
        });
    }
    assert!(is_quiet(&fleet.plan()));
    fleet.strategy.apply_strategy = Some(ApplyStrategy {
        when_to_take_over: Some(WhenToTakeOver::Never),
        ..Default::default()
    });
    assert!(!is_quiet(&fleet.plan()), "another one is");
}

#[test]
fn external_strategy_rolls_out_nothing_and_keeps_manual_edits() {
    let mut fleet = Fleet::new(RolloutStrategyType::External);
    fleet.carry_out();
    assert_eq!(
        fleet.shown(),
        ["a Scheduled ", "b Scheduled ", "c Scheduled "]
    );
    let edited = fleet.live.get_mut("b").unwrap();
    edited.spec.resource_snapshot_name = "p-7-snapshot".to_owned();
    edited.spec.state = BindingState::Bound;
    fleet.latest = snapshot(8);
    assert!(is_quiet(&fleet.plan()));
    fleet.selected = vec!["b", "c"];
    fleet.carry_out();
    let left = ["b Bound p-7-snapshot", "c Scheduled "];
    assert_eq!(fleet.shown(), left, "what was never bound just goes");
}

#[test]
fn rolling_update_waits_for_each_cluster_to_become_ready() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.latest = snapshot(1);
    let plan = fleet.carry_out();
    assert_eq!(plan.replace.len(), 1, "maxUnavailable is 1");
    assert_eq!(plan.held.len(), 2);
    assert!(is_quiet(&fleet.plan()), "it waits");
    fleet.report(&["a"]);
    assert_eq!(fleet.carry_out().replace.len(), 1);
    fleet.report(&["a", "b"]);
    fleet.carry_out();
    let all = [
        "a Bound p-1-snapshot",
        "b Bound p-1-snapshot",
        "c Bound p-1-snapshot",
    ];
    assert_eq!(fleet.shown(), all);
}

/// The clusters that a plan changes.
fn moved(plan: &BindingPlan) -> Vec<&str> {
    let clusters = plan.replace.iter().map(|b| b.spec.target_cluster.as_str());
    clusters.collect()
}

#[test]
fn changed_apply_strategy_is_rolled_out_within_the_budget() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.strategy.apply_strategy = Some(ApplyStrategy {
        when_to_apply: Some(WhenToApply::IfNotDrifted),
        ..Default::default()
    });
    assert_eq!(moved(&fleet.carry_out()), ["a"], "maxUnavailable is 1");
    assert!(is_quiet(&fleet.plan()), "it waits");
    fleet.report(&["a"]);
    assert_eq!(moved(&fleet.carry_out()), ["b"]);
    fleet.report(&["b"]);
    assert_eq!(moved(&fleet.carry_out()), ["c"]);
    // Turning off takeover can't change any object, so all clusters are updated at once.
    fleet.report(&["c"]);
    let apply = fleet.strategy.apply_strategy.get_or_insert_default();
    apply.when_to_take_over = Some(WhenToTakeOver::Never);
    assert_eq!(moved(&fleet.carry_out()), ["a", "b", "c"]);
}

#[test]
fn cluster_that_is_down_is_updated_at_once_unless_unreachable() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    for cluster in ["b", "c"] {
        let status = fleet.live.get_mut(cluster).unwrap().status.as_mut();
        let status = status.unwrap();
        status.down = true;
        status.state.progress = Progress::Applied;
        status.state.timed_out = true;
    }
    fleet.unreachable = BTreeSet::from(["c".to_owned()]);
    fleet.strategy.apply_strategy = Some(ApplyStrategy {
        when_to_apply: Some(WhenToApply::IfNotDrifted),
        ..Default::default()
    });
    assert_eq!(moved(&fleet.carry_out()), ["b"]);
    // Cluster c is reachable again. It had timed out before it became unreachable.
    fleet.unreachable.clear();
    fleet.report(&["b"]);
    assert_eq!(moved(&fleet.carry_out()), ["c"]);
}

#[test]
fn failed_clusters_get_a_new_version_in_turn_unless_they_are_down() {
    for (reason, is_down, expected) in [
        ("FoundDrifts", false, &["a"][..]),
        ("ManifestApplyFailed", false, &["a"]),
        ("ManifestApplyFailed", true, &["a", "b", "c"]),
    ] {
        let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
        fleet.carry_out();
        fleet.report(&["a", "b", "c"]);
        for binding in fleet.live.values_mut() {
            let status = binding.status.as_mut().unwrap();
            status.down = is_down;
            status.state.progress = Progress::ApplyFailed;
            let condition = Condition {
                status: "False".to_owned(),
                reason: reason.to_owned(),
                ..status.conditions.as_ref().unwrap()[0].clone()
            };
            let object = serde_json::json!({"version": "v1", "kind": "ConfigMap", "name": "c", "condition": condition});
            status.failed_placements = Some(vec![serde_json::from_value(object).unwrap()]);
        }
        fleet.strategy.apply_strategy = Some(ApplyStrategy {
            when_to_apply: Some(WhenToApply::IfNotDrifted),
            ..Default::default()
        });
        assert_eq!(moved(&fleet.carry_out()), expected, "{reason}");
    }
}

#[test]
fn reselected_cluster_gets_its_binding_back() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    // Only c is serving, so it stays until another one does.
    fleet.report(&["c"]);
    let name = fleet.live["c"].name_any();
    // Annotations that others set on a binding are kept.
    let noted = |fleet: &Fleet| {
        fleet.live["c"]
            .annotations()
            .contains_key("example.com/note")
    };
    let note = ("example.com/note".to_owned(), "x".to_owned());
    fleet
        .live
        .get_mut("c")
        .unwrap()
        .annotations_mut()
        .extend([note]);

    fleet.selected = vec!["a", "b"];
    fleet.carry_out();
    assert_eq!(fleet.shown()[2], "c Unscheduled p-0-snapshot");
    let previous = &fleet.live["c"].annotations()[labels::PREVIOUS_BINDING_STATE];
    assert_eq!(previous, "Bound");
    assert!(noted(&fleet));

    fleet.selected = vec!["a", "b", "c"];
    fleet.carry_out();
    assert_eq!(
        fleet.shown()[2],
        "c Bound p-0-snapshot",
        "picked again before it went"
    );
    assert!(
        !fleet.live["c"]
            .annotations()
            .contains_key(labels::PREVIOUS_BINDING_STATE)
    );
    assert!(noted(&fleet));

    fleet.live.get_mut("c").unwrap().metadata.deletion_timestamp = Some(Time(NOW));
    let plan = fleet.plan();
    assert!(
        is_quiet(&plan),
        "a binding that is being removed has to be gone first"
    );

    fleet.live.remove("c");
    let again = fleet.carry_out();
    assert_eq!(
        again.create[0].name_any(),
        name,
        "its name follows from placement and cluster"
    );
}

#[test]
fn a_cluster_that_left_the_fleet_loses_its_binding_at_once() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    fleet.selected = vec!["b", "c"];
    fleet.members.remove("a");
    let plan = fleet.carry_out();
    assert_eq!(plan.delete.len(), 1);
    assert_eq!(fleet.shown().len(), 2);
}

#[test]
fn removed_binding_finalizer_is_restored() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    fleet.live.get_mut("a").unwrap().metadata.finalizers = None;
    let plan = fleet.carry_out();
    assert_eq!(plan.replace[0].finalizers(), [labels::WORK_FINALIZER]);
}

/// The deletion depends only on the clusters, not on the placement's state.
#[test]
fn bindings_of_leaving_or_missing_clusters_are_deleted() {
    let binding = |cluster: &str, state: BindingState, is_going: bool| {
        let mut binding = Binding::default();
        binding.spec.target_cluster = cluster.to_owned();
        binding.spec.state = state;
        binding.metadata.deletion_timestamp = is_going.then_some(Time(NOW));
        Arc::new(binding)
    };
    let cluster = |name: &str, is_leaving: bool| {
        let mut cluster = MemberCluster::new(name, Default::default());
        cluster.metadata.deletion_timestamp = is_leaving.then_some(Time(NOW));
        Arc::new(cluster)
    };
    let members = staying(&[cluster("stays", false), cluster("leaves", true)]);
    for (what, binding, goes) in [
        (
            "it stays",
            binding("stays", BindingState::Bound, false),
            false,
        ),
        (
            "it leaves",
            binding("leaves", BindingState::Bound, false),
            true,
        ),
        (
            "not rolled out yet",
            binding("leaves", BindingState::Scheduled, false),
            true,
        ),
        (
            "not selected any more",
            binding("leaves", BindingState::Unscheduled, false),
            true,
        ),
        (
            "it is gone",
            binding("gone", BindingState::Bound, false),
            true,
        ),
        (
            "asked already",
            binding("leaves", BindingState::Bound, true),
            false,
        ),
    ] {
        let asked = of_leaving(&[binding], &members);
        assert_eq!(asked.len(), usize::from(goes), "{what}");
    }
}

/// Makes a binding report that its cluster keeps a version that the hub does not know.
fn keep_version(fleet: &mut Fleet, cluster: &str) {
    say_refused(
        fleet,
        cluster,
        &Refusal::Content("it is unknown".to_owned()),
    );
    let status = fleet
        .live
        .get_mut(cluster)
        .unwrap()
        .status
        .as_mut()
        .unwrap();
    status.kept_version = Some("d/u/5/h".to_owned());
    status.state.foreign = Some(ForeignCopy::UnknownVersion);
}

/// A cluster that keeps a version gets nothing. The others don't wait for it, and it does not count as unavailable
/// until somebody accepts the hub's version.
#[test]
fn rollout_skips_a_cluster_that_keeps_an_unknown_version() {
    for served in [false, true] {
        let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
        fleet.carry_out();
        fleet.report(if served {
            &["a", "b", "c"]
        } else {
            &["b", "c"]
        });
        keep_version(&mut fleet, "a");
        fleet.latest = snapshot(1);
        while fleet.live["a"].spec.resource_snapshot_name != "p-1-snapshot" {
            fleet.carry_out();
        }
        keep_version(&mut fleet, "a");
        assert_eq!(fleet.carry_out().replace.len(), 1, "{served}");
        assert_eq!(fleet.shown()[1], "b Bound p-1-snapshot", "{served}");
        fleet.report(&["b"]);

        let annotations = fleet.live.get_mut("a").unwrap().annotations_mut();
        annotations.insert(keys::REPLACE_VERSION.to_owned(), "d/u/5/h".to_owned());
        assert!(is_quiet(&fleet.plan()), "{served}: it comes to a now");
        fleet.report(&["a"]);
        assert_eq!(fleet.carry_out().replace.len(), 1, "{served}");
    }
}

/// Its status is about an earlier version, so the cluster may serve although it does not count as available.
#[test]
fn deselected_cluster_with_an_outdated_status_stays_until_enough_others_serve() {
    let mut fleet = Fleet::new(RolloutStrategyType::RollingUpdate);
    fleet.carry_out();
    fleet.report(&["a"]);
    let outdated = fleet.live.get_mut("a").unwrap();
    outdated.metadata.generation = Some(3);
    outdated.status.as_mut().unwrap().observed_digest = None;
    fleet.selected = vec!["b", "c"];
    fleet.carry_out();
    assert_eq!(fleet.shown()[0], "a Unscheduled p-0-snapshot");
    assert!(is_quiet(&fleet.plan()));
    fleet.report(&["b"]);
    fleet.carry_out();
    assert!(!fleet.live.contains_key("a"));
}
