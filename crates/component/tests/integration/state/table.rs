//! Tests each row of the state table.

use std::time::Duration;

use windlass_component::error::Error;
use windlass_component::state::{Deletion, Next, Outcome, View, close};
use windlass_component::status::{ComponentStatus, Reason, State};
use windlass_status::kstatus;

use super::{
    Pass, TIMING, at, before, decide, digest, first_seen, ladder, lasting, not_ready, outage,
    passing,
};

/// The row of the table in `src/state.rs`, the previous status, and the event; then the expected `processingSince`,
/// state and reason, and requeue.
pub(super) type Row = (
    &'static str,
    ComponentStatus,
    Pass,
    Option<i64>,
    (State, Reason),
    Next,
);

pub(super) fn rows() -> Vec<Row> {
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
