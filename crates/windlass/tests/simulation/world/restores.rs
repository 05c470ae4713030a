//! Backups and restores of API servers, and the removal of what they leave behind.

use std::time::Duration;

use serde_json::Value;
use windlass_cluster::clock;
use windlass_sim::{Backup, text};

use super::World;
use crate::apps::{collection, path};
use crate::fleet::{Delivery, HUB, add_node, delete};
use crate::net::once_in;
use crate::oracle::history::Event;
use crate::oracle::verdicts::Situation;
use crate::oracle::view::{self, name_of, parent_of};
use crate::oracle::{Licence, Replaced, Sight};
use crate::script::{Failure, Feature, Saved, Trait};
use crate::wish::Wish;

/// The minimum time to set up an API server. Hubs rely on that (`crates/cluster/src/cache/outage.rs`).
const SETTING_UP: Duration = Duration::from_secs(5);
const APPLIED_WORKS: &str = "appliedworks.placement.kubernetes-fleet.io";
const WORKS: &str = "works.placement.kubernetes-fleet.io";
/// What the manual says to leave out of a backup.
const HISTORY: [&str; 6] = [
    "resourcebindings",
    "resourcesnapshots",
    "schedulingpolicysnapshots",
    "stagedupdateruns",
    "approvalrequests",
    "resourceplacementevictions",
];

/// Returns an object as a backup tool restores it: as a new object, without its status.
fn restored(object: &Value) -> Option<Value> {
    let mut object = Some(object.clone()).filter(|it| !view::is_deleted(it))?;
    let metadata = object.get_mut("metadata")?.as_object_mut()?;
    for field in [
        "uid",
        "resourceVersion",
        "creationTimestamp",
        "generation",
        "managedFields",
    ] {
        metadata.remove(field);
    }
    object.as_object_mut()?.remove("status");
    Some(object)
}

impl World {
    pub(super) fn back_up(&mut self) {
        if self.migrating.is_empty() {
            self.saved = self
                .stage
                .fleet
                .servers()
                .map(|(name, it)| (name, it.backup()))
                .collect();
            self.stage.oracle.backed_up();
        }
    }

    /// Stops an API server, and starts it from a backup after a delay.
    async fn replace(&mut self, name: &'static str, backup: &Backup) {
        self.troubles.recover(name);
        self.has_orphans = true;
        let server = self.stage.fleet.server(name);
        self.stage.oracle.fails(name, Failure::Down, SETTING_UP);
        server.set_up(false);
        clock::sleep(SETTING_UP).await;
        for wish in self.stage.oracle.wishes().iter().filter(|_| name == HUB) {
            self.note_unrecorded(wish);
        }
        server.restore(backup);
        server.set_up(true);
        self.stage.oracle.recovers(name);
    }

    /// The hub must then deliver the current versions again.
    pub(super) async fn restore_member(&mut self, member: &'static str) {
        let Some(saved) = self.saved.remove(member) else {
            return;
        };
        for wish in self.stage.oracle.wishes() {
            self.stage.oracle.guard_stranger(wish.name, member, None);
        }
        self.allow_all(Licence::Remove(Some(member)));
        self.replace(member, &saved).await;
        self.restored.insert(member);
        // The backup may be from a failure of the node. All processes of a cluster restart after a restore.
        add_node(self.stage.fleet.server(member));
        self.stage.net.kill_agent(member);
    }

    /// Does what the manual asks for before a restore.
    async fn prepare(&self) {
        for member in self.stage.fleet.members() {
            if self.stage.fleet.delivery(member) == Delivery::KubeFleet {
                // The hub can't see what such a cluster has, so its agent delivers whatever the hub then says.
                self.troubles
                    .fail(member, Failure::Cut, Duration::from_secs(60))
                    .await;
                self.allow_all(Licence::Remove(Some(member)));
            }
        }
    }

    /// Tells the oracle which clusters may have more of their binding's version than they record.
    fn note_unrecorded(&self, wish: &Wish) {
        for binding in view::bindings(self.hub(), wish.name) {
            let member = self.stage.fleet.member(&binding.cluster).unwrap();
            let works = self.stage.fleet.server(member).objects(APPLIED_WORKS);
            let work = works.iter().find(|it| name_of(it) == work_of(wish));
            let generation = binding.object["metadata"]["generation"].as_i64();
            if work.is_some_and(|it| recorded_generation(it) < generation)
                && self.stage.fleet.delivery(member) != Delivery::KubeFleet
            {
                self.stage
                    .oracle
                    .note_hazard(wish.name, member, Situation::RestoredBeforeRecord);
            }
        }
    }

    pub(super) async fn restore(&mut self, how: Replaced, pause: Duration) {
        let Some(saved) = self.saved.remove(HUB) else {
            return;
        };
        self.prepare().await;
        self.replace(HUB, &saved).await;
        self.hub_is(how);
        self.note_evictions();
        for wish in self.stage.oracle.wishes() {
            // The hub may deliver to a restored binding of a deselected cluster, and then remove the app again.
            let bindings = view::bindings(self.hub(), wish.name);
            if bindings
                .iter()
                .any(|it| it.object["spec"]["state"] == "Unscheduled")
            {
                self.stage.oracle.allow(wish.name, Licence::Reschedule);
            }
        }
        clock::sleep(pause).await;
        self.apply_again().await;
    }

    /// A hub ends by itself when it notices the restore. Users often stop one that has no leader election first.
    fn hub_is(&self, how: Replaced) {
        match how {
            _ if self.script.fleet.with.contains(&Trait::Elections) => {}
            Replaced::Unnoticed => {
                for wish in self.stage.oracle.wishes() {
                    for member in wish.members.keys() {
                        self.stage.oracle.note_hazard(
                            wish.name,
                            member,
                            Situation::RestoreUnnoticed,
                        );
                    }
                }
            }
            _ => self.hubs.kill(),
        }
        self.stage.oracle.hub_is(&self.stage.fleet, how);
    }

    /// The hub may execute the evictions that a restore has brought back.
    fn note_evictions(&self) {
        for eviction in view::of_both_scopes(self.hub(), "resourceplacementevictions") {
            let member = self
                .stage
                .fleet
                .member(text(&eviction, "/spec/clusterName"))
                .unwrap();
            self.stage.oracle.allow(
                text(&eviction, "/spec/placementName"),
                Licence::Evict(member),
            );
        }
    }

    /// Replaces the hub's API server with an empty one, and restores its objects one by one.
    pub(super) async fn rebuild(&mut self, from: Saved) {
        let Some(empty) = self.empty.clone() else {
            return;
        };
        self.saved.remove(HUB);
        let mut all = self.objects(from);
        self.prepare().await;
        self.replace(HUB, &empty).await;
        self.hub_is(Replaced::Rebuilt);
        for wish in self.stage.oracle.wishes() {
            let is_paused = |it: &Value| {
                name_of(it) == wish.name
                    && it["metadata"]["annotations"]["windlass.dev/pause"] == "true"
            };
            if from == Saved::Everything && wish.picks().is_some() {
                // The hub may pick a cluster before the bindings are back, and then has one too many.
                self.stage.oracle.allow(wish.name, Licence::Reschedule);
            }
            if !all.iter().any(is_paused) {
                self.stage.oracle.add(wish.name, Event::Paused(false));
            }
        }
        for namespace in self.stage.oracle.wishes().iter().map(Wish::namespace) {
            self.hub().put(&collection(&namespace), &namespace);
        }
        while !all.is_empty() {
            let object =
                all.swap_remove(usize::try_from(self.random.below(all.len() as u64)).unwrap());
            self.hub().put(&collection(&object), &object);
            self.stage.oracle.look(&self.stage.fleet, Sight::Backup);
            if once_in(&mut self.random, 4) {
                clock::sleep(Duration::from_millis(self.random.below(2000))).await;
            }
        }
        self.note_evictions();
        self.apply_again().await;
    }

    /// The objects in a backup of the hub.
    fn objects(&self, from: Saved) -> Vec<Value> {
        let wishes = self.stage.oracle.wishes();
        let manifests = wishes
            .iter()
            .flat_map(|it| it.content().into_iter().chain(it.rollout(&self.rules(it))));
        let get = |it: &Value| {
            crate::fleet::ask(
                self.hub(),
                "GET",
                &path(it),
                "application/json",
                &Value::Null,
            )
            .1
        };
        let mut all = Vec::from_iter(
            manifests
                .filter(|it| it.is_wanted)
                .map(|it| get(&it.object)),
        );
        for resource in HISTORY.iter().filter(|_| from == Saved::Everything) {
            all.extend(
                view::of_both_scopes(self.hub(), resource)
                    .iter()
                    .map(|it| Value::clone(it)),
            );
        }
        all.iter().filter_map(restored).collect()
    }

    /// Users apply their current manifests, in any order.
    async fn apply_again(&mut self) {
        for wish in self.stage.oracle.wishes() {
            if once_in(&mut self.random, 2) {
                self.configure(&wish);
                clock::sleep(Duration::from_millis(self.random.below(2000))).await;
            }
            self.publish(&wish, Event::Published(wish.image().tag));
            self.configure(&wish);
        }
    }

    /// Deletes what an app has on clusters without a binding. A cluster that leaves keeps its objects, a restored hub
    /// may pick other clusters, and the hub never deletes what was there before it.
    pub(super) async fn delete_orphans(&self, wish: &Wish) {
        let mut bindings = view::of_both_scopes(self.hub(), "resourcebindings");
        bindings.retain(|it| parent_of(it) == wish.name);
        let has_placement = view::placement(self.hub(), wish.name).is_some();
        for member in self.stage.fleet.members() {
            let own = bindings
                .iter()
                .find(|it| it["spec"]["targetCluster"] == member);
            let server = self.stage.fleet.server(member);
            if !self.has_orphans && !wish.has(Feature::Running) {
                continue;
            }
            if let Some(own) = own.filter(|_| has_placement) {
                // A deleted binding stays while it retains a claim.
                let copy = view::object(server, "deployments.apps", wish.name, "app");
                if view::is_deleted(own)
                    && copy.is_some_and(|it| it["metadata"]["ownerReferences"].is_null())
                {
                    delete(server, &path(&wish.deployment()));
                }
                continue;
            }
            let work = server
                .objects(APPLIED_WORKS)
                .into_iter()
                .find(|it| name_of(it) == work_of(wish));
            if work.is_some() || view::deployed(&self.stage.fleet, wish, member).is_some() {
                self.stage
                    .oracle
                    .allow(wish.name, Licence::Remove(Some(member)));
            }
            match (work, own) {
                (Some(work), _) if self.stage.fleet.delivery(member) == Delivery::KubeFleet => {
                    // The event of the deleted binding says to delete its Works.
                    let namespace = format!("fleet-member-{member}");
                    let mut works = self.hub().objects(WORKS);
                    works.retain(|it| {
                        it["metadata"]["namespace"] == namespace && parent_of(it) == wish.name
                    });
                    works
                        .iter()
                        .for_each(|it| self.stage.fleet.delete(&path(it)));
                    delete(server, &path(&work));
                }
                (Some(work), _) => {
                    let command = format!(
                        "orphans delete {} --cluster {member} --yes {}",
                        name_of(&work),
                        self.credentials(member)
                    );
                    drop(self.windlass(&command).await);
                }
                // `windlass orphans` lists such bindings.
                (None, Some(binding)) => self.stage.fleet.delete(&path(binding)),
                (None, None) if wish.has(Feature::Namespaced) => {
                    delete(server, &path(&wish.deployment()));
                }
                (None, None) => delete(server, &path(&wish.namespace())),
            }
        }
    }
}

/// The name of an app's first AppliedWork.
fn work_of(wish: &Wish) -> String {
    match wish.has(Feature::Namespaced) {
        true => format!("{0}.{0}-work", wish.name),
        false => format!("{}-work", wish.name),
    }
}

/// The generation of the binding whose version an AppliedWork records, if it records one.
fn recorded_generation(work: &Value) -> Option<i64> {
    let record = work["status"]["digest"].as_str()?;
    let generation = record.split('/').nth(5).and_then(|it| it.parse().ok());
    Some(generation.unwrap_or_else(|| panic!("the record {record:?} names no generation")))
}
