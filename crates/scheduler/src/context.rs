//! Sorts and indexes the scheduling input, and filters clusters.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use windlass_api::binding::BindingState;
use windlass_api::placement::{PlacementPolicy, Toleration};

use crate::affinity::RequiredAffinity;
use crate::eligibility::{self, Ineligible};
use crate::unselected::Obstacle;
use crate::view::{ClusterView, ExistingBinding, Namespaces, SchedulingView};
use crate::{reason, taint};

/// The scheduling input, sorted and indexed.
pub(crate) struct SchedulingContext<'a> {
    pub(crate) policy: Option<&'a PlacementPolicy>,
    /// All clusters, sorted by name.
    pub(crate) clusters: Vec<&'a ClusterView<'a>>,
    /// The binding that selects each cluster: it is live, Scheduled or Bound, and its cluster is in the fleet.
    selected: BTreeMap<&'a str, &'a ExistingBinding<'a>>,
    /// The clusters that the placement has given up, and whose removal has not begun.
    deselected: BTreeSet<&'a str>,
    pub(crate) required: RequiredAffinity<'a>,
    tolerations: &'a [Toleration],
    namespace: Option<&'a str>,
    now: Timestamp,
}

/// The result of the filters for a cluster.
pub(crate) enum FilterResult {
    /// The cluster can get the placement. Without a new heartbeat, that lasts until this time.
    Fits(Timestamp),
    /// Only a temporary problem keeps the cluster from getting the placement.
    Paused(Obstacle),
    /// The cluster can't get the placement.
    Unfit(Obstacle),
}

impl<'a> SchedulingContext<'a> {
    pub(crate) fn new(view: &SchedulingView<'a>, now: Timestamp) -> Self {
        let mut clusters: Vec<_> = view.clusters.iter().collect();
        clusters.sort_by_key(|c| c.name);
        clusters.dedup_by_key(|c| c.name);
        let mut context = SchedulingContext {
            policy: view.policy,
            clusters,
            selected: BTreeMap::new(),
            deselected: BTreeSet::new(),
            required: RequiredAffinity::new(view.policy),
            tolerations: view
                .policy
                .and_then(|p| p.tolerations.as_deref())
                .unwrap_or_default(),
            namespace: view.namespace,
            now,
        };
        let deselected = view
            .existing
            .iter()
            .filter(|b| !b.deleting && !selects_its_cluster(b));
        context.deselected.extend(deselected.map(|b| b.cluster));
        for binding in view.existing.iter().filter(|b| selects_its_cluster(b)) {
            if context
                .cluster(binding.cluster)
                .is_some_and(|c| !c.deleting)
            {
                context
                    .selected
                    .entry(binding.cluster)
                    .and_modify(|known| {
                        // If a cluster has two live bindings, another writer has created one. The one in the more
                        // advanced state counts.
                        if binding_precedence(binding) > binding_precedence(known) {
                            *known = binding;
                        }
                    })
                    .or_insert(binding);
            }
        }
        context
    }

    pub(crate) fn cluster(&self, name: &str) -> Option<&'a ClusterView<'a>> {
        let index = self.clusters.binary_search_by(|c| c.name.cmp(name)).ok()?;
        self.clusters.get(index).copied()
    }

    /// The binding that selects a cluster, under the latest policy or an earlier one.
    pub(crate) fn selecting_binding(&self, cluster: &str) -> Option<&'a ExistingBinding<'a>> {
        self.selected.get(cluster).copied()
    }

    /// Whether a cluster has the placement, even if it is about to lose it.
    pub(crate) fn is_placed_on(&self, cluster: &str) -> bool {
        self.selected.contains_key(cluster) || self.deselected.contains(cluster)
    }

    /// Bindings that select a cluster under the latest policy, by cluster.
    pub(crate) fn current_policy_bindings(&self) -> impl Iterator<Item = &'a ExistingBinding<'a>> {
        self.selected.values().copied().filter(|b| b.current_policy)
    }

    /// Whether an earlier policy selected the cluster.
    pub(crate) fn has_obsolete_binding(&self, cluster: &str) -> bool {
        self.selecting_binding(cluster)
            .is_some_and(|b| !b.current_policy)
    }

    pub(crate) fn eligibility(&self, cluster: &ClusterView<'_>) -> Result<Timestamp, Ineligible> {
        eligibility::check(cluster, self.now)
    }

    /// Affinity, eligibility, namespace, taints: the first one that rejects the cluster gives the reason. (Topology
    /// spread depends on the other selected clusters, and is checked separately.)
    ///
    /// A problem counts as temporary only if there is no permanent one as well.
    pub(crate) fn run_filters(&self, cluster: &ClusterView<'_>) -> FilterResult {
        if let Err(why) = self.required.check(cluster) {
            return FilterResult::Unfit(why);
        }
        let taint = taint::first_untolerated(cluster.taints, self.tolerations);
        let home = self.namespace_presence(cluster);
        let lasting = taint.is_some() || home == NamespacePresence::Absent;
        match self.eligibility(cluster) {
            Err(why) if why.is_passing() && !lasting => {
                FilterResult::Paused(Obstacle::Ineligible(why))
            }
            Err(why) => FilterResult::Unfit(Obstacle::Ineligible(why)),
            Ok(until) => match (home, taint) {
                (NamespacePresence::Absent, _) => FilterResult::Unfit(reason::missing_namespace(
                    self.namespace.unwrap_or_default(),
                )),
                (NamespacePresence::Unknown, None) => {
                    FilterResult::Paused(reason::unreported_namespaces())
                }
                (NamespacePresence::Unknown, Some(_)) => {
                    FilterResult::Unfit(reason::unreported_namespaces())
                }
                (NamespacePresence::Present, Some(taint)) => {
                    FilterResult::Unfit(Obstacle::Taint(taint.clone()))
                }
                (NamespacePresence::Present, None) => FilterResult::Fits(until),
            },
        }
    }

    /// Whether the cluster has the namespace of a namespaced placement, as far as it reports that.
    fn namespace_presence(&self, cluster: &ClusterView<'_>) -> NamespacePresence {
        let Some(namespace) = self.namespace else {
            return NamespacePresence::Present;
        };
        match cluster.namespaces {
            Namespaces::NotCollected => NamespacePresence::Present,
            Namespaces::Missing => NamespacePresence::Unknown,
            Namespaces::Known(all) if all.contains_key(namespace) => NamespacePresence::Present,
            Namespaces::Known(_) => NamespacePresence::Absent,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum NamespacePresence {
    Present,
    Unknown,
    Absent,
}

/// Whether a binding selects its cluster. An unknown state counts as selected, because removing the resources would
/// be worse.
fn selects_its_cluster(binding: &ExistingBinding<'_>) -> bool {
    !binding.deleting && binding.state != BindingState::Unscheduled
}

type BindingPrecedence = (bool, bool, Option<(Option<i32>, Option<i32>)>);

fn binding_precedence(binding: &ExistingBinding<'_>) -> BindingPrecedence {
    (
        binding.current_policy,
        binding.state == BindingState::Bound,
        binding
            .score
            .map(|score| (score.topology_spread_score, score.affinity_score)),
    )
}
