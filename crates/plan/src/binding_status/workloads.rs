//! The field `running` of a binding's status: the version and images on the cluster, since when, and whether they have
//! started.
//!
//! | the next status | `running` |
//! |---|---|
//! | names no snapshot, or a version that the hub doesn't know | none |
//! | only compares | stays as it is |
//! | has the result of an apply | the version and images that were sent |
//! | names the snapshot that it named before | keeps its version and images |
//! | names another one, as after the cluster's restore | that version, with its images if they are known |
//!
//! A version that is replaced stays in `earlier` until its successor has started, and its workloads are deleted.

#[cfg(test)]
mod tests;

use std::borrow::Cow;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::{BindingStatus, EarlierVersion, RunningStatus, RunningVersion};
use windlass_api::conditions::Stage;
use windlass_api::scoped::Binding;
use windlass_api::{labels, names};
use windlass_objects::deletion::is_workload;
use windlass_status::conditions::time;
use windlass_status::defaults::EffectiveApply;

use super::report::Report;
use crate::identifier::id_of;
use crate::record::LAST_AVAILABLE;

/// How many earlier versions a status names. The oldest one stays, because it is the last one that has started.
const MOST_EARLIER: usize = 8;

impl Report<'_> {
    /// Names what was sent. [`complete_running`] decides whether the cluster has it.
    pub fn set_sent(&mut self, version: RunningVersion) {
        self.status.running = Some(RunningStatus {
            version,
            ..RunningStatus::default()
        });
    }
}

fn snapshot_index(binding: &Binding, snapshot: &str) -> Option<u64> {
    names::master_snapshot_index(binding.labels().get(labels::PARENT_PLACEMENT)?, snapshot)
}

fn reported_index(binding: &Binding, status: &BindingStatus) -> Option<u64> {
    let snapshot = status.observed_resource_snapshot_name.as_ref();
    snapshot_index(binding, snapshot.filter(|_| status.kept_version.is_none())?)
}

fn only_compares(binding: &Binding) -> bool {
    EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff()
}

fn has_started(status: &BindingStatus) -> bool {
    let is_available = status.state.progress.is_available()
        // A Job is available even if only some of its Pods can run.
        && status.state.failing.is_none()
        // Only a status that is known to be missing counts. KubeFleet's agent doesn't report whether there is one.
        && !status.state.lacks_status;
    is_available && !status.state.has_outdated_pods
}

fn may_have_dropped_workloads(status: &BindingStatus) -> bool {
    let mut leftovers = status.leftover_placements.iter().flatten();
    status.state.is_pruning || leftovers.any(|it| is_workload(&id_of(&it.identifier)))
}

const fn without_images(index: u64) -> RunningVersion {
    RunningVersion {
        index,
        image_set: None,
    }
}

/// What a binding's cluster runs. If the status names a snapshot that `running` doesn't, the images and the
/// time are unknown.
#[must_use]
pub fn running_of(binding: &Binding) -> Option<Cow<'_, RunningStatus>> {
    let status = binding.status.as_ref()?;
    let stored = status.running.as_ref().map(Cow::Borrowed);
    let was_compared = status.state.progress.stage() == Stage::DiffReported;
    if was_compared || only_compares(binding) {
        return stored;
    }
    let index = reported_index(binding, status)?;
    stored.filter(|it| it.version.index == index).or_else(|| {
        let started = has_started(status) || status.state.was_available;
        let before = LAST_AVAILABLE
            .get(binding)
            .and_then(|it| it.resource_snapshot_name);
        let before = before.and_then(|it| snapshot_index(binding, &it));
        let started = started || before == Some(index) && !status.state.has_result();
        Some(Cow::Owned(RunningStatus {
            version: without_images(index),
            since: None,
            started,
            earlier: Vec::from_iter(before.filter(|_| !started).map(|index| EarlierVersion {
                version: without_images(index),
                started: true,
            })),
        }))
    })
}

/// Whether a cluster may run something that [`running_of`] doesn't name: an unknown version, one whose delivery has no
/// result yet, or Pods from before the workload was taken over.
#[must_use]
pub fn may_run_more(binding: &Binding) -> bool {
    binding.status.as_ref().is_some_and(|status| {
        let is_sent = status.state.progress.has_passed(Stage::WorkSynchronized);
        let is_arriving = is_sent && !only_compares(binding) && !status.state.has_result();
        let mut earlier = status.running.iter().flat_map(|it| &it.earlier);
        let has_foreign_pods = status.state.has_outdated_pods && !earlier.any(|it| it.started);
        status.kept_version.is_some() || is_arriving || has_foreign_pods
    })
}

/// Sets `running` in the next status by the module's table.
pub fn complete_running(binding: &Binding, next: &mut BindingStatus, now: Timestamp) {
    let sent = next.running.take().map(|it| it.version);
    let previous = running_of(binding).map(Cow::into_owned);
    next.running = match only_compares(binding) {
        true => previous,
        false => next_running(binding, previous, sent, next, now),
    };
}

fn next_running(
    binding: &Binding,
    previous: Option<RunningStatus>,
    sent: Option<RunningVersion>,
    status: &BindingStatus,
    now: Timestamp,
) -> Option<RunningStatus> {
    let index = reported_index(binding, status)?;
    let applied = sent.filter(|it| it.index == index && status.state.has_result());
    let is_applied = applied.is_some();
    let digest_before = binding
        .status
        .as_ref()
        .and_then(|it| it.observed_digest.as_ref());
    let mut running = match (previous, applied) {
        (Some(previous), None) if previous.version.index == index => previous,
        (Some(previous), Some(version)) if previous.version == version => previous,
        // The cluster had this version before its images were known.
        (Some(previous), Some(version))
            if previous.version == without_images(index)
                && digest_before == status.observed_digest.as_ref()
                && binding.state().has_result() =>
        {
            RunningStatus {
                version,
                ..previous
            }
        }
        (previous, Some(version)) => RunningStatus {
            since: Some(time(now)),
            ..replace(previous, version)
        },
        (previous, None) => {
            let mut earlier = previous
                .iter()
                .flat_map(|it| &it.earlier)
                .map(|it| &it.version);
            let known = earlier.find(|it| it.index == index).cloned();
            replace(previous, known.unwrap_or_else(|| without_images(index)))
        }
    };
    if is_applied {
        running.started = has_started(status) || running.started && !status.state.has_outdated_pods;
        if running.started && !may_have_dropped_workloads(status) {
            running.earlier.clear();
        }
    }
    Some(running)
}

/// A version that has not started, after the previous ones.
fn replace(previous: Option<RunningStatus>, version: RunningVersion) -> RunningStatus {
    let mut earlier = previous.map_or_else(Vec::new, |mut it| {
        it.earlier.push(EarlierVersion {
            version: it.version,
            started: it.started,
        });
        it.earlier
    });
    earlier.retain(|it| it.version != version);
    if earlier.len() > MOST_EARLIER {
        earlier.remove(1);
    }
    RunningStatus {
        version,
        since: None,
        started: false,
        earlier,
    }
}
