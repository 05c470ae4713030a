//! The input for computing a placement's status.

use std::collections::BTreeMap;

use windlass_api::conditions::{Stage, Status};
use windlass_api::placement::{
    ApplyStrategy, PlacementPolicy, PlacementStatus, PlacementType, ResourceIdentifier,
    RolloutStrategyType,
};
use windlass_api::registry::condition_types::SCHEDULED;
use windlass_api::scoped::{Binding, PolicySnapshot, Scope};
use windlass_api::snapshot::ClusterDecision;
use windlass_status::defaults::{self, EffectiveApply};
use windlass_status::{Digest, conditions};

/// Maximum size of a placement object. etcd rejects 1.5 MiB.
pub(crate) const DEFAULT_BUDGET: usize = 1 << 20;

/// Everything that determines a placement's status.
#[derive(Clone, Copy)]
pub struct AggregateView<'a> {
    /// Scope of the placement. The names of its condition types start with its kind.
    pub scope: Scope,
    /// Generation of the placement, which every condition gets.
    pub generation: i64,
    /// Whether the hub (RollingUpdate) or something else (External) controls the rollout.
    pub strategy: RolloutStrategyType,
    /// Whether the placement applies or only reports differences.
    pub mode: Mode,
    /// The scheduling policy, which determines how many requested clusters are missing.
    pub policy: Option<&'a PlacementPolicy>,
    /// The previous status, for transition times.
    pub previous: Option<&'a PlacementStatus>,
    /// The progress of scheduling.
    pub scheduling: Scheduling<'a>,
    /// While scheduling is not done: the generation of the placement for which the current bindings were decided;
    /// none if nothing was decided yet.
    pub in_force: Option<i64>,
    /// The scheduler's decisions for all clusters, in any order. While scheduling is not done, the current decisions,
    /// but only for selected clusters.
    pub decisions: &'a [ClusterDecision],
    /// Bindings by cluster, see [`bindings_by_cluster`]. Bindings that are not live are skipped.
    pub bindings: &'a BTreeMap<&'a str, BindingView<'a>>,
    /// The latest resource snapshot, under both strategies; none before the first one.
    pub latest: Option<SnapshotView<'a>>,
    /// Identifiers of the resources in any snapshot, by the name of its master (External).
    pub resources_of: &'a dyn Fn(&str) -> Option<&'a [ResourceIdentifier]>,
    /// What the status shows for clusters that do not have the latest version.
    pub status_form: StatusForm,
    /// Name of the update run that is rolling out, if there is one (External).
    pub run: Option<&'a str>,
    /// Maximum size of the status.
    pub budget: Budget,
}

/// Whether a placement applies or only reports differences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Applied and Available follow WorkSynchronized.
    Apply,
    /// DiffReported follows WorkSynchronized.
    ReportDiff,
}

impl Mode {
    /// The mode of an apply strategy. The default is to apply.
    #[must_use]
    pub fn of(strategy: Option<&ApplyStrategy>) -> Self {
        if EffectiveApply::of(strategy).reports_diff() {
            Self::ReportDiff
        } else {
            Self::Apply
        }
    }

    /// The condition types, in order.
    #[must_use]
    pub const fn chain(self) -> &'static [Stage] {
        match self {
            Self::Apply => &Stage::APPLY,
            Self::ReportDiff => &Stage::REPORT_DIFF,
        }
    }
}

/// The progress of scheduling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduling<'a> {
    /// The selectors are not usable, for the given reason. The earlier decisions still apply.
    InvalidSelectors(&'a str),
    /// An edit of the policy is held, as the message says. The earlier decisions still apply.
    HeldPolicy(&'a str),
    /// The API server rejects requests or does not answer, for this reason. The earlier decisions still apply.
    Undecided(&'a str),
    /// Scheduling has not finished for the placement's current generation.
    Pending,
    /// The scheduler has decided for the placement's current generation.
    Decided {
        /// Whether the scheduler found as many clusters as the policy requests.
        fulfilled: bool,
        /// Reason, as in the policy snapshot.
        reason: &'a str,
        /// Message, as in the policy snapshot.
        message: &'a str,
        /// The end of that message, if it counts as a note.
        advice: Option<&'a str>,
        /// Problems that the placement's condition adds to the message.
        notes: &'a [String],
    },
}

impl<'a> Scheduling<'a> {
    /// Reads a policy snapshot. Scheduling is pending if its condition Scheduled is missing or Unknown, or is about
    /// an older generation of the snapshot or of the placement.
    #[must_use]
    pub fn read(snapshot: &'a PolicySnapshot, placement_generation: i64) -> Self {
        let Some(status) = &snapshot.status else {
            return Self::Pending;
        };
        let list = status.conditions.as_deref().unwrap_or_default();
        let Some(scheduled) = conditions::find(list, SCHEDULED) else {
            return Self::Pending;
        };
        // `None` compares as less than every generation.
        if scheduled.observed_generation < snapshot.metadata.generation
            || status.observed_crp_generation < placement_generation
        {
            return Self::Pending;
        }
        let fulfilled = match conditions::status(scheduled) {
            Status::True => true,
            Status::False => false,
            Status::Unknown => return Self::Pending,
        };
        Self::Decided {
            fulfilled,
            reason: &scheduled.reason,
            message: &scheduled.message,
            advice: None,
            notes: &[],
        }
    }
}

/// A binding, and what the caches know about it.
#[derive(Clone, Copy, Debug)]
pub struct BindingView<'a> {
    /// The binding.
    pub binding: &'a Binding,
    /// Digest of the binding's desired state; none if it is unknown.
    pub desired_digest: Option<Digest>,
    /// Index of the snapshot that the cluster runs, if any. The binding's spec may ask for a different snapshot.
    pub snapshot_index: Option<&'a str>,
    /// Whether the latest policy snapshot selected the binding's cluster.
    pub current_policy: bool,
    /// Whether the binding uses the latest snapshot but still waits for the rollout of other changes: its overrides or
    /// apply strategy are outdated.
    pub held_back: bool,
    /// Whether the binding's cluster has stopped answering.
    pub unreachable: bool,
}

impl BindingView<'_> {
    /// Whether the binding counts: it is not being deleted, is for a cluster, and was selected by the latest policy.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.current_policy
            && self.binding.metadata.deletion_timestamp.is_none()
            && !self.binding.spec.target_cluster.is_empty()
    }
}

/// The live bindings, by cluster. If a cluster has two, the binding with the smaller name wins, so that the result is
/// deterministic.
#[must_use]
pub fn bindings_by_cluster<'a>(
    bindings: impl IntoIterator<Item = BindingView<'a>>,
) -> BTreeMap<&'a str, BindingView<'a>> {
    let mut map: BTreeMap<&str, BindingView<'_>> = BTreeMap::new();
    for view in bindings.into_iter().filter(BindingView::is_live) {
        map.entry(&view.binding.spec.target_cluster)
            .and_modify(|known| {
                if view.binding.metadata.name < known.binding.metadata.name {
                    *known = view;
                }
            })
            .or_insert(view);
    }
    map
}

/// A resource snapshot group.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotView<'a> {
    /// Name of the group's master snapshot.
    pub name: &'a str,
    /// The resource index.
    pub index: &'a str,
    /// The resources in the snapshot.
    pub resources: &'a [ResourceIdentifier],
}

/// How conditions are shown for an External placement whose clusters observe different indexes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ExternalUnset {
    /// Every condition exists with status Unknown.
    #[default]
    Unknown,
    /// RolloutStarted exists with status Unknown, and later conditions are omitted. This is KubeFleet's form, for
    /// tools that compare statuses literally.
    Omit,
}

/// What a status shows for clusters that do not have the latest version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusForm {
    /// The version that a cluster has, with its index and conditions.
    Observed(ExternalUnset),
    /// As in KubeFleet's hub: in a rolling update, the latest index with RolloutStarted False. Under External,
    /// conditions on which clusters differ are omitted.
    KubeFleet,
}

impl Default for StatusForm {
    fn default() -> Self {
        Self::Observed(ExternalUnset::default())
    }
}

impl StatusForm {
    /// How the status shows conditions while clusters have different indexes (External).
    #[must_use]
    pub(crate) const fn external_unset(self) -> ExternalUnset {
        match self {
            Self::Observed(unset) => unset,
            Self::KubeFleet => ExternalUnset::Omit,
        }
    }
}

/// Up to this number of clusters, listing every cluster takes precedence over the details of any one.
pub(crate) const ALWAYS_LISTED: usize = 4_000;

/// Maximum size of the status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Bytes for the whole placement object, as JSON.
    pub total: usize,
    /// Bytes that the placement's metadata and spec use.
    pub rest: usize,
}

impl Budget {
    /// The usual budget for these selected clusters. Long names get extra space, so that they don't displace clusters.
    #[must_use]
    pub fn for_clusters<'a>(names: impl Iterator<Item = &'a str>, rest: usize) -> Self {
        /// The bytes of a name that the usual budget covers.
        const USUAL_NAME: usize = 12;
        let extra = names.take(ALWAYS_LISTED);
        let extra = extra.map(|name| name.len().saturating_sub(USUAL_NAME));
        Self {
            total: DEFAULT_BUDGET + extra.sum::<usize>(),
            rest,
        }
    }
}

impl Default for Budget {
    fn default() -> Self {
        Self {
            total: DEFAULT_BUDGET,
            rest: 0,
        }
    }
}

/// The number of clusters that PickN or PickFixed asks for but did not get. It is at most the number of recorded
/// rejections, because those explain the reason.
#[must_use]
pub fn unfilled_slots(
    policy: Option<&PlacementPolicy>,
    selected: usize,
    unselected: usize,
) -> usize {
    let Some(given) = policy else { return 0 };
    let wanted = match defaults::placement_type(policy) {
        PlacementType::PickAll => 0,
        PlacementType::PickN => given
            .number_of_clusters
            .and_then(|number| usize::try_from(number).ok())
            .unwrap_or(0),
        PlacementType::PickFixed => given.cluster_names.as_ref().map_or(0, Vec::len),
    };
    wanted.saturating_sub(selected).min(unselected)
}
