//! Turns the result of a delivery into the binding's conditions and its list of failed objects.

use std::sync::Arc;

use jiff::Timestamp;
use kube_core::DynamicObject;
use windlass_api::collections::StableSort;
use windlass_api::conditions::{BindingReason, ManifestReason, Stage, Status};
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

/// The conditions and failed objects to report for a binding.
pub struct Summary<'a> {
    /// Applied, and also Available if everything is applied.
    pub conditions: Vec<(Stage, Status, BindingReason, String)>,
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

/// Builds the Applied and Available conditions. A message names the first object in sort order, so that it is stable.
#[must_use]
pub fn conditions<'a>(manifests: &'a [ManifestOutcome], leftovers: &[String]) -> Summary<'a> {
    let mut failed: Vec<Failure<'_>> = manifests.iter().filter_map(manifest_failure).collect();
    failed.stable_sort_by(|a, b| a.id.cmp(b.id));
    let not_applied: Vec<&Failure<'_>> = failed
        .iter()
        .filter(|failure| failure.stage == Stage::Applied)
        .collect();
    let total = manifests.len();
    let mut conditions = Vec::new();
    if let Some(first) = not_applied.first() {
        let waits = not_applied
            .iter()
            .all(|failure| failure.reason == ManifestReason::PreparingToProcess);
        let reason = if waits {
            BindingReason::ApplyInProgress
        } else {
            BindingReason::NotAllWorkHaveBeenApplied
        };
        let message = format!(
            "{} not applied; the first is {}: {}",
            text::part_are(not_applied.len(), total, "object"),
            first.id,
            first.message
        );
        conditions.push((Stage::Applied, Status::False, reason, message));
    } else {
        let message = format!(
            "{}{} applied{}",
            text::agree(total, "", "All "),
            text::count_are(total, "object"),
            leftovers_suffix(leftovers)
        );
        conditions.push((
            Stage::Applied,
            Status::True,
            BindingReason::AllWorkHaveBeenApplied,
            message,
        ));
        conditions.push(available_condition(manifests, &failed));
    }
    Summary { conditions, failed }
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

fn available_condition(
    manifests: &[ManifestOutcome],
    failed: &[Failure<'_>],
) -> (Stage, Status, BindingReason, String) {
    if let Some(first) = failed.first() {
        let message = format!(
            "{} not available; the first is {}: {}",
            text::count_are(failed.len(), "object"),
            first.id,
            first.message
        );
        return (
            Stage::Available,
            Status::False,
            BindingReason::NotAllWorkAreAvailable,
            message,
        );
    }
    let untracked = manifests
        .iter()
        .filter(|m| m.available == Some(Availability::NotTrackable))
        .map(|m| &m.id)
        .min();
    let zero = scaled_to_zero_suffix(manifests);
    let (reason, message) = match untracked {
        Some(id) => (
            BindingReason::NotAllWorkAreAvailabilityTrackable,
            format!(
                "All objects are applied; the availability of some can't be tracked; the first is {id}{zero}"
            ),
        ),
        None => (
            BindingReason::AllWorkAreAvailable,
            format!("All objects are available{zero}"),
        ),
    };
    (Stage::Available, Status::True, reason, message)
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

    fn summary(manifests: &[ManifestOutcome]) -> Vec<(Stage, Status, BindingReason)> {
        super::conditions(manifests, &[])
            .conditions
            .into_iter()
            .map(|(stage, status, reason, _)| (stage, status, reason))
            .collect()
    }

    #[test]
    fn binding_conditions_reflect_the_worst_manifest_outcome() {
        use Availability::{Available, NotTrackable, NotYet};
        use BindingReason as R;
        use ManifestReason::{ManifestApplyFailed, PreparingToProcess};
        let applied = (Stage::Applied, Status::True, R::AllWorkHaveBeenApplied);
        let rows = [
            (
                vec![],
                vec![
                    applied,
                    (Stage::Available, Status::True, R::AllWorkAreAvailable),
                ],
            ),
            (
                vec![manifest("a", None, Some(Available))],
                vec![
                    applied,
                    (Stage::Available, Status::True, R::AllWorkAreAvailable),
                ],
            ),
            (
                vec![
                    manifest("a", None, Some(Available)),
                    manifest("b", None, Some(NotTrackable)),
                ],
                vec![
                    applied,
                    (
                        Stage::Available,
                        Status::True,
                        R::NotAllWorkAreAvailabilityTrackable,
                    ),
                ],
            ),
            (
                vec![
                    manifest("a", None, Some(NotYet(String::new()))),
                    manifest("b", None, Some(NotTrackable)),
                ],
                vec![
                    applied,
                    (Stage::Available, Status::False, R::NotAllWorkAreAvailable),
                ],
            ),
            (
                vec![
                    manifest("a", Some(PreparingToProcess), None),
                    manifest("b", None, Some(Available)),
                ],
                vec![(Stage::Applied, Status::False, R::ApplyInProgress)],
            ),
            (
                vec![
                    manifest("a", Some(PreparingToProcess), None),
                    manifest("b", Some(ManifestApplyFailed), None),
                ],
                vec![(Stage::Applied, Status::False, R::NotAllWorkHaveBeenApplied)],
            ),
        ];
        for (manifests, expected) in rows {
            assert_eq!(summary(&manifests), expected, "{manifests:?}");
        }
    }

    #[test]
    fn failed_object_reports_its_own_failure_message() {
        let why = "ConfigurationInvalid: Secret shop/openai is not there; create it";
        let manifests = [
            manifest("a", None, Some(Availability::Failed(why.into()))),
            manifest("b", None, Some(Availability::NotYet("Waits".into()))),
        ];
        let summary = super::conditions(&manifests, &[]);
        let (stage, status, reason, message) = &summary.conditions[1];
        assert_eq!(
            (*stage, *status, *reason),
            (
                Stage::Available,
                Status::False,
                BindingReason::NotAllWorkAreAvailable
            )
        );
        assert_eq!(
            message,
            &format!("2 objects are not available; the first is ConfigMap a: {why}")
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
            let summary = super::conditions(&manifests, &[]);
            let (_, status, reason, message) = summary.conditions[1].clone();
            assert_eq!(status, Status::True);
            (reason.as_str(), message)
        };
        let all = "AllWorkAreAvailable";
        for (available, reason, expected) in [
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
                "NotAllWorkAreAvailabilityTrackable",
                "All objects are applied; the availability of some can't be tracked; the first is ConfigMap a; \
                 ScaledToZero: ConfigMap b",
            ),
        ] {
            assert_eq!(message(&available), (reason, expected.to_owned()));
        }
    }

    #[test]
    fn messages_name_the_first_object_in_sort_order() {
        let failed = Some(ManifestReason::ManifestApplyFailed);
        let manifests = [manifest("b", failed, None), manifest("a", failed, None)];
        let message = &super::conditions(&manifests, &[]).conditions[0].3;
        assert_eq!(
            message,
            "2 of 2 objects are not applied; the first is ConfigMap a: why a"
        );
        let left = ["x".to_owned(), "y".to_owned()];
        let message = &super::conditions(&[], &left).conditions[0].3;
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
        let summary = super::conditions(&manifests, &[]);
        let first = summary.failed_placements(&[], at(1));
        assert_eq!(first.len(), LIMIT);
        assert_eq!(first[0].identifier.name, "m000");
        assert_eq!(first[0].condition.observed_generation, Some(3));
        assert_eq!(summary.failed_placements(&first, at(9)), first);
    }
}
