//! Tests the state machine of a component.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod histories;
mod table;

use std::time::Duration;

use jiff::Timestamp;
use windlass_api::Time;
use windlass_component::error::Error;
use windlass_component::state::{Decision, Next, Outcome, Timing, View, close, open};
use windlass_component::status::{ComponentStatus, Reason, State};
use windlass_status::Digest;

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

fn decide(view: &View<'_>, pass: &Pass) -> Decision {
    match pass {
        Pass::Load(Ok(text)) => open(view, &Ok(digest(text))).unwrap(),
        Pass::Load(Err(error)) => open(view, &Err(error.clone())).unwrap(),
        Pass::Come(outcome) => close(view, outcome),
    }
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
