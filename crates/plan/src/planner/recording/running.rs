//! Notes which version a rollback would leave, and where it would go. Only the hub can compare the content of versions,
//! because a tenant may not read all overrides.

use std::cell::LazyCell;

use crate::planner::cluster::{ClusterPlans, RunDirection, VersionOrigin};
use crate::planner::context::PlanContext;
use crate::planner::evidence::LoadedVersion;
use crate::planner::ledger::{Entry, Ledger};
use crate::planner::stored::StoredBinding;
use crate::planner::version::ResolvedVersion;
use crate::removal::is_selected;

/// A cluster, and a version that it has before or after the plan.
type ClusterWith<'a> = (&'a str, &'a ResolvedVersion);

pub(super) fn note_running_versions<'a>(
    context: &'a PlanContext<'a>,
    clusters: &ClusterPlans<'a>,
    ledger: &mut Ledger,
) {
    let selected = clusters
        .iter()
        .filter(|it| it.stored.is_none_or(|it| is_selected(it.binding)));
    let copies = Vec::from_iter(selected.flat_map(|cluster| {
        let next = cluster.update.as_ref().map(|it| it.permit.version());
        let both = next.into_iter().chain(cluster.version_before_plan());
        both.map(|it| (&*cluster.name, it))
    }));
    // After a restore, the clusters may not have reported yet.
    let Some(at) = position_of_running(context, &ledger.versions, &copies) else {
        return;
    };
    let digest = |it: &Entry| it.version.digest.clone();
    let (earlier, running) = (&ledger.versions[..at], &ledger.versions[at]);
    // With automatic runs, a catch-up run brings changed labels, and no rollback undoes that alone.
    let is_settled = ledger.running.as_ref() == Some(&running.version.digest)
        && running.has_succeeded()
        && context.observed.auto_run_settings().is_none();
    let lasts = |uid: &String| {
        context
            .selected_bindings()
            .any(|it| it.record.update_run.as_ref() == Some(uid))
    };
    let relabelled_by =
        relabelling_run(clusters).or_else(|| ledger.relabelled_by.clone().filter(lasts));
    let relabelled_by = relabelled_by.filter(|uid| is_settled && running.run.as_ref() != Some(uid));
    let previous = match relabelled_by {
        Some(_) => Some(running),
        None => previous(context, earlier, running, &copies),
    };
    (ledger.running, ledger.previous) = (Some(digest(running)), previous.map(digest));
    ledger.relabelled_by = relabelled_by;
}

/// The newest version that a cluster has. One that has not succeeded counts only where it differs from the last success
/// before it.
fn position_of_running<'a>(
    context: &'a PlanContext<'a>,
    all: &'a [Entry],
    copies: &[ClusterWith<'_>],
) -> Option<usize> {
    let load = |it: &'a Entry| LoadedVersion::new(context, &it.version);
    let is_running = |at: &usize| {
        let (entry, own) = (&all[*at], load(&all[*at]));
        let success = all[..*at].iter().rfind(|it| it.has_succeeded());
        let success = success.filter(|_| !entry.has_succeeded()).map(load);
        copies.iter().any(|(cluster, has)| {
            own.is(cluster, has) && !success.as_ref().is_some_and(|it| it.is(cluster, has))
        })
    };
    // A cluster may have overrides of several versions, as after a rollback with the current ones.
    let has_resources = |entry: &'a Entry| {
        let own = load(entry);
        copies.iter().any(|(_, has)| own.has_resources_of(has))
    };
    let exact = (0..all.len()).rev().find(is_running);
    exact.or_else(|| all.iter().rposition(has_resources))
}

/// The last earlier version that would change objects on a cluster with the `running` one. It must have served, or else
/// have run on all those clusters.
fn previous<'a>(
    context: &'a PlanContext<'a>,
    earlier: &'a [Entry],
    running: &'a Entry,
    copies: &[ClusterWith<'_>],
) -> Option<&'a Entry> {
    let left = LoadedVersion::new(context, &running.version);
    let groups = || context.observed.groups.iter();
    let is_stored = |entry: &Entry| {
        let earlier = groups().filter(|(index, _)| **index <= running.version.index);
        let mut hashes = earlier.filter_map(|(_, it)| it.hash());
        hashes.any(|it| entry.version.has_resources(it))
    };
    let bindings = LazyCell::new(|| context.selected_by_cluster());
    // Under a class, a version that has not succeeded must have passed the gates of a stage.
    let is_unrefuted = |entry: &Entry| {
        !entry.is_rejected()
            && !entry.awaits_retry
            && (context.observed.class.is_none() || entry.has_passed_a_stage())
    };
    earlier.iter().rfind(|entry| {
        if !(entry.has_served() || is_unrefuted(entry)) || !is_stored(entry) {
            return false;
        }
        let own = LoadedVersion::new(context, &entry.version);
        // The snapshots of a deleted override are gone. A version that needed no run has changed no cluster.
        let has_lost_override = (running.stages.is_none() || running.run.is_some())
            && entry.version.override_keys().any(|key| {
                context.observed.override_snapshot(&key).is_none()
                    && !running.version.has_override(&key)
            });
        let leaving = copies.iter().filter(|(_, has)| left.has_resources_of(has));
        let mut changes = leaving
            .filter_map(|(name, _)| {
                let (then, now) = own.on(name).zip(left.on(name))?;
                let differs = entry.version.hash != running.version.hash
                    || then.effect != now.effect
                    || entry.version.applies_differently(&running.version)
                    || has_lost_override;
                differs.then_some((*name, then))
            })
            .peekable();
        changes.peek().is_some()
            && (entry.has_served()
                || changes.all(|(name, then)| {
                    bindings
                        .get(name)
                        .is_some_and(|it| has_run(context, it, &then))
                }))
    })
}

fn has_run(
    context: &PlanContext<'_>,
    stored: &StoredBinding<'_>,
    version: &ResolvedVersion,
) -> bool {
    stored.version.iter().any(|it| it.has_content_of(version))
        || stored.had_available(&context.versions, version)
}

/// The UID of a run that gives a cluster its own version with other labels in this plan.
fn relabelling_run(clusters: &ClusterPlans<'_>) -> Option<String> {
    clusters.iter().find_map(|cluster| {
        let (update, had) = (cluster.update.as_ref()?, cluster.version_before_plan()?);
        let next = update.permit.version();
        let is_relabelled = next.assignment() == had.assignment() && !next.has_content_of(had);
        match &update.origin {
            VersionOrigin::Run(run) if is_relabelled && run.direction == RunDirection::Forward => {
                Some(run.uid.clone())
            }
            _ => None,
        }
    })
}
