//! What a run tells the people who approve it or get its notifications: the name of its version, which clusters lose
//! the app, which images change, and whether a newer version waits. A rollback also says whether gates apply to it.

use std::collections::{BTreeSet, HashMap};

use windlass_api::class::class_of;
use windlass_api::names::master_snapshot;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::run::{ClusterStatus, TaskType, UpdateRunStatus};
use windlass_api::scoped::UpdateRun;
use windlass_api::text;
use windlass_objects::Cluster;
use windlass_rollout::run::{ConditionStamp, has_nothing_to_go_back_to};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::conditions;
use windlass_status::runs::{
    clusters_in, describe_emptied_clusters, find_custom_condition, index_used, stages, tasks,
};

use super::gates::GatedRun;
use crate::images::{self, ImageChange, Images};
use crate::overrides::resolved::Resolved;
use crate::planner::cluster::admission::is_requested_rollback;
use crate::planner::context::PlanContext;
use crate::planner::gates::is_rollback;
use crate::planner::resource_snapshots::version_name;
use crate::planner::wanted;
use crate::snapshots::annotation;

/// Adds what a run changes to its first status. `overrides` are those of the run.
pub(super) fn report_changes(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    overrides: &Resolved,
    status: &mut UpdateRunStatus,
) {
    report_version_name(context, run, status);
    let emptied = describe_emptied_clusters(status).map(|it| format!("Removes the app from {it}"));
    let images = describe_image_changes(context, run, overrides, status);
    let sentences = Vec::from_iter(emptied.into_iter().chain(images));
    if !sentences.is_empty() {
        ConditionStamp::of(run, context.observed.now).set_custom_condition(
            status,
            condition_types::CHANGES,
            reasons::IMAGES,
            &sentences.join(". "),
        );
    }
}

/// A version can get its name after its run has begun.
pub(super) fn report_version_name(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    status: &mut UpdateRunStatus,
) {
    let index = status.resource_snapshot_index_used.as_ref();
    let note = |index| version_name(context.observed, context.latest, index).note(index);
    if let Some(note) = index.and_then(|it| note(it.parse().ok()?)) {
        ConditionStamp::of(run, context.observed.now).set_custom_condition(
            status,
            condition_types::VERSION,
            reasons::VERSION_NAMED,
            &note,
        );
    }
}

/// None if the images are unknown, or the run has neither a class nor an approval.
fn describe_image_changes(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    overrides: &Resolved,
    status: &UpdateRunStatus,
) -> Option<String> {
    let is_read = class_of(&*context.observed.placement).is_some()
        || stages(status)
            .flat_map(tasks)
            .any(|it| it.type_ == TaskType::Approval);
    let index = status
        .resource_snapshot_index_used
        .as_ref()
        .filter(|_| is_read);
    let snapshot =
        index.and_then(|it| Some(master_snapshot(&run.spec.placement_name, it.parse().ok()?)));
    let new = snapshot_images(context, &snapshot?)?;
    let (mut all, mut is_known) = (BTreeSet::new(), true);
    for (snapshot, before, after) in distinct_cluster_baselines(context, overrides, status) {
        let old = snapshot.map_or_else(|| Some(Images::new()), |it| snapshot_images(context, it));
        is_known &= old.is_some();
        all.extend(images::image_changes(
            &(&old.unwrap_or_default() | &before),
            &(&new | &after),
        ));
    }
    let mut message = images::describe_changes(&without_repeated_targets(&all));
    if !is_known && !new.is_empty() {
        message += "; the hub has no record of the earlier images";
    }
    Some(message)
}

/// An image that is new on one cluster may replace another elsewhere.
fn without_repeated_targets(changes: &BTreeSet<ImageChange>) -> Vec<ImageChange> {
    let targets = BTreeSet::from_iter(changes.iter().filter_map(|it| match it {
        ImageChange::Replaced { new, .. } => Some(ImageChange::Added(new.clone())),
        _ => None,
    }));
    let mut kept = Vec::from_iter(changes.difference(&targets).cloned());
    kept.sort_by_cached_key(ToString::to_string);
    kept
}

/// The distinct starting points of the run's clusters. Each has a cluster's snapshot, and the images that overrides set
/// on it before and after the run.
fn distinct_cluster_baselines<'a>(
    context: &'a PlanContext<'_>,
    overrides: &Resolved,
    status: &UpdateRunStatus,
) -> BTreeSet<(Option<&'a str>, Images, Images)> {
    let had = context
        .selected_bindings()
        .filter(|it| it.version.is_some());
    let had: HashMap<&str, _> = had.map(|it| (it.cluster, &it.binding.spec)).collect();
    let mut known = HashMap::new();
    let mut set_by = |name: &str, lists: OverrideSnapshots<'_>| {
        let (labels, mut found) = (context.labels(name), Images::new());
        for key in lists.keys() {
            let version = overrides.version(key.clone()).ok();
            let Some(version) = version.or_else(|| context.observed.override_snapshot(&key)) else {
                continue;
            };
            for at in version
                .as_override()
                .matching_rules(Cluster { name, labels })
            {
                let read = || {
                    images::images_in_override_rule(
                        &version.spec_json()["policy"]["overrideRules"][at],
                    )
                };
                found.extend(
                    known
                        .entry((key.clone(), at))
                        .or_insert_with(read)
                        .iter()
                        .cloned(),
                );
            }
        }
        found
    };
    let point = |entry: &ClusterStatus| {
        let (name, spec) = (&entry.cluster_name, had.get(&*entry.cluster_name).copied());
        let before = spec.map(|it| set_by(name, it.into())).unwrap_or_default();
        (
            spec.map(|it| &*it.resource_snapshot_name),
            before,
            set_by(name, entry.into()),
        )
    };
    clusters_in(status)
        .filter(|it| !has_nothing_to_go_back_to(it))
        .map(point)
        .collect()
}

/// None if the snapshot doesn't record its images.
pub(super) fn snapshot_images(context: &PlanContext<'_>, name: &str) -> Option<Images> {
    let observed = context.observed;
    if name == context.latest.name && observed.unselected.is_none() && !observed.snapshot_waits {
        return Some(images::images_in_objects(
            observed.manifests.iter().map(|it| &it.object),
        ));
    }
    let (_, group) = observed.groups.by_name(name)?;
    let text = annotation(group.master.as_ref()?, keys::IMAGES)?;
    Some(text.split_whitespace().map(str::to_owned).collect())
}

/// Says in the next status of a run whether a newer version waits.
pub(super) fn report_newer_version(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    status: &mut UpdateRunStatus,
) {
    if find_custom_condition(status, condition_types::CHANGES).is_none()
        || !context.is_latest_known()
    {
        return;
    }
    let (observed, latest) = (context.observed, context.latest);
    let waits = match observed.auto_run_settings() {
        Some(_) => wanted::is_latest_due_for_run(context) && context.ledger.started.is_some(),
        None => index_used(run).is_some_and(|index| {
            observed
                .groups
                .hashes()
                .get(&index)
                .is_some_and(|it| *it != latest.hash)
        }),
    };
    let goes_back = || status.rollback_status.is_some() || is_rollback(run, &observed.bindings);
    if waits && (wanted::is_fix_waiting(context) || !goes_back()) {
        let message = wanted::newer_version_message(context);
        ConditionStamp::of(run, observed.now).set_custom_condition(
            status,
            condition_types::NEWER_VERSION,
            reasons::WAITING,
            &message,
        );
    } else if let Some(list) = &mut status.conditions {
        conditions::remove(list, condition_types::NEWER_VERSION);
    }
}

/// Names the clusters to which a rollback brings new content.
pub(super) fn report_unproven_clusters(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    gated: Option<&GatedRun<'_>>,
    status: &mut UpdateRunStatus,
) {
    /// Maximum number of clusters in the message.
    const SHOWN: usize = 3;
    if let Some(gated) = gated.filter(|it| it.asks_for_rollback() || is_requested_rollback(run)) {
        let why = match gated.asks_for_rollback() {
            true => format!(
                "Version {} with these overrides is not known to have run on {}",
                index_used(run).unwrap_or_default(),
                text::some_of(gated.unproven.iter().copied(), SHOWN)
            ),
            false => "A cluster gets a later version or new overrides".to_owned(),
        };
        let message = format!("{why}, so windows, dependencies and checks apply");
        ConditionStamp::of(run, context.observed.now).set_custom_condition(
            status,
            condition_types::GATES_APPLY,
            reasons::NEW_CONTENT,
            &message,
        );
    } else if let Some(list) = &mut status.conditions {
        conditions::remove(list, condition_types::GATES_APPLY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_that_replaces_another_is_not_also_listed_as_new() {
        let web = || "web:2".to_owned();
        let changes = [
            ImageChange::Added("db:1".to_owned()),
            ImageChange::Replaced {
                old: "web:1".to_owned(),
                new: web(),
            },
            ImageChange::Added(web()),
        ];
        assert_eq!(
            without_repeated_targets(&changes.clone().into()),
            changes[..2]
        );
    }
}
