//! The next replica counts of one workload.
//!
//! Growth is written at once. If it belongs to a move, it is *pending* until the cluster is available with it. A
//! cluster shrinks only by what the stored counts have in excess, so the writes of one plan can succeed in any order.

use windlass_api::collections::StableSort;
use windlass_scheduler::division::{Quota, divide};

/// How a cluster takes part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It gets its share.
    Active,
    /// It is unhealthy, so it keeps its count. The others rely on that count, up to its share.
    Ill,
    /// It keeps its count, but the others don't rely on it.
    FailedOver,
    /// Its count goes to zero. `is_ill` clusters go first, because their replicas may not exist.
    Outgoing { is_ill: bool },
    /// Its version does not divide the workload yet. Its share is kept free, so that a canary does not get everything.
    Reserved,
}

/// The replicas of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Count {
    pub all: u32,
    /// Those that are not pending.
    pub settled: u32,
}

impl Count {
    pub const fn pending(self) -> u32 {
        self.all.saturating_sub(self.settled)
    }

    fn take(&mut self, replicas: u32) {
        self.all -= replicas;
        self.settled = self.settled.min(self.all);
    }
}

/// A cluster that takes part.
#[derive(Clone, Copy, Debug)]
pub struct Seat<'a> {
    pub cluster: &'a str,
    pub role: Role,
    /// None if no rule matches it.
    pub quota: Option<Quota>,
    /// Its stored count, and after [`step`] its next one. None: it has no record.
    pub count: Option<Count>,
    /// The count that it should reach. [`step`] sets it.
    pub target: u32,
}

impl Seat<'_> {
    pub fn all(&self) -> u32 {
        self.count.map_or(0, |count| count.all)
    }

    fn settled(&self) -> u32 {
        self.count.map_or(0, |count| count.settled)
    }

    /// The replicas that it has to give away.
    pub fn excess(&self) -> u32 {
        match self.role {
            Role::Active | Role::Outgoing { .. } => self.all().saturating_sub(self.target),
            Role::Ill | Role::FailedOver | Role::Reserved => 0,
        }
    }

    /// Whether others wait until it is available.
    pub fn is_awaited(&self) -> bool {
        self.role == Role::Active && self.count.is_some_and(|count| count.pending() > 0)
    }

    /// The settled replicas that the others may rely on.
    fn relied_on(&self) -> u32 {
        match self.role {
            Role::Active | Role::Outgoing { .. } => self.settled(),
            Role::Ill => self.target,
            Role::FailedOver | Role::Reserved => 0,
        }
    }
}

/// Takes the next step towards the division of `total`. Returns how many replicas no cluster has room for. Without
/// `is_gradual`, all counts go to their targets at once.
pub fn step(workload: &str, total: u32, seats: &mut [Seat<'_>], is_gradual: bool) -> u32 {
    let unplaced = aim(workload, total, seats);
    if is_gradual {
        // This includes clusters that can't shrink now, because they will when they have recovered.
        let is_move = seats.iter().any(|seat| seat.all() > seat.target);
        shrink(total, seats);
        grow(seats, is_move);
        enforce_maximums(seats);
    } else {
        for seat in seats.iter_mut().filter(|seat| seat.excess() > 0) {
            let (all, settled) = (seat.target, seat.target);
            seat.count = Some(Count { all, settled });
        }
        grow(seats, false);
    }
    unplaced
}

/// Sets the targets. That of an ill cluster is the part of its count that the others rely on.
fn aim(workload: &str, total: u32, seats: &mut [Seat<'_>]) -> u32 {
    let stays = |seat: &&Seat<'_>| !matches!(seat.role, Role::Outgoing { .. });
    let unmatched = match seats.iter().filter(stays).any(|it| it.quota.is_some()) {
        true => Quota::NONE,
        false => Quota::EQUAL,
    };
    let among = |seats: &mut [Seat<'_>], roles: &[Role], total| {
        let takers = seats.iter_mut().filter(|seat| roles.contains(&seat.role));
        let takers: Vec<&mut Seat<'_>> = takers.collect();
        let quotas = takers.iter();
        let quotas = quotas.map(|seat| (seat.cluster, seat.quota.unwrap_or(unmatched)));
        let division = divide(workload, total, &Vec::from_iter(quotas));
        for (seat, count) in takers.into_iter().zip(division.counts) {
            seat.target = count;
        }
        division.unplaced
    };
    let unplaced = among(seats, &[Role::Active, Role::Reserved, Role::Ill], total);
    let (mut rest, mut is_short) = (total, false);
    for seat in seats.iter_mut().filter(|seat| seat.role == Role::Ill) {
        let (all, settled) = (seat.target, 0);
        let count = seat.count.get_or_insert(Count { all, settled });
        is_short |= count.settled < seat.target;
        seat.target = seat.target.min(count.settled);
        rest -= seat.target;
    }
    match is_short {
        true => among(seats, &[Role::Active, Role::Reserved], rest),
        false => unplaced,
    }
}

/// Pending replicas may already serve. So all reductions together are limited to what the shrinking clusters have and
/// the others have settled, beyond the total. That lets a user scale down clusters that never become available. But
/// settled replicas, and all those of an outgoing cluster, go only as far as other settled ones cover the total.
fn shrink<'a>(total: u32, seats: &mut [Seat<'a>]) {
    let sum = |replicas: &dyn Fn(&Seat<'a>) -> u32| -> u64 {
        seats.iter().map(|seat| u64::from(replicas(seat))).sum()
    };
    let beyond_total = |replicas: u64| replicas.saturating_sub(total.into());
    let relied_on = sum(&Seat::relied_on);
    let mut spare = beyond_total(sum(&|seat| match seat.excess() {
        0 => seat.relied_on(),
        _ => seat.all(),
    }));
    let mut givers: Vec<_> = seats.iter_mut().filter(|it| it.excess() > 0).collect();
    givers.stable_sort_by_key(|seat| {
        let rank = match seat.role {
            Role::Outgoing { is_ill: true } => 0,
            Role::Outgoing { is_ill: false } => 1,
            _ => 2,
        };
        (rank, seat.cluster)
    });
    for seat in &mut givers {
        let mut wanted = seat.excess().min(seat.count.map_or(0, Count::pending));
        if seat.role != Role::Active {
            wanted = spend(&mut beyond_total(relied_on + u64::from(wanted)), wanted);
        }
        if let Some(count) = &mut seat.count {
            count.take(spend(&mut spare, wanted));
        }
    }
    let mut settled = beyond_total(relied_on).min(spare);
    for seat in givers {
        let excess = seat.excess();
        if let Some(count) = &mut seat.count {
            count.take(spend(&mut settled, excess));
        }
    }
}

/// Takes as much of `wanted` from a budget as it has.
fn spend(budget: &mut u64, wanted: u32) -> u32 {
    let spent = wanted.min(u32::try_from(*budget).unwrap_or(u32::MAX));
    *budget -= u64::from(spent);
    spent
}

/// Mere scaling is never pending, which saves a second write of each binding.
fn grow(seats: &mut [Seat<'_>], is_move: bool) {
    for seat in seats {
        let nothing = Count { all: 0, settled: 0 };
        match seat.role {
            Role::Active => {
                let count = seat.count.get_or_insert(nothing);
                if !is_move && count.pending() == 0 {
                    count.settled = count.settled.max(seat.target);
                }
                count.all = count.all.max(seat.target);
            }
            // Its replicas must prove that they are available before the others give them back.
            Role::FailedOver => seat.count.get_or_insert(nothing).settled = 0,
            Role::Ill | Role::Outgoing { .. } | Role::Reserved => {}
        }
    }
}

/// A user who lowers `max` lowers the sum, as far as no other cluster takes the replicas.
fn enforce_maximums(seats: &mut [Seat<'_>]) {
    if seats.iter().any(Seat::is_awaited) {
        return;
    }
    for seat in seats.iter_mut().filter(|seat| seat.role == Role::Active) {
        if let (Some(count), Some(quota)) = (&mut seat.count, seat.quota) {
            count.take(count.all.saturating_sub(quota.max));
        }
    }
}
