//! The version that a move takes along. A new copy has no earlier Pods that could serve while its version is broken.
//!
//! It is the first of these that still exists, and has not failed an update run:
//!
//! 1. In a rebalance, the copy's version. Otherwise that only if it has been available, there or on another cluster.
//! 2. The last version that was available on the copy's cluster, the one before its last run, or the last that
//!    succeeded.
//! 3. The same for the copies that it has replaced, because a replacement may be lost before it serves.
//! 4. The copy's version.
//!
//! With automatic runs, the replacement of a drained copy first tries [`version_for_vacancy`].

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::conditions::{RunCondition, Status};
use windlass_api::moves::MoveReason;
use windlass_api::names::master_snapshot;
use windlass_api::scoped::UpdateRun;
use windlass_status::assignment::Assignment;
use windlass_status::runs::{clusters, find, has_started_rollback, has_succeeded, index_used, is};

use crate::planner::context::PlanContext;
use crate::planner::gates::auto_run_record::is_catch_up;
use crate::planner::inherited_version::{
    has_version_of_source, is_rolled_out, translate_version, with_earlier_overrides,
};
use crate::planner::stored::StoredBinding;
use crate::planner::succeeded::LastSucceededVersion;
use crate::planner::version::ResolvedVersion;

/// The version of a scheduled copy for another cluster; none if no version is fit. `copies` has the one that did the
/// work last, and then those before it.
pub(super) fn version_for_new_copy(
    context: &PlanContext<'_>,
    copies: &[&StoredBinding<'_>],
    reason: MoveReason,
    cluster: &str,
) -> Option<ResolvedVersion> {
    let is_drained =
        |it: &&&StoredBinding<'_>| reason == MoveReason::Eviction && it.record.replicas.is_none();
    let drained = copies.first().filter(is_drained);
    if let Some(version) = drained.and_then(|it| version_for_vacancy(context, it, cluster)) {
        return Some(version);
    }
    let translate = |source: &StoredBinding<'_>, version: &ResolvedVersion| {
        let is_fit = !has_failed(context, source.cluster, version);
        is_fit.then(|| translate_version(context, source.cluster, version, cluster, None))?
    };
    let served = copies.iter().find_map(|source| {
        let own = source.version.as_ref()?;
        let is_trusted = reason == MoveReason::Rebalance || has_served(context, source);
        let earlier = earlier_versions(context, source);
        let earlier = earlier.map(|it| with_existing_overrides(context, source.cluster, it, own));
        let mut all = is_trusted.then(|| own.clone()).into_iter().chain(earlier);
        all.find_map(|it| translate(source, &it))
    });
    served.or_else(|| {
        let source = copies.first()?;
        translate(source, source.version.as_ref()?)
    })
}

/// With automatic runs, the version of an evicted or leaving copy for its replacement. It lacks the change of a run
/// that has not succeeded, because that run could not take it back there.
pub(in crate::planner) fn version_for_vacancy(
    context: &PlanContext<'_>,
    lost: &StoredBinding<'_>,
    cluster: &str,
) -> Option<ResolvedVersion> {
    let is_going_back = context
        .auto_runs
        .success
        .as_ref()
        .is_some_and(|it| it.version.is_none());
    if is_going_back || context.observed.auto_run_settings().is_none() {
        return None;
    }
    let mut runs = context.observed.all_runs.iter();
    let is_unproven = runs.any(|run| lost.is_updated_by(run) && !has_succeeded(run))
        || is_from_deleted_run(context, lost);
    let served = match is_unproven && lost.record.rolled_back.is_none() {
        true => version_before_run(context, lost)
            .filter(|it| !has_only_unsuccessful_runs(context, lost.cluster, it)),
        false => lost.version.clone(),
    };
    let served = served.filter(|it| !has_failed(context, lost.cluster, it))?;
    let version = translate_version(context, lost.cluster, &served, cluster, None)?;
    let (had, gets) = (served.overrides.keys(), version.overrides.keys());
    // If each cluster has an override of its own, the resources without any have served nowhere.
    let since = last_guarded_run_start(context).filter(|_| had.iter().all(|it| gets.contains(it)));
    Some(with_earlier_overrides(context, cluster, &version, |key| {
        let written = context
            .versions
            .override_snapshot(key)
            .and_then(|it| it.created());
        written
            .zip(since)
            .is_some_and(|(written, since)| written.0 > since)
            && !had.contains(key)
            && !is_rolled_out(context, key)
    }))
}

/// When the last successful run of a version was created, if approvals or checks guard the stages. Without those, a
/// standby would lack a later override for no benefit.
fn last_guarded_run_start(context: &PlanContext<'_>) -> Option<Timestamp> {
    let observed = context.observed;
    let mut stages = observed
        .auto_run_strategy
        .iter()
        .flat_map(|it| &it.spec.stages);
    let is_guarded = !observed.class()?.checks().is_empty()
        || stages.any(|it| it.before_stage_tasks.iter().flatten().next().is_some());
    let runs = observed
        .all_runs
        .iter()
        .filter(|run| is_guarded && has_succeeded(run) && !is_catch_up(run));
    runs.filter_map(|run| Some(run.creation_timestamp()?.0))
        .max()
}

/// The version that a copy had before its last run.
fn version_before_run(
    context: &PlanContext<'_>,
    copy: &StoredBinding<'_>,
) -> Option<ResolvedVersion> {
    // This record omits the apply strategy of the run, which the binding has since.
    let apply = copy.binding.spec.apply_strategy.clone().unwrap_or_default();
    let previous = Assignment::from_record(copy.record.previous_version.as_ref()?, &apply)?;
    Some(context.versions.with_current_labels(copy.cluster, previous))
}

/// Whether the version of a copy has been available, there or on another cluster.
fn has_served(context: &PlanContext<'_>, source: &StoredBinding<'_>) -> bool {
    let proves = |other: &StoredBinding<'_>| {
        other.has_been_available(context.observed)
            && !other.has_any_zero_share()
            && has_version_of_source(context, other, source)
    };
    source.has_been_available(context.observed) || context.selected_bindings().any(proves)
}

/// The versions that a copy could have instead of its own, the latest first.
fn earlier_versions<'a>(
    context: &'a PlanContext<'a>,
    source: &'a StoredBinding<'a>,
) -> impl Iterator<Item = ResolvedVersion> + 'a {
    let (versions, cluster, spec) = (&context.versions, source.cluster, &source.binding.spec);
    let available = source.record.last_available.as_ref();
    let available = available.and_then(|it| versions.resolve_record(cluster, it));
    let previous = version_before_run(context, source);
    // This reads all runs, so it waits until no other version is fit.
    let succeeded = std::iter::once_with(move || {
        LastSucceededVersion::of(context)
            .map(|it| it.version_for_cluster(spec))
            .or_else(|| {
                let runs = context
                    .observed
                    .all_runs
                    .iter()
                    .filter(|run| has_succeeded(run));
                let own = runs.filter_map(|run| {
                    let entry = clusters(run).find(|it| it.cluster_name == cluster)?;
                    Some((
                        run.creation_timestamp(),
                        context.version_from_run(run, entry)?,
                    ))
                });
                own.max_by_key(|(at, _)| at.clone()).map(|(_, it)| it)
            })
    });
    [available, previous].into_iter().chain(succeeded).flatten()
}

/// The snapshots of earlier overrides may have expired. The resources then come with the copy's overrides.
fn with_existing_overrides(
    context: &PlanContext<'_>,
    cluster: &str,
    earlier: ResolvedVersion,
    own: &ResolvedVersion,
) -> ResolvedVersion {
    let exists = |key| context.versions.override_snapshot(&key).is_some();
    if earlier.overrides.keys().into_iter().all(exists) {
        return earlier;
    }
    let mut assignment = earlier.assignment();
    assignment.overrides = own.overrides.as_snapshots();
    context.versions.with_current_labels(cluster, assignment)
}

/// Whether a run is about this version of a cluster.
fn rolls_out(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    cluster: &str,
    version: &ResolvedVersion,
) -> bool {
    let observed = context.observed;
    let hash = |name: &str| observed.groups.hash_of(name);
    match clusters(run).find(|it| it.cluster_name == cluster) {
        Some(entry) => context
            .version_from_run(run, entry)
            .is_some_and(|it| it.matches_ignoring_labels(version)),
        None => index_used(run).is_some_and(|it| {
            hash(&master_snapshot(&run.spec.placement_name, it)) == hash(&version.snapshot)
        }),
    }
}

/// Whether a version of a cluster has had runs, and none has succeeded. That includes runs that were taken over.
fn has_only_unsuccessful_runs(
    context: &PlanContext<'_>,
    cluster: &str,
    version: &ResolvedVersion,
) -> bool {
    let runs = context.observed.all_runs.iter();
    let mut own = runs
        .filter(|run| rolls_out(context, run, cluster, version))
        .peekable();
    own.peek().is_some() && !own.any(|run| has_succeeded(run))
}

/// Whether a version of a cluster has failed a run, and has succeeded in none.
pub(super) fn has_failed(
    context: &PlanContext<'_>,
    cluster: &str,
    version: &ResolvedVersion,
) -> bool {
    let is_failure = |run: &UpdateRun| {
        let conditions = run.status.as_ref().map_or(&None, |it| &it.conditions);
        let result = find(conditions, RunCondition::Succeeded);
        // A run that another one has taken over says nothing against its version.
        has_started_rollback(run)
            || result.is_some_and(|it| it.status == Status::False.as_str())
                && !is(conditions, RunCondition::Superseded)
    };
    let is_last_success = || {
        let mut own = context
            .selected_bindings()
            .filter(|it| it.cluster == cluster);
        own.any(|own| {
            LastSucceededVersion::of(context).is_some_and(|it| {
                it.version_for_cluster(&own.binding.spec)
                    .matches_ignoring_labels(version)
            })
        })
    };
    let runs = context
        .observed
        .all_runs
        .iter()
        .map(|run| &**run)
        .filter(|run| rolls_out(context, run, cluster, version));
    // Without a last success, a version whose result is unknown is all that can serve.
    let may_have_failed = || {
        let mut own = context
            .selected_bindings()
            .filter(|it| it.cluster == cluster);
        context.auto_runs.last_succeeded_version().is_some()
            && own
                .any(|it| it.version.as_ref() == Some(version) && is_from_deleted_run(context, it))
    };
    (runs.clone().any(is_failure) || may_have_failed())
        && !runs.clone().any(has_succeeded)
        && !is_last_success()
}

/// Whether a copy has its version from a run that was deleted without a success. Only the record of automatic runs
/// can show that.
pub(super) fn is_from_deleted_run(context: &PlanContext<'_>, copy: &StoredBinding<'_>) -> bool {
    let snapshot = &copy.binding.spec.resource_snapshot_name;
    let index = context.observed.groups.index_of(snapshot);
    context.observed.auto_run_settings().is_some()
        && copy.record.update_run.is_some()
        && !context
            .observed
            .all_runs
            .iter()
            .any(|run| copy.is_updated_by(run))
        && LastSucceededVersion::of(context)
            .is_none_or(|it| index >= Some(it.version.index) && !it.has_same_content(copy))
}
