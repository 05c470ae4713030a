//! Stands in for KubeFleet's member agent. It joins on request, reports on its Works, and releases them when it leaves.
//! If it has a member, it also applies them there. The caller watches or polls, and calls [`Agent::reconcile`].

mod member;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use http::Method;
use jiff::SignedDuration;
use serde_json::{Value, json};
use windlass_api::labels::WORK_FINALIZER;
use windlass_cluster::clock;
use windlass_simulator::text;

use crate::paths::path;

const JSON: &str = "application/json";
/// The content type of a server-side apply.
pub const APPLY: &str = "application/apply-patch+yaml";

/// The answer of an API server. An error is a `Status`.
pub type Reply<T = Value> = Result<T, Value>;

/// The connection to an API server.
pub trait Connection: Send + Sync {
    /// Sends a request with a content type. A null body is empty.
    fn send(
        &self,
        method: Method,
        path: &str,
        type_: &str,
        body: &Value,
    ) -> impl Future<Output = Reply> + Send;
}

/// How a fake agent responds to its Works.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Behaviour {
    /// The objects are applied and available.
    #[default]
    Good,
    /// The objects can't be applied.
    Fails,
    /// The objects are applied, but not available.
    NotAvailable,
    /// The objects are applied, but their availability can't be tracked.
    Untracked,
    /// The objects are applied, but have drifted.
    Drifts,
    /// The agent works, but ignores the request to leave and restores its finalizers.
    HoldsOn,
    /// The agent reports what its member has, and repairs it. With any other behaviour, it answers each generation once.
    Observes,
    /// The agent reports nothing.
    Silent,
}

/// The agent of one cluster.
pub struct Agent<C> {
    hub: C,
    /// Where it applies its Works.
    pub member: Option<C>,
    /// What it reports.
    pub behaviour: Behaviour,
    /// How far the clock of its heartbeats is ahead.
    pub skew: SignedDuration,
    /// The Works (`namespace/name`) whose deletion it has seen.
    pub removed: BTreeSet<String>,
    /// The state of each Work that it has last answered, by UID.
    answered: BTreeMap<String, String>,
    /// The state of the InternalMemberCluster that it has last answered.
    reported: Option<String>,
}

impl<C: Connection> Agent<C> {
    /// An agent without a member.
    pub fn new(hub: C) -> Self {
        Self {
            hub,
            member: None,
            behaviour: Behaviour::default(),
            skew: SignedDuration::ZERO,
            removed: BTreeSet::new(),
            answered: BTreeMap::new(),
            reported: None,
        }
    }

    /// Makes the next reconcile send a heartbeat.
    pub fn beat(&mut self) {
        self.reported = None;
    }

    /// Acts on the InternalMemberCluster and the Works of its namespace.
    ///
    /// # Errors
    /// The first step that has failed or must wait. The next call tries it again.
    pub async fn reconcile(&mut self, cluster: Option<&Value>, works: &[Arc<Value>]) -> Reply<()> {
        let joins = cluster.is_some_and(|it| it["spec"]["state"] == "Join");
        let holds_on = self.behaviour == Behaviour::HoldsOn;
        if self.behaviour == Behaviour::Silent || cluster.is_none() && !holds_on {
            return Ok(());
        }
        let mut result = Ok(());
        for work in works {
            if joins || holds_on {
                result = result.and(self.answer(work, works).await);
            } else {
                self.answered.remove(text(work, "/metadata/uid"));
                self.set_finalizer(work, false).await?;
            }
        }
        match cluster.filter(|_| joins || !holds_on) {
            Some(cluster) => result.and(self.report(cluster).await),
            None => result,
        }
    }

    async fn answer(&mut self, work: &Value, all: &[Arc<Value>]) -> Reply<()> {
        let (uid, generation) = (text(work, "/metadata/uid"), &work["metadata"]["generation"]);
        let state = format!("{generation} {} {:?}", is_deleted(work), self.behaviour);
        let is_due = match self.behaviour {
            // The real agent looks at an available Work again after minutes.
            Behaviour::Observes => {
                !is_guarded(work) || !status::is_settled(work) || clock::now().as_second() % 20 < 2
            }
            Behaviour::HoldsOn => !is_guarded(work),
            _ => false,
        };
        if !is_due && self.answered.get(uid) == Some(&state) {
            return Ok(());
        }
        if !is_deleted(work) {
            self.set_finalizer(work, true).await?;
            self.apply(work, all).await?;
        } else {
            self.removed.insert(format!(
                "{}/{}",
                text(work, "/metadata/namespace"),
                name_of(work)
            ));
            if let Some(member) = self.member.as_ref().filter(|_| is_guarded(work)) {
                member::remove(member, work).await?;
            }
            self.set_finalizer(work, false).await?;
        }
        self.answered.insert(uid.to_owned(), state);
        Ok(())
    }

    async fn apply(&self, work: &Value, all: &[Arc<Value>]) -> Reply<()> {
        // The caller's copy may lack the last status, which lists what the Work had before.
        let Some(work) = &self.latest(work).await? else {
            return Ok(());
        };
        let live = match &self.member {
            Some(member) => member::apply(member, work, all).await?,
            None => Vec::new(),
        };
        let status = if self.behaviour == Behaviour::Observes {
            status::observed(work, &live)
        } else {
            // The Namespace may arrive in another Work a moment later.
            live.into_iter().try_for_each(|it| it.map(drop))?;
            status::scripted(work, self.behaviour)
        };
        set_status(&self.hub, work, status).await
    }

    async fn latest(&self, work: &Value) -> Reply<Option<Value>> {
        let live = get(&self.hub, &path(work)).await?;
        Ok(live.filter(|it| it["metadata"]["uid"] == work["metadata"]["uid"]))
    }

    /// Like the real agent, it replaces the whole Work, and drops a `false` that Go's `omitempty` omits.
    async fn set_finalizer(&self, work: &Value, is_wanted: bool) -> Reply<()> {
        let live = self.latest(work).await?;
        let Some(mut live) = live.filter(|it| is_guarded(it) != is_wanted) else {
            return Ok(());
        };
        let others = items(&live["metadata"]["finalizers"]).filter(|it| *it != WORK_FINALIZER);
        live["metadata"]["finalizers"] = others
            .cloned()
            .chain(is_wanted.then(|| WORK_FINALIZER.into()))
            .collect();
        if let Some(Value::Object(strategy)) = live.pointer_mut("/spec/applyStrategy") {
            strategy.retain(|key, value| key != "allowCoOwnership" || *value != false);
        }
        self.hub
            .send(Method::PUT, &path(work), JSON, &live)
            .await
            .map(drop)
    }

    async fn report(&mut self, cluster: &Value) -> Reply<()> {
        let state = format!(
            "{} {}",
            cluster["metadata"]["uid"], cluster["metadata"]["generation"]
        );
        if self.reported.as_ref() == Some(&state) {
            return Ok(());
        }
        let nodes = match self
            .member
            .as_ref()
            .filter(|_| self.behaviour == Behaviour::Observes)
        {
            Some(member) => get(member, "/api/v1/nodes").await?,
            None => None,
        };
        let status = status::of_cluster(cluster, nodes.as_ref(), clock::now() + self.skew);
        set_status(&self.hub, cluster, status).await?;
        self.reported = Some(state);
        Ok(())
    }
}

async fn get(server: &impl Connection, path: &str) -> Reply<Option<Value>> {
    match server.send(Method::GET, path, JSON, &Value::Null).await {
        Err(status) if status["code"] == 404 => Ok(None),
        other => other.map(Some),
    }
}

async fn merge(server: &impl Connection, path: &str, patch: Value) -> Reply<()> {
    let sent = server.send(Method::PATCH, path, "application/merge-patch+json", &patch);
    sent.await.map(drop)
}

/// Writes these fields of a status, unless the object has them.
async fn set_status(server: &impl Connection, object: &Value, status: Value) -> Reply<()> {
    if status
        .as_object()
        .into_iter()
        .flatten()
        .all(|(key, value)| object["status"][key] == *value)
    {
        return Ok(());
    }
    merge(
        server,
        &(path(object) + "/status"),
        json!({ "status": status }),
    )
    .await
}

fn items(list: &Value) -> std::slice::Iter<'_, Value> {
    list.as_array().map(|it| it.iter()).unwrap_or_default()
}

fn manifests(work: &Value) -> std::slice::Iter<'_, Value> {
    items(&work["spec"]["workload"]["manifests"])
}

fn name_of(object: &Value) -> &str {
    text(object, "/metadata/name")
}

fn is_deleted(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

fn is_guarded(work: &Value) -> bool {
    items(&work["metadata"]["finalizers"]).any(|it| it == WORK_FINALIZER)
}
