//! Carries out plans, and checks the rules that must always hold.

use std::collections::BTreeSet;

use windlass_api::binding::BindingState::{Bound, Scheduled, Unscheduled};
use windlass_rollout::Readiness::{Failed, InProgress, Ready, ReadyAt, Refused, Unreachable};
use windlass_rollout::RollingPlan;

use super::{Answer, Binding, Said, World};

impl World {
    fn is_ready(&self, binding: &Binding) -> bool {
        match self.readiness(binding) {
            Ready => true,
            ReadyAt(at) => at <= self.now,
            Unreachable => false,
            _ => self.serves_on(binding),
        }
    }

    /// Whether the cluster's previous content is known to serve, because nothing new was sent.
    fn serves_on(&self, binding: &Binding) -> bool {
        self.answer(binding) == Answer::Withholds
            && binding.said == Said::Available(binding.changes)
    }

    /// How many members could not get their content and never had any. The budget ignores them.
    fn refused(&self) -> usize {
        let leaving = |b: &Binding| {
            let mut same = self.bindings.iter().filter(|o| o.member == b.member);
            same.any(|other| other.deleting)
        };
        let refused = self.bindings.iter().filter(|b| {
            b.state == Bound && !b.deleting && self.readiness(b) == Refused && !leaving(b)
        });
        let members: BTreeSet<_> = refused.map(|b| b.member).collect();
        for member in &members {
            assert!(!self.members[*member].disturbed, "{self:?}");
        }
        members.len()
    }

    /// Members that are known to serve, according to the test's own records.
    fn available(&self) -> BTreeSet<usize> {
        let leaving: BTreeSet<_> = self
            .bindings
            .iter()
            .filter(|b| b.deleting)
            .map(|b| b.member)
            .collect();
        self.bindings
            .iter()
            .filter(|b| !b.deleting && b.was_bound && self.is_ready(b))
            .map(|b| b.member)
            .filter(|m| !leaving.contains(m))
            .collect()
    }

    /// Bindings that have or may have the resources, and count as load.
    fn loads(&self) -> usize {
        let counts = |b: &&Binding| {
            let going = b.deleting || b.state == Unscheduled;
            b.was_bound
                && match self.readiness(b) {
                    Failed | Refused => false,
                    Unreachable => !going,
                    _ => true,
                }
        };
        self.bindings.iter().filter(counts).count()
    }

    /// Plans, carries out the plan, and checks the budgets.
    pub(crate) fn step(&mut self) -> RollingPlan {
        self.steps += 1;
        let plan = self.plan();
        let available = self.available();
        let loads = self.loads();
        let mut disturbed = BTreeSet::new();
        let (latest, reachable): (usize, Vec<bool>) =
            (self.latest(), self.members.iter().map(|m| m.up).collect());
        let mut deliver = Vec::new();
        for (index, b) in self.bindings.iter_mut().enumerate() {
            let (update, bind, remove) = (
                plan.update.contains(&b.name),
                plan.bind.contains(&b.name),
                plan.remove.contains(&b.name),
            );
            if update || remove {
                disturbed.insert(b.member);
            }
            if update || bind {
                assert!(!b.deleting && b.state == if update { Bound } else { Scheduled });
                assert!(!self.members[b.member].waits, "{plan:?}");
                b.state = Bound;
                b.was_bound = true;
                b.version = latest;
                b.report = InProgress;
                b.delivered = false;
                b.changes += 1;
            }
            if remove {
                assert!(b.state == Unscheduled && !b.deleting);
                b.deleting = true;
                b.delivered = !b.was_bound;
            }
            if (update || bind || remove) && reachable[b.member] {
                deliver.push(index);
            }
        }
        for index in deliver {
            self.deliver(index);
        }
        let lost = available.intersection(&disturbed).count();
        let wanted = self.wanted.saturating_sub(self.refused());
        let floor = wanted.saturating_sub(self.max_unavailable);
        assert!(
            lost == 0 || available.len() - lost >= floor,
            "maxUnavailable exceeded: {plan:?} in {self:?}"
        );
        if !plan.bind.is_empty() {
            let limit = self.wanted + self.max_surge;
            assert!(
                self.loads() <= limit.max(loads),
                "surge: {plan:?} in {self:?}"
            );
        }
        if self.in_place {
            let ours = self.members.iter().filter(|m| m.disturbed).count();
            assert!(
                ours <= self.max_unavailable,
                "maxUnavailable exceeded in place: {plan:?} in {self:?}"
            );
        }
        plan
    }

    /// Reconciles and steps. Checks that a second step does nothing, because the first one uses the whole budget.
    pub(crate) fn settle(&mut self) -> RollingPlan {
        self.look_at_all();
        let first = self.step();
        let again = self.step();
        let RollingPlan {
            update,
            bind,
            remove,
            ..
        } = &again;
        assert!(
            update.is_empty() && bind.is_empty() && remove.is_empty(),
            "{again:?} in {self:?}"
        );
        first
    }
}
