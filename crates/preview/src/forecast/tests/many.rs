//! Tests the decisions for a fleet of 1,500 clusters, and how snapshots and statuses report them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use serde_json::{Value, json};
use windlass_aggregator::{Aggregate, Scheduling, StatusForm};
use windlass_api::binding::{BindingState, BindingStatus};
use windlass_api::conditions::Stage;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::Binding;
use windlass_api::{Condition, Time};
use windlass_plan::planner::bindings::Digests;
use windlass_plan::planner::observed_state::{ObservedState, OtherClusters};
use windlass_plan::planner::output::PlacementPlan;
use windlass_plan::planner::plan;
use windlass_plan::planner::policy::verdict;
use windlass_plan::planner::status::{Outcome, roll_up};
use windlass_scheduler::MAX_DECISIONS;

use super::super::{End, Fate, Kind};
use super::hub::*;

const MANY: usize = 1500;
const ZONES: [&str; 5] = ["north", "east", "south", "west", "sea"];
/// The size limit of a whole placement (docs/development/design.md#size-of-a-status).
const MEBIBYTE: usize = 1024 * 1024;

fn zone(number: usize) -> &'static str {
    ZONES[number % ZONES.len()]
}

/// A hub whose clusters are spread over five zones.
fn hub(policy: &Value) -> Hub {
    let clusters: Vec<Arc<MemberCluster>> = (0..MANY)
        .map(|n| cluster(&format!("c{n:04}"), zone(n)))
        .collect();
    Hub::new(placement(policy, &json!({}), "RollingUpdate"), clusters)
}

fn decide(hub: &Hub) -> PlacementPlan {
    plan(&hub.live().picture)
}

/// The conditions that delivery writes for a ready binding.
fn ready(binding: &Binding) -> Vec<Condition> {
    let said = [
        (Stage::RolloutStarted, "RolloutStarted"),
        (Stage::Overridden, "NoOverrideSpecified"),
        (Stage::WorkSynchronized, "AllWorkSynced"),
        (Stage::Applied, "AllWorkHaveBeenApplied"),
        (Stage::Available, "AllWorkAreAvailable"),
    ];
    let conditions = said.map(|(stage, reason)| Condition {
        type_: stage.to_string(),
        status: "True".to_owned(),
        reason: reason.to_owned(),
        message: "The cluster has what it is meant to have".to_owned(),
        observed_generation: binding.metadata.generation,
        last_transition_time: Time(NOW),
    });
    conditions.into()
}

/// Writes the decisions, and lets every cluster become ready.
fn carry_out(hub: &mut Hub) -> PlacementPlan {
    let plan = decide(hub);
    hub.look();
    let live = hub.live();
    let mut digests = Digests::default();
    for binding in hub.bindings.values_mut() {
        let digest = digests.of(
            binding,
            &live.picture.groups,
            &plan.latest,
            &live.picture.overrides,
        );
        binding.status = Some(BindingStatus {
            conditions: Some(ready(binding)),
            observed_digest: digest.map(|digest| digest.to_string()),
            ..BindingStatus::default()
        });
        windlass_migrate::upgrade(binding);
    }
    plan
}

fn status(hub: &Hub, plan: &PlacementPlan) -> Aggregate {
    let live = hub.live();
    let shown = plan
        .schedule
        .selected
        .iter()
        .chain(plan.schedule.shown().iter().map(|it| &it.decision));
    let decisions: Vec<_> = shown.cloned().collect();
    let outcome = Outcome {
        scheduling: Scheduling::Decided {
            fulfilled: plan.schedule.fulfilled,
            reason: verdict(&plan.schedule).1.as_str(),
            message: &plan.schedule.message,
            advice: None,
            notes: &[],
        },
        in_force: None,
        decisions: &decisions,
        policy_snapshot: Some(&plan.policy.latest),
        held: &plan.bindings.held,
        latest: &plan.latest,
        resources: &[],
        others: &HashMap::new(),
        status_form: StatusForm::default(),
        run: None,
    };
    roll_up(&live.picture, &outcome)
}

#[test]
fn a_plan_for_the_bound_clusters_equals_one_for_the_whole_fleet() {
    let spread = json!([{"topologyKey": "env", "maxSkew": 1}]);
    let north = json!({"clusterAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
        {"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"env": "north"}}}]}}});
    for (policy, bound) in [
        (json!({"placementType": "PickAll", "affinity": north}), 300),
        (
            json!({"placementType": "PickN", "numberOfClusters": 7, "topologySpreadConstraints": spread}),
            7,
        ),
        (
            json!({"placementType": "PickN", "numberOfClusters": 400, "affinity": north}),
            300,
        ),
        (
            json!({"placementType": "PickFixed", "clusterNames": ["c0001", "missing"]}),
            1,
        ),
    ] {
        let mut hub = hub(&policy);
        let others_of = |observed: &ObservedState| {
            OtherClusters::of(observed, &plan(observed), &BTreeSet::new())
        };
        assert!(others_of(&hub.live().picture).is_none(), "no bindings yet");
        carry_out(&mut hub);
        let whole = hub.live().picture;
        let others = others_of(&whole).unwrap();
        let needed = others.needed(&whole).unwrap();
        assert_eq!(needed.len(), bound, "{policy}");
        let mut narrow = whole.clone();
        narrow
            .clusters
            .retain(|cluster| needed.contains(cluster.metadata.name.as_deref().unwrap()));
        narrow.other_clusters = Some(Arc::new(others.clone()));
        let (expected, found) = (plan(&whole), plan(&narrow));
        assert!(found.bindings.is_empty() && found.status.is_some());
        assert_eq!(
            (found.status, found.policy.status),
            (expected.status, expected.policy.status)
        );
        narrow.bindings.pop();
        assert_eq!(others.needed(&narrow), None, "a binding is gone");
    }
}

#[test]
fn pick_all_on_a_large_fleet_stays_within_size_limits() {
    let mut hub = hub(&Value::Null);
    let plan = carry_out(&mut hub);
    assert!(plan.schedule.fulfilled);
    assert_eq!(plan.schedule.selected.len(), MANY);
    assert_eq!(
        plan.bindings.create.len(),
        MANY,
        "all at once: nothing is lost"
    );
    let bound = |b: &&Binding| b.spec.state == BindingState::Bound;
    assert_eq!(hub.bindings.values().filter(bound).count(), MANY);
    let targets = hub.bindings.values().map(|b| b.spec.target_cluster.clone());
    assert_eq!(targets.collect::<BTreeSet<_>>().len(), MANY);
    let again = decide(&hub).bindings;
    assert!(again.create.is_empty() && again.replace.is_empty() && again.delete.is_empty());

    // The policy snapshot contains as much as its schema allows: selected clusters, by name.
    let decisions = plan.schedule.decisions();
    assert_eq!(decisions.len(), MAX_DECISIONS);
    assert!(decisions.iter().all(|decision| decision.selected));
    assert_eq!(decisions[999].cluster_name, "c0999");

    // The placement lists all clusters, but only the failing ones with details.
    for name in ["c0700", "c1499"] {
        let mut bindings = hub.bindings.values_mut();
        let binding = bindings.find(|b| b.spec.target_cluster == name).unwrap();
        let list = binding
            .status
            .as_mut()
            .unwrap()
            .conditions
            .as_mut()
            .unwrap();
        let applied = list.iter_mut().find(|c| c.type_ == "Applied").unwrap();
        applied.status = "False".to_owned();
        applied.reason = "NotAllWorkHaveBeenApplied".to_owned();
    }
    let rolled = status(&hub, &plan);
    assert!(!rolled.completed);
    let entries = rolled.status.placement_statuses.clone().unwrap();
    let listed: Vec<&str> = entries
        .iter()
        .map(|e| e.cluster_name.as_deref().unwrap())
        .collect();
    assert!(listed.is_sorted());
    assert_eq!((listed.len(), rolled.omitted_clusters), (MANY, 0));
    assert!(listed.contains(&"c0700") && listed.contains(&"c1499"));
    let size = serde_json::to_vec(&rolled.status).unwrap().len();
    assert!(size < MEBIBYTE / 3, "{size}");
    let conditions = rolled.status.conditions.unwrap();
    let expected = format!(
        "found all cluster needed as specified by the scheduling policy, found 1500 cluster(s); {} clusters \
         listed without details, which the bindings have",
        MANY - 2
    );
    assert_eq!(conditions[0].message, expected);
    let applied = conditions
        .iter()
        .find(|c| c.type_.ends_with("Applied"))
        .unwrap();
    assert_eq!(applied.status, "False");
    assert!(applied.message.contains("2 "), "{}", applied.message);
}

#[test]
fn pick_n_spreads_a_large_fleet_evenly_across_zones() {
    let policy = |number: usize| {
        json!({"placementType": "PickN", "numberOfClusters": number, "topologySpreadConstraints":
            [{"topologyKey": "env", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]})
    };
    // Columns: clusters to pick, selected entries in the policy snapshot, unselected entries.
    for (number, selected, unselected) in [(600, 600, 20), (990, 990, 10), (1200, 1000, 0)] {
        let hub = hub(&policy(number));
        let plan = decide(&hub);
        assert!(plan.schedule.fulfilled, "{}", plan.schedule.message);
        assert_eq!(plan.bindings.create.len(), number);
        let mut zones: BTreeMap<&str, usize> = BTreeMap::new();
        for binding in &plan.bindings.create {
            let name = &binding.spec.target_cluster;
            *zones.entry(zone(name[1..].parse().unwrap())).or_default() += 1;
        }
        assert!(
            zones.values().all(|count| *count == number / ZONES.len()),
            "{zones:?}"
        );
        assert_eq!(plan.schedule.unselected.len(), MANY - number);
        let decisions = plan.schedule.decisions();
        let picked = decisions.iter().filter(|d| d.selected).count();
        assert_eq!(
            (picked, decisions.len() - picked),
            (selected, unselected),
            "{number}"
        );
        let found = format!("found {number} cluster(s)");
        assert!(
            plan.schedule.message.ends_with(&found),
            "{}",
            plan.schedule.message
        );
    }
    // Selected clusters stay selected when the number increases.
    let mut hub = hub(&policy(1200));
    carry_out(&mut hub);
    hub.placement = placement(&policy(1205), &json!({}), "RollingUpdate");
    let grown = decide(&hub).bindings;
    assert_eq!((grown.create.len(), grown.delete.len()), (5, 0));
    let reported = preview(&hub.live(), NOW).decided.unwrap();
    let count = |fate| reported.clusters.iter().filter(|c| c.fate == fate).count();
    let counts = [Fate::Picked, Fate::Kept, Fate::Dropped, Fate::Unpicked].map(count);
    assert_eq!(counts, [5, 1200, 0, 295]);
}

#[test]
fn large_rollout_is_simulated_in_steps_within_the_budget() {
    let mut hub = hub(&Value::Null);
    let reported = preview(&hub.live(), NOW).decided.unwrap();
    let steps = |rollout: &super::super::Rollout, kind| -> Vec<usize> {
        let steps = rollout.steps.iter();
        steps
            .map(|step| step.iter().filter(|c| c.kind == kind).count())
            .collect()
    };
    assert_eq!(steps(&reported.rollout, Kind::Add), [MANY]);
    assert_eq!(reported.variants.len(), 1);
    assert_eq!(reported.variants[0].clusters.len(), MANY);
    carry_out(&mut hub);
    hub.version = 1;
    let reported = preview(&hub.live(), NOW).decided.unwrap();
    assert_eq!(steps(&reported.rollout, Kind::Update), [MANY / 4; 4]);
    assert_eq!(reported.rollout.end, End::Complete);
    let updated: BTreeSet<_> = reported.rollout.steps.iter().flatten().collect();
    assert_eq!(updated.len(), MANY, "each once");
}
