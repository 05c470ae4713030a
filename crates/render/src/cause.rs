//! Why a workload is not available, according to its newest Pods and their events (docs/failure-causes.md).
//!
//! ```text
//!  live object ──▶ Workload ──┐
//!  lists ────────▶ Evidence ──┴──diagnose──▶ Finding
//! ```
//!
//! A finding's text leaves out what differs between Pods, restarts and clusters. So it stays the same for as long as
//! the problem does.

mod container;
mod context;
mod evidence;
mod objects;
mod pod;
#[cfg(test)]
mod tests;
mod wording;
mod workload;

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_api::cause::Cause;

use self::context::Context;
pub use self::evidence::{Evidence, Source};
pub use self::workload::{State, Workload};
use crate::manifest::ManifestId;

/// A cause, and its description.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Finding {
    /// The cause.
    pub cause: Cause,
    /// A sentence without its subject, which is the object: `can't pull image "web:3" (ImagePullBackOff)`.
    pub text: String,
}

impl Finding {
    /// A finding with this text.
    #[must_use]
    pub fn new(cause: Cause, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { cause, text }
    }

    /// The finding for an object that reports its own failure.
    #[must_use]
    pub fn failed(why: &str) -> Self {
        let text = format!("has failed: {}", wording::line(why));
        Self::new(Cause::ObjectFailed, text)
    }

    /// Whether containers run between their failures, so that the workload may look healthy for a moment.
    #[must_use]
    pub fn is_intermittent(&self) -> bool {
        matches!(
            self.cause,
            Cause::CrashLoop | Cause::OutOfMemory | Cause::ProbeFailed
        )
    }
}

/// What the hub knows about a workload that is not available.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Diagnosis {
    /// This process has not checked the workload yet. An earlier one may have reported a cause.
    Unchecked,
    /// The cause.
    Found(Finding),
    /// The hub has found no cause, and has no right to list these objects.
    Denied(Source),
}

impl Diagnosis {
    /// The finding, if there is one.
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

/// Finds out why a workload is not available. If its Pods have several problems, the one that comes first in a Pod's
/// life counts. `previous` is the last finding for the same generation of the workload.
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
    let context = Context {
        evidence,
        is_job: workload.is_job(),
        was_restarting: previous.is_some_and(Finding::is_intermittent),
        newest: pods
            .iter()
            .filter_map(|pod| pod.metadata.creation_timestamp)
            .max(),
        now,
    };
    let of_pods = pods.iter().flat_map(|pod| pod::findings(pod, &context));
    let found = of_pods.chain(rejection(workload, &context)).min();
    // A Job may delete its Pods when it fails.
    let last = || {
        previous
            .filter(|_| workload.state == State::Failed)
            .cloned()
    };
    let denied = evidence.denied(workload);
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

/// Whether events can add anything to a diagnosis that was made without them.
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

/// Why the workload's controller can't create Pods. An event outlives its problem, so it counts only while Pods are
/// missing, and until the next Pod is created.
fn rejection(workload: &Workload, context: &Context<'_>) -> Option<Finding> {
    let events = context.evidence.events_of(&workload.uid).iter();
    let event = events
        .filter(|event| workload.lacks_pods && event.reason == "FailedCreate")
        .filter(|event| event.last_seen() >= context.evidence.last_created(workload))
        .max_by_key(|event| event.last_seen());
    let message = event.map(|event| event.message.as_str());
    let why = wording::rejection(workload.rejection.as_deref().or(message)?);
    let text = format!("can't create Pods: {why}");
    Some(Finding::new(Cause::PodRejected, text))
}
