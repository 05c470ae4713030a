//! The table of verdicts, and random histories of processes that die, pause, and lose answers at any moment.

use proptest::prelude::*;

use super::*;

fn claim(hub: &str, session: &str) -> Claim {
    Claim {
        hub: hub.into(),
        session: session.into(),
        cluster: "east".into(),
        ..Default::default()
    }
}

#[test]
fn write_access_depends_on_the_hub_and_session_in_the_ownership_lock() {
    let contested = Claim {
        contested_by: Some("p1".into()),
        ..claim("hub", "p2")
    };
    #[rustfmt::skip]
    let rows = [
        ("joined before there were claims", false, false, None, Verdict::Sign),
        ("deleted by hand", true, false, None, Verdict::Sign),
        ("lost, and the other hub left", false, true, None, Verdict::Lost),
        ("another hub's", true, false, Some(claim("other", "p1")), Verdict::Another),
        ("a copy's that was chosen", true, false, Some(claim("hub/x", "p1")), Verdict::Another),
        ("contested", false, false, Some(contested.clone()), Verdict::Contested),
        ("contested by us", true, false, Some(contested), Verdict::Contested),
        ("ours", true, false, Some(claim("hub", "p1")), Verdict::Ours),
        ("ours, by a lost answer", false, false, Some(claim("hub", "p1")), Verdict::Ours),
        ("an earlier leader's", false, false, Some(claim("hub", "p0")), Verdict::Sign),
        ("signed over", true, false, Some(claim("hub", "p2")), Verdict::Contest),
        ("joined again", true, false, Some(claim("hub", "")), Verdict::Sign),
        ("given back by join", false, true, Some(claim("hub", "")), Verdict::Sign),
    ];
    for (about, signed, lost, ownership_lock, expected) in rows {
        let me = Me {
            hub: "hub",
            session: "p1",
            has_signed: signed,
            has_lost: lost,
        };
        assert_eq!(decide(me, ownership_lock.as_ref()), expected, "{about}");
    }
}

#[test]
fn ownership_lock_conflict_message_names_the_other_hub_and_the_fix() {
    let me = Me {
        hub: "hub",
        session: "p1",
        has_signed: true,
        has_lost: false,
    };
    let theirs = Claim {
        server: Some("https://new:6443".into()),
        ..claim("other", "p9")
    };
    let contested = Claim {
        contested_by: Some("p1".into()),
        ..claim("hub", "p2")
    };
    #[rustfmt::skip]
    let rows = [
        (theirs, ["https://new:6443 (UID other of", "windlass join east --take-over"]),
        (claim("other", "p9"), ["the one with UID other", "windlass leave east"]),
        (claim("hub/x", "p9"), ["another copy of this hub", "--take-over"]),
        (contested, ["runs as p2;", "windlass join east --take-over"]),
    ];
    for (ownership_lock, words) in rows {
        let told = explain_lock_holder(
            me,
            decide(me, Some(&ownership_lock)),
            Some(&ownership_lock),
            "east",
        )
        .unwrap();
        for part in words {
            assert!(told.message.contains(part), "{part}: {}", told.message);
        }
    }
}

#[test]
fn ownership_lock_round_trips_through_an_applied_work() {
    let full = Claim {
        server: Some("https://a".into()),
        contested_by: Some("p2".into()),
        leaves: true,
        ..claim("hub", "p1")
    };
    let work = full.to_applied_work(None, None);
    assert_eq!(Claim::of(&work), Some(full));
    let plain = claim("hub", "p3");
    assert_eq!(
        Claim::of(&plain.to_applied_work(Some(&work), None)),
        Some(plain)
    );
    assert_eq!(Claim::of(&AppliedWork::new(NAME, Default::default())), None);
}

/// A process of a hub, between two of its requests.
#[derive(Clone, Debug)]
struct Process {
    hub: usize,
    session: String,
    signed: bool,
    stopped: bool,
    step: At,
    written: usize,
}

#[derive(Clone, Debug)]
enum At {
    Rest,
    /// The process has read this version of the ownership lock.
    Read(usize, Option<Claim>),
    /// The process has read the ownership lock, and then confirmed that it holds its hub's lease.
    Holds(usize, Option<Claim>),
}

/// One member's ownership lock, and the lease of each hub.
#[derive(Default)]
struct History {
    ownership_lock: Option<Claim>,
    version: usize,
    holders: [Option<String>; 2],
    processes: Vec<Process>,
    /// Writes of dead processes that have not arrived yet.
    late: Vec<(usize, Claim)>,
}

impl History {
    fn begin(&mut self, hub: usize) {
        let session = format!("p{}", self.processes.len());
        // The previous holder has released the lease, or an administrator has deleted it. In the second case, the
        // holder may not know.
        self.holders[hub] = Some(session.clone());
        self.processes.push(Process {
            hub,
            session,
            signed: false,
            stopped: false,
            step: At::Rest,
            written: 0,
        });
    }

    fn write(&mut self, read: usize, ownership_lock: Claim) -> bool {
        let fits = read == self.version;
        if fits {
            self.ownership_lock = Some(ownership_lock);
            self.version += 1;
        }
        fits
    }

    /// Sends a process's next request. With `dies`, the response is lost, and the request may arrive late.
    fn act(&mut self, number: usize, dies: bool) {
        let mut process = self.processes[number].clone();
        if process.stopped {
            return;
        }
        let me =
            |process: &Process| -> (String, bool) { (process.session.clone(), process.signed) };
        let (session, has_signed) = me(&process);
        let me = Me {
            hub: "hub",
            session: &session,
            has_signed,
            has_lost: false,
        };
        process.step = match process.step {
            At::Rest => At::Read(self.version, self.ownership_lock.clone()),
            At::Read(version, ownership_lock) => match decide(me, ownership_lock.as_ref()) {
                Verdict::Ours => {
                    process.signed = true;
                    process.written += 1;
                    At::Rest
                }
                Verdict::Sign | Verdict::Contest => {
                    if self.holders[process.hub].as_ref() == Some(&session) {
                        At::Holds(version, ownership_lock)
                    } else {
                        process.stopped = true;
                        At::Rest
                    }
                }
                Verdict::Another | Verdict::Contested | Verdict::Lost => {
                    process.stopped = true;
                    At::Rest
                }
            },
            At::Holds(version, ownership_lock) => {
                let verdict = decide(me, ownership_lock.as_ref());
                let next = next(me, verdict, ownership_lock.as_ref(), "east");
                if dies {
                    self.late.push((version, next));
                } else if self.write(version, next) && verdict == Verdict::Sign {
                    process.signed = true;
                }
                At::Rest
            }
        };
        process.stopped |= dies;
        self.processes[number] = process;
    }

    fn is_contested(&self) -> bool {
        let ownership_lock = self.ownership_lock.as_ref();
        ownership_lock.is_some_and(|ownership_lock| ownership_lock.contested_by.is_some())
    }
}

/// The next event: a process acts, dies while acting, a late write arrives, or a new process takes a hub's lease.
fn events() -> impl Strategy<Value = Vec<(u8, usize)>> {
    proptest::collection::vec((0_u8..20, 0_usize..64), 0..200)
}

fn play(events: &[(u8, usize)], hubs: usize) -> History {
    let mut history = History::default();
    for hub in 0..hubs {
        history.begin(hub);
    }
    for (what, which) in events {
        let number = which % history.processes.len();
        match what {
            0 => history.begin(which % hubs),
            1 => history.act(number, true),
            2 if !history.late.is_empty() => {
                let (read, ownership_lock) = history.late.remove(which % history.late.len());
                history.write(read, ownership_lock);
            }
            _ => history.act(number, false),
        }
    }
    history
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn one_hub_never_contests_its_own_ownership_lock(events in events()) {
        prop_assert!(!play(&events, 1).is_contested());
    }

    #[test]
    fn two_copies_of_a_hub_stop_writing_after_a_few_conflicts(events in events()) {
        let mut history = play(&events, 2);
        history.begin(0);
        history.begin(1);
        let pair = [history.processes.len() - 2, history.processes.len() - 1];
        // Both hubs keep running, and take turns.
        for _ in 0..12 {
            for number in pair {
                history.act(number, false);
            }
        }
        prop_assert!(history.is_contested());
        for number in pair {
            let process = &history.processes[number];
            prop_assert!(process.stopped && process.written <= 4, "{process:?}");
        }
    }
}
