//! Finds the events of an app's history. It compares the objects on the hub with those that it saw last.

use std::collections::BTreeMap;

use serde_json::Value;
use windlass_sim::text;

use super::Scene;
use super::history::{Assigned, Assigner, Cluster, Event, Origin, Phase, Run, Turn};
use super::rules::STAGES;
use super::view::{self, condition, image_of, items, name_of, of_both_scopes, parent_of};
use crate::fleet::HUB;
use crate::wish::Version;

/// A binding with a version.
#[derive(Clone)]
struct Bound {
    cluster: Cluster,
    version: Version,
    is_available: bool,
    is_failed_over: bool,
    is_kept: bool,
    is_selected: bool,
    run: Option<String>,
}

/// A snapshot of an override.
#[derive(Clone, Copy)]
struct Tuned {
    number: u64,
    spares_canaries: bool,
}

#[derive(Clone, Default)]
pub struct Recorder {
    /// The image of each resource snapshot, by name. Snapshots can expire while they are named.
    images: BTreeMap<String, u64>,
    tunings: BTreeMap<String, Tuned>,
    bindings: BTreeMap<String, Bound>,
    runs: BTreeMap<String, Run>,
}

impl Recorder {
    /// The events since the last call.
    pub fn look(&mut self, scene: &Scene<'_>) -> Vec<Event> {
        self.snapshots(scene);
        let mut events = self.runs(scene);
        events.extend(self.bindings(scene));
        events
    }

    fn snapshots(&mut self, scene: &Scene<'_>) {
        let (hub, app) = (scene.fleet.server(HUB), scene.wish.name);
        for snapshot in of_both_scopes(hub, "resourcesnapshots") {
            if parent_of(&snapshot) == app {
                let mut objects = items(&snapshot["spec"]["selectedResources"]);
                let image = objects.find(|it| it["kind"] == "Deployment").map(image_of);
                self.images
                    .insert(name_of(&snapshot).to_owned(), image.unwrap_or(0));
            }
        }
        for snapshot in of_both_scopes(hub, "resourceoverridesnapshots") {
            let rule = &snapshot["spec"]["overrideSpec"]["policy"]["overrideRules"][0];
            if name_of(&snapshot).starts_with(app) {
                let tuned = Tuned {
                    number: text(&rule["jsonPatchOverrides"][0], "/value")
                        .parse()
                        .unwrap_or(0),
                    spares_canaries: rule["clusterSelector"]["clusterSelectorTerms"][0].is_object(),
                };
                self.tunings.insert(name_of(&snapshot).to_owned(), tuned);
            }
        }
    }

    /// The version that a snapshot's name and the overrides of a binding or of a run's cluster stand for.
    fn version(&self, snapshot: &str, holder: &Value, is_canary: bool) -> Version {
        let own = items(&holder["resourceOverrideSnapshots"]).map(|it| text(it, "/name"));
        let wide = items(&holder["clusterResourceOverrideSnapshots"]).filter_map(Value::as_str);
        let tunings = own.chain(wide).filter_map(|name| self.tunings.get(name));
        let tunings = tunings.filter(|it| !(it.spares_canaries && is_canary));
        Version {
            image: self.images.get(snapshot).copied().unwrap_or(0),
            tuning: tunings.map(|it| it.number).max().unwrap_or(0),
        }
    }

    fn bound(&self, scene: &Scene<'_>, binding: &view::Bound) -> Option<Bound> {
        let (object, cluster) = (&binding.object, scene.fleet.member(&binding.cluster)?);
        let is_canary = scene.wish.members[cluster].stage == 0;
        (!binding.snapshot().is_empty()).then(|| Bound {
            cluster,
            version: self.version(binding.snapshot(), &object["spec"], is_canary),
            is_available: binding.is_available(),
            is_failed_over: binding.is_failed_over(),
            is_kept: binding.keeps_version(),
            is_selected: object["spec"]["state"] != "Unscheduled",
            run: binding.run().map(str::to_owned),
        })
    }

    fn bindings(&mut self, scene: &Scene<'_>) -> Vec<Event> {
        let (mut before, mut events) = (std::mem::take(&mut self.bindings), Vec::new());
        for binding in scene.bindings {
            let Some(now) = self.bound(scene, binding) else {
                continue;
            };
            let (uid, cluster) = (text(&binding.object, "/metadata/uid"), now.cluster);
            let old = before.remove(uid);
            let old = old.as_ref();
            if old.is_some_and(|old| old.is_failed_over) != now.is_failed_over {
                events.push(Event::FailedOver(cluster, now.is_failed_over));
            }
            if !now.is_selected && old.is_none_or(|old| old.is_selected) {
                events.push(Event::Deselected(cluster));
            }
            if now.is_kept && old.is_none_or(|old| !old.is_kept || old.version != now.version) {
                events.push(Event::Trouble(cluster));
            }
            let is_other_run = old.is_none_or(|old| old.run != now.run);
            let is_open = |uid: &String| self.runs.get(uid).is_some_and(|it| !it.phase.is_over());
            let by = match now.run.clone() {
                _ if binding.stands_in() && old.is_none() => Assigner::Move,
                Some(uid) if is_other_run && (old.is_some() || is_open(&uid)) => Assigner::Run(uid),
                _ if now.is_failed_over && scene.wish.app.is_staged() => Assigner::Move,
                Some(uid) if old.is_some() || is_open(&uid) => Assigner::Run(uid),
                _ => Assigner::Other,
            };
            if old.is_none_or(|old| old.version != now.version) {
                events.push(Event::Assigned(Assigned {
                    cluster,
                    version: now.version,
                    before: old.map(|old| old.version),
                    was_available: old.is_some_and(|old| old.is_available),
                    by,
                }));
            } else if is_other_run && let Assigner::Run(run) = by {
                events.push(Event::Renumbered { cluster, run });
            }
            self.bindings.insert(uid.to_owned(), now);
        }
        let gone = before.into_values().map(|old| Event::Unbound(old.cluster));
        gone.chain(events).collect()
    }

    fn runs(&mut self, scene: &Scene<'_>) -> Vec<Event> {
        let (mut before, mut events) = (std::mem::take(&mut self.runs), Vec::new());
        for object in view::runs_of(scene.fleet.server(HUB), scene.wish.name) {
            let run = match before.remove(text(&object, "/metadata/uid")) {
                // The snapshots that it names may have expired.
                Some(old) if old.phase.is_over() && old.phase == view::phase(&object["status"]) => {
                    old
                }
                old => {
                    let run = self.run(scene, &object);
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

    fn run(&self, scene: &Scene<'_>, object: &Value) -> Run {
        let (status, app) = (&object["status"], scene.wish.name);
        let snapshot = format!(
            "{app}-{}-snapshot",
            text(status, "/resourceSnapshotIndexUsed")
        );
        let (mut clusters, mut latest) = (BTreeMap::new(), None);
        for listed in items(&status["stagesStatus"]) {
            let stage = STAGES
                .iter()
                .position(|it| listed["stageName"] == *it)
                .unwrap();
            for entry in items(&listed["clusters"]) {
                let cluster = scene.fleet.member(text(entry, "/clusterName")).unwrap();
                let version =
                    self.version(&snapshot, entry, scene.wish.members[cluster].stage == 0);
                latest = latest.max(Some(version));
                if condition(entry, "Skipped") != "True" {
                    clusters.insert(cluster, Turn { stage, version });
                }
            }
        }
        let origin = match object["metadata"]["labels"]["windlass.dev/auto-run"].as_str() {
            Some(_)
                if object["metadata"]["annotations"]
                    .to_string()
                    .contains("isReturn") =>
            {
                Origin::Return
            }
            Some("version") => Origin::NewVersion,
            Some(_) => Origin::CatchUp,
            None if name_of(object).starts_with(&format!("{app}-run-")) => Origin::User,
            None if name_of(object).starts_with(&format!("{app}-retry-")) => Origin::Retry,
            None => Origin::Rollback,
        };
        Run {
            uid: text(object, "/metadata/uid").to_owned(),
            name: name_of(object).to_owned(),
            origin,
            clusters,
            version: latest,
            phase: view::phase(status),
            is_stuck: view::find(status, "Progressing")["reason"] == "UpdateRunStuck",
            is_stopped: object["spec"]["state"] == "Stop",
            is_aborted: condition(status, "Aborted") == "True",
            blames_check: items(&status["conditions"]).any(|it| {
                let message = text(it, "/message");
                message.contains("check ") && message.contains(" failed")
            }),
        }
    }
}
