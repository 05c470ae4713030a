//! Turns the result of a delivery into the binding's progress and its list of failed objects.

use std::sync::Arc;

use jiff::Timestamp;
use kube_core::DynamicObject;
use windlass_api::binding::Progress;
use windlass_api::conditions::{ManifestReason, Stage, Status};
use windlass_api::placement::{EnvelopeIdentifier, FailedResourcePlacement, ResourceIdentifier};
use windlass_api::registry::reasons::SCALED_TO_ZERO;
use windlass_api::text;
use windlass_status::conditions::{NewCondition, status};

use crate::availability::Availability;
use crate::manifest::{ManifestId, Problem};

/// The maximum number of failed objects in a binding's status.
const LIMIT: usize = 100;

/// The result for one manifest.
#[derive(Debug, Clone)]
pub struct ManifestOutcome {
    /// Identifies the object on the cluster.
    pub id: ManifestId,
    /// The envelope that contains the manifest, if any.
    pub envelope: Option<Arc<EnvelopeIdentifier>>,
    /// Set if the manifest is not applied.
    pub problem: Option<Problem>,
    /// The object's availability after it was applied.
    pub available: Option<Availability>,
    /// The live object's generation. 0 if the object does not exist or has no generation.
    pub generation: i64,
    /// The member's object after it was applied, if requested.
    pub live: Option<Arc<DynamicObject>>,
}

impl ManifestOutcome {
    #[must_use]
    pub fn is_scaled_to_zero(&self) -> bool {
        self.available == Some(Availability::ScaledToZero)
    }
}

/// How far a delivery has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reached {
    pub progress: Progress,
    /// The message about the last stage.
    pub message: String,
    /// The message about the objects, if all are applied.
    pub applied: String,
}

impl Reached {
    #[must_use]
    pub const fn new(progress: Progress, message: String) -> Self {
        Self {
            progress,
            message,
            applied: String::new(),
        }
    }
}

/// The progress and the failed objects to report for a binding.
pub struct Summary<'a> {
    pub reached: Reached,
    /// Objects with problems, sorted.
    pub failed: Vec<Failure<'a>>,
}

/// An object that is not applied or not available.
pub struct Failure<'a> {
    id: &'a ManifestId,
    envelope: Option<&'a EnvelopeIdentifier>,
    stage: Stage,
    reason: ManifestReason,
    message: String,
    generation: i64,
}

/// Sums up the objects' results. A message names the first object in sort order, so that it is stable.
#[must_use]
pub fn summary<'a>(manifests: &'a [ManifestOutcome], leftovers: &[String]) -> Summary<'a> {
    let mut failed: Vec<Failure<'_>> = manifests.iter().filter_map(manifest_failure).collect();
    failed.sort_by(|a, b| a.id.cmp(b.id));
    let not_applied: Vec<&Failure<'_>> = failed
        .iter()
        .filter(|failure| failure.stage == Stage::Applied)
        .collect();
    let total = manifests.len();
    let reached = if let Some(first) = not_applied.first() {
        let waits = not_applied
            .iter()
            .all(|failure| failure.reason == ManifestReason::PreparingToProcess);
        let progress = if waits {
            Progress::Applying
        } else {
            Progress::ApplyFailed
        };
        let message = format!(
            "{} not applied; the first is {}: {}",
            text::part_are(not_applied.len(), total, "object"),
            first.id,
            first.message
        );
        Reached::new(progress, message)
    } else {
        let applied = format!(
            "{}{} applied{}",
            text::agree(total, "", "All "),
            text::count_are(total, "object"),
            leftovers_suffix(leftovers)
        );
        Reached {
            applied,
            ..availability(manifests, &failed)
        }
    };
    Summary { reached, failed }
}

/// Returns the message suffix for objects that are no longer placed but still exist.
fn leftovers_suffix(leftovers: &[String]) -> String {
    let Some(first) = leftovers.first() else {
        return String::new();
    };
    let more = and_more_suffix(leftovers.len());
    format!("; no longer placed but not deleted yet: {first}{more}")
}

/// The suffix, such as " and 2 more", for a message that names the first of `total` items.
fn and_more_suffix(total: usize) -> String {
    match total {
        1 => String::new(),
        total => format!(" and {} more", total - 1),
    }
}

fn availability(manifests: &[ManifestOutcome], failed: &[Failure<'_>]) -> Reached {
    if let Some(first) = failed.first() {
        let message = format!(
            "{} not available; the first is {}: {}",
            text::count_are(failed.len(), "object"),
            first.id,
            first.message
        );
        return Reached::new(Progress::Applied, message);
    }
    let untracked = manifests
        .iter()
        .filter(|m| m.available == Some(Availability::NotTrackable))
        .map(|m| &m.id)
        .min();
    let zero = scaled_to_zero_suffix(manifests);
    match untracked {
        Some(id) => Reached::new(
            Progress::Untracked,
            format!(
                "All objects are applied; the availability of some can't be tracked; the first is {id}{zero}"
            ),
        ),
        None => Reached::new(
            Progress::Available,
            format!("All objects are available{zero}"),
        ),
    }
}

/// Returns the message suffix for objects that are scaled to zero.
fn scaled_to_zero_suffix(manifests: &[ManifestOutcome]) -> String {
    let zero = || manifests.iter().filter(|m| m.is_scaled_to_zero());
    let Some(first) = zero().map(|m| &m.id).min() else {
        return String::new();
    };
    let more = and_more_suffix(zero().count());
    format!("; {SCALED_TO_ZERO}: {first}{more}")
}

fn manifest_failure(manifest: &ManifestOutcome) -> Option<Failure<'_>> {
    let make = |stage, reason, message: &str| Failure {
        id: &manifest.id,
        envelope: manifest.envelope.as_deref(),
        stage,
        reason,
        message: message.to_owned(),
        generation: manifest.generation,
    };
    if let Some(problem) = &manifest.problem {
        return Some(make(Stage::Applied, problem.reason, &problem.message));
    }
    match &manifest.available {
        Some(Availability::NotYet(why)) => Some(make(
            Stage::Available,
            ManifestReason::ManifestNotAvailableYet,
            why,
        )),
        Some(Availability::Failed(why)) => {
            Some(make(Stage::Available, ManifestReason::Failed, why))
        }
        Some(Availability::Available | Availability::ScaledToZero | Availability::NotTrackable)
        | None => None,
    }
}

impl Summary<'_> {
    /// Builds the binding's `failedPlacements`. Entries that were already failing keep their transition times.
    #[must_use]
    pub fn failed_placements(
        &self,
        previous: &[FailedResourcePlacement],
        now: Timestamp,
    ) -> Vec<FailedResourcePlacement> {
        self.failed
            .iter()
            .take(LIMIT)
            .map(|failure| failure.to_failed_placement(previous, now))
            .collect()
    }
}

impl Failure<'_> {
    fn to_failed_placement(
        &self,
        previous: &[FailedResourcePlacement],
        now: Timestamp,
    ) -> FailedResourcePlacement {
        let some = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
        let identifier = ResourceIdentifier {
            group: some(&self.id.group),
            version: self.id.version.clone(),
            kind: self.id.kind.clone(),
            name: self.id.name.clone(),
            namespace: self.id.namespace.clone(),
            envelope: self.envelope.cloned(),
        };
        let old: Vec<_> = previous
            .iter()
            .filter(|old| old.identifier == identifier && status(&old.condition) == Status::False)
            .map(|old| old.condition.clone())
            .collect();
        let condition = NewCondition {
            type_: self.stage.as_str(),
            status: Status::False,
            reason: self.reason.as_str(),
            message: self.message.clone(),
            observed_generation: Some(self.generation),
        };
        FailedResourcePlacement {
            identifier,
            condition: condition.build(&old, now),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(
        name: &str,
        problem: Option<ManifestReason>,
        available: Option<Availability>,
    ) -> ManifestOutcome {
        ManifestOutcome {
            id: ManifestId {
                version: "v1".into(),
                kind: "ConfigMap".into(),
                name: name.into(),
                ..Default::default()
            },
            envelope: None,
            problem: problem.map(|reason| Problem {
                reason,
                message: format!("why {name}"),
            }),
            available,
            generation: 3,
            live: None,
        }
    }

    #[test]
    fn progress_reflects_the_worst_manifest_outcome() {
        use Availability::{Available, NotTrackable, NotYet};
        use ManifestReason::{ManifestApplyFailed, PreparingToProcess};
        let applied = |available| manifest("a", None, Some(available));
        let unapplied = |reason| manifest("b", Some(reason), None);
        let (untracked, waits) = (applied(NotTrackable), unapplied(PreparingToProcess));
        for (manifests, expected) in [
            (vec![], Progress::Available),
            (vec![applied(Available)], Progress::Available),
            (
                vec![applied(Available), untracked.clone()],
                Progress::Untracked,
            ),
            (
                vec![applied(NotYet(String::new())), untracked],
                Progress::Applied,
            ),
            (vec![waits.clone(), applied(Available)], Progress::Applying),
            (
                vec![waits, unapplied(ManifestApplyFailed)],
                Progress::ApplyFailed,
            ),
        ] {
            let found = summary(&manifests, &[]).reached.progress;
            assert_eq!(found, expected, "{manifests:?}");
        }
    }

    #[test]
    fn failed_object_reports_its_own_failure_message() {
        let why = "ConfigurationInvalid: Secret shop/openai is not there; create it";
        let manifests = [
            manifest("a", None, Some(Availability::Failed(why.into()))),
            manifest("b", None, Some(Availability::NotYet("Waits".into()))),
        ];
        let summary = summary(&manifests, &[]);
        assert_eq!(summary.reached.progress, Progress::Applied);
        assert_eq!(
            summary.reached.message,
            format!("2 objects are not available; the first is ConfigMap a: {why}")
        );
        let at = Timestamp::from_second(1).unwrap();
        let listed: Vec<_> = summary
            .failed_placements(&[], at)
            .into_iter()
            .map(|failed| (failed.condition.reason, failed.condition.message))
            .collect();
        assert_eq!(
            listed,
            [
                ("Failed".to_owned(), why.to_owned()),
                ("ManifestNotAvailableYet".to_owned(), "Waits".to_owned())
            ]
        );
    }

    #[test]
    fn scaled_to_zero_objects_are_available_and_named_in_the_message() {
        use Availability::{Available, NotTrackable, ScaledToZero};
        let message = |available: &[Availability]| {
            let names = ["a", "b", "c"];
            let manifests = names
                .into_iter()
                .zip(available)
                .map(|(name, available)| manifest(name, None, Some(available.clone())));
            let manifests: Vec<ManifestOutcome> = manifests.rev().collect();
            let reached = summary(&manifests, &[]).reached;
            (reached.progress, reached.message)
        };
        let all = Progress::Available;
        for (available, progress, expected) in [
            (vec![Available], all, "All objects are available"),
            (
                vec![Available, ScaledToZero],
                all,
                "All objects are available; ScaledToZero: ConfigMap b",
            ),
            (
                vec![ScaledToZero, ScaledToZero, ScaledToZero],
                all,
                "All objects are available; ScaledToZero: ConfigMap a and 2 more",
            ),
            (
                vec![NotTrackable, ScaledToZero],
                Progress::Untracked,
                "All objects are applied; the availability of some can't be tracked; the first is ConfigMap a; \
                 ScaledToZero: ConfigMap b",
            ),
        ] {
            assert_eq!(message(&available), (progress, expected.to_owned()));
        }
    }

    #[test]
    fn messages_name_the_first_object_in_sort_order() {
        let failed = Some(ManifestReason::ManifestApplyFailed);
        let manifests = [manifest("b", failed, None), manifest("a", failed, None)];
        let message = &summary(&manifests, &[]).reached.message;
        assert_eq!(
            message,
            "2 of 2 objects are not applied; the first is ConfigMap a: why a"
        );
        let left = ["x".to_owned(), "y".to_owned()];
        let message = &summary(&[], &left).reached.applied;
        assert_eq!(
            message,
            "All 0 objects are applied; no longer placed but not deleted yet: x and 1 more"
        );
    }

    #[test]
    fn failed_placements_are_sorted_capped_and_keep_transition_times() {
        let failed = Some(ManifestReason::ManifestApplyFailed);
        let manifests = (0..150)
            .rev()
            .map(|n| manifest(&format!("m{n:03}"), failed, None))
            .collect::<Vec<_>>();
        let at = |second| Timestamp::from_second(second).unwrap();
        let summary = summary(&manifests, &[]);
        let first = summary.failed_placements(&[], at(1));
        assert_eq!(first.len(), LIMIT);
        assert_eq!(first[0].identifier.name, "m000");
        assert_eq!(first[0].condition.observed_generation, Some(3));
        assert_eq!(summary.failed_placements(&first, at(9)), first);
    }
}
