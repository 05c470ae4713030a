//! What the gates of a placement would do with a change. A preview shows this.
//!
//! The hub needs several plans before it starts an automatic run: it writes snapshots and bindings, then the record.
//! [`settle`] takes these steps on a copy of the observed state.

mod run;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde::Serialize;
use windlass_api::class::{GateReason, class_of};
use windlass_api::registry::keys::{LEDGER, REBALANCE};
use windlass_api::scoped::Binding;
use windlass_api::{Time, names, text};
use windlass_gates::Problem;
use windlass_gates::windows::Closed;

pub use self::run::{Check, Run, Stage};
use super::cluster::admission::unproven_clusters;
use super::context::PlanContext;
use super::entry::{execute_steps, plan};
use super::gates::hold::{BlockingGates, RolloutChange};
use super::gates::report::{GateNote, paused_clusters_note};
use super::gates::windows::WindowStates;
use super::gates::{GateSource, is_rollback};
use super::observed_state::ObservedState;
use super::output::PlacementPlan;
use super::recording::read_context;
use super::steps::ROLLOUT;
use crate::record::{EVICTING, FAILED_OVER, MOVES_TO, REPLACES, REPLICAS};
use crate::removal::selected;
use crate::snapshots::{Groups, meta_of};

/// Maximum number of ledgers in a row. One admits a run, and one notes what has started and succeeded.
const RECORDS: usize = 4;

/// What the class and the dependencies of a placement would do.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Forecast {
    /// The class, if the placement can use it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<UsedClass>,
    /// Why no cluster is updated: the class or the dependencies can't be used.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<Notice>,
    /// Present if the windows allow no update.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closed_window: Option<ClosedWindow>,
    /// The dependencies that clusters would wait for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<Waiting>,
    /// The paused clusters that would not be changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused_clusters: Option<Notice>,
    /// Whether a problem, a pause, a window or a dependency holds back a change on a cluster.
    pub holds_back: bool,
    /// The automatic run that would start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<Run>,
    /// Why no run would start, although the class starts runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub no_run: Option<Notice>,
    /// The newly selected clusters that get the last version that succeeded, without a run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_clusters: Option<NewClusters>,
}

/// A class that applies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UsedClass {
    /// Name of the class.
    pub name: String,
    /// The message of the condition ClassReady. It names the parts of the class that don't apply.
    pub message: String,
}

/// The reason and the message of a condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Notice {
    /// A [`GateReason`].
    pub reason: &'static str,
    /// The cause and the next step.
    pub message: String,
}

/// Windows that allow no update.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ClosedWindow {
    /// When updates may start again; none if no window is scheduled to open.
    pub opens_at: Option<Time>,
    /// Completes a sentence that ends with "waits".
    pub waits: String,
}

/// Clusters that wait for the same dependency.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Waiting {
    /// Names of the clusters.
    pub clusters: Vec<String>,
    /// Completes a sentence that ends with "waits".
    pub waits: String,
}

/// Clusters that get their first version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewClusters {
    /// Names of the clusters.
    pub clusters: Vec<String>,
    /// Index of the version's snapshot.
    pub index: u64,
}

/// A placement whose snapshots, bindings and record are written, and the plan that follows.
pub struct Settled {
    pub observed: ObservedState,
    pub plan: PlacementPlan,
}

/// Whether a placement can move or divides replicas, or has done so.
#[must_use]
pub fn can_move(observed: &ObservedState) -> bool {
    let spec = observed.class().map(windlass_gates::Class::spec);
    let has_record = |binding: &Arc<Binding>| {
        REPLACES.is_set(binding)
            || FAILED_OVER.is_set(binding)
            || EVICTING.is_set(binding)
            || MOVES_TO.is_set(binding)
            || REPLICAS.is_set(binding)
    };
    spec.is_some_and(|spec| spec.failover.is_some() || spec.replicas.is_some())
        || observed.placement.annotations().contains_key(REBALANCE)
        || observed.bindings.iter().any(has_record)
}

/// When the windows of a placement open next, if they are closed.
#[must_use]
pub fn next_opening(observed: &ObservedState) -> Option<Timestamp> {
    let windows = WindowStates::new(observed);
    let clusters = observed.clusters.iter();
    let mut held = BlockingGates::default();
    for hold in clusters.filter_map(|it| windows.hold_for_cluster(&it.name_any(), it.labels())) {
        held.add("", &hold);
    }
    held.by_window?.opens_at
}

/// Adds the snapshots that a plan creates to an observed state. Old ones stay, because nothing depends on their
/// deletion.
pub fn add_snapshots(observed: &mut ObservedState, plan: &PlacementPlan) {
    let created = plan.snapshots.iter().flat_map(|plan| &plan.create);
    let created: Vec<_> = created
        .map(|snapshot| Arc::new(meta_of(snapshot.metadata.clone())))
        .collect();
    if !created.is_empty() {
        let known = observed.groups.objects().cloned();
        observed.groups = Groups::of(&known.chain(created).collect::<Vec<_>>());
    }
    let policy = plan.policy.create.clone();
    observed.policies.extend(policy.map(Arc::new));
}

/// Takes the steps that come before the next step of an update run. The selection must be known.
#[must_use]
pub fn settle(mut observed: ObservedState, source: &dyn GateSource) -> Settled {
    // Only an automatic run waits for these writes, and in a rolling update they would be the rollout itself.
    observed.read_gates(source);
    if observed.uses_runs() {
        let first = execute_steps(&observed, ROLLOUT);
        add_snapshots(&mut observed, &first);
        observed.bindings = first.bindings.after(&observed.bindings, observed.now);
    }
    let mut records = 0..RECORDS;
    loop {
        observed.read_gates(source);
        let mut plan = plan(&observed);
        let is_awaited = observed.uses_runs() && records.next().is_some();
        let Some(record) = plan.ledger.take_if(|_| is_awaited) else {
            return Settled { observed, plan };
        };
        let annotations = Arc::make_mut(&mut observed.placement).annotations_mut();
        annotations.insert(LEDGER.to_owned(), record);
    }
}

impl Settled {
    /// What the gates do in this plan.
    #[must_use]
    pub fn forecast(&self) -> Forecast {
        let plan = &self.plan;
        let context = &read_context(&self.observed, &plan.latest, &plan.policy.latest);
        let run = self.plan.auto_run.as_ref();
        let run = run.and_then(|run| Run::of(run, context, &plan.schedule));
        let new_clusters = self.new_clusters();
        let held = self.blocking_gates(context, run.as_ref());
        let report = &self.plan.report;
        let class = report.class.as_ref();
        let class = class.filter(|note| note.reason == GateReason::ClassValid);
        let class = class.zip(class_of(&*self.observed.placement));
        let problems = self.observed.class_problem().into_iter();
        let problems = problems.chain(self.observed.dependency_problem());
        Forecast {
            class: class.map(|(note, name)| UsedClass {
                name: name.to_owned(),
                message: note.message.clone(),
            }),
            problems: problems
                .map(Notice::of_problem)
                .chain(report.pause.as_ref().map(Notice::of_note))
                .collect(),
            closed_window: self.closed_window(context).map(|closed| ClosedWindow {
                opens_at: closed.opens_at.map(Time),
                waits: closed.awaited(),
            }),
            dependencies: dependency_waits(&held),
            paused_clusters: paused_clusters_note(&held).as_ref().map(Notice::of_note),
            holds_back: !held.is_empty(),
            no_run: report
                .auto_run
                .as_ref()
                .filter(|_| run.is_none())
                .map(Notice::of_note),
            run,
            new_clusters,
        }
    }

    /// The closed windows of the selected clusters that open first.
    fn closed_window(&self, context: &PlanContext<'_>) -> Option<Closed> {
        let mut held = BlockingGates::default();
        for name in self
            .plan
            .schedule
            .selected
            .iter()
            .map(|it| &it.cluster_name)
        {
            let hold = context.windows.hold_for_cluster(name, context.labels(name));
            hold.iter().for_each(|hold| held.add(name, hold));
        }
        held.by_window
    }

    /// The gates that clusters would wait for. The hub's plan has only those of a run's current stage.
    fn blocking_gates(&self, context: &PlanContext<'_>, run: Option<&Run>) -> BlockingGates {
        if !self.observed.uses_runs() {
            return self.plan.report.held.clone();
        }
        let returning = self
            .plan
            .auto_run
            .as_ref()
            .filter(|run| is_rollback(run, &[]));
        let initialized = returning.map(|it| run::initialized(it, context, &self.plan.schedule));
        let unproven = initialized
            .as_ref()
            .map(|it| unproven_clusters(context, it));
        let mut held = BlockingGates {
            by_cluster_pause: self.plan.report.held.by_cluster_pause.clone(),
            ..BlockingGates::default()
        };
        if unproven.as_ref().is_some_and(BTreeSet::is_empty) {
            return held;
        }
        let behind = context
            .selected_bindings()
            .filter(|it| !context.is_up_to_date(it));
        let staged = run
            .iter()
            .flat_map(|run| &run.stages)
            .flat_map(|it| &it.clusters);
        let updated = behind
            .map(|it| it.cluster)
            .chain(staged.map(String::as_str))
            .filter(|name| unproven.as_ref().is_none_or(|it| it.contains(*name)));
        let removed = run.iter().flat_map(|run| &run.removes);
        let changes = updated.map(|it| (it, RolloutChange::Update));
        let versioned = context
            .selected_bindings()
            .filter(|it| it.version.is_some());
        let versioned = BTreeSet::from_iter(versioned.map(|it| it.cluster));
        for (cluster, change) in changes.chain(removed.map(|it| (&**it, RolloutChange::Removal))) {
            let holds = context.cluster_holds(cluster, versioned.contains(cluster));
            for hold in holds.iter().filter(|hold| hold.blocks_change(change)) {
                held.add(cluster, hold);
            }
        }
        held
    }

    fn new_clusters(&self) -> Option<NewClusters> {
        let observed = Some(&self.observed).filter(|observed| observed.uses_runs())?;
        let empty = selected(&observed.bindings);
        let empty = empty.filter(|binding| binding.spec.resource_snapshot_name.is_empty());
        let mut empty: BTreeSet<String> = empty.map(|binding| binding.name_any()).collect();
        for moved in self
            .plan
            .runs
            .steps
            .iter()
            .flat_map(|step| &step.plan.moves)
        {
            empty.remove(&moved.binding);
        }
        let (mut clusters, mut index) = (Vec::new(), None);
        for next in &self.plan.bindings.replace {
            let snapshot = &next.spec.resource_snapshot_name;
            if empty.contains(&next.name_any()) && !snapshot.is_empty() {
                index = names::master_snapshot_index(&observed.key().name, snapshot);
                clusters.push(next.spec.target_cluster.clone());
            }
        }
        clusters.sort_by(|a, b| text::natural_order(a, b));
        index.map(|index| NewClusters { clusters, index })
    }
}

impl Notice {
    fn of_problem(problem: &Problem) -> Self {
        Self::of_note(&GateNote::of_problem(problem))
    }

    fn of_note(note: &GateNote) -> Self {
        Self {
            reason: note.reason.as_str(),
            message: note.message.clone(),
        }
    }
}

fn dependency_waits(held: &BlockingGates) -> Vec<Waiting> {
    let mut all: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (cluster, waits) in &held.by_dependency {
        all.entry(waits.clone()).or_default().push(cluster.clone());
    }
    let group = |(waits, mut clusters): (String, Vec<String>)| {
        clusters.sort_by(|a, b| text::natural_order(a, b));
        Waiting { clusters, waits }
    };
    all.into_iter().map(group).collect()
}
