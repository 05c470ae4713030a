//! The condition ReplicasDivided, from the counts after a plan.

use std::collections::BTreeSet;

use windlass_api::text;

use super::counts::{Role, Seat};
use crate::planner::gates::division_report::Reason;
use crate::planner::replicas::shown;
use crate::workloads::{Refused, Workload};

/// Maximum number of clusters, and of workloads, that a message names.
const NAMED: usize = 5;

/// The state of one workload.
pub struct Finding {
    reason: Reason,
    message: String,
}

impl Finding {
    pub fn of_refused(refused: &Refused) -> Self {
        Self {
            reason: Reason::WorkloadRefused,
            message: refused.why.clone(),
        }
    }

    /// `no_room`: the replicas that the rules give to no cluster. `newcomers`: selected clusters that take no part
    /// until they have a version.
    pub fn of(workload: &Workload, seats: &[Seat<'_>], no_room: u32, newcomers: &[&str]) -> Self {
        let placed = Group::of(seats, Seat::all);
        let givers = Group::of(seats, Seat::excess);
        let awaited = Group::of(seats, |seat| seat.is_awaited().into());
        let reserved = Group::of(seats, |seat| match seat.role {
            Role::Reserved => seat.target,
            _ => 0,
        });
        let is_down = |seat: &Seat<'_>| matches!(seat.role, Role::Ill | Role::FailedOver);
        let down = Group::of(seats, |seat| is_down(seat).into());
        let kept = Group::of(seats, |seat| match is_down(seat) {
            true => seat.all().saturating_sub(seat.target),
            false => 0,
        });
        let (total, clusters) = (workload.total, placed.clusters.len());
        let (name, on) = (shown(&workload.key), text::count(clusters, "cluster"));
        let mut parts = vec![match placed.replicas > u64::from(total) {
            true => format!(
                "{name} has {} on {on} for a total of {total}",
                text::count(placed.replicas, "replica")
            ),
            false => format!(
                "{name} has {} of {} on {on}",
                placed.replicas,
                text::count(total, "replica")
            ),
        }];
        let mut reason = Reason::Divided;
        if !seats.is_empty() && seats.iter().all(|seat| seat.quota.is_none()) {
            parts.push(
                "in equal shares, because no rule of the class matches a selected cluster"
                    .to_owned(),
            );
        }
        if kept.replicas > 0 {
            parts.push(format!(
                "{kept} may not be running, so other clusters take over"
            ));
        }
        if reserved.replicas > 0 {
            parts.push(format!("{reserved} will start with the rollout"));
        }
        if givers.replicas > 0 {
            parts.push(format!(
                "{givers} will stop when other clusters have taken over"
            ));
        }
        if awaited.replicas > 0 || givers.replicas > 0 {
            reason = Reason::Moving;
        }
        if awaited.replicas > 0 {
            parts.push(format!("waiting for {} to be available", awaited.names()));
        }
        if no_room > 0 {
            let advice;
            (reason, advice) = remedy(&down, newcomers);
            parts.push(format!(
                "no selected cluster has room for {no_room}: {advice}"
            ));
        }
        Self {
            reason,
            message: parts.join(", "),
        }
    }
}

/// How replicas without room get some.
fn remedy(down: &Group<'_>, newcomers: &[&str]) -> (Reason, String) {
    let advice = "select more clusters, raise max or add a rule in the class, or scale down";
    if !newcomers.is_empty() {
        let names = text::some_of(newcomers, NAMED);
        let message = format!("waiting for the rollout to reach {names}");
        (Reason::WaitingForClusters, message)
    } else if down.replicas > 0 {
        let message = format!("wait for {} to recover, or {advice}", down.names());
        (Reason::WaitingForClusters, message)
    } else {
        (Reason::NoRoom, advice.to_owned())
    }
}

/// The clusters that have replicas of some kind.
struct Group<'a> {
    clusters: BTreeSet<&'a str>,
    replicas: u64,
}

impl<'a> Group<'a> {
    fn of(seats: &[Seat<'a>], replicas: impl Fn(&Seat<'a>) -> u32) -> Self {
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

    fn names(&self) -> String {
        text::some_of(&self.clusters, NAMED)
    }
}

impl std::fmt::Display for Group<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} on {}", self.replicas, self.names())
    }
}

/// The reason and the message for all workloads, with the most urgent first; none without workloads.
pub fn of(findings: &[Finding]) -> Option<(Reason, String)> {
    let sorted: BTreeSet<_> = findings.iter().map(|it| (it.reason, &it.message)).collect();
    let named = sorted.iter().take(NAMED);
    let mut parts: Vec<String> = named.map(|(_, message)| (*message).clone()).collect();
    if sorted.len() > NAMED {
        let more = text::count(sorted.len() - NAMED, "more workload");
        parts.push(format!("and {more}"));
    }
    Some((sorted.first()?.0, parts.join("; ")))
}
