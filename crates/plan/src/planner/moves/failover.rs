//! Decides which unhealthy copies have failed over, and adds their replacements.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::health::Cause;
use windlass_api::moves::{MoveReason, MoveState, Replacement};
use windlass_api::snapshot::ClusterDecision;
use windlass_api::text;
use windlass_gates::Failover;
use windlass_scheduler::Schedule;
use windlass_status::duration;

use super::additions::{NAMED, NewCopy, add_new_copy, find_candidate_clusters, reselect_original};
use super::attempts::{max_copies, replacement_failure_message};
use super::scheduled_copy::{ClusterCopy, ScheduledCopy};
use super::timers::{FailoverTiming, failover_limit_message, failover_timing};
use super::volumes::{UNREAD, detect_volumes};
use super::{MoveDecisions, sharing};
use crate::move_plan::Phase;
use crate::planner::context::PlanContext;
use crate::planner::replicas;
use crate::planner::scheduled_copies::is_pick_n;

/// A scheduled copy in which no binding can do the work.
pub(super) struct ReplacementRequest {
    scheduled_copy: usize,
    /// The copy that did it last.
    source: usize,
    /// Whether that copy's cluster has been unhealthy for long enough to fail over. This can happen during an eviction.
    is_lost: bool,
    record: Replacement,
    /// The replacements that don't work, with the reason.
    failed: BTreeMap<String, String>,
}

/// Marks the lost bindings of a scheduled copy whose work another binding can do. Otherwise returns what the scheduled
/// copy needs.
pub(super) fn handle_lost_copies(
    context: &PlanContext<'_>,
    at: usize,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> Option<ReplacementRequest> {
    let mut lost = BTreeSet::new();
    if let Some(settings) = context.failover_settings() {
        for copy in scheduled_copy
            .copies
            .iter()
            .filter(|copy| !copy.can_be_tried())
        {
            if is_lost(context, settings, copy, moves) {
                lost.insert(copy.name);
            }
        }
    }
    let failed = scheduled_copy.copies.iter().filter_map(|it| {
        Some((
            it.name.to_owned(),
            replacement_failure_message(context, &lost, it, moves)?,
        ))
    });
    let failed = BTreeMap::from_iter(failed);
    if fail_over_to_existing_copy(context, scheduled_copy, &lost, &failed, moves) {
        return None;
    }
    let copies = scheduled_copy.copies.iter().enumerate();
    // The lost cluster may have left the fleet since.
    let have_all_failed = failed.len() == scheduled_copy.copies.len();
    let wanted =
        copies.filter(|(_, it)| have_all_failed || it.is_evicting() || lost.contains(it.name));
    let (source, copy) = wanted.max_by_key(|(_, it)| {
        (
            it.is_evicting(),
            it.record.is_in_service(),
            it.record.failed_over,
        )
    })?;
    let mut record = Replacement::new(MoveReason::Eviction);
    if !copy.is_evicting() {
        record.reason = MoveReason::Failover;
        let known: Option<Vec<bool>> = scheduled_copy
            .copies
            .iter()
            .map(|it| detect_volumes(context, it, moves))
            .collect();
        let Some(known) = known else {
            moves.report_failover(
                MoveState::Waiting,
                format!("{}, but {UNREAD}", unhealthy_cluster_message(copy)),
            );
            return None;
        };
        record.has_volumes = known.contains(&true);
    }
    if record.has_volumes
        && !context
            .failover_settings()
            .is_some_and(|it| it.allows_volumes)
    {
        let sentence = format!(
            "{}, but the app has persistent volumes, and their data can't move. To start it elsewhere without the \
             data, set spec.failover.allowVolumes in its PlacementClass",
            unhealthy_cluster_message(copy)
        );
        moves.report_failover(MoveState::HasVolumes, sentence);
        return None;
    }
    Some(ReplacementRequest {
        scheduled_copy: at,
        source,
        is_lost: lost.contains(copy.name),
        record,
        failed,
    })
}

/// Marks the bindings that are lost or have failed, if another binding of their scheduled copy can do the work. Returns
/// whether one can.
fn fail_over_to_existing_copy(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    lost: &BTreeSet<&str>,
    failed: &BTreeMap<String, String>,
    moves: &mut MoveDecisions,
) -> bool {
    let is_out = |name: &str| lost.contains(name) || failed.contains_key(name);
    let can_serve = |copy: &&ClusterCopy<'_, '_>| {
        let is_away = copy.is_failed_over() || copy.record.moves_to.is_some();
        !copy.is_evicting() && !is_out(copy.name) && (copy.is_healthy() || !is_away)
    };
    let serving = scheduled_copy.copies.iter().filter(can_serve);
    let Some(other) = serving.min_by_key(|copy| (!copy.is_healthy(), !copy.record.is_in_service()))
    else {
        return false;
    };
    // The addition of a new copy has already been reported.
    let (other, is_arriving) = (other.name, other.is_pending_replacement());
    // Failback cancels a replacement whose original has recovered.
    let is_marked = |name: &str| lost.contains(name) || is_arriving && failed.contains_key(name);
    for copy in scheduled_copy
        .copies
        .iter_mut()
        .filter(|it| is_marked(it.name))
    {
        let is_news = copy.record.is_in_service() && !is_arriving;
        copy.record.failed_over.get_or_insert(context.observed.now);
        if is_news {
            let message = format!(
                "Cluster {other} takes over, because {}",
                failover_cause_message(copy)
            );
            moves.add_step(copy.new_move_step(
                Phase::Started,
                MoveReason::Failover,
                Some(other),
                message,
            ));
        }
    }
    true
}

/// Whether an unhealthy copy's time is up. If not, reports what it waits for.
fn is_lost(
    context: &PlanContext<'_>,
    settings: &Failover,
    copy: &ClusterCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> bool {
    let unhealthy = unhealthy_cluster_message(copy);
    if !is_pick_n(context.observed) && !copy.is_divided() {
        // A new binding gets its counts in this plan.
        if replicas::workloads_to_divide(context.observed).is_some_and(|it| !it.divided.is_empty())
        {
            moves.report_failover(
                MoveState::Waiting,
                format!("{unhealthy}, and has no share of the replicas"),
            );
            return false;
        }
        let sentence =
            format!("{unhealthy}, but only PickN placements and divided replicas fail over");
        moves.report_failover(MoveState::NotApplicable, sentence);
        return false;
    }
    if !copy.is_failed_over() {
        moves.plan.unhealthy.insert(copy.name.to_owned());
    }
    let (state, sentence) = match failover_timing(context, settings, copy) {
        FailoverTiming::Now => return true,
        FailoverTiming::RateLimited => (MoveState::FleetUnhealthy, failover_limit_message(context)),
        FailoverTiming::At(at) => {
            moves.requeue_at(at);
            (
                MoveState::Waiting,
                format!("{unhealthy}; it fails over at {at:.0}"),
            )
        }
        FailoverTiming::Unconfirmed => {
            let sentence =
                format!("{unhealthy}; the hub has restarted, and waits to see that itself");
            (MoveState::Waiting, sentence)
        }
        FailoverTiming::LockedOut => {
            let sentence = format!(
                "{unhealthy}, but it does not fail over while its credentials are invalid; see its condition \
                 CredentialsValid"
            );
            (MoveState::Waiting, sentence)
        }
        FailoverTiming::Queued => {
            let after = duration::show(settings.after);
            let sentence = format!(
                "{unhealthy}; it waits for the fleet's rate limit, and fails over {after} later"
            );
            (MoveState::Waiting, sentence)
        }
    };
    moves.report_failover(state, sentence);
    false
}

fn unhealthy_cluster_message(copy: &ClusterCopy<'_, '_>) -> String {
    let (name, since) = (
        copy.name,
        copy.unhealthy.map(|it| it.since).unwrap_or_default(),
    );
    match copy.unhealthy.map(|it| it.cause) {
        Some(Cause::Lost) => format!("Cluster {name} is declared lost"),
        Some(Cause::NoNodes) => format!("Cluster {name} has had no ready node since {since:.0}"),
        Some(_) if copy.unhealthy.is_some_and(|it| it.is_assumed) => {
            format!("Cluster {name} is unhealthy")
        }
        Some(_) => format!("Cluster {name} has been unhealthy since {since:.0}"),
        None => "The lost cluster has left the placement".to_owned(),
    }
}

pub(super) fn replacement_pending_message(replacement: &str, lost: &str) -> String {
    format!("Cluster {replacement} replaces {lost}, and is not available yet")
}

fn failover_cause_message(copy: &ClusterCopy<'_, '_>) -> String {
    match copy.is_evicting() {
        true => format!("an eviction removes the copy on cluster {}", copy.name),
        false if copy.is_healthy() => "the lost cluster has left the placement".to_owned(),
        false => format!("cluster {} is unhealthy", copy.name),
    }
}

/// Adds a replacement to each scheduled copy that needs one. Without a replacement, other clusters take over divided
/// replicas.
pub(super) fn add_replacements(
    context: &PlanContext<'_>,
    scheduled_copies: &mut [ScheduledCopy<'_, '_>],
    mut needs: Vec<ReplacementRequest>,
    schedule: &mut Schedule,
    moves: &mut MoveDecisions,
) {
    needs.retain(|need| {
        let scheduled_copy = scheduled_copies.get_mut(need.scheduled_copy);
        let failed = scheduled_copy.filter(|it| it.copies.len() == need.failed.len());
        !failed.is_some_and(|it| reselect_original(context, it, schedule))
    });
    if needs.is_empty() {
        return;
    }
    let staying = remaining_active_clusters(schedule, scheduled_copies, &needs);
    let has_others = staying.iter().any(|name| context.is_healthy(name));
    let share = |need: &ReplacementRequest| {
        let shares = scheduled_copies
            .get(need.scheduled_copy)?
            .copies
            .get(need.source)?
            .record
            .shares()?;
        shares.workloads.values().map(|it| it.count).max()
    };
    let replicas = needs.iter().filter_map(share).max().unwrap_or_default();
    let candidates = is_pick_n(context.observed)
        .then(|| find_candidate_clusters(context, schedule, &staying, needs.len(), replicas));
    let (found, why_not) = candidates.map(|it| (it.found, it.why_not)).unzip();
    let mut found = found.into_iter().flatten();
    for need in needs {
        let Some(scheduled_copy) = scheduled_copies.get_mut(need.scheduled_copy) else {
            continue;
        };
        let most = max_copies(&need.record);
        let is_spent = scheduled_copy.copies.len() >= most && !need.failed.is_empty();
        match (!is_spent).then(|| found.next()).flatten() {
            Some(decision) => {
                add_replacement(context, scheduled_copy, need, decision, schedule, moves);
            }
            None if need.is_lost || need.record.reason == MoveReason::Failover => {
                let spent = format!(
                    "the hub stops at {most} copies; fix the app, or one of these clusters"
                );
                let why_not = why_not
                    .as_deref()
                    .map(|it| if is_spent { &spent } else { it });
                fail_over_without_replacement(
                    context,
                    scheduled_copy,
                    &need,
                    has_others,
                    why_not,
                    moves,
                );
            }
            None => {}
        }
    }
}

fn add_replacement(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    need: ReplacementRequest,
    decision: ClusterDecision,
    schedule: &mut Schedule,
    moves: &mut MoveDecisions,
) {
    let Some(source) = scheduled_copy.copies.get(need.source) else {
        return;
    };
    let (is_failover, lost) = (need.record.reason == MoveReason::Failover, source.name);
    let mut cause = failover_cause_message(source);
    for copy in scheduled_copy
        .copies
        .iter()
        .filter(|it| !it.is_failed_over())
    {
        cause.extend(
            need.failed
                .get(copy.name)
                .map(|why| format!(", and cluster {} {why}", copy.name)),
        );
    }
    if is_failover {
        moves.report_failover(
            MoveState::Moving,
            replacement_pending_message(&decision.cluster_name, lost),
        );
    }
    let addition = NewCopy {
        source: need.source,
        decision,
        record: need.record,
        cause,
    };
    add_new_copy(context, scheduled_copy, addition, schedule, moves);
    let is_out = |name: &str| is_failover && (name == lost || need.failed.contains_key(name));
    for copy in scheduled_copy
        .copies
        .iter_mut()
        .filter(|it| is_out(it.name))
    {
        copy.record.failed_over.get_or_insert(context.observed.now);
    }
}

/// The selected clusters that go on doing the work, one for each scheduled copy.
pub(super) fn remaining_active_clusters<'a>(
    schedule: &'a Schedule,
    scheduled_copies: &[ScheduledCopy<'_, '_>],
    needs: &[ReplacementRequest],
) -> BTreeSet<&'a str> {
    let selected = schedule.selected.iter();
    let mut staying: BTreeSet<&str> = selected.map(|it| &*it.cluster_name).collect();
    let needy: BTreeSet<usize> = needs.iter().map(|need| need.scheduled_copy).collect();
    for (at, scheduled_copy) in scheduled_copies.iter().enumerate() {
        let first = scheduled_copy
            .copies
            .iter()
            .min_by_key(|it| !it.record.is_in_service());
        let first = first.filter(|_| !needy.contains(&at)).map(|it| it.name);
        for copy in scheduled_copy
            .copies
            .iter()
            .filter(|it| Some(it.name) != first)
        {
            staying.remove(copy.name);
        }
    }
    staying
}

/// Reports a lost copy without a replacement that works. The other clusters take over its replicas, if there are any.
fn fail_over_without_replacement(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    need: &ReplacementRequest,
    has_others: bool,
    why_not: Option<&str>,
    moves: &mut MoveDecisions,
) {
    let Some(copy) = scheduled_copy.copies.get_mut(need.source) else {
        return;
    };
    let is_shared = has_others && copy.is_divided() && !need.failed.contains_key(copy.name);
    let failed = need
        .failed
        .iter()
        .map(|(name, why)| format!("{name} {why}"));
    let but = match why_not {
        Some(why) if need.failed.is_empty() => Some(format!("no cluster can replace it: {why}")),
        Some(why) => Some(format!(
            "{}, and no other cluster can replace it: {why}",
            text::some_of(failed, NAMED)
        )),
        None => (!is_shared).then(|| "no healthy cluster can take over its replicas".to_owned()),
    };
    if let Some(but) = but {
        moves.report_failover(
            MoveState::NoCandidate,
            format!("{}, but {but}", unhealthy_cluster_message(copy)),
        );
    }
    if copy.is_evicting() {
        // The eviction already moves the replicas.
        if is_shared && !moves.are_replicas_covered(context) {
            moves.report_failover(
                MoveState::Moving,
                sharing::replicas_pending_message(copy.name),
            );
        }
    } else if is_shared && !copy.is_failed_over() {
        sharing::start_replica_move(copy, MoveReason::Failover, moves);
        copy.record.failed_over = Some(context.observed.now);
    }
}
