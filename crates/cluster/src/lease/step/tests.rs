//! Tests the decisions of a contender.

mod simulation;

use super::*;
use crate::clock;

fn contender(identity: &str) -> Contender {
    Contender {
        namespace: "n".into(),
        name: "l".into(),
        identity: identity.into(),
        timing: Timing::default(),
    }
}

fn wall(second: i64) -> Timestamp {
    Timestamp::from_second(1_000_000 + second).unwrap()
}

fn secs(seconds: f64) -> Duration {
    Duration::from_secs_f64(seconds)
}

/// A lease as the server has it.
fn lease(holder: &str, version: &str, promised: i32) -> Lease {
    Lease {
        metadata: ObjectMeta {
            name: Some("l".into()),
            namespace: Some("n".into()),
            resource_version: Some(version.into()),
            ..Default::default()
        },
        spec: Some(LeaseSpec {
            holder_identity: Some(holder.into()),
            lease_duration_seconds: Some(promised),
            lease_transitions: Some(3),
            acquire_time: Some(MicroTime(wall(-100))),
            renew_time: Some(MicroTime(wall(0))),
            ..Default::default()
        }),
    }
}

/// An event for a contender, at a given second.
#[derive(Clone, Copy)]
enum On {
    /// The contender read a lease with this holder, version and duration in seconds.
    Read(&'static str, &'static str, i32),
    /// The contender read its own lease from before its last renewal, with this version.
    Earlier(&'static str),
    /// The contender found no lease.
    None,
    /// The contender's write, sent at the event's time, succeeded and returned this version.
    Wrote(&'static str),
    Raced,
    Outage,
    News,
}

#[derive(Debug, PartialEq)]
enum Does {
    WaitUntil(f64),
    Look,
    Create,
    Replace(&'static str),
    Resign,
}

/// A description, the events, when the contender decides, and its decision.
type Row<'a> = (&'a str, &'a [(f64, On)], f64, Does);

fn does(history: &[(f64, On)], at: f64) -> Does {
    let base = clock::monotonic();
    let mut state = LeaseState::new(contender("me"));
    for (when, on) in history {
        let when = base + secs(*when);
        match *on {
            On::Read(holder, version, promised) => {
                state.observe(Some(lease(holder, version, promised)), when);
            }
            On::Earlier(version) => {
                let mut earlier = lease("me", version, 10);
                earlier.spec.as_mut().unwrap().renew_time = Some(MicroTime(wall(-2)));
                state.observe(Some(earlier), when);
            }
            On::None => state.observe(None, when),
            On::Wrote(version) => state.wrote(lease("me", version, 10), when),
            On::Raced => state.failed(Failed::Raced, when),
            On::Outage => state.failed(Failed::Outage, when),
            On::News => state.invalidate(),
        }
    }
    match step(&state, base + secs(at), wall(5)) {
        Step::Wait(until) => Does::WaitUntil((until - base).as_secs_f64()),
        Step::Look => Does::Look,
        Step::Resign(_) => Does::Resign,
        Step::Write(lease) => match lease.metadata.resource_version.as_deref() {
            None => Does::Create,
            Some("1") => Does::Replace("1"),
            Some("2") => Does::Replace("2"),
            other => panic!("{other:?}"),
        },
    }
}

#[test]
fn contender_chooses_its_next_step_from_the_lease_history() {
    use Does::{Create, Look, Replace, Resign, WaitUntil};
    use On::{None, Outage, Raced, Read, Wrote};
    let theirs = Read("other", "1", 10);
    let renewed = Read("other", "2", 10);
    let rows: &[Row] = &[
        ("knows nothing", &[], 0.0, Look),
        ("no lease, never one", &[(0.0, None)], 0.0, Create),
        ("given back", &[(0.0, Read("", "1", 1))], 0.0, Replace("1")),
        (
            "ours by a lost answer",
            &[(0.0, Read("me", "1", 10))],
            0.0,
            Replace("1"),
        ),
        ("held: looks again", &[(0.0, theirs)], 1.0, WaitUntil(2.0)),
        ("held: the time has come", &[(0.0, theirs)], 2.0, Look),
        (
            "held: unchanged so far",
            &[(0.0, theirs), (9.0, theirs)],
            9.5,
            WaitUntil(10.0),
        ),
        (
            "held: unchanged for long",
            &[(0.0, theirs), (9.0, theirs)],
            10.0,
            Replace("1"),
        ),
        (
            "held: renewed late",
            &[(0.0, theirs), (9.0, renewed)],
            10.0,
            WaitUntil(11.0),
        ),
        (
            "held: renewed late, then silence",
            &[(0.0, theirs), (9.0, renewed), (18.0, renewed)],
            18.9,
            WaitUntil(19.0),
        ),
        (
            "held: now it is over",
            &[(0.0, theirs), (9.0, renewed), (18.0, renewed)],
            19.0,
            Replace("2"),
        ),
        (
            "the holder has promised longer",
            &[(0.0, Read("other", "1", 60))],
            12.0,
            Look,
        ),
        (
            "the holder's longer promise is over",
            &[
                (0.0, Read("other", "1", 60)),
                (59.0, Read("other", "1", 60)),
            ],
            60.0,
            Replace("1"),
        ),
        (
            "the holder promises nothing: ours counts",
            &[(0.0, Read("other", "1", 0)), (9.0, Read("other", "1", 0))],
            9.9,
            WaitUntil(10.0),
        ),
        (
            "deleted while held",
            &[(0.0, theirs), (2.0, None)],
            2.0,
            WaitUntil(4.0),
        ),
        (
            "deleted, and the holder's time is over",
            &[(0.0, theirs), (9.0, None)],
            10.0,
            Create,
        ),
        (
            "news are looked at",
            &[(0.0, theirs), (0.5, On::News)],
            0.5,
            Look,
        ),
        (
            "somebody was first",
            &[(0.0, Read("", "1", 1)), (0.0, Raced)],
            0.1,
            WaitUntil(0.2),
        ),
        (
            "somebody was first: who?",
            &[(0.0, Read("", "1", 1)), (0.0, Raced)],
            0.2,
            Look,
        ),
        ("no answer: patience", &[(0.0, Outage)], 1.0, WaitUntil(2.0)),
        ("no answer: again", &[(0.0, Outage)], 2.0, Look),
        (
            "leads",
            &[(0.0, None), (0.0, Wrote("1"))],
            1.0,
            WaitUntil(2.0),
        ),
        (
            "leads: renews",
            &[(0.0, None), (0.0, Wrote("1"))],
            2.0,
            Replace("1"),
        ),
        (
            "leads: has renewed",
            &[(0.0, Wrote("1")), (2.0, Wrote("2"))],
            3.0,
            WaitUntil(4.0),
        ),
        (
            "leads: no answer, looks again soon",
            &[(0.0, Wrote("1")), (2.0, Outage)],
            2.1,
            WaitUntil(2.2),
        ),
        (
            "leads: no answer again",
            &[(0.0, Wrote("1")), (2.0, Outage), (2.2, Outage)],
            3.0,
            WaitUntil(4.2),
        ),
        (
            "leads: the server comes back without the lease",
            &[(0.0, Wrote("1")), (2.0, Outage), (2.2, None)],
            2.2,
            Resign,
        ),
        (
            "leads: looks before it renews again",
            &[(0.0, Wrote("1")), (2.0, Outage)],
            4.0,
            Look,
        ),
        (
            "leads: the lost renewal was done",
            &[(0.0, Wrote("1")), (2.0, Outage), (4.0, Read("me", "2", 10))],
            4.0,
            Replace("2"),
        ),
        (
            "leads: waits no longer than it may",
            &[(0.0, Wrote("1")), (4.0, Outage), (6.0, Outage)],
            6.5,
            WaitUntil(7.0),
        ),
        (
            "led: the deadline is over, and it tries again as before",
            &[(0.0, Wrote("1")), (4.0, Outage), (6.0, Outage)],
            7.0,
            WaitUntil(8.0),
        ),
        (
            "led: the server answers again",
            &[(0.0, Wrote("1")), (6.0, Outage), (30.0, Outage)],
            32.0,
            Look,
        ),
        (
            "led: nobody else has since",
            &[
                (0.0, Wrote("1")),
                (30.0, Outage),
                (32.0, Read("me", "1", 10)),
            ],
            32.0,
            Replace("1"),
        ),
        (
            "led: somebody else leads now",
            &[(0.0, Wrote("1")), (30.0, Outage), (32.0, renewed)],
            32.0,
            Resign,
        ),
        (
            "led: somebody else has, and has given it back",
            &[(0.0, Wrote("1")), (30.0, Outage), (32.0, Read("", "2", 1))],
            32.0,
            Resign,
        ),
        (
            "led: somebody may have, the lease is deleted",
            &[(0.0, Wrote("1")), (30.0, Outage), (32.0, None)],
            32.0,
            Resign,
        ),
        (
            "led: the server was restored, and names us still",
            &[(0.0, Wrote("1")), (30.0, Outage), (32.0, On::Earlier("2"))],
            32.0,
            Resign,
        ),
        (
            "led: woken up late, renews if nobody was faster",
            &[(0.0, Wrote("1"))],
            60.0,
            Replace("1"),
        ),
        (
            "led: away for too long",
            &[(0.0, Wrote("1")), (66.0, Outage)],
            67.0,
            Resign,
        ),
        (
            "leads: taken",
            &[(0.0, Wrote("1")), (2.0, Raced), (2.1, renewed)],
            2.1,
            Resign,
        ),
        (
            "leads: somebody has emptied it",
            &[(0.0, Wrote("1")), (2.0, Raced), (2.1, Read("", "2", 1))],
            2.1,
            Resign,
        ),
        (
            "leads: somebody has deleted it",
            &[(0.0, Wrote("1")), (2.0, Raced), (2.1, None)],
            2.1,
            Create,
        ),
    ];
    for (what, history, at, expected) in rows {
        assert_eq!(does(history, *at), *expected, "{what}");
    }
}

fn spec(lease: &Lease) -> LeaseSpec {
    lease.spec.clone().unwrap()
}

fn written(state: &LeaseState, now: Instant, at: Timestamp) -> Lease {
    match step(state, now, at) {
        Step::Write(lease) => *lease,
        other => panic!("{other:?}"),
    }
}

#[test]
fn acquiring_renewing_and_releasing_write_the_right_lease_fields() {
    let now = clock::monotonic();
    let mut state = LeaseState::new(contender("me"));
    state.observe(None, now);
    let new = written(&state, now, wall(1));
    assert_eq!(new.metadata.name.as_deref(), Some("l"));
    assert_eq!(new.metadata.namespace.as_deref(), Some("n"));
    assert_eq!(spec(&new).lease_transitions, Some(0));
    assert_eq!(spec(&new).lease_duration_seconds, Some(10));
    assert_eq!(spec(&new).acquire_time, Some(MicroTime(wall(1))));

    let mut old = lease("", "1", 1);
    old.metadata.labels = Some([("kept".to_owned(), "yes".to_owned())].into());
    let mut state = LeaseState::new(contender("me"));
    state.observe(Some(old.clone()), now);
    let taken = written(&state, now, wall(1));
    assert_eq!(taken.metadata, old.metadata);
    assert_eq!(spec(&taken).holder_identity.as_deref(), Some("me"));
    assert_eq!(spec(&taken).lease_transitions, Some(4));

    state.wrote(taken.clone(), now);
    let due = now + Timing::default().retry();
    let renewed = written(&state, due, wall(1));
    assert_eq!(spec(&renewed).acquire_time, spec(&taken).acquire_time);
    assert_eq!(spec(&renewed).lease_transitions, Some(4));
    assert_ne!(
        spec(&renewed).renew_time,
        spec(&taken).renew_time,
        "a wall clock that stands still makes no renewal that nobody sees"
    );

    let released = state.released(wall(3)).unwrap();
    assert_eq!(spec(&released).holder_identity.as_deref(), Some(""));
    assert_eq!(spec(&released).lease_duration_seconds, Some(1));
    assert_eq!(spec(&released).lease_transitions, Some(4));
    state.observe(Some(lease("other", "9", 10)), now);
    assert_eq!(
        state.released(wall(3)),
        None,
        "what is another's is left alone"
    );
}

#[test]
fn inconsistent_lease_durations_are_rejected() {
    let timing = |lease, renew, retry| Timing::new(secs(lease), secs(renew), secs(retry));
    assert_eq!(timing(10.0, 7.0, 2.0), Ok(Timing::default()));
    assert!(timing(4.0, 3.0, 1.0).is_ok());
    for (lease, renew, retry, word) in [
        (0.0, 0.0, 0.0, "lease duration"),
        (1.5, 1.0, 0.1, "lease duration"),
        (1e10, 1.0, 0.1, "lease duration"),
        (10.0, 10.0, 2.0, "nine tenths"),
        (10.0, 2.0, 2.0, "retry period"),
        (10.0, 7.0, 0.0, "retry period"),
    ] {
        let error = timing(lease, renew, retry).unwrap_err();
        assert!(error.contains(word), "{lease} {renew} {retry}: {error}");
    }
}
