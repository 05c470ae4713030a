//! Finds the events of an app's history. It compares the objects on the hub with those that it saw last.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_simulator::text;

use super::departures::{Departures, Reason};
use super::health::Trouble;
use super::history::{Assigned, Assigner, Cluster, Event, Origin, Phase, RACE, Run, Turn};
use super::moves::Moves;
use super::rules::STAGES;
use super::terms::Terms;
use super::versions::{Content, Tuned};
use super::view::{self, condition, items, name_of, of_both_scopes, parent_of};
use super::{Scene, Sight};
use crate::fleet::HUB;
use crate::script::Feature;
use crate::wish::Version;

/// A binding with a version.
#[derive(Clone)]
struct Bound {
    cluster: Cluster,
    version: Version,
    snapshot: String,
    /// That snapshot, if it exists.
    resources: Option<Arc<Value>>,
    /// The start of the hash that its snapshot had when it got it.
    hash: Option<String>,
    is_available: bool,
    is_failed_over: bool,
    is_kept: bool,
    is_selected: bool,
    run: Option<String>,
}

impl Bound {
    /// Whether a restored binding gets its own content back, after a rebuilt hub had given the name to another.
    fn regains_content(&self, old: &Self) -> bool {
        let has_old_hash = |bound: &Self| {
            bound
                .resources
                .as_ref()
                .zip(old.hash.as_deref())
                .is_some_and(|(it, hash)| view::hash_of(it).is_some_and(|it| it.starts_with(hash)))
        };
        self.run == old.run
            && self.version.tuning == old.version.tuning
            && has_old_hash(self)
            && !has_old_hash(old)
    }

    fn objects(&self) -> Option<&Value> {
        self.resources
            .as_ref()
            .map(|it| &it["spec"]["selectedResources"])
    }
}

#[derive(Clone, Default)]
pub(super) struct Recorder {
    /// The content of each resource snapshot, by name. Snapshots can expire while they are named.
    contents: BTreeMap<String, Content>,
    /// Those that exist.
    existing: BTreeMap<String, Arc<Value>>,
    tunings: BTreeMap<String, Tuned>,
    bindings: BTreeMap<String, Bound>,
    runs: BTreeMap<String, Run>,
    /// The clusters that a run has a cause to pass over.
    absent: Terms<Cluster>,
    are_hooks_excluded: bool,
    paused: BTreeMap<Cluster, bool>,
    mislabelled: BTreeMap<Cluster, bool>,
}

impl Recorder {
    /// The events since the last call.
    pub(super) fn look(
        &mut self,
        scene: &Scene<'_>,
        asked: &Departures,
        moves: &Moves,
    ) -> Vec<Event> {
        self.snapshots(scene);
        self.note_absent(scene, asked);
        let are_excluded = scene.hub.excludes_jobs() && scene.wish.has(Feature::Hooks);
        let is_change =
            std::mem::replace(&mut self.are_hooks_excluded, are_excluded) != are_excluded;
        let mut events = Vec::from_iter(is_change.then_some(Event::HooksExcluded(are_excluded)));
        for cluster in scene.wish.members.keys().copied() {
            let is_paused = scene.health.has(cluster, Trouble::Pause);
            if self.paused.insert(cluster, is_paused) != Some(is_paused) {
                events.push(Event::ClusterPaused(cluster, is_paused));
            }
            let is_mislabelled = scene.health.has(cluster, Trouble::Mislabel);
            if self.mislabelled.insert(cluster, is_mislabelled) != Some(is_mislabelled) {
                events.push(Event::Mislabelled(cluster, is_mislabelled));
            }
        }
        events.extend(self.runs(scene, moves));
        events.extend(self.bindings(scene));
        events
    }

    fn snapshots(&mut self, scene: &Scene<'_>) {
        let (hub, app) = (scene.fleet.server(HUB), scene.wish.name);
        self.existing.clear();
        for snapshot in of_both_scopes(hub, "resourcesnapshots") {
            if parent_of(&snapshot) == app {
                let name = name_of(&snapshot).to_owned();
                self.existing.insert(name.clone(), Arc::clone(&snapshot));
                self.contents.insert(name, Content::of_snapshot(&snapshot));
            }
        }
        for snapshot in of_both_scopes(hub, "resourceoverridesnapshots") {
            if name_of(&snapshot).starts_with(app) {
                let tuned = Tuned::of(&snapshot["spec"]["overrideSpec"]);
                self.tunings.insert(name_of(&snapshot).to_owned(), tuned);
            }
        }
    }

    fn image(&self, snapshot: &str) -> u64 {
        let content = self.contents.get(snapshot);
        content.and_then(|it| it.workload).unwrap_or(0)
    }

    /// The version that a snapshot's name and the overrides of a binding or of a run's cluster stand for.
    fn version(&self, snapshot: &str, holder: &Value, is_canary: bool) -> Version {
        let own = items(&holder["resourceOverrideSnapshots"]).map(|it| text(it, "/name"));
        let wide = items(&holder["clusterResourceOverrideSnapshots"]).filter_map(Value::as_str);
        let tunings = own.chain(wide).filter_map(|name| self.tunings.get(name));
        Version {
            image: self.image(snapshot),
            tuning: Tuned::highest(tunings.copied(), is_canary),
        }
    }

    fn bound(&self, scene: &Scene<'_>, binding: &view::Bound) -> Option<Bound> {
        let (object, cluster) = (&binding.object, binding.cluster);
        let is_canary = scene.wish.members[cluster].stage == 0;
        (!binding.snapshot().is_empty() && !binding.is_declined()).then(|| Bound {
            cluster,
            version: self.version(binding.snapshot(), &object["spec"], is_canary),
            snapshot: binding.snapshot().to_owned(),
            resources: self.existing.get(binding.snapshot()).cloned(),
            hash: binding
                .annotation("snapshot-hash")
                .and_then(|it| Some(it.split_once('/')?.1.to_owned())),
            is_available: binding.is_available(),
            is_failed_over: binding.is_failed_over(),
            is_kept: binding.keeps_version(),
            is_selected: binding.is_selected(),
            run: binding.run().map(str::to_owned),
        })
    }

    fn bindings(&mut self, scene: &Scene<'_>) -> Vec<Event> {
        let (mut before, mut events) = (std::mem::take(&mut self.bindings), Vec::new());
        let deleted = deleted_by_mistake(scene);
        for binding in scene.bindings {
            let Some(now) = self.bound(scene, binding) else {
                continue;
            };
            let (uid, cluster) = (binding.uid(), now.cluster);
            let mut predecessors = deleted
                .iter()
                .filter(|it| it.cluster == cluster && it.version() == binding.version());
            let old = before
                .remove(uid)
                .or_else(|| predecessors.find_map(|it| before.remove(it.uid())));
            let has_it = scene
                .copies
                .get(cluster)
                .is_some_and(|it| it.version == now.version);
            let old = old.as_ref();
            events.extend(changes_of_role(old, &now));
            let is_other_run = old.is_none_or(|old| old.run != now.run);
            let is_open = |uid: &String| self.runs.get(uid).is_some_and(|it| !it.phase.is_over());
            let follows = binding.stands_in() && old.is_none()
                || now.is_failed_over && scene.wish.app.is_staged();
            let by = match now.run.clone() {
                _ if old.is_some_and(|old| now.regains_content(old)) => Assigner::Adoption,
                Some(uid) if old.is_some() || is_open(&uid) => Assigner::Run(uid),
                _ if follows => Assigner::Move,
                _ if has_it && old.is_none() => Assigner::Adoption,
                _ => Assigner::Other,
            };
            if old.is_none_or(|old| old.version != now.version) {
                events.push(Event::Assigned(Assigned {
                    cluster,
                    version: now.version,
                    before: old.map(|old| old.version),
                    was_available: old.is_some_and(|old| old.is_available),
                    is_reversible: old.is_some_and(|old| {
                        self.existing.contains_key(&old.snapshot)
                            && self.image(&old.snapshot) == old.version.image
                    }),
                    replaces: binding.role.replaces,
                    by,
                }));
            } else if is_other_run && let Assigner::Run(run) = by {
                events.push(Event::Renumbered { cluster, run });
                events.extend(
                    old.is_some_and(|old| old.objects() != now.objects())
                        .then_some(Event::Altered(cluster)),
                );
            }
            self.bindings.insert(uid.to_owned(), now);
        }
        for binding in deleted
            .iter()
            .filter(|it| scene.binding(it.cluster).is_none())
        {
            self.bindings.extend(before.remove_entry(binding.uid()));
        }
        let gone = before.into_values().map(|old| Event::Unbound(old.cluster));
        gone.chain(events).collect()
    }

    fn runs(&mut self, scene: &Scene<'_>, moves: &Moves) -> Vec<Event> {
        let (mut before, mut events) = (std::mem::take(&mut self.runs), Vec::new());
        for object in view::runs_of(scene.fleet.server(HUB), scene.wish.name) {
            let run = match before.remove(text(&object, "/metadata/uid")) {
                // The snapshots that it names may have expired.
                Some(old) if old.phase.is_over() && old.phase == view::phase(&object["status"]) => {
                    old
                }
                old => {
                    let mut run = self.run(scene, &object);
                    run.is_hurried |= old.as_ref().is_some_and(|it| it.is_hurried);
                    self.check_stages(scene, moves, &object, old.as_ref(), &mut run);
                    events.extend((old.as_ref() != Some(&run)).then(|| Event::Run(run.clone())));
                    run
                }
            };
            self.runs.insert(run.uid.clone(), run);
        }
        let phase = Phase::Deleted;
        let gone = before
            .into_values()
            .map(|run| Event::Run(Run { phase, ..run }));
        gone.chain(events).collect()
    }

    /// A run's status is written before the bindings of the same plan.
    fn note_absent(&mut self, scene: &Scene<'_>, asked: &Departures) {
        let is_absent = |cluster: &Cluster| {
            let binding = scene.binding(cluster);
            binding.is_none_or(|it| it.is_failed_over() || it.is_leaving())
                || scene.health.has(cluster, Trouble::Absence)
                || scene.health.has(cluster, Trouble::Pause)
                // `departures` judges this.
                || asked.is_edited() && scene.health.has(cluster, Trouble::Cordon)
                || asked.reason(cluster, scene.clear - RACE) > Some(Reason::Moved)
                || scene.wish.app.on_return.is_some()
                    && scene.health.may_fail_over(scene.fleet, cluster, scene.sent)
        };
        let absent = scene.wish.members.keys().copied().filter(is_absent);
        self.absent.update(absent);
    }

    /// Puts each cluster into the stage of its labels, unless it has replaced one of the stage that the run names.
    fn check_stages(
        &self,
        scene: &Scene<'_>,
        moves: &Moves,
        object: &Value,
        old: Option<&Run>,
        run: &mut Run,
    ) {
        for (cluster, turn) in &mut run.clusters {
            let earlier = old.and_then(|it| it.clusters.get(cluster));
            if earlier.is_none_or(|it| it.stage != turn.stage)
                && !moves.stages(scene, cluster).contains(&turn.stage)
            {
                turn.stage = scene.wish.members[cluster].stage;
                run.misplaced.push(cluster);
            }
        }
        let stages = || items(&object["status"]["stagesStatus"]);
        let is_listed = |cluster: &Cluster| {
            stages().any(|it| items(&it["clusters"]).any(|it| it["clusterName"] == *cluster))
        };
        // A catch-up run lists only the clusters that lag.
        let is_whole = stages().next().is_some() && run.origin != Origin::CatchUp;
        let awaits_catch_up = |cluster: &Cluster| {
            scene.wish.has(Feature::AutoRuns)
                && scene
                    .binding(cluster)
                    .is_some_and(|it| it.snapshot().is_empty())
        };
        let missing = scene.wish.members.keys().copied().filter(|it| {
            !run.clusters.contains_key(it)
                && old
                    .is_none_or(|old| old.phase == Phase::Created || old.clusters.contains_key(it))
                && !self.absent.has(it, scene.clear - RACE)
                && (is_whole || is_listed(it))
                && !(run.origin == Origin::Rollback
                    && (compare_index(scene, it, object) == Some(Ordering::Less)
                        || awaits_catch_up(it)))
                && !(run.origin == Origin::CatchUp
                    && compare_index(scene, it, object) == Some(Ordering::Greater))
        });
        let missing = Vec::from_iter(missing.filter(|_| scene.sight != Sight::Backup));
        run.misplaced.extend(missing);
    }

    fn run(&self, scene: &Scene<'_>, object: &Value) -> Run {
        let (status, app) = (&object["status"], scene.wish.name);
        let snapshot = view::snapshot_name(app, text(status, "/resourceSnapshotIndexUsed"));
        let content = self.contents.get(&snapshot).copied().unwrap_or_default();
        let mut is_flawed = content.has_invalid_envelope
            || content.has_refused_object
            || content.workload.is_some_and(|it| scene.wish.is_cut_off(it))
            || content.hooks.is_some_and(|it| scene.wish.is_missing(it));
        let (mut clusters, mut latest, mut passed) = (BTreeMap::new(), None, Vec::new());
        for listed in items(&status["stagesStatus"]) {
            let stage = STAGES
                .iter()
                .position(|it| listed["stageName"] == *it)
                .unwrap();
            passed.extend((condition(listed, "Succeeded") == "True").then_some(stage));
            for entry in items(&listed["clusters"]) {
                let cluster = scene.fleet.member(text(entry, "/clusterName")).unwrap();
                let version =
                    self.version(&snapshot, entry, scene.wish.members[cluster].stage == 0);
                latest = latest.max(Some(version));
                is_flawed |= items(&entry["resourceOverrideSnapshots"])
                    .any(|it| text(it, "/name").contains("-fault-"));
                if condition(entry, "Skipped") != "True" {
                    clusters.insert(cluster, Turn { stage, version });
                }
            }
        }
        let annotations = &object["metadata"]["annotations"];
        Run {
            uid: text(object, "/metadata/uid").to_owned(),
            name: name_of(object).to_owned(),
            origin: view::origin(object, app),
            clusters,
            misplaced: Vec::new(),
            passed,
            is_flawed,
            is_hurried: is_hurried(scene, name_of(object)),
            is_told_to_abort: annotations["windlass.dev/abort-by"].is_string(),
            version: latest,
            phase: view::phase(status),
            is_stuck: view::find(status, "Progressing")["reason"] == "UpdateRunStuck",
            is_stopped: object["spec"]["state"] == "Stop",
            names_index: !text(object, "/spec/resourceSnapshotIndex").is_empty(),
            is_aborted: condition(status, "Aborted") == "True",
            blames_check: items(&status["conditions"]).any(|it| {
                let message = text(it, "/message");
                message.contains("check ") && message.contains(" failed")
            }),
        }
    }
}

/// Compares the index that a cluster has with that of a run.
fn compare_index(scene: &Scene<'_>, cluster: Cluster, run: &Value) -> Option<Ordering> {
    let target: u64 = text(run, "/status/resourceSnapshotIndexUsed")
        .parse()
        .ok()?;
    let binding = scene.binding(cluster)?;
    let given = (!binding.is_declined()).then(|| binding.snapshot());
    let reported = text(&binding.object, "/status/observedResourceSnapshotName");
    let named = given
        .into_iter()
        .chain([reported])
        .find_map(|name| name.rsplit('-').nth(1));
    // The snapshot of a copy that was found may have expired.
    let recorded = text(&binding.object, "/status/keptVersion")
        .split('/')
        .nth(2);
    Some(named.or(recorded)?.parse::<u64>().ok()?.cmp(&target))
}

/// The deleted bindings whose clusters are still selected. A successor with the same version continues such a binding.
fn deleted_by_mistake(scene: &Scene<'_>) -> Vec<view::Bound> {
    let all = view::all_bindings(scene.fleet, scene.wish.name);
    let deleted = all.filter(|it| view::is_deleted(&it.object) && it.is_selected());
    deleted
        .filter(|it| scene.wish.is_placed && !scene.health.has(it.cluster, Trouble::Absence))
        .collect()
}

/// Whether a user has approved that a run skips its tasks.
fn is_hurried(scene: &Scene<'_>, run: &str) -> bool {
    let requests = of_both_scopes(scene.fleet.server(HUB), "approvalrequests");
    requests.iter().any(|it| {
        it["spec"]["parentStageRollout"] == run
            && it["spec"]["targetStage"] == "now"
            && condition(&it["status"], "Approved") == "True"
    })
}

fn changes_of_role(old: Option<&Bound>, now: &Bound) -> impl Iterator<Item = Event> {
    let cluster = now.cluster;
    let was_selected = old.is_none_or(|old| old.is_selected);
    let events = [
        (old.is_some_and(|old| old.is_failed_over) != now.is_failed_over)
            .then_some(Event::FailedOver(cluster, now.is_failed_over)),
        (was_selected && !now.is_selected).then_some(Event::Deselected(cluster)),
        (!was_selected && now.is_selected).then_some(Event::Reselected(cluster)),
        (old.is_some_and(|old| old.is_kept) != now.is_kept)
            .then_some(Event::Kept(cluster, now.is_kept)),
    ];
    events.into_iter().flatten()
}
