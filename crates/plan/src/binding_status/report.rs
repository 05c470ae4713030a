//! A binding's status. Each result sets the state of the cluster, and the conditions that show it.

use jiff::Timestamp;
use windlass_api::binding::{BindingStatus, ClusterState, Progress, Runs};
use windlass_api::conditions::{BindingReason, Stage, Status};
use windlass_api::placement::IgnoredDifferences;
use windlass_api::registry::condition_types::STATUS_REPORTED_BACK;
use windlass_api::registry::reasons::REMOVAL_IN_PROGRESS;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{Condition, names, text};
use windlass_objects::differences::ObjectDiff;
use windlass_objects::manifest::ManifestId;
use windlass_objects::report;
use windlass_objects::report::{ManifestOutcome, Reached};
use windlass_status::assignment::Assignment;
use windlass_status::conditions::{NewCondition, find, time};
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use super::differences;
use crate::lists::{self, OmittedCounts};
use crate::overrides::permission::Effect;
use crate::owner::{named_by, placement_of};
use crate::report_back::ReportBackStatus;
use crate::shares;
use crate::works::read::Reading;

/// The result of copying statuses to the hub's objects.
#[derive(Clone, Copy, Debug)]
pub enum Copied<'a> {
    /// The placement does not copy statuses.
    Off,
    /// The copy has no new result, so the previous result stays.
    Unknown,
    /// The result of the latest copy.
    ReportBackStatus(&'a ReportBackStatus),
}

/// What the removal of the placed resources waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemovalWait {
    /// A step in progress that nothing blocks.
    Routine(String),
    /// A problem that somebody may have to solve.
    Blocked(String),
}

/// Fills a binding's status.
pub struct Report<'a> {
    pub(crate) binding: &'a Binding,
    /// The previous state, without what only held for other content.
    pub(super) before: ClusterState,
    /// The previous conditions, for their times and messages.
    pub(super) previous: &'a [Condition],
    pub(crate) now: Timestamp,
    pub(crate) status: BindingStatus,
}

/// The status and the reason of the condition of the stage that a cluster is at.
const fn shown(progress: Progress) -> (Status, &'static str) {
    use BindingReason as Reason;
    use Status::{False, True};
    let (status, reason) = match progress {
        Progress::Unknown | Progress::Waiting => (False, Reason::RolloutNotStartedYet),
        Progress::OverrideFailed => (False, Reason::OverriddenFailed),
        Progress::SyncFailed => (False, Reason::SyncWorkFailed),
        Progress::Removing => return (False, REMOVAL_IN_PROGRESS),
        Progress::Applying => (False, Reason::ApplyInProgress),
        Progress::ApplyFailed => (False, Reason::NotAllWorkHaveBeenApplied),
        Progress::Applied => (False, Reason::NotAllWorkAreAvailable),
        Progress::Available => (True, Reason::AllWorkAreAvailable),
        Progress::Untracked => (True, Reason::NotAllWorkAreAvailabilityTrackable),
        Progress::Comparing => (False, Reason::DiffReportInProgress),
        Progress::CompareFailed => (False, Reason::NotAllWorkHaveDiffReported),
        Progress::Compared => (True, Reason::AllWorkHaveDiffReported),
    };
    (status, reason.as_str())
}

impl Report<'_> {
    /// When something began that is still so, or else the current time as the API stores it.
    pub(super) fn since(&self, before: Option<Timestamp>) -> Timestamp {
        before.unwrap_or_else(|| time(self.now).0)
    }

    /// Sets the progress, and the conditions of all stages up to it.
    pub(crate) fn reach(&mut self, reached: Reached) {
        let passed = |stage| reached.progress.has_passed(stage);
        if passed(Stage::RolloutStarted) {
            self.show_rollout_started();
        }
        if passed(Stage::Overridden) {
            self.show_overridden();
        }
        if passed(Stage::WorkSynchronized) {
            let message = "The version has been sent to the cluster";
            let reason = BindingReason::AllWorkSynced;
            self.add_stage_condition(Stage::WorkSynchronized, Status::True, reason, message);
        }
        if passed(Stage::Applied) {
            let reason = BindingReason::AllWorkHaveBeenApplied;
            self.add_stage_condition(Stage::Applied, Status::True, reason, reached.applied);
            self.status.state.applied_since = Some(self.since(self.before.applied_since));
        }
        self.set_progress(reached.progress, reached.message);
    }

    fn set_progress(&mut self, progress: Progress, message: String) {
        let step = |it: Progress| (it.stage(), it.is_done());
        let is_same = step(self.before.progress) == step(progress);
        let since = self.since(self.before.since.filter(|_| is_same));
        self.status.state = ClusterState {
            observed_generation: self.binding.metadata.generation,
            runs: match progress.stage() {
                _ if progress.is_available() => Runs::Available,
                Stage::Applied | Stage::Available => Runs::Unproven,
                _ => Runs::Unknown,
            },
            progress,
            since: Some(since),
            serving_since: progress.is_available().then_some(since),
            ..self.status.state
        };
        let (status, reason) = shown(progress);
        self.add_condition(progress.stage().as_str(), status, reason, message);
    }

    pub(super) fn add_stage_condition(
        &mut self,
        stage: Stage,
        status: Status,
        reason: BindingReason,
        message: impl Into<String>,
    ) {
        self.add_condition(stage.as_str(), status, reason.as_str(), message.into());
    }

    pub(super) fn add_condition(
        &mut self,
        type_: &str,
        status: Status,
        reason: &str,
        message: String,
    ) {
        let condition = NewCondition {
            type_,
            status,
            reason,
            message,
            observed_generation: self.binding.metadata.generation,
        };
        let built = condition.build(self.previous, self.now);
        self.status.conditions.get_or_insert_default().push(built);
    }

    fn show_overridden(&mut self) {
        let overrides = named_by(&self.binding.spec).len();
        let (reason, message) = match overrides {
            0 => (
                BindingReason::NoOverrideSpecified,
                "No override rules are configured for the selected resources".to_owned(),
            ),
            number => (
                BindingReason::OverriddenSucceeded,
                format!("{} applied", text::count_are(number, "override")),
            ),
        };
        self.add_stage_condition(Stage::Overridden, Status::True, reason, message);
    }

    fn show_rollout_started(&mut self) {
        let name = &self.binding.spec.resource_snapshot_name;
        let placement = placement_of(self.binding);
        let message = match placement.and_then(|it| names::master_snapshot_index(&it.name, name)) {
            Some(index) => format!("Rolling out version {index}"),
            None => format!("Rolling out {name}"),
        };
        self.add_stage_condition(
            Stage::RolloutStarted,
            Status::True,
            BindingReason::RolloutStarted,
            message,
        );
    }

    /// Reports what the removal of the placed resources waits for.
    pub fn removing(&mut self, wait: RemovalWait) {
        match wait {
            RemovalWait::Routine(message) => self.set_progress(Progress::Removing, message),
            RemovalWait::Blocked(message) => self.set_progress(Progress::SyncFailed, message),
        }
    }

    /// Reports the result of a push delivery. `leftovers` are human-readable messages; `stuck` are objects that a user
    /// should check.
    /// `found` has the objects that have drifted or differ.
    pub fn compared(
        &mut self,
        manifests: &[ManifestOutcome],
        found: &[ObjectDiff],
        leftovers: &[String],
        stuck: &[(ManifestId, String)],
    ) {
        let mut reading = Reading::default();
        let mut omitted = OmittedCounts {
            objects: 0,
            differences: found.iter().map(|object| object.fields.omitted).sum(),
        };
        if EffectiveApply::of(self.binding.spec.apply_strategy.as_ref()).reports_diff() {
            reading.reached = differences::comparison_result(manifests, found);
        } else {
            let reported = report::summary(manifests, leftovers);
            reading.failed = reported.failed_placements(self.previous_failures(), self.now);
            omitted.objects = reported.failed.len() - reading.failed.len();
            reading.reached = reported.reached;
            self.status.scaled_to_zero = manifests.iter().any(ManifestOutcome::is_scaled_to_zero);
        }
        if let Some(before) = &self.binding.status {
            differences::keep_uncompared_entries(&mut reading, manifests, found, before);
        }
        differences::add_differences(&mut reading, found, self.binding.status.as_ref(), self.now);
        reading.truncate_lists(omitted);
        self.reading(reading, &[]);
        self.record_omitted_differences(found);
        self.leftovers(stuck);
        if leftovers.len() > stuck.len() {
            self.status.state.is_pruning = true;
            let message = "Objects that are no longer placed have not been deleted yet";
            self.add_condition(
                condition_types::PRUNING,
                Status::True,
                reasons::DELETION_PENDING,
                message.to_owned(),
            );
        }
    }

    /// Objects that are no longer placed but stay on the cluster, with the reason.
    pub fn leftovers(&mut self, stuck: &[(ManifestId, String)]) {
        let stuck = lists::leftovers(stuck);
        self.status.leftover_placements = (!stuck.is_empty()).then_some(stuck);
    }

    /// Reports that the cluster has reached the desired state, as a preview assumes.
    pub(crate) fn set_desired_state_reached(&mut self) {
        let apply = EffectiveApply::of(self.binding.spec.apply_strategy.as_ref());
        let progress = match apply.reports_diff() {
            true => Progress::Compared,
            false => Progress::Available,
        };
        self.reach(Reached::new(progress, String::new()));
    }

    /// The result of copying statuses. If it is unknown, the previous result stays.
    pub fn reported_back(&mut self, copied: Copied<'_>) {
        let built = match copied {
            Copied::Off => None,
            Copied::ReportBackStatus(synced) => {
                let generation = self.binding.metadata.generation;
                let condition = synced.condition(STATUS_REPORTED_BACK, generation);
                Some(condition.build(self.previous, self.now))
            }
            Copied::Unknown => find(self.previous, STATUS_REPORTED_BACK).cloned(),
        };
        let list = self.status.conditions.get_or_insert_default();
        list.extend(built);
    }

    pub(crate) fn previous_failures(&self) -> &[windlass_api::placement::FailedResourcePlacement] {
        self.binding
            .status
            .as_ref()
            .and_then(|status| status.failed_placements.as_deref())
            .unwrap_or_default()
    }
}

/// Digest of what a binding asks for: its version and its share of divided replicas.
#[must_use]
pub fn desired_digest(binding: &Binding, snapshot_hash: &str, effect: Effect) -> Digest {
    shares::digest(version_digest(binding, snapshot_hash, effect), binding)
}

/// Digest of the version that a binding asks for ([`Assignment::digest`]). Scaling does not change it.
#[must_use]
pub fn version_digest(binding: &Binding, snapshot_hash: &str, effect: Effect) -> Digest {
    Assignment::of(&binding.spec).digest(snapshot_hash, &effect.variables())
}

/// Fields that a placement leaves to its clusters to set.
pub fn ignored(placement: &Placement) -> Vec<IgnoredDifferences> {
    let strategy = placement.spec.strategy.as_ref();
    let ignored = strategy.and_then(|strategy| strategy.ignore_differences.clone());
    ignored.unwrap_or_default()
}

impl Report<'_> {
    /// Adds the objects that only the hub knows to be unavailable to an agent's report, once all are applied.
    #[must_use]
    pub fn with_unavailable(&self, mut reading: Reading, objects: &[ManifestOutcome]) -> Reading {
        let failed = report::summary(objects, &[]);
        reading.add_unavailable(failed.failed_placements(self.previous_failures(), self.now));
        reading
    }

    /// Reports the progress and the object lists that the agent or the hub found on the cluster.
    pub fn reading(&mut self, mut reading: Reading, refused: &[ManifestOutcome]) {
        let refused = report::summary(refused, &[]);
        reading.refuse(refused.failed_placements(self.previous_failures(), self.now));
        if let Some(before) = &self.binding.status {
            reading.keep_times(before);
        }
        self.reach(reading.reached);
        self.status.failed_placements = Some(reading.failed).filter(|it| !it.is_empty());
        self.status.drifted_placements = Some(reading.drifted).filter(|it| !it.is_empty());
        self.status.diffed_placements = Some(reading.diffed).filter(|it| !it.is_empty());
    }
}
