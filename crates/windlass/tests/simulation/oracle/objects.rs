//! Nothing on a cluster is deleted, recreated or downgraded unless a user asked for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use windlass_cluster::clock::{self, Instant};
use windlass_sim::text;

use super::history::Cluster;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, image_of, is_deleted};
use super::{Licence, Scene};
use crate::fleet::HUB;
use crate::script::{Feature, OnExceeded};

/// The name of somebody else's objects.
pub const STRANGER: &str = "stranger";
/// The hub has acted on a user's step after this time, if the placement is ready.
const ACTED: Duration = Duration::from_secs(150);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Workload,
    Config,
    /// An object in an envelope.
    Packed,
    Claim,
}

impl Part {
    const ALL: [Self; 4] = [Self::Workload, Self::Config, Self::Packed, Self::Claim];

    /// The resource and the name.
    const fn address(self) -> (&'static str, &'static str) {
        match self {
            Self::Workload => ("deployments.apps", "app"),
            Self::Config => ("configmaps", "app"),
            Self::Packed => ("configmaps", "packed"),
            Self::Claim => ("persistentvolumeclaims", "app"),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Seen {
    uid: String,
    pub image: u64,
}

#[derive(Default)]
pub struct Objects {
    pub seen: BTreeMap<(Cluster, Part), Seen>,
    /// The steps of users that may remove the app from a cluster, until it is ready again.
    removals: Vec<(Licence, Instant)>,
    is_rebalanced: bool,
    may_go_back: bool,
    may_lose_config: bool,
    /// The clusters whose work others have done, or that have done the work of others.
    moved: BTreeSet<String>,
    /// What may mislead the hub about a cluster since a restore, until the app is ready again.
    hazards: BTreeMap<Cluster, (Situation, Instant)>,
    /// The UIDs of somebody else's objects.
    strangers: BTreeMap<Cluster, String>,
}

impl Objects {
    pub fn allow(&mut self, licence: Licence) {
        match licence {
            Licence::Rebalance => self.is_rebalanced = true,
            Licence::GoBack => self.may_go_back = true,
            Licence::Interrupt => {}
            _ => self.removals.push((licence, clock::monotonic())),
        }
    }

    pub fn note_hazard(&mut self, member: Cluster, situation: Situation) {
        self.hazards.insert(member, (situation, clock::monotonic()));
    }

    pub fn hazard(&self, cluster: &str) -> Option<Situation> {
        self.hazards.get(cluster).map(|(it, _)| *it)
    }

    pub fn guard(&mut self, member: Cluster, uid: Option<&str>) {
        match uid {
            Some(uid) => self.strangers.insert(member, uid.to_owned()),
            None => self.strangers.remove(member),
        };
    }

    pub const fn is_rebalanced(&self) -> bool {
        self.is_rebalanced
    }

    /// The steps of users that may remove the app from this cluster.
    pub fn licences(&self, cluster: &str) -> impl Iterator<Item = Licence> {
        let all = self.removals.iter().map(|(licence, _)| *licence);
        all.filter(move |licence| match licence {
            Licence::Remove(Some(of)) | Licence::Evict(of) => *of == cluster,
            _ => true,
        })
    }

    /// Whether a cluster has failed over, or has replaced another one.
    pub fn has_moved(&self, cluster: &str) -> bool {
        self.moved.contains(cluster)
    }

    pub fn is_dismissed(&self, cluster: &str) -> bool {
        self.licences(cluster).next().is_some()
    }

    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        let moved = scene
            .bindings
            .iter()
            .filter(|it| it.is_failed_over() || it.stands_in());
        self.moved.extend(moved.map(|it| it.cluster.clone()));
        self.may_lose_config |= !scene.wish.has_config;
        let found = on_clusters(scene);
        for (place @ (cluster, part), old) in &self.seen {
            let what = match found.get(place) {
                Some(new) if new.uid == old.uid && new.image >= old.image => continue,
                Some(new) if new.uid == old.uid && self.may_go_back(scene, cluster) => continue,
                Some(new) if new.uid == old.uid => {
                    format!("goes back from {} to {}", old.image, new.image)
                }
                _ if self.may_go(scene, cluster, *part) => continue,
                Some(_) => "is made anew".to_owned(),
                None => "is deleted".to_owned(),
            };
            let situation = self.hazard(cluster);
            verdicts.require_in(situation, Rule::ObjectLost, false, || {
                format!("its {part:?} on {cluster} {what}")
            });
        }
        self.seen = found;
        for (cluster, uid) in &self.strangers {
            let found = view::object(
                scene.fleet.server(cluster),
                "configmaps",
                scene.wish.name,
                STRANGER,
            );
            let is_intact = found.is_some_and(|it| {
                it["metadata"]["uid"] == *uid && it["metadata"]["ownerReferences"].is_null()
            });
            verdicts.require(Rule::StrangerTouched, is_intact, || {
                format!("somebody else's object on {cluster} is changed or gone")
            });
        }
        let may_expire = !self.removals.is_empty() || !self.hazards.is_empty();
        if may_expire && self.is_only_where_bound(scene) && is_whole(scene) {
            self.removals.retain(|(_, at)| at.elapsed() < ACTED);
            self.hazards.retain(|_, (_, at)| at.elapsed() < ACTED);
        }
    }

    fn is_only_where_bound(&self, scene: &Scene<'_>) -> bool {
        let mut clusters = self.seen.keys().map(|(cluster, _)| scene.binding(cluster));
        clusters.all(|it| it.is_some_and(|it| !it.is_leaving()))
    }

    fn may_go_back(&self, scene: &Scene<'_>, cluster: &str) -> bool {
        self.may_go_back
            || self.is_dismissed(cluster)
            || self.moved.contains(cluster)
            || scene.wish.app.on_exceeded == Some(OnExceeded::Rollback)
    }

    /// A move never removes a copy with a claim. `availability` judges the other moves.
    fn may_go(&self, scene: &Scene<'_>, cluster: &str, part: Part) -> bool {
        let moves = self.is_rebalanced || self.moved.contains(cluster);
        self.is_dismissed(cluster)
            || part == Part::Config && self.may_lose_config
            || moves && !scene.wish.has(Feature::Claim)
    }
}

fn on_clusters(scene: &Scene<'_>) -> BTreeMap<(Cluster, Part), Seen> {
    let mut found = BTreeMap::new();
    for cluster in scene.wish.members.keys() {
        for part in Part::ALL {
            let (resource, name) = part.address();
            let object = view::object(scene.fleet.server(cluster), resource, scene.wish.name, name);
            if let Some(object) = object.filter(|it| !is_deleted(it)) {
                let (uid, image) = (text(&object, "/metadata/uid").to_owned(), image_of(&object));
                found.insert((*cluster, part), Seen { uid, image });
            }
        }
    }
    found
}

/// Whether the app is ready, and no eviction waits.
fn is_whole(scene: &Scene<'_>) -> bool {
    let (hub, app) = (scene.fleet.server(HUB), scene.wish.name);
    let evictions = hub.objects("clusterresourceplacementevictions.placement.kubernetes-fleet.io");
    let waits = |it: &serde_json::Value| {
        it["spec"]["placementName"] == app
            && view::condition(&it["status"], "Valid") != "False"
            && view::condition(&it["status"], "Executed") != "True"
    };
    scene.wish.is_placed
        && view::placement(hub, app).is_some_and(|it| view::is_ready(&it))
        && !evictions.iter().any(|it| waits(it))
}
