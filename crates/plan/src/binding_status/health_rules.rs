//! Puts the health rules of a class into a binding's status.
//!
//! | rules | `HealthRulesApplied` | availability |
//! |---|---|---|
//! | none is for a placed kind | absent | by the built-in rules |
//! | known; push mode or the Windlass agent | True | by the rules; `HealthRuleFailed` names an object that has failed |
//! | known; KubeFleet's agent | False | as the agent reports it |
//! | unknown | Unknown | it can get worse, but not better ([`hold`]) |

use windlass_api::binding::{BindingStatus, FailedRule};
use windlass_api::cause::Cause;
use windlass_api::conditions::{ManifestReason, Stage, Status};
use windlass_api::registry::reasons::{RULES_EVALUATED, RULES_UNKNOWN};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;
use windlass_objects::availability::{Availability, HealthRules};
use windlass_objects::manifest::ManifestId;
use windlass_objects::report::ManifestOutcome;
use windlass_status::conditions::{find, status};
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;
use windlass_status::health_rules::condition;

use super::report::Report;
use crate::identifier::placed_identifier;

/// Whether the status of a binding depends on health rules.
#[must_use]
pub fn has_used_rules(binding: &Binding) -> bool {
    binding.state().uses_rules
}

/// Keeps the record that rules were used while nothing is sent to the cluster.
pub(super) fn keep_health_rules_record(binding: &Binding, new: &mut BindingStatus) {
    if has_used_rules(binding)
        && let Some(list) = &mut new.conditions
        && !new.state.progress.has_passed(Stage::WorkSynchronized)
        && find(list, condition_types::HEALTH_RULES_APPLIED).is_none()
    {
        list.extend(condition(binding, condition_types::HEALTH_RULES_APPLIED).cloned());
        new.state.uses_rules = true;
    }
}

/// While the rules of `class` are unknown, no object becomes available that the status does not yet show as available.
/// `digest` identifies the delivered content.
pub fn hold(binding: &Binding, digest: Digest, class: &str, manifests: &mut [ManifestOutcome]) {
    let is_current =
        |it: &&BindingStatus| it.observed_digest.as_ref().is_some_and(|it| digest.is(it));
    let before = binding.status.as_ref().filter(is_current);
    if before.is_some_and(|it| it.state.progress.is_available()) {
        return;
    }
    let listed = before
        .into_iter()
        .flat_map(|it| it.failed_placements.iter().flatten());
    let listed: Vec<_> = listed
        .filter(|it| it.condition.type_ == Stage::Available.as_str())
        .collect();
    let why = format!(
        "the health rules of PlacementClass {class} are unknown; see the placement's condition ClassReady"
    );
    for manifest in manifests {
        let identifier = placed_identifier(&manifest.id, manifest.envelope.as_deref());
        let entry = listed.iter().find(|it| it.identifier == identifier);
        let has_failed =
            entry.is_some_and(|it| it.condition.reason == ManifestReason::Failed.as_str());
        match &mut manifest.available {
            None | Some(Availability::Failed(_)) => {}
            Some(available) if has_failed => *available = Availability::Failed(why.clone()),
            Some(available) if entry.is_some() || listed.is_empty() => {
                *available = Availability::NotYet(why.clone());
            }
            Some(_) => {}
        }
    }
}

impl Report<'_> {
    /// Reports that the hub has evaluated the rules of `class` for the objects.
    pub fn rules_evaluated(
        &mut self,
        class: &str,
        rules: &dyn HealthRules,
        manifests: &[ManifestOutcome],
    ) {
        let covered = || manifests.iter().filter(|it| rules.cover(&it.id));
        if covered().next().is_none() || !self.tracks_availability() {
            return;
        }
        let message = format!("The health rules of PlacementClass {class} apply");
        self.status.state.uses_rules = true;
        self.add_condition(
            condition_types::HEALTH_RULES_APPLIED,
            Status::True,
            RULES_EVALUATED,
            message,
        );
        let failed = covered().filter_map(|it| match &it.available {
            Some(Availability::Failed(why)) => Some((&it.id, why)),
            _ => None,
        });
        let first = failed.min_by_key(|&(id, why)| (!rules.is_failure_final(id), id, why));
        if let Some((id, why)) = first {
            let is_final = rules.is_failure_final(id);
            let since = self.since(self.before.failed_rule.map(|it| it.since));
            self.status.state.failed_rule = Some(FailedRule { is_final, since });
            let reason = match is_final {
                true => reasons::FINAL_FAILURE,
                false => Cause::ObjectFailed.as_str(),
            };
            self.add_condition(
                condition_types::HEALTH_RULE_FAILED,
                Status::True,
                reason,
                format!("{id}: {why}"),
            );
        }
    }

    /// Keeps the record that rules were used, while the hub waits for the Windlass agent.
    pub(crate) fn keep_rules(&mut self) {
        if let Some(old) = condition(self.binding, condition_types::HEALTH_RULES_APPLIED)
            .filter(|_| has_used_rules(self.binding))
        {
            self.status.state.uses_rules = true;
            self.add_condition(
                condition_types::HEALTH_RULES_APPLIED,
                status(old),
                &old.reason,
                old.message.clone(),
            );
        }
    }

    /// Reports that the hub does not know the rules of `class`.
    pub fn rules_unknown(&mut self, class: &str) {
        if self.tracks_availability() {
            self.status.state.uses_rules = true;
            let message = format!(
                "The hub can't use PlacementClass {class}, so no object becomes available; see the placement's \
                 condition ClassReady"
            );
            self.add_condition(
                condition_types::HEALTH_RULES_APPLIED,
                Status::Unknown,
                RULES_UNKNOWN,
                message,
            );
        }
    }

    /// Reports that the cluster's agent ignores the rules of `class`, if one is for any of these objects.
    pub fn rules_ignored<'i>(
        &mut self,
        class: &str,
        rules: &dyn HealthRules,
        objects: impl Iterator<Item = &'i ManifestId>,
    ) {
        let first = objects.filter(|id| rules.cover(id)).min();
        if let Some(id) = first.filter(|_| self.tracks_availability()) {
            let cluster = &self.binding.spec.target_cluster;
            let message = format!(
                "The agent of cluster {cluster} can't evaluate the health rules of PlacementClass {class}, so its \
                 own rules decide for {id}; to use the class's rules, switch to the Windlass agent, or run windlass \
                 migrate {cluster} --to push --member-context CONTEXT"
            );
            self.add_condition(
                condition_types::HEALTH_RULES_APPLIED,
                Status::False,
                reasons::AGENT_CANNOT_EVALUATE_RULES,
                message,
            );
        }
    }

    fn tracks_availability(&self) -> bool {
        !EffectiveApply::of(self.binding.spec.apply_strategy.as_ref()).reports_diff()
    }
}
