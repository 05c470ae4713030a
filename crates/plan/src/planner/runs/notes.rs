//! What a run tells the people who approve it or get its notifications: which images change, and whether a newer version
//! waits. No decision depends on these conditions.

use std::collections::BTreeSet;

use windlass_api::class::class_of;
use windlass_api::decisions::{CHANGES, NEWER_VERSION};
use windlass_api::labels;
use windlass_api::names::master_snapshot;
use windlass_api::run::{TaskType, UpdateRunStatus};
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::Stamp;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::conditions;
use windlass_status::runs::{clusters_in, index_used, note, stages, tasks};

use crate::images::{self, Images};
use crate::overrides::resolved::Resolved;
use crate::owner::named_by;
use crate::planner::context::Context;
use crate::planner::gates::is_rollback;
use crate::planner::wanted;
use crate::snapshots::annotation;

/// Adds the changed images to the first status of a run that has a class or an approval. `overrides` are those of the run.
pub(super) fn changes(
    context: &Context<'_>,
    run: &UpdateRun,
    overrides: &Resolved,
    status: &mut UpdateRunStatus,
) {
    let is_read = class_of(&*context.picture.placement).is_some()
        || stages(status)
            .flat_map(tasks)
            .any(|it| it.type_ == TaskType::Approval);
    let index = status
        .resource_snapshot_index_used
        .as_ref()
        .filter(|_| is_read);
    let snapshot =
        index.and_then(|it| Some(master_snapshot(&run.spec.placement_name, it.parse().ok()?)));
    let Some(mut new) = snapshot.and_then(|it| of_snapshot(context, &it)) else {
        return;
    };
    let keys =
        BTreeSet::from_iter(clusters_in(status).flat_map(|it| OverrideSnapshots::from(it).keys()));
    let found = keys.into_iter().filter_map(|key| {
        overrides
            .version(key.clone())
            .ok()
            .or_else(|| context.versions.override_snapshot(&key))
    });
    new.extend(found.flat_map(|it| images::of_override(&it.content())));
    let had = context.selected().filter(|it| it.version.is_some());
    let snapshots = BTreeSet::from_iter(
        had.clone()
            .map(|it| &it.binding.spec.resource_snapshot_name),
    );
    let keys = BTreeSet::from_iter(had.flat_map(|it| named_by(&it.binding.spec)));
    let found = keys
        .iter()
        .filter_map(|key| context.versions.override_snapshot(key));
    let of_overrides = Images::from_iter(found.flat_map(|it| images::of_override(&it.content())));
    // Clusters can have different versions, and a change on any of them counts.
    let mut all = BTreeSet::new();
    for snapshot in &snapshots {
        let old = of_snapshot(context, snapshot).unwrap_or_default();
        all.extend(images::changes(&(&old | &of_overrides), &new));
    }
    all.extend(new.into_iter().filter(|_| snapshots.is_empty()));
    let message = images::sentence(&Vec::from_iter(all));
    Stamp::of(run, context.picture.now).note(status, CHANGES, "Images", &message);
}

/// None if the snapshot doesn't record its images.
fn of_snapshot(context: &Context<'_>, name: &str) -> Option<Images> {
    let picture = context.picture;
    if name == context.latest.name && picture.unselected.is_none() && !picture.snapshot_waits {
        return Some(images::of_objects(
            picture.manifests.iter().map(|it| &it.object),
        ));
    }
    let (_, group) = picture.groups.by_name(name)?;
    let text = annotation(group.master.as_ref()?, labels::IMAGES)?;
    Some(text.split_whitespace().map(str::to_owned).collect())
}

/// Says in the next status of a run whether a newer version waits.
pub(super) fn newer_version(context: &Context<'_>, run: &UpdateRun, status: &mut UpdateRunStatus) {
    if note(status, CHANGES).is_none() || !context.is_latest_known() {
        return;
    }
    let (picture, latest) = (context.picture, context.latest);
    let waits = match context.gates.auto_run() {
        Some(_) => wanted::is_new(context) && context.auto_runs.started.is_some(),
        None => index_used(run).is_some_and(|index| {
            picture
                .groups
                .hashes()
                .get(&index)
                .is_some_and(|it| *it != latest.hash)
        }),
    };
    if waits && status.rollback_status.is_none() && !is_rollback(run, &picture.bindings) {
        let message = format!("A newer version waits: index {}", latest.index);
        Stamp::of(run, picture.now).note(status, NEWER_VERSION, "Waiting", &message);
    } else if let Some(list) = &mut status.conditions {
        conditions::remove(list, NEWER_VERSION);
    }
}
