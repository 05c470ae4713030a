//! No step of the hub lowers the number of available copies or replicas below what the user asked for.
//!
//! | write | what must hold |
//! |---|---|
//! | updates a running copy | at most one copy is being updated, or enough others run |
//! | gives a cluster its first version in a rolling update | at most `maxSurge` clusters beyond the target have the app, without those of failovers |
//! | deletes the binding of a running, undivided copy | after an edit of the policy, or an eviction with a budget, at most one copy is missing. In a move, another one is available, and has not been down for long |
//! | deletes the binding of the last copy that serves | no edit of the policy and no drain has a replacement for it |
//! | deletes an available, undivided copy | in a move, enough others are available |
//! | lowers the sum of the bindings' counts, or of the available replicas | it is still the promised number |
//! | deletes a dependency | the app that needs it is gone from that cluster, or is about to go |
//! | selects a cluster for PickN | it is healthy, if enough clusters are |
//! | selects a cluster, except for PickFixed | it is not cordoned |
//!
//! The promised number is the last total that was available as a whole, or any lower one that a user has set since.

mod bindings;
mod last_copy;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use windlass_cluster::clock::{self, Instant};

use super::authored::Policy;
use super::departures::{Departures, Reason};
use super::health::Trouble;
use super::history::{Cluster, RACE};
use super::returns::Returns;
use super::silence::Silence;
use super::terms::Terms;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, Bound, Copies};
use super::{Replaced, Scene, Sight};
use crate::fleet::Delivery;
use crate::script::{Failure, Feature};
use crate::wish::Wish;

/// How long the hub may act on a total after a user has changed it again. A request takes up to 40 seconds.
const STALE: Duration = Duration::from_secs(120);
/// How long a cluster may have been down when the hub relies on it. This allows for a late answer to a probe, and for
/// the delay of the write that precedes the deletion.
const UNNOTICED: Duration = Duration::from_secs(55);

#[derive(Default)]
pub(super) struct Availability {
    promised: u64,
    /// When a user has last changed the total.
    scaled: Option<Instant>,
    /// When a user has last lowered the total.
    lowered: Option<Instant>,
    /// Why the counts on the hub may differ from those on the clusters, until the total is available again.
    mismatch: Option<Situation>,
    /// Whether any cluster's count has ever changed.
    was_recounted: bool,
    /// Whether Pods have ever died on a cluster.
    has_lost_pods: bool,
    replaced: Option<Replaced>,
    bindings: Vec<Bound>,
    /// The clusters whose copy ran until the hub updated it, and doesn't run again yet.
    updating: BTreeSet<Cluster>,
    /// The clusters whose next update is no step of the current rollout: the hub has ordered it for an earlier one, or
    /// while the copy did not run, or the cluster has failed over since.
    excused: BTreeSet<Cluster>,
    /// Since when each copy has run without interruption.
    running_since: BTreeMap<Cluster, Instant>,
    /// The clusters whose copy has run at some time.
    has_run: BTreeSet<Cluster>,
    /// The clusters that had no version in the backup that was restored, and have not reported one as available since.
    forgotten: BTreeSet<Cluster>,
    /// The clusters that have ever had a binding.
    ever_bound: BTreeSet<Cluster>,
    /// Those that have got another one while they had the app, and have not reported a version as available since.
    rebound: BTreeSet<Cluster>,
    /// The clusters to which the app has returned before their removal has ended, while they are down and not replaced.
    awaited: BTreeSet<Cluster>,
    /// The clusters that have had a part in a move since their copy was created, and where their last one began.
    moved: BTreeMap<Cluster, Cluster>,
    /// The cluster for which a move has added each binding, while both exist. They count as one.
    twins: BTreeMap<Cluster, Cluster>,
    /// The first clusters, to which the app must return. Empty once a user has moved it.
    homes: Option<Vec<Cluster>>,
    /// The targets that the policy has had.
    targets: Terms<usize>,
    silence: Silence,
    returns: Returns,
}

fn sum(bindings: &[Bound]) -> u64 {
    bindings.iter().map(Bound::count).sum()
}

fn available(copies: &Copies) -> u64 {
    copies.values().map(|it| it.available).sum()
}

fn serving(copies: &Copies) -> usize {
    copies.values().filter(|it| it.available > 0).count()
}

/// The copies as the hub may have seen them when it ordered a write to a server. It may not know of Pods that have just died.
fn as_reported(scene: &Scene<'_>, server: &str) -> Copies {
    let heard = scene.health.last_heard(server, scene.sent);
    let mut copies = scene.copies.clone();
    for (cluster, copy) in &mut copies {
        let failing = scene
            .health
            .failing(cluster)
            .filter(|it| matches!(it.how, Failure::Pods | Failure::Nodes));
        let known = heard.min(scene.health.last_heard(cluster, scene.sent));
        if failing.is_some_and(|it| it.since + UNNOTICED > known) {
            copy.available = copy.replicas;
        }
    }
    copies
}

impl Availability {
    pub(super) fn new(wish: &Wish) -> Self {
        let runs = wish.has(Feature::Running) && wish.is_divided();
        Self {
            promised: if runs { wish.total } else { 0 },
            mismatch: runs.then_some(Situation::TakeoverOfRunningApp),
            ..Self::default()
        }
    }

    pub(super) fn expect(&mut self, old: &Wish, new: &Wish) {
        self.silence.expect(old, new);
        if old.total != new.total {
            self.scaled = Some(clock::monotonic());
        }
        if new.total < old.total {
            self.lowered = self.scaled;
        }
        self.promised = self.promised.min(new.total);
        if old.is_placed && !new.is_placed {
            (self.promised, self.scaled) = (0, Some(clock::monotonic()));
        }
        if !new.has_class() || (old.eligible(), old.picks()) != (new.eligible(), new.picks()) {
            // The hub may cancel a move, or leave all copies where they are.
            self.homes = Some(Vec::new());
        }
    }

    /// A run has ended, so another one may begin while the clusters that it has updated are unavailable.
    pub(super) fn interrupt(&mut self) {
        let under_way = self.bindings.iter().filter(|it| !it.is_available());
        self.excused.extend(under_way.map(|it| it.cluster));
        self.updating.clear();
    }

    /// The next change on a cluster is no step of a rollout.
    pub(super) fn excuse(&mut self, cluster: Cluster) {
        self.excused.insert(cluster);
    }

    pub(super) fn hub_is(&mut self, replaced: Replaced, bindings: Vec<Bound>, copies: &Copies) {
        let has_version = |cluster: &Cluster| {
            bindings
                .iter()
                .any(|it| it.cluster == *cluster && !it.snapshot().is_empty())
        };
        let forgotten = copies
            .keys()
            .copied()
            .filter(|it| replaced != Replaced::Rebuilt && !has_version(it));
        self.forgotten = forgotten.collect();
        let counts = |all: &[Bound]| Vec::from_iter(all.iter().map(|it| (it.cluster, it.count())));
        if replaced != Replaced::Rebuilt && counts(&bindings) != counts(&self.bindings) {
            self.mismatch = Some(Situation::RestoredAfterScaling);
            self.scaled = Some(clock::monotonic());
        }
        if replaced == Replaced::Rebuilt && self.mismatch == Some(Situation::TakeoverOfRunningApp) {
            // The clusters keep the counts of the earlier placement, and the user decides with `windlass recover`.
            (self.promised, self.mismatch) = (0, None);
        }
        (self.replaced, self.bindings, self.homes) = (Some(replaced), bindings, Some(Vec::new()));
        self.awaited.clear();
        self.silence.forget();
    }

    pub(super) const fn rebound(&self) -> &BTreeSet<Cluster> {
        &self.rebound
    }

    pub(super) fn homes(&self) -> &[Cluster] {
        self.homes.as_deref().unwrap_or_default()
    }

    pub(super) fn is_rebuilt_after_scaling(&self) -> bool {
        self.was_recounted && self.replaced == Some(Replaced::Rebuilt)
    }

    pub(super) fn judge_dependents(
        &self,
        scene: &Scene<'_>,
        before: &Copies,
        asked: &Departures,
        needed: &[Cluster],
        verdicts: &mut Verdicts,
    ) {
        let situation = match scene.wish.app.on_return {
            Some(_) => Situation::ReturnOfDependency,
            None => Situation::RebalanceOfDependency,
        };
        let is_kept = |it: &&Cluster| {
            let since = scene.health.last_heard(it, scene.sent) - RACE;
            scene.sight != Sight::Edit(it) && asked.reason(it, since) <= Some(Reason::Moved)
        };
        for cluster in needed
            .iter()
            .filter(|it| before.contains_key(*it) && !is_workload_undone(scene, it))
            .filter(is_kept)
        {
            let moves = self
                .bindings
                .iter()
                .any(|it| it.cluster == *cluster && it.is_leaving());
            verdicts.count(
                situation,
                scene.binding(cluster).is_some() && self.moved.contains_key(cluster),
            );
            let stays = scene.copies.contains_key(cluster);
            if moves || !stays {
                verdicts.require_in(Some(situation), Rule::DependencyRemoved, stays, || {
                    format!("it is removed from {cluster}, where an app needs it")
                });
            }
        }
    }

    pub(super) fn judge_copies(
        &mut self,
        scene: &Scene<'_>,
        before: &Copies,
        asked: &Departures,
        verdicts: &mut Verdicts,
    ) {
        self.judge_updates(scene, before, verdicts);
        // KubeFleet's agent applies a Work without telling the hub what the cluster ran before.
        let is_blind = |it: &Cluster| scene.fleet.delivery(it) == Delivery::KubeFleet;
        if self.mismatch == Some(Situation::TakeoverOfRunningApp)
            && before.keys().take(1).any(is_blind)
        {
            (self.promised, self.mismatch) = (0, None);
        }
        let mut failures = scene.health.failures();
        self.has_lost_pods |= failures.any(|it| matches!(it.how, Failure::Pods | Failure::Nodes));
        let now = scene.copies;
        self.running_since
            .retain(|it, _| now.get(it).is_some_and(|it| it.runs));
        for (cluster, _) in now.iter().filter(|(_, it)| it.runs) {
            self.running_since
                .entry(cluster)
                .or_insert_with(clock::monotonic);
        }
        self.has_run.retain(|it| now.contains_key(it));
        self.has_run.extend(self.running_since.keys());
        for (cluster, old) in before {
            let shrinks = now.get(cluster).map(|it| it.replicas) < Some(old.replicas);
            if shrinks && !asked.is_hurried(scene, cluster) && scene.sight != Sight::Edit(cluster) {
                self.shrunk(
                    scene,
                    before,
                    cluster,
                    asked.removal(scene, cluster),
                    verdicts,
                );
            }
        }
        self.moved
            .retain(|it, _| now.contains_key(it) || scene.binding(it).is_some());
        self.renew_promise(scene);
    }

    fn shrunk(
        &self,
        scene: &Scene<'_>,
        before: &Copies,
        cluster: Cluster,
        reason: Option<Reason>,
        verdicts: &mut Verdicts,
    ) {
        if is_workload_undone(scene, cluster) {
            return;
        }
        let now = &as_reported(scene, cluster);
        let change = || format!("on {cluster}, {before:?} became {now:?}");
        let is_rebound = self.rebound.contains(cluster);
        // KubeFleet's agent applies a Work without telling the hub what the cluster ran before.
        let is_blind = is_rebound && scene.fleet.delivery(cluster) == Delivery::KubeFleet;
        if reason >= Some(Reason::Purged) || is_blind && scene.wish.is_divided() {
            return;
        }
        if scene.wish.is_divided() {
            let holds = available(now) >= available(before).min(self.promised);
            let is_lowered = self.lowered.is_some_and(|at| at.elapsed() < STALE);
            let has_dead = now.values().any(|it| it.available < it.replicas);
            let situation = (has_dead && (is_lowered || self.has_lost_pods))
                .then_some(Situation::ScaledDownWithDeadReplicas);
            verdicts.require_in(
                self.mismatch.or(situation),
                Rule::ReplicasDrop,
                holds,
                || {
                    format!(
                        "fewer than {} replicas are available: {}",
                        self.promised,
                        change()
                    )
                },
            );
        } else {
            let least = self.least_copies(scene, cluster, reason);
            let holds = serving(now) >= serving(before).min(least);
            let situation = scene
                .binding(cluster)
                .filter(|it| view::is_rolled_back(scene.fleet, it))
                .is_some_and(|it| view::lacks_kind(scene.fleet, it, "Deployment"))
                .then_some(Situation::RollbackWithoutWorkload);
            verdicts.require_in(situation, Rule::CopiesDrop, holds, || {
                format!("fewer than {least} copies are available: {}", change())
            });
        }
    }

    /// How many copies must be available after one is deleted for this reason.
    fn least_copies(&self, scene: &Scene<'_>, cluster: Cluster, reason: Option<Reason>) -> usize {
        // A move owes nothing for a copy that has no part in it, and is missing or doesn't serve for its own reasons.
        let selected = scene.bindings.iter().filter(|it| it.is_selected());
        let origin = self.moved.get(cluster);
        let (partners, others): (Vec<&Bound>, Vec<&Bound>) =
            selected.partition(|it| origin.is_some() && self.moved.get(it.cluster) == origin);
        let others = others.into_iter().filter(|it| serves(scene.copies, it));
        // The clusters of one move count as one copy.
        let owed = others.count() + usize::from(!partners.is_empty());
        match reason {
            Some(Reason::Moved) | None => owed.min(scene.wish.copies()).max(1),
            // The deletion of its binding was the decision.
            Some(_) => 0,
        }
    }

    /// `maxUnavailable` is 1, and a run updates one cluster at a time.
    fn judge_updates(&mut self, scene: &Scene<'_>, before: &Copies, verdicts: &mut Verdicts) {
        // The hub doesn't wait for a cluster that keeps an unknown version, that is paused, or whose work others do.
        let counts = |cluster: &Cluster| {
            let is_paused = scene
                .health
                .has_had(cluster, Trouble::Pause, scene.clear - RACE);
            let binding = scene.binding(cluster).filter(|_| !is_paused);
            binding
                .is_some_and(|it| !it.keeps_version() && !it.is_failed_over() && !it.is_leaving())
        };
        let is_waiting = |it: &Cluster| counts(it) || scene.binding(it).is_none();
        self.updating
            .retain(|it| is_waiting(it) && scene.copies.get(it).is_some_and(|it| !it.runs));
        for (cluster, now) in scene.copies {
            let Some(old) = before.get(cluster).filter(|it| it.version != now.version) else {
                continue;
            };
            let is_excused = scene.sight == Sight::Edit(cluster) || self.excused.remove(cluster);
            if is_excused || !old.runs || now.runs || !counts(cluster) {
                continue;
            }
            self.updating.insert(cluster);
            verdicts.require(
                Rule::WrongVersion,
                !self.is_taken_for_empty(scene, cluster),
                || format!("the copy on {cluster} changes without a run"),
            );
            let updating = Vec::from_iter(self.updating.iter().copied().filter(counts));
            let running = scene.copies.values().filter(|it| it.runs).count();
            let holds = updating.len() < 2 || running + 1 >= self.least_target(scene);
            verdicts.require(Rule::TooManyUnavailable, holds, || {
                format!("it is updated on {updating:?} at once")
            });
        }
    }

    /// Whether a cluster that has the app gets the shortcut of an empty one, instead of a run or a move.
    fn is_taken_for_empty(&self, scene: &Scene<'_>, cluster: Cluster) -> bool {
        let is_shortcut = |it: &Bound| !it.snapshot().is_empty() && it.run().is_none();
        scene.wish.app.is_staged()
            && self.rebound.contains(cluster)
            && !self.moved.contains_key(cluster)
            && scene.binding(cluster).is_some_and(is_shortcut)
    }

    fn least_target(&self, scene: &Scene<'_>) -> usize {
        let picks_all = scene
            .authored
            .policy
            .as_ref()
            .is_some_and(Policy::picks_all);
        let earlier = self
            .targets
            .since(scene.clear - RACE)
            .filter(|_| !picks_all);
        earlier.fold(target(scene), usize::min)
    }

    fn renew_promise(&mut self, scene: &Scene<'_>) {
        let total = scene.wish.total;
        let is_due = self.scaled.is_none_or(|at| at.elapsed() > STALE);
        if !scene.wish.is_divided() || !is_due || self.promised == total && self.mismatch.is_none()
        {
            return;
        }
        let is_delivered = |it: &Bound| {
            let copy = scene.copies.get(it.cluster);
            copy.is_some_and(|copy| (copy.replicas, copy.available) == (it.count(), it.count()))
        };
        if sum(scene.bindings) == total && scene.bindings.iter().all(is_delivered) {
            (self.promised, self.mismatch) = (total, None);
        }
    }
}

fn serves(copies: &Copies, binding: &Bound) -> bool {
    copies
        .get(binding.cluster)
        .is_some_and(|it| it.available > 0)
}

/// The number of clusters to which `maxUnavailable` and `maxSurge` refer.
fn target(scene: &Scene<'_>) -> usize {
    let policy = scene.authored.policy.as_ref();
    match policy.filter(|it| !it.picks_all()) {
        Some(policy) => policy.best().len(),
        None => {
            // A cluster whose binding a user has just deleted still belongs to the target.
            let counts = |cluster: &&Cluster| match scene.binding(cluster) {
                Some(it) => it.is_selected() && !it.is_failed_over(),
                None => {
                    scene.copies.contains_key(*cluster)
                        && !scene.health.has(cluster, Trouble::Cordon)
                        && !scene.is_silent(cluster)
                }
            };
            policy.map_or(0, |it| it.eligible.iter().filter(counts).count())
        }
    }
}

/// Whether a rollback removes a workload that the bad version has added. An automatic run must not do that if no
/// version has succeeded.
fn is_workload_undone(scene: &Scene<'_>, cluster: Cluster) -> bool {
    let is_undone = |it: &&Bound| {
        it.annotation("rolled-back").is_some() && view::lacks_kind(scene.fleet, it, "Deployment")
    };
    let Some(binding) = scene.binding(cluster).filter(is_undone) else {
        return false;
    };
    let runs = view::runs_of(scene.fleet.server(crate::fleet::HUB), scene.wish.name);
    let is_automatic = runs.iter().any(|it| {
        it["metadata"]["uid"].as_str() == binding.run() && it["status"]["rollbackStatus"].is_array()
    });
    !(is_automatic && scene.wish.has(Feature::AutoRuns) && scene.wish.has_class())
        || runs
            .iter()
            .any(|it| view::condition(&it["status"], "Succeeded") == "True")
}
