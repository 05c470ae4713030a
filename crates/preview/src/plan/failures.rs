//! Whether a plan shows that its version can't run (docs/reference/plan.md#exit-codes).

use std::collections::BTreeSet;

use windlass_api::class::GateReason;
use windlass_api::text::some_of;
use windlass_plan::planner::{DesiredPlacement, mismatched};

use super::View;
use crate::forecast::{self, Blame, Fault, HubState};

/// How many clusters a message names.
const NAMED: usize = 3;

/// What only the hub's state shows.
#[derive(Default)]
pub(super) struct Obstacles {
    /// Names the clusters whose labels no longer match, and the next step.
    pub mismatch: Option<String>,
    /// Those clusters. They get nothing new, so their faults don't count.
    pub mismatched: BTreeSet<String>,
    /// An object that no cluster can apply.
    rejection: Option<String>,
}

impl Obstacles {
    pub(super) fn of(live: &HubState) -> Self {
        if live.picture.placement.metadata.deletion_timestamp.is_some() {
            return Self::default();
        }
        let mut pauses = mismatched::pauses(&live.picture);
        if !pauses.is_empty() {
            // An edit of the policy deselects them.
            let selected = DesiredPlacement::of(&live.picture).schedule.selected;
            pauses.retain(|name, _| selected.iter().any(|it| it.cluster_name == *name));
        }
        Self {
            mismatch: mismatched::message(&pauses),
            mismatched: pauses.into_keys().map(str::to_owned).collect(),
            rejection: forecast::first_rejection(live),
        }
    }
}

impl View {
    /// The faults of the clusters that would get the version, each with those clusters.
    fn faults(&self) -> impl Iterator<Item = (String, &Fault)> {
        let variants = self.preview.decided.iter().flat_map(|it| &it.variants);
        variants.filter_map(|variant| {
            let mut clusters = Vec::from_iter(&variant.clusters);
            clusters.retain(|it| !self.obstacles.mismatched.contains(*it));
            let fault = variant.fault.as_ref().filter(|_| !clusters.is_empty())?;
            Some((some_of(clusters, NAMED), fault))
        })
    }

    /// Why the overrides fail on a cluster.
    #[must_use]
    pub fn override_failure(&self) -> Option<&str> {
        let (_, fault) = self.faults().find(|it| it.1.error_in == Blame::Overrides)?;
        Some(&fault.error)
    }

    /// Why the version itself can't run on a cluster.
    #[must_use]
    pub fn version_failure(&self) -> Option<String> {
        let decided = self.preview.decided.as_ref();
        let endless = decided.and_then(|it| it.rollout.endless_wait.as_ref());
        match self.faults().next() {
            Some((clusters, _)) => Some(format!("{clusters} can't get this version")),
            None => self.obstacles.rejection.as_ref().or(endless).cloned(),
        }
    }

    /// Why the version can't run with the fleet as it is now. Another step of a pipeline may still change that.
    #[must_use]
    pub fn fleet_failure(&self) -> Option<String> {
        let shortage = self.scheduling.shortage.as_ref();
        let shortage = shortage.filter(|_| self.scheduling.needs_change);
        let passing = [GateReason::Paused, GateReason::DependencyNotFound].map(GateReason::as_str);
        let mut problems = self.gates.iter().flat_map(|it| &it.forecast.problems);
        let problem = problems.find(|it| !passing.contains(&it.reason));
        let refusing = self.takeovers.iter();
        let refusing = refusing.filter(|it| it.refuses_object());
        let refusing = Vec::from_iter(refusing.map(|it| &it.cluster));
        let takeover = (!refusing.is_empty()).then(|| {
            format!(
                "an object on {} can't be taken over",
                some_of(refusing, NAMED)
            )
        });
        let reported = shortage.or(problem.map(|it| &it.message));
        reported.cloned().or(takeover)
    }
}
