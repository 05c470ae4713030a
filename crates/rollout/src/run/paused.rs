//! What a run does with paused clusters (docs/reference/decisions.md#pause-a-cluster).
//!
//! | the cluster | the run |
//! |---|---|
//! | is paused before the end of its stage | skips it, even after its update, unless the run has nothing to change there |
//! | is paused after that | no longer judges it, if its stage has another finished cluster |
//! | is resumed | takes it back into its stage. If that has ended, only until a later stage changes a cluster |
//!
//! A stage that has only paused clusters waits, because nothing has tried the version there.

use windlass_api::class::GateReason;
use windlass_api::conditions::{RunCondition, Status};
use windlass_api::decisions::Pause;
use windlass_api::run::{ClusterStatus, StageStatus};
use windlass_api::text;
use windlass_status::conditions::{self, NewCondition};
use windlass_status::runs::{has_only_paused_clusters, is_skipped_for_pause};

use super::gates::Wait;
use super::stamp::{self, ConditionStamp};

/// Maximum number of clusters that a message names.
const NAMED: usize = 3;

/// A paused cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PausedCluster {
    pub pause: Pause,
    /// It had the run's content before the run, and is available. So the run can finish it without a change.
    pub is_up_to_date: bool,
}

impl PausedCluster {
    /// The wait of a stage for this cluster.
    #[must_use]
    pub fn wait(&self, cluster: &str) -> Wait {
        Wait::expected(format!("because {}", self.pause.explain(cluster)))
    }
}

/// Records that a run passes over a cluster. The message leaves out the user's text, whose size has no share in a run.
pub(super) fn skip(stamp: ConditionStamp, cluster: &mut ClusterStatus) {
    for type_ in [RunCondition::InReach, RunCondition::Succeeded] {
        stamp::remove_condition(&mut cluster.conditions, type_);
    }
    let skipped = NewCondition {
        type_: RunCondition::Skipped.as_str(),
        status: Status::True,
        reason: GateReason::ClusterPaused.as_str(),
        message: "The cluster is paused, and catches up when its pause ends".to_owned(),
        observed_generation: stamp.generation,
    };
    conditions::set(
        cluster.conditions.get_or_insert_default(),
        skipped,
        stamp.now,
    );
}

/// The wait of a stage whose clusters are all paused.
pub(super) fn stage_wait<'a>(
    stage: &StageStatus,
    pause_of: impl Fn(&str) -> Option<&'a PausedCluster>,
) -> Option<Wait> {
    if !has_only_paused_clusters(stage) {
        return None;
    }
    let skipped = stage.clusters.iter().filter(|it| is_skipped_for_pause(it));
    let names = Vec::from_iter(skipped.map(|it| &*it.cluster_name));
    let first = *names.first()?;
    Some(match pause_of(first).filter(|_| names.len() == 1) {
        Some(only) => only.wait(first),
        None => Wait::expected(format!(
            "because its clusters are paused: {}; {}",
            text::some_of(names, NAMED),
            pause_of(first)
                .map(|it| it.pause.clone())
                .unwrap_or_default()
                .advice(first)
        )),
    })
}
