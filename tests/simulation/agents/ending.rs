//! What must be true of agents once the fleet is idle, whatever has happened before.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_simulator::text;

use super::Crew;
use crate::fleet::{HUB, ask};
use crate::net::once_in;
use crate::oracle::conduct::{Request, WORKS, has_task, objects_in};
use crate::oracle::view::condition;

/// An idle agent must send only heartbeats and watches for this long.
const REST: Duration = Duration::from_secs(60);
/// How long an agent may take to become idle. It notices a dead watch only when that should have ended.
const PATIENCE: Duration = Duration::from_secs(420);
/// How long a running agent may take to repair drift.
const REPAIR: Duration = Duration::from_secs(1);
/// The same after a restart, which includes the wait for the Lease.
const REPAIR_AFTER_RESTART: Duration = Duration::from_secs(45);
const IMAGE: &str = "/spec/template/spec/containers/0/image";

/// A Deployment that somebody has edited on a member.
struct Drift {
    member: &'static str,
    path: String,
    image: Value,
}

impl Crew {
    /// The first violation by a request of an agent.
    pub(crate) fn conduct(&self) -> Result<(), String> {
        self.net.conduct().broken.clone().map_or(Ok(()), Err)
    }

    /// Waits until agents send only heartbeats and watches. The error is the last request of one that goes on.
    pub(crate) async fn rest(&self) -> Result<(), Box<Request>> {
        let end = clock::monotonic() + PATIENCE;
        loop {
            let last = self.net.conduct().last_request.clone();
            match last.filter(|it| it.at.elapsed() < REST) {
                None => return Ok(()),
                Some(it) if it.at > end => return Err(Box::new(it)),
                Some(it) => clock::sleep_until(it.at + REST).await,
            }
        }
    }

    /// Stops the hub's API server for good, and edits the placed Deployments before and after a restart of the agents.
    /// The agents must repair them, and delete nothing.
    pub(crate) async fn repair_without_hub(&mut self) -> Result<(), String> {
        let drifts = Vec::from_iter(
            self.fleet
                .agents()
                .into_iter()
                .flat_map(|it| self.placed(it)),
        );
        if drifts.is_empty() {
            return self.conduct();
        }
        self.net.note(|| "the hub is gone".to_owned());
        match once_in(&mut self.random, 2) {
            true => self.fleet.server(HUB).set_up(false),
            false => self.fleet.server(HUB).set_frozen(true),
        }
        let before = self.owned();
        self.repair(&drifts, REPAIR).await?;
        for member in self.fleet.agents() {
            self.net.kill_agent(member);
        }
        self.repair(&drifts, REPAIR_AFTER_RESTART).await?;
        match before.difference(&self.owned()).next() {
            Some(lost) => Err(format!("without the hub, {lost} is deleted or released")),
            None => self.conduct(),
        }
    }

    async fn repair(&self, drifts: &[Drift], limit: Duration) -> Result<(), String> {
        let send = |it: &Drift, method, body: &Value| {
            let type_ = "application/json-patch+json";
            ask(self.fleet.server(it.member), method, &it.path, type_, body).1
        };
        let edit = json!([{ "op": "replace", "path": IMAGE, "value": "edited:0" }]);
        drifts.iter().for_each(|it| drop(send(it, "PATCH", &edit)));
        let is_left = |it: &&Drift| send(it, "GET", &Value::Null).pointer(IMAGE) != Some(&it.image);
        let end = clock::monotonic() + limit;
        while let Some(Drift { member, path, .. }) = drifts.iter().find(is_left) {
            if clock::monotonic() >= end {
                return Err(format!(
                    "without the hub, {path} on {member} is not repaired within {limit:?}"
                ));
            }
            clock::sleep(REPAIR).await;
        }
        Ok(())
    }

    /// The Deployments that a member's agent has applied and must repair.
    fn placed(&self, member: &'static str) -> Vec<Drift> {
        let works = self.fleet.server(HUB).objects(WORKS);
        let namespace = format!("fleet-member-{member}");
        let all = || {
            works
                .iter()
                .filter(|it| it["metadata"]["namespace"] == namespace)
        };
        let heads = all().filter(|work| {
            has_task(work, "Deliver")
                && condition(&work["status"], "Applied") == "True"
                && work["spec"]["applyStrategy"]["whenToApply"] != "IfNotDrifted"
        });
        let heads = Vec::from_iter(heads.map(|it| text(it, "/metadata/name")));
        let head_of = |name: &str| {
            name.split_once("-pack-")
                .map(|(base, _)| format!("{base}-work"))
        };
        let is_applied = |work: &Value| {
            let name = text(work, "/metadata/name");
            heads.contains(&head_of(name).as_deref().unwrap_or(name))
        };
        let manifests = Vec::from_iter(
            all()
                .filter(|it| is_applied(it))
                .flat_map(|it| objects_in(it)),
        );
        let deployments = manifests.iter().filter(|it| it["kind"] == "Deployment");
        let drift = |it: &Value| Drift {
            member,
            path: format!(
                "/apis/apps/v1/namespaces/{}/deployments/{}",
                text(it, "/metadata/namespace"),
                text(it, "/metadata/name")
            ),
            image: it.pointer(IMAGE).unwrap().clone(),
        };
        deployments.map(drift).collect()
    }

    /// The objects with an owner on the clusters with an agent.
    fn owned(&self) -> BTreeSet<String> {
        let mut all = BTreeSet::new();
        for member in self.fleet.agents() {
            let resources = [
                "namespaces",
                "configmaps",
                "deployments.apps",
                "persistentvolumeclaims",
            ];
            for it in resources
                .map(|it| self.fleet.server(member).objects(it))
                .concat()
            {
                let meta = &it["metadata"];
                if meta["ownerReferences"].is_array() {
                    all.insert(format!("{} ({}) on {member}", meta["name"], meta["uid"]));
                }
            }
        }
        all
    }
}
