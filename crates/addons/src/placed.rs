//! What an Addon's status says: one pure function from what happened to the whole of it.
//!
//! | what happened | Rendered | Ready | abnormal |
//! |---|---|---|---|
//! | somebody has to fix something | False, the reason | False, the same | Stalled |
//! | it waits for a repository or chart | Unknown, the reason | False, the same | Reconciling |
//! | it failed for a reason that may pass | False, the reason | False, the same | Reconciling |
//! | rendered, and the placement can't work, or can't be made | True | False, `PlacementFailed`, or the reason | Stalled |
//! | rendered, and there is no placement yet | True | False, the reason | Reconciling |
//! | rendered, and some cluster has failed | True | False, `PlacementFailing` | Reconciling |
//! | rendered, and not available everywhere yet | True | False, `PlacementProgressing` | Reconciling |
//! | rendered and available everywhere | True | True, `Available` | none |
//! | not ready, and its time is up (`spec.timeout`) | as above | False, `Timeout` | Stalled |
//!
//! What runs is never touched by any of the first three: the envelopes of the last render stay. A repository
//! that can't be read does not even show here as long as nothing new is asked of it.

mod clock;

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use windlass_api::addon::AddonStatus;
use windlass_api::conditions::Status;
use windlass_api::text;
use windlass_status::NewCondition;

use crate::evaluate::{READY, RECONCILING, STALLED};
use crate::schedule;

pub use self::clock::{Terms, again};

/// Type of a condition.
pub const RENDERED: &str = "Rendered";
/// The first distance between two attempts.
const FIRST: SignedDuration = SignedDuration::from_secs(5);
/// The longest one: no event reports that the cause of a failure is fixed.
const LONGEST: SignedDuration = SignedDuration::from_mins(2);
/// The longest retry delay that a server may ask for.
const MAX_RETRY_AFTER: SignedDuration = SignedDuration::from_mins(10);

/// What a pass came to.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// Somebody has to fix something: a change of the Addon, its repository or its placement is waited for.
    Refused(Why),
    /// Something that is not there yet is waited for.
    Waits(Why),
    /// It failed, and is tried again.
    Failed(Why, Option<Duration>),
    /// What is asked for is rendered, and its placement is so.
    Rendered(Placed),
}

/// Why something is so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Why {
    /// One CamelCase word.
    pub reason: &'static str,
    /// For people; says what to do.
    pub message: String,
}

impl Why {
    /// Of both parts.
    #[must_use]
    pub fn new(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
    }
}

/// The reason of Ready if the render is available on every cluster that answers, and some don't.
pub const CLUSTER_UNREACHABLE: &str = "ClusterUnreachable";

/// State of the placement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Placed {
    /// It has the render on every cluster.
    Available(String),
    /// It is on its way.
    Progressing(String),
    /// Some cluster can't have it, or takes too long; the placement goes on trying.
    Failing(String),
    /// It can't get there by itself.
    Failed(String),
    /// There is no placement yet, or it waits only for unreachable clusters.
    Waits(Why),
    /// It can't be made, or must not be touched: somebody has to fix something.
    Refused(Why),
}

/// What [`evaluate`] goes by.
#[derive(Clone, Debug)]
pub struct Inputs<'a> {
    /// The Addon's generation.
    pub generation: i64,
    /// Now.
    pub now: Timestamp,
    /// From −1 to 1.
    pub jitter: f64,
    /// The status with what this pass has found out about versions and renders; the conditions, counts and
    /// times in it are still the earlier ones.
    pub known: &'a AddonStatus,
    /// What the pass came to.
    pub outcome: &'a Outcome,
    /// What its processing clock goes by.
    pub terms: Terms,
}

/// The whole status, and when to look again if nothing changes.
#[must_use]
pub fn evaluate(inputs: &Inputs<'_>) -> (AddonStatus, Option<SignedDuration>) {
    let mut status = inputs.known.clone();
    let before = if status.observed_generation == Some(inputs.generation) {
        status.consecutive_failures.unwrap_or(0).max(0)
    } else {
        0
    };
    status.observed_generation = Some(inputs.generation);
    status.next_attempt_time = None;
    status.consecutive_failures = None;
    let mut requeue = None;
    if let Outcome::Failed(_, asked) = inputs.outcome {
        let failures = before.saturating_add(1).min(i32::from(u8::MAX));
        let delay = delay(failures, *asked, inputs.jitter);
        status.consecutive_failures = Some(failures);
        status.next_attempt_time = inputs.now.checked_add(delay).ok().map(whole);
        requeue = Some(delay);
    }
    status.conditions = Some(conditions(inputs));
    let previous = inputs.known.conditions.as_deref().unwrap_or_default();
    let (generation, now) = (inputs.generation, inputs.now);
    let ends = clock::apply_timeout(&mut status, previous, generation, inputs.terms, now);
    let ends = ends.map(|ends| ends.duration_since(now));
    (status, requeue.into_iter().chain(ends).min())
}

fn whole(at: Timestamp) -> Time {
    windlass_status::conditions::time(at)
}

/// 5 s, 10 s, and so on up to 2 min, and up to a tenth more or less; at least what a server asked for, up to
/// 10 min.
fn delay(failures: i32, asked: Option<Duration>, jitter: f64) -> SignedDuration {
    let grown = schedule::after_failures(FIRST, failures, LONGEST);
    let asked = asked.map_or(SignedDuration::ZERO, |asked| {
        SignedDuration::try_from(asked).map_or(MAX_RETRY_AFTER, |asked| asked.min(MAX_RETRY_AFTER))
    });
    let own = schedule::stretch(grown, jitter);
    let distance = own.max(schedule::stretch(asked, jitter.abs()));
    SignedDuration::from_secs(distance.as_secs_f64().ceil() as i64)
}

fn conditions(inputs: &Inputs<'_>) -> Vec<windlass_api::Condition> {
    let previous = inputs.known.conditions.as_deref().unwrap_or_default();
    let build = |type_, status, why: &Why| {
        NewCondition {
            type_,
            status,
            reason: why.reason,
            message: why.message.clone(),
            observed_generation: Some(inputs.generation),
        }
        .build(previous, inputs.now)
    };
    let (rendered, ready) = assess(inputs);
    let mut all = vec![
        build(READY, ready.is, &ready.why),
        build(RENDERED, rendered.is, &rendered.why),
    ];
    match ready.beside {
        Beside::Nothing => {}
        Beside::Stalled => all.push(build(STALLED, Status::True, &ready.why)),
        Beside::Waiting => all.push(build(RECONCILING, Status::True, &ready.why)),
        Beside::Retrying => {
            let why = Why::new("ProgressingWithRetry", &ready.why.message);
            all.push(build(RECONCILING, Status::True, &why));
        }
    }
    all
}

/// The abnormal condition that stands beside Ready.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Beside {
    Nothing,
    Stalled,
    Waiting,
    Retrying,
}

/// The content of a condition, and the condition that accompanies it.
struct Assessment {
    is: Status,
    why: Why,
    beside: Beside,
}

/// Rendered and Ready.
fn assess(inputs: &Inputs<'_>) -> (Assessment, Assessment) {
    let assess = |is, why: &Why, beside| Assessment {
        is,
        why: why.clone(),
        beside,
    };
    let both = |rendered, why: &Why, beside| {
        (
            assess(rendered, why, beside),
            assess(Status::False, why, beside),
        )
    };
    let placed = match inputs.outcome {
        Outcome::Refused(why) => return both(Status::False, why, Beside::Stalled),
        Outcome::Waits(why) => return both(Status::Unknown, why, Beside::Waiting),
        Outcome::Failed(why, _) => return both(Status::False, why, Beside::Retrying),
        Outcome::Rendered(placed) => placed,
    };
    let rendered = Why::new(RENDERED, rendered_message(inputs.known));
    let rendered = assess(Status::True, &rendered, Beside::Nothing);
    let no =
        |reason, message: &str, beside| assess(Status::False, &Why::new(reason, message), beside);
    let ready = match placed {
        Placed::Available(message) => assess(
            Status::True,
            &Why::new("Available", message),
            Beside::Nothing,
        ),
        Placed::Progressing(message) => no("PlacementProgressing", message, Beside::Waiting),
        Placed::Failing(message) => no("PlacementFailing", message, Beside::Retrying),
        Placed::Failed(message) => no("PlacementFailed", message, Beside::Stalled),
        Placed::Waits(why) => assess(Status::False, why, Beside::Waiting),
        Placed::Refused(why) => assess(Status::False, why, Beside::Stalled),
    };
    (rendered, ready)
}

fn rendered_message(status: &AddonStatus) -> String {
    let version = status.version.as_deref().unwrap_or_default();
    let objects: i32 = status
        .objects
        .iter()
        .flat_map(|objects| objects.values())
        .sum();
    let mut message = format!(
        "Version {version} is rendered: {}.",
        text::count(objects, "object")
    );
    if status.not_reproducible == Some(true) {
        message.push_str(
            " The chart contains random values or dates, so each render is different. The hub renders it again only \
             when its inputs change.",
        );
    }
    let hooks = status.skipped_hooks.as_ref().map_or(0, Vec::len);
    if hooks > 0 {
        message.push_str(&format!(
            " {} left out, see status.skippedHooks.",
            text::count_are(hooks, "hook")
        ));
    }
    if let Some(assumed) = &status.assumed_kinds {
        message.push_str(&format!(
            " The hub does not know these kinds and treats them as namespaced: {}.",
            assumed.join(", ")
        ));
    }
    if let Some(newer) = &status.available_version {
        message.push_str(&format!(
            " Version {newer} is available; to roll it out, set it in spec.chart.version, or use updatePolicy: \
             Automatic."
        ));
    }
    message
}
