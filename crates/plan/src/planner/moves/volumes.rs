//! Whether a copy has persistent volumes, whose data neither moves nor may be deleted.

use std::sync::Arc;

use serde_json::Value;
use windlass_api::moves::MoveReason;
use windlass_objects::app_overrides::is_override;
use windlass_objects::data::DataRecord;
use windlass_objects::manifest::Manifest;

use super::MoveDecisions;
use super::scheduled_copy::{ClusterCopy, ScheduledCopy};
use crate::planner::context::PlanContext;

/// Fields that claim or mount a persistent volume, in workloads of any kind.
const FIELDS: [&str; 3] = [
    "persistentVolumeClaim",
    "volumeClaimTemplate",
    "volumeClaimTemplates",
];

/// Why a move waits while [`detect_volumes`] doesn't know.
pub(super) const UNREAD: &str =
    "the hub can't read the version, so it doesn't know whether the app has volumes";

/// Whether the cluster of a copy has last reported a claim or a volume of it, such as one that an operator has created.
pub(super) fn has_reported_volumes(copy: &ClusterCopy<'_, '_>) -> bool {
    DataRecord::of(copy.stored.binding).has_volumes
}

/// Records on the replacements of a scheduled copy that any of its bindings has reported volumes. From then on the move
/// is like one that began with volumes. An eviction is a person's decision, so its replacement needs no record.
pub(super) fn record_reported_volumes(scheduled_copy: &mut ScheduledCopy<'_, '_>) {
    if !scheduled_copy.copies.iter().any(has_reported_volumes) {
        return;
    }
    for copy in &mut scheduled_copy.copies {
        if let Some(record) = &mut copy.record.replacement {
            record.has_volumes |= record.reason != MoveReason::Eviction;
        }
    }
}

/// As [`detect_volumes`]. Until its content is known, a copy counts as one that has volumes.
pub(super) fn may_have_volumes(
    context: &PlanContext<'_>,
    copy: &ClusterCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> bool {
    detect_volumes(context, copy, moves).unwrap_or(true)
}

/// Whether a copy has or had volumes; none if a snapshot has not been read.
pub(super) fn detect_volumes(
    context: &PlanContext<'_>,
    copy: &ClusterCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> Option<bool> {
    let (observed, spec) = (context.observed, &copy.stored.binding.spec);
    let overrides = observed.overrides.versions(spec);
    let mut found = copy.has_recorded_volumes()
        || has_reported_volumes(copy)
        || overrides
            .iter()
            .flatten()
            .any(|it| override_may_add_volume(&it.spec_json()));
    for name in copy
        .stored
        .served
        .snapshot
        .into_iter()
        .chain([&*spec.resource_snapshot_name])
    {
        let group = observed.groups.by_name(name);
        if group.is_none_or(|(_, group)| !group.is_complete()) {
            found |= manifests_have_volumes(&observed.manifests);
        } else if let Some(content) = observed.contents.get(name) {
            found |= manifests_have_volumes(&content.as_ref()?.manifests);
        } else {
            moves.missing = Some(name.to_owned());
            return None;
        }
    }
    Some(found)
}

pub(in crate::planner) fn manifests_have_volumes(manifests: &[Arc<Manifest>]) -> bool {
    manifests.iter().any(|manifest| {
        // A definition only describes such fields.
        manifest.object["kind"] != "CustomResourceDefinition" && contains_volume(&manifest.object)
    })
}

/// Whether a value is or contains a volume. An ephemeral volume ends with its Pod, so it doesn't count.
fn contains_volume(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(contains_volume),
        Value::Object(_) if is_override(value) => override_may_add_volume(&value["spec"]),
        Value::Object(fields) => {
            let kind = fields.get("kind").and_then(Value::as_str);
            let is_volume = matches!(kind, Some("PersistentVolumeClaim" | "PersistentVolume"));
            is_volume && fields.contains_key("metadata")
                || fields.iter().any(|(name, value)| match value {
                    Value::Object(_) if name == "ephemeral" => false,
                    Value::Object(_) if FIELDS.contains(&name.as_str()) => true,
                    Value::Array(items) if FIELDS.contains(&name.as_str()) => !items.is_empty(),
                    other => contains_volume(other),
                })
        }
        _ => false,
    }
}

/// Whether an override may add a volume. A patch can name the field in its path.
fn override_may_add_volume(spec: &Value) -> bool {
    let text = spec["policy"].to_string();
    contains_volume(spec) || FIELDS.iter().any(|name| text.contains(&format!("/{name}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn claims_and_their_uses_are_volumes_in_any_kind() {
        let claim = json!({ "kind": "PersistentVolumeClaim", "metadata": { "name": "data" } });
        let pod =
            |volume: Value| json!({ "spec": { "template": { "spec": { "volumes": [volume] } } } });
        let template = json!({ "volumeClaimTemplate": { "spec": {} } });
        for (object, expected) in [
            (claim.clone(), true),
            (json!({ "kind": "PersistentVolume", "metadata": {} }), true),
            (
                json!({ "kind": "ResourceEnvelope", "data": { "a.yaml": claim } }),
                true,
            ),
            (json!({ "spec": { "volumeClaimTemplates": [{}] } }), true),
            (json!({ "spec": { "storage": template } }), true),
            (
                pod(json!({ "persistentVolumeClaim": { "claimName": "data" } })),
                true,
            ),
            (json!({ "spec": { "volumeClaimTemplates": [] } }), false),
            (pod(json!({ "ephemeral": template })), false),
            (pod(json!({ "emptyDir": {} })), false),
            (
                json!({ "kind": "ConfigMap", "data": { "volumeClaimTemplates": "text" } }),
                false,
            ),
            (
                json!({ "spec": { "match": { "kind": "PersistentVolumeClaim" } } }),
                false,
            ),
        ] {
            assert_eq!(contains_volume(&object), expected, "{object}");
        }
    }

    #[test]
    fn an_override_can_add_a_volume_by_value_or_by_path() {
        for (patch, expected) in [
            (
                json!({ "path": "/spec/volumeClaimTemplates/-", "value": {} }),
                true,
            ),
            (
                json!({ "path": "/volumes/-", "value": { "persistentVolumeClaim": {} } }),
                true,
            ),
            (json!({ "path": "/spec/replicas", "value": 2 }), false),
        ] {
            let spec =
                json!({ "policy": { "overrideRules": [{ "jsonPatchOverrides": [patch] }] } });
            assert_eq!(override_may_add_volume(&spec), expected, "{spec}");
        }
    }
}
