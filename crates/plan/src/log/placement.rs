//! The facts of a placement, its snapshots and its moves.

use std::collections::BTreeSet;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube_core::ResourceExt;
use windlass_api::conditions::{Stage, Status};
use windlass_api::decisions::{
    SKIP_ENDED, SKIP_LATEST, SkippableGate, is_pausing_value, rollback_reason,
};
use windlass_api::log::LogAction;
use windlass_api::moves::MoveReason;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::{Placement, Scope, SnapshotMeta};
use windlass_api::version::VersionName;
use windlass_api::{labels, text};
use windlass_status::conditions;

use super::fact::{Fact, GuardRail, Novelty, Sighting, annotation, created, digest};
use crate::move_plan::{Phase, Step};
use crate::planner::rollback::{rollback_in_force, rollback_target_of};
use crate::snapshots::index_of;

/// The number of clusters that an entry names.
const NAMED: usize = 3;

/// The decisions about a placement, how far its rolling update is, or its deletion.
///
/// `reported` is the index of the rollback that the status is about. An annotation may already name the next one.
#[must_use]
pub fn facts(placement: &Placement, reported: Option<u64>, seen: Sighting) -> Vec<Fact> {
    let of = &placement.metadata;
    if let Some(time) = &of.deletion_timestamp {
        let deleted = Fact::event(of, LogAction::Deleted, "", time.0);
        let deleted = deleted.by("", GuardRail::Decisions, time.0);
        return vec![deleted.saying("Deleted the placement")];
    }
    let skips = SkippableGate::ALL.map(|gate| skip(of, gate, seen));
    let all = [pause(placement, seen), arrival(placement, reported, seen)];
    skips.into_iter().chain(all).flatten().collect()
}

/// A tool that has dropped the annotations decides nothing, because the hub puts them back.
fn pause(placement: &Placement, seen: Sighting) -> Option<Fact> {
    let of = &placement.metadata;
    let is_paused = is_pausing_value(of.annotations.as_ref()?.get(keys::PAUSE)?);
    let [user, reason, target] =
        [keys::PAUSE_BY, keys::PAUSE_REASON, keys::ROLLBACK_TO].map(|key| annotation(of, key));
    let index = rollback_target_of(placement).map(|it| it.index);
    let (action, message) = match index {
        Some(index) => (
            LogAction::RolledBack,
            format!("Paused the placement, and rolled back to version {index}"),
        ),
        None if is_paused => (LogAction::Paused, "Paused the placement".to_owned()),
        None => (LogAction::Resumed, "Resumed the placement".to_owned()),
    };
    let (value, novelty) = match is_paused {
        true => (digest(&[user, reason, target]), Novelty::Always),
        // A manifest may have `pause: "false"` from the start.
        false if user.is_empty() => (digest(&[]), Novelty::IfKnown),
        false => (digest(&[]), Novelty::Always),
    };
    // `windlass resume` removes the target. If it is still there, the name is that of the earlier rollback.
    let user = if is_paused || target.is_empty() {
        user
    } else {
        ""
    };
    // The reason of a rollback starts with what the message already says. A resume by hand leaves the pause's reason.
    let rest = index.and_then(|index| reason.strip_prefix(&rollback_reason(index)));
    let reason = match rest {
        _ if !is_paused && user.is_empty() => "",
        Some("") => "",
        _ => rest.and_then(|it| it.strip_prefix(": ")).unwrap_or(reason),
    };
    let fact = Fact::state(of, action, "pause", value, seen).counting(novelty);
    let fact = fact.by(user, GuardRail::Decisions, seen.earliest(of));
    Some(fact.saying(&message).because(reason).about(index))
}

fn skip(of: &ObjectMeta, gate: SkippableGate, seen: Sighting) -> Option<Fact> {
    let version = Some(annotation(of, gate.skip_annotation())).filter(|it| !it.is_empty())?;
    let (user, name) = (
        annotation(of, gate.skipped_by_annotation()),
        gate.display_name(),
    );
    let novelty = match version {
        SKIP_LATEST => Novelty::Always,
        SKIP_ENDED => Novelty::IfUnknown,
        _ => Novelty::Continues(digest(&[SKIP_LATEST, user])),
    };
    let fact = Fact::state(of, LogAction::Skipped, name, digest(&[version, user]), seen);
    let fact = fact.by(user, GuardRail::Decisions, seen.earliest(of));
    let message = format!("Skipped the {name} for one version");
    Some(fact.counting(novelty).saying(&message))
}

/// The end of a rolling update, or of its rollback.
fn arrival(placement: &Placement, reported: Option<u64>, seen: Sighting) -> Option<Fact> {
    let (of, status) = (&placement.metadata, placement.status.as_ref()?);
    let all = status.conditions.as_deref()?;
    let current =
        |type_| conditions::find(all, type_).filter(|it| it.observed_generation == of.generation);
    if placement.uses_runs() {
        return None;
    }
    let (index, done, have) = match rollback_in_force(placement) {
        Some(target) => {
            let back = current(condition_types::ROLLBACK_COMPLETE);
            (
                reported.filter(|it| *it == target.index)?,
                back?,
                "are back on",
            )
        }
        None => {
            // Without this condition, no cluster is selected, or the placement only reports differences.
            current(Stage::Available.placement_type(Scope::of(placement)))?;
            let index = status.observed_resource_index.as_ref()?.parse().ok()?;
            (index, current(condition_types::READY)?, "have")
        }
    };
    let value = |which: &str| {
        let uid = of.uid.as_deref().unwrap_or_default();
        digest(&[uid, &format!("{which} {have} {index}")])
    };
    let (which, novelty) = match conditions::status(done) == Status::True {
        true => ("All", Novelty::Always),
        false if done.reason != reasons::READY_WHERE_REACHABLE => return None,
        false => ("All reachable", Novelty::PartOf(value("All"))),
    };
    let fact = Fact::state(of, LogAction::Reached, "reached", value(which), seen);
    let message = format!("{which} clusters {have} version {index}");
    Some(fact.counting(novelty).saying(&message).about(Some(index)))
}

/// The version that a master snapshot is.
#[must_use]
pub fn of_snapshot(snapshot: &SnapshotMeta) -> Option<Fact> {
    let (of, index) = (&snapshot.metadata, index_of(snapshot)?);
    if snapshot.annotations().contains_key(labels::SUBINDEX) {
        return None;
    }
    let (time, user) = (created(of), annotation(of, keys::PLACED_BY));
    let fact = Fact::event(of, LogAction::Placed, "", time).by(user, GuardRail::Decisions, time);
    let mut fact = fact.saying(&format!("Placed version {index}"));
    let name = VersionName::from_annotations(snapshot.annotations());
    fact.entry.version = Some(name).filter(|it| *it != VersionName::default());
    Some(fact.about(Some(index)))
}

/// The entry for data that clusters have begun to report as left.
#[must_use]
pub fn of_left_data(objects: &str, time: Timestamp) -> Fact {
    let message = format!("Left data: {objects}");
    let id = format!("{time} {message}");
    Fact::event(&ObjectMeta::default(), LogAction::DataLeft, &id, time).saying(&message)
}

/// One fact for all steps of the same kind. Nothing stores these steps, so only their time identifies them.
#[must_use]
pub fn of_moves(steps: &[Step], time: Timestamp) -> Vec<Fact> {
    let mut kinds = Vec::new();
    for step in steps {
        if !kinds.contains(&(step.reason, step.phase)) {
            kinds.push((step.reason, step.phase));
        }
    }
    let fact = |(reason, phase)| {
        let steps = steps
            .iter()
            .filter(|it| (it.reason, it.phase) == (reason, phase));
        let from = BTreeSet::from_iter(steps.clone().map(|it| &it.from));
        let to = BTreeSet::from_iter(steps.filter_map(|it| it.to.as_ref()));
        let what = match reason {
            MoveReason::Failover => "a failover",
            MoveReason::Return => "a return",
            MoveReason::Rebalance => "a rebalance",
            _ => "a move",
        };
        let did = match phase {
            Phase::Started => "Started",
            Phase::Finished => "Finished",
            Phase::Cancelled => "Cancelled",
        };
        let mut message = format!("{did} {what} from {}", text::some_of(from, NAMED));
        if !to.is_empty() {
            message += &format!(" to {}", text::some_of(to, NAMED));
        }
        let id = format!("{time} {message}");
        Fact::event(&ObjectMeta::default(), LogAction::Moved, &id, time).saying(&message)
    };
    kinds.into_iter().map(fact).collect()
}
