//! Whether a binding's status lists all differences that ReportDiff has found.

use windlass_api::binding::BindingStatus;
use windlass_api::registry::condition_types;
use windlass_objects::differences::ObjectDiff;
use windlass_status::conditions::is_true;

use super::report::Report;

use crate::omission::{DiffOmissionReason, add_omission_condition, diff_reported_if_true};
use crate::works::meta::WorkMeta;

/// Whether nothing differs on the cluster, except what the status lists.
#[must_use]
pub fn lists_all_differences(status: &BindingStatus) -> bool {
    let conditions = status.conditions.as_deref().unwrap_or_default();
    // A leftover exists on the cluster but not on the hub, yet no list of differences contains it.
    let has_leftovers = status.leftover_placements.iter().flatten().next().is_some();
    diff_reported_if_true(status).is_some()
        && !is_true(conditions, condition_types::DIFF_INCOMPLETE)
        && !has_leftovers
}

impl Report<'_> {
    /// Records whether the status lists omit any difference that the hub found.
    pub(super) fn record_omitted_differences(&mut self, found: &[ObjectDiff]) {
        let fields = found.iter().map(|object| &object.fields);
        if fields.clone().any(|fields| fields.is_degraded) {
            add_omission_condition(&mut self.status, DiffOmissionReason::Estimated);
        }
        let differing = fields.filter(|fields| !fields.is_empty());
        self.record_omissions_by_count(
            differing.map(|fields| fields.listed.len() + fields.omitted),
        );
    }

    /// Records whether the status lists omit any difference that an agent found. Call it after [`Self::reading`].
    pub fn check_against_works<'w>(&mut self, works: impl Iterator<Item = &'w WorkMeta> + Clone) {
        let statuses = works.filter_map(|work| work.status.as_ref());
        if statuses
            .clone()
            .any(|status| is_true(&status.conditions, condition_types::STATUS_TRIMMED))
        {
            add_omission_condition(&mut self.status, DiffOmissionReason::SizeLimit);
        }
        let manifests = statuses.flat_map(|status| status.manifest_conditions.iter().flatten());
        let differing = manifests.filter_map(|manifest| manifest.diff_details.as_ref());
        self.record_omissions_by_count(
            differing.map(|details| details.observed_diffs.as_ref().map_or(0, Vec::len)),
        );
    }

    /// `found` has the number of differences of each object.
    fn record_omissions_by_count(&mut self, found: impl Iterator<Item = usize>) {
        let listed = self.status.diffed_placements.iter().flatten();
        let listed = listed.map(|object| object.observed_diffs.as_ref().map_or(0, Vec::len));
        // An object counts even if its entry has no fields.
        let entries = |fields: usize| 1 + fields;
        if listed.map(entries).sum::<usize>() < found.map(entries).sum() {
            add_omission_condition(&mut self.status, DiffOmissionReason::SizeLimit);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use jiff::Timestamp;
    use serde_json::{Value, json};
    use windlass_api::scoped::Binding;
    use windlass_objects::differences::{DiffKind, FieldDiffs};
    use windlass_objects::manifest::ManifestId;

    use super::*;
    use crate::binding_status::refused::filled;
    use crate::lists::bare;
    use crate::works::read::{Seen, read};

    fn condition(type_: &str, message: &str) -> Value {
        json!({"type": type_, "status": "True", "reason": "R", "message": message, "observedGeneration": 1,
            "lastTransitionTime": Timestamp::UNIX_EPOCH})
    }

    fn status(fill: impl FnOnce(&mut Report<'_>)) -> BindingStatus {
        let mut binding = Binding::default();
        binding.spec.apply_strategy =
            serde_json::from_value(json!({"type": "ReportDiff"})).unwrap();
        filled(&binding, None, Timestamp::UNIX_EPOCH, fill)
    }

    fn pushed(objects: usize, fields: &FieldDiffs) -> BindingStatus {
        let object = |number: usize| ObjectDiff {
            id: ManifestId {
                name: number.to_string(),
                ..ManifestId::default()
            },
            envelope: None,
            kind: DiffKind::Diff,
            generation: None,
            fields: Arc::new(fields.clone()),
        };
        let found: Vec<_> = (0..objects).map(object).collect();
        status(|report| report.compared(&[], &found, &[], &[]))
    }

    fn pulled(objects: usize, fields: usize, more: &str) -> BindingStatus {
        let time = Timestamp::UNIX_EPOCH;
        let diffs = vec![json!({"path": "/data/k", "valueInHub": "v".repeat(100)}); fields];
        let manifest = |number: usize| {
            json!({"identifier": {"ordinal": number, "name": number.to_string()}, "conditions": [],
                "diffDetails": {"observationTime": time, "firstDiffedObservedTime": time, "observedDiffs": diffs}})
        };
        let work = json!({"metadata": {"generation": 1}, "status": {
            "conditions": [condition("DiffReported", ""), condition(more, "")],
            "manifestConditions": Vec::from_iter((0..objects).map(manifest))}});
        let work: WorkMeta = serde_json::from_value(work).unwrap();
        let seen = Seen {
            name: "web-work",
            live: Some(&work),
            is_current: true,
        };
        status(|report| {
            report.reading(read(&[seen], true), &[]);
            report.check_against_works([&work].into_iter());
        })
    }

    #[test]
    fn incomplete_diff_lists_are_detected_without_parsing_messages() {
        let one = FieldDiffs::missing();
        let many = FieldDiffs {
            omitted: 3,
            ..FieldDiffs::missing()
        };
        let estimate = FieldDiffs {
            is_degraded: true,
            ..FieldDiffs::default()
        };
        let mut leftover = pushed(0, &one);
        leftover.leftover_placements = Some(crate::lists::leftovers(&[(
            ManifestId::default(),
            String::new(),
        )]));
        for (about, mut status, expected) in [
            ("nothing differs", pushed(0, &one), true),
            ("100 objects", pushed(100, &one), true),
            ("101 objects", pushed(101, &one), false),
            ("too many fields", pushed(1, &many), false),
            ("a rejected dry run", pushed(1, &estimate), false),
            (
                "a rejected status",
                bare(pushed(1, &one), "too large").unwrap(),
                false,
            ),
            ("an object that is no longer placed", leftover, false),
            ("no report", BindingStatus::default(), false),
            ("an agent's 100 objects", pulled(100, 16, "Other"), true),
            ("an agent's 101 objects", pulled(101, 0, "Other"), false),
            ("an agent's many fields", pulled(1, 5000, "Other"), false),
            (
                "trimmed by the agent",
                pulled(1, 1, condition_types::STATUS_TRIMMED),
                false,
            ),
        ] {
            for condition in status.conditions.iter_mut().flatten() {
                condition.message.clear();
            }
            assert_eq!(lists_all_differences(&status), expected, "{about}");
        }
    }
}
