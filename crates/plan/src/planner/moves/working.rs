//! The version that a move takes along. A new copy has no earlier Pods that could serve while its version is broken.
//!
//! It is the first of these that still exists, and is not rejected:
//!
//! 1. In a rebalance, the copy's version. Otherwise that only if it has been available, there or on another cluster.
//! 2. The last version that was available on the copy's cluster, the one before its last run, or the last that
//!    succeeded.
//! 3. The same for the copies that it has replaced, because a replacement may be lost before it serves.
//! 4. The copy's version.
//!
//! With automatic runs, the replacement of a drained copy first tries [`version_for_vacancy`].

use windlass_api::moves::MoveReason;
use windlass_status::assignment::Assignment;

use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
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
    let evidence = Evidence::new(context);
    let translate = |source: &StoredBinding<'_>, version: &ResolvedVersion| {
        let is_fit = !evidence.is_rejected(source.cluster, version);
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
    context.observed.auto_run_settings()?;
    let evidence = Evidence::new(context);
    let before = version_before_run(context, lost);
    let mut had = lost.version.iter().chain(&before);
    let served = had.find(|it| !evidence.is_unverified(lost.cluster, it))?;
    let version = translate_version(context, lost.cluster, served, cluster, None)?;
    let (had, gets) = (served.overrides.keys(), version.overrides.keys());
    // If each cluster has an override of its own, the resources without any have served nowhere.
    let needs_trial = has_guarded_stages(context) && had.iter().all(|it| gets.contains(it));
    Some(with_earlier_overrides(context, cluster, &version, |key| {
        needs_trial && !had.contains(key) && !is_rolled_out(context, key)
    }))
}

/// Whether approvals or checks guard the stages. Without those, a standby would lack a later override for no benefit.
fn has_guarded_stages(context: &PlanContext<'_>) -> bool {
    let observed = context.observed;
    let strategy = observed.auto_run_strategy.iter();
    let mut stages = strategy.flat_map(|it| &it.spec.stages);
    observed.class().is_some_and(|it| !it.checks().is_empty())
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

/// The versions that a copy could have instead of its own, the latest first.
fn earlier_versions<'a>(
    context: &'a PlanContext<'a>,
    source: &'a StoredBinding<'a>,
) -> impl Iterator<Item = ResolvedVersion> + 'a {
    let (versions, cluster, spec) = (&context.versions, source.cluster, &source.binding.spec);
    let available = source.record.last_available.as_ref();
    let available = available.and_then(|it| versions.resolve_record(cluster, it));
    let previous = version_before_run(context, source);
    let succeeded = std::iter::once_with(move || {
        LastSucceededVersion::of(context).map(|it| it.version_for_cluster(spec))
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
    let exists = |key| context.observed.override_snapshot(&key).is_some();
    if earlier.overrides.keys().into_iter().all(exists) {
        return earlier;
    }
    let mut assignment = earlier.assignment();
    assignment.overrides = own.overrides.as_snapshots();
    context.versions.with_current_labels(cluster, assignment)
}
