//! Where the rollback of a run goes if the placement has automatic runs: to the last version that succeeded. A cluster
//! may have had another one before the run, from an earlier run that failed or was replaced, or none. This
//! never takes the version into a stage in which it has not run.

use std::collections::HashMap;

use windlass_api::names::master_snapshot;
use windlass_api::placement::ApplyStrategy;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::UpdateRun;
use windlass_objects::hooks::Hook;
use windlass_rollout::run::RunInput;
use windlass_status::assignment::Assignment;
use windlass_status::runs::{clusters, has_started_rollback, index_used};

use super::notes::snapshot_images;
use crate::images::images_in_objects;
use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
use crate::planner::gates::automatic::is_catch_up;
use crate::planner::gates::is_rollback;
use crate::planner::output::RunStep;
use crate::planner::rollback::unused_indexes;
use crate::planner::succeeded::LastSucceededVersion;

/// A run, and what is the same for all its clusters.
struct RolloutAttempt<'a> {
    snapshot: String,
    apply: &'a ApplyStrategy,
    clusters: HashMap<&'a str, &'a ClusterStatus>,
}

impl<'a> RolloutAttempt<'a> {
    fn of(run: &'a UpdateRun) -> Option<Self> {
        Some(Self {
            snapshot: master_snapshot(&run.spec.placement_name, index_used(run)?),
            apply: run.status.as_ref()?.applied_strategy.as_ref()?,
            clusters: clusters(run).map(|it| (&*it.cluster_name, it)).collect(),
        })
    }

    fn previous_assignment(&self, cluster: &str) -> Option<Assignment<'a>> {
        Assignment::from_record(self.clusters.get(cluster)?.previous.as_ref()?, self.apply)
    }
}

/// Whether a placement with automatic runs has had no success yet.
fn is_installing(context: &PlanContext<'_>) -> bool {
    context.observed.auto_run_settings().is_some() && context.ledger.last_success().is_none()
}

/// Whether a snapshot has no image, except in hooks. Only its content shows which those are.
fn lacks_workload(context: &PlanContext<'_>, snapshot: &str) -> bool {
    let Some(Some(content)) = context.observed.contents.get(snapshot) else {
        return snapshot_images(context, snapshot).is_some_and(|it| it.is_empty());
    };
    let lasting = content
        .manifests
        .iter()
        .filter(|it| Hook::from_manifest(it).is_none());
    images_in_objects(lasting.map(|it| &it.object)).is_empty()
}

/// A snapshot whose content [`note_partial_installs`] needs before this step starts a rollback.
pub(crate) fn missing_content(context: &PlanContext<'_>, step: &RunStep) -> Option<String> {
    if step.plan.status.rollback_status.is_none()
        || has_started_rollback(&step.run)
        || !is_installing(context)
    {
        return None;
    }
    let own = RolloutAttempt::of(&step.run)?;
    let earlier =
        clusters(&step.run).filter_map(|it| it.previous.as_ref()?.resource_snapshot_name.clone());
    earlier
        .chain([own.snapshot])
        .find(|it| !context.observed.contents.contains_key(it))
}

/// Adds the clusters whose previous version may be only a part of the app: one without a workload from before the
/// first success, or a snapshot that never ran, as after a restore. Going back to it would remove the rest, so they
/// count as clusters that had no version.
pub(crate) fn note_partial_installs<'a>(
    context: &'a PlanContext<'a>,
    run: &UpdateRun,
    input: &mut RunInput<'a>,
) {
    let (observed, Some(own)) = (context.observed, RolloutAttempt::of(run)) else {
        return;
    };
    let adds_workload = is_installing(context) && !lacks_workload(context, &own.snapshot);
    let unused = unused_indexes(
        observed
            .groups
            .iter()
            .filter_map(|(_, it)| it.master.as_deref()),
        observed.bindings.iter().map(|it| &**it),
        observed.all_runs.iter().map(|it| &**it),
    );
    for stored in context.selected_bindings() {
        // The binding knows better if the version before the run never arrived.
        let ran = input
            .clusters
            .get(stored.cluster)
            .and_then(|it| it.rollback_version.clone());
        let ran = ran
            .as_ref()
            .and_then(|it| Assignment::from_record(it, own.apply));
        let Some(had) = ran.or_else(|| own.previous_assignment(stored.cluster)) else {
            continue;
        };
        let has_never_run = observed
            .groups
            .by_name(had.snapshot)
            .is_some_and(|(index, _)| unused.contains(&index))
            && !stored.had_available(
                &context.versions,
                &context.versions.with_current_labels(stored.cluster, had),
            );
        if has_never_run || adds_workload && lacks_workload(context, had.snapshot) {
            input.cluster_mut(stored.cluster).rollback_version = Some(Box::default());
        }
    }
}

/// Adds the clusters that must go to the last version that succeeded, instead of the one that they had.
pub(crate) fn note<'a>(context: &'a PlanContext<'a>, run: &UpdateRun, input: &mut RunInput<'a>) {
    let is_new_version =
        |run: &UpdateRun| !is_catch_up(run) && !is_rollback(run, &context.observed.bindings);
    let succeeded = context
        .observed
        .auto_run_settings()
        .and_then(|_| LastSucceededVersion::of(context));
    let Some((own, succeeded)) = RolloutAttempt::of(run)
        .zip(succeeded)
        .filter(|_| is_new_version(run))
    else {
        return;
    };
    let hash = |name: &str| context.observed.groups.hash_of(name);
    let evidence = Evidence::new(context);
    for stored in context.selected_bindings() {
        let (cluster, good) = (
            stored.cluster,
            succeeded.version_for_cluster(stored.cluster),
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
                    || evidence.is_unverified(cluster, &version))
        };
        let mut open = context.observed.runs.iter();
        // Only a person's rollback, with its approvals, takes a cluster from a version that has succeeded.
        let is_left_behind = entry.previous.is_none()
            && !open.any(|it| stored.is_updated_by(&it.run))
            && stored.version.as_ref().is_some_and(|it| {
                evidence.is_unverified(cluster, it) && !evidence.has_ever_succeeded(cluster, it)
            })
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
