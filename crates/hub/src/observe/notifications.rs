//! The metric and the events about notifications. They name a receiver by its Secret, because its URL is a credential.

use prometheus::{IntCounterVec, Opts, Registry};
use windlass_api::class::PlacementClass;
use windlass_api::registry::reasons;
use windlass_status::transitions::Transition;

use super::Observer;

/// What became of a notification.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NotificationOutcome {
    Sent,
    /// The last attempt has failed.
    Failed,
    /// The receiver's queue was full.
    Dropped,
}

impl NotificationOutcome {
    const ALL: [Self; 3] = [Self::Sent, Self::Failed, Self::Dropped];

    const fn as_str(self) -> &'static str {
        match self {
            Self::Sent => "sent",
            Self::Failed => "failed",
            Self::Dropped => "dropped",
        }
    }
}

/// Counts notifications. Clones share their state.
#[derive(Clone)]
pub(crate) struct NotificationCounts(IntCounterVec);

impl NotificationCounts {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let options = Opts::new(
            "windlass_notifications_total",
            "Notifications by class, the Secret of their receiver, and result.",
        );
        let counters = IntCounterVec::new(options, &["class", "receiver", "result"])?;
        registry.register(Box::new(counters.clone()))?;
        Ok(Self(counters))
    }

    pub(crate) fn increment(&self, class: &str, receiver: &str, outcome: NotificationOutcome) {
        let labels = [class, receiver, outcome.as_str()];
        self.0.with_label_values(&labels).inc();
    }

    /// Keeps a series for each receiver and result. Without a series at 0, `increase` would miss the first failure.
    pub(crate) fn class_changed(
        &self,
        name: &str,
        old: Option<&PlacementClass>,
        new: Option<&PlacementClass>,
    ) {
        let (old, new) = (receivers(old), receivers(new));
        for outcome in NotificationOutcome::ALL {
            let labels = |receiver| [name, receiver, outcome.as_str()];
            for receiver in old.iter().filter(|receiver| !new.contains(receiver)) {
                drop(self.0.remove_label_values(&labels(receiver)));
            }
            for receiver in &new {
                self.0.with_label_values(&labels(receiver));
            }
        }
    }
}

fn receivers(class: Option<&PlacementClass>) -> Vec<&str> {
    let entries = class.iter().flat_map(|class| &class.spec.notifications);
    entries.map(|entry| &*entry.secret_ref.name).collect()
}

impl Observer {
    /// Reports that the hub has given up a notification.
    pub(crate) fn report_lost_notification(
        &self,
        class: &PlacementClass,
        receiver: &str,
        outcome: NotificationOutcome,
        note: String,
    ) {
        let name = class.metadata.name.as_deref().unwrap_or_default();
        self.notifications.increment(name, receiver, outcome);
        let reason = match outcome {
            NotificationOutcome::Dropped => reasons::NOTIFICATION_DROPPED,
            _ => reasons::NOTIFICATION_FAILED,
        };
        let transition = Transition {
            index: receiver.to_owned(),
            ..Transition::warning(reason, "Notify", note)
        };
        let span = tracing::warn_span!("notification", class = name, receiver);
        span.in_scope(|| self.record_event(class, transition));
    }
}
