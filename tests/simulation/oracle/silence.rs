//! Silence moves nothing by itself: an edit of the policy gives no unhealthy cluster up for one that ranks lower.

use std::collections::BTreeMap;
use std::time::Duration;

use windlass_cluster::clock::{self, Instant};

use super::Scene;
use super::history::Cluster;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::Bound;
use crate::wish::Wish;

/// How long the hub may act on an earlier policy, and how far apart the writes of one plan may be.
const STALE: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(super) struct Silence {
    /// When users have last lowered N, or allowed another cluster.
    narrowed: Option<Instant>,
    /// When the hub has deselected each unhealthy cluster that the policy allows.
    dropped: BTreeMap<Cluster, Instant>,
    /// When it has selected each cluster, other than for a move.
    picked: BTreeMap<Cluster, Instant>,
}

impl Silence {
    pub(super) fn expect(&mut self, old: &Wish, new: &Wish) {
        if new.copies() < old.copies()
            || new.eligible().iter().any(|it| !old.eligible().contains(it))
        {
            self.forget();
        }
    }

    /// A restore may bring back an earlier policy.
    pub(super) fn forget(&mut self) {
        self.narrowed = Some(clock::monotonic());
    }

    pub(super) fn judge(&mut self, scene: &Scene<'_>, before: &[Bound], verdicts: &mut Verdicts) {
        let (wish, now) = (scene.wish, clock::monotonic());
        if wish.picks().is_none() || self.narrowed.is_some_and(|at| at.elapsed() < STALE) {
            return;
        }
        for binding in scene.bindings {
            let (cluster, old) = (
                binding.cluster,
                before.iter().find(|it| it.cluster == binding.cluster),
            );
            let is_unhealthy = || {
                scene.health.is_unreachable(scene.fleet, cluster)
                    && wish.eligible().contains(&cluster)
            };
            let policy = |it: &Bound| it.object["spec"]["schedulingPolicySnapshotName"].clone();
            match old {
                None if !binding.stands_in() => drop(self.picked.insert(cluster, now)),
                Some(old)
                    if !old.is_leaving()
                        && !old.is_failed_over()
                        && !old.stands_in()
                        && is_unhealthy() =>
                {
                    verdicts.count(
                        Situation::PolicyEditedDuringFailure,
                        policy(old) != policy(binding),
                    );
                    if !binding.is_selected() && binding.annotation("evicted").is_none() {
                        self.dropped.insert(cluster, now);
                    }
                }
                _ => {}
            }
        }
        for all in [&mut self.dropped, &mut self.picked] {
            all.retain(|_, at| at.elapsed() < STALE / 4);
        }
        // The policy prefers the clusters in the order of their names.
        if let Some((dropped, picked)) = self
            .dropped
            .keys()
            .next()
            .zip(self.picked.keys().next_back())
        {
            verdicts.require(Rule::SilenceMoves, picked <= dropped, || {
                format!("it leaves {dropped}, which is only unhealthy, for {picked}")
            });
        }
    }
}
