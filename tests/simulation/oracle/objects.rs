//! Nothing on a cluster is deleted, recreated or downgraded unless a user asked for it.
//!
//! | an object may go | if |
//! |---|---|
//! | with its app | the app has [a reason](super::departures) to leave that cluster, and its binding is being deleted |
//! | alone | users have deleted it on the hub, and the cluster's binding has a version without it |
//!
//! In both cases, a bound claim goes only if a person has [named it](super::data).

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::Value;
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::text;

use super::conduct::WORKS;
use super::data::NamedData;
use super::departures::{Departures, Reason, may_have_data};
use super::history::{Cluster, Event, RACE};
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::{Content, Offers};
use super::view::{self, Bound, image_of, is_deleted, items, name_of};
use super::{Scene, Sight};
use crate::fleet::{Delivery, HUB};
use crate::script::Feature;

/// The name of somebody else's objects.
pub(crate) const STRANGER: &str = "stranger";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Workload,
    Config,
    /// An object in an envelope.
    Packed,
    Claim,
    Namespace,
}

impl Part {
    const ALL: [Self; 5] = [
        Self::Workload,
        Self::Config,
        Self::Packed,
        Self::Claim,
        Self::Namespace,
    ];

    pub(super) fn find(self, scene: &Scene<'_>, cluster: &str) -> Option<std::sync::Arc<Value>> {
        let (server, app) = (scene.fleet.server(cluster), scene.wish.name);
        let (resource, name) = match self {
            Self::Workload => ("deployments.apps", "app"),
            Self::Config => ("configmaps", "app"),
            Self::Packed => ("configmaps", "packed"),
            Self::Claim => ("persistentvolumeclaims", "app"),
            Self::Namespace => {
                let mut all = server.objects("namespaces").into_iter();
                return all.find(|it| name_of(it) == app);
            }
        };
        view::object(server, resource, app, name)
    }

    /// The tag of its image in a version, or 0 if it has none. None if the version lacks it.
    pub(super) fn within(self, content: &Content) -> Option<u64> {
        match self {
            Self::Workload => content.workload,
            Self::Config => content.config,
            Self::Packed => content.packed,
            Self::Claim => content.has_claim.then_some(0),
            Self::Namespace => Some(0),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Seen {
    pub uid: String,
    pub image: u64,
    pub is_owned: bool,
    /// Whether the hub has forgotten it at some time, or it was there before its placement.
    pub is_released: bool,
    /// Whether it was there while the cluster had KubeFleet's agent, behind which the hub sees nothing.
    pub was_hidden: bool,
    /// Whether it may have what its placement has no record of ([`lacks_record`]).
    is_unrecorded: bool,
    /// Whether a user has accepted the hub's version of its cluster since it was created.
    is_accepted: bool,
    created: Instant,
    /// Since when it is a bound claim.
    pub bound: Option<Instant>,
}

/// Somebody else's object.
struct Stranger {
    uid: String,
    created: Instant,
}

#[derive(Default)]
pub(super) struct Objects {
    pub seen: BTreeMap<(Cluster, Part), Seen>,
    /// What users have deleted on the hub, or had not created yet when they placed the app.
    lacking: BTreeSet<Part>,
    authored: Content,
    strangers: BTreeMap<Cluster, Stranger>,
}

impl Objects {
    pub(super) fn guard(&mut self, member: Cluster, uid: &str) {
        let (uid, created) = (uid.to_owned(), clock::monotonic());
        self.strangers.insert(member, Stranger { uid, created });
    }

    /// Whether an object may stay on a cluster that the app has no binding for. A forgotten cluster has orphans.
    pub(super) fn may_stay(&self, asked: &Departures, cluster: Cluster, part: Part) -> bool {
        let seen = self.seen.get(&(cluster, part));
        asked.is_forgotten(cluster) || seen.is_none_or(|it| it.is_released && !it.is_owned)
    }

    pub(super) fn accept(&mut self, member: Cluster) {
        let own = self.seen.iter_mut().filter(|((of, _), _)| *of == member);
        for (_, it) in own {
            (it.is_accepted, it.is_released) = (true, true);
        }
    }

    pub(super) fn is_accepted(&self, cluster: Cluster) -> bool {
        let config = self.seen.get(&(cluster, Part::Config));
        config.is_some_and(|it| it.is_accepted && !it.is_owned)
    }

    pub(super) fn is_unrecorded(&self, cluster: Cluster, part: Part) -> bool {
        self.seen
            .get(&(cluster, part))
            .is_some_and(|it| it.is_unrecorded)
    }

    /// Since when a cluster has a bound claim, if the hub must know that.
    fn data_since(&self, scene: &Scene<'_>, cluster: Cluster) -> Option<Instant> {
        let bound = self.seen.get(&(cluster, Part::Claim))?.bound?;
        (bound + RACE < scene.health.last_heard(cluster, scene.sent)).then_some(bound)
    }

    /// No move or rebuild takes an app away from its data. No rebuild moves it to a cluster that had nothing.
    pub(super) fn judge_leaving(
        &self,
        scene: &Scene<'_>,
        asked: &Departures,
        binding: &Bound,
        verdicts: &mut Verdicts,
    ) {
        let (cluster, data) = (binding.cluster, self.data_since(scene, binding.cluster));
        let staying = scene.bindings.iter().filter(|it| it.is_selected());
        let ran_before = |cluster: Cluster, part| {
            let seen = self.seen.get(&(cluster, part));
            seen.is_some_and(|it| Some(it.created) < scene.hub.rebuilt)
        };
        let reason = asked.reason(cluster, scene.clear - RACE);
        for (situation, part) in [
            (Situation::SurplusWithData, Part::Claim),
            (Situation::SurplusWithWorkload, Part::Workload),
        ] {
            let occurs = reason == Some(Reason::Surplus)
                && staying.clone().any(|it| ran_before(it.cluster, part));
            verdicts.count(situation, occurs);
        }
        let as_good = staying.filter(|it| {
            ran_before(it.cluster, Part::Workload) || may_have_data(scene, it.cluster)
        });
        let is_needed =
            ran_before(cluster, Part::Workload) && as_good.count() < scene.wish.copies();
        // A claim may bind while its copy waits for the removal.
        let had_data =
            data.is_some() && (binding.is_selected() || ran_before(cluster, Part::Claim));
        let rule = match reason {
            Some(Reason::Moved) if data.is_some() && !scene.has_binding(binding) => {
                Rule::DataAbandoned
            }
            Some(Reason::Surplus) if had_data => Rule::DataAbandoned,
            Some(Reason::Surplus) if is_needed => Rule::UnaskedRemoval,
            _ => return,
        };
        verdicts.require(rule, false, || {
            format!("it leaves {cluster}, which has its workload or its bound claim")
        });
    }

    fn note_wishes(&mut self, scene: &Scene<'_>) {
        let content = scene.authored.content;
        let before = std::mem::replace(&mut self.authored, content);
        for part in Part::ALL.into_iter().filter(|_| scene.sight == Sight::User) {
            let was_there = part.within(&before).is_some();
            let counts = was_there || part != Part::Claim && scene.authored.policy.is_some();
            self.lacking
                .extend((counts && part.within(&content).is_none()).then_some(part));
        }
    }

    /// Returns the workloads that have gone back to an earlier image. The history tells whether they may.
    pub(super) fn judge(
        &mut self,
        scene: &Scene<'_>,
        asked: &Departures,
        named: &NamedData,
        offers: &Offers,
        verdicts: &mut Verdicts,
    ) -> Vec<Event> {
        self.note_wishes(scene);
        let (found, mut events) = (self.on_clusters(scene, asked), Vec::new());
        for (place @ (cluster, part), old) in &self.seen {
            let offers = offers.of(cluster).iter().map(|it| part.within(it));
            let is_offered = |image| offers.clone().any(|it| it == image);
            let holds_data = matches!(part, Part::Claim | Part::Namespace)
                && self.data_since(scene, cluster).is_some();
            let what = match found.get(place) {
                _ if scene.sight == Sight::Edit(cluster) => continue,
                Some(new) if new.uid == old.uid && new.image >= old.image => continue,
                Some(new) if new.uid == old.uid && *part == Part::Workload => {
                    let (from, to) = (old.image, new.image);
                    events.push(Event::WentBack { cluster, from, to });
                    continue;
                }
                Some(new) if new.uid == old.uid && is_offered(Some(new.image)) => continue,
                Some(new) if new.uid == old.uid => {
                    format!("goes back from {} to {}", old.image, new.image)
                }
                _ if holds_data && !named.may_go(scene, cluster) => "is deleted unnamed".to_owned(),
                _ if self.lacking.contains(part) && is_offered(None) => {
                    verdicts.count(Situation::ObjectPruned, true);
                    continue;
                }
                _ if asked.removal(scene, cluster).is_some() => {
                    let situation = match asked.removal(scene, cluster) {
                        Some(Reason::Removed) => Situation::DataRemoved,
                        Some(Reason::Purged) => Situation::DataPurged,
                        Some(Reason::Evicted) => Situation::DataEvicted,
                        _ => Situation::DataDisposedOf,
                    };
                    verdicts.count(situation, holds_data);
                    continue;
                }
                Some(_) => "is made anew".to_owned(),
                None => "is deleted".to_owned(),
            };
            let rule = match old.bound {
                Some(_) => Rule::DataLost,
                None => Rule::ObjectLost,
            };
            let is_half = is_offered(None) && is_rolled_back_after_rebuild(scene, cluster);
            let situation = is_half.then_some(Situation::RolledBackAfterRebuild);
            verdicts.require_in(situation, rule, false, || {
                format!("its {part:?} on {cluster} {what}")
            });
        }
        self.seen = found;
        self.judge_strangers(scene, verdicts);
        events
    }

    /// The hub may have found a Namespace empty just before somebody wrote to it. KubeFleet's agent doesn't look.
    fn judge_strangers(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        self.strangers.retain(|cluster, stranger| {
            let server = scene.fleet.server(cluster);
            let found = view::object(server, "configmaps", scene.wish.name, STRANGER);
            let found = found.filter(|it| it["metadata"]["uid"] == *stranger.uid);
            let is_unseen = stranger.created + RACE > scene.health.last_heard(cluster, scene.sent)
                || scene.fleet.delivery(cluster) == Delivery::KubeFleet;
            let has_namespace = self.seen.contains_key(&(*cluster, Part::Namespace));
            if is_unseen && !has_namespace || found.is_none() && scene.sight == Sight::Edit(cluster)
            {
                return false;
            }
            let is_intact = found.is_some_and(|it| it["metadata"]["ownerReferences"].is_null());
            verdicts.require(Rule::StrangerTouched, is_intact, || {
                format!("somebody else's object on {cluster} is changed or gone")
            });
            true
        });
    }

    fn on_clusters(
        &self,
        scene: &Scene<'_>,
        asked: &Departures,
    ) -> BTreeMap<(Cluster, Part), Seen> {
        let mut found = BTreeMap::new();
        let is_drawn = |part: &Part| match part {
            Part::Packed => scene.wish.has(Feature::Envelope),
            Part::Claim => scene.wish.has(Feature::Claim),
            _ => true,
        };
        for cluster in scene.wish.members.keys() {
            for part in Part::ALL.into_iter().filter(is_drawn) {
                let Some(object) = part.find(scene, cluster).filter(|it| !is_deleted(it)) else {
                    continue;
                };
                let uid = text(&object, "/metadata/uid").to_owned();
                let old = self.seen.get(&(*cluster, part)).filter(|it| it.uid == uid);
                let is_owned = view::is_placed(&object);
                let bound = old.and_then(|it| it.bound).unwrap_or_else(clock::monotonic);
                let is_forgotten = asked.is_forgotten(cluster);
                let seen = Seen {
                    image: image_of(&object),
                    is_owned,
                    is_accepted: old.is_some_and(|it| it.is_accepted),
                    created: old.map_or_else(clock::monotonic, |it| it.created),
                    is_released: is_forgotten || old.map_or(!is_owned, |it| it.is_released),
                    was_hidden: scene.fleet.delivery(cluster) == Delivery::KubeFleet
                        || old.is_some_and(|it| it.was_hidden),
                    is_unrecorded: lacks_record(scene, cluster, &object, part)
                        || old.is_some_and(|it| it.is_unrecorded)
                            && !is_recorded_again(scene, cluster, &object, part),
                    bound: (object["status"]["phase"] == "Bound").then_some(bound),
                    uid,
                };
                found.insert((*cluster, part), seen);
            }
        }
        found
    }
}

/// Whether a rollback has given a cluster a snapshot from the time when users refilled a rebuilt hub.
fn is_rolled_back_after_rebuild(scene: &Scene<'_>, cluster: Cluster) -> bool {
    let snapshot = scene
        .binding(cluster)
        .filter(|it| view::is_rolled_back(scene.fleet, it))
        .and_then(|it| view::snapshot_of(scene.fleet, it));
    let made = snapshot.and_then(|it| {
        it["metadata"]["creationTimestamp"]
            .as_str()?
            .parse::<Timestamp>()
            .ok()
    });
    made.zip(scene.hub.refilled)
        .is_some_and(|(made, refilled)| made <= refilled + RACE)
}

/// Whether a placement meets an object that its predecessor has released, and that is not its own. KubeFleet's agent
/// also forgets whole objects with the status of their Work, and the hub can't see its cluster.
fn lacks_record(scene: &Scene<'_>, cluster: Cluster, object: &Value, part: Part) -> bool {
    let hub = scene.fleet.server(HUB);
    if scene.fleet.delivery(cluster) == Delivery::KubeFleet {
        let namespace = format!("fleet-member-{cluster}");
        let is_reported = |work: &Value| {
            work["metadata"]["namespace"] == namespace
                && name_of(work).starts_with(scene.wish.name)
                && name_of(work).ends_with("-work")
                && work["status"]["manifestConditions"].is_array()
        };
        return part == Part::Config && !hub.objects(WORKS).iter().any(|it| is_reported(it));
    }
    let record = object["metadata"]["annotations"]["windlass.dev/released"].as_str();
    record.is_some_and(|record| {
        view::placement(hub, scene.wish.name)
            .is_some_and(|it| !record.contains(text(&it, "/metadata/uid")))
            && scene.binding(cluster).is_some_and(|binding| {
                let Some(wanted) = view::snapshot_of(scene.fleet, binding) else {
                    return false;
                };
                let is_adopted = part == Part::Config
                    && object["metadata"]["labels"]["windlass.dev/released-by"].is_null();
                is_adopted || !precedes(scene, record, &wanted)
            })
    })
}

/// Whether the placement has the complete version of a release record, in a superseded snapshot up to `wanted`.
fn precedes(scene: &Scene<'_>, record: &str, wanted: &Value) -> bool {
    let record: Value = serde_json::from_str(record).unwrap_or_default();
    let [digest, _, _, hash, ..] = Vec::from_iter(text(&record, "/version").split('/'))[..] else {
        return false;
    };
    let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
    let index = wanted["metadata"]["labels"]["kubernetes-fleet.io/resource-index"].as_str();
    let index: u64 = index.and_then(|it| it.parse().ok()).unwrap_or_default();
    let has_next =
        view::snapshot_at(&snapshots, scene.wish.name, &(index + 1).to_string()).is_some();
    !digest.is_empty()
        && (0..index + u64::from(has_next))
            .filter_map(|it| view::snapshot_at(&snapshots, scene.wish.name, &it.to_string()))
            .any(|it| view::hash_of(it).is_some_and(|it| it.starts_with(hash)))
}

/// Whether an inventory lists the ConfigMap again, or the workload has no field that a version may drop.
fn is_recorded_again(scene: &Scene<'_>, cluster: Cluster, object: &Value, part: Part) -> bool {
    if part != Part::Config {
        return object["spec"]["template"]["metadata"]["labels"]["tuned"].is_null();
    }
    view::applied_works(scene.fleet.server(cluster), scene.wish.name).any(|work| {
        items(&work["status"]["appliedResources"])
            .any(|it| it["uid"] == object["metadata"]["uid"] && it["origin"] != "Adopted")
    })
}
