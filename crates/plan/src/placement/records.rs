//! What a binding records so that its overrides keep their effect: the cluster's labels under strategy External, and
//! copies of the overrides under protection. It also records what its cluster ran before an update run.

use std::collections::{BTreeSet, HashMap};

use kube_core::ResourceExt;
use windlass_api::labels;
use windlass_api::run::ClusterVersion;
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_rollout::run::{Exceptions, version_of};
use windlass_status::freshness::lag;
use windlass_status::runs::clusters;

use super::picture::Picture;
use super::protection::is_protected;
use crate::binding_status::refused;
use crate::overrides::resolved::Resolved;
use crate::overrides::{copies, permission, pinned};
use crate::removal::selected;

/// Annotation on a binding: the version that its cluster ran before the last update run changed the binding.
const PREVIOUS_VERSION: &str = "windlass.dev/previous-version";

/// Under strategy External, pins the labels of a binding that has no record of them. Its effect stays the same.
pub(super) fn pin_labels(overrides: &Resolved, binding: &mut Binding) {
    // The placement had strategy RollingUpdate, and a changed label was waiting for its turn. The old labels are
    // unknown, so the recorded permission keeps it waiting. If the spec has changed instead, another tool has rolled it
    // out.
    let granted = permission::granted(binding);
    if granted.is_some() && granted != overrides.effect(&binding.spec) && lag(binding) == 0 {
        return;
    }
    permission::grant(binding, None);
    if pinned::record_of(binding).is_none() {
        let labels = overrides.labels(&binding.spec.target_cluster).clone();
        pinned::pin(binding, labels, None);
    }
}

/// Copies the overrides of a protected placement onto its binding. Without protection, a copy stays while the binding
/// names it, because the original may be gone.
pub(super) fn copy_overrides(picture: &Picture, binding: &mut Binding) {
    let is_protected = is_protected(&picture.placement);
    if !is_protected && !binding.annotations().contains_key(copies::OVERRIDE_COPIES) {
        return;
    }
    let named = picture.overrides.versions(&binding.spec);
    let mut named: Vec<_> = named.into_iter().flatten().collect();
    named.retain(|version| is_protected || copies::copy_of(binding, &version.key()).is_some());
    copies::set(binding, named.into_iter());
}

fn is_moved_by(binding: &Binding, run: &UpdateRun) -> bool {
    binding.annotations().get(labels::MOVED_BY_RUN) == run.metadata.uid.as_ref()
}

/// Adds the clusters that a run must update even if they have its snapshots, because other labels change the effect of
/// their overrides.
pub(super) fn note_relabelled<'a>(
    picture: &'a Picture,
    run: &UpdateRun,
    exceptions: &mut Exceptions<'a>,
) {
    let (overrides, recorded) = (&picture.overrides, pinned::of_run(run));
    for binding in &picture.bindings {
        let cluster = binding.spec.target_cluster.as_str();
        let changes =
            |labels| overrides.effect_of(binding) != overrides.effect_with(&binding.spec, labels);
        if !is_moved_by(binding, run) {
            if changes(recorded.get(cluster).unwrap_or(overrides.labels(cluster))) {
                exceptions.relabelled.insert(cluster);
            }
        } else if let Some(before) = pinned::record_of(binding).and_then(|record| record.before)
            && overrides.effect_of(binding) != overrides.effect_with(&binding.spec, &before)
        {
            exceptions.relabelled_back.insert(cluster);
        }
    }
}

/// Records the cluster labels on a binding that a run updates. `live` is the binding before the update, and `labels`
/// are the labels that the run rolls out.
pub(super) fn pin_moved(
    (run, is_back): (&UpdateRun, bool),
    live: &Binding,
    next: &mut Binding,
    labels: pinned::Labels,
) {
    let (old, before) = match pinned::record_of(live) {
        Some(record) => (Some(record.labels), record.before),
        None => (None, None),
    };
    if is_back {
        let before = before.filter(|_| is_moved_by(live, run));
        pinned::pin(next, before.or(old).unwrap_or(labels), None);
    } else if still_runs_previous(live) {
        pinned::pin(next, labels, before.or(old));
    } else {
        pinned::pin(next, labels, old);
        let ran = version_of(
            &live.spec,
            &next.spec.apply_strategy.clone().unwrap_or_default(),
        );
        let annotation = (
            PREVIOUS_VERSION.to_owned(),
            serde_json::json!(ran).to_string(),
        );
        next.annotations_mut().extend([annotation]);
    }
}

fn previous_version(binding: &Binding) -> Option<ClusterVersion> {
    serde_json::from_str(binding.annotations().get(PREVIOUS_VERSION)?).ok()
}

/// Whether the version that a binding asks for has failed before it reached the cluster.
fn still_runs_previous(binding: &Binding) -> bool {
    let status = binding.status.as_ref();
    let runs = status.and_then(|status| status.observed_resource_snapshot_name.as_ref());
    // If only overrides changed, the snapshot name is the same, so only a version that can't be built counts.
    let has_failed = match runs == Some(&binding.spec.resource_snapshot_name) {
        true => refused::is_refused(binding),
        false => refused::why(binding).is_some(),
    };
    has_failed
        && previous_version(binding)
            .is_some_and(|previous| previous.resource_snapshot_name.as_ref() == runs)
}

/// Adds the clusters whose running version before a run differed from the version in their bindings.
pub(super) fn note_ran<'a>(picture: &'a Picture, run: &UpdateRun, exceptions: &mut Exceptions<'a>) {
    let found: HashMap<&str, &ClusterVersion> = clusters(run)
        .filter_map(|cluster| Some((cluster.cluster_name.as_str(), cluster.previous.as_ref()?)))
        .collect();
    for binding in picture
        .bindings
        .iter()
        .filter(|binding| is_moved_by(binding, run))
    {
        let cluster = binding.spec.target_cluster.as_str();
        let ran = previous_version(binding).filter(|ran| found.get(cluster) != Some(&ran));
        exceptions.ran.extend(ran.map(|ran| (cluster, ran)));
    }
}

/// The selected clusters on which the current labels would change the effect of overrides.
pub(super) fn relabelled(picture: &Picture) -> BTreeSet<&str> {
    let overrides = &picture.overrides;
    selected(&picture.bindings)
        .filter(|binding| overrides.effect_of(binding) != overrides.effect(&binding.spec))
        .map(|binding| binding.spec.target_cluster.as_str())
        .collect()
}
