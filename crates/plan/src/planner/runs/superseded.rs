//! Where an automatic run rolls back to if it has replaced a stuck one. The stuck version has never passed its gates,
//! so clusters return to what they had before it.

use std::collections::HashMap;

use windlass_api::conditions::RunCondition;
use windlass_api::names::master_snapshot;
use windlass_api::placement::ApplyStrategy;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::Exceptions;
use windlass_status::assignment::Assignment;
use windlass_status::runs::{self, clusters, index_used};

use crate::planner::context::Context;
use crate::planner::gates::auto_run_record::{Intent, is_catch_up};

/// A run, and what is the same for all its clusters.
struct Attempt<'a> {
    snapshot: String,
    apply: &'a ApplyStrategy,
    clusters: HashMap<&'a str, &'a ClusterStatus>,
}

impl<'a> Attempt<'a> {
    fn of(run: &'a UpdateRun) -> Option<Self> {
        Some(Self {
            snapshot: master_snapshot(&run.spec.placement_name, index_used(run)?),
            apply: run.status.as_ref()?.applied_strategy.as_ref()?,
            clusters: clusters(run).map(|it| (&*it.cluster_name, it)).collect(),
        })
    }

    fn before(&self, cluster: &str) -> Option<Assignment<'a>> {
        Assignment::from_record(self.clusters.get(cluster)?.previous.as_ref()?, self.apply)
    }

    fn has_given(&self, cluster: &str, version: &Assignment<'_>) -> bool {
        let entry = self.clusters.get(cluster);
        entry.is_some_and(|it| {
            Assignment::new(&self.snapshot, (*it).into(), Some(self.apply)) == *version
        })
    }
}

/// The run that an automatic run has replaced, if it still exists.
fn replaced<'a>(context: &Context<'a>, run: &UpdateRun) -> Option<&'a UpdateRun> {
    let uid = Some(Intent::of(run).filter(|_| !is_catch_up(run))?.after);
    let earlier = context
        .gates
        .runs
        .iter()
        .find(|it| it.metadata.uid == uid)?;
    runs::is(
        &earlier.status.as_ref()?.conditions,
        RunCondition::Superseded,
    )
    .then_some(earlier)
}

/// Adds the clusters that had the version of a replaced run, with the last version that succeeded.
pub fn note_verified<'a>(context: &Context<'a>, run: &UpdateRun, exceptions: &mut Exceptions<'a>) {
    let earlier = std::iter::successors(replaced(context, run), |run| replaced(context, run));
    let earlier = Vec::from_iter(
        earlier
            .take(context.gates.runs.len())
            .map_while(Attempt::of),
    );
    if earlier.is_empty() {
        return;
    }
    // Only this snapshot is sure to exist.
    let succeeded = context
        .auto_runs
        .succeeded()
        .and_then(|it| it.snapshot(context.picture));
    let (Some(own), Some(succeeded)) = (Attempt::of(run), succeeded) else {
        return;
    };
    for cluster in context.selected().map(|it| it.cluster) {
        let Some(had) = own.before(cluster) else {
            continue;
        };
        let mut verified = None;
        for attempt in &earlier {
            if attempt.has_given(cluster, verified.as_ref().unwrap_or(&had)) {
                verified = attempt.before(cluster).or(verified);
            }
        }
        if let Some(verified) = verified.filter(|it| it.snapshot == succeeded) {
            exceptions
                .ran
                .insert(cluster, verified.to_record(own.apply));
        }
    }
}
