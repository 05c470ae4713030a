//! The state of a rollout on one cluster, from its binding. The first matching row applies:
//!
//! | situation | state |
//! |---|---|
//! | the cluster does not answer | Unreachable |
//! | the binding has no version yet | Waiting |
//! | an error of its delivery lasts, and it has not timed out | Failing |
//! | it reports a failure for its version, even if that is not the latest | Failing |
//! | it lacks the latest version, and objects of its own are not applied or not available | Unavailable |
//! | it lacks the latest version | Waiting |
//! | it waits for the first status of a custom resource | Updating |
//! | its version is available, or the differences are reported | Updated |
//! | otherwise | Updating |

use jiff::Timestamp;
use windlass_api::Condition;
use windlass_api::cause::Cause;
use windlass_api::conditions::{ManifestReason, Stage, Status};
use windlass_api::placement::FailedResourcePlacement;
use windlass_api::registry::condition_types::{
    DELIVERY_FAILING, HOOKS_SUCCEEDED, WORKLOAD_FAILING,
};
use windlass_api::registry::reasons::HOOK_FAILED;
use windlass_api::scoped::Binding;
use windlass_status::Digest;
use windlass_status::conditions::{find, status};
use windlass_status::freshness::{self, Freshness};
use windlass_status::processing::is_timeout;
use windlass_status::ready::{is_failure, pending_status};

use crate::view::Mode;

/// The state of a rollout on one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The latest version is available, or its differences are reported.
    Updated,
    /// The cluster is being updated to the latest version. The text says what is missing, if that is known.
    Updating(String),
    /// The rollout has not reached the cluster.
    Waiting,
    /// The cluster reports a problem.
    Failing {
        /// The kind of problem.
        cause: Cause,
        /// A human-readable description of the problem.
        text: String,
        /// The latest version has timed out.
        is_final: bool,
    },
    /// The cluster does not answer.
    Unreachable {
        /// When the hub noticed that the cluster was unreachable.
        since: Timestamp,
        /// The cluster was assigned the latest version, and has not reported that it runs it.
        is_awaited: bool,
    },
    /// The rollout has not reached the cluster, and its earlier version is not available, for no known cause.
    Unavailable(String),
}

/// What a binding reports about its current spec.
#[derive(Clone, Copy)]
pub struct Report<'a> {
    binding: &'a Binding,
    fresh: Freshness,
}

impl<'a> Report<'a> {
    /// `desired` is the digest of what the spec asks for; none if that is unknown.
    #[must_use]
    pub fn of(binding: &'a Binding, desired: Option<Digest>) -> Self {
        let fresh = Freshness::of(binding, desired);
        Self { binding, fresh }
    }

    /// Derives the progress by the module's table. `is_latest` says whether the spec asks for the latest version.
    #[must_use]
    pub fn progress(self, is_latest: bool, unreachable_since: Option<Timestamp>) -> Progress {
        let reported = self.reported_progress(is_latest);
        match unreachable_since {
            None => self.with_lasting_error(reported),
            Some(since) => Progress::Unreachable {
                since,
                is_awaited: is_latest && reported != Progress::Updated,
            },
        }
    }

    fn with_lasting_error(self, reported: Progress) -> Progress {
        let is_final = matches!(reported, Progress::Failing { is_final: true, .. });
        match find(self.binding.conditions(), DELIVERY_FAILING) {
            Some(error) if !is_final => Progress::Failing {
                cause: Cause::SyncFailed,
                text: error.message.clone(),
                is_final,
            },
            _ => reported,
        }
    }

    fn reported_progress(self, is_latest: bool) -> Progress {
        let spec = &self.binding.spec;
        if spec.resource_snapshot_name.is_empty() {
            return Progress::Waiting;
        }
        let chain = Mode::of(spec.apply_strategy.as_ref()).chain().iter();
        let open = chain
            .map(|stage| {
                (
                    *stage,
                    freshness::condition(self.binding, self.fresh, *stage),
                )
            })
            .find(|(_, found)| found.is_none_or(|found| status(found) != Status::True));
        let unmet = open.and_then(|(stage, found)| Some((stage, found?)));
        let unmet = unmet.filter(|(_, found)| status(found) == Status::False);
        let problem = match (open, unmet) {
            // A Job is available even if only some of its Pods can run.
            (None, _) => self.workload_failure_cause(),
            (_, unmet) => unmet.and_then(|(stage, found)| self.problem(stage, found)),
        };
        if let Some((cause, text)) = problem {
            let is_final = is_latest && unmet.is_some_and(|(_, found)| is_timeout(found));
            return Progress::Failing {
                cause,
                text,
                is_final,
            };
        }
        match (is_latest, open, unmet) {
            (false, _, Some((stage, found)))
                if stage == Stage::Available || self.failed_objects(stage).next().is_some() =>
            {
                Progress::Unavailable(self.detail_message(stage, found))
            }
            (false, ..) => Progress::Waiting,
            (true, None, _) => pending_status(self.binding).map_or(Progress::Updated, |it| {
                Progress::Updating(it.message.clone())
            }),
            (true, Some(_), None) => Progress::Updating(String::new()),
            (true, Some(_), Some((stage, found))) => {
                Progress::Updating(self.detail_message(stage, found))
            }
        }
    }

    /// Why a condition is False; none if it only needs time.
    fn problem(self, stage: Stage, condition: &Condition) -> Option<(Cause, String)> {
        let hook = self.unfinished_hook();
        if let Some(hook) = hook.filter(|it| it.reason == HOOK_FAILED) {
            return Some((Cause::HookFailed, hook.message.clone()));
        }
        if let Some(found) = self
            .workload_failure_cause()
            .filter(|_| stage == Stage::Available || hook.is_some())
        {
            return Some(found);
        }
        let failed = self
            .failed_objects(stage)
            .find(|object| !is_still_progressing(object));
        if failed.is_none() && !is_failure(stage, condition) {
            return None;
        }
        let cause = match stage {
            _ if failed.is_none() && is_timeout(condition) => Cause::Timeout,
            Stage::Overridden => Cause::OverrideFailed,
            Stage::RolloutStarted | Stage::WorkSynchronized => Cause::SyncFailed,
            Stage::Applied => Cause::ApplyFailed,
            Stage::Available => Cause::ObjectFailed,
            Stage::DiffReported => Cause::DiffFailed,
        };
        let text = failed.map_or_else(|| self.detail_message(stage, condition), describe);
        Some((cause, text))
    }

    fn unfinished_hook(self) -> Option<&'a Condition> {
        find(self.binding.conditions(), HOOKS_SUCCEEDED)
            .filter(|it| self.fresh.covers(it) && status(it) != Status::True)
    }

    fn workload_failure_cause(self) -> Option<(Cause, String)> {
        let workload = self.workload_failing_condition()?;
        let cause = Cause::parse(&workload.reason).unwrap_or(Cause::ObjectFailed);
        Some((cause, workload.message.clone()))
    }

    /// The condition that says why a workload is not available.
    pub(crate) fn workload_failing_condition(self) -> Option<&'a Condition> {
        find(self.binding.conditions(), WORKLOAD_FAILING)
            .filter(|found| self.fresh.covers(found) && status(found) == Status::True)
    }

    /// The objects that keep a condition from being True.
    fn failed_objects(self, stage: Stage) -> impl Iterator<Item = &'a FailedResourcePlacement> {
        let lists = self.binding.status.iter();
        let objects = lists.flat_map(|status| status.failed_placements.iter().flatten());
        objects.filter(move |object| object.condition.type_ == stage.as_str())
    }

    fn detail_message(self, stage: Stage, condition: &Condition) -> String {
        if let Some(hook) = self.unfinished_hook() {
            return hook.message.clone();
        }
        let first = self.failed_objects(stage).next();
        first.map_or_else(|| condition.message.clone(), describe)
    }
}

fn is_still_progressing(object: &FailedResourcePlacement) -> bool {
    matches!(
        ManifestReason::parse(&object.condition.reason),
        Some(ManifestReason::ManifestNotAvailableYet | ManifestReason::PreparingToProcess)
    )
}

fn describe(object: &FailedResourcePlacement) -> String {
    let (id, message) = (&object.identifier, &object.condition.message);
    let name = match id.namespace.as_deref() {
        None | Some("") => format!("{} {}", id.kind, id.name),
        Some(namespace) => format!("{} {namespace}/{}", id.kind, id.name),
    };
    match message.starts_with(&format!("{name} ")) {
        true => message.clone(),
        false => format!("{name}: {message}"),
    }
}
