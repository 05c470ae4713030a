//! The eviction planner: decides which evictions can be carried out now, and what to report for the others. Pure.
//!
//! The message of a condition is KubeFleet's sentence for the case, because scripts may compare it. Events add
//! details and the next step.

use std::fmt;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use windlass_api::binding::BindingState;
use windlass_api::conditions::{EvictionCondition, EvictionReason, Status};
use windlass_api::eviction::{ClusterResourcePlacementEviction, DisruptionBudgetSpec};
use windlass_api::placement::{PlacementPolicy, PlacementType};
use windlass_api::registry::keys;
use windlass_status::conditions::{NewCondition, find, status};
use windlass_status::defaults::{Amount, placement_type};

use crate::view::Readiness;

/// The state of the placement that the evictions refer to.
#[derive(Clone, Copy, Debug)]
pub enum EvictionTarget<'a> {
    /// The placement does not exist.
    Missing,
    /// The placement is being deleted.
    Deleting,
    /// The placement exists, with this policy.
    Stays(Option<&'a PlacementPolicy>),
}

/// Everything that determines the evictions of one placement.
#[derive(Clone, Copy, Debug)]
pub struct EvictionView<'a> {
    /// The state of the placement.
    pub placement: EvictionTarget<'a>,
    /// All bindings of the placement, in any order.
    pub bindings: &'a [EvictionBinding<'a>],
    /// The placement's disruption budget.
    pub budget: Option<&'a DisruptionBudgetSpec>,
    /// The placement's evictions, in any order. Finished evictions ([`is_over`]) are skipped.
    pub evictions: &'a [&'a ClusterResourcePlacementEviction],
}

/// The facts about a binding that the planner needs.
#[derive(Clone, Debug)]
pub struct EvictionBinding<'a> {
    /// UID of the binding.
    pub uid: &'a str,
    /// The binding's target cluster.
    pub cluster: &'a str,
    /// The binding's `spec.state`.
    pub state: BindingState,
    /// The binding is Unscheduled, and was Bound before, so its cluster may still have the resources.
    pub previously_bound: bool,
    /// The binding's deletion was requested.
    pub deleting: bool,
    /// The binding's readiness with the last content that it was given.
    pub readiness: Readiness,
    /// The binding only reports differences, and its report on its last content has succeeded or failed.
    pub diff_reported: bool,
}

/// The decisions about a placement's evictions, in the order in which the evictions were created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EvictionPlan {
    /// The decision for each unfinished eviction.
    pub verdicts: Vec<Verdict>,
    /// When to plan again even if nothing changes: an eviction waits, and the waiting period of a binding that can't
    /// be tracked ends.
    pub wake_at: Option<Timestamp>,
}

/// The decision for an eviction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Name of the eviction.
    pub eviction: String,
    /// What happens to the eviction.
    pub outcome: Outcome,
    /// The explanation of the outcome.
    pub why: Why,
}

/// Why an eviction has its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Why {
    /// The message of the condition. Scripts may compare it, so it is exactly KubeFleet's.
    pub message: String,
    /// Details and the next step, for events; may be empty.
    pub details: String,
}

impl Why {
    fn new(message: impl Into<String>, details: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            details: details.into(),
        }
    }
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match self.details.is_empty() {
            true => Ok(()),
            false => write!(f, "; {}", self.details),
        }
    }
}

/// The outcome of an eviction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The eviction can't be carried out, now or later.
    Invalid,
    /// Execute the eviction: delete the binding with this UID, unless it has changed since it was read.
    Evict(String),
    /// The deletion of the binding was requested.
    Executed,
    /// The eviction was not allowed, and is finished.
    NotExecuted,
    /// The eviction is not allowed yet.
    Waiting,
}

/// Whether an eviction is finished: Valid is False, or Executed is True or False, for any generation.
#[must_use]
pub fn is_over(eviction: &ClusterResourcePlacementEviction) -> bool {
    let status_of = |type_: EvictionCondition| {
        let conditions = eviction.status.as_ref()?.conditions.as_deref()?;
        find(conditions, type_.as_str()).map(status)
    };
    status_of(EvictionCondition::Valid) == Some(Status::False)
        || matches!(
            status_of(EvictionCondition::Executed),
            Some(Status::True | Status::False)
        )
}

fn is_restored(eviction: &ClusterResourcePlacementEviction) -> bool {
    let annotations = eviction.metadata.annotations.as_ref();
    let noted = annotations.and_then(|all| all.get(keys::EVICTION_UID));
    noted.is_some() && noted != eviction.metadata.uid.as_ref()
}

impl Verdict {
    /// The conditions for the decision.
    #[must_use]
    pub fn conditions(&self, generation: Option<i64>) -> Vec<NewCondition<'static>> {
        let message = &self.why.message;
        let condition =
            |type_: EvictionCondition, status, reason: EvictionReason, message: &str| {
                NewCondition {
                    type_: type_.as_str(),
                    status,
                    reason: reason.as_str(),
                    message: message.to_owned(),
                    observed_generation: generation,
                }
            };
        let valid = |status, reason, message: &str| {
            condition(EvictionCondition::Valid, status, reason, message)
        };
        let (is, reason) = match self.outcome {
            Outcome::Invalid => {
                return vec![valid(Status::False, EvictionReason::Invalid, message)];
            }
            Outcome::Evict(_) | Outcome::Waiting => (Status::Unknown, EvictionReason::Waiting),
            Outcome::Executed => (Status::True, EvictionReason::Executed),
            Outcome::NotExecuted => (Status::False, EvictionReason::NotExecuted),
        };
        vec![
            valid(Status::True, EvictionReason::Valid, "Eviction is valid"),
            condition(EvictionCondition::Executed, is, reason, message),
        ]
    }
}

/// Decides about every eviction that is not over, by age and then by name. The first matching row applies:
///
/// | case | outcome |
/// |---|---|
/// | the hub has seen it with another UID: it was restored from a backup | Invalid |
/// | a binding was recorded for it, and that one is being deleted or no longer exists | Executed |
/// | the placement does not exist, is being deleted, or is PickFixed | Invalid |
/// | the cluster has several bindings, or none | Invalid |
/// | the deletion of its binding was requested, in this plan or before | Executed |
/// | nothing has been placed there yet | not allowed |
/// | the placement has really failed there, or only reports differences | evict |
/// | there is no budget | evict |
/// | the budget can't be used with PickAll | not allowed |
/// | the budget has something left | evict |
/// | otherwise | not allowed |
///
/// "Not allowed" means NotExecuted, or Waiting if the eviction should wait.
///
/// What is left of the budget, with a percentage of *desired* rounded up (*desired* is N for PickN, and 0 for
/// PickAll):
///
/// | budget | left |
/// |---|---|
/// | maxUnavailable | that − (all − available), where all is the number of bindings in any state, at least *desired* |
/// | minAvailable | available − that |
/// | neither | 0 |
///
/// A binding is available if it is ready and its deletion was not requested. A binding that is in progress or
/// unreachable is unavailable, and evicting it uses the budget like any other. Only KubeFleet treats it as failed. If
/// a PickN has fewer bindings than it wants, the missing ones are unavailable, as in a rollout. Otherwise the same
/// budget would be used again whenever an evicted cluster can't be replaced. Each evicted binding counts for the
/// later evictions, so that no plan uses a budget twice.
#[must_use]
pub fn plan_evictions(view: &EvictionView<'_>, now: Timestamp) -> EvictionPlan {
    let mut open: Vec<_> = view.evictions.iter().filter(|e| !is_over(e)).collect();
    let age = |e: &ClusterResourcePlacementEviction| {
        e.metadata.creation_timestamp.as_ref().map(|time| time.0)
    };
    open.sort_by(|a, b| (age(a), &a.metadata.name).cmp(&(age(b), &b.metadata.name)));
    let mut ledger = EvictionPlanner {
        view,
        now,
        going: view
            .bindings
            .iter()
            .filter(|b| b.deleting)
            .map(|b| b.uid)
            .collect(),
    };
    let verdicts: Vec<Verdict> = open
        .into_iter()
        .map(|eviction| {
            let (outcome, why) = ledger.decide(eviction);
            Verdict {
                eviction: eviction.metadata.name.clone().unwrap_or_default(),
                outcome,
                why,
            }
        })
        .collect();
    let waits = verdicts.iter().any(|v| v.outcome == Outcome::Waiting);
    let periods = view.bindings.iter().filter_map(|b| match b.readiness {
        Readiness::ReadyAt(at) if at > now => Some(at),
        _ => None,
    });
    EvictionPlan {
        wake_at: periods.min().filter(|_| waits),
        verdicts,
    }
}

struct EvictionPlanner<'a> {
    view: &'a EvictionView<'a>,
    now: Timestamp,
    /// UIDs of the bindings whose deletion was requested, in this plan or before.
    going: Vec<&'a str>,
}

impl<'a> EvictionPlanner<'a> {
    fn decide(&mut self, eviction: &ClusterResourcePlacementEviction) -> (Outcome, Why) {
        let (placement, cluster) = (&eviction.spec.placement_name, &eviction.spec.cluster_name);
        if is_restored(eviction) {
            let next = format!(
                "to evict {placement} from cluster {cluster}, create another eviction without the annotation {}",
                keys::EVICTION_UID
            );
            let why = "The eviction was restored from a backup, so it no longer applies";
            return (Outcome::Invalid, Why::new(why, next));
        }
        let noted = eviction.status.as_ref().and_then(|s| s.evicting.as_deref());
        if let Some(uid) = noted
            && !self.is_binding_active(uid)
        {
            let message = execution_message(eviction)
                .unwrap_or_else(|| format!("Evicted: {placement} from cluster {cluster}"));
            return (Outcome::Executed, Why::new(message, ""));
        }
        let policy = match self.evictable_policy(placement, cluster) {
            Ok(policy) => policy,
            Err(why) => return (Outcome::Invalid, why),
        };
        let view = self.view;
        let there: Vec<_> = view
            .bindings
            .iter()
            .filter(|b| b.cluster == cluster)
            .collect();
        let binding = match there[..] {
            [binding] => binding,
            [] => {
                let details =
                    format!("{placement} is not on cluster {cluster}: there is nothing to evict");
                let why = "Failed to find scheduler decision for placement in cluster targeted by eviction";
                return (Outcome::Invalid, Why::new(why, details));
            }
            [..] => {
                let details = format!(
                    "{placement} has {} bindings for cluster {cluster}: create another eviction once there is only one",
                    there.len()
                );
                let why = "Found more than one scheduler decision for placement in cluster targeted by eviction";
                return (Outcome::Invalid, Why::new(why, details));
            }
        };
        if self.going.contains(&binding.uid) {
            let message = "Eviction is allowed, resources propagated by placement is currently being removed from cluster \
                           targeted by eviction";
            return (Outcome::Executed, Why::new(message, ""));
        }
        match self.check_eviction_allowed(binding, placement, policy) {
            Ok(why) => {
                self.going.push(binding.uid);
                (Outcome::Evict(binding.uid.to_owned()), why)
            }
            Err(why) if eviction.spec.waits() => (Outcome::Waiting, why),
            Err(Why { message, details }) => {
                let hint = "create another eviction to try again, or one with spec.retry: WhenAllowed, which waits";
                let details = match details.is_empty() {
                    true => hint.to_owned(),
                    false => format!("{details}; {hint}"),
                };
                (Outcome::NotExecuted, Why::new(message, details))
            }
        }
    }

    /// Whether a binding exists and its deletion was not requested.
    fn is_binding_active(&self, uid: &str) -> bool {
        self.view.bindings.iter().any(|b| b.uid == uid) && !self.going.contains(&uid)
    }

    /// The placement's policy, or why nothing can be evicted from it.
    fn evictable_policy(
        &self,
        placement: &str,
        cluster: &str,
    ) -> Result<Option<&'a PlacementPolicy>, Why> {
        let policy = match self.view.placement {
            EvictionTarget::Missing => {
                return Err(Why::new(
                    "Failed to find ClusterResourcePlacement targeted by eviction",
                    format!(
                        "{placement} does not exist: create another eviction with the right placementName"
                    ),
                ));
            }
            EvictionTarget::Deleting => {
                return Err(Why::new(
                    "Found deleting ClusterResourcePlacement targeted by eviction",
                    format!("the resources of {placement} are removed from every cluster"),
                ));
            }
            EvictionTarget::Stays(policy) => policy,
        };
        if placement_type(policy) == PlacementType::PickFixed {
            return Err(Why::new(
                "Found ClusterResourcePlacement with PickFixed placement type targeted by eviction",
                format!(
                    "remove {cluster} from spec.policy.clusterNames of {placement} instead, which deletes its objects \
                     and data there"
                ),
            ));
        }
        Ok(policy)
    }

    /// Whether the binding can be evicted, and why.
    fn check_eviction_allowed(
        &self,
        binding: &EvictionBinding<'_>,
        placement: &str,
        policy: Option<&PlacementPolicy>,
    ) -> Result<Why, Why> {
        let is_placed = match binding.state {
            BindingState::Bound => true,
            BindingState::Unscheduled => binding.previously_bound,
            BindingState::Scheduled | BindingState::Other(_) => false,
        };
        if !is_placed {
            let why =
                "Eviction is blocked, placement has not propagated resources to target cluster yet";
            return Err(Why::new(why, ""));
        }
        let has_failed = matches!(binding.readiness, Readiness::Failed | Readiness::Refused);
        if has_failed || binding.diff_reported || binding.readiness == Readiness::DiffReported {
            return Ok(Why::new("Eviction is allowed, placement has failed", ""));
        }
        let Some(budget) = self.view.budget else {
            let why = "Eviction is allowed, no ClusterResourcePlacementDisruptionBudget specified";
            return Ok(Why::new(why, ""));
        };
        let left = self.remaining_budget(budget, placement, policy)?;
        let execution_message = |how: &str| {
            format!(
                "Eviction is {how} by specified ClusterResourcePlacementDisruptionBudget, availablePlacements: {}, \
                 totalPlacements: {}",
                left.available, left.total
            )
        };
        if left.number > 0 {
            Ok(Why::new(execution_message("allowed"), ""))
        } else {
            Err(Why::new(execution_message("blocked"), left.rule))
        }
    }

    fn remaining_budget(
        &self,
        budget: &DisruptionBudgetSpec,
        placement: &str,
        policy: Option<&PlacementPolicy>,
    ) -> Result<RemainingDisruptionBudget, Why> {
        let picks_all = placement_type(policy) == PlacementType::PickAll;
        let share = |value: &IntOrString| matches!(Amount::read(value), Some(Amount::Percent(_)));
        if picks_all
            && (budget.max_unavailable.is_some()
                || budget.min_available.as_ref().is_some_and(share))
        {
            return Err(Why::new(
                "Eviction is blocked by misconfigured ClusterResourcePlacementDisruptionBudget, either MaxUnavailable is \
                 specified or MinAvailable is specified as a percentage for PickAll ClusterResourcePlacement",
                format!("in {placement}, set minAvailable to a number"),
            ));
        }
        let desired = policy
            .filter(|_| !picks_all)
            .and_then(|policy| policy.number_of_clusters)
            .and_then(|number| u32::try_from(number).ok())
            .unwrap_or(0);
        let bindings = self.view.bindings;
        let is_available = |b: &&EvictionBinding<'_>| {
            !self.going.contains(&b.uid) && is_available_now(b.readiness, self.now)
        };
        let available = saturating_i64(bindings.iter().filter(is_available).count());
        let total = saturating_i64(bindings.len());
        // The schema rejects values that are neither a number nor a percentage.
        let scaled = |value: &IntOrString| {
            i64::from(Amount::read(value).map_or(0, |amount| amount.of_total(desired)))
        };
        let (number, rule) = match (&budget.max_unavailable, &budget.min_available) {
            (Some(most), _) => {
                let unavailable = total.max(i64::from(desired)) - available;
                let rule = format!("maxUnavailable {}", format_int_or_string(most));
                (scaled(most) - unavailable, rule)
            }
            (None, Some(fewest)) => {
                let rule = format!("minAvailable {}", format_int_or_string(fewest));
                (available - scaled(fewest), rule)
            }
            (None, None) => (0, "neither maxUnavailable nor minAvailable".to_owned()),
        };
        let rule = if picks_all {
            rule
        } else {
            format!("{desired} desired, {rule}")
        };
        Ok(RemainingDisruptionBudget {
            number,
            available,
            total,
            rule,
        })
    }
}

/// The message about the execution in the eviction's status.
fn execution_message(eviction: &ClusterResourcePlacementEviction) -> Option<String> {
    let conditions = eviction.status.as_ref()?.conditions.as_deref()?;
    find(conditions, EvictionCondition::Executed.as_str()).map(|c| c.message.clone())
}

/// The unused part of a disruption budget.
struct RemainingDisruptionBudget {
    number: i64,
    available: i64,
    total: i64,
    /// The rule of the budget.
    rule: String,
}

fn saturating_i64(number: usize) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn format_int_or_string(value: &IntOrString) -> String {
    match value {
        IntOrString::Int(number) => number.to_string(),
        IntOrString::String(text) => text.clone(),
    }
}

/// Whether the placed resources are available now.
fn is_available_now(readiness: Readiness, now: Timestamp) -> bool {
    match readiness {
        Readiness::Ready | Readiness::Withheld => true,
        Readiness::ReadyAt(at) => at <= now,
        Readiness::DiffReported
        | Readiness::InProgress
        | Readiness::Failed
        | Readiness::Drifted
        | Readiness::Refused
        | Readiness::Unreachable => false,
    }
}
