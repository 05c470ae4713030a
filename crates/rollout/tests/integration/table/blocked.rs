//! Bindings that can't get their content yet, or at all.

use windlass_rollout::Readiness::{
    DiffReported, Failed, InProgress, Ready, Refused, Unreachable, Withheld,
};
use windlass_rollout::RolloutBinding;

use super::{current, deleting, limits, number, old, on, row, scheduled, unscheduled, waiting};

#[test]
fn binding_with_unknown_content_does_not_block_others() {
    row(
        "it stays, though it would move in every class",
        limits(3, number(3), number(3)),
        &[
            waiting(old("a", Ready)),
            waiting(old("b", Failed)),
            waiting(RolloutBinding {
                settings_only: true,
                ..old("c", Ready)
            }),
            waiting(scheduled("d")),
        ],
        [&[], &[], &[], &["a", "b", "c", "d"]],
    );
    row(
        "others go on, within the budget",
        limits(3, number(1), number(0)),
        &[waiting(old("a", Ready)), old("b", Ready), old("c", Ready)],
        [&["b"], &[], &[], &["a", "c"]],
    );
    row(
        "what is not available is not, whether it has yet to get its first or is down",
        limits(4, number(2), number(0)),
        &[
            old("a", Ready),
            old("b", Ready),
            waiting(scheduled("c")),
            waiting(old("d", Failed)),
        ],
        [&[], &[], &[], &["a", "b", "c", "d"]],
    );
    row(
        "it takes no slot",
        limits(2, number(1), number(0)),
        &[waiting(old("a", InProgress)), old("b", InProgress)],
        [&["b"], &[], &[], &["a"]],
    );
    row(
        "nothing goes whose place it is to take",
        limits(2, number(0), number(1)),
        &[
            old("a", Ready),
            unscheduled("b", Ready),
            waiting(scheduled("c")),
        ],
        [&[], &[], &[], &["a", "c"]],
    );
    row(
        "it takes no place of those that may be bound",
        limits(3, number(1), number(0)),
        &[waiting(scheduled("a")), scheduled("b"), scheduled("c")],
        [&[], &["b", "c"], &[], &["a"]],
    );
}

#[test]
fn binding_waits_while_its_cluster_has_another_binding() {
    row(
        "an update waits for the deletion of another",
        limits(1, number(1), number(1)),
        &[
            on("x", old("a", Failed)),
            deleting(on("x", old("b", Ready))),
        ],
        [&[], &[], &[], &["a"]],
    );
    row(
        "a second live one isn't bound",
        limits(1, number(1), number(1)),
        &[on("x", current("a", Ready)), on("x", scheduled("b"))],
        [&[], &[], &[], &["b"]],
    );
}

#[test]
fn cluster_that_refuses_its_content_uses_no_budget() {
    let one = |target| limits(target, number(1), number(1));
    row(
        "the others move one at a time",
        one(3),
        &[current("a", Refused), old("b", Ready), old("c", Ready)],
        [&["b"], &[], &[], &["c"]],
    );
    row(
        "and wait for each other",
        one(3),
        &[
            current("a", Refused),
            current("b", InProgress),
            old("c", Ready),
        ],
        [&[], &[], &[], &["c"]],
    );
    row(
        "however many refuse, no more of the others move",
        one(5),
        &[
            current("a", Refused),
            current("b", Refused),
            current("c", Refused),
            old("d", Ready),
            old("e", Ready),
        ],
        [&["d"], &[], &[], &["e"]],
    );
    row(
        "given something else it may take that, and is one of them again",
        one(3),
        &[old("a", Refused), old("b", Ready), old("c", Ready)],
        [&["a"], &[], &[], &["b", "c"]],
    );
    row(
        "differences are reported by the others",
        one(3),
        &[
            current("a", Refused),
            old("b", DiffReported),
            old("c", DiffReported),
        ],
        [&["b"], &[], &[], &["c"]],
    );
    row(
        "it gives way to another cluster",
        limits(1, number(1), number(0)),
        &[current("a", Refused), scheduled("b")],
        [&[], &["b"], &[], &[]],
    );
}

#[test]
fn cluster_with_withheld_content_keeps_serving_but_uses_a_slot() {
    let one = || limits(3, number(1), number(1));
    row(
        "the others wait: what can't be placed may be placed after all, and then at once",
        one(),
        &[current("a", Withheld), old("b", Ready), old("c", Ready)],
        [&[], &[], &[], &["b", "c"]],
    );
    row(
        "they also wait if their own version is withheld",
        one(),
        &[
            current("a", Withheld),
            old("b", Withheld),
            old("c", Withheld),
        ],
        [&[], &[], &[], &["b", "c"]],
    );
    row(
        "within the budget the next may follow",
        limits(3, number(2), number(1)),
        &[current("a", Withheld), old("b", Ready), old("c", Ready)],
        [&["b"], &[], &[], &["c"]],
    );
    row(
        "it is the first to get the next version: it takes nothing from the others",
        one(),
        &[old("a", Ready), old("b", Ready), old("c", Withheld)],
        [&["c"], &[], &[], &["a", "b"]],
    );
    row(
        "it serves: while another is down it stays as it is",
        one(),
        &[old("a", Withheld), old("b", Failed), old("c", Ready)],
        [&["b"], &[], &[], &["a", "c"]],
    );
    row(
        "nor is it removed then",
        one(),
        &[
            unscheduled("a", Withheld),
            current("b", Failed),
            current("c", Ready),
        ],
        [&[], &[], &[], &[]],
    );
    row(
        "it carries the resources, so that it counts against the surge",
        limits(2, number(1), number(0)),
        &[
            unscheduled("a", Withheld),
            current("b", Failed),
            scheduled("c"),
        ],
        [&[], &["c"], &[], &[]],
    );
}

#[test]
fn withheld_content_leaves_no_budget_for_a_silent_cluster_that_may_serve() {
    for (name, first, changed) in [
        ("the others serve for good", Ready, &["c"][..]),
        ("one of them may change at any moment", Withheld, &[]),
    ] {
        let held: &[&str] = if changed.is_empty() { &["c"] } else { &[] };
        row(
            name,
            limits(3, number(1), number(1)),
            &[
                current("a", first),
                current("b", Ready),
                old("c", Unreachable),
            ],
            [changed, &[], &[], held],
        );
        row(
            name,
            limits(3, number(1), number(1)),
            &[
                current("a", first),
                current("b", Ready),
                unscheduled("c", Unreachable),
            ],
            [&[], &[], changed, &[]],
        );
    }
}
