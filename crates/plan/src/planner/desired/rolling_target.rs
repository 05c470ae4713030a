//! The target of a rolling update. That is the version on the hub, unless the app is paused or the version is rejected:
//!
//! | the cluster | then gets |
//! |---|---|
//! | any, after a rollback | its target. Without `--to`, a cluster keeps an earlier version |
//! | lacks the app | the oldest version that the others have |
//! | has a change that was reverted before it reached all clusters | the version on the hub |

use windlass_api::decisions::RollbackRequest;

use super::Choice;
use crate::planner::cluster::ClusterPlan;
use crate::planner::context::PlanContext;
use crate::planner::evidence::{Evidence, LoadedVersion};
use crate::planner::gates::hold::RolloutChange;
use crate::planner::inherited_version::inherited_version;
use crate::planner::ledger::Version;
use crate::planner::observed_state::decided::rollback_snapshot_name;
use crate::planner::stored::StoredBinding;
use crate::planner::version::ResolvedVersion;

pub(in crate::planner) struct RollingTarget<'a> {
    context: &'a PlanContext<'a>,
    /// None if the clusters may head for the version on the hub.
    held: Option<Held<'a>>,
}

struct Held<'a> {
    rollback: Option<Rollback<'a>>,
    /// The cluster whose version new clusters get.
    model: Option<&'a StoredBinding<'a>>,
    /// Whether a revert may go on.
    is_latest_running: bool,
}

struct Rollback<'a> {
    evidence: Evidence<'a>,
    target: LoadedVersion<'a>,
    snapshot: String,
    index: Option<u64>,
    request: RollbackRequest,
}

/// The version that a request means: one of the ledger, or else its resources with the overrides of the clusters.
///
/// # Errors
/// Why no cluster goes back, as a sentence.
pub(in crate::planner) fn version_of_request(
    context: &PlanContext<'_>,
    request: &RollbackRequest,
) -> Result<Version, String> {
    let (observed, ledger) = (context.observed, &context.ledger);
    let gone = || format!("Version {} no longer exists", request.index);
    let snapshot = rollback_snapshot_name(observed, request).ok_or_else(gone)?;
    let accepted = ledger
        .target
        .as_ref()
        .filter(|it| it.run.is_none() && ledger.rollback.as_ref() == Some(request));
    if let Some(entry) = accepted.and_then(|it| ledger.entry(&it.version)) {
        return Ok(entry.version.clone());
    } else if let Some(why) = ledger.refusal_of(request) {
        return Err(format!(
            "No cluster goes back, because {why}. To end the pause: windlass resume {}",
            observed.key()
        ));
    }
    let on_clusters = || {
        let all = context.bindings_with_version();
        let apply = all
            .clone()
            .find_map(|it| Some(it.version.as_ref()?.apply.to_strategy()));
        let each = all.map(|it| (it.cluster, (&it.binding.spec).into()));
        let apply = apply.as_ref().or(observed.apply_strategy());
        observed.version_on_clusters(observed.groups.index_of(&snapshot)?, apply, each)
    };
    let known = ledger.requested(request, &request.hash, &context.latest_version().digest);
    let version = known
        .cloned()
        .or_else(|| request.version.is_none().then(on_clusters)?);
    version.ok_or_else(gone)
}

impl<'a> Rollback<'a> {
    fn of(context: &'a PlanContext<'a>) -> Option<Self> {
        let (observed, request) = (context.observed, context.observed.rollback_target()?);
        let version = version_of_request(context, &request).ok()?;
        let snapshot = rollback_snapshot_name(observed, &request)?;
        Some(Self {
            evidence: Evidence::new(context),
            target: LoadedVersion::new(context, &version),
            index: observed.groups.index_of(&snapshot),
            snapshot,
            request,
        })
    }

    /// What it leaves a cluster with that `has` a version.
    fn version_for(&self, cluster: &str, has: &ResolvedVersion) -> ResolvedVersion {
        let context = self.evidence.context;
        let own = context.observed.groups.index_of(&has.snapshot);
        let has_earlier_overrides = || {
            let position = self.evidence.position_of(cluster, has);
            position.is_some() && position < context.ledger.position(&self.target.version.digest)
        };
        let is_earlier =
            own.is_some() && own < self.index || own == self.index && has_earlier_overrides();
        if self.request.only_back && is_earlier {
            return has.clone();
        }
        let version = self.target.for_cluster(&self.snapshot, cluster, Some(has));
        if self.request.version.is_some() || version.apply == has.apply {
            return version;
        }
        // Such a target is put together from what clusters have, and its apply strategy may be that of only one.
        let mut assignment = version.assignment();
        assignment.apply = has.apply;
        context.versions.with_current_labels(cluster, assignment)
    }
}

impl<'a> RollingTarget<'a> {
    pub(in crate::planner) fn of(context: &'a PlanContext<'a>) -> Self {
        let observed = context.observed;
        let held = || {
            let index =
                |it: &StoredBinding<'_>| observed.groups.index_of(&it.version.as_ref()?.snapshot);
            let is_latest = |it: &StoredBinding<'_>| context.has_latest_content(it);
            // During a rollout, the oldest version is the one that has worked. That of a paused cluster may be much
            // older.
            let versioned = context.stored.iter().filter(|it| index(it).is_some());
            Held {
                rollback: Rollback::of(context),
                model: versioned.min_by_key(|it| {
                    (
                        context.is_cluster_paused(it.cluster),
                        index(it),
                        is_latest(it),
                    )
                }),
                is_latest_running: !observed.is_latest_rejected
                    && context.selected_bindings().any(is_latest),
            }
        };
        Self {
            context,
            held: (!observed.allows_change(RolloutChange::NewTarget)).then(held),
        }
    }

    /// Whether a cluster has what a user's rollback leaves it with.
    pub(in crate::planner) fn is_rolled_back(&self, cluster: &str, has: &ResolvedVersion) -> bool {
        let mut rollback = self.held.iter().flat_map(|it| &it.rollback);
        rollback.any(|it| it.version_for(cluster, has).matches_ignoring_labels(has))
    }

    /// If nothing else applies, this is the version on the hub, which waits at all gates.
    pub(super) fn version_for(&self, cluster: &ClusterPlan<'_>) -> Choice {
        let latest = self.context.versions.latest(&cluster.spec());
        let may_revert = self.held.as_ref().is_none_or(|it| it.is_latest_running);
        let held = self
            .held
            .as_ref()
            .and_then(|it| self.version_while_held(it, cluster, &latest));
        match held {
            Some((version, change)) if version.has_content_of(&latest) => {
                Choice::rolling(latest, change)
            }
            Some((version, change)) => Choice::rolling(version, change),
            None if may_revert && self.is_revert(cluster, &latest) => {
                Choice::rolling(latest, RolloutChange::Revert)
            }
            None => Choice::rolling(latest, RolloutChange::Update),
        }
    }

    fn version_while_held(
        &self,
        held: &Held<'_>,
        cluster: &ClusterPlan<'_>,
        latest: &ResolvedVersion,
    ) -> Option<(ResolvedVersion, RolloutChange)> {
        let (context, name, rollback) = (self.context, &cluster.name, held.rollback.as_ref());
        if let Some(has) = cluster.version_after_plan() {
            return Some((rollback?.version_for(name, has), RolloutChange::Rollback));
        }
        let others = held
            .model
            .and_then(|it| inherited_version(context, it, name, None));
        let version = match rollback {
            Some(rollback) => rollback.version_for(name, others.as_ref().unwrap_or(latest)),
            None => others?,
        };
        match cluster.stored.filter(|it| it.found.is_some()) {
            Some(found) => (found.found_index(context.observed) > rollback?.index)
                .then_some((version, RolloutChange::Rollback)),
            None => Some((version, RolloutChange::CatchUp)),
        }
    }

    /// Whether the version on the hub is the last one that was available on a cluster before its own. One that a revert
    /// or a rollback has taken off is new again. Only gates need to know.
    fn is_revert(&self, cluster: &ClusterPlan<'_>, latest: &ResolvedVersion) -> bool {
        let context = self.context;
        let stored = cluster.stored.filter(|_| context.observed.has_gates());
        stored.zip(latest.content).is_some_and(|(stored, content)| {
            stored.record.last_available.is_some()
                && stored.record.rolled_back.is_none()
                && context
                    .ledger
                    .entry(&context.latest_version().digest)
                    .is_some()
                && stored.earlier_content(&context.versions).is_last(content)
        })
    }
}
