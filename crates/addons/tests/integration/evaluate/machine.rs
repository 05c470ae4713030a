//! A model of a repository and its environment. Steps change the environment or run a reconcile pass, and invariants
//! are checked after each pass. As in the hub, only the status survives between passes.

use std::sync::LazyLock;

use jiff::{SignedDuration, Timestamp};
use windlass_addons::evaluate::{Attempt, Credentials, Internal, evaluate};
use windlass_addons::failure::{Failure, Fault};
use windlass_addons::schedule::{self, MAX_FAILURES};
use windlass_api::registry::condition_types::{READY, RECONCILING, STALLED};
use windlass_status::Digest;
use windlass_status::kstatus::Status;

use super::support::{
    Case, PASSWORD, condition, digest_of, is_healthy, is_true, not_ready, read, source, terminal,
    transient, unwritten,
};

/// The digest of each combination of URL and password.
static DIGESTS: LazyLock<[Digest; 4]> = LazyLock::new(|| {
    let (one, other) = ("https://charts.example.com", "https://other.example.com");
    [
        (one, PASSWORD),
        (one, "another"),
        (other, PASSWORD),
        (other, "another"),
    ]
    .map(|(url, password)| digest_of(url, password))
});
/// The fault and message for the invalid URL.
static FAULT: LazyLock<(Fault, String)> = LazyLock::new(|| {
    let url = format!("https://somebody:{PASSWORD}@charts.example.com");
    let failure = source(&url, PASSWORD).unwrap_err();
    (failure.fault().unwrap(), failure.to_string())
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Url {
    One,
    Other,
    Bad,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Secret {
    One,
    Other,
    Missing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Inner {
    None,
    Ready,
    NotReady,
    Stalled,
}

/// The repository's response if the hub attempts a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Remote {
    Ok,
    Unchanged,
    Unwritten,
    Transient,
    /// A 429 with a Retry-After of this many seconds.
    Busy(u32),
    Terminal,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Step {
    Url(Url),
    Secret(Secret),
    Inner(Inner),
    Suspend(bool),
    /// Changes the interval. This represents any spec change that keeps the location and credentials.
    Interval(SignedDuration),
    /// Sets the sync annotation to a new value.
    Request,
    /// Advances the clock until the next attempt is due.
    Due,
    /// Advances the clock halfway to the next attempt.
    Half,
    /// Moves the clock forwards or backwards.
    Clock(SignedDuration),
    /// Runs a reconcile pass. `asked` forces an attempt even if none is due.
    Pass {
        remote: Remote,
        jitter: f64,
        asked: bool,
    },
}

/// The expected state, tracked independently of the status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Ghost {
    /// The digest of the last attempt, and whether that attempt synced the catalogue.
    pub last: Option<(String, bool)>,
    /// The digest of the last successful read.
    pub read: Option<String>,
    /// The number of consecutive failures with the same spec and credentials.
    pub failures: i32,
    /// The generation of the last pass.
    pub generation: i64,
    /// The sync request that the last attempt handled.
    pub answered: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Machine {
    pub case: Case,
    pub url: Url,
    pub secret: Secret,
    pub inner: Inner,
    pub ghost: Ghost,
    /// Whether the last step was a pass.
    pub passed: bool,
}

impl Machine {
    pub(super) fn new(internal: Inner) -> Self {
        let mut new = Self {
            case: Case::new(),
            url: Url::One,
            secret: Secret::One,
            inner: internal,
            ghost: Ghost::default(),
            passed: false,
        };
        new.reconcile();
        new
    }

    /// Derives the inputs from the spec and the Secret, as the hub does.
    fn reconcile(&mut self) {
        let case = &mut self.case;
        (case.digest, case.config, case.credentials) = match (self.url, self.secret) {
            (_, Secret::Missing) => {
                let message = "Secret login is not there".to_owned();
                (None, None, Credentials::NotReady(message))
            }
            (Url::Bad, _) => (None, Some(FAULT.clone()), Credentials::None),
            (Url::One, Secret::One) => (Some(DIGESTS[0]), None, Credentials::Ready),
            (Url::One, Secret::Other) => (Some(DIGESTS[1]), None, Credentials::Ready),
            (Url::Other, Secret::One) => (Some(DIGESTS[2]), None, Credentials::Ready),
            (Url::Other, Secret::Other) => (Some(DIGESTS[3]), None, Credentials::Ready),
        };
        case.internal = match self.inner {
            Inner::None => Internal::None,
            Inner::Ready => Internal::Ready,
            Inner::NotReady => not_ready(false),
            Inner::Stalled => not_ready(true),
        };
    }

    pub(super) fn next(&self) -> Option<Timestamp> {
        self.case.current.next_sync_time.as_ref().map(|next| next.0)
    }

    fn digest(&self) -> Option<String> {
        self.case.digest.map(|digest: Digest| digest.to_string())
    }

    /// Whether the repository is not suspended, and has a valid URL and a Secret.
    pub(super) fn can_be_read(&self) -> bool {
        !self.case.suspended && self.url != Url::Bad && self.secret != Secret::Missing
    }

    /// Whether the last attempt used the current spec and credentials, and synced the catalogue.
    pub(super) fn is_catalogue_good(&self) -> bool {
        let last = self.ghost.last.as_ref();
        last.is_some_and(|(digest, good)| *good && Some(digest) == self.digest().as_ref())
    }

    pub(super) fn step(&mut self, step: Step) {
        self.passed = false;
        let case = &mut self.case;
        match step {
            Step::Url(url) if url != self.url => {
                self.url = url;
                case.generation += 1;
            }
            Step::Secret(secret) => self.secret = secret,
            Step::Inner(inner) => self.inner = inner,
            Step::Suspend(wanted) if wanted != case.suspended => {
                case.suspended = wanted;
                case.generation += 1;
            }
            Step::Url(_) | Step::Suspend(_) => {}
            Step::Interval(interval) => {
                case.interval = interval;
                case.generation += 1;
            }
            Step::Request => {
                let used = [case.request.as_deref(), self.ghost.answered.as_deref()];
                let new = ["10:00", "10:01", "10:02"].map(Some);
                let new = new.into_iter().find(|new| !used.contains(new));
                case.request = new.flatten().map(str::to_owned);
            }
            Step::Due => {
                let next = self.next();
                self.case.now = next.unwrap_or(self.case.now).max(self.case.now);
            }
            Step::Half => {
                let left = self.next().map(|next| next.duration_since(self.case.now));
                let half = left.unwrap_or_default().max(SignedDuration::ZERO) / 2;
                self.case.now += half;
            }
            Step::Clock(by) => self.case.now += by,
            Step::Pass {
                remote,
                jitter,
                asked,
            } => self.pass(remote, jitter, asked),
        }
        self.reconcile();
    }

    fn pass(&mut self, remote: Remote, jitter: f64, asked: bool) {
        self.passed = true;
        self.case.jitter = jitter;
        let wanted = self.case.should_attempt();
        self.check_wanted(wanted);
        let was = self.clone();
        self.count(None);
        let attempt = if wanted || (asked && self.can_be_read()) {
            self.count(Some(remote));
            attempt_of(remote)
        } else {
            Attempt::None
        };
        let tried = attempt != Attempt::None;
        let decision = self.case.pass(attempt);
        assert_eq!(decision.status, self.case.current);
        self.check(&was, tried);
        // Repeating the pass without an attempt must give the same status.
        let inputs = self.case.inputs(Attempt::None);
        let repeated = evaluate(&inputs);
        assert_eq!(
            repeated.status, self.case.current,
            "it says another thing: {was:#?}"
        );
        assert_eq!(repeated.requeue_after, decision.requeue_after);
        // A restart or a new leader must not cause an extra attempt.
        assert!(!tried || !inputs.should_attempt(), "tried twice: {was:#?}");
        assert_eq!(
            decision.requeue_after.is_some(),
            self.can_be_read(),
            "it is looked at again if that can be of use: {was:#?}"
        );
    }

    /// Updates the expected state, without using the status.
    fn count(&mut self, tried: Option<Remote>) {
        let digest = self.digest();
        let last = self.ghost.last.as_ref().map(|(digest, _)| digest);
        let is_other = digest.is_some() && digest.as_ref() != last;
        if is_other || self.ghost.generation != self.case.generation {
            self.ghost.failures = 0;
        }
        self.ghost.generation = self.case.generation;
        let Some(remote) = tried else { return };
        let digest = digest.unwrap();
        self.ghost.answered.clone_from(&self.case.request);
        let good = matches!(remote, Remote::Ok | Remote::Unchanged);
        if good || remote == Remote::Unwritten {
            self.ghost.read = Some(digest.clone());
        }
        self.ghost.failures = match remote {
            Remote::Ok | Remote::Unchanged | Remote::Unwritten => 0,
            Remote::Terminal => MAX_FAILURES,
            Remote::Transient | Remote::Busy(_) => (self.ghost.failures + 1).min(MAX_FAILURES),
        };
        self.ghost.last = Some((digest, good));
    }

    /// Checks the result of `should_attempt` against the model.
    fn check_wanted(&self, wanted: bool) {
        let case = &self.case;
        let status = &case.current;
        let last = self.ghost.last.as_ref().map(|(digest, _)| digest);
        let is_changed = self.ghost.generation != case.generation
            || last.is_none()
            || (self.digest().is_some() && self.digest().as_ref() != last);
        let is_asked = case.request.is_some() && case.request != self.ghost.answered;
        let longest = schedule::cap(case.interval).as_nanos() * 11 / 10;
        let is_due = self.next().is_none_or(|next| {
            let left = next.duration_since(case.now).as_nanos();
            left <= 0 || left > longest
        });
        let expected = self.can_be_read() && (is_changed || is_asked || is_due);
        assert_eq!(wanted, expected, "{status:#?} {self:#?}");
    }

    /// Checks the invariants that depend on the history. `Case::pass` checks the others.
    fn check(&self, was: &Self, tried: bool) {
        let case = &self.case;
        let status = &case.current;
        let context = || format!("{was:#?}\n→ {status:#?}");
        let kstatus = case.kstatus();
        assert!(
            kstatus != Status::Current || self.is_catalogue_good(),
            "a broken catalogue reads as Current: {}",
            context()
        );
        let failures = status.consecutive_fetch_failures.unwrap_or(0);
        assert_eq!(failures, self.ghost.failures, "{}", context());
        let is_spent = failures == MAX_FAILURES;
        let stalled = condition(status, STALLED);
        if is_spent {
            assert!(
                stalled.is_some(),
                "five failures and not stalled: {}",
                context()
            );
        }
        let has_evidence = self.ghost.read.is_some() && self.ghost.read == self.digest();
        let is_whole = matches!(self.inner, Inner::None | Inner::Ready);
        let latched = has_evidence && is_whole && self.secret != Secret::Missing;
        if latched && stalled.is_none() {
            assert!(
                is_true(status, READY),
                "the latch does not hold: {}",
                context()
            );
        }
        // A stall caused by the internal repository lasts until the next attempt.
        let is_other = stalled.is_some_and(|stalled| stalled.reason == "FetchFailed");
        if !is_other && self.url != Url::Bad && !is_spent {
            assert!(stalled.is_none(), "stalled for nothing: {}", context());
        }
        if case.suspended {
            assert!(!tried, "{}", context());
            let ready = condition(status, READY).unwrap();
            assert!(ready.message.contains("spec.suspend"), "{}", context());
            let good = is_whole && self.is_catalogue_good();
            assert!(!good || kstatus == Status::Current, "{}", context());
        }
        if self.can_be_read() {
            let next = self.next();
            assert!(
                next.is_some_and(|next| next > case.now) || !tried,
                "{}",
                context()
            );
        }
        let is_busy = condition(status, RECONCILING).is_some();
        assert!(
            is_healthy(status) || is_busy || stalled.is_some(),
            "{}",
            context()
        );
    }

    /// Fixes all problems, and asserts that the repository is healthy after two scheduled passes.
    pub(super) fn assert_recovers(&self) {
        let mut mended = self.clone();
        mended.step(Step::Inner(match self.inner {
            Inner::None => Inner::None,
            _ => Inner::Ready,
        }));
        if self.url == Url::Bad {
            mended.step(Step::Url(Url::One));
        }
        if self.secret == Secret::Missing {
            mended.step(Step::Secret(Secret::Other));
        }
        mended.step(Step::Suspend(false));
        for _ in 0..2 {
            mended.step(Step::Due);
            mended.step(Step::Pass {
                remote: Remote::Ok,
                jitter: 1.0,
                asked: false,
            });
        }
        let status = &mended.case.current;
        assert!(is_healthy(status), "{self:#?}\n→ {status:#?}");
        assert!(condition(status, STALLED).is_none());
        assert!(condition(status, RECONCILING).is_none());
        assert_eq!(mended.case.kstatus(), Status::Current);
        assert_eq!(status.consecutive_fetch_failures, None);
    }

    /// Asserts that kstatus doesn't report Current for a generation that no pass has seen. New objects are exempt,
    /// because kstatus always treats an object without a status as Current.
    pub(super) fn assert_unseen_is_in_progress(&self) {
        let is_new = self.ghost.generation == 0;
        if !is_new && self.ghost.generation != self.case.generation {
            assert_ne!(self.case.kstatus(), Status::Current, "{self:#?}");
        }
    }
}

fn attempt_of(remote: Remote) -> Attempt {
    match remote {
        Remote::Ok => read(),
        Remote::Unchanged => Attempt::Read {
            found: None,
            catalogue: Ok(()),
        },
        Remote::Unwritten => unwritten(),
        Remote::Transient => transient("connection refused"),
        Remote::Busy(seconds) => Attempt::Failed(Failure::Transient {
            message: "connection refused".to_owned(),
            retry_after: Some(std::time::Duration::from_secs(seconds.into())),
        }),
        Remote::Terminal => terminal(Fault::SourceNotFound, "404"),
    }
}

pub(super) const REMOTES: [Remote; 6] = [
    Remote::Ok,
    Remote::Unchanged,
    Remote::Unwritten,
    Remote::Transient,
    Remote::Busy(1200),
    Remote::Terminal,
];
