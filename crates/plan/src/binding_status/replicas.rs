//! What a binding's cluster runs: `status.observedReplicas`, and the condition ReplicasAvailable.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use windlass_api::binding::{MAX_WORKLOADS, ObservedReplicas, ObservedWorkload, ReplicaConflict};
use windlass_api::cause::Cause;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::Binding;
use windlass_api::text;
use windlass_objects::cause::{Diagnoses, Diagnosis, Finding};
use windlass_objects::manifest::Manifest;
use windlass_objects::replicas::{ReplicaReport, RunningReplicas, divided_field};
use windlass_status::conditions::find;
use windlass_status::health::is_custom;

use super::report::Report;

use crate::shares::key_of;

/// Maximum number of workloads that the message names.
const NAMED: usize = 5;

/// The last report of a binding's cluster. It may be about earlier counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reported {
    /// By key.
    divided: BTreeMap<String, ObservedWorkload>,
    others_serve: Option<bool>,
    /// Since when some replicas have not been available.
    pub short_since: Option<Timestamp>,
}

impl Reported {
    /// None if the status has no report.
    #[must_use]
    pub fn of(binding: &Binding) -> Option<Self> {
        let observed = binding.status.as_ref()?.observed_replicas.as_ref()?;
        let divided = observed.divided.iter();
        Some(Self {
            divided: divided.map(|it| (it.key.clone(), it.clone())).collect(),
            others_serve: observed.undivided_serving,
            short_since: binding.state().short_since,
        })
    }

    /// The workload with this key.
    #[must_use]
    pub fn get(&self, workload: &str) -> Option<&ObservedWorkload> {
        self.divided.get(workload)
    }

    /// Whether any Pod is available; none if the report does not say.
    pub(crate) fn has_available_pods(&self) -> Option<bool> {
        let divided = self
            .divided
            .values()
            .map(|it| it.serving_replicas().map(|it| it > 0));
        let all = Vec::from_iter(divided.chain(self.others_serve.map(Some)));
        match all.contains(&Some(true)) {
            true => Some(true),
            false => (!all.contains(&None)).then_some(false),
        }
    }

    pub(super) fn has_idle_workload(&self) -> bool {
        self.divided.values().any(|it| it.replicas == 0)
    }
}

/// Whether a Pod finds no node on a binding's cluster.
pub(crate) fn is_unschedulable(binding: &Binding) -> bool {
    let failing = binding.state().failing;
    failing.is_some_and(|it| it.cause == Cause::Unschedulable)
}

/// Whether a binding has placed a workload that is not available. A custom resource may stand for Pods, too.
#[must_use]
pub fn has_waiting_pods(binding: &Binding) -> bool {
    let mut failed = binding
        .status
        .iter()
        .flat_map(|it| it.failed_placements.iter().flatten());
    let is_unavailable = failed.any(|it| {
        let group = it.identifier.group.as_deref().unwrap_or_default();
        it.condition.type_ == Stage::Available.as_str() && (group == "apps" || is_custom(group))
    });
    is_unavailable || is_unschedulable(binding)
}

/// The workloads of a status. Those with a problem come first, so that they fit.
fn workload_replica_statuses(
    before: Option<&Reported>,
    manifests: &[Arc<Manifest>],
    report: &ReplicaReport,
    diagnoses: &Diagnoses,
) -> Vec<ObservedWorkload> {
    let divided = manifests.iter().filter_map(|manifest| {
        let (object, key) = (&manifest.object, key_of(&manifest.id));
        let share = u32::try_from(object.pointer(divided_field(object)?)?.as_u64()?).ok()?;
        let found = report
            .divided
            .iter()
            .find(|(id, _)| *id == manifest.id)
            .map(|it| it.1);
        let overridden = (object["metadata"]["annotations"][keys::COUNT_OVERRIDDEN] == "true")
            .then_some(ReplicaConflict::Override);
        // KubeFleet's agent reports no numbers.
        let running = found.or(overridden.map(|_| RunningReplicas {
            replicas: share,
            ..RunningReplicas::default()
        }))?;
        let (finding, last) = (
            diagnoses.get(&manifest.id).and_then(Diagnosis::finding),
            before.and_then(|it| it.get(&key)),
        );
        // Containers that keep restarting are available now and then. No replica may stop because of that.
        let is_restarting =
            running.is_between_crashes || finding.is_some_and(Finding::is_intermittent);
        let fewest = last.and_then(|it| it.steady).unwrap_or(u32::MAX);
        let steady = running
            .available
            .filter(|_| is_restarting)
            .map(|it| it.min(fewest));
        // A new count or a restart makes the cause unknown for a moment, and the replicas must not move back then.
        let has_no_node = finding.map_or(last.is_some_and(|it| it.unschedulable), |it| {
            it.cause == Cause::Unschedulable
        });
        let mut observed = ObservedWorkload {
            key,
            replicas: running.replicas,
            available: running.available,
            conflict: running.rival.or(overridden),
            unschedulable: false,
            steady: steady.filter(|it| *it < running.replicas),
        };
        observed.unschedulable = has_no_node && observed.has_unavailable_replicas();
        Some(observed)
    });
    let mut all = Vec::from_iter(divided);
    all.sort_by_key(|it| (it.conflict.is_none(), !it.has_unavailable_replicas()));
    all
}

impl Report<'_> {
    /// Reports what the cluster runs of these manifests.
    pub fn set_observed_replicas(
        &mut self,
        manifests: &[Arc<Manifest>],
        report: &ReplicaReport,
        diagnoses: &Diagnoses,
    ) {
        let all = workload_replica_statuses(
            Reported::of(self.binding).as_ref(),
            manifests,
            report,
            diagnoses,
        );
        if all.is_empty() && report.others_serve.is_none() {
            return;
        }
        let stored = ObservedReplicas {
            divided: all.iter().take(MAX_WORKLOADS).cloned().collect(),
            undivided_serving: report.others_serve,
        };

        let counts = all.iter().map(|it| {
            let available = it
                .available
                .map_or("an unknown number".to_owned(), |it| it.to_string());
            format!("{} has {available} of {}", it.key, it.replicas)
        });
        let others = report.others_serve.map(|serves| match serves {
            true => "the undivided workloads have some".to_owned(),
            false => "the undivided workloads have none".to_owned(),
        });
        let message = format!(
            "Available replicas: {}",
            text::some_of(counts.chain(others), NAMED)
        );
        let is_short = all.iter().any(ObservedWorkload::has_unavailable_replicas) || all.is_empty();
        self.status.state.short_since = is_short.then(|| self.since(self.before.short_since));
        let status = if is_short {
            Status::False
        } else {
            Status::True
        };
        self.add_condition(
            condition_types::REPLICAS_AVAILABLE,
            status,
            reasons::REPORTED,
            message,
        );
        self.status.observed_replicas = Some(stored);
    }

    /// Keeps the last report while the hub waits for the Windlass agent.
    pub(super) fn keep_replicas(&mut self) {
        let last = find(
            self.binding.conditions(),
            condition_types::REPLICAS_AVAILABLE,
        )
        .cloned();
        self.status.conditions.get_or_insert_default().extend(last);
        self.status.state.short_since = self.before.short_since;
        let last = self.binding.status.as_ref();
        self.status.observed_replicas = last.and_then(|it| it.observed_replicas.clone());
    }
}

#[cfg(test)]
mod tests;
