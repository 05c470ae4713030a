//! A placement, and its state on each cluster. The commands and the dashboard both show these states.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_aggregator::is_change_pending;
use windlass_aggregator::reachable::mark_of;
use windlass_aggregator::readiness::{self, Readiness};
use windlass_api::binding::BindingState;
use windlass_api::class::GateReason;
use windlass_api::conditions::{ManifestReason, Stage};
use windlass_api::member::MemberCluster;
use windlass_api::placement::{PerClusterPlacementStatus as Entry, VersionStatus};
use windlass_api::registry::condition_types;
use windlass_api::registry::condition_types::SCHEDULED;
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::scoped::{Binding, Placement, UpdateRun};
use windlass_api::{Condition, ObjectKey, text};
use windlass_plan::binding_status::running;
use windlass_plan::planner::rollback::rollback_in_force;
use windlass_status::conditions::find;
use windlass_status::defaults::EffectiveApply;
use windlass_status::freshness::{Freshness, lag};
use windlass_status::omissions::omitted_clusters;
use windlass_status::processing::reachable_since;
use windlass_status::ready::is_failure;

use crate::placement::gates::Gates;
use crate::placement::replicas::Replicas;
use crate::placement::view;
use crate::placement::{
    cluster_summary_condition, entries, has_failing_workload, lasting_error, observed_index,
    of_placement,
};
use crate::run;
use crate::running::ClusterRunning;
use crate::timeouts::{self, Clocks, Running};
use crate::tone::{Badge, Tone};

/// The state of a placement on a cluster. States that need attention sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CopyState {
    Failed,
    /// The cluster does not answer, so its last report may be outdated.
    Unreachable,
    /// The status omits the cluster, and its binding has no current status.
    Unknown,
    Updating,
    /// The rollout has not reached the cluster.
    Waiting,
    /// The cluster is no longer selected, but still has the objects.
    Leaving,
    /// The cluster runs a version other than the target, or the target with earlier overrides.
    Behind,
    /// With ReportDiff: the cluster's differences from the target are reported, and nothing was applied.
    Compared,
    Ready,
}

impl CopyState {
    pub const fn badge(self) -> Badge {
        match self {
            Self::Failed => Badge(Tone::Bad, "Failed"),
            Self::Unreachable => Badge(Tone::Unknown, "Unreachable"),
            Self::Unknown => Badge(Tone::Unknown, "Unknown"),
            Self::Updating => Badge(Tone::Busy, "Updating"),
            Self::Waiting => Badge(Tone::Waiting, "Waiting"),
            Self::Leaving => Badge(Tone::Waiting, "To be removed"),
            Self::Behind => Badge(Tone::Waiting, "Behind"),
            Self::Compared => Badge(Tone::Good, "Only compared"),
            Self::Ready => Badge(Tone::Good, "Ready"),
        }
    }
}

/// The health and processing clocks of a placement's clusters.
#[derive(Default)]
pub struct ClusterContext {
    /// Clusters that don't answer, with the reason.
    unreachable: HashMap<String, String>,
    clocks: Option<Clocks>,
}

impl ClusterContext {
    pub fn unreachable(&self) -> impl Iterator<Item = &str> {
        self.unreachable.keys().map(String::as_str)
    }

    pub fn of_clusters(clusters: &[Arc<MemberCluster>]) -> Self {
        let down = |cluster: &Arc<MemberCluster>| {
            Some((
                cluster.name_any(),
                unhealthy_condition(cluster)?.message.clone(),
            ))
        };
        Self {
            unreachable: clusters.iter().filter_map(down).collect(),
            clocks: None,
        }
    }

    pub fn of(
        placement: &Placement,
        bindings: &[Arc<Binding>],
        clusters: &[Arc<MemberCluster>],
    ) -> Self {
        // Without the clusters, each clock would seem to be paused.
        let clocks = || {
            timeouts::of(
                placement,
                bindings.iter().map(Arc::as_ref),
                clusters.iter().map(Arc::as_ref),
            )
        };
        Self {
            clocks: (!clusters.is_empty()).then(clocks),
            ..Self::of_clusters(clusters)
        }
    }
}

/// Returns a cluster's Healthy condition, unless it is True.
pub fn unhealthy_condition(cluster: &MemberCluster) -> Option<&Condition> {
    let conditions = cluster.status.as_ref()?.conditions.as_deref()?;
    find(conditions, condition_types::HEALTHY).filter(|_| reachable_since(cluster).is_none())
}

/// Whether the placement may be on clusters for which its status has no entry.
pub fn has_unlisted_clusters(placement: &Placement) -> bool {
    let running: u64 = placement
        .versions()
        .iter()
        .map(|it| u64::from(it.clusters))
        .sum();
    let has_version =
        |entry: &&Entry| parse_index(entry.observed_resource_index.as_deref()).is_some();
    let listed = status_entries(placement).iter().filter(has_version).count();
    placement.metadata.deletion_timestamp.is_some()
        || omitted_cluster_count(placement) > 0
        || running > listed as u64
}

/// How many clusters the status omits to limit its size.
fn omitted_cluster_count(placement: &Placement) -> usize {
    let status = placement
        .status
        .as_ref()
        .filter(|_| placement.metadata.deletion_timestamp.is_none());
    status.map_or(0, omitted_clusters)
}

/// A placement, with entries for the clusters that its status omits.
pub struct PlacementWithEntries {
    placement: Arc<Placement>,
    restored: Vec<Entry>,
    leaving: Vec<Entry>,
    replicas: Replicas,
    target: Option<u64>,
    bindings: Vec<Arc<Binding>>,
    runs: Vec<Arc<UpdateRun>>,
}

/// The placement on one cluster.
pub struct ClusterCopyView<'a> {
    pub name: &'a str,
    pub state: CopyState,
    /// The version that the cluster was given. `None` if it has none, or if the status omits the cluster.
    pub version: Option<u64>,
    /// Why the cluster does not answer.
    pub unreachable: Option<&'a str>,
    pub entry: &'a Entry,
    /// The clock of the cluster's timeout, if it runs.
    pub clock: Option<&'a Running>,
}

pub struct Overview<'a> {
    pub placement: &'a Placement,
    pub runs: &'a [Arc<UpdateRun>],
    /// The names and images of the versions.
    pub names: &'a [VersionStatus],
    /// The bindings that were read.
    pub bindings: &'a [Arc<Binding>],
    /// The clusters that are only counted.
    pub unlisted: UnlistedClusters,
    pub key: ObjectKey,
    /// What the hub's conditions say. It has no states for a rollback, so pages show `app_summary::app_badge`.
    pub readiness: Badge,
    /// The condition that `windlass status` shows.
    pub summary: Option<&'a Condition>,
    /// Why the placement is not ready on this cluster.
    pub waits_for: Option<String>,
    pub gates: Gates<'a>,
    pub replicas: &'a Replicas,
    /// The target version of all clusters, if it is known.
    pub target: Option<u64>,
    /// The clusters, sorted by state and then by name.
    pub clusters: Vec<ClusterCopyView<'a>>,
    /// How many clusters are in each state, including those without an entry.
    pub states: BTreeMap<CopyState, usize>,
    /// How many clusters have each version.
    pub versions: BTreeMap<Option<u64>, usize>,
    /// How many of those clusters are only compared with it.
    pub compared: BTreeMap<Option<u64>, usize>,
}

/// The clusters that the status omits, and for which no binding was read.
#[derive(Clone, Copy)]
pub struct UnlistedClusters {
    pub count: usize,
    pub state: CopyState,
    pub version: Option<u64>,
}

impl Overview<'_> {
    /// What a cluster runs. None without its binding, or if it has applied no version that the hub knows.
    pub fn running(&self, cluster: &str) -> Option<ClusterRunning> {
        let reporting = self.bindings.iter().filter(|it| {
            let status = it.status.as_ref();
            it.spec.target_cluster == cluster && status.is_some_and(|it| it.running.is_some())
        });
        // A cluster that is selected again has two bindings.
        let binding = reporting.max_by_key(|it| !is_leaving(self.placement, it))?;
        ClusterRunning::of(self.names, binding)
    }

    /// The most urgent of the clusters that the rollout waits for.
    pub fn blocking_cluster(&self) -> Option<&ClusterCopyView<'_>> {
        let first = self.clusters.first().filter(|_| self.waits_for.is_some())?;
        matches!(
            first.state,
            CopyState::Failed | CopyState::Unreachable | CopyState::Updating
        )
        .then_some(first)
    }

    pub fn cluster_count(&self) -> usize {
        self.states.values().sum()
    }
}

fn has_failed(entry: &Entry, stage: Stage, condition: &Condition) -> bool {
    let mut objects = entry.failed_placements.iter().flatten();
    is_failure(stage, condition)
        || has_failing_workload(entry)
        || objects.any(|object| object.condition.reason == ManifestReason::Failed.as_str())
}

fn is_leaving(placement: &Placement, binding: &Binding) -> bool {
    placement.metadata.deletion_timestamp.is_some()
        || binding.metadata.deletion_timestamp.is_some()
        || binding.spec.state == BindingState::Unscheduled
}

fn parse_index(index: Option<&str>) -> Option<u64> {
    index?.parse().ok()
}

impl PlacementWithEntries {
    /// Without bindings, clusters that the status omits are only counted, and deselected clusters are unknown.
    pub fn new(
        placement: Arc<Placement>,
        bindings: &[Arc<Binding>],
        runs: &[Arc<UpdateRun>],
    ) -> Self {
        let (name, is_complete) = (placement.name_any(), view::is_reported_complete(&placement));
        let (leaving, staying): (Vec<_>, Vec<_>) =
            bindings.iter().partition(|it| is_leaving(&placement, it));
        let mut known: HashSet<&str> = status_entries(&placement)
            .iter()
            .filter_map(|entry| entry.cluster_name.as_deref())
            .collect();
        let has_omissions = omitted_cluster_count(&placement) > 0;
        let restored = staying
            .into_iter()
            .filter(|binding| has_omissions && known.insert(&binding.spec.target_cluster));
        // Ignore a status about an earlier spec, unless the rollout is complete. While overrides roll out, ignore every
        // status, because a binding does not say whether it still waits for them.
        let may_wait = status_entries(&placement).iter().any(is_change_pending);
        let has_status = |binding| is_complete || (lag(binding) == 0 && !may_wait);
        let restored = restored
            .map(|binding| entry_of(&name, binding, has_status(binding)))
            .collect();
        let leaving = leaving.into_iter().filter(|binding| {
            !binding.spec.resource_snapshot_name.is_empty()
                && known.insert(&binding.spec.target_cluster)
        });
        let leaving = leaving
            .map(|binding| entry_of(&name, binding, true))
            .collect();
        Self {
            target: target_version(&placement, runs),
            replicas: Replicas::of_placement(&placement, bindings.iter().map(Arc::as_ref)),
            placement,
            restored,
            leaving,
            bindings: bindings.to_vec(),
            runs: runs.to_vec(),
        }
    }

    /// Returns the placement's clusters, sorted by state and then by name.
    fn clusters<'a>(&'a self, context: &'a ClusterContext) -> Vec<ClusterCopyView<'a>> {
        let on = |entry| cluster_copy_view(entry, self.target, context);
        let leaving = self
            .leaving
            .iter()
            .filter_map(on)
            .map(|on| ClusterCopyView {
                state: CopyState::Leaving,
                ..on
            });
        let selected = status_entries(&self.placement).iter().chain(&self.restored);
        let mut all: Vec<_> = selected.filter_map(on).chain(leaving).collect();
        all.sort_by_cached_key(|on| (on.state, text::natural(on.name)));
        all
    }

    pub fn overview<'a>(&'a self, context: &'a ClusterContext) -> Overview<'a> {
        let placement = &*self.placement;
        let clusters = self.clusters(context);
        let (mut states, mut versions, mut compared) =
            (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let version = parse_index(observed_index(placement));
        let apply = placement
            .spec
            .strategy
            .as_ref()
            .and_then(|it| it.apply_strategy.as_ref());
        let reports_diff = EffectiveApply::of(apply).reports_diff();
        let done = if reports_diff {
            Stage::DiffReported
        } else {
            Stage::Available
        };
        let unlisted = match view::is_reported_complete(placement) {
            true => (state_when_done(done, version, self.target), version),
            false => (CopyState::Unknown, None),
        };
        let missing = omitted_cluster_count(placement).saturating_sub(self.restored.len());
        let listed = clusters
            .iter()
            .map(|on| ((on.state, on.version), is_compared(on.entry)));
        let omitted = std::iter::repeat_n((unlisted, reports_diff), missing);
        for ((state, version), is_compared) in listed.chain(omitted) {
            *compared.entry(version).or_default() += usize::from(is_compared);
            *states.entry(state).or_default() += 1;
            *versions.entry(version).or_default() += 1;
        }
        let (readiness, waits_for) = placement_badge(placement);
        Overview {
            placement,
            runs: &self.runs,
            names: placement.versions(),
            bindings: &self.bindings,
            unlisted: UnlistedClusters {
                count: missing,
                state: unlisted.0,
                version: unlisted.1,
            },
            key: ObjectKey::of(placement),
            readiness,
            summary: of_placement(placement),
            waits_for,
            gates: Gates::of(placement),
            replicas: &self.replicas,
            target: self.target,
            clusters,
            states,
            versions,
            compared,
        }
    }
}

/// The version that the clusters should have. After a revert on the hub, a rollback's target has a new index.
fn target_version(placement: &Placement, runs: &[Arc<UpdateRun>]) -> Option<u64> {
    let is_ready =
        || Readiness::reported(placement).is_some_and(|it| it.state == readiness::State::Ready);
    let back = rollback_in_force(placement).filter(|_| !placement.uses_runs() && !is_ready());
    let latest = || run::target_version(runs, parse_index(observed_index(placement)));
    back.map(|it| it.index).or_else(latest)
}

/// The state of the whole placement, and why it is not ready or its class doesn't apply.
pub fn placement_badge(placement: &Placement) -> (Badge, Option<String>) {
    if placement.metadata.deletion_timestamp.is_some() {
        let message = of_placement(placement).map(|condition| condition.message.clone());
        return (Badge(Tone::Busy, "Deleting"), message);
    }
    let none = Default::default();
    let status = placement.status.as_ref().unwrap_or(&none);
    // Prefer the hub's verdict, which covers undelivered versions. With --status-form=kubefleet, there is none.
    let found = crate::placement::readiness(placement).with_class_warnings(status);
    let badge = match found.state {
        readiness::State::Ready if readiness::class_warnings(status).next().is_some() => {
            Badge(Tone::Waiting, "Ready")
        }
        readiness::State::Ready => return (Badge(Tone::Good, "Ready"), None),
        _ if found.reason == GateReason::Paused.as_str() => Badge(Tone::Waiting, "Paused"),
        _ if found.reason == GateReason::ClusterPaused.as_str() => Badge(Tone::Waiting, "Waiting"),
        readiness::State::Stalled => Badge(Tone::Bad, "Stalled"),
        readiness::State::Reconciling if found.is_blocked() => Badge(Tone::Bad, "Blocked"),
        readiness::State::Reconciling if found.reason == READY_WHERE_REACHABLE => {
            CopyState::Unreachable.badge()
        }
        readiness::State::Reconciling => Badge(Tone::Busy, "Progressing"),
    };
    (badge, Some(found.message))
}

/// The per-cluster entries in the status. Empty during a deletion, when they are outdated.
fn status_entries(placement: &Placement) -> &[Entry] {
    match placement.metadata.deletion_timestamp {
        Some(_) => &[],
        None => entries(placement),
    }
}

/// Reads the cluster's status instead of the spec, because a changed apply strategy reaches the clusters one by one.
fn is_compared(entry: &Entry) -> bool {
    let mut conditions = entry.conditions.iter().flatten();
    conditions.any(|it| Stage::parse(&it.type_) == Some(Stage::DiffReported))
}

/// The state of a cluster that has passed its last stage with this version.
fn state_when_done(last: Stage, version: Option<u64>, target: Option<u64>) -> CopyState {
    match target.is_none() || version == target {
        true if last == Stage::DiffReported => CopyState::Compared,
        true => CopyState::Ready,
        false => CopyState::Behind,
    }
}

/// Builds a per-cluster status entry from a binding. `has_status` says whether to use the binding's status.
fn entry_of(placement: &str, binding: &Binding, has_status: bool) -> Entry {
    let generation = binding.metadata.generation.unwrap_or_default();
    let index = running::index(placement, binding, Freshness::AtGeneration(generation));
    let status = binding
        .status
        .as_ref()
        .filter(|_| has_status)
        .cloned()
        .unwrap_or_default();
    Entry {
        cluster_name: Some(binding.spec.target_cluster.clone()),
        observed_resource_index: index.map(|index| index.to_string()),
        conditions: status.conditions,
        failed_placements: status.failed_placements,
        drifted_placements: status.drifted_placements,
        diffed_placements: status.diffed_placements,
        leftover_placements: status.leftover_placements,
        scaled_to_zero: status.scaled_to_zero,
        ..Entry::default()
    }
}

fn cluster_copy_view<'a>(
    entry: &'a Entry,
    target: Option<u64>,
    context: &'a ClusterContext,
) -> Option<ClusterCopyView<'a>> {
    let name = entry.cluster_name.as_deref()?;
    let unreachable = context.unreachable.get(name).map(String::as_str);
    // Fall back to the placement's status, because a tenant can't read the MemberClusters.
    let unreachable = unreachable.or_else(|| Some(&mark_of(entry)?.message));
    let mut version = parse_index(entry.observed_resource_index.as_deref());
    let summary = cluster_summary_condition(entry).filter(|condition| condition.type_ != SCHEDULED);
    let summary = summary.and_then(|condition| Some((Stage::parse(&condition.type_)?, condition)));
    if summary.is_some_and(|(stage, c)| stage == Stage::RolloutStarted && c.status == "False")
        && version == target
    {
        // In KubeFleet's status form, a waiting cluster reports the target index, not the one that it runs.
        version = None;
    }
    let state = match summary {
        _ if unreachable.is_some() => CopyState::Unreachable,
        _ if has_failing_workload(entry) || lasting_error(entry).is_some() => CopyState::Failed,
        None | Some((Stage::RolloutStarted, _)) if version.is_none() => CopyState::Waiting,
        None => CopyState::Unknown,
        Some((last @ (Stage::Available | Stage::DiffReported), condition))
            if condition.status == "True" =>
        {
            match is_change_pending(entry) {
                true => CopyState::Behind,
                false => state_when_done(last, version, target),
            }
        }
        Some((stage, condition)) if has_failed(entry, stage, condition) => CopyState::Failed,
        Some((Stage::RolloutStarted, condition)) if condition.status == "False" => {
            CopyState::Waiting
        }
        Some(_) => CopyState::Updating,
    };
    Some(ClusterCopyView {
        name,
        state,
        version,
        unreachable,
        entry,
        clock: context.clocks.as_ref().and_then(|all| all.get(name)),
    })
}
