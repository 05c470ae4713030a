//! The step for clusters that run the app although their binding has no version, or has lost its snapshot
//! (docs/reference/restores.md#copies-without-a-record). It changes nothing on them.
//!
//! | the hub has | the binding gets |
//! |---|---|
//! | the cluster's last binding, which somebody has deleted | its version and its record |
//! | the version that delivery has found there | that version |
//! | the content of the lost snapshot under another name | that name |
//! | none of these | no version, until its turn in a rolling update or a run |

use std::cell::LazyCell;
use std::collections::HashSet;

use windlass_objects::revision::Revision;
use windlass_rollout::run::has_nothing_to_go_back_to;
use windlass_status::runs::{clusters, index_used};

use super::cluster::ClusterPlan;
use super::context::PlanContext;
use super::desired::{Turn, VersionRules};
use super::draft::PlanDraft;
use super::inherited_version::translate_version;
use super::stored::StoredBinding;
use super::summary::is_in_progress;
use super::version::ResolvedVersion;
use crate::binding_status::found::is_provisional;
use crate::overrides::resolved::Lists;
use crate::record::{BindingRecord, Provisional};

pub(super) fn restore_records<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let (rules, known) = (
        VersionRules::new(context),
        LazyCell::new(|| distinct_versions(context)),
    );
    for cluster in draft.clusters.iter_mut().filter(|it| it.update.is_none()) {
        cluster.recovered_version = match cluster.stored {
            None => inherit_record(context, cluster),
            Some(stored) if stored.found.is_some() => recover_version(context, cluster, &known),
            Some(_) => follow_renumbered_snapshot(context, cluster),
        };
        rules.apply(cluster, Turn::None);
    }
}

/// Gives a new binding the record of its predecessor, and returns that one's version.
pub(super) fn inherit_record(
    context: &PlanContext<'_>,
    cluster: &mut ClusterPlan<'_>,
) -> Option<ResolvedVersion> {
    let old = context.predecessor(&cluster.name)?;
    let mut record = old.record.clone();
    // Moves and evictions have already decided without the deleted binding.
    record.clear_move_state();
    cluster.record = BindingRecord {
        stage_of: old.record.stage_of.clone(),
        evicting: None,
        evicted: None,
        lost_uid: old.binding.metadata.uid.clone(),
        provisional: record.provisional.filter(|_| is_provisional(old.binding)),
        ..record
    };
    old.version.clone()
}

/// A deselected cluster needs its version, too: the hub can only scale and remove what is in a Work.
fn follow_renumbered_snapshot(
    context: &PlanContext<'_>,
    cluster: &ClusterPlan<'_>,
) -> Option<ResolvedVersion> {
    let stored = cluster
        .stored
        .filter(|_| cluster.role.is_decided() && cluster.has_binding_after_plan())?;
    stored.renumbered_version(&context.versions)
}

/// The version of a cluster's copy. The hub tries only one, because the cluster may decline that, too.
fn recover_version(
    context: &PlanContext<'_>,
    cluster: &mut ClusterPlan<'_>,
    known: &[ClusterVersionRef<'_>],
) -> Option<ResolvedVersion> {
    let stored = cluster.stored?;
    let revision = stored.found.as_ref()?.applied_revision()?;
    cluster.found_version = identify_version(context, stored, &revision, known);
    let record = &mut cluster.record;
    // The copy can't be scaled without a version, so no share is kept free for it.
    record.replicas = None;
    if record.provisional == Some(Provisional::Recover)
        || !cluster.role.is_selected()
        || is_left_to_run(context, stored, revision.index)
    {
        return None;
    }
    let version = cluster.found_version.clone()?;
    record.provisional = Some(Provisional::Recover);
    record.overrides_may = version.effect;
    Some(version)
}

fn identify_version(
    context: &PlanContext<'_>,
    stored: &StoredBinding<'_>,
    revision: &Revision,
    known: &[ClusterVersionRef<'_>],
) -> Option<ResolvedVersion> {
    let group = context.observed.groups.get(revision.index)?;
    let has_hash = group.is_complete() && group.hash()?.starts_with(&revision.hash);
    let snapshot = group.name().filter(|_| has_hash)?;
    let current = context
        .versions
        .with_current_settings(&snapshot, &stored.binding.spec);
    let mut plain = current.assignment();
    let none = Lists::default();
    plain.overrides = none.as_snapshots();
    let plain = context.versions.with_current_labels(stored.cluster, plain);
    let others = known.iter().filter(|it| it.version.snapshot == snapshot);
    let others = others
        .filter_map(|it| translate_version(context, it.cluster, it.version, stored.cluster, None));
    let mut candidates = [current, plain].into_iter().chain(others);
    candidates.find(|it| stored.may_run(context.observed, it))
}

/// A run would take a new version for somebody else's change, or would take the cluster back from it.
fn is_left_to_run(context: &PlanContext<'_>, stored: &StoredBinding<'_>, index: u64) -> bool {
    context.observed.runs.iter().any(|open| {
        let entry = clusters(&open.run).find(|it| it.cluster_name == stored.cluster);
        entry.is_some_and(|it| {
            // The run may start the cluster in this plan, with the version that it has declined.
            !stored.binding.spec.resource_snapshot_name.is_empty()
                || is_in_progress(it)
                || index_used(&open.run) < Some(index) && !has_nothing_to_go_back_to(it)
        })
    })
}

struct ClusterVersionRef<'a> {
    cluster: &'a str,
    version: &'a ResolvedVersion,
}

/// The versions that the other clusters have or had, each with one of these clusters.
fn distinct_versions<'a>(context: &'a PlanContext<'a>) -> Vec<ClusterVersionRef<'a>> {
    let (mut all, mut seen) = (Vec::new(), HashSet::new());
    for stored in &context.stored {
        let cluster = stored.cluster;
        for version in stored.version.iter().chain(&stored.last_available) {
            if seen.insert((&version.snapshot, version.overrides.keys())) {
                all.push(ClusterVersionRef { cluster, version });
            }
        }
    }
    all
}
