//! From the agents' reports in Works to the status of the binding. Pure.
//!
//! A report counts if it is about the Work's current generation and the Work has the content that the binding asks
//! for. The first matching row applies. A real failure is reported before missing reports:
//!
//! | the Works | ReportDiff | progress | lists |
//! |---|---|---|---|
//! | some Applied False | no | `ApplyFailed` | failed, drifted, diffed |
//! | some not reported | no | `Applying` | |
//! | some Available False | no | `Applied` | failed, drifted |
//! | some Available not reported | no | `Applied` | drifted |
//! | all Available, some can't be tracked | no | `Untracked` | drifted |
//! | all Available | no | `Available` | drifted |
//! | some DiffReported False | yes | `CompareFailed` | |
//! | some not reported | yes | `Comparing` | |
//! | all DiffReported | yes | `Compared` | diffed |
//!
//! Applied False counts as not reported if the only reason is that the agent is still preparing.

use windlass_api::binding::{BindingStatus, Progress};
use windlass_api::conditions::{ManifestReason, Stage, Status};
use windlass_api::placement::{
    DiffedResourcePlacement, DriftedResourcePlacement, EnvelopeIdentifier, FailedResourcePlacement,
    PatchDetail, ResourceIdentifier,
};
use windlass_api::pull::{ManifestCondition, WorkResourceIdentifier};
use windlass_api::registry::reasons;
use windlass_api::{Condition, text};
use windlass_objects::differences::redact;
use windlass_objects::immutable::{RecreateOption, add_immutable_field_advice};
use windlass_objects::report::Reached;
use windlass_status::conditions::{find, status};

use super::meta::WorkMeta;
use super::plan::envelope_of;
use crate::identifier::id_of;
use crate::lists;
use crate::lists::{LIMIT, Lists, OmittedCounts};

/// Reasons with which agents report that they can't track availability.
const UNTRACKED: [&str; 2] = [
    reasons::WORK_NOT_TRACKABLE,
    reasons::SOME_MANIFESTS_ARE_NOT_AVAILABILITY_TRACKABLE,
];
const UNREPORTED: &str = "not reported by the agent yet";

/// A Work that the binding needs.
#[derive(Clone, Copy, Debug)]
pub struct Seen<'a> {
    /// Name of the Work.
    pub name: &'a str,
    /// The cached Work; `None` if the cache does not have it.
    pub live: Option<&'a WorkMeta>,
    /// Whether the Work's spec has the content that the binding asks for.
    pub is_current: bool,
}

impl Seen<'_> {
    /// The condition of a type, if it is about the current content of the Work.
    fn condition(&self, stage: Stage) -> Option<&Condition> {
        let live = self.live.filter(|_| self.is_current)?;
        find(&live.status.as_ref()?.conditions, stage.as_str())
            .filter(|condition| condition.observed_generation == live.metadata.generation)
    }

    fn manifest_conditions(&self) -> impl Iterator<Item = &ManifestCondition> {
        self.live
            .filter(|_| self.is_current)
            .and_then(|live| live.status.as_ref()?.manifest_conditions.as_deref())
            .unwrap_or_default()
            .iter()
    }

    fn envelope(&self) -> Option<EnvelopeIdentifier> {
        self.live.and_then(envelope_of)
    }
}

/// The status of a binding, as derived from its Works.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reading {
    pub reached: Reached,
    /// The objects that failed: sorted, at most 100.
    pub failed: Vec<FailedResourcePlacement>,
    /// The objects that drifted: sorted, at most 100.
    pub drifted: Vec<DriftedResourcePlacement>,
    /// The objects that differ: sorted, at most 100.
    pub diffed: Vec<DiffedResourcePlacement>,
    /// Whether there is a report for every Work.
    pub is_complete: bool,
}

impl Reading {
    /// Whether the agent has applied all Works.
    #[must_use]
    pub fn is_applied(&self) -> bool {
        self.reached.progress.has_passed(Stage::Applied)
    }
}

/// The state of a Work for one condition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WorkState {
    Missing,
    Bad,
    Good,
}

/// Reads the reports. `seen` are the Works that the binding needs, sorted by name, so that messages stay stable.
#[must_use]
pub fn read(seen: &[Seen<'_>], report_diff: bool) -> Reading {
    let mut reading = if report_diff {
        read_diffs(seen)
    } else {
        read_applied(seen)
    };
    // The lists are cut only here, so that the result does not depend on the order of the Works.
    reading.truncate_lists(OmittedCounts::default());
    reading
}

fn read_applied(seen: &[Seen<'_>]) -> Reading {
    let mut reading = Reading::default();
    let states = work_states(seen, Stage::Applied);
    reading.is_complete = !states.contains(&WorkState::Missing);
    reading.reached = if let Some(message) =
        describe_works_in_state(seen, &states, WorkState::Bad, "not applied")
    {
        reading.failed = failed_resources(seen, &[Stage::Applied, Stage::Available]);
        reading.drifted = drifted_resources(seen);
        reading.diffed = diffed_resources(seen);
        let message = first_failure_message(&reading.failed, message, "applied");
        Reached::new(Progress::ApplyFailed, message)
    } else if let Some(message) =
        describe_works_in_state(seen, &states, WorkState::Missing, UNREPORTED)
    {
        Reached::new(Progress::Applying, message)
    } else {
        reading.drifted = drifted_resources(seen);
        let applied = format!(
            "{}{} applied",
            text::agree(seen.len(), "", "All "),
            text::count_are(seen.len(), "Work")
        );
        Reached {
            applied,
            ..read_availability(seen, &mut reading)
        }
    };
    reading
}

fn read_availability(seen: &[Seen<'_>], reading: &mut Reading) -> Reached {
    let states = work_states(seen, Stage::Available);
    if let Some(message) = describe_works_in_state(seen, &states, WorkState::Bad, "not available") {
        reading.failed = failed_resources(seen, &[Stage::Available]);
        let message = first_failure_message(&reading.failed, message, "available");
        return Reached::new(Progress::Applied, message);
    }
    let text = "applied, but their availability is not reported yet";
    if let Some(message) = describe_works_in_state(seen, &states, WorkState::Missing, text) {
        reading.is_complete = false;
        return Reached::new(Progress::Applied, message);
    }
    let untracked = seen.iter().find(|work| {
        work.condition(Stage::Available)
            .is_some_and(|condition| UNTRACKED.contains(&condition.reason.as_str()))
    });
    match untracked {
        Some(work) => Reached::new(
            Progress::Untracked,
            format!(
                "All objects are applied; the availability of some can't be tracked; the first ones are in Work {}",
                work.name
            ),
        ),
        None => Reached::new(Progress::Available, "All objects are available".to_owned()),
    }
}

fn read_diffs(seen: &[Seen<'_>]) -> Reading {
    let states = work_states(seen, Stage::DiffReported);
    let mut reading = Reading {
        is_complete: !states.contains(&WorkState::Missing),
        ..Reading::default()
    };
    reading.reached = if let Some(message) =
        describe_works_in_state(seen, &states, WorkState::Bad, "not completely compared")
    {
        let failed = failed_resources(seen, &[Stage::DiffReported]);
        let message = first_failure_message(&failed, message, "compared");
        Reached::new(Progress::CompareFailed, message)
    } else if let Some(message) =
        describe_works_in_state(seen, &states, WorkState::Missing, UNREPORTED)
    {
        Reached::new(Progress::Comparing, message)
    } else {
        reading.diffed = diffed_resources(seen);
        let message = diffs_message(reading.diffed.len());
        Reached::new(Progress::Compared, message)
    };
    reading
}

/// The message of DiffReported True.
pub(crate) fn diffs_message(objects: usize) -> String {
    match objects {
        0 => "Nothing differs".to_owned(),
        1 => "1 object differs".to_owned(),
        number => format!("{number} objects differ"),
    }
}

/// An agent's differences without the values of Secrets. The hub does not rely on the agent for that.
fn redact_secret_values(
    id: &ResourceIdentifier,
    details: Option<&Vec<PatchDetail>>,
) -> Option<Vec<PatchDetail>> {
    let mut details = details?.clone();
    for detail in &mut details {
        redact(id.group.as_deref().unwrap_or_default(), &id.kind, detail);
    }
    Some(details)
}

impl Reading {
    /// Limits the lists. The message says how much is omitted, including what was `omitted` before.
    pub(crate) fn truncate_lists(&mut self, omitted: OmittedCounts) {
        let lists = Lists {
            failed: &mut self.failed,
            drifted: &mut self.drifted,
            diffed: &mut self.diffed,
        };
        if let Some(text) = lists.fit(omitted) {
            self.reached.message = lists::and(&self.reached.message, &text);
        }
    }

    /// Adds objects that the hub did not send to agents.
    pub fn refuse(&mut self, refused: Vec<FailedResourcePlacement>) {
        if refused.is_empty() {
            return;
        }
        let (progress, what) = match self.reached.progress.stage() {
            Stage::DiffReported => (Progress::CompareFailed, "compared"),
            _ => (Progress::ApplyFailed, "applied"),
        };
        self.failed
            .retain(|failed| failed.condition.type_ == progress.stage().as_str());
        self.failed.extend(refused);
        self.failed.sort_by(|a, b| a.identifier.cmp(&b.identifier));
        self.failed.truncate(LIMIT);
        let message = first_failure_message(&self.failed, String::new(), what);
        self.reached = Reached::new(progress, message);
    }

    pub(crate) fn add_unavailable(&mut self, objects: Vec<FailedResourcePlacement>) {
        if objects.is_empty() || !self.is_applied() {
            return;
        }
        self.failed
            .retain(|old| objects.iter().all(|new| new.identifier != old.identifier));
        self.failed.extend(objects);
        self.failed.sort_by(|a, b| a.identifier.cmp(&b.identifier));
        self.failed.truncate(LIMIT);
        self.reached.progress = Progress::Applied;
        self.reached.message = first_failure_message(&self.failed, String::new(), "available");
    }

    /// Keeps the earlier time if only the time of the observation has changed. Agents observe objects again and
    /// again, and an unchanged result is not worth a write. `before`: the current status of the binding.
    pub(crate) fn keep_times(&mut self, before: &BindingStatus) {
        for new in &mut self.drifted {
            let mut old = before.drifted_placements.iter().flatten();
            if let Some(old) = old.find(|old| old.identifier == new.identifier) {
                let observation_time = old.observation_time.clone();
                let earlier = DriftedResourcePlacement {
                    observation_time,
                    ..new.clone()
                };
                if earlier == *old {
                    *new = earlier;
                }
            }
        }
        for new in &mut self.diffed {
            let mut old = before.diffed_placements.iter().flatten();
            if let Some(old) = old.find(|old| old.identifier == new.identifier) {
                let observation_time = old.observation_time.clone();
                let earlier = DiffedResourcePlacement {
                    observation_time,
                    ..new.clone()
                };
                if earlier == *old {
                    *new = earlier;
                }
            }
        }
    }
}

fn work_states(seen: &[Seen<'_>], stage: Stage) -> Vec<WorkState> {
    let state = |work: &Seen<'_>| match work.condition(stage).map(status) {
        Some(Status::True) => WorkState::Good,
        Some(Status::False) if stage == Stage::Applied && is_preparing(work) => WorkState::Missing,
        Some(Status::False) => WorkState::Bad,
        Some(Status::Unknown) | None => WorkState::Missing,
    };
    seen.iter().map(state).collect()
}

/// Whether a Work is not applied only because the agent has not started on it.
fn is_preparing(work: &Seen<'_>) -> bool {
    let mut any = false;
    for manifest in work.manifest_conditions() {
        if let Some(applied) = find(&manifest.conditions, Stage::Applied.as_str())
            && status(applied) == Status::False
        {
            any = true;
            if applied.reason != ManifestReason::PreparingToProcess.as_str() {
                return false;
            }
        }
    }
    any
}

/// The number of Works in that state, and the first of them with its agent's message.
fn describe_works_in_state(
    seen: &[Seen<'_>],
    states: &[WorkState],
    state: WorkState,
    what: &str,
) -> Option<String> {
    let mut of = seen.iter().zip(states).filter(|(_, s)| **s == state);
    let (first, _) = of.next()?;
    let number = 1 + of.count();
    Some(format!(
        "{} {what}; the first is {}",
        text::part_are(number, seen.len(), "Work"),
        first.name
    ))
}

/// The message about the first failed object, because it says more than that of its Work.
fn first_failure_message(failed: &[FailedResourcePlacement], works: String, what: &str) -> String {
    let Some(first) = failed.first() else {
        return works;
    };
    let id = &first.identifier;
    let name = match &id.namespace {
        Some(namespace) => format!("{} {namespace}/{}", id.kind, id.name),
        None => format!("{} {}", id.kind, id.name),
    };
    format!(
        "{} not {what}; the first is {name}: {}",
        text::count_are(failed.len(), "object"),
        first.condition.message
    )
}

fn failed_resources(seen: &[Seen<'_>], stages: &[Stage]) -> Vec<FailedResourcePlacement> {
    collect_sorted_by_object(seen, |identifier, manifest| {
        let condition = stages.iter().find_map(|stage| {
            find(&manifest.conditions, stage.as_str()).filter(|c| status(c) == Status::False)
        })?;
        let mut condition = condition.clone();
        text::drop_dumps(&mut condition.message);
        if condition.type_ == Stage::Applied.as_str() {
            // KubeFleet's agent never recreates an object.
            let (id, message) = (id_of(&identifier), &condition.message);
            condition.message =
                add_immutable_field_advice(&id, message, "the agent", RecreateOption::RuledOut);
        }
        Some(FailedResourcePlacement {
            identifier,
            condition,
        })
    })
}

fn drifted_resources(seen: &[Seen<'_>]) -> Vec<DriftedResourcePlacement> {
    collect_sorted_by_object(seen, |identifier, manifest| {
        let details = manifest.drift_details.as_ref()?;
        Some(DriftedResourcePlacement {
            observed_drifts: redact_secret_values(&identifier, details.observed_drifts.as_ref()),
            identifier,
            observation_time: details.observation_time.clone(),
            target_cluster_observed_generation: details.observed_in_member_cluster_generation,
            first_drifted_observed_time: details.first_drifted_observed_time.clone(),
        })
    })
}

fn diffed_resources(seen: &[Seen<'_>]) -> Vec<DiffedResourcePlacement> {
    collect_sorted_by_object(seen, |identifier, manifest| {
        let details = manifest.diff_details.as_ref()?;
        Some(DiffedResourcePlacement {
            observed_diffs: redact_secret_values(&identifier, details.observed_diffs.as_ref()),
            identifier,
            observation_time: details.observation_time.clone(),
            target_cluster_observed_generation: details.observed_in_member_cluster_generation,
            first_diffed_observed_time: details.first_diffed_observed_time.clone(),
        })
    })
}

/// Applies `make` to the objects, and sorts the results by object.
fn collect_sorted_by_object<T>(
    seen: &[Seen<'_>],
    make: impl Fn(ResourceIdentifier, &ManifestCondition) -> Option<T>,
) -> Vec<T> {
    let mut found: Vec<(ResourceIdentifier, T)> = Vec::new();
    for work in seen {
        let envelope = work.envelope();
        for manifest in work.manifest_conditions() {
            let identifier = identifier(&manifest.identifier, envelope.clone());
            if let Some(made) = make(identifier.clone(), manifest) {
                found.push((identifier, made));
            }
        }
    }
    found.sort_by(|a, b| a.0.cmp(&b.0));
    found.into_iter().map(|(_, made)| made).collect()
}

fn identifier(
    id: &WorkResourceIdentifier,
    envelope: Option<EnvelopeIdentifier>,
) -> ResourceIdentifier {
    let some = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    ResourceIdentifier {
        group: some(&id.group),
        version: id.version.clone().unwrap_or_default(),
        kind: id.kind.clone().unwrap_or_default(),
        name: id.name.clone().unwrap_or_default(),
        namespace: some(&id.namespace),
        envelope,
    }
}

#[cfg(test)]
mod tests;
