//! kstatus: one status for objects of any kind.
//!
//! [`compute`] returns exactly the results of `sigs.k8s.io/cli-utils/pkg/kstatus/status` v0.37.2: its status and the
//! reason of its condition, including its peculiarities. So Windlass reports the same as Flux, `kpt` and Argo
//! plug-ins. Only the messages are different. There are two exceptions: if the library returns an error, the result
//! is [`Status::Unknown`], and a container status for which the library panics is ignored.
//!
//! The first matching row applies:
//!
//! | # | condition | verdict |
//! |---|---|---|
//! | 1 | `metadata.deletionTimestamp` is a string that is not empty | Terminating |
//! | 2 | `metadata.generation` and `status.observedGeneration` both exist, and differ | InProgress |
//! | 3 | the first of the conditions Reconciling=True and Stalled=True, in the order of the list | InProgress, Failed |
//! | 4 | the kind (by group and kind, in any version) has its own rule: `kinds` | the result of the rule |
//! | 5 | the first condition Ready that is True, False or Unknown | Current, InProgress, InProgress |
//! | 6 | none of these | Current |
//!
//! If a field that one of these rows reads has the wrong type, that is an error, so the result is Unknown. `null`
//! counts as missing in the conditions and in `status`, but not in `deletionTimestamp`, `generation` and
//! `observedGeneration`. In the rules for kinds, a number that is not a whole number counts as missing. The values of
//! conditions are case-sensitive.
//!
//! `hack/kstatus-fuzz` compares this with the library over random objects. `tests/kstatus` contains results recorded
//! from the library: 147 usual cases, and special cases in `found.jsonl`. Add any difference that the comparison
//! finds there.

mod created;
mod field;
mod kinds;
mod reason;

use std::borrow::Cow;
use std::fmt;

use jiff::Timestamp;
use serde_json::Value;

pub(crate) use reason::Reason;

pub(crate) use field::{Conditions, integer_at, text_at};
use field::{FieldTypeError, nested_integer, nested_text};

/// The status of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Status {
    /// The object matches its spec, or nothing indicates otherwise.
    Current,
    /// The object's controller is processing it, or has not started.
    InProgress,
    /// The object reports a failure. A user may have to act.
    Failed,
    /// The object is being deleted.
    Terminating,
    /// Unknown: the object does not have the form that its kind requires.
    Unknown,
}

impl Status {
    /// The Go library's name for the status.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Current => "Current",
            Self::InProgress => "InProgress",
            Self::Failed => "Failed",
            Self::Terminating => "Terminating",
            Self::Unknown => "Unknown",
        }
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The result for an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The status of the object.
    pub status: Status,
    /// The reason of the library's condition Reconciling (for InProgress) or Stalled (for Failed). None for the other
    /// statuses.
    pub reason: Option<Reason>,
    /// The human-readable message: the object's own message if one of its conditions decided.
    pub message: String,
}

impl Verdict {
    fn new(status: Status, reason: Option<Reason>, message: impl Into<String>) -> Self {
        Self {
            status,
            reason,
            message: message.into(),
        }
    }

    pub(crate) fn current(message: impl Into<String>) -> Self {
        Self::new(Status::Current, None, message)
    }

    pub(crate) fn in_progress(reason: Reason, message: impl Into<String>) -> Self {
        Self::new(Status::InProgress, Some(reason), message)
    }

    pub(crate) fn failed(reason: Reason, message: impl Into<String>) -> Self {
        Self::new(Status::Failed, Some(reason), message)
    }
}

/// Determines the status of an object by the table above. `now` matters only for a pod that can't be scheduled, which
/// gets 15 s from its creation.
///
/// `object` is the complete object from the API server, with its apiVersion and kind.
#[must_use]
pub fn compute(object: &Value, now: Timestamp) -> Verdict {
    compute_verdict(object, now).unwrap_or_else(|malformed| {
        Verdict::new(
            Status::Unknown,
            None,
            format!("its status can't be read: {malformed}"),
        )
    })
}

fn compute_verdict(object: &Value, now: Timestamp) -> Result<Verdict, FieldTypeError> {
    if !object.is_object() {
        return Err(FieldTypeError::new("the object", "an object"));
    }
    let deleted = nested_text(object, ["metadata", "deletionTimestamp"])?;
    if deleted.is_some_and(|time| !time.is_empty()) {
        return Ok(Verdict::new(
            Status::Terminating,
            None,
            "it is being deleted",
        ));
    }
    if let Some(verdict) = unobserved_generation_verdict(object)? {
        return Ok(verdict);
    }
    let conditions = Conditions::of(object)?;
    if let Some(verdict) = reconciling_or_stalled_verdict(&conditions) {
        return Ok(verdict);
    }
    if let Some(verdict) = kinds::kind_specific_verdict(object, &conditions, now) {
        return verdict;
    }
    Ok(ready_condition_verdict(&conditions)
        .unwrap_or_else(|| Verdict::current("no condition reports that it is not ready")))
}

/// InProgress if the controller has not observed the latest generation. The observed generation is read only if there
/// is a generation.
fn unobserved_generation_verdict(object: &Value) -> Result<Option<Verdict>, FieldTypeError> {
    let Some(generation) = nested_integer(object, ["metadata", "generation"])? else {
        return Ok(None);
    };
    let observed = nested_integer(object, ["status", "observedGeneration"])?;
    Ok(observed
        .filter(|observed| *observed != generation)
        .map(|observed| {
            Verdict::in_progress(
                Reason::LatestGenerationNotObserved,
                format!(
                    "its controller has seen generation {observed}, but the latest is {generation}"
                ),
            )
        }))
}

/// The verdict of the first condition that is Reconciling=True or Stalled=True.
fn reconciling_or_stalled_verdict(conditions: &Conditions<'_>) -> Option<Verdict> {
    conditions
        .iter()
        .filter(|condition| condition.status == "True")
        .find_map(|condition| match condition.kind {
            "Reconciling" => Some(Verdict::in_progress(
                condition.verdict_reason(),
                condition.message,
            )),
            "Stalled" => Some(Verdict::failed(
                condition.verdict_reason(),
                condition.message,
            )),
            _ => None,
        })
}

/// The verdict of the first Ready condition that is True, False or Unknown.
fn ready_condition_verdict(conditions: &Conditions<'_>) -> Option<Verdict> {
    conditions
        .iter()
        .filter(|condition| condition.kind == "Ready")
        .find_map(|condition| match condition.status {
            "True" => Some(Verdict::current("it reports that it is ready")),
            "False" | "Unknown" => Some(Verdict::in_progress(
                condition.verdict_reason(),
                condition.message,
            )),
            _ => None,
        })
}

/// Group and kind of an object, as the library reads them. An apiVersion with two or more slashes counts as missing,
/// and then the kind is ignored, too. Values that are not strings are also ignored.
pub(crate) fn group_kind(object: &Value) -> (&str, &str) {
    let version = text_at(object, "/apiVersion").unwrap_or_default();
    let kind = text_at(object, "/kind").unwrap_or_default();
    match version.split_once('/') {
        None => ("", kind),
        Some((_, rest)) if rest.contains('/') => ("", ""),
        Some((group, _)) => (group, kind),
    }
}

/// The key in the library's table of kinds: `group/kind`, or only the kind in the core group.
fn group_kind_key(object: &Value) -> Cow<'_, str> {
    match group_kind(object) {
        ("", kind) => Cow::Borrowed(kind),
        (group, kind) => Cow::Owned(format!("{group}/{kind}")),
    }
}
