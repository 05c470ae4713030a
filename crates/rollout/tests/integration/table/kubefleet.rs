//! KubeFleet's test cases.

use windlass_rollout::Readiness::{DiffReported, Failed, InProgress, Ready};

use super::{
    current, deleting, down, limits, number, old, on, quarter, row, scheduled, unscheduled,
};

#[test]
fn rolling_plan_handles_kubefleets_test_cases() {
    row(
        "1 Scheduled, nothing else: bound at once",
        quarter(1),
        &[scheduled("a")],
        [&[], &["a"], &[], &[]],
    );
    row(
        "failed and out of date moves even with maxUnavailable 0",
        limits(1, number(0), number(1)),
        &[old("a", Failed)],
        [&["a"], &[], &[], &[]],
    );
    // In KubeFleet, the ones in progress wait. Here, one of them uses the second slot, so that a first version that
    // never becomes ready can be replaced.
    row(
        "1 down and 4 in progress, out of date: that one and one more",
        quarter(5),
        &[
            old("a", InProgress),
            old("b", InProgress),
            down(old("c", Failed)),
            old("d", InProgress),
            old("e", InProgress),
        ],
        [&["a", "c"], &[], &[], &["b", "d", "e"]],
    );
    row(
        "3 down and 2 ready out of date: those that are down",
        quarter(5),
        &[
            down(old("a", Failed)),
            old("b", Ready),
            down(old("c", Failed)),
            old("d", Ready),
            down(old("e", Failed)),
        ],
        [&["a", "c", "e"], &[], &[], &["b", "d"]],
    );
    row(
        "maxUnavailable 0, all ready and out of date: all wait",
        limits(2, number(0), number(1)),
        &[old("a", Ready), old("b", Ready)],
        [&[], &[], &[], &["a", "b"]],
    );
    row(
        "2 ready Unscheduled, N=2: one goes",
        quarter(2),
        &[unscheduled("a", Ready), unscheduled("b", Ready)],
        [&[], &[], &["a"], &[]],
    );
    row(
        "only deleting bindings: nothing to do",
        quarter(2),
        &[deleting(old("a", Ready)), deleting(unscheduled("b", Ready))],
        [&[], &[], &[], &[]],
    );
    row(
        "surge 1, two loads of which one is going: one is bound",
        limits(2, number(1), number(1)),
        &[
            current("a", Ready),
            deleting(old("b", Ready)),
            scheduled("c"),
            scheduled("d"),
        ],
        [&[], &["c"], &[], &["d"]],
    );
    row(
        "N=2, maxUnavailable 2, one ready and one going: it may go too",
        limits(2, number(2), number(0)),
        &[unscheduled("a", Ready), deleting(unscheduled("b", Ready))],
        [&[], &[], &["a"], &[]],
    );
    row(
        "a cluster picked again waits for its old binding",
        quarter(2),
        &[
            deleting(on("x", old("a", Ready))),
            on("x", scheduled("b")),
            scheduled("c"),
        ],
        [&[], &["c"], &[], &["b"]],
    );
    row(
        "ReportDiff: ready, and no load",
        limits(2, number(1), number(0)),
        &[
            current("a", DiffReported),
            old("b", DiffReported),
            scheduled("c"),
            scheduled("d"),
        ],
        [&["b"], &["c", "d"], &[], &[]],
    );
}
