//! `Ready` means that every selected cluster answers, and runs what users have applied.
//!
//! `wait` and GitOps tools act when it turns True, so that write is judged with no more than the usual races. While it
//! stays True, the hub has a few seconds to notice a change.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::text;

use super::authored::Authored;
use super::health::Trouble;
use super::history::{Cluster, RACE};
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::serial_of;
use super::view::{self, image_of, items};
use super::{Scene, Sight};
use crate::fleet::{Delivery, HUB};
use crate::wish::Version;

/// After this time, a status shows a change. The hub collects changes, and waits a little for an agent's answer.
pub(super) const NOTICED: Duration = Duration::from_secs(15);
/// KubeFleet's agent looks at an available Work again after this time.
pub(super) const POLL: Duration = Duration::from_secs(22);

/// What a cluster has while its Pods are ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Running {
    version: Version,
    config: Option<u64>,
    secret: Option<u64>,
}

#[derive(Default)]
pub(super) struct Readiness {
    /// The UID and the generation of the placement, if it was `Ready` at the last look.
    ready: Option<String>,
    /// What users have applied, each until when, latest last.
    authored: Vec<(Authored, Option<Instant>)>,
    /// What has run on each cluster, and when it was last seen.
    ran: BTreeMap<Cluster, Vec<(Running, Instant)>>,
}

/// How long a cluster's report may lag, beyond the races.
pub(super) fn report_lag(scene: &Scene<'_>, cluster: &str) -> Duration {
    match scene.fleet.delivery(cluster) {
        Delivery::KubeFleet => POLL,
        _ => RACE,
    }
}

impl Readiness {
    fn note(&mut self, scene: &Scene<'_>) {
        let (now, app) = (clock::monotonic(), scene.wish.name);
        if self
            .authored
            .last()
            .is_none_or(|(it, _)| it != scene.authored)
        {
            if let Some((_, until)) = self.authored.last_mut() {
                *until = Some(now);
            }
            self.authored.push((scene.authored.clone(), None));
        }
        for (cluster, copy) in scene.copies {
            // Without its class, the hub has no health rule.
            if !(copy.is_ready || copy.runs && !scene.wish.has_class()) {
                continue;
            }
            let object = |resource| view::object(scene.fleet.server(cluster), resource, app, "app");
            let running = Running {
                version: copy.version,
                config: object("configmaps").map(|it| image_of(&it)),
                secret: object("secrets").and_then(|it| serial_of(&it)),
            };
            let ran = self.ran.entry(cluster).or_default();
            ran.retain(|(it, _)| *it != running);
            ran.push((running, now));
        }
    }

    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        self.note(scene);
        let placement = view::placement(scene.fleet.server(HUB), scene.wish.name);
        let placement = placement.filter(|it| view::is_ready(it) && !view::is_deleted(it));
        let key =
            |it: &Value| format!("{} {}", it["metadata"]["uid"], it["metadata"]["generation"]);
        let before = std::mem::replace(&mut self.ready, placement.as_deref().map(key));
        let Some(placement) = placement else {
            return;
        };
        let turns = before != self.ready && scene.sight != Sight::Backup;
        if !turns && scene.is_silent(HUB) {
            return;
        }
        let entries = items(&placement["status"]["placementStatuses"]);
        let clusters = entries.filter_map(|it| scene.fleet.member(text(it, "/clusterName")));
        let clusters = Vec::from_iter(clusters);
        verdicts.count(Situation::TurnedReady, turns);
        let grace = if turns { Duration::ZERO } else { NOTICED };
        for cluster in &clusters {
            let known = scene.health.known_unreachable(scene.fleet, cluster);
            verdicts.require(
                Rule::FalseReady,
                known.is_none_or(|at| scene.sent < at + grace),
                || format!("it is Ready, and {cluster} doesn't answer"),
            );
            if turns || !scene.is_silent(cluster) {
                self.runs_latest(scene, cluster, grace, verdicts);
            }
        }
        if turns {
            is_complete(scene, &clusters, verdicts);
        }
    }

    fn runs_latest(
        &self,
        scene: &Scene<'_>,
        cluster: Cluster,
        grace: Duration,
        verdicts: &mut Verdicts,
    ) {
        let seen = scene.clear - RACE - grace;
        let heard = scene.health.last_heard(cluster, scene.sent) - report_lag(scene, cluster);
        let is_restored = scene.hub.restored.is_some_and(|at| at >= heard);
        // A fault delays the report that replaces the one from the backup.
        let is_delayed = is_restored
            && scene.fleet.delivery(cluster) != Delivery::Push
            && scene.health.has_had(cluster, Trouble::Fault, heard);
        let backup = scene.hub.restored_from.filter(|_| is_delayed);
        let heard = backup.map_or(heard, |at| heard.min(at));
        let ran = self.ran.get(cluster).into_iter().flatten();
        let ran = ran.filter(|(_, last)| *last + RACE + grace >= heard);
        let has_run = |it: &Authored| {
            let Some(version) = it.version(scene.wish, cluster) else {
                return true;
            };
            // `status` judges whether what a version lacks is gone.
            let fits = |wanted: Option<u64>, there| wanted.is_none() || wanted == there;
            ran.clone().any(|(ran, _)| {
                ran.version == version
                    && fits(it.content.config, ran.config)
                    && fits(it.content.secret, ran.secret)
            })
        };
        let mut authored = self.authored.iter();
        let is_right =
            authored.any(|(it, until)| until.is_none_or(|until| until >= seen) && has_run(it));
        if is_restored && scene.health.is_unreachable(scene.fleet, cluster) {
            // Until the threshold is over, the hub has nothing but the report from the backup.
            return;
        }
        let situation = is_restored.then_some(Situation::ReadyAfterRestore);
        verdicts.require_in(situation, Rule::FalseReady, is_right, || {
            let (there, wanted) = (scene.copies.get(cluster), scene.authored);
            format!("it is Ready, and {cluster} has {there:?} instead of {wanted:?}")
        });
    }
}

/// The status has the clusters that the policy asks for. PickAll may leave out one that has some trouble.
fn is_complete(scene: &Scene<'_>, clusters: &[Cluster], verdicts: &mut Verdicts) {
    let Some(policy) = &scene.authored.policy else {
        return;
    };
    let is_owed = |it: &&Cluster| scene.health.is_calm(it, scene.sent) && !scene.is_silent(it);
    let is_allowed = |it: &&Cluster| policy.eligible.contains(it);
    let is_complete = match policy.picks_all() {
        true => policy
            .eligible
            .iter()
            .filter(is_owed)
            .all(|it| clusters.contains(it)),
        false => clusters.iter().filter(is_allowed).count() >= policy.best().len(),
    };
    let text = || format!("it is Ready on {clusters:?}, with {policy:?}");
    verdicts.require(Rule::FalseReady, is_complete, text);
    let is_kept = |it: &Cluster| {
        !policy.eligible.contains(it) && scene.binding(it).is_some_and(view::Bound::is_selected)
    };
    verdicts.require(Rule::FalseReady, !clusters.iter().any(is_kept), text);
}
