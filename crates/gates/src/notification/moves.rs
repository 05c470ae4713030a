//! Notices about failovers and other moves.

use jiff::Timestamp;
use windlass_api::class::NotificationEvent;
use windlass_api::moves::MoveReason;
use windlass_api::scoped::Placement;
use windlass_api::{Condition, ObjectKey};

use super::{CloudEventData, Notice, cli_flags_for, event_id, truncate_message};

impl Notice {
    /// The notice that a move has started, finished or was cancelled. Without `to`, the other clusters share the
    /// replicas of `from`.
    #[must_use]
    pub fn moved(
        placement: &Placement,
        event: NotificationEvent,
        reason: MoveReason,
        from: &str,
        to: Option<&str>,
        message: &str,
        now: Timestamp,
    ) -> Self {
        let verb = match event {
            NotificationEvent::MoveStarted => "has started",
            NotificationEvent::MoveCancelled => "was cancelled",
            _ => "has finished",
        };
        let (key, noun) = (ObjectKey::of(placement), reason.as_str().to_lowercase());
        let target = to.map(|to| format!(" to {to}")).unwrap_or_default();
        let data = CloudEventData {
            title: format!("The {noun} of placement {key} from cluster {from}{target} {verb}"),
            message: truncate_message(message),
            reason: Some(reason.as_str().to_owned()),
            from: Some(from.to_owned()),
            to: to.map(str::to_owned),
            ..CloudEventData::default()
        };
        Self::of_move(placement, event, data, now)
    }

    /// The notice that a condition Failover or Rebalance has a new reason to be False. `placement` is the object
    /// before the status that reports it.
    #[must_use]
    pub fn move_blocked(placement: &Placement, condition: &Condition, now: Timestamp) -> Self {
        let (key, noun) = (ObjectKey::of(placement), condition.type_.to_lowercase());
        let data = CloudEventData {
            title: format!("The {noun} of placement {key} is blocked"),
            message: truncate_message(&condition.message),
            reason: Some(condition.reason.clone()),
            ..CloudEventData::default()
        };
        Self::of_move(placement, NotificationEvent::MoveBlocked, data, now)
    }

    fn of_move(
        placement: &Placement,
        event: NotificationEvent,
        data: CloudEventData,
        now: Timestamp,
    ) -> Self {
        let key = ObjectKey::of(placement);
        let version = placement.metadata.resource_version.as_deref();
        let episode = format!("{}/{now}/{}", version.unwrap_or_default(), data.title);
        Self {
            event,
            id: event_id(placement.metadata.uid.as_deref(), event, &episode),
            time: now,
            data: CloudEventData {
                command: format!("windlass status {}{}", key.name, cli_flags_for(&key)),
                placement: key.name,
                namespace: key.namespace,
                ..data
            },
        }
    }
}
