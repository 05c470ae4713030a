//! Planned work adds before it removes.

use super::{Availability, as_reported, serves};
use crate::fleet::HUB;
use crate::oracle::Scene;
use crate::oracle::departures::{Departures, Reason};
use crate::oracle::health::Trouble;
use crate::oracle::history::{Cluster, RACE};
use crate::oracle::verdicts::{Rule, Situation, Verdicts};
use crate::oracle::view::{self, Bound};

/// Whether only `windlass drain` has asked to evict the app from a cluster.
fn is_drained(scene: &Scene<'_>, cluster: Cluster) -> bool {
    let mut all = view::of_both_scopes(scene.fleet.server(HUB), "resourceplacementevictions");
    all.retain(|it| {
        it["spec"]["placementName"] == scene.wish.name && it["spec"]["clusterName"] == cluster
    });
    !all.is_empty() && all.iter().all(|it| view::name_of(it).starts_with("drain-"))
}

impl Availability {
    /// The last copy that serves keeps its binding while another cluster is to replace it.
    pub(super) fn judge_last_copy(
        &self,
        scene: &Scene<'_>,
        asked: &Departures,
        old: &Bound,
        verdicts: &mut Verdicts,
    ) {
        let (cluster, since) = (old.cluster, scene.clear - RACE);
        let Some(policy) = &scene.authored.policy else {
            return;
        };
        let is_free = |it: &Cluster| {
            !self.has_run.contains(it)
                && ![Trouble::Cordon, Trouble::Absence, Trouble::Lost]
                    .into_iter()
                    .any(|trouble| scene.health.has_had(it, trouble, since))
        };
        let can_stand_in = |it: &Cluster| match scene.binding(it) {
            Some(binding) => binding.stands_in() && !binding.is_failed_over(),
            None => policy.picks.is_some() && scene.health.is_calm(it, scene.sent),
        };
        let mut free = policy.eligible.iter().copied().filter(is_free);
        let (situation, has_replacement) = match asked.reason(cluster, since) {
            Some(Reason::Deselected) => {
                let selected = scene.bindings.iter().filter(|it| it.is_selected());
                let has_room =
                    selected.filter(|it| it.cluster != cluster).count() < policy.best().len();
                let is_chosen = |it: &Bound| it.is_selected() && !it.is_failed_over();
                (
                    Situation::LastCopyDeselected,
                    free.any(|it| scene.binding(it).map_or(has_room, is_chosen)),
                )
            }
            Some(Reason::Evicted) if is_drained(scene, cluster) => {
                (Situation::LastCopyDrained, free.any(|it| can_stand_in(&it)))
            }
            _ => return,
        };
        // The hub can't know of Pods that have started since it last heard the cluster.
        let heard = scene.health.last_heard(cluster, scene.sent);
        let is_known = self.has_run.contains(cluster)
            && self
                .running_since
                .get(cluster)
                .is_none_or(|it| *it + RACE < heard)
            && !scene.health.has_had(cluster, Trouble::Lost, since);
        let reported = as_reported(scene, HUB);
        let mut others = scene.bindings.iter().filter(|it| it.cluster != cluster);
        let is_last = serves(scene.copies, old) && !others.any(|it| serves(&reported, it));
        if has_replacement && is_known && is_last {
            let stays = scene.has_binding(old);
            verdicts.require_in(Some(situation), Rule::LastCopyRemoved, stays, || {
                format!("the copy on {cluster} goes before its replacement serves")
            });
        }
    }
}
