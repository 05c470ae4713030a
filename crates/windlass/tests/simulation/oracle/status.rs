//! A status names exactly the version that the cluster runs.
//!
//! | when | what must hold |
//! |---|---|
//! | after each write | a cluster has had the version that its entry names. Conditions are sound |
//! | at rest | its entry names a version, and it has exactly the objects of that one. If the placement is `Ready`, that is the latest one, and it is ready |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};
use windlass_sim::text;

use super::Scene;
use super::history::Cluster;
use super::objects::{Objects, Part};
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, condition, image_of, items, name_of};
use crate::fleet::{Delivery, HUB};

/// An object of the app in one version.
type Piece = (Part, u64);

#[derive(Default)]
pub struct Statuses {
    /// What each cluster has ever had.
    ever: BTreeSet<(Cluster, Piece)>,
    /// Pairs of a cluster and a snapshot that it could apply only in part.
    partial: BTreeSet<(String, String)>,
    /// The status and the transition time of each condition, by the placement's UID and the condition's type.
    conditions: BTreeMap<String, (String, String)>,
}

/// What a cluster's entry in the status claims.
struct Claim<'a> {
    cluster: Cluster,
    index: &'a str,
    snapshot: Arc<Value>,
    /// A snapshot may have a new version of one object and an old version of another.
    pieces: Vec<Piece>,
}

impl Statuses {
    /// After a restore, conditions may go back in time.
    pub fn forget(&mut self) {
        self.conditions.clear();
    }

    pub fn note_versions(&mut self, objects: &Objects) {
        let seen = objects.seen.iter();
        self.ever
            .extend(seen.map(|((cluster, part), it)| (*cluster, (*part, it.image))));
    }

    fn claims<'a>(&self, scene: &Scene<'_>, placement: &'a Value) -> Vec<Claim<'a>> {
        let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
        let claim = |entry: &'a Value| {
            let (cluster, index) = (
                text(entry, "/clusterName"),
                text(entry, "/observedResourceIndex"),
            );
            let name = format!("{}-{index}-snapshot", scene.wish.name);
            let snapshot = snapshots.iter().find(|it| name_of(it) == name)?;
            let pieces =
                items(&snapshot["spec"]["selectedResources"]).filter_map(|object| {
                    match (text(object, "/kind"), name_of(object)) {
                        ("Deployment", "app") => Some((Part::Workload, image_of(object))),
                        ("ConfigMap", "app") => Some((Part::Config, image_of(object))),
                        _ => None,
                    }
                });
            // The entry of a cluster that has refused an object names the version, and says that it is not applied.
            let is_partial = self.partial.contains(&(cluster.to_owned(), name));
            let cluster = scene.fleet.member(cluster)?;
            (!is_partial || condition(entry, "Applied") == "True").then(|| Claim {
                cluster,
                index,
                snapshot: Arc::clone(snapshot),
                pieces: pieces.collect(),
            })
        };
        items(&placement["status"]["placementStatuses"])
            .filter_map(claim)
            .collect()
    }

    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        for binding in scene.bindings {
            let status = &binding.object["status"];
            if condition(status, "Applied") == "False" {
                let snapshot = text(status, "/observedResourceSnapshotName").to_owned();
                self.partial.insert((binding.cluster.clone(), snapshot));
            }
        }
        let Some(placement) = view::placement(scene.fleet.server(HUB), scene.wish.name) else {
            return;
        };
        for Claim {
            cluster,
            index,
            pieces,
            ..
        } in self.claims(scene, &placement)
        {
            let has_had = pieces.iter().all(|it| self.ever.contains(&(cluster, *it)));
            let is_kept = scene
                .binding(cluster)
                .is_some_and(view::Bound::keeps_version);
            verdicts.require_in(is_kept.then_some(Situation::VersionKept), Rule::StatusAhead, has_had, || {
                format!("the status says that {cluster} has index {index} with {pieces:?}, which it never had")
            });
            verdicts.count(
                Situation::DeliveredByKubeFleet,
                scene.fleet.delivery(cluster) == Delivery::KubeFleet,
            );
        }
        verdicts.count(
            Situation::VersionKept,
            scene.bindings.iter().any(view::Bound::keeps_version),
        );
        self.conditions_are_sound(&placement, verdicts);
    }

    /// No condition observes a future generation, and a transition time changes only with the status.
    fn conditions_are_sound(&mut self, placement: &Value, verdicts: &mut Verdicts) {
        let known = std::mem::take(&mut self.conditions);
        let generation = placement["metadata"]["generation"].as_i64();
        for condition in items(&placement["status"]["conditions"]) {
            let part = |name| text(condition, name).to_owned();
            let about = format!("{} of {}", part("/type"), text(placement, "/metadata/uid"));
            let (now, before) = (
                (part("/status"), part("/lastTransitionTime")),
                known.get(&about),
            );
            let is_steady = before.is_none_or(|before| before.0 != now.0 || before.1 == now.1);
            verdicts.require(Rule::UnsoundCondition, is_steady, || {
                format!("{about} was {before:?}, and is {now:?}")
            });
            let is_current = condition["observedGeneration"].as_i64() <= generation;
            verdicts.require(Rule::UnsoundCondition, is_current, || {
                format!("{condition} is ahead of generation {generation:?}")
            });
            self.conditions.insert(about, now);
        }
    }

    pub(super) fn are_exact(&self, scene: &Scene<'_>, objects: &Objects, verdicts: &mut Verdicts) {
        let Some(placement) = view::placement(scene.fleet.server(HUB), scene.wish.name) else {
            return;
        };
        // The hub can't know what runs on a cluster that doesn't answer.
        let claims = self.claims(scene, &placement);
        for claim in claims.iter().filter(|it| !scene.is_silent(it.cluster)) {
            claim.is_exact(scene, objects.hazard(claim.cluster), verdicts);
        }
        names_all_copies(scene, &placement, verdicts);
        names_existing_versions(scene, &placement, verdicts);
        let entries =
            items(&placement["status"]["placementStatuses"]).filter(|_| view::is_ready(&placement));
        for cluster in entries.filter_map(|it| scene.fleet.member(text(it, "/clusterName"))) {
            let (there, latest) = (scene.copies.get(cluster), scene.wish.version(cluster));
            let is_right =
                scene.is_silent(cluster) || there.is_some_and(|it| it.version == latest && it.runs);
            verdicts.require(Rule::FalseReady, is_right, || {
                format!("it is Ready, and {cluster} has {there:?} instead of {latest:?}")
            });
        }
    }
}

/// What tells the versions of an app's object apart.
fn mark(object: &Value) -> Value {
    json!({ "image": image_of(object), "serial": object["metadata"]["labels"]["serial"],
        "version": object["spec"]["version"] })
}

impl Claim<'_> {
    fn is_exact(&self, scene: &Scene<'_>, situation: Option<Situation>, verdicts: &mut Verdicts) {
        let Self { cluster, index, .. } = self;
        for object in items(&self.snapshot["spec"]["selectedResources"]) {
            let (resource, object) = match (text(object, "/kind"), name_of(object)) {
                ("Deployment", "app") => ("deployments.apps", object),
                ("ConfigMap", "app") => ("configmaps", object),
                ("Secret", "app") => ("secrets", object),
                ("Gadget", "app") => (view::GADGETS, object),
                ("ResourceEnvelope", "parcel") => ("configmaps", &object["data"]["a"]),
                (kind, name) if kind.ends_with("Envelope") && name.ends_with("-left") => {
                    ("configmaps", &object["data"]["a"])
                }
                _ => continue,
            };
            let (name, claimed) = (name_of(object), mark(object));
            let there = view::object(scene.fleet.server(cluster), resource, scene.wish.name, name)
                .map(|it| mark(&it));
            verdicts.require_in(situation, Rule::StatusInexact, there.as_ref() == Some(&claimed), || {
                format!("the status says that {cluster} has index {index} with {resource}/{name} {claimed}, and it has {there:?}")
            });
        }
    }
}

/// An index without a snapshot says nothing about what runs.
fn names_existing_versions(scene: &Scene<'_>, placement: &Value, verdicts: &mut Verdicts) {
    let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
    for entry in items(&placement["status"]["placementStatuses"]) {
        let (cluster, index) = (
            text(entry, "/clusterName"),
            text(entry, "/observedResourceIndex"),
        );
        let name = format!("{}-{index}-snapshot", scene.wish.name);
        let exists = snapshots.iter().any(|it| name_of(it) == name);
        let holds = index.is_empty()
            || exists
            || scene.fleet.member(cluster).is_none()
            || scene.is_silent(cluster);
        verdicts.require(Rule::StatusInexact, holds, || {
            format!("the status says that {cluster} has index {index}, which does not exist")
        });
    }
}

/// Whether a cluster has completely applied a snapshot that the placement has.
fn records_known_version(scene: &Scene<'_>, placement: &Value, cluster: &str) -> bool {
    let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
    let works = scene
        .fleet
        .server(cluster)
        .objects("appliedworks.placement.kubernetes-fleet.io");
    works.iter().any(
        |work| match Vec::from_iter(text(work, "/status/digest").split('/'))[..] {
            [digest, uid, index, hash, ..]
                if !digest.is_empty() && uid == text(placement, "/metadata/uid") =>
            {
                let name = format!("{}-{index}-snapshot", scene.wish.name);
                let has_hash = |it: &Value| {
                    text(
                        it,
                        "/metadata/annotations/kubernetes-fleet.io~1resource-hash",
                    )
                    .starts_with(hash)
                };
                snapshots
                    .iter()
                    .any(|it| name_of(it) == name && has_hash(it))
            }
            _ => false,
        },
    )
}

/// Each selected cluster that answers and has a placed copy has an index, unless it keeps an unknown version.
fn names_all_copies(scene: &Scene<'_>, placement: &Value, verdicts: &mut Verdicts) {
    let selected = scene
        .bindings
        .iter()
        .filter(|it| it.object["spec"]["state"] != "Unscheduled");
    for binding in selected.filter(|it| !it.keeps_version() && !scene.is_silent(&it.cluster)) {
        let cluster = &*binding.cluster;
        let copy = view::object(
            scene.fleet.server(cluster),
            "deployments.apps",
            scene.wish.name,
            "app",
        );
        let is_placed = copy.is_some_and(|it| it["metadata"]["ownerReferences"].is_array());
        let entry = items(&placement["status"]["placementStatuses"])
            .find(|it| it["clusterName"] == cluster);
        let has_index = entry.is_some_and(|it| !text(it, "/observedResourceIndex").is_empty());
        let is_delivered = binding.object["status"]["observedResourceSnapshotName"].is_string();
        let is_forgotten = is_placed && !is_delivered;
        // An agent reports only on Works, and an index must name a snapshot that the hub has.
        let can_be_named = scene.fleet.delivery(cluster) == Delivery::Push
            && records_known_version(scene, placement, cluster);
        let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
        let has_version = snapshots.iter().any(|it| name_of(it) == binding.snapshot());
        // The hub can't render the binding's version, so it has not looked at the cluster.
        let has_version =
            has_version && view::condition(&binding.object["status"], "Overridden") != "False";
        let situation = is_forgotten.then_some(Situation::CopyWithoutVersion);
        verdicts.require_in(
            situation,
            Rule::StatusSilent,
            has_index || !is_placed || is_forgotten && !has_version && !can_be_named,
            || {
                format!(
                    "{cluster} runs the app, and the status names no index: {}",
                    entry.unwrap_or(&Value::Null)
                )
            },
        );
    }
}
