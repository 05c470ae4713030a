//! What happens each second without a step: users approve stages, claims get volumes, an operator reports on its
//! custom resource, another one replaces owners, and the oracle sees Pods that have become available.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::{Server, text};

use super::Stage;
use crate::apps::path;
use crate::fleet::{Delivery, HUB, merge};
use crate::oracle::Sight;
use crate::oracle::history::Event;
use crate::oracle::rules::STAGES;
use crate::oracle::view::{self, GADGETS, condition};
use crate::script::synced::SHOP;
use crate::script::{Feature, Setting};
use crate::wish::Wish;

/// How long the operator lags or doubts after a change.
const OPERATOR_NEEDS: Duration = Duration::from_secs(20);

pub(super) struct Clerk {
    stage: Stage,
    /// How long users take to approve a stage.
    pub approval: Mutex<Duration>,
    /// When each generation of an object was first seen.
    seen: Mutex<BTreeMap<String, Instant>>,
}

impl Clerk {
    pub(super) fn start(stage: &Stage, setting: &Setting) -> Arc<Self> {
        let clerk = Arc::new(Self {
            stage: stage.clone(),
            approval: Mutex::new(Duration::from_secs(setting.approval)),
            seen: Mutex::default(),
        });
        let own = Arc::clone(&clerk);
        drop(clock::spawn("clerk", async move {
            for second in 1_u64.. {
                clock::sleep(Duration::from_secs(1)).await;
                own.work();
                // Some rules about the hub's objects are due after a time, even if nobody writes.
                let sight = match second.is_multiple_of(5) {
                    true => Sight::Hub,
                    false => Sight::Members,
                };
                own.stage.oracle.look(&own.stage.fleet, sight);
            }
        }));
        clerk
    }

    fn work(&self) {
        let Stage { fleet, oracle, .. } = &self.stage;
        for wish in oracle.wishes() {
            for member in fleet.members() {
                if wish.has(Feature::Claim) {
                    bind(fleet.server(member), wish.name);
                }
                // KubeFleet's agent refuses an object that has lost its owner reference.
                if wish.has(Feature::ReplacedOwners)
                    && fleet.delivery(member) != Delivery::KubeFleet
                {
                    replace_owners(fleet.server(member), wish.name);
                }
                if wish.app.has_gadget() {
                    self.operate(fleet.server(member), &wish);
                }
            }
        }
        for member in fleet.members() {
            bind(fleet.server(member), SHOP);
        }
        self.approve();
    }

    fn age(&self, object: &Value) -> Duration {
        let key = format!(
            "{} {}",
            object["metadata"]["uid"], object["metadata"]["generation"]
        );
        self.seen
            .lock()
            .entry(key)
            .or_insert_with(clock::monotonic)
            .elapsed()
    }

    fn approve(&self) {
        let hub = self.stage.fleet.server(HUB);
        for request in view::of_both_scopes(hub, "approvalrequests") {
            if !condition(&request["status"], "Approved").is_empty()
                || request["spec"]["targetStage"] == "now"
                || self.age(&request) < *self.approval.lock()
            {
                continue;
            }
            let approved = json!({ "type": "Approved", "status": "True", "reason": "Seen", "message": "",
                "observedGeneration": 1, "lastTransitionTime": clock::now().to_string() });
            if merge(
                hub,
                &(path(&request) + "/status"),
                &json!({ "status": { "conditions": [approved] } }),
            ) {
                let run = text(&request, "/spec/parentStageRollout").to_owned();
                let stage = STAGES
                    .iter()
                    .position(|it| request["spec"]["targetStage"] == *it)
                    .unwrap();
                self.stage
                    .oracle
                    .add_to_all(&Event::Approved { run, stage });
            }
        }
    }

    fn operate(&self, server: &Server, wish: &Wish) {
        let Some(gadget) = view::object(server, GADGETS, wish.name, "app") else {
            return;
        };
        let generation = &gadget["metadata"]["generation"];
        let ready = match *generation == 1 || self.age(&gadget) >= OPERATOR_NEEDS {
            true => "True",
            false if wish.has(Feature::SlowOperator) => return,
            false => "False",
        };
        let status = json!({ "observedGeneration": generation, "conditions": [{ "type": "Ready", "status": ready }] });
        if gadget["status"] != status {
            merge(
                server,
                &(path(&gadget) + "/status"),
                &json!({ "status": status }),
            );
        }
    }
}

fn replace_owners(server: &Server, app: &str) {
    let mut namespaces = server.objects("namespaces").into_iter();
    let Some(namespace) = namespaces.find(|it| view::name_of(it) == app) else {
        return;
    };
    let owners = json!([{ "apiVersion": "v1", "kind": "Namespace", "name": app, "uid": namespace["metadata"]["uid"] }]);
    for resource in ["deployments.apps", "configmaps", "secrets"] {
        let object = view::object(server, resource, app, "app");
        if let Some(object) = object.filter(|it| view::has_applied_work(it)) {
            merge(
                server,
                &path(&object),
                &json!({ "metadata": { "ownerReferences": owners } }),
            );
        }
    }
}

fn bind(server: &Server, app: &str) {
    let claim = view::object(server, "persistentvolumeclaims", app, "app");
    if let Some(claim) = claim.filter(|it| it["status"]["phase"] != "Bound") {
        merge(
            server,
            &path(&claim),
            &json!({ "spec": { "volumeName": claim["metadata"]["uid"] } }),
        );
        merge(
            server,
            &(path(&claim) + "/status"),
            &json!({ "status": { "phase": "Bound" } }),
        );
    }
}
