//! The overrides that a new run rolls out.
//!
//! A run can't name override snapshots. It names a version in its placement's ledger, or another of its runs. For a
//! ResourcePlacement, only ResourceOverrides come from there. Otherwise a tenant could undo an administrator's
//! ClusterResourceOverride, or the labels by which it selects clusters.

use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::decisions::RollbackRequest;
use windlass_api::names::master_snapshot;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Scope, UpdateRun};
use windlass_objects::Cluster;
use windlass_status::assignment::{Assignment, OverrideSnapshots};
use windlass_status::runs::{clusters, index_used};

use super::named_index;
use crate::overrides::pinned::binding_pinned_labels;
use crate::overrides::resolved::{Lists, Resolved};
use crate::overrides::version::Version;
use crate::owner::parent_of_named;
use crate::planner::bindings::on;
use crate::planner::ledger::{self, Ledger};
use crate::planner::observed_state::ObservedState;
use crate::record::{Labels, PREVIOUS_VERSION, UPDATE_RUN};

/// The current overrides, unless the run is a retry or a rollback. `runs` are all runs of its placement, and `find`
/// looks up a snapshot.
#[must_use]
pub fn overrides_for(
    observed: &ObservedState,
    run: &UpdateRun,
    runs: &[&UpdateRun],
    current: Resolved,
    find: &dyn Fn(&ObjectKey) -> Option<Version>,
) -> Resolved {
    let index = named_index(run).and_then(|index| index.parse().ok());
    let retried = run.annotations().get(keys::RETRY_OF);
    let is_retried =
        |it: &&&UpdateRun| it.metadata.name.as_ref() == retried && index_used(it) == index;
    if let Some(first) = runs.iter().find(is_retried).filter(|_| retried.is_some()) {
        return overrides_of_retry(observed, first, current, find);
    }
    let Some(request) = RollbackRequest::of_run(run) else {
        return current;
    };
    let ledger = Ledger::of(&observed.placement);
    let mut overrides =
        current.with_placement_and_clusters(observed.key(), observed.clusters.clone());
    let target = version_of_rollback(observed, &ledger, run);
    match (ledger.refusal_of(&request), target) {
        (Some(why), _) => overrides.set_restore_error(why),
        (None, Some(target)) => {
            let is_relabelled = request.version == request.leaves;
            let undone = ledger.relabelled_by.as_deref().filter(|_| is_relabelled);
            let rollback = EarlierOverrides::of(observed, run, target, &overrides, find);
            rollback.restore(undone, &mut overrides, find);
        }
        (None, None) if request.version.is_some() => overrides.set_restore_error(format!(
            "the annotation {} names a version that the placement's ledger lacks; use windlass rollback {}",
            keys::ROLLBACK_TO,
            observed.key()
        )),
        (None, None) => {}
    }
    overrides
}

/// The version in the ledger that a run asks to go back to.
pub(in crate::planner) fn version_of_rollback<'a>(
    observed: &ObservedState,
    ledger: &'a Ledger,
    run: &UpdateRun,
) -> Option<&'a ledger::Version> {
    let request = RollbackRequest::of_run(run)?;
    let group = observed.groups.get(named_index(run)?.parse().ok()?)?;
    let latest = observed.latest_version(&observed.groups.newest()?);
    ledger.requested(&request, group.hash()?, &latest.digest)
}

/// The overrides of the target of a rollback.
struct EarlierOverrides<'a> {
    observed: &'a ObservedState,
    /// Name of its resource snapshot.
    snapshot: String,
    /// In order, each with the version whose rules say where it applies. That is the current one if the snapshot is
    /// gone, so the rollback fails only if a cluster needs it.
    all: Vec<(ObjectKey, Version)>,
}

impl<'a> EarlierOverrides<'a> {
    fn of(
        observed: &'a ObservedState,
        run: &UpdateRun,
        target: &ledger::Version,
        current: &Resolved,
        find: &dyn Fn(&ObjectKey) -> Option<Version>,
    ) -> Self {
        let current = current.current_versions();
        let newer = |key: &ObjectKey| {
            let mut all = current.iter();
            all.find(|it| Some(it.parent()) == parent_of_named(key))
        };
        let own = target.override_keys();
        let own = own
            .filter(|it| observed.decides_about(it))
            .filter_map(|key| {
                let rules = find(&key).or_else(|| newer(&key).cloned())?;
                Some((key, rules))
            });
        let others = current.iter().map(|it| (it.key(), it.clone()));
        let mut all = Vec::from_iter(own.chain(others.filter(|it| !observed.decides_about(&it.0))));
        all.sort_by_key(|it| it.1.precedence());
        let index = named_index(run).and_then(|it| it.parse().ok());
        Self {
            observed,
            snapshot: master_snapshot(&run.spec.placement_name, index.unwrap_or(target.index)),
            all,
        }
    }

    fn lists(&self, name: &str, labels: &Labels) -> Lists {
        let all = self.all.iter();
        let matching = all.filter(|(_, it)| it.as_override().matches(Cluster { name, labels }));
        Lists::from_keys(matching.map(|(key, _)| key.clone()))
    }

    /// `undone` is the UID of a run that has changed only labels, if the rollback is for that.
    fn restore(
        &self,
        undone: Option<&str>,
        overrides: &mut Resolved,
        find: &dyn Fn(&ObjectKey) -> Option<Version>,
    ) {
        let is_tenant = Scope::of(&*self.observed.placement) == Scope::Namespaced;
        let all = self.observed.bindings.iter();
        for binding in all.filter(|it| it.spec.state != BindingState::Unscheduled) {
            let cluster = &binding.spec.target_cluster;
            let earlier = self.earlier_labels(binding, undone).filter(|_| !is_tenant);
            let labels = earlier.as_ref().unwrap_or(overrides.labels(cluster));
            let lists = self.lists(cluster, labels);
            overrides.restore_cluster_overrides(cluster, lists, earlier, find);
        }
    }

    /// The labels with which a cluster has the target, or had it before its last run.
    fn earlier_labels(&self, binding: &Binding, undone: Option<&str>) -> Option<Labels> {
        let (pinned, has) = (
            binding_pinned_labels(binding)?,
            Assignment::of(&binding.spec),
        );
        let is_target = |snapshot: Option<&str>, overrides: OverrideSnapshots<'_>, labels| {
            snapshot == Some(&self.snapshot)
                && Lists::from(overrides) == self.lists(&binding.spec.target_cluster, labels)
        };
        let is_undone = undone.is_some() && UPDATE_RUN.raw_value(binding) == undone;
        if !is_undone && is_target(Some(has.snapshot), has.overrides, &pinned.labels) {
            return Some(pinned.labels.clone());
        }
        let (had, before) = (PREVIOUS_VERSION.get(binding)?, pinned.before.as_ref()?);
        is_target(had.resource_snapshot_name.as_deref(), (&had).into(), before)
            .then(|| before.clone())
    }
}

/// The overrides with which a run has tried its version. A tenant gets the current ones of administrators.
fn overrides_of_retry(
    observed: &ObservedState,
    first: &UpdateRun,
    current: Resolved,
    find: &dyn Fn(&ObjectKey) -> Option<Version>,
) -> Resolved {
    let mut overrides =
        current.with_placement_and_clusters(observed.key(), observed.clusters.clone());
    for entry in clusters(first) {
        let mut lists = Lists::from(OverrideSnapshots::from(entry));
        if Scope::of(first) == Scope::Namespaced {
            lists.cluster = overrides.lists(&on(&entry.cluster_name)).cluster;
        }
        overrides.restore_cluster_overrides(&entry.cluster_name, lists, None, find);
    }
    overrides
}
