//! The next replica counts of one workload.
//!
//! Growth is written at once. If it belongs to a move, it is *pending* until the cluster is available with it. A
//! cluster shrinks only by what the stored counts have in excess, so the writes of one plan can succeed in any order.
//! It also keeps the replicas that may serve, as far as those that do serve elsewhere don't cover the total.

use windlass_scheduler::division::{Quota, divide};

/// How a cluster takes part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DivisionRole {
    /// It gets its share.
    Active,
    /// It is unhealthy, so it keeps its count. The others rely on that count, up to its share.
    Ill,
    /// A user has paused it, so it keeps its count. The others rely on all of it that can run.
    Paused,
    /// It keeps its count, but the others don't rely on it.
    FailedOver,
    /// Its count goes to zero. `is_ill` clusters go first, because their replicas may not exist.
    Outgoing { is_ill: bool },
    /// Its version does not divide the workload yet. Its share is kept free, so that a canary does not get everything.
    Reserved,
}

/// The replicas of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplicaCount {
    pub all: u32,
    /// Those that are not pending.
    pub settled: u32,
}

impl ReplicaCount {
    pub(super) const fn pending(self) -> u32 {
        self.all.saturating_sub(self.settled)
    }

    fn remove_replicas(&mut self, replicas: u32) {
        self.all -= replicas;
        self.settled = self.settled.min(self.all);
    }
}

/// What a cluster reports about its replicas. The default is that nothing is known.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReplicaAvailability {
    /// So many serve for certain.
    pub least: u32,
    /// No more than these serve.
    pub most: Option<u32>,
    /// It can't run more than these, so the others take the rest of its share.
    pub room: Option<u32>,
    /// It ran these before the workload was divided, and waits for a count that includes them.
    pub earlier: Option<u32>,
}

/// A cluster that takes part.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterAllocation<'a> {
    pub cluster: &'a str,
    pub role: DivisionRole,
    /// None if no rule matches it.
    pub quota: Option<Quota>,
    /// Its stored count, and after [`advance_replica_counts`] its next one. None: it has no record.
    pub count: Option<ReplicaCount>,
    pub supply: ReplicaAvailability,
    /// The count that it should reach. [`advance_replica_counts`] sets it.
    pub target: u32,
}

impl ClusterAllocation<'_> {
    pub(crate) fn total_replicas(&self) -> u32 {
        self.count.map_or(0, |count| count.all)
    }

    fn non_pending_replicas(&self) -> u32 {
        self.count.map_or(0, |count| count.settled)
    }

    /// The replicas that it has to give away.
    pub(crate) fn excess_replicas(&self) -> u32 {
        match self.role {
            DivisionRole::Active | DivisionRole::Outgoing { .. } => {
                self.total_replicas().saturating_sub(self.target)
            }
            DivisionRole::Ill
            | DivisionRole::Paused
            | DivisionRole::FailedOver
            | DivisionRole::Reserved => 0,
        }
    }

    /// Whether others wait until it is available.
    pub(crate) fn is_awaited(&self) -> bool {
        self.role == DivisionRole::Active && self.count.is_some_and(|count| count.pending() > 0)
    }

    /// The part of its count that serves for certain.
    fn serving_replicas(&self) -> u32 {
        self.supply.least.min(self.non_pending_replicas())
    }

    /// The part of its target that it can't run.
    pub(crate) fn shortfall(&self) -> u32 {
        let room = self
            .supply
            .room
            .filter(|_| self.role == DivisionRole::Active);
        room.map_or(0, |room| self.target.saturating_sub(room))
    }

    /// Lowers the count by up to `wanted`, and returns by how much. `serving` is the sum over all seats. The replicas
    /// that may serve stay as far as those of the others don't cover the total. A cluster stops the others first.
    fn scale_down(&mut self, wanted: u32, total: u32, serving: &mut u64) -> u32 {
        let others = *serving - u64::from(self.serving_replicas());
        let uncovered = total.saturating_sub(u32::try_from(others).unwrap_or(u32::MAX));
        let floor = self
            .supply
            .earlier
            .unwrap_or(uncovered.min(self.supply.most.unwrap_or(u32::MAX)));
        let taken = wanted.min(self.total_replicas().saturating_sub(floor));
        self.count
            .iter_mut()
            .for_each(|count| count.remove_replicas(taken));
        *serving = others + u64::from(self.serving_replicas());
        taken
    }

    /// The settled replicas that the others may rely on.
    fn reliable_replicas(&self) -> u32 {
        match self.role {
            DivisionRole::Active | DivisionRole::Outgoing { .. } => self.non_pending_replicas(),
            DivisionRole::Ill | DivisionRole::Paused => self.target,
            DivisionRole::FailedOver | DivisionRole::Reserved => 0,
        }
    }
}

/// The replicas that the clusters don't take.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct UnassignedReplicas {
    /// The rules give them to no cluster.
    pub no_room: u32,
    /// Those, and the ones that only clusters have which can't run them.
    pub missing: u32,
}

/// Once the others have their targets, an outgoing cluster may leave although it has never accepted a count.
fn release_earlier_replicas(seats: &mut [ClusterAllocation<'_>]) {
    if seats.iter().all(|it| it.reliable_replicas() >= it.target) {
        for seat in seats {
            if matches!(seat.role, DivisionRole::Outgoing { .. }) {
                seat.supply.earlier = None;
            }
        }
    }
}

/// Takes the next step towards the division of `total`. Without `is_gradual`, all counts go to their targets at once.
pub(crate) fn advance_replica_counts(
    workload: &str,
    total: u32,
    seats: &mut [ClusterAllocation<'_>],
    is_gradual: bool,
) -> UnassignedReplicas {
    let unplaced = set_target_counts(workload, total, seats);
    release_earlier_replicas(seats);
    for seat in seats.iter_mut() {
        if let Some((count, earlier)) = seat.count.as_mut().zip(seat.supply.earlier) {
            (count.all, count.settled) = (count.all.max(earlier), count.settled.max(earlier));
        }
    }
    if is_gradual {
        // This includes clusters that can't shrink now, because they will when they have recovered.
        let is_move = seats.iter().any(|seat| seat.total_replicas() > seat.target);
        scale_down_clusters(total, seats);
        scale_up_clusters(seats, is_move);
        enforce_maximums(seats);
    } else {
        for seat in seats.iter_mut().filter(|seat| seat.excess_replicas() > 0) {
            let (all, settled) = (seat.target, seat.target);
            seat.count = Some(ReplicaCount { all, settled });
        }
        scale_up_clusters(seats, false);
    }
    unplaced
}

/// Sets the targets. That of an ill cluster is the part of its count that the others rely on.
fn set_target_counts(
    workload: &str,
    total: u32,
    seats: &mut [ClusterAllocation<'_>],
) -> UnassignedReplicas {
    let stays = |seat: &&ClusterAllocation<'_>| !matches!(seat.role, DivisionRole::Outgoing { .. });
    let unmatched = match seats.iter().filter(stays).any(|it| it.quota.is_some()) {
        true => Quota::NONE,
        false => Quota::EQUAL,
    };
    let mut quotas = Vec::from_iter(seats.iter().map(|it| it.quota.unwrap_or(unmatched)));
    // Raises the targets of the seats with these roles to their shares.
    let among =
        |seats: &mut [ClusterAllocation<'_>], quotas: &[Quota], roles: &[DivisionRole], total| {
            let takers = seats
                .iter_mut()
                .zip(quotas)
                .filter(|(seat, _)| roles.contains(&seat.role));
            let takers = Vec::from_iter(takers);
            let quotas = takers.iter().map(|(seat, quota)| (seat.cluster, **quota));
            let division = divide(workload, total, &Vec::from_iter(quotas));
            for ((seat, _), count) in takers.into_iter().zip(division.counts) {
                seat.target = seat.target.max(count);
            }
            division.unplaced
        };
    seats.iter_mut().for_each(|seat| seat.target = 0);
    let total = subtract_paused_counts(seats, total);
    let mut no_room = among(
        seats,
        &quotas,
        &[
            DivisionRole::Active,
            DivisionRole::Reserved,
            DivisionRole::Ill,
        ],
        total,
    );
    let (mut rest, mut is_short) = (total, false);
    for seat in seats
        .iter_mut()
        .filter(|seat| seat.role == DivisionRole::Ill)
    {
        let (all, settled) = (seat.target, 0);
        let count = seat.count.get_or_insert(ReplicaCount { all, settled });
        let usable = count.settled.min(seat.supply.room.unwrap_or(u32::MAX));
        is_short |= usable < seat.target;
        seat.target = seat.target.min(usable);
        rest -= seat.target;
    }
    let healthy = [DivisionRole::Active, DivisionRole::Reserved];
    if is_short {
        no_room = among(seats, &quotas, &healthy, rest);
    }
    // A full cluster keeps its target. Otherwise it would no longer look full, and would get the replicas back.
    let mut missing = no_room;
    while cap_quotas_of_full_clusters(seats, &mut quotas) {
        missing = among(seats, &quotas, &healthy, rest);
    }
    UnassignedReplicas { no_room, missing }
}

/// Sets the targets of paused clusters. Returns what the others divide.
fn subtract_paused_counts(seats: &mut [ClusterAllocation<'_>], total: u32) -> u32 {
    let paused = seats
        .iter_mut()
        .filter(|it| it.role == DivisionRole::Paused);
    paused.fold(total, |rest, seat| {
        let settled = seat.count.map_or(0, |it| it.settled);
        seat.target = settled.min(seat.supply.room.unwrap_or(u32::MAX)).min(rest);
        rest - seat.target
    })
}

/// Limits the quotas of the clusters that can't reach their targets. Returns whether any has changed.
fn cap_quotas_of_full_clusters(seats: &[ClusterAllocation<'_>], quotas: &mut [Quota]) -> bool {
    let mut has_changed = false;
    for (seat, quota) in seats
        .iter()
        .zip(quotas)
        .filter(|(seat, _)| seat.shortfall() > 0)
    {
        let room = seat.target - seat.shortfall();
        has_changed |= room < quota.max;
        quota.max = quota.max.min(room);
    }
    has_changed
}

/// Pending replicas may already serve. So all reductions together are limited to what the shrinking clusters have and
/// the others have settled, beyond the total. That lets a user scale down clusters that never become available. But
/// settled replicas, and all those of an outgoing cluster, go only as far as other settled ones cover the total.
fn scale_down_clusters<'a>(total: u32, seats: &mut [ClusterAllocation<'a>]) {
    let sum = |replicas: &dyn Fn(&ClusterAllocation<'a>) -> u32| -> u64 {
        seats.iter().map(|seat| u64::from(replicas(seat))).sum()
    };
    let beyond_total = |replicas: u64| replicas.saturating_sub(total.into());
    let relied_on = sum(&ClusterAllocation::reliable_replicas);
    let mut spare = beyond_total(sum(&|seat| match seat.excess_replicas() {
        0 => seat.reliable_replicas(),
        _ => seat.total_replicas(),
    }));
    let mut serving = sum(&ClusterAllocation::serving_replicas);
    let mut givers: Vec<_> = seats
        .iter_mut()
        .filter(|it| it.excess_replicas() > 0)
        .collect();
    givers.sort_by_key(|seat| {
        let rank = match seat.role {
            DivisionRole::Outgoing { is_ill: true } => 0,
            DivisionRole::Outgoing { is_ill: false } => 1,
            _ => 2,
        };
        // Those that may not serve go first.
        (
            rank,
            seat.serving_replicas() >= seat.total_replicas(),
            seat.cluster,
        )
    });
    for seat in &mut givers {
        let mut wanted = seat
            .excess_replicas()
            .min(seat.count.map_or(0, ReplicaCount::pending));
        if seat.role != DivisionRole::Active {
            wanted = clamp_to_budget(beyond_total(relied_on + u64::from(wanted)), wanted);
        }
        spare -= u64::from(seat.scale_down(clamp_to_budget(spare, wanted), total, &mut serving));
    }
    let mut settled = beyond_total(relied_on).min(spare);
    for seat in givers {
        settled -= u64::from(seat.scale_down(
            clamp_to_budget(settled, seat.excess_replicas()),
            total,
            &mut serving,
        ));
    }
}

/// As much of `wanted` as a budget has.
fn clamp_to_budget(budget: u64, wanted: u32) -> u32 {
    wanted.min(u32::try_from(budget).unwrap_or(u32::MAX))
}

/// Mere scaling is never pending, which saves a second write of each binding.
fn scale_up_clusters(seats: &mut [ClusterAllocation<'_>], is_move: bool) {
    for seat in seats {
        let nothing = ReplicaCount { all: 0, settled: 0 };
        match seat.role {
            DivisionRole::Active => {
                let count = seat.count.get_or_insert(nothing);
                if !is_move && count.pending() == 0 {
                    count.settled = count.settled.max(seat.target);
                }
                count.all = count.all.max(seat.target);
            }
            // Its replicas must prove that they are available before the others give them back.
            DivisionRole::FailedOver => seat.count.get_or_insert(nothing).settled = 0,
            DivisionRole::Ill
            | DivisionRole::Paused
            | DivisionRole::Outgoing { .. }
            | DivisionRole::Reserved => {}
        }
    }
}

/// A user who lowers `max` lowers the sum, as far as no other cluster takes the replicas.
fn enforce_maximums(seats: &mut [ClusterAllocation<'_>]) {
    let is_behind = |seat: &ClusterAllocation<'_>| {
        let takes = matches!(seat.role, DivisionRole::Active | DivisionRole::Reserved);
        seat.supply.earlier.is_some() || takes && seat.serving_replicas() < seat.target
    };
    if seats.iter().any(|it| it.is_awaited() || is_behind(it)) {
        return;
    }
    for seat in seats
        .iter_mut()
        .filter(|seat| seat.role == DivisionRole::Active)
    {
        if let (Some(count), Some(quota)) = (&mut seat.count, seat.quota) {
            count.remove_replicas(count.all.saturating_sub(quota.max));
        }
    }
}
