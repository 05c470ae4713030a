//! Which clusters take part in a run, and with which bindings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use windlass_api::binding::BindingState;
use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::run::StageStatus;
use windlass_status::runs;

use super::view::{RunBinding, RunCluster, RunInput, RunView, has_no_version};

/// The clusters of a placement, for a run.
pub(crate) struct RunClusters<'a> {
    bindings: BTreeMap<&'a str, &'a RunBinding<'a>>,
    members: BTreeSet<&'a str>,
    selected: &'a BTreeSet<&'a str>,
    is_settled: bool,
    pub input: &'a RunInput<'a>,
}

/// Whether a cluster takes part in a run, and with which binding.
pub(crate) enum RunParticipation<'a> {
    /// The cluster has a binding.
    Bound(&'a RunBinding<'a>),
    /// The cluster will get a binding.
    Coming,
    /// The cluster no longer takes part in the run, for the given reason.
    Out(RunReason, &'static str),
}

impl<'a> RunClusters<'a> {
    /// Reads a view. If a cluster has two bindings, the one that is rolled out counts, whatever their order.
    pub(super) fn new(view: &RunView<'a>, input: &'a RunInput<'a>) -> Self {
        let mut bindings: BTreeMap<&str, &RunBinding<'a>> = BTreeMap::new();
        let live = view
            .bindings
            .iter()
            .filter(|binding| !binding.deleting && binding.spec.state != BindingState::Unscheduled);
        let order = |binding: &RunBinding<'a>| {
            let is_bound = binding.spec.state == BindingState::Bound;
            (!is_bound, binding.name)
        };
        for binding in live {
            let first = bindings
                .entry(binding.spec.target_cluster.as_str())
                .or_insert(binding);
            if order(binding) < order(first) {
                *first = binding;
            }
        }
        Self {
            bindings,
            members: view.members.iter().map(|member| member.name).collect(),
            selected: view.selected,
            is_settled: view.is_settled,
            input,
        }
    }

    /// The value of a cluster.
    pub(super) fn get(&self, cluster: &str) -> &'a RunCluster {
        static ORDINARY: LazyLock<RunCluster> = LazyLock::new(RunCluster::default);
        self.input.clusters.get(cluster).unwrap_or(&ORDINARY)
    }

    /// Whether any cluster is known to be unavailable.
    pub(crate) fn has_unavailable(&self) -> bool {
        self.input
            .clusters
            .values()
            .any(|it| it.unavailable.is_some())
    }

    /// Whether a stage has a finished cluster that is not paused. Its paused ones then say nothing about the version.
    pub(crate) fn has_unpaused_witness(&self, stage: &StageStatus) -> bool {
        stage.clusters.iter().any(|it| {
            runs::is(&it.conditions, RunCondition::Succeeded)
                && self.get(&it.cluster_name).paused.is_none()
        })
    }

    /// Looks up whether a cluster takes part in the run.
    pub(crate) fn participation(&self, cluster: &str) -> RunParticipation<'a> {
        if !self.is_member(cluster) {
            return RunParticipation::Out(
                RunReason::ClusterLeft,
                "The cluster has left the fleet, or is leaving it",
            );
        }
        if self.is_settled && !self.selected.contains(cluster) {
            return RunParticipation::Out(
                RunReason::ClusterNotSelected,
                "The placement no longer selects the cluster",
            );
        }
        if self.get(cluster).is_replaced {
            let message = "Another cluster replaces this one, and is updated instead";
            return RunParticipation::Out(RunReason::ClusterUnreachable, message);
        }
        self.bindings
            .get(cluster)
            .map_or(RunParticipation::Coming, |binding| {
                RunParticipation::Bound(binding)
            })
    }

    /// Whether a cluster is in the fleet and not leaving.
    pub(crate) fn is_member(&self, cluster: &str) -> bool {
        self.members.contains(cluster)
    }

    /// The binding of a cluster, if it does not ask for a version yet.
    pub(crate) fn binding_without_version(&self, cluster: &str) -> Option<&'a RunBinding<'a>> {
        let binding = self.bindings.get(cluster).copied();
        binding.filter(|binding| has_no_version(binding.spec))
    }

    /// Whether a cluster has a binding that will stay.
    pub(super) fn is_bound(&self, cluster: &str) -> bool {
        self.bindings.contains_key(cluster)
    }
}
