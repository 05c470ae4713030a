//! Tests the disruption budget in random worlds.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_api::eviction::{ClusterResourcePlacementEviction as Eviction, DisruptionBudgetSpec};
use windlass_api::placement::PlacementPolicy;
use windlass_rollout::Readiness::{
    self, Failed, InProgress, Ready, ReadyAt, Unreachable, Withheld,
};
use windlass_rollout::{EvictionBinding, Outcome, Verdict};

use super::{NOW, at, binding, budget, eviction, pick_all, pick_n, plan};

/// An event in a random world.
#[derive(Clone, Debug)]
enum Step {
    /// A cluster changes to this state.
    Is(usize, Readiness),
    /// An eviction is created for a cluster. The flag says whether it waits.
    Evict(usize, bool),
    /// A binding whose deletion was requested is gone.
    Gone(usize),
    /// The scheduler picks the cluster again.
    Picked(usize),
    /// The hub dies after its deletions, so its status writes are lost.
    Dies,
}

fn steps(clusters: usize) -> impl Strategy<Value = Vec<Step>> {
    let readiness = prop_oneof![
        5 => Just(Ready),
        1 => Just(InProgress),
        1 => Just(Failed),
        1 => Just(Unreachable),
        1 => Just(Withheld),
        1 => Just(ReadyAt(at(NOW + 1))),
    ];
    let step = prop_oneof![
        3 => (0..clusters, readiness).prop_map(|(c, r)| Step::Is(c, r)),
        4 => (0..clusters, any::<bool>()).prop_map(|(c, w)| Step::Evict(c, w)),
        2 => (0..clusters).prop_map(Step::Gone),
        2 => (0..clusters).prop_map(Step::Picked),
        1 => Just(Step::Dies),
    ];
    vec(step, 1..60)
}

#[derive(Clone, Debug)]
struct There {
    uid: String,
    cluster: String,
    readiness: Readiness,
    deleting: bool,
}

/// A fleet with one placement.
struct World {
    policy: PlacementPolicy,
    number: Option<usize>,
    budget: DisruptionBudgetSpec,
    there: Vec<There>,
    evictions: Vec<Eviction>,
    /// The name of each eviction, with the UID of the binding that it deleted.
    took: Vec<(String, String)>,
    made: usize,
}

impl World {
    fn new(clusters: usize, number: Option<usize>, budget: DisruptionBudgetSpec) -> Self {
        let mut world = Self {
            policy: number.map_or_else(pick_all, pick_n),
            number,
            budget,
            there: Vec::new(),
            evictions: Vec::new(),
            took: Vec::new(),
            made: 0,
        };
        for cluster in 0..number.unwrap_or(clusters).min(clusters) {
            world.pick(cluster);
        }
        world
    }

    fn pick(&mut self, cluster: usize) {
        let name = format!("c{cluster}");
        if self.there.iter().all(|b| b.cluster != name) {
            self.made += 1;
            self.there.push(There {
                uid: format!("u{}", self.made),
                cluster: name,
                readiness: Ready,
                deleting: false,
            });
        }
    }

    fn step(&mut self, step: &Step) {
        let of = |cluster: &usize| format!("c{cluster}");
        match step {
            Step::Is(cluster, readiness) => {
                let name = of(cluster);
                for there in self.there.iter_mut().filter(|b| b.cluster == name) {
                    there.readiness = *readiness;
                }
            }
            Step::Evict(cluster, waits) => {
                let mut new = eviction(&of(cluster), *waits);
                self.made += 1;
                new.metadata.name = Some(format!("e{}", self.made));
                self.evictions.push(new);
            }
            Step::Gone(cluster) => {
                let name = of(cluster);
                self.there.retain(|b| b.cluster != name || !b.deleting);
            }
            Step::Picked(cluster) => self.pick(*cluster),
            Step::Dies => {}
        }
    }

    fn available(&self) -> usize {
        let serves = |b: &&There| !b.deleting && matches!(b.readiness, Ready | Withheld);
        self.there.iter().filter(serves).count()
    }

    /// Whether the budget is satisfied.
    fn is_kept(&self) -> bool {
        let share = |value: &IntOrString| match value {
            IntOrString::Int(number) => usize::try_from(*number).unwrap(),
            IntOrString::String(text) => {
                let percent: usize = text.trim_end_matches('%').parse().unwrap();
                (percent * self.number.unwrap_or(0)).div_ceil(100)
            }
        };
        let total = self.there.len().max(self.number.unwrap_or(0));
        match (&self.budget.max_unavailable, &self.budget.min_available) {
            (Some(most), _) => total - self.available() <= share(most),
            (None, Some(fewest)) => self.available() >= share(fewest),
            (None, None) => false,
        }
    }

    /// Plans, and carries out the plan. If `dies` is true, nothing is written after the deletions.
    fn act(&mut self, dies: bool) {
        let before = self.there.clone();
        let views: Vec<EvictionBinding<'_>> = before
            .iter()
            .map(|b| EvictionBinding {
                uid: &b.uid,
                cluster: &b.cluster,
                deleting: b.deleting,
                ..binding("", b.readiness)
            })
            .collect();
        let refs: Vec<&Eviction> = self.evictions.iter().collect();
        let verdicts = plan(&self.policy, &views, Some(&self.budget), &refs);
        let mut costs = false;
        for verdict in verdicts {
            let eviction = self
                .evictions
                .iter_mut()
                .find(|e| e.metadata.name.as_deref() == Some(&verdict.eviction))
                .unwrap();
            let status = eviction.status.get_or_insert_default();
            let mut outcome = verdict.outcome.clone();
            if let Outcome::Evict(uid) = &verdict.outcome {
                status.evicting = Some(uid.clone());
                let victim = self.there.iter_mut().find(|b| b.uid == *uid).unwrap();
                assert!(!victim.deleting, "evicted twice");
                victim.deleting = true;
                costs |= matches!(victim.readiness, Ready | Withheld);
                self.took.push((verdict.eviction.clone(), uid.clone()));
                outcome = Outcome::Executed;
                if dies {
                    continue;
                }
            }
            let list = status.conditions.insert(Vec::new());
            let said = Verdict { outcome, ..verdict };
            list.extend(
                said.conditions(Some(1))
                    .into_iter()
                    .map(|c| c.build(&[], at(NOW))),
            );
        }
        // Clusters can also fail by themselves, so check the budget only if a serving cluster was evicted.
        assert!(
            !costs || self.is_kept(),
            "a budget was broken: {:?}",
            self.budget
        );
    }
}

fn budgets() -> impl Strategy<Value = (Option<usize>, Value)> {
    prop_oneof![
        (0..7_usize, 0..7).prop_map(|(n, b)| (Some(n), json!({ "maxUnavailable": b }))),
        (0..7_usize, 0..101)
            .prop_map(|(n, b)| (Some(n), json!({ "maxUnavailable": format!("{b}%") }))),
        (0..7_usize, 0..7).prop_map(|(n, b)| (Some(n), json!({ "minAvailable": b }))),
        (0..7_usize, 0..101)
            .prop_map(|(n, b)| (Some(n), json!({ "minAvailable": format!("{b}%") }))),
        (0..7).prop_map(|b| (None, json!({ "minAvailable": b }))),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1000))]

    /// Each eviction also deletes at most one binding, even if the hub dies in between.
    #[test]
    fn random_evictions_never_violate_the_budget((number, budget_) in budgets(), steps in steps(6)) {
        let mut world = World::new(6, number, budget(budget_));
        for step in &steps {
            world.step(step);
            world.act(matches!(step, Step::Dies));
        }
        let takers: BTreeSet<_> = world.took.iter().map(|(eviction, _)| eviction).collect();
        prop_assert_eq!(takers.len(), world.took.len(), "an eviction took two");
    }
}
