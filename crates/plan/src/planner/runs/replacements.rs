//! What an update run needs to know about clusters that have failed over.

use std::collections::BTreeMap;

use kube_core::ResourceExt;
use windlass_api::moves::MoveReason;
use windlass_api::names::master_snapshot;
use windlass_api::run::{ClusterStatus, ClusterVersion};
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_rollout::run::{Member, RunInput};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{clusters, index_used, is_changed_by_run};

use crate::overrides::resolved::Lists;
use crate::planner::context::PlanContext;
use crate::planner::gates::automatic::is_catch_up;
use crate::planner::inherited_version::{OverrideTranslator, translate_version};
use crate::planner::scheduled_copies;
use crate::record::replacement_of;

/// Gives a replacement the labels of its original cluster, so that it is in the same stage. That lasts after the
/// original copy is removed, because the stage would lose its checks and approvals. It keeps its own labels after a
/// rebalance, or if both copies are in service.
pub(super) fn inherit_original_labels<'a>(
    context: &'a PlanContext<'a>,
    members: &mut [Member<'a>],
) {
    let observed = context.observed;
    let has_own_copy = |cluster: &str| {
        context
            .selected_bindings()
            .any(|it| it.cluster == cluster && it.record.stage_of.is_none())
    };
    for stored in &context.stored {
        let Some(original) = &stored.record.stage_of else {
            continue;
        };
        let labels = match context.member(&original.cluster) {
            None => &original.labels,
            Some(_) if stored.record.replaces.is_some() || has_own_copy(&original.cluster) => {
                continue;
            }
            Some(cluster) => cluster.labels(),
        };
        if let Some(member) = members.iter_mut().find(|it| it.name == stored.cluster) {
            member.labels = labels;
        }
    }
    for (original, copies) in scheduled_copies::multi_copy_groups(observed) {
        let found = members.iter().find(|it| it.name == original);
        let Some(labels) = found.map(|it| it.labels) else {
            continue;
        };
        let mut serving = copies
            .iter()
            .filter(|it| scheduled_copies::is_in_service(it));
        let is_original_serving = serving.any(|it| it.spec.target_cluster == original);
        for copy in copies {
            let reason = replacement_of(copy).map(|it| it.reason);
            let keeps_own = reason == Some(MoveReason::Rebalance)
                || is_original_serving && scheduled_copies::is_in_service(copy);
            let member = members
                .iter_mut()
                .find(|it| it.name == copy.spec.target_cluster);
            if let Some(member) = member.filter(|_| !keeps_own) {
                member.labels = labels;
            }
        }
    }
}

/// Adds the clusters that are replaced, and their replacements.
pub(super) fn add_replacements_to_input<'a>(
    context: &PlanContext<'a>,
    run: &'a UpdateRun,
    input: &mut RunInput<'a>,
) {
    let observed = context.observed;
    let snapshot =
        index_used(run).map(|index| master_snapshot(&observed.placement.name_any(), index));
    let replaced = context.replacements_by_cluster();
    for name in replaced.keys() {
        input.cluster_mut(name).is_replaced = true;
    }
    let replacements = replaced.values().map(|it| (&*it.spec.target_cluster, *it));
    for (name, replacement) in replacements.collect::<BTreeMap<_, _>>() {
        let lost = clusters(run).filter_map(|old| {
            let (lost, by) = replaced.get_key_value(&*old.cluster_name)?;
            (by.spec.target_cluster == name).then_some((*lost, old))
        });
        // After several failovers, the cluster that the run has updated knows the last good version.
        let lost = lost.max_by_key(|(_, old)| old.previous.is_some());
        let has_version = Some(&replacement.spec.resource_snapshot_name) == snapshot.as_ref()
            && lost.is_none_or(|(_, old)| has_version_of_entry(context, run, old, replacement));
        if has_version {
            input.cluster_mut(name).is_updated_replacement = true;
        }
        if let Some((lost, old)) = lost.filter(|_| clusters(run).all(|it| it.cluster_name != name))
        {
            let entry = replacement_status_entry(context, run, old, replacement, has_version);
            input.cluster_mut(lost).replacement = Some(Box::new(entry));
        }
    }
    add_former_replacements(context, run, input);
}

/// Adds the copies that have got the run's version in a failover, and count on their own by now: the lost cluster has
/// left, or the policy needs both. A rollback must still reach them.
fn add_former_replacements<'a>(
    context: &PlanContext<'a>,
    run: &'a UpdateRun,
    input: &mut RunInput<'a>,
) {
    for stored in context.selected_bindings() {
        let (Some(original), None) = (&stored.record.stage_of, &stored.record.replaces) else {
            continue;
        };
        if stored.binding.creation_timestamp() < run.creation_timestamp()
            || clusters(run).any(|it| it.cluster_name == stored.cluster)
        {
            continue;
        }
        // The lost cluster may itself have had its stage from one that is long gone.
        let changed = || clusters(run).filter(|it| is_changed_by_run(it));
        let old = changed().find(|it| it.cluster_name == original.cluster);
        let old = old.or_else(|| changed().next().filter(|_| !is_catch_up(run)));
        if let Some(old) = old.filter(|it| has_version_of_entry(context, run, it, stored.binding)) {
            let entry = replacement_status_entry(context, run, old, stored.binding, true);
            input.cluster_mut(stored.cluster).is_updated_replacement = true;
            let slot = &mut input.cluster_mut(&old.cluster_name).replacement;
            slot.get_or_insert_with(|| Box::new(entry));
        }
    }
}

/// Whether a replacement has what a run gives the old cluster. A run may change only overrides or the apply strategy.
fn has_version_of_entry(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    old: &ClusterStatus,
    replacement: &Binding,
) -> bool {
    let has = context.versions.resolve_binding(replacement);
    let Some((has, given)) = has.zip(context.version_from_run(run, old)) else {
        return false;
    };
    let cluster = &replacement.spec.target_cluster;
    translate_version(context, &old.cluster_name, &given, cluster, Some(&has))
        .is_some_and(|it| has.matches_ignoring_labels(&it))
}

/// The entry of a replacement in a run. If it has taken the run's version from the old cluster, its rollback also
/// follows from that cluster.
fn replacement_status_entry(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    old: &ClusterStatus,
    replacement: &Binding,
    has_version: bool,
) -> ClusterStatus {
    let translation = OverrideTranslator {
        context,
        source: &old.cluster_name,
        target: &replacement.spec.target_cluster,
    };
    let previous = old
        .previous
        .as_ref()
        .filter(|_| has_version)
        .map(|previous| {
            let earlier = clusters(run).filter_map(|it| it.previous.as_ref());
            let earlier = earlier.flat_map(|it| OverrideSnapshots::from(it).keys());
            let lists = translation.translate_or_use_current(previous.into(), earlier);
            ClusterVersion {
                cluster_resource_override_snapshots: lists.cluster,
                resource_override_snapshots: lists.namespaced,
                ..previous.clone()
            }
        });
    let lists = if previous.is_some() {
        Lists::of(&replacement.spec)
    } else {
        let others = clusters(run).flat_map(|it| OverrideSnapshots::from(it).keys());
        translation.translate_or_use_current(old.into(), others)
    };
    ClusterStatus {
        cluster_name: replacement.spec.target_cluster.clone(),
        cluster_resource_override_snapshots: lists.cluster,
        resource_override_snapshots: lists.namespaced,
        previous,
        ..ClusterStatus::default()
    }
}
