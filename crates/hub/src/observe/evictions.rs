//! The number of evictions by state. There is no series for each eviction: it would stay forever, because nobody
//! deletes evictions. The objects themselves show their state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use prometheus::Registry;
use windlass_api::conditions::{EvictionCondition, Status};
use windlass_api::eviction::ClusterResourcePlacementEviction;
use windlass_status::conditions::{find, status};

use super::gauges::{ScrapedGauges, set_gauge};

/// The state of an eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    /// The eviction is not decided yet.
    Pending,
    /// The eviction waits until it is allowed.
    Waiting,
    /// The eviction was executed.
    Executed,
    /// The eviction is not allowed.
    Blocked,
    /// The eviction is not possible.
    Invalid,
}

impl State {
    const ALL: [Self; 5] = [
        Self::Pending,
        Self::Waiting,
        Self::Executed,
        Self::Blocked,
        Self::Invalid,
    ];

    /// Reads the state from the conditions.
    #[must_use]
    pub(crate) fn of(eviction: &ClusterResourcePlacementEviction) -> Self {
        let reported = eviction
            .status
            .as_ref()
            .and_then(|s| s.conditions.as_deref());
        let status_of = |type_: EvictionCondition| {
            find(reported.unwrap_or_default(), type_.as_str()).map(status)
        };
        if status_of(EvictionCondition::Valid) == Some(Status::False) {
            return Self::Invalid;
        }
        match status_of(EvictionCondition::Executed) {
            None => Self::Pending,
            Some(Status::True) => Self::Executed,
            Some(Status::False) => Self::Blocked,
            Some(Status::Unknown) => Self::Waiting,
        }
    }

    const fn label(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Waiting => "waiting",
            Self::Executed => "executed",
            Self::Blocked => "blocked",
            Self::Invalid => "invalid",
        }
    }
}

/// State of each eviction, and when it was created, in Unix seconds.
type EvictionStates = BTreeMap<String, (State, i64)>;

/// The state and creation time of every eviction. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct EvictionTally(Arc<Mutex<EvictionStates>>);

impl EvictionTally {
    /// Adds its metrics to a registry.
    pub(super) fn new(registry: &Registry, leads: Arc<AtomicBool>) -> prometheus::Result<Self> {
        let mut gauges = ScrapedGauges::default();
        let states = gauges.add(
            "windlass_evictions",
            "Evictions by state: pending, waiting, executed, blocked or invalid.",
            &["state"],
        )?;
        let oldest = gauges.add_single(
            "windlass_eviction_oldest_waiting_timestamp_seconds",
            "Unix time at which the oldest pending or waiting eviction was created; 0 if there is none.",
        )?;
        let this = Self::default();
        let known = Arc::clone(&this.0);
        gauges.register_for_leader(registry, leads, move || {
            let known = known.lock();
            for state in State::ALL {
                let number = known.values().filter(|(is, _)| *is == state).count();
                set_gauge(&states, &[state.label()], number);
            }
            let is_open = |state: State| matches!(state, State::Pending | State::Waiting);
            let open = known.values().filter(|(state, _)| is_open(*state));
            oldest.set(open.map(|(_, made)| *made).min().unwrap_or(0));
        })?;
        Ok(this)
    }

    /// Records the current state of an eviction; none if it was deleted.
    pub(crate) fn eviction(&self, name: &str, new: Option<&ClusterResourcePlacementEviction>) {
        let mut known = self.0.lock();
        match new {
            None => drop(known.remove(name)),
            Some(new) => {
                let made = new.metadata.creation_timestamp.as_ref();
                let made = made.map_or(0, |time| time.0.as_second());
                known.insert(name.to_owned(), (State::of(new), made));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use prometheus::proto::MetricFamily;
    use serde_json::json;

    use super::*;

    fn eviction(conditions: &[(&str, &str)], made: i64) -> ClusterResourcePlacementEviction {
        let list: Vec<_> = conditions
            .iter()
            .map(|(type_, status)| {
                json!({ "type": type_, "status": status, "reason": "R", "message": "",
                        "lastTransitionTime": "2026-01-01T00:00:00Z" })
            })
            .collect();
        let made = jiff::Timestamp::from_second(made).unwrap();
        serde_json::from_value(json!({
            "metadata": { "name": "e", "creationTimestamp": made.to_string() },
            "spec": { "placementName": "web", "clusterName": "east" },
            "status": { "conditions": list },
        }))
        .unwrap()
    }

    #[test]
    fn evictions_are_counted_by_state_until_deleted() {
        let (registry, leads) = (Registry::new(), Arc::new(AtomicBool::new(false)));
        let tally = EvictionTally::new(&registry, Arc::clone(&leads)).unwrap();
        // Returns the counts, sorted by label, and then the creation time of the oldest open eviction.
        let shown = || -> Vec<i64> {
            let families = registry.gather();
            let mut metrics: Vec<_> = families.iter().flat_map(MetricFamily::get_metric).collect();
            let label = |metric: &prometheus::proto::Metric| {
                let first = metric.get_label().first();
                first.map_or("~".to_owned(), |label| label.value().to_owned())
            };
            metrics.sort_by_key(|metric| label(metric));
            metrics
                .iter()
                .map(|metric| metric.get_gauge().get_value() as i64)
                .collect()
        };
        for (name, conditions, made) in [
            ("a", &[][..], 30),
            ("b", &[("Valid", "True"), ("Executed", "Unknown")], 20),
            ("c", &[("Valid", "True"), ("Executed", "True")], 5),
            ("d", &[("Valid", "True"), ("Executed", "False")], 6),
            ("e", &[("Valid", "False")], 7),
        ] {
            tally.eviction(name, Some(&eviction(conditions, made)));
        }
        assert_eq!(shown(), [0], "a standby shows none");
        leads.store(true, Ordering::Relaxed);
        assert_eq!(shown(), [1, 1, 1, 1, 1, 20]);
        tally.eviction("b", Some(&eviction(&[("Executed", "True")], 20)));
        tally.eviction("d", None);
        assert_eq!(shown(), [0, 2, 1, 1, 0, 30]);
    }
}
