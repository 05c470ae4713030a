//! A status names exactly the version that the cluster runs.
//!
//! | when | what must hold |
//! |---|---|
//! | after each write | a cluster has had the version that its entry names. Conditions are sound |
//! | while the hub hears a cluster | its entry follows a change of the workload within seconds |
//! | at rest | its entry names a version, and it has exactly the objects of that one. The status has its image |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::text;

use super::departures::Departures;
use super::history::Cluster;
use super::objects::{Objects, Part};
use super::ready::{NOTICED, report_lag};
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::Content;
use super::view::{self, condition, image_of, items, name_of};
use super::{Scene, Sight};
use crate::fleet::{Delivery, HUB};
use crate::script::Feature;

/// An object of the app in one version.
type Piece = (Part, u64);

#[derive(Default)]
pub(super) struct Statuses {
    /// What each cluster has ever had.
    ever: BTreeSet<(Cluster, Piece)>,
    /// What the cluster had that each name stood for before.
    predecessors: BTreeMap<Cluster, Predecessor>,
    /// Pairs of a cluster and a snapshot that it could apply only in part.
    partial: BTreeSet<(String, String)>,
    /// Since when the entry of each cluster has named another workload than it has.
    stale: BTreeMap<Cluster, Instant>,
    /// Those of them that have broken the rule. One mistake is one violation.
    overdue: BTreeSet<Cluster>,
    /// The status and the transition time of each condition, by the placement's UID and the condition's type.
    conditions: BTreeMap<String, (String, String)>,
}

#[derive(Default)]
struct Predecessor {
    pieces: BTreeSet<Piece>,
    /// When a user told the hub that it is replaced.
    announced: Option<Instant>,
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
    pub(super) fn forget(&mut self) {
        self.conditions.clear();
    }

    pub(super) fn replace_member(&mut self, member: Cluster) {
        let old = self.predecessors.entry(member).or_default();
        old.pieces
            .extend(self.ever.iter().filter(|it| it.0 == member).map(|it| it.1));
        old.announced = None;
        self.ever.retain(|it| it.0 != member);
    }

    pub(super) fn announce_replacement(&mut self, member: Cluster) {
        self.predecessors.entry(member).or_default().announced = Some(clock::monotonic());
    }

    /// What a replaced cluster had counts only until the hub knows of that, even if the new one is silent.
    fn has_had(&self, scene: &Scene<'_>, cluster: Cluster, piece: Piece) -> bool {
        let counts = |it: &Predecessor| {
            it.pieces.contains(&piece)
                && (scene.is_silent(HUB)
                    || it.announced.is_none_or(|at| scene.clear < at + NOTICED))
        };
        self.ever.contains(&(cluster, piece)) || self.predecessors.get(cluster).is_some_and(counts)
    }

    /// Counts the cases in which a cluster has lost the workload, and gets no delivery that would show it.
    fn count_losses(&self, scene: &Scene<'_>, asked: &Departures, verdicts: &mut Verdicts) {
        for binding in scene.bindings {
            let cluster = binding.cluster;
            if !scene.copies.contains_key(cluster) && self.ever.iter().any(|it| it.0 == cluster) {
                verdicts.count(
                    Situation::RestoredWhileUnbuilt,
                    binding.is_unbuilt() && asked.may_keep_version(cluster),
                );
                verdicts.count(
                    Situation::ReselectedAfterRemoval,
                    scene.wish.has(Feature::Claim) && binding.snapshot().is_empty(),
                );
            }
        }
    }

    fn claims<'a>(&self, scene: &Scene<'_>, placement: &'a Value) -> Vec<Claim<'a>> {
        let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
        let claim = |entry: &'a Value| {
            let (cluster, index) = (
                text(entry, "/clusterName"),
                text(entry, "/observedResourceIndex"),
            );
            let snapshot = view::snapshot_at(&snapshots, scene.wish.name, index)?;
            let content = Content::of_snapshot(snapshot);
            let pieces = [Part::Workload, Part::Config].into_iter();
            let pieces = pieces.filter_map(|part| Some((part, part.within(&content)?)));
            // The entry of a cluster that has refused an object names the version, and says that it is not applied.
            let name = name_of(snapshot).to_owned();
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

    pub(super) fn judge(
        &mut self,
        scene: &Scene<'_>,
        asked: &Departures,
        objects: &Objects,
        verdicts: &mut Verdicts,
    ) {
        let seen = objects.seen.iter();
        self.ever
            .extend(seen.map(|((cluster, part), it)| (*cluster, (*part, it.image))));
        if scene.sight == Sight::Members {
            return;
        }
        for binding in scene.bindings {
            let status = &binding.object["status"];
            if condition(status, "Applied") == "False" {
                let snapshot = text(status, "/observedResourceSnapshotName").to_owned();
                self.partial.insert((binding.cluster.to_owned(), snapshot));
            }
        }
        let Some(placement) = view::placement(scene.fleet.server(HUB), scene.wish.name) else {
            return;
        };
        let is_waiting = view::is_deleted(&placement) && scene.copies.len() < scene.wish.copies();
        verdicts.count(
            Situation::PartlyRemoved,
            is_waiting && !scene.copies.is_empty(),
        );
        let claims = self.claims(scene, &placement);
        self.count_losses(scene, asked, verdicts);
        self.are_fresh(scene, &claims, verdicts);
        for Claim {
            cluster,
            index,
            pieces,
            ..
        } in claims
        {
            let has_had = pieces.iter().all(|it| self.has_had(scene, cluster, *it));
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

    fn are_fresh(&mut self, scene: &Scene<'_>, claims: &[Claim<'_>], verdicts: &mut Verdicts) {
        self.overdue.retain(|it| self.stale.contains_key(it));
        let before = std::mem::take(&mut self.stale);
        for Claim {
            cluster,
            index,
            pieces,
            ..
        } in claims
        {
            let there = scene
                .copies
                .get(cluster)
                .map(|it| (Part::Workload, it.version.image));
            let named = pieces.iter().find(|(part, _)| *part == Part::Workload);
            if named.is_none() || named == there.as_ref() || scene.is_silent(cluster) {
                continue;
            }
            let since = before
                .get(cluster)
                .copied()
                .unwrap_or_else(clock::monotonic);
            self.stale.insert(cluster, since);
            let is_due = since + NOTICED + report_lag(scene, cluster) < scene.sent
                && self.overdue.insert(cluster);
            verdicts.require(Rule::StatusStale, !is_due, || {
                format!("the status says that {cluster} has index {index} with {named:?}, and it has had {there:?} for {:?}", since.elapsed())
            });
        }
    }

    /// No condition observes a future generation, and a transition time changes only with the status. A
    /// placement needs a change only while it waits, and for the same reason.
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
        let [dead_end, waits] =
            ["ChangeRequired", "Reconciling"].map(|it| view::find(&placement["status"], it));
        let is_explained = dead_end.is_null() || dead_end["reason"] == waits["reason"];
        verdicts.require(Rule::UnsoundCondition, is_explained, || {
            format!("{dead_end} stands beside {waits}")
        });
    }

    pub(super) fn are_exact(
        &self,
        scene: &Scene<'_>,
        placement: &Value,
        objects: &Objects,
        verdicts: &mut Verdicts,
    ) {
        // The hub can't know what runs on a cluster that doesn't answer.
        let claims = self.claims(scene, placement);
        // `are_fresh` reports an entry whose whole workload is gone.
        let is_there = |it: &Claim<'_>| {
            !self.stale.contains_key(it.cluster) || scene.copies.contains_key(it.cluster)
        };
        for claim in claims
            .iter()
            .filter(|it| !scene.is_silent(it.cluster) && is_there(it))
        {
            claim.is_exact(scene, verdicts);
            claim.names_its_image(scene, placement, verdicts);
            claim.has_no_leftover(scene, objects, verdicts);
        }
        names_all_copies(scene, placement, verdicts);
        names_existing_versions(scene, placement, verdicts);
    }
}

/// What tells the versions of an app's object apart.
fn mark(object: &Value) -> Value {
    json!({ "image": image_of(object), "serial": object["metadata"]["labels"]["serial"],
        "version": object["spec"]["version"] })
}

impl Claim<'_> {
    /// Once a version is available, the objects and the fields that it has dropped are gone.
    fn has_no_leftover(&self, scene: &Scene<'_>, objects: &Objects, verdicts: &mut Verdicts) {
        let Self { cluster, index, .. } = self;
        let Some(binding) = scene.binding(cluster).filter(|it| it.is_available()) else {
            return;
        };
        let server = scene.fleet.server(cluster);
        let workload =
            view::object(server, "deployments.apps", scene.wish.name, "app").unwrap_or_default();
        let labels = &workload["spec"]["template"]["metadata"]["labels"];
        let has_field = labels["tuned"].is_string() && labels["tuning"] == "0";
        // Users may have created the object again, before the hub has pruned it.
        let is_wanted_again =
            scene.authored.content.config.is_some() && binding.annotation("rolled-back").is_none();
        let lacks_config = self.pieces.iter().all(|(part, _)| *part != Part::Config);
        verdicts.count(
            Situation::LeftoverOfRollback,
            lacks_config && binding.annotation("rolled-back").is_some(),
        );
        let has_config = lacks_config
            && objects.seen.contains_key(&(*cluster, Part::Config))
            && !is_wanted_again;
        for (part, is_left) in [(Part::Workload, has_field), (Part::Config, has_config)] {
            // `windlass recover` says that it releases such objects.
            if !is_left
                || objects.is_unrecorded(cluster, part)
                || part == Part::Config && objects.is_accepted(cluster)
            {
                continue;
            }
            verdicts.require(Rule::Leftover, false, || {
                format!("{cluster} has index {index}, and what that has dropped of the {part:?} is still there")
            });
        }
    }

    /// The binding of an available workload refers to the image that it has, and says that it has started.
    fn names_its_image(&self, scene: &Scene<'_>, placement: &Value, verdicts: &mut Verdicts) {
        let Self { cluster, index, .. } = self;
        let binding = scene
            .binding(cluster)
            .filter(|it| it.is_available() && !it.keeps_version());
        let workload = view::object(
            scene.fleet.server(cluster),
            "deployments.apps",
            scene.wish.name,
            "app",
        );
        let has_workload = self.pieces.iter().any(|(part, _)| *part == Part::Workload);
        let (Some(binding), Some(workload), true) = (binding, workload, has_workload) else {
            return;
        };
        let image = &workload["spec"]["template"]["spec"]["containers"][0]["image"];
        let running = &binding.object["status"]["running"];
        let versions = items(&placement["status"]["versions"])
            .filter(|it| it["index"].as_u64() == index.parse().ok());
        let mut sets = versions.flat_map(|it| items(&it["imageSets"]));
        let set = sets.find(|it| it["id"] == running["imageSet"]);
        let is_named = set.is_some_and(|it| items(&it["images"]).any(|it| it == image));
        verdicts.require(Rule::StatusInexact, is_named && running["started"] == true, || {
            format!("{cluster} runs {image} of index {index}, and the status says {running} with {set:?}")
        });
    }

    fn is_exact(&self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        let Self { cluster, index, .. } = self;
        for object in items(&self.snapshot["spec"]["selectedResources"]).map(view::workload_or_self)
        {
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
            verdicts.require(Rule::StatusInexact, there.as_ref() == Some(&claimed), || {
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
        let exists = view::snapshot_at(&snapshots, scene.wish.name, index).is_some();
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
    view::applied_works(scene.fleet.server(cluster), scene.wish.name).any(|work| {
        match Vec::from_iter(text(&work, "/status/digest").split('/'))[..] {
            [digest, uid, index, hash, ..]
                if !digest.is_empty() && uid == text(placement, "/metadata/uid") =>
            {
                let has_hash = |it: &Value| {
                    let own =
                        it["metadata"]["annotations"]["kubernetes-fleet.io/resource-hash"].as_str();
                    own.is_some_and(|it| it.starts_with(hash))
                };
                view::snapshot_at(&snapshots, scene.wish.name, index).is_some_and(|it| has_hash(it))
            }
            _ => false,
        }
    })
}

/// Each selected cluster that answers and has a placed copy has an index, unless it keeps an unknown version.
fn names_all_copies(scene: &Scene<'_>, placement: &Value, verdicts: &mut Verdicts) {
    let selected = scene.bindings.iter().filter(|it| it.is_selected());
    for binding in selected.filter(|it| !it.keeps_version() && !scene.is_silent(it.cluster)) {
        let cluster = binding.cluster;
        let copy = view::object(
            scene.fleet.server(cluster),
            "deployments.apps",
            scene.wish.name,
            "app",
        );
        let is_placed = copy.is_some_and(|it| view::is_placed(&it));
        let entry = items(&placement["status"]["placementStatuses"])
            .find(|it| it["clusterName"] == cluster);
        let has_index = entry.is_some_and(|it| !text(it, "/observedResourceIndex").is_empty());
        let is_delivered = binding.object["status"]["observedResourceSnapshotName"].is_string();
        let is_forgotten = is_placed && !is_delivered;
        // An agent reports only on Works, and an index must name a snapshot that the hub has.
        let can_be_named = scene.fleet.delivery(cluster) == Delivery::Push
            && records_known_version(scene, placement, cluster);
        let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
        let is_lost = scene.fleet.delivery(cluster) == Delivery::KubeFleet
            && view::names_other_content(scene.fleet, binding);
        let snapshot = snapshots
            .iter()
            .find(|it| name_of(it) == binding.snapshot());
        // The hub can't render the binding's version, so it has not looked at the cluster.
        let has_version = !is_lost
            && snapshot.is_some_and(|it| !Content::of_snapshot(it).has_invalid_envelope)
            && condition(&binding.object["status"], "Overridden") != "False";
        let installs = text(
            view::find(&binding.object["status"], "HooksSucceeded"),
            "/message",
        )
        .contains("pre-install");
        verdicts.require_in(
            (is_placed && installs).then_some(Situation::InstallNeverRecorded),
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
