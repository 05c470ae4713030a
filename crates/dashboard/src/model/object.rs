//! The objects of a placement on one cluster. Nothing here contains a value of a Secret.

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{ManifestReason, Stage};
use windlass_api::member::MemberCluster;
use windlass_api::placement::{FailedResourcePlacement, PatchDetail, ResourceIdentifier};
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, text};
use windlass_member::diff::between;
use windlass_objects::differences::{REDACTED, redact};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::identifier::id_of;
use windlass_preview::comparison::Compared;
use windlass_status::conditions::is_true;
use windlass_status::freshness::lag;
use windlass_views::manifest::versions;
use windlass_views::overview::unhealthy_condition;
use windlass_views::tone::{Badge, Tone};

use super::versions::{LONGEST_TEXT, format_unified_diff};

/// A version of a placement on a cluster.
pub(crate) struct DeployedVersion {
    pub placement: ObjectKey,
    pub cluster: String,
    pub version: u64,
    /// Why the cluster's report may be outdated, or what the cluster waits for.
    pub note: Option<String>,
}

impl DeployedVersion {
    pub(crate) fn of(
        placement: &Placement,
        binding: &Binding,
        cluster: Option<&MemberCluster>,
        version: u64,
    ) -> Self {
        let silence = cluster.and_then(unhealthy_condition).map(|condition| {
            format!(
                "The cluster is not healthy, so this is its last report. {}",
                condition.message
            )
        });
        let mut conditions = current_status(binding)
            .into_iter()
            .flat_map(|status| status.conditions.iter().flatten());
        let open = conditions.find(|condition| {
            Stage::parse(&condition.type_).is_some() && condition.status != "True"
        });
        Self {
            placement: ObjectKey::of(placement),
            cluster: binding.spec.target_cluster.clone(),
            version,
            note: silence.or_else(|| open.map(|condition| condition.message.clone())),
        }
    }
}

/// The binding's status, unless it is about an earlier version.
pub(crate) fn current_status(binding: &Binding) -> Option<&BindingStatus> {
    binding.status.as_ref().filter(|_| lag(binding) == 0)
}

/// What a cluster reports about an object.
#[derive(Clone)]
pub(crate) struct ObjectStatusRow {
    pub id: ManifestId,
    pub state: Badge,
    pub message: String,
}

pub(crate) const LEFT_OVER: Badge = Badge(Tone::Waiting, "Not deleted yet");

pub(crate) fn failure_badge(object: &FailedResourcePlacement) -> Badge {
    match ManifestReason::parse(&object.condition.reason) {
        Some(ManifestReason::ManifestNotAvailableYet) => Badge(Tone::Busy, "Not available yet"),
        Some(ManifestReason::PreparingToProcess) => Badge(Tone::Busy, "Not applied yet"),
        _ => Badge(Tone::Bad, "Failed"),
    }
}

/// The objects that a status mentions. A failure replaces other reports about the same object.
fn reported_objects(status: &BindingStatus) -> HashMap<ManifestId, ObjectStatusRow> {
    let report = |id: &ResourceIdentifier, state, message: &str| {
        let (id, message) = (id_of(id), message.to_owned());
        (id.any_version(), ObjectStatusRow { id, state, message })
    };
    let diffed = status.diffed_placements.iter().flatten();
    let drifted = status.drifted_placements.iter().flatten();
    let failed = status.failed_placements.iter().flatten();
    let left = status.leftover_placements.iter().flatten();
    diffed
        .map(|of| report(&of.identifier, Badge(Tone::Unknown, "Differs"), ""))
        .chain(drifted.map(|of| report(&of.identifier, Badge(Tone::Unknown, "Drifted"), "")))
        .chain(failed.map(|of| report(&of.identifier, failure_badge(of), &of.condition.message)))
        .chain(left.map(|of| report(&of.identifier, LEFT_OVER, &of.message)))
        .collect()
}

/// Lists a placement's objects on a cluster. Objects with problems come first.
pub(crate) fn object_rows(
    manifests: &[Arc<Manifest>],
    binding: &Binding,
    search: &str,
) -> Vec<ObjectStatusRow> {
    let status = current_status(binding);
    let mut reported = status.map(reported_objects).unwrap_or_default();
    let conditions = status.and_then(|status| status.conditions.as_deref());
    let state = match is_true(conditions.unwrap_or_default(), Stage::Available.as_str()) {
        true => Badge(Tone::Good, "Available"),
        false => Badge(Tone::Waiting, "No problem reported"),
    };
    let report = |manifest: &Arc<Manifest>| {
        let found = reported.remove(&manifest.id.any_version());
        found.unwrap_or_else(|| ObjectStatusRow {
            id: manifest.id.clone(),
            state,
            message: String::new(),
        })
    };
    let mut all: Vec<ObjectStatusRow> = manifests.iter().map(report).collect();
    all.extend(
        reported
            .into_values()
            .filter(|report| report.state == LEFT_OVER),
    );
    all.retain(|report| report.id.to_string().to_lowercase().contains(search));
    all.sort_by_cached_key(|report| {
        let id = &report.id;
        let namespace = id.namespace.as_deref().map(text::natural);
        let kind = (id.group.clone(), id.version.clone(), id.kind.clone());
        (
            report.state == state,
            report.state.0,
            kind,
            namespace,
            text::natural(&id.name),
        )
    });
    all
}

pub(crate) struct ObjectDetailView {
    pub report: Option<ObjectStatusRow>,
    pub id: ManifestId,
    /// The desired object, as YAML.
    pub desired: String,
    pub actual: LiveObjectView,
    /// Why the comparison is incomplete.
    pub warnings: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum LiveObjectView {
    /// The cluster's version as YAML, and the diff from it to the desired one. The diff is empty if they are equal.
    Read {
        yaml: String,
        diff: String,
    },
    Missing,
    /// The cluster was not queried. The binding's status lists these differences.
    Reported(Vec<PatchDetail>),
}

pub(crate) fn object_view(
    manifest: &Arc<Manifest>,
    binding: &Binding,
    compared: Compared,
) -> ObjectDetailView {
    let id = &manifest.id;
    let cut = |mut yaml: String| {
        text::cut_counted(&mut yaml, LONGEST_TEXT);
        yaml
    };
    let answer = compared.objects.into_iter().next().unwrap_or_default();
    let actual = match (&answer.member, &answer.hub) {
        (Some(member), Some(hub)) => {
            let [before, after] = versions(id, member, hub);
            let diff = if between(id, hub, member).is_empty() {
                String::new()
            } else {
                format_unified_diff(&before, &after)
            };
            let [yaml, _] = versions(id, member, &Value::Null);
            LiveObjectView::Read {
                yaml: cut(yaml),
                diff,
            }
        }
        (None, Some(_)) => LiveObjectView::Missing,
        (_, None) => {
            let own = compared
                .reported
                .into_iter()
                .filter(|(other, _)| other.any_version() == id.any_version());
            let mut fields: Vec<PatchDetail> = own.flat_map(|(_, fields)| fields).collect();
            // Redact again, because another agent may have written the status.
            for field in &mut fields {
                redact(&id.group, &id.kind, field);
                redact_inner_secret(&manifest.object, field);
            }
            LiveObjectView::Reported(fields)
        }
    };
    let [desired, _] = versions(id, &manifest.object, &Value::Null);
    let reports = object_rows(std::slice::from_ref(manifest), binding, "");
    ObjectDetailView {
        report: reports.into_iter().find(|report| report.state != LEFT_OVER),
        id: id.clone(),
        desired: cut(desired),
        actual,
        warnings: [compared.error, answer.problem, answer.warning]
            .into_iter()
            .flatten()
            .collect(),
    }
}

/// Hides the values of a difference that is inside an embedded Secret, or may contain one.
fn redact_inner_secret(object: &Value, field: &mut PatchDetail) {
    let parents = field.path.match_indices('/').skip(1);
    let is_inside = parents
        .filter_map(|(end, _)| object.pointer(field.path.get(..end)?))
        .any(|parent| parent["kind"] == "Secret" && parent["apiVersion"] == "v1");
    for value in field
        .value_in_hub
        .iter_mut()
        .chain(&mut field.value_in_member)
    {
        // A status prints a map as Go does, with sorted keys, and may cut it before its kind.
        if is_inside || value.contains("map[apiVersion:v1 ") {
            REDACTED.clone_into(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_member::preview::ObjectPreview;

    use super::*;

    #[test]
    fn reported_difference_redacts_embedded_secrets() {
        let secret = |value: &str| json!({ "apiVersion": "v1", "kind": "Secret", "data": { "key": value, "long": "x".repeat(300) } });
        let wrapper = |all: &[Value], size: u8| {
            json!({ "apiVersion": "example.com/v1", "kind": "Wrapper", "metadata": { "name": "w" },
                "spec": { "all": all, "size": size } })
        };
        let manifest = Arc::new(Manifest::of_snapshot(wrapper(&[secret("hunter2")], 1)));
        for (member, expected) in [
            (wrapper(&[secret("hunter3")], 1), REDACTED),
            (wrapper(&[], 1), REDACTED),
            (
                wrapper(&[secret("hunter2"), secret("hunter3")], 1),
                REDACTED,
            ),
            (wrapper(&[secret("hunter2")], 7), "Some(\"7\")"),
        ] {
            let fields = between(&manifest.id, &manifest.object, &member).listed;
            let compared = Compared {
                reported: vec![(manifest.id.clone(), fields)],
                ..Compared::default()
            };
            let shown = format!(
                "{:?}",
                object_view(&manifest, &Binding::default(), compared).actual
            );
            assert!(
                shown.contains(expected) && !shown.contains("hunter"),
                "{shown}"
            );
        }
    }

    #[test]
    fn secret_values_are_masked_in_desired_and_actual() {
        let secret = |value: &str| {
            json!({ "apiVersion": "v1", "kind": "Secret", "data": { "key": value },
                "metadata": { "name": "s", "annotations": { "copy": value } } })
        };
        let manifest = Arc::new(Manifest::of_snapshot(secret("hunter2")));
        let asked = |member: Option<&str>| ObjectPreview {
            hub: Some(secret("hunter2")),
            member: member.map(secret),
            ..ObjectPreview::default()
        };
        let field = PatchDetail {
            path: "/data/key".into(),
            value_in_member: Some("hunter3".into()),
            value_in_hub: None,
        };
        for (objects, expected) in [
            (vec![asked(Some("hunter3"))], "*** (before)"),
            (vec![asked(Some("hunter2"))], "diff: \"\""),
            (vec![asked(None)], "Missing"),
            (vec![], "redacted"),
        ] {
            let reported = vec![(manifest.id.clone(), vec![field.clone()])];
            let mut compared = Compared::default();
            (compared.objects, compared.reported) = (objects, reported);
            let object = object_view(&manifest, &Binding::default(), compared);
            let all = format!("{} {:?}", object.desired, object.actual);
            assert!(all.contains(expected) && !all.contains("hunter"), "{all}");
        }
    }
}
