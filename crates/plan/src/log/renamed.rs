//! Continues the log of an app under its new name.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use windlass_api::log::{LogAction, LogEntry, PlacementLogSpec};

use super::drop_oldest;
use super::fact::Fact;

/// Ends the ID of an entry that was copied from another log.
const COPIED: char = '*';

/// The entry for the hand-over from a placement.
#[must_use]
pub fn of_hand_over(predecessor: &ObjectMeta, time: Timestamp) -> Fact {
    let name = predecessor.name.as_deref().unwrap_or_default();
    let fact = Fact::event(predecessor, LogAction::TookOver, "", time);
    fact.saying(&format!("Took over from placement {name}"))
}

/// Adds the entries of a predecessor's log that a log lacks. Each names the predecessor, and loses its index, because
/// the versions of the new placement count from 0 again.
pub fn inherit(log: &mut PlacementLogSpec, predecessor: &str, earlier: &PlacementLogSpec) {
    let event = |entry: &LogEntry| entry.id.trim_end_matches(COPIED).to_owned();
    for entry in earlier.entries.iter().rev() {
        let (id, time) = (event(entry), entry.time.0);
        let is_new = log.entries.iter().all(|it| event(it) != id)
            && log.dropped.iter().all(|it| time > it.until.0);
        // The app has not ended.
        if !is_new || entry.action() == Some(LogAction::Deleted) {
            continue;
        }
        let message = match entry.id.ends_with(COPIED) {
            true => entry.message.clone(),
            false => format!("{predecessor}: {}", entry.message),
        };
        let copy = LogEntry {
            id: format!("{id}{COPIED}"),
            message,
            index: None,
            ..entry.clone()
        };
        let at = log.entries.partition_point(|it| it.time.0 < time);
        log.entries.insert(at, copy);
    }
    drop_oldest(log);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(events: &[(LogAction, i64)]) -> PlacementLogSpec {
        let entry = |(action, second): &(LogAction, i64)| {
            let (id, time) = (second.to_string(), Timestamp::from_second(*second).unwrap());
            let fact = Fact::event(&ObjectMeta::default(), *action, &id, time);
            fact.saying(action.as_str()).about(Some(0)).entry
        };
        PlacementLogSpec {
            entries: events.iter().map(entry).collect(),
            ..PlacementLogSpec::default()
        }
    }

    fn messages(log: &PlacementLogSpec) -> Vec<&str> {
        log.entries.iter().map(|it| &*it.message).collect()
    }

    #[test]
    fn each_event_appears_once_under_the_name_that_the_app_had() {
        use LogAction::{Approved, Deleted, Paused, Placed, Reached};
        let mut a = log(&[(Placed, 1), (Approved, 1), (Deleted, 3)]);
        let (mut b, mut c) = (log(&[(Paused, 2)]), log(&[(Reached, 4)]));
        inherit(&mut b, "a", &a);
        inherit(&mut b, "a", &a);
        assert_eq!(messages(&b), ["a: Placed", "a: Approved", "Paused"]);
        assert_eq!(b.entries[0].index, None);
        inherit(&mut c, "b", &b);
        assert_eq!(
            messages(&c),
            ["a: Placed", "a: Approved", "b: Paused", "Reached"]
        );
        inherit(&mut a, "c", &c);
        assert_eq!(
            messages(&a),
            ["Placed", "Approved", "b: Paused", "Deleted", "c: Reached"]
        );
    }
}
