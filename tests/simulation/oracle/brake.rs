//! The fleet's brake: no failover and no return while most clusters are unreachable, and one permission in 10 s.

use std::collections::BTreeMap;
use std::time::Duration;

use windlass_cluster::clock::{self, Instant};
use windlass_simulator::text;

use super::health::{Health, Trouble};
use super::history::{Cluster, RACE};
use super::rules::FAILOVER_INTERVAL;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view;
use crate::fleet::{Fleet, HUB};

#[derive(Default)]
pub(super) struct Brake {
    /// The last moment at which it was certainly engaged.
    engaged: Option<Instant>,
    /// The time in each cluster's condition `FailoverAllowed`.
    permissions: BTreeMap<Cluster, String>,
    last_permission: Option<Instant>,
}

/// Whether these are all clusters of the fleet, or at least three and 55 %.
fn are_most(fleet: &Fleet, health: &Health, is_one: impl Fn(Cluster) -> bool) -> bool {
    let mut all = fleet.members();
    all.retain(|it| !health.has(it, Trouble::Absence));
    let count = all.iter().filter(|it| is_one(it)).count();
    count > 0 && (count == all.len() || count >= 3 && count * 100 >= all.len() * 55)
}

/// Whether the brake may have been engaged at some moment of the last `lasts`.
pub(super) fn may_be_engaged(fleet: &Fleet, health: &Health, lasts: Duration) -> bool {
    let now = clock::monotonic();
    are_most(fleet, health, |it| {
        health.may_be_unhealthy(it, now) || health.may_be_unhealthy(it, now - lasts)
    })
}

impl Brake {
    pub(super) fn look(&mut self, fleet: &Fleet, health: &Health, verdicts: &mut Verdicts) {
        let now = clock::monotonic();
        let is_down = |it| {
            health
                .known_unreachable(fleet, it)
                .is_some_and(|at| at <= now)
        };
        if are_most(fleet, health, is_down) {
            verdicts.count(Situation::BrakeEngaged, true);
            self.engaged = Some(now);
        }
    }

    /// Judges the permissions that the hub has written since the last call.
    pub(super) fn judge_turns(&mut self, fleet: &Fleet, health: &Health, verdicts: &mut Verdicts) {
        let now = clock::monotonic();
        for member in fleet.members() {
            let cluster = view::member_cluster(fleet.server(HUB), member).unwrap_or_default();
            let permission = view::find(&cluster["status"], "FailoverAllowed");
            let time = text(permission, "/lastTransitionTime");
            if permission["reason"] != "FailoverAllowed"
                || self.permissions.get(member).is_some_and(|it| it == time)
            {
                continue;
            }
            self.permissions.insert(member, time.to_owned());
            // A new process knows no earlier turn.
            let last = self.last_permission.replace(now);
            if let Some(last) = last.filter(|it| is_undisturbed(health, *it)) {
                let passed = now - last;
                verdicts.count(Situation::FailoversInLine, passed < 2 * FAILOVER_INTERVAL);
                verdicts.require(
                    Rule::BrakeIgnored,
                    passed + RACE >= FAILOVER_INTERVAL,
                    || format!("{member} may fail over {passed:?} after another cluster"),
                );
            }
        }
    }

    /// Whether the brake is engaged, or a timer of this length that its release has restarted is still running.
    pub(super) fn holds(&self, health: &Health, timer: Duration, at: Instant) -> bool {
        self.engaged
            .is_some_and(|last| at + RACE < last + timer && is_undisturbed(health, last))
    }
}

fn is_undisturbed(health: &Health, since: Instant) -> bool {
    health.hub_calm_from().is_some_and(|it| it <= since)
}
