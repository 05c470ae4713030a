//! Where the rollback of a run goes if the placement has automatic runs: to the last version that succeeded. A cluster
//! may have had another one before the run, from an earlier run that failed or was replaced, or none. This
//! never takes the version into a stage in which it has not run.

use std::collections::HashMap;

use windlass_api::names::master_snapshot;
use windlass_api::placement::ApplyStrategy;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{RunInput, is_over};
use windlass_status::assignment::Assignment;
use windlass_status::runs::{clusters, has_succeeded, index_used};

use super::notes::snapshot_images;
use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
use crate::planner::gates::auto_run_record::is_catch_up;
use crate::planner::gates::is_rollback;
use crate::planner::succeeded::LastSucceededVersion;

/// A run, and what is the same for all its clusters.
struct RolloutAttempt<'a> {
    uid: Option<&'a String>,
    snapshot: String,
    apply: &'a ApplyStrategy,
    clusters: HashMap<&'a str, &'a ClusterStatus>,
}

impl<'a> RolloutAttempt<'a> {
    fn of(run: &'a UpdateRun) -> Option<Self> {
        Some(Self {
            uid: run.metadata.uid.as_ref(),
            snapshot: master_snapshot(&run.spec.placement_name, index_used(run)?),
            apply: run.status.as_ref()?.applied_strategy.as_ref()?,
            clusters: clusters(run).map(|it| (&*it.cluster_name, it)).collect(),
        })
    }

    fn previous_assignment(&self, cluster: &str) -> Option<Assignment<'a>> {
        Assignment::from_record(self.clusters.get(cluster)?.previous.as_ref()?, self.apply)
    }

    fn has_assigned_version(&self, cluster: &str, version: &Assignment<'_>) -> bool {
        let entry = self.clusters.get(cluster);
        entry.is_some_and(|it| {
            Assignment::new(&self.snapshot, (*it).into(), Some(self.apply)) == *version
        })
    }
}

/// Adds the clusters that had only a first part of the app: a version without any workload, whose run never succeeded.
/// Going back to it would remove the app, so they count as clusters that had no version.
pub fn note_partial_installs<'a>(
    context: &'a PlanContext<'a>,
    run: &UpdateRun,
    input: &mut RunInput<'a>,
) {
    let has_no_image =
        |snapshot: &str| snapshot_images(context, snapshot).is_some_and(|it| it.is_empty());
    if context.gates.auto_run_settings().is_none()
        || context.gates.runs.iter().any(|it| has_succeeded(it))
        || context.auto_runs.success.is_some()
    {
        return;
    }
    let Some(own) = RolloutAttempt::of(run).filter(|it| !has_no_image(&it.snapshot)) else {
        return;
    };
    for stored in context.selected_bindings() {
        let had = own.previous_assignment(stored.cluster);
        if had.is_some_and(|had| has_no_image(had.snapshot)) {
            input.cluster_mut(stored.cluster).rollback_version = Some(Box::default());
        }
    }
}

/// Adds the clusters that must go to the last version that succeeded, instead of the one that they had.
pub fn note<'a>(context: &'a PlanContext<'a>, run: &UpdateRun, input: &mut RunInput<'a>) {
    let is_new_version =
        |run: &UpdateRun| !is_catch_up(run) && !is_rollback(run, &context.observed.bindings);
    let succeeded = context
        .gates
        .auto_run_settings()
        .and_then(|_| LastSucceededVersion::of(context));
    let Some((own, succeeded)) = RolloutAttempt::of(run)
        .zip(succeeded)
        .filter(|_| is_new_version(run))
    else {
        return;
    };
    let failed = context.gates.runs.iter().filter(|other| {
        other.metadata.uid != run.metadata.uid
            && is_over(other)
            && !has_succeeded(other)
            && is_new_version(other)
    });
    let failed = Vec::from_iter(failed.filter_map(|it| RolloutAttempt::of(it)));
    let hash = |name: &str| {
        context
            .observed
            .groups
            .by_name(name)
            .and_then(|(_, it)| it.hash())
    };
    let evidence = Evidence::new(context);
    for stored in context.selected_bindings() {
        let (cluster, good) = (
            stored.cluster,
            succeeded.version_for_cluster(&stored.binding.spec),
        );
        let Some(entry) = own.clusters.get(cluster) else {
            continue;
        };
        let is_unverified = |had: &Assignment<'_>| {
            let version =
                context
                    .versions
                    .with_labels(cluster, *had, &context.labels_and_values(cluster));
            !version.has_content_of(&good)
                && (hash(had.snapshot) != hash(&good.snapshot)
                    || failed
                        .iter()
                        .any(|it| it.has_assigned_version(cluster, had)))
        };
        let is_left_behind = entry.previous.is_none()
            && failed
                .iter()
                .any(|it| it.uid == stored.record.update_run.as_ref())
            && !succeeded.has_same_content(stored);
        let goes_further = entry.previous.is_some()
            && own
                .previous_assignment(cluster)
                .as_ref()
                .is_none_or(is_unverified)
            && !context
                .version_from_run(run, entry)
                .is_some_and(|it| it.has_content_of(&good));
        if (is_left_behind || goes_further)
            && (succeeded.has_passed_stage_of(stored) || evidence.proves_rollback(stored, &good))
        {
            let cluster = input.cluster_mut(cluster);
            cluster.rollback_version = Some(Box::new(good.assignment().to_record(own.apply)));
            cluster.is_left_behind |= is_left_behind;
        }
    }
}
