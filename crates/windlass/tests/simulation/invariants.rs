//! What holds at every moment, and what has to be true in the end (docs/design.md).

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use windlass_sim::text;

use crate::apps::PICKED;
use crate::fleet::{Fleet, HUB, MEMBERS};
use crate::net::{Observer, Write};

/// Where an app was seen, and which object of it.
type Place = (&'static str, String);

/// An object of an app on a cluster.
#[derive(Clone, Debug, PartialEq)]
struct Seen {
    uid: String,
    version: u64,
}

/// Whether a cluster has a version that the hub does not know, and nobody has accepted the hub's. The hub can't tell how
/// that version fares, and the other clusters don't wait for somebody to decide.
fn keeps_its_version(fleet: &Fleet, app: &str, member: &str) -> bool {
    let hub = fleet.server(HUB);
    let bindings = hub.objects("clusterresourcebindings.placement.kubernetes-fleet.io");
    bindings.iter().any(|binding| {
        let conditions = binding
            .pointer("/status/conditions")
            .and_then(Value::as_array);
        let mut conditions = conditions.into_iter().flatten();
        let metadata = &binding["metadata"];
        metadata["labels"]["kubernetes-fleet.io/parent-CRP"] == app
            && binding["spec"]["targetCluster"] == member
            && metadata["annotations"]["windlass.dev/replace-version"].is_null()
            && conditions.any(|condition| condition["type"] == "VersionKept")
    })
}

#[derive(Default)]
struct State {
    seen: BTreeMap<Place, Seen>,
    /// Apps that may go from some cluster, or come anew: somebody asked for it.
    free: BTreeSet<String>,
    /// Apps that have been available on all their clusters, since their policy changed last; and whether they pick them.
    whole: BTreeMap<String, bool>,
    /// Apps that may go from a cluster, since somebody evicts them.
    evicted: BTreeSet<(String, &'static str)>,
    /// Apps that are rolled out in stages, and the version that the first stage had when the next one was approved.
    approved: BTreeMap<String, u64>,
    /// What resource snapshots hold, by name: the version of each resource.
    snapshots: BTreeMap<String, Held>,
    /// Snapshots that a cluster has got, but could not apply completely: its name and theirs.
    partial: BTreeSet<(String, String)>,
    /// The conditions of placements, by UID and type: the status, and since when.
    conditions: BTreeMap<(String, String), (String, String)>,
    /// Apps whose ConfigMap somebody has deleted on the hub.
    incomplete: BTreeSet<String>,
    /// UIDs of other people's objects, by the cluster and the app beside which they are.
    strangers: BTreeMap<(&'static str, String), String>,
    broken: Option<String>,
}

/// Name of other people's objects.
pub const STRANGER: &str = "stranger";

/// The resources that make an app. A snapshot may have a new version of one and an old one of the other, if the hub has yet
/// to see that the other has changed.
const RESOURCES: [(&str, &str); 2] = [
    ("configmaps", "ConfigMap"),
    ("deployments.apps", "Deployment"),
];

/// The version of each of these.
type Held = [Option<u64>; 2];

/// See the module.
#[derive(Default)]
pub struct Invariants(Mutex<State>);

/// Whether an object is one of those that make an app.
pub fn is_app(object: &Value) -> bool {
    text(object, "/metadata/name") == "app"
}

/// Which version of its app an object is: the user counts them.
pub fn version(object: &Value) -> u64 {
    let image = object
        .pointer("/spec/template/spec/containers/0/image")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let given = match image.rsplit_once(':') {
        Some((_, tag)) => tag,
        None => text(object, "/data/version"),
    };
    given.parse().unwrap_or_default()
}

/// A condition of a status: `True`, `False`, `Unknown` or nothing.
pub fn condition<'a>(status: &'a Value, type_: &str) -> &'a str {
    let conditions = status["conditions"].as_array().into_iter().flatten();
    let mut found = conditions.filter(|condition| condition["type"] == type_);
    found
        .next()
        .map_or("", |condition| text(condition, "/status"))
}

/// Whether a Deployment runs as its spec has it.
fn runs(deployment: &Value) -> bool {
    let number = |pointer: &str| {
        deployment
            .pointer(pointer)
            .and_then(Value::as_u64)
            .unwrap_or_default()
    };
    let wanted = number("/spec/replicas");
    number("/status/observedGeneration") >= number("/metadata/generation")
        && number("/status/updatedReplicas") >= wanted
        && number("/status/availableReplicas") >= wanted
}

/// Whether an update run of an app found no cluster for its first stage.
fn leaves_out_first_stage(fleet: &Fleet, app: &str) -> bool {
    let runs = "clusterstagedupdateruns.placement.kubernetes-fleet.io";
    fleet.server(HUB).objects(runs).iter().any(|run| {
        let first = &run["status"]["stagesStatus"][0];
        text(run, "/spec/placementName") == app
            && first.is_object()
            && first["clusters"].as_array().is_none_or(Vec::is_empty)
    })
}

impl Invariants {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// Somebody changes where an app is placed, or no longer wants it.
    pub fn release(&self, app: &str) {
        let mut state = self.state();
        state.free.insert(app.to_owned());
        state.whole.remove(app);
    }

    /// The hub's API server is as it was before: names of snapshots may come to stand for something else.
    pub fn restored(&self) {
        let mut state = self.state();
        state.snapshots.clear();
        state.conditions.clear();
    }

    /// An app is available everywhere, and nobody evicts it.
    pub fn is_whole(&self, app: &str, picks: bool) {
        let mut state = self.state();
        state.whole.insert(app.to_owned(), picks);
        state.free.remove(app);
        state.evicted.retain(|(evicted, _)| evicted != app);
    }

    /// Somebody makes clusters of an app unavailable, or may have: it gives up an update run, or deletes what clusters have.
    pub fn is_interrupted(&self, app: &str) {
        self.state().whole.remove(app);
    }

    /// Somebody has deleted the ConfigMap of an app.
    pub fn may_lose_config(&self, app: &str) {
        self.state().incomplete.insert(app.to_owned());
    }

    /// Somebody else has an object beside an app.
    pub fn add_stranger(&self, member: &'static str, app: &str, uid: &str) {
        let place = (member, app.to_owned());
        self.state().strangers.insert(place, uid.to_owned());
    }

    /// Other people's objects beside apps that nobody wants any more. They may go from now on.
    pub fn take_strangers(
        &self,
        is_wanted: impl Fn(&str, &str) -> bool,
    ) -> Vec<(&'static str, String)> {
        let strangers = std::mem::take(&mut self.state().strangers);
        let (stay, go) = strangers
            .into_iter()
            .partition(|((member, app), _)| is_wanted(member, app));
        let go: BTreeMap<_, String> = go;
        self.state().strangers = stay;
        go.into_keys().collect()
    }

    /// A cluster is as it was before.
    pub fn forget_strangers(&self, member: &str) {
        self.state().strangers.retain(|(of, _), _| *of != member);
    }

    pub fn evict(&self, app: &str, member: &'static str) {
        self.state().evicted.insert((app.to_owned(), member));
    }

    /// An app is rolled out in stages from the beginning.
    pub fn is_staged(&self, app: &str) {
        self.state().approved.insert(app.to_owned(), 0);
    }

    /// The cluster of the first stage is away.
    pub fn leaves_out_first_stage(&self) {
        self.state().approved.clear();
    }

    /// Somebody approves that an app goes from the first stage to the next one.
    pub fn approve(&self, fleet: &Fleet, app: &str) {
        let objects = ["configmaps", "deployments.apps"]
            .map(|resource| fleet.server(MEMBERS[0]).objects(resource))
            .concat();
        let there = objects
            .iter()
            .filter(|object| text(object, "/metadata/namespace") == app && is_app(object))
            .map(|object| version(object));
        let there = there.max().unwrap_or_default();
        let mut state = self.state();
        if let Some(approved) = state.approved.get_mut(app) {
            *approved = there.max(*approved);
        }
    }

    /// The first thing that went wrong.
    pub fn broken(&self) -> Option<String> {
        self.state().broken.clone()
    }
}

impl Observer for Invariants {
    /// Looks at everything there is.
    fn written(&self, fleet: &Fleet, _: &Write<'_>) {
        let state = &mut *self.state();
        if state.broken.is_none() {
            state.broken = state
                .nothing_is_lost(fleet)
                .or_else(|| state.strangers_stay(fleet))
                .or_else(|| state.few_are_unavailable(fleet))
                .or_else(|| state.stages_are_in_order(fleet))
                .or_else(|| state.statuses_are_true(fleet))
                .or_else(|| state.conditions_are_sound(fleet));
        }
    }
}

impl State {
    /// Nothing on a member is deleted, made anew or downgraded unless somebody asked for it.
    fn nothing_is_lost(&mut self, fleet: &Fleet) -> Option<String> {
        let mut found = BTreeMap::new();
        for member in MEMBERS {
            for (resource, _) in RESOURCES {
                for object in fleet.server(member).objects(resource) {
                    let app = text(&object, "/metadata/namespace");
                    if !is_app(&object) {
                        continue;
                    }
                    let seen = Seen {
                        uid: text(&object, "/metadata/uid").to_owned(),
                        version: version(&object),
                    };
                    found.insert((member, format!("{app}/{resource}")), seen);
                }
            }
        }
        for ((member, what), old) in &self.seen {
            let (app, resource) = what.split_once('/').unwrap_or_default();
            if resource == "configmaps" && self.incomplete.contains(app) {
                continue;
            }
            if self.free.contains(app) || self.evicted.contains(&(app.to_owned(), *member)) {
                continue;
            }
            match found.get(&(*member, what.clone())) {
                None => return Some(format!("{what} is deleted on {member}")),
                Some(new) if new.uid != old.uid => {
                    return Some(format!("{what} is made anew on {member}"));
                }
                Some(new) if new.version < old.version => {
                    return Some(format!(
                        "{what} goes back on {member} from {} to {}",
                        old.version, new.version
                    ));
                }
                Some(_) => {}
            }
        }
        self.seen = found;
        None
    }

    /// Nobody else's object is touched.
    fn strangers_stay(&self, fleet: &Fleet) -> Option<String> {
        let lost = self.strangers.iter().find(|((member, app), uid)| {
            let objects = fleet.server(member).objects("configmaps");
            !objects.iter().any(|object| {
                text(object, "/metadata/uid") == *uid
                    && text(object, "/metadata/namespace") == app
                    && object["metadata"]["ownerReferences"].is_null()
            })
        });
        lost.map(|((member, app), _)| {
            format!("somebody else's object beside {app} on {member} is changed or gone")
        })
    }

    /// An app whose policy does not change is unavailable on one cluster at most: `maxUnavailable: 1`, and a disruption
    /// budget that says the same.
    fn few_are_unavailable(&self, fleet: &Fleet) -> Option<String> {
        let mut found: BTreeMap<&str, (usize, Vec<&str>)> = BTreeMap::new();
        for app in self.whole.keys() {
            found.insert(app, (0, Vec::new()));
        }
        for member in MEMBERS {
            for object in fleet.server(member).objects("deployments.apps") {
                match found.get_mut(text(&object, "/metadata/namespace")) {
                    Some((running, _)) if runs(&object) => *running += 1,
                    Some((_, unavailable)) => unavailable.push(member),
                    None => {}
                }
            }
        }
        found
            .into_iter()
            .find_map(|(app, (mut running, mut unavailable))| {
                if unavailable.len() > 1 || running + 1 < PICKED {
                    let before = unavailable.len();
                    unavailable.retain(|member| !keeps_its_version(fleet, app, member));
                    running += before - unavailable.len();
                }
                if unavailable.len() > 1 {
                    return Some(format!(
                        "{app} is unavailable on {} at once",
                        unavailable.join(" and ")
                    ));
                }
                let is_too_few = self.whole[app] && running + 1 < PICKED;
                is_too_few.then(|| format!("{app} is available on {running} clusters of {PICKED}"))
            })
    }

    /// No version comes to the second stage before it was on the first one and somebody has approved it. A first stage
    /// without a cluster is left out.
    fn stages_are_in_order(&mut self, fleet: &Fleet) -> Option<String> {
        for ((member, what), seen) in &self.seen {
            let app = what.split('/').next().unwrap_or_default();
            let Some(approved) = self.approved.get_mut(app) else {
                continue;
            };
            if *member == MEMBERS[0] || seen.version <= *approved {
                continue;
            }
            if !leaves_out_first_stage(fleet, app) {
                return Some(format!(
                    "{what} has version {} on {member}, and {approved} is approved",
                    seen.version
                ));
            }
            // The run that says so may be gone later.
            *approved = seen.version;
        }
        None
    }

    fn note_partial(&mut self, fleet: &Fleet) {
        let bindings = "clusterresourcebindings.placement.kubernetes-fleet.io";
        for binding in fleet.server(HUB).objects(bindings) {
            if condition(&binding["status"], "Applied") == "False" {
                let part = |path| text(&binding, path).to_owned();
                self.partial.insert((
                    part("/spec/targetCluster"),
                    part("/status/observedResourceSnapshotName"),
                ));
            }
        }
    }

    /// No status claims a version that is not there, also while a newer one waits, or fails before the apply.
    fn statuses_are_true(&mut self, fleet: &Fleet) -> Option<String> {
        self.note_partial(fleet);
        let hub = fleet.server(HUB);
        for placement in hub.objects("clusterresourceplacements.placement.kubernetes-fleet.io") {
            let app = text(&placement, "/metadata/name");
            let entries = placement["status"]["placementStatuses"].as_array();
            for entry in entries.into_iter().flatten() {
                let (cluster, index) = (
                    text(entry, "/clusterName"),
                    text(entry, "/observedResourceIndex"),
                );
                let goes = self.free.contains(app)
                    || self
                        .evicted
                        .iter()
                        .any(|(evicted, member)| evicted == app && *member == cluster);
                let name = format!("{app}-{index}-snapshot");
                let is_partial = self.partial.contains(&(cluster.to_owned(), name.clone()));
                if goes || is_partial && condition(entry, "Applied") != "True" {
                    continue;
                }
                let Some(claimed) = self.snapshot(fleet, &name) else {
                    continue;
                };
                let there: Held = RESOURCES.map(|(resource, _)| {
                    let what = format!("{app}/{resource}");
                    let mut all = self.seen.iter();
                    let seen = all.find(|((member, seen), _)| *member == cluster && *seen == what);
                    seen.map(|(_, seen)| seen.version)
                });
                // What is no longer wanted is deleted before the status says so.
                let claimed = match (self.incomplete.contains(app), claimed) {
                    (true, [_, deployment]) => [None, deployment],
                    (false, all) => all,
                };
                if there
                    .iter()
                    .zip(&claimed)
                    .any(|(there, claimed)| there < claimed)
                {
                    return Some(format!(
                        "{app}'s status says that {cluster} has versions {claimed:?}, and it has {there:?}"
                    ));
                }
            }
        }
        None
    }

    /// No condition is about a generation that does not exist yet, and its time changes only with its status.
    fn conditions_are_sound(&mut self, fleet: &Fleet) -> Option<String> {
        let known = std::mem::take(&mut self.conditions);
        let placements = "clusterresourceplacements.placement.kubernetes-fleet.io";
        for placement in fleet.server(HUB).objects(placements) {
            let generation = placement["metadata"]["generation"].as_i64();
            let conditions = placement["status"]["conditions"].as_array();
            for condition in conditions.into_iter().flatten() {
                let part = |name| text(condition, name).to_owned();
                let about = (text(&placement, "/metadata/uid").to_owned(), part("/type"));
                let now = (part("/status"), part("/lastTransitionTime"));
                let before = known.get(&about);
                if before.is_some_and(|before| before.0 == now.0 && before.1 != now.1) {
                    return Some(format!("{about:?} was {before:?}, and is {now:?}"));
                }
                if condition["observedGeneration"].as_i64() > generation {
                    return Some(format!("{condition} is ahead of generation {generation:?}"));
                }
                self.conditions.insert(about, now);
            }
        }
        None
    }

    /// What a resource snapshot holds; none: it is gone.
    fn snapshot(&mut self, fleet: &Fleet, name: &str) -> Option<Held> {
        if let Some(version) = self.snapshots.get(name) {
            return Some(*version);
        }
        let all = fleet
            .server(HUB)
            .objects("clusterresourcesnapshots.placement.kubernetes-fleet.io");
        let snapshot = all
            .iter()
            .find(|object| text(object, "/metadata/name") == name)?;
        let resources = snapshot["spec"]["selectedResources"].as_array()?;
        let held = RESOURCES.map(|(_, kind)| {
            let found = resources.iter().find(|object| object["kind"] == kind);
            found.map(version)
        });
        self.snapshots.insert(name.to_owned(), held);
        Some(held)
    }
}
