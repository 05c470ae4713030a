//! Backups and restores of API servers, and the removal of the orphans that they leave behind.

use std::time::Duration;

use serde_json::Value;
use windlass_api::names::SECRETS_NAMESPACE;
use windlass_cluster::clock;
use windlass_simulator::{Backup, Server};

use super::World;
use crate::apps::{collection, gadget_definition, path};
use crate::fleet::{Delivery, HUB, add_node};
use crate::net::once_in;
use crate::oracle::history::Event;
use crate::oracle::verdicts::Situation;
use crate::oracle::view::{self, name_of};
use crate::oracle::{Replaced, Sight};
use crate::script::{Failure, Feature, Saved, Trait};
use crate::wish::Wish;

/// The minimum time to set up an API server. Hubs rely on that (`crates/cluster/src/cache/outage.rs`).
const SETTING_UP: Duration = Duration::from_secs(5);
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
    pub(super) fn back_up(&mut self) -> Option<()> {
        (self.migrating.is_empty() && self.unannounced.is_empty()).then(|| {
            let servers = self.stage.fleet.servers();
            self.saved = servers.map(|(name, it)| (name, it.backup())).collect();
            self.stage.oracle.backed_up();
        })
    }

    /// Stops an API server, and starts it from a backup after a delay.
    async fn replace(&mut self, name: &'static str, backup: &Backup) {
        self.troubles.recover(name);
        let server = self.stage.fleet.server(name);
        self.stage.oracle.fails(name, Failure::Down, SETTING_UP);
        server.set_up(false);
        clock::sleep(SETTING_UP).await;
        server.restore(backup);
        server.set_up(true);
        self.stage.oracle.recovers(name, Failure::Down);
    }

    /// The hub must then deliver the current versions again.
    pub(super) async fn restore_member(&mut self, member: &'static str) -> Option<()> {
        let saved = self.saved.remove(member)?;
        self.replace(member, &saved).await;
        self.stage
            .oracle
            .member_is_restored(&self.stage.fleet, member);
        self.restored.insert(member);
        // The backup may be from a failure of the node. All processes of a cluster restart after a restore.
        add_node(self.stage.fleet.server(member));
        self.stage.net.kill_agent(member);
        Some(())
    }

    /// Puts a cluster in a member's place that has only what the apps expect to find.
    pub(super) async fn replace_member(&mut self, member: &'static str) {
        let new = Server::new();
        add_node(&new);
        for wish in self.stage.oracle.wishes() {
            for (is_needed, object) in [
                (wish.app.has_gadget(), gadget_definition()),
                (wish.has(Feature::Namespaced), wish.namespace()),
            ] {
                if is_needed {
                    new.put(&collection(&object), &object);
                }
            }
        }
        // A backup from before has the wrong credentials.
        (self.saved, self.empty) = Default::default();
        self.replace(member, &new.backup()).await;
        self.stage
            .oracle
            .member_is_replaced(&self.stage.fleet, member);
        self.stage.net.kill_agent(member);
        self.unannounced.insert(member);
    }

    fn kubefleet_members(&self) -> Vec<&'static str> {
        let mut members = self.stage.fleet.members();
        members.retain(|it| self.stage.fleet.delivery(it) == Delivery::KubeFleet);
        members
    }

    /// Stops KubeFleet's agents for a while, as the manual says.
    async fn prepare(&self) {
        for member in self.kubefleet_members() {
            self.troubles
                .fail(member, Failure::Cut, Duration::from_secs(60))
                .await;
        }
    }

    pub(super) async fn restore(&mut self, how: Replaced, pause: Duration) -> Option<()> {
        let saved = self.saved.remove(HUB)?;
        self.prepare().await;
        self.replace(HUB, &saved).await;
        self.hub_is(how);
        for member in self.kubefleet_members() {
            self.stage.oracle.let_loose(member);
        }
        clock::sleep(pause).await;
        self.apply_again().await;
        Some(())
    }

    /// A hub ends by itself when it notices the restore. Users often stop one that has no leader election first.
    fn hub_is(&self, how: Replaced) {
        if how != Replaced::Unnoticed && !self.script.fleet.with.contains(&Trait::Elections) {
            self.hubs.kill();
        }
        self.stage.oracle.hub_is(&self.stage.fleet, how);
    }

    /// Replaces the hub's API server with an empty one, and restores its objects one by one.
    pub(super) async fn rebuild(&mut self, from: Saved) -> Option<()> {
        let empty = self.empty.clone()?;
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
            if !all.iter().any(is_paused) {
                self.stage.oracle.add(wish.name, Event::Paused(false));
            }
        }
        for wish in self.stage.oracle.wishes() {
            let namespace = wish.namespace();
            self.hub().put(&collection(&namespace), &namespace);
            // No Addon's controller runs here, so its render must be back before the placement.
            wish.variants().iter().for_each(|it| self.apply(it));
        }
        let values = serde_json::json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": SECRETS_NAMESPACE } });
        if all
            .iter()
            .any(|it| it["metadata"]["namespace"] == SECRETS_NAMESPACE)
        {
            self.hub().put(&collection(&values), &values);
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
        // The server establishes its CRDs in a task of its own.
        tokio::task::yield_now().await;
        self.apply_again().await;
        self.stage.oracle.hub_is_refilled();
        Some(())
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
        let copies = self.hub().objects("secrets").into_iter();
        let copies = copies.filter(|it| it["metadata"]["namespace"] == SECRETS_NAMESPACE);
        all.extend(copies.map(|it| Value::clone(&it)));
        all.iter().filter_map(restored).collect()
    }

    /// Users apply their current manifests, in any order.
    async fn apply_again(&mut self) {
        for wish in self.stage.oracle.wishes() {
            if once_in(&mut self.random, 2) {
                self.configure(&wish).await;
                clock::sleep(Duration::from_millis(self.random.below(2000))).await;
            }
            self.publish(&wish, Event::Published(wish.image().tag))
                .await;
            self.configure(&wish).await;
        }
    }

    /// Deletes what `windlass orphans` lists for an app: AppliedWorks without a binding or a placement, and bindings
    /// without either. Returns none if there is nothing.
    pub(super) async fn delete_orphans(&self, wish: &Wish) -> Option<()> {
        let (fleet, oracle) = (&self.stage.fleet, &self.stage.oracle);
        let mut result = None;
        for member in fleet.members() {
            let binding = view::all_bindings(fleet, wish.name).find(|it| it.cluster == member);
            if binding.is_some() && view::placement(self.hub(), wish.name).is_some() {
                continue;
            }
            let mut works = Vec::from_iter(view::applied_works(fleet.server(member), wish.name));
            works.retain(|it| name_of(it).trim_end_matches(".left") == work_of(wish));
            if !works.is_empty() && fleet.delivery(member) != Delivery::KubeFleet {
                oracle.purge(fleet, wish.name, Some(member));
                for work in works {
                    if self.delete_orphan(name_of(&work), member).await.is_ok() {
                        oracle.count(Situation::OrphansDeleted);
                        result = Some(());
                    }
                }
                oracle.purge(fleet, wish.name, None);
            } else if let Some(binding) = binding {
                self.delete_binding(wish, &binding);
                result = Some(());
            }
        }
        result
    }

    pub(super) async fn delete_orphan(&self, work: &str, member: &str) -> Result<(), String> {
        let credentials = self.credentials(member);
        let command = format!("orphans delete {work} --cluster {member} --yes {credentials}");
        self.windlass(&command).await
    }
}

/// The name of an app's first AppliedWork.
fn work_of(wish: &Wish) -> String {
    match wish.has(Feature::Namespaced) {
        true => format!("{0}.{0}-work", wish.name),
        false => format!("{}-work", wish.name),
    }
}
