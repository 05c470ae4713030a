//! The version for a cluster that runs have passed over. Its binding says since when, so an earlier target never takes
//! back a later change.

use super::Choice;
use crate::planner::cluster::{ClusterPlan, RunDirection, RunOrigin, VersionOrigin};
use crate::planner::evidence::{Evidence, LoadedVersion};
use crate::planner::gates::hold::RolloutChange;
use crate::planner::version::ResolvedVersion;

/// The ledger's target, if the cluster has missed it, and it has passed the cluster's stage or has run there.
pub(super) fn version_of_target(
    evidence: &Evidence<'_>,
    cluster: &ClusterPlan<'_>,
) -> Option<Choice> {
    let (context, stored) = (evidence.context, cluster.stored?);
    let target = context.ledger.target.as_ref()?;
    let entry = context.ledger.entry(&target.version)?;
    // A run sets the target when it begins to take its change back, and may pass over the cluster later.
    let is_left_behind = target.is_back
        && stored.record.update_run == target.run
        && stored.record.rolled_back.is_none();
    if target.since? < stored.record.paused_since? && !is_left_behind || entry.is_rejected() {
        return None;
    }
    let has = stored.version.as_ref();
    let is_later = |has: &&ResolvedVersion| {
        let position = evidence.position_of(stored.cluster, has);
        evidence.is_rejected(stored.cluster, has)
            || position.is_none()
            || position > context.ledger.position(&target.version)
    };
    let leaves = has.filter(|_| target.is_back).filter(is_later);
    let snapshot = context.observed.snapshot_of(&entry.version)?;
    let version =
        LoadedVersion::new(context, &entry.version).for_cluster(&snapshot, stored.cluster, leaves);
    if has.is_some_and(|it| it.assignment() == version.assignment())
        || !evidence.proves_rollback(stored, &version)
    {
        return None;
    }
    let (run, direction, change) = match leaves {
        Some(_) => (
            target.run.as_ref(),
            RunDirection::Back,
            RolloutChange::Rollback,
        ),
        None => (
            entry
                .run
                .as_ref()
                .filter(|_| target.is_back)
                .or(target.run.as_ref()),
            RunDirection::Forward,
            RolloutChange::Update,
        ),
    };
    Some(Choice {
        version,
        change,
        origin: VersionOrigin::Run(RunOrigin {
            uid: run?.clone(),
            direction,
            labels: context.labels_and_values(stored.cluster).into_owned(),
        }),
    })
}
