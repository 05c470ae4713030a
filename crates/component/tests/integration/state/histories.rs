//! Tests the state machine with random histories.

use proptest::prelude::*;
use windlass_component::state::{Deletion, Next, Outcome, View, close, open};
use windlass_component::status::ComponentStatus;
use windlass_status::Digest;

use super::table::rows;
use super::{Pass, TIMING, at, decide, digest, lasting, not_ready, passing};

#[derive(Clone, Debug)]
enum Step {
    Digest(u8),
    Missing,
    Outcome(u8),
    Delete,
}

fn step() -> impl Strategy<Value = (Step, i64)> {
    let what = prop_oneof![
        3 => (0_u8..3).prop_map(Step::Digest),
        2 => Just(Step::Missing),
        6 => (0_u8..5).prop_map(Step::Outcome),
        1 => Just(Step::Delete),
    ];
    (what, prop_oneof![Just(0_i64), 1_i64..700, Just(600_i64)])
}

/// An independent model of the clock, computed from the whole history.
#[derive(Default)]
struct Oracle {
    digest: Option<Digest>,
    since: Option<i64>,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn timeout_matches_a_simple_model_for_random_histories(steps in proptest::collection::vec(step(), 1..40)) {
        let mut status = ComponentStatus { observed_generation: Some(1), ..ComponentStatus::default() };
        let mut oracle = Oracle::default();
        let mut now = 1_000;
        for (step, passed) in steps {
            now += passed;
            let view = View { previous: &status, generation: 1, timing: TIMING, now: at(now) };
            let ran = oracle.since.is_some();
            let mut is_ready = false;
            let mut restarts = false;
            let mut deletes = false;
            let decision = match step {
                Step::Digest(which) => {
                    let given = digest(&which.to_string());
                    restarts = oracle.digest != Some(given);
                    match open(&view, &Ok(given)) {
                        Some(decision) => {
                            prop_assert!(restarts);
                            oracle = Oracle { digest: Some(given), since: Some(now) };
                            decision
                        }
                        None => {
                            prop_assert!(!restarts);
                            continue;
                        }
                    }
                }
                Step::Missing => {
                    if oracle.digest.is_some() {
                        oracle.since.get_or_insert(now);
                    }
                    open(&view, &Err(passing(None))).unwrap()
                }
                Step::Outcome(_) if oracle.digest.is_none() => continue,
                Step::Outcome(4) => {
                    is_ready = true;
                    oracle.since = None;
                    close(&view, &Outcome::Ready)
                }
                Step::Outcome(which) => {
                    oracle.since.get_or_insert(now);
                    close(&view, &match which {
                        0 => not_ready(false),
                        1 => not_ready(true),
                        2 => Outcome::Failed(passing(None)),
                        _ => Outcome::Failed(lasting()),
                    })
                }
                Step::Delete => {
                    deletes = true;
                    oracle = Oracle::default();
                    close(&view, &Outcome::Deletion(Deletion::Blocked("x".into())))
                }
            };
            status = decision.status;
            let ready = status.ready().unwrap();
            prop_assert_eq!(status.processing_since.as_ref().map(|t| t.0), oracle.since.map(at));
            // The reason is Timeout exactly when processing has taken at least the timeout.
            let late = oracle.since.is_some_and(|since| now - since >= 600);
            prop_assert_eq!(ready.reason == "Timeout", late && !restarts && !deletes);
            // Becoming ready requeues immediately, but only once.
            if is_ready {
                prop_assert_eq!(decision.next == Next::Now, ran);
            }
            // The deadline is the start of processing plus the timeout.
            if !restarts && !deletes && !is_ready {
                let limit = status.processing_deadline.as_ref().map(|t| t.0);
                prop_assert_eq!(limit, oracle.since.map(|since| at(since + 600)));
            }
            let flags = status.conditions.iter().flatten().filter(|c| c.type_ != "Ready").count();
            prop_assert!(flags <= 1);
        }
    }

    #[test]
    fn transition_time_changes_only_when_the_status_changes(first in 0_usize..20, second in 0_usize..20, passed in 1_i64..1000) {
        let rows = rows();
        let (first, second) = (first % rows.len(), second % rows.len());
        let view = |previous, now| View { previous, generation: 1, timing: TIMING, now: at(now) };
        let one = decide(&view(&rows[first].1, 10_000), &rows[first].2).status;
        let Pass::Come(outcome) = &rows[second].2 else { return Ok(()) };
        let two = close(&view(&one, 10_000 + passed), outcome).status;
        let (was, is) = (one.ready().unwrap(), two.ready().unwrap());
        prop_assert_eq!(was.status == is.status, was.last_transition_time == is.last_transition_time);
    }
}
