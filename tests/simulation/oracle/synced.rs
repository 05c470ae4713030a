//! No sync of a GitOps tool loses data. These rules read no binding, and none of the hub's marks.
//!
//! | on a cluster | may go |
//! |---|---|
//! | an object with a keep mark | never |
//! | any other | when a person deletes the orphans there |
//! | the workload or the bound claim of a protected placement | for no other cause |
//! | another bound claim | like the rest, but only if the app is disposable |
//! | the rest | if the tool has pruned it, or the last placement |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::{Server, text};

use super::data::{is_left, reported_claims};
use super::history::{Cluster, RACE};
use super::ready::NOTICED;
use super::takeovers::ForeignObjects;
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::Content;
use super::view::{self, image_of, is_deleted, items, name_of};
use super::{Look, Sight};
use crate::fleet::{Delivery, Fleet, HUB};
use crate::script::synced::{Habit, SHOP, SyncedApp};

pub(crate) const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
pub(crate) const FLUX_NAME: &str = "kustomize.toolkit.fluxcd.io/name";
pub(crate) const FLUX_NAMESPACE: &str = "kustomize.toolkit.fluxcd.io/namespace";
/// The tools' own objects. The members lack Flux's kinds, so those would keep the placement from becoming `Ready`.
const OWN_OBJECTS: [[&str; 2]; 3] = [
    ["secrets", "git-auth"],
    ["secrets", "sops-age"],
    ["jobs.batch", "migrate"],
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Piece {
    Workload,
    Config,
    Claim,
    Kept,
}

impl Piece {
    const ALL: [Self; 4] = [Self::Workload, Self::Config, Self::Claim, Self::Kept];

    /// Its resource, kind and name.
    const fn names(self) -> [&'static str; 3] {
        match self {
            Self::Workload => ["deployments.apps", "Deployment", "app"],
            Self::Config => ["configmaps", "ConfigMap", "app"],
            Self::Claim => ["persistentvolumeclaims", "PersistentVolumeClaim", "app"],
            Self::Kept => ["configmaps", "ConfigMap", "kept"],
        }
    }

    fn on(self, server: &Server) -> Option<Arc<Value>> {
        let [resource, _, name] = self.names();
        view::object(server, resource, SHOP, name).filter(|it| !is_deleted(it))
    }

    /// Its revision on the hub, as a plain object or in an envelope.
    fn authored(self, hub: &Server) -> Option<u64> {
        let [_, kind, name] = self.names();
        let envelopes = of_shop(hub, "resourceenvelopes");
        let packed = envelopes.iter().filter_map(|it| it["data"].as_object());
        let packed = packed
            .flat_map(serde_json::Map::values)
            .find(|it| it["kind"] == kind && name_of(it) == name);
        let is_going = namespace_on(hub).is_some_and(|it| is_deleted(&it));
        packed
            .or(self.on(hub).as_deref().filter(|_| !is_going))
            .map(image_of)
    }
}

fn of_shop(hub: &Server, resource: &str) -> Vec<Arc<Value>> {
    let mut all = view::of_both_scopes(hub, resource);
    all.retain(|it| name_of(it).starts_with(SHOP));
    all
}

/// The app's placements, also those that are being deleted.
pub(crate) fn placements(hub: &Server) -> Vec<Arc<Value>> {
    of_shop(hub, "resourceplacements")
}

fn namespace_on(server: &Server) -> Option<Arc<Value>> {
    server
        .objects("namespaces")
        .into_iter()
        .find(|it| name_of(it) == SHOP)
}

fn is_tracked(object: &Value) -> bool {
    let metadata = &object["metadata"];
    metadata["annotations"][TRACKING_ID].is_string()
        || [FLUX_NAME, FLUX_NAMESPACE]
            .iter()
            .any(|it| metadata["labels"][*it].is_string())
}

/// `windlass orphans` finds data by its AppliedWork, and must not offer what a successor has taken back.
fn is_listed_once(member: &Server, object: &Value) -> bool {
    let lists_it = |work: &Arc<Value>| {
        items(&work["status"]["appliedResources"]).any(|it| it["uid"] == object["metadata"]["uid"])
    };
    view::applied_works(member, SHOP).filter(lists_it).count() == 1
}

fn uid_of(object: &Value) -> String {
    text(object, "/metadata/uid").to_owned()
}

/// The hub has lacked a piece or a placement, and a cluster may still act on that.
struct Absence {
    began: Instant,
    last_seen: Instant,
    is_purged: bool,
}

/// A piece on a cluster.
struct Placed {
    uid: String,
    created: Instant,
    /// Since when it is a bound claim.
    bound: Option<Instant>,
}

/// What the rules remember of one piece and one cluster.
#[derive(Default)]
struct Spot {
    placed: Option<Placed>,
    absence: Option<Absence>,
}

pub(super) struct Synced {
    app: SyncedApp,
    spots: BTreeMap<(Cluster, Piece), Spot>,
    /// The UIDs of the objects that existed before the first sync.
    adopted: BTreeSet<String>,
    foreign: ForeignObjects,
    /// The clusters that began with KubeFleet's agent. Nobody lists what a placement leaves there.
    unlisted: Vec<Cluster>,
    /// When the hub's plain ConfigMap got each revision. That is the first write of a commit.
    commits: BTreeMap<u64, Instant>,
    /// The UIDs of the snapshots that have been judged.
    snapshots: BTreeSet<String>,
}

impl Synced {
    pub(super) fn new(fleet: &Fleet, app: &SyncedApp) -> Self {
        let running = fleet
            .servers()
            .flat_map(|(_, server)| Piece::ALL.into_iter().filter_map(|it| it.on(server)));
        let mut unlisted = fleet.members();
        unlisted.retain(|it| fleet.delivery(it) == Delivery::KubeFleet);
        Self {
            unlisted,
            app: app.clone(),
            spots: BTreeMap::new(),
            adopted: running.map(|it| uid_of(&it)).collect(),
            foreign: ForeignObjects::in_namespace(fleet, SHOP),
            commits: BTreeMap::new(),
            snapshots: BTreeSet::new(),
        }
    }

    pub(super) fn purge(&mut self, member: Cluster) {
        let own = self.spots.iter_mut().filter(|((of, _), _)| *of == member);
        for absence in own.filter_map(|(_, it)| it.absence.as_mut()) {
            absence.is_purged = true;
        }
    }

    pub(super) fn look(&mut self, look: &Look<'_>, verdicts: &mut Verdicts) {
        for piece in Piece::ALL {
            self.note_absences(look, piece, verdicts);
        }
        for cluster in look.fleet.members() {
            for piece in Piece::ALL {
                self.judge_loss(look, cluster, piece, verdicts);
            }
            self.judge_strays(look.fleet, cluster, verdicts);
        }
        if look.sight != Sight::Members {
            self.judge_versions(look, verdicts);
        }
        self.judge_ready(look, verdicts);
        let all = placements(look.fleet.server(HUB));
        self.foreign.look(look.fleet, &all, verdicts);
    }

    fn note_absences(&mut self, look: &Look<'_>, piece: Piece, verdicts: &mut Verdicts) {
        let (hub, now) = (look.fleet.server(HUB), clock::monotonic());
        let (all, is_pruned) = (placements(hub), piece.authored(hub).is_none());
        let is_placed = all.iter().any(|it| !is_deleted(it));
        let is_ready = matches!(&all[..], [one] if view::is_ready(one));
        for cluster in look.fleet.members() {
            let spot = self.spots.entry((cluster, piece)).or_default();
            if is_pruned || !is_placed {
                let it = spot.absence.get_or_insert(Absence {
                    began: now,
                    last_seen: now,
                    is_purged: false,
                });
                it.last_seen = now;
            } else if is_ready
                && look.health.is_heard(cluster, now)
                && let Some(ended) = spot.absence.take_if(|it| it.last_seen + NOTICED < now)
                && spot
                    .placed
                    .as_ref()
                    .is_some_and(|it| it.created < ended.began)
            {
                verdicts.count(Situation::ClaimTakenBack, piece == Piece::Claim);
                verdicts.count(Situation::WorkloadTakenBack, piece == Piece::Workload);
                verdicts.count(Situation::KeepMarkHeld, piece == Piece::Kept);
            }
        }
    }

    fn judge_loss(
        &mut self,
        look: &Look<'_>,
        cluster: Cluster,
        piece: Piece,
        verdicts: &mut Verdicts,
    ) {
        let is_disposable = self.is_disposable();
        let spot = self.spots.entry((cluster, piece)).or_default();
        let found = piece.on(look.fleet.server(cluster));
        let lost = spot
            .placed
            .take_if(|old| found.as_ref().is_none_or(|it| uid_of(it) != old.uid));
        if let Some(found) = found {
            let placed = spot.placed.get_or_insert_with(|| Placed {
                uid: uid_of(&found),
                created: clock::monotonic(),
                bound: None,
            });
            placed.bound = placed
                .bound
                .or((found["status"]["phase"] == "Bound").then(clock::monotonic));
        }
        let Some(lost) = lost else {
            return;
        };
        let absence = spot.absence.as_ref();
        let holds_data = lost
            .bound
            .is_some_and(|at| at + RACE < look.health.last_heard(cluster, look.sent));
        let (rule, may_go) = match piece {
            Piece::Kept => (Rule::KeepMarkIgnored, false),
            _ if absence.is_some_and(|it| it.is_purged) => {
                return verdicts.count(Situation::LeftDataDeleted, holds_data);
            }
            Piece::Claim if holds_data => (Rule::DataLost, is_disposable && absence.is_some()),
            Piece::Workload if self.app.has(Habit::Protected) => (Rule::ObjectLost, false),
            _ => (Rule::ObjectLost, absence.is_some()),
        };
        verdicts.count(Situation::PrunedClaimDisposedOf, holds_data && may_go);
        verdicts.require(rule, may_go, || {
            format!("its {piece:?} on {cluster} is deleted")
        });
    }

    /// The tool's marks and its own objects stay on the hub. A takeover has time until the end.
    fn judge_strays(&self, fleet: &Fleet, cluster: Cluster, verdicts: &mut Verdicts) {
        let server = fleet.server(cluster);
        for object in Piece::ALL
            .iter()
            .filter_map(|it| it.on(server))
            .chain(namespace_on(server))
        {
            let is_adopted = self.adopted.contains(&uid_of(&object));
            verdicts.count(
                Situation::TakenFromMembersTool,
                is_adopted && !is_tracked(&object),
            );
            verdicts.require(
                Rule::TrackingMarkPlaced,
                is_adopted || !is_tracked(&object),
                || {
                    format!(
                        "{} {} on {cluster} has a tracking mark",
                        object["kind"],
                        name_of(&object)
                    )
                },
            );
        }
        for [resource, name] in OWN_OBJECTS {
            let is_on = |it: &str| view::object(fleet.server(it), resource, SHOP, name).is_some();
            verdicts.count(Situation::ToolObjectInNamespace, is_on(HUB));
            verdicts.require(Rule::ToolObjectPlaced, !is_on(cluster), || {
                format!("{cluster} has {resource}/{name}")
            });
        }
    }

    /// After a fault of the hub's API server, the watch of one kind may lag behind that of another.
    fn judge_versions(&mut self, look: &Look<'_>, verdicts: &mut Verdicts) {
        for snapshot in of_shop(look.fleet.server(HUB), "resourcesnapshots") {
            let content = Content::of_snapshot(&snapshot);
            if self.snapshots.insert(uid_of(&snapshot))
                && look.clear == look.sent
                && let Some((config, image)) = content.config.zip(content.workload)
            {
                verdicts.count(Situation::CommitInSeveralRequests, config > 1);
                verdicts.require(Rule::MixedVersion, config == image, || {
                    format!(
                        "{} has the ConfigMap {config} and the image {image}",
                        name_of(&snapshot)
                    )
                });
            }
        }
    }

    /// `Ready` ends with the first write of a commit, although the version waits for the last.
    fn judge_ready(&mut self, look: &Look<'_>, verdicts: &mut Verdicts) {
        let hub = look.fleet.server(HUB);
        let Some(revision) = Piece::Config.on(hub).map(|it| image_of(&it)) else {
            return;
        };
        let written = *self
            .commits
            .entry(revision)
            .or_insert_with(clock::monotonic);
        let mut ready = placements(hub);
        ready.retain(|it| view::is_ready(it) && !is_deleted(it));
        for entry in ready
            .iter()
            .flat_map(|it| items(&it["status"]["placementStatuses"]))
        {
            let cluster = text(entry, "/clusterName");
            let there = Piece::Config
                .on(look.fleet.server(cluster))
                .map(|it| image_of(&it));
            let is_known = written + RACE < look.health.last_heard(cluster, look.sent);
            verdicts.require(Rule::FalseReady, !is_known || there.is_none_or(|it| it == revision), || {
                format!("it is Ready, and {cluster} has the ConfigMap {there:?} instead of {revision}")
            });
        }
    }

    /// Describes how the app differs from what the tool has applied, if it does.
    pub(super) fn lack(&self, fleet: &Fleet) -> Option<String> {
        let hub = fleet.server(HUB);
        let all = placements(hub);
        if let Some(it) = all.iter().find(|it| is_deleted(it) || !view::is_ready(it)) {
            return Some(format!(
                "{} is not ready: {}",
                name_of(it),
                it["status"]["conditions"]
            ));
        }
        if all.is_empty() && !of_shop(hub, "resourcebindings").is_empty() {
            return Some("a binding is still there".to_owned());
        }
        let misreported = fleet.members().into_iter().find(|cluster| {
            let claim = Piece::Claim.on(fleet.server(cluster));
            claim.is_some_and(|it| is_left(fleet, cluster, &it))
                != reported_claims(fleet, cluster).contains(&format!("{SHOP}/app"))
        });
        let wrong = self.spots.keys().find_map(|(cluster, piece)| {
            let wanted = piece.authored(hub).filter(|_| !all.is_empty());
            let why = match (piece.on(fleet.server(cluster)), wanted) {
                (None, Some(_)) => "is missing",
                (Some(it), Some(revision)) if image_of(&it) != revision => "is outdated",
                (Some(it), Some(_)) if is_tracked(&it) => "keeps its tracking mark",
                (Some(it), Some(_)) if it["metadata"]["ownerReferences"].is_null() => {
                    "is not taken back"
                }
                (Some(it), None) if !self.may_stay(*piece, &it) => "is still there",
                (Some(it), _)
                    if *piece == Piece::Claim
                        && !self.unlisted.contains(cluster)
                        && !is_listed_once(fleet.server(cluster), &it) =>
                {
                    "is not in exactly one AppliedWork"
                }
                _ => return None,
            };
            Some(format!("its {piece:?} on {cluster} {why}"))
        });
        wrong.or(misreported.map(|it| format!("the status of {it} is wrong about its left claim")))
    }

    /// Protection wins.
    fn is_disposable(&self) -> bool {
        self.app.has(Habit::Disposable) && !self.app.has(Habit::Protected)
    }

    fn may_stay(&self, piece: Piece, object: &Value) -> bool {
        piece == Piece::Kept
            || piece == Piece::Claim && !self.is_disposable()
            || self.app.has(Habit::Protected)
            || self.adopted.contains(&uid_of(object))
    }
}
