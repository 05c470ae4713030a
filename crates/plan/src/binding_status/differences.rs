//! Drift and differences that the hub has found itself, in a binding's status.
//!
//! The status is the only record of when a difference was first seen, so that time survives a restart.

use windlass_api::binding::{BindingStatus, Progress};
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::{
    DiffedResourcePlacement, DriftedResourcePlacement, ResourceIdentifier,
};
use windlass_api::{Time, text};
use windlass_objects::differences::{DiffKind, ObjectDiff};
use windlass_objects::report::{ManifestOutcome, Reached};
use windlass_status::conditions::time;

use crate::identifier::placed_identifier;
use crate::works::read::{Reading, diffs_message};

/// Builds the DiffReported condition.
pub(super) fn comparison_result(
    manifests: &[ManifestOutcome],
    differences: &[ObjectDiff],
) -> Reached {
    let failed = manifests
        .iter()
        .filter_map(|of| Some((&of.id, &of.problem.as_ref()?.message)));
    match failed.clone().min() {
        None => Reached::new(Progress::Compared, diff_reported_message(differences)),
        Some((id, why)) => Reached::new(
            Progress::CompareFailed,
            format!(
                "{} not compared; the first is {id}: {why}",
                text::count_are(failed.count(), "object")
            ),
        ),
    }
}

fn diff_reported_message(differences: &[ObjectDiff]) -> String {
    let fields = differences.iter().map(|object| &object.fields);
    let message = diffs_message(fields.clone().filter(|fields| !fields.is_empty()).count());
    match fields.filter(|fields| fields.is_degraded).count() {
        0 => message,
        number => format!(
            "{message}; the result is an estimate for {}, because the cluster rejects {} dry run; to see why: \
             windlass diff PLACEMENT",
            text::count(number, "object"),
            text::agree(number, "its", "their")
        ),
    }
}

/// Keeps the entries of objects that could not be compared this time, and with them their times.
pub(super) fn keep_uncompared_entries(
    reading: &mut Reading,
    manifests: &[ManifestOutcome],
    found: &[ObjectDiff],
    before: &BindingStatus,
) {
    use ManifestReason::{
        FailedToFindObjInMemberCluster, FailedToReportDiff, FailedToRunDriftDetection,
        PreparingToProcess,
    };
    for manifest in manifests {
        let reason = manifest.problem.as_ref().map(|problem| problem.reason);
        if let Some(
            FailedToFindObjInMemberCluster
            | FailedToReportDiff
            | FailedToRunDriftDetection
            | PreparingToProcess,
        ) = reason
            && found.iter().all(|it| it.id != manifest.id)
        {
            let id = placed_identifier(&manifest.id, manifest.envelope.as_deref());
            let mut drifted = before.drifted_placements.iter().flatten();
            let mut diffed = before.diffed_placements.iter().flatten();
            reading
                .drifted
                .extend(drifted.find(|old| old.identifier == id).cloned());
            reading
                .diffed
                .extend(diffed.find(|old| old.identifier == id).cloned());
        }
    }
}

/// Adds the objects to the lists, sorted. `before` is the current status of the binding.
pub(super) fn add_differences(
    reading: &mut Reading,
    differences: &[ObjectDiff],
    before: Option<&BindingStatus>,
    now: jiff::Timestamp,
) {
    let now = time(now);
    for object in differences
        .iter()
        .filter(|object| !object.fields.is_empty())
    {
        let identifier = placed_identifier(&object.id, object.envelope.as_deref());
        let first = before.and_then(|before| first_observed_time(before, object.kind, &identifier));
        let first = first.unwrap_or(&now).clone();
        let fields = Some(object.fields.listed.clone());
        match object.kind {
            DiffKind::Drift => reading.drifted.push(DriftedResourcePlacement {
                identifier,
                observation_time: now.clone(),
                target_cluster_observed_generation: object.generation.unwrap_or(0),
                first_drifted_observed_time: first,
                observed_drifts: fields,
            }),
            DiffKind::Diff => reading.diffed.push(DiffedResourcePlacement {
                identifier,
                observation_time: now.clone(),
                target_cluster_observed_generation: object.generation,
                first_diffed_observed_time: first,
                observed_diffs: fields,
            }),
        }
    }
    reading
        .drifted
        .sort_by(|a, b| a.identifier.cmp(&b.identifier));
    reading
        .diffed
        .sort_by(|a, b| a.identifier.cmp(&b.identifier));
}

fn first_observed_time<'a>(
    before: &'a BindingStatus,
    kind: DiffKind,
    id: &ResourceIdentifier,
) -> Option<&'a Time> {
    let mut drifted = before.drifted_placements.iter().flatten();
    let mut diffed = before.diffed_placements.iter().flatten();
    Some(match kind {
        DiffKind::Drift => {
            &drifted
                .find(|old| old.identifier == *id)?
                .first_drifted_observed_time
        }
        DiffKind::Diff => {
            &diffed
                .find(|old| old.identifier == *id)?
                .first_diffed_observed_time
        }
    })
}
