//! What holds for one workload, whichever writes of a plan succeed.

use proptest::prelude::*;
use windlass_scheduler::division::{Quota, divide};

use super::super::counts::{
    ClusterAllocation, DivisionRole, ReplicaAvailability, ReplicaCount, advance_replica_counts,
};

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

fn seats(weights: [u32; 4]) -> Vec<ClusterAllocation<'static>> {
    let seat = |(cluster, weight)| ClusterAllocation {
        cluster,
        role: DivisionRole::Active,
        quota: Some(Quota::weighted(weight)),
        count: None,
        supply: ReplicaAvailability::default(),
        target: 0,
    };
    NAMES.into_iter().zip(weights).map(seat).collect()
}

fn counts(seats: &[ClusterAllocation<'_>]) -> Vec<u32> {
    seats
        .iter()
        .map(ClusterAllocation::total_replicas)
        .collect()
}

fn confirm(seat: &mut ClusterAllocation<'_>) {
    if let Some(ReplicaCount { all, settled }) = seat
        .count
        .as_mut()
        .filter(|_| seat.role == DivisionRole::Active)
    {
        *settled = *all;
        seat.supply.least = *all;
    }
}

#[test]
fn others_take_over_from_a_failed_cluster_and_give_back_once_it_is_available() {
    let mut seats = seats([3, 2, 1, 0]);
    for (role, is_available, expected) in [
        (DivisionRole::Active, true, [6, 4, 2, 0]),
        (DivisionRole::Ill, true, [6, 4, 2, 0]),
        (DivisionRole::FailedOver, true, [6, 8, 4, 0]),
        (DivisionRole::FailedOver, true, [6, 8, 4, 0]),
        (DivisionRole::Ill, false, [6, 8, 4, 0]),
        (DivisionRole::Active, false, [6, 8, 4, 0]),
        (DivisionRole::Active, true, [6, 4, 2, 0]),
    ] {
        seats[0].role = role;
        seats.iter_mut().filter(|_| is_available).for_each(confirm);
        advance_replica_counts("web", 12, &mut seats, true);
        assert_eq!(counts(&seats), expected, "{role:?}");
    }
}

#[test]
fn scaling_down_takes_nothing_from_an_outgoing_cluster_whose_successor_is_not_available() {
    let mut seats = seats([1, 1, 0, 0]);
    seats[0].role = DivisionRole::Outgoing { is_ill: false };
    for (seat, all) in seats.iter_mut().zip([6, 19]) {
        seat.count = Some(ReplicaCount { all, settled: 0 });
    }
    advance_replica_counts("web", 17, &mut seats, true);
    assert_eq!(counts(&seats), [6, 17, 0, 0]);
}

#[derive(Clone, Debug)]
enum Event {
    Scale(u32),
    Weigh(usize, u32),
    Become(usize, DivisionRole),
    Available(usize),
    /// A plan, with the writes that succeed.
    Plan([bool; 4]),
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let role = prop_oneof![
        3 => Just(DivisionRole::Active),
        1 => Just(DivisionRole::Ill),
        1 => Just(DivisionRole::FailedOver),
        1 => any::<bool>().prop_map(|is_ill| DivisionRole::Outgoing { is_ill }),
    ];
    let event = prop_oneof![
        1 => (0..40_u32).prop_map(Event::Scale),
        1 => (0..4_usize, 1..5_u32).prop_map(|(at, weight)| Event::Weigh(at, weight)),
        2 => (0..4_usize, role).prop_map(|(at, role)| Event::Become(at, role)),
        3 => (0..4_usize).prop_map(Event::Available),
        5 => any::<[bool; 4]>().prop_map(Event::Plan),
    ];
    prop::collection::vec(event, 0..60)
}

/// The sum of the counts and of the settled counts, without clusters that have failed over.
fn sums(seats: &[ClusterAllocation<'_>]) -> [u32; 2] {
    let seats = seats
        .iter()
        .filter(|seat| seat.role != DivisionRole::FailedOver);
    let counts = seats.filter_map(|seat| seat.count);
    counts.fold([0; 2], |[all, settled], it| {
        [all + it.all, settled + it.settled]
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2000,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// Each seat has a count, what really serves, whether the hub knows that, and whether its write succeeds.
    #[test]
    fn no_working_replica_stops_unless_the_total_is_covered(
        facts in prop::array::uniform4((0..9_u32, 0..9_u32, 0..3_u8, any::<bool>())),
        weights in prop::array::uniform4(0..4_u32),
        total in 0..20_u32,
    ) {
        let mut seats = seats(weights);
        for (seat, (all, serves, knowledge, _)) in seats.iter_mut().zip(facts) {
            let serves = serves.min(all);
            seat.count = Some(ReplicaCount { all, settled: all });
            seat.supply.least = if knowledge > 0 { serves } else { 0 };
            seat.supply.most = (knowledge > 0).then_some(serves);
            seat.supply.room = (knowledge > 1 && serves < all).then_some(serves);
        }
        advance_replica_counts("web", total, &mut seats, true);
        let before: u32 = facts.iter().map(|it| it.0.min(it.1)).sum();
        let after = seats.iter().zip(facts).map(|(seat, (all, serves, _, is_written))| {
            all.min(serves).min(if is_written { seat.total_replicas() } else { all })
        });
        prop_assert!(after.sum::<u32>() >= before.min(total), "{seats:?}");
    }

    #[test]
    fn sum_never_drops_below_the_total_and_is_exact_at_rest(events in events()) {
        let (mut seats, mut total) = (seats([1; 4]), 12);
        for event in events {
            match event {
                Event::Scale(new) => total = new,
                Event::Weigh(at, weight) => seats[at].quota = Some(Quota::weighted(weight)),
                Event::Become(at, role) => seats[at].role = role,
                Event::Available(at) => confirm(&mut seats[at]),
                Event::Plan(succeeds) => {
                    let (mut next, before) = (seats.clone(), sums(&seats));
                    advance_replica_counts("web", total, &mut next, true);
                    for ((seat, next), succeeds) in seats.iter_mut().zip(next).zip(succeeds) {
                        if matches!(seat.role, DivisionRole::Ill | DivisionRole::FailedOver) && seat.count.is_some() {
                            prop_assert_eq!(seat.total_replicas(), next.total_replicas());
                        }
                        seat.count = if succeeds { next.count } else { seat.count };
                    }
                    for (before, after) in before.into_iter().zip(sums(&seats)) {
                        prop_assert!(after >= before.min(total), "{seats:?}");
                    }
                }
            }
        }
        for (at, seat) in seats.iter_mut().enumerate() {
            if at == 0 || !matches!(seat.role, DivisionRole::Outgoing { .. }) {
                seat.role = DivisionRole::Active;
            }
        }
        for _ in 0..2 {
            advance_replica_counts("web", total, &mut seats, true);
            seats.iter_mut().for_each(confirm);
        }
        let quota = |seat: &ClusterAllocation<'static>| match seat.role {
            DivisionRole::Active => (seat.cluster, seat.quota.unwrap()),
            _ => (seat.cluster, Quota::NONE),
        };
        let quotas = Vec::from_iter(seats.iter().map(quota));
        prop_assert_eq!(counts(&seats), divide("web", total, &quotas).counts);
    }
}
