//! Plans the next step of a rolling update.

use std::collections::BTreeSet;

use jiff::Timestamp;
use windlass_api::binding::BindingState;

use crate::ledger::RollingUpdateBudget;
use crate::view::{Readiness, RollingView, RolloutBinding};

/// The bindings to change now. Each list is sorted by binding name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RollingPlan {
    /// Bound bindings that get the desired content.
    pub update: Vec<String>,
    /// Scheduled bindings to bind.
    pub bind: Vec<String>,
    /// Unscheduled bindings to delete.
    pub remove: Vec<String>,
    /// Bound and Scheduled bindings that wait for their turn (RolloutStarted False).
    pub held: Vec<String>,
    /// When to plan again if nothing changes before: something waits, and the waiting period of a binding that can't
    /// be tracked ends.
    pub wake_at: Option<Timestamp>,
}

/// Decides which bindings change now.
///
/// A cluster is available if it has a ready live binding and none that is being deleted. *spare* is the number of
/// available clusters beyond target − maxUnavailable. *slots* is maxUnavailable (at least one) minus the bindings
/// that are on target and not ready yet. The steps are taken in this order, each sorted by name:
///
/// | step | bindings | limit |
/// |---|---|---|
/// | 1 | Bound, off target only by settings that affect no object | none |
/// | 2 | Bound, off target: refused with nothing that serves, or down while no binding uses a slot | none; uses a slot |
/// | 3 | Unscheduled, never bound, or failed, drifted or in progress | none: no availability is lost |
/// | 4 | Unscheduled, unreachable or in its waiting period | spare is not negative |
/// | 5 | Unscheduled, ready | spare |
/// | 6 | Bound, off target, failed or in progress | slots |
/// | 7 | Bound, off target, drifted | slots |
/// | 8 | Bound, off target, ready | spare |
/// | 9 | Bound, off target, unreachable or in its waiting period | spare is not negative |
/// | 10 | Scheduled; reachable clusters first | target + maxSurge − bindings that have or may have the resources |
///
/// In steps 4 and 9, the binding may be serving although it does not count as available. So the others must be
/// sufficient without it: even if it serves, no more than maxUnavailable clusters are affected.
///
/// A Bound or Scheduled binding waits while another binding of its cluster is being deleted.
///
/// KubeFleet updates all bindings that are not ready without a limit. Here the slots limit them, because their Pods may
/// serve. A version that never becomes ready can still be replaced, but at most maxUnavailable clusters get the next
/// one before one of them has shown that it works. If half a fleet reconnects, this updates no more clusters than the
/// budget allows, because unreachable clusters never count as available.
///
/// If the desired content of a cluster is not known yet, the cluster does not change. It uses no slot, and otherwise
/// counts with its current state. If it has no content yet, it is not available, like an unreachable one.
///
/// If a cluster could not get its content and is not known to serve an earlier one, it counts as failed. The target
/// in *spare* then omits it until it gets other content.
///
/// For a cluster that is on target, content may be *withheld*: it can't be placed anywhere, so nothing was sent, and
/// the old content still serves. Such a cluster is available, and is updated and removed like a ready one. But the
/// fault may affect the whole version, and may end without any write to a binding (for example if the hub is
/// restarted with other flags). Then every cluster with that version gets it at once. So the cluster keeps its slot
/// until then, and does not count in *spare* for others. As a result, at most maxUnavailable clusters are assigned
/// content that can't be placed. The others lose nothing by waiting, because they could not get it either. (An
/// override that can't be applied costs nothing at all: its end requires a change that needs permission, cluster by
/// cluster.)
///
/// With maxUnavailable 0, a ready cluster can't be updated, and with maxSurge 0 as well, none can be replaced. With
/// both, a rollout waits forever, as in KubeFleet.
#[must_use]
pub fn plan_rolling(view: &RollingView<'_>, now: Timestamp) -> RollingPlan {
    let mut bindings: Vec<_> = view.bindings.iter().filter(|b| !b.deleting).collect();
    bindings.sort_by_key(|b| b.name);
    let mut ledger = RollingUpdateBudget::new(view, now);
    let mut plan = RollingPlan::default();

    let update: Vec<_> = bindings
        .iter()
        .copied()
        .filter(|b| b.state == BindingState::Bound && !b.on_target && !b.waits)
        .filter(|b| !ledger.has_deleting_binding(b.cluster))
        .collect();
    let update = update_budget_exempt(update, &mut ledger, &mut plan);
    let removals_wait = remove_unscheduled(&bindings, &mut ledger, &mut plan);
    update_within_budget(&update, &mut ledger, &mut plan);
    bind_scheduled(&bindings, &mut ledger, &mut plan);

    let chosen: BTreeSet<&str> = plan
        .update
        .iter()
        .chain(&plan.bind)
        .map(String::as_str)
        .collect();
    let held = bindings.iter().filter(|b| {
        let waits = match b.state {
            BindingState::Bound => !b.on_target,
            BindingState::Scheduled => true,
            BindingState::Unscheduled | BindingState::Other(_) => false,
        };
        waits && !chosen.contains(b.name)
    });
    let held: Vec<_> = held.map(|b| b.name.to_owned()).collect();
    if removals_wait || !held.is_empty() {
        plan.wake_at = bindings
            .iter()
            .filter_map(|b| match b.readiness {
                Readiness::ReadyAt(at) if at > now => Some(at),
                _ => None,
            })
            .min();
    }
    plan.held = held;
    for list in [&mut plan.update, &mut plan.bind, &mut plan.remove] {
        list.sort_unstable();
    }
    plan
}

/// Updates the bindings that no budget limits (steps 1 and 2 of [`plan_rolling`]). Returns the others.
fn update_budget_exempt<'a, 'b>(
    candidates: Vec<&'b RolloutBinding<'a>>,
    ledger: &mut RollingUpdateBudget<'a>,
    plan: &mut RollingPlan,
) -> Vec<&'b RolloutBinding<'a>> {
    let (exempt, others): (Vec<_>, Vec<_>) = candidates
        .into_iter()
        .partition(|it| it.settings_only || has_nothing_to_lose(it, ledger));
    for binding in exempt {
        if !binding.settings_only {
            ledger.count_retried_binding(binding.readiness);
        }
        plan.update.push(binding.name.to_owned());
    }
    others
}

/// A cluster with one Pod is down whenever that Pod is replaced. So it waits while another cluster tries the version.
const fn has_nothing_to_lose(
    binding: &RolloutBinding<'_>,
    ledger: &RollingUpdateBudget<'_>,
) -> bool {
    match binding.readiness {
        Readiness::Refused => true,
        Readiness::Failed | Readiness::InProgress | Readiness::Drifted => {
            binding.is_down && !ledger.is_version_on_trial()
        }
        _ => false,
    }
}

/// Removes unscheduled bindings (steps 3 to 5 of [`plan_rolling`]). Returns whether any binding must wait.
fn remove_unscheduled<'a>(
    bindings: &[&RolloutBinding<'a>],
    ledger: &mut RollingUpdateBudget<'a>,
    plan: &mut RollingPlan,
) -> bool {
    let mut ready = Vec::new();
    let mut wait = false;
    for binding in bindings
        .iter()
        .filter(|b| b.state == BindingState::Unscheduled)
    {
        let may_go = match ledger.readiness(binding) {
            _ if !binding.previously_bound => true,
            Readiness::Failed | Readiness::Refused | Readiness::InProgress | Readiness::Drifted => {
                ledger.try_mark_unavailable(binding.cluster)
            }
            Readiness::Unreachable | Readiness::ReadyAt(_) => {
                ledger.is_min_available_met() && ledger.try_mark_unavailable(binding.cluster)
            }
            Readiness::Ready | Readiness::DiffReported | Readiness::Withheld => {
                ready.push(binding);
                continue;
            }
        };
        if may_go {
            plan.remove.push(binding.name.to_owned());
        } else {
            wait = true;
        }
    }
    for binding in ready {
        if ledger.try_mark_unavailable(binding.cluster) {
            plan.remove.push(binding.name.to_owned());
        } else {
            wait = true;
        }
    }
    wait
}

/// Updates outdated bindings within the budget (steps 6 to 9 of [`plan_rolling`]).
fn update_within_budget<'a>(
    candidates: &[&RolloutBinding<'a>],
    ledger: &mut RollingUpdateBudget<'a>,
    plan: &mut RollingPlan,
) {
    for step in 6..=9 {
        for binding in candidates {
            let readiness = ledger.readiness(binding);
            let may_go = match (step, readiness) {
                (6, Readiness::Failed | Readiness::InProgress) | (7, Readiness::Drifted) => {
                    ledger.try_use_not_ready_budget(readiness)
                }
                (8, Readiness::Ready | Readiness::DiffReported | Readiness::Withheld) => {
                    ledger.try_update_available(binding.cluster)
                }
                (9, Readiness::Unreachable | Readiness::ReadyAt(_)) => {
                    ledger.is_min_available_met()
                }
                _ => false,
            };
            if may_go {
                plan.update.push(binding.name.to_owned());
            }
        }
    }
}

/// Binds scheduled bindings within maxSurge (step 10 of [`plan_rolling`]).
fn bind_scheduled<'a>(
    bindings: &[&RolloutBinding<'a>],
    ledger: &mut RollingUpdateBudget<'a>,
    plan: &mut RollingPlan,
) {
    let mut candidates: Vec<_> = bindings
        .iter()
        .filter(|b| b.state == BindingState::Scheduled && !b.waits)
        .collect();
    // The sort is stable, so bindings stay sorted by name within each class.
    candidates.sort_by_key(|b| b.readiness == Readiness::Unreachable);
    for binding in candidates {
        if !ledger.has_deleting_binding(binding.cluster)
            && ledger.try_use_surge_budget(binding.cluster)
        {
            plan.bind.push(binding.name.to_owned());
        }
    }
}
