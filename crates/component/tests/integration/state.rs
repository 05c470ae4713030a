//! Tests the state machine with the rows of its table, and with random histories.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::time::Duration;

use jiff::Timestamp;
use proptest::prelude::*;
use windlass_api::Time;
use windlass_component::error::Error;
use windlass_component::state::{Decision, Deletion, Next, Outcome, Timing, View, close, open};
use windlass_component::status::{ComponentStatus, Reason, State};
use windlass_status::Digest;
use windlass_status::kstatus;

const TIMING: Timing = Timing {
    timeout: Duration::from_secs(600),
    requeue: Duration::from_secs(900),
    retry: Duration::from_secs(30),
};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn digest(text: &str) -> Digest {
    Digest::of_bytes(text.as_bytes())
}

/// A status in `state`, for generation 1 and digest `a`.
fn before(state: State, since: Option<i64>) -> ComponentStatus {
    ComponentStatus {
        observed_generation: Some(1),
        processing_digest: Some(digest("a").to_string()),
        processing_since: since.map(|second| Time(at(second))),
        last_observed_at: Some(Time(at(0))),
        revision: Some(1),
        state: Some(state),
        ..ComponentStatus::default()
    }
}

fn first_seen() -> ComponentStatus {
    let condition = serde_json::json!({"type": "Ready", "status": "Unknown", "reason": "FirstSeen", "message": "",
        "lastTransitionTime": at(0)});
    ComponentStatus {
        processing_digest: None,
        revision: None,
        conditions: Some(vec![serde_json::from_value(condition).unwrap()]),
        ..before(State::Pending, None)
    }
}

fn not_ready(progress: bool) -> Outcome {
    Outcome::NotReady {
        waits_for: "Deployment n/a".into(),
        progress,
    }
}

fn passing(after: Option<u64>) -> Error {
    Error::retriable("Secret n/s is not there", after.map(Duration::from_secs))
}

fn lasting() -> Error {
    Error::Failed("it belongs to another".into())
}

fn outage() -> Error {
    let after = Some(Duration::from_secs(3));
    let message = "too many requests".into();
    Error::Outage { message, after }
}

fn ladder(activity: Reason, restart: bool) -> Next {
    Next::Ladder { activity, restart }
}

enum Pass {
    Load(Result<&'static str, Error>),
    Come(Outcome),
}

/// The row of the table in `state.rs`, the previous status, and the event; then the expected `processingSince`, state
/// and reason, and requeue.
type Row = (
    &'static str,
    ComponentStatus,
    Pass,
    Option<i64>,
    (State, Reason),
    Next,
);

fn rows() -> Vec<Row> {
    use Pass::{Come, Load};
    use State::{Deleting, DeletionPending, Error as Failed, Pending, Processing, Ready};
    let now = 10_000;
    let (recent, long_ago) = (Some(now - 599), Some(now - 600));
    let new = ComponentStatus::default;
    let seconds = |count| Next::After(Duration::from_secs(count));
    vec![
        (
            "1",
            new(),
            Load(Ok("a")),
            None,
            (Pending, Reason::FirstSeen),
            Next::Now,
        ),
        (
            "1, and a reference is missing",
            new(),
            Load(Err(passing(None))),
            None,
            (Pending, Reason::FirstSeen),
            Next::Now,
        ),
        (
            "2",
            before(Processing, recent),
            Load(Err(passing(Some(10)))),
            recent,
            (Pending, Reason::Retrying),
            seconds(10),
        ),
        (
            "2, late",
            before(Processing, long_ago),
            Load(Err(passing(Some(10)))),
            long_ago,
            (Pending, Reason::Timeout),
            seconds(10),
        ),
        (
            "2, by the retry interval",
            before(Processing, recent),
            Load(Err(passing(None))),
            recent,
            (Pending, Reason::Retrying),
            seconds(30),
        ),
        (
            "2, and it was ready",
            before(Ready, None),
            Load(Err(passing(Some(10)))),
            Some(now),
            (Pending, Reason::Retrying),
            seconds(10),
        ),
        (
            "3",
            before(Processing, long_ago),
            Load(Ok("b")),
            Some(now),
            (Pending, Reason::Restarting),
            Next::Now,
        ),
        (
            "3, the first",
            first_seen(),
            Load(Ok("a")),
            Some(now),
            (Pending, Reason::FirstSeen),
            Next::Now,
        ),
        (
            "3, from ready",
            before(Ready, None),
            Load(Ok("b")),
            Some(now),
            (Pending, Reason::Restarting),
            Next::Now,
        ),
        (
            "5",
            before(Processing, recent),
            Come(not_ready(false)),
            recent,
            (Processing, Reason::Processing),
            ladder(Reason::Processing, false),
        ),
        (
            "5, with progress",
            before(Processing, recent),
            Come(not_ready(true)),
            recent,
            (Processing, Reason::Processing),
            ladder(Reason::Processing, true),
        ),
        (
            "6",
            before(Processing, long_ago),
            Come(not_ready(false)),
            long_ago,
            (Failed, Reason::Timeout),
            ladder(Reason::Processing, false),
        ),
        (
            "7",
            before(Processing, recent),
            Come(Outcome::Failed(passing(Some(7)))),
            recent,
            (Pending, Reason::Retrying),
            seconds(7),
        ),
        (
            "7, an outage",
            before(Processing, recent),
            Come(Outcome::Failed(outage())),
            recent,
            (Pending, Reason::Retrying),
            Next::Backoff(Some(Duration::from_secs(3))),
        ),
        (
            "2, a Secret is missing",
            before(Processing, recent),
            Load(Err(Error::Missing("Secret n/s is not there".into()))),
            recent,
            (Pending, Reason::Retrying),
            seconds(10),
        ),
        (
            "8",
            before(Processing, long_ago),
            Come(Outcome::Failed(passing(None))),
            long_ago,
            (Pending, Reason::Timeout),
            seconds(30),
        ),
        (
            "9",
            before(Processing, recent),
            Come(Outcome::Failed(lasting())),
            recent,
            (Failed, Reason::Error),
            Next::Backoff(None),
        ),
        (
            "10",
            before(Processing, long_ago),
            Come(Outcome::Failed(lasting())),
            long_ago,
            (Failed, Reason::Timeout),
            Next::Backoff(None),
        ),
        (
            "11",
            before(Processing, recent),
            Come(Outcome::Ready),
            None,
            (Ready, Reason::Ready),
            Next::Now,
        ),
        (
            "11, late",
            before(Failed, long_ago),
            Come(Outcome::Ready),
            None,
            (Ready, Reason::Ready),
            Next::Now,
        ),
        (
            "12",
            before(Ready, None),
            Come(Outcome::Ready),
            None,
            (Ready, Reason::Ready),
            seconds(900),
        ),
        (
            "13",
            before(Ready, None),
            Come(not_ready(false)),
            Some(now),
            (Processing, Reason::Processing),
            ladder(Reason::Processing, false),
        ),
        (
            "13, by an error",
            before(Ready, None),
            Come(Outcome::Failed(lasting())),
            Some(now),
            (Failed, Reason::Error),
            Next::Backoff(None),
        ),
        (
            "14",
            before(Processing, long_ago),
            Come(Outcome::Deletion(Deletion::Processing {
                waits_for: "x".into(),
                progress: false,
            })),
            None,
            (Deleting, Reason::DeletionProcessing),
            ladder(Reason::DeletionProcessing, false),
        ),
        (
            "14, blocked",
            before(Processing, long_ago),
            Come(Outcome::Deletion(Deletion::Blocked("x".into()))),
            None,
            (Deleting, Reason::DeletionBlocked),
            ladder(Reason::DeletionBlocked, false),
        ),
        (
            "14, retrying",
            before(Processing, long_ago),
            Come(Outcome::Deletion(Deletion::Failed(passing(None)))),
            None,
            (DeletionPending, Reason::DeletionRetrying),
            seconds(30),
        ),
        (
            "14, an error",
            before(Processing, long_ago),
            Come(Outcome::Deletion(Deletion::Failed(lasting()))),
            None,
            (Failed, Reason::Error),
            Next::Backoff(None),
        ),
        (
            "suspended",
            before(Processing, long_ago),
            Come(Outcome::Suspended),
            None,
            (Pending, Reason::Suspended),
            seconds(900),
        ),
    ]
}

fn decide(view: &View<'_>, pass: &Pass) -> Decision {
    match pass {
        Pass::Load(Ok(text)) => open(view, &Ok(digest(text))).unwrap(),
        Pass::Load(Err(error)) => open(view, &Err(error.clone())).unwrap(),
        Pass::Come(outcome) => close(view, outcome),
    }
}

#[test]
fn each_event_gives_the_documented_state_and_requeue() {
    for (row, previous, pass, since, (state, reason), next) in rows() {
        let view = View {
            previous: &previous,
            generation: 2,
            timing: TIMING,
            now: at(10_000),
        };
        let decision = decide(&view, &pass);
        let status = &decision.status;
        assert_eq!(
            status.processing_since.as_ref().map(|t| t.0),
            since.map(at),
            "row {row}"
        );
        assert_eq!(status.state, Some(state), "row {row}");
        assert_eq!(status.ready().unwrap().reason, reason.as_str(), "row {row}");
        assert_eq!(decision.next, next, "row {row}");
        assert_eq!(status.observed_generation, Some(2), "row {row}");
        assert_eq!(
            status.processing_deadline.as_ref().map(|t| t.0),
            since.map(|second| at(second + 600)),
            "row {row}"
        );
        let (about, revision) = match &pass {
            Pass::Load(Ok("b")) => (Some(digest("b")), Some(2)),
            Pass::Come(Outcome::Deletion(_)) => (None, Some(1)),
            _ if row.starts_with('1') && row != "11" && row != "12" && previous.state.is_none() => {
                (None, None)
            }
            _ => (Some(digest("a")), Some(1)),
        };
        assert_eq!(
            status.processing_digest,
            about.map(|d| d.to_string()),
            "row {row}"
        );
        assert_eq!(status.revision, revision, "row {row}");
    }
}

#[test]
fn adding_the_finalizer_requeues_without_changing_the_status() {
    let previous = before(State::Pending, Some(9_000));
    let view = View {
        previous: &previous,
        generation: 2,
        timing: TIMING,
        now: at(10_000),
    };
    let decision = close(&view, &Outcome::FinalizerAdded);
    assert_eq!((decision.status, decision.next), (previous, Next::Now));
}

/// A spec or a reference that differs on every read must not keep a worker busy.
#[test]
fn repeated_restarts_back_off() {
    let mut status = before(State::Ready, None);
    let waits = ladder(Reason::Restarting, false);
    for (text, expected) in [("b", Next::Now), ("c", waits), ("d", waits)] {
        let view = View {
            previous: &status,
            generation: 1,
            timing: TIMING,
            now: at(10_000),
        };
        let decision = open(&view, &Ok(digest(text))).unwrap();
        assert_eq!(decision.next, expected, "{text}");
        status = decision.status;
    }
}

#[test]
fn unchanged_digest_lets_the_reconcile_continue() {
    let previous = before(State::Ready, None);
    let view = View {
        previous: &previous,
        generation: 1,
        timing: TIMING,
        now: at(10_000),
    };
    assert_eq!(open(&view, &Ok(digest("a"))), None);
}

#[test]
fn timeout_restarts_on_a_new_digest_and_after_losing_readiness() {
    let clock = |minute: i64, second: i64| at(minute * 60 + second);
    let mut status = before(State::Ready, None);
    let mut pass = |now: Timestamp, pass: Pass| {
        let view = View {
            previous: &status,
            generation: 2,
            timing: TIMING,
            now,
        };
        let decision = decide(&view, &pass);
        status = decision.status.clone();
        (
            status.state.unwrap(),
            status.ready().unwrap().reason.clone(),
            status.processing_since.as_ref().map(|t| t.0),
        )
    };
    let expect = |state, reason: &str, since| (state, reason.to_owned(), since);
    // The spec changes, and not all objects are ready. Then a Secret is deleted, and recreated with other content.
    let start = Some(clock(0, 0));
    assert_eq!(
        pass(clock(0, 0), Pass::Load(Ok("b"))),
        expect(State::Pending, "Restarting", start)
    );
    assert_eq!(
        pass(clock(0, 0), Pass::Come(not_ready(true))),
        expect(State::Processing, "Processing", start)
    );
    assert_eq!(
        pass(clock(4, 0), Pass::Load(Err(passing(Some(10))))),
        expect(State::Pending, "Retrying", start)
    );
    let anew = Some(clock(5, 0));
    assert_eq!(
        pass(clock(5, 0), Pass::Load(Ok("c"))),
        expect(State::Pending, "Restarting", anew)
    );
    assert_eq!(
        pass(clock(14, 59), Pass::Come(not_ready(false))),
        expect(State::Processing, "Processing", anew)
    );
    assert_eq!(
        pass(clock(15, 0), Pass::Come(not_ready(false))),
        expect(State::Error, "Timeout", anew)
    );
    assert_eq!(
        pass(clock(21, 0), Pass::Come(Outcome::Ready)),
        expect(State::Ready, "Ready", None)
    );
    // A Pod crashes, which starts the timeout again.
    let crashed = Some(clock(40, 0));
    assert_eq!(
        pass(clock(40, 0), Pass::Come(not_ready(false))),
        expect(State::Processing, "Processing", crashed)
    );
    assert_eq!(
        pass(clock(50, 0), Pass::Come(not_ready(false))),
        expect(State::Error, "Timeout", crashed)
    );
}

#[test]
fn kstatus_agrees_with_every_component_state() {
    for (row, previous, pass, ..) in rows() {
        let view = View {
            previous: &previous,
            generation: 2,
            timing: TIMING,
            now: at(10_000),
        };
        let status = decide(&view, &pass).status;
        let reason = status.ready().unwrap().reason.clone();
        let object = serde_json::json!({
            "apiVersion": "demo.example.com/v1", "kind": "Site",
            "metadata": {"name": "a", "generation": 2}, "status": status,
        });
        let expected = match (reason.as_str(), status.state.unwrap()) {
            ("Timeout", _) => kstatus::Status::Failed,
            (_, State::Ready) => kstatus::Status::Current,
            _ => kstatus::Status::InProgress,
        };
        assert_eq!(
            kstatus::compute(&object, at(10_000)).status,
            expected,
            "row {row}"
        );
    }
}

#[test]
fn unchanged_status_is_written_only_every_five_minutes() {
    let now = 10_000;
    let ready = View {
        previous: &before(State::Ready, None),
        generation: 1,
        timing: TIMING,
        now: at(now),
    };
    let first = close(&ready, &Outcome::Ready).status;
    for (later, is_written) in [(1, false), (299, false), (300, true)] {
        let view = View {
            previous: &first,
            now: at(now + later),
            ..ready
        };
        let next = close(&view, &Outcome::Ready).status;
        assert_eq!(next != first, is_written, "after {later} s");
    }
}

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
