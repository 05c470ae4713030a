//! Functions for lists of conditions. The most important rule: a transition time changes only together with the
//! condition's status (docs/development/design.md#transition-times).

use jiff::Timestamp;
use windlass_api::conditions::Status;
use windlass_api::{Condition, Time, text};

/// Longest message that the API accepts.
const MESSAGE_LIMIT: usize = 32_768;

/// A condition without its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewCondition<'a> {
    /// The condition's type, such as `Ready`.
    pub type_: &'a str,
    /// True, False or Unknown.
    pub status: Status,
    /// Reason, one CamelCase word.
    pub reason: &'a str,
    /// The human-readable message.
    pub message: String,
    /// Generation that was processed; none if the object has none.
    pub observed_generation: Option<i64>,
}

impl NewCondition<'_> {
    /// Completes the condition. If a condition of the same type in `previous` has the same status, its transition
    /// time stays. Otherwise, the time is `now`.
    #[must_use]
    pub fn build(self, previous: &[Condition], now: Timestamp) -> Condition {
        self.build_since(previous, now, now)
    }

    /// Like [`Self::build`], but if `previous` has no condition of the type, the time is `since`. This is for a
    /// condition that is copied from an object with its own history.
    #[must_use]
    pub fn build_since(
        self,
        previous: &[Condition],
        since: Timestamp,
        now: Timestamp,
    ) -> Condition {
        let last_transition_time = match find(previous, self.type_) {
            Some(old) if status(old) == self.status => time(old.last_transition_time.0),
            Some(_) => time(now),
            // The clock of another host may be ahead.
            None => time(since.min(now)),
        };
        let mut message = self.message;
        text::fit_middle(&mut message, MESSAGE_LIMIT);
        Condition {
            type_: self.type_.to_owned(),
            status: self.status.as_str().to_owned(),
            reason: self.reason.to_owned(),
            message,
            observed_generation: self.observed_generation,
            last_transition_time,
        }
    }
}

/// Sets a condition in a list: replaces the one of the same type, or adds it at the end. Returns whether the list has
/// changed.
pub fn set(list: &mut Vec<Condition>, new: NewCondition<'_>, now: Timestamp) -> bool {
    let built = new.build(list, now);
    match list.iter_mut().find(|old| old.type_ == built.type_) {
        Some(old) if *old == built => false,
        Some(old) => {
            *old = built;
            true
        }
        None => {
            list.push(built);
            true
        }
    }
}

/// The condition of a type.
#[must_use]
pub fn find<'a>(list: &'a [Condition], type_: &str) -> Option<&'a Condition> {
    list.iter().find(|condition| condition.type_ == type_)
}

/// Whether there is a condition of a type with status True.
#[must_use]
pub fn is_true(list: &[Condition], type_: &str) -> bool {
    find(list, type_).is_some_and(|condition| status(condition) == Status::True)
}

/// Removes the condition of a type. Returns whether there was one.
pub fn remove(list: &mut Vec<Condition>, type_: &str) -> bool {
    let before = list.len();
    list.retain(|condition| condition.type_ != type_);
    list.len() < before
}

/// Status of a condition. An unknown value counts as Unknown.
#[must_use]
pub fn status(condition: &Condition) -> Status {
    Status::parse(&condition.status)
}

/// A time in the form of the API: whole seconds, so that the written value equals the one that is read back.
#[must_use]
pub fn time(at: Timestamp) -> Time {
    Time(Timestamp::from_second(at.as_second()).unwrap_or(at))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn ready(status: Status, message: &str) -> NewCondition<'static> {
        NewCondition {
            type_: "Ready",
            status,
            reason: "Because",
            message: message.to_owned(),
            observed_generation: Some(1),
        }
    }

    #[test]
    fn transition_time_changes_only_with_the_status() {
        let mut list = Vec::new();
        let rows = [
            (Status::True, "a", 10, true, 10),
            (Status::True, "a", 20, false, 10),
            (Status::True, "b", 30, true, 10),
            (Status::False, "b", 40, true, 40),
            (Status::Unknown, "b", 50, true, 50),
            (Status::Unknown, "b", 60, false, 50),
        ];
        for (status, message, now, changed, since) in rows {
            assert_eq!(
                set(&mut list, ready(status, message), at(now)),
                changed,
                "at {now}"
            );
            assert_eq!(list.len(), 1);
            assert_eq!(list[0].last_transition_time.0, at(since), "at {now}");
        }
        assert!(!is_true(&list, "Ready"));
        assert!(find(&list, "Other").is_none());
        assert!(remove(&mut list, "Ready"));
        assert!(!remove(&mut list, "Ready"));
    }

    #[test]
    fn transition_times_are_whole_seconds_and_never_in_the_future() {
        let now = Timestamp::new(10, 999_999_999).unwrap();
        let built = ready(Status::True, "").build(&[], now);
        assert_eq!(built.last_transition_time.0, at(10));
        let copied = ready(Status::True, "").build_since(&[], at(5), now);
        assert_eq!(copied.last_transition_time.0, at(5));
        let ahead = ready(Status::True, "").build_since(&[], at(99), now);
        assert_eq!(ahead.last_transition_time.0, at(10));
    }

    #[test]
    fn long_message_is_truncated_to_the_api_limit() {
        let built = ready(Status::True, &format!("x{}", "é".repeat(20_000))).build(&[], at(1));
        assert_eq!(built.message.len(), MESSAGE_LIMIT);
        assert!(built.message.starts_with("xé") && built.message.ends_with("éé"));
    }

    proptest! {
        #[test]
        fn setting_a_condition_is_idempotent(statuses in proptest::collection::vec(0..3_u8, 1..9)) {
            let mut list = Vec::new();
            for (at_, word) in statuses.iter().enumerate() {
                let status = [Status::True, Status::False, Status::Unknown][usize::from(*word)];
                let before = list.clone();
                set(&mut list, ready(status, "m"), at(i64::try_from(at_).unwrap()));
                prop_assert!(!set(&mut list, ready(status, "m"), at(1_000)));
                let moved = before.first().map(|c: &Condition| c.last_transition_time.clone())
                    != list.first().map(|c| c.last_transition_time.clone());
                let changed = before.first().map(|c: &Condition| c.status.clone())
                    != list.first().map(|c| c.status.clone());
                prop_assert_eq!(moved, changed);
            }
        }
    }
}
