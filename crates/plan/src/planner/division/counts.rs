//! The next replica counts of one workload.
//!
//! Growth is written at once. If it belongs to a move, it is *pending* until the cluster is available with it. A
//! cluster shrinks only by what the stored counts have in excess, so the writes of one plan can succeed in any order.
//! It also keeps the replicas that may serve, as far as those that do serve elsewhere don't cover the total.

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

/// What a cluster reports about its replicas. The default is that nothing is known.
#[derive(Clone, Copy, Debug, Default)]
pub struct Supply {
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
pub struct Seat<'a> {
    pub cluster: &'a str,
    pub role: Role,
    /// None if no rule matches it.
    pub quota: Option<Quota>,
    /// Its stored count, and after [`step`] its next one. None: it has no record.
    pub count: Option<Count>,
    pub supply: Supply,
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

    /// The part of its count that serves for certain.
    fn serving(&self) -> u32 {
        self.supply.least.min(self.settled())
    }

    /// The part of its target that it can't run.
    pub fn shortfall(&self) -> u32 {
        let room = self.supply.room.filter(|_| self.role == Role::Active);
        room.map_or(0, |room| self.target.saturating_sub(room))
    }

    /// Lowers the count by up to `wanted`, and returns by how much. `serving` is the sum over all seats. The replicas
    /// that may serve stay as far as those of the others don't cover the total. A cluster stops the others first.
    fn give_up(&mut self, wanted: u32, total: u32, serving: &mut u64) -> u32 {
        let others = *serving - u64::from(self.serving());
        let uncovered = total.saturating_sub(u32::try_from(others).unwrap_or(u32::MAX));
        let floor = self
            .supply
            .earlier
            .unwrap_or(uncovered.min(self.supply.most.unwrap_or(u32::MAX)));
        let taken = wanted.min(self.all().saturating_sub(floor));
        self.count.iter_mut().for_each(|count| count.take(taken));
        *serving = others + u64::from(self.serving());
        taken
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

/// The replicas that the clusters don't take.
#[derive(Clone, Copy, Debug, Default)]
pub struct Leftover {
    /// The rules give them to no cluster.
    pub no_room: u32,
    /// Those, and the ones that only clusters have which can't run them.
    pub missing: u32,
}

/// Takes the next step towards the division of `total`. Without `is_gradual`, all counts go to their targets at once.
pub fn step(workload: &str, total: u32, seats: &mut [Seat<'_>], is_gradual: bool) -> Leftover {
    let unplaced = aim(workload, total, seats);
    for seat in seats.iter_mut() {
        if let Some((count, earlier)) = seat.count.as_mut().zip(seat.supply.earlier) {
            (count.all, count.settled) = (count.all.max(earlier), count.settled.max(earlier));
        }
    }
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
fn aim(workload: &str, total: u32, seats: &mut [Seat<'_>]) -> Leftover {
    let stays = |seat: &&Seat<'_>| !matches!(seat.role, Role::Outgoing { .. });
    let unmatched = match seats.iter().filter(stays).any(|it| it.quota.is_some()) {
        true => Quota::NONE,
        false => Quota::EQUAL,
    };
    let mut quotas = Vec::from_iter(seats.iter().map(|it| it.quota.unwrap_or(unmatched)));
    // Raises the targets of the seats with these roles to their shares.
    let among = |seats: &mut [Seat<'_>], quotas: &[Quota], roles: &[Role], total| {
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
    let mut no_room = among(
        seats,
        &quotas,
        &[Role::Active, Role::Reserved, Role::Ill],
        total,
    );
    let (mut rest, mut is_short) = (total, false);
    for seat in seats.iter_mut().filter(|seat| seat.role == Role::Ill) {
        let (all, settled) = (seat.target, 0);
        let count = seat.count.get_or_insert(Count { all, settled });
        let usable = count.settled.min(seat.supply.room.unwrap_or(u32::MAX));
        is_short |= usable < seat.target;
        seat.target = seat.target.min(usable);
        rest -= seat.target;
    }
    let healthy = [Role::Active, Role::Reserved];
    if is_short {
        no_room = among(seats, &quotas, &healthy, rest);
    }
    // A full cluster keeps its target. Otherwise it would no longer look full, and would get the replicas back.
    let mut missing = no_room;
    while limit_full(seats, &mut quotas) {
        missing = among(seats, &quotas, &healthy, rest);
    }
    Leftover { no_room, missing }
}

/// Limits the quotas of the clusters that can't reach their targets. Returns whether any has changed.
fn limit_full(seats: &[Seat<'_>], quotas: &mut [Quota]) -> bool {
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
    let mut serving = sum(&Seat::serving);
    let mut givers: Vec<_> = seats.iter_mut().filter(|it| it.excess() > 0).collect();
    givers.stable_sort_by_key(|seat| {
        let rank = match seat.role {
            Role::Outgoing { is_ill: true } => 0,
            Role::Outgoing { is_ill: false } => 1,
            _ => 2,
        };
        // Those that may not serve go first.
        (rank, seat.serving() >= seat.all(), seat.cluster)
    });
    for seat in &mut givers {
        let mut wanted = seat.excess().min(seat.count.map_or(0, Count::pending));
        if seat.role != Role::Active {
            wanted = within(beyond_total(relied_on + u64::from(wanted)), wanted);
        }
        spare -= u64::from(seat.give_up(within(spare, wanted), total, &mut serving));
    }
    let mut settled = beyond_total(relied_on).min(spare);
    for seat in givers {
        settled -= u64::from(seat.give_up(within(settled, seat.excess()), total, &mut serving));
    }
}

/// As much of `wanted` as a budget has.
fn within(budget: u64, wanted: u32) -> u32 {
    wanted.min(u32::try_from(budget).unwrap_or(u32::MAX))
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
    let is_behind = |seat: &Seat<'_>| {
        let takes = matches!(seat.role, Role::Active | Role::Reserved);
        seat.supply.earlier.is_some() || takes && seat.serving() < seat.target
    };
    if seats.iter().any(|it| it.is_awaited() || is_behind(it)) {
        return;
    }
    for seat in seats.iter_mut().filter(|seat| seat.role == Role::Active) {
        if let (Some(count), Some(quota)) = (&mut seat.count, seat.quota) {
            count.take(count.all.saturating_sub(quota.max));
        }
    }
}
