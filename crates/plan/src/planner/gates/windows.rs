//! The state of a class's windows for each cluster. Clusters with the same windows share one computation.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};

use jiff::Timestamp;
use windlass_api::run::RunState;
use windlass_gates::Class;
use windlass_gates::windows::{ApplicableWindows, Closed, ClusterStageAndLabels, Windows};
use windlass_scheduler::selector::Selector;

use super::hold::RolloutHold;
use crate::planner::observed_state::ObservedState;
use crate::record::Labels;

pub(crate) struct WindowStates<'a> {
    windows: Option<&'a Windows>,
    now: Timestamp,
    /// The stage of each cluster in the runs that have started.
    in_runs: HashMap<&'a str, &'a str>,
    /// The stages of the class's strategy. They come first, because a tenant may write the strategy of a run.
    stages: Vec<(&'a str, Selector<'a>)>,
    known: RefCell<BTreeMap<ApplicableWindows, Option<Closed>>>,
}

impl<'a> WindowStates<'a> {
    pub(crate) fn new(observed: &'a ObservedState) -> Self {
        let windows = observed
            .class()
            .map(Class::windows)
            .filter(|it| !it.is_empty());
        let mut states = Self {
            windows,
            now: observed.now,
            in_runs: HashMap::new(),
            stages: Vec::new(),
            known: RefCell::default(),
        };
        if windows.is_some_and(|it| it.stages().next().is_some()) {
            let statuses = observed
                .runs
                .iter()
                .filter(|open| open.run.spec.state.unwrap_or_default() != RunState::Initialize)
                .filter_map(|open| open.run.status.as_ref());
            for stage in statuses.flat_map(|it| it.stages_status.iter().flatten()) {
                let clusters = stage.clusters.iter();
                states
                    .in_runs
                    .extend(clusters.map(|it| (&*it.cluster_name, &*stage.stage_name)));
            }
            let stages = observed
                .auto_run_strategy
                .iter()
                .flat_map(|it| &it.spec.stages);
            let stages = stages.filter_map(|it| {
                Some((&*it.name, Selector::new(it.label_selector.as_ref()?).ok()?))
            });
            states.stages.extend(stages);
        }
        states
    }

    /// What holds a cluster if its windows allow no update now.
    pub(crate) fn hold_for_cluster(&self, cluster: &str, labels: &Labels) -> Option<RolloutHold> {
        self.hold_at(cluster, labels, self.now)
    }

    fn hold_at(&self, cluster: &str, labels: &Labels, at: Timestamp) -> Option<RolloutHold> {
        let windows = self.windows?;
        let by_labels = || Some(self.stages.iter().find(|(_, it)| it.matches(labels))?.0);
        let stage = by_labels().or_else(|| self.in_runs.get(cluster).copied());
        if stage.is_some() || windows.stages().next().is_none() {
            return self.hold_for_stage(windows, stage, labels, at);
        }
        // The cluster may belong to any stage, so the windows of each must be open.
        let mut named = windows.stages();
        named.find_map(|stage| self.hold_for_stage(windows, Some(stage), labels, at))
    }

    /// Whether a cluster's windows have been closed without a break since this time.
    pub(crate) fn is_closed_since(&self, cluster: &str, labels: &Labels, since: Timestamp) -> bool {
        self.hold_for_cluster(cluster, labels).is_some()
            && matches!(self.hold_at(cluster, labels, since), Some(RolloutHold::Window(it)) if it.opens_at.is_none_or(|at| at > self.now))
    }

    fn hold_for_stage(
        &self,
        windows: &Windows,
        stage: Option<&str>,
        labels: &Labels,
        at: Timestamp,
    ) -> Option<RolloutHold> {
        match windows.applicable_to(ClusterStageAndLabels { stage, labels }) {
            Err(what) => Some(RolloutHold::TimeZone(what)),
            Ok(applying) if at != self.now => windows
                .closed_state_for(&applying, at)
                .map(RolloutHold::Window),
            Ok(applying) => {
                let mut known = self.known.borrow_mut();
                let state = known
                    .entry(applying)
                    .or_insert_with_key(|it| windows.closed_state_for(it, self.now));
                state.map(RolloutHold::Window)
            }
        }
    }

    /// The state of the windows, if they are closed, and none of them depends on the cluster.
    pub(crate) fn common_closed_window(&self) -> Option<Closed> {
        self.windows.filter(|it| it.are_same_for_all_clusters())?;
        match self.hold_for_cluster("", &Labels::new())? {
            RolloutHold::Window(closed) => Some(closed),
            _ => None,
        }
    }

    /// When to ask again for the clusters that were asked for so far.
    pub(crate) fn next_change(&self) -> Option<Timestamp> {
        self.known
            .borrow()
            .values()
            .filter_map(|it| (*it)?.until)
            .min()
    }
}
