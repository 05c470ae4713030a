//! What has served in the place of a cluster. A new copy has no earlier Pods that could serve while its version is
//! broken, so it gets the first of these that still exists, and is not rejected:
//!
//! 1. The other copy's version, if it has been available on any cluster, or a user rebalances.
//! 2. The last version that was available there, the one before its last run, or the last that has passed its stage.
//! 3. The same for the copies that it has replaced, because a replacement may be lost before it serves.
//! 4. The other copy's version.

use windlass_api::moves::MoveReason;
use windlass_status::assignment::Assignment;
use windlass_status::runs::{clusters, has_started_rollback};

use super::{Choice, Keeper};
use crate::planner::cluster::ClusterPlan;
use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
use crate::planner::gates::hold::RolloutChange;
use crate::planner::inherited_version::{
    has_version_of_source, inherited_version, is_rolled_out, translate_version,
    with_earlier_overrides,
};
use crate::planner::stored::StoredBinding;
use crate::planner::version::ResolvedVersion;

/// The version for the new copy of a move. `copies` has the one that did the work last, and then those before it.
pub(super) fn version_for_move(
    evidence: &Evidence<'_>,
    copies: &[&StoredBinding<'_>],
    reason: MoveReason,
    cluster: &str,
) -> Option<ResolvedVersion> {
    let (context, first) = (evidence.context, copies.first()?);
    let is_drained = reason == MoveReason::Eviction
        && first.record.replicas.is_none()
        && context.observed.auto_run_settings().is_some();
    let vacancy = is_drained.then(|| version_for_vacancy(evidence, first, cluster));
    vacancy.flatten().or_else(|| {
        let own = copies
            .iter()
            .filter(|_| reason == MoveReason::Rebalance)
            .take(1);
        let own = own.filter_map(|it| Some((it.cluster, it.version.clone()?)));
        own.chain(candidates(evidence, copies))
            .filter(|(source, it)| !evidence.is_rejected(source, it))
            .find_map(|(source, it)| translate_version(context, source, &it, cluster, None))
    })
}

/// The version for the replacement of an evicted or leaving copy. Unlike that of a move, it takes no part in the run
/// that is under way, so a version that runs have verified comes first.
pub(in crate::planner) fn version_for_vacancy(
    evidence: &Evidence<'_>,
    lost: &StoredBinding<'_>,
    cluster: &str,
) -> Option<ResolvedVersion> {
    let (context, copies) = (evidence.context, [lost]);
    let verified =
        candidates(evidence, &copies).filter(|(source, it)| !evidence.is_unverified(source, it));
    let open =
        candidates(evidence, &copies).filter(|(source, it)| !evidence.is_rejected(source, it));
    let (had, version) = verified.chain(open).find_map(|(source, served)| {
        let version = translate_version(context, source, &served, cluster, None)?;
        Some((served.overrides.keys(), version))
    })?;
    let gets = version.overrides.keys();
    // If each cluster has an override of its own, the resources without any have served nowhere.
    let needs_trial = has_guarded_stages(context) && had.iter().all(|it| gets.contains(it));
    Some(with_earlier_overrides(context, cluster, &version, |key| {
        needs_trial && !had.contains(key) && !is_rolled_out(context, key)
    }))
}

/// The version for a copy that has failed over. It follows also while its cluster is unhealthy, because it may have to
/// serve as soon as it is back. It goes back at once, and forward when the keeper's version has succeeded.
pub(super) fn version_of_keeper(
    evidence: &Evidence<'_>,
    copy: &ClusterPlan<'_>,
    keeper: &Keeper<'_>,
) -> Option<Choice> {
    let (context, stored, has) = (evidence.context, copy.stored?, copy.version_before_plan());
    let version = inherited_version(context, keeper.stored, &copy.name, has)
        .filter(|it| has.is_none_or(|has| has.assignment() != it.assignment()))?;
    let index = |it: &ResolvedVersion| context.observed.groups.index_of(&it.snapshot);
    let is_older = index(&version) < has.and_then(index);
    let is_verified =
        !evidence.is_unverified(keeper.stored.cluster, keeper.stored.version.as_ref()?);
    let has_run = || {
        has.is_some_and(|it| it.has_content_of(&version))
            || evidence.proves_rollback(stored, &version)
    };
    let change = match is_older {
        true if is_being_rolled_out(context, stored) => return None,
        true if has_run() => RolloutChange::Revert,
        _ if keeper.is_settled && is_verified => RolloutChange::Follow,
        _ => return None,
    };
    Some(Choice::inherited(version, change))
}

/// Whether the run that has given a copy its version goes on. Its replacement is then merely behind.
fn is_being_rolled_out(context: &PlanContext<'_>, copy: &StoredBinding<'_>) -> bool {
    let mut runs = context.observed.runs.iter();
    runs.any(|it| {
        // A run records the start of a cluster before it writes the binding.
        let has_started =
            clusters(&it.run).any(|it| it.cluster_name == copy.cluster && it.previous.is_some());
        (has_started || copy.is_updated_by(&it.run)) && !has_started_rollback(&it.run)
    })
}

/// The versions of the list above, each with its cluster.
fn candidates<'a>(
    evidence: &'a Evidence<'_>,
    copies: &'a [&'a StoredBinding<'a>],
) -> impl Iterator<Item = (&'a str, ResolvedVersion)> {
    let context = evidence.context;
    let served = copies
        .iter()
        .filter_map(|it| Some((*it, it.version.as_ref()?)));
    let served = served.flat_map(move |(source, own)| {
        let available = source.record.last_available.as_ref();
        let available =
            available.and_then(|it| context.versions.resolve_record(source.cluster, it));
        let earlier = [available, version_before_run(context, source)]
            .into_iter()
            .chain(std::iter::once_with(move || evidence.last_passed(source)))
            .flatten()
            .map(move |it| with_existing_overrides(context, source.cluster, it, own));
        let all = has_served(context, source)
            .then(|| own.clone())
            .into_iter()
            .chain(earlier);
        all.map(|it| (source.cluster, it))
    });
    served.chain(
        copies
            .first()
            .and_then(|it| Some((it.cluster, it.version.clone()?))),
    )
}

/// Whether approvals or checks guard the stages. Without those, a standby would lack a later override for no benefit.
fn has_guarded_stages(context: &PlanContext<'_>) -> bool {
    let observed = context.observed;
    let strategy = observed.auto_run_strategy.iter();
    let mut stages = strategy.flat_map(|it| &it.spec.stages);
    observed.uses_runs() && observed.class().is_some_and(|it| !it.checks().is_empty())
        || stages.any(|it| it.before_stage_tasks.iter().flatten().next().is_some())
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

/// The snapshots of earlier overrides may have expired. The resources then come with the copy's overrides.
fn with_existing_overrides(
    context: &PlanContext<'_>,
    cluster: &str,
    earlier: ResolvedVersion,
    own: &ResolvedVersion,
) -> ResolvedVersion {
    if context
        .observed
        .has_override_snapshots(earlier.overrides.as_snapshots())
    {
        return earlier;
    }
    let mut assignment = earlier.assignment();
    assignment.overrides = own.overrides.as_snapshots();
    context.versions.with_current_labels(cluster, assignment)
}
