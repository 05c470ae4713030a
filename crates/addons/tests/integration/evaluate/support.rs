//! A test repository that is evaluated pass by pass, and the invariants that are checked after each pass.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use windlass_addons::catalogue::{Pending, Skipped};
use windlass_addons::evaluate::{
    Attempt, Credentials, Decision, Found, Inputs, Internal, evaluate,
};
use windlass_addons::failure::{Failure, Fault};
use windlass_addons::{Source, schedule};
use windlass_api::Condition;
use windlass_api::addon::{RepositorySpec, RepositoryStatus};
use windlass_api::registry::condition_types::{READY, RECONCILING, STALLED, SYNCED};
use windlass_status::kstatus::{self, Status};
use windlass_status::{Digest, conditions, duration};

/// The password in the Secrets. It must never appear in a status.
pub(super) const PASSWORD: &str = "hunter2-of-the-tests";

pub(super) fn at(text: &str) -> Timestamp {
    format!("2026-11-30T{text}Z").parse().unwrap()
}

pub(super) fn minutes(minutes: i64) -> SignedDuration {
    SignedDuration::from_mins(minutes)
}

pub(super) fn digest_of(url: &str, password: &str) -> Digest {
    source(url, password).unwrap().digest
}

pub(super) fn source(url: &str, password: &str) -> Result<Source, Failure> {
    let spec = RepositorySpec {
        url: url.to_owned(),
        ..RepositorySpec::default()
    };
    let secret = [("username", "somebody"), ("password", password)]
        .map(|(key, value)| (key.to_owned(), value.as_bytes().to_vec()));
    Source::of(&spec, Some(&secret.into()), None)
}

pub(super) fn transient(message: &str) -> Attempt {
    Attempt::Failed(Failure::transient(message))
}

pub(super) fn terminal(fault: Fault, message: &str) -> Attempt {
    Attempt::Failed(Failure::terminal(fault, message))
}

pub(super) fn read() -> Attempt {
    Attempt::Read {
        found: Some(Found {
            charts: 3,
            skipped: Skipped::default(),
            pending: Pending::default(),
        }),
        catalogue: Ok(()),
    }
}

pub(super) fn unwritten() -> Attempt {
    Attempt::Read {
        found: None,
        catalogue: Err("AddonChart nginx: forbidden".to_owned()),
    }
}

pub(super) fn not_ready(stalled: bool) -> Internal {
    Internal::NotReady {
        reason: "FetchFailed".to_owned(),
        message: "its own words".to_owned(),
        stalled,
    }
}

/// An owned version of `Inputs`, without the attempt.
#[derive(Clone, Debug)]
pub(super) struct Case {
    pub generation: i64,
    pub now: Timestamp,
    pub jitter: f64,
    pub interval: SignedDuration,
    pub current: RepositoryStatus,
    pub digest: Option<Digest>,
    pub config: Option<(Fault, String)>,
    pub credentials: Credentials,
    pub internal: Internal,
    pub suspended: bool,
    pub request: Option<String>,
}

impl Case {
    /// Creates a repository that has never been read. The time is noon.
    pub(super) fn new() -> Self {
        Self {
            generation: 1,
            now: at("12:00:00"),
            jitter: 0.0,
            interval: minutes(5),
            current: RepositoryStatus::default(),
            digest: Some(digest_of("https://charts.example.com", PASSWORD)),
            config: None,
            credentials: Credentials::Ready,
            internal: Internal::None,
            suspended: false,
            request: None,
        }
    }

    /// Creates a repository that was read successfully at noon. The time is one minute later.
    pub(super) fn healthy() -> Self {
        Self::new().after(read())
    }

    /// Runs a pass with `attempt`, then advances the clock by one minute.
    pub(super) fn after(mut self, attempt: Attempt) -> Self {
        self.pass(attempt);
        self.now += minutes(1);
        self
    }

    pub(super) fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    pub(super) fn inputs(&self, attempt: Attempt) -> Inputs<'_> {
        Inputs {
            generation: self.generation,
            now: self.now,
            jitter: self.jitter,
            interval: self.interval,
            current: &self.current,
            spec_digest: self.digest,
            config: self.config.clone(),
            credentials: self.credentials.clone(),
            internal: self.internal.clone(),
            suspended: self.suspended,
            sync_request: self.request.as_deref(),
            attempt,
        }
    }

    pub(super) fn should_attempt(&self) -> bool {
        self.inputs(Attempt::None).should_attempt()
    }

    /// Runs one pass, checks the invariants and stores the status.
    pub(super) fn pass(&mut self, attempt: Attempt) -> Decision {
        let tried = attempt != Attempt::None;
        let decision = evaluate(&self.inputs(attempt));
        check(self, tried, &decision);
        self.current = stored(&decision.status);
        assert_eq!(
            self.current, decision.status,
            "what is written is what is read back"
        );
        decision
    }

    pub(super) fn kstatus(&self) -> Status {
        kstatus::compute(&self.object(), self.now).status
    }

    fn object(&self) -> Value {
        json!({
            "apiVersion": "addons.windlass.dev/v1alpha1",
            "kind": "AddonRepository",
            "metadata": {"name": "charts", "generation": self.generation},
            "spec": {"url": "https://charts.example.com"},
            "status": self.current,
        })
    }
}

/// Round-trips a status through JSON, as the API server would.
fn stored(status: &RepositoryStatus) -> RepositoryStatus {
    let text = serde_json::to_string(status).unwrap();
    assert!(!text.contains(PASSWORD), "a credential is shown: {text}");
    serde_json::from_str(&text).unwrap()
}

pub(super) fn condition<'a>(status: &'a RepositoryStatus, type_: &str) -> Option<&'a Condition> {
    conditions::find(status.conditions.as_deref().unwrap_or_default(), type_)
}

pub(super) fn is_true(status: &RepositoryStatus, type_: &str) -> bool {
    conditions::is_true(status.conditions.as_deref().unwrap_or_default(), type_)
}

pub(super) fn is_healthy(status: &RepositoryStatus) -> bool {
    is_true(status, READY) && is_true(status, SYNCED)
}

/// Checks the invariants of every decision.
fn check(case: &Case, tried: bool, decision: &Decision) {
    let status = &decision.status;
    let context = || format!("{case:?}\n→ {decision:?}");
    let list = status.conditions.as_deref().unwrap_or_default();
    let mut types: Vec<_> = list.iter().map(|found| found.type_.as_str()).collect();
    let all = types.len();
    types.sort_unstable();
    types.dedup();
    assert_eq!(types.len(), all, "a type stands twice: {}", context());
    let known = [READY, SYNCED, RECONCILING, STALLED];
    assert!(
        types.iter().all(|type_| known.contains(type_)),
        "{}",
        context()
    );
    assert!(types.contains(&READY), "{}", context());

    let abnormal = [RECONCILING, STALLED].map(|type_| condition(status, type_));
    let count = abnormal.iter().flatten().count();
    assert!(
        abnormal
            .iter()
            .flatten()
            .all(|found| found.status == "True"),
        "abnormal and not True is absent: {}",
        context()
    );
    assert_eq!(
        count,
        usize::from(!is_healthy(status)),
        "healthy has no abnormal condition, all else exactly one: {}",
        context()
    );
    let stalled = abnormal[1].is_some();
    assert!(!(is_true(status, READY) && stalled), "{}", context());

    assert_eq!(
        status.observed_generation,
        Some(case.generation),
        "{}",
        context()
    );
    for found in list {
        // Synced keeps the generation of the last attempt.
        let is_kept = found.type_ == SYNCED && !tried;
        assert!(
            is_kept || found.observed_generation == Some(case.generation),
            "{}",
            context()
        );
        let word = found.reason.chars().all(|c| c.is_ascii_alphanumeric());
        assert!(word && !found.reason.is_empty(), "no reason: {}", context());
        assert!(!found.message.is_empty(), "no message: {}", context());
    }
    let written = Case {
        current: status.clone(),
        ..case.clone()
    };
    let expected = match (is_healthy(status), stalled) {
        (true, _) => Status::Current,
        (false, true) => Status::Failed,
        (false, false) => Status::InProgress,
    };
    assert_eq!(written.kstatus(), expected, "{}", context());
    check_schedule(case, tried, decision, &context);
}

fn check_schedule(case: &Case, tried: bool, decision: &Decision, context: &dyn Fn() -> String) {
    let status = &decision.status;
    let failures = status.consecutive_fetch_failures;
    assert!(
        failures.is_none_or(|n| (1..=schedule::MAX_FAILURES).contains(&n)),
        "{}",
        context()
    );
    if let Some(next) = &status.next_sync_time {
        let longest = schedule::cap(case.interval).as_nanos() * 11 / 10;
        let left = next.0.duration_since(case.now).as_nanos();
        assert!(left <= longest, "further than 1.1 caps: {}", context());
        assert_eq!(next.0.subsec_nanosecond(), 0, "{}", context());
        assert!(
            !tried || left > 0 || case.now == Timestamp::MAX,
            "{}",
            context()
        );
    }
    assert!(
        status.next_sync_time.is_some() || !tried,
        "an attempt has a next one: {}",
        context()
    );
    if let Some(after) = decision.requeue_after {
        let next = status.next_sync_time.as_ref().map(|next| next.0);
        let left = next.map_or(SignedDuration::ZERO, |next| next.duration_since(case.now));
        let soonest = SignedDuration::from_secs(1);
        assert!(
            after == left.max(soonest) || next.is_none(),
            "{}",
            context()
        );
    }
}

/// Formats the conditions as one line, such as `Ready=True/Success Synced=False/SyncFailed Reconciling=…`.
pub(super) fn line(status: &RepositoryStatus) -> String {
    let list = status.conditions.as_deref().unwrap_or_default();
    let shown = list.iter().map(|found| {
        if [RECONCILING, STALLED].contains(&found.type_.as_str()) {
            format!("{}={}", found.type_, found.reason)
        } else {
            format!("{}={}/{}", found.type_, found.status, found.reason)
        }
    });
    shown.collect::<Vec<_>>().join(" ")
}

/// Formats the failure count and the delays until the next attempt and reconcile, such as `n=1 next=5m requeue=5m`.
pub(super) fn times(now: Timestamp, decision: &Decision) -> String {
    let status = &decision.status;
    let next = status.next_sync_time.as_ref();
    let next = next.map_or("now".to_owned(), |next| {
        duration::show(next.0.duration_since(now))
    });
    let requeue = decision.requeue_after.map(duration::show);
    format!(
        "n={} next={next} requeue={}",
        status.consecutive_fetch_failures.unwrap_or(0),
        requeue.as_deref().unwrap_or("event")
    )
}
