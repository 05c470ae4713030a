//! The status of a Work in KubeFleet's form, for people and for KubeFleet's tools. The hub reads only the report.
//! Pure. Times change only together with what they describe, so an unchanged result needs no write.
//!
//! Writing a status stores its Work again. So a pack has a status only while one of its objects needs attention, and
//! the conditions of the head cover the objects of all packs.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::json;
use windlass_api::conditions::{ManifestReason, Stage, Status as Is};
use windlass_api::pull::{
    BackReportedStatus, DiffDetails, DriftDetails, ManifestCondition, WorkResourceIdentifier,
};
use windlass_api::raw::RawObject;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{Condition, Time};
use windlass_objects::availability::Availability;
use windlass_objects::differences::{DiffKind, ObjectDiff};
use windlass_objects::manifest::ManifestId;
use windlass_objects::report::ManifestOutcome;
use windlass_objects::sync::State;
use windlass_plan::works::agent::order::Version;
use windlass_plan::works::agent::report::AgentReport;
use windlass_plan::works::meta::{has_details, needs_reporting};
use windlass_status::conditions::{NewCondition, find, is_true, time};
use windlass_status::defaults::EffectiveApply;

use super::sync::AgentSyncResult;
use super::work::{HubWork, HubWorkStatus};

/// The size of a Work above which its status is shortened. etcd accepts 1.5 MiB.
const MAX_BYTES: usize = 1_415_578;

/// The status for the Work with this index in the desired state. The first one gets the report.
pub(super) fn status_of(
    synced: &AgentSyncResult,
    index: usize,
    work: &HubWork,
    now: Timestamp,
) -> HubWorkStatus {
    let previous = work.status.clone().unwrap_or_default();
    let writer = WorkConditionBuilder {
        generation: work.metadata.generation,
        previous: &previous.conditions,
        now,
    };
    let version = synced.loaded.version();
    let compares =
        version.is_some_and(|it| EffectiveApply::of(Some(&it.terms.strategy)).reports_diff());
    let has_packs = version.is_some_and(Version::has_packs);
    let mut status = HubWorkStatus::default();
    match &synced.report.state {
        State::Delivered(_) => {
            let covers = |at| at == index || has_packs && index == 0;
            let mut all = build_manifest_conditions(synced, covers, work, compares, now);
            status.conditions = summarize_conditions(&all, compares, &writer);
            all.retain(|it| !has_packs || index > 0 && needs_reporting(it) && !is_only_waiting(it));
            status.manifest_conditions = all;
        }
        State::Kept(_) => {
            let why =
                "The cluster keeps a version that the hub does not know; see the binding's status";
            status.conditions = vec![incomplete_condition(compares, why, &writer)];
        }
        State::Unsupported(why) | State::Rejected(why) => {
            status.conditions = vec![incomplete_condition(compares, why, &writer)];
        }
        _ => status = previous.clone(),
    }
    if has_packs && index > 0 && status.manifest_conditions.is_empty() {
        return HubWorkStatus::default();
    }
    status.report = (index == 0).then(|| synced.report.text());
    shrink_to_size(
        status,
        MAX_BYTES.saturating_sub(work.size()),
        &synced.report,
        &writer,
    )
}

/// Whether an entry reports only a wait, as for every new CustomResourceDefinition. The head counts these.
fn is_only_waiting(entry: &ManifestCondition) -> bool {
    let waits = [
        ManifestReason::PreparingToProcess,
        ManifestReason::ManifestNotAvailableYet,
    ];
    let is_wait = |it: &Condition| waits.iter().any(|reason| it.reason == reason.as_str());
    entry.conditions.iter().any(is_wait) && !has_details(entry)
}

/// Shortens a status until it has at most `room` bytes.
fn shrink_to_size(
    mut status: HubWorkStatus,
    room: usize,
    report: &AgentReport,
    writer: &WorkConditionBuilder<'_>,
) -> HubWorkStatus {
    let size = |status: &HubWorkStatus| serde_json::to_string(status).map_or(0, |text| text.len());
    if size(&status) <= room {
        return status;
    }
    status.manifest_conditions.clear();
    if find(&status.conditions, condition_types::STATUS_TRIMMED).is_none() {
        let why = "The conditions of the objects are omitted, because the Work would be too large";
        let trimmed = writer.build(
            condition_types::STATUS_TRIMMED,
            true,
            reasons::OVERSIZED,
            why,
        );
        status.conditions.push(trimmed);
    }
    if status.report.is_some() && size(&status) > room {
        let why = "the agent's report is too large for the Work; split the placement".to_owned();
        status.report = Some(AgentReport::new(report.order, State::Unsupported(why)).text());
    }
    status
}

/// Builds the conditions of one object or Work.
struct WorkConditionBuilder<'a> {
    generation: Option<i64>,
    previous: &'a [Condition],
    now: Timestamp,
}

impl WorkConditionBuilder<'_> {
    fn build(&self, type_: &str, is_true: bool, reason: &str, message: &str) -> Condition {
        let new = NewCondition {
            type_,
            status: if is_true { Is::True } else { Is::False },
            reason,
            message: message.to_owned(),
            observed_generation: self.generation,
        };
        new.build(self.previous, self.now)
    }
}

fn incomplete_condition(compares: bool, why: &str, writer: &WorkConditionBuilder<'_>) -> Condition {
    let (stage, reason) = match compares {
        true => (
            Stage::DiffReported,
            reasons::SOME_MANIFESTS_HAVE_NOT_REPORTED_DIFF,
        ),
        false => (Stage::Applied, reasons::SOME_MANIFESTS_ARE_NOT_APPLIED),
    };
    writer.build(stage.as_str(), false, reason, why)
}

/// The conditions of a Work, from those of its objects.
fn summarize_conditions(
    all: &[ManifestCondition],
    compares: bool,
    writer: &WorkConditionBuilder<'_>,
) -> Vec<Condition> {
    let count = |stage: Stage, verb: &str| {
        let good = all
            .iter()
            .filter(|it| is_true(&it.conditions, stage.as_str()));
        let good = good.count();
        (
            good == all.len(),
            format!("Objects {verb}: {good} of {}", all.len()),
        )
    };
    let (stage, verb, reason) = match compares {
        true => (
            Stage::DiffReported,
            "compared",
            reasons::ALL_MANIFESTS_DIFF_REPORTED,
        ),
        false => (Stage::Applied, "applied", reasons::ALL_MANIFESTS_APPLIED),
    };
    let (is_done, message) = count(stage, verb);
    if !is_done {
        return vec![incomplete_condition(compares, &message, writer)];
    }
    let mut conditions = vec![writer.build(stage.as_str(), true, reason, &message)];
    if !compares {
        let (is_available, message) = count(Stage::Available, "available");
        let mut reasons = all
            .iter()
            .flat_map(|it| &it.conditions)
            .map(|it| &it.reason);
        let reason = if !is_available {
            reasons::SOME_MANIFESTS_ARE_NOT_AVAILABLE
        } else if reasons.any(|reason| reason == ManifestReason::NotTrackable.as_str()) {
            reasons::WORK_NOT_TRACKABLE
        } else {
            reasons::ALL_MANIFESTS_AVAILABLE
        };
        conditions.push(writer.build(Stage::Available.as_str(), is_available, reason, &message));
    }
    conditions
}

/// One entry per manifest of the Works whose indexes `covers` accepts, in order.
fn build_manifest_conditions(
    synced: &AgentSyncResult,
    covers: impl Fn(usize) -> bool,
    work: &HubWork,
    compares: bool,
    now: Timestamp,
) -> Vec<ManifestCondition> {
    let key = |it: &WorkResourceIdentifier| {
        [&it.group, &it.kind, &it.namespace, &it.name].map(Clone::clone)
    };
    let previous = work.status.iter().flat_map(|it| &it.manifest_conditions);
    let previous: BTreeMap<_, _> = previous.map(|it| (key(&it.identifier), it)).collect();
    let differences = synced.objects.differences.iter();
    let differences: BTreeMap<_, _> = differences.map(|it| (&it.id, it)).collect();
    let all = synced.objects.manifests.iter().zip(&synced.loaded.works);
    let own = all.filter_map(|(outcome, work)| work.is_some_and(&covers).then_some(outcome));
    let entry = |(ordinal, outcome): (i32, &ManifestOutcome)| {
        let identifier = identifier(ordinal, &outcome.id, synced);
        let old = previous.get(&key(&identifier)).copied();
        let writer = WorkConditionBuilder {
            generation: Some(outcome.generation).filter(|it| *it != 0),
            previous: old.map_or(&[], |old| &old.conditions),
            now,
        };
        let difference = differences.get(&outcome.id).copied();
        let listed = |kind| difference.filter(|it| it.kind == kind && !it.fields.is_empty());
        let now = time(now);
        ManifestCondition {
            identifier,
            conditions: match compares {
                true => vec![diff_reported_condition(outcome, difference, &writer)],
                false => applied_conditions(outcome, &writer),
            },
            drift_details: listed(DiffKind::Drift).map(|it| build_drift_details(it, old, &now)),
            diff_details: listed(DiffKind::Diff).map(|it| build_diff_details(it, old, &now)),
            back_reported_status: build_back_reported_status(outcome, old, &now)
                .filter(|_| work.reports_back()),
        }
    };
    (0..).zip(own).map(entry).collect()
}

fn identifier(ordinal: i32, id: &ManifestId, synced: &AgentSyncResult) -> WorkResourceIdentifier {
    let some = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    WorkResourceIdentifier {
        ordinal,
        group: some(&id.group),
        version: some(&id.version),
        kind: some(&id.kind),
        resource: synced
            .resources
            .get(&(id.group.clone(), id.kind.clone()))
            .cloned(),
        namespace: id.namespace.clone(),
        name: some(&id.name),
    }
}

fn applied_conditions(
    outcome: &ManifestOutcome,
    writer: &WorkConditionBuilder<'_>,
) -> Vec<Condition> {
    let applied = Stage::Applied.as_str();
    if let Some(problem) = &outcome.problem {
        return vec![writer.build(applied, false, problem.reason.as_str(), &problem.message)];
    }
    let available = outcome.available.as_ref().map(|available| {
        let (is_available, reason, message) = match available {
            Availability::Available | Availability::ScaledToZero => {
                (true, ManifestReason::Available, "The object is available")
            }
            Availability::NotTrackable => (
                true,
                ManifestReason::NotTrackable,
                "The object's availability can't be tracked",
            ),
            Availability::NotYet(why) => (false, ManifestReason::ManifestNotAvailableYet, &**why),
            Availability::Failed(why) => (false, ManifestReason::Failed, &**why),
        };
        writer.build(
            Stage::Available.as_str(),
            is_available,
            reason.as_str(),
            message,
        )
    });
    let reason = ManifestReason::Applied.as_str();
    let applied = writer.build(applied, true, reason, "The object is applied");
    std::iter::once(applied).chain(available).collect()
}

fn diff_reported_condition(
    outcome: &ManifestOutcome,
    found: Option<&ObjectDiff>,
    writer: &WorkConditionBuilder<'_>,
) -> Condition {
    let fields = found.map(|it| &it.fields).filter(|it| !it.is_empty());
    let (reason, message) = match (&outcome.problem, fields) {
        (Some(problem), _) => (
            ManifestReason::FailedToReportDiff.as_str(),
            &*problem.message,
        ),
        (None, None) => (reasons::NO_DIFF_FOUND, "The object matches its manifest"),
        (None, Some(it)) if it.is_degraded => (
            reasons::FOUND_DIFF_IN_DEGRADED_MODE,
            "The object seems to differ from its manifest",
        ),
        (None, Some(_)) => (reasons::FOUND_DIFF, "The object differs from its manifest"),
    };
    writer.build(
        Stage::DiffReported.as_str(),
        outcome.problem.is_none(),
        reason,
        message,
    )
}

/// `new`, unless it equals `old` apart from the time of its observation.
fn keep_old_if_unchanged<T: Clone + PartialEq>(
    old: Option<&T>,
    new: T,
    time: impl Fn(&mut T) -> &mut Time,
) -> T {
    let Some(mut old) = old.cloned() else {
        return new;
    };
    let mut dated = new.clone();
    *time(&mut dated) = time(&mut old).clone();
    if dated == old { old } else { new }
}

fn build_drift_details(
    found: &ObjectDiff,
    old: Option<&ManifestCondition>,
    now: &Time,
) -> DriftDetails {
    let old = old.and_then(|old| old.drift_details.as_ref());
    let new = DriftDetails {
        observation_time: now.clone(),
        observed_in_member_cluster_generation: found.generation.unwrap_or_default(),
        first_drifted_observed_time: old
            .map_or(now, |old| &old.first_drifted_observed_time)
            .clone(),
        observed_drifts: Some(found.fields.listed.clone()),
    };
    keep_old_if_unchanged(old, new, |it| &mut it.observation_time)
}

fn build_diff_details(
    found: &ObjectDiff,
    old: Option<&ManifestCondition>,
    now: &Time,
) -> DiffDetails {
    let old = old.and_then(|old| old.diff_details.as_ref());
    let new = DiffDetails {
        observation_time: now.clone(),
        observed_in_member_cluster_generation: found.generation,
        first_diffed_observed_time: old
            .map_or(now, |old| &old.first_diffed_observed_time)
            .clone(),
        observed_diffs: Some(found.fields.listed.clone()),
    };
    keep_old_if_unchanged(old, new, |it| &mut it.observation_time)
}

fn build_back_reported_status(
    outcome: &ManifestOutcome,
    old: Option<&ManifestCondition>,
    now: &Time,
) -> Option<BackReportedStatus> {
    let (id, status) = (&outcome.id, outcome.live.as_ref()?.data.get("status")?);
    let object = json!({ "apiVersion": id.api_version(), "kind": id.kind, "status": status });
    let new = BackReportedStatus {
        observed_status: Some(RawObject(object)),
        observation_time: now.clone(),
    };
    let old = old.and_then(|old| old.back_reported_status.as_ref());
    Some(keep_old_if_unchanged(old, new, |it| {
        &mut it.observation_time
    }))
}
