//! Removing and replacing clusters.

use windlass_rollout::Readiness::{Failed, InProgress, Ready, ReadyAt, Unreachable};
use windlass_rollout::RolloutBinding;

use super::{LATER, current, limits, number, old, quarter, row, scheduled, unscheduled};

#[test]
fn removal_uses_the_budget_only_for_clusters_that_may_serve() {
    let none: [&[&str]; 4] = [&[], &[], &[], &[]];
    row(
        "to zero while nothing is ready",
        quarter(0),
        &[
            unscheduled("a", InProgress),
            unscheduled("b", Failed),
            unscheduled("c", Unreachable),
            unscheduled("d", ReadyAt(LATER)),
            unscheduled("e", Ready),
        ],
        [&[], &[], &["a", "b", "c", "d", "e"], &[]],
    );
    row(
        "surplus that isn't ready goes, also when nothing else is ready",
        limits(3, number(0), number(0)),
        &[
            current("a", InProgress),
            current("b", InProgress),
            current("c", InProgress),
            unscheduled("d", InProgress),
            unscheduled("e", Failed),
        ],
        [&[], &[], &["d", "e"], &[]],
    );
    row(
        "what may serve stays until others do",
        limits(1, number(0), number(1)),
        &[
            current("a", InProgress),
            unscheduled("b", Unreachable),
            unscheduled("c", ReadyAt(LATER)),
            unscheduled("d", Ready),
        ],
        [&[], &[], &["b", "c"], &[]],
    );
    row(
        "and goes when they do not suffice only if unavailable",
        limits(2, number(0), number(1)),
        &[
            current("a", InProgress),
            unscheduled("b", Unreachable),
            unscheduled("c", ReadyAt(LATER)),
            unscheduled("d", Ready),
        ],
        none,
    );
    row(
        "never bound: nothing is lost",
        limits(2, number(0), number(0)),
        &[
            current("a", Ready),
            RolloutBinding {
                previously_bound: false,
                ..unscheduled("b", Ready)
            },
        ],
        [&[], &[], &["b"], &[]],
    );
    row(
        "ready surplus goes before updates of ready ones",
        limits(2, number(1), number(0)),
        &[old("a", Ready), unscheduled("b", Ready)],
        [&[], &[], &["b"], &["a"]],
    );
}

#[test]
fn replacing_clusters_respects_max_surge_and_max_unavailable() {
    let olds = |r| {
        [
            unscheduled("a", r),
            unscheduled("b", r),
            unscheduled("c", r),
        ]
    };
    let news = || [scheduled("x"), scheduled("y"), scheduled("z")];
    let all = |r| [olds(r), news()].concat();
    row(
        "one out, one in",
        quarter(3),
        &all(Ready),
        [&[], &["x"], &["a"], &["y", "z"]],
    );
    row(
        "no surge: out first",
        limits(3, number(1), number(0)),
        &all(Ready),
        [&[], &[], &["a"], &["x", "y", "z"]],
    );
    row(
        "none unavailable: in first",
        limits(3, number(0), number(1)),
        &all(Ready),
        [&[], &["x"], &[], &["y", "z"]],
    );
    row(
        "the old clusters are dead: the new ones don't wait for them",
        quarter(3),
        &all(Unreachable),
        [&[], &["x", "y", "z"], &[], &[]],
    );
    row(
        "reachable ones first",
        limits(3, number(0), number(1)),
        &[
            olds(Ready).to_vec(),
            vec![
                RolloutBinding {
                    readiness: Unreachable,
                    ..scheduled("x")
                },
                scheduled("y"),
            ],
        ]
        .concat(),
        [&[], &["y"], &[], &["x"]],
    );
    row(
        "a revived failure is a load again",
        limits(2, number(0), number(0)),
        &[old("a", Failed), unscheduled("b", Ready), scheduled("c")],
        [&["a"], &[], &[], &["c"]],
    );
}
