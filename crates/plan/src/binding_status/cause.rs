//! Puts the causes of failing workloads into a binding's status. A cause changes messages and adds the condition
//! `WorkloadFailing`. It never changes the status or the reason of another condition. But after a restart, a failing
//! workload stays unavailable until its Pods are checked.

use windlass_api::binding::FailingObject;
use windlass_api::cause::Cause;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::condition_types::WORKLOAD_FAILING;
use windlass_api::text::count;
use windlass_objects::availability::Availability;
use windlass_objects::cause::{Diagnoses, Diagnosis, Finding};
use windlass_objects::differences::ObjectDiff;
use windlass_objects::manifest::ManifestId;
use windlass_objects::report::ManifestOutcome;
use windlass_status::conditions::find;
use windlass_status::defaults::EffectiveApply;

use super::report::Report;
use crate::identifier::placed_identifier;

impl Report<'_> {
    /// As [`Self::compared`], with the causes of workloads that are not available.
    pub fn diagnosed(
        &mut self,
        manifests: &[ManifestOutcome],
        found: &[ObjectDiff],
        leftovers: &[String],
        stuck: &[(ManifestId, String)],
        diagnoses: &Diagnoses,
    ) {
        if EffectiveApply::of(self.binding.spec.apply_strategy.as_ref()).reports_diff() {
            return self.compared(manifests, found, leftovers, stuck);
        }
        let explain = |it: &ManifestOutcome| self.outcome_with_diagnosis(it, diagnoses.get(&it.id));
        let explained: Option<Vec<_>> =
            (!diagnoses.is_empty()).then(|| manifests.iter().map(explain).collect());
        let listed = explained.as_deref().unwrap_or(manifests);
        self.compared(listed, found, leftovers, stuck);
        let Some((cause, message)) = self.first_cause(manifests, diagnoses) else {
            return;
        };
        self.add_cause_to_available(listed, cause, &message);
        self.set_failing(cause, message);
    }

    pub(super) fn set_failing(&mut self, cause: Cause, message: String) {
        let since = self.since(self.before.failing.map(|it| it.since));
        self.status.state.failing = Some(FailingObject { cause, since });
        self.add_condition(WORKLOAD_FAILING, Status::True, cause.as_str(), message);
    }

    /// An object's result with its diagnosis. A cause replaces the number of available replicas, which changes with
    /// each restart of a container.
    fn outcome_with_diagnosis(
        &self,
        object: &ManifestOutcome,
        found: Option<&Diagnosis>,
    ) -> ManifestOutcome {
        let mut explained = object.clone();
        if found == Some(&Diagnosis::Unchecked)
            && object.available == Some(Availability::Available)
            && self.before.failing.is_some()
            && let Some(why) = self.previous_message(object)
        {
            // It may be between two crashes.
            explained.available = Some(Availability::NotYet(why));
        }
        let has_failed = matches!(object.available, Some(Availability::Failed(_)));
        let Some(Availability::NotYet(why) | Availability::Failed(why)) = &mut explained.available
        else {
            return explained;
        };
        let message = match found {
            Some(Diagnosis::Found(it)) if has_failed => Some(format!("{}; {why}", it.text)),
            // A Deployment's own status already says why admission rejects its Pods.
            Some(Diagnosis::Found(it))
                if it.cause == Cause::PodRejected && object.id.kind == "Deployment" =>
            {
                None
            }
            Some(Diagnosis::Found(it)) => Some(it.text.clone()),
            Some(Diagnosis::Denied(source)) => Some(format!("{why}; {}", source.missing_right())),
            Some(Diagnosis::Unchecked) => self.previous_message(object),
            _ => None,
        };
        if let Some(message) = message {
            *why = message;
        }
        explained
    }

    /// The previous status's message about the availability of this generation of an object.
    fn previous_message(&self, object: &ManifestOutcome) -> Option<String> {
        let identifier = placed_identifier(&object.id, object.envelope.as_deref());
        let mut entries = self.previous_failures().iter();
        let old = &entries.find(|it| it.identifier == identifier)?.condition;
        let is_current = old.type_ == Stage::Available.as_str()
            && old.observed_generation == Some(object.generation);
        is_current.then(|| old.message.clone())
    }

    /// The reason and the message of `WorkloadFailing`. After a restart, the previous ones stay until the hub has
    /// checked the workloads.
    fn first_cause(
        &self,
        manifests: &[ManifestOutcome],
        diagnoses: &Diagnoses,
    ) -> Option<(Cause, String)> {
        let is_unchecked = diagnoses.values().any(|it| *it == Diagnosis::Unchecked);
        if let Some(old) = self.before.failing.filter(|_| is_unchecked) {
            let shown = find(self.previous, WORKLOAD_FAILING)?;
            return Some((old.cause, shown.message.clone()));
        }
        let findings = manifests.iter().filter_map(|object| {
            let found = diagnoses.get(&object.id).and_then(Diagnosis::finding);
            let finding = match (found, object.available.as_ref()?) {
                (Some(finding), _) => finding.clone(),
                (None, Availability::Failed(why)) => Finding::failed(why),
                (None, _) => return None,
            };
            Some((finding.cause, &object.id, finding.text))
        });
        let (cause, id, text) = findings.min()?;
        Some((cause, format!("{id} {text}")))
    }

    /// `Available` names the first object in order, which may only be waiting for the one that fails.
    fn add_cause_to_available(
        &mut self,
        manifests: &[ManifestOutcome],
        cause: Cause,
        sentence: &str,
    ) {
        let mut conditions = self.status.conditions.iter_mut().flatten();
        let Some(available) = conditions.find(|it| it.type_ == Stage::Available.as_str()) else {
            return;
        };
        let unavailable = manifests.iter().filter_map(|it| match it.available {
            Some(Availability::NotYet(_)) => Some((&it.id, false)),
            Some(Availability::Failed(_)) => Some((&it.id, true)),
            _ => None,
        });
        available.message = match (unavailable.clone().min(), unavailable.count()) {
            // A Job is available even if only some of its Pods can run.
            (None, _) => format!("{sentence}. {}", available.message),
            (Some((_, true)), _) if cause == Cause::ObjectFailed => return,
            (_, 1) => sentence.to_owned(),
            (_, number) => format!("{sentence}. {} are not available", count(number, "object")),
        };
    }
}

#[cfg(test)]
mod tests;
