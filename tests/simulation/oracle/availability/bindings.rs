//! The hub's decisions: the bindings that it adds, changes and deletes.

use super::{Availability, UNNOTICED, as_reported, serves, sum, target};
use crate::fleet::{Delivery, HUB};
use crate::oracle::authored::Policy;
use crate::oracle::departures::{Departures, Reason, may_have_data};
use crate::oracle::health::Trouble;
use crate::oracle::history::RACE;
use crate::oracle::verdicts::{Rule, Situation, Verdicts};
use crate::oracle::view::{self, Bound};
use crate::oracle::{Scene, Sight};
use crate::script::{Failure, Feature, OnReturn};

/// Whether a run has set out to remove a cluster that still has replicas.
fn has_run_to_move_replicas(scene: &Scene<'_>) -> bool {
    let runs = view::runs_of(scene.fleet.server(HUB), scene.wish.name);
    runs.iter()
        .flat_map(|it| view::items(&it["status"]["deletionStageStatus"]["clusters"]))
        .filter_map(|it| scene.binding(it["clusterName"].as_str()?))
        .any(|it| !it.is_selected() && it.count() > 0)
}

/// Whether the clusters that stay can run all divided replicas without a new one.
fn can_take_replicas(scene: &Scene<'_>, new: &Bound) -> bool {
    let wish = scene.wish;
    let others = scene
        .bindings
        .iter()
        .filter(|it| it.cluster != new.cluster && !it.snapshot().is_empty());
    let is_calm = |it: &Bound| scene.health.is_calm(it.cluster, scene.sent);
    let staying = others
        .clone()
        .filter(|it| wish.eligible().contains(&it.cluster) && !it.says_it_leaves());
    let room = staying.map(|it| wish.members[it.cluster].max.unwrap_or(wish.total));
    others.clone().all(is_calm) && room.sum::<u64>() >= wish.total.max(1)
}

/// A ResourcePlacement doesn't choose a cluster that has joined later before it knows the namespaces there.
fn judge_first_report(scene: &Scene<'_>, cluster: &str, verdicts: &mut Verdicts) {
    let (hub, wish) = (scene.fleet.server(HUB), scene.wish);
    let Some((member, placement)) =
        view::member_cluster(hub, cluster).zip(view::placement(hub, wish.name))
    else {
        return;
    };
    let [joined, placed] =
        [&member, &placement].map(|it| it["metadata"]["creationTimestamp"].as_str());
    let reports = scene.fleet.delivery(cluster) != Delivery::KubeFleet
        && !scene
            .health
            .has_had(cluster, Trouble::Migration, scene.clear - RACE);
    if joined > placed && reports && wish.has(Feature::Namespaced) && !wish.has(Feature::Fixed) {
        verdicts.require_in(
            Some(Situation::TenantChoseNewCluster),
            Rule::ChosenBeforeReport,
            member["status"]["namespaces"].is_object(),
            || format!("it is placed on {cluster}, which has not reported its namespaces"),
        );
    }
}

/// KubeFleet's agent applies a new Work without telling the hub what the cluster ran before.
fn has_invisible_copy(scene: &Scene<'_>, binding: &Bound) -> bool {
    let namespace = format!("fleet-member-{}", binding.cluster);
    let has_work = || {
        let works = scene
            .fleet
            .server(HUB)
            .objects("works.placement.kubernetes-fleet.io");
        works.iter().any(|it| {
            it["metadata"]["namespace"] == namespace && view::parent_of(it) == scene.wish.name
        })
    };
    scene.fleet.delivery(binding.cluster) == Delivery::KubeFleet
        && scene.copies.contains_key(binding.cluster)
        && !has_work()
}

impl Availability {
    pub(in crate::oracle) fn judge_bindings(
        &mut self,
        scene: &Scene<'_>,
        asked: &Departures,
        verdicts: &mut Verdicts,
    ) {
        let mut before = std::mem::replace(&mut self.bindings, scene.bindings.to_vec());
        self.targets.update([target(scene)]);
        if scene.sight == Sight::Backup {
            verdicts.count(
                Situation::RestoredBeforeFirstVersion,
                !self.forgotten.is_empty(),
            );
            verdicts.count(
                Situation::RestoredAfterScaling,
                self.mismatch == Some(Situation::RestoredAfterScaling),
            );
            return;
        }
        self.silence.judge(scene, &before, verdicts);
        let all = before.len();
        before.retain(|it| scene.has_binding(it) || !asked.is_given_up(scene, it));
        self.judge_counts(scene, &before, verdicts);
        let twins = scene
            .bindings
            .iter()
            .filter_map(|it| Some((it.cluster, it.role.replaces?)));
        self.twins.extend(twins);
        self.twins
            .retain(|copy, home| [copy, &*home].iter().all(|it| scene.binding(it).is_some()));
        self.judge_each(scene, asked, &before, verdicts);
        self.rebound.retain(|it| {
            scene
                .binding(it)
                .map_or(scene.copies.contains_key(it), |it| !it.is_available())
        });
        self.awaited.retain(|it| {
            scene.health.is_unreachable(scene.fleet, it)
                && asked.reason(it, scene.sent) < Some(Reason::Evicted)
                && scene.binding(it).is_some_and(Bound::is_selected)
                && !self.twins.values().any(|home| home == it)
        });
        self.excused.retain(|it| {
            scene.is_silent(it) || scene.binding(it).is_some_and(|it| !it.is_available())
        });
        for old in &before {
            self.judge_last_copy(scene, asked, old, verdicts);
        }
        for old in before.iter().filter(|it| !scene.has_binding(it)) {
            verdicts.count(Situation::CopyRemoved, !old.snapshot().is_empty());
            if !scene.wish.is_divided() {
                self.removed(
                    scene,
                    old,
                    asked.reason(old.cluster, scene.clear - RACE),
                    verdicts,
                );
            }
        }
        let is_asked = |it: &Bound| asked.reason(it.cluster, scene.sent) > Some(Reason::Moved);
        if before.len() < all || scene.authored.rebalance.is_some() || before.iter().any(is_asked) {
            self.homes = Some(Vec::new());
        }
        let is_first = scene.bindings.len() == scene.wish.copies()
            && !scene.bindings.iter().any(Bound::stands_in);
        if is_first && scene.wish.app.on_return == Some(OnReturn::Return) {
            self.homes
                .get_or_insert_with(|| scene.bindings.iter().map(|it| it.cluster).collect());
        }
    }

    fn judge_each(
        &mut self,
        scene: &Scene<'_>,
        asked: &Departures,
        before: &[Bound],
        verdicts: &mut Verdicts,
    ) {
        for now in scene.bindings {
            let old = before.iter().find(|it| it.uid() == now.uid());
            match old {
                Some(old) => self.changed(scene, old, now, verdicts),
                None => self.added(scene, asked, now, verdicts),
            }
            if old.is_none_or(|it| it.snapshot().is_empty()) && !now.snapshot().is_empty() {
                self.surges(scene, asked, now, verdicts);
                self.excused
                    .extend(has_invisible_copy(scene, now).then_some(now.cluster));
            }
            self.moved.extend(
                now.role
                    .replaces
                    .into_iter()
                    .flat_map(|it| [(it, it), (now.cluster, it)]),
            );
        }
    }

    /// `before` lacks the bindings that users have taken away. Their replicas stay on the clusters.
    fn judge_counts(&mut self, scene: &Scene<'_>, before: &[Bound], verdicts: &mut Verdicts) {
        // A count that the cluster has declined was never in force.
        let declined = before.iter().filter(|old| {
            old.is_declined()
                && scene
                    .binding(old.cluster)
                    .is_some_and(|it| it.count() < old.count())
        });
        let (old, new) = (
            sum(before) - declined.map(Bound::count).sum::<u64>(),
            sum(scene.bindings),
        );
        if new < old && scene.wish.has(Feature::Running) && !scene.bindings.is_empty() {
            // The class may allow fewer replicas than have run before.
            let most = |it: &Bound| match scene.wish.members[it.cluster].max {
                Some(0) => Some(it.count()),
                max => max,
            };
            let room: Option<u64> = scene.bindings.iter().map(most).sum();
            self.promised = self.promised.min(room.unwrap_or(u64::MAX));
        }
        verdicts.count(Situation::CountLowered, new < old);
        // A rebuilt hub may have the placement before the workload. The clusters' replicas are judged, too.
        let is_whole = scene.authored.policy.is_some() && scene.authored.content.workload.is_some();
        // Users may roll back to a version from before they had applied the workload.
        let is_dropped = |it: &Bound| {
            it.annotation("rolled-back").is_some()
                && view::lacks_kind(scene.fleet, it, "Deployment")
        };
        if scene.bindings.iter().any(is_dropped) {
            self.promised = self.promised.min(new);
        }
        if new < old && scene.wish.has_class() && is_whole {
            verdicts.require_in(
                self.mismatch,
                Rule::ReplicasDrop,
                new + uncounted_replicas(scene) >= self.promised,
                || format!("the counts drop from {old} to {new} of {}", self.promised),
            );
        }
    }

    fn added(
        &mut self,
        scene: &Scene<'_>,
        asked: &Departures,
        binding: &Bound,
        verdicts: &mut Verdicts,
    ) {
        let (cluster, health) = (binding.cluster, scene.health);
        judge_first_report(scene, cluster, verdicts);
        verdicts.count(
            Situation::RunLacksNewCluster,
            has_run_to_move_replicas(scene),
        );
        verdicts.count(Situation::ReplacementAdded, binding.stands_in());
        let is_first = self.ever_bound.insert(cluster);
        let has_copy = scene.copies.contains_key(cluster);
        verdicts.count(Situation::RunningCopyRebound, has_copy && !is_first);
        self.rebound
            .extend((has_copy && !is_first).then_some(cluster));
        // A binding that a user has deleted comes back on its cluster. The hub can't know whether a silent one has the app.
        if has_copy && asked.is_forgotten(cluster)
            || scene.is_silent(cluster) && asked.was_unbound(cluster, scene.clear - RACE)
        {
            return;
        }
        let is_cordoned = health.has_lasted(cluster, Trouble::Cordon, scene.clear - RACE);
        verdicts.require(
            Rule::PlacedOnCordonedCluster,
            !is_cordoned || scene.wish.has(Feature::Fixed),
            || format!("it is placed on {cluster}, which is cordoned"),
        );
        let is_dead = |cluster| {
            health
                .known_unreachable(scene.fleet, cluster)
                .is_some_and(|at| at <= scene.sent)
        };
        // Its copy is still there, with its data.
        let is_return = !binding.stands_in()
            && scene.wish.picks().is_some()
            && may_have_data(scene, cluster)
            && [Reason::Deselected, Reason::Surplus]
                .into_iter()
                .any(|it| asked.has(cluster, it, scene.clear - RACE));
        if is_return && is_dead(cluster) {
            self.awaited.insert(cluster);
            return;
        }
        let healthy = scene
            .wish
            .eligible()
            .into_iter()
            .filter(|it| health.is_calm(it, scene.sent));
        if scene.wish.picks().is_some_and(|it| healthy.count() >= it)
            && scene.wish.eligible().into_iter().any(is_dead)
        {
            let situation = (!binding.stands_in()).then_some(Situation::PlacedDuringFailure);
            verdicts.require_in(
                situation,
                Rule::PlacedOnDeadCluster,
                !is_dead(cluster),
                || format!("it is placed on {cluster}, which has been down for long"),
            );
        }
    }

    fn removed(
        &self,
        scene: &Scene<'_>,
        binding: &Bound,
        reason: Option<Reason>,
        verdicts: &mut Verdicts,
    ) {
        let is_long_down = |it: &Bound| {
            scene.health.failing(it.cluster).is_some_and(|it| {
                matches!(it.how, Failure::Down | Failure::Hangs)
                    && it.since + UNNOTICED < scene.sent
            })
        };
        let reported = as_reported(scene, HUB);
        let others = scene.bindings.iter().filter(|it| serves(&reported, it));
        let has_budget = scene.wish.has(Feature::Budget) && scene.wish.picks().is_some();
        let holds = match reason {
            Some(Reason::Moved) | None => {
                !serves(scene.copies, binding) || others.clone().any(|it| !is_long_down(it))
            }
            Some(Reason::Deselected | Reason::Surplus) => {
                let since = self.running_since.get(binding.cluster);
                let is_known =
                    binding.is_available() && since.is_some_and(|it| *it + RACE < scene.sent);
                verdicts.count(Situation::DeselectedCopyRemoved, is_known);
                let mut best = scene.authored.policy.iter().flat_map(Policy::best);
                let is_awaited = best.any(|it| self.awaited.contains(it));
                let least = self.least_target(scene).saturating_sub(1);
                !is_known
                    || scene.is_silent(binding.cluster)
                    || others.count() >= least.max(usize::from(is_awaited))
            }
            Some(Reason::Evicted) if has_budget => {
                let target = self.least_target(scene).min(scene.wish.copies());
                !serves(scene.copies, binding) || others.count() + 1 >= target
            }
            Some(_) => true,
        };
        verdicts.require(Rule::CopiesDrop, holds, || {
            format!(
                "the copy on {} is given up too early: {:?}",
                binding.cluster, scene.copies
            )
        });
    }

    /// Judges the first version of a binding. `maxSurge` is a quarter of the target, rounded up.
    fn surges(
        &self,
        scene: &Scene<'_>,
        asked: &Departures,
        binding: &Bound,
        verdicts: &mut Verdicts,
    ) {
        if scene.wish.app.is_staged()
            || binding.stands_in()
            || scene.copies.contains_key(binding.cluster)
        {
            return;
        }
        // A cluster that the policy gives up before the app has reached it has no copy.
        let is_dropped =
            |it| asked.has(it, Reason::Deselected, scene.sent) && !scene.copies.contains_key(it);
        // Its replacement must not wait for the end of a maintenance.
        let is_kept_by_pause = |it| {
            asked.has(it, Reason::Deselected, scene.sent)
                && scene.health.has_had(it, Trouble::Pause, scene.clear - RACE)
        };
        let has_app = |it: &&Bound| {
            !it.snapshot().is_empty()
                && !is_dropped(it.cluster)
                && !is_kept_by_pause(it.cluster)
                && !self.twins.contains_key(it.cluster)
                && (!it.is_failed_over() || self.twins.values().any(|home| *home == it.cluster))
        };
        let copies = scene.bindings.iter().filter(has_app).count();
        let target = self.targets.since(scene.clear - RACE).max().unwrap_or(0);
        let hands_over =
            |it: &&Bound| asked.has(it.cluster, Reason::Deselected, scene.sent) && it.count() > 0;
        let leaving = scene
            .bindings
            .iter()
            .filter(has_app)
            .filter(hands_over)
            .count();
        let most = target + target.div_ceil(4);
        verdicts.count(Situation::DeselectedReplicasWait, leaving > 0);
        verdicts.count(Situation::Surged, copies > target);
        // The first cluster beyond the limit shows whether that was necessary.
        let is_forced =
            copies - leaving <= most && (copies > most + 1 || !can_take_replicas(scene, binding));
        verdicts.require(Rule::TooManyCopies, copies <= most || is_forced, || {
            format!("{copies} clusters have it, and the target is {target}")
        });
    }

    fn changed(&mut self, scene: &Scene<'_>, old: &Bound, now: &Bound, verdicts: &mut Verdicts) {
        let (wish, fails) = (scene.wish, now.is_failed_over() && !old.is_failed_over());
        let is_new_version =
            old.snapshot() != now.snapshot() && (!old.snapshot().is_empty() || old.is_declined());
        let since = self.running_since.get(now.cluster);
        if is_new_version && since.is_none_or(|it| *it + RACE > scene.sent)
            || fails && !now.is_available()
        {
            self.excused.insert(now.cluster);
        }
        if is_new_version
            && old.is_unbuilt()
            && old.object["status"]["observedResourceSnapshotName"].is_null()
        {
            verdicts.count(Situation::RebuiltWithoutSnapshot, true);
        }
        self.was_recounted |= old.count() != now.count();
        verdicts.count(Situation::ReplicasTakenOver, fails && wish.is_divided());
        let is_updating = scene
            .copies
            .values()
            .any(|it| it.version.image != wish.image().tag);
        verdicts.count(
            Situation::FailoverDuringRollingUpdate,
            fails && is_updating && !wish.app.is_staged(),
        );
        self.returns.judge(scene, old, now, verdicts);
    }
}

/// The replicas that clusters ran before, and keep until their counts include them.
fn uncounted_replicas(scene: &Scene<'_>) -> u64 {
    let waits_for_count = |it: &&Bound| {
        let divided = it.object["status"]["observedReplicas"]["divided"].as_array();
        it.is_selected()
            && divided.is_some_and(|all| all.iter().any(|it| it["conflict"] == "Earlier"))
    };
    let surplus = |it: &Bound| {
        Some(
            scene
                .copies
                .get(it.cluster)?
                .replicas
                .saturating_sub(it.count()),
        )
    };
    let waiting = scene.bindings.iter().filter(waits_for_count);
    waiting.filter_map(surplus).sum()
}
