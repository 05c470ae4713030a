//! Since when an app is ready, not ready, or being deleted.

use jiff::Timestamp;
use kube_core::ObjectMeta;
use windlass_aggregator::readiness::State;
use windlass_api::Condition;

use crate::table::age;
use crate::tone::Badge;

/// A condition keeps its time while only its reason changes. So nothing records when a state such as Blocked or Rolled
/// back began.
#[derive(Clone, Copy)]
pub(crate) enum Since {
    /// When the state itself began.
    State(Timestamp),
    NotReady(Timestamp),
    Unknown,
}

impl Since {
    pub(crate) fn of(metadata: &ObjectMeta, badge: Badge, ready: Option<&Condition>) -> Self {
        if let Some(deleted) = &metadata.deletion_timestamp {
            return Self::State(deleted.0);
        }
        let Some(ready) = ready else {
            return Self::Unknown;
        };
        match (badge.1 == State::Ready.as_str(), ready.status == "True") {
            (true, true) => Self::State(ready.last_transition_time.0),
            (false, false) => Self::NotReady(ready.last_transition_time.0),
            _ => Self::Unknown,
        }
    }

    /// What follows the state in a sentence.
    pub(crate) fn words(self, now: Timestamp) -> String {
        match self {
            Self::State(time) => format!(" for {}", age(time, now)),
            Self::NotReady(time) => format!(", not ready for {}", age(time, now)),
            Self::Unknown => String::new(),
        }
    }

    pub(crate) fn cell(self, now: Timestamp) -> String {
        match self {
            Self::State(time) | Self::NotReady(time) => age(time, now),
            Self::Unknown => "-".to_owned(),
        }
    }
}
