//! No data goes unless a person names it. Named data does go, removals finish, and a cluster's status says what is left.
//!
//! | a person names the data on | with |
//! |---|---|
//! | all clusters | `disposable-data` on the placement |
//! | all clusters | `delete-data` on the deleted placement |
//! | one cluster | `delete-data` on an eviction or on a MemberCluster that is purged, or `windlass orphans delete` |
//!
//! A request lasts while the removal that it has caused is under way.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::text;

use super::conduct::{WORKS, objects_in};
use super::departures::{Departures, Reason, is_purged, open_evictions};
use super::health::Trouble;
use super::history::{Cluster, RACE};
use super::objects::{Objects, Part};
use super::terms::Terms;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, is_deleted, items, name_of};
use super::{Scene, Sight};
use crate::fleet::{Delivery, Fleet, HUB};
use crate::script::Feature;

pub(crate) const DISPOSABLE_DATA: &str = "windlass.dev/disposable-data";
pub(crate) const DELETE_DATA: &str = "windlass.dev/delete-data";

/// A request to delete the data on a cluster, with the removal that it is for, if it is for just one.
type Request = (Cluster, Option<Reason>);

#[derive(Default)]
pub(super) struct NamedData {
    requests: Terms<Request>,
    /// The requests at the time of the last backup.
    saved: Vec<Request>,
    /// Since when the placement has been disposable.
    disposable: Option<Instant>,
    /// Whether each removal that is under way must delete its claim.
    removals: BTreeMap<Cluster, bool>,
    /// The UIDs of the claims that an ended removal had to delete.
    doomed: BTreeMap<Cluster, String>,
}

fn names(request: &Value, subject: &Value) -> bool {
    let uid = &request["metadata"]["annotations"][DELETE_DATA];
    uid.is_string() && *uid == subject["metadata"]["uid"]
}

/// The claims that a cluster's status names as left, each as `NAMESPACE/NAME`.
pub(crate) fn reported_claims(fleet: &Fleet, member: &str) -> BTreeSet<String> {
    let cluster = view::member_cluster(fleet.server(HUB), member).unwrap_or_default();
    let objects = items(&cluster["status"]["leftData"]).flat_map(|it| items(&it["objects"]));
    let claims = objects.filter_map(|it| it.as_str()?.strip_prefix("PersistentVolumeClaim "));
    claims.map(str::to_owned).collect()
}

/// Whether a claim is on a cluster without its app. KubeFleet's agent never takes its owner reference off.
pub(super) fn is_left(fleet: &Fleet, member: &str, claim: &Value) -> bool {
    if fleet.delivery(member) != Delivery::KubeFleet {
        return !view::is_placed(claim);
    }
    let mut works = fleet.server(HUB).objects(WORKS);
    works.retain(|it| it["metadata"]["namespace"] == format!("fleet-member-{member}"));
    !works.iter().flat_map(|it| objects_in(it)).any(|it| {
        let packed = it["data"].as_object().into_iter().flatten();
        packed.map(|(_, it)| it).chain([&it]).any(|it| {
            it["kind"] == claim["kind"]
                && it["metadata"]["namespace"] == claim["metadata"]["namespace"]
        })
    })
}

/// Whether the hub can finish a removal on a cluster, and knows what is there.
fn is_in_reach(scene: &Scene<'_>, cluster: Cluster) -> bool {
    !scene.is_silent(cluster)
        && [Trouble::Pause, Trouble::Lost]
            .into_iter()
            .all(|it| !scene.health.has(cluster, it))
}

impl NamedData {
    pub(super) fn back_up(&mut self) {
        self.saved = self.requests.since(clock::monotonic() - RACE).collect();
    }

    /// Whether the hub may believe that the data on a cluster is named.
    pub(super) fn may_go(&self, scene: &Scene<'_>, cluster: Cluster) -> bool {
        let since = scene.health.last_heard(cluster, scene.sent) - RACE;
        self.requests.since(since).any(|it| it.0 == cluster)
    }

    /// Reads what users have written.
    pub(super) fn look(&mut self, scene: &Scene<'_>, asked: &Departures, objects: &Objects) {
        let (hub, app) = (scene.fleet.server(HUB), scene.wish.name);
        let placement = view::placement(hub, app).unwrap_or_default();
        let is_disposable = placement["metadata"]["annotations"][DISPOSABLE_DATA] == "true";
        self.disposable = is_disposable.then(|| self.disposable.unwrap_or_else(clock::monotonic));
        let (evictions, mut requests) = (open_evictions(scene), Vec::new());
        for cluster in scene.wish.members.keys() {
            let member = view::member_cluster(hub, cluster).unwrap_or_default();
            let mut own = evictions
                .iter()
                .filter(|it| it["spec"]["clusterName"] == *cluster);
            let all = [
                (None, asked.purged == Some(cluster)),
                (None, is_disposable && !is_deleted(&placement)),
                (Some(Reason::Evicted), own.any(|it| names(it, &placement))),
                (
                    Some(Reason::Purged),
                    is_purged(&member) && names(&member, &member),
                ),
                (
                    Some(Reason::Removed),
                    is_deleted(&placement) && (is_disposable || names(&placement, &placement)),
                ),
            ];
            requests.extend(all.iter().filter(|it| it.1).map(|it| (*cluster, it.0)));
        }
        if scene.sight == Sight::Backup {
            requests.extend(&self.saved);
        }
        let unbound = view::being_unbound(scene.fleet, app);
        let is_under_way = |(cluster, reason): &Request| {
            reason.is_some()
                && (unbound.contains(cluster)
                    || scene.binding(cluster).is_some_and(|it| !it.is_selected()))
        };
        requests.extend(self.requests.since(scene.clear - RACE).filter(is_under_way));
        self.requests.update(requests);
        self.follow_removals(scene, asked, objects, &unbound);
    }

    /// Whether every cause that the hub may see for a removal names the data.
    fn is_certain(&self, scene: &Scene<'_>, asked: &Departures, cluster: Cluster) -> bool {
        let since = scene.clear - RACE;
        let has_cause = |it| asked.has(cluster, it, since);
        let is_named = |it| self.requests.has((cluster, Some(it)), scene.sent);
        let requested = [Reason::Evicted, Reason::Purged, Reason::Removed];
        let mut causes = [Reason::Moved, Reason::Surplus, Reason::Deselected]
            .into_iter()
            .chain(requested)
            .filter(|it| has_cause(*it))
            .peekable();
        let is_leaving = scene.health.has_had(cluster, Trouble::Absence, since);
        causes.peek().is_some()
            && (self.disposable.is_some_and(|at| at < since) || causes.all(is_named))
            && (!is_leaving || has_cause(Reason::Purged))
            && !asked.was_unbound(cluster, since)
    }

    fn follow_removals(
        &mut self,
        scene: &Scene<'_>,
        asked: &Departures,
        objects: &Objects,
        unbound: &[Cluster],
    ) {
        for cluster in scene.wish.members.keys() {
            let claim = objects.seen.get(&(*cluster, Part::Claim));
            if scene.sight == Sight::Backup
                || scene.sight == Sight::Edit(cluster)
                || scene.binding(cluster).is_some()
            {
                self.removals.remove(cluster);
                self.doomed.remove(cluster);
            } else if unbound.contains(cluster) {
                // What the app has adopted, or has left before, is not for this removal to delete.
                let is_own = claim.is_some_and(|it| it.is_owned && !it.is_released)
                    && objects.seen.contains_key(&(*cluster, Part::Workload));
                let is_certain = self.is_certain(scene, asked, cluster)
                    && (scene.failure(cluster).is_none()
                        || !scene.health.has(cluster, Trouble::Absence));
                *self.removals.entry(cluster).or_insert(is_own) &= is_certain;
            } else if self.removals.remove(cluster) == Some(true) {
                self.doomed
                    .extend(claim.map(|it| (*cluster, it.uid.clone())));
            }
        }
    }

    /// `needed` are the clusters on which another app may hold up a removal.
    pub(super) fn judge_rest(
        &self,
        scene: &Scene<'_>,
        asked: &Departures,
        objects: &Objects,
        needed: &[Cluster],
        verdicts: &mut Verdicts,
    ) {
        judge_removals(scene, needed, verdicts);
        for cluster in scene.wish.members.keys() {
            let seen = objects.seen.get(&(*cluster, Part::Claim));
            let is_spared = seen.is_some_and(|it| self.doomed.get(cluster) == Some(&it.uid));
            let has_stopped = scene.failure(cluster).is_some();
            verdicts.require(Rule::NamedDataStays, !is_spared || has_stopped, || {
                format!("its claim is still on {cluster}, although a user has named it")
            });
            // The hub can't see what somebody does behind KubeFleet's agent.
            let is_hidden =
                scene.fleet.delivery(cluster) == Delivery::KubeFleet && asked.is_forgotten(cluster);
            if scene.wish.has(Feature::Claim) && is_in_reach(scene, cluster) && !is_hidden {
                judge_report(
                    scene,
                    cluster,
                    seen.is_some_and(|it| it.is_released),
                    verdicts,
                );
            }
        }
    }
}

/// Only a dependent app holds up a removal, or somebody's object in the Namespace of a placement that remains. A deleted
/// placement doesn't wait for a cluster that is known to be unreachable.
fn judge_removals(scene: &Scene<'_>, needed: &[Cluster], verdicts: &mut Verdicts) {
    let (fleet, app) = (scene.fleet, scene.wish.name);
    let placement = view::placement(fleet.server(HUB), app);
    let remains = placement.as_ref().is_some_and(|it| !is_deleted(it));
    let is_inhabited = |cluster: Cluster| {
        let all = fleet.server(cluster).objects("configmaps");
        all.iter().any(|it| {
            it["metadata"]["namespace"] == app
                && name_of(it) != "kube-root-ca.crt"
                && !view::is_placed(it)
        })
    };
    let status = || {
        placement
            .as_ref()
            .map(|it| it["status"]["conditions"].to_string())
    };
    for cluster in view::being_unbound(fleet, app) {
        let may_wait = !is_in_reach(scene, cluster)
            || needed.contains(&cluster)
            || remains && is_inhabited(cluster);
        verdicts.require(Rule::RemovalHangs, may_wait, || {
            format!("its removal from {cluster} does not end: {:?}", status())
        });
    }
    let is_given_up = |it: Cluster| {
        let known = scene.health.known_unreachable(fleet, it);
        known.is_some_and(|at| at <= scene.sent)
    };
    if !remains && view::all_bindings(fleet, app).all(|it| is_given_up(it.cluster)) {
        let has_binding = view::all_bindings(fleet, app).next().is_some();
        verdicts.require_in(
            has_binding.then_some(Situation::RemovedBesideOfflineCluster),
            Rule::RemovalHangs,
            placement.is_none() || scene.is_silent(HUB),
            || format!("its deleted placement does not go: {:?}", status()),
        );
    }
}

/// A claim that the hub has only forgotten is an orphan, unless a list of left objects has it.
fn judge_report(scene: &Scene<'_>, cluster: Cluster, is_released: bool, verdicts: &mut Verdicts) {
    let (fleet, app) = (scene.fleet, scene.wish.name);
    let claim = Part::Claim.find(scene, cluster).filter(|it| {
        !is_deleted(it) && it["status"]["phase"] == "Bound" && is_left(fleet, cluster, it)
    });
    let is_listed = claim.as_ref().is_some_and(|claim| {
        let lists = view::applied_works(fleet.server(cluster), app);
        lists.filter(|it| name_of(it).ends_with(".left")).any(|it| {
            items(&it["status"]["appliedResources"])
                .any(|it| it["uid"] == text(claim, "/metadata/uid"))
        })
    });
    let is_reported = reported_claims(fleet, cluster).contains(&format!("{app}/app"));
    let holds = match (&claim, is_reported) {
        (None, _) => !is_reported,
        (Some(_), true) => true,
        (Some(_), false) => is_released && !is_listed,
    };
    verdicts.count(Situation::DataLeft, is_reported);
    verdicts.count(
        Situation::LeftAfterRestore,
        is_reported && scene.hub.restored.is_some(),
    );
    verdicts.require(Rule::WrongLeftData, holds, || match is_reported {
        true => format!("the status of {cluster} names a claim that is not left"),
        false => format!("the status of {cluster} doesn't name the claim that is left"),
    });
}
