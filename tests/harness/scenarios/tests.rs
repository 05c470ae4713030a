use std::cell::RefCell;
use std::sync::Barrier;

use super::*;

thread_local! {
    /// The trace of a test: `(` is a set-up, `)` the end of a fixture, and a letter a scenario.
    static TRACE: RefCell<String> = const { RefCell::new(String::new()) };
}

fn trace(text: &str) {
    TRACE.with_borrow_mut(|trace| trace.push_str(text));
}

struct Fixture;

impl Drop for Fixture {
    fn drop(&mut self) {
        trace(")");
    }
}

fn set_up() -> Fixture {
    trace("(");
    Fixture
}

/// Runs the selected scenarios among a, b, c (after a), d (after c) and e. Returns the trace and the failures.
fn play(selected: &str, failing: &'static str, sharing: Sharing) -> (String, String) {
    let all = [("a", ""), ("b", ""), ("c", "a"), ("d", "c"), ("e", "")];
    let mut scenarios = Scenarios::new("suite", set_up);
    for (name, after) in all {
        let after: Vec<&str> = after.split_whitespace().collect();
        scenarios = scenarios.then(name, &after, move |_| {
            trace(name);
            assert!(!failing.contains(name), "on purpose");
        });
    }
    let positions: Vec<usize> = (0..all.len())
        .filter(|&position| selected.contains(all[position].0))
        .collect();
    let mut runner = Runner::new(scenarios, positions.clone(), sharing);
    let failed = positions
        .into_iter()
        .filter(|&position| runner.result(position).is_err())
        .map(|position| all[position].0)
        .collect();
    (TRACE.take(), failed)
}

#[test]
fn scenarios_run_in_order_with_their_prerequisites() {
    for (selected, failing, trace, failed) in [
        ("abcde", "", "(abcde)", ""),
        ("b", "", "(b)", ""),
        ("d", "", "(acd)", ""),
        ("bd", "", "(abcd)", ""),
        ("abcde", "b", "(ab)(acde)", "b"),
        ("abcde", "a", "(a)(be)", "acd"),
        ("de", "c", "(ac)(e)", "d"),
        ("abcde", "e", "(abcde)", "e"),
    ] {
        let played = play(selected, failing, Sharing::UntilFailure);
        assert_eq!(
            played,
            (trace.to_owned(), failed.to_owned()),
            "{selected} selected, {failing} failing"
        );
    }
}

#[test]
fn without_sharing_each_scenario_gets_a_new_fixture() {
    let (trace, failed) = play("abcde", "", Sharing::Never);
    assert_eq!((&*trace, &*failed), ("(a)(b)(ac)(acd)(e)", ""));
}

#[test]
fn a_failed_set_up_fails_every_scenario_and_is_not_repeated() {
    let broken = || -> Fixture {
        trace("(");
        panic!("no fleet")
    };
    let scenarios = Scenarios::new("suite", broken)
        .then("a", &[], |_| {})
        .then("b", &[], |_| {});
    let mut runner = Runner::new(scenarios, vec![0, 1], Sharing::UntilFailure);
    for position in [0, 1] {
        let expected = "the set-up failed: no fleet".to_owned();
        assert_eq!(runner.result(position), Err(expected));
    }
    assert_eq!(TRACE.take(), "(");
}

#[test]
fn concurrent_scenarios_overlap_and_have_their_own_results() {
    let meet = |fails: bool| -> Concurrent<Barrier> {
        Box::new(move |barrier| {
            barrier.wait();
            assert!(!fails, "on purpose");
        })
    };
    let scenarios = Scenarios::new("suite", || Barrier::new(2))
        .together([("a", meet(true)), ("b", meet(false))]);
    let mut runner = Runner::new(scenarios, vec![0, 1], Sharing::UntilFailure);
    assert_eq!(runner.result(0), Err("on purpose".to_owned()));
    assert_eq!(runner.result(1), Ok(()));
}

#[test]
fn failing_after_each_check_fails_only_that_scenario() {
    let scenarios = Scenarios::new("suite", || 0)
        .then("a", &[], |errors| *errors += 1)
        .then("b", &[], |_| {})
        .after_each(|errors| assert!(*errors == 0, "errors"));
    let mut runner = Runner::new(scenarios, vec![0, 1], Sharing::UntilFailure);
    assert_eq!(runner.result(0), Err("errors".to_owned()));
    assert_eq!(runner.result(1), Ok(()));
}

#[test]
fn a_test_is_named_after_its_module_and_function() {
    mod inner {
        pub(super) fn second(_: &u8) {}
    }
    fn first(_: &mut u8) {}
    let group = crate::scenarios! { || 0_u8; first, inner::second after [first] }.build();
    assert_eq!(
        group.names,
        ["scenarios::tests::first", "scenarios::tests::second"]
    );
    assert!(group.is_in("scenarios") && !group.is_in("tests"));
}
