//! Binding clusters, and updating them within `maxUnavailable`.

use jiff::SignedDuration;
use windlass_rollout::Readiness::{Drifted, Failed, InProgress, Ready, ReadyAt, Unreachable};
use windlass_rollout::{RollingPlan, RollingView, RolloutBinding, plan_rolling};

use super::{LATER, NOW, current, down, limits, number, old, plan, quarter, row, scheduled};

#[test]
fn first_rollout_binds_all_clusters_at_once() {
    row(
        "N=3",
        quarter(3),
        &[scheduled("a"), scheduled("b"), scheduled("c")],
        [&[], &["a", "b", "c"], &[], &[]],
    );
    row(
        "even without any budget",
        limits(3, number(0), number(0)),
        &[scheduled("a"), scheduled("b"), scheduled("c")],
        [&[], &["a", "b", "c"], &[], &[]],
    );
    row(
        "a cluster joins a PickAll",
        limits(3, number(0), number(0)),
        &[current("a", Ready), current("b", Ready), scheduled("c")],
        [&[], &["c"], &[], &[]],
    );
}

#[test]
fn change_rolls_out_within_max_unavailable() {
    let all = ["a", "b", "c", "d", "e"];
    row(
        "all ready: 25% of 5 is 2",
        quarter(5),
        &all.map(|n| old(n, Ready)),
        [&["a", "b"], &[], &[], &["c", "d", "e"]],
    );
    row(
        "two on their way: wait",
        quarter(5),
        &[
            current("a", InProgress),
            current("b", InProgress),
            old("c", Ready),
            old("d", Ready),
            old("e", Ready),
        ],
        [&[], &[], &[], &["c", "d", "e"]],
    );
    row(
        "one there: the next",
        quarter(5),
        &[
            current("a", Ready),
            current("b", InProgress),
            old("c", Ready),
            old("d", Ready),
            old("e", Ready),
        ],
        [&["c"], &[], &[], &["d", "e"]],
    );
    row(
        "the new version fails on two: it stops",
        quarter(5),
        &[
            current("a", Failed),
            current("b", Failed),
            old("c", Ready),
            old("d", InProgress),
            old("e", Ready),
        ],
        [&[], &[], &[], &["c", "d", "e"]],
    );
    row(
        "a first version that never became ready is replaced, in portions",
        quarter(5),
        &all.map(|n| old(n, InProgress)),
        [&["a", "b"], &[], &[], &["c", "d", "e"]],
    );
    row(
        "also with maxUnavailable 0, one by one",
        limits(2, number(0), number(1)),
        &[old("a", InProgress), old("b", Ready)],
        [&["a"], &[], &[], &["b"]],
    );
    row(
        "settings that touch no object: at once",
        limits(2, number(0), number(0)),
        &[
            RolloutBinding {
                settings_only: true,
                ..old("a", Ready)
            },
            RolloutBinding {
                settings_only: true,
                ..old("b", Unreachable)
            },
        ],
        [&["a", "b"], &[], &[], &[]],
    );
}

#[test]
fn only_clusters_that_are_down_skip_their_turn() {
    let all = ["a", "b", "c", "d", "e"];
    row(
        "all have failed, but serve",
        quarter(5),
        &all.map(|n| old(n, Failed)),
        [&["a", "b"], &[], &[], &["c", "d", "e"]],
    );
    for readiness in [Failed, InProgress] {
        row(
            "all are down",
            quarter(5),
            &all.map(|n| down(old(n, readiness))),
            [&all, &[], &[], &[]],
        );
    }
    row(
        "the first batch has failed again",
        limits(3, number(1), number(1)),
        &[current("a", Failed), old("b", Failed), old("c", Failed)],
        [&[], &[], &[], &["b", "c"]],
    );
    row(
        "one goes down while the version hangs on another",
        limits(3, number(1), number(1)),
        &[
            current("a", InProgress),
            down(old("b", InProgress)),
            old("c", Ready),
        ],
        [&[], &[], &[], &["b", "c"]],
    );
    row(
        "a report from before a silence doesn't count",
        limits(3, number(1), number(1)),
        &all.map(|n| down(old(n, Unreachable)))[..3],
        [&[], &[], &[], &["a", "b", "c"]],
    );
    row(
        "the clusters that the last version has broken come first",
        quarter(5),
        &[
            old("a", Ready),
            old("b", Drifted),
            old("c", Drifted),
            old("d", Failed),
            old("e", InProgress),
        ],
        [&["d", "e"], &[], &[], &["a", "b", "c"]],
    );
}

#[test]
fn unreachable_clusters_count_against_max_unavailable() {
    let names: Vec<String> = (0..100).map(|i| format!("c{i:02}")).collect();
    let fleet = |unreachable: usize| -> Vec<_> {
        let each = names.iter().enumerate();
        each.map(|(i, n)| old(n, if i < unreachable { Unreachable } else { Ready }))
            .collect()
    };
    assert_eq!(plan(&quarter(100), &fleet(50)).update, Vec::<String>::new());
    // Half of the fleet reconnects: only as many as the budget allows change.
    assert_eq!(plan(&quarter(100), &fleet(0)).update.len(), 25);
    // Unreachable clusters count as unavailable, so they use 5 of the 25 slots.
    assert_eq!(plan(&quarter(100), &fleet(5)).update, names[..25]);
    assert_eq!(plan(&quarter(100), &fleet(25)).update, names[..25]);
    assert_eq!(plan(&quarter(100), &fleet(26)).update, Vec::<String>::new());
}

#[test]
fn rollout_continues_when_the_unavailable_period_ends() {
    let subject = [
        current("a", ReadyAt(LATER)),
        old("b", Ready),
        old("c", Ready),
    ];
    let one = |target| limits(target, number(1), number(1));
    let now = plan(&one(3), &subject);
    assert!(now.update.is_empty());
    assert_eq!(now.wake_at, Some(LATER));
    let view = RollingView {
        bindings: &subject,
        target: 3,
        max_unavailable: Some(&number(1)),
        max_surge: None,
    };
    let then = plan_rolling(&view, LATER);
    assert_eq!(then.update, ["b"]);
    assert_eq!(then.wake_at, None);
    // If no binding waits, there is no wake-up.
    let settled = plan(&one(1), &[current("a", ReadyAt(LATER))]);
    assert_eq!(settled, RollingPlan::default());
    let past = NOW - SignedDuration::from_secs(1);
    assert_eq!(plan(&one(1), &[old("a", ReadyAt(past))]).update, ["a"]);
}
