//! Summarizes a placement's status in the conditions that kstatus reads. The first matching row applies:
//!
//! | situation | Ready | also True |
//! |---|---|---|
//! | the status is about an older generation | False | Reconciling |
//! | the selectors are invalid | False | Stalled |
//! | a cluster has timed out on the version that the status describes, or else on the newest one | False | Stalled |
//! | a condition from Scheduled to Available (or DiffReported) is not True | False | Reconciling |
//! | no cluster is selected, and `numberOfClusters` is not 0 | False | Reconciling |
//! | otherwise | True | |

use jiff::Timestamp;
use windlass_api::cause::Cause;
use windlass_api::class::GateCondition;
use windlass_api::conditions::{BindingReason, Reason, Stage, Status};
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{Condition, ObjectKey, text};
use windlass_status::processing::is_timeout;
use windlass_status::{NewCondition, conditions};

use crate::aggregate::condition_position;

/// The reason of a cluster's condition after `spec.strategy.timeout`.
const TIMEOUT: &str = BindingReason::Timeout.as_str();
/// Maximum length of a message, in bytes.
const MESSAGE_LIMIT: usize = 2048;

/// Which of kstatus's conditions is True.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The latest version is available on every selected cluster.
    Ready,
    /// The placement may become ready without any action.
    Reconciling,
    /// The placement needs a user's action.
    Stalled,
}

impl State {
    /// All states.
    pub const ALL: [Self; 3] = [Self::Ready, Self::Reconciling, Self::Stalled];

    /// The condition type that represents this state.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ready => condition_types::READY,
            Self::Reconciling => condition_types::RECONCILING,
            Self::Stalled => condition_types::STALLED,
        }
    }
}

/// Whether a placement is ready, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Readiness {
    /// Whether the placement is ready, reconciling or stalled.
    pub state: State,
    /// The reason to set on the conditions.
    pub reason: String,
    /// The message to set on the conditions.
    pub message: String,
}

impl Readiness {
    /// Creates a result, and shortens the message if it is too long.
    #[must_use]
    pub fn new(state: State, reason: &str, message: &str) -> Self {
        Self {
            state,
            reason: reason.to_owned(),
            message: text::shortened(message, MESSAGE_LIMIT),
        }
    }

    /// Derives the readiness by the module's table. Reads only the conditions that every status form has.
    #[must_use]
    pub fn of(placement: &Placement, status: &PlacementStatus) -> Self {
        let scope = Scope::of(placement);
        let all = status.conditions.iter().flatten();
        let chain = all.filter(|c| condition_position(scope, &c.type_).is_some());
        let is_current = |c: &&Condition| c.observed_generation >= placement.metadata.generation;
        let is_true = |c: &Condition| conditions::status(c) == Status::True;
        let open = chain.clone().find(|c| !is_true(c) || !is_current(c));
        let Some(decisive) = open
            .or_else(|| chain.clone().next_back())
            .filter(is_current)
        else {
            let message = "The hub has not processed the current generation yet";
            return Self::new(
                State::Reconciling,
                Reason::SchedulePending.as_str(),
                message,
            );
        };
        let with = |state| Self::new(state, &decisive.reason, &decisive.message);
        let wanted = placement
            .spec
            .policy
            .as_ref()
            .and_then(|policy| policy.number_of_clusters);
        if is_true(decisive) && chain.count() == 1 && wanted != Some(0) {
            let key = ObjectKey::of(placement);
            let message = format!("No cluster is selected; to see why: windlass plan {key}");
            Self::new(State::Reconciling, reasons::NO_CLUSTER_SELECTED, &message)
        } else if is_true(decisive) {
            with(State::Ready)
        } else if decisive.reason == Reason::InvalidResourceSelectors.as_str() {
            with(State::Stalled)
        } else {
            timed_out(status).unwrap_or_else(|| with(State::Reconciling))
        }
    }

    /// The readiness that the hub has reported for the current generation. With `--status-form=kubefleet`, there is
    /// none.
    #[must_use]
    pub fn reported(placement: &Placement) -> Option<Self> {
        let list = placement.conditions();
        let ready = conditions::find(list, State::Ready.as_str())
            .filter(|ready| ready.observed_generation >= placement.metadata.generation)?;
        let mut states = State::ALL.into_iter();
        let state = states.find(|state| conditions::is_true(list, state.as_str()));
        let state = state.unwrap_or(State::Reconciling);
        Some(Self::new(state, &ready.reason, &ready.message))
    }

    /// Adds the [`class_warnings`] that the message lacks. A table cuts a long message, so they come first unless the
    /// placement waits for something.
    #[must_use]
    pub fn with_class_warnings(mut self, status: &PlacementStatus) -> Self {
        for warning in class_warnings(status).map(|it| &it.message) {
            let message = match self.state {
                _ if self.message.contains(warning) => continue,
                State::Ready => format!("{warning}. {}", self.message),
                _ => format!("{}. {warning}.", self.message.trim_end_matches('.')),
            };
            self.message = text::shortened(&message, MESSAGE_LIMIT);
        }
        self
    }

    /// Whether a problem on a cluster keeps the rollout from finishing.
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        Cause::parse(&self.reason).is_some()
    }

    /// Sets the conditions and the observed generation.
    pub fn report(&self, placement: &Placement, status: &mut PlacementStatus, now: Timestamp) {
        let previous = status.conditions.as_deref().unwrap_or_default();
        let shown = State::ALL
            .into_iter()
            .filter(|state| [State::Ready, self.state].contains(state));
        let condition = |state: State| NewCondition {
            type_: state.as_str(),
            status: if state == self.state {
                Status::True
            } else {
                Status::False
            },
            reason: &self.reason,
            message: self.message.clone(),
            observed_generation: placement.metadata.generation,
        };
        let new: Vec<Condition> = shown
            .map(|state| condition(state).build(previous, now))
            .collect();
        clear(status);
        status.observed_generation = placement.metadata.generation;
        // Use a fixed position, because a different order would count as a change and cause a write.
        let list = status.conditions.get_or_insert_default();
        let chain = list
            .iter()
            .take_while(|c| condition_position(Scope::of(placement), &c.type_).is_some());
        let at = chain.count();
        list.splice(at..at, new);
    }
}

/// The conditions that say that the placement's class, or a part of it, doesn't apply.
pub fn class_warnings(status: &PlacementStatus) -> impl Iterator<Item = &Condition> {
    const TYPES: [&str; 3] = [
        GateCondition::ClassReady.as_str(),
        GateCondition::ClassApplied.as_str(),
        condition_types::HEALTH_RULES_APPLIED,
    ];
    const REASONS: [&str; 2] = [reasons::NO_DIVIDED_WORKLOAD, reasons::NO_REPLICA_RULES];
    status.conditions.iter().flatten().filter(|it| {
        conditions::status(it) == Status::False
            && (TYPES.contains(&&*it.type_) || REASONS.contains(&&*it.reason))
    })
}

/// Whether a condition is one that [`Readiness::report`] sets.
#[must_use]
pub fn is_summary(condition: &Condition) -> bool {
    State::ALL
        .iter()
        .any(|state| state.as_str() == condition.type_)
}

/// Removes everything that [`Readiness::report`] sets.
pub fn clear(status: &mut PlacementStatus) {
    status.observed_generation = None;
    if let Some(list) = &mut status.conditions {
        list.retain(|condition| !is_summary(condition));
    }
}

/// Returns Stalled if a cluster has timed out. A timeout of an older version is ignored, because the new version may
/// fix it.
fn timed_out(status: &PlacementStatus) -> Option<Readiness> {
    let number = |index: &Option<String>| index.as_ref()?.parse::<u64>().ok();
    let mut entries = status.placement_statuses.iter().flatten();
    // During an update run, the clusters have different versions, and the placement has no index.
    let indexes = entries
        .clone()
        .filter_map(|entry| number(&entry.observed_resource_index));
    let newest = number(&status.observed_resource_index).or_else(|| indexes.max());
    entries.find_map(|entry| {
        let late = entry.conditions.iter().flatten().find(|c| is_timeout(c))?;
        // A cluster that the new version never reached still shows its old index.
        let has_reported =
            late.type_ == Stage::Available.as_str() || entry.failed_placements.is_some();
        if has_reported && number(&entry.observed_resource_index) != newest {
            return None;
        }
        let cluster = entry.cluster_name.as_deref()?;
        let message = format!("Cluster {cluster}: {}", late.message);
        Some(Readiness::new(State::Stalled, TIMEOUT, &message))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_status::kstatus::{
        self,
        Status::{Current, Failed, InProgress},
    };

    use super::*;

    /// Conditions from words such as `Scheduled=True/Reason/GENERATION`.
    fn list(prefix: &str, words: &str) -> Vec<Value> {
        let condition = |word: &str| {
            let parts: Vec<&str> = word.split(['=', '/']).collect();
            json!({"type": format!("{prefix}{}", parts[0]), "status": parts[1], "reason": parts[2], "message": "",
                "observedGeneration": parts[3].parse::<i64>().unwrap(), "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        words.split_whitespace().map(condition).collect()
    }

    #[test]
    fn only_the_newest_version_can_time_out_during_a_run() {
        for (late, other, is_stalled) in [("10", "9", true), ("9", "10", false)] {
            let status = json!({"placementStatuses": [
                {"clusterName": "a", "observedResourceIndex": other},
                {"clusterName": "b", "observedResourceIndex": late, "conditions": list("", "Available=False/Timeout/2")},
            ]});
            let status: PlacementStatus = serde_json::from_value(status).unwrap();
            assert_eq!(timed_out(&status).is_some(), is_stalled, "{late}");
        }
    }

    #[test]
    fn kstatus_agrees_with_the_reported_readiness() {
        let failing = "Scheduled=True/A/2 Available=False/B/2";
        for (conditions, timed_out_on, expected, reason) in [
            ("", None, InProgress, "SchedulePending"),
            (
                "Scheduled=True/A/1 Available=True/B/1",
                None,
                InProgress,
                "SchedulePending",
            ),
            (
                "Scheduled=True/A/2 Available=True/B/1",
                None,
                InProgress,
                "SchedulePending",
            ),
            (
                "Scheduled=False/InvalidResourceSelectors/2 Available=True/B/1",
                None,
                Failed,
                "InvalidResourceSelectors",
            ),
            (
                "Scheduled=False/A/2 Available=True/B/2",
                None,
                InProgress,
                "A",
            ),
            (failing, None, InProgress, "B"),
            (failing, Some("4"), InProgress, "B"),
            (failing, Some("5"), Failed, "Timeout"),
            ("Scheduled=True/A/2", None, InProgress, "NoClusterSelected"),
            (
                "Scheduled=True/A/2 DiffReported=True/B/2 StatusSynced=False/C/2",
                None,
                Current,
                "B",
            ),
        ] {
            let entries = timed_out_on.map(|index| {
                json!([{"clusterName": "a", "observedResourceIndex": index, "conditions": list("", "Available=False/Timeout/2")}])
            });
            let status = json!({"observedResourceIndex": "5", "placementStatuses": entries,
                "conditions": list("ClusterResourcePlacement", conditions)});
            let original: PlacementStatus = serde_json::from_value(status).unwrap();
            let mut placement = Placement::default();
            placement.metadata.generation = Some(2);
            let mut status = original.clone();
            let readiness = Readiness::of(&placement, &status);
            readiness.report(&placement, &mut status, Timestamp::UNIX_EPOCH);
            let at = |generation: i64| {
                let object = json!({"metadata": {"generation": generation}, "status": status});
                kstatus::compute(&object, Timestamp::UNIX_EPOCH).status
            };
            assert_eq!(
                (at(2), at(3), &*readiness.reason),
                (expected, InProgress, reason),
                "{conditions}"
            );

            let mut again = status.clone();
            Readiness::of(&placement, &status).report(&placement, &mut again, Timestamp::MAX);
            assert_eq!(again, status);
            clear(&mut again);
            assert_eq!(again, original);
        }
    }
}
