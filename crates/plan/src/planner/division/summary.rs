//! The condition ReplicasDivided, from the counts after a plan.

use std::collections::BTreeSet;

use windlass_api::binding::ReplicaConflict;
use windlass_api::registry::keys::DIVIDE_REPLICAS;
use windlass_api::text;

use super::counts::{ClusterAllocation, DivisionRole, UnassignedReplicas};
use crate::planner::gates::division_report::Reason;
use crate::planner::replicas::format_workload_key;
use crate::workloads::Workload;

/// Maximum number of clusters, and of workloads, that a message names.
const NAMED: usize = 5;

/// The state of one workload.
pub(crate) struct WorkloadDivisionStatus {
    reason: Reason,
    message: String,
    /// The replicas that no cluster can run, with the workload's name.
    pub missing: Option<(String, u32)>,
}

/// What a step of the division has found.
#[derive(Default)]
pub(crate) struct DivisionFindings<'a> {
    pub leftover: UnassignedReplicas,
    /// Selected clusters that take no part until they have a version.
    pub newcomers: Vec<&'a str>,
    /// The available replicas of each seat; empty if nothing runs by design.
    pub available: Vec<Option<u32>>,
    pub conflicts: Vec<(ReplicaConflict, &'a str)>,
}

impl WorkloadDivisionStatus {
    pub(super) fn new(reason: Reason, message: String) -> Self {
        Self {
            reason,
            message,
            missing: None,
        }
    }

    /// The counts of a workload that has no rules. The `outgoing` clusters can't give theirs away.
    pub(crate) fn for_frozen_counts(workload: &Workload, sum: u64, outgoing: &[&str]) -> Self {
        let message = format!(
            "{} keeps its {}, for a total of {}, because the placement has no class with spec.replicas; name one, or \
             remove the annotation {DIVIDE_REPLICAS} to run the total on each cluster",
            format_workload_key(&workload.key),
            text::count(sum, "replica"),
            workload.total
        );
        let is_settled = sum == u64::from(workload.total);
        let mut finding = Self::new(
            if is_settled {
                Reason::NoRules
            } else {
                Reason::CountsKept
            },
            message,
        );
        if !outgoing.is_empty() {
            let part = format!(
                "and until then it can't leave {}",
                text::some_of(outgoing, NAMED)
            );
            finding.add(Reason::CountsKept, &part);
        }
        finding
    }

    pub(super) fn of(
        workload: &Workload,
        seats: &[ClusterAllocation<'_>],
        facts: &DivisionFindings<'_>,
    ) -> Self {
        let (placed, name) = (
            ReplicaTally::of(seats, ClusterAllocation::total_replicas),
            format_workload_key(&workload.key),
        );
        let (total, on) = (
            workload.total,
            text::count(placed.clusters.len(), "cluster"),
        );
        let mut finding = Self::new(
            Reason::Divided,
            match placed.replicas > u64::from(total) {
                true => format!(
                    "{name} has {} on {on} for a total of {total}",
                    text::count(placed.replicas, "replica")
                ),
                false => format!(
                    "{name} has {} of {} on {on}",
                    placed.replicas,
                    text::count(total, "replica")
                ),
            },
        );
        let available: u64 = facts
            .available
            .iter()
            .flatten()
            .map(|it| u64::from(*it))
            .sum();
        if available < placed.replicas && !facts.available.is_empty() {
            let known = if facts.available.contains(&None) {
                "known to be "
            } else {
                ""
            };
            let reason = if available == 0 {
                Reason::Unavailable
            } else {
                Reason::Divided
            };
            finding.add(reason, &format!("{available} of them {known}available"));
        }
        if !seats.is_empty() && seats.iter().all(|seat| seat.quota.is_none()) {
            finding.add(
                Reason::Divided,
                "in equal shares, because no rule of the class matches a selected cluster",
            );
        }
        finding.add_moves(seats);
        finding.add_unassigned_replicas(seats, facts);
        finding.add_conflicts(workload, seats, facts);
        finding.missing = (facts.leftover.missing > 0).then_some((name, facts.leftover.missing));
        finding
    }

    fn add(&mut self, reason: Reason, part: &str) {
        self.reason = self.reason.min(reason);
        self.message.extend([", ", part]);
    }

    fn add_moves(&mut self, seats: &[ClusterAllocation<'_>]) {
        let kept = ReplicaTally::of(seats, |it| {
            if is_down(it) {
                it.total_replicas().saturating_sub(it.target)
            } else {
                0
            }
        });
        let reserved = ReplicaTally::of(seats, |it| {
            if it.role == DivisionRole::Reserved {
                it.target
            } else {
                0
            }
        });
        for (group, reason, state) in [
            (
                kept,
                Reason::Divided,
                "may not be running, so other clusters take over",
            ),
            (
                ReplicaTally::of(seats, |it| {
                    if is_paused(it) {
                        it.total_replicas()
                    } else {
                        0
                    }
                }),
                Reason::Divided,
                "will stay there during the pause",
            ),
            (reserved, Reason::Divided, "will start with the rollout"),
            (
                ReplicaTally::of(seats, ClusterAllocation::shortfall),
                Reason::Unavailable,
                "can't run there",
            ),
            (
                ReplicaTally::of(seats, ClusterAllocation::excess_replicas),
                Reason::Moving,
                "will stop when other clusters have taken over",
            ),
        ] {
            if group.replicas > 0 {
                self.add(reason, &format!("{group} {state}"));
            }
        }
        let awaited = ReplicaTally::of(seats, |seat| seat.is_awaited().into());
        if awaited.replicas > 0 {
            self.add(
                Reason::Moving,
                &format!("waiting for {} to be available", awaited.cluster_names()),
            );
        }
    }

    fn add_unassigned_replicas(
        &mut self,
        seats: &[ClusterAllocation<'_>],
        facts: &DivisionFindings<'_>,
    ) {
        let UnassignedReplicas { no_room, missing } = facts.leftover;
        if no_room > 0 {
            let (reason, advice) = capacity_advice(
                &ReplicaTally::of(seats, |it| is_down(it).into()),
                &ReplicaTally::of(seats, |it| is_paused(it).into()),
                &facts.newcomers,
            );
            self.add(
                reason,
                &format!("no selected cluster has room for {no_room}: {advice}"),
            );
        } else if missing > 0 {
            let part =
                format!("no other cluster can take {missing}: fix these clusters, or select more");
            self.add(Reason::Unavailable, &part);
        }
    }

    fn add_conflicts(
        &mut self,
        workload: &Workload,
        seats: &[ClusterAllocation<'_>],
        facts: &DivisionFindings<'_>,
    ) {
        let with = |conflict| {
            let mut names = facts
                .conflicts
                .iter()
                .filter(|it| it.0 == conflict)
                .map(|it| it.1)
                .peekable();
            names.peek().is_some().then(|| text::some_of(names, NAMED))
        };
        if let Some(names) = with(ReplicaConflict::Autoscaler) {
            let part = format!(
                "but a HorizontalPodAutoscaler sets the count on {names}: delete it and what creates it, or remove the \
                 annotation {DIVIDE_REPLICAS}"
            );
            self.add(Reason::CountConflict, &part);
        }
        if let Some(names) = with(ReplicaConflict::Override) {
            let part = format!(
                "but an override changes {} for {names}, which has no effect: remove that patch and set min and max in \
                 the class",
                workload.path
            );
            self.add(Reason::CountConflict, &part);
        }
        if let Some(budget) = &workload.budget {
            let small = ReplicaTally::of(seats, |it| {
                (it.role == DivisionRole::Active && budget.blocks_all_disruptions(it.target)).into()
            });
            let part = format!(
                "but PodDisruptionBudget {} needs {} on each cluster, so no node can be drained on {}: use \
                 maxUnavailable instead",
                budget.name,
                budget.least,
                small.cluster_names()
            );
            if small.replicas > 0 {
                self.add(Reason::BudgetTooStrict, &part);
            }
        }
    }
}

const fn is_down(seat: &ClusterAllocation<'_>) -> bool {
    matches!(seat.role, DivisionRole::Ill | DivisionRole::FailedOver)
}

fn is_paused(seat: &ClusterAllocation<'_>) -> bool {
    seat.role == DivisionRole::Paused
}

/// How replicas without room get some.
fn capacity_advice(
    down: &ReplicaTally<'_>,
    paused: &ReplicaTally<'_>,
    newcomers: &[&str],
) -> (Reason, String) {
    let advice = "select more clusters, raise max or add a rule in the class, or scale down";
    if !newcomers.is_empty() {
        let names = text::some_of(newcomers, NAMED);
        let message = format!("waiting for the rollout to reach {names}");
        (Reason::WaitingForClusters, message)
    } else if down.replicas > 0 {
        let message = format!("wait for {} to recover, or {advice}", down.cluster_names());
        (Reason::WaitingForClusters, message)
    } else if paused.replicas > 0 {
        let message = format!("resume {}, or {advice}", paused.cluster_names());
        (Reason::WaitingForClusters, message)
    } else {
        (Reason::NoRoom, advice.to_owned())
    }
}

/// The clusters that have replicas of some kind.
struct ReplicaTally<'a> {
    clusters: BTreeSet<&'a str>,
    replicas: u64,
}

impl<'a> ReplicaTally<'a> {
    fn of(
        seats: &[ClusterAllocation<'a>],
        replicas: impl Fn(&ClusterAllocation<'a>) -> u32,
    ) -> Self {
        let mut group = Self {
            clusters: BTreeSet::new(),
            replicas: 0,
        };
        for seat in seats.iter().filter(|seat| replicas(seat) > 0) {
            group.clusters.insert(seat.cluster);
            group.replicas += u64::from(replicas(seat));
        }
        group
    }

    fn cluster_names(&self) -> String {
        text::some_of(&self.clusters, NAMED)
    }
}

impl std::fmt::Display for ReplicaTally<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} on {}", self.replicas, self.cluster_names())
    }
}

/// The reason and the message for all workloads, with the most urgent first; none without workloads.
pub(crate) fn of(findings: &[WorkloadDivisionStatus]) -> Option<(Reason, String)> {
    let sorted: BTreeSet<_> = findings.iter().map(|it| (it.reason, &it.message)).collect();
    let named = sorted.iter().take(NAMED);
    let mut parts: Vec<String> = named.map(|(_, message)| (*message).clone()).collect();
    if sorted.len() > NAMED {
        let more = text::count(sorted.len() - NAMED, "more workload");
        parts.push(format!("and {more}"));
    }
    Some((sorted.first()?.0, parts.join("; ")))
}
