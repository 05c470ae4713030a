//! Computes the placement's index and conditions from the clusters' entries
//! (docs/development/design.md#placement-conditions).

use std::collections::BTreeMap;

use windlass_api::conditions::{Reason, Stage, Status};
use windlass_api::scoped::Scope;
use windlass_api::text;

use crate::cluster::{ClusterStatusEntry, ClusterVersionState};
use crate::view::{AggregateView, ExternalUnset, StatusForm};
use crate::words;

/// A condition of the placement, still without generation and time.
pub(crate) struct RollupCondition {
    pub stage: Stage,
    pub status: Status,
    pub reason: Reason,
    pub message: String,
}

impl RollupCondition {
    fn of(stage: Stage, status: Status, clusters: &str) -> Self {
        Self {
            stage,
            status,
            reason: words::condition_reason(stage, status),
            message: words::condition_message(stage, status, clusters),
        }
    }
}

/// The placement's index and conditions, aggregated over all clusters.
pub(crate) struct Rollup<'a> {
    /// The resource index that the placement's conditions describe.
    pub index: Option<&'a str>,
    /// Name of the snapshot that the placement's conditions describe.
    pub snapshot: Option<&'a str>,
    /// The conditions after Scheduled, in order.
    pub verdicts: Vec<RollupCondition>,
}

/// Whether False or Unknown takes precedence.
#[derive(Clone, Copy)]
enum StatusPrecedence {
    FalseFirst,
    UnknownFirst,
}

/// RollingUpdate: the conditions are about the latest snapshot. A cluster that waits for its turn counts as False for
/// RolloutStarted, whatever it reports about its older snapshot, and does not count for later conditions. False takes
/// precedence over Unknown, so that a silent cluster never hides a failure. (In KubeFleet's hub, Unknown takes
/// precedence.) At least one cluster is required.
pub(crate) fn rolling_update_rollup<'a>(
    view: &AggregateView<'a>,
    clusters: &[ClusterStatusEntry<'a>],
) -> Rollup<'a> {
    let status = |cluster: &ClusterStatusEntry<'a>, stage| match (stage, cluster.target) {
        (Stage::RolloutStarted, ClusterVersionState::Waiting) => Some(Status::False),
        (Stage::RolloutStarted, ClusterVersionState::Unknown) => Some(Status::Unknown),
        _ => cluster.status(stage),
    };
    let precedence = match view.status_form {
        StatusForm::Observed(_) => StatusPrecedence::FalseFirst,
        StatusForm::KubeFleet => StatusPrecedence::UnknownFirst,
    };
    Rollup {
        index: view.latest.map(|latest| latest.index),
        snapshot: view.latest.map(|latest| latest.name),
        verdicts: roll_up_conditions(view, clusters, precedence, status),
    }
}

/// External: the conditions are about the index that all clusters observe. If there is none, nothing is known for the
/// placement as a whole. Unknown takes precedence over False. At least one cluster is required.
pub(crate) fn external_strategy_rollup<'a>(
    view: &AggregateView<'a>,
    clusters: &[ClusterStatusEntry<'a>],
) -> Rollup<'a> {
    let Some((index, snapshot)) = common_index_and_snapshot(clusters) else {
        return Rollup {
            index: None,
            snapshot: None,
            verdicts: conditions_without_common_index(view, clusters),
        };
    };
    let mut verdicts = roll_up_conditions(
        view,
        clusters,
        StatusPrecedence::UnknownFirst,
        ClusterStatusEntry::status,
    );
    if let Some(first) = verdicts.first_mut()
        && first.status == Status::Unknown
    {
        first.reason = Reason::RolloutControlledByExternalController;
    }
    if let (Some(first), Some(latest)) = (verdicts.first_mut(), view.latest)
        && latest.index != index
    {
        let newer = format!(
            "; the latest is version {}; {}",
            latest.index,
            controlling_run_message(view)
        );
        first.message += &newer;
    }
    Rollup {
        index: Some(index),
        snapshot: Some(snapshot),
        verdicts,
    }
}

/// The index and snapshot that all clusters share.
fn common_index_and_snapshot<'a>(
    clusters: &[ClusterStatusEntry<'a>],
) -> Option<(&'a str, &'a str)> {
    let first = clusters.first()?;
    let pair = (first.index?, first.snapshot?);
    clusters
        .iter()
        .all(|cluster| cluster.index == first.index)
        .then_some(pair)
}

/// One verdict per type, up to the first that is not True.
fn roll_up_conditions<'a>(
    view: &AggregateView<'_>,
    clusters: &[ClusterStatusEntry<'a>],
    precedence: StatusPrecedence,
    status: impl Fn(&ClusterStatusEntry<'a>, Stage) -> Option<Status>,
) -> Vec<RollupCondition> {
    let mut verdicts = Vec::with_capacity(view.mode.chain().len());
    for stage in view.mode.chain() {
        let with = |wanted| -> Vec<&str> {
            clusters
                .iter()
                .filter(|cluster| status(cluster, *stage) == Some(wanted))
                .map(|cluster| cluster.name)
                .collect()
        };
        let order = match precedence {
            StatusPrecedence::FalseFirst => [Status::False, Status::Unknown],
            StatusPrecedence::UnknownFirst => [Status::Unknown, Status::False],
        };
        let stopped = order
            .into_iter()
            .map(|status| (status, with(status)))
            .find(|(_, names)| !names.is_empty());
        match stopped {
            Some((status, names)) => {
                verdicts.push(RollupCondition::of(
                    *stage,
                    status,
                    &words::format_cluster_list(&names),
                ));
                return verdicts;
            }
            None => verdicts.push(all_true_condition(*stage, clusters)),
        }
    }
    verdicts
}

fn all_true_condition(stage: Stage, clusters: &[ClusterStatusEntry<'_>]) -> RollupCondition {
    let mut verdict = RollupCondition::of(
        stage,
        Status::True,
        &words::format_all_clusters(clusters.len()),
    );
    if stage == Stage::Overridden && !clusters.iter().any(ClusterStatusEntry::is_overridden) {
        verdict.reason = Reason::NoOverrideSpecified;
        verdict.message = match clusters.len() {
            1 => "No overrides apply to the cluster".to_owned(),
            number => format!(
                "No overrides apply to any of {}",
                text::count(number, "cluster")
            ),
        };
    }
    verdict
}

/// The placement's conditions when its clusters have no common index.
fn conditions_without_common_index(
    view: &AggregateView<'_>,
    clusters: &[ClusterStatusEntry<'_>],
) -> Vec<RollupCondition> {
    let stages = match view.status_form.external_unset() {
        ExternalUnset::Unknown => view.mode.chain(),
        ExternalUnset::Omit => &view.mode.chain()[..1],
    };
    let unknown = |stage: &Stage| {
        match stage {
        Stage::RolloutStarted => RollupCondition {
            stage: *stage,
            status: Status::Unknown,
            reason: Reason::RolloutControlledByExternalController,
            message: index_mismatch_message(view, clusters),
        },
        _ => RollupCondition {
            stage: *stage,
            status: Status::Unknown,
            reason: words::condition_reason(*stage, Status::Unknown),
            message:
                "Unknown for the placement as a whole until all its clusters have the same version; see \
                 the entry of each cluster"
                    .to_owned(),
        },
    }
    };
    stages.iter().map(unknown).collect()
}

/// Lists the indexes with the number of clusters that observe each, the most common first.
fn index_mismatch_message(view: &AggregateView<'_>, clusters: &[ClusterStatusEntry<'_>]) -> String {
    /// Maximum number of listed indexes, because a fleet may use very many.
    const NAMED: usize = 10;
    let mut groups: BTreeMap<Option<&str>, usize> = BTreeMap::new();
    for cluster in clusters {
        *groups.entry(cluster.index).or_default() += 1;
    }
    let who = controlling_run_message(view);
    if groups.keys().all(Option::is_none) {
        return match clusters.len() {
            1 => format!("The cluster has no known version yet; {who}"),
            number => format!("None of {number} clusters has a known version yet; {who}"),
        };
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    // The sort is stable. With equal counts, the shorter index comes first, so that 2 comes before 10.
    groups.sort_by_cached_key(|(index, count)| {
        (
            index.is_none(),
            std::cmp::Reverse(*count),
            index.map(str::len),
        )
    });
    let more = groups.len().saturating_sub(NAMED);
    let mut parts: Vec<String> = groups
        .into_iter()
        .take(NAMED)
        .map(|(index, count)| match index {
            Some(index) => format!("version {index} on {}", text::count(count, "cluster")),
            None => format!("none on {}", text::count(count, "cluster")),
        })
        .collect();
    if more > 0 {
        parts.push(format!("{more} more"));
    }
    format!(
        "Clusters have different versions: {}; {who}",
        parts.join(", ")
    )
}

/// A text that says which update run controls the rollout, or how to start one.
fn controlling_run_message(view: &AggregateView<'_>) -> String {
    let kind = match view.scope {
        Scope::Cluster => "ClusterStagedUpdateRun",
        Scope::Namespaced => "StagedUpdateRun",
    };
    match view.run {
        Some(run) => format!("{kind} {run} controls the rollout"),
        None => format!(
            "an external controller controls the rollout, and no rollout is in progress; to start one, create a \
             {kind} with state Run"
        ),
    }
}
