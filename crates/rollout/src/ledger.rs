//! Tracks the availability and surge budgets during one rolling plan.

use std::collections::BTreeSet;

use jiff::Timestamp;
use windlass_api::binding::BindingState;

use crate::budget::resolve;
use crate::view::{Readiness, RollingView, RolloutBinding};

/// The remaining availability and surge budgets of a rolling plan.
pub(crate) struct RollingUpdateBudget<'a> {
    /// Clusters that are available now: they have a ready live binding, and no binding that is being deleted.
    available: BTreeSet<&'a str>,
    /// Available clusters that may get their new content at any moment, without another permission.
    withheld: BTreeSet<&'a str>,
    /// How many of those already have the permission for the desired content.
    withheld_on_target: usize,
    /// Clusters with a binding that is being deleted.
    leaving: BTreeSet<&'a str>,
    /// Clusters with a live binding that has, or may have, the resources.
    held: BTreeSet<&'a str>,
    /// The number of clusters that the placement should have.
    target: usize,
    /// Number of target clusters that can't get the desired content. Fixing an override may take forever, and the other
    /// clusters must not wait for it.
    refused: usize,
    max_unavailable: usize,
    /// How many more bindings may be updating (not ready) at the same time.
    slots: usize,
    /// How many bindings had the desired content before this plan, and are not ready with it.
    moving: usize,
    /// Number of clusters that may newly get the resources.
    additions: usize,
    now: Timestamp,
}

impl<'a> RollingUpdateBudget<'a> {
    pub(crate) fn new(view: &RollingView<'a>, now: Timestamp) -> Self {
        let max_unavailable = resolve(view.max_unavailable, view.target);
        let max_surge = resolve(view.max_surge, view.target);
        let clusters = |wanted: &dyn Fn(&RolloutBinding<'_>) -> bool| -> BTreeSet<&'a str> {
            let bindings = view.bindings.iter().filter(|b| wanted(b));
            bindings.map(|b| b.cluster).collect()
        };
        let leaving = clusters(&|b| b.deleting);
        let held = clusters(&|b| !b.deleting && may_have_resources(b));
        let serves = |b: &RolloutBinding<'_>, as_what: &[Readiness]| {
            !b.deleting && may_have_resources(b) && as_what.contains(&readiness_at(b, now))
        };
        let mut available = clusters(&|b| serves(b, &[Ready, DiffReported, Withheld]));
        available.retain(|cluster| !leaving.contains(cluster));
        let mut withheld = clusters(&|b| serves(b, &[Withheld]));
        withheld.retain(|cluster| available.contains(cluster));
        let withheld_on_target = view
            .bindings
            .iter()
            .filter(|b| is_in_progress(b, now) && withheld.contains(b.cluster))
            .count();
        let refused = clusters(&|b| {
            b.state == BindingState::Bound && !b.deleting && readiness_at(b, now) == Refused
        });
        let counted = |cluster: &&&str| leaving.contains(*cluster) || available.contains(*cluster);
        let refused = refused.iter().filter(|c| !counted(c)).count();
        let moving = view
            .bindings
            .iter()
            .filter(|b| is_in_progress(b, now) && !b.is_left_alone)
            .count();
        let loads = view
            .bindings
            .iter()
            .filter(|b| counts_against_surge(b, now))
            .count();
        RollingUpdateBudget {
            target: view.target,
            refused,
            max_unavailable,
            // At least one, or with maxUnavailable 0, a version that never becomes ready could never be replaced.
            slots: max_unavailable.max(1).saturating_sub(moving),
            moving,
            additions: view.target.saturating_add(max_surge).saturating_sub(loads),
            available,
            withheld,
            withheld_on_target,
            leaving,
            held,
            now,
        }
    }

    /// Minimum number of clusters that must stay available.
    fn min_available(&self) -> usize {
        self.target
            .saturating_sub(self.refused)
            .saturating_sub(self.max_unavailable)
    }

    /// Whether a cluster has the desired content, and has yet to show that it works.
    pub(crate) const fn is_version_on_trial(&self) -> bool {
        self.moving > 0
    }

    /// The binding's readiness at this moment.
    pub(crate) fn readiness(&self, binding: &RolloutBinding<'_>) -> Readiness {
        readiness_at(binding, self.now)
    }

    /// Another binding of the same cluster is still being deleted. Its removal would delete the new content, too. The
    /// end of the deletion triggers the next plan.
    pub(crate) fn has_deleting_binding(&self, cluster: &str) -> bool {
        self.leaving.contains(cluster)
    }

    /// Whether enough clusters are available, whatever happens to the rest. If so, the rest, including clusters in
    /// progress, number at most maxUnavailable.
    pub(crate) fn is_min_available_met(&self) -> bool {
        self.guaranteed_available() >= self.min_available()
    }

    /// Stops counting a cluster as available; `false` if the budget doesn't allow it. A cluster with withheld content
    /// may become unavailable anyway, so it does not affect the others.
    pub(crate) fn try_mark_unavailable(&mut self, cluster: &str) -> bool {
        if !self.available.contains(cluster) {
            return true;
        }
        let suffices = if self.withheld.contains(cluster) {
            self.available.len() > self.min_available()
        } else {
            self.guaranteed_available() > self.min_available()
        };
        if suffices {
            self.available.remove(cluster);
            self.withheld.remove(cluster);
        }
        suffices
    }

    /// As [`Self::try_mark_unavailable`], for an update. If the hub withholds the running version, too, all clusters
    /// are withheld. Those that get the new one change together once the hub can place it.
    pub(crate) fn try_update_available(&mut self, cluster: &str) -> bool {
        let staying = self.available.len().saturating_sub(self.withheld_on_target);
        staying > self.min_available() && self.try_mark_unavailable(cluster)
    }

    /// Number of clusters that are available even if all withheld content is rolled out now.
    fn guaranteed_available(&self) -> usize {
        self.available.len().saturating_sub(self.withheld.len())
    }

    /// Counts a binding that is not ready, and gets other content. It is in progress, and counts as load again. If it
    /// could not get its earlier content, it may get this one, so its cluster counts again.
    pub(crate) fn count_retried_binding(&mut self, was: Readiness) {
        if was == Refused {
            self.refused = self.refused.saturating_sub(1);
        }
        self.slots = self.slots.saturating_sub(1);
        if was != Readiness::InProgress {
            self.additions = self.additions.saturating_sub(1);
        }
    }

    /// As [`Self::count_retried_binding`], if a slot is free.
    pub(crate) fn try_use_not_ready_budget(&mut self, was: Readiness) -> bool {
        let is_free = self.slots > 0;
        if is_free {
            self.count_retried_binding(was);
        }
        is_free
    }

    /// Uses the surge budget for one more cluster. Returns whether the budget allows it.
    pub(crate) fn try_use_surge_budget(&mut self, cluster: &'a str) -> bool {
        if self.additions == 0 || !self.held.insert(cluster) {
            return false;
        }
        self.additions -= 1;
        true
    }
}

use Readiness::{DiffReported, Failed, Ready, ReadyAt, Refused, Unreachable, Withheld};

/// The readiness, taking into account that a waiting period may have ended.
fn readiness_at(binding: &RolloutBinding<'_>, now: Timestamp) -> Readiness {
    match binding.readiness {
        ReadyAt(at) if at <= now => Ready,
        other => other,
    }
}

/// Whether the binding may have placed resources on its cluster.
fn may_have_resources(binding: &RolloutBinding<'_>) -> bool {
    match binding.state {
        BindingState::Scheduled => false,
        BindingState::Unscheduled => binding.previously_bound,
        BindingState::Bound | BindingState::Other(_) => true,
    }
}

/// Whether the binding has the desired content but is not ready with it yet.
fn is_in_progress(binding: &RolloutBinding<'_>, now: Timestamp) -> bool {
    binding.state == BindingState::Bound
        && !binding.deleting
        && binding.on_target
        && !matches!(
            readiness_at(binding, now),
            Ready | DiffReported | Refused | Readiness::Drifted
        )
}

/// Whether the binding counts against target + maxSurge. A real failure does not count, so that it can be replaced.
/// An unreachable cluster that is being removed does not count either: it may never come back, and its replacements
/// must not wait for it.
fn counts_against_surge(binding: &RolloutBinding<'_>, now: Timestamp) -> bool {
    let going = binding.deleting || binding.state == BindingState::Unscheduled;
    may_have_resources(binding)
        && match readiness_at(binding, now) {
            Failed | Refused | DiffReported | Readiness::Drifted => false,
            Unreachable => !going,
            Ready | ReadyAt(_) | Readiness::InProgress | Withheld => true,
        }
}
