//! Why an app may leave a cluster. Each reason names its cluster, and ends.
//!
//! | reason | clusters | until |
//! |---|---|---|
//! | users have deleted the placement | all | they create it again |
//! | the policy excludes a cluster | that one | it allows it again |
//! | users have edited a PickN policy, and have ever lowered N, allowed another cluster or restored the hub | those that are not among its best N. If too many have the app, also those without a bound claim, for one that has it, and those that have failed over or have no version | the hub has seen the edit |
//! | an eviction | its cluster | it has ended |
//! | a move has a cause | those with one of its copies | it has ended |
//! | a rebuild leaves more bindings than the policy asks for | those with a binding | their number is right |
//! | a purge | its cluster | that has left |
//! | `windlass orphans delete` | its cluster | the command has ended |
//!
//! A reason also lasts while the removal that it has caused is under way. A cordon is none. A cluster that leaves the
//! fleet, a deleted binding and a restore are no reasons: the hub only *forgets* such a cluster, and the objects
//! stay.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use windlass_cluster::clock::Instant;
use windlass_simulator::text;

use super::authored::Policy;
use super::health::Trouble;
use super::history::{Cluster, Event, RACE};
use super::terms::Terms;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, Bound, condition, items};
use super::{Scene, Sight};
use crate::fleet::{Delivery, HUB};

pub(crate) const PURGE: &str = "windlass.dev/purge";
/// After this time, all objects of a rebuilt hub are back.
const RESTORING: Duration = Duration::from_mins(1);

/// In the order of what they allow, least first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    Moved,
    Surplus,
    Deselected,
    Evicted,
    Purged,
    Removed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Departure(Cluster, Reason);

#[derive(Default)]
pub(super) struct Departures {
    reasons: Terms<Departure>,
    /// The clusters with a binding that is being deleted.
    removals: Terms<Cluster>,
    /// The reasons at the time of the last backup.
    saved: Vec<Departure>,
    /// The last policy that users have written.
    policy: Option<Policy>,
    /// Whether the hub has yet to act on that policy.
    is_edited: bool,
    /// Whether more than N clusters may have a right to the app. The preferences never change, so only then does an
    /// edit cost an allowed cluster its place.
    has_rivals: bool,
    pub purged: Option<Cluster>,
    /// The UIDs of the bindings that users have deleted.
    unbound: BTreeSet<String>,
    /// The clusters that still have one of those.
    unbinding: Terms<Cluster>,
    /// The clusters that may have more than the hub knows, until they report a version as available.
    forgotten: BTreeSet<Cluster>,
    /// The clusters that may still have a record from the time that the hub has forgotten, until they have got another
    /// version. Each has the first snapshot that it has reported as available.
    unproven: BTreeMap<Cluster, Option<String>>,
    /// The clusters that users have taken from the app, at the last look.
    vacant: BTreeSet<Cluster>,
    bindings: Vec<Bound>,
}

/// The app's evictions that have not ended. The hub doesn't repeat one that a backup tool has created again.
pub(super) fn open_evictions(scene: &Scene<'_>) -> Vec<Arc<Value>> {
    let waits = |it: &Value| {
        let uid = &it["metadata"]["annotations"]["windlass.dev/eviction-uid"];
        it["spec"]["placementName"] == scene.wish.name
            && (uid.is_null() || *uid == it["metadata"]["uid"])
            && condition(&it["status"], "Valid") != "False"
            && !["True", "False"].contains(&condition(&it["status"], "Executed"))
    };
    let mut all = view::of_both_scopes(scene.fleet.server(HUB), "resourceplacementevictions");
    all.retain(|it| waits(it));
    all
}

fn evicted(scene: &Scene<'_>) -> Vec<Cluster> {
    let cluster = |it: &Arc<Value>| scene.fleet.member(text(it, "/spec/clusterName"));
    open_evictions(scene).iter().filter_map(cluster).collect()
}

pub(super) fn is_purged(cluster: &Value) -> bool {
    view::is_deleted(cluster) && cluster["metadata"]["annotations"][PURGE] == "true"
}

/// Whether the hub has chosen the clusters for the placement's current policy.
fn is_scheduled(placement: &Value) -> bool {
    items(&placement["status"]["conditions"]).any(|it| {
        text(it, "/type").ends_with("PlacementScheduled")
            && it["observedGeneration"] == placement["metadata"]["generation"]
            && (it["status"] == "True" || it["reason"] == "SchedulingPolicyUnfulfilled")
    })
}

fn is_restoring(scene: &Scene<'_>) -> bool {
    let heard = scene.health.last_heard(HUB, scene.sent);
    scene.hub.rebuilt.is_some_and(|at| heard < at + RESTORING)
}

fn has_bound_claim(scene: &Scene<'_>, cluster: &str) -> bool {
    let server = scene.fleet.server(cluster);
    let claim = view::object(server, "persistentvolumeclaims", scene.wish.name, "app");
    claim.is_some_and(|it| it["status"]["phase"] == "Bound")
}

/// KubeFleet's agent doesn't report whether a claim is bound.
pub(super) fn may_have_data(scene: &Scene<'_>, cluster: &str) -> bool {
    has_bound_claim(scene, cluster)
        || scene.authored.content.has_claim && scene.fleet.delivery(cluster) == Delivery::KubeFleet
}

impl Departures {
    /// Notes that a user is about to delete a binding.
    pub(super) fn unbind(&mut self, binding: &Bound) {
        self.unbound.insert(binding.uid().to_owned());
        self.forget(binding.cluster);
    }

    pub(super) fn forget(&mut self, cluster: Cluster) {
        self.forgotten.insert(cluster);
        self.unproven.insert(cluster, None);
    }

    pub(super) fn is_forgotten(&self, cluster: &str) -> bool {
        self.forgotten.contains(cluster)
    }

    pub(super) fn may_keep_version(&self, cluster: &str) -> bool {
        self.unproven.contains_key(cluster)
    }

    /// Whether a binding has gone because users have deleted it, or have let its cluster leave.
    pub(super) fn is_given_up(&self, scene: &Scene<'_>, binding: &Bound) -> bool {
        let since = scene.clear - RACE;
        self.unbound.contains(binding.uid())
            || scene
                .health
                .has_had(binding.cluster, Trouble::Absence, since)
    }

    pub(super) fn back_up(&mut self, now: Instant) {
        self.saved = self.reasons.since(now - RACE).collect();
    }

    /// A restored member may continue a removal.
    pub(super) fn restore_member(&mut self, member: Cluster) {
        self.forget(member);
        for it in self.saved.iter().filter(|it| it.0 == member) {
            self.reasons.add(*it);
            self.removals.add(member);
        }
    }

    pub(super) const fn is_edited(&self) -> bool {
        self.is_edited
    }

    /// The reason that allows the most, among those that a cluster has had since a time.
    pub(super) fn reason(&self, cluster: &str, since: Instant) -> Option<Reason> {
        let own = self.reasons.since(since).filter(|it| it.0 == cluster);
        own.map(|it| it.1).max()
    }

    pub(super) fn has(&self, cluster: Cluster, reason: Reason, since: Instant) -> bool {
        self.reasons.has(Departure(cluster, reason), since)
    }

    /// Why objects on a cluster may be deleted now, if they may.
    pub(super) fn removal(&self, scene: &Scene<'_>, cluster: Cluster) -> Option<Reason> {
        let since = scene.health.last_heard(cluster, scene.sent) - RACE;
        let reason = self.reason(cluster, since);
        reason.filter(|_| self.removals.has(cluster, since))
    }

    /// Whether a cluster has had a binding that users have deleted, at some moment since a time.
    pub(super) fn was_unbound(&self, cluster: Cluster, since: Instant) -> bool {
        self.unbinding.has(cluster, since)
    }

    /// Whether users have hurried a removal, by deleting the binding of a cluster that the app was about to leave.
    pub(super) fn is_hurried(&self, scene: &Scene<'_>, cluster: Cluster) -> bool {
        let since = scene.health.last_heard(cluster, scene.sent) - RACE;
        self.was_unbound(cluster, since) && self.removal(scene, cluster).is_some()
    }

    /// Reads what users ask for. `moving` are the clusters with a copy of a move.
    pub(super) fn look(&mut self, scene: &Scene<'_>, moving: &BTreeSet<Cluster>) -> Vec<Event> {
        let (evicted, since) = (evicted(scene), scene.clear - RACE);
        let mut asked = self.asked_by_policy(scene);
        asked.extend(evicted.iter().map(|it| Departure(it, Reason::Evicted)));
        asked.extend(moving.iter().map(|it| Departure(it, Reason::Moved)));
        let purged = scene.wish.members.keys().copied().filter(|it| {
            let cluster = view::member_cluster(scene.fleet.server(HUB), it);
            self.purged == Some(it) || cluster.is_some_and(|it| is_purged(&it))
        });
        asked.extend(purged.map(|it| Departure(it, Reason::Purged)));
        if scene.sight == Sight::Backup {
            asked.extend(&self.saved);
        }
        let deleting = view::being_unbound(scene.fleet, scene.wish.name);
        let has_choice = scene
            .authored
            .policy
            .as_ref()
            .is_none_or(|it| it.best().len() < it.eligible.len());
        // Only PickN with a choice may stay away from a cluster that its policy allows again.
        let is_under_way = |Departure(cluster, reason): &Departure| {
            let binding = scene.binding(cluster);
            deleting.contains(cluster)
                || binding.is_some_and(|it| match reason {
                    Reason::Moved => it.says_it_leaves(),
                    Reason::Deselected => !it.is_selected() && (has_choice || self.is_edited),
                    _ => !it.is_selected(),
                })
        };
        asked.extend(self.reasons.since(since).filter(is_under_way));
        self.reasons.update(asked);
        let unbound = view::all_bindings(scene.fleet, scene.wish.name)
            .filter(|it| self.unbound.contains(it.uid()));
        self.unbinding.update(unbound.map(|it| it.cluster));
        self.removals
            .update(deleting.into_iter().chain(self.purged));
        self.note_vacancies(scene, &evicted)
    }

    fn note_rivals(&mut self, scene: &Scene<'_>) {
        let both = self.policy.as_ref().zip(scene.authored.policy.as_ref());
        self.has_rivals |= scene.sight == Sight::Backup
            || both.is_some_and(|(old, new)| {
                new.picks < old.picks || new.eligible.iter().any(|it| !old.eligible.contains(it))
            });
    }

    fn asked_by_policy(&mut self, scene: &Scene<'_>) -> Vec<Departure> {
        let (members, mut asked) = (scene.wish.members.keys(), Vec::new());
        let placement = view::placement(scene.fleet.server(HUB), scene.wish.name);
        if !scene.wish.is_placed || placement.as_deref().is_some_and(view::is_deleted) {
            asked.extend(members.clone().map(|it| Departure(it, Reason::Removed)));
        }
        self.note_rivals(scene);
        let Some(policy) = &scene.authored.policy else {
            return asked;
        };
        if self
            .policy
            .replace(policy.clone())
            .is_some_and(|it| it != *policy)
        {
            self.is_edited = true;
        } else if placement.as_deref().is_some_and(is_scheduled) && !scene.is_silent(HUB) {
            self.is_edited = false;
        }
        let staying = match self.is_edited && self.has_rivals {
            true => policy.best(),
            false => &policy.eligible,
        };
        let others = members.filter(|it| !staying.contains(it));
        asked.extend(others.map(|it| Departure(it, Reason::Deselected)));
        let selected = scene.bindings.iter().filter(|it| it.is_selected());
        let homes = selected
            .clone()
            .map(|it| it.says_it_replaces().unwrap_or(it.cluster));
        if BTreeSet::from_iter(homes).len() <= policy.best().len() {
            return asked;
        }
        if self.is_edited && policy.picks.is_some() {
            let idle = selected
                .clone()
                .filter(|it| it.says_it_failed_over() || it.snapshot().is_empty());
            asked.extend(idle.map(|it| Departure(it.cluster, Reason::Deselected)));
        }
        let clusters = selected.map(|it| it.cluster);
        if self.is_edited
            && policy.picks.is_some()
            && clusters
                .clone()
                .any(|it| !staying.contains(&it) && may_have_data(scene, it))
        {
            let empty = clusters
                .clone()
                .filter(|it| !has_bound_claim(scene, it) || scene.is_silent(it));
            asked.extend(empty.map(|it| Departure(it, Reason::Deselected)));
        }
        let surplus =
            clusters.filter(|it| is_restoring(scene) || self.has(it, Reason::Surplus, scene.sent));
        asked.extend(surplus.map(|it| Departure(it, Reason::Surplus)));
        asked
    }

    fn note_vacancies(&mut self, scene: &Scene<'_>, evicted: &[Cluster]) -> Vec<Event> {
        let mut vacant = BTreeSet::from_iter(evicted.iter().copied());
        for binding in &self.bindings {
            if self.is_given_up(scene, binding) && !scene.has_binding(binding) {
                vacant.insert(binding.cluster);
            }
        }
        for cluster in scene.wish.members.keys() {
            let binding = scene.binding(cluster);
            if scene.health.has(cluster, Trouble::Absence) {
                self.forget(cluster);
                vacant.insert(cluster);
            } else if scene.sight == Sight::Backup {
                self.unproven.insert(cluster, None);
                let old = self.bindings.iter().find(|it| it.cluster == *cluster);
                let is_same = old
                    .zip(binding)
                    .is_some_and(|(old, now)| old.version() == now.version());
                let is_leaving = old.is_none()
                    && view::being_unbound(scene.fleet, scene.wish.name).contains(cluster);
                self.forgotten
                    .extend((!is_same && !is_leaving).then_some(*cluster));
            } else if let Some(binding) =
                binding.filter(|it| it.is_available() && !scene.is_silent(cluster))
            {
                self.forgotten.remove(cluster);
                let first = self
                    .unproven
                    .get_mut(cluster)
                    .map(|it| it.get_or_insert_with(|| binding.snapshot().to_owned()));
                if first.is_some_and(|it| it != binding.snapshot()) {
                    self.unproven.remove(cluster);
                }
            }
        }
        let before = std::mem::replace(&mut self.vacant, vacant);
        let new = self.vacant.difference(&before);
        let has_binding = |it: &&Cluster| {
            self.bindings
                .iter()
                .any(|old| old.cluster == **it && old.is_selected() && scene.has_binding(old))
        };
        let staying = before.difference(&self.vacant).filter(has_binding);
        new.map(|it| Event::Dismissed(it))
            .chain(staying.map(|it| Event::Stays(it)))
            .collect()
    }

    /// The hub gives a cluster up only for a reason. Returns the bindings that have begun to leave, or are gone.
    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) -> Vec<Bound> {
        if self.is_edited {
            let is_cordoned = |it: &Bound| scene.health.has(it.cluster, Trouble::Cordon);
            verdicts.count(
                Situation::EditedDuringCordon,
                scene.bindings.iter().any(is_cordoned),
            );
            verdicts.count(Situation::EditedDuringRebuild, is_restoring(scene));
        }
        let mut before = std::mem::replace(&mut self.bindings, scene.bindings.to_vec());
        before.retain(|old| {
            let now = scene.bindings.iter().find(|it| it.uid() == old.uid());
            let begins = now.is_none_or(|it| it.says_it_leaves() && !old.says_it_leaves());
            begins && scene.sight != Sight::Backup && !self.is_given_up(scene, old)
        });
        for Bound { cluster, .. } in &before {
            let since = scene.clear - RACE;
            let has_reason = self.reason(cluster, since).is_some();
            verdicts.require(Rule::UnaskedRemoval, has_reason, || {
                format!("it leaves {cluster}, although nobody has asked for that")
            });
            if !has_reason {
                // One mistake is one violation.
                self.reasons.add(Departure(cluster, Reason::Deselected));
            }
        }
        before
    }
}
