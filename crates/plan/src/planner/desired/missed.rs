//! The version for a cluster that runs have passed over. Its binding says since when, so an earlier target never takes
//! back a later change.

use super::Choice;
use crate::planner::cluster::{ClusterPlan, RunDirection, RunOrigin, VersionOrigin};
use crate::planner::evidence::{Evidence, LoadedVersion};
use crate::planner::gates::hold::RolloutChange;

/// The ledger's target, if the cluster has missed it, and it has passed the cluster's stage or has run there.
pub(super) fn version_of_target(
    evidence: &Evidence<'_>,
    cluster: &ClusterPlan<'_>,
) -> Option<Choice> {
    let (context, stored) = (evidence.context, cluster.stored?);
    let (observed, target) = (context.observed, context.ledger.target.as_ref()?);
    let entry = context.ledger.entry(&target.version)?;
    if target.since? < stored.record.paused_since? || entry.is_rejected() {
        return None;
    }
    let loaded = LoadedVersion::new(context, &entry.version);
    let version = loaded.for_cluster(&observed.snapshot_of(&entry.version)?, stored.cluster, None);
    let has = stored.version.as_ref();
    if has.is_some_and(|it| it.assignment() == version.assignment())
        || !evidence.proves_rollback(stored, &version)
    {
        return None;
    }
    let own = has.and_then(|it| observed.groups.index_of(&it.snapshot));
    let (run, direction, change) = match target.is_back && own >= Some(entry.version.index) {
        true => (
            target.run.as_ref(),
            RunDirection::Back,
            RolloutChange::Rollback,
        ),
        false => (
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
