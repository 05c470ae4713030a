//! Everything that is known about a placement at one moment.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_aggregator::StatusForm;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::placement::{
    ApplyStrategy, PlacementPolicy, RolloutStrategy, RolloutStrategyType,
};
use windlass_api::scoped::{Binding, Placement, PolicySnapshot};
use windlass_render::data::is_only_retaining_data;
use windlass_render::manifest::Manifest;
use windlass_status::defaults::{EffectiveRolling, rollout_type};
use windlass_status::digest::Digest;
use windlass_status::ready::{Facts, Readiness, classify};

use super::open::{OpenEvictions, OpenRun};
use crate::content::Content;
use crate::overrides::resolved::Resolved;
use crate::packing::Places;
use crate::selection::error::SelectError;
use crate::snapshots::Groups;

/// Number of snapshots kept if the placement does not set it.
const DEFAULT_HISTORY: i32 = 10;

/// The input of all decisions about a placement. The hub reads it once per reconcile, `windlass plan` once per call.
#[derive(Clone, Debug)]
pub struct ObservedState {
    /// The placement to plan for.
    pub placement: Arc<Placement>,
    /// Why the selection is unknown, if it is.
    pub unselected: Option<SelectError>,
    /// The selected resources, in order.
    pub manifests: Vec<Arc<Manifest>>,
    /// Hash of the selected resources, as its snapshot has it or will have it.
    pub hash: Digest,
    /// Messages about the selection: selectors that match nothing, and kinds that can't be listed.
    pub idle: Vec<String>,
    /// A message that names the objects that stay on the clusters although the selectors no longer match them.
    pub kept: Option<String>,
    /// Whether the API server confirms that the selection is up to date; none if the hub has not asked.
    pub is_current: Option<bool>,
    /// In which parts of the latest snapshot the objects are, if that can matter ([`crate::packing::needs_places`]).
    pub places: Places,
    /// Whether the next snapshot must wait for further changes. Until then, the existing one is the latest.
    pub snapshot_waits: bool,
    /// Why the API server rejects a new snapshot, if it does.
    pub refused: Option<String>,
    /// Contents of snapshots that have been read, by name; none: there is no such snapshot.
    pub contents: BTreeMap<String, Option<Arc<Content>>>,
    /// The placement's resource snapshots.
    pub groups: Groups,
    /// The placement's policy snapshots.
    pub policies: Vec<Arc<PolicySnapshot>>,
    /// The bindings of the placement.
    pub bindings: Vec<Arc<Binding>>,
    /// Every member cluster of the hub.
    pub clusters: Vec<Arc<MemberCluster>>,
    /// Names of clusters that exist but can't be read.
    pub unreadable: BTreeSet<String>,
    /// The last heartbeat of each cluster, if it is newer than the heartbeat in the cluster's status.
    pub heartbeats: BTreeMap<String, Timestamp>,
    /// Clusters that are unreachable.
    pub unreachable: BTreeSet<String>,
    /// Clusters that have not answered this process yet.
    pub unanswered: BTreeSet<String>,
    /// The overrides for the resources in the latest snapshot.
    pub overrides: Resolved,
    /// Names of the resource snapshots that update runs need.
    pub pinned: BTreeSet<String>,
    /// Under strategy External, names of the snapshots that update runs have rolled out to clusters.
    pub brought: BTreeSet<String>,
    /// The placement's unfinished update runs.
    pub runs: Vec<OpenRun>,
    /// The placement's unfinished evictions, and their budget.
    pub evictions: OpenEvictions,
    /// Whether bindings can be written.
    pub writes: Writes,
    /// Whether the next status write must wait because a status was just written.
    pub status_waits: bool,
    /// The form of the status while clusters have different versions.
    pub status_form: StatusForm,
    /// The current time.
    pub now: Timestamp,
}

/// Whether the bindings that a plan changes can be written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Writes {
    /// No write has failed, so the plan reports them as written.
    #[default]
    Expected,
    /// Some bindings could not be written. The plan reports all bindings as they are stored.
    Failed,
    /// Like `Failed`, and the API server rejected the writes for the given reason.
    Rejected(String),
}

impl ObservedState {
    /// Messages about the rules of `ignoreDifferences` that have no effect on the selected resources.
    #[must_use]
    pub fn idle_ignore_rules(&self) -> Vec<String> {
        let rules = crate::binding_status::report::ignored(&self.placement);
        if rules.is_empty() || self.unselected.is_some() {
            return Vec::new();
        }
        let selected: Vec<_> = self
            .manifests
            .iter()
            .map(|manifest| &manifest.object)
            .collect();
        windlass_render::ignore_rules::without_effect(&rules, &selected)
    }

    /// An observed state that contains only the placement.
    #[must_use]
    pub fn of(placement: Arc<Placement>, now: Timestamp) -> Self {
        Self {
            placement,
            unselected: None,
            manifests: Vec::new(),
            hash: Digest::of_bytes(b""),
            idle: Vec::new(),
            kept: None,
            is_current: None,
            places: Places::new(),
            snapshot_waits: false,
            refused: None,
            contents: BTreeMap::new(),
            groups: Groups::default(),
            policies: Vec::new(),
            bindings: Vec::new(),
            clusters: Vec::new(),
            unreadable: BTreeSet::new(),
            heartbeats: BTreeMap::new(),
            unreachable: BTreeSet::new(),
            unanswered: BTreeSet::new(),
            overrides: Resolved::default(),
            pinned: BTreeSet::new(),
            brought: BTreeSet::new(),
            runs: Vec::new(),
            evictions: OpenEvictions::default(),
            writes: Writes::default(),
            status_waits: false,
            status_form: StatusForm::default(),
            now,
        }
    }

    /// The bindings that decisions count: all but those that only retain objects.
    pub fn active_bindings(&self) -> impl Iterator<Item = &Arc<Binding>> {
        self.bindings
            .iter()
            .filter(|it| !is_only_retaining_data(it))
    }

    /// The observed state with only those bindings.
    pub(super) fn with_active_bindings_only(&self) -> Cow<'_, Self> {
        let mut active = Cow::Borrowed(self);
        if self.bindings.iter().any(|it| is_only_retaining_data(it)) {
            active
                .to_mut()
                .bindings
                .retain(|it| !is_only_retaining_data(it));
        }
        active
    }

    /// Whether the last decision stays in force because Argo CD or Flux has not finished writing.
    #[must_use]
    pub const fn awaits_sync(&self) -> bool {
        self.snapshot_waits && matches!(self.unselected, Some(SelectError::Unwritten(_)))
    }

    /// Key of the placement.
    #[must_use]
    pub fn key(&self) -> ObjectKey {
        ObjectKey::of(&*self.placement)
    }

    /// UID of the placement, for owner references.
    #[must_use]
    pub fn uid(&self) -> String {
        self.placement.uid().unwrap_or_default()
    }

    /// The placement's scheduling policy, if it sets one.
    #[must_use]
    pub fn policy(&self) -> Option<&PlacementPolicy> {
        self.placement.spec.policy.as_ref()
    }

    /// The placement's rollout strategy, if it sets one.
    #[must_use]
    pub fn strategy(&self) -> Option<&RolloutStrategy> {
        self.placement.spec.strategy.as_ref()
    }

    /// The placement's apply strategy, if it sets one.
    pub(super) fn apply_strategy(&self) -> Option<&ApplyStrategy> {
        self.strategy()?.apply_strategy.as_ref()
    }

    /// Whether the present state of a cluster is unknown.
    #[must_use]
    pub fn is_unknown(&self, cluster: &str) -> bool {
        self.unreachable.contains(cluster) || self.unanswered.contains(cluster)
    }

    /// Whether a binding is ready with the content that has this digest, by the placement's rolling update settings.
    pub(super) fn binding_readiness(
        &self,
        binding: &Binding,
        desired_digest: Option<Digest>,
    ) -> Readiness {
        let rolling = self.strategy().and_then(|all| all.rolling_update.as_ref());
        let facts = Facts {
            binding,
            desired_digest,
            unreachable: self.is_unknown(&binding.spec.target_cluster),
            unavailable_period: EffectiveRolling::of(rolling).unavailable_period,
        };
        classify(&facts, self.now)
    }

    /// Whether the rollout strategy is External.
    #[must_use]
    pub fn is_external(&self) -> bool {
        rollout_type(self.strategy()) == RolloutStrategyType::External
    }

    /// How many snapshots are kept.
    #[must_use]
    pub fn history_limit(&self) -> usize {
        let history = self.placement.spec.revision_history_limit;
        usize::try_from(history.unwrap_or(DEFAULT_HISTORY)).unwrap_or(1)
    }
}
