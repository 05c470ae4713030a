//! Determines the events to report from the old and the new status of an object.
//!
//! Only transitions cause events, never states. Steps of every normal rollout on every cluster (not reported yet, not
//! ready yet) cause none.
//!
//! | object | transition | severity, reason |
//! |---|---|---|
//! | placement | Scheduled becomes False | Warning, that of the condition |
//! | placement | Scheduled becomes True after False | Normal, that of the condition |
//! | placement | another index is rolled out (not if clusters under External have only reached the same index) | Normal, RolloutStarted |
//! | placement | Available or DiffReported becomes True, or is True for another index | Normal, that of the condition |
//! | placement | its deletion waits for something other than normal progress | Warning, that of the condition |
//! | placement | deletions are postponed, and none were before | Warning, that of the condition |
//! | placement | Failover or Rebalance is blocked, or is so for another reason | Warning, MoveBlocked |
//! | placement | a gate needs a user's action, or does so for another reason | Warning, that of the condition |
//! | placement | Paused or GatesSkipped reports another decision | Normal, that of the condition |
//! | cluster of a placement | Overridden, WorkSynchronized, Applied or DiffReported becomes False, and is not in progress | Warning, that of the condition |
//! | cluster of a placement | any of them has exceeded the timeout, whatever was reported before | Warning, Timeout |
//! | cluster of a placement | Available becomes False after it was True for the same index, or an object has failed | Warning, that of the condition |
//! | cluster of a placement | objects can't be deleted there, and there were none before | Warning, ResourceNotDeleted |
//! | member cluster | Joined becomes True | Normal, that of the condition |
//! | member cluster | Joined becomes False after True | Normal, that of the condition |
//! | member cluster | Healthy becomes False | Warning, that of the condition |
//! | member cluster | Healthy becomes True after False | Normal, that of the condition |
//! | member cluster | Serving becomes False, or True after False | Warning or Normal, that of the condition |
//! | member cluster | CredentialsValid becomes False | Warning, that of the condition |
//! | member cluster | CredentialsValid becomes True after False | Normal, that of the condition |

use std::collections::{BTreeMap, HashMap};

use windlass_api::class::{GateCondition, GateReason};
use windlass_api::conditions::{
    BindingReason, ManifestReason, Reason, Stage, Status, placement_deleting, placement_scheduled,
};
use windlass_api::member::MemberClusterStatus;
use windlass_api::moves::{MoveCondition, MoveState};
use windlass_api::placement::{
    FailedResourcePlacement, PerClusterPlacementStatus, PlacementStatus,
};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Scope;
use windlass_api::{Condition, text};

use crate::conditions::{find, status};
use crate::omissions::selected_clusters;
use crate::processing::is_timeout;

/// Maximum number of clusters with their own event for one change. The others are only counted.
pub const NAMED: usize = 10;

/// Extension: condition type of a placement. Objects stay on its clusters although the hub no longer selects
/// them.
#[must_use]
pub const fn placement_deletion_held(scope: Scope) -> &'static str {
    match scope {
        Scope::Cluster => condition_types::CLUSTER_RESOURCE_PLACEMENT_DELETION_HELD,
        Scope::Namespaced => condition_types::RESOURCE_PLACEMENT_DELETION_HELD,
    }
}

/// One event about a placement or a member cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    /// Whether somebody may have to act.
    pub is_warning: bool,
    /// The reason, one CamelCase word.
    pub reason: String,
    /// The action that was taken or has failed, one CamelCase word.
    pub action: &'static str,
    /// The event's message.
    pub note: String,
    /// The cluster of a placement that the event is about.
    pub cluster: Option<String>,
    /// Index of the snapshot that the event is about; empty if there is none.
    pub index: String,
}

impl Transition {
    /// A normal event without a cluster or an index.
    #[must_use]
    pub fn normal(reason: &str, action: &'static str, note: String) -> Self {
        Self {
            is_warning: false,
            reason: reason.to_owned(),
            action,
            note,
            cluster: None,
            index: String::new(),
        }
    }

    /// A warning without a cluster or an index.
    #[must_use]
    pub fn warning(reason: &str, action: &'static str, note: String) -> Self {
        Self {
            is_warning: true,
            ..Self::normal(reason, action, note)
        }
    }
}

/// The event with the reason and message of a condition.
pub(crate) fn to_event(
    condition: &Condition,
    is_warning: bool,
    action: &'static str,
) -> Transition {
    Transition {
        is_warning,
        ..Transition::normal(&condition.reason, action, condition.message.clone())
    }
}

/// The events after a change of a placement. Without an old status, all current states are new.
#[must_use]
pub fn of_placement(
    scope: Scope,
    old: Option<&PlacementStatus>,
    new: &PlacementStatus,
) -> Vec<Transition> {
    let empty = PlacementStatus::default();
    let old = old.unwrap_or(&empty);
    let mut events = Vec::new();
    events.extend(scheduling_event(scope, old, new));
    events.extend(rollout_started_event(scope, old, new));
    events.extend(cluster_failure_events(old, new));
    events.extend(stuck_leftovers_event(old, new));
    events.extend(rollout_completed_event(scope, old, new));
    events.extend(deletion_event(scope, old, new));
    events.extend(deletion_held_event(scope, old, new));
    events.extend(blocked_moves(Some(old), new).map(|condition| Transition {
        index: format!("{}/{}", condition.type_, condition.reason),
        ..Transition::warning(reasons::MOVE_BLOCKED, "Move", condition.message.clone())
    }));
    events.extend(new_gate_problems(Some(old), new).map(|it| to_event(it, true, "Gate")));
    events.extend(new_user_decisions(old, new).map(|it| to_event(it, false, "Decide")));
    events
}

/// The gates that newly need a user's action. A failed run has its own events.
pub fn new_gate_problems<'a>(
    old: Option<&'a PlacementStatus>,
    new: &'a PlacementStatus,
) -> impl Iterator<Item = &'a Condition> {
    use GateReason::{DependencyNotReady, Paused, VersionNotRolledOut, WindowClosed};
    let expected = [
        DependencyNotReady,
        Paused,
        VersionNotRolledOut,
        WindowClosed,
    ];
    conditions_of(new).iter().filter(move |condition| {
        let before = find(old.map(conditions_of).unwrap_or_default(), &condition.type_);
        GateCondition::parse(&condition.type_).is_some()
            && status(condition) == Status::False
            && GateReason::parse(&condition.reason).is_some_and(|it| !expected.contains(&it))
            && before.is_none_or(|was| was.reason != condition.reason)
    })
}

/// The conditions that report a new decision of a user.
fn new_user_decisions<'a>(
    old: &'a PlacementStatus,
    new: &'a PlacementStatus,
) -> impl Iterator<Item = &'a Condition> {
    [condition_types::PAUSED, condition_types::GATES_SKIPPED]
        .into_iter()
        .filter_map(|type_| {
            let before = find(conditions_of(old), type_).map(|it| &it.message);
            find(conditions_of(new), type_).filter(|now| before != Some(&now.message))
        })
}

/// The conditions about moves that have become False, or are False for another reason.
pub fn blocked_moves<'a>(
    old: Option<&'a PlacementStatus>,
    new: &'a PlacementStatus,
) -> impl Iterator<Item = &'a Condition> {
    conditions_of(new).iter().filter(move |condition| {
        let is_known =
            |was: &Condition| status(was) == Status::False && was.reason == condition.reason;
        // With these reasons, the condition is False only because nothing serves yet.
        let goes_on = [MoveState::Waiting, MoveState::Moving, MoveState::FailedOver];
        MoveCondition::parse(&condition.type_).is_some()
            && goes_on.iter().all(|it| it.as_str() != condition.reason)
            && status(condition) == Status::False
            && !find(old.map(conditions_of).unwrap_or_default(), &condition.type_)
                .is_some_and(is_known)
    })
}

/// The events after a change of a member cluster. Without an old status, all current states are new.
#[must_use]
pub fn of_member(old: Option<&MemberClusterStatus>, new: &MemberClusterStatus) -> Vec<Transition> {
    let before = old.and_then(|status| status.conditions.as_deref());
    let before = before.unwrap_or_default();
    let after = new.conditions.as_deref().unwrap_or_default();
    let changed = |type_: &str| {
        let condition = find(after, type_)?;
        let was = find(before, type_).map(status);
        (was != Some(status(condition))).then_some((was, status(condition), condition))
    };
    let mut events = Vec::new();
    for (type_, action) in [
        (condition_types::CREDENTIALS_VALID, "Authenticate"),
        (condition_types::JOINED, "Join"),
        (condition_types::HEALTHY, "Probe"),
        (condition_types::SERVING, "Probe"),
        (condition_types::CLAIMED, "Claim"),
    ] {
        let Some((was, is, condition)) = changed(type_) else {
            continue;
        };
        let is_joined = type_ == condition_types::JOINED;
        let (is_warning, action) = match (was, is) {
            (_, Status::True) if is_joined => (false, action),
            (Some(Status::True), Status::False) if is_joined => (false, "Leave"),
            (_, Status::False) if !is_joined => (true, action),
            (Some(Status::False), Status::True) => (false, action),
            _ => continue,
        };
        events.push(to_event(condition, is_warning, action));
    }
    events
}

fn conditions_of(status: &PlacementStatus) -> &[Condition] {
    status.conditions.as_deref().unwrap_or_default()
}

fn observed_index(status: &PlacementStatus) -> &str {
    status
        .observed_resource_index
        .as_deref()
        .unwrap_or_default()
}

fn condition_status(list: &[Condition], type_: &str) -> Option<Status> {
    find(list, type_).map(status)
}

fn scheduling_event(
    scope: Scope,
    old: &PlacementStatus,
    new: &PlacementStatus,
) -> Option<Transition> {
    let was = condition_status(conditions_of(old), placement_scheduled(scope));
    let condition = find(conditions_of(new), placement_scheduled(scope))?;
    match (was, status(condition)) {
        (Some(Status::False), Status::False) => None,
        (_, Status::False) => Some(to_event(condition, true, "Schedule")),
        (Some(Status::False), Status::True) => Some(to_event(condition, false, "Schedule")),
        _ => None,
    }
}

fn rollout_started_event(
    scope: Scope,
    old: &PlacementStatus,
    new: &PlacementStatus,
) -> Option<Transition> {
    let (was, is) = (observed_index(old), observed_index(new));
    // Under External, clusters have only reached the same index, so no rollout starts.
    let agreed = find(
        conditions_of(old),
        Stage::RolloutStarted.placement_type(scope),
    )
    .is_some_and(|condition| {
        condition.reason == Reason::RolloutControlledByExternalController.as_str()
    });
    if is.is_empty() || is == was || (was.is_empty() && agreed) {
        return None;
    }
    let clusters = text::count(selected_clusters(new), "cluster");
    let note = format!("Rolling out version {is} to {clusters}");
    Some(Transition {
        index: is.to_owned(),
        ..Transition::normal(Reason::RolloutStarted.as_str(), "RollOut", note)
    })
}

fn rollout_completed_event(
    scope: Scope,
    old: &PlacementStatus,
    new: &PlacementStatus,
) -> Option<Transition> {
    let is = observed_index(new);
    [
        (Stage::Available, "Available"),
        (Stage::DiffReported, "Differences are reported"),
    ]
    .into_iter()
    .find_map(|(stage, what)| {
        let condition = find(conditions_of(new), stage.placement_type(scope))?;
        let was_true =
            condition_status(conditions_of(old), stage.placement_type(scope)) == Some(Status::True);
        if status(condition) != Status::True
            || is.is_empty()
            || (was_true && observed_index(old) == is)
        {
            return None;
        }
        let clusters = text::count(selected_clusters(new), "cluster");
        let note = format!("{what}: version {is}, on {clusters}");
        Some(Transition {
            note,
            index: is.to_owned(),
            ..to_event(condition, false, "RollOut")
        })
    })
}

fn deletion_event(
    scope: Scope,
    old: &PlacementStatus,
    new: &PlacementStatus,
) -> Option<Transition> {
    let condition = find(conditions_of(new), placement_deleting(scope))?;
    let was = find(conditions_of(old), placement_deleting(scope))
        .map(|condition| condition.reason.as_str());
    let is_new = condition.reason != reasons::REMOVING && was != Some(&condition.reason);
    is_new.then(|| to_event(condition, true, "Delete"))
}

fn deletion_held_event(
    scope: Scope,
    old: &PlacementStatus,
    new: &PlacementStatus,
) -> Option<Transition> {
    let type_ = placement_deletion_held(scope);
    let condition = find(conditions_of(new), type_)?;
    let is_new = find(conditions_of(old), type_).is_none_or(|was| was.reason != condition.reason);
    is_new.then(|| to_event(condition, true, "Delete"))
}

fn cluster_entries(
    status: &PlacementStatus,
) -> impl Iterator<Item = (&str, &PerClusterPlacementStatus)> {
    let entries = status.placement_statuses.iter().flatten();
    entries.filter_map(|entry| Some((entry.cluster_name.as_deref()?, entry)))
}

/// New failures, by condition. Each cluster appears once, because a failed stage affects the later ones.
fn cluster_failure_events(old: &PlacementStatus, new: &PlacementStatus) -> Vec<Transition> {
    let before: HashMap<&str, &PerClusterPlacementStatus> = cluster_entries(old).collect();
    let mut failures: BTreeMap<Stage, BTreeMap<&str, (&PerClusterPlacementStatus, &Condition)>> =
        BTreeMap::new();
    for (cluster, entry) in cluster_entries(new) {
        let is = failing_entry(entry);
        let was = before.get(cluster).and_then(|entry| failing_entry(entry));
        let Some((stage, condition)) =
            is.or_else(|| lost_availability(before.get(cluster).copied(), entry))
        else {
            continue;
        };
        let is_known = |(known, before): (Stage, &Condition)| {
            known == stage && (is_timeout(before) || !is_timeout(condition))
        };
        if !was.is_some_and(is_known) {
            let of_stage = failures.entry(stage).or_default();
            of_stage.insert(cluster, (entry, condition));
        }
    }
    let mut events = Vec::new();
    for (stage, clusters) in failures {
        let mut named: Vec<_> = clusters.iter().collect();
        named.sort_by_cached_key(|(cluster, _)| text::natural(cluster));
        for (cluster, (entry, condition)) in named.into_iter().take(NAMED) {
            let index = entry.observed_resource_index.as_deref().unwrap_or_default();
            events.push(Transition {
                note: format!(
                    "{stage} is False on cluster {cluster}: {}",
                    condition.message
                ),
                cluster: Some((*cluster).to_owned()),
                index: index.to_owned(),
                ..to_event(condition, true, event_action(stage))
            });
        }
        if let (Some(more), Some((_, condition))) = (
            clusters.len().checked_sub(NAMED).filter(|more| *more > 0),
            clusters.values().next(),
        ) {
            events.push(Transition {
                note: format!("{stage} is False on {}", text::count(more, "more cluster")),
                index: observed_index(new).to_owned(),
                ..to_event(condition, true, event_action(stage))
            });
        }
    }
    events
}

/// Objects that are newly stuck, for the first such cluster.
fn stuck_leftovers_event(old: &PlacementStatus, new: &PlacementStatus) -> Option<Transition> {
    let of = |entry: &PerClusterPlacementStatus| entry.leftover_placements.iter().flatten().count();
    let before: HashMap<&str, usize> = cluster_entries(old)
        .map(|(name, entry)| (name, of(entry)))
        .collect();
    let clusters = cluster_entries(new)
        .filter(|(name, entry)| of(entry) > 0 && before.get(name).is_none_or(|n| *n == 0));
    let clusters: Vec<_> = clusters.collect();
    let (cluster, entry) = *clusters
        .iter()
        .min_by_key(|(name, _)| text::natural(name))?;
    let first = entry.leftover_placements.iter().flatten().next()?;
    let more = match clusters.len() - 1 {
        0 => String::new(),
        more => format!("; the same on {}", text::count(more, "more cluster")),
    };
    Some(Transition {
        is_warning: true,
        reason: reasons::RESOURCE_NOT_DELETED.to_owned(),
        action: "Delete",
        note: format!(
            "{} could not be deleted from cluster {cluster}: {}{more}",
            text::count(of(entry), "object"),
            first.message
        ),
        cluster: Some(cluster.to_owned()),
        index: entry.observed_resource_index.clone().unwrap_or_default(),
    })
}

fn event_action(stage: Stage) -> &'static str {
    match stage {
        Stage::RolloutStarted => "RollOut",
        Stage::Overridden => "Override",
        Stage::WorkSynchronized => "Synchronize",
        Stage::Applied => "Apply",
        Stage::Available => "CheckAvailability",
        Stage::DiffReported => "ReportDiff",
    }
}

/// The first failed stage of a cluster, in the order of the stages, from its conditions and the objects with
/// problems. A stage in progress has not failed.
#[must_use]
pub fn failing<'a>(
    list: &'a [Condition],
    objects: &[FailedResourcePlacement],
) -> Option<(Stage, &'a Condition)> {
    [
        Stage::Overridden,
        Stage::WorkSynchronized,
        Stage::Applied,
        Stage::Available,
        Stage::DiffReported,
    ]
    .into_iter()
    .find_map(|stage| {
        let condition = find(list, stage.as_str())?;
        (status(condition) == Status::False && has_failed(stage, condition, objects))
            .then_some((stage, condition))
    })
}

fn has_failed(stage: Stage, condition: &Condition, objects: &[FailedResourcePlacement]) -> bool {
    let reason = BindingReason::parse(&condition.reason);
    match stage {
        Stage::Available => {
            reason != Some(BindingReason::NotAllWorkAreAvailable)
                || objects.iter().any(|object| {
                    object.condition.reason != ManifestReason::ManifestNotAvailableYet.as_str()
                })
        }
        _ => !matches!(
            reason,
            Some(BindingReason::ApplyInProgress | BindingReason::DiffReportInProgress)
        ),
    }
}

/// As [`failing`], for the entry of a cluster.
#[must_use]
pub fn failing_entry(entry: &PerClusterPlacementStatus) -> Option<(Stage, &Condition)> {
    failing(
        entry.conditions.as_deref().unwrap_or_default(),
        entry.failed_placements.as_deref().unwrap_or_default(),
    )
}

/// Detects a cluster that became unavailable although nothing was rolled out.
fn lost_availability<'a>(
    old: Option<&PerClusterPlacementStatus>,
    new: &'a PerClusterPlacementStatus,
) -> Option<(Stage, &'a Condition)> {
    let old = old?;
    let was = old.conditions.as_deref().unwrap_or_default();
    let is = find(
        new.conditions.as_deref().unwrap_or_default(),
        Stage::Available.as_str(),
    )?;
    let lost = condition_status(was, Stage::Available.as_str()) == Some(Status::True)
        && status(is) == Status::False
        && old.observed_resource_index == new.observed_resource_index;
    lost.then_some((Stage::Available, is))
}
