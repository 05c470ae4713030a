//! Everything that is known about a placement at one moment.

pub(super) mod decided;
mod dependency;
mod remembered;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_aggregator::StatusForm;
use windlass_api::ObjectKey;
use windlass_api::class::AutoRun;
use windlass_api::member::MemberCluster;
use windlass_api::placement::{
    ApplyStrategy, GatedRollout, ImageSet, PlacementPolicy, PlacementStatus, RollingUpdateConfig,
    RolloutStrategy,
};
use windlass_api::scoped::{
    Binding, MetricCheck, Placement, PolicySnapshot, UpdateRun, UpdateStrategy,
};
use windlass_api::version::AddonRenderName;
use windlass_gates::{Class, Problem};
use windlass_objects::manifest::Manifest;
use windlass_status::digest::Digest;
use windlass_status::ready::{Facts, Readiness, classify};

use self::decided::Decided;
pub(crate) use self::dependency::Dependency;
pub use self::dependency::RolloutLag;
pub use self::remembered::{ClusterShortage, Due, OtherClusters};
use super::ledger::Ledger;
use super::left_data::LeftOnCluster;
use super::open::{OpenEvictions, OpenRun};
use crate::binding_status::first_status::period_of;
use crate::brake::Brake;
use crate::conditions::PlacementConditions;
use crate::content::Content;
use crate::overrides::resolved::Resolved;
use crate::overrides::version::Version;
use crate::packing::Places;
use crate::selection::error::SelectError;
use crate::snapshots::{Groups, policy_index};
use crate::workloads::Workloads;

/// Number of snapshots kept if the placement does not set it.
const DEFAULT_HISTORY: i32 = 10;

/// The input of all decisions about a placement. The hub reads it once per reconcile, `windlass plan` once per call.
#[derive(Clone, Debug, Default)]
pub struct ObservedState {
    /// The placement to plan for.
    pub placement: Arc<Placement>,
    /// Why the selection is unknown, if it is.
    pub unselected: Option<SelectError>,
    /// The edit that is held, if the selection counts as unknown because of one.
    pub held_edit: Option<HeldEdit>,
    /// The policy that stays in force while an edit of it is held.
    pub accepted_policy: Option<PlacementPolicy>,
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
    /// What the placement's Addons say about their renders. It names the next version.
    pub addon_names: Vec<AddonRenderName>,
    /// The placement's policy snapshots.
    pub policies: Vec<Arc<PolicySnapshot>>,
    /// The bindings of the placement.
    pub bindings: Vec<Arc<Binding>>,
    /// Every member cluster of the hub. With `other_clusters`, those that have bindings are enough.
    pub clusters: Vec<Arc<MemberCluster>>,
    /// What the scheduler has found about the rest of the fleet.
    pub other_clusters: Option<Arc<OtherClusters>>,
    /// The data that the placement has left, by cluster.
    pub left_data: BTreeMap<String, LeftOnCluster>,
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
    /// Names of the snapshots that update runs have rolled out to clusters.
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

    // `read_gates` sets the fields from here on.
    /// The class that the placement names. While it has not been read, no count changes and nothing moves.
    pub class: Option<Result<Arc<Class>, Problem>>,
    /// The last valid form of the class, while it is invalid or its checks need runs.
    pub last_valid_class: Option<Arc<Class>>,
    /// What the status says that the class holds back, as far as that still applies.
    pub gated: GatedRollout,
    /// What people have decided with commands.
    pub decided: Decided,
    /// The ledger as it is stored. The steps of a plan read that of their context.
    pub ledger: Ledger,
    /// Whether that rejects the version on the hub.
    pub is_latest_rejected: bool,
    /// The images that the hub has lately sent to the placement's clusters.
    pub image_sets: Vec<Arc<ImageSet>>,
    /// Whether other placements depend on this one.
    pub has_dependents: bool,
    /// By cluster, a placement that runs there and depends on this one. It is read only while a copy may be removed.
    pub dependents: BTreeMap<String, ObjectKey>,
    /// The override snapshots that the ledger, the open runs, a rollback and a failover may name, as far as they exist.
    pub earlier_overrides: BTreeMap<ObjectKey, Version>,
    /// The placements that this one depends on, if it names any.
    pub dependencies: Option<Result<Vec<Dependency>, Problem>>,
    /// The metric checks of the unfinished runs.
    pub checks: Vec<Arc<MetricCheck>>,
    /// With automatic runs, dependents, moves or a rollback, all runs of the placement.
    pub all_runs: Vec<Arc<UpdateRun>>,
    /// The strategy of automatic runs.
    pub auto_run_strategy: Option<Arc<UpdateStrategy>>,
    /// The clusters that have an orphan of the app. It is read only while the policy could add such a cluster.
    pub orphans: BTreeSet<String>,
    /// The automatic run or the rolling update that the previous plan has needed.
    pub due: Option<Due>,
    /// Plans an automatic run without waiting for further changes. A preview sets this.
    pub skips_delay: bool,
    /// Why the previous plan's ledger, automatic run or metric check could not be written.
    pub gate_write_error: Option<String>,
    /// The workloads that ask for division; none if that is unknown, so that all counts stay.
    pub workloads: Option<Arc<Workloads>>,
    /// The fleet's failover rate limit.
    pub brake: Brake,
    /// The clusters whose permission to fail over counts although it is from before [`Brake::since`].
    pub confirmed_failovers: BTreeSet<String>,
    /// The placement has unfinished evictions that `evictions` leaves out, because they can't be decided now.
    pub omits_evictions: bool,
    /// The UIDs of the bindings that unfinished evictions have begun to delete.
    pub evicting: BTreeSet<String>,
}

/// An edit that would remove an app everywhere, and waits for a confirmation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeldEdit {
    /// It selects no object ([`crate::selection::emptied`]).
    Selectors,
    /// It selects no cluster ([`super::empty_policy`]).
    Policy,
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
        windlass_objects::ignore_rules::without_effect(&rules, &selected)
    }

    /// An observed state that contains only the placement.
    #[must_use]
    pub fn of(placement: Arc<Placement>, now: Timestamp) -> Self {
        Self {
            gated: placement.gated().cloned().unwrap_or_default(),
            placement,
            hash: Digest::of_bytes(b""),
            now,
            ..Self::default()
        }
    }

    /// The conditions in `status`, for changing them.
    pub(super) fn conditions<'a>(
        &'a self,
        status: &'a mut PlacementStatus,
    ) -> PlacementConditions<'a> {
        PlacementConditions {
            placement: &self.placement,
            list: status.conditions.get_or_insert_default(),
            now: self.now,
        }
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

    /// The scheduling policy in force, if the placement sets one.
    #[must_use]
    pub fn policy(&self) -> Option<&PlacementPolicy> {
        let own = self.placement.spec.policy.as_ref();
        self.accepted_policy.as_ref().or(own)
    }

    /// Notes that an edit is held. A drain goes on, and must not take a held policy's word that no cluster could
    /// replace the last copy.
    pub fn hold(&mut self, edit: HeldEdit) {
        self.held_edit = Some(edit);
        let latest = self.policies.iter().max_by_key(|it| policy_index(it));
        if let Some(latest) = latest.filter(|_| edit == HeldEdit::Policy) {
            self.accepted_policy = Some(PlacementPolicy {
                number_of_clusters: self.policy().and_then(|it| it.number_of_clusters),
                ..latest.spec.policy.clone().unwrap_or_default()
            });
        }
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

    pub(super) fn rolling_update(&self) -> Option<&RollingUpdateConfig> {
        self.strategy()?.rolling_update.as_ref()
    }

    /// The policy's `numberOfClusters`.
    pub(super) fn number_of_clusters(&self) -> Option<usize> {
        usize::try_from(self.policy()?.number_of_clusters?).ok()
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
        let facts = Facts {
            binding,
            desired_digest,
            unreachable: self.is_unknown(&binding.spec.target_cluster),
            unavailable_period: period_of(&self.placement),
        };
        classify(&facts, self.now)
    }

    /// Whether update runs roll the placement out: its strategy is External, its class has `autoRun`, or its latest
    /// version is from a time when the class had that.
    #[must_use]
    pub fn uses_runs(&self) -> bool {
        self.placement.has_external_strategy()
            || self.auto_run_settings().is_some()
            || self.gated.version_for_runs.is_some()
    }

    /// The placement's class, if it has one that it can use. An invalid class starts no rollout, but everything else
    /// goes on with its last valid form.
    #[must_use]
    pub fn class(&self) -> Option<&Class> {
        let current = self.class.as_ref()?.as_deref().ok();
        current.or(self.last_valid_class.as_deref())
    }

    /// The settings of automatic runs, if the placement has such runs.
    pub(super) fn auto_run_settings(&self) -> Option<&AutoRun> {
        self.class()?.spec().auto_run.as_ref()
    }

    /// How many snapshots are kept.
    #[must_use]
    pub(crate) fn history_limit(&self) -> usize {
        let history = self.placement.spec.revision_history_limit;
        usize::try_from(history.unwrap_or(DEFAULT_HISTORY)).unwrap_or(1)
    }
}
