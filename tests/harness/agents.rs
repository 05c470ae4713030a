//! Runs the stand-in for KubeFleet's agent for many clusters. They share one connection to the hub, and respond at once.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use http::{Method, Request};
use kube::api::{Api, DynamicObject};
use kube::core::{ApiResource, TypeMeta};
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::Notify;
use windlass_api::pull::{InternalMemberCluster, Work};
use windlass_cluster::clock;
pub use windlass_fakes::agent::Behaviour;
use windlass_fakes::agent::{Agent, Connection, Reply};

use crate::Fleet;
use crate::reader::connect;
use crate::time::{self, Tasks};

/// The delay before an agent retries.
const RETRY: Duration = Duration::from_millis(100);
const HEARTBEAT: Duration = Duration::from_secs(1);

/// The fake agents of all clusters. They stop when this is dropped.
pub struct Agents {
    shared: Arc<Shared>,
    tasks: Tasks,
}

struct Shared {
    hub: Client,
    clusters: Mutex<BTreeMap<String, Arc<Cluster>>>,
}

struct Cluster {
    agent: tokio::sync::Mutex<Agent<Remote>>,
    /// The InternalMemberCluster and the Works, by kind and name.
    objects: Mutex<BTreeMap<String, Arc<Value>>>,
    changed: Notify,
}

impl Agents {
    /// Starts an agent for every cluster that the hub asks to join.
    ///
    /// # Panics
    /// If the hub's API server is unreachable.
    #[must_use]
    pub fn start(fleet: &Fleet) -> Self {
        let agents = Self::connect(fleet);
        // The members of a suite in pull mode have our agent.
        let own: Vec<String> = fleet.agents().keys().cloned().collect();
        let own = own.iter().filter(|_| crate::is_pull());
        let others = own.map(|name| format!("metadata.namespace!=fleet-member-{name}"));
        agents.watch(&others.collect::<Vec<_>>().join(","));
        agents
    }

    /// Starts only the agent of one member. It applies its Works there, reports what it sees, and sends heartbeats.
    #[must_use]
    pub fn on_member(fleet: &Fleet, name: &str) -> Self {
        let agents = Self::connect(fleet);
        agents.apply_on(name, &fleet.kubeconfig(name));
        agents.behave(name, Behaviour::Observes);
        agents.watch(&format!("metadata.namespace=fleet-member-{name}"));
        let cluster = Arc::clone(&agents.shared.clusters.lock()[name]);
        agents.tasks.spawn(async move {
            loop {
                clock::sleep(HEARTBEAT).await;
                cluster.agent.lock().await.beat();
                cluster.changed.notify_one();
            }
        });
        agents
    }

    fn connect(fleet: &Fleet) -> Self {
        let tasks = Tasks::new();
        let shared = Arc::new(Shared {
            hub: tasks.block_on(connect(&fleet.kubeconfig("hub"))),
            clusters: Mutex::default(),
        });
        Self { shared, tasks }
    }

    /// Serves the objects that a field selector matches.
    fn watch(&self, fields: &str) {
        let served = watcher::Config::default().fields(fields);
        for kind in [
            ApiResource::erase::<InternalMemberCluster>(&()),
            ApiResource::erase::<Work>(&()),
        ] {
            let watch = Arc::clone(&self.shared).watch(kind, served.clone());
            self.tasks.spawn(watch);
        }
    }

    /// Changes an agent, and lets it act on that.
    fn change(&self, name: &str, change: impl FnOnce(&mut Agent<Remote>) + Send + 'static) {
        let (shared, name) = (Arc::clone(&self.shared), name.to_owned());
        let changed = self.tasks.spawn(async move {
            let cluster = shared.cluster(&name);
            change(&mut *cluster.agent.lock().await);
            if cluster.reconcile().await.is_err() {
                cluster.changed.notify_one();
            }
        });
        self.tasks
            .block_on(changed)
            .expect("the agent doesn't panic");
    }

    /// Changes the behaviour of a cluster's agent.
    pub fn behave(&self, cluster: &str, behaviour: Behaviour) {
        self.change(cluster, move |agent| agent.behaviour = behaviour);
    }

    /// Gives the agent of a cluster a real member to apply to.
    pub fn apply_on(&self, cluster: &str, kubeconfig: &Path) {
        let member = Remote(self.tasks.block_on(connect(kubeconfig)));
        self.change(cluster, |agent| agent.member = Some(member));
    }

    /// Skews the clock of a cluster's agent.
    pub fn set_clock(&self, cluster: &str, hours: i64) {
        self.change(cluster, move |agent| {
            agent.skew = jiff::SignedDuration::from_hours(hours);
        });
    }

    /// Sends a heartbeat for a cluster.
    pub fn beat(&self, cluster: &str) {
        self.change(cluster, Agent::beat);
    }

    /// Sends heartbeats for the clusters until `limit` has passed. Calls `look` after each heartbeat.
    pub fn beat_for(&self, limit: Duration, clusters: &[&str], look: impl Fn(&str)) {
        let end = time::monotonic() + limit;
        while time::monotonic() < end {
            for cluster in clusters {
                self.beat(cluster);
                look(cluster);
            }
            time::pass(Duration::from_millis(200));
        }
    }

    /// The Works (`namespace/name`) whose deletion the agents have seen.
    #[must_use]
    pub fn removed(&self) -> BTreeSet<String> {
        let clusters = self.shared.clusters.lock().clone().into_values();
        let removed = |it: Arc<Cluster>| self.tasks.block_on(it.agent.lock()).removed.clone();
        clusters.flat_map(removed).collect()
    }
}

impl Shared {
    /// Starts the agent of a cluster, unless it runs.
    fn cluster(&self, name: &str) -> Arc<Cluster> {
        let start = || {
            let cluster = Arc::new(Cluster {
                agent: Agent::new(Remote(self.hub.clone())).into(),
                objects: Mutex::default(),
                changed: Notify::new(),
            });
            clock::spawn("fake agent", Arc::clone(&cluster).work(name.to_owned()));
            cluster
        };
        Arc::clone(
            self.clusters
                .lock()
                .entry(name.to_owned())
                .or_insert_with(start),
        )
    }

    async fn watch(self: Arc<Self>, kind: ApiResource, served: watcher::Config) {
        let api = Api::<DynamicObject>::all_with(self.hub.clone(), &kind);
        let mut events = watcher(api, served).boxed();
        while let Some(event) = events.next().await {
            let (mut object, exists) = match event {
                Ok(Event::Apply(object) | Event::InitApply(object)) => (object, true),
                Ok(Event::Delete(object)) => (object, false),
                Ok(_) => continue,
                Err(_) => {
                    clock::sleep(RETRY).await;
                    continue;
                }
            };
            let namespace = object.namespace().unwrap_or_default();
            let Some(name) = namespace.strip_prefix("fleet-member-") else {
                continue;
            };
            object.types = Some(TypeMeta {
                api_version: kind.api_version.clone(),
                kind: kind.kind.clone(),
            });
            let (cluster, key) = (
                self.cluster(name),
                format!("{}/{}", kind.kind, object.name_any()),
            );
            match exists {
                true => cluster.objects.lock().insert(key, json!(object).into()),
                false => cluster.objects.lock().remove(&key),
            };
            cluster.changed.notify_one();
        }
    }
}

impl Cluster {
    async fn work(self: Arc<Self>, name: String) {
        loop {
            self.changed.notified().await;
            while let Err(status) = self.reconcile().await {
                eprintln!("the agent of {name}: {}", status["message"]);
                clock::sleep(RETRY).await;
            }
        }
    }

    async fn reconcile(&self) -> Reply<()> {
        let mut agent = self.agent.lock().await;
        let objects = self.objects.lock().clone().into_values();
        let (works, cluster): (Vec<_>, Vec<_>) = objects.partition(|it| it["kind"] == "Work");
        agent
            .reconcile(cluster.first().map(Arc::as_ref), &works)
            .await
    }
}

struct Remote(Client);

impl Connection for Remote {
    async fn send(&self, method: Method, path: &str, type_: &str, body: &Value) -> Reply {
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", type_);
        let request = request.body(body.into_bytes()).expect("the path is valid");
        self.0.request(request).await.map_err(|error| match error {
            kube::Error::Api(status) => json!(status),
            other => json!({ "message": other.to_string() }),
        })
    }
}

/// Whether a user may bypass the guard rails in a namespace of the hub.
///
/// # Panics
/// If the access review fails.
#[must_use]
pub fn may_bypass(fleet: &Fleet, user: &str, namespace: &str) -> bool {
    let review = json!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
        "spec": {"user": user, "resourceAttributes": {"verb": "bypass", "group": "windlass.dev",
                 "resource": "guardrails", "namespace": namespace}},
    });
    let ask = "create -f - -o jsonpath={.status.allowed}";
    let answer = fleet.try_kubectl("hub", ask, Some(&review.to_string()));
    answer.expect("the hub tells") == "true"
}
