//! Computes the status of an Addon with a pure function.
//!
//! | outcome | Rendered | Ready | abnormal condition |
//! |---|---|---|---|
//! | the user must fix something | False, the reason | False, the same | Stalled |
//! | waiting for a repository or chart | Unknown, the reason | False, the same | Reconciling |
//! | a transient failure | False, the reason | False, the same | Reconciling |
//! | rendered, but the placement has failed or can't be created | True | False, `PlacementFailed` or the reason | Stalled |
//! | rendered, but there is no placement yet | True | False, the reason | Reconciling |
//! | rendered, but a gate holds the rollout back | True | False, the placement's reason | as the placement |
//! | rendered, but a user has rolled it back | True | False, `RollingBack`, then `RolledBack` | Reconciling, then Stalled |
//! | rendered, but a cluster has failed | True | False, `PlacementFailing` | Reconciling |
//! | rendered, but not yet available everywhere | True | False, `PlacementProgressing` | Reconciling |
//! | rendered and available everywhere | True | True, `Available` | none |
//! | not ready within `spec.timeout` | as above | False, `Timeout` | Stalled |
//!
//! The first three outcomes don't affect running workloads, because the envelopes of the last render stay. An
//! unreachable repository shows up here only if the Addon needs something new from it.

mod clock;
mod message;

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use windlass_api::addon::AddonStatus;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::{READY, RECONCILING, STALLED};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::text;
use windlass_status::NewCondition;
use windlass_status::conditions::time;

use crate::render_error::RenderError;
use crate::schedule;

pub use self::clock::{Terms, again};
pub use self::message::Message;

/// Maximum length of `status.summary`, in bytes. A condition has the same limit.
const LONGEST_SUMMARY: usize = 32_768;
const FIRST: SignedDuration = SignedDuration::from_secs(5);
/// The maximum retry delay. It is short because no event reports that the cause of a failure is fixed.
const LONGEST: SignedDuration = SignedDuration::from_mins(2);
/// The longest retry delay that a server may ask for.
const MAX_RETRY_AFTER: SignedDuration = SignedDuration::from_mins(10);

/// The result of one reconcile of an Addon.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// The user must fix something. The hub waits for a change of the Addon, its repository or its placement.
    Refused(Why),
    /// A dependency is not available yet.
    Waits(Why),
    /// The reconcile failed and will be retried. Holds the delay that a server requested, if any.
    Failed(Why, Option<Duration>),
    /// The chart is rendered. Holds the state of the placement.
    Rendered(Placed),
}

impl From<RenderError> for Outcome {
    fn from(error: RenderError) -> Self {
        let why = Why::new(error.fault.reason(), error.message);
        match error.fault.is_terminal() {
            true => Self::Refused(why),
            false => Self::Failed(why, None),
        }
    }
}

/// The reason and message of a condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Why {
    /// One CamelCase word.
    pub reason: &'static str,
    /// A message that tells the user what to do.
    pub message: Message,
}

impl Why {
    /// Creates a `Why` from a reason and a message.
    #[must_use]
    pub fn new(reason: &'static str, message: impl Into<Message>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
    }
}

/// The state of an Addon's placement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Placed {
    /// The render is available on every cluster.
    Available(Message),
    /// The rollout is in progress.
    Progressing(Message),
    /// The rollout fails or takes too long on some cluster. The placement keeps retrying.
    Failing(Message),
    /// The placement can't make progress until the user acts.
    Failed(Message),
    /// There is no placement yet, or it waits for a gate or only for unreachable clusters.
    Waits(Why),
    /// The hub can't create the placement, or must not change it, or a gate is broken. The user must fix something.
    Refused(Why),
}

/// The inputs of [`evaluate`].
#[derive(Clone, Debug)]
pub struct Inputs<'a> {
    /// The Addon's generation.
    pub generation: i64,
    /// The current time.
    pub now: Timestamp,
    /// A random number from −1 to 1.
    pub jitter: f64,
    /// The status with this reconcile's version and render fields. Its conditions, counts and times are still the old
    /// ones.
    pub known: &'a AddonStatus,
    /// The result of this reconcile.
    pub outcome: &'a Outcome,
    /// The inputs of the processing clock.
    pub terms: Terms,
}

/// Returns the complete status, and the delay until the next reconcile if nothing changes.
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
        let delay = retry_delay(failures, *asked, inputs.jitter);
        status.consecutive_failures = Some(failures);
        status.next_attempt_time = inputs.now.checked_add(delay).ok().map(time);
        requeue = Some(delay);
    }
    let (rendered, ready) = assess_rendered_and_ready(inputs);
    status.conditions = Some(conditions(inputs, &rendered, &ready));
    status.summary = (ready.is != Status::True)
        .then(|| text::shortened(&ready.why.message.plain, LONGEST_SUMMARY));
    let previous = inputs.known.conditions.as_deref().unwrap_or_default();
    let (generation, now) = (inputs.generation, inputs.now);
    let ends = clock::apply_timeout(&mut status, previous, generation, inputs.terms, now);
    let ends = ends.map(|ends| ends.duration_since(now));
    (status, requeue.into_iter().chain(ends).min())
}

/// Returns the retry delay: 5 s, doubling up to 2 min, with ±10 % jitter. A longer delay that the server requested is
/// honoured up to 10 min.
fn retry_delay(failures: i32, asked: Option<Duration>, jitter: f64) -> SignedDuration {
    let grown = schedule::backoff_delay(FIRST, failures, LONGEST);
    let asked = asked.map_or(SignedDuration::ZERO, |asked| {
        SignedDuration::try_from(asked).map_or(MAX_RETRY_AFTER, |asked| asked.min(MAX_RETRY_AFTER))
    });
    let own = schedule::apply_jitter(grown, jitter);
    let duration = own.max(schedule::apply_jitter(asked, jitter.abs()));
    SignedDuration::from_secs(duration.as_secs_f64().ceil() as i64)
}

fn conditions(
    inputs: &Inputs<'_>,
    rendered: &ConditionAssessment,
    ready: &ConditionAssessment,
) -> Vec<windlass_api::Condition> {
    let previous = inputs.known.conditions.as_deref().unwrap_or_default();
    let build = |type_, status, why: &Why| {
        NewCondition {
            type_,
            status,
            reason: why.reason,
            message: why.message.full.clone(),
            observed_generation: Some(inputs.generation),
        }
        .build(previous, inputs.now)
    };
    let mut all = vec![
        build(READY, ready.is, &ready.why),
        build(condition_types::RENDERED, rendered.is, &rendered.why),
    ];
    match ready.extra {
        ExtraCondition::Nothing => {}
        ExtraCondition::Stalled => all.push(build(STALLED, Status::True, &ready.why)),
        ExtraCondition::Waiting => all.push(build(RECONCILING, Status::True, &ready.why)),
        ExtraCondition::Retrying => {
            let why = Why::new(reasons::PROGRESSING_WITH_RETRY, &ready.why.message.full);
            all.push(build(RECONCILING, Status::True, &why));
        }
    }
    all
}

/// The abnormal condition that accompanies Ready.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ExtraCondition {
    Nothing,
    Stalled,
    Waiting,
    Retrying,
}

/// The content of a condition, and the condition that accompanies it.
struct ConditionAssessment {
    is: Status,
    why: Why,
    extra: ExtraCondition,
}

fn assess_rendered_and_ready(inputs: &Inputs<'_>) -> (ConditionAssessment, ConditionAssessment) {
    let assess = |is, why: &Why, extra| ConditionAssessment {
        is,
        why: why.clone(),
        extra,
    };
    let both = |rendered, why: &Why, extra| {
        (
            assess(rendered, why, extra),
            assess(Status::False, why, extra),
        )
    };
    let placed = match inputs.outcome {
        Outcome::Refused(why) => return both(Status::False, why, ExtraCondition::Stalled),
        Outcome::Waits(why) => return both(Status::Unknown, why, ExtraCondition::Waiting),
        Outcome::Failed(why, _) => return both(Status::False, why, ExtraCondition::Retrying),
        Outcome::Rendered(placed) => placed,
    };
    let rendered = Why::new(condition_types::RENDERED, rendered_message(inputs.known));
    let rendered = assess(Status::True, &rendered, ExtraCondition::Nothing);
    let no = |reason, message: &Message, extra| {
        assess(Status::False, &Why::new(reason, message.clone()), extra)
    };
    let ready = match placed {
        Placed::Available(message) => assess(
            Status::True,
            &Why::new(reasons::AVAILABLE, message.clone()),
            ExtraCondition::Nothing,
        ),
        Placed::Progressing(message) => no(
            reasons::PLACEMENT_PROGRESSING,
            message,
            ExtraCondition::Waiting,
        ),
        Placed::Failing(message) => no(
            reasons::PLACEMENT_FAILING,
            message,
            ExtraCondition::Retrying,
        ),
        Placed::Failed(message) => no(reasons::PLACEMENT_FAILED, message, ExtraCondition::Stalled),
        Placed::Waits(why) => assess(Status::False, why, ExtraCondition::Waiting),
        Placed::Refused(why) => assess(Status::False, why, ExtraCondition::Stalled),
    };
    (rendered, ready)
}

/// The Jobs and Pods, as `Kind/name`, that the render has left out although they are `pre-delete` hooks.
#[must_use]
pub fn skipped_delete_hooks(status: &AddonStatus) -> Vec<String> {
    let skipped = status.skipped_hooks.iter().flatten();
    let runnable = skipped.filter(|it| it.starts_with("Job/") || it.starts_with("Pod/"));
    let named = runnable.filter_map(|it| it.rsplit_once(" ("));
    named
        .filter(|(_, events)| events.contains("pre-delete"))
        .map(|(name, _)| name.to_owned())
        .collect()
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
            " The hub does not know the scope of these kinds, so each cluster decides it: {}.",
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
