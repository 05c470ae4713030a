//! Failovers and rebalances. The hub's marks on a binding count only if the script has given them a cause.
//!
//! | the hub | what must hold |
//! |---|---|
//! | lets a cluster fail over | it has been unhealthy for `after`, or is declared lost, and the brake doesn't hold. Or it is a replacement that doesn't work |
//! | adds a copy for another one | that one may fail over, or users have asked for the move |
//! | ends a failover whose work others have taken over | the cluster has been healthy for `returnAfter`, the brake doesn't hold, and `onReturn` decides which copy goes |

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::text;

use super::authored::Rebalance;
use super::departures::{Departures, Reason};
use super::health::Trouble;
use super::history::{Cluster, RACE};
use super::rules::{FAILOVER_AFTER, FAILOVER_TIMEOUT, RETURN_AFTER};
use super::terms::Terms;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::Bound;
use super::{Scene, Sight};
use crate::fleet::{Delivery, HUB};
use crate::script::{Failure, OnReturn};

/// After this time, a cluster that answers has reported that its Pods run. KubeFleet's agent takes longest.
const REPORTED: Duration = Duration::from_secs(10);

/// A cluster that has failed over.
#[derive(Clone, Copy)]
struct Loss {
    /// Since when the others have done all its work, and nothing else has happened.
    covered: Option<Instant>,
    /// Since when it has answered again.
    recovered: Option<Instant>,
    is_failed_over: bool,
    /// Whether it is a replacement that never served.
    is_failed_attempt: bool,
}

impl Loss {
    /// Since when it has answered again, if the hub knew before that others had taken over.
    fn taken_over(&self) -> Option<Instant> {
        let recovered = self.recovered.unwrap_or_else(clock::monotonic);
        (self.covered? + REPORTED <= recovered).then_some(recovered)
    }
}

#[derive(Default)]
pub(super) struct Moves {
    losses: BTreeMap<Cluster, Loss>,
    /// The cluster for which each other one stands in.
    stand_ins: BTreeMap<Cluster, Cluster>,
    requests: Terms<Rebalance>,
    /// The clusters whose copy moves because users have asked for it.
    rebalanced: BTreeSet<Cluster>,
    /// The stages that each binding has got from the clusters that it has replaced, by its name.
    stages: BTreeMap<String, BTreeSet<usize>>,
    bindings: Vec<Bound>,
}

impl Moves {
    pub(super) fn has_failed_over(&self, cluster: &str) -> bool {
        self.losses.get(cluster).is_some_and(|it| it.is_failed_over)
    }

    pub(super) fn home_of(&self, cluster: &str) -> Option<Cluster> {
        self.stand_ins.get(cluster).copied()
    }

    /// The clusters with a copy of a move.
    pub(super) fn parties(&self) -> BTreeSet<Cluster> {
        let pairs = self.stand_ins.iter();
        pairs.flat_map(|(copy, home)| [*copy, *home]).collect()
    }

    /// The stages in which a binding may be: that of its cluster's labels, and those that it has taken over.
    pub(super) fn stages(&self, scene: &Scene<'_>, cluster: &str) -> BTreeSet<usize> {
        let mut bindings = scene.bindings.iter().chain(&self.bindings);
        let binding = bindings.find(|it| it.cluster == cluster);
        let taken = binding.and_then(|it| self.stages.get(it.name()));
        let own = scene.wish.members[cluster].stage;
        taken.into_iter().flatten().copied().chain([own]).collect()
    }

    pub(super) fn judge(&mut self, scene: &Scene<'_>, asked: &Departures, verdicts: &mut Verdicts) {
        self.requests.update(scene.authored.rebalance);
        if scene.sight == Sight::Backup {
            // These marks were judged before the backup.
            (self.losses, self.stand_ins) = Default::default();
        } else {
            self.judge_ends(scene, asked, verdicts);
        }
        for binding in scene.bindings {
            if binding.says_it_failed_over() && !self.has_failed_over(binding.cluster) {
                self.fail_over(scene, binding.cluster, verdicts);
            }
        }
        let mut stand_ins = BTreeMap::new();
        for binding in scene.bindings {
            let home = binding.says_it_replaces();
            let Some(home) = home.and_then(|it| scene.fleet.member(it)) else {
                continue;
            };
            let is_known = self.stand_ins.contains_key(binding.cluster);
            if is_known || self.may_stand_in(scene, asked, binding, verdicts) {
                stand_ins.insert(binding.cluster, home);
                let request = Rebalance {
                    from: home,
                    to: binding.cluster,
                };
                if !is_known && self.requests.has(request, scene.clear - RACE) {
                    self.rebalanced.insert(home);
                }
                self.inherit_stages(scene, binding, home);
            }
        }
        self.rebalanced
            .retain(|it| stand_ins.values().any(|home| home == it));
        let (wish, bound) = (scene.wish, scene.bindings.len());
        verdicts.count(
            Situation::MoveHoldsLastCluster,
            !stand_ins.is_empty()
                && bound == wish.eligible().len()
                && bound - stand_ins.len() < wish.copies(),
        );
        self.stand_ins = stand_ins;
        self.bindings = scene.bindings.to_vec();
    }

    /// A replacement of a replacement gets that one's stages, too.
    fn inherit_stages(&mut self, scene: &Scene<'_>, binding: &Bound, home: Cluster) {
        let copies = self.stand_ins.iter().filter(|(_, of)| **of == home);
        let copies = copies.map(|(copy, _)| *copy).chain([home]);
        let stages = Vec::from_iter(copies.flat_map(|it| self.stages(scene, it)));
        let own = self.stages.entry(binding.name().to_owned()).or_default();
        own.extend(stages);
    }

    fn fail_over(&mut self, scene: &Scene<'_>, cluster: Cluster, verdicts: &mut Verdicts) {
        let is_failed_attempt = self.is_failed_attempt(scene, cluster);
        if scene.sight != Sight::Backup
            && !is_failed_attempt
            && !has_cause(scene, cluster, verdicts)
        {
            return;
        }
        verdicts.count(
            Situation::ReplacementFull,
            self.stand_ins.contains_key(cluster) && scene.failure(cluster) == Some(Failure::Full),
        );
        let loss = Loss {
            covered: None,
            recovered: None,
            is_failed_over: true,
            is_failed_attempt,
        };
        self.losses.insert(cluster, loss);
    }

    /// Whether the hub may not know of any time at which a new copy has run.
    fn is_failed_attempt(&self, scene: &Scene<'_>, cluster: Cluster) -> bool {
        let old = self.bindings.iter().find(|it| it.cluster == cluster);
        let since = scene.health.last_heard(cluster, scene.sent) - REPORTED;
        let has_run = scene.ready_since(cluster).is_some_and(|it| it < since)
            && old.is_some_and(|it| !it.snapshot().is_empty())
            && scene.copies[cluster].replicas > 0;
        // A copy that has got a broken version may run without ever being available.
        let has_timed_out = old.is_some_and(|it| {
            let added = text(&it.object, "/metadata/creationTimestamp").parse::<Timestamp>();
            let record = it.annotation("replacement").unwrap_or_default();
            !record.contains("wasAvailable")
                && added.is_ok_and(|at| at + FAILOVER_TIMEOUT <= clock::now() + RACE)
        });
        self.stand_ins.contains_key(cluster) && (!has_run || has_timed_out)
    }

    fn may_stand_in(
        &self,
        scene: &Scene<'_>,
        asked: &Departures,
        binding: &Bound,
        verdicts: &mut Verdicts,
    ) -> bool {
        let (since, home) = (scene.clear - RACE, binding.says_it_replaces());
        let home = home.and_then(|it| scene.fleet.member(it)).unwrap();
        let others = self.stand_ins.iter().filter(|(_, of)| **of == home);
        let mut copies = others.map(|(copy, _)| *copy).chain([home]);
        let to = binding.cluster;
        let is_asked = copies
            .clone()
            .any(|from| self.requests.has(Rebalance { from, to }, since));
        verdicts.count(Situation::Rebalanced, is_asked);
        scene.sight == Sight::Backup
            || is_asked
            || copies.any(|it| {
                self.has_failed_over(it)
                    || asked.has(it, Reason::Evicted, since)
                    || it != home && scene.health.may_fail_over(scene.fleet, it, scene.sent)
            })
            || has_cause(scene, home, verdicts)
    }

    /// Notes whether others do the work of each lost cluster, and when that one has recovered.
    pub(super) fn watch(&mut self, scene: &Scene<'_>, asked: &Departures) {
        let now = clock::monotonic();
        for cluster in Vec::from_iter(self.losses.keys().copied()) {
            let is_covered = self.is_covered(scene, asked, cluster);
            let (health, loss) = (scene.health, self.losses.get_mut(cluster).unwrap());
            loss.covered = is_covered.then(|| loss.covered.unwrap_or(now));
            let is_lost = health.has(cluster, Trouble::Lost);
            let known = health.known_unreachable(scene.fleet, cluster);
            if loss.is_failed_over && (is_lost || known.is_some_and(|at| at <= now)) {
                loss.recovered = None;
            } else if !is_lost && !health.is_unreachable(scene.fleet, cluster) {
                loss.recovered.get_or_insert(now);
            }
        }
    }

    /// Whether the others do all the work of a cluster, and nothing else may end its failover.
    fn is_covered(&self, scene: &Scene<'_>, asked: &Departures, cluster: Cluster) -> bool {
        let (wish, now) = (scene.wish, clock::monotonic());
        let others = scene.bindings.iter().filter(|it| it.cluster != cluster);
        let works = |it: &Bound| {
            let copy = scene.copies.get(it.cluster);
            scene.health.is_calm(it.cluster, now)
                && !it.says_it_failed_over()
                && copy.is_some_and(|it| it.is_ready && it.version == wish.version(cluster))
        };
        let copies = others.clone().filter_map(|it| scene.copies.get(it.cluster));
        let has_replicas = copies.map(|it| it.available).sum::<u64>() >= wish.total;
        let stand_ins = self.stand_ins.values().filter(|it| **it == cluster).count();
        let is_replaced = match wish.is_divided() {
            true => stand_ins <= 1 && scene.binding(cluster).is_some_and(|it| it.count() == 0),
            false => stand_ins == 1,
        };
        let is_asked = |it: &Bound| asked.reason(it.cluster, now) > Some(Reason::Moved);
        (is_replaced || !self.has_failed_over(cluster))
            && has_replicas
            && others.clone().all(works)
            && wish.has_class()
            && scene.authored.rebalance.is_none()
            && !self.rebalanced.contains(cluster)
            && !scene.is_silent(HUB)
            && !scene.bindings.iter().any(is_asked)
    }

    /// Judges the failovers whose mark or whose copy the hub has removed.
    fn judge_ends(&mut self, scene: &Scene<'_>, asked: &Departures, verdicts: &mut Verdicts) {
        let is_dropped = |cluster: &str| {
            let old = self.bindings.iter().find(|it| it.cluster == cluster);
            old.is_some_and(|it| !scene.has_binding(it) && !asked.is_given_up(scene, it))
        };
        for (home, loss) in &mut self.losses {
            let mut copies = self.stand_ins.iter().filter(|(_, of)| *of == home);
            let (is_given_up, is_back) = (is_dropped(home), copies.any(|(it, _)| is_dropped(it)));
            let binding = scene.binding(home);
            let is_cleared =
                loss.is_failed_over && binding.is_some_and(|it| !it.says_it_failed_over());
            loss.is_failed_over =
                binding.is_some_and(Bound::says_it_failed_over) && loss.is_failed_over;
            // Without divided replicas, the mark alone changes nothing on a cluster.
            let has_ended = is_given_up || is_back || is_cleared && scene.wish.is_divided();
            // A replacement that never served goes when the failover of the cluster that it has replaced ends.
            let has_ended = has_ended && !(is_given_up && loss.is_failed_attempt);
            let Some(recovered) = loss.taken_over().filter(|_| has_ended) else {
                continue;
            };
            let is_due = recovered + RETURN_AFTER <= scene.sent + RACE;
            let situation = Some(Situation::FailoverEnded);
            verdicts.require_in(situation, Rule::ReturnsTooEarly, is_due, || {
                format!(
                    "the failover of {home} ends {:?} after its recovery",
                    recovered.elapsed()
                )
            });
            let is_braked = scene.brake.holds(scene.health, RETURN_AFTER, scene.sent);
            verdicts.require(Rule::BrakeIgnored, !is_braked, || {
                format!("the failover of {home} ends while the brake holds")
            });
            let is_right = match scene.wish.app.on_return {
                Some(OnReturn::Return) => !is_given_up,
                Some(OnReturn::Stay) => !is_back,
                _ => !is_given_up && !is_back,
            };
            verdicts.require(Rule::WrongCopyStays, is_right, || {
                format!("after the failover of {home}, a copy goes that onReturn keeps")
            });
        }
        self.losses.retain(|home, loss| {
            let has_copy = self.stand_ins.values().any(|it| it == home);
            scene.binding(home).is_some() && (loss.is_failed_over || has_copy)
        });
    }
}

/// Judges the start of a cluster's failover, and returns whether it has a cause.
fn has_cause(scene: &Scene<'_>, cluster: Cluster, verdicts: &mut Verdicts) -> bool {
    let (health, at) = (scene.health, scene.sent);
    let has_cause =
        scene.wish.app.on_return.is_some() && health.may_fail_over(scene.fleet, cluster, at);
    let rule = match scene.failure(cluster) {
        Some(Failure::LockedOut) => Rule::LockedOutFailsOver,
        _ => Rule::FailoverWithoutCause,
    };
    verdicts.require(rule, has_cause, || {
        format!("{cluster} fails over, although it has not been unhealthy for `after`")
    });
    let is_lost = health.has_had(cluster, Trouble::Lost, scene.clear - RACE);
    verdicts.count(Situation::LostClusterFailsOver, is_lost);
    let is_pull = scene.fleet.delivery(cluster) != Delivery::Push;
    verdicts.count(
        Situation::AgentSilent,
        is_pull && scene.failure(cluster).is_some_and(Failure::is_silent),
    );
    let is_braked = !is_lost && scene.brake.holds(health, FAILOVER_AFTER, at);
    verdicts.require(Rule::BrakeIgnored, !is_braked, || {
        format!("{cluster} fails over while the brake holds")
    });
    has_cause
}
