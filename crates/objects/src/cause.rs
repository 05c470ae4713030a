//! Finds out why a workload is not available, from its newest Pods and their events (docs/reference/failure-causes.md).
//!
//! ```text
//!  live object ──▶ Workload ──┐
//!  lists ────────▶ Evidence ──┴──diagnose──▶ Finding
//! ```
//!
//! A finding's text omits details that differ between Pods, restarts and clusters, so it stays the same while the
//! problem lasts.

mod container;
mod context;
pub mod crash;
mod evidence;
mod objects;
mod pod;
pub mod stuck;
#[cfg(test)]
mod tests;
mod wording;
mod workload;

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use windlass_api::cause::Cause;

use self::context::DiagnosisContext;
pub use self::evidence::{Evidence, Source};
pub use self::workload::{State, Workload};
use crate::availability::PAUSED;
use crate::manifest::ManifestId;

/// The reason why a workload is not available.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The category of the problem.
    pub cause: Cause,
    /// The description, which follows the object's name in a message: `can't pull image "web:3" (ImagePullBackOff)`.
    pub text: String,
}

impl Finding {
    /// Creates a finding.
    #[must_use]
    pub fn new(cause: Cause, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { cause, text }
    }

    /// Creates the finding for an object whose status reports a failure.
    #[must_use]
    pub fn failed(why: &str) -> Self {
        let text = format!("has failed: {}", wording::to_single_line(why));
        Self::new(Cause::ObjectFailed, text)
    }

    /// Whether containers run between failures, so that the workload may briefly look healthy.
    #[must_use]
    pub fn is_intermittent(&self) -> bool {
        matches!(
            self.cause,
            Cause::CrashLoop | Cause::OutOfMemory | Cause::ProbeFailed
        )
    }
}

/// What the hub knows about a workload that is not available.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Diagnosis {
    /// This process has not checked the workload yet. The previous hub process may have reported a cause.
    Unchecked,
    /// The hub has found the cause.
    Found(Finding),
    /// The hub has found no cause, and lacks permission to list this kind.
    Denied(Source),
}

impl Diagnosis {
    /// Returns the finding if the hub has found the cause.
    #[must_use]
    pub const fn finding(&self) -> Option<&Finding> {
        match self {
            Self::Found(finding) => Some(finding),
            Self::Unchecked | Self::Denied(_) => None,
        }
    }
}

/// The diagnoses of a binding's workloads. A workload that is healthy or is starting normally has none.
pub type Diagnoses = BTreeMap<ManifestId, Diagnosis>;

/// Finds out why a workload is not available. If its Pods have several problems, reports the earliest one in the Pod
/// lifecycle. `previous` is the last finding for the same generation of the workload.
#[must_use]
pub fn diagnose(
    workload: &Workload,
    evidence: &Evidence,
    previous: Option<&Finding>,
    now: Timestamp,
) -> Option<Diagnosis> {
    // Until the controller has seen the change, its newest Pods are those of the previous version.
    if !workload.is_observed {
        return None;
    }
    let pods = evidence.newest_pods(workload);
    let context = DiagnosisContext {
        evidence,
        is_job: workload.is_job(),
        was_restarting: previous.is_some_and(Finding::is_intermittent),
        is_crash_looping: workload.is_crash_looping(),
        newest: pods
            .iter()
            .filter_map(|pod| pod.metadata.creation_timestamp)
            .max(),
        now,
    };
    let of_pods = pods.iter().flat_map(|pod| pod::diagnose_pod(pod, &context));
    let paused = || Finding::new(Cause::WorkloadPaused, PAUSED);
    let of_workload = [
        diagnose_pod_rejection(workload, &context),
        workload.is_held_by_pause.then(paused),
    ];
    let found = of_pods.chain(of_workload.into_iter().flatten()).min();
    // A Job may delete its Pods when it fails.
    let last = || {
        previous
            .filter(|_| workload.state == State::Failed)
            .cloned()
    };
    let denied = evidence.forbidden_source(workload);
    let failed = || {
        let why = workload.failure.as_deref()?;
        Some(match denied {
            None => Finding::failed(why),
            Some(source) => Finding::failed(&format!("{why}; {}", source.missing_right())),
        })
    };
    match found.or_else(last).or_else(failed) {
        Some(finding) => Some(Diagnosis::Found(finding)),
        None => denied.map(Diagnosis::Denied),
    }
}

/// Whether listing events could improve a diagnosis that was made without them.
#[must_use]
pub fn needs_events(diagnosis: Option<&Diagnosis>) -> bool {
    match diagnosis {
        Some(Diagnosis::Found(finding)) => matches!(
            finding.cause,
            Cause::CrashLoop | Cause::ProbeFailed | Cause::ObjectFailed
        ),
        Some(Diagnosis::Denied(source)) => *source == Source::Claims,
        Some(Diagnosis::Unchecked) | None => true,
    }
}

/// Finds out why the workload's controller can't create Pods. Events outlast the problem, so an event is used only if
/// Pods are missing and no Pod was created after it.
fn diagnose_pod_rejection(workload: &Workload, context: &DiagnosisContext<'_>) -> Option<Finding> {
    let events = context.evidence.events_of(&workload.uid).iter();
    let event = events
        .filter(|event| workload.lacks_pods && event.reason == "FailedCreate")
        .filter(|event| event.last_seen() >= context.evidence.last_pod_creation_time(workload))
        .max_by_key(|event| event.last_seen());
    let message = event.map(|event| event.message.as_str());
    let why = wording::admission_rejection_reason(workload.rejection.as_deref().or(message)?);
    let text = format!("can't create Pods: {why}");
    Some(Finding::new(Cause::PodRejected, text))
}
