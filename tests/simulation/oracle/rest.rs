//! At rest, either `Ready` is True or the status tells the truth about why not.

use std::time::Duration;

use serde_json::Value;
use windlass_simulator::text;

use super::health::Trouble;
use super::history::{Assigned, Entry, Event, Origin, Past, Phase, RACE, Run};
use super::rules::{FAILOVER_AFTER, FAILOVER_INTERVAL};
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, Bound, condition, find};
use super::watched::Memory;
use super::{Scene, brake};
use crate::fleet::{Delivery, Fleet, HUB};
use crate::script::{ClassState, Failure, Feature, Name, Quality};

/// From when the hub knows of a failure until it has failed over, if all failed clusters wait for their turn.
pub(super) fn failover_takes(fleet: &Fleet, health: &super::health::Health) -> Duration {
    let mut failed = fleet.members();
    failed.retain(|it| health.may_be_unhealthy(it, windlass_cluster::clock::monotonic()));
    FAILOVER_AFTER + FAILOVER_INTERVAL * u32::try_from(failed.len()).unwrap() + RACE
}

struct Rest<'a> {
    scene: &'a Scene<'a>,
    placement: &'a Value,
    verdicts: &'a mut Verdicts,
}

pub(super) fn judge(
    scene: &Scene<'_>,
    placement: &Value,
    past: Past<'_>,
    memory: &Memory,
    verdicts: &mut Verdicts,
) {
    let mut rest = Rest {
        scene,
        placement,
        verdicts,
    };
    rest.class_holds();
    rest.rollback_gives_way(past);
    rest.failover_works(past);
    rest.replicas_overflow(memory);
    if scene.health.failures().next().is_none() {
        rest.rollback_is_reported_truly();
        rest.failure_ends_the_run(past);
        rest.sum_is_right(past);
        rest.content_decides(past);
        rest.revert_ends_the_run(past);
        rest.keeps_only_unknown_versions(&memory.availability);
    }
}

/// Whether a cluster has all that users have applied, and is ready. `status` judges what it has beyond that.
pub(super) fn has_latest(scene: &Scene<'_>, cluster: &str) -> bool {
    let (wish, server) = (scene.wish, scene.fleet.server(cluster));
    let secret = view::object(server, "secrets", wish.name, "app");
    let config = view::object(server, "configmaps", wish.name, "app").map(|it| view::image_of(&it));
    scene
        .copies
        .get(cluster)
        .is_some_and(|it| it.version == wish.version(cluster) && it.is_ready)
        && secret.is_some_and(|it| text(&it, "/metadata/labels/serial") == wish.secret.to_string())
        && (config == Some(wish.image().tag) || !wish.has_config)
        && !matches!(
            wish.image().quality,
            Quality::BadOverride | Quality::BadEnvelope
        )
}

/// A cluster records the digest of a version only after all of it is applied.
fn records_whole_version(scene: &Scene<'_>, cluster: &str) -> bool {
    let mut works = view::applied_works(scene.fleet.server(cluster), scene.wish.name);
    !works.any(|it| text(&it, "/status/digest").starts_with('/'))
}

/// The image of the last run that succeeded.
fn last_success(past: Past<'_>) -> Option<u64> {
    let mut runs = past.runs().map(|(_, run)| run);
    let last = runs.rfind(|it| it.phase == Phase::Succeeded && it.origin != Origin::CatchUp)?;
    Some(last.version?.image)
}

impl Rest<'_> {
    /// A fix takes over from a rollback that is stuck. Until then, the status names it.
    fn rollback_gives_way(&mut self, past: Past<'_>) {
        let (wish, status) = (self.scene.wish, &self.placement["status"]);
        let Some(run) = past.last_run().filter(|it| it.is_going_back()) else {
            return;
        };
        let first = past.publications().find(|(_, it)| *it == wish.image().tag);
        let is_fix = first.is_some_and(|(at, _)| at > past.created(run))
            && wish.image().quality == Quality::Good;
        let is_selected = self.scene.bindings.iter().any(Bound::is_selected);
        if !(is_fix
            && is_selected
            && wish.has(Feature::AutoRuns)
            && wish.class == ClassState::Sound)
        {
            return;
        }
        let may_wait = !run.is_stuck || run.is_stopped || condition(status, "Paused") == "True";
        let ready = find(status, "Ready");
        let is_named = text(ready, "/message").contains("A newer version waits");
        self.verdicts
            .require(Rule::FixWaits, may_wait && is_named, || {
                format!(
                    "a fix waits for the rollback of run {}, and {ready}",
                    run.name
                )
            });
    }

    /// A rollback is complete only if the clusters are available, and none has the resources that it undoes.
    fn rollback_is_reported_truly(&mut self) {
        let (scene, status) = (self.scene, &self.placement["status"]);
        if condition(status, "RollbackComplete") != "True" {
            return;
        }
        let hash_at = |index: &Value| {
            let name = view::snapshot_name(scene.wish.name, &index.as_u64()?.to_string());
            let all = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
            let snapshot = all.iter().find(|it| view::name_of(it) == name)?;
            view::hash_of(snapshot).map(str::to_owned)
        };
        let rollback = &status["rollback"];
        let target = hash_at(&rollback["index"]);
        let undone = hash_at(&rollback["undoes"]["index"])
            .filter(|it| target.as_ref().is_some_and(|target| target != it));
        for binding in scene
            .bindings
            .iter()
            .filter(|it| it.is_selected() && !it.is_leaving())
        {
            let Some(snapshot) = view::snapshot_of(scene.fleet, binding) else {
                continue;
            };
            let is_back = binding.is_available()
                && (undone.is_none() || view::hash_of(&snapshot) != undone.as_deref());
            self.verdicts.require(Rule::StatusInexact, is_back, || {
                format!(
                    "{} is not back, and {}",
                    binding.cluster,
                    find(status, "RollbackComplete")
                )
            });
        }
    }

    /// By default, an automatic run doesn't wait for a cluster that can't pull its image, and could pull the one before.
    fn failure_ends_the_run(&mut self, past: Past<'_>) {
        let (scene, wish) = (self.scene, self.scene.wish);
        let is_waiting = |it: &&Run| {
            it.origin == Origin::NewVersion
                && !(it.phase.is_over() || it.is_going_back() || it.is_stopped)
        };
        let Some(run) = past.last_run().filter(is_waiting) else {
            return;
        };
        let has_failed = |change: &Assigned| {
            let mut own = scene
                .bindings
                .iter()
                .filter(|it| it.cluster == change.cluster);
            let member = view::member_cluster(scene.fleet.server("hub"), change.cluster);
            change.was_available
                && member.is_some_and(|it| !view::is_paused(&it))
                && own.any(|it| {
                    it.is_selected()
                        && it.run() == Some(&run.uid)
                        && find(&it.object["status"], "WorkloadFailing")["reason"] == "ImagePull"
                })
        };
        let is_ignored =
            wish.app.on_exceeded.is_none() && past.changes_by(run).any(|(_, it)| has_failed(it));
        self.verdicts
            .require(Rule::FailureIgnored, !is_ignored, || {
                format!(
                    "run {} waits for a cluster that reports a failure",
                    run.name
                )
            });
    }

    fn class_holds(&mut self) {
        let wish = self.scene.wish;
        let is_removed = find(&self.placement["status"], "ClassReady")["reason"] == "ClassRemoved";
        self.verdicts
            .count(Situation::WaitedForRemovedClass, is_removed);
        if wish.app.has_checks() && !wish.app.is_staged() && wish.has_class() {
            let says_so = condition(&self.placement["status"], "ClassReady") == "False";
            self.verdicts.require_in(
                Some(Situation::ChecksOfRollingUpdate),
                Rule::ChecksIgnored,
                says_so,
                || "nothing can measure its checks, and ClassReady is not False".to_owned(),
            );
        }
    }

    fn sum_is_right(&mut self, past: Past<'_>) {
        let (scene, wish) = (self.scene, self.scene.wish);
        // Without a class, a new cluster has no count to keep.
        let has_class =
            |it: &Entry| matches!(it.event, Event::Class(state) if state != ClassState::Detached);
        let later = past
            .all()
            .skip(past.all().rposition(has_class).unwrap_or(0));
        let mut detached = later.skip_while(|it| it.event != Event::Class(ClassState::Detached));
        let is_undivided =
            detached.any(|it| matches!(&it.event, Event::Assigned(it) if it.before.is_none()));
        if wish.is_divided() && !is_undivided && view::is_ready(self.placement) {
            let copies = scene
                .bindings
                .iter()
                // A cluster that is declared lost keeps its replicas, although it may answer.
                .filter(|it| !it.is_failed_over() && !scene.health.has(it.cluster, Trouble::Lost))
                .filter_map(|it| scene.copies.get(it.cluster));
            let sum: u64 = copies.map(|it| it.replicas).sum();
            let situation =
                (wish.class == ClassState::Detached).then_some(Situation::ClassDetached);
            // A paused cluster keeps its count, even if users scale below it.
            let paused = scene
                .copies
                .iter()
                .filter(|(it, _)| scene.health.has(it, Trouble::Pause));
            let most = wish.total.max(paused.map(|(_, it)| it.replicas).sum());
            self.verdicts
                .require_in(situation, Rule::TooManyReplicas, sum <= most, || {
                    format!("it is Ready with {sum} replicas instead of {}", wish.total)
                });
        }
    }

    /// After a revert to what all clusters run, nothing is left to do.
    fn content_decides(&mut self, past: Past<'_>) {
        let (scene, wish) = (self.scene, self.scene.wish);
        let is_everywhere = scene.bindings.len() == wish.copies()
            && scene
                .bindings
                .iter()
                .all(|it| has_latest(scene, it.cluster) && !it.is_leaving());
        if !(wish.has(Feature::AutoRuns) && wish.has_class() && wish.is_reverted() && is_everywhere)
        {
            return;
        }
        let (reverted, image) = past.publications().next_back().unwrap();
        if last_success(past) != Some(image)
            || view::open_run(scene.fleet.server(HUB), wish.name).is_some()
        {
            return;
        }
        let situation = match past.last_run() {
            Some(run) if run.origin == Origin::Rollback && run.phase.is_over() => {
                Situation::RevertAfterRollback
            }
            Some(run) if run.origin != Origin::NewVersion => return,
            _ if past.assignments().all(|(at, _)| at < reverted) => Situation::RevertAfterFailure,
            _ => return,
        };
        self.verdicts.require_in(
            Some(situation),
            Rule::NotReadyWithoutCause,
            view::is_ready(self.placement),
            || {
                format!(
                    "all clusters run what users have applied, and {}",
                    find(&self.placement["status"], "Ready")
                )
            },
        );
    }

    /// After a revert to the last version that succeeded, no run waits to go on with another image.
    fn revert_ends_the_run(&mut self, past: Past<'_>) {
        let wish = self.scene.wish;
        let is_plain =
            wish.secret == 0 && wish.has_config && !past.has(&Event::Edited) && !wish.is_divided();
        let is_reverted = wish.has_class() && last_success(past) == Some(wish.image().tag);
        let run = past
            .last_run()
            .filter(|it| it.origin == Origin::NewVersion && !it.is_stopped);
        if let Some(run) = run.filter(|_| is_plain && is_reverted) {
            let goes_on = run.phase == Phase::Active
                && run.version.is_some_and(|it| it.image != wish.image().tag);
            self.verdicts
                .require(Rule::WithdrawnVersionSpreads, !goes_on, || {
                    format!("run {} goes on after the revert", run.name)
                });
        }
    }

    fn keeps_only_unknown_versions(&mut self, availability: &super::availability::Availability) {
        let (scene, wish) = (self.scene, self.scene.wish);
        // A new hub numbers the snapshots of overrides anew, and a run decides what a binding asks for.
        let is_plain = wish.tuning.is_none()
            && wish.cluster_tuning == 0
            && !wish.app.is_staged()
            && wish.has_class();
        let situation = availability
            .is_rebuilt_after_scaling()
            .then_some(Situation::RebuiltAfterScaling);
        let latest = view::latest_snapshots(scene.fleet.server(HUB), wish.name);
        let wants_latest =
            |it: &Bound| !it.is_leaving() && latest.iter().any(|name| name == it.snapshot());
        for binding in scene
            .bindings
            .iter()
            .filter(|it| is_plain && wants_latest(it) && has_latest(scene, it.cluster))
        {
            let has_count =
                !wish.is_divided() || scene.copies[binding.cluster].replicas == binding.count();
            self.verdicts.require_in(
                situation,
                Rule::KeptWithoutCause,
                !(has_count
                    && binding.keeps_version()
                    && records_whole_version(scene, binding.cluster)),
                || {
                    format!(
                        "{} has exactly what the hub wants, and the hub keeps it as unknown",
                        binding.cluster
                    )
                },
            );
        }
    }

    /// Whether a cluster with a version has failed long enough ago for a failover.
    fn is_struck(&self, binding: &Bound) -> bool {
        let (scene, cluster) = (self.scene, binding.cluster);
        let copy = scene
            .copies
            .get(cluster)
            .filter(|_| !binding.snapshot().is_empty() && binding.is_selected());
        // A cluster without nodes is healthy until Pods wait there.
        let has_waited = || {
            let server = scene.fleet.server(cluster);
            let workload = view::object(server, "deployments.apps", scene.wish.name, "app");
            let created = workload.and_then(|it| {
                text(&it, "/metadata/creationTimestamp")
                    .parse::<jiff::Timestamp>()
                    .ok()
            });
            created.is_none_or(|at| {
                at + failover_takes(scene.fleet, scene.health) <= windlass_cluster::clock::now()
            })
        };
        let lacks_nodes = scene.failure(cluster) == Some(Failure::Nodes)
            && has_waited()
            && copy.is_some_and(|it| it.replicas > 0);
        let is_down = lacks_nodes || scene.health.is_unreachable(scene.fleet, cluster);
        let known = scene.health.known(scene.fleet, cluster).filter(|_| is_down);
        let is_due =
            known.is_some_and(|at| at + failover_takes(scene.fleet, scene.health) <= scene.sent);
        copy.is_some() && (is_due || binding.is_failed_over() && scene.failure(cluster).is_some())
    }

    fn failover_works(&mut self, past: Past<'_>) {
        let (scene, wish) = (self.scene, self.scene.wish);
        let (struck, working): (Vec<_>, Vec<_>) =
            scene.bindings.iter().partition(|it| self.is_struck(it));
        let failover = find(&self.placement["status"], "Failover");
        if struck.is_empty() || wish.app.on_return.is_none() || !wish.has_class() {
            return;
        }
        self.is_replaced(&struck, &working);
        let copies = working.iter().filter_map(|it| scene.copies.get(it.cluster));
        let serving: u64 = copies.map(|it| it.available).sum();
        // The first run reserves replicas for the clusters that it has not reached.
        let is_first_rollout = wish.app.is_staged()
            && last_success(past).is_none()
            && working
                .iter()
                .any(|it| it.snapshot().is_empty() && !it.stands_in());
        let needed = if wish.is_divided() && failover["reason"] == "FailedOver" && !is_first_rollout
        {
            wish.total
        } else {
            wish.total.min(1)
        };
        // The hub can't see what serves on a cluster that keeps a version, or has just fallen silent.
        let is_hidden = working
            .iter()
            .any(|it| it.keeps_version() || scene.is_silent(it.cluster));
        self.verdicts.require_in(
            self.obstacle(&struck, &working),
            Rule::FailoverServesNothing,
            serving >= needed || failover["status"] != "True" || is_hidden,
            || format!("{serving} of {needed} replicas serve, and {failover}"),
        );
        self.has_working_version(&working);
        self.is_shared_out(&struck, &working);
    }

    /// If the other clusters have room, they take over the replicas of one that has been down for long enough.
    fn is_shared_out(&mut self, struck: &[&Bound], working: &[&Bound]) {
        let (scene, wish) = (self.scene, self.scene.wish);
        let has_room = |it: &&Bound| {
            scene.health.is_calm(it.cluster, scene.sent)
                && wish.members[it.cluster].max.is_none()
                && it.is_available()
                && !it.is_leaving()
        };
        if wish.is_divided()
            && self.may_move(struck)
            && !working.is_empty()
            && working.iter().all(has_room)
        {
            let holds = struck.iter().all(|it| it.is_failed_over());
            self.verdicts.require(Rule::CandidateOverlooked, holds, || {
                format!(
                    "the others have room, and don't take over the replicas of {}",
                    struck[0].cluster
                )
            });
        }
    }

    /// A mistake in the selection blocks every move.
    fn may_move(&self, struck: &[&Bound]) -> bool {
        let (scene, wish) = (self.scene, self.scene.wish);
        !matches!(
            wish.image().quality,
            Quality::BadOverride | Quality::BadEnvelope
        ) && !brake::may_be_engaged(scene.fleet, scene.health, FAILOVER_AFTER)
            && (!wish.has(Feature::Claim) || wish.has(Feature::AllowVolumes))
            && struck.iter().all(|it| !it.is_leaving())
    }

    /// A replacement has a broken version only if no cluster has ever run another one.
    fn has_working_version(&mut self, working: &[&Bound]) {
        let (scene, wish) = (self.scene, self.scene.wish);
        let is_dead = |it: &&Bound| {
            let copy = scene.copies.get(it.cluster);
            let is_first = it.object["metadata"]["generation"] == 1;
            it.is_new_replacement()
                && is_first
                && copy.is_some_and(|it| wish.is_missing(it.version.image))
        };
        let has_served = scene
            .bindings
            .iter()
            .any(|it| it.is_failed_over() && it.annotation("last-available").is_some());
        let dead = working.iter().copied().find(is_dead).filter(|_| has_served);
        let is_second = scene
            .bindings
            .iter()
            .any(|it| it.stands_in() && it.is_failed_over());
        let situation = is_second.then_some(Situation::ReplacementReplaced);
        self.verdicts
            .require_in(situation, Rule::BrokenVersionCopied, dead.is_none(), || {
                format!(
                    "{:?} has got a version that has never been available",
                    dead.map(|it| it.cluster)
                )
            });
    }

    /// At rest, the replicas that a full cluster can't run are on the others, as far as those have room.
    fn replicas_overflow(&mut self, memory: &Memory) {
        let (scene, wish) = (self.scene, self.scene.wish);
        let is_plain = |it: &Bound| {
            let is_full = matches!(
                scene.failure(it.cluster),
                None | Some(Failure::Full | Failure::Pods)
            );
            let has_latest = scene
                .copies
                .get(it.cluster)
                .is_some_and(|copy| copy.version == wish.version(it.cluster));
            // The hub can't scale a copy before it has a version for it.
            let waits_for_version =
                it.snapshot().is_empty() && memory.availability.rebound().contains(it.cluster);
            is_full
                && !waits_for_version
                && has_latest
                && !scene.is_silent(it.cluster)
                && !it.keeps_version()
                && !it.is_failed_over()
                && scene.fleet.delivery(it.cluster) != Delivery::KubeFleet
        };
        let has_room = |it: &Bound| {
            scene.failure(it.cluster).is_none()
                && !scene.health.has(it.cluster, Trouble::Lost)
                && !scene.health.has(it.cluster, Trouble::Pause)
                && !it.is_leaving()
                && wish.members[it.cluster].max.is_none()
        };
        let is_sound =
            wish.is_divided() && wish.has_class() && wish.image().quality == Quality::Good;
        if is_sound
            && scene.health.failures().next().is_some()
            && scene.bindings.iter().all(is_plain)
            && scene.bindings.iter().any(has_room)
        {
            let serving: u64 = scene.copies.values().map(|it| it.available).sum();
            self.verdicts.require_in(
                Some(Situation::ClusterFull),
                Rule::NoOverflow,
                serving >= wish.total,
                || {
                    format!(
                        "{serving} of {} replicas serve: {}",
                        wish.total,
                        find(&self.placement["status"], "ReplicasDivided")
                    )
                },
            );
        }
    }

    /// If a cluster has been down for long enough and a healthy one is free, a replacement must exist.
    fn is_replaced(&mut self, struck: &[&Bound], working: &[&Bound]) {
        let (scene, wish) = (self.scene, self.scene.wish);
        let is_free = |cluster: &&str| {
            let has_base = !wish.has(Feature::Dependent)
                || view::bindings(scene.fleet, Name::Db.text())
                    .iter()
                    .any(|it| it.cluster == *cluster && it.is_available() && !it.says_it_leaves());
            let has_room = !wish.is_divided() || wish.members[cluster].max != Some(0);
            let has_pods = matches!(
                scene.failure(cluster),
                None | Some(Failure::Full | Failure::Pods)
            );
            view::all_bindings(scene.fleet, wish.name).all(|it| it.cluster != *cluster)
                && !scene.is_silent(cluster)
                && ![Trouble::Lost, Trouble::Cordon, Trouble::Pause]
                    .iter()
                    .any(|it| scene.health.has(cluster, *it))
                && has_base
                && has_room
                && has_pods
        };
        if wish.picks().is_none() || !self.may_move(struck) {
            return;
        }
        if let Some(free) = wish.eligible().into_iter().find(is_free) {
            let is_pull = struck
                .iter()
                .any(|it| scene.fleet.delivery(it.cluster) != Delivery::Push);
            let trying = working
                .iter()
                .filter(|it| !Self::is_full_replacement(it) || wish.has(Feature::Claim))
                .count();
            self.verdicts.require_in(
                is_pull.then_some(Situation::AgentSilent),
                Rule::CandidateOverlooked,
                trying >= wish.copies(),
                || {
                    format!(
                        "{free} is healthy and free, and nothing replaces {}",
                        struck[0].cluster
                    )
                },
            );
        }
    }

    /// Whether a replacement has never run a Pod, and its cluster reports that it has no room.
    fn is_full_replacement(binding: &Bound) -> bool {
        binding.is_new_replacement()
            && find(&binding.object["status"], "WorkloadFailing")["reason"] == "Unschedulable"
    }

    /// What may keep other clusters from doing the work of those that have failed.
    fn obstacle(&self, struck: &[&Bound], working: &[&Bound]) -> Option<Situation> {
        let (scene, wish) = (self.scene, self.scene.wish);
        let max = |it: &&Bound| wish.members[it.cluster].max.filter(|_| wish.is_divided());
        let room: Option<u64> = working.iter().map(max).sum();
        let lacks_room = wish.is_divided() && room.is_some_and(|it| it < wish.total);
        let lacks_nodes = |it: &&Bound| scene.failure(it.cluster) == Some(Failure::Nodes);
        Situation::first([
            (
                Situation::KeptVersionLosesNodes,
                struck
                    .iter()
                    .all(|it| lacks_nodes(it) && it.keeps_version()),
            ),
            (Situation::NodesLost, struck.iter().any(lacks_nodes)),
            (
                Situation::FailoverOfBrokenVersion,
                scene
                    .copies
                    .values()
                    .any(|it| wish.is_missing(it.version.image)),
            ),
            (
                Situation::ReplacementFull,
                working.iter().any(|it| scene.failure(it.cluster).is_some()),
            ),
            (Situation::NoRoomForReplicas, lacks_room),
        ])
    }
}
